//! The configuration of a log, and what is known of it before it is opened.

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
    /// `segment.index.bytes`: a full index ends the segment.
    pub segment_index_bytes: u32,
    /// `segment.ms`: the longest time that the records of a segment span.
    pub segment_ms: i64,
    /// `segment.jitter.ms`: each segment may end up to this much earlier.
    pub segment_jitter_ms: i64,
    /// `retention.ms`, `retention.bytes` and `cleanup.policy`, which [`Log::expired`](crate::Log::expired) applies.
    pub retention: Retention,
    /// Whether `cleanup.policy` contains `compact`. Offsets may then be missing inside segments, and Kafka's cleaner
    /// may have left gaps between them.
    pub compacted: bool,
    /// `flush.messages`: an append that leaves this many records unflushed completes only when they are durable.
    pub flush_messages: Option<u64>,
    /// How many of the newest bytes stay in memory for readers at the log's end. Kafka has no such property.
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

/// The traces of Kafka's log cleaner in a log directory. This project's own cleaner leaves no gaps between segments.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Cleaner {
    /// There are none: Kafka has never used the directory.
    Absent,
    /// The cleaner has run in the directory. If this log is compacted, the cleaner may have changed it and been killed
    /// before it noted that.
    Present,
    /// The cleaner has changed this log.
    Worked,
}

/// What is known of a log before it is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenHow {
    /// Whether the last process shut down cleanly. If not, every batch above the recovery point is checked. The
    /// metadata log is always opened with `false` and a recovery point of 0.
    pub clean: bool,
    /// The recovery point in the checkpoint, below which the log is durable; 0 if unknown.
    pub recovery_point: Offset,
    /// The log start in the checkpoint; 0 if unknown. The log does not begin before its first segment.
    pub log_start: Offset,
    /// The high watermark in the checkpoint: everything below is committed and belongs to the log. 0 if unknown.
    pub high_watermark: Offset,
    /// The latest possible leader epoch; `i32::MAX` if unknown. A batch with a later one is damaged, which the CRC does
    /// not show because it does not cover the epoch.
    pub epoch_max: LeaderEpoch,
    /// Whether gaps between segments can come from Kafka's log cleaner.
    pub cleaner: Cleaner,
}

impl OpenHow {
    /// Nothing is known, so everything is checked.
    pub const UNKNOWN: Self = Self {
        clean: false,
        recovery_point: Offset::ZERO,
        log_start: Offset::ZERO,
        high_watermark: Offset::ZERO,
        epoch_max: LeaderEpoch(i32::MAX),
        cleaner: Cleaner::Absent,
    };

    /// Whether gaps between segments can come from compaction instead of a crash.
    pub(crate) fn compacted(&self, config: &LogConfig) -> bool {
        self.cleaner == Cleaner::Worked || self.cleaner == Cleaner::Present && config.compacted
    }
}

/// [`OpenHow`], and what else a broker knows of a partition's log.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Opening {
    pub how: OpenHow,
    pub redundancy: Redundancy,
    /// Whether no replica of the log is ever compacted, so that any gap between its offsets is corruption.
    pub is_never_compacted: bool,
    /// Index files that do not match these are built again.
    pub(crate) checksums: Vec<SegmentChecksums>,
    /// The highest recovery point that the checkpoint on disk may contain.
    pub(crate) checkpointed: Offset,
    /// Whether the leader epochs must be read from the batches.
    pub(crate) has_wrong_epochs: bool,
}

impl Opening {
    pub fn new(how: OpenHow, checksums: Vec<SegmentChecksums>) -> Self {
        let checkpointed = how.recovery_point;
        Self {
            how,
            redundancy: Redundancy::Unmanaged,
            is_never_compacted: false,
            checksums,
            checkpointed,
            has_wrong_epochs: false,
        }
    }
}
