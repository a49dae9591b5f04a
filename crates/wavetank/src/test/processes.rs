//! Runs the user's functions as the processes of instances: starts them, signals them, and reports their ends.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use client::ClientConfig;
use program_host::Signal;
use runtime::{Address, Env, Host};
use scenario::Program;
use tokio::sync::Notify;

use crate::test::mailbox::Mailbox;
use crate::test::process::{Exit, Process};
use crate::test::scope::{BoxFuture, Life, Scope};

pub(super) type Function = Arc<dyn Fn(Process) -> BoxFuture<Exit> + Send + Sync>;

const SIGKILL: i32 = 9;
const SIGTERM: i32 = 15;

/// The processes of one run.
#[derive(Default)]
pub(super) struct Processes {
    pub mailbox: Mailbox,
    /// By host.
    functions: BTreeMap<String, (Arc<Program>, Function)>,
    brokers: Vec<Address>,
    /// The last process of each host.
    lives: BTreeMap<String, Arc<Life>>,
}

impl Processes {
    /// Makes `function` the code of each instance of a program.
    pub fn add_program(&mut self, program: &Program, function: &Function) {
        let program = Arc::new(program.clone());
        for host in program.hosts() {
            self.functions.insert(host, (Arc::clone(&program), Arc::clone(function)));
        }
    }

    /// Adds the host of a broker to the bootstrap addresses, unless it is there.
    pub fn add_broker(&mut self, server: &str) {
        if !self.brokers.iter().any(|known| &*known.host == server) {
            self.brokers.push(Address::new(server, sim::PORT));
        }
    }

    /// The first instance of a program that runs once.
    #[cfg(all(madsim, feature = "madsim"))]
    pub fn suite(&self) -> Option<&str> {
        let suite = self.functions.iter().find(|(_, (program, _))| program.life == scenario::Life::Once);
        suite.map(|(host, _)| host.as_str())
    }

    /// Starts a process of the instance `name`, with its tasks on `host`.
    pub fn start(&mut self, name: String, start: u32, host: Arc<dyn Host>, connecting: Arc<Notify>) {
        let (program, function) = self.functions[&name].clone();
        let life = Life::new(name.clone(), start, self.mailbox.clone());
        self.lives.insert(name.clone(), Arc::clone(&life));
        let env = Env::Sim(Arc::new(Scope { host, life: Arc::clone(&life), connecting }));
        let mut config = ClientConfig::new(name.clone(), self.brokers.clone());
        config.group_id = program.group.clone().unwrap_or_default().into();
        let process = Process { env: env.clone(), name, config, program, life: Arc::clone(&life) };
        env.spawn_detached("main", async move {
            match function(process).await {
                Ok(()) => life.exit(program_host::Exit::Code(0), String::new()),
                Err(error) => life.exit(program_host::Exit::Code(1), with_causes(&*error)),
            }
        });
    }

    /// The process with this number, unless another one has followed it.
    pub fn life(&self, host: &str, start: u32) -> Option<&Life> {
        self.lives.get(host).map(|life| &**life).filter(|life| life.start == start)
    }

    /// Delivers SIGTERM or SIGKILL. A pause is the matter of the host.
    pub fn signal(&self, host: &str, start: u32, signal: Signal) {
        let Some(life) = self.life(host, start) else { return };
        match signal {
            Signal::Terminate if life.handles_sigterm.load(Relaxed) => life.sigterm.close(),
            Signal::Terminate => life.exit(program_host::Exit::Signal(SIGTERM), String::new()),
            Signal::Kill => life.exit(program_host::Exit::Signal(SIGKILL), String::new()),
            _ => {}
        }
    }
}

fn with_causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    for cause in std::iter::successors(error.source(), |cause| cause.source()) {
        text.push_str(&format!(": {cause}"));
    }
    text
}
