//! What is known of faults that are aimed at frames of Kafka's protocol.

use std::sync::Arc;

use bytes::Bytes;
use runtime::{Frame, WireMessage};

use crate::fault::forced::{ForceError, Respond};
use crate::fault::network::Messages;
use crate::fault::refinement::Chooser;
use crate::ids::{FaultId, HostId};

/// A fault that waits for frames.
pub(crate) struct Aim {
    pub fault: FaultId,
    pub of: Messages,
    pub chooses: Option<Chooser>,
    pub pairs: Vec<(HostId, HostId)>,
    pub effect: Effect,
    /// How many of these frames there were.
    pub seen: u64,
}

impl Aim {
    /// Whether it waits for this frame, which goes between these hosts on a connection to this port.
    pub fn is_at(&self, way: (HostId, HostId), port: u16, frame: Frame, message: Option<&WireMessage>) -> bool {
        self.pairs.contains(&way)
            && self.of.has(frame, port)
            && self.chooses.as_ref().is_none_or(|chooses| message.is_some_and(chooses))
    }
}

/// What a fault does with the frames that it waits for.
pub(crate) enum Effect {
    Strike(Blow),
    /// Its `times` counts down.
    Force(ForceError),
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

/// A request to which `force_error` responds, once the server has responded to its stand-in.
pub(crate) struct Forced {
    pub request: Arc<WireMessage>,
    pub fault: FaultId,
    pub error: &'static str,
    pub respond: Respond,
}

/// Bytes that a process will write, and those that travel in their place.
pub(crate) struct Swap {
    /// The number of bytes that travel before them.
    pub at: u64,
    pub len: usize,
    pub instead: Bytes,
}
