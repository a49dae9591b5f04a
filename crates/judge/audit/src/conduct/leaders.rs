//! Who has led one partition when, and whether a leader lacked committed records.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset};
use runtime::observation::ProducerBatch;

/// A time in which a replica believes that it leads.
#[derive(Clone, Copy, Debug)]
pub struct Term {
    pub node: NodeId,
    epoch: LeaderEpoch,
    /// The end of its log at the election.
    first_end: Offset,
    pub from: Time,
    /// When its high watermark reached `first_end`.
    pub caught_up_at: Time,
    /// When another replica began to lead a later epoch.
    pub replaced_at: Time,
    pub until: Time,
}

impl Term {
    /// Its part of a time. That ends before it begins if there is none.
    pub fn within(&self, from: Time, to: Time) -> (Time, Time) {
        (self.from.max(from), self.until.min(to))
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
    pub lost_at: Option<Time>,
    /// By offset: when a replica last served a record that the newest leader lacks.
    pub lost_served_at: BTreeMap<i64, Time>,
    /// The term of the newest leader, as it began.
    newest: Option<Term>,
    /// Where the leader epochs begin in the log of each replica.
    starts: BTreeMap<NodeId, BTreeMap<Offset, LeaderEpoch>>,
    /// The replicas whose bytes a fault has changed.
    pub damaged: BTreeSet<NodeId>,
    /// The markers, and the batches that begin an epoch of a producer: where and when each was first appended.
    epochs: BTreeMap<ProducerBatch, (Offset, Time)>,
    /// The offset and producer of each marker that no election has taken.
    markers: BTreeSet<(Offset, i64)>,
    /// By producer: when an election last took a committed marker.
    lost_markers: BTreeMap<i64, Time>,
}

impl Leaders {
    /// The terms that had not ended before this time.
    pub fn terms_since(&self, since: Time) -> impl Iterator<Item = &Term> {
        self.present.iter().chain(self.past.iter().rev().take_while(move |term| term.until >= since))
    }

    pub fn leads(&mut self, node: NodeId, epoch: LeaderEpoch, end: Offset, at: Time) {
        for term in self.present.iter_mut().filter(|term| term.node != node && term.epoch < epoch) {
            term.replaced_at = term.replaced_at.min(at);
        }
        let is_late = self.terms_since(Time::ZERO).take(self.present.len() + 1).any(|term| term.epoch > epoch);
        // A leader that is elected again goes on with what it has in memory.
        if let Some(term) = self.present.iter_mut().find(|term| term.node == node && term.replaced_at == Time::NEVER) {
            term.epoch = epoch;
            return;
        }
        self.ends(node, at);
        self.epochs.retain(|_, (base, _)| is_late || *base < end);
        if !is_late {
            let taken = self.markers.split_off(&(end, i64::MIN));
            self.lost_markers.extend(taken.range(..(Offset(self.committed), i64::MIN)).map(|(_, id)| (*id, at)));
        }
        if end.0 < self.committed {
            self.lost_at = Some(at);
            self.committed = end.0;
        }
        let replaced_at = if is_late { at } else { Time::NEVER };
        let caught_up_at = Time::NEVER;
        let term = Term { node, epoch, first_end: end, from: at, caught_up_at, replaced_at, until: Time::NEVER };
        self.present.push(term);
        if !is_late {
            self.newest = Some(term);
        }
    }

    pub fn ends(&mut self, node: NodeId, at: Time) {
        let ended = self.present.extract_if(.., |term| term.node == node);
        self.past.extend(ended.map(|term| Term { until: at, ..term }));
    }

    pub fn removes(&mut self, node: NodeId, at: Time) {
        self.ends(node, at);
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
    pub fn serves(&mut self, node: NodeId, offsets: Range<i64>, at: Time) {
        if self.lost_at.is_none() {
            return;
        }
        let Some(leader) = self.newest else { return };
        // What a leader lacks is the end of another log.
        for offset in offsets.rev().map(Offset) {
            let Some(epoch) = self.epoch_at(node, offset).filter(|epoch| *epoch < leader.epoch) else { return };
            if offset < leader.first_end && self.epoch_at(leader.node, offset).is_none_or(|own| own == epoch) {
                return;
            }
            self.lost_served_at.insert(offset.0, at);
        }
    }

    pub fn appends(&mut self, batch: ProducerBatch, base: Offset, at: Time) {
        if batch.base_sequence < 0 {
            self.markers.insert((base, batch.id));
        }
        if batch.base_sequence <= 0 {
            self.epochs.entry(batch).or_insert((base, at));
        }
    }

    /// The markers and first batches of a producer that no election has taken, and when each was appended.
    pub fn epochs_of(&self, id: i64) -> impl Iterator<Item = (ProducerBatch, Time)> {
        self.epochs.iter().filter(move |(batch, _)| batch.id == id).map(|(batch, (_, at))| (*batch, *at))
    }

    /// Where and when the first batch of this epoch was appended.
    pub fn first_batch(&self, (id, epoch): (i64, i16)) -> Option<(Offset, Time)> {
        self.epochs.get(&ProducerBatch { id, epoch, base_sequence: 0 }).copied()
    }

    /// Whether the log has records of this epoch, and no marker of their producer behind the first.
    pub fn is_open(&self, producer: (i64, i16)) -> bool {
        let Some((first, _)) = self.first_batch(producer) else { return false };
        !self.markers.range((first, i64::MAX)..).any(|(_, id)| *id == producer.0)
    }

    /// Whether it is open because an election has kept its first batch and taken a committed marker.
    pub fn is_reopened(&self, producer: (i64, i16)) -> bool {
        let Some((_, first_at)) = self.first_batch(producer) else { return false };
        self.is_open(producer) && self.lost_markers.get(&producer.0).is_some_and(|lost_at| *lost_at > first_at)
    }

    /// Takes the high watermark of a leader.
    pub fn commits(&mut self, node: NodeId, high_watermark: Offset, at: Time) {
        self.committed = self.committed.max(high_watermark.0);
        for term in self.present.iter_mut().filter(|term| term.node == node && term.first_end <= high_watermark) {
            term.caught_up_at = term.caught_up_at.min(at);
        }
    }

    /// Takes a state that the controller has committed. An unclean leader may have a longer log with other records.
    pub fn registers(&mut self, partition_epoch: i32, leader: NodeId, electable: Vec<NodeId>, at: Time) {
        match &self.electable {
            Some((known, _)) if *known >= partition_epoch => return,
            Some((_, before)) if !leader.is_none() && !before.contains(&leader) => {
                self.lost_at = Some(at);
                self.committed = i64::MAX;
            }
            _ => {}
        }
        self.electable = Some((partition_epoch, electable));
    }
}
