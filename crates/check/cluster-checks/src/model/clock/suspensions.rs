//! The intervals in which a fault-adjusted clock was suspended, and their causes.

use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

use protocol::run_time::Time;

use crate::model::clock::monotonic::MonotonicClock;

/// The maximum number of suspensions that are kept. Older ones are dropped.
pub(super) const MAX_SUSPENSIONS: usize = 8_192;

/// The total length that is assumed for the dropped suspensions within one part of a wait.
const DROPPED_SUSPENSIONS_LENGTH: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Cause {
    Pause,
    DiskStall,
    DiskWork,
    DiskError,
    BusyCores,
    /// The suspension is so old that it was dropped.
    Dropped,
}

const CAUSE_DESCRIPTIONS: [(Cause, &str); 6] = [
    (Cause::Pause, "a process pause"),
    (Cause::DiskStall, "a disk stall"),
    (Cause::DiskWork, "disk I/O"),
    (Cause::DiskError, "a disk error"),
    (Cause::BusyCores, "busy cores"),
    (Cause::Dropped, "older events that are no longer recorded"),
];

/// A bit set of causes.
#[derive(Clone, Copy, Default)]
struct Causes(u8);

impl Causes {
    const fn only(cause: Cause) -> Self {
        Self(1 << cause as u8)
    }
}

/// How long a fault-adjusted clock was suspended during one wait, and why.
#[derive(Clone, Copy, Default)]
pub(super) struct SuspendedTime {
    pub length: Duration,
    causes: Causes,
}

impl SuspendedTime {
    fn add(&mut self, length: Duration, causes: Causes) {
        self.length += length;
        self.causes.0 |= causes.0;
    }
}

impl fmt::Display for SuspendedTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.length.is_zero() {
            return f.write_str("was never suspended");
        }
        write!(f, "was suspended for {}", history::Seconds(protocol::run_time::nanos(self.length)))?;
        let mut separator = " because of ";
        for (cause, words) in CAUSE_DESCRIPTIONS {
            if self.causes.0 & Causes::only(cause).0 != 0 {
                write!(f, "{separator}{words}")?;
                separator = " and ";
            }
        }
        Ok(())
    }
}

struct Suspension {
    from: Time,
    until: Time,
    causes: Causes,
}

#[derive(Default)]
pub(super) struct Suspensions {
    /// The suspensions whose end is known, in time order. Overlapping suspensions are merged.
    ended: VecDeque<Suspension>,
    /// The end of the last suspension that was dropped.
    dropped_until: Time,
    /// The number of suspensions that have begun and whose end is not known yet.
    ongoing: u32,
    /// Since when `ongoing` has been above 0.
    ongoing_since: Time,
}

impl Suspensions {
    /// Adds a suspension whose end is known. It must include the current instant.
    pub fn add(&mut self, from: Time, until: Time, cause: Cause) {
        let mut new = Suspension { from, until, causes: Causes::only(cause) };
        while let Some(last) = self.ended.pop_back_if(|last| last.until >= new.from) {
            new.from = new.from.min(last.from);
            new.until = new.until.max(last.until);
            new.causes.0 |= last.causes.0;
        }

        if self.ended.len() == MAX_SUSPENSIONS
            && let Some(oldest) = self.ended.pop_front()
        {
            self.dropped_until = oldest.until;
        }
        self.ended.push_back(new);
    }

    /// Begins or ends a suspension whose length is not known in advance.
    pub fn begin_or_end(&mut self, begins: bool, now: Time, cause: Cause) {
        if begins {
            if self.ongoing == 0 {
                self.ongoing_since = now;
            }
            self.ongoing += 1;
        } else if self.ongoing > 0 {
            self.ongoing -= 1;
            self.add(self.ongoing_since, now, cause);
        }
    }

    /// The time at which `clock` has run for `length` since `from`, not counting suspensions. Adds the skipped
    /// suspensions to `suspended`. Returns `Time::NEVER` if an ongoing suspension began before that time.
    pub fn time_after(
        &self,
        from: Time,
        length: Duration,
        clock: &MonotonicClock,
        suspended: &mut SuspendedTime,
    ) -> Time {
        if from == Time::NEVER {
            return from;
        }
        let mut at = from;
        if at < self.dropped_until {
            at = self.dropped_until.min(from + DROPPED_SUSPENSIONS_LENGTH);
            suspended.add(at - from, Causes::only(Cause::Dropped));
        }

        let mut ends_at = clock.true_time_after(at, length);
        for suspension in self.ended.range(self.ended.partition_point(|suspension| suspension.until <= at)..) {
            if suspension.from >= ends_at {
                break;
            }
            let stops_at = suspension.from.max(at);
            suspended.add(suspension.until - stops_at, suspension.causes);
            ends_at = clock.true_time_after(suspension.until, clock.reading_at(ends_at) - clock.reading_at(stops_at));
        }
        if self.ongoing > 0 && self.ongoing_since < ends_at { Time::NEVER } else { ends_at }
    }

    /// The time that lies `length` of true time before `until`, not counting suspensions.
    pub fn time_before(&self, until: Time, length: Duration) -> Time {
        let at = if self.ongoing > 0 { until.min(self.ongoing_since) } else { until };
        let mut begins_at = at - length;
        for suspension in self.ended.range(..self.ended.partition_point(|suspension| suspension.from < at)).rev() {
            if suspension.until <= begins_at {
                break;
            }
            begins_at = begins_at - (suspension.until.min(at) - suspension.from);
        }
        if begins_at < self.dropped_until { begins_at - DROPPED_SUSPENSIONS_LENGTH } else { begins_at }
    }

    #[cfg(test)]
    pub fn len(&self) -> usize {
        self.ended.len()
    }
}
