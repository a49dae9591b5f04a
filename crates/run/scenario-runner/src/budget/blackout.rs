//! Decides whether a partition survives a blackout: the crash of all its replicas, of which some lose power.
//!
//! The controller then compares their logs, but it waits only for a limited time. So a replica that has all records
//! must be back before those that may have lost some, and nothing else may delay it.

use protocol::NodeId;
use protocol::run_time::Time;

use crate::budget::impact::Impact;
use crate::budget::state::{Budget, BudgetPartition};

impl Budget {
    /// Marks the partitions that rely on a comparison of logs once this fault has begun.
    pub(super) fn note_blackouts(&mut self, now: Time, impact: &Impact) {
        let partitions = self.partitions.iter().filter(|(name, partition)| {
            self.survives_blackout(now, partition, impact)
                && self.check_partition(now, name, partition, impact).is_err()
        });
        for name in Vec::from_iter(partitions.map(|(name, _)| name.clone())) {
            instrument::sometimes!("blackout_within_budget");
            self.partitions.get_mut(&name).expect("it was listed").is_blacked_out = true;
        }
    }

    /// Whether a comparison of logs will keep the committed records after this fault, provided that no other follows.
    pub(super) fn survives_blackout(&self, now: Time, partition: &BudgetPartition, impact: &Impact) -> bool {
        let Some(downtime) = impact.downtime else { return false };
        let back_at =
            |id: &NodeId| if impact.ended.contains(id) { Some(now + downtime) } else { self.nodes[id].back_at };

        let has_only_crashes = self.nodes.iter().all(|(id, node)| {
            let is_down = impact.ended.contains(id) || !node.running;
            let has_other_fault = !(node.disturbed.is_empty() && node.later.is_empty() && node.away == node.ending);
            let is_stopping = node.running && !node.ending.is_empty();
            self.is_sound(*id) && !has_other_fault && !is_stopping && !(is_down && self.voters.contains_key(id))
        });
        if !self.has_elr || !has_only_crashes || !partition.target.is_empty() {
            return false;
        }

        let is_damaged = |id: &&NodeId| partition.damaged.contains_key(id) || impact.harms_data().any(|it| it == **id);
        let first_damaged_return = partition.candidates().iter().filter(is_damaged).map(back_at).min().flatten();
        let mut whole = partition.isr.union(&partition.elr).filter(|id| !is_damaged(id));
        whole.any(|id| back_at(id).is_some_and(|at| Some(at) <= first_damaged_return))
    }
}
