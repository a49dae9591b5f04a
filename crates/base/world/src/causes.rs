//! What set each event going, and when: the record from which a wait is followed back. It changes no trace hash.
//!
//! A task has one alarm for many deadlines, so the code that sees a timer expire must name it, as in
//! `SESSION.ran_out(length)`. Otherwise `simctl why` cannot give a cause for that wait. A retry loop is always woken by
//! its own timer, so there `explain` continues at the last precondition of the successful attempt.

use instrument::Timer;
use protocol::ApiKey;
use protocol::run_time::Time;
use runtime::cause::Cause;

use crate::heap::Origin;
use crate::ids::{FaultId, HostId};
use crate::tape::Tape;

/// An event of the world with its cause. Observations are not among these; they name one as their cause.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CausedEvent {
    pub id: Cause,
    pub at: Time,
    /// When the message left, the timer was set, or the disk got its operation.
    pub since: Time,
    /// The event that made its host do so.
    pub cause: Cause,
    pub what: Occurrence,
}

impl CausedEvent {
    /// The host whose code it wakes.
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

/// What kind of thing has come to its end in an event.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Occurrence {
    /// Data, a part of a handshake, a window update or an RST arrives or is lost. `api` is that of the last message in
    /// data that arrive.
    Segment {
        way: Way,
        api: Option<ApiKey>,
    },
    /// TCP sends again what was not acknowledged.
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

/// A timer that has run out, as the code that set it has reported.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EndedTimer {
    pub timer: Timer,
    pub host: HostId,
    /// The event that woke the code.
    pub event: Cause,
    /// When it began, in true time.
    pub began: Time,
    /// The node whose silence it measured.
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
    /// It has made it late.
    Delays,
    /// It has lost it by chance, as it does with some.
    Loses,
    /// It has lost it, refused it, or held it, as it does with all of that kind while it lasts.
    Blocks,
}

/// A time in which a task of a host waited for a core, or worked on one. Only those of a millisecond are kept.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CoreTime {
    pub host: HostId,
    pub from: Time,
    pub until: Time,
}

/// A task of a busy host ran at this instant because of another event than the host's last one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LatePoll {
    pub host: HostId,
    pub at: Time,
    pub cause: Cause,
}

/// The label and the time of a fault.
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
    /// In the order in which they became known: waits at their end, work at its beginning.
    pub core_times: Vec<CoreTime>,
    /// By [`FaultId`].
    pub faults: Vec<FaultTime>,
}

/// The causes so far.
pub(crate) struct CauseLog {
    pub events: Tape<CausedEvent>,
    pub timers: Tape<EndedTimer>,
    pub effects: Tape<FaultEffect>,
    pub core_times: Tape<CoreTime>,
    pub late_polls: Tape<LatePoll>,
    /// By host: the last event that it has received.
    pub last_events: Vec<Cause>,
    /// The event that the world has taken from its list and has not numbered yet.
    pub due: Option<(Origin, Occurrence)>,
}
