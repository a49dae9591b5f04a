//! The parent of an instance's process. It passes signals on, and sees to it that nothing of the instance stays behind,
//! even if `simctl` is killed.
//!
//! Its standard input is a socket to `simctl`. Each byte on it is the number of a signal, and its end means SIGKILL. At
//! its own end the supervisor writes there how the process ended, as JSON.

use std::ffi::OsString;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use program_host::Exit;
use rustix::process::{Pid, Signal, WaitOptions, kill_process, kill_process_group, test_kill_process_group, wait};

/// The first argument that makes this program a supervisor. The command follows.
pub const ARGUMENT: &str = "--keep-process";
/// Its name in the list of processes, so that `pkill -9 simctl` does not hit it.
pub const NAME: &str = "wavetank-keeper";
/// If this variable is set, the supervisor's standard error is a pipe from which the command reads its input.
pub(crate) const HAS_INPUT: &str = "WAVETANK_KEEPER_INPUT";
const KILLED: Exit = Exit::Signal(Signal::KILL.as_raw());

/// A supervisor as `simctl` sees it. Dropping it kills its processes.
pub(crate) struct Supervisor {
    child: Child,
    socket: UnixStream,
}

/// The command that runs another command under a supervisor.
pub(crate) fn command(words: &[OsString]) -> io::Result<Command> {
    let mut command = Command::new(std::env::current_exe()?);
    // Ctrl-C is for `simctl`, which then stops the programs.
    command.arg0(NAME).arg(ARGUMENT).args(words).process_group(0);
    Ok(command)
}

impl Supervisor {
    pub fn spawn(command: &mut Command) -> io::Result<Self> {
        let (socket, theirs) = UnixStream::pair()?;
        Ok(Self { child: command.stdin(OwnedFd::from(theirs)).spawn()?, socket })
    }

    pub fn signal(&mut self, signal: program_host::Signal) {
        let signal = match signal {
            program_host::Signal::Terminate => Signal::TERM,
            program_host::Signal::Pause => Signal::STOP,
            program_host::Signal::Resume => Signal::CONT,
            program_host::Signal::Kill => Signal::KILL,
        };
        // If the supervisor has ended, its report is on the way.
        drop(self.socket.write_all(&[signal.as_raw() as u8]));
    }

    /// Call this once the socket is readable.
    pub fn wait(&mut self) -> Exit {
        // The supervisor closes its socket right after its report, or resets it if a signal was left unread.
        let mut report = Vec::new();
        drop(self.socket.read_to_end(&mut report));
        drop(self.child.wait());
        // Without a report, the supervisor itself was killed.
        serde_json::from_slice(&report).unwrap_or(KILLED)
    }
}

impl AsFd for Supervisor {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        self.signal(program_host::Signal::Kill);
        drop(self.child.wait());
    }
}

/// Runs a command until it and all its descendants have ended.
pub fn supervise(command: &[OsString]) -> io::Result<()> {
    let mut socket = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    let exit = run(command, socket.try_clone()?).unwrap_or_else(|error| Exit::NotStarted(error.to_string()));
    socket.write_all(&serde_json::to_vec(&exit)?)
}

fn run(command: &[OsString], socket: UnixStream) -> io::Result<Exit> {
    #[cfg(target_os = "linux")]
    {
        rustix::thread::set_name(&std::ffi::CString::new(NAME)?)?;
        rustix::process::set_child_subreaper(Some(rustix::process::getpid()))?;
    }
    let (program, arguments) = command.split_first().ok_or(io::ErrorKind::InvalidInput)?;
    let mut command = Command::new(program);
    command.args(arguments).stdin(Stdio::null()).process_group(0);
    if std::env::var_os(HAS_INPUT).is_some() {
        command.env_remove(HAS_INPUT).stdin(io::stderr().as_fd().try_clone_to_owned()?).stderr(io::stdout());
    }
    let child = Pid::from_child(&command.spawn()?);
    // After SIGTERM the children of a shell may need longer than the shell.
    let is_stopping = Arc::new(AtomicBool::new(false));
    std::thread::Builder::new().spawn({
        let is_stopping = Arc::clone(&is_stopping);
        move || pass_signals(&socket, child, &is_stopping)
    })?;
    let mut report = None;
    loop {
        match wait(WaitOptions::empty()) {
            Ok(Some((pid, status))) if pid == child => {
                report = status.terminating_signal().map(Exit::Signal).or(status.exit_status().map(Exit::Code));
            }
            Ok(_) | Err(rustix::io::Errno::INTR) => {}
            Err(_) => return Ok(report.unwrap_or(KILLED)),
        }
        // Those that have left the group got no SIGTERM, so nobody waits for them.
        if report.is_some() && (!is_stopping.load(Relaxed) || test_kill_process_group(child).is_err()) {
            kill_all(child);
        }
    }
}

fn pass_signals(mut socket: &UnixStream, group: Pid, is_stopping: &AtomicBool) {
    let mut byte = [0];
    while socket.read_exact(&mut byte).is_ok()
        && let Some(signal) = Signal::from_named_raw(byte[0].into()).filter(|signal| *signal != Signal::KILL)
    {
        is_stopping.fetch_or(signal == Signal::TERM, Relaxed);
        // The group may have ended.
        kill_process_group(group, signal).ok();
    }
    is_stopping.store(false, Relaxed);
    kill_all(group);
}

/// Kills a group, and the processes that have left it and become children of the supervisor.
#[expect(clippy::disallowed_methods, reason = "the kernel's list of processes")]
fn kill_all(group: Pid) {
    kill_process_group(group, Signal::KILL).ok();
    let own = std::process::id().to_string();
    for entry in std::fs::read_dir("/proc").into_iter().flatten().flatten() {
        let Some(pid) = entry.file_name().to_str().and_then(|name| Pid::from_raw(name.parse().ok()?)) else { continue };
        let stat = std::fs::read(entry.path().join("stat")).unwrap_or_default();
        // Behind the name in brackets come the state and the parent.
        let stat = String::from_utf8_lossy(&stat);
        if stat.rsplit_once(") ").and_then(|(_, rest)| rest.split(' ').nth(1)) == Some(&own) {
            kill_process(pid, Signal::KILL).ok();
        }
    }
}
