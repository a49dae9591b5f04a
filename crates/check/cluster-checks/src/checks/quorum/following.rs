//! A voter must keep following its leader for as long as the leader answers its fetches.

use collections::SortedMap;
use history::Seconds;
use protocol::messages::{
    EndQuorumEpochRequest, FetchRequest, FetchResponse, FetchSnapshotRequest, FetchSnapshotResponse,
};
use protocol::run_time::Time;
use protocol::{ApiKey, ErrorCode, LeaderEpoch, NodeId};
use runtime::WireMessage;
use runtime::observation::QuorumRole;

use crate::checks::quorum::raft::is_metadata_fetch;
use crate::event::MessageTimes;
use crate::protocol_rule::context::{Guarantee, RuleContext, rules};
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip, Unknown};

rules! {
    /// Each successful response from the leader restarts the follower's `controller.quorum.fetch.timeout.ms`, unless an
    /// EndQuorumEpoch arrives for that epoch or a later one.
    LEADER_ABANDONED = "valid-accepted/leader-given-up",
        "a voter abandoned the quorum leader before controller.quorum.fetch.timeout.ms", tags: [Quorum];
    /// Applies to responses to a quorum follower.
    ERROR_WITH_SUCCESS = "valid-accepted/refused-and-served",
        "a quorum response has a top-level error but reports success for its partition", tags: [Quorum];
}

history_checks::reasons! {
    /// Covers a response whose request was sent before the voter became a follower, or longer ago than the fetch
    /// timeout by the voter's own clock. The fetch timeout then still counts from the previous response.
    REQUEST_ABANDONED: Unchecked = "voter-request-abandoned",
        "the voter may have abandoned the request before the response arrived";
}

/// A node that is a follower in one quorum epoch.
struct Follower {
    epoch: LeaderEpoch,
    since: Time,
    /// When the follower last read a successful response from its leader.
    response_read_at: Option<Time>,
    /// Like `response_read_at`, but only for a response after which the follower has sent another request. That proves
    /// that the follower has handled the response.
    response_handled_at: Option<Time>,
}

#[derive(Default)]
pub struct Followers(SortedMap<NodeId, Follower>);

impl Followers {
    /// Records a node's new quorum role. Checks that a follower becomes Prospective only after the fetch timeout.
    pub(crate) fn check_role_change(
        &mut self,
        context: &RuleContext<'_>,
        role: QuorumRole,
        epoch: LeaderEpoch,
    ) -> RuleResult {
        let before = self.0.remove(&context.node.id);
        if role == QuorumRole::Follower {
            self.0.insert(
                context.node.id,
                Follower { epoch, since: context.now, response_read_at: None, response_handled_at: None },
            );
        }
        if role != QuorumRole::Prospective {
            return Err(Skip::NotApplicable);
        }

        let response_handled_at = before.and_then(|follower| follower.response_handled_at).or_not_applicable()?;
        context.require(
            context
                .may_have_expired(response_handled_at, context.limits(Guarantee::ValidAccepted)?.quorum_fetch_timeout),
            LEADER_ABANDONED,
            format_args!("the leader's last response arrived at {}", Seconds(response_handled_at.0)),
        );
        Ok(())
    }

    pub(crate) fn forget_node(&mut self, node: NodeId) {
        self.0.remove(&node);
    }

    /// The node has read an EndQuorumEpoch request. Unless that is for an older epoch than its own, the node may start
    /// an election without waiting for the fetch timeout.
    pub(crate) fn record_end_quorum_epoch(&mut self, node: NodeId, request: &EndQuorumEpochRequest) {
        let mut ended = request.topics.iter().flat_map(|topic| &topic.partitions);
        if self.0.get(&node).is_some_and(|follower| ended.any(|it| it.leader_epoch >= follower.epoch.0)) {
            self.0.remove(&node);
        }
    }

    /// The node has sent a Fetch for the metadata log, or a FetchSnapshot.
    pub(crate) fn record_fetch_sent(&mut self, node: NodeId) {
        if let Some(follower) = self.0.get_mut(&node) {
            follower.response_handled_at = follower.response_read_at;
        }
    }

    /// Records a response to a follower's Fetch or FetchSnapshot. A successful response restarts the fetch timeout.
    pub fn record_response(&mut self, context: &RuleContext<'_>, response: &WireMessage) -> RuleResult {
        let follower = self.0.get_mut(&context.node.id).or_not_applicable()?;
        let request = response.request.as_ref().or_undecodable()?;
        let epoch = epoch_of_successful_fetch(context, request, response)?;
        if epoch != follower.epoch.0 {
            return Err(Skip::NotApplicable);
        }

        let timeout = context.limits(Guarantee::ValidAccepted)?.quorum_fetch_timeout;
        let written_at = request.written_at();
        let has_timed_out = written_at + timeout < context.now
            && context.monotonic_time_at(written_at) + timeout < context.monotonic_time_at(context.now);
        if written_at >= follower.since && !has_timed_out {
            follower.response_read_at = Some(context.now);
        } else if context.model.voters.configured.contains_key(&context.node.id) {
            context.exempt(Guarantee::ValidAccepted, REQUEST_ABANDONED);
        }
        Ok(())
    }
}

/// The quorum epoch in the request. The rule is skipped if the response has an error.
fn epoch_of_successful_fetch(
    context: &RuleContext<'_>,
    request: &WireMessage,
    response: &WireMessage,
) -> RuleResult<i32> {
    let FetchOutcome { epoch, error, partition_error } = FetchOutcome::of(request, response)?;
    if error != 0 {
        context.require(
            partition_error != Some(0),
            ERROR_WITH_SUCCESS,
            format_args!("the top-level error is {}", ErrorCode::from_code(error)),
        );
        return Err(Skip::NotApplicable);
    }
    if partition_error.or_unchecked(Guarantee::ValidAccepted, Unknown::Topic)? != 0 {
        return Err(Skip::NotApplicable);
    }
    epoch.or_unchecked(Guarantee::ValidAccepted, Unknown::Topic)
}

/// The request's epoch and the response's error codes, for a metadata Fetch or a FetchSnapshot. A field is `None` if
/// the message has no partition.
struct FetchOutcome {
    epoch: Option<i32>,
    error: i16,
    partition_error: Option<i16>,
}

impl FetchOutcome {
    fn of(request: &WireMessage, response: &WireMessage) -> RuleResult<Self> {
        if request.frame.api == ApiKey::FetchSnapshot {
            let request: &FetchSnapshotRequest = request.decode().or_undecodable()?;
            let response: &FetchSnapshotResponse = response.decode().or_undecodable()?;
            let requested = request.topics.iter().flat_map(|topic| &topic.partitions).next();
            let result = response.topics.iter().flat_map(|topic| &topic.partitions).next();
            return Ok(Self {
                epoch: requested.map(|partition| partition.current_leader_epoch),
                error: response.error_code,
                partition_error: result.map(|partition| partition.error_code),
            });
        }
        let request: &FetchRequest = request.decode().or_undecodable()?;
        if !is_metadata_fetch(request) {
            return Err(Skip::NotApplicable);
        }
        let response: &FetchResponse = response.decode().or_undecodable()?;
        let requested = request.topics.iter().flat_map(|topic| &topic.partitions).next();
        let result = response.responses.iter().flat_map(|topic| &topic.partitions).next();
        Ok(Self {
            epoch: requested.map(|partition| partition.current_leader_epoch),
            error: response.error_code,
            partition_error: result.map(|partition| partition.error_code),
        })
    }
}
