//! The members that a cluster has kept out of their groups until the end, because of its permissions or settings.

use collections::SortedMap;
use history::{ClientId, GroupAct, GroupStep, Run};
use protocol::ErrorCode;
use protocol::run_time::Time;

use crate::reason::Reason;

/// A refusal after which a member has got no assignment.
struct Refusal {
    error: ErrorCode,
    at: Time,
}

/// For each member that has not left: the reason, if it was refused until the end.
pub(crate) fn of_members(run: &Run<'_>) -> SortedMap<ClientId, Option<Reason>> {
    let mut last: SortedMap<ClientId, Option<Refusal>> = SortedMap::new();
    for step in &run.history.groups {
        match step.what {
            GroupAct::Failed(code) => {
                last.insert(
                    step.client_id(),
                    Some(Refusal { error: ErrorCode::from_code(code), at: Time(step.at_ns) }),
                );
            }
            GroupAct::Left => drop(last.remove(&step.client_id())),
            GroupAct::Started | GroupAct::Assigned { .. } => drop(last.insert(step.client_id(), None)),
            _ => {
                if let Some(own) = last.get_mut(&step.client_id())
                    && own.as_ref().is_some_and(|refusal| is_over(run, refusal, step))
                {
                    *own = None;
                }
            }
        }
    }
    let mut members = SortedMap::new();
    for (member, refusal) in last {
        members.insert(member, refusal.and_then(|refusal| reason(run, member, &refusal)));
    }
    members
}

/// Whether a later step shows that the group has taken the member, perhaps without a partition for it. A member without
/// the right on a topic is taken each time before it is refused.
fn is_over(run: &Run<'_>, refusal: &Refusal, later: &GroupStep) -> bool {
    let session_ns = run.history.group_of(later.load).map_or(0, |group| group.session_ns);
    let margin_ns = if refusal.error == ErrorCode::TopicAuthorizationFailed { session_ns } else { 0 };
    later.heard_ns > refusal.at.0 + margin_ns
}

fn reason(run: &Run<'_>, member: ClientId, refusal: &Refusal) -> Option<Reason> {
    // In a simulated run the settings fit the members, C-ACL checks each denial, and a refused member asks again.
    if run.log_facts.are_complete {
        let is_denial =
            matches!(refusal.error, ErrorCode::GroupAuthorizationFailed | ErrorCode::TopicAuthorizationFailed);
        let session_ns = run.history.group_of(member.load)?.session_ns;
        if !is_denial || refusal.at.0 + session_ns < run.groups_ended_ns {
            return None;
        }
    }
    Reason::of_refusal(refusal.error)
}

/// The reason, if all members of a group that read a topic were refused. Any other one would have to own all of it.
pub(crate) fn of_readers(
    run: &Run<'_>,
    members: &SortedMap<ClientId, Option<Reason>>,
    group: &str,
    topic: &str,
) -> Option<Reason> {
    let mut why = None;
    for (member, refused) in members {
        let load = &run.history.loads[usize::from(member.load)];
        // A load has an entry for each of its topics.
        let reads_topic = run.history.loads.iter().any(|it| it.name == load.name && !it.produces && it.topic == topic);
        if reads_topic && load.group.as_ref().is_some_and(|it| it.name == group) {
            why = Some((*refused)?);
        }
    }
    why
}
