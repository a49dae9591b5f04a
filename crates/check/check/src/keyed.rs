//! The sends to compacted topics, by key: whether a record may be gone because a later one has its key.

use collections::{SortedMap, SortedSet};
use history::topics::named;
use history::{Run, SendOutcome, SendRef, Transaction, Upset, UpsetBy, Value};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

use crate::age::{ExpiryReason, is_due};
use crate::lost::{ID_CROSSED, taken};
use crate::mistaken;
use crate::reason::{Reason, reasons};

reasons! {
    /// Used by `acked-durable`, `acks-one`, `no-gap-no-step-back`, `reads-below-high-watermark`. Covers a missing
    /// record of a compacted topic. The later record may be a late copy of the missing one. For `at-least-once`,
    /// `read-committed` and `exactly-once` it covers a record that no consumer received or no pipeline processed.
    /// Tested by `short_key_hash`.
    pub(crate) COMPACTED: ByDesign = "compacted", "the record was compacted away by a later record with the same key";
    /// Used by `acked-durable`, `acks-one`, `no-gap-no-step-back`, `reads-below-high-watermark`,
    /// `compaction-keeps-last`, `tombstones`. Covers a missing record of a compacted topic that a program writes to.
    pub(crate) REPLACED_BY_PROGRAM: ByDesign = "compacted-after-program-write",
        "the record may have been compacted away by a later record from a program under test";
}

/// How many records behind a missing one are searched for its copy.
const COPY_WITHIN: usize = 1_000;

pub struct Keyed<'a> {
    run: &'a Run<'a>,
    /// The indexes of sends.
    by_key: SortedMap<(TopicPartition, u64), Vec<usize>>,
    /// The same of the records that were acknowledged with acks=all.
    acknowledged: SortedMap<&'a TopicPartition, SortedMap<Offset, usize>>,
    /// By send: the index of its transaction. Empty without transactions.
    transactions: Vec<Option<usize>>,
    /// By transaction. One that was upset may have either outcome in the logs.
    upsets: Vec<Option<UpsetBy>>,
    /// The sends that were [acknowledged and not stored](crate::mistaken), to any topic.
    pub(crate) mistaken: SortedSet<u64>,
}

impl<'a> Keyed<'a> {
    pub fn new(run: &'a Run<'a>) -> Self {
        let mut keyed = Self {
            run,
            by_key: SortedMap::new(),
            acknowledged: SortedMap::new(),
            transactions: if run.history.transactions.is_empty() {
                Vec::new()
            } else {
                run.history.transaction_of_sends()
            },
            upsets: run.upset_transactions(),
            mistaken: mistaken::sends(run),
        };
        if run.setup.compacted.is_empty() {
            return keyed;
        }
        for (index, send) in run.history.sends.iter().enumerate() {
            if run.setup.compacted(send.partition).is_none() {
                continue;
            }
            // A record that was not stored, or was aborted, replaces no other.
            if keyed.mistaken.contains(&send.id)
                || keyed.transaction(send).is_some_and(|(it, is_upset)| it.asked_ns.is_none() && !is_upset)
            {
                continue;
            }
            if let Some(key) = send.key {
                keyed.by_key.entry((named(send.partition), key)).or_default().push(index);
            }
            if let SendOutcome::Ok(offset) = send.outcome
                && send.acks == -1
                && !keyed.may_be_aborted(send)
            {
                keyed.acknowledged.entry(send.partition).or_default().insert(offset, index);
            }
        }
        keyed
    }

    /// The transaction of a send, and whether it was upset.
    fn transaction(&self, send: SendRef<'_>) -> Option<(&'a Transaction, bool)> {
        let index = (*self.transactions.get(send.id as usize)?)?;
        Some((&self.run.history.transactions[index], self.upsets[index].is_some()))
    }

    /// Whether the logs may count a record as aborted. The checks of transactions evaluate whether they are right.
    fn may_be_aborted(&self, send: SendRef<'_>) -> bool {
        self.transaction(send).is_some_and(|(it, is_upset)| it.committed_ns.is_none() || is_upset)
    }

    /// The last acknowledged record of each key.
    pub fn last(&self, partition: &TopicPartition) -> SortedMap<u64, (Offset, SendRef<'a>)> {
        let mut last = SortedMap::new();
        for (offset, index) in self.acknowledged.get(partition).into_iter().flatten() {
            let send = self.run.history.sends.at(*index);
            if let Some(key) = send.key {
                last.insert(key, (*offset, send));
            }
        }
        last
    }

    fn of_key(&self, send: SendRef<'_>) -> impl Iterator<Item = SendRef<'a>> + '_ {
        let key = send.key.and_then(|key| self.by_key.get(&(named(send.partition), key)));
        key.into_iter().flatten().map(|index| self.run.history.sends.at(*index))
    }

    /// Whether compaction may have removed the record of `send` at this offset by a time.
    pub fn may_be_gone(&self, send: SendRef<'_>, offset: Offset, by: Time) -> bool {
        self.cleaned_since(send.partition, offset, send.sent_ns, by).is_some_and(|at| {
            self.may_be_aborted(send)
                || self.may_be_replaced_by_program(send.partition, offset, send.sent_ns)
                || self
                    .of_key(send)
                    .any(|other| Time(other.sent_ns) < at && self.may_follow(other, send.partition, offset))
                || self.deleted(send, offset, by).is_some()
                || self.is_stored_again(send, offset)
        })
    }

    /// Whether the read-back has a later copy of a record. A leader that has forgotten its producer stores a late one.
    fn is_stored_again(&self, send: SendRef<'_>, offset: Offset) -> bool {
        let Some(read) = self.run.read_back.partitions.get(send.partition) else { return false };
        let later = &read.records[read.records.partition_point(|(at, _)| *at <= offset)..];
        later.iter().take(COPY_WITHIN).any(|(_, value)| *value == Value::Of(send.id))
    }

    /// Whether compaction has passed this offset since a record was sent, and a program has written there or behind it.
    /// The program's keys are not known.
    pub(crate) fn may_be_replaced_by_program(&self, partition: &TopicPartition, offset: Offset, sent_ns: u64) -> bool {
        self.run.log_facts.of(partition).of_programs.last().is_some_and(|offsets| offset < offsets.end)
            && self.cleaned_since(partition, offset, sent_ns, Time(self.run.ended_ns)).is_some()
    }

    /// Like [`Self::cleaned_at`], for a record that was sent at `sent_ns`. An earlier compaction has passed another
    /// record at that offset, which an election has lost since, or which was in an earlier topic of the same name.
    fn cleaned_since(&self, partition: &TopicPartition, offset: Offset, sent_ns: u64, by: Time) -> Option<Time> {
        self.cleaned_at(partition, offset, by).filter(|at| Time(sent_ns) <= *at)
    }

    /// The last time up to `by` at which a compaction may have passed this offset.
    pub(crate) fn cleaned_at(&self, partition: &TopicPartition, offset: Offset, by: Time) -> Option<Time> {
        self.run.setup.compacted(partition)?;
        if !self.run.log_facts.are_complete {
            return Some(by);
        }
        let cleanings = &self.run.log_facts.of(&named(partition)).cleanings;
        let (at_ns, end) = cleanings[..cleanings.partition_point(|(at_ns, _)| Time(*at_ns) <= by)].last()?;
        (offset < *end).then_some(Time(*at_ns))
    }

    /// Why this record may have been lost, or a later one of its key or the commit of that, after compaction had
    /// removed this one for it.
    pub(crate) fn lost(&self, send: SendRef<'_>, offset: Offset) -> Option<Reason> {
        let partition = send.partition;
        taken(self.run, partition, offset..=offset, send.sent_ns).or_else(|| {
            let cleaned_at = self.cleaned_since(partition, offset, send.sent_ns, Time(self.run.ended_ns))?;
            let may_replace =
                |other: &SendRef<'_>| Time(other.sent_ns) <= cleaned_at && self.may_follow(*other, partition, offset);
            self.of_key(send).filter(may_replace).find_map(|other| {
                let offsets = match other.outcome {
                    SendOutcome::Ok(at) if at > offset => at..=at,
                    _ => offset..=Offset(i64::MAX),
                };
                let from = *offsets.start();
                // Both records were in the log before the loss.
                let sent_ns = other.sent_ns.max(send.sent_ns);
                taken(self.run, partition, offsets, sent_ns).or_else(|| self.commit_lost(other, partition, from))
            })
        })
    }

    /// Why compaction may have taken a record at `from` or behind it for committed, and later for aborted: a
    /// transaction that has lost its marker is ended by the next one of its producer.
    fn commit_lost(&self, send: SendRef<'_>, partition: &TopicPartition, from: Offset) -> Option<Reason> {
        let index = (*self.transactions.get(send.id as usize)?)?;
        let transactions = &self.run.history.transactions;
        let asked_ns = transactions[index].asked_ns?;
        let is_own = |upset: &Upset| {
            transactions.iter().rposition(|it| it.producer == upset.producer && it.began_ns <= upset.at_ns)
                == Some(index)
        };
        let mut markers = self.run.log_facts.of(partition).lost_markers.iter();
        let (marker, _) = markers.find(|(marker, upset)| from < *marker && is_own(upset))?;
        taken(self.run, partition, *marker..=*marker, asked_ns)?;
        (Time(asked_ns) <= self.cleaned_at(partition, from, Time(self.run.ended_ns))?).then_some(ID_CROSSED)
    }

    /// Whether a record of the final read-back may have been gone from the replica that a consumer read before.
    pub(crate) fn may_be_gone_elsewhere(&self, value: Value, offset: Offset) -> bool {
        self.run.history.send_of(value).is_some_and(|send| self.may_be_gone(send, offset, Time(self.run.ended_ns)))
    }

    /// Why a tombstone at this offset or behind it may have been removed, too, so that nothing is left of the key.
    pub(crate) fn deleted(&self, send: SendRef<'_>, offset: Offset, by: Time) -> Option<ExpiryReason> {
        let kept_ms = self.run.setup.compacted(send.partition)?;
        let at = self.cleaned_since(send.partition, offset, send.sent_ns, by)?;
        let follows = |other: &SendRef<'_>| other.id == send.id || self.may_follow(*other, send.partition, offset);
        let tombstones =
            self.of_key(send).filter(|other| other.is_tombstone && Time(other.sent_ns) <= at).filter(follows);
        tombstones.filter_map(|tombstone| is_due(self.run, None, tombstone.sent_ns..=at.0, at.0, kept_ms)).min()
    }

    /// Whether a record of `other` may lie behind an offset. A producer that is not idempotent may write it again
    /// later.
    fn may_follow(&self, other: SendRef<'_>, partition: &TopicPartition, offset: Offset) -> bool {
        match other.outcome {
            SendOutcome::Failed(_) => false,
            SendOutcome::Ok(at) if !at.is_none() => {
                let load = self.run.history.loads.get(usize::from(other.load));
                other.partition == partition && at > offset || load.is_some_and(|load| !load.idempotent)
            }
            _ => true,
        }
    }

    /// Whether a consumer may have found no record between two others.
    pub(crate) fn may_skip(&self, partition: &TopicPartition, before: Offset, next: Offset, by: Time) -> bool {
        if next <= before || self.cleaned_at(partition, next.plus(-1), by).is_none() {
            return false;
        }
        let between = self.acknowledged.get(partition).map(|known| known.range(before.plus(1)..next));
        between.into_iter().flatten().all(|(offset, index)| {
            let send = self.run.history.sends.at(*index);
            // After a later loss, the offset has another record than the one that the consumer passed.
            let since_ns = send.sent_ns.min(by.0);
            self.may_be_gone(send, *offset, by) || taken(self.run, partition, *offset..=*offset, since_ns).is_some()
        })
    }
}
