//! `no-duplicate` (C-DUP): a record of an idempotent producer is stored at most once, whatever response the producer
//! got (KIP-98). The same holds for records sent with acks=0, which are never retried.
//!
//! The check compares the offsets at which each record was seen: in the final read-back, among the deleted records, and
//! by consumers. (`acked-durable` checks that an acknowledged record is stored at all.) A topic that was deleted and
//! recreated counts as a different topic.
//!
//! A record may appear at two offsets if an election lost one of the copies and no log had both, or if the leader [lost
//! the producer's state](crate::producer_state) between the two appends.

use collections::{SortedMap, SortedSet};
use history::{Run, Seconds, SendRef, Value};
use protocol::run_time::Time;
use protocol::{Offset, TopicPartition};

use crate::data_loss::{find_loss_exemption, losses_between};
use crate::judgement::{Judgement, Violation};
use crate::producer_state::ProducerStateLosses;
use crate::reason::Reason;
use crate::rule::Tag;
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    WRITTEN_TWICE = "no-duplicate/written-twice", "a record {} was written twice", tags: [ClientHarm, DataLoss];
}

/// Whether Kafka guarantees that this record is stored at most once.
fn must_be_unique(run: &Run<'_>, send: SendRef<'_>) -> bool {
    send.acks == 0 || run.history.loads.get(usize::from(send.load)).is_some_and(|load| load.idempotent)
}

/// Counts the duplicates in the logs that violate no guarantee, because their producer is not idempotent.
pub(crate) fn count_permitted_duplicates(run: &Run<'_>) -> u64 {
    let mut is_seen = vec![false; run.history.sends.len()];
    let mut duplicates = 0;
    for (_, value) in run.logs().flat_map(|(_, records)| records) {
        if let Some(index) = run.history.index_of(*value)
            && !must_be_unique(run, run.history.sends.at(index))
        {
            duplicates += u64::from(is_seen[index]);
            is_seen[index] = true;
        }
    }
    duplicates
}

/// Checks that each record that must be unique was seen at only one offset of its partition.
pub fn check_no_duplicates(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    // For each send, the offset at which its record was first seen in the partition that it was sent to. The few
    // records that appear in another partition, such as that of a recreated topic, are kept in a separate map.
    let mut first_offsets = vec![Offset::NONE; run.history.sends.len()];
    let mut first_offsets_elsewhere: SortedMap<(&TopicPartition, usize), Offset> = SortedMap::new();
    // For each duplicated record, its first offset paired with each other offset, the lower one first.
    let mut duplicates: SortedMap<_, SortedSet<(Offset, Offset)>> = SortedMap::new();
    let mut record_sighting = |partition, offset: Offset, value: Value| {
        let Some(index) = run.history.index_of(value) else { return };
        let send = run.history.sends.at(index);
        if !must_be_unique(run, send) {
            return;
        }

        let first_offset = if send.partition == partition {
            &mut first_offsets[index]
        } else {
            first_offsets_elsewhere.entry((partition, index)).or_insert(Offset::NONE)
        };
        if first_offset.is_none() {
            tally.checked += 1;
            *first_offset = offset;
        }
        let first = *first_offset;
        if first != offset {
            duplicates.entry((partition, send.id)).or_default().insert((first.min(offset), first.max(offset)));
        }
    };

    for (partition, records) in run.logs() {
        for (offset, value) in records {
            record_sighting(partition, *offset, *value);
        }
    }
    for read in run.history.reads.iter() {
        let partition = run.history.partition_of(read);
        // If the brokers were not observed, the log start offset of a deleted topic is unknown. A duplicate there might
        // be permitted, so such reads are ignored.
        if run.log_facts.are_complete || run.read_back.partitions.contains_key(partition) {
            record_sighting(partition, read.offset, read.value);
        }
    }

    let state_losses = ProducerStateLosses::new(run);
    for ((partition, id), offset_pairs) in duplicates {
        let send = run.history.sends.at(id as usize);
        let with_exemptions = offset_pairs
            .into_iter()
            .map(|(first, second)| (find_exemption(run, &state_losses, send, partition, first, second), first, second));
        // Each record counts once. `None` sorts first, so a pair without an exemption is preferred.
        let (exemption, first, second) = with_exemptions.min().expect("a duplicate has a pair of offsets");
        tally.violation_unless(exemption, || duplicate_violation(run, send, partition, first, second));
    }
    tally.take_judgement("no consumed record was subject to the no-duplicates guarantee")
}

/// The exemption for a record that was seen at the offset `first` and at the higher offset `second`.
fn find_exemption(
    run: &Run<'_>,
    state_losses: &ProducerStateLosses<'_>,
    send: SendRef<'_>,
    partition: &TopicPartition,
    first: Offset,
    second: Offset,
) -> Option<Reason> {
    let final_log = run.read_back.partitions.get(partition);
    let is_gone = |offset: &Offset| final_log.and_then(|log| log.at(*offset)) != Some(Value::Of(send.id));
    let mut gone_offsets = [first, second].into_iter().filter(is_gone);
    let loss_exemption =
        gone_offsets.find_map(|offset| find_loss_exemption(run, partition, offset..=offset, send.sent_ns));

    // The logs before and after an election are equal below the lost offsets. If the first copy is in that shared part,
    // one log had both copies, and the election explains nothing.
    let mut losses = losses_between(run, partition, Time(send.sent_ns), Time::NEVER);
    if loss_exemption.is_some() && losses.any(|loss| loss.offsets.start <= first) {
        return loss_exemption;
    }

    // A producer with acks=0 never retries, so the leader needs no producer state to avoid duplicates.
    if send.acks == 0 {
        return None;
    }
    state_losses.duplicate_exemption(send, partition, first, second)
}

fn duplicate_violation(
    run: &Run<'_>,
    send: SendRef<'_>,
    partition: &TopicPartition,
    first: Offset,
    second: Offset,
) -> Violation {
    let origin = if send.acks == 0 { "sent with acks=0" } else { "from an idempotent producer" };
    let mut violation = Violation::of(WRITTEN_TWICE)
        .about_times([send.sent_ns])
        .naming(origin)
        .with(
            "record",
            format!(
                "{} from {}, passed to the producer at {}: {}",
                run.show(Value::Of(send.id)),
                run.history.client(send.load, send.client),
                Seconds(send.sent_ns),
                send.outcome
            ),
        )
        .tagged(Tag::Offsets)
        .with("offsets", format!("{partition} {} and {}", first.0, second.0));
    violation.partition = Some(partition.clone());
    violation.at_ns = Some(send.done_ns.min(run.ended_ns));
    violation
}

#[cfg(test)]
mod tests {
    use history::sample::orders;
    use history::{ACKS_ALL, Keep, SendOutcome};

    use super::*;
    use crate::fixture::{Fixture, RECREATED_ORDERS, TIMED_OUT};

    const WRITTEN_TWICE_RULE: Option<&str> = Some("no-duplicate/written-twice");

    /// An idempotent producer sent record 0, which was acknowledged at offset 0, and record 1, which timed out.
    fn two_idempotent_sends(keep: Keep, final_log: &[u64]) -> Fixture {
        let mut fixture = Fixture::new(keep).with_acknowledged(1);
        fixture.history().loads[0].idempotent = true;
        fixture.add_send(1, ACKS_ALL, TIMED_OUT);
        fixture.set_final_log(final_log);
        fixture
    }

    #[test]
    fn a_record_of_an_idempotent_producer_at_two_offsets_is_a_violation() {
        let violated_rule = |final_log| two_idempotent_sends(Keep::Committed, final_log).violated_rule("no-duplicate");
        assert_eq!(violated_rule(&[0, 1]), None);
        assert_eq!(violated_rule(&[0, 1, 0]), WRITTEN_TWICE_RULE, "the acknowledged record is duplicated");
        assert_eq!(violated_rule(&[0, 1, 1]), WRITTEN_TWICE_RULE, "the record that timed out is duplicated");

        let mut consumed_elsewhere = two_idempotent_sends(Keep::Committed, &[0, 1]);
        consumed_elsewhere.add_read(7, 1);
        assert_eq!(consumed_elsewhere.violated_rule("no-duplicate"), WRITTEN_TWICE_RULE);
    }

    #[test]
    fn a_record_that_is_stored_three_times_counts_as_one_checked_item() {
        let mut fixture = Fixture::new(Keep::Committed);
        fixture.add_send(0, 0, SendOutcome::Ok(Offset::NONE));
        fixture.set_final_log(&[0, 0, 0]);

        let mut tally = Tally::default();
        assert!(matches!(check_no_duplicates(&fixture.run, &mut tally), Judgement::Violated { .. }));
        assert_eq!(tally.checked, 1);
    }

    #[test]
    fn a_record_sent_with_acks_zero_may_be_lost_but_not_duplicated() {
        let violated_rule = |final_log: &[u64]| {
            let mut fixture = Fixture::new(Keep::Committed);
            fixture.add_send(0, 0, SendOutcome::Ok(Offset::NONE));
            fixture.add_send(1, 0, SendOutcome::Ok(Offset::NONE));
            fixture.set_final_log(final_log);
            fixture.violated_rule("no-duplicate")
        };
        assert_eq!(violated_rule(&[1]), None, "record 0 may be lost");
        assert_eq!(violated_rule(&[0, 1, 0]), WRITTEN_TWICE_RULE);
    }

    #[test]
    fn a_duplicate_from_a_non_idempotent_producer_is_counted_but_is_no_violation() {
        let mut fixture = two_idempotent_sends(Keep::Committed, &[0, 1, 0]);
        assert_eq!(count_permitted_duplicates(&fixture.run), 0);

        fixture.history().loads[0].idempotent = false;
        assert_eq!(fixture.violated_rule("no-duplicate"), None);
        assert_eq!(count_permitted_duplicates(&fixture.run), 1);
    }

    #[test]
    fn a_record_may_be_stored_once_in_a_deleted_topic_and_once_in_the_recreated_topic() {
        let violated_rule = |recreated_log: &[u64]| {
            let mut fixture = two_idempotent_sends(Keep::Committed, &[0, 1]);
            let partitions = &mut fixture.run.read_back.to_mut().partitions;
            let old_log = partitions.remove(&orders()).expect("the partition was read back");
            let records = (0..).map(Offset).zip(recreated_log.iter().copied().map(Value::Of)).collect();
            partitions.insert(TopicPartition::new(RECREATED_ORDERS, 0), history::PartitionRead { records, ..old_log });
            // A consumer received record 1 from the deleted topic, at another offset.
            fixture.add_read(7, 1);
            fixture.violated_rule("no-duplicate")
        };
        assert_eq!(violated_rule(&[0, 1]), None);
        assert_eq!(violated_rule(&[0, 1, 0]), WRITTEN_TWICE_RULE, "the recreated topic has record 0 twice");
    }

    #[test]
    fn a_duplicate_is_exempt_if_the_first_copy_was_lost_or_the_producer_expired() {
        // A consumer received record 0 at offset 0, and a replica lost that offset.
        let after_loss = |keep, final_log: &[u64]| {
            let mut fixture = two_idempotent_sends(keep, final_log);
            fixture.lose_on_replica(0..1, 5);
            fixture.add_read(0, 0);
            fixture.violated_rule("no-duplicate")
        };
        assert_eq!(after_loss(Keep::Nothing, &[1, 0]), None);
        assert_eq!(after_loss(Keep::Nothing, &[0, 1, 0]), WRITTEN_TWICE_RULE, "one log has both copies");
        assert_eq!(after_loss(Keep::Committed, &[1, 0]), WRITTEN_TWICE_RULE, "the scenario permits no loss");

        let mut expired = two_idempotent_sends(Keep::Committed, &[0, 1, 0]);
        expired.run.setup.producers_expire_ms = Some(0);
        assert_eq!(expired.violated_rule("no-duplicate"), None);
    }
}
