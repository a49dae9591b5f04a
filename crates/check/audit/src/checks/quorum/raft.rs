//! The messages of KRaft: old epochs are refused, and nothing is guaranteed before it is durable.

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

use crate::checks::requests::exchange::Exchange;
use crate::checks::requests::judge::{Guarantee, Judge, rules};
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip};
use crate::model::node::limits::millis;
use crate::model::node::voter::Election;
use crate::words::{Both, Or};

rules! {
    /// Applies to Vote, BeginQuorumEpoch, EndQuorumEpoch, Fetch, FetchSnapshot. Checks the quorum epoch.
    STALE_QUORUM_EPOCH = "stale-refused/quorum-epoch",
        "a voter accepted a request with a stale quorum epoch", tags: [Quorum];
    /// Applies to the quorum APIs.
    VALID_QUORUM_EPOCH = "valid-accepted/quorum-epoch",
        "a voter returned FENCED_LEADER_EPOCH without having persisted a newer epoch", tags: [Quorum];
    /// Applies to Fetch, FetchSnapshot. Checks the voter's role.
    STALE_METADATA_FETCH = "stale-refused/metadata-fetch",
        "a node served the metadata log in an epoch that it does not lead";
    /// Applies to Vote, also a pre-vote. Checks the candidate's log.
    VOTE_FOR_OLDER_LOG = "stale-refused/vote-for-older-log",
        "a voter voted for a candidate whose log is less up to date than its own";
    /// Applies to Vote.
    VOTE = "committed-first/vote", "a voter granted a vote before persisting it in quorum-state";
    /// Applies to Fetch for the metadata log.
    QUORUM_HIGH_WATERMARK = "committed-first/quorum-high-watermark",
        "the quorum leader returned a high watermark that it had not reached", tags: [Quorum];
    /// Due as soon as records are available, or after `MaxWaitMs`.
    LATE_METADATA_FETCH = "answered-in-time/metadata-fetch",
        "a metadata log Fetch was still held after records arrived or MaxWaitMs passed";
    /// Applies to a voter's Fetch.
    VOTER_FETCH = "committed-first/voter-fetch",
        "a voter sent a fetch offset beyond the fsynced end of its metadata log";
    /// Applies to Vote and BeginQuorumEpoch requests.
    EARLY_QUORUM_EPOCH = "committed-first/quorum-epoch",
        "a voter announced a quorum epoch before persisting it in quorum-state", tags: [Quorum];
    /// Deadline for a quorum leader without a majority: 1.5 times `controller.quorum.fetch.timeout.ms`; twice that with
    /// more than three voters.
    CHECK_QUORUM = "answered-in-time/check-quorum",
        "the quorum leader did not resign after a majority of voters stopped fetching", tags: [Quorum];
}

/// The first partition of a message, which is the only one in the quorum. One that is refused as a whole has none.
macro_rules! only {
    ($topics:expr) => {
        $topics.first().and_then(|topic| topic.partitions.first()).or_no_item()?
    };
}

pub fn is_of_quorum(request: &FetchRequest) -> bool {
    request.topics.first().is_some_and(|topic| topic.topic_id == Uuid::METADATA_TOPIC || topic.topic == METADATA_TOPIC)
}

/// Checks a response of the quorum.
pub fn answered(x: &Exchange<'_>) -> Ruling {
    match x.request.frame.api {
        ApiKey::Vote => return vote(x),
        ApiKey::Fetch => return fetch(x),
        ApiKey::BeginQuorumEpoch => {
            let (request, response) = x.decode::<BeginQuorumEpochRequest>()?;
            check_epoch(x, only!(request.topics).leader_epoch, only!(response.topics).error_code);
        }
        ApiKey::EndQuorumEpoch => {
            let (request, response) = x.decode::<EndQuorumEpochRequest>()?;
            check_epoch(x, only!(request.topics).leader_epoch, only!(response.topics).error_code);
        }
        _ => {
            let (request, response) = x.decode::<FetchSnapshotRequest>()?;
            check_leader(x, only!(request.topics).current_leader_epoch, only!(response.topics).error_code);
        }
    }
    Ok(())
}

/// What a voter has until its process has read `quorum-state`.
const UNREAD: &str = "not loaded its state";

fn check_epoch(x: &Exchange<'_>, epoch: i32, code: i16) {
    let error = ErrorCode::from_code(code);
    let election = &x.node.voter.election;
    let is_old = |known: &Option<Election>| known.is_some_and(|known| known.epoch.0 > epoch);
    let detail = format_args!("{error} for epoch {epoch}, while the voter has {}", Or(*election.now(), UNREAD));
    if error.is_ok() {
        x.require(!election.always(x.read_at, is_old), STALE_QUORUM_EPOCH, detail);
    } else if error == ErrorCode::FencedLeaderEpoch {
        x.require(election.ever(x.read_at, is_old), VALID_QUORUM_EPOCH, detail);
    }
}

fn check_leader(x: &Exchange<'_>, epoch: i32, code: i16) {
    check_epoch(x, epoch, code);
    x.require(
        code != 0 || x.node.voter.leads.ever(x.read_at, |leads| *leads == Some(LeaderEpoch(epoch))),
        STALE_METADATA_FETCH,
        format_args!("requested epoch {epoch}; epoch led by this node: {}", Or(*x.node.voter.leads.now(), "none")),
    );
}

fn vote(x: &Exchange<'_>) -> Ruling {
    let (request, response) = x.decode::<VoteRequest>()?;
    let asked = only!(request.topics);
    let result = only!(response.topics);
    check_epoch(x, asked.replica_epoch, result.error_code);
    if !result.vote_granted {
        return Err(Skip::NoItem);
    }
    let voter = &x.node.voter;
    let candidate = (LeaderEpoch(asked.last_offset_epoch), Offset(asked.last_offset));
    let vote = Some(Election { epoch: LeaderEpoch(asked.replica_epoch), voted: NodeId(asked.replica_id) });
    let last = |last: (LeaderEpoch, Offset)| Both(["last epoch", "end"], last);
    let is_repeated = !asked.pre_vote && voter.election.at(x.read_at) == Some(&vote);
    x.require(
        is_repeated || voter.last.ever(x.read_at, |own| own.is_none_or(|own| own <= candidate)),
        VOTE_FOR_OLDER_LOG,
        format_args!(
            "the candidate has {}; the voter has {}",
            last(candidate),
            Or(voter.last.now().map(last), "appended nothing")
        ),
    );
    x.require(
        asked.pre_vote || voter.election.ever(x.read_at, |election| *election == vote),
        VOTE,
        format_args!("{}, while its disk has {}", Or(vote, "no vote"), Or(*voter.election.now(), UNREAD)),
    );
    Ok(())
}

fn fetch(x: &Exchange<'_>) -> Ruling {
    let (request, response) = x.decode::<FetchRequest>()?;
    let asked = only!(request.topics);
    let data = only!(response.responses);
    let voter = &x.node.voter;
    check_leader(x, asked.current_leader_epoch, data.error_code);
    x.require(
        data.high_watermark <= voter.high_watermark.now().0,
        QUORUM_HIGH_WATERMARK,
        format_args!("got {}, expected {}", data.high_watermark, voter.high_watermark.now()),
    );
    let has_records_since = voter.end.holds_since(x.free_at, |end| end.0 > asked.fetch_offset);
    let (since, bound) = has_records_since.map_or((x.free_at, millis(request.max_wait_ms)), |at| (at, Duration::ZERO));
    x.within(since, bound, LATE_METADATA_FETCH, format_args!("at offset {}", asked.fetch_offset));
    Ok(())
}

/// Checks a request that a node writes.
pub fn written(judge: &Judge<'_>, request: &WireMessage) -> Ruling {
    let voter = &judge.node.voter;
    let epoch = match request.frame.api {
        ApiKey::Vote => only!(request.decode::<VoteRequest>().or_undecoded()?.topics).replica_epoch,
        ApiKey::BeginQuorumEpoch => {
            only!(request.decode::<BeginQuorumEpochRequest>().or_undecoded()?.topics).leader_epoch
        }
        _ => {
            let asked = only!(request.decode::<FetchRequest>().or_undecoded()?.topics);
            // The request may have waited for its connection while the log was cut.
            let is_present = voter.election.now().is_some_and(|it| it.epoch.0 == asked.current_leader_epoch);
            if is_present && judge.model.voters.configured.contains_key(&judge.node.id) {
                judge.require(
                    voter.durable.ever(voter.election.since(), |end| end.0 >= asked.fetch_offset),
                    VOTER_FETCH,
                    format_args!("offset {}; its log is durable below {}", asked.fetch_offset, voter.durable.now()),
                );
            }
            return Ok(());
        }
    };
    judge.require(
        voter.election.now().is_none_or(|election| election.epoch.0 >= epoch),
        EARLY_QUORUM_EPOCH,
        format_args!("epoch {epoch}, while its disk has {}", Or(*voter.election.now(), UNREAD)),
    );
    Ok(())
}

/// When each node last read a fetch of each other one.
#[derive(Default)]
pub struct Contacts(SortedMap<(NodeId, NodeId), Time>);

impl Contacts {
    pub fn fetched(&mut self, at: NodeId, by: NodeId, now: Time) {
        self.0.insert((at, by), now);
    }

    /// Checks that a leader resigns when no majority fetches. Its timer of one and a half fetch timeouts begins again
    /// whenever a majority has fetched since the last time, so the last but one may have begun before that.
    pub fn tick(&self, judge: &Judge<'_>) -> Ruling {
        let leads = &judge.node.voter.leads;
        let epoch = leads.now().or_no_item()?;
        let voters = judge.model.voters.of(judge.node.id);
        let adopted_at = judge.model.voters.adopted_at.get(&judge.node.id).copied().unwrap_or(Time::ZERO);
        let counted_since = leads.since().max(adopted_at);
        let others = voters.keys().filter(|voter| **voter != judge.node.id);
        let last =
            |voter: &NodeId| self.0.get(&(judge.node.id, *voter)).copied().unwrap_or(Time::ZERO).max(counted_since);
        let mut fetches: Vec<Time> = others.map(last).collect();
        fetches.stable_sort();
        let needed = voters.len() / 2 + usize::from(!voters.contains_key(&judge.node.id));
        let since = *fetches.get(fetches.len().saturating_sub(needed)).or_no_item()?;
        let timeout = judge.limits(Guarantee::Prompt)?.quorum_fetch * 3 / 2;
        judge.within(
            since,
            if needed > 1 { 2 * timeout } else { timeout },
            CHECK_QUORUM,
            format_args!("in epoch {epoch}, no majority has fetched since {}", Seconds(since.0)),
        );
        Ok(())
    }
}
