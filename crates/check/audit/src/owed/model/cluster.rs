//! The processes, the metadata, and what faults have done to disks and links.

use std::sync::Arc;
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use history::hosts::partition_of;
use history::topics::{name_of, named};
use protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse};
use protocol::run_time::Time;
use protocol::{ApiKey, ErrorCode, NodeId, Offset, Str, TopicPartition, Uuid};
use runtime::{Fact, Hindrance, Observation, WireMessage};

use crate::damage::DamagedFile;
use crate::event::{MessageTimes, Stamped, StampedFact};
use crate::known;
use crate::owed::model::batches::Batches;
use crate::owed::model::metadata::Metadata;
use crate::owed::model::process::{Process, Stage};
use crate::owed::model::replica::Replica;
use crate::stopwatch::{RETRY, Stopwatches};
use crate::survey::Survey;

/// A link on which a message is under way for longer counts as disturbed, whatever the cause.
pub const SLOW_MESSAGE: Duration = Duration::from_millis(100);

#[derive(Default)]
pub struct Cluster {
    pub metadata: Metadata,
    /// By host.
    pub processes: SortedMap<Arc<str>, Process>,
    /// By the names that checkers use.
    pub batches: SortedMap<TopicPartition, Batches>,
    /// The name that checkers use for each topic.
    pub topics: SortedMap<Uuid, Str>,
    pub stopwatches: Stopwatches,
    /// The nodes that have had a disk replaced.
    pub replaced: SortedSet<NodeId>,
    /// Whether the next replacement leaves damaged disks in place, or may bring them back.
    pub keeps_damage: bool,
    /// By host: the directories of logs, and the checkpoints, with damaged bytes that a process may have read. It may
    /// keep what it has read of them, so this lasts until the log is removed or the disk replaced.
    damaged: SortedMap<Arc<str>, SortedSet<String>>,
    /// By host: the directories of open logs with a damaged file that only the next process reads.
    unread: SortedMap<Arc<str>, SortedSet<String>>,
    /// By host and directory: until when an operation there that has failed may hold the process up. The empty name
    /// stands for a full disk, and for operations beside the logs.
    failing_until: SortedMap<Arc<str>, SortedMap<String, Time>>,
    /// By host: the topic id of the log that it opens. A twin becomes the node only after it has told that.
    opening: SortedMap<Arc<str>, Uuid>,
    /// By host and path of a log, with its log directory: the metadata that the process had when it last took that log.
    placed: SortedMap<Arc<str>, SortedMap<String, Offset>>,
    /// When the link between two hosts was last disturbed. Their names are in order.
    disturbed_at: SortedMap<[Arc<str>; 2], Time>,
}

/// The name of the directory of a partition, which may have a name that checkers use.
pub fn directory_of(partition: &TopicPartition) -> String {
    format!("{}-{}", name_of(&partition.topic), partition.partition)
}

/// The directory of a log that a path names or lies in. It is empty for what lies beside the logs.
fn directory_with(path: &str) -> String {
    let first = path.split_once('/').map_or(path, |(directory, _)| directory);
    match partition_of(first) {
        Some(partition) => directory_of(&partition),
        None if first != path || first.ends_with("-delete") => first.to_owned(),
        None => String::new(),
    }
}

fn link(one: &Arc<str>, other: &Arc<str>) -> [Arc<str>; 2] {
    [Arc::clone(one.min(other)), Arc::clone(one.max(other))]
}

/// Notes what a DeleteRecords request asks for, and takes back what its response refuses.
fn follow_deletions(process: &mut Process, message: &WireMessage) -> Option<()> {
    // After these errors the log start may have moved.
    const UNCERTAIN: [ErrorCode; 4] =
        [ErrorCode::None, ErrorCode::RequestTimedOut, ErrorCode::NotLeaderOrFollower, ErrorCode::KafkaStorageError];
    let request: &DeleteRecordsRequest = message.request.as_deref().unwrap_or(message).decode()?;
    let response = if message.frame.is_answer { Some(message.decode::<DeleteRecordsResponse>()?) } else { None };
    for topic in &request.topics {
        for asked in &topic.partitions {
            let partition = TopicPartition::new(topic.name.detached(), asked.partition_index);
            let deletions = process.asked_deletions.entry(partition).or_default();
            let Some(response) = response else {
                deletions.add(asked.offset);
                continue;
            };
            let of_topic = response.topics.iter().filter(|it| it.name == topic.name);
            let mut results =
                of_topic.flat_map(|it| &it.partitions).filter(|it| it.partition_index == asked.partition_index);
            if results.all(|it| !UNCERTAIN.contains(&ErrorCode::from_code(it.error_code))) {
                deletions.refused(asked.offset);
            }
        }
    }
    Some(())
}

impl Cluster {
    pub fn is_damaged(&self, host: &str, directory: &str) -> bool {
        self.damaged.get(host).is_some_and(|directories| directories.contains(directory))
    }

    /// The metadata that a broker had applied when it last took the log of this name in this log directory.
    pub fn placed_at(&self, host: &str, directory: &str, log: &str) -> Option<Offset> {
        self.placed.get(host)?.get(&format!("{directory}/{log}")).copied()
    }

    /// Whether an operation that may concern a directory has failed since shortly before a time.
    pub fn has_failed(&self, host: &Arc<str>, directory: &str, since: Time) -> bool {
        let Some(directories) = self.failing_until.get(host) else { return false };
        [directory, ""].iter().any(|name| directories.get(*name).is_some_and(|until| *until > since))
    }

    fn failed(&mut self, host: &Arc<str>, directory: &str, until: Time) {
        known::of(&mut self.failing_until, host).insert(directory.to_owned(), until);
    }

    pub fn disturbed_at(&self, one: &Arc<str>, other: &Arc<str>) -> Option<Time> {
        self.disturbed_at.get(&link(one, other)).copied()
    }

    fn damage(&mut self, host: &Arc<str>, path: &str) {
        let file = DamagedFile::at(path);
        if let DamagedFile::OfLog(partition, _) = &file {
            let is_open =
                self.processes.get(host).is_some_and(|it| it.replicas.keys().any(|own| named(own) == *partition));
            let directories = if file.is_read_by(partition, is_open) { &mut self.damaged } else { &mut self.unread };
            known::of(directories, host).insert(directory_of(partition));
        } else if let Some((checkpoint, _)) = path.split_once("-offset-checkpoint") {
            known::of(&mut self.damaged, host).insert(format!("{checkpoint}-offset-checkpoint"));
        }
    }

    pub fn observe(&mut self, event: &Stamped) {
        self.stopwatches.observe(event);
        let host = &event.host;
        if matches!(event.what, Observation::ProcessEnded { .. })
            && let Some(mut unread) = self.unread.remove(host)
        {
            known::of(&mut self.damaged, host).append(&mut unread);
        }
        match &event.what {
            Observation::Acknowledged { .. } | Observation::Served { .. } => return,
            Observation::PartitionCommitted { partition, topic_id, .. } => {
                self.topics.insert(*topic_id, partition.topic.clone());
            }
            Observation::ProcessStarted if !event.node.is_none() => {
                self.processes.insert(Arc::clone(host), Process::new(event.node, event.at()));
                // A twin has taken over.
                for (_, other) in self.processes.iter_mut().filter(|(name, it)| *name != host && it.node == event.node)
                {
                    other.stage = Stage::Superseded;
                }
            }
            Observation::ProcessStarted | Observation::ProcessEnded { .. } => drop(self.processes.remove(host)),
            Observation::DiskReplaced => {
                self.replaced.insert(event.node);
                if !std::mem::take(&mut self.keeps_damage) {
                    self.damaged.remove(host);
                }
            }
            Observation::DiskFault { path, error: false, .. } => self.damage(host, path),
            Observation::DiskFault { path, error: true, .. } => {
                self.failed(host, &directory_with(path), event.at() + RETRY);
            }
            Observation::ReplicaAssigned { topic_id, .. } => drop(self.opening.insert(Arc::clone(host), *topic_id)),
            Observation::LogOpened { partition, .. } => {
                if let (Some(process), Some(topic_id)) = (self.processes.get_mut(host), self.opening.get(host)) {
                    process.replicas.insert(partition.clone(), Replica::new(*topic_id, event.at()));
                }
            }
            Observation::LogRemoved { partition } => {
                known::of(&mut self.damaged, host).remove(&directory_of(partition));
            }
            Observation::LogCleaned { partition, end } => {
                let batches = known::of(&mut self.batches, partition);
                batches.cleaned = batches.cleaned.max(Some(*end));
            }
            _ => {}
        }
        if let Some(process) = self.processes.get_mut(host) {
            process.observe(event);
        }
    }

    pub fn observe_fact(&mut self, fact: &StampedFact) {
        let at = fact.at();
        match &fact.what {
            Fact::MessageRead(message) | Fact::MessageWritten(message) => self.message(fact, message),
            Fact::RequestAbandoned(request) => self.disturb(request, at),
            Fact::BatchWritten { partition, leader_epoch, base, batch } => {
                known::of(&mut self.batches, partition).written(*leader_epoch, *base, &batch.header);
                // A batch of a transaction may have waited long for its coordinator since it was measured.
                if !batch.header.is_transactional()
                    && !partition.topic.starts_with("__")
                    && let Some(process) = self.processes.get_mut(&fact.host)
                    && let Some(replica) = process.replicas.get_mut(partition)
                {
                    let largest = &mut replica.acts.get_mut().largest_batch;
                    *largest = (*largest).max(batch.bytes.len() as i64);
                }
            }
            Fact::MetadataApplied { last, records } => {
                self.metadata.applied(*last, records);
                if let Some(process) = self.processes.get_mut(&fact.host) {
                    process.metadata_applied(*last, records, at, self.stopwatches.of(&fact.host).failing_until());
                }
            }
            what => {
                self.stopwatches.observe_fact(fact);
                if matches!(what, Fact::Hindered { by: Hindrance::FullDisk, .. }) {
                    self.failed(&fact.host, "", self.stopwatches.of(&fact.host).failing_until());
                }
                if let Some(process) = self.processes.get_mut(&fact.host) {
                    process.observe_fact(what, at);
                    if let Fact::ReplicaPlaced { partition, directory, .. } = what {
                        let path = format!("{directory}/{}", directory_of(partition));
                        known::of(&mut self.placed, &fact.host).insert(path, process.applied);
                    }
                }
            }
        }
    }

    fn disturb(&mut self, message: &WireMessage, at: Time) {
        let route = &message.route;
        if self.processes.contains_key(&route.from) && self.processes.contains_key(&route.to) {
            self.disturbed_at.insert(link(&route.from, &route.to), at);
        }
    }

    fn message(&mut self, fact: &StampedFact, message: &WireMessage) {
        let is_read = matches!(fact.what, Fact::MessageRead(_));
        if is_read && fact.at() > message.written_at() + SLOW_MESSAGE {
            self.disturb(message, fact.at());
        }
        if message.frame.api == ApiKey::BrokerHeartbeat
            && is_read
            && let Some(process) = self.processes.get_mut(&fact.host)
        {
            process.disks.heartbeat_read(message);
        }
        if message.frame.api == ApiKey::DeleteRecords
            && let Some(process) = self.processes.get_mut(&fact.host)
        {
            follow_deletions(process, message);
        }
        if message.frame.api != ApiKey::WriteTxnMarkers || message.frame.is_answer != is_read {
            return;
        }
        let Some(process) = self.processes.get_mut(&fact.host) else { return };
        for coordinator in process.coordinators.values_mut() {
            if let Some(request) = &message.request {
                if let Some(response) = message.decode() {
                    coordinator.markers_answered(request.written_at(), response);
                }
            } else if !is_read && let Some(request) = message.decode() {
                coordinator.markers_sent(request);
            }
        }
    }

    pub fn surveyed(&mut self, survey: &Survey) {
        for [one, other] in &survey.disturbed {
            self.disturbed_at.insert(link(one, other), survey.at);
        }
        for host in &survey.hosts {
            // Such a file may have been written anew since.
            self.unread.remove(&host.host);
            for path in &host.damaged {
                self.damage(&host.host, path);
            }
            if let Some(process) = self.processes.get_mut(&host.host) {
                process.listens_at(host.listeners);
                process.tidy();
            }
        }
    }
}
