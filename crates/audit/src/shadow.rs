//! The content that every replica's log must have, derived from what the brokers report: the memory of the white-box
//! checkers.
//!
//! For each node and partition [`Shadow`] keeps the batches that were appended and not cut since ([`HeldBatch`]), the
//! role and the high watermark. A batch may be on a disk when a process dies although its completion was never
//! reported. It is [`Held::Unseen`] and contradicts nothing. This module never looks into a broker.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use protocol::{LeaderEpoch, NodeId, Offset, TopicPartition};
use runtime::Observation;
use runtime::observation::{ProcessEnd, ProducerBatch, ReplicaRole};

use crate::event::Stamped;
use crate::known;

/// A batch as a replica holds it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct HeldBatch {
    pub last: Offset,
    /// The epoch in which it was written.
    pub epoch: LeaderEpoch,
    pub crc: u32,
}

/// What a replica holds at an offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Held {
    /// The batch that begins there.
    Batch(HeldBatch),
    /// Something that was there when the log was opened; its append was not reported.
    Unseen,
    Nothing,
}

#[derive(Clone, Debug)]
pub struct Replica {
    /// Batches with their base offsets. Invariant: they are in order, do not overlap and end below `end`.
    batches: Vec<(Offset, HeldBatch)>,
    /// Ranges that were there when the log was opened, without a reported append.
    unseen: Vec<(Offset, Offset)>,
    /// For each idempotent producer: those of its last five batches whose appends were reported, with their offsets.
    /// Invariant: they lie below `end`.
    writers: BTreeMap<i64, VecDeque<(ProducerBatch, Offset)>>,
    /// Everything below may have been compacted or deleted.
    cleaned: Offset,
    /// The end of the log.
    pub end: Offset,
    /// [`Offset::NONE`] while the process is down.
    pub high_watermark: Offset,
    /// The highest high watermark of the present process; [`Offset::NONE`] while it is down.
    pub peak: Offset,
    /// Offline while the process is down.
    pub role: ReplicaRole,
    /// The epoch of the role.
    pub leader_epoch: LeaderEpoch,
    /// The node has lost power and has not taken a role in a new epoch since.
    pub unreconciled: bool,
    /// The epoch at the power failure. A role in a later epoch reconciles the log.
    epoch_at_loss: LeaderEpoch,
}

impl Default for Replica {
    fn default() -> Self {
        Self {
            batches: Vec::new(),
            unseen: Vec::new(),
            writers: BTreeMap::new(),
            cleaned: Offset::ZERO,
            end: Offset::ZERO,
            high_watermark: Offset::NONE,
            peak: Offset::NONE,
            role: ReplicaRole::Offline,
            leader_epoch: LeaderEpoch::NONE,
            unreconciled: false,
            epoch_at_loss: LeaderEpoch::NONE,
        }
    }
}

impl Replica {
    /// The batches that begin in `from..to`.
    pub fn batches(&self, from: Offset, to: Offset) -> impl Iterator<Item = (Offset, HeldBatch)> + '_ {
        let first = self.before(from);
        let behind = self.before(to.max(from));
        self.batches[first..behind].iter().copied()
    }

    /// The number of batches that begin before `offset`.
    fn before(&self, offset: Offset) -> usize {
        // Most lookups are about the last batches.
        match self.batches.iter().rev().take(3).position(|(base, _)| *base < offset) {
            Some(behind) => self.batches.len() - behind,
            None => self.batches.partition_point(|(base, _)| *base < offset),
        }
    }

    /// What the replica holds at `base`, the first offset of a batch.
    pub fn held(&self, base: Offset) -> Held {
        if let Some((_, mark)) = self.batches.get(self.before(base)).filter(|(found, _)| *found == base) {
            Held::Batch(*mark)
        } else if self.unseen.iter().any(|(from, to)| *from <= base && base < *to) {
            Held::Unseen
        } else {
            Held::Nothing
        }
    }

    /// The offset of this batch, if it is known to be one of the last five of its producer.
    pub fn recent(&self, batch: ProducerBatch) -> Option<Offset> {
        self.writers.get(&batch.id)?.iter().find(|(known, _)| *known == batch).map(|(_, at)| *at)
    }

    fn written(&mut self, batch: ProducerBatch, base: Offset) {
        let writer = self.writers.entry(batch.id).or_default();
        if writer.len() == 5 {
            writer.pop_front();
        }
        writer.push_back((batch, base));
    }

    /// The producers are derived from the log again, from which batches have been removed.
    fn forget_cleaned(&mut self) {
        let cleaned = self.cleaned;
        if cleaned > Offset::ZERO {
            self.writers.values_mut().for_each(|batches| batches.retain(|(_, base)| *base >= cleaned));
        }
    }

    fn append(&mut self, base: Offset, mark: HeldBatch) {
        if base < self.end {
            self.cut(base);
        }
        if self.end < base {
            self.unseen.push((self.end, base));
        }
        self.batches.push((base, mark));
        self.end = mark.last.plus(1);
    }

    fn cut(&mut self, to: Offset) {
        self.batches.truncate(self.before(to));
        self.batches.pop_if(|(_, mark)| mark.last >= to);
        self.unseen.retain_mut(|(from, end)| {
            *end = (*end).min(to);
            from < end
        });
        // A batch that the cut divides is gone, too. Where it matters, cuts lie between batches.
        self.writers.values_mut().for_each(|writer| writer.retain(|(_, base)| *base < to));
        self.end = self.end.min(to);
    }
}

/// The part of a log that a power failure took: the log ended at `to` before and at `from` after it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LostRange {
    /// The first lost offset.
    pub from: Offset,
    /// The end before the failure.
    pub to: Offset,
}

#[derive(Default, Debug)]
pub struct Shadow {
    replicas: BTreeMap<TopicPartition, BTreeMap<NodeId, Replica>>,
    /// Nodes that lost power or whose disk misbehaved, with the logs that were opened since.
    dark: BTreeMap<NodeId, BTreeSet<TopicPartition>>,
}

impl Shadow {
    /// The replica of `partition` on `node`, if anything is known about it.
    pub fn replica(&self, partition: &TopicPartition, node: NodeId) -> Option<&Replica> {
        self.replicas.get(partition)?.get(&node)
    }

    fn at(&mut self, partition: &TopicPartition, node: NodeId) -> &mut Replica {
        known::of(&mut self.replicas, partition).entry(node).or_default()
    }

    /// Takes an event. Returns what a power failure took once the opening of the log shows it.
    pub fn fold(&mut self, event: &Stamped) -> Option<(TopicPartition, LostRange)> {
        let node = event.node;
        match &event.what {
            Observation::ProcessEnded { how, .. } => {
                if matches!(how, ProcessEnd::PowerLost) {
                    self.dark.insert(node, BTreeSet::new());
                }
                for replica in self.replicas.values_mut().filter_map(|nodes| nodes.get_mut(&node)) {
                    replica.role = ReplicaRole::Offline;
                    replica.high_watermark = Offset::NONE;
                    replica.peak = Offset::NONE;
                }
            }
            Observation::DiskReplaced => {
                self.dark.insert(node, BTreeSet::new());
            }
            Observation::ProcessStarted => {}
            // The disk does not hold what was written, as after a power failure.
            Observation::DiskFault { fault, error, .. } if !*error || fault == "fsync_error" => {
                self.dark.insert(node, BTreeSet::new());
            }
            Observation::LogOpened { partition, end, .. } => {
                let dark = self.dark.get_mut(&node).is_some_and(|opened| opened.insert(partition.clone()));
                let replica = self.at(partition, node);
                let before = replica.end;
                if *end < before {
                    replica.cut(*end);
                }
                replica.forget_cleaned();
                if before < *end {
                    replica.unseen.push((before, *end));
                    replica.end = *end;
                }
                if dark {
                    replica.unreconciled = true;
                    replica.epoch_at_loss = replica.leader_epoch;
                }
                if *end < before {
                    return Some((partition.clone(), LostRange { from: *end, to: before }));
                }
            }
            Observation::LogRemoved { partition } => {
                if let Some(nodes) = self.replicas.get_mut(partition) {
                    nodes.remove(&node);
                }
            }
            Observation::ReplicaRole { partition, role, leader_epoch, high_watermark, .. } => {
                let replica = self.at(partition, node);
                replica.role = *role;
                replica.leader_epoch = *leader_epoch;
                replica.high_watermark = *high_watermark;
                replica.peak = replica.peak.max(*high_watermark);
                if *leader_epoch > replica.epoch_at_loss && *role == ReplicaRole::Leader {
                    replica.unreconciled = false;
                }
            }
            Observation::Appended { partition, base, last, leader_epoch, crc, producer } => {
                let replica = self.at(partition, node);
                replica.append(*base, HeldBatch { last: *last, epoch: *leader_epoch, crc: *crc });
                if let Some(batch) = producer {
                    replica.written(*batch, *base);
                }
                if *leader_epoch > replica.epoch_at_loss {
                    replica.unreconciled = false;
                }
            }
            // The log begins anew at another offset. From the request on, nothing of the old log need be there.
            Observation::Truncating { partition, to: Offset::ZERO } => {
                let replica = self.at(partition, node);
                replica.batches.clear();
                replica.writers.clear();
                replica.unseen = vec![(Offset::ZERO, Offset(i64::MAX))];
            }
            Observation::Truncated { partition, to, .. } => {
                let replica = self.at(partition, node);
                replica.cut(*to);
                replica.forget_cleaned();
                if replica.end < *to {
                    replica.unseen.push((replica.end, *to));
                    replica.end = *to;
                }
            }
            Observation::LogCleaned { partition, end } | Observation::LogStart { partition, to: end, .. } => {
                let replica = self.at(partition, node);
                replica.cleaned = replica.cleaned.max(*end);
            }
            Observation::HighWatermark { partition, to, .. } => {
                let replica = self.at(partition, node);
                replica.high_watermark = *to;
                replica.peak = replica.peak.max(*to);
            }
            _ => {}
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mark(last: i64) -> HeldBatch {
        HeldBatch { last: Offset(last), epoch: LeaderEpoch(1), crc: 7 }
    }

    #[test]
    fn a_cut_removes_the_batch_that_it_divides() {
        let mut replica = Replica::default();
        replica.append(Offset(0), mark(4));
        replica.append(Offset(5), mark(9));
        replica.cut(Offset(7));
        assert_eq!(replica.held(Offset(5)), Held::Nothing);
        assert_eq!(replica.held(Offset(0)), Held::Batch(mark(4)));
        assert_eq!(replica.end, Offset(7));
    }

    #[test]
    fn a_new_log_has_nothing_to_miss() {
        let mut shadow = Shadow::default();
        let partition = TopicPartition::new("t", 0);
        let mut emit = |what| {
            let host = std::sync::Arc::from("b1");
            shadow.fold(&Stamped { id: 1, at_ns: 1, host, node: NodeId(1), cause: 0, what });
            shadow
                .replica(&partition, NodeId(1))
                .map(|replica| (replica.end, replica.held(Offset(5)), replica.held(Offset(20))))
        };
        let at = || TopicPartition::new("t", 0);
        let appended = |base: i64| Observation::Appended {
            partition: at(),
            base: Offset(base),
            last: Offset(base + 4),
            leader_epoch: LeaderEpoch(1),
            crc: 7,
            producer: None,
        };
        emit(appended(0));
        emit(appended(5));
        let (_, held, _) = emit(Observation::Truncating { partition: at(), to: Offset::ZERO }).unwrap();
        assert_eq!(held, Held::Unseen);
        let from = Offset(10);
        let to = Offset(20);
        let leader_epoch = LeaderEpoch(1);
        let begun = emit(Observation::Truncated { partition: at(), from, to, leader_epoch });
        assert_eq!(begun, Some((Offset(20), Held::Unseen, Held::Nothing)));
        assert_eq!(emit(appended(20)), Some((Offset(25), Held::Unseen, Held::Batch(mark(24)))));
    }

    #[test]
    fn unseen_batches_contradict_nothing() {
        let mut replica = Replica::default();
        replica.append(Offset(3), mark(4));
        assert_eq!(replica.held(Offset(0)), Held::Unseen);
        assert_eq!(replica.held(Offset(5)), Held::Nothing);
    }
}
