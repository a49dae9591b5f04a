//! The tree of a partition's leader epochs, and where compaction may have left gaps in each replica's log.
//!
//! The log of an epoch consists of the log that its leader had when it was elected, followed by the leader's own
//! batches. So the epoch of a replica's last batch tells which of all batches ever written the replica holds, whatever
//! was truncated on the way.
//!
//! For example, the leader of epoch 1 writes the offsets 0 to 9, and the leader of epoch 2 is elected with a log that
//! ends at 6. A log that ends in epoch 2 then holds the offsets 0 to 5 of epoch 1, but not its offsets 6 to 9.

use std::ops::Range;

use collections::{SortedMap, SortedSet};
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset};

/// Offsets at which the log of a node may lack records because of compaction.
struct NodeGaps {
    node: NodeId,
    offsets: Range<Offset>,
    origin: GapOrigin,
}

/// The offset, leader epoch and time at which a leader wrote a batch or a record.
#[derive(Clone, Copy, Debug)]
pub struct WriteStamp {
    pub offset: Offset,
    pub epoch: LeaderEpoch,
    pub at: Time,
    /// The number of the batch among all writes to the partition. It tells a retry from the failed write before it.
    serial: u64,
}

impl WriteStamp {
    /// The position of a later record of the same batch.
    pub const fn plus(self, records: i64) -> Self {
        Self { offset: self.offset.plus(records), ..self }
    }
}

/// One leader epoch in the tree.
pub struct EpochNode {
    pub leader: NodeId,
    /// The leader's log end offset when it was elected.
    pub start: Offset,
    /// The highest high watermark of the epoch's leader.
    pub high_watermark: Offset,
    /// The epoch of the last batch before `start`, if that is known.
    parent: Option<LeaderEpoch>,
    /// Whether the chain of parents is known back to offset 0.
    is_whole: bool,
    /// The end offset of the last batch that the leader has handed to its log.
    next: Offset,
    /// Some replica has compacted the batches of this epoch below this offset.
    compacted: Offset,
}

/// How a replica may come to lack records at some offsets.
pub enum GapOrigin {
    /// The replica compacted the offsets itself. The fields are the last epoch and the end offset of its log at that
    /// time.
    Compacted(Option<LeaderEpoch>, Offset),
    /// The replica fetched the offsets, perhaps already compacted. If known, the fields are the first and last epoch
    /// whose leader may have served the fetch.
    Copied(Option<(LeaderEpoch, LeaderEpoch)>),
}

#[derive(Default)]
pub struct Lineage {
    /// Every compaction, and every fetch of compacted offsets, in time order.
    gaps: Vec<NodeGaps>,
    /// The highest offset up to which any replica has compacted its log.
    compacted_below: Option<Offset>,
    epochs: SortedMap<LeaderEpoch, EpochNode>,
    /// The offsets that a leader wrote again after an append had failed, with the serial number of the new batch.
    rewritten: SortedMap<(LeaderEpoch, Offset), u64>,
    /// The serial number of the last write.
    serial: u64,
    /// Whether some log has batches whose write was not observed.
    has_unobserved_batches: bool,
}

impl Lineage {
    /// Adds an epoch. The new leader's log ends at `start`, and `parent` is the last epoch of that log.
    pub fn record_election(&mut self, epoch: LeaderEpoch, leader: NodeId, start: Offset, parent: Option<LeaderEpoch>) {
        self.has_unobserved_batches |= self.epochs.is_empty() && start > Offset::ZERO;
        let parent =
            parent.and_then(|last| self.view_of_epoch(last)?.epoch_at(start.plus(-1))).filter(|last| *last < epoch);
        let is_whole = start == Offset::ZERO || parent.is_some_and(|parent| self.epochs[&parent].is_whole);
        let new =
            EpochNode { leader, start, high_watermark: Offset::ZERO, parent, is_whole, next: start, compacted: start };
        self.epochs.entry(epoch).or_insert(new);
    }

    pub(crate) fn record_high_watermark(&mut self, epoch: LeaderEpoch, high_watermark: Offset) {
        if let Some(known) = self.epochs.get_mut(&epoch) {
            known.high_watermark = known.high_watermark.max(high_watermark);
        }
    }

    /// Records that the leader of `epoch` writes the offsets `base..next`.
    pub(crate) fn record_write(&mut self, epoch: LeaderEpoch, base: Offset, next: Offset, at: Time) -> WriteStamp {
        self.serial += 1;
        self.has_unobserved_batches |= !self.epochs.contains_key(&epoch);
        if let Some(known) = self.epochs.get_mut(&epoch) {
            if base < known.next {
                self.rewritten.insert((epoch, base), self.serial);
            }
            known.next = next;
        }
        WriteStamp { offset: base, epoch, at, serial: self.serial }
    }

    /// Records that a replica whose log ends in the epoch `last` has compacted the log below `end`.
    pub(crate) fn record_compaction(&mut self, last: LeaderEpoch, mut end: Offset) {
        let mut next = Some(last);
        while let Some(epoch) = next.and_then(|epoch| self.epochs.get_mut(&epoch)) {
            epoch.compacted = epoch.compacted.max(end);
            end = end.min(epoch.start);
            next = epoch.parent;
        }
    }

    /// Records that a node has compacted or fetched these offsets. A fetch is ignored if no replica has compacted its
    /// offsets.
    pub(crate) fn add_gaps(&mut self, node: NodeId, offsets: Range<Offset>, origin: GapOrigin) {
        if matches!(origin, GapOrigin::Compacted(..)) {
            self.compacted_below = self.compacted_below.max(Some(offsets.end));
        }
        if Some(offsets.start) < self.compacted_below && !offsets.is_empty() {
            self.gaps.push(NodeGaps { node, offsets, origin });
        }
    }

    /// Whether a node may lack the record at `offset`, because it compacted that offset or fetched it after a
    /// compaction.
    pub(crate) fn may_have_gap(&self, node: NodeId, offset: Offset) -> bool {
        Some(offset) < self.compacted_below
            && self.gaps.iter().any(|it| it.node == node && it.offsets.contains(&offset))
    }

    /// Whether the last time that a node fetched a batch, the source may have lacked the batch because of compaction.
    pub(crate) fn has_copied_gap(&self, node: NodeId, batch: WriteStamp) -> bool {
        let mut has_copied = false;
        self.trace_gaps(batch.offset, batch, |gaps, lacks| {
            if gaps.node == node && matches!(gaps.origin, GapOrigin::Copied(_)) {
                has_copied = lacks;
            }
        });
        has_copied
    }

    /// Follows how a compaction gap at `offset` spreads between replicas. Calls `visit` for each fetch and compaction
    /// of the offset in time order, with whether that node may lack the record afterwards. A compaction counts only if
    /// its log had the `later` record, which is what allows the cleaner to remove the earlier one.
    fn trace_gaps(&self, offset: Offset, later: WriteStamp, mut visit: impl FnMut(&NodeGaps, bool)) {
        // A fetch response may arrive after its sender has replaced its log, so no node is ever removed from this set.
        let mut have_lacked = SortedSet::<NodeId>::new();
        for gaps in self.gaps.iter().filter(|it| it.offsets.contains(&offset)) {
            let lacks = match gaps.origin {
                GapOrigin::Compacted(last, end) => {
                    if end <= later.offset || last.and_then(|it| self.view_of_epoch(it)?.holds(later)) == Some(false) {
                        continue;
                    }
                    true
                }
                GapOrigin::Copied(None) => !have_lacked.is_empty(),
                GapOrigin::Copied(Some((first, last))) => {
                    let mut epochs = self.epochs.range(first.min(last)..=last);
                    epochs.any(|(_, epoch)| have_lacked.contains(&epoch.leader))
                }
            };
            have_lacked.extend(lacks.then_some(gaps.node));
            visit(gaps, lacks);
        }
    }

    /// The log whose last batch has this epoch, or `None` if the epoch's election was not observed.
    pub(crate) fn view_of_epoch(&self, last: LeaderEpoch) -> Option<LogView<'_>> {
        Some(LogView { lineage: self, last_epoch: last, epoch: self.epochs.get(&last)? })
    }
}

/// The log of one epoch: what its leader began with, followed by what that leader wrote.
#[derive(Clone, Copy)]
pub struct LogView<'a> {
    lineage: &'a Lineage,
    pub last_epoch: LeaderEpoch,
    pub epoch: &'a EpochNode,
}

impl LogView<'_> {
    /// The logs of the later epochs that have the same leader.
    pub(crate) fn later_views_of_leader(self) -> impl Iterator<Item = Self> {
        let later = self.lineage.epochs.range(self.last_epoch..).skip(1);
        let of_leader = later.filter(move |(_, epoch)| epoch.leader == self.epoch.leader);
        of_leader.map(move |(last_epoch, epoch)| Self { last_epoch: *last_epoch, epoch, ..self })
    }

    /// The epochs in this log with their start offsets, newest first.
    fn epochs(self) -> impl Iterator<Item = (LeaderEpoch, Offset)> {
        let views = std::iter::successors(Some(self), |view| view.lineage.view_of_epoch(view.epoch.parent?));
        views.map(|view| (view.last_epoch, view.epoch.start))
    }

    pub fn epoch_at(self, offset: Offset) -> Option<LeaderEpoch> {
        self.epochs().find(|(_, start)| *start <= offset).map(|(epoch, _)| epoch)
    }

    /// The largest epoch in this log that is at most `asked`, with its end offset unless it is the log's last epoch.
    pub fn end_of_epoch(self, asked: LeaderEpoch) -> Option<(LeaderEpoch, Option<Offset>)> {
        let mut end = None;
        for (epoch, start) in self.epochs() {
            if epoch <= asked {
                return Some((epoch, end));
            }
            end = Some(start);
        }
        None
    }

    /// Whether this log contains the write at `stamp`; `None` if that is not known.
    pub fn holds(self, stamp: WriteStamp) -> Option<bool> {
        if stamp.epoch > self.last_epoch {
            return Some(false);
        }
        let mut rewritten = self.lineage.rewritten.range((stamp.epoch, Offset::ZERO)..=(stamp.epoch, stamp.offset));
        let has_failed = rewritten.next_back().is_some_and(|(_, serial)| *serial > stamp.serial);
        Some(self.epoch_at(stamp.offset)? == stamp.epoch && !has_failed)
    }

    /// Whether any replica has compacted its log beyond the write at `stamp`.
    pub fn was_compacted(self, stamp: WriteStamp) -> bool {
        self.lineage.epochs.get(&stamp.epoch).is_some_and(|epoch| stamp.offset < epoch.compacted)
    }

    /// Whether this log's leader may lack the record at `offset`, because the leader or a replica that it fetched from
    /// compacted the record while having the `later` record.
    pub(crate) fn may_lack_by_compaction(self, offset: Offset, later: WriteStamp) -> bool {
        let mut leader_lacks = false;
        self.lineage.trace_gaps(offset, later, |gaps, lacks| {
            if gaps.node == self.epoch.leader {
                leader_lacks = lacks;
            }
        });
        leader_lacks
    }

    /// The offset up to which the leader of the parent epoch has committed this log.
    pub(crate) fn inherited_high_watermark(self) -> Offset {
        let parent = self.epoch.parent.and_then(|parent| self.lineage.epochs.get(&parent));
        parent.map_or(Offset::ZERO, |parent| parent.high_watermark.min(self.epoch.start))
    }

    /// Whether the epochs of all offsets in this log are known.
    pub(crate) const fn has_all_epochs(self) -> bool {
        self.epoch.is_whole
    }

    /// Whether the write of every batch in this log was observed.
    pub(crate) const fn is_fully_observed(self) -> bool {
        self.epoch.is_whole || !self.lineage.has_unobserved_batches
    }
}
