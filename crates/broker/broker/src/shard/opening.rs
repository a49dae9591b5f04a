//! Opens and removes logs, in tasks of their own that may wait for the disk.

use std::sync::Arc;
use std::time::Duration;

use instrument::inject;
use protocol::{Offset, TopicIdPartition, TopicPartition, Uuid};
use runtime::observation::ProducerEnd;
use runtime::{Env, FatalError, Observation};
use storage::{DiskError, Log, LogConfig, LogDir, OpenError, OpenHow, Redundancy};
use tokio::sync::oneshot;

use super::directories::{Directories, Place, Storage};
use super::file_limits::FileLimits;
use super::message::{Opened, ShardMessage, ShardSender};
use crate::exit_cause::DiskFailure;

/// The delay before a retry when the disk is full or no file descriptor is available.
pub const RETRY_BACKOFF: Duration = Duration::from_millis(500);

/// What is needed to open a log.
pub struct Opening {
    pub partition: TopicIdPartition,
    pub name: TopicPartition,
    /// The number of this attempt to open a log, unique within the shard.
    pub opening: u64,
    pub config: LogConfig,
    /// Whether the log existed at the start of the process. Only then do the checkpoints of the previous process apply
    /// to it.
    pub existed_at_startup: bool,
    /// Whether the log's directory already exists, with the right topic id in `partition.metadata`.
    pub has_topic_id: bool,
    pub place: Place,
    /// The directory of a future log that is renamed to become this log.
    pub future: Option<String>,
    pub redundancy: Redundancy,
    /// Set if this process has closed the log for a repair and is reopening it.
    pub after_repair: Option<storage::Opening>,
}

impl Opening {
    /// Opens the log in a task of its own, which sends [`ShardMessage::Opened`] to the shard.
    pub fn start(self, env: &Env, directories: &Directories, shard_sender: ShardSender) {
        let task_env = env.clone();
        let storage = directories.all[self.place.directory].storage.clone();
        env.spawn_detached("open-log", async move {
            let partition = self.partition;
            let opening = self.opening;
            let result = self.open(&task_env, &storage, shard_sender.clone()).await;
            shard_sender.post(ShardMessage::Opened(Box::new(Opened { partition, opening, result })));
        });
    }

    /// Opens and recovers the log. Returns it with its checkpointed high watermark.
    pub async fn open(
        &self,
        env: &Env,
        storage: &Storage,
        shard_sender: ShardSender,
    ) -> Result<(Log, Offset), OpenError> {
        if let Some(future) = &self.future {
            match storage.dir.promote(future, &self.name).await {
                Ok(_) => instrument::sometimes!("future_promoted"),
                // An earlier attempt to open the log has renamed it.
                Err(error) if error.source.kind() == std::io::ErrorKind::NotFound => {}
                Err(error) => return Err(error.into()),
            }
        }

        // An existing directory needs no fsync here. A clean shutdown has made its entries durable, or else the opening
        // of the metadata log and the recovery of this log do.
        let dir = if self.has_topic_id {
            storage::partition_dir(&self.name)
        } else {
            storage.dir.create_partition(&self.name, self.partition.topic_id).await?
        };

        let mut known = self.after_repair.clone().unwrap_or_else(|| self.known_from_last_process(storage, &dir));
        known.redundancy = self.redundancy;
        if self.existed_at_startup {
            let checkpoint = storage.startup.cleaned.as_ref();
            known.cleaned = checkpoint.and_then(|checkpoint| checkpoint.offsets.get(&self.name)).copied();
        }

        let how = known.how;
        let partition = self.partition;
        let opening = self.opening;
        let completions =
            move |token, result| shard_sender.post(ShardMessage::Disk { partition, opening, token, result });
        let disk = self.place.disk.clone();
        let (mut log, recovery) = Log::open_partition(disk, &dir, self.config.clone(), &known, completions).await?;

        for warning in recovery.warnings() {
            tracing::warn!(partition = %self.name, "{warning}");
        }
        if let Some(offset) = recovery.kept_from {
            instrument::guards::armed("kept-records", &self.name.topic, self.name.partition, offset.0);
        }
        if recovery.is_start_restored {
            instrument::guards::acted("kept-records", &self.name);
        }

        inject!(producers_expire_at_start, log.expire_producers(env.now().wall, Duration::from_secs(3)));
        inject!(producers_lost_with_cut if recovery.cut.is_some(), {
            log.expire_producers(env.now().wall, Duration::ZERO);
        });
        let mut high_watermark = how.high_watermark;
        inject!(unclean_start_commits_all if !how.clean, high_watermark = log.log_end_offset());

        let topic_id = self.partition.topic_id;
        env.observe(Observation::ReplicaAssigned { partition: self.name.clone(), topic_id });
        env.observe(Observation::LogOpened {
            partition: self.name.clone(),
            start: log.log_start_offset(),
            end: log.log_end_offset(),
            clean: how.clean,
            producers: Some(log.producers().iter().map(producer_end).collect()),
        });
        Ok((log, high_watermark))
    }

    fn known_from_last_process(&self, storage: &Storage, dir: &str) -> storage::Opening {
        if !self.existed_at_startup {
            return storage::Opening::new(OpenHow::UNKNOWN, Vec::new());
        }
        let mut how = storage.startup.how(&self.name);
        how.clean &= self.future.is_none();
        storage::Opening::new(how, storage.dir.checksums().get(dir).cloned().unwrap_or_default())
    }
}

fn producer_end((id, state): (i64, &::log::ProducerState)) -> ProducerEnd {
    ProducerEnd { id, epoch: state.epoch, last_sequence: state.last_sequence() }
}

/// What happens to a partition directory after it has been renamed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Disposal {
    /// It is kept, as in Kafka, since its `partition.metadata` may merely be damaged.
    Stray,
    /// Its files are deleted after this time.
    After(Duration),
    Now,
}

/// What is needed to remove the directory of a partition.
pub struct Removal {
    pub name: TopicPartition,
    /// Makes the new name of the directory unique.
    pub id: Uuid,
    pub directory: usize,
    /// The name of the partition directory within the log directory.
    pub dir: String,
    pub disposal: Disposal,
    /// Resolves when the checkpoints no longer mention the log.
    pub forgotten: oneshot::Receiver<()>,
}

impl Removal {
    /// Removes the directory in a task of its own, which sends [`ShardMessage::Removed`] to the shard.
    pub fn start(self, env: &Env, directories: Arc<Directories>, file_limits: FileLimits, shard_sender: ShardSender) {
        let Self { name, id, directory, dir: from, disposal, forgotten } = self;
        let task_env = env.clone();
        env.spawn_detached("remove-log", async move {
            let dir = directories.dir(directory).clone();
            let _ = forgotten.await;
            let permit = file_limits.removals.acquire().await;
            let renamed = if directories.is_offline(directory) {
                Ok(None)
            } else {
                let suffix = if disposal == Disposal::Stray { "stray" } else { "delete" };
                rename(&task_env, &dir, &from, storage::renamed_dir(&storage::partition_dir(&name), id, suffix)).await
            };
            drop(permit);

            // If the rename has failed, take the log directory offline. The shard gets the error only if that is
            // impossible.
            let why = |error: &storage::DiskError| {
                FatalError::new(error.to_string()).caused_by(error.disk_cause()).about_logs([name.clone()])
            };
            let error = match &renamed {
                Err(error) if !directories.take_offline(directory, &why(error)) => Some(error.clone()),
                _ => None,
            };
            shard_sender.post(ShardMessage::Removed { name, error });

            let delay = match disposal {
                Disposal::Stray => return,
                Disposal::After(delay) => file_limits.delete_delay(directory, delay),
                Disposal::Now => Duration::ZERO,
            };
            if let Ok(Some(renamed)) = renamed {
                delete_after(task_env, dir, renamed, delay, file_limits).await;
            }
        });
    }
}

/// Deletes a renamed directory after `delay`, during which an operator can rescue a topic that was deleted by mistake.
pub(crate) async fn delete_after(env: Env, log_dir: LogDir, dir: String, delay: Duration, file_limits: FileLimits) {
    inject!(deleted_directory_stays, return);
    env.sleep(delay).await;
    let _permit = file_limits.removals.acquire().await;
    if let Err(error) = log_dir.remove(&dir).await {
        tracing::warn!(%dir, %error, "failed to delete an obsolete partition directory");
    }
}

/// Renames a directory, and retries while the disk is full. Returns the new name, or `None` if the directory does not
/// exist because there was never space to create it.
async fn rename(env: &Env, dir: &LogDir, from: &str, to: String) -> Result<Option<String>, DiskError> {
    loop {
        match dir.rename(from, to.clone()).await {
            Err(error) if error.source.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(error) if error.is_full() => env.sleep(RETRY_BACKOFF).await,
            renamed => return renamed.map(Some),
        }
    }
}
