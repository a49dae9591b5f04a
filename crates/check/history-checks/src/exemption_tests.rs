//! Tests that each exemption applies, and is counted, when its event occurred, and that a slightly different situation
//! is a violation.

use history::{
    ACKS_ALL, ClientId, Forgetting, ForgottenProducer, Keep, Latest, LogStart, Lookup, Recovery, Retention,
    SendOutcome, Transaction, Upset, UpsetBy, Value, WrongClock,
};
use protocol::run_time::SECOND;
use protocol::{ErrorCode, LeaderEpoch, NodeId, Offset, Timestamp, TopicPartition};

use crate::age::WRONG_CLOCK;
use crate::compaction_model::{COMPACTED, REPLACED_BY_PROGRAM};
use crate::data_loss::{ELECTED_AFTER_DISK_LOSS, TRANSACTIONAL_ID_LOST_DATA, UNCLEAN_ELECTION};
use crate::fixture::{ABANDONED, Fixture, find_check};
use crate::judge::find_black_box_check;
use crate::judgement::Judgement;
use crate::record_outcome::DELETED_BEFORE_OBSERVED;
use crate::tally::Tally;
use CheckResult::Violated;

#[derive(PartialEq, Debug)]
enum CheckResult {
    Violated,
    /// The number of checked items, and the ids of the reasons for which other items were skipped.
    Passed {
        checked: u64,
        exemptions: Vec<&'static str>,
    },
}

impl CheckResult {
    fn passed_only_with(&self, exemption: &str) -> bool {
        matches!(self, Self::Passed { exemptions, .. } if exemptions[..] == [exemption])
    }
}

/// The result of a check that used one exemption, and checked this number of other items.
fn exempted(exemption: &'static str, checked: u64) -> CheckResult {
    CheckResult::Passed { checked, exemptions: vec![exemption] }
}

/// The result of a check that needed no exemption.
const fn passed(checked: u64) -> CheckResult {
    CheckResult::Passed { checked, exemptions: Vec::new() }
}

fn run_check(fixture: &Fixture, slug: &str) -> CheckResult {
    let check = find_black_box_check(find_check(slug).id).expect("a black-box check");
    let mut tally = Tally::default();
    let checked = match check(&fixture.run, &mut tally) {
        Judgement::Violated(_) => return Violated,
        Judgement::Held { judged } => judged,
        Judgement::NothingToJudge { .. } => 0,
    };
    CheckResult::Passed { checked, exemptions: tally.exempted.into_keys().map(|reason| reason.id).collect() }
}

#[test]
fn an_election_exempts_only_the_offsets_that_it_lost_and_only_records_sent_before_it() {
    // Record 1 was sent at 1 ns, acknowledged and consumed, and is missing at the end.
    let result = |check: &str, keep, first_lost_offset, elected_ns, is_unclean| {
        let mut fixture = Fixture::simulated(keep).with_acknowledged(2);
        fixture.add_read(1, 1);
        fixture.set_final_log(&[0]);
        fixture.elect_uncleanly(first_lost_offset..3, elected_ns);
        fixture.partition_facts().elections[0].is_unclean = is_unclean;
        run_check(&fixture, check)
    };
    for (check, checked) in [("acked-durable", 1), ("reads-below-high-watermark", 0)] {
        assert_eq!(result(check, Keep::Committed, 1, 5, true), exempted(UNCLEAN_ELECTION.id, checked));
        assert_eq!(result(check, Keep::Nothing, 1, 5, false), exempted(ELECTED_AFTER_DISK_LOSS.id, checked));
        assert_eq!(result(check, Keep::Committed, 1, 5, false), Violated, "the scenario permits no loss from disks");
        assert_eq!(result(check, Keep::Nothing, 2, 5, true), Violated, "the new leader had offset 1");
        assert_eq!(result(check, Keep::Nothing, 1, 0, true), Violated, "the record was sent after the election");
    }
}

#[test]
fn a_loss_on_one_replica_is_an_exemption_only_if_the_history_does_not_list_elections() {
    let mut fixture = Fixture::simulated(Keep::Nothing).with_acknowledged(1);
    fixture.set_final_log(&[]);
    fixture.lose_on_replica(0..1, 5);
    assert_eq!(run_check(&fixture, "acked-durable"), Violated);

    fixture.log_facts().are_complete = false;
    assert_eq!(
        fixture.judgement("acked-durable"),
        Judgement::NothingToJudge { why: "every item was exempt".to_owned() }
    );
}

#[test]
fn an_offset_that_an_election_lost_may_be_reused_for_only_one_new_record() {
    // The election is at 5 ns. Record 0 is sent before it, and records 1 and 2 after it.
    let consumed_at_offset_0 = |ids: [u64; 2]| {
        let mut fixture = Fixture::simulated(Keep::Committed).with_acknowledged(3);
        for id in 1..3 {
            fixture.change_send(id, |send| send.sent_ns = 7);
        }
        fixture.elect_uncleanly(0..1, 5);
        for id in ids {
            fixture.add_read(0, id);
        }
        fixture
    };

    let old_and_new = consumed_at_offset_0([0, 1]);
    assert_eq!(run_check(&old_and_new, "one-value-per-offset"), exempted(UNCLEAN_ELECTION.id, 4));
    assert_ne!(run_check(&old_and_new, "no-gap-no-step-back"), Violated);

    let both_new = consumed_at_offset_0([1, 2]);
    assert_eq!(run_check(&both_new, "one-value-per-offset"), Violated);
    assert_eq!(run_check(&both_new, "no-gap-no-step-back"), Violated);
}

#[test]
fn the_end_offset_may_decrease_only_as_far_as_the_first_offset_that_an_election_lost() {
    // The leader of epoch 2 lacks offsets 5 to 8. Each ListOffsets response is a leader epoch and an end offset.
    let result = |responses: &[(i32, i64)]| {
        let mut fixture = Fixture::simulated(Keep::Committed);
        fixture.elect_uncleanly(5..9, 1);
        for (at_ns, (epoch, end)) in (0..).zip(responses) {
            let leader_epoch = LeaderEpoch(*epoch);
            let response = Latest { partition: 0, offset: Offset(*end), leader_epoch, asked_ns: at_ns, at_ns };
            fixture.history().latest.push(response);
        }
        run_check(&fixture, "latest-never-back")
    };
    assert_eq!(result(&[(1, 9), (2, 5)]), exempted(UNCLEAN_ELECTION.id, 1));
    assert_eq!(result(&[(1, 9), (2, 4)]), Violated, "offset 4 was not lost");
    assert_eq!(result(&[(1, 9), (2, 7), (3, 6)]), Violated, "the end offset decreased again after the election");
    assert_eq!(result(&[(1, 9), (1, 5)]), Violated, "the end offset decreased before the election");
}

#[test]
fn a_duplicate_is_exempt_only_if_the_leader_lost_the_producer_state_between_the_two_copies() {
    // Record 1 was sent at 1 ns, and is stored at offsets 1 and 3. By default the leader forgot the producer's batches
    // below offset 2, and noticed that at 5 ns, when its log ended at offset 3.
    let result = |check: &str, change: fn(&mut ForgottenProducer)| {
        let mut fixture = Fixture::simulated(Keep::Committed).with_acknowledged(3);
        fixture.run.setup.producers_expire_ms = Some(3_000);
        fixture.set_final_log(&[0, 1, 2, 1]);
        let mut expiry = ForgottenProducer::new(ClientId::new(0, 0), Offset(2), Offset(3), 5, Forgetting::Expiry);
        change(&mut expiry);
        fixture.partition_facts().forgotten.push(expiry);
        run_check(&fixture, check)
    };
    // `no-duplicate` counts records, of which one is exempted. `producer-order` counts each stored copy.
    for (check, checked) in [("no-duplicate", 2), ("producer-order", 3)] {
        assert_eq!(result(check, |_| {}), exempted("producer-expired-on-leader", checked));
        assert_eq!(result(check, |expiry| expiry.client = ClientId::new(0, 1)), Violated, "another producer expired");
        assert_eq!(result(check, |expiry| expiry.from = Offset(4)), Violated, "the expiry followed the second copy");
        assert_eq!(result(check, |expiry| expiry.at_ns = 0), Violated, "the record did not exist yet");
    }
    let before_first_copy = |expiry: &mut ForgottenProducer| {
        expiry.below = Offset(1);
        expiry.from = Offset(1);
    };
    assert_eq!(result("no-duplicate", before_first_copy), Violated);
}

// uses: producer-expired-on-leader
#[test]
fn an_abandoned_send_is_exempt_only_if_a_retry_was_rejected_after_the_producer_expired() {
    // Two records are sent at 1 ns and fail at their deadline of 1,000 ns, the first with OUT_OF_ORDER_SEQUENCE_NUMBER.
    // After the producer's expiry, the leader stores a batch at 1 ns and rejects one at 1,000 ns.
    let result = |change: fn(&mut [history::Send], &mut [ForgottenProducer])| {
        let mut fixture = Fixture::simulated(Keep::Service);
        fixture.run.recovery = Some(Recovery::new(0, SECOND, 999));
        fixture.run.loads_ended_ns = SECOND;
        fixture.add_send(0, ACKS_ALL, SendOutcome::Unknown(ErrorCode::OutOfOrderSequenceNumber.code()));
        fixture.add_send(1, ACKS_ALL, ABANDONED);
        fixture.set_final_log(&[0, 1]);
        let mut batches = [(1, 1), (2, 1_000)].map(|(log_end, at_ns)| {
            ForgottenProducer::new(ClientId::new(0, 0), Offset(1), Offset(log_end), at_ns, Forgetting::Expiry)
        });
        fixture.history().sends.edit(|sends| change(sends, &mut batches));
        fixture.partition_facts().forgotten.extend(batches);
        run_check(&fixture, "progress")
    };
    assert!(result(|_, _| {}).passed_only_with("producer-expired-on-leader"));

    // The second record must have failed together with the rejected one.
    assert_eq!(result(|sends, _| sends[0].outcome = ABANDONED), Violated, "no send was rejected");
    assert_eq!(result(|sends, _| sends[1].outcome = SendOutcome::Failed(-1)), Violated, "the record could be resent");
    assert_eq!(result(|sends, _| sends[1].client = 1), Violated, "the record is from another producer");
    assert_eq!(result(|sends, _| sends[1].partition = TopicPartition::new("orders", 9)), Violated);
    assert_eq!(result(|sends, _| sends[1].intended_ns = 0), Violated, "the record had already missed its deadline");
    let failed_earlier = result(|sends, batches| {
        sends[1].done_ns = 999;
        batches[1].at_ns = 9;
    });
    assert_eq!(failed_earlier, Violated);
    let sent_after_rejection = result(|sends, batches| {
        sends[1].sent_ns = 10;
        batches[1].at_ns = 9;
    });
    assert_eq!(sent_after_rejection, Violated);

    // The leader must have stored one batch and rejected another, after the same expiry.
    assert_eq!(result(|_, batches| batches[0].at_ns = 0), Violated, "the leader knew the producer again by then");
    assert_eq!(result(|_, batches| batches[1].at_ns = 1_001), Violated, "the rejection came after the failure");
    assert_eq!(result(|_, batches| batches[0].below = Offset(0)), Violated, "nothing was stored since the expiry");
    assert_eq!(result(|_, batches| batches[1].client = ClientId::new(0, 1)), Violated, "another producer expired");
    assert_eq!(result(|_, batches| batches[1].cause = Forgetting::LogStart), Violated, "the cause was no expiry");
}

#[test]
fn without_broker_events_a_duplicate_is_exempt_only_if_the_producer_can_have_expired_before_it_was_consumed() {
    // `producer.id.expiration.ms` is 3 s.
    let result = |duplicate_consumed_ns| {
        let mut fixture = Fixture::simulated(Keep::Committed).with_acknowledged(1);
        fixture.log_facts().are_complete = false;
        fixture.run.setup.producers_expire_ms = Some(3_000);
        fixture.set_final_log(&[0, 0]);
        fixture.add_read_at(1, 0, duplicate_consumed_ns);
        run_check(&fixture, "no-duplicate")
    };
    assert_ne!(result(3 * SECOND), Violated);
    assert_eq!(result(2 * SECOND), Violated);
}

/// Runs `acked-durable` after node 1 has deleted record 0 at `deleted_ns`. `retention.ms` is 4 s. `stored_id` is the
/// record that was seen in the log before the deletion, if any.
fn check_deletion(deleted_ns: u64, stored_id: Option<u64>, clock: Option<WrongClock>) -> CheckResult {
    let mut fixture = Fixture::simulated(Keep::Committed).with_acknowledged(1);
    fixture.run.setup.kept.insert("orders".to_owned(), Retention { ms: Some(4_000), bytes: None });
    fixture.run.setup.clocks_lie = true;
    fixture.set_sparse_final_log(1..1, &[]);
    fixture.partition_facts().starts.push(LogStart::new(NodeId(1), Offset(1), deleted_ns));
    fixture.partition_facts().deleted.extend(stored_id.map(|id| (Offset(0), Value::Of(id))));
    fixture.log_facts().clocks.extend(clock);
    run_check(&fixture, "acked-durable")
}

#[test]
fn a_deleted_record_must_have_been_in_the_log_and_old_enough_when_it_was_deleted() {
    assert_eq!(check_deletion(4 * SECOND, Some(0), None), passed(1));
    assert_eq!(check_deletion(4 * SECOND, None, None), exempted(DELETED_BEFORE_OBSERVED.id, 0));
    assert_eq!(check_deletion(4 * SECOND, Some(7), None), Violated, "the log had another record");
    assert_eq!(check_deletion(3 * SECOND, Some(0), None), Violated, "the record was old enough only later");
}

#[test]
fn clock_skew_exempts_a_deletion_that_is_early_by_at_most_the_skew() {
    // Node 1 deletes the record 2 s too early, at 2 s.
    let with_skew = |node, skewed_until_ns, seconds_ahead: i64| {
        let clock = WrongClock::new(NodeId(node), 0..=skewed_until_ns, seconds_ahead * SECOND.cast_signed());
        check_deletion(2 * SECOND, Some(0), Some(clock))
    };
    assert_eq!(with_skew(1, 2 * SECOND, 2), exempted(WRONG_CLOCK.id, 0));
    assert_eq!(with_skew(2, SECOND, -2), exempted(WRONG_CLOCK.id, 0), "the slow clock may have set the timestamp");
    assert_eq!(with_skew(1, 2 * SECOND, 1), Violated, "the skew is too small");
    assert_eq!(with_skew(2, 2 * SECOND, 2), Violated, "node 2 did not delete the record");
    assert_eq!(with_skew(1, SECOND, 2), Violated, "the clock was correct again at the deletion");
}

/// Two records with the same key, in a topic whose `delete.retention.ms` is 10 s. At `cleaned_ns` the log cleaner
/// processes the offsets below `cleaned_below`. `remaining` has the offset and id of each record that is left.
fn compacted_log(cleaned_ns: u64, cleaned_below: i64, remaining: &[(i64, u64)]) -> Fixture {
    let mut fixture = Fixture::simulated(Keep::Committed).with_acknowledged(2);
    fixture.run.setup.compacted.insert("orders".to_owned(), 10_000);
    fixture.history().sends.change_all(|send| send.key = Some(1));
    fixture.partition_facts().cleanings.push((cleaned_ns, Offset(cleaned_below)));
    fixture.set_sparse_final_log(0..2, remaining);
    fixture
}

#[test]
fn a_record_may_be_missing_from_a_compacted_topic_only_if_a_cleaning_can_have_replaced_it() {
    let first_is_missing =
        |cleaned_ns, cleaned_below| run_check(&compacted_log(cleaned_ns, cleaned_below, &[(1, 1)]), "acked-durable");
    assert_eq!(first_is_missing(SECOND, 1), exempted(COMPACTED.id, 1));
    assert_eq!(first_is_missing(SECOND, 0), Violated, "the cleaner did not reach offset 0");
    assert_eq!(first_is_missing(0, 1), Violated, "the later record was not sent yet");

    let with_different_keys = |remaining: &[(i64, u64)]| {
        let mut fixture = compacted_log(SECOND, 1, remaining);
        fixture.change_send(1, |send| send.key = Some(2));
        fixture.set_sparse_final_log(0..3, remaining);
        run_check(&fixture, "acked-durable")
    };
    assert_eq!(with_different_keys(&[(1, 1), (2, 0)]), exempted(COMPACTED.id, 1), "a duplicate replaced the record");
    assert_eq!(with_different_keys(&[(1, 1)]), Violated);
}

#[test]
fn compaction_does_not_explain_a_lost_tail() {
    for (is_idempotent, is_tombstone) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut fixture = compacted_log(SECOND, 2, &[]);
        fixture.history().loads[0].idempotent = is_idempotent;
        fixture.change_send(1, |send| send.is_tombstone = is_tombstone);
        fixture.set_sparse_final_log(0..1, &[(0, 0)]);

        assert_eq!(run_check(&fixture, "acked-durable"), Violated);
        assert_eq!(run_check(&fixture, if is_tombstone { "tombstones" } else { "compaction-keeps-last" }), Violated);
    }
}

#[test]
fn removing_a_tombstone_before_delete_retention_ms_is_a_violation_unless_a_clock_was_wrong() {
    let tombstone_removed_at = |cleaned_ns| {
        let mut fixture = compacted_log(cleaned_ns, 2, &[]);
        fixture.change_send(1, |send| send.is_tombstone = true);
        fixture
    };
    assert_eq!(run_check(&tombstone_removed_at(10 * SECOND), "tombstones"), passed(1));

    let mut too_early = tombstone_removed_at(8 * SECOND);
    assert_eq!(run_check(&too_early, "tombstones"), Violated);

    too_early.log_facts().clocks.push(WrongClock::new(NodeId(1), SECOND..=SECOND, 2 * SECOND.cast_signed()));
    assert_eq!(run_check(&too_early, "tombstones"), exempted(WRONG_CLOCK.id, 0));
}

#[test]
fn an_election_exempts_a_missing_key_only_if_it_lost_the_latest_record_of_that_key() {
    let result = |first_lost_offset| {
        let mut fixture = compacted_log(SECOND, 2, &[]);
        fixture.elect_uncleanly(first_lost_offset..3, 5);
        run_check(&fixture, "compaction-keeps-last")
    };
    assert_eq!(result(1), exempted(UNCLEAN_ELECTION.id, 0));
    assert_eq!(result(2), Violated);
}

// uses: transactional-id-lost-data
#[test]
fn a_lost_commit_marker_exempts_only_the_records_that_its_transaction_replaced_in_compaction() {
    // Record 1 is transactional, and replaces record 0. An election then loses the commit marker at offset 2.
    let result = |change: fn(&mut Fixture)| {
        let mut fixture = compacted_log(SECOND, 2, &[]);
        let transaction =
            Transaction { producer: (7, 0), sends: vec![1], asked_ns: Some(SECOND), ..Default::default() };
        fixture.history().transactions.push(transaction);
        let loss = Upset::new((7, 0), 0, UpsetBy::Loss);
        fixture.log_facts().upsets.push(loss);
        fixture.partition_facts().lost_markers.push((Offset(2), loss));
        fixture.elect_uncleanly(2..3, SECOND);
        change(&mut fixture);
        run_check(&fixture, "compaction-keeps-last")
    };
    assert_eq!(result(|_| {}), exempted(TRANSACTIONAL_ID_LOST_DATA.id, 0));
    assert_eq!(result(|it| it.change_send(1, |send| send.key = Some(2))), Violated, "the keys differ");
    assert_eq!(result(|it| it.history().transactions[0].asked_ns = None), Violated, "no commit was requested");
    assert_eq!(result(|it| it.partition_facts().lost_markers[0].1.producer = (8, 0)), Violated, "another producer");
    assert_eq!(result(|it| it.partition_facts().lost_markers[0].0 = Offset(3)), Violated, "offset 3 was not lost");
    assert_eq!(result(|it| it.partition_facts().lost_markers.clear()), Violated, "no marker was lost");
    assert_eq!(result(|it| it.partition_facts().elections[0].at_ns = SECOND - 1), Violated, "no marker existed yet");
    assert_eq!(result(|it| it.partition_facts().cleanings[0].0 = SECOND - 1), Violated, "the transaction was open");
    assert_eq!(result(|it| it.partition_facts().cleanings[0].1 = Offset(1)), Violated, "record 1 was not cleaned");
    let record_above_marker = result(|it| {
        it.change_send(1, |send| send.outcome = SendOutcome::Ok(Offset(3)));
        it.partition_facts().cleanings[0].1 = Offset(4);
    });
    assert_eq!(record_above_marker, Violated, "a marker follows the records of its transaction");
}

// uses: lookup-found-marker
#[test]
fn a_timestamp_lookup_may_return_a_marker_only_if_the_marker_is_the_first_match() {
    // The records at offsets 0 and 2 have the timestamps 1 and 9. Offsets 1 and 3 are markers. The target is 5.
    let result = |returned_offset, returned_timestamp| {
        let mut fixture = Fixture::simulated(Keep::Committed);
        fixture.run.setup.transacted.push("orders".to_owned());
        fixture.set_sparse_final_log(0..4, &[(0, 0), (2, 1)]);
        fixture.final_log().times = vec![Timestamp(1), Timestamp(9)];
        let lookup = Lookup {
            asked: Some(Timestamp(5)),
            offset: Offset(returned_offset),
            timestamp: Timestamp(returned_timestamp),
        };
        fixture.final_log().lookups.push(lookup);
        run_check(&fixture, "timestamps")
    };
    assert_eq!(result(1, 6), exempted("lookup-found-marker", 0));
    assert_eq!(result(1, 4), Violated, "the marker is older than the target");
    assert_eq!(result(3, 9), Violated, "the record at offset 2 matches first");
    assert_eq!(result(0, 6), Violated, "offset 0 is no marker");
}

#[test]
fn an_overload_exempts_only_affected_partitions_that_received_records() {
    // Partition 0 cannot be read at the end of the run.
    let result = |send_count: u64, overloaded_partition: i32, are_facts_complete: bool| {
        let mut fixture = Fixture::simulated(Keep::Committed);
        fixture.run.recovery = Some(Recovery::new(0, SECOND, 0));
        fixture.run.overloaded = true;
        fixture.log_facts().are_complete = are_facts_complete;
        fixture.log_facts().overloaded.insert(TopicPartition::new("orders", overloaded_partition));
        for id in 0..send_count {
            fixture.add_send(id, ACKS_ALL, SendOutcome::Unresolved);
        }
        run_check(&fixture, "progress")
    };
    assert_eq!(result(1, 0, true), exempted("overload", 0));
    assert_eq!(result(1, 1, false), exempted("overload", 0), "the history does not say which partitions were affected");
    assert_eq!(result(0, 0, true), Violated, "the partition received no records");
    assert_eq!(result(1, 1, true), Violated, "another partition was overloaded");
}

// uses: transaction-waits-for-deleted-topic
#[test]
fn a_transactional_send_may_wait_forever_only_in_version_1_and_for_a_topic_that_stays_deleted() {
    // Only the topic `orders` exists at the end of the run.
    let result = |topic: &str, was_deleted: bool, transaction_version: u8| {
        let mut fixture = Fixture::simulated(Keep::Committed);
        fixture.run.recovery = Some(Recovery::new(0, SECOND, 0));
        fixture.add_send(0, ACKS_ALL, SendOutcome::Unresolved);
        fixture.set_final_log(&[]);
        let history = fixture.history();
        history.sends.set_partition(0, &TopicPartition::new(topic, 0));
        history.partitions = vec![history.sends.at(0).partition.clone()];
        history.gone = vec![was_deleted];
        let has_own_epoch = transaction_version == 2;
        history.transactions.push(Transaction { sends: vec![0], has_own_epoch, ..Transaction::default() });
        run_check(&fixture, "progress")
    };
    assert!(result("audit", true, 1).passed_only_with("transaction-waits-for-deleted-topic"));
    assert_eq!(result("audit", true, 2), Violated, "in version 2 the send times out");
    assert_eq!(result("audit", false, 1), Violated, "the topic was not deleted");
    assert_eq!(result("orders", true, 1), Violated, "the topic was recreated");
}

#[test]
fn a_record_from_no_workload_is_exempt_only_at_an_offset_that_a_program_wrote() {
    // The send of record 1 failed. Offset 1 of the log has `stored`.
    let result = |written_by_program: i64, stored: Value| {
        let mut fixture = Fixture::simulated(Keep::Committed).with_acknowledged(1);
        fixture.add_send(1, ACKS_ALL, SendOutcome::Failed(ErrorCode::CorruptMessage.code()));
        fixture.set_sparse_final_log(0..2, &[(0, 0)]);
        fixture.final_log().records.push((Offset(1), stored));
        fixture.partition_facts().of_programs.push(Offset(written_by_program)..Offset(written_by_program + 1));
        run_check(&fixture, "no-phantom")
    };
    assert_eq!(result(1, Value::Foreign), exempted("sent-by-program", 1));
    assert_eq!(result(0, Value::Foreign), Violated);
    assert_eq!(result(2, Value::Foreign), Violated);
    assert_eq!(result(1, Value::Of(1)), Violated, "the record is that of the failed send");
}

#[test]
fn the_latest_record_of_a_key_may_be_compacted_away_if_a_program_wrote_a_later_record() {
    // The latest record was at offset 1.
    let result = |written_by_program: i64, cleaned_below: i64| {
        let mut fixture = compacted_log(SECOND, cleaned_below, &[]);
        fixture.partition_facts().of_programs.push(Offset(written_by_program)..Offset(written_by_program + 1));
        run_check(&fixture, "compaction-keeps-last")
    };
    assert_eq!(result(2, 2), exempted(REPLACED_BY_PROGRAM.id, 0));
    assert_eq!(result(0, 2), Violated, "the program's record is older");
    assert_eq!(result(2, 1), Violated, "the cleaner did not reach offset 1");
}
