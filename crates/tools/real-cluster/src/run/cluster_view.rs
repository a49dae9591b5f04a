//! What a client sees of a cluster over time, as the events that reports know from simulated nodes.

use std::collections::BTreeSet;

use cluster_checks::event::Stamped;
use collections::{SortedMap, SortedSet, StableSort};
use history::hosts::{host_of, node_id};
use history::{History, Setup};
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset, TopicPartition, Uuid};
use report::ReachRow;
use report::controllers::ActiveControllers;
use report::gauges::{Gauges, PartitionState};
use report::measure::Window;
use report::operations::BrokerUsage;
use runtime::Observation;
use runtime::observation::QuorumRole;
use scenario::reach::is_about;
use scenario::{Reach, ReachKind, Scenario};
use scenario_runner::black_box::SeenLogs;
use scenario_runner::observer::{GROUP_MEMBERS, SeenState, find_rebalances};
use scenario_runner::{Placement, Roles};

use super::budget::RealBudget;
use super::kills::StandingConnection;

/// The goals of `reach` that a client can see.
pub(crate) const VISIBLE_GOALS: [ReachKind; 6] = [
    ReachKind::LeaderChanged,
    ReachKind::IsrShrunk,
    ReachKind::IsrExpanded,
    ReachKind::Fenced,
    ReachKind::ControllerChanged,
    ReachKind::Rebalancing,
];

/// Topics and groups have the names of the scenario, and nodes the ids that follow from its hosts.
#[derive(Default)]
pub(super) struct ClusterView {
    pub partitions: SortedMap<TopicPartition, PartitionState>,
    /// The brokers that are not fenced.
    pub brokers: BTreeSet<NodeId>,
    pub controller: Option<(NodeId, LeaderEpoch)>,
    pub coordinators: SortedMap<String, NodeId>,
    pub logs: SeenLogs,
    pub milestones: Vec<Stamped>,
    pub gauges: Gauges,
    pub usage: BrokerUsage,
    pub active_controllers: ActiveControllers,
    pub elections: Vec<u64>,
    /// The hosts of the faults that act. Their view of the cluster may be old.
    pub faulty_hosts: SortedSet<String>,
    /// The brokers that a roll has started again, until they are seen in the ISR of each of their partitions.
    pub catching_up: BTreeSet<NodeId>,
    /// Whether those brokers also wait for the replicas on all others.
    pub awaits_all_replicas: bool,
    /// When the last request for metadata was sent that got a response.
    pub asked_at: Time,
    /// By host, in a run whose hooks kill.
    pub connections: SortedMap<String, StandingConnection>,
    /// In a run with drawn faults.
    pub budget: Option<RealBudget>,
    happened: Vec<Occurrence>,
}

/// An event that a goal of `reach` can name.
struct Occurrence {
    kind: ReachKind,
    partition: Option<TopicPartition>,
    at: Time,
}

impl ClusterView {
    pub fn record_event(&mut self, at: Time, host: &str, what: Observation) {
        let id = self.milestones.len() as u64 + 1;
        let event = Stamped { id, at_ns: at.0, host: host.into(), node: node_id(host), cause: 0, what };
        self.active_controllers.observe(&event);
        if let Some(budget) = &mut self.budget {
            budget.observe(&event);
        }
        self.milestones.push(event);
    }

    pub fn set_brokers(&mut self, at: Time, brokers: BTreeSet<NodeId>) {
        for _fenced in self.brokers.difference(&brokers) {
            self.happened.push(Occurrence { kind: ReachKind::Fenced, partition: None, at });
        }
        if let Some(budget) = &mut self.budget {
            budget.set_brokers(at, &brokers);
        }
        self.brokers = brokers;
    }

    pub fn set_partition(&mut self, at: Time, partition: TopicPartition, topic_id: Uuid, mut state: PartitionState) {
        let before = self.partitions.get(&partition);
        if !state.follows(before) {
            return;
        }
        if let Some(before) = before {
            if before.leader_epoch < state.leader_epoch && !state.leader.is_none() {
                self.logs.new_epochs.entry(partition.clone()).or_default().push(at.0);
            }
            let changes = [
                (ReachKind::LeaderChanged, before.leader != state.leader && !state.leader.is_none()),
                (ReachKind::IsrShrunk, before.isr.iter().any(|node| !state.isr.contains(node))),
                (ReachKind::IsrExpanded, state.isr.iter().any(|node| !before.isr.contains(node))),
            ];
            for (kind, has_happened) in changes {
                if has_happened {
                    self.happened.push(Occurrence { kind, partition: Some(partition.clone()), at });
                }
            }
        }
        self.gauges.change(at.0, &partition, before, Some(&state));
        let what = state.committed(&partition, topic_id, Offset(self.milestones.len() as i64));
        self.record_event(at, "cluster", what);
        self.partitions.insert(partition, state);
    }

    pub fn set_controller(&mut self, at: Time, leader: NodeId, epoch: LeaderEpoch) {
        if self.controller.is_some_and(|(_, known)| known >= epoch) {
            return;
        }
        let state = |role| Observation::QuorumState { role, epoch, leader, voted: NodeId::NONE };
        let before = self.controller.replace((leader, epoch));
        if let Some((before, _)) = before {
            self.active_controllers.observe(&Stamped {
                id: 0,
                at_ns: at.0,
                host: host_of(before).into(),
                node: before,
                cause: 0,
                what: state(QuorumRole::Follower),
            });
            self.elections.push(at.0);
            self.happened.push(Occurrence { kind: ReachKind::ControllerChanged, partition: None, at });
        }
        self.record_event(at, &host_of(leader), state(QuorumRole::Leader));
    }

    /// That of a plan. Without the leader of the quorum nothing can be said about the voters, so it has no nodes then.
    pub fn setup(&self, plan: &Scenario) -> Setup {
        let mut setup = scenario::setup::setup(plan);
        if self.controller.is_none() {
            setup.nodes.clear();
        }
        setup
    }

    /// Whether all brokers serve, and all replicas are in sync.
    pub fn is_whole(&self, brokers: usize) -> bool {
        self.brokers.len() >= brokers && self.partitions.values().all(PartitionState::is_whole)
    }

    /// Adds the rebalances as the members saw them.
    pub fn add_rebalances(&mut self, history: &History, plan: &Scenario, windows: &[Window]) {
        for (at, what) in find_rebalances(history, plan, windows) {
            if matches!(what, Observation::GroupSeen { is_stable: false, .. }) {
                self.happened.push(Occurrence { kind: ReachKind::Rebalancing, partition: None, at });
            }
            self.record_event(at, GROUP_MEMBERS, what);
        }
        self.milestones.stable_sort_by_key(|event| event.at_ns);
    }

    /// When a broker left, or a leader or the controller changed, from a time on.
    pub fn changes(&self, from: Time) -> Vec<Time> {
        let kinds = [ReachKind::Fenced, ReachKind::LeaderChanged, ReachKind::ControllerChanged];
        kinds.into_iter().flat_map(|kind| self.since(kind, from)).map(|event| event.at).collect()
    }

    /// The events of a kind from a time on.
    fn since(&self, kind: ReachKind, from: Time) -> impl Iterator<Item = &Occurrence> {
        self.happened.iter().filter(move |event| event.kind == kind && event.at >= from)
    }

    pub fn reached(&self, goal: &Reach, from: Time) -> ReachRow {
        let mut times = Vec::new();
        for event in self.since(goal.kind, from) {
            if is_about(goal.topic.as_deref(), goal.partition, event.partition.as_ref()) {
                times.push(event.at.0);
            }
        }
        ReachRow { what: goal.text.value.clone(), times: times.len() as u64, first_ns: times.into_iter().min() }
    }

    /// How often each kind of event has happened within a time.
    pub fn counts(&self, from: Time, to: Time) -> Vec<(&'static str, u64)> {
        let mut counts = Vec::new();
        for kind in VISIBLE_GOALS {
            let times = self.since(kind, from).filter(|event| event.at <= to).count();
            if times > 0 {
                counts.push((kind.word(), times as u64));
            }
        }
        counts
    }
}

impl Roles for ClusterView {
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
