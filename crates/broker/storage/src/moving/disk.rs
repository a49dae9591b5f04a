//! [`MovableDisk`]: the disk of one log, which passes its operations on and notes what they change.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, Weak};
use std::task::{Poll, Waker};

use collections::SortedMap;
use protocol::FilePart;
use runtime::{Completion, Disk, DiskOp, DiskOutput, DiskResult, OpenFile, OpenMode, RawDisk, lock};

use crate::error::DiskError;

/// The disk of one log. Clones are cheap and refer to the same disk.
#[derive(Clone)]
pub struct MovableDisk(Arc<Mutex<State>>);

struct State {
    disk: Disk,
    files: Vec<Weak<Mutex<File>>>,
    under_way: usize,
    /// The operations that wait for the end of a move, in order. `None` unless operations are held.
    held: Option<VecDeque<(DiskOp, Completion)>>,
    /// Waits until no operation is under way.
    waiter: Option<Waker>,
    /// The number of the present move. It rises when one ends.
    number: u64,
    /// By path: how many bytes at the beginning of a file have not changed since they were read for the copy.
    copied: SortedMap<String, u64>,
}

/// The handle in [`OpenFile::raw`].
struct File {
    disk: Disk,
    open: OpenFile,
    mode: OpenMode,
    path: PresentPath,
}

/// The path of an open file; `None` if the file was removed.
type PresentPath = Arc<Mutex<Option<String>>>;

/// What an operation means for the copy.
enum Change {
    None,
    Opens { path: String, mode: OpenMode },
    Appends(PresentPath),
    Writes { file: PresentPath, from: u64 },
    Renames { from: String, to: String },
    Removes(String),
}

/// Whether a move takes this file along. The others only wait for their removal.
pub(super) fn is_moved(path: &str) -> bool {
    !path.ends_with(".deleted")
}

impl MovableDisk {
    pub fn new(disk: Disk) -> Self {
        let copied = SortedMap::new();
        Self(Arc::new(Mutex::new(State {
            disk,
            files: Vec::new(),
            under_way: 0,
            held: None,
            waiter: None,
            number: 0,
            copied,
        })))
    }

    /// Ends the present move, finished or not. The operations that were held go on, before any later one.
    pub fn end_move(&self) {
        let mut state = lock(&self.0);
        state.number += 1;
        state.copied.clear();
        while let Some((op, done)) = state.held.as_mut().and_then(VecDeque::pop_front) {
            state.under_way += 1;
            let disk = state.disk.clone();
            drop(state);
            self.pass_on(disk, op, done);
            state = lock(&self.0);
        }
        state.held = None;
    }

    /// The disk that has the log now.
    pub(super) fn present(&self) -> Disk {
        lock(&self.0).disk.clone()
    }

    pub(super) fn move_number(&self) -> u64 {
        lock(&self.0).number
    }

    /// How many bytes of a file the copy has.
    pub(super) fn copied(&self, path: &str) -> u64 {
        lock(&self.0).copied.get(path).copied().unwrap_or(0)
    }

    /// Changes that count for the move `number`, and returns the former one.
    pub(super) fn count_copied(&self, number: u64, path: &str, change: impl FnOnce(u64) -> u64) -> u64 {
        let mut state = lock(&self.0);
        if state.number != number {
            return 0;
        }
        let copied = state.copied.entry(path.to_owned()).or_default();
        std::mem::replace(copied, change(*copied))
    }

    /// Holds all further operations until the move `number` ends, and waits for those that are under way.
    pub(super) async fn hold(&self, number: u64) {
        std::future::poll_fn(|context| {
            let mut state = lock(&self.0);
            if state.number != number {
                return Poll::Ready(());
            }
            state.held.get_or_insert_default();
            if state.under_way == 0 {
                return Poll::Ready(());
            }
            state.waiter = Some(context.waker().clone());
            Poll::Pending
        })
        .await;
    }

    /// Goes on with the files of the same paths on `disk`.
    ///
    /// # Panics
    /// Unless operations are held.
    pub async fn switch_to(&self, disk: &Disk) -> Result<(), DiskError> {
        let files: Vec<_> = {
            let mut state = lock(&self.0);
            assert!(state.held.is_some() && state.under_way == 0, "a log changes its disk while it uses it");
            state.disk = disk.clone();
            state.files.iter().filter_map(Weak::upgrade).collect()
        };
        for file in files {
            let present = Arc::clone(&lock(&file).path);
            let Some(path) = lock(&present).clone().filter(|path| is_moved(path)) else { continue };
            let mode = lock(&file).mode;
            let open = disk.open(&path, mode).await.map_err(|error| DiskError::new("open", &*path, None, error))?;
            *lock(&file) = File { disk: disk.clone(), open, mode, path: present };
        }
        Ok(())
    }

    fn pass_on(&self, mut disk: Disk, mut op: DiskOp, done: Completion) {
        let mut unwrap = |open: &mut OpenFile| {
            let handle = handle_of(open);
            let file = lock(&handle);
            disk = file.disk.clone();
            *open = file.open.clone();
            Arc::clone(&file.path)
        };
        let change = match &mut op {
            DiskOp::Open { path, mode } => Change::Opens { path: path.clone(), mode: *mode },
            DiskOp::Append { file, .. } => Change::Appends(unwrap(file)),
            DiskOp::WriteAt { file, at: from, .. } | DiskOp::SetLen { file, len: from } => {
                Change::Writes { file: unwrap(file), from: *from }
            }
            DiskOp::ReadAt { file, .. } | DiskOp::Sync { file } | DiskOp::Len { file } => {
                unwrap(file);
                Change::None
            }
            DiskOp::Rename { from, to } => Change::Renames { from: from.clone(), to: to.clone() },
            DiskOp::Remove { path } => Change::Removes(path.clone()),
            DiskOp::CreateDir { .. } | DiskOp::RemoveDir { .. } | DiskOp::List { .. } => Change::None,
            DiskOp::SyncDir { .. } | DiskOp::Space => Change::None,
        };
        let state = Arc::clone(&self.0);
        disk.submit(op, move |mut result| {
            lock(&state).note(change, &mut result);
            // The log has all completions before a move learns that none is missing.
            done(result);
            let mut state = lock(&state);
            state.under_way -= 1;
            let waiter = state.waiter.take();
            drop(state);
            if let Some(waiter) = waiter {
                waiter.wake();
            }
        });
    }
}

impl State {
    fn note(&mut self, change: Change, result: &mut DiskResult) {
        match change {
            Change::Opens { path, mode } => {
                if mode == OpenMode::Truncate {
                    self.copied.remove(&path);
                }
                if let Ok(DiskOutput::Opened(open)) = result {
                    let mode = if mode == OpenMode::ReadOnly { mode } else { OpenMode::Existing };
                    let file = File {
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
            // The copy may have a part that was written and taken back.
            Change::Appends(file) if result.is_err() => self.changed(&file, 0),
            Change::Writes { file, from } => self.changed(&file, from),
            Change::Renames { from, to } if result.is_ok() => {
                self.renamed(&to, None);
                self.renamed(&from, Some(&to));
            }
            Change::Removes(path) if result.is_ok() => self.renamed(&path, None),
            Change::None | Change::Appends(_) | Change::Renames { .. } | Change::Removes(_) => {}
        }
    }

    fn changed(&mut self, file: &PresentPath, from: u64) {
        if let Some(path) = &*lock(file)
            && let Some(copied) = self.copied.get_mut(path)
        {
            *copied = from.min(*copied);
        }
    }

    fn renamed(&mut self, from: &str, to: Option<&str>) {
        self.copied.remove(from);
        for file in self.files.iter().filter_map(Weak::upgrade) {
            let file = lock(&file);
            let mut path = lock(&file.path);
            if path.as_deref() == Some(from) {
                *path = to.map(str::to_owned);
            }
        }
    }
}

fn handle_of(open: &OpenFile) -> Arc<Mutex<File>> {
    Arc::clone(&open.raw).downcast().expect("a file that this disk opened")
}

impl RawDisk for MovableDisk {
    fn submit(&self, op: DiskOp, done: Completion) {
        let mut state = lock(&self.0);
        if let Some(held) = &mut state.held {
            return held.push_back((op, done));
        }
        state.under_way += 1;
        let disk = state.disk.clone();
        drop(state);
        self.pass_on(disk, op, done);
    }

    fn root(&self) -> Option<String> {
        self.present().0.root()
    }

    fn shares_pieces(&self) -> bool {
        self.present().0.shares_pieces()
    }

    fn part_bytes_min(&self) -> Option<u64> {
        self.present().0.part_bytes_min()
    }

    fn part(&self, open: &OpenFile, at: u64, len: usize) -> Option<FilePart> {
        let handle = handle_of(open);
        let file = lock(&handle);
        file.disk.0.part(&file.open, at, len)
    }
}
