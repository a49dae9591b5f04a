//! Checks the heartbeats of consumer groups (KIP-848), and that members are evicted when their timeouts expire.

use collections::SortedSet;
use history::Seconds;
use protocol::messages::ConsumerGroupHeartbeatRequest;
use protocol::run_time::Time;
use protocol::{ErrorCode, Str};

use crate::checks::groups::state::{Assignment, Group, GroupExchange, Groups, HeartbeatTimes, Partition};
use crate::display::ValueOr;
use crate::model::node::limits::millis;
use crate::protocol_rule::context::{Guarantee, RuleContext, rules};
use crate::protocol_rule::exchange::Exchange;
use crate::protocol_rule::name::Name;
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip, Unknown, stored_value};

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

/// The errors that fence a member, so that the member gives up its partitions.
const FENCING_ERRORS: &[ErrorCode] =
    &[ErrorCode::FencedMemberEpoch, ErrorCode::UnknownMemberId, ErrorCode::GroupIdNotFound];

/// The partitions that a heartbeat reports as owned. `None` if the heartbeat omits the list.
pub fn owned_partitions(request: &ConsumerGroupHeartbeatRequest) -> Option<SortedSet<Partition>> {
    let topics = request.topic_partitions.as_ref()?.iter();
    Some(topics.flat_map(|topic| topic.partitions.iter().map(|number| (topic.topic_id, *number))).collect())
}

impl Groups {
    /// Records contact with a member. This is called when the coordinator reads a heartbeat, and again when it
    /// responds.
    pub(crate) fn record_heartbeat(
        &mut self,
        context: &RuleContext<'_>,
        request: &ConsumerGroupHeartbeatRequest,
    ) -> Option<&mut HeartbeatTimes> {
        let member = self.0.get_mut(&request.group_id)?.members.get_mut(&request.member_id)?;
        let times = member.heartbeat_times.entry(context.node.id).or_default();
        times.last_contact_at = context.now;
        Some(times)
    }

    pub(crate) fn check_heartbeat(&mut self, exchange: &Exchange<'_>) -> RuleResult {
        let (request, response) = exchange.decode::<ConsumerGroupHeartbeatRequest>()?;
        let error = exchange.with_name(Name::Group(&request.group_id)).check_coordinator_error(response.error_code);
        let epoch = request.member_epoch;

        if let Some(times) = self.record_heartbeat(exchange, request) {
            if error.is_ok() && epoch >= 0 {
                times.renewed_at = times.renewed_at.max(exchange.read_at);
            } else if error == ErrorCode::CoordinatorNotAvailable {
                times.timed_out_at = times.timed_out_at.max(exchange.read_at);
            }
        }

        // The coordinator may assign the member id, so prefer the id of a successful response.
        let id = match &response.member_id {
            Some(id) if error.is_ok() => id,
            _ => &request.member_id,
        };
        let GroupExchange { exchange, group, leader_log } =
            self.find(exchange, (&request.group_id, id), error.is_ok())?;
        let is_leaving = epoch < 0;
        let is_other_error = !error.is_ok() && !FENCING_ERRORS.contains(&error);
        if is_leaving || is_other_error {
            return Err(Skip::NotApplicable);
        }
        let guarantee = if error.is_ok() { Guarantee::CommittedFirst } else { Guarantee::ValidAccepted };
        let Some(member) = group.members.get(id) else {
            // The member has no record, so a rejection is correct, and an acceptance cannot be checked.
            return Err(if error.is_ok() {
                Skip::Unchecked(guarantee, Unknown::UnwrittenState)
            } else {
                Skip::NotApplicable
            });
        };
        let states = leader_log.states(guarantee, &member.assignment)?;

        // If a response was lost, the member still sends its previous epoch. That epoch is valid only if the member
        // owns nothing outside its assignment.
        let accepts_epoch = |state: &Assignment| {
            let owns_only_assigned =
                || owned_partitions(request).is_some_and(|it| it.iter().all(|it| state.assigned.contains_key(it)));
            epoch == state.epoch || epoch == state.previous_epoch && epoch < state.epoch && owns_only_assigned()
        };
        let detail = format_args!(
            "returned {error} and epoch {} for request epoch {epoch}; the member has {}",
            response.member_epoch,
            ValueOr(states.newest(), "no assignment")
        );

        if error.is_ok() {
            exchange.require(epoch == 0 || states.any(accepts_epoch), HEARTBEAT_EPOCH, detail);
            let returned_partitions: Option<SortedSet<Partition>> = response.assignment.as_ref().map(|assignment| {
                let topics = assignment.topic_partitions.iter();
                topics.flat_map(|it| it.partitions.iter().map(|number| (it.topic_id, *number))).collect()
            });
            let is_committed = states.any_committed(|state| {
                state.epoch == response.member_epoch
                    && returned_partitions.as_ref().is_none_or(|it| it.iter().eq(state.assigned.keys()))
            });
            exchange.require(is_committed, CONSUMER_ASSIGNMENT, detail);
        } else {
            let is_same_instance = |instance: &Str| {
                member
                    .subscription
                    .newest_value(leader_log.view)
                    .is_some_and(|it| it.instance_id.as_ref() == Some(instance))
            };
            let is_valid = states.all(accepts_epoch) && request.instance_id.as_ref().is_none_or(is_same_instance);
            // Behind a slow append, an earlier heartbeat may have changed the member epoch in memory, and then timed
            // out before its record was written. The log then does not show the epoch that the coordinator expects.
            if is_valid && let Some(times) = member.heartbeat_times.get(&exchange.node.id) {
                let (stamp, _) = stored_value(guarantee, member.assignment.newest_state(leader_log.view))?;
                if times.timed_out_at > stamp.at.max(times.renewed_at) {
                    return Err(Skip::Unchecked(guarantee, Unknown::UnwrittenState));
                }
            }
            exchange.require_unless(!is_valid, group.assignment_loss_reason(&exchange, member), MEMBER_EPOCH, detail);
        }
        Ok(())
    }
}

impl Group {
    /// Checks that the coordinator evicts each member whose session timeout or rebalance timeout has expired.
    pub(crate) fn check_member_deadlines(&self, context: &RuleContext<'_>) -> RuleResult {
        let replica = context
            .replica(&self.state_partition)
            .filter(|replica| replica.role.now().is_leader())
            .or_not_applicable()?;
        // A coordinator restarts the timeouts of all members when it has loaded its log.
        let loaded_at = replica.coordinator_loaded_at.or_not_applicable()?;
        let (_, view) = context.log_of(Guarantee::AnsweredInTime, replica)?;

        for (id, member) in &self.members {
            let assignment = context
                .count_if_unchecked(stored_value(Guarantee::AnsweredInTime, member.assignment.newest_state(view)));
            let Some((stamp, assignment)) = assignment else { continue };
            let subscription = context
                .count_if_unchecked(stored_value(Guarantee::AnsweredInTime, member.subscription.newest_state(view)));
            let Some((_, subscription)) = subscription.filter(|(_, it)| it.classic_member_metadata.is_none()) else {
                continue;
            };

            let context = context.with_name(Name::Member(id));
            let written_at = loaded_at.max(stamp.at);
            let last_contact_at = member
                .heartbeat_times
                .get(&context.node.id)
                .map_or(Time::ZERO, |it| it.last_contact_at)
                .max(written_at);
            let session = context.limits(Guarantee::AnsweredInTime)?.consumer_session_timeout;
            let loss_reason = self.member_loss_reason(&context, view, member);
            context.require_within_unless(
                last_contact_at,
                session,
                loss_reason,
                CONSUMER_SESSION,
                format_args!("the member's session was last renewed at {}", Seconds(last_contact_at.0)),
            );

            if !assignment.revoking.is_empty() {
                let timeout = millis(subscription.rebalance_timeout_ms);
                let loss_reason = self.assignment_loss_reason(&context, member);
                context.require_within_unless(
                    written_at,
                    timeout,
                    loss_reason,
                    REVOCATION,
                    format_args!("{assignment}"),
                );
            }
        }
        Ok(())
    }
}
