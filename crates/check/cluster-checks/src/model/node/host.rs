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
use crate::model::clock::{AdjustedClocks, RETRY_DELAY};
use crate::model::node::disks::DirectoryFailures;
use crate::model::node::process::Process;
use crate::model::partition::Partitions;
use crate::model::replica::Replica;
use crate::snapshot::HostSnapshot;

#[derive(Default)]
pub struct Host {
    /// The running process, if it acts or has acted as the node.
    pub process: Option<Process>,
    /// Whether any process on this host has acted as the node.
    pub was_node: bool,
    /// The files that were damaged while this host's process did not act as the node.
    pub damage_while_not_node: SortedSet<String>,
    /// The directory failures of a duplicate broker before it took over the node id.
    failures_while_not_node: DirectoryFailures,
    /// The partition directories and checkpoint files with damaged bytes that a process may have read. The process may
    /// keep what it has read, so an entry lasts until the log is removed or the disk is replaced.
    pub damaged_paths: SortedSet<String>,
    /// The directories of open logs with a damaged file that only the next process will read.
    unread_damage: SortedSet<String>,
    /// For each partition directory: until when the process may be waiting to retry a failed operation. The empty name
    /// stands for a full disk, and for operations on files outside the partition directories.
    pub retrying_until: SortedMap<String, Time>,
    pub has_had_full_disk: bool,
    /// Whether a process has removed a damaged log. The replica is then missing, as on a replaced disk.
    pub has_removed_damaged_log: bool,
    /// The topic id of the log that is being opened. A duplicate broker reports the id before it takes over the node
    /// id.
    opening_topic_id: Option<Uuid>,
    /// Where each log has been, by the name of its partition directory and then by the entry of `log.dirs`.
    placements: SortedMap<String, SortedMap<String, Placement>>,
}

/// A copy of a log in one entry of `log.dirs`.
#[derive(Clone, Copy)]
pub struct Placement {
    /// The metadata offset that the process had applied when it last began to use this copy.
    pub applied: Offset,
    /// Whether the replica has since got a log in another directory, while this directory was not offline. This
    /// directory's disk may have been unmounted at that time.
    pub is_outdated: bool,
}

/// The name of a partition's directory, such as `orders-0`. It has the client name even if `partition` has a checker
/// name.
pub fn directory_of(partition: &TopicPartition) -> String {
    format!("{}-{}", name_of(&partition.topic), partition.partition)
}

/// The partition directory that a path names or lies in. The result is empty for a file outside the partition
/// directories.
fn log_directory_of_path(path: &str) -> String {
    let first = path.split_once('/').map_or(path, |(directory, _)| directory);
    match partition_of(first) {
        Some(partition) => directory_of(&partition),
        None if first != path || first.ends_with("-delete") => first.to_owned(),
        None => String::new(),
    }
}

/// Records the offsets of a DeleteRecords request, and withdraws those that the response rejects.
fn observe_delete_records(process: &mut Process, message: &WireMessage) -> Option<()> {
    // After these errors the log start may have moved.
    const UNCERTAIN: [ErrorCode; 4] =
        [ErrorCode::None, ErrorCode::RequestTimedOut, ErrorCode::NotLeaderOrFollower, ErrorCode::KafkaStorageError];
    let request: &DeleteRecordsRequest = message.request.as_deref().unwrap_or(message).decode()?;
    let response = if message.frame.is_answer { Some(message.decode::<DeleteRecordsResponse>()?) } else { None };

    for topic in &request.topics {
        for requested in &topic.partitions {
            let partition = TopicPartition::new(topic.name.detached(), requested.partition_index);
            let deletions = process.requested_deletions.entry(partition).or_default();
            let Some(response) = response else {
                deletions.add(requested.offset);
                continue;
            };
            let of_topic = response.topics.iter().filter(|it| it.name == topic.name);
            let mut results =
                of_topic.flat_map(|it| &it.partitions).filter(|it| it.partition_index == requested.partition_index);
            if results.all(|it| !UNCERTAIN.contains(&ErrorCode::from_code(it.error_code))) {
                deletions.withdraw(requested.offset);
            }
        }
    }
    Some(())
}

impl Host {
    pub fn is_damaged(&self, directory: &str) -> bool {
        self.damaged_paths.contains(directory)
    }

    pub fn placement(&self, directory: &str, log: &str) -> Option<Placement> {
        self.placements.get(log)?.get(directory).copied()
    }

    /// Whether a disk operation that may concern this directory has failed, and may not have been retried by `since`.
    pub(crate) fn has_failed_operation(&self, directory: &str, since: Time) -> bool {
        [directory, ""].iter().any(|name| self.retrying_until.get(*name).is_some_and(|until| *until > since))
    }

    fn note_damaged_file(&mut self, path: &str) {
        let file = DamagedFile::from_path(path);
        if let DamagedFile::InLog(partition, _) = &file {
            let is_open = self.process.iter().flat_map(|it| it.open_logs.keys()).any(|own| named(own) == *partition);
            let directories =
                if file.is_read_by(partition, is_open) { &mut self.damaged_paths } else { &mut self.unread_damage };
            directories.insert(directory_of(partition));
        } else if let Some((checkpoint, _)) = path.split_once("-offset-checkpoint") {
            self.damaged_paths.insert(format!("{checkpoint}-offset-checkpoint"));
        }
    }

    /// Applies an event of this host. `replica` is the event's replica, unless the process is superseded.
    pub fn observe(&mut self, event: &Stamped, replica: Option<&mut Replica>) {
        match &event.what {
            Observation::ProcessStarted if event.node.is_none() => {
                self.process = None;
                self.damage_while_not_node.clear();
                self.failures_while_not_node = DirectoryFailures::NONE;
            }
            Observation::ProcessStarted => {
                let process = self.process.insert(Process::new(event.node, event.at()));
                process.directory_failures = std::mem::take(&mut self.failures_while_not_node);
                self.was_node = true;
            }
            Observation::ProcessEnded { .. } => {
                self.process = None;
                self.damaged_paths.append(&mut self.unread_damage);
            }
            Observation::DiskFault { path, error: false, .. } => self.note_damaged_file(path),
            Observation::DiskFault { path, error: true, .. } => {
                self.retrying_until.insert(log_directory_of_path(path), event.at() + RETRY_DELAY);
            }
            Observation::ReplicaAssigned { topic_id, .. } => self.opening_topic_id = Some(*topic_id),
            Observation::LogOpened { partition, .. } => {
                if let (Some(process), Some(topic_id)) = (&mut self.process, self.opening_topic_id) {
                    process.open_logs.insert(partition.clone(), topic_id);
                }
            }
            Observation::LogRemoved { partition } => {
                self.has_removed_damaged_log |= self.damaged_paths.remove(&directory_of(partition));
            }
            _ => {}
        }

        if let Some(process) = &mut self.process {
            process.observe(event, replica);
        }
    }

    pub fn observe_fact(&mut self, fact: &StampedFact, clocks: &AdjustedClocks) {
        let Some(process) = &mut self.process else { return self.failures_while_not_node.observe_failure(&fact.what) };
        match &fact.what {
            Fact::MetadataApplied { last, records } => {
                process.record_metadata_batch(
                    *last,
                    records,
                    fact.at(),
                    clocks.for_host(&fact.host).disk_retry_until(),
                );
            }
            Fact::ReplicaPlaced { partition, directory, .. } => {
                let placements = self.placements.entry(directory_of(partition)).or_default();
                for (other, placement) in placements.iter_mut() {
                    placement.is_outdated |= !process.directory_failures.offline_directories.contains(other);
                }
                placements.insert(directory.clone(), Placement { applied: process.applied_offset, is_outdated: false });
            }
            _ => {}
        }
        process.observe_fact(&fact.what, fact.at());
    }

    /// Whether [`Self::observe_message`] needs the messages of this API.
    pub(crate) const fn needs_messages_of(api: ApiKey) -> bool {
        matches!(api, ApiKey::BrokerHeartbeat | ApiKey::DeleteRecords | ApiKey::WriteTxnMarkers)
    }

    /// Applies a message that the process has read or written.
    pub fn observe_message(&mut self, message: &WireMessage, is_read: bool) {
        let Some(process) = &mut self.process else { return };
        match message.frame.api {
            ApiKey::BrokerHeartbeat if is_read => process.directory_failures.observe_heartbeat(message),
            ApiKey::DeleteRecords => {
                observe_delete_records(process, message);
            }
            // These are the coordinators' own requests and their responses, not the requests that this broker serves.
            ApiKey::WriteTxnMarkers if message.frame.is_answer == is_read => {
                for coordinator in process.coordinators.values_mut() {
                    if let Some(request) = &message.request {
                        if let Some(response) = message.decode() {
                            coordinator.record_markers_response(request.written_at(), response);
                        }
                    } else if !is_read && let Some(request) = message.decode() {
                        coordinator.record_markers_sent(request);
                    }
                }
            }
            _ => {}
        }
    }

    pub(crate) fn observe_snapshot(&mut self, snapshot: &HostSnapshot, partitions: &Partitions) {
        // A damaged file that no process has read may have been rewritten since. The snapshot lists those that remain.
        self.unread_damage.clear();
        for path in &snapshot.damaged {
            self.note_damaged_file(path);
        }

        if let Some(process) = &mut self.process {
            if snapshot.has_closed_listener {
                process.note_closed_listener();
            }
            process.prune_completed_transactions(partitions);
        }
    }
}
