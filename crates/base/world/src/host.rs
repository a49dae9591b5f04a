//! A host and the process that runs on it.

use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::task::Waker;

use collections::SortedMap;

use crate::clock::{ClockSetting, HostClock};
use crate::disk::device::Device;
use crate::disk::event::ReadyCompletion;
use crate::executor::Node;
use crate::fault::process::CrashPoint;
use crate::net::ports::HostNet;

/// How to end a process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stop {
    /// The process exits by itself or after a graceful shutdown. Its sockets close, and the page cache stays.
    Exit,
    /// The process is killed with SIGKILL. The effect is that of [`Stop::Exit`]; only the reports differ.
    Kill,
    /// The machine disappears from the network without closing its connections. Its disks keep what was written.
    Lost,
}

/// How a process ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum End {
    /// It returned.
    Exited,
    /// It was killed.
    Killed,
    /// Its machine disappeared or lost power.
    Lost,
    /// One of its tasks panicked.
    Panicked {
        /// The task's name.
        task: &'static str,
        /// The panic's message and its place in the code.
        message: String,
    },
}

pub(crate) struct HostState {
    pub name: Arc<str>,
    /// Whether the machine is on the network.
    pub up: bool,
    /// The number of processes that were started here.
    pub starts: u32,
    pub process: Option<RunningProcess>,
    pub last_end: Option<End>,
    pub end_waiters: Vec<Waker>,
    pub clock: Arc<HostClock>,
    /// The clock setting without the effects of faults.
    pub clock_setting: ClockSetting,
    pub net: HostNet,
    pub devices: SortedMap<Arc<str>, Device>,
    /// The number of pauses that are in effect.
    pub paused: u32,
    /// The `crash_at` faults that are waiting for a process on this host.
    pub crash_points: Vec<CrashPoint>,
    /// The disk completions that are waiting for the paused process to resume.
    pub parked: Vec<ReadyCompletion>,
}

pub(crate) struct RunningProcess {
    /// The start number: 1 for the first process on its host, 2 for the second, and so on.
    pub start: u32,
    pub node: Arc<Node>,
    pub alive: Arc<AtomicBool>,
    /// Whether [`HostState::crash_points`] has any entries.
    pub armed: Arc<AtomicBool>,
}

/// The error that every operation returns after the process has ended.
pub(crate) fn process_ended_error() -> io::Error {
    io::Error::new(io::ErrorKind::NotConnected, "the process has ended")
}
