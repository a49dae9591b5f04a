//! Checks brokers with several log directories (JBOD): a failed directory affects only its own replicas, each replica
//! has one log, and the controller knows the directory of that log.

use std::time::Duration;

use protocol::{TopicPartition, Uuid};

use crate::checks::background::backlog::Worker;
use crate::checks::background::node::{
    DAMAGED, FILE_DESCRIPTORS_LIMITED, LOG_DIRECTORY_FAILED, MAX_RECONNECT_BACKOFF, Node, Nodes,
};
use crate::model::metadata::ExistingPartition;
use crate::model::metadata::replay::MetadataBroker;
use crate::model::node::host::directory_of;
use crate::snapshot::DirectorySnapshot;

history_checks::rules! {
    /// A broker with several log directories must serve every directory that is not on a failed disk.
    DIRECTORY_OFFLINE = "work-done/directory-offline",
        "a broker took a log directory offline although its disk had no error";
    /// Deadline: `log.dir.failure.timeout.ms`.
    DIRECTORY_UNREPORTED = "work-done/directory-unreported",
        "a broker neither reported a failed log directory to the controller nor shut down";
    /// Deadline: the reconnect time, plus `controller.socket.timeout.ms`, plus 1.2 s. Not checked: the rate of moves,
    /// and the move of an offline replica.
    DIRECTORY_MOVE = "work-done/directory-move", "a replica move between log directories stalled and was not cancelled";
    /// Not checked: a replica without a log while any directory is offline, and a replica whose source directory failed
    /// during a move.
    REPLICA_OFFLINE = "work-done/replica-offline", "a replica is offline although its log directory is online";
    /// Deadline: the reconnect time, plus `controller.socket.timeout.ms`, plus 1.2 s.
    OFFLINE_IN_SYNC = "work-done/offline-in-sync", "a replica in a failed log directory was not removed from the ISR";
    /// `recovery-sound` checks that the broker opens the right one of the logs. Not checked in an offline directory:
    /// the log of a replica that a reassignment removed, and a log that was copied while its disk was unmounted.
    SECOND_LOG = "work-done/second-log", "a broker has logs for the same replica in two log directories";
    /// Deadline: the reconnect time, plus `controller.socket.timeout.ms`, plus 1.2 s. Not checked: which directory a
    /// new replica gets, and a replica whose missing log is being copied from the leader.
    DIRECTORY_ASSIGNMENT = "work-done/directory-assignment",
        "a broker did not report a replica's log directory to the controller";
}

/// A broker with several log directories.
struct JbodBroker<'a> {
    node: &'a Node<'a>,
    registration: &'a MetadataBroker,
    /// Tracks the work that needs a request to the active controller. `None` if no controller is active, or if the
    /// broker is fenced or has registered no directories.
    controller_work: Option<Worker<'a>>,
    /// The time that a lost request to the controller needs to time out and be retried.
    retry_time: Duration,
}

/// Checks the log directories of one broker in a state snapshot.
pub(crate) fn check_log_directories(
    node: &Node<'_>,
    partitions: &[(TopicPartition, ExistingPartition<'_>)],
    nodes: &Nodes<'_>,
) {
    let id = node.process.node.0;
    let Some(registration) = node.model.metadata.state.brokers.get(&id) else { return };
    if node.host.directories.is_empty() || node.process.unfenced.is_none_or(|it| it.epoch != registration.epoch) {
        return;
    }

    let controller =
        nodes.values().max_by_key(|it| it.process.quorum_leadership.as_ref().map(|it| it.epoch)).unwrap_or(node);
    let peers = [controller.name()];
    let mut controller_work = None;
    if let Some(leading) = &controller.process.quorum_leadership
        && let Some(decided_until) = leading.decided_until
        && !registration.directories().is_empty()
        && !registration.fenced
    {
        let disturbed_at = node.model.disturbed_at(node.name(), controller.name()).unwrap_or_default();
        let worker = node.worker.with_peers(&peers).keyed_by_state(&[leading.epoch.0.into()]);
        controller_work = Some(worker.known_until(decided_until).not_before(disturbed_at));
    }

    let retry_time = node.settings.duration("controller.socket.timeout.ms", 30_000) + MAX_RECONNECT_BACKOFF;
    let broker = JbodBroker { node, registration, controller_work, retry_time };
    broker.check_failed_directories();
    broker.check_moves();
    for (partition, registered) in partitions {
        if registered.state.replicas.contains(&id) {
            broker.check_replica(partition, registered);
        }
    }
}

impl JbodBroker<'_> {
    fn is_offline(&self, directory: &DirectorySnapshot) -> bool {
        self.node.process.directory_failures.offline_directories.contains(&directory.name)
    }

    /// Checks that each offline directory really had a disk error, and is reported to the controller in time.
    fn check_failed_directories(&self) {
        let node = self.node;
        let disks = &node.process.directory_failures;
        for DirectorySnapshot { name, id, is_damaged, .. } in
            node.host.directories.iter().filter(|it| self.is_offline(it))
        {
            let worker = node.worker.keyed_by_name(name);
            if !disks.failed_devices.contains(name.as_str()) {
                let worker = worker
                    .exempt_if(node.host.has_file_limit, FILE_DESCRIPTORS_LIMITED)
                    .exempt_if(*is_damaged, DAMAGED);
                worker.must_finish(Duration::ZERO, DIRECTORY_OFFLINE, format_args!("{name} is offline"));
            }
            if id.is_some_and(|id| {
                self.registration.directories().contains(&id) && !disks.reported_offline.contains(&id)
            }) {
                let timeout = node.settings.duration("log.dir.failure.timeout.ms", 30_000);
                worker.must_finish(
                    timeout,
                    DIRECTORY_UNREPORTED,
                    format_args!("no controller knows that {name} is offline"),
                );
            }
        }
    }

    /// Whether `directory` holds an obsolete log that the broker cannot delete because the directory is offline. The
    /// log is obsolete if a reassignment has since removed the replica, or if the replica has a newer log elsewhere.
    fn is_undeletable_leftover(&self, directory: &DirectorySnapshot, key: (Uuid, i32), log: &str) -> bool {
        let node = self.node;
        let placement = node.model.hosts[node.name()].placement(&directory.name, log);
        let taken_at = node.model.metadata.replicas_removed.get(&key).and_then(|from| from.get(&node.process.node.0));
        let was_taken_away = taken_at.copied() > placement.map(|it| it.applied);
        self.is_offline(directory) && (was_taken_away || placement.is_some_and(|it| it.is_outdated))
    }

    /// Checks that replica moves between directories, which write `-future` logs, make progress.
    fn check_moves(&self) {
        let Some(controller_work) = self.controller_work else { return };
        let mut worker = controller_work;
        let mut last = None;
        for file in self.node.host.files.iter().filter(|file| file.directory().ends_with("-future")) {
            let name = file.directory();
            // The future log of an offline replica may be its only copy, so it stays.
            if self.node.is_of_offline_replica(name) {
                controller_work.keyed_by_name(name).exempt_if(true, LOG_DIRECTORY_FAILED).must_finish(
                    self.retry_time,
                    DIRECTORY_MOVE,
                    format_args!("{name} still exists"),
                );
                continue;
            }
            // The broker moves one replica at a time, so progress in any future log counts for all of them.
            worker = worker.keyed_by_state(&[file.id, file.size]);
            last = Some(name);
        }
        if let Some(name) = last {
            worker.not_retried_after_error_in(name).must_finish(
                self.retry_time,
                DIRECTORY_MOVE,
                format_args!("{name} makes no progress"),
            );
        }
    }

    /// Checks one replica: it is offline only with a reason, has exactly one log, and is assigned to that log's
    /// directory.
    fn check_replica(
        &self,
        partition: &TopicPartition,
        ExistingPartition { topic_id, state, changed_offset: changed }: &ExistingPartition<'_>,
    ) {
        let node = self.node;
        let id = node.process.node.0;
        let key = (*topic_id, partition.partition);
        if node.may_keep_lost_replica_offline(key, state) {
            return;
        }

        let name = directory_of(partition);
        let mut directories_with_log: Vec<_> =
            node.host.directories.iter().filter(|it| it.logs.get(&name) == Some(topic_id)).collect();
        let assigned = self.registration.directory_of(state);
        let is_damaged = node.is_damaged(&name) || node.host.damaged.iter().any(|it| it == "meta.properties");
        let worker = node.worker.on(partition).exempt_if(is_damaged, DAMAGED);
        // The deadline restarts only when the assigned directory changes. Other changes of the partition, such as a
        // rejected request to join the ISR, do not restart it.
        let assigned_id = assigned.unwrap_or(Uuid::ZERO).to_string();
        let controller_work =
            self.controller_work.map(|it| it.on(partition).keyed_by_name(&assigned_id).exempt_if(is_damaged, DAMAGED));

        if node.process.directory_failures.offline_replicas.contains(&key) {
            // A replica without a visible log may have its log in any offline directory. The same holds if the assigned
            // directory seems to be missing, because the broker cannot read the id of an offline directory.
            let ids = node.host.directories.iter().filter_map(|it| it.id);
            let is_assigned_directory_missing = self.registration.is_assigned_elsewhere(state, ids);
            let may_hold_log = |it: &DirectorySnapshot| {
                directories_with_log.is_empty()
                    || is_assigned_directory_missing
                    || it.id == assigned
                    || it.logs.contains_key(&name)
            };
            if node.has_applied(*changed)
                && !node.host.directories.iter().any(|it| self.is_offline(it) && may_hold_log(it))
            {
                // The replica was being moved, and its source directory failed before the move finished.
                let disks = &node.process.directory_failures;
                let has_source_failed =
                    disks.served_from.get(&key).is_some_and(|it| disks.offline_directories.contains(it));
                let worker = worker.exempt_if(has_source_failed, LOG_DIRECTORY_FAILED);
                worker.must_finish(Duration::ZERO, REPLICA_OFFLINE, format_args!("{name} is offline"));
            }
            if let Some(controller_work) = controller_work
                && state.leader >= 0
                && state.isr_members().contains(&id)
            {
                controller_work.must_finish(
                    self.retry_time,
                    OFFLINE_IN_SYNC,
                    format_args!("the controller does not know that {name} is offline"),
                );
            }
            return;
        }

        let has_several = directories_with_log.len() > 1;
        for former in directories_with_log.extract_if(.., |it| self.is_undeletable_leftover(it, key, &name)) {
            if has_several {
                let worker = worker.keyed_by_name(&former.name).exempt_if(true, LOG_DIRECTORY_FAILED);
                worker.must_finish(Duration::ZERO, SECOND_LOG, format_args!("{name} is also in {}", former.name));
            }
        }
        match directories_with_log[..] {
            [one, other, ..] if node.has_applied(*changed) => {
                worker.must_finish(
                    Duration::ZERO,
                    SECOND_LOG,
                    format_args!("{name} is in {} and in {}", one.name, other.name),
                );
            }
            [only] if only.id != assigned && !self.registration.is_copying_log(state) => {
                let prefix = format!("{name}.");
                let is_moving = node.directories.keys().any(|dir| dir.starts_with(&prefix) && dir.ends_with("-future"));
                if let Some(controller_work) = controller_work
                    && !is_moving
                {
                    controller_work.must_finish(
                        self.retry_time,
                        DIRECTORY_ASSIGNMENT,
                        format_args!("{name} is in {}, but the metadata has another directory", only.name),
                    );
                }
            }
            _ => {}
        }
    }
}
