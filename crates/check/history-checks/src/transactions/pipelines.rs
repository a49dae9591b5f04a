//! `exactly-once` (C-EOS): a pipeline processes each input record below its group's committed offset in exactly one
//! committed transaction, and no record at or above that offset.
//!
//! A *pipeline* is a consume-transform-produce loop that copies records from one topic to another. `txn-atomic` checks
//! that the copies are visible. If the group's offset expires, the pipeline starts over and copies its records again.

use collections::{SortedMap, SortedSet};
use history::topics::is_first_of_its_name;
use history::{CommitOutcome, GroupAct, Input, Run, Seconds, UpsetBy};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

use super::facts::{Check, Facts, Tallies};
use crate::compaction_model::COMPACTED;
use crate::data_loss::{GROUP_LOST_DATA, disruption_exemption, may_be_lost};
use crate::groups::advances::{GroupProgress, OFFSET_REUSED};
use crate::groups::expiry::{EXPIRED, has_expired};
use crate::groups::steps::facts_of;
use crate::judgement::Violation;
use crate::reason::{Reason, reasons};
use crate::rule::rules;

rules! {
    COPIED_TWICE = "exactly-once/copied-twice", "an exactly-once pipeline wrote two outputs for one input record",
        tags: [ClientHarm, DataLoss], also_in: ["version-1-hole"];
    COPY_WITHOUT_OFFSET = "exactly-once/copy-without-offset",
        "an exactly-once pipeline committed an output without its input offset",
        tags: [ClientHarm, DataLoss, Offsets], also_in: ["version-1-hole"];
    OFFSET_WITHOUT_COPY = "exactly-once/offset-without-copy",
        "an exactly-once pipeline committed an input offset without its output", tags: [ClientHarm, DataLoss, Offsets];
}

reasons! {
    /// Used by `exactly-once`. Covers a duplicate of a record. The topic must have been deleted before the second copy.
    /// For a record of the new topic, the first copy must have begun before the cluster had to recover from its last
    /// fault. Tested by `aborted_offsets_kept_after_deletion`.
    INPUT_TOPIC_RECREATED: ByDesign = "input-topic-recreated",
        "the input topic was recreated, which deleted its committed offsets";
}

/// The input offsets of a partition that may have been copied. Each has the index of the last transaction that
/// certainly committed a copy, or `None` if no commit is certain.
type CopiedOffsets = SortedMap<Offset, Option<usize>>;

/// Checks the pipeline of each group that commits its offsets in transactions.
pub(crate) fn check_pipelines(facts: &Facts<'_>, tallies: &mut Tallies) {
    let history = &facts.run.history;
    let groups = history.transactions.iter().filter_map(|transaction| history.group_of(transaction.load));
    for group in SortedSet::from_iter(groups.map(|group| group.name.as_str())) {
        let pipeline = Pipeline {
            facts,
            group,
            last_commit_ns: collect_last_commit_times(facts.run),
            disrupted_by_delayed_request: find_disrupted_by_delayed_request(facts, group),
        };
        let copied = pipeline.check_copies(tallies);
        for (index, copied) in &copied {
            pipeline.check_final_offset(*index as usize, copied, tallies);
        }
    }
}

/// For each partition, when the last successful commit of its offset was sent. Commits no longer include a topic once
/// it is deleted.
fn collect_last_commit_times(run: &Run<'_>) -> Vec<u64> {
    let mut times = vec![0; run.history.partitions.len()];
    for step in &run.history.groups {
        if let GroupAct::Committed { offsets, sent_ns, outcome: CommitOutcome::Done } = &step.what {
            for (partition, _) in offsets {
                times[*partition as usize] = *sent_ns;
            }
        }
    }
    times
}

/// The indexes of a group's transactions that sent a delayed request, or that such a request reached.
fn find_disrupted_by_delayed_request(facts: &Facts<'_>, group: &str) -> Vec<usize> {
    let history = &facts.run.history;
    let mut disrupted = Vec::new();
    for (index, transaction) in history.transactions.iter().enumerate() {
        let is_of_group = history.group_of(transaction.load).is_some_and(|it| it.name == group);
        if is_of_group && facts.disruptions[index] == Some(UpsetBy::LateRequest) {
            disrupted.push(index);
        }
    }
    disrupted
}

/// The transactions of one consumer group.
struct Pipeline<'a> {
    facts: &'a Facts<'a>,
    group: &'a str,
    /// See [`collect_last_commit_times`].
    last_commit_ns: Vec<u64>,
    /// See [`find_disrupted_by_delayed_request`].
    disrupted_by_delayed_request: Vec<usize>,
}

impl Pipeline<'_> {
    /// Checks that no input record was copied by two committed transactions. Returns the copied offsets of each
    /// partition.
    fn check_copies(&self, tallies: &mut Tallies) -> SortedMap<u32, CopiedOffsets> {
        let facts = self.facts;
        let history = &facts.run.history;
        let mut copied: SortedMap<u32, CopiedOffsets> = SortedMap::new();
        for (index, transaction) in history.transactions.iter().enumerate() {
            if history.group_of(transaction.load).is_none_or(|it| it.name != self.group) {
                continue;
            }
            for input in &transaction.inputs {
                let of_partition = copied.entry(input.partition).or_default();
                match facts.is_committed(index) {
                    Some(false) if facts.disruptions[index].is_none() => {}
                    Some(false) | None => drop(of_partition.entry(input.offset).or_default()),
                    Some(true) => match of_partition.insert(input.offset, Some(index)).flatten() {
                        Some(first) => self.report_second_copy(input, first, index, tallies),
                        None => tallies.of(Check::ExactlyOnce).checked += 1,
                    },
                }
            }
        }
        copied
    }

    /// When the input record was sent that the transaction at `transaction_index` copied from this partition and
    /// offset.
    fn input_sent_ns(&self, transaction_index: usize, (partition, offset): (&TopicPartition, Offset)) -> u64 {
        let history = &self.facts.run.history;
        let mut inputs = history.transactions[transaction_index].inputs.iter();
        let input = inputs.find(|it| it.offset == offset && history.partitions[it.partition as usize] == *partition);
        input.map_or(0, |input| history.sent_ns(input.value))
    }

    /// The exemption if the input offset that a transaction committed may have been gone by the time `until`. `sent_ns`
    /// is the send time of the oldest record that was copied from this partition and offset.
    fn lost_commit_exemption(
        &self,
        (partition, offset): (&TopicPartition, Offset),
        sent_ns: u64,
        transaction_index: usize,
        until: Time,
    ) -> Option<Reason> {
        let run = self.facts.run;
        let transaction = &run.history.transactions[transaction_index];
        if has_expired(run, self.group, partition, &(Time(transaction.began_ns)..=until)) {
            return Some(EXPIRED);
        }
        if may_be_lost(run, partition, offset, sent_ns) {
            return Some(OFFSET_REUSED);
        }

        // A coordinator whose log lost the group's records also fails to fence the members that it has forgotten.
        let ended_ns = transaction.committed_ns.unwrap_or(until.0);
        let mut rollbacks = facts_of(run, self.group).rollbacks.iter();
        rollbacks.any(|rollback| rollback.took(transaction.began_ns, ended_ns)).then_some(GROUP_LOST_DATA)
    }

    /// Finds the transaction to blame when the input offset that the transaction `copier` committed was gone by the
    /// time `until`. Usually that is `copier` itself. But `transaction.version` 1 allows this sequence:
    ///
    /// 1. The TxnOffsetCommit of an earlier transaction, which has a lower offset, is delayed.
    /// 2. `copier` commits its offset.
    /// 3. The delayed request joins a later transaction of the same producer epoch, whose commit rewinds the group.
    ///    That later transaction is returned.
    fn find_responsible_transaction(&self, (partition, offset): (usize, Offset), copier: usize, until: Time) -> usize {
        let transactions = &self.facts.run.history.transactions;
        let copied_ns = transactions[copier].began_ns;
        let disrupted = self.disrupted_by_delayed_request.iter().map(|index| &transactions[*index]);
        for earlier in disrupted.filter(|it| it.began_ns < copied_ns) {
            let inputs = earlier.inputs.iter().filter(|input| input.partition as usize == partition);
            if inputs.map(|input| input.offset).max().is_none_or(|last| last >= offset) {
                continue;
            }
            for &index in &self.disrupted_by_delayed_request {
                let later = &transactions[index];
                if later.producer == earlier.producer && copied_ns < later.began_ns && Time(later.began_ns) < until {
                    return index;
                }
            }
        }
        copier
    }

    /// Counts an input record that the transactions at the indexes `first` and `second` both copied and committed.
    fn report_second_copy(&self, input: &Input, first: usize, second: usize, tallies: &mut Tallies) {
        let history = &self.facts.run.history;
        let index = input.partition as usize;
        let position = (&history.partitions[index], input.offset);
        let second_transaction = &history.transactions[second];

        // Committed offsets are deleted with their topic. The coordinator may do that only after the topic was
        // recreated and the group has committed offsets for the new topic.
        let recovered_ns = self.facts.run.recovery.map_or(u64::MAX, |it| it.healed_ns.saturating_add(it.bound_ns));
        let is_deleted = history.gone[index] && self.last_commit_ns[index] < second_transaction.began_ns
            || !is_first_of_its_name(&position.0.topic) && history.transactions[first].began_ns <= recovered_ns;
        let sent_ns = self.input_sent_ns(first, position).min(history.sent_ns(input.value));
        let exemption = self.lost_commit_exemption(position, sent_ns, first, Time(second_transaction.began_ns));
        if let Some(reason) = exemption.or(is_deleted.then_some(INPUT_TOPIC_RECREATED)) {
            return tallies.of(Check::ExactlyOnce).exempt(1, reason);
        }

        let violation = Violation::of(COPIED_TWICE)
            .about_times([second_transaction.began_ns])
            .with_place("record", position)
            .with("again", format!("by {} at {}", second_transaction.id, Seconds(second_transaction.began_ns)));
        let responsible = if self.facts.disruptions[second].is_some() {
            second
        } else {
            self.find_responsible_transaction((index, input.offset), first, Time(second_transaction.began_ns))
        };
        self.facts.record_violation(tallies, Check::ExactlyOnce, responsible, violation);
    }

    /// Compares the copied offsets with the group's committed offset at the end of the run. Deleted and recreated
    /// topics are skipped, because the committed offset may belong to either incarnation.
    fn check_final_offset(&self, index: usize, copied: &CopiedOffsets, tallies: &mut Tallies) {
        let facts = self.facts;
        let run = facts.run;
        let partition = &run.history.partitions[index];
        if run.history.gone[index] || !is_first_of_its_name(&partition.topic) {
            return;
        }
        let Some(group) = run.groups.iter().find(|state| state.name == self.group) else { return };
        let Some(offsets) = &group.offsets else { return };
        let final_offset = offsets.get(partition).map_or(Offset::ZERO, |(offset, _)| *offset);
        let group_text = format!("{} is at offset {final_offset}", self.group);

        // No record at or above the committed offset may have been copied.
        for (offset, copier) in copied.range(final_offset..).filter_map(|(offset, copier)| Some((*offset, (*copier)?)))
        {
            let sent_ns = self.input_sent_ns(copier, (partition, offset));
            if let Some(reason) = self.lost_commit_exemption((partition, offset), sent_ns, copier, Time::NEVER) {
                tallies.of(Check::ExactlyOnce).exempt(1, reason);
            } else {
                let violation = Violation::of(COPY_WITHOUT_OFFSET).with_place("record", (partition, offset));
                let responsible = self.find_responsible_transaction((index, offset), copier, Time::NEVER);
                facts.record_violation(
                    tallies,
                    Check::ExactlyOnce,
                    responsible,
                    violation.about_group(self.group).with("group", &group_text).about_offsets([final_offset]),
                );
            }
        }

        // Every record below the committed offset must have been copied.
        let final_logs =
            if run.setup.is_transacted(partition) { &run.read_back.committed } else { &run.read_back.partitions };
        let group_progress = GroupProgress::new(run, self.group, index as u32);
        let records = final_logs.get(partition).into_iter().flat_map(|log| &log.records);
        for (offset, value) in records.filter(|(offset, _)| *offset < final_offset && !copied.contains_key(offset)) {
            let exemption =
                (facts.compaction_model.may_be_compacted_on_any_replica(*value, *offset).then_some(COMPACTED))
                    .or_else(|| group_progress.loss_exemption(*offset))
                    .or_else(|| facts.disruptions[facts.transaction_of(*value)?.0].map(disruption_exemption))
                    .or_else(|| group_progress.deletion_exemption(*offset, *value));
            tallies.of(Check::ExactlyOnce).count_violation(exemption, || {
                Violation::of(OFFSET_WITHOUT_COPY)
                    .with_place("record", (partition, *offset))
                    .about_group(self.group)
                    .with("group", &group_text)
                    .about_offsets([final_offset])
            });
        }
    }
}
