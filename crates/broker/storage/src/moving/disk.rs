//! [`MovableDisk`]: wraps the disk of one log, and tracks which bytes of the log's files change during a move.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, Weak};
use std::task::{Poll, Waker};

use collections::SortedMap;
use protocol::FilePart;
use runtime::{Completion, Disk, DiskOp, DiskOutput, DiskResult, OpenFile, OpenMode, RawDisk, lock};

use crate::error::DiskError;

/// A wrapper around the disk of one log that can be switched to another disk. Clones are cheap and share their state.
#[derive(Clone)]
pub struct MovableDisk(Arc<Mutex<DiskState>>);

struct DiskState {
    disk: Disk,
    files: Vec<Weak<Mutex<MovableFile>>>,
    in_flight: usize,
    /// The operations that wait for the move to end, oldest first. `None` unless the log is paused.
    paused_ops: Option<VecDeque<(DiskOp, Completion)>>,
    /// The task that waits until no operation is in flight.
    waiter: Option<Waker>,
    /// Identifies the current move. It is incremented when a move ends, so that late calls of that move have no effect.
    move_id: u64,
    /// For each path, how many bytes at the start of the file are unchanged since they were read for the copy.
    copied_bytes: SortedMap<String, u64>,
}

/// The file handle that the log gets in [`OpenFile::raw`]. The real file inside is exchanged when the log moves.
struct MovableFile {
    disk: Disk,
    open: OpenFile,
    mode: OpenMode,
    path: CurrentPath,
}

/// The path of an open file, which follows renames; `None` if the file was deleted.
type CurrentPath = Arc<Mutex<Option<String>>>;

/// How a disk operation changes the files that are being copied.
enum FileChange {
    None,
    Opens { path: String, mode: OpenMode },
    Appends(CurrentPath),
    Writes { file: CurrentPath, from: u64 },
    Renames { from: String, to: String },
    Removes(String),
}

/// Whether a move copies this file. `.deleted` files are left behind, because they only wait to be deleted.
pub(super) fn is_moved(path: &str) -> bool {
    !path.ends_with(".deleted")
}

impl MovableDisk {
    pub fn new(disk: Disk) -> Self {
        let copied_bytes = SortedMap::new();
        Self(Arc::new(Mutex::new(DiskState {
            disk,
            files: Vec::new(),
            in_flight: 0,
            paused_ops: None,
            waiter: None,
            move_id: 0,
            copied_bytes,
        })))
    }

    /// Ends the current move, whether it succeeded or not. The paused operations are submitted before any later
    /// operation.
    pub fn end_move(&self) {
        let mut state = lock(&self.0);
        state.move_id += 1;
        state.copied_bytes.clear();
        while let Some((op, done)) = state.paused_ops.as_mut().and_then(VecDeque::pop_front) {
            state.in_flight += 1;
            let disk = state.disk.clone();
            drop(state);
            self.forward(disk, op, done);
            state = lock(&self.0);
        }
        state.paused_ops = None;
    }

    /// The disk that currently stores the log.
    pub(super) fn current_disk(&self) -> Disk {
        lock(&self.0).disk.clone()
    }

    pub(super) fn move_id(&self) -> u64 {
        lock(&self.0).move_id
    }

    /// How many bytes at the start of a file are up to date in the copy.
    pub(super) fn copied_bytes(&self, path: &str) -> u64 {
        lock(&self.0).copied_bytes.get(path).copied().unwrap_or(0)
    }

    /// Applies `change` to the count of [`Self::copied_bytes`], and returns the previous count. Does nothing if the
    /// move `move_id` has ended.
    pub(super) fn update_copied_bytes(&self, move_id: u64, path: &str, change: impl FnOnce(u64) -> u64) -> u64 {
        let mut state = lock(&self.0);
        if state.move_id != move_id {
            return 0;
        }
        let copied = state.copied_bytes.entry(path.to_owned()).or_default();
        std::mem::replace(copied, change(*copied))
    }

    /// Pauses all further operations until the move `move_id` ends, and waits for the operations in flight.
    pub(super) async fn pause_ops(&self, move_id: u64) {
        std::future::poll_fn(|context| {
            let mut state = lock(&self.0);
            if state.move_id != move_id {
                return Poll::Ready(());
            }
            state.paused_ops.get_or_insert_default();
            if state.in_flight == 0 {
                return Poll::Ready(());
            }
            state.waiter = Some(context.waker().clone());
            Poll::Pending
        })
        .await;
    }

    /// Reopens the log's open files under the same paths on `disk`, and sends all further operations there.
    ///
    /// # Panics
    /// If the log's operations are not paused.
    pub async fn switch_to(&self, disk: &Disk) -> Result<(), DiskError> {
        let files: Vec<_> = {
            let mut state = lock(&self.0);
            assert!(state.paused_ops.is_some() && state.in_flight == 0, "a log changes its disk while it uses it");
            state.disk = disk.clone();
            state.files.iter().filter_map(Weak::upgrade).collect()
        };
        for file in files {
            let current_path = Arc::clone(&lock(&file).path);
            let Some(path) = lock(&current_path).clone().filter(|path| is_moved(path)) else { continue };
            let mode = lock(&file).mode;
            let open = disk.open(&path, mode).await.map_err(|error| DiskError::new("open", &*path, None, error))?;
            *lock(&file) = MovableFile { disk: disk.clone(), open, mode, path: current_path };
        }
        Ok(())
    }

    /// Submits an operation to the underlying disk, and records its effect on the copy when it completes.
    fn forward(&self, mut disk: Disk, mut op: DiskOp, done: Completion) {
        // Replaces the log's file handle by the real one, and selects the disk that the file is on.
        let mut resolve = |open: &mut OpenFile| {
            let handle = handle_of(open);
            let file = lock(&handle);
            disk = file.disk.clone();
            *open = file.open.clone();
            Arc::clone(&file.path)
        };
        let change = match &mut op {
            DiskOp::Open { path, mode } => FileChange::Opens { path: path.clone(), mode: *mode },
            DiskOp::Append { file, .. } => FileChange::Appends(resolve(file)),
            DiskOp::WriteAt { file, at: from, .. } | DiskOp::SetLen { file, len: from } => {
                FileChange::Writes { file: resolve(file), from: *from }
            }
            DiskOp::ReadAt { file, .. } | DiskOp::Sync { file } | DiskOp::Len { file } => {
                resolve(file);
                FileChange::None
            }
            DiskOp::Rename { from, to } => FileChange::Renames { from: from.clone(), to: to.clone() },
            DiskOp::Remove { path } => FileChange::Removes(path.clone()),
            DiskOp::CreateDir { .. } | DiskOp::RemoveDir { .. } | DiskOp::List { .. } => FileChange::None,
            DiskOp::SyncDir { .. } | DiskOp::Space => FileChange::None,
        };

        let state = Arc::clone(&self.0);
        disk.submit(op, move |mut result| {
            lock(&state).apply_change(change, &mut result);
            // The completion is delivered first, so that the log has received all results when the move is woken.
            done(result);
            let mut state = lock(&state);
            state.in_flight -= 1;
            let waiter = state.waiter.take();
            drop(state);
            if let Some(waiter) = waiter {
                waiter.wake();
            }
        });
    }
}

impl DiskState {
    fn apply_change(&mut self, change: FileChange, result: &mut DiskResult) {
        match change {
            FileChange::Opens { path, mode } => {
                if mode == OpenMode::Truncate {
                    self.copied_bytes.remove(&path);
                }
                if let Ok(DiskOutput::Opened(open)) = result {
                    let mode = if mode == OpenMode::ReadOnly { mode } else { OpenMode::Existing };
                    let file = MovableFile {
                        disk: self.disk.clone(),
                        open: open.clone(),
                        mode,
                        path: Arc::new(Mutex::new(Some(path))),
                    };
                    let handle = Arc::new(Mutex::new(file));
                    self.files.retain(|file| file.strong_count() > 0);
                    self.files.push(Arc::downgrade(&handle));
                    open.raw = handle;
                }
            }
            // A failed append may have written bytes and removed them again, and the copy may contain those bytes.
            FileChange::Appends(file) if result.is_err() => self.invalidate_from(&file, 0),
            FileChange::Writes { file, from } => self.invalidate_from(&file, from),
            FileChange::Renames { from, to } if result.is_ok() => {
                self.update_path(&to, None);
                self.update_path(&from, Some(&to));
            }
            FileChange::Removes(path) if result.is_ok() => self.update_path(&path, None),
            FileChange::None | FileChange::Appends(_) | FileChange::Renames { .. } | FileChange::Removes(_) => {}
        }
    }

    /// Records that a file has changed from the position `from` on, so that these bytes are copied again.
    fn invalidate_from(&mut self, file: &CurrentPath, from: u64) {
        if let Some(path) = &*lock(file)
            && let Some(copied) = self.copied_bytes.get_mut(path)
        {
            *copied = from.min(*copied);
        }
    }

    /// Records that the file `from` was renamed to `to`, or deleted if `to` is `None`.
    fn update_path(&mut self, from: &str, to: Option<&str>) {
        self.copied_bytes.remove(from);
        for file in self.files.iter().filter_map(Weak::upgrade) {
            let file = lock(&file);
            let mut path = lock(&file.path);
            if path.as_deref() == Some(from) {
                *path = to.map(str::to_owned);
            }
        }
    }
}

fn handle_of(open: &OpenFile) -> Arc<Mutex<MovableFile>> {
    Arc::clone(&open.raw).downcast().expect("a file that this disk opened")
}

impl RawDisk for MovableDisk {
    fn submit(&self, op: DiskOp, done: Completion) {
        let mut state = lock(&self.0);
        if let Some(paused_ops) = &mut state.paused_ops {
            return paused_ops.push_back((op, done));
        }
        state.in_flight += 1;
        let disk = state.disk.clone();
        drop(state);
        self.forward(disk, op, done);
    }

    fn root(&self) -> Option<String> {
        self.current_disk().0.root()
    }

    fn boot_id(&self) -> Option<String> {
        self.current_disk().0.boot_id()
    }

    fn restrict_to_owner(&self, path: &str) -> std::io::Result<()> {
        self.current_disk().0.restrict_to_owner(path)
    }

    fn shares_pieces(&self) -> bool {
        self.current_disk().0.shares_pieces()
    }

    fn part_bytes_min(&self) -> Option<u64> {
        self.current_disk().0.part_bytes_min()
    }

    fn part(&self, open: &OpenFile, at: u64, len: usize) -> Option<FilePart> {
        let handle = handle_of(open);
        let file = lock(&handle);
        file.disk.0.part(&file.open, at, len)
    }
}
