//! The hosts of a run and the programs on them.
//!
//! [`SimulatedCluster`] starts and stops processes. A scenario of echo loads runs echo servers instead of brokers.

use std::sync::Arc;
use std::time::Duration;

use cluster_checks::HostDisk;
use collections::SortedMap;
use history::hosts::{node_id, twin_of};
use load::echo;
use load::start::ClientHosts;
use program_host::Instance;
use protocol::NodeId;
use runtime::Env;
use scenario::codecs::codec_prices;
use scenario::hardware::{client_threads, disk_of, link, link_between_racks, machine_of, pauses_of, stalls_of};
use scenario::node::layout;
use scenario::{Scenario, buffers, client_host};
use tokio::sync::Notify;
use traced_nodes::Nodes;
use world::{HostId, LinkProfile, SocketBuffers, World};

use crate::disks::NodeDisks;
use crate::secure::Secure;
use crate::traced::TracedCluster;

pub use load::start::ClientProgram;

/// The link between two hosts of one machine. Its time is CPU time.
const WITHIN_MACHINE: LinkProfile =
    LinkProfile { latency: Duration::from_micros(1), jitter: Duration::ZERO, bytes_per_second: None };

pub struct SimulatedCluster {
    world: World,
    /// Hosts of the cluster by name.
    nodes: SortedMap<String, HostId>,
    /// Hosts of duplicate brokers by name.
    duplicates: SortedMap<String, HostId>,
    /// Hosts of clients by name.
    clients: SortedMap<String, HostId>,
    envs: SortedMap<String, Env>,
    program: Box<dyn Program>,
    /// What clients do when they are started again, by host.
    clients_do: SortedMap<String, ClientProgram>,
    /// The instances of programs, by host.
    instances: SortedMap<String, Instance>,
    before_start: Box<dyn FnMut(&HostDisk)>,
    /// Whether those who get its disks can read [packed](runtime::Packed) files.
    pub(crate) keeps_packed: bool,
    pub(crate) secure: Option<Secure>,
    pub(crate) node_disks: NodeDisks,
    /// `None` unless the nodes are traced programs.
    pub(crate) traced: Option<TracedCluster>,
}

impl Drop for SimulatedCluster {
    fn drop(&mut self) {
        for env in self.envs.values() {
            release(env);
        }
    }
}

/// A process that has ended and its credentials would keep each other in memory.
fn release(env: &Env) {
    if let Some(locals) = env.locals() {
        locals.clear();
    }
}

impl ClientHosts for SimulatedCluster {
    fn env(&self, host: &str) -> Option<&Env> {
        Self::env(self, host)
    }

    fn run_client(&mut self, host: &str, program: ClientProgram) {
        Self::run_client(self, host, program);
    }
}

/// The program on the hosts of a cluster.
pub trait Program {
    /// A process of `host` has started.
    fn start(&mut self, host: &str, env: Env);

    /// The next processes of `host` have these entries in `log.dirs`.
    fn set_log_dirs(&mut self, _host: &str, _directories: &[String]) {}

    /// Asks the process of `host` to stop cleanly.
    fn stop(&mut self, host: &str);

    /// Whether the process of `host` has stopped cleanly.
    fn has_stopped(&self, host: &str) -> bool;

    /// Whether the process of `host` cannot go on and should end.
    fn has_failed(&self, host: &str) -> bool;

    /// Notified when a process cannot go on, so that it can be ended at once.
    fn failures(&self) -> Arc<Notify>;

    /// The number of requests that all processes have answered.
    fn responses(&self) -> u64;
}

impl SimulatedCluster {
    /// Adds the hosts of a scenario without starting anything. `named` is called for every host.
    pub(crate) fn add_hosts(
        world: &World,
        scenario: &Scenario,
        program: Box<dyn Program>,
        clients: &[String],
        mut named: impl FnMut(HostId, &str, NodeId),
    ) -> Self {
        let mut nodes = SortedMap::new();
        let node_disks = NodeDisks::default();
        for host in scenario.cluster.hosts() {
            let id = world.add_host(&host);
            named(id, &host, node_id(&host));
            node_disks.add(id, layout(scenario, &host));
            nodes.insert(host, id);
        }
        let clients = clients
            .iter()
            .map(|name| {
                let id = world.add_host(name);
                named(id, name, NodeId::NONE);
                (name.clone(), id)
            })
            .collect();
        let cluster = Self {
            world: world.clone(),
            nodes,
            duplicates: SortedMap::new(),
            clients,
            envs: SortedMap::new(),
            program,
            clients_do: SortedMap::new(),
            instances: SortedMap::new(),
            before_start: Box::new(|_| {}),
            keeps_packed: false,
            node_disks,
            traced: None,
            secure: Secure::of(scenario),
        };
        cluster.hardware(scenario);
        cluster
    }

    /// Applies the hardware that differs from host to host. A link between two hosts has the slower profile of both.
    fn hardware(&self, scenario: &Scenario) {
        let costs = &scenario.hardware.costs;
        self.world.set_kernel(costs.kernel);
        for (name, host) in self.nodes.iter().chain(&self.clients) {
            self.place(scenario, name, *host);
        }
        let all = link(&scenario.hardware.link, LinkProfile::default());
        for (name, (spec, _)) in &scenario.hardware.hosts {
            let Some(host) = self.nodes.get(name) else { continue };
            let profile = link(spec, all);
            for other in self.nodes.values().chain(self.clients.values()).filter(|other| *other != host) {
                self.join(*host, *other, profile);
            }
            if disk_of(scenario, name) != disk_of(scenario, "") {
                for device in layout(scenario, name).all() {
                    self.world.set_disk(*host, device, disk_of(scenario, name));
                }
            }
        }
        for (name, host) in &self.nodes {
            self.world.set_socket_buffers(
                *host,
                buffers::of_follower(scenario, name),
                buffers::of_listener(scenario, name),
            );
        }
        for load in scenario.loads.iter().filter(|load| load.fuzzer().is_none()) {
            let own = buffers::of_load(scenario, load);
            for host in (0..load.clients).filter_map(|client| self.clients.get(&client_host(&load.name.value, client)))
            {
                self.world.set_socket_buffers(*host, own, SocketBuffers::default());
            }
        }
        self.join_racks(scenario);
        if costs.shared.is_empty() {
            return;
        }
        for (name, host) in &self.nodes {
            let beside = self
                .nodes
                .iter()
                .chain(&self.clients)
                .filter(|(other, _)| costs.machine_of(other) == costs.machine_of(name));
            for (_, other) in beside {
                self.join(*host, *other, WITHIN_MACHINE);
            }
        }
    }

    /// Gives the links between each node and the hosts of other racks their profile.
    fn join_racks(&self, scenario: &Scenario) {
        if scenario.hardware.costs.between_racks.is_empty() {
            return;
        }
        let racks = scenario.racks_of_hosts();
        for (name, node) in &self.nodes {
            let Some(own) = racks.get(name) else { continue };
            for (other, rack) in racks.iter().filter(|(_, rack)| *rack != own) {
                if let Some(host) = self.id(other) {
                    self.join(*node, host, link_between_racks(scenario, [name, other], [own, rack]));
                }
            }
        }
    }

    /// Gives a client's host the links of another rack.
    pub(crate) fn move_client(&self, scenario: &Scenario, name: &str, rack: &str) {
        let Some(host) = self.id(name) else { return };
        let all = link(&scenario.hardware.link, LinkProfile::default());
        for (own, nodes) in scenario.cluster.racks() {
            for node in &nodes {
                let Some(id) = self.id(node) else { continue };
                let profile = if own == rack {
                    scenario.hardware.hosts.get(node).map_or(all, |(spec, _)| link(spec, all))
                } else {
                    link_between_racks(scenario, [node, name], [&own, rack])
                };
                self.join(id, host, profile);
            }
        }
    }

    /// Adds the host of a further client.
    pub(crate) fn add_client(&mut self, scenario: &Scenario, name: &str) -> HostId {
        let host = self.world.add_host(name);
        self.clients.insert(name.to_owned(), host);
        self.place(scenario, name, host);
        let all = link(&scenario.hardware.link, LinkProfile::default());
        for (node, (spec, _)) in &scenario.hardware.hosts {
            if let Some(node) = self.nodes.get(node) {
                self.join(*node, host, link(spec, all));
            }
        }
        host
    }

    fn place(&self, scenario: &Scenario, name: &str, host: HostId) {
        let costs = &scenario.hardware.costs;
        if !costs.are_none() {
            self.world.place(host, costs.machine_of(name), machine_of(scenario, name));
        }
        for ((work, codec), price) in codec_prices(scenario, name) {
            self.world.set_codec_price(host, work, codec, price);
        }
        let is_node = self.nodes.contains_key(name);
        if !is_node && let Some(threads) = client_threads(scenario, name) {
            self.world.set_threads(host, threads);
        }
        if is_node && let Some(sizes) = scenario::thread_pools(scenario, name) {
            self.world.set_thread_pools(host, sizes);
        }
        if is_node && let Some((length, every)) = pauses_of(scenario, name) {
            self.world.set_pauses(host, length, every);
        }
        if let Some((length, every)) = stalls_of(scenario, name) {
            self.world.set_stalls(host, length, every);
        }
    }

    fn join(&self, one: HostId, other: HostId, profile: LinkProfile) {
        self.world.set_link(one, other, profile);
        self.world.set_link(other, one, profile);
    }

    /// The world's number of a host.
    pub fn id(&self, host: &str) -> Option<HostId> {
        let clients = || self.clients.get(host);
        self.nodes.get(host).or_else(|| self.duplicates.get(host)).or_else(clients).copied()
    }

    /// The names of the hosts of the cluster.
    pub fn names(&self) -> impl Iterator<Item = &String> {
        self.nodes.keys()
    }

    /// Starts a process on a host unless one runs there. Returns whether it did.
    pub fn start(&mut self, host: &str) -> bool {
        let Some(id) = self.id(host) else { return false };
        if self.world.is_running(id) {
            // A broker with several directories outlives the failure of one.
            self.node_disks.repair(id);
            return false;
        }
        self.node_disks.process_starts(id);
        let serves = self.nodes.contains_key(host) || self.duplicates.contains_key(host);
        if serves {
            let disk = self.disk(host, id);
            (self.before_start)(&disk);
        }
        let env = self.world.start(id);
        if let Some(secure) = &self.secure {
            secure.equip(host, &env);
        }
        if let Some(ended) = self.envs.insert(host.to_owned(), env.clone()) {
            release(&ended);
        }
        if serves {
            self.program.start(host, env);
        } else if let Some(program) = self.clients_do.get(host) {
            program(&env);
        }
        true
    }

    /// Starts the program of a client, now and whenever its host is started again.
    pub fn run_client(&mut self, host: &str, program: ClientProgram) {
        if let Some(env) = self.envs.get(host) {
            program(env);
        }
        self.clients_do.insert(host.to_owned(), program);
    }

    /// The same for the instance of a program.
    pub(crate) fn run_instance(&mut self, instance: &Instance) {
        let own = instance.clone();
        self.run_client(instance.host(), Box::new(move |env| own.run(env)));
        self.instances.insert(instance.host().to_owned(), instance.clone());
    }

    pub fn is_up(&self, host: &str) -> bool {
        self.id(host).is_some_and(|id| self.world.is_running(id))
    }

    /// The environment of the last process that was started on a host.
    pub fn env(&self, host: &str) -> Option<&Env> {
        self.envs.get(host)
    }

    /// The host of a host's duplicate broker. `None` if a process runs there already.
    pub(crate) fn add_twin(&mut self, host: &str) -> Option<HostId> {
        let name = twin_of(host);
        let world = &self.world;
        let id = *self.duplicates.entry(name).or_insert_with_key(|name| world.add_host(name));
        (!self.world.is_running(id)).then_some(id)
    }

    /// Gives a host the scenario's `log.dirs`, without this entry.
    pub(crate) fn drop_directory(&mut self, scenario: &Scenario, host: &str, dropped: Option<&str>) {
        let mut layout = layout(scenario, host);
        layout.for_replicas.retain(|directory| Some(directory.as_str()) != dropped);
        self.program.set_log_dirs(host, &layout.for_replicas);
        self.node_disks.set_layout(self.nodes[host], layout);
    }

    /// Asks a process to stop cleanly.
    pub(crate) fn ask_to_stop(&mut self, host: &str) {
        match self.instances.get(host) {
            Some(instance) => instance.stop(),
            None => self.program.stop(host),
        }
    }

    /// Whether a process has stopped cleanly, so that the next one can start on its host.
    pub fn has_stopped(&self, host: &str) -> bool {
        !self.is_up(host)
            || self.instances.get(host).map_or_else(|| self.program.has_stopped(host), Instance::has_stopped)
    }
}

impl SimulatedCluster {
    /// Notified when a process cannot go on.
    pub fn failures(&self) -> Arc<Notify> {
        self.program.failures()
    }

    /// Ends the processes that cannot go on. A real process would return from its main function.
    pub(crate) fn end_failed_processes(&self) {
        for (host, id) in self.nodes.iter().chain(&self.duplicates) {
            if self.world.is_running(*id) && self.program.has_failed(host) {
                self.world.stop(*id, world::Stop::Exit);
            }
        }
    }

    /// The number of requests that all processes have answered.
    pub fn responses(&self) -> u64 {
        self.program.responses()
    }

    /// Calls `f` with a node's disk right before a process starts there.
    pub fn before_start(&mut self, f: impl FnMut(&HostDisk) + 'static) {
        self.before_start = Box::new(f);
    }

    /// The files of every node's disk. They are shared with the world, not copied.
    pub fn disks(&self) -> Vec<HostDisk> {
        self.nodes.iter().map(|(host, id)| self.disk(host, *id)).collect()
    }

    fn disk(&self, host: &str, id: HostId) -> HostDisk {
        let read = |device: &str| {
            if self.keeps_packed { self.world.packed_files(id, device, |_| true) } else { self.world.files(id, device) }
        };
        let files = self.node_disks.files(&self.world, id, read);
        let damage = self.node_disks.damage(&self.world, id);
        HostDisk { host: host.into(), node: node_id(host), files, damage }
    }
}

impl Program for Nodes {
    fn start(&mut self, host: &str, env: Env) {
        Self::start(self, host, &env);
    }

    fn stop(&mut self, host: &str) {
        Self::stop(self, host);
    }

    fn has_stopped(&self, host: &str) -> bool {
        self.has_ended(host)
    }

    fn has_failed(&self, host: &str) -> bool {
        Self::has_failed(self, host)
    }

    fn failures(&self) -> Arc<Notify> {
        Self::failures(self)
    }

    fn responses(&self) -> u64 {
        Self::responses(self)
    }
}

#[derive(Debug, Default)]
pub struct EchoServers;

impl Program for EchoServers {
    fn start(&mut self, _host: &str, env: Env) {
        env.spawn_detached("server", echo::serve(env.clone()));
    }

    fn stop(&mut self, _host: &str) {}

    fn has_stopped(&self, _host: &str) -> bool {
        true
    }

    fn has_failed(&self, _host: &str) -> bool {
        false
    }

    fn failures(&self) -> Arc<Notify> {
        Arc::default()
    }

    fn responses(&self) -> u64 {
        0
    }
}
