//! Stops a thread that keeps its turn, because it computes or sleeps in a call that is not emulated.

use std::io;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use nix::unistd::Pid;

use crate::linux::proc::Activity;
use crate::linux::sys::raw::{SignalInfo, send_signal};

const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// Why the watchdog has sent SIGSTOP.
#[derive(Clone, Copy)]
pub enum Alarm {
    Sleeping,
    Computing,
}

/// One stretch in which a thread runs without stopping.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Stretch {
    pid: Pid,
    tid: Pid,
    number: u64,
    time_slice: Duration,
}

#[derive(Default)]
struct Shared {
    running: Option<Stretch>,
    alarm: Option<Alarm>,
}

pub struct Watchdog {
    shared: Arc<Mutex<Shared>>,
    stretches: u64,
    /// The thread ends when this is dropped.
    _alive: mpsc::Sender<()>,
}

impl Watchdog {
    pub fn start() -> io::Result<Self> {
        let shared = Arc::default();
        let (alive, ended) = mpsc::channel();
        let watched = Arc::clone(&shared);
        std::thread::Builder::new().name("watchdog".to_owned()).spawn(move || watch(&watched, &ended))?;
        Ok(Self { shared, stretches: 0, _alive: alive })
    }

    pub(crate) fn note_resumed(&mut self, pid: Pid, tid: Pid, time_slice: Duration) {
        self.stretches += 1;
        lock(&self.shared).running = Some(Stretch { pid, tid, number: self.stretches, time_slice });
    }

    pub(crate) fn note_stopped(&self) {
        lock(&self.shared).running = None;
    }

    pub(crate) fn take_alarm(&self) -> Option<Alarm> {
        lock(&self.shared).alarm.take()
    }
}

fn lock(shared: &Mutex<Shared>) -> MutexGuard<'_, Shared> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

fn watch(shared: &Mutex<Shared>, ended: &mpsc::Receiver<()>) {
    let mut previous = None;
    let mut first_cpu_time = None;
    let mut was_sleeping = false;

    while ended.recv_timeout(CHECK_INTERVAL) == Err(RecvTimeoutError::Timeout) {
        let running = lock(shared).running;
        if std::mem::replace(&mut previous, running) != running {
            first_cpu_time = None;
            was_sleeping = false;
            continue;
        }
        let Some(stretch) = running else { continue };
        let Some(activity) = Activity::of(stretch.tid) else { continue };

        let computed = activity.cpu_time.saturating_sub(*first_cpu_time.get_or_insert(activity.cpu_time));
        let alarm = if std::mem::replace(&mut was_sleeping, activity.is_sleeping) && activity.is_sleeping {
            Alarm::Sleeping
        } else if computed >= stretch.time_slice {
            Alarm::Computing
        } else {
            continue;
        };

        let mut shared = lock(shared);
        if shared.running == running {
            // A second signal for the same stretch would come without an alarm.
            shared.running = None;
            shared.alarm = Some(alarm);
            // The thread may have just ended.
            _ = send_signal(stretch.pid, Some(stretch.tid), SignalInfo::plain(libc::SIGSTOP));
        }
    }
}
