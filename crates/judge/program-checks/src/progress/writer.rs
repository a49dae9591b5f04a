//! Whether a program that only writes goes on after the faults.

use std::collections::BTreeMap;

use protocol::ErrorCode;
use report::duration;

use crate::case::Case;
use crate::checks::retries::outcome;
use crate::model::sends::Send;
use crate::progress::watched::{State, Watched};
use crate::words::{SECOND, line};

/// So many acknowledged requests make a steady writer.
const STEADY: usize = 10;
/// That of most clients.
const REQUEST_TIMEOUT: u64 = 30 * SECOND;

/// `None` for a program that reads, which has no reason to write when the loads have ended, or has hardly written.
pub(super) fn state(watched: Watched<'_>) -> Option<State> {
    let Watched { case, wait, is_due } = watched;
    let last = case.own_sends().next_back().filter(|_| case.fetches.of(case.index).next().is_none())?;
    if case.own_sends().rev().any(|send| send.done_ns() >= Some(wait.since_ns)) {
        return Some(of_partitions(watched));
    }
    let crash = watched.crash_loop();
    let done: Vec<u64> = case.own_sends().filter_map(Send::done_ns).collect();
    let (first_ns, last_ns) =
        (*done.iter().min()?, *done.iter().max().filter(|_| done.len() >= STEADY || crash.is_some())?);
    let pace_ns = (last_ns - first_ns) / done.len() as u64;
    let next_ns = last.at_ns + 2 * pace_ns + SECOND / 10;
    let fault = case.ending.faults.iter().rfind(|fault| fault.start_ns <= next_ns && fault.end_ns >= last_ns);
    let failed = stopped_by(case, last).filter(|_| case.ending.faults.iter().any(|fault| fault.start_ns <= next_ns));
    if crash.is_none() && failed.is_none() && fault.is_none() {
        return Some(State::CaughtUp(None));
    }
    if !is_due {
        return Some(State::Waiting);
    }
    let silent = duration(wait.now_ns - last_ns);
    let claim = format!("{} has written nothing for {silent}", case.name());
    let mut story = vec![line(last_ns, case.name(), "gets its last acknowledgement")];
    let violation = match (crash, failed.filter(|_| wait.now_ns - last_ns > 10 * pace_ns)) {
        (Some(crash), _) => watched.crashing(claim, story, crash),
        (None, Some(send)) => {
            let text = format!("sends to {}, but {}", case.logs[send.log].name(), outcome(send));
            story.push(case.by(send.at_ns, send.by, text));
            watched.accusation(claim, story).cure(
                "Go on after a failed send; after a fatal error, make a new producer or exit. If its work has an end, \
                 let it exit and say `once = true`.",
            )
        }
        (None, None) => {
            let during = fault.map_or(String::new(), |fault| format!(" during `{}`", fault.what));
            return Some(State::Unclear(format!(
                "it fell silent{during}, {silent} ago; it may have finished, or hang"
            )));
        }
    };
    Some(State::Stalled(Box::new(violation)))
}

/// A writer that goes on may still be refused by one partition.
fn of_partitions(Watched { case, wait, is_due }: Watched<'_>) -> State {
    // For each partition: how many sends have been refused since its last acknowledgement, and the last of them.
    let mut refused = BTreeMap::new();
    for send in case.own_sends().filter(|send| send.response.is_some() && case.instances.is_present(send.by)) {
        let before = refused.remove(&send.log).map_or(0, |(times, _)| times);
        refused.extend(send.acked_ns().is_none().then_some((send.log, (before + 1, send))));
    }
    match refused.values().find(|(times, _)| *times >= STEADY) {
        None => State::CaughtUp(None),
        Some((_, send)) if !is_due && send.at_ns < wait.since_ns + SECOND => State::Waiting,
        Some((times, send)) => State::Unclear(format!(
            "{} has refused its last {times} sends: {}",
            case.logs[send.log].name(),
            outcome(send)
        )),
    }
}

/// The first send that the last process has given up, unless it has shown since that it goes on after that.
fn stopped_by<'a>(case: Case<'a>, last: &Send) -> Option<&'a Send> {
    let sends = || case.own_sends().filter(|send| send.by == last.by);
    let mut given_up = BTreeMap::new();
    for send in sends() {
        for content in send.records.clone().map(|id| case.records[id].content) {
            match send.done_ns() {
                Some(_) => given_up.remove(&content),
                None => given_up.insert(content, send),
            };
        }
    }
    let first = given_up.into_values().min_by_key(|send| send.at_ns)?;
    // Other partitions get records until the client reports the failure. It may try again for a while first.
    let is_final = first.response.is_some_and(|(_, code)| !ErrorCode::from_code(code).is_retriable());
    let goes_on = |send: &Send| {
        let reported_after = if is_final || send.log == first.log { SECOND } else { REQUEST_TIMEOUT };
        send.at_ns > first.at_ns + reported_after && send.done_ns().is_some()
    };
    (!sends().any(goes_on)).then_some(first)
}
