//! Determines what a share-partition lost in permitted data-loss events, such as unclean elections: records of the
//! consumed log, or its records in `__share_group_state`.

use history::LossyElection;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, Offset, TopicPartition};

use crate::checks::share_groups::source::SourceLog;
use crate::checks::share_groups::spans::{OffsetRangeMap, Offsets};
use crate::checks::share_groups::state::SuccessfulAck;
use crate::model::Model;
use crate::model::partition::committed::CommittedLog;
use crate::model::partition::lineage::WriteStamp;

/// A part of a share-partition's state that is stored in only one record of `__share_group_state`, and is lost with
/// that record.
#[derive(Clone, PartialEq)]
pub enum StatePart {
    /// The state has been initialized. The group coordinator does not send InitializeShareGroupState a second time.
    Initialization,
    /// The delivery states of these offsets.
    States(Offsets),
    /// The leader epoch, which fences the writes of earlier leaders.
    Fence(LeaderEpoch),
    /// The whole state. The record is a tombstone, or a snapshot before which the log was pruned.
    Whole,
}

/// The records of one share-partition in `__share_group_state`.
#[derive(Default)]
pub struct StateRecords {
    /// The partition of `__share_group_state` that holds the records.
    pub state_partition: Option<TopicPartition>,
    parts: Vec<(WriteStamp, StatePart)>,
    /// Whether a data-loss event made the group coordinator forget the current state epoch, and the coordinator then
    /// used the same epoch for a new start offset.
    pub is_epoch_reused: bool,
}

impl StateRecords {
    pub fn add(&mut self, stamp: WriteStamp, part: StatePart) {
        self.is_epoch_reused &= part != StatePart::Initialization;
        self.parts.push((stamp, part));
    }

    fn log<'a>(&self, model: &'a Model) -> Option<&'a CommittedLog> {
        model.committed_log(self.state_partition.as_ref()?)
    }

    /// Whether a data-loss event lost the `needed` part or the whole state, and the state was not initialized again
    /// afterwards.
    pub fn has_lost(&self, model: &Model, needed: &StatePart) -> bool {
        if self.is_epoch_reused {
            return true;
        }
        let Some(log) = self.log(model) else { return false };
        for (stamp, part) in self.parts.iter().rev() {
            match lost_at(log, *stamp) {
                Some(_) if part == needed || *part == StatePart::Whole => return true,
                None if *part == StatePart::Initialization => return false,
                _ => {}
            }
        }
        false
    }

    /// Whether data-loss events lost the states that an acknowledgement stored for all of `offsets`. Only records that
    /// were written before the response and lost after the request count.
    pub(crate) fn has_lost_states(&self, model: &Model, offsets: Offsets, confirmed: &SuccessfulAck) -> bool {
        let Some(log) = self.log(model) else { return false };
        let mut lost = OffsetRangeMap::default();
        for (stamp, part) in self.written_before(confirmed) {
            if let StatePart::States(written) = part
                && lost_at(log, *stamp) >= Some(confirmed.requested_at)
            {
                lost.set(written.clone(), ());
            }
        }
        lost.gaps(offsets).is_empty()
    }

    /// Whether an earlier leader could accept an acknowledgement only because the record that fenced it with `epoch`
    /// was lost.
    pub(crate) fn has_lost_fence(&self, model: &Model, epoch: LeaderEpoch, confirmed: &SuccessfulAck) -> bool {
        let Some(log) = self.log(model) else { return false };
        let mut is_lost = false;
        let mut is_fenced = false;
        for (stamp, part) in self.written_before(confirmed) {
            match *part {
                StatePart::Initialization => is_fenced = false,
                StatePart::Fence(fence) if fence > confirmed.leader_epoch => {
                    is_lost |= fence == epoch && lost_at(log, *stamp).is_some();
                    is_fenced |= stamp.at < confirmed.requested_at && is_committed(log, *stamp);
                }
                _ => {}
            }
        }
        is_lost && !is_fenced
    }

    fn written_before(&self, confirmed: &SuccessfulAck) -> impl Iterator<Item = &(WriteStamp, StatePart)> {
        self.parts.iter().filter(|(stamp, _)| stamp.at <= confirmed.responded_at)
    }
}

fn is_committed(log: &CommittedLog, stamp: WriteStamp) -> bool {
    log.origins.has_batch_at(stamp.offset) && log.origins.epoch_at(stamp.offset) == Some(stamp.epoch)
}

/// The time at which an election lost the record at `stamp`. If the former leader went on committing after the
/// election, this is the time of its last commit.
fn lost_at(log: &CommittedLog, stamp: WriteStamp) -> Option<Time> {
    log.data_losses()
        .find(|data_loss| has_lost_position(&data_loss.loss, stamp))
        .map(|data_loss| Time(data_loss.loss.at_ns))
}

/// Whether this election lost the record at `stamp`.
pub(crate) fn has_lost_position(loss: &LossyElection, stamp: WriteStamp) -> bool {
    stamp.epoch < loss.leader_epoch && loss.offsets.contains(&stamp.offset)
}

/// Selects the violating offsets to report, each as one checked item: those that a data-loss event explains, up to and
/// including the first one that it does not explain.
pub(crate) fn offsets_to_report(source: SourceLog<'_>, violating: impl Iterator<Item = i64>) -> Vec<i64> {
    let mut items = Vec::new();
    for offset in violating {
        items.push(offset);
        if !has_lost_record(source, offset) {
            break;
        }
    }
    items
}

/// Whether an election lost the record at `offset`, or the marker that ended the record's transaction.
pub(crate) fn has_lost_record(source: SourceLog<'_>, offset: i64) -> bool {
    let producer = source.producer_at(offset);
    for data_loss in source.committed.data_losses() {
        let lost = &data_loss.loss.offsets;
        if lost.contains(&Offset(offset)) {
            return true;
        }
        if let Some(producer) = producer
            && offset < lost.start.0
            && data_loss.lost_batches.values().any(|batch| batch.is_marker && batch.producer == Some(producer))
            && !source.has_marker(producer, Offset(offset)..lost.start)
        {
            return true;
        }
    }
    false
}
