//! Hands the inputs from outside to the tasks of the world, and their outputs back.

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, Mutex, MutexGuard};

use collections::{SortedMap, SortedSet};
use protocol::{ApiKey, Bytes};
use runtime::lock;
use siphasher::sip::SipHasher13;
use tokio::sync::Notify;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use world::{HostId, PortState, Time, World};

use crate::interface::{DependencyFault, Direction, Exit, Input, Output, Outside, Signal};

/// The state of a port may be out of date for so many ns.
const PORTS_EVERY: u64 = 1_000_000;

/// Something that happened outside, or was done to a process there.
#[derive(Clone, Debug)]
pub struct Note {
    pub at: Time,
    /// The host of the instance; empty if it is about none.
    pub host: String,
    pub what: BridgeEvent,
}

#[derive(Clone, Debug)]
pub enum BridgeEvent {
    Started,
    Signalled(Signal),
    /// `was_asked`: whether that process had got SIGTERM or SIGKILL.
    Exited {
        exit: Exit,
        was_asked: bool,
        last_lines: String,
    },
    /// It has printed a line that claims something.
    Said(String),
    /// It has sent bytes that are no request, for this reason. Its connection was reset.
    SentNoRequest(String),
    /// The world was so many ns behind the wall clock.
    Behind(u64),
    /// See [`Input::Http`].
    Http(Direction, String),
    /// Its dependencies have this fault from now on, or none.
    Dependencies(Option<DependencyFault>),
    /// See [`Input::Busy`].
    Busy,
    /// See [`Input::RecordRefused`].
    RecordRefused(String),
    /// See [`Input::CallUnreadable`].
    CallUnreadable(String),
    /// It has sent a request in a version that Wavetank's broker lacks.
    SentOtherVersion(ApiKey, i16),
}

/// A real connection that a relay is to carry.
pub(crate) struct AcceptedConnection {
    pub connection: u64,
    pub server: String,
    pub bytes: UnboundedReceiver<Bytes>,
}

/// The real process of an instance.
#[derive(Default)]
pub(crate) struct Process {
    /// 0 before the first start.
    pub start: u32,
    pub exit: Option<Exit>,
    pub is_terminated: bool,
    pub is_killed: bool,
    pub is_paused: bool,
}

/// What is known of an instance.
pub(crate) struct Guest {
    pub id: HostId,
    pub process: Process,
    /// To the relay, while the host runs.
    pub accepted: Option<UnboundedSender<AcceptedConnection>>,
    /// Notified when its process ends, or is to end.
    pub changed: Arc<Notify>,
    pub is_to_stop: bool,
    /// How its last process ended, once no other follows.
    pub ended: Option<Exit>,
    pub has_sent_request: bool,
    pub has_claimed: bool,
    pub has_listened: bool,
    pub dependency_fault: Option<DependencyFault>,
    /// Whether that fault has had an effect.
    pub is_disturbed: bool,
    /// How many of its processes have ended by themselves.
    pub exits: u32,
    pub ports: Vec<Port>,
}

/// The port of a broker, as one instance finds it.
pub(crate) struct Port {
    /// The name of the broker's host.
    pub server: String,
    pub id: HostId,
    /// The state that the outside knows.
    pub known: Option<PortState>,
}

#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum Pacing {
    /// No program runs, so time is skipped.
    #[default]
    Free,
    Beginning,
    Paced,
}

#[derive(Default)]
pub(crate) struct State {
    /// The port of brokers in the world.
    pub port: u16,
    /// Whether the brokers are not Wavetank's, and so may serve older versions of requests.
    pub has_other_brokers: bool,
    pub guests: SortedMap<String, Guest>,
    /// To the task of each open connection.
    pub connections: SortedMap<u64, UnboundedSender<Bytes>>,
    pub outputs: Vec<Output>,
    pub now: Time,
    pacing: Pacing,
    ports_seen: Time,
    commands: VecDeque<(u64, String)>,
    /// The reply to every command, once none is carried out any more.
    refusal: Option<String>,
    interrupted: Option<String>,
    subscriber: Option<Box<dyn FnMut(Note) + Send>>,
}

/// The world's side of the seam. Clones are handles of the same bridge.
#[derive(Clone)]
pub struct Bridge {
    state: Arc<Mutex<State>>,
    pub(crate) bell: Arc<Notify>,
    commanded: Arc<Notify>,
}

impl Bridge {
    /// `port` is that of brokers in the world.
    pub fn new(port: u16, has_other_brokers: bool) -> Self {
        Self {
            state: Arc::new(Mutex::new(State { port, has_other_brokers, ..State::default() })),
            bell: Arc::default(),
            commanded: Arc::default(),
        }
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// An instance has sent a request.
    pub(crate) fn note_request(&self, host: &str) {
        if !std::mem::replace(&mut self.state().guest(host).has_sent_request, true) {
            self.bell.notify_one();
        }
    }

    /// Calls `subscriber` with every note from now on. It must call neither the bridge nor the world.
    pub fn subscribe(&self, subscriber: Box<dyn FnMut(Note) + Send>) {
        self.state().subscriber = Some(subscriber);
    }

    /// From now on the world has the date and the pace of the outside.
    pub fn begin(&self) {
        self.state().pacing = Pacing::Beginning;
    }

    /// From now on time is skipped again, and no input comes.
    pub fn end(&self) {
        self.state().pacing = Pacing::Free;
    }

    /// Waits for an interruption, or a change of the status of an instance. There may be one waiter.
    pub async fn changed(&self) {
        self.bell.notified().await;
    }

    /// Waits until a command may have come. There may be one waiter.
    pub async fn commanded(&self) {
        self.commanded.notified().await;
    }

    /// Why the outside wants the run to end at once.
    pub fn interruption(&self) -> Option<String> {
        self.state().interrupted.clone()
    }

    /// The oldest command that was not taken yet, with the id for its reply.
    pub fn take_command(&self) -> Option<(u64, String)> {
        self.state().commands.pop_front()
    }

    pub fn set_expired(&self, hosts: SortedSet<String>) {
        self.state().outputs.push(Output::Expired { hosts });
    }

    pub fn set_variable(&self, name: &'static str, value: String) {
        self.state().outputs.push(Output::Variable { name, value });
    }

    /// Begins a fault of an instance's dependencies, or ends the present one.
    pub fn set_dependency_fault(&self, now: Time, host: &str, fault: Option<DependencyFault>) {
        let mut state = self.state();
        let guest = state.guest(host);
        if std::mem::replace(&mut guest.dependency_fault, fault) == fault {
            return;
        }
        guest.is_disturbed = false;

        state.now = now;
        state.outputs.push(Output::Dependencies { host: host.to_owned(), fault });
        state.note(host, BridgeEvent::Dependencies(fault));
    }

    /// Whether the present fault of an instance's dependencies has had an effect.
    pub fn is_disturbed(&self, host: &str) -> bool {
        self.state().guest(host).is_disturbed
    }

    pub fn reply(&self, id: u64, text: String, is_last: bool) {
        self.state().outputs.push(Output::Reply { id, text, is_last });
    }

    /// Gives this reply to the commands that were not taken, and to all further ones.
    pub fn refuse_commands(&self, reply: String) {
        let mut state = self.state();
        state.refusal = Some(reply);
        for (id, text) in std::mem::take(&mut state.commands) {
            state.take(Input::Command { id, text });
        }
    }

    /// The [`world::Pace`] of the world: sends the outputs, and waits for an input or the next event.
    pub fn exchange(&self, outside: &mut dyn Outside, world: &World, next: Option<Time>) -> bool {
        let mut state = self.state();
        let now = world.now();
        state.now = now;
        if state.pacing == Pacing::Beginning {
            state.pacing = Pacing::Paced;
            world.set_date(outside.date_ms());
        }
        let is_paced = state.pacing == Pacing::Paced;
        if is_paced {
            state.follow_pauses(world);
            let has_start = state.outputs.iter().any(|output| matches!(output, Output::Start { .. }));
            if has_start || next.is_none_or(|next| next.0 >= state.ports_seen.0 + PORTS_EVERY) {
                state.follow_ports(world, outside);
            }
        }
        for output in state.outputs.drain(..) {
            outside.put(output);
        }
        // An output may have woken a process that is a part of the world.
        if world.has_ready_tasks() {
            return true;
        }
        let Some((at, input)) = is_paced.then(|| outside.wait(now, next)).flatten() else { return false };
        world.arrive(at, digest(&input));
        state.now = at;
        match input {
            Input::Command { .. } => self.commanded.notify_one(),
            Input::Interrupted { .. } | Input::Listening { .. } => self.bell.notify_one(),
            _ => {}
        }
        state.take(input);
        true
    }
}

/// What an input adds to the trace hash.
fn digest(input: &Input) -> u64 {
    let mut hasher = SipHasher13::new();
    match input {
        // The last lines are only quoted. They may contain what differs between equal runs, such as the run's id.
        Input::Exited { host, start, exit, .. } => (host, start, exit).hash(&mut hasher),
        _ => input.hash(&mut hasher),
    }
    hasher.finish()
}

impl State {
    pub fn guest(&mut self, host: &str) -> &mut Guest {
        self.guests.get_mut(host).expect("the host of an instance")
    }

    pub fn note(&mut self, host: &str, what: BridgeEvent) {
        if let Some(subscriber) = &mut self.subscriber {
            subscriber(Note { at: self.now, host: host.to_owned(), what });
        }
    }

    /// Signals the process of an instance, if one runs.
    pub fn signal(&mut self, host: &str, signal: Signal) {
        let process = &mut self.guest(host).process;
        let start = process.start;
        if start == 0 || process.exit.is_some() || process.is_killed {
            return;
        }
        match signal {
            Signal::Terminate => process.is_terminated = true,
            Signal::Kill => process.is_killed = true,
            Signal::Pause | Signal::Resume => process.is_paused = signal == Signal::Pause,
        }
        self.outputs.push(Output::Signal { host: host.to_owned(), start, signal });
        self.note(host, BridgeEvent::Signalled(signal));
    }

    fn follow_pauses(&mut self, world: &World) {
        let differs = |guest: &Guest| guest.process.is_paused != world.is_paused(guest.id);
        let changed = self.guests.iter().filter(|(_, guest)| differs(guest));
        let changed: Vec<_> = changed.map(|(host, guest)| (host.clone(), guest.process.is_paused)).collect();
        for (host, was_paused) in changed {
            self.signal(&host, if was_paused { Signal::Resume } else { Signal::Pause });
        }
    }

    fn follow_ports(&mut self, world: &World, outside: &mut dyn Outside) {
        self.ports_seen = self.now;
        for (host, guest) in &mut self.guests {
            for Port { server, id, known } in &mut guest.ports {
                let state = world.port_state(guest.id, *id, self.port);
                if known.replace(state) != Some(state) {
                    outside.put(Output::Port { host: host.clone(), server: server.clone(), state });
                }
            }
        }
    }

    fn take(&mut self, input: Input) {
        match input {
            Input::Connected { connection, host, server } => {
                let (sender, bytes) = unbounded_channel();
                let relay = self.guests.get(&host).and_then(|guest| guest.accepted.as_ref());
                if relay.is_some_and(|relay| relay.send(AcceptedConnection { connection, server, bytes }).is_ok()) {
                    self.connections.insert(connection, sender);
                } else {
                    self.outputs.push(Output::Close { connection, reset: true });
                }
            }
            // The relay may have closed the connection meanwhile.
            Input::Bytes { connection, bytes } => drop(self.connections.get(&connection).map(|it| it.send(bytes))),
            Input::Closed { connection } => drop(self.connections.remove(&connection)),
            Input::Line { host, text, .. } => {
                if let Some(guest) = self.guests.get_mut(&host) {
                    guest.has_claimed = true;
                }
                self.note(&host, BridgeEvent::Said(text));
            }
            Input::Http { host, direction, text } => self.note(&host, BridgeEvent::Http(direction, text)),
            Input::Exited { host, start, exit, last_lines } => {
                let Some(guest) = self.guests.get_mut(&host) else { return };
                // A process that another one has followed had ended or was killed before.
                let was_asked = start < guest.process.start || guest.process.is_terminated || guest.process.is_killed;
                if start == guest.process.start {
                    guest.process.exit = Some(exit.clone());
                    guest.changed.notify_one();
                }
                self.note(&host, BridgeEvent::Exited { exit, was_asked, last_lines });
            }
            Input::Listening { host } => _ = self.guests.entry(host).and_modify(|guest| guest.has_listened = true),
            Input::Disturbed { host } => _ = self.guests.entry(host).and_modify(|guest| guest.is_disturbed = true),
            Input::Busy { host } => self.note(&host, BridgeEvent::Busy),
            Input::RecordRefused { host, text } => self.note(&host, BridgeEvent::RecordRefused(text)),
            Input::CallUnreadable { host, status } => self.note(&host, BridgeEvent::CallUnreadable(status)),
            Input::Behind { ns } => self.note("", BridgeEvent::Behind(ns)),
            Input::Command { id, text } => match self.refusal.clone() {
                Some(text) => self.outputs.push(Output::Reply { id, text, is_last: true }),
                None => self.commands.push_back((id, text)),
            },
            Input::Interrupted { why } => self.interrupted = self.interrupted.take().or(Some(why)),
        }
    }
}
