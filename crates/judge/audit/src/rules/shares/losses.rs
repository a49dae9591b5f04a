//! What a border has taken from a share-partition: the records of its log, or the records of its state.

use protocol::{LeaderEpoch, Offset, TopicPartition};

use crate::ledger::{self, Ledger};
use crate::rules::model::lineage::Stamp;
use crate::rules::shares::source::Source;
use crate::rules::shares::spans::{Offsets, Spans};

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
    /// Whether the group's coordinator has lost the present state epoch at a border, and has used it for a new start.
    pub is_epoch_reused: bool,
}

impl StateRecords {
    pub fn add(&mut self, stamp: Stamp, part: Part) {
        self.is_epoch_reused &= part != Part::Initialization;
        self.parts.push((stamp, part));
    }

    /// Whether elections have lost all of `needed`.
    pub fn has_lost(&self, ledger: &Ledger, needed: &Part) -> bool {
        if self.is_epoch_reused {
            return true;
        }
        let Some(log) = self.home.as_ref().and_then(|home| ledger.logs.get(home)) else { return false };
        let mut lost_states = Spans::default();
        for (_, part) in self.parts.iter().filter(|(stamp, _)| is_lost(log, *stamp)) {
            match part {
                Part::States(offsets) => lost_states.set(offsets.clone(), ()),
                _ if part == needed || *part == Part::Whole => return true,
                _ => {}
            }
        }
        matches!(needed, Part::States(offsets) if lost_states.gaps(offsets.clone()).is_empty())
    }
}

fn is_lost(log: &ledger::Log, stamp: Stamp) -> bool {
    log.losses_after(stamp.epoch).any(|loss| loss.offsets.contains(&stamp.offset))
}

/// Whether an election has lost the record at an offset, or the marker that had ended its transaction.
pub fn has_lost_record(source: Source<'_>, offset: i64) -> bool {
    let producer = source.batch_at(offset).and_then(|(_, batch)| batch.producer).map(|producer| producer.id);
    for border in source.ledger.borders() {
        let lost = &border.loss.offsets;
        if lost.contains(&Offset(offset)) {
            return true;
        }
        if let Some(producer) = producer
            && offset < lost.start.0
            && border.lost.values().any(|batch| batch.is_marker && batch.producer == Some(producer))
            && !source.has_marker(producer, Offset(offset)..lost.start)
        {
            return true;
        }
    }
    false
}
