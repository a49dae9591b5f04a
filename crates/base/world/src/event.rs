//! The events that subscribers of a world receive.

use protocol::run_time::Time;
use runtime::cause::Cause;
use runtime::{Fact, Observation};

use crate::ids::HostId;

/// Something that happened, with its host, time and cause. Nothing in it is formatted.
#[derive(Clone, Debug)]
pub struct Event {
    /// Its number in the run. Later events have larger numbers.
    pub id: u64,
    /// The true time.
    pub at: Time,
    /// The host; `None` for an event of the whole world.
    pub host: Option<HostId>,
    /// The event that caused it.
    pub cause: Cause,
    pub what: Observation,
}

/// A fact with its time and host.
#[derive(Clone, Debug)]
pub struct FactEvent {
    /// The number of the last event before it.
    pub after: u64,
    /// The true time.
    pub at: Time,
    /// Where it happened.
    pub host: HostId,
    /// What happened.
    pub what: Fact,
    /// Whether it is about a request to which `force_error` responds, or about that response. The server's code sees
    /// neither.
    pub is_forced: bool,
}
