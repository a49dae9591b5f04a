//! Committed batches and snapshots, in the form in which the controller and the metadata image receive them.

use bytes::Bytes;
use protocol::{LeaderEpoch, Offset, Timestamp};
use raft::Snapshot;

/// The id that the controller gives to a proposed batch. The quorum repeats it when it reports the outcome.
pub type ProposalId = u64;

/// A committed batch of the metadata log. A controller appends each batch atomically.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CommittedBatch {
    /// The offset of the first record.
    pub base: Offset,
    /// The offset of the last record.
    pub last: Offset,
    /// The epoch of the leader that wrote it.
    pub epoch: LeaderEpoch,
    /// The wall-clock time at which the leader wrote it.
    pub timestamp: Timestamp,
    /// The values of the records with their offsets. Each value consists of a frame version, an api key, a version and
    /// the fields. The list is empty for a control batch (such as LeaderChange), which nevertheless has offsets.
    pub records: Vec<(Offset, Bytes)>,
}

/// The content of a snapshot: the fewest records that rebuild the metadata as of the snapshot's end offset.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct State {
    /// The id, size and timestamp of the snapshot.
    pub snapshot: Snapshot,
    /// The values of the records, in the same form as in [`CommittedBatch::records`].
    pub records: Vec<Bytes>,
}
