//! The arrivals of a stream of records. Until their batch is due, records are only arithmetic.

use std::collections::VecDeque;
use std::ops::Range;

use rand_chacha::ChaCha8Rng;

use super::values::size_of;
use crate::curve::Curve;
use crate::poisson::{exponential, mean_ns};

/// So many random intervals are drawn in advance, to know when a batch will be full.
const DRAWN: usize = 256;

/// Records of one size. Their intended times count as evenly spread from the first to the last.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Records {
    pub first: u64,
    pub last: u64,
    pub count: u64,
    pub size: usize,
}

impl Records {
    /// Divides the records into slices of about 50 µs, at most 1000. Each has an intended time and a count.
    pub(super) fn slices(self) -> impl Iterator<Item = (u64, u64)> {
        let width = self.last - self.first;
        let slices = (width / 50_000 + 2).min(self.count).min(1_000);
        let step = width as f64 / slices.saturating_sub(1).max(1) as f64;
        (0..slices).map(move |slice| {
            let count = self.count * (slice + 1) / slices - self.count * slice / slices;
            (self.first + (step * slice as f64).round() as u64, count)
        })
    }
}

/// The rate of a load over time, with its pauses. Times count from the origin.
pub(super) struct Rate {
    pub curve: Curve,
    pub origin: u64,
    /// The size of values, unless a step has its own.
    pub record: u64,
    /// In order. The end of the load is a pause for ever.
    pub pauses: Vec<Range<u64>>,
}

/// A stretch of time with one rate and one size of values.
struct RatePeriod {
    /// Records per ns.
    per_ns: f64,
    size: usize,
    /// Its end, as far as that is known.
    until: u64,
}

impl Rate {
    fn at(&self, time: u64) -> RatePeriod {
        let (step, until) = self.curve.at(self.origin + time);
        let size = size_of(step.record.unwrap_or(self.record));
        match self.pauses.iter().find(|pause| time < pause.end) {
            Some(pause) if pause.start <= time => RatePeriod { per_ns: 0.0, size, until: pause.end },
            next => {
                let next_pause = next.map_or(u64::MAX, |pause| pause.start);
                RatePeriod { per_ns: mean_ns(1, step.rate).recip(), size, until: (until - self.origin).min(next_pause) }
            }
        }
    }

    /// In a closed loop that does not pause: the size of values.
    pub(super) fn closed_size(&self, now: u64) -> Option<usize> {
        let is_paused = self.pauses.last().is_some_and(|pause| pause.contains(&now));
        if self.curve.is_closed() && !is_paused { Some(size_of(self.record)) } else { None }
    }

    /// Pauses or resumes the load from now on.
    pub(super) fn set_paused(&mut self, is_paused: bool, now: u64) {
        match self.pauses.last_mut().filter(|pause| pause.end == u64::MAX) {
            Some(pause) if !is_paused => pause.end = now,
            None if is_paused => self.pauses.push(now..u64::MAX),
            _ => {}
        }
    }
}

/// Whether the open records of a stream fill a batch.
pub(super) enum Filled {
    Full,
    /// They may at this time.
    NotBefore(u64),
}

pub(super) struct Stream {
    /// Its share of the load's rate.
    share: f64,
    /// The time up to which arrivals are decided.
    decided: u64,
    /// How many mean intervals lie between that time and the next arrival.
    ahead: f64,
    /// With random arrivals: the intervals behind the next arrival.
    intervals: Option<VecDeque<f64>>,
    /// The records that have arrived and are in no batch.
    pub open: Records,
}

impl Stream {
    /// Even arrivals begin after `ahead` intervals. With `rng` they are random.
    pub(super) fn new(share: f64, ahead: f64, rng: Option<&mut ChaCha8Rng>) -> Self {
        let intervals = rng.is_some().then(VecDeque::new);
        Self { share, decided: 0, ahead: rng.map_or(ahead, exponential), intervals, open: Records::default() }
    }

    /// Whether any record comes to it. No key may belong to its partition.
    pub(super) fn has_share(&self) -> bool {
        self.share > 0.0
    }

    /// Adds the records that have arrived to the open ones, up to `most` of their size.
    pub(super) fn fill(&mut self, now: u64, rate: &Rate, most: impl Fn(usize) -> u64, rng: &mut ChaCha8Rng) -> Filled {
        loop {
            let RatePeriod { per_ns, size, until } = rate.at(self.decided);
            let room = most(size).saturating_sub(self.open.count);
            if room == 0 || self.open.count > 0 && self.open.size != size {
                return Filled::Full;
            }
            let per_ns = per_ns * self.share;
            let to = until.min(now).max(self.decided);
            if per_ns > 0.0 && self.arrive(to, per_ns, size, room, rng) == room {
                return Filled::Full;
            }
            self.decided = to;
            if to < until {
                let more = if self.open.count == 0 { 0 } else { most(size) - self.open.count - 1 };
                let ahead = self.ahead + self.span_of(more as usize, rng);
                let wait = if per_ns > 0.0 { (ahead / per_ns).ceil() as u64 } else { u64::MAX };
                return Filled::NotBefore(to.saturating_add(wait.max(1)).min(until));
            }
        }
    }

    /// The mean intervals that so many arrivals behind the next one take, or fewer of them.
    fn span_of(&mut self, arrivals: usize, rng: &mut ChaCha8Rng) -> f64 {
        let Some(intervals) = &mut self.intervals else { return arrivals as f64 };
        let arrivals = arrivals.min(DRAWN);
        intervals.extend((intervals.len()..arrivals).map(|_| exponential(rng)));
        intervals.iter().take(arrivals).sum()
    }

    /// Lets at most `room` records arrive up to a time at one rate, and returns their number.
    fn arrive(&mut self, to: u64, per_ns: f64, size: usize, room: u64, rng: &mut ChaCha8Rng) -> u64 {
        let reach = (to - self.decided) as f64 * per_ns;
        let first = self.ahead;
        let mut last = self.ahead;
        let mut count = 0;
        if let Some(intervals) = &mut self.intervals {
            while self.ahead <= reach && count < room {
                last = self.ahead;
                count += 1;
                self.ahead += intervals.pop_front().unwrap_or_else(|| exponential(rng));
            }
        } else if first <= reach {
            count = ((reach - first) as u64 + 1).min(room);
            last = first + (count - 1) as f64;
            self.ahead = first + count as f64;
        }
        let time = |intervals: f64| (self.decided + (intervals / per_ns) as u64).min(to);
        if count > 0 {
            let first = if self.open.count == 0 { time(first) } else { self.open.first };
            self.open = Records { first, last: time(last), count: self.open.count + count, size };
        }
        let decided = if count == room { self.open.last } else { to };
        self.ahead -= (decided - self.decided) as f64 * per_ns;
        self.decided = decided;
        count
    }

    /// The records up to now that are in no batch. Those that are not decided yet count with their mean number.
    pub(super) fn backlog(&self, now: u64, rate: &Rate, rng: &mut ChaCha8Rng, each: &mut dyn FnMut(Records)) {
        let mut rest = Self { intervals: None, open: Records::default(), ..*self };
        let mut records = self.open;
        loop {
            if records.count > 0 {
                each(records);
            }
            if rest.decided >= now {
                return;
            }
            let RatePeriod { per_ns, size, until } = rate.at(rest.decided);
            if per_ns * rest.share > 0.0 {
                rest.arrive(until.min(now), per_ns * rest.share, size, u64::MAX, rng);
            }
            rest.decided = until.min(now);
            records = std::mem::take(&mut rest.open);
        }
    }
}
