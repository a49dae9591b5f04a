//! Signals that ask the process to stop: SIGTERM, SIGINT, and SIGHUP, which a closing terminal sends.

use std::io;

#[cfg(unix)]
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Receives every SIGTERM, SIGINT and SIGHUP from the moment it is made; they no longer end the process by themselves.
/// If SIGHUP is ignored, as under nohup, it stays ignored.
#[derive(Debug)]
pub struct StopSignals {
    #[cfg(unix)]
    terminate: Signal,
    #[cfg(unix)]
    interrupt: Signal,
    #[cfg(unix)]
    hangup: Option<Signal>,
}

#[cfg(unix)]
impl StopSignals {
    /// Begins to receive signals. Must be called inside a tokio runtime.
    pub fn new() -> io::Result<Self> {
        let hangup = if ignores_hangup() { None } else { Some(signal(SignalKind::hangup())?) };
        Ok(Self { terminate: signal(SignalKind::terminate())?, interrupt: signal(SignalKind::interrupt())?, hangup })
    }

    /// Waits for the next signal and returns its name.
    pub async fn next(&mut self) -> &'static str {
        tokio::select! {
            biased;
            _ = self.terminate.recv() => "SIGTERM",
            _ = self.interrupt.recv() => "SIGINT",
            _ = hung_up(&mut self.hangup) => "SIGHUP",
        }
    }
}

#[cfg(unix)]
async fn hung_up(signal: &mut Option<Signal>) {
    match signal {
        Some(signal) => drop(signal.recv().await),
        None => std::future::pending().await,
    }
}

/// Whether the process was started with SIGHUP ignored.
#[cfg(target_os = "linux")]
#[expect(clippy::disallowed_methods, reason = "asks the kernel, not a disk")]
fn ignores_hangup() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    mask.is_some_and(|mask| mask >> (SignalKind::hangup().as_raw_value() - 1) & 1 == 1)
}

/// Whether the process was started with SIGHUP ignored. There is no safe way to ask, but nohup leaves the process no
/// terminal.
#[cfg(all(unix, not(target_os = "linux")))]
fn ignores_hangup() -> bool {
    use std::io::IsTerminal as _;
    !(std::io::stdin().is_terminal() || std::io::stdout().is_terminal() || std::io::stderr().is_terminal())
}

#[cfg(not(unix))]
impl StopSignals {
    /// Begins to receive signals.
    pub fn new() -> io::Result<Self> {
        Ok(Self {})
    }

    /// Waits for the next Ctrl-C.
    pub async fn next(&mut self) -> &'static str {
        match tokio::signal::ctrl_c().await {
            Ok(()) => "Ctrl-C",
            Err(_) => std::future::pending().await,
        }
    }
}

/// Asks another process to end, by SIGTERM, or by SIGKILL if it must end at once.
#[cfg(unix)]
pub fn ask_to_end(process: u32, at_once: bool) -> io::Result<()> {
    use rustix::process::{Pid, Signal, kill_process};
    let process = i32::try_from(process).ok().and_then(Pid::from_raw).ok_or(io::ErrorKind::InvalidInput)?;
    Ok(kill_process(process, if at_once { Signal::KILL } else { Signal::TERM })?)
}

/// Asks another process to end.
#[cfg(not(unix))]
pub fn ask_to_end(_: u32, _: bool) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}
