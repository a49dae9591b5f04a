//! A process that has closed a listener in order to stop comes to its end.

use std::time::Duration;

use crate::checks::background::backlog::Worker;
use crate::model::metadata::settings::Settings;

check::rules! {
    /// Deadline: `broker.session.timeout.ms` plus 7 s after the process closes a listener.
    STOP = "work-done/stop", "a node began to shut down but did not exit in time";
}

/// How long a leader of the quorum looks for a successor, and the listeners wait for their last responses.
const LAST_STEPS: Duration = Duration::from_secs(7);

/// A controller also waits up to a session for the brokers that stop with it.
pub fn stop(worker: &Worker<'_>, settings: Settings<'_>) {
    let period = settings.time("broker.session.timeout.ms", 9_000) + LAST_STEPS;
    worker.must_finish(period, STOP, format_args!("the process closed a listener and is still running"));
}
