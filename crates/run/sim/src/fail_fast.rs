//! `fail_fast`: stops a run at the first crash, or at the first event that breaks a promise.
//!
//! Until then the run has the events that it has without the key.

use std::pin::pin;
use std::sync::Arc;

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
}

impl FailFast {
    pub fn new(scenario: &Scenario, watch: &Watch) -> Self {
        let counts = |slug: &str| is_wanted(&scenario.expect.safety, slug) && !scenario.allows(slug);
        let checkers = watch.checkers().iter().enumerate().filter(|(_, checker)| counts(checker.slug()));
        Self {
            checkers: scenario.fail_fast.then(|| checkers.map(|(index, _)| index).collect()),
            failed: Arc::default(),
        }
    }

    /// This is called after each event.
    pub fn examine(&self, watch: &Watch) {
        let Some(checkers) = &self.checkers else { return };
        let is_broken = |index: &usize| watch.checkers().get(*index).is_some_and(|it| it.breach().is_some());
        if !watch.processes.crashes.is_empty() || checkers.iter().any(is_broken) {
            self.failed.notify_one();
        }
    }

    /// Does a part of the run. `None` if the run stops first.
    pub async fn unless_failed<T>(&self, part: impl Future<Output = T>) -> Option<T> {
        match select(pin!(part), pin!(self.failed.notified())).await {
            Either::Left((done, _)) => Some(done),
            Either::Right(_) => None,
        }
    }
}
