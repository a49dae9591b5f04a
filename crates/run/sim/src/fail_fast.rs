//! `fail_fast`: stops a run at the first crash, or at the first event that violates a guarantee.
//!
//! Until then the run has the events that it has without the key. Ctrl-C stops a run in the same way, and so does the
//! time at which a partial replay ends.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;

use futures_util::future::{Either, select};
use protocol::run_time::Time;
use report::is_wanted;
use scenario::Scenario;
use tokio::sync::Notify;

use crate::watch::Watch;

#[derive(Clone)]
pub(super) struct FailFast {
    /// The names of the checks whose violation fails the run. `None` if the scenario does not stop early.
    checks: Option<Vec<&'static str>>,
    failed: Arc<Notify>,
    is_interrupted: Option<fn() -> bool>,
    stop_after: Option<Time>,
}

impl FailFast {
    pub fn new(scenario: &Scenario, is_interrupted: Option<fn() -> bool>, stop_after: Option<Time>) -> Self {
        let counts = |slug: &str| is_wanted(&scenario.expect.safety, slug) && !scenario.allows(slug);
        let checks = history_checks::NAMES.iter().map(|(_, slug)| *slug).filter(|slug| counts(slug));
        Self {
            checks: scenario.fail_fast.then(|| checks.collect()),
            failed: Arc::default(),
            is_interrupted,
            stop_after,
        }
    }

    pub fn is_interrupted(&self) -> bool {
        self.is_interrupted.is_some_and(|is_interrupted| is_interrupted())
    }

    /// This is called after each event.
    pub fn examine(&self, watch: &mut Watch, now: Time) {
        if self.is_interrupted() || self.stop_after.is_some_and(|stop| stop < now) {
            self.failed.notify_one();
        }
        let Some(checks) = &self.checks else { return };
        let violations = watch.auditor.as_mut().map(cluster_checks::Auditor::violations).unwrap_or_default();
        if !watch.processes.crashes.is_empty() || violations.iter().any(|(check, _)| checks.contains(&check.slug)) {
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
