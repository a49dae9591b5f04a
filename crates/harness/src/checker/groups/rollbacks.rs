//! When a group went back to an earlier generation because a power failure took its records.
//!
//! Its coordinator then does not know what the members own, and gives their partitions to others, as in Kafka.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use protocol::{NodeId, Offset, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::checker::groups::steps::OFFSETS_TOPIC;
use crate::checker::run_end::RunEnd;
use crate::checker::setup::Keep;
use crate::event::Stamped;

/// A node became the leader of a partition of the groups' records, with a log that ended at `end`.
struct Election {
    node: NodeId,
    partition: TopicPartition,
    end: Offset,
    at_ns: u64,
}

impl Election {
    /// Whether the leader lacked records that it had lost in a power failure after `since_ns`.
    fn follows_loss(&self, run: &RunEnd, since_ns: u64) -> bool {
        run.losses.iter().any(|loss| {
            loss.node == self.node
                && loss.partition == self.partition
                && (since_ns..=self.at_ns).contains(&loss.at_ns)
                && self.end < loss.to
        })
    }
}

/// A group was reported with a lower generation than before.
struct Rollback {
    group: String,
    partition: TopicPartition,
    /// The times of the two reports.
    between: RangeInclusive<u64>,
}

#[derive(Default)]
pub(super) struct Rollbacks {
    elections: Vec<Election>,
    /// By group: the generation and the time of its last report.
    last: BTreeMap<String, (i32, u64)>,
    seen: Vec<Rollback>,
}

impl Rollbacks {
    pub(super) fn observe(&mut self, event: &Stamped) {
        let at_ns = event.at_ns;
        match &event.what {
            Observation::ReplicaRole { partition, role: ReplicaRole::Leader, log_end_offset, .. }
                if partition.topic == OFFSETS_TOPIC =>
            {
                let partition = partition.clone();
                self.elections.push(Election { node: event.node, partition, end: *log_end_offset, at_ns });
            }
            Observation::GroupState { partition, group, generation, .. } => {
                if let Some((before, before_ns)) = self.last.insert(group.to_string(), (*generation, at_ns))
                    && *generation < before
                {
                    let partition = partition.clone();
                    self.seen.push(Rollback { group: group.to_string(), partition, between: before_ns..=at_ns });
                }
            }
            _ => {}
        }
    }

    /// The time of the last election between these times at which a loss within the budget rolled the group back.
    pub(super) fn last_between(&self, run: &RunEnd, group: &str, from_ns: u64, until_ns: u64) -> Option<u64> {
        if run.setup.keep != Keep::Nothing {
            return None;
        }
        let rolled_back = |election: &Election| {
            self.seen.iter().any(|it| {
                it.group == group
                    && it.partition == election.partition
                    && it.between.contains(&election.at_ns)
                    && *it.between.end() <= until_ns
            })
        };
        let found = self.elections.iter().rfind(|it| it.follows_loss(run, from_ns) && rolled_back(it));
        found.map(|election| election.at_ns)
    }
}
