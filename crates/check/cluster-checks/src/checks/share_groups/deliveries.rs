//! The rules for a leader that delivers records to a member: the records are neither completed nor locked, their
//! delivery count rises by one, and they lie within the window of in-flight records.

use history::Seconds;
use history_checks::Reason;
use history_checks::data_loss::GROUP_LOST_DATA;
use protocol::Str;
use protocol::run_time::nanos;
use runtime::ShareLimits;

use crate::checks::share_groups::context::PartitionContext;
use crate::checks::share_groups::settings::DisplayLimits;
use crate::checks::share_groups::spans::{DisplayOffsets, Offsets};
use crate::checks::share_groups::state::{Delivery, LeaderState, StateEpochHistory, SuccessfulAck};
use crate::checks::share_groups::{acknowledgements, progress};
use crate::protocol_rule::context::{Guarantee, rules};
use crate::protocol_rule::skip::Unknown;

rules! {
    /// Compares the lock duration, delivery limit, lock limit and isolation level with the metadata that the leader has
    /// applied.
    PROPERTIES = "share-exclusive/properties",
        "a leader delivered records with settings that differ from the share group's configuration", tags: [Group];
    /// A leader with an older epoch than the leader that accepted the acknowledgement may still deliver the record. Two
    /// kinds of records are acknowledged without a state write and do not count: records below the log start offset,
    /// and records whose lock had expired on the final delivery attempt.
    DELIVERED_AGAIN = "share-done/delivered-again",
        "a share group record was redelivered after it was successfully accepted or rejected", tags: [ClientHarm];
    /// Applies until the share-partition is reloaded. Lock time is measured on the leader's clock.
    LOCKED = "share-exclusive/locked",
        "a share group record was redelivered while a member still held its acquisition lock", tags: [Member];
    /// Redelivery is allowed once the lock has expired (KAFKA-18084).
    IN_TRANSITION = "share-exclusive/in-transition",
        "a share group record was redelivered before its release was persisted";
    /// Applies to each delivery.
    COUNT_LIMIT = "share-count/limit", "a delivery count is not between 1 and share.delivery.count.limit";
    /// Applies until the share-partition is reloaded.
    COUNT_STEP = "share-count/step", "a redelivery did not increase the delivery count by exactly one";
    /// Applies to the first delivery after the share-partition is loaded.
    COUNT_TOO_HIGH = "share-count/invented", "a delivery count includes deliveries that did not happen";
    /// Only a successful release must be remembered. Other delivery counts may repeat after the share-partition is
    /// reloaded.
    COUNT_FORGOTTEN = "share-count/forgotten", "a record's delivery count did not increase after a successful release";
    /// The window starts at the first record whose delivery cannot have finished.
    WINDOW_EXCEEDED = "share-window/exceeded",
        "a leader delivered a batch beyond the share.partition.max.record.locks window";
}

/// Records that a leader has just acquired for a member, with the limits that the leader applied.
pub struct Acquired<'a> {
    pub member: &'a Str,
    pub offsets: Offsets,
    pub count: i16,
    pub limits: ShareLimits,
}

/// Checks an acquisition against all delivery rules, and then adds it to the model.
pub(crate) fn observe_acquisition(
    context: &PartitionContext<'_>,
    leader: &mut LeaderState,
    epoch_history: &mut StateEpochHistory,
    acquired: &Acquired<'_>,
) {
    let Acquired { member, ref offsets, count, limits } = *acquired;
    let now = context.event.now;

    check_settings(context, limits);
    leader.longest_lock = leader.longest_lock.max(limits.lock);
    epoch_history.is_read_uncommitted = !limits.reads_committed;
    check_not_completed(context, leader, epoch_history, acquired);
    check_not_locked(context, leader, acquired);
    check_delivery_count(context, leader, epoch_history, acquired);
    if offsets.end > epoch_history.delivery_counts.end() {
        check_window(context, leader, epoch_history, acquired);
    }
    if offsets.start >= leader.end {
        progress::check_skipped_records(context, leader, epoch_history, offsets.start, now);
    }

    let is_final_attempt = count >= limits.deliveries;
    let delivery = Delivery {
        member: member.clone(),
        count,
        is_final_attempt,
        lock: limits.lock,
        locked_earliest: now,
        locked_latest: now,
        acknowledgements: 0,
        releases: 0,
        is_acknowledged: false,
        has_session_ended: false,
    };
    leader.deliveries.set(offsets.clone(), delivery);
    leader.unreleased.remove(offsets.clone());
    leader.locked_at = now;
    leader.end = leader.end.max(offsets.end);
    leader.skipped_record.take_if(|record| offsets.contains(&record.offset));
    epoch_history.delivery_counts.set_at_least(offsets.clone(), count);
    if is_final_attempt {
        epoch_history.add_possible_completion(offsets.clone());
    }

    // An acknowledgement that the leader received earlier may only now be applied, and then affects this delivery.
    for request in leader.requests.values_mut().filter(|request| request.member == *member) {
        acknowledgements::add_targets(context, request, offsets.clone(), &mut leader.deliveries, epoch_history);
    }
}

/// Checks the limits that the leader reports against the group's configuration. The other rules rely on the reported
/// limits.
fn check_settings(context: &PartitionContext<'_>, used: ShareLimits) {
    let Some(configured) = context.settings() else {
        return context.count_unchecked(Guarantee::ShareExclusive, Unknown::NodeConfig);
    };
    context.require_always(
        used == configured,
        PROPERTIES,
        format_args!(
            "the leader uses {}; the group is configured with {}",
            DisplayLimits(used),
            DisplayLimits(configured)
        ),
    );
}

fn check_not_completed(
    context: &PartitionContext<'_>,
    leader: &LeaderState,
    epoch_history: &StateEpochHistory,
    acquired: &Acquired<'_>,
) {
    for (offsets, confirmed) in epoch_history.completed.elements_within(acquired.offsets.clone()) {
        // A deposed leader cannot know which acknowledgements its successor has accepted.
        if leader.epoch < confirmed.leader_epoch {
            context.count_unchecked(Guarantee::ShareDone, Unknown::StateChangedDuringRequest);
            continue;
        }
        let detail = format_args!("{}, in leader epoch {}", DisplayOffsets(&offsets), leader.epoch);
        let exemption = || lost_ack_exemption(context, leader, confirmed, &offsets);
        context.require_unless(false, exemption, DELIVERED_AGAIN, detail);
    }
    for offsets in epoch_history.completed.gaps(acquired.offsets.clone()) {
        context.require_always(true, DELIVERED_AGAIN, format_args!("{}", DisplayOffsets(&offsets)));
    }
}

/// The exemption for a leader that does not know of a successful acknowledgement. A data-loss event must have lost
/// either the stored states of all `offsets`, or the leader epoch record that would have fenced the earlier leader.
fn lost_ack_exemption(
    context: &PartitionContext<'_>,
    leader: &LeaderState,
    confirmed: &SuccessfulAck,
    offsets: &Offsets,
) -> Option<Reason> {
    let records = context.state_records;
    let model = context.event.model;
    let is_lost = records.has_lost_fence(model, leader.epoch, confirmed)
        || records.has_lost_states(model, offsets.clone(), confirmed);
    is_lost.then_some(GROUP_LOST_DATA).or_else(|| context.lost_state_exemption())
}

fn check_not_locked(context: &PartitionContext<'_>, leader: &LeaderState, acquired: &Acquired<'_>) {
    for (offsets, before) in leader.deliveries.within(acquired.offsets.clone()) {
        let lock = before.lock;
        let may_be_released = before.releases > 0 || before.is_acknowledged || before.has_session_ended;
        let detail = format_args!(
            "{} acquired {} at {} for {}",
            before.member,
            DisplayOffsets(&offsets),
            Seconds(before.locked_earliest.0),
            Seconds(nanos(lock))
        );
        let has_lock_ended = context.may_have_expired(before.locked_earliest, lock);
        context.require_always(may_be_released || has_lock_ended, LOCKED, detail);
        if may_be_released && !has_lock_ended {
            // The record is not available until its state write completes, because a failed write returns the lock to
            // the member.
            context.require_always(
                leader.offsets_being_written.within(offsets.clone()).next().is_none(),
                IN_TRANSITION,
                detail,
            );
        }
    }
    for offsets in leader.deliveries.gaps(acquired.offsets.clone()) {
        context.require_always(true, LOCKED, format_args!("{}", DisplayOffsets(&offsets)));
    }
}

fn check_delivery_count(
    context: &PartitionContext<'_>,
    leader: &LeaderState,
    epoch_history: &StateEpochHistory,
    acquired: &Acquired<'_>,
) {
    let Acquired { ref offsets, count, limits, .. } = *acquired;
    context.require_always(
        (1..=limits.deliveries).contains(&count),
        COUNT_LIMIT,
        format_args!("{count} for {}; the limit is {}", DisplayOffsets(offsets), limits.deliveries),
    );
    for (offsets, before) in leader.deliveries.within(offsets.clone()) {
        let detail = format_args!("{count} after {} for {}", before.count, DisplayOffsets(&offsets));
        context.require_always(count == before.count + 1, COUNT_STEP, detail);
    }

    // This leader delivers these records for the first time, so compare with the deliveries of earlier leaders.
    for first_delivered in leader.deliveries.gaps(offsets.clone()) {
        let is_new = !epoch_history.delivery_counts.gaps(first_delivered.clone()).is_empty();
        let before = if is_new {
            0
        } else {
            epoch_history.delivery_counts.within(first_delivered.clone()).map(|(_, it)| *it).min().unwrap_or(0)
        };
        let detail = format_args!("{count} after {before} for {}", DisplayOffsets(&first_delivered));
        context.require(count <= before + 1, COUNT_TOO_HIGH, detail);
        for (offsets, release) in epoch_history.released.elements_within(first_delivered.clone()) {
            if release.leader_epoch <= leader.epoch {
                let detail = format_args!("{count} after {} for {}", release.count, DisplayOffsets(&offsets));
                let exemption = || lost_ack_exemption(context, leader, release, &offsets);
                context.require_unless(count > release.count, exemption, COUNT_FORGOTTEN, detail);
            }
        }
    }
}

fn check_window(
    context: &PartitionContext<'_>,
    leader: &LeaderState,
    epoch_history: &StateEpochHistory,
    acquired: &Acquired<'_>,
) {
    let Some(source) = context.source(Guarantee::ShareWindow) else { return };
    let Some((base, _)) = source.batch_at(acquired.offsets.end - 1) else {
        return context.count_unchecked(Guarantee::ShareWindow, Unknown::LogContents);
    };
    let start = source.max_start_offset(leader, epoch_history);
    let window = acquired.limits.window;
    context.require_unless(
        base - start < window,
        || context.lost_record_exemption(start).or_else(|| context.lost_record_exemption(base)),
        WINDOW_EXCEEDED,
        format_args!("the batch starts at {base}, offset {start} is unfinished, and the window is {window} records"),
    );
}
