//! Metrics about the delivery of records to consumers.

use std::cmp::Reverse;

use collections::{SortedMap, SortedSet};
use history::{ClientId, GroupAct, QueueAct};
use protocol::run_time::Time;
use serde::{Deserialize, Serialize};

use crate::measure::applications::ApplicationRow;
use crate::measure::circumstances::AcksRow;
use crate::measure::commits::CommitProgress;
use crate::measure::consumption::{Reader, RecordOutcome};
use crate::measure::duplicates::DuplicateRow;
use crate::measure::group_sizes::GroupSize;
use crate::measure::input::Input;
use crate::measure::lag_trend::LagTrend;
use crate::measure::latency::Latency;
use crate::measure::partitions::PartitionRow;
use crate::measure::queues::{QueueRow, instants};
use crate::measure::rows::{PhaseRow, is_zero};
use crate::measure::totals::Totals;

/// What became of the records on their way to the consumers, in all phases.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Delivery {
    pub readers: Vec<ReaderRow>,
    /// The hot partitions, then the busiest of the others; at most 24.
    pub partitions: Vec<PartitionRow>,
    pub applications: Vec<ApplicationRow>,
    /// Each change of the number of a group's members.
    pub group_sizes: Vec<GroupSize>,
    /// Empty if the run did not count duplicates.
    pub(crate) duplicates: Vec<DuplicateRow>,
    /// The rows whose lost records add up to the metric `lost`.
    pub(crate) losses: Vec<AcksRow>,
}

impl Delivery {
    /// The readers with the highest lag.
    pub fn slowest_readers(&self, most: usize) -> Vec<&ReaderRow> {
        let mut readers: Vec<&ReaderRow> = self.readers.iter().collect();
        readers.sort_by_cached_key(|row| Reverse(row.lag_by_bin.iter().max().copied()));
        readers.truncate(most);
        readers
    }
}

/// What had become of the acknowledged records of a topic for one reader when the loads ended.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ReaderRow {
    /// A consumer group, a share group, or a load without a group.
    pub reader: String,
    pub topic: String,
    pub acked: u64,
    pub read: u64,
    /// Records that retention or DeleteRecords removed before they were read.
    pub expired: u64,
    /// Records whose topic was deleted before they were read.
    pub deleted: u64,
    /// Records that compaction removed before they were read.
    pub compacted: u64,
    /// Records that the cluster lost before they were read.
    pub lost: u64,
    /// Records that were written below the reader's position, after a truncation or in a recreated topic.
    pub skipped: u64,
    /// Records that `auto.offset.reset=latest` skipped.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub reset: u64,
    /// Records that a share group archived although no member had accepted or rejected them.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub archived: u64,
    /// `None` unless the reader is a share group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queue: Option<QueueRow>,
    /// Records that were still to be read.
    pub lag: u64,
    /// For a group, how often a member got a record that the group had read before.
    pub repeated: u64,
    /// The repeated reads over time, as (start of a bin in ns, count). The load generator does not record them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) repeated_by_bin: Vec<(u64, u64)>,
    /// How often a member left with its partitions, because a poll took longer than `max.poll.interval.ms`.
    pub evictions: u64,
    /// `None` unless the reader is a consumer group. The load generator does not track commits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) commits: Option<CommitProgress>,
    /// A trend for each phase that has traffic, is long enough, and does not pause the consumer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) lag_trends: Vec<LagTrend>,
    /// The time of each repeated read; likewise for the next three fields. The load generator does not record times.
    #[serde(skip)]
    pub(crate) repeated_at: Vec<Time>,
    #[serde(skip)]
    pub(crate) evicted_at: Vec<Time>,
    #[serde(skip)]
    pub(crate) redelivered_at: Vec<Time>,
    #[serde(skip)]
    pub(crate) archived_at: Vec<Time>,
    /// The reader's lag at the end of each bin.
    #[serde(skip)]
    pub lag_by_bin: Vec<u64>,
    /// The latency from the intended send until the reader processed the record, in the worst measured phase and load.
    pub e2e: Latency,
    /// The phase rows that the topic would have if this were its only reader. They have no lag.
    #[serde(skip)]
    pub(crate) phases: Vec<PhaseRow>,
}

impl ReaderRow {
    pub(super) fn of(reader: &Reader, input: &Input<'_>, phases: Vec<PhaseRow>) -> Self {
        let e2e = Totals::of(phases.iter().filter(|row| row.measured)).e2e;
        let mut row = Self { reader: reader.name.clone(), topic: reader.topic.clone(), e2e, phases, ..Self::default() };
        row.lag_by_bin = (0..input.bins()).map(|bin| reader.lag_in(bin)).collect();
        if reader.is_group {
            row.repeated_at = repeated_reads(reader, input);
            row.evicted_at = evictions(reader, input);
        } else if reader.is_queue {
            row.repeated_at = repeated_reads(reader, input);
            row.evicted_at = instants(reader, input, QueueAct::Evicted);
            row.redelivered_at = instants(reader, input, QueueAct::Redelivered);
            row.queue = Some(QueueRow::of(reader, input));
        }
        row.repeated = row.repeated_at.len() as u64;
        row.repeated_by_bin = input.count_by_bin(row.repeated_at.iter());
        row.evictions = row.evicted_at.len() as u64;

        for wait in reader.waits.values().flatten() {
            row.acked += u64::from(wait.outcome != RecordOutcome::BeforeStart);
            match wait.outcome {
                RecordOutcome::Read => row.read += 1,
                RecordOutcome::Waiting => row.lag += 1,
                RecordOutcome::Expired => row.expired += 1,
                RecordOutcome::Deleted => row.deleted += 1,
                RecordOutcome::Compacted => row.compacted += 1,
                RecordOutcome::Lost | RecordOutcome::LostInElection => row.lost += 1,
                RecordOutcome::Skipped => row.skipped += 1,
                RecordOutcome::Reset => row.reset += 1,
                RecordOutcome::Archived => {
                    row.archived += 1;
                    // An archived record counts in the phase in which it was written.
                    row.archived_at.push(Time(wait.acked_ns));
                }
                RecordOutcome::BeforeStart | RecordOutcome::Unexplained => {}
            }
        }
        row
    }

    /// The name of the reader's curve in a chart.
    pub fn label(&self) -> String {
        format!("{} ({})", self.reader, self.topic)
    }

    /// The row of each producing load in each phase, with the end-to-end latency of this reader.
    pub fn phase_rows(&self) -> impl Iterator<Item = &PhaseRow> {
        self.phases.iter()
    }

    /// The time of each repeated read.
    pub fn repeat_times(&self) -> &[Time] {
        &self.repeated_at
    }

    /// The lag trend of this phase, or else the last one of a measured phase.
    pub(crate) fn lag_trend(&self, phase: Option<&str>) -> Option<&LagTrend> {
        self.lag_trends.iter().rfind(|trend| phase.map_or(trend.measured, |phase| phase == trend.phase))
    }

    /// The records that left the lag without being processed, for any reason except compaction.
    pub const fn missed(&self) -> u64 {
        self.acked.saturating_sub(self.read).saturating_sub(self.lag).saturating_sub(self.compacted)
    }

    /// When a member first found no committed offset for a partition that had had one.
    pub fn offsets_gone_ns(&self) -> Option<u64> {
        self.commits.as_ref()?.offsets_gone_ns
    }

    /// When the first record was processed whose commit was overdue at the end.
    pub fn uncommitted_since_ns(&self) -> Option<u64> {
        self.commits.as_ref()?.uncommitted_since_ns
    }

    /// The numbers of records that the reader will never get, each with its reason.
    pub(crate) const fn unread(&self) -> [(u64, &'static str); 7] {
        [
            (self.expired, "expired unread"),
            (self.deleted, "deleted with their topic"),
            (self.compacted, "compacted unread"),
            (self.lost, "lost unread"),
            (self.skipped, "written below the consumer's position"),
            (self.reset, "skipped by auto.offset.reset=latest"),
            (self.archived, "archived unprocessed"),
        ]
    }
}

/// The times at which a group processed a record that it had processed before.
fn repeated_reads(reader: &Reader, input: &Input<'_>) -> Vec<Time> {
    let mut is_read = vec![false; input.history.sends.len()];
    let own = reader.processed(input.history);
    let mut repeats = Vec::new();
    for read in own.filter(|read| read.at_ns <= input.end_ns) {
        if let Some(send) = input.history.index_of(read.value)
            && std::mem::replace(&mut is_read[send], true)
        {
            repeats.push(Time(read.at_ns));
        }
    }
    repeats
}

/// The times at which a member left its group while it still owned partitions.
fn evictions(reader: &Reader, input: &Input<'_>) -> Vec<Time> {
    let mut owned: SortedMap<ClientId, SortedSet<u32>> = SortedMap::new();
    let mut evictions = Vec::new();
    let steps = input.history.groups.iter().take_while(|step| step.at_ns <= input.end_ns);
    for step in steps.filter(|step| reader.loads.contains(&step.load.into())) {
        let owned = owned.entry(step.client_id()).or_default();
        match &step.what {
            GroupAct::Assigned { partitions, .. } => owned.extend(partitions.iter().map(|(partition, _)| partition)),
            GroupAct::Revoked(list) | GroupAct::Lost(list) => {
                for partition in list {
                    owned.remove(partition);
                }
            }
            GroupAct::Started => owned.clear(),
            GroupAct::Left if !owned.is_empty() => {
                owned.clear();
                evictions.push(Time(step.at_ns));
            }
            _ => {}
        }
    }
    evictions
}
