//! One combined node, restarted many times in the simulated world. After a clean shutdown, a kill or a power failure it
//! must know its topics and have all acknowledged records.

use std::time::Duration;

use broker::{Broker, Config, Release};
use protocol::batch::{BatchBuilder, Batches, Codec};
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{CreateTopicsRequest, DeleteRecordsRequest, FetchRequest, MetadataRequest, ProduceRequest};
use protocol::{Bytes, Chunks, ErrorCode, Timestamp};
use runtime::{Address, Env};
use tokio::sync::oneshot;
use transport::client::{Channel, ChannelOptions, ClientOptions};
use world::{DiskFault, Drive, HostId, Stop, World};

const TOPIC: &str = "orders";
const PARTITIONS: i32 = 4;

fn config() -> Config {
    Config::from_properties([
        ("node.id", "1"),
        ("listeners", "PLAINTEXT://b1:9092,CONTROLLER://b1:9093"),
        ("controller.quorum.voters", "1@b1:9093"),
        ("wavetank.shards", "2"),
        // Every append is durable before it is acknowledged. With only one replica, nothing else protects it from a
        // power failure.
        ("log.flush.interval.messages", "1"),
    ])
    .expect("a good configuration")
}

struct Cluster {
    world: World,
    node: HostId,
    client: Env,
    channel: Channel,
    stop: Option<oneshot::Sender<()>>,
}

impl Cluster {
    fn new(world: &World) -> Self {
        let node = world.add_host("b1");
        let client = world.add_host("client");
        let client = world.start(client);
        let options = ChannelOptions::new(ClientOptions::new("test"));
        let channel = Channel::new(&client, Address::new("b1", 9092), options);
        Self { world: world.clone(), node, client, channel, stop: None }
    }

    /// A running broker that has the topic.
    async fn with_topic(world: &World) -> Self {
        let mut cluster = Self::new(world);
        cluster.start();
        cluster.create().await;
        cluster
    }

    fn start(&mut self) {
        let env = self.world.start(self.node);
        let (stop, stopped) = oneshot::channel();
        self.stop = Some(stop);
        env.clone().spawn_detached("node", async move {
            let broker = Broker::start(env, config(), Release::current()).await.expect("a good start");
            if stopped.await.is_ok() {
                broker.stop().await;
            }
        });
    }

    async fn stop(&mut self, how: Ended) {
        match how {
            Ended::Cleanly => {
                self.stop.take().expect("it runs").send(()).expect("it waits for this");
                // This is enough time for a controlled shutdown of a single node, which cannot move its leadership.
                self.world.sleep(Duration::from_secs(10)).await;
                self.world.stop(self.node, Stop::Exit);
            }
            Ended::Killed => self.world.stop(self.node, Stop::Kill),
            Ended::WithoutPower => self.world.stop(self.node, Stop::Lost),
        }
        self.channel.disconnect();
    }

    /// Changes a file of the node while it is down.
    async fn rewrite(&self, path: &str, change: impl FnOnce(Vec<u8>) -> Vec<u8>) {
        let disk = self.world.start(self.node).disk("data");
        let content = disk.read_all(path).await.expect("it is there").to_vec();
        disk.replace(path, Chunks::from(change(content))).await.expect("room on the disk");
        self.world.stop(self.node, Stop::Exit);
    }

    async fn create(&self) {
        let topic = CreatableTopic {
            name: TOPIC.into(),
            num_partitions: PARTITIONS,
            replication_factor: 1,
            ..Default::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
        self.eventually(async || {
            let response = self.channel.send(request.clone()).await.ok()?;
            if response.topics[0].error_code == ErrorCode::None.code() { Some(()) } else { None }
        })
        .await;
    }

    async fn produce(&self, partition: i32, value: &str) -> i64 {
        self.eventually(async || {
            let mut batch = BatchBuilder::new(Codec::None);
            batch.append(Timestamp(1), None, Some(Bytes::copy_from_slice(value.as_bytes())), &[]);
            let records = Some(batch.build().expect("a small batch").bytes);
            let data = PartitionProduceData { index: partition, records, ..Default::default() };
            let topic = TopicProduceData {
                name: TOPIC.into(),
                topic_id: self.topic_id().await?,
                partition_data: vec![data],
                ..Default::default()
            };
            let request = ProduceRequest { acks: -1, timeout_ms: 5_000, topic_data: vec![topic], ..Default::default() };
            let response = self.channel.send(request).await.ok()?;
            let part = &response.responses[0].partition_responses[0];
            (part.error_code == ErrorCode::None.code()).then_some(part.base_offset)
        })
        .await
    }

    /// Deletes the records of partition 0 below an offset, and returns the new log start.
    async fn delete(&self, before: i64) -> i64 {
        let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset: before, ..Default::default() }];
        let topics = vec![DeleteRecordsTopic { name: TOPIC.into(), partitions, ..Default::default() }];
        let request = DeleteRecordsRequest { topics, timeout_ms: 10_000, ..Default::default() };
        self.eventually(async || {
            let response = self.channel.send(request.clone()).await.ok()?;
            let part = &response.topics[0].partitions[0];
            (part.error_code == ErrorCode::None.code()).then_some(part.low_watermark)
        })
        .await
    }

    async fn values(&self, partition: i32) -> Vec<String> {
        let records = self
            .eventually(async || {
                let part = FetchPartition {
                    partition,
                    fetch_offset: 0,
                    partition_max_bytes: 1 << 20,
                    current_leader_epoch: -1,
                    ..Default::default()
                };
                let topic = FetchTopic {
                    topic: TOPIC.into(),
                    topic_id: self.topic_id().await?,
                    partitions: vec![part],
                    ..Default::default()
                };
                let request = FetchRequest {
                    replica_id: -1,
                    max_bytes: 1 << 20,
                    session_epoch: -1,
                    topics: vec![topic],
                    ..Default::default()
                };
                let response = self.channel.send(request).await.ok()?;
                let part = response.responses.first()?.partitions.first()?.clone();
                (part.error_code == ErrorCode::None.code()).then_some(part.records.unwrap_or_default())
            })
            .await;
        values(records)
    }

    async fn topic_id(&self) -> Option<protocol::Uuid> {
        let topic = protocol::messages::metadata_request::MetadataRequestTopic {
            name: Some(TOPIC.into()),
            ..Default::default()
        };
        let request = MetadataRequest { topics: Some(vec![topic]), ..Default::default() };
        let response = self.channel.send(request).await.ok()?;
        let topic = response.topics.first()?;
        (topic.error_code == 0 && !topic.topic_id.is_zero()).then_some(topic.topic_id)
    }

    /// Repeats `attempt` until it succeeds, for at most two minutes.
    async fn eventually<T>(&self, attempt: impl AsyncFn() -> Option<T>) -> T {
        let trying = async {
            loop {
                if let Some(value) = attempt().await {
                    return value;
                }
                self.client.sleep(Duration::from_millis(200)).await;
            }
        };
        self.client.timeout(Duration::from_secs(120), trying).await.expect("it works within two minutes")
    }
}

fn values(records: Chunks) -> Vec<String> {
    let mut values = Vec::new();
    for batch in Batches::new(records) {
        let batch = batch.expect("whole batches");
        for record in batch.records().expect("plain records") {
            let value = record.expect("a record").value.expect("a value");
            values.push(String::from_utf8(value.to_vec()).expect("text"));
        }
    }
    values
}

#[derive(Clone, Copy, Debug)]
enum Ended {
    Cleanly,
    Killed,
    WithoutPower,
}

/// Ends the node in several ways, one after the other. Each round appends to every partition, and checks all earlier
/// records.
fn survives(ends: &'static [Ended]) {
    World::run(1, |world| async move {
        let mut cluster = Cluster::with_topic(&world).await;
        let mut expected: Vec<Vec<String>> = vec![Vec::new(); PARTITIONS as usize];
        for (round, how) in ends.iter().enumerate() {
            for (partition, expected) in (0..).zip(&mut expected) {
                let value = format!("{partition} in round {round}");
                assert_eq!(cluster.produce(partition, &value).await, expected.len() as i64);
                expected.push(value);
            }
            cluster.stop(*how).await;
            let files = world.files(cluster.node, "data");
            let quorum = files.keys().any(|name| name.starts_with("__cluster_metadata-0/"));
            assert!(quorum, "the quorum's log is gone after round {round}: {:?}", files.keys());
            cluster.start();
            for (partition, expected) in (0..).zip(&expected) {
                assert_eq!(&cluster.values(partition).await, expected, "after {how:?} in round {round}");
            }
        }
    });
}

#[test]
fn clean_shutdowns_keep_all_records() {
    survives(&[Ended::Cleanly, Ended::Cleanly, Ended::Cleanly]);
}

#[test]
fn kills_keep_acknowledged_records() {
    survives(&[Ended::Killed, Ended::Killed, Ended::Killed]);
}

#[test]
fn a_power_failure_keeps_flushed_records() {
    survives(&[Ended::WithoutPower, Ended::WithoutPower, Ended::Cleanly, Ended::WithoutPower]);
}

#[test]
fn a_mix_of_clean_shutdowns_kills_and_power_failures_keeps_all_records() {
    survives(&[Ended::Cleanly, Ended::Killed, Ended::Killed, Ended::Cleanly, Ended::Killed]);
}

#[test]
fn no_client_sees_a_cluster_without_brokers() {
    World::run(1, |world| async move {
        let mut cluster = Cluster::new(&world);
        for how in [Ended::Cleanly, Ended::Killed, Ended::Cleanly] {
            cluster.start();
            let request = MetadataRequest { topics: None, ..Default::default() };
            let response = loop {
                match cluster.channel.send(request.clone()).await {
                    Ok(response) => break response,
                    Err(_) => world.sleep(Duration::from_millis(1)).await,
                }
            };
            assert_eq!(response.brokers.iter().map(|broker| broker.node_id).collect::<Vec<_>>(), [1]);
            assert_eq!(response.controller_id, 1);
            cluster.stop(how).await;
        }
    });
}

#[test]
fn a_cluster_id_of_an_older_kafka_is_kept_unchanged() {
    // Many container images use this example id. Its last character has bits set that are not part of the 16-byte id.
    const ID: &str = "MkU3OEVBNTcwNTJENDM2Qk";
    World::run(1, |world| async move {
        let mut cluster = Cluster::with_topic(&world).await;
        cluster.stop(Ended::Cleanly).await;
        // Before KIP-858 a directory had no id.
        cluster.rewrite("meta.properties", |_| format!("version=1\nnode.id=1\ncluster.id={ID}\n").into_bytes()).await;
        cluster.start();
        let request = MetadataRequest { topics: None, ..Default::default() };
        let response = cluster.eventually(async || cluster.channel.send(request.clone()).await.ok()).await;
        assert_eq!(response.cluster_id.as_deref(), Some(ID));
        let files = world.files(cluster.node, "data");
        let written = String::from_utf8(files["meta.properties"].to_vec()).expect("text");
        assert!(written.contains(&format!("cluster.id={ID}\n")) && written.contains("directory.id="), "{written}");
    });
}

#[test]
fn a_log_with_a_damaged_topic_id_is_renamed_as_a_stray() {
    World::run(1, |world| async move {
        let mut cluster = Cluster::with_topic(&world).await;
        cluster.produce(0, "precious").await;
        cluster.stop(Ended::Cleanly).await;
        let text = format!("version: 0\ntopic_id: {}", protocol::Uuid([7; 16]));
        cluster.rewrite(&format!("{TOPIC}-0/partition.metadata"), |_| text.into_bytes()).await;
        cluster.start();
        assert_eq!(cluster.produce(0, "another").await, 0, "a log of its own begins");
        // Wait long enough that the log would have been deleted.
        world.sleep(Duration::from_secs(120)).await;
        let files = world.files(cluster.node, "data");
        let mut strays = files.iter().filter(|(path, _)| path.contains("-stray/") && path.ends_with(".log"));
        let (_, log) = strays.next().unwrap_or_else(|| panic!("it is gone: {:?}", files.keys()));
        assert_eq!(values(log.clone()), ["precious"]);
    });
}

/// Kafka checkpoints the new log start offset only once a minute, so a kill can bring deleted records back there.
#[test]
fn deleted_records_stay_deleted_after_a_shutdown_or_crash() {
    for end in [Ended::Killed, Ended::WithoutPower] {
        World::run(1, |world| async move {
            let mut cluster = Cluster::with_topic(&world).await;
            for value in ["secret", "secret", "kept"] {
                cluster.produce(0, value).await;
            }
            assert_eq!(cluster.delete(2).await, 2);
            cluster.stop(end).await;
            cluster.start();
            assert_eq!(cluster.delete(0).await, 2, "the log begins where it did");
        });
    }
}

/// The leader resigns first, because that takes one fsync and the checkpoint takes two.
#[test]
fn delete_records_returns_the_low_watermark_if_the_leader_resigns_before_the_checkpoint() {
    World::run(1, |world| async move {
        let mut cluster = Cluster::with_topic(&world).await;
        cluster.produce(0, "secret").await;
        let fsync = Some(Duration::from_millis(50));
        world.apply(DiskFault::Slow { disk: Drive::all_of(cluster.node), read: None, write: None, fsync, x: 1 });
        let stop = cluster.stop.take().expect("it runs");
        let client = cluster.client.clone();
        cluster.client.spawn_detached("stop", async move {
            client.sleep(Duration::from_millis(2)).await;
            stop.send(()).expect("it waits for this");
        });
        assert_eq!(cluster.delete(1).await, 1);
    });
}

#[test]
fn a_log_with_small_files_emptied_by_a_power_failure_is_served() {
    World::run(1, |world| async move {
        let mut cluster = Cluster::with_topic(&world).await;
        cluster.produce(0, "precious").await;
        for file in ["partition.metadata", "leader-epoch-checkpoint"] {
            cluster.stop(Ended::Killed).await;
            cluster.rewrite(&format!("{TOPIC}-0/{file}"), |content| vec![0; content.len()]).await;
            cluster.start();
            assert_eq!(cluster.values(0).await, ["precious"], "{file}");
        }
    });
}
