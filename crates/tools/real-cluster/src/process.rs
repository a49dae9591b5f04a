//! The process of a node on this machine, with all that it has started.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use local_machine::machine;
use rustix::process::{Pid, Signal, kill_process_group};

/// It has a process group of its own, so it does not get the terminal's Ctrl-C, and signals reach a broker behind a
/// script. It is killed when it is dropped.
pub struct Process {
    child: Child,
    /// It kills the group when its standard input ends, as that does if this process is killed.
    guard: Option<Child>,
}

impl Process {
    /// Starts a program that ends by itself with its standard input. The kernel wakes its group if that is paused when
    /// this process dies.
    pub fn start(command: &mut Command) -> io::Result<Self> {
        Ok(Self { child: command.process_group(0).stdin(Stdio::piped()).spawn()?, guard: None })
    }

    /// Starts any program.
    pub(crate) fn start_guarded(command: &mut Command) -> io::Result<Self> {
        let mut process = Self::start(command)?;
        let mut guard = Command::new("sh");
        guard.args(["-c", &format!("read -r _; kill -s KILL -- -{}", process.child.id())]);
        guard.process_group(0).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        process.guard = Some(guard.spawn()?);
        Ok(process)
    }

    pub fn cpu_time(&self) -> Duration {
        if self.guard.is_none() {
            return Duration::from_nanos(machine::cpu_ns_of(self.child.id()));
        }
        machine::members_of_group(self.child.id()).into_iter().filter_map(machine::cpu_of).sum()
    }

    /// How long its threads have waited for a core.
    pub(crate) fn wait_time(&self) -> Duration {
        Duration::from_nanos(machine::members_of_group(self.child.id()).into_iter().map(machine::wait_ns_of).sum())
    }

    pub fn signal(&self, signal: Signal) {
        // A process that has ended is found by `status`.
        _ = kill_process_group(Pid::from_child(&self.child), signal);
    }

    /// How it has ended, once nothing of its group runs.
    pub fn status(&mut self) -> Option<ExitStatus> {
        let status = self.child.try_wait().ok()??;
        (self.guard.is_none() || machine::members_of_group(self.child.id()).is_empty()).then_some(status)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The id of a group without members may be given out again.
        if self.status().is_none() {
            self.signal(Signal::KILL);
        }
        drop(self.child.wait());
        if let Some(guard) = &mut self.guard {
            drop(guard.kill().and_then(|()| guard.wait()));
        }
    }
}
