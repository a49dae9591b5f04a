//! The events that the machine handles, and the effects that it asks for.
//!
//! The driver carries out effects in their order. [`Effect::Persist`], [`Effect::Truncate`] and [`Effect::Reset`] are
//! barriers: the driver finishes them before it carries out the next effect or steps the machine again. So a vote is on
//! disk before it is sent, and a log is cut before it grows again.

use bytes::Bytes;
use log::{Snapshot, SnapshotId};
use protocol::{Chunks, LeaderEpoch, NodeId, Offset, Timestamp};

use crate::message::{BatchHeader, Request, Response, VoterKey};

/// The number that the host gives a proposal.
pub type ProposalId = u64;

/// The number that the machine gives a request that it sends.
pub type Correlation = u64;

/// The number that the driver gives a request that it received.
pub type RequestId = u64;

/// What the machine receives.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Event {
    /// [`Quorum::deadline`](crate::Quorum::deadline) has come.
    Tick,
    /// Another node sent a request. The machine responds with exactly one [`Effect::Reply`].
    Request {
        /// The number for the reply.
        from: RequestId,
        request: Request,
    },
    /// The outcome of an [`Effect::Send`]. Each send has exactly one, even if the machine no longer needs it.
    Response {
        /// The number of the request.
        correlation: Correlation,
        /// The response, or why there is none.
        result: Result<Response, Failure>,
    },
    /// Appends have completed: the log has everything below `end`.
    Appended {
        /// The generation of the append.
        generation: u64,
        end: Offset,
    },
    /// An [`Effect::Flush`] has completed.
    Flushed {
        /// The generation of the flush.
        generation: u64,
        /// Everything below this offset is durable.
        end: Offset,
    },
    /// An [`Effect::Truncate`] is done.
    Truncated {
        /// The new end of the log. It is below the requested one if that lay inside a batch.
        end: Offset,
    },
    /// The host has replayed everything below `end`.
    Replayed {
        /// Exclusive.
        end: Offset,
        /// The bytes of the log that the image has processed since the last event of this kind.
        bytes: u64,
    },
    /// The outcome of an [`Effect::WriteSnapshot`].
    SnapshotWritten {
        /// The written snapshot; `None` if the disk had no room or the image had nothing to write yet.
        snapshot: Option<Snapshot>,
    },
    /// An [`Effect::StorePiece`] is done.
    PieceStored {
        /// The complete and durable snapshot, if this was its last piece.
        whole: Option<Snapshot>,
    },
    /// An [`Effect::StorePiece`] failed: the disk had no room, or the pieces do not make a valid snapshot.
    PieceRefused,
    /// The machine should check which old snapshots and segments can be removed.
    Clean {
        /// The end and the bytes of each segment of the log, oldest first.
        segments: Vec<(Offset, u64)>,
    },
    /// The host proposes an atomic batch. The machine responds with [`Effect::Proposed`] or [`Effect::Refused`].
    Propose {
        /// The epoch of the host's last [`Effect::Elected`].
        epoch: LeaderEpoch,
        /// The number for the response.
        ticket: ProposalId,
        /// Values of records; at least one.
        records: Vec<Bytes>,
    },
    /// The log names the voters for the first time, or names other voters than before.
    Voters {
        /// The voters in the order of their ids.
        voters: Vec<VoterKey>,
        /// Whether the log names them, and not the configuration file of every node.
        in_log: bool,
    },
    /// The host can no longer lead `epoch`.
    Resign {
        /// The epoch of the host's last [`Effect::Elected`].
        epoch: LeaderEpoch,
    },
    /// The process is to stop. A leader waits for a successor first. The machine ends with [`Effect::Stopped`].
    Shutdown,
}

/// Why a request has no response.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Failure {
    /// The connection failed, was refused, or broke.
    Disconnected,
    /// No response came within the request timeout.
    TimedOut,
    /// The other node does not support a version that can express the request.
    UnsupportedVersion,
}

/// What the driver must do.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// *Barrier.* Make the election state durable (`quorum-state`).
    Persist(Election),
    /// Append batches that this leader wrote. Completes as [`Event::Appended`].
    Append {
        /// The number for the completion.
        generation: u64,
        /// In order, without gaps.
        batches: Vec<Batch>,
    },
    /// Append batches that a leader sent. Completes as [`Event::Appended`].
    AppendFetched {
        /// The number for the completion.
        generation: u64,
        /// Their headers, in order, without gaps.
        batches: Vec<BatchHeader>,
        bytes: Chunks,
    },
    /// Make everything appended so far durable. Completes as [`Event::Flushed`].
    Flush {
        /// The number for the completion.
        generation: u64,
    },
    /// *Barrier.* Cut the log so that it ends at `to`, or at the base offset of the batch that contains `to`. Completes
    /// as [`Event::Truncated`], which is the first event that the machine gets afterwards.
    Truncate {
        /// Exclusive.
        to: Offset,
    },
    /// *Barrier.* Empty the log, which then begins at the end of a snapshot. The snapshot replaces everything below,
    /// and older snapshots are obsolete.
    Reset {
        /// The snapshot, which is durable.
        start: SnapshotId,
    },
    /// The log now begins at the end of a snapshot. Whole segments and snapshots below it can be removed.
    Trim {
        /// The snapshot, which is durable.
        start: SnapshotId,
    },
    /// Let the image write a snapshot of its current state. Completes as [`Event::SnapshotWritten`].
    WriteSnapshot,
    /// Store a piece of a snapshot that a leader sent. Completes as [`Event::PieceStored`] or [`Event::PieceRefused`].
    StorePiece {
        snapshot: SnapshotId,
        /// The position of the piece. A piece at 0 replaces everything that was stored before.
        position: u64,
        bytes: Chunks,
        /// Whether this is the last piece. The whole snapshot is then checked and made durable.
        last: bool,
    },
    /// Note in the log's leader epochs that `epoch` begins at `start`, before any record of it is written (KIP-101).
    AssignEpoch {
        epoch: LeaderEpoch,
        /// The end of the log.
        start: Offset,
    },
    /// Send a request.
    Send {
        /// The receiver.
        node: NodeId,
        /// The number for the outcome.
        correlation: Correlation,
        request: Request,
    },
    /// Respond to a request. Records are read from the log now, before a later effect changes it.
    Reply {
        /// The number of the request.
        to: RequestId,
        response: Response,
    },
    /// For the host: this node leads `epoch`, and the host has replayed everything below `start` (KAFKA-15345).
    Elected {
        epoch: LeaderEpoch,
        /// The offset of the first record that the host writes.
        start: Offset,
    },
    /// For the host: a proposal got its offsets.
    Proposed {
        ticket: ProposalId,
        /// The offset of its last record.
        last: Offset,
    },
    /// For the host: a proposal was refused.
    Refused { ticket: ProposalId },
    /// Everything below `offset` is committed. Every node is told.
    Committed {
        /// The high watermark, exclusive.
        offset: Offset,
    },
    /// For the host: this node no longer leads `epoch`, for which it was [elected](Effect::Elected).
    Lost { epoch: LeaderEpoch },
    /// This node has seen something that cannot happen in a correct quorum. Stop the process before it does harm.
    Fatal { why: String },
    /// [`Event::Shutdown`] is done. The machine refuses all further requests.
    Stopped,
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
    /// The control record at the beginning of an epoch.
    LeaderChange {
        leader: NodeId,
        voters: Vec<NodeId>,
        /// The voters that elected the leader.
        granting: Vec<NodeId>,
    },
    /// The values of the host's records.
    Records(Vec<Bytes>),
}
