//! The inputs and outputs of the [`Quorum`](crate::Quorum) state machine.
//!
//! The driver executes effects in order. [`Effect::Persist`], [`Effect::Truncate`] and [`Effect::Reset`] are
//! *barriers*: the driver completes them before it executes the next effect or passes in the next event. This
//! guarantees that a vote is on disk before it is sent, and that a truncation is done before the next append.
//!
//! The log has a *generation*, which increases with every truncation or reset. Appends and flushes carry it, and the
//! driver returns it in their completion events, so that completions for truncated records can be ignored.

use bytes::Bytes;
use log::{Snapshot, SnapshotId};
use protocol::{Chunks, LeaderEpoch, NodeId, Offset, Timestamp};

use crate::message::{BatchHeader, Request, Response, VoterKey};

/// Identifies a batch that the controller proposes. The controller chooses it.
pub type ProposalId = u64;

/// Identifies an outgoing request. The state machine chooses it.
pub type Correlation = u64;

/// Identifies an incoming request. The driver chooses it.
pub type RequestId = u64;

/// An input to the state machine.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Event {
    /// The time of [`Quorum::deadline`](crate::Quorum::deadline) has come.
    Tick,
    /// Another node has sent a request. It gets exactly one [`Effect::Reply`], possibly in a later step.
    Request {
        /// The id that the reply must carry.
        from: RequestId,
        request: Request,
    },
    /// The outcome of an [`Effect::Send`]. Every request has exactly one, even if it is no longer needed.
    Response {
        /// The correlation id of the request.
        correlation: Correlation,
        /// The response, or why there is none.
        result: Result<Response, Failure>,
    },
    /// Appends have completed: the log has everything below `end`.
    Appended {
        /// The log generation of the append.
        generation: u64,
        end: Offset,
    },
    /// An [`Effect::Flush`] has completed.
    Flushed {
        /// The log generation of the flush.
        generation: u64,
        /// Everything below this offset is durable.
        end: Offset,
    },
    /// An [`Effect::Truncate`] is done.
    Truncated {
        /// The new log end offset. It is lower than requested if the requested offset was inside a batch.
        end: Offset,
    },
    /// The controller and the metadata image have replayed all records below `end`.
    Replayed {
        end: Offset,
        /// The number of bytes that the metadata image has replayed since the previous event of this kind.
        bytes: u64,
    },
    /// The outcome of an [`Effect::WriteSnapshot`].
    SnapshotWritten {
        /// The new snapshot, or `None` if the disk was full or the metadata image had nothing to write yet.
        snapshot: Option<Snapshot>,
    },
    /// An [`Effect::StorePiece`] is done.
    PieceStored {
        /// The complete and durable snapshot, if this was its last chunk.
        whole: Option<Snapshot>,
    },
    /// An [`Effect::StorePiece`] has failed: the disk was full, or the chunks do not form a valid snapshot.
    PieceRefused,
    /// It is time to apply the retention settings to old snapshots and log segments.
    Clean {
        /// The end offset and the size in bytes of each log segment, oldest first.
        segments: Vec<(Offset, u64)>,
    },
    /// The controller proposes a batch to append atomically. The result is [`Effect::Proposed`] or [`Effect::Refused`].
    Propose {
        /// The epoch of the last [`Effect::Elected`].
        epoch: LeaderEpoch,
        /// The id that the result carries.
        proposal_id: ProposalId,
        /// The serialized records. There must be at least one.
        records: Vec<Bytes>,
    },
    /// The log has a voter set for the first time, or its voter set has changed.
    Voters {
        /// The voters, sorted by id.
        voters: Vec<VoterKey>,
        /// Whether the voter set comes from the log instead of the static configuration.
        in_log: bool,
    },
    /// The controller gives up its leadership of `epoch`.
    Resign {
        /// The epoch of the last [`Effect::Elected`].
        epoch: LeaderEpoch,
    },
    /// The process is shutting down. A leader first resigns and waits for a successor. [`Effect::Stopped`] follows.
    Shutdown,
}

/// Why a request has no response.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Failure {
    /// The connection failed, was refused, or broke.
    Disconnected,
    /// No response came within the request timeout.
    TimedOut,
    /// The other node does not support an API version that can express the request.
    UnsupportedVersion,
}

/// An action that the driver must execute.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Write the election state to `quorum-state` and flush it. This is a barrier.
    Persist(Election),
    /// Append batches that this leader wrote. Completes as [`Event::Appended`].
    Append {
        /// The log generation to report in the completion.
        generation: u64,
        /// Consecutive batches in offset order.
        batches: Vec<Batch>,
    },
    /// Append batches that a leader sent. Completes as [`Event::Appended`].
    AppendFetched {
        /// The log generation to report in the completion.
        generation: u64,
        /// The headers of consecutive batches in offset order.
        batches: Vec<BatchHeader>,
        bytes: Chunks,
    },
    /// Make everything appended so far durable. Completes as [`Event::Flushed`].
    Flush {
        /// The log generation to report in the completion.
        generation: u64,
    },
    /// Truncate the log so that it ends at `to`, or at the base offset of the batch that contains `to`. This is a
    /// barrier, and its [`Event::Truncated`] must be the next event.
    Truncate {
        /// The first offset to remove.
        to: Offset,
    },
    /// Empty the log and start it at the end offset of a snapshot. Older snapshots become obsolete. This is a barrier.
    Reset {
        /// The snapshot, which is durable.
        start: SnapshotId,
    },
    /// Advance the log start offset to the end offset of a snapshot. Whole segments and snapshots below it can be
    /// deleted.
    Trim {
        /// The snapshot, which is durable.
        start: SnapshotId,
    },
    /// Write a snapshot of the current metadata image. Completes as [`Event::SnapshotWritten`].
    WriteSnapshot,
    /// Store a chunk of a snapshot that was fetched from the leader. Completes as [`Event::PieceStored`] or
    /// [`Event::PieceRefused`].
    StorePiece {
        snapshot: SnapshotId,
        /// The byte position of the chunk. Position 0 discards all chunks that were stored before.
        position: u64,
        bytes: Chunks,
        /// Whether this is the last chunk. The whole snapshot is then validated and flushed.
        last: bool,
    },
    /// Add `epoch` to the log's leader epoch cache before any record of that epoch is written (KIP-101).
    AssignEpoch {
        epoch: LeaderEpoch,
        /// The epoch's start offset, which is the current log end offset.
        start: Offset,
    },
    /// Send a request.
    Send {
        /// The receiver.
        node: NodeId,
        /// The id to report in [`Event::Response`].
        correlation: Correlation,
        request: Request,
    },
    /// Respond to a request. The driver must read the response's records before a later effect changes the log.
    Reply {
        /// The id from [`Event::Request`].
        to: RequestId,
        response: Response,
    },
    /// Tell the controller that it is active in `epoch`. It has replayed all records below `start` (KAFKA-15345).
    Elected {
        epoch: LeaderEpoch,
        /// The offset of the first record that the controller writes.
        start: Offset,
    },
    /// Tell the controller that its proposed batch was assigned offsets.
    Proposed {
        proposal_id: ProposalId,
        /// The offset of the batch's last record.
        last: Offset,
    },
    /// Tell the controller that its proposed batch was rejected, because it is not active in that epoch or the node is
    /// shutting down.
    Refused { proposal_id: ProposalId },
    /// The high watermark has advanced. Followers and observers get this effect too.
    Committed {
        /// The first offset that is not committed.
        offset: Offset,
    },
    /// Tell the controller that it is no longer active in `epoch`, for which it was [elected](Effect::Elected).
    Lost { epoch: LeaderEpoch },
    /// This node has seen something that cannot happen in a correct quorum. Stop the process before it does harm.
    Fatal { why: String, cause: FatalCause },
    /// [`Event::Shutdown`] is complete. The state machine rejects all further requests.
    Stopped,
}

/// The kind of an [`Effect::Fatal`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FatalCause {
    /// Another node believes that this node leads an epoch of which it knows nothing. Damage to the node's own files
    /// can cause this.
    ForgottenEpoch,
    /// Any other contradiction, such as two leaders in one epoch. Damage to the node's own files cannot cause this.
    Contradiction,
}

/// Effects, in the order in which they must be carried out.
pub type Effects = Vec<Effect>;

/// The state that must survive a restart: the content of `quorum-state`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Election {
    /// The largest epoch that this node knows.
    pub epoch: LeaderEpoch,
    /// The leader of the epoch, if known.
    pub leader: Option<NodeId>,
    /// The candidate that this node voted for in this epoch. A leader has none, because no other node can win its
    /// epoch.
    pub voted: Option<VoterKey>,
}

impl Election {
    /// The state of a node that has not heard from any other.
    pub const NONE: Self = Self { epoch: LeaderEpoch(0), leader: None, voted: None };
}

/// A batch that this node writes as leader.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Batch {
    pub base: Offset,
    pub last: Offset,
    pub epoch: LeaderEpoch,
    pub timestamp: Timestamp,
    pub content: Content,
}

/// The content of a [`Batch`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Content {
    /// The control record that starts an epoch.
    LeaderChange {
        leader: NodeId,
        voters: Vec<NodeId>,
        /// The voters that elected the leader.
        granting: Vec<NodeId>,
    },
    /// The controller's serialized records.
    Records(Vec<Bytes>),
}
