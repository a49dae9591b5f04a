//! `fail_fast`: stops a run at the first crash, or at the first event that breaks a promise.
//!
//! Until then the run has the events that it has without the key. Ctrl-C stops a run in the same way.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;

use futures_util::future::{Either, select};
use report::is_wanted;
use scenario::Scenario;
use tokio::sync::Notify;

use crate::watch::Watch;

#[derive(Clone)]
pub(super) struct FailFast {
    /// The indexes of the checkers whose breach fails the run. `None` if the scenario does not stop early.
    checkers: Option<Vec<usize>>,
    failed: Arc<Notify>,
    is_interrupted: Option<fn() -> bool>,
}

impl FailFast {
    pub fn new(scenario: &Scenario, watch: &Watch, is_interrupted: Option<fn() -> bool>) -> Self {
        let counts = |slug: &str| is_wanted(&scenario.expect.safety, slug) && !scenario.allows(slug);
        let checkers = watch.checkers().iter().enumerate().filter(|(_, checker)| counts(checker.slug()));
        Self {
            checkers: scenario.fail_fast.then(|| checkers.map(|(index, _)| index).collect()),
            failed: Arc::default(),
            is_interrupted,
        }
    }

    pub fn is_interrupted(&self) -> bool {
        self.is_interrupted.is_some_and(|is_interrupted| is_interrupted())
    }

    /// This is called after each event.
    pub fn examine(&self, watch: &Watch) {
        if self.is_interrupted() {
            self.failed.notify_one();
        }
        let Some(checkers) = &self.checkers else { return };
        let is_broken = |index: &usize| watch.checkers().get(*index).is_some_and(|it| it.breach().is_some());
        if !watch.processes.crashes.is_empty() || checkers.iter().any(is_broken) {
            self.failed.notify_one();
        }
    }

    /// Does a part of the run. `None` if the run stops first.
    pub async fn unless_failed<T>(&self, part: impl Future<Output = T>) -> Option<T> {
        // A run without a cluster has hardly any events, but its phases wake this task each simulated second.
        let interrupted = poll_fn(|_| if self.is_interrupted() { Poll::Ready(()) } else { Poll::Pending });
        match select(pin!(part), select(pin!(self.failed.notified()), interrupted)).await {
            Either::Left((done, _)) => Some(done),
            Either::Right(_) => None,
        }
    }
}
