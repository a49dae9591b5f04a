//! C-TIME: a record keeps its producer's timestamp, or has the time of its append if the topic says so; a lookup by
//! time finds the first record in offset order that is new enough.
//!
//! It compares the responses of the leaders ([`Lookup`]) with the final read-back,
//! right after which they were asked.

use history::topics::named;
use history::{Lookup, PartitionRead, Premise, Run, SendOutcome, SendRef};
use protocol::{Offset, Timestamp, TopicPartition};

use crate::judgement::{Judgement, Violation};
use crate::lost::taken;
use crate::premise::missing;
use crate::reason::{Reason, reasons};
use crate::rule::rules;
use crate::tally::Tally;

rules! {
    CHANGED = "timestamps/changed", "a record was read back with a different timestamp than it was written with",
        tags: [ClientHarm, DataLoss];
    LOOKUP = "timestamps/lookup", "ListOffsets did not return the first record at or after the requested timestamp";
}

reasons! {
    /// Used by `timestamps`. Covers the timestamp of one copy of a record, if the response did not say which topic of
    /// that name took the record. The outcome must be unknown, without an error code. The record must be in a recreated
    /// topic with the same name, and that partition must have it once more with the given timestamp.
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
    /// Used by `timestamps`. Covers one ListOffsets lookup by timestamp that found a record which came after the
    /// read-back. A consumer must have received the record at that offset, with that timestamp, since the read-back
    /// began. No earlier record may be new enough for the lookup. Only real clusters and histories need this reason.
    RECORD_AFTER_READ_BACK: Exemption = "record-after-read-back",
        "the timestamp lookup returned a record that was written after the final read of the log";
    /// Used by `timestamps`. Covers one ListOffsets lookup by timestamp. Only real clusters and histories need this
    /// reason.
    COMPACTED_AFTER_READ_BACK: Unchecked = "compacted-after-read-back", "the log was compacted after it was read";
}

pub fn judge(run: &Run<'_>, tally: &mut Tally) -> Judgement {
    for (partition, read) in &run.read_back.partitions {
        for ((offset, value), time) in read.records.iter().zip(&read.times) {
            // A copy that was not acknowledged, for example in a topic that was created again, may have the time
            // of its own append.
            let copy = |send: SendRef<'_>| match send.outcome {
                SendOutcome::Ok(at) => !at.is_none() && (at, send.partition) != (*offset, partition),
                _ => false,
            };
            let send = run.history.send_of(*value).filter(|send| !copy(*send));
            let stamped = send.map_or(Timestamp::NONE, |send| send.timestamp);
            if stamped == Timestamp::NONE {
                continue;
            }
            tally.judged += 1;
            if *time != stamped {
                // If the acknowledged copy was lost, this may be an earlier one that a former leader had kept.
                let exemption = taken(run, partition, *offset..=*offset, run.history.sent_ns(*value));
                // The history has no offset for a response that names only a topic which was created again, so the
                // acknowledged copy is known by its timestamp.
                let lacks_offset =
                    send.is_some_and(|it| it.outcome == SendOutcome::Unknown(-1) && *it.partition != *partition);
                let mut all = read.records.iter().zip(&read.times);
                let is_copy = lacks_offset && all.any(|((_, it), at)| it == value && *at == stamped);
                let exemption = exemption.or_else(|| is_copy.then_some(TIMESTAMP_OF_DUPLICATE));
                let exemption = exemption.or_else(|| missing(run, partition, Premise::TimestampType));
                tally.violation_unless(exemption, || {
                    let mut violation = Violation::of(CHANGED)
                        .about_offsets([*offset])
                        .with("record", format!("{partition} offset {}: {}", offset.0, run.show(*value)))
                        .with("given", format!("{} ms", stamped.0))
                        .with("read", format!("{} ms", time.0));
                    violation.partition = Some(partition.clone());
                    violation
                });
            }
        }
        let lookups = if read.incomplete.is_none() { &read.lookups[..] } else { &[] };
        for lookup in lookups {
            // An older broker takes the request for one with a time, so its response says nothing.
            if lookup.asked.is_none()
                && let Some(why) = missing(run, partition, Premise::NewestLookup)
            {
                tally.exempt(1, why);
                continue;
            }
            tally.judged += 1;
            let right = right_lookup(read, lookup.asked);
            if (lookup.offset, lookup.timestamp) != right {
                let exemption = exemption(run, partition, read, lookup, right);
                tally.violation_unless(exemption, || wrong_lookup(partition, lookup, right));
            }
        }
    }
    tally.verdict("nothing was read back with its timestamp")
}

/// Why a lookup may differ from the `right` one among the records that were read.
fn exemption(
    run: &Run<'_>,
    partition: &TopicPartition,
    read: &PartitionRead,
    lookup: &Lookup,
    (offset, time): (Offset, Timestamp),
) -> Option<Reason> {
    // If the newest record of a log is not committed, the leader names none at all.
    let is_newer = |send: SendRef<'_>| {
        let is_open = match send.outcome {
            SendOutcome::Ok(offset) => send.acks == 1 && offset >= read.end,
            outcome => matches!(outcome, SendOutcome::Unknown(_) | SendOutcome::Unresolved),
        };
        send.partition == partition && is_open && (send.timestamp == Timestamp::NONE || send.timestamp > time)
    };
    if lookup.asked.is_none() && lookup.offset.is_none() && run.history.sends.iter().any(is_newer) {
        return Some(NEWER_RECORD_MAYBE_UNCOMMITTED);
    }
    let is_better = match lookup.asked {
        Some(asked) => lookup.timestamp >= asked && (offset.is_none() || lookup.offset < offset),
        None => lookup.timestamp >= time,
    };
    if run.setup.is_transacted(partition)
        && lookup.offset >= read.start
        && read.at(lookup.offset).is_none()
        && is_better
    {
        return Some(LOOKUP_FOUND_MARKER);
    }
    // A request that nobody waits for may arrive so late that the log grows between the reading and the lookup.
    let wanted = lookup.asked.unwrap_or(lookup.timestamp);
    if read.times.iter().all(|it| *it < wanted)
        && first_late(run, partition, read.end, wanted) == Some((lookup.offset, lookup.timestamp))
    {
        return Some(RECORD_AFTER_READ_BACK);
    }
    let facts = &run.log_facts;
    let cleaning = facts.of(&named(partition)).cleanings.last();
    let is_cleaned = cleaning.is_some_and(|(at_ns, end)| Some(*at_ns) >= run.read_back.began_ns && offset < *end);
    (run.setup.compacted(partition).is_some() && (is_cleaned || !facts.are_complete))
        .then_some(COMPACTED_AFTER_READ_BACK)
}

/// The first record from `end` on that is new enough, among those that consumers got since the read-back began.
fn first_late(
    run: &Run<'_>,
    partition: &TopicPartition,
    end: Offset,
    wanted: Timestamp,
) -> Option<(Offset, Timestamp)> {
    let history = &run.history;
    let late = history.reads.iter().filter(|it| Some(it.at_ns) >= run.read_back.began_ns);
    late.filter(|it| it.offset >= end && history.partition_of(*it) == partition)
        .filter_map(|it| Some((it.offset, history.send_of(it.value)?.timestamp)))
        .filter(|(_, time)| *time >= wanted)
        .min()
}

/// The first record that is new enough, or the first of the newest ones.
fn right_lookup(read: &PartitionRead, asked: Option<Timestamp>) -> (Offset, Timestamp) {
    let wanted = asked.or_else(|| read.times.iter().max().copied());
    let found = read.records.iter().zip(&read.times).find(|(_, time)| Some(**time) >= wanted);
    found.map_or((Offset::NONE, Timestamp::NONE), |((offset, _), time)| (*offset, *time))
}

fn wrong_lookup(partition: &TopicPartition, lookup: &Lookup, right: (Offset, Timestamp)) -> Violation {
    let shown = |(offset, time): (Offset, Timestamp)| format!("offset {} with timestamp {} ms", offset.0, time.0);
    let asked =
        lookup.asked.map_or_else(|| "the maximum timestamp".to_owned(), |time| format!("{} ms or later", time.0));
    let mut violation = Violation::of(LOOKUP)
        .about_offsets([lookup.offset, right.0])
        .with("request", format!("{partition}: {asked}"))
        .with("returned", shown((lookup.offset, lookup.timestamp)))
        .with("right", shown(right));
    violation.partition = Some(partition.clone());
    violation
}

#[cfg(test)]
mod tests {
    use history::sample::orders;
    use history::{Keep, LossyElection};
    use protocol::LeaderEpoch;

    use super::*;
    use crate::tests::Fixture;

    fn judge(times: [i64; 3], asked: Option<i64>, returned_offset: i64, returned_time: i64) -> Option<String> {
        let mut fixture = Fixture::new(Keep::Committed);
        for id in 0..3 {
            fixture.acknowledged(id, id as i64);
            fixture
                .run
                .history
                .to_mut()
                .sends
                .change(id as usize, |send| send.timestamp = Timestamp([5, 9, 7][id as usize]));
        }
        fixture.read_back(&[0, 1, 2]);
        let read = fixture.run.read_back.to_mut().partitions.get_mut(&orders()).expect("read back");
        read.times = times.map(Timestamp).to_vec();
        let offset = Offset(returned_offset);
        let timestamp = Timestamp(returned_time);
        read.lookups.push(Lookup { asked: asked.map(Timestamp), offset, timestamp });
        fixture.violated_rule("C-TIME")
    }

    #[test]
    fn records_keep_their_timestamps() {
        assert_eq!(judge([5, 9, 7], None, 1, 9), None);
        let claim = judge([5, 9, 8], None, 1, 9);
        assert_eq!(claim.as_deref(), Some("timestamps/changed"));
    }

    #[test]
    fn another_copy_stands_only_at_an_offset_that_an_election_took() {
        let exempted = |lost_from: i64| {
            let mut fixture = Fixture::new(Keep::Committed);
            fixture.acknowledged(0, 0);
            fixture.run.history.to_mut().sends.change(0, |send| send.timestamp = Timestamp(9));
            fixture.read_back(&[0]);
            fixture.run.read_back.to_mut().partitions.get_mut(&orders()).expect("read back").times = vec![Timestamp(5)];
            let election = LossyElection::new(LeaderEpoch(2), Offset(lost_from)..Offset(2), u64::MAX, true);
            fixture.run.log_facts.to_mut().of_mut(&orders()).elections.push(election);
            fixture.exempted("C-TIME")
        };
        assert_eq!([exempted(0), exempted(1)], [Some(1), None]);
    }

    #[test]
    fn a_send_to_a_former_topic_needs_one_copy_with_its_timestamp() {
        let exempted = |topic: &'static str, outcome: SendOutcome, second: u64, time: i64| {
            let mut fixture = Fixture::new(Keep::Committed);
            for id in 0..2 {
                fixture.sent(id, 0, outcome);
                fixture.run.history.to_mut().sends.change(id as usize, |send| send.timestamp = Timestamp(9));
            }
            fixture.read_back(&[0, second]);
            let partitions = &mut fixture.run.read_back.to_mut().partitions;
            let mut read = partitions.remove(&orders()).expect("read back");
            read.times = vec![Timestamp(5), Timestamp(time)];
            partitions.insert(TopicPartition::new(topic, orders().partition), read);
            fixture.exempted("C-TIME")
        };
        let unknown = SendOutcome::Unknown(-1);
        assert_eq!(exempted("orders~2", unknown, 0, 9), Some(1));
        assert_eq!(exempted("orders", unknown, 0, 9), None, "the topic was not created again");
        assert_eq!(exempted("orders~2", SendOutcome::Unknown(7), 0, 9), None, "the response was an error");
        assert_eq!(exempted("orders~2", unknown, 1, 9), None, "it is another record");
        assert_eq!(exempted("orders~2", unknown, 0, 8), None, "no copy has the timestamp");
    }

    #[test]
    fn a_newest_record_is_missing_only_while_uncommitted() {
        let judge = |outcome: SendOutcome| {
            let mut fixture = Fixture::new(Keep::Committed);
            for id in 0..2 {
                fixture.acknowledged(id, id.cast_signed());
            }
            fixture.run.history.to_mut().sends.change(1, |send| {
                send.acks = 1;
                send.outcome = outcome;
            });
            fixture.read_back(&[0]);
            let read = fixture.run.read_back.to_mut().partitions.get_mut(&orders()).expect("read back");
            read.times = vec![Timestamp(5)];
            read.lookups.push(Lookup { asked: None, offset: Offset::NONE, timestamp: Timestamp::NONE });
            fixture.violated_rule("C-TIME")
        };
        assert_eq!(judge(SendOutcome::Unknown(7)), None);
        assert_eq!(judge(SendOutcome::Ok(Offset(1))), None, "acks=1 says nothing of what is committed");
        assert!(judge(SendOutcome::Failed(7)).is_some());
    }

    #[test]
    fn a_lookup_finds_a_late_record_only_where_a_consumer_got_it() {
        // Offset 0 was read back. A consumer got the first `got` records at 50 ns.
        let exempted = |got: u64, began_ns: u64, asked: Option<i64>, offset: i64, time: i64| {
            let mut fixture = Fixture::new(Keep::Committed);
            for id in 0..3 {
                fixture.sent(id, 0, SendOutcome::Ok(Offset::NONE));
                fixture
                    .run
                    .history
                    .to_mut()
                    .sends
                    .change(id as usize, |send| send.timestamp = Timestamp([5, 9, 9][id as usize]));
            }
            for id in 0..got {
                fixture.read(id.cast_signed(), id);
            }
            fixture.run.history.to_mut().reads.change_all(|it| {
                it.at_ns = 50;
            });
            fixture.read_back(&[0]);
            fixture.run.read_back.to_mut().began_ns = Some(began_ns);
            let read = fixture.run.read_back.to_mut().partitions.get_mut(&orders()).expect("read back");
            read.times = vec![Timestamp(5)];
            let asked = asked.map(Timestamp);
            read.lookups.push(Lookup { asked, offset: Offset(offset), timestamp: Timestamp(time) });
            fixture.exempted("C-TIME")
        };
        assert_eq!([exempted(3, 50, None, 1, 9), exempted(3, 50, Some(6), 1, 9)], [Some(1); 2]);
        assert_eq!(exempted(1, 50, None, 1, 9), None, "nobody got it");
        assert_eq!(exempted(3, 51, None, 1, 9), None, "it was there before the read-back");
        assert_eq!(exempted(3, 50, None, 1, 8), None, "it has another time");
        assert_eq!(exempted(3, 50, None, 2, 9), None, "it is not the first");
        assert_eq!(exempted(3, 50, Some(5), 1, 9), None, "a record of the read-back is new enough");
        assert_eq!(exempted(3, 50, Some(10), 1, 9), None, "it is too old");
    }

    #[test]
    fn a_lookup_finds_the_first_in_offset_order() {
        for (asked, offset, time) in
            [(Some(0), 0, 5), (Some(6), 1, 9), (Some(7), 1, 9), (Some(10), -1, -1), (None, 1, 9)]
        {
            assert_eq!(judge([5, 9, 7], asked, offset, time), None, "{asked:?}");
        }
        let claim = judge([5, 9, 7], Some(6), 2, 7);
        assert_eq!(claim.as_deref(), Some("timestamps/lookup"));
    }
}
