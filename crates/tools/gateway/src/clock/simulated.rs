//! Programs in simulated time: the gateway runs them under the tracer, up to the world's next event.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::process::ExitStatusExt;
use std::process::{Command, ExitStatus};
use std::time::{Duration, SystemTime};

use collections::SortedSet;
use program_host::{Exit, Input, Signal, Time};
use tracer::driver::{Driver, Event};
use tracer::{SocketRequest, Tracer};

use super::handshakes::{Accepted, Handshakes};
use super::interface::{Clock, Step};
use crate::broker_ports::{BrokerPort, BrokerPorts};
use crate::limits::GatewayError;
use crate::process::{Launch, Process, ProcessId};
use crate::services::Services;

/// Every instance sees its brokers at this port and the following ones.
const FIRST_PORT: u16 = 21_092;
/// The seed chooses the time of day within this range after midnight, because periodic work depends on it.
const START_RANGE: Duration = Duration::from_secs(600);
/// Sockets are read after the programs have written, and also at this interval, which ends back pressure.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// With less time at real pace, the program only made a lookup, for example of a name.
const MIN_TIME_AT_REAL_PACE: Duration = Duration::from_secs(1);

pub struct SimulatedClock {
    driver: Driver<ProcessId>,
    date: Duration,
    /// The world's time at the tracer's start.
    origin: Option<Time>,
    next_poll: Duration,
    handshakes: Handshakes,
    /// The hosts with a busy loop. They and the exits enter the world after the output of the processes.
    busy: Vec<String>,
    exits: Vec<(ProcessId, ExitStatus)>,
    /// Those that the tracer does not see.
    leaks: SortedSet<String>,
    /// Whether the run ends as soon as [`Clock::has_kept_real_pace`].
    pub must_skip_time: bool,
}

impl SimulatedClock {
    /// Checks whether this system can run programs in simulated time.
    pub fn probe() -> io::Result<()> {
        Tracer::probe()
    }

    /// The run begins soon after `midnight`, a time since 1970. Without that it begins now, and is not repeatable.
    pub fn new(seed: u64, midnight: Option<Duration>) -> io::Result<Self> {
        let mut leaks = SortedSet::new();
        let date = if let Some(midnight) = midnight {
            midnight + Duration::from_millis(seed % START_RANGE.as_millis() as u64)
        } else {
            leaks.insert("runs share their state, so each needs a date and record ids of its own".to_owned());
            SystemTime::UNIX_EPOCH.elapsed().map_err(io::Error::other)?
        };

        Ok(Self {
            driver: Driver::new(seed, date)?,
            date,
            origin: None,
            next_poll: Duration::ZERO,
            handshakes: Handshakes::default(),
            busy: Vec::new(),
            exits: Vec::new(),
            leaks,
            must_skip_time: false,
        })
    }

    /// Kills the programs after an error of the tracer.
    fn abandon(&mut self, error: io::Error) -> GatewayError {
        self.leaks.insert(format!("simctl could not trace the program: {error}"));
        self.next_poll = Duration::ZERO;
        self.driver.tracer.kill_all();
        GatewayError::Trace(error)
    }
}

impl Clock for SimulatedClock {
    fn date(&self) -> Duration {
        self.date
    }

    fn now(&self) -> Time {
        self.origin.map_or(Time::ZERO, |origin| origin + self.driver.tracer.now())
    }

    fn advance(&mut self, now: Time, next: Time, _last_poll: Time) -> Result<Step, GatewayError> {
        let origin = *self.origin.get_or_insert(now);
        if next <= self.now() {
            return Ok(Step::Return);
        }
        // This is reported once, because the programs must go on until they are killed.
        if self.has_kept_real_pace() && std::mem::take(&mut self.must_skip_time) {
            return Err(GatewayError::RealPace);
        }

        let next_poll = self.next_poll.min(self.handshakes.next_due());
        let limit = next_poll.min(next - origin);
        let has_output = self.driver.tracer.run_until(limit).map_err(|error| self.abandon(error))?;
        let elapsed = self.driver.tracer.now();
        if !has_output && elapsed < next_poll {
            return Ok(Step::Continue);
        }
        self.next_poll = elapsed + POLL_INTERVAL;
        Ok(Step::Drain)
    }

    fn open_port(&self, count: usize) -> io::Result<BrokerPort> {
        Ok(BrokerPort::simulated(SocketAddr::from((Ipv4Addr::LOCALHOST, FIRST_PORT + count as u16))))
    }

    fn start(&mut self, id: &ProcessId, launch: &Launch, bootstrap: &str) -> io::Result<Process> {
        let (program, arguments) = launch.command.split_first().ok_or(io::ErrorKind::InvalidInput)?;
        let mut command = Command::new(program);
        let process = Process::prepare(id, launch, bootstrap, command.args(arguments))?;
        self.driver.start(id.clone(), None, &mut command)?;
        Ok(process)
    }

    fn signal(&mut self, process: &mut Process, signal: Signal) -> io::Result<()> {
        let signal = match signal {
            Signal::Terminate => tracer::Signal::Terminate,
            Signal::Pause => tracer::Signal::Pause,
            Signal::Resume => tracer::Signal::Resume,
            Signal::Kill => tracer::Signal::Kill,
        };
        // A killed process is gone at once.
        self.next_poll = Duration::ZERO;
        self.driver.signal(&process.id, signal)
    }

    fn note_input(&mut self) {
        self.driver.tracer.note_input();
    }

    fn add_address(&mut self, host: &str, address: SocketAddr) {
        for job in self.driver.jobs_where(|id| id.host == host) {
            self.driver.tracer.simulate_address(job, address);
        }
    }

    fn set_slow_files(&mut self, host: &str, are_slow: bool) {
        for job in self.driver.jobs_where(|id| id.host == host) {
            self.driver.tracer.set_slow_files(job, are_slow);
        }
    }

    fn before_poll(
        &mut self,
        ports: &BrokerPorts,
        services: &mut Services,
        is_accepting: bool,
        inputs: &mut Vec<Input>,
    ) -> Vec<Accepted> {
        let now = self.driver.tracer.now();
        for (id, event) in self.driver.take_events() {
            match event {
                Event::Socket(_) if !is_accepting => {}
                Event::Socket(SocketRequest::Connect(attempt)) => {
                    if let Some(attempt) = services.answer(&id.host, attempt, inputs) {
                        self.handshakes.add_attempt(&id.host, attempt, now);
                    }
                }
                Event::Socket(SocketRequest::Listen(listener)) => services.add_listener(&id.host, listener, inputs),
                Event::Disk(_) => unreachable!("a program has no simulated disk"),
                Event::Busy => self.busy.push(id.host),
                Event::Exited(status) => self.exits.push((id, status)),
            }
        }

        self.note_input();
        self.handshakes.answer(ports, now)
    }

    fn after_poll(&mut self, processes: &mut [Process], inputs: &mut Vec<Input>) {
        if inputs.iter().any(|input| matches!(input, Input::Command { .. })) {
            self.leaks.insert("the control port got a request".to_owned());
        }

        inputs.extend(self.busy.drain(..).map(|host| Input::Busy { host }));
        for (id, status) in self.exits.drain(..) {
            let exit = status.signal().map_or(Exit::Code(status.code().unwrap_or_default()), Exit::Signal);
            if let Some(process) = processes.iter_mut().find(|process| process.id == id) {
                process.finish(exit, inputs);
            }
        }
    }

    fn leaks(&self) -> Option<Vec<String>> {
        let mut leaks = Vec::from_iter(self.leaks.iter().cloned());
        for (leak, count) in self.driver.tracer.leaks() {
            leaks.push(if *count == 1 { leak.to_string() } else { format!("{leak} ({count} times)") });
        }
        Some(leaks)
    }

    fn has_kept_real_pace(&self) -> bool {
        self.driver.tracer.time_at_real_pace() >= MIN_TIME_AT_REAL_PACE
    }
}
