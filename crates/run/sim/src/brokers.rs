//! Runs brokers and controllers on the hosts of a cluster, with the code that serves real clients.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use broker::{Broker, Config, Release};
use cluster_checks::Limits;
use collections::SortedMap;
use config::secure::NodeSecurity;
use futures_util::future::{Either, select};
use history::Setup;
use history::hosts::original_of;
use protocol::NodeId;
use runtime::{Address, Env, Observation};
use scenario::Scenario;
use scenario::node::{self, PORT};
use security::Properties;
use tokio::sync::Notify;

use crate::cluster::Program;
use crate::secure;

/// How often a process reports how many requests it has answered.
const REPORT_EVERY: Duration = Duration::from_secs(1);

/// The simulator's view of one process.
#[derive(Debug, Default)]
struct Process {
    stop: Notify,
    stopped: AtomicBool,
    failed: AtomicBool,
    responses: AtomicU64,
}

pub struct Brokers {
    configs: SortedMap<String, (Config, Properties)>,
    processes: SortedMap<String, Arc<Process>>,
    /// Requests that were answered by processes that have ended.
    before: u64,
    /// Notified when a process cannot go on.
    failures: Arc<Notify>,
}

impl Brokers {
    /// The brokers of a scenario.
    pub fn new(scenario: &Scenario) -> Result<Self, node::BadConfiguration> {
        let mut configs = SortedMap::new();
        for host in scenario.cluster.hosts() {
            let config = node::config(scenario, &host)?;
            let properties = node::node_properties(scenario, &host, &|host, port| Address::new(host, port));
            configs.insert(host, (config, Properties::from_iter(properties)));
        }
        Ok(Self { configs, processes: SortedMap::new(), before: 0, failures: Arc::default() })
    }

    /// The configuration of a host. A duplicate broker has that of its original, except for the address.
    fn config_of(&self, host: &str) -> Option<(Config, Properties)> {
        let Some(original) = original_of(host) else { return self.configs.get(host).cloned() };
        let (mut config, properties) = self.configs.get(original)?.clone();
        for listener in config.listeners.iter_mut().chain(&mut config.advertised_listeners) {
            listener.address.host = host.into();
        }
        Some((config, properties))
    }
}

/// The bootstrap addresses of clients.
pub fn bootstrap(scenario: &Scenario) -> Vec<Address> {
    scenario.bootstrap_brokers().into_iter().map(|host| Address::new(host, PORT)).collect()
}

/// The limits that the checks hold each node to.
pub fn limits(scenario: &Scenario, setup: &Setup) -> SortedMap<NodeId, Limits> {
    let of = |host: &str| {
        let properties = node::properties(scenario, host);
        let is = |name: &str, word: &str| properties.get(name).is_some_and(|it| it.trim().eq_ignore_ascii_case(word));
        let verifies = !is("transaction.partition.verification.enable", "false");
        let mut limits = Limits::new(|name| node::number(&properties, name), verifies);
        limits.allows_unlisted = is("allow.everyone.if.no.acl.found", "true");
        limits
    };
    setup.nodes.iter().map(|node| (node.id, of(&node.host))).collect()
}

impl Program for Brokers {
    fn start(&mut self, host: &str, env: Env) {
        let Some((config, properties)) = self.config_of(host) else { return };
        let security = NodeSecurity::read(&config, properties, secure::platform(&env)).expect("a scenario's are valid");
        // A disk that replaces the first one must get an id of its own.
        if let Some((next, _)) = self.configs.get_mut(host) {
            next.given.remove(config::InitialControllers::PROPERTY);
        }
        let process = Arc::new(Process::default());
        if let Some(old) = self.processes.insert(host.to_owned(), Arc::clone(&process)) {
            self.before += old.responses.load(Relaxed);
        }
        env.spawn_detached("main", main(env.clone(), config, security, process, Arc::clone(&self.failures)));
    }

    fn set_log_dirs(&mut self, host: &str, directories: &[String]) {
        if let Some((config, _)) = self.configs.get_mut(host) {
            config.log_dir = directories.join(",");
        }
    }

    fn stop(&mut self, host: &str) {
        if let Some(process) = self.processes.get(host) {
            process.stop.notify_one();
        }
    }

    fn has_stopped(&self, host: &str) -> bool {
        self.processes.get(host).is_none_or(|process| process.stopped.load(Relaxed) || process.failed.load(Relaxed))
    }

    fn has_failed(&self, host: &str) -> bool {
        self.processes.get(host).is_some_and(|process| process.failed.load(Relaxed))
    }

    fn failures(&self) -> Arc<Notify> {
        Arc::clone(&self.failures)
    }

    fn responses(&self) -> u64 {
        self.before + self.processes.values().map(|process| process.responses.load(Relaxed)).sum::<u64>()
    }
}

/// The main task of a process: it serves until it is asked to stop or cannot go on.
async fn main(env: Env, config: Config, security: NodeSecurity, process: Arc<Process>, failures: Arc<Notify>) {
    let mut broker = match Broker::start_secured(env.clone(), config, Release::current(), security).await {
        Ok(broker) => broker,
        Err(error) => {
            env.observe(Observation::Fatal { why: error.to_fatal_error() });
            process.failed.store(true, Relaxed);
            failures.notify_one();
            return;
        }
    };
    loop {
        let woken = {
            let asked = pin!(process.stop.notified());
            let failed = pin!(broker.failed());
            env.timeout(REPORT_EVERY, select(asked, failed)).await.map(|either| matches!(either, Either::Left(_)))
        };
        process.responses.store(broker.responses(), Relaxed);
        match woken {
            Err(_) => {}
            Ok(true) => break,
            Ok(false) => {
                process.failed.store(true, Relaxed);
                failures.notify_one();
                return;
            }
        }
    }
    broker.stop().await;
    process.stopped.store(true, Relaxed);
}
