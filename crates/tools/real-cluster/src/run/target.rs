//! A real cluster as a target of the scenario runner.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use history::ClientId;
use history::hosts::{is_broker, node_id};
use load::record::Recorder;
use protocol::run_time::Time;
use protocol::{Monotonic, NodeId, Offset};
use rand_chacha::ChaCha8Rng;
use report::measure::Window;
use runtime::observation::ProcessEnd;
use runtime::{Env, Observation, lock};
use scenario::{Action, FaultKind, ProcessAction, Reassignment, Scenario, TopicOrder, timers};

use super::budget::Situation;
use super::changes::{Change, ChangeOutcome, Changes};
use super::clients::Clients;
use super::cluster_view::ClusterView;
use super::error::{Halt, RunError, StopReason};
use super::fault_mechanism::{FaultMechanism, machine_kind};
use super::kills::{BrokerState, Kill};
use super::links::Rule;
use super::machines::{CpuTime, Machines, Node, Step};
use super::settings::Settings;
use super::site::Site;
use super::undo::{self, Undo};
use scenario_runner::Timeline;
use scenario_runner::budget::Impact;
use scenario_runner::faults::{self, TICK};
use scenario_runner::{Begun, ClusterAccess, Fault, Roles, SkipReason, Target};

/// A rolling restart.
struct Roll {
    index: usize,
    /// The stops that are still to come.
    rest: VecDeque<Step>,
    pause: Duration,
    /// Whether the roll waits while any partition is under-replicated.
    in_sync: bool,
    state: RollState,
}

enum RollState {
    Resting(Time),
    Stopping(String),
    /// The host, and since when its step is over.
    Starting(String, Option<Time>),
    CatchingUp(NodeId),
}

pub(super) struct RealCluster<'a> {
    pub env: &'a Env,
    pub plan: &'a Scenario,
    /// The plan with the names on the cluster.
    pub real: &'a Scenario,
    pub seed: u64,
    pub site: &'a Site,
    pub machines: &'a mut dyn Machines,
    pub recorder: Recorder,
    pub timeline: Timeline<'a>,
    pub clients: Clients,
    pub changes: Changes,
    pub view: Arc<Mutex<ClusterView>>,
    /// The bytes that the loads have offered.
    pub offered: Box<dyn Fn() -> u64>,
    pub state: FaultState,
    /// They are read when the topics have been created.
    pub settings: Settings,
}

/// The state of faults and meters.
#[derive(Default)]
pub(super) struct FaultState {
    undo: Vec<Undo>,
    /// The step that has taken each host down.
    down: SortedMap<String, Step>,
    rolls: Vec<Roll>,
    /// Those of hooks whose effect is not known yet.
    kills: Vec<Kill>,
    /// Why the run cannot go on.
    pub failure: Arc<Mutex<Option<RunError>>>,
    /// The CPU time when the phase began.
    cpu_before: CpuTime,
    /// That of the measured phases.
    pub cpu_time: CpuTime,
    /// Whether records with acks=0 still arrived when the wait for them ended.
    pub are_logs_growing: bool,
    /// For the report, each with its name.
    pub notes: Vec<(String, String)>,
}

/// How long leaders may take to answer, and how long the read-back may make no progress.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);

impl RealCluster<'_> {
    /// Waits until a condition holds, or the timeout has passed.
    pub async fn wait_for(&mut self, timeout: Duration, holds: impl Fn(&Self) -> bool) -> Result<(), Halt> {
        let due = self.now() + timeout;
        while self.now() < due && !holds(self) {
            self.wait(due).await?;
            self.go_on();
        }
        Ok(())
    }

    /// Lets time pass, in which the faults go on.
    pub async fn sleep(&mut self, length: Duration) -> Result<(), Halt> {
        self.wait_for(length, |_| false).await
    }

    fn reason_to_stop(&self) -> Option<StopReason> {
        // After the loads nothing more is written.
        let bytes = if self.recorder.ended_ns().is_some() { 0 } else { (self.offered)() };
        if let Some(max_bytes) = self.site.max_bytes
            && bytes > max_bytes
        {
            Some(StopReason::ByteLimit { max_bytes })
        } else if self.site.is_interrupted.is_some_and(|is_interrupted| is_interrupted()) {
            Some(StopReason::Interrupted)
        } else if self.recorder.ended_ns().is_none() && self.site.watch.as_ref().is_some_and(|it| (it.has_ended)()) {
            Some(StopReason::WatchEnded)
        } else if self.machines.is_disk_full(bytes) {
            Some(StopReason::DiskFull)
        } else {
            None
        }
    }

    fn node(&self, host: &str) -> Node {
        self.site.nodes.iter().find(|node| node.host == host).expect("the scenario has the cluster's hosts").clone()
    }

    /// One step for each host of a fault, or for each host on the sending side of its link.
    fn steps(&self, fault: &Fault<'_>) -> Vec<Step> {
        let action = &fault.line.action;
        let arguments = Vec::from_iter(action.keys().into_iter().map(|(key, value)| (key, value.replace('"', ""))));
        let step = |host: &String, peers: &[String]| Step {
            kind: machine_kind(action),
            label: fault.line.label.clone(),
            is_end: false,
            node: self.node(host),
            peers: peers.iter().filter(|peer| *peer != host).map(|peer| self.node(peer)).collect(),
            arguments: arguments.clone(),
            to: fault.line.details.to,
        };
        let Some((from, to)) = fault.sides else { return fault.hosts.iter().map(|host| step(host, &[])).collect() };
        let mut steps: Vec<Step> = from.iter().map(|host| step(host, to)).collect();
        if !is_one_way(action) {
            for host in to.iter().filter(|host| !from.contains(host)) {
                steps.push(step(host, from));
            }
        }
        steps
    }

    /// Takes a node down unless it is. Returns whether it did.
    fn take_down(&mut self, step: Step) -> bool {
        let host = step.node.host.clone();
        if self.state.down.contains_key(&host) {
            return false;
        }
        let how = if step.kind == FaultKind::Stop { ProcessEnd::Exited } else { ProcessEnd::Killed };
        lock(&self.view).record_event(self.now(), &host, Observation::ProcessEnded { how, why: step.label.clone() });
        self.state.down.insert(host, step.clone());
        self.machines.act(step);
        true
    }

    fn on_machines(&mut self, fault: &Fault<'_>) -> (Undo, u64) {
        let steps = self.steps(fault);
        if let Action::Process(ProcessAction::Roll { pause, .. }) = fault.line.action {
            let state = RollState::Resting(Time::ZERO);
            let pause = Duration::from_nanos(pause);
            let in_sync = fault.line.details.in_sync;
            self.state.rolls.push(Roll { index: fault.index, rest: steps.into(), pause, in_sync, state });
            return (Undo::Nothing, 0);
        }
        if !fault.line.action.downs().is_empty() {
            let mut hits = 0;
            for step in steps {
                let host = step.node.host.clone();
                let is_checked = step.kind == FaultKind::Kill && self.site.abilities.takes_hooks;
                if self.take_down(step) {
                    hits += 1;
                    if is_checked {
                        self.state.kills.push(self.kill_of(fault.index, host));
                    }
                }
            }
            return (Undo::Nothing, hits);
        }
        for step in &steps {
            self.machines.act(step.clone());
        }
        let hits = steps.len() as u64;
        (Undo::Steps(steps), hits)
    }

    fn kill_of(&self, index: usize, host: String) -> Kill {
        let began = self.now();
        let session = Duration::from_nanos(timers::ms(self.plan, "broker.session.timeout.ms"));
        let was_calm =
            self.timeline.faults.iter().all(|other| other.ended && Time(other.span.end_ns) + session < began);
        let is_listed = lock(&self.view).brokers.contains(&node_id(&host));
        let listed_until = if was_calm && is_listed { began + session / 2 } else { began };
        Kill { index, host, began, returned: None, listed_until }
    }

    /// A kill that was none makes the run inconclusive.
    fn check_kills(&mut self) {
        let now = self.now();
        for mut kill in std::mem::take(&mut self.state.kills) {
            if !self.machines.is_busy(&kill.host) {
                kill.returned.get_or_insert(now);
            }
            let view = lock(&self.view);
            let broker = BrokerState {
                connection: view.connections.get(&kill.host).copied(),
                is_listed: view.brokers.contains(&node_id(&kill.host)),
                is_down: !self.timeline.faults[kill.index].ended,
            };
            match kill.is_open(broker, now) {
                Ok(true) => self.state.kills.push(kill),
                Ok(false) => {}
                Err(why) => {
                    let label = &self.timeline.faults[kill.index].span.label;
                    let why = format!("the hook for the fault {label} did not kill the broker: {} {why}", kill.host);
                    self.timeline.inconclusive_reasons.push(why);
                }
            }
        }
    }

    /// Asks the budget, if the fault is a drawn one, and tells it of the fault.
    fn admit(&self, fault: &Fault<'_>) -> Result<(), SkipReason> {
        let action = &fault.line.action;
        let is_down = |host: &&String| !action.downs().is_empty() && self.state.down.contains_key(*host);
        let now = self.now();
        let situation =
            Situation { now, down: fault.hosts.iter().find(is_down).cloned(), is_changing: self.is_changing() };
        let ClusterView { budget: Some(budget), asked_at, .. } = &mut *lock(&self.view) else { return Ok(()) };
        let impact = Impact::of_action(action, fault.hosts, fault.sides, &self.plan.cluster);
        if fault.line.within_budget {
            budget.admit(fault, &impact, &situation, *asked_at)?;
        }
        budget.begin(now, fault, &impact);
        if action.downs().is_empty() && !action.has_length() && !action.goes_on() {
            budget.end(now, fault.index);
        }
        Ok(())
    }

    fn on_clients(&mut self, fault: &Fault<'_>) -> Undo {
        let hosts: Vec<String> = fault.hosts.iter().map(|host| self.site.names.real(host)).collect();
        match fault.line.action {
            Action::Process(ProcessAction::Kill(_)) => {
                for host in &hosts {
                    self.clients.kill(host);
                }
                Undo::Nothing
            }
            Action::Process(_) => {
                for host in &hosts {
                    self.clients.set_paused(host, true);
                }
                Undo::Pauses(hosts)
            }
            _ => {
                let clients = fault.hosts.iter().filter_map(|host| self.plan.client_on(host));
                Undo::Rests(clients.map(|(load, client)| ClientId::new(load, client)).collect())
            }
        }
    }

    fn order(&mut self, change: Change) {
        if matches!(change.order, TopicOrder::Create { .. } | TopicOrder::Delete | TopicOrder::Recreate)
            && let Err(error) = self.machines.note_topic(&change.name, None)
        {
            *lock(&self.state.failure) = Some(RunError::Machines(error));
            return;
        }
        self.changes.order(change);
    }

    fn reassign(&mut self, fault: &Fault<'_>, action: &Reassignment) {
        let Site { nodes, names, .. } = self.site;
        let cluster = ClusterAccess {
            operator: self.changes.operator(),
            node_id: &|host| nodes.iter().find(|node| node.host == host).map_or(NodeId::NONE, |node| node.id),
            topic_name: &|topic| names.real(topic),
        };
        for host in self.timeline.reassignments.submit(fault.index, action, fault.hosts, cluster) {
            lock(&self.view).record_event(self.now(), &host, Observation::ProcessStarted);
            if let Err(error) = self.machines.start(&host) {
                *lock(&self.state.failure) = Some(RunError::Machines(error));
            }
        }
    }

    /// The number of brokers without those that wait for their `add_broker`.
    pub fn started_brokers(&self) -> usize {
        self.plan.cluster.broker_hosts().iter().filter(|host| !self.timeline.reassignments.is_absent(host)).count()
    }

    /// Tells clients and observer what the faults that act now mean for them.
    fn update(&mut self) {
        let mut resting = SortedSet::new();
        for undo in &self.state.undo {
            if let Undo::Rests(clients) = undo {
                resting.extend(clients.iter().copied());
            }
        }
        self.recorder.set_resting(resting);
        let acting = self.timeline.faults.iter().filter(|fault| !fault.ended && !fault.span.is(FaultKind::Roll));
        let hosts = acting.flat_map(|fault| &fault.span.hosts).chain(self.state.down.keys());
        lock(&self.view).faulty_hosts = hosts.cloned().collect();
    }

    /// Whether all nodes run, and all replicas are in sync.
    fn is_whole(&self) -> bool {
        let view = lock(&self.view);
        // The metadata show a killed broker only after its session and the controller's next look.
        let unnoticed = 2 * Duration::from_nanos(timers::ms(self.plan, "broker.session.timeout.ms"));
        let mut others = self.timeline.faults.iter().filter(|fault| !fault.down.is_empty());
        let is_current = others.all(|fault| Time(fault.span.start_ns) + unnoticed < view.asked_at);
        is_current && self.state.down.is_empty() && view.is_whole(self.started_brokers())
    }

    /// Continues a rolling restart. Returns `false` if it is over.
    fn rolls_on(&mut self, roll: &mut Roll) -> bool {
        let now = self.now();
        match &mut roll.state {
            // A replacement leaves no node out, and takes none down while another one is away.
            RollState::Resting(_) if roll.rest.front().is_some_and(|step| step.to.is_some()) && !self.is_whole() => {}
            RollState::Resting(_) if roll.in_sync && !self.is_whole() => {}
            RollState::Resting(until) if *until <= now => {
                let Some(step) = roll.rest.pop_front() else { return false };
                let host = step.node.host.clone();
                if self.take_down(step) {
                    self.timeline.faults[roll.index].down = vec![host.clone()];
                    roll.state = RollState::Stopping(host);
                }
            }
            RollState::Stopping(host) if !self.machines.is_busy(host) => {
                let host = host.clone();
                // Until the broker has left the metadata, its return cannot be told from its past.
                if !lock(&self.view).brokers.contains(&node_id(&host)) || self.plan.cluster.brokers == 1 {
                    self.timeline.faults[roll.index].down.clear();
                    self.timeline.faults[roll.index].span.hits += 1;
                    self.start(&host);
                    roll.state = RollState::Starting(host, None);
                }
            }
            RollState::Starting(host, since) if !self.machines.is_busy(host) => {
                let view = &mut *lock(&self.view);
                let node = node_id(host);
                if view.asked_at > *since.get_or_insert(now) && (view.brokers.contains(&node) || !is_broker(host)) {
                    view.catching_up.insert(node);
                    view.awaits_all_replicas = roll.in_sync;
                    roll.state = RollState::CatchingUp(node);
                }
            }
            RollState::CatchingUp(node) if !lock(&self.view).catching_up.contains(node) => {
                roll.state = RollState::Resting(now + roll.pause);
            }
            _ => {}
        }
        self.update();
        true
    }

    /// Whether a fault, or its end, is still under way.
    pub fn is_changing(&self) -> bool {
        let is_checking = !self.state.kills.is_empty();
        is_checking
            || self.changes.are_busy()
            || self.timeline.reassignments.is_running()
            || self.site.nodes.iter().any(|node| self.machines.is_busy(&node.host))
    }
}

fn is_one_way(action: &Action) -> bool {
    matches!(action.target(), scenario::Target::Link(link) if link.value.one_way)
}

impl<'a> Target<'a> for RealCluster<'a> {
    type Error = Halt;

    fn timeline(&mut self) -> &mut Timeline<'a> {
        &mut self.timeline
    }

    fn now(&self) -> Time {
        Time(self.env.mono().0)
    }

    async fn wait(&mut self, until: Time) -> Result<(), Halt> {
        self.env.sleep_until(Monotonic(until.0).min(self.env.mono() + TICK)).await;
        if let Some(failure) = lock(&self.state.failure).take() {
            return Err(Halt::Failed(failure));
        }
        self.machines.check()?;
        match self.reason_to_stop() {
            Some(reason) => Err(Halt::Stopped(reason)),
            None => Ok(()),
        }
    }

    fn rng(&self, name: &str) -> ChaCha8Rng {
        world::stream(self.seed, name)
    }

    fn start(&mut self, host: &str) {
        if node_id(host).is_none() {
            self.clients.start(&self.site.names.real(host));
        } else if let Some(step) = self.state.down.remove(host) {
            lock(&self.view).record_event(self.now(), host, Observation::ProcessStarted);
            self.machines.act(step.end());
        }
    }

    async fn with_roles<R>(&mut self, look: impl FnOnce(&dyn Roles) -> R) -> R {
        look(&*lock(&self.view))
    }

    fn begin(&mut self, fault: &Fault<'_>) -> Result<Begun, SkipReason> {
        self.admit(fault)?;
        let Fault { index, line, hosts, sides, involved, .. } = *fault;
        let means = self.site.abilities.means(self.plan, line).expect("the plan has only faults that are possible");
        let controller = lock(&self.view).controller();
        let hit_controller = involved.iter().any(|host| Some(node_id(host)) == controller);
        let (undo, hits) = match (means, &line.action, &self.site.proxy) {
            (FaultMechanism::Proxy, Action::Network(action), Some(proxy)) => {
                let rule = Rule {
                    action: action.clone(),
                    hosts: hosts.to_vec(),
                    sides: sides.cloned(),
                    is_one_way: is_one_way(&line.action),
                    since: self.now(),
                    rng: self.rng(&format!("link/{}", line.label)),
                    matched: 0,
                };
                proxy.begin(index, rule);
                (Undo::Rule, 0)
            }
            (FaultMechanism::Administrator, Action::Topic(action), _) => {
                let name = self.site.names.real(&action.topic.value);
                let change = |is_undone| Change {
                    index,
                    name: name.as_str().into(),
                    topic: self.real.topic(&name).map(|topic| self.site.new_topic(self.plan, topic)),
                    order: action.order.clone(),
                    is_unclean: line.details.unclean,
                    is_undone,
                };
                let reverse = change(true);
                self.order(change(false));
                (if line.action.has_length() { Undo::Change(reverse) } else { Undo::Nothing }, 0)
            }
            (_, Action::Reassignment(action), _) => {
                self.reassign(fault, action);
                (Undo::Nothing, 0)
            }
            (FaultMechanism::Clients, ..) => (self.on_clients(fault), hosts.len() as u64),
            _ => self.on_machines(fault),
        };
        self.state.undo.push(undo);
        Ok(Begun {
            down: if line.action.downs().is_empty() { Vec::new() } else { hosts.to_vec() },
            hits,
            hit_controller,
        })
    }

    fn after_begin(&mut self, _index: usize) {
        self.update();
    }

    fn end(&mut self, index: usize) {
        self.state.rolls.retain(|roll| roll.index != index);
        if let Some(budget) = &mut lock(&self.view).budget {
            budget.end(self.now(), index);
        }
        match std::mem::replace(&mut self.state.undo[index], Undo::Nothing) {
            Undo::Steps(steps) => {
                for step in undo::end_steps(steps, &mut self.state.undo) {
                    self.machines.act(step);
                }
            }
            Undo::Rule => {
                self.timeline.faults[index].span.hits = self.site.proxy.as_ref().map_or(0, |it| it.end(index))
            }
            Undo::Pauses(hosts) => {
                for host in &hosts {
                    self.clients.set_paused(host, undo::is_paused(host, &self.state.undo));
                }
            }
            Undo::Change(reverse) => {
                if let Some(reverse) = undo::limit_reverse(reverse, &self.state.undo) {
                    self.order(reverse);
                }
            }
            Undo::Nothing | Undo::Rests(_) => {}
        }
    }

    fn after_end(&mut self, _index: usize) {
        self.update();
    }

    fn go_on(&mut self) {
        self.check_kills();
        for mut roll in std::mem::take(&mut self.state.rolls) {
            if self.rolls_on(&mut roll) { self.state.rolls.push(roll) } else { faults::end(self, roll.index) }
        }
        for ChangeOutcome { index, result, creates } in self.changes.take_finished() {
            match result {
                Ok(()) => self.timeline.faults[index].span.hits += 1,
                // The seed knew nothing of the other faults that act.
                Err(_) if self.timeline.faults[index].within_budget && !creates => {}
                Err(why) => self.timeline.miss(index, format!("was refused: {why}")),
            }
        }
    }

    fn phase_begins(&mut self) {
        self.state.cpu_before = self.machines.cpu_time();
    }

    fn phase_ends(&mut self, window: &Window) {
        let after = self.machines.cpu_time();
        if window.measured {
            let FaultState { cpu_before, cpu_time, .. } = &mut self.state;
            cpu_time.nodes += after.nodes.saturating_sub(cpu_before.nodes);
            cpu_time.clients += after.clients.saturating_sub(cpu_before.clients);
        }
    }

    fn update_lag(&mut self) {
        let view = lock(&self.view);
        self.recorder.set_starts(|partition| {
            let starts = view.logs.starts.get(&self.site.names.shown_partition(partition));
            starts.and_then(|starts| starts.last()).map_or(Offset::ZERO, |(_, start)| *start)
        });
    }
}
