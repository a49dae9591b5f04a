//! The liveness rules of a partition leader: it releases the records of a share session that ends, and does not skip an
//! available record for long.
//!
//! These rules neither wait for the faults to end nor assume anything about the members, so they also apply when the
//! members are a user's program.

use std::time::Duration;

use history::Seconds;
use protocol::run_time::Time;
use protocol::{Offset, Str};

use crate::checks::share_groups::acknowledgements::{is_surely_held, max_log_start};
use crate::checks::share_groups::context::PartitionContext;
use crate::checks::share_groups::source::SourceLog;
use crate::checks::share_groups::spans::{ALL_OFFSETS, DisplayOffsets, OffsetRangeMap};
use crate::checks::share_groups::state::{LeaderState, SkippedRecord, StateEpochHistory};
use crate::protocol_rule::context::{Guarantee, RuleContext, rules};
use crate::protocol_rule::skip::Unknown;

rules! {
    /// The state write that releases the records must begin as soon as no other state write is in progress.
    SESSION_END = "share-complete/session-end",
        "a leader did not release a member's records after its share session ended", tags: [Member];
    /// Violated when ShareFetch returns only later records, or nothing, for 1 s, although no lock or state write blocks
    /// the record.
    PASSED_OVER = "share-complete/passed-over", "a leader did not deliver an available record to a share group";
}

/// How long a leader may skip an available record. During that time, another member's fetch may be reading the record.
const MAX_SKIP_TIME: Duration = Duration::from_secs(1);

/// The minimum time between two searches for a skipped record in one share-partition.
const SEARCH_INTERVAL: Duration = Duration::from_millis(100);

/// Records that the leader must now release the records that `member` holds.
pub(crate) fn observe_session_end(context: &PartitionContext<'_>, leader: &mut LeaderState, member: &Str) {
    let mut held = Vec::new();
    for (offsets, delivery) in leader.deliveries.within(ALL_OFFSETS) {
        if delivery.member == *member && !delivery.is_acknowledged {
            held.push((offsets, is_surely_held(context, delivery)));
        }
    }
    for (offsets, is_certainly_held) in held {
        leader.deliveries.update(offsets.clone(), |_, delivery| delivery.has_session_ended = true);
        if is_certainly_held {
            leader.unreleased.set(offsets, context.event.now);
        }
    }
}

/// Checks that the leader has begun the state write that releases the records of an ended session.
pub(crate) fn check_releases(context: &PartitionContext<'_>, leader: &mut LeaderState) {
    let Some(rule_context) = context.rule_context() else { return };
    let Some((offsets, &ended_at)) = leader.unreleased.within(max_log_start(context)..i64::MAX).next() else { return };
    if context.is_still_loaded(leader)
        && leader.writes_in_progress == 0
        && !rule_context.is_in_time(rule_context.now, ended_at, Duration::ZERO)
    {
        context.require_always(
            false,
            SESSION_END,
            format_args!("{}; the session ended at {}", DisplayOffsets(&offsets), Seconds(ended_at.0)),
        );
        leader.unreleased = OffsetRangeMap::default();
    }
}

/// Checks a ShareFetch request, received at `requested_at`, that returned no records from any partition.
pub(crate) fn check_empty_fetch(
    context: &PartitionContext<'_>,
    leader: &mut LeaderState,
    epoch_history: &StateEpochHistory,
    requested_at: Time,
) {
    let (Some(rule_context), Some(replica)) = (context.rule_context(), context.replica()) else { return };
    let Some(source) = context.source(Guarantee::ShareComplete) else { return };
    let mut end = leader.end;
    // Undelivered records count only if no lock or state write can remain. Otherwise the window of in-flight records
    // may be full.
    if leader.writes_in_progress == 0
        && !rule_context.is_in_time(requested_at, leader.locked_at, leader.longest_lock)
        && let Some(committed) = replica.high_watermark.at(requested_at)
        && let Some(stable) = source.view().and_then(|view| source.log.last_stable_offset(view, *committed))
    {
        end = end.max(stable.0);
    }
    check_skipped_records(context, leader, epoch_history, end, requested_at);
}

/// Checks a ShareFetch request, received at `requested_at`, that returned no record below `end`. No record there may
/// stay available for longer than [`MAX_SKIP_TIME`].
pub(crate) fn check_skipped_records(
    context: &PartitionContext<'_>,
    leader: &mut LeaderState,
    epoch_history: &StateEpochHistory,
    end: i64,
    requested_at: Time,
) {
    let Some(rule_context) = context.rule_context() else { return };
    if rule_context.now < leader.last_searched_at + SEARCH_INTERVAL || !context.is_still_loaded(leader) {
        return;
    }
    let Some(source) = context.source(Guarantee::ShareComplete) else { return };
    let Some(offset) = first_available(&rule_context, source, leader, epoch_history, end) else {
        leader.last_searched_at = rule_context.now;
        leader.skipped_record = None;
        return context.require(true, PASSED_OVER, format_args!("none below {end}"));
    };

    let delivery = leader.deliveries.within(offset..offset + 1).next().map(|(_, delivery)| delivery);
    // The record may become available only when this state write or the next one completes.
    if leader.writes_in_progress > 0 && delivery.is_some_and(|delivery| !delivery.is_acknowledged) {
        return context.count_unchecked(Guarantee::ShareComplete, Unknown::StateChangedDuringRequest);
    }

    leader.last_searched_at = rule_context.now;
    let count = delivery.map_or(0, |delivery| delivery.count);
    let since =
        leader.skipped_record.filter(|known| known.offset == offset).map_or(rule_context.now, |known| known.since);
    leader.skipped_record = Some(SkippedRecord { offset, since });
    let damage = context.replica().and_then(|replica| replica.damage.read_exemption(Offset(offset), since));
    context.require_unless(
        rule_context.is_in_time(requested_at, since, MAX_SKIP_TIME),
        || damage.or(context.deleted_topic_exemption()).or_else(|| context.lost_record_exemption(offset)),
        PASSED_OVER,
        format_args!("fetches have skipped offset {offset} since {}, after {count} deliveries", Seconds(since.0)),
    );
}

/// Returns the first record below `end` that is certainly neither finished nor locked.
fn first_available(
    rule_context: &RuleContext<'_>,
    source: SourceLog<'_>,
    leader: &LeaderState,
    epoch_history: &StateEpochHistory,
    end: i64,
) -> Option<i64> {
    for unfinished in epoch_history.stored_finished.gaps(leader.start.max(epoch_history.stored_start)..end) {
        let mut unavailable = OffsetRangeMap::default();
        for (offsets, delivery) in leader.deliveries.within(unfinished.clone()) {
            let is_locked = !delivery.is_acknowledged
                && rule_context.is_in_time(rule_context.now, delivery.locked_latest, leader.longest_lock);
            if is_locked || delivery.is_final_attempt {
                unavailable.set(offsets, ());
            }
        }
        if let Some(offset) =
            unavailable.gaps(unfinished).into_iter().find_map(|free| source.first_deliverable(free, epoch_history))
        {
            return Some(offset);
        }
    }
    None
}
