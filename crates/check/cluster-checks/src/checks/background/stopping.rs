//! A process that has closed a listener in order to shut down must exit in time.

use std::time::Duration;

use crate::checks::background::backlog::Worker;
use crate::model::metadata::settings::Settings;

history_checks::rules! {
    /// Deadline: `broker.session.timeout.ms` plus 7 s after the process closes a listener.
    STOP = "work-done/stop", "a node began to shut down but did not exit in time";
}

/// The time in which a quorum leader hands over to a successor, and the listeners send their last responses.
const SHUTDOWN_STEPS_TIME: Duration = Duration::from_secs(7);

/// The deadline includes one broker session, because a controller waits that long for brokers that stop along with it.
pub(crate) fn check_process_exits(worker: &Worker<'_>, settings: Settings<'_>) {
    let period = settings.duration("broker.session.timeout.ms", 9_000) + SHUTDOWN_STEPS_TIME;
    worker.must_finish(period, STOP, format_args!("the process closed a listener and is still running"));
}
