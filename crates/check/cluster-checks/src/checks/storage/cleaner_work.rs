//! Checks that the log cleaner compacts each log that is due, starting with the highest dirty ratio.

use std::time::Duration;

use protocol::Offset;

use crate::checks::background::node::{DAMAGED, Log, Node};
use crate::checks::storage::checkpoint_work;
use crate::disk::reader::checkpointed;

history_checks::rules! {
    /// The cleaner must compact as `min.cleanable.dirty.ratio` and `max.compaction.lag.ms` require, and advance its
    /// checkpoint. Deadline: `log.cleaner.backoff.ms` plus one cleaner pass. The deadline restarts when the cleaner
    /// marks another log as uncleanable, or may have spent time on a log that was removed or truncated. If the disk was
    /// full, the checkpoint may wait for the next high watermark checkpoint. Not checked: that tombstones and markers
    /// are eventually removed.
    COMPACTION = "work-done/compaction", "a log was not compacted when compaction was due";
}

history_checks::reasons! {
    /// Used by `work-done`. Covers the compaction of a log that the cleaner has marked as uncleanable. `valid-accepted`
    /// checks that decision.
    UNCLEANABLE: ByDesign = "log-uncleanable", "the log cleaner marked the log as uncleanable after an error";
    /// Used by `work-done`. Covers a log while the cleaner has been busy with other logs in the last 0.5 s. The log's
    /// deadline then restarts, at most three times since a log with a higher dirty ratio was last due.
    CLEANER_BUSY: ByDesign = "cleaner-busy", "the log cleaner was busy with other logs";
}

/// A log whose compaction is due.
struct CleanableLog<'a> {
    log: &'a Log<'a>,
    first_dirty_offset: Offset,
    clean_bytes: i64,
    dirty_bytes: i64,
}

impl CleanableLog<'_> {
    fn dirty_ratio(&self) -> f64 {
        self.dirty_bytes as f64 / (self.clean_bytes + self.dirty_bytes) as f64
    }
}

/// Checks that each log whose compaction is due gets compacted in time. `cleaner_pass_time` is the longest time that
/// one pass over all logs can take.
pub(crate) fn check_compaction_runs(node: &Node<'_>, cleaner_pass_time: Duration) {
    if !node.settings.is_enabled("log.cleaner.enable", true) || node.settings.number("log.cleaner.threads", 1) < 1 {
        return;
    }

    let checkpointed_offsets = checkpointed(&node.host.checkpoints, checkpoint_work::CLEANER_OFFSETS);
    let mut cleanable_logs = Vec::new();
    for log in node.logs.values().filter(|log| log.is_configured && log.settings.is_compacted) {
        cleanable_logs.extend(cleanable_log(
            node,
            log,
            checkpointed_offsets.get(&checkpoint_work::checkpoint_key(log)).copied(),
        ));
    }

    let mut highest_ratio = 0.0;
    for due in cleanable_logs.iter().filter(|due| !due.log.maintenance.has_cleaner_given_up && !due.log.is_damaged) {
        highest_ratio = due.dirty_ratio().max(highest_ratio);
    }

    for due in &cleanable_logs {
        let CleanableLog { log, first_dirty_offset, clean_bytes, dirty_bytes } = due;
        let detail =
            format_args!("{dirty_bytes} bytes from offset {first_dirty_offset} on are dirty, {clean_bytes} are clean");
        let mut period = node.settings.duration("log.cleaner.backoff.ms", 15_000) + cleaner_pass_time;
        if log.maintenance.compacted_to > *first_dirty_offset && node.model.hosts[node.name()].has_had_full_disk {
            period += checkpoint_work::high_watermark_interval(node);
        }

        // The period allows one pass over each log, but the cleaner may find the other logs dirty again and take them
        // first.
        let is_busy =
            !log.worker.is_overdue(node.process.last_compaction_of_other_log(log.partition), cleaner_pass_time);
        log.worker_for_settings()
            .keyed_by_state(&[first_dirty_offset.0, node.clock_set_at()])
            .not_before(node.process.cleaner_free_at)
            .queued_behind_other_work()
            .postpone_if(is_busy, CLEANER_BUSY)
            .with_more_urgent_work_if(due.dirty_ratio() < highest_ratio)
            .exempt_if(log.maintenance.has_cleaner_given_up, UNCLEANABLE)
            .exempt_if(log.is_damaged || checkpoint_work::is_damaged(node, checkpoint_work::CLEANER_OFFSETS), DAMAGED)
            .must_finish(period, COMPACTION, detail);
    }
}

/// Returns the clean and dirty sizes of `log` if its compaction is due. `checkpoint` is the first dirty offset
/// according to `cleaner-offset-checkpoint`.
fn cleanable_log<'a>(node: &Node<'_>, log: &'a Log<'a>, checkpoint: Option<Offset>) -> Option<CleanableLog<'a>> {
    let settings = log.settings;
    let first_dirty_offset = checkpoint.unwrap_or(Offset::ZERO).max(log.start);
    let committed = log.high_watermark.min(log.maintenance.durable_end);
    let open_transactions = log.batches.map(|batches| batches.open_transactions_below(log.high_watermark));
    let last_stable_offset =
        open_transactions.iter().flat_map(|offsets| offsets.values()).fold(committed, |end, first| end.min(*first));

    let mut clean_bytes = 0;
    let mut dirty_bytes = 0;
    let mut is_overdue = false;
    for segment in &log.directory.segments {
        let Some(end) = segment.end else { break };
        if segment.base < first_dirty_offset {
            clean_bytes += segment.size;
        }
        if end <= first_dirty_offset {
            continue;
        }
        let newest_ms = log.newest_below(end);
        if end > last_stable_offset || settings.min_lag_ms > 0 && !node.is_older_than(newest_ms, settings.min_lag_ms) {
            break;
        }
        dirty_bytes += segment.size;
        is_overdue |= segment.size > 0 && node.is_older_than(newest_ms, settings.max_lag_ms);
    }

    let is_dirty = dirty_bytes as f64 > settings.dirty_ratio * (clean_bytes + dirty_bytes) as f64;
    (is_dirty || is_overdue).then_some(CleanableLog { log, first_dirty_offset, clean_bytes, dirty_bytes })
}
