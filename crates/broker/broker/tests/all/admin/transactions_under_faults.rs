//! Transactions over several partitions must be visible completely or not at all, while brokers are killed and
//! restarted.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use broker::Release;
use client::{ClientConfig, Consumer, ConsumerEvent, IsolationLevel, Start};
use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{
    AddPartitionsToTxnRequest, CreateTopicsRequest, EndTxnRequest, FindCoordinatorRequest, InitProducerIdRequest,
    MetadataRequest, ProduceRequest,
};
use protocol::{Bytes, ErrorCode, Request, Str, Timestamp, TopicPartition};
use runtime::Address;
use world::ProcessFault;

use super::cluster::{Cluster, run_release};

const TOPIC: &str = "accounts";
const PARTITIONS: i32 = 3;
const ID: &str = "transfers";

/// Where a request goes.
#[derive(Clone, Copy)]
enum To {
    Coordinator,
    Leader(i32),
}

/// A producer that retries its requests at the current leader or coordinator until it gets a final response.
struct Producer<'a> {
    cluster: &'a Cluster,
    id: i64,
    epoch: i16,
    /// Whether the producer epoch is bumped for each transaction (KIP-890).
    epoch_each: bool,
    /// The next sequence number of each partition.
    sequences: BTreeMap<i32, i32>,
}

impl Producer<'_> {
    /// Asks any live broker for the target.
    async fn find(&self, to: To) -> Option<i32> {
        for channel in &self.cluster.channels {
            let Ok(connection) = channel.connection().await else { continue };
            let found = match to {
                To::Coordinator => {
                    let coordinator_keys = vec![Str::from_static(ID)];
                    let request = FindCoordinatorRequest { key_type: 1, coordinator_keys, ..Default::default() };
                    let response = connection.send(&request).await.ok();
                    response.map(|it| it.coordinators[0].node_id)
                }
                To::Leader(partition) => {
                    let response = connection.send(&MetadataRequest { topics: None, ..Default::default() }).await.ok();
                    let topic =
                        response.and_then(|it| it.topics.into_iter().find(|it| it.name.as_deref() == Some(TOPIC)));
                    let partitions = topic.map(|topic| topic.partitions).unwrap_or_default();
                    partitions.iter().find(|it| it.partition_index == partition).map(|it| it.leader_id)
                }
            };
            if let Some(node) = found.filter(|node| *node > 0) {
                return Some(node);
            }
        }
        None
    }

    async fn ask<R: Request>(&self, to: To, request: R, version: i16, code: fn(&R::Response) -> i16) -> R::Response {
        let start = self.cluster.world.now();
        loop {
            if let Some(node) = self.find(to).await
                && let Ok(connection) = self.cluster.channels[node as usize - 1].connection().await
                && let Ok(response) = connection.send_version(&request, version).await
                && !ErrorCode::from_code(code(&response)).is_retriable()
            {
                return response;
            }
            assert!(self.cluster.world.now().since(start) < Duration::from_secs(50), "never: {version}");
            self.cluster.world.sleep(Duration::from_millis(50)).await;
        }
    }

    async fn init(&mut self) {
        let request = InitProducerIdRequest {
            transactional_id: Some(ID.into()),
            transaction_timeout_ms: 60_000,
            ..Default::default()
        };
        let response = self.ask(To::Coordinator, request, 5, |response| response.error_code).await;
        assert_eq!(response.error_code, 0);
        self.id = response.producer_id;
        self.epoch = response.producer_epoch;
        self.sequences.clear();
    }

    /// Adds the partition to the transaction, and writes a record.
    async fn write(&mut self, partition: i32, value: String) -> ErrorCode {
        if !self.epoch_each {
            let topic =
                AddPartitionsToTxnTopic { name: TOPIC.into(), partitions: vec![partition], ..Default::default() };
            let request = AddPartitionsToTxnRequest {
                v3_and_below_transactional_id: ID.into(),
                v3_and_below_producer_id: self.id,
                v3_and_below_producer_epoch: self.epoch,
                v3_and_below_topics: vec![topic],
                ..Default::default()
            };
            let code = |response: &protocol::messages::AddPartitionsToTxnResponse| {
                response.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code
            };
            let added = code(&self.ask(To::Coordinator, request, 3, code).await);
            assert_eq!(ErrorCode::from_code(added), ErrorCode::None);
        }
        let sequence = self.sequences.entry(partition).or_default();
        let mut batch = BatchBuilder::new(Codec::None).transactional().producer(self.id, self.epoch, *sequence);
        *sequence += 1;
        batch.append(Timestamp(1), None, Some(Bytes::from(value.into_bytes())), &[]);
        let records = Some(batch.build().expect("a small batch").bytes);
        let data = PartitionProduceData { index: partition, records, ..Default::default() };
        let topic = TopicProduceData { name: TOPIC.into(), partition_data: vec![data], ..Default::default() };
        let request = ProduceRequest {
            transactional_id: Some(ID.into()),
            acks: -1,
            timeout_ms: 5_000,
            topic_data: vec![topic],
            ..Default::default()
        };
        let version = if self.epoch_each { 12 } else { 11 };
        let code =
            |response: &protocol::messages::ProduceResponse| response.responses[0].partition_responses[0].error_code;
        ErrorCode::from_code(code(&self.ask(To::Leader(partition), request, version, code).await))
    }

    async fn end(&mut self, committed: bool) {
        let request = EndTxnRequest {
            transactional_id: ID.into(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            committed,
            ..Default::default()
        };
        let version = if self.epoch_each { 5 } else { 4 };
        let response = self.ask(To::Coordinator, request, version, |response| response.error_code).await;
        assert_eq!(ErrorCode::from_code(response.error_code), ErrorCode::None, "committed: {committed}");
        if self.epoch_each {
            self.id = response.producer_id;
            self.epoch = response.producer_epoch;
            self.sequences.clear();
        }
    }
}

/// What consumers with `read_committed` get, up to the end of every partition.
async fn read(cluster: &Cluster, expected: usize) -> BTreeSet<String> {
    let env = cluster.world.start(cluster.world.add_host("reader"));
    let servers = (1..=3).map(|id| Address::new(format!("b{id}"), 9092)).collect();
    let mut config = ClientConfig::fast("reader", servers);
    config.isolation_level = IsolationLevel::ReadCommitted;
    let partitions = (0..PARTITIONS).map(|partition| (TopicPartition::new(TOPIC, partition), Start::Earliest));
    let mut consumer = Consumer::new(&env, config, partitions);
    let mut read = BTreeSet::new();
    // Read a little longer than needed, so that unexpected records would show up, too.
    let mut until = env.mono() + Duration::from_secs(20);
    while let Ok(event) = env.timeout(until.since(env.mono()), consumer.next()).await {
        if let ConsumerEvent::Records { records, .. } = event {
            for record in records.iter() {
                let value = String::from_utf8(record.value.as_deref().expect("a value").to_vec()).expect("text");
                assert!(read.insert(value.clone()), "{value} is there twice");
            }
        }
        if read.len() == expected {
            until = until.min(env.mono() + Duration::from_secs(3));
        }
    }
    read
}

#[test]
fn transactions_stay_atomic_while_brokers_fail() {
    for (seed, epoch_each) in [(41, false), (42, true)] {
        run_release(seed, Release::current(), |cluster| async move {
            let topic = CreatableTopic {
                name: TOPIC.into(),
                num_partitions: PARTITIONS,
                replication_factor: 3,
                ..Default::default()
            };
            let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
            assert_eq!(cluster.ask(1, &request).await.topics[0].error_code, 0);
            let id = -1;
            let epoch = -1;
            let sequences = BTreeMap::new();
            let mut producer = Producer { cluster: &cluster, id, epoch, epoch_each, sequences };
            producer.init().await;
            let mut expected = BTreeSet::new();
            let mut down: Option<usize> = None;
            for number in 0..24_usize {
                let commits = number % 3 != 2;
                let values = [format!("{number}a"), format!("{number}b")];
                for (part, value) in values.iter().enumerate() {
                    let written = producer.write(((number + part) % 3) as i32, value.clone()).await;
                    assert_eq!(written, ErrorCode::None, "transaction {number}");
                }
                // One broker is down at a time. It is killed before, during or after the end of a transaction.
                if number % 4 == 1 {
                    let host = (number / 4 + seed as usize) % 3;
                    cluster.world.apply(ProcessFault::Kill(cluster.hosts[host]));
                    down = Some(host);
                }
                producer.end(commits).await;
                if commits {
                    expected.extend(values);
                }
                if number % 4 == 3
                    && let Some(host) = down.take()
                {
                    cluster.start(host as i32 + 1);
                    cluster.world.sleep(Duration::from_secs(4)).await;
                }
            }
            assert_eq!(read(&cluster, expected.len()).await, expected);
        });
    }
}
