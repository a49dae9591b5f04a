//! Finds the permissions that a user lacks, by requests about topics, groups and transactional ids that do not exist.
//!
//! A broker checks the right before it looks for the name. Only an error that names a missing right counts: brokers
//! differ in all other responses to such requests.

use std::fmt;

use client::AdminError;
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::{
    DeleteGroupsRequest, DeleteRecordsRequest, EndTxnRequest, FetchRequest, HeartbeatRequest, InitProducerIdRequest,
    ProduceRequest,
};
use protocol::{Chunks, ErrorCode, Request, Str};
use scenario::{Scenario, Work, client_host};
use transport::client::Connection;

/// The last version of Produce and Fetch in which topics have names.
const NAMES_TOPICS: i16 = 12;

/// An operation on a kind of resource, in the words of Kafka's ACLs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Right {
    operation: &'static str,
    resource: &'static str,
}

const CREATE_TOPIC: Right = Right { operation: "Create", resource: "topic" };
const WRITE_TOPIC: Right = Right { operation: "Write", resource: "topic" };
const READ_TOPIC: Right = Right { operation: "Read", resource: "topic" };
const DELETE_TOPIC: Right = Right { operation: "Delete", resource: "topic" };
const READ_GROUP: Right = Right { operation: "Read", resource: "group" };
const DELETE_GROUP: Right = Right { operation: "Delete", resource: "group" };
const WRITE_TRANSACTIONS: Right = Right { operation: "Write", resource: "transactional id" };
const WRITE_IDEMPOTENTLY: Right = Right { operation: "IdempotentWrite", resource: "cluster" };

/// A right that a broker has refused.
#[derive(Debug)]
pub struct Denial {
    right: Right,
    name: Str,
    code: ErrorCode,
}

impl fmt::Display for Denial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { right: Right { operation, resource }, name, code } = self;
        write!(f, "{operation} on the {resource} {name} ({code})")
    }
}

impl Denial {
    fn of(right: Right, name: &Str, code: ErrorCode) -> Option<Self> {
        use ErrorCode as E;
        let is_denial = matches!(
            code,
            E::TopicAuthorizationFailed
                | E::GroupAuthorizationFailed
                | E::TransactionalIdAuthorizationFailed
                | E::ClusterAuthorizationFailed
        );
        is_denial.then(|| Self { right, name: name.clone(), code })
    }

    pub(super) fn of_creation(topic: &Str, error: &AdminError) -> Option<Self> {
        let AdminError::Code { code, .. } = error else { return None };
        Self::of(CREATE_TOPIC, topic, *code)
    }

    pub(super) fn is_of_group_deletion(&self) -> bool {
        self.right == DELETE_GROUP
    }

    pub(super) fn is_like(&self, other: &Self) -> bool {
        self.right == other.right
    }
}

/// Adds each right that the plan needs and the user lacks. All names have one prefix, so the first of a kind is tried.
pub(super) async fn ask(connection: &Connection, real: &Scenario, denials: &mut Vec<Denial>) {
    let mut note = |right: Right, name: &Str, code: Option<i16>| {
        denials.extend(code.and_then(|code| Denial::of(right, name, ErrorCode::from_code(code))));
    };
    let topic = real.topics.first().map(|topic| Str::from(topic.name.value.as_str())).unwrap_or_default();
    note(READ_TOPIC, &topic, fetch(connection, &topic).await);
    note(DELETE_TOPIC, &topic, delete_records(connection, &topic).await);
    let with_offsets = real.transacting().find(|load| load.options.offsets > 0).map(|load| &load.name.value);
    if let Some(group) = real.group_names().next().or(with_offsets) {
        let group = Str::from(group.as_str());
        note(READ_GROUP, &group, heartbeat(connection, &group).await);
        note(DELETE_GROUP, &group, delete_group(connection, &group).await);
    }
    if let Some(load) = real.transacting().next() {
        let id = Str::from(client_host(&load.name.value, 0).as_str());
        note(WRITE_TRANSACTIONS, &id, end_transaction(connection, &id).await);
    }
    let is_idempotent = |load: &&scenario::Load| matches!(&load.work, Work::Produce(it) if it.idempotent);
    let mut producer_id = None;
    if real.loads.iter().filter(is_idempotent).any(|load| !load.options.transacts()) {
        producer_id = init_producer_id(connection).await;
    }
    // This one comes last, since a broker may close the connection for a request without records.
    let written = produce(connection, &topic).await;
    note(WRITE_TOPIC, &topic, written);
    // Since Kafka 2.8, Write on any topic includes this right.
    if written != Some(ErrorCode::TopicAuthorizationFailed.code()) {
        note(WRITE_IDEMPOTENTLY, &"kafka-cluster".into(), producer_id);
    }
}

async fn by_name<R: Request>(connection: &Connection, request: &R) -> Option<R::Response> {
    connection.send_version(request, connection.version(R::KEY).ok()?.min(NAMES_TOPICS)).await.ok()
}

async fn produce(connection: &Connection, topic: &Str) -> Option<i16> {
    let partition_data = vec![PartitionProduceData { records: Some(Chunks::default()), ..Default::default() }];
    let topic_data = vec![TopicProduceData { name: topic.clone(), partition_data, ..Default::default() }];
    let request =
        ProduceRequest { transactional_id: None, acks: 1, timeout_ms: 1_000, topic_data, ..Default::default() };
    Some(by_name(connection, &request).await?.responses.first()?.partition_responses.first()?.error_code)
}

async fn fetch(connection: &Connection, topic: &Str) -> Option<i16> {
    let partitions = vec![FetchPartition::default()];
    let topics = vec![FetchTopic { topic: topic.clone(), partitions, ..Default::default() }];
    let request = FetchRequest { topics, ..Default::default() };
    Some(by_name(connection, &request).await?.responses.first()?.partitions.first()?.error_code)
}

/// DeleteTopics would look for the topic first.
async fn delete_records(connection: &Connection, topic: &Str) -> Option<i16> {
    let partitions = vec![DeleteRecordsPartition::default()];
    let topics = vec![DeleteRecordsTopic { name: topic.clone(), partitions, ..Default::default() }];
    let request = DeleteRecordsRequest { topics, ..Default::default() };
    Some(connection.send(&request).await.ok()?.topics.first()?.partitions.first()?.error_code)
}

async fn heartbeat(connection: &Connection, group: &Str) -> Option<i16> {
    let request = HeartbeatRequest { group_id: group.clone(), member_id: "probe".into(), ..Default::default() };
    Some(connection.send(&request).await.ok()?.error_code)
}

async fn delete_group(connection: &Connection, group: &Str) -> Option<i16> {
    let request = DeleteGroupsRequest { groups_names: vec![group.clone()], ..Default::default() };
    Some(connection.send(&request).await.ok()?.results.first()?.error_code)
}

async fn end_transaction(connection: &Connection, id: &Str) -> Option<i16> {
    let request = EndTxnRequest { transactional_id: id.clone(), producer_id: -1, ..Default::default() };
    Some(connection.send(&request).await.ok()?.error_code)
}

/// If it succeeds, one producer id is used up.
async fn init_producer_id(connection: &Connection) -> Option<i16> {
    let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
    Some(connection.send(&request).await.ok()?.error_code)
}
