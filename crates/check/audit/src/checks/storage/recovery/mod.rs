//! C-DISK for logs of partitions: a broker recovers exactly what its disk holds.
//!
//! Before a process starts, a [reader] of this module's own finds the longest valid prefix of each log on the disk.
//! When the broker then reports that it has opened the log, the log must end exactly there, and not below what was
//! durable before. At the end of the run every log on every disk must be whole, its offset indexes must give the
//! answers of a full scan, and two replicas that share a batch must be equal, byte for byte, in everything before it.
//! What a broker knows about idempotent producers must follow from its log (`producers`), and so must its snapshots
//! of that. No log holds a batch that a leader may not append. What a replica has compacted is not compared with
//! others.
//!
//! Logs that a fault has damaged ([`HostDisk::damage`], as the world counts it, whatever a broker says) are exempt:
//! corrupt bits, misdirected sectors, and what a lying fsync did not keep. A broker need not find such damage, since it
//! does not read again what lies below its recovery point, but it must not lose what lies before the damage, and at
//! the end those batches must equal a sound replica's. How far it gets behind the damage depends on what it reads: no
//! CRC covers a base offset, and a corrupt one reads as a valid batch after a gap in the offsets, so no bound follows
//! from it.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use check::forgotten::reason;
use check::{Judgement, Tally, Violation};
use collections::{SortedMap, SortedSet};
use history::topics::named;
use history::{Forgetting, Setup, hosts};
use protocol::topics::OFFSETS_TOPIC;
use protocol::{NodeId, Offset, TopicPartition};
use runtime::observation::ProducerEnd;
use runtime::{Fact, Observation};

use crate::checker::{Checker, Inspection, Visit};
use crate::checks::storage::epochs::Epochs;
use crate::disk::damage::{CUT_IN_GAP, DAMAGED};
use crate::disk::parsed::{damaged_partitions, unreported};
use crate::disk::producers::{Expiries, Producers};
use crate::disk::reader::{self, ReplicaLog};
use crate::event::{Stamped, StampedFact};
use crate::model::Model;
use crate::run_end::{HostDisk, RunEnd};

check::rules! {
    GAP = "recovery-sound/gap", "a log has an offset gap in a range that was never compacted",
        tags: [Critical, DataLoss];
    LOG_START = "recovery-sound/log-start", "a recovered log start offset does not match the files on disk";
    LONGEST_PREFIX = "recovery-sound/longest-prefix",
        "log recovery did not keep exactly the longest valid prefix of the log on disk", tags: [DataLoss];
    FSYNCED_BYTES = "recovery-sound/fsynced-bytes", "log recovery lost data that had been fsynced",
        tags: [Critical, DataLoss];
    PRODUCERS = "recovery-sound/producers", "a broker's producer state does not match its log";
    LAST_BATCH_OF_PRODUCER = "recovery-sound/last-batch-of-producer",
        "compaction removed the last batch of an active producer";
    TRAILING_BYTES = "recovery-sound/trailing-bytes",
        "a log has trailing bytes after its last valid batch at the end of the run";
    SEQUENCE_IN_LOG = "recovery-sound/sequence-in-log",
        "a log contains a batch whose sequence number does not follow the producer's last batch", tags: [DataLoss];
    PRODUCER_SNAPSHOT = "recovery-sound/producer-snapshot", "a producer state snapshot does not match the log";
    INDEX = "recovery-sound/index", "an index file does not match its log segment";
    REPLICAS_DIFFER = "recovery-sound/replicas-differ",
        "two replicas share a batch, but their logs differ before that batch", tags: [Critical, DataLoss];
}

check::reasons! {
    /// Used by `recovery-sound`. Covers one gap in the offsets of a topic that the scenario does not declare. A gap
    /// that reaches above the cleaned offset of its partition fails the check, and so do sequence numbers of a producer
    /// that skip there.
    CLEANED: ByDesign = "gap-in-program-topic",
        "the offset gap is in a compacted range of a topic that a program under test created";
    /// Used by `recovery-sound`. Covers a producer's state, sequence or last batch that is missing. The producer must
    /// have expired after that batch. Tested by `producers_expire_at_start`.
    PRODUCER_EXPIRED_ON_REPLICA: ByDesign = "producer-expired-on-replica",
        "the producer's state had expired on a replica";
}

/// What is known about one partition's log on one node.
#[derive(Debug, Default)]
struct KnownLog {
    /// What was on the disk before the process started: start and end. `None` once the broker has opened the log.
    found: Option<(Offset, Offset)>,
    /// Why the log ends there, if more bytes follow.
    stray: Option<String>,
    /// What that disk says about producers.
    producers: Producers,
    /// The log start in the checkpoint of that disk.
    start: Option<Offset>,
    /// The broker reported everything below as durable, and has not cut it since.
    durable: Option<Offset>,
    /// Where a cut that is under way will end the log. A flush that began before it may still report more.
    cutting: Option<Offset>,
    /// Where the last cut ended the log.
    cut: Option<Offset>,
    /// Whether a fault has damaged the log. `found` ends before the damage.
    damaged: bool,
    /// In a compacted log: where the last batch of each producer ends.
    written: SortedMap<i64, Offset>,
}

impl KnownLog {
    /// Releases the broker from what it had reported. It may cut the damage off and end before it reports that.
    fn mark_damaged(&mut self) {
        self.damaged = true;
        self.durable = None;
    }
}

#[derive(Debug, Default)]
pub struct RecoverySound {
    known: SortedMap<(NodeId, TopicPartition), KnownLog>,
    /// Everything below may have been compacted by a replica.
    cleaned: SortedMap<TopicPartition, Offset>,
    /// The highest log start offset at which a replica was repaired. A repair cannot fetch the batches below.
    repaired_from: SortedMap<TopicPartition, Offset>,
    expiries: SortedMap<TopicPartition, Arc<Expiries>>,
    setup: Setup,
    tally: Tally,
    /// Gets what the disks hold, so that they are read only once.
    epochs: Epochs,
}

/// Whether a program has created the topic, so that the setup does not know its policy.
fn is_undeclared(setup: &Setup, partition: &TopicPartition) -> bool {
    let name = history::topics::name_of(&partition.topic);
    !name.starts_with("__") && setup.topics.iter().all(|topic| topic.name != name)
}

/// A broker has compacted this partition. If its topic is undeclared, the readers of its logs go on behind gaps from
/// now on. That exempts none: [`RecoverySound`] checks each.
pub(crate) fn note_compacted(setup: &mut Setup, partition: &TopicPartition) {
    if is_undeclared(setup, partition) {
        setup.compacted.entry(history::topics::name_of(&partition.topic).to_owned()).or_insert(0);
    }
}

impl RecoverySound {
    pub fn new(setup: &Setup) -> Self {
        Self { setup: setup.clone(), ..Self::default() }
    }

    fn logs(&self, disk: &HostDisk) -> Vec<ReplicaLog> {
        reader::logs_with(&disk.files, &self.setup, |partition, producers| {
            let expiries = self.expiries.get(partition).cloned().unwrap_or_default();
            producers.after(expiries).compacted_below(self.gaps_below(partition))
        })
    }

    /// For an undeclared topic: how far this partition was seen to be compacted.
    fn gaps_below(&self, partition: &TopicPartition) -> Option<Offset> {
        is_undeclared(&self.setup, partition).then(|| self.cleaned.get(partition).copied().unwrap_or(Offset::ZERO))
    }

    /// Checks each gap in the offsets of an undeclared topic's log.
    fn gaps(&mut self, host: &str, log: &ReplicaLog) {
        if !log.compacted {
            return;
        }
        let Some(cleaned) = self.gaps_below(&log.partition) else { return };
        let ends = std::iter::once(log.first).chain(log.batches.iter().map(|batch| batch.last.plus(1)));
        let bases = log.batches.iter().map(|batch| batch.base).chain([log.end]);
        for (from, to) in ends.zip(bases).filter(|(from, to)| from < to) {
            self.tally.count_violation((to <= cleaned).then_some(CLEANED), || {
                Violation::of(GAP)
                    .with("log", format!("{} on {host}", log.partition))
                    .with("gap", format!("offsets {} to {}", from.0, to.0 - 1))
                    .with("compacted", format!("below {}", cleaned.0))
            });
        }
    }

    fn known(&mut self, node: NodeId, partition: &TopicPartition) -> &mut KnownLog {
        self.known.entry((node, partition.clone())).or_default()
    }

    fn opened(&mut self, event: &Stamped, partition: &TopicPartition, start: Option<Offset>, end: Offset) {
        let known = self.known(event.node, partition);
        let durable = known.durable.take();
        let damaged = known.damaged;
        let cut = known.cut;
        let checkpointed = known.start.take();
        let stray = known.stray.take();
        known.cutting = None;
        let found = known.found.take();
        self.tally.exempt(usize::from(damaged), DAMAGED);
        let Some((first, found)) = found else { return };
        self.tally.judged += u64::from(!damaged);
        // A broker drops a log that ends before it begins, and begins a new one at the log start.
        let expected = start.filter(|start| found < *start && first < *start).unwrap_or(found);
        // A log begins with its first segment, or at the checkpointed log start if that is higher.
        let begins = checkpointed.map_or(first, |checkpointed| checkpointed.max(first));
        if let Some(start) = start.filter(|start| *start != begins && !damaged) {
            self.tally.record_violation(|| {
                Violation::of(LOG_START)
                    .with("log", format!("{partition} on {}", event.host))
                    .with("first segment", first.0.to_string())
                    .with("checkpoint", checkpointed.map_or_else(|| "no entry".to_owned(), |at| at.0.to_string()))
                    .with("opened", format!("from {}", start.0))
                    .at(event)
            });
        }
        if if damaged { end < expected } else { end != expected } {
            self.tally.record_violation(|| {
                Violation::of(LONGEST_PREFIX)
                    .with("log", format!("{partition} on {}", event.host))
                    .with("on disk", format!("offsets {} to {}", first.0, found.0))
                    .with("followed by", stray.unwrap_or_else(|| "nothing".to_owned()))
                    .with("recovered", format!("up to {}", end.0))
                    .at(event)
            });
        }
        if let Some(durable) = durable.filter(|durable| end < *durable && !damaged) {
            // No file says where a log ends that was cut behind its last batch.
            let is_in_gap =
                cut == Some(durable) && self.cleaned.get(partition).is_some_and(|cleaned| durable <= *cleaned);
            self.tally.violation_unless(is_in_gap.then_some(CUT_IN_GAP), || {
                Violation::of(FSYNCED_BYTES)
                    .with("log", format!("{partition} on {}", event.host))
                    .with("durable", format!("below {}", durable.0))
                    .with("recovered", format!("up to {}", end.0))
                    .at(event)
            });
        }
    }

    /// Compares the producers that a broker knows after opening a log. This must be called before [`Self::opened`].
    fn producers(&mut self, event: &Stamped, partition: &TopicPartition, known_now: &[ProducerEnd], end: Offset) {
        let known = self.known(event.node, partition);
        let producers = std::mem::take(&mut known.producers);
        let Some((first, _)) = known.found.filter(|(_, found)| *found == end && !known.damaged) else { return };
        if let Some(difference) = producers.differ(known_now, first == Offset::ZERO) {
            self.tally.record_violation(|| {
                Violation::of(PRODUCERS)
                    .with("log", format!("{partition} on {}", event.host))
                    .with("differs", difference)
                    .at(event)
            });
        }
    }

    /// A fault damages a file of a running process. If the log was not opened yet, nothing is known about it from now
    /// on.
    fn mark_damaged(&mut self, node: NodeId, path: &str) {
        let partition = hosts::partition_of_file(path);
        if partition.is_none() && !concerns_all_logs(path) {
            return;
        }
        for (_, known) in
            self.known.iter_mut().filter(|((at, of), _)| *at == node && partition.as_ref().is_none_or(|p| p == of))
        {
            known.mark_damaged();
            known.found = None;
        }
    }

    fn whole(&mut self, disk: &HostDisk, log: &ReplicaLog, run: &RunEnd) {
        self.tally.judged += 1;
        let host = &disk.host;
        self.gaps(host, log);
        let written = self.known.get(&(disk.node, log.partition.clone())).map(|known| &known.written);
        let gone =
            written.into_iter().flatten().filter(|(id, at)| **at >= log.first && !log.producers.ends(**id, **at));
        let (expired, gone): (Vec<_>, Vec<_>) = gone.partition(|(id, at)| log.producers.has_expired(**id, **at));
        self.tally.exempt(expired.len() + log.producers.excused, PRODUCER_EXPIRED_ON_REPLICA);
        if let Some((id, at)) = gone.first() {
            self.tally.record_violation(|| {
                Violation::of(LAST_BATCH_OF_PRODUCER)
                    .about_offsets([**at])
                    .with("log", format!("{} on {host}", log.partition))
                    .with("batch", format!("of producer {id}, up to offset {}", at.0))
            });
        }
        if let Some(stray) = &log.stray {
            self.tally.record_violation(|| {
                Violation::of(TRAILING_BYTES)
                    .with("log", format!("{} on {host}", log.partition))
                    .with("bytes", stray.clone())
            });
        }
        // The coordinator of groups numbers each batch from 0.
        if let Some(wrong) = &log.producers.wrong
            && log.partition.topic != OFFSETS_TOPIC
        {
            let is_deleted = log.producers.wrong_after.is_some_and(|after| after < log_start(run, &log.partition));
            if is_deleted {
                instrument::sometimes!("duplicate_batch_after_log_start");
            }
            self.tally.violation_unless(is_deleted.then_some(reason(Forgetting::LogStart)), || {
                Violation::of(SEQUENCE_IN_LOG)
                    .with("log", format!("{} on {host}", log.partition))
                    .with("batch", wrong.clone())
            });
        }
        if let Some(wrong) = &log.wrong_snapshot {
            self.tally.record_violation(|| {
                Violation::of(PRODUCER_SNAPSHOT)
                    .with("log", format!("{} on {host}", log.partition))
                    .with("snapshot", wrong.clone())
            });
        }
        if let Some(wrong) = log.wrong_index.first() {
            self.tally.record_violation(|| {
                Violation::of(INDEX).with("log", format!("{} on {host}", log.partition)).with("entry", wrong.clone())
            });
        }
    }

    /// Compares the batches of a damaged log that lie before the damage with those of each sound replica. If none
    /// shares one, the log counts only as damaged.
    fn before_damage(&mut self, disk: &HostDisk, log: &ReplicaLog, sound: &[(&str, &ReplicaLog)]) {
        let end = end_before_damage(disk, log);
        let mut prefix = log.clone();
        prefix.batches.retain(|batch| batch.last < end);
        let cleaned = self.cleaned.get(&log.partition).copied().unwrap_or(Offset::ZERO);
        if sound.iter().any(|(_, other)| share_batch(&prefix, other, cleaned)) {
            self.tally.judged += 1;
        }
        for other in sound {
            self.equal((&disk.host, &prefix), *other);
        }
    }

    fn equal(&mut self, a: (&str, &ReplicaLog), b: (&str, &ReplicaLog)) {
        let cleaned = self.cleaned.get(&a.1.partition).copied().unwrap_or(Offset::ZERO);
        let repaired_from = self.repaired_from.get(&a.1.partition).copied().unwrap_or(Offset::ZERO);
        let Some(difference) = reader::difference(a.1, b.1, cleaned.max(repaired_from)) else { return };
        self.tally.record_violation(|| {
            Violation::of(REPLICAS_DIFFER)
                .with("log", format!("{} on {} and {}", a.1.partition, a.0, b.0))
                .with("differ", difference)
        });
    }
}

/// Whether two logs hold a batch with the same offset and epoch, at `from` or behind it.
fn share_batch(a: &ReplicaLog, b: &ReplicaLog, from: Offset) -> bool {
    let held: SortedSet<_> = b.batches.iter().map(|batch| (batch.base, batch.epoch)).collect();
    a.batches.iter().any(|batch| batch.base >= from && held.contains(&(batch.base, batch.epoch)))
}

/// The end of the batches that lie before all damage of a log's segments.
fn end_before_damage(disk: &HostDisk, log: &ReplicaLog) -> Offset {
    unreported(disk).map(|damage| log.end_before(&damage.path, damage.from)).fold(log.end, Offset::min)
}

/// Where a partition begins at the end.
fn log_start(run: &RunEnd, partition: &TopicPartition) -> Offset {
    run.read_back.partitions.get(partition).map_or(Offset::ZERO, |read| read.start)
}

/// Whether this is a file beside the logs that has a say in how they are recovered.
fn concerns_all_logs(path: &str) -> bool {
    let others = ["replication-offset-checkpoint", "cleaner-offset-checkpoint", "meta.properties"];
    !path.contains('/') && !others.iter().any(|other| path.starts_with(other))
}

impl Checker for RecoverySound {
    fn tallies(&self, _: &Model, visit: Visit<'_>) {
        visit("C-DISK", &self.tally);
        visit("C-EPOCH", &self.epochs.tally);
    }

    fn inspect(&mut self, model: &Model, inspection: Inspection<'_>) {
        let Inspection::BeforeStart(disk) = inspection else { return };
        let mut logs = self.logs(disk);
        // The process before may have ended before it opened a log, and a power failure may have taken that since.
        for ((_, partition), known) in self.known.iter_mut().filter(|((node, _), _)| *node == disk.node) {
            if known.found.is_some() && logs.iter().all(|log| log.partition != *partition) {
                instrument::sometimes!("log_lost_before_open");
            }
            known.damaged = false;
            known.found = None;
        }
        let starts = reader::checkpointed(&disk.files, "log-start-offset-checkpoint");
        for log in &mut logs {
            let end = end_before_damage(disk, log);
            let start = starts.get(&named(&log.partition)).copied();
            let known = self.known(disk.node, &log.partition);
            known.found = Some((log.first, end));
            known.start = start;
            known.producers = std::mem::take(&mut log.producers);
            known.stray = log.stray.take();
        }
        for damage in unreported(disk) {
            let Some(partition) = hosts::partition_of_file(&damage.path) else { continue };
            let known = self.known(disk.node, &partition);
            known.mark_damaged();
            // Without this file the topic of a log is unknown: the broker sets the log aside and begins a new one
            // under its name.
            if damage.path.ends_with("/partition.metadata") {
                known.found = None;
            }
        }
        // Checkpoints say where a log begins and which part is not read again.
        if disk.damage.iter().any(|damage| concerns_all_logs(&damage.path)) {
            for (key, known) in &mut self.known {
                if key.0 == disk.node {
                    known.mark_damaged();
                    known.found = None;
                }
            }
        }
        self.epochs.before_start(disk, &model.parsed_disks.put(disk, logs).sound);
    }

    fn follows_traffic(&self) -> bool {
        true
    }

    fn observe(&mut self, _: &Model, event: &Stamped) {
        self.epochs.observe(event);
        match &event.what {
            Observation::LogOpened { partition, start, end, producers, clean } => {
                self.producers(event, partition, producers, *end);
                self.known(event.node, partition).written.retain(|_, last| *last < *end);
                self.opened(event, partition, Some(*start), *end);
                // Recovery moves the recovery point to the end, so what it found must be durable.
                self.known(event.node, partition).durable = (!clean).then_some(*end);
            }
            Observation::QuorumOpened { end, .. } => self.opened(event, &reader::metadata(), None, *end),
            Observation::Appended { partition, last, producer: Some(producer), .. }
                if self.setup.compacted(partition).is_some() =>
            {
                let written = &mut self.known(event.node, partition).written;
                // After a marker, and for a coordinator's batches, there may be no sequence number to keep.
                if producer.base_sequence < 0 {
                    written.remove(&producer.id);
                } else {
                    written.insert(producer.id, *last);
                }
            }
            Observation::LogFlushed { partition, end } => {
                let known = self.known(event.node, partition);
                if known.cutting.is_some_and(|to| to < *end) {
                    instrument::sometimes!("flush_ended_during_truncation");
                }
                known.durable = known.durable.max(Some(known.cutting.map_or(*end, |to| to.min(*end))));
            }
            // From the request on, a crash may find the log cut or not.
            Observation::Truncating { partition, to } | Observation::Truncated { partition, to, .. } => {
                let known = self.known(event.node, partition);
                known.durable = known.durable.map(|durable| durable.min(*to));
                known.written.retain(|_, last| *last < *to);
                known.cut = Some(*to);
                known.cutting = matches!(event.what, Observation::Truncating { .. }).then_some(*to);
            }
            Observation::DiskFault { path, error: false, .. } => self.mark_damaged(event.node, path),
            Observation::LogCleaned { partition, end } => {
                note_compacted(&mut self.setup, partition);
                let cleaned = self.cleaned.entry(partition.clone()).or_insert(*end);
                *cleaned = (*cleaned).max(*end);
            }
            Observation::LogRemoved { partition } => {
                self.known.remove(&(event.node, partition.clone()));
            }
            Observation::DiskReplaced => self.known.retain(|(node, _), _| *node != event.node),
            _ => {}
        }
    }

    fn observe_fact(&mut self, model: &Model, fact: &StampedFact) {
        if let Fact::SegmentsRepaired { partition, offsets } = &fact.what
            && let Some(replica) = model.replica(fact.node, partition).filter(|it| offsets.start < *it.start.now())
        {
            let from = self.repaired_from.entry(partition.clone()).or_insert(Offset::ZERO);
            *from = (*from).max(*replica.start.now());
        }
        if let Fact::ProducerExpired { partition, id, last, next } = &fact.what {
            let expiries = Arc::make_mut(self.expiries.entry(partition.clone()).or_default());
            expiries.entry(*id).or_default().push((*last, *next));
        }
    }

    /// The disk of such a process may become that of the node again.
    fn observe_superseded(&mut self, model: &Model, event: &Stamped) {
        if matches!(event.what, Observation::LogCleaned { .. }) {
            self.observe(model, event);
        }
    }

    fn finish(&mut self, model: &Model, run: &RunEnd) -> Vec<Judgement> {
        let up = run.disks.iter().filter(|disk| !model.is_down(disk.node));
        let logs: Vec<_> = up.map(|disk| (disk, model.parsed_disks.put(disk, self.logs(disk)))).collect();
        let mut replicas: SortedMap<&TopicPartition, Vec<(&str, &ReplicaLog)>> = SortedMap::new();
        for (disk, logs) in &logs {
            self.tally.exempt(damaged_partitions(disk).len(), DAMAGED);
            for log in &logs.sound {
                self.whole(disk, log, run);
                replicas.entry(&log.partition).or_default().push((&disk.host, log));
            }
            self.epochs.at_end(disk, &logs.sound);
        }
        for (disk, logs) in &logs {
            for log in &logs.damaged {
                if let Some(sound) = replicas.get(&log.partition) {
                    self.before_damage(disk, log, sound);
                }
            }
        }
        for list in replicas.values() {
            for pair in list.windows(2) {
                self.equal(pair[0], pair[1]);
            }
        }
        vec![self.tally.verdict("no disk was read"), self.epochs.tally.verdict("no log had a leader epoch")]
    }
}
