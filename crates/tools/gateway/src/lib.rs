//! The operating system side of a simulation with real programs: loopback ports, child processes and their clock.
//!
//! Start reading at [`Gateway`], which implements [`program_host::Outside`]. It turns the programs' connections, bytes,
//! output lines and exits into inputs for the world, and writes the world's responses to the real sockets. All of this
//! happens on the world's thread: `inputs.rs` has the one direction, and `outputs.rs` the other.
//!
//! The [`Clock`] decides how time passes meanwhile. On the [`WallClock`], the thread sleeps in a single `poll` until
//! the world's next event is due. With a [`SimulatedClock`], it runs the programs up to the time of that event.
//!
//! [`Services`] has the connections to databases and HTTP services. [`control`] is the port through which other
//! processes, such as `simctl ctl`, send commands to the world.

#![expect(clippy::disallowed_types, reason = "these are the clock, the sockets and the files outside a world")]
#![cfg_attr(not(internal_docs), doc(hidden))]

mod broker_ports;
mod clock;
mod connection;
pub mod control;
mod debugger;
mod fixed;
mod inputs;
mod last_lines;
mod limits;
mod log;
mod outputs;
mod passwords;
mod port;
mod process;
mod secure;
mod services;
mod silence;
pub mod supervisor;

use std::collections::VecDeque;
use std::sync::mpsc::Receiver;

use collections::SortedMap;
use program_host::{Input, Output, Outside, Time};

use broker_ports::{BrokerPort, BrokerPorts};
pub use clock::{Clock, SimulatedClock, WallClock};
use connection::Connection;
use control::link::Link;
pub use fixed::{FixedPorts, ListenError};
use limits::{GatewayError, Limits};
pub use log::Log;
pub use process::Launch;
use process::Process;
pub use secure::Secure;
pub use services::Services;
use silence::SilenceWatch;

pub struct Gateway {
    /// By host. An instance without one only has ports.
    launches: SortedMap<String, Launch>,
    ports: BrokerPorts,
    connections: SortedMap<u64, Connection>,
    last_connection: u64,
    processes: Vec<Process>,
    services: Services,
    control: Option<Link>,
    secure: Option<Secure>,
    /// What has come and was not taken yet.
    inputs: VecDeque<(Time, Input)>,
    pub clock: Box<dyn Clock>,
    last_poll: Time,
    limits: Limits,
    silence: Option<SilenceWatch>,
    is_interrupted: bool,
    /// Whether it takes nothing more from the programs but their ends.
    has_given_up: bool,
    /// Whether it ended the run because a program's own port was in use.
    pub was_port_in_use: bool,
}

impl Gateway {
    pub fn new(
        clock: Box<dyn Clock>,
        launches: SortedMap<String, Launch>,
        services: Services,
        secure: Option<Secure>,
    ) -> Self {
        Self {
            launches,
            ports: BrokerPorts::default(),
            connections: SortedMap::new(),
            last_connection: 0,
            processes: Vec::new(),
            services,
            control: None,
            secure,
            inputs: VecDeque::new(),
            clock,
            last_poll: Time::ZERO,
            limits: Limits::new(u64::MAX),
            silence: None,
            is_interrupted: false,
            has_given_up: false,
            was_port_in_use: false,
        }
    }

    /// Ends the run once this process holds so many bytes, or its inputs have as many.
    pub fn limit_memory(&mut self, bytes: u64) {
        self.limits = Limits::new(bytes);
    }

    /// Passes the commands of a control port to the world.
    pub fn take_commands(&mut self, link: Link) {
        self.control = Some(link);
    }

    /// Gives an instance these ports instead of free ones.
    pub fn use_ports(&mut self, fixed: FixedPorts) {
        for (server, port) in fixed.ports {
            self.ports.0.insert((fixed.host.clone(), server), BrokerPort::real(port));
        }
    }

    fn push(&mut self, input: Input) {
        self.inputs.push_back((self.clock.now(), input));
    }

    fn interrupt(&mut self, why: String) {
        if !std::mem::replace(&mut self.is_interrupted, true) {
            self.push(Input::Interrupted { why });
        }
    }

    /// Ends a run that cannot go on. Its processes get no time to finish.
    fn give_up(&mut self, error: &GatewayError) {
        self.was_port_in_use |= !self.is_interrupted && matches!(error, GatewayError::AddressInUse { .. });
        self.interrupt(error.to_string());
        self.has_given_up = true;
    }

    /// The receiver gets the last output lines of this instance if nothing connects soon after its first start.
    pub fn watch_silence(&mut self, host: String) -> Receiver<Vec<String>> {
        let (watch, receiver) = SilenceWatch::new(host);
        self.silence = Some(watch);
        receiver
    }

    fn report_silence(&mut self) {
        if let Some(watch) = self.silence.take_if(|watch| watch.is_due(self.last_poll))
            && self.last_connection == 0
        {
            watch.report(&self.processes);
        }
    }
}

impl Outside for Gateway {
    fn date_ms(&mut self) -> i64 {
        self.clock.date().as_millis() as i64
    }

    fn wait(&mut self, now: Time, next: Option<Time>) -> Option<(Time, Input)> {
        self.next_input(now, next.unwrap_or(Time::NEVER))
    }

    fn put(&mut self, output: Output) {
        self.carry_out(output);
    }
}
