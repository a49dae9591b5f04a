//! Partition logs on disk, in Kafka's file formats.
//!
//! - [`Log`] is the log of one partition. One task, the log's *owner*, makes all calls and never blocks: disk
//!   operations are submitted, and complete later. Start reading at [`Log::open`], which recovers a log.
//! - [`Cleaning`] compacts a log in a separate task, and [`Log::replace`] swaps in the compacted segments.
//! - [`Repair`] replaces the corrupt batches of a segment with those of another replica, in the same way.
//! - [`ScrubPlan`] verifies batches that nobody reads.
//! - [`Descriptors`] limits the number of open files across all logs.
//! - [`LogDir`] is one log directory, as a broker finds it at startup and leaves it at shutdown.
//! - [`MovableDisk`] and [`LogCopy`] move an open log to another log directory.
//! - [`QuorumStateFile`] stores a quorum node's vote, and [`SnapshotFiles`] stores the snapshots of its log.
//!
//! All IO goes through a [`runtime::Disk`]. Errors are values that carry a path and a position, and [`DiskError`] tells
//! which errors a log can survive. Only [`Cleaning`] and [`MergedSource`] decode records.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod batches;
mod boot;
mod checksums;
mod cleaning;
mod compaction_record;
mod config;
mod corruption;
mod descriptors;
mod dir;
mod error;
mod event;
mod io;
mod load;
mod log;
mod moving;
mod names;
mod properties;
mod quorum_state;
mod removal;
mod repair;
mod rewrite;
mod scan;
mod scrub;
mod segment;
mod segment_id;
mod snapshots;
mod tail;
mod verify;

pub use self::log::Log;
pub use checksums::{INDEX_CHECKSUMS, IndexChecksums, SegmentChecksums};
pub use cleaning::{Cleaning, CleaningHow, CleaningPlan, CleaningStep, CleaningSummary};
pub use compaction_record::CompactionRecord;
pub use config::{Cleaner, LogConfig, OpenHow, Opening};
pub use corruption::Redundancy;
pub use descriptors::Descriptors;
pub use dir::{Checkpoint, FoundFuture, FoundPartition, LogDir, Startup};
pub use error::{AppendError, DiskError, LogError, NoRoomToSpare, OpenError};
pub use event::{Assigned, LogEvent, Newest, ReadData, Reading, Ticket, Token};
pub use load::{CutAt, Recovery};
pub use moving::{CopyError, LogCopy, MovableDisk};
pub use names::{DirKind, original_partition, partition_dir, renamed_dir};
pub use properties::{MetaProperties, PropertiesError, unescaped};
pub use quorum_state::{QuorumState, QuorumStateError, QuorumStateFile};
pub use removal::remove_files;
pub use repair::{
    Copied, Fetching, Leniency, MergedSource, Repair, RepairError, RepairHow, RepairPlan, RepairSource, SourceError,
    SourceTrust,
};
pub use rewrite::CleanedSegment;
pub use scrub::{ScrubPlan, Scrubbed};
pub use snapshots::SnapshotFiles;
