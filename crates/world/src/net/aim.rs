//! What is known of faults that are aimed at frames of Kafka's protocol.

use std::sync::Arc;

use runtime::{Frame, WireMessage};

use crate::fault::network::Messages;
use crate::fault::refinement::Chooser;
use crate::ids::{FaultId, HostId};

/// A fault that waits for frames.
pub(crate) struct Aim {
    pub fault: FaultId,
    pub of: Messages,
    pub chooses: Option<Chooser>,
    pub pairs: Vec<(HostId, HostId)>,
    pub blow: Blow,
    /// How many of these frames there were.
    pub seen: u64,
}

/// What happens to a frame.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Blow {
    /// It arrives later by so many nanoseconds.
    Late(u64),
    /// It arrives when it is released, and at the latest after so many nanoseconds.
    Held(u64),
    /// It is lost, and its connection is reset.
    Lost,
}

/// The first byte of a frame that a fault strikes.
pub(crate) struct Mark {
    /// The number of bytes before it in the stream.
    pub at: u64,
    pub fault: FaultId,
    pub blow: Blow,
    pub frame: Frame,
    /// Its content, if the writer has announced that.
    pub message: Option<Arc<WireMessage>>,
}
