//! The state of partitions, brokers, the quorum and groups, as the nodes have reported it.

use cluster_checks::event::Stamped;
use cluster_checks::placement::coordinator_partition;
use collections::{SortedMap, SortedSet};
use history::Setup;
use protocol::messages::ShareGroupHeartbeatRequest;
use protocol::run_time::Time;
use protocol::topics::OFFSETS_TOPIC;
use protocol::{ApiKey, Decoder, LeaderEpoch, NodeId, Offset, Str, TopicPartition};
use report::controllers::ActiveControllers;
use report::gauges::{Gauges, PartitionState};
use runtime::observation::QuorumRole;
use runtime::{Fact, Observation};
use scenario::ReachKind;
use scenario_runner::{Placement, Roles};

#[derive(Default)]
pub struct ClusterState {
    /// Every partition that the controller has committed.
    pub partitions: SortedMap<TopicPartition, PartitionState>,
    /// The partition of `__consumer_offsets` that has the records of each group.
    pub groups: SortedMap<Str, TopicPartition>,
    /// The same in `__transaction_state` for each transactional id, in a run with programs.
    pub transactions: SortedMap<Str, TopicPartition>,
    /// Whether `groups` stays empty, because the nodes are traced programs.
    pub places_groups_by_hash: bool,
    /// The share groups that a member has asked for, until `groups` has them.
    new_share_groups: SortedSet<Str>,
    /// The quorum's leader with the highest epoch seen.
    pub controller: Option<(LeaderEpoch, NodeId)>,
    /// Whether each broker is unfenced, as committed last.
    pub unfenced: SortedMap<NodeId, bool>,
    /// When each broker was last unfenced, and when each node of the quorum last found a leader or became one.
    serves: SortedMap<(NodeId, bool), Time>,
    /// The offset of the last metadata record about each broker.
    broker_offsets: SortedMap<NodeId, Offset>,
    /// The time of each election in the quorum.
    pub elections: Vec<u64>,
    pub active_controllers: ActiveControllers,
    /// The time of each candidacy, to recognize split votes.
    pub candidacies: Vec<u64>,
    pub gauges: Gauges,
}

impl ClusterState {
    /// A share group reports no states, so its first record tells where it lives.
    #[inline]
    pub(crate) fn find_share_groups(&mut self, fact: &Fact) -> Option<()> {
        match fact {
            Fact::MessageRead(it) if it.frame.api == ApiKey::ShareGroupHeartbeat && !it.frame.is_answer => {
                let group = &it.decode::<ShareGroupHeartbeatRequest>()?.group_id;
                if !self.groups.contains_key(group) {
                    self.new_share_groups.insert(group.detached());
                }
            }
            Fact::BatchWritten { partition, batch, .. }
                if !self.new_share_groups.is_empty() && partition.topic == OFFSETS_TOPIC =>
            {
                for record in batch.records().ok()? {
                    let mut key = Decoder::from(record.ok()?.key?);
                    key.i16().ok()?;
                    if let Some(group) = self.new_share_groups.take(&key.string(false).ok()?) {
                        self.groups.insert(group, partition.clone());
                    }
                }
            }
            _ => {}
        }
        Some(())
    }

    /// Whether every partition has a leader and a full ISR.
    pub fn is_whole(&self, setup: &Setup) -> bool {
        setup.partitions().all(|partition| self.partitions.get(&partition).is_some_and(PartitionState::is_whole))
    }

    /// The leader of a partition, if it has one.
    pub fn leader(&self, partition: &TopicPartition) -> Option<NodeId> {
        self.partitions.get(partition).map(|state| state.leader).filter(|leader| !leader.is_none())
    }

    /// Whether a node has begun to serve since then: a broker was unfenced, another node has a leader of the quorum.
    pub(crate) fn serves_since(&self, node: NodeId, broker: bool, since: Time) -> bool {
        let has_begun = self.serves.get(&(node, broker)).is_some_and(|at| *at >= since);
        has_begun && (!broker || self.unfenced.get(&node).copied().unwrap_or(false))
    }

    /// Adds what the event has changed to `changes`, each with its node.
    pub fn observe(&mut self, event: &Stamped, changes: &mut Vec<(ReachKind, NodeId)>) {
        self.active_controllers.observe(event);
        let at = Time(event.at_ns);
        match &event.what {
            Observation::PartitionCommitted {
                partition, leader, leader_epoch, partition_epoch, isr, replicas, ..
            } => {
                let state = PartitionState {
                    leader: *leader,
                    leader_epoch: *leader_epoch,
                    partition_epoch: partition_epoch.0,
                    isr: isr.clone(),
                    replicas: replicas.clone(),
                };
                self.partition_committed(partition, state, at, changes);
            }
            Observation::BrokerCommitted { broker, fenced, offset, .. } => {
                // A restarted leader of the quorum reports the past again.
                let known = self.broker_offsets.entry(*broker).or_insert(Offset::NONE);
                if *offset <= *known {
                    return;
                }
                *known = *offset;
                let was_unfenced = self.unfenced.insert(*broker, !*fenced).unwrap_or(false);
                if *fenced && was_unfenced {
                    changes.push((ReachKind::Fenced, *broker));
                }
            }
            Observation::BrokerRunning { epoch } => {
                // A controller may be killed between the commit that follows the registration and its report.
                if self.broker_offsets.get(&event.node) == Some(&Offset(epoch.0)) {
                    self.unfenced.insert(event.node, true);
                }
                self.serves.insert((event.node, true), at);
            }
            Observation::QuorumState { role: QuorumRole::Follower, .. } => {
                self.serves.insert((event.node, false), at);
            }
            Observation::QuorumState { role, epoch, .. } => match role {
                QuorumRole::Leader if self.controller.is_none_or(|(known, _)| *epoch > known) => {
                    if self.controller.is_some_and(|(_, node)| node != event.node) {
                        changes.push((ReachKind::ControllerChanged, event.node));
                    }
                    self.controller = Some((*epoch, event.node));
                    self.serves.insert((event.node, false), at);
                    self.elections.push(at.0);
                }
                QuorumRole::Candidate => self.candidacies.push(at.0),
                _ => {}
            },
            Observation::GroupState { partition, group, .. } if !self.groups.contains_key(group) => {
                self.groups.insert(group.clone(), partition.clone());
            }
            _ => {}
        }
    }

    fn partition_committed(
        &mut self,
        partition: &TopicPartition,
        state: PartitionState,
        at: Time,
        changes: &mut Vec<(ReachKind, NodeId)>,
    ) {
        let old = self.partitions.get(partition);
        if old.is_some_and(|old| old.partition_epoch >= state.partition_epoch) {
            return;
        }
        if let Some(old) = old {
            if old.leader != state.leader && !state.leader.is_none() {
                changes.push((ReachKind::LeaderChanged, state.leader));
            }
            if let Some(removed) = old.isr.iter().find(|node| !state.isr.contains(node)) {
                changes.push((ReachKind::IsrShrunk, *removed));
            }
            if let Some(added) = state.isr.iter().find(|node| !old.isr.contains(node)) {
                changes.push((ReachKind::IsrExpanded, *added));
            }
        }
        self.gauges.change(at.0, partition, self.partitions.get(partition), Some(&state));
        self.partitions.insert(partition.clone(), state);
    }

    pub fn forget(&mut self, topic: &str, at: Time) {
        for (partition, state) in &self.partitions {
            if partition.topic == topic {
                self.gauges.change(at.0, partition, Some(state), None);
            }
        }
        self.partitions.retain(|partition, _| partition.topic != topic);
    }
}

impl Roles for ClusterState {
    fn partition(&self, partition: &TopicPartition) -> Option<Placement<'_>> {
        let state = self.partitions.get(partition)?;
        Some(Placement { leader: state.leader, isr: &state.isr, replicas: &state.replicas })
    }

    fn leaders(&self) -> Vec<NodeId> {
        self.partitions.values().map(|state| state.leader).collect()
    }

    fn coordinator(&self, group: &str) -> Option<NodeId> {
        if self.places_groups_by_hash && !self.transactions.contains_key(group) {
            let count = self.partitions.keys().filter(|partition| partition.topic == OFFSETS_TOPIC).count();
            return self.leader(&TopicPartition::new(OFFSETS_TOPIC, coordinator_partition(group, count as i32)?));
        }
        self.leader(self.groups.get(group).or(self.transactions.get(group))?)
    }

    fn controller(&self) -> Option<NodeId> {
        self.controller.map(|(_, node)| node)
    }
}
