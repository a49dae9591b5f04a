//! Decides whether compaction may have removed a record, from the keys that producers sent to compacted topics.

use collections::{SortedMap, SortedSet};
use history::topics::named;
use history::{ACKS_ALL, Run, SendOutcome, SendRef, Transaction, Upset, UpsetBy, Value};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

use crate::age::{ExpiryReason, find_expiry_reason};
use crate::data_loss::{TRANSACTIONAL_ID_LOST_DATA, find_loss_exemption};
use crate::false_duplicates;
use crate::reason::{Reason, reasons};

reasons! {
    /// Used by `acked-durable`, `acks-one`, `no-gap-no-step-back`, `reads-below-high-watermark`. Covers a missing
    /// record of a compacted topic. The later record may be a delayed duplicate of the missing one. For
    /// `at-least-once`, `read-committed` and `exactly-once` this reason covers a record that no consumer received or no
    /// pipeline processed. Tested by `short_key_hash`.
    pub(crate) COMPACTED: ByDesign = "compacted", "the record was compacted away by a later record with the same key";
    /// Used by `acked-durable`, `acks-one`, `no-gap-no-step-back`, `reads-below-high-watermark`,
    /// `compaction-keeps-last`, `tombstones`. Covers a missing record of a compacted topic that a program writes to.
    pub(crate) REPLACED_BY_PROGRAM: ByDesign = "compacted-after-program-write",
        "the record may have been compacted away by a later record from a program under test";
}

/// How many records after a missing record are searched for a duplicate of it.
const MAX_DUPLICATE_DISTANCE: usize = 1_000;

/// An index of the sends to compacted topics, which tells what the log cleaner was allowed to remove.
pub struct CompactionModel<'a> {
    run: &'a Run<'a>,
    /// The indexes of the sends with each key in each partition.
    sends_by_key: SortedMap<(TopicPartition, u64), Vec<usize>>,
    /// The index of the send at each offset, for records that were acknowledged with acks=all and cannot be aborted.
    acknowledged: SortedMap<&'a TopicPartition, SortedMap<Offset, usize>>,
    /// For each send, the index of its transaction. Empty if the run has no transactions.
    transaction_of_send: Vec<Option<usize>>,
    /// For each transaction, the data loss or delayed request that disrupted it. The logs may show a disrupted
    /// transaction as committed or as aborted.
    disruptions: Vec<Option<UpsetBy>>,
    /// The ids of the sends, to any topic, that a leader [acknowledged without storing them](crate::false_duplicates).
    pub(crate) false_duplicates: SortedSet<u64>,
}

impl<'a> CompactionModel<'a> {
    pub fn new(run: &'a Run<'a>) -> Self {
        let has_transactions = !run.history.transactions.is_empty();
        let mut model = Self {
            run,
            sends_by_key: SortedMap::new(),
            acknowledged: SortedMap::new(),
            transaction_of_send: if has_transactions { run.history.transaction_of_sends() } else { Vec::new() },
            disruptions: run.upset_transactions(),
            false_duplicates: false_duplicates::find_false_duplicates(run),
        };
        if run.setup.compacted.is_empty() {
            return model;
        }

        for (index, send) in run.history.sends.iter().enumerate() {
            if run.setup.compacted(send.partition).is_none() {
                continue;
            }
            // A record that was not stored, or was aborted, replaces no earlier record of its key.
            if model.false_duplicates.contains(&send.id) || model.is_certainly_aborted(send) {
                continue;
            }

            if let Some(key) = send.key {
                model.sends_by_key.entry((named(send.partition), key)).or_default().push(index);
            }
            if let SendOutcome::Ok(offset) = send.outcome
                && send.acks == ACKS_ALL
                && !model.may_be_aborted(send)
            {
                model.acknowledged.entry(send.partition).or_default().insert(offset, index);
            }
        }
        model
    }

    /// The transaction of a send, and whether that transaction was disrupted.
    fn transaction(&self, send: SendRef<'_>) -> Option<(&'a Transaction, bool)> {
        let index = (*self.transaction_of_send.get(send.id as usize)?)?;
        Some((&self.run.history.transactions[index], self.disruptions[index].is_some()))
    }

    /// Whether the record belongs to an undisrupted transaction whose producer never requested a commit.
    fn is_certainly_aborted(&self, send: SendRef<'_>) -> bool {
        self.transaction(send)
            .is_some_and(|(transaction, is_disrupted)| transaction.asked_ns.is_none() && !is_disrupted)
    }

    /// Whether the logs may treat a record as aborted. The transaction checks verify whether the logs are right.
    fn may_be_aborted(&self, send: SendRef<'_>) -> bool {
        self.transaction(send)
            .is_some_and(|(transaction, is_disrupted)| transaction.committed_ns.is_none() || is_disrupted)
    }

    /// For each key of a partition, the acknowledged record with the highest offset.
    pub(crate) fn latest_per_key(&self, partition: &TopicPartition) -> SortedMap<u64, (Offset, SendRef<'a>)> {
        let mut latest = SortedMap::new();
        for (offset, index) in self.acknowledged.get(partition).into_iter().flatten() {
            let send = self.run.history.sends.at(*index);
            if let Some(key) = send.key {
                latest.insert(key, (*offset, send));
            }
        }
        latest
    }

    /// The sends with the same partition and key as `send`, which may include `send` itself.
    fn sends_with_same_key(&self, send: SendRef<'_>) -> impl Iterator<Item = SendRef<'a>> + '_ {
        let indexes = send.key.and_then(|key| self.sends_by_key.get(&(named(send.partition), key)));
        indexes.into_iter().flatten().map(|index| self.run.history.sends.at(*index))
    }

    /// Whether compaction may have removed the record of `send` from `offset` by the time `until`.
    pub fn may_be_compacted(&self, send: SendRef<'_>, offset: Offset, until: Time) -> bool {
        let Some(cleaned_at) = self.last_cleaning_of_record(send.partition, offset, send.sent_ns, until) else {
            return false;
        };
        let may_replace_record = |other: SendRef<'_>| {
            Time(other.sent_ns) < cleaned_at && self.may_be_stored_after(other, send.partition, offset)
        };

        self.may_be_aborted(send)
            || self.may_be_replaced_by_program(send.partition, offset, send.sent_ns)
            || self.sends_with_same_key(send).any(may_replace_record)
            || self.tombstone_expiry(send, offset, until).is_some()
            || self.has_later_duplicate(send, offset)
    }

    /// Whether compaction alone explains that a log lacks the record of `send` at `offset`. `newest_of_key` is the
    /// offset of the log's newest record with the same key. Unlike [`Self::may_be_compacted`], this requires that the
    /// record which replaced it was not lost itself.
    pub fn is_replaced(&self, send: SendRef<'_>, offset: Offset, newest_of_key: Option<Offset>) -> bool {
        let ended_at = Time(self.run.ended_ns);
        self.last_cleaning_of_record(send.partition, offset, send.sent_ns, ended_at).is_some()
            && (newest_of_key > Some(offset)
                || self.may_be_aborted(send)
                || self.may_be_replaced_by_program(send.partition, offset, send.sent_ns)
                || self.tombstone_expiry(send, offset, ended_at).is_some())
    }

    /// Whether the read-back has the same record again at a higher offset. A leader that has lost the producer's state
    /// stores a delayed retry, and that duplicate replaces the original.
    fn has_later_duplicate(&self, send: SendRef<'_>, offset: Offset) -> bool {
        let Some(log) = self.run.read_back.partitions.get(send.partition) else { return false };
        let later = &log.records[log.records.partition_point(|(stored_at, _)| *stored_at <= offset)..];
        later.iter().take(MAX_DUPLICATE_DISTANCE).any(|(_, value)| *value == Value::Of(send.id))
    }

    /// Whether a record from a user's program may have replaced the record at `offset`, which was sent at `sent_ns`.
    /// The program's keys are unknown, so it is enough that the program wrote at or after this offset, and that the
    /// offset was cleaned.
    pub(crate) fn may_be_replaced_by_program(&self, partition: &TopicPartition, offset: Offset, sent_ns: u64) -> bool {
        self.run.log_facts.of(partition).of_programs.last().is_some_and(|offsets| offset < offsets.end)
            && self.last_cleaning_of_record(partition, offset, sent_ns, Time(self.run.ended_ns)).is_some()
    }

    /// Like [`Self::last_cleaning`], but ignores a cleaning before the record was sent at `sent_ns`. Such a cleaning
    /// saw another record at this offset: one that an election has lost since, or one in a deleted topic of the same
    /// name.
    fn last_cleaning_of_record(
        &self,
        partition: &TopicPartition,
        offset: Offset,
        sent_ns: u64,
        until: Time,
    ) -> Option<Time> {
        self.last_cleaning(partition, offset, until).filter(|cleaned_at| Time(sent_ns) <= *cleaned_at)
    }

    /// The last time, up to `until`, at which a log cleaner may have processed this offset. If cleanings were not
    /// observed, any time is possible.
    fn last_cleaning(&self, partition: &TopicPartition, offset: Offset, until: Time) -> Option<Time> {
        self.run.setup.compacted(partition)?;
        if !self.run.log_facts.are_complete {
            return Some(until);
        }
        let cleanings = &self.run.log_facts.of(&named(partition)).cleanings;
        let (at_ns, cleaned_below) =
            cleanings[..cleanings.partition_point(|(at_ns, _)| Time(*at_ns) <= until)].last()?;
        (offset < *cleaned_below).then_some(Time(*at_ns))
    }

    /// The exemption for a missing record, if a permitted data loss explains it in one of these ways:
    ///
    /// 1. The record itself was lost.
    /// 2. Compaction removed the record because of a later record with the same key, and that later record was lost.
    /// 3. As in 2, but only the commit marker of the later record was lost.
    pub(crate) fn loss_exemption(&self, send: SendRef<'_>, offset: Offset) -> Option<Reason> {
        let partition = send.partition;
        if let Some(exemption) = find_loss_exemption(self.run, partition, offset..=offset, send.sent_ns) {
            return Some(exemption);
        }

        let cleaned_at = self.last_cleaning_of_record(partition, offset, send.sent_ns, Time(self.run.ended_ns))?;
        let may_replace_record = |other: &SendRef<'_>| {
            Time(other.sent_ns) <= cleaned_at && self.may_be_stored_after(*other, partition, offset)
        };
        self.sends_with_same_key(send).filter(may_replace_record).find_map(|replacement| {
            let possible_offsets = match replacement.outcome {
                SendOutcome::Ok(acknowledged) if acknowledged > offset => acknowledged..=acknowledged,
                _ => offset..=Offset(i64::MAX),
            };
            let lowest_offset = *possible_offsets.start();
            // Both records must have been in the log before the loss.
            let both_sent_ns = replacement.sent_ns.max(send.sent_ns);
            find_loss_exemption(self.run, partition, possible_offsets, both_sent_ns)
                .or_else(|| self.lost_marker_exemption(replacement, partition, lowest_offset))
        })
    }

    /// The exemption if the log cleaner may have treated the record of `send` first as committed and later as aborted.
    /// That happens when an election loses the commit marker, because the producer's next marker then ends the
    /// transaction. The record is at `lowest_offset` or above.
    fn lost_marker_exemption(
        &self,
        send: SendRef<'_>,
        partition: &TopicPartition,
        lowest_offset: Offset,
    ) -> Option<Reason> {
        let index = (*self.transaction_of_send.get(send.id as usize)?)?;
        let transactions = &self.run.history.transactions;
        let commit_requested_ns = transactions[index].asked_ns?;

        // A lost marker belongs to the last transaction that its producer had begun by then.
        let is_of_this_transaction = |loss: &Upset| {
            transactions.iter().rposition(|it| it.producer == loss.producer && it.began_ns <= loss.at_ns) == Some(index)
        };
        let mut lost_markers = self.run.log_facts.of(partition).lost_markers.iter();
        let (marker, _) =
            lost_markers.find(|(marker, loss)| lowest_offset < *marker && is_of_this_transaction(loss))?;
        find_loss_exemption(self.run, partition, *marker..=*marker, commit_requested_ns)?;

        let cleaned_at = self.last_cleaning(partition, lowest_offset, Time(self.run.ended_ns))?;
        (Time(commit_requested_ns) <= cleaned_at).then_some(TRANSACTIONAL_ID_LOST_DATA)
    }

    /// Whether any replica may have compacted this record away by the end of the run. Replicas are cleaned
    /// independently, so a consumer may have missed a record that the read-back still has.
    pub(crate) fn may_be_compacted_on_any_replica(&self, value: Value, offset: Offset) -> bool {
        self.run.history.send_of(value).is_some_and(|send| self.may_be_compacted(send, offset, Time(self.run.ended_ns)))
    }

    /// Returns why a tombstone for the key of `send`, at `offset` or above, may have expired by the time `until`. The
    /// log then has no record of the key at all.
    pub(crate) fn tombstone_expiry(&self, send: SendRef<'_>, offset: Offset, until: Time) -> Option<ExpiryReason> {
        let delete_retention_ms = self.run.setup.compacted(send.partition)?;
        let cleaned_at = self.last_cleaning_of_record(send.partition, offset, send.sent_ns, until)?;
        self.sends_with_same_key(send)
            .filter(|other| other.is_tombstone && Time(other.sent_ns) <= cleaned_at)
            .filter(|tombstone| tombstone.id == send.id || self.may_be_stored_after(*tombstone, send.partition, offset))
            .filter_map(|tombstone| {
                find_expiry_reason(self.run, None, tombstone.sent_ns..=cleaned_at.0, cleaned_at.0, delete_retention_ms)
            })
            .min()
    }

    /// Whether the log may have the record of `send` above `offset`. A record that was acknowledged at a lower offset
    /// qualifies only if its producer is not idempotent, because a retry may then have stored it again.
    fn may_be_stored_after(&self, send: SendRef<'_>, partition: &TopicPartition, offset: Offset) -> bool {
        match send.outcome {
            SendOutcome::Failed(_) => false,
            SendOutcome::Ok(acknowledged) if !acknowledged.is_none() => {
                let workload = self.run.history.loads.get(usize::from(send.load));
                let is_above = send.partition == partition && acknowledged > offset;
                is_above || workload.is_some_and(|workload| !workload.idempotent)
            }
            _ => true,
        }
    }

    /// Whether compaction explains that a consumer received the offset `next` directly after `previous`, at the time
    /// `read_at`.
    pub(crate) fn may_skip(&self, partition: &TopicPartition, previous: Offset, next: Offset, read_at: Time) -> bool {
        if next <= previous || self.last_cleaning(partition, next.plus(-1), read_at).is_none() {
            return false;
        }
        let skipped = self.acknowledged.get(partition).map(|sends| sends.range(previous.plus(1)..next));
        skipped.into_iter().flatten().all(|(offset, index)| {
            let send = self.run.history.sends.at(*index);
            // If an election lost this offset after the read, the consumer skipped another record than that of `send`.
            let since_ns = send.sent_ns.min(read_at.0);
            self.may_be_compacted(send, *offset, read_at)
                || find_loss_exemption(self.run, partition, *offset..=*offset, since_ns).is_some()
        })
    }
}
