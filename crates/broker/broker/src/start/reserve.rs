//! [`Reserves`]: space that a node keeps in each directory, so that it can start, stop and make room on a full disk.
//!
//! A node cannot start without writing: it votes, registers, and begins a leader epoch in each partition. Deleting a
//! topic and retention write before they free anything, too. So the node keeps some files of filler, and removes one
//! after the other when such a write finds no blocks or no inodes. Until it has made them again it takes no records and
//! no new partitions, which would use up what was freed.
//!
//! The metadata directory has its files inside the metadata log's folder, where Kafka removes them because their names
//! end with `.deleted`. Any other log directory has them at its top level: Kafka ignores an unknown file there, but
//! refuses to start with an unknown folder.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use bytes::Bytes;
use collections::SortedMap;
use config::Config;
use instrument::inject;
use protocol::{Chunks, FilePart, Monotonic};
use rand::Rng as _;
use runtime::{Completion, Disk, DiskOp, DiskResult, Env, Inbox, OpenFile, OpenMode, Post, RawDisk, inbox};
use storage::{INDEX_CHECKSUMS, NoRoomToSpare};
use tokio::sync::oneshot;

use crate::exit_cause::ExitCause::DiskFull;
use crate::quorum::{METADATA_TOPIC, RoomIsComing};
use crate::shard::{Directory, OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use crate::throttle::Throttle;

/// The number of files.
const PIECES: usize = 32;
/// The default size on a real disk. Each start of a node with 10,000 partitions adds about 1 MB to the metadata log.
const DEFAULT_BYTES: u64 = 16 << 20;
/// The size of a file is a multiple of this.
const BLOCK: u64 = 4_096;
/// The time between two attempts to restore the reserve.
const RESTORE: Duration = Duration::from_secs(1);

/// The reserves of a node, by the configured name of their directory.
#[derive(Default)]
pub struct Reserves(SortedMap<String, Reserve>);

impl Reserves {
    /// Returns the disk of a directory, whose writes draw on its reserve. This only reads the directory, which may turn
    /// out to belong to another node.
    pub async fn open(&mut self, env: &Env, config: &Config, directory: &str) -> Disk {
        let reserve = Reserve::open(env, config, directory).await;
        let disk = reserve.disk.clone();
        self.0.insert(directory.to_owned(), reserve);
        disk
    }

    /// Keeps only the reserves of the directories that the node has accepted as its own, and removes their stale files.
    pub async fn adopt(&mut self, config: &Config, for_replicas: &[Directory]) {
        let for_metadata = config.layout().for_metadata;
        self.0.retain(|name, _| *name == for_metadata || for_replicas.iter().any(|it| it.name == *name));

        for reserve in self.0.values_mut() {
            for path in std::mem::take(&mut reserve.stale) {
                drop(reserve.disk.remove(&path).await);
            }
        }
    }

    /// Creates the missing files, now or as soon as there is room. The folder of the metadata log must exist.
    pub async fn restore(&self) {
        for reserve in self.0.values() {
            if let Some(keeper) = &reserve.keeper {
                let (done, restored) = oneshot::channel();
                keeper.post(Message::Restore(done));
                drop(restored.await);
            }
        }
    }

    /// A flag that is set while an adopted directory is full and uses its reserve.
    pub fn shortage(&self, directory: &str) -> Arc<AtomicBool> {
        let reserve = self.0.get(directory).expect("every directory is opened through its reserve");
        Arc::clone(&reserve.state.is_short)
    }

    /// From now on partitions get no room from a reserve for indexes and producer snapshots, and at most half of it
    /// for their other files.
    pub fn stopping(&self) {
        for reserve in self.0.values() {
            reserve.state.is_stopping.store(true, Relaxed);
        }
    }
}

/// The reserve of one directory.
struct Reserve {
    disk: Disk,
    /// The paths of reserve files that have the wrong size.
    stale: Vec<String>,
    state: Arc<State>,
    /// `None` if the node keeps no reserve.
    keeper: Option<Post<Message>>,
}

#[derive(Default)]
struct State {
    /// The number of files that exist.
    pieces: AtomicUsize,
    /// Whether files are missing for lack of blocks or inodes.
    is_drawn: AtomicBool,
    /// Whether they are missing for lack of blocks.
    is_short: Arc<AtomicBool>,
    is_stopping: AtomicBool,
}

enum Message {
    /// Make the missing files, then respond.
    Restore(oneshot::Sender<()>),
    /// An operation found no room: make some, keeping `floor` files, and repeat it.
    Repeat { op: DiskOp, floor: usize, done: Completion },
    /// An append found no room while there were so many files. Its owner repeats it.
    Draw { pieces: usize },
}

impl Reserve {
    /// Finds the reserve that the last process has left in `directory`.
    async fn open(env: &Env, config: &Config, directory: &str) -> Self {
        let disk = env.disk(directory);
        let is_real = disk.0.root().is_some();
        let state = Arc::<State>::default();
        let bytes = config.disk_reserve_bytes().or(is_real.then_some(DEFAULT_BYTES));
        // Kafka ends when an append fails, so a reserve would end the node while its disk has room.
        let mut may_reserve = !config.conduct().is_kafka();
        inject!(reserve_ends_broker, may_reserve = true);
        let bytes = match bytes {
            Some(bytes) if may_reserve => bytes,
            _ => return Self { disk, stale: Vec::new(), state, keeper: None },
        };
        let bytes = bytes.min(disk.space().await.map_or(0, |space| space.total / 16));
        let piece = (bytes / PIECES as u64).next_multiple_of(BLOCK);
        let has_metadata = directory == config.layout().for_metadata;
        let mut keeper = Keeper {
            directory: directory.to_owned(),
            folder: if has_metadata { format!("{METADATA_TOPIC}-0") } else { String::new() },
            env: env.clone(),
            disk: disk.clone(),
            state: Arc::clone(&state),
            piece,
            held: Vec::new(),
            restore_at: Monotonic::NEVER,
            warning: Throttle::default(),
        };
        let stale = keeper.survey().await;
        if piece == 0 {
            return Self { disk, stale, state, keeper: None };
        }
        let (post, inbox) = inbox(usize::MAX);
        env.spawn_detached("disk-reserve", keeper.run(inbox));
        let guarded = Guarded { disk, state: Arc::clone(&state), keeper: post.clone() };
        Self { disk: Disk(Arc::new(guarded)), stale, state, keeper: Some(post) }
    }
}

/// A disk that asks the keeper for room.
struct Guarded {
    disk: Disk,
    state: Arc<State>,
    keeper: Post<Message>,
}

impl Guarded {
    /// How many files of the reserve a write to `path` must leave.
    fn floor(&self, path: &str) -> usize {
        let Some((_, name)) = path.split_once('/') else { return 0 };
        let is_copy = name.ends_with(".cleaned") || name.ends_with(".part") || name.starts_with("cut-");
        if is_copy || path.starts_with(INDEX_CHECKSUMS) {
            // The node can do without these, and they may be large.
            PIECES
        } else if is_of(path, METADATA_TOPIC) || name.starts_with("leader-epoch-checkpoint") {
            0
        } else if self.state.is_stopping.load(Relaxed) {
            PIECES / 2
        } else {
            PIECES / 4
        }
    }

    /// Whether `op` writes, during a stop, a file of a partition that the next start can rebuild.
    fn is_optional(&self, op: &DiskOp) -> bool {
        let path: &str = match op {
            DiskOp::Open { path, mode: OpenMode::Truncate } => path,
            DiskOp::WriteAt { file, .. } => &file.path,
            _ => return false,
        };
        self.state.is_stopping.load(Relaxed)
            && !is_of(path, METADATA_TOPIC)
            && [".index", ".timeindex", ".snapshot"].into_iter().any(|suffix| path.ends_with(suffix))
    }

    /// Submits an operation that gets neither a file of the reserve nor the room that one has left.
    fn submit_optional(&self, op: DiskOp, done: Completion) {
        if self.state.is_drawn.load(Relaxed) {
            return done(Err(NoRoomToSpare::error()));
        }
        self.disk.submit(op, move |result| done(if is_full(&result) { Err(NoRoomToSpare::error()) } else { result }));
    }

    /// Submits an append, which may draw down to `floor` files if there is one. It cannot be repeated here, because a
    /// sync may have been submitted behind it.
    fn append(&self, op: DiskOp, floor: Option<usize>, done: Completion) {
        let pieces = self.state.pieces.load(Relaxed);
        let Some(floor) = floor.filter(|floor| *floor == 0 || pieces > *floor) else {
            return if self.state.is_short.load(Relaxed) { done(Err(no_room())) } else { self.disk.0.submit(op, done) };
        };
        let keeper = self.keeper.clone();
        self.disk.submit(op, move |result| {
            if !is_full(&result) || pieces <= floor {
                return done(result);
            }
            keeper.post(Message::Draw { pieces });
            done(Err(io::Error::new(ErrorKind::StorageFull, RoomIsComing)));
        });
    }
}

impl RawDisk for Guarded {
    fn submit(&self, op: DiskOp, done: Completion) {
        if self.is_optional(&op) {
            return self.submit_optional(op, done);
        }
        let floor = match &op {
            DiskOp::Append { file, .. } => {
                // Groups must be able to join and commit, or their members could not read.
                let is_internal = [OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_GROUPS_TOPIC]
                    .into_iter()
                    .any(|topic| is_of(&file.path, topic));
                let floor = is_of(&file.path, METADATA_TOPIC).then_some(0).or(is_internal.then_some(PIECES / 2));
                return self.append(op, floor, done);
            }
            DiskOp::CreateDir { path } if self.state.is_drawn.load(Relaxed) && !is_of(path, METADATA_TOPIC) => {
                return done(Err(no_room()));
            }
            DiskOp::Remove { path } | DiskOp::RemoveDir { path } if self.state.is_short.load(Relaxed) => {
                // The blocks may count as free only when the removal is durable.
                let path = path.rsplit_once('/').map_or("", |(dir, _)| dir).to_owned();
                let disk = self.disk.clone();
                return self.disk.submit(op, move |result| {
                    disk.submit(DiskOp::SyncDir { path }, drop);
                    done(result);
                });
            }
            DiskOp::Open { path, .. } => self.floor(path),
            DiskOp::WriteAt { file, .. } => self.floor(&file.path),
            _ => 0,
        };
        let Some(again) = repeatable(&op) else { return self.disk.0.submit(op, done) };
        let keeper = self.keeper.clone();
        self.disk.submit(op, move |result| {
            if is_full(&result) {
                return keeper.post(Message::Repeat { op: again, floor, done });
            }
            // The file counts as open while anything refers to it.
            drop(again);
            done(result);
        });
    }

    fn root(&self) -> Option<String> {
        self.disk.0.root()
    }

    fn boot_id(&self) -> Option<String> {
        self.disk.0.boot_id()
    }

    fn restrict_to_owner(&self, path: &str) -> std::io::Result<()> {
        self.disk.0.restrict_to_owner(path)
    }

    fn shares_pieces(&self) -> bool {
        self.disk.0.shares_pieces()
    }

    fn part_bytes_min(&self) -> Option<u64> {
        self.disk.0.part_bytes_min()
    }

    fn part(&self, file: &OpenFile, at: u64, len: usize) -> Option<FilePart> {
        self.disk.0.part(file, at, len)
    }
}

/// The task that removes and makes the files.
struct Keeper {
    /// The configured name of the directory.
    directory: String,
    /// The folder of the files within the directory; empty for its top level.
    folder: String,
    env: Env,
    disk: Disk,
    state: Arc<State>,
    /// The size of each file.
    piece: u64,
    /// The numbers of the files that exist.
    held: Vec<usize>,
    restore_at: Monotonic,
    warning: Throttle,
}

impl Keeper {
    fn path(&self, number: usize) -> String {
        if self.folder.is_empty() { name(number) } else { format!("{}/{}", self.folder, name(number)) }
    }

    /// Finds the files, and returns the paths of those with the wrong size.
    async fn survey(&mut self) -> Vec<String> {
        let entries = self.disk.list(&self.folder).await.unwrap_or_default();
        let mut stale = Vec::new();
        for number in 0..PIECES {
            match entries.iter().find(|entry| entry.name == name(number)) {
                Some(entry) if entry.len == self.piece && self.piece > 0 => self.held.push(number),
                Some(_) => stale.push(self.path(number)),
                None => {}
            }
        }
        self.state.pieces.store(self.held.len(), Relaxed);
        stale
    }

    async fn run(mut self, mut inbox: Inbox<Message>) {
        loop {
            if self.restore_at <= self.env.mono() {
                self.restore().await;
            }
            match self.env.timeout_at(self.restore_at, inbox.recv()).await {
                Ok(Some(Message::Restore(done))) => {
                    self.restore().await;
                    done.send(()).unwrap_or_default();
                }
                Ok(Some(Message::Repeat { op, floor, done })) => done(self.repeat(op, floor).await),
                Ok(Some(Message::Draw { pieces })) if pieces <= self.held.len() => self.draw().await,
                Ok(Some(Message::Draw { .. })) | Err(_) => {}
                Ok(None) => return,
            }
        }
    }

    async fn repeat(&mut self, op: DiskOp, floor: usize) -> DiskResult {
        loop {
            // The first attempt may find the room that was made for another operation.
            let result = self.disk.run(repeatable(&op).expect("the disk has made this copy")).await;
            if !is_full(&result) || self.held.len() <= floor {
                return result;
            }
            self.draw().await;
        }
    }

    /// Removes one file.
    async fn draw(&mut self) {
        let Some(number) = self.held.pop() else { return };
        self.state.is_drawn.store(true, Relaxed);
        // Records must not take the room before the operation does.
        self.state.is_short.store(true, Relaxed);
        // If these fail, the operation finds no room, and fails or draws again. Some file systems free the blocks of a
        // file only when its removal is durable.
        drop(self.disk.remove(&self.path(number)).await);
        drop(self.disk.sync_dir(&self.folder).await);
        self.state.pieces.store(self.held.len(), Relaxed);
        self.restore_at = self.restore_at.min(self.env.mono() + RESTORE);
        self.warn();
    }

    /// Makes the missing files if there is room for all of them and one more.
    async fn restore(&mut self) {
        let missing: Vec<usize> = (0..PIECES).filter(|number| !self.held.contains(number)).collect();
        let needed = (missing.len() as u64 + 1) * self.piece;
        let is_short = !missing.is_empty() && self.disk.space().await.is_ok_and(|space| space.free < needed);
        let made = if is_short { Err(no_room()) } else { self.make(&missing).await };
        let is_drawn = is_full(&made);
        self.state.pieces.store(self.held.len(), Relaxed);
        self.state.is_short.store(is_short, Relaxed);
        let was_drawn = self.state.is_drawn.swap(is_drawn, Relaxed);
        self.restore_at = if is_drawn { self.env.mono() + RESTORE } else { Monotonic::NEVER };
        match made {
            Ok(()) if was_drawn => tracing::info!(directory = self.directory, "the disk has free space again"),
            Ok(()) => {}
            Err(_) if is_drawn => self.warn(),
            Err(error) => {
                tracing::warn!(directory = self.directory, %error, "cannot allocate the reserved disk space")
            }
        }
    }

    async fn make(&mut self, missing: &[usize]) -> io::Result<()> {
        if missing.is_empty() {
            return Ok(());
        }
        // Zeros would take no room on a file system that compresses.
        let mut filler = vec![0; self.piece as usize];
        self.env.rng("disk-reserve").fill_bytes(&mut filler);
        let filler = Bytes::from(filler);
        for number in missing {
            let file = self.disk.open(&self.path(*number), OpenMode::Truncate).await?;
            self.disk.write_at(&file, 0, Chunks::from(filler.clone())).await?;
            self.held.push(*number);
        }
        Ok(())
    }

    fn warn(&mut self) {
        if self.warning.allows(self.env.mono()) {
            tracing::warn!(
                directory = self.directory,
                reserve_bytes_left = self.held.len() as u64 * self.piece,
                "the disk is full: reads continue, but writes and new partitions are refused; delete a topic, shorten \
                 retention, or free disk space"
            );
        }
    }
}

/// A copy of an operation that may need room and can be repeated, because its owner waits for it before the next one.
fn repeatable(op: &DiskOp) -> Option<DiskOp> {
    match op {
        DiskOp::Open { path, mode: mode @ (OpenMode::Create | OpenMode::CreateNew | OpenMode::Truncate) } => {
            Some(DiskOp::Open { path: path.clone(), mode: *mode })
        }
        // Recovery writes segments over themselves, and can do without.
        DiskOp::WriteAt { file, at, data } if !file.path.ends_with(".log") => {
            Some(DiskOp::WriteAt { file: file.clone(), at: *at, data: data.clone() })
        }
        DiskOp::Rename { from, to } => Some(DiskOp::Rename { from: from.clone(), to: to.clone() }),
        _ => None,
    }
}

/// Whether a path is, or lies in, the directory of a partition of `topic`.
fn is_of(path: &str, topic: &str) -> bool {
    let rest = path.strip_prefix(topic).and_then(|rest| rest.strip_prefix('-'));
    rest.is_some_and(|rest| rest.bytes().take_while(|byte| *byte != b'/').all(|byte| byte.is_ascii_digit()))
}

fn name(number: usize) -> String {
    format!("reserve-{number:02}.deleted")
}

fn is_full<T>(result: &io::Result<T>) -> bool {
    result.as_ref().is_err_and(|error| error.kind() == ErrorKind::StorageFull)
}

fn no_room() -> io::Error {
    io::Error::new(ErrorKind::StorageFull, format!("{DiskFull} on the disk but the node's reserve"))
}
