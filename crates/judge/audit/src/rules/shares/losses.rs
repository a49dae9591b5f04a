//! What a border has taken from a share-partition: the records of its log, or the records of its state.

use history::LossyElection;
use protocol::run_time::Time;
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

    /// Whether elections have lost all of `needed` at this time or later. An earlier loss cannot have taken what a
    /// request of that time has stored.
    pub fn has_lost(&self, ledger: &Ledger, needed: &Part, since: Time) -> bool {
        if self.is_epoch_reused {
            return true;
        }
        let Some(log) = self.home.as_ref().and_then(|home| ledger.logs.get(home)) else { return false };
        let mut lost_states = Spans::default();
        let mut is_initialized_anew = false;
        for (stamp, part) in self.parts.iter().rev() {
            let Some(lost_at) = lost_at(log, *stamp) else {
                is_initialized_anew |= *part == Part::Initialization;
                continue;
            };
            match part {
                Part::States(offsets) if since <= lost_at => lost_states.set(offsets.clone(), ()),
                Part::Fence(_) if part == needed => return true,
                Part::Initialization if part == needed && !is_initialized_anew => return true,
                Part::Whole if !is_initialized_anew => return true,
                _ => {}
            }
        }
        matches!(needed, Part::States(offsets) if lost_states.gaps(offsets.clone()).is_empty())
    }
}

/// When an election has lost a record; or later, when its former leader committed for the last time.
fn lost_at(log: &ledger::Log, stamp: Stamp) -> Option<Time> {
    log.borders().find(|border| has_taken(&border.loss, stamp)).map(|border| Time(border.loss.at_ns))
}

pub fn has_taken(loss: &LossyElection, stamp: Stamp) -> bool {
    stamp.epoch < loss.leader_epoch && loss.offsets.contains(&stamp.offset)
}

/// Of the offsets that break a rule: the first one that no border excuses, or else the first one.
pub fn first_to_judge(source: Source<'_>, wrong: impl Iterator<Item = i64>) -> Option<i64> {
    let mut wrong = wrong.peekable();
    let first = *wrong.peek()?;
    Some(wrong.find(|offset| !has_lost_record(source, *offset)).unwrap_or(first))
}

/// Whether an election has lost the record at an offset, or the marker that had ended its transaction.
pub fn has_lost_record(source: Source<'_>, offset: i64) -> bool {
    let producer = source.producer_at(offset);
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
