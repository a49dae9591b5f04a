//! The committed part of the metadata log, read from the disks.

use std::sync::Arc;

use collections::SortedMap;
use protocol::{NodeId, Offset};

use crate::disk::metadata_records::{self, Batch, ReadError, Snapshot};
use crate::model::metadata::logs::MetadataLogs;
use crate::run_end::{HostDisk, RunEnd};

check::reasons! {
    /// Used by `metadata-same`, `isr-sound`. Covers the states after the readable part of the metadata log. Tested by
    /// `snapshot_lacks_last_change_after_damage`.
    pub(super) METADATA_LOG_INCOMPLETE: Unchecked = "metadata-log-incomplete",
        "no disk holds the committed metadata log up to that offset";
}

/// The committed batches of the metadata log, and whether these are all.
pub(super) type CommittedBatches = Result<(Vec<Batch>, bool), UnreadableLog>;

/// The metadata log on a host's disk cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("the metadata log of {host}: {why}")]
pub(super) struct UnreadableLog {
    host: Arc<str>,
    why: ReadError,
}

/// What was read of metadata logs before nodes deleted it.
#[derive(Default, Debug)]
pub(super) struct Archive {
    /// The batches from offset 0 on, without gaps.
    pub(super) batches: Vec<Batch>,
    /// By host and path.
    pub(super) snapshots: SortedMap<(Arc<str>, String), Snapshot>,
}

impl Archive {
    pub(super) fn end(&self) -> Offset {
        end(&self.batches)
    }

    /// Adds what the disk holds. Everything below `below` is committed.
    pub(super) fn take(&mut self, disk: &HostDisk, below: Offset) {
        let from = self.end();
        // The judgement at the end reports a log that cannot be read.
        let found = metadata_records::read(disk, from).unwrap_or_default();
        if found.first().is_some_and(|first| first.base == from) {
            self.batches.extend(found.into_iter().take_while(|batch| batch.last < below));
        }
        self.take_snapshots(disk);
    }

    pub(super) fn take_snapshots(&mut self, disk: &HostDisk) {
        for snapshot in metadata_records::snapshots(disk) {
            self.snapshots.insert((Arc::clone(&disk.host), snapshot.path.clone()), snapshot);
        }
    }
}

fn end(batches: &[Batch]) -> Offset {
    batches.last().map_or(Offset::ZERO, |batch| batch.last.plus(1))
}

/// Reads the log from the disk that has most of it, behind what the archive has.
pub(super) fn read_committed(run: &RunEnd, logs: &MetadataLogs, archive: &Archive) -> CommittedBatches {
    let high_watermark = logs.committed.0;
    let voters: Vec<NodeId> = run.setup.nodes.iter().filter(|node| node.controller).map(|node| node.id).collect();
    let mut longest: Vec<Batch> = archive.batches.clone();
    for disk in run.disks.iter().filter(|disk| voters.is_empty() || voters.contains(&disk.node)) {
        let mut batches = metadata_records::read(disk, archive.end())
            .map_err(|why| UnreadableLog { host: Arc::clone(&disk.host), why })?;
        if let Some(diverging) = logs.diverges_at(disk.node) {
            batches.retain(|batch| batch.last < diverging);
        }
        let follows = batches.first().is_some_and(|first| first.base == archive.end());
        if follows && end(&batches) > end(&longest) {
            longest.truncate(archive.batches.len());
            longest.extend(batches);
        }
        if end(&longest) >= high_watermark {
            break;
        }
    }
    longest.retain(|batch| batch.last < high_watermark);
    let all = end(&longest) == high_watermark;
    Ok((longest, all))
}
