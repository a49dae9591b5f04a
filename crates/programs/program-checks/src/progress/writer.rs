//! Whether a program that only writes goes on after the faults.

use std::time::Duration;

use collections::SortedMap;
use protocol::run_time::{Time, nanos};
use protocol::{ApiKey, ErrorCode};

use crate::checks::retries::why_failed;
use crate::model::sends::Send;
use crate::progress::watched::{State, Watched};
use crate::view::ProgramView;
use crate::words::{duration, line};

history_checks::rules! {
    NO_WRITE = "stalled/no-write",
        "Keep producing after a failed send. After a fatal error, create a new producer or exit. If the program is \
         meant to finish, let it exit and set `once = true`.";
}

/// So many acknowledged requests make a steady writer.
const STEADY: usize = 10;
/// That of most clients.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// `None` for a program that reads, which has no reason to write when the loads have ended, or has hardly written.
pub(super) fn state(watched: Watched<'_>) -> Option<State> {
    let Watched { view, wait, is_due } = watched;
    if view.is_reader() {
        return None;
    }
    let last = view.own_sends().next_back()?;
    if view.own_sends().rev().any(|send| send.done_at() >= Some(wait.since)) {
        return Some(of_partitions(watched));
    }
    let crash = watched.crash_loop();
    let done: Vec<Time> = view.own_sends().filter_map(Send::done_at).collect();
    if done.len() < STEADY && crash.is_none() {
        return None;
    }
    let first_at = *done.iter().min()?;
    let last_at = *done.iter().max()?;
    let pace = Duration::from_nanos(nanos(last_at - first_at) / done.len() as u64);
    let next_at = last.at + 2 * pace + Duration::from_millis(100);
    let mut had_fault = false;
    // The last one during which it fell silent.
    let mut fault = None;
    for span in view.ending.faults {
        if Time(span.start_ns) <= next_at {
            had_fault = true;
            if Time(span.end_ns) >= last_at {
                fault = Some(span);
            }
        }
    }
    let failed = if had_fault { stopped_by(view, last) } else { None };
    let is_midway = had_fault && is_within_transaction(view, last);
    if crash.is_none() && failed.is_none() && fault.is_none() && !is_midway {
        return Some(State::CaughtUp(None));
    }
    if !is_due {
        return Some(State::Waiting);
    }
    let silent = duration(wait.now - last_at);
    let claim = format!("{} has written nothing for {silent}", view.name());
    let mut story = vec![line(last_at, view.name(), "gets its last acknowledgement")];
    let violation = match (crash, failed) {
        (Some(crash), _) => watched.crashing(claim, story, crash),
        (None, failed) if (failed.is_some() || is_midway) && wait.now - last_at > 10 * pace => {
            if let Some(send) = failed {
                let text = format!("sends to {}, but {}", view.logs[send.log].name(), why_failed(send));
                story.push(view.by(send.at, send.by, text));
            }
            watched.evidence(claim, story).fix(NO_WRITE)
        }
        (None, _) => {
            let during = fault.map_or(String::new(), |fault| format!(" during `{}`", fault.describe()));
            return Some(State::Unclear(format!(
                "the program stopped producing{during}, {silent} ago; it may have finished or be stuck"
            )));
        }
    };
    Some(State::Stalled(Box::new(violation)))
}

/// Whether a present process has begun a transaction, or a producer, and has not come to the end of that.
fn is_within_transaction(view: ProgramView<'_>, last: &Send) -> bool {
    for (process, requests) in view.instances.connected(view.index) {
        let ended_at = requests.by_api.get(&ApiKey::EndTxn).and_then(|it| it.succeeded_at);
        let mut steps =
            [ApiKey::InitProducerId, ApiKey::AddPartitionsToTxn].iter().filter_map(|api| requests.by_api.get(api));
        let has_failed_step = steps.any(|it| it.outcome != Some(ErrorCode::None) && Some(it.last.at) > ended_at);
        if has_failed_step || last.by == process && last.transaction.is_some() && Some(last.at) > ended_at {
            return true;
        }
    }
    false
}

/// A writer that goes on may still be refused by one partition.
fn of_partitions(Watched { view, wait, is_due }: Watched<'_>) -> State {
    // For each partition: how many sends have been refused since its last acknowledgement, and the last of them.
    let mut refused = SortedMap::new();
    for send in view.own_sends() {
        if send.response.is_none() || !view.instances.is_present(send.by) {
            continue;
        }
        let before = refused.remove(&send.log).map_or(0, |(times, _)| times);
        if send.acked_at().is_none() {
            refused.insert(send.log, (before + 1, send));
        }
    }
    match refused.values().find(|(times, _)| *times >= STEADY) {
        None => State::CaughtUp(None),
        Some((_, send)) if !is_due && send.at < wait.since + Duration::from_secs(1) => State::Waiting,
        Some((times, send)) => State::Unclear(format!(
            "{} rejected the program's last {times} sends: {}",
            view.logs[send.log].name(),
            why_failed(send)
        )),
    }
}

/// The first send that the last process has given up, unless it has shown since that it goes on after that.
fn stopped_by<'a>(view: ProgramView<'a>, last: &Send) -> Option<&'a Send> {
    let sends = || view.own_sends().filter(|send| send.by == last.by);
    let mut given_up = SortedMap::new();
    for send in sends() {
        for id in send.records.clone() {
            let content = view.records[id].content;
            match send.done_at() {
                Some(_) => given_up.remove(&content),
                None => given_up.insert(content, send),
            };
        }
    }
    let first = given_up.into_values().min_by_key(|send| send.at)?;
    // Other partitions get records until the client reports the failure. It may try again for a while first.
    let is_final = first.response.is_some_and(|(_, code)| !ErrorCode::from_code(code).is_retriable());
    for send in sends() {
        let reported_after = if is_final || send.log == first.log { Duration::from_secs(1) } else { REQUEST_TIMEOUT };
        if send.at > first.at + reported_after && send.done_at().is_some() {
            return None;
        }
    }
    Some(first)
}
