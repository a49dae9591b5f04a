//! Writes the checkpoint files of a log directory. One task per directory does this for all shards.

use std::collections::BTreeMap;
use std::sync::Arc;

use collections::SortedSet;
use instrument::inject;
use log::OffsetCheckpoint;
use protocol::{Offset, TopicIdPartition, TopicPartition};
use runtime::{Env, Fact, Inbox, Post, inbox};
use storage::{Checkpoint, DiskError, IndexChecksums, SegmentChecksums, partition_dir};
use tokio::sync::oneshot;

use super::cleaning::request::LogId;
use super::directories::{Directories, Storage};
use super::message::{ShardMessage, ShardSender};
use crate::exit_cause::DiskFailure;

/// A new log start offset that has yet to be checkpointed.
pub struct LogStart {
    /// The partition, and the number of the attempt that opened its log.
    pub of: (protocol::TopicIdPartition, u64),
    pub name: protocol::TopicPartition,
    pub start: Offset,
    pub directory: usize,
}

/// The offsets of one log that the checkpoints record.
#[derive(Clone, Debug)]
pub struct LogOffsets {
    pub partition: TopicIdPartition,
    pub name: TopicPartition,
    pub high_watermark: Offset,
    /// The first dirty offset, if the log is compacted and was cleaned.
    pub cleaned: Option<Offset>,
    /// The recovery point and the log start offset, if their checkpoints are to be updated, too. The log start offset
    /// is [`Offset::NONE`] if the first segment implies it.
    pub recovery_point: Option<(Offset, Offset)>,
    /// The checksums of the index files. They accompany the recovery point, below which recovery trusts those files.
    pub checksums: Option<Vec<SegmentChecksums>>,
}

/// A request to the checkpoint writer.
pub enum Report {
    /// The offsets of a shard's logs. If they contain recovery points, the writer responds with
    /// [`ShardMessage::Checkpointed`].
    LogOffsets { offsets: Vec<LogOffsets>, shard: ShardSender },
    /// New log start offsets. The writer responds to each with [`ShardMessage::StartStored`].
    Starts { starts: Vec<LogStart>, shard: ShardSender },
    /// The previous report lowered the first dirty offsets of these logs. The writer responds with
    /// [`ShardMessage::CleanerCheckpointStored`] once that is durable. On a full disk, this waits until a later write
    /// succeeds.
    Lowered { logs: Vec<LogId>, shard: ShardSender },
    /// A log is about to be removed, and its entries must not apply to the next log of the same name. The writer
    /// responds once it has removed them from the files, or has failed to because the disk is full.
    Gone(TopicPartition, oneshot::Sender<()>),
    /// A log is about to move to this directory. The writer responds only if its offsets are durable.
    Adopt(LogOffsets, oneshot::Sender<()>),
    /// Write the high watermark checkpoint even if it is empty, to show that the directory is in use.
    InUse,
    /// Write everything, then respond. A full disk is then a failure, since no later attempt follows.
    Stop(oneshot::Sender<()>),
}

/// Starts the writer of a log directory, and returns the sender for its requests.
pub fn start(env: &Env, directories: &Arc<Directories>, directory: usize) -> Post<Report> {
    let storage = &directories.all[directory].storage;
    let (post, inbox) = inbox(usize::MAX);
    let startup = Arc::clone(&storage.startup);
    let mut writer = Writer {
        env: env.clone(),
        storage: storage.clone(),
        high_watermarks: startup.high_watermarks.offsets.clone(),
        recovery_points: startup.recovery_points.offsets.clone(),
        log_starts: startup.log_starts.offsets.clone(),
        cleaned: startup.cleaned.clone().unwrap_or_default().offsets,
        is_claimed: startup.is_claimed,
        changed: [false; 4],
        checksums: storage.dir.checksums().clone(),
        has_new_checksums: false,
        directories: Arc::clone(directories),
        directory,
    };

    // Writing the cleaner's checkpoint claims the directory (see `is_claimed`). Only a compaction may do that, because
    // the recovery points must be written first. So drop stale entries here, where it causes no write.
    if !writer.is_claimed {
        for name in names_without_log(storage) {
            writer.cleaned.remove(&name);
        }
    }
    inject!(start_forgets_missing_log, {
        for name in names_without_log(storage) {
            post.post(Report::Gone(name, oneshot::channel().0));
        }
    });

    env.spawn_detached("checkpoints", writer.run(inbox));
    post
}

/// The logs that a directory's checkpoints listed at startup, but that the directory did not contain.
pub(crate) fn names_without_log(storage: &Storage) -> SortedSet<TopicPartition> {
    let startup = &storage.startup;
    let checkpoints = [&startup.high_watermarks, &startup.recovery_points, &startup.log_starts];
    let mut names = SortedSet::new();
    for checkpoint in checkpoints.into_iter().chain(&startup.cleaned) {
        names.extend(checkpoint.offsets.keys().cloned());
    }

    for found in &startup.partitions {
        names.remove(&found.partition);
    }
    for future in storage.dir.futures() {
        names.remove(&future.partition);
    }
    names
}

const HIGH_WATERMARKS: usize = 0;
const RECOVERY_POINTS: usize = 1;
const LOG_STARTS: usize = 2;
const CLEANED: usize = 3;

struct Writer {
    env: Env,
    storage: Storage,
    /// Logs that are not open yet keep the offsets that the previous process wrote.
    high_watermarks: BTreeMap<TopicPartition, Offset>,
    recovery_points: BTreeMap<TopicPartition, Offset>,
    log_starts: BTreeMap<TopicPartition, Offset>,
    cleaned: BTreeMap<TopicPartition, Offset>,
    /// Whether this broker has taken over compaction in the directory, so that gaps between segments cannot come from
    /// Kafka's cleaner. See [`storage::LogDir::claim_cleaner`].
    is_claimed: bool,
    /// Which of the four maps differ from their files, indexed by [`HIGH_WATERMARKS`] and the following constants.
    changed: [bool; 4],
    checksums: IndexChecksums,
    has_new_checksums: bool,
    directories: Arc<Directories>,
    /// The index of this writer's log directory.
    directory: usize,
}

impl Writer {
    pub async fn run(mut self, mut inbox: Inbox<Report>) {
        let mut lowered = Vec::new();
        while let Some(first) = inbox.recv().await {
            let mut next = Some(first);
            let mut is_last = false;
            let mut recovery_points_to_confirm = Vec::new();
            let mut starts_to_confirm = Vec::new();
            let mut waiting = Vec::new();
            let mut adopted = Vec::new();

            // Apply all queued reports first, so that one write covers them.
            while let Some(report) = next {
                match report {
                    Report::LogOffsets { offsets, shard } => {
                        let points: Vec<_> =
                            offsets.into_iter().filter_map(|offsets| self.record_offsets(offsets)).collect();
                        if !points.is_empty() {
                            recovery_points_to_confirm.push((shard, points));
                        }
                    }
                    Report::Starts { starts, shard } => {
                        for LogStart { of, name, start, .. } in starts {
                            self.changed[LOG_STARTS] |= self.log_starts.insert(name, start) != Some(start);
                            starts_to_confirm.push((shard.clone(), of, start));
                        }
                    }
                    Report::Lowered { logs, shard } => lowered.push((shard, logs)),
                    Report::Gone(name, done) => {
                        self.forget_log(&name);
                        waiting.push(done);
                    }
                    Report::Adopt(offsets, done) => {
                        self.changed[CLEANED] |= self.cleaned.remove(&offsets.name).is_some();
                        self.record_offsets(offsets);
                        adopted.push(done);
                    }
                    Report::InUse => self.changed[HIGH_WATERMARKS] = true,
                    Report::Stop(done) => {
                        is_last = true;
                        waiting.push(done);
                    }
                }
                next = inbox.try_recv();
            }

            if self.directories.is_offline(self.directory) {
                continue;
            }
            let written = self.write().await;
            for (shard, of, start) in starts_to_confirm {
                shard.post(ShardMessage::StartStored { of, start, done: written.is_ok() });
            }
            match written {
                Ok(()) => {
                    for (shard, points) in recovery_points_to_confirm {
                        shard.post(ShardMessage::Checkpointed(self.directory, points));
                    }
                    for (shard, logs) in lowered.drain(..) {
                        shard.post(ShardMessage::CleanerCheckpointStored(logs));
                    }
                    for done in adopted {
                        let _ = done.send(());
                    }
                    self.write_checksums().await;
                }
                Err(error) if error.is_full() && !is_last => tracing::warn!(%error, "checkpoint not written"),
                Err(error) => self.directories.fail(self.directory, error.to_fatal("checkpoint")),
            }
            for done in waiting {
                let _ = done.send(());
            }
        }
    }

    /// Removes the entries of a log from all checkpoints.
    fn forget_log(&mut self, name: &TopicPartition) {
        self.set_checksums(name, Vec::new());
        self.changed[HIGH_WATERMARKS] |= self.high_watermarks.remove(name).is_some();
        self.changed[LOG_STARTS] |= self.log_starts.remove(name).is_some();
        self.changed[CLEANED] |= self.cleaned.remove(name).is_some();
        inject!(checkpoint_keeps_removed, return);
        self.changed[RECOVERY_POINTS] |= self.recovery_points.remove(name).is_some();
    }

    fn set_checksums(&mut self, name: &TopicPartition, checksums: Vec<SegmentChecksums>) {
        let dir = partition_dir(name);
        self.has_new_checksums |= self.checksums.remove(&dir).unwrap_or_default() != checksums;
        if !checksums.is_empty() {
            self.checksums.insert(dir, checksums);
        }
    }

    /// A full disk is tolerated even at shutdown, because a start does not need the checksums. Other errors are fatal,
    /// because the file is stored beside the metadata log.
    async fn write_checksums(&mut self) {
        if !self.has_new_checksums {
            return;
        }
        match self.storage.dir.write_checksums(&self.checksums).await {
            Ok(()) => self.has_new_checksums = false,
            Err(error) if error.is_full() => tracing::warn!(%error, "failed to write the index checksums"),
            Err(error) => (self.directories.fatal)(error.to_fatal("checkpoint")),
        }
    }

    /// Records the offsets of a log for the next write. Returns its recovery point, if there is one.
    pub fn record_offsets(&mut self, offsets: LogOffsets) -> Option<(TopicIdPartition, Offset)> {
        if let Some(checksums) = offsets.checksums {
            self.set_checksums(&offsets.name, checksums);
        }

        let mut put = |index: usize, map: &mut BTreeMap<TopicPartition, Offset>, offset: Offset| {
            self.changed[index] |= map.insert(offsets.name.clone(), offset) != Some(offset);
        };
        put(HIGH_WATERMARKS, &mut self.high_watermarks, offsets.high_watermark);
        if let Some(cleaned) = offsets.cleaned {
            put(CLEANED, &mut self.cleaned, cleaned);
        }

        let (point, log_start) = offsets.recovery_point?;
        put(RECOVERY_POINTS, &mut self.recovery_points, point);
        if log_start.is_none() {
            self.changed[LOG_STARTS] |= self.log_starts.remove(&offsets.name).is_some();
        } else {
            put(LOG_STARTS, &mut self.log_starts, log_start);
        }
        Some((offsets.partition, point))
    }

    /// Writes the checkpoint files that have changed.
    pub async fn write(&mut self) -> Result<(), DiskError> {
        for (index, (which, map)) in [
            (Checkpoint::Replication, &self.high_watermarks),
            (Checkpoint::RecoveryPoint, &self.recovery_points),
            (Checkpoint::LogStart, &self.log_starts),
            (Checkpoint::Cleaner, &self.cleaned),
        ]
        .into_iter()
        .enumerate()
        {
            if self.changed[index] {
                if which == Checkpoint::Cleaner && !self.is_claimed {
                    self.storage.dir.claim_cleaner().await?;
                    self.is_claimed = true;
                }
                if self.env.observed() {
                    self.env.report(Fact::CheckpointWritten { file: which.file(), offsets: map.clone() });
                }
                let content = OffsetCheckpoint { offsets: map.clone() };
                self.storage.dir.write_checkpoint(which, &content).await?;
                instrument::sometimes!("checkpoint_written");
                self.changed[index] = false;
            }
        }
        Ok(())
    }
}
