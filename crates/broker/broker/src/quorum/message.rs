//! The messages of the quorum's task.

use bytes::Bytes;
use protocol::{Chunks, LeaderEpoch, NodeId};
use raft::{Correlation, Failure, Request, Response, Snapshot, VoterChange};
use runtime::DiskResult;
use storage::DiskError;
use tokio::sync::oneshot;

use super::change::{ChangeOrder, ChangeReply};
use super::committed::ProposalId;
use super::snapshots::Stored;

/// A response with its records, or with its piece of a snapshot.
pub struct Replied {
    pub response: Response,
    pub records: Chunks,
}

pub fn respond(reply: oneshot::Sender<Replied>, response: Response, records: Chunks) {
    let _ = reply.send(Replied { response, records }); // the client may have disconnected
}

/// A proposal of one record that changes nothing. The voters take its place, unless their change is refused.
pub struct ChangeProposal {
    pub epoch: LeaderEpoch,
    pub ticket: ProposalId,
    pub records: Vec<Bytes>,
    pub order: ChangeOrder,
}

/// What the quorum's task receives.
pub enum Message {
    /// The hosted machine proposes records.
    Propose { epoch: LeaderEpoch, ticket: ProposalId, records: Vec<Bytes> },
    /// Asks whether the voters could change now.
    CheckChange { change: VoterChange, reply: ChangeReply },
    /// The hosted machine gives an offset to a change of the voters.
    ChangeVoters(Box<ChangeProposal>),
    /// The hosted machine resigns.
    Resign { epoch: LeaderEpoch },
    /// The process wants to stop.
    Shutdown { done: oneshot::Sender<()> },
    /// A request from another node.
    Request { request: Request, reply: oneshot::Sender<Replied> },
    /// Asks for a description of the quorum.
    Describe { reply: oneshot::Sender<Option<raft::Description>> },
    /// Asks for `kraft.version` 1, at which the log names the voters.
    NameVoters { reply: oneshot::Sender<Result<(), NameVotersError>> },
    /// The outcome of a request to another node.
    Outcome { correlation: Correlation, result: Result<Response, Failure> },
    /// The image has written a snapshot. `None` if it had nothing to write, or if the disk was full.
    SnapshotWritten(Result<Option<Snapshot>, DiskError>),
    /// The outcome of storing a piece of the leader's snapshot.
    PieceStored(Result<Stored, DiskError>),
    /// An operation of the log has completed.
    Disk(storage::Token, DiskResult),
}

/// Why the metadata log cannot begin to name the voters.
#[derive(Debug, thiserror::Error)]
pub enum NameVotersError {
    #[error("this node does not lead the quorum")]
    NotLeader,
    #[error("controller {node} has not reported its directory yet")]
    UnknownDirectory { node: NodeId },
    #[error("the quorum has ended")]
    Ended,
}
