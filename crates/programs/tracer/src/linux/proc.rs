//! What `/proc` says about a traced thread.

use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;
use std::{fs, io};

use nix::unistd::Pid;

use crate::linux::sys::page::{PAGE_SIZE, VDSO_ADDRESS};

/// The unit of CPU times in `/proc`, on every x86-64 kernel.
const TICK: Duration = Duration::from_millis(10);

/// Sets of signals have one bit for each signal.
pub(crate) const fn signal_bit(signal: i32) -> u64 {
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

pub(crate) fn is_thread_of(pid: Pid, tid: Pid) -> bool {
    fs::exists(format!("/proc/{pid}/task/{tid}")).unwrap_or(false)
}

pub(crate) fn open_descriptors(tid: Pid) -> Vec<i32> {
    let entries = fs::read_dir(format!("/proc/{tid}/fd")).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
}

/// What identifies an eventfd among all descriptors of the computer. `None` if the descriptor is something else.
pub(crate) fn counter_id(tid: Pid, fd: i32) -> Option<u32> {
    let info = fs::read_to_string(format!("/proc/{tid}/fdinfo/{fd}")).ok()?;
    info.lines().find_map(|line| line.strip_prefix("eventfd-id:")?.trim().parse().ok())
}

pub struct DescriptorInfo {
    /// Those of `open`.
    pub flags: i32,
    pub position: u64,
}

impl DescriptorInfo {
    pub fn of(tid: Pid, fd: i32) -> io::Result<Self> {
        let info = fs::read_to_string(format!("/proc/{tid}/fdinfo/{fd}"))?;
        let field = |name, radix| {
            let digits = info.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default();
            u64::from_str_radix(digits.trim(), radix).map_err(io::Error::other)
        };
        Ok(Self { flags: field("flags:", 8)? as i32, position: field("pos:", 10)? })
    }
}

/// A range of a process's memory.
pub struct Mapping {
    pub addresses: Range<u64>,
    /// That of `mmap`.
    pub protection: i32,
    /// Its file, or a name in brackets, or nothing.
    pub path: PathBuf,
}

impl Mapping {
    pub fn all_of(tid: Pid) -> io::Result<Vec<Self>> {
        let maps = fs::read(format!("/proc/{tid}/maps"))?;
        Ok(String::from_utf8_lossy(&maps).lines().filter_map(Self::parse).collect())
    }

    /// `None` unless the address is in a file that still has its name.
    pub(crate) fn file_at(tid: Pid, address: u64) -> io::Result<Option<PathBuf>> {
        let mapping = Self::all_of(tid)?.into_iter().find(|mapping| mapping.addresses.contains(&address));
        Ok(mapping.map(|mapping| mapping.path).filter(|path| path.is_absolute() && path.exists()))
    }

    fn parse(line: &str) -> Option<Self> {
        // The offset, the device and the inode come before the path.
        let fields = Vec::from_iter(line.splitn(6, ' '));
        let (start, end) = fields.first()?.split_once('-')?;
        let mut protection = 0;
        for (letter, right) in [('r', libc::PROT_READ), ('w', libc::PROT_WRITE), ('x', libc::PROT_EXEC)] {
            if fields.get(1)?.contains(letter) {
                protection |= right;
            }
        }
        let addresses = u64::from_str_radix(start, 16).ok()?..u64::from_str_radix(end, 16).ok()?;
        Some(Self { addresses, protection, path: fields.get(5).unwrap_or(&"").trim_start().into() })
    }

    /// Whether neither the kernel nor the tracer provides it.
    pub fn is_of_program(&self) -> bool {
        let of_kernel = ["[vdso]", "[vvar]", "[vvar_vclock]", "[vsyscall]"];
        let of_tracer = VDSO_ADDRESS..VDSO_ADDRESS + 2 * PAGE_SIZE;
        !of_kernel.iter().any(|name| self.path.as_os_str() == *name) && !of_tracer.contains(&self.addresses.start)
    }
}
