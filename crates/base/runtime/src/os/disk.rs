//! A disk that is a directory of the operating system.
//!
//! Each file has a [`Lane`], and so have the names of the disk. The operations of a lane run one after the other, in
//! the order of their submission. Operations that do not block for long run at once on the submitter's thread: writes
//! to the page cache, cuts, operations on names, and reads from the page cache. Fsyncs and other reads run on the
//! runtime's pool of threads, and operations that are submitted to the same lane meanwhile wait behind them.
//!
//! Symbolic links are followed, as in Kafka. The target of a broken link may be on a disk that is not mounted, so such
//! a link is an error, and never counts as absent or empty. Renaming or removing a link leaves its target alone.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, IoSlice};
use std::os::unix::fs::PermissionsExt;
use std::path::{Component, Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use protocol::{Chunks, FilePart};
use tokio::runtime::Handle;

use crate::disk::{Completion, DirEntry, DiskOp, DiskOutput, DiskResult, DiskSpace, OpenFile, OpenMode, RawDisk};
use crate::host::BoxFuture;
use crate::sync::lock;

#[expect(clippy::disallowed_types, reason = "this is where the seam's files come from")]
type File = std::fs::File;

/// The most pieces in one vectored write.
const PIECES_MAX: usize = 64;
/// A smaller part costs less to copy than to send with a call of its own.
const PART_BYTES_MIN: u64 = 64 * 1024;
/// The page cache nearly always holds either all or none of this many bytes.
const PAGES_TOGETHER: usize = 64 * 1024;
/// Logs are written, read and evicted in order, so a shorter hole in the page cache is rare. It blocks for one read.
#[cfg(target_os = "linux")]
const PROBED_EVERY: usize = 256 * 1024;

pub(super) struct OsDisk {
    root: Arc<PathBuf>,
    /// The lane of all operations on names.
    names: Arc<Lane>,
    runtime: Handle,
}

/// The handle in [`OpenFile::raw`].
struct OsFile {
    file: File,
    lane: Arc<Lane>,
    /// The number of times the file was cut. Locked during a cut, and while a part is sent.
    cuts: RwLock<u64>,
    /// Whether reads bypass the page cache. They then always wait for the device.
    is_direct: bool,
}

/// The handle in [`FilePart::file`].
pub(super) struct Shared {
    file: Arc<OsFile>,
    /// The value of [`OsFile::cuts`] when the part was made.
    cuts: u64,
}

impl OsDisk {
    /// Opens the directory `root`, and makes it if it does not exist. If that fails, the first operation reports the
    /// error.
    pub(super) fn open(root: PathBuf, runtime: Handle) -> Arc<Self> {
        drop(std::fs::create_dir_all(&root));
        Arc::new(Self { root: Arc::new(root), names: Arc::default(), runtime })
    }
}

impl RawDisk for OsDisk {
    fn submit(&self, op: DiskOp, done: Completion) {
        let (lane, job) = match op {
            DiskOp::Append { file, data } => file_job(&file, FileJob::Append(data)),
            DiskOp::WriteAt { file, at, data } => file_job(&file, FileJob::WriteAt(at, data)),
            DiskOp::ReadAt { file, at, len } => file_job(&file, FileJob::ReadAt(at, len)),
            DiskOp::Sync { file } => file_job(&file, FileJob::Sync),
            DiskOp::SetLen { file, len } => file_job(&file, FileJob::SetLen(len)),
            DiskOp::Len { file } => file_job(&file, FileJob::Len),
            op => (Arc::clone(&self.names), Job::Names(Arc::clone(&self.root), op)),
        };
        lane.submit(job, done, &self.runtime);
    }

    fn root(&self) -> Option<String> {
        std::path::absolute(&*self.root).ok()?.into_os_string().into_string().ok()
    }

    #[expect(clippy::disallowed_methods, reason = "this is the runtime of the operating system")]
    fn boot_id(&self) -> Option<String> {
        Some(std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?.trim().to_owned())
    }

    fn restrict_to_owner(&self, path: &str) -> io::Result<()> {
        const OF_OTHERS: u32 = 0o077;

        let path = place(&self.root, path)?;
        let mode = std::fs::metadata(&path)?.permissions().mode();
        if mode & OF_OTHERS == 0 {
            return Ok(());
        }
        std::fs::set_permissions(path, PermissionsExt::from_mode(mode & !OF_OTHERS))
    }

    fn shares_pieces(&self) -> bool {
        false
    }

    #[cfg(target_os = "linux")]
    fn part_bytes_min(&self) -> Option<u64> {
        Some(PART_BYTES_MIN)
    }

    #[cfg(target_os = "linux")]
    fn part(&self, file: &OpenFile, at: u64, len: usize) -> Option<FilePart> {
        let file = os_file(file);
        let cuts = *file.cuts();
        Some(FilePart { file: Arc::new(Shared { file, cuts }), at, len })
    }
}

#[cfg(target_os = "linux")]
impl Shared {
    /// Looks at one byte in each stretch of [`PROBED_EVERY`].
    pub(super) fn is_cached(&self, at: u64, len: usize) -> bool {
        use rustix::io::{ReadWriteFlags, preadv2};

        let is_there = |at| {
            let mut byte = [0];
            preadv2(&self.file.file, &mut [io::IoSliceMut::new(&mut byte)], at, ReadWriteFlags::NOWAIT) == Ok(1)
        };
        let last = at + len as u64 - 1;
        is_there(last) && (at..last).step_by(PROBED_EVERY).all(is_there)
    }

    /// Brings bytes into the page cache, and waits for the device. An error occurs again when they are sent.
    pub(super) fn load(&self, at: u64, len: usize) {
        let mut buffer = vec![0; PAGES_TOGETHER];
        for at in (at..at + len as u64).step_by(PAGES_TOGETHER) {
            if rustix::io::pread(&self.file.file, &mut buffer[..], at).is_err() {
                return;
            }
        }
    }

    /// Sends bytes from `at` on to a socket that does not block, and returns their number.
    pub(super) fn send(&self, to: impl std::os::fd::AsFd, mut at: u64, len: usize) -> io::Result<usize> {
        let cuts = self.file.cuts();
        if *cuts != self.cuts {
            return Err(was_cut());
        }
        match rustix::fs::sendfile(to, &self.file.file, Some(&mut at), len)? {
            0 => Err(ErrorKind::UnexpectedEof.into()),
            sent => Ok(sent),
        }
    }
}

/// Reads up to `max` bytes from the beginning of a part, for a connection that cannot send from files.
pub fn read_part(part: &FilePart, max: usize) -> BoxFuture<io::Result<Chunks>> {
    let shared = Arc::clone(&part.file).downcast::<Shared>().expect("a part that this arm's disk gave");
    let at = part.at;
    let len = part.len.min(max);
    Box::pin(async move {
        let file = Arc::clone(&shared.file);
        let bytes = match read_cached(&file.file, at, len as u64)? {
            Some(cached) => cached,
            None => tokio::task::spawn_blocking(move || read(&file.file, at, len as u64)).await??,
        };
        if *shared.file.cuts() == shared.cuts && bytes.len() == len { Ok(bytes) } else { Err(was_cut()) }
    })
}

fn was_cut() -> io::Error {
    io::Error::new(ErrorKind::InvalidData, "the segment was truncated while a response was being sent from it")
}

fn os_file(file: &OpenFile) -> Arc<OsFile> {
    Arc::clone(&file.raw).downcast().expect("a file that this arm opened")
}

fn file_job(file: &OpenFile, job: FileJob) -> (Arc<Lane>, Job) {
    let file = os_file(file);
    (Arc::clone(&file.lane), Job::File(file, job))
}

/// Operations that run one after the other.
#[derive(Default)]
struct Lane(Mutex<LaneState>);

#[derive(Default)]
struct LaneState {
    /// Invariant: empty unless `busy`.
    queue: VecDeque<(Job, Completion)>,
    /// Whether an operation of this lane is running.
    busy: bool,
}

impl Lane {
    fn with<R>(&self, f: impl FnOnce(&mut LaneState) -> R) -> R {
        f(&mut lock(&self.0))
    }

    fn submit(self: Arc<Self>, job: Job, done: Completion, pool: &Handle) {
        let mut mine = Some((job, done));
        self.with(|state| {
            if state.busy {
                state.queue.extend(mine.take());
            }
            state.busy = true;
        });
        let Some((job, done)) = mine else { return };
        match job.try_now() {
            Ok(result) => {
                done(result);
                if let Some((job, done)) = self.next() {
                    self.run_in(pool, job, done);
                }
            }
            Err(job) => self.run_in(pool, job, done),
        }
    }

    /// Runs this operation, and all that wait behind it, on a thread that may block.
    fn run_in(self: Arc<Self>, pool: &Handle, mut job: Job, mut done: Completion) {
        drop(pool.spawn_blocking(move || {
            loop {
                done(job.run());
                match self.next() {
                    Some(next) => (job, done) = next,
                    None => return,
                }
            }
        }));
    }

    /// The operation that has waited longest. If there is none, the lane is free.
    fn next(&self) -> Option<(Job, Completion)> {
        self.with(|state| {
            let next = state.queue.pop_front();
            state.busy = next.is_some();
            next
        })
    }
}

enum Job {
    File(Arc<OsFile>, FileJob),
    Names(Arc<PathBuf>, DiskOp),
}

enum FileJob {
    Append(Chunks),
    WriteAt(u64, Chunks),
    ReadAt(u64, u64),
    Sync,
    SetLen(u64),
    Len,
}

impl Job {
    /// Runs the operation if it cannot block for long.
    #[expect(clippy::result_large_err, reason = "a job that cannot be done now is moved once; a box would cost more")]
    fn try_now(self) -> Result<DiskResult, Self> {
        match self {
            Self::File(_, FileJob::Sync) | Self::Names(_, DiskOp::SyncDir { .. } | DiskOp::RemoveDir { .. }) => {
                Err(self)
            }
            Self::File(ref file, FileJob::ReadAt(..)) if file.is_direct => Err(self),
            Self::File(ref file, FileJob::ReadAt(at, len)) => match read_cached(&file.file, at, len) {
                Ok(Some(bytes)) => Ok(Ok(DiskOutput::Read(bytes))),
                Ok(None) => Err(self),
                Err(error) => Ok(Err(error)),
            },
            Self::Names(ref root, ref op) => match names(root, op) {
                Err(error) if lacks_descriptor(&error) => Err(self),
                result => Ok(result),
            },
            job => Ok(job.run()),
        }
    }

    fn run(self) -> DiskResult {
        match self {
            Self::File(file, job) => match job {
                FileJob::Append(data) => write(&file.file, None, data),
                FileJob::WriteAt(at, data) => write(&file.file, Some(at), data),
                FileJob::ReadAt(at, len) if file.is_direct => read_direct(&file.file, at, len).map(DiskOutput::Read),
                FileJob::ReadAt(at, len) => read(&file.file, at, len).map(DiskOutput::Read),
                FileJob::Sync => file.file.sync_data().map(|()| DiskOutput::Done),
                FileJob::SetLen(len) => file.cut(len).map(|()| DiskOutput::Done),
                FileJob::Len => file.file.metadata().map(|is| DiskOutput::Len(is.len())),
            },
            Self::Names(root, op) => names_patiently(&root, &op),
        }
    }
}

impl OsFile {
    fn cuts(&self) -> std::sync::RwLockReadGuard<'_, u64> {
        self.cuts.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn cut(&self, len: u64) -> io::Result<()> {
        let mut cuts = self.cuts.write().unwrap_or_else(PoisonError::into_inner);
        *cuts += 1;
        self.file.set_len(len)
    }
}

/// Writes all of `data` at a position, or else at the end. If that fails, the file keeps its length.
fn write(file: &File, at: Option<u64>, data: Chunks) -> DiskResult {
    let before = file.metadata()?.len();
    let at = at.unwrap_or(before);
    let len = data.len() as u64;
    match write_pieces(file, at, data) {
        Ok(()) => Ok(DiskOutput::Written { at, len }),
        Err(error) => {
            if file.metadata()?.len() > before {
                file.set_len(before)?;
            }
            Err(quota_as_full(error))
        }
    }
}

fn write_pieces(file: &File, mut at: u64, data: Chunks) -> io::Result<()> {
    let mut list = data.into_list();
    while !list.is_empty() {
        let mut slices = [IoSlice::new(&[]); PIECES_MAX];
        let pieces = list.len().min(PIECES_MAX);
        for (slice, piece) in slices.iter_mut().zip(list.iter()) {
            *slice = IoSlice::new(piece);
        }
        let mut written = match rustix::io::pwritev(file, &slices[..pieces], at) {
            Ok(0) => return Err(ErrorKind::WriteZero.into()),
            Ok(written) => written,
            Err(rustix::io::Errno::INTR) => continue,
            Err(error) => return Err(error.into()),
        };
        at += written as u64;
        while written > 0 {
            let first = list.front_mut().expect("no more was written than there is");
            if first.len() > written {
                drop(first.split_to(written));
                break;
            }
            written -= first.len();
            list.pop_front();
        }
    }
    Ok(())
}

/// How many of the `len` bytes at `at` exist.
fn available(file: &File, at: u64, len: u64) -> io::Result<usize> {
    let there = file.metadata()?.len().saturating_sub(at).min(len);
    usize::try_from(there).map_err(|_| ErrorKind::InvalidInput.into())
}

/// Reads from the page cache; `None` if some of the bytes are not there.
#[cfg(target_os = "linux")]
fn read_cached(file: &File, at: u64, len: u64) -> io::Result<Option<Chunks>> {
    use std::io::IoSliceMut;

    use rustix::io::{ReadWriteFlags, preadv2};

    let len = available(file, at, len)?;
    let mut buffer = vec![0; len];
    let mut filled = 0;
    while filled < len {
        let slice = &mut [IoSliceMut::new(&mut buffer[filled..])];
        match preadv2(file, slice, at + filled as u64, ReadWriteFlags::NOWAIT) {
            Ok(0) => break,
            Ok(read) => filled += read,
            Err(rustix::io::Errno::INTR) => {}
            // The bytes are not cached, or the file system cannot tell. A real error occurs again when the pool reads.
            Err(_) => return Ok(None),
        }
    }
    buffer.truncate(filled);
    Ok(Some(buffer.into()))
}

#[cfg(not(target_os = "linux"))]
fn read_cached(_: &File, _: u64, _: u64) -> io::Result<Option<Chunks>> {
    Ok(None)
}

/// Reads on a thread of the pool. Allocators keep megabytes for each size of buffer in each thread, so reads of the
/// sizes that clients choose are made of equal pieces.
fn read(file: &File, at: u64, len: u64) -> io::Result<Chunks> {
    let len = available(file, at, len)?;
    let piece_max = if len <= 16 * PAGES_TOGETHER { PAGES_TOGETHER } else { len };
    let mut all = Chunks::new();
    while all.len() < len {
        let mut piece = vec![0; piece_max.min(len - all.len())];
        match rustix::io::pread(file, &mut piece[..], at + all.len() as u64) {
            Ok(0) => break,
            Ok(read) => piece.truncate(read),
            Err(rustix::io::Errno::INTR) => continue,
            Err(error) => return Err(error.into()),
        }
        all.push(piece.into());
    }
    Ok(all)
}

/// Reads past the page cache, which requires an aligned position, length and buffer.
fn read_direct(file: &File, at: u64, len: u64) -> io::Result<Chunks> {
    const ALIGNMENT: usize = 4096;

    let skipped = (at % ALIGNMENT as u64) as usize;
    let wanted = skipped + available(file, at, len)?;
    let mut buffer = vec![0; wanted.next_multiple_of(ALIGNMENT) + ALIGNMENT];
    let start = buffer.as_ptr().align_offset(ALIGNMENT);

    let aligned = &mut buffer[start..start + wanted.next_multiple_of(ALIGNMENT)];
    let read = rustix::io::retry_on_intr(|| rustix::io::pread(file, &mut *aligned, at - skipped as u64))?;
    Ok(bytes::Bytes::from(buffer).slice(start + skipped..start + read.clamp(skipped, wanted)).into())
}

/// Makes reads of a file bypass the page cache. Returns `false` if its file system cannot do that.
#[cfg(target_os = "linux")]
fn bypass_page_cache(file: &File) -> bool {
    rustix::fs::fcntl_setfl(file, rustix::fs::OFlags::DIRECT).is_ok()
}

#[cfg(not(target_os = "linux"))]
fn bypass_page_cache(_: &File) -> bool {
    false
}

/// Like [`names`], but waits up to a minute for a descriptor: what has taken the last one is usually gone soon.
#[expect(clippy::disallowed_methods, reason = "runs on a thread that may block")]
fn names_patiently(root: &Path, op: &DiskOp) -> DiskResult {
    for _ in 0..6_000 {
        match names(root, op) {
            Err(error) if lacks_descriptor(&error) => std::thread::sleep(std::time::Duration::from_millis(10)),
            result => return result,
        }
    }
    names(root, op)
}

fn lacks_descriptor(error: &io::Error) -> bool {
    matches!(rustix::io::Errno::from_io_error(error), Some(rustix::io::Errno::MFILE | rustix::io::Errno::NFILE))
}

fn names(root: &Path, op: &DiskOp) -> DiskResult {
    match try_names(root, op) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::AlreadyExists) => {
            if let DiskOp::Open { path, .. }
            | DiskOp::Rename { from: path, .. }
            | DiskOp::Remove { path }
            | DiskOp::CreateDir { path }
            | DiskOp::RemoveDir { path }
            | DiskOp::List { path }
            | DiskOp::SyncDir { path } = op
            {
                // The link may also be a folder on the way, or the root.
                for ancestor in place(root, path)?.components().as_path().ancestors() {
                    refuse_broken_link(ancestor)?;
                }
            }
            Err(error)
        }
        result => result.map_err(quota_as_full),
    }
}

fn try_names(root: &Path, op: &DiskOp) -> DiskResult {
    match op {
        DiskOp::Open { path, mode } => open(root, path, *mode),
        DiskOp::Rename { from, to } => std::fs::rename(place(root, from)?, place(root, to)?).map(|()| DiskOutput::Done),
        DiskOp::Remove { path } => std::fs::remove_file(place(root, path)?).map(|()| DiskOutput::Done),
        DiskOp::CreateDir { path } => std::fs::create_dir_all(place(root, path)?).map(|()| DiskOutput::Done),
        DiskOp::RemoveDir { path } => std::fs::remove_dir_all(place(root, path)?).map(|()| DiskOutput::Done),
        DiskOp::List { path } => list(&place(root, path)?).map(DiskOutput::Entries),
        DiskOp::SyncDir { path } => sync_dir(&place(root, path)?).map(|()| DiskOutput::Done),
        DiskOp::Space => space(root).map(DiskOutput::Space),
        other => unreachable!("{other:?} is an operation on a file"),
    }
}

/// Fails if `path` is a symbolic link that cannot be followed.
fn refuse_broken_link(path: &Path) -> io::Result<()> {
    let Ok(target) = std::fs::read_link(path) else { return Ok(()) };
    let Err(error) = std::fs::metadata(path) else { return Ok(()) };
    // The link itself was removed meanwhile.
    if std::fs::symlink_metadata(path).is_err_and(|error| error.kind() == ErrorKind::NotFound) {
        return Ok(());
    }

    let why = format!(
        "{} is a symbolic link to {}, which cannot be read: {error}. Mount or restore the target, or remove the link",
        path.display(),
        target.display()
    );
    Err(io::Error::new(ErrorKind::InvalidData, why))
}

/// An exhausted quota has the same meaning for the caller as a full disk.
fn quota_as_full(error: io::Error) -> io::Error {
    if error.kind() == ErrorKind::QuotaExceeded { io::Error::new(ErrorKind::StorageFull, error) } else { error }
}

fn open(root: &Path, path: &str, mode: OpenMode) -> DiskResult {
    let mut options = std::fs::OpenOptions::new();
    options.read(true).write(mode.is_writable());
    match mode {
        OpenMode::Existing | OpenMode::ReadOnly | OpenMode::Uncached => &mut options,
        OpenMode::Create => options.create(true),
        OpenMode::CreateNew => options.create_new(true),
        OpenMode::Truncate => options.create(true).truncate(true),
    };
    let place = place(root, path)?;
    if matches!(mode, OpenMode::Create | OpenMode::Truncate) {
        // Otherwise an empty file would take the place of the link's target.
        refuse_broken_link(&place)?;
    }
    let file = options.open(place)?;
    if file.metadata()?.is_dir() {
        return Err(ErrorKind::IsADirectory.into());
    }
    let is_direct = mode == OpenMode::Uncached && bypass_page_cache(&file);
    Ok(DiskOutput::Opened(OpenFile {
        path: path.into(),
        raw: Arc::new(OsFile { file, lane: Arc::default(), cuts: RwLock::default(), is_direct }),
    }))
}

fn list(dir: &Path) -> io::Result<Vec<DirEntry>> {
    let mut entries = Vec::new();
    for entry in std::fs::read_dir(dir)? {
        let entry = entry?;
        // Brokers use names that are UTF-8 only.
        let Ok(name) = entry.file_name().into_string() else { continue };
        let path = entry.path();
        let is = match std::fs::metadata(&path) {
            Ok(is) => is,
            Err(error) => {
                refuse_broken_link(&path)?;
                if error.kind() == ErrorKind::NotFound {
                    // The entry was removed after the directory was read.
                    continue;
                }
                return Err(io::Error::new(error.kind(), format!("{}: {error}", path.display())));
            }
        };
        entries.push(DirEntry { name, is_dir: is.is_dir(), len: if is.is_dir() { 0 } else { is.len() } });
    }
    entries.sort();
    Ok(entries)
}

fn sync_dir(dir: &Path) -> io::Result<()> {
    std::fs::OpenOptions::new().read(true).open(dir)?.sync_all()
}

/// The size of the volume that holds a directory. Blocks that are reserved for root do not count as free.
fn space(root: &Path) -> io::Result<DiskSpace> {
    let volume = rustix::fs::statvfs(root)?;
    let bytes = |blocks: u64| blocks.saturating_mul(volume.f_frsize);
    Ok(DiskSpace { total: bytes(volume.f_blocks), free: bytes(volume.f_bavail) })
}

/// The path on the machine for a path of this disk. A path outside the root is refused.
fn place(root: &Path, path: &str) -> io::Result<PathBuf> {
    if Path::new(path).components().any(|part| !matches!(part, Component::Normal(_) | Component::CurDir)) {
        return Err(io::Error::new(ErrorKind::InvalidInput, format!("path `{path}` leaves its disk")));
    }
    Ok(root.join(path))
}
