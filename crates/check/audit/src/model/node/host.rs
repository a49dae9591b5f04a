//! A host of the cluster: its current process, and what faults have done to its disks.

use collections::{SortedMap, SortedSet};
use history::hosts::partition_of;
use history::topics::{name_of, named};
use protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse};
use protocol::run_time::Time;
use protocol::{ApiKey, ErrorCode, Offset, TopicPartition, Uuid};
use runtime::{Fact, Observation, WireMessage};

use crate::disk::damage::DamagedFile;
use crate::event::{MessageTimes, Stamped, StampedFact};
use crate::model::clock::{AdjustedClocks, RETRY};
use crate::model::node::disks::Disks;
use crate::model::node::process::Process;
use crate::model::partition::Partitions;
use crate::model::replica::Replica;
use crate::snapshot::HostSnapshot;

#[derive(Default)]
pub struct Host {
    /// The running process, if it is or was the node.
    pub process: Option<Process>,
    /// Whether any of its processes has been the node.
    pub was_node: bool,
    /// The files that were damaged while its process was not the node.
    pub unclaimed_damage: SortedSet<String>,
    /// What a duplicate broker has taken offline before it became the node.
    unclaimed_disks: Disks,
    /// The log directories and checkpoints with damaged bytes that a process may have read. The process may keep what
    /// it has read, so an entry lasts until the log is removed or the disk is replaced.
    pub damaged: SortedSet<String>,
    /// The directories of open logs with a damaged file that only the next process reads.
    unread: SortedSet<String>,
    /// By directory: until when a failed operation may delay the process. The empty name stands for a full disk, and
    /// for operations outside the logs.
    pub failing_until: SortedMap<String, Time>,
    pub has_had_full_disk: bool,
    /// Whether a process has set a damaged log aside. Its replica is then missing, as on a replaced disk.
    pub has_removed_damaged_log: bool,
    /// The topic id of the log that is being opened. A duplicate broker reports it before it becomes the node.
    opening: Option<Uuid>,
    /// By the name of a log, and then by log directory.
    placed: SortedMap<String, SortedMap<String, Placement>>,
}

/// A log in one log directory.
#[derive(Clone, Copy)]
pub struct Placement {
    /// The metadata offset that a process had applied when it last took the log.
    pub applied: Offset,
    /// Whether the replica has since got a log elsewhere while this directory was not offline. Its disk may have been
    /// unmounted then.
    pub is_outdated: bool,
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

impl Host {
    pub fn is_damaged(&self, directory: &str) -> bool {
        self.damaged.contains(directory)
    }

    pub fn placement(&self, directory: &str, log: &str) -> Option<Placement> {
        self.placed.get(log)?.get(directory).copied()
    }

    /// Whether an operation that may concern a directory has failed since shortly before a time.
    pub fn has_failed(&self, directory: &str, since: Time) -> bool {
        [directory, ""].iter().any(|name| self.failing_until.get(*name).is_some_and(|until| *until > since))
    }

    fn note_damaged_file(&mut self, path: &str) {
        let file = DamagedFile::at(path);
        if let DamagedFile::OfLog(partition, _) = &file {
            let is_open = self.process.iter().flat_map(|it| it.open_logs.keys()).any(|own| named(own) == *partition);
            let directories = if file.is_read_by(partition, is_open) { &mut self.damaged } else { &mut self.unread };
            directories.insert(directory_of(partition));
        } else if let Some((checkpoint, _)) = path.split_once("-offset-checkpoint") {
            self.damaged.insert(format!("{checkpoint}-offset-checkpoint"));
        }
    }

    /// `replica` is the one that the event is about, unless the process is superseded.
    pub fn observe(&mut self, event: &Stamped, replica: Option<&mut Replica>) {
        match &event.what {
            Observation::ProcessStarted if event.node.is_none() => {
                self.process = None;
                self.unclaimed_damage.clear();
                self.unclaimed_disks = Disks::SOUND;
            }
            Observation::ProcessStarted => {
                let process = self.process.insert(Process::new(event.node, event.at()));
                process.disks = std::mem::take(&mut self.unclaimed_disks);
                self.was_node = true;
            }
            Observation::ProcessEnded { .. } => {
                self.process = None;
                self.damaged.append(&mut self.unread);
            }
            Observation::DiskFault { path, error: false, .. } => self.note_damaged_file(path),
            Observation::DiskFault { path, error: true, .. } => {
                self.failing_until.insert(directory_with(path), event.at() + RETRY);
            }
            Observation::ReplicaAssigned { topic_id, .. } => self.opening = Some(*topic_id),
            Observation::LogOpened { partition, .. } => {
                if let (Some(process), Some(topic_id)) = (&mut self.process, self.opening) {
                    process.open_logs.insert(partition.clone(), topic_id);
                }
            }
            Observation::LogRemoved { partition } => {
                self.has_removed_damaged_log |= self.damaged.remove(&directory_of(partition));
            }
            _ => {}
        }

        if let Some(process) = &mut self.process {
            process.observe(event, replica);
        }
    }

    pub fn observe_fact(&mut self, fact: &StampedFact, clocks: &AdjustedClocks) {
        let Some(process) = &mut self.process else { return self.unclaimed_disks.observe_failure(&fact.what) };
        match &fact.what {
            Fact::MetadataApplied { last, records } => {
                process.metadata_applied(*last, records, fact.at(), clocks.of(&fact.host).failing_until());
            }
            Fact::ReplicaPlaced { partition, directory, .. } => {
                let placements = self.placed.entry(directory_of(partition)).or_default();
                for (other, placement) in placements.iter_mut() {
                    placement.is_outdated |= !process.disks.offline.contains(other);
                }
                placements.insert(directory.clone(), Placement { applied: process.applied, is_outdated: false });
            }
            _ => {}
        }
        process.observe_fact(&fact.what, fact.at());
    }

    /// Whether [`Self::observe_message`] needs the messages of this API.
    pub const fn follows(api: ApiKey) -> bool {
        matches!(api, ApiKey::BrokerHeartbeat | ApiKey::DeleteRecords | ApiKey::WriteTxnMarkers)
    }

    /// The process has read or written a message.
    pub fn observe_message(&mut self, message: &WireMessage, is_read: bool) {
        let Some(process) = &mut self.process else { return };
        match message.frame.api {
            ApiKey::BrokerHeartbeat if is_read => process.disks.heartbeat_read(message),
            ApiKey::DeleteRecords => {
                follow_deletions(process, message);
            }
            ApiKey::WriteTxnMarkers if message.frame.is_answer == is_read => {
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
            _ => {}
        }
    }

    pub fn observe_snapshot(&mut self, snapshot: &HostSnapshot, partitions: &Partitions) {
        // A damaged file that nobody has read may have been rewritten since.
        self.unread.clear();
        for path in &snapshot.damaged {
            self.note_damaged_file(path);
        }

        if let Some(process) = &mut self.process {
            if snapshot.has_closed_listener {
                process.note_closed_listener();
            }
            process.prune(partitions);
        }
    }
}
