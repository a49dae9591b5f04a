//! Each node applies the committed metadata, writes snapshots of them, and removes what these replace.

use std::time::Duration;

use protocol::Offset;
use protocol::topics::METADATA_TOPIC;

use crate::checks::background::backlog::{WORK, Worker};
use crate::checks::background::directory::numbered;
use crate::checks::background::node::{DAMAGED, Node};
use crate::checks::storage::removal;

check::rules! {
    /// Not checked: how soon the broker fetches the metadata before the faults heal (afterwards `progress` applies).
    METADATA_APPLIED = "work-done/metadata-applied", "a node did not apply committed metadata records";
    /// Both the byte threshold and the time threshold apply.
    METADATA_SNAPSHOT = "work-done/metadata-snapshot", "a node did not write a metadata snapshot when one was due";
    /// Deadline: 60 s, or `wavetank.world.upkeep.ms`. Not checked: `metadata.max.retention.ms`.
    METADATA_RETENTION = "work-done/metadata-retention", "a node kept a metadata snapshot beyond the retention limit";
}

check::reasons! {
    /// Used by `work-done`. Covers one overdue metadata snapshot.
    FAILED: Unchecked = "snapshot-may-have-failed", "a disk error may have aborted the metadata snapshot";
}

fn directory_name() -> String {
    format!("{METADATA_TOPIC}-0")
}

fn worker<'a>(node: &Node<'a>) -> Worker<'a> {
    node.worker.unless(node.is_damaged(&directory_name()), DAMAGED)
}

pub fn apply(node: &Node<'_>) {
    let next = node.process.applied.plus(1);
    let committed = node.process.quorum_high_watermark;
    if next < committed {
        let detail = format_args!("records are applied below {next}, but the high watermark is {committed}");
        worker(node).in_state(&[next.0]).must_finish(Duration::ZERO, METADATA_APPLIED, detail);
    }
}

/// A node looks whether a snapshot is due when it applies a batch.
pub fn write_snapshots(node: &Node<'_>) {
    let Some(unsaved) = node.process.unsaved else { return };
    let bytes = node.settings.number("metadata.log.max.record.bytes.between.snapshots", 20 << 20);
    let interval = node.settings.time("metadata.log.max.snapshot.interval.ms", 3_600_000);
    let is_old = !interval.is_zero() && node.worker.after(unsaved.since, interval + WORK) < unsaved.last_at;
    let has_failed = unsaved.since < node.model.clocks.of(node.name()).failing_until();
    if (unsaved.bytes >= bytes || is_old) && !node.model.metadata.state.in_transaction() {
        let since = history::Seconds(unsaved.since.0);
        let detail = format_args!("no snapshot since {since}, although {} bytes were applied", unsaved.bytes);
        worker(node).in_state(&[unsaved.since.0.cast_signed()]).unless(has_failed, FAILED).must_finish(
            Duration::ZERO,
            METADATA_SNAPSHOT,
            detail,
        );
    }
}

pub fn remove_old_files(node: &Node<'_>) {
    let Some(directory) = node.directories.get(directory_name().as_str()) else { return };
    let worker = worker(node);
    let interval = node.settings.time("wavetank.world.upkeep.ms", 60_000).min(Duration::from_secs(60));
    removal::delete_marked(&worker, directory, node.settings.delete_delay());
    removal::remove_below(&worker, directory, node.process.quorum_start, interval);

    let mut snapshots = Vec::new();
    for file in directory.files {
        // The one at offset 0 only names the first voters.
        if let Some((end, rest)) = numbered(file)
            && rest.ends_with(".checkpoint")
            && end > Offset::ZERO
        {
            snapshots.push((end, file));
        }
    }
    let [(end, oldest), _, ..] = snapshots[..] else { return };
    let of_log: i64 = directory.segments_from(end).iter().map(|segment| segment.size).sum();
    let bytes = of_log + snapshots.iter().map(|(_, file)| file.size).sum::<i64>();
    let limit = node.settings.number("metadata.max.retention.bytes", 100 << 20);
    if (0..bytes).contains(&limit) || end < node.process.quorum_start {
        let detail = format_args!("{} still exists, with {bytes} bytes retained from there on", oldest.path);
        worker.in_state(&[oldest.id]).tried_once_in(directory.name).must_finish(interval, METADATA_RETENTION, detail);
    }
}
