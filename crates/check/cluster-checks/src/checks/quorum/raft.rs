//! The rules for KRaft messages: a voter rejects stale epochs, and announces nothing that it has not persisted.

use std::time::Duration;

use collections::{SortedMap, StableSort};
use history::Seconds;
use protocol::messages::{
    BeginQuorumEpochRequest, EndQuorumEpochRequest, FetchRequest, FetchSnapshotRequest, VoteRequest,
};
use protocol::run_time::Time;
use protocol::topics::METADATA_TOPIC;
use protocol::{ApiKey, ErrorCode, LeaderEpoch, NodeId, Offset, Uuid};
use runtime::WireMessage;

use crate::display::{LabelledPair, ValueOr};
use crate::model::node::limits::millis;
use crate::model::node::voter::QuorumVote;
use crate::protocol_rule::context::{Guarantee, RuleContext, rules};
use crate::protocol_rule::exchange::Exchange;
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip};

rules! {
    /// Applies to Vote, BeginQuorumEpoch, EndQuorumEpoch, Fetch, FetchSnapshot. Checks the quorum epoch.
    STALE_QUORUM_EPOCH = "stale-refused/quorum-epoch",
        "a voter accepted a request with a stale quorum epoch", tags: [Quorum, Outside];
    /// Applies to the quorum APIs.
    VALID_QUORUM_EPOCH = "valid-accepted/quorum-epoch",
        "a voter returned FENCED_LEADER_EPOCH without having persisted a newer epoch", tags: [Quorum];
    /// Applies to Fetch, FetchSnapshot. Checks the voter's role.
    STALE_METADATA_FETCH = "stale-refused/metadata-fetch",
        "a node served the metadata log in an epoch that it does not lead";
    /// Applies to Vote, also a pre-vote. Checks the candidate's log.
    VOTE_FOR_OLDER_LOG = "stale-refused/vote-for-older-log",
        "a voter voted for a candidate whose log is less up to date than its own", tags: [Outside];
    /// Applies to Vote.
    VOTE = "committed-first/vote", "a voter granted a vote before persisting it in quorum-state", tags: [Outside];
    /// Applies to Fetch for the metadata log.
    QUORUM_HIGH_WATERMARK = "committed-first/quorum-high-watermark",
        "the quorum leader returned a high watermark that it had not reached", tags: [Quorum];
    /// Due as soon as records are available, or after `MaxWaitMs`.
    LATE_METADATA_FETCH = "answered-in-time/metadata-fetch",
        "a metadata log Fetch was still held after records arrived or MaxWaitMs passed";
    /// Applies to a voter's Fetch.
    VOTER_FETCH = "committed-first/voter-fetch",
        "a voter sent a fetch offset beyond the fsynced end of its metadata log", tags: [Outside];
    /// Applies to Vote and BeginQuorumEpoch requests.
    EARLY_QUORUM_EPOCH = "committed-first/quorum-epoch",
        "a voter announced a quorum epoch before persisting it in quorum-state", tags: [Quorum, Outside];
    /// Deadline for a quorum leader without a majority: 1.5 times `controller.quorum.fetch.timeout.ms`; twice that with
    /// more than three voters.
    CHECK_QUORUM = "answered-in-time/check-quorum",
        "the quorum leader did not resign after a majority of voters stopped fetching", tags: [Quorum];
}

/// The only partition of a quorum message. Skips the rule if there is none, as in a response with a top-level error.
macro_rules! first_partition {
    ($topics:expr) => {
        $topics.first().and_then(|topic| topic.partitions.first()).or_not_applicable()?
    };
}

/// Whether the Fetch is for the metadata log.
pub(crate) fn is_metadata_fetch(request: &FetchRequest) -> bool {
    request.topics.first().is_some_and(|topic| topic.topic_id == Uuid::METADATA_TOPIC || topic.topic == METADATA_TOPIC)
}

/// Checks a response to Vote, BeginQuorumEpoch, EndQuorumEpoch, FetchSnapshot or a metadata Fetch.
pub(crate) fn check_response(exchange: &Exchange<'_>) -> RuleResult {
    match exchange.request.frame.api {
        ApiKey::Vote => return check_vote(exchange),
        ApiKey::Fetch => return check_fetch(exchange),
        ApiKey::BeginQuorumEpoch => {
            let (request, response) = exchange.decode::<BeginQuorumEpochRequest>()?;
            check_epoch(
                exchange,
                first_partition!(request.topics).leader_epoch,
                first_partition!(response.topics).error_code,
            );
        }
        ApiKey::EndQuorumEpoch => {
            let (request, response) = exchange.decode::<EndQuorumEpochRequest>()?;
            check_epoch(
                exchange,
                first_partition!(request.topics).leader_epoch,
                first_partition!(response.topics).error_code,
            );
        }
        _ => {
            let (request, response) = exchange.decode::<FetchSnapshotRequest>()?;
            check_leader(
                exchange,
                first_partition!(request.topics).current_leader_epoch,
                first_partition!(response.topics).error_code,
            );
        }
    }
    Ok(())
}

/// How a violation describes a voter whose process has not read `quorum-state` yet.
const STATE_NOT_LOADED: &str = "not loaded its state";

/// Checks that the voter returns FENCED_LEADER_EPOCH exactly if it has persisted a newer epoch than the request's.
fn check_epoch(exchange: &Exchange<'_>, epoch: i32, code: i16) {
    let error = ErrorCode::from_code(code);
    let election = &exchange.node.voter.durable_vote;
    let is_newer_than_request = |known: &Option<QuorumVote>| known.is_some_and(|known| known.epoch.0 > epoch);
    let detail =
        format_args!("{error} for epoch {epoch}, while the voter has {}", ValueOr(*election.now(), STATE_NOT_LOADED));
    if error.is_ok() {
        exchange.require(!election.always_held(exchange.read_at, is_newer_than_request), STALE_QUORUM_EPOCH, detail);
    } else if error == ErrorCode::FencedLeaderEpoch {
        exchange.require(election.possibly_held(exchange.read_at, is_newer_than_request), VALID_QUORUM_EPOCH, detail);
    }
}

/// Like [`check_epoch`], and also checks that only the leader of the epoch serves the metadata log.
fn check_leader(exchange: &Exchange<'_>, epoch: i32, code: i16) {
    check_epoch(exchange, epoch, code);
    exchange.require(
        code != 0
            || exchange
                .node
                .voter
                .leader_epoch
                .possibly_held(exchange.read_at, |leads| *leads == Some(LeaderEpoch(epoch))),
        STALE_METADATA_FETCH,
        format_args!(
            "requested epoch {epoch}; epoch led by this node: {}",
            ValueOr(*exchange.node.voter.leader_epoch.now(), "none")
        ),
    );
}

fn check_vote(exchange: &Exchange<'_>) -> RuleResult {
    let (request, response) = exchange.decode::<VoteRequest>()?;
    let requested = first_partition!(request.topics);
    let result = first_partition!(response.topics);
    check_epoch(exchange, requested.replica_epoch, result.error_code);
    if !result.vote_granted {
        return Err(Skip::NotApplicable);
    }

    let voter = &exchange.node.voter;
    let candidate = (LeaderEpoch(requested.last_offset_epoch), Offset(requested.last_offset));
    let vote = Some(QuorumVote { epoch: LeaderEpoch(requested.replica_epoch), voted: NodeId(requested.replica_id) });
    let describe_log = |position: (LeaderEpoch, Offset)| LabelledPair(["last epoch", "end"], position);

    // A voter may grant the same vote again, even if its log has grown since.
    let is_repeated = !requested.pre_vote && voter.durable_vote.at(exchange.read_at) == Some(&vote);
    exchange.require(
        is_repeated || voter.last_append.possibly_held(exchange.read_at, |own| own.is_none_or(|own| own <= candidate)),
        VOTE_FOR_OLDER_LOG,
        format_args!(
            "the candidate has {}; the voter has {}",
            describe_log(candidate),
            ValueOr(voter.last_append.now().map(describe_log), "appended nothing")
        ),
    );
    exchange.require(
        requested.pre_vote || voter.durable_vote.possibly_held(exchange.read_at, |election| *election == vote),
        VOTE,
        format_args!(
            "{}, while its disk has {}",
            ValueOr(vote, "no vote"),
            ValueOr(*voter.durable_vote.now(), STATE_NOT_LOADED)
        ),
    );
    Ok(())
}

fn check_fetch(exchange: &Exchange<'_>) -> RuleResult {
    let (request, response) = exchange.decode::<FetchRequest>()?;
    let requested = first_partition!(request.topics);
    let data = first_partition!(response.responses);
    let voter = &exchange.node.voter;
    check_leader(exchange, requested.current_leader_epoch, data.error_code);
    exchange.require(
        data.high_watermark <= voter.high_watermark.now().0,
        QUORUM_HIGH_WATERMARK,
        format_args!("got {}, expected {}", data.high_watermark, voter.high_watermark.now()),
    );

    let has_records_since = voter.end.holds_since(exchange.unblocked_at, |end| end.0 > requested.fetch_offset);
    let (since, bound) =
        has_records_since.map_or((exchange.unblocked_at, millis(request.max_wait_ms)), |at| (at, Duration::ZERO));
    exchange.require_within(since, bound, LATE_METADATA_FETCH, format_args!("at offset {}", requested.fetch_offset));
    Ok(())
}

/// Checks that a Vote, BeginQuorumEpoch or metadata Fetch request announces only what its sender has persisted.
pub(crate) fn check_request(context: &RuleContext<'_>, request: &WireMessage) -> RuleResult {
    let voter = &context.node.voter;
    let epoch = match request.frame.api {
        ApiKey::Vote => first_partition!(request.decode::<VoteRequest>().or_undecodable()?.topics).replica_epoch,
        ApiKey::BeginQuorumEpoch => {
            first_partition!(request.decode::<BeginQuorumEpochRequest>().or_undecodable()?.topics).leader_epoch
        }
        _ => {
            let requested = first_partition!(request.decode::<FetchRequest>().or_undecodable()?.topics);

            // A request of an earlier epoch may have waited for its connection while the log was truncated.
            let is_current_epoch =
                voter.durable_vote.now().is_some_and(|it| it.epoch.0 == requested.current_leader_epoch);
            if is_current_epoch && context.model.voters.configured.contains_key(&context.node.id) {
                context.require(
                    voter.durable_end.possibly_held(voter.durable_vote.since(), |end| end.0 >= requested.fetch_offset),
                    VOTER_FETCH,
                    format_args!(
                        "offset {}; its log is durable below {}",
                        requested.fetch_offset,
                        voter.durable_end.now()
                    ),
                );
            }
            return Ok(());
        }
    };

    context.require(
        voter.durable_vote.now().is_none_or(|election| election.epoch.0 >= epoch),
        EARLY_QUORUM_EPOCH,
        format_args!("epoch {epoch}, while its disk has {}", ValueOr(*voter.durable_vote.now(), STATE_NOT_LOADED)),
    );
    Ok(())
}

/// When each leader last read a fetch from each other node, keyed by leader and fetcher.
#[derive(Default)]
pub struct FetchTimes(SortedMap<(NodeId, NodeId), Time>);

impl FetchTimes {
    pub fn record_fetch(&mut self, leader: NodeId, fetcher: NodeId, now: Time) {
        self.0.insert((leader, fetcher), now);
    }

    /// Checks that a leader resigns when no majority fetches from it (CheckQuorum).
    ///
    /// The leader's timer runs for 1.5 fetch timeouts. It restarts whenever a majority has fetched since the last
    /// restart. If the majority needs several followers, some of their fetches may count towards one more restart, so
    /// the deadline is then two timer periods.
    pub(crate) fn check_leader_resigns(&self, context: &RuleContext<'_>) -> RuleResult {
        let leads = &context.node.voter.leader_epoch;
        let epoch = leads.now().or_not_applicable()?;
        let voters = context.model.voters.voters_seen_by(context.node.id);
        let adopted_at = context.model.voters.adopted_at.get(&context.node.id).copied().unwrap_or(Time::ZERO);
        let counted_since = leads.since().max(adopted_at);

        // Find the last time at which enough other voters had fetched to form a majority.
        let others = voters.keys().filter(|voter| **voter != context.node.id);
        let last_fetch_at =
            |voter: &NodeId| self.0.get(&(context.node.id, *voter)).copied().unwrap_or(Time::ZERO).max(counted_since);
        let mut fetches: Vec<Time> = others.map(last_fetch_at).collect();
        fetches.stable_sort();
        let needed_fetchers = voters.len() / 2 + usize::from(!voters.contains_key(&context.node.id));
        let since = *fetches.get(fetches.len().saturating_sub(needed_fetchers)).or_not_applicable()?;

        let timeout = context.limits(Guarantee::AnsweredInTime)?.quorum_fetch_timeout * 3 / 2;
        context.require_within(
            since,
            if needed_fetchers > 1 { 2 * timeout } else { timeout },
            CHECK_QUORUM,
            format_args!("in epoch {epoch}, no majority has fetched since {}", Seconds(since.0)),
        );
        Ok(())
    }
}
