//! Decides whether a size keeps up with its workload, from the time that it needed for the records of a surge.

use std::time::Duration;

use collections::{SortedMap, SortedSet};
use protocol::run_time::nanos;
use report::measure::{BIN_NS, Bin, OUTAGE_NS};
use report::{StoredMeasured, StoredResult};

use super::surge::{PHASE, Surge};

/// Whether a size kept up with a surge, from best to worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Pace {
    KeepsUp,
    /// The time needed is so close to the length of the surge that chance may explain the difference.
    TooClose,
    /// Some records timed out or expired unread, so not all of the work was done.
    DropsRecords,
    ReadersBehind,
    WritersBehind,
}

/// How long it took to finish the records of a surge.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Elapsed {
    pub time: Duration,
    /// Whether work was left when the run ended, so that the time is a lower bound.
    pub is_lower_bound: bool,
}

impl Elapsed {
    /// The time from the start of the surge, at `from_ns`, to the end of the last measurement interval (bin) with work.
    fn of(measured: &StoredMeasured, from_ns: u64, end_ns: u64, has_work: impl Fn(&Bin) -> bool) -> Self {
        let last_ns = measured.bins.iter().filter(|bin| has_work(bin)).map(|bin| bin.at_ns).max();
        let until_ns = last_ns.map_or(0, |at_ns| at_ns + measured.bin_length_ns(at_ns)).max(from_ns);
        Self { time: Duration::from_nanos(until_ns.min(end_ns) - from_ns), is_lower_bound: until_ns >= end_ns }
    }

    /// The time until a group had consumed everything. The group reads its last records in the bin that follows the
    /// last bin with a lag.
    fn of_group(measured: &StoredMeasured, lag: &SortedMap<u64, u64>, from_ns: u64, end_ns: u64) -> Self {
        let last = lag.iter().rfind(|(_, records)| **records > 0);
        let until_ns = last.map_or(0, |(at_ns, _)| at_ns + measured.bin_length_ns(*at_ns) + BIN_NS).max(from_ns);
        Self { time: Duration::from_nanos(until_ns.min(end_ns) - from_ns), is_lower_bound: until_ns >= end_ns }
    }

    /// The time in words, such as `7.25s` or `more than 9.00s`.
    pub fn show(self) -> String {
        format!("{}{}", if self.is_lower_bound { "more than " } else { "" }, report::duration(nanos(self.time)))
    }
}

/// The result of one surge run.
#[derive(Clone, Copy, Debug)]
pub struct Measurement {
    /// The surge had as many records as the producers normally send in this time.
    pub length: Duration,
    /// The time until all records were produced and consumed.
    pub all: Elapsed,
    /// The time until all records were produced.
    pub writers: Elapsed,
    /// By how much the times may differ with another seed.
    pub margin: Duration,
    /// How much of the measured time may have been waiting instead of work: the latency of the first records, the delay
    /// of the last ones, and the rounding to whole bins.
    pub idle: Duration,
    /// The number of records that timed out or expired unread.
    pub dropped_records: u64,
    /// How often a consumer was removed from its group for exceeding `max.poll.interval.ms`.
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
        let took =
            |has_work: &dyn Fn(&Bin) -> bool| Elapsed::of(&result.measured, window.start_ns, window.end_ns, has_work);

        let mut first_us = 0;
        for of_load in bins.chunk_by(|one, other| one.load == other.load) {
            if let Some(first) = of_load.iter().find(|bin| bin.offered > 0) {
                first_us = first_us.max(first.latency.max_us).max(first.e2e.max_us);
            }
        }

        // A failed send counts as skipped work only if it failed after a long wait, and not in an aborted transaction.
        let mut dropped_records: u64 = delivery.readers.iter().map(|reader| reader.expired).sum();
        for row in result.measured.phases.iter().filter(|row| row.phase == PHASE) {
            let may_abort = surge.writers().all(|load| load.name.value != row.load || load.options.transacts());
            if !may_abort && row.latency.max_us * 1_000 > OUTAGE_NS {
                dropped_records += row.errors();
            }
        }

        // A longer latency of the first records comes from the backlog, and so counts as work.
        let first = Duration::from_micros(first_us).min(length / 4);
        let groups = delivery.lag_by_group(result.measured.groups.iter().flatten());
        let all = match surge.only_group().and_then(|name| groups.get(name)) {
            Some(group) => {
                let both = [took(&writes), Elapsed::of_group(&result.measured, group, window.start_ns, window.end_ns)];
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
            dropped_records,
            evictions: delivery.readers.iter().map(|reader| reader.evictions).sum(),
        })
    }

    /// A size that needs longer than this has fallen behind.
    fn limit(&self) -> Duration {
        self.length + self.margin + self.idle
    }

    /// Whether the size would still be behind if it were faster by the factor `gain`.
    pub(crate) fn stays_behind(&self, gain: f64) -> bool {
        self.all.time > self.limit().mul_f64(gain)
    }

    /// The groups that needed longer than [`Self::limit`] to consume the surge, and the consumers with a final lag.
    pub(crate) fn readers_behind(&self, result: &StoredResult) -> Vec<String> {
        let Some(delivery) = result.usage.as_ref().and_then(|usage| usage.delivery.as_ref()) else { return Vec::new() };
        let mut names =
            SortedSet::from_iter(delivery.readers.iter().filter(|it| it.lag > 0).map(|it| it.reader.clone()));
        if let Some(window) = result.windows.iter().find(|window| window.name == PHASE) {
            for (group, lag) in delivery.lag_by_group(result.measured.groups.iter().flatten()) {
                if Elapsed::of_group(&result.measured, &lag, window.start_ns, window.end_ns).time > self.limit() {
                    names.insert(group.to_owned());
                }
            }
        }
        names.into_iter().collect()
    }

    pub fn pace(&self) -> Pace {
        let is_behind = |took: Elapsed| took.time > self.limit();
        if is_behind(self.writers) {
            Pace::WritersBehind
        } else if is_behind(self.all) {
            Pace::ReadersBehind
        } else if self.dropped_records > 0 {
            Pace::DropsRecords
        } else if self.all.time + self.margin < self.length {
            Pace::KeepsUp
        } else {
            Pace::TooClose
        }
    }

    /// The time needed, in percent of the surge's length.
    pub fn percent(&self) -> f64 {
        (100.0 * self.all.time.div_duration_f64(self.length)).round()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A surge of length 100 s with a margin of 5 s, whose records were consumed after `all_s` and produced after
    /// `writers_s` seconds.
    fn measurement(all_s: u64, writers_s: u64) -> Measurement {
        let took = |seconds| Elapsed { time: Duration::from_secs(seconds), is_lower_bound: false };
        Measurement {
            length: Duration::from_secs(100),
            all: took(all_s),
            writers: took(writers_s),
            margin: Duration::from_secs(5),
            idle: Duration::from_secs(1),
            dropped_records: 0,
            evictions: 0,
        }
    }

    #[test]
    fn a_time_within_the_margin_is_too_close_to_tell() {
        let paces = [70, 94, 95, 101, 106, 107].map(|took| measurement(took, 67).pace());
        use Pace::{KeepsUp, ReadersBehind, TooClose};
        assert_eq!(paces, [KeepsUp, KeepsUp, TooClose, TooClose, TooClose, ReadersBehind]);
        assert_eq!(measurement(120, 119).pace(), Pace::WritersBehind);
    }

    #[test]
    fn a_size_that_drops_records_does_not_keep_up() {
        assert_eq!(Measurement { dropped_records: 1, ..measurement(70, 67) }.pace(), Pace::DropsRecords);
    }
}
