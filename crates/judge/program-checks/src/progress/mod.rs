//! `stalled`: whether the writers and groups of programs get on after the faults. It also says how long to wait.
//!
//! Silence alone proves nothing, since a program may have finished. A violation needs work that is left undone.

mod group;
pub(crate) mod watched;
mod writer;

use protocol::topics::OFFSETS_TOPIC;
use report::duration;
use scenario::Life;

use crate::findings::Findings;
use crate::model::traffic::Traffic;
use crate::progress::watched::{State, Wait, Watched};
use crate::view::{Ending, ProgramView};

const SLUG: &str = "stalled";

/// How far all programs have come, by program.
pub struct Standing(Vec<(Wait, Vec<State>)>);

impl Standing {
    pub fn of(traffic: &Traffic, ending: Ending<'_>, wait: Wait) -> Self {
        let outcomes =
            traffic.logs.all.iter().map(|log| if log.topic() == OFFSETS_TOPIC { log.outcomes() } else { Vec::new() });
        let outcomes: Vec<_> = outcomes.collect();
        let mut programs = Vec::new();
        for index in 0..traffic.instances.programs.len() {
            let view = ProgramView { traffic, ending, outcomes: &outcomes, index };
            let is_due =
                wait.now_ns - wait.since_ns >= view.subject().patience.saturating_add(view.longest_session_ns());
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
        let behind_ns = view.instances.behind_ns(wait.since_ns, wait.now_ns);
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
                State::Stalled(violation) if !has_kept_pace(view, *wait, violation.at_ns.unwrap_or(0)) => {
                    let behind = duration(behind_ns);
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
fn has_kept_pace(view: ProgramView<'_>, Wait { since_ns, now_ns }: Wait, stalled_ns: u64) -> bool {
    let from_ns = since_ns.max(stalled_ns.min((since_ns + now_ns) / 2));
    let is_long = |from_ns: u64, to_ns: u64| 3 * (to_ns - from_ns) >= now_ns - since_ns;
    let mut last_ns = from_ns;
    for &(at_ns, _) in &view.instances.behind {
        if (from_ns..now_ns).contains(&at_ns) {
            if is_long(last_ns, at_ns) {
                return true;
            }
            last_ns = at_ns;
        }
    }
    is_long(last_ns, now_ns)
}
