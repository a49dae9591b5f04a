//! Checks that a broker updates its offset checkpoint files in time, and removes the entries of deleted logs.

use std::time::Duration;

use history::topics::name_of;
use protocol::{Offset, TopicPartition};
use runtime::observation::ReplicaRole;

use crate::checks::background::node::{DAMAGED, Log, Node};
use crate::disk::reader::checkpointed;
use crate::display::ValueOr;
use crate::model::node::host::directory_of;

history_checks::rules! {
    /// Applies to the high watermark, the recovery point and the log start offset. Deadline: the file's checkpoint
    /// interval. Not checked: the checkpoints written during a clean shutdown.
    CHECKPOINT = "work-done/checkpoint", "an offset checkpoint file was not updated in time";
    /// Deadline: the file's checkpoint interval.
    CHECKPOINT_ENTRY = "work-done/checkpoint-entry", "an offset checkpoint file still lists a deleted log";
}

const HIGH_WATERMARKS: &str = "replication-offset-checkpoint";
const RECOVERY_POINTS: &str = "recovery-point-offset-checkpoint";
const LOG_STARTS: &str = "log-start-offset-checkpoint";
pub(crate) const CLEANER_OFFSETS: &str = "cleaner-offset-checkpoint";

/// The topic and partition under which a checkpoint file lists `log`.
pub(crate) fn checkpoint_key(log: &Log<'_>) -> TopicPartition {
    TopicPartition::new(name_of(&log.partition.topic), log.partition.partition)
}

/// Whether a fault has corrupted this checkpoint file.
pub fn is_damaged(node: &Node<'_>, file: &str) -> bool {
    node.host.damaged.iter().any(|path| path == file)
}

/// The offset that the broker would restore from `file` if it restarted now. The file may omit a log start offset that
/// the first segment's base offset already gives.
fn offset_after_restart(file: &str, log: &Log<'_>, stored: Option<Offset>) -> Offset {
    let stored = stored.unwrap_or(Offset::ZERO);
    match log.directory.segments.first() {
        Some(first) if file == LOG_STARTS => stored.max(first.base),
        _ => stored,
    }
}

/// Returns the offset that `file` should have for `log`, or `None` if the file is up to date.
fn unwritten_offset(file: &str, log: &Log<'_>, restored: Offset) -> Option<Offset> {
    match file {
        _ if log.role == ReplicaRole::Offline => None,
        HIGH_WATERMARKS if restored != log.high_watermark => Some(log.high_watermark),
        RECOVERY_POINTS if restored < log.maintenance.durable_end => Some(log.maintenance.durable_end),
        LOG_STARTS if restored < log.start => Some(log.start),
        _ => None,
    }
}

pub fn high_watermark_interval(node: &Node<'_>) -> Duration {
    node.settings.period("replica.high.watermark.checkpoint.interval.ms", 5_000)
}

/// Checks that each of the broker's checkpoint files catches up with the logs within its checkpoint interval.
pub(crate) fn check_checkpoints_are_current(node: &Node<'_>) {
    let high_watermark_period = high_watermark_interval(node);
    let log_checkpoint_period = node.settings.duration("log.flush.offset.checkpoint.interval.ms", 60_000);
    let tasks_started_at = node.tasks_begin_at();
    let names: Vec<_> = node.logs.values().map(checkpoint_key).collect();

    for file in [HIGH_WATERMARKS, RECOVERY_POINTS, LOG_STARTS, CLEANER_OFFSETS] {
        let offsets = checkpointed(&node.host.checkpoints, file);
        let worker = node.worker.keyed_by_name(file).exempt_if(is_damaged(node, file), DAMAGED);
        let worker = if file == HIGH_WATERMARKS { worker } else { worker.not_before(tasks_started_at) };
        let interval = if file == HIGH_WATERMARKS { high_watermark_period } else { log_checkpoint_period };

        for (log, name) in node.logs.values().zip(&names) {
            let stored = offsets.get(name).copied();
            let restored = offset_after_restart(file, log, stored);
            if let Some(expected) = unwritten_offset(file, log, restored) {
                let worker = worker.on_log(log.partition, log.maintenance.truncated_at);
                let detail = format_args!("{file} has {}, expected {expected}", ValueOr(stored, "nothing"));
                // After a truncation the log can grow past the stored offset again, and the broker may write that same
                // offset once more. So the deadline also restarts when the stored offset goes from ahead to behind.
                worker
                    .keyed_by_state(&[
                        stored.map_or(-1, |offset| offset.0),
                        restored.0,
                        i64::from(stored < Some(expected)),
                    ])
                    .must_finish(interval, CHECKPOINT, detail);
            }
        }

        for partition in offsets.keys() {
            if !node.directories.contains_key(directory_of(partition).as_str()) {
                let worker = worker.on(partition).exempt_if(node.is_damaged(file), DAMAGED);
                worker.must_finish(interval, CHECKPOINT_ENTRY, format_args!("{file} lists {partition}"));
            }
        }
    }
}
