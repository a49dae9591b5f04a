//! The fault budget on a real cluster: that of the simulation, which learns only what clients can see.
//!
//! They see neither the logs of voters, nor eligible replicas, nor replicas that are about to join an ISR. So a fault
//! that takes data needs more here: it hits no voter, and begins only while nothing else is wrong.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster_checks::event::Stamped;
use collections::SortedMap;
use history::Keep;
use history::hosts::{host_of, node_id};
use protocol::run_time::Time;
use protocol::{BrokerEpoch, NodeId, TopicPartition};
use report::gauges::PartitionState;
use runtime::Observation;
use scenario::{Action, Scenario};
use scenario_runner::budget::{Budget, BudgetRefusal, Config, Harm, Impact};
use scenario_runner::observer::SeenState;
use scenario_runner::{Fault, SkipReason};

use super::other_topics::OtherTopics;

/// What the target knows when a fault is due.
pub(super) struct Situation {
    pub now: Time,
    /// The first host of the fault whose process has been ended by another one.
    pub down: Option<String>,
    /// Whether a command, a start or a change of a topic is under way.
    pub is_changing: bool,
}

pub(super) struct RealBudget {
    budget: Budget,
    keep: Keep,
    max_concurrent: usize,
    voters: BTreeSet<NodeId>,
    settle_time: Duration,
    /// With those of the coordinators' topics.
    partitions: SortedMap<TopicPartition, PartitionState>,
    /// The brokers that the budget takes as serving.
    serving: BTreeSet<NodeId>,
    /// The brokers that were started again, with the time, until the metadata no longer show their former process.
    restarted: SortedMap<NodeId, Time>,
    down: BTreeSet<NodeId>,
    /// The faults that act, each with whether it is a drawn one.
    acting: SortedMap<usize, bool>,
    last_ended: Time,
    /// `None` if the run has started the cluster itself.
    pub other_topics: Option<OtherTopics>,
}

impl RealBudget {
    pub fn new(plan: &Scenario, is_shared: bool) -> Self {
        let mut config = Config::of(plan, scenario::setup::setup(plan));
        config.setup.elr = false;
        Self {
            budget: Budget::new(&config),
            keep: plan.expect.keep,
            max_concurrent: plan.max_concurrent.map_or(usize::MAX, |limit| limit as usize),
            voters: plan.cluster.controller_hosts().iter().map(|host| node_id(host)).collect(),
            settle_time: Duration::from_nanos(config.settle_ns),
            partitions: SortedMap::new(),
            serving: BTreeSet::new(),
            restarted: SortedMap::new(),
            down: BTreeSet::new(),
            acting: SortedMap::new(),
            last_ended: Time::ZERO,
            other_topics: is_shared.then(OtherTopics::default),
        }
    }

    /// Takes the start or the end of a process, or a new leader of the quorum.
    pub fn observe(&mut self, event: &Stamped) {
        match event.what {
            Observation::ProcessEnded { .. } => {
                self.serving.remove(&event.node);
                self.down.insert(event.node);
                self.restarted.insert(event.node, event.at());
            }
            Observation::ProcessStarted => {
                self.down.remove(&event.node);
                self.restarted.entry(event.node).and_modify(|at| *at = event.at());
            }
            Observation::QuorumState { .. } => {}
            _ => return,
        }
        self.budget.observe(event);
    }

    fn report(&mut self, at: Time, node: NodeId, what: Observation) {
        self.budget.observe(&Stamped { id: 0, at_ns: at.0, host: host_of(node).into(), node, cause: 0, what });
    }

    /// Takes the brokers that the metadata list.
    pub fn set_brokers(&mut self, at: Time, listed: &BTreeSet<NodeId>) {
        let settle_time = self.settle_time;
        self.restarted.retain(|node, since| listed.contains(node) && at < *since + settle_time);
        let mut serving = listed - &self.down;
        serving.retain(|node| !self.restarted.contains_key(node));
        let epoch = BrokerEpoch(0);
        for node in &serving - &self.serving {
            self.report(at, node, Observation::BrokerRunning { epoch });
        }
        for node in &self.serving - &serving {
            self.report(at, node, Observation::BrokerFenced { epoch });
        }
        self.serving = serving;
    }

    pub fn set_partition(&mut self, at: Time, partition: &TopicPartition, mut state: PartitionState) {
        if state.follows(self.partitions.get(partition)) {
            let what = state.committed(partition, protocol::Uuid::default(), protocol::Offset::ZERO);
            self.budget.observe(&Stamped { id: 0, at_ns: at.0, host: "".into(), node: NodeId::NONE, cause: 0, what });
            self.partitions.insert(partition.clone(), state);
        }
    }

    /// Whether a fault of a random plan may begin. The metadata were last requested at `asked_at`.
    pub fn admit(
        &mut self,
        fault: &Fault<'_>,
        impact: &Impact,
        situation: &Situation,
        asked_at: Time,
    ) -> Result<(), SkipReason> {
        if let Some(host) = &situation.down {
            return Err(SkipReason { reason: "nobody", why: format!("{host} is already down") });
        }
        let active = self.acting.values().filter(|is_drawn| **is_drawn).count();
        let is_calm = self.acting.is_empty() && !situation.is_changing && asked_at > self.last_ended;
        let refusal = if active >= self.max_concurrent {
            Err(BudgetRefusal::Concurrent { active })
        } else if let Some(why) = self.unseen_danger(fault, impact, is_calm) {
            return Err(SkipReason { reason: "budget", why: why.to_owned() });
        } else {
            self.budget.ask(situation.now.0, impact)
        };
        refusal.map_err(|refusal| SkipReason { reason: refusal.word(), why: refusal.to_string() })
    }

    /// What the budget cannot rule out with what clients see.
    fn unseen_danger(&self, fault: &Fault<'_>, impact: &Impact, is_calm: bool) -> Option<&'static str> {
        let is_damaged = |(name, state): (&TopicPartition, &PartitionState)| {
            state.replicas.iter().any(|node| self.budget.is_damaged(name, *node))
        };
        let is_whole = self.budget.do_all_serve() && self.partitions.values().all(PartitionState::is_whole);
        let takes_data = !impact.harm.is_empty();
        let harmed = impact.harm.iter().map(|(node, _)| *node).collect();
        let calm_since = is_calm.then_some(self.last_ended);
        // `keep` is only about the run's own records.
        if takes_data && self.other_topics.as_ref().is_some_and(|it| !it.survive_loss_of(&harmed, calm_since)) {
            Some("the fault could destroy records of a topic that does not belong to this run")
        } else if self.keep == Keep::Nothing {
            None
        } else if fault.line.details.unclean {
            Some("an unclean leader may lack committed records")
        } else if impact.harm.iter().any(|(_, harm)| !matches!(harm, Harm::Wiped | Harm::Unsynced)) {
            Some("the fault could leave a disk corrupt, and real disks are not replaced")
        } else if impact.harm.iter().any(|(node, harm)| *harm == Harm::Wiped && self.voters.contains(node)) {
            Some("cannot verify that the other voters have all metadata that this voter acknowledged")
        } else if takes_data && !(is_calm && is_whole) {
            Some("the fault would destroy data while another fault is active or a replica is out of sync")
        } else if matches!(fault.line.action, Action::Topic(_)) && self.partitions.iter().any(is_damaged) {
            Some("a replica that lost data has not caught up yet")
        } else {
            None
        }
    }

    pub fn begin(&mut self, now: Time, fault: &Fault<'_>, impact: &Impact) {
        self.acting.insert(fault.index, fault.line.within_budget);
        self.budget.begin(now.0, fault.index, impact);
    }

    pub fn end(&mut self, now: Time, index: usize) {
        if self.acting.remove(&index).is_some() {
            self.last_ended = now;
            self.budget.end(now.0, index, true);
        }
    }
}
