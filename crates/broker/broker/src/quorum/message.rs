//! The messages that the quorum task receives.

use bytes::Bytes;
use protocol::{Chunks, LeaderEpoch, NodeId};
use raft::{Correlation, Failure, Request, Response, Snapshot, VoterChange};
use runtime::DiskResult;
use storage::DiskError;
use tokio::sync::oneshot;

use super::change::{ChangeReply, ChangeRequest};
use super::committed::ProposalId;
use super::snapshots::ChunkOutcome;

/// A response, with the records of a Fetch or the snapshot chunk of a FetchSnapshot.
pub struct Replied {
    pub response: Response,
    pub records: Chunks,
}

pub fn respond(reply: oneshot::Sender<Replied>, response: Response, records: Chunks) {
    let _ = reply.send(Replied { response, records }); // the client may have disconnected
}

/// A voter change together with a no-op record from the controller, which reserves an offset for it. The new voter set
/// is written at that offset. If the change is refused, the no-op record is written there instead.
pub struct ChangeProposal {
    pub epoch: LeaderEpoch,
    pub proposal_id: ProposalId,
    pub records: Vec<Bytes>,
    pub request: ChangeRequest,
}

/// A message to the quorum task.
pub enum Message {
    /// The controller proposes a batch of records.
    Propose { epoch: LeaderEpoch, proposal_id: ProposalId, records: Vec<Bytes> },
    /// Asks whether this voter change would be accepted now, without making it.
    CheckChange { change: VoterChange, reply: ChangeReply },
    /// The controller has reserved an offset for a voter change.
    ChangeVoters(Box<ChangeProposal>),
    /// The controller gives up the leadership of `epoch`.
    Resign { epoch: LeaderEpoch },
    /// The node is shutting down.
    Shutdown { done: oneshot::Sender<()> },
    /// A request from another node.
    Request { request: Request, reply: oneshot::Sender<Replied> },
    /// Asks for the content of a DescribeQuorum response. The reply is `None` if this node does not lead.
    Describe { reply: oneshot::Sender<Option<raft::Description>> },
    /// Asks for an upgrade to `kraft.version` 1, at which the log contains the voter set.
    RaiseKraftVersion { reply: oneshot::Sender<Result<(), KraftUpgradeError>> },
    /// The response to a request that this node has sent, or why there is none.
    PeerResponse { correlation: Correlation, result: Result<Response, Failure> },
    /// The metadata image has written a snapshot. `None` if it had nothing to write, or if the disk was full.
    SnapshotWritten(Result<Option<Snapshot>, DiskError>),
    /// The outcome of storing a chunk of the leader's snapshot.
    SnapshotChunkStored(Result<ChunkOutcome, DiskError>),
    /// A disk operation of the log has completed.
    Disk(storage::Token, DiskResult),
}

/// Why `kraft.version` cannot be raised to 1.
#[derive(Debug, thiserror::Error)]
pub enum KraftUpgradeError {
    #[error("this node does not lead the quorum")]
    NotLeader,
    #[error("controller {node} has not reported its directory yet")]
    UnknownDirectory { node: NodeId },
    #[error("the quorum has ended")]
    Ended,
}
