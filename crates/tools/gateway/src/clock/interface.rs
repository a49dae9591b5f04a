//! What the gateway needs from a clock.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use program_host::{Input, Signal, Time};

use super::handshakes::Accepted;
use crate::broker_ports::{BrokerPort, BrokerPorts};
use crate::limits::GatewayError;
use crate::process::{Launch, Process, ProcessId};
use crate::services::Services;

/// What the gateway does next while it waits for the world's next event.
pub enum Step {
    /// The event is due.
    Return,
    /// Advance the clock again.
    Continue,
    /// Poll the descriptors once, for at most this time.
    Poll(Duration),
    /// The programs stand still. Poll until no descriptor is ready.
    Drain,
}

/// The methods with a default matter to only one of the wall clock and the simulated clock.
pub trait Clock {
    /// The time since 1970.
    fn date(&self) -> Duration;

    /// The programs' time, as a time of the world.
    fn now(&self) -> Time;

    /// Lets time pass towards `next`, the world's next event. The first call ties the clock to the world's time `now`.
    fn advance(&mut self, now: Time, next: Time, last_poll: Time) -> Result<Step, GatewayError>;

    /// Opens a port for an instance that has `count` ports so far.
    fn open_port(&self, count: usize) -> io::Result<BrokerPort>;

    fn start(&mut self, id: &ProcessId, launch: &Launch, bootstrap: &str) -> io::Result<Process>;

    fn signal(&mut self, process: &mut Process, signal: Signal) -> io::Result<()>;

    /// How far the world's next event is overdue, if the world should be told.
    fn take_lag(&mut self, _next: Time) -> Option<Duration> {
        None
    }

    /// This much real time was spent at a debugger's prompt, and does not pass in the world.
    fn exclude(&mut self, _time: Duration) {}

    /// A program's descriptor may have become ready.
    fn note_input(&mut self) {}

    /// The running processes of an instance reach the gateway at this address.
    fn add_address(&mut self, _host: &str, _address: SocketAddr) {}

    fn set_slow_files(&mut self, _host: &str, _are_slow: bool) {}

    /// Answers the attempts to connect that no descriptor shows. New ones are refused unless `is_accepting`.
    fn before_poll(
        &mut self,
        _ports: &BrokerPorts,
        _services: &mut Services,
        _is_accepting: bool,
        _inputs: &mut Vec<Input>,
    ) -> Vec<Accepted> {
        Vec::new()
    }

    /// Adds the inputs that no descriptor shows, such as the exits of traced processes.
    fn after_poll(&mut self, _processes: &mut [Process], _inputs: &mut Vec<Input>) {}

    /// The outside influences that were seen. `None` if the clock does not control any.
    fn leaks(&self) -> Option<Vec<String>> {
        None
    }

    /// Whether the programs stayed connected to something outside, which makes simulated time useless.
    fn has_kept_real_pace(&self) -> bool {
        false
    }
}
