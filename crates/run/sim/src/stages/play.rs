//! The cluster forms, and the loads run through all phases.

use std::pin::pin;

use futures_util::future::select;
use history::Setup;
use history::hosts::host_of;
use load::start::{Loads, READER, load_infos};
use protocol::TopicPartition;
use protocol::run_time::{SECOND, Time, nanos};
use protocol::topics::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use report::measure::Window;
use report::{Crash, CrashKind, EventCount};
use runtime::lock;
use scenario::{setup, timers};

use crate::control::Function;
use crate::overload::Busy;
use crate::programs::until_over;
use crate::stages::stage::Stage;
use crate::{brokers, start, traced};

/// How the forming of the cluster ended.
pub(super) struct FormationOutcome {
    /// How busy the hardware was when it began.
    busy: Busy,
    /// When the phases begin, ns.
    origin: u64,
    result: Result<(), start::NotFormed>,
}

/// What is known when the loads end.
pub(super) struct LoadsEnd {
    pub at: Time,
    /// How busy the hardware was at the beginning of the loads.
    pub busy_at_first: Busy,
    /// The same at the first fault, or else at the end.
    pub busy_before_faults: Busy,
    /// Whether there was a fault.
    pub struck: bool,
    /// Whether `fail_fast` has stopped the phases.
    pub stopped: bool,
    pub has_no_cluster: bool,
    pub happened: Vec<EventCount>,
    pub without_coordinator: Vec<String>,
}

impl Stage<'_> {
    /// Waits until the cluster serves and the programs have begun, and then for the next whole second, at which the
    /// phases begin.
    pub async fn form(&mut self) -> FormationOutcome {
        let busy = Busy::now(&self.world, self.scenario);
        let mut result = start::form(&self.world, self.scenario, &self.setup, &self.watch, &mut self.driver).await;
        if result.is_ok() {
            result = self.write_initial_data().await;
        }
        if let Some(programs) = &self.programs
            && result.is_ok()
        {
            // Time is still skipped, so that programs need not wait for the first phase.
            let earliest = if self.driver.cluster().traced.is_some() { nanos(traced::FORMATION_TIME) } else { 0 };
            self.world.sleep_until(Time(earliest.max((self.world.now().0 / SECOND + 1) * SECOND) - 1)).await;
            programs.start(self.driver.cluster()).await;
        }
        let origin = (self.world.now().0 / SECOND + 1) * SECOND;
        self.world.sleep_until(Time(origin)).await;
        lock(&self.watch).goals.count_from(Time(origin));
        assert!(self.driver.timeline.windows.is_empty(), "the first window is that of the setup");
        self.driver.timeline.windows.push(Window::setup(origin));
        FormationOutcome { busy, origin, result }
    }

    async fn write_initial_data(&mut self) -> Result<(), start::NotFormed> {
        let Some(env) = self.driver.cluster().env(READER).cloned() else { return Ok(()) };
        let entries = load_infos(self.scenario);
        let bootstrap = brokers::bootstrap(self.scenario);

        self.world.suspend_data_costs(true);
        let written = load::initial_data::write(self.scenario, &entries, &env, &self.recorder, &bootstrap).await;
        self.world.suspend_data_costs(false);
        Ok(written?)
    }

    /// Starts the loads and lets all phases pass. A cluster that has not formed gets neither.
    pub async fn play(&mut self, formed: FormationOutcome, function: Option<Function<'_>>) -> LoadsEnd {
        let FormationOutcome { mut busy, origin, result } = formed;
        let mut stopped = false;
        let has_no_cluster = result.is_err();
        match result {
            Ok(()) if self.programs.as_ref().is_some_and(|programs| programs.silent().is_some()) => {}
            Ok(()) => {
                busy = Busy::now(&self.world, self.scenario);
                let of_phases = &self.driver.timeline.rate();
                let world = &self.world;
                let scenario = self.scenario;
                let hosts = self.driver.cluster();
                let recorder = &self.recorder;
                let producers = &self.producers;
                let bootstrap = &brokers::bootstrap(scenario);
                let loads = Loads {
                    scenario,
                    recorder,
                    producers,
                    bootstrap,
                    origin,
                    of_phases,
                    stream: &|name| world.rng(name),
                    start_fuzzer: fuzzer::start,
                };
                loads.start_echo(hosts);
                loads.start(hosts);
                let commands = self.driver.queue.as_ref().map(|queue| queue.until_over(function));
                let phases = until_over(self.programs.as_ref(), scenario_runner::phases::play(&mut self.driver));
                let phases = async {
                    match commands {
                        Some(commands) => _ = select(pin!(phases), pin!(commands)).await,
                        None => phases.await,
                    }
                };
                stopped = self.fail_fast.unless_failed(phases).await.is_none();
                scenario_runner::phases::end_phase(&mut self.driver);
            }
            Err(error) => {
                let crash = Crash {
                    kind: CrashKind::NoCluster,
                    at_ns: origin,
                    host: "cluster".to_owned(),
                    message: error.to_string(),
                };
                lock(&self.watch).processes.crashes.push(crash);
            }
        }
        if let Some(queue) = self.driver.queue.take() {
            queue.close();
            // Commands may have set clocks, or changed how long records are kept.
            let Setup { clocks_lie, kept, .. } = setup::setup(&self.driver.timeline.current_plan);
            self.setup.clocks_lie = clocks_lie;
            self.setup.kept = kept;
        }
        let exists = |partition: &TopicPartition| lock(&self.watch).cluster.partitions.contains_key(partition);
        self.recorder.settle_added_partitions(self.scenario, &mut self.setup, &exists);
        // Nothing is owed of these any more.
        self.setup.topics.retain(|topic| !self.driver.has_given_up(&topic.name));
        let at = self.world.now();
        let struck = self.driver.busy_before.is_some();
        let busy_before_faults =
            self.driver.busy_before.take().unwrap_or_else(|| Busy::now(&self.world, self.scenario));
        self.recorder.end(at.0);
        let happened = lock(&self.watch).goals.happened.clone().into_iter().map(EventCount::from).collect();
        LoadsEnd {
            at,
            busy_at_first: busy,
            busy_before_faults,
            struck,
            stopped,
            has_no_cluster,
            happened,
            without_coordinator: self.without_coordinator(),
        }
    }

    /// The partitions of groups and transactions that can take no records now.
    fn without_coordinator(&self) -> Vec<String> {
        let up = self.driver.up();
        let watch = lock(&self.watch);
        let mut stopped = Vec::new();
        for (topic, least) in
            [(OFFSETS_TOPIC, "min.insync.replicas"), (TRANSACTIONS_TOPIC, "transaction.state.log.min.isr")]
        {
            let least = usize::try_from(timers::number(self.scenario, least)).unwrap_or(1);
            for (partition, state) in watch.cluster.partitions.iter().filter(|(partition, _)| partition.topic == topic)
            {
                let is_whole = state.isr.len() >= least.min(state.replicas.len())
                    && state.isr.iter().all(|node| up.contains(&host_of(*node)));
                if state.leader.is_none() || !is_whole {
                    stopped.push(partition.to_string());
                }
            }
        }
        stopped
    }
}
