//! The hosts of the loads' clients. Each is a part of this process, which a fault can pause, end and start again.
//!
//! All tasks of a client run on one thread. On several they would wait for each other's locks for every record.

use std::collections::BTreeMap;
use std::sync::Arc;

use collections::SortedMap;
use load::start::{ClientHosts, ClientProgram, READER};
use runtime::os::{OwnThread, Part};
use runtime::{Address, Env};
use scenario::Scenario;

/// Hosts have their names on the cluster.
pub(super) struct Clients {
    env: Env,
    threads: Vec<OwnThread>,
    routes: Arc<BTreeMap<Address, Address>>,
    running: SortedMap<String, (Env, Part)>,
    programs: SortedMap<String, ClientProgram>,
    starts: usize,
}

impl Clients {
    /// The clients' connections to the keys of `routes` go to their values.
    pub fn new(env: &Env, plan: &Scenario, routes: BTreeMap<Address, Address>) -> Self {
        let threads = OwnThread::start(env, "wavetank-client", 1, plan.client_hosts().len());
        let mut clients = Self {
            env: env.clone(),
            threads,
            routes: Arc::new(routes),
            running: SortedMap::new(),
            programs: SortedMap::new(),
            starts: 0,
        };
        for host in plan.client_hosts() {
            clients.start(&host);
        }
        clients.start(READER);
        clients
    }

    /// Starts a host unless it runs.
    pub fn start(&mut self, host: &str) {
        let env = if host == READER { &self.env } else { self.threads[self.starts % self.threads.len()].env() };
        let Env::Os(process) = env else { panic!("a real run is on the operating system") };
        if !self.running.contains_key(host) {
            self.starts += 1;
            let (process, part) = process.part(&format!("start {}", self.starts), Arc::clone(&self.routes));
            let env = Env::Os(process);
            if let Some(program) = self.programs.get(host) {
                program(&env);
            }
            self.running.insert(host.to_owned(), (env, part));
        }
    }

    pub fn kill(&mut self, host: &str) {
        self.running.remove(host);
    }

    pub fn kill_all(&mut self) {
        self.running.clear();
    }

    pub fn set_paused(&self, host: &str, is_paused: bool) {
        if let Some((_, part)) = self.running.get(host) {
            part.set_paused(is_paused);
        }
    }
}

impl ClientHosts for Clients {
    fn env(&self, host: &str) -> Option<&Env> {
        self.running.get(host).map(|(env, _)| env)
    }

    fn run_client(&mut self, host: &str, program: ClientProgram) {
        if let Some(env) = self.env(host) {
            program(env);
        }
        self.programs.insert(host.to_owned(), program);
    }
}
