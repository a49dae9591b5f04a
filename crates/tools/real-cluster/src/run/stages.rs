//! A run on a real cluster, stage by stage: form, play, heal, read back.

use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use client::{Admin, NewTopic};
use cluster_checks::topics::Topics;
use collections::{SortedMap, SortedSet};
use futures_util::future::{Either, select};
use history::{Keep, Recovery, Retention, Run, Setup};
use history_checks::{Finding, Findings};
use load::config::config;
use load::generator::Generator;
use load::producer::RunningProducers;
use load::record::Recorder;
use load::start::{ClientHosts, Loads, READER, load_infos};
use load::topics::create;
use protocol::run_time::{Time, nanos};
use protocol::{Str, TopicPartition};
use report::measure::Window;
use runtime::{Env, Listener, Observation, lock};
use scenario::setup::setup;
use scenario::{Action, Scenario, TopicOrder};
use scenario::{FaultKind, timers};

use super::arrivals::await_arrivals;
use super::broker_usage;
use super::budget::RealBudget;
use super::changes::Changes;
use super::clients::Clients;
use super::cluster_view::ClusterView;
use super::ending::Recovering;
use super::error::{Halt, RunError, StopReason};
use super::finished::{Finished, Records};
use super::machines::Machines;
use super::observer::{Observer, ROUND_TRIPS_TO_CONNECT, with_short_timeouts};
use super::premises::Premises;
use super::settings::Settings;
use super::site::Site;
use super::target::{FaultState, RealCluster, TIMEOUT};
use super::watch::{Watch, Watched};
use scenario_runner::Target;
use scenario_runner::Timeline;
use scenario_runner::ending;
use scenario_runner::faults::{self, TICK};
use scenario_runner::pause_loads;
use scenario_runner::phases;

/// The last sends get a further second for so many bytes of the run.
const SLOWEST_DRAIN: u64 = 10 << 20;

/// The setup gets a further second for so many replicas, whose logs the brokers must create.
const SLOWEST_CREATION: u64 = 50;

/// The time between two requests of the observer, in a run with faults or with logs that shrink.
const OBSERVE_OFTEN: Duration = Duration::from_millis(100);

/// The same in a watch, whose faults are those of others.
const OBSERVE_IN_WATCH: Duration = Duration::from_millis(250);

/// The same in other runs.
const OBSERVE_RARELY: Duration = Duration::from_secs(1);

/// Creates the topics of a plan and plays it. With `is_checked` it then heals everything and reads every partition. The
/// plan has only faults that the site can do.
pub(crate) async fn play(
    env: &Env,
    plan: &Scenario,
    seed: u64,
    site: &Site,
    machines: &mut dyn Machines,
    is_checked: bool,
) -> Result<Finished, RunError> {
    let state = FaultState::default();
    if let Env::Os(process) = env {
        // A run that has lost a client must not pass.
        let failure = Arc::clone(&state.failure);
        process.on_panic(move |panic| {
            lock(&failure).get_or_insert_with(|| RunError::Panicked {
                task: panic.task.to_string(),
                message: panic.message.to_string(),
            });
        });
    }
    let real = &site.names.real_plan(plan);
    let ids = Topics::default();
    let recorder = Recorder::new(load_infos(real), real.workload_partitions(), Some(Box::new(ids.clone())));
    if site.shown_properties.is_some() {
        recorder.set_other_brokers();
    }
    let admin = Arc::new(Admin::new(env, config(real, &site.names.real("admin"), site.bootstrap())));
    let offered = recorder.clone();
    let mut view = ClusterView::default();
    let is_shared = site.abilities.takes_hooks;
    view.budget = plan.faults.iter().any(|fault| fault.within_budget).then(|| RealBudget::new(plan, is_shared));
    let mut target = RealCluster {
        env,
        plan,
        real,
        seed,
        site,
        machines,
        timeline: Timeline::new(plan, recorder.clone()),
        clients: Clients::new(env, real, site.routes.clone()),
        changes: Changes::new(Arc::clone(&admin), recorder.clone(), ids.clone()),
        view: Arc::new(Mutex::new(view)),
        offered: Box::new(move || offered.bytes_offered()),
        state,
        settings: Settings::default(),
        recorder,
    };
    let played = target.play(&admin, &ids, is_checked).await;
    // Whatever has happened, the cluster gets back what the faults took.
    faults::end_all(&mut target);
    target.clients.kill_all();
    match played {
        Ok(records) => Ok(Finished::of(target, records)),
        Err(Halt::Failed(error)) => Err(error),
        Err(Halt::Stopped(reason)) => Err(RunError::Stopped(reason)),
    }
}

impl RealCluster<'_> {
    fn observe(&self, ids: &Topics) {
        let names = &self.site.names;
        let deletes = |topic: &str| {
            self.plan.faults.iter().any(|fault| {
                matches!(&fault.action, Action::Topic(it) if it.topic.value == topic
                    && matches!(it.order, TopicOrder::DeleteRecords { .. } | TopicOrder::AlterConfig(_)))
            })
        };
        let whole = setup(&self.settings.applied_to(self.plan));
        let expires = |topic: &str| whole.kept.get(topic).is_some_and(Retention::may_act);
        let mut shrinking: Vec<TopicPartition> = Vec::new();
        // The generator follows the starts itself, and a shard may meet the faults of the first one.
        if !self.site.is_generated {
            shrinking.extend(setup(self.real).partitions());
            shrinking.retain(|it| expires(names.shown(&it.topic)) || deletes(names.shown(&it.topic)));
        }
        let is_calm = self.plan.faults.is_empty() && shrinking.is_empty() && !names.is_shard();
        let mut groups: SortedSet<Str> = self.real.group_names().map(|group| group.as_str().into()).collect();
        if self.plan.faults.is_empty() {
            groups.clear();
        }
        let env = self.clients.env(READER).expect("no fault ends it");
        let config = config(self.real, &names.real("observer"), self.site.bootstrap());
        let observer = Observer {
            admin: Admin::new(env, with_short_timeouts(config, self.site.round_trip)),
            nodes: Mutex::new(self.site.nodes.clone()),
            names: names.clone(),
            topics: self.real.topics.iter().map(|topic| topic.name.value.as_str().into()).collect(),
            groups: groups.into_iter().collect(),
            interval: match (is_calm, &self.site.watch) {
                (false, _) => OBSERVE_OFTEN,
                (true, Some(_)) => OBSERVE_IN_WATCH,
                (true, None) => OBSERVE_RARELY,
            },
            follows_processes: self.site.abilities.takes_hooks
                && self.plan.faults.iter().any(|fault| fault.action.kind() == FaultKind::Kill),
            // Never on a user's cluster, which has other people's topics.
            accepts_losses: !self.site.abilities.takes_hooks
                && self.plan.expect.keep == Keep::Nothing
                && self.plan.faults.iter().any(|fault| fault.action.kind() == FaultKind::Wipe),
            shrinking,
            ids: ids.clone(),
            view: Arc::clone(&self.view),
        };

        // A shard has only a part of the topics.
        if !names.is_shard() {
            let admin = Admin::new(env, observer.admin.cluster().config().clone());
            let view = Arc::clone(&self.view);
            let sampling = broker_usage::follow(admin, self.site.nodes.clone(), observer.topics.clone(), view);
            env.spawn_detached("sampling brokers", sampling);
        }
        observer.start();
    }

    async fn form(&mut self, admin: &Admin, ids: &Topics) -> Result<(), Halt> {
        let env = self.env;
        for node in self.site.nodes.iter().filter(|node| !self.timeline.reassignments.is_absent(&node.host)) {
            self.machines.start(&node.host)?;
            lock(&self.view).record_event(Time::ZERO, &node.host, Observation::ProcessStarted);
        }
        let brokers = self.started_brokers();
        let timeout = Duration::from_secs(1) + ROUND_TRIPS_TO_CONNECT * self.site.round_trip;
        let metadata = || env.timeout(timeout, admin.cluster().refresh(&[]));
        while !matches!(metadata().await, Ok(Ok(it)) if it.brokers.len() >= brokers) {
            self.wait(Time::NEVER).await?;
        }
        let configured = load::queue::configure_groups(admin, self.real).await;
        configured.map_err(|error| Halt::Failed(RunError::ShareGroups(error)))?;
        let topics: Vec<NewTopic> =
            self.real.topics.iter().map(|topic| self.site.new_topic(self.plan, topic)).collect();
        for (topic, _) in self.plan.assigned_internal_topics() {
            let note = format!("the assignment of {topic}; real brokers place their internal topics themselves");
            self.state.notes.push(("ignored".to_owned(), note));
        }
        let machines = &mut *self.machines;
        for topic in &topics {
            machines.note_topic(&topic.name, None)?;
        }
        let mut created = |name: &Str, id: protocol::Uuid| {
            ids.checker_name(name, id);
            let known_id = if id.is_zero() { None } else { Some(id) };
            machines.note_topic(name, known_id).map_err(Halt::from)
        };
        create(admin, &topics, &mut created).await?;
        let names: Vec<Str> = topics.into_iter().map(|topic| topic.name).collect();
        let led = admin.wait_for_leaders(&names).await.map_err(|error| Halt::Failed(RunError::NoLeaders(error)))?;
        for name in &names {
            ids.checker_name(name, led.topics[name].id);
        }
        // A leader answers only once it has opened its log.
        let partitions: Vec<TopicPartition> = setup(self.real).partitions().collect();
        load::read_back::ends(admin, &partitions, env.mono() + TIMEOUT).await;
        self.settings = Settings::read(admin, self.plan, self.site).await;
        self.observe(ids);
        // A follower that asked before its leader was ready waits for a back-off. Simulated phases begin later, too.
        let back_off = if brokers > 1 { timers::ms(self.plan, "replica.fetch.backoff.ms") } else { 0 };
        self.sleep(TICK + Duration::from_nanos(back_off)).await?;
        self.wait_for(TIMEOUT, |it| lock(&it.view).partitions.len() >= partitions.len()).await
    }

    /// What a cluster that has not formed lacks, as far as its metadata show it.
    fn lack(&self, admin: &Admin) -> String {
        let metadata = admin.cluster().metadata();
        let brokers = self.site.nodes.iter().filter(|node| node.address.is_some());
        if metadata.brokers.is_empty() {
            let addresses = Vec::from_iter(self.site.bootstrap().iter().map(ToString::to_string));
            format!("no broker responded at {}", addresses.join(", "))
        } else if let Some(node) = brokers.into_iter().find(|node| !metadata.brokers.contains_key(&node.id)) {
            let ids = Vec::from_iter(metadata.brokers.keys().map(ToString::to_string));
            format!("expected {} to be node {}, but the metadata lists only {}", node.host, node.id, ids.join(", "))
        } else {
            "all brokers are in the metadata, but some of the run's partitions have no responding leader".to_owned()
        }
    }

    async fn await_start(&mut self) -> Result<(), Halt> {
        let Some(at) = self.site.start_at else { return Ok(()) };
        let ahead_ms = at.0 - self.env.now().wall.0;
        let Ok(ahead_ms) = u64::try_from(ahead_ms) else {
            let late = Duration::from_millis(ahead_ms.unsigned_abs());
            return Err(Halt::Failed(RunError::StartMissed { late }));
        };
        self.sleep(Duration::from_millis(ahead_ms)).await
    }

    async fn play(&mut self, admin: &Admin, ids: &Topics, is_checked: bool) -> Result<Records, Halt> {
        let env = self.env;
        let listener = self.listen_for_metrics().await?;
        let within = self.site.start_timeout() + Duration::from_secs(timers::replicas(self.plan) / SLOWEST_CREATION);
        let formed = env.timeout(within, self.form(admin, ids)).await;
        formed.map_err(|_| Halt::Failed(RunError::NotFormed { within, lack: self.lack(admin) }))??;
        self.machines.prepare()?;
        self.await_start().await?;

        let origin = self.now().0;
        self.timeline.windows.push(Window::setup(origin));
        let stream = |name: &str| {
            if self.site.names.is_shard() {
                world::stream(self.seed, name)
            } else {
                world::stream(self.seed, &name.replace(self.site.names.prefix(), ""))
            }
        };
        let shown_plan = self.settings.applied_to(self.plan);
        let loads = Loads {
            scenario: &self.site.names.real_plan(&shown_plan),
            recorder: &self.recorder,
            producers: &RunningProducers::default(),
            bootstrap: &self.site.addresses_of(&self.plan.bootstrap_brokers()),
            origin,
            of_phases: &self.timeline.rate(),
            stream: &stream,
            start_fuzzer: fuzzer::start,
        };
        // The clients run on other threads, and may begin before the first phase does.
        if let Some(first) = self.plan.phases.first() {
            pause_loads(self.plan, first, &self.recorder);
        }
        let generator = if self.site.is_generated {
            let generator = Generator::start(self.clients.env(READER).expect("no fault ends it"), loads);
            self.timeline.count_with(generator.clone());
            let counting = generator.clone();
            self.offered = Box::new(move || counting.bytes_offered());
            Some(generator)
        } else {
            loads.start(&mut self.clients);
            None
        };
        let watch = generator.as_ref().map(|generator| self.start_watch(generator, listener)).transpose()?.flatten();
        let played = phases::play(self).await;
        phases::end_phase(self);
        self.recorder.end(self.now().0);
        self.timeline.cancel();
        if let Some(watch) = &watch {
            watch.announce_end();
        }
        let broken = watch.map(Watch::end).transpose().map_err(|error| Halt::Failed(RunError::Spool(error)))?;
        self.unless_stopped(played)?;
        if let Some(generator) = generator {
            return self.finish(&generator, admin, is_checked, broken.unwrap_or_default()).await;
        }

        let mut run =
            Run { setup: setup(&shown_plan), loads_ended_ns: self.recorder.ended_ns().unwrap_or(0), ..Run::default() };
        let ended = if is_checked {
            self.end(&mut run, admin, ids).await
        } else {
            self.wait_for(Duration::from_secs(1), |it| it.recorder.pending() == 0).await
        };
        let is_read = self.unless_stopped(ended)? && is_checked;
        let epoch_starts = if is_read { self.epoch_starts(admin, ids).await } else { None };
        // A task that is being polled ends a moment later.
        self.clients.kill_all();
        env.sleep(TICK).await;
        let pending = self.recorder.pending();
        *run.history.to_mut() = self.recorder.take();
        self.changes.mark_deleted(run.history.to_mut());
        run.ended_ns = self.now().0;
        self.site.names.show(&mut run);
        self.premises().add_to(&mut run);
        lock(&self.view).add_rebalances(&run.history, self.plan, &self.timeline.windows);
        Ok(Records::Each { run: Box::new(run), pending, is_read, epoch_starts })
    }

    async fn listen_for_metrics(&self) -> Result<Option<Listener>, Halt> {
        let Some(address) = self.site.watch.as_ref().and_then(|watch| watch.metrics.clone()) else { return Ok(None) };
        match self.env.listen(address.clone()).await {
            Ok(listener) => Ok(Some(listener)),
            Err(error) => Err(Halt::Failed(RunError::Metrics { address, error })),
        }
    }

    /// `None` unless the run is a watch.
    fn start_watch(&mut self, generator: &Generator, listener: Option<Listener>) -> Result<Option<Watch>, Halt> {
        let Some(options) = self.site.watch.clone() else { return Ok(None) };
        let watched = Watched {
            env: self.clients.env(READER).expect("no fault ends it").clone(),
            options,
            plan: self.plan.clone(),
            settings: self.settings.clone(),
            names: self.site.names.clone(),
            view: Arc::clone(&self.view),
            generator: generator.clone(),
        };
        let watch = Watch::start(watched, &self.site.spool, listener);
        let watch = watch.map_err(|error| Halt::Failed(RunError::Spool(error)))?;
        self.state.notes.push(("watch".to_owned(), watch.note()));
        Ok(Some(watch))
    }

    /// With the names on the cluster, and the partitions that were added for the workloads.
    fn final_setup(&self) -> Setup {
        let mut grown = setup(self.real);
        let exists =
            |it: &TopicPartition| lock(&self.view).partitions.contains_key(&self.site.names.shown_partition(it));
        self.recorder.settle_added_partitions(self.real, &mut grown, &exists);
        grown
    }

    fn premises(&self) -> Premises {
        Premises::of(self.plan, &self.settings, &lock(&self.view).milestones)
    }

    /// If a record was sent with acks=1: where the leader epochs began, by the partitions of the history.
    async fn epoch_starts(&self, admin: &Admin, ids: &Topics) -> Option<SortedMap<TopicPartition, Vec<u64>>> {
        let mut is_needed = false;
        self.recorder.sends(|sends| is_needed = sends.iter().any(|send| send.acks == 1));
        if !is_needed {
            return None;
        }
        let partitions: Vec<TopicPartition> = self.final_setup().partitions().collect();
        let starts = load::epochs::epoch_starts(admin, &partitions, self.env.mono() + TIMEOUT / 6).await;
        let shown = |it: TopicPartition| {
            self.site.names.shown_partition(&TopicPartition::new(present(&it.topic, admin, ids), it.partition))
        };
        Some(starts.into_iter().map(|(partition, starts)| (shown(partition), starts)).collect())
    }

    /// The end of a run whose loads the generator makes. `broken` is what a watch has found on the way.
    async fn finish(
        &mut self,
        generator: &Generator,
        admin: &Admin,
        is_checked: bool,
        broken: Vec<Finding>,
    ) -> Result<Records, Halt> {
        let timeout = TIMEOUT + Duration::from_secs(generator.bytes_offered() / SLOWEST_DRAIN);
        let is_interrupted = self.site.is_interrupted.unwrap_or(|| false);
        let env = self.env;
        let mut healed = Recovering::new(self, admin).heal_and_await_whole().await;
        if healed.is_ok() && is_checked && !generator.expected_records().is_empty() {
            healed = self.await_unanswered(generator, admin, timeout).await;
        }
        let finished = if self.unless_stopped(healed)? && is_checked {
            let interrupted = async {
                while !is_interrupted() {
                    env.sleep(TICK).await;
                }
            };
            match select(pin!(generator.finish(timeout)), pin!(interrupted)).await {
                Either::Left((finished, _)) => Some(finished),
                Either::Right(_) => {
                    self.note_stop(&StopReason::Interrupted);
                    None
                }
            }
        } else {
            None
        };
        let names = &self.site.names;
        let (mut counts, mut findings) = match finished {
            Some((mut counts, mut runs)) => {
                names.show_runs(&mut runs);
                self.premises().add_to_runs(&mut runs);
                let (findings, lost) = history_checks::runs::judge(&runs);
                if self.state.are_logs_growing {
                    // So far it has only the missing records with acks=0.
                    counts.lost = 0;
                }
                counts.lost += lost;
                (counts, findings)
            }
            None => (generator.stop(), Findings::default()),
        };
        findings.keep_broken(broken);
        // The history has only the steps of the groups' members.
        let mut run = Run::default();
        *run.history.to_mut() = self.recorder.take();
        names.show(&mut run);
        lock(&self.view).add_rebalances(&run.history, self.plan, &self.timeline.windows);
        counts.rename(&|partition| names.shown_partition(partition));
        counts.rename_readers(&|name| names.shown(name).to_owned());
        for load in &mut counts.loads {
            load.name = names.shown(&load.name).to_owned();
        }
        Ok(Records::Counted(Box::new(counts), findings))
    }

    /// Waits until the generator has written its records with acks=0, and then until they have arrived.
    async fn await_unanswered(&mut self, generator: &Generator, admin: &Admin, timeout: Duration) -> Result<(), Halt> {
        generator.send_last(timeout).await;
        self.wait_for(timeout, |_| generator.pending() == 0).await?;
        await_arrivals(self, admin, &generator.expected_records()).await
    }

    /// Notes why a stage has ended early, and returns whether it has not.
    fn unless_stopped(&mut self, stage: Result<(), Halt>) -> Result<bool, Halt> {
        match stage {
            Ok(()) => Ok(true),
            Err(Halt::Stopped(reason)) => {
                self.note_stop(&reason);
                Ok(false)
            }
            Err(failed) => Err(failed),
        }
    }

    fn note_stop(&mut self, reason: &StopReason) {
        let why = reason.to_string();
        if !matches!(reason, StopReason::WatchEnded) && !self.timeline.inconclusive_reasons.contains(&why) {
            self.timeline.inconclusive_reasons.push(why);
        }
    }

    /// Takes the course of [`ending`], and writes what it has found into the history.
    async fn end(&mut self, run: &mut Run<'static>, admin: &Admin, ids: &Topics) -> Result<(), Halt> {
        let plan = self.plan;
        let grown = self.final_setup();
        for (shown, real) in run.setup.topics.iter_mut().zip(&grown.topics) {
            shown.partitions = real.partitions;
        }
        let partitions: Vec<TopicPartition> = grown.partitions().collect();
        let ended = ending::end(&mut Recovering::new(self, admin), plan, &partitions).await?;
        run.recovery = Some(Recovery::new(ended.healed.at.0, nanos(ended.healed.bound), timers::service_bound(plan)));
        *run.read_back.to_mut() = ended.read_back;
        run.groups = ended.groups;
        run.groups_ended_ns = ended.groups_ended.0;
        self.name_present_topics(run, admin, ids);
        Ok(())
    }

    /// What was read back belongs to the last topic of each name.
    fn name_present_topics(&self, run: &mut Run<'_>, admin: &Admin, ids: &Topics) {
        let present = |name: &Str| present(name, admin, ids);
        for topic in &mut run.setup.topics {
            let real = self.site.names.real(&topic.name);
            self.site.names.shown(&present(&real.as_str().into())).clone_into(&mut topic.name);
        }
        let back = run.read_back.to_mut();
        for view in [&mut back.partitions, &mut back.committed] {
            let reads = std::mem::take(view).into_iter();
            *view = reads.map(|(it, read)| (TopicPartition::new(present(&it.topic), it.partition), read)).collect();
        }
    }
}

/// What the history calls the topic that has this name now.
fn present(name: &Str, admin: &Admin, ids: &Topics) -> Str {
    admin.cluster().metadata().topics.get(name).map_or(name.clone(), |it| ids.checker_name(name, it.id))
}
