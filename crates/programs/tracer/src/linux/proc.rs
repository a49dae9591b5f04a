//! What `/proc` says about a traced thread.

use std::fs;
use std::time::Duration;

use nix::unistd::Pid;

/// The unit of CPU times in `/proc`, on every x86-64 kernel.
const TICK: Duration = Duration::from_millis(10);

/// Sets of signals have one bit for each signal.
pub const fn signal_bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

#[derive(Default)]
pub struct Signals {
    pub pending: u64,
    pub blocked: u64,
    /// Those that run a handler or end the process.
    pub effective: u64,
}

impl Signals {
    /// A thread that is gone has none.
    pub fn of(tid: Pid) -> Self {
        let status = fs::read(format!("/proc/{tid}/status")).unwrap_or_default();
        let status = String::from_utf8_lossy(&status);
        let set = |name: &str| {
            let digits = status.lines().find_map(|line| line.strip_prefix(name));
            digits.and_then(|digits| u64::from_str_radix(digits.trim(), 16).ok()).unwrap_or(0)
        };

        let harmless: u64 = [libc::SIGCHLD, libc::SIGURG, libc::SIGWINCH, libc::SIGCONT].map(signal_bit).iter().sum();
        let stopping: u64 = [libc::SIGSTOP, libc::SIGTSTP, libc::SIGTTIN, libc::SIGTTOU].map(signal_bit).iter().sum();
        Self {
            pending: set("SigPnd:") | set("ShdPnd:"),
            blocked: set("SigBlk:"),
            effective: set("SigCgt:") | !(harmless | stopping | set("SigIgn:")),
        }
    }
}

pub struct Activity {
    pub is_sleeping: bool,
    pub is_zombie: bool,
    pub cpu_time: Duration,
}

impl Activity {
    pub fn of(tid: Pid) -> Option<Self> {
        let stat = fs::read(format!("/proc/{tid}/task/{tid}/stat")).ok()?;
        let stat = String::from_utf8_lossy(&stat);
        // The name of the thread comes first, in parentheses, and may contain anything.
        let fields = Vec::from_iter(stat.rsplit_once(") ")?.1.split(' '));
        let ticks = |index: usize| fields.get(index)?.parse::<u32>().ok();
        Some(Self {
            is_sleeping: fields[0] == "S",
            is_zombie: fields[0] == "Z",
            cpu_time: TICK * (ticks(11)? + ticks(12)?),
        })
    }
}

pub fn is_thread_of(pid: Pid, tid: Pid) -> bool {
    fs::exists(format!("/proc/{pid}/task/{tid}")).unwrap_or(false)
}

pub fn open_descriptors(tid: Pid) -> Vec<i32> {
    let entries = fs::read_dir(format!("/proc/{tid}/fd")).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
}

/// What identifies an eventfd among all descriptors of the computer. `None` if the descriptor is something else.
pub fn counter_id(tid: Pid, fd: i32) -> Option<u32> {
    let info = fs::read_to_string(format!("/proc/{tid}/fdinfo/{fd}")).ok()?;
    info.lines().find_map(|line| line.strip_prefix("eventfd-id:")?.trim().parse().ok())
}
