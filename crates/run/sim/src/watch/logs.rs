//! The ends of all logs, and what power failures and damage have taken from them.

use audit::event::Stamped;
use audit::topics::Topics;
use collections::{SortedMap, SortedSet};
use history::Loss;
use protocol::{NodeId, Offset, TopicPartition};
use runtime::Observation;
use runtime::observation::ProcessEnd;

use crate::watch::cluster::ClusterState;
use crate::watch::processes::Processes;

#[derive(Default)]
pub struct LogEnds {
    /// Losses in power failures.
    pub losses: Vec<Loss>,
    /// Log ends by node and partition, to find out what a power failure took.
    ends: SortedMap<(NodeId, TopicPartition), Offset>,
    /// Nodes that lost power or their disk, with the logs that they have opened since. A process may end before it
    /// opens any.
    lost_power: SortedMap<NodeId, SortedSet<TopicPartition>>,
}

impl LogEnds {
    pub fn observe(&mut self, event: &Stamped, processes: &Processes, topics: &Topics) {
        let at_ns = event.at_ns;
        match &event.what {
            Observation::Truncated { partition, to, .. } => {
                self.ends.insert((event.node, partition.clone()), *to);
            }
            Observation::LogRemoved { partition } => {
                self.ends.remove(&(event.node, partition.clone()));
            }
            Observation::Appended { partition, last, .. } => {
                self.ends.insert((event.node, partition.clone()), last.plus(1));
            }
            Observation::LogOpened { partition, end, .. } => {
                let key = (event.node, partition.clone());
                let before = self.ends.insert(key, *end);
                let opened = self.lost_power.get_mut(&event.node);
                let first = opened.is_some_and(|opened| opened.insert(partition.clone()));
                if let Some(before) = before
                    && (first || processes.has_damage(event.node))
                    && *end < before
                {
                    let from = *end;
                    let to = before;
                    // Uses the checkers' name, since another topic may have this name at the end.
                    let partition = TopicPartition::new(topics.present_name(&partition.topic), partition.partition);
                    self.losses.push(Loss { node: event.node, partition, from, to, at_ns });
                }
            }
            Observation::DiskReplaced | Observation::ProcessEnded { how: ProcessEnd::PowerLost, .. } => {
                self.lost_power.insert(event.node, SortedSet::new());
            }
            _ => {}
        }
    }

    /// Whether the in-sync replicas have all records of their leaders. With acks=1 they may be far behind.
    pub fn is_all_copied(&self, cluster: &ClusterState) -> bool {
        cluster.partitions.iter().filter(|(partition, _)| !partition.topic.starts_with("__")).all(
            |(partition, state)| {
                let end = |node: NodeId| self.ends.get(&(node, partition.clone()));
                state.isr.iter().all(|node| end(*node) >= end(state.leader))
            },
        )
    }

    pub fn forget(&mut self, topic: &str) {
        self.ends.retain(|(_, partition), _| partition.topic != topic);
    }
}
