//! A voter stays with its leader for as long as that answers.

use std::collections::BTreeMap;

use history::Seconds;
use protocol::messages::{
    EndQuorumEpochRequest, FetchRequest, FetchResponse, FetchSnapshotRequest, FetchSnapshotResponse,
};
use protocol::run_time::Time;
use protocol::{ApiKey, LeaderEpoch, NodeId};
use runtime::WireMessage;
use runtime::observation::QuorumRole;

use crate::event::MessageTimes;
use crate::rules::judge::{Judge, Promise};
use crate::rules::quorum::raft::is_of_quorum;
use crate::rules::ruling::{OrSkip, Ruling, Skip};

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
pub struct Followers(BTreeMap<NodeId, Follower>);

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
            Promise::Valid,
            judge.has_passed(heard_at, judge.limits(Promise::Valid)?.quorum_fetch),
            "a voter gave up its leader before its fetch timeout",
            format_args!("the leader had last answered it at {}", Seconds(heard_at.0)),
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

    pub fn response_read(&mut self, judge: &Judge<'_>, response: &WireMessage) -> Option<()> {
        let follower = self.0.get_mut(&judge.node.id)?;
        let request = response.request.as_ref()?;
        // The node may have given up an older request.
        let since = follower.since.max(judge.now - judge.node.limits?.quorum_fetch);
        if request.written_at() >= since && served_epoch(request, response)? == follower.epoch.0 {
            follower.read_at = Some(judge.now);
        }
        Some(())
    }
}

/// The quorum epoch of a request whose response has no error.
fn served_epoch(request: &WireMessage, response: &WireMessage) -> Option<i32> {
    if request.frame.api == ApiKey::FetchSnapshot {
        let asked = request.decode::<FetchSnapshotRequest>()?.topics.first()?.partitions.first()?;
        let result = response.decode::<FetchSnapshotResponse>()?.topics.first()?.partitions.first()?;
        return (result.error_code == 0).then_some(asked.current_leader_epoch);
    }
    let request = request.decode::<FetchRequest>().filter(|request| is_of_quorum(request))?;
    let asked = request.topics.first()?.partitions.first()?;
    let result = response.decode::<FetchResponse>()?.responses.first()?.partitions.first()?;
    (result.error_code == 0).then_some(asked.current_leader_epoch)
}
