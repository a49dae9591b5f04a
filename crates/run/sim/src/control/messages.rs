//! The requests to a run, and their responses. Times are the world's, in ns, as in reports.

use serde::{Deserialize, Serialize};

use crate::control::recent::Second;

/// A command. Its JSON is the text of an `Input::Command`; that of the reply is a `Result<Response, Error>`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    Status,
    /// Begins a fault: the keys of a line of `faults` in TOML, without `at`.
    Fault(String),
    /// Looks at the fault with this label.
    Hits(String),
    /// Ends the fault with this label, those of a link, or `all`.
    Heal(String),
    /// `event` is what `on` takes, or a state such as `whole`.
    Wait {
        event: String,
        since: Since,
        timeout_ns: u64,
    },
    /// Adds a client host with ports of its own, unless it is there.
    Client(String),
    /// The events after the one with this number. If there is none, it waits for one, at most for the timeout.
    Events {
        after: u64,
        timeout_ns: u64,
    },
    /// Ends a run that has no end of its own, so that it is healed and checked.
    Verdict,
    Export,
}

/// From when on an event counts for a wait.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Since {
    /// From the request on.
    #[default]
    Now,
    /// From the beginning of the fault with this label on, even if the event is over by now.
    Fault(String),
    /// After the event with this number.
    Event(u64),
}

/// What a request returns.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(untagged)]
pub enum Response {
    Status(Status),
    Fault(Fault),
    Event(Event),
    Events(Vec<Event>),
    Client { host: String },
    Scenario(String),
    Ending,
}

/// Why a command was not carried out.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    pub kind: ErrorKind,
    pub message: String,
}

/// The kinds of [`Error`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ErrorKind {
    /// The request has a mistake.
    Invalid,
    /// No fault has this label.
    Unknown,
    /// It cannot be done now, or not in this run.
    Refused,
    /// The event did not happen in time.
    Timeout,
    /// The phases are over.
    Ended,
}

impl ErrorKind {
    /// An error of this kind.
    pub fn because(self, message: impl Into<String>) -> Error {
        Error { kind: self, message: message.into() }
    }
}

impl Error {
    pub(crate) fn ended() -> Self {
        ErrorKind::Ended.because("the last phase is over, so the run takes no more commands")
    }
}

/// A fault as it is now.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Fault {
    pub label: String,
    pub state: FaultState,
    /// What was done to which hosts: `kill b2 (led 2/6)`.
    pub what: String,
    pub hosts: Vec<String>,
    pub began_ns: Option<u64>,
    pub ended_ns: Option<u64>,
    /// How often it had an effect.
    pub hits: u64,
}

/// How far a fault has come.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum FaultState {
    /// Its time or its event has not come.
    Waiting,
    Active,
    Ended,
}

/// Something that happened in the cluster.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Event {
    /// Events are numbered from 1. A state, like `whole`, has the number of the last event before it.
    pub number: u64,
    pub at_ns: u64,
    /// For `leader_changed` it is the new leader. `world` if it is about no host.
    pub host: String,
    pub text: String,
}

/// The cluster at one moment.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Status {
    pub scenario: String,
    pub at_ns: u64,
    /// The number of the last event.
    pub last_event: u64,
    /// Whether every node serves and every replica is in sync.
    pub whole: bool,
    pub controller: Option<String>,
    pub hosts: Vec<HostStatus>,
    pub partitions: Vec<PartitionStatus>,
    pub groups: Vec<GroupStatus>,
    /// All that are active, and the last others.
    pub faults: Vec<Fault>,
    /// The last minute, the oldest second first.
    pub recent: Vec<Second>,
}

/// A host in a [`Status`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct HostStatus {
    pub name: String,
    /// `broker`, `controller` or `client`.
    pub role: &'static str,
    pub state: HostState,
}

/// What the process of a host does.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum HostState {
    Up,
    /// It runs, but the controller gives it nothing to lead.
    Fenced,
    Paused,
    Down,
}

/// A partition as the controller has committed it last.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct PartitionStatus {
    pub topic: String,
    pub partition: i32,
    pub leader: Option<String>,
    pub leader_epoch: i32,
    pub replicas: Vec<String>,
    pub isr: Vec<String>,
    pub high_watermark: i64,
    /// How many records its replicas have sent to consumers.
    pub fetched: u64,
}

/// A consumer group in a [`Status`].
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct GroupStatus {
    pub name: String,
    /// Kafka's name for it.
    pub state: &'static str,
    pub members: u32,
    pub coordinator: Option<String>,
    /// The offsets between its commits and the high watermarks. `None` before its first commit.
    pub lag: Option<u64>,
}
