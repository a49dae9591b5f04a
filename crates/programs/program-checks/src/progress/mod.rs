//! `stalled`: whether the writers and groups of programs get on after the faults. It also says how long to wait.
//!
//! Silence alone proves nothing, since a program may have finished. A violation needs work that is left undone.

pub(crate) mod group;
pub(crate) mod library;
pub(crate) mod outsider;
pub(crate) mod queue;
pub(crate) mod reader;
pub(crate) mod unread;
pub(crate) mod watched;
pub(crate) mod writer;

use std::time::Duration;

use collections::StableSort;
use history_checks::Violation;
use program_host::DependencyFault;
use protocol::run_time::Time;
use protocol::topics::OFFSETS_TOPIC;
use report::CaseEnd;
use scenario::{FaultKind, Life};

use crate::bad_inputs::BadInput;
use crate::findings::Findings;
use crate::model::instances::{Standstill, StandstillCause};
use crate::model::traffic::Traffic;
use crate::progress::watched::{State, Wait, Watched};
use crate::view::{Ending, ProgramView};
use crate::words::{Evidence, duration, line};

history_checks::rules! {
    WAITS_FOR_BROKER = "stalled/waits-for-broker",
        "The program is waiting for a broker that is down. List several brokers in `bootstrap.servers`. After a \
         lost connection, refresh metadata and find the coordinator again.";
    SLOW_DEPENDENCY = "stalled/slow-dependency",
        "A poll returns more records than the program can process before the group removes it. Lower max.poll.records, \
         raise max.poll.interval.ms, or send heartbeats during a batch.";
    BAD_RECORD = "stalled/bad-record",
        "Skip a record that cannot be processed, or send it to a dead letter topic. If the program stops on purpose, \
         set `bad_records = \"stop\"` in [program.{}].";
    UNSUPPORTED_VERSION = "stalled/unsupported-version",
        "Upgrade the client library, or set its Kafka version to 2.1 or later. To test against an older Kafka, use \
         --broker.";
}

const SLUG: &str = "stalled";

/// How far all programs have come, by program.
pub struct Standing(Vec<(Wait, Vec<State>)>);

impl Standing {
    pub fn of(traffic: &Traffic, ending: Ending<'_>, wait: Wait) -> Self {
        assert!(wait.since <= wait.now, "the wait has begun");
        let mut outcomes = Vec::new();
        for log in &traffic.logs.all {
            outcomes.push(if log.topic() == OFFSETS_TOPIC { log.outcomes() } else { Vec::new() });
        }
        let mut programs = Vec::new();
        for index in 0..traffic.instances.programs.len() {
            let view = ProgramView { traffic, ending, outcomes: &outcomes, index };
            let hold_times = traffic.queues.of(index).map(|(_, it)| queue::hold_time(traffic.queues.session, it));
            let session = hold_times.fold(view.longest_session(), Duration::max);
            let is_due = wait.length() >= view.subject().patience.saturating_add(session + backoff(ending, wait));
            let watched = Watched { view, wait, is_due };
            let mut states = Vec::new();
            if view.has_stopped_on_purpose() {
                states.push(State::CaughtUp(Some(
                    "the program stopped at a bad record, as `bad_records` permits".into(),
                )));
            } else if view.subject().life == Life::Service {
                if view.keeps_offsets_elsewhere() {
                    states.extend(reader::state(watched));
                } else {
                    for (name, group) in traffic.groups.of(index) {
                        states.extend(group::state(watched, name, group));
                        states.extend(outsider::states(watched, name, group));
                    }
                    for (name, queue) in traffic.queues.of(index) {
                        states.extend(queue::state(watched, name, queue));
                    }
                }
                states.extend(unread::state(watched));
                states.extend(writer::state(watched));
            }
            programs.push((wait, states));
        }
        Self(programs)
    }

    /// Whether more time would change nothing.
    pub fn is_final(&self) -> bool {
        !self.0.iter().flat_map(|(_, states)| states).any(|state| matches!(state, State::Waiting))
    }

    pub(crate) fn has_caught_up(&self, view: ProgramView<'_>) -> bool {
        self.0.get(view.index).is_some_and(|(_, states)| states.iter().all(|it| matches!(it, State::CaughtUp(_))))
    }

    pub(crate) fn judge(&self, view: ProgramView<'_>, findings: &mut Findings) {
        let Some((wait, states)) = self.0.get(view.index) else { return };
        let time_behind = view.instances.time_behind(wait.since, wait.now);
        // A program that has not caught up either did not wait for the broker.
        if self.has_caught_up(view) {
            for standstill in &view.program().standstills {
                check_standstill(view, findings, standstill);
            }
        }
        let is_awaited = view.program().cases.last().is_some_and(|case| case.end == CaseEnd::NotRecovered);
        for state in states {
            match state {
                State::Waiting => {}
                State::CaughtUp(warning) => {
                    findings.count_checked(SLUG, 1);
                    if let Some(text) = warning {
                        findings.warn(text.clone());
                    }
                }
                State::Unclear(why) if is_awaited => findings.mark_inconclusive(SLUG, why.clone()),
                State::Unclear(why) => findings.unchecked(SLUG, why),
                State::Unproved(why) => findings.mark_inconclusive(SLUG, why.clone()),
                State::Stalled(violation) if !has_kept_pace(view, *wait, Time(violation.at_ns.unwrap_or(0))) => {
                    let behind = duration(time_behind);
                    findings.was_machine_busy = true;
                    findings.mark_inconclusive(
                        SLUG,
                        format!("{}, but the machine was busy: the cluster fell {behind} behind", violation.claim),
                    );
                }
                State::Stalled(violation) => report_stall(view, findings, violation),
            }
        }
    }
}

/// Reports a stall by its cause, if the run has shown one.
fn report_stall(view: ProgramView<'_>, findings: &mut Findings, stall: &Violation) {
    let evidence = |cause: String| Evidence {
        claim: format!("{cause}: {}", stall.claim),
        count: 1,
        at: Time(stall.at_ns.unwrap_or(0)),
        story: stall.story.clone(),
    };
    if let Some(BadInput { log, offset, flaw, .. }) = view.holding_input() {
        let cause = format!("{} stopped at {} offset {offset}, which {flaw}", view.name(), view.logs[log].name());
        findings.report(SLUG, evidence(cause).fix_naming(BAD_RECORD, &[&view.name()]));
    } else if let Some(versions) = view.describe_refused_versions() {
        findings.report(SLUG, evidence(versions).fix(UNSUPPORTED_VERSION));
    } else if let Some(calls) = view.describe_unreadable_calls() {
        findings.mark_inconclusive(SLUG, format!("{calls}, and {}", stall.claim));
    } else {
        findings.report(SLUG, stall.clone());
    }
}

/// How far into the wait TCP may still hold back what was sent into a cut link. It doubles its pauses.
fn backoff(ending: Ending<'_>, wait: Wait) -> Duration {
    const MAX_PAUSE: Duration = Duration::from_secs(120);
    let mut until = Time::ZERO;
    for fault in
        ending.faults.iter().filter(|fault| fault.is_any(&[FaultKind::Cut, FaultKind::Isolate, FaultKind::Swizzle]))
    {
        let end = Time(fault.end_ns).min(wait.since);
        until = until.max(end + (end - Time(fault.start_ns)).min(MAX_PAUSE));
    }
    until - wait.since
}

fn check_standstill(view: ProgramView<'_>, findings: &mut Findings, standstill: &Standstill) {
    let Standstill { cause, since, until, ref story } = *standstill;
    let (situation, beginning, end) = match cause {
        StandstillCause::BrokerDown => (
            "one broker was down and the others were available".to_owned(),
            "the other brokers have taken over as leaders and coordinators",
            "the broker restarts",
        ),
        StandstillCause::SlowDependency => (
            format!("each call took {}, and kept rereading the same records", duration(DependencyFault::DELAY)),
            "the program works on its backlog",
            "the dependency is fast again",
        ),
    };
    let claim = format!("{} made no progress for {} while {situation}", view.name(), duration(until - since));
    if !has_kept_pace(view, Wait { since, now: until }, since) {
        findings.was_machine_busy = true;
        return findings.mark_inconclusive(SLUG, format!("{claim}, but the machine was busy"));
    }

    let mut lines = view.with_incidents(vec![line(since, "", beginning)]);
    lines.extend_from_slice(story);
    lines.push(line(until, "", format!("{end}, and later the program catches up")));
    lines.stable_sort_by_key(|line| line.at_ns);
    let evidence = Evidence { claim, count: 1, at: since, story: lines };
    match cause {
        StandstillCause::BrokerDown => findings.report(SLUG, evidence.fix(WAITS_FOR_BROKER)),
        StandstillCause::SlowDependency => findings.report(SLUG, evidence.fix(SLOW_DEPENDENCY)),
    }
}

/// Whether the world kept pace with the wall clock for a third of the wait at a stretch, after a stall had begun.
fn has_kept_pace(view: ProgramView<'_>, wait: Wait, stalled_at: Time) -> bool {
    let from = stalled_at.clamp(wait.since, wait.since + wait.length() / 2);
    let is_long = |from: Time, to: Time| 3 * (to - from) >= wait.length();
    let mut last_at = from;
    for &(at, _) in &view.instances.behind {
        if (from..wait.now).contains(&at) {
            if is_long(last_at, at) {
                return true;
            }
            last_at = at;
        }
    }
    is_long(last_at, wait.now)
}
