//! `rebalance-ends` (C-GRP-LIVE): at the end of the run, every consumer is a member of its group.

use collections::SortedMap;
use history::{GroupAct, Run, Seconds};
use protocol::ErrorName;

use crate::groups::refusals;
use crate::groups::steps::{find_group_obstacle, why_no_final_state};
use crate::judgement::{Judgement, Violation};
use crate::reason::reasons;
use crate::rule::Tag;
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    NOT_REJOINED = "rebalance-ends/client-without-place",
        "a consumer had not rejoined its group by the end of the run", tags: [Group];
}

reasons! {
    /// Used by `rebalance-ends`. Covers a consumer outside its group whose last action was to leave. No injected bug
    /// tests this reason, since such a consumer sends no requests.
    MEMBER_LEFT: ByDesign = "member-left", "the member left the group and did not try to rejoin";
}

/// Checks that the coordinator accepted a request from each consumer within the last session timeout of the run.
pub fn check_members_rejoined(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let history = &run.history;
    let last_steps: SortedMap<_, _> = history.groups.iter().map(|step| (step.client_id(), step)).collect();
    let rejections = refusals::find_rejected_members(run);
    let failures = history.groups.iter().filter(|step| matches!(step.what, GroupAct::Failed(_)));
    let last_rejected_ns: SortedMap<_, _> = failures.map(|step| (step.client_id(), step.at_ns)).collect();

    for (client, step) in last_steps {
        let Some(group) = history.group_of(client.load) else { continue };
        if history.paused[usize::from(client.load)] {
            continue;
        }

        // A consumer that the cluster's permissions or settings keep out of the group is not checked.
        let has_live_session = step.heard_ns + group.session_ns >= run.groups_ended_ns;
        let has_rejoined =
            has_live_session && last_rejected_ns.get(&client).is_some_and(|rejected_ns| *rejected_ns < step.heard_ns);
        if !has_rejoined && let Some(Some(reason)) = rejections.get(&client) {
            tally.exempt(1, *reason);
            continue;
        }

        let problem = match step.what {
            GroupAct::Failed(code) => format!("the coordinator rejected it with {}", ErrorName(code)),
            _ if has_live_session => {
                tally.checked += 1;
                continue;
            }
            _ => format!("it was last known to be a member at {}", Seconds(step.heard_ns)),
        };

        let left_exemption = (step.what == GroupAct::Left).then_some(MEMBER_LEFT);
        tally.count_violation(left_exemption.or_else(|| find_group_obstacle(run, &group.name)), || {
            let mut violation = Violation::of(NOT_REJOINED)
                .about_times([step.heard_ns])
                .tagged(Tag::Member)
                .with("member", history.host(client))
                .with("last", problem);
            violation.at_ns = Some(step.heard_ns);
            violation
        });
    }
    tally.take_judgement(why_no_final_state(run))
}
