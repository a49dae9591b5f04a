//! A process of the cluster, as it reports itself.

use std::collections::VecDeque;

use collections::SortedMap;
use history::topics::named;
use protocol::run_time::Time;
use protocol::{Bytes, LeaderEpoch, NodeId, Offset, TopicPartition, Uuid};
use runtime::observation::QuorumRole;
use runtime::{CoordinatorStep, Fact, Observation};

use crate::event::Stamped;
use crate::model::node::coordinator::Coordinator;
use crate::model::node::disks::Disks;
use crate::model::partition::Partitions;
use crate::model::replica::Replica;

/// A broker that has been unfenced.
#[derive(Clone, Copy)]
pub struct Running {
    pub epoch: i64,
    pub since: Time,
}

/// A process that leads the quorum.
pub struct Leading {
    pub epoch: LeaderEpoch,
    /// The batches of this epoch that it has not applied: the last offset, and when it was written.
    written: VecDeque<(Offset, Time)>,
    /// When it wrote the last batch of this epoch that it has applied. All that it had decided by then is known.
    pub decided_until: Option<Time>,
}

/// What a process has applied of the metadata since its last snapshot.
#[derive(Clone, Copy)]
pub struct Unsaved {
    pub since: Time,
    pub last_at: Time,
    /// Those of the records' values, which are less than those of their batches.
    pub bytes: i64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    Working,
    /// It has closed a listener in order to stop, and now only has to exit.
    Stopping,
    /// It has stopped or given up.
    Over,
    /// A duplicate broker has taken over.
    Superseded,
}

/// The DeleteRecords requests that a process has read for one partition, and not refused.
#[derive(Default)]
pub struct AskedDeletions {
    /// The highest log start that one of them has explained.
    below: i64,
    /// What the others have named.
    offsets: Vec<i64>,
}

impl AskedDeletions {
    const HIGH_WATERMARK: i64 = -1;

    pub fn add(&mut self, offset: i64) {
        if offset == Self::HIGH_WATERMARK || offset > self.below {
            self.offsets.push(offset);
        }
    }

    pub fn refused(&mut self, offset: i64) {
        self.remove(offset);
    }

    fn remove(&mut self, offset: i64) -> bool {
        let place = self.offsets.iter().position(|asked| *asked == offset);
        place.map(|place| self.offsets.swap_remove(place)).is_some()
    }

    /// Whether one of them has asked for this log start.
    fn take(&mut self, Offset(start): Offset) -> bool {
        let is_named = start <= self.below || self.offsets.iter().any(|asked| start <= *asked);
        if !is_named && !self.remove(Self::HIGH_WATERMARK) {
            return false;
        }
        self.below = self.below.max(start);
        self.offsets.retain(|asked| *asked == Self::HIGH_WATERMARK || *asked > start);
        true
    }
}

pub struct Process {
    /// [`NodeId::NONE`] while another process is the node.
    pub node: NodeId,
    pub started_at: Time,
    pub running: Option<Running>,
    pub stage: Stage,
    /// The last offset of its metadata.
    pub applied: Offset,
    pub quorum_high_watermark: Offset,
    pub quorum_start: Offset,
    pub leading: Option<Leading>,
    pub unsaved: Option<Unsaved>,
    /// When its wall clock was last set.
    pub clock_set_at: Time,
    /// The log that it has compacted last, and when.
    cleaned: Option<(TopicPartition, Time)>,
    /// When it last compacted another log than that.
    cleaned_other_at: Time,
    /// Until when its cleaner may have been occupied with a log that it could not finish. Its back-off follows.
    pub cleaner_free_at: Time,
    /// The topic id of each log that it has open. A recreated topic has a suffix, such as `orders~2`.
    pub open_logs: SortedMap<TopicPartition, Uuid>,
    pub coordinators: SortedMap<TopicPartition, Coordinator>,
    /// By the names that clients use.
    pub asked_deletions: SortedMap<TopicPartition, AskedDeletions>,
    pub disks: Disks,
}

impl Process {
    pub const fn new(node: NodeId, started_at: Time) -> Self {
        Self {
            node,
            started_at,
            running: None,
            stage: Stage::Working,
            applied: Offset::NONE,
            quorum_high_watermark: Offset::ZERO,
            quorum_start: Offset::ZERO,
            leading: None,
            unsaved: None,
            clock_set_at: Time::ZERO,
            cleaned: None,
            cleaned_other_at: Time::ZERO,
            cleaner_free_at: Time::ZERO,
            open_logs: SortedMap::new(),
            coordinators: SortedMap::new(),
            asked_deletions: SortedMap::new(),
            disks: Disks::SOUND,
        }
    }

    /// When it last compacted any log but this one.
    pub fn cleaned_besides(&self, partition: &TopicPartition) -> Time {
        self.cleaned.as_ref().filter(|(last, _)| last != partition).map_or(self.cleaned_other_at, |(_, at)| *at)
    }

    pub fn note_closed_listener(&mut self) {
        if self.stage == Stage::Working {
            self.stage = Stage::Stopping;
        }
    }

    /// `replica` is the one that the event is about, unless this process is superseded.
    pub fn observe(&mut self, event: &Stamped, replica: Option<&mut Replica>) {
        self.node = event.node;
        let at = event.at();
        // A throttled cleaner also waits for the bytes that it has read in vain.
        if let Observation::LogRemoved { partition } | Observation::Truncating { partition, .. } = &event.what
            && self.open_logs.contains_key(partition)
            && let Some(cleaning) = replica.as_ref().and_then(|replica| replica.maintenance.cleaning.take())
        {
            self.cleaner_free_at = self.cleaner_free_at.max(at + cleaning);
        }
        match &event.what {
            Observation::BrokerRunning { epoch } if self.running.is_none_or(|running| running.epoch != epoch.0) => {
                self.running = Some(Running { epoch: epoch.0, since: at });
            }
            Observation::Fatal { .. } | Observation::BrokerStopped => self.stage = Stage::Over,
            Observation::QuorumState { role, epoch, .. } => {
                if *role != QuorumRole::Leader {
                    self.leading = None;
                } else if self.leading.as_ref().is_none_or(|leading| leading.epoch != *epoch) {
                    self.leading = Some(Leading { epoch: *epoch, written: VecDeque::new(), decided_until: None });
                }
            }
            Observation::QuorumAppended { last, epoch, .. } => {
                if let Some(leading) = self.leading.as_mut().filter(|leading| leading.epoch == *epoch) {
                    leading.written.push_back((*last, at));
                }
            }
            Observation::QuorumHighWatermark { offset } => self.quorum_high_watermark = *offset,
            Observation::QuorumTrimmed { start } | Observation::QuorumReset { start } => self.quorum_start = *start,
            Observation::QuorumSnapshot { .. } => self.unsaved = None,
            Observation::LogCleaned { partition, .. } => {
                if let Some((before, at)) = self.cleaned.replace((partition.clone(), at))
                    && before != *partition
                {
                    self.cleaned_other_at = at;
                }
            }
            Observation::LogStart { partition, to, .. } => {
                if let Some(leader) = replica.filter(|replica| replica.role.now().leads()) {
                    let asked = self.asked_deletions.get_mut(&named(partition));
                    leader.maintenance.acts.get_mut().has_deleted_unasked |=
                        !asked.is_some_and(|asked| asked.take(*to));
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
        self.disks.observe_failure(fact);
        match fact {
            Fact::ReplicaOffline { partition, topic_id } => {
                self.open_logs.retain(|own, it| (*it, own.partition) != (*topic_id, partition.partition));
            }
            Fact::ReplicaPlaced { partition, topic_id, directory } if self.open_logs.contains_key(partition) => {
                self.disks.served_from.insert((*topic_id, partition.partition), directory.clone());
                self.disks.offline_replicas.remove(&(*topic_id, partition.partition));
            }
            Fact::ClockSet { .. } => self.clock_set_at = at,
            Fact::CleanerGaveUp { .. } => self.cleaner_free_at = self.cleaner_free_at.max(at),
            Fact::Coordinator { partition, step, .. } => match step {
                CoordinatorStep::Began { .. } => {
                    drop(self.coordinators.insert(partition.clone(), Coordinator::default()))
                }
                CoordinatorStep::Ended => drop(self.coordinators.remove(partition)),
                step => {
                    if let Some(coordinator) = self.coordinators.get_mut(partition) {
                        coordinator.step(&partition.topic, step, at, self.applied);
                    }
                }
            },
            _ => {}
        }
    }

    /// Its disk has refused operations until `failing_until`, perhaps those of a snapshot.
    pub fn metadata_applied(&mut self, last: Offset, records: &[Bytes], at: Time, failing_until: Time) {
        self.applied = last;
        if let Some(leading) = &mut self.leading {
            while let Some((offset, written_at)) = leading.written.front().copied()
                && offset <= last
            {
                leading.written.pop_front();
                // The controller is active once the first batch of its epoch is committed, which has no records.
                if !records.is_empty() {
                    leading.decided_until = Some(written_at);
                }
            }
        }
        if !records.is_empty() {
            self.unsaved.take_if(|unsaved| unsaved.since < failing_until);
            let unsaved = self.unsaved.get_or_insert(Unsaved { since: at, last_at: at, bytes: 0 });
            unsaved.last_at = at;
            unsaved.bytes += records.iter().map(|record| record.len() as i64).sum::<i64>();
        }
    }

    /// Forgets the transactions whose completion is committed.
    pub fn prune(&mut self, partitions: &Partitions) {
        for (name, coordinator) in &mut self.coordinators {
            if let Some(replica) = partitions.get(name).and_then(|partition| partition.replica(self.node)) {
                coordinator.committed_below(replica.current_high_watermark());
            }
        }
    }
}
