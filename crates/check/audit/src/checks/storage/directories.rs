//! A failed log directory harms only its replicas, each replica has one log, and the controller knows where that is.

use std::time::Duration;

use protocol::{TopicPartition, Uuid};

use crate::checks::background::backlog::Worker;
use crate::checks::background::node::{DAMAGED, FEW_FILES, Node, Nodes, OUT_OF_REACH, RECONNECT};
use crate::model::metadata::Registered;
use crate::model::metadata::replay::MetadataBroker;
use crate::model::node::host::directory_of;
use crate::snapshot::DirectorySnapshot;

check::rules! {
    /// A broker with several log directories must serve every directory that is not on a failed disk.
    DIRECTORY_OFFLINE = "work-done/directory-offline",
        "a broker took a log directory offline although its disk had no error";
    /// Deadline: `log.dir.failure.timeout.ms`.
    DIRECTORY_UNREPORTED = "work-done/directory-unreported",
        "a broker neither reported a failed log directory to the controller nor shut down";
    /// Deadline: the reconnect time, plus `controller.socket.timeout.ms`, plus 1.2 s. Not checked: the rate of moves,
    /// and the move of an offline replica.
    DIRECTORY_MOVE = "work-done/directory-move", "a replica move between log directories stalled and was not cancelled";
    /// Not checked: a replica without a log while a directory is offline, and one whose previous directory failed
    /// before the end of a move.
    REPLICA_OFFLINE = "work-done/replica-offline", "a replica is offline although its log directory is online";
    /// Deadline: the reconnect time, plus `controller.socket.timeout.ms`, plus 1.2 s.
    OFFLINE_IN_SYNC = "work-done/offline-in-sync", "a replica in a failed log directory was not removed from the ISR";
    /// `recovery-sound` compares the log that the broker opens with the one that must serve. Not checked in an offline
    /// directory: the log of a replica that a reassignment took away, or that was copied while its disk was unmounted.
    SECOND_LOG = "work-done/second-log", "a broker has logs for the same replica in two log directories";
    /// Deadline: the reconnect time, plus `controller.socket.timeout.ms`, plus 1.2 s. Not checked: which directory a
    /// new replica gets, and a replica whose missing log is being copied from the leader.
    DIRECTORY_ASSIGNMENT = "work-done/directory-assignment",
        "a broker did not report a replica's log directory to the controller";
}

/// A broker with several log directories.
struct Broker<'a> {
    node: &'a Node<'a>,
    registration: &'a MetadataBroker,
    /// The worker for what needs a request to the controller, if one is active.
    asking: Option<Worker<'a>>,
    /// The time until a request that was lost is repeated and gets through.
    patience: Duration,
}

pub fn keep(node: &Node<'_>, partitions: &[(TopicPartition, Registered<'_>)], nodes: &Nodes<'_>) {
    let id = node.process.node.0;
    let Some(registration) = node.model.metadata.state.brokers.get(&id) else { return };
    if node.host.directories.is_empty() || node.process.running.is_none_or(|it| it.epoch != registration.epoch) {
        return;
    }
    let controller = nodes.values().max_by_key(|it| it.process.leading.as_ref().map(|it| it.epoch)).unwrap_or(node);
    let peers = [controller.name()];
    let mut asking = None;
    if let Some(leading) = &controller.process.leading
        && let Some(decided_until) = leading.decided_until
        && !registration.directories().is_empty()
        && !registration.fenced
    {
        let disturbed_at = node.model.disturbed_at(node.name(), controller.name()).unwrap_or_default();
        let worker = node.worker.with_peers(&peers).in_state(&[leading.epoch.0.into()]);
        asking = Some(worker.known_until(decided_until).not_before(disturbed_at));
    }
    let patience = node.settings.time("controller.socket.timeout.ms", 30_000) + RECONNECT;
    let broker = Broker { node, registration, asking, patience };
    broker.report_failures();
    broker.finish_moves();
    for (partition, registered) in partitions {
        if registered.state.replicas.contains(&id) {
            broker.keep_replica(partition, registered);
        }
    }
}

impl Broker<'_> {
    fn is_offline(&self, directory: &DirectorySnapshot) -> bool {
        self.node.process.disks.offline.contains(&directory.name)
    }

    fn report_failures(&self) {
        let node = self.node;
        let disks = &node.process.disks;
        for DirectorySnapshot { name, id, is_damaged, .. } in
            node.host.directories.iter().filter(|it| self.is_offline(it))
        {
            let worker = node.worker.named(name);
            if !disks.refusing.contains(name.as_str()) {
                let worker = worker.unless(node.host.has_file_limit, FEW_FILES).unless(*is_damaged, DAMAGED);
                worker.must_finish(Duration::ZERO, DIRECTORY_OFFLINE, format_args!("{name} is offline"));
            }
            if id.is_some_and(|id| self.registration.directories().contains(&id) && !disks.reported.contains(&id)) {
                let timeout = node.settings.time("log.dir.failure.timeout.ms", 30_000);
                worker.must_finish(
                    timeout,
                    DIRECTORY_UNREPORTED,
                    format_args!("no controller knows that {name} is offline"),
                );
            }
        }
    }

    /// Whether the broker cannot remove a log that it no longer needs, because this directory is offline. Either a
    /// reassignment has taken the replica away since, or the replica has got another log.
    fn is_left_over(&self, directory: &DirectorySnapshot, key: (Uuid, i32), log: &str) -> bool {
        let node = self.node;
        let placement = node.model.hosts[node.name()].placement(&directory.name, log);
        let taken_at = node.model.metadata.taken_away.get(&key).and_then(|from| from.get(&node.process.node.0));
        let was_taken_away = taken_at.copied() > placement.map(|it| it.applied);
        self.is_offline(directory) && (was_taken_away || placement.is_some_and(|it| it.is_outdated))
    }

    fn finish_moves(&self) {
        let Some(asking) = self.asking else { return };
        let mut worker = asking;
        let mut last = None;
        for file in self.node.host.files.iter().filter(|file| file.directory().ends_with("-future")) {
            let name = file.directory();
            // The future log of an offline replica may be its only copy, so it stays.
            if self.node.is_of_offline_replica(name) {
                asking.named(name).unless(true, OUT_OF_REACH).must_finish(
                    self.patience,
                    DIRECTORY_MOVE,
                    format_args!("{name} still exists"),
                );
                continue;
            }
            // Moves take turns, so the progress of any counts for all.
            worker = worker.in_state(&[file.id, file.size]);
            last = Some(name);
        }
        if let Some(name) = last {
            worker.tried_once_in(name).must_finish(
                self.patience,
                DIRECTORY_MOVE,
                format_args!("{name} makes no progress"),
            );
        }
    }

    fn keep_replica(&self, partition: &TopicPartition, Registered { topic_id, state, changed }: &Registered<'_>) {
        let node = self.node;
        let id = node.process.node.0;
        let key = (*topic_id, partition.partition);
        if node.awaits_missing_log(key, state) {
            return;
        }
        let name = directory_of(partition);
        let mut holders: Vec<_> =
            node.host.directories.iter().filter(|it| it.logs.get(&name) == Some(topic_id)).collect();
        let assigned = self.registration.directory_of(state);
        let is_damaged = node.is_damaged(&name) || node.host.damaged.iter().any(|it| it == "meta.properties");
        let worker = node.worker.on(partition).unless(is_damaged, DAMAGED);
        // Other changes of the partition, such as refused requests to join its ISR, end no work item.
        let named = assigned.unwrap_or(Uuid::ZERO).to_string();
        let asking = self.asking.map(|it| it.on(partition).named(&named).unless(is_damaged, DAMAGED));

        if node.process.disks.offline_replicas.contains(&key) {
            // A replica without a log may have one in any directory that the broker cannot read.
            // So may one whose assigned directory is gone, since the broker cannot read the id of an offline one.
            let ids = node.host.directories.iter().filter_map(|it| it.id);
            let is_gone = self.registration.is_assigned_elsewhere(state, ids);
            let may_have = |it: &DirectorySnapshot| {
                holders.is_empty() || is_gone || it.id == assigned || it.logs.contains_key(&name)
            };
            if node.has_read(*changed) && !node.host.directories.iter().any(|it| self.is_offline(it) && may_have(it)) {
                // The directory that the log was leaving has failed before the end of the move.
                let disks = &node.process.disks;
                let has_source_failed = disks.served_from.get(&key).is_some_and(|it| disks.offline.contains(it));
                let worker = worker.unless(has_source_failed, OUT_OF_REACH);
                worker.must_finish(Duration::ZERO, REPLICA_OFFLINE, format_args!("{name} is offline"));
            }
            if let Some(asking) = asking
                && state.leader >= 0
                && state.members().contains(&id)
            {
                asking.must_finish(
                    self.patience,
                    OFFLINE_IN_SYNC,
                    format_args!("the controller does not know that {name} is offline"),
                );
            }
            return;
        }
        let has_several = holders.len() > 1;
        for former in holders.extract_if(.., |it| self.is_left_over(it, key, &name)) {
            if has_several {
                let worker = worker.named(&former.name).unless(true, OUT_OF_REACH);
                worker.must_finish(Duration::ZERO, SECOND_LOG, format_args!("{name} is also in {}", former.name));
            }
        }
        match holders[..] {
            [one, other, ..] if node.has_read(*changed) => {
                worker.must_finish(
                    Duration::ZERO,
                    SECOND_LOG,
                    format_args!("{name} is in {} and in {}", one.name, other.name),
                );
            }
            [only] if only.id != assigned && !self.registration.is_copying(state) => {
                let prefix = format!("{name}.");
                let is_moving = node.directories.keys().any(|dir| dir.starts_with(&prefix) && dir.ends_with("-future"));
                if let Some(asking) = asking
                    && !is_moving
                {
                    asking.must_finish(
                        self.patience,
                        DIRECTORY_ASSIGNMENT,
                        format_args!("{name} is in {}, but the metadata has another directory", only.name),
                    );
                }
            }
            _ => {}
        }
    }
}
