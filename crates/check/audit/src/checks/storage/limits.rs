//! A log follows its present settings: it stops what they no longer allow, and does not begin before they allow it.

use std::time::Duration;

use protocol::topics::SHARE_GROUPS_TOPIC;

use crate::checks::background::node::{DAMAGED, Log, Node};
use crate::model::replica::maintenance::{Acts, Watched};

check::rules! {
    /// A broker must apply each configuration change, including one that restores an earlier value. Not checked: the
    /// first cleaner pass after a change.
    COMPACTION_WITHOUT_POLICY = "work-done/compaction-without-policy",
        "a log was compacted although its cleanup.policy does not include compact", tags: [Critical];
    /// Not checked: the first 0.5 s after a change; deletions after a DeleteRecords, and those of a share coordinator
    /// (`share-replay`); which of two short retentions applies (`acked-durable` takes the shorter).
    DELETION_WITHOUT_LIMIT = "work-done/deletion-without-limit",
        "a leader deleted records although no retention limit applies to the topic", tags: [Critical];
    /// Not checked: the first 0.5 s after a change, and batches of transactions and of coordinators.
    BATCH_LIMIT = "work-done/batch-limit", "a leader accepted a batch larger than max.message.bytes";
    /// Not checked: the first 0.5 s after a change.
    MINIMUM_ISR = "work-done/minimum-isr", "a leader used a lower min.insync.replicas than the topic's configuration";
}

const HOUR_MS: i64 = 3_600_000;

/// Checks what a replica has done since nothing can be under way that began with other settings. `cleaning` is the
/// longest time that such a compaction may take.
pub fn obey(node: &Node<'_>, log: &Log<'_>, cleaning: Duration) {
    let settings = log.settings;
    let replicas = log.registered.state.replicas.len();
    let identity = [settings.changed, log.epoch.0.into(), replicas as i64, node.clock()];
    let worker = log.worker.in_state(&identity).unless(log.is_damaged, DAMAGED);
    let Some(mut watched) = log.maintenance.watched.get().filter(|watched| watched.identity == identity) else {
        let watched = Watched { identity, since: worker.now(), is_settled: false, has_ended_cleaning: false };
        return log.maintenance.watched.set(node.has_read(log.registered.changed).then_some(watched));
    };
    let mut acts = log.maintenance.acts.get();
    if !watched.is_settled {
        acts = Acts::default();
        watched.is_settled = worker.is_over(watched.since, Duration::ZERO);
    }
    if !watched.has_ended_cleaning {
        acts.has_compacted = false;
        watched.has_ended_cleaning = worker.is_over(watched.since, cleaning);
    }
    log.maintenance.watched.set(Some(watched));
    log.maintenance.acts.set(acts);

    if acts.has_compacted && !settings.is_compacted {
        worker.must_finish(
            Duration::ZERO,
            COMPACTION_WITHOUT_POLICY,
            format_args!("cleanup.policy does not include `compact`"),
        );
    }
    // Short limits are left to C-ACK, which knows the age of each record.
    let may_expire = settings.retention_ms >= 0
        && (settings.retention_ms < 24 * HOUR_MS
            || log.batches.is_none()
            || node.is_older(log.newest_below(log.start), HOUR_MS));
    let may_delete = settings.deletes && (settings.retention_bytes >= 0 || may_expire);
    // A share coordinator moves the start of its own log. C-SHR-REPLAY checks how far.
    if acts.has_deleted_unasked && !may_delete && log.partition.topic != SHARE_GROUPS_TOPIC {
        worker.must_finish(Duration::ZERO, DELETION_WITHOUT_LIMIT, format_args!("the log now starts at {}", log.start));
    }
    if acts.largest_batch > settings.max_message_bytes {
        let limit = settings.max_message_bytes;
        let detail = format_args!("accepted a batch of {} bytes, but max.message.bytes is {limit}", acts.largest_batch);
        worker.must_finish(Duration::ZERO, BATCH_LIMIT, detail);
    }
    if let Some(used) = acts.least_min_isr
        && used < settings.min_isr.min(replicas)
    {
        let detail = format_args!("the leader used {used}, but min.insync.replicas is {}", settings.min_isr);
        worker.must_finish(Duration::ZERO, MINIMUM_ISR, detail);
    }
}
