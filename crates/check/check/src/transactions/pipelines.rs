//! C-EOS: a pipeline copies each record below its group's offset in exactly one committed transaction, and none beyond
//! it. C-TXN-ATOM checks whether the copies are visible. A group whose offset has expired begins again, and copies its
//! records once more.

use collections::{SortedMap, SortedSet};
use history::topics::is_first_of_its_name;
use history::{CommitOutcome, GroupAct, Input, Run, Seconds, UpsetBy};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

use super::facts::{Check, Facts, Tallies};
use crate::groups::advances::{Advances, REPLACED};
use crate::groups::expiry::{EXPIRED, has_expired};
use crate::groups::steps::facts_of;
use crate::judgement::Violation;
use crate::keyed::COMPACTED;
use crate::lost::{GROUP_CROSSED, legally_lost, upset_reason};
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
    /// Tested by `aborted_offsets_kept_after_deletion`.
    INPUT_TOPIC_RECREATED: ByDesign = "input-topic-recreated",
        "the input topic was recreated, which deleted its committed offsets";
}

/// The offsets of a partition that may have been copied, each with the last transaction that certainly did so.
type Copied = SortedMap<Offset, Option<usize>>;

pub fn judge(facts: &Facts<'_>, tallies: &mut Tallies) {
    let history = &facts.run.history;
    let groups = history.transactions.iter().filter_map(|transaction| history.group_of(transaction.load));
    for group in SortedSet::from_iter(groups.map(|group| group.name.as_str())) {
        let pipeline = Pipeline { facts, group, named_until: named_until(facts.run), late: reached_late(facts, group) };
        let copied = pipeline.copies(tallies);
        for (index, copied) in &copied {
            pipeline.check_end(*index as usize, copied, tallies);
        }
    }
}

/// By partition: when the last commit was sent that names it. Commits do not name a topic once it is deleted.
fn named_until(run: &Run<'_>) -> Vec<u64> {
    let mut until = vec![0; run.history.partitions.len()];
    for step in &run.history.groups {
        if let GroupAct::Committed { offsets, sent_ns, outcome: CommitOutcome::Done } = &step.what {
            for (partition, _) in offsets {
                until[*partition as usize] = *sent_ns;
            }
        }
    }
    until
}

/// The transactions of a group that a delayed request has left or joined.
fn reached_late(facts: &Facts<'_>, group: &str) -> Vec<usize> {
    let history = &facts.run.history;
    let mut late = Vec::new();
    for (index, transaction) in history.transactions.iter().enumerate() {
        let is_of_group = history.group_of(transaction.load).is_some_and(|it| it.name == group);
        if is_of_group && facts.upsets[index] == Some(UpsetBy::LateRequest) {
            late.push(index);
        }
    }
    late
}

struct Pipeline<'a> {
    facts: &'a Facts<'a>,
    group: &'a str,
    named_until: Vec<u64>,
    /// See [`reached_late`].
    late: Vec<usize>,
}

impl Pipeline<'_> {
    /// Checks each copy by those before it. Returns what was copied, by partition.
    fn copies(&self, tallies: &mut Tallies) -> SortedMap<u32, Copied> {
        let facts = self.facts;
        let history = &facts.run.history;
        let mut copied: SortedMap<u32, Copied> = SortedMap::new();
        for (index, transaction) in history.transactions.iter().enumerate() {
            if history.group_of(transaction.load).is_none_or(|it| it.name != self.group) {
                continue;
            }
            for input in &transaction.inputs {
                let of_partition = copied.entry(input.partition).or_default();
                match facts.is_committed(index) {
                    Some(false) if facts.upsets[index].is_none() => {}
                    Some(false) | None => drop(of_partition.entry(input.offset).or_default()),
                    Some(true) => match of_partition.insert(input.offset, Some(index)).flatten() {
                        Some(first) => self.copied_twice(input, first, index, tallies),
                        None => tallies.of(Check::Once).judged += 1,
                    },
                }
            }
        }
        copied
    }

    /// When the record was sent that a transaction has copied from this place.
    fn input_sent_ns(&self, by: usize, (partition, offset): (&TopicPartition, Offset)) -> u64 {
        let history = &self.facts.run.history;
        let mut inputs = history.transactions[by].inputs.iter();
        let input = inputs.find(|it| it.offset == offset && history.partitions[it.partition as usize] == *partition);
        input.map_or(0, |input| history.sent_ns(input.value))
    }

    /// Why the offset behind a record may have been gone by `until`, although a transaction committed it. `sent_ns` is
    /// when the oldest record was sent that has been copied from this place.
    fn exemption(&self, place: (&TopicPartition, Offset), sent_ns: u64, by: usize, until: Time) -> Option<Reason> {
        let run = self.facts.run;
        let by = &run.history.transactions[by];
        let name = self.group;
        // A coordinator that went back does not fence the members that it has forgotten.
        let mut rollbacks = facts_of(run, name).rollbacks.iter();
        (has_expired(run, name, place.0, &(Time(by.began_ns)..=until)).then_some(EXPIRED))
            .or_else(|| legally_lost(run, place.0, place.1, sent_ns).then_some(REPLACED))
            .or_else(|| {
                rollbacks.any(|it| it.took(by.began_ns, by.committed_ns.unwrap_or(until.0))).then_some(GROUP_CROSSED)
            })
    }

    /// The transaction that answers for an offset which `by` committed, and which was gone by `until`. In version 1 of
    /// the protocol, the delayed TxnOffsetCommit of an earlier transaction can join a later one, and rewind the group.
    fn responsible(&self, (partition, offset): (usize, Offset), by: usize, until: Time) -> usize {
        let transactions = &self.facts.run.history.transactions;
        let copied_ns = transactions[by].began_ns;
        for earlier in self.late.iter().map(|index| &transactions[*index]).filter(|it| it.began_ns < copied_ns) {
            let inputs = earlier.inputs.iter().filter(|input| input.partition as usize == partition);
            if inputs.map(|input| input.offset).max().is_none_or(|last| last >= offset) {
                continue;
            }
            for &index in &self.late {
                let later = &transactions[index];
                if later.producer == earlier.producer && copied_ns < later.began_ns && Time(later.began_ns) < until {
                    return index;
                }
            }
        }
        by
    }

    fn copied_twice(&self, input: &Input, first: usize, second: usize, tallies: &mut Tallies) {
        let history = &self.facts.run.history;
        let index = input.partition as usize;
        let place = (&history.partitions[index], input.offset);
        let again = &history.transactions[second];
        // Offsets are deleted with their topic, and a coordinator may do that after the next topic has begun.
        let is_deleted =
            history.gone[index] && self.named_until[index] < again.began_ns || !is_first_of_its_name(&place.0.topic);
        let sent_ns = self.input_sent_ns(first, place).min(history.sent_ns(input.value));
        let exemption = self.exemption(place, sent_ns, first, Time(again.began_ns));
        if let Some(why) = exemption.or(is_deleted.then_some(INPUT_TOPIC_RECREATED)) {
            return tallies.of(Check::Once).exempt(1, why);
        }
        let violation = Violation::of(COPIED_TWICE)
            .about_times([again.began_ns])
            .with_place("record", place)
            .with("again", format!("by {} at {}", again.id, Seconds(again.began_ns)));
        let by = if self.facts.upsets[second].is_some() {
            second
        } else {
            self.responsible((index, input.offset), first, Time(again.began_ns))
        };
        self.facts.record_violation(tallies, Check::Once, by, violation);
    }

    /// Compares the copies with the group's offset in the end. That of a name which several topics had may be of any.
    fn check_end(&self, index: usize, copied: &Copied, tallies: &mut Tallies) {
        let facts = self.facts;
        let run = facts.run;
        let partition = &run.history.partitions[index];
        if run.history.gone[index] || !is_first_of_its_name(&partition.topic) {
            return;
        }
        let Some(group) = run.groups.iter().find(|end| end.name == self.group) else { return };
        let Some(offsets) = &group.offsets else { return };
        let end = offsets.get(partition).map_or(Offset::ZERO, |(offset, _)| *offset);
        let place = format!("{} is at offset {end}", self.group);
        for (offset, by) in copied.range(end..).filter_map(|(offset, by)| Some((*offset, (*by)?))) {
            let sent_ns = self.input_sent_ns(by, (partition, offset));
            if let Some(why) = self.exemption((partition, offset), sent_ns, by, Time::NEVER) {
                tallies.of(Check::Once).exempt(1, why);
            } else {
                let violation = Violation::of(COPY_WITHOUT_OFFSET).with_place("record", (partition, offset));
                let by = self.responsible((index, offset), by, Time::NEVER);
                facts.record_violation(tallies, Check::Once, by, violation.with("group", &place).about_offsets([end]));
            }
        }
        let views =
            if run.setup.is_transacted(partition) { &run.read_back.committed } else { &run.read_back.partitions };
        let advances = Advances::new(run, self.group, index as u32);
        let records = views.get(partition).into_iter().flat_map(|view| &view.records);
        for (offset, value) in records.filter(|(offset, _)| *offset < end && !copied.contains_key(offset)) {
            let exemption = (facts.keyed.may_be_gone_elsewhere(*value, *offset).then_some(COMPACTED))
                .or_else(|| advances.replaced(*offset))
                .or_else(|| facts.upsets[facts.writer(*value)?.0].map(upset_reason))
                .or_else(|| advances.deleted_first(*offset, *value));
            tallies.of(Check::Once).count_violation(exemption, || {
                Violation::of(OFFSET_WITHOUT_COPY)
                    .with_place("record", (partition, *offset))
                    .with("group", &place)
                    .about_offsets([end])
            });
        }
    }
}
