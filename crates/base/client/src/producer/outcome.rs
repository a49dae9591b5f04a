//! The possible outcomes of a record.
//!
//! There are three outcomes, which take all attempts into account. An error that proves that nothing was written is a
//! definite failure only if no earlier attempt may have written the record. [`proves_absence`] lists these errors.

use protocol::{ErrorCode, Monotonic, NodeId, Offset, Timestamp, Uuid};
use tokio::sync::oneshot;
use transport::client::RpcError;

use crate::cluster::ClusterError;
use crate::config::Acks;

/// The outcome of a record.
#[derive(Clone, PartialEq, Debug)]
pub enum Outcome {
    /// It was acknowledged.
    Ok {
        /// The id of the topic; zero if the request named the topic, as versions below 13 do.
        topic_id: Uuid,
        /// The partition.
        partition: i32,
        /// The offset; [`Offset::NONE`] with acks=0.
        offset: Offset,
        /// The time of the append if the topic uses it as timestamp, else [`Timestamp::NONE`].
        log_append_time: Timestamp,
    },
    /// The record is not in the log and never will be.
    Failed {
        /// The cause.
        error: SendError,
    },
    /// The record may be in the log, or may still be written.
    Unknown {
        /// The error of the last attempt.
        error: SendError,
    },
}

/// Why a record was not acknowledged.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum SendError {
    /// The leader responded with this error.
    #[error("{}", .0.name())]
    Code(ErrorCode),
    /// A connection could not be made, or ended.
    #[error("{0}")]
    Connection(String),
    /// `delivery.timeout.ms` expired before the record was acknowledged.
    #[error("delivery timeout")]
    TimedOut,
    /// `buffer.memory` is full.
    #[error("buffer full")]
    BufferFull,
    /// The record is larger than `max.request.size`.
    #[error("record too large")]
    TooLarge,
    /// The topic has no such partition.
    #[error("no such partition")]
    NoSuchPartition,
    /// The producer was dropped.
    #[error("producer closed")]
    Closed,
}

impl From<ClusterError> for SendError {
    fn from(error: ClusterError) -> Self {
        match error {
            ClusterError::Code(code) => Self::Code(code),
            error => Self::Connection(error.to_string()),
        }
    }
}

/// The outcome of a record, and how it was reached.
#[derive(Clone, PartialEq, Debug)]
pub struct Delivered {
    /// The tag that was given to [`Producer::submit`](super::Producer::submit).
    pub tag: u64,
    /// The outcome.
    pub outcome: Outcome,
    /// The number of times it was sent.
    pub attempts: u32,
    /// When it was first sent. The service time counts from then.
    pub first_sent: Option<Monotonic>,
    /// With acks=0: the node to which the record was sent, and when that connection was opened. Records of one
    /// partition keep their order on one connection.
    pub connection: Option<(NodeId, Monotonic)>,
    /// When the outcome became known.
    pub done: Monotonic,
}

impl Delivered {
    pub(super) const fn refused(error: SendError, tag: u64, now: Monotonic) -> Self {
        let outcome = Outcome::Failed { error };
        Self { tag, outcome, attempts: 0, first_sent: None, connection: None, done: now }
    }

    pub(super) const fn lost() -> Self {
        let outcome = Outcome::Unknown { error: SendError::Closed };
        Self { tag: 0, outcome, attempts: 0, first_sent: None, connection: None, done: Monotonic(0) }
    }

    /// The offset, if it was acknowledged.
    pub const fn offset(&self) -> Option<Offset> {
        match self.outcome {
            Outcome::Ok { offset, .. } => Some(offset),
            _ => None,
        }
    }
}

/// Where the outcome of a record is reported.
pub(super) enum Completion {
    Once(oneshot::Sender<Delivered>),
    /// The producer's sink, with this tag.
    Tagged(u64),
    /// Nowhere: the record was already reported as expired while its batch was in flight.
    Reported,
}

/// Whether a response with this code proves that the attempt wrote nothing and never will.
///
/// With acks=all a leader writes the records and then waits for its in-sync replicas. Meanwhile it may lose its
/// leadership or the topic, so NOT_LEADER_OR_FOLLOWER and UNKNOWN_TOPIC_OR_PARTITION prove nothing then.
pub(super) const fn proves_absence(code: ErrorCode, acks: Acks) -> bool {
    use ErrorCode as E;
    match code {
        E::NotLeaderOrFollower | E::UnknownTopicOrPartition | E::UnknownTopicId | E::LeaderNotAvailable => {
            !matches!(acks, Acks::All)
        }
        E::CorruptMessage
        | E::MessageTooLarge
        | E::RecordListTooLarge
        | E::InvalidTopicException
        | E::NotEnoughReplicas
        | E::InvalidRequiredAcks
        | E::InvalidTimestamp
        | E::InvalidRecord
        | E::UnsupportedVersion
        | E::UnsupportedForMessageFormat
        | E::UnsupportedCompressionType
        | E::InvalidRequest
        | E::TopicAuthorizationFailed
        | E::ClusterAuthorizationFailed
        | E::TransactionalIdAuthorizationFailed
        | E::FencedLeaderEpoch
        | E::UnknownLeaderEpoch
        | E::ThrottlingQuotaExceeded
        | E::OutOfOrderSequenceNumber
        | E::UnknownProducerId
        | E::InvalidProducerEpoch
        | E::InvalidTxnState
        | E::InvalidProducerIdMapping
        | E::ConcurrentTransactions
        | E::TransactionAbortable
        | E::PolicyViolation => true,
        _ => false,
    }
}

/// Whether a later attempt may succeed.
pub(super) const fn is_retriable(code: ErrorCode) -> bool {
    code.is_retriable()
}

/// Whether an attempt without a response certainly wrote nothing.
pub(super) const fn rpc_proves_absence(error: &RpcError) -> bool {
    !error.may_have_been_sent()
}
