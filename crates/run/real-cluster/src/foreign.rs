//! The machines of a cluster that others run. Only the user's hooks act on them.

use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;

use crate::run::{Machines, Node, Step};
use computer::machine;
use computer::times::nanos;
use protocol::Uuid;

use crate::hooks::{Hooks, Running, call_of};
use crate::manifest::{Call, Manifest};
use crate::warm::WarmMemory;

/// The commands for one node, which run one after the other. `true` stands for `end`.
#[derive(Default)]
struct Queue {
    calls: VecDeque<(Call, bool)>,
    /// The first of them, once it has begun.
    running: Option<Running>,
}

pub struct Foreign<'a> {
    hooks: &'a Hooks,
    manifest: &'a mut Manifest,
    log: PathBuf,
    /// They are found before the run, since that takes long.
    processes: Option<Vec<u32>>,
    warm: WarmMemory,
    queues: BTreeMap<String, Queue>,
    failures: Vec<String>,
}

impl<'a> Foreign<'a> {
    /// Brokers on this machine get `warm` bytes of [`WarmMemory`].
    pub fn new(hooks: &'a Hooks, manifest: &'a mut Manifest, nodes: &[Node], warm: u64) -> Self {
        let processes = local_processes(nodes);
        let warm = WarmMemory::new(if processes.is_some() { warm } else { 0 });
        let log = manifest.path.parent().unwrap_or(&manifest.path).with_file_name("hooks.log");
        Self { hooks, manifest, log, processes, warm, queues: BTreeMap::new(), failures: Vec::new() }
    }

    /// Takes the results of the commands that have ended, and starts the next ones.
    fn go_on(&mut self) {
        for queue in self.queues.values_mut() {
            while let Some((call, is_end)) = queue.calls.front() {
                let faults = &mut self.manifest.entries.faults;
                let result = match queue.running.as_mut().map(Running::result) {
                    Some(None) => break,
                    Some(Some(Ok(()))) if *is_end => {
                        faults.iter().position(|known| known == call).map(|index| faults.remove(index));
                        self.manifest.save()
                    }
                    Some(Some(result)) => result,
                    None => {
                        // A `begin` that fails may have done a part of its work, so it gets its `end`, too.
                        faults.extend((!is_end).then(|| call.clone()));
                        let saved = if *is_end { Ok(()) } else { self.manifest.save() };
                        match saved.and_then(|()| self.hooks.start(call, *is_end, &self.log)) {
                            Ok(running) => {
                                queue.running = Some(running);
                                break;
                            }
                            Err(why) => Err(why),
                        }
                    }
                };
                self.failures.extend(result.err());
                queue.running = None;
                queue.calls.pop_front();
            }
        }
    }

    /// Waits for the commands that run, and then ends every fault of the manifest. Returns what has failed.
    pub async fn end_faults(mut self, env: &runtime::Env) -> Vec<String> {
        self.queues.values_mut().for_each(|queue| queue.calls.truncate(usize::from(queue.running.is_some())));
        self.wait(env).await;
        self.failures.clear();
        for call in self.manifest.entries.faults.iter().rev() {
            self.queues.entry(call.host.clone()).or_default().calls.push_back((call.clone(), true));
        }
        self.wait(env).await;
        self.failures
    }

    async fn wait(&mut self, env: &runtime::Env) {
        while self.queues.values().any(|queue| !queue.calls.is_empty()) {
            self.go_on();
            env.sleep(player::faults::TICK).await;
        }
    }
}

/// The processes of all nodes whose address is known, if each of them is on this machine.
fn local_processes(nodes: &[Node]) -> Option<Vec<u32>> {
    let is_here = |host: &str| host == "localhost" || host.parse().is_ok_and(|it: std::net::IpAddr| it.is_loopback());
    let addresses = nodes.iter().filter_map(|node| node.address.as_ref());
    addresses.map(|it| is_here(&it.host).then(|| machine::listener_of(it.port))?).collect()
}

impl Machines for Foreign<'_> {
    fn act(&mut self, step: Step) {
        self.queues.entry(step.node.host.clone()).or_default().calls.push_back((call_of(&step), step.is_end));
        self.go_on();
    }

    fn is_busy(&self, host: &str) -> bool {
        self.queues.get(host).is_some_and(|queue| !queue.calls.is_empty())
    }

    fn note_topic(&mut self, name: &str, id: Option<Uuid>) -> Result<(), String> {
        self.manifest.entries.topics.insert(name.to_owned(), id.map(|id| id.to_string()));
        self.manifest.save()
    }

    fn prepare(&mut self) -> Result<(), String> {
        self.warm.fill(&self.manifest.path.with_extension("hole"))
    }

    fn check(&mut self) -> Result<(), String> {
        self.warm.release();
        self.go_on();
        self.failures.first().cloned().map_or(Ok(()), Err)
    }

    fn cpu_ns(&self) -> [u64; 2] {
        // A process that a hook has replaced takes its CPU time with it.
        let local = || self.processes.as_ref()?.iter().map(|id| machine::cpu_of(*id).map(nanos)).sum();
        let nodes = self.queues.is_empty().then(|| self.hooks.cpu_ns().or_else(local));
        [nodes.flatten().unwrap_or(0), machine::cpu_ns_of(std::process::id())]
    }
}
