//! `stalled`: whether the writers and groups of programs get on after the faults. It also says how long to wait.
//!
//! Silence alone proves nothing, since a program may have finished. A violation needs work that is left undone.

mod group;
pub(crate) mod watched;
mod writer;

use protocol::run_time::Time;
use protocol::topics::OFFSETS_TOPIC;
use scenario::Life;

use crate::findings::Findings;
use crate::model::traffic::Traffic;
use crate::progress::watched::{State, Wait, Watched};
use crate::view::{Ending, ProgramView};
use crate::words::duration;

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
            let is_due = wait.length() >= view.subject().patience.saturating_add(view.longest_session());
            let watched = Watched { view, wait, is_due };
            let mut states = Vec::new();
            if view.subject().life == Life::Service {
                for (name, group) in traffic.groups.of(index) {
                    states.extend(group::state(watched, name, group));
                }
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

    pub(crate) fn judge(&self, view: ProgramView<'_>, findings: &mut Findings) {
        let Some((wait, states)) = self.0.get(view.index) else { return };
        let time_behind = view.instances.time_behind(wait.since, wait.now);
        for state in states {
            match state {
                State::Waiting => {}
                State::CaughtUp(warning) => {
                    findings.judged(SLUG, 1);
                    if let Some(text) = warning {
                        findings.warn(text.clone());
                    }
                }
                State::Unclear(why) => findings.unjudged(SLUG, why),
                State::Unproved(why) => findings.inconclusive(SLUG, why.clone()),
                State::Stalled(violation) if !has_kept_pace(view, *wait, Time(violation.at_ns.unwrap_or(0))) => {
                    let behind = duration(time_behind);
                    findings.inconclusive(
                        SLUG,
                        format!("{}, but the machine was busy: the cluster fell {behind} behind", violation.claim),
                    );
                }
                State::Stalled(violation) => findings.report(SLUG, (**violation).clone()),
            }
        }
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
