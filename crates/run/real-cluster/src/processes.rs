//! The cluster of a scenario as real processes on this machine's loopback interface.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use crate::run::{CpuTime, Machines, MachinesError, Node, Proxy, Step};
use computer::machine;
use history::hosts::{DEVICE, is_broker, node_id};
use runtime::Address;
use rustix::process::{Pid, Signal, kill_process};
use scenario::Scenario;
use scenario::node::{CONTROLLER_PORT, PORT, node_properties};

use crate::warm::WarmMemory;

const LOOPBACK: &str = "127.0.0.1";

/// The faults that signals and folders make.
pub const WORDS: [&str; 4] = ["kill", "stop", "pause", "wipe"];

/// The phases end when the disk has less room than this.
const FREE_BYTES_MIN: u64 = 1 << 30;

/// What has failed on this machine.
#[derive(Debug, thiserror::Error)]
enum ProcessError {
    #[error("failed to start {host}: {error}")]
    Start { host: String, error: io::Error },
    #[error("failed to wipe {host}: {error}")]
    Wipe { host: String, error: io::Error },
    #[error("{host} has ended with {status}\n{log}")]
    Ended { host: String, status: ExitStatus, log: String },
    #[error(transparent)]
    ReadLog(computer::folder::ReadError),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Running,
    /// It was asked to stop.
    Stopping,
    /// It was asked to stop, and is started again once it has.
    Restarting,
}

/// A listener of a node.
struct Endpoint {
    /// Where the node listens.
    own: Address,
    /// Where the others reach it.
    public: Address,
}

/// A node. It also ends if this process is killed, because its standard input ends then.
struct Process {
    child: Child,
    /// How many faults pause it.
    pauses: u32,
    state: State,
    /// Its CPU time when it was last seen stopping.
    last_cpu_time: Duration,
}

impl Process {
    fn cpu_time(&self) -> Duration {
        Duration::from_nanos(machine::cpu_ns_of(self.child.id())).max(self.last_cpu_time)
    }

    fn signal(&self, signal: Signal) {
        // A process that has ended is found by `check`.
        _ = kill_process(Pid::from_child(&self.child), signal);
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        drop(self.child.kill().and_then(|()| self.child.wait()));
    }
}

pub struct Processes<'a> {
    plan: &'a Scenario,
    warm: WarmMemory,
    dir: PathBuf,
    /// By their simulated addresses.
    endpoints: BTreeMap<Address, Endpoint>,
    running: BTreeMap<String, Process>,
    /// The CPU time of the processes that have ended.
    cpu_time_of_ended: Duration,
    failure: Option<MachinesError>,
}

impl<'a> Processes<'a> {
    /// A cluster whose data are below `dir`. With a proxy all connections pass through it.
    #[expect(clippy::disallowed_types, reason = "the system chooses free ports")]
    pub async fn new(plan: &'a Scenario, warm: u64, dir: &Path, proxy: Option<&Proxy>) -> io::Result<Self> {
        let mut endpoints = BTreeMap::new();
        let mut held = Vec::new();
        for host in plan.cluster.hosts() {
            for port in [PORT, CONTROLLER_PORT] {
                let listener = std::net::TcpListener::bind((LOOPBACK, 0))?;
                let own = Address::new(LOOPBACK, listener.local_addr()?.port());
                let public = match proxy {
                    Some(proxy) => proxy.stand_for(&host, own.clone(), port == CONTROLLER_PORT).await?,
                    None => own.clone(),
                };
                endpoints.insert(Address::new(host.as_str(), port), Endpoint { own, public });
                held.push(listener);
            }
        }
        std::fs::create_dir_all(dir)?;
        Ok(Self {
            plan,
            warm: WarmMemory::new(warm),
            dir: dir.to_owned(),
            endpoints,
            running: BTreeMap::new(),
            cpu_time_of_ended: Duration::ZERO,
            failure: None,
        })
    }

    fn endpoint(&self, host: &str, port: u16) -> &Endpoint {
        &self.endpoints[&Address::new(host, port)]
    }

    pub fn nodes(&self) -> Vec<Node> {
        let mut nodes = Vec::new();
        for host in self.plan.cluster.hosts() {
            let address = is_broker(&host).then(|| self.endpoint(&host, PORT).public.clone());
            nodes.push(Node::new(host.clone(), node_id(&host), address));
        }
        nodes
    }

    fn spawn(&self, host: &str) -> io::Result<Child> {
        let home = self.dir.join(host);
        std::fs::create_dir_all(&home)?;
        let own = node_properties(self.plan, host, &|host, port| self.endpoint(host, port).own.clone());
        let mut properties = node_properties(self.plan, host, &|host, port| self.endpoint(host, port).public.clone());
        if let Some(public) = properties.insert("listeners".to_owned(), own["listeners"].clone())
            && public != own["listeners"]
        {
            properties.insert("advertised.listeners".to_owned(), public);
        }
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["serve", "--one-of-many", "--log", "error"]);
        command.args(properties.iter().map(|(name, value)| format!("--set={name}={value}")));
        let log = std::fs::OpenOptions::new().create(true).append(true).open(home.join("log"))?;
        // In a group of its own it does not get the terminal's Ctrl-C. The kernel wakes such a group if it is paused
        // when this process dies.
        command.process_group(0).current_dir(home).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(log).spawn()
    }

    fn kill(&mut self, host: &str) {
        if let Some(process) = self.running.remove(host) {
            self.cpu_time_of_ended += process.cpu_time();
        }
    }

    fn try_act(&mut self, Step { word, is_end, node: Node { host, .. }, .. }: Step) -> Result<(), MachinesError> {
        match (word, is_end, self.running.get_mut(&host)) {
            ("pause", _, Some(process)) => {
                process.pauses = if is_end { process.pauses.saturating_sub(1) } else { process.pauses + 1 };
                process.signal(if process.pauses > 0 { Signal::STOP } else { Signal::CONT });
            }
            ("pause", _, None) => {}
            ("stop", false, Some(process)) => {
                process.state = State::Stopping;
                process.signal(Signal::TERM);
            }
            (_, true, Some(process)) => {
                if process.state == State::Stopping {
                    process.state = State::Restarting;
                }
            }
            (_, true, None) => self.start(&host)?,
            (_, false, _) => self.kill(&host),
        }
        let data = self.dir.join(&host).join(DEVICE);
        if word == "wipe" && !is_end && data.exists() {
            std::fs::remove_dir_all(&data).map_err(|error| ProcessError::Wipe { host, error })?;
        }
        Ok(())
    }
}

impl Machines for Processes<'_> {
    fn start(&mut self, host: &str) -> Result<(), MachinesError> {
        let child = self.spawn(host).map_err(|error| ProcessError::Start { host: host.to_owned(), error })?;
        let process = Process { child, pauses: 0, state: State::Running, last_cpu_time: Duration::ZERO };
        self.running.insert(host.to_owned(), process);
        Ok(())
    }

    fn act(&mut self, step: Step) {
        if let Err(error) = self.try_act(step) {
            self.failure.get_or_insert(error);
        }
    }

    fn is_busy(&self, host: &str) -> bool {
        self.running.get(host).is_some_and(|process| process.state != State::Running)
    }

    fn prepare(&mut self) -> Result<(), MachinesError> {
        Ok(self.warm.fill(&self.dir.join("hole"))?)
    }

    fn check(&mut self) -> Result<(), MachinesError> {
        self.warm.release();
        let mut stopped = Vec::new();
        for (host, process) in &mut self.running {
            if process.state != State::Running {
                process.last_cpu_time = process.cpu_time();
            }
            let Ok(Some(status)) = process.child.try_wait() else { continue };
            if process.state == State::Running {
                let path = self.dir.join(host).join("log");
                let log = computer::folder::read(&path).map_err(ProcessError::ReadLog)?;
                return Err(ProcessError::Ended { host: host.clone(), status, log }.into());
            }
            stopped.push((host.clone(), process.state));
        }
        for (host, state) in stopped {
            self.kill(&host);
            if state == State::Restarting {
                self.start(&host)?;
            }
        }
        self.failure.take().map_or(Ok(()), Err)
    }

    fn is_disk_full(&self, bytes: u64) -> bool {
        if bytes <= FREE_BYTES_MIN / 8 {
            return false;
        }
        rustix::fs::statvfs(&self.dir).is_ok_and(|disk| disk.f_bavail.saturating_mul(disk.f_frsize) < FREE_BYTES_MIN)
    }

    fn cpu_time(&self) -> CpuTime {
        let running: Duration = self.running.values().map(Process::cpu_time).sum();
        let clients = Duration::from_nanos(machine::cpu_ns_of(std::process::id()));
        CpuTime { nodes: self.cpu_time_of_ended + running, clients }
    }
}
