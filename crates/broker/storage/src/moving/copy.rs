//! [`LogCopy`]: copies the files of an open log, in passes.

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
}

/// The copy of a log on another disk. After a pass during which the log was [held](Self::hold), the copy is equal to
/// the log and durable.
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
            has_new_names: false,
        }
    }

    /// Keeps the log from changing its files until the move ends.
    pub async fn hold(&self) {
        self.log.hold(self.number).await;
    }

    /// Finds the files that differ, and removes those that the log no longer has.
    pub async fn begin_pass(&mut self) -> Result<(), CopyError> {
        let listed = self.source.list(&self.source_dir).await;
        let mut entries = listed.map_err(|error| of_source(&self.source_dir, error))?;
        entries.retain(|entry| !entry.is_dir && is_moved(&entry.name) && entry.name != PARTITION_METADATA);
        let names: SortedSet<&String> = entries.iter().map(|entry| &entry.name).collect();
        let gone: Vec<String> = self.lengths.keys().filter(|name| !names.contains(name)).cloned().collect();
        for name in gone {
            let path = join(&self.target_dir, &name);
            self.target.remove(&path).await.map_err(|error| of_target(&path, error))?;
            self.log.count_copied(self.number, &join(&self.source_dir, &name), |_| 0);
            self.lengths.remove(&name);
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
        let data = match self.read(&path, at, bytes_max.min(entry.len.saturating_sub(at))).await {
            Ok(data) => data,
            // The next pass removes the file.
            Err(error) if error.kind() == ErrorKind::NotFound => Chunks::default(),
            Err(error) => return Err(of_source(&path, error)),
        };
        let bytes = data.len() as u64;
        self.log.count_copied(self.number, &path, |copied| copied.min(at + bytes));
        let is_last = bytes == 0 || at + bytes >= entry.len;
        let former = self.lengths.insert(entry.name.clone(), at + bytes);
        self.has_new_names |= former.is_none();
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
        } else {
            self.queue.push_front(entry);
        }
        Ok(Some(bytes))
    }

    async fn read(&self, path: &str, at: u64, len: u64) -> io::Result<Chunks> {
        let file = self.source.open(path, OpenMode::ReadOnly).await?;
        self.source.read_at(&file, at, len).await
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
