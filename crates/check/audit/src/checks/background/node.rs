//! A node and its logs in one state snapshot, with all that a rule reads of them.

use std::sync::Arc;
use std::time::Duration;

use collections::SortedMap;
use history::hosts::partition_of;
use history::topics::name_of;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset, TopicPartition, Uuid};
use runtime::observation::ReplicaRole;

use crate::checks::background::backlog::{Parties, Worker, mixed};
use crate::checks::background::directory::Directory;
use crate::model::Model;
use crate::model::metadata::Registered;
use crate::model::metadata::replay::MetadataPartition;
use crate::model::metadata::settings::{LogSettings, Settings};
use crate::model::node::host::directory_of;
use crate::model::node::process::Process;
use crate::model::partition::bounds::BatchBounds;
use crate::model::replica::maintenance::Maintenance;
use crate::snapshot::{HostSnapshot, StateSnapshot};

check::reasons! {
    /// Used by `work-done`. Covers overdue work if the process may have read corrupt bytes of the log or checkpoint.
    pub DAMAGED: Unchecked = "work-needs-corrupt-file", "a fault corrupted data that the background work may need";
    /// Used by `work-done`. Covers overdue work that needs a file descriptor, if `hardware.open_files` is set.
    pub FEW_FILES: Unchecked = "file-descriptors-limited", "the process may have run out of file descriptors";
    /// Used by `work-done`. Covers a previous replica's log in an offline directory, a replica whose previous directory
    /// failed before the end of a move, and the future log and the retired original of an offline replica.
    pub OUT_OF_REACH: ByDesign = "log-directory-failed", "the background work needs a failed log directory";
}

/// The longest pause between two attempts to connect: `reconnect.backoff.max.ms` with its jitter.
pub const RECONNECT: Duration = Duration::from_millis(1_200);

/// The nodes that are at work.
pub type Nodes<'a> = SortedMap<NodeId, Node<'a>>;

/// A hash of all that can end a work item although it was not finished.
pub fn circumstances(nodes: &Nodes<'_>, snapshot: &StateSnapshot, parties: &Parties) -> u64 {
    let mut hash = u64::from(snapshot.are_logs_held);
    for node in nodes.values().filter(|node| parties.hosts.contains(node.name())) {
        let started_at = node.process.started_at.0.cast_signed();
        let failing_until = node.model.clocks.of(node.name()).failing_until().0.cast_signed();
        let leads = node.process.leading.as_ref().map_or(-1, |leading| leading.epoch.0.into());
        let brokers = node.model.metadata.brokers_changed;
        hash = mixed(hash, &[started_at, failing_until, leads, brokers, node.clock(), node.settings.changed()]);
        if let Some(log) = parties.log.as_ref().and_then(|partition| node.logs.get(partition)) {
            let cut_at = log.maintenance.cut_at.0.cast_signed();
            hash = mixed(hash, &[cut_at, log.epoch.0.into(), log.registered.changed.0, log.settings.changed]);
        }
    }
    hash
}

pub struct Node<'a> {
    pub model: &'a Model,
    pub process: &'a Process,
    pub host: &'a HostSnapshot,
    pub worker: Worker<'a>,
    pub settings: Settings<'a>,
    pub directories: &'a SortedMap<&'a str, Directory<'a>>,
    /// Keyed by partition. A recreated topic has a suffix, such as `orders~2`. A broker has none before it has been
    /// unfenced.
    pub logs: SortedMap<&'a TopicPartition, Log<'a>>,
}

/// An open log of a partition that exists.
pub struct Log<'a> {
    pub partition: &'a TopicPartition,
    /// Offline, without an epoch or a high watermark, until the replica reports a role for the log that is open now.
    pub role: ReplicaRole,
    pub epoch: LeaderEpoch,
    pub high_watermark: Offset,
    pub start: Offset,
    pub end: Offset,
    pub maintenance: &'a Maintenance,
    pub registered: Registered<'a>,
    pub directory: &'a Directory<'a>,
    pub batches: Option<&'a BatchBounds>,
    pub settings: LogSettings,
    /// Whether the node has read of these settings. Until then it has others, which are not known.
    pub is_configured: bool,
    pub is_damaged: bool,
    /// A cut of the log ends its work items.
    pub worker: Worker<'a>,
}

impl<'a> Log<'a> {
    /// The worker for what the settings demand.
    pub fn by_settings(&self) -> Worker<'a> {
        self.worker.in_state(&[self.settings.changed])
    }

    /// Whether the replica is in the last epoch of its partition.
    pub fn is_current(&self) -> bool {
        self.epoch.0 == self.registered.state.leader_epoch
    }

    /// No batch below the offset has a larger timestamp.
    pub fn newest_below(&self, end: Offset) -> i64 {
        self.batches.map_or(i64::MAX, |batches| batches.newest_below(end))
    }
}

impl<'a> Node<'a> {
    /// Whether it may keep a replica offline because it has lost a disk or a damaged log. It must create the log once
    /// the partition has a leader, and the mark of the missing replica says that it is being copied.
    pub fn awaits_missing_log(&self, key: (Uuid, i32), state: &MetadataPartition) -> bool {
        let process = self.process;
        let registration = self.model.metadata.state.brokers.get(&process.node.0);
        let is_marked = registration.is_some_and(|it| it.has_lost(state));
        let may_copy = state.leader >= 0 && registration.is_some_and(|it| it.is_copying(state));
        let has_lost_logs =
            self.model.replaced_disks.contains(&process.node) || self.model.hosts[self.name()].has_removed_damaged_log;
        has_lost_logs
            && process.disks.offline_replicas.contains(&key)
            && if is_marked { !may_copy && state.leader != process.node.0 } else { process.running.is_none() }
    }

    /// Whether a `-future` or `-delete` directory belongs to a replica that the broker has taken offline.
    pub fn is_of_offline_replica(&self, renamed: &str) -> bool {
        let Some(original) = renamed.rsplit_once('.').and_then(|(name, _)| partition_of(name)) else { return false };
        self.process.disks.offline_replicas.iter().any(|(topic_id, partition)| {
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
        if process.running.is_some() {
            node.find_logs();
        }
        node
    }

    fn find_logs(&mut self) {
        let mut of_topics = SortedMap::new();
        for (partition, topic_id) in &self.process.open_logs {
            let Some(state) = self.model.partitions.get(partition) else { continue };
            let Some(replica) = state.replica(self.process.node) else { continue };
            let name = directory_of(partition);
            // The rule of assignments checks a replica that is left out here.
            let Some(registered) = self.model.metadata.partition(*topic_id, partition.partition) else {
                continue;
            };
            let Some(directory) = self.directories.get(name.as_str()) else { continue };
            let topic = name_of(&partition.topic);
            let settings = *of_topics.entry(topic).or_insert_with(|| self.settings.of_topic(topic).log());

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
                is_configured: self.has_read(Offset(settings.changed)),
                is_damaged: self.is_damaged(&name),
                worker: self.worker.on_log(partition, maintenance.cut_at),
            };
            self.logs.insert(partition, log);
        }
    }

    pub const fn name(&self) -> &'a Arc<str> {
        &self.host.host
    }

    /// Whether it may have read damaged bytes in the directory of a log, or in a checkpoint.
    pub fn is_damaged(&self, name: &str) -> bool {
        self.model.hosts[self.name()].is_damaged(name)
    }

    /// Whether its metadata have the record at this offset.
    pub fn has_read(&self, offset: Offset) -> bool {
        self.process.applied >= offset
    }

    /// When the periodic tasks of its logs have begun.
    pub fn tasks_begin_at(&self) -> Time {
        let delay = self.settings.time("log.initial.task.delay.ms", 30_000);
        self.process.running.map_or(Time::NEVER, |running| self.worker.after(running.since, delay))
    }

    /// When its wall clock was last set, for [`Worker::in_state`].
    pub const fn clock(&self) -> i64 {
        self.process.clock_set_at.0.cast_signed()
    }

    /// Whether its wall clock is more than `age_ms` beyond a timestamp.
    pub const fn is_older(&self, timestamp_ms: i64, age_ms: i64) -> bool {
        self.host.wall_clock.0.saturating_sub(timestamp_ms) > age_ms
    }

    /// Since when it has been the registered process of its broker, if it knows all other brokers as they are.
    fn registered_since(&self) -> Option<Time> {
        let metadata = &self.model.metadata;
        let running = self.process.running?;
        let is_registered = metadata.state.brokers.get(&self.process.node.0)?.epoch == running.epoch;
        (is_registered && self.has_read(Offset(metadata.brokers_changed))).then_some(running.since)
    }

    /// From when on requests between two brokers get through at once: what a fault or a start has interrupted has timed
    /// out, and they have connected again. `None` if they may not know each other.
    pub fn reaches_from(&self, other: &Self) -> Option<Time> {
        let started_at = self.registered_since()?.max(other.registered_since()?);
        let connected_at = self.worker.after(started_at, RECONNECT);
        let recovery = self.settings.request_timeout() + RECONNECT;
        let disturbed_at = self.model.disturbed_at(self.name(), other.name());
        Some(disturbed_at.map_or(connected_at, |at| self.worker.after(at, recovery).max(connected_at)))
    }
}
