//! Why a check does not evaluate an item: the cluster was not seen to make the guarantee.
//!
//! Reports list such an item as not evaluated. To add a premise, declare its reason in this file.

use history::{PartitionRead, Premise, Run, SendOutcome, SendRef};
use protocol::{ErrorCode, TopicPartition};

use crate::reason::{Reason, reasons};

reasons! {
    /// Covers a record whose timestamp differs from the one that its producer set.
    TIMESTAMP_TYPE: Unchecked = "timestamp-type-unknown", "the topic's message.timestamp.type is not known";
    /// Covers ListOffsets(MAX_TIMESTAMP).
    NEWEST_LOOKUP: Unchecked = "max-timestamp-unsupported",
        "a broker does not support ListOffsets v7, which MAX_TIMESTAMP lookups need";
    /// Covers an acknowledged record below the start of its log.
    RETENTION: Doubtful = "retention-unknown", "the record was deleted, and the topic's retention.bytes is not known";
    /// Covers the offsets that the election may have lost, unless the scenario allowed the election.
    CLEAN_ELECTIONS: Doubtful = "unclean-election-setting-unknown",
        "a replica outside the ISR was elected, and unclean.leader.election.enable is not known to be false";
    /// Covers the offsets that the election may have lost.
    SEVERAL_COPIES: Doubtful = "elected-after-single-replica-isr",
        "a leader was elected after the ISR had one member, and min.insync.replicas is not known";
    /// Covers a late record of that partition, with `keep = "service"`.
    ENOUGH_REPLICAS: Doubtful = "min-isr-unknown", "the ISR lacked a replica, and min.insync.replicas is not known";
    /// Covers a member in `rebalance-ends`; in `all-owned` a partition all of whose consumers were rejected.
    NO_GROUP_RIGHT: Doubtful = "group-access-denied", "the consumers were rejected with GROUP_AUTHORIZATION_FAILED";
    /// Covers the same members and partitions as `group-access-denied`.
    NO_TOPIC_RIGHT: Doubtful = "topic-access-denied", "the consumers were rejected with TOPIC_AUTHORIZATION_FAILED";
    /// Covers the same members and partitions as `group-access-denied`.
    SESSION: Doubtful = "session-timeout-refused",
        "the consumers were rejected with INVALID_SESSION_TIMEOUT (see group.min.session.timeout.ms and \
         group.max.session.timeout.ms)";
    /// Covers the same members and partitions as `group-access-denied`.
    GROUP_SIZE: Doubtful = "group-size-refused", "the consumers were rejected with GROUP_MAX_SIZE_REACHED";
    /// Covers the same members and partitions as `group-access-denied`.
    GROUP_PROTOCOL: Doubtful = "group-protocol-unsupported", "the consumers were rejected with UNSUPPORTED_VERSION";
    /// Covers the same members and partitions as `group-access-denied`.
    ASSIGNOR: Doubtful = "assignor-unsupported", "the consumers were rejected with UNSUPPORTED_ASSIGNOR";
    /// Covers a partition in `progress`.
    pub(crate) NO_READ_RIGHT: Doubtful = "read-back-denied",
        "reading the log at the end of the run failed with TOPIC_AUTHORIZATION_FAILED";
    /// Covers a record that was rejected with TOPIC_ or CLUSTER_AUTHORIZATION_FAILED, with `keep = "service"`.
    NO_WRITE_RIGHT: Doubtful = "write-denied", "the producer was not authorized to write the record";
}

/// Whether a check that evaluated nothing gives a missing premise as the reason.
pub fn is_missing(why: &str) -> bool {
    REASONS.iter().any(|(reason, _)| reason.why == why)
}

impl Reason {
    /// The reason for the items that need a missing premise.
    pub const fn without(premise: Premise) -> Self {
        match premise {
            Premise::TimestampType => TIMESTAMP_TYPE,
            Premise::NewestLookup => NEWEST_LOOKUP,
            Premise::Retention => RETENTION,
            Premise::CleanElections => CLEAN_ELECTIONS,
            Premise::SeveralCopies => SEVERAL_COPIES,
            Premise::EnoughReplicas => ENOUGH_REPLICAS,
        }
    }

    /// If a group refuses a member with this error because of the cluster's permissions or settings: the reason.
    pub const fn of_refusal(error: ErrorCode) -> Option<Self> {
        match error {
            ErrorCode::GroupAuthorizationFailed => Some(NO_GROUP_RIGHT),
            ErrorCode::TopicAuthorizationFailed => Some(NO_TOPIC_RIGHT),
            ErrorCode::InvalidSessionTimeout => Some(SESSION),
            ErrorCode::GroupMaxSizeReached => Some(GROUP_SIZE),
            ErrorCode::UnsupportedVersion => Some(GROUP_PROTOCOL),
            ErrorCode::UnsupportedAssignor => Some(ASSIGNOR),
            _ => None,
        }
    }
}

/// Why an item of a partition that needs this premise is not checked. `None` if the premise is not missing.
pub(crate) fn missing(run: &Run<'_>, partition: &TopicPartition, premise: Premise) -> Option<Reason> {
    let is_missing = run.log_facts.of(partition).missing_premises.iter().any(|it| it.premise == premise);
    is_missing.then_some(Reason::without(premise))
}

/// Why a send is not evaluated by its time, if a broker has refused it or its producer's id for want of a right.
pub(crate) fn denied(send: SendRef<'_>) -> Option<Reason> {
    let SendOutcome::Failed(code) = send.outcome else { return None };
    let errors = [ErrorCode::TopicAuthorizationFailed, ErrorCode::ClusterAuthorizationFailed];
    errors.iter().any(|error| error.code() == code).then_some(NO_WRITE_RIGHT)
}

/// Whether a reading has ended for want of the right on its topic.
pub fn is_denied(read: &PartitionRead) -> bool {
    read.incomplete.as_ref().is_some_and(|why| why.contains(ErrorCode::TopicAuthorizationFailed.name()))
}

/// Whether committed records may be lost without this premise.
pub(crate) const fn guards_records(premise: Premise) -> bool {
    matches!(premise, Premise::CleanElections | Premise::SeveralCopies)
}
