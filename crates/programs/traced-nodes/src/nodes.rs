//! The world's side of the nodes: a task on each host that follows the life of its process.

use std::io;
use std::pin::pin;
use std::process::ExitStatus;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use collections::SortedMap;
use futures_util::future::{Either, select};
use protocol::Bytes;
use rand::RngExt;
use runtime::{Env, FatalError, Observation, lock};
use scenario::Implementation;
use tokio::sync::Notify;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tracer::{DiskAnswer, DiskRequest, DiskTicket, SocketRequest};

use crate::broker_file::BrokerFile;
use crate::disk::{DiskFolder, Mirror};
use crate::log_files::{LogFollower, find_changes};
use crate::output::Warning;
use crate::relay::Relays;

/// What the task of a host learns.
pub(crate) enum ProcessEvent {
    Socket(SocketRequest),
    Disk(DiskRequest),
    Exited(Exit),
}

pub(crate) struct Exit {
    pub status: ExitStatus,
    pub last_error: Option<String>,
}

/// What the world asks of the runner.
pub(crate) enum Command {
    Start { host: String, events: UnboundedSender<ProcessEvent> },
    Terminate { host: String },
    Kill { host: String },
    Wipe { host: String },
    Replace { host: String, to: Implementation },
    AnswerDisk { ticket: DiskTicket, answer: io::Result<DiskAnswer> },
    CopyCorruption { host: String, path: String },
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Life {
    Running,
    Stopped,
    /// It has ended by itself.
    Failed,
}

struct Process {
    life: Life,
    stop: Arc<Notify>,
}

#[derive(Default)]
pub(crate) struct State {
    pub commands: Vec<Command>,
    pub warnings: Vec<Warning>,
    processes: SortedMap<String, Process>,
    pub log_follower: Option<LogFollower>,
}

/// Clones are handles of the same nodes.
#[derive(Clone)]
pub struct Nodes {
    pub(crate) state: Arc<Mutex<State>>,
    pub(crate) relays: Arc<Relays>,
    /// By host. It is empty unless the disks are simulated.
    pub(crate) disks: Arc<SortedMap<String, DiskFolder>>,
    failures: Arc<Notify>,
    startup: Duration,
    timeout: Duration,
}

/// Kills the process when its host ends.
struct KillOnDrop {
    nodes: Nodes,
    host: String,
}

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        self.nodes.command(Command::Kill { host: self.host.clone() });
    }
}

impl Nodes {
    pub(crate) fn new(relays: Relays, disks: SortedMap<String, DiskFolder>, file: &BrokerFile) -> Self {
        Self {
            state: Arc::default(),
            relays: Arc::new(relays),
            disks: Arc::new(disks),
            failures: Arc::default(),
            startup: file.startup,
            timeout: file.timeout,
        }
    }

    /// How long a node may take to start, and to stop.
    pub const fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Runs a process on a new start of its host.
    pub fn start(&self, host: &str, env: &Env) {
        let stop = Arc::<Notify>::default();
        lock(&self.state).processes.insert(host.to_owned(), Process { life: Life::Running, stop: Arc::clone(&stop) });
        env.spawn_detached("process", self.clone().run(host.to_owned(), env.clone(), stop));
    }

    /// Sends SIGTERM, and SIGKILL if the broker's timeout passes.
    pub fn stop(&self, host: &str) {
        if let Some(process) = lock(&self.state).processes.get(host) {
            process.stop.notify_one();
        }
    }

    /// Deletes the data of a node whose process has ended.
    pub fn wipe(&self, host: &str) {
        self.command(Command::Wipe { host: host.to_owned() });
    }

    /// The next processes of the host run this broker.
    pub fn replace(&self, host: &str, to: Implementation) {
        self.command(Command::Replace { host: host.to_owned(), to });
    }

    /// The host has lost its power, and with it what was only in mapped memory.
    pub fn note_power_loss(&self, host: &str) {
        if let Some(folder) = self.disks.get(host) {
            lock(&folder.mapped).clear();
        }
    }

    /// A fault has changed bytes of this file on the host's disk.
    pub fn note_corruption(&self, host: &str, path: &str) {
        self.command(Command::CopyCorruption { host: host.to_owned(), path: path.to_owned() });
    }

    pub fn has_ended(&self, host: &str) -> bool {
        lock(&self.state).processes.get(host).is_none_or(|process| process.life != Life::Running)
    }

    /// Whether the process has ended without being asked to.
    pub fn has_failed(&self, host: &str) -> bool {
        lock(&self.state).processes.get(host).is_some_and(|process| process.life == Life::Failed)
    }

    /// Notified when a process has failed.
    pub fn failures(&self) -> Arc<Notify> {
        Arc::clone(&self.failures)
    }

    /// How many responses all processes have sent.
    pub fn responses(&self) -> u64 {
        self.relays.responses.load(Relaxed)
    }

    /// The warnings since the last call.
    pub fn take_warnings(&self) -> Vec<Warning> {
        std::mem::take(&mut lock(&self.state).warnings)
    }

    /// Reports the changes of logs from now on. That needs simulated disks.
    pub fn follow_logs(&self, follower: LogFollower) {
        lock(&self.state).log_follower = Some(follower);
    }

    fn note_write(&self, host: &str, path: &str, bytes: Bytes) {
        let Some(follower) = lock(&self.state).log_follower.clone() else { return };
        if let Some((partition, changes)) = find_changes(path, bytes) {
            for change in changes {
                follower(host, &partition, change);
            }
        }
    }

    fn command(&self, command: Command) {
        lock(&self.state).commands.push(command);
    }

    async fn run(self, host: String, env: Env, stop: Arc<Notify>) {
        let life = self.supervise(&host, &env, &stop).await;
        lock(&self.state).processes.entry(host).and_modify(|process| process.life = life);
        if life == Life::Failed {
            self.failures.notify_one();
        }
    }

    async fn supervise(&self, host: &str, env: &Env, stop: &Notify) -> Life {
        // Computing takes no simulated time, so a process would otherwise start within milliseconds.
        let delay = self.startup.mul_f64(env.rng("startup").random_range(0.5..1.5));
        if let Either::Right(_) = select(pin!(env.sleep(delay)), pin!(stop.notified())).await {
            return Life::Stopped;
        }

        let (sender, events) = unbounded_channel();
        self.command(Command::Start { host: host.to_owned(), events: sender });
        let _kill = KillOnDrop { nodes: self.clone(), host: host.to_owned() };
        match select(pin!(self.serve(host, env, events)), pin!(stop.notified())).await {
            Either::Left((exit, _)) => {
                let why = match exit {
                    Some(Exit { status, last_error: Some(error) }) => format!("it ended with {status}, after {error}"),
                    Some(Exit { status, .. }) => format!("it ended with {status}"),
                    None => "it could not be run".to_owned(),
                };
                env.observe(Observation::Fatal { why: FatalError::new(why) });
                Life::Failed
            }
            Either::Right(((), serving)) => {
                self.command(Command::Terminate { host: host.to_owned() });
                _ = env.timeout(self.timeout, serving).await;
                Life::Stopped
            }
        }
    }

    /// Serves the sockets and the disk of a process, until it has ended.
    async fn serve(&self, host: &str, env: &Env, mut events: UnboundedReceiver<ProcessEvent>) -> Option<Exit> {
        let (disk, requests) = unbounded_channel();
        if let Some(folder) = self.disks.get(host) {
            let nodes = self.clone();
            let reply = Arc::new(move |ticket, answer| nodes.command(Command::AnswerDisk { ticket, answer }));
            let nodes = self.clone();
            let host = host.to_owned();
            let on_write = Arc::new(move |path: &str, bytes| nodes.note_write(&host, path, bytes));
            env.spawn_detached("disk", Mirror::new(env, folder.clone(), reply, on_write).serve(requests));
        }

        loop {
            let relays = Arc::clone(&self.relays);
            match events.recv().await? {
                ProcessEvent::Exited(exit) => return Some(exit),
                ProcessEvent::Socket(SocketRequest::Listen(listener)) => {
                    env.spawn_detached("listen", relays.listen(env.clone(), listener));
                }
                ProcessEvent::Socket(SocketRequest::Connect(attempt)) => {
                    env.spawn_detached("relay", relays.connect(env.clone(), attempt));
                }
                ProcessEvent::Disk(request) => drop(disk.send(request)),
            }
        }
    }
}
