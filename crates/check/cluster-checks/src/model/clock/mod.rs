//! The fault-adjusted clock of a host, by which all checks measure the host's waits (docs/internals/checks.md).
//!
//! The clock is *suspended* while a fault delays the host. For example, a Fetch that may wait for 500 ms is still in
//! time after 2.5 s if the process was paused for 2 s. `wall` tracks wrong wall clocks, which affect timestamps only.
//!
//! A wait has three parts:
//!
//! 1. The host does some work to set a timer.
//! 2. The timer runs by the host's monotonic clock.
//! 3. The host does some work to act on the timer.
//!
//! Every suspension extends parts 1 and 3. Only long suspensions extend part 2, so that a disk which is always busy
//! with short operations does not stretch a timeout.

pub(crate) mod monotonic;
pub(crate) mod suspensions;
#[cfg(test)]
mod tests;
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

use crate::defaults;
use crate::event::{Stamped, StampedFact};
use crate::model::clock::suspensions::{Cause, SuspendedTime, Suspensions};

pub use crate::model::clock::monotonic::MonotonicClock;

/// The resolution of timeouts: a timeout may end this much too early.
pub(crate) const TIMER_STEP: Duration = Duration::from_millis(1);

/// How long an undisturbed process may take to act. This allows for a few disk operations and task switches.
pub const SLACK: Duration = Duration::from_millis(50);

/// How long a process may wait before it retries a failed write.
pub(crate) const RETRY_DELAY: Duration = Duration::from_secs(1);

/// An event at which a wait starts over, such as a process start.
#[derive(Clone, Copy)]
pub struct Restart {
    pub at: Time,
    /// The event in words, for the evidence of a violation.
    pub why: &'static str,
}

/// The last events that restart the waits for one replica.
#[derive(Default)]
struct ReplicaRestarts {
    /// When the replica last became the leader, or got its first role after its log was opened. Requests wait for both.
    ready_at: Option<Time>,
    /// When the replica's log last rejected a write of its coordinator.
    refused_at: Option<Time>,
}

/// The fault-adjusted clock of one host.
#[derive(Default)]
pub struct AdjustedClock {
    pub monotonic: MonotonicClock,
    /// The suspensions that delay the host's work.
    all_suspensions: Suspensions,
    /// The suspensions that also delay a timer: pauses, disk stalls, and single operations that take at least
    /// [`SLACK`].
    long_suspensions: Suspensions,
    /// When the host's process last started.
    started_at: Time,
    /// The number of active faults that keep the disk full.
    disk_full_faults: u32,
    /// When a disk operation last failed, or the disk stopped being full.
    failed_at: Option<Time>,
    partitions: SortedMap<TopicPartition, ReplicaRestarts>,
}

/// The latest time at which a wait must be over. Its `Display` output explains the restarts and suspensions.
#[derive(Clone, Copy)]
pub struct Deadline {
    /// The deadline, including [`SLACK`]. It is `Time::NEVER` if a suspension that has not ended yet began before it.
    pub at: Time,
    restart: Option<Restart>,
    suspended: SuspendedTime,
}

impl fmt::Display for Deadline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(Restart { at, why }) = self.restart {
            write!(f, "restarted at {} after {why}, then ", Seconds(at.0))?;
        }
        write!(f, "{}, and expired at {}", self.suspended, Seconds(self.at.0))
    }
}

impl AdjustedClock {
    /// The deadline of a wait that began at `since` and may take `bound`. The wait starts over at a process start,
    /// after a disk error, and at each of `extra_restarts`.
    pub fn deadline(
        &self,
        since: Time,
        bound: Duration,
        extra_restarts: impl IntoIterator<Item = Restart>,
    ) -> Deadline {
        let started = Restart { at: self.started_at, why: "a process start" };
        let failed = Restart { at: self.disk_retry_until(), why: "a disk error" };
        let last = extra_restarts.into_iter().chain([started, failed]).max_by_key(|restart| restart.at);
        let restart = last.filter(|restart| restart.at > since);

        let true_clock = MonotonicClock::default();
        let mut suspended = SuspendedTime::default();
        let began_at = restart.map_or(since, |restart| restart.at);
        let timer = self.monotonic.true_time_after(began_at, bound) - began_at;

        // Part 1: the work that sets the timer.
        let mut at = self.all_suspensions.time_after(began_at, SLACK, &true_clock, &mut suspended);
        // Part 2: the timer.
        if timer > SLACK && at != Time::NEVER {
            // Parts 1 and 3 get only one slack between them, so the time of part 1 counts towards the bound.
            let elapsed = self.monotonic.reading_at(at) - self.monotonic.reading_at(at - SLACK);
            at = self.long_suspensions.time_after(at, bound.saturating_sub(elapsed), &self.monotonic, &mut suspended);
        }
        // Part 3: the work that acts on the timer.
        at = self.all_suspensions.time_after(at, timer.min(SLACK), &true_clock, &mut suspended);

        // Work takes no less time on a host whose clock runs fast.
        Deadline { at: at.max(since + bound + SLACK), restart, suspended }
    }

    /// Whether `at` is within the deadline of a wait that began at `since` and has no extra restarts.
    pub(crate) fn is_in_time(&self, at: Time, since: Time, bound: Duration) -> bool {
        at <= since + bound + SLACK || at <= self.deadline(since, bound, None).at
    }

    /// The last event that restarted the waits for this partition.
    pub(crate) fn last_restart_of(&self, partition: &TopicPartition) -> Option<Restart> {
        let restarts = self.partitions.get(partition)?;
        match restarts.refused_at.map(|at| self.retry_after(at)) {
            Some(at) if Some(at) > restarts.ready_at => Some(Restart { at, why: "a rejected write" }),
            _ => Some(Restart { at: restarts.ready_at?, why: "a replica role change" }),
        }
    }

    /// Whether a timer that was set at `since` or later may have expired by `at`. Only a fast clock makes a timer
    /// expire early; suspensions do not.
    pub(crate) fn may_have_elapsed(&self, since: Time, timeout: Duration, at: Time) -> bool {
        (at - since).max(self.monotonic.reading_at(at) - self.monotonic.reading_at(since)) >= timeout
    }

    /// The latest time at which the host completes a task that began at `since` and needs `work` outside suspensions.
    pub fn latest_completion(&self, since: Time, work: Duration) -> Time {
        self.all_suspensions.time_after(since, work, &MonotonicClock::default(), &mut SuspendedTime::default())
    }

    /// The earliest time at which the host may have made a decision that it reports at `reported_at`, if deciding and
    /// reporting need `work` outside suspensions.
    pub(crate) fn earliest_decision(&self, reported_at: Time, work: Duration) -> Time {
        self.all_suspensions.time_before(reported_at, work)
    }

    pub const fn is_disk_full(&self) -> bool {
        self.disk_full_faults > 0
    }

    /// Until when the process may still be waiting to retry a failed disk operation; 0 if none has failed.
    pub(crate) fn disk_retry_until(&self) -> Time {
        if self.is_disk_full() { Time::NEVER } else { self.failed_at.map_or(Time::ZERO, |at| self.retry_after(at)) }
    }

    fn retry_after(&self, refused_at: Time) -> Time {
        self.long_suspensions.time_after(refused_at, RETRY_DELAY, &self.monotonic, &mut SuspendedTime::default())
    }

    fn record_disk_error(&mut self, now: Time) {
        self.failed_at = Some(now);
        self.all_suspensions.add(now, now + RETRY_DELAY, Cause::DiskError);
    }

    fn record_hindrance(&mut self, by: Hindrance, begins: bool, now: Time) {
        let cause = match by {
            Hindrance::Standstill => Cause::Pause,
            Hindrance::DiskStall => Cause::DiskStall,
            Hindrance::FullDisk => {
                self.disk_full_faults =
                    if begins { self.disk_full_faults + 1 } else { self.disk_full_faults.saturating_sub(1) };
                self.all_suspensions.begin_or_end(begins, now, Cause::DiskError);
                return self.record_disk_error(now);
            }
            _ => return,
        };
        // After a pause or stall, the process may only now learn of a disk error, and then waits before its retry.
        let has_failed = !begins && self.disk_retry_until() > now;
        self.all_suspensions.begin_or_end(begins, now, cause);
        self.long_suspensions.begin_or_end(begins, now, cause);
        if has_failed {
            self.record_disk_error(now);
        }
    }

    fn record_work(&mut self, from: Time, until: Time, cause: Cause) {
        self.all_suspensions.add(from, until, cause);
        if until - from >= SLACK {
            self.long_suspensions.add(from, until, cause);
        }
    }
}

/// The fault-adjusted clocks of all hosts.
#[derive(Default)]
pub struct AdjustedClocks {
    by_host: SortedMap<Arc<str>, AdjustedClock>,
    /// The clock of every host to which nothing has happened yet.
    undisturbed: AdjustedClock,
}

impl AdjustedClocks {
    pub(crate) fn for_host(&self, host: &str) -> &AdjustedClock {
        self.by_host.get(host).unwrap_or(&self.undisturbed)
    }

    fn of_mut(&mut self, host: &Arc<str>) -> &mut AdjustedClock {
        defaults::get_or_default(&mut self.by_host, host)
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
            Observation::DiskFault { error: true, .. } => self.of_mut(host).record_disk_error(event.at()),
            Observation::ReplicaRole { partition, role, .. } => {
                let restarts = defaults::get_or_default(&mut self.of_mut(host).partitions, partition);
                if *role == ReplicaRole::Leader || restarts.ready_at.is_none() {
                    restarts.ready_at = Some(event.at());
                }
            }
            _ => {}
        }
    }

    pub fn observe_fact(&mut self, fact: &StampedFact) {
        let host = &fact.host;
        match &fact.what {
            Fact::Hindered { by, begins } => self.of_mut(host).record_hindrance(*by, *begins, fact.at()),
            Fact::Busy { from, until, is_disk } => {
                self.of_mut(host).record_work(*from, *until, if *is_disk { Cause::DiskWork } else { Cause::BusyCores });
            }
            Fact::TimersSet { drift_ppm } => self.of_mut(host).monotonic.set_drift(fact.at(), *drift_ppm),
            Fact::Coordinator { partition, step: CoordinatorStep::Refused(_) | CoordinatorStep::TooLarge, .. } => {
                defaults::get_or_default(&mut self.of_mut(host).partitions, partition).refused_at = Some(fact.at());
            }
            _ => {}
        }
    }
}
