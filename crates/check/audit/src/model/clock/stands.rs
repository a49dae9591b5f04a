//! The times in which a fault-adjusted clock stood, and their causes.

use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

use protocol::run_time::Time;

use crate::model::clock::timers::Timers;

/// The most stands that are kept.
pub(super) const KEPT: usize = 8_192;

/// How long the stands that were dropped are taken to have lasted within one wait.
const FORGOTTEN: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Cause {
    Pause,
    DiskStall,
    DiskWork,
    DiskError,
    Cores,
    Forgotten,
}

const WORDS: [(Cause, &str); 6] = [
    (Cause::Pause, "a process pause"),
    (Cause::DiskStall, "a disk stall"),
    (Cause::DiskWork, "disk I/O"),
    (Cause::DiskError, "a disk error"),
    (Cause::Cores, "busy cores"),
    (Cause::Forgotten, "older events that are no longer recorded"),
];

/// A set of causes.
#[derive(Clone, Copy, Default)]
struct Causes(u8);

impl Causes {
    const fn only(cause: Cause) -> Self {
        Self(1 << cause as u8)
    }
}

/// How long a fault-adjusted clock stood within one wait, and why.
#[derive(Clone, Copy, Default)]
pub(super) struct Stood {
    pub length: Duration,
    causes: Causes,
}

impl Stood {
    fn add(&mut self, length: Duration, causes: Causes) {
        self.length += length;
        self.causes.0 |= causes.0;
    }
}

impl fmt::Display for Stood {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.length.is_zero() {
            return f.write_str("was never suspended");
        }
        write!(f, "was suspended for {}", history::Seconds(protocol::run_time::nanos(self.length)))?;
        let mut separator = " because of ";
        for (cause, words) in WORDS {
            if self.causes.0 & Causes::only(cause).0 != 0 {
                write!(f, "{separator}{words}")?;
                separator = " and ";
            }
        }
        Ok(())
    }
}

struct Stand {
    from: Time,
    until: Time,
    causes: Causes,
}

#[derive(Default)]
pub(super) struct Stands {
    /// Those whose end is known, in order. Stands that overlap are one.
    known: VecDeque<Stand>,
    /// The end of the last one that was dropped.
    forgotten_until: Time,
    /// How many have begun and not ended, and since when there have been such.
    open: u32,
    open_since: Time,
}

impl Stands {
    /// Adds a stand that includes the present instant.
    pub fn add(&mut self, from: Time, until: Time, cause: Cause) {
        let mut new = Stand { from, until, causes: Causes::only(cause) };
        while self.known.back().is_some_and(|last| last.until >= new.from)
            && let Some(last) = self.known.pop_back()
        {
            new.from = new.from.min(last.from);
            new.until = new.until.max(last.until);
            new.causes.0 |= last.causes.0;
        }
        if self.known.len() == KEPT
            && let Some(oldest) = self.known.pop_front()
        {
            self.forgotten_until = oldest.until;
        }
        self.known.push_back(new);
    }

    /// A stand of unknown length begins or ends.
    pub fn change(&mut self, begins: bool, now: Time, cause: Cause) {
        if begins {
            if self.open == 0 {
                self.open_since = now;
            }
            self.open += 1;
        } else if self.open > 0 {
            self.open -= 1;
            self.add(self.open_since, now, cause);
        }
    }

    /// When `clock` has run for `length` outside the stands; `Time::NEVER` if an open one comes before that.
    pub fn after(&self, from: Time, length: Duration, clock: &Timers, stood: &mut Stood) -> Time {
        if from == Time::NEVER {
            return from;
        }
        let mut at = from;
        if at < self.forgotten_until {
            at = self.forgotten_until.min(from + FORGOTTEN);
            stood.add(at - from, Causes::only(Cause::Forgotten));
        }
        let mut ends_at = clock.after(at, length);
        for stand in self.known.range(self.known.partition_point(|stand| stand.until <= at)..) {
            if stand.from >= ends_at {
                break;
            }
            let stops_at = stand.from.max(at);
            stood.add(stand.until - stops_at, stand.causes);
            ends_at = clock.after(stand.until, clock.shown(ends_at) - clock.shown(stops_at));
        }
        if self.open > 0 && self.open_since < ends_at { Time::NEVER } else { ends_at }
    }

    /// The instant from which on `length` of true time has passed outside the stands by `until`.
    pub fn before(&self, until: Time, length: Duration) -> Time {
        let at = if self.open > 0 { until.min(self.open_since) } else { until };
        let mut begins_at = at - length;
        for stand in self.known.range(..self.known.partition_point(|stand| stand.from < at)).rev() {
            if stand.until <= begins_at {
                break;
            }
            begins_at = begins_at - (stand.until.min(at) - stand.from);
        }
        if begins_at < self.forgotten_until { begins_at - FORGOTTEN } else { begins_at }
    }

    #[cfg(test)]
    pub fn len(&self) -> usize {
        self.known.len()
    }
}
