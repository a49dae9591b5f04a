//! A node and its logs as they are in one state snapshot. This is the input of the rules for background work.

use std::sync::Arc;
use std::time::Duration;

use collections::SortedMap;
use history::hosts::partition_of;
use history::topics::name_of;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset, TopicPartition, Uuid};
use runtime::observation::ReplicaRole;

use crate::checks::background::backlog::{Dependencies, Worker, mix_into_hash};
use crate::checks::background::directory::Directory;
use crate::model::Model;
use crate::model::metadata::ExistingPartition;
use crate::model::metadata::replay::MetadataPartition;
use crate::model::metadata::settings::{LogSettings, Settings};
use crate::model::node::host::directory_of;
use crate::model::node::process::Process;
use crate::model::partition::bounds::BatchBounds;
use crate::model::replica::maintenance::Maintenance;
use crate::snapshot::{HostSnapshot, StateSnapshot};

history_checks::reasons! {
    /// Used by `work-done`. Covers overdue work if the process may have read corrupt bytes of the log or checkpoint.
    pub DAMAGED: Unchecked = "work-needs-corrupt-file", "a fault corrupted data that the background work may need";
    /// Used by `work-done`. Covers overdue work that needs a file descriptor, if `hardware.open_files` is set.
    pub FILE_DESCRIPTORS_LIMITED: Unchecked = "file-descriptors-limited",
        "the process may have run out of file descriptors";
    /// Used by `work-done`. Covers the log of an earlier assignment in an offline directory, a replica whose source
    /// directory failed during a move, and the `-future` and `-delete` directories of an offline replica.
    pub LOG_DIRECTORY_FAILED: ByDesign = "log-directory-failed", "the background work needs a failed log directory";
}

/// The longest pause between two attempts to connect: `reconnect.backoff.max.ms` with its jitter.
pub(crate) const MAX_RECONNECT_BACKOFF: Duration = Duration::from_millis(1_200);

/// The nodes whose process is running and has not begun to shut down.
pub type Nodes<'a> = SortedMap<NodeId, Node<'a>>;

/// Hashes the state whose change can make a work item unnecessary, such as a restart, a new role or new settings.
pub(crate) fn hash_dependency_state(nodes: &Nodes<'_>, snapshot: &StateSnapshot, dependencies: &Dependencies) -> u64 {
    let mut hash = u64::from(snapshot.are_logs_held);
    for node in nodes.values().filter(|node| dependencies.hosts.contains(node.name())) {
        let started_at = node.process.started_at.0.cast_signed();
        let failing_until = node.model.clocks.for_host(node.name()).disk_retry_until().0.cast_signed();
        let led_quorum_epoch = node.process.quorum_leadership.as_ref().map_or(-1, |leading| leading.epoch.0.into());
        let brokers_changed = node.model.metadata.brokers_changed;
        hash = mix_into_hash(
            hash,
            &[
                started_at,
                failing_until,
                led_quorum_epoch,
                brokers_changed,
                node.clock_set_at(),
                node.settings.changed_offset(),
            ],
        );
        if let Some(log) = dependencies.log.as_ref().and_then(|partition| node.logs.get(partition)) {
            let truncated_at = log.maintenance.truncated_at.0.cast_signed();
            hash = mix_into_hash(
                hash,
                &[truncated_at, log.epoch.0.into(), log.registered.changed_offset.0, log.settings.changed_offset],
            );
        }
    }
    hash
}

/// A running node in one state snapshot.
pub struct Node<'a> {
    pub model: &'a Model,
    pub process: &'a Process,
    pub host: &'a HostSnapshot,
    pub worker: Worker<'a>,
    pub settings: Settings<'a>,
    pub directories: &'a SortedMap<&'a str, Directory<'a>>,
    /// The open logs. The name of a recreated topic has a suffix, such as `orders~2`. The map is empty until the broker
    /// has been unfenced.
    pub logs: SortedMap<&'a TopicPartition, Log<'a>>,
}

/// An open log of a partition that exists in the committed metadata.
pub struct Log<'a> {
    pub partition: &'a TopicPartition,
    /// Until the replica has reported a role for the open log, it counts as offline, without an epoch or a high
    /// watermark.
    pub role: ReplicaRole,
    pub epoch: LeaderEpoch,
    pub high_watermark: Offset,
    pub start: Offset,
    pub end: Offset,
    pub maintenance: &'a Maintenance,
    /// The partition's state in the committed metadata.
    pub registered: ExistingPartition<'a>,
    pub directory: &'a Directory<'a>,
    pub batches: Option<&'a BatchBounds>,
    pub settings: LogSettings,
    /// Whether the node has applied the metadata record of `settings`. Until then its settings are unknown.
    pub is_configured: bool,
    pub is_damaged: bool,
    /// Reports work on this log. Truncating the log drops the pending items.
    pub worker: Worker<'a>,
}

impl<'a> Log<'a> {
    /// A worker for work that the topic's settings require. Changing the settings drops the pending items.
    pub(crate) fn worker_for_settings(&self) -> Worker<'a> {
        self.worker.keyed_by_state(&[self.settings.changed_offset])
    }

    /// Whether the replica is in the partition's latest leader epoch.
    pub fn is_current(&self) -> bool {
        self.epoch.0 == self.registered.state.leader_epoch
    }

    /// An upper bound for the timestamps of the batches below `end`.
    pub(crate) fn newest_below(&self, end: Offset) -> i64 {
        self.batches.map_or(i64::MAX, |batches| batches.newest_below(end))
    }
}

impl<'a> Node<'a> {
    /// Whether the broker may keep a replica offline because the log was lost with a disk, or removed as corrupt.
    ///
    /// `key` is the topic id and the partition number. The broker must create the log once the partition has a leader
    /// and the broker's registration marks the lost replica as being copied.
    pub(crate) fn may_keep_lost_replica_offline(&self, key: (Uuid, i32), state: &MetadataPartition) -> bool {
        let process = self.process;
        let registration = self.model.metadata.state.brokers.get(&process.node.0);
        let is_marked_lost = registration.is_some_and(|it| it.is_log_missing(state));
        let may_copy = state.leader >= 0 && registration.is_some_and(|it| it.is_copying_log(state));
        let has_lost_logs =
            self.model.replaced_disks.contains(&process.node) || self.model.hosts[self.name()].has_removed_damaged_log;
        let may_stay_offline =
            if is_marked_lost { !may_copy && state.leader != process.node.0 } else { process.unfenced.is_none() };
        has_lost_logs && process.directory_failures.offline_replicas.contains(&key) && may_stay_offline
    }

    /// Whether a `-future` or `-delete` directory belongs to a replica that the broker has taken offline.
    pub(crate) fn is_of_offline_replica(&self, directory_name: &str) -> bool {
        let Some(original) = directory_name.rsplit_once('.').and_then(|(name, _)| partition_of(name)) else {
            return false;
        };
        self.process.directory_failures.offline_replicas.iter().any(|(topic_id, partition)| {
            *partition == original.partition
                && self.model.topics.get(topic_id).is_some_and(|topic| original.topic == name_of(topic))
        })
    }

    pub fn new(
        model: &'a Model,
        process: &'a Process,
        host: &'a HostSnapshot,
        directories: &'a SortedMap<&'a str, Directory<'a>>,
        worker: Worker<'a>,
    ) -> Self {
        let settings = Settings::new(&model.metadata, process.node, &host.properties);
        let mut node = Self { model, process, host, worker, settings, directories, logs: SortedMap::new() };
        if process.unfenced.is_some() {
            node.collect_open_logs();
        }
        node
    }

    fn collect_open_logs(&mut self) {
        let mut settings_by_topic = SortedMap::new();
        for (partition, topic_id) in &self.process.open_logs {
            let Some(state) = self.model.partitions.get(partition) else { continue };
            let Some(replica) = state.replica(self.process.node) else { continue };
            let name = directory_of(partition);

            // A replica that is skipped here is checked by `replication/assignments.rs`.
            let Some(registered) = self.model.metadata.partition(*topic_id, partition.partition) else {
                continue;
            };
            let Some(directory) = self.directories.get(name.as_str()) else { continue };
            let topic = name_of(&partition.topic);
            let settings =
                *settings_by_topic.entry(topic).or_insert_with(|| self.settings.for_topic(topic).log_settings());

            let maintenance = &replica.maintenance;
            let log = Log {
                partition,
                role: if maintenance.has_role { replica.current_role() } else { ReplicaRole::Offline },
                epoch: if maintenance.has_role { replica.role.now().epoch } else { LeaderEpoch::NONE },
                high_watermark: if maintenance.has_role { *replica.high_watermark.now() } else { Offset::ZERO },
                start: *replica.start.now(),
                end: replica.stored.end,
                maintenance,
                registered,
                directory,
                batches: state.bounds.as_ref(),
                settings,
                is_configured: self.has_applied(Offset(settings.changed_offset)),
                is_damaged: self.is_damaged(&name),
                worker: self.worker.on_log(partition, maintenance.truncated_at),
            };
            self.logs.insert(partition, log);
        }
    }

    /// The name of the node's host.
    pub const fn name(&self) -> &'a Arc<str> {
        &self.host.host
    }

    /// Whether the node may have read corrupt bytes from the log directory or checkpoint file with this name.
    pub fn is_damaged(&self, name: &str) -> bool {
        self.model.hosts[self.name()].is_damaged(name)
    }

    /// Whether the node has applied the metadata record at this offset.
    pub(crate) fn has_applied(&self, offset: Offset) -> bool {
        self.process.applied_offset >= offset
    }

    /// The time by which the periodic log tasks, such as retention, have started.
    pub(crate) fn tasks_begin_at(&self) -> Time {
        let delay = self.settings.duration("log.initial.task.delay.ms", 30_000);
        self.process.unfenced.map_or(Time::NEVER, |running| self.worker.timer_end(running.since, delay))
    }

    /// When the node's wall clock was last set. Passed to [`Worker::keyed_by_state`], this drops work items at a clock
    /// change.
    pub(crate) const fn clock_set_at(&self) -> i64 {
        self.process.clock_set_at.0.cast_signed()
    }

    /// Whether the timestamp is more than `age_ms` old by the node's wall clock.
    pub(crate) const fn is_older_than(&self, timestamp_ms: i64, age_ms: i64) -> bool {
        self.host.wall_clock.0.saturating_sub(timestamp_ms) > age_ms
    }

    /// When this process was unfenced. `None` unless it holds the broker's current registration and has applied the
    /// latest changes of all broker registrations.
    fn registered_since(&self) -> Option<Time> {
        let metadata = &self.model.metadata;
        let running = self.process.unfenced?;
        let is_registered = metadata.state.brokers.get(&self.process.node.0)?.epoch == running.epoch;
        (is_registered && self.has_applied(Offset(metadata.brokers_changed))).then_some(running.since)
    }

    /// The time from which requests between this broker and `other` get through without delay. By then, requests that a
    /// fault or a restart interrupted have timed out, and the brokers have reconnected. `None` if either broker's
    /// metadata may lack the other.
    pub fn reachable_from(&self, other: &Self) -> Option<Time> {
        let started_at = self.registered_since()?.max(other.registered_since()?);
        let connected_at = self.worker.timer_end(started_at, MAX_RECONNECT_BACKOFF);
        let recovery_time = self.settings.request_timeout() + MAX_RECONNECT_BACKOFF;
        let disturbed_at = self.model.disturbed_at(self.name(), other.name());
        Some(disturbed_at.map_or(connected_at, |at| self.worker.timer_end(at, recovery_time).max(connected_at)))
    }
}
