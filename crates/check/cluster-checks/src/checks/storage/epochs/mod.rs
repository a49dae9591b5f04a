//! C-EPOCH (`epoch-cache-sound`): a replica's leader epoch cache matches its log.
//!
//! The events of a run must show that:
//! - leader epochs never decrease along a log;
//! - a new leader's epoch starts at its log end offset, and is higher than all epochs in the log;
//! - a replica appends no batch with a higher epoch than its current leader epoch;
//! - a leader reports the right end offset for an epoch when a follower asks where their logs diverge.
//!
//! On disk, the entries of each `leader-epoch-checkpoint` must rise strictly. After recovery has corrected them from
//! the batches above the recovery point, they must give every batch its epoch. This module does not use the broker's
//! parser. The file's format is:
//!
//! ```text
//!  0            version
//!  2            count
//!  5 0          epoch, its first offset
//!  7 120
//! ```

#[cfg(test)]
mod tests;

use collections::SortedMap;
use history::topics::named;
use history_checks::{Tally, Violation};
use protocol::{Chunks, LeaderEpoch, NodeId, Offset, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::defaults;
use crate::disk::damage::DAMAGED;
use crate::disk::reader::{DiskBatch, ReplicaLog, checkpointed};
use crate::event::Stamped;
use crate::host_disk::HostDisk;

history_checks::rules! {
    EPOCH_OF_BATCH = "epoch-cache-sound/epoch-of-batch",
        "a batch was appended with a leader epoch that is invalid at that point in the log";
    START_OF_EPOCH = "epoch-cache-sound/start-of-epoch",
        "a new leader epoch does not start at the log end offset, or is not the highest epoch";
    END_OF_EPOCH = "epoch-cache-sound/end-of-epoch", "a leader reported the wrong end offset for a leader epoch";
    ENDLESS_TRUNCATION = "epoch-cache-sound/endless-truncation",
        "a follower is stuck in a truncation loop that removes no records";
    FILE_UNREADABLE = "epoch-cache-sound/file-unreadable", "cannot parse leader-epoch-checkpoint";
    FILE_DIFFERS = "epoch-cache-sound/file-differs",
        "leader-epoch-checkpoint does not match the log, and log recovery would not fix it";
}

const RECOVERY_POINT_CHECKPOINT: &str = "recovery-point-offset-checkpoint";

/// Why a `leader-epoch-checkpoint` file cannot be parsed.
#[derive(Debug, thiserror::Error)]
enum EpochFileError {
    #[error("the file is not text")]
    NotText,
    #[error("the file has an unknown version")]
    OtherVersion,
    #[error("the entry count is missing")]
    NoCount,
    #[error("invalid line `{line}`")]
    BadLine { line: String },
    #[error("expected {stated} entries, found {found}")]
    WrongCount { found: usize, stated: usize },
    #[error("epoch {epoch} at {start} is followed by {next_epoch} at {next_start}")]
    OutOfOrder { epoch: LeaderEpoch, start: Offset, next_epoch: LeaderEpoch, next_start: Offset },
}

/// Leader epochs with their start offsets, both in ascending order.
type EpochEntries = Vec<(LeaderEpoch, Offset)>;

/// Returns the epoch to which `offset` belongs.
fn epoch_at(entries: &EpochEntries, offset: Offset) -> Option<LeaderEpoch> {
    entries.iter().rev().find(|(_, start)| *start <= offset).map(|(epoch, _)| *epoch)
}

/// The model of one replica's log, built from its broker's events.
#[derive(Debug)]
struct LogEpochs {
    /// The epochs that follow from the log's batches and from the replica's own terms as leader.
    entries: EpochEntries,
    /// The epoch of the last batch.
    last_epoch: LeaderEpoch,
    start: Offset,
    end: Offset,
    /// Whether the epoch of every batch in the log is known.
    is_fully_known: bool,
    /// The leader epoch in which the replica last became leader or follower.
    current_epoch: LeaderEpoch,
    is_leader: bool,
    /// Whether a requested truncation will empty the log completely.
    is_full_truncation: bool,
    /// The number of consecutive truncations that removed no records, since the last role change.
    empty_truncations: i32,
    /// Whether the replica has requested a truncation. A log also truncates without a request, to remove the remains of
    /// a failed append.
    is_truncation_requested: bool,
}

impl Default for LogEpochs {
    fn default() -> Self {
        Self {
            entries: Vec::new(),
            last_epoch: LeaderEpoch::NONE,
            start: Offset::ZERO,
            end: Offset::ZERO,
            is_fully_known: true,
            current_epoch: LeaderEpoch::NONE,
            is_leader: false,
            is_full_truncation: false,
            empty_truncations: 0,
            is_truncation_requested: false,
        }
    }
}

impl LogEpochs {
    fn assign_epoch(&mut self, epoch: LeaderEpoch, start: Offset) {
        self.entries.retain(|(known, from)| *known < epoch && *from < start);
        self.entries.push((epoch, start));
    }

    fn truncate_to(&mut self, end: Offset) {
        self.entries.retain(|(_, start)| *start < end);
        self.last_epoch = self.entries.last().map_or(LeaderEpoch::NONE, |(epoch, _)| *epoch);
        self.end = end;
    }

    /// Returns the largest epoch that is not above `asked`, and its end offset.
    fn end_offset_for(&self, asked: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        let above = self.entries.partition_point(|(epoch, _)| *epoch <= asked);
        let (epoch, _) = self.entries.get(above.checked_sub(1)?)?;
        Some((*epoch, self.entries.get(above).map_or(self.end, |(_, start)| *start)))
    }
}

/// The checker of C-EPOCH. It is part of the checker of C-DISK, which reads the disks for both.
#[derive(Debug, Default)]
pub struct Epochs {
    logs: SortedMap<NodeId, SortedMap<TopicPartition, LogEpochs>>,
    pub tally: Tally,
}

impl Epochs {
    fn log(&mut self, node: NodeId, partition: &TopicPartition) -> &mut LogEpochs {
        defaults::get_or_default(self.logs.entry(node).or_default(), partition)
    }

    /// Checks that a batch's epoch is neither below the previous batch's epoch nor above the replica's leader epoch.
    fn check_append(
        &mut self,
        event: &Stamped,
        partition: &TopicPartition,
        base: Offset,
        last: Offset,
        epoch: LeaderEpoch,
    ) {
        let log = self.log(event.node, partition);
        if base < log.end {
            log.truncate_to(base);
        }
        log.is_fully_known &= log.end >= base;
        let before = log.last_epoch;
        let current_epoch = log.current_epoch;
        log.end = last.plus(1);
        if epoch > log.last_epoch {
            if log.entries.last().is_none_or(|(known, _)| *known != epoch) {
                log.assign_epoch(epoch, base);
            }
            log.last_epoch = epoch;
            self.tally.checked += 1;
        }

        let contradiction = if epoch < before {
            format!("the previous batch has epoch {before}")
        } else if epoch > current_epoch && !current_epoch.is_none() {
            format!("the replica's epoch is {current_epoch}")
        } else {
            return;
        };
        self.tally.record_violation(|| {
            Violation::of(EPOCH_OF_BATCH)
                .about_offsets([base])
                .with("batch", format!("{partition} offset {} epoch {epoch} on {}", base.0, event.host))
                .with("but", contradiction)
                .at(event)
        });
    }

    /// Checks that a new leader's epoch is higher than all epochs in its log, and starts at the log end offset.
    fn check_new_leader(&mut self, event: &Stamped, partition: &TopicPartition, epoch: LeaderEpoch, start: Offset) {
        self.tally.checked += 1;
        let log = self.log(event.node, partition);
        let last = log.last_epoch;
        let end = log.end;
        let is_fully_known = log.is_fully_known;
        log.assign_epoch(epoch, start);
        if last >= epoch || is_fully_known && start != end {
            self.tally.record_violation(|| {
                Violation::of(START_OF_EPOCH)
                    .with("leader", format!("{partition} on {}: epoch {epoch} from {}", event.host, start.0))
                    .with("log", format!("ends at {} in epoch {last}", end.0))
                    .at(event)
            });
        }
    }

    /// Checks the (epoch, end offset) that a leader `reported` for the epoch `asked`.
    fn check_epoch_end(
        &mut self,
        event: &Stamped,
        partition: &TopicPartition,
        asked: LeaderEpoch,
        reported: (LeaderEpoch, Offset),
    ) {
        let log = self.log(event.node, partition);
        if !log.is_fully_known || !log.is_leader {
            return;
        }
        let Some(expected) = log.end_offset_for(asked) else { return };
        // A leader may have dropped the epochs below its log start offset. It then reports that offset as their end.
        let is_below_log_start = expected.1 <= log.start && reported == (asked, log.start);
        self.tally.checked += 1;
        if expected != reported && !is_below_log_start {
            self.tally.record_violation(|| {
                Violation::of(END_OF_EPOCH)
                    .with_quote("request", format!("{partition} on {}: the end of epoch {asked}", event.host))
                    .with("returned", format!("epoch {} ends at {}", reported.0, reported.1))
                    .with("log", format!("epoch {} ends at {}", expected.0, expected.1))
                    .at(event)
            });
        }
    }

    /// Checks that a follower does not truncate forever. Each round of truncation must remove records or step back by
    /// an epoch (KIP-279), so the number of epochs limits the rounds that remove nothing.
    fn check_truncation_progress(&mut self, event: &Stamped, partition: &TopicPartition, removed_nothing: bool) {
        let log = self.log(event.node, partition);
        log.empty_truncations = if removed_nothing && std::mem::take(&mut log.is_truncation_requested) {
            log.empty_truncations + 1
        } else {
            0
        };
        let count = log.empty_truncations;
        let epochs = log.current_epoch.0 + 1;
        if count > epochs + 1 {
            self.tally.record_violation(|| {
                Violation::of(ENDLESS_TRUNCATION)
                    .with("log", format!("{partition} on {}: {count} times", event.host))
                    .at(event)
            });
        }
    }

    pub fn observe(&mut self, event: &Stamped, is_outside: bool) {
        match &event.what {
            Observation::Appended { partition, base, last, leader_epoch, .. } => {
                self.check_append(event, partition, *base, *last, *leader_epoch);
            }
            Observation::ReplicaRole { partition, role, leader_epoch, epoch_start, .. } => {
                let is_leader = *role == ReplicaRole::Leader;
                let log = self.log(event.node, partition);
                log.current_epoch = *leader_epoch;
                log.empty_truncations = 0;
                log.is_leader = is_leader;
                // A restarted Kafka broker leads its old epoch until it has registered, but serves nobody meanwhile.
                let is_resumed = is_outside && log.last_epoch == *leader_epoch;
                if is_leader && !is_resumed {
                    self.check_new_leader(event, partition, *leader_epoch, *epoch_start);
                }
            }
            Observation::EpochEnd { partition, asked, epoch, end } => {
                self.check_epoch_end(event, partition, *asked, (*epoch, *end))
            }
            Observation::Truncating { partition, to } => {
                let log = self.log(event.node, partition);
                log.is_full_truncation = *to == Offset::ZERO;
                log.is_truncation_requested = true;
            }
            Observation::Truncated { partition, from, to, .. } => {
                self.check_truncation_progress(event, partition, from == to);
                let log = self.log(event.node, partition);
                if std::mem::take(&mut log.is_full_truncation) {
                    log.truncate_to(Offset::ZERO);
                    log.is_fully_known = true;
                }
                log.truncate_to(*to);
            }
            Observation::LogStart { partition, to, .. } => self.log(event.node, partition).start = *to,
            Observation::LogOpened { partition, start, end, .. } => {
                let log = self.log(event.node, partition);
                log.start = *start;
                log.is_fully_known &= *end <= log.end;
                log.truncate_to(*end);
            }
            Observation::LogRemoved { partition } => {
                self.logs.entry(event.node).or_default().remove(partition);
            }
            Observation::ProcessEnded { .. } => {
                for log in self.logs.entry(event.node).or_default().values_mut() {
                    log.is_leader = false;
                    log.current_epoch = LeaderEpoch::NONE;
                    log.is_full_truncation = false;
                }
            }
            _ => {}
        }
    }

    /// Resets the model to the logs that a process is about to open, and checks their epoch files.
    pub(super) fn before_start(&mut self, disk: &HostDisk, logs: &[ReplicaLog]) {
        let found = logs.iter().map(|log| {
            let entries = entries_of_batches(&log.batches);
            let last = entries.last().map_or(LeaderEpoch::NONE, |(epoch, _)| *epoch);
            // Compaction may have removed all batches of an epoch.
            let is_fully_known = !log.compacted;
            (
                log.partition.clone(),
                LogEpochs { entries, last_epoch: last, end: log.end, is_fully_known, ..LogEpochs::default() },
            )
        });
        self.logs.insert(disk.node, found.collect());
        self.check_files(disk, logs, false);
    }

    /// Checks the epoch files at the end of the run. The broker is running, so every file must be readable.
    pub(super) fn at_end(&mut self, disk: &HostDisk, logs: &[ReplicaLog]) {
        self.check_files(disk, logs, true);
    }

    fn check_files(&mut self, disk: &HostDisk, logs: &[ReplicaLog], must_be_readable: bool) {
        // With corrupt recovery points, it is not known which part of each log recovery will read.
        if disk.damage.iter().any(|damage| damage.path.starts_with(RECOVERY_POINT_CHECKPOINT)) {
            return self.tally.exempt(logs.len(), DAMAGED);
        }
        let recovery_points = checkpointed(&disk.files, RECOVERY_POINT_CHECKPOINT);
        for log in logs {
            let recovery_point = recovery_points.get(&named(&log.partition)).copied().unwrap_or(Offset::ZERO);
            self.check_file(disk, log, recovery_point, must_be_readable);
        }
    }

    /// Checks the `leader-epoch-checkpoint` of one log. Recovery does not read the segments below `recovery_point`, so
    /// it cannot correct the file's entries there.
    fn check_file(&mut self, disk: &HostDisk, log: &ReplicaLog, recovery_point: Offset, must_be_readable: bool) {
        let Some(content) = disk.files.get(&format!("{}/leader-epoch-checkpoint", log.dir)) else { return };
        self.tally.checked += 1;
        let log_name = || format!("{} on {}", log.partition, disk.host);
        let entries = match parse(content) {
            Ok(entries) => entries,
            Err(why) if must_be_readable => {
                return self.tally.record_violation(|| {
                    Violation::of(FILE_UNREADABLE).with("log", log_name()).with("file", why.to_string())
                });
            }
            // The broker rebuilds an unreadable file from the batches.
            Err(_) => return,
        };
        if entries.first().is_none_or(|(_, start)| *start > log.first) {
            // The broker also rebuilds a file that does not cover the log's first offset.
            return;
        }

        // Recovery reads the whole segment that holds the recovery point.
        let from =
            log.segments.iter().map(|(base, _)| *base).rfind(|base| *base <= recovery_point).unwrap_or(recovery_point);
        let recovered = entries_after_recovery(entries.clone(), &log.batches, from, log.end);
        if let Some(why) = find_mismatch(&recovered, log) {
            self.tally.record_violation(|| {
                Violation::of(FILE_DIFFERS)
                    .with("log", log_name())
                    .with("recovery point", recovery_point.0.to_string())
                    .with("file", describe_entries(&entries))
                    .with("recovered", why)
            });
        }
    }
}

fn describe_entries(entries: &EpochEntries) -> String {
    let entries: Vec<String> = entries.iter().map(|(epoch, start)| format!("{epoch} from {}", start.0)).collect();
    format!("epoch {}", entries.join(", "))
}

fn entries_of_batches(batches: &[DiskBatch]) -> EpochEntries {
    let mut entries: EpochEntries = Vec::new();
    for batch in batches {
        if entries.last().is_none_or(|(epoch, _)| *epoch < batch.epoch) {
            entries.push((batch.epoch, batch.base));
        }
    }
    entries
}

/// Returns the entries that a broker has after log recovery, in which the batches from `recovery_point` on correct the
/// file.
fn entries_after_recovery(
    mut entries: EpochEntries,
    batches: &[DiskBatch],
    recovery_point: Offset,
    end: Offset,
) -> EpochEntries {
    let from = batches.partition_point(|batch| batch.base < recovery_point);
    for batch in &batches[from..] {
        if epoch_at(&entries, batch.base) == Some(batch.epoch) {
            continue;
        }
        entries.retain(|(_, start)| *start < batch.base);
        if entries.last().is_none_or(|(epoch, _)| *epoch < batch.epoch) {
            entries.push((batch.epoch, batch.base));
        }
    }
    entries.retain(|(_, start)| *start < end);
    entries
}

/// Describes the first place where `entries` and the log's batches disagree.
fn find_mismatch(entries: &EpochEntries, log: &ReplicaLog) -> Option<String> {
    // Every batch must have the epoch that the entries give to its offset.
    let mut index = 0;
    for batch in &log.batches {
        while entries.get(index + 1).is_some_and(|(_, start)| *start <= batch.base) {
            index += 1;
        }
        let epoch_in_file = entries.get(index).filter(|(_, start)| *start <= batch.base).map(|(epoch, _)| *epoch);
        if epoch_in_file != Some(batch.epoch) {
            let epoch_in_file = epoch_in_file.map_or("none".to_owned(), |epoch| epoch.to_string());
            return Some(format!(
                "offset {} has epoch {}, but the file says {epoch_in_file}",
                batch.base.0, batch.epoch
            ));
        }
    }

    // Every entry must start at a batch of its epoch, unless compaction may have removed that epoch's batches.
    if log.compacted {
        return None;
    }
    let has_batch_starting = |epoch: LeaderEpoch, start: Offset| {
        log.batches.binary_search_by_key(&start, |batch| batch.base).is_ok_and(|at| log.batches[at].epoch == epoch)
    };
    let stray = entries.iter().find(|(epoch, start)| *start > log.first && !has_batch_starting(*epoch, *start));
    stray.map(|(epoch, start)| {
        format!("the file says that epoch {epoch} starts at {}, but no batch with that epoch starts there", start.0)
    })
}

fn parse(content: &Chunks) -> Result<EpochEntries, EpochFileError> {
    let bytes = content.to_vec();
    let text = std::str::from_utf8(&bytes).map_err(|_| EpochFileError::NotText)?;
    if text.is_empty() {
        return Ok(Vec::new());
    }

    let mut lines = text.lines();
    let number = |line: Option<&str>| line.and_then(|line| line.trim().parse::<usize>().ok());
    if number(lines.next()) != Some(0) {
        return Err(EpochFileError::OtherVersion);
    }
    let count = number(lines.next()).ok_or(EpochFileError::NoCount)?;

    let entry = |line: &str| {
        let (epoch, start) = line.split_once(' ')?;
        Some((LeaderEpoch(epoch.parse().ok()?), Offset(start.trim().parse().ok()?)))
    };
    let entries: EpochEntries = lines
        .map(|line| entry(line).ok_or_else(|| EpochFileError::BadLine { line: line.to_owned() }))
        .collect::<Result<_, _>>()?;

    if entries.len() != count {
        return Err(EpochFileError::WrongCount { found: entries.len(), stated: count });
    }
    for (&(epoch, start), &(next_epoch, next_start)) in entries.iter().zip(entries.iter().skip(1)) {
        if epoch >= next_epoch || start >= next_start {
            return Err(EpochFileError::OutOfOrder { epoch, start, next_epoch, next_start });
        }
    }
    Ok(entries)
}
