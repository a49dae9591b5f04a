//! `timestamps` (C-TIME): a record keeps the timestamp that its producer set, or the acknowledged append time if the
//! topic uses LogAppendTime. A ListOffsets lookup by timestamp returns the first record, in offset order, whose
//! timestamp is at least the requested one.
//!
//! The lookups ([`Lookup`]) are sent right after the final read-back, and their responses are compared with that
//! read-back.

use history::topics::named;
use history::{Lookup, PartitionRead, Premise, Run, SendOutcome, SendRef, Value};
use protocol::{Offset, Timestamp, TopicPartition};

use crate::data_loss::find_loss_exemption;
use crate::judgement::{Judgement, Violation};
use crate::premise::reason_if_missing;
use crate::reason::{Reason, reasons};
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    TIMESTAMP_CHANGED = "timestamps/changed",
        "a record was read back with a different timestamp than it was written with",
        tags: [ClientHarm, DataLoss];
    WRONG_LOOKUP_RESULT = "timestamps/lookup",
        "ListOffsets did not return the first record at or after the requested timestamp";
}

reasons! {
    /// Used by `timestamps`. Covers the timestamp of one copy of a duplicated record, if the response did not show
    /// whether the old or the recreated topic stored the record. The send's outcome must be unknown, without an error
    /// code. The record must be in a recreated topic, and that partition must have another copy of the record with the
    /// expected timestamp.
    TIMESTAMP_OF_DUPLICATE: Exemption = "timestamp-of-duplicate",
        "a duplicate of the record has the expected timestamp";
    /// Used by `timestamps`. Covers one ListOffsets lookup by timestamp. Tested by `lookup_late_with_transactions` and
    /// `lookup_late_when_compacted`.
    NEWER_RECORD_MAYBE_UNCOMMITTED: Unchecked = "newer-record-maybe-uncommitted",
        "a newer record may not have been committed";
    /// Used by `timestamps`. Covers one ListOffsets lookup by timestamp. Tested by `lookup_late_with_transactions` and
    /// `lookup_late_when_compacted`.
    LOOKUP_FOUND_MARKER: ByDesign = "lookup-found-marker",
        "the timestamp lookup returned the offset of a transaction marker";
    /// Used by `timestamps`. Covers one ListOffsets lookup by timestamp that returned a record which was appended after
    /// the read-back. A consumer must have received the record at that offset, with that timestamp, since the read-back
    /// began. No earlier record may match the lookup. Only real clusters and histories need this reason.
    RECORD_AFTER_READ_BACK: Exemption = "record-after-read-back",
        "the timestamp lookup returned a record that was written after the final read of the log";
    /// Used by `timestamps`. Covers one ListOffsets lookup by timestamp. Only real clusters and histories need this
    /// reason.
    COMPACTED_AFTER_READ_BACK: Unchecked = "compacted-after-read-back", "the log was compacted after it was read";
}

/// Checks the timestamps of the records in the read-back, and the lookups that followed it.
pub(crate) fn check_timestamps(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    for (partition, log) in &run.read_back.partitions {
        check_record_timestamps(run, partition, log, tally);
        if log.incomplete.is_none() {
            check_lookups(run, partition, log, tally);
        }
    }
    tally.take_judgement("nothing was read back with its timestamp")
}

fn check_record_timestamps(run: &Run<'_>, partition: &TopicPartition, log: &PartitionRead, tally: &mut Tally) {
    for ((offset, value), actual) in log.records.iter().zip(&log.times) {
        let Some(send) = run.history.send_of(*value) else { continue };
        // A duplicate, for example in a recreated topic, may have its own append time.
        let is_duplicate = match send.outcome {
            SendOutcome::Ok(acknowledged) => {
                !acknowledged.is_none() && (acknowledged, send.partition) != (*offset, partition)
            }
            _ => false,
        };
        let expected = send.timestamp;
        if is_duplicate || expected == Timestamp::NONE {
            continue;
        }

        tally.checked += 1;
        if *actual == expected {
            continue;
        }

        // If the acknowledged copy was lost, this may be an earlier copy that a previous leader had kept.
        let exemption = find_loss_exemption(run, partition, *offset..=*offset, send.sent_ns)
            .or_else(|| has_acknowledged_duplicate(send, partition, log).then_some(TIMESTAMP_OF_DUPLICATE))
            .or_else(|| reason_if_missing(run, partition, Premise::TimestampType));
        tally.violation_unless(exemption, || {
            let mut violation = Violation::of(TIMESTAMP_CHANGED)
                .about_offsets([*offset])
                .with("record", format!("{partition} offset {}: {}", offset.0, run.show(*value)))
                .with("given", format!("{} ms", expected.0))
                .with("read", format!("{} ms", actual.0));
            violation.partition = Some(partition.clone());
            violation
        });
    }
}

/// Whether the log of a recreated topic has a copy of the record with the expected timestamp.
///
/// If a response has only a topic name and that topic was recreated, the history cannot tell to which log the offset
/// belongs, and records no offset. The acknowledged copy can then be recognized only by its timestamp.
fn has_acknowledged_duplicate(send: SendRef<'_>, partition: &TopicPartition, log: &PartitionRead) -> bool {
    let lacks_offset = send.outcome == SendOutcome::Unknown(-1) && send.partition != partition;
    let mut records = log.records.iter().zip(&log.times);
    lacks_offset && records.any(|((_, value), timestamp)| *value == Value::Of(send.id) && *timestamp == send.timestamp)
}

fn check_lookups(run: &Run<'_>, partition: &TopicPartition, log: &PartitionRead, tally: &mut Tally) {
    for lookup in &log.lookups {
        // An old broker treats MAX_TIMESTAMP as an ordinary timestamp, so its response is meaningless.
        if lookup.asked.is_none()
            && let Some(reason) = reason_if_missing(run, partition, Premise::NewestLookup)
        {
            tally.exempt(1, reason);
            continue;
        }

        tally.checked += 1;
        let expected = expected_lookup_result(log, lookup.asked);
        if (lookup.offset, lookup.timestamp) != expected {
            let exemption = lookup_exemption(run, partition, log, lookup, expected);
            tally.violation_unless(exemption, || lookup_violation(partition, lookup, expected));
        }
    }
}

/// The exemption for a lookup whose result differs from the result that the read-back implies.
fn lookup_exemption(
    run: &Run<'_>,
    partition: &TopicPartition,
    log: &PartitionRead,
    lookup: &Lookup,
    (expected_offset, expected_timestamp): (Offset, Timestamp),
) -> Option<Reason> {
    // If the record with the highest timestamp is not committed, the leader returns no record for MAX_TIMESTAMP.
    let may_be_newer_and_uncommitted = |send: SendRef<'_>| {
        let may_be_uncommitted = match send.outcome {
            SendOutcome::Ok(offset) => send.acks == 1 && offset >= log.end,
            outcome => matches!(outcome, SendOutcome::Unknown(_) | SendOutcome::Unresolved),
        };
        let may_be_newer = send.timestamp == Timestamp::NONE || send.timestamp > expected_timestamp;
        send.partition == partition && may_be_uncommitted && may_be_newer
    };
    if lookup.asked.is_none() && lookup.offset.is_none() && run.history.sends.iter().any(may_be_newer_and_uncommitted) {
        return Some(NEWER_RECORD_MAYBE_UNCOMMITTED);
    }

    // Transaction markers have timestamps, but the read-back does not show them.
    let may_be_marker =
        run.setup.is_transacted(partition) && lookup.offset >= log.start && log.at(lookup.offset).is_none();
    let is_better_match = match lookup.asked {
        Some(target) => lookup.timestamp >= target && (expected_offset.is_none() || lookup.offset < expected_offset),
        None => lookup.timestamp >= expected_timestamp,
    };
    if may_be_marker && is_better_match {
        return Some(LOOKUP_FOUND_MARKER);
    }

    // An abandoned Produce request may arrive so late that the log grows between the read-back and the lookup.
    let target = lookup.asked.unwrap_or(lookup.timestamp);
    if log.times.iter().all(|timestamp| *timestamp < target)
        && first_match_after_read_back(run, partition, log.end, target) == Some((lookup.offset, lookup.timestamp))
    {
        return Some(RECORD_AFTER_READ_BACK);
    }

    // Compaction may have removed the expected record between the read-back and the lookup.
    let facts = &run.log_facts;
    let last_cleaning = facts.of(&named(partition)).cleanings.last();
    let was_cleaned =
        last_cleaning.is_some_and(|(at_ns, end)| Some(*at_ns) >= run.read_back.began_ns && expected_offset < *end);
    (run.setup.compacted(partition).is_some() && (was_cleaned || !facts.are_complete))
        .then_some(COMPACTED_AFTER_READ_BACK)
}

/// Among the records that consumers received since the read-back began, finds the first one at or above `log_end` whose
/// timestamp is at least `target`.
fn first_match_after_read_back(
    run: &Run<'_>,
    partition: &TopicPartition,
    log_end: Offset,
    target: Timestamp,
) -> Option<(Offset, Timestamp)> {
    let history = &run.history;
    let late_reads = history.reads.iter().filter(|read| Some(read.at_ns) >= run.read_back.began_ns);
    late_reads
        .filter(|read| read.offset >= log_end && history.partition_of(*read) == partition)
        .filter_map(|read| Some((read.offset, history.send_of(read.value)?.timestamp)))
        .filter(|(_, timestamp)| *timestamp >= target)
        .min()
}

/// The first record whose timestamp is at least `target`. Without a target, the lookup is for MAX_TIMESTAMP, and the
/// result is the first record with the highest timestamp.
fn expected_lookup_result(log: &PartitionRead, target: Option<Timestamp>) -> (Offset, Timestamp) {
    let target = target.or_else(|| log.times.iter().max().copied());
    let found = log.records.iter().zip(&log.times).find(|(_, timestamp)| Some(**timestamp) >= target);
    found.map_or((Offset::NONE, Timestamp::NONE), |((offset, _), timestamp)| (*offset, *timestamp))
}

fn lookup_violation(partition: &TopicPartition, lookup: &Lookup, expected: (Offset, Timestamp)) -> Violation {
    let describe = |(offset, time): (Offset, Timestamp)| format!("offset {} with timestamp {} ms", offset.0, time.0);
    let requested =
        lookup.asked.map_or_else(|| "the maximum timestamp".to_owned(), |time| format!("{} ms or later", time.0));
    let mut violation = Violation::of(WRONG_LOOKUP_RESULT)
        .about_offsets([lookup.offset, expected.0])
        .with_quote("request", format!("{partition}: {requested}"))
        .with("returned", describe((lookup.offset, lookup.timestamp)))
        .with("right", describe(expected));
    violation.partition = Some(partition.clone());
    violation
}

#[cfg(test)]
mod tests {
    use history::Keep;
    use history::sample::orders;

    use super::*;
    use crate::fixture::Outcome::{Exempted, Violated};
    use crate::fixture::{ABANDONED, Fixture, RECREATED_ORDERS, TIMED_OUT};

    /// The target of a lookup for the record with the highest timestamp.
    const MAX_TIMESTAMP: Option<i64> = None;

    /// A lookup for the timestamp `target` that returned this offset and timestamp.
    fn lookup(target: Option<i64>, (offset, timestamp): (i64, i64)) -> Lookup {
        Lookup { asked: target.map(Timestamp), offset: Offset(offset), timestamp: Timestamp(timestamp) }
    }

    /// Returns the violated rule for three records that were sent with the timestamps 5, 9 and 7.
    fn violated_rule(stored_timestamps: [i64; 3], lookup: Lookup) -> Option<&'static str> {
        let mut fixture = Fixture::new(Keep::Committed).with_acknowledged(3);
        for (id, timestamp) in (0..).zip([5, 9, 7]) {
            fixture.change_send(id, |send| send.timestamp = Timestamp(timestamp));
        }
        fixture.set_final_log(&[0, 1, 2]);
        fixture.final_log().times = stored_timestamps.map(Timestamp).to_vec();
        fixture.final_log().lookups.push(lookup);
        fixture.violated_rule("timestamps")
    }

    #[test]
    fn a_record_that_is_read_back_with_another_timestamp_is_a_violation() {
        assert_eq!(violated_rule([5, 9, 7], lookup(MAX_TIMESTAMP, (1, 9))), None);
        assert_eq!(violated_rule([5, 9, 8], lookup(MAX_TIMESTAMP, (1, 9))), Some("timestamps/changed"));
    }

    #[test]
    fn a_changed_timestamp_is_exempt_only_at_an_offset_that_an_election_lost() {
        let outcome = |first_lost_offset: i64| {
            let mut fixture = Fixture::new(Keep::Committed).with_acknowledged(1);
            fixture.change_send(0, |send| send.timestamp = Timestamp(9));
            fixture.set_final_log(&[0]);
            fixture.final_log().times = vec![Timestamp(5)];
            fixture.elect_uncleanly(first_lost_offset..2, u64::MAX);
            fixture.outcome("timestamps")
        };
        assert_eq!(outcome(0), Exempted(1));
        assert_eq!(outcome(1), Violated);
    }

    #[test]
    fn a_changed_timestamp_in_a_recreated_topic_is_exempt_if_a_duplicate_has_the_expected_one() {
        // Records 0 and 1 were sent with the timestamp 9. The log has record 0 with the timestamp 5, and then a second
        // record.
        let outcome = |topic: &'static str, send_outcome: SendOutcome, second_id: u64, second_timestamp: i64| {
            let mut fixture = Fixture::new(Keep::Committed);
            for id in 0..2 {
                fixture.add_send(id, 0, send_outcome);
                fixture.change_send(id, |send| send.timestamp = Timestamp(9));
            }
            fixture.set_final_log(&[0, second_id]);
            fixture.final_log().times = vec![Timestamp(5), Timestamp(second_timestamp)];
            let partitions = &mut fixture.run.read_back.to_mut().partitions;
            let log = partitions.remove(&orders()).expect("the partition was read back");
            partitions.insert(TopicPartition::new(topic, orders().partition), log);
            fixture.outcome("timestamps")
        };
        assert_eq!(outcome(RECREATED_ORDERS, ABANDONED, 0, 9), Exempted(1));
        assert_eq!(outcome("orders", ABANDONED, 0, 9), Violated, "the topic was not recreated");
        assert_eq!(outcome(RECREATED_ORDERS, TIMED_OUT, 0, 9), Violated, "the response was an error");
        assert_eq!(outcome(RECREATED_ORDERS, ABANDONED, 1, 9), Violated, "the second record is no duplicate");
        assert_eq!(outcome(RECREATED_ORDERS, ABANDONED, 0, 8), Violated, "no copy has the expected timestamp");
    }

    #[test]
    fn a_max_timestamp_lookup_may_return_nothing_only_if_a_newer_record_may_be_uncommitted() {
        // The read-back has record 0. Record 1 was sent with acks=1 and has this outcome.
        let is_violation = |newer_outcome: SendOutcome| {
            let mut fixture = Fixture::new(Keep::Committed).with_acknowledged(1);
            fixture.add_send(1, 1, newer_outcome);
            fixture.set_final_log(&[0]);
            fixture.final_log().times = vec![Timestamp(5)];
            fixture.final_log().lookups.push(Lookup { asked: None, offset: Offset::NONE, timestamp: Timestamp::NONE });
            fixture.violates("timestamps")
        };
        assert!(!is_violation(TIMED_OUT));
        assert!(!is_violation(SendOutcome::Ok(Offset(1))), "acks=1 does not prove a commit");
        assert!(is_violation(SendOutcome::Failed(7)), "the newer record was certainly not written");
    }

    #[test]
    fn a_lookup_may_return_a_record_beyond_the_read_back_only_if_a_consumer_received_it() {
        // Three records have the timestamps 5, 9 and 9. The read-back has only the first. A consumer receives the first
        // `consumed_count` records at 50 ns.
        let outcome = |consumed_count: u64, read_back_began_ns: u64, lookup: Lookup| {
            let mut fixture = Fixture::new(Keep::Committed);
            for (id, timestamp) in (0..).zip([5, 9, 9]) {
                fixture.add_send(id, 0, SendOutcome::Ok(Offset::NONE));
                fixture.change_send(id, |send| send.timestamp = Timestamp(timestamp));
            }
            for id in 0..consumed_count {
                fixture.add_read_at(id.cast_signed(), id, 50);
            }
            fixture.set_final_log(&[0]);
            fixture.run.read_back.to_mut().began_ns = Some(read_back_began_ns);
            fixture.final_log().times = vec![Timestamp(5)];
            fixture.final_log().lookups.push(lookup);
            fixture.outcome("timestamps")
        };
        let second_record = (1, 9);
        assert_eq!(outcome(3, 50, lookup(MAX_TIMESTAMP, second_record)), Exempted(1));
        assert_eq!(outcome(3, 50, lookup(Some(6), second_record)), Exempted(1));
        assert_eq!(outcome(1, 50, lookup(MAX_TIMESTAMP, second_record)), Violated, "no consumer received the record");
        assert_eq!(outcome(3, 51, lookup(MAX_TIMESTAMP, second_record)), Violated, "it existed before the read-back");
        assert_eq!(outcome(3, 50, lookup(MAX_TIMESTAMP, (1, 8))), Violated, "the record has another timestamp");
        assert_eq!(outcome(3, 50, lookup(MAX_TIMESTAMP, (2, 9))), Violated, "offset 2 is not the first match");
        assert_eq!(outcome(3, 50, lookup(Some(5), second_record)), Violated, "a record of the read-back matches");
        assert_eq!(outcome(3, 50, lookup(Some(10), second_record)), Violated, "the record is older than the target");
    }

    #[test]
    fn a_lookup_must_return_the_first_matching_record_in_offset_order() {
        // Each pair is the offset and the timestamp of a record.
        let [first, second, third, no_record] = [(0, 5), (1, 9), (2, 7), (-1, -1)];
        for (target, result) in
            [(Some(0), first), (Some(6), second), (Some(7), second), (Some(10), no_record), (MAX_TIMESTAMP, second)]
        {
            assert_eq!(violated_rule([5, 9, 7], lookup(target, result)), None, "{target:?}");
        }
        assert_eq!(violated_rule([5, 9, 7], lookup(Some(6), third)), Some("timestamps/lookup"));
    }
}
