//! `at-least-once` (C-GRP-LOSS): a group reads every record at least once, and commits no offset beyond the log end
//! offset.

use collections::{SortedMap, StableSort};
use history::topics::{is_first_of_its_name, named};
use history::{GroupStep, Run, Seconds, SendOutcome};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

use crate::compaction_model::{COMPACTED, CompactionModel};
use crate::data_loss::disruption_exemption;
use crate::groups::advances::{GroupPosition, GroupProgress, committed_positions};
use crate::groups::steps::{NO_GROUP, steps_by_group};
use crate::judgement::{Judgement, Violation};
use crate::reason::reasons;
use crate::record_outcome::TOPIC_DELETED;
use crate::rule::Tag;
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    RECORD_SKIPPED = "at-least-once/passed-over",
        "a consumer group skipped a record", tags: [ClientHarm, DataLoss, Group];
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

/// How far a group has consumed a partition.
struct ConsumedOffsets {
    /// The offsets that the group's members received, sorted.
    received: Vec<Offset>,
    /// The group's position: the highest committed offset, or the offset after the highest record received, whichever
    /// is higher.
    position: Offset,
}

/// Collects the progress of a group, by the index of the partition.
fn collect_progress(
    run: &Run<'_>,
    steps: &[&GroupStep],
    is_of_group: impl Fn(u16) -> bool,
) -> SortedMap<u32, ConsumedOffsets> {
    let mut by_partition: SortedMap<u32, ConsumedOffsets> = SortedMap::new();
    let mut advance = |partition: u32, position: Offset, received: Option<Offset>| {
        let progress = by_partition.entry(partition).or_insert(ConsumedOffsets { received: Vec::new(), position });
        progress.received.extend(received);
        progress.position = progress.position.max(position);
    };
    for commit in committed_positions(steps) {
        advance(commit.partition, commit.offset, None);
    }
    for (_, read) in run.history.reads.of_loads(&is_of_group) {
        advance(read.partition, read.offset.plus(1), Some(read.offset));
    }

    for progress in by_partition.values_mut() {
        progress.received.stable_sort();
    }
    by_partition
}

/// The offset at which a group may have started in a recreated topic. Like Kafka's consumers, members continue at the
/// offsets that they had in the deleted topic of the same name, and so skip the records below.
fn inherited_position(
    run: &Run<'_>,
    progress_by_partition: &SortedMap<u32, ConsumedOffsets>,
    partition: &TopicPartition,
    progress_in_partition: &ConsumedOffsets,
) -> Offset {
    if is_first_of_its_name(&partition.topic) {
        return Offset::ZERO;
    }
    let in_deleted_topics = progress_by_partition.iter().filter(|(index, _)| {
        let other = &run.history.partitions[**index as usize];
        other != partition && named(other) == named(partition)
    });
    // The position in the deleted topic may have been beyond the last record that the group read there. Only the first
    // read in the new topic shows that.
    in_deleted_topics
        .map(|(_, progress)| progress.position)
        .chain(progress_in_partition.received.first().copied())
        .max()
        .unwrap_or(Offset::ZERO)
}

/// Counts the acknowledged records of deleted topics that the group skipped. They cannot be checked, because those
/// topics cannot be read back.
fn count_skipped_in_deleted_topics(run: &Run<'_>, progress_by_partition: &SortedMap<u32, ConsumedOffsets>) -> usize {
    let history = &run.history;
    let mut deleted = SortedMap::new();
    for (index, progress) in progress_by_partition.iter().filter(|(index, _)| history.gone[**index as usize]) {
        deleted.insert(&history.partitions[*index as usize], progress);
    }
    if deleted.is_empty() {
        return 0;
    }

    let mut skipped = 0;
    for send in history.sends.iter() {
        if let SendOutcome::Ok(offset) = send.outcome
            && let Some(progress) = deleted.get(send.partition)
            && (Offset::ZERO..progress.position).contains(&offset)
        {
            skipped += usize::from(progress.received.binary_search(&offset).is_err());
        }
    }
    skipped
}

/// Checks that some member received every record below the group's position. Records that the group received twice do
/// not matter.
pub(crate) fn at_least_once(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    let history = &run.history;
    let compaction_model = CompactionModel::new(run);
    let disruptions = run.upset_transactions();
    let transaction_of_send = history.transaction_of_sends();

    for (group, steps) in steps_by_group(history) {
        let is_of_group = |load: u16| history.group_of(load).is_some_and(|info| info.name == group);
        let reads_committed = history.reading_committed.iter().any(|load| is_of_group(*load));
        let progress_by_partition = collect_progress(run, &steps, is_of_group);
        tally.exempt(count_skipped_in_deleted_topics(run, &progress_by_partition), TOPIC_DELETED);

        let no_progress = ConsumedOffsets { received: Vec::new(), position: Offset::ZERO };
        for (index, partition) in (0..).zip(&history.partitions) {
            if history.gone[index as usize] {
                continue;
            }

            let progress = progress_by_partition.get(&index).unwrap_or(&no_progress);
            let final_logs = if reads_committed && run.setup.is_transacted(partition) {
                &run.read_back.committed
            } else {
                &run.read_back.partitions
            };
            let inherited = inherited_position(run, &progress_by_partition, partition, progress);
            let group_progress = GroupProgress::new(run, group, index);
            let records = final_logs.get(partition).into_iter().flat_map(|log| &log.records);
            for (offset, value) in records.take_while(|(offset, _)| *offset < progress.position.max(inherited)) {
                if progress.received.binary_search(offset).is_ok() {
                    tally.checked += 1;
                    continue;
                }

                // The group skipped this record. For a `read_committed` group, a disruption of the record's transaction
                // is one of the possible exemptions.
                let disruption = if reads_committed {
                    history.index_of(*value).and_then(|send| disruptions[transaction_of_send[send]?])
                } else {
                    None
                };
                let exemption = (*offset < inherited)
                    .then_some(OFFSET_FROM_EARLIER_TOPIC)
                    .or_else(|| group_progress.reset_exemption(*offset))
                    .or_else(|| compaction_model.may_be_compacted_on_any_replica(*value, *offset).then_some(COMPACTED))
                    .or_else(|| group_progress.loss_exemption(*offset))
                    .or(disruption.map(disruption_exemption))
                    .or_else(|| group_progress.deletion_exemption(*offset, *value));
                tally.count_violation(exemption, || {
                    let end = progress.position.0;
                    let mut violation = Violation::of(RECORD_SKIPPED)
                        .about_offsets([*offset, progress.position])
                        .with("record", format!("{partition} offset {}, group {group}", offset.0))
                        .tagged(Tag::Group)
                        .with("group", format!("the group is at offset {end}, and no member received the record"));
                    violation.partition = Some(partition.clone());
                    violation
                });
            }
        }
        check_commits_within_log(run, group, &steps, tally);
    }
    tally.take_judgement(NO_GROUP)
}

/// Checks that no committed offset is beyond the log end offset. A group with such an offset would skip the next
/// records.
fn check_commits_within_log(run: &Run<'_>, group: &str, steps: &[&GroupStep], tally: &mut Tally) {
    let read_back_at = run.read_back.began_ns.map_or(Time::NEVER, Time);
    let mut group_progress = SortedMap::new();
    for GroupPosition { at: sent_at, partition: index, offset, .. } in
        committed_positions(steps).filter(|it| it.at <= read_back_at)
    {
        let partition = &run.history.partitions[index as usize];
        let Some(log) = run.read_back.partitions.get(partition) else { continue };
        if run.history.gone[index as usize] || log.incomplete.is_some() || offset <= log.end {
            continue;
        }
        let group_progress = group_progress.entry(index).or_insert_with(|| GroupProgress::new(run, group, index));
        tally.count_violation(group_progress.loss_exemption(offset.plus(-1)), || {
            let violation = Violation::of(COMMIT_BEYOND_END)
                .about_times([sent_at.0])
                .with_place("committed", (partition, offset))
                .about_group(group)
                .with("group", format!("{group}, at {}", Seconds(sent_at.0)))
                .with("end", log.end.0.to_string());
            Violation { at_ns: Some(sent_at.0), ..violation }
        });
    }
}
