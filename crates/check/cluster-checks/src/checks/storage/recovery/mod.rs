//! C-DISK (`recovery-sound`) for partition logs: a broker recovers exactly what its disk holds.
//!
//! Before a process starts, a [reader] that shares no code with the broker finds the longest valid prefix of each log
//! on the disk. When the broker then opens the log, the log must end exactly there, and not below what was durable
//! before. The producer state that the broker rebuilds must follow from the log.
//!
//! At the end of the run:
//! - every log on every disk must be valid to its last byte, and hold no batch that a leader should have rejected;
//! - a lookup in an index must give the same result as a full scan;
//! - each producer state snapshot must follow from the log;
//! - two replicas that share a batch must be equal, byte for byte, before that batch. Ranges that a replica has
//!   compacted are not compared.
//!
//! A log is partly exempt if a fault has corrupted it: flipped bits, misdirected writes, or data that an fsync claimed
//! to have stored. The simulator lists such faults in [`HostDisk::damage`], whether or not the broker notices them. The
//! broker need not detect the corruption, because it does not reread the log below its recovery point. But it must keep
//! the batches before the corruption, and at the end those batches must equal an intact replica's. There is no upper
//! bound on the recovered end offset: no CRC covers a batch's base offset, so a corrupt base offset looks like a valid
//! batch after an offset gap.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use history::topics::named;
use history::{Forgetting, Setup, hosts};
use history_checks::producer_state::state_loss_exemption;
use history_checks::{Judgement, Tally, Violation};
use protocol::topics::OFFSETS_TOPIC;
use protocol::{NodeId, Offset, TopicPartition};
use runtime::observation::ProducerEnd;
use runtime::{Fact, Observation};

use crate::checker::{Checker, Inspection, TallyVisitor};
use crate::checks::quorum::disk::list_snapshots;
use crate::checks::storage::epochs::Epochs;
use crate::disk::damage::{DAMAGED, TRUNCATED_IN_GAP};
use crate::disk::parsed::{damaged_partitions, silent_damage};
use crate::disk::producers::{Expiries, Producers};
use crate::disk::reader::{self, ReplicaLog};
use crate::event::{Stamped, StampedFact};
use crate::host_disk::HostDisk;
use crate::model::Model;
use crate::model::unseen::PRODUCER_EXPIRY_UNSEEN;
use crate::run_end::RunEnd;

history_checks::rules! {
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

history_checks::reasons! {
    /// Used by `recovery-sound`. Covers one offset gap in a topic that the scenario does not declare. The check still
    /// fails if the gap reaches above the partition's compacted offset, or if a producer's sequence numbers skip above
    /// that offset.
    GAP_FROM_COMPACTION: ByDesign = "gap-in-program-topic",
        "the offset gap is in a compacted range of a topic that a program under test created";
    /// Used by `recovery-sound`. Covers missing producer state, a skipped sequence number, or a missing last batch of a
    /// producer. The producer must have expired after that batch. Tested by `producers_expire_at_start`.
    PRODUCER_EXPIRED_ON_REPLICA: ByDesign = "producer-expired-on-replica",
        "the producer's state had expired on a replica";
}

/// The model of one partition's log on one node.
#[derive(Debug, Default)]
struct KnownLog {
    /// The first offset and the end offset of the valid log that was on disk before the process started. `None` once
    /// the broker has opened the log, or if corruption makes the range unknown.
    offsets_on_disk: Option<(Offset, Offset)>,
    /// If invalid bytes follow the valid log on disk, a description of them.
    trailing_bytes: Option<String>,
    /// The producer state that follows from the log on disk.
    producers: Producers,
    /// The log's entry in `log-start-offset-checkpoint` before the process started.
    checkpointed_start: Option<Offset>,
    /// For the metadata log: the end offset of the newest snapshot before the process started.
    snapshot_end: Option<Offset>,
    /// The broker has reported everything below this offset as flushed, and has not truncated it since.
    durable: Option<Offset>,
    /// The target offset of a truncation in progress. A flush that began earlier may still report a higher offset.
    truncating_to: Option<Offset>,
    /// The target offset of the last truncation.
    last_truncated_to: Option<Offset>,
    /// Whether a fault has corrupted the log. `offsets_on_disk` then ends before the corruption.
    damaged: bool,
    /// For a compacted log: the last offset of each producer's last batch, by producer id.
    last_offset_by_producer: SortedMap<i64, Offset>,
}

impl KnownLog {
    /// Marks the log as corrupt, and stops requiring the flushed data. The broker may truncate the corrupt part and
    /// crash before it reports the truncation.
    fn mark_damaged(&mut self) {
        self.damaged = true;
        self.durable = None;
    }
}

/// The checker of C-DISK for partition logs.
#[derive(Debug, Default)]
pub struct RecoverySound {
    known: SortedMap<(NodeId, TopicPartition), KnownLog>,
    /// For each partition, the offset below which some replica may have compacted its log.
    cleaned: SortedMap<TopicPartition, Offset>,
    /// For each partition, the highest log start offset at which a replica repaired corrupt segments. A repair cannot
    /// fetch the batches below that offset.
    repaired_from: SortedMap<TopicPartition, Offset>,
    /// For each partition, the producers whose state has expired on a replica.
    expiries: SortedMap<TopicPartition, Arc<Expiries>>,
    setup: Setup,
    tally: Tally,
    /// The checker of C-EPOCH. It gets the parsed logs from here, so that each disk is read only once.
    epochs: Epochs,
}

/// Whether a program under test created the topic, so that the scenario does not give its cleanup policy.
fn is_undeclared(setup: &Setup, partition: &TopicPartition) -> bool {
    let name = history::topics::name_of(&partition.topic);
    !name.starts_with("__") && setup.topics.iter().all(|topic| topic.name != name)
}

/// Records that a broker has compacted `partition`. If the scenario does not declare the topic, its logs are from now
/// on read past offset gaps. This exempts no gap: [`RecoverySound`] checks each of them.
pub(crate) fn note_compacted(setup: &mut Setup, partition: &TopicPartition) {
    if is_undeclared(setup, partition) {
        setup.compacted.entry(history::topics::name_of(&partition.topic).to_owned()).or_insert(0);
    }
}

impl RecoverySound {
    pub fn new(setup: &Setup) -> Self {
        Self { setup: setup.clone(), ..Self::default() }
    }

    /// Parses all logs on `disk`.
    fn read_logs(&self, model: &Model, disk: &HostDisk) -> Vec<ReplicaLog> {
        reader::logs_with_expiries(&disk.files, &self.setup, model.is_outside, |partition, producers| {
            let expiries = self.expiries.get(partition).cloned().unwrap_or_default();
            let producers = producers.expiring(model.hides_producer_expiry());
            producers.with_expiries(expiries).compacted_below(self.gaps_allowed_below(partition))
        })
    }

    /// For a topic that the scenario does not declare: the offset below which compaction may have left gaps.
    fn gaps_allowed_below(&self, partition: &TopicPartition) -> Option<Offset> {
        is_undeclared(&self.setup, partition).then(|| self.cleaned.get(partition).copied().unwrap_or(Offset::ZERO))
    }

    /// Checks that each offset gap in the log of an undeclared topic lies in the compacted range.
    fn check_gaps(&mut self, host: &str, log: &ReplicaLog) {
        if !log.compacted {
            return;
        }
        let Some(cleaned) = self.gaps_allowed_below(&log.partition) else { return };
        let ends = std::iter::once(log.first).chain(log.batches.iter().map(|batch| batch.last.plus(1)));
        let bases = log.batches.iter().map(|batch| batch.base).chain([log.end]);
        for (from, to) in ends.zip(bases).filter(|(from, to)| from < to) {
            self.tally.count_violation((to <= cleaned).then_some(GAP_FROM_COMPACTION), || {
                Violation::of(GAP)
                    .with("log", format!("{} on {host}", log.partition))
                    .with("gap", format!("offsets {} to {}", from.0, to.0 - 1))
                    .with("compacted", format!("below {}", cleaned.0))
            });
        }
    }

    fn known_log(&mut self, node: NodeId, partition: &TopicPartition) -> &mut KnownLog {
        self.known.entry((node, partition.clone())).or_default()
    }

    /// Compares the offsets with which a broker has opened a log with what was on its disk. `start` is `None` for the
    /// metadata log.
    fn check_opened_log(
        &mut self,
        model: &Model,
        event: &Stamped,
        partition: &TopicPartition,
        start: Option<Offset>,
        end: Offset,
    ) {
        let known = self.known_log(event.node, partition);
        let durable = known.durable.take();
        let damaged = known.damaged;
        let last_truncated_to = known.last_truncated_to;
        let checkpointed = known.checkpointed_start.take();
        let snapshot_end = known.snapshot_end.take();
        let trailing_bytes = known.trailing_bytes.take();
        known.truncating_to = None;
        let offsets_on_disk = known.offsets_on_disk.take();
        self.tally.exempt(usize::from(damaged), DAMAGED);
        let Some((first, end_on_disk)) = offsets_on_disk else { return };
        self.tally.checked += u64::from(!damaged);

        // A log starts at its first segment, or at the checkpointed log start offset if that is higher.
        let expected_start = checkpointed.map_or(first, |checkpointed| checkpointed.max(first));
        if let Some(start) = start.filter(|start| *start != expected_start && !damaged) {
            self.tally.record_violation(|| {
                Violation::of(LOG_START)
                    .with("log", format!("{partition} on {}", event.host))
                    .with("first segment", first.0.to_string())
                    .with("checkpoint", checkpointed.map_or_else(|| "no entry".to_owned(), |at| at.0.to_string()))
                    .with("opened", format!("from {}", start.0))
                    .at(event)
            });
        }

        // If the log on disk ends below the log start offset, the broker discards it and starts an empty log there.
        let expected = start.filter(|start| end_on_disk < *start && first < *start).unwrap_or(end_on_disk);
        // Kafka does not recover the segments below the log start offset, so a torn one hides no later ones.
        let is_torn_below_start = model.is_outside && start.is_some_and(|start| end_on_disk < start);
        let has_wrong_end = if damaged || is_torn_below_start { end < expected } else { end != expected };
        // A metadata log that ends below its newest snapshot may be emptied, and then begins at the snapshot's end.
        let is_replaced_by_snapshot = snapshot_end == Some(end) && end_on_disk < end;
        if has_wrong_end && !is_replaced_by_snapshot {
            self.tally.record_violation(|| {
                Violation::of(LONGEST_PREFIX)
                    .with("log", format!("{partition} on {}", event.host))
                    .with("on disk", format!("offsets {} to {}", first.0, end_on_disk.0))
                    .with("followed by", trailing_bytes.unwrap_or_else(|| "nothing".to_owned()))
                    .with("recovered", format!("up to {}", end.0))
                    .at(event)
            });
        }

        if let Some(durable) = durable.filter(|durable| end < *durable && !damaged) {
            // A truncation into a gap left by compaction ends the log after its last batch. No file records that end
            // offset.
            let is_in_gap = last_truncated_to == Some(durable)
                && self.cleaned.get(partition).is_some_and(|cleaned| durable <= *cleaned);
            self.tally.violation_unless(is_in_gap.then_some(TRUNCATED_IN_GAP), || {
                Violation::of(FSYNCED_BYTES)
                    .with("log", format!("{partition} on {}", event.host))
                    .with("durable", format!("below {}", durable.0))
                    .with("recovered", format!("up to {}", end.0))
                    .at(event)
            });
        }
    }

    /// Compares the producer state that a broker has after opening a log with the log on disk. Must be called before
    /// [`Self::check_opened_log`], which clears `offsets_on_disk`.
    fn check_producers(&mut self, event: &Stamped, partition: &TopicPartition, reported: &[ProducerEnd], end: Offset) {
        let known = self.known_log(event.node, partition);
        let producers = std::mem::take(&mut known.producers);
        let Some((first, _)) = known.offsets_on_disk.filter(|(_, found)| *found == end && !known.damaged) else {
            return;
        };
        if let Some(difference) = producers.differ(reported, first == Offset::ZERO) {
            self.tally.record_violation(|| {
                Violation::of(PRODUCERS)
                    .with("log", format!("{partition} on {}", event.host))
                    .with("differs", difference)
                    .at(event)
            });
        }
    }

    /// Records that a fault has corrupted the file `path` while the process runs. If the broker has not opened the
    /// affected logs yet, their recovery can no longer be predicted.
    fn mark_damaged(&mut self, node: NodeId, path: &str) {
        let partition = hosts::partition_of_file(path);
        if partition.is_none() && !affects_recovery_of_all_logs(path) {
            return;
        }
        for ((log_node, log_partition), known) in &mut self.known {
            if *log_node == node && partition.as_ref().is_none_or(|partition| partition == log_partition) {
                known.mark_damaged();
                known.offsets_on_disk = None;
            }
        }
    }

    /// Checks an uncorrupted log at the end of the run.
    fn check_final_log(&mut self, model: &Model, disk: &HostDisk, log: &ReplicaLog, run: &RunEnd) {
        self.tally.checked += 1;
        let host = &disk.host;
        self.check_gaps(host, log);

        // Compaction must keep the last batch of each producer that has not expired.
        let last_offsets =
            self.known.get(&(disk.node, log.partition.clone())).map(|known| &known.last_offset_by_producer);
        let gone =
            last_offsets.into_iter().flatten().filter(|(id, at)| **at >= log.first && !log.producers.ends(**id, **at));
        let (expired, gone): (Vec<_>, Vec<_>) = gone.partition(|(id, at)| log.producers.has_expired(**id, **at));
        let why_expired = if model.is_outside { PRODUCER_EXPIRY_UNSEEN } else { PRODUCER_EXPIRED_ON_REPLICA };
        self.tally.exempt(expired.len() + log.producers.exempted_batches, why_expired);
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

        // The group coordinator gives every batch the sequence number 0, so `__consumer_offsets` is not checked.
        if let Some(wrong) = &log.producers.wrong
            && log.partition.topic != OFFSETS_TOPIC
        {
            let is_deleted = log.producers.wrong_after.is_some_and(|after| after < log_start(run, &log.partition));
            if is_deleted {
                instrument::sometimes!("duplicate_batch_after_log_start");
            }
            self.tally.violation_unless(is_deleted.then_some(state_loss_exemption(Forgetting::LogStart)), || {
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

    /// Compares the batches before the corruption in `log` with each intact replica. The log counts as checked only if
    /// it shares a batch with one of those replicas.
    fn check_prefix_before_damage(&mut self, disk: &HostDisk, log: &ReplicaLog, sound: &[(&str, &ReplicaLog)]) {
        let end = end_before_damage(disk, log);
        let mut prefix = log.clone();
        prefix.batches.retain(|batch| batch.last < end);
        let cleaned = self.cleaned.get(&log.partition).copied().unwrap_or(Offset::ZERO);
        if sound.iter().any(|(_, other)| have_common_batch(&prefix, other, cleaned)) {
            self.tally.checked += 1;
        }
        for other in sound {
            self.compare_replicas((&disk.host, &prefix), *other, Offset::ZERO);
        }
    }

    /// Checks that two replicas, each given with its host name, are equal before any batch that they share.
    fn compare_replicas(
        &mut self,
        (host, log): (&str, &ReplicaLog),
        (other_host, other_log): (&str, &ReplicaLog),
        from: Offset,
    ) {
        let cleaned = self.cleaned.get(&log.partition).copied().unwrap_or(Offset::ZERO);
        let repaired_from = self.repaired_from.get(&log.partition).copied().unwrap_or(Offset::ZERO);
        let Some(difference) = reader::difference(log, other_log, from.max(cleaned).max(repaired_from)) else { return };
        self.tally.record_violation(|| {
            Violation::of(REPLICAS_DIFFER)
                .with("log", format!("{} on {host} and {other_host}", log.partition))
                .with("differ", difference)
        });
    }
}

/// Whether both logs have a batch with the same base offset and leader epoch, at or after `from`.
fn have_common_batch(a: &ReplicaLog, b: &ReplicaLog, from: Offset) -> bool {
    let held: SortedSet<_> = b.batches.iter().map(|batch| (batch.base, batch.epoch)).collect();
    a.batches.iter().any(|batch| batch.base >= from && held.contains(&(batch.base, batch.epoch)))
}

/// The end offset of the batches that precede all corruption in the log's segments.
fn end_before_damage(disk: &HostDisk, log: &ReplicaLog) -> Offset {
    silent_damage(disk).map(|damage| log.end_before(&damage.path, damage.from)).fold(log.end, Offset::min)
}

/// The partition's log start offset at the end of the run.
fn log_start(run: &RunEnd, partition: &TopicPartition) -> Offset {
    run.read_back.partitions.get(partition).map_or(Offset::ZERO, |read| read.start)
}

/// Whether `path` is a file at the top of a log directory that affects the recovery of all logs there.
fn affects_recovery_of_all_logs(path: &str) -> bool {
    let others = ["replication-offset-checkpoint", "cleaner-offset-checkpoint", "meta.properties"];
    !path.contains('/') && !others.iter().any(|other| path.starts_with(other))
}

impl Checker for RecoverySound {
    fn tallies(&self, _: &Model, visit: TallyVisitor<'_>) {
        visit("C-DISK", &self.tally);
        visit("C-EPOCH", &self.epochs.tally);
    }

    fn inspect(&mut self, model: &Model, inspection: Inspection<'_>) {
        let Inspection::BeforeStart(disk) = inspection else { return };
        let mut logs = self.read_logs(model, disk);

        // Forget the previous start. That process may have ended before it opened a log, and a power failure may have
        // removed the log since.
        for ((_, partition), known) in self.known.iter_mut().filter(|((node, _), _)| *node == disk.node) {
            if known.offsets_on_disk.is_some() && logs.iter().all(|log| log.partition != *partition) {
                instrument::sometimes!("log_lost_before_open");
            }
            known.damaged = false;
            known.offsets_on_disk = None;
        }

        let starts = reader::checkpointed(&disk.files, "log-start-offset-checkpoint");
        for log in &mut logs {
            let end = end_before_damage(disk, log);
            let start = starts.get(&named(&log.partition)).copied();
            let known = self.known_log(disk.node, &log.partition);
            known.offsets_on_disk = Some((log.first, end));
            known.checkpointed_start = start;
            known.producers = std::mem::take(&mut log.producers);
            known.trailing_bytes = log.stray.take();
        }

        if let Some(known) = self.known.get_mut(&(disk.node, reader::metadata())) {
            known.snapshot_end = list_snapshots(disk).map(|(end, _)| end).max();
        }

        for damage in silent_damage(disk) {
            let Some(partition) = hosts::partition_of_file(&damage.path) else { continue };
            let known = self.known_log(disk.node, &partition);
            known.mark_damaged();
            // Without this file the log's topic id is unknown. The broker sets the log aside and creates an empty log
            // with the same name.
            if damage.path.ends_with("/partition.metadata") {
                known.offsets_on_disk = None;
            }
        }

        // The checkpoint files determine where each log starts and which part recovery reads.
        if disk.damage.iter().any(|damage| affects_recovery_of_all_logs(&damage.path)) {
            for (key, known) in &mut self.known {
                if key.0 == disk.node {
                    known.mark_damaged();
                    known.offsets_on_disk = None;
                }
            }
        }
        self.epochs.before_start(disk, &model.parsed_disks.insert(disk, logs).intact);
    }

    fn follows_traffic(&self) -> bool {
        true
    }

    fn observe(&mut self, model: &Model, event: &Stamped) {
        self.epochs.observe(event, model.is_outside);
        match &event.what {
            Observation::LogOpened { partition, start, end, producers, clean } => {
                if let Some(producers) = producers {
                    self.check_producers(event, partition, producers, *end);
                }
                self.known_log(event.node, partition).last_offset_by_producer.retain(|_, last| *last < *end);
                self.check_opened_log(model, event, partition, Some(*start), *end);
                // Recovery moves the recovery point to the log end offset, so the whole log must now be durable.
                // Kafka leaves the recovery point where it was.
                self.known_log(event.node, partition).durable = (!clean && !model.is_outside).then_some(*end);
            }
            Observation::QuorumOpened { end, .. } => {
                self.check_opened_log(model, event, &reader::metadata(), None, *end)
            }
            Observation::Appended { partition, last, producer: Some(producer), .. }
                if self.setup.compacted(partition).is_some() =>
            {
                let last_offsets = &mut self.known_log(event.node, partition).last_offset_by_producer;
                // A transaction marker or a coordinator's batch has no sequence number that compaction must preserve.
                if producer.base_sequence < 0 {
                    last_offsets.remove(&producer.id);
                } else {
                    last_offsets.insert(producer.id, *last);
                }
            }
            Observation::LogFlushed { partition, end } => {
                let known = self.known_log(event.node, partition);
                if known.truncating_to.is_some_and(|to| to < *end) {
                    instrument::sometimes!("flush_ended_during_truncation");
                }
                known.durable = known.durable.max(Some(known.truncating_to.map_or(*end, |to| to.min(*end))));
            }
            // Once a truncation is requested, a crash may leave the log either truncated or unchanged.
            Observation::Truncating { partition, to } | Observation::Truncated { partition, to, .. } => {
                let known = self.known_log(event.node, partition);
                known.durable = known.durable.map(|durable| durable.min(*to));
                known.last_offset_by_producer.retain(|_, last| *last < *to);
                known.last_truncated_to = Some(*to);
                known.truncating_to = matches!(event.what, Observation::Truncating { .. }).then_some(*to);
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

    /// Tracks compaction by a process whose node id was taken over, because its disk may become the node's disk again.
    fn observe_superseded(&mut self, model: &Model, event: &Stamped) {
        if matches!(event.what, Observation::LogCleaned { .. }) {
            self.observe(model, event);
        }
    }

    fn finish(&mut self, model: &Model, run: &RunEnd) -> Vec<Judgement> {
        let running_disks = run.disks.iter().filter(|disk| !model.is_down(disk.node));
        let logs: Vec<_> =
            running_disks.map(|disk| (disk, model.parsed_disks.insert(disk, self.read_logs(model, disk)))).collect();
        let mut replicas: SortedMap<&TopicPartition, Vec<(&str, &ReplicaLog)>> = SortedMap::new();
        for (disk, logs) in &logs {
            self.tally.exempt(damaged_partitions(disk).len(), DAMAGED);
            for log in &logs.intact {
                self.check_final_log(model, disk, log, run);
                replicas.entry(&log.partition).or_default().push((&disk.host, log));
            }
            self.epochs.at_end(disk, &logs.intact);
        }

        for (disk, logs) in &logs {
            for log in &logs.damaged {
                if let Some(sound) = replicas.get(&log.partition) {
                    self.check_prefix_before_damage(disk, log, sound);
                }
            }
        }

        for (partition, list) in &replicas {
            // A follower of Kafka does not truncate batches that diverge below its leader's log start offset.
            let from = if model.is_outside { log_start(run, partition) } else { Offset::ZERO };
            for pair in list.windows(2) {
                self.compare_replicas(pair[0], pair[1], from);
            }
        }
        vec![
            self.tally.take_judgement("no disk was read"),
            self.epochs.tally.take_judgement("no log had a leader epoch"),
        ]
    }
}
