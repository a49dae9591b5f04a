//! The contract between the metadata log and its users.
//!
//! The *hosted machine* ([`HostEvent`]; the controller of a voter) writes the log while it leads. The *image*
//! ([`ImageEvent`]; on every node) reads committed batches and writes snapshots. Both are callbacks that run in the
//! quorum's task. They must not wait, and usually post to an inbox of their own, so they process events in the order of
//! the log.
//!
//! Deliberately absent: any way to write records without naming the epoch in which the writer believes to lead.

use std::sync::Arc;

use protocol::{LeaderEpoch, NodeId, Offset};

use super::committed::{CommittedBatch, ProposalId, State};
use super::writer::StateWriter;

/// An event for the hosted machine, in the order of the log.
///
/// `Replay` and `Committed` never overlap. Records that the machine wrote as leader of an epoch come back only as
/// `Committed`, because the machine applied them when it proposed them. All other records come as `Replay`. After
/// `Lost` the machine returns to the last offset that it received by either event; later records of its own that were
/// committed come as `Replay`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum HostEvent {
    /// The content of a snapshot, which replaces everything before. It comes at the start and after a long absence.
    Load(Arc<State>),
    /// Committed batches to apply, in order and without gaps.
    Replay(Arc<[CommittedBatch]>),
    /// This node leads `epoch`, and everything below `start` was replayed (KAFKA-15345). The first record that the
    /// machine proposes gets the offset `start`. The machine is the only writer until `Lost`.
    Elected {
        /// The epoch to name in proposals.
        epoch: LeaderEpoch,
        /// The offset of the first record of the first proposal.
        start: Offset,
    },
    /// A proposal has its offsets. It will be appended at once or after the linger time, and is not on a disk yet.
    Appended {
        /// The number of the proposal.
        ticket: ProposalId,
        /// The offset of its last record.
        last: Offset,
    },
    /// A proposal was not appended, because this node does not lead that epoch. `Lost` has come or will come.
    Refused {
        /// The number of the proposal.
        ticket: ProposalId,
    },
    /// Everything below `offset` is committed. Comes only between `Elected` and `Lost`.
    Committed { offset: Offset },
    /// This node no longer leads `epoch`. The machine must return to the last committed offset.
    Lost {
        /// The epoch of the matching `Elected`.
        epoch: LeaderEpoch,
    },
    /// The leader of the quorum has changed, as far as this node knows.
    Leader { epoch: LeaderEpoch, leader: Option<NodeId> },
}

/// An event for the image, in order and without gaps. At every start of the process the events begin at offset 0 or
/// with a snapshot. `high_watermark` is the present one: an image that has reached it has caught up.
#[derive(Debug)]
pub enum ImageEvent {
    /// The content of a snapshot, which replaces everything before.
    Load { state: Arc<State>, high_watermark: Offset },
    /// Committed batches.
    Replay { batches: Arc<[CommittedBatch]>, high_watermark: Offset },
    /// Asks for a snapshot of the present image, or of the next possible one.
    Write(StateWriter),
}

/// Receives the events for the hosted machine.
pub type HostCallback = Box<dyn FnMut(HostEvent) + Send>;

/// Receives the events for the image.
pub type ImageCallback = Box<dyn FnMut(ImageEvent) + Send>;
