//! Requests about the offsets of a log: ListOffsets of every kind, OffsetForLeaderEpoch, DeleteRecords and
//! DescribeProducers.

use protocol::ErrorCode;
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use protocol::messages::describe_producers_request::TopicRequest;
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use protocol::messages::{
    DeleteRecordsRequest, DescribeProducersRequest, ListOffsetsRequest, OffsetForLeaderEpochRequest,
};
use rand::RngExt;
use runtime::surprise::Excuse;

use super::log::TAKEN;
use super::partition::Partition;
use crate::caller::{Caller, To, UNKNOWN};
use crate::topics::{NO_PARTITION, TIMEOUT_MS};
use crate::verdict::{COMMITTED, Unless, among, default, same};

history_checks::rules! {
    UNKNOWN_PARTITION_ERROR = "api-conduct/unknown-partition-error",
        "a request for an unknown partition did not return the expected error code";
    LIST_OFFSETS_ERROR = "api-conduct/list-offsets-error",
        "ListOffsets did not return the expected error code", tags: [Offsets];
    TIERED_OFFSET = "api-conduct/tiered-offset",
        "ListOffsets returned a tiered offset for a log without tiered storage", tags: [Offsets];
    EPOCH_END_WITHHELD = "api-conduct/epoch-end-withheld", "OffsetForLeaderEpoch returned an unexpected error code";
    DELETION_BEYOND_LOG = "api-conduct/deletion-beyond-log",
        "DeleteRecords did not reject an offset outside the log", tags: [Offsets];
    DELETION_REFUSED = "api-conduct/deletion-refused", "DeleteRecords failed for committed records";
    PRODUCERS_DESCRIPTION = "api-conduct/producers-description", "DescribeProducers failed";
    DESCRIBED_PRODUCER = "api-conduct/described-producer", "DescribeProducers does not match the producer's last batch";
}

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const NEWEST: i64 = -3;
const EARLIEST_LOCAL: i64 = -4;
/// The special timestamps, each with the version that brought it. No version has the last one.
const SPECIAL: [(i64, i16); 7] =
    [(LATEST, 1), (EARLIEST, 1), (NEWEST, 7), (EARLIEST_LOCAL, 8), (-5, 9), (-6, 11), (-7, i16::MAX)];

impl Partition {
    /// Asks the leader, or any replica, which may be about to lead.
    pub async fn list_offsets(&self, caller: &mut Caller, wants_leader: bool) -> Option<()> {
        let node = self.replica(caller, wants_leader).await?;
        let near = self.log.timestamp_at(self.log.end - caller.rng.random_range(1..20)).unwrap_or(0);
        let by_time = (near.max(1) + caller.rng.random_range(-1..=1), 1);
        let special = caller.pick(&SPECIAL);
        let (timestamp, oldest) = caller.pick(&[by_time, by_time, special, (LATEST, 1)]);
        let is_twice = caller.one_in(10);
        let indexes = [NO_PARTITION, self.index, self.index].into_iter().take(if is_twice { 3 } else { 2 });
        let partitions =
            indexes.map(|partition_index| ListOffsetsPartition { partition_index, timestamp, ..default() });
        let topics =
            vec![ListOffsetsTopic { name: self.topic.name.clone(), partitions: partitions.collect(), ..default() }];
        let request = ListOffsetsRequest { replica_id: -1, isolation_level: caller.pick(&[0, 1]), topics, ..default() };
        let response = caller.ask(To::Node(node), request).await?;
        let of =
            |index| response.topics.iter().flat_map(|it| &it.partitions).filter(move |it| it.partition_index == index);
        let unknown = caller.only(of(NO_PARTITION))?;
        let own = caller.only(of(self.index))?;
        let error = if is_twice {
            ErrorCode::InvalidRequest
        } else if caller.version < oldest {
            ErrorCode::UnsupportedVersion
        } else {
            ErrorCode::None
        };
        caller.expect(
            unknown.error_code,
            &[ErrorCode::UnknownTopicOrPartition, ErrorCode::UnsupportedVersion],
            UNKNOWN_PARTITION_ERROR,
        )?;
        let verdict = among(caller.definite(own.error_code)?, &[error], LIST_OFFSETS_ERROR);
        caller.judge(verdict.unless(&[Excuse::Loss], self.log.since))?;
        if !error.is_ok() {
            return None;
        }
        let found = (own.offset, own.timestamp);
        caller.judge(match timestamp {
            // A new leader must not answer before its high watermark has caught up (KIP-207).
            LATEST => self.log.ends_at(own.offset),
            EARLIEST | EARLIEST_LOCAL => self.log.starts_at(own.offset),
            NEWEST => self.log.found_newest(found),
            ..0 => same(&own.offset, &-1, TIERED_OFFSET),
            time => self.log.found(time, found),
        })
    }

    pub async fn end_of_epoch(&self, caller: &mut Caller) -> Option<()> {
        let wants_leader = !caller.one_in(4);
        let node = self.replica(caller, wants_leader).await?;
        let current = caller.cluster().metadata().partition(&self.topic.name, self.index)?.leader_epoch.0;
        let leader_epoch = caller.rng.random_range(0..=current.max(0));
        let partitions = [NO_PARTITION, self.index].map(|partition| OffsetForLeaderPartition {
            partition,
            current_leader_epoch: current,
            leader_epoch,
            ..default()
        });
        let topics =
            vec![OffsetForLeaderTopic { topic: self.topic.name.clone(), partitions: partitions.into(), ..default() }];
        let response =
            caller.ask(To::Node(node), OffsetForLeaderEpochRequest { replica_id: -1, topics, ..default() }).await?;
        let of = |index| response.topics.iter().flat_map(|it| &it.partitions).filter(move |it| it.partition == index);
        let unknown = caller.only(of(NO_PARTITION))?;
        let own = caller.only(of(self.index))?;
        caller.expect(unknown.error_code, UNKNOWN, UNKNOWN_PARTITION_ERROR)?;
        caller.expect(own.error_code, &[ErrorCode::None], EPOCH_END_WITHHELD)?;
        caller.judge(self.log.epoch_ends(leader_epoch, own.end_offset))
    }

    /// Deletes older records, or asks for an offset that the log does not have.
    pub async fn delete_records(&mut self, caller: &mut Caller) -> Option<()> {
        let valid = (self.log.end - caller.rng.random_range(0..30)).max(0);
        let offset = caller.pick(&[valid, i64::MAX, -2]);
        if offset == valid {
            self.log.deleted_below = self.log.deleted_below.max(offset);
        }
        let partitions = [NO_PARTITION, self.index].map(|partition_index| DeleteRecordsPartition {
            partition_index,
            offset,
            ..default()
        });
        let topics =
            vec![DeleteRecordsTopic { name: self.topic.name.clone(), partitions: partitions.into(), ..default() }];
        let response =
            caller.ask(self.to_leader(), DeleteRecordsRequest { topics, timeout_ms: TIMEOUT_MS, ..default() }).await?;
        let of =
            |index| response.topics.iter().flat_map(|it| &it.partitions).filter(move |it| it.partition_index == index);
        let unknown = caller.only(of(NO_PARTITION))?;
        let own = caller.only(of(self.index))?;
        caller.expect(unknown.error_code, UNKNOWN, UNKNOWN_PARTITION_ERROR)?;
        if offset != valid {
            return caller.expect(own.error_code, &[ErrorCode::OffsetOutOfRange], DELETION_BEYOND_LOG);
        }
        let verdict = among(caller.definite(own.error_code)?, &[ErrorCode::None], DELETION_REFUSED);
        caller.judge(verdict.unless(TAKEN, self.log.since).or_after(&[Excuse::NewLeader]))?;
        self.log.record_deletion(offset, caller.span.sent);
        Some(())
    }

    /// Asks the replica that has just acknowledged a batch how far its producer has come.
    pub(crate) async fn describe_producer(&mut self, caller: &mut Caller) -> Option<()> {
        self.produce_in_order(caller, 1).await?;
        let writer = self.writer.as_ref().filter(|writer| writer.unanswered.is_none())?;
        let topics = vec![TopicRequest {
            name: self.topic.name.clone(),
            partition_indexes: vec![NO_PARTITION, self.index],
            ..default()
        }];
        let sent = caller.span.sent;
        let response = caller.ask(To::Node(caller.node), DescribeProducersRequest { topics, ..default() }).await?;
        let of =
            |index| response.topics.iter().flat_map(|it| &it.partitions).filter(move |it| it.partition_index == index);
        let unknown = caller.only(of(NO_PARTITION))?;
        let own = caller.only(of(self.index))?;
        caller.expect(unknown.error_code, UNKNOWN, UNKNOWN_PARTITION_ERROR)?;
        caller.expect(own.error_code, &[ErrorCode::None], PRODUCERS_DESCRIPTION)?;
        let found = own.active_producers.iter().find(|it| it.producer_id == writer.next.id);
        let got = found.map(|it| (it.producer_epoch, it.last_sequence, it.current_txn_start_offset));
        let expected = (writer.next.epoch.into(), writer.next.after(-1).sequence, -1);
        let verdict = same(&got, &Some(expected), DESCRIBED_PRODUCER);
        caller.judge(verdict.unless(COMMITTED, sent).or_after(&[Excuse::Failover]))
    }
}
