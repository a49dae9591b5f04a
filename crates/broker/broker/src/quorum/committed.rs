//! Committed batches and snapshots, as the quorum passes them on.

use bytes::Bytes;
use protocol::{LeaderEpoch, Offset, Timestamp};
use raft::Snapshot;

/// The number that a writer gives to a proposal. The response repeats it.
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

/// The state that the records below an offset describe, in as few records as possible: the content of a snapshot.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct State {
    /// The snapshot that contained the state.
    pub snapshot: Snapshot,
    /// The values of the records, in the same form as in [`CommittedBatch::records`].
    pub records: Vec<Bytes>,
}
