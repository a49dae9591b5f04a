//! The committed batches that a log has lost, because a node without them became its leader. C-LEADERCOMP judges
//! whether that may happen.

use std::collections::{BTreeMap, BTreeSet};

use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use crate::event::Stamped;
use crate::known;
use crate::shadow::{Held, HeldBatch, Shadow};
use crate::takeovers::Takeovers;

/// The election of a partition's leader.
#[derive(Clone, Copy)]
struct Elected {
    epoch: LeaderEpoch,
    node: NodeId,
    at: Time,
}

/// A batch of a partition: its first offset, and the epoch in which it was written.
pub type BatchId = (Offset, LeaderEpoch);

pub struct LostBatch {
    pub partition: TopicPartition,
    pub id: BatchId,
    /// When the leader without it was elected.
    pub elected_at: Time,
    /// The same, or later if a former leader went on and committed it then.
    pub lost_at: Time,
}

#[derive(Default)]
struct Log {
    /// The leader with the highest epoch, and when it was elected.
    leader: Option<Elected>,
    /// What is committed in this leader's log.
    committed: Vec<(Offset, HeldBatch)>,
    /// The producer of each batch that has one, and when the batch was first appended.
    appended: BTreeMap<BatchId, (i64, Time)>,
    /// Those of them that are markers.
    markers: BTreeSet<BatchId>,
    /// The batches that compaction has passed on some replica, and where it last ended on each.
    compacted: BTreeSet<BatchId>,
    compacted_ends: BTreeMap<NodeId, Offset>,
}

#[derive(Default)]
pub struct Lost {
    shadow: Shadow,
    takeovers: Takeovers,
    logs: BTreeMap<TopicPartition, Log>,
    pub batches: Vec<LostBatch>,
}

impl Lost {
    /// The producer of a batch, and when the batch was first appended.
    pub fn appended(&self, partition: &TopicPartition, id: BatchId) -> Option<(i64, Time)> {
        self.logs.get(partition)?.appended.get(&id).copied()
    }

    /// The same, if the batch is a marker.
    pub fn marker(&self, partition: &TopicPartition, id: BatchId) -> Option<(i64, Time)> {
        self.appended(partition, *self.logs.get(partition)?.markers.get(&id)?)
    }

    /// The first committed marker of a producer behind an offset.
    pub fn next_marker(&self, partition: &TopicPartition, producer: i64, behind: Offset) -> Option<Offset> {
        let later = self.logs.get(partition)?.committed.iter().filter(|(base, _)| *base > behind);
        let mut ids = later.map(|(base, batch)| (*base, batch.epoch));
        ids.find(|id| self.marker(partition, *id).is_some_and(|(of, _)| of == producer)).map(|(base, _)| base)
    }

    /// Whether the log has lost a marker that had followed the batch at this offset, and no other one follows it.
    pub fn has_lost_marker(&self, partition: &TopicPartition, base: Offset) -> bool {
        let kept = self.logs.get(partition).and_then(|log| log.committed.iter().find(|(at, _)| *at == base));
        let Some((producer, since)) = kept.and_then(|(_, it)| self.appended(partition, (base, it.epoch))) else {
            return false;
        };
        let behind = self.batches.iter().filter(|it| it.partition == *partition && it.id.0 > base);
        behind.filter_map(|it| self.marker(partition, it.id)).any(|(of, at)| of == producer && at >= since)
            && self.next_marker(partition, producer, base).is_none()
    }

    /// Whether compaction may have removed older records of its keys, so that their loss leaves nothing.
    pub fn was_compacted(&self, lost: &LostBatch) -> bool {
        self.logs[&lost.partition].compacted.contains(&lost.id)
    }

    pub fn leader(&self, partition: &TopicPartition) -> Option<NodeId> {
        self.logs.get(partition)?.leader.map(|leader| leader.node)
    }

    pub fn observe(&mut self, event: &Stamped) {
        if self.takeovers.observe(event) {
            self.shadow.change_disk(event.node);
        }
        self.shadow.fold(event);
        match &event.what {
            Observation::Appended { partition, base, leader_epoch, producer: Some(producer), .. } => {
                let log = known::of(&mut self.logs, partition);
                log.appended.entry((*base, *leader_epoch)).or_insert((producer.id, event.at()));
                if producer.base_sequence < 0 {
                    log.markers.insert((*base, *leader_epoch));
                }
            }
            Observation::LogCleaned { partition, end } => {
                let log = known::of(&mut self.logs, partition);
                let Some(replica) = self.shadow.replica(partition, event.node) else { return };
                let from = log.compacted_ends.insert(event.node, *end).unwrap_or(Offset::ZERO).min(*end);
                log.compacted.extend(replica.batches(from, *end).map(|(base, batch)| (base, batch.epoch)));
            }
            Observation::ReplicaRole { partition, role: ReplicaRole::Leader, leader_epoch, .. } => {
                let log = known::of(&mut self.logs, partition);
                if log.leader.is_none_or(|newest| newest.epoch <= *leader_epoch) {
                    log.leader = Some(Elected { epoch: *leader_epoch, node: event.node, at: event.at() });
                    let mut committed = std::mem::take(&mut log.committed);
                    while committed.pop_if(|batch| self.is_lost(partition, *batch, event.at())).is_some() {}
                    known::of(&mut self.logs, partition).committed = committed;
                }
            }
            Observation::HighWatermark { partition, role: ReplicaRole::Leader, leader_epoch, from, to, .. } => {
                let log = known::of(&mut self.logs, partition);
                let Some(replica) = self.shadow.replica(partition, event.node) else { return };
                if log.leader.is_none_or(|newest| newest.epoch <= *leader_epoch) {
                    let end = log.committed.last().map_or(Offset::ZERO, |(_, batch)| batch.last.plus(1));
                    log.committed.extend(replica.batches(end, *to));
                } else {
                    for batch in Vec::from_iter(replica.batches(*from, *to)) {
                        self.is_lost(partition, batch, event.at());
                    }
                }
            }
            _ => {}
        }
    }

    /// Notes a committed batch as lost if the newest leader lacks it.
    fn is_lost(&mut self, partition: &TopicPartition, (base, batch): (Offset, HeldBatch), lost_at: Time) -> bool {
        let Some(Elected { node, at: elected_at, .. }) = self.logs[partition].leader else { return false };
        let is_lost = self.shadow.replica(partition, node).is_some_and(|replica| match replica.held(base) {
            Held::Batch(held) => held.epoch != batch.epoch,
            Held::Nothing => true,
            Held::Unseen => replica.differs_from.is_some_and(|from| from <= base),
        });
        if is_lost {
            self.batches.push(LostBatch { partition: partition.clone(), id: (base, batch.epoch), elected_at, lost_at });
        }
        is_lost
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::orders;

    #[test]
    fn an_original_that_returns_with_a_longer_log_lacks_only_what_its_twin_had_instead() {
        let lost = |twins_epoch: i32, then: &[Observation]| {
            let appended = |offset: i64, epoch: i32| {
                let base = Offset(offset);
                let leader_epoch = LeaderEpoch(epoch);
                Observation::Appended { partition: orders(), base, last: base, leader_epoch, crc: 7, producer: None }
            };
            let start = Offset::ZERO;
            let end = Offset(3);
            let mut lost = Lost::default();
            let mut committed = Vec::new();
            for (host, what) in [
                ("b1", Observation::ProcessStarted),
                ("b1", appended(0, 1)),
                ("b1", appended(1, 1)),
                ("b1-twin", Observation::ProcessStarted),
                ("b1-twin", appended(1, twins_epoch)),
                ("b1", Observation::ProcessStarted),
                ("b1", Observation::LogOpened { partition: orders(), start, end, clean: false, producers: Vec::new() }),
            ] {
                lost.observe(&Stamped { id: 9, at_ns: 9, host: host.into(), node: NodeId(1), cause: 0, what });
                if host == "b1-twin" {
                    committed = lost.shadow.replica(&orders(), NodeId(1)).unwrap().batches(start, end).collect();
                }
            }
            for what in then.iter().cloned() {
                lost.observe(&Stamped { id: 9, at_ns: 9, host: "b1".into(), node: NodeId(1), cause: 0, what });
            }
            known::of(&mut lost.logs, &orders()).leader =
                Some(Elected { epoch: LeaderEpoch(3), node: NodeId(1), at: Time(9) });
            Vec::from_iter(committed.into_iter().map(|batch| lost.is_lost(&orders(), batch, Time(9))))
        };
        assert_eq!([2, 1].map(|epoch| lost(epoch, &[])), [[false, true], [false, false]]);
        // Its unseen batches prove no loss once it has cut those that differed, or has led.
        let opened = |end| {
            let start = Offset::ZERO;
            let end = Offset(end);
            Observation::LogOpened { partition: orders(), start, end, clean: false, producers: Vec::new() }
        };
        assert_eq!([2, 1].map(|cut| lost(2, &[opened(cut), opened(3)])), [[false, true], [false, false]]);
        let roles = [ReplicaRole::Leader, ReplicaRole::Follower].map(|role| Observation::ReplicaRole {
            partition: orders(),
            role,
            leader_epoch: LeaderEpoch(3),
            log_end_offset: Offset(3),
            high_watermark: Offset(3),
            epoch_start: Offset(3),
        });
        assert_eq!([lost(2, &roles[..1]), lost(2, &roles)], [[false, true], [false, false]]);
    }
}
