//! The events that the quorum task sends to the two users of the metadata log.
//!
//! - The controller receives [`ControllerEvent`]s. It writes to the log while
//!   this node leads the quorum.
//! - The metadata image, which every node has, receives [`ImageEvent`]s. It reads committed batches and writes
//!   snapshots.
//!
//! Both are callbacks that run in the quorum task, so they must not block. They usually post the event to their own
//! inbox, which keeps the events in log order.
//!
//! Every proposal must name the epoch in which the controller believes that it leads. There is deliberately no way to
//! write records without one.

use std::sync::Arc;

use protocol::{LeaderEpoch, NodeId, Offset};

use super::committed::{CommittedBatch, ProposalId, State};
use super::writer::StateWriter;

/// An event for the controller. Events arrive in log order.
///
/// `Replay` and `Committed` never cover the same record. The active controller applies its records when it proposes
/// them, so it gets only `Committed` for those. All other records arrive as `Replay`. For example:
///
/// 1. The controller proposes the offsets 10 to 14, and gets `Committed { offset: 12 }`.
/// 2. It gets `Lost`, and rolls its state back to before offset 12.
/// 3. The next leader commits the offsets 12 to 14 after all, and the controller gets them as `Replay`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ControllerEvent {
    /// A snapshot that replaces the controller's state. It arrives at startup, or after this node has fallen behind the
    /// leader's log start offset.
    Load(Arc<State>),
    /// Committed batches to apply, in order and without gaps.
    Replay(Arc<[CommittedBatch]>),
    /// This node leads `epoch`, and the controller has replayed everything below `start` (KAFKA-15345). The controller
    /// is the only writer until `Lost`.
    Elected {
        /// The epoch to name in proposals.
        epoch: LeaderEpoch,
        /// The offset of the first record of the first proposal.
        start: Offset,
    },
    /// A proposal has been given its offsets. It is not durable yet, and is appended at once or after the linger time.
    Appended {
        /// The id of the proposal.
        proposal_id: ProposalId,
        /// The offset of its last record.
        last: Offset,
    },
    /// A proposal was not appended, because this node does not lead that epoch. `Lost` has come or will come.
    Refused {
        /// The id of the proposal.
        proposal_id: ProposalId,
    },
    /// Everything below `offset` is committed. Comes only between `Elected` and `Lost`.
    Committed { offset: Offset },
    /// This node has stopped leading `epoch`. The controller must roll its state back to the last committed offset.
    Lost {
        /// The epoch of the matching `Elected`.
        epoch: LeaderEpoch,
    },
    /// The leader of the quorum has changed, as far as this node knows.
    Leader { epoch: LeaderEpoch, leader: Option<NodeId> },
}

/// An event for the metadata image. Events arrive in log order and without gaps. After every restart they begin at
/// offset 0 or with a snapshot. `high_watermark` is the current high watermark: an image that has reached it has caught
/// up.
#[derive(Debug)]
pub enum ImageEvent {
    /// A snapshot that replaces the image.
    Load { state: Arc<State>, high_watermark: Offset },
    /// Committed batches.
    Replay { batches: Arc<[CommittedBatch]>, high_watermark: Offset },
    /// Asks for a snapshot of the current image, or of the next image that is not inside a metadata transaction.
    Write(StateWriter),
}

/// Receives the events for the controller.
pub type ControllerCallback = Box<dyn FnMut(ControllerEvent) + Send>;

/// Receives the events for the image.
pub type ImageCallback = Box<dyn FnMut(ImageEvent) + Send>;
