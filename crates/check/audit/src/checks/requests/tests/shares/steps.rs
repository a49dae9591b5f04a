//! The steps of the tests. Node 1 leads `orders` and coordinates the state of the group `queue` in it.

use std::ops::Range;
use std::time::Duration;

use protocol::batch::Batch;
use protocol::messages::{
    DeleteShareGroupStateRequest, ShareAcknowledgeRequest, ShareAcknowledgeResponse, ShareFetchRequest,
    ShareFetchResponse,
};
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC as STATE};
use protocol::{Bytes, ErrorCode, LeaderEpoch, MetadataRecord, NodeId, Offset, PartitionEpoch, Uuid};
use runtime::observation::ProducerBatch;
use runtime::{Fact, Observation, ShareLimits, ShareStep};

use crate::checks::requests::tests::lab::{Lab, ORDERS, ORDERS_ID, TIMEOUT, batch, ids, key, partition, rule, value};

const LIMITS: ShareLimits = ShareLimits::new(Duration::from_millis(TIMEOUT), 3, 4, true);
pub(super) const ACCEPT: i8 = 1;
pub(super) const RELEASE: i8 = 2;
pub(super) const RENEW: i8 = 4;

/// The ranges of a record or a message that have these offsets as acknowledged.
macro_rules! acknowledged {
    ($module:ident, $offsets:expr) => {
        Vec::from_iter($offsets.iter().map(|&offset| {
            m!($module::StateBatch { first_offset: offset, last_offset: offset, delivery_state: 2, delivery_count: 1 })
        }))
    };
}

/// Plays a rule on a loaded share-partition with so many committed records, each in a batch of its own.
#[track_caller]
pub(super) fn queue(claim: &str, records: i32, play: impl Fn(&mut Lab, bool)) {
    rule(claim, |lab, wrong| {
        // Every topic allows unclean elections.
        lab.dispatcher.model.unclean_topics.insert(OFFSETS_TOPIC.to_owned());
        lab.apply(0, m!(TopicRecord { name: ORDERS.into(), topic_id: ORDERS_ID }));
        lab.configure_group(1, "share.isolation.level", "read_committed");
        lab.lead(ORDERS, 1);
        for sequence in 0..records {
            lab.produce(batch(0, sequence, false));
        }
        lab.commit(ORDERS);
        lab.coordinate(STATE);
        lab.initialize(1, 0);
        lab.load(1, 1);
        play(lab, wrong);
    });
}

impl Lab {
    pub(super) fn apply(&mut self, offset: i64, record: impl Into<MetadataRecord>) {
        let records = vec![record.into().encode_framed(0).unwrap()];
        self.fact(Fact::MetadataApplied { last: Offset(offset), records });
    }

    pub(super) fn configure_group(&mut self, offset: i64, name: &str, value: &str) {
        let name = name.into();
        let value = Some(value.into());
        self.apply(offset, m!(ConfigRecord { resource_type: 32, resource_name: "queue".into(), name, value }));
    }

    /// An unclean election loses a committed log from this offset on.
    pub(super) fn lose(&mut self, topic: &str, offset: i64) {
        self.commit(topic);
        self.event(Observation::PartitionCommitted {
            partition: partition(topic),
            topic_id: if topic == ORDERS { ORDERS_ID } else { Uuid::from_halves(9, 9) },
            leader: NodeId(2),
            leader_epoch: LeaderEpoch(2),
            partition_epoch: PartitionEpoch(1),
            isr: ids(&[2]),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            replicas: ids(&[1, 2]),
            offset: Offset(12),
        });
        self.compact_and_lose(topic, 0, offset);
    }

    pub(super) fn produce(&mut self, batch: Batch) {
        let base = self.log(ORDERS).end;
        let leader_epoch = LeaderEpoch(1);
        let header = batch.header;
        let partition = partition(ORDERS);
        self.fact(Fact::BatchWritten { partition: partition.clone(), leader_epoch, base, batch });
        let producer = Some(ProducerBatch { id: 7, epoch: 0, base_sequence: header.base_sequence });
        self.event(Observation::Appended { partition, base, last: base, leader_epoch, crc: header.crc, producer });
    }

    pub(super) fn share(&mut self, step: ShareStep) {
        self.fact(Fact::Share { group: "queue".into(), topic_id: ORDERS_ID, partition: 0, step });
    }

    pub(super) fn load(&mut self, leader_epoch: i32, state_epoch: i32) {
        self.share(ShareStep::Loaded { leader_epoch: LeaderEpoch(leader_epoch), state_epoch, start: Offset::ZERO });
    }

    pub(super) fn acquire(&mut self, member: &str, offsets: Range<i64>, delivery_count: i16) {
        let offsets = Offset(offsets.start)..Offset(offsets.end);
        self.share(ShareStep::Acquired { member: member.into(), offsets, delivery_count, limits: LIMITS });
    }

    pub(super) fn acknowledge(&mut self, member: &str, offset: i64, kind: i8, error: ErrorCode) {
        self.call(acknowledgement(member, offset, kind, error));
    }

    /// Member `a` gets a record and accepts or releases it. The new state is written before the response.
    pub(super) fn settle(&mut self, offset: i64, delivery_count: i16, kind: i8) {
        self.acquire("a", offset..offset + 1, delivery_count);
        let (request, response) = acknowledgement("a", offset, kind, ErrorCode::None);
        let delivery_state = if kind == ACCEPT { 2 } else { 0 };
        let state_batches = vec![m!(share_update_value::StateBatch {
            first_offset: offset,
            last_offset: offset,
            delivery_state,
            delivery_count
        })];
        self.serve(&request, |lab| lab.store(1, Some(value(&m!(ShareUpdateValue { state_batches })))), &response);
    }

    /// Member `a` gets a record and accepts it.
    pub(super) fn finish(&mut self, offset: i64) {
        self.acquire("a", offset..offset + 1, 1);
        self.acknowledge("a", offset, ACCEPT, ErrorCode::None);
    }

    /// Member `a` gets these offsets, with a batch at the first.
    pub(super) fn deliver(&mut self, offsets: Range<i64>, batch: &Batch) {
        self.acquire("a", offsets.clone(), 1);
        self.call((share_fetch(), delivery(offsets, batch)));
    }

    /// Member `a` fetches in vain for about so long.
    pub(super) fn idle(&mut self, ms: u64) {
        for _ in 0..ms / 200 {
            self.serve(&share_fetch(), |lab| lab.wait(200), &ShareFetchResponse::default());
        }
    }

    pub(super) fn store(&mut self, kind: u8, value: Option<Bytes>) {
        let id = [7_u64.to_be_bytes(); 2].concat();
        self.record(STATE, [key(kind, &["queue"]), id, vec![0; 4]].concat(), value);
    }

    pub(super) fn snapshot(&mut self, state_epoch: i32, start_offset: i64, done: &[i64]) {
        let state_batches = acknowledged!(share_snapshot_value, done);
        self.store(0, Some(value(&m!(ShareSnapshotValue { state_epoch, start_offset, state_batches }))));
    }

    pub(super) fn update(&mut self, leader_epoch: i32, start_offset: i64, done: &[i64]) {
        let state_batches = acknowledged!(share_update_value, done);
        self.store(1, Some(value(&m!(ShareUpdateValue { leader_epoch, start_offset, state_batches }))));
    }

    pub(super) fn initialize(&mut self, state_epoch: i32, start_offset: i64) {
        let partitions = vec![m!(initialize_share_group_state_request::PartitionData { state_epoch, start_offset })];
        let topic = m!(initialize_share_group_state_request::InitializeStateData { topic_id: ORDERS_ID, partitions });
        self.read(&m!(InitializeShareGroupStateRequest { group_id: "queue".into(), topics: vec![topic] }));
        self.snapshot(state_epoch, start_offset, &[]);
        self.commit(STATE);
    }

    pub(super) fn read_state(&mut self, leader_epoch: i32, done: &[i64]) {
        let partitions = vec![m!(read_share_group_state_request::PartitionData { leader_epoch })];
        let topics = vec![m!(read_share_group_state_request::ReadStateData { topic_id: ORDERS_ID, partitions })];
        let state_batches = acknowledged!(read_share_group_state_response, done);
        let partitions = vec![m!(read_share_group_state_response::PartitionResult { state_epoch: 1, state_batches })];
        let results = vec![m!(read_share_group_state_response::ReadStateResult { topic_id: ORDERS_ID, partitions })];
        let request = m!(ReadShareGroupStateRequest { group_id: "queue".into(), topics });
        self.call((request, m!(ReadShareGroupStateResponse { results })));
    }

    pub(super) fn confirm_write(&mut self, state_epoch: i32, start_offset: i64, done: &[i64]) {
        let state_batches = acknowledged!(write_share_group_state_request, done);
        let partitions =
            vec![m!(write_share_group_state_request::PartitionData { state_epoch, start_offset, state_batches })];
        let topics = vec![m!(write_share_group_state_request::WriteStateData { topic_id: ORDERS_ID, partitions })];
        let partitions = vec![Default::default()];
        let results = vec![m!(write_share_group_state_response::WriteStateResult { topic_id: ORDERS_ID, partitions })];
        let request = m!(WriteShareGroupStateRequest { group_id: "queue".into(), topics });
        self.call((request, m!(WriteShareGroupStateResponse { results })));
    }
}

fn acknowledgement(
    member: &str,
    offset: i64,
    kind: i8,
    error: ErrorCode,
) -> (ShareAcknowledgeRequest, ShareAcknowledgeResponse) {
    let acknowledgement_batches = vec![m!(share_acknowledge_request::AcknowledgementBatch {
        first_offset: offset,
        last_offset: offset,
        acknowledge_types: vec![kind]
    })];
    let partitions = vec![m!(share_acknowledge_request::AcknowledgePartition { acknowledgement_batches })];
    let topics = vec![m!(share_acknowledge_request::AcknowledgeTopic { topic_id: ORDERS_ID, partitions })];
    let partitions = vec![m!(share_acknowledge_response::PartitionData { error_code: error.code() })];
    let topic = m!(share_acknowledge_response::ShareAcknowledgeTopicResponse { topic_id: ORDERS_ID, partitions });
    (
        m!(ShareAcknowledgeRequest { group_id: Some("queue".into()), member_id: Some(member.into()), topics }),
        m!(ShareAcknowledgeResponse { responses: vec![topic] }),
    )
}

pub(super) fn share_fetch() -> ShareFetchRequest {
    m!(ShareFetchRequest {
        group_id: Some("queue".into()),
        member_id: Some("a".into()),
        max_wait_ms: 200,
        max_records: 10,
        topics: vec![m!(share_fetch_request::FetchTopic { topic_id: ORDERS_ID, partitions: vec![Default::default()] })]
    })
}

pub(super) fn delivery(offsets: Range<i64>, batch: &Batch) -> ShareFetchResponse {
    let first_offset = offsets.start;
    let last_offset = offsets.end - 1;
    let range = m!(share_fetch_response::AcquiredRecords { first_offset, last_offset, delivery_count: 1 });
    let records = Some(batch.assign(Offset(first_offset), LeaderEpoch(1)).bytes);
    let partitions = vec![m!(share_fetch_response::PartitionData { records, acquired_records: vec![range] })];
    let topic = m!(share_fetch_response::ShareFetchableTopicResponse { topic_id: ORDERS_ID, partitions });
    m!(ShareFetchResponse { responses: vec![topic] })
}

pub(super) fn deletion() -> DeleteShareGroupStateRequest {
    let partitions = vec![Default::default()];
    let topics = vec![m!(delete_share_group_state_request::DeleteStateData { topic_id: ORDERS_ID, partitions })];
    m!(DeleteShareGroupStateRequest { group_id: "queue".into(), topics })
}
