//! The stage after the loads: takes the steps of [`scenario_runner::ending`] on the simulated cluster.

use std::convert::Infallible;
use std::time::Duration;

use client::Admin;
use collections::SortedMap;
use history::{CoreEnd, GroupEnd, Stuck};
use load::groups::{WRITTEN, describe};
use load::read_back::read_back;
use load::record::Recorder;
use load::start::READER;
use protocol::run_time::{Time, nanos};
use protocol::{ApiKey, TopicPartition};
use report::CoreRow;
use runtime::{Env, Observation, lock};
use scenario::{Scenario, timers};
use scenario_runner::ending::{Ended, Ending, Healed, RECOVERY_MAX, Reading};
use world::Stop;

use crate::programs::judge::{await_caught_up, transaction_timeouts};
use crate::stages::stage::Stage;
use crate::{brokers, core, final_leader, recovery, stuck};

/// How everything was healed and read back.
pub(super) struct SimulatedEnd {
    pub ended: Ended,
    /// Whether `fail_fast` has stopped the run, so that nothing was read back.
    pub stopped: bool,
    /// Whether programs could not finish their work.
    pub is_cut_short: bool,
    pub core: Option<CoreEnd>,
    pub core_row: Option<CoreRow>,
    pub stuck: Vec<Stuck>,
}

impl Stage<'_> {
    /// Lets a core recover if the scenario asks for that, and then all nodes.
    pub async fn end(&mut self) -> SimulatedEnd {
        let scenario = self.scenario;
        if scenario.core_first || !self.driver.timeline.faults.is_empty() {
            // To heal a cluster, nodes are paused and disks replaced.
            lock(&self.watch).processes.fault_begins();
        }
        let mut core = None;
        // That step writes records of its own to every partition, which a program could not parse.
        if scenario.core_first && scenario.needs_cluster() && self.programs.is_none() {
            core = core::phase(&self.world, scenario, &self.setup, &self.watch, &mut self.driver, &self.recorder).await;
        }
        let (core, core_row) = core.unzip();
        let partitions: Vec<TopicPartition> = self.setup.partitions().collect();
        let mut cluster = Recovering {
            stage: self,
            had_core: core.is_some(),
            is_cut_short: false,
            read_timeout: Duration::from_secs(60),
            healed: None,
            read_at: SortedMap::new(),
        };
        let Ok(mut ended) = scenario_runner::ending::end(&mut cluster, scenario, &partitions).await;
        if let Some(healed) = cluster.healed
            && scenario.needs_cluster()
        {
            cluster.come_to_rest(&mut ended, &partitions, healed).await;
        }
        let is_cut_short = cluster.is_cut_short;
        let stuck = stuck::at_the_end(scenario, &self.setup, &lock(&self.watch), &self.driver.up(), &ended.read_back);
        SimulatedEnd { ended, stopped: false, is_cut_short, core, core_row, stuck }
    }

    /// Ends the run as it is.
    pub fn stop(&self) -> SimulatedEnd {
        let ended = Ended::stopped(self.world.now());
        SimulatedEnd { ended, stopped: true, is_cut_short: true, core: None, core_row: None, stuck: Vec::new() }
    }
}

pub(super) struct Recovering<'s, 'a> {
    pub stage: &'s mut Stage<'a>,
    had_core: bool,
    is_cut_short: bool,
    /// How long the read-back may make no progress.
    read_timeout: Duration,
    /// With all the time that the recovery may take.
    healed: Option<Healed>,
    /// When the last reading of each partition began.
    pub read_at: SortedMap<TopicPartition, Time>,
}

impl Recovering<'_, '_> {
    fn reader(&mut self) -> Env {
        self.stage.driver.cluster().env(READER).cloned().expect("no fault ends the reader")
    }

    /// Asks the coordinators for the groups of this scenario.
    pub async fn describe(&mut self, scenario: &Scenario) -> Vec<GroupEnd> {
        let env = self.reader();
        describe(scenario, &env, brokers::bootstrap(scenario), &|| self.now().0).await
    }
}

impl Ending for Recovering<'_, '_> {
    type Error = Infallible;

    fn now(&self) -> Time {
        self.stage.world.now()
    }

    fn recorder(&self) -> &Recorder {
        &self.stage.recorder
    }

    async fn wait_until(&mut self, at: Time) -> Result<(), Infallible> {
        self.stage.driver.wait_until(at.0).await;
        Ok(())
    }

    async fn heal(&mut self) -> Result<Healed, Infallible> {
        let Stage { world, scenario, setup, driver, recorder, watch, .. } = &mut *self.stage;
        driver.heal_all().await;
        if let Some(traced) = driver.cluster().traced.clone() {
            // The bounds are those of the protocol. They do not include the time that a program takes to start.
            recovery::await_serving(world, watch, driver, world.now() + traced.start_timeout()).await;
        }
        let bound = timers::progress_bound(scenario, recorder.written(world.now().0));
        if let Some(host) = scenario.final_leader() {
            final_leader::take_over(world, scenario, watch, driver, setup, &bound, &host).await;
        } else if self.had_core || scenario.needs_cluster() && scenario.faults.iter().any(|fault| fault.within_budget) {
            recovery::replace_disks(world, watch, driver, setup, &bound).await;
        }
        lock(watch).processes.heal(world.now());
        Ok(*self.healed.insert(Healed { at: world.now(), bound: Duration::from_nanos(bound.total_ns) }))
    }

    async fn await_recovery(&mut self, mut healed: Healed) -> Result<Healed, Infallible> {
        let Stage { world, scenario, driver, recorder, watch, programs, .. } = &mut *self.stage;
        if let Some(programs) = programs {
            let has_played = driver.timeline.windows.len() > 1;
            let obstacle = programs.end(watch, driver, has_played).await;
            self.is_cut_short = obstacle.is_some();
            driver.timeline.inconclusive_reasons.extend(obstacle);
        } else {
            await_caught_up(world, scenario, watch, driver, &|| false).await;
        }

        let is_large = scenario.needs_cluster() && timers::is_large(scenario, nanos(healed.bound));
        if scenario.needs_cluster() {
            let ends_early =
                scenario.early_end || driver.cluster().traced.is_some() || is_large || healed.bound > RECOVERY_MAX;
            if ends_early {
                recovery::await_whole(world, watch, driver, healed.due()).await;
            } else {
                driver.wait_until(healed.due().0).await;
            }
            healed = recovery::await_slowed_disks(world, watch, driver, healed).await;
            healed = recovery::await_catch_up(world, scenario, watch, driver, healed).await;
            if ends_early && !is_large && !recovery::is_whole(&lock(watch)) {
                // A partition that has not recovered in all that time will not be read.
                self.read_timeout = Duration::from_secs(2);
            }
        }
        if scenario.await_consumers || (is_large && !scenario.early_end) {
            recovery::await_consumers(world, scenario, recorder, driver, healed.due()).await;
        }
        recovery::settle(world, scenario, recorder, healed.at).await;
        recovery::await_unmuted(world, watch, driver).await;

        if is_large {
            // Reading terabytes at the speed of the hardware would take longer than the phases, and is not measured.
            world.lift_read_limits();
        }
        Ok(*self.healed.insert(healed))
    }

    fn is_whole(&self) -> bool {
        recovery::is_whole(&lock(&self.stage.watch))
    }

    fn hold_logs(&mut self, is_held: bool) {
        let Stage { world, scenario, driver, watch, .. } = &mut *self.stage;
        if driver.cluster().traced.is_some() {
            return;
        }
        lock(watch).changes.is_following = true;
        lock(watch).surveyor.are_logs_held = is_held;
        for host in scenario.cluster.broker_hosts() {
            if let Some(env) = driver.cluster().env(&host) {
                broker::shard::hold_logs(env, is_held);
            }
        }
        let what = if is_held { "retention and compaction are held" } else { "retention and compaction go on" };
        world.observe(None, Observation::Note { what: what.to_owned() });
    }

    fn stop_clients(&mut self) {
        let Stage { world, scenario, driver, .. } = &mut *self.stage;
        // Programs have ended by now.
        for host in scenario.client_hosts() {
            if let Some(id) = driver.cluster().id(&host)
                && scenario.program_on(&host).is_none()
            {
                world.stop(id, Stop::Exit);
            }
        }
    }

    async fn read(&mut self, partitions: &[TopicPartition]) -> Reading {
        let env = self.reader();
        let Stage { scenario, recorder, watch, .. } = &*self.stage;
        let bootstrap = brokers::bootstrap(scenario);
        let timeouts = transaction_timeouts(scenario, &lock(watch));
        let read_back = read_back(scenario, &env, bootstrap, recorder, partitions, self.read_timeout, &timeouts).await;
        for partition in partitions {
            self.read_at.insert(partition.clone(), Time(read_back.began_ns.unwrap_or(0)));
        }

        // A broker with outdated metadata may have answered from a deleted topic of the same name. The reading counts
        // as outdated once that broker catches up.
        if let Some(healed) = self.healed {
            let Stage { world, driver, watch, .. } = &mut *self.stage;
            recovery::await_deletions(world, watch, driver, healed.due()).await;
        }
        if self.stage.has_traced_nodes() {
            let config = load::config::config(self.stage.scenario, "admin", brokers::bootstrap(self.stage.scenario));
            return Reading::of_black_box(read_back, &Admin::new(&env, config), partitions).await;
        }
        Reading { read_back, is_consistent: self.outdated(partitions).is_empty() }
    }

    async fn await_groups(&mut self) -> Result<(), Infallible> {
        let Stage { world, scenario, driver, recorder, watch, .. } = &mut *self.stage;
        let began = world.now();
        let bound = Duration::from_nanos(timers::group_bound(scenario));
        // The search for a coordinator may wait behind a Fetch that is throttled.
        let unmuted = || lock(watch).muted_until.get(&ApiKey::Fetch).copied().unwrap_or(Time::ZERO);
        let due = || unmuted().clamp(began, began + RECOVERY_MAX) + bound;
        while world.now() < due() && !recorder.are_groups_whole(world.now().0) {
            let was_whole = recovery::is_whole(&lock(watch));
            driver.wait_until(due().min(world.now() + Duration::from_millis(500)).0).await;
            if !was_whole && recovery::is_whole(&lock(watch)) {
                instrument::sometimes!("recovered_while_awaiting_groups");
            }
        }
        Ok(())
    }

    async fn describe_groups(&mut self) -> Vec<GroupEnd> {
        self.stage.world.sleep(WRITTEN).await;
        self.describe(self.stage.scenario).await
    }
}
