//! The cluster of a scenario as real processes on this machine's loopback interface.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use crate::run::{Machines, Node, Proxy, Step};
use computer::{folder, machine};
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
const ROOM: u64 = 1 << 30;

/// A node. It also ends if this process is killed, because its standard input ends then.
struct Process {
    child: Child,
    /// How many faults pause it.
    pauses: u32,
    /// Whether it was asked to stop, and then whether it is to be started again.
    stopping: Option<bool>,
    /// Its CPU time when it was last seen stopping.
    cpu_ns: u64,
}

impl Process {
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
    /// For each simulated address: where the node listens, and where the others reach it.
    addresses: BTreeMap<Address, [Address; 2]>,
    running: BTreeMap<String, Process>,
    /// The CPU time of the processes that have ended.
    of_ended_ns: u64,
    failure: Option<String>,
}

impl<'a> Processes<'a> {
    /// A cluster whose data are below `dir`. With a proxy all connections pass through it.
    #[expect(clippy::disallowed_types, reason = "the system chooses free ports")]
    pub async fn new(plan: &'a Scenario, warm: u64, dir: &Path, proxy: Option<&Proxy>) -> io::Result<Self> {
        let mut addresses = BTreeMap::new();
        let mut held = Vec::new();
        for host in plan.cluster.hosts() {
            for port in [PORT, CONTROLLER_PORT] {
                let listener = std::net::TcpListener::bind((LOOPBACK, 0))?;
                let own = Address::new(LOOPBACK, listener.local_addr()?.port());
                let public = match proxy {
                    Some(proxy) => proxy.stand_for(&host, own.clone(), port == CONTROLLER_PORT).await?,
                    None => own.clone(),
                };
                addresses.insert(Address::new(host.as_str(), port), [own, public]);
                held.push(listener);
            }
        }
        std::fs::create_dir_all(dir)?;
        Ok(Self {
            plan,
            warm: WarmMemory::new(warm),
            dir: dir.to_owned(),
            addresses,
            running: BTreeMap::new(),
            of_ended_ns: 0,
            failure: None,
        })
    }

    fn address(&self, host: &str, port: u16, is_public: bool) -> Address {
        self.addresses[&Address::new(host, port)][usize::from(is_public)].clone()
    }

    pub fn nodes(&self) -> Vec<Node> {
        let node = |host: String| {
            Node::new(host.clone(), node_id(&host), is_broker(&host).then(|| self.address(&host, PORT, true)))
        };
        self.plan.cluster.hosts().into_iter().map(node).collect()
    }

    fn spawn(&self, host: &str) -> io::Result<Child> {
        let home = self.dir.join(host);
        std::fs::create_dir_all(&home)?;
        let [own, mut properties] = [false, true]
            .map(|is_public| node_properties(self.plan, host, &|host, port| self.address(host, port, is_public)));
        if let Some(public) =
            properties.insert("listeners".to_owned(), own["listeners"].clone()).filter(|it| *it != own["listeners"])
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
        self.of_ended_ns += self.running.remove(host).map_or(0, |it| machine::cpu_ns_of(it.child.id()).max(it.cpu_ns));
    }

    fn try_act(&mut self, Step { word, is_end, node: Node { host, .. }, .. }: Step) -> Result<(), String> {
        match (word, is_end, self.running.get_mut(&host)) {
            ("pause", _, Some(process)) => {
                process.pauses = if is_end { process.pauses.saturating_sub(1) } else { process.pauses + 1 };
                process.signal(if process.pauses > 0 { Signal::STOP } else { Signal::CONT });
            }
            ("pause", _, None) => {}
            ("stop", false, Some(process)) => {
                process.stopping = Some(false);
                process.signal(Signal::TERM);
            }
            (_, true, Some(process)) => process.stopping = process.stopping.map(|_| true),
            (_, true, None) => self.start(&host)?,
            (_, false, _) => self.kill(&host),
        }
        let data = self.dir.join(&host).join(DEVICE);
        if word == "wipe" && !is_end && data.exists() {
            std::fs::remove_dir_all(&data).map_err(|error| format!("failed to wipe {host}: {error}"))?;
        }
        Ok(())
    }
}

impl Machines for Processes<'_> {
    fn start(&mut self, host: &str) -> Result<(), String> {
        let child = self.spawn(host).map_err(|error| format!("failed to start {host}: {error}"))?;
        self.running.insert(host.to_owned(), Process { child, pauses: 0, stopping: None, cpu_ns: 0 });
        Ok(())
    }

    fn act(&mut self, step: Step) {
        let failure = self.try_act(step).err();
        self.failure = self.failure.take().or(failure);
    }

    fn is_busy(&self, host: &str) -> bool {
        self.running.get(host).is_some_and(|process| process.stopping.is_some())
    }

    fn prepare(&mut self) -> Result<(), String> {
        self.warm.fill(&self.dir.join("hole"))
    }

    fn check(&mut self) -> Result<(), String> {
        self.warm.release();
        let mut stopped = Vec::new();
        for (host, process) in &mut self.running {
            if process.stopping.is_some() {
                process.cpu_ns = machine::cpu_ns_of(process.child.id()).max(process.cpu_ns);
            }
            match (process.child.try_wait(), process.stopping) {
                (Ok(Some(_)), Some(starts_again)) => stopped.push((host.clone(), starts_again)),
                (Ok(Some(status)), None) => {
                    return Err(format!(
                        "{host} has ended with {status}\n{}",
                        folder::read(&self.dir.join(host).join("log"))?
                    ));
                }
                _ => {}
            }
        }
        for (host, starts_again) in stopped {
            self.kill(&host);
            if starts_again {
                self.start(&host)?;
            }
        }
        self.failure.take().map_or(Ok(()), Err)
    }

    fn reason_to_stop(&self, bytes: u64) -> Option<String> {
        let disk = rustix::fs::statvfs(&self.dir).ok().filter(|_| bytes > ROOM / 8)?;
        (disk.f_bavail.saturating_mul(disk.f_frsize) < ROOM)
            .then(|| "the phases were ended since the disk is nearly full".to_owned())
    }

    fn cpu_ns(&self) -> [u64; 2] {
        let running: u64 = self.running.values().map(|it| machine::cpu_ns_of(it.child.id()).max(it.cpu_ns)).sum();
        [self.of_ended_ns + running, machine::cpu_ns_of(std::process::id())]
    }
}
