//! Whether a size keeps up with its load, evaluated by how long it took for the records of a surge.

use std::time::Duration;

use collections::{SortedMap, SortedSet};
use protocol::run_time::nanos;
use report::StoredResult;
use report::measure::{BIN_NS, Bin, OUTAGE_NS};

use super::surge::{PHASE, Surge};

/// From the best to the worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Pace {
    KeepsUp,
    /// The time that it took is too close to the length of the surge.
    TooClose,
    /// Records failed after a wait, or expired unread, so not all work was done.
    Sheds,
    ReadersBehind,
    WritersBehind,
}

/// How long the work on a surge took.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Took {
    pub time: Duration,
    /// Whether work was left when the run ended, so that the time is a lower bound.
    pub is_bound: bool,
}

impl Took {
    /// Until the end of the last bin with work. `bins` are those from the beginning of the surge, at `from_ns`.
    fn of(bins: &[&Bin], from_ns: u64, end_ns: u64, has_work: impl Fn(&Bin) -> bool) -> Self {
        let until_ns = bins.iter().filter(|bin| has_work(bin)).map(|bin| bin.at_ns + BIN_NS).max().unwrap_or(from_ns);
        Self { time: Duration::from_nanos(until_ns.min(end_ns) - from_ns), is_bound: until_ns >= end_ns }
    }

    /// Until a group had read all. It reads the last records in the bin after the last one with a lag.
    fn of_group(lag: &SortedMap<u64, u64>, from_ns: u64, end_ns: u64) -> Self {
        let last = lag.iter().rfind(|(_, records)| **records > 0);
        let until_ns = last.map_or(0, |(at_ns, _)| at_ns + 2 * BIN_NS).max(from_ns);
        Self { time: Duration::from_nanos(until_ns.min(end_ns) - from_ns), is_bound: until_ns >= end_ns }
    }

    /// `7.25s`, or `more than 9.00s`.
    pub fn show(self) -> String {
        format!("{}{}", if self.is_bound { "more than " } else { "" }, report::duration(nanos(self.time)))
    }
}

/// What the run of a surge has shown.
#[derive(Clone, Copy, Debug)]
pub struct Measurement {
    /// The records of this much time were offered.
    pub length: Duration,
    /// Until all were written and read.
    pub all: Took,
    /// Until all were written.
    pub writers: Took,
    /// By how much another seed may differ.
    pub margin: Duration,
    /// So much of the time may be no work: the way of the first records, the wait of the last, and the end of a bin.
    pub idle: Duration,
    /// The records that failed after a wait, or expired unread.
    pub shed: u64,
    pub evictions: u64,
}

impl Measurement {
    /// `None` if the run ended before its surge, or no record of it was acknowledged.
    pub fn of(surge: &Surge, length: Duration, result: &StoredResult) -> Option<Self> {
        let window = result.windows.iter().find(|window| window.name == PHASE)?;
        let delivery = result.usage.as_ref()?.delivery.as_ref()?;
        let bins: Vec<&Bin> = result.measured.bins.iter().filter(|bin| bin.at_ns + BIN_NS > window.start_ns).collect();
        if bins.iter().all(|bin| bin.acked == 0) {
            return None;
        }
        let writes = |bin: &Bin| bin.offered + bin.acked + bin.errors + bin.in_flight > 0;
        let is_writer = |bin: &Bin| surge.writers().any(|load| load.name.value == bin.load);
        let took = |has_work: &dyn Fn(&Bin) -> bool| Took::of(&bins, window.start_ns, window.end_ns, has_work);

        let mut first_us = 0;
        for of_load in bins.chunk_by(|one, other| one.load == other.load) {
            if let Some(first) = of_load.iter().find(|bin| bin.offered > 0) {
                first_us = first_us.max(first.latency.max_us).max(first.e2e.max_us);
            }
        }
        let mut shed: u64 = delivery.readers.iter().map(|reader| reader.expired).sum();
        for row in result.measured.phases.iter().filter(|row| row.phase == PHASE) {
            let may_abort = surge.writers().all(|load| load.name.value != row.load || load.options.transacts());
            if !may_abort && row.latency.max_us * 1_000 > OUTAGE_NS {
                shed += row.errors();
            }
        }
        // First records that wait for this long have waited in a queue.
        let first = Duration::from_micros(first_us).min(length / 4);
        let groups = delivery.lag_by_group(result.measured.groups.iter().flatten());
        let all = match surge.only_group().and_then(|name| groups.get(name)) {
            Some(group) => {
                let both = [took(&writes), Took::of_group(group, window.start_ns, window.end_ns)];
                both.into_iter().max_by_key(|it| it.time)?
            }
            None => took(&|bin| writes(bin) || bin.consumed + bin.lag > 0),
        };
        Some(Self {
            length,
            all,
            writers: took(&|bin| is_writer(bin) && writes(bin)),
            margin: surge.margin(length),
            idle: first + surge.tail + Duration::from_nanos(BIN_NS),
            shed,
            evictions: delivery.readers.iter().map(|reader| reader.evictions).sum(),
        })
    }

    /// The time beyond which a size is behind.
    fn limit(&self) -> Duration {
        self.length + self.margin + self.idle
    }

    /// Whether it would still be behind if it were faster by this factor.
    pub fn stays_behind(&self, gain: f64) -> bool {
        self.all.time > self.limit().mul_f64(gain)
    }

    /// The groups that are behind, and the other readers that had records left in the end.
    pub fn readers_behind(&self, result: &StoredResult) -> Vec<String> {
        let mut names = SortedSet::new();
        if let Some(window) = result.windows.iter().find(|window| window.name == PHASE)
            && let Some(delivery) = result.usage.as_ref().and_then(|usage| usage.delivery.as_ref())
        {
            for (group, lag) in delivery.lag_by_group(result.measured.groups.iter().flatten()) {
                if Took::of_group(&lag, window.start_ns, window.end_ns).time > self.limit() {
                    names.insert(group.to_owned());
                }
            }
        }
        let readers = result.usage.iter().flat_map(|usage| &usage.delivery).flat_map(|delivery| &delivery.readers);
        names.extend(readers.filter(|row| row.lag > 0).map(|row| row.reader.clone()));
        names.into_iter().collect()
    }

    pub fn pace(&self) -> Pace {
        let is_behind = |took: Took| took.time > self.limit();
        if is_behind(self.writers) {
            Pace::WritersBehind
        } else if is_behind(self.all) {
            Pace::ReadersBehind
        } else if self.shed > 0 {
            Pace::Sheds
        } else if self.all.time + self.margin < self.length {
            Pace::KeepsUp
        } else {
            Pace::TooClose
        }
    }

    /// The time that it took, in percent of the length.
    pub fn percent(&self) -> f64 {
        (100.0 * self.all.time.div_duration_f64(self.length)).round()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn measurement(all_s: u64, writers_s: u64) -> Measurement {
        let took = |seconds| Took { time: Duration::from_secs(seconds), is_bound: false };
        Measurement {
            length: Duration::from_secs(100),
            all: took(all_s),
            writers: took(writers_s),
            margin: Duration::from_secs(5),
            idle: Duration::from_secs(1),
            shed: 0,
            evictions: 0,
        }
    }

    #[test]
    fn a_size_is_checked_only_beyond_the_margin() {
        let paces = [70, 94, 95, 101, 106, 107].map(|took| measurement(took, 67).pace());
        use Pace::{KeepsUp, ReadersBehind, TooClose};
        assert_eq!(paces, [KeepsUp, KeepsUp, TooClose, TooClose, TooClose, ReadersBehind]);
        assert_eq!(measurement(120, 119).pace(), Pace::WritersBehind);
    }

    #[test]
    fn a_size_that_sheds_records_does_not_keep_up() {
        assert_eq!(Measurement { shed: 1, ..measurement(70, 67) }.pace(), Pace::Sheds);
    }
}
