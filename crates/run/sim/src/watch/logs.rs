//! The ends of all logs, and what power failures and damage have taken from them.

use cluster_checks::event::Stamped;
use cluster_checks::topics::Topics;
use collections::{SortedMap, SortedSet};
use history::Loss;
use protocol::run_time::Time;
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
    /// How many logs the present process of each node has opened.
    opened: SortedMap<NodeId, u64>,
    /// When a log was last opened, or a log of the scenario's topics last grew.
    pub advanced_at: Time,
}

impl LogEnds {
    pub(super) fn end_of(&self, node: NodeId, partition: &TopicPartition) -> Option<Offset> {
        self.ends.get(&(node, partition.clone())).copied()
    }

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
                if !is_internal(partition) {
                    self.advanced_at = event.at();
                }
            }
            Observation::LogOpened { partition, end, .. } => {
                *self.opened.entry(event.node).or_default() += 1;
                self.advanced_at = event.at();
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
            Observation::ProcessStarted => {
                self.opened.remove(&event.node);
            }
            _ => {}
        }
    }

    /// Takes a log end that a message of a traced node has shown.
    pub fn set_end(&mut self, node: NodeId, partition: TopicPartition, end: Offset, now: Time) {
        if !is_internal(&partition) {
            self.advanced_at = now;
        }
        self.ends.insert((node, partition), end);
    }

    /// Whether the in-sync replicas have all records of their leaders. With acks=1 they may be far behind.
    pub(crate) fn is_all_copied(&self, cluster: &ClusterState) -> bool {
        cluster.partitions.iter().filter(|(partition, _)| !is_internal(partition)).all(|(partition, state)| {
            let end = |node: NodeId| self.ends.get(&(node, partition.clone()));
            state.isr.iter().all(|node| end(*node) >= end(state.leader))
        })
    }

    /// How many logs the brokers have yet to open.
    pub fn unopened(&self, cluster: &ClusterState) -> u64 {
        let replicas: u64 = cluster.partitions.values().map(|state| state.replicas.len() as u64).sum();
        replicas.saturating_sub(self.opened.values().sum())
    }

    /// A number that falls while the cluster recovers: the logs to open, the records to copy, and the replicas to add
    /// to an ISR.
    pub fn backlog(&self, cluster: &ClusterState) -> u64 {
        let mut backlog = self.unopened(cluster);
        for (partition, state) in &cluster.partitions {
            backlog += state.replicas.len().saturating_sub(state.isr.len()) as u64;
            // Consumers go on committing offsets, so the internal topics never stand still.
            if !is_internal(partition) {
                let end = |node: &NodeId| self.ends.get(&(*node, partition.clone())).map_or(0, |end| end.0);
                let longest = state.replicas.iter().map(end).max().unwrap_or(0);
                backlog += state.replicas.iter().map(|node| longest.abs_diff(end(node))).sum::<u64>();
            }
        }
        backlog
    }

    pub fn forget(&mut self, topic: &str) {
        self.ends.retain(|(_, partition), _| partition.topic != topic);
    }
}

fn is_internal(partition: &TopicPartition) -> bool {
    partition.topic.starts_with("__")
}
