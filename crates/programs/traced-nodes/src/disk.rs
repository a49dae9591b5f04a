//! Repeats each change of a node's real files on the disk of its simulated host, which gives the answer.
//!
//! So the world's faults and its model of a power loss apply, and `restore.rs` brings their effects to the real files.
//!
//! Writes to a mapped file are not calls. They reach the disk when the file is synchronized, and until then a power
//! loss takes all of them. A real file system may do the same.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use collections::{SortedMap, SortedSet};
use protocol::Bytes;
use runtime::{Disk, DiskOp, DiskOutput, Env, OpenFile, OpenMode, lock};
use tokio::sync::RwLock;
use tokio::sync::mpsc::UnboundedReceiver;
use tracer::{DiskAnswer, DiskOperation, DiskRequest, DiskTicket, read_used_part};

use crate::broker_file::DATA_FOLDER;
use crate::file_changes::{FileChange, rename_keys};

/// The paths of a node's files that were mapped since its last power loss. They outlive its processes.
pub(crate) type MappedFiles = Arc<Mutex<SortedMap<String, ()>>>;

/// Takes the answer to a request. An error means that the disk and the real files differ.
pub(crate) type Reply = Arc<dyn Fn(DiskTicket, io::Result<DiskAnswer>) + Send + Sync>;

pub(crate) type OnChange = Arc<dyn Fn(FileChange) + Send + Sync>;

/// The real folder of a node's disk.
#[derive(Clone)]
pub(crate) struct DiskFolder {
    pub path: PathBuf,
    pub mapped: MappedFiles,
}

/// The disk of one process.
pub(crate) struct Mirror {
    env: Env,
    disk: Disk,
    folder: DiskFolder,
    open_files: SortedMap<String, OpenFile>,
    /// Those whose names this process has synchronized.
    durable_directories: SortedSet<String>,
    /// The disk finds a directory by its path at the end of an fsync, so the path must stay until then.
    directories: Arc<RwLock<()>>,
    reply: Reply,
    on_change: OnChange,
}

impl Mirror {
    pub fn new(env: &Env, folder: DiskFolder, reply: Reply, on_change: OnChange) -> Self {
        Self {
            env: env.clone(),
            disk: env.disk(DATA_FOLDER),
            folder,
            open_files: SortedMap::new(),
            durable_directories: SortedSet::new(),
            directories: Arc::default(),
            reply,
            on_change,
        }
    }

    pub async fn serve(mut self, mut requests: UnboundedReceiver<DiskRequest>) {
        while let Some(DiskRequest { ticket, operation, .. }) = requests.recv().await {
            let changes_names = operation.changes_names();
            match self.begin(ticket, operation).await {
                Ok(None) => {}
                Ok(Some(answer)) => (self.reply)(ticket, Ok(answer)),
                // No fault has caused this error, so the kernel will reject the call too.
                Err(error) if changes_names && error.raw_os_error().is_none() => {
                    (self.reply)(ticket, Ok(DiskAnswer::Done));
                }
                Err(error) => (self.reply)(ticket, answer_of(error)),
            }
        }
    }

    /// Returns `None` if the operation goes on in a task of its own, so that a slow fsync delays no other thread.
    async fn begin(&mut self, ticket: DiskTicket, operation: DiskOperation) -> io::Result<Option<DiskAnswer>> {
        let mut steps = Vec::new();
        // What has happened once all steps have succeeded.
        let mut changes = Vec::new();
        let mut directories = None;
        match &operation {
            DiskOperation::SyncDirectory(_) | DiskOperation::SyncAll => {
                directories = Some(Arc::clone(&self.directories).read_owned().await);
            }
            DiskOperation::RemoveDirectory(path) | DiskOperation::Rename { from: path, .. }
                if self.folder.path.join(path).is_dir() =>
            {
                drop(self.directories.write().await);
                self.durable_directories.retain(|durable| !Path::new(durable).starts_with(path));
            }
            _ => {}
        }

        match operation {
            DiskOperation::CreateFile(path) => {
                let file = self.disk.open(&path, OpenMode::Create).await?;
                self.open_files.insert(path.clone(), file);
                changes.push(FileChange::Created(path));
            }
            DiskOperation::RemoveFile(path) => {
                self.disk.remove(&path).await?;
                self.open_files.remove(&path);
                lock(&self.folder.mapped).remove(&path);
                changes.push(FileChange::Removed(path));
            }
            DiskOperation::CreateDirectory(path) => self.disk.create_dir(&path).await?,
            DiskOperation::RemoveDirectory(path) => self.disk.remove_dir(&path).await?,
            DiskOperation::Rename { from, to } => {
                self.disk.rename(&from, &to).await?;
                rename_keys(&mut self.open_files, &from, &to);
                rename_keys(&mut lock(&self.folder.mapped), &from, &to);
                changes.push(FileChange::Renamed { from, to });
            }
            DiskOperation::Map(path) => _ = lock(&self.folder.mapped).insert(path, ()),

            DiskOperation::Write { path, at, bytes, is_synchronous } => {
                let file = self.open(&path).await?;
                let bytes = Bytes::from(bytes);
                let end = at + bytes.len() as u64;
                steps.push(DiskOp::WriteAt { file: file.clone(), at, data: bytes.clone().into() });
                (self.on_change)(FileChange::Writing { path: path.clone(), at, bytes });
                changes.push(FileChange::Written { path: path.clone(), end });
                if is_synchronous {
                    steps.push(DiskOp::Sync { file });
                    changes.push(FileChange::Synced { path, length: end });
                }
            }
            DiskOperation::SetLength { path, length } => {
                steps.push(DiskOp::SetLen { file: self.open(&path).await?, len: length });
                changes.push(FileChange::Resized { path, length });
            }
            DiskOperation::SyncFile(path) => {
                steps.push(self.prepare_sync(&path).await?);
                let length = self.folder.path.join(&path).metadata().map_or(0, |file| file.len());
                changes.push(FileChange::Synced { path, length });
            }
            DiskOperation::SyncDirectory(path) => {
                steps = self.prepare_sync_of_directory(&path);
                changes.push(FileChange::DirectorySynced(path));
            }
            DiskOperation::SyncAll => steps = self.prepare_sync_of_all().await?,
        }
        if steps.is_empty() {
            for change in changes {
                (self.on_change)(change);
            }
            return Ok(Some(DiskAnswer::Done));
        }

        let disk = self.disk.clone();
        let reply = Arc::clone(&self.reply);
        let on_change = Arc::clone(&self.on_change);
        self.env.spawn_detached("disk", async move {
            let answer = run_steps(&disk, steps).await.or_else(answer_of);
            drop(directories);
            if matches!(answer, Ok(DiskAnswer::Done)) {
                for change in changes {
                    on_change(change);
                }
            }
            reply(ticket, answer);
        });
        Ok(None)
    }

    /// Makes all files durable.
    pub async fn sync_all(&mut self) -> io::Result<()> {
        let steps = self.prepare_sync_of_all().await?;
        run_steps(&self.disk, steps).await.map(drop)
    }

    pub async fn remove_all(&self) -> io::Result<()> {
        let (files, directories) = self.list_all().await?;
        for path in files {
            self.disk.remove(&path).await?;
        }
        for path in directories.iter().skip(1).rev() {
            self.disk.remove_dir(path).await?;
        }
        Ok(())
    }

    /// Writes the content of a mapped file, and returns the fsync.
    async fn prepare_sync(&mut self, path: &str) -> io::Result<DiskOp> {
        let file = self.open(path).await?;
        if lock(&self.folder.mapped).contains_key(path) {
            // A real error would look like one of a fault.
            let content = read_used_part(&self.folder.path.join(path)).map_err(io::Error::other)?;
            if !content.is_empty() {
                self.disk.write_at(&file, 0, Bytes::from(content).into()).await?;
            }
        }
        Ok(DiskOp::Sync { file })
    }

    /// POSIX would let a power loss take a new directory whose parent was not synchronized, and Kafka does not do that.
    /// But the fsync of a directory makes its name durable on ext4, XFS and Btrfs.
    fn prepare_sync_of_directory(&mut self, mut path: &str) -> Vec<DiskOp> {
        let mut syncs = vec![DiskOp::SyncDir { path: path.to_owned() }];
        while !path.is_empty() && self.durable_directories.insert(path.to_owned()) {
            path = path.rsplit_once('/').map_or("", |(parent, _)| parent);
            syncs.push(DiskOp::SyncDir { path: path.to_owned() });
        }
        syncs
    }

    async fn prepare_sync_of_all(&mut self) -> io::Result<Vec<DiskOp>> {
        let (files, directories) = self.list_all().await?;
        let mut syncs = Vec::new();
        for path in files {
            syncs.push(self.prepare_sync(&path).await?);
        }
        syncs.extend(directories.into_iter().map(|path| DiskOp::SyncDir { path }));
        Ok(syncs)
    }

    /// The paths of all files, and those of all directories from the root downwards.
    async fn list_all(&self) -> io::Result<(Vec<String>, Vec<String>)> {
        let mut files = Vec::new();
        let mut directories = Vec::new();
        let mut unlisted = vec![String::new()];
        while let Some(directory) = unlisted.pop() {
            for entry in self.disk.list(&directory).await? {
                let path = if directory.is_empty() { entry.name } else { format!("{directory}/{}", entry.name) };
                if entry.is_dir { unlisted.push(path) } else { files.push(path) }
            }
            directories.push(directory);
        }
        Ok((files, directories))
    }

    async fn open(&mut self, path: &str) -> io::Result<OpenFile> {
        if let Some(file) = self.open_files.get(path) {
            return Ok(file.clone());
        }
        let file = self.disk.open(path, OpenMode::Existing).await?;
        self.open_files.insert(path.to_owned(), file.clone());
        Ok(file)
    }
}

async fn run_steps(disk: &Disk, steps: Vec<DiskOp>) -> io::Result<DiskAnswer> {
    let mut answer = DiskAnswer::Done;
    for step in steps {
        if let DiskOutput::Short { len, .. } = disk.run(step).await? {
            answer = DiskAnswer::Short(len as usize);
        }
    }
    Ok(answer)
}

/// Only the errors of faults have a number.
fn answer_of(error: io::Error) -> io::Result<DiskAnswer> {
    match error.raw_os_error() {
        Some(errno) => Ok(DiskAnswer::Failed(errno)),
        None => Err(io::Error::other(format!("the simulated disk differs from the real files: {error}"))),
    }
}
