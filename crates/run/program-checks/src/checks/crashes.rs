//! `crashed`: a process has ended with an error soon after one that it could have retried.

use std::ops::Range;
use std::time::Duration;

use protocol::ErrorCode;
use protocol::run_time::Time;
use scenario::Life;

use crate::findings::Findings;
use crate::last_requests;
use crate::model::instances::Process;
use crate::model::requests::{Requests, StandingError, is_passing, is_routine};
use crate::view::ProgramView;
use crate::words::{Evidence, duration, last_words, shown};

check::rules! {
    RETRIABLE_ERROR = "crashed/retriable-error",
        "Retry after this error. If the program exits on purpose in order to be restarted, allow `crashed` in \
         [expect].";
}

const SLUG: &str = "crashed";

/// A process that ends so soon after an error has not tried for long. Later it may give up.
const SOON: Duration = Duration::from_secs(10);
/// A fault so soon after a request may have taken its response. A Fetch usually waits for 500 ms.
const STRUCK_WITHIN: Duration = Duration::from_millis(600);

/// What a process has not got over.
struct Trouble {
    since: Time,
    what: String,
}

impl Trouble {
    fn after(error: &StandingError) -> Self {
        Self { since: error.first_at, what: format!("{} for {}", error.code, error.request.api) }
    }
}

pub(crate) fn judge(view: ProgramView<'_>, findings: &mut Findings) {
    let program = view.program();
    if program.subject.life != Life::Service || program.subject.is_guest {
        return;
    }
    let own = view.instances.requests.iter().filter(|(process, _)| process.program == view.index);
    findings.count_checked(SLUG, own.filter(|(_, requests)| requests.had_to_retry).count());
    for (exit, process) in program.exits.iter().zip(&program.exited).filter(|(exit, _)| !exit.is_success) {
        let at = Time(exit.at_ns);
        let Some(requests) = view.instances.requests.get(process) else { continue };
        let trouble = match requests.working_since {
            Some(since) => trouble(view, requests, since.max(at - SOON)..at),
            None => trouble_at_start(view, *process, requests, at),
        };
        let Some(Trouble { since, what }) = trouble else { continue };
        let claim = format!("{} {} within {} after {what}", exit.host, shown(&exit.how), duration(at - since));
        let mut story = last_requests::of_process(view, *process);
        story.retain(|line| Time(line.at_ns) + STRUCK_WITHIN >= since);
        story.push(view.by(at, *process, format!("has printed{}", last_words(&exit.last_lines))));
        let evidence = Evidence { claim, count: 1, at: since, story: view.with_incidents(story) };
        findings.report(SLUG, evidence.fix(RETRIABLE_ERROR));
    }
}

/// A program may end at once if it finds no broker, and a first process may fail for reasons of its own. So this needs
/// an earlier process that has worked, and only errors that can be retried, which began soon after a fault.
fn trouble_at_start(view: ProgramView<'_>, process: Process, requests: &Requests, ended_at: Time) -> Option<Trouble> {
    let mut earlier = view.instances.requests.range(..process).filter(|(it, _)| it.instance == process.instance);
    let error = requests.errors.iter().max_by_key(|error| error.last_at)?;
    let is_new = |error: &StandingError| is_routine(error.request.api, error.code) && error.first_at >= ended_at - SOON;
    let mut faults = view.instances.incidents.iter().filter(|incident| &*incident.host == "fault");
    let follows_fault = faults.any(|fault| (error.first_at - SOON..=error.first_at).contains(&Time(fault.at_ns)));
    let has_worked = earlier.any(|(_, requests)| requests.working_since.is_some());
    (has_worked && follows_fault && requests.errors.iter().all(is_new)).then(|| Trouble::after(error))
}

/// `recent` ends with the process. `None` if it has lately been refused for good, or has borne a fault for long.
fn trouble(view: ProgramView<'_>, requests: &Requests, recent: Range<Time>) -> Option<Trouble> {
    let ended_at = recent.end;
    let mut faults = view.ending.faults.iter().filter(|fault| Time(fault.start_ns) < ended_at);
    let is_long_outage = faults.any(|fault| {
        let cuts_off = matches!(fault.kind.as_str(), "cut" | "isolate" | "pause" | "hang");
        cuts_off && Time(fault.end_ns) >= recent.start && Time(fault.end_ns).min(ended_at) - Time(fault.start_ns) > SOON
    });
    if is_long_outage || requests.refused_at >= Some(ended_at - 2 * SOON) {
        return None;
    }
    let strikes = view.instances.incidents.iter().filter(|incident| &*incident.host == "fault");
    // If a fault has given this error, it stands for records that the broker has lost.
    let forced = ErrorCode::OutOfOrderSequenceNumber.name();
    if strikes.clone().any(|it| it.text.contains(forced) && (ended_at - 2 * SOON..ended_at).contains(&Time(it.at_ns))) {
        return None;
    }
    let strikes: Vec<Time> = strikes.map(|incident| Time(incident.at_ns)).filter(|at| recent.contains(at)).collect();
    let first_strike = *strikes.first()?;
    let errors = requests.errors.iter().filter(|it| it.last_at >= first_strike && is_passing(it.request.api, it.code));
    if let Some(error) = errors.clone().max_by_key(|error| error.last_at) {
        let is_new = errors.clone().all(|it| recent.contains(&it.first_at));
        return is_new.then(|| Trouble::after(error));
    }
    let was_struck = |sent_at: Time| strikes.iter().any(|at| (sent_at..sent_at + STRUCK_WITHIN).contains(at));
    let lost = requests.unanswered.iter().find(|request| was_struck(request.at))?;
    let since = *strikes.iter().find(|at| **at >= lost.at)?;
    Some(Trouble { since, what: format!("a fault had left its {} without a response", lost.api) })
}
