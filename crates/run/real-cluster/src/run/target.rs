//! A real cluster as a target of the player.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};

use history::ClientId;
use history::hosts::{is_broker, node_id};
use load::record::Recorder;
use protocol::{Monotonic, Offset};
use rand_chacha::ChaCha8Rng;
use report::measure::Window;
use runtime::observation::ProcessEnd;
use runtime::{Env, Observation, lock};
use scenario::units::show_size;
use scenario::{Action, ProcessAction, Scenario, TopicOrder};

use super::changes::{Change, Changes};
use super::clients::Clients;
use super::links::Rule;
use super::machines::{Machines, Node, Step};
use super::means::{Means, word_of};
use super::seen::Seen;
use super::site::Site;
use player::Timeline;
use player::faults::{self, TICK};
use player::{Begun, Fault, Refusal, Roles, Target};

/// Why the phases do not go on.
pub(super) enum Halt {
    /// The run has a report of what happened so far.
    Stopped(String),
    Failed(String),
}

/// What the end of a fault has to undo.
enum Undo {
    Nothing,
    Steps(Vec<Step>),
    Rule,
    Pauses(Vec<String>),
    Rests(Vec<ClientId>),
    Change(Change),
}

/// A rolling restart.
struct Roll {
    index: usize,
    /// The stops that are still to come.
    rest: VecDeque<Step>,
    pause_ns: u64,
    state: RollState,
}

enum RollState {
    Resting(u64),
    Stopping(String),
    /// The host, and since when its step is over.
    Starting(String, Option<u64>),
}

pub(super) struct Real<'a> {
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
    pub seen: Arc<Mutex<Seen>>,
    /// The bytes that the loads have offered.
    pub offered: Box<dyn Fn() -> u64>,
    pub acting: Acting,
}

/// The state of faults and meters.
#[derive(Default)]
pub(super) struct Acting {
    undo: Vec<Undo>,
    /// The step that has taken each host down.
    down: BTreeMap<String, Step>,
    rolls: Vec<Roll>,
    /// Why the run cannot go on.
    pub failure: Arc<Mutex<Option<String>>>,
    /// The CPU time of the nodes and of the clients when the phase began.
    cpu_before_ns: [u64; 2],
    /// What they took in the measured phases.
    pub cpu_ns: [u64; 2],
}

impl From<load::topics::CreateError> for Halt {
    fn from(error: load::topics::CreateError) -> Self {
        Self::Failed(error.to_string())
    }
}

/// How long the cluster may take to form, a node to start, and the topics to be read back.
pub(super) const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(60);

impl Real<'_> {
    /// Waits until a condition holds, for at most so many ns. Returns whether it does.
    pub async fn wait_for(&mut self, most_ns: u64, holds: impl Fn(&Self) -> bool) -> Result<bool, Halt> {
        let due = self.now().saturating_add(most_ns);
        while self.now() < due && !holds(self) {
            self.wait(due).await?;
            self.go_on();
        }
        Ok(holds(self))
    }

    fn node(&self, host: &str) -> Node {
        self.site.nodes.iter().find(|node| node.host == host).expect("the scenario has the cluster's hosts").clone()
    }

    /// One step for each host of a fault, or for each host on the sending side of its link.
    fn steps(&self, fault: &Fault<'_>) -> Vec<Step> {
        let action = &fault.line.action;
        let arguments = action.arguments();
        let arguments = arguments.iter().filter_map(|argument| argument.split_once(" = "));
        let step = |host: &String, peers: &[String]| Step {
            word: word_of(action),
            label: fault.line.label.clone(),
            is_end: false,
            node: self.node(host),
            peers: peers.iter().filter(|peer| *peer != host).map(|peer| self.node(peer)).collect(),
            arguments: arguments.clone().map(|(key, value)| (key.to_owned(), value.replace('"', ""))).collect(),
        };
        let Some((from, to)) = fault.sides else { return fault.hosts.iter().map(|host| step(host, &[])).collect() };
        let back = to.iter().filter(|host| !is_one_way(action) && !from.contains(host)).map(|host| step(host, from));
        from.iter().map(|host| step(host, to)).chain(back).collect()
    }

    /// Takes a node down unless it is. Returns whether it did.
    fn take_down(&mut self, step: Step) -> bool {
        let host = step.node.host.clone();
        if self.acting.down.contains_key(&host) {
            return false;
        }
        let how = if step.word == "stop" { ProcessEnd::Exited } else { ProcessEnd::Killed };
        lock(&self.seen).event(self.now(), &host, Observation::ProcessEnded { how, why: step.label.clone() });
        self.acting.down.insert(host, step.clone());
        self.machines.act(step);
        true
    }

    fn on_machines(&mut self, fault: &Fault<'_>) -> (Undo, u64) {
        let steps = self.steps(fault);
        if let Action::Process(ProcessAction::Roll { pause, .. }) = fault.line.action {
            let state = RollState::Resting(0);
            self.acting.rolls.push(Roll { index: fault.index, rest: steps.into(), pause_ns: pause, state });
            return (Undo::Nothing, 0);
        }
        if !fault.line.action.downs().is_empty() {
            return (Undo::Nothing, steps.into_iter().map(|step| u64::from(self.take_down(step))).sum());
        }
        steps.iter().for_each(|step| self.machines.act(step.clone()));
        let hits = steps.len() as u64;
        (Undo::Steps(steps), hits)
    }

    fn on_clients(&mut self, fault: &Fault<'_>) -> Undo {
        let hosts: Vec<String> = fault.hosts.iter().map(|host| self.site.names.real(host)).collect();
        match fault.line.action {
            Action::Process(ProcessAction::Kill(_)) => {
                hosts.iter().for_each(|host| self.clients.kill(host));
                Undo::Nothing
            }
            Action::Process(_) => {
                hosts.iter().for_each(|host| self.clients.set_paused(host, true));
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
            && let Err(why) = self.machines.note_topic(&change.name, None)
        {
            return *lock(&self.acting.failure) = Some(why);
        }
        self.changes.order(change);
    }

    /// Tells clients and observer what the faults that act now mean for them.
    fn update(&mut self) {
        let rests =
            self.acting.undo.iter().flat_map(|undo| if let Undo::Rests(rests) = undo { &rests[..] } else { &[] });
        self.recorder.set_resting(rests.copied().collect());
        let acting = self.timeline.faults.iter().filter(|fault| !fault.ended && fault.span.kind != "roll");
        let hosts = acting.flat_map(|fault| &fault.span.hosts).chain(self.acting.down.keys());
        lock(&self.seen).suspects = hosts.cloned().collect();
    }

    /// Continues a rolling restart. Returns `false` if it is over.
    fn rolls_on(&mut self, roll: &mut Roll) -> bool {
        let now = self.now();
        match &mut roll.state {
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
                if !lock(&self.seen).brokers.contains(&node_id(&host)) || self.plan.cluster.brokers == 1 {
                    self.timeline.faults[roll.index].down.clear();
                    self.timeline.faults[roll.index].span.hits += 1;
                    self.start(&host);
                    roll.state = RollState::Starting(host, None);
                }
            }
            RollState::Starting(host, since) if !self.machines.is_busy(host) => {
                let seen = lock(&self.seen);
                let serves = seen.brokers.contains(&node_id(host)) || !is_broker(host);
                if seen.asked_ns > *since.get_or_insert(now) && serves {
                    roll.state = RollState::Resting(now.saturating_add(roll.pause_ns));
                }
            }
            _ => {}
        }
        self.update();
        true
    }

    /// Whether a fault, or its end, is still under way.
    pub fn is_changing(&self) -> bool {
        self.changes.are_busy() || self.site.nodes.iter().any(|node| self.machines.is_busy(&node.host))
    }
}

fn is_one_way(action: &Action) -> bool {
    matches!(action.target(), scenario::Target::Link(link) if link.value.one_way)
}

impl<'a> Target<'a> for Real<'a> {
    type Error = Halt;

    fn timeline(&mut self) -> &mut Timeline<'a> {
        &mut self.timeline
    }

    fn now(&self) -> u64 {
        self.env.mono().0
    }

    async fn wait(&mut self, until_ns: u64) -> Result<(), Halt> {
        self.env.sleep_until(Monotonic(until_ns).min(self.env.mono() + TICK)).await;
        let failure = lock(&self.acting.failure).take();
        failure.map_or_else(|| self.machines.check(), Err).map_err(Halt::Failed)?;
        // After the loads nothing more is written.
        let bytes = if self.recorder.ended_ns().is_some() { 0 } else { (self.offered)() };
        let limit = self.site.max_bytes.filter(|most| bytes > *most);
        let why =
            limit.map(|most| format!("the phases were ended at the limit of {}; see --max-bytes", show_size(most)));
        let why = why.or_else(|| self.site.is_interrupted?().then(|| "interrupted".to_owned()));
        why.or_else(|| self.machines.reason_to_stop(bytes)).map_or(Ok(()), |why| Err(Halt::Stopped(why)))
    }

    fn rng(&self, name: &str) -> ChaCha8Rng {
        world::stream(self.seed, name)
    }

    fn start(&mut self, host: &str) {
        if node_id(host).is_none() {
            self.clients.start(&self.site.names.real(host));
        } else if let Some(step) = self.acting.down.remove(host) {
            lock(&self.seen).event(self.now(), host, Observation::ProcessStarted);
            self.machines.act(step.end());
        }
    }

    async fn with_roles<R>(&mut self, look: impl FnOnce(&dyn Roles) -> R) -> R {
        look(&*lock(&self.seen))
    }

    fn begin(&mut self, fault: &Fault<'_>) -> Result<Begun, Refusal> {
        let Fault { index, line, hosts, sides, involved, .. } = *fault;
        let means = self.site.abilities.means(self.plan, line).expect("the plan has only faults that are possible");
        let controller = lock(&self.seen).controller();
        let hit_controller = involved.iter().any(|host| Some(node_id(host)) == controller);
        let (undo, hits) = match (means, &line.action, &self.site.proxy) {
            (Means::Proxy, Action::Network(action), Some(proxy)) => {
                let rule = Rule {
                    action: action.clone(),
                    hosts: hosts.to_vec(),
                    sides: sides.cloned(),
                    is_one_way: is_one_way(&line.action),
                    since_ns: self.now(),
                    rng: self.rng(&format!("link/{}", line.label)),
                    meant: 0,
                };
                proxy.begin(index, rule);
                (Undo::Rule, 0)
            }
            (Means::Administrator, Action::Topic(action), _) => {
                let name = self.site.names.real(&action.topic.value);
                let change = |is_undone| Change {
                    index,
                    name: name.as_str().into(),
                    topic: self.real.topic(&name).cloned(),
                    order: action.order.clone(),
                    is_unclean: line.details.unclean,
                    is_undone,
                };
                let (change, reverse) = (change(false), change(true));
                self.order(change);
                (if line.action.has_length() { Undo::Change(reverse) } else { Undo::Nothing }, 0)
            }
            (Means::Clients, ..) => (self.on_clients(fault), hosts.len() as u64),
            _ => self.on_machines(fault),
        };
        self.acting.undo.push(undo);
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
        self.acting.rolls.retain(|roll| roll.index != index);
        match std::mem::replace(&mut self.acting.undo[index], Undo::Nothing) {
            Undo::Steps(steps) => steps.into_iter().for_each(|step| self.machines.act(step.end())),
            Undo::Rule => {
                self.timeline.faults[index].span.hits = self.site.proxy.as_ref().map_or(0, |it| it.end(index))
            }
            Undo::Pauses(hosts) => hosts.iter().for_each(|host| self.clients.set_paused(host, false)),
            Undo::Change(reverse) => self.order(reverse),
            Undo::Nothing | Undo::Rests(_) => {}
        }
    }

    fn after_end(&mut self, _index: usize) {
        self.update();
    }

    fn go_on(&mut self) {
        for mut roll in std::mem::take(&mut self.acting.rolls) {
            if self.rolls_on(&mut roll) { self.acting.rolls.push(roll) } else { faults::end(self, roll.index) }
        }
        for (index, result) in self.changes.take_finished() {
            let fault = &mut self.timeline.faults[index].span;
            match result {
                Ok(()) => fault.hits += 1,
                Err(why) => {
                    self.timeline.inconclusive_reasons.push(format!("the fault {} was refused: {why}", fault.label))
                }
            }
        }
    }

    fn phase_begins(&mut self) {
        self.acting.cpu_before_ns = self.machines.cpu_ns();
    }

    fn phase_ends(&mut self, window: &Window) {
        let cpu_ns = self.machines.cpu_ns();
        for side in (0..2).filter(|_| window.measured) {
            self.acting.cpu_ns[side] += cpu_ns[side].saturating_sub(self.acting.cpu_before_ns[side]);
        }
    }

    fn update_lag(&mut self) {
        let seen = lock(&self.seen);
        let start = |partition: &_| seen.starts.get(&self.site.names.shown_partition(partition))?.last().map(|it| it.1);
        self.recorder.set_starts(|partition| start(partition).unwrap_or(Offset::ZERO));
    }
}
