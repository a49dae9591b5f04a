//! Logs of partitions on a disk, in Kafka's file formats.
//!
//! - [`Log`] is the log of one partition. It belongs to one task, which never waits for it. [`Log::open`] recovers it.
//! - [`Cleaning`] compacts a log in a task of its own; [`Log::replace`] puts its segments in the place of others.
//! - [`Descriptors`] bounds the open files of all logs together.
//! - [`LogDir`] is one log directory, as a broker finds it at its start and leaves it at its end.
//! - [`MovableDisk`] and [`LogCopy`] take an open log to another log directory.
//! - [`QuorumStateFile`] holds the vote of a quorum node, [`SnapshotFiles`] the snapshots of its log.
//!
//! All IO uses a [`runtime::Disk`]. Errors are values with path and position; [`DiskError`] tells which of them a log
//! survives. Deliberately absent: the decoding or copying of records, except by [`Cleaning`].

#![doc(hidden)]

mod batches;
mod checksums;
mod cleaning;
mod config;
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
mod released;
mod removal;
mod scan;
mod segment;
mod segment_id;
mod snapshots;
mod tail;

pub use self::log::Log;
pub use checksums::{INDEX_CHECKSUMS, IndexChecksums, SegmentChecksums};
pub use cleaning::{CleanedSegment, Cleaning, CleaningHow, CleaningPlan, CleaningStep, CleaningSummary};
pub use config::{Cleaner, LogConfig, OpenHow};
pub use descriptors::Descriptors;
pub use dir::{Checkpoint, FoundFuture, FoundPartition, LogDir, Startup};
pub use error::{AppendError, DiskError, LogError, NoRoomToSpare, OpenError};
pub use event::{Assigned, LogEvent, Newest, ReadData, Reading, Ticket, Token};
pub use load::{CutAt, Recovery};
pub use moving::{CopyError, LogCopy, MovableDisk};
pub use names::{DirKind, partition_dir, renamed_dir};
pub use properties::{MetaProperties, PropertiesError, unescaped};
pub use quorum_state::{QuorumState, QuorumStateError, QuorumStateFile};
pub use removal::remove_files;
pub use snapshots::SnapshotFiles;
