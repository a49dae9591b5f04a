//! Checks that a log is flushed and rolls a new segment when its configuration requires it.

use std::time::Duration;

use runtime::observation::ReplicaRole;

use crate::checks::background::node::{DAMAGED, Log};
use crate::model::partition::bounds::TIMESTAMP_STEP_MS;
use crate::model::replica::maintenance::ObservedSegment;

history_checks::rules! {
    /// Deadline: `flush.ms`. Due immediately after `flush.messages` records or a segment roll.
    FLUSH = "work-done/flush", "a log was not flushed when a flush was due";
    /// Not checked: rolls because an index is full, and `segment.jitter.ms`.
    ROLL = "work-done/roll", "a segment was not rolled at segment.bytes or segment.ms";
}

/// Checks that the unflushed records of a log are flushed in time.
pub(crate) fn check_flush(log: &Log<'_>) {
    let from = log.maintenance.unflushed_from;
    if from >= log.end {
        return;
    }

    // Kafka evaluates `flush.messages` only on an append, so a new value counts only after the next append.
    let has_enough_records = log.end.0 - from.0 >= log.settings.flush_messages;
    let is_count_reached = has_enough_records && log.maintenance.metadata_at_append.0 > log.settings.changed_offset;
    let has_rolled = log.directory.segments.last().is_some_and(|active| from < active.base);
    let (period, reason) = if is_count_reached {
        (Duration::ZERO, "flush.messages was reached")
    } else if has_rolled {
        (Duration::ZERO, "their segment was rolled")
    } else {
        (log.settings.max_flush_delay, "flush.ms has passed")
    };

    let detail = format_args!("the records from offset {from} on are not durable, although {reason}");
    let mut worker = log.worker_for_settings().keyed_by_name(reason).keyed_by_state(&[from.0]);
    if has_rolled && !is_count_reached {
        // If the disk is too full for the rolled segment's indexes, the flush waits for the next roll or for shutdown.
        worker = worker.not_retried_after_error_in(log.directory.name);
    }
    worker.must_finish(period, FLUSH, detail);
}

/// Checks that the active segment stays within `segment.bytes` and `segment.ms`. The first append to a segment may
/// exceed these limits, so only the growth after a first observation is checked.
pub(crate) fn check_segment_roll(log: &Log<'_>) {
    let Some(active) = log.directory.segments.last().filter(|active| active.base < log.end) else { return };
    let identity =
        [active.id, log.settings.changed_offset, log.maintenance.truncated_at.0.cast_signed(), log.epoch.0.into()];
    let known = log.maintenance.active_segment.get().filter(|seen| seen.identity == identity);
    let worker = log.worker.keyed_by_state(&identity);

    let Some(seen) = known.filter(|seen| seen.is_settled) else {
        let since = known.map_or(worker.now(), |seen| seen.since);
        // An append in progress may have begun under the previous configuration.
        let is_settled = log.settings.changed_offset == 0 || worker.is_overdue(since, Duration::ZERO);
        let first_ms = log.newest_below(log.end);
        return log.maintenance.active_segment.set(Some(ObservedSegment {
            identity,
            since,
            is_settled,
            size: active.size,
            end: log.end,
            first_ms,
        }));
    };

    let base = active.base;
    let limit = log.settings.segment_bytes;
    if active.size > seen.size.max(limit) {
        let detail = format_args!("segment {base} has grown to {} bytes, and segment.bytes is {limit}", active.size);
        return worker.must_finish(Duration::ZERO, ROLL, detail);
    }

    // A follower may never receive a batch that its leader has removed by compaction.
    let has_all_batches = |is_cleaned: bool| log.role == ReplicaRole::Leader || !is_cleaned;
    let step =
        log.batches.filter(|it| has_all_batches(it.compacted_below.is_some())).and_then(|it| it.step_below(log.end));
    // Only a batch of the current leader epoch is certainly in this replica's log.
    let Some(step) = step.filter(|step| step.base >= seen.end && step.reached_in == Some(log.epoch)) else {
        return;
    };
    let span_ms = step.newest_ms.saturating_sub(seen.first_ms).saturating_sub(TIMESTAMP_STEP_MS);
    let limit = log.settings.segment_ms;
    if span_ms > limit {
        let detail = format_args!("the timestamps of segment {base} span {span_ms} ms, and segment.ms is {limit}");
        worker.exempt_if(log.is_damaged, DAMAGED).must_finish(Duration::ZERO, ROLL, detail);
    }
}
