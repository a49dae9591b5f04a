//! The heartbeats of consumer groups (KIP-848), and the end of members that send none.

use collections::SortedSet;
use history::Seconds;
use protocol::messages::ConsumerGroupHeartbeatRequest;
use protocol::run_time::Time;
use protocol::{ErrorCode, Str};

use crate::checks::groups::state::{Assignment, AtCoordinator, Contact, Group, Groups, Partition};
use crate::checks::requests::exchange::Exchange;
use crate::checks::requests::judge::{Guarantee, Judge, rules};
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip, Unknown, stored};
use crate::model::node::limits::millis;
use crate::words::Or;

rules! {
    /// The previous member epoch is also valid after a lost response.
    HEARTBEAT_EPOCH = "stale-refused/heartbeat-epoch",
        "a group coordinator accepted ConsumerGroupHeartbeat with the wrong member epoch", tags: [Member];
    /// Applies to ConsumerGroupHeartbeat. The member's record must be committed first.
    CONSUMER_ASSIGNMENT = "committed-first/consumer-assignment",
        "ConsumerGroupHeartbeat returned an uncommitted member epoch or assignment", tags: [Member];
    /// Applies to ConsumerGroupHeartbeat.
    MEMBER_EPOCH = "valid-accepted/member-epoch",
        "a group coordinator fenced a member that sent the correct member epoch", tags: [Member];
    /// Deadline for a silent member of a consumer group: `group.consumer.session.timeout.ms`.
    CONSUMER_SESSION = "answered-in-time/consumer-session",
        "a consumer group member was not evicted after group.consumer.session.timeout.ms", tags: [Group];
    /// Deadline for a revocation: the member's rebalance timeout.
    REVOCATION = "answered-in-time/revocation",
        "a member did not revoke its partitions within the rebalance timeout but was not evicted", tags: [Member];
}

/// The errors after which a member gives up its partitions.
const FATAL: &[ErrorCode] = &[ErrorCode::FencedMemberEpoch, ErrorCode::UnknownMemberId, ErrorCode::GroupIdNotFound];

/// What the member says that it owns, if it says so.
pub fn reported(request: &ConsumerGroupHeartbeatRequest) -> Option<SortedSet<Partition>> {
    let topics = request.topic_partitions.as_ref()?.iter();
    Some(topics.flat_map(|topic| topic.partitions.iter().map(|number| (topic.topic_id, *number))).collect())
}

impl Groups {
    /// A coordinator reads or answers a heartbeat.
    pub fn heard(&mut self, judge: &Judge<'_>, request: &ConsumerGroupHeartbeatRequest) -> Option<&mut Contact> {
        let member = self.0.get_mut(&request.group_id)?.members.get_mut(&request.member_id)?;
        let contact = member.contacts.entry(judge.node.id).or_default();
        contact.heard_at = judge.now;
        Some(contact)
    }

    pub fn heartbeat(&mut self, x: &Exchange<'_>) -> Ruling {
        let (request, response) = x.decode::<ConsumerGroupHeartbeatRequest>()?;
        let error = x.about("group", &request.group_id).coordinator_error(response.error_code);
        let epoch = request.member_epoch;
        if let Some(contact) = self.heard(x, request) {
            if error.is_ok() && epoch >= 0 {
                contact.renewed_at = contact.renewed_at.max(x.read_at);
            } else if error == ErrorCode::CoordinatorNotAvailable {
                contact.timed_out_at = contact.timed_out_at.max(x.read_at);
            }
        }
        let id = match &response.member_id {
            Some(id) if error.is_ok() => id,
            _ => &request.member_id,
        };
        let AtCoordinator { x, group, led } = self.find(x, (&request.group_id, id), error.is_ok())?;
        if epoch < 0 || !error.is_ok() && !FATAL.contains(&error) {
            return Err(Skip::NoItem);
        }
        let guarantee = if error.is_ok() { Guarantee::Early } else { Guarantee::Valid };
        let Some(member) = group.members.get(id) else {
            // It is right to refuse a member that has no record.
            return Err(if error.is_ok() { Skip::Unchecked(guarantee, Unknown::Unwritten) } else { Skip::NoItem });
        };
        let states = led.states(guarantee, &member.assignment)?;
        // A member has the epoch before if a response was lost. Then it owns no more than it was assigned.
        let fits = |state: &Assignment| {
            let owns_no_more =
                || reported(request).is_some_and(|it| it.iter().all(|it| state.assigned.contains_key(it)));
            epoch == state.epoch || epoch == state.previous_epoch && epoch < state.epoch && owns_no_more()
        };
        let detail = format_args!(
            "returned {error} and epoch {} for request epoch {epoch}; the member has {}",
            response.member_epoch,
            Or(states.newest(), "no assignment")
        );
        if error.is_ok() {
            x.require(epoch == 0 || states.ever(fits), HEARTBEAT_EPOCH, detail);
            let given: Option<SortedSet<Partition>> = response.assignment.as_ref().map(|assignment| {
                let topics = assignment.topic_partitions.iter();
                topics.flat_map(|it| it.partitions.iter().map(|number| (it.topic_id, *number))).collect()
            });
            let is_committed = states.committed(|state| {
                state.epoch == response.member_epoch
                    && given.as_ref().is_none_or(|it| it.iter().eq(state.assigned.keys()))
            });
            x.require(is_committed, CONSUMER_ASSIGNMENT, detail);
        } else {
            let is_same_instance = |instance: &Str| {
                member.subscription.value(led.view).is_some_and(|it| it.instance_id.as_ref() == Some(instance))
            };
            let is_valid = states.always(fits) && request.instance_id.as_ref().is_none_or(is_same_instance);
            // Behind a slow append, a heartbeat changes the epoch in memory and times out before its record is written.
            if is_valid && let Some(contact) = member.contacts.get(&x.node.id) {
                let (stamp, _) = stored(guarantee, member.assignment.newest(led.view))?;
                if contact.timed_out_at > stamp.at.max(contact.renewed_at) {
                    return Err(Skip::Unchecked(guarantee, Unknown::Unwritten));
                }
            }
            x.require_unless(!is_valid, group.why_unassigned(&x, member), MEMBER_EPOCH, detail);
        }
        Ok(())
    }
}

impl Group {
    /// Checks that the node removes the members whose time is over.
    pub fn check_consumers(&self, judge: &Judge<'_>) -> Ruling {
        let replica = judge.replica(&self.home).filter(|replica| replica.role.now().leads()).or_no_item()?;
        // A coordinator gives all members new timeouts when it has loaded its log.
        let loaded_at = replica.loaded_at.or_no_item()?;
        let (_, view) = judge.log_of(Guarantee::Prompt, replica)?;
        for (id, member) in &self.members {
            let assignment = judge.count(stored(Guarantee::Prompt, member.assignment.newest(view)));
            let Some((stamp, assignment)) = assignment else { continue };
            let subscription = judge.count(stored(Guarantee::Prompt, member.subscription.newest(view)));
            let Some((_, subscription)) = subscription.filter(|(_, it)| it.classic_member_metadata.is_none()) else {
                continue;
            };
            let judge = judge.about("member", id);
            let written_at = loaded_at.max(stamp.at);
            let heard_at = member.contacts.get(&judge.node.id).map_or(Time::ZERO, |it| it.heard_at).max(written_at);
            let session = judge.limits(Guarantee::Prompt)?.consumer_session;
            let gone = self.why_unknown(&judge, view, member);
            judge.within_unless(
                heard_at,
                session,
                gone,
                CONSUMER_SESSION,
                format_args!("the member's session was last renewed at {}", Seconds(heard_at.0)),
            );
            if !assignment.revoking.is_empty() {
                let timeout = millis(subscription.rebalance_timeout_ms);
                let gone = self.why_unassigned(&judge, member);
                judge.within_unless(written_at, timeout, gone, REVOCATION, format_args!("{assignment}"));
            }
        }
        Ok(())
    }
}
