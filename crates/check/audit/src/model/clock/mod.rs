//! The fault-adjusted clock of a host, by which all checks measure its waits (docs/internals/checks.md).
//!
//! The clock stops while a fault delays the host. For example, a Fetch that may wait for 500 ms is still in time after
//! 2.5 s if the process was paused for 2 s. `wall` has the errors of wall clocks, which affect timestamps only.
//!
//! A wait has three parts: the host works to set a timer, the timer runs by the host's monotonic clock, and the host
//! works to act on it. Any hindrance holds up the work. Only a long one counts for the timer, so that a disk which is
//! always busy with short operations does not stretch a timeout.

pub(crate) mod stands;
#[cfg(test)]
mod tests;
pub(crate) mod timers;
pub(crate) mod wall;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use collections::SortedMap;
use history::Seconds;
use protocol::TopicPartition;
use protocol::run_time::Time;
use runtime::observation::ReplicaRole;
use runtime::{CoordinatorStep, Fact, Hindrance, Observation};

use crate::event::{Stamped, StampedFact};
use crate::known;
use crate::model::clock::stands::{Cause, Stands, Stood};

pub use crate::model::clock::timers::Timers;

/// The resolution of timeouts: by so much one may end early.
pub const TIMER_STEP: Duration = Duration::from_millis(1);

/// How long a process that nothing hinders may take to act: a few operations of its disk, and turns of its tasks.
pub const SLACK: Duration = Duration::from_millis(50);

/// How long a process may wait before it repeats a write that was refused.
pub const RETRY: Duration = Duration::from_secs(1);

/// An event at which a wait begins again.
#[derive(Clone, Copy)]
pub struct Restart {
    pub at: Time,
    pub why: &'static str,
}

/// What has happened to one replica. Each time is that of the last such event.
#[derive(Default)]
struct Changes {
    /// It began to lead, or got its first role after its log was opened. Requests wait for both.
    ready_at: Option<Time>,
    refused_at: Option<Time>,
}

#[derive(Default)]
pub struct AdjustedClock {
    pub timers: Timers,
    /// All stands.
    hindrances: Stands,
    /// Those that count for a timer: pauses, stalls, and single pieces of work that take [`SLACK`] or more.
    halts: Stands,
    started_at: Time,
    /// How many faults keep the disk full.
    full: u32,
    /// When the disk last refused an operation, or got room again.
    failed_at: Option<Time>,
    partitions: SortedMap<TopicPartition, Changes>,
}

/// When a wait is over at the latest. It prints how the fault-adjusted clock ran until then.
#[derive(Clone, Copy)]
pub struct Deadline {
    /// It includes [`SLACK`]. `Time::NEVER` while the fault-adjusted clock stands before it, with no end in sight.
    pub at: Time,
    restart: Option<Restart>,
    stood: Stood,
}

impl fmt::Display for Deadline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(Restart { at, why }) = self.restart {
            write!(f, "restarted at {} after {why}, then ", Seconds(at.0))?;
        }
        write!(f, "{}, and expired at {}", self.stood, Seconds(self.at.0))
    }
}

impl AdjustedClock {
    /// The deadline of a wait that began at `since` and may take `bound`. `own` has the restarts that concern only
    /// this wait.
    pub fn deadline(&self, since: Time, bound: Duration, own: impl IntoIterator<Item = Restart>) -> Deadline {
        let started = Restart { at: self.started_at, why: "a process start" };
        let failed = Restart { at: self.failing_until(), why: "a disk error" };
        let last = own.into_iter().chain([started, failed]).max_by_key(|restart| restart.at);
        let restart = last.filter(|restart| restart.at > since);
        let true_time = Timers::default();
        let mut stood = Stood::default();
        let began_at = restart.map_or(since, |restart| restart.at);
        let timer = self.timers.after(began_at, bound) - began_at;
        let mut at = self.hindrances.after(began_at, SLACK, &true_time, &mut stood);
        if timer > SLACK && at != Time::NEVER {
            // The two parts of work share the slack, so the first counts towards the bound.
            let first = self.timers.shown(at) - self.timers.shown(at - SLACK);
            at = self.halts.after(at, bound.saturating_sub(first), &self.timers, &mut stood);
        }
        at = self.hindrances.after(at, timer.min(SLACK), &true_time, &mut stood);
        // Work takes no less time on a host whose clock runs fast.
        Deadline { at: at.max(since + bound + SLACK), restart, stood }
    }

    /// Whether the host may act as late as `at` on a wait that no event of its own concerns.
    pub fn is_in_time(&self, at: Time, since: Time, bound: Duration) -> bool {
        at <= since + bound + SLACK || at <= self.deadline(since, bound, None).at
    }

    /// The last event at which the waits for a partition have begun again.
    pub fn restart_of(&self, partition: &TopicPartition) -> Option<Restart> {
        let changes = self.partitions.get(partition)?;
        match changes.refused_at.map(|at| self.retry_after(at)) {
            Some(at) if Some(at) > changes.ready_at => Some(Restart { at, why: "a rejected write" }),
            _ => Some(Restart { at: changes.ready_at?, why: "a replica role change" }),
        }
    }

    /// Whether a timer that was set at `since` or later may have ended by `at`. Stands do not make a timer early.
    pub fn has_passed(&self, since: Time, timeout: Duration, at: Time) -> bool {
        (at - since).max(self.timers.shown(at) - self.timers.shown(since)) >= timeout
    }

    /// When the host has done what it began at `since`, if that may take `work`.
    pub fn done_by(&self, since: Time, work: Duration) -> Time {
        self.hindrances.after(since, work, &Timers::default(), &mut Stood::default())
    }

    /// When the host may have decided what it reports at this time, if the work may take `work`.
    pub fn decided_from(&self, reported_at: Time, work: Duration) -> Time {
        self.hindrances.before(reported_at, work)
    }

    pub const fn is_disk_full(&self) -> bool {
        self.full > 0
    }

    /// Until when the process may not have repeated what its disk has refused; 0 if that never happened.
    pub fn failing_until(&self) -> Time {
        if self.is_disk_full() { Time::NEVER } else { self.failed_at.map_or(Time::ZERO, |at| self.retry_after(at)) }
    }

    fn retry_after(&self, refused_at: Time) -> Time {
        self.halts.after(refused_at, RETRY, &self.timers, &mut Stood::default())
    }

    fn disk_failed(&mut self, now: Time) {
        self.failed_at = Some(now);
        self.hindrances.add(now, now + RETRY, Cause::DiskError);
    }

    fn hindered(&mut self, by: Hindrance, begins: bool, now: Time) {
        let cause = match by {
            Hindrance::Standstill => Cause::Pause,
            Hindrance::DiskStall => Cause::DiskStall,
            Hindrance::FullDisk => {
                self.full = if begins { self.full + 1 } else { self.full.saturating_sub(1) };
                self.hindrances.change(begins, now, Cause::DiskError);
                return self.disk_failed(now);
            }
            _ => return,
        };
        // A process may learn only now what its disk had refused, and then waits for its next attempt.
        let has_failed = !begins && self.failing_until() > now;
        self.hindrances.change(begins, now, cause);
        self.halts.change(begins, now, cause);
        if has_failed {
            self.disk_failed(now);
        }
    }

    fn worked(&mut self, from: Time, until: Time, cause: Cause) {
        self.hindrances.add(from, until, cause);
        if until - from >= SLACK {
            self.halts.add(from, until, cause);
        }
    }
}

/// The fault-adjusted clocks of all hosts.
#[derive(Default)]
pub struct AdjustedClocks {
    by_host: SortedMap<Arc<str>, AdjustedClock>,
    unhindered: AdjustedClock,
}

impl AdjustedClocks {
    pub fn of(&self, host: &str) -> &AdjustedClock {
        self.by_host.get(host).unwrap_or(&self.unhindered)
    }

    fn of_mut(&mut self, host: &Arc<str>) -> &mut AdjustedClock {
        known::of(&mut self.by_host, host)
    }

    pub fn observe(&mut self, event: &Stamped) {
        let host = &event.host;
        match &event.what {
            Observation::ProcessStarted => {
                let clock = self.of_mut(host);
                clock.started_at = event.at();
                clock.partitions.clear();
            }
            Observation::LogRemoved { partition } => _ = self.of_mut(host).partitions.remove(partition),
            Observation::DiskFault { error: true, .. } => self.of_mut(host).disk_failed(event.at()),
            Observation::ReplicaRole { partition, role, .. } => {
                let changes = known::of(&mut self.of_mut(host).partitions, partition);
                if *role == ReplicaRole::Leader || changes.ready_at.is_none() {
                    changes.ready_at = Some(event.at());
                }
            }
            _ => {}
        }
    }

    pub fn observe_fact(&mut self, fact: &StampedFact) {
        let host = &fact.host;
        match &fact.what {
            Fact::Hindered { by, begins } => self.of_mut(host).hindered(*by, *begins, fact.at()),
            Fact::Busy { from, until, is_disk } => {
                self.of_mut(host).worked(*from, *until, if *is_disk { Cause::DiskWork } else { Cause::Cores });
            }
            Fact::TimersSet { drift_ppm } => self.of_mut(host).timers.set(fact.at(), *drift_ppm),
            Fact::Coordinator { partition, step: CoordinatorStep::Refused(_) | CoordinatorStep::TooLarge, .. } => {
                known::of(&mut self.of_mut(host).partitions, partition).refused_at = Some(fact.at());
            }
            _ => {}
        }
    }
}
