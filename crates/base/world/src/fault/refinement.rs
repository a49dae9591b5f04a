//! What narrows a fault to some messages or files, or lets it hold messages or respond to them.

use protocol::{ApiKey, Chunks};
use runtime::WireMessage;

use crate::disk::glob::Glob;

/// Says by its content whether a message is meant. It must not call the world.
pub type Chooser = Box<dyn Fn(&WireMessage) -> bool + Send>;

/// Further arguments of a fault. The default changes nothing.
#[derive(Default)]
#[non_exhaustive]
pub struct Refinement {
    /// Of faults of messages: only these messages are struck and counted.
    pub chooses: Option<Chooser>,
    /// Of `late_message`: a message can be [released](crate::World::release_message) before its time is up.
    pub holds: bool,
    /// Of faults that slow operations of a disk or make them fail: only those on these files.
    pub files: Option<Glob>,
    /// Of `force_error`: how it responds.
    pub forces: Option<Forcing>,
}

/// How `force_error` responds to requests. Its functions must not call the world.
pub struct Forcing {
    /// The name of the error.
    pub error: &'static str,
    /// To how many requests; `None` for all.
    pub times: Option<u64>,
    pub stand_in: StandInFor,
}

/// Gives the stand-in of a request; `None` if the response to it cannot have the error.
pub type StandInFor = Box<dyn Fn(&WireMessage) -> Option<StandIn> + Send>;

/// A request without an effect, which the server reads instead of one that gets an error.
pub struct StandIn {
    pub api: ApiKey,
    pub version: i16,
    pub body: Chunks,
    pub respond: Respond,
}

/// Makes the body of the forced response. It gets that of the server's response to the stand-in.
pub type Respond = Box<dyn FnOnce(&Chunks) -> Chunks + Send>;
