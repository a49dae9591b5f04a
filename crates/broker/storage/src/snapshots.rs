//! [`SnapshotFiles`]: snapshots of the metadata log, as files beside its segments. Their content is not read here.
//!
//! ```text
//! 00000000000000000303-0000000002.checkpoint        the state below offset 303, whose last record is of epoch 2
//! 00000000000000000303-0000000002.checkpoint.part   the same, being written
//! ```

use std::io;
use std::sync::Arc;

use collections::StableSort;
use log::SnapshotId;
use protocol::{Chunks, LeaderEpoch, Offset};
use runtime::{DirEntry, Disk, OpenMode};

use crate::error::DiskError;
use crate::names::join;

/// The snapshots in one directory. Clones are cheap. A snapshot must not be written twice at the same time.
#[derive(Clone, Debug)]
pub struct SnapshotFiles {
    disk: Disk,
    dir: Arc<str>,
}

impl SnapshotFiles {
    pub fn new(disk: Disk, dir: &str) -> Self {
        Self { disk, dir: dir.into() }
    }

    /// The path of a snapshot.
    pub fn path(&self, id: SnapshotId) -> String {
        join(&self.dir, &format!("{:020}-{:010}{SUFFIX}", id.end.0, id.epoch.0))
    }

    /// The complete snapshots with their sizes, oldest first. Files that the last process was writing or removing are
    /// removed.
    pub async fn list(&self) -> Result<Vec<(SnapshotId, u64)>, DiskError> {
        let mut found = Vec::new();
        for entry in self.names().await? {
            if let Some(id) = parse(&entry.name) {
                found.push((id, entry.len));
            } else if LEFTOVERS.iter().any(|mark| entry.name.ends_with(&format!("{SUFFIX}{mark}"))) {
                self.remove_file(&join(&self.dir, &entry.name)).await?;
            }
        }
        found.stable_sort();
        Ok(found)
    }

    /// Writes a piece of a new snapshot. A piece at position 0 replaces everything that was written before.
    pub async fn write(&self, id: SnapshotId, position: u64, bytes: Chunks) -> Result<(), DiskError> {
        let path = self.part(id);
        let mode = if position == 0 { OpenMode::Truncate } else { OpenMode::Existing };
        let written = async {
            let file = self.disk.open(&path, mode).await?;
            self.disk.write_at(&file, position, bytes).await
        };
        written.await.map_err(|error| DiskError::new("write", path.as_str(), Some(position), error))
    }

    /// The bytes of an unfinished snapshot.
    pub async fn written(&self, id: SnapshotId) -> Result<Chunks, DiskError> {
        let path = self.part(id);
        self.disk.read_all(&path).await.map_err(|error| failed("read", &path, error))
    }

    /// Finishes a snapshot: makes its bytes durable, then gives the file its final name.
    pub async fn complete(&self, id: SnapshotId) -> Result<(), DiskError> {
        let part = self.part(id);
        let path = self.path(id);
        let done = async {
            let file = self.disk.open(&part, OpenMode::Existing).await?;
            if !instrument::planted!(no_fsync_metadata_snapshot) {
                self.disk.sync(&file).await?;
            }
            self.disk.rename(&part, &path).await?;
            self.disk.sync_dir(&self.dir).await
        };
        done.await.map_err(|error| failed("complete", &path, error))
    }

    /// Removes an unfinished snapshot.
    pub async fn abandon(&self, id: SnapshotId) -> Result<(), DiskError> {
        self.remove_file(&self.part(id)).await
    }

    /// Reads at most `len` bytes of a snapshot.
    pub async fn read(&self, id: SnapshotId, position: u64, len: u64) -> Result<Chunks, DiskError> {
        let path = self.path(id);
        let read = async {
            let file = self.disk.open(&path, OpenMode::ReadOnly).await?;
            self.disk.read_at(&file, position, len).await
        };
        read.await.map_err(|error| DiskError::new("read", path.as_str(), Some(position), error))
    }

    /// Removes the snapshots that end before `start`.
    pub async fn remove_below(&self, start: Offset) -> Result<(), DiskError> {
        for name in self.names().await? {
            if parse(&name.name).is_some_and(|id| id.end < start && id != SnapshotId::NOTHING) {
                self.remove_file(&join(&self.dir, &name.name)).await?;
            }
        }
        Ok(())
    }

    async fn names(&self) -> Result<Vec<DirEntry>, DiskError> {
        let listed = self.disk.list(&self.dir).await;
        listed.map_err(|error| failed("list", &self.dir, error))
    }

    async fn remove_file(&self, path: &str) -> Result<(), DiskError> {
        match self.disk.remove(path).await {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(failed("remove", path, error)),
            _ => Ok(()),
        }
    }

    fn part(&self, id: SnapshotId) -> String {
        format!("{}.part", self.path(id))
    }
}

fn failed(what: &'static str, path: &str, error: io::Error) -> DiskError {
    DiskError::new(what, path, None, error)
}

const SUFFIX: &str = ".checkpoint";
const LEFTOVERS: [&str; 2] = [".part", ".deleted"];

/// Parses the name of a file; `None` if it is not that of a snapshot.
fn parse(name: &str) -> Option<SnapshotId> {
    let (end, epoch) = name.strip_suffix(SUFFIX)?.split_once('-')?;
    let digits = |text: &str, len| text.len() == len && text.bytes().all(|byte| byte.is_ascii_digit());
    let well_formed = digits(end, 20) && digits(epoch, 10);
    let id = SnapshotId { end: Offset(end.parse().ok()?), epoch: LeaderEpoch(epoch.parse().ok()?) };
    well_formed.then_some(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_kafkas_names_are_snapshots() {
        let id = SnapshotId { end: Offset(303), epoch: LeaderEpoch(2) };
        assert_eq!(parse("00000000000000000303-0000000002.checkpoint"), Some(id));
        for name in [
            "00000000000000000303-0000000002.checkpoint.part",
            "303-2.checkpoint",
            "00000000000000000303.checkpoint",
            "leader-epoch-checkpoint",
            "bootstrap.checkpoint",
        ] {
            assert_eq!(parse(name), None, "{name}");
        }
    }
}
