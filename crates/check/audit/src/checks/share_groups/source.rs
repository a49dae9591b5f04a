//! The committed log of a partition that a share group reads: which of its offsets are records.

use std::ops::Range;

use collections::SortedMap;
use protocol::{LeaderEpoch, Offset};

use crate::checks::share_groups::spans::Offsets;
use crate::checks::share_groups::state::{Leader, Term};
use crate::model::partition::committed::{BatchId, CommittedLog, FirstAppend};
use crate::model::partition::lineage::View;
use crate::model::partition::written::{TransactionEnd, WrittenLog};

#[derive(Clone, Copy)]
pub struct Source<'a> {
    pub log: &'a WrittenLog,
    pub committed: &'a CommittedLog,
}

impl<'a> Source<'a> {
    /// The log of the last leader.
    pub fn view(self) -> Option<View<'a>> {
        self.committed.led.keys().rev().find_map(|epoch| self.log.lineage.view(*epoch))
    }

    /// The committed batch that has an offset, with its first offset.
    pub fn batch_at(self, offset: i64) -> Option<(i64, &'a FirstAppend)> {
        let at = Offset(offset);
        // Only the log of the leader tells which batch it has committed without a reported append.
        if at < self.committed.committed_end.0
            && !self.committed.origins.has_batch_at(at)
            && let Some(epoch) = self.view().and_then(|view| view.epoch_at(at))
        {
            if self.committed.origins.epoch_at(at) != Some(epoch) {
                instrument::sometimes!("share_batch_without_append");
            }
            if let Some(reported) = find_batch(&self.committed.first_seen, epoch, at) {
                return Some(reported);
            }

            let unreported = find_batch(&self.committed.unreported, epoch, at)?;
            instrument::sometimes!("share_batch_never_reported");
            return Some(unreported);
        }
        find_batch(&self.committed.first_seen, self.committed.origins.epoch_at(at)?, at)
    }

    pub fn producer_at(self, offset: i64) -> Option<i64> {
        let (_, batch) = self.batch_at(offset)?;
        Some(batch.producer?.id)
    }

    /// `None` if that is not known.
    pub fn is_aborted(self, producer: i64, offset: Offset) -> Option<bool> {
        match self.log.end_of(self.view()?, producer, offset, Offset(i64::MAX)) {
            TransactionEnd::Marker(marker) => Some(!marker.commits),
            TransactionEnd::Open => Some(false),
            TransactionEnd::Unknown => None,
        }
    }

    /// Whether a producer is known to have a marker at one of these offsets.
    pub fn has_marker(self, producer: i64, offsets: Range<Offset>) -> bool {
        let end = self.view().map(|view| self.log.end_of(view, producer, offsets.start, offsets.end));
        matches!(end, Some(TransactionEnd::Marker(_)))
    }

    /// The first of these offsets that the group must get: neither deletion nor compaction has passed it, it is no
    /// marker, and the isolation level does not hide it.
    pub fn first_record(self, offsets: Offsets, term: &Term) -> Option<i64> {
        let mut next = offsets.start.max(self.log.removed_below.map_or(0, |below| below.0));
        while next < offsets.end {
            let Some((_, batch)) = self.batch_at(next) else { return Some(next) };
            let is_hidden = !term.reads_aborted
                && batch.producer.is_some_and(|producer| self.is_aborted(producer.id, batch.last) != Some(false));
            if batch.marker_of().is_none() && !is_hidden {
                return Some(next);
            }
            next = batch.last.0 + 1;
        }
        None
    }

    /// All such offsets.
    pub fn records(self, offsets: Offsets, term: &Term) -> impl Iterator<Item = i64> {
        let mut rest = offsets;
        std::iter::from_fn(move || {
            let record = self.first_record(rest.clone(), term)?;
            rest.start = record + 1;
            Some(record)
        })
    }

    /// The records among these offsets that nothing can have finished.
    pub fn unfinished(self, offsets: Offsets, term: &Term) -> impl Iterator<Item = i64> {
        term.endings.gaps(offsets).into_iter().flat_map(move |gap| self.records(gap, term))
    }

    /// The highest start offset that a leader may have in its memory.
    pub fn highest_start(self, leader: &Leader, term: &Term) -> i64 {
        self.unfinished(leader.start.max(term.stored_start)..i64::MAX, term).next().unwrap_or(i64::MAX)
    }
}

/// The batch of an epoch that has an offset, with its first offset.
fn find_batch(
    batches: &SortedMap<BatchId, FirstAppend>,
    epoch: LeaderEpoch,
    at: Offset,
) -> Option<(i64, &FirstAppend)> {
    let mut before = batches.range(..=(at, LeaderEpoch(i32::MAX)));
    let ((base, _), batch) = before.rfind(|((_, of), _)| *of == epoch)?;
    (batch.last >= at).then_some((base.0, batch))
}
