//! Determines what happened to an acknowledged record: whether it is still stored, was removed legitimately, or is
//! lost.
//!
//! A record below the log start offset must have been eligible for deletion when the log start offset moved past it:
//! because of `retention.ms`, `retention.bytes` or a DeleteRecords request. Such a record counts as stored if it was
//! seen at its offset before the deletion.
//!
//! In a compacted topic a record may be missing if a later record may have the same key. The check
//! `compaction-keeps-last` verifies that the later record exists.

use std::cell::OnceCell;

use collections::SortedSet;
use history::topics::{name_of, named};
use history::{LogStart, PartitionRead, Premise, Retention, Run, SendOutcome, SendRef, Value};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

use crate::age::{ExpiryReason, WRONG_CLOCK, find_expiry_reason};
use crate::compaction_model::{COMPACTED, CompactionModel};
use crate::data_loss::{TRANSACTIONAL_ID_LOST_DATA, acknowledged_loss_exemption};
use crate::premise::reason_if_missing;
use crate::reason::{Reason, reasons};
use crate::sizes::LogSizes;

reasons! {
    /// Used by `acked-durable`, `acks-one`, `reads-below-high-watermark`. Covers the records of a deleted topic, which
    /// cannot appear in the read-back. The run itself must have deleted the topic. Tested by
    /// `wrong_offset_after_removal`.
    pub(crate) TOPIC_DELETED: ByDesign = "record-topic-deleted", "the record's topic was deleted";
    /// Used by `acked-durable`, `acks-one`, `reads-below-high-watermark`. Covers the records at offsets that the
    /// read-back did not reach. `progress` reports a partition that cannot be read.
    pub(crate) READ_BACK_INCOMPLETE: Unchecked = "read-back-incomplete",
        "the partition could not be read up to the record's offset at the end of the run";
    /// Used by `acked-durable`, `acks-one`, `reads-below-high-watermark`. Covers a deleted record that could not be
    /// read from the disk when the log start offset moved past it. All other deleted records are checked, with their
    /// age at that moment. Tested by `retention_early` and `wrong_offset_with_short_retention`.
    pub(crate) DELETED_BEFORE_OBSERVED: ByDesign = "deleted-before-observed",
        "the record was legitimately deleted before it could be verified";
}

/// What happened to an acknowledged record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RecordOutcome {
    /// The record is at its offset, or was there until it became eligible for deletion.
    Stored,
    /// The record is missing or cannot be verified, for a reason that the check accepts.
    Exempted(Reason),
    /// The record had been deleted by this time, although it was not yet eligible for deletion.
    DeletedEarly(Time),
    /// The record is lost. The value is the other record that has its offset now, if there is one.
    Lost(Option<Value>),
}

/// Determines the [`RecordOutcome`] of any record of a run.
pub struct RecordOutcomes<'a> {
    run: &'a Run<'a>,
    pub compaction_model: CompactionModel<'a>,
    sizes: OnceCell<LogSizes<'a>>,
    /// For each send, whether a consumer received the record at its acknowledged offset.
    consumed: OnceCell<Vec<bool>>,
    /// The partitions whose topics the run has deleted.
    deleted_partitions: SortedSet<&'a TopicPartition>,
}

impl<'a> RecordOutcomes<'a> {
    pub fn new(run: &'a Run<'a>) -> Self {
        let mut deleted_partitions = SortedSet::new();
        for (partition, is_deleted) in run.history.partitions.iter().zip(&run.history.gone) {
            if *is_deleted {
                deleted_partitions.insert(partition);
            }
        }
        Self {
            run,
            compaction_model: CompactionModel::new(run),
            sizes: OnceCell::new(),
            consumed: OnceCell::new(),
            deleted_partitions,
        }
    }

    /// Determines what happened to the record of `send`, which was acknowledged at `offset`.
    pub fn of(&self, send: SendRef<'_>, offset: Offset) -> RecordOutcome {
        let run = self.run;
        let Some(log) = run.read_back.partitions.get(send.partition) else {
            let topic_exists = run.setup.topics.iter().any(|topic| send.partition.topic == *topic.name);
            if topic_exists {
                return RecordOutcome::Exempted(READ_BACK_INCOMPLETE);
            }
            // The topic is gone, which is acceptable only if the run deleted it. A simulated cluster has no other
            // clients.
            let was_deleted_by_run = run.log_facts.are_complete || self.deleted_partitions.contains(send.partition);
            return if was_deleted_by_run { RecordOutcome::Exempted(TOPIC_DELETED) } else { RecordOutcome::Lost(None) };
        };
        if is_beyond_read_back(log, offset) {
            return RecordOutcome::Exempted(READ_BACK_INCOMPLETE);
        }

        let is_deleted = offset < log.start;
        let found = if is_deleted { run.log_facts.of(send.partition).deleted_at(offset) } else { log.at(offset) };
        if found != Some(Value::Of(send.id)) {
            if let Some(exemption) = acknowledged_loss_exemption(run, send, offset) {
                return RecordOutcome::Exempted(exemption);
            }
            if self.compaction_model.false_duplicates.contains(&send.id) {
                return RecordOutcome::Exempted(TRANSACTIONAL_ID_LOST_DATA);
            }
            // Compaction leaves gaps, but never lowers the end of a log.
            let is_in_gap = found.is_none() && offset < log.end;
            if is_in_gap && self.compaction_model.may_be_compacted(send, offset, Time(run.ended_ns)) {
                return RecordOutcome::Exempted(COMPACTED);
            }
            if found.is_some() || !is_deleted {
                return RecordOutcome::Lost(found);
            }
        }
        if is_deleted { self.of_deleted(send, offset, found.is_some()) } else { RecordOutcome::Stored }
    }

    /// Determines whether a record below the log start offset was deleted legitimately. `was_in_log` says whether the
    /// record was observed in the log before its deletion.
    pub(crate) fn of_deleted(&self, send: SendRef<'_>, offset: Offset, was_in_log: bool) -> RecordOutcome {
        let run = self.run;
        let deletion = find_deletion(run, send, offset);
        let deleted_at = Time(deletion.map_or(run.ended_ns, |deletion| deletion.at_ns));
        let retention = retention_at_deletion(run, send, offset);

        let node = deletion.map(|deletion| deletion.node);
        let expiry = retention
            .ms
            .and_then(|ms| find_expiry_reason(run, node, send.intended_ns..=send.done_ns, deleted_at.0, ms));
        let log_end = deletion.and_then(|deletion| deletion.end);
        let exceeds_size = |retention_bytes| {
            let sizes = self.sizes.get_or_init(|| LogSizes::of(run));
            sizes.max_bytes_after(run, send.partition, offset, deleted_at, log_end) >= retention_bytes
        };
        let was_eligible = expiry == Some(ExpiryReason::ByAge)
            || was_deletion_requested(run, send, offset, deletion)
            || retention.bytes.is_some_and(exceeds_size);

        if was_eligible {
            if was_in_log || self.was_consumed(send) {
                RecordOutcome::Stored
            } else {
                RecordOutcome::Exempted(DELETED_BEFORE_OBSERVED)
            }
        } else if expiry.is_some() {
            RecordOutcome::Exempted(WRONG_CLOCK)
        } else if let Some(reason) = reason_if_missing(run, send.partition, Premise::Retention) {
            RecordOutcome::Exempted(reason)
        } else {
            RecordOutcome::DeletedEarly(deleted_at)
        }
    }

    /// Whether a consumer received the record at its acknowledged offset.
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

/// Finds the increase of the log start offset that deleted a record, if the run observed it.
fn find_deletion(run: &Run<'_>, send: SendRef<'_>, offset: Offset) -> Option<LogStart> {
    run.log_facts.of(send.partition).deletion_of(offset).filter(|deletion| deletion.at_ns >= send.sent_ns)
}

/// The lowest retention limits that can have applied when a record was deleted. Limits that the topic got after the
/// deletion do not count, if the time of the deletion is known.
pub(crate) fn retention_at_deletion(run: &Run<'_>, send: SendRef<'_>, offset: Offset) -> Retention {
    let lowest_in_run = run.setup.kept.get(name_of(&send.partition.topic)).copied().unwrap_or_default();
    let Some(observed) = find_deletion(run, send, offset).and_then(|deletion| deletion.retention) else {
        return lowest_in_run;
    };
    // `None` means unlimited, which is higher than any number.
    let higher = |one: Option<u64>, other: Option<u64>| Some(one?.max(other?));
    Retention { ms: higher(lowest_in_run.ms, observed.ms), bytes: higher(lowest_in_run.bytes, observed.bytes) }
}

/// Whether a DeleteRecords request can have deleted this record. `deletion` is the result of [`find_deletion`].
///
/// Comparing offsets is not enough. A request deletes only the records that the log has at that time, and new records
/// get the same offsets after an election that loses records, or in a recreated topic.
fn was_deletion_requested(run: &Run<'_>, send: SendRef<'_>, offset: Offset, deletion: Option<LogStart>) -> bool {
    if let Some(requested_below) = deletion.and_then(|deletion| deletion.requested_below) {
        if offset < requested_below {
            return true;
        }
        // The observation settles the question, unless an election lost the record. A second election may then have
        // brought back the old log, with the log start offset of an earlier request.
        if acknowledged_loss_exemption(run, send, offset).is_none() {
            return false;
        }
    }

    let partition = named(send.partition);
    run.history.deletions.iter().any(|request| {
        // A request without a response may have arrived at any time.
        let was_record_sent_first = request.answered_ns.is_none_or(|answered_ns| send.sent_ns <= answered_ns);
        request.partition == partition && offset < request.below && was_record_sent_first
    })
}

/// Whether the read-back of a partition failed before it reached this offset.
pub(crate) fn is_beyond_read_back(log: &PartitionRead, offset: Offset) -> bool {
    log.incomplete.is_some() && offset >= log.records.last().map_or(log.start, |(last, _)| last.plus(1))
}
