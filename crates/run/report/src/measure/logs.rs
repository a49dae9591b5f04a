//! What was removed from the partition logs during a run, which explains why a consumer never got a record.

use std::cell::LazyCell;
use std::ops::Range;

use collections::{SortedMap, SortedSet};
use history::topics::is_first_of_its_name;
use history::{History, LossyElection, PartitionRead, ReadBack, Run, SendOutcome, SendRef};
use history_checks::record_outcome::{RecordOutcome, RecordOutcomes};
use protocol::{Offset, TopicPartition};

const NO_PARTITION: u32 = u32::MAX;

/// The increases of an offset over time, as (time in ns, new offset).
#[derive(Clone, Debug, Default)]
pub(crate) struct OffsetHistory(Vec<(u64, Offset)>);

impl OffsetHistory {
    /// Records the offset if it is a new maximum. Calls must come in order of time.
    pub(crate) fn raise(&mut self, at_ns: u64, to: Offset) {
        if to > self.highest() {
            self.0.push((at_ns, to));
        }
    }

    pub(crate) fn highest(&self) -> Offset {
        self.0.last().map_or(Offset(0), |(_, offset)| *offset)
    }

    /// When the tracked offset first exceeded `offset`.
    pub(crate) fn passed(&self, offset: Offset) -> Option<u64> {
        self.0.get(self.0.partition_point(|(_, reached)| *reached <= offset)).map(|(at_ns, _)| *at_ns)
    }
}

/// Acknowledged batches that a later leader did not have. Maps (time of the acknowledgement, base offset) to (last
/// offset, time of the loss).
#[derive(Clone, Debug, Default)]
pub(crate) struct LostBatches(SortedMap<(u64, Offset), (Offset, u64)>);

impl LostBatches {
    pub(crate) fn add(&mut self, acked_ns: u64, base: Offset, last: Offset, lost_ns: u64) {
        self.0.insert((acked_ns, base), (last, lost_ns));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// When the batch of this send was lost, if it was. The batch is recognized by containing `offset` and by being
    /// acknowledged while the send waited for its response.
    pub(crate) fn lost_ns(&self, send: SendRef<'_>, offset: Offset) -> Option<u64> {
        let later = self.0.range((send.sent_ns, Offset::NONE)..);
        let mut meanwhile = later.take_while(|((acked_ns, _), _)| *acked_ns <= send.done_ns);
        meanwhile.find_map(|((_, base), (last, lost_ns))| (*base..=*last).contains(&offset).then_some(*lost_ns))
    }
}

/// What was removed from the log of one partition.
#[derive(Clone, Debug, Default)]
pub(crate) struct Removed {
    /// The log start offset of the partition's leaders.
    pub start: OffsetHistory,
    /// The offset up to which some replica has compacted the log.
    pub compacted: OffsetHistory,
    /// Offsets that a replica truncated or lost, and that may have been assigned to other records afterwards.
    pub truncated: Vec<Range<Offset>>,
    pub lost: LostBatches,
    /// The highest high watermark of a replica.
    pub high_watermark: i64,
    /// When the partition's topic was deleted.
    pub deleted_ns: Option<u64>,
    /// Whether the topic was recreated, so that consumers may have kept offsets of the earlier topic of the same name.
    pub is_successor: bool,
}

impl Removed {
    /// Whether a leader's log start passed a record after it was sent, and before any election lost it.
    fn has_start_passed(&self, send: SendRef<'_>, offset: Offset) -> bool {
        let lost_ns = self.lost.lost_ns(send, offset).unwrap_or(u64::MAX);
        self.start.passed(offset).is_some_and(|passed_ns| (send.sent_ns..=lost_ns).contains(&passed_ns))
    }

    /// Whether a replica had compacted the log beyond this offset by then.
    pub(crate) fn has_compacted(&self, offset: Offset, at_ns: u64) -> bool {
        self.compacted.passed(offset).is_some_and(|cleaned| cleaned <= at_ns)
    }
}

/// The logs of all partitions of a history. A recreated topic is kept apart from the earlier topic of the same name.
#[derive(Clone, Debug)]
pub struct Logs {
    /// For each send, the index of its partition in [`History::partitions`], or [`NO_PARTITION`].
    partitions_of_sends: Vec<u32>,
    /// For each send, its offset in the final read-back, or [`Offset::NONE`].
    final_offsets: Vec<Offset>,
    /// For each partition, the log start offset of the final read-back.
    final_starts: Vec<Offset>,
    /// For each partition, what was removed from its log.
    pub(crate) removed: Vec<Removed>,
    /// The sends that were lost before the final log start passed their offsets, or before their topic was deleted.
    lost_before_removal: SortedSet<u64>,
    /// The sends that compaction has removed from the final logs. One without an offset may have been lost instead.
    compacted_away: SortedSet<u64>,
    /// For each internal topic, the number of committed records that elections have lost, such as offset commits.
    pub(crate) lost_internal: SortedMap<String, u64>,
    /// The partitions that had not recovered at the end. Their leaders may hold records above the high watermark.
    pub(crate) stuck: SortedSet<TopicPartition>,
    /// When the end of the run made consumers drop their work. What they read from then on was not processed.
    pub work_stopped_ns: Option<u64>,
}

impl Logs {
    /// Creates logs without any known removals. The history must use the checks' topic names, which distinguish the
    /// incarnations of a recreated topic.
    pub fn of(history: &History, back: &ReadBack) -> Self {
        let indexes: SortedMap<_, u32> = history.partitions.iter().zip(0..).collect();
        let final_reads: Vec<Option<&PartitionRead>> =
            history.partitions.iter().map(|it| back.committed.get(it).or(back.partitions.get(it))).collect();
        let mut final_offsets = vec![Offset::NONE; history.sends.len()];
        for (offset, value) in final_reads.iter().flatten().flat_map(|read| &read.records) {
            if let Some(send) = history.index_of(*value) {
                final_offsets[send] = *offset;
            }
        }
        let partition_of = |send: SendRef<'_>| indexes.get(send.partition).copied().unwrap_or(NO_PARTITION);
        let empty_log =
            |it: &TopicPartition| Removed { is_successor: !is_first_of_its_name(&it.topic), ..Removed::default() };
        Self {
            partitions_of_sends: history.sends.iter().map(partition_of).collect(),
            final_offsets,
            lost_before_removal: SortedSet::new(),
            compacted_away: SortedSet::new(),
            lost_internal: SortedMap::new(),
            stuck: SortedSet::new(),
            final_starts: final_reads.iter().map(|read| read.map_or(Offset(0), |read| read.start)).collect(),
            removed: history.partitions.iter().map(empty_log).collect(),
            work_stopped_ns: None,
        }
    }

    /// Adds what clients can observe of the log with this index: its log start offsets over time, and when its topic
    /// was deleted. Clients cannot see when compaction runs, so a compacted log counts as always fully compacted.
    pub fn add_seen(&mut self, index: usize, starts: &[(u64, Offset)], is_compacted: bool, deleted_ns: Option<u64>) {
        let log = &mut self.removed[index];
        for (at_ns, start) in starts {
            log.start.raise(*at_ns, *start);
        }
        log.compacted.raise(0, Offset(if is_compacted { i64::MAX } else { 0 }));
        log.deleted_ns = deleted_ns;
    }

    /// Adds the times at which clients saw a new leader epoch, for each partition. A record that is missing at the end
    /// counts as lost in the nearest election, even an earlier one, since a former leader may keep acknowledging.
    pub fn add_elections(&mut self, history: &History, elections: &[Vec<u64>]) {
        for (id, send) in history.sends.iter().enumerate() {
            if let (SendOutcome::Ok(offset), Some(partition)) = (send.outcome, self.partition_of(id))
                && self.is_missing(id, partition, offset)
                && let Some(at_ns) = elections[partition as usize].iter().min_by_key(|at| at.abs_diff(send.done_ns))
            {
                self.removed[partition as usize].lost.add(send.done_ns, offset, offset, *at_ns);
            }
        }
    }

    /// Finds out why acknowledged records are missing at the end. Call this after all other information was added.
    pub fn explain_missing_records(&mut self, run: &Run<'_>) {
        let outcomes = LazyCell::new(|| RecordOutcomes::new(run));
        self.count_lost_internal(run);
        self.find_lost_before_removal(run, &outcomes);
        if !run.setup.compacted.is_empty() {
            self.find_compacted_away(run, &outcomes);
        }
    }

    fn count_lost_internal(&mut self, run: &Run<'_>) {
        for (partition, facts) in run.log_facts.partitions.iter().filter(|(it, _)| it.topic.starts_with("__")) {
            for LossyElection { offsets, .. } in facts.elections.iter().filter(|it| !it.offsets.is_empty()) {
                *self.lost_internal.entry(partition.topic.to_string()).or_default() +=
                    offsets.end.0.abs_diff(offsets.start.0);
            }
        }
    }

    /// Finds the records that were lost although the final read-back does not cover their offsets: a broker deleted
    /// them too early, or an election had lost them before their segment or their topic was deleted.
    fn find_lost_before_removal<'a>(
        &mut self,
        run: &Run<'_>,
        outcomes: &LazyCell<RecordOutcomes<'a>, impl FnOnce() -> RecordOutcomes<'a>>,
    ) {
        for (id, send) in run.history.sends.iter().enumerate() {
            let (SendOutcome::Ok(offset), Some(partition)) = (send.outcome, self.partition_of(id)) else { continue };
            let log = &self.removed[partition as usize];
            // Without observed elections, every record of a deleted topic would look as if one had lost it.
            let is_topic_deleted = log.deleted_ns.is_some() && run.log_facts.are_complete;
            if offset.is_none() || offset >= self.final_starts[partition as usize] && !is_topic_deleted {
                continue;
            }

            let is_lost = match outcomes.of(send, offset) {
                RecordOutcome::Stored => false,
                RecordOutcome::DeletedEarly(_) | RecordOutcome::Lost(_) => true,
                RecordOutcome::Exempted(_) => {
                    log.lost.lost_ns(send, offset).is_some() && !log.has_start_passed(send, offset)
                }
            };
            if is_lost {
                self.lost_before_removal.insert(send.id);
            }
        }
    }

    /// Finds the records that are missing from the final logs only because of compaction.
    fn find_compacted_away(&mut self, run: &Run<'_>, outcomes: &RecordOutcomes<'_>) {
        let mut newest_by_key = SortedMap::new();
        for (partition, read) in &run.read_back.partitions {
            if run.setup.compacted(partition).is_none() {
                continue;
            }
            for (offset, value) in &read.records {
                if let Some(key) = run.history.send_of(*value).and_then(|send| send.key) {
                    newest_by_key.insert((partition, key), *offset);
                }
            }
        }

        for send in run.history.sends.iter().filter(|send| run.setup.compacted(send.partition).is_some()) {
            let SendOutcome::Ok(offset) = send.outcome else { continue };
            let Some(read) = run.read_back.partitions.get(send.partition) else { continue };
            let newest_of_key = send.key.and_then(|key| newest_by_key.get(&(send.partition, key))).copied();
            // A record with acks=0 may have had any offset.
            let is_in_gap = offset.is_none() || read.lacks(offset);
            if is_in_gap && outcomes.compaction_model.is_replaced(send, offset.max(Offset::ZERO), newest_of_key) {
                self.compacted_away.insert(send.id);
            }
        }
    }

    pub(crate) fn is_compacted_away(&self, send: SendRef<'_>) -> bool {
        self.compacted_away.contains(&send.id)
    }

    pub(crate) fn was_lost_before_removal(&self, send: SendRef<'_>) -> bool {
        self.lost_before_removal.contains(&send.id)
    }

    /// Whether retention or DeleteRecords has removed a record. `final_start` is the final log start offset, which an
    /// unclean election may have moved back.
    pub(crate) fn is_deleted(&self, send: SendRef<'_>, offset: Offset, final_start: Offset) -> bool {
        if offset < final_start {
            return !self.was_lost_before_removal(send);
        }
        let Some(partition) = self.partition_of(send.id as usize) else { return false };
        self.removed[partition as usize].has_start_passed(send, offset)
    }

    /// The index of a send's partition.
    pub(crate) fn partition_of(&self, send: usize) -> Option<u32> {
        self.partitions_of_sends.get(send).copied().filter(|partition| *partition != NO_PARTITION)
    }

    /// The number of sends to each partition.
    pub(crate) fn sends_by_partition(&self) -> Vec<usize> {
        let mut sends = vec![0; self.removed.len()];
        for partition in self.partitions_of_sends.iter().filter(|partition| **partition != NO_PARTITION) {
            sends[*partition as usize] += 1;
        }
        sends
    }

    /// The offset at which the final read-back found a record.
    pub(crate) fn final_offset(&self, send: usize) -> Option<Offset> {
        Some(self.final_offsets[send]).filter(|offset| *offset != Offset::NONE)
    }

    /// The offset of each send, from its response or from where it was read. A record with acks=0 that was never read
    /// gets the next unused offset among those that were removed from its log, as long as there is one.
    pub(crate) fn offsets(&self, history: &History) -> Vec<Option<Offset>> {
        let known = history.sends.iter().enumerate().map(|(id, send)| match send.outcome {
            SendOutcome::Ok(Offset::NONE) => self.final_offset(id),
            SendOutcome::Ok(offset) => Some(offset),
            _ => None,
        });
        let mut offsets: Vec<Option<Offset>> = known.collect();
        for read in history.processed() {
            if let Some(send) = history.index_of(read.value) {
                offsets[send].get_or_insert(read.offset);
            }
        }

        // Find the records with acks=0 that were never read.
        let is_unseen =
            |id: &usize| offsets[*id].is_none() && matches!(history.sends.at(*id).outcome, SendOutcome::Ok(_));
        let unseen: Vec<usize> = (0..offsets.len()).filter(is_unseen).collect();
        if unseen.is_empty() {
            return offsets;
        }

        // Assign them, in order, the removed offsets that no known record had.
        let taken: SortedSet<(u32, Offset)> =
            offsets.iter().enumerate().filter_map(|(id, offset)| self.partition_of(id).zip(*offset)).collect();
        let mut next = vec![Offset(0); self.removed.len()];
        for id in unseen {
            let Some(partition) = self.partition_of(id) else { continue };
            let log = &self.removed[partition as usize];
            let deleted_below = Offset(if log.deleted_ns.is_some() { log.high_watermark } else { 0 });
            let removed_below = log.start.highest().max(self.final_starts[partition as usize]).max(deleted_below);
            let was_removed_before_send =
                |offset: Offset| log.start.passed(offset).is_some_and(|at| at < history.sends.at(id).sent_ns);
            let mut free = next[partition as usize];
            while taken.contains(&(partition, free)) || was_removed_before_send(free) {
                free = free.plus(1);
            }
            if free < removed_below {
                offsets[id] = Some(free);
                free = free.plus(1);
            }
            next[partition as usize] = free;
        }
        offsets
    }

    /// Whether the final read-back began before a record's offset and did not find the record.
    pub(crate) fn is_missing(&self, send: usize, partition: u32, offset: Offset) -> bool {
        self.final_offset(send).is_none() && offset >= self.final_starts[partition as usize]
    }
}
