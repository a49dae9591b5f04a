//! The first stage: the hosts of a run, with what drives and watches them.

use std::sync::{Arc, Mutex};

use cluster_checks::ProgramRecords;
use history::Setup;
use instrument::guards::Listening;
use load::producer::RunningProducers;
use load::record::Recorder;
use load::start::{READER, echo_partition, load_infos};
use program_host::Bridge;
use runtime::lock;
use scenario::node::BadConfiguration;
use scenario::{Scenario, setup};
use world::World;

use crate::brokers::{self, Brokers};
use crate::cluster::{EchoServers, Program, SimulatedCluster};
use crate::fail_fast::FailFast;
use crate::outcome::Options;
use crate::programs::Programs;
use crate::stages::follow::{follow, follow_traced};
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
        fail_fast: FailFast,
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
        budget.infers_elr = setup.elr && traced.as_ref().is_some_and(|traced| traced.lacks_elr);
        let followed = traced.as_ref().filter(|traced| traced.follows_replicas());
        if let Some(followed) = followed {
            auditor.look_from_outside(followed.start_date);
        }
        let auditor = (traced.is_none() || followed.is_some()).then_some(auditor);
        let watch = Arc::new(Mutex::new(Watch::new(auditor, budget, &scenario.expect.reach, options.trace.clone())));
        let watched = || lock(&watch);
        watched().processes.registrations.set_timeouts(scenario);
        watched().cluster.places_groups_by_hash = traced.is_some();
        watched().processes.are_traced = traced.is_some();
        watched().derives_events = followed.is_some();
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
        hosts.node_disks.are_traced = traced.is_some();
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
