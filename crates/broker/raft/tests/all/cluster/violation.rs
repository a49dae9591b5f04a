//! The invariants that a simulated quorum can violate.

use protocol::{LeaderEpoch, NodeId, Offset};
use raft::View;

use super::disk::Entry;

pub type Verdict = Result<(), Violation>;

/// A violated invariant.
#[derive(Debug, thiserror::Error)]
pub enum Violation {
    #[error("node {node}: epoch {epoch} after {before}")]
    EpochFell { node: NodeId, epoch: LeaderEpoch, before: LeaderEpoch },
    #[error("node {node} has forgotten epoch {durable}: {epoch}")]
    EpochForgotten { node: NodeId, durable: LeaderEpoch, epoch: LeaderEpoch },
    #[error("node {node} went back: {before:?} -> {view:?}")]
    WentBack { node: NodeId, before: Box<View>, view: Box<View> },
    #[error("epoch {epoch} has two leaders: {leader} and {node}")]
    TwoLeaders { epoch: LeaderEpoch, leader: NodeId, node: NodeId },
    #[error("{voter} voted for {former} and {candidate} in epoch {epoch}")]
    TwoVotes { voter: NodeId, former: NodeId, candidate: NodeId, epoch: LeaderEpoch },
    #[error("node {node}: the high watermark {offset} lies inside a batch")]
    WatermarkInsideBatch { node: NodeId, offset: Offset },
    #[error("node {node}: the high watermark {offset} is beyond its log")]
    WatermarkBeyondLog { node: NodeId, offset: Offset },
    #[error("node {node} has {entry:?} where {known:?} was committed")]
    Diverged { node: NodeId, entry: Entry, known: Entry },
    #[error("node {node} has {entry:?} where nothing can be")]
    Misplaced { node: NodeId, entry: Entry },
    #[error("{last:?} is committed, but durable on {have} of {voters} voters")]
    NotDurable { last: Entry, have: usize, voters: usize },
    #[error("node {id} stores {bytes} bytes at {position}, last: {last}")]
    WrongPiece { id: NodeId, bytes: usize, position: u64, last: bool },
    #[error("node {id} elected at {start}, its log ends at {end}")]
    WrongEpochStart { id: NodeId, start: Offset, end: Offset },
    #[error("node {id} lost an epoch {epoch} that it did not lead")]
    LostUnledEpoch { id: NodeId, epoch: LeaderEpoch },
    #[error("node {id} stops: {why}")]
    Fatal { id: NodeId, why: String },
    #[error("after healing {leaders} nodes lead")]
    NotOneLeader { leaders: usize },
    #[error("nothing was committed after healing: still {before}")]
    NothingCommitted { before: Offset },
    #[error("node {id} knows no high watermark after healing")]
    NoWatermark { id: NodeId },
    #[error("node {id} has heard of nothing since healing: {known} <= {before}")]
    NoProgress { id: NodeId, known: Offset, before: Offset },
}
