//! The states of a node, and what it remembers in each of them.

pub mod leader;

use std::time::Duration;

use collections::SortedSet;
use log::SnapshotId;
use protocol::{Monotonic, NodeId, Offset};

use self::leader::Leader;

/// The name of a state.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum RoleName {
    /// Knows the epoch and perhaps its leader, and may have voted.
    Unattached,
    /// Asks the voters whether they would elect it (KIP-996).
    Prospective,
    /// Asks the voters to elect it.
    Candidate,
    /// Leads the epoch.
    Leader,
    /// Copies the leader's log.
    Follower,
    /// Has led this epoch and given it up.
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

    /// When the state must act at the latest, apart from nodes that are in a pause.
    pub(crate) fn deadline(&self, now: Monotonic) -> Option<Monotonic> {
        match self {
            Self::Unattached(role) => role.deadline,
            Self::Prospective(role) => Some(role.after_you.map_or(role.deadline, |until| until.min(role.deadline))),
            Self::Candidate(role) => Some(role.deadline),
            Self::Leader(role) => role.deadline(now),
            Self::Follower(role) => role.deadline,
            Self::Resigned(role) => role.deadline,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Unattached {
    /// When the voter stands for election. An observer never does.
    pub(crate) deadline: Option<Monotonic>,
}

#[derive(Clone, Debug)]
pub(crate) struct Prospective {
    pub(crate) tally: Tally,
    /// When the round ends.
    pub(crate) deadline: Monotonic,
    /// Until when this node lets another one that asks at the same time go first.
    pub(crate) after_you: Option<Monotonic>,
}

#[derive(Clone, Debug)]
pub(crate) struct Candidate {
    pub(crate) tally: Tally,
    /// When the election ends without a winner.
    pub(crate) deadline: Monotonic,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Follower {
    /// When the voter stands for election. Every valid response of the leader moves the deadline. An observer has none.
    pub(crate) deadline: Option<Monotonic>,
    /// The length of the wait for the deadline, if the leader has resigned and named its successors.
    pub(crate) succession_wait: Option<Duration>,
    /// Whether the leader has responded to a valid fetch. The node then refuses pre-votes (KIP-996).
    pub(crate) has_fetched: bool,
    /// The leader's last high watermark, which is applied when the log is settled.
    pub(crate) leader_high_watermark: Option<Offset>,
    /// The snapshot that the node fetches instead of records.
    pub(crate) download: Option<Download>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Download {
    pub(crate) snapshot: SnapshotId,
    /// The position of the next piece.
    pub(crate) position: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Resigned {
    /// When the node begins the next epoch itself; `None` while it shuts down.
    pub(crate) deadline: Option<Monotonic>,
    /// The voters that have responded.
    pub(crate) acknowledged: SortedSet<NodeId>,
    /// The voters that could not be reached at the last attempt.
    pub(crate) gone: SortedSet<NodeId>,
    /// The other voters, the one with the longest log first; empty after a restart.
    pub(crate) successors: Vec<NodeId>,
}

/// The votes of one round.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tally {
    /// Invariant: no node is in both.
    pub(crate) granted: SortedSet<NodeId>,
    pub(crate) refused: SortedSet<NodeId>,
}

impl Tally {
    /// A new round, in which the node has granted its own vote.
    pub(crate) fn begin(node: NodeId) -> Self {
        Self { granted: SortedSet::from([node]), refused: SortedSet::new() }
    }

    /// Counts the first response of a node.
    pub(crate) fn record(&mut self, node: NodeId, granted: bool) {
        if !self.granted.contains(&node) && !self.refused.contains(&node) {
            let side = if granted { &mut self.granted } else { &mut self.refused };
            side.insert(node);
        }
    }

    /// Counts the latest response of a node that had refused.
    pub(crate) fn revise(&mut self, node: NodeId, granted: bool) {
        self.refused.remove(&node);
        self.record(node, granted);
    }

    pub(crate) fn has_responded(&self, node: NodeId) -> bool {
        self.granted.contains(&node) || self.refused.contains(&node)
    }
}
