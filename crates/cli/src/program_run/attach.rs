//! Helps a program reach the cluster, and its author reach the program: `--listen`, `--debug` and the notice about a
//! program that does not connect.

use std::sync::mpsc::Receiver;

use gateway::{FixedPorts, Gateway, ListenError};
use scenario::{Life, Program};

use super::one::Test;

impl Test<'_> {
    /// The first service, or else the first test suite.
    pub(super) fn main_program(&self) -> Option<&Program> {
        let first = |life| self.scenario.programs.iter().find(|program| program.life == life);
        first(Life::Service).or(first(Life::Once))
    }

    fn main_host(&self) -> Option<String> {
        self.main_program()?.hosts().next()
    }

    /// Opens the ports of `--listen`.
    pub(super) fn fixed_ports(&self) -> Result<Option<FixedPorts>, ListenError> {
        let (Some(address), Some(host)) = (&self.arguments.listen, self.main_host()) else { return Ok(None) };
        FixedPorts::open(host, self.scenario.derive(self.arguments.seed).cluster.broker_hosts(), address).map(Some)
    }

    /// Why `--listen` cannot work, if it cannot.
    pub(crate) fn listen_problem(&self) -> Option<String> {
        if self.arguments.listen.is_some() && self.main_program()?.instances > 1 {
            return Some("--listen: instances cannot share an address; set `instances = 1`".to_owned());
        }
        if self.arguments.listen.is_some() && self.arguments.jobs > Some(1) {
            return Some("--listen: parallel runs cannot share an address; remove --jobs".to_owned());
        }
        self.fixed_ports().err().map(|error| format!("--listen: {error}"))
    }

    /// The host whose command is a debugger.
    pub(super) fn debugged_host(&self) -> Option<String> {
        if self.arguments.debug { self.main_host() } else { None }
    }

    /// The receiver gets the last output lines of a program that does not connect.
    pub(super) fn watch_silence(&self, gateway: &mut Gateway) -> Option<Receiver<Vec<String>>> {
        if self.arguments.debug || self.arguments.one_of_many || self.main_program()?.life != Life::Service {
            return None;
        }
        Some(gateway.watch_silence(self.main_host()?))
    }
}
