//! Programs on the wall clock: each runs under a supervisor, and the gateway sleeps until the world's next event.

use std::io;
use std::time::{Duration, Instant, SystemTime};

use program_host::{Signal, Time};

use super::interface::{Clock, Step};
use crate::broker_ports::BrokerPort;
use crate::limits::GatewayError;
use crate::port::Port;
use crate::process::{Launch, Process, ProcessId};
use crate::supervisor::{self, Supervisor};

/// Ctrl-C is noticed within this time.
const MAX_SLEEP: Duration = Duration::from_millis(50);
/// While the world has events that are due, sockets are polled at this interval.
const POLL_INTERVAL: Duration = Duration::from_micros(200);
/// A world that is so far behind the wall clock is told so, and again whenever that has doubled.
const MIN_LAG: Duration = Duration::from_millis(100);

pub struct WallClock {
    /// A moment on the wall clock and in the world.
    origin: Option<(Instant, Time)>,
    /// The last lag that was reported since the world last kept pace.
    lag: Duration,
    debugged: Option<String>,
}

impl WallClock {
    /// `debugged` is the host whose command is a debugger.
    pub const fn new(debugged: Option<String>) -> Self {
        Self { origin: None, lag: Duration::ZERO, debugged }
    }
}

impl Clock for WallClock {
    fn date(&self) -> Duration {
        SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()
    }

    fn now(&self) -> Time {
        self.origin.map_or(Time::ZERO, |(instant, time)| time + instant.elapsed())
    }

    fn advance(&mut self, now: Time, next: Time, last_poll: Time) -> Result<Step, GatewayError> {
        self.origin.get_or_insert_with(|| (Instant::now(), now));
        let clock = self.now();
        if next <= clock && clock < last_poll + POLL_INTERVAL {
            return Ok(Step::Return);
        }
        Ok(Step::Poll((next - clock).min(MAX_SLEEP)))
    }

    fn open_port(&self, _count: usize) -> io::Result<BrokerPort> {
        Port::open().map(BrokerPort::real)
    }

    fn start(&mut self, id: &ProcessId, launch: &Launch, bootstrap: &str) -> io::Result<Process> {
        let mut command = supervisor::command(&launch.command)?;
        let mut process = Process::prepare(id, launch, bootstrap, &mut command)?;
        if self.debugged.as_ref() == Some(&id.host) {
            let (reader, writer) = io::pipe()?;
            command.env(supervisor::HAS_INPUT, "1").stderr(reader);
            process.input = Some(writer);
            launch.log.borrow_mut().show();
        }
        process.supervisor = Some(Supervisor::spawn(&mut command)?);
        Ok(process)
    }

    fn signal(&mut self, process: &mut Process, signal: Signal) -> io::Result<()> {
        if let Some(supervisor) = &mut process.supervisor {
            supervisor.signal(signal);
        }
        Ok(())
    }

    fn take_lag(&mut self, next: Time) -> Option<Duration> {
        let lag = self.now() - next;
        if lag < MIN_LAG {
            self.lag = Duration::ZERO;
        } else if lag >= 2 * self.lag {
            self.lag = lag;
            return Some(lag);
        }
        None
    }

    fn exclude(&mut self, time: Duration) {
        if let Some((instant, _)) = &mut self.origin {
            *instant += time;
        }
    }
}
