//! The tree of a partition's leader epochs.
//!
//! The log of an epoch is the log that its leader had when it was elected, and then its own batches. So the epoch of a
//! replica's last batch tells which of all batches ever written the replica holds, whatever was truncated on the way.

use std::ops::Range;

use collections::{SortedMap, SortedSet};
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset};

/// Offsets at which the log of a node may lack records.
struct NodeGaps {
    node: NodeId,
    offsets: Range<Offset>,
    how: Gaps,
}

/// Where and when a leader wrote something.
#[derive(Clone, Copy, Debug)]
pub struct Stamp {
    pub offset: Offset,
    pub epoch: LeaderEpoch,
    pub at: Time,
    /// The number of its batch among all of the partition.
    serial: u64,
}

impl Stamp {
    /// The stamp of a later record of the same batch.
    pub const fn plus(self, records: i64) -> Self {
        Self { offset: self.offset.plus(records), ..self }
    }
}

pub struct Epoch {
    pub leader: NodeId,
    pub start: Offset,
    /// The highest high watermark of its leader.
    pub committed: Offset,
    /// The epoch of the log before `start`, if it is known.
    parent: Option<LeaderEpoch>,
    /// Whether the epochs of all offsets are known.
    is_whole: bool,
    /// The end of the last batch that was submitted.
    next: Offset,
    /// Below this offset a replica has compacted the batches of this epoch.
    compacted: Offset,
}

/// How a replica may come to lack records at some offsets.
pub enum Gaps {
    /// It compacted them, when its log ended in this epoch and at this offset.
    Compacted(Option<LeaderEpoch>, Offset),
    /// It copied them from the leader of an epoch from the first to the second, if these are known.
    Copied(Option<(LeaderEpoch, LeaderEpoch)>),
}

#[derive(Default)]
pub struct Lineage {
    /// In order of time.
    gaps: Vec<NodeGaps>,
    /// The highest end of a compaction.
    gaps_below: Option<Offset>,
    epochs: SortedMap<LeaderEpoch, Epoch>,
    /// Where a leader wrote again after an append had failed, with the serial of the new batch.
    rewritten: SortedMap<(LeaderEpoch, Offset), u64>,
    serial: u64,
    /// Whether a log has batches that nobody was seen to write.
    has_unseen: bool,
}

impl Lineage {
    /// `parent` is the last epoch of the leader's log, which ends at `start`.
    pub fn elected(&mut self, epoch: LeaderEpoch, leader: NodeId, start: Offset, parent: Option<LeaderEpoch>) {
        self.has_unseen |= self.epochs.is_empty() && start > Offset::ZERO;
        let parent = parent.and_then(|last| self.view(last)?.epoch_at(start.plus(-1))).filter(|last| *last < epoch);
        let is_whole = start == Offset::ZERO || parent.is_some_and(|parent| self.epochs[&parent].is_whole);
        let new = Epoch { leader, start, committed: Offset::ZERO, parent, is_whole, next: start, compacted: start };
        self.epochs.entry(epoch).or_insert(new);
    }

    pub fn commit(&mut self, epoch: LeaderEpoch, high_watermark: Offset) {
        if let Some(known) = self.epochs.get_mut(&epoch) {
            known.committed = known.committed.max(high_watermark);
        }
    }

    /// A leader writes the offsets `base..next`.
    pub fn submit(&mut self, epoch: LeaderEpoch, base: Offset, next: Offset, at: Time) -> Stamp {
        self.serial += 1;
        self.has_unseen |= !self.epochs.contains_key(&epoch);
        if self.epochs.get_mut(&epoch).is_some_and(|known| base < std::mem::replace(&mut known.next, next)) {
            self.rewritten.insert((epoch, base), self.serial);
        }
        Stamp { offset: base, epoch, at, serial: self.serial }
    }

    /// A replica whose log ends in this epoch has compacted it below `end`.
    pub fn compacted(&mut self, last: LeaderEpoch, mut end: Offset) {
        let mut next = Some(last);
        while let Some(epoch) = next.and_then(|epoch| self.epochs.get_mut(&epoch)) {
            epoch.compacted = epoch.compacted.max(end);
            end = end.min(epoch.start);
            next = epoch.parent;
        }
    }

    /// Notes what a replica did with these offsets. A copy of what nobody has compacted has no gaps.
    pub fn add_gaps(&mut self, node: NodeId, offsets: Range<Offset>, how: Gaps) {
        if matches!(how, Gaps::Compacted(..)) {
            self.gaps_below = self.gaps_below.max(Some(offsets.end));
        }
        if Some(offsets.start) < self.gaps_below && !offsets.is_empty() {
            self.gaps.push(NodeGaps { node, offsets, how });
        }
    }

    /// Whether compaction has passed an offset that a node has compacted or copied.
    pub fn may_have_gap(&self, node: NodeId, offset: Offset) -> bool {
        Some(offset) < self.gaps_below && self.gaps.iter().any(|it| it.node == node && it.offsets.contains(&offset))
    }

    /// Whether a node's last copy of a batch stems from a replica that had compacted it.
    pub fn has_copied_gap(&self, node: NodeId, batch: Stamp) -> bool {
        let mut has_copied = false;
        self.follow_gaps(batch.offset, batch, |gaps, lacks| {
            if gaps.node == node && matches!(gaps.how, Gaps::Copied(_)) {
                has_copied = lacks;
            }
        });
        has_copied
    }

    /// Tells `visit` of each copy and compaction of an offset in order of time, and whether its node may lack the
    /// record then. Only compactions count of logs that had the `later` record.
    fn follow_gaps(&self, offset: Offset, later: Stamp, mut visit: impl FnMut(&NodeGaps, bool)) {
        // A response may arrive when its sender has another log, so no node leaves this set.
        let mut have_lacked = SortedSet::<NodeId>::new();
        for gaps in self.gaps.iter().filter(|it| it.offsets.contains(&offset)) {
            let lacks = match gaps.how {
                Gaps::Compacted(last, end) => {
                    if end <= later.offset || last.and_then(|it| self.view(it)?.holds(later)) == Some(false) {
                        continue;
                    }
                    true
                }
                Gaps::Copied(None) => !have_lacked.is_empty(),
                Gaps::Copied(Some((first, last))) => {
                    let mut epochs = self.epochs.range(first.min(last)..=last);
                    epochs.any(|(_, epoch)| have_lacked.contains(&epoch.leader))
                }
            };
            have_lacked.extend(lacks.then_some(gaps.node));
            visit(gaps, lacks);
        }
    }

    /// The log that ends in this epoch.
    pub fn view(&self, last: LeaderEpoch) -> Option<View<'_>> {
        Some(View { lineage: self, last, epoch: self.epochs.get(&last)? })
    }
}

/// The log of one epoch.
#[derive(Clone, Copy)]
pub struct View<'a> {
    lineage: &'a Lineage,
    pub last: LeaderEpoch,
    pub epoch: &'a Epoch,
}

impl View<'_> {
    /// Its epochs with their starts, the newest first.
    fn epochs(self) -> impl Iterator<Item = (LeaderEpoch, Offset)> {
        let views = std::iter::successors(Some(self), |view| view.lineage.view(view.epoch.parent?));
        views.map(|view| (view.last, view.epoch.start))
    }

    pub fn epoch_at(self, offset: Offset) -> Option<LeaderEpoch> {
        self.epochs().find(|(_, start)| *start <= offset).map(|(epoch, _)| epoch)
    }

    /// The largest epoch that is at most `asked`, with its end unless it is the last one.
    pub fn end_of(self, asked: LeaderEpoch) -> Option<(LeaderEpoch, Option<Offset>)> {
        let mut end = None;
        for (epoch, start) in self.epochs() {
            if epoch <= asked {
                return Some((epoch, end));
            }
            end = Some(start);
        }
        None
    }

    /// Whether the log has what was written there; `None` if that is not known.
    pub fn holds(self, stamp: Stamp) -> Option<bool> {
        if stamp.epoch > self.last {
            return Some(false);
        }
        let mut rewritten = self.lineage.rewritten.range((stamp.epoch, Offset::ZERO)..=(stamp.epoch, stamp.offset));
        let has_failed = rewritten.next_back().is_some_and(|(_, serial)| *serial > stamp.serial);
        Some(self.epoch_at(stamp.offset)? == stamp.epoch && !has_failed)
    }

    /// Whether compaction has passed what was written there, in whichever log.
    pub fn was_compacted(self, stamp: Stamp) -> bool {
        self.lineage.epochs.get(&stamp.epoch).is_some_and(|epoch| stamp.offset < epoch.compacted)
    }

    /// Whether the leader's copy of an offset stems from a replica that compacted it while it had the `later` record.
    pub fn may_lack(self, offset: Offset, later: Stamp) -> bool {
        let mut leader_lacks = false;
        self.lineage.follow_gaps(offset, later, |gaps, lacks| {
            if gaps.node == self.epoch.leader {
                leader_lacks = lacks;
            }
        });
        leader_lacks
    }

    /// What the leader of the epoch before has committed of this log.
    pub fn inherited(self) -> Offset {
        let parent = self.epoch.parent.and_then(|parent| self.lineage.epochs.get(&parent));
        parent.map_or(Offset::ZERO, |parent| parent.committed.min(self.epoch.start))
    }

    /// Whether the epochs of all its offsets are known.
    pub const fn is_whole(self) -> bool {
        self.epoch.is_whole
    }

    /// Whether everything in the log was seen when it was written.
    pub const fn was_seen(self) -> bool {
        self.epoch.is_whole || !self.lineage.has_unseen
    }
}
