//! The rules for acknowledgements: only the member that holds a record's lock can acknowledge the record, and a refused
//! request changes nothing.
//!
//! A request takes effect at an unknown moment between its arrival and its response. From its arrival on, the model
//! therefore assumes that the request *may* have acknowledged each delivery to its member. The response then confirms
//! or reverts that.

use protocol::ErrorCode;
use protocol::run_time::Time;

use crate::checks::share_groups::context::PartitionContext;
use crate::checks::share_groups::spans::{ALL_OFFSETS, DisplayOffsets, OffsetRangeMap, Offsets};
use crate::checks::share_groups::state::{
    AckAction, AckTarget, Delivery, LeaderState, PendingAck, StateEpochHistory, SuccessfulAck,
};
use crate::protocol_rule::context::{Guarantee, rules};
use crate::protocol_rule::skip::Unknown;

rules! {
    /// Offsets that may already be below the share-partition's start offset are ignored.
    NOT_ACQUIRED = "share-owner/foreign",
        "a share group member successfully acknowledged a record that it had not acquired", tags: [Member];
    /// Applies to the error INVALID_RECORD_STATE. The other rules assume that a request with this error changed
    /// nothing, like a request that is malformed, unauthorized or without a share session.
    REFUSED = "share-owner/refused",
        "a share acknowledgement was rejected although the member held all the record locks", tags: [Member];
}

/// The acknowledge types of the protocol that do not finish a record.
const RELEASE: i8 = 2;
const RENEW: i8 = 4;

/// Adds one acknowledgement batch of a request. `types` has either one type for all `offsets`, or one for each offset.
pub(crate) fn add_actions(actions: &mut OffsetRangeMap<AckAction>, offsets: Offsets, types: &[i8]) {
    let action = |kind: i8| match kind {
        RELEASE => AckAction::Release,
        RENEW => AckAction::Renew,
        _ => AckAction::Finish,
    };
    if let [only] = types {
        return actions.set(offsets, action(*only));
    }
    let mut next = offsets.start;
    for equal in types.chunk_by(|one, other| one == other) {
        let end = next.saturating_add(equal.len() as i64).min(offsets.end);
        actions.set(next..end, action(equal[0]));
        next = end;
    }
}

/// Records that `request` may acknowledge the deliveries in `offsets` that its member currently holds.
pub fn add_targets(
    context: &PartitionContext<'_>,
    request: &mut PendingAck,
    offsets: Offsets,
    deliveries: &mut OffsetRangeMap<Delivery>,
    epoch_history: &mut StateEpochHistory,
) {
    for (acknowledged, &action) in request.actions.within(offsets) {
        deliveries.update(acknowledged, |held, delivery| {
            if delivery.member != request.member || delivery.is_acknowledged {
                return;
            }
            match action {
                AckAction::Finish => epoch_history.add_possible_completion(held.clone()),
                AckAction::Release => delivery.releases += 1,
                AckAction::Renew => {
                    delivery.locked_latest = context.event.now;
                    delivery.lock = context.settings().map_or(delivery.lock, |now| now.lock.min(delivery.lock));
                }
            }
            delivery.acknowledgements += u32::from(action != AckAction::Renew);
            request.targets.push(AckTarget { offsets: held.clone(), action, count: delivery.count });
        });
    }
}

/// Checks the response to a request that the leader received at `read_at`, and confirms or reverts the request's effect
/// on the model.
pub(crate) fn check_response(
    context: &PartitionContext<'_>,
    (leader, epoch_history): (&mut LeaderState, &mut StateEpochHistory),
    request: &PendingAck,
    read_at: Time,
    error: ErrorCode,
) {
    match error {
        ErrorCode::None => {
            check_holder(context, leader, epoch_history, request);
            confirm_request(context, leader, epoch_history, request, read_at);
        }
        ErrorCode::InvalidRecordState => {
            revert_request(leader, epoch_history, request);
            check_refusal(context, leader, request, read_at);
        }
        // The broker refused the request before it looked at the records.
        ErrorCode::InvalidRequest
        | ErrorCode::ShareSessionNotFound
        | ErrorCode::InvalidShareSessionEpoch
        | ErrorCode::GroupAuthorizationFailed
        | ErrorCode::TopicAuthorizationFailed => revert_request(leader, epoch_history, request),
        _ => context.count_unchecked(Guarantee::ShareOwner, Unknown::RequestOutcome),
    }
}

/// Whether the member certainly still holds the lock: it has sent no acknowledgement, its session is open, and the lock
/// cannot have expired.
pub(crate) fn is_surely_held(context: &PartitionContext<'_>, delivery: &Delivery) -> bool {
    delivery.acknowledgements == 0
        && !delivery.has_session_ended
        && !context.may_have_expired(delivery.locked_earliest, delivery.lock)
}

/// The highest log start offset that the leader has had. The leader archives the records below it without a state
/// write.
pub(crate) fn max_log_start(context: &PartitionContext<'_>) -> i64 {
    context.replica().map_or(i64::MAX, |replica| replica.highest.log_start)
}

/// Checks that the member held every record that it acknowledged successfully.
fn check_holder(
    context: &PartitionContext<'_>,
    leader: &LeaderState,
    epoch_history: &StateEpochHistory,
    request: &PendingAck,
) {
    let Some(source) = context.source(Guarantee::ShareOwner) else { return };
    let mut not_held = request.actions.clone();
    for target in &request.targets {
        not_held.remove(target.offsets.clone());
    }
    if not_held.end() > 0 {
        not_held.remove(0..source.max_start_offset(leader, epoch_history));
    }
    context.require_none(
        not_held.within(ALL_OFFSETS).flat_map(|(offsets, _)| source.records(offsets, epoch_history)),
        NOT_ACQUIRED,
        format_args!("by {}", request.member),
    );
}

/// Checks that INVALID_RECORD_STATE was justified: the member may have lacked the lock of at least one record.
fn check_refusal(context: &PartitionContext<'_>, leader: &LeaderState, request: &PendingAck, read_at: Time) {
    if !context.is_still_loaded(leader) {
        return context.count_unchecked(Guarantee::ShareOwner, Unknown::StateChangedDuringRequest);
    }
    let mut holds_all = true;
    let mut acknowledged = 0..0;
    for (offsets, _) in request.actions.within(i64::MIN..i64::MAX) {
        holds_all &= offsets.start >= max_log_start(context) && leader.deliveries.gaps(offsets.clone()).is_empty();
        for (_, delivery) in leader.deliveries.within(offsets.clone()) {
            holds_all &= delivery.member == request.member
                && delivery.locked_earliest < read_at
                && is_surely_held(context, delivery);
        }
        acknowledged = offsets;
    }
    context.require_always(
        !holds_all,
        REFUSED,
        format_args!("{} by {}", DisplayOffsets(&acknowledged), request.member),
    );
}

/// Undoes what [`add_targets`] assumed, because the request was refused.
fn revert_request(leader: &mut LeaderState, epoch_history: &mut StateEpochHistory, request: &PendingAck) {
    for AckTarget { offsets, action, count } in &request.targets {
        if *action == AckAction::Finish {
            epoch_history.remove_possible_completion(offsets.clone());
        }
        leader.deliveries.update(offsets.clone(), |_, delivery| {
            if delivery.count == *count {
                delivery.releases = delivery.releases.saturating_sub((*action == AckAction::Release).into());
                delivery.acknowledgements =
                    delivery.acknowledgements.saturating_sub((*action != AckAction::Renew).into());
            }
        });
    }
}

/// Applies a successful request to the model.
fn confirm_request(
    context: &PartitionContext<'_>,
    leader: &mut LeaderState,
    epoch_history: &mut StateEpochHistory,
    request: &PendingAck,
    read_at: Time,
) {
    let now = context.event.now;
    if context.replica().is_none() {
        context.count_unchecked(Guarantee::ShareDone, Unknown::Topic);
    }

    // If a record was delivered to the member several times during the request, only the first delivery is certainly
    // acknowledged.
    let mut seen = OffsetRangeMap::default();
    for AckTarget { offsets, action, count } in &request.targets {
        for offsets in seen.gaps(offsets.clone()) {
            // The start offset can pass a record without a state write: below the log start offset, or when the lock of
            // the final attempt expires. The leader accepts an acknowledgement of such a record, but stores nothing.
            let mut effective = OffsetRangeMap::default();
            effective.set(offsets.start.max(max_log_start(context))..offsets.end, ());
            leader.deliveries.update(offsets, |part, delivery| {
                if delivery.is_final_attempt && context.may_have_expired(delivery.locked_earliest, delivery.lock) {
                    effective.remove(part.clone());
                }
                if *action == AckAction::Renew && delivery.member == request.member {
                    delivery.locked_earliest = delivery.locked_earliest.max(read_at);
                    delivery.locked_latest = now;
                } else if delivery.count == *count {
                    delivery.is_acknowledged = true;
                }
            });

            let confirmed =
                SuccessfulAck { requested_at: read_at, responded_at: now, count: *count, leader_epoch: leader.epoch };
            for (part, ()) in effective.within(ALL_OFFSETS) {
                match action {
                    AckAction::Finish => {
                        epoch_history.completed.push(part.clone(), confirmed);
                        leader.deliveries.remove(part);
                    }
                    AckAction::Release => epoch_history.released.push(part, confirmed),
                    AckAction::Renew => leader.locked_at = now,
                }
            }
        }
        seen.set(offsets.clone(), ());
        epoch_history.last_acknowledged_at = now;
    }
}
