//! A log loses what is due: segments beyond its retention, files that are set aside, and producers.

use std::time::Duration;

use protocol::Offset;
use protocol::run_time::Time;
use runtime::observation::ReplicaRole;

use crate::checks::background::backlog::Worker;
use crate::checks::background::directory::{Directory, numbered};
use crate::checks::background::node::{DAMAGED, Log, Node};

check::rules! {
    /// Deadline: `file.delete.delay.ms`. An index without a segment must be deleted immediately.
    UNUSED_FILE = "work-done/unused-file", "a broker did not delete an obsolete file";
    /// Also applies to the metadata log. Deadline: `log.retention.check.interval.ms` plus one cleaner pass.
    SEGMENT_BELOW_START = "work-done/segment-below-start",
        "a broker did not delete a segment below the log start offset";
    /// Deadline: a cleaner pass.
    CLEANING_FILES = "work-done/cleaning-files", "the log cleaner left temporary files behind";
    /// Applies to retention by time and by size. Deadline: `log.retention.check.interval.ms` plus one cleaner pass. Not
    /// checked by time: segments after a later or missing timestamp.
    RETENTION = "work-done/retention", "a broker kept a segment beyond retention.ms or retention.bytes";
    /// Deadline: `producer.id.expiration.check.interval.ms`. Not checked: producers that a truncation restores, and old
    /// producer snapshots.
    PRODUCER_EXPIRY = "work-done/producer-expiry", "a replica kept a producer's state beyond producer.id.expiration.ms";
}

/// A cleaner reads and writes at least so many bytes in a second, unless it is throttled.
const CLEANER_RATE: f64 = 5e6;

/// The periodic work of a broker.
pub struct Upkeep<'a> {
    node: &'a Node<'a>,
    begins_at: Time,
    retention_interval: Duration,
    /// The longest time that it takes to compact all logs once. Each is read twice, and written.
    pub cleaning: Duration,
    /// The same with the logs that are not compacted now, but may have been.
    pub cleaning_of_all: Duration,
}

/// Files that are marked as deleted go after `delay`, and indexes go with their segment. One that the disk refuses to
/// rename or delete goes when its log is opened.
pub fn delete_marked(worker: &Worker<'_>, directory: &Directory<'_>, delay: Duration) {
    for file in directory.files {
        let Some((base, kind)) = numbered(file) else { continue };
        let has_segment = || directory.segments.binary_search_by_key(&base, |segment| segment.base).is_ok();
        let period = if kind.ends_with(".deleted") {
            delay
        } else if kind.ends_with("index") && !has_segment() {
            Duration::ZERO
        } else {
            continue;
        };
        worker.named(kind).in_state(&[file.id]).tried_once_in(directory.name).must_finish(
            period,
            UNUSED_FILE,
            format_args!("{} still exists", file.path),
        );
    }
}

/// A segment whose offsets are all below `start` goes after `period`.
pub fn remove_below(worker: &Worker<'_>, directory: &Directory<'_>, start: Offset, period: Duration) {
    if let Some(first) = directory.segments.first()
        && first.end.is_some_and(|end| end <= start)
    {
        let detail = format_args!("segment {} still exists, but the log starts at {start}", first.base);
        worker.in_state(&[first.id]).must_finish(period, SEGMENT_BELOW_START, detail);
    }
}

impl<'a> Upkeep<'a> {
    pub fn of(node: &'a Node<'a>) -> Self {
        let throttle = node.settings.text("log.cleaner.io.max.bytes.per.second").and_then(|text| text.parse().ok());
        let rate = throttle.unwrap_or(CLEANER_RATE).clamp(1.0, CLEANER_RATE);
        let mut cleaning = Duration::ZERO;
        let mut cleaning_of_all = Duration::ZERO;
        for log in node.logs.values() {
            let size: i64 = log.directory.segments.iter().map(|segment| segment.size).sum();
            let own = Duration::from_secs_f64(3.0 * size as f64 / rate);
            cleaning_of_all += own;
            if log.settings.is_compacted {
                cleaning += own;
                log.maintenance.cleaning.set(Some(own));
            }
        }
        Self {
            node,
            begins_at: node.tasks_begin_at(),
            retention_interval: node.settings.time("log.retention.check.interval.ms", 300_000),
            cleaning,
            cleaning_of_all,
        }
    }

    /// Retention waits for a cleaning of the log.
    fn retention_period(&self, log: &Log<'_>) -> Duration {
        self.retention_interval + if log.settings.is_compacted { self.cleaning } else { Duration::ZERO }
    }

    pub fn delete_files(&self, log: &Log<'_>) {
        // A truncation neither delays the deletion of a file nor repeats one that has failed.
        delete_marked(&self.node.worker.on(log.partition), log.directory, log.settings.delete_delay);
        for file in log.directory.files {
            if file.path.ends_with(".cleaned") || file.path.ends_with(".swap") {
                let worker = log.by_settings().in_state(&[file.id]).tried_once_in(log.directory.name);
                worker.must_finish(self.cleaning, CLEANING_FILES, format_args!("{} still exists", file.path));
            }
        }
    }

    pub fn remove_below_start(&self, log: &Log<'_>) {
        let worker = log.by_settings().not_before(self.begins_at);
        remove_below(&worker, log.directory, log.start, self.retention_period(log));
    }

    /// Only the oldest segment is checked, since it keeps all others.
    pub fn apply_retention(&self, log: &Log<'_>) {
        let settings = log.settings;
        let segments = log.directory.segments_from(log.start);
        let Some(oldest) = segments.first() else { return };
        let end = oldest.end.unwrap_or(log.end);
        let may_go = oldest.size > 0 && log.start < end && end <= log.high_watermark;
        if !settings.deletes || !may_go || log.role == ReplicaRole::Offline {
            return;
        }
        let others: i64 = segments[1..].iter().map(|segment| segment.size).sum();
        let (key, limit) = if (0..=others).contains(&settings.retention_bytes) {
            ("retention.bytes", settings.retention_bytes)
        } else if settings.retention_ms >= 0 && self.node.is_older(log.newest_below(end), settings.retention_ms) {
            ("retention.ms", settings.retention_ms)
        } else {
            return;
        };
        let detail = format_args!("segment {} is still part of the log, and {key} is {limit}", oldest.base);
        log.by_settings()
            .in_state(&[oldest.id, end.0, self.node.clock()])
            .not_before(self.begins_at)
            .unless(log.is_damaged, DAMAGED)
            .must_finish(self.retention_period(log), RETENTION, detail);
    }

    pub fn expire_producers(&self, log: &Log<'_>) {
        let node = self.node;
        let age_ms = node.settings.number("producer.id.expiration.ms", 86_400_000);
        let has_old = |oldest_ms: Option<i64>| oldest_ms.is_some_and(|ms| node.is_older(ms, age_ms));
        let Some(batches) = log.batches.filter(|batches| has_old(batches.oldest_ms)) else { return };
        let undecided = batches.undecided_below(log.end);
        let interval = node.settings.time("producer.id.expiration.check.interval.ms", 600_000);
        for (id, last) in &log.maintenance.producers {
            if has_old(batches.producers.get(id).copied()) && !undecided.contains_key(id) {
                let detail = format_args!("producer {id} has written nothing for more than {age_ms} ms");
                log.by_settings().in_state(&[*id, last.0, node.clock()]).unless(log.is_damaged, DAMAGED).must_finish(
                    interval,
                    PRODUCER_EXPIRY,
                    detail,
                );
            }
        }
    }
}
