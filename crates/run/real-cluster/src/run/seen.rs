//! What a client sees of a cluster over time, as the events that reports know from simulated nodes.

use std::collections::{BTreeMap, BTreeSet};

use audit::event::Stamped;
use history::hosts::{host_of, node_id};
use history::{GroupAct, History, Setup};
use protocol::{LeaderEpoch, NodeId, Offset, PartitionEpoch, TopicPartition, Uuid};
use report::ReachRow;
use report::controllers::ActiveControllers;
use report::gauges::{Gauges, PartitionState};
use report::measure::Window;
use runtime::Observation;
use runtime::observation::QuorumRole;
use scenario::reach::is_about;
use scenario::{Reach, ReachKind, Scenario};

use player::{Placement, Roles};

/// The goals of `reach` that a client can see.
pub const VISIBLE_GOALS: [ReachKind; 6] = [
    ReachKind::LeaderChanged,
    ReachKind::IsrShrunk,
    ReachKind::IsrExpanded,
    ReachKind::Fenced,
    ReachKind::ControllerChanged,
    ReachKind::Rebalancing,
];

/// Topics and groups have the names of the scenario, and nodes the ids that follow from its hosts.
#[derive(Default)]
pub(super) struct Seen {
    pub partitions: BTreeMap<TopicPartition, PartitionState>,
    /// The brokers that are not fenced.
    pub brokers: BTreeSet<NodeId>,
    pub controller: Option<(NodeId, LeaderEpoch)>,
    pub coordinators: BTreeMap<String, NodeId>,
    /// For each partition of the history: a time at which its log start had not risen yet, and the later start.
    pub starts: BTreeMap<TopicPartition, Vec<(u64, Offset)>>,
    /// For each partition: when it got a leader in a new epoch.
    pub new_epochs: BTreeMap<TopicPartition, Vec<u64>>,
    pub milestones: Vec<Stamped>,
    pub gauges: Gauges,
    pub active_controllers: ActiveControllers,
    pub elections: Vec<u64>,
    /// The hosts of the faults that act. Their view of the cluster may be old.
    pub suspects: BTreeSet<String>,
    /// When the last request for metadata was sent that got a response.
    pub asked_ns: u64,
    happened: Vec<(ReachKind, Option<TopicPartition>, u64)>,
}

impl Seen {
    pub fn event(&mut self, at_ns: u64, host: &str, what: Observation) {
        let id = self.milestones.len() as u64 + 1;
        let event = Stamped { id, at_ns, host: host.into(), node: node_id(host), cause: 0, what };
        self.active_controllers.observe(&event);
        self.milestones.push(event);
    }

    pub fn set_brokers(&mut self, at_ns: u64, brokers: BTreeSet<NodeId>) {
        self.happened.extend(self.brokers.difference(&brokers).map(|_| (ReachKind::Fenced, None, at_ns)));
        self.brokers = brokers;
    }

    pub fn set_partition(&mut self, at_ns: u64, partition: TopicPartition, topic_id: Uuid, mut state: PartitionState) {
        let before = self.partitions.get(&partition);
        state.partition_epoch = before.map_or(0, |before| before.partition_epoch);
        if before == Some(&state) {
            return;
        }
        state.partition_epoch += 1;
        if let Some(before) = before {
            if before.leader_epoch < state.leader_epoch && !state.leader.is_none() {
                self.new_epochs.entry(partition.clone()).or_default().push(at_ns);
            }
            let changes = [
                (ReachKind::LeaderChanged, before.leader != state.leader && !state.leader.is_none()),
                (ReachKind::IsrShrunk, before.isr.iter().any(|node| !state.isr.contains(node))),
                (ReachKind::IsrExpanded, state.isr.iter().any(|node| !before.isr.contains(node))),
            ];
            let changes = changes.into_iter().filter(|(_, has_happened)| *has_happened);
            self.happened.extend(changes.map(|(kind, _)| (kind, Some(partition.clone()), at_ns)));
        }
        self.gauges.change(at_ns, before, Some(&state));
        let what = Observation::PartitionCommitted {
            partition: partition.clone(),
            topic_id,
            leader: state.leader,
            leader_epoch: state.leader_epoch,
            partition_epoch: PartitionEpoch(state.partition_epoch),
            isr: state.isr.clone(),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            replicas: state.replicas.clone(),
            offset: Offset(self.milestones.len() as i64),
        };
        self.event(at_ns, "cluster", what);
        self.partitions.insert(partition, state);
    }

    pub fn set_controller(&mut self, at_ns: u64, leader: NodeId, epoch: LeaderEpoch) {
        if self.controller.is_some_and(|(_, known)| known >= epoch) {
            return;
        }
        let state = |role| Observation::QuorumState { role, epoch, leader, voted: NodeId::NONE };
        let before = self.controller.replace((leader, epoch));
        if let Some((before, _)) = before {
            self.active_controllers.observe(&Stamped {
                id: 0,
                at_ns,
                host: host_of(before).into(),
                node: before,
                cause: 0,
                what: state(QuorumRole::Follower),
            });
            self.elections.push(at_ns);
            self.happened.push((ReachKind::ControllerChanged, None, at_ns));
        }
        self.event(at_ns, &host_of(leader), state(QuorumRole::Leader));
    }

    /// That of a plan. Without the leader of the quorum nothing can be said about the voters, so it has no nodes then.
    pub fn setup(&self, plan: &Scenario) -> Setup {
        let mut setup = scenario::setup::setup(plan);
        setup.nodes.retain(|_| self.controller.is_some());
        setup
    }

    pub fn set_group(&mut self, at_ns: u64, group: &str, is_stable: bool, generation: i32, members: u32) {
        let state = if is_stable { "Stable" } else { "Rebalancing" };
        let partition = TopicPartition::new("", 0);
        self.event(
            at_ns,
            "its members",
            Observation::GroupState { partition, group: group.into(), state, generation, members },
        );
    }

    /// Whether all brokers serve, and all replicas are in sync.
    pub fn is_whole(&self, brokers: usize) -> bool {
        self.brokers.len() >= brokers && self.partitions.values().all(PartitionState::is_whole)
    }

    /// Adds the rebalances as the members saw them: a generation begins with the first step of a member after the last
    /// one was settled, and is settled with its last assignment. A phase that pauses the member is no part of it.
    pub fn add_rebalances(&mut self, history: &History, plan: &Scenario, windows: &[Window]) {
        let mut began: BTreeMap<&str, u64> = BTreeMap::new();
        let mut generations: BTreeMap<(&str, i32), (u64, u64, u32)> = BTreeMap::new();
        for step in &history.groups {
            let load = &history.loads[usize::from(step.load)];
            let Some(group) = &load.group else { continue };
            match &step.what {
                GroupAct::Assigned { .. } => {
                    let from_ns = began.remove(&*group.name).unwrap_or(step.at_ns);
                    let pauses =
                        windows.iter().filter(|it| it.end_ns <= step.at_ns && plan.pauses(&load.name, &it.name));
                    let from_ns = pauses.map(|window| window.end_ns).fold(from_ns, u64::max);
                    let (_, to_ns, members) = generations.entry((&group.name, step.epoch)).or_insert((from_ns, 0, 0));
                    (*to_ns, *members) = (step.at_ns, *members + 1);
                }
                GroupAct::Started | GroupAct::Revoked(_) | GroupAct::Lost(_) => {
                    began.entry(&group.name).or_insert(step.at_ns);
                }
                _ => {}
            }
        }
        for ((group, generation), (from_ns, to_ns, members)) in generations {
            self.happened.push((ReachKind::Rebalancing, None, from_ns));
            self.set_group(from_ns, group, false, generation, members);
            self.set_group(to_ns, group, true, generation, members);
        }
        self.milestones.sort_by_key(|event| event.at_ns);
    }

    /// What has happened from a time on.
    fn since(&self, from_ns: u64) -> impl Iterator<Item = &(ReachKind, Option<TopicPartition>, u64)> + Clone {
        self.happened.iter().filter(move |(.., at_ns)| *at_ns >= from_ns)
    }

    pub fn reached(&self, goal: &Reach, from_ns: u64) -> ReachRow {
        let meant = self.since(from_ns).filter(|(kind, partition, _)| {
            *kind == goal.kind && is_about(goal.topic.as_deref(), goal.partition, partition.as_ref())
        });
        let times = meant.map(|(.., at_ns)| *at_ns);
        ReachRow { what: goal.text.value.clone(), times: times.clone().count() as u64, first_ns: times.min() }
    }

    /// How often each kind of event has happened within a time.
    pub fn counts(&self, from_ns: u64, to_ns: u64) -> Vec<(&'static str, u64)> {
        let of =
            |wanted: ReachKind| self.since(from_ns).filter(|(kind, _, at)| *kind == wanted && *at <= to_ns).count();
        VISIBLE_GOALS.iter().map(|kind| (kind.word(), of(*kind) as u64)).filter(|(_, times)| *times > 0).collect()
    }
}

impl Roles for Seen {
    fn partition(&self, partition: &TopicPartition) -> Option<Placement<'_>> {
        let known = self.partitions.get(partition)?;
        Some(Placement { leader: known.leader, isr: &known.isr, replicas: &known.replicas })
    }

    fn leaders(&self) -> Vec<NodeId> {
        self.partitions.values().map(|partition| partition.leader).collect()
    }

    fn coordinator(&self, group: &str) -> Option<NodeId> {
        self.coordinators.get(group).copied()
    }

    fn controller(&self) -> Option<NodeId> {
        self.controller.map(|(leader, _)| leader)
    }
}
