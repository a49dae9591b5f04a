//! C-CMP-KEY and C-CMP-TOMB: what a compacted topic keeps.
//!
//! C-CMP-KEY: the last record of each key is there, and nothing above the high watermark is compacted, since a record
//! that is cut later must not have removed another one. C-CMP-TOMB: a tombstone stays for `delete.retention.ms`, and a
//! key that it has deleted does not get its old value back.
//!
//! Both promises are judged in the final read-back and in the logs on the disks, because every replica compacts its log
//! by itself. [`records`] reads the records.
//!
//! A key comes back only after a long chain of events, which few runs have. So each disk is also judged, before each
//! start and at the end, by the first link: [`leftovers`] finds older records of a key in the clean part of a log,
//! and [`markers`] those that have begun to expire too early.
//!
//! Kafka breaks the last promise for a replica that fetches the offset of a tombstone only after its time: it may keep
//! the old value. Such a fetch excuses that key.

mod cleanings;
mod leftovers;
mod markers;

use std::sync::Arc;

use check::age::is_due;
use check::compaction::{Judge, NO_KEY, NO_TOMBSTONE, View};
use check::{Excused, Judgement, Tally, Violation};
use collections::{SortedMap, SortedSet};
use history::topics::named;
use history::{Run, SendRef, Setup};
use protocol::run_time::Time;
use protocol::{NodeId, Offset, TopicPartition};
use runtime::{Observation, SpinLock};

use crate::checker::Checker;
use crate::disk::parsed::{Logs, ParsedDisks};
use crate::disk::reader::{ReplicaLog, checkpointed};
use crate::disk::records;
use crate::event::{self, Stamped};
use crate::groups::log::batch_records;
use crate::known::{self, Offset0};
use crate::run_end::{HostDisk, RunEnd};
use crate::takeovers::{DiskChange, Takeovers};
use cleanings::Cleanings;
use leftovers::{Leftover, leftovers};
use markers::Markers;

#[cfg(test)]
mod tests;

check::rules! {
    ABOVE_HIGH_WATERMARK = "compaction-keeps-last/above-high-watermark", "a log was compacted above the high watermark", tags: [DataLoss];
    MARKER_EXPIRES = "tombstones/marker-expires", "compaction has begun to expire the marker of a transaction whose records are left", tags: [Transaction];
    OLD_VALUE_LEFT = "tombstones/old-value-left", "compaction has left the old value of a deleted key", tags: [DataLoss];
    REPLACED_RECORD_LEFT = "compaction-keeps-last/replaced-record-left", "compaction has left a record that a later one replaces";
}

check::reasons! {
    /// Used by C-CMP-TOMB. Covers one marker that has a delete horizon and stands behind records of its transaction.
    /// This replica must have copied the marker after a cleaning had passed it, to its present disk or to the disk of
    /// its duplicate broker. A cleaning by a superseded process counts once that process leads or is the node again.
    /// Tested by `cleaner_forgets_between_segments`.
    COPIED_LATE: ByDesign = "marker-copied-late", "a replica copied the marker when it may have been compacted";
}

/// The file in which a broker says up to where its logs are clean.
const CLEANED: &str = "cleaner-offset-checkpoint";

/// The checkers. The first one feeds and judges both, so it must be the first to see events and to finish.
pub(crate) fn checkers(setup: &Setup, disks: ParsedDisks) -> [Box<dyn Checker>; 2] {
    let memory = Memory { setup: setup.clone(), disks, ..Memory::default() };
    let memory = Arc::new(SpinLock::new(memory));
    [Box::new(KeepsLast(Arc::clone(&memory))), Box::new(Tombstones(memory))]
}

struct KeepsLast(Arc<SpinLock<Memory>>);

struct Tombstones(Arc<SpinLock<Memory>>);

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
}

#[derive(Default)]
struct Memory {
    setup: Setup,
    disks: ParsedDisks,
    /// The highest high watermark of any replica.
    committed: SortedMap<TopicPartition, Offset0>,
    /// The highest log start of any replica. No cleaning need read the keys below it.
    starts: SortedMap<TopicPartition, Offset0>,
    cleanings: Cleanings,
    takeovers: Takeovers,
    ends: SortedMap<(NodeId, TopicPartition), Offset>,
    got: Appends,
    /// Nodes whose process does not run. Their disks may hold anything that a start would repair.
    down: SortedSet<NodeId>,
    keeps_last: Tally,
    tombstones: Tally,
}

impl Memory {
    fn observe(&mut self, event: &Stamped) {
        let node = event.node;
        match &event.what {
            Observation::ProcessStarted => {
                self.down.remove(&node);
                self.takeovers.observe(event);
            }
            Observation::ProcessEnded { .. } => drop(self.down.insert(node)),
            Observation::DiskReplaced => self.disk_replaced(event),
            _ => {}
        }
        if self.setup.compacted.is_empty() {
            return;
        }
        let Some(partition) = event::partition_of(&event.what) else { return };
        if self.setup.compacted(partition).is_none() {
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
            Observation::LogCleaned { end, .. } => self.judge_cleaning(event, partition, *end, Offset::ZERO),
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

    fn observe_superseded(&mut self, event: &Stamped) {
        let Some(partition) = event::partition_of(&event.what) else { return };
        if self.setup.compacted(partition).is_none() {
            return;
        }
        self.cleanings.observe(event, partition);
        if let Observation::LogCleaned { end, .. } = event.what {
            self.judge_cleaning(event, partition, end, self.cleanings.high_watermark(&event.host, partition));
        }
    }

    /// `own` is the high watermark of a superseded process, which counts for no other one.
    fn judge_cleaning(&mut self, event: &Stamped, partition: &TopicPartition, end: Offset, own: Offset) {
        self.keeps_last.judged += 1;
        let committed = known::of(&mut self.committed, partition).0.max(own);
        if end > committed {
            self.keeps_last.breach(|| {
                Violation::of(ABOVE_HIGH_WATERMARK)
                    .with("log", format!("{partition} on {}, below {}", event.host, end.0))
                    .with("committed", format!("below {}", committed.0))
                    .at(event)
            });
        }
    }

    /// A new disk has none of the node's late copies. That of a twin or its original may have them.
    fn disk_replaced(&mut self, event: &Stamped) {
        self.ends.retain(|(of, _), _| *of != event.node);
        if self.takeovers.would_take_over(event) {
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

    fn judge(&mut self, run: &RunEnd) {
        if run.setup.compacted.is_empty() {
            return;
        }
        let down = std::mem::take(&mut self.down);
        let disks = || run.disks.iter().filter(|disk| !down.contains(&disk.node));
        let black_box = run.black_box();
        let may_have_missed =
            |tombstone: SendRef<'_>, offset| may_have_missed(&self.got, &black_box, tombstone, offset);
        let mut judge = Judge::new(&black_box, &mut self.keeps_last, &mut self.tombstones, &may_have_missed);
        judge.read_back();
        for disk in disks() {
            for log in compacted(&self.disks.get(disk, &run.setup), &run.setup) {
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
            self.judge_clean_parts(disk);
        }
    }

    fn is_late_copy(&self, disk: &HostDisk, partition: &TopicPartition, offset: Offset) -> bool {
        self.got.get(partition).into_iter().flatten().any(|append| append.is_late_copy(disk.node, offset))
    }

    fn judge_clean_parts(&mut self, disk: &HostDisk) {
        let cleaned = checkpointed(&disk.files, CLEANED);
        if cleaned.is_empty() || disk.damage.iter().any(|damage| damage.path.starts_with(CLEANED)) {
            return;
        }
        for log in compacted(&self.disks.get(disk, &self.setup), &self.setup) {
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
                self.tombstones.count_breach(is_copied.then_some(COPIED_LATE), || Violation {
                    partition: Some(log.partition.clone()),
                    ..Violation::of(MARKER_EXPIRES)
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
                tally.breach(|| Violation {
                    partition: Some(log.partition.clone()),
                    ..violation
                        .with("record", format!("{} offset {}", log.partition, offset))
                        .with("later", format!("offset {}, committed, with the same key", later))
                        .with("clean", format!("below {} on the disk of {}", end.0, disk.host))
                });
            }
        }
    }
}

/// Whether a replica may have got no tombstone at this offset, because its time was over.
fn may_have_missed(got: &Appends, run: &Run<'_>, tombstone: SendRef<'_>, offset: Offset) -> bool {
    let kept_ms = run.setup.compacted(tombstone.partition).unwrap_or(0);
    let is_over = |at: Time| is_due(run, None, tombstone.sent_ns..=at.0, at.0, kept_ms).is_some();
    let mut got = got.get(tombstone.partition).into_iter().flatten();
    got.any(|it| (it.from..it.to).contains(&offset) && is_over(it.at))
}

/// The sound logs of compacted topics.
fn compacted<'a>(logs: &'a Logs, setup: &Setup) -> impl Iterator<Item = &'a ReplicaLog> {
    logs.sound.iter().filter(|log| setup.compacted(&log.partition).is_some())
}

impl Checker for KeepsLast {
    fn id(&self) -> &'static str {
        "C-CMP-KEY"
    }

    fn follows_records(&self) -> bool {
        true
    }

    fn before_disk_change(&mut self, node: NodeId, _: DiskChange) {
        self.0.lock().takeovers.note_disk_change(node);
    }

    fn before_start(&mut self, disk: &HostDisk) {
        let mut memory = self.0.lock();
        memory.judge_clean_parts(disk);
        // This is the last check that reads logs before a start.
        memory.disks.clear();
    }

    fn observe(&mut self, event: &Stamped) {
        self.0.lock().observe(event);
    }

    fn observe_superseded(&mut self, event: &Stamped) {
        self.0.lock().observe_superseded(event);
    }

    fn breach(&self) -> Option<Violation> {
        self.0.lock().keeps_last.first()
    }

    fn excused(&self) -> Excused {
        self.0.lock().keeps_last.excused.clone()
    }

    fn finish(&mut self, run: &RunEnd) -> Judgement {
        let mut memory = self.0.lock();
        memory.judge(run);
        memory.keeps_last.verdict(NO_KEY)
    }
}

impl Checker for Tombstones {
    fn id(&self) -> &'static str {
        "C-CMP-TOMB"
    }

    fn breach(&self) -> Option<Violation> {
        self.0.lock().tombstones.first()
    }

    fn excused(&self) -> Excused {
        self.0.lock().tombstones.excused.clone()
    }

    fn finish(&mut self, _run: &RunEnd) -> Judgement {
        self.0.lock().tombstones.verdict(NO_TOMBSTONE)
    }
}
