//! Opens and removes logs, in tasks of their own that may wait for the disk.

use std::sync::Arc;
use std::time::Duration;

use protocol::{Offset, TopicIdPartition, TopicPartition, Uuid};
use runtime::observation::ProducerEnd;
use runtime::{Env, Observation, Post};
use storage::{DiskError, Log, LogConfig, LogDir, OpenError, OpenHow, Startup};
use tokio::sync::oneshot;

use super::message::{Opened, ShardMessage};

/// The time between two attempts to open a log while the disk is full.
pub const RETRY: Duration = Duration::from_millis(500);

/// A log directory, and what it contained at the start of the process.
#[derive(Clone, Debug)]
pub struct Storage {
    pub dir: LogDir,
    pub startup: Arc<Startup>,
}

/// What is needed to open a log.
pub struct Opening {
    pub partition: TopicIdPartition,
    pub name: TopicPartition,
    pub opening: u64,
    pub config: LogConfig,
    /// Whether the log existed at the start of the process. Only then do the checkpoints of the previous process apply
    /// to it.
    pub found: bool,
}

impl Opening {
    /// Opens the log in a task of its own, which sends [`ShardMessage::Opened`] to the shard.
    pub fn start(self, env: &Env, storage: &Storage, post: Post<ShardMessage>) {
        let (env_, storage) = (env.clone(), storage.clone());
        env.spawn_detached("open-log", async move {
            let (partition, opening) = (self.partition, self.opening);
            let mut result = self.open(&env_, &storage, post.clone()).await;
            while let Err(OpenError::Disk(error)) = &result
                && error.is_full()
            {
                // A full disk is a temporary condition.
                probe::sometimes!("log_open_full");
                tracing::warn!(partition = %self.name, %error, "the log cannot be opened while the disk is full; it will be tried again");
                env_.sleep(RETRY).await;
                result = self.open(&env_, &storage, post.clone()).await;
            }
            post.post(ShardMessage::Opened(Box::new(Opened { partition, opening, result })));
        });
    }

    pub async fn open(
        &self,
        env: &Env,
        storage: &Storage,
        post: Post<ShardMessage>,
    ) -> Result<(Log, Offset), OpenError> {
        let dir = storage.dir.create_partition(&self.name, self.partition.topic_id).await?;
        let (how, high_watermark) = if self.found {
            (storage.startup.how(&self.name), storage.startup.high_watermark(&self.name))
        } else {
            (OpenHow::UNKNOWN, Offset::ZERO)
        };
        let (partition, opening) = (self.partition, self.opening);
        let completions = move |token, result| post.post(ShardMessage::Disk { partition, opening, token, result });
        let disk = storage.dir.disk().clone();
        let (log, recovery) = Log::open(disk, &dir, self.config.clone(), how, completions).await?;
        for warning in recovery.warnings() {
            tracing::warn!(partition = %self.name, "{warning}");
        }
        let topic_id = self.partition.topic_id;
        env.observe(Observation::ReplicaAssigned { partition: self.name.clone(), topic_id });
        env.observe(Observation::LogOpened {
            partition: self.name.clone(),
            start: log.log_start_offset(),
            end: log.log_end_offset(),
            clean: how.clean,
            producers: log.producers().iter().map(known).collect(),
        });
        Ok((log, high_watermark))
    }
}

fn known((id, state): (i64, &::log::ProducerState)) -> ProducerEnd {
    ProducerEnd { id, epoch: state.epoch, last_sequence: state.last_sequence() }
}

/// Takes the directory of a partition out of service and deletes it after `delay`. Without a delay the log is a stray,
/// which is only renamed, as in Kafka, since its `partition.metadata` may be damaged. The task begins once the
/// checkpoints have `forgotten` the log, and sends [`ShardMessage::Removed`] to the shard.
pub fn remove(
    env: &Env,
    storage: &Storage,
    name: TopicPartition,
    id: Uuid,
    delay: Option<Duration>,
    forgotten: oneshot::Receiver<()>,
    post: Post<ShardMessage>,
) {
    let (dir, clock) = (storage.dir.clone(), env.clone());
    env.spawn_detached("remove-log", async move {
        let _ = forgotten.await;
        let renamed = rename(&dir, &name, id, delay.is_none()).await;
        post.post(ShardMessage::Removed { name: name.clone(), error: renamed.as_ref().err().cloned() });
        if let (Ok(renamed), Some(delay)) = (renamed, delay) {
            delete_after(clock, dir, renamed, delay).await;
        }
    });
}

/// Deletes a directory that is out of service. Until then an operator can save a topic that was deleted by mistake.
pub async fn delete_after(env: Env, log_dir: LogDir, dir: String, delay: Duration) {
    env.sleep(delay).await;
    if let Err(error) = log_dir.remove(&dir).await {
        tracing::warn!(%dir, %error, "a directory that is out of service was not removed");
    }
}

async fn rename(dir: &LogDir, name: &TopicPartition, id: Uuid, stray: bool) -> Result<String, DiskError> {
    let from = storage::partition_dir(name);
    if stray { dir.rename_to_stray(&from, id).await } else { dir.rename_to_delete(&from, id).await }
}
