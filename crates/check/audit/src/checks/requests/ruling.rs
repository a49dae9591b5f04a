//! How a rule ends before it has checked: it has no item, or it cannot know.
//!
//! A rule returns a [`Ruling`], so `?` needs one of the methods of [`OrSkip`] on each `Option`. The caller gives the
//! result to [`Judge::count`].

use check::Reason;

use crate::checks::requests::judge::{Guarantee, Judge};
use crate::model::node::limits::Limits;
use crate::model::node::takeovers::SUPERSEDED;
use crate::model::partition::lineage::View;
use crate::model::partition::written::WrittenLog;
use crate::model::replica::Replica;

check::reasons! {
    /// The log was there before the run, a duplicate broker leads before it has copied a batch, a corrupt replica has
    /// led, or the key has had more than 128 values since.
    LOG_CONTENT_UNKNOWN: Unchecked = "log-content-unknown", "the log's contents at that offset are unknown";
    /// See `corrupt-file-read`.
    STATE_FROM_CORRUPT_FILE: Unchecked = "state-from-corrupt-file",
        "the replica had loaded its state from a corrupt file";
    /// The rule applies only if the state is the same from the request until the response.
    CHANGED_DURING_REQUEST: Unchecked = "changed-during-request",
        "a replica role, log, group protocol or quota changed during the request";
    /// Without such a record, the check cannot tell which partition stores the group or producer.
    COORDINATOR_PARTITION_UNKNOWN: Unchecked = "coordinator-partition-unknown",
        "the coordinator had not yet written a record for the group or producer";
    /// Covers the transaction's entry in AbortedTransactions. The last stable offset rules still check whether the
    /// transaction may be served.
    MARKER_UNKNOWN: Unchecked = "marker-unknown", "the replica has no commit or abort marker for the transaction";
    /// Applies from a failed append by the group coordinator until the group's next rebalance.
    GROUP_PHASE_UNKNOWN: Unchecked = "group-phase-unknown", "the classic group's rebalance state is unknown";
    /// Applies for the rest of that fetch session.
    FETCH_SESSION_UNKNOWN: Unchecked = "fetch-session-unknown",
        "requests in the fetch session overlapped, or one got no response";
    /// The message has no topic id, or an id that no record has. Or a response of the quorum names no partition and no
    /// error.
    TOPIC_UNKNOWN: Unchecked = "topic-unknown", "the topic of the request or response could not be identified";
    /// For example, when the other partitions of a Produce request were rejected.
    EARLIER_STEP_UNKNOWN: Unchecked = "earlier-step-unknown",
        "an earlier event that the rule depends on was not observed";
    /// Covers one message or record that a protocol rule needs.
    UNDECODABLE: Unchecked = "undecodable", "the message or the record cannot be decoded";
    /// Covers a protocol rule that needs a timeout or a limit of the node.
    NODE_PROPERTIES_UNKNOWN: Unchecked = "node-properties-unknown", "the node's configuration is unknown";
    /// An acknowledgement of a share group has failed in its write or at a change of leaders, or the response lacks its
    /// partition.
    REQUEST_OUTCOME_UNKNOWN: Unchecked = "request-outcome-unknown",
        "the response does not show whether the request took effect";
}

pub type Ruling<T = ()> = Result<T, Skip>;

#[derive(Clone, Copy, Debug)]
pub enum Skip {
    /// The rule does not apply.
    NoItem,
    /// It applies, and needs something that the model lacks. This check counts one item as unchecked.
    Unchecked(Guarantee, Unknown),
}

/// What the model lacks.
#[derive(Clone, Copy, Debug)]
pub enum Unknown {
    Log,
    Damage,
    Change,
    Unwritten,
    Marker,
    Phase,
    Session,
    Topic,
    Past,
    Message,
    Limits,
    Superseded,
    Outcome,
}

impl From<Unknown> for Reason {
    fn from(unknown: Unknown) -> Self {
        match unknown {
            Unknown::Log => LOG_CONTENT_UNKNOWN,
            Unknown::Damage => STATE_FROM_CORRUPT_FILE,
            Unknown::Change => CHANGED_DURING_REQUEST,
            Unknown::Unwritten => COORDINATOR_PARTITION_UNKNOWN,
            Unknown::Marker => MARKER_UNKNOWN,
            Unknown::Phase => GROUP_PHASE_UNKNOWN,
            Unknown::Session => FETCH_SESSION_UNKNOWN,
            Unknown::Topic => TOPIC_UNKNOWN,
            Unknown::Past => EARLIER_STEP_UNKNOWN,
            Unknown::Message => UNDECODABLE,
            Unknown::Limits => NODE_PROPERTIES_UNKNOWN,
            Unknown::Superseded => SUPERSEDED,
            Unknown::Outcome => REQUEST_OUTCOME_UNKNOWN,
        }
    }
}

/// Says what `None` means.
pub trait OrSkip<T>: Sized {
    fn or_no_item(self) -> Ruling<T>;

    fn or_unchecked(self, guarantee: Guarantee, unknown: Unknown) -> Ruling<T>;

    /// For a message or a record that was decoded.
    fn or_undecoded(self) -> Ruling<T> {
        self.or_unchecked(Guarantee::Valid, Unknown::Message)
    }
}

impl<T> OrSkip<T> for Option<T> {
    fn or_no_item(self) -> Ruling<T> {
        self.ok_or(Skip::NoItem)
    }

    fn or_unchecked(self, guarantee: Guarantee, unknown: Unknown) -> Ruling<T> {
        self.ok_or(Skip::Unchecked(guarantee, unknown))
    }
}

/// The value that a key has in a log, for a rule that needs one. `state` is `None` if it is not known.
pub fn stored<T>(guarantee: Guarantee, state: Option<Option<T>>) -> Ruling<T> {
    state.or_unchecked(guarantee, Unknown::Log)?.or_no_item()
}

impl<'a> Judge<'a> {
    /// Counts the item of a rule that could not check it. Returns the value, if there is one.
    pub fn count<T>(&self, ruling: Ruling<T>) -> Option<T> {
        if let Err(Skip::Unchecked(guarantee, unknown)) = ruling {
            self.unchecked(guarantee, unknown);
        }
        ruling.ok()
    }

    pub fn unchecked(&self, guarantee: Guarantee, unknown: Unknown) {
        self.exempt(guarantee, Reason::from(unknown));
    }

    pub fn limits(&self, guarantee: Guarantee) -> Ruling<Limits> {
        self.node.limits.or_unchecked(guarantee, Unknown::Limits)
    }

    /// The log of a replica as it is now.
    pub fn log_of(&self, guarantee: Guarantee, replica: &Replica) -> Ruling<(&'a WrittenLog, View<'a>)> {
        let unknown = if replica.damage.has_misread_batches() { Unknown::Damage } else { Unknown::Log };
        self.model.log_of(replica).or_unchecked(guarantee, unknown)
    }
}
