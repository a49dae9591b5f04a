//! `stalled`: whether the writers and groups of programs get on after the faults. It also says how long to wait.
//!
//! Silence alone proves nothing, since a program may have finished. An accusation needs work that is left undone.

mod group;
pub(crate) mod watched;
mod writer;

use protocol::topics::OFFSETS_TOPIC;
use report::duration;
use scenario::Life;

use crate::case::{Case, Ending};
use crate::model::traffic::Traffic;
use crate::progress::watched::{State, Wait, Watched};
use crate::sheet::Sheet;

const SLUG: &str = "stalled";

/// How far all programs have come, by program.
pub struct Standing(Vec<(Wait, Vec<State>)>);

impl Standing {
    pub fn of(traffic: &Traffic, ending: Ending<'_>, wait: Wait) -> Self {
        let fates =
            traffic.logs.all.iter().map(|log| if log.topic() == OFFSETS_TOPIC { log.fates() } else { Vec::new() });
        let fates: Vec<_> = fates.collect();
        let of = |index| {
            let case = Case { traffic, ending, fates: &fates, index };
            let is_due =
                wait.now_ns - wait.since_ns >= case.subject().patience.saturating_add(case.longest_session_ns());
            let watched = Watched { case, wait, is_due };
            let groups = traffic.groups.of(index).filter_map(|(name, group)| group::state(watched, name, group));
            let is_service = case.subject().life == Life::Service;
            (wait, if is_service { groups.chain(writer::state(watched)).collect() } else { Vec::new() })
        };
        Self((0..traffic.instances.programs.len()).map(of).collect())
    }

    /// Whether more time would change nothing.
    pub fn is_final(&self) -> bool {
        !self.0.iter().flat_map(|(_, states)| states).any(|state| matches!(state, State::Waiting))
    }

    pub(crate) fn judge(&self, case: Case<'_>, sheet: &mut Sheet) {
        let Some((wait, states)) = self.0.get(case.index) else { return };
        let behind_ns = case.instances.behind_ns(wait.since_ns, wait.now_ns);
        for state in states {
            match state {
                State::Waiting => {}
                State::CaughtUp(warning) => {
                    sheet.judged(SLUG, 1);
                    warning.iter().for_each(|text| sheet.warn(text.clone()));
                }
                State::Unclear(why) => sheet.unjudged(SLUG, why),
                State::Unproved(why) => sheet.inconclusive(SLUG, why.clone()),
                State::Stalled(violation) if !has_kept_pace(case, *wait, violation.at_ns.unwrap_or(0)) => {
                    let behind = duration(behind_ns);
                    sheet.inconclusive(
                        SLUG,
                        format!("{}, but the machine was busy: the cluster fell {behind} behind", violation.claim),
                    );
                }
                State::Stalled(violation) => sheet.accuse(SLUG, (**violation).clone()),
            }
        }
    }
}

/// Whether the world kept pace with the wall clock for a third of the wait at a stretch, after a stall had begun.
fn has_kept_pace(case: Case<'_>, Wait { since_ns, now_ns }: Wait, stalled_ns: u64) -> bool {
    let from_ns = since_ns.max(stalled_ns.min((since_ns + now_ns) / 2));
    let behind =
        case.instances.behind.iter().map(|(at_ns, _)| *at_ns).filter(|at_ns| (from_ns..now_ns).contains(at_ns));
    let marks: Vec<u64> = [from_ns].into_iter().chain(behind).chain([now_ns]).collect();
    marks.windows(2).any(|two| 3 * (two[1] - two[0]) >= now_ns - since_ns)
}
