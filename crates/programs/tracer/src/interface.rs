//! The types that the tracer shares with its caller on every platform.

use std::fmt;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::Duration;

/// A spawned command with all its descendants.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Job(pub(crate) u32);

/// All processes of a job have ended. The status is that of the first one.
#[derive(Clone, Copy, Debug)]
pub struct JobExit {
    pub job: Job,
    pub status: ExitStatus,
}

/// What the caller can do to a job.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Signal {
    /// Sends SIGTERM to its process group.
    Terminate,
    Kill,
    /// Its threads get no more turns.
    Pause,
    Resume,
}

/// The simulated computer of a job. All TCP sockets of such a job are simulated, and it sees neither the statistics of
/// the real computer nor anything else about its files that differs between runs.
#[derive(Clone, Debug)]
pub struct Machine {
    /// Its host name.
    pub name: String,
    pub address: Ipv4Addr,
    /// The first one that matches a path applies.
    pub mounts: Vec<Mount>,
    /// How long `fsync` takes. The real disk is never synchronized.
    pub sync_time: Duration,
    /// The canonical path of a real folder whose changes need the caller's answer. `sync_time` does not apply to it.
    pub disk: Option<PathBuf>,
    pub checkpoint: Option<Checkpoint>,
}

impl Machine {
    pub const fn new(name: String, address: Ipv4Addr) -> Self {
        Self { name, address, mounts: Vec::new(), sync_time: Duration::ZERO, disk: None, checkpoint: None }
    }
}

/// A process opens this path to be saved; see [`Checkpoint`].
pub const CHECKPOINT_PATH: &str = "/proc/self/checkpoint";

/// A file with the memory and the threads of a process, from which any number of processes can continue.
///
/// The process must be written for that. It keeps its signal handlers and the files that it only reads, and finds its
/// other descriptors closed by their peers. It loses its timers, its children and its alternate signal stacks. Its
/// shared mappings become private.
#[derive(Clone, Debug)]
#[expect(clippy::disallowed_types, reason = "real processes need real files")]
pub enum Checkpoint {
    /// A process that opens [`CHECKPOINT_PATH`] is written to this empty file. Its call then fails with ENOENT.
    Save(Arc<std::fs::File>),
    /// A process that executes the saved program continues from that call instead, which opens a file with the new
    /// arguments. Each of them ends with a zero byte. The process keeps its standard descriptors and its directory.
    Resume(Arc<std::fs::File>),
}

/// Shows a real file or folder under a path that is the same in every run. Programs hash their paths, so another path
/// gives another run.
#[derive(Clone, Debug)]
pub struct Mount {
    pub shown: PathBuf,
    pub real: PathBuf,
}

impl Mount {
    pub fn new(shown: impl Into<PathBuf>, real: impl Into<PathBuf>) -> Self {
        Self { shown: shown.into(), real: real.into() }
    }
}

/// How the clocks of a job differ from the tracer's.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ClockError {
    /// How far the date is ahead now.
    pub date_ahead_ns: i64,
    /// How much faster both clocks run, in parts per million.
    pub drift_ppm: i64,
    pub is_date_frozen: bool,
}

/// An influence that the seed does not control. A run with a leak may not be repeatable.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Leak {
    /// The address of a peer that is not traced.
    Peer(String),
    IncomingConnection,
    /// The number of a system call that is not emulated.
    BlockedInKernel(i64),
    Preempted,
    /// The name of a feature that is not emulated.
    Unsupported(&'static str),
    KilledFromOutside,
}

impl fmt::Display for Leak {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Peer(address) => {
                write!(f, "the program contacted {}, outside the simulation", address.escape_debug())
            }
            Self::IncomingConnection => f.write_str("the program accepted a connection from outside the simulation"),
            Self::BlockedInKernel(number) => write!(f, "a thread blocked in system call {number}"),
            Self::Preempted => f.write_str("a thread computed for so long that it was preempted"),
            Self::Unsupported(feature) => write!(f, "the program used {feature}, which is not simulated"),
            Self::KilledFromOutside => f.write_str("a process was killed from outside the simulation"),
        }
    }
}
