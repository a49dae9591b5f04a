//! The hosts of the loads' clients. Each is a part of this process, which a fault can pause, end and start again.
//!
//! All tasks of a client run on one thread. On several they would wait for each other's locks for every record.

use std::collections::BTreeMap;
use std::sync::Arc;

use load::start::{ClientHosts, ClientProgram, READER};
use runtime::os::{OwnThread, Part};
use runtime::{Address, Env};
use scenario::Scenario;

/// Hosts have their names on the cluster.
pub(super) struct Clients {
    env: Env,
    threads: Vec<OwnThread>,
    routes: Arc<BTreeMap<Address, Address>>,
    running: BTreeMap<String, (Env, Part)>,
    programs: BTreeMap<String, ClientProgram>,
    starts: usize,
}

impl Clients {
    /// The clients' connections to the keys of `routes` go to their values.
    pub fn new(env: &Env, plan: &Scenario, routes: BTreeMap<Address, Address>) -> Self {
        let (running, programs) = Default::default();
        let threads = OwnThread::start(env, "wavetank-client", 1, plan.client_hosts().len());
        let mut clients = Self { env: env.clone(), threads, routes: Arc::new(routes), running, programs, starts: 0 };
        plan.client_hosts().iter().map(String::as_str).chain([READER]).for_each(|host| clients.start(host));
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
            self.programs.get(host).into_iter().for_each(|program| program(&env));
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
        self.running.get(host).into_iter().for_each(|(_, part)| part.set_paused(is_paused));
    }
}

impl ClientHosts for Clients {
    fn env(&self, host: &str) -> Option<&Env> {
        self.running.get(host).map(|(env, _)| env)
    }

    fn run_client(&mut self, host: &str, program: ClientProgram) {
        self.env(host).into_iter().for_each(&program);
        self.programs.insert(host.to_owned(), program);
    }
}
