//! What a tally counts by time. It is all that grows with the length of a run, so a watch takes it out in pieces, keeps
//! those on a disk, and gives their sum back in the end. Times count from the origin.

use collections::SortedMap;
use history::counts::{BIN_NS, BinCounts, Counts, Histogram, slot};
use protocol::run_time::SECOND;
use serde::{Deserialize, Serialize};

/// The fields have the meaning of those of [`Counts`]. Each map has only the bins or seconds with a count.
#[derive(Default, Serialize, Deserialize)]
pub struct Series {
    /// By load that writes.
    pub(super) loads: Vec<LoadSeries>,
    pub(super) busiest: SortedMap<usize, u64>,
    /// In order of time.
    pub(super) lags: Vec<LagSample>,
    /// Only in a piece. By the index of the log.
    pub(super) gaps: Vec<LogGaps>,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct LoadSeries {
    pub bins: SortedMap<usize, BinCounts>,
    pub latency: SortedMap<usize, Histogram<2>>,
    pub e2e: SortedMap<usize, Histogram<2>>,
    pub refused: SortedMap<i16, SortedMap<usize, u64>>,
    /// By reader: the records of each bin that have an end-to-end latency.
    pub arrivals: SortedMap<usize, SortedMap<usize, u64>>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct LagSample {
    /// It stands for the bins before this one that have no earlier sample.
    pub bins: usize,
    /// By reader.
    pub lags: Vec<u64>,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct LogGaps {
    pub of_writers: Vec<(u64, u64)>,
    /// In the order of the log's readers.
    pub of_readers: Vec<Vec<(u64, u64)>>,
}

pub(super) const fn bin_of(time: u64) -> usize {
    (time / BIN_NS) as usize
}

pub(super) const fn second_of(time: u64) -> usize {
    (time / SECOND) as usize
}

impl Series {
    pub(super) fn of(&mut self, load: usize) -> &mut LoadSeries {
        slot(&mut self.loads, load)
    }

    pub(super) fn note_busy(&mut self, bin: usize, percent: u64) {
        let busiest = self.busiest.entry(bin).or_default();
        *busiest = percent.max(*busiest);
    }

    /// Adds a later piece.
    pub fn append(&mut self, later: Self) {
        for (index, load) in later.loads.into_iter().enumerate() {
            self.of(index).append(load);
        }
        for (bin, percent) in later.busiest {
            self.note_busy(bin, percent);
        }
        self.lags.extend(later.lags);
        for (log, gaps) in later.gaps.into_iter().enumerate() {
            let own = slot(&mut self.gaps, log);
            own.of_writers.extend(gaps.of_writers);
            for (reader, stalls) in gaps.of_readers.into_iter().enumerate() {
                slot(&mut own.of_readers, reader).extend(stalls);
            }
        }
    }

    /// Moves everything but the arrivals and the gaps to the counts.
    pub(super) fn move_to(&mut self, counts: &mut Counts) {
        for (own, load) in self.loads.iter_mut().zip(&mut counts.loads) {
            for (bin, counted) in std::mem::take(&mut own.bins) {
                slot(&mut load.bins, bin).add(&counted);
            }
            for (seconds, all) in [(&mut own.latency, &mut load.latency), (&mut own.e2e, &mut load.e2e)] {
                for (second, histogram) in std::mem::take(seconds) {
                    slot(all, second).absorb(histogram);
                }
            }
            for (code, by_bin) in std::mem::take(&mut own.refused) {
                add_by_bin(load.refused.entry(code).or_default(), &by_bin);
            }
        }
        add_by_bin(&mut counts.busiest, &std::mem::take(&mut self.busiest));
        for sample in std::mem::take(&mut self.lags) {
            for (reader, lag) in counts.readers.iter_mut().zip(sample.lags) {
                reader.lag_by_bin.resize(sample.bins.max(reader.lag_by_bin.len()), lag);
            }
        }
    }
}

impl LoadSeries {
    fn append(&mut self, later: Self) {
        for (bin, counted) in later.bins {
            self.bins.entry(bin).or_default().add(&counted);
        }
        for (own, seconds) in [(&mut self.latency, later.latency), (&mut self.e2e, later.e2e)] {
            for (second, histogram) in seconds {
                own.entry(second).or_default().absorb(histogram);
            }
        }
        add_nested(&mut self.refused, later.refused);
        add_nested(&mut self.arrivals, later.arrivals);
    }
}

pub(super) fn add_by_bin(all: &mut Vec<u64>, by_bin: &SortedMap<usize, u64>) {
    for (bin, count) in by_bin {
        *slot(all, *bin) += count;
    }
}

fn add_nested<K: Ord>(own: &mut SortedMap<K, SortedMap<usize, u64>>, others: SortedMap<K, SortedMap<usize, u64>>) {
    for (key, by_bin) in others {
        let own = own.entry(key).or_default();
        for (bin, count) in by_bin {
            *own.entry(bin).or_default() += count;
        }
    }
}
