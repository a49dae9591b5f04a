//! The requests about a share group, their responses, and the configuration.

use collections::{SortedMap, SortedSet};
use protocol::messages::share_group_describe_response::DescribedGroup;
use protocol::messages::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use protocol::{ErrorCode, Str, TopicIdPartition, Uuid};

use super::record::Partitions;
use crate::config::{Bounded, ConsumerConfig};
use crate::consumer::refusal::ApiError;
use crate::request::Caller;

/// The configuration of share groups. A group can have values of its own, within the bounds.
#[derive(Clone, Debug)]
pub struct Config {
    /// `group.share.session.timeout.ms`.
    pub session: Bounded,
    /// `group.share.heartbeat.interval.ms`.
    pub heartbeat: Bounded,
    /// `group.share.assignment.interval.ms`.
    pub assignment_interval: Bounded,
    /// `group.share.max.size`.
    pub size_max: usize,
}

impl Default for Config {
    fn default() -> Self {
        let ConsumerConfig { session, heartbeat, assignment_interval, .. } = ConsumerConfig::default();
        Self { session, heartbeat, assignment_interval, size_max: 200 }
    }
}

/// A request about one share group.
#[derive(Clone, Debug)]
pub struct Request {
    pub group: Str,
    pub operation: Operation,
}

#[derive(Clone, Debug)]
pub enum Operation {
    Heartbeat(Caller, ShareGroupHeartbeatRequest),
    Describe,
    /// Names the partitions that have offsets.
    ListPartitions,
    /// Sets start offsets. The answer names the partitions that exist.
    AlterOffsets(SortedMap<TopicIdPartition, i64>),
    /// Deletes the offsets of topics. The answer names the partitions of those that have some.
    DeleteOffsets(SortedSet<Uuid>),
    Delete,
    /// The host has ended the job with this id.
    EndJob {
        id: Uuid,
        failures: Failures,
    },
}

/// The partitions for which a job was not confirmed.
pub type Failures = SortedMap<TopicIdPartition, ErrorCode>;

#[derive(Clone, Debug)]
pub struct Response {
    pub answer: Result<Answer, ApiError>,
    /// The host must end it with [`Operation::EndJob`]. If the answer is an error, the job fails without an attempt.
    pub job: Option<Job>,
}

impl Response {
    pub fn refused(error: ErrorCode) -> Self {
        Self { answer: Err(ApiError::new(error, "")), job: None }
    }
}

#[derive(Clone, PartialEq, Debug)]
pub enum Answer {
    Heartbeat(ShareGroupHeartbeatResponse),
    Described(DescribedGroup),
    Partitions(Partitions),
    Done,
}

/// What the host must ask of share coordinators for a group.
#[derive(Clone, Debug)]
pub struct Job {
    pub id: Uuid,
    pub parts: SortedMap<TopicIdPartition, Work>,
}

/// What a job does to the state of one share-partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Work {
    Initialize { state_epoch: i32, start_offset: i64 },
    Delete,
}
