//! Share groups. Node 1 leads `orders` and coordinates the state of the group `queue` in it.

use std::ops::Range;
use std::time::Duration;

use history::{PartitionRead, QueueDrain};
use protocol::batch::{Batch, ControlRecord};
use protocol::messages::{ShareFetchRequest, ShareFetchResponse};
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC as STATE};
use protocol::{Bytes, ErrorCode, LeaderEpoch, MetadataRecord, NodeId, Offset, PartitionEpoch, Timestamp, Uuid};
use runtime::observation::ProducerBatch;
use runtime::{Fact, Observation, ShareLimits, ShareStep};

use crate::ledger;
use crate::rules::tests::lab::{
    Lab, ORDERS, ORDERS_ID, TIMEOUT, batch, ids, key, marker, partition, pick, rule, value,
};
use crate::run_end::RunEnd;

const LIMITS: ShareLimits = ShareLimits::new(Duration::from_millis(TIMEOUT), 3, 4, true);
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const RENEW: i8 = 4;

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
fn queue(claim: &str, records: i32, play: impl Fn(&mut Lab, bool)) {
    rule(claim, |lab, wrong| {
        // Every topic allows unclean elections.
        lab.dispatcher.ledger = ledger::Shared::new(&Default::default(), [OFFSETS_TOPIC.to_owned()].into());
        lab.has_ledger = true;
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
    fn apply(&mut self, offset: i64, record: impl Into<MetadataRecord>) {
        let records = vec![record.into().encode_framed(0).unwrap()];
        self.fact(Fact::MetadataApplied { last: Offset(offset), records });
    }

    fn configure_group(&mut self, offset: i64, name: &str, value: &str) {
        let name = name.into();
        let value = Some(value.into());
        self.apply(offset, m!(ConfigRecord { resource_type: 32, resource_name: "queue".into(), name, value }));
    }

    /// An unclean election loses a committed log from this offset on.
    fn lose(&mut self, topic: &str, offset: i64) {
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

    fn ask_to_delete(&mut self) {
        let partitions = vec![Default::default()];
        let topics = vec![m!(delete_share_group_state_request::DeleteStateData { topic_id: ORDERS_ID, partitions })];
        self.read(&m!(DeleteShareGroupStateRequest { group_id: "queue".into(), topics }));
    }

    fn produce(&mut self, batch: Batch) {
        let base = self.log(ORDERS).end;
        let leader_epoch = LeaderEpoch(1);
        let header = batch.header;
        let partition = partition(ORDERS);
        self.fact(Fact::BatchWritten { partition: partition.clone(), leader_epoch, base, batch });
        let producer = Some(ProducerBatch { id: 7, epoch: 0, base_sequence: header.base_sequence });
        self.event(Observation::Appended { partition, base, last: base, leader_epoch, crc: header.crc, producer });
    }

    fn share(&mut self, step: ShareStep) {
        self.fact(Fact::Share { group: "queue".into(), topic_id: ORDERS_ID, partition: 0, step });
    }

    fn load(&mut self, leader_epoch: i32, state_epoch: i32) {
        self.share(ShareStep::Loaded { leader_epoch: LeaderEpoch(leader_epoch), state_epoch, start: Offset::ZERO });
    }

    fn acquire(&mut self, member: &str, offsets: Range<i64>, delivery_count: i16) {
        let offsets = Offset(offsets.start)..Offset(offsets.end);
        self.share(ShareStep::Acquired { member: member.into(), offsets, delivery_count, limits: LIMITS });
    }

    fn acknowledge(&mut self, member: &str, offset: i64, kind: i8, error: ErrorCode) {
        let acknowledgement_batches = vec![m!(share_acknowledge_request::AcknowledgementBatch {
            first_offset: offset,
            last_offset: offset,
            acknowledge_types: vec![kind]
        })];
        let partitions = vec![m!(share_acknowledge_request::AcknowledgePartition { acknowledgement_batches })];
        let topics = vec![m!(share_acknowledge_request::AcknowledgeTopic { topic_id: ORDERS_ID, partitions })];
        let partitions = vec![m!(share_acknowledge_response::PartitionData { error_code: error.code() })];
        let topic = m!(share_acknowledge_response::ShareAcknowledgeTopicResponse { topic_id: ORDERS_ID, partitions });
        self.call((
            m!(ShareAcknowledgeRequest { group_id: Some("queue".into()), member_id: Some(member.into()), topics }),
            m!(ShareAcknowledgeResponse { responses: vec![topic] }),
        ));
    }

    /// Member `a` gets a record and accepts it.
    fn finish(&mut self, offset: i64) {
        self.acquire("a", offset..offset + 1, 1);
        self.acknowledge("a", offset, ACCEPT, ErrorCode::None);
    }

    /// Member `a` gets these offsets, with a batch at the first.
    fn deliver(&mut self, offsets: Range<i64>, batch: &Batch) {
        self.acquire("a", offsets.clone(), 1);
        self.call((share_fetch(), delivery(offsets, batch)));
    }

    /// Member `a` fetches in vain for about so long.
    fn idle(&mut self, ms: u64) {
        for _ in 0..ms / 200 {
            self.serve(&share_fetch(), |lab| lab.wait(200), &ShareFetchResponse::default());
        }
    }

    fn store(&mut self, kind: u8, value: Option<Bytes>) {
        let id = [7_u64.to_be_bytes(); 2].concat();
        self.record(STATE, [key(kind, &["queue"]), id, vec![0; 4]].concat(), value);
    }

    fn snapshot(&mut self, state_epoch: i32, start_offset: i64, done: &[i64]) {
        let state_batches = acknowledged!(share_snapshot_value, done);
        self.store(0, Some(value(&m!(ShareSnapshotValue { state_epoch, start_offset, state_batches }))));
    }

    fn update(&mut self, leader_epoch: i32, start_offset: i64, done: &[i64]) {
        let state_batches = acknowledged!(share_update_value, done);
        self.store(1, Some(value(&m!(ShareUpdateValue { leader_epoch, start_offset, state_batches }))));
    }

    fn initialize(&mut self, state_epoch: i32, start_offset: i64) {
        let partitions = vec![m!(initialize_share_group_state_request::PartitionData { state_epoch, start_offset })];
        let topic = m!(initialize_share_group_state_request::InitializeStateData { topic_id: ORDERS_ID, partitions });
        self.read(&m!(InitializeShareGroupStateRequest { group_id: "queue".into(), topics: vec![topic] }));
        self.snapshot(state_epoch, start_offset, &[]);
        self.commit(STATE);
    }

    fn read_state(&mut self, leader_epoch: i32, done: &[i64]) {
        let partitions = vec![m!(read_share_group_state_request::PartitionData { leader_epoch })];
        let topics = vec![m!(read_share_group_state_request::ReadStateData { topic_id: ORDERS_ID, partitions })];
        let state_batches = acknowledged!(read_share_group_state_response, done);
        let partitions = vec![m!(read_share_group_state_response::PartitionResult { state_epoch: 1, state_batches })];
        let results = vec![m!(read_share_group_state_response::ReadStateResult { topic_id: ORDERS_ID, partitions })];
        let request = m!(ReadShareGroupStateRequest { group_id: "queue".into(), topics });
        self.call((request, m!(ReadShareGroupStateResponse { results })));
    }

    fn confirm_write(&mut self, state_epoch: i32, start_offset: i64, done: &[i64]) {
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

fn share_fetch() -> ShareFetchRequest {
    m!(ShareFetchRequest {
        group_id: Some("queue".into()),
        member_id: Some("a".into()),
        max_wait_ms: 200,
        max_records: 10,
        topics: vec![m!(share_fetch_request::FetchTopic { topic_id: ORDERS_ID, partitions: vec![Default::default()] })]
    })
}

fn delivery(offsets: Range<i64>, batch: &Batch) -> ShareFetchResponse {
    let first_offset = offsets.start;
    let last_offset = offsets.end - 1;
    let range = m!(share_fetch_response::AcquiredRecords { first_offset, last_offset, delivery_count: 1 });
    let records = Some(batch.assign(Offset(first_offset), LeaderEpoch(1)).bytes);
    let partitions = vec![m!(share_fetch_response::PartitionData { records, acquired_records: vec![range] })];
    let topic = m!(share_fetch_response::ShareFetchableTopicResponse { topic_id: ORDERS_ID, partitions });
    m!(ShareFetchResponse { responses: vec![topic] })
}

#[test]
fn what_is_done_is_not_delivered_again() {
    let claim = "a record was delivered again after its accept or reject was confirmed";
    queue(claim, 1, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        lab.acknowledge("a", 0, ACCEPT, pick(wrong, ErrorCode::None, ErrorCode::CoordinatorNotAvailable));
        lab.wait(TIMEOUT);
        lab.acquire("b", 0..1, 2);
    });
    queue(claim, 1, |lab, wrong| {
        lab.finish(0);
        lab.load(pick(wrong, 2, 0), 1);
        lab.acquire("b", 0..1, 1);
    });
    queue(claim, 1, |lab, wrong| {
        lab.finish(0);
        lab.initialize(2, 0);
        lab.load(1, pick(wrong, 1, 2));
        lab.acquire("b", 0..1, 1);
    });
}

#[test]
fn a_lock_lasts_until_a_release_the_end_of_the_session_or_its_time() {
    let between: [fn(&mut Lab, bool); 5] = [
        |lab, wrong| {
            lab.acknowledge("a", 0, RELEASE, pick(wrong, ErrorCode::InvalidRequest, ErrorCode::RequestTimedOut));
        },
        |lab, wrong| lab.wait(pick(wrong, TIMEOUT - 2, TIMEOUT)),
        |lab, wrong| lab.acknowledge(pick(wrong, "b", "a"), 0, RELEASE, ErrorCode::RequestTimedOut),
        |lab, wrong| lab.share(ShareStep::SessionEnded { member: pick(wrong, "b", "a").into() }),
        |lab, wrong| {
            lab.wait(TIMEOUT / 2);
            lab.acknowledge("a", 0, RENEW, ErrorCode::None);
            lab.wait(pick(wrong, TIMEOUT - 2, TIMEOUT));
        },
    ];
    for play in between {
        queue("a record was delivered while a member had its lock", 1, |lab, wrong| {
            lab.acquire("a", 0..1, 1);
            play(lab, wrong);
            lab.acquire("b", 0..1, 2);
        });
    }
    queue("a record was delivered again while its release was being written", 1, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        lab.share(ShareStep::SessionEnded { member: "a".into() });
        lab.share(ShareStep::WriteBegan { offsets: Vec::from_iter(Some(Offset(0)..Offset(1))) });
        if !wrong {
            lab.share(ShareStep::WriteEnded { is_stored: true });
        }
        lab.acquire("b", 0..1, 2);
    });
    queue("a ShareFetch response delivers records that were not acquired for its member", 1, |lab, wrong| {
        lab.acquire(pick(wrong, "b", "a"), 0..1, 1);
        lab.call((share_fetch(), delivery(0..1, &batch(0, 0, false))));
    });
}

#[test]
fn only_the_holder_acknowledges() {
    let claim = "an acknowledgement succeeded for a record that its member did not hold";
    queue(claim, 1, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        lab.acknowledge(pick(wrong, "b", "a"), 0, ACCEPT, ErrorCode::None);
    });
    // Only the first of the two is below the start offset.
    queue(claim, 3, |lab, wrong| {
        lab.finish(0);
        lab.finish(2);
        lab.acknowledge("b", pick(wrong, 2, 0), ACCEPT, ErrorCode::None);
    });
    queue("an acknowledgement was refused although its member held all its records", 1, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        lab.wait(pick(wrong, TIMEOUT - 2, TIMEOUT));
        lab.acknowledge("a", 0, ACCEPT, ErrorCode::InvalidRecordState);
    });
}

#[test]
fn counts_rise_by_one_to_the_limit() {
    queue("a delivery count is not between 1 and the limit", 1, |lab, wrong| {
        for count in 1..=pick(wrong, 4, 3) {
            lab.acquire("a", 0..1, count);
            lab.wait(TIMEOUT);
        }
    });
    queue("a delivery count did not rise by one", 1, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        lab.wait(TIMEOUT);
        lab.acquire("a", 0..1, pick(wrong, 1, 2));
    });
    queue("a delivery count includes deliveries that did not happen", 1, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        lab.load(2, 1);
        lab.acquire("a", 0..1, pick(wrong, 3, 2));
    });
    queue("a delivery count is not above that of a confirmed release", 1, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        lab.acknowledge("a", 0, RELEASE, pick(wrong, ErrorCode::None, ErrorCode::NotLeaderOrFollower));
        lab.load(2, 1);
        lab.acquire("a", 0..1, 1);
    });
}

#[test]
fn every_record_gets_its_turn() {
    let claim = "a leader does not deliver a record that is available";
    queue(claim, 1, |lab, wrong| lab.idle(pick(wrong, 1_800, 1_400)));
    queue(claim, 1, |lab, wrong| {
        lab.acquire("b", 0..1, 1);
        lab.idle(TIMEOUT + pick(wrong, 1_600, 1_400));
    });
    queue(claim, 1, |lab, wrong| {
        lab.acquire("b", 0..1, 1);
        lab.share(ShareStep::WriteBegan { offsets: Vec::new() });
        if wrong {
            lab.share(ShareStep::WriteEnded { is_stored: false });
        }
        lab.idle(3_000);
    });
    // A write holds up only records that are delivered.
    queue(claim, 2, |lab, wrong| {
        lab.acquire("b", pick(wrong, 1..2, 0..2), 1);
        lab.share(ShareStep::WriteBegan { offsets: Vec::new() });
        lab.idle(3_000);
    });
    queue(claim, 0, |lab, wrong| {
        lab.produce(pick(wrong, batch(0, 0, false), marker(0, 0)));
        lab.commit(ORDERS);
        lab.idle(3_000);
    });
    queue("a leader does not release a record whose member's session has ended", 2, |lab, wrong| {
        lab.acquire("a", 0..2, 1);
        lab.share(ShareStep::SessionEnded { member: "a".into() });
        lab.share(ShareStep::WriteBegan { offsets: Vec::from_iter(Some(Offset(0)..Offset(pick(wrong, 1, 2)))) });
        lab.share(ShareStep::WriteEnded { is_stored: true });
        lab.wait(300);
    });
    queue("a record was stored as finished without an accept, a reject or its last delivery", 1, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        lab.wait(TIMEOUT);
        lab.acknowledge("a", 0, ACCEPT, pick(wrong, ErrorCode::InvalidRecordState, ErrorCode::RequestTimedOut));
        lab.update(0, 0, &[0]);
    });
    queue("a share group has a lag although all its records are done", 1, |lab, wrong| {
        use protocol::messages::describe_share_group_offsets_response::*;
        if wrong {
            lab.finish(0);
        }
        let partitions = vec![DescribeShareGroupOffsetsResponsePartition { lag: 1, ..Default::default() }];
        let topics =
            vec![DescribeShareGroupOffsetsResponseTopic { topic_id: ORDERS_ID, partitions, ..Default::default() }];
        let groups =
            vec![DescribeShareGroupOffsetsResponseGroup { group_id: "queue".into(), topics, ..Default::default() }];
        lab.call((m!(DescribeShareGroupOffsetsRequest {}), m!(DescribeShareGroupOffsetsResponse { groups })));
    });
}

#[test]
fn the_start_offset_passes_only_what_is_finished() {
    queue("the stored start offset fell within a state epoch", 1, |lab, wrong| {
        lab.finish(0);
        lab.update(0, 1, &[]);
        lab.initialize(pick(wrong, 1, 2), 0);
    });
    queue("the stored start offset passed a record that is not finished", 2, |lab, wrong| {
        lab.finish(0);
        for count in 1..=pick(wrong, 2, 3) {
            lab.acquire("a", 1..2, count);
            lab.wait(TIMEOUT);
        }
        lab.update(0, 2, &[]);
    });
    queue("an altered start offset was not stored with a new state epoch", 1, |lab, wrong| {
        use protocol::messages::alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic as Asked;
        use protocol::messages::alter_share_group_offsets_response::AlterShareGroupOffsetsResponseTopic as Altered;
        let topics = vec![Asked { partitions: vec![Default::default()], ..Default::default() }];
        let responses =
            vec![Altered { topic_id: ORDERS_ID, partitions: vec![Default::default()], ..Default::default() }];
        lab.serve(
            &m!(AlterShareGroupOffsetsRequest { group_id: "queue".into(), topics }),
            |lab| lab.initialize(pick(wrong, 1, 2), 0),
            &m!(AlterShareGroupOffsetsResponse { responses }),
        );
    });
}

#[test]
fn what_is_delivered_is_committed_and_within_the_window() {
    let first = batch(0, 0, false);
    queue("a share group got a record that is not below the high watermark", 0, |lab, wrong| {
        lab.produce(first.clone());
        if !wrong {
            lab.commit(ORDERS);
        }
        lab.deliver(0..1, &first);
    });
    queue("a share group got another batch than the log has at its offset", 2, |lab, wrong| {
        lab.deliver(pick(wrong, 1..2, 0..1), &first);
    });
    queue("a ShareFetch response lacks a record that it names as acquired", 2, |lab, wrong| {
        lab.deliver(0..pick(wrong, 2, 1), &first);
    });
    let transact = |lab: &mut Lab, end: Option<Batch>| {
        lab.confirm(ORDERS, 0);
        for batch in [batch(0, 0, true)].into_iter().chain(end) {
            lab.produce(batch);
        }
        lab.commit(ORDERS);
        lab.deliver(0..1, &batch(0, 0, true));
    };
    queue("a share group with read_committed got a record beyond the last stable offset", 0, |lab, wrong| {
        transact(lab, pick(wrong, None, Some(marker(0, 0))));
    });
    queue("a share group with read_committed got an aborted record", 0, |lab, wrong| {
        let abort = ControlRecord::Abort(Default::default()).marker_batch(7, 0, Timestamp(0)).unwrap();
        transact(lab, Some(pick(wrong, abort, marker(0, 0))));
    });
    queue("a batch was delivered that begins beyond the window of record locks", 6, |lab, wrong| {
        lab.finish(0);
        lab.acquire("a", 1..pick(wrong, 6, 5), 1);
    });
}

#[test]
fn the_state_topic_has_what_the_coordinator_knows() {
    let store_first = |lab: &mut Lab| {
        lab.finish(0);
        lab.update(0, 0, &[0]);
    };
    queue("an update of a share-partition has no snapshot before it", 1, |lab, wrong| {
        lab.ask_to_delete();
        lab.store(0, None);
        if !wrong {
            lab.initialize(1, 0);
        }
        lab.update(0, 0, &[]);
    });
    queue("the stored leader epoch changed without a read that raises it", 1, |lab, wrong| {
        lab.read_state(2, &[]);
        lab.update(pick(wrong, 3, 2), 0, &[]);
    });
    queue("the state epoch changed without an initialization that raises it", 1, |lab, wrong| {
        lab.snapshot(pick(wrong, 2, 1), 0, &[]);
    });
    queue("a snapshot of a share-partition lacks a state that was stored", 1, |lab, wrong| {
        store_first(lab);
        lab.snapshot(1, pick(wrong, 0, 1), &[]);
    });
    queue("the start of the state topic passed a snapshot that is still needed", 1, |lab, wrong| {
        lab.snapshot(1, 0, &[]);
        if !wrong {
            lab.commit(STATE);
        }
        lab.event(Observation::LogStart { partition: partition(STATE), from: Offset(0), to: Offset(1) });
    });
    queue("a share coordinator returned another state than its log has", 1, |lab, wrong| {
        store_first(lab);
        lab.commit(STATE);
        lab.read_state(0, pick(wrong, &[], &[0]));
    });
    queue("a share coordinator accepted a write with an old epoch", 1, |lab, wrong| {
        lab.confirm_write(pick(wrong, 0, 1), 0, &[]);
    });
    queue("a share coordinator confirmed a write that is not committed", 1, |lab, wrong| {
        store_first(lab);
        if !wrong {
            lab.commit(STATE);
        }
        lab.confirm_write(1, 0, &[0]);
    });
    queue("a share coordinator confirmed a write that is not committed", 1, |lab, wrong| {
        lab.confirm_write(1, pick(wrong, 1, 0), &[]);
    });
    let claim = "the state of a share-partition was deleted without a request, and its topic exists";
    queue(claim, 1, |lab, wrong| {
        lab.ask_to_delete();
        for _ in 0..pick(wrong, 2, 1) {
            lab.store(0, None);
        }
    });
    queue(claim, 1, |lab, wrong| {
        lab.apply(2, m!(RemoveTopicRecord { topic_id: pick(wrong, Uuid::ZERO, ORDERS_ID) }));
        lab.store(0, None);
    });
}

#[test]
fn a_drain_leaves_nothing() {
    let drain = |lab: &mut Lab, is_empty: bool| {
        let mut drain = QueueDrain::default();
        drain.group = "queue".to_owned();
        drain.is_empty = is_empty;
        let mut run = RunEnd::default();
        run.history.queues.drains.push(drain);
        run.read_back.partitions.insert(partition(ORDERS), PartitionRead::new(Offset(0), Offset(1)));
        lab.dispatcher.judge_drains(&run);
    };
    queue("the lag of a share group did not reach 0 after the faults", 1, |lab, wrong| {
        lab.finish(0);
        drain(lab, !wrong);
    });
    queue("the lag of a share group did not reach 0 after the faults", 1, |lab, wrong| {
        lab.finish(0);
        lab.update(0, 0, &[0]);
        lab.lose(STATE, pick(wrong, 1, 0));
        drain(lab, false);
    });
    queue("a share group has no lag although a record is not finished", 1, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        lab.acknowledge("a", 0, pick(wrong, RELEASE, ACCEPT), ErrorCode::None);
        drain(lab, true);
    });
}

#[test]
fn each_delivery_has_the_properties_of_its_time() {
    let shorten = |lab: &mut Lab, offsets: Range<i64>, delivery_count, used_ms| {
        lab.configure_group(2, "share.record.lock.duration.ms", "50");
        let limits = ShareLimits::new(Duration::from_millis(used_ms), 3, 4, true);
        let offsets = Offset(offsets.start)..Offset(offsets.end);
        lab.share(ShareStep::Acquired { member: "b".into(), offsets, delivery_count, limits });
    };
    for ignoring in [50, TIMEOUT] {
        queue("a leader delivers records under other properties than their group has", 1, |lab, wrong| {
            shorten(lab, 0..1, 1, pick(wrong, ignoring, 100));
        });
    }
    queue("a record was delivered while a member had its lock", 2, |lab, wrong| {
        lab.acquire("a", 0..1, 1);
        shorten(lab, 1..2, 1, 100);
        lab.wait(100);
        shorten(lab, pick(wrong, 0..1, 1..2), 2, 100);
    });
}

#[test]
fn a_border_in_the_state_topic_excuses_only_what_it_has_lost() {
    let claim = "a record was delivered again after its accept or reject was confirmed";
    queue(claim, 2, |lab, wrong| {
        for offset in [0, 1] {
            lab.finish(offset);
            lab.update(0, offset, &[offset]);
        }
        lab.lose(STATE, 2);
        lab.load(2, 1);
        lab.acquire("b", pick(wrong, 0..2, 1..2), 1);
    });
    queue(claim, 1, |lab, wrong| {
        lab.read_state(2, &[]);
        lab.update(2, 0, &[]);
        lab.lose(STATE, 1);
        lab.finish(0);
        lab.load(pick(wrong, 3, 2), 1);
        lab.acquire("b", 0..1, 1);
    });
    queue(claim, 1, |lab, wrong| {
        lab.finish(0);
        lab.update(0, 0, &[0]);
        lab.snapshot(1, 0, &[0]);
        lab.commit(STATE);
        if !wrong {
            lab.event(Observation::LogStart { partition: partition(STATE), from: Offset(0), to: Offset(2) });
        }
        lab.lose(STATE, 2);
        lab.load(2, 1);
        lab.acquire("b", 0..1, 1);
    });
    queue("a delivery count is not above that of a confirmed release", 2, |lab, wrong| {
        lab.acquire("a", 0..2, 1);
        for offset in [0, 1] {
            lab.acknowledge("a", offset, RELEASE, ErrorCode::None);
            let range =
                m!(share_update_value::StateBatch { first_offset: offset, last_offset: offset, delivery_count: 1 });
            lab.store(1, Some(value(&m!(ShareUpdateValue { state_batches: vec![range] }))));
        }
        lab.lose(STATE, 2);
        lab.load(2, 1);
        lab.acquire("b", pick(wrong, 0..1, 1..2), 1);
    });
}

#[test]
fn a_border_in_the_partition_excuses_only_its_offsets_and_the_transactions_of_its_markers() {
    let claim = "a record was stored as finished without an accept, a reject or its last delivery";
    queue(claim, 2, |lab, wrong| {
        lab.lose(ORDERS, 1);
        lab.update(0, 0, &[pick(wrong, 0, 1)]);
    });
    queue(claim, 0, |lab, wrong| {
        for sequence in [0, 1] {
            lab.confirm(ORDERS, 0);
            lab.produce(batch(0, sequence, true));
            lab.produce(marker(0, 0));
        }
        lab.lose(ORDERS, 3);
        lab.update(0, 0, &[pick(wrong, 0, 2)]);
    });
}

#[test]
fn a_border_in_the_log_of_the_group_excuses_only_a_state_epoch_that_is_used_again() {
    queue("the stored start offset fell within a state epoch", 1, |lab, wrong| {
        lab.finish(0);
        lab.update(0, 1, &[]);
        lab.coordinate(OFFSETS_TOPIC);
        lab.record(OFFSETS_TOPIC, key(11, &["queue"]), None);
        lab.lose(OFFSETS_TOPIC, 0);
        if wrong { lab.snapshot(1, 0, &[]) } else { lab.initialize(1, 0) }
    });
}
