//! A set of times, as periods that do not overlap.

use std::time::Duration;

use collections::StableSort;
use protocol::run_time::Time;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct Period {
    from_ns: u64,
    to_ns: u64,
}

/// Invariant: the periods are in order of time, and a gap lies between any two.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Periods(Vec<Period>);

impl Periods {
    /// Periods should come roughly in order of time, since all later ones are moved.
    pub fn add(&mut self, from: Time, length: Duration) {
        let mut new = Period { from_ns: from.0, to_ns: (from + length).0 };
        let first = self.0.partition_point(|it| it.to_ns < new.from_ns);
        let end = self.0.partition_point(|it| it.from_ns <= new.to_ns);
        for touched in self.0.drain(first..end) {
            new.from_ns = new.from_ns.min(touched.from_ns);
            new.to_ns = new.to_ns.max(touched.to_ns);
        }
        self.0.insert(first, new);
    }

    /// Adds other periods, whose times `own_clock` converts.
    pub(super) fn unite(&mut self, other: &Self, own_clock: &dyn Fn(Time) -> Time) {
        let mut all = std::mem::take(&mut self.0);
        for period in &other.0 {
            all.push(Period { from_ns: own_clock(Time(period.from_ns)).0, to_ns: own_clock(Time(period.to_ns)).0 });
        }
        all.stable_sort_by_key(|period| period.from_ns);
        for period in all {
            self.add(Time(period.from_ns), Time(period.to_ns) - Time(period.from_ns));
        }
    }

    /// How much of a time they cover.
    pub fn within(&self, from: Time, to: Time) -> Duration {
        let mut covered = Duration::ZERO;
        for period in &self.0[self.0.partition_point(|it| it.to_ns <= from.0)..] {
            if period.from_ns >= to.0 {
                break;
            }
            covered += Time(period.to_ns).min(to) - Time(period.from_ns).max(from);
        }
        covered
    }
}
