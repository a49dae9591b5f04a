//! C-GRP-LOSS: a group reads every record at least once, and commits no offset beyond the end of a log.

use collections::{SortedMap, StableSort};
use history::topics::{is_first_of_its_name, named};
use history::{GroupStep, Run, Seconds, SendOutcome};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

use crate::fate::TOPIC_DELETED;
use crate::groups::advances::{Advances, Position, commits};
use crate::groups::steps::{NO_GROUP, by_group};
use crate::judgement::{Judgement, Violation};
use crate::keyed::{COMPACTED, Keyed};
use crate::lost::upset_reason;
use crate::reason::reasons;
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    PASSED_OVER = "at-least-once/passed-over", "a consumer group skipped a record", tags: [ClientHarm, DataLoss, Group];
    COMMIT_BEYOND_END = "at-least-once/commit-beyond-end",
        "a group committed an offset beyond the log end offset", tags: [Group, Offsets];
}

reasons! {
    /// Used by `at-least-once`. Covers an unread record of a topic that was recreated. The record must be below the
    /// group's first read in the new topic, or below its position in the previous topic. The run must have shown those
    /// reads. Tested by `offsets_ahead_after_deletion`.
    OFFSET_FROM_EARLIER_TOPIC: ByDesign = "offset-from-earlier-topic",
        "the topic was recreated, and the group resumed at its offset from the old topic";
}

/// What a group has done in a partition.
struct Progress {
    /// The offsets that its members got, in order.
    read: Vec<Offset>,
    /// How far it says it is.
    end: Offset,
}

fn progress(run: &Run<'_>, steps: &[&GroupStep], is_of_group: impl Fn(u16) -> bool) -> SortedMap<u32, Progress> {
    let mut all: SortedMap<u32, Progress> = SortedMap::new();
    let committed = commits(steps).map(|it| (it.partition, None, it.offset));
    let read = run.history.reads.of_loads(&is_of_group).map(|(_, read)| read);
    for (partition, offset, end) in committed.chain(read.map(|it| (it.partition, Some(it.offset), it.offset.plus(1)))) {
        let progress = all.entry(partition).or_insert(Progress { read: Vec::new(), end });
        progress.read.extend(offset);
        progress.end = progress.end.max(end);
    }
    for progress in all.values_mut() {
        progress.read.stable_sort();
    }
    all
}

/// In a topic that was created again, members go on at the offsets that they had in a former topic of its name, as
/// Kafka's do. Returns the offset below which they may have passed over records so.
fn inherited(run: &Run<'_>, all: &SortedMap<u32, Progress>, partition: &TopicPartition, own: &Progress) -> Offset {
    if is_first_of_its_name(&partition.topic) {
        return Offset::ZERO;
    }
    let former = all.iter().filter(|(index, _)| {
        let other = &run.history.partitions[**index as usize];
        other != partition && named(other) == named(partition)
    });
    // A position may be behind the last record that was read, and then only the first read shows it.
    former.map(|(_, progress)| progress.end).chain(own.read.first().copied()).max().unwrap_or(Offset::ZERO)
}

/// How many acknowledged records of deleted topics the group has passed over. Their logs cannot be asked for.
fn unread_of_deleted(run: &Run<'_>, all: &SortedMap<u32, Progress>) -> usize {
    let history = &run.history;
    let mut deleted = SortedMap::new();
    for (index, progress) in all.iter().filter(|(index, _)| history.gone[**index as usize]) {
        deleted.insert(&history.partitions[*index as usize], progress);
    }
    if deleted.is_empty() {
        return 0;
    }
    let mut unread = 0;
    for send in history.sends.iter() {
        if let SendOutcome::Ok(offset) = send.outcome
            && let Some(progress) = deleted.get(send.partition)
            && (Offset::ZERO..progress.end).contains(&offset)
        {
            unread += usize::from(progress.read.binary_search(&offset).is_err());
        }
    }
    unread
}

/// C-GRP-LOSS: below the offsets that a group has committed, and below those that it has read, some member got every
/// record. What the group read twice does not matter.
pub(crate) fn at_least_once(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let history = &run.history;
    let keyed = Keyed::new(run);
    let upsets = run.upset_transactions();
    let of_sends = history.transaction_of_sends();
    for (group, steps) in by_group(history) {
        let is_of_group = |load: u16| history.group_of(load).is_some_and(|info| info.name == group);
        let reads_committed = history.reading_committed.iter().any(|load| is_of_group(*load));
        let all = progress(run, &steps, is_of_group);
        tally.exempt(unread_of_deleted(run, &all), TOPIC_DELETED);
        let unread = Progress { read: Vec::new(), end: Offset::ZERO };
        for (index, partition) in (0..).zip(&history.partitions) {
            if history.gone[index as usize] {
                continue;
            }
            let progress = all.get(&index).unwrap_or(&unread);
            let view = if reads_committed && run.setup.is_transacted(partition) {
                &run.read_back.committed
            } else {
                &run.read_back.partitions
            };
            let inherited = inherited(run, &all, partition, progress);
            let advances = Advances::new(run, group, index);
            let records = view.get(partition).into_iter().flat_map(|back| &back.records);
            for (offset, value) in records.take_while(|(offset, _)| *offset < progress.end.max(inherited)) {
                if progress.read.binary_search(offset).is_ok() {
                    tally.judged += 1;
                    continue;
                }
                let upset = if reads_committed {
                    history.index_of(*value).and_then(|send| upsets[of_sends[send]?])
                } else {
                    None
                };
                let exemption = (*offset < inherited)
                    .then_some(OFFSET_FROM_EARLIER_TOPIC)
                    .or_else(|| advances.reset(*offset))
                    .or_else(|| keyed.may_be_gone_elsewhere(*value, *offset).then_some(COMPACTED))
                    .or_else(|| advances.replaced(*offset))
                    .or(upset.map(upset_reason))
                    .or_else(|| advances.deleted_first(*offset, *value));
                tally.count_violation(exemption, || {
                    let end = progress.end.0;
                    let mut violation = Violation::of(PASSED_OVER)
                        .about_offsets([*offset, progress.end])
                        .with("record", format!("{partition} offset {}, group {group}", offset.0))
                        .with("group", format!("the group is at offset {end}, and no member received the record"));
                    violation.partition = Some(partition.clone());
                    violation
                });
            }
        }
        within_logs(run, group, &steps, tally);
    }
    tally.verdict(NO_GROUP)
}

/// A group with an offset beyond the end of a log would pass over the next records.
fn within_logs(run: &Run<'_>, group: &str, steps: &[&GroupStep], tally: &mut Tally) {
    let read_back_at = run.read_back.began_ns.map_or(Time::NEVER, Time);
    let mut advances = SortedMap::new();
    for Position { at: sent_at, partition: index, offset, .. } in commits(steps).filter(|it| it.at <= read_back_at) {
        let partition = &run.history.partitions[index as usize];
        let Some(back) = run.read_back.partitions.get(partition) else { continue };
        if run.history.gone[index as usize] || back.incomplete.is_some() || offset <= back.end {
            continue;
        }
        let advances = advances.entry(index).or_insert_with(|| Advances::new(run, group, index));
        tally.count_violation(advances.replaced(offset.plus(-1)), || {
            let violation = Violation::of(COMMIT_BEYOND_END)
                .about_times([sent_at.0])
                .with_place("committed", (partition, offset))
                .with("group", format!("{group}, at {}", Seconds(sent_at.0)))
                .with("end", back.end.0.to_string());
            Violation { at_ns: Some(sent_at.0), ..violation }
        });
    }
}
