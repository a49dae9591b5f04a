//! How a rule returns early: either the rule does not apply, or the model lacks information that the rule needs.
//!
//! A rule returns a [`RuleResult`]. To use `?` on an `Option`, the rule says with a method of [`OrSkip`] which of the
//! two cases `None` means. The caller passes the result to [`RuleContext::count_if_unchecked`], so that every unchecked
//! item is reported.

use history_checks::Reason;

use crate::model::node::limits::Limits;
use crate::model::node::takeovers::SUPERSEDED;
use crate::model::partition::lineage::LogView;
use crate::model::partition::written::WrittenLog;
use crate::model::replica::Replica;
use crate::protocol_rule::context::{Guarantee, RuleContext};

history_checks::reasons! {
    /// The log existed before the run, a duplicate broker became leader before it had copied a batch, a corrupt replica
    /// has been the leader, or the record key has had more than 128 values since that offset.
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
    /// The message has no topic id, or an id that is in no metadata record. Or a KRaft response has neither a partition
    /// nor an error.
    TOPIC_UNKNOWN: Unchecked = "topic-unknown", "the topic of the request or response could not be identified";
    /// For example, when the other partitions of a Produce request were rejected.
    EARLIER_STEP_UNKNOWN: Unchecked = "earlier-step-unknown",
        "an earlier event that the rule depends on was not observed";
    /// Covers one message or record that a protocol rule needs.
    UNDECODABLE: Unchecked = "undecodable", "the message or the record cannot be decoded";
    /// Covers a protocol rule that needs a timeout or a limit of the node.
    NODE_PROPERTIES_UNKNOWN: Unchecked = "node-properties-unknown", "the node's configuration is unknown";
    /// A share group acknowledgement failed while its state was being written or during a leader change, or the
    /// response does not list its partition.
    REQUEST_OUTCOME_UNKNOWN: Unchecked = "request-outcome-unknown",
        "the response does not show whether the request took effect";
}

/// The result of a rule. `Ok` means that the rule ran to its end; violations are reported through the context.
pub type RuleResult<T = ()> = Result<T, Skip>;

/// Why a rule returned before it had checked its item.
#[derive(Clone, Copy, Debug)]
pub enum Skip {
    /// The rule does not apply.
    NotApplicable,
    /// The rule applies, but needs information that the model lacks. The check counts one unchecked item.
    Unchecked(Guarantee, Unknown),
}

/// The information that a rule needs and the model lacks. The `reasons!` above explain each case.
#[derive(Clone, Copy, Debug)]
pub enum Unknown {
    /// The contents of the log.
    LogContents,
    /// The state that a replica loaded from a corrupt file.
    StateFromCorruptFile,
    /// Which state the node used, because the state changed during the request.
    StateChangedDuringRequest,
    /// The state of a group or producer for which the coordinator has not written a record yet.
    UnwrittenState,
    /// Whether a transaction was committed or aborted.
    TransactionOutcome,
    /// The rebalance phase of a classic group.
    RebalancePhase,
    /// The contents of a fetch session.
    FetchSession,
    /// Which topic a message refers to.
    Topic,
    /// An earlier event that was not observed.
    EarlierEvent,
    /// The contents of a message or record that cannot be decoded.
    UndecodableMessage,
    /// The node's configuration.
    NodeConfig,
    /// The state of a duplicate broker that does not hold its node id.
    SupersededProcess,
    /// Whether a request took effect.
    RequestOutcome,
}

impl From<Unknown> for Reason {
    fn from(unknown: Unknown) -> Self {
        match unknown {
            Unknown::LogContents => LOG_CONTENT_UNKNOWN,
            Unknown::StateFromCorruptFile => STATE_FROM_CORRUPT_FILE,
            Unknown::StateChangedDuringRequest => CHANGED_DURING_REQUEST,
            Unknown::UnwrittenState => COORDINATOR_PARTITION_UNKNOWN,
            Unknown::TransactionOutcome => MARKER_UNKNOWN,
            Unknown::RebalancePhase => GROUP_PHASE_UNKNOWN,
            Unknown::FetchSession => FETCH_SESSION_UNKNOWN,
            Unknown::Topic => TOPIC_UNKNOWN,
            Unknown::EarlierEvent => EARLIER_STEP_UNKNOWN,
            Unknown::UndecodableMessage => UNDECODABLE,
            Unknown::NodeConfig => NODE_PROPERTIES_UNKNOWN,
            Unknown::SupersededProcess => SUPERSEDED,
            Unknown::RequestOutcome => REQUEST_OUTCOME_UNKNOWN,
        }
    }
}

/// Converts `None` into a [`Skip`].
pub trait OrSkip<T>: Sized {
    /// `None` means that the rule does not apply.
    fn or_not_applicable(self) -> RuleResult<T>;

    /// `None` means that the rule lacks information, so the check of `guarantee` counts an unchecked item.
    fn or_unchecked(self, guarantee: Guarantee, unknown: Unknown) -> RuleResult<T>;

    /// `None` means that a message or a record could not be decoded.
    fn or_undecodable(self) -> RuleResult<T> {
        self.or_unchecked(Guarantee::ValidAccepted, Unknown::UndecodableMessage)
    }
}

impl<T> OrSkip<T> for Option<T> {
    fn or_not_applicable(self) -> RuleResult<T> {
        self.ok_or(Skip::NotApplicable)
    }

    fn or_unchecked(self, guarantee: Guarantee, unknown: Unknown) -> RuleResult<T> {
        self.ok_or(Skip::Unchecked(guarantee, unknown))
    }
}

/// Unwraps the value that a record key has in a log. The item is unchecked if the log's contents are unknown (`None`),
/// and the rule does not apply if the key has no value (`Some(None)`).
pub(crate) fn stored_value<T>(guarantee: Guarantee, state: Option<Option<T>>) -> RuleResult<T> {
    state.or_unchecked(guarantee, Unknown::LogContents)?.or_not_applicable()
}

impl<'a> RuleContext<'a> {
    /// Counts an unchecked item if the rule lacked information. Returns the rule's value if the rule ran to its end.
    pub fn count_if_unchecked<T>(&self, result: RuleResult<T>) -> Option<T> {
        if let Err(Skip::Unchecked(guarantee, unknown)) = result {
            self.count_unchecked(guarantee, unknown);
        }
        result.ok()
    }

    /// Counts one item of a check as unchecked.
    pub(crate) fn count_unchecked(&self, guarantee: Guarantee, unknown: Unknown) {
        self.exempt(guarantee, Reason::from(unknown));
    }

    /// The node's configured timeouts and limits.
    pub fn limits(&self, guarantee: Guarantee) -> RuleResult<Limits> {
        self.node.limits.or_unchecked(guarantee, Unknown::NodeConfig)
    }

    /// All batches that leaders have written to the replica's partition, and the view of those that the replica has
    /// now.
    pub fn log_of(&self, guarantee: Guarantee, replica: &Replica) -> RuleResult<(&'a WrittenLog, LogView<'a>)> {
        let unknown =
            if replica.damage.has_misread_batches() { Unknown::StateFromCorruptFile } else { Unknown::LogContents };
        self.model.current_log_of(replica).or_unchecked(guarantee, unknown)
    }
}
