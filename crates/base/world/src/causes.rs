//! A record of what caused each event and when, from which `simctl why` traces a delay back to its origin. Recording it
//! does not change the trace hash.
//!
//! A task uses one alarm for many deadlines, so the world cannot tell which timeout has expired. The code that notices
//! the expiry must report it, as in `SESSION.ran_out(length)`; otherwise the wait has no known cause. A retry loop is
//! always woken by its own timer, so there `explain` continues at the last precondition of the successful attempt.

use instrument::Timer;
use protocol::ApiKey;
use protocol::run_time::Time;
use runtime::cause::Cause;

use crate::heap::Origin;
use crate::ids::{FaultId, HostId};
use crate::tape::Tape;

/// An event of the world with its cause. Observations are not listed here; each of them refers to such an event.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CausedEvent {
    pub id: Cause,
    pub at: Time,
    /// When the message was sent, the timer was set, or the disk operation was submitted.
    pub since: Time,
    /// The earlier event that caused the host to send, set or submit it.
    pub cause: Cause,
    pub what: Occurrence,
}

impl CausedEvent {
    /// The host whose code the event wakes.
    pub const fn receiver(&self) -> Option<HostId> {
        match self.what {
            Occurrence::Segment { way, .. } | Occurrence::Retransmission(way) => Some(way.to),
            Occurrence::Timer(host)
            | Occurrence::Disk(host)
            | Occurrence::Started(host)
            | Occurrence::Paused(host)
            | Occurrence::Resumed(host) => Some(host),
            Occurrence::Outside => None,
        }
    }
}

/// The kind of a [`CausedEvent`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Occurrence {
    /// Data, a handshake segment, a window update or an RST arrives or is lost. For data that arrives, `api` is the API
    /// of its last message.
    Segment {
        way: Way,
        api: Option<ApiKey>,
    },
    /// TCP retransmits a segment that was not acknowledged.
    Retransmission(Way),
    Timer(HostId),
    Disk(HostId),
    Started(HostId),
    Paused(HostId),
    Resumed(HostId),
    /// A fault, an input, or a timer outside the hosts.
    Outside,
}

/// One direction of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Way {
    pub from: HostId,
    pub to: HostId,
    /// The port at which the connection was accepted.
    pub port: u16,
}

/// A timer that has expired, as reported by the code that set it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EndedTimer {
    pub timer: Timer,
    pub host: HostId,
    /// The event that woke the code.
    pub event: Cause,
    /// When the timer was started, in true time.
    pub began: Time,
    /// The node that the timer was waiting to hear from, if any.
    pub node: Option<i32>,
}

/// One effect of a fault. For an effect on a host alone, `from` and `to` are the same.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FaultEffect {
    pub fault: FaultId,
    pub at: Time,
    pub from: HostId,
    pub to: HostId,
    pub harm: Harm,
}

/// What a fault has done to a segment, a request or a disk operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Harm {
    /// The fault delayed it.
    Delays,
    /// The fault dropped it at random, as it does with a share of the traffic.
    Loses,
    /// The fault dropped, refused or held it, as it does with everything of that kind while it lasts.
    Blocks,
}

/// A period in which a task waited for a core or ran on one. Periods shorter than a millisecond are not kept.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CoreTime {
    pub host: HostId,
    pub from: Time,
    pub until: Time,
}

/// A task that ran because of an older event than the last one that its host received, since the host was busy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LatePoll {
    pub host: HostId,
    pub at: Time,
    pub cause: Cause,
}

/// The label of a fault and the period in which it was active.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FaultTime {
    pub label: String,
    pub began: Time,
    pub ended: Option<Time>,
}

/// The causes of a part of a run. All lists are in order of time.
#[derive(Clone, Debug, Default)]
pub struct Causes {
    pub events: Vec<CausedEvent>,
    pub timers: Vec<EndedTimer>,
    pub effects: Vec<FaultEffect>,
    pub late_polls: Vec<LatePoll>,
    /// Ordered by when they became known: a wait at its end, and a period of work at its start.
    pub core_times: Vec<CoreTime>,
    /// Indexed by [`FaultId`].
    pub faults: Vec<FaultTime>,
}

/// The causes that have been recorded so far.
pub(crate) struct CauseLog {
    pub events: Tape<CausedEvent>,
    pub timers: Tape<EndedTimer>,
    pub effects: Tape<FaultEffect>,
    pub core_times: Tape<CoreTime>,
    pub late_polls: Tape<LatePoll>,
    /// The last event that each host has received, indexed by host.
    pub last_events: Vec<Cause>,
    /// The event that the world has taken from its queue and has not numbered yet.
    pub due: Option<(Origin, Occurrence)>,
}
