//! What the load generator has counted, in place of a history of single records (docs/guides/benchmarks.md).
//!
//! All times count from [`Counts::origin_ns`]. The counts of the shards of one scenario can be added.

mod histogram;
#[cfg(test)]
mod tests;

use collections::{SortedMap, StableSort};
use protocol::TopicPartition;
use serde::{Deserialize, Serialize};

pub use histogram::Histogram;
pub use protocol::run_time::SECOND as SECOND_NS;

/// The length of a bin.
pub const BIN_NS: u64 = 250_000_000;
pub const BINS_IN_SECOND: usize = (SECOND_NS / BIN_NS) as usize;

/// A longer gap is an outage. A shorter one may be the time that a response takes.
pub const OUTAGE_NS: u64 = 500_000_000;

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Counts {
    /// When the loads began, on the clock of the run.
    pub origin_ns: u64,
    /// When they ended.
    pub end_ns: u64,
    /// The loads that write.
    pub loads: Vec<LoadCounts>,
    pub readers: Vec<ReaderCounts>,
    /// In order of time.
    pub spans: Vec<Span>,
    /// Of each partition that was written to.
    pub gaps: Vec<PartitionGaps>,
    /// Acknowledged records that are not there at the end, even if no guarantee covers them.
    pub lost: u64,
    /// The CPU time of the generator's threads until the loads ended; 0 if it is not known.
    pub cpu_ns: u64,
    /// By bin: the share of a core that the busiest thread of writers took, in percent.
    pub busiest: Vec<u64>,
}

/// A phase, or a step of a ramp.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Span {
    pub phase: String,
    pub start_ns: u64,
    /// The rate of a step of a ramp.
    pub rate_per_s: Option<f64>,
    /// Whether producers sent whenever their buffers had room, and not by a schedule.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_closed: bool,
    /// Of a step that ran to its end.
    pub step: Option<Step>,
    /// By load.
    pub loads: Vec<SpanCounts>,
}

/// The loads that follow a ramp, as they were when a step ended.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Step {
    pub end_ns: u64,
    /// Of all records that were intended in the step. Those without an outcome count with their age.
    pub latency: Histogram,
    pub lateness: Histogram,
    /// Acknowledgements that came in the step, and the bytes of their values.
    pub acked: u64,
    pub acked_bytes: u64,
}

/// The records of one load that were intended in one span.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct SpanCounts {
    pub acked: u64,
    pub failed: u64,
    pub unknown: u64,
    /// Acknowledgements that came in the span, whenever their records were intended, and the bytes of their values.
    pub acked_within: u64,
    pub bytes_within: u64,
    /// Those of them whose records had waited for more than 500 ms when the span began.
    pub backlog: u64,
    /// From the intended send to the outcome, with a sample for each record. The censored ones are unresolved.
    pub latency: Histogram,
    /// From the first request to the outcome.
    pub service: Histogram,
    /// From when a batch was due and had room until the generator made it.
    pub lateness: Histogram,
    /// By reader: from the intended send to the arrival.
    pub e2e: Vec<Histogram>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct LoadCounts {
    pub name: String,
    pub topic: String,
    pub bins: Vec<BinCounts>,
    /// By the second of the intended send: the time to the outcome.
    pub latency: Vec<Histogram<2>>,
    /// The same for the arrivals at all readers.
    pub e2e: Vec<Histogram<2>>,
    /// By error code, and by the bin of the intended send: the records that certainly failed with that code.
    #[serde(default)]
    pub refused: SortedMap<i16, Vec<u64>>,
    /// With acks=0, after a read-back: its records that were found, or that lie below the start of their log.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub in_logs: Option<u64>,
}

/// One load in one bin.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct BinCounts {
    /// Records that were intended in the bin, how many of them were never acknowledged, and their longest latency.
    pub offered: u64,
    pub unacked: u64,
    pub slowest_ns: u64,
    /// The other counts are of what happened in the bin.
    pub sent: u64,
    pub ended: u64,
    pub acked: u64,
    pub bytes: u64,
    pub errors: u64,
    /// Arrivals at all readers together.
    pub consumed: u64,
}

/// A group, or a load without a group, with one topic.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ReaderCounts {
    pub name: String,
    pub topic: String,
    pub is_group: bool,
    /// The acknowledged records of the topic when the loads ended, and how many of them were still to be read.
    pub acked: u64,
    pub lag: u64,
    /// The records that it has got, acknowledged or not.
    pub read: u64,
    pub repeated: u64,
    /// By span: the records that had left their log when the reader came to them.
    pub expired: Vec<u64>,
    /// At the end of each bin.
    pub lag_by_bin: Vec<u64>,
    /// The times in which records of a partition waited, and it read none of them.
    pub stalls: Vec<PartitionGaps>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct PartitionGaps {
    pub topic: String,
    pub partition: i32,
    /// Times without progress in which a record waited, in order: all that are longer than a bin, and the
    /// longest of each second.
    pub gaps: Vec<(u64, u64)>,
}

/// An item of a list that grows as needed.
pub fn slot<T: Default>(list: &mut Vec<T>, index: usize) -> &mut T {
    if list.len() <= index {
        list.resize_with(index + 1, T::default);
    }
    &mut list[index]
}

fn add_each<T: Default>(own: &mut Vec<T>, others: &[T], add: impl Fn(&mut T, &T)) {
    for (index, other) in others.iter().enumerate() {
        add(slot(own, index), other);
    }
}

impl Counts {
    /// Adds another shard of the same scenario. The gaps of a partition that both have are united.
    pub fn add(&mut self, other: &Self) {
        if self.loads.is_empty() && self.spans.is_empty() {
            *self = other.clone();
            return;
        }
        self.end_ns = self.end_ns.max(other.end_ns);
        self.lost += other.lost;
        self.cpu_ns += other.cpu_ns;
        add_each(&mut self.busiest, &other.busiest, |own, other| *own = (*own).max(*other));
        for (own, other) in self.loads.iter_mut().zip(&other.loads) {
            own.add(other);
        }
        for (own, other) in self.readers.iter_mut().zip(&other.readers) {
            own.add(other);
        }
        self.add_spans(&other.spans);
        for other in &other.gaps {
            match self.gaps.iter_mut().find(|own| own.partition == other.partition && own.topic == other.topic) {
                Some(own) => own.unite(&other.gaps),
                None => self.gaps.push(other.clone()),
            }
        }
    }

    /// Shards may have ended a ramp at different steps. A step that one of them lacks counts only for its phase.
    fn add_spans(&mut self, others: &[Span]) {
        let mut own = std::mem::take(&mut self.spans).into_iter().peekable();
        for phase in others.chunk_by(|one, next| one.phase == next.phase) {
            let mut others = phase.iter();
            while let Some(mut span) = own.next_if(|span| span.phase == phase[0].phase) {
                match others.next() {
                    Some(other) => span.add(other),
                    None => span.step = None,
                }
                self.spans.push(span);
            }
            self.spans.extend(others.map(|span| Span { step: None, ..span.clone() }));
        }
        self.spans.extend(own.map(|span| Span { step: None, ..span }));
    }

    /// Renames partitions. The topics of loads and readers get the new name of their partition 0.
    pub fn rename(&mut self, new: &dyn Fn(&TopicPartition) -> TopicPartition) {
        let of_readers = self.readers.iter_mut().map(|reader| &mut reader.topic);
        for topic in self.loads.iter_mut().map(|load| &mut load.topic).chain(of_readers) {
            *topic = new(&TopicPartition::new(topic.as_str(), 0)).topic.to_string();
        }
        for it in self.gaps.iter_mut().chain(self.readers.iter_mut().flat_map(|reader| &mut reader.stalls)) {
            let renamed = new(&it.name());
            it.topic = renamed.topic.to_string();
            it.partition = renamed.partition;
        }
    }

    /// Renames the readers: groups, and loads without a group.
    pub fn rename_readers(&mut self, new: &dyn Fn(&str) -> String) {
        for reader in &mut self.readers {
            reader.name = new(&reader.name);
        }
    }
}

impl Span {
    fn add(&mut self, other: &Self) {
        self.rate_per_s = self.rate_per_s.zip(other.rate_per_s).map(|(own, other)| own + other);
        add_each(&mut self.loads, &other.loads, SpanCounts::add);
        self.step = self.step.take().zip(other.step.as_ref()).map(|(mut own, other)| {
            own.latency.add(&other.latency);
            own.lateness.add(&other.lateness);
            own.acked += other.acked;
            own.acked_bytes += other.acked_bytes;
            own
        });
    }
}

impl SpanCounts {
    pub fn add(&mut self, other: &Self) {
        self.acked += other.acked;
        self.failed += other.failed;
        self.unknown += other.unknown;
        self.acked_within += other.acked_within;
        self.bytes_within += other.bytes_within;
        self.backlog += other.backlog;
        self.latency.add(&other.latency);
        self.service.add(&other.service);
        self.lateness.add(&other.lateness);
        add_each(&mut self.e2e, &other.e2e, Histogram::add);
    }
}

impl LoadCounts {
    /// Adds the records of another load or shard.
    pub fn add(&mut self, other: &Self) {
        add_each(&mut self.latency, &other.latency, Histogram::add);
        add_each(&mut self.e2e, &other.e2e, Histogram::add);
        for (code, by_bin) in &other.refused {
            add_each(self.refused.entry(*code).or_default(), by_bin, |own, other| *own += other);
        }
        if let Some(records) = other.in_logs {
            *self.in_logs.get_or_insert(0) += records;
        }
        add_each(&mut self.bins, &other.bins, BinCounts::add);
    }
}

impl BinCounts {
    /// Adds other records of the same bin.
    pub fn add(&mut self, other: &Self) {
        self.offered += other.offered;
        self.unacked += other.unacked;
        self.slowest_ns = self.slowest_ns.max(other.slowest_ns);
        self.sent += other.sent;
        self.ended += other.ended;
        self.acked += other.acked;
        self.bytes += other.bytes;
        self.errors += other.errors;
        self.consumed += other.consumed;
    }
}

impl ReaderCounts {
    fn add(&mut self, other: &Self) {
        self.acked += other.acked;
        self.lag += other.lag;
        self.read += other.read;
        self.repeated += other.repeated;
        self.stalls.extend_from_slice(&other.stalls);
        add_each(&mut self.expired, &other.expired, |own, other| *own += other);
        add_each(&mut self.lag_by_bin, &other.lag_by_bin, |own, other| *own += other);
    }
}

impl PartitionGaps {
    pub fn new(of: &TopicPartition, gaps: Vec<(u64, u64)>) -> Self {
        Self { topic: of.topic.to_string(), partition: of.partition, gaps }
    }

    pub fn name(&self) -> TopicPartition {
        TopicPartition::new(self.topic.as_str(), self.partition)
    }

    /// Short gaps that overlap would grow into a long one, so of those the longer one stays.
    fn unite(&mut self, others: &[(u64, u64)]) {
        self.gaps.extend(others);
        self.gaps.stable_sort();
        self.gaps.dedup_by(|next, kept| {
            let overlaps = next.0 < kept.1;
            if overlaps && next.1 - next.0 > kept.1 - kept.0 {
                *kept = *next;
            }
            overlaps
        });
    }
}
