//! Data directories that Kafka 4.3.1 wrote, undamaged and damaged. The program continues with them, and clients check
//! the records.

#[path = "../../../broker/storage/tests/all/support/kafka.rs"]
mod kafka;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use crate::common::{Program, free_ports};
use client::{ClientConfig, Consumer, ConsumerEvent, IsolationLevel, Start};
use kafka::{CRASH, Left, assert_records};
use protocol::batch::{Batch, BatchBuilder, Batches, Codec};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::{ApiVersionsRequest, FeatureLevelRecord, FetchRequest};
use protocol::{ErrorCode, LeaderEpoch, MetadataRecord, Offset, Timestamp, TopicPartition};
use runtime::{Address, Env, os};
use serde_json::Value;
use transport::client::{Channel, ChannelOptions, ClientOptions};

/// The longest time that any step may take, even on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(90);

/// A node that continues with a directory of Kafka.
struct Node {
    program: Program,
    port: u16,
}

/// Starts the nodes 1, 2, … on copies of their directories `data1`, `data2`, … in `root`.
fn start(root: &Path, count: u16) -> Vec<Node> {
    let first = free_ports(count);
    let voters: Vec<_> = (0..count).map(|at| format!("{}@127.0.0.1:{}", at + 1, first + at + 10_000)).collect();
    let voters = format!("controller.quorum.voters={}", voters.join(","));
    let node = |at: u16| {
        let port = first + at;
        let id = format!("node.id={}", at + 1);
        let data = format!("data{}", at + 1);
        let listeners = format!("listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{}", port + 10_000);
        let program = Program::start(root, &["--data", &data, "--set", &id, "--set", &voters, "--set", &listeners]);
        Node { program, port }
    };
    (0..count).map(node).collect()
}

/// Starts one node on a damaged directory.
fn start_damaged(root: &Path, name: &str) -> Node {
    let damaged = kafka::damaged().into_iter().find(|damaged| damaged.name == name).expect("a case");
    damaged.unpack(&root.join("data1"));
    start(root, 1).remove(0)
}

/// A consumer that reads the records of one certain node.
struct Reader {
    env: Env,
    channel: Channel,
}

impl Reader {
    fn new(env: &Env, port: u16) -> Self {
        let options = ChannelOptions::new(ClientOptions::new("reader"));
        Self { env: env.clone(), channel: Channel::new(env, Address::new("127.0.0.1", port), options) }
    }

    /// Reads the partition with this directory from an offset on.
    async fn fetch(&self, partition: &str, from: i64) -> Option<PartitionData> {
        let (topic, index) = partition.rsplit_once('-').expect("a partition's directory");
        let part = FetchPartition {
            partition: index.parse().expect("a number"),
            fetch_offset: from,
            partition_max_bytes: 1 << 20,
            current_leader_epoch: -1,
            ..Default::default()
        };
        let topics = vec![FetchTopic { topic: topic.into(), partitions: vec![part], ..Default::default() }];
        let request =
            FetchRequest { replica_id: -1, max_bytes: 1 << 20, session_epoch: -1, topics, ..Default::default() };
        // This is the last version that names topics instead of ids.
        let response = self.channel.connection().await.ok()?.send_version(&request, 12).await.ok()?;
        Some(response.responses.first()?.partitions.first()?.clone())
    }

    /// The same, once the node knows that everything below `end` is committed.
    async fn committed(&self, partition: &str, from: i64, end: i64) -> PartitionData {
        let mut last = None;
        let fetching = async {
            loop {
                last = self.fetch(partition, from).await;
                if let Some(data) = last.take_if(|data| data.high_watermark >= end || data.error_code == 2) {
                    return data;
                }
                self.env.sleep(Duration::from_millis(50)).await;
            }
        };
        let fetched = self.env.timeout(TIMEOUT, fetching).await;
        fetched.unwrap_or_else(|_| panic!("{partition} up to {end}: {last:?}"))
    }

    /// All batches below `end`, or those before a damaged one.
    async fn all(&self, partition: &str, end: i64) -> (Vec<Batch>, ErrorCode) {
        let at_end = self.committed(partition, end, end).await;
        assert_eq!((at_end.high_watermark, at_end.error_code), (end, 0), "{partition}");
        let mut batches = Vec::new();
        let mut at = at_end.log_start_offset;
        while at < end {
            let data = self.committed(partition, at, end).await;
            if data.error_code != 0 {
                return (batches, ErrorCode::from_code(data.error_code));
            }
            let before = batches.len();
            for batch in Batches::new(data.records.unwrap_or_default()) {
                let batch = batch.expect("whole batches");
                batch.verify_crc().expect("as it was written");
                at = batch.header.next_offset().0;
                batches.push(batch);
            }
            if batches.len() == before {
                // Compaction removed the remaining records.
                break;
            }
        }
        (batches, ErrorCode::None)
    }
}

/// Runs a client against the nodes.
fn ask(root: &Path, test: impl AsyncFnOnce(Env)) {
    os::run(root.join("client"), None, async |env| test(env).await);
}

/// Whether the node can continue here. It can if its configuration names the voters: a log that names them would
/// contain their old addresses.
fn is_for_us(node: &Left) -> bool {
    let state = kafka::read(&node.data.join("__cluster_metadata-0/quorum-state"));
    String::from_utf8_lossy(&state).contains("\"data_version\":0")
}

#[test]
fn nodes_take_over_a_stopped_kafka_cluster_with_all_its_records() {
    let mut partitions = 0;
    for (case, nodes) in kafka::clusters() {
        if !nodes.iter().all(is_for_us) {
            continue;
        }
        let root = tempfile::tempdir().expect("a temporary directory");
        for (id, node) in (1..).zip(&nodes) {
            kafka::copy(&node.data, &root.path().join(format!("data{id}")));
        }
        let mut running = start(root.path(), u16::try_from(nodes.len()).expect("a few nodes"));
        for node in &mut running {
            drop(node.program.until_ready());
        }
        ask(root.path(), async |env| {
            for (left, node) in nodes.iter().zip(&running) {
                let reader = Reader::new(&env, node.port);
                for (partition, end) in left.ends() {
                    let (batches, error) = reader.all(&partition, end).await;
                    let what = format!("{case}: {partition} of {}", left.data.display());
                    assert_eq!(error, ErrorCode::None, "{what}");
                    assert_records(&batches, &left.records(&partition), &what);
                    partitions += 1;
                }
            }
        });
        for node in &running {
            node.program.ask_to_end(false);
        }
        for node in running {
            let (status, errors) = node.program.end();
            assert!(status.success(), "{case}: {errors}");
            let warnings = errors.matches("features that this version does not implement").count();
            // Before level 4.0 there are no such features.
            assert_eq!(warnings, usize::from(case != "level39"), "{case}: {errors}");
        }
    }
    assert!(partitions > 0, "no partition");
}

/// The finalized features, as a node reports them.
async fn features(env: &Env, port: u16) -> BTreeMap<String, i16> {
    let options = ChannelOptions::new(ClientOptions::new("reader"));
    let request = ApiVersionsRequest {
        client_software_name: "test".into(),
        client_software_version: "1".into(),
        ..Default::default()
    };
    let response = Channel::new(env, Address::new("127.0.0.1", port), options).send(request).await.expect("an answer");
    response.finalized_features.iter().map(|it| (it.name.to_string(), it.max_version_level)).collect()
}

/// Starts a combined node on a directory that `kafka-storage format` made, twice, and checks its features.
fn begins(name: &str, expected: &[(&str, i16)], keeps: &[u8]) {
    let root = tempfile::tempdir().expect("a temporary directory");
    kafka::copy(&kafka::disks().join("formatted").join(name), &root.path().join("data1"));
    for _ in 0..2 {
        let mut node = start(root.path(), 1).remove(0);
        node.program.until_ready();
        ask(root.path(), async |env| {
            let found = features(&env, node.port).await;
            let expected: BTreeMap<_, _> = expected.iter().map(|(name, level)| ((*name).to_owned(), *level)).collect();
            assert_eq!(found, expected, "{name}");
        });
        node.program.ask_to_end(false);
        let (status, errors) = node.program.end();
        assert!(status.success(), "{name}: {errors}");
    }
    let log = kafka::read(&root.path().join("data1/__cluster_metadata-0/00000000000000000000.log"));
    assert!(log.windows(keeps.len()).any(|part| part == keeps), "{name}: its log lacks what was formatted");
}

#[test]
fn a_formatted_directory_begins_as_requested() {
    begins("scram-3.6", &[("metadata.version", 14)], b"ann");
    let levels = [
        ("metadata.version", 29),
        ("eligible.leader.replicas.version", 1),
        ("group.version", 1),
        ("kraft.version", 1),
        ("share.version", 1),
        ("transaction.version", 2),
    ];
    begins("standalone-4.2", &levels, b"streams.version");
}

#[test]
fn data_of_another_release_are_refused_with_their_level() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let data = root.path().join("data1");
    kafka::copy(&kafka::disks().join("formatted/scram-3.6"), &data);
    // Once the log contains records, only they count. This one has the level 4.4.
    let level = FeatureLevelRecord { name: "metadata.version".into(), feature_level: 31, ..Default::default() };
    let value = MetadataRecord::from(level).encode_framed(0).expect("a small record");
    let mut batch = BatchBuilder::new(Codec::None).at(Offset(0), LeaderEpoch(1));
    batch.append(Timestamp(1), None, Some(value), &[]);
    let log = data.join("__cluster_metadata-0");
    kafka::write(&log.join("00000000000000000000.log"), &batch.build().expect("a small batch").bytes.to_vec());
    kafka::write(&log.join("partition.metadata"), b"version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAAQ");
    let (status, errors) = start(root.path(), 1).remove(0).program.end();
    assert_eq!(status.code(), Some(1), "{errors}");
    for reported in
        ["metadata.version 31", "7 (3.3-IV3) to 30 (4.3-IV0)", "__cluster_metadata-0", "a newer release wrote it"]
    {
        assert!(errors.contains(reported), "`{reported}` is not in {errors}");
    }
}

/// The offsets of the records that are in no transaction or in a committed one, and the start of the first open
/// transaction.
fn committed(records: &[Value], end: i64) -> (Vec<i64>, i64) {
    let mut offsets = Vec::new();
    let mut stable = end;
    for (at, record) in records.iter().enumerate() {
        let ends = |later: &&Value| later["producerId"] == record["producerId"] && !later["control"].is_null();
        let marker = records[at..].iter().find(ends).map(|marker| &marker["control"]);
        match marker {
            _ if !record["control"].is_null() => {}
            None if record["transactional"] == true => {
                stable = stable.min(record["batch"].as_i64().expect("an offset"));
            }
            Some(marker) if record["transactional"] == true && marker == "ABORT" => {}
            _ => offsets.push(record["offset"].as_i64().expect("an offset")),
        }
    }
    offsets.retain(|offset| *offset < stable);
    (offsets, stable)
}

#[test]
fn consumers_of_committed_records_get_no_others() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let clusters = kafka::clusters();
    let left = &clusters.iter().find(|(case, _)| case == "txn").expect("a case with transactions").1[0];
    kafka::copy(&left.data, &root.path().join("data1"));
    let mut node = start(root.path(), 1).remove(0);
    node.program.until_ready();
    let mut open = 0;
    let mut passed_over = 0;
    ask(root.path(), async |env| {
        for (partition, end) in left.ends() {
            let records = left.records(&partition);
            let (expected, stable) = committed(&records, end);
            let config = ClientConfig {
                isolation_level: IsolationLevel::ReadCommitted,
                ..ClientConfig::fast("reader", vec![Address::new("127.0.0.1", node.port)])
            };
            let (topic, index) = partition.rsplit_once('-').expect("a partition's directory");
            let id = TopicPartition::new(topic, index.parse().expect("a number"));
            let mut consumer = Consumer::new(&env, config, [(id.clone(), Start::Latest)]);
            let first = env.timeout(TIMEOUT, consumer.next()).await.expect("an answer");
            let offset = Offset(stable);
            assert_eq!(first, ConsumerEvent::Positioned { partition: id.clone(), offset }, "{partition}");
            consumer.seek(&id, Start::Earliest);
            let mut offsets = Vec::new();
            let reading = async {
                // If only markers are left, the consumer receives no event.
                while consumer.position(&id) != Some(offset) {
                    if let Ok(ConsumerEvent::Records { records, .. }) =
                        env.timeout(Duration::from_millis(100), consumer.next()).await
                    {
                        offsets.extend(records.iter().map(|record| record.offset.0));
                    }
                }
            };
            env.timeout(TIMEOUT, reading).await.unwrap_or_else(|_| panic!("{partition} up to {stable}"));
            assert_eq!(offsets, expected, "{partition}");
            open += usize::from(stable < end);
            passed_over += records.iter().filter(|record| record["control"] == "ABORT").count();
        }
    });
    assert!(open > 0 && passed_over > 0, "{open} partitions with an open transaction, {passed_over} aborted ones");
}

#[test]
fn only_a_damaged_batch_is_refused() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let mut node = start_damaged(root.path(), "flip-old");
    node.program.until_ready();
    let undamaged = kafka::undamaged();
    let records = undamaged.records(CRASH);
    let noted = undamaged.batches(CRASH).expect("noted");
    let end = records.last().expect("records")["offset"].as_i64().expect("an offset") + 1;
    ask(root.path(), async |env| {
        let reader = Reader::new(&env, node.port);
        let (batches, error) = reader.all(CRASH, end).await;
        assert_eq!(error, ErrorCode::CorruptMessage);
        let at = batches.last().expect("some come before").header.next_offset().0;
        let before = |record: &&serde_json::Value| record["offset"].as_i64() < Some(at);
        assert_records(&batches, &records.iter().filter(before).cloned().collect::<Vec<_>>(), "before it");
        let corrupted = noted.iter().find(|batch| batch["baseOffset"] == at).expect("a batch begins there");
        let behind = corrupted["lastOffset"].as_i64().expect("an offset") + 1;
        let data = reader.committed(CRASH, behind, end).await;
        assert!(data.error_code == 0 && data.records.is_some_and(|records| !records.is_empty()));
    });
    node.program.ask_to_end(true);
    let (_, errors) = node.program.end();
    assert!(errors.contains("a segment is corrupt") && errors.contains("crc is 0x"), "{errors}");
}

/// Kafka serves the records on both sides of a missing segment, and reports nothing.
#[test]
#[expect(clippy::disallowed_methods, reason = "the operator creates a file")]
fn consumers_pass_a_missing_segment_only_after_the_operator_has_given_it_up() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let undamaged = kafka::undamaged().records(CRASH);
    let end = undamaged.last().expect("records")["offset"].as_i64().expect("an offset") + 1;
    let read_and_stop = |mut node: Node, expected: ErrorCode| {
        node.program.until_ready();
        ask(root.path(), async |env| {
            let (batches, error) = Reader::new(&env, node.port).all(CRASH, end).await;
            assert_eq!(error, expected);
            let is_served = |record: &&Value| {
                batches.iter().any(|it| it.header.count > 0 && record["batch"] == it.header.base_offset.0)
            };
            let served: Vec<_> = undamaged.iter().filter(is_served).cloned().collect();
            assert_eq!(served.last() == undamaged.last(), expected == ErrorCode::None);
        });
        node.program.ask_to_end(false);
        node.program.end().1
    };

    let errors = read_and_stop(start_damaged(root.path(), "hole"), ErrorCode::CorruptMessage);
    let (_, advice) = errors.split_once("create the empty file ").expect("the message has a way out");
    let (marker, _) = advice.split_once(',').expect("a path");
    std::fs::write(root.path().join(marker), "").expect("a sound disk");

    let errors = read_and_stop(start(root.path(), 1).remove(0), ErrorCode::None);
    assert!(errors.contains("gave up the unreadable offsets"), "{errors}");
}

/// Kafka sets a log without `partition.metadata` aside, and does not start with such a checkpoint.
#[test]
fn damage_is_reported_and_the_records_are_served() {
    let undamaged = kafka::undamaged().records(CRASH);
    let end = undamaged.last().expect("records")["offset"].as_i64().expect("an offset") + 1;
    for (case, reported) in [
        ("clean-no-partition-metadata", "partition.metadata from the cluster metadata"),
        ("bad-hw-checkpoint", "replication-offset-checkpoint: "),
    ] {
        let root = tempfile::tempdir().expect("a temporary directory");
        let mut node = start_damaged(root.path(), case);
        node.program.until_ready();
        ask(root.path(), async |env| {
            let (batches, error) = Reader::new(&env, node.port).all(CRASH, end).await;
            assert_eq!(error, ErrorCode::None, "{case}");
            assert_records(&batches, &undamaged, case);
        });
        node.program.ask_to_end(true);
        let (_, errors) = node.program.end();
        assert!(errors.contains(reported), "{case}: `{reported}` is not in {errors}");
    }
}
