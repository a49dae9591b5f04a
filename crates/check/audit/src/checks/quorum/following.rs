//! A voter stays with its leader for as long as that answers.

use collections::SortedMap;
use history::Seconds;
use protocol::messages::{
    EndQuorumEpochRequest, FetchRequest, FetchResponse, FetchSnapshotRequest, FetchSnapshotResponse,
};
use protocol::run_time::Time;
use protocol::{ApiKey, ErrorCode, LeaderEpoch, NodeId};
use runtime::WireMessage;
use runtime::observation::QuorumRole;

use crate::checks::quorum::raft::is_of_quorum;
use crate::checks::requests::judge::{Guarantee, Judge, rules};
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip, Unknown};
use crate::event::MessageTimes;

rules! {
    /// Each successful response from the leader restarts the follower's `controller.quorum.fetch.timeout.ms`, unless an
    /// EndQuorumEpoch arrives for that epoch or a later one.
    LEADER_GIVEN_UP = "valid-accepted/leader-given-up",
        "a voter abandoned the quorum leader before controller.quorum.fetch.timeout.ms", tags: [Quorum];
    /// Applies to responses to a quorum follower.
    REFUSED_AND_SERVED = "valid-accepted/refused-and-served",
        "a quorum response has a top-level error but reports success for its partition", tags: [Quorum];
}

check::reasons! {
    /// The request is older than the voter's role as a follower, or than the fetch timeout by the voter's own clock.
    /// The previous response still counts.
    GIVEN_UP: Unchecked = "voter-request-abandoned",
        "the voter may have abandoned the request before the response arrived";
}

/// A node that follows in one epoch.
struct Follower {
    epoch: LeaderEpoch,
    since: Time,
    /// When it last read a response of its leader without an error.
    read_at: Option<Time>,
    /// The same, of the responses behind which it has sent a request. It has acted on those.
    heard_at: Option<Time>,
}

#[derive(Default)]
pub struct Followers(SortedMap<NodeId, Follower>);

impl Followers {
    pub fn entered(&mut self, judge: &Judge<'_>, role: QuorumRole, epoch: LeaderEpoch) -> Ruling {
        let before = self.0.remove(&judge.node.id);
        if role == QuorumRole::Follower {
            self.0.insert(judge.node.id, Follower { epoch, since: judge.now, read_at: None, heard_at: None });
        }
        if role != QuorumRole::Prospective {
            return Err(Skip::NoItem);
        }
        let heard_at = before.and_then(|follower| follower.heard_at).or_no_item()?;
        judge.require(
            judge.has_passed(heard_at, judge.limits(Guarantee::Valid)?.quorum_fetch),
            LEADER_GIVEN_UP,
            format_args!("the leader's last response arrived at {}", Seconds(heard_at.0)),
        );
        Ok(())
    }

    pub fn process_ended(&mut self, node: NodeId) {
        self.0.remove(&node);
    }

    /// The node reads that an epoch ends. It need not wait for its timeout, unless that epoch is older than its own.
    pub fn told_of_end(&mut self, node: NodeId, request: &EndQuorumEpochRequest) {
        let mut ended = request.topics.iter().flat_map(|topic| &topic.partitions);
        if self.0.get(&node).is_some_and(|follower| ended.any(|it| it.leader_epoch >= follower.epoch.0)) {
            self.0.remove(&node);
        }
    }

    /// The node writes a Fetch of the metadata log, or a FetchSnapshot.
    pub fn fetches(&mut self, node: NodeId) {
        if let Some(follower) = self.0.get_mut(&node) {
            follower.heard_at = follower.read_at;
        }
    }

    pub fn response_read(&mut self, judge: &Judge<'_>, response: &WireMessage) -> Ruling {
        let follower = self.0.get_mut(&judge.node.id).or_no_item()?;
        let request = response.request.as_ref().or_undecoded()?;
        let epoch = served_epoch(judge, request, response)?;
        if epoch != follower.epoch.0 {
            return Err(Skip::NoItem);
        }
        let timeout = judge.limits(Guarantee::Valid)?.quorum_fetch;
        let written_at = request.written_at();
        let has_timed_out =
            written_at + timeout < judge.now && judge.shown(written_at) + timeout < judge.shown(judge.now);
        if written_at >= follower.since && !has_timed_out {
            follower.read_at = Some(judge.now);
        } else if judge.model.voters.configured.contains_key(&judge.node.id) {
            judge.exempt(Guarantee::Valid, GIVEN_UP);
        }
        Ok(())
    }
}

/// The quorum epoch of a request whose response has no error.
fn served_epoch(judge: &Judge<'_>, request: &WireMessage, response: &WireMessage) -> Ruling<i32> {
    let Served { epoch, error, partition_error } = Served::of(request, response)?;
    if error != 0 {
        judge.require(
            partition_error != Some(0),
            REFUSED_AND_SERVED,
            format_args!("the top-level error is {}", ErrorCode::from_code(error)),
        );
        return Err(Skip::NoItem);
    }
    if partition_error.or_unchecked(Guarantee::Valid, Unknown::Topic)? != 0 {
        return Err(Skip::NoItem);
    }
    epoch.or_unchecked(Guarantee::Valid, Unknown::Topic)
}

/// A Fetch of the metadata log or a FetchSnapshot, with its response. A field is `None` if no partition is named.
struct Served {
    epoch: Option<i32>,
    error: i16,
    partition_error: Option<i16>,
}

impl Served {
    fn of(request: &WireMessage, response: &WireMessage) -> Ruling<Self> {
        if request.frame.api == ApiKey::FetchSnapshot {
            let request: &FetchSnapshotRequest = request.decode().or_undecoded()?;
            let response: &FetchSnapshotResponse = response.decode().or_undecoded()?;
            let asked = request.topics.iter().flat_map(|topic| &topic.partitions).next();
            let result = response.topics.iter().flat_map(|topic| &topic.partitions).next();
            return Ok(Self {
                epoch: asked.map(|partition| partition.current_leader_epoch),
                error: response.error_code,
                partition_error: result.map(|partition| partition.error_code),
            });
        }
        let request: &FetchRequest = request.decode().or_undecoded()?;
        if !is_of_quorum(request) {
            return Err(Skip::NoItem);
        }
        let response: &FetchResponse = response.decode().or_undecoded()?;
        let asked = request.topics.iter().flat_map(|topic| &topic.partitions).next();
        let result = response.responses.iter().flat_map(|topic| &topic.partitions).next();
        Ok(Self {
            epoch: asked.map(|partition| partition.current_leader_epoch),
            error: response.error_code,
            partition_error: result.map(|partition| partition.error_code),
        })
    }
}
