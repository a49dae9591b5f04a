//! The state of the cluster and of its faults, for commands.

use history::hosts::{host_of, is_broker, node_id};
use protocol::run_time::Time;
use protocol::{GroupState, NodeId};
use report::gauges::PartitionState;
use scenario::{Action, closest};
use scenario_runner::Roles;

use crate::control::log::Log;
use crate::control::{
    Error, ErrorKind, Fault, FaultState, GroupStatus, HostState, HostStatus, PartitionStatus, Status,
};
use crate::timeline::driver::Driver;
use crate::watch::Watch;

/// A status has so many of the last faults, and all that are active.
const LAST_FAULTS: usize = 20;

impl Driver<'_> {
    pub(super) fn status(&self) -> Status {
        let count = self.timeline.faults.len();
        let shown = (0..count).filter(|index| index + LAST_FAULTS >= count || self.is_active(*index));
        let faults = shown.map(|index| self.span_status(index)).collect();
        self.with_watch(|watch| {
            let log = watch.log.as_ref().expect("a run with a queue has a log");
            let hosts = self.scenario.cluster.hosts().into_iter().chain(self.timeline.current_plan.client_hosts());
            Status {
                scenario: self.scenario.name.clone(),
                at_ns: self.now(),
                last_event: log.last(),
                whole: self.is_whole(watch),
                controller: watch.cluster.controller().map(host_of),
                hosts: hosts.map(|name| self.host_status(name, watch)).collect(),
                partitions: partitions(watch, log),
                groups: groups(watch, log),
                faults,
                recent: log.recent(Time(self.now())),
            }
        })
    }

    /// Whether every node serves, every replica is in sync, and no fault is halfway through a change.
    pub(super) fn is_whole(&self, watch: &Watch) -> bool {
        let is_changing = !self.stopping.is_empty() || !self.processes.rolls.is_empty() || self.topics.are_busy();
        !is_changing && watch.budget.do_all_serve() && watch.cluster.partitions.values().all(PartitionState::is_whole)
    }

    fn host_status(&self, name: String, watch: &Watch) -> HostStatus {
        let is_node = self.cluster.names().any(|node| *node == name);
        let role = match (is_node, is_broker(&name)) {
            (false, _) => "client",
            (true, true) => "broker",
            (true, false) => "controller",
        };
        let state = if !self.cluster.is_up(&name) {
            HostState::Down
        } else if self.cluster.id(&name).is_some_and(|id| self.world.is_paused(id)) {
            HostState::Paused
        } else if is_node && watch.cluster.unfenced.get(&node_id(&name)) == Some(&false) {
            HostState::Fenced
        } else {
            HostState::Up
        };
        HostStatus { name, role, state }
    }

    fn is_active(&self, index: usize) -> bool {
        !self.timeline.faults[index].ended && !self.applied[index].is_instant
    }

    pub(super) fn active_count(&self) -> u64 {
        (0..self.applied.len()).filter(|index| self.is_active(*index)).count() as u64
    }

    fn span_status(&self, index: usize) -> Fault {
        let span = &self.timeline.faults[index].span;
        let applied = &self.applied[index];
        let ended_ns = if applied.is_instant { span.start_ns } else { span.end_ns };
        Fault {
            label: span.label.clone(),
            state: if self.is_active(index) { FaultState::Active } else { FaultState::Ended },
            what: span.describe(),
            hosts: span.hosts.clone(),
            began_ns: Some(span.start_ns),
            ended_ns: (!self.is_active(index)).then_some(ended_ns),
            hits: span.hits + applied.ids.iter().map(|id| self.world.fault_state(*id).hits).sum::<u64>(),
        }
    }

    /// The fault with this label. Of one that has followed several events it is the last time, with the hits of all.
    pub(super) fn fault_status(&self, label: &str) -> Result<Fault, Error> {
        let lines = &self.timeline.current_plan.faults;
        let Some(line) = lines.iter().find(|line| line.label == label) else {
            let labels: Vec<&str> = lines.iter().map(|line| line.label.as_str()).collect();
            let hint = closest(label, &labels).map(|best| format!(": did you mean `{best}`?")).unwrap_or_default();
            return Err(ErrorKind::Unknown.because(format!("no fault is called `{label}`{hint}")));
        };
        let spans = (0..self.timeline.faults.len()).filter(|index| self.timeline.faults[*index].span.label == label);
        let begun =
            spans.map(|index| self.span_status(index)).reduce(|all, last| Fault { hits: all.hits + last.hits, ..last });
        Ok(begun.unwrap_or_else(|| {
            let has_healed = matches!(line.action, Action::Heal(_))
                && self.with_watch(|watch| watch.log.as_ref().is_some_and(|log| log.began.contains_key(label)));
            let state = if has_healed { FaultState::Ended } else { FaultState::Waiting };
            let label = label.to_owned();
            let what = line.action.word().to_owned();
            Fault { label, state, what, hosts: Vec::new(), began_ns: None, ended_ns: None, hits: 0 }
        }))
    }
}

fn partitions(watch: &Watch, log: &Log) -> Vec<PartitionStatus> {
    let hosts = |nodes: &[NodeId]| nodes.iter().copied().map(host_of).collect();
    let rows = watch.cluster.partitions.iter().map(|(partition, state)| {
        let traffic = log.traffic.get(partition).copied().unwrap_or_default();
        PartitionStatus {
            topic: partition.topic.to_string(),
            partition: partition.partition,
            leader: watch.cluster.leader(partition).map(host_of),
            leader_epoch: state.leader_epoch.0,
            replicas: hosts(&state.replicas),
            isr: hosts(&state.isr),
            high_watermark: traffic.high_watermark,
            fetched: traffic.fetched,
        }
    });
    rows.collect()
}

fn groups(watch: &Watch, log: &Log) -> Vec<GroupStatus> {
    // A client that assigns its partitions itself commits without joining.
    let mut groups = log.groups.clone();
    for name in log.offsets.committed.keys() {
        groups.entry(name.clone()).or_insert((GroupState::Empty, 0));
    }
    let rows = groups.into_iter().map(|(name, (state, members))| {
        let lag = log.lag_of(&name);
        GroupStatus {
            coordinator: watch.cluster.coordinator(&name).map(host_of),
            name: name.to_string(),
            state: state.name(),
            members,
            lag,
        }
    });
    rows.collect()
}
