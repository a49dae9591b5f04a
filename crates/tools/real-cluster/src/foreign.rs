//! The machines of a cluster that others run. Only the user's hooks act on them.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::task::Poll;
use std::time::Duration;

use crate::run::{CpuTime, Machines, MachinesError, Node, Step};
use collections::SortedMap;
use local_machine::machine;
use protocol::Uuid;

use crate::hooks::{HookError, Hooks, RunningHook, call_of};
use crate::manifest::{Call, Manifest, ManifestError};
use crate::warm::WarmMemory;

/// Why a fault has not begun, or not ended.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    #[error(transparent)]
    Hook(#[from] HookError),
    #[error(transparent)]
    Manifest(#[from] ManifestError),
}

/// One of the two commands of a call.
struct QueuedCall {
    call: Call,
    is_end: bool,
}

impl QueuedCall {
    fn start(&self, hooks: &Hooks, manifest: &mut Manifest, log: &Path) -> Result<RunningHook, CallError> {
        // A `begin` that fails may have done a part of its work, so it gets its `end`, too.
        if !self.is_end {
            manifest.entries.faults.push(self.call.clone());
            manifest.save()?;
        }
        Ok(hooks.start(&self.call, self.is_end, log)?)
    }

    /// Takes a fault that has ended out of the manifest.
    fn record_success(&self, manifest: &mut Manifest) -> Result<(), CallError> {
        if self.is_end {
            let faults = &mut manifest.entries.faults;
            if let Some(index) = faults.iter().position(|known| *known == self.call) {
                faults.remove(index);
            }
            manifest.save()?;
        }
        Ok(())
    }
}

/// The commands for one node, which run one after the other.
#[derive(Default)]
struct Queue {
    calls: VecDeque<QueuedCall>,
    /// The first of them, once it has begun.
    running: Option<RunningHook>,
}

pub struct Foreign<'a> {
    hooks: &'a Hooks,
    manifest: &'a mut Manifest,
    log: PathBuf,
    /// They are found before the run, since that takes long.
    processes: Option<Vec<u32>>,
    warm: WarmMemory,
    queues: SortedMap<String, Queue>,
    failures: Vec<CallError>,
}

impl<'a> Foreign<'a> {
    /// Brokers on this machine get `warm` bytes of [`WarmMemory`].
    pub fn new(hooks: &'a Hooks, manifest: &'a mut Manifest, nodes: &[Node], warm: u64) -> Self {
        let processes = local_processes(nodes);
        let warm = WarmMemory::new(if processes.is_some() { warm } else { 0 });
        let log = manifest.path.parent().unwrap_or(&manifest.path).with_file_name("hooks.log");
        Self { hooks, manifest, log, processes, warm, queues: SortedMap::new(), failures: Vec::new() }
    }

    /// Takes the results of the commands that have ended, and starts the next ones.
    fn go_on(&mut self) {
        for queue in self.queues.values_mut() {
            while let Some(first) = queue.calls.front() {
                let result = match &mut queue.running {
                    Some(running) => match running.poll() {
                        Poll::Pending => break,
                        Poll::Ready(Ok(())) => first.record_success(self.manifest),
                        Poll::Ready(Err(error)) => Err(error.into()),
                    },
                    None => match first.start(self.hooks, self.manifest, &self.log) {
                        Ok(running) => {
                            queue.running = Some(running);
                            break;
                        }
                        Err(error) => Err(error),
                    },
                };
                self.failures.extend(result.err());
                queue.running = None;
                queue.calls.pop_front();
            }
        }
    }

    fn cpu_time_of_nodes(&self) -> Option<Duration> {
        // A process that a hook has replaced takes its CPU time with it.
        if !self.queues.is_empty() {
            return None;
        }
        if let Some(printed) = self.hooks.cpu_time() {
            return Some(printed);
        }
        self.processes.as_ref()?.iter().map(|id| machine::cpu_of(*id)).sum()
    }

    /// Waits for the commands that run, and then ends every fault of the manifest. Returns what has failed.
    pub(crate) async fn end_faults(mut self, env: &runtime::Env) -> Vec<CallError> {
        for queue in self.queues.values_mut() {
            let begun = if queue.running.is_some() { 1 } else { 0 };
            queue.calls.truncate(begun);
        }
        self.wait(env).await;
        self.failures.clear();
        for call in self.manifest.entries.faults.iter().rev() {
            let queue = self.queues.entry(call.host.clone()).or_default();
            queue.calls.push_back(QueuedCall { call: call.clone(), is_end: true });
        }
        self.wait(env).await;
        self.failures
    }

    async fn wait(&mut self, env: &runtime::Env) {
        while self.queues.values().any(|queue| !queue.calls.is_empty()) {
            self.go_on();
            env.sleep(scenario_runner::faults::TICK).await;
        }
    }
}

/// The processes of all nodes whose address is known, if each of them is on this machine.
fn local_processes(nodes: &[Node]) -> Option<Vec<u32>> {
    let is_here = |host: &str| host == "localhost" || host.parse().is_ok_and(|it: std::net::IpAddr| it.is_loopback());
    let mut processes = Vec::new();
    for address in nodes.iter().filter_map(|node| node.address.as_ref()) {
        if !is_here(&address.host) {
            return None;
        }
        processes.push(machine::listener_of(address.port)?);
    }
    Some(processes)
}

impl Machines for Foreign<'_> {
    fn act(&mut self, step: Step) {
        let queue = self.queues.entry(step.node.host.clone()).or_default();
        queue.calls.push_back(QueuedCall { call: call_of(&step), is_end: step.is_end });
        self.go_on();
    }

    fn is_busy(&self, host: &str) -> bool {
        self.queues.get(host).is_some_and(|queue| !queue.calls.is_empty())
    }

    fn note_topic(&mut self, name: &str, id: Option<Uuid>) -> Result<(), MachinesError> {
        self.manifest.entries.topics.insert(name.to_owned(), id.map(|id| id.to_string()));
        Ok(self.manifest.save()?)
    }

    fn prepare(&mut self) -> Result<(), MachinesError> {
        Ok(self.warm.fill(&self.manifest.path.with_extension("hole"))?)
    }

    fn check(&mut self) -> Result<(), MachinesError> {
        self.warm.release();
        self.go_on();
        if self.failures.is_empty() { Ok(()) } else { Err(self.failures.remove(0).into()) }
    }

    fn cpu_time(&self) -> CpuTime {
        let nodes = self.cpu_time_of_nodes().unwrap_or_default();
        CpuTime { nodes, clients: Duration::from_nanos(machine::cpu_ns_of(std::process::id())) }
    }
}
