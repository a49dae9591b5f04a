//! The checkpoints of a broker follow its logs, and name no others.

use std::time::Duration;

use history::topics::name_of;
use protocol::{Offset, TopicPartition};
use runtime::observation::ReplicaRole;

use crate::checks::background::node::{DAMAGED, Log, Node};
use crate::disk::reader::checkpointed;
use crate::model::node::host::directory_of;
use crate::words::Or;

check::rules! {
    /// Applies to the high watermark, the recovery point and the log start offset. Deadline: the file's checkpoint
    /// interval. Not checked: the checkpoints of a clean stop.
    CHECKPOINT = "work-done/checkpoint", "an offset checkpoint file was not updated in time";
    /// Deadline: the file's checkpoint interval.
    CHECKPOINT_ENTRY = "work-done/checkpoint-entry", "an offset checkpoint file still lists a deleted log";
}

const HIGH_WATERMARKS: &str = "replication-offset-checkpoint";
const RECOVERY_POINTS: &str = "recovery-point-offset-checkpoint";
const LOG_STARTS: &str = "log-start-offset-checkpoint";
pub const CLEANER: &str = "cleaner-offset-checkpoint";

/// The name of a log in a checkpoint.
pub fn name(log: &Log<'_>) -> TopicPartition {
    TopicPartition::new(name_of(&log.partition.topic), log.partition.partition)
}

pub fn is_damaged(node: &Node<'_>, file: &str) -> bool {
    node.host.damaged.iter().any(|path| path == file)
}

/// The offset with which a start of the broker would begin. A file may leave out what that would find anyway.
fn restored(file: &str, log: &Log<'_>, stored: Option<Offset>) -> Offset {
    let stored = stored.unwrap_or(Offset::ZERO);
    match log.directory.segments.first() {
        Some(first) if file == LOG_STARTS => stored.max(first.base),
        _ => stored,
    }
}

/// The offset that a file should have for a log, if it has another one.
fn missing(file: &str, log: &Log<'_>, restored: Offset) -> Option<Offset> {
    match file {
        _ if log.role == ReplicaRole::Offline => None,
        HIGH_WATERMARKS if restored != log.high_watermark => Some(log.high_watermark),
        RECOVERY_POINTS if restored < log.maintenance.durable => Some(log.maintenance.durable),
        LOG_STARTS if restored < log.start => Some(log.start),
        _ => None,
    }
}

pub fn high_watermark_interval(node: &Node<'_>) -> Duration {
    node.settings.period("replica.high.watermark.checkpoint.interval.ms", 5_000)
}

pub fn write(node: &Node<'_>) {
    let of_high_watermarks = high_watermark_interval(node);
    let of_logs = node.settings.time("log.flush.offset.checkpoint.interval.ms", 60_000);
    let begin_at = node.tasks_begin_at();
    let names: Vec<_> = node.logs.values().map(name).collect();
    for file in [HIGH_WATERMARKS, RECOVERY_POINTS, LOG_STARTS, CLEANER] {
        let offsets = checkpointed(&node.host.checkpoints, file);
        let worker = node.worker.named(file).unless(is_damaged(node, file), DAMAGED);
        let worker = if file == HIGH_WATERMARKS { worker } else { worker.not_before(begin_at) };
        let interval = if file == HIGH_WATERMARKS { of_high_watermarks } else { of_logs };
        for (log, name) in node.logs.values().zip(&names) {
            let stored = offsets.get(name).copied();
            let restored = restored(file, log, stored);
            if let Some(due) = missing(file, log, restored) {
                let worker = worker.on_log(log.partition, log.maintenance.cut_at);
                let detail = format_args!("{file} has {}, expected {due}", Or(stored, "nothing"));
                // After a cut the log passes the stored offset again, and the file may get just that once more.
                worker
                    .in_state(&[stored.map_or(-1, |offset| offset.0), restored.0, i64::from(stored < Some(due))])
                    .must_finish(interval, CHECKPOINT, detail);
            }
        }
        for partition in offsets.keys() {
            if !node.directories.contains_key(directory_of(partition).as_str()) {
                let worker = worker.on(partition).unless(node.is_damaged(file), DAMAGED);
                worker.must_finish(interval, CHECKPOINT_ENTRY, format_args!("{file} lists {partition}"));
            }
        }
    }
}
