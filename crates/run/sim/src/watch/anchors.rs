//! Records the [`Anchors`] of a run: which events preceded each fault, and which roles its hosts had.

use collections::{SortedMap, StableSort};
use history::hosts::{host_of, node_id};
use protocol::NodeId;
use protocol::run_time::Time;
use report::measure::FaultSpan;
use report::{Anchors, FaultAnchors, PrecedingEvent};
use scenario::{NodeTerm, TriggerEvent};
use scenario_runner::Roles;

use super::cluster::ClusterState;

/// A cluster with more partitions gets no anchors that name a partition. Shrinking removes most partitions first.
const MAX_PARTITIONS: usize = 64;

/// How many events and roles are recorded for one fault.
const MAX_EVENTS: usize = 3;
const MAX_ROLES: usize = 6;

#[derive(Default)]
pub struct AnchorRecorder {
    /// The last occurrence of each event, by its term.
    last_events: SortedMap<String, PrecedingEvent>,
    /// The replicas that each partition had when it was first seen, with its leader first. By topic and partition.
    replicas: SortedMap<String, SortedMap<i32, Vec<NodeId>>>,
    faults: Vec<FaultAnchors>,
}

impl AnchorRecorder {
    pub fn record_event(&mut self, event: &TriggerEvent, node: NodeId, at: Time, cluster: &ClusterState) {
        if cluster.partitions.len() > MAX_PARTITIONS {
            return;
        }
        let term = event.to_string();
        let previous_ns = self.last_events.get(&term).map(|previous| previous.at_ns);
        let host = (!node.is_none()).then(|| host_of(node));
        self.last_events.insert(term.clone(), PrecedingEvent { term, at_ns: at.0, previous_ns, host });
    }

    /// Records the circumstances of a fault that has just begun, unless it has begun before.
    pub(crate) fn record_fault(&mut self, span: &FaultSpan, cluster: &ClusterState) {
        if self.faults.iter().any(|fault| fault.label == span.label) {
            return;
        }
        self.record_replicas(cluster);

        let mut events = Vec::from_iter(self.last_events.values().cloned());
        events.stable_sort_by_key(|event| std::cmp::Reverse(event.at_ns));
        events.truncate(MAX_EVENTS);

        let mut roles = Vec::new();
        for host in &span.hosts {
            roles.extend(roles_of(node_id(host), cluster).iter().map(|role| (host.clone(), role.to_string())));
        }
        roles.truncate(MAX_ROLES);
        self.faults.push(FaultAnchors { label: span.label.clone(), events, roles });
    }

    fn record_replicas(&mut self, cluster: &ClusterState) {
        if cluster.partitions.len() > MAX_PARTITIONS {
            return;
        }
        for (partition, state) in &cluster.partitions {
            let topic = self.replicas.entry(partition.topic.to_string()).or_default();
            topic.entry(partition.partition).or_insert_with(|| {
                let mut replicas = state.replicas.to_vec();
                replicas.stable_sort_by_key(|replica| *replica != state.leader);
                replicas
            });
        }
    }

    pub fn finish(mut self, cluster: &ClusterState) -> Anchors {
        self.record_replicas(cluster);
        let show = |replicas: &Vec<NodeId>| Vec::from_iter(replicas.iter().map(|node| node.0.to_string())).join(":");
        let mut assignments = Vec::new();
        for (topic, partitions) in self.replicas {
            assignments.push((topic, Vec::from_iter(partitions.values().map(show)).join(",")));
        }
        Anchors { assignments, faults: self.faults }
    }
}

/// The roles of a node. Those that only one node can have come first.
fn roles_of(node: NodeId, cluster: &ClusterState) -> Vec<NodeTerm> {
    let mut roles = Vec::new();
    let mut follows = Vec::new();
    for (partition, state) in cluster.partitions.iter().take(MAX_PARTITIONS) {
        if !node.is_none() && state.leader == node {
            roles.push(NodeTerm::Leader(partition.topic.to_string(), partition.partition));
        } else if state.replicas.contains(&node) {
            follows.push(NodeTerm::Follower(partition.topic.to_string(), partition.partition));
        }
    }
    if cluster.controller() == Some(node) {
        roles.push(NodeTerm::Controller);
    }
    roles.append(&mut follows);
    roles
}
