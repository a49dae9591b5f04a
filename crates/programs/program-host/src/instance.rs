//! The life of an instance: its real process starts with its host, is killed with it, and is started again if it ends.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{Either, select};
use runtime::Env;
use tokio::sync::Notify;
use tokio::sync::mpsc::unbounded_channel;
use world::{HostId, World};

use crate::bridge::{Bridge, BridgeEvent, Guest, Port, Process};
use crate::interface::{Exit, Output, Signal};
use crate::relay;

/// The time between SIGTERM and SIGKILL, as in Kubernetes.
const GRACE: Duration = Duration::from_secs(30);
/// The time between the end of a process and the next start.
const RESTART_AFTER: Duration = Duration::from_secs(1);
/// The last bytes of a process may come so much later than its end.
const LAST_BYTES: Duration = Duration::from_millis(20);

/// An instance of a program. Clones are handles of the same instance.
#[derive(Clone)]
pub struct Instance {
    bridge: Bridge,
    world: World,
    host: String,
    restarts: bool,
}

/// How far an instance has come.
#[derive(Clone, Debug)]
pub struct Status {
    /// Whether any of its processes has sent a request.
    pub has_sent_request: bool,
    /// Whether any of its processes has printed a line that `says` matches.
    pub has_claimed: bool,
    /// Whether it is a supporting program, and has accepted connections.
    pub has_listened: bool,
    /// How many of its processes have ended by themselves.
    pub exits: u32,
    /// How its last process ended, once no other follows on this start of its host.
    pub ended: Option<Exit>,
}

impl Instance {
    /// Makes a host of the world an instance, with a port for each of `servers`. `restarts`: whether a process that
    /// ends is started again.
    pub fn new(bridge: &Bridge, world: &World, id: HostId, servers: &[HostId], restarts: bool) -> Self {
        let host = world.name(id).to_string();
        let guest = Guest {
            id,
            process: Process::default(),
            accepted: None,
            changed: Arc::default(),
            is_to_stop: false,
            ended: None,
            has_sent_request: false,
            has_claimed: false,
            has_listened: false,
            dependency_fault: None,
            is_disturbed: false,
            exits: 0,
            ports: servers.iter().map(|&id| Port { server: world.name(id).to_string(), id, known: None }).collect(),
        };
        bridge.state().guests.insert(host.clone(), guest);
        Self { bridge: bridge.clone(), world: world.clone(), host, restarts }
    }

    pub fn host(&self) -> &str {
        &self.host
    }

    pub fn status(&self) -> Status {
        self.with(|guest| Status {
            has_sent_request: guest.has_sent_request,
            has_claimed: guest.has_claimed,
            has_listened: guest.has_listened,
            exits: guest.exits,
            ended: guest.ended.clone(),
        })
    }

    /// Runs the instance on a new start of its host.
    pub fn run(&self, env: &Env) {
        self.signal(Signal::Kill);
        let (sender, accepted) = unbounded_channel();
        let changed = Arc::default();
        self.with(|guest| {
            guest.accepted = Some(sender);
            guest.changed = Arc::clone(&changed);
            guest.is_to_stop = false;
            guest.ended = None;
        });
        let relay = relay::Relay::new(&self.bridge, &self.world, &self.host, accepted);
        env.spawn_detached("accept", relay.accept(env.clone()));
        self.offer(env);
        let mut running = RunningProcess { instance: self.clone(), start: self.start() };
        let env = env.clone();
        env.clone().spawn_detached("supervise", async move { running.supervise(&env, &changed).await });
    }

    /// Sends SIGTERM, and SIGKILL if that is not enough. No process follows on this start of the host.
    pub fn stop(&self) {
        self.with(|guest| {
            guest.is_to_stop = true;
            guest.changed.notify_one();
        });
    }

    /// Whether no process runs, and none follows on this start of the host.
    pub fn has_stopped(&self) -> bool {
        let (id, is_over) = self.with(|guest| (guest.id, guest.process.start == 0 || guest.ended.is_some()));
        is_over || !self.world.is_running(id)
    }

    /// Offers this start of the host to a process that is a part of the world.
    fn offer(&self, env: &Env) {
        let requested = Arc::<Notify>::default();
        let booted = Output::Booted { host: self.host.clone(), env: env.clone(), requested: Arc::clone(&requested) };
        self.bridge.state().outputs.push(booted);
        let Self { bridge, host, .. } = self.clone();
        env.spawn_detached("first request", async move {
            requested.notified().await;
            bridge.note_request(&host);
        });
    }

    fn with<R>(&self, f: impl FnOnce(&mut Guest) -> R) -> R {
        f(self.bridge.state().guest(&self.host))
    }

    fn signal(&self, signal: Signal) {
        let mut state = self.bridge.state();
        state.now = self.world.now();
        state.signal(&self.host, signal);
    }

    /// Starts a process, and returns its number.
    fn start(&self) -> u32 {
        let mut state = self.bridge.state();
        state.now = self.world.now();
        let process = &mut state.guest(&self.host).process;
        let start = process.start + 1;
        *process = Process { start, ..Process::default() };
        state.outputs.push(Output::Start { host: self.host.clone(), start });
        state.note(&self.host, BridgeEvent::Started);
        start
    }
}

/// The present process of an instance. It is killed if its host ends.
struct RunningProcess {
    instance: Instance,
    start: u32,
}

impl RunningProcess {
    async fn supervise(&mut self, env: &Env, changed: &Notify) {
        let instance = self.instance.clone();
        let exit = || instance.with(|guest| guest.process.exit.clone());
        let is_to_stop = || instance.with(|guest| guest.is_to_stop);
        let until = async |is_over: &(dyn Fn() -> bool + Sync)| {
            while !is_over() {
                changed.notified().await;
            }
        };
        loop {
            until(&|| exit().is_some() || is_to_stop()).await;
            if exit().is_none() {
                instance.signal(Signal::Terminate);
                let has_exited = || exit().is_some();
                if let Either::Right(_) = select(pin!(until(&has_exited)), pin!(env.sleep(GRACE))).await {
                    instance.signal(Signal::Kill);
                }
                until(&has_exited).await;
                break;
            }
            instance.with(|guest| guest.exits += 1);
            instance.bridge.bell.notify_one();
            if instance.restarts {
                select(pin!(until(&is_to_stop)), pin!(env.sleep(RESTART_AFTER))).await;
            }
            if !instance.restarts || is_to_stop() {
                break;
            }
            self.start = instance.start();
        }
        env.sleep(LAST_BYTES).await;
        instance.with(|guest| guest.ended = guest.process.exit.clone());
        instance.bridge.bell.notify_one();
    }
}

impl Drop for RunningProcess {
    fn drop(&mut self) {
        // The host may have started again already.
        if self.instance.with(|guest| guest.process.start) == self.start {
            self.instance.signal(Signal::Kill);
        }
    }
}
