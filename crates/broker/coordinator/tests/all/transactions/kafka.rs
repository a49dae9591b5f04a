//! The logs that Apache Kafka 4.3.1 left open here, and the requests behind them lead to the same records.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use coordinator::transactions::record::{Phase, Transaction, decode};
use coordinator::transactions::{Config, Event, Request};
use protocol::messages::InitProducerIdRequest;
use protocol::{Bytes, ErrorCode, LeaderEpoch, Monotonic, Offset, Str, Timestamp};
use serde_json::Value;

use crate::groups::records::bytes;
use crate::transactions::host::{Host, Topics, end, image, transaction};

/// The partitions of Kafka's cluster.
const TOPICS: Topics<'_> = &[("txn", 2), ("txn-one", 1), ("__consumer_offsets", 1)];
/// Kafka's logs, each with the level of `transaction.version`.
const LOGS: [(i16, &str); 2] = [
    (0, include_str!("../../../../../../tests/golden/tables/transaction_log_v0.jsonl")),
    (2, include_str!("../../../../../../tests/golden/disk/txn/expected/__transaction_state-0.jsonl")),
];

type Change = (Str, Option<Transaction>);

fn changes(table: &str) -> Vec<Change> {
    let rows = table.lines().map(|line| serde_json::from_str::<Value>(line).expect("a row"));
    let change = |row: Value| {
        let value = |name: &str| row[name].as_str().map(bytes);
        decode(value("key").expect("a key"), value("value")).expect("a good record").expect("a known type")
    };
    rows.map(change).collect()
}

/// The records of our log.
fn written(host: &Host) -> Vec<Change> {
    let records = host.log.iter().flat_map(|batch| batch.records().expect("whole records"));
    let change = |record: protocol::batch::Record| {
        let key: Option<Bytes> = record.key;
        decode(key.expect("a key"), record.value).expect("a good record").expect("a known type")
    };
    records.map(|record| change(record.expect("a whole record"))).collect()
}

/// Removes what version 0 of the record does not keep.
fn kept(level: i16, (id, transaction): Change) -> Change {
    let transaction = transaction.map(|it| if level == 0 { Transaction { version: 0, ..it } } else { it });
    (id, transaction)
}

/// For each of Kafka's records the request that led to it is sent, at its time. Our coordinator writes the same record.
#[test]
fn the_requests_behind_kafkas_log_lead_to_the_same_records() {
    for (level, table) in LOGS {
        let never = Duration::from_secs(1_000_000);
        let config = Config { id_expiration: Duration::from_secs(1), timeout_check: never, ..Config::default() };
        let mut host = Host::with(config, image(level, TOPICS));
        host.marks = false;
        let mut known: BTreeMap<Str, Transaction> = BTreeMap::new();
        let changes = changes(table);
        for (number, (id, next)) in changes.iter().enumerate() {
            let Some(next) = next else {
                // Kafka removed all ids at once, in any order.
                if known.remove(id).is_some_and(|_| changes[number - 1].1.is_some()) {
                    host.now.wall = Timestamp(host.now.wall.0 + 1_000_000);
                    host.now.mono = Monotonic(host.now.mono.0 + 4_000_000_000_000);
                    host.apply(Event::Tick);
                    host.run();
                }
                continue;
            };
            host.now.wall = Timestamp(next.updated);
            let producer = known.get(id).map_or((-1, -1), |it| (it.producer_id, it.producer_epoch));
            match next.phase {
                Phase::Empty => {
                    if !known.contains_key(id) {
                        host.apply(Event::ProducerId(next.producer_id));
                    }
                    let request = InitProducerIdRequest {
                        transactional_id: Some(id.clone()),
                        transaction_timeout_ms: next.timeout_ms,
                        ..Default::default()
                    };
                    host.send(Request::Init(request));
                }
                Phase::Ongoing => {
                    let partitions: Vec<_> = next.partitions.iter().map(|it| (&*it.topic, it.partition)).collect();
                    let transaction = transaction(id, producer, &partitions);
                    host.send(Request::Add { transaction, epoch_each: level == 2 });
                }
                // At the lower level only a fenced producer's epoch rises.
                Phase::PrepareAbort if level == 0 && next.producer_epoch > producer.1 => {
                    host.send(crate::transactions::host::init(id, crate::transactions::host::NEW));
                }
                Phase::PrepareCommit | Phase::PrepareAbort => {
                    host.send(end(id, producer, next.phase == Phase::PrepareCommit, level == 2));
                }
                Phase::CompleteCommit | Phase::CompleteAbort => {
                    // The markers of other producers fail and are sent again, until they are due in Kafka's log.
                    while host.state(id).0 != next.phase.name() {
                        for sent in std::mem::take(&mut host.sent) {
                            host.respond_to_markers(&sent, |producer, _| {
                                let is_due = producer == next.producer_id;
                                if is_due { ErrorCode::None } else { ErrorCode::NotLeaderOrFollower }
                            });
                        }
                        host.run();
                        host.now.mono = host.now.mono + host.config.retry_backoff;
                        host.apply(Event::Tick);
                        host.run();
                    }
                }
            }
            known.insert(id.clone(), next.clone());
            let own = written(&host).into_iter().map(|it| kept(level, it)).next_back();
            assert_eq!(own, Some((id.clone(), Some(next.clone()))), "record {number} at level {level}");
        }
        let removed = |changes: &[Change]| -> BTreeSet<Str> {
            changes.iter().filter(|(_, next)| next.is_none()).map(|(id, _)| id.clone()).collect()
        };
        assert_eq!(removed(&written(&host)), removed(&changes), "ids that expired at level {level}");
    }
}

/// A coordinator that takes over at any offset of Kafka's log ends what is decided there, and knows the rest.
#[test]
fn every_part_of_kafkas_log_can_be_taken_over() {
    for (level, table) in LOGS {
        let changes = changes(table);
        for count in 0..=changes.len() {
            let mut host = Host::with(Config::default(), image(level, TOPICS));
            let mut known = BTreeMap::new();
            for (id, next) in &changes[..count] {
                host.append(id, next.as_ref(), level);
                known.insert(id.clone(), next.clone());
            }
            host.high_watermark = host.end;
            host.fail_over(Offset(i64::MAX));
            assert_eq!(host.epoch, LeaderEpoch(2));
            for (id, transaction) in known {
                let expected = transaction.map(|transaction| match transaction.phase {
                    Phase::PrepareCommit => "CompleteCommit",
                    Phase::PrepareAbort => "CompleteAbort",
                    phase => phase.name(),
                });
                assert_eq!(host.describe(&id).transaction_state.as_ref(), expected.unwrap_or_default(), "{id}");
            }
        }
    }
}
