//! Each property of compaction has its effect, wherever it is set.

use std::time::Duration;

use protocol::batch::{BatchBuilder, Batches, Codec};
use protocol::{Bytes, Chunks, Timestamp};
use runtime::{Env, OpenMode};
use transport::client::Connection;

use super::cluster::{Cluster, fetch, options, produce};
use super::{in_the_world, list_offsets};

type Pairs = &'static [(&'static str, &'static str)];

/// With this setting, a record written two milliseconds after the previous one starts a new segment.
const SEGMENTS: (&str, &str) = ("log.roll.ms", "1");
const COMPACT: (&str, &str) = ("log.cleanup.policy", "compact");
const EAGER: (&str, &str) = ("log.cleaner.backoff.ms", "100");
const ALWAYS: (&str, &str) = ("log.cleaner.min.cleanable.ratio", "0");

/// A broker that leads both partitions of a topic.
struct Node {
    env: Env,
    cluster: Cluster,
    connection: Connection,
}

impl Node {
    async fn start(env: Env, host: &str, properties: &[(&str, &str)], configs: &[(&str, &str)]) -> Self {
        let cluster = Cluster::default();
        cluster.start(&env, 1, host, properties).await;
        cluster.create_topic(&[1], 2, configs);
        let connection = Connection::open(&env, cluster.address(1), &options()).await.expect("it listens");
        let node = Self { env, cluster, connection };
        node.sleep(10).await;
        node
    }

    async fn sleep(&self, ms: u64) {
        self.env.sleep(Duration::from_millis(ms)).await;
    }

    /// Writes a batch with these keys, and values of a size or tombstones.
    async fn write(&self, partition: i32, at: Timestamp, keys: impl Iterator<Item = String>, size: Option<usize>) {
        let mut builder = BatchBuilder::new(Codec::None);
        for key in keys {
            builder.append(at, Some(Bytes::from(key)), size.map(|size| Bytes::from(vec![7; size])), &[]);
        }
        let batch = builder.build().expect("a small batch");
        assert_eq!(produce(&self.connection, partition, -1, &batch).await.error_code, 0);
    }

    /// Writes one record per letter to partition 0. A capital letter is a tombstone for the key of its lowercase
    /// letter.
    async fn put(&self, keys: &str) {
        for key in keys.chars() {
            self.sleep(2).await;
            let size = key.is_lowercase().then_some(1);
            self.write(0, self.env.now().wall, [key.to_lowercase().to_string()].into_iter(), size).await;
        }
    }

    /// The offsets of the records in partition 0.
    async fn offsets(&self) -> Vec<i64> {
        let mut offsets = Vec::new();
        let mut next = 0;
        loop {
            let data = fetch(&self.connection, 0, next, 0).await;
            assert_eq!(data.error_code, 0);
            if next >= data.high_watermark {
                return offsets;
            }
            for batch in Batches::new(data.records.expect("records")).map(|batch| batch.expect("a whole batch")) {
                offsets.extend(batch.records().expect("records").map(|record| record.expect("a record").offset.0));
                next = batch.header.next_offset().0;
            }
        }
    }
}

/// A property of brokers, and its name for topics if it has one.
#[derive(Clone, Copy)]
struct Property {
    name: &'static str,
    of_topic: Option<&'static str>,
    value: &'static str,
    /// The other properties in the broker's file.
    others: Pairs,
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum Set {
    Nowhere,
    InFile,
    AtRunTime,
    ForTopic,
    ForTopicAtRunTime,
}

impl Property {
    /// Checks that `story` leaves the offsets `with` wherever the property is set, and the offsets `without` if it is
    /// not.
    fn changes<F>(self, story: fn(Node) -> F, without: &'static [i64], with: &'static [i64])
    where
        F: Future<Output = Vec<i64>> + Send + 'static,
    {
        let mut sets = vec![Set::Nowhere, Set::InFile, Set::AtRunTime];
        if self.of_topic.is_some() {
            sets.extend([Set::ForTopic, Set::ForTopicAtRunTime]);
        }
        for set in sets {
            in_the_world(move |env, host| async move {
                let mut properties = self.others.to_vec();
                properties.extend((set == Set::InFile).then_some((self.name, self.value)));
                let config = match self.of_topic {
                    Some(name) if set == Set::ForTopic => Some((name, self.value)),
                    _ => None,
                };
                let node = Node::start(env, host, &properties, config.as_slice()).await;
                match (set, self.of_topic) {
                    (Set::AtRunTime, _) => node.cluster.set_for_brokers(self.name, self.value),
                    (Set::ForTopicAtRunTime, Some(name)) => node.cluster.set_for_topic(name, self.value),
                    _ => {}
                }
                node.sleep(10).await;
                assert_eq!(story(node).await, if set == Set::Nowhere { without } else { with }, "{set:?}");
            });
        }
    }
}

async fn one_key_twice(node: Node) -> Vec<i64> {
    node.put("aab").await;
    node.sleep(1_000).await;
    node.offsets().await
}

#[test]
fn the_cleanup_policy_turns_compaction_on() {
    let others = &[SEGMENTS, EAGER];
    let property = Property { name: "log.cleanup.policy", of_topic: Some("cleanup.policy"), value: "compact", others };
    property.changes(one_key_twice, &[0, 1, 2], &[1, 2]);
}

#[test]
fn max_compaction_lag_rolls_and_compacts_a_segment_at_any_dirty_ratio() {
    let name = "log.cleaner.max.compaction.lag.ms";
    let of_topic = Some("max.compaction.lag.ms");
    let others = &[COMPACT, EAGER, ("log.cleaner.min.cleanable.ratio", "1")];
    let story = |node: Node| async move {
        node.put("aA").await;
        node.sleep(600).await;
        node.put("b").await;
        node.sleep(300).await;
        node.offsets().await
    };
    Property { name, of_topic, value: "500", others }.changes(story, &[0, 1, 2], &[1, 2]);
}

#[test]
fn min_compaction_lag_protects_recent_records() {
    let name = "log.cleaner.min.compaction.lag.ms";
    let of_topic = Some("min.compaction.lag.ms");
    let story = |node: Node| async move {
        node.put("aa").await;
        node.sleep(5_000).await;
        node.put("bbc").await;
        node.sleep(1_000).await;
        node.offsets().await
    };
    let others = &[COMPACT, SEGMENTS, EAGER, ALWAYS];
    Property { name, of_topic, value: "3000", others }.changes(story, &[1, 3, 4], &[1, 2, 3, 4]);
}

#[test]
fn tombstones_are_removed_after_delete_retention_ms() {
    let name = "log.cleaner.delete.retention.ms";
    let of_topic = Some("delete.retention.ms");
    let story = |node: Node| async move {
        for keys in ["aAb", "Bc", "d"] {
            node.put(keys).await;
            node.sleep(1_000).await;
        }
        node.offsets().await
    };
    let others = &[COMPACT, SEGMENTS, EAGER, ALWAYS];
    Property { name, of_topic, value: "1500", others }.changes(story, &[1, 3, 4, 5], &[3, 4, 5]);
}

#[test]
fn a_log_is_compacted_once_it_reaches_the_min_dirty_ratio() {
    let name = "log.cleaner.min.cleanable.ratio";
    let of_topic = Some("min.cleanable.dirty.ratio");
    let story = |node: Node| async move {
        for keys in ["abcde", "af"] {
            node.put(keys).await;
            node.sleep(1_000).await;
        }
        node.offsets().await
    };
    let others = &[COMPACT, SEGMENTS, EAGER];
    Property { name, of_topic, value: "0.2", others }.changes(story, &[0, 1, 2, 3, 4, 5, 6], &[1, 2, 3, 4, 5, 6]);
}

#[test]
fn an_idle_cleaner_checks_the_logs_again_after_its_backoff() {
    let property = Property { name: EAGER.0, of_topic: None, value: "100", others: &[COMPACT, SEGMENTS] };
    property.changes(one_key_twice, &[0, 1, 2], &[1, 2]);
}

#[test]
fn the_cleaner_stays_within_its_io_rate_limit() {
    let name = "log.cleaner.io.max.bytes.per.second";
    let others = &[COMPACT, SEGMENTS, EAGER];
    Property { name, of_topic: None, value: "10", others }.changes(one_key_twice, &[1, 2], &[0, 1, 2]);
}

#[test]
fn a_disabled_cleaner_leaves_all_records() {
    in_the_world(|env, host| async move {
        let node = Node::start(env, host, &[COMPACT, SEGMENTS, EAGER, ("log.cleaner.enable", "false")], &[]).await;
        assert_eq!(one_key_twice(node).await, [0, 1, 2]);
    });
}

/// At this speed, the other partition of [`beside_a_large_log`] takes half a minute.
const SLOW: (&str, &str) = ("log.cleaner.io.max.bytes.per.second", "20000");

async fn beside_a_large_log(node: Node) -> Vec<i64> {
    let now = node.env.now().wall;
    for key in 0..=100 {
        node.write(1, Timestamp(now.0 + key / 100 * 2), [key.to_string()].into_iter(), Some(2_000)).await;
    }
    node.sleep(300).await;
    node.put("aab").await;
    node.sleep(4_000).await;
    node.offsets().await
}

#[test]
fn cleaner_threads_compact_different_logs_in_parallel() {
    let others = &[COMPACT, SEGMENTS, EAGER, ALWAYS, SLOW, ("log.cleaner.io.buffer.size", "4096")];
    let property = Property { name: "log.cleaner.threads", of_topic: None, value: "2", others };
    property.changes(beside_a_large_log, &[0, 1, 2], &[1, 2]);
}

#[test]
fn the_cleaner_reads_one_buffer_at_a_time() {
    // One large read uses up the bytes that all threads may read in the next seconds.
    let others = &[COMPACT, SEGMENTS, EAGER, ALWAYS, SLOW, ("log.cleaner.threads", "2")];
    let property = Property { name: "log.cleaner.io.buffer.size", of_topic: None, value: "4096", others };
    property.changes(beside_a_large_log, &[0, 1, 2], &[1, 2]);
}

#[test]
fn dedupe_buffer_size_and_load_factor_limit_the_keys_per_compaction() {
    // Together they leave room for 436 keys.
    const MEMORY: (&str, &str) = ("log.cleaner.dedupe.buffer.size", "1048577");
    const LOAD: (&str, &str) = ("log.cleaner.io.buffer.load.factor", "0.01");
    let cleanings = |node: Node| async move {
        node.write(0, node.env.now().wall, (0..1_000).map(|key| key.to_string()), Some(1)).await;
        node.put("a").await;
        node.sleep(1_000).await;
        vec![node.cluster.cleanings(1).cast_signed()]
    };
    let both: [(_, Pairs); 2] =
        [(MEMORY, &[COMPACT, SEGMENTS, EAGER, ALWAYS, LOAD]), (LOAD, &[COMPACT, SEGMENTS, EAGER, ALWAYS, MEMORY])];
    for ((name, value), others) in both {
        Property { name, of_topic: None, value, others }.changes(cleanings, &[1], &[3]);
    }
}

/// The directory of a partition was moved away, so its log starts again at offset 0.
#[test]
fn a_stale_cleaner_checkpoint_does_not_exempt_a_new_log_from_compaction() {
    in_the_world(|env, host| async move {
        let disk = env.disk("data");
        let file = disk.open("cleaner-offset-checkpoint", OpenMode::Truncate).await.expect("a file");
        disk.append(&file, Chunks::from(b"0\n1\nt 0 3\n".to_vec())).await.expect("room");
        let node = Node::start(env, host, &[COMPACT, SEGMENTS, EAGER, ALWAYS], &[]).await;
        node.put("aAbcd").await;
        node.sleep(1_000).await;
        assert_eq!(node.offsets().await, [1, 2, 3, 4]);
    });
}

#[test]
fn max_timestamp_lookup_ignores_a_record_that_compaction_removed() {
    in_the_world(|env, host| async move {
        let node = Node::start(env, host, &[COMPACT, EAGER, ALWAYS, ("log.segment.bytes", "1024")], &[]).await;
        let before = node.env.now().wall.0 - 10_000;
        let put = |key: &str, ms| node.write(0, Timestamp(before + ms), [key.to_owned()].into_iter(), Some(700));
        put("x", 0).await;
        // Compaction keeps a producer's last batch, with its timestamp, even after removing all its records.
        let mut newest = BatchBuilder::new(Codec::None).producer(7, 0, 0);
        newest.append(Timestamp(before + 9_000), Some(Bytes::from("a")), Some(Bytes::new()), &[]);
        assert_eq!(produce(&node.connection, 0, -1, &newest.build().unwrap()).await.error_code, 0);
        put("a", 1).await;
        put("b", 2).await;
        node.sleep(300).await;
        assert_eq!(node.offsets().await, [0, 2, 3]);
        let response = node.connection.send(&list_offsets(-3)).await.unwrap();
        assert_eq!(response.topics[0].partitions[0].offset, 3);
    });
}
