//! Checks that a broker deletes in time what has expired: segments beyond their retention, obsolete files, and the
//! state of idle producers.

use std::time::Duration;

use protocol::Offset;
use protocol::run_time::Time;
use runtime::observation::ReplicaRole;

use crate::checks::background::backlog::Worker;
use crate::checks::background::directory::{Directory, split_file_name};
use crate::checks::background::node::{DAMAGED, Log, Node};

history_checks::rules! {
    /// Deadline: `file.delete.delay.ms`. An index without a segment must be deleted immediately.
    UNUSED_FILE = "work-done/unused-file", "a broker did not delete an obsolete file";
    /// Also applies to the metadata log. Deadline: `log.retention.check.interval.ms` plus one cleaner pass.
    SEGMENT_BELOW_START = "work-done/segment-below-start",
        "a broker did not delete a segment below the log start offset";
    /// Deadline: a cleaner pass.
    CLEANING_FILES = "work-done/cleaning-files", "the log cleaner left temporary files behind";
    /// Applies to retention by time and by size. Deadline: `log.retention.check.interval.ms` plus one cleaner pass.
    /// Retention by time is not checked for a segment that follows a later or missing timestamp.
    RETENTION = "work-done/retention", "a broker kept a segment beyond retention.ms or retention.bytes";
    /// Deadline: `producer.id.expiration.check.interval.ms`. Not checked: producers whose state a truncation restores,
    /// and the deletion of old producer snapshots.
    PRODUCER_EXPIRY = "work-done/producer-expiry", "a replica kept a producer's state beyond producer.id.expiration.ms";
}

/// The assumed minimum I/O rate of the log cleaner in bytes per second, unless the cleaner is throttled further.
const MIN_CLEANER_BYTES_PER_SECOND: f64 = 5e6;

/// Checks the periodic deletion tasks of one broker, and holds the deadlines that those checks share.
pub struct DeletionChecks<'a> {
    node: &'a Node<'a>,
    /// When the broker's periodic log tasks started.
    tasks_started_at: Time,
    retention_interval: Duration,
    /// The longest time that one cleaner pass over all compacted logs can take. Each log is read twice and written
    /// once.
    pub cleaner_pass_time: Duration,
    /// Like `cleaner_pass_time`, but including the logs whose cleanup policy does not include `compact` now. It may
    /// have
    /// earlier.
    pub pass_time_of_all_logs: Duration,
}

/// Checks that each `.deleted` file is removed after `delay`, and each index together with its segment. If a rename or
/// deletion fails with a disk error, the file may stay until its log is opened again.
pub(crate) fn check_obsolete_files(worker: &Worker<'_>, directory: &Directory<'_>, delay: Duration) {
    for file in directory.files {
        let Some((base, kind)) = split_file_name(file) else { continue };
        let has_segment = || directory.segments.binary_search_by_key(&base, |segment| segment.base).is_ok();
        let period = if kind.ends_with(".deleted") {
            delay
        } else if kind.ends_with("index") && !has_segment() {
            Duration::ZERO
        } else {
            continue;
        };
        worker.keyed_by_name(kind).keyed_by_state(&[file.id]).not_retried_after_error_in(directory.name).must_finish(
            period,
            UNUSED_FILE,
            format_args!("{} still exists", file.path),
        );
    }
}

/// Checks that a segment that lies entirely below the log start offset `start` is deleted within `period`.
pub(crate) fn check_segments_below(worker: &Worker<'_>, directory: &Directory<'_>, start: Offset, period: Duration) {
    if let Some(first) = directory.segments.first()
        && first.end.is_some_and(|end| end <= start)
    {
        let detail = format_args!("segment {} still exists, but the log starts at {start}", first.base);
        worker.keyed_by_state(&[first.id]).must_finish(period, SEGMENT_BELOW_START, detail);
    }
}

impl<'a> DeletionChecks<'a> {
    pub fn new(node: &'a Node<'a>) -> Self {
        let throttle = node.settings.text("log.cleaner.io.max.bytes.per.second").and_then(|text| text.parse().ok());
        let rate = throttle.unwrap_or(MIN_CLEANER_BYTES_PER_SECOND).clamp(1.0, MIN_CLEANER_BYTES_PER_SECOND);
        let mut cleaner_pass_time = Duration::ZERO;
        let mut pass_time_of_all_logs = Duration::ZERO;
        for log in node.logs.values() {
            let size: i64 = log.directory.segments.iter().map(|segment| segment.size).sum();
            let clean_time = Duration::from_secs_f64(3.0 * size as f64 / rate);
            pass_time_of_all_logs += clean_time;
            if log.settings.is_compacted {
                cleaner_pass_time += clean_time;
                log.maintenance.max_compaction_time.set(Some(clean_time));
            }
        }
        Self {
            node,
            tasks_started_at: node.tasks_begin_at(),
            retention_interval: node.settings.duration("log.retention.check.interval.ms", 300_000),
            cleaner_pass_time,
            pass_time_of_all_logs,
        }
    }

    /// The deadline for retention. On a compacted log, retention may have to wait for a cleaner pass.
    fn retention_period(&self, log: &Log<'_>) -> Duration {
        self.retention_interval + if log.settings.is_compacted { self.cleaner_pass_time } else { Duration::ZERO }
    }

    /// Checks that obsolete files and the cleaner's temporary files are deleted in time.
    pub(crate) fn check_file_deletion(&self, log: &Log<'_>) {
        // A truncation of the log neither delays a file deletion nor retries a failed one, so the deadline does not
        // restart.
        check_obsolete_files(&self.node.worker.on(log.partition), log.directory, log.settings.delete_delay);
        for file in log.directory.files {
            if file.path.ends_with(".cleaned") || file.path.ends_with(".swap") {
                let worker =
                    log.worker_for_settings().keyed_by_state(&[file.id]).not_retried_after_error_in(log.directory.name);
                worker.must_finish(self.cleaner_pass_time, CLEANING_FILES, format_args!("{} still exists", file.path));
            }
        }
    }

    /// Checks that the segments below the log start offset are deleted in time.
    pub(crate) fn check_segments_below_start(&self, log: &Log<'_>) {
        let worker = log.worker_for_settings().not_before(self.tasks_started_at);
        check_segments_below(&worker, log.directory, log.start, self.retention_period(log));
    }

    /// Checks that `retention.bytes` and `retention.ms` are applied in time. Only the oldest segment is checked,
    /// because no other segment can be deleted before it.
    pub(crate) fn check_retention(&self, log: &Log<'_>) {
        let settings = log.settings;
        let segments = log.directory.segments_from(log.start);
        let Some(oldest) = segments.first() else { return };
        let end = oldest.end.unwrap_or(log.end);
        let is_deletable = oldest.size > 0 && log.start < end && end <= log.high_watermark;
        if !settings.has_delete_policy || !is_deletable || log.role == ReplicaRole::Offline {
            return;
        }

        let remaining_bytes: i64 = segments[1..].iter().map(|segment| segment.size).sum();
        let (key, limit) = if (0..=remaining_bytes).contains(&settings.retention_bytes) {
            ("retention.bytes", settings.retention_bytes)
        } else if settings.retention_ms >= 0 && self.node.is_older_than(log.newest_below(end), settings.retention_ms) {
            ("retention.ms", settings.retention_ms)
        } else {
            return;
        };

        let detail = format_args!("segment {} is still part of the log, and {key} is {limit}", oldest.base);
        log.worker_for_settings()
            .keyed_by_state(&[oldest.id, end.0, self.node.clock_set_at()])
            .not_before(self.tasks_started_at)
            .exempt_if(log.is_damaged, DAMAGED)
            .must_finish(self.retention_period(log), RETENTION, detail);
    }

    /// Checks that the state of an idle producer without an open transaction expires in time.
    pub(crate) fn check_producer_expiry(&self, log: &Log<'_>) {
        let node = self.node;
        let age_ms = node.settings.number("producer.id.expiration.ms", 86_400_000);
        let is_expired = |oldest_ms: Option<i64>| oldest_ms.is_some_and(|ms| node.is_older_than(ms, age_ms));
        let Some(batches) = log.batches.filter(|batches| is_expired(batches.oldest_producer_ms)) else { return };
        let open_transactions = batches.open_transactions_below(log.end);
        let interval = node.settings.duration("producer.id.expiration.check.interval.ms", 600_000);
        for (id, last) in &log.maintenance.producers {
            if is_expired(batches.newest_by_producer.get(id).copied()) && !open_transactions.contains_key(id) {
                let detail = format_args!("producer {id} has written nothing for more than {age_ms} ms");
                log.worker_for_settings()
                    .keyed_by_state(&[*id, last.0, node.clock_set_at()])
                    .exempt_if(log.is_damaged, DAMAGED)
                    .must_finish(interval, PRODUCER_EXPIRY, detail);
            }
        }
    }
}
