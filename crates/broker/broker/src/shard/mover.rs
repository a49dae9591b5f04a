//! The task that moves one log to another directory (KIP-113).
//!
//! | step | after a crash |
//! |---|---|
//! | the files are copied into `….<id>-future` and compared | the original serves, and the move begins again |
//! | the controller is told the new directory | the same |
//! | the log is paused, the rest is copied and compared, and its offsets are checkpointed at the target | the same |
//! | the original is renamed to `….<id>-delete` | the copy serves: the equal ids prove that it is complete |
//! | the copy gets the partition's name, and the log continues in it | the copy serves |

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{Either, select};
use protocol::{TopicIdPartition, TopicPartition, Uuid};
use runtime::Env;
use storage::{CopyError, DiskError, LogCopy, MovableDisk, OpenError, partition_dir, renamed_dir};
use tokio::sync::oneshot;

use super::directories::Directories;
use super::message::{ShardMessage, ShardSender};
use super::requests::directories::{DirectoryRequest, MoveEnd, MoveStep};
use crate::exit_cause::DiskFailure;

/// The maximum size of one copy or comparison step.
const CHUNK_BYTES: u64 = 1 << 20;

/// The future log has caught up once a pass copies at most one chunk, or takes at most this long.
const SHORT_PASS_DURATION: Duration = Duration::from_millis(250);

/// How a shard cancels a move.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Cancel {
    ForGood,
    /// An empty future log stays, so that the next start begins the move again.
    UntilNextStart,
}

pub struct Mover {
    pub env: Env,
    pub directories: Arc<Directories>,
    pub shard: ShardSender,
    pub partition: TopicIdPartition,
    pub name: TopicPartition,
    pub disk: MovableDisk,
    pub from: usize,
    pub to: usize,
    /// The id in the directory names of both the future log and the retired original.
    pub id: Uuid,
}

impl Mover {
    /// Starts the move. The shard can cancel it through `cancelled` until it accepts [`MoveStep::Complete`].
    pub fn start(self, cancelled: oneshot::Receiver<Cancel>) {
        let target = self.directories.dir(self.to).disk().clone();
        let copy = LogCopy::new(&self.disk, partition_dir(&self.name), target, self.future_dir());
        self.env.clone().spawn_detached("move-log", async move {
            let prepared = match select(cancelled, pin!(self.prepare(copy))).await {
                Either::Left((cancel, _)) => Err(cancel.unwrap_or(Cancel::ForGood)),
                Either::Right((Ok(true), _)) => Ok(()),
                Either::Right((Ok(false), _)) => Err(Cancel::ForGood),
                Either::Right((Err(error), _)) => {
                    self.copy_failed(&error);
                    Err(Cancel::ForGood)
                }
            };

            let end = match prepared {
                Ok(()) => self.switch().await,
                Err(cancel) => self.abandon(cancel).await,
            };
            self.report_step(MoveStep::Ended(end));
        });
    }

    fn future_dir(&self) -> String {
        renamed_dir(&partition_dir(&self.name), self.id, "future")
    }

    fn report_step(&self, step: MoveStep) {
        self.shard.post(ShardMessage::Directory(DirectoryRequest::Step(self.partition, step)));
    }

    /// Reports a step and waits for the shard's approval. Returns whether the move may continue.
    async fn request_approval(&self, step: fn(oneshot::Sender<()>) -> MoveStep) -> bool {
        let (reply, response) = oneshot::channel();
        self.report_step(step(reply));
        response.await.is_ok()
    }

    /// Creates and fills the future log. Returns whether it may replace the log.
    async fn prepare(&self, mut copy: LogCopy) -> Result<bool, CopyError> {
        match self.directories.dir(self.to).create(self.future_dir(), self.partition.topic_id).await {
            Ok(_) => instrument::sometimes!("move_begun"),
            Err(OpenError::Disk(error)) => return Err(CopyError::Target(error)),
            Err(_) => return Ok(false),
        }

        let _permit = self.directories.copy_permits.acquire().await;
        self.catch_up(&mut copy).await?;
        instrument::sometimes!("move_caught_up");
        if !self.request_approval(MoveStep::CaughtUp).await {
            return Ok(false);
        }

        self.catch_up(&mut copy).await?;
        copy.finish(CHUNK_BYTES).await?;
        Ok(self.request_approval(MoveStep::Complete).await)
    }

    /// Copies and compares the log in passes, until little has been appended during a pass.
    async fn catch_up(&self, copy: &mut LogCopy) -> Result<(), CopyError> {
        let chunk_bytes = || self.directories.move_rate().map_or(CHUNK_BYTES, |rate| (rate / 4).clamp(1, CHUNK_BYTES));
        loop {
            let began = self.env.mono();
            let mut copied = 0;
            copy.begin_pass().await?;
            while let Some(bytes) = copy.step(chunk_bytes()).await? {
                copied += bytes;
                self.env.sleep_until(self.directories.charge_move(self.env.mono(), bytes)).await;
            }
            // The comparison uses the disks as much as the copy, so it counts against the throttle, too.
            while let Some(bytes) = copy.compare_step(chunk_bytes()).await? {
                self.env.sleep_until(self.directories.charge_move(self.env.mono(), bytes)).await;
            }
            if copied <= CHUNK_BYTES || self.env.mono().since(began) <= SHORT_PASS_DURATION {
                return Ok(());
            }
        }
    }

    /// Logs the error, and takes the directory offline if its disk has failed.
    fn copy_failed(&self, error: &CopyError) {
        tracing::error!(partition = %self.name, %error, "the replica is not moved to another directory");
        let (directory, error) = match error {
            CopyError::Source(error) => (self.from, error),
            CopyError::Target(error) => (self.to, error),
            CopyError::Differs { .. } => return,
        };
        if error.is_of_disk() && !error.is_full() {
            self.directories.take_offline(directory, &error.to_fatal_of("move", &self.name));
        }
    }

    async fn abandon(&self, cancel: Cancel) -> MoveEnd {
        let dir = self.directories.dir(self.to);
        if !self.directories.is_offline(self.to) {
            // Errors are ignored, because the next start cleans up whatever is left.
            drop(dir.remove(&self.future_dir()).await);
            if cancel == Cancel::UntilNextStart {
                drop(dir.create(self.future_dir(), self.partition.topic_id).await);
            }
        }
        MoveEnd::Abandoned
    }

    /// Retires the original log, and puts the future log in its place.
    async fn switch(&self) -> MoveEnd {
        instrument::sometimes!("move_switching");
        if let Err(error) = self.directories.dir(self.from).rename_to_delete(&partition_dir(&self.name), self.id).await
        {
            return self.fail_switch(self.from, &error);
        }
        instrument::sometimes!("move_retired");

        let target = self.directories.dir(self.to);
        if let Err(error) = target.promote(&self.future_dir(), &self.name).await {
            return self.fail_switch(self.to, &error);
        }
        match self.disk.switch_to(target.disk()).await {
            Ok(()) => MoveEnd::Moved,
            Err(error) => self.fail_switch(self.to, &error),
        }
    }

    /// Fails the directory in which a step of the switch has failed. It is then unknown which copy has the log's name.
    fn fail_switch(&self, directory: usize, error: &DiskError) -> MoveEnd {
        self.directories.fail(directory, error.to_fatal_of("move", &self.name));
        MoveEnd::InDoubt { is_retired: directory == self.to }
    }
}
