//! What the user's function gets.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use client::ClientConfig;
use program_host::Input;
use runtime::{Address, Env};
use scenario::Program;

use crate::test::scope::Life;

/// What the function of a program returns. An error is what the exit code 1 is for a real process.
pub type Exit = Result<(), Box<dyn std::error::Error + Send + Sync>>;

/// One start of one instance of a program, in a [`Test`](crate::Test).
#[derive(Clone)]
#[non_exhaustive]
pub struct Process {
    /// The clock, the network, the disks, the tasks and the random numbers of its host.
    pub env: Env,
    /// The name of its host, such as `app-1`.
    pub name: String,
    /// For the clients of [`client`](crate::client): the brokers as `bootstrap_servers`, the host as `client_id`, and
    /// the program's `group` as `group_id`.
    pub config: ClientConfig,
    pub(super) program: Arc<Program>,
    pub(super) life: Arc<Life>,
}

impl std::fmt::Debug for Process {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Process({}, start {})", self.name, self.life.start)
    }
}

impl Process {
    /// A value of the program's `env` in the scenario.
    pub fn var(&self, name: &str) -> Option<String> {
        let bootstrap: Vec<_> = self.config.bootstrap_servers.iter().map(Address::to_string).collect();
        Some(program_host::fill(self.program.env.get(name)?, &self.name, &bootstrap.join(",")))
    }

    /// Prints a line for the patterns of the program's `says`.
    pub fn say(&self, line: impl Into<String>) {
        let text = line.into();
        if self.program.says.is_claim(&text) {
            let Life { host, start, mailbox, .. } = &*self.life;
            mailbox.push(Input::Line { host: host.clone(), start: *start, text });
        }
    }

    /// Waits for SIGTERM, which the fault `stop` and the end of the run send. The function then has 30 s to return.
    /// Before the first call of this method, SIGTERM ends the process at once.
    pub fn terminated(&self) -> impl Future<Output = ()> + Send + use<> {
        self.life.handles_sigterm.store(true, Relaxed);
        let life = Arc::clone(&self.life);
        async move { drop(life.sigterm.acquire().await) }
    }
}
