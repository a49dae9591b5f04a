//! What the batches of a log mean, computed from their headers, and the arithmetic of a log's small files.
//!
//! - [`LeaderEpochCache`]: where each leader epoch begins. It tells up to where two logs can agree.
//! - [`Walk`] over [`BatchSpan`]s: which bytes of a segment continue a log, and why the next ones do not.
//! - [`ProducerStates`]: how far each producer has written, and which of its batches are repeats (KIP-98). [`Rebuild`]
//!   restores them from a [`ProducerSnapshot`] and the batches around it.
//! - [`AbortedTransactions`] and [`Undecided`]: what consumers with `read_committed` may see (KIP-98).
//! - [`OffsetIndex`]: finds a position near an offset, in Kafka's file format.
//! - [`TimeIndex`]: finds an offset near a time, in Kafka's file format.
//! - [`must_roll`]: when a segment ends. [`expired`]: which of the oldest segments are removed.
//! - [`OffsetCheckpoint`]: the text form of the offset checkpoints.
//! - [`SnapshotId`]: the name of a snapshot, which replaces the beginning of the metadata log.
//! - [`cleaning`]: which records stay in a compacted log.
//!
//! Nothing here reads a file. Only [`cleaning`] decodes records, and the [`Marker`] of a transaction.

#![doc(hidden)]

pub mod cleaning;
pub mod copies;

mod checkpoint;
mod epochs;
mod index;
mod marker;
mod producers;
mod retention;
mod roll;
mod snapshot;
mod time;
mod transactions;
mod walk;

pub use checkpoint::{CheckpointError, OffsetCheckpoint};
pub use epochs::{EpochEntry, LeaderEpochCache};
pub use index::{IndexEntry, IndexTail, OffsetIndex};
pub use marker::{Marker, Outcome};
pub use producers::{
    ProducerSnapshot, ProducerState, ProducerStates, Rebuild, SequenceSpan, SnapshotEntry, SnapshotError, Verdict,
};
pub use retention::{Expiry, Retention, SegmentFacts, expired};
pub use roll::{ActiveSegment, Incoming, Roll, RollLimits, jitter, must_roll};
pub use snapshot::{Snapshot, SnapshotId};
pub use time::{TimeEntry, TimeIndex};
pub use transactions::{AbortedTransaction, AbortedTransactions, OpenTransactions, Undecided};
pub use walk::{BadBatch, BatchProducer, BatchSpan, Walk, read_header, read_span};
