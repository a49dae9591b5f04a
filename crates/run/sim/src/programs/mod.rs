//! The programs of the user in a run: they start when the cluster has formed, and end before the logs are read back.
//!
//! In between the world follows the wall clock.

pub(crate) mod judge;
pub(crate) mod observed;

use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::select;
use program_host::{Bridge, Exit, Instance};
use report::duration;
use runtime::lock;
use scenario::{Life, Program, Scenario};
use world::{Time, World};

use crate::cluster::SimulatedCluster;
use crate::timeline::Driver;
use crate::watch::Watch;

/// An instance that has ended so often before its first request is given up.
const FALSE_STARTS: u32 = 3;

/// The time between two looks at something that the bridge does not announce.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Missing effects are looked for at growing intervals, of at most this share of the program's patience.
const LOOKS_PER_PATIENCE: u32 = 8;

/// A database listens a moment before it serves.
const SERVER_SETTLING: Duration = Duration::from_secs(1);

/// Tells the checks `at_end` where each consumer began.
const FIRST_OFFSETS_VARIABLE: &str = "WAVETANK_FIRST_OFFSETS";

/// The instances of all programs.
pub(crate) struct Programs<'a> {
    world: World,
    scenario: &'a Scenario,
    bridge: Bridge,
    instances: Vec<(&'a Program, Instance)>,
}

impl<'a> Programs<'a> {
    pub fn new(world: &World, scenario: &'a Scenario, bridge: Bridge, cluster: &SimulatedCluster) -> Self {
        let id = |host: &String| cluster.id(host).expect("a host of the scenario");
        let servers: Vec<_> = scenario.cluster.broker_hosts().iter().map(id).collect();
        let mut instances = Vec::new();
        for program in &scenario.programs {
            let restarts = matches!(program.life, Life::Service | Life::Supporting);
            let new = |host| Instance::new(&bridge, world, id(&host), &servers, restarts);
            instances.extend(program.hosts().map(|host| (program, new(host))));
        }
        Self { world: world.clone(), scenario, bridge, instances }
    }

    fn of(&self, lives: &'static [Life]) -> impl Iterator<Item = &(&'a Program, Instance)> {
        self.instances.iter().filter(|(program, _)| lives.contains(&program.life))
    }

    /// Prepares the run, starts the programs, and waits for the first request of each instance.
    pub async fn start(&self, cluster: &mut SimulatedCluster) {
        self.bridge.begin();
        self.start_supporting(cluster).await;
        if self.obstacle().is_some() || self.silent_server().is_some() {
            return;
        }

        for (_, instance) in self.of(&[Life::AtStart]) {
            cluster.run_instance(instance);
        }
        self.await_ends(&[Life::AtStart]).await;
        self.stop(&[Life::AtStart]).await;
        if self.obstacle().is_some() {
            return;
        }
        let began = self.world.now();
        let starting = || self.of(&[Life::Service, Life::Once]);
        for (_, instance) in starting() {
            cluster.run_instance(instance);
        }
        for (program, instance) in starting() {
            let has_begun = || self.has_begun(program, instance) || self.is_over();
            let due = began + Duration::from_nanos(program.startup);
            if self.may_drive(program) {
                self.poll_until(due, has_begun).await;
            } else {
                self.until(due, has_begun).await;
            }
        }
    }

    /// Starts the supporting programs one after the other, each when the one before it listens.
    async fn start_supporting(&self, cluster: &mut SimulatedCluster) {
        for (program, instance) in self.of(&[Life::Supporting]) {
            cluster.run_instance(instance);
            let has_begun = || self.has_begun(program, instance) || self.obstacle().is_some();
            self.until(self.world.now() + Duration::from_nanos(program.startup), has_begun).await;
            self.world.sleep_until(self.world.now() + SERVER_SETTLING).await;
        }
    }

    /// The first supporting program that has not listened within its `startup`, in a sentence.
    fn silent_server(&self) -> Option<String> {
        let mut servers = self.of(&[Life::Supporting]);
        let (program, instance) = servers.find(|(it, instance)| it.startup > 0 && !self.has_begun(it, instance))?;
        let host = instance.host();
        Some(format!(
            "{host} did not listen on $WAVETANK_PORT within {}; see {host}.log and `startup`",
            duration(program.startup)
        ))
    }

    /// Whether another program is the service under test.
    fn is_secondary(&self, program: &Program) -> bool {
        self.of(&[Life::Service])
            .find(|(it, _)| !it.is_driver)
            .is_some_and(|(main, _)| main.name.value != program.name.value)
    }

    /// Whether the program may turn out to only feed the service under test.
    fn may_drive(&self, program: &Program) -> bool {
        program.says.accepted.is_some() && self.is_secondary(program)
    }

    fn has_begun(&self, program: &Program, instance: &Instance) -> bool {
        let status = instance.status();
        if program.life == Life::Supporting {
            return status.has_listened;
        }
        status.has_sent_request || program.is_driver || status.has_claimed && self.may_drive(program)
    }

    fn is_over(&self) -> bool {
        let suites = || self.of(&[Life::Once]);
        self.obstacle().is_some() || suites().next().is_some() && suites().all(|(_, it)| it.status().ended.is_some())
    }

    /// Why the run cannot do what it is for.
    fn obstacle(&self) -> Option<String> {
        self.bridge.interruption().or_else(|| {
            self.instances.iter().find_map(|(program, instance)| {
                let host = instance.host();
                let status = instance.status();
                let has_waited = program.startup > 0 && !self.has_begun(program, instance);
                match status.ended {
                    Some(exit @ Exit::NotStarted(_)) => Some(format!("{host} {exit}")),
                    Some(exit) if program.life == Life::AtStart && (exit != Exit::Code(0) || status.exits == 0) => {
                        Some(format!("{host} did not prepare the run: it {exit}; see {host}.log and `patience`"))
                    }
                    _ if has_waited && status.exits >= FALSE_STARTS => Some(match program.life {
                        Life::Supporting => format!("{host} exited {FALSE_STARTS} times; see {host}.log"),
                        _ => format!("{host} exited {FALSE_STARTS} times without sending a request"),
                    }),
                    _ => None,
                }
            })
        })
    }

    /// The first instance that has not sent a request within its `startup`, in a sentence.
    pub fn silent(&self) -> Option<String> {
        if let Some(why) = self.silent_server() {
            return Some(why);
        }

        let awaited = self.of(&[Life::Service, Life::Once]).filter(|(program, _)| program.startup > 0);
        let (program, instance) = { awaited }.find(|(program, instance)| !self.has_begun(program, instance))?;
        let driver = if self.is_secondary(program) {
            ". If it only feeds another program, set its `says.accepted` or `driver = true`"
        } else {
            ""
        };
        let secure = self
            .scenario
            .security
            .as_ref()
            .map_or("", |_| ", with the settings of [security]; look for TLS errors in its log");
        Some(format!(
            "{} sent no request within {}: it must connect to $KAFKA_BOOTSTRAP_SERVERS \
             (see `env` and `startup`){secure}{driver}",
            instance.host(),
            duration(program.startup)
        ))
    }

    /// After the healing: lets the programs catch up, stops them, and runs the checks `at_end`. Returns what keeps the
    /// run from passing.
    pub async fn end(&self, watch: &Arc<Mutex<Watch>>, driver: &mut Driver<'_>, has_played: bool) -> Option<String> {
        let obstacle = match self.obstacle() {
            None if !has_played => self.silent(),
            obstacle => obstacle,
        };
        // An interrupted case leaves its fault behind.
        for (_, instance) in &self.instances {
            self.bridge.set_dependency_fault(self.world.now(), instance.host(), None);
        }

        if obstacle.is_none() {
            let is_interrupted = || self.obstacle().is_some();
            let healed_at = self.world.now();
            judge::await_caught_up(&self.world, self.scenario, watch, driver, &is_interrupted).await;
            self.await_inputs(watch, driver, healed_at).await;
            self.await_ends(&[Life::Once]).await;
            for program in &self.scenario.programs {
                self.await_effects(program, watch, driver).await;
            }
        }
        self.stop(&[Life::Service, Life::Once]).await;
        if obstacle.is_none() {
            let first_offsets = lock(watch).programs.traffic.as_ref().map(|traffic| lock(traffic).first_offsets());
            self.bridge.set_variable(FIRST_OFFSETS_VARIABLE, first_offsets.unwrap_or_default());
            for (_, instance) in self.of(&[Life::AtEnd]).filter(|(program, _)| !self.lists_inputs(program)) {
                driver.cluster().run_instance(instance);
            }
            self.await_ends(&[Life::AtEnd]).await;
            self.stop(&[Life::AtEnd]).await;
        }
        self.stop(&[Life::Supporting]).await;
        self.bridge.end();
        obstacle.or_else(|| self.obstacle())
    }

    fn lists_inputs(&self, lister: &Program) -> bool {
        self.scenario.programs.iter().filter_map(|it| it.inputs.as_ref()).any(|it| it.is_listed_by(&lister.name.value))
    }

    /// Takes stock of the inputs from outside Kafka, and lets the programs write them. New inputs keep arriving, so a
    /// list that was made after the programs had stopped would always have some without a record.
    async fn await_inputs(&self, watch: &Arc<Mutex<Watch>>, driver: &mut Driver<'_>, healed_at: Time) {
        let Some(traffic) = lock(watch).programs.traffic.clone() else { return };
        for (program, instance) in self.of(&[Life::AtEnd]).filter(|(program, _)| self.lists_inputs(program)) {
            self.list_rows(program, instance, driver).await;
        }

        let began = self.world.now();
        lock(&traffic).catch_up = Some(healed_at..began);
        for program in self.scenario.programs.iter().filter(|it| it.inputs.is_some() && !it.filters) {
            let is_done = || {
                let now = self.world.now();
                self.obstacle().is_some() || !lock(&traffic).live(&program.name.value, now).has_pending_inputs()
            };
            self.poll_until(began + Duration::from_nanos(program.patience), is_done).await;
        }
    }

    /// Gives a service its patience for the effects that are missing. It may have saved its inputs for later.
    async fn await_effects(&self, program: &Program, watch: &Arc<Mutex<Watch>>, driver: &mut Driver<'_>) {
        let has_effects = program.copies.is_some() || program.effects.is_some() || program.says.done.is_some();
        if program.life != Life::Service || !has_effects || program.filters {
            return;
        }

        let name = &program.name.value;
        let patience = Duration::from_nanos(program.patience);
        let began = self.world.now();
        let mut pause = POLL_INTERVAL;
        let mut missing = usize::MAX;
        let mut fell_at = began;
        loop {
            let looked_at = self.world.now();
            for (lister, instance) in self.of(&[Life::AtEnd]) {
                if program.effects.as_ref().is_some_and(|effects| effects.is_listed_by(&lister.name.value)) {
                    self.list_rows(lister, instance, driver).await;
                }
            }

            let still_missing = judge::count_missing_effects(self.scenario, &lock(watch), name);
            if still_missing == 0 || self.obstacle().is_some() {
                return;
            }
            if still_missing < std::mem::replace(&mut missing, still_missing) {
                fell_at = looked_at;
            }
            if self.world.now() >= began + patience {
                break;
            }

            driver.wait_until((self.world.now() + pause).min(began + patience).0).await;
            pause = (2 * pause).min(POLL_INTERVAL.max(patience / LOOKS_PER_PATIENCE));
        }

        if fell_at > began + patience / 2
            && let Some(traffic) = &lock(watch).programs.traffic
        {
            lock(traffic).late_programs.push(name.clone());
        }
    }

    /// Runs a program that lists rows, at most for its patience.
    async fn list_rows(&self, lister: &Program, instance: &Instance, driver: &mut Driver<'_>) {
        driver.cluster().run_instance(instance);
        let has_ended = || instance.status().ended.is_some() || self.obstacle().is_some();
        self.until(self.world.now() + Duration::from_nanos(lister.patience), has_ended).await;
        instance.stop();
        self.until(Time::NEVER, || instance.has_stopped()).await;
    }

    async fn poll_until(&self, due: Time, is_so: impl Fn() -> bool) {
        while !is_so() && self.world.now() < due {
            self.world.sleep_until(due.min(self.world.now() + POLL_INTERVAL)).await;
        }
    }

    /// Waits until these programs have ended by themselves, each at most for its patience.
    async fn await_ends(&self, lives: &'static [Life]) {
        let began = self.world.now();
        for (program, instance) in self.of(lives) {
            let has_ended = || instance.status().ended.is_some() || self.obstacle().is_some();
            self.until(began + Duration::from_nanos(program.patience), has_ended).await;
        }
    }

    async fn stop(&self, lives: &'static [Life]) {
        for (_, instance) in self.of(lives) {
            instance.stop();
        }
        self.until(Time::NEVER, || self.of(lives).all(|(_, instance)| instance.has_stopped())).await;
    }

    /// Waits until something is so, at most until `due`.
    async fn until(&self, due: Time, is_so: impl Fn() -> bool) {
        while !is_so() && self.world.now() < due {
            select(pin!(self.bridge.changed()), pin!(self.world.sleep_until(due))).await;
        }
    }
}

/// Lets the phases pass, unless the programs end the run sooner.
pub(crate) async fn until_over(programs: Option<&Programs<'_>>, phases: impl Future) {
    match programs {
        Some(programs) => drop(select(pin!(phases), pin!(programs.until(Time::NEVER, || programs.is_over()))).await),
        None => drop(phases.await),
    }
}
