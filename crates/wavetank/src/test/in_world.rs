//! The user's functions as tasks of the world's own hosts. Nothing is outside, so no time passes there.

use std::collections::BTreeMap;
use std::sync::Arc;

use program_host::{Input, Output, Outside, Time};
use runtime::{Env, Host};
use tokio::sync::Notify;

use crate::test::processes::Processes;

/// The date at which programs start: 2026-01-01, in ms since 1970.
const DATE_MS: i64 = 1_767_225_600_000;

pub(super) struct InWorld {
    processes: Processes,
    /// The last start of each instance's host, and what is notified of its first request.
    hosts: BTreeMap<String, (Arc<dyn Host>, Arc<Notify>)>,
}

impl InWorld {
    pub fn new(processes: Processes) -> Self {
        Self { processes, hosts: BTreeMap::new() }
    }
}

impl Outside for InWorld {
    fn date_ms(&mut self) -> i64 {
        DATE_MS
    }

    fn wait(&mut self, now: Time, next: Option<Time>) -> Option<(Time, Input)> {
        self.processes.mailbox.pop(now, next)
    }

    fn put(&mut self, output: Output) {
        match output {
            Output::Port { server, .. } => self.processes.add_broker(&server),
            Output::Booted { host, env: Env::Sim(booted), requested } => {
                self.hosts.insert(host, (booted, requested));
            }
            Output::Start { host, start } => {
                let (booted, requested) = self.hosts[&host].clone();
                self.processes.start(host, start, booted, requested);
            }
            Output::Signal { host, start, signal } => self.processes.signal(&host, start, signal),
            Output::Reply { id, text, .. } => self.processes.mailbox.reply(id, text),
            _ => {}
        }
    }
}
