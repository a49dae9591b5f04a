//! Checks what a compacted topic keeps.
//!
//! - C-CMP-KEY (`compaction-keeps-last`): the last record of each key remains. Nothing above the high watermark is
//!   compacted, because a record that is truncated later must not have replaced an older record.
//! - C-CMP-TOMB (`tombstones`): a tombstone stays for `delete.retention.ms`, and the deleted key never gets its old
//!   value back.
//!
//! Both guarantees are checked in the records that a consumer reads back at the end of the run. They are also checked
//! in the log on each disk, because every replica compacts its own log. [`records`] parses those logs.
//!
//! An old value comes back only after a long chain of events, which few runs contain. So each disk is also checked for
//! the first step of that chain, before each start and at the end: [`leftovers`] finds replaced records in the clean
//! part of a log, and [`markers`] finds transaction markers that got a delete horizon too early.

pub(crate) mod cleanings;
pub(crate) mod leftovers;
pub(crate) mod markers;
#[cfg(test)]
mod tests;

use collections::SortedMap;
use history::Setup;
use history::topics::named;
use history_checks::Tag;
use history_checks::compaction::{CompactedLog, CompactionChecks, NO_KEY, NO_TOMBSTONE};
use history_checks::{Judgement, Tally, Violation};
use protocol::{NodeId, Offset, TopicPartition};
use runtime::Observation;

use crate::checker::{Checker, Inspection, TallyVisitor};
use crate::checks::storage::compaction::cleanings::CompactionProgress;
use crate::checks::storage::compaction::leftovers::{Leftover, find_leftovers};
use crate::checks::storage::compaction::markers::MarkerScan;
use crate::defaults::{self, OffsetOrZero};
use crate::disk::coordinator_log::read_batch_records;
use crate::disk::parsed::DiskLogs;
use crate::disk::reader::{ReplicaLog, checkpointed};
use crate::disk::records;
use crate::event::{self, Stamped};
use crate::host_disk::HostDisk;
use crate::model::Model;
use crate::run_end::RunEnd;

history_checks::rules! {
    ABOVE_HIGH_WATERMARK = "compaction-keeps-last/above-high-watermark",
        "a log was compacted above the high watermark", tags: [DataLoss];
    MARKER_EXPIRES = "tombstones/marker-expires",
        "compaction set a delete horizon on a transaction marker whose records still exist", tags: [Transaction];
    OLD_VALUE_LEFT = "tombstones/old-value-left", "compaction left an old value of a deleted key in the log",
        tags: [Critical, DataLoss];
    REPLACED_RECORD_LEFT = "compaction-keeps-last/replaced-record-left",
        "compaction kept a record although a later record has the same key";
}

history_checks::reasons! {
    /// Used by `tombstones`. Covers one transaction marker that has a delete horizon although records of its
    /// transaction precede it. The replica must have fetched the marker after a cleaner pass had covered the marker's
    /// offset, either to its current disk or to the disk of its duplicate broker. A cleaner pass by a superseded
    /// process counts once that process leads or owns the node id again. Tested by `cleaner_forgets_between_segments`.
    COPIED_LATE: ByDesign = "marker-copied-late",
        "the transaction marker may have been compacted before the replica fetched it";
}

/// The checkpoint file that holds the first dirty offset of each log.
const CLEANER_CHECKPOINT: &str = "cleaner-offset-checkpoint";

/// The appends of all replicas, by partition and in order of time.
type Appends = SortedMap<TopicPartition, Vec<Append>>;

/// The offsets `from..to`, which the replica on `node` appended.
struct Append {
    from: Offset,
    to: Offset,
    node: NodeId,
    /// The offset below which the logs that this replica may have fetched from were compacted at that time. Reset to
    /// zero when the replica's disk is replaced.
    cleaned: Offset,
}

impl Append {
    /// Whether `node` may have fetched `offset` in this append from a log that was already compacted there.
    fn was_fetched_after_compaction(&self, node: NodeId, offset: Offset) -> bool {
        self.node == node && (self.from..self.to.min(self.cleaned)).contains(&offset)
    }
}

/// The checker of C-CMP-KEY and C-CMP-TOMB.
#[derive(Default)]
pub struct Compaction {
    /// The highest high watermark of any replica.
    committed: SortedMap<TopicPartition, OffsetOrZero>,
    /// The highest log start offset of any replica. The cleaner need not read the keys below that offset.
    log_start_offsets: SortedMap<TopicPartition, OffsetOrZero>,
    cleanings: CompactionProgress,
    /// The log end offset of each replica.
    log_end_offsets: SortedMap<(NodeId, TopicPartition), Offset>,
    appends: Appends,
    /// The results of C-CMP-KEY.
    keeps_last: Tally,
    /// The results of C-CMP-TOMB.
    tombstones: Tally,
}

impl Compaction {
    /// Checks that a cleaner pass that ended at `end` stayed below the high watermark. `own_high_watermark` is one that
    /// no event of a node has shown: that of a superseded process, or the upper bound for another broker.
    fn check_cleaner_pass(
        &mut self,
        event: &Stamped,
        partition: &TopicPartition,
        end: Offset,
        own_high_watermark: Offset,
    ) {
        self.keeps_last.checked += 1;
        let committed = defaults::get_or_default(&mut self.committed, partition).0.max(own_high_watermark);
        if end > committed {
            self.keeps_last.record_violation(|| {
                Violation::of(ABOVE_HIGH_WATERMARK)
                    .with("log", format!("{partition} on {}, below {}", event.host, end.0))
                    .with("committed", format!("below {}", committed.0))
                    .at(event)
            });
        }
    }

    /// Forgets what a node had fetched when its disk is replaced. The exception is the disk of a duplicate broker or
    /// its original, which may be a copy that still has the fetched batches.
    fn forget_replaced_disk(&mut self, model: &Model, event: &Stamped) {
        self.log_end_offsets.retain(|(node, _), _| *node != event.node);
        if model.takeovers.would_take_over(event) {
            return;
        }
        for append in self.appends.values_mut().flatten() {
            if append.node == event.node {
                append.cleaned = Offset::ZERO;
            }
        }
    }

    fn raise_high_watermark(&mut self, partition: &TopicPartition, end: Offset) {
        let committed = defaults::get_or_default(&mut self.committed, partition);
        *committed = (*committed).max(OffsetOrZero(end));
    }

    /// Checks the final read-back and the logs on all running brokers' disks.
    fn check_at_end(&mut self, model: &Model, run: &RunEnd) {
        if run.setup.compacted.is_empty() {
            return;
        }

        let disks = || run.disks.iter().filter(|disk| !model.is_down(disk.node));
        let black_box = run.black_box();
        let mut judge = CompactionChecks::new(&black_box, &mut self.keeps_last, &mut self.tombstones);
        judge.check_read_back();
        for disk in disks() {
            for log in compacted_logs(&model.parsed_disks.get_or_parse(disk, &run.setup, model.is_outside), &run.setup)
            {
                // A replica that lags may not have the later record of a key yet.
                let read = run.read_back.partitions.get(&log.partition).filter(|read| log.end >= read.end);
                let Some(read) = read else { continue };
                let records = records::send_ids_by_offset(log, &disk.files);
                let partition = &log.partition;
                let source = format!("the disk of {}", disk.host);
                let start = read.start.max(log.first);
                judge.check_log(&CompactedLog { partition, source, start, records });
            }
        }

        for disk in disks() {
            self.check_clean_parts(model, disk);
        }
    }

    /// Whether the replica on `disk` may have fetched `offset` from a log that was already compacted there.
    fn was_fetched_after_compaction(&self, disk: &HostDisk, partition: &TopicPartition, offset: Offset) -> bool {
        self.appends
            .get(partition)
            .into_iter()
            .flatten()
            .any(|append| append.was_fetched_after_compaction(disk.node, offset))
    }

    /// Checks the clean part of each compacted log on `disk` for replaced records and for markers that expire too
    /// early.
    fn check_clean_parts(&mut self, model: &Model, disk: &HostDisk) {
        let cleaned = checkpointed(&disk.files, CLEANER_CHECKPOINT);
        if cleaned.is_empty() || disk.damage.iter().any(|damage| damage.path.starts_with(CLEANER_CHECKPOINT)) {
            return;
        }

        for log in compacted_logs(&model.parsed_disks.get_or_parse(disk, &model.setup, model.is_outside), &model.setup)
        {
            let Some(end) = cleaned.get(&named(&log.partition)) else { continue };
            let mut records = Vec::new();
            let mut markers = MarkerScan::default();
            let start = defaults::get_or_default(&mut self.log_start_offsets, &log.partition).0;
            for (batch, bytes) in log.contents(&disk.files) {
                read_batch_records(&records::decompress_batch(&bytes), &mut records);
                if batch.base >= start {
                    markers.add_batch(batch.base, &bytes);
                }
            }

            for offset in markers.expiring {
                let is_copied = self.was_fetched_after_compaction(disk, &log.partition, offset);
                self.tombstones.count_violation(is_copied.then_some(COPIED_LATE), || Violation {
                    partition: Some(log.partition.clone()),
                    ..Violation::of(MARKER_EXPIRES)
                        .about_offsets([offset])
                        .tagged(Tag::Transaction)
                        .with("marker", format!("{} offset {offset} on the disk of {}", log.partition, disk.host))
                });
            }

            self.keeps_last.checked += 1;
            for Leftover { offset, later, is_deleted } in find_leftovers(&records, start.0..end.0) {
                let (tally, violation) = if is_deleted {
                    (&mut self.tombstones, Violation::of(OLD_VALUE_LEFT))
                } else {
                    (&mut self.keeps_last, Violation::of(REPLACED_RECORD_LEFT))
                };
                tally.record_violation(|| Violation {
                    partition: Some(log.partition.clone()),
                    ..violation
                        .with("record", format!("{} offset {}", log.partition, offset))
                        .about_offsets([Offset(offset), Offset(later)])
                        .with("newer", format!("offset {}, committed, with the same key", later))
                        .with("clean", format!("below {} on the disk of {}", end.0, disk.host))
                });
            }
        }
    }
}

/// Returns the logs of compacted topics that no fault has corrupted.
fn compacted_logs<'a>(logs: &'a DiskLogs, setup: &Setup) -> impl Iterator<Item = &'a ReplicaLog> {
    logs.intact.iter().filter(|log| setup.compacted(&log.partition).is_some())
}

impl Checker for Compaction {
    fn tallies(&self, _: &Model, visit: TallyVisitor<'_>) {
        visit("C-CMP-KEY", &self.keeps_last);
        visit("C-CMP-TOMB", &self.tombstones);
    }

    fn follows_traffic(&self) -> bool {
        true
    }

    fn observe(&mut self, model: &Model, event: &Stamped) {
        let node = event.node;
        if matches!(event.what, Observation::DiskReplaced) {
            self.forget_replaced_disk(model, event);
        }
        if model.setup.compacted.is_empty() {
            return;
        }
        let Some(partition) = event::partition_of(&event.what) else { return };
        if model.setup.compacted(partition).is_none() {
            return;
        }
        self.cleanings.observe(event, partition);
        match &event.what {
            Observation::HighWatermark { to, .. } => self.raise_high_watermark(partition, *to),
            Observation::ReplicaRole { high_watermark, .. } => self.raise_high_watermark(partition, *high_watermark),
            Observation::LogStart { to, .. } => {
                let start = defaults::get_or_default(&mut self.log_start_offsets, partition);
                *start = (*start).max(OffsetOrZero(*to));
            }
            Observation::LogCleaned { end, .. } => {
                self.check_cleaner_pass(event, partition, *end, model.replicated_end(partition));
            }
            Observation::Appended { last, .. } => {
                let end = last.plus(1);
                let before = self.log_end_offsets.insert((node, partition.clone()), end).unwrap_or(Offset::ZERO);
                let from = before.min(*last);
                let cleaned = self.cleanings.compacted_below(partition);
                defaults::get_or_default(&mut self.appends, partition).push(Append { from, to: end, node, cleaned });
            }
            Observation::LogOpened { end, .. } | Observation::Truncated { to: end, .. } => {
                self.log_end_offsets.insert((node, partition.clone()), *end);
            }
            Observation::LogRemoved { .. } => drop(self.log_end_offsets.remove(&(node, partition.clone()))),
            _ => {}
        }
    }

    fn observe_superseded(&mut self, model: &Model, event: &Stamped) {
        let Some(partition) = event::partition_of(&event.what) else { return };
        if model.setup.compacted(partition).is_none() {
            return;
        }
        self.cleanings.observe(event, partition);
        if let Observation::LogCleaned { end, .. } = event.what {
            self.check_cleaner_pass(event, partition, end, self.cleanings.high_watermark(&event.host, partition));
        }
    }

    fn inspect(&mut self, model: &Model, inspection: Inspection<'_>) {
        if let Inspection::BeforeStart(disk) = inspection {
            self.check_clean_parts(model, disk);
        }
    }

    fn finish(&mut self, model: &Model, run: &RunEnd) -> Vec<Judgement> {
        self.check_at_end(model, run);
        vec![self.keeps_last.take_judgement(NO_KEY), self.tombstones.take_judgement(NO_TOMBSTONE)]
    }
}
