//! [`Recovery`]: what the opening of a log found and changed.

use ::log::BadBatch;
use protocol::Offset;

/// The place where a log was cut when it was opened.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CutAt {
    /// The base offset of the segment.
    pub segment: Offset,
    /// The new length of the segment.
    pub position: u64,
    /// The number of bytes that were cut.
    pub bytes: u64,
    /// Why the bytes were not a valid batch.
    pub why: BadBatch,
}

/// What the opening of a log found and changed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Recovery {
    /// The base offsets of the segments whose batches were all checked.
    pub checked: Vec<Offset>,
    /// The number of batches whose CRC was checked.
    pub batches: u64,
    /// The segments whose indexes were written again, because one of them was missing or wrong.
    pub indexes_rebuilt: Vec<Offset>,
    /// Where the log was cut.
    pub cut: Option<CutAt>,
    /// The base offsets of the batches whose base offset or leader epoch was restored. The CRC covers neither.
    pub restored: Vec<Offset>,
    /// The segments that were removed from the log because of a cut or a gap before them.
    pub dropped: Vec<Offset>,
    /// Gaps between segments that nothing explains as compaction: the first missing offset, and the first one after the
    /// gap.
    pub missing: Vec<(Offset, Offset)>,
    /// The files beside the log with what was cut from it.
    pub kept: Vec<String>,
    /// Why a part of what was cut was not kept.
    pub not_kept: Option<String>,
    /// Whether the epochs were read from the batches, because their file was missing, malformed or contradicted.
    pub epochs_rebuilt: bool,
    /// Whether all segments were removed, because the log ended below its start.
    pub emptied: bool,
    /// The snapshot of the producers that was used, and the number of batches that were read for the rest.
    pub producers: (Option<Offset>, u64),
    /// The snapshots of the producers that were removed, because they were damaged or above what is known to be valid.
    pub snapshots_dropped: Vec<Offset>,
}

impl Recovery {
    /// What an operator of the broker should know, one sentence each.
    pub fn warnings(&self) -> Vec<String> {
        let mut reported = Vec::new();
        if let Some(CutAt { segment, position, bytes, why }) = &self.cut {
            reported.push(format!("truncated {bytes} bytes at position {position} of segment {segment}: {why}"));
        }
        if !self.dropped.is_empty() {
            let why = if self.emptied { "the log ended below its start" } else { "the log ends before them" };
            reported.push(format!("removed the segments {} from the log: {why}", list(&self.dropped)));
        }
        if !self.kept.is_empty() {
            reported
                .push(format!("the truncated data is kept in {} until its retention expires", self.kept.join(", ")));
        }
        if let Some(why) = &self.not_kept {
            reported.push(format!("failed to keep a copy of the truncated data: {why}"));
        }
        for (from, to) in &self.missing {
            reported.push(format!(
                "offsets {from} to {to} are missing before segment {to}: if a file was lost, stop the broker and restore it, or move the \
                 directory away if other replicas have the partition"
            ));
        }
        if !self.restored.is_empty() {
            let batches = list(&self.restored);
            reported.push(format!("a damaged base offset or leader epoch was restored in the batches at {batches}"));
        }
        reported
    }

    pub(super) fn count(&self, clean: bool) {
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

fn list(offsets: &[Offset]) -> String {
    offsets.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}
