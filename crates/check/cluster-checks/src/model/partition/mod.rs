//! One partition: its replicas, what its leaders have written, and what is committed.
//!
//! Three views of the log answer different questions:
//!
//! | view | contents | question |
//! |---|---|---|
//! | [`CommittedLog`] | the one log that clients were guaranteed | Was offset 7 committed, and may it be lost? |
//! | [`WrittenLog`] | the tree of all leaders' logs | What did the leader of epoch 3 hold at offset 7? |
//! | [`BatchBounds`] | bounds that hold for every replica | How new can a record below offset 7 be? |
//!
//! A batch enters the last two views when a leader writes it, and the committed log when a high watermark passes it.
//! `elections` decides which elections may remove committed batches, and `data_loss` follows such a loss until all
//! replicas agree again.

pub(crate) mod batch_sizes;
pub(crate) mod bounds;
pub(crate) mod committed;
pub(crate) mod data_loss;
pub(crate) mod elections;
pub(crate) mod lineage;
pub(crate) mod origins;
#[cfg(test)]
pub(crate) mod tests;
pub(crate) mod versions;
pub(crate) mod written;

use std::fmt;
use std::ops::{Index, IndexMut, Range};

use collections::SortedMap;
use history::hosts::{node_id, original_of};
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::by_partition::ByPartition;
use crate::defaults::OffsetOrZero;
use crate::event::Stamped;
use crate::model::partition::bounds::BatchBounds;
use crate::model::partition::committed::{CommittedLog, FirstAppend};
use crate::model::partition::written::WrittenLog;
use crate::model::replica::Replica;
use crate::model::replica::stored::HeldBatch;

pub struct Partition {
    /// The partition's checker name: a recreated topic has a suffix, such as `orders~2`.
    pub name: TopicPartition,
    pub replicas: SortedMap<NodeId, Replica>,
    pub committed: CommittedLog,
    pub written: WrittenLog,
    /// `None` until a batch is written or compacted.
    pub bounds: Option<BatchBounds>,
    /// From outside: the highest offset that a leader may have committed without showing it yet.
    pub replicated_end: Offset,
    /// From outside: each new end of the committed log, with the time at which a message first showed it.
    pub commits: Vec<(Time, Offset)>,
}

impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.name.fmt(f)
    }
}

impl Partition {
    /// The replica on a node, if that replica has a log.
    pub fn replica(&self, node: NodeId) -> Option<&Replica> {
        self.replicas.get(&node).filter(|replica| replica.stored.exists)
    }

    pub(crate) fn ensure_replica(&mut self, node: NodeId) -> &mut Replica {
        self.replicas.entry(node).or_insert_with(|| Replica::new(self.name.clone()))
    }

    /// Applies an event to the committed log. The replica must have applied the event already.
    pub fn observe(&mut self, event: &Stamped) {
        let log = &mut self.committed;
        match event.what {
            Observation::Appended { base, last, leader_epoch, crc, producer, .. } => {
                log.record_append(
                    (base, leader_epoch),
                    FirstAppend { node: event.node, last, crc, at: event.at(), producer },
                );
            }
            Observation::HighWatermark { role: ReplicaRole::Leader, leader_epoch, from, to, .. } => {
                self.commit(event, leader_epoch, from..to);
            }
            Observation::Acknowledged { base, last, acks: -1, leader_epoch, .. } => {
                let end = log.apply_later_elections(None, leader_epoch, base..last.plus(1), event.at());
                log.acknowledged_end = log.acknowledged_end.max(OffsetOrZero(end));
            }
            Observation::Isr { partition_epoch, .. } => {
                log.leader_known_partition_epoch = log.leader_known_partition_epoch.max(partition_epoch.0)
            }
            Observation::LogCleaned { end, .. } => {
                log.record_compaction(event.node, end);
                self.note_compaction(end);
            }
            // A leader has no epochs below its log start, so it cannot tell a follower that their logs diverge there.
            Observation::LogStart { to, .. } => log.record_removal_below(to),
            _ => {}
        }
    }

    /// Applies an event of a process whose node id another process has taken. What the superseded process commits as a
    /// leader still reaches followers and consumers, and is lost in the same elections as its earlier records.
    pub fn observe_superseded(&mut self, event: &Stamped) {
        let log = &mut self.committed;
        match event.what {
            Observation::HighWatermark { role: ReplicaRole::Leader, leader_epoch, from, to, .. } => {
                log.apply_later_elections(None, leader_epoch, from..to, event.at());
                log.readable_end = log.readable_end.max(OffsetOrZero(to));
                self.written.record_high_watermark(leader_epoch, to);
            }
            Observation::Appended { base, last, leader_epoch: epoch, crc, producer, .. } => {
                let seen = FirstAppend { node: event.node, last, crc, at: event.at(), producer };
                log.superseded_appends.entry((base, epoch)).or_insert(seen);

                let node = node_id(original_of(&event.host).unwrap_or(&event.host));
                let batch = HeldBatch { last, epoch, crc, producer: producer.map(|batch| batch.id) };
                self.ensure_replica(node).stored.append_on_other_disk(base, batch);
            }
            Observation::LogCleaned { end, .. } => self.note_compaction(end),
            _ => {}
        }
    }

    /// Closes or reopens the data-loss events, after an event that may have changed a replica.
    pub(crate) fn update_data_losses(&mut self, event: &Stamped) {
        for election in &mut self.committed.elections {
            election.observe(event, &self.replicas);
        }
    }

    /// Messages give only a lower bound of a leader's high watermark. A rule that forbids acting before a commit needs
    /// an upper bound, which is the end of the shortest log in the leader's ISR.
    pub(crate) fn update_replicated_end(&mut self) {
        let states = &self.committed.states;
        for (node, replica) in &self.replicas {
            // The node may lead already without having shown it, or still without being allowed to.
            let role = replica.role.now();
            if !role.is_leader() && states.last().is_none_or(|state| state.leader != *node) {
                continue;
            }
            let Some(state) = states.iter().rfind(|state| state.leader == *node) else { continue };
            let end_of = |member| self.replicas.get(member).map_or(Offset::ZERO, |it| it.stored.end);
            let end = state.isr.iter().map(end_of).fold(replica.stored.end, Offset::min);

            self.replicated_end = self.replicated_end.max(end);
            if role.is_leader() {
                self.written.lineage.record_high_watermark(role.epoch, end);
            }
        }
    }

    pub(crate) fn record_commit_time(&mut self, now: Time) {
        let end = self.committed.committed_end.0;
        if self.commits.last().is_none_or(|(_, known)| *known != end) {
            self.commits.push((now, end));
        }
    }

    /// The time by which the record that was written to `offset` at `written_at` was committed, or `Time::NEVER`.
    pub(crate) fn commit_time(&self, offset: Offset, written_at: Time) -> Time {
        let later = &self.commits[self.commits.partition_point(|(at, _)| *at < written_at)..];
        later.iter().find(|(_, end)| offset < *end).map_or(Time::NEVER, |(at, _)| *at)
    }

    fn note_compaction(&mut self, end: Offset) {
        let bounds = self.bounds.get_or_insert_default();
        bounds.compacted_below = bounds.compacted_below.max(Some(end));
    }

    /// Adds the leader's batches below its new high watermark to the committed log.
    fn commit(&mut self, event: &Stamped, epoch: LeaderEpoch, offsets: Range<Offset>) {
        let Some(leader) = self.replicas.get(&event.node) else { return };
        let log = &mut self.committed;
        let to = offsets.end;
        let end = log.apply_later_elections(Some(leader), epoch, offsets, event.at());

        for (base, batch) in leader.stored.batches(log.committed_end.0, end) {
            log.origins.add(base, batch);
            if base >= log.cleaned_below.0 {
                log.batches.insert(base, batch);
            }
        }

        log.committed_end = log.committed_end.max(OffsetOrZero(end));
        log.acknowledged_end = log.acknowledged_end.max(OffsetOrZero(end));
        log.readable_end = log.readable_end.max(OffsetOrZero(to));
        let (_, highest) = log.leaders.entry(epoch).or_insert((event.node, to));
        *highest = to.max(*highest);
    }
}

/// An index into [`Partitions`], which avoids a search for the topic name.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct PartitionId(usize);

/// All partitions of a run, including those of deleted topics.
#[derive(Default)]
pub struct Partitions {
    ids: ByPartition<PartitionId>,
    all: Vec<Partition>,
}

impl Partitions {
    pub fn get(&self, name: &TopicPartition) -> Option<&Partition> {
        Some(&self[*self.ids.get(name)?])
    }

    /// Returns the id of a partition, and adds the partition if it is new.
    pub(crate) fn ensure_id(&mut self, name: &TopicPartition) -> PartitionId {
        *self.ids.get_or_insert_with(name, || {
            self.all.push(Partition {
                name: name.clone(),
                replicas: SortedMap::new(),
                committed: CommittedLog::default(),
                written: WrittenLog::default(),
                bounds: None,
                replicated_end: Offset::ZERO,
                commits: Vec::new(),
            });
            PartitionId(self.all.len() - 1)
        })
    }

    /// Returns a partition, and adds the partition if it is new.
    pub(crate) fn ensure(&mut self, name: &TopicPartition) -> &mut Partition {
        let id = self.ensure_id(name);
        &mut self[id]
    }

    /// Iterates in name order.
    pub fn iter(&self) -> impl Iterator<Item = &Partition> {
        self.ids.iter().map(|(_, id)| &self[*id])
    }

    /// Iterates in the order in which the partitions were added.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut Partition> {
        self.all.iter_mut()
    }

    pub(crate) fn replicas_on(&mut self, node: NodeId) -> impl Iterator<Item = &mut Replica> {
        self.iter_mut().filter_map(move |partition| partition.replicas.get_mut(&node))
    }

    /// Replaces a node's replica of `former` by a replica of `id`, the same partition in a recreated topic.
    pub(crate) fn replace_replica(&mut self, node: NodeId, former: PartitionId, id: PartitionId) {
        let [former, new] = self.all.get_disjoint_mut([former.0, id.0]).expect("two different partitions");
        new.ensure_replica(node).take_over_from(former.ensure_replica(node));
    }
}

impl Index<PartitionId> for Partitions {
    type Output = Partition;

    fn index(&self, id: PartitionId) -> &Partition {
        &self.all[id.0]
    }
}

impl IndexMut<PartitionId> for Partitions {
    fn index_mut(&mut self, id: PartitionId) -> &mut Partition {
        &mut self.all[id.0]
    }
}
