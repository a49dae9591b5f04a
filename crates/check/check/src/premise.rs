//! Why a check does not judge an item: the cluster was not seen to make the promise.
//!
//! Reports list such an item as not judged. To add a premise, add its reason to [`REASONS`] and to docs/targets.md.

use history::{PartitionRead, Premise, Run, SendOutcome, SendRef};
use protocol::{ErrorCode, TopicPartition};

use crate::reason::Reason;

const TIMESTAMP_TYPE: Reason = Reason::unjudged("the topic's message.timestamp.type is not known");
const NEWEST_LOOKUP: Reason =
    Reason::unjudged("a broker has no ListOffsets 7, which the lookup of the newest record needs");
const RETENTION: Reason = Reason::doubtful("the record was deleted, and the topic's retention.bytes is not known");
const CLEAN_ELECTIONS: Reason = Reason::doubtful(
    "a replica outside the ISR was elected, and unclean.leader.election.enable is not known to be false",
);
const SEVERAL_COPIES: Reason =
    Reason::doubtful("a leader was elected after the ISR had one member, and min.insync.replicas is not known");
const ENOUGH_REPLICAS: Reason = Reason::doubtful("the ISR lacked a replica, and min.insync.replicas is not known");
const NO_GROUP_RIGHT: Reason = Reason::doubtful("the members were refused with GROUP_AUTHORIZATION_FAILED");
const NO_TOPIC_RIGHT: Reason = Reason::doubtful("the members were refused with TOPIC_AUTHORIZATION_FAILED");
const SESSION: Reason = Reason::doubtful(
    "the members were refused with INVALID_SESSION_TIMEOUT (see group.min.session.timeout.ms and its max)",
);
const GROUP_SIZE: Reason = Reason::doubtful("the members were refused with GROUP_MAX_SIZE_REACHED");
const GROUP_PROTOCOL: Reason = Reason::doubtful("the members were refused with UNSUPPORTED_VERSION");
const ASSIGNOR: Reason = Reason::doubtful("the members were refused with UNSUPPORTED_ASSIGNOR");
pub(crate) const NO_READ_RIGHT: Reason = Reason::doubtful("the read-back was refused with TOPIC_AUTHORIZATION_FAILED");
const NO_WRITE_RIGHT: Reason = Reason::doubtful("the record was refused for want of a right");

/// All reasons.
pub const REASONS: &[Reason] = &[
    TIMESTAMP_TYPE,
    NEWEST_LOOKUP,
    RETENTION,
    CLEAN_ELECTIONS,
    SEVERAL_COPIES,
    ENOUGH_REPLICAS,
    NO_GROUP_RIGHT,
    NO_TOPIC_RIGHT,
    SESSION,
    GROUP_SIZE,
    GROUP_PROTOCOL,
    ASSIGNOR,
    NO_READ_RIGHT,
    NO_WRITE_RIGHT,
];

/// Whether a check that judged nothing gives a missing premise as the reason.
pub fn is_missing(why: &str) -> bool {
    REASONS.iter().any(|reason| reason.why == why)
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

    /// If a group refuses a member with this error because of the cluster's rights or settings: the reason.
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

/// Why an item of a partition that needs this premise is not judged. `None` if the premise is not missing.
pub(crate) fn missing(run: &Run<'_>, partition: &TopicPartition, premise: Premise) -> Option<Reason> {
    let is_missing = run.log_facts.of(partition).missing_premises.iter().any(|it| it.premise == premise);
    is_missing.then_some(Reason::without(premise))
}

/// Why a send is not judged by its time, if a broker has refused it or its producer's id for want of a right.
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
