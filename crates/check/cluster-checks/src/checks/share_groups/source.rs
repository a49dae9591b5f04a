//! Queries on the log that a share group consumes, such as which offsets hold records that the group must receive.

use std::ops::Range;

use collections::SortedMap;
use protocol::{LeaderEpoch, Offset};

use crate::checks::share_groups::spans::Offsets;
use crate::checks::share_groups::state::{LeaderState, StateEpochHistory};
use crate::model::partition::committed::{BatchId, CommittedLog, FirstAppend};
use crate::model::partition::lineage::LogView;
use crate::model::partition::written::{TransactionEnd, WrittenLog};

/// The model of the topic partition that a share group consumes.
#[derive(Clone, Copy)]
pub struct SourceLog<'a> {
    pub log: &'a WrittenLog,
    pub committed: &'a CommittedLog,
}

impl<'a> SourceLog<'a> {
    /// The log as the most recent leader has it.
    pub fn view(self) -> Option<LogView<'a>> {
        self.committed.leaders.keys().rev().find_map(|epoch| self.log.lineage.view_of_epoch(*epoch))
    }

    /// Returns the committed batch that contains `offset`, with the batch's base offset.
    pub fn batch_at(self, offset: i64) -> Option<(i64, &'a FirstAppend)> {
        let at = Offset(offset);
        // A leader can commit a batch whose append was never reported. Only the leader's log then gives the batch's
        // epoch.
        if at < self.committed.committed_end.0
            && !self.committed.origins.has_batch_at(at)
            && let Some(epoch) = self.view().and_then(|view| view.epoch_at(at))
        {
            if self.committed.origins.epoch_at(at) != Some(epoch) {
                instrument::sometimes!("share_batch_without_append");
            }
            if let Some(reported) = find_batch(&self.committed.first_appends, epoch, at) {
                return Some(reported);
            }

            let unreported = find_batch(&self.committed.unreported_appends, epoch, at)?;
            instrument::sometimes!("share_batch_never_reported");
            return Some(unreported);
        }
        find_batch(&self.committed.first_appends, self.committed.origins.epoch_at(at)?, at)
    }

    pub(crate) fn producer_at(self, offset: i64) -> Option<i64> {
        let (_, batch) = self.batch_at(offset)?;
        Some(batch.producer?.id)
    }

    /// Whether the transaction of `producer` that includes `offset` was aborted. `None` if the outcome is not known.
    pub fn is_aborted(self, producer: i64, offset: Offset) -> Option<bool> {
        match self.log.transaction_end(self.view()?, producer, offset, Offset(i64::MAX)) {
            TransactionEnd::Marker(marker) => Some(!marker.commits),
            TransactionEnd::Open => Some(false),
            TransactionEnd::Unknown => None,
        }
    }

    /// Whether a producer is known to have a marker at one of these offsets.
    pub(crate) fn has_marker(self, producer: i64, offsets: Range<Offset>) -> bool {
        let end = self.view().map(|view| self.log.transaction_end(view, producer, offsets.start, offsets.end));
        matches!(end, Some(TransactionEnd::Marker(_)))
    }

    /// Returns the first of `offsets` that the group must receive. That excludes offsets that deletion or compaction
    /// may have removed, transaction markers, and records that the isolation level hides.
    pub fn first_deliverable(self, offsets: Offsets, epoch_history: &StateEpochHistory) -> Option<i64> {
        let mut next = offsets.start.max(self.log.removed_below.map_or(0, |below| below.0));
        while next < offsets.end {
            let Some((_, batch)) = self.batch_at(next) else { return Some(next) };
            let is_hidden = !epoch_history.is_read_uncommitted
                && batch.producer.is_some_and(|producer| self.is_aborted(producer.id, batch.last) != Some(false));
            if batch.marker_producer().is_none() && !is_hidden {
                return Some(next);
            }
            next = batch.last.0 + 1;
        }
        None
    }

    /// Returns all of `offsets` that the group must receive; see [`Self::first_deliverable`].
    pub fn records(self, offsets: Offsets, epoch_history: &StateEpochHistory) -> impl Iterator<Item = i64> {
        let mut rest = offsets;
        std::iter::from_fn(move || {
            let record = self.first_deliverable(rest.clone(), epoch_history)?;
            rest.start = record + 1;
            Some(record)
        })
    }

    /// Returns the records in `offsets` that no acknowledgement or final delivery attempt can have finished.
    pub fn unfinished(self, offsets: Offsets, epoch_history: &StateEpochHistory) -> impl Iterator<Item = i64> {
        epoch_history
            .possible_completions
            .gaps(offsets)
            .into_iter()
            .flat_map(move |gap| self.records(gap, epoch_history))
    }

    /// The highest start offset that a leader may have in memory: the first record that cannot be finished yet.
    pub(crate) fn max_start_offset(self, leader: &LeaderState, epoch_history: &StateEpochHistory) -> i64 {
        self.unfinished(leader.start.max(epoch_history.stored_start)..i64::MAX, epoch_history)
            .next()
            .unwrap_or(i64::MAX)
    }
}

/// Returns the batch of `epoch` that contains the offset `at`, with the batch's base offset.
fn find_batch(
    batches: &SortedMap<BatchId, FirstAppend>,
    epoch: LeaderEpoch,
    at: Offset,
) -> Option<(i64, &FirstAppend)> {
    let mut before = batches.range(..=(at, LeaderEpoch(i32::MAX)));
    let ((base, _), batch) = before.rfind(|((_, batch_epoch), _)| *batch_epoch == epoch)?;
    (batch.last >= at).then_some((base.0, batch))
}
