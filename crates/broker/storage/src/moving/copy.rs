//! [`LogCopy`]: copies the files of an open log in repeated passes, and verifies the copy against the original.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};

use collections::{SortedMap, SortedSet};
use protocol::Chunks;
use runtime::{DirEntry, Disk, OpenMode};

use super::disk::{MovableDisk, is_moved};
use crate::dir::PARTITION_METADATA;
use crate::error::DiskError;
use crate::log::Log;
use crate::names::{FileKind, FileName, join};

/// Why copying a log has failed.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    #[error(transparent)]
    Source(DiskError),
    #[error(transparent)]
    Target(DiskError),
    /// The copy is not equal to the log. The error does not say which of the two disks is at fault.
    #[error("the copy of {path} differs from the original, at or after position {position}")]
    Differs { path: String, position: u64 },
}

/// The copy of a log on another disk. After [`Self::finish`], the copy is equal to the log and durable.
pub struct LogCopy {
    log: MovableDisk,
    move_id: u64,
    source: Disk,
    source_dir: String,
    target: Disk,
    target_dir: String,
    /// The files of the copy, with their lengths.
    target_lengths: SortedMap<String, u64>,
    /// The files that this pass has yet to copy.
    files_to_copy: VecDeque<DirEntry>,
    /// For each file, how many bytes at its start were found equal to the original and have not been rewritten since.
    compared_bytes: SortedMap<String, u64>,
    /// The files that this pass has copied and has yet to compare.
    files_to_compare: VecDeque<String>,
    /// Whether a file was created or deleted in the target directory since its last fsync.
    needs_dir_sync: bool,
}

impl LogCopy {
    /// Begins a move, which [`MovableDisk::end_move`] ends. Before the first pass, `target_dir` must have its
    /// `partition.metadata` and no other file.
    pub fn new(log: &MovableDisk, source_dir: String, target: Disk, target_dir: String) -> Self {
        Self {
            log: log.clone(),
            move_id: log.move_id(),
            source: log.current_disk(),
            source_dir,
            target,
            target_dir,
            target_lengths: SortedMap::new(),
            files_to_copy: VecDeque::new(),
            compared_bytes: SortedMap::new(),
            files_to_compare: VecDeque::new(),
            needs_dir_sync: false,
        }
    }

    /// Pauses the log's disk operations until the move ends.
    pub async fn hold(&self) {
        self.log.pause_ops(self.move_id).await;
    }

    /// Pauses the log, copies the remaining bytes in blocks of at most `bytes_max`, and compares all bytes that no
    /// earlier pass has compared.
    pub async fn finish(&mut self, bytes_max: u64) -> Result<(), CopyError> {
        self.hold().await;
        self.begin_pass().await?;
        while self.step(bytes_max).await?.is_some() {}

        // The final comparison lists both directories again and reads each file to its end. It does not trust the file
        // names and lengths that the passes have recorded.
        let originals = self.list_source().await?;
        let copies = list_moved_files(&self.target, &self.target_dir)
            .await
            .map_err(|error| target_error(&self.target_dir, error))?;
        let mut names = SortedSet::new();
        names.extend(originals.into_iter().chain(copies).map(|entry| entry.name));
        for name in names {
            loop {
                match self.compare_next_bytes(&name, bytes_max).await? {
                    Comparison::Equal(0) => break,
                    Comparison::Equal(_) => {}
                    Comparison::Differs { position } => {
                        return Err(CopyError::Differs { path: join(&self.source_dir, &name), position });
                    }
                }
            }
        }
        Ok(())
    }

    /// Compares at most `bytes_max` of the bytes that the last pass has copied, and returns their number, or `None` if
    /// all are compared. Calling this early shortens the time for which [`Self::finish`] pauses the log.
    pub async fn compare_step(&mut self, bytes_max: u64) -> Result<Option<u64>, CopyError> {
        while let Some(name) = self.files_to_compare.pop_front() {
            let length = self.target_lengths.get(&name).copied().unwrap_or(0);
            let remaining = length.saturating_sub(self.compared_bytes.get(&name).copied().unwrap_or(0));
            // A difference is ignored here, because the log may have changed the file. `finish` compares these bytes
            // again.
            if remaining > 0
                && let Comparison::Equal(bytes @ 1..) = self.compare_next_bytes(&name, remaining.min(bytes_max)).await?
            {
                self.files_to_compare.push_front(name);
                return Ok(Some(bytes));
            }
        }
        Ok(None)
    }

    /// Compares the next `bytes_max` bytes of a file with its copy.
    async fn compare_next_bytes(&mut self, name: &str, bytes_max: u64) -> Result<Comparison, CopyError> {
        let position = self.compared_bytes.get(name).copied().unwrap_or(0);
        // Reading the last equal byte again reveals a file that has become shorter.
        let from = position.saturating_sub(1);
        let len = position - from + bytes_max;

        let path = join(&self.source_dir, name);
        let original = read(&self.source, &path, from, len).await.map_err(|error| source_error(&path, error))?;
        let path = join(&self.target_dir, name);
        let copy = read(&self.target, &path, from, len).await.map_err(|error| target_error(&path, error))?;
        let Some(original) = original.filter(|original| Some(original) == copy.as_ref()) else {
            return Ok(Comparison::Differs { position: from });
        };

        let bytes = (from + original.len() as u64).saturating_sub(position);
        self.compared_bytes.insert(name.to_owned(), position + bytes);
        Ok(Comparison::Equal(bytes))
    }

    async fn list_source(&self) -> Result<Vec<DirEntry>, CopyError> {
        list_moved_files(&self.source, &self.source_dir).await.map_err(|error| source_error(&self.source_dir, error))
    }

    /// Begins a pass: deletes the copies of files that the log no longer has, and queues the files that have changed.
    pub async fn begin_pass(&mut self) -> Result<(), CopyError> {
        let mut entries = self.list_source().await?;
        let names: SortedSet<&String> = entries.iter().map(|entry| &entry.name).collect();
        let deleted: Vec<String> = self.target_lengths.keys().filter(|name| !names.contains(name)).cloned().collect();
        for name in deleted {
            let path = join(&self.target_dir, &name);
            self.target.remove(&path).await.map_err(|error| target_error(&path, error))?;
            self.log.update_copied_bytes(self.move_id, &join(&self.source_dir, &name), |_| 0);
            self.target_lengths.remove(&name);
            self.compared_bytes.remove(&name);
            self.needs_dir_sync = true;
        }

        entries.retain(|entry| {
            self.target_lengths.get(&entry.name) != Some(&entry.len)
                || self.log.copied_bytes(&join(&self.source_dir, &entry.name)) != entry.len
        });
        self.files_to_copy = entries.into();
        Ok(())
    }

    /// Copies at most `bytes_max` bytes, and returns their number. `None` if the pass is over.
    pub async fn step(&mut self, bytes_max: u64) -> Result<Option<u64>, CopyError> {
        let Some(entry) = self.files_to_copy.pop_front() else {
            if std::mem::take(&mut self.needs_dir_sync) {
                self.target.sync_dir(&self.target_dir).await.map_err(|error| target_error(&self.target_dir, error))?;
            }
            return Ok(None);
        };

        let path = join(&self.source_dir, &entry.name);
        // The bytes are counted as copied before they are read, so that a concurrent write lowers the count again.
        let at = self.log.update_copied_bytes(self.move_id, &path, |copied| copied + bytes_max);
        let data = read(&self.source, &path, at, bytes_max.min(entry.len.saturating_sub(at))).await;
        // If the file is gone, the next pass removes its copy.
        let data = data.map_err(|error| source_error(&path, error))?.unwrap_or_default();
        let bytes = data.len() as u64;
        self.log.update_copied_bytes(self.move_id, &path, |copied| copied.min(at + bytes));

        let is_last = bytes == 0 || at + bytes >= entry.len;
        let previous_length = self.target_lengths.insert(entry.name.clone(), at + bytes);
        self.needs_dir_sync |= previous_length.is_none();
        if let Some(compared_bytes) = self.compared_bytes.get_mut(&entry.name) {
            *compared_bytes = at.min(*compared_bytes);
        }

        let path = join(&self.target_dir, &entry.name);
        let failed = |error| target_error(&path, error);
        let file = self.target.open(&path, OpenMode::Create).await.map_err(failed)?;
        if previous_length.is_some_and(|length| length > at) {
            self.target.set_len(&file, at).await.map_err(failed)?;
        }
        if bytes > 0 {
            // An append is used because, unlike a positional write, it cannot consume the node's reserved disk space.
            self.target.append(&file, data).await.map_err(failed)?;
        }
        if is_last {
            self.target.sync(&file).await.map_err(failed)?;
            self.files_to_compare.push_back(entry.name);
        } else {
            self.files_to_copy.push_front(entry);
        }
        Ok(Some(bytes))
    }
}

/// The result of comparing a part of a file with its copy.
enum Comparison {
    /// This many bytes are equal; 0 if both files end here.
    Equal(u64),
    Differs {
        position: u64,
    },
}

/// The files of a log that a move copies.
async fn list_moved_files(disk: &Disk, dir: &str) -> io::Result<Vec<DirEntry>> {
    let mut entries = disk.list(dir).await?;
    entries.retain(|entry| !entry.is_dir && is_moved(&entry.name) && entry.name != PARTITION_METADATA);
    Ok(entries)
}

/// Reads at most `len` bytes. `None` if there is no such file.
async fn read(disk: &Disk, path: &str, at: u64, len: u64) -> io::Result<Option<Chunks>> {
    match disk.open(path, OpenMode::ReadOnly).await {
        Ok(file) => disk.read_at(&file, at, len).await.map(Some),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

impl MovableDisk {
    /// The progress of the move: how many segment bytes have been copied, and by how many offsets the copy lags. Within
    /// a segment, the lag is estimated from the fraction of bytes that is missing.
    pub fn progress(&self, log: &Log) -> (u64, i64) {
        let mut bytes = 0;
        let mut lag = 0;
        for (base, (end, size)) in log.segment_bases().zip(log.segment_sizes()) {
            let copied = self.copied_bytes(&FileName::new(base, FileKind::Log).path(log.dir())).min(size);
            bytes += copied;
            lag += (end.0 - base.0).unsigned_abs().saturating_mul(size - copied).div_ceil(size.max(1));
        }
        (bytes, lag.cast_signed())
    }
}

fn source_error(path: &str, error: io::Error) -> CopyError {
    CopyError::Source(DiskError::new("read", path, None, error))
}

fn target_error(path: &str, error: io::Error) -> CopyError {
    CopyError::Target(DiskError::new("write", path, None, error))
}
