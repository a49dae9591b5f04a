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
    /// The process returns by itself or after a graceful stop. Its sockets close, and the page cache stays.
    Exit,
    /// The process is killed by SIGKILL. The machine is affected as by [`Stop::Exit`], and only reports differ.
    Kill,
    /// The machine disappears from the network without a sign. Its disks keep what was written.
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
    /// The clocks without the effect of faults.
    pub clock_setting: ClockSetting,
    pub net: HostNet,
    pub devices: SortedMap<Arc<str>, Device>,
    pub paused: u32,
    /// The effects at which a process of this host is to end.
    pub crash_points: Vec<CrashPoint>,
    /// Completions that wait while the process is paused.
    pub parked: Vec<ReadyCompletion>,
}

pub(crate) struct RunningProcess {
    pub start: u32,
    pub node: Arc<Node>,
    pub alive: Arc<AtomicBool>,
    /// Whether [`HostState::crash_points`] has any entries.
    pub armed: Arc<AtomicBool>,
}

/// The error of every operation after the process has ended.
pub(crate) fn dead() -> io::Error {
    io::Error::new(io::ErrorKind::NotConnected, "the process has ended")
}
