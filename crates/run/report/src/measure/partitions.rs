//! How the records of the measured phases are spread over the partitions of their topics.

use std::cmp::Reverse;

use collections::{SortedMap, StableSort};
use history::SendOutcome;
use protocol::TopicPartition;
use serde::{Deserialize, Serialize};

use crate::measure::input::Input;
use crate::measure::latency::{LatencyList, SendLatencies};

/// A report lists at most this many partitions.
const MAX_ROWS: usize = 24;

/// The acknowledged records of one partition whose intended send time is in a measured phase.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct PartitionRow {
    pub partition: String,
    pub records: u64,
    /// The total size of the record values.
    pub bytes: u64,
    /// The records of all partitions of its topic.
    pub topic_records: u64,
    pub topic_partitions: u64,
    /// Whether the partition got more than 150 % of an even share, and more than chance explains.
    pub is_hot: bool,
    pub p99_us: u64,
    /// `None` if the topic has no consumer.
    pub e2e_p99_us: Option<u64>,
}

impl PartitionRow {
    pub(crate) fn topic(&self) -> &str {
        self.partition.rsplit_once('/').map_or("", |(topic, _)| topic)
    }
}

#[derive(Default)]
struct Tally {
    records: u64,
    bytes: u64,
    latency: LatencyList,
    e2e: LatencyList,
}

/// The hot partitions, and then the others with the most records.
pub(super) fn busiest(input: &Input<'_>, arrived: &[u64]) -> Vec<PartitionRow> {
    let history = input.history;
    let mut tallies: SortedMap<&TopicPartition, Tally> =
        history.partitions.iter().map(|partition| (partition, Tally::default())).collect();
    let is_consumed: Vec<bool> = history.loads.iter().map(|load| input.is_consumed(&load.topic)).collect();
    for (send, read_ns) in history.sends.iter().zip(arrived) {
        if matches!(send.outcome, SendOutcome::Ok(_)) && input.is_measured(send.intended_ns) {
            let times = SendLatencies::of(send, is_consumed[usize::from(send.load)].then_some(*read_ns), input.end_ns);
            let tally = tallies.entry(send.partition).or_default();
            tally.records += 1;
            tally.bytes += u64::from(send.size);
            tally.latency.add(times.latency);
            tally.e2e.add(times.e2e);
        }
    }

    // The number of records and of partitions of each topic.
    let mut topics: SortedMap<&str, (u64, u64)> = SortedMap::new();
    for (partition, tally) in &tallies {
        let (records, partitions) = topics.entry(&partition.topic).or_default();
        *records += tally.records;
        *partitions += 1;
    }

    let rows = tallies.into_iter().filter(|(_, tally)| tally.records > 0).map(|(partition, tally)| {
        let (topic_records, topic_partitions) = topics[&*partition.topic];
        let even = topic_records as f64 / topic_partitions as f64;
        let e2e = tally.e2e.summary();
        PartitionRow {
            partition: partition.to_string(),
            records: tally.records,
            bytes: tally.bytes,
            topic_records,
            topic_partitions,
            // With random keys, the standard deviation is at most the square root of the even share.
            is_hot: tally.records as f64 > (1.5 * even).max(even + 5.0 * even.sqrt() + 5.0),
            p99_us: tally.latency.summary().p99_us,
            e2e_p99_us: (e2e.samples > 0).then_some(e2e.p99_us),
        }
    });
    let mut rows: Vec<PartitionRow> = rows.collect();
    rows.stable_sort_by_key(|row| Reverse((row.is_hot, row.records)));
    rows.truncate(MAX_ROWS);
    rows
}
