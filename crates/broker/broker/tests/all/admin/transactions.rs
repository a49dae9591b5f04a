//! Transactions on three whole nodes: requests of producers, and what consumers see.

use broker::Release;
use protocol::batch::{BatchBuilder, Codec};
use protocol::messages::add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::txn_offset_commit_request::{TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic};
use protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, DescribeTransactionsRequest, EndTxnRequest, FetchRequest,
    FindCoordinatorRequest, InitProducerIdRequest, ListTransactionsRequest, OffsetFetchRequest, ProduceRequest,
    ProduceResponse, TxnOffsetCommitRequest, WriteTxnMarkersRequest,
};
use protocol::{Bytes, ErrorCode, Request, Timestamp, Uuid};
use world::ProcessFault;

use super::cluster::{Cluster, TOPIC, run_release};
use super::groups::{GROUP, coordinator as group_coordinator};
use super::versions::Requester;

pub const ID: &str = "payments";

/// A producer with the transactional id [`ID`].
pub struct Producer<'a> {
    cluster: &'a Cluster,
    topic_id: Uuid,
    /// The broker that coordinates its transactions.
    pub coordinator: i32,
    id: i64,
    epoch: i16,
    sequence: i32,
    /// Whether the producer epoch is bumped for each transaction (KIP-890).
    epoch_each: bool,
}

/// The coordinator of [`ID`], as this broker knows it.
pub async fn coordinator(cluster: &Cluster, requested: i32) -> i32 {
    loop {
        let request = FindCoordinatorRequest { key_type: 1, coordinator_keys: vec![ID.into()], ..Default::default() };
        let response = cluster.ask(requested, &request).await;
        if response.coordinators[0].error_code == 0 {
            return response.coordinators[0].node_id;
        }
        cluster.world.sleep(std::time::Duration::from_millis(20)).await;
    }
}

/// Whether the error is retriable.
fn is_passing(code: i16) -> bool {
    [ErrorCode::CoordinatorLoadInProgress, ErrorCode::CoordinatorNotAvailable, ErrorCode::ConcurrentTransactions]
        .iter()
        .any(|error| error.code() == code)
}

impl<'a> Producer<'a> {
    pub async fn new(cluster: &'a Cluster, topic_id: Uuid, requested: i32, epoch_each: bool) -> Self {
        let coordinator = coordinator(cluster, requested).await;
        let request = InitProducerIdRequest {
            transactional_id: Some(ID.into()),
            transaction_timeout_ms: 60_000,
            ..Default::default()
        };
        let response = until(cluster, coordinator, &request, None, |response| response.error_code).await;
        assert_eq!(response.error_code, 0);
        let id = response.producer_id;
        let epoch = response.producer_epoch;
        Self { cluster, topic_id, coordinator, id, epoch, sequence: 0, epoch_each }
    }

    async fn add(&self) -> ErrorCode {
        let topic = AddPartitionsToTxnTopic { name: TOPIC.into(), partitions: vec![0], ..Default::default() };
        let id = self.id;
        let epoch = self.epoch;
        let request = if self.epoch_each {
            let transaction = AddPartitionsToTxnTransaction {
                transactional_id: ID.into(),
                producer_id: id,
                producer_epoch: epoch,
                topics: vec![topic],
                ..Default::default()
            };
            AddPartitionsToTxnRequest { transactions: vec![transaction], ..Default::default() }
        } else {
            AddPartitionsToTxnRequest {
                v3_and_below_transactional_id: ID.into(),
                v3_and_below_producer_id: id,
                v3_and_below_producer_epoch: epoch,
                v3_and_below_topics: vec![topic],
                ..Default::default()
            }
        };
        let version = if self.epoch_each { 5 } else { 3 };
        let code = |response: &protocol::messages::AddPartitionsToTxnResponse| {
            let of_transaction = response.results_by_transaction.first().map(|it| &it.topic_results);
            let topics = of_transaction.unwrap_or(&response.results_by_topic_v3_and_below);
            topics[0].results_by_partition[0].partition_error_code
        };
        let response = until(self.cluster, self.coordinator, &request, Some(version), code).await;
        ErrorCode::from_code(code(&response))
    }

    /// Writes a record, and returns its offset.
    pub async fn produce(&mut self, leader: i32) -> Result<i64, ErrorCode> {
        let mut batch = BatchBuilder::new(Codec::None).transactional().producer(self.id, self.epoch, self.sequence);
        batch.append(Timestamp(1), None, Some(Bytes::from_static(b"value")), &[]);
        let records = Some(batch.build().expect("a small batch").bytes);
        let data = PartitionProduceData { records, ..Default::default() };
        // A KIP-890 producer uses the versions in which Produce adds the partition to the transaction implicitly.
        let version = if self.epoch_each { 13 } else { 11 };
        let topic = TopicProduceData { partition_data: vec![data], ..Default::default() };
        let topic = match version {
            13 => TopicProduceData { topic_id: self.topic_id, ..topic },
            _ => TopicProduceData { name: TOPIC.into(), ..topic },
        };
        let transactional_id = Some(ID.into());
        let request = ProduceRequest {
            transactional_id,
            acks: -1,
            timeout_ms: 5_000,
            topic_data: vec![topic],
            ..Default::default()
        };
        let code = |response: &ProduceResponse| response.responses[0].partition_responses[0].error_code;
        let response = until(self.cluster, leader, &request, Some(version), code).await;
        match ErrorCode::from_code(code(&response)) {
            ErrorCode::None => {
                self.sequence += 1;
                Ok(response.responses[0].partition_responses[0].base_offset)
            }
            error => Err(error),
        }
    }

    pub async fn end(&mut self, committed: bool) -> ErrorCode {
        let request = EndTxnRequest {
            transactional_id: ID.into(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            committed,
            ..Default::default()
        };
        let version = if self.epoch_each { 5 } else { 4 };
        let response =
            until(self.cluster, self.coordinator, &request, Some(version), |response| response.error_code).await;
        if self.epoch_each && response.error_code == 0 {
            self.id = response.producer_id;
            self.epoch = response.producer_epoch;
            self.sequence = 0;
        }
        ErrorCode::from_code(response.error_code)
    }
}

/// Retries a request until its response has no retriable error.
async fn until<R: Request + Clone>(
    cluster: &Cluster,
    at: i32,
    request: &R,
    version: Option<i16>,
    code: impl Fn(&R::Response) -> i16,
) -> R::Response {
    loop {
        let response = match version {
            None => cluster.ask(at, request).await,
            Some(version) => {
                let connection = cluster.channels[at as usize - 1].connection().await.expect("a connection");
                connection.send_version(request, version).await.expect("an answer")
            }
        };
        if !is_passing(code(&response)) {
            return response;
        }
        cluster.world.sleep(std::time::Duration::from_millis(20)).await;
    }
}

async fn fetch(cluster: &Cluster, leader: i32, topic_id: Uuid) -> PartitionData {
    fetch_from(cluster, leader, topic_id, 0).await
}

/// What a consumer with `read_committed` gets from the leader.
async fn fetch_from(cluster: &Cluster, leader: i32, topic_id: Uuid, fetch_offset: i64) -> PartitionData {
    let partition = FetchPartition { fetch_offset, partition_max_bytes: 1 << 20, ..Default::default() };
    let topic = FetchTopic { topic_id, partitions: vec![partition], ..Default::default() };
    let request = FetchRequest {
        max_bytes: 1 << 20,
        session_epoch: -1,
        isolation_level: 1,
        topics: vec![topic],
        ..Default::default()
    };
    cluster.ask(leader, &request).await.responses[0].partitions[0].clone()
}

async fn state(cluster: &Cluster, at: i32) -> String {
    let request = DescribeTransactionsRequest { transactional_ids: vec![ID.into()], ..Default::default() };
    cluster.ask(at, &request).await.transaction_states[0].transaction_state.to_string()
}

#[test]
fn read_committed_consumers_see_only_committed_transactions() {
    for epoch_each in [false, true] {
        run_release(31, Release::current(), |cluster| async move {
            let topic_id = cluster.create(&[1, 2, 3]).await;
            let leader = cluster.leader().await.expect("a leader");
            let mut producer = Producer::new(&cluster, topic_id, 1, epoch_each).await;
            for (committed, end) in [(true, 2), (false, 4), (true, 6)] {
                assert_eq!(producer.add().await, ErrorCode::None);
                assert_eq!(producer.produce(leader).await, Ok(end - 2));
                let open = fetch(&cluster, leader, topic_id).await;
                assert_eq!(open.last_stable_offset, end - 2, "the transaction is open");
                assert_eq!(producer.end(committed).await, ErrorCode::None);
                cluster.until(async || fetch(&cluster, leader, topic_id).await.last_stable_offset == end).await;
            }
            let mut aborted = Vec::new();
            for offset in 0..6 {
                let data = fetch_from(&cluster, leader, topic_id, offset).await;
                aborted.extend(data.aborted_transactions.expect("a list").iter().map(|it| (offset, it.first_offset)));
            }
            assert!(aborted.contains(&(2, 2)) && aborted.iter().all(|(_, first)| *first == 2), "{aborted:?}");
            cluster.until(async || state(&cluster, producer.coordinator).await == "CompleteCommit").await;
        });
    }
}

#[test]
fn data_outside_of_a_transaction_is_refused() {
    run_release(35, Release::current(), |cluster| async move {
        let topic_id = cluster.create(&[1, 2, 3]).await;
        let leader = cluster.leader().await.expect("a leader");
        let mut producer = Producer::new(&cluster, topic_id, 1, false).await;
        assert_eq!(
            producer.produce(leader).await,
            Err(ErrorCode::TransactionAbortable),
            "the partition has not joined"
        );
        producer.add().await;
        assert_eq!(producer.produce(leader).await, Ok(0));
        assert_eq!(producer.produce(leader).await, Ok(1), "it needs no further request");
        producer.end(true).await;
        cluster.until(async || state(&cluster, producer.coordinator).await == "CompleteCommit").await;
        assert_eq!(producer.produce(leader).await, Err(ErrorCode::TransactionAbortable), "a late batch");
        assert_eq!(fetch(&cluster, leader, topic_id).await.last_stable_offset, 3);
    });
}

#[test]
fn a_new_producer_instance_aborts_the_open_transaction_of_the_previous_one() {
    run_release(32, Release::current(), |cluster| async move {
        let topic_id = cluster.create(&[1, 2, 3]).await;
        let leader = cluster.leader().await.expect("a leader");
        let mut first = Producer::new(&cluster, topic_id, 1, false).await;
        first.add().await;
        first.produce(leader).await.expect("it has joined");
        let second = Producer::new(&cluster, topic_id, 2, false).await;
        assert_eq!((second.id, second.epoch > first.epoch), (first.id, true));
        assert_eq!(fetch(&cluster, leader, topic_id).await.last_stable_offset, 2);
        assert_eq!(first.end(true).await, ErrorCode::ProducerFenced);
    });
}

#[test]
fn a_new_coordinator_completes_a_transaction_that_was_committed_before_the_failover() {
    run_release(33, Release::current(), |cluster| async move {
        let topic_id = cluster.create(&[1, 2, 3]).await;
        let mut producer = Producer::new(&cluster, topic_id, 1, false).await;
        let leader = cluster.leader().await.expect("a leader");
        producer.add().await;
        producer.produce(leader).await.expect("it has joined");
        assert_eq!(producer.end(true).await, ErrorCode::None);
        cluster.world.apply(ProcessFault::Kill(cluster.hosts[producer.coordinator as usize - 1]));
        let other = producer.coordinator % 3 + 1;
        cluster.until(async || coordinator(&cluster, other).await != producer.coordinator).await;
        let next = coordinator(&cluster, other).await;
        cluster.until(async || state(&cluster, next).await == "CompleteCommit").await;
        cluster.until(async || cluster.metadata(other).await.topics[0].partitions[0].leader_id > 0).await;
        let leader =
            cluster.metadata(other).await.topics.iter().find(|it| it.topic_id == topic_id).expect("it").partitions[0]
                .leader_id;
        cluster.until(async || fetch(&cluster, leader, topic_id).await.last_stable_offset >= 2).await;
        // The producer continues with the new coordinator.
        producer.coordinator = next;
        assert_eq!(producer.add().await, ErrorCode::None);
    });
}

#[test]
fn transactional_offsets_take_effect_on_commit_and_are_dropped_on_abort() {
    run_release(34, Release::current(), |cluster| async move {
        let topic_id = cluster.create(&[1, 2, 3]).await;
        let of_group = group_coordinator(&cluster, 1).await;
        let mut producer = Producer::new(&cluster, topic_id, 1, false).await;
        let producer_id = producer.id;
        let producer_epoch = producer.epoch;
        let committed = async || {
            let topic = OffsetFetchRequestTopics { topic_id, partition_indexes: vec![0], ..Default::default() };
            let group = OffsetFetchRequestGroup { group_id: GROUP, topics: Some(vec![topic]), ..Default::default() };
            let request = OffsetFetchRequest { groups: vec![group], require_stable: true, ..Default::default() };
            let group = cluster.ask(of_group, &request).await.groups.remove(0);
            group.topics.first().map(|topic| (topic.partitions[0].error_code, topic.partitions[0].committed_offset))
        };
        for (ends_in_commit, offset, expected) in [(true, 7, 7), (false, 8, 7)] {
            let partition = TxnOffsetCommitRequestPartition { committed_offset: offset, ..Default::default() };
            let topic =
                TxnOffsetCommitRequestTopic { name: TOPIC.into(), partitions: vec![partition], ..Default::default() };
            let commit = TxnOffsetCommitRequest {
                transactional_id: ID.into(),
                group_id: GROUP,
                producer_id,
                producer_epoch,
                topics: vec![topic],
                ..Default::default()
            };
            let code =
                |response: &protocol::messages::TxnOffsetCommitResponse| response.topics[0].partitions[0].error_code;
            let early = until(&cluster, of_group, &commit, Some(4), code).await;
            assert_eq!(code(&early), ErrorCode::TransactionAbortable.code(), "the group's partition has not joined");
            let add = AddOffsetsToTxnRequest {
                transactional_id: ID.into(),
                producer_id,
                producer_epoch,
                group_id: GROUP,
                ..Default::default()
            };
            let added = until(&cluster, producer.coordinator, &add, None, |response| response.error_code).await;
            assert_eq!(added.error_code, 0);
            assert_eq!(code(&until(&cluster, of_group, &commit, Some(4), code).await), 0);
            assert_eq!(committed().await, Some((ErrorCode::UnstableOffsetCommit.code(), -1)));
            assert_eq!(producer.end(ends_in_commit).await, ErrorCode::None);
            cluster.until(async || committed().await == Some((0, expected))).await;
        }
    });
}

/// Sends each request of transactions in every version.
pub async fn ask(requester: &mut Requester<'_>) {
    let all = &[1, 2, 3];
    let add = |version| {
        let topics = vec![AddPartitionsToTxnTopic { name: TOPIC.into(), partitions: vec![0, 7], ..Default::default() }];
        if version < 4 {
            return AddPartitionsToTxnRequest {
                v3_and_below_transactional_id: ID.into(),
                v3_and_below_topics: topics,
                ..Default::default()
            };
        }
        let transaction = AddPartitionsToTxnTransaction { transactional_id: ID.into(), topics, ..Default::default() };
        AddPartitionsToTxnRequest { transactions: vec![transaction], ..Default::default() }
    };
    requester.each(all, add).await;
    requester
        .each(all, |_| AddOffsetsToTxnRequest { transactional_id: ID.into(), group_id: GROUP, ..Default::default() })
        .await;
    requester.each(all, |_| EndTxnRequest { transactional_id: ID.into(), ..Default::default() }).await;
    let topics = vec![TxnOffsetCommitRequestTopic {
        name: TOPIC.into(),
        partitions: vec![Default::default()],
        ..Default::default()
    }];
    let commit = TxnOffsetCommitRequest { transactional_id: ID.into(), group_id: GROUP, topics, ..Default::default() };
    requester.each(all, |_| commit.clone()).await;
    let topics =
        vec![WritableTxnMarkerTopic { name: TOPIC.into(), partition_indexes: vec![0, 7], ..Default::default() }];
    let marker = WritableTxnMarker { producer_id: 99, topics, ..Default::default() };
    requester.each(all, |_| WriteTxnMarkersRequest { markers: vec![marker.clone()], ..Default::default() }).await;
    requester
        .each(all, |_| DescribeTransactionsRequest { transactional_ids: vec![ID.into()], ..Default::default() })
        .await;
    requester.each(all, |_| ListTransactionsRequest::default()).await;
}
