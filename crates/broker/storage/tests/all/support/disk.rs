//! An in-memory disk on which a process kill or a power failure can be simulated at any point.
//!
//! A submitted operation waits until the test executes it with [`MemDisk::step`]. Operations on one file keep their
//! order, and all others run in random order. After a power failure, a file keeps its fsynced content. Each other page
//! is old, new or torn, and the length is anything between the old and the new one. Each creation, rename or deletion
//! that was not fsynced may or may not have happened.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::future::Future;
use std::io;
use std::ops::Range;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};

use protocol::{Chunks, FilePart};
use runtime::{Completion, DirEntry, Disk, DiskOp, DiskOutput, DiskResult, DiskSpace, OpenFile, OpenMode, RawDisk};

use super::Random;

const PAGE: usize = 256;
const SECTOR: usize = 64;

#[derive(Clone, Default, Debug)]
struct File {
    /// The content in the page cache, which reads return.
    cached: Vec<u8>,
    /// The content at the last fsync.
    durable: Vec<u8>,
    /// The pages that were written since the last fsync.
    dirty: BTreeSet<usize>,
}

impl File {
    fn write(&mut self, at: usize, bytes: &[u8]) {
        let end = at + bytes.len();
        if self.cached.len() < end {
            self.set_len(end);
        }
        self.cached[at..end].copy_from_slice(bytes);
        self.mark_dirty(at, end);
    }

    fn set_len(&mut self, len: usize) {
        let before = self.cached.len();
        self.cached.resize(len, 0);
        self.mark_dirty(before.min(len), before.max(len));
    }

    fn mark_dirty(&mut self, from: usize, to: usize) {
        self.dirty.extend(from / PAGE..to.div_ceil(PAGE));
    }

    fn sync(&mut self) {
        self.durable = self.cached.clone();
        self.dirty.clear();
    }

    fn lose_power(&mut self, random: &mut Random) {
        let old = self.durable.len();
        let new = self.cached.len();
        let len = match random.below(3) {
            0 => old,
            1 => new,
            _ => old.min(new) + random.below((old.max(new) - old.min(new)) as u64 + 1) as usize,
        };
        let byte = |from: &Vec<u8>, at: usize| from.get(at).copied().unwrap_or(0);
        let mut surviving = Vec::with_capacity(len);
        let mut keeps_new = false;
        for at in 0..len {
            if at % PAGE == 0 {
                keeps_new = random.one_in(2);
            }
            // One page in four is torn: each of its sectors is old or new.
            if at % SECTOR == 0 && (at / PAGE).is_multiple_of(4) {
                keeps_new = random.one_in(2);
            }
            let dirty = self.dirty.contains(&(at / PAGE));
            surviving.push(if dirty && !keeps_new { byte(&self.durable, at) } else { byte(&self.cached, at) });
        }
        *self = Self { cached: surviving.clone(), durable: surviving, dirty: BTreeSet::new() };
    }
}

/// A change to a directory that has not been fsynced yet.
#[derive(Clone, Debug)]
enum NameChange {
    Create(String, u64),
    Rename(String, String),
    Remove(String),
}

impl NameChange {
    fn apply(&self, names: &mut BTreeMap<String, u64>) {
        match self {
            Self::Create(name, inode) => {
                names.insert(name.clone(), *inode);
            }
            Self::Rename(from, to) => {
                if let Some(inode) = names.remove(from) {
                    names.insert(to.clone(), inode);
                }
            }
            Self::Remove(name) => {
                names.remove(name);
            }
        }
    }

    fn dir(&self) -> &str {
        let (Self::Create(name, _) | Self::Rename(_, name) | Self::Remove(name)) = self;
        name.rsplit_once('/').map_or("", |(dir, _)| dir)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Failure {
    /// EIO for any operation.
    IoError,
    /// ENOSPC for a write, and for a new file.
    DiskFull,
}

struct PendingOp {
    /// The file that the operation uses. Operations without a file may run in any order.
    inode: Option<u64>,
    op: DiskOp,
    done: Completion,
}

#[derive(Default)]
struct State {
    files: BTreeMap<u64, File>,
    names: BTreeMap<String, u64>,
    dirs: BTreeSet<String>,
    durable_names: BTreeMap<String, u64>,
    unsynced_changes: Vec<NameChange>,
    inodes: u64,
    pending: VecDeque<PendingOp>,
    /// How many bytes appends may still write; `None` for no limit.
    free_space: Option<u64>,
    /// The number of fsyncs that succeed before one fails; `None` if none fails.
    syncs_until_failure: Option<u64>,
    /// The injected failures, each with the sequence numbers of the operations that it hits.
    failures: Vec<(Range<u64>, Failure)>,
    /// Every n-th write is short: it writes only a part of its bytes.
    short_write_interval: Option<u64>,
    writes: u64,
    op_count: u64,
    /// The number of file fsyncs so far.
    sync_count: u64,
    power_failures: u64,
}

struct Inode(u64);

#[derive(Clone, Default)]
pub struct MemDisk(Arc<Mutex<State>>);

impl RawDisk for MemDisk {
    fn submit(&self, op: DiskOp, done: Completion) {
        let inode = match &op {
            DiskOp::Append { file, .. }
            | DiskOp::WriteAt { file, .. }
            | DiskOp::ReadAt { file, .. }
            | DiskOp::Sync { file }
            | DiskOp::SetLen { file, .. }
            | DiskOp::Len { file } => Some(inode(file)),
            _ => None,
        };
        self.0.lock().unwrap().pending.push_back(PendingOp { inode, op, done });
    }

    fn boot_id(&self) -> Option<String> {
        Some(self.0.lock().unwrap().power_failures.to_string())
    }

    fn part_bytes_min(&self) -> Option<u64> {
        Some(1)
    }

    /// Copies the current bytes, in place of a real file range for `sendfile`.
    fn part(&self, file: &OpenFile, at: u64, len: usize) -> Option<FilePart> {
        let bytes = self.0.lock().unwrap().file(file).cached[at as usize..][..len].to_vec();
        Some(FilePart { file: Arc::new(bytes), at: 0, len })
    }
}

/// The bytes that a connection would send for `records`, including the file ranges in them.
pub fn sent_bytes(records: Chunks) -> Vec<u8> {
    let (pieces, files) = records.into_runs();
    let mut bytes = Vec::from_iter(pieces).concat();
    for (part, pieces) in files {
        let file = part.file.downcast::<Vec<u8>>().expect("a part that this disk gave");
        bytes.extend_from_slice(&file[part.at as usize..][..part.len]);
        bytes.extend(Vec::from_iter(pieces).concat());
    }
    bytes
}

fn inode(file: &OpenFile) -> u64 {
    file.raw.downcast_ref::<Inode>().expect("a file of this disk").0
}

fn not_found(path: &str) -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, path.to_owned())
}

impl MemDisk {
    pub fn disk(&self) -> Disk {
        Disk(Arc::new(self.clone()))
    }

    /// Limits how many bytes appends may still write.
    pub fn set_free_space(&self, bytes: Option<u64>) {
        self.0.lock().unwrap().free_space = bytes;
    }

    /// Makes every n-th write a short write.
    pub fn set_short_write_interval(&self, every: Option<u64>) {
        self.0.lock().unwrap().short_write_interval = every;
    }

    /// Lets `n` fsyncs succeed and the next one fail with EIO.
    pub fn fail_sync_after(&self, n: u64) {
        self.0.lock().unwrap().syncs_until_failure = Some(n);
    }

    /// Makes operations fail without any effect. The ranges number the operations from the next one, which is 0.
    /// Replaces all earlier injected failures.
    pub fn inject_failures(&self, failures: &[(Range<u64>, Failure)]) {
        let mut state = self.0.lock().unwrap();
        let next = state.op_count + 1;
        state.failures = failures.iter().map(|(ops, how)| (next + ops.start..next + ops.end, *how)).collect();
    }

    /// Creates a durable file.
    pub fn write_durably(&self, path: &str, bytes: &[u8]) {
        let mut state = self.0.lock().unwrap();
        state.inodes += 1;
        let inode = state.inodes;
        let mut file = File { cached: bytes.to_vec(), ..File::default() };
        file.sync();
        state.files.insert(inode, file);
        state.names.insert(path.to_owned(), inode);
        state.durable_names.insert(path.to_owned(), inode);
        if let Some((dir, _)) = path.rsplit_once('/') {
            state.dirs.insert(dir.to_owned());
        }
    }

    /// Changes the content of an existing file, so that handles that are already open see the change.
    pub fn overwrite_in_place(&self, path: &str, bytes: &[u8]) {
        let mut state = self.0.lock().unwrap();
        let inode = state.names[path];
        state.files.get_mut(&inode).unwrap().cached = bytes.to_vec();
    }

    /// The content that a read of the file would return; `None` if there is no such file.
    pub fn read_file(&self, path: &str) -> Option<Vec<u8>> {
        let state = self.0.lock().unwrap();
        state.names.get(path).map(|inode| state.files[inode].cached.clone())
    }

    /// The fsynced content of a file; `None` if its directory entry has not been fsynced.
    pub fn durable_content(&self, path: &str) -> Option<Vec<u8>> {
        let state = self.0.lock().unwrap();
        state.durable_names.get(path).map(|inode| state.files[inode].durable.clone())
    }

    pub fn file_names(&self) -> Vec<String> {
        self.0.lock().unwrap().names.keys().cloned().collect()
    }

    /// The number of file fsyncs so far.
    #[allow(dead_code, reason = "each test binary has its own copy")]
    pub fn sync_count(&self) -> u64 {
        self.0.lock().unwrap().sync_count
    }

    pub fn op_count(&self) -> u64 {
        self.0.lock().unwrap().op_count
    }

    /// Executes one pending operation, chosen at random. Returns `false` if none is pending.
    pub fn step(&self, random: &mut Random) -> bool {
        let (done, result) = {
            let mut state = self.0.lock().unwrap();
            let mut seen = BTreeSet::new();
            let ready: Vec<usize> = (state.pending.iter().enumerate())
                .filter(|(_, pending)| pending.inode.is_none_or(|inode| seen.insert(inode)))
                .map(|(index, _)| index)
                .collect();
            if ready.is_empty() {
                return false;
            }
            let pending = state.pending.remove(*random.pick(&ready)).expect("just listed");
            state.op_count += 1;
            (pending.done, state.run(pending.op))
        };
        done(result);
        true
    }

    /// Simulates the end of the process. A few pending operations may still run, without a completion. The page cache
    /// survives.
    pub fn kill_process(&self, random: &mut Random) {
        for _ in 0..random.below(4) {
            let mut state = self.0.lock().unwrap();
            if let Some(pending) = state.pending.pop_front() {
                let _ = state.run(pending.op);
            }
        }
        let mut state = self.0.lock().unwrap();
        state.pending.clear();
        state.free_space = None;
    }

    /// Simulates a power failure, in which unsynced data and directory changes are randomly lost.
    pub fn lose_power(&self, random: &mut Random) {
        self.kill_process(random);
        let mut guard = self.0.lock().unwrap();
        let state = &mut *guard;
        state.power_failures += 1;
        // Either a prefix of the directory changes survives, as with a journal, or a random subset does.
        let prefix = random.one_in(2).then(|| random.below(state.unsynced_changes.len() as u64 + 1) as usize);
        let mut names = state.durable_names.clone();
        for (index, change) in state.unsynced_changes.drain(..).enumerate() {
            if prefix.map_or_else(|| random.one_in(2), |prefix| index < prefix) {
                change.apply(&mut names);
            }
        }
        for file in state.files.values_mut() {
            file.lose_power(random);
        }
        state.durable_names = names.clone();
        state.names = names;
    }

    /// Runs a future that waits only for this disk. Gives up and returns `None` once the disk has executed `ops`
    /// operations in total.
    pub fn block_until<F: Future>(&self, random: &mut Random, future: F, ops: u64) -> Option<F::Output> {
        let mut future = pin!(future);
        let mut cx = Context::from_waker(Waker::noop());
        loop {
            if let Poll::Ready(output) = future.as_mut().poll(&mut cx) {
                return Some(output);
            }
            if self.op_count() >= ops {
                return None;
            }
            assert!(self.step(random), "a future waits and nothing is under way");
        }
    }

    /// Runs a future that waits only for this disk.
    pub fn block_on<F: Future>(&self, random: &mut Random, future: F) -> F::Output {
        self.block_until(random, future, u64::MAX).expect("it waits for ever")
    }
}

impl State {
    fn change_name(&mut self, change: NameChange) {
        change.apply(&mut self.names);
        self.unsynced_changes.push(change);
    }

    fn file(&mut self, file: &OpenFile) -> &mut File {
        self.files.get_mut(&inode(file)).expect("files are never forgotten")
    }

    fn write(&mut self, file: &OpenFile, at: usize, mut data: Chunks) -> DiskOutput {
        self.writes += 1;
        let len = data.len();
        let writes = self.writes;
        if len > 1 && self.short_write_interval.is_some_and(|every| writes.is_multiple_of(every)) {
            let kept = 1 + (writes as usize * 37) % (len - 1);
            let written = data.split_to(kept);
            self.file(file).write(at, &written.to_vec());
            return DiskOutput::Short { at: at as u64, len: kept as u64, rest: data };
        }
        self.file(file).write(at, &data.to_vec());
        DiskOutput::Written { at: at as u64, len: len as u64 }
    }

    fn run(&mut self, op: DiskOp) -> DiskResult {
        let needs_space = match &op {
            DiskOp::Open { path, mode } => {
                !self.names.contains_key(path)
                    && !matches!(mode, OpenMode::Existing | OpenMode::ReadOnly | OpenMode::Uncached)
            }
            op => matches!(op, DiskOp::Append { .. } | DiskOp::WriteAt { .. }),
        };
        match self.failures.iter().find(|(ops, _)| ops.contains(&self.op_count)) {
            Some((_, Failure::IoError)) => return Err(io::Error::other("input/output error")),
            Some((_, Failure::DiskFull)) if needs_space => return Err(io::ErrorKind::StorageFull.into()),
            _ => {}
        }
        match op {
            DiskOp::Open { path, mode } => self.open(path, mode),
            DiskOp::Append { file, data } => {
                if let Some(free_space) = &mut self.free_space {
                    if *free_space < data.len() as u64 {
                        return Err(io::ErrorKind::StorageFull.into());
                    }
                    *free_space -= data.len() as u64;
                }
                let at = self.file(&file).cached.len();
                Ok(self.write(&file, at, data))
            }
            DiskOp::WriteAt { file, at, data } => {
                if self.free_space.is_some_and(|free_space| free_space < data.len() as u64) {
                    return Err(io::ErrorKind::StorageFull.into());
                }
                Ok(self.write(&file, at as usize, data))
            }
            DiskOp::ReadAt { file, at, len } => {
                let bytes = &self.file(&file).cached;
                let from = (at as usize).min(bytes.len());
                let to = from.saturating_add(len as usize).min(bytes.len());
                Ok(DiskOutput::Read(Chunks::from(bytes[from..to].to_vec())))
            }
            DiskOp::Sync { file } => {
                match &mut self.syncs_until_failure {
                    Some(0) => return Err(io::Error::other("input/output error")),
                    Some(left) => *left -= 1,
                    None => {}
                }
                self.sync_count += 1;
                self.file(&file).sync();
                Ok(DiskOutput::Done)
            }
            DiskOp::SetLen { file, len } => {
                self.file(&file).set_len(len as usize);
                Ok(DiskOutput::Done)
            }
            DiskOp::Len { file } => Ok(DiskOutput::Len(self.file(&file).cached.len() as u64)),
            DiskOp::Rename { from, to } => {
                if !self.names.contains_key(&from) {
                    return Err(not_found(&from));
                }
                self.change_name(NameChange::Rename(from, to));
                Ok(DiskOutput::Done)
            }
            DiskOp::Remove { path } => {
                if !self.names.contains_key(&path) {
                    return Err(not_found(&path));
                }
                self.change_name(NameChange::Remove(path));
                Ok(DiskOutput::Done)
            }
            DiskOp::CreateDir { path } => {
                self.dirs.insert(path);
                Ok(DiskOutput::Done)
            }
            DiskOp::RemoveDir { path } => {
                let prefix = format!("{path}/");
                self.names.retain(|name, _| !name.starts_with(&prefix));
                self.durable_names.retain(|name, _| !name.starts_with(&prefix));
                self.dirs.remove(&path);
                Ok(DiskOutput::Done)
            }
            DiskOp::List { path } => self.list(&path),
            DiskOp::SyncDir { path } => {
                let (synced, left) = self.unsynced_changes.drain(..).partition(|change| change.dir() == path);
                self.unsynced_changes = left;
                let synced: Vec<NameChange> = synced;
                for change in synced.iter() {
                    change.apply(&mut self.durable_names);
                }
                Ok(DiskOutput::Done)
            }
            DiskOp::Space => {
                Ok(DiskOutput::Space(DiskSpace { total: u64::MAX, free: self.free_space.unwrap_or(u64::MAX) }))
            }
        }
    }

    fn open(&mut self, path: String, mode: OpenMode) -> DiskResult {
        let existing = self.names.get(&path).copied();
        let inode = match (existing, mode) {
            (Some(_), OpenMode::CreateNew) => return Err(io::Error::new(io::ErrorKind::AlreadyExists, path)),
            (None, OpenMode::Existing | OpenMode::ReadOnly | OpenMode::Uncached) => return Err(not_found(&path)),
            (Some(inode), mode) => {
                if mode == OpenMode::Truncate {
                    self.files.get_mut(&inode).expect("a name has a file").set_len(0);
                }
                inode
            }
            (None, _) => {
                self.inodes += 1;
                self.files.insert(self.inodes, File::default());
                self.change_name(NameChange::Create(path.clone(), self.inodes));
                self.inodes
            }
        };
        let raw: Arc<dyn Any + Send + Sync> = Arc::new(Inode(inode));
        Ok(DiskOutput::Opened(OpenFile { path: path.into(), raw }))
    }

    fn list(&self, path: &str) -> DiskResult {
        let prefix = if path.is_empty() { String::new() } else { format!("{path}/") };
        if !path.is_empty() && !self.dirs.contains(path) {
            return Err(not_found(path));
        }
        let files = self.names.iter().filter_map(|(name, inode)| {
            let name = name.strip_prefix(&prefix).filter(|name| !name.contains('/'))?;
            Some(DirEntry { name: name.to_owned(), is_dir: false, len: self.files[inode].cached.len() as u64 })
        });
        let dirs = self.dirs.iter().filter_map(|dir| {
            let name = dir.strip_prefix(&prefix).filter(|name| !name.is_empty() && !name.contains('/'))?;
            Some(DirEntry { name: name.to_owned(), is_dir: true, len: 0 })
        });
        let mut entries: Vec<DirEntry> = files.chain(dirs).collect();
        entries.sort();
        Ok(DiskOutput::Entries(entries))
    }
}
