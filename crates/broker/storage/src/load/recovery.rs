//! [`Recovery`]: a report of what log recovery has found and changed.

use std::ops::Range;

use ::log::BadBatch;
use protocol::Offset;

/// The place where recovery has truncated a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CutAt {
    /// The base offset of the segment.
    pub segment: Offset,
    /// The new length of the segment.
    pub position: u64,
    /// The number of bytes that were truncated.
    pub bytes: u64,
    /// Why the bytes were not a valid batch.
    pub why: BadBatch,
}

/// A report of what log recovery has found and changed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Recovery {
    /// The base offsets of the segments whose batches were all checked.
    pub checked: Vec<Offset>,
    /// The number of batches whose CRC was checked.
    pub batches: u64,
    /// The base offsets of the segments whose indexes were rebuilt, because an index file was missing or wrong.
    pub indexes_rebuilt: Vec<Offset>,
    /// Where the log was truncated.
    pub cut: Option<CutAt>,
    /// The base offsets of the batches whose base offset or leader epoch was restored. The CRC covers neither.
    pub restored: Vec<Offset>,
    /// The base offsets of the segments that were removed, because of a truncation or an offset gap before them.
    pub dropped: Vec<Offset>,
    /// The holes of a log that is never repaired. Each is given as the first missing offset and the first offset after
    /// the hole.
    pub missing: Vec<(Offset, Offset)>,
    /// The offset of the first corrupt batch that was kept above the recovery point, with all later records.
    pub kept_from: Option<Offset>,
    /// Whether the log start offset was lowered, because a segment was lost or a checkpoint is corrupt.
    pub is_start_restored: bool,
    /// The offsets whose records an operator has given up.
    pub given_up: Vec<Range<Offset>>,
    /// The names of the backup files with the truncated bytes.
    pub kept: Vec<String>,
    /// Why a backup of truncated bytes could not be written.
    pub not_kept: Option<String>,
    /// Whether the leader epochs were read from the batches, because their checkpoint was missing, malformed or wrong.
    pub epochs_rebuilt: bool,
    /// Whether all segments were removed, because the log ended below its log start offset.
    pub emptied: bool,
    /// The offset of the producer snapshot that was loaded, and the number of batches that were replayed.
    pub producers: (Option<Offset>, u64),
    /// The offsets of the producer snapshots that were deleted, because they were corrupt or might describe lost
    /// batches.
    pub snapshots_dropped: Vec<Offset>,
}

impl Recovery {
    /// The warnings for the broker's operator, one sentence each.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        if let Some(CutAt { segment, position, bytes, why }) = &self.cut {
            warnings.push(format!("truncated {bytes} bytes at position {position} of segment {segment}: {why}"));
        }
        if !self.dropped.is_empty() {
            let why = if self.emptied { "the log ended below its start" } else { "the log ends before them" };
            warnings.push(format!("removed the segments {} from the log: {why}", join_offsets(&self.dropped)));
        }
        if !self.kept.is_empty() {
            warnings
                .push(format!("the truncated data is kept in {} until its retention expires", self.kept.join(", ")));
        }
        if let Some(why) = &self.not_kept {
            warnings.push(format!("failed to keep a copy of the truncated data: {why}"));
        }
        for (from, to) in &self.missing {
            warnings.push(format!(
                "offsets {from} to {to} are missing before segment {to}: if a file was lost, stop the broker and restore it, or move the \
                 directory away if other replicas have the partition"
            ));
        }
        for offsets in &self.given_up {
            warnings.push(format!("gave up the unreadable offsets {} to {}", offsets.start, offsets.end.plus(-1)));
        }
        if !self.restored.is_empty() {
            let batches = join_offsets(&self.restored);
            warnings.push(format!("a damaged base offset or leader epoch was restored in the batches at {batches}"));
        }
        warnings
    }

    /// Counts the rare branches that this recovery has taken, for the simulator's coverage report.
    pub(super) fn report_probes(&self, clean: bool) {
        if !clean && self.batches > 0 {
            instrument::sometimes!("log_recovered_unclean");
        }
        if self.cut.is_some() {
            instrument::sometimes!("log_torn_tail_cut");
        }
        if !self.restored.is_empty() {
            instrument::sometimes!("log_base_offset_restored");
        }
        if !self.dropped.is_empty() {
            instrument::sometimes!("log_segments_dropped");
        }
        if !self.indexes_rebuilt.is_empty() {
            instrument::sometimes!("log_index_rebuilt");
        }
        if self.epochs_rebuilt {
            instrument::sometimes!("log_epochs_rebuilt");
        }
        if !self.snapshots_dropped.is_empty() {
            instrument::sometimes!("log_snapshot_dropped");
        }
    }
}

fn join_offsets(offsets: &[Offset]) -> String {
    offsets.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}
