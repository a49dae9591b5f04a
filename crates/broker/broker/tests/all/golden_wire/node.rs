//! The broker under test.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use broker::{Broker, Config, Release};
use protocol::messages::create_partitions_request::CreatePartitionsTopic;
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::{
    CreatePartitionsRequest, CreateTopicsRequest, IncrementalAlterConfigsRequest, InitProducerIdRequest,
    MetadataRequest, MetadataResponse,
};
use protocol::{ApiKey, ErrorCode, Request, Str};
use runtime::{Address, Env};

use super::raw::Raw;
use super::{Frame, TIMEOUT, decode_response};
use crate::ports::free_ports;

/// A node on its own ports, and the means to stop it.
pub struct Node {
    pub address: Address,
    pub broker: Broker,
}

impl Node {
    pub async fn start(env: &Env) -> Self {
        let ports = [free_ports(1), free_ports(1)];
        let listeners = format!("PLAINTEXT://127.0.0.1:{},CONTROLLER://127.0.0.1:{}", ports[0], ports[1]);
        let voters = format!("1@127.0.0.1:{}", ports[1]);
        let config = Config::from_properties([
            ("node.id", "1"),
            ("listeners", &*listeners),
            ("controller.quorum.voters", &*voters),
            ("wavetank.shards", "2"),
        ])
        .expect("a good configuration");
        let broker = Broker::start(env.clone(), config, Release::current()).await.expect("a good start");
        broker.ready().await;
        let node = Self { address: Address::new("127.0.0.1", ports[0]), broker };
        while !node.is_well(env).await {
            env.sleep(Duration::from_millis(20)).await;
        }
        node
    }

    /// Sends a valid request.
    pub async fn ask<R: Request>(&self, env: &Env, request: &R, version: i16) -> R::Response {
        let mut client = Raw::open(env, &self.address).await;
        client.send(&request.to_frame(version, 1, None).expect("a frame").to_vec()).await;
        let frame = env.timeout(TIMEOUT, client.receive()).await.expect("in time").expect("an answer");
        decode_response(&frame, R::KEY, version)
    }

    /// Creates the topics that the frame names or writes to (the recording omits repeated Metadata requests), and waits
    /// until the broker knows them.
    pub async fn has_topics(&self, env: &Env, frame: &Frame, counts: &BTreeMap<Str, i32>) {
        let there: BTreeSet<Str> = frame.partitions().into_iter().map(|(name, _)| name).collect();
        for name in there {
            // Topics that the recording itself created have the number of partitions that it requested.
            let count = counts.get(&name).copied().unwrap_or(1);
            let topic = CreatableTopic {
                name: name.clone(),
                num_partitions: count,
                replication_factor: 1,
                ..Default::default()
            };
            let create = CreateTopicsRequest { topics: vec![topic], timeout_ms: 5_000, ..Default::default() };
            self.ask(env, &create, 7).await;
            // An earlier request may have created the topic with another number of partitions.
            let topic = CreatePartitionsTopic { name: name.clone(), count, assignments: None, ..Default::default() };
            let grow = CreatePartitionsRequest { topics: vec![topic], timeout_ms: 5_000, ..Default::default() };
            if counts.contains_key(&name) {
                self.ask(env, &grow, 3).await;
            }
            let requested = MetadataRequestTopic { name: Some(name), ..Default::default() };
            let known = MetadataRequest { topics: Some(vec![requested]), ..Default::default() };
            let is_led = |response: MetadataResponse| {
                let topic = &response.topics[0];
                let led = topic.partitions.iter().filter(|partition| partition.leader_id >= 0);
                topic.error_code == 0 && led.count() as i32 >= count
            };
            while !is_led(self.ask(env, &known, 12).await) {
                env.sleep(Duration::from_millis(5)).await;
            }
        }
    }

    /// Sets a value that a directory formatted by Kafka 4.3 contains for all brokers, and requests a first producer id.
    pub async fn formatted_as_kafkas(&self, env: &Env) {
        let config =
            AlterableConfig { name: "min.insync.replicas".into(), value: Some("1".into()), ..Default::default() };
        let resource = AlterConfigsResource { resource_type: 4, configs: vec![config], ..Default::default() };
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() };
        assert_eq!(self.ask(env, &request, 1).await.responses[0].error_code, 0);
        // The first request for a producer id gets a retriable error, because the broker has none yet.
        let producer = InitProducerIdRequest { transactional_id: None, ..Default::default() };
        while self.ask(env, &producer, 4).await.error_code == ErrorCode::CoordinatorLoadInProgress.code() {
            env.sleep(Duration::from_millis(5)).await;
        }
    }

    /// Whether a valid client can list the one broker.
    pub async fn is_well(&self, env: &Env) -> bool {
        let request = MetadataRequest { topics: Some(Vec::new()), ..Default::default() };
        let frame = request.to_frame(12, 1, None).expect("a frame");
        let mut client = Raw::open(env, &self.address).await;
        client.send(&frame.to_vec()).await;
        match env.timeout(TIMEOUT, client.receive()).await {
            Ok(Some(frame)) => decode_response::<MetadataResponse>(&frame, ApiKey::Metadata, 12).brokers.len() == 1,
            _ => false,
        }
    }
}
