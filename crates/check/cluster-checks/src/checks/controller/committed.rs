//! Reads the committed part of the metadata log from the nodes' disks.

use std::sync::Arc;

use collections::SortedMap;
use protocol::{NodeId, Offset};

use crate::disk::metadata_records::{self, Batch, ReadError, Snapshot};
use crate::host_disk::HostDisk;
use crate::model::metadata::logs::MetadataLogs;
use crate::run_end::RunEnd;

history_checks::reasons! {
    /// Used by `metadata-same`, `isr-sound`. Covers the states after the readable part of the metadata log. Tested by
    /// `snapshot_lacks_last_change_after_damage`.
    pub(super) METADATA_LOG_INCOMPLETE: Unchecked = "metadata-log-incomplete",
        "no disk holds the committed metadata log up to that offset";
}

/// The committed batches of the metadata log, and whether they reach the quorum's high watermark.
pub(super) type CommittedBatches = Result<(Vec<Batch>, bool), UnreadableLog>;

/// The metadata log on a host's disk cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("the metadata log of {host}: {why}")]
pub(super) struct UnreadableLog {
    host: Arc<str>,
    why: ReadError,
}

/// The metadata batches and snapshots that were saved before nodes deleted them from their disks.
#[derive(Default, Debug)]
pub(super) struct Archive {
    /// The batches from offset 0 on, without gaps.
    pub(super) batches: Vec<Batch>,
    /// Keyed by host and file path.
    pub(super) snapshots: SortedMap<(Arc<str>, String), Snapshot>,
}

impl Archive {
    pub(super) fn end(&self) -> Offset {
        end_offset(&self.batches)
    }

    /// Adds the disk's snapshots, and those of its batches below `committed_end` that continue the archive.
    pub(super) fn add_from_disk(&mut self, disk: &HostDisk, committed_end: Offset) {
        let archive_end = self.end();
        // An unreadable log is ignored here, because C-META reports it at the end of the run.
        let batches_on_disk = metadata_records::read_batches(disk, archive_end).unwrap_or_default();
        if batches_on_disk.first().is_some_and(|first| first.base == archive_end) {
            self.batches.extend(batches_on_disk.into_iter().take_while(|batch| batch.last < committed_end));
        }
        self.add_snapshots(disk);
    }

    pub(super) fn add_snapshots(&mut self, disk: &HostDisk) {
        for snapshot in metadata_records::snapshots(disk) {
            self.snapshots.insert((Arc::clone(&disk.host), snapshot.path.clone()), snapshot);
        }
    }
}

fn end_offset(batches: &[Batch]) -> Offset {
    batches.last().map_or(Offset::ZERO, |batch| batch.last.plus(1))
}

/// Returns the archived batches, followed by the committed batches of the voter whose disk has the most of them.
pub(super) fn read_committed(run: &RunEnd, logs: &MetadataLogs, archive: &Archive) -> CommittedBatches {
    let high_watermark = logs.committed.0.max(logs.changes_end.0);
    let voters: Vec<NodeId> = run.setup.nodes.iter().filter(|node| node.controller).map(|node| node.id).collect();
    let mut longest_log: Vec<Batch> = archive.batches.clone();
    for disk in run.disks.iter().filter(|disk| voters.is_empty() || voters.contains(&disk.node)) {
        let mut batches = metadata_records::read_batches(disk, archive.end())
            .map_err(|why| UnreadableLog { host: Arc::clone(&disk.host), why })?;

        // A deposed leader may still have uncommitted batches where the others have committed ones.
        if let Some(diverging_offset) = logs.diverges_at(disk.node) {
            batches.retain(|batch| batch.last < diverging_offset);
        }
        let continues_archive = batches.first().is_some_and(|first| first.base == archive.end());
        if continues_archive && end_offset(&batches) > end_offset(&longest_log) {
            longest_log.truncate(archive.batches.len());
            longest_log.extend(batches);
        }
        if end_offset(&longest_log) >= high_watermark {
            break;
        }
    }

    longest_log.retain(|batch| batch.last < high_watermark);
    let is_complete = end_offset(&longest_log) == high_watermark;
    Ok((longest_log, is_complete))
}
