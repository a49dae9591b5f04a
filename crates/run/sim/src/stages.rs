//! The part of a run that happens in the world, stage by stage: build, form, play, end, collect.
//!
//! Each stage leaves behind what the next one needs; [`carry_out`] shows their order.

use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use audit::{ProgramRecords, RunEnd};
use check::{Finding, Judgement};
use futures_util::future::select;
use history::hosts::{DEVICE, host_of};
use history::{CoreEnd, GroupEnd, ReadBack, Run, Setup, Stuck};
use load::producer::RunningProducers;
use load::record::Recorder;
use load::start::{Loads, READER, echo_partition, load_infos};
use load::{read_back, refusals};
use program_host::Bridge;
use protocol::TopicPartition;
use protocol::topics::{METADATA_TOPIC, OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use report::controllers::ActiveControllers;
use report::measure::{FaultSpan, Gauge, Logs, RampRow, Window};
use report::{CoreRow, Crash, OverloadRow, ReachRow, SkippedRow, Usage};
use runtime::{Observation, lock};
use scenario::node::BadConfiguration;
use scenario::timers::{self, Bound, SECOND};
use scenario::{Scenario, Sides, setup};
use world::{Tape, Time, TraceHash, World};

use crate::brokers::{self, Brokers};
use crate::budget::{self, Budget};
use crate::cluster::{EchoServers, Program, SimulatedCluster};
use crate::control::Function;
use crate::control::queue::CommandQueue;
use crate::ending::RECOVERY_MAX_NS;
use crate::evidence::{self, Detail, Evidence};
use crate::fail_fast::FailFast;
use crate::outcome::{Options, Recorded};
use crate::overload::{self, Busy};
use crate::programs::judge::{self, Judged};
use crate::programs::{Programs, until_over};
use crate::timeline::Driver;
use crate::watch::Watch;
use crate::{core, ending, groups, secure, start, stuck};

/// What the world's part of a run leaves behind.
pub(super) struct Collected {
    pub(super) windows: Vec<Window>,
    pub(super) faults: Vec<FaultSpan>,
    /// For each fault: whether it hit the active controller.
    pub(super) controller_lost: Vec<bool>,
    /// For each fault of a link: its sides.
    pub(super) sides: Vec<Option<Sides>>,
    pub(super) active_controllers: ActiveControllers,
    pub(super) overload: Option<OverloadRow>,
    /// Faults that found no host, and loads that the configuration let write nothing.
    pub(super) misses: Vec<String>,
    pub(super) skipped: Vec<SkippedRow>,
    pub(super) core: Option<CoreRow>,
    pub(super) end: RunEnd,
    /// What the black-box checks have read, if it was asked for.
    pub(super) history: Option<Run<'static>>,
    pub(super) logs: Logs,
    /// The sends without an outcome, as the recorder counted them.
    pub(super) pending: u64,
    pub(super) trace_hash: String,
    pub(super) events: u64,
    pub(super) gauges: Vec<Gauge>,
    pub(super) elections: Vec<u64>,
    pub(super) candidacies: Vec<u64>,
    /// Without the history, which is in `end`.
    pub(super) evidence: Evidence,
    pub(super) crashes: Vec<Crash>,
    pub(super) stops: Vec<Crash>,
    pub(super) reached: Vec<ReachRow>,
    /// About the cluster.
    pub(super) findings: Vec<Finding>,
    pub(super) programs: Judged,
    pub(super) trace: Vec<String>,
    pub(super) checkpoints: Vec<TraceHash>,
    pub(super) recorded: Vec<Recorded>,
    pub(super) produce_requests: u64,
    pub(super) requests: u64,
    pub(super) usage: Usage,
    pub(super) ramps: Vec<RampRow>,
    pub(super) without_coordinator: Vec<String>,
}

/// What a run keeps beyond its result.
pub(super) struct Retain<'a> {
    pub(super) detail: Detail,
    pub(super) history: bool,
    pub(super) transcript: Option<&'a transcript::Recorder>,
    pub(super) judges_loads: bool,
}

/// Who takes part in a run beside its scenario.
pub(super) struct Participants<'a> {
    pub(super) bridge: Option<Bridge>,
    pub(super) queue: Option<CommandQueue>,
    pub(super) function: Option<Function<'a>>,
}

/// Carries a scenario out in a new world.
pub(super) async fn carry_out(
    world: World,
    scenario: &Scenario,
    options: &Options,
    Retain { detail, history: keeps_history, transcript, judges_loads }: Retain<'_>,
    Participants { bridge, queue, function }: Participants<'_>,
    progress: &mut dyn FnMut(u64),
) -> Result<Collected, BadConfiguration> {
    let traffic = judge::traffic(scenario, bridge.as_ref(), judges_loads);
    let mut stage = Stage::build(&world, scenario, options, bridge, progress)?;
    if let Some(queue) = queue {
        stage.driver.take_commands(queue);
    }
    lock(&stage.watch).programs.traffic = traffic;
    world.record_frames(Tape::new(detail.most, detail.until_ns));
    lock(&stage.watch).traffic = Tape::new(detail.most, detail.until_ns);
    lock(&stage.watch).transcript = transcript.cloned();
    let _log = transcript.map(|recorder| evidence::transcribe(&world, recorder));
    let formed = stage.form().await;
    let played = stage.play(formed, function).await;
    let fail_fast = stage.fail_fast.clone();
    let ended = if played.stopped { None } else { fail_fast.unless_failed(stage.end()).await };
    let ended = ended.unwrap_or_else(|| stage.stop());
    Ok(stage.collect(played, ended, keeps_history))
}

/// The hosts of a run, with what drives and watches them.
struct Stage<'a> {
    world: World,
    scenario: &'a Scenario,
    setup: Setup,
    producers: RunningProducers,
    driver: Driver<'a>,
    recorder: Recorder,
    watch: Arc<Mutex<Watch>>,
    fail_fast: FailFast,
    programs: Option<Programs<'a>>,
}

/// How the forming of the cluster ended.
struct Formed {
    /// How busy the hardware was when it began.
    busy: Busy,
    /// When the phases begin, ns.
    origin: u64,
result: Result<(), start::NotFormed>,
}

/// What is known when the loads end.
struct Played {
    loads_ended_ns: u64,
    /// How busy the hardware was at the beginning of the loads, and at the first fault or else at the end.
    busy: (Busy, Busy),
    /// Whether there was a fault.
    struck: bool,
    /// Whether `fail_fast` has stopped the phases.
    stopped: bool,
    without_coordinator: Vec<String>,
}

/// How everything was healed and read back.
#[derive(Default)]
struct Ended {
    /// Whether `fail_fast` has stopped the run, so that nothing was read back.
    stopped: bool,
    /// Whether programs could not finish their work.
    is_cut_short: bool,
    core: Option<CoreEnd>,
    core_row: Option<CoreRow>,
    healed_ns: u64,
    bound: Bound,
    read_back: ReadBack,
    stuck: Vec<Stuck>,
    groups: Vec<GroupEnd>,
    groups_ended_ns: u64,
}

impl<'a> Stage<'a> {
    /// Makes the hosts, connects checkers and records to the world's events, and starts a process on each host.
    fn build(
        world: &World,
        scenario: &'a Scenario,
        options: &Options,
        bridge: Option<Bridge>,
        progress: &'a mut dyn FnMut(u64),
    ) -> Result<Self, BadConfiguration> {
        if let Some(window) = &options.record {
            world.record(window.clone());
        }
        let setup = setup::setup(scenario);
        let mut checkers = audit::all_with(
            &setup,
            setup::unclean_topics(scenario),
            brokers::limits(scenario, &setup),
            secure::policy(scenario),
        );
        // Without unusual clients their check has nothing to judge. It is left out unless the scenario names it.
        let is_named = |slug: &str| scenario.expect.safety.iter().any(|wanted| wanted == slug);
        checkers.retain(|it| it.id() != "C-API" || scenario.unusual().next().is_some() || is_named(it.slug()));
        let watch = Arc::new(Mutex::new(Watch::new(
            checkers,
            budget(scenario, &setup),
            &scenario.expect.reach,
            options.trace.clone(),
        )));
        let watched = || lock(&watch);
        watched().processes.registrations.set_timeouts(scenario);
        watched().processes.ends_when_full = scenario.cluster.conduct().is_kafka();
        if !scenario.programs().is_empty() {
            let own = start::client_hosts(scenario).into_iter().filter(|host| scenario.program_on(host).is_none());
            watched().programs.records = Some(ProgramRecords::new(own.collect()));
        }
        let fail_fast = FailFast::new(scenario, &watched());
        world.on_event(Box::new({
            let watch = Arc::clone(&watch);
            let world = world.clone();
            let fail_fast = fail_fast.clone();
            move |event| {
                let mut watch = lock(&watch);
                if let (Observation::QuorumTrimmed { .. } | Observation::QuorumSnapshot { .. }, Some(host)) =
                    (&event.what, event.host)
                {
                    let dir = format!("{METADATA_TOPIC}-0/");
                    let files = world.files_where(host, DEVICE, |path| path.starts_with(&dir));
                    watch.before_trim(host.0, files, world.damage(host, DEVICE));
                }
                watch.event(event);
                if let (Observation::LogStart { partition, to, .. }, Some(host)) = (&event.what, event.host) {
                    let dir = format!("{}-{}/", partition.topic, partition.partition);
                    let behind = format!("{dir}{:020}", to.0);
                    let is_passed = |path: &str| path.starts_with(&dir) && path < &*behind && path.contains(".log");
                    watch.before_deletion(host.0, world.packed_files(host, DEVICE, is_passed));
                }
                fail_fast.examine(&watch);
            }
        }));
        world.on_fact(Box::new({
            let watch = Arc::clone(&watch);
            move |fact| lock(&watch).fact(fact)
        }));
        let partitions = if scenario.needs_cluster() {
            setup.partitions().collect()
        } else {
            scenario.loads.iter().map(|load| echo_partition(&load.name.value)).collect()
        };
        let recorder = Recorder::new(load_infos(scenario), partitions, Some(Box::new(watched().topics())));
        let program: Box<dyn Program> =
            if scenario.needs_cluster() { Box::new(Brokers::new(scenario)?) } else { Box::new(EchoServers) };
        let clients = start::client_hosts(scenario);
        let mut hosts = SimulatedCluster::add_hosts(world, scenario, program, &clients, |id, name, node| {
            watched().name_host(id.0, name, node);
        });
        hosts.keeps_packed = true;
        if let Some(secure) = &mut hosts.secure {
            secure.bridge.clone_from(&bridge);
        }
        hosts.before_start({
            let watch = Arc::clone(&watch);
            move |disk| lock(&watch).before_start(disk)
        });
        for name in scenario.cluster.hosts().iter().chain(&clients) {
            hosts.start(name);
        }
        let programs = bridge.map(|bridge| Programs::new(world, scenario, bridge, &hosts));
        let driver = Driver::new(world, scenario, Arc::clone(&watch), recorder.clone(), hosts, progress);
        let producers = RunningProducers::default();
        Ok(Self { world: world.clone(), scenario, setup, producers, driver, recorder, watch, fail_fast, programs })
    }

    /// Waits until the cluster serves and the programs have begun, and then for the next whole second, at which the
    /// phases begin.
    async fn form(&mut self) -> Formed {
        let busy = Busy::now(&self.world, self.scenario);
        let result = start::form(&self.world, self.scenario, &self.setup, &self.watch, &mut self.driver).await;
        if let Some(programs) = &self.programs
            && result.is_ok()
        {
            // Time is still skipped, so that programs need not wait for the first phase.
            self.world.sleep_until(Time((self.world.now().0 / SECOND + 1) * SECOND - 1)).await;
            programs.start(self.driver.cluster()).await;
        }
        let origin = (self.world.now().0 / SECOND + 1) * SECOND;
        self.world.sleep_until(Time(origin)).await;
        lock(&self.watch).goals.count_from(origin);
        self.driver.timeline.windows.push(Window {
            name: "setup".to_owned(),
            start_ns: 0,
            end_ns: origin,
            measured: false,
        });
        Formed { busy, origin, result }
    }

    /// Starts the loads and lets all phases pass. A cluster that has not formed gets neither.
    async fn play(&mut self, formed: Formed, function: Option<Function<'_>>) -> Played {
        let Formed { mut busy, origin, result } = formed;
        let mut stopped = false;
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
                };
                loads.start_echo(hosts);
                loads.start(hosts);
                let commands = self.driver.queue.as_ref().map(|queue| queue.until_over(function));
                let phases = until_over(self.programs.as_ref(), player::phases::play(&mut self.driver));
                let phases = async {
                    match commands {
                        Some(commands) => _ = select(pin!(phases), pin!(commands)).await,
                        None => phases.await,
                    }
                };
                stopped = self.fail_fast.unless_failed(phases).await.is_none();
                player::phases::end_phase(&mut self.driver);
            }
            Err(error) => {
let crash = Crash { at_ns: origin, host: "cluster".to_owned(), message: error.to_string() };
                lock(&self.watch).processes.crashes.push(crash);
            }
        }
        if let Some(queue) = self.driver.queue.take() {
            queue.close();
            // Commands may have set clocks, or changed how long records are kept.
            let Setup { clocks_lie, kept, .. } = setup::setup(&self.driver.timeline.grown);
            self.setup.clocks_lie = clocks_lie;
            self.setup.kept = kept;
        }
        let loads_ended_ns = self.world.now().0;
        let struck = self.driver.busy_before.is_some();
        let busy = (busy, self.driver.busy_before.take().unwrap_or_else(|| Busy::now(&self.world, self.scenario)));
        self.recorder.end(loads_ended_ns);
        self.driver.usage.happened = lock(&self.watch).goals.happened.clone().into_iter().collect();
        Played { loads_ended_ns, busy, struck, stopped, without_coordinator: self.without_coordinator() }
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
                stopped.extend((state.leader.is_none() || !is_whole).then(|| partition.to_string()));
            }
        }
        stopped
    }

    /// Heals everything, gives the cluster the time that it may take to recover, and reads every partition.
    async fn end(&mut self) -> Ended {
        let Self { world, scenario, setup, driver, recorder, watch, programs, .. } = self;
        let mut core = None;
        // That step writes records of its own to every partition, which a program could not parse.
        if scenario.core_first && scenario.needs_cluster() && programs.is_none() {
            core = core::phase(world, scenario, setup, watch, driver, recorder).await;
        }
        let (core, core_row) = core.unzip();
        driver.heal_all().await;
        let mut bound = timers::progress_bound(scenario, recorder.written(world.now().0));
        if core.is_some() || scenario.needs_cluster() && scenario.faults.iter().any(|fault| fault.within_budget) {
            ending::replace_disks(world, watch, driver, setup, &bound).await;
        }
        let healed_ns = world.now().0;
        let mut is_cut_short = false;
        if let Some(programs) = programs {
            let has_played = driver.timeline.windows.len() > 1;
            let obstacle = programs.end(watch, driver, has_played).await;
            is_cut_short = obstacle.is_some();
            driver.timeline.misses.extend(obstacle);
        } else {
            judge::await_caught_up(world, scenario, watch, driver, &|| false).await;
        }
        let mut timeout = Duration::from_secs(60);
        let due = healed_ns + bound.total_ns.min(RECOVERY_MAX_NS);
        if scenario.needs_cluster() && (scenario.early_end || bound.total_ns > RECOVERY_MAX_NS) {
            if !ending::await_whole(world, watch, driver, due).await {
                // A partition that has not recovered in all that time will not be read.
                timeout = Duration::from_secs(2);
            }
        } else if scenario.needs_cluster() {
            driver.wait_until(due).await;
        }
        ending::settle(world, scenario, recorder, healed_ns).await;
        ending::await_unmuted(world, watch, driver).await;
        let mut read_back = ReadBack::default();
        let mut has_recovered = false;
        if scenario.needs_cluster()
            && let Some(env) = driver.cluster().env(READER).cloned()
        {
            let partitions: Vec<TopicPartition> = setup.partitions().collect();
            let bootstrap = brokers::bootstrap(scenario);
            let leader_epochs = || -> Vec<_> {
                let watch = lock(watch);
                partitions.iter().map(|it| watch.cluster.partitions.get(it).map(|state| state.leader_epoch)).collect()
            };
            // Replicas differ in what they have compacted, so all readings of a partition must be of one leader.
            loop {
                let began_ns = Some(world.now().0);
                let before = leader_epochs();
                read_back =
                    read_back::read_back(scenario, &env, bootstrap.clone(), recorder, &partitions, timeout).await;
                read_back.began_ns = began_ns;
                if leader_epochs() == before || began_ns >= Some(due) {
                    break;
                }
            }
            if ending::is_whole(&lock(watch)) && recorder.pending() == 0 && read_back.has_all(&partitions) {
                has_recovered = true;
            } else if world.now().0 < due {
                driver.wait_until(due).await;
            }
        }
        // The disks are looked at right after this, before a coordinator notices that the members are gone.
        let (groups, groups_ended_ns) = groups::end(world, scenario, watch, driver, recorder).await;
        let watch = lock(watch);
        // If it has recovered, C-LIVE needs no more than the time until now. It has not if a session that a fault had
        // interrupted has run out since.
        if has_recovered && ending::is_whole(&watch) {
            bound.total_ns = bound.total_ns.min(world.now().0 - healed_ns);
        }
        let stuck = stuck::at_the_end(scenario, setup, &watch, &driver.up(), &read_back);
        Ended {
            stopped: false,
            is_cut_short,
            core,
            core_row,
            healed_ns,
            bound,
            read_back,
            stuck,
            groups,
            groups_ended_ns,
        }
    }

    /// Ends the run as it is.
    fn stop(&self) -> Ended {
        let now = self.world.now().0;
        Ended { stopped: true, is_cut_short: true, healed_ns: now, groups_ended_ns: now, ..Ended::default() }
    }

    /// Gathers what was recorded, and lets the checkers judge it.
    fn collect(mut self, played: Played, ended: Ended, keeps_history: bool) -> Collected {
        let world = &self.world;
        let scenario = self.scenario;
        let driver = &mut self.driver;
        let Played { loads_ended_ns, busy, struck, without_coordinator, .. } = played;
        let Ended { stopped, core, core_row, healed_ns, bound, read_back, mut stuck, groups, groups_ended_ns, .. } =
            ended;
        let disks = if scenario.needs_cluster() { driver.cluster().disks() } else { Vec::new() };
        let requests = driver.cluster().responses();
        let faults = driver.take_faults();
        let windows = std::mem::take(&mut driver.timeline.windows);
        let mut watch = lock(&self.watch);
        let history = self.recorder.take();
        driver.timeline.misses.extend(refusals::find(&history));
        let overload = overload::find(world, scenario, &history, (&busy.0, &busy.1), struck);
        let overloaded = overload.as_ref().filter(|overload| overload.is_certain()).map(|overload| {
            let reached = overload::partitions(world, scenario, (&history, &watch), (&busy.0, &busy.1));
            stuck::for_overload(&mut stuck, &history, &reached, &overload.sentence());
            reached
        });
        let mut end = RunEnd {
            setup: self.setup.clone(),
            topics: watch.topics(),
            history,
            read_back,
            losses: watch.ends.losses.clone(),
            crashes: std::mem::take(&mut watch.fallen),
            spoilt: watch.processes.given_up_by_disk.iter().copied().collect(),
            disks,
            healed_ns,
            progress_bound_ns: bound.total_ns,
            service_bound_ns: timers::service_bound(scenario),
            core,
            stuck,
            overloaded: overloaded.is_some(),
            groups,
            groups_ended_ns,
            loads_ended_ns,
            ended_ns: world.now().0,
        };
        watch.topics().rename_run_end(&mut end);
        let mut checkers = watch.take_checkers();
        audit::gather_facts(&mut checkers, &mut end);
        if let Some(records) = watch.programs.records.take() {
            records.add_to(&mut end);
        }
        end.set_overloaded(overloaded.unwrap_or_default());
        let mut findings = match &mut checkers {
            // Without a cluster there is nothing to judge.
            _ if self.setup.nodes.is_empty() => Vec::new(),
            checkers if stopped => audit::judge_stopped(checkers),
            checkers => audit::judge(checkers, &end),
        };
        driver.usage.users = report::users::UserRow::all(scenario, &checkers);
        driver.usage.excused = audit::excused(&checkers);
        driver.usage.excused.retain(|(slug, ..)| report::is_wanted(&scenario.expect.safety, slug));
        // Without groups their checks have nothing to judge. The report leaves them out unless the scenario names them.
        let asked = |slug: &str| self.scenario.expect.safety.iter().any(|wanted| wanted == slug);
        findings.retain(|it| {
            // A transaction may commit offsets for a group without members.
            let is_broken = matches!(it.judgement, Judgement::Violated(_));
            scenario.groups().next().is_some() || !it.id.starts_with("C-GRP-") || asked(it.slug) || is_broken
        });
        findings.retain(|it| {
            !self.setup.transacted.is_empty() || !check::transactions::is_of_transactions(it.id) || asked(it.slug)
        });
        findings.retain(|it| {
            let has_judged = !matches!(it.judgement, Judgement::NothingToJudge { .. });
            has_judged || !matches!(it.id, "C-ACL" | "C-LOGIN" | "C-QUOTA") || asked(it.slug)
        });
        let programs = judge::judge(scenario, &watch, &faults, &findings, ended.is_cut_short);
        let mut logs = watch.removals.logs(&end, &self.recorder.deleted_ns());
        logs.work_stopped_ns = self.recorder.work_stopped_ns();
        let history = keeps_history.then(|| audit::history_of(&end, &checkers).into_owned());
        // The disks are judged, and the report needs their memory.
        end.disks.clear();
        end.history.name();
        let reached = watch.goals.reached().map(|(reach, reached)| ReachRow {
            what: reach.text.value.clone(),
            times: reached.times,
            first_ns: reached.first_ns,
        });
        let reached = reached.collect();
        Collected {
            windows,
            faults,
            controller_lost: std::mem::take(&mut driver.controller_lost),
            sides: std::mem::take(&mut driver.timeline.sides),
            active_controllers: std::mem::take(&mut watch.cluster.active_controllers),
            overload,
            misses: std::mem::take(&mut driver.timeline.misses),
            skipped: std::mem::take(&mut driver.timeline.skipped),
            core: core_row,
            end,
            history,
            logs,
            pending: self.recorder.pending(),
            trace_hash: world.trace_hash().to_string(),
            events: world.counters().events,
            gauges: watch.cluster.gauges.over_time().to_vec(),
            elections: watch.cluster.elections.clone(),
            candidacies: watch.cluster.candidacies.clone(),
            evidence: Evidence {
                milestones: std::mem::take(&mut watch.milestones),
                traffic: watch.traffic.take(),
                messages: world.take_frames(),
                hosts: watch.hosts.clone(),
                ..Evidence::default()
            },
            crashes: watch.processes.crashes.clone(),
            stops: watch.processes.stops.clone(),
            reached,
            findings,
            programs,
            trace: watch.take_trace(),
            checkpoints: world.checkpoints().iter().map(|checkpoint| checkpoint.hash).collect(),
            recorded: world.recorded().iter().map(|event| Recorded::of(event, world)).collect(),
            usage: std::mem::take(&mut driver.usage),
            ramps: driver.timeline.take_ramps(),
            without_coordinator,
            produce_requests: self.producers.requests(),
            requests,
        }
    }
}

/// The fault budget of a run. It waits for changes that have begun: a fencing takes at most a broker's session, and a
/// change of an ISR a request's timeout; either is committed within the timeout of the quorum's requests.
fn budget(scenario: &Scenario, setup: &Setup) -> Budget {
    let ms = |name: &str| timers::ms(scenario, name);
    let settle_ns = ms("broker.session.timeout.ms")
        + timers::fencing_delay(scenario)
        + ms("request.timeout.ms")
        + ms("controller.quorum.request.timeout.ms");
    Budget::new(&budget::Config { setup: setup.clone(), settle_ns })
}
