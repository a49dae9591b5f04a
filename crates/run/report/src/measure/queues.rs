//! Counts the deliveries to a share group, and how its members acknowledged them.

use history::{QueueAct, QueueCount};
use protocol::run_time::Time;
use serde::{Deserialize, Serialize};

use crate::measure::consumption::Reader;
use crate::measure::input::Input;

/// The deliveries of one topic to one share group, up to the end of the workloads.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct QueueRow {
    /// How often a poll returned a record.
    pub deliveries: u64,
    /// The deliveries with a delivery count above 1.
    pub redelivered: u64,
    pub accepted: u64,
    pub released: u64,
    pub rejected: u64,
    pub ignored: u64,
    /// The accepts, releases and rejects that were refused or got no response.
    pub unacknowledged: u64,
    /// For each bin: its beginning in ns, and the lag at its end.
    pub lag: Vec<(u64, u64)>,
    /// Whether the coordinator reported no lag at the end of the run. `None` if the run was stopped before.
    pub is_drained: Option<bool>,
}

impl QueueRow {
    pub(super) fn of(reader: &Reader, input: &Input<'_>) -> Self {
        let sum = |what| counts(reader, input, what).map(|count| u64::from(count.times)).sum::<u64>();
        let drain = input.history.queues.drains.iter().find(|drain| drain.group == reader.name);
        Self {
            deliveries: sum(QueueAct::Delivered) + sum(QueueAct::Redelivered),
            redelivered: sum(QueueAct::Redelivered),
            accepted: sum(QueueAct::Accepted),
            released: sum(QueueAct::Released),
            rejected: sum(QueueAct::Rejected),
            ignored: sum(QueueAct::Ignored),
            unacknowledged: sum(QueueAct::NotAcknowledged),
            lag: (0..input.bins()).map(|bin| (input.bin_start_ns(bin), reader.lag_in(bin))).collect(),
            is_drained: drain.map(|drain| drain.is_empty),
        }
    }

    pub fn lag_max(&self) -> u64 {
        self.lag.iter().map(|(_, records)| *records).max().unwrap_or(0)
    }
}

fn counts(reader: &Reader, input: &Input<'_>, what: QueueAct) -> impl Iterator<Item = QueueCount> {
    let until_end = input.history.queues.counts.iter().filter(|count| count.at_ns <= input.end_ns);
    until_end.filter(move |count| count.what == what && reader.loads.contains(&count.load.into())).copied()
}

/// The time of each occurrence of `what` in this share group.
pub(super) fn instants(reader: &Reader, input: &Input<'_>, what: QueueAct) -> Vec<Time> {
    counts(reader, input, what).flat_map(|count| std::iter::repeat_n(Time(count.at_ns), count.times as usize)).collect()
}
