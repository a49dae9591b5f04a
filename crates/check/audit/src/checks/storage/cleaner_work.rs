//! The cleaner compacts each log that is due, the dirtiest first.

use std::time::Duration;

use protocol::Offset;

use crate::checks::background::node::{DAMAGED, Log, Node};
use crate::checks::storage::checkpoint_work;
use crate::disk::reader::checkpointed;

check::rules! {
    /// The cleaner must compact as `min.cleanable.dirty.ratio` and `max.compaction.lag.ms` require, and advance its
    /// checkpoint. Deadline: `log.cleaner.backoff.ms` plus one cleaner pass. The deadline restarts when the cleaner
    /// marks another log as uncleanable, or could have cleaned a log that was removed or truncated. A checkpoint that
    /// found the disk full has until the next high watermark checkpoint. Not checked: that tombstones and markers are
    /// eventually removed.
    COMPACTION = "work-done/compaction", "a log was not compacted when compaction was due";
}

check::reasons! {
    /// Used by `work-done`. Covers the compaction of a log that the cleaner has marked as uncleanable. `valid-accepted`
    /// checks that decision.
    GIVEN_UP: ByDesign = "log-uncleanable", "the log cleaner marked the log as uncleanable after an error";
    /// Used by `work-done`. Covers a log while the cleaner has been busy with others in the last 0.5 s. The log's
    /// deadline then restarts, at most three times since a dirtier log was last due.
    OTHERS_FIRST: ByDesign = "cleaner-busy", "the log cleaner was busy with other logs";
}

/// A log whose compaction is due.
struct Due<'a> {
    log: &'a Log<'a>,
    /// The first dirty offset.
    from: Offset,
    clean_bytes: i64,
    dirty_bytes: i64,
}

impl Due<'_> {
    fn ratio(&self) -> f64 {
        self.dirty_bytes as f64 / (self.clean_bytes + self.dirty_bytes) as f64
    }
}

/// `cleaning` is the longest time that it takes to compact all logs once.
pub fn compact(node: &Node<'_>, cleaning: Duration) {
    if !node.settings.is_on("log.cleaner.enable", true) || node.settings.number("log.cleaner.threads", 1) < 1 {
        return;
    }
    let cleaned = checkpointed(&node.host.checkpoints, checkpoint_work::CLEANER);
    let mut all = Vec::new();
    for log in node.logs.values().filter(|log| log.is_configured && log.settings.is_compacted) {
        all.extend(due(node, log, cleaned.get(&checkpoint_work::name(log)).copied()));
    }
    let mut highest_ratio = 0.0;
    for due in all.iter().filter(|due| !due.log.maintenance.has_cleaner_given_up && !due.log.is_damaged) {
        highest_ratio = due.ratio().max(highest_ratio);
    }
    for due in &all {
        let Due { log, from, clean_bytes, dirty_bytes } = due;
        let detail = format_args!("{dirty_bytes} bytes from offset {from} on are dirty, {clean_bytes} are clean");
        let mut period = node.settings.time("log.cleaner.backoff.ms", 15_000) + cleaning;
        if log.maintenance.cleaned_to > *from && node.model.hosts[node.name()].has_had_full_disk {
            period += checkpoint_work::high_watermark_interval(node);
        }
        // The period has one turn for each log, but the cleaner may find the others dirty again.
        let is_busy = !log.worker.is_over(node.process.cleaned_besides(log.partition), cleaning);
        log.by_settings()
            .in_state(&[from.0, node.clock()])
            .not_before(node.process.cleaner_free_at)
            .behind_others()
            .put_off_if(is_busy, OTHERS_FIRST)
            .outranked_if(due.ratio() < highest_ratio)
            .unless(log.maintenance.has_cleaner_given_up, GIVEN_UP)
            .unless(log.is_damaged || checkpoint_work::is_damaged(node, checkpoint_work::CLEANER), DAMAGED)
            .must_finish(period, COMPACTION, detail);
    }
}

/// `cleaned` is the first dirty offset, as the checkpoint has it.
fn due<'a>(node: &Node<'_>, log: &'a Log<'a>, cleaned: Option<Offset>) -> Option<Due<'a>> {
    let settings = log.settings;
    let from = cleaned.unwrap_or(Offset::ZERO).max(log.start);
    let committed = log.high_watermark.min(log.maintenance.durable);
    let undecided = log.batches.map(|batches| batches.undecided_below(log.high_watermark));
    let stable = undecided.iter().flat_map(|all| all.values()).fold(committed, |end, first| end.min(*first));
    let mut clean_bytes = 0;
    let mut dirty_bytes = 0;
    let mut is_overdue = false;
    for segment in &log.directory.segments {
        let Some(end) = segment.end else { break };
        if segment.base < from {
            clean_bytes += segment.size;
        }
        if end <= from {
            continue;
        }
        let newest_ms = log.newest_below(end);
        if end > stable || settings.min_lag_ms > 0 && !node.is_older(newest_ms, settings.min_lag_ms) {
            break;
        }
        dirty_bytes += segment.size;
        is_overdue |= segment.size > 0 && node.is_older(newest_ms, settings.max_lag_ms);
    }
    let is_dirty = dirty_bytes as f64 > settings.dirty_ratio * (clean_bytes + dirty_bytes) as f64;
    (is_dirty || is_overdue).then_some(Due { log, from, clean_bytes, dirty_bytes })
}
