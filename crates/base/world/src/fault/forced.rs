//! The fault `force_error`, which answers requests with an error on behalf of a server.

use protocol::{ApiKey, Chunks, ErrorCode};
use runtime::WireMessage;

use crate::fault::network::{Link, MessageKind, Messages};

/// `force_error`: requests get an error, and have no effect on their server.
#[derive(Clone, Debug)]
pub struct ForceError {
    /// From the clients to the servers.
    pub link: Link,
    pub kinds: Vec<MessageKind>,
    pub code: ErrorCode,
    /// How many requests get the error; `None` for all.
    pub times: Option<u64>,
    pub stand_in: StandInFor,
}

impl ForceError {
    /// All of these requests get the error.
    pub const fn new(link: Link, kinds: Vec<MessageKind>, code: ErrorCode, stand_in: StandInFor) -> Self {
        Self { link, kinds, code, times: None, stand_in }
    }

    pub(crate) fn requests(&self) -> Messages {
        Messages { link: self.link.clone(), answers: false, kinds: self.kinds.clone(), nth: None }
    }
}

/// Builds the stand-in for a request, or returns `None` if its response cannot carry the error. It must not call the
/// world.
pub type StandInFor = fn(&WireMessage, ErrorCode) -> Option<StandIn>;

/// A harmless request that the server reads instead of the one that gets the error.
pub struct StandIn {
    pub api: ApiKey,
    pub version: i16,
    pub body: Chunks,
    pub respond: Respond,
}

/// Builds the body of the forced response from the body of the server's response to the stand-in.
pub type Respond = Box<dyn FnOnce(&Chunks) -> Chunks + Send>;
