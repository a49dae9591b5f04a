//! What a data-loss event has taken from a share-partition: the records of its log, or the records of its state.

use history::LossyElection;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, Offset, TopicPartition};

use crate::checks::share_groups::source::Source;
use crate::checks::share_groups::spans::{Offsets, Spans};
use crate::checks::share_groups::state::Confirmed;
use crate::model::Model;
use crate::model::partition::committed::CommittedLog;
use crate::model::partition::lineage::Stamp;

/// What a record of `__share_group_state` is the only one to store.
#[derive(Clone, PartialEq)]
pub enum Part {
    /// That the state exists. The group's coordinator does not ask for that again.
    Initialization,
    /// The states of these records.
    States(Offsets),
    /// That leaders before this epoch may no longer write.
    Fence(LeaderEpoch),
    /// It is a tombstone, or a snapshot before which the log was pruned.
    Whole,
}

/// The records of one share-partition in `__share_group_state`.
#[derive(Default)]
pub struct StateRecords {
    pub home: Option<TopicPartition>,
    parts: Vec<(Stamp, Part)>,
    /// Whether the group's coordinator has lost the present state epoch at a data-loss event, and has used it for a new
    /// start.
    pub is_epoch_reused: bool,
}

impl StateRecords {
    pub fn add(&mut self, stamp: Stamp, part: Part) {
        self.is_epoch_reused &= part != Part::Initialization;
        self.parts.push((stamp, part));
    }

    fn log<'a>(&self, model: &'a Model) -> Option<&'a CommittedLog> {
        model.committed_log(self.home.as_ref()?)
    }

    /// Whether elections have lost this part or the whole, and no initialization has followed.
    pub fn has_lost(&self, model: &Model, needed: &Part) -> bool {
        if self.is_epoch_reused {
            return true;
        }
        let Some(log) = self.log(model) else { return false };
        for (stamp, part) in self.parts.iter().rev() {
            match lost_at(log, *stamp) {
                Some(_) if part == needed || *part == Part::Whole => return true,
                None if *part == Part::Initialization => return false,
                _ => {}
            }
        }
        false
    }

    /// Whether elections have lost what an acknowledgement had stored of all these offsets. That was written before
    /// the response, and lost after the request.
    pub fn has_lost_states(&self, model: &Model, offsets: Offsets, confirmed: &Confirmed) -> bool {
        let Some(log) = self.log(model) else { return false };
        let mut lost = Spans::default();
        for (stamp, part) in self.written_before(confirmed) {
            if let Part::States(written) = part
                && lost_at(log, *stamp) >= Some(confirmed.asked_at)
            {
                lost.set(written.clone(), ());
            }
        }
        lost.gaps(offsets).is_empty()
    }

    /// Whether an earlier leader could confirm an acknowledgement because the fence of this epoch was lost.
    pub fn has_lost_fence(&self, model: &Model, epoch: LeaderEpoch, confirmed: &Confirmed) -> bool {
        let Some(log) = self.log(model) else { return false };
        let mut is_lost = false;
        let mut is_fenced = false;
        for (stamp, part) in self.written_before(confirmed) {
            match *part {
                Part::Initialization => is_fenced = false,
                Part::Fence(fence) if fence > confirmed.leader_epoch => {
                    is_lost |= fence == epoch && lost_at(log, *stamp).is_some();
                    is_fenced |= stamp.at < confirmed.asked_at && is_committed(log, *stamp);
                }
                _ => {}
            }
        }
        is_lost && !is_fenced
    }

    fn written_before(&self, confirmed: &Confirmed) -> impl Iterator<Item = &(Stamp, Part)> {
        self.parts.iter().filter(|(stamp, _)| stamp.at <= confirmed.answered_at)
    }
}

fn is_committed(log: &CommittedLog, stamp: Stamp) -> bool {
    log.origins.has_batch_at(stamp.offset) && log.origins.epoch_at(stamp.offset) == Some(stamp.epoch)
}

/// When an election has lost a record; or later, when its former leader committed for the last time.
fn lost_at(log: &CommittedLog, stamp: Stamp) -> Option<Time> {
    log.data_losses().find(|data_loss| has_taken(&data_loss.loss, stamp)).map(|data_loss| Time(data_loss.loss.at_ns))
}

pub fn has_taken(loss: &LossyElection, stamp: Stamp) -> bool {
    stamp.epoch < loss.leader_epoch && loss.offsets.contains(&stamp.offset)
}

/// Of the offsets that break a rule: all up to the first one whose record no election has lost. Each is one item.
pub fn items_of(source: Source<'_>, wrong: impl Iterator<Item = i64>) -> Vec<i64> {
    let mut items = Vec::new();
    for offset in wrong {
        items.push(offset);
        if !has_lost_record(source, offset) {
            break;
        }
    }
    items
}

/// Whether an election has lost the record at an offset, or the marker that had ended its transaction.
pub fn has_lost_record(source: Source<'_>, offset: i64) -> bool {
    let producer = source.producer_at(offset);
    for data_loss in source.committed.data_losses() {
        let lost = &data_loss.loss.offsets;
        if lost.contains(&Offset(offset)) {
            return true;
        }
        if let Some(producer) = producer
            && offset < lost.start.0
            && data_loss.lost.values().any(|batch| batch.is_marker && batch.producer == Some(producer))
            && !source.has_marker(producer, Offset(offset)..lost.start)
        {
            return true;
        }
    }
    false
}
