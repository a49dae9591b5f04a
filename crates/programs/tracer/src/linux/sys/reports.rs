//! Collects the kernel's reports about traced threads.
//!
//! The kernel reports the end of a process's first thread only after all other threads have been collected, and `exec`
//! waits for that too. In these cases the tracer waits for any thread. Otherwise it names the thread, which saves the
//! kernel a walk over hundreds of them.

use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use collections::{SortedMap, SortedSet};
use nix::unistd::Pid;
use rustix::io::Errno;
use rustix::process::{WaitOptions, wait, waitpid};

/// Why a thread has stopped.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stop {
    /// At the start of a system call that the filter lists.
    Call,
    /// At the end of a system call, if the tracer has asked for that.
    Returning,
    /// Before the delivery of this signal.
    Signal(i32),
    /// It has created a thread or a process.
    Cloned,
    /// It has created a process that borrows its memory.
    Vforked,
    /// It has a new program, and is now the first thread of its process.
    Executed,
    Ended(ExitStatus),
}

#[derive(Default)]
pub struct Reports {
    ended: SortedMap<Pid, ExitStatus>,
    /// New threads whose first stop came before their parent's report.
    early: SortedSet<Pid>,
    /// The threads whose reports depend on no other thread.
    independent: SortedSet<Pid>,
}

impl Reports {
    /// Waits for the next stop of the thread that runs.
    pub fn wait_for(&mut self, tid: Pid) -> io::Result<Stop> {
        loop {
            if let Some(status) = self.ended.get(&tid) {
                return Ok(Stop::Ended(*status));
            }
            let only = if self.independent.contains(&tid) { Some(tid) } else { None };
            match self.collect(only, WaitOptions::empty())? {
                Some((stopped, stop)) if stopped == tid || stop == Stop::Executed => return Ok(stop),
                Some((_, Stop::Ended(_))) | None => {}
                Some((stopped, _)) => _ = self.early.insert(stopped),
            }
        }
    }

    /// Waits until a new thread has stopped before its first instruction.
    pub(crate) fn wait_for_start(&mut self, tid: Pid) -> io::Result<()> {
        if !self.early.remove(&tid) {
            self.wait_for(tid)?;
        }
        Ok(())
    }

    /// Waits until a dying thread is gone, and forgets it.
    pub(crate) fn wait_for_end(&mut self, tid: Pid) -> io::Result<ExitStatus> {
        loop {
            if let Some(status) = self.ended.remove(&tid) {
                return Ok(status);
            }
            self.collect(None, WaitOptions::empty())?;
        }
    }

    pub fn forget(&mut self, tid: Pid) {
        self.ended.remove(&tid);
        self.independent.remove(&tid);
    }

    /// Says whether a thread is neither the first one of its process nor about to execute a program.
    pub(crate) fn set_independent(&mut self, tid: Pid, is_independent: bool) {
        if is_independent {
            self.independent.insert(tid);
        } else {
            self.independent.remove(&tid);
        }
    }

    /// Whether a thread has ended. This does not wait.
    pub fn has_ended(&mut self, tid: Pid) -> io::Result<bool> {
        while self.collect(None, WaitOptions::NOHANG)?.is_some() {}
        Ok(self.ended.contains_key(&tid))
    }

    fn collect(&mut self, only: Option<Pid>, options: WaitOptions) -> io::Result<Option<(Pid, Stop)>> {
        // The children of this process's other threads are not ours to collect.
        let ours = WaitOptions::from_bits_retain((libc::__WALL | libc::__WNOTHREAD) as u32);
        let report = match only {
            Some(tid) => waitpid(rustix::process::Pid::from_raw(tid.as_raw()), options | ours),
            None => wait(options | ours),
        };
        let (tid, status) = match report {
            Ok(Some((tid, status))) => (Pid::from_raw(tid.as_raw_pid()), status.as_raw()),
            Ok(None) | Err(Errno::INTR) => return Ok(None),
            Err(Errno::CHILD) if options.contains(WaitOptions::NOHANG) => return Ok(None),
            Err(error) => return Err(error.into()),
        };

        if !libc::WIFSTOPPED(status) {
            let status = ExitStatus::from_raw(status);
            self.ended.insert(tid, status);
            return Ok(Some((tid, Stop::Ended(status))));
        }
        let stop = match status >> 16 {
            libc::PTRACE_EVENT_SECCOMP => Stop::Call,
            libc::PTRACE_EVENT_CLONE | libc::PTRACE_EVENT_FORK => Stop::Cloned,
            libc::PTRACE_EVENT_VFORK => Stop::Vforked,
            libc::PTRACE_EVENT_EXEC => Stop::Executed,
            _ if libc::WSTOPSIG(status) == libc::SIGTRAP | 0x80 => Stop::Returning,
            _ => Stop::Signal(libc::WSTOPSIG(status)),
        };
        Ok(Some((tid, stop)))
    }
}
