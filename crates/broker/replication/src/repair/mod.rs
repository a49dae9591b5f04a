//! Decides what happens next to a replica whose log is corrupt, whichever operation has found the corruption.
//!
//! 1. The replica goes on replicating, while one attempt at a time repairs a segment from the other replicas. A failed
//!    attempt changes nothing, and is repeated after a growing pause.
//! 2. After a timeout the repair is *overdue*. Attempts go on, but readers and the operator are told.
//! 3. A log that has derived its state from corrupt bytes is closed and opened again, once the replica is a follower.
//!    A leader must wait, because a new [`Partition`](crate::Partition) would know neither its followers nor its
//!    pending change of the ISR.

#[cfg(test)]
mod tests;

use std::time::Duration;

use instrument::inject;
use protocol::{LeaderEpoch, Monotonic, NodeId, PartitionEpoch};

use crate::partition::{Role, View};

/// The pause after the first failed attempt, which doubles with each further one. Also the time between two looks at a
/// busy log.
const FIRST_PAUSE: Duration = Duration::from_millis(100);

/// The state of a replica and its log, at the moment of a decision.
#[derive(Clone, Copy, Debug)]
pub struct RepairFacts<'a> {
    pub node: NodeId,
    pub view: &'a View,
    /// The other replicas whose brokers may respond.
    pub peers: &'a [NodeId],
    pub has_corrupt_segments: bool,
    /// Whether the log's state must be derived from its batches again.
    pub must_reopen: bool,
    /// Whether the cleaner is rewriting the log.
    pub is_being_cleaned: bool,
    /// Whether the log may be closed now: its checkpoints are current, and it is neither truncated nor moved.
    pub can_close: bool,
    pub is_closed: bool,
    pub is_broker_stopping: bool,
}

/// A replica that an attempt fetches from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RepairPeer {
    pub node: NodeId,
    /// Whether it is known to have the same committed records as the corrupt replica.
    pub is_in_sync: bool,
}

/// What the driver must do.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RepairAction {
    /// The repair has timed out: fail reads of the corrupt records with a final error, and tell the operator.
    DeclareOverdue,
    /// Try these peers in order. The `number` of the attempt selects the segment, so that none blocks the others.
    Attempt {
        number: usize,
        peers: Vec<RepairPeer>,
    },
    Close,
    Reopen,
    /// The log is whole.
    Finish,
}

/// How a [`RepairAction::Attempt`] has ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AttemptOutcome {
    /// The log must first roll or flush a segment.
    LogNotReady,
    Failed,
    Repaired,
    /// The new segments take effect when the log is opened again, and the driver has begun to close it.
    Closing,
}

/// The repair of one replica, from the moment at which its log is found corrupt until it is whole or opened again.
#[derive(Clone, Debug)]
pub struct Repair {
    /// The time until the repair is overdue, and the longest pause between two attempts.
    timeout: Duration,
    /// `None` once the repair is overdue.
    overdue_at: Option<Monotonic>,
    stage: Stage,
    failures: usize,
    pause: Duration,
    /// The state of the partition at the last decision. A new ISR or leader ends a pause.
    decided_in: PartitionEpoch,
    /// The leader epoch in which the log has last refused the batches of a leader that had found no divergence.
    blocked_in: Option<LeaderEpoch>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    /// The next step is taken as soon as the facts allow it.
    Ready,
    PausedUntil(Monotonic),
    Attempting,
    Closing,
}

impl Repair {
    pub fn new(now: Monotonic, timeout: Duration) -> Self {
        Self {
            timeout,
            overdue_at: Some(now + timeout),
            stage: Stage::Ready,
            failures: 0,
            pause: FIRST_PAUSE,
            decided_in: PartitionEpoch::NONE,
            blocked_in: None,
        }
    }

    /// Returns the next action, if one is due. The driver calls this after each action and each change of the facts.
    pub fn decide(&mut self, now: Monotonic, facts: &RepairFacts<'_>) -> Option<RepairAction> {
        if self.overdue_at.take_if(|at| *at <= now).is_some() {
            return Some(RepairAction::DeclareOverdue);
        }

        let is_same_state = std::mem::replace(&mut self.decided_in, facts.view.partition_epoch) == self.decided_in;
        match self.stage {
            Stage::Attempting => return None,
            Stage::PausedUntil(at) if now < at && is_same_state => return None,
            Stage::Closing => return (facts.is_closed && !facts.is_broker_stopping).then_some(RepairAction::Reopen),
            Stage::Ready | Stage::PausedUntil(_) => self.stage = Stage::Ready,
        }

        if facts.is_broker_stopping {
            None
        } else if facts.has_corrupt_segments {
            self.begin_attempt(facts)
        } else if facts.must_reopen {
            self.begin_closing(now, facts)
        } else {
            Some(RepairAction::Finish)
        }
    }

    fn begin_attempt(&mut self, facts: &RepairFacts<'_>) -> Option<RepairAction> {
        let RepairFacts { node, view, .. } = *facts;
        if facts.peers.is_empty() || facts.is_being_cleaned || view.role == Role::Offline {
            return None;
        }
        inject!(corruption_not_repaired, return None);

        // Members of the ISR have the same committed records. So has a follower that has got batches from its leader,
        // which matters if a corrupt leader epoch keeps it from appending them.
        let is_matching = view.isr.contains(&node) || self.blocked_in == Some(view.leader_epoch);
        let peer = |node: &NodeId| RepairPeer { node: *node, is_in_sync: is_matching && view.isr.contains(node) };
        let (mut peers, others): (Vec<_>, Vec<_>) = facts.peers.iter().map(peer).partition(|peer| peer.is_in_sync);
        peers.extend(others);

        self.stage = Stage::Attempting;
        Some(RepairAction::Attempt { number: self.failures, peers })
    }

    fn begin_closing(&mut self, now: Monotonic, facts: &RepairFacts<'_>) -> Option<RepairAction> {
        if facts.view.role != Role::Follower {
            return None;
        }
        if !facts.can_close || facts.is_being_cleaned {
            self.stage = Stage::PausedUntil(now + FIRST_PAUSE);
            return None;
        }
        self.stage = Stage::Closing;
        Some(RepairAction::Close)
    }

    pub fn end_attempt(&mut self, now: Monotonic, outcome: AttemptOutcome) {
        assert_eq!(self.stage, Stage::Attempting, "no attempt has begun");
        self.stage = match outcome {
            AttemptOutcome::LogNotReady => Stage::PausedUntil(now + FIRST_PAUSE),
            AttemptOutcome::Failed => {
                self.failures += 1;
                let pause = self.pause;
                self.pause = (2 * pause).min(self.timeout).max(FIRST_PAUSE);
                Stage::PausedUntil(now + pause)
            }
            AttemptOutcome::Repaired => Stage::Ready,
            AttemptOutcome::Closing => Stage::Closing,
        };
    }

    /// Notes that the log has refused batches from the leader of this epoch.
    pub const fn note_refused_append(&mut self, leader_epoch: LeaderEpoch) {
        self.blocked_in = Some(leader_epoch);
    }

    /// When [`Self::decide`] must be called again even if no fact changes.
    pub fn deadline(&self) -> Option<Monotonic> {
        let end_of_pause = if let Stage::PausedUntil(at) = self.stage { Some(at) } else { None };
        end_of_pause.into_iter().chain(self.overdue_at).min()
    }

    pub const fn is_overdue(&self) -> bool {
        self.overdue_at.is_none()
    }

    pub fn is_attempting(&self) -> bool {
        self.stage == Stage::Attempting
    }
}
