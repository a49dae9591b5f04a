//! The programs of a run in simulated time, under the tracer.

use std::io;
use std::os::unix::process::ExitStatusExt;
use std::time::{Duration, SystemTime};

use collections::SortedSet;
use program_host::{Exit, Input, Signal, Time};
use tracer::{Job, JobExit, Tracer};

use crate::simulated_ports::SimulatedPorts;

/// The seed chooses the time of day within this range after midnight, because periodic work depends on it.
const START_RANGE: Duration = Duration::from_secs(600);
/// Sockets are read after the programs have written, and also at this interval, which ends back pressure.
const LOOK_INTERVAL: Duration = Duration::from_millis(20);
/// With less time at real pace, the program only made a lookup, for example of a name.
const MIN_TIME_AT_REAL_PACE: Duration = Duration::from_secs(1);

pub struct SimulatedClock {
    pub(crate) tracer: Tracer,
    pub(crate) date: Duration,
    /// The world's time at the tracer's start.
    pub(crate) origin: Option<Time>,
    next_look: Duration,
    pub(crate) ports: SimulatedPorts,
    /// Those that the tracer does not see.
    leaks: SortedSet<String>,
    /// Whether the run ends as soon as [`Self::has_kept_real_pace`].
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

        let tracer = Tracer::new(seed, date)?;
        Ok(Self {
            tracer,
            date,
            origin: None,
            next_look: Duration::ZERO,
            ports: SimulatedPorts::default(),
            leaks,
            must_skip_time: false,
        })
    }

    /// The outside influences that were seen.
    pub fn leaks(&self) -> Vec<String> {
        let mut leaks = Vec::from_iter(self.leaks.iter().cloned());
        for (leak, count) in self.tracer.leaks() {
            leaks.push(if *count == 1 { leak.to_string() } else { format!("{leak} ({count} times)") });
        }
        leaks
    }

    /// Whether the programs stayed connected to something outside, which makes simulated time useless.
    pub fn has_kept_real_pace(&self) -> bool {
        self.tracer.time_at_real_pace() >= MIN_TIME_AT_REAL_PACE
    }

    /// Looks for leaks in what enters the world.
    pub(crate) fn inspect(&mut self, inputs: &[Input]) {
        if inputs.iter().any(|input| matches!(input, Input::Command { .. })) {
            self.leaks.insert("the control port got a request".to_owned());
        }
    }

    /// Kills the programs after an error of the tracer.
    pub(crate) fn abandon(&mut self, error: &io::Error) {
        self.leaks.insert(format!("simctl could not trace the program: {error}"));
        self.next_look = Duration::ZERO;
        self.tracer.kill_all();
    }

    pub(crate) fn now(&self) -> Time {
        self.origin.map_or(Time::ZERO, |origin| origin + self.tracer.now())
    }

    pub(crate) fn signal(&mut self, job: Job, signal: Signal) -> io::Result<()> {
        let signal = match signal {
            Signal::Terminate => tracer::Signal::Terminate,
            Signal::Pause => tracer::Signal::Pause,
            Signal::Resume => tracer::Signal::Resume,
            Signal::Kill => tracer::Signal::Kill,
        };
        // A killed process is gone at once.
        self.next_look = Duration::ZERO;
        self.tracer.signal(job, signal)
    }

    pub(crate) fn take_exits(&mut self) -> Vec<(Job, Exit)> {
        let mut exits = Vec::new();
        for JobExit { job, status, .. } in self.tracer.take_exits() {
            exits.push((job, status.signal().map_or(Exit::Code(status.code().unwrap_or_default()), Exit::Signal)));
        }
        exits
    }

    /// Runs the programs, at most until `limit`. Returns whether the gateway should read its sockets now.
    pub(crate) fn run_until(&mut self, limit: Time) -> io::Result<bool> {
        let limit = limit - self.origin.unwrap_or_default();
        let next_look = self.next_look.min(self.ports.next_due());
        let should_look = self.tracer.run_until(limit.min(next_look))? || self.tracer.now() >= next_look;
        if should_look {
            self.next_look = self.tracer.now() + LOOK_INTERVAL;
        }
        Ok(should_look)
    }
}
