//! The state of faults that target individual frames of the Kafka protocol.

use std::sync::Arc;

use bytes::Bytes;
use runtime::{Frame, WireMessage};

use crate::fault::forced::{ForceError, Respond};
use crate::fault::network::Messages;
use crate::fault::refinement::Chooser;
use crate::ids::{FaultId, HostId};

/// An active fault that waits for matching frames.
pub(crate) struct MessageFault {
    pub fault: FaultId,
    pub of: Messages,
    pub chooses: Option<Chooser>,
    pub pairs: Vec<(HostId, HostId)>,
    pub effect: Effect,
    /// The number of matching frames so far.
    pub seen: u64,
}

impl MessageFault {
    /// Whether the fault matches a frame that travels between these hosts, on a connection to `port`.
    pub fn is_at(&self, way: (HostId, HostId), port: u16, frame: Frame, message: Option<&WireMessage>) -> bool {
        self.pairs.contains(&way)
            && self.of.matches(frame, port)
            && self.chooses.as_ref().is_none_or(|chooses| message.is_some_and(chooses))
    }
}

/// What a fault does with the frames that it matches.
pub(crate) enum Effect {
    Disrupt(Disruption),
    /// Answers with an error. The fault's `times` is decremented with each use.
    Force(ForceError),
}

/// How a frame is disrupted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Disruption {
    /// The frame arrives this many nanoseconds late.
    Late(u64),
    /// The frame arrives when it is released, or after this many nanoseconds at the latest.
    Held(u64),
    /// The frame is lost, and its connection is reset.
    Lost,
}

/// Marks the first byte of a frame that a fault will disrupt.
pub(crate) struct Mark {
    /// The frame's position in the stream.
    pub at: u64,
    pub fault: FaultId,
    pub disruption: Disruption,
    pub frame: Frame,
    /// The frame's content, if the writer has announced it.
    pub message: Option<Arc<WireMessage>>,
}

/// A request that `force_error` will answer once the server has responded to its stand-in.
pub(crate) struct Forced {
    pub request: Arc<WireMessage>,
    pub fault: FaultId,
    pub error: &'static str,
    pub respond: Respond,
}

/// A frame that a process is about to write, and the bytes that are sent in its place.
pub(crate) struct Replacement {
    /// The position in the stream that is actually sent.
    pub at: u64,
    pub len: usize,
    pub instead: Bytes,
}
