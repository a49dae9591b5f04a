//! The roles of a node (Kafka's quorum states), and the data that it keeps in each.

pub mod leader;

use std::time::Duration;

use collections::SortedSet;
use log::SnapshotId;
use protocol::{Monotonic, NodeId, Offset};

use self::leader::Leader;

/// A role without its data.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum RoleName {
    /// Is not following a leader. It knows the epoch, and may have voted in it.
    Unattached,
    /// Asks the voters for pre-votes, without starting a new epoch (KIP-996).
    Prospective,
    /// Has started a new epoch and asks the voters to elect it.
    Candidate,
    /// Leads the epoch.
    Leader,
    /// Replicates the leader's log.
    Follower,
    /// Was the leader of this epoch and has stepped down.
    Resigned,
}

#[derive(Debug)]
pub(crate) enum Role {
    Unattached(Unattached),
    Prospective(Prospective),
    Candidate(Candidate),
    Leader(Box<Leader>),
    Follower(Follower),
    Resigned(Resigned),
}

impl Role {
    pub(crate) fn name(&self) -> RoleName {
        match self {
            Self::Unattached(_) => RoleName::Unattached,
            Self::Prospective(_) => RoleName::Prospective,
            Self::Candidate(_) => RoleName::Candidate,
            Self::Leader(_) => RoleName::Leader,
            Self::Follower(_) => RoleName::Follower,
            Self::Resigned(_) => RoleName::Resigned,
        }
    }

    /// The role's next deadline. Request backoffs are tracked separately, in `Peers`.
    pub(crate) fn deadline(&self, now: Monotonic) -> Option<Monotonic> {
        match self {
            Self::Unattached(role) => role.deadline,
            Self::Prospective(role) => Some(role.yield_until.map_or(role.deadline, |until| until.min(role.deadline))),
            Self::Candidate(role) => Some(role.deadline),
            Self::Leader(role) => role.deadline(now),
            Self::Follower(role) => role.deadline,
            Self::Resigned(role) => role.deadline,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Unattached {
    /// When a voter becomes Prospective. An observer has no deadline.
    pub(crate) deadline: Option<Monotonic>,
}

#[derive(Clone, Debug)]
pub(crate) struct Prospective {
    pub(crate) tally: Tally,
    /// When this round of pre-votes times out.
    pub(crate) deadline: Monotonic,
    /// The time until which this node does not become a candidate, so that another prospective voter can go first.
    pub(crate) yield_until: Option<Monotonic>,
}

#[derive(Clone, Debug)]
pub(crate) struct Candidate {
    pub(crate) tally: Tally,
    /// When the election times out.
    pub(crate) deadline: Monotonic,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Follower {
    /// When a voter's fetch timeout expires. Every valid response from the leader resets it. An observer has no
    /// deadline.
    pub(crate) deadline: Option<Monotonic>,
    /// The backoff that `deadline` was set from, if the leader has resigned with EndQuorumEpoch.
    pub(crate) election_backoff: Option<Duration>,
    /// Whether a fetch from the leader has succeeded. If so, the node rejects pre-votes (KIP-996).
    pub(crate) has_fetched: bool,
    /// The high watermark in the leader's last response. It is applied once the fetched records are written.
    pub(crate) leader_high_watermark: Option<Offset>,
    /// The snapshot that the node is fetching instead of records, if any.
    pub(crate) download: Option<Download>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Download {
    pub(crate) snapshot: SnapshotId,
    /// The byte position of the next chunk.
    pub(crate) position: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Resigned {
    /// When the node moves on to the next epoch, or `None` during shutdown.
    pub(crate) deadline: Option<Monotonic>,
    /// The voters that have responded to EndQuorumEpoch.
    pub(crate) acknowledged: SortedSet<NodeId>,
    /// The voters whose connection failed at the last attempt.
    pub(crate) unreachable_voters: SortedSet<NodeId>,
    /// The other voters, longest log first. The list is empty after a restart.
    pub(crate) successors: Vec<NodeId>,
}

/// The votes or pre-votes that a node has received in one round.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tally {
    /// Invariant: no node is in both.
    pub(crate) granted: SortedSet<NodeId>,
    pub(crate) refused: SortedSet<NodeId>,
}

impl Tally {
    /// Starts a round in which `node` has voted for itself.
    pub(crate) fn begin(node: NodeId) -> Self {
        Self { granted: SortedSet::from([node]), refused: SortedSet::new() }
    }

    /// Records a voter's response, unless that voter has already responded.
    pub(crate) fn record(&mut self, node: NodeId, granted: bool) {
        if !self.granted.contains(&node) && !self.refused.contains(&node) {
            let side = if granted { &mut self.granted } else { &mut self.refused };
            side.insert(node);
        }
    }

    /// Records a voter's response, replacing an earlier rejection.
    pub(crate) fn revise(&mut self, node: NodeId, granted: bool) {
        self.refused.remove(&node);
        self.record(node, granted);
    }

    pub(crate) fn has_responded(&self, node: NodeId) -> bool {
        self.granted.contains(&node) || self.refused.contains(&node)
    }
}
