//! C-GRP-LIVE: in the end every client has its place in its group.

use collections::SortedMap;
use history::{GroupAct, Run, Seconds};
use protocol::ErrorName;

use crate::groups::refusals;
use crate::groups::steps::{nothing_in_the_end, obstacle_of};
use crate::judgement::{Judgement, Violation};
use crate::reason::reasons;
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    CLIENT_WITHOUT_PLACE = "rebalance-ends/client-without-place",
        "a consumer had not rejoined its group by the end of the run", tags: [Group];
}

reasons! {
    /// Used by `rebalance-ends`. Covers a consumer outside its group whose last action was to leave. No injected bug
    /// tests this reason, since such a consumer sends no requests.
    MEMBER_LEFT: ByDesign = "member-left", "the member left the group and did not try to rejoin";
}

pub fn judge(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let history = &run.history;
    let last: SortedMap<_, _> = history.groups.iter().map(|step| (step.client_id(), step)).collect();
    let refused = refusals::of_members(run);
    let failures = history.groups.iter().filter(|step| matches!(step.what, GroupAct::Failed(_)));
    let failed_ns: SortedMap<_, _> = failures.map(|step| (step.client_id(), step.at_ns)).collect();
    for (client, step) in last {
        let Some(group) = history.group_of(client.load) else { continue };
        if history.paused[usize::from(client.load)] {
            continue;
        }
        let is_heard = step.heard_ns + group.session_ns >= run.groups_ended_ns;
        let is_back = is_heard && failed_ns.get(&client).is_some_and(|failed_ns| *failed_ns < step.heard_ns);
        if !is_back && let Some(Some(why)) = refused.get(&client) {
            tally.exempt(1, *why);
            continue;
        }
        let why = match step.what {
            GroupAct::Failed(code) => format!("the coordinator rejected it with {}", ErrorName(code)),
            _ if is_heard => {
                tally.judged += 1;
                continue;
            }
            _ => format!("it was last known to be a member at {}", Seconds(step.heard_ns)),
        };
        let has_left = (step.what == GroupAct::Left).then_some(MEMBER_LEFT);
        tally.count_violation(has_left.or_else(|| obstacle_of(run, &group.name)), || {
            let mut violation = Violation::of(CLIENT_WITHOUT_PLACE)
                .about_times([step.heard_ns])
                .with("member", history.host(client))
                .with("last", why);
            violation.at_ns = Some(step.heard_ns);
            violation
        });
    }
    tally.verdict(nothing_in_the_end(run))
}
