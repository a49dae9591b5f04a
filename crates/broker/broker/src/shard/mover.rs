//! The task that moves one log to another directory (KIP-113).
//!
//! | step | after a crash |
//! |---|---|
//! | the files are copied into `….<id>-future` and compared | the original serves, and the move begins again |
//! | the controller learns the new directory | the same |
//! | the log is held, the rest is copied and compared, and the new checkpoints get its offsets | the same |
//! | the original is renamed to `….<id>-delete` | the copy serves: the equal ids prove that it is complete |
//! | the copy gets the partition's name, and the log goes on with it | the copy serves |

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{Either, select};
use protocol::{TopicIdPartition, TopicPartition, Uuid};
use runtime::Env;
use storage::{CopyError, DiskError, LogCopy, MovableDisk, OpenError, partition_dir, renamed_dir};
use tokio::sync::oneshot;

use super::directories::Directories;
use super::mail::{Mail, ShardPost};
use super::requests::directories::{DirectoryRequest, MoveEnd, MoveStep};

/// The most bytes that are copied at once.
const PIECE: u64 = 1 << 20;

/// A copy has caught up after a pass of at most one piece, or of at most this time.
const SHORT_PASS: Duration = Duration::from_millis(250);

/// Why a shard calls a move off.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Cancel {
    ForGood,
    /// An empty future log stays, so that the next start begins the move again.
    UntilNextStart,
}

pub struct Mover {
    pub env: Env,
    pub directories: Arc<Directories>,
    pub shard: ShardPost,
    pub partition: TopicIdPartition,
    pub name: TopicPartition,
    pub disk: MovableDisk,
    pub from: usize,
    pub to: usize,
    /// It is in the name of the copy, and in that of the retired original.
    pub id: Uuid,
}

impl Mover {
    /// The shard may use `cancelled` until it takes [`MoveStep::Complete`].
    pub fn start(self, cancelled: oneshot::Receiver<Cancel>) {
        let target = self.directories.dir(self.to).disk().clone();
        let copy = LogCopy::new(&self.disk, partition_dir(&self.name), target, self.future());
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
            self.tell(MoveStep::Ended(end));
        });
    }

    fn future(&self) -> String {
        renamed_dir(&partition_dir(&self.name), self.id, "future")
    }

    fn tell(&self, step: MoveStep) {
        self.shard.0.post(Mail::Directory(DirectoryRequest::Step(self.partition, step)));
    }

    /// Returns whether the move may go on.
    async fn ask(&self, step: fn(oneshot::Sender<()>) -> MoveStep) -> bool {
        let (reply, response) = oneshot::channel();
        self.tell(step(reply));
        response.await.is_ok()
    }

    /// Returns whether the copy may take the place of the log.
    async fn prepare(&self, mut copy: LogCopy) -> Result<bool, CopyError> {
        match self.directories.dir(self.to).create(self.future(), self.partition.topic_id).await {
            Ok(_) => instrument::sometimes!("move_begun"),
            Err(OpenError::Disk(error)) => return Err(CopyError::Target(error)),
            Err(_) => return Ok(false),
        }
        let _turn = self.directories.copies.acquire().await;
        self.catch_up(&mut copy).await?;
        instrument::sometimes!("move_caught_up");
        if !self.ask(MoveStep::CaughtUp).await {
            return Ok(false);
        }
        self.catch_up(&mut copy).await?;
        copy.finish(PIECE).await?;
        Ok(self.ask(MoveStep::Complete).await)
    }

    async fn catch_up(&self, copy: &mut LogCopy) -> Result<(), CopyError> {
        let piece = || self.directories.move_rate().map_or(PIECE, |rate| (rate / 4).clamp(1, PIECE));
        loop {
            let began = self.env.mono();
            let mut copied = 0;
            copy.begin_pass().await?;
            while let Some(bytes) = copy.step(piece()).await? {
                copied += bytes;
                self.env.sleep_until(self.directories.charge_move(self.env.mono(), bytes)).await;
            }
            // The comparison uses the disks as much as the copy, so it counts against the throttle, too.
            while let Some(bytes) = copy.compare_step(piece()).await? {
                self.env.sleep_until(self.directories.charge_move(self.env.mono(), bytes)).await;
            }
            if copied <= PIECE || self.env.mono().since(began) <= SHORT_PASS {
                return Ok(());
            }
        }
    }

    fn copy_failed(&self, error: &CopyError) {
        tracing::error!(partition = %self.name, %error, "the replica is not moved to another directory");
        let (directory, error) = match error {
            CopyError::Source(error) => (self.from, error),
            CopyError::Target(error) => (self.to, error),
            CopyError::Differs { .. } => return,
        };
        if error.is_of_disk() && !error.is_full() {
            self.directories.take_offline(directory, &format!("move of {}: {error}", self.name));
        }
    }

    async fn abandon(&self, cancel: Cancel) -> MoveEnd {
        let dir = self.directories.dir(self.to);
        if !self.directories.is_offline(self.to) {
            // The next start deals with whatever is left.
            drop(dir.remove(&self.future()).await);
            if cancel == Cancel::UntilNextStart {
                drop(dir.create(self.future(), self.partition.topic_id).await);
            }
        }
        MoveEnd::Abandoned
    }

    async fn switch(&self) -> MoveEnd {
        instrument::sometimes!("move_switching");
        if let Err(error) = self.directories.dir(self.from).rename_to_delete(&partition_dir(&self.name), self.id).await
        {
            return self.in_doubt(self.from, &error);
        }
        instrument::sometimes!("move_retired");
        let target = self.directories.dir(self.to);
        if let Err(error) = target.promote(&self.future(), &self.name).await {
            return self.in_doubt(self.to, &error);
        }
        match self.disk.switch_to(target.disk()).await {
            Ok(()) => MoveEnd::Moved,
            Err(error) => self.in_doubt(self.to, &error),
        }
    }

    fn in_doubt(&self, directory: usize, error: &DiskError) -> MoveEnd {
        self.directories.fail(directory, format!("move of {}: {error}", self.name));
        MoveEnd::InDoubt { is_retired: directory == self.to }
    }
}
