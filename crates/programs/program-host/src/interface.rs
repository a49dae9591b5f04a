//! What passes between a world and the things outside it.
//!
//! `host` is the name of an instance's host, `server` that of a broker's. `start` counts the processes of an instance.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use collections::SortedSet;
use protocol::Bytes;
use runtime::Env;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use tokio::sync::Notify;
use world::{PortState, Time};

use crate::response::Response;

/// The sockets, processes and clock outside a world; or a record of them.
pub trait Outside {
    /// The date, in ms since 1970.
    fn date_ms(&mut self) -> i64;

    /// Waits until the world's next event is due, and returns `None`; or returns an input that comes sooner, at a time
    /// from `now` on and before `next`. The first call ties the world's time to the clock outside.
    fn wait(&mut self, now: Time, next: Option<Time>) -> Option<(Time, Input)>;

    fn put(&mut self, output: Output);
}

/// What comes into the world.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Input {
    /// An instance has connected to its port for a broker. No two connections have the same number.
    Connected { connection: u64, host: String, server: String },
    /// The instance has sent these.
    Bytes {
        connection: u64,
        #[serde(serialize_with = "write_bytes", deserialize_with = "read_bytes")]
        bytes: Bytes,
    },
    /// The instance has closed the connection.
    Closed { connection: u64 },
    /// A line of its output that claims something.
    Line { host: String, start: u32, text: String },
    /// The process has ended. `last_lines` is the end of its output.
    Exited { host: String, start: u32, exit: Exit, last_lines: String },
    /// A request to the control port.
    Command { id: u64, text: String },
    /// The world is so far behind the wall clock.
    Behind { ns: u64 },
    /// The run is to end at once.
    Interrupted { why: String },
    /// An HTTP request to or from an instance has succeeded. `text` is its body, or its URL path if it has no body.
    Http { host: String, direction: Direction, text: String },
    /// A supporting program accepts connections.
    Listening { host: String },
    /// The present [`DependencyFault`] of an instance has had its first effect.
    Disturbed { host: String },
    /// A thread of an instance has run for a long time without waiting or writing.
    Busy { host: String },
    /// The endpoint refuses the record of this call for good. `text` is as in [`Input::Http`].
    RecordRefused { host: String, text: String },
    /// The endpoint could not read a call, and has responded with this status.
    CallUnreadable { host: String, status: String },
}

/// How the things that an instance uses beside Kafka fail: the HTTP endpoint, supporting programs and files.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DependencyFault {
    /// The endpoint responds with 503.
    Errors,
    /// Open and new connections are reset.
    Resets,
    /// Connections stay open, and carry nothing.
    Stalls,
    /// Each request is delayed by [`DependencyFault::DELAY`].
    Slow,
    /// The endpoint responds with 400 to the next effect, and to all later calls for the same record.
    RefusesRecord,
    /// A write to a file comes late, as if the program had computed before it. This needs simulated time.
    SlowFiles,
}

impl DependencyFault {
    /// Shorter than usual client timeouts, but the 500 records of a default poll take longer than five minutes.
    pub const DELAY: Duration = Duration::from_millis(700);
}

/// Whether something outside Kafka enters or leaves a program.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Direction {
    Input,
    Effect,
}

fn write_bytes<S: Serializer>(bytes: &Bytes, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_bytes(bytes)
}

fn read_bytes<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Bytes, D::Error> {
    <&[u8]>::deserialize(deserializer).map(Bytes::copy_from_slice)
}

/// How a process has ended.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Exit {
    Code(i32),
    Signal(i32),
    /// It could not be started, for this reason.
    NotStarted(String),
}

impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Code(code) => write!(f, "exited with code {code}"),
            Self::Signal(signal) => write!(f, "was ended by signal {signal}"),
            Self::NotStarted(why) => write!(f, "could not be started: {why}"),
        }
    }
}

/// What leaves the world.
#[derive(Debug)]
pub enum Output {
    /// The port of an instance for a broker is in this state from now on. It is opened when it is first named.
    Port {
        host: String,
        server: String,
        state: PortState,
    },
    /// The host of an instance has started. A process that is a part of the world runs on `env`, past the relay, and
    /// notifies `requested` of its first request.
    Booted {
        host: String,
        env: Env,
        requested: Arc<Notify>,
    },
    /// Start the process of an instance.
    Start {
        host: String,
        start: u32,
    },
    /// Signal that process and its children. An instance without a command answers with [`Input::Exited`].
    Signal {
        host: String,
        start: u32,
        signal: Signal,
    },
    Response {
        connection: u64,
        response: Response,
    },
    /// The relay has taken so many more bytes of the connection, so more may be read.
    Taken {
        connection: u64,
        bytes: usize,
    },
    /// Close the connection after all responses, or with `reset` at once.
    Close {
        connection: u64,
        reset: bool,
    },
    /// From now on exactly these hosts have certificates that have expired.
    Expired {
        hosts: SortedSet<String>,
    },
    /// Processes that start from now on get this environment variable.
    Variable {
        name: &'static str,
        value: String,
    },
    /// From now on the dependencies of an instance have this fault, or none.
    Dependencies {
        host: String,
        fault: Option<DependencyFault>,
    },
    /// The answer to a command, or a part of it.
    Reply {
        id: u64,
        text: String,
        is_last: bool,
    },
}

/// SIGTERM, SIGKILL, SIGSTOP and SIGCONT.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Signal {
    Terminate,
    Kill,
    Pause,
    Resume,
}
