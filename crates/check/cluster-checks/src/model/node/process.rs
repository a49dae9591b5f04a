//! The state of one broker or controller process, derived from what the process reports.

use std::collections::VecDeque;

use collections::SortedMap;
use history::topics::named;
use protocol::run_time::Time;
use protocol::{Bytes, LeaderEpoch, NodeId, Offset, TopicPartition, Uuid};
use runtime::observation::QuorumRole;
use runtime::{CoordinatorStep, Fact, Observation};

use crate::event::Stamped;
use crate::model::node::coordinator::CoordinatorWork;
use crate::model::node::disks::DirectoryFailures;
use crate::model::partition::Partitions;
use crate::model::replica::Replica;

/// The broker epoch in which a broker was unfenced, and when that first happened.
#[derive(Clone, Copy)]
pub struct UnfencedBroker {
    pub epoch: i64,
    pub since: Time,
}

/// The state of a process while it leads the metadata quorum.
pub struct QuorumLeadership {
    pub epoch: LeaderEpoch,
    /// The batches of this epoch that the leader has not applied yet, each with its last offset and its write time.
    written: VecDeque<(Offset, Time)>,
    /// When the leader wrote the last batch of this epoch that it has applied. The model knows all decisions that the
    /// controller had made by then.
    pub decided_until: Option<Time>,
}

/// The metadata records that a process has applied since its last metadata snapshot.
#[derive(Clone, Copy)]
pub struct MetadataSinceSnapshot {
    /// When the first of the records was applied.
    pub since: Time,
    /// When the last of the records was applied.
    pub last_at: Time,
    /// The total size of the records' values, which is less than the size of their batches.
    pub bytes: i64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ProcessStage {
    Working,
    /// The process has closed a listener in order to stop, and now only has to exit.
    Stopping,
    /// The process has shut down, or reported a fatal error.
    Stopped,
    /// Another process has taken over the node id.
    Superseded,
}

/// The DeleteRecords requests for one partition that a process has read and not rejected.
#[derive(Default)]
pub struct RequestedDeletions {
    /// The highest log start offset that a request has explained so far.
    explained_start: i64,
    /// The offsets of the requests that have not taken effect yet.
    offsets: Vec<i64>,
}

impl RequestedDeletions {
    /// The offset with which a request asks to delete up to the high watermark.
    const HIGH_WATERMARK: i64 = -1;

    pub fn add(&mut self, offset: i64) {
        if offset == Self::HIGH_WATERMARK || offset > self.explained_start {
            self.offsets.push(offset);
        }
    }

    pub(crate) fn withdraw(&mut self, offset: i64) {
        self.remove(offset);
    }

    fn remove(&mut self, offset: i64) -> bool {
        let Some(index) = self.offsets.iter().position(|requested| *requested == offset) else { return false };
        self.offsets.swap_remove(index);
        true
    }

    /// Whether a request explains this new log start offset. Removes the requests that the new offset fulfils.
    fn consume_request_for(&mut self, Offset(start): Offset) -> bool {
        let is_named = start <= self.explained_start || self.offsets.iter().any(|requested| start <= *requested);
        if !is_named && !self.remove(Self::HIGH_WATERMARK) {
            return false;
        }
        self.explained_start = self.explained_start.max(start);
        self.offsets.retain(|requested| *requested == Self::HIGH_WATERMARK || *requested > start);
        true
    }
}

pub struct Process {
    /// The node id; [`NodeId::NONE`] while another process acts as the node.
    pub node: NodeId,
    pub started_at: Time,
    pub unfenced: Option<UnfencedBroker>,
    pub stage: ProcessStage,
    /// The last metadata offset that the process has applied.
    pub applied_offset: Offset,
    pub quorum_high_watermark: Offset,
    /// The start offset of the process's metadata log.
    pub quorum_start: Offset,
    pub quorum_leadership: Option<QuorumLeadership>,
    pub since_snapshot: Option<MetadataSinceSnapshot>,
    /// When the host's wall clock was last set.
    pub clock_set_at: Time,
    /// The log that the process compacted last, and when.
    last_compaction: Option<(TopicPartition, Time)>,
    /// When the process last compacted a different log from that one.
    other_log_compacted_at: Time,
    /// Until when the cleaner may have been busy with a compaction that it could not finish. Its back-off begins then.
    pub cleaner_free_at: Time,
    /// The topic id of each open log, by checker name: a recreated topic has a suffix, such as `orders~2`.
    pub open_logs: SortedMap<TopicPartition, Uuid>,
    pub coordinators: SortedMap<TopicPartition, CoordinatorWork>,
    /// The DeleteRecords requests, by the partition's client name.
    pub requested_deletions: SortedMap<TopicPartition, RequestedDeletions>,
    pub directory_failures: DirectoryFailures,
}

impl Process {
    pub const fn new(node: NodeId, started_at: Time) -> Self {
        Self {
            node,
            started_at,
            unfenced: None,
            stage: ProcessStage::Working,
            applied_offset: Offset::NONE,
            quorum_high_watermark: Offset::ZERO,
            quorum_start: Offset::ZERO,
            quorum_leadership: None,
            since_snapshot: None,
            clock_set_at: Time::ZERO,
            last_compaction: None,
            other_log_compacted_at: Time::ZERO,
            cleaner_free_at: Time::ZERO,
            open_logs: SortedMap::new(),
            coordinators: SortedMap::new(),
            requested_deletions: SortedMap::new(),
            directory_failures: DirectoryFailures::NONE,
        }
    }

    /// When the process last compacted any log other than this partition's.
    pub(crate) fn last_compaction_of_other_log(&self, partition: &TopicPartition) -> Time {
        self.last_compaction
            .as_ref()
            .filter(|(last, _)| last != partition)
            .map_or(self.other_log_compacted_at, |(_, at)| *at)
    }

    pub(crate) fn note_closed_listener(&mut self) {
        if self.stage == ProcessStage::Working {
            self.stage = ProcessStage::Stopping;
        }
    }

    /// Applies an event of this process. `replica` is the event's replica, unless the process is superseded.
    pub fn observe(&mut self, event: &Stamped, replica: Option<&mut Replica>) {
        self.node = event.node;
        let at = event.at();

        // Removing or truncating a log aborts its compaction, but a throttled cleaner still waits for the bytes that it
        // has read.
        if let Observation::LogRemoved { partition } | Observation::Truncating { partition, .. } = &event.what
            && self.open_logs.contains_key(partition)
            && let Some(cleaning) = replica.as_ref().and_then(|replica| replica.maintenance.max_compaction_time.take())
        {
            self.cleaner_free_at = self.cleaner_free_at.max(at + cleaning);
        }

        match &event.what {
            Observation::BrokerRunning { epoch } if self.unfenced.is_none_or(|running| running.epoch != epoch.0) => {
                self.unfenced = Some(UnfencedBroker { epoch: epoch.0, since: at });
            }
            Observation::Fatal { .. } | Observation::BrokerStopped => self.stage = ProcessStage::Stopped,
            Observation::QuorumState { role, epoch, .. } => {
                if *role != QuorumRole::Leader {
                    self.quorum_leadership = None;
                } else if self.quorum_leadership.as_ref().is_none_or(|leading| leading.epoch != *epoch) {
                    self.quorum_leadership =
                        Some(QuorumLeadership { epoch: *epoch, written: VecDeque::new(), decided_until: None });
                }
            }
            Observation::QuorumAppended { last, epoch, .. } => {
                if let Some(leading) = self.quorum_leadership.as_mut().filter(|leading| leading.epoch == *epoch) {
                    leading.written.push_back((*last, at));
                }
            }
            Observation::QuorumHighWatermark { offset } => self.quorum_high_watermark = *offset,
            Observation::QuorumTrimmed { start } | Observation::QuorumReset { start } => self.quorum_start = *start,
            Observation::QuorumSnapshot { .. } => self.since_snapshot = None,
            Observation::LogCleaned { partition, .. } => {
                if let Some((before, at)) = self.last_compaction.replace((partition.clone(), at))
                    && before != *partition
                {
                    self.other_log_compacted_at = at;
                }
            }
            Observation::LogStart { partition, to, .. } => {
                if let Some(leader) = replica.filter(|replica| replica.role.now().is_leader()) {
                    let requested = self.requested_deletions.get_mut(&named(partition));
                    let is_requested = requested.is_some_and(|requested| requested.consume_request_for(*to));
                    leader.maintenance.actions.get_mut().has_deleted_without_request |= !is_requested;
                }
            }
            Observation::LogRemoved { partition } => {
                self.open_logs.remove(partition);
                self.coordinators.remove(partition);
            }
            _ => {}
        }
    }

    pub fn observe_fact(&mut self, fact: &Fact, at: Time) {
        self.directory_failures.observe_failure(fact);
        match fact {
            Fact::ReplicaOffline { partition, topic_id } => {
                self.open_logs.retain(|own, it| (*it, own.partition) != (*topic_id, partition.partition));
            }
            Fact::ReplicaPlaced { partition, topic_id, directory } if self.open_logs.contains_key(partition) => {
                self.directory_failures.served_from.insert((*topic_id, partition.partition), directory.clone());
                self.directory_failures.offline_replicas.remove(&(*topic_id, partition.partition));
            }
            Fact::ClockSet { .. } => self.clock_set_at = at,
            Fact::CleanerGaveUp { .. } => self.cleaner_free_at = self.cleaner_free_at.max(at),
            Fact::Coordinator { partition, step, .. } => match step {
                CoordinatorStep::Began { .. } => {
                    drop(self.coordinators.insert(partition.clone(), CoordinatorWork::default()))
                }
                CoordinatorStep::Ended => drop(self.coordinators.remove(partition)),
                step => {
                    if let Some(coordinator) = self.coordinators.get_mut(partition) {
                        coordinator.observe_step(&partition.topic, step, at, self.applied_offset);
                    }
                }
            },
            _ => {}
        }
    }

    /// Records that the process has applied a metadata batch that ends at `last`. The disk may have failed operations
    /// until `failing_until`, perhaps those of a snapshot, so records from before that time are not counted.
    pub(crate) fn record_metadata_batch(&mut self, last: Offset, records: &[Bytes], at: Time, failing_until: Time) {
        self.applied_offset = last;
        if let Some(leading) = &mut self.quorum_leadership {
            while let Some((offset, written_at)) = leading.written.front().copied()
                && offset <= last
            {
                leading.written.pop_front();
                // The first batch of an epoch has no metadata records, and the controller is active only after it.
                if !records.is_empty() {
                    leading.decided_until = Some(written_at);
                }
            }
        }

        if !records.is_empty() {
            self.since_snapshot.take_if(|unsaved| unsaved.since < failing_until);
            let unsaved = self.since_snapshot.get_or_insert(MetadataSinceSnapshot { since: at, last_at: at, bytes: 0 });
            unsaved.last_at = at;
            unsaved.bytes += records.iter().map(|record| record.len() as i64).sum::<i64>();
        }
    }

    /// Forgets the transactions whose completion is committed.
    pub(crate) fn prune_completed_transactions(&mut self, partitions: &Partitions) {
        for (name, coordinator) in &mut self.coordinators {
            if let Some(replica) = partitions.get(name).and_then(|partition| partition.replica(self.node)) {
                coordinator.prune_completed_below(replica.current_high_watermark());
            }
        }
    }
}
