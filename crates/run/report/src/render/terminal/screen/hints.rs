//! What the user can do about an inconclusive run.

use crate::verdict::reason::VerdictReason;

/// `None` if the reason needs no action, or if the report already says what to do.
pub(super) const fn for_reason(reason: &VerdictReason) -> Option<&'static str> {
    Some(match reason {
        VerdictReason::SlosNotChecked { .. } => {
            "an SLO needs completed measurements: unless its line gives another reason, make its phase longer, and \
             check that a load is active in that phase"
        }
        VerdictReason::SloFinerThanScale(_) => {
            "use a finer scale, such as `--set scale=auto --set scale.budget=2min`, or shorten the phases"
        }
        VerdictReason::OverloadedAtFullSize(_) => {
            "lower the rate or add capacity; to study the overload, run a few seconds with `--set scale.records=1`"
        }
        VerdictReason::GoalsNotReached { .. } => {
            "try another seed or longer phases, or remove the missing event from `reach` in [expect]"
        }
        VerdictReason::NothingChecked => "add a load or an SLO to the scenario",
        VerdictReason::ItemsNotChecked { .. } => {
            "remove the cause, or accept the gap by naming the check in `allow` in [expect]"
        }
        VerdictReason::Obstacle(_) => "the run did not go as planned: fix the cause in the first line and run it again",
        VerdictReason::GeneratorLimited(_) => "lower the rate, or spread the load over several machines with --shard",
        VerdictReason::Shortfall(_) => {
            "lower the rate or add capacity; if the overload is intended, add an SLO that says what is acceptable"
        }
        VerdictReason::Interrupted { .. } | VerdictReason::SecondRunInterrupted => {
            "only a complete run can pass: run it again with the command below"
        }
        _ => return None,
    })
}
