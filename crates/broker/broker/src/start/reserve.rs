//! Disk space that a node reserves in each directory, so that it can still start, shut down and delete data when the
//! disk is full.
//!
//! A node cannot start without writing: it votes, registers, and starts a leader epoch in each partition. Topic
//! deletion and retention also write before they free anything. So the node keeps 32 filler files, and uses them like
//! this:
//!
//! 1. An essential write fails because the disk has no free blocks or inodes.
//! 2. The node deletes filler files one at a time until the write succeeds. The less important a write is, the more
//!    files it must leave.
//! 3. While files are missing, the node refuses new partitions and, if blocks are short, produced records. Both would
//!    use up the freed space.
//! 4. Once a second it tries to create the missing files again. When that succeeds, it returns to normal operation.
//!
//! The files are placed so that Kafka can start on the same directories. In the metadata directory they are inside the
//! metadata log's folder, where Kafka deletes them because their names end with `.deleted`. In any other log directory
//! they are at the top level: Kafka ignores an unknown file there, but refuses to start with an unknown folder.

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

use crate::quorum::{METADATA_TOPIC, RoomIsComing};
use crate::shard::{Directory, OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};
use crate::warning_rate_limiter::WarningRateLimiter;

/// The number of files in a complete reserve.
const RESERVE_FILE_COUNT: usize = 32;
/// The default size of a reserve on a real disk. Each startup of a node with 10,000 partitions adds about 1 MB to the
/// metadata log.
const DEFAULT_RESERVE_BYTES: u64 = 16 << 20;
/// The size of a file is a multiple of this.
const BLOCK_BYTES: u64 = 4_096;
/// The time between two attempts to restore the reserve.
const RESTORE_INTERVAL: Duration = Duration::from_secs(1);

/// The reserves of a node, by the configured name of their directory.
#[derive(Default)]
pub struct Reserves(SortedMap<String, Reserve>);

impl Reserves {
    /// Returns a disk for `directory` whose writes can use the directory's reserve. Nothing is written yet, because the
    /// directory may turn out to belong to another node.
    pub async fn open(&mut self, env: &Env, config: &Config, directory: &str) -> Disk {
        let reserve = Reserve::open(env, config, directory).await;
        let disk = reserve.disk.clone();
        self.0.insert(directory.to_owned(), reserve);
        disk
    }

    /// Drops the reserves of all directories that the node has not accepted as its own. In the others, it deletes
    /// reserve files of the wrong size.
    pub(crate) async fn keep_own_directories(&mut self, config: &Config, for_replicas: &[Directory]) {
        let for_metadata = config.layout().for_metadata;
        self.0.retain(|name, _| *name == for_metadata || for_replicas.iter().any(|it| it.name == *name));

        for reserve in self.0.values_mut() {
            for path in std::mem::take(&mut reserve.stale) {
                drop(reserve.disk.remove(&path).await);
            }
        }
    }

    /// Creates the missing reserve files, at once or as soon as there is space. The folder of the metadata log must
    /// exist.
    pub async fn allocate(&self) {
        for reserve in self.0.values() {
            if let Some(task) = &reserve.task {
                let (done, restored) = oneshot::channel();
                task.post(Message::Restore(done));
                drop(restored.await);
            }
        }
    }

    /// A flag that is set while a directory has no free blocks apart from its reserve. It must be one of the node's own
    /// directories.
    pub(crate) fn disk_full_flag(&self, directory: &str) -> Arc<AtomicBool> {
        let reserve = self.0.get(directory).expect("every directory is opened through its reserve");
        Arc::clone(&reserve.state.is_out_of_blocks)
    }

    /// Restricts the reserves for the shutdown. Partitions may not use them for indexes and producer snapshots, which
    /// can be rebuilt, and may use at most half for their other files.
    pub fn begin_shutdown(&self) {
        for reserve in self.0.values() {
            reserve.state.is_shutting_down.store(true, Relaxed);
        }
    }
}

/// The reserve of one directory.
struct Reserve {
    disk: Disk,
    /// The paths of reserve files that have the wrong size.
    stale: Vec<String>,
    state: Arc<ReserveState>,
    /// The inbox of the task that manages the files. `None` if the directory has no reserve.
    task: Option<Post<Message>>,
}

/// The state that a reserve's task shares with its disk.
#[derive(Default)]
struct ReserveState {
    /// The number of reserve files that exist.
    file_count: AtomicUsize,
    /// Whether reserve files are missing because the disk is out of blocks or inodes.
    is_in_use: AtomicBool,
    /// Whether reserve files are missing because the disk is out of blocks.
    is_out_of_blocks: Arc<AtomicBool>,
    is_shutting_down: AtomicBool,
}

enum Message {
    /// Create the missing files, then reply.
    Restore(oneshot::Sender<()>),
    /// An operation has failed on a full disk. Delete reserve files and retry it, but keep at least `min_files`.
    Retry { op: DiskOp, min_files: usize, done: Completion },
    /// An append that was submitted while `file_count` files existed has failed on a full disk. Delete one file, unless
    /// one has been deleted since. The append's caller retries it.
    FreeFile { file_count: usize },
}

impl Reserve {
    /// Finds the reserve files that the previous process has left in `directory`, and starts the task that manages
    /// them.
    async fn open(env: &Env, config: &Config, directory: &str) -> Self {
        let disk = env.disk(directory);
        let is_real = disk.0.root().is_some();
        let state = Arc::<ReserveState>::default();
        let bytes = config.disk_reserve_bytes().or(is_real.then_some(DEFAULT_RESERVE_BYTES));

        // In Kafka compatibility mode a failed append ends the node, so a reserve would end it while its disk still has
        // space.
        let mut may_reserve = !config.conduct().is_kafka();
        inject!(reserve_ends_broker, may_reserve = true);
        let bytes = match bytes {
            Some(bytes) if may_reserve => bytes,
            _ => return Self { disk, stale: Vec::new(), state, task: None },
        };

        // A reserve takes at most about a sixteenth of the disk.
        let bytes = bytes.min(disk.space().await.map_or(0, |space| space.total / 16));
        let file_bytes = (bytes / RESERVE_FILE_COUNT as u64).next_multiple_of(BLOCK_BYTES);
        let has_metadata = directory == config.layout().for_metadata;
        let mut task = ReserveTask {
            directory: directory.to_owned(),
            folder: if has_metadata { format!("{METADATA_TOPIC}-0") } else { String::new() },
            env: env.clone(),
            disk: disk.clone(),
            state: Arc::clone(&state),
            file_bytes,
            file_numbers: Vec::new(),
            restore_at: Monotonic::NEVER,
            warning: WarningRateLimiter::default(),
        };
        let stale = task.find_files().await;
        if file_bytes == 0 {
            return Self { disk, stale, state, task: None };
        }

        let (post, inbox) = inbox(usize::MAX);
        env.spawn_detached("disk-reserve", task.run(inbox));
        let disk_with_reserve = DiskWithReserve { disk, state: Arc::clone(&state), task: post.clone() };
        Self { disk: Disk(Arc::new(disk_with_reserve)), stale, state, task: Some(post) }
    }
}

/// A disk that frees reserved space when an essential write finds the disk full.
struct DiskWithReserve {
    disk: Disk,
    state: Arc<ReserveState>,
    task: Post<Message>,
}

impl DiskWithReserve {
    /// How many reserve files a write to `path` must leave. The more important the file, the lower the number.
    fn min_files_for(&self, path: &str) -> usize {
        let Some((_, name)) = path.split_once('/') else { return 0 };
        let is_copy = name.ends_with(".cleaned") || name.ends_with(".part") || name.starts_with("cut-");
        if is_copy || path.starts_with(INDEX_CHECKSUMS) {
            // These are working copies and checksums. The node can do without them, and they may be large.
            RESERVE_FILE_COUNT
        } else if belongs_to_topic(path, METADATA_TOPIC) || name.starts_with("leader-epoch-checkpoint") {
            0
        } else if self.state.is_shutting_down.load(Relaxed) {
            RESERVE_FILE_COUNT / 2
        } else {
            RESERVE_FILE_COUNT / 4
        }
    }

    /// Whether `op` writes an index or a producer snapshot of a partition during shutdown. The next startup can rebuild
    /// those.
    fn is_optional(&self, op: &DiskOp) -> bool {
        let path: &str = match op {
            DiskOp::Open { path, mode: OpenMode::Truncate } => path,
            DiskOp::WriteAt { file, .. } => &file.path,
            _ => return false,
        };
        self.state.is_shutting_down.load(Relaxed)
            && !belongs_to_topic(path, METADATA_TOPIC)
            && [".index", ".timeindex", ".snapshot"].into_iter().any(|suffix| path.ends_with(suffix))
    }

    /// Submits an operation that may neither free reserved space nor use space that has been freed for others.
    fn submit_optional(&self, op: DiskOp, done: Completion) {
        if self.state.is_in_use.load(Relaxed) {
            return done(Err(NoRoomToSpare::error()));
        }
        self.disk
            .submit(op, move |result| done(if is_disk_full(&result) { Err(NoRoomToSpare::error()) } else { result }));
    }

    /// Submits an append, which may use the reserve down to `min_files` files, or not at all if that is `None`.
    ///
    /// An append cannot be retried here, because a sync may already be queued behind it. It fails with [`RoomIsComing`]
    /// instead, and its caller retries it.
    fn submit_append(&self, op: DiskOp, min_files: Option<usize>, done: Completion) {
        let file_count = self.state.file_count.load(Relaxed);
        let Some(min_files) = min_files.filter(|min_files| *min_files == 0 || file_count > *min_files) else {
            return if self.state.is_out_of_blocks.load(Relaxed) {
                done(Err(disk_full_error()))
            } else {
                self.disk.0.submit(op, done)
            };
        };

        let task = self.task.clone();
        self.disk.submit(op, move |result| {
            if !is_disk_full(&result) || file_count <= min_files {
                return done(result);
            }
            task.post(Message::FreeFile { file_count });
            done(Err(io::Error::new(ErrorKind::StorageFull, RoomIsComing)));
        });
    }
}

impl RawDisk for DiskWithReserve {
    fn submit(&self, op: DiskOp, done: Completion) {
        if self.is_optional(&op) {
            return self.submit_optional(op, done);
        }

        let min_files = match &op {
            DiskOp::Append { file, .. } => {
                // The internal topics may use half of the reserve: consumers cannot read unless their groups can
                // rebalance and commit offsets.
                let is_internal = [OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_GROUPS_TOPIC]
                    .into_iter()
                    .any(|topic| belongs_to_topic(&file.path, topic));
                let min_files = belongs_to_topic(&file.path, METADATA_TOPIC)
                    .then_some(0)
                    .or(is_internal.then_some(RESERVE_FILE_COUNT / 2));
                return self.submit_append(op, min_files, done);
            }
            DiskOp::CreateDir { path }
                if self.state.is_in_use.load(Relaxed) && !belongs_to_topic(path, METADATA_TOPIC) =>
            {
                return done(Err(disk_full_error()));
            }
            DiskOp::Remove { path } | DiskOp::RemoveDir { path } if self.state.is_out_of_blocks.load(Relaxed) => {
                // The file system may free the blocks only when the deletion is durable.
                let path = path.rsplit_once('/').map_or("", |(dir, _)| dir).to_owned();
                let disk = self.disk.clone();
                return self.disk.submit(op, move |result| {
                    disk.submit(DiskOp::SyncDir { path }, drop);
                    done(result);
                });
            }
            DiskOp::Open { path, .. } => self.min_files_for(path),
            DiskOp::WriteAt { file, .. } => self.min_files_for(&file.path),
            _ => 0,
        };

        // If the disk is full, the reserve's task frees space and retries the operation.
        let Some(copy) = copy_for_retry(&op) else { return self.disk.0.submit(op, done) };
        let task = self.task.clone();
        self.disk.submit(op, move |result| {
            if is_disk_full(&result) {
                return task.post(Message::Retry { op: copy, min_files, done });
            }
            // The copy keeps its file open, so it is dropped before the caller learns of the completion.
            drop(copy);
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

/// The task that deletes and recreates the reserve files of one directory.
struct ReserveTask {
    /// The configured name of the directory.
    directory: String,
    /// The folder of the files within the directory; empty for its top level.
    folder: String,
    env: Env,
    disk: Disk,
    state: Arc<ReserveState>,
    /// The size of each file.
    file_bytes: u64,
    /// The numbers of the files that exist.
    file_numbers: Vec<usize>,
    /// When to try next to create the missing files.
    restore_at: Monotonic,
    warning: WarningRateLimiter,
}

impl ReserveTask {
    fn path(&self, number: usize) -> String {
        if self.folder.is_empty() { file_name(number) } else { format!("{}/{}", self.folder, file_name(number)) }
    }

    /// Finds the existing reserve files, and returns the paths of those with the wrong size.
    async fn find_files(&mut self) -> Vec<String> {
        let entries = self.disk.list(&self.folder).await.unwrap_or_default();
        let mut stale = Vec::new();
        for number in 0..RESERVE_FILE_COUNT {
            match entries.iter().find(|entry| entry.name == file_name(number)) {
                Some(entry) if entry.len == self.file_bytes && self.file_bytes > 0 => self.file_numbers.push(number),
                Some(_) => stale.push(self.path(number)),
                None => {}
            }
        }
        self.state.file_count.store(self.file_numbers.len(), Relaxed);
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
                Ok(Some(Message::Retry { op, min_files, done })) => done(self.retry_operation(op, min_files).await),
                Ok(Some(Message::FreeFile { file_count })) if file_count <= self.file_numbers.len() => {
                    self.free_one_file().await
                }
                Ok(Some(Message::FreeFile { .. })) | Err(_) => {}
                Ok(None) => return,
            }
        }
    }

    /// Retries an operation, deleting one reserve file after each failure, until it finds space or only `min_files` are
    /// left.
    async fn retry_operation(&mut self, op: DiskOp, min_files: usize) -> DiskResult {
        loop {
            // The first attempt may succeed with space that was freed for another operation.
            let result = self.disk.run(copy_for_retry(&op).expect("the disk has made this copy")).await;
            if !is_disk_full(&result) || self.file_numbers.len() <= min_files {
                return result;
            }
            self.free_one_file().await;
        }
    }

    /// Deletes one reserve file to free its space.
    async fn free_one_file(&mut self) {
        let Some(number) = self.file_numbers.pop() else { return };
        self.state.is_in_use.store(true, Relaxed);
        // Set before the deletion, so that produced records cannot take the space ahead of the operation that needs it.
        self.state.is_out_of_blocks.store(true, Relaxed);

        // Errors are ignored: the operation then finds no space, and either fails or deletes another file. The
        // directory is synced because some file systems free a file's blocks only when its deletion is durable.
        drop(self.disk.remove(&self.path(number)).await);
        drop(self.disk.sync_dir(&self.folder).await);

        self.state.file_count.store(self.file_numbers.len(), Relaxed);
        self.restore_at = self.restore_at.min(self.env.mono() + RESTORE_INTERVAL);
        self.warn();
    }

    /// Creates the missing files if there is space for all of them and one more. If the disk is still full, it
    /// schedules another attempt.
    async fn restore(&mut self) {
        let missing: Vec<usize> =
            (0..RESERVE_FILE_COUNT).filter(|number| !self.file_numbers.contains(number)).collect();
        let needed = (missing.len() as u64 + 1) * self.file_bytes;
        let is_out_of_blocks = !missing.is_empty() && self.disk.space().await.is_ok_and(|space| space.free < needed);
        let result = if is_out_of_blocks { Err(disk_full_error()) } else { self.create_files(&missing).await };

        let is_in_use = is_disk_full(&result);
        self.state.file_count.store(self.file_numbers.len(), Relaxed);
        self.state.is_out_of_blocks.store(is_out_of_blocks, Relaxed);
        let was_in_use = self.state.is_in_use.swap(is_in_use, Relaxed);
        self.restore_at = if is_in_use { self.env.mono() + RESTORE_INTERVAL } else { Monotonic::NEVER };

        match result {
            Ok(()) if was_in_use => tracing::info!(directory = self.directory, "the disk has free space again"),
            Ok(()) => {}
            Err(_) if is_in_use => self.warn(),
            Err(error) => {
                tracing::warn!(directory = self.directory, %error, "cannot allocate the reserved disk space")
            }
        }
    }

    async fn create_files(&mut self, missing: &[usize]) -> io::Result<()> {
        if missing.is_empty() {
            return Ok(());
        }

        // The content is random, because zeros would take no space on a file system that compresses.
        let mut filler = vec![0; self.file_bytes as usize];
        self.env.rng("disk-reserve").fill_bytes(&mut filler);
        let filler = Bytes::from(filler);

        for number in missing {
            let file = self.disk.open(&self.path(*number), OpenMode::Truncate).await?;
            self.disk.write_at(&file, 0, Chunks::from(filler.clone())).await?;
            self.file_numbers.push(*number);
        }
        Ok(())
    }

    fn warn(&mut self) {
        if self.warning.allows(self.env.mono()) {
            tracing::warn!(
                directory = self.directory,
                reserve_bytes_left = self.file_numbers.len() as u64 * self.file_bytes,
                "the disk is full: reads continue, but writes and new partitions are refused; delete a topic, shorten \
                 retention, or free disk space"
            );
        }
    }
}

/// Copies an operation that may need disk space and is safe to retry, because its caller waits for it before submitting
/// the next one. `None` for any other operation.
fn copy_for_retry(op: &DiskOp) -> Option<DiskOp> {
    match op {
        DiskOp::Open { path, mode: mode @ (OpenMode::Create | OpenMode::CreateNew | OpenMode::Truncate) } => {
            Some(DiskOp::Open { path: path.clone(), mode: *mode })
        }
        // Segments are excluded: recovery rewrites them in place, and can continue if that fails.
        DiskOp::WriteAt { file, at, data } if !file.path.ends_with(".log") => {
            Some(DiskOp::WriteAt { file: file.clone(), at: *at, data: data.clone() })
        }
        DiskOp::Rename { from, to } => Some(DiskOp::Rename { from: from.clone(), to: to.clone() }),
        _ => None,
    }
}

/// Whether a path is the directory of a partition of `topic`, or is inside one.
fn belongs_to_topic(path: &str, topic: &str) -> bool {
    let rest = path.strip_prefix(topic).and_then(|rest| rest.strip_prefix('-'));
    rest.is_some_and(|rest| rest.bytes().take_while(|byte| *byte != b'/').all(|byte| byte.is_ascii_digit()))
}

fn file_name(number: usize) -> String {
    format!("reserve-{number:02}.deleted")
}

fn is_disk_full<T>(result: &io::Result<T>) -> bool {
    result.as_ref().is_err_and(|error| error.kind() == ErrorKind::StorageFull)
}

fn disk_full_error() -> io::Error {
    io::Error::new(ErrorKind::StorageFull, "no space left on the disk but the node's reserve")
}
