//! Checks that a replica follows its topic's current configuration: it does nothing that only an earlier or later
//! configuration would allow.

use std::time::Duration;

use protocol::topics::SHARE_GROUPS_TOPIC;

use crate::checks::background::node::{DAMAGED, Log, Node};
use crate::model::replica::maintenance::{ReplicaActions, SettingsPeriod};

history_checks::rules! {
    /// A broker must apply each configuration change, including one that restores an earlier value. Not checked: the
    /// first cleaner pass after a change.
    COMPACTION_WITHOUT_POLICY = "work-done/compaction-without-policy",
        "a log was compacted although its cleanup.policy does not include compact", tags: [Critical];
    /// Not checked: the first 0.5 s after a configuration change; deletions after a DeleteRecords request; deletions by
    /// a share coordinator (see `share-replay`); which of two short retention times applies (`acked-durable` assumes
    /// the shorter one).
    DELETION_WITHOUT_LIMIT = "work-done/deletion-without-limit",
        "a leader deleted records although no retention limit applies to the topic", tags: [Critical];
    /// Not checked: the first 0.5 s after a configuration change, transactional batches, and batches that a coordinator
    /// writes.
    BATCH_LIMIT = "work-done/batch-limit", "a leader accepted a batch larger than max.message.bytes";
    /// Not checked: the first 0.5 s after a configuration change.
    MINIMUM_ISR = "work-done/minimum-isr", "a leader used a lower min.insync.replicas than the topic's configuration";
}

const HOUR_MS: i64 = 3_600_000;

/// Checks what a replica has done against its topic's configuration. After a change, actions are ignored until no
/// request or cleaner pass that began under the old configuration can still be running. `cleaner_pass_time` is the
/// longest time that such a cleaner pass can take.
pub(crate) fn check_topic_config(node: &Node<'_>, log: &Log<'_>, cleaner_pass_time: Duration) {
    let settings = log.settings;
    let replicas = log.registered.state.replicas.len();
    let identity = [settings.changed_offset, log.epoch.0.into(), replicas as i64, node.clock_set_at()];
    let worker = log.worker.keyed_by_state(&identity).exempt_if(log.is_damaged, DAMAGED);

    // Start a new observation period if anything in `identity` changed, once the broker has applied that change.
    let Some(mut watched) = log.maintenance.settings_period.get().filter(|watched| watched.identity == identity) else {
        let watched = SettingsPeriod { identity, since: worker.now(), is_settled: false, has_ended_cleaning: false };
        return log.maintenance.settings_period.set(node.has_applied(log.registered.changed_offset).then_some(watched));
    };

    // Forget the actions that may have begun under the previous configuration.
    let mut acts = log.maintenance.actions.get();
    if !watched.is_settled {
        acts = ReplicaActions::default();
        watched.is_settled = worker.is_overdue(watched.since, Duration::ZERO);
    }
    if !watched.has_ended_cleaning {
        acts.has_compacted = false;
        watched.has_ended_cleaning = worker.is_overdue(watched.since, cleaner_pass_time);
    }
    log.maintenance.settings_period.set(Some(watched));
    log.maintenance.actions.set(acts);

    if acts.has_compacted && !settings.is_compacted {
        worker.must_finish(
            Duration::ZERO,
            COMPACTION_WITHOUT_POLICY,
            format_args!("cleanup.policy does not include `compact`"),
        );
    }

    // Short retention times are checked by C-ACK (`acked-durable`), which knows the age of each record.
    let may_expire = settings.retention_ms >= 0
        && (settings.retention_ms < 24 * HOUR_MS
            || log.batches.is_none()
            || node.is_older_than(log.newest_below(log.start), HOUR_MS));
    let may_delete = settings.has_delete_policy && (settings.retention_bytes >= 0 || may_expire);
    // A share coordinator prunes its own log. C-SHR-REPLAY (`share-replay`) checks how far.
    if acts.has_deleted_without_request && !may_delete && log.partition.topic != SHARE_GROUPS_TOPIC {
        worker.must_finish(Duration::ZERO, DELETION_WITHOUT_LIMIT, format_args!("the log now starts at {}", log.start));
    }

    if acts.largest_batch > settings.max_message_bytes {
        let limit = settings.max_message_bytes;
        let detail = format_args!("accepted a batch of {} bytes, but max.message.bytes is {limit}", acts.largest_batch);
        worker.must_finish(Duration::ZERO, BATCH_LIMIT, detail);
    }

    if let Some(used) = acts.lowest_min_isr
        && used < settings.min_isr.min(replicas)
    {
        let detail = format_args!("the leader used {used}, but min.insync.replicas is {}", settings.min_isr);
        worker.must_finish(Duration::ZERO, MINIMUM_ISR, detail);
    }
}
