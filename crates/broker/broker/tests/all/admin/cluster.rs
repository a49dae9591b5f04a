//! Three nodes in a simulated world, and the requests that the tests send to them.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use broker::{Broker, Config, Release};
use futures_util::future::{Either, select};
use protocol::batch::{BatchBuilder, Batches, Codec};
use protocol::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use protocol::messages::delete_topics_request::DeleteTopicState;
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use protocol::messages::describe_producers_request::TopicRequest;
use protocol::messages::describe_producers_response::ProducerState;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::produce_response::PartitionProduceResponse;
use protocol::messages::{
    CreateTopicsRequest, DeleteRecordsRequest, DeleteTopicsRequest, DescribeConfigsRequest, DescribeProducersRequest,
    FetchRequest, IncrementalAlterConfigsRequest, MetadataRequest, MetadataResponse, ProduceRequest,
};
use protocol::{Bytes, Chunks, ErrorCode, Request, Str, Timestamp, Uuid};
use runtime::{Address, Env};
use tokio::sync::Notify;
use transport::client::{Channel, ChannelOptions, ClientOptions};
use world::{HostId, World};

use crate::quick::QUICK;

pub const TOPIC: &str = "orders";

pub const SESSION: Duration = Duration::from_millis(1_500);

pub fn config(id: i32) -> Config {
    let listeners = format!("PLAINTEXT://b{id}:9092,CONTROLLER://b{id}:9093");
    let rack = format!("rack-{id}");
    let own = [
        ("node.id", &*id.to_string()),
        ("cluster.id", "AAAAAAAAAAAAAAAAAAAABA"),
        ("listeners", &*listeners),
        ("controller.quorum.voters", "1@b1:9093,2@b2:9093,3@b3:9093"),
        ("broker.rack", &rack),
        ("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector"),
        ("replica.fetch.wait.max.ms", "100"),
        ("replica.fetch.backoff.ms", "100"),
        ("message.max.bytes", "1000000"),
        ("producer.id.expiration.check.interval.ms", "5000"),
        ("log.segment.delete.delay.ms", "0"),
        ("wavetank.shards", "2"),
    ];
    Config::from_properties(own.into_iter().chain(QUICK)).expect("a good configuration")
}

/// Some nodes, and a client connected to each.
pub struct Cluster {
    pub world: World,
    pub hosts: Vec<HostId>,
    pub client: Env,
    pub channels: Vec<Channel>,
    /// The release that nodes run after their next start.
    pub release: Release,
    /// The configuration of each node, and the signal that stops it.
    nodes: Vec<(Config, Arc<Notify>)>,
}

impl Cluster {
    /// Three nodes that serve.
    pub async fn new(world: World, release: Release) -> Self {
        let cluster = Self::launch(world, release, (1..=3).map(config).collect());
        cluster.until_all_serve().await;
        cluster
    }

    /// Starts a node for each configuration, on the hosts `b1`, `b2` and so on.
    pub fn launch(world: World, release: Release, configs: Vec<Config>) -> Self {
        let ids = 1..=configs.len() as i32;
        let hosts: Vec<HostId> = ids.clone().map(|id| world.add_host(&format!("b{id}"))).collect();
        let client = world.start(world.add_host("client"));
        let channel = |id| {
            let options = ChannelOptions::new(ClientOptions::new("test"));
            Channel::new(&client, Address::new(format!("b{id}"), 9092), options)
        };
        let channels = ids.clone().map(channel).collect();
        let nodes = configs.into_iter().map(|config| (config, Arc::default())).collect();
        let cluster = Self { world, hosts, client, channels, release, nodes };
        for id in ids {
            cluster.start(id);
        }
        cluster
    }

    pub async fn until_all_serve(&self) {
        self.until(async || self.metadata(1).await.brokers.len() == self.hosts.len()).await;
    }

    pub fn start(&self, id: i32) {
        let env: Env = self.world.start(self.hosts[id as usize - 1]);
        let release = self.release.clone();
        let (config, stop) = self.nodes[id as usize - 1].clone();
        env.clone().spawn_detached("node", async move {
            let mut broker = Broker::start(env, config, release).await.expect("a good start");
            let is_asked = matches!(select(pin!(stop.notified()), pin!(broker.failed())).await, Either::Left(_));
            if is_asked {
                broker.stop().await;
            }
        });
    }

    /// Asks a node to shut down cleanly.
    pub fn stop(&self, id: i32) {
        self.nodes[id as usize - 1].1.notify_one();
    }

    /// The leader of the topic's first partition, as broker 1 knows it.
    pub async fn leader(&self) -> Option<i32> {
        let topics = self.metadata(1).await.topics;
        let leader = topics.first()?.partitions.first()?.leader_id;
        (leader >= 0).then_some(leader)
    }

    /// Waits until `done` is true and checks every 20 ms of simulated time. Panics after 30 s.
    pub async fn until(&self, done: impl AsyncFn() -> bool) {
        let start = self.world.now();
        while !done().await {
            assert!(self.world.now().since(start) < Duration::from_secs(30), "never");
            self.world.sleep(Duration::from_millis(20)).await;
        }
    }

    pub async fn ask<R: Request + Clone>(&self, id: i32, request: &R) -> R::Response {
        let start = self.world.now();
        loop {
            match self.channels[id as usize - 1].send(request.clone()).await {
                Ok(response) => return response,
                Err(error) => assert!(self.world.now().since(start) < Duration::from_secs(30), "{error}"),
            }
            self.world.sleep(Duration::from_millis(50)).await;
        }
    }

    pub async fn metadata(&self, id: i32) -> MetadataResponse {
        self.ask(id, &MetadataRequest { topics: None, ..Default::default() }).await
    }

    /// Creates the topic with one partition on these brokers, and returns its id.
    pub async fn create(&self, brokers: &[i32]) -> Uuid {
        let assignment = CreatableReplicaAssignment { broker_ids: brokers.to_vec(), ..Default::default() };
        let topic = CreatableTopic {
            name: TOPIC.into(),
            num_partitions: -1,
            replication_factor: -1,
            assignments: vec![assignment],
            ..Default::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
        let result = self.ask(1, &request).await.topics.remove(0);
        assert_eq!(ErrorCode::from_code(result.error_code), ErrorCode::None);
        let running: Vec<i32> =
            (1..=self.hosts.len() as i32).filter(|id| self.world.is_running(self.hosts[*id as usize - 1])).collect();
        self.until(async || {
            for id in running.iter().copied() {
                let topics = self.metadata(id).await.topics;
                if topics.first().is_none_or(|topic| topic.topic_id != result.topic_id) {
                    return false;
                }
            }
            true
        })
        .await;
        result.topic_id
    }

    pub async fn delete(&self, topic: DeleteTopicState) -> ErrorCode {
        let request = DeleteTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
        ErrorCode::from_code(self.ask(1, &request).await.responses[0].error_code)
    }

    pub async fn produce(&self, at: i32, topic_id: Uuid, partition: i32, size: usize) -> PartitionProduceResponse {
        self.write(at, topic_id, partition, BatchBuilder::new(Codec::None), size).await
    }

    pub async fn write(
        &self,
        at: i32,
        topic_id: Uuid,
        partition: i32,
        mut batch: BatchBuilder,
        size: usize,
    ) -> PartitionProduceResponse {
        batch.append(Timestamp(1), None, Some(Bytes::from(vec![b'x'; size])), &[]);
        self.write_batch(at, topic_id, partition, batch, -1, 5_000).await
    }

    pub async fn write_batch(
        &self,
        at: i32,
        topic_id: Uuid,
        partition: i32,
        batch: BatchBuilder,
        acks: i16,
        timeout_ms: i32,
    ) -> PartitionProduceResponse {
        let records = Some(batch.build().expect("a small batch").bytes);
        let data = PartitionProduceData { index: partition, records, ..Default::default() };
        let topic = TopicProduceData { topic_id, partition_data: vec![data], ..Default::default() };
        let request = ProduceRequest { acks, timeout_ms, topic_data: vec![topic], ..Default::default() };
        self.ask(at, &request).await.responses[0].partition_responses[0].clone()
    }

    pub async fn fetch(&self, at: i32, topic_id: Uuid, offset: i64, rack: &str) -> PartitionData {
        let partition = FetchPartition { fetch_offset: offset, partition_max_bytes: 1 << 20, ..Default::default() };
        let topic = FetchTopic { topic_id, partitions: vec![partition], ..Default::default() };
        let request = FetchRequest {
            min_bytes: 1,
            max_bytes: 1 << 20,
            session_epoch: -1,
            rack_id: rack.into(),
            topics: vec![topic],
            ..Default::default()
        };
        self.ask(at, &request).await.responses[0].partitions[0].clone()
    }

    /// Changes one key of a resource through the broker `at`.
    pub async fn configure(&self, at: i32, kind: i8, name: &str, key: &str, value: Option<&str>) -> ErrorCode {
        let config = AlterableConfig {
            name: key.into(),
            config_operation: i8::from(value.is_none()),
            value: value.map(Str::from),
            ..Default::default()
        };
        let resource = AlterConfigsResource {
            resource_type: kind,
            resource_name: name.into(),
            configs: vec![config],
            ..Default::default()
        };
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() };
        ErrorCode::from_code(self.ask(at, &request).await.responses[0].error_code)
    }

    /// One key as the broker `at` describes it.
    pub async fn described(&self, at: i32, kind: i8, name: &str, key: &str) -> DescribeConfigsResourceResult {
        let resource = DescribeConfigsResource {
            resource_type: kind,
            resource_name: name.into(),
            configuration_keys: Some(vec![key.into()]),
            ..Default::default()
        };
        let request =
            DescribeConfigsRequest { resources: vec![resource], include_synonyms: true, ..Default::default() };
        let mut result = self.ask(at, &request).await.results.remove(0);
        assert_eq!((result.error_code, result.configs.len()), (0, 1), "{key} of {name}");
        result.configs.remove(0)
    }

    /// The producers of a partition, as the broker `at` knows them.
    pub async fn producers(&self, at: i32, name: &str, partition: i32) -> (ErrorCode, Vec<ProducerState>) {
        let topic = TopicRequest { name: name.into(), partition_indexes: vec![partition], ..Default::default() };
        let request = DescribeProducersRequest { topics: vec![topic], ..Default::default() };
        let response = self.ask(at, &request).await.topics.remove(0).partitions.remove(0);
        (ErrorCode::from_code(response.error_code), response.active_producers)
    }

    pub async fn delete_records(&self, at: i32, offset: i64, timeout_ms: i32) -> (ErrorCode, i64) {
        let partition = DeleteRecordsPartition { partition_index: 0, offset, ..Default::default() };
        let topic = DeleteRecordsTopic { name: TOPIC.into(), partitions: vec![partition], ..Default::default() };
        let request = DeleteRecordsRequest { topics: vec![topic], timeout_ms, ..Default::default() };
        let response = self.ask(at, &request).await.topics.remove(0).partitions.remove(0);
        (ErrorCode::from_code(response.error_code), response.low_watermark)
    }

    /// The topic's directories on a broker's disk. If the topic was deleted while the broker was down, they remain as
    /// strays.
    pub fn directories(&self, id: i32) -> Vec<String> {
        let files = self.world.files(self.hosts[id as usize - 1], "data");
        let mut found: Vec<String> =
            files.keys().filter_map(|path| path.split('/').next()).map(str::to_owned).collect();
        found.retain(|dir| dir.starts_with(TOPIC) && !dir.ends_with("-stray"));
        found.dedup();
        found
    }
}

pub fn run<F: Future<Output = ()>>(seed: u64, body: impl FnOnce(Cluster) -> F) {
    run_release(seed, Release::current(), body);
}

/// Like [`run`], with another release than the current one.
pub fn run_release<F: Future<Output = ()>>(seed: u64, release: Release, body: impl FnOnce(Cluster) -> F) {
    World::run(seed, |world| async move { body(Cluster::new(world, release).await).await });
}

pub fn count(records: Option<Chunks>) -> usize {
    Batches::new(records.unwrap_or_default()).map(|batch| batch.expect("whole").records().expect("good").count()).sum()
}

/// The values and sources of the synonyms of a key; the value in force comes first.
pub fn sources(config: &DescribeConfigsResourceResult) -> Vec<(String, i8)> {
    config.synonyms.iter().map(|it| (it.value.as_deref().unwrap_or("").to_owned(), it.source)).collect()
}
