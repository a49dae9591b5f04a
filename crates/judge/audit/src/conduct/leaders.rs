//! Who has led one partition when, and whether a leader lacked committed records.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use protocol::{LeaderEpoch, NodeId, Offset};
use runtime::observation::ProducerBatch;

/// The time of what has not happened.
pub const NEVER: u64 = u64::MAX;

/// A time in which a replica believes that it leads.
#[derive(Clone, Copy, Debug)]
pub struct Term {
    pub node: NodeId,
    epoch: LeaderEpoch,
    /// The end of its log at the election.
    first_end: Offset,
    pub from_ns: u64,
    /// When its high watermark reached `first_end`.
    pub caught_up_ns: u64,
    /// When another replica began to lead a later epoch.
    pub replaced_ns: u64,
    pub until_ns: u64,
}

impl Term {
    /// Its part of a time. That ends before it begins if there is none.
    pub fn within(&self, from_ns: u64, to_ns: u64) -> (u64, u64) {
        (self.from_ns.max(from_ns), self.until_ns.min(to_ns))
    }
}

#[derive(Default)]
pub struct Leaders {
    present: Vec<Term>,
    past: Vec<Term>,
    /// The highest high watermark of a leader since the last loss.
    committed: i64,
    /// The partition epoch of the last committed state, and the replicas that it allows to elect without a loss.
    electable: Option<(i32, Vec<NodeId>)>,
    /// When a replica that lacks committed records last became the leader.
    pub lost_ns: Option<u64>,
    /// By offset: when a replica last served a record that the newest leader lacks.
    pub lost_served_ns: BTreeMap<i64, u64>,
    /// The term of the newest leader, as it began.
    newest: Option<Term>,
    /// Where the leader epochs begin in the log of each replica.
    starts: BTreeMap<NodeId, BTreeMap<Offset, LeaderEpoch>>,
    /// The replicas whose bytes a fault has changed.
    pub damaged: BTreeSet<NodeId>,
    /// The markers, and the batches that begin an epoch of a producer: where and when each was first appended.
    epochs: BTreeMap<ProducerBatch, (Offset, u64)>,
    /// The offset and producer of each marker that no election has taken.
    markers: BTreeSet<(Offset, i64)>,
    /// By producer: when an election last took a committed marker.
    lost_markers: BTreeMap<i64, u64>,
}

impl Leaders {
    /// The terms that had not ended before this time.
    pub fn terms_since(&self, since_ns: u64) -> impl Iterator<Item = &Term> {
        self.present.iter().chain(self.past.iter().rev().take_while(move |term| term.until_ns >= since_ns))
    }

    pub fn leads(&mut self, node: NodeId, epoch: LeaderEpoch, end: Offset, at_ns: u64) {
        for term in self.present.iter_mut().filter(|term| term.node != node && term.epoch < epoch) {
            term.replaced_ns = term.replaced_ns.min(at_ns);
        }
        let is_late = self.terms_since(0).take(self.present.len() + 1).any(|term| term.epoch > epoch);
        // A leader that is elected again goes on with what it has in memory.
        if let Some(term) = self.present.iter_mut().find(|term| term.node == node && term.replaced_ns == NEVER) {
            term.epoch = epoch;
            return;
        }
        self.ends(node, at_ns);
        self.epochs.retain(|_, (base, _)| is_late || *base < end);
        if !is_late {
            let taken = self.markers.split_off(&(end, i64::MIN));
            self.lost_markers.extend(taken.range(..(Offset(self.committed), i64::MIN)).map(|(_, id)| (*id, at_ns)));
        }
        if end.0 < self.committed {
            self.lost_ns = Some(at_ns);
            self.committed = end.0;
        }
        let replaced_ns = if is_late { at_ns } else { NEVER };
        let caught_up_ns = NEVER;
        let term = Term { node, epoch, first_end: end, from_ns: at_ns, caught_up_ns, replaced_ns, until_ns: NEVER };
        self.present.push(term);
        if !is_late {
            self.newest = Some(term);
        }
    }

    pub fn ends(&mut self, node: NodeId, at_ns: u64) {
        let ended = self.present.extract_if(.., |term| term.node == node);
        self.past.extend(ended.map(|term| Term { until_ns: at_ns, ..term }));
    }

    pub fn removes(&mut self, node: NodeId, at_ns: u64) {
        self.ends(node, at_ns);
        self.starts.remove(&node);
        self.newest = self.newest.filter(|term| term.node != node);
    }

    /// Takes the batch with which the log of a replica now ends.
    pub fn stores(&mut self, node: NodeId, base: Offset, epoch: LeaderEpoch) {
        let starts = self.starts.entry(node).or_default();
        starts.retain(|start, _| *start < base);
        if starts.values().next_back() != Some(&epoch) {
            starts.insert(base, epoch);
        }
    }

    fn epoch_at(&self, node: NodeId, offset: Offset) -> Option<LeaderEpoch> {
        self.starts.get(&node)?.range(..=offset).next_back().map(|(_, epoch)| *epoch)
    }

    /// Takes the offsets that a replica has served to a consumer.
    pub fn serves(&mut self, node: NodeId, offsets: Range<i64>, at_ns: u64) {
        if self.lost_ns.is_none() {
            return;
        }
        let Some(leader) = self.newest else { return };
        // What a leader lacks is the end of another log.
        for offset in offsets.rev().map(Offset) {
            let Some(epoch) = self.epoch_at(node, offset).filter(|epoch| *epoch < leader.epoch) else { return };
            if offset < leader.first_end && self.epoch_at(leader.node, offset).is_none_or(|own| own == epoch) {
                return;
            }
            self.lost_served_ns.insert(offset.0, at_ns);
        }
    }

    pub fn appends(&mut self, batch: ProducerBatch, base: Offset, at_ns: u64) {
        if batch.base_sequence < 0 {
            self.markers.insert((base, batch.id));
        }
        if batch.base_sequence <= 0 {
            self.epochs.entry(batch).or_insert((base, at_ns));
        }
    }

    /// The markers and first batches of a producer that no election has taken, and when each was appended.
    pub fn epochs_of(&self, id: i64) -> impl Iterator<Item = (ProducerBatch, u64)> {
        self.epochs.iter().filter(move |(batch, _)| batch.id == id).map(|(batch, (_, at_ns))| (*batch, *at_ns))
    }

    /// Where and when the first batch of this epoch was appended.
    pub fn first_batch(&self, (id, epoch): (i64, i16)) -> Option<(Offset, u64)> {
        self.epochs.get(&ProducerBatch { id, epoch, base_sequence: 0 }).copied()
    }

    /// Whether the log has records of this epoch, and no marker of their producer behind the first.
    pub fn is_open(&self, producer: (i64, i16)) -> bool {
        let Some((first, _)) = self.first_batch(producer) else { return false };
        !self.markers.range((first, i64::MAX)..).any(|(_, id)| *id == producer.0)
    }

    /// Whether it is open because an election has kept its first batch and taken a committed marker.
    pub fn is_reopened(&self, producer: (i64, i16)) -> bool {
        let Some((_, first_ns)) = self.first_batch(producer) else { return false };
        self.is_open(producer) && self.lost_markers.get(&producer.0).is_some_and(|lost_ns| *lost_ns > first_ns)
    }

    /// Takes the high watermark of a leader.
    pub fn commits(&mut self, node: NodeId, high_watermark: Offset, at_ns: u64) {
        self.committed = self.committed.max(high_watermark.0);
        for term in self.present.iter_mut().filter(|term| term.node == node && term.first_end <= high_watermark) {
            term.caught_up_ns = term.caught_up_ns.min(at_ns);
        }
    }

    /// Takes a state that the controller has committed. An unclean leader may have a longer log with other records.
    pub fn registers(&mut self, partition_epoch: i32, leader: NodeId, electable: Vec<NodeId>, at_ns: u64) {
        match &self.electable {
            Some((known, _)) if *known >= partition_epoch => return,
            Some((_, before)) if !leader.is_none() && !before.contains(&leader) => {
                self.lost_ns = Some(at_ns);
                self.committed = i64::MAX;
            }
            _ => {}
        }
        self.electable = Some((partition_epoch, electable));
    }
}
