//! The traced nodes of a run, and what their messages have shown.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use cluster_checks::event::{Stamped, StampedFact};
use collections::SortedMap;
use history::hosts::{host_of, node_id};
use protocol::TopicPartition;
use protocol::run_time::Time;
use report::TracedBroker;
use runtime::{Env, Observation, lock};
use scenario::{Effective, FaultKind, Reach, ReachKind, Scenario, timers, traced};
use tokio::sync::Notify;
use traced_nodes::{Broker, Nodes};
use world::World;

use super::polling;
use super::program_logs::LogReport;
use super::replicas::Progress;
use super::wire::Wire;
use crate::programs::observed::Observed;
use crate::watch::Watch;

/// Removes from a plan what traced nodes cannot do or show, and describes the broker for the result.
pub(crate) fn fit_plan(plan: &mut Scenario, broker: &Broker) -> TracedBroker {
    let mut described = TracedBroker {
        name: broker.name(),
        kafka_version: broker.kafka_version(),
        java_version: broker.java_version(),
        skipped_faults: traced::remove_unsupported_faults(plan),
        omissions: broker.fit_properties(plan),
        ..TracedBroker::default()
    };
    if !plan.hardware.costs.are_none() {
        let profile = plan.hardware.costs.title();
        described.omissions.push(format!("of the hardware {profile}, only the links and the time of an fsync apply"));
    }
    traced::remove_machines(plan);
    if plan.faults.iter().any(|line| matches!(line.action.kind(), FaultKind::SlowDisk | FaultKind::StallDisk)) {
        described.omissions.push("faults do not delay reads, as if all files were in the page cache".to_owned());
    }

    // Rebalances are found afterwards, in the history.
    let is_hidden = |goal: &mut Reach| !traced::is_visible(goal.kind) && goal.kind != ReachKind::Rebalancing;
    let hidden = Vec::from_iter(plan.expect.reach.extract_if(.., is_hidden).map(|goal| goal.text.value));
    if !hidden.is_empty() {
        described.omissions.push(format!("not visible from outside, so not checked: {}", hidden.join(", ")));
    }
    described
}

/// Clones are handles of the same cluster.
#[derive(Clone)]
pub(crate) struct TracedCluster {
    pub nodes: Nodes,
    pub(super) wire: Arc<Mutex<Wire>>,
    has_events: Arc<Notify>,
}

impl TracedCluster {
    pub fn new(nodes: Nodes, scenario: &Scenario) -> Self {
        Self { nodes, wire: Arc::new(Mutex::new(Wire::new(scenario))), has_events: Arc::default() }
    }

    /// How long a node may take to start.
    pub const fn start_timeout(&self) -> Duration {
        self.nodes.timeout()
    }

    /// Takes a fact of the world. Returns the log ends that it shows.
    pub fn observe_fact(&self, fact: &world::FactEvent) -> Vec<Progress> {
        let mut wire = lock(&self.wire);
        wire.observe_fact(fact);
        if !wire.events.is_empty() {
            self.has_events.notify_one();
        }
        std::mem::take(&mut wire.replicas.progress)
    }

    /// Takes an event of a host.
    pub fn observe_event(&self, host: &str, event: &world::Event) {
        lock(&self.wire).observe_event(host, &event.what);
        match &event.what {
            Observation::DiskReplaced => self.nodes.wipe(host),
            Observation::DiskFault { path, error: false, .. } => self.nodes.note_corruption(host, path),
            _ => {}
        }
    }

    /// From now on, shows the checks of programs what the logs contain.
    pub fn follow_logs(&self, world: &World, watch: &Arc<Mutex<Watch>>, scenario: &Scenario) {
        let effective = Effective::of(scenario);
        let min_isrs =
            SortedMap::from_iter(scenario.topics.iter().map(|it| (it.name.value.clone(), effective.min_isr(it))));
        let default_min_isr = timers::number(scenario, "min.insync.replicas") as u32;
        let topics = lock(watch).topics();
        let wire = Arc::clone(&self.wire);
        world.on_event(Box::new(move |event| {
            if let Observation::PartitionCommitted { partition, topic_id, replicas, .. } = &event.what {
                let TopicPartition { topic, partition: index } = partition;
                let min_isr =
                    min_isrs.get(&**topic).unwrap_or(&default_min_isr).min(&(replicas.len() as u32)).to_owned();
                let partition = TopicPartition::new(topics.checker_name(topic, *topic_id), *index);
                lock(&wire).replicas.of_programs.add((*topic_id, *index), partition, min_isr);
            }
        }));

        let cluster = self.clone();
        let world = world.clone();
        let watch = Arc::clone(watch);
        self.nodes.follow_logs(Arc::new(move |host, partition, change| {
            lock(&cluster.wire).observe_log_change(node_id(host), partition, change);
            cluster.report_logs(world.now(), &mut lock(&watch).programs);
        }));
    }

    /// Passes on what the logs have shown since the last call.
    pub fn report_logs(&self, at: Time, programs: &mut Observed) {
        let reports = std::mem::take(&mut lock(&self.wire).replicas.of_programs.reports);
        for (node, report) in reports {
            let host = host_of(node).into();
            match report {
                LogReport::Event(what) => programs.event(&Stamped { id: 0, at_ns: at.0, host, node, cause: 0, what }),
                LogReport::Fact(what) => programs.observe_fact(&StampedFact::new(0, at.0, host, node, what)),
            }
        }
    }

    /// No event tells of this if the host has no process.
    pub fn note_power_loss(&self, host: &str) {
        lock(&self.wire).replicas.damage_disk(node_id(host));
        self.nodes.note_power_loss(host);
    }

    /// Reports the events that the messages show, from now on. A subscriber of facts must not call the world itself.
    pub fn start_reporting(&self, world: &World, env: &Env, scenario: &Scenario) {
        let Self { wire, has_events, .. } = self.clone();
        let world = world.clone();
        env.spawn_detached("reporting", async move {
            loop {
                has_events.notified().await;
                let events = std::mem::take(&mut lock(&wire).events);
                for (node, what) in events {
                    world.observe(world.host(&host_of(node)), what);
                }
            }
        });
        polling::start(env, scenario, &self.wire, &self.has_events);
    }
}
