//! A log is flushed, and begins a new segment, when its settings say so.

use std::time::Duration;

use runtime::observation::ReplicaRole;

use crate::checks::background::node::{DAMAGED, Log};
use crate::model::partition::bounds::ROUNDING_MS;
use crate::model::replica::maintenance::SeenSegment;

check::rules! {
    /// Deadline: `flush.ms`. Due immediately after `flush.messages` records or a segment roll.
    FLUSH = "work-done/flush", "a log was not flushed when a flush was due";
    /// Not checked: full indexes and jitter.
    ROLL = "work-done/roll", "a segment was not rolled at segment.bytes or segment.ms";
}

pub fn flush(log: &Log<'_>) {
    let from = log.maintenance.unflushed;
    if from >= log.end {
        return;
    }
    // `flush.messages` counts at an append.
    let are_many = log.end.0 - from.0 >= log.settings.flush_messages;
    let are_many = are_many && log.maintenance.metadata_at_append.0 > log.settings.changed;
    let has_rolled = log.directory.segments.last().is_some_and(|active| from < active.base);
    let (period, why) = if are_many {
        (Duration::ZERO, "flush.messages was reached")
    } else if has_rolled {
        (Duration::ZERO, "their segment was rolled")
    } else {
        (log.settings.flush, "flush.ms has passed")
    };
    let detail = format_args!("the records from offset {from} on are not durable, although {why}");
    let mut worker = log.by_settings().named(why).in_state(&[from.0]);
    if has_rolled && !are_many {
        // If the disk has no room for the indexes of that segment, the next roll or the end of the process flushes it.
        worker = worker.tried_once_in(log.directory.name);
    }
    worker.must_finish(period, FLUSH, detail);
}

/// Any first append may exceed the limits of a segment, so only later ones are checked.
pub fn roll(log: &Log<'_>) {
    let Some(active) = log.directory.segments.last().filter(|active| active.base < log.end) else { return };
    let identity = [active.id, log.settings.changed, log.maintenance.cut_at.0.cast_signed(), log.epoch.0.into()];
    let known = log.maintenance.active.get().filter(|seen| seen.identity == identity);
    let worker = log.worker.in_state(&identity);
    let Some(seen) = known.filter(|seen| seen.is_settled) else {
        let since = known.map_or(worker.now(), |seen| seen.since);
        // An append that is under way may have begun with other settings.
        let is_settled = log.settings.changed == 0 || worker.is_over(since, Duration::ZERO);
        let first_ms = log.newest_below(log.end);
        return log.maintenance.active.set(Some(SeenSegment {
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
    // A follower may never get a batch that its leader has compacted.
    let has_all = |is_cleaned: bool| log.role == ReplicaRole::Leader || !is_cleaned;
    let step = log.batches.filter(|it| has_all(it.cleaned.is_some())).and_then(|it| it.step_below(log.end));
    // The log may have other batches than those of another epoch.
    let Some(step) = step.filter(|step| step.base >= seen.end && step.reached_in == Some(log.epoch)) else {
        return;
    };
    let span_ms = step.newest_ms.saturating_sub(seen.first_ms).saturating_sub(ROUNDING_MS);
    let limit = log.settings.segment_ms;
    if span_ms > limit {
        let detail = format_args!("the timestamps of segment {base} span {span_ms} ms, and segment.ms is {limit}");
        worker.unless(log.is_damaged, DAMAGED).must_finish(Duration::ZERO, ROLL, detail);
    }
}
