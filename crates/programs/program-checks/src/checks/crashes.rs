//! `crashed`: a program's process exited with a failure soon after a Kafka error that it should have retried.

use std::ops::Range;
use std::time::Duration;

use protocol::ErrorCode;
use protocol::run_time::Time;
use scenario::{FaultKind, Life};

use crate::findings::Findings;
use crate::last_requests;
use crate::model::instances::Process;
use crate::model::requests::{Requests, StandingError, is_passing, is_routine};
use crate::view::ProgramView;
use crate::words::{Evidence, duration, last_words, shown};

history_checks::rules! {
    RETRIABLE_ERROR = "crashed/retriable-error",
        "Retry after this error. If the program exits on purpose in order to be restarted, allow `crashed` in \
         [expect].";
}

const SLUG: &str = "crashed";

/// A process must retry for at least this long after an error. It may give up later.
const MIN_RETRY_PERIOD: Duration = Duration::from_secs(10);
/// A fault within this time after a request may have prevented the response. A Fetch usually waits for 500 ms.
const RESPONSE_WINDOW: Duration = Duration::from_millis(600);
/// A process may exit for this long after a dependency began to fail, whatever Kafka did meanwhile.
const DEPENDENCY_WINDOW: Duration = Duration::from_secs(40);

/// A retriable error or a missing response, from which a process did not recover.
struct RetriableProblem {
    since: Time,
    what: String,
}

impl RetriableProblem {
    fn after(error: &StandingError) -> Self {
        Self { since: error.first_at, what: format!("{} for {}", error.code, error.request.api) }
    }
}

pub(crate) fn judge(view: ProgramView<'_>, findings: &mut Findings) {
    let program = view.program();
    if program.subject.life != Life::Service || program.subject.is_guest {
        return;
    }
    let own_requests = view.instances.requests.iter().filter(|(process, _)| process.program == view.index);
    findings.count_checked(SLUG, own_requests.filter(|(_, requests)| requests.had_to_retry).count());
    for (exit, process) in program.exits.iter().zip(&program.exited).filter(|(exit, _)| !exit.is_success) {
        let at = Time(exit.at_ns);
        let Some(requests) = view.instances.requests.get(process) else { continue };
        if view.instances.dependency_failures.iter().any(|failure| (at - DEPENDENCY_WINDOW..=at).contains(failure)) {
            continue;
        }

        let problem = match requests.working_since {
            Some(since) => find_recent_problem(view, requests, since.max(at - MIN_RETRY_PERIOD)..at),
            None => find_problem_at_startup(view, *process, requests, at),
        };
        let Some(RetriableProblem { since, what }) = problem else { continue };
        let claim = format!("{} {} within {} after {what}", exit.host, shown(&exit.how), duration(at - since));
        let mut story = last_requests::of_process(view, *process);
        story.retain(|line| Time(line.at_ns) + RESPONSE_WINDOW >= since);
        story.push(view.by(at, *process, format!("has printed{}", last_words(&exit.last_lines))));
        let evidence = Evidence { claim, count: 1, at: since, story: view.with_incidents(story) };
        findings.report(SLUG, evidence.fix(RETRIABLE_ERROR));
    }
}

/// Finds the problem that ended a process which never got to work.
///
/// A program may exit immediately if it finds no broker, and its first process may fail for its own reasons. So an
/// earlier process of the same instance must have worked, and all errors must be retriable and must have started soon
/// after a fault.
fn find_problem_at_startup(
    view: ProgramView<'_>,
    process: Process,
    requests: &Requests,
    ended_at: Time,
) -> Option<RetriableProblem> {
    let mut earlier = view.instances.requests.range(..process).filter(|(it, _)| it.instance == process.instance);
    let error = requests.errors.iter().max_by_key(|error| error.last_at)?;
    let is_new = |error: &StandingError| {
        is_routine(error.request.api, error.code) && error.first_at >= ended_at - MIN_RETRY_PERIOD
    };
    let mut faults = view.instances.faults.iter();
    let follows_fault =
        faults.any(|fault| (error.first_at - MIN_RETRY_PERIOD..=error.first_at).contains(&Time(fault.at_ns)));
    let has_worked = earlier.any(|(_, requests)| requests.working_since.is_some());
    (has_worked && follows_fault && requests.errors.iter().all(is_new)).then(|| RetriableProblem::after(error))
}

/// Finds the problem that ended a working process. `recent` is the period before the exit. Returns `None` if the exit
/// was justified: the process recently got a fatal error, or had been cut off for a long time.
fn find_recent_problem(view: ProgramView<'_>, requests: &Requests, recent: Range<Time>) -> Option<RetriableProblem> {
    let ended_at = recent.end;
    let mut faults = view.ending.faults.iter().filter(|fault| Time(fault.start_ns) < ended_at);
    let is_long_outage = faults.any(|fault| {
        let cuts_off = fault.is_any(&[FaultKind::Cut, FaultKind::Isolate, FaultKind::Pause, FaultKind::Hang]);
        cuts_off
            && Time(fault.end_ns) >= recent.start
            && Time(fault.end_ns).min(ended_at) - Time(fault.start_ns) > MIN_RETRY_PERIOD
    });
    if is_long_outage || requests.refused_at >= Some(ended_at - 2 * MIN_RETRY_PERIOD) {
        return None;
    }

    // An injected OUT_OF_ORDER_SEQUENCE_NUMBER tells the client that the broker has lost records, so the client may
    // exit.
    let justifies_exit = |(at, code): &(Time, i16)| {
        *code == ErrorCode::OutOfOrderSequenceNumber.code() && (ended_at - 2 * MIN_RETRY_PERIOD..ended_at).contains(at)
    };
    if view.instances.forced_errors.iter().any(justifies_exit) {
        return None;
    }

    let fault_times: Vec<Time> =
        view.instances.faults.iter().map(|incident| Time(incident.at_ns)).filter(|at| recent.contains(at)).collect();
    let first_fault_at = *fault_times.first()?;
    let errors =
        requests.errors.iter().filter(|it| it.last_at >= first_fault_at && is_passing(it.request.api, it.code));
    if let Some(error) = errors.clone().max_by_key(|error| error.last_at) {
        let is_new = errors.clone().all(|it| recent.contains(&it.first_at));
        return is_new.then(|| RetriableProblem::after(error));
    }

    // No error was returned. Look for a request whose response a fault has prevented.
    let was_hit_by_fault =
        |sent_at: Time| fault_times.iter().any(|at| (sent_at..sent_at + RESPONSE_WINDOW).contains(at));
    let lost = requests.unanswered.iter().find(|request| was_hit_by_fault(request.at))?;
    let since = *fault_times.iter().find(|at| **at >= lost.at)?;
    Some(RetriableProblem { since, what: format!("a fault had left its {} without a response", lost.api) })
}
