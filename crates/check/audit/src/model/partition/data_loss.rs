//! An election that takes committed batches opens a data-loss event in its partition.
//!
//! A data-loss event is a span of time, since former leaders go on to commit, and followers to serve what they have. It
//! closes when no former leader acts and each running replica has cut its log to that of the new leader.

use collections::{SortedMap, SortedSet};
use history::LossyElection;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::event::Stamped;
use crate::model::replica::Replica;

/// A node has begun to lead.
pub struct Elected {
    /// It must have the committed batches below this offset.
    pub required_end: Offset,
    /// What its election has removed from the committed log, if it was allowed to.
    pub loss: Option<LossyElection>,
}

/// A committed batch that a leader lacked.
#[derive(Clone, Copy)]
pub struct LostBatch {
    pub last: Offset,
    /// When it was first appended.
    pub written_at: Time,
    pub producer: Option<i64>,
    pub is_marker: bool,
}

/// An election that may lose committed records. It is a data-loss event once its offsets are not empty.
#[derive(Clone)]
pub struct Election {
    pub loss: LossyElection,
    /// By first offset and epoch.
    pub lost: SortedMap<(Offset, LeaderEpoch), LostBatch>,
    /// Whether compaction had passed lost batches, so that older records of their keys may be gone too.
    pub is_compacted: bool,
    pub opened_at: Time,
    pub closed_at: Option<Time>,
    /// Until when a running replica had what was lost. One that was down may come back with it after the closing.
    pub served_until: Time,
    /// The epoch of the last batch and the end of the new leader's log.
    began: (LeaderEpoch, Offset),
    /// The replicas that are known to have nothing but that log.
    cut: SortedSet<NodeId>,
}

impl Election {
    pub(super) const fn new(loss: LossyElection, began: (LeaderEpoch, Offset), is_compacted: bool) -> Self {
        Self {
            opened_at: Time(loss.at_ns),
            loss,
            lost: SortedMap::new(),
            is_compacted,
            closed_at: None,
            served_until: Time::NEVER,
            began,
            cut: SortedSet::new(),
        }
    }

    /// A former leader has acted.
    pub(super) fn prolong(&mut self, at: Time) {
        self.closed_at = self.closed_at.map(|closed_at| closed_at.max(at));
        self.served_until = self.served_until.max(at);
    }

    pub(super) fn compact(&mut self, node: NodeId, end: Offset) {
        self.is_compacted |= self.loss.offsets.start < end && !self.cut.contains(&node);
    }

    /// Takes an event that concerns these replicas, which are all of its partition.
    pub(super) fn follow(&mut self, event: &Stamped, replicas: &SortedMap<NodeId, Replica>) {
        if event.what == Observation::DiskReplaced {
            self.cut.remove(&event.node);
        } else if let Some(replica) = replicas.get(&event.node)
            && replica.stored.leader_epoch >= self.loss.leader_epoch
            && (replica.current_role() == ReplicaRole::Leader
                || matches!(event.what, Observation::Appended { .. })
                || !self.differs(replica))
        {
            self.cut.insert(event.node);
        }
        if replicas.iter().any(|(node, replica)| self.is_behind(*node, replica)) {
            self.served_until = Time::NEVER;
        } else if self.served_until == Time::NEVER {
            self.served_until = event.at();
            self.closed_at.get_or_insert(event.at());
        }
    }

    fn is_behind(&self, node: NodeId, replica: &Replica) -> bool {
        match replica.current_role() {
            ReplicaRole::Offline => false,
            ReplicaRole::Leader => replica.stored.leader_epoch < self.loss.leader_epoch,
            _ => !self.cut.contains(&node) && self.differs(replica),
        }
    }

    /// Whether a log may have batches that the new leader did not begin with.
    fn differs(&self, replica: &Replica) -> bool {
        let (last_epoch, end) = self.began;
        self.loss.offsets.start < replica.stored.end
            && (replica.stored.last_epoch() != last_epoch || end < replica.stored.end)
    }
}
