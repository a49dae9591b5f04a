//! Each node must apply the committed metadata, write metadata snapshots, and delete the files that a snapshot
//! replaces.

use std::time::Duration;

use protocol::Offset;
use protocol::topics::METADATA_TOPIC;

use crate::checks::background::backlog::{WORK_ALLOWANCE, Worker};
use crate::checks::background::directory::split_file_name;
use crate::checks::background::node::{DAMAGED, Node};
use crate::checks::storage::removal;

history_checks::rules! {
    /// Not checked: how soon the broker fetches the metadata before the faults heal (afterwards `progress` applies).
    METADATA_APPLIED = "work-done/metadata-applied", "a node did not apply committed metadata records";
    /// A snapshot is due after `metadata.log.max.record.bytes.between.snapshots` or
    /// `metadata.log.max.snapshot.interval.ms`, whichever is reached first.
    METADATA_SNAPSHOT = "work-done/metadata-snapshot", "a node did not write a metadata snapshot when one was due";
    /// Deadline: 60 s, or `wavetank.world.upkeep.ms`. Not checked: `metadata.max.retention.ms`.
    METADATA_RETENTION = "work-done/metadata-retention", "a node kept a metadata snapshot beyond the retention limit";
}

history_checks::reasons! {
    /// Used by `work-done`. Covers one overdue metadata snapshot.
    SNAPSHOT_MAY_HAVE_FAILED: Unchecked = "snapshot-may-have-failed",
        "a disk error may have aborted the metadata snapshot";
}

fn directory_name() -> String {
    format!("{METADATA_TOPIC}-0")
}

fn metadata_worker<'a>(node: &Node<'a>) -> Worker<'a> {
    node.worker.exempt_if(node.is_damaged(&directory_name()), DAMAGED)
}

pub(crate) fn check_metadata_applied(node: &Node<'_>) {
    let next = node.process.applied_offset.plus(1);
    let committed = node.process.quorum_high_watermark;
    if next < committed {
        let detail = format_args!("records are applied below {next}, but the high watermark is {committed}");
        metadata_worker(node).keyed_by_state(&[next.0]).must_finish(Duration::ZERO, METADATA_APPLIED, detail);
    }
}

/// A node checks whether a snapshot is due only when it applies a batch, so the interval counts up to the last batch.
pub(crate) fn check_snapshot_written(node: &Node<'_>) {
    let Some(unsaved) = node.process.since_snapshot else { return };
    let max_bytes = node.settings.number("metadata.log.max.record.bytes.between.snapshots", 20 << 20);
    let interval = node.settings.duration("metadata.log.max.snapshot.interval.ms", 3_600_000);
    let is_interval_over =
        !interval.is_zero() && node.worker.timer_end(unsaved.since, interval + WORK_ALLOWANCE) < unsaved.last_at;
    let has_failed = unsaved.since < node.model.clocks.for_host(node.name()).disk_retry_until();
    if (unsaved.bytes >= max_bytes || is_interval_over) && !node.model.metadata.state.in_transaction() {
        let since = history::Seconds(unsaved.since.0);
        let detail = format_args!("no snapshot since {since}, although {} bytes were applied", unsaved.bytes);
        metadata_worker(node)
            .keyed_by_state(&[unsaved.since.0.cast_signed()])
            .exempt_if(has_failed, SNAPSHOT_MAY_HAVE_FAILED)
            .must_finish(Duration::ZERO, METADATA_SNAPSHOT, detail);
    }
}

pub(crate) fn check_old_files_removed(node: &Node<'_>) {
    let Some(directory) = node.directories.get(directory_name().as_str()) else { return };
    let worker = metadata_worker(node);
    let interval = node.settings.duration("wavetank.world.upkeep.ms", 60_000).min(Duration::from_secs(60));
    removal::check_obsolete_files(&worker, directory, node.settings.delete_delay());
    removal::check_segments_below(&worker, directory, node.process.quorum_start, interval);

    let mut snapshots = Vec::new();
    for file in directory.files {
        // The snapshot at offset 0 only names the initial voters, and does not count.
        if let Some((end, rest)) = split_file_name(file)
            && rest.ends_with(".checkpoint")
            && end > Offset::ZERO
        {
            snapshots.push((end, file));
        }
    }

    // The oldest snapshot must be deleted if a newer one exists, and either the retention limit is exceeded or the log
    // starts after the oldest snapshot.
    let [(end, oldest), _, ..] = snapshots[..] else { return };
    let log_bytes: i64 = directory.segments_from(end).iter().map(|segment| segment.size).sum();
    let retained_bytes = log_bytes + snapshots.iter().map(|(_, file)| file.size).sum::<i64>();
    let limit = node.settings.number("metadata.max.retention.bytes", 100 << 20);
    if (0..retained_bytes).contains(&limit) || end < node.process.quorum_start {
        let detail = format_args!("{} still exists, with {retained_bytes} bytes retained from there on", oldest.path);
        worker.keyed_by_state(&[oldest.id]).not_retried_after_error_in(directory.name).must_finish(
            interval,
            METADATA_RETENTION,
            detail,
        );
    }
}
