//! The world's side of the nodes: a task on each host that follows the life of its process.

use std::io;
use std::pin::pin;
use std::process::ExitStatus;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use futures_util::future::{Either, select};
use rand::RngExt;
use runtime::{Env, FatalError, Observation, lock};
use scenario::Implementation;
use tokio::sync::Notify;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tracer::{DiskAnswer, DiskRequest, DiskTicket, SocketRequest};

use crate::broker::Broker;
use crate::broker_file::Step;
use crate::disk::{DiskFolder, Mirror};
use crate::file_changes::{FileChange, FileFollower};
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
    Start { host: String, step: Step, events: UnboundedSender<ProcessEvent> },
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
    processes: SortedMap<String, Process>,
    /// The hosts on whose disks `format` has succeeded.
    formatted: SortedSet<String>,
    pub file_follower: Option<FileFollower>,
}

/// Clones are handles of the same nodes.
#[derive(Clone)]
pub struct Nodes {
    pub(crate) state: Arc<Mutex<State>>,
    pub(crate) relays: Arc<Relays>,
    /// By host. It is empty unless the disks are simulated.
    pub(crate) disks: Arc<SortedMap<String, DiskFolder>>,
    failures: Arc<Notify>,
    needs_format: bool,
    startup: Duration,
    timeout: Duration,
}

/// Kills the process when its host ends.
struct KillOnDrop {
    nodes: Nodes,
    host: String,
    /// Tells the process from a later one, which may have started before this is dropped.
    stop: Arc<Notify>,
}

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        let mut state = lock(&self.nodes.state);
        if Arc::ptr_eq(&state.processes[&self.host].stop, &self.stop) {
            state.commands.push(Command::Kill { host: self.host.clone() });
        }
    }
}

impl Nodes {
    pub(crate) fn new(relays: Relays, disks: SortedMap<String, DiskFolder>, broker: &Broker) -> Self {
        let file = &broker.file;
        Self {
            state: Arc::default(),
            relays: Arc::new(relays),
            disks: Arc::new(disks),
            failures: Arc::default(),
            needs_format: broker.with_next().any(|it| it.file.format.is_some()),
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
        self.command(Command::Kill { host: host.to_owned() });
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
        lock(&self.state).formatted.remove(host);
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

    /// Reports the changes of files from now on, if the disks are simulated.
    pub fn follow_files(&self, follower: FileFollower) {
        lock(&self.state).file_follower = Some(follower);
    }

    fn note_change(&self, host: &str, change: FileChange) {
        let follower = lock(&self.state).file_follower.clone();
        if let Some(follower) = follower {
            follower(host, change);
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

    async fn supervise(&self, host: &str, env: &Env, stop: &Arc<Notify>) -> Life {
        // Computing takes no simulated time, so a process would otherwise start within milliseconds.
        let delay = self.startup.mul_f64(env.rng("startup").random_range(0.5..1.5));
        let _kill = KillOnDrop { nodes: self.clone(), host: host.to_owned(), stop: Arc::clone(stop) };
        let preparing = pin!(async {
            env.sleep(delay).await;
            self.format(host, env).await
        });
        let why = match select(preparing, pin!(stop.notified())).await {
            Either::Left((Err(why), _)) => why,
            Either::Left((Ok(()), stopped)) => match select(pin!(self.run_step(host, env, Step::Start)), stopped).await
            {
                Either::Left((exit, _)) => describe_exit(exit),
                Either::Right(((), running)) => {
                    self.command(Command::Terminate { host: host.to_owned() });
                    _ = env.timeout(self.timeout, running).await;
                    return Life::Stopped;
                }
            },
            Either::Right(_) => return Life::Stopped,
        };
        env.observe(Observation::Fatal { why });
        Life::Failed
    }

    /// Formats the node's disk if that is needed. An error says why that has failed.
    async fn format(&self, host: &str, env: &Env) -> Result<(), FatalError> {
        if !self.needs_format || lock(&self.state).formatted.contains(host) {
            return Ok(());
        }
        let describe = |error| FatalError::new(format!("its disk could not be formatted: {error}"));
        let mut mirror = self.mirror(host, env);

        // A `format` that was killed may have left a part of its files.
        if let Some(mirror) = &mirror {
            mirror.remove_all().await.map_err(describe)?;
        }
        let exit = self.run_step(host, env, Step::Format).await;
        if !exit.as_ref().is_some_and(|exit| exit.status.success()) {
            return Err(describe_exit(exit));
        }

        // Kafka's `format` does not fsync all its files, but a real cluster is formatted long before it loses power.
        if let Some(mirror) = &mut mirror {
            mirror.sync_all().await.map_err(describe)?;
        }
        lock(&self.state).formatted.insert(host.to_owned());
        Ok(())
    }

    /// `None` unless the disks are simulated.
    fn mirror(&self, host: &str, env: &Env) -> Option<Mirror> {
        let folder = self.disks.get(host)?.clone();
        let nodes = self.clone();
        let reply = Arc::new(move |ticket, answer| nodes.command(Command::AnswerDisk { ticket, answer }));
        let nodes = self.clone();
        let host = host.to_owned();
        Some(Mirror::new(env, folder, reply, Arc::new(move |change| nodes.note_change(&host, change))))
    }

    /// Runs a command, and serves its sockets and its disk until it has ended.
    async fn run_step(&self, host: &str, env: &Env, step: Step) -> Option<Exit> {
        let (sender, mut events) = unbounded_channel();
        self.command(Command::Start { host: host.to_owned(), step, events: sender });
        let (disk, requests) = unbounded_channel();
        if let Some(mirror) = self.mirror(host, env) {
            env.spawn_detached("disk", mirror.serve(requests));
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

fn describe_exit(exit: Option<Exit>) -> FatalError {
    FatalError::new(match exit {
        Some(Exit { status, last_error: Some(error) }) => format!("it ended with {status}, after {error}"),
        Some(Exit { status, .. }) => format!("it ended with {status}"),
        None => "it could not be run".to_owned(),
    })
}
