//! [`LogCopy`]: copies the files of an open log, in passes, and compares the copy with the log.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};

use collections::{SortedMap, SortedSet};
use protocol::Chunks;
use runtime::{DirEntry, Disk, OpenMode};

use super::disk::{MovableDisk, is_moved};
use crate::dir::PARTITION_METADATA;
use crate::error::DiskError;
use crate::log::Log;
use crate::names::{FileName, Kind, join};

/// Why a log was not copied.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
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
    number: u64,
    source: Disk,
    source_dir: String,
    target: Disk,
    target_dir: String,
    /// The files of the copy, with their lengths.
    lengths: SortedMap<String, u64>,
    /// The files that this pass has yet to copy.
    queue: VecDeque<DirEntry>,
    /// By file: how many bytes at its beginning were found equal to the original, and were not written since.
    compared: SortedMap<String, u64>,
    /// The files that this pass has copied and has yet to compare.
    uncompared: VecDeque<String>,
    /// Whether the copy has gained or lost a file since its directory was last made durable.
    has_new_names: bool,
}

impl LogCopy {
    /// Begins a move, which [`MovableDisk::end_move`] ends. Before the first pass, `target_dir` must have its
    /// `partition.metadata` and no other file.
    pub fn new(log: &MovableDisk, source_dir: String, target: Disk, target_dir: String) -> Self {
        Self {
            log: log.clone(),
            number: log.move_number(),
            source: log.present(),
            source_dir,
            target,
            target_dir,
            lengths: SortedMap::new(),
            queue: VecDeque::new(),
            compared: SortedMap::new(),
            uncompared: VecDeque::new(),
            has_new_names: false,
        }
    }

    /// Keeps the log from changing its files until the move ends.
    pub async fn hold(&self) {
        self.log.hold(self.number).await;
    }

    /// Holds the log, copies the rest in pieces of at most `bytes_max` bytes, and compares whatever no earlier pass has
    /// found equal.
    pub async fn finish(&mut self, bytes_max: u64) -> Result<(), CopyError> {
        self.hold().await;
        self.begin_pass().await?;
        while self.step(bytes_max).await?.is_some() {}

        // The comparison relies neither on what the passes have noted nor on the lengths in a listing.
        let originals = self.list_source().await?;
        let copies = list(&self.target, &self.target_dir).await.map_err(|error| of_target(&self.target_dir, error))?;
        let mut names = SortedSet::new();
        names.extend(originals.into_iter().chain(copies).map(|entry| entry.name));
        for name in names {
            loop {
                match self.compare_piece(&name, bytes_max).await? {
                    Piece::Equal(0) => break,
                    Piece::Equal(_) => {}
                    Piece::Differs { position } => {
                        return Err(CopyError::Differs { path: join(&self.source_dir, &name), position });
                    }
                }
            }
        }
        Ok(())
    }

    /// Compares at most `bytes_max` of the bytes that the last pass has copied, and returns their number. `None` if
    /// there are no more. This leaves little for [`Self::finish`] to do while the log is held.
    pub async fn compare_step(&mut self, bytes_max: u64) -> Result<Option<u64>, CopyError> {
        while let Some(name) = self.uncompared.pop_front() {
            let length = self.lengths.get(&name).copied().unwrap_or(0);
            let left = length.saturating_sub(self.compared.get(&name).copied().unwrap_or(0));
            // A difference proves nothing while the log changes its files. The last comparison will meet it again.
            if left > 0
                && let Piece::Equal(bytes @ 1..) = self.compare_piece(&name, left.min(bytes_max)).await?
            {
                self.uncompared.push_front(name);
                return Ok(Some(bytes));
            }
        }
        Ok(None)
    }

    /// Compares the next `bytes_max` bytes of a file with its copy.
    async fn compare_piece(&mut self, name: &str, bytes_max: u64) -> Result<Piece, CopyError> {
        let position = self.compared.get(name).copied().unwrap_or(0);
        // Reading the last equal byte again reveals a file that has become shorter.
        let from = position.saturating_sub(1);
        let len = position - from + bytes_max;

        let path = join(&self.source_dir, name);
        let original = read(&self.source, &path, from, len).await.map_err(|error| of_source(&path, error))?;
        let path = join(&self.target_dir, name);
        let copy = read(&self.target, &path, from, len).await.map_err(|error| of_target(&path, error))?;
        let Some(original) = original.filter(|original| Some(original) == copy.as_ref()) else {
            return Ok(Piece::Differs { position: from });
        };

        let bytes = (from + original.len() as u64).saturating_sub(position);
        self.compared.insert(name.to_owned(), position + bytes);
        Ok(Piece::Equal(bytes))
    }

    async fn list_source(&self) -> Result<Vec<DirEntry>, CopyError> {
        list(&self.source, &self.source_dir).await.map_err(|error| of_source(&self.source_dir, error))
    }

    /// Finds the files that differ, and removes those that the log no longer has.
    pub async fn begin_pass(&mut self) -> Result<(), CopyError> {
        let mut entries = self.list_source().await?;
        let names: SortedSet<&String> = entries.iter().map(|entry| &entry.name).collect();
        let gone: Vec<String> = self.lengths.keys().filter(|name| !names.contains(name)).cloned().collect();
        for name in gone {
            let path = join(&self.target_dir, &name);
            self.target.remove(&path).await.map_err(|error| of_target(&path, error))?;
            self.log.count_copied(self.number, &join(&self.source_dir, &name), |_| 0);
            self.lengths.remove(&name);
            self.compared.remove(&name);
            self.has_new_names = true;
        }
        entries.retain(|entry| {
            self.lengths.get(&entry.name) != Some(&entry.len)
                || self.log.copied(&join(&self.source_dir, &entry.name)) != entry.len
        });
        self.queue = entries.into();
        Ok(())
    }

    /// Copies at most `bytes_max` bytes, and returns their number. `None` if the pass is over.
    pub async fn step(&mut self, bytes_max: u64) -> Result<Option<u64>, CopyError> {
        let Some(entry) = self.queue.pop_front() else {
            if std::mem::take(&mut self.has_new_names) {
                self.target.sync_dir(&self.target_dir).await.map_err(|error| of_target(&self.target_dir, error))?;
            }
            return Ok(None);
        };
        let path = join(&self.source_dir, &entry.name);
        // The bytes count before they are read, so that a change in between takes them back.
        let at = self.log.count_copied(self.number, &path, |copied| copied + bytes_max);
        let data = read(&self.source, &path, at, bytes_max.min(entry.len.saturating_sub(at))).await;
        // If the file is gone, the next pass removes its copy.
        let data = data.map_err(|error| of_source(&path, error))?.unwrap_or_default();
        let bytes = data.len() as u64;
        self.log.count_copied(self.number, &path, |copied| copied.min(at + bytes));
        let is_last = bytes == 0 || at + bytes >= entry.len;
        let former = self.lengths.insert(entry.name.clone(), at + bytes);
        self.has_new_names |= former.is_none();
        if let Some(compared) = self.compared.get_mut(&entry.name) {
            *compared = at.min(*compared);
        }
        let path = join(&self.target_dir, &entry.name);
        let failed = |error| of_target(&path, error);
        let file = self.target.open(&path, OpenMode::Create).await.map_err(failed)?;
        if former.is_some_and(|length| length > at) {
            self.target.set_len(&file, at).await.map_err(failed)?;
        }
        if bytes > 0 {
            // An append takes no room from the node's reserve.
            self.target.append(&file, data).await.map_err(failed)?;
        }
        if is_last {
            self.target.sync(&file).await.map_err(failed)?;
            self.uncompared.push_back(entry.name);
        } else {
            self.queue.push_front(entry);
        }
        Ok(Some(bytes))
    }
}

/// The result of comparing a part of a file with its copy.
enum Piece {
    /// So many bytes are equal; none if both files end here.
    Equal(u64),
    Differs {
        position: u64,
    },
}

/// The files of a log that a move copies.
async fn list(disk: &Disk, dir: &str) -> io::Result<Vec<DirEntry>> {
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
    /// The bytes of segments that the copy of `log` has, and the offsets that it lacks. Within a segment, offsets are
    /// estimated by their share of its bytes.
    pub fn progress(&self, log: &Log) -> (u64, i64) {
        let mut bytes = 0;
        let mut lag = 0;
        for (base, (end, size)) in log.segment_bases().zip(log.segment_sizes()) {
            let copied = self.copied(&FileName::new(base, Kind::Log).path(log.dir())).min(size);
            bytes += copied;
            lag += (end.0 - base.0).unsigned_abs().saturating_mul(size - copied).div_ceil(size.max(1));
        }
        (bytes, lag.cast_signed())
    }
}

fn of_source(path: &str, error: io::Error) -> CopyError {
    CopyError::Source(DiskError::new("read", path, None, error))
}

fn of_target(path: &str, error: io::Error) -> CopyError {
    CopyError::Target(DiskError::new("write", path, None, error))
}
