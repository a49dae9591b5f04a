//! The events that subscribers of a world receive.

use protocol::run_time::Time;
use runtime::cause::Cause;
use runtime::{Fact, Observation};

use crate::ids::HostId;

/// An observation with its host, time and cause. It holds typed values, not formatted text.
#[derive(Clone, Debug)]
pub struct Event {
    /// The event's number in the run. Later events have larger numbers.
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
    /// Whether the fact is about a request that `force_error` answers, or about that response. The server's code sees
    /// neither.
    pub is_forced: bool,
}
