//! Large groups, to measure: `cargo test -p wavetank-coordinator --test all -- --ignored a_large_group`. Ten times the
//! members and partitions should take ten times as long.

use std::sync::Arc;
use std::time::Duration;

use coordinator::{Config, Event, Record};
use protocol::ErrorCode;

use crate::groups::client::Client;
use crate::groups::host::{Host, image};

/// Members join one after the other, share 100 topics, and send heartbeats without news.
fn rebalance(members: usize, partitions: i32) {
    let mut host = Host::new(Config { batch_max: 1 << 28, ..Config::default() });
    host.checks = false;
    host.image = image(&[partitions; 100]);
    let image = Arc::clone(&host.image);
    host.apply(Event::Metadata { image, removed: Vec::new() });
    let topics: Vec<String> = (0..100).map(|number| format!("t{number}")).collect();
    let topics: Vec<&str> = topics.iter().map(String::as_str).collect();
    let mut clients: Vec<Client> = (0..members).map(|number| Client::new(&format!("m{number}"), &topics)).collect();
    for client in clients.iter_mut() {
        assert_eq!(host.round(client), ErrorCode::None);
    }
    host.pass(Duration::from_secs(1));
    host.settle(&mut clients.iter_mut().collect::<Vec<_>>());
    let each = 100 * partitions as usize / members;
    assert!(clients.iter().all(|client| client.owned.len() == each), "not everybody has {each} partitions");
    let records = host.log.iter().flat_map(|batch| batch.records().expect("a good batch"));
    let records = records.map(|record| record.expect("a good record"));
    let is_target = |record: protocol::batch::Record| {
        matches!(Record::decode(record.key.expect("a key"), record.value), Ok(Some(Record::TargetEpoch(..))))
    };
    assert_eq!(records.filter(|record| is_target(record.clone())).count(), 2, "an assignment for each of many members");
}

#[test]
#[ignore = "a measurement"]
fn a_large_group_of_1_000() {
    rebalance(1_000, 100);
}

#[test]
#[ignore = "a measurement"]
fn a_large_group_of_10_000() {
    rebalance(10_000, 1_000);
}
