//! C-CMP-KEY and C-CMP-TOMB: what a compacted topic keeps.
//!
//! C-CMP-KEY: the last record of each key is there, and nothing above the high watermark is compacted, since a record
//! that is cut later must not have removed another one. C-CMP-TOMB: a tombstone stays for `delete.retention.ms`, and a
//! key that it has deleted does not get its old value back.
//!
//! Both guarantees are checked in the final read-back and in the logs on the disks, because every replica compacts its
//! log by itself. [`records`] reads the records.
//!
//! A key comes back only after a long chain of events, which few runs have. So each disk is also checked, before each
//! start and at the end, by the first link: [`leftovers`] finds older records of a key in the clean part of a log,
//! and [`markers`] those that have begun to expire too early.
//!
//! Kafka violates the last guarantee for a replica that fetches the offset of a tombstone only after its time: it may
//! keep the old value. Such a fetch exempts that key in the replica's log, and in all logs once the replica has led.

pub(crate) mod cleanings;
pub(crate) mod leftovers;
pub(crate) mod markers;
#[cfg(test)]
mod tests;

use std::cell::Cell;

use check::age::is_due;
use check::compaction::{Judge, NO_KEY, NO_TOMBSTONE, View};
use check::{Judgement, Tally, Violation};
use collections::SortedMap;
use history::topics::named;
use history::{Run, SendRef, Setup};
use protocol::run_time::Time;
use protocol::{NodeId, Offset, TopicPartition};
use runtime::Observation;

use crate::checker::{Checker, Inspection, Visit};
use crate::checks::storage::compaction::cleanings::Cleanings;
use crate::checks::storage::compaction::leftovers::{Leftover, leftovers};
use crate::checks::storage::compaction::markers::Markers;
use crate::disk::coordinator_log::batch_records;
use crate::disk::parsed::Logs;
use crate::disk::reader::{ReplicaLog, checkpointed};
use crate::disk::records;
use crate::event::{self, Stamped};
use crate::known::{self, Offset0};
use crate::model::Model;
use crate::model::partition::committed::CommittedState;
use crate::run_end::{HostDisk, RunEnd};

check::rules! {
    ABOVE_HIGH_WATERMARK = "compaction-keeps-last/above-high-watermark",
        "a log was compacted above the high watermark", tags: [DataLoss];
    MARKER_EXPIRES = "tombstones/marker-expires",
        "compaction set a delete horizon on a transaction marker whose records still exist", tags: [Transaction];
    OLD_VALUE_LEFT = "tombstones/old-value-left", "compaction left an old value of a deleted key in the log",
        tags: [Critical, DataLoss];
    REPLACED_RECORD_LEFT = "compaction-keeps-last/replaced-record-left",
        "compaction kept a record although a later record has the same key";
}

check::reasons! {
    /// Used by `tombstones`. Covers one marker that has a delete horizon and follows records of its transaction. This
    /// replica must have copied the marker after a cleaner pass had passed it, to its current disk or to the disk of
    /// its duplicate broker. A cleaner pass by a superseded process counts once that process leads or is the node
    /// again. Tested by `cleaner_forgets_between_segments`.
    COPIED_LATE: ByDesign = "marker-copied-late",
        "the transaction marker may have been compacted before the replica fetched it";
}

/// The file in which a broker says up to where its logs are clean.
const CLEANED: &str = "cleaner-offset-checkpoint";

/// When replicas got offsets.
type Appends = SortedMap<TopicPartition, Vec<Append>>;

/// Offsets that a replica appended.
struct Append {
    from: Offset,
    to: Offset,
    at: Time,
    node: NodeId,
    /// How far compaction had passed the logs that it may have copied. Zero once its disk is replaced.
    cleaned: Offset,
}

impl Append {
    /// Whether a node may have got this offset from a log that compaction had passed.
    fn is_late_copy(&self, node: NodeId, offset: Offset) -> bool {
        self.node == node && (self.from..self.to.min(self.cleaned)).contains(&offset)
    }

    /// Whether a node's log may stem from the log with this append. `states` are those of the partition.
    fn may_have_reached(&self, node: NodeId, states: &[CommittedState]) -> bool {
        let current = states.partition_point(|state| state.at <= self.at).saturating_sub(1);
        self.node == node || states[current..].iter().any(|state| state.leader == self.node)
    }
}

#[derive(Default)]
pub struct Compaction {
    /// The highest high watermark of any replica.
    committed: SortedMap<TopicPartition, Offset0>,
    /// The highest log start of any replica. No cleaning need read the keys below it.
    starts: SortedMap<TopicPartition, Offset0>,
    cleanings: Cleanings,
    ends: SortedMap<(NodeId, TopicPartition), Offset>,
    got: Appends,
    keeps_last: Tally,
    tombstones: Tally,
}

impl Compaction {
    /// `own` is the high watermark of a superseded process, which counts for no other one.
    fn check_cleaning(&mut self, event: &Stamped, partition: &TopicPartition, end: Offset, own: Offset) {
        self.keeps_last.judged += 1;
        let committed = known::of(&mut self.committed, partition).0.max(own);
        if end > committed {
            self.keeps_last.record_violation(|| {
                Violation::of(ABOVE_HIGH_WATERMARK)
                    .with("log", format!("{partition} on {}, below {}", event.host, end.0))
                    .with("committed", format!("below {}", committed.0))
                    .at(event)
            });
        }
    }

    /// A new disk has none of the node's late copies. That of a duplicate broker or its original may have them.
    fn disk_replaced(&mut self, model: &Model, event: &Stamped) {
        self.ends.retain(|(of, _), _| *of != event.node);
        if model.takeovers.would_take_over(event) {
            return;
        }
        for append in self.got.values_mut().flatten() {
            if append.node == event.node {
                append.cleaned = Offset::ZERO;
            }
        }
    }

    fn commit(&mut self, partition: &TopicPartition, end: Offset) {
        let committed = known::of(&mut self.committed, partition);
        *committed = (*committed).max(Offset0(end));
    }

    fn judge(&mut self, model: &Model, run: &RunEnd) {
        if run.setup.compacted.is_empty() {
            return;
        }
        let disks = || run.disks.iter().filter(|disk| !model.is_down(disk.node));
        let black_box = run.black_box();
        // The node whose disk is being checked.
        let holder = Cell::new(NodeId::NONE);
        let may_have_missed = |tombstone: SendRef<'_>, offset| {
            let states = model.committed_log(tombstone.partition).map_or(&[][..], |log| &log.states);
            let mut late = late_fetches(&self.got, &black_box, tombstone, offset);
            late.any(|append| append.may_have_reached(holder.get(), states))
        };
        let mut judge = Judge::new(&black_box, &mut self.keeps_last, &mut self.tombstones, &may_have_missed);
        judge.read_back();
        for disk in disks() {
            holder.set(disk.node);
            for log in compacted(&model.parsed_disks.get(disk, &run.setup), &run.setup) {
                // A replica that lags may not have the later record of a key yet.
                let read = run.read_back.partitions.get(&log.partition).filter(|read| log.end >= read.end);
                let Some(read) = read else { continue };
                let records = records::sends(log, &disk.files);
                let partition = &log.partition;
                let whose = format!("the disk of {}", disk.host);
                let start = read.start.max(log.first);
                let end = log.end;
                judge.view(&View { partition, whose, start, end, records });
            }
        }
        for disk in disks() {
            self.check_clean_parts(model, disk);
        }
    }

    fn is_late_copy(&self, disk: &HostDisk, partition: &TopicPartition, offset: Offset) -> bool {
        self.got.get(partition).into_iter().flatten().any(|append| append.is_late_copy(disk.node, offset))
    }

    fn check_clean_parts(&mut self, model: &Model, disk: &HostDisk) {
        let cleaned = checkpointed(&disk.files, CLEANED);
        if cleaned.is_empty() || disk.damage.iter().any(|damage| damage.path.starts_with(CLEANED)) {
            return;
        }
        for log in compacted(&model.parsed_disks.get(disk, &model.setup), &model.setup) {
            let Some(end) = cleaned.get(&named(&log.partition)) else { continue };
            let mut records = Vec::new();
            let mut markers = Markers::default();
            let start = known::of(&mut self.starts, &log.partition).0;
            for (batch, bytes) in log.contents(&disk.files) {
                batch_records(&records::uncompressed(&bytes), &mut records);
                if batch.base >= start {
                    markers.take(batch.base, &bytes);
                }
            }
            for offset in markers.expiring {
                let is_copied = self.is_late_copy(disk, &log.partition, offset);
                self.tombstones.count_violation(is_copied.then_some(COPIED_LATE), || Violation {
                    partition: Some(log.partition.clone()),
                    ..Violation::of(MARKER_EXPIRES)
                        .about_offsets([offset])
                        .with("marker", format!("{} offset {offset} on the disk of {}", log.partition, disk.host))
                });
            }
            self.keeps_last.judged += 1;
            for Leftover { offset, later, is_deleted } in leftovers(&records, start.0..end.0) {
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
                        .with("later", format!("offset {}, committed, with the same key", later))
                        .with("clean", format!("below {} on the disk of {}", end.0, disk.host))
                });
            }
        }
    }
}

/// The appends in which a replica may have got no tombstone at this offset, because its time was over.
fn late_fetches<'a>(
    got: &'a Appends,
    run: &Run<'_>,
    tombstone: SendRef<'_>,
    offset: Offset,
) -> impl Iterator<Item = &'a Append> {
    let kept_ms = run.setup.compacted(tombstone.partition).unwrap_or(0);
    let is_over = move |at: Time| is_due(run, None, tombstone.sent_ns..=at.0, at.0, kept_ms).is_some();
    let got = got.get(tombstone.partition).into_iter().flatten();
    got.filter(move |it| (it.from..it.to).contains(&offset) && is_over(it.at))
}

/// The sound logs of compacted topics.
fn compacted<'a>(logs: &'a Logs, setup: &Setup) -> impl Iterator<Item = &'a ReplicaLog> {
    logs.sound.iter().filter(|log| setup.compacted(&log.partition).is_some())
}

impl Checker for Compaction {
    fn tallies(&self, _: &Model, visit: Visit<'_>) {
        visit("C-CMP-KEY", &self.keeps_last);
        visit("C-CMP-TOMB", &self.tombstones);
    }

    fn follows_traffic(&self) -> bool {
        true
    }

    fn observe(&mut self, model: &Model, event: &Stamped) {
        let node = event.node;
        if matches!(event.what, Observation::DiskReplaced) {
            self.disk_replaced(model, event);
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
            Observation::HighWatermark { to, .. } => self.commit(partition, *to),
            Observation::ReplicaRole { high_watermark, .. } => self.commit(partition, *high_watermark),
            Observation::LogStart { to, .. } => {
                let start = known::of(&mut self.starts, partition);
                *start = (*start).max(Offset0(*to));
            }
            Observation::LogCleaned { end, .. } => self.check_cleaning(event, partition, *end, Offset::ZERO),
            Observation::Appended { last, .. } => {
                let end = last.plus(1);
                let before = self.ends.insert((node, partition.clone()), end).unwrap_or(Offset::ZERO);
                let from = before.min(*last);
                let cleaned = self.cleanings.passed(partition);
                known::of(&mut self.got, partition).push(Append { from, to: end, at: event.at(), node, cleaned });
            }
            Observation::LogOpened { end, .. } | Observation::Truncated { to: end, .. } => {
                self.ends.insert((node, partition.clone()), *end);
            }
            Observation::LogRemoved { .. } => drop(self.ends.remove(&(node, partition.clone()))),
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
            self.check_cleaning(event, partition, end, self.cleanings.high_watermark(&event.host, partition));
        }
    }

    fn inspect(&mut self, model: &Model, inspection: Inspection<'_>) {
        if let Inspection::BeforeStart(disk) = inspection {
            self.check_clean_parts(model, disk);
        }
    }

    fn finish(&mut self, model: &Model, run: &RunEnd) -> Vec<Judgement> {
        self.judge(model, run);
        vec![self.keeps_last.verdict(NO_KEY), self.tombstones.verdict(NO_TOMBSTONE)]
    }
}
