//! The traced nodes of a run, and what their messages have shown.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use history::hosts::{DEVICE, host_of, node_id};
use protocol::NodeId;
use protocol::run_time::Time;
use report::TracedBroker;
use runtime::{Env, Observation, lock};
use scenario::{FaultKind, Reach, ReachKind, Scenario, traced};
use tokio::sync::Notify;
use traced_nodes::{Broker, FileChange, Nodes};
use world::World;

use super::derived::{Derivation, Report};
use super::polling;
use super::replicas::Progress;
use super::wire::{Source, Wire};

/// The release of Kafka whose responses the fuzzer clients expect.
const REFERENCE_RELEASE: [u32; 2] = [4, 3];
/// From this release on, a new cluster has eligible leader replicas (KIP-966).
const FIRST_RELEASE_WITH_ELR: [u32; 2] = [4, 1];

/// Removes from a plan what traced nodes cannot do or show, and describes the broker for the result.
pub(crate) fn fit_plan(plan: &mut Scenario, broker: &Broker) -> TracedBroker {
    let mut described = TracedBroker {
        name: broker.name(),
        kafka_version: broker.kafka_version(),
        java_version: broker.java_version(),
        processor: broker.kafka_version().map(|_| traced_nodes::describe_processor()),
        skipped_faults: traced::remove_unsupported_faults(plan),
        omissions: broker.fit_properties(plan),
        ..TracedBroker::default()
    };
    described.omissions.extend(broker.describe_cold_starts());
    if plan.fuzzer().next().is_some() && broker.is_older_than(REFERENCE_RELEASE) {
        described.omissions.push("the responses to unusual requests are not checked before Kafka 4.3".to_owned());
    }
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
    /// The time from 1970 to the start of the run.
    pub start_date: Duration,
    pub(super) wire: Arc<Mutex<Wire>>,
    /// Whether the nodes answer unusual requests as an earlier release does, which the fuzzer clients do not expect.
    pub(super) is_older_than_reference: bool,
    pub lacks_elr: bool,
    has_kafka_logs: bool,
    /// `None` unless the checks of the cluster or those of programs need it.
    derivation: Option<Arc<Mutex<Derivation>>>,
    has_events: Arc<Notify>,
}

impl TracedCluster {
    pub fn new(nodes: Nodes, scenario: &Scenario, broker: &Broker, start_date: Duration) -> Self {
        Self {
            nodes,
            start_date,
            wire: Arc::new(Mutex::new(Wire::new(scenario))),
            is_older_than_reference: broker.is_older_than(REFERENCE_RELEASE),
            lacks_elr: broker.is_older_than(FIRST_RELEASE_WITH_ELR),
            has_kafka_logs: broker.has_kafka_logs(),
            derivation: (broker.has_kafka_logs() || !scenario.programs.is_empty())
                .then(|| Arc::new(Mutex::new(Derivation::new(scenario)))),
            has_events: Arc::default(),
        }
    }

    /// Whether the checks can judge the replicas and the quorum. That ends if the metadata log is unreadable.
    pub fn follows_replicas(&self) -> bool {
        self.has_kafka_logs && !matches!(lock(&self.wire).source, Source::Polling)
    }

    /// How long a node may take to start.
    pub const fn start_timeout(&self) -> Duration {
        self.nodes.timeout()
    }

    /// Takes a fact of the world. Returns the log ends that it shows, and what is derived from it.
    pub fn observe_fact(&self, fact: &world::FactEvent) -> (Vec<Progress>, Vec<(NodeId, Report)>) {
        let mut wire = lock(&self.wire);
        wire.observe_fact(fact);
        self.notify_of_events(&wire);

        let mut reports = Vec::new();
        if let Some(derivation) = &self.derivation
            && !fact.is_forced
        {
            let mut derivation = lock(derivation);
            derivation.observe_fact(&fact.what, fact.at);
            reports = derivation.take_reports();
        }
        (std::mem::take(&mut wire.replicas.progress), reports)
    }

    /// Returns what is derived from the change.
    pub fn observe_file_change(&self, host: &str, change: &FileChange, now: Time) -> Vec<(NodeId, Report)> {
        let Some(derivation) = &self.derivation else { return Vec::new() };
        let mut wire = lock(&self.wire);
        let mut derivation = lock(derivation);
        derivation.observe_file_change(node_id(host), change, now);
        for progress in derivation.take_metadata_progress() {
            wire.follow_metadata_log(progress, now);
        }
        self.notify_of_events(&wire);
        derivation.take_reports()
    }

    fn notify_of_events(&self, wire: &Wire) {
        if !wire.events.is_empty() {
            self.has_events.notify_one();
        }
    }

    pub fn observe_event(&self, world: &World, event: &world::Event) {
        let Some(id) = event.host else { return };
        let host = world.name(id);
        lock(&self.wire).observe_event(&host, &event.what);
        if let Some(derivation) = &self.derivation {
            lock(derivation).observe_event(node_id(&host), &event.what, || world.files(id, DEVICE));
        }
        match &event.what {
            Observation::DiskReplaced => self.nodes.wipe(&host),
            Observation::DiskFault { path, error: false, .. } => self.nodes.note_corruption(&host, path),
            _ => {}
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
