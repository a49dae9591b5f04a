//! The cluster of a scenario as real processes on this machine's loopback interface.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use check::Findings;
use player::local as real;
use player::local::{Nodes, RealRun};
use runtime::{Address, Env};
use scenario::Scenario;
use scenario::node::{CONTROLLER_PORT, PORT, node_properties};

use crate::{folder, interrupt, machine};

const LOOPBACK: &str = "127.0.0.1";

/// The `--set` with which a simulated cluster shares one machine with its clients, as this one does.
pub const ONE_MACHINE: &str = r#"hardware.hosts={ local = ["all"] }"#;

/// A warning if the brokers of this build are slower than those that users run.
pub fn slow_build() -> Option<String> {
    let profile = crate::program::build().profile;
    (profile != "release")
        .then(|| format!("this is a `{profile}` build; the brokers of a release build are much faster"))
}

/// A new folder, which is removed with everything in it.
pub struct Scratch(pub PathBuf);

impl Scratch {
    pub fn within(parent: &Path) -> io::Result<Self> {
        let path = parent.join(format!("simctl-scratch-{}", std::process::id()));
        std::fs::create_dir(&path).map_err(|error| folder::at(&path, &error))?;
        Ok(Self(path))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        drop(std::fs::remove_dir_all(&self.0));
    }
}

/// A node. It also ends if this process is killed, because its standard input ends then.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        drop(self.0.kill().and_then(|()| self.0.wait()));
    }
}

struct Cluster<'a> {
    plan: &'a Scenario,
    warm: u64,
    /// The real port of each simulated address.
    ports: BTreeMap<Address, u16>,
    processes: BTreeMap<String, Process>,
    /// The CPU time of the processes that were killed.
    of_killed_ns: u64,
    /// It is dropped after the processes.
    scratch: Scratch,
}

/// Plays a plan against real brokers whose data are below `dir`. It first uses `warm` bytes of memory; see
/// [`warm_memory`].
pub fn play(plan: &Scenario, seed: u64, warm: u64, dir: &Path) -> Result<RealRun, String> {
    with_cluster(plan, seed, warm, dir, async |env, bootstrap, nodes| {
        real::play(env, plan, seed, bootstrap, nodes).await
    })
}

/// Like [`play`], with the black-box checks.
pub fn play_and_judge(plan: &Scenario, seed: u64, warm: u64, dir: &Path) -> Result<(RealRun, Findings), String> {
    with_cluster(plan, seed, warm, dir, async |env, bootstrap, nodes| {
        real::play_and_judge(env, plan, seed, bootstrap, nodes).await
    })
}

fn with_cluster<T>(
    plan: &Scenario,
    seed: u64,
    warm: u64,
    dir: &Path,
    play: impl AsyncFnOnce(&Env, &[Address], &mut dyn Nodes) -> Result<T, String>,
) -> Result<T, String> {
    let mut cluster = Cluster::new(plan, warm, dir).map_err(|error| error.to_string())?;
    let bootstrap: Vec<Address> = plan.cluster.broker_hosts().iter().map(|host| cluster.address(host, PORT)).collect();
    runtime::os::run(dir, Some(seed), async |env| play(&env, &bootstrap, &mut cluster).await)
}

/// Fills the page cache from an empty file, and frees it again.
///
/// A broker that has run for a while writes to pages that were in use a moment ago. Some virtual machines give free
/// pages back to their host, and then the first write to each takes five times as long.
#[expect(clippy::disallowed_types, reason = "the real machine is what this prepares")]
fn warm_memory(path: &Path, bytes: u64) -> io::Result<()> {
    let free = machine::figure("/proc/meminfo", "MemFree:").unwrap_or(0) * 1_024;
    let file = std::fs::File::create_new(path)?;
    file.set_len(bytes.min(free))?;
    io::copy(&mut io::BufReader::with_capacity(1 << 17, file), &mut io::sink())?;
    std::fs::remove_file(path)
}

impl<'a> Cluster<'a> {
    #[expect(clippy::disallowed_types, reason = "the system chooses free ports")]
    fn new(plan: &'a Scenario, warm: u64, dir: &Path) -> io::Result<Self> {
        let mut ports = BTreeMap::new();
        let mut held = Vec::new();
        for host in plan.cluster.hosts() {
            for port in [PORT, CONTROLLER_PORT] {
                let listener = std::net::TcpListener::bind((LOOPBACK, 0))?;
                ports.insert(Address::new(host.as_str(), port), listener.local_addr()?.port());
                held.push(listener);
            }
        }
        Ok(Self { plan, warm, ports, processes: BTreeMap::new(), of_killed_ns: 0, scratch: Scratch::within(dir)? })
    }

    fn address(&self, host: &str, port: u16) -> Address {
        Address::new(LOOPBACK, self.ports[&Address::new(host, port)])
    }

    fn spawn(&self, host: &str) -> io::Result<Child> {
        let home = self.scratch.0.join(host);
        std::fs::create_dir_all(&home)?;
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["serve", "--one-of-many", "--log", "error"]);
        let properties = node_properties(self.plan, host, &|host, port| self.address(host, port));
        command.args(properties.iter().map(|(name, value)| format!("--set={name}={value}")));
        let log = std::fs::OpenOptions::new().create(true).append(true).open(home.join("log"))?;
        command.current_dir(home).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(log).spawn()
    }
}

impl Nodes for Cluster<'_> {
    fn start(&mut self, host: &str) -> Result<(), String> {
        if !self.processes.contains_key(host) {
            let child = self.spawn(host).map_err(|error| format!("failed to start {host}: {error}"))?;
            self.processes.insert(host.to_owned(), Process(child));
        }
        Ok(())
    }

    fn kill(&mut self, host: &str) {
        self.of_killed_ns += self.processes.remove(host).map_or(0, |process| machine::cpu_ns_of(process.0.id()));
    }

    fn prepare(&mut self) -> Result<(), String> {
        warm_memory(&self.scratch.0.join("hole"), self.warm)
            .map_err(|error| format!("failed to fill the page cache: {error}"))
    }

    fn check(&mut self) -> Result<(), String> {
        for (host, process) in &mut self.processes {
            if let Ok(Some(status)) = process.0.try_wait() {
                return Err(format!(
                    "{host} has ended with {status}\n{}",
                    folder::read(&self.scratch.0.join(host).join("log"))?
                ));
            }
        }
        if interrupt::is_requested() { Err("interrupted".to_owned()) } else { Ok(()) }
    }

    fn cpu_ns(&self) -> [u64; 2] {
        let running: u64 = self.processes.values().map(|process| machine::cpu_ns_of(process.0.id())).sum();
        [self.of_killed_ns + running, machine::cpu_ns_of(std::process::id())]
    }
}
