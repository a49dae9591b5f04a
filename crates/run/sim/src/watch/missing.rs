//! The replicas that brokers keep offline after they have lost a disk.

use cluster_checks::event::{Stamped, StampedFact};
use collections::SortedSet;
use protocol::{NodeId, TopicPartition};
use runtime::{Fact, Observation};
use scenario_runner::budget::Budget;

use super::cluster::ClusterState;

#[derive(Default)]
pub struct MissingReplicas {
    /// The nodes that have had a disk replaced.
    replaced: SortedSet<NodeId>,
    /// The nodes whose process has a failed directory, which explains its offline replicas.
    failed: SortedSet<NodeId>,
    replicas: SortedSet<(TopicPartition, NodeId)>,
}

impl MissingReplicas {
    pub fn observe(&mut self, event: &Stamped) {
        match &event.what {
            Observation::DiskReplaced => _ = self.replaced.insert(event.node),
            Observation::ProcessStarted => {
                self.failed.remove(&event.node);
                self.replicas.retain(|(_, node)| *node != event.node);
            }
            Observation::LogOpened { partition, .. } | Observation::LogRemoved { partition } => {
                self.replicas.remove(&(partition.clone(), event.node));
            }
            _ => {}
        }
    }

    /// Returns whether the fact tells of a missing replica.
    pub fn observe_fact(&mut self, fact: &StampedFact) -> bool {
        match &fact.what {
            Fact::DirectoryOffline { .. } => _ = self.failed.insert(fact.node),
            Fact::ReplicaOffline { partition, .. }
                if self.replaced.contains(&fact.node) && !self.failed.contains(&fact.node) =>
            {
                return self.replicas.insert((partition.clone(), fact.node));
            }
            _ => {}
        }
        false
    }

    pub fn contains(&self, partition: &TopicPartition, node: NodeId) -> bool {
        self.replicas.contains(&(partition.clone(), node))
    }

    /// The partitions that have no leader although all their brokers serve, because the last copy is missing.
    pub(crate) fn lost_partitions(&self, cluster: &ClusterState, budget: &Budget) -> SortedSet<TopicPartition> {
        let mut lost = SortedSet::new();
        for (partition, _) in self.replicas.iter() {
            if let Some(state) = cluster.partitions.get(partition)
                && state.leader.is_none()
                && state.replicas.iter().all(|node| cluster.unfenced.get(node) == Some(&true))
                && budget.electable(partition).iter().all(|node| self.contains(partition, *node))
            {
                lost.insert(partition.clone());
            }
        }
        lost
    }
}
