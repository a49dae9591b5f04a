//! The cluster of a scenario as real processes on this machine's loopback interface.

use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use crate::run::{CpuTime, Machines, MachinesError, Node, Proxy, Step};
use collections::SortedMap;
use history::hosts::{DEVICE, is_broker, node_id};
use local_machine::machine::{self, Stopwatch};
use runtime::Address;
use rustix::process::Signal;
use scenario::node::{CONTROLLER_PORT, PORT};
use scenario::{FaultKind, Implementation, Scenario};

use crate::process::Process;
use crate::warm::WarmMemory;
use traced_nodes::broker_file::{self, BrokerFile, Endpoint, FORMATTED, PROPERTIES_FILE, Variables};

const LOOPBACK: &str = "127.0.0.1";

/// The faults that signals and folders make.
pub const WORDS: [&str; 4] = ["kill", "stop", "pause", "wipe"];

/// The phases end when the disk has less room than this.
const FREE_BYTES_MIN: u64 = 1 << 30;

/// So many of the last lines of a node's log are shown if it ends by itself.
const LINES_SHOWN: usize = 40;

/// What has failed on this machine.
#[derive(Debug, thiserror::Error)]
enum ProcessError {
    #[error("failed to start {host}: {error}")]
    Start { host: String, error: io::Error },
    #[error("failed to wipe {host}: {error}")]
    Wipe { host: String, error: io::Error },
    #[error("{host} exited with {status}\n{log}")]
    Ended { host: String, status: ExitStatus, log: String },
    #[error(transparent)]
    ReadLog(local_machine::folder::ReadError),
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Running,
    /// It was asked to stop.
    Stopping,
    /// It was asked to stop, and is started again once it has.
    Restarting,
}

struct RunningNode {
    process: Process,
    /// How many faults pause it.
    pauses: u32,
    state: State,
    /// Since when it is asked to stop.
    stopping: Option<Stopwatch>,
    /// Its CPU time when it was last seen stopping.
    last_cpu_time: Duration,
}

impl RunningNode {
    fn cpu_time(&self) -> Duration {
        self.process.cpu_time().max(self.last_cpu_time)
    }
}

pub struct Processes<'a> {
    plan: &'a Scenario,
    /// `None` for our own broker.
    broker: Option<&'a BrokerFile>,
    /// The hosts that a `roll` has given to another broker than their first one, or back.
    replaced: SortedMap<String, Implementation>,
    warm: WarmMemory,
    dir: PathBuf,
    /// By their simulated addresses.
    endpoints: SortedMap<Address, Endpoint>,
    running: SortedMap<String, RunningNode>,
    /// The CPU time of the processes that have ended.
    cpu_time_of_ended: Duration,
    failure: Option<MachinesError>,
}

impl<'a> Processes<'a> {
    /// A cluster whose data are below `dir`. With a proxy all connections pass through it.
    #[expect(clippy::disallowed_types, reason = "the system chooses free ports")]
    pub async fn new(
        plan: &'a Scenario,
        broker: Option<&'a BrokerFile>,
        warm: u64,
        dir: &Path,
        proxy: Option<&Proxy>,
    ) -> io::Result<Self> {
        let mut endpoints = SortedMap::new();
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
            broker,
            replaced: SortedMap::new(),
            warm: WarmMemory::new(warm),
            dir: dir.to_owned(),
            endpoints,
            running: SortedMap::new(),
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

    /// The broker that a host runs from its next start on; `None` for ours.
    fn broker_of(&self, host: &str) -> Option<&BrokerFile> {
        let is_ours = match self.replaced.get(host) {
            Some(to) => *to == Implementation::This,
            None => first_replacement(self.plan) == Some(Implementation::Other),
        };
        if is_ours { None } else { self.broker }
    }

    fn spawn(&self, host: &str) -> io::Result<Process> {
        let home = self.dir.join(host);
        std::fs::create_dir_all(&home)?;
        let log = std::fs::OpenOptions::new().create(true).append(true).open(home.join("log"))?;
        let endpoints = |host: &str, port| self.endpoint(host, port).clone();
        let Some(broker) = self.broker_of(host) else {
            // Our broker formats its folder itself, and a later `format` would remove the data.
            local_machine::folder::save(&home.join(FORMATTED), b"")?;
            let mut command = Command::new(std::env::current_exe()?);
            command.args(["serve", "--one-of-many", "--log", "error"]);
            let properties = broker_file::node_properties(self.plan, host, DEVICE, &endpoints);
            command.args(properties.iter().map(|(name, value)| format!("--set={name}={value}")));
            return Process::start(command.current_dir(home).stdout(Stdio::null()).stderr(log));
        };
        let variables = Variables::of_node(self.plan, host, &home, &endpoints);
        local_machine::folder::save(&home.join(PROPERTIES_FILE), broker.properties(&variables).as_bytes())?;
        let mut command = Command::new("sh");
        command.args(broker.shell_arguments(&home, broker.prepare_data(&home)?));
        command.envs(broker.kafka_home.iter().map(|home| ("KAFKA_HOME", home)));
        Process::start_guarded(command.envs(&variables.0).stdout(log.try_clone()?).stderr(log))
    }

    fn kill(&mut self, host: &str) {
        if let Some(node) = self.running.remove(host) {
            self.cpu_time_of_ended += node.cpu_time();
        }
    }

    fn try_act(&mut self, Step { kind, is_end, to, node: Node { host, .. }, .. }: Step) -> Result<(), MachinesError> {
        if let Some(to) = to {
            self.replaced.insert(host.clone(), to);
        }
        match (kind, is_end, self.running.get_mut(&host)) {
            (FaultKind::Pause, _, Some(node)) => {
                node.pauses = if is_end { node.pauses.saturating_sub(1) } else { node.pauses + 1 };
                node.process.signal(if node.pauses > 0 { Signal::STOP } else { Signal::CONT });
            }
            (FaultKind::Pause, _, None) => {}
            (FaultKind::Stop, false, Some(node)) => {
                node.state = State::Stopping;
                node.stopping.get_or_insert_with(Stopwatch::start);
                node.process.signal(Signal::TERM);
            }
            (_, true, Some(node)) => {
                if node.state == State::Stopping {
                    node.state = State::Restarting;
                }
            }
            (_, true, None) => self.start(&host)?,
            (_, false, _) => self.kill(&host),
        }
        if kind == FaultKind::Wipe && !is_end {
            broker_file::wipe(&self.dir.join(&host)).map_err(|error| ProcessError::Wipe { host, error })?;
        }
        Ok(())
    }
}

/// The `to` of the first `roll` that has one. The cluster begins with the other of the two brokers.
pub(crate) fn first_replacement(plan: &Scenario) -> Option<Implementation> {
    plan.faults.iter().find_map(|fault| fault.details.to)
}

fn last_lines(log: &str) -> String {
    let lines: Vec<&str> = log.lines().collect();
    lines[lines.len().saturating_sub(LINES_SHOWN)..].join("\n")
}

impl Machines for Processes<'_> {
    fn start(&mut self, host: &str) -> Result<(), MachinesError> {
        let process = self.spawn(host).map_err(|error| ProcessError::Start { host: host.to_owned(), error })?;
        let node =
            RunningNode { process, pauses: 0, state: State::Running, stopping: None, last_cpu_time: Duration::ZERO };
        self.running.insert(host.to_owned(), node);
        Ok(())
    }

    fn act(&mut self, step: Step) {
        if let Err(error) = self.try_act(step) {
            self.failure.get_or_insert(error);
        }
    }

    fn is_busy(&self, host: &str) -> bool {
        self.running.get(host).is_some_and(|node| node.state != State::Running)
    }

    fn prepare(&mut self) -> Result<(), MachinesError> {
        Ok(self.warm.fill(&self.dir.join("hole"))?)
    }

    fn check(&mut self) -> Result<(), MachinesError> {
        self.warm.release();
        let mut stopped = Vec::new();
        for (host, node) in &mut self.running {
            if let Some(stopping) = &node.stopping {
                // A broker without a quorum may wait for minutes, and a supervisor would not.
                if self.broker.is_some_and(|broker| stopping.elapsed() > broker.timeout) {
                    node.process.signal(Signal::KILL);
                }
                node.last_cpu_time = node.cpu_time();
            }
            let Some(status) = node.process.status() else { continue };
            if node.state == State::Running {
                let path = self.dir.join(host).join("log");
                let log = last_lines(&local_machine::folder::read(&path).map_err(ProcessError::ReadLog)?);
                return Err(ProcessError::Ended { host: host.clone(), status, log }.into());
            }
            stopped.push((host.clone(), node.state));
        }
        for (host, state) in stopped {
            self.kill(&host);
            if state == State::Restarting {
                self.start(&host)?;
            }
        }
        self.failure.take().map_or(Ok(()), Err)
    }

    fn wait_ratio(&self) -> Option<f64> {
        let waited: Duration = self.running.values().map(|node| node.process.wait_time()).sum();
        let ran: Duration = self.running.values().map(RunningNode::cpu_time).sum();
        (!ran.is_zero()).then(|| waited.div_duration_f64(ran))
    }

    fn logs(&self) -> String {
        let mut logs = String::new();
        for host in self.plan.cluster.hosts() {
            let log = local_machine::folder::read(&self.dir.join(&host).join("log"))
                .unwrap_or_else(|error| error.to_string());
            if !log.is_empty() {
                logs += &format!("== {host}\n{log}\n");
            }
        }
        logs
    }

    fn is_disk_full(&self, bytes: u64) -> bool {
        if bytes <= FREE_BYTES_MIN / 8 {
            return false;
        }
        rustix::fs::statvfs(&self.dir).is_ok_and(|disk| disk.f_bavail.saturating_mul(disk.f_frsize) < FREE_BYTES_MIN)
    }

    fn cpu_time(&self) -> CpuTime {
        let running: Duration = self.running.values().map(RunningNode::cpu_time).sum();
        let clients = Duration::from_nanos(machine::cpu_ns_of(std::process::id()));
        CpuTime { nodes: self.cpu_time_of_ended + running, clients }
    }
}
