//! A request of each API for a topic, a group and a transactional id of the same name.
//!
//! Permissions are checked first, so any broker will do, and so will a member or a producer that does not exist.

use protocol::{NodeId, Str};
use rand::RngExt;

use crate::batches::{self, ProducePart, Producer};
use crate::caller::{Caller, To};
use crate::topics::{TIMEOUT_MS, Topic, creatable};
use crate::verdict::default;

/// A message, or a part of one, whose other fields have their defaults.
macro_rules! m {
    ($($path:ident)::+ { $($field:ident $(: $value:expr)?),* $(,)? }) => {
        protocol::messages::$($path)::+ { $($field $(: $value)?,)* ..default() }
    };
}

macro_rules! ask {
    ($caller:ident, $($request:tt)*) => {
        Box::pin($caller.ask(To::Anybody, m!($($request)*))).await.map(drop)
    };
}

const NO_BROKER: i32 = 999;
const NO_PRODUCER: i64 = 1 << 50;

pub struct Requests {
    topic: Topic,
    /// The last one that the client was allowed to know.
    leader: Option<NodeId>,
    /// The id and the next epoch of its fetch session there.
    session: (i32, i32),
    written: u64,
}

impl Requests {
    pub const fn new(topic: Topic) -> Self {
        Self { topic, leader: None, session: (0, 0), written: 0 }
    }

    pub async fn send(&mut self, caller: &mut Caller) -> Option<()> {
        let name = if caller.one_in(4) { caller.name("abc") } else { self.topic.name.clone() };
        let known = caller.cluster().metadata().leader(&self.topic.name, 0).map(|(node, _)| node);
        if known.is_some() && known != self.leader {
            self.leader = known;
            self.session = (0, 0);
        }
        match caller.rng.random_range(0..8) {
            0 => self.produce(caller).await,
            1 | 2 => self.fetch(caller).await,
            3 => self.of_topics(caller, name).await,
            4 => of_administration(caller, name).await,
            5 => self.of_groups(caller, name).await,
            6 => of_transactions(caller, name).await,
            _ => of_lists(caller).await,
        }
    }

    /// Several requests at once, so that a quota has to hold the later ones back.
    async fn produce(&mut self, caller: &mut Caller) -> Option<()> {
        let node = self.leader?;
        let mut pending = Vec::new();
        for _ in 0..caller.rng.random_range(1..4) {
            self.written += 1;
            let producer = caller.one_in(8).then_some(Producer { id: NO_PRODUCER, epoch: 0, sequence: 0 });
            let batch = batches::batch(caller, self.written..self.written + 1, producer, producer.is_some());
            let versions = batches::versions_for(&batch);
            let mut request = batches::produce(vec![ProducePart::new(&self.topic, 0, Some(batch.bytes))]);
            request.transactional_id = producer.map(|_| self.topic.name.clone());
            if pending.is_empty() && caller.one_in(6) {
                request.acks = 0;
                let sent = caller.connect(node, None).await?.send_unanswered(&request);
                caller.hang_up(node);
                return sent.ok();
            }
            pending.push(caller.post(node, versions, request).await?);
        }
        for request in pending {
            let response = caller.receive(request).await?;
            caller.definite(batches::produced(caller, &response, &self.topic, 0)?.error_code);
        }
        Some(())
    }

    async fn fetch(&mut self, caller: &mut Caller) -> Option<()> {
        let to = To::Node(self.leader?);
        let partitions = vec![m!(fetch_request::FetchPartition { partition_max_bytes: 300 })];
        let mut request = m!(FetchRequest { topics: vec![batches::fetch_topic(&self.topic, partitions)] });
        if caller.one_in(2) {
            request.replica_id = caller.pick(&[-1, NO_BROKER]);
            return caller.ask(to, request).await.map(drop);
        }
        // Only the first request of a session names the topic.
        let (id, epoch) = std::mem::take(&mut self.session);
        request.session_id = id;
        request.session_epoch = epoch;
        if id != 0 {
            request.topics.clear();
        }
        let response = caller.ask_in(to, 13..=i16::MAX, request).await?;
        if response.error_code == 0 && response.session_id != 0 {
            self.session = (response.session_id, epoch + 1);
        }
        Some(())
    }

    async fn of_topics(&self, caller: &mut Caller, name: Str) -> Option<()> {
        match caller.rng.random_range(0..7) {
            0 => {
                let topics = Some(vec![m!(metadata_request::MetadataRequestTopic { name: Some(name) })]);
                ask!(caller, MetadataRequest { topics, allow_auto_topic_creation: false })
            }
            1 => {
                let topic = m!(metadata_request::MetadataRequestTopic { name: None, topic_id: self.topic.id });
                caller
                    .ask_in(To::Anybody, 12..=i16::MAX, m!(MetadataRequest { topics: Some(vec![topic]) }))
                    .await
                    .map(drop)
            }
            2 => {
                let topics = vec![m!(list_offsets_request::ListOffsetsTopic { name, partitions: vec![default()] })];
                ask!(caller, ListOffsetsRequest { topics, replica_id: -1 })
            }
            3 => {
                let partitions = vec![default()];
                let topic = m!(offset_for_leader_epoch_request::OffsetForLeaderTopic { topic: name, partitions });
                ask!(caller, OffsetForLeaderEpochRequest { topics: vec![topic] })
            }
            4 => {
                let topics = vec![m!(delete_records_request::DeleteRecordsTopic { name, partitions: vec![default()] })];
                ask!(caller, DeleteRecordsRequest { topics })
            }
            5 => {
                let topics = vec![m!(describe_producers_request::TopicRequest { name, partition_indexes: vec![0] })];
                ask!(caller, DescribeProducersRequest { topics })
            }
            _ => {
                let topics = vec![m!(describe_topic_partitions_request::TopicRequest { name })];
                ask!(caller, DescribeTopicPartitionsRequest { topics })
            }
        }
    }

    async fn of_groups(&self, caller: &mut Caller, group_id: Str) -> Option<()> {
        let name = self.topic.name.clone();
        let topic_id = self.topic.id;
        let member_id = Str::from("nobody");
        match caller.rng.random_range(0..12) {
            0 => ask!(caller, FindCoordinatorRequest { coordinator_keys: vec![group_id] }),
            1 => ask!(caller, JoinGroupRequest { group_id, member_id }),
            2 => ask!(caller, SyncGroupRequest { group_id, member_id }),
            3 => ask!(caller, HeartbeatRequest { group_id, member_id }),
            4 => ask!(caller, LeaveGroupRequest { group_id, member_id }),
            5 => {
                let subscribed_topic_names = Some(vec![name]);
                ask!(
                    caller,
                    ConsumerGroupHeartbeatRequest { group_id, member_id, member_epoch: 1, subscribed_topic_names }
                )
            }
            6 => {
                let partitions = vec![default()];
                let topics = vec![m!(offset_commit_request::OffsetCommitRequestTopic { name, topic_id, partitions })];
                ask!(caller, OffsetCommitRequest { group_id, topics })
            }
            7 => {
                let topic = m!(offset_fetch_request::OffsetFetchRequestTopic { name, partition_indexes: vec![0] });
                let topics = caller.one_in(2).then(|| vec![topic]);
                ask!(caller, OffsetFetchRequest { group_id, topics })
            }
            8 => {
                let topic = m!(offset_delete_request::OffsetDeleteRequestTopic { name, partitions: vec![default()] });
                ask!(caller, OffsetDeleteRequest { group_id, topics: vec![topic] })
            }
            9 => ask!(caller, DescribeGroupsRequest { groups: vec![group_id] }),
            10 => ask!(caller, ConsumerGroupDescribeRequest { group_ids: vec![group_id] }),
            _ => ask!(caller, DeleteGroupsRequest { groups_names: vec![group_id] }),
        }
    }
}

/// These change nothing.
async fn of_administration(caller: &mut Caller, name: Str) -> Option<()> {
    let timeout_ms = TIMEOUT_MS;
    let validate_only = true;
    let resource_type = 2;
    let resource_name = name.clone();
    match caller.rng.random_range(0..5) {
        0 => ask!(caller, CreateTopicsRequest { topics: vec![creatable(&name, 1, 1, &[])], timeout_ms, validate_only }),
        1 => {
            let topic = m!(create_partitions_request::CreatePartitionsTopic { name, count: 2, assignments: None });
            ask!(caller, CreatePartitionsRequest { topics: vec![topic], timeout_ms, validate_only })
        }
        2 => {
            let request = m!(DeleteTopicsRequest { topic_names: vec![caller.name("abc")], timeout_ms });
            caller.ask_in(To::Anybody, 1..=5, request).await.map(drop)
        }
        3 => {
            let topic = m!(describe_configs_request::DescribeConfigsResource { resource_type, resource_name });
            ask!(caller, DescribeConfigsRequest { resources: vec![topic] })
        }
        _ => {
            let topic = m!(incremental_alter_configs_request::AlterConfigsResource { resource_type, resource_name });
            ask!(caller, IncrementalAlterConfigsRequest { resources: vec![topic], validate_only })
        }
    }
}

async fn of_transactions(caller: &mut Caller, name: Str) -> Option<()> {
    let transactional_id = name.clone();
    let group_id = name.clone();
    let producer_id = NO_PRODUCER;
    match caller.rng.random_range(0..7) {
        0 => ask!(caller, FindCoordinatorRequest { key: name, key_type: 1 }),
        1 => ask!(caller, InitProducerIdRequest { transactional_id: Some(name), transaction_timeout_ms: TIMEOUT_MS }),
        2 => {
            let topic = m!(add_partitions_to_txn_request::AddPartitionsToTxnTopic { name, partitions: vec![0] });
            ask!(
                caller,
                AddPartitionsToTxnRequest {
                    v3_and_below_transactional_id: transactional_id,
                    v3_and_below_producer_id: producer_id,
                    v3_and_below_topics: vec![topic],
                }
            )
        }
        3 => ask!(caller, AddOffsetsToTxnRequest { transactional_id, producer_id, group_id }),
        4 => {
            let topic =
                m!(txn_offset_commit_request::TxnOffsetCommitRequestTopic { name, partitions: vec![default()] });
            ask!(caller, TxnOffsetCommitRequest { transactional_id, producer_id, group_id, topics: vec![topic] })
        }
        5 => ask!(caller, EndTxnRequest { transactional_id, producer_id }),
        _ => ask!(caller, DescribeTransactionsRequest { transactional_ids: vec![name] }),
    }
}

async fn of_lists(caller: &mut Caller) -> Option<()> {
    match caller.rng.random_range(0..4) {
        0 => ask!(caller, MetadataRequest { topics: None }),
        1 => ask!(caller, DescribeTopicPartitionsRequest {}),
        2 => ask!(caller, ListGroupsRequest {}),
        _ => ask!(caller, ListTransactionsRequest {}),
    }
}
