//! How a simulated cluster takes the course of [`player::ending`].

use std::convert::Infallible;
use std::time::Duration;

use history::{CoreEnd, GroupEnd, Stuck};
use load::groups::{WRITTEN, describe};
use load::read_back::read_back;
use load::record::Recorder;
use load::start::READER;
use player::ending::{Ended, Ending, Healed, RECOVERY_MAX, Reading};
use protocol::run_time::Time;
use protocol::{ApiKey, LeaderEpoch, TopicPartition};
use report::CoreRow;
use runtime::{Env, lock};
use scenario::timers;

use crate::programs::judge::await_caught_up;
use crate::stages::stage::Stage;
use crate::{brokers, core, ending, stuck};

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
        };
        // The disks are looked at right after this, before a coordinator notices that the members are gone.
        let Ok(ended) = player::ending::end(&mut cluster, scenario, &partitions).await;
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

struct Recovering<'s, 'a> {
    stage: &'s mut Stage<'a>,
    had_core: bool,
    is_cut_short: bool,
    read_timeout: Duration,
}

impl Recovering<'_, '_> {
    fn reader(&mut self) -> Env {
        self.stage.driver.cluster().env(READER).cloned().expect("no fault ends the reader")
    }

    fn leader_epochs(&self, partitions: &[TopicPartition]) -> Vec<Option<LeaderEpoch>> {
        let watch = lock(&self.stage.watch);
        partitions.iter().map(|it| watch.cluster.partitions.get(it).map(|state| state.leader_epoch)).collect()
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
        let bound = timers::progress_bound(scenario, recorder.written(world.now().0));
        if self.had_core || scenario.needs_cluster() && scenario.faults.iter().any(|fault| fault.within_budget) {
            ending::replace_disks(world, watch, driver, setup, &bound).await;
        }
        Ok(Healed { at: world.now(), bound: Duration::from_nanos(bound.total_ns) })
    }

    async fn await_recovery(&mut self, healed: Healed) -> Result<(), Infallible> {
        let Stage { world, scenario, driver, recorder, watch, programs, .. } = &mut *self.stage;
        if let Some(programs) = programs {
            let has_played = driver.timeline.windows.len() > 1;
            let obstacle = programs.end(watch, driver, has_played).await;
            self.is_cut_short = obstacle.is_some();
            driver.timeline.inconclusive_reasons.extend(obstacle);
        } else {
            await_caught_up(world, scenario, watch, driver, &|| false).await;
        }
        if scenario.needs_cluster() && (scenario.early_end || healed.bound > RECOVERY_MAX) {
            if !ending::await_whole(world, watch, driver, healed.due()).await {
                // A partition that has not recovered in all that time will not be read.
                self.read_timeout = Duration::from_secs(2);
            }
        } else if scenario.needs_cluster() {
            driver.wait_until(healed.due().0).await;
        }
        ending::settle(world, scenario, recorder, healed.at).await;
        ending::await_unmuted(world, watch, driver).await;
        Ok(())
    }

    fn is_whole(&self) -> bool {
        ending::is_whole(&lock(&self.stage.watch))
    }

    async fn read(&mut self, partitions: &[TopicPartition]) -> Reading {
        let env = self.reader();
        let Stage { scenario, recorder, .. } = &*self.stage;
        let before = self.leader_epochs(partitions);
        let bootstrap = brokers::bootstrap(scenario);
        let read_back = read_back(scenario, &env, bootstrap, recorder, partitions, self.read_timeout).await;
        // Replicas differ in what they have compacted, so all readings of a partition must be of one leader.
        Reading { read_back, is_consistent: self.leader_epochs(partitions) == before }
    }

    async fn await_groups(&mut self) -> Result<(), Infallible> {
        let Stage { world, scenario, driver, recorder, watch, .. } = &mut *self.stage;
        let began = world.now();
        let bound = Duration::from_nanos(timers::group_bound(scenario));
        // The search for a coordinator may wait behind a Fetch that is throttled.
        let unmuted = || lock(watch).muted_until.get(&ApiKey::Fetch).copied().unwrap_or(Time::ZERO);
        let due = || unmuted().clamp(began, began + RECOVERY_MAX) + bound;
        while world.now() < due() && !recorder.are_groups_whole(world.now().0) {
            driver.wait_until(due().min(world.now() + Duration::from_millis(500)).0).await;
        }
        Ok(())
    }

    async fn describe_groups(&mut self) -> Vec<GroupEnd> {
        self.stage.world.sleep(WRITTEN).await;
        let env = self.reader();
        let Stage { world, scenario, .. } = &*self.stage;
        describe(scenario, &env, brokers::bootstrap(scenario), &|| world.now().0).await
    }
}
