//! Consumer groups after compaction and an unclean election.

use std::collections::BTreeSet;
use std::time::Duration;

use coordinator::{Config, Record};
use proptest::prelude::*;
use protocol::ErrorCode;
use protocol::messages::ConsumerGroupHeartbeatRequest;

use crate::groups::client::Client;
use crate::groups::consumer::pair;
use crate::groups::host::{Host, commit, commit_errors, fetch, offsets};

const SECOND: Duration = Duration::from_secs(1);

/// Each record with the number of its batch.
fn records(host: &Host) -> Vec<(usize, Record)> {
    let mut all = Vec::new();
    for (number, batch) in host.log.iter().enumerate() {
        let records = batch.records().unwrap().map(Result::unwrap);
        all.extend(records.map(|it| (number, Record::decode(it.key.unwrap(), it.value).unwrap().unwrap())));
    }
    all
}

/// Compaction has removed the records of some kinds, and an unclean election has lost the later ones.
#[test]
fn a_group_goes_on_whichever_records_its_log_lacks() {
    // Group epoch, subscription, target epoch, assignment. Targets are written and lost with their epoch.
    for lost in 1..16 {
        let bit = |record: &Record| match record {
            Record::Epoch(..) => 1,
            Record::Member(..) => 2,
            Record::TargetEpoch(..) | Record::Target(..) => 4,
            _ => 8,
        };
        let mut host = Host::new(Config::default());
        let (mut a, _) = pair(&mut host);
        let records = records(&host).into_iter().map(|(_, record)| record);
        host.replace_log(&records.filter(|it| lost & bit(it) == 0).collect::<Vec<_>>());
        host.fail_over();
        let before = a.epoch;
        let error = host.round(&mut a);
        assert_eq!(error == ErrorCode::None, lost & (2 | 8) == 0, "{lost}: {error}");
        if error == ErrorCode::GroupIdNotFound {
            a.restart();
        }
        // The other member stays away for more than its session.
        for _ in 0..60 {
            host.round(&mut a);
            host.pass(SECOND);
        }
        assert_eq!((a.owned.len(), &*host.group_state()), (8, "Stable"), "{lost}");
        let has_no_epoch = lost | 2 == 15;
        assert!(has_no_epoch || a.epoch > before, "{lost}");
    }
}

#[test]
fn offsets_expire_although_the_subscriber_of_a_regular_expression_is_lost() {
    let config = Config { offsets_retention: 60 * SECOND, offsets_check_interval: SECOND, ..Config::default() };
    let mut host = Host::new(config);
    let mut a = Client { regex: Some("t[0-9]".into()), ..Client::new("a", &[]) };
    host.round(&mut a);
    host.pass(SECOND);
    host.settle(&mut [&mut a]);
    assert_eq!(commit_errors(host.call(commit("g", "a", a.epoch, 0, 7))), [0]);

    let mut kept: Vec<_> = records(&host).into_iter().map(|(_, record)| record).collect();
    kept.retain(|record| !matches!(record, Record::Member(..)));
    assert!(kept.iter().any(|record| matches!(record, Record::Regex(_, Some(_)))));
    host.replace_log(&kept);
    host.fail_over();

    host.pass(30 * SECOND);
    assert_eq!(offsets(host.call(fetch("g", &[0], false))), [7]);
    host.pass(60 * SECOND);
    assert_eq!(offsets(host.call(fetch("g", &[0], false))), [-1]);
}

/// The log of a follower that had `whole` batches, and has copied the compacted log up to the batch `end`.
fn copy(host: &Host, whole: usize, end: usize) -> Vec<Record> {
    let mut keys = BTreeSet::new();
    let mut kept = Vec::new();
    for (batch, record) in records(host).into_iter().rev() {
        let is_last = keys.insert(record.encode().unwrap().0);
        kept.extend((batch < whole || batch < end && is_last).then_some(record));
    }
    kept.reverse();
    kept
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(3000))]

    #[test]
    fn each_partition_gets_one_owner_after_any_part_of_a_compacted_log(
        steps in prop::collection::vec((0..4_usize, 0..8), 10..60),
        cuts: [prop::sample::Index; 2],
    ) {
        let mut host = Host::new(Config::default());
        let both = ["t0", "t1"];
        let fixed = Client::fixed("d", "i", &both);
        let mut clients = [Client::new("a", &both), Client::new("b", &both), Client::new("c", &["t0"]), fixed];
        host.round(&mut clients[0]);
        for (number, step) in steps {
            let client = &mut clients[number];
            if step == 0 {
                let member_epoch = if client.instance.is_some() { -2 } else { -1 };
                host.heartbeat(ConsumerGroupHeartbeatRequest { member_epoch, ..client.request() });
                client.restart();
            } else {
                host.round(client);
            }
            host.pass(SECOND / 2);
        }
        let [one, other] = cuts.map(|cut| 1 + cut.index(host.log.len()));
        let log = copy(&host, one.min(other), one.max(other));
        host.replace_log(&log);
        host.fail_over();
        // A client that has lost its coordinator sends every field again.
        for client in &mut clients {
            client.is_unsure = true;
        }
        // Nobody new joins, since that would begin an epoch in any case. The time is more than a session.
        let mut members: Vec<_> = clients.iter_mut().filter(|client| client.epoch > 0).collect();
        for _ in 0..20 {
            for client in &mut members {
                if host.round(client) == ErrorCode::GroupIdNotFound {
                    client.restart();
                }
            }
            host.pass(5 * SECOND);
        }
        let owned: Vec<_> = members.iter().flat_map(|client| &client.owned).collect();
        let wanted = members.iter().map(|client| 4 * client.topics.len()).max().unwrap_or(0);
        prop_assert_eq!((owned.len(), BTreeSet::from_iter(owned).len()), (wanted, wanted), "{:?}", log);
    }
}
