//! What became of an acknowledged record.
//!
//! A record below the log's start must have been due when the start passed it: by age or size (`Setup::kept`), or by a
//! request (`History::deletions`). It counts as found if it was seen at its offset before. In a compacted topic a
//! record may be gone if a later one may have its key; C-CMP-KEY checks whether that one is there.

use std::cell::OnceCell;

use collections::SortedSet;
use history::topics::{name_of, named};
use history::{PartitionRead, Premise, Run, SendOutcome, SendRef, Value};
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
    keyed: Keyed<'a>,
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

    fn of_deleted(&self, send: SendRef<'_>, offset: Offset, is_seen: bool) -> RecordOutcome {
        let run = self.run;
        let start = run.log_facts.of(send.partition).deletion_of(offset).filter(|start| start.at_ns >= send.sent_ns);
        let at = Time(start.map_or(run.ended_ns, |start| start.at_ns));
        let kept = run.setup.kept.get(name_of(&send.partition.topic)).copied().unwrap_or_default();
        let node = start.map(|start| start.node);
        let due = kept.ms.and_then(|ms| is_due(run, node, send.intended_ns..=send.done_ns, at.0, ms));
        let is_wanted = || {
            let named_so = named(send.partition);
            run.history.deletions.iter().any(|deletion| deletion.partition == named_so && offset < deletion.below)
        };
        let log_end = start.and_then(|start| start.end);
        let is_full =
            |bytes| self.sizes.get_or_init(|| Sizes::of(run)).behind(run, send.partition, offset, at, log_end) >= bytes;
        if due == Some(ExpiryReason::ByAge) || is_wanted() || kept.bytes.is_some_and(is_full) {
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

/// Whether the reading stopped before this offset.
pub(crate) fn is_beyond(read: &PartitionRead, offset: Offset) -> bool {
    read.incomplete.is_some() && offset >= read.records.last().map_or(read.start, |(last, _)| last.plus(1))
}
