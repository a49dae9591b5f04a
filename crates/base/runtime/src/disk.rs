//! A disk takes operations and reports their completions. The owner of a partition never waits for a disk.

#![expect(missing_docs, reason = "the comment on each variant names its fields")]

use std::any::Any;
use std::fmt;
use std::io;
use std::sync::Arc;

use protocol::{Chunks, FilePart};

/// How to open a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OpenMode {
    /// The file must exist. It is opened for reading and writing.
    Existing,
    /// The file must exist. It is opened for reading only.
    ReadOnly,
    /// Like `ReadOnly`, but reads bypass the page cache if the file system allows that.
    Uncached,
    /// The file is created if it does not exist.
    Create,
    /// The file must not exist yet.
    CreateNew,
    /// The file is created if it does not exist, and emptied if it does.
    Truncate,
}

impl OpenMode {
    /// Whether the file is opened for writing.
    pub const fn is_writable(self) -> bool {
        !matches!(self, Self::ReadOnly | Self::Uncached)
    }
}

/// An open file. Clones share one handle, which closes with the last of them.
#[derive(Clone)]
pub struct OpenFile {
    /// The path by which it was opened.
    pub path: Arc<str>,
    /// The disk's own handle.
    pub raw: Arc<dyn Any + Send + Sync>,
}

impl fmt::Debug for OpenFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "OpenFile({})", self.path)
    }
}

/// One name in a directory.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct DirEntry {
    /// The name, without the directory.
    pub name: String,
    /// Whether the entry is a directory.
    pub is_dir: bool,
    /// The length of a file in bytes; 0 for a directory.
    pub len: u64,
}

/// The size of a disk in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DiskSpace {
    /// The whole disk, used or not; `u64::MAX` if it never fills.
    pub total: u64,
    /// How much this process may still write.
    pub free: u64,
}

/// An operation on a disk. Paths are relative to the disk's root, with `/`; the root is `""`.
///
/// Operations on one file complete in the order of their submission. `Sync` covers everything that was submitted to
/// that file before it.
#[derive(Debug)]
pub enum DiskOp {
    /// Opens a file: [`DiskOutput::Opened`].
    Open { path: String, mode: OpenMode },
    /// Writes at the end: [`DiskOutput::Written`], or [`DiskOutput::Short`]. After `StorageFull` the file is as it was
    /// before.
    Append { file: OpenFile, data: Chunks },
    /// Writes at a position; a gap reads as zeros: [`DiskOutput::Written`], or [`DiskOutput::Short`].
    WriteAt { file: OpenFile, at: u64, data: Chunks },
    /// Reads at most `len` bytes, fewer at the end of the file: [`DiskOutput::Read`].
    ReadAt { file: OpenFile, at: u64, len: u64 },
    /// Makes the file's bytes and length durable: [`DiskOutput::Done`]. After an error the unsynced bytes count as
    /// lost.
    Sync { file: OpenFile },
    /// Cuts or extends with zeros: [`DiskOutput::Done`].
    SetLen { file: OpenFile, len: u64 },
    /// The file's length: [`DiskOutput::Len`].
    Len { file: OpenFile },
    /// Renames a file or directory, replacing a file of the new name: [`DiskOutput::Done`].
    Rename { from: String, to: String },
    /// Removes a file; open handles keep working: [`DiskOutput::Done`].
    Remove { path: String },
    /// Makes a directory and its parents, unless it exists: [`DiskOutput::Done`].
    CreateDir { path: String },
    /// Removes a directory and everything in it: [`DiskOutput::Done`].
    RemoveDir { path: String },
    /// Lists a directory, sorted by name: [`DiskOutput::Entries`].
    List { path: String },
    /// Makes the names in a directory durable: [`DiskOutput::Done`].
    SyncDir { path: String },
    /// The size of the disk: [`DiskOutput::Space`].
    Space,
}

/// The result of a successful operation.
#[derive(Debug)]
pub enum DiskOutput {
    /// The operation has no result of its own.
    Done,
    /// A file was opened.
    Opened(OpenFile),
    /// Bytes were written from `at` on.
    Written { at: u64, len: u64 },
    /// Fewer bytes were written than were submitted, which write(2) allows at any time: `len` bytes from `at` on. The
    /// submitter writes the `rest`. Operations that were submitted meanwhile, such as an fsync, took effect before
    /// that.
    Short { at: u64, len: u64, rest: Chunks },
    /// Bytes were read.
    Read(Chunks),
    /// A length in bytes.
    Len(u64),
    /// A directory's content.
    Entries(Vec<DirEntry>),
    /// The disk's size.
    Space(DiskSpace),
}

/// The outcome of an operation.
pub type DiskResult = io::Result<DiskOutput>;

/// Receives the outcome once, while the disk holds no lock. It usually posts to the submitter's inbox. Once the process
/// has ended, it is not called any more.
pub type Completion = Box<dyn FnOnce(DiskResult) + Send>;

/// A disk of the operating system or of a simulated host.
pub trait RawDisk: Send + Sync {
    /// Starts an operation.
    fn submit(&self, op: DiskOp, done: Completion);

    /// The full path of this disk's root on its machine; `None` for a simulated disk.
    fn root(&self) -> Option<String> {
        None
    }

    /// A word that changes whenever the machine reboots, and may thereby have lost writes that were not fsynced. `None`
    /// if that cannot be known.
    fn boot_id(&self) -> Option<String> {
        None
    }

    /// Takes all permissions on a file or directory from everyone but its owner. A simulated disk has no other users.
    fn restrict_to_owner(&self, _path: &str) -> io::Result<()> {
        Ok(())
    }

    /// Whether the disk keeps the very pieces that are written and read, as a simulated one does. To hold such a piece
    /// then costs nothing; otherwise it keeps the whole buffer alive from which it was cut.
    fn shares_pieces(&self) -> bool {
        true
    }

    /// The fewest bytes for which sending from the file costs less than reading them; `None` if [`RawDisk::part`]
    /// always gives `None`.
    fn part_bytes_min(&self) -> Option<u64> {
        None
    }

    /// A part of a file that this machine's connections can send without reading it. `None` if that is not
    /// possible. Once the file is cut, the part cannot be sent any more, so that no other bytes go out in its place.
    fn part(&self, _file: &OpenFile, _at: u64, _len: usize) -> Option<FilePart> {
        None
    }
}

/// A disk with calls that wait, for code that owns no partition (opening, recovery, checkpoints).
#[derive(Clone)]
pub struct Disk(pub Arc<dyn RawDisk>);

impl fmt::Debug for Disk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Disk")
    }
}

impl Disk {
    /// Starts an operation and passes its outcome to `done`.
    pub fn submit(&self, op: DiskOp, done: impl FnOnce(DiskResult) + Send + 'static) {
        self.0.submit(op, Box::new(done));
    }

    /// Starts an operation and waits for it. If the process ends first, the call never returns.
    pub async fn run(&self, op: DiskOp) -> DiskResult {
        let (sender, receiver) = tokio::sync::oneshot::channel();
        self.submit(op, move |result| drop(sender.send(result)));
        match receiver.await {
            Ok(result) => result,
            Err(_) => std::future::pending().await,
        }
    }

    /// Opens a file.
    pub async fn open(&self, path: &str, mode: OpenMode) -> io::Result<OpenFile> {
        match self.run(DiskOp::Open { path: path.to_owned(), mode }).await? {
            DiskOutput::Opened(file) => Ok(file),
            other => unexpected("Open", &other),
        }
    }

    /// Reads at most `len` bytes at `at`.
    pub async fn read_at(&self, file: &OpenFile, at: u64, len: u64) -> io::Result<Chunks> {
        match self.run(DiskOp::ReadAt { file: file.clone(), at, len }).await? {
            DiskOutput::Read(chunks) => Ok(chunks),
            other => unexpected("ReadAt", &other),
        }
    }

    /// Reads a whole file by its path.
    pub async fn read_all(&self, path: &str) -> io::Result<Chunks> {
        let file = self.open(path, OpenMode::ReadOnly).await?;
        let len = self.len(&file).await?;
        self.read_at(&file, 0, len).await
    }

    /// Writes all of `data` at `at`.
    pub async fn write_at(&self, file: &OpenFile, at: u64, data: Chunks) -> io::Result<()> {
        let written = self.run(DiskOp::WriteAt { file: file.clone(), at, data }).await?;
        self.write_rest(file, written).await.map(drop)
    }

    /// Writes all of `data` at the end, and returns where it begins. No other task may append meanwhile.
    pub async fn append(&self, file: &OpenFile, data: Chunks) -> io::Result<u64> {
        let written = self.run(DiskOp::Append { file: file.clone(), data }).await?;
        self.write_rest(file, written).await
    }

    async fn write_rest(&self, file: &OpenFile, mut written: DiskOutput) -> io::Result<u64> {
        let mut first = None;
        loop {
            match written {
                DiskOutput::Written { at, .. } => return Ok(first.unwrap_or(at)),
                DiskOutput::Short { at, len, rest } => {
                    first.get_or_insert(at);
                    let op = DiskOp::WriteAt { file: file.clone(), at: at + len, data: rest };
                    written = self.run(op).await?;
                }
                other => return unexpected("a write", &other),
            }
        }
    }

    /// Makes the file durable.
    pub async fn sync(&self, file: &OpenFile) -> io::Result<()> {
        self.run(DiskOp::Sync { file: file.clone() }).await.map(drop)
    }

    /// Cuts the file, or extends it with zeros.
    pub async fn set_len(&self, file: &OpenFile, len: u64) -> io::Result<()> {
        self.run(DiskOp::SetLen { file: file.clone(), len }).await.map(drop)
    }

    /// The file's length.
    pub async fn len(&self, file: &OpenFile) -> io::Result<u64> {
        match self.run(DiskOp::Len { file: file.clone() }).await? {
            DiskOutput::Len(len) => Ok(len),
            other => unexpected("Len", &other),
        }
    }

    /// Renames a file or directory, replacing a file of the new name.
    pub async fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.run(DiskOp::Rename { from: from.to_owned(), to: to.to_owned() }).await.map(drop)
    }

    /// Removes a file.
    pub async fn remove(&self, path: &str) -> io::Result<()> {
        self.run(DiskOp::Remove { path: path.to_owned() }).await.map(drop)
    }

    /// Makes a directory and its parents.
    pub async fn create_dir(&self, path: &str) -> io::Result<()> {
        self.run(DiskOp::CreateDir { path: path.to_owned() }).await.map(drop)
    }

    /// Removes a directory and all in it.
    pub async fn remove_dir(&self, path: &str) -> io::Result<()> {
        self.run(DiskOp::RemoveDir { path: path.to_owned() }).await.map(drop)
    }

    /// A directory's content, sorted by name.
    pub async fn list(&self, path: &str) -> io::Result<Vec<DirEntry>> {
        match self.run(DiskOp::List { path: path.to_owned() }).await? {
            DiskOutput::Entries(entries) => Ok(entries),
            other => unexpected("List", &other),
        }
    }

    /// Makes the names in a directory durable.
    pub async fn sync_dir(&self, path: &str) -> io::Result<()> {
        self.run(DiskOp::SyncDir { path: path.to_owned() }).await.map(drop)
    }

    /// The size of the disk, and how much of it is free.
    pub async fn space(&self) -> io::Result<DiskSpace> {
        match self.run(DiskOp::Space).await? {
            DiskOutput::Space(space) => Ok(space),
            other => unexpected("Space", &other),
        }
    }

    /// Replaces a small file so that a power loss leaves either the old or the new content. It writes a temporary file,
    /// fsyncs it, renames it and fsyncs the directory.
    pub async fn replace(&self, path: &str, content: Chunks) -> io::Result<()> {
        let temporary = format!("{path}.tmp");
        let file = self.open(&temporary, OpenMode::Truncate).await?;
        self.write_at(&file, 0, content).await?;
        self.sync(&file).await?;
        self.rename(&temporary, path).await?;
        self.sync_dir(path.rsplit_once('/').map_or("", |(dir, _)| dir)).await
    }
}

fn unexpected<T>(op: &str, output: &DiskOutput) -> io::Result<T> {
    unreachable!("a disk completed {op} with {output:?}")
}
