//! What became of an acknowledged record.
//!
//! A record below the log's start must have been due when the start passed it: by age or size (`Setup::kept`), or by a
//! DeleteRecords request that can have found it in the log. It counts as found if it was seen at its offset before. In
//! a compacted topic a record may be gone if a later one may have its key; C-CMP-KEY checks whether that one is there.

use std::cell::OnceCell;

use collections::SortedSet;
use history::topics::{name_of, named};
use history::{LogStart, PartitionRead, Premise, Retention, Run, SendOutcome, SendRef, Value};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

use crate::age::{ExpiryReason, WRONG_CLOCK, is_due};
use crate::keyed::{COMPACTED, Keyed};
use crate::lost::{ID_CROSSED, taken_acknowledged};
use crate::premise::missing;
use crate::reason::{Reason, reasons};
use crate::sizes::Sizes;

reasons! {
    /// Used by `acked-durable`, `acks-one`, `reads-below-high-watermark`. Covers records that cannot appear in the
    /// read-back. The run itself must have deleted the topic. Tested by `wrong_offset_after_removal`.
    pub(crate) TOPIC_DELETED: ByDesign = "record-topic-deleted", "the record's topic was deleted";
    /// Used by `acked-durable`, `acks-one`, `reads-below-high-watermark`. Covers records that cannot appear in the
    /// read-back. `progress` checks a partition that cannot be read.
    pub(crate) UNREAD: Unchecked = "read-back-incomplete",
        "the partition could not be read up to the record's offset at the end of the run";
    /// Used by `acked-durable`, `acks-one`, `reads-below-high-watermark`. Covers a deleted record that could not be
    /// read from the disk when the log start passed it. All other deleted records are checked, with their age at that
    /// moment. Tested by `retention_early` and `wrong_offset_with_short_retention`.
    pub(crate) UNSEEN: ByDesign = "deleted-before-observed",
        "the record was legitimately deleted before it could be verified";
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RecordOutcome {
    /// It is at its offset, or was there until it was due.
    There,
    Exempted(Reason),
    /// It was deleted by this time, before it was due.
    DeletedEarly(Time),
    /// Its offset has this other record, or none.
    Gone(Option<Value>),
}

pub struct RecordOutcomes<'a> {
    run: &'a Run<'a>,
    pub(crate) keyed: Keyed<'a>,
    sizes: OnceCell<Sizes<'a>>,
    /// By send: whether a consumer got it at the offset of its acknowledgement.
    consumed: OnceCell<Vec<bool>>,
    /// The partitions whose topics the run has deleted.
    deleted: SortedSet<&'a TopicPartition>,
}

impl<'a> RecordOutcomes<'a> {
    pub fn new(run: &'a Run<'a>) -> Self {
        let mut deleted = SortedSet::new();
        for (partition, is_gone) in run.history.partitions.iter().zip(&run.history.gone) {
            if *is_gone {
                deleted.insert(partition);
            }
        }
        Self { run, keyed: Keyed::new(run), sizes: OnceCell::new(), consumed: OnceCell::new(), deleted }
    }

    /// What became of a record that was acknowledged at this offset.
    pub fn of(&self, send: SendRef<'_>, offset: Offset) -> RecordOutcome {
        let run = self.run;
        let Some(read) = run.read_back.partitions.get(send.partition) else {
            if run.setup.topics.iter().any(|topic| send.partition.topic == *topic.name) {
                return RecordOutcome::Exempted(UNREAD);
            }
            // In a simulated run every client belongs to the run.
            let is_ordered = run.log_facts.are_complete || self.deleted.contains(send.partition);
            return if is_ordered { RecordOutcome::Exempted(TOPIC_DELETED) } else { RecordOutcome::Gone(None) };
        };
        if is_beyond(read, offset) {
            return RecordOutcome::Exempted(UNREAD);
        }
        let is_deleted = offset < read.start;
        let found = if is_deleted { run.log_facts.of(send.partition).deleted_at(offset) } else { read.at(offset) };
        if found != Some(Value::Of(send.id)) {
            if let Some(why) = taken_acknowledged(run, send, offset) {
                return RecordOutcome::Exempted(why);
            }
            if self.keyed.mistaken.contains(&send.id) {
                return RecordOutcome::Exempted(ID_CROSSED);
            }
            if found.is_none() && self.keyed.may_be_gone(send, offset, Time(run.ended_ns)) {
                return RecordOutcome::Exempted(COMPACTED);
            }
            if found.is_some() || !is_deleted {
                return RecordOutcome::Gone(found);
            }
        }
        if is_deleted { self.of_deleted(send, offset, found.is_some()) } else { RecordOutcome::There }
    }

    /// What became of a record whose offset is below the log's start. `is_seen` is whether the log was seen to hold it.
    pub(crate) fn of_deleted(&self, send: SendRef<'_>, offset: Offset, is_seen: bool) -> RecordOutcome {
        let run = self.run;
        let start = passing_start(run, send, offset);
        let at = Time(start.map_or(run.ended_ns, |start| start.at_ns));
        let kept = retention_of(run, send, offset);
        let node = start.map(|start| start.node);
        let due = kept.ms.and_then(|ms| is_due(run, node, send.intended_ns..=send.done_ns, at.0, ms));
        let log_end = start.and_then(|start| start.end);
        let is_full =
            |bytes| self.sizes.get_or_init(|| Sizes::of(run)).behind(run, send.partition, offset, at, log_end) >= bytes;
        if due == Some(ExpiryReason::ByAge) || is_requested(run, send, offset, start) || kept.bytes.is_some_and(is_full)
        {
            if is_seen || self.was_consumed(send) { RecordOutcome::There } else { RecordOutcome::Exempted(UNSEEN) }
        } else if due.is_some() {
            RecordOutcome::Exempted(WRONG_CLOCK)
        } else if let Some(why) = missing(run, send.partition, Premise::Retention) {
            RecordOutcome::Exempted(why)
        } else {
            RecordOutcome::DeletedEarly(at)
        }
    }

    fn was_consumed(&self, send: SendRef<'_>) -> bool {
        let history = &self.run.history;
        let consumed = self.consumed.get_or_init(|| {
            let mut consumed = vec![false; history.sends.len()];
            for read in history.reads.iter() {
                if let Some(index) = history.index_of(read.value) {
                    consumed[index] |= history.sends.at(index).outcome == SendOutcome::Ok(read.offset);
                }
            }
            consumed
        });
        history.index_of(Value::Of(send.id)).is_some_and(|index| consumed[index])
    }
}

/// The move of a log start that deleted a record, if it is known.
fn passing_start(run: &Run<'_>, send: SendRef<'_>, offset: Offset) -> Option<LogStart> {
    run.log_facts.of(send.partition).deletion_of(offset).filter(|start| start.at_ns >= send.sent_ns)
}

/// The lowest limits that can have applied when a record was deleted. The topic may have got lower ones later.
pub(crate) fn retention_of(run: &Run<'_>, send: SendRef<'_>, offset: Offset) -> Retention {
    let lowest = run.setup.kept.get(name_of(&send.partition.topic)).copied().unwrap_or_default();
    let Some(then) = passing_start(run, send, offset).and_then(|start| start.retention) else { return lowest };
    let higher = |one: Option<u64>, other: Option<u64>| Some(one?.max(other?));
    Retention { ms: higher(lowest.ms, then.ms), bytes: higher(lowest.bytes, then.bytes) }
}

/// Whether DeleteRecords can have deleted this record. `start` is when the log's start passed it, if that is known.
///
/// A request names an offset, but deletes only the records that the log has then. After an election that loses
/// records, and in a recreated topic, other records get the same offsets.
fn is_requested(run: &Run<'_>, send: SendRef<'_>, offset: Offset, start: Option<LogStart>) -> bool {
    if let Some(below) = start.and_then(|start| start.requested_below) {
        if offset < below {
            return true;
        }
        // A second election may bring back the log that the first one lost, with the log start that it had.
        if taken_acknowledged(run, send, offset).is_none() {
            return false;
        }
    }

    let partition = named(send.partition);
    run.history.deletions.iter().any(|deletion| {
        // A request without a response may have arrived at any time.
        let was_sent = deletion.answered_ns.is_none_or(|answered_ns| send.sent_ns <= answered_ns);
        deletion.partition == partition && offset < deletion.below && was_sent
    })
}

/// Whether the reading stopped before this offset.
pub(crate) fn is_beyond(read: &PartitionRead, offset: Offset) -> bool {
    read.incomplete.is_some() && offset >= read.records.last().map_or(read.start, |(last, _)| last.plus(1))
}
