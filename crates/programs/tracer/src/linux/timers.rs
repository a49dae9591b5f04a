//! The timers that notify a process by a signal or a descriptor.

use std::io;
use std::rc::Rc;
use std::time::Duration;

use collections::SortedMap;
use nix::unistd::Pid;

use crate::linux::descriptor::Stream;
use crate::linux::scheduler::{NEVER, ProcessId};
use crate::linux::sys::raw::{SignalInfo, send_signal};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TimerId {
    /// Of `alarm` and `setitimer`.
    Alarm,
    Posix(i32),
    Descriptor(i32),
}

pub enum Notification {
    None,
    Signal {
        pid: Pid,
        tid: Option<Pid>,
        info: SignalInfo,
    },
    /// The eventfd that stands in for a timerfd.
    Counter(Rc<Stream>),
}

pub struct Timer {
    pub due: Duration,
    /// Zero if it expires once.
    pub interval: Duration,
    pub notification: Notification,
}

impl Timer {
    pub(crate) const fn disarmed(notification: Notification) -> Self {
        Self { due: NEVER, interval: Duration::ZERO, notification }
    }
}

#[derive(Default)]
pub struct Timers(pub SortedMap<(ProcessId, TimerId), Timer>);

impl Timers {
    pub fn next_due(&self) -> Duration {
        self.0.values().map(|timer| timer.due).min().unwrap_or(NEVER)
    }

    /// Notifies the processes whose timers have expired, and returns them.
    pub fn expire(&mut self, now: Duration) -> io::Result<Vec<ProcessId>> {
        let mut notified = Vec::new();
        for ((process, _), timer) in self.0.iter_mut().filter(|(_, timer)| timer.due <= now) {
            let mut expirations = 1;
            if timer.interval.is_zero() {
                timer.due = NEVER;
            } else {
                expirations += ((now - timer.due).as_nanos() / timer.interval.as_nanos()) as u32;
                timer.due = timer.due.saturating_add(timer.interval.saturating_mul(expirations));
            }

            match &timer.notification {
                Notification::None => continue,
                // The thread may have ended, or its queue may be full. The kernel drops the signal in both cases too.
                Notification::Signal { pid, tid, info } => _ = send_signal(*pid, *tid, *info),
                Notification::Counter(stream) => {
                    rustix::io::write(&stream.copy, &u64::from(expirations).to_ne_bytes())?;
                }
            }
            notified.push(*process);
        }
        Ok(notified)
    }
}
