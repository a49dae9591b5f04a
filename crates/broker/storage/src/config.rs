//! The configuration of a log, and what the broker knows about a log before opening it.

use log::Retention;
use protocol::{LeaderEpoch, Offset};

use crate::checksums::SegmentChecksums;
use crate::corruption::Redundancy;

/// Configuration of one log. The defaults are Kafka's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogConfig {
    /// `segment.bytes`: the largest size of a segment; at most 2^31 - 1.
    pub segment_bytes: u64,
    /// `index.interval.bytes`: a batch gets an index entry if more bytes were written since the last one.
    pub index_interval_bytes: u32,
    /// `segment.index.bytes`: the segment is rolled when one of its indexes reaches this size.
    pub segment_index_bytes: u32,
    /// `segment.ms`: the segment is rolled when its record timestamps would span more than this.
    pub segment_ms: i64,
    /// `segment.jitter.ms`: each segment may be rolled up to this much earlier.
    pub segment_jitter_ms: i64,
    /// `retention.ms`, `retention.bytes` and `cleanup.policy`, which [`Log::expired`](crate::Log::expired) applies.
    pub retention: Retention,
    /// Whether `cleanup.policy` contains `compact`. Offsets may then be missing inside segments, and Kafka's cleaner
    /// may have left gaps between them.
    pub compacted: bool,
    /// `flush.messages`: an append that leaves this many records unflushed completes only when they are durable.
    pub flush_messages: Option<u64>,
    /// How many bytes of the newest batches are cached in memory for fetches at the log end. Kafka has no such
    /// property.
    pub tail_bytes: usize,
}

impl Default for LogConfig {
    fn default() -> Self {
        Self {
            segment_bytes: 1 << 30,
            index_interval_bytes: 4096,
            segment_index_bytes: 10 << 20,
            segment_ms: 7 * 24 * 3_600_000,
            segment_jitter_ms: 0,
            retention: Retention::default(),
            compacted: false,
            flush_messages: None,
            tail_bytes: 1 << 20,
        }
    }
}

/// The evidence that Kafka's log cleaner has run in a log directory. Recovery needs it to interpret offset gaps between
/// segments, which Kafka's cleaner leaves and Wavetank's cleaner does not.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Cleaner {
    /// Kafka's cleaner has left no trace in the directory.
    Absent,
    /// Kafka's cleaner has run in the directory, but its checkpoint has no entry for this log. If the topic is
    /// compacted, the cleaner may still have changed the log and been killed before it wrote the checkpoint.
    Present,
    /// Kafka's cleaner has compacted this log.
    Worked,
}

/// What the checkpoint files and the clean shutdown marker say about a log before it is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenHow {
    /// Whether the last process shut down cleanly. If not, every batch above the recovery point is checked. The
    /// metadata log is always opened with `false` and a recovery point of 0.
    pub clean: bool,
    /// The recovery point in the checkpoint, below which the log is durable; 0 if unknown.
    pub recovery_point: Offset,
    /// The log start offset in the checkpoint; 0 if unknown. If the first segment begins higher, its base offset is
    /// used.
    pub log_start: Offset,
    /// The high watermark in the checkpoint: everything below is committed and belongs to the log. 0 if unknown.
    pub high_watermark: Offset,
    /// The highest leader epoch that a batch can have; `i32::MAX` if unknown. A batch with a higher epoch is corrupt,
    /// which the CRC does not show because it does not cover the epoch.
    pub epoch_max: LeaderEpoch,
    /// Whether gaps between segments can come from Kafka's log cleaner.
    pub cleaner: Cleaner,
}

impl OpenHow {
    /// No checkpoint is available, so recovery checks every batch.
    pub const UNKNOWN: Self = Self {
        clean: false,
        recovery_point: Offset::ZERO,
        log_start: Offset::ZERO,
        high_watermark: Offset::ZERO,
        epoch_max: LeaderEpoch(i32::MAX),
        cleaner: Cleaner::Absent,
    };

    /// The offset up to which the log has reached according to the checkpoints.
    pub fn known_end(&self) -> Offset {
        self.recovery_point.max(self.high_watermark)
    }

    /// Whether offset gaps between segments may have been left by compaction rather than by a crash.
    pub(crate) fn may_have_compaction_gaps(&self, config: &LogConfig) -> bool {
        self.cleaner == Cleaner::Worked || self.cleaner == Cleaner::Present && config.compacted
    }
}

/// The arguments of [`Log::open_partition`](crate::Log::open_partition): [`OpenHow`] and further facts about the log.
#[derive(Clone, Debug)]
pub struct Opening {
    pub how: OpenHow,
    pub redundancy: Redundancy,
    /// Whether no replica of the log is ever compacted, so that any gap between its offsets is corruption.
    pub is_never_compacted: bool,
    /// Whether opening fails at a corrupt batch, and leaves the segment as it is. A torn tail is still truncated.
    pub refuses_corruption: bool,
    /// Opening fails if the log ends below this offset, even in what looks like a torn tail.
    pub required_end: Offset,
    /// The first dirty offset in the cleaner's checkpoint; `None` if the checkpoint has no entry for this log.
    pub cleaned: Option<Offset>,
    /// The base offset of the first of the `.repaired` segments that must be swapped in together.
    pub(crate) swaps_from: Option<Offset>,
    /// The stored index checksums. Index files that do not match them, or that have none, are rebuilt.
    pub(crate) checksums: Vec<SegmentChecksums>,
    /// The highest recovery point that the checkpoint on disk may contain.
    pub(crate) checkpointed_recovery_point: Offset,
    /// Whether the leader epoch checkpoint is known to be wrong, so that it must be rebuilt from the batches.
    pub(crate) has_wrong_epochs: bool,
}

impl Opening {
    pub fn new(how: OpenHow, checksums: Vec<SegmentChecksums>) -> Self {
        let checkpointed_recovery_point = how.recovery_point;
        Self {
            how,
            redundancy: Redundancy::Unmanaged,
            is_never_compacted: false,
            refuses_corruption: false,
            required_end: Offset::ZERO,
            cleaned: None,
            swaps_from: None,
            checksums,
            checkpointed_recovery_point,
            has_wrong_epochs: false,
        }
    }
}
