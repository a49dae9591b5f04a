//! A process that has closed a listener in order to stop comes to its end.

use std::time::Duration;

use crate::checks::background::backlog::Worker;
use crate::model::metadata::settings::Settings;

check::rules! {
    /// Period: `broker.session.timeout.ms` and 7 s, from when the process has closed a listener.
    STOP = "work-done/stop", "a process that has begun to stop does not end";
}

/// How long a leader of the quorum looks for a successor, and the listeners wait for their last responses.
const LAST_STEPS: Duration = Duration::from_secs(7);

/// A controller also waits up to a session for the brokers that stop with it.
pub fn stop(worker: &Worker<'_>, settings: Settings<'_>) {
    let period = settings.time("broker.session.timeout.ms", 9_000) + LAST_STEPS;
    worker.must_finish(period, STOP, format_args!("it has closed a listener"));
}
