//! A part of a process, whose tasks can be paused and ended together, as those of a simulated host can.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex};

use tokio::sync::Notify;

use crate::sync::lock;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    Running,
    Paused,
    Ended,
}

/// Pauses the tasks of a part. They end when it is dropped.
#[derive(Debug)]
pub struct Part(Guard);

/// What the tasks of a part see of it: its state, and that it has changed.
#[derive(Clone, Debug)]
pub(super) struct Guard(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    state: Mutex<State>,
    changed: Notify,
}

impl Part {
    pub(super) fn new() -> (Self, Guard) {
        let guard = Guard(Arc::new(Shared { state: Mutex::new(State::Running), changed: Notify::new() }));
        (Self(guard.clone()), guard)
    }

    /// Pauses all its tasks, or lets them go on.
    pub fn set_paused(&self, is_paused: bool) {
        self.set(if is_paused { State::Paused } else { State::Running });
    }

    fn set(&self, new: State) {
        let Self(Guard(shared)) = self;
        *lock(&shared.state) = new;
        shared.changed.notify_waiters();
    }
}

impl Drop for Part {
    fn drop(&mut self) {
        self.set(State::Ended);
    }
}

impl Guard {
    /// Polls a task while its part runs.
    pub(super) async fn run(self, mut task: Pin<Box<dyn Future<Output = ()> + Send>>) {
        let Shared { state, changed } = &*self.0;
        loop {
            // It hears of every change from here on.
            let changed = changed.notified();
            let state = *lock(state);
            if state == State::Ended {
                return;
            }
            tokio::select! {
                biased;
                () = changed => {}
                () = &mut task, if state == State::Running => return,
            }
        }
    }
}
