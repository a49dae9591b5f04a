//! Follows what brokers remove from their logs: by retention and DeleteRecords, by compaction, by truncation.

use std::collections::BTreeMap;

use protocol::{NodeId, Offset, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::checker::RunEnd;
use crate::event::Stamped;
use crate::measure::{Logs, Removed};

#[derive(Clone, Copy, Default)]
struct Replica {
    leads: bool,
    start: i64,
}

/// Partitions have the checkers' names.
#[derive(Default)]
pub struct Removals {
    replicas: BTreeMap<(NodeId, TopicPartition), Replica>,
    logs: BTreeMap<TopicPartition, Removed>,
}

impl Removals {
    pub fn observe(&mut self, event: &Stamped) {
        match &event.what {
            Observation::LogOpened { partition, start, .. } => {
                self.change(event, partition, |replica| *replica = Replica { leads: false, start: start.0 });
            }
            Observation::LogStart { partition, to, .. } => {
                self.change(event, partition, |replica| replica.start = to.0)
            }
            Observation::ReplicaRole { partition, role, .. } => {
                self.change(event, partition, |replica| replica.leads = *role == ReplicaRole::Leader);
            }
            Observation::LogCleaned { partition, end } => self.log(partition).compacted.raise(event.at_ns, *end),
            Observation::Truncated { partition, from, to, .. } if to < from => self.log(partition).cut.push(*to..*from),
            _ => {}
        }
    }

    fn log(&mut self, partition: &TopicPartition) -> &mut Removed {
        self.logs.entry(partition.clone()).or_default()
    }

    /// Followers apply retention by themselves, but consumers begin where a leader's log begins.
    fn change(&mut self, event: &Stamped, partition: &TopicPartition, change: impl FnOnce(&mut Replica)) {
        let replica = self.replicas.entry((event.node, partition.clone())).or_default();
        change(replica);
        if let Replica { leads: true, start } = *replica {
            self.log(partition).start.raise(event.at_ns, Offset(start));
        }
    }

    /// The highest log start offset that a leader of this partition has had.
    pub fn start(&self, partition: &TopicPartition) -> Offset {
        self.logs.get(partition).map_or(Offset(0), |log| log.start.highest())
    }

    /// The logs of a run. `deleted_ns` has for each partition of the history when its topic was deleted.
    pub(crate) fn logs(&mut self, end: &RunEnd, deleted_ns: &[Option<u64>]) -> Logs {
        for loss in &end.losses {
            self.log(&loss.partition).cut.push(loss.from..loss.to);
        }
        let mut logs = Logs::of(&end.history, &end.read_back);
        for ((log, partition), deleted_ns) in logs.removed.iter_mut().zip(&end.history.partitions).zip(deleted_ns) {
            let seen = self.logs.remove(partition).unwrap_or_default();
            *log = Removed { deleted_ns: *deleted_ns, is_successor: log.is_successor, ..seen };
        }
        logs
    }
}
