//! The metrics of a running generator since they were last taken. Times count from the origin.

use std::ops::Range;

use history::counts::{Histogram, OUTAGE_NS};
use protocol::TopicPartition;

use super::series::Series;
use super::tally::Tally;

pub struct Interval {
    pub end_ns: u64,
    /// The loads that write.
    pub loads: Vec<LoadMetrics>,
    pub readers: Vec<ReaderLag>,
    /// Those that have ended.
    pub outages: Vec<Outage>,
    /// Those that go on, up to now.
    pub open_outages: Vec<Outage>,
    /// What the generator needs back before its end.
    pub series: Series,
}

/// The records of a load that got their outcome, or arrived at a reader, in the interval.
#[derive(Clone, Default)]
pub struct LoadMetrics {
    pub topic: String,
    pub acked: u64,
    pub errors: u64,
    /// By all readers together.
    pub read: u64,
    pub latency: Histogram<2>,
    pub e2e: Histogram<2>,
}

#[derive(Clone, Default)]
pub struct ReaderLag {
    pub name: String,
    pub topic: String,
    pub records: u64,
}

/// A time in which records waited for a partition, and none was acknowledged.
#[derive(Clone, Debug)]
pub struct Outage {
    pub partition: TopicPartition,
    pub time: Range<u64>,
}

impl Outage {
    pub const fn new(partition: TopicPartition, time: Range<u64>) -> Self {
        Self { partition, time }
    }
}

impl Interval {
    /// Takes the series out of a tally.
    pub(super) fn take(tally: &mut Tally, now: u64) -> Self {
        let mut series = tally.take_series();
        let mut loads = Vec::new();
        for (index, load) in tally.counts.loads.iter().enumerate() {
            let own = series.of(index);
            loads.push(LoadMetrics {
                topic: load.topic.clone(),
                acked: own.bins.values().map(|bin| bin.acked).sum(),
                errors: own.bins.values().map(|bin| bin.errors).sum(),
                read: own.bins.values().map(|bin| bin.consumed).sum(),
                latency: Histogram::sum(own.latency.values()),
                e2e: Histogram::sum(own.e2e.values()),
            });
        }
        let mut readers = Vec::new();
        for (reader, (_, records)) in tally.counts.readers.iter().zip(tally.lags()) {
            readers.push(ReaderLag { name: reader.name.clone(), topic: reader.topic.clone(), records });
        }
        let mut outages = Vec::new();
        let mut open_outages = Vec::new();
        for (index, (log, gaps)) in tally.seen.logs.iter().zip(&series.gaps).enumerate() {
            for (from, to) in gaps.of_writers.iter().filter(|(from, to)| to - from > OUTAGE_NS) {
                outages.push(Outage::new(log.partition.clone(), *from..*to));
            }
            if let Some(since) = tally.waits_since(index).filter(|since| since + OUTAGE_NS < now) {
                open_outages.push(Outage::new(log.partition.clone(), since..now));
            }
        }
        Self { end_ns: now, loads, readers, outages, open_outages, series }
    }
}
