//! C-EPOCH: what a replica knows about the leader epochs of its log matches the log.
//!
//! From the stream: epochs rise along a log. A leader's epoch begins at the end of its log and is higher than all
//! before. A replica appends only epochs that it has heard of. A replica that asks where its log and another part
//! gets the right response.
//!
//! From the disks: each `leader-epoch-checkpoint` rises strictly, and together with the batches above the recovery
//! point it gives every batch its epoch. This module has its own reader of the file:
//!
//! ```text
//!  0            version
//!  2            count
//!  5 0          epoch, its first offset
//!  7 120
//! ```

#[cfg(test)]
mod tests;

use check::{Tally, Violation};
use collections::SortedMap;
use history::topics::named;
use protocol::{Chunks, LeaderEpoch, NodeId, Offset, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::disk::damage::DAMAGED;
use crate::disk::reader::{DiskBatch, ReplicaLog, checkpointed};
use crate::event::Stamped;
use crate::known;
use crate::run_end::HostDisk;

check::rules! {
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

const POINTS: &str = "recovery-point-offset-checkpoint";

/// Why a file is no list of leader epochs.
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

/// Epochs and their first offsets, both rising.
type Entries = Vec<(LeaderEpoch, Offset)>;

/// The epoch that `offset` lies in.
fn cover(entries: &Entries, offset: Offset) -> Option<LeaderEpoch> {
    entries.iter().rev().find(|(_, start)| *start <= offset).map(|(epoch, _)| *epoch)
}

/// One replica's log, as its broker reports it.
#[derive(Debug)]
struct Log {
    /// As the batches and the replica's own leaderships say.
    entries: Entries,
    /// The epoch of the last batch.
    last: LeaderEpoch,
    start: Offset,
    end: Offset,
    /// Whether every batch is known.
    certain: bool,
    /// The epoch of the replica's last role.
    role: LeaderEpoch,
    leads: bool,
    /// Whether the log is about to begin again.
    anew: bool,
    /// The truncations in a row that cut nothing, in this role.
    idle_cuts: i32,
    /// Whether the replica has asked for a truncation. A log also cuts by itself what a failed append has left.
    is_cut_requested: bool,
}

impl Default for Log {
    fn default() -> Self {
        Self {
            entries: Vec::new(),
            last: LeaderEpoch::NONE,
            start: Offset::ZERO,
            end: Offset::ZERO,
            certain: true,
            role: LeaderEpoch::NONE,
            leads: false,
            anew: false,
            idle_cuts: 0,
            is_cut_requested: false,
        }
    }
}

impl Log {
    fn assign(&mut self, epoch: LeaderEpoch, start: Offset) {
        self.entries.retain(|(known, from)| *known < epoch && *from < start);
        self.entries.push((epoch, start));
    }

    fn cut(&mut self, end: Offset) {
        self.entries.retain(|(_, start)| *start < end);
        self.last = self.entries.last().map_or(LeaderEpoch::NONE, |(epoch, _)| *epoch);
        self.end = end;
    }

    /// The largest epoch up to `asked`, and where it ends.
    fn end_of(&self, asked: LeaderEpoch) -> Option<(LeaderEpoch, Offset)> {
        let above = self.entries.partition_point(|(epoch, _)| *epoch <= asked);
        let (epoch, _) = self.entries.get(above.checked_sub(1)?)?;
        Some((*epoch, self.entries.get(above).map_or(self.end, |(_, start)| *start)))
    }
}

/// The state of C-EPOCH. C-DISK reads the disks and passes on what it has read.
#[derive(Debug, Default)]
pub struct Epochs {
    logs: SortedMap<NodeId, SortedMap<TopicPartition, Log>>,
    pub tally: Tally,
}

impl Epochs {
    fn log(&mut self, node: NodeId, partition: &TopicPartition) -> &mut Log {
        known::of(self.logs.entry(node).or_default(), partition)
    }

    fn appended(
        &mut self,
        event: &Stamped,
        partition: &TopicPartition,
        base: Offset,
        last: Offset,
        epoch: LeaderEpoch,
    ) {
        let log = self.log(event.node, partition);
        if base < log.end {
            log.cut(base);
        }
        log.certain &= log.end >= base;
        let before = log.last;
        let role = log.role;
        log.end = last.plus(1);
        if epoch > log.last {
            if log.entries.last().is_none_or(|(known, _)| *known != epoch) {
                log.assign(epoch, base);
            }
            log.last = epoch;
            self.tally.judged += 1;
        }
        let contradiction = if epoch < before {
            format!("the previous batch has epoch {before}")
        } else if epoch > role && !role.is_none() {
            format!("the replica's epoch is {role}")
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

    fn leads(&mut self, event: &Stamped, partition: &TopicPartition, epoch: LeaderEpoch, start: Offset) {
        self.tally.judged += 1;
        let log = self.log(event.node, partition);
        let last = log.last;
        let end = log.end;
        let certain = log.certain;
        log.assign(epoch, start);
        if last >= epoch || certain && start != end {
            self.tally.record_violation(|| {
                Violation::of(START_OF_EPOCH)
                    .with("leader", format!("{partition} on {}: epoch {epoch} from {}", event.host, start.0))
                    .with("log", format!("ends at {} in epoch {last}", end.0))
                    .at(event)
            });
        }
    }

    fn check_epoch_end(
        &mut self,
        event: &Stamped,
        partition: &TopicPartition,
        asked: LeaderEpoch,
        reported: (LeaderEpoch, Offset),
    ) {
        let log = self.log(event.node, partition);
        if !log.certain || !log.leads {
            return;
        }
        let Some(truth) = log.end_of(asked) else { return };
        // A log need not know the epochs below its start. Each of them ends there.
        let is_forgotten = truth.1 <= log.start && reported == (asked, log.start);
        self.tally.judged += 1;
        if truth != reported && !is_forgotten {
            self.tally.record_violation(|| {
                Violation::of(END_OF_EPOCH)
                    .with("request", format!("{partition} on {}: the end of epoch {asked}", event.host))
                    .with("returned", format!("epoch {} ends at {}", reported.0, reported.1))
                    .with("log", format!("epoch {} ends at {}", truth.0, truth.1))
                    .at(event)
            });
        }
    }

    /// Checks that a follower comes to an end with its truncations: each one takes records or an epoch away (KIP-279).
    fn reconciles(&mut self, event: &Stamped, partition: &TopicPartition, is_idle: bool) {
        let log = self.log(event.node, partition);
        log.idle_cuts = if is_idle && std::mem::take(&mut log.is_cut_requested) { log.idle_cuts + 1 } else { 0 };
        let cuts = log.idle_cuts;
        let epochs = log.role.0 + 1;
        if cuts > epochs + 1 {
            self.tally.record_violation(|| {
                Violation::of(ENDLESS_TRUNCATION)
                    .with("log", format!("{partition} on {}: {cuts} times", event.host))
                    .at(event)
            });
        }
    }

    pub fn observe(&mut self, event: &Stamped) {
        match &event.what {
            Observation::Appended { partition, base, last, leader_epoch, .. } => {
                self.appended(event, partition, *base, *last, *leader_epoch);
            }
            Observation::ReplicaRole { partition, role, leader_epoch, epoch_start, .. } => {
                let leads = *role == ReplicaRole::Leader;
                let log = self.log(event.node, partition);
                log.role = *leader_epoch;
                log.idle_cuts = 0;
                log.leads = leads;
                if leads {
                    self.leads(event, partition, *leader_epoch, *epoch_start);
                }
            }
            Observation::EpochEnd { partition, asked, epoch, end } => {
                self.check_epoch_end(event, partition, *asked, (*epoch, *end))
            }
            Observation::Truncating { partition, to } => {
                let log = self.log(event.node, partition);
                log.anew = *to == Offset::ZERO;
                log.is_cut_requested = true;
            }
            Observation::Truncated { partition, from, to, .. } => {
                self.reconciles(event, partition, from == to);
                let log = self.log(event.node, partition);
                if std::mem::take(&mut log.anew) {
                    log.cut(Offset::ZERO);
                    log.certain = true;
                }
                log.cut(*to);
            }
            Observation::LogStart { partition, to, .. } => self.log(event.node, partition).start = *to,
            Observation::LogOpened { partition, start, end, .. } => {
                let log = self.log(event.node, partition);
                log.start = *start;
                log.certain &= *end <= log.end;
                log.cut(*end);
            }
            Observation::LogRemoved { partition } => {
                self.logs.entry(event.node).or_default().remove(partition);
            }
            Observation::ProcessEnded { .. } => {
                for log in self.logs.entry(event.node).or_default().values_mut() {
                    log.leads = false;
                    log.role = LeaderEpoch::NONE;
                    log.anew = false;
                }
            }
            _ => {}
        }
    }

    /// A process is about to start with these logs.
    pub(super) fn before_start(&mut self, disk: &HostDisk, logs: &[ReplicaLog]) {
        let found = logs.iter().map(|log| {
            let entries = of_batches(&log.batches);
            let last = entries.last().map_or(LeaderEpoch::NONE, |(epoch, _)| *epoch);
            // Compaction may have removed all batches of an epoch.
            let certain = !log.compacted;
            (log.partition.clone(), Log { entries, last, end: log.end, certain, ..Log::default() })
        });
        self.logs.insert(disk.node, found.collect());
        self.files(disk, logs, false);
    }

    /// The run is over. If `whole`, the process runs, so its files must be whole.
    pub(super) fn at_end(&mut self, disk: &HostDisk, logs: &[ReplicaLog]) {
        self.files(disk, logs, true);
    }

    fn files(&mut self, disk: &HostDisk, logs: &[ReplicaLog], whole: bool) {
        // A fault may have changed the recovery points, which say which part of a log is not read again.
        if disk.damage.iter().any(|damage| damage.path.starts_with(POINTS)) {
            return self.tally.exempt(logs.len(), DAMAGED);
        }
        let points = checkpointed(&disk.files, POINTS);
        for log in logs {
            let point = points.get(&named(&log.partition)).copied().unwrap_or(Offset::ZERO);
            self.file(disk, log, point, whole);
        }
    }

    /// Evaluates a checkpoint file. Everything below `point` is durable and not read again.
    fn file(&mut self, disk: &HostDisk, log: &ReplicaLog, point: Offset, whole: bool) {
        let Some(content) = disk.files.get(&format!("{}/leader-epoch-checkpoint", log.dir)) else { return };
        self.tally.judged += 1;
        let whose = || format!("{} on {}", log.partition, disk.host);
        let entries = match parse(content) {
            Ok(entries) => entries,
            Err(why) if whole => {
                return self.tally.record_violation(|| {
                    Violation::of(FILE_UNREADABLE).with("log", whose()).with("file", why.to_string())
                });
            }
            // The broker builds the file again from the batches.
            Err(_) => return,
        };
        if entries.first().is_none_or(|(_, start)| *start > log.first) {
            // The broker also builds a file again that does not cover the beginning of the log.
            return;
        }
        // Recovery reads the whole segment that holds the recovery point.
        let from = log.segments.iter().map(|(base, _)| *base).rfind(|base| *base <= point).unwrap_or(point);
        let recovered = recover(entries.clone(), &log.batches, from, log.end);
        if let Some(why) = contradiction(&recovered, log) {
            self.tally.record_violation(|| {
                Violation::of(FILE_DIFFERS)
                    .with("log", whose())
                    .with("recovery point", point.0.to_string())
                    .with("file", listed(&entries))
                    .with("recovered", why)
            });
        }
    }
}

fn listed(entries: &Entries) -> String {
    let entries: Vec<String> = entries.iter().map(|(epoch, start)| format!("{epoch} from {}", start.0)).collect();
    format!("epoch {}", entries.join(", "))
}

fn of_batches(batches: &[DiskBatch]) -> Entries {
    let mut entries: Entries = Vec::new();
    for batch in batches {
        if entries.last().is_none_or(|(epoch, _)| *epoch < batch.epoch) {
            entries.push((batch.epoch, batch.base));
        }
    }
    entries
}

/// The epochs after a process has opened the log: the batches above the recovery point correct the file.
fn recover(mut entries: Entries, batches: &[DiskBatch], point: Offset, end: Offset) -> Entries {
    let from = batches.partition_point(|batch| batch.base < point);
    for batch in &batches[from..] {
        if cover(&entries, batch.base) == Some(batch.epoch) {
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

/// The first place where entries and batches disagree.
fn contradiction(entries: &Entries, log: &ReplicaLog) -> Option<String> {
    let mut place = 0;
    for batch in &log.batches {
        while entries.get(place + 1).is_some_and(|(_, start)| *start <= batch.base) {
            place += 1;
        }
        let said = entries.get(place).filter(|(_, start)| *start <= batch.base).map(|(epoch, _)| *epoch);
        if said != Some(batch.epoch) {
            let said = said.map_or("none".to_owned(), |epoch| epoch.to_string());
            return Some(format!("offset {} has epoch {}, but the file says {said}", batch.base.0, batch.epoch));
        }
    }
    if log.compacted {
        // The batches of an epoch may be gone.
        return None;
    }
    let begins = |epoch: LeaderEpoch, start: Offset| {
        log.batches.binary_search_by_key(&start, |batch| batch.base).is_ok_and(|at| log.batches[at].epoch == epoch)
    };
    let stray = entries.iter().find(|(epoch, start)| *start > log.first && !begins(*epoch, *start));
    stray.map(|(epoch, start)| {
        format!("the file says that epoch {epoch} starts at {}, but no batch with that epoch starts there", start.0)
    })
}

fn parse(content: &Chunks) -> Result<Entries, EpochFileError> {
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
    let entries: Entries = lines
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
