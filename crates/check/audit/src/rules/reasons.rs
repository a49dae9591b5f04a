//! The reasons that several rules give for an item that breaks them. [`ruling`](super::ruling) has those for items that
//! cannot be judged.

use check::Reason;

pub const DELETED: Reason = Reason::by_design("the topic was deleted");
pub const REMOVED: Reason = Reason::by_design("compaction or deletion had removed the batch");
pub const EXPIRED: Reason = Reason::by_design("the producer had expired");
pub const THROTTLED: Reason = Reason::by_design("the leader throttled this Fetch of a follower outside the ISR");
pub const REFUSED_FIRST: Reason = Reason::by_design("the request was refused before its rights were looked at");
pub const TOO_LARGE: Reason = Reason::by_design("the records of the change were too large for the coordinator's log");

pub const COMPACTED_AND_LOST: Reason =
    Reason::excuse("an election lost the record that compaction had kept of this key");

pub const UNANSWERED: Reason = Reason::unjudged("the node had read a request and not answered it");
