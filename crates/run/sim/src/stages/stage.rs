//! The first stage: the hosts of a run, with what drives and watches them.

use std::sync::{Arc, Mutex};

use cluster_checks::ProgramRecords;
use history::Setup;
use instrument::guards::Listening;
use load::producer::RunningProducers;
use load::record::Recorder;
use load::start::{READER, echo_partition, load_infos};
use program_host::Bridge;
use protocol::topics::METADATA_TOPIC;
use runtime::{Observation, lock};
use scenario::node::BadConfiguration;
use scenario::{Scenario, setup};
use world::World;

use crate::brokers::{self, Brokers};
use crate::cluster::{EchoServers, Program, SimulatedCluster};
use crate::fail_fast::FailFast;
use crate::full_size::disturbances::disturbed_for;
use crate::outcome::Options;
use crate::programs::Programs;
use crate::timeline::Driver;
use crate::traced::TracedCluster;
use crate::watch::{BrokerSampler, Guards, Surveyor, Watch};
use crate::{secure, start};
use scenario_runner::budget::{Budget, Config};

pub(super) struct Stage<'a> {
    pub world: World,
    pub scenario: &'a Scenario,
    pub setup: Setup,
    pub producers: RunningProducers,
    pub driver: Driver<'a>,
    pub recorder: Recorder,
    pub watch: Arc<Mutex<Watch>>,
    pub fail_fast: FailFast,
    pub programs: Option<Programs<'a>>,
    /// Whether this is a run of `simctl serve --control`.
    pub is_served: bool,
    _guard_reports: Listening,
}

impl<'a> Stage<'a> {
    /// Makes the hosts, connects checkers and records to the world's events, and starts a process on each host.
    pub fn build(
        world: &World,
        scenario: &'a Scenario,
        options: &Options,
        bridge: Option<Bridge>,
        traced: Option<TracedCluster>,
        is_interrupted: Option<fn() -> bool>,
        progress: &'a mut dyn FnMut(u64),
    ) -> Result<Self, BadConfiguration> {
        if let Some(window) = &options.record {
            world.record(window.clone());
        }
        let setup = setup::setup(scenario);
        let mut auditor = cluster_checks::Auditor::with(
            &setup,
            setup::unclean_topics(scenario),
            brokers::limits(scenario, &setup),
            secure::policy(scenario),
        );
        // Without fuzzer clients their check has nothing to evaluate. It is left out unless the scenario names it.
        let is_named = |slug: &str| scenario.expect.safety.iter().any(|wanted| wanted == slug);
        auditor.retain(|it| it.id != "C-API" || scenario.fuzzer().next().is_some() || is_named(it.slug));
        let mut budget = Budget::new(&Config::of(scenario, setup.clone()));
        budget.changing_voters = scenario.cluster.first_voters().map(|_| Default::default());
        let auditor = if traced.is_some() { None } else { Some(auditor) };
        let watch = Arc::new(Mutex::new(Watch::new(auditor, budget, &scenario.expect.reach, options.trace.clone())));
        let watched = || lock(&watch);
        watched().processes.registrations.set_timeouts(scenario);
        watched().cluster.places_groups_by_hash = traced.is_some();
        watched().processes.are_traced = traced.is_some();
        if traced.is_none() {
            watched().surveyor = Surveyor::new(scenario);
            watched().sampler = BrokerSampler::new(scenario);
            watched().guards = Guards::new(scenario);
        }
        watched().processes.ends_when_full = scenario.cluster.conduct().is_kafka();
        if !scenario.programs.is_empty() {
            let own = start::client_hosts(scenario).into_iter().filter(|host| scenario.program_on(host).is_none());
            watched().programs.records = Some(ProgramRecords::new(own.collect()));
        }
        let fail_fast = FailFast::new(scenario, is_interrupted);
        let partitions = if scenario.needs_cluster() {
            scenario.workload_partitions()
        } else {
            scenario.loads.iter().map(|load| echo_partition(&load.name.value)).collect()
        };
        let recorder = Recorder::new(load_infos(scenario), partitions, Some(Box::new(watched().topics())));
        follow(world, &watch, &fail_fast, &recorder);
        if let Some(traced) = &traced {
            follow_traced(world, &watch, traced);
            recorder.set_other_brokers();
            if !scenario.programs.is_empty() {
                traced.follow_logs(world, &watch, scenario);
            }
        }
        recorder.follow_loss_events({
            let watch = Arc::clone(&watch);
            move |id| lock(&watch).auditor.as_mut().is_some_and(|auditor| auditor.is_past_data_loss(id))
        });
        let program: Box<dyn Program> = match &traced {
            Some(traced) => Box::new(traced.nodes.clone()),
            None if scenario.needs_cluster() => Box::new(Brokers::new(scenario)?),
            None => Box::new(EchoServers),
        };
        let clients = start::client_hosts(scenario);
        let mut hosts = SimulatedCluster::add_hosts(world, scenario, program, &clients, |id, name, node| {
            watched().name_host(id.0, name, node);
        });
        hosts.keeps_packed = true;
        if let Some(factors) = scenario.scale.applied() {
            world.scale_data(factors.bytes, scenario::node::PORT);
            watched().cluster.gauges.scale = report::Scale::of(scenario);
        }
        if let Some(secure) = &mut hosts.secure {
            secure.bridge.clone_from(&bridge);
        }
        lock(&watch).disks = hosts.node_disks.clone();
        hosts.before_start({
            let watch = Arc::clone(&watch);
            move |disk| lock(&watch).before_start(disk)
        });
        let late_brokers = scenario.late_brokers();
        for name in scenario.cluster.hosts().iter().chain(&clients).filter(|name| !late_brokers.contains(*name)) {
            hosts.start(name);
        }
        if let (Some(traced), Some(env)) = (&traced, hosts.env(READER)) {
            traced.start_reporting(world, env, scenario);
        }
        hosts.traced = traced;
        let programs = bridge.map(|bridge| Programs::new(world, scenario, bridge, &hosts));
        let driver = Driver::new(world, scenario, Arc::clone(&watch), recorder.clone(), hosts, progress);
        let producers = driver.producers.clone();
        Ok(Self {
            _guard_reports: listen_to_guards(world, &watch),
            world: world.clone(),
            is_served: false,
            scenario,
            setup,
            producers,
            driver,
            recorder,
            watch,
            fail_fast,
            programs,
        })
    }

    pub fn has_traced_nodes(&mut self) -> bool {
        self.driver.cluster().traced.is_some()
    }
}

fn listen_to_guards(world: &World, watch: &Arc<Mutex<Watch>>) -> Listening {
    let world = world.clone();
    let watch = Arc::clone(watch);
    Listening::new(Box::new(move |guard, report| {
        let watch = &mut *lock(&watch);
        watch.guards.take_report(guard, report, world.now(), &watch.ends);
    }))
}

/// Shows every event and fact of the world to the watch, and the files that a node is about to delete.
fn follow(world: &World, watch: &Arc<Mutex<Watch>>, fail_fast: &FailFast, recorder: &Recorder) {
    world.on_event(Box::new({
        let watch = Arc::clone(watch);
        let world = world.clone();
        let fail_fast = fail_fast.clone();
        let recorder = recorder.clone();
        move |event| {
            if let Some(period) = disturbed_for(&event.what) {
                recorder.refine_until(event.at + period);
            }
            let mut watch = lock(&watch);
            if let (Observation::QuorumTrimmed { .. } | Observation::QuorumSnapshot { .. }, Some(host)) =
                (&event.what, event.host)
            {
                let dir = format!("{METADATA_TOPIC}-0/");
                let files = watch
                    .disks
                    .files(&world, host, |device| world.files_where(host, device, |path| path.starts_with(&dir)));
                let damage = watch.disks.damage(&world, host);
                watch.before_trim(host.0, files, damage);
            }
            watch.event(event);
            if let (Observation::LogStart { partition, to, .. }, Some(host)) = (&event.what, event.host) {
                let dir = format!("{}-{}/", partition.topic, partition.partition);
                let behind = format!("{dir}{:020}", to.0);
                let is_passed = |path: &str| path.starts_with(&dir) && path < &*behind && path.contains(".log");
                let files = watch.disks.files(&world, host, |device| world.packed_files(host, device, is_passed));
                watch.before_deletion(host.0, files);
            }
            watch.survey(&world, event);
            fail_fast.examine(&mut watch);
        }
    }));
    world.on_fact(Box::new({
        let watch = Arc::clone(watch);
        move |fact| lock(&watch).observe_fact(fact)
    }));
}

/// Also shows the events and facts to the cluster of traced nodes, and gives the watch what that has found.
fn follow_traced(world: &World, watch: &Arc<Mutex<Watch>>, traced: &TracedCluster) {
    world.on_event(Box::new({
        let world = world.clone();
        let traced = traced.clone();
        move |event| {
            if let Some(host) = event.host {
                traced.observe_event(&world.name(host), event);
            }
        }
    }));

    let watch = Arc::clone(watch);
    let traced = traced.clone();
    world.on_fact(Box::new(move |fact| {
        let mut watch = lock(&watch);
        for progress in traced.observe_fact(&fact) {
            watch.ends.set_end(progress.node, progress.partition, progress.end, fact.at);
        }
        traced.report_logs(fact.at, &mut watch.programs);
        watch.observe_fact(fact);
    }));
}
