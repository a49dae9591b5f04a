//! A part of a process, whose tasks can be paused and ended together, as those of a simulated host can.

use std::future::Future;
use std::pin::Pin;

use tokio::sync::watch;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    Running,
    Paused,
    Ended,
}

/// Pauses the tasks of a part. They end when it is dropped.
#[derive(Debug)]
pub struct Part(watch::Sender<State>);

/// What the tasks of a part see of it.
#[derive(Clone)]
pub(super) struct Guard(watch::Receiver<State>);

impl Part {
    pub(super) fn new() -> (Self, Guard) {
        let (sender, receiver) = watch::channel(State::Running);
        (Self(sender), Guard(receiver))
    }

    /// Pauses all its tasks, or lets them go on.
    pub fn set_paused(&self, is_paused: bool) {
        self.0.send_replace(if is_paused { State::Paused } else { State::Running });
    }
}

impl Drop for Part {
    fn drop(&mut self) {
        self.0.send_replace(State::Ended);
    }
}

impl Guard {
    /// Polls a task while its part runs.
    pub(super) async fn run(mut self, mut task: Pin<Box<dyn Future<Output = ()> + Send>>) {
        loop {
            let state = *self.0.borrow_and_update();
            if state == State::Ended {
                return;
            }
            tokio::select! {
                biased;
                _ = self.0.changed() => {}
                () = &mut task, if state == State::Running => return,
            }
        }
    }
}
