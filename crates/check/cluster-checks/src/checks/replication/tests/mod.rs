//! Tests the replication checks with hand-written sequences of events.
//!
//! The positional arguments of the fixture's most frequent calls are:
//!
//! - `append(node, offset, leader_epoch, crc)`
//! - `role(node, role, leader_epoch, log_end_offset)`
//! - `high_watermark(node, role, leader_epoch, to, isr)`
//! - `commit(leader, partition_epoch, isr)`, where the leader epoch equals the leader's id
//! - `served(node, from, to, leader_epoch)`
//! - `latest(offset, leader_epoch, requested_at, answered_at)`

mod exemptions;

use history::{Deletion, Keep, Loss, SendOutcome, Setup};
use history_checks::Judgement;
use protocol::{LeaderEpoch, NodeId, Offset};
use runtime::Observation;
use runtime::observation::{ProcessEnd, ReplicaRole};

use crate::tests::{StreamFixture, add_first_commit, cluster_with_one_commit, orders};

fn check_holds(fixture: StreamFixture, id: &str) -> bool {
    matches!(fixture.result_of(id), Judgement::Held { .. })
}

fn truncate(fixture: &mut StreamFixture, node: i32, from: i64, to: i64) {
    let from = Offset(from);
    let to = Offset(to);
    fixture.emit(node, Observation::Truncated { partition: orders(), from, to, leader_epoch: LeaderEpoch(2) });
}

// C-HWSAFE: every ISR member has the committed records.

#[test]
fn an_isr_member_may_lack_its_log_only_if_it_left_the_isr_or_the_topic_was_deleted() {
    let violation = |isr: &[i32], is_deleted: bool| {
        let mut fixture = cluster_with_one_commit(Keep::Committed);
        fixture.append(1, 1, 1, 0xbb);
        fixture.append(2, 1, 1, 0xbb);
        fixture.commit_state(1, 1, isr);
        if is_deleted {
            let topic = orders().topic;
            let topic_id = protocol::Uuid::ZERO;
            fixture.emit(3, Observation::TopicDeleted { topic, topic_id, offset: Offset(9) });
        }
        fixture.emit(3, Observation::LogRemoved { partition: orders() });
        fixture.move_high_watermark(1, ReplicaRole::Leader, 1, 2, &[1, 2, 3]);
        fixture.violated_rule("C-HWSAFE")
    };
    assert_eq!(violation(&[1, 2], false), None);
    assert_eq!(violation(&[1, 2, 3], true), None, "the topic is gone");
    let passed_member = "high-watermark-safe/passed-member";
    assert_eq!(violation(&[1, 2, 3], false).as_deref(), Some(passed_member));
}

#[test]
fn an_elected_replica_may_finish_truncating_records_that_are_not_the_committed_ones() {
    let violation = |epoch, crc| {
        let mut fixture = cluster_with_one_commit(Keep::Nothing);
        fixture.commit_state(1, 1, &[1, 3]);
        fixture.append(1, 1, 1, 0xbb);
        fixture.append(3, 1, 1, 0xbb);
        fixture.append(2, 1, epoch, crc);
        fixture.move_high_watermark(1, ReplicaRole::Leader, 1, 2, &[1, 3]);
        fixture.commit_state(2, 2, &[2]);
        fixture.take_role(2, ReplicaRole::Follower, 2, 2);
        truncate(&mut fixture, 2, 2, 1);
        fixture.violated_rule("C-HWSAFE")
    };
    assert_eq!(violation(0, 0xcc), None);
    assert_eq!(violation(1, 0xbb).as_deref(), Some("high-watermark-safe/committed-cut"));
}

#[test]
fn a_replica_that_was_removed_in_a_later_leader_epoch_may_have_a_new_empty_log() {
    let violation = |leader: i32| {
        let mut fixture = cluster_with_one_commit(Keep::Committed);
        for node in [1, 2, 3] {
            fixture.append(node, 1, 1, 0xbb);
        }
        fixture.commit_state(leader, 1, &[1, 2]);
        fixture.emit(3, Observation::LogRemoved { partition: orders() });
        fixture.take_role(3, ReplicaRole::Follower, leader, 0);
        fixture.move_high_watermark(1, ReplicaRole::Leader, 1, 2, &[1, 2, 3]);
        fixture.violated_rule("C-HWSAFE")
    };
    assert_eq!(violation(2), None);
    assert_eq!(violation(1).as_deref(), Some("high-watermark-safe/passed-member"));
}

/// A leader with no follower in its ISR moves its high watermark to `to`. Its leader epoch equals its id.
fn committed_alone(leader: i32, to: i64) -> Observation {
    Observation::HighWatermark {
        partition: orders(),
        role: ReplicaRole::Leader,
        leader_epoch: LeaderEpoch(leader),
        from: Offset(to - 1),
        to: Offset(to),
        maximal_isr: vec![NodeId(leader)],
        committed_isr: vec![NodeId(leader)],
        min_isr: 1,
    }
}

#[test]
fn a_new_isr_member_may_start_above_its_leader_only_if_the_records_between_were_deleted() {
    // Node 1 deletes the offsets 0 and 1, and later rejoins the ISR under node 2. After an unclean election, node 2 has
    // a different record at offset 1, which nobody has deleted.
    let violation_on_rejoin = |is_unclean_election: bool| {
        let mut fixture = add_first_commit(StreamFixture::with_unclean_elections(Setup::default(), true));
        fixture.commit_state(1, 1, if is_unclean_election { &[1] } else { &[1, 2] });
        fixture.append(1, 1, 1, 0xbb);
        if !is_unclean_election {
            fixture.append(2, 1, 1, 0xbb);
        }
        fixture.emit(1, committed_alone(1, 2));
        fixture.emit(1, Observation::LogStart { partition: orders(), from: Offset(0), to: Offset(2) });

        fixture.commit_state(2, 2, &[2]);
        fixture.take_role(2, ReplicaRole::Leader, 2, if is_unclean_election { 1 } else { 2 });
        if is_unclean_election {
            fixture.append(2, 1, 2, 0xcc);
            fixture.emit(2, committed_alone(2, 2));
        }
        fixture.take_role(1, ReplicaRole::Follower, 2, 2);
        fixture.commit_state(2, 3, &[1, 2]);
        fixture.violated_rule("C-HWSAFE")
    };
    assert_eq!(violation_on_rejoin(false), None);
    assert_eq!(violation_on_rejoin(true).as_deref(), Some("high-watermark-safe/skipped-records"));
}

// C-READ-HW: consumers read only committed records.

#[test]
fn records_below_the_high_watermark_may_be_read() {
    let mut fixture = cluster_with_one_commit(Keep::Committed);
    fixture.serve(1, 0, 1, 1);
    assert!(check_holds(fixture, "C-READ-HW"));
}

#[test]
fn serving_records_beyond_the_replicas_actual_high_watermark_is_a_violation() {
    let mut fixture = cluster_with_one_commit(Keep::Committed);
    fixture.append(1, 1, 1, 0xbb);
    fixture.serve(1, 0, 2, 1);
    assert_eq!(fixture.violated_rule("C-READ-HW").as_deref(), Some("reads-below-high-watermark/served-above"));
}

#[test]
fn serving_records_beyond_the_high_watermark_in_the_response_is_a_violation() {
    let mut fixture = cluster_with_one_commit(Keep::Committed);
    fixture.serve_with_high_watermark(1, 0, 0, 1, 1);
    assert_eq!(fixture.violated_rule("C-READ-HW").as_deref(), Some("reads-below-high-watermark/served-above"));
}

#[test]
fn a_follower_serving_records_that_no_leader_committed_is_a_violation() {
    let mut fixture = cluster_with_one_commit(Keep::Committed);
    fixture.append(2, 1, 1, 0xbb);
    fixture.move_high_watermark(2, ReplicaRole::Follower, 1, 2, &[]);
    fixture.serve(2, 0, 2, 1);
    assert_eq!(fixture.violated_rule("C-READ-HW").as_deref(), Some("reads-below-high-watermark/uncommitted"));
}

#[test]
fn serving_records_that_differ_from_the_committed_ones_is_a_violation() {
    let mut fixture = cluster_with_one_commit(Keep::Committed);
    truncate(&mut fixture, 2, 1, 0);
    fixture.append(2, 0, 2, 0xee);
    fixture.move_high_watermark(2, ReplicaRole::Follower, 2, 1, &[]);
    fixture.serve(2, 0, 1, 2);
    assert_eq!(fixture.violated_rule("C-READ-HW").as_deref(), Some("reads-below-high-watermark/other-records"));
}

#[test]
fn losing_a_record_that_a_consumer_has_read_is_a_violation() {
    let after_reading_lost_record = |keep| {
        let mut fixture = StreamFixture::new(keep);
        fixture.add_acknowledged_send(0, 0);
        fixture.add_acknowledged_send(1, 1);
        fixture.add_read(0, 0);
        fixture.add_read(1, 1);
        fixture.set_read_back(&[0]);
        fixture.run.losses.push(Loss {
            node: NodeId(1),
            partition: orders(),
            from: Offset(1),
            to: Offset(2),
            at_ns: 5,
        });
        fixture
    };
    let rule = "reads-below-high-watermark/read-record-gone";
    assert_eq!(after_reading_lost_record(Keep::Committed).violated_rule("C-READ-HW").as_deref(), Some(rule));
    assert!(check_holds(after_reading_lost_record(Keep::Nothing), "C-READ-HW"));
    let mut read_after_final_read = after_reading_lost_record(Keep::Committed);
    read_after_final_read.run.read_back.began_ns = Some(8);
    read_after_final_read.run.history.reads.edit(|reads| reads[0].at_ns = 7);
    assert!(
        check_holds(read_after_final_read, "C-READ-HW"),
        "the record was written and read after the final read began"
    );
    let mut nothing_lost = after_reading_lost_record(Keep::Committed);
    nothing_lost.set_read_back(&[0, 1]);
    assert!(check_holds(nothing_lost, "C-READ-HW"));
}

// C-HWMONO: the high watermark and the latest offset never decrease.

#[test]
fn a_lower_latest_offset_from_a_deposed_leader_is_allowed() {
    let mut fixture = cluster_with_one_commit(Keep::Committed);
    fixture.add_latest_offset(5, 1, 10, 11);
    fixture.add_latest_offset(7, 2, 12, 13);
    fixture.add_latest_offset(6, 1, 14, 15);
    fixture.add_latest_offset(7, 2, 16, 17);
    assert!(check_holds(fixture, "C-HWMONO"));
}

#[test]
fn a_latest_offset_below_an_earlier_response_is_a_violation_even_from_a_new_leader() {
    let rule = "latest-never-back/for-clients";
    for (epoch, requested_at) in [(1, 12), (2, 12), (2, 11)] {
        let mut fixture = StreamFixture::new(Keep::Committed);
        fixture.add_latest_offset(5, 1, 10, 11);
        fixture.add_latest_offset(4, epoch, requested_at, 20);
        assert_eq!(fixture.violated_rule("C-HWMONO").as_deref(), Some(rule), "epoch {epoch}");
    }

    let mut fixture = StreamFixture::new(Keep::Committed);
    fixture.add_latest_offset(5, 1, 10, 13);
    fixture.add_latest_offset(4, 1, 12, 14);
    assert!(check_holds(fixture, "C-HWMONO"), "the second request was sent before the first response arrived");
}

#[test]
fn a_decrease_of_the_latest_offset_is_a_violation_even_if_the_offset_recovers() {
    let mut fixture = cluster_with_one_commit(Keep::Committed);
    fixture.add_latest_offset(5, 1, 10, 11);
    fixture.add_latest_offset(4, 1, 12, 13);
    while fixture.next_event_id < 20 {
        fixture.emit(1, Observation::Note { what: String::new() });
    }
    fixture.serve(1, 0, 5, 1);
    assert_eq!(fixture.violated_rule("C-HWMONO").as_deref(), Some("latest-never-back/for-clients"));
}

#[test]
fn a_latest_offset_below_acknowledged_or_consumed_records_is_a_violation() {
    let rule = "latest-never-back/for-clients";
    let mut fixture = cluster_with_one_commit(Keep::Committed);
    fixture.acknowledge(1, 0, 0, -1, 1);
    fixture.add_latest_offset(0, 2, 50, 51);
    assert_eq!(fixture.violated_rule("C-HWMONO").as_deref(), Some(rule));

    let mut fixture = cluster_with_one_commit(Keep::Committed);
    fixture.serve(1, 0, 1, 1);
    fixture.add_latest_offset(0, 2, 50, 51);
    assert_eq!(fixture.violated_rule("C-HWMONO").as_deref(), Some(rule));

    let mut fixture = cluster_with_one_commit(Keep::Committed);
    fixture.acknowledge(1, 0, 0, 1, 1);
    fixture.add_latest_offset(0, 2, 50, 51);
    assert!(check_holds(fixture, "C-HWMONO"), "acks=1 says nothing of what is committed");
}

#[test]
fn a_leaders_high_watermark_decreasing_within_its_epoch_is_a_violation() {
    let violation_for_decrease = |node, role, epoch| {
        let mut fixture = cluster_with_one_commit(Keep::Committed);
        fixture.append(1, 1, 1, 0xbb);
        fixture.take_role(2, ReplicaRole::Leader, 2, 1);
        fixture.move_high_watermark(node, role, epoch, 0, &[1, 2, 3]);
        fixture.violated_rule("C-HWMONO")
    };
    assert_eq!(violation_for_decrease(1, ReplicaRole::Leader, 1).as_deref(), Some("latest-never-back/high-watermark"));
    assert_eq!(violation_for_decrease(3, ReplicaRole::Follower, 1), None, "a follower adopts its leader's value");
    assert_eq!(
        violation_for_decrease(2, ReplicaRole::Leader, 2),
        None,
        "a new leader starts with its value as a follower"
    );
}

// C-ACK1: a record with acks=1 is lost only in a leader change.

#[test]
fn acknowledging_an_acks_one_batch_that_was_never_appended_is_a_violation() {
    let mut fixture = cluster_with_one_commit(Keep::Committed);
    fixture.acknowledge(1, 0, 0, 1, 1);
    assert!(check_holds(fixture, "C-ACK1"));

    // Only offset 0 of epoch 1 was appended.
    for (base, last, epoch) in [(1, 1, 1), (0, 1, 1), (0, 0, 2)] {
        let mut fixture = cluster_with_one_commit(Keep::Committed);
        fixture.acknowledge(1, base, last, 1, epoch);
        assert_eq!(fixture.violated_rule("C-ACK1").as_deref(), Some("acks-one/not-in-log"));
    }
}

/// Node 1 alone appends and acknowledges record 1, which is missing at the end. `then` adds the events in between.
fn violation_for_loss_after(then: impl FnOnce(&mut StreamFixture)) -> Option<String> {
    let mut fixture = cluster_with_one_commit(Keep::Committed);
    fixture.add_send(0, -1, SendOutcome::Ok(Offset(0)));
    fixture.add_send(1, 1, SendOutcome::Ok(Offset(1)));
    fixture.append(1, 1, 1, 0xbb);
    fixture.acknowledge(1, 1, 1, 1, 1);
    then(&mut fixture);
    fixture.set_read_back(&[0]);
    fixture.violated_rule("C-ACK1")
}

#[test]
fn an_acks_one_record_may_be_lost_only_if_a_replica_without_it_is_elected() {
    let unexplained_loss = "acks-one/gone-without-reason";
    assert_eq!(violation_for_loss_after(|_| {}).as_deref(), Some(unexplained_loss));
    assert_eq!(violation_for_loss_after(|fixture| fixture.take_role(2, ReplicaRole::Leader, 2, 1)), None);
    let killed = Observation::ProcessEnded { how: ProcessEnd::Killed, why: String::new() };
    assert_eq!(
        violation_for_loss_after(|fixture| fixture.emit(1, killed)).as_deref(),
        Some(unexplained_loss),
        "no leader lacked it"
    );
    let copied = |fixture: &mut StreamFixture| {
        fixture.append(2, 1, 1, 0xbb);
        fixture.take_role(2, ReplicaRole::Leader, 2, 2);
    };
    assert_eq!(violation_for_loss_after(copied).as_deref(), Some(unexplained_loss), "the next leader had it");
    let committed_on_follower = |fixture: &mut StreamFixture| {
        fixture.append(2, 1, 1, 0xbb);
        fixture.move_high_watermark(1, ReplicaRole::Leader, 1, 2, &[1, 2]);
        fixture.take_role(2, ReplicaRole::Leader, 2, 2);
    };
    assert_eq!(violation_for_loss_after(committed_on_follower).as_deref(), Some(unexplained_loss), "it was committed");
}

#[test]
fn a_deposed_leader_may_lose_a_batch_whose_offsets_its_successor_has_acknowledged_before() {
    let mut fixture = cluster_with_one_commit(Keep::Committed);
    fixture.add_send(0, -1, SendOutcome::Ok(Offset(0)));
    fixture.add_send(1, 1, SendOutcome::Ok(Offset(2)));
    fixture.take_role(2, ReplicaRole::Leader, 2, 1);
    fixture.append(2, 1, 2, 0xbb);
    fixture.append(2, 2, 2, 0xcc);
    fixture.acknowledge(2, 2, 2, 1, 2);

    let [base, last] = [Offset(1), Offset(2)];
    let leader_epoch = LeaderEpoch(1);
    fixture.emit(1, Observation::Appended { partition: orders(), base, last, leader_epoch, crc: 0xdd, producer: None });
    fixture.acknowledge(1, 1, 2, 1, 1);
    fixture.set_read_back(&[0]);
    assert_eq!(fixture.violated_rule("C-ACK1"), None);
}

#[test]
fn a_record_with_acks_one_may_stay_uncommitted_in_a_stuck_partition() {
    let stuck = |fixture: &mut StreamFixture| {
        let class = history::StuckClass::RottenData;
        let stuck = history::Stuck { in_core: false, partition: Some(orders()), class, allowed: true, why: "".into() };
        fixture.run.stuck.push(stuck);
    };
    assert_eq!(violation_for_loss_after(stuck), None);
    let committed = |fixture: &mut StreamFixture| {
        stuck(fixture);
        fixture.append(2, 1, 1, 0xbb);
        fixture.move_high_watermark(1, ReplicaRole::Leader, 1, 2, &[1, 2]);
    };
    assert_eq!(violation_for_loss_after(committed).as_deref(), Some("acks-one/gone-without-reason"));
}

// C-START: the log start offset never decreases, and deleted records stay deleted.

fn open_log(fixture: &mut StreamFixture, start: i64, clean: bool) {
    let start = Offset(start);
    let end = Offset(9);
    fixture.emit(1, Observation::LogOpened { partition: orders(), start, end, clean, producers: Some(Vec::new()) });
}

fn move_log_start(fixture: &mut StreamFixture, from: i64, to: i64) {
    fixture.emit(1, Observation::LogStart { partition: orders(), from: Offset(from), to: Offset(to) });
}

/// Node 1 is a follower with the log start offset 3, the high watermark 5 and the log end offset 9.
fn with_log_start_3() -> StreamFixture {
    let mut fixture = StreamFixture::new(Keep::Committed);
    open_log(&mut fixture, 0, true);
    fixture.take_role(1, ReplicaRole::Follower, 1, 9);
    fixture.move_high_watermark(1, ReplicaRole::Follower, 1, 5, &[]);
    move_log_start(&mut fixture, 0, 3);
    fixture
}

#[test]
fn a_log_start_may_rise_to_the_high_watermark() {
    let mut fixture = with_log_start_3();
    move_log_start(&mut fixture, 3, 5);
    assert!(check_holds(fixture, "C-START"));
}

#[test]
fn a_log_start_above_the_high_watermark_is_a_violation() {
    let mut fixture = with_log_start_3();
    move_log_start(&mut fixture, 3, 6);
    assert_eq!(fixture.violated_rule("C-START").as_deref(), Some("log-start-monotone/above-high-watermark"));
}

#[test]
fn a_decreasing_log_start_is_a_violation_unless_the_log_is_emptied_in_the_same_instant() {
    let mut fixture = with_log_start_3();
    move_log_start(&mut fixture, 3, 2);
    assert_eq!(fixture.violated_rule("C-START").as_deref(), Some("log-start-monotone/back"));

    let mut fixture = with_log_start_3();
    move_log_start(&mut fixture, 3, 2);
    fixture.emit_in_same_instant(1, Observation::Truncating { partition: orders(), to: Offset::ZERO });
    assert!(check_holds(fixture, "C-START"));

    let mut fixture = with_log_start_3();
    fixture.emit(1, Observation::Truncating { partition: orders(), to: Offset::ZERO });
    fixture.emit_in_same_instant(1, Observation::LogStart { partition: orders(), from: Offset(3), to: Offset(2) });
    assert!(check_holds(fixture, "C-START"));
}

#[test]
fn a_truncation_below_the_log_start_may_lower_the_log_start() {
    let violation_after_truncation_to = |to| {
        let mut fixture = with_log_start_3();
        truncate(&mut fixture, 1, 9, to);
        fixture.emit_in_same_instant(1, Observation::LogStart { partition: orders(), from: Offset(3), to: Offset(2) });
        fixture.violated_rule("C-START")
    };
    assert_eq!(violation_after_truncation_to(2), None);
    assert_eq!(violation_after_truncation_to(3).as_deref(), Some("log-start-monotone/back"));
}

#[test]
fn the_log_start_may_decrease_across_a_restart_only_after_an_unclean_stop() {
    let restart = |how, start| {
        let mut fixture = with_log_start_3();
        fixture.emit(1, Observation::ProcessEnded { how, why: String::new() });
        open_log(&mut fixture, start, how == ProcessEnd::Exited);
        fixture.violated_rule("C-START")
    };
    assert_eq!(restart(ProcessEnd::Exited, 3), None);
    assert_eq!(restart(ProcessEnd::Killed, 0), None);
    assert_eq!(restart(ProcessEnd::Exited, 0).as_deref(), Some("log-start-monotone/back-over-clean-stop"));
}

/// DeleteRecords has deleted the offsets below 2, and was answered at time 50. `then` adds the later events. Returns
/// the violated rule of C-START, if any.
fn violation_after_deletion(then: impl FnOnce(&mut StreamFixture)) -> Option<String> {
    let mut fixture = cluster_with_one_commit(Keep::Committed);
    fixture.commit_state(1, 0, &[1, 2]);
    let partition = orders();
    let below = Offset(2);
    fixture.run.history.deletions.push(Deletion { partition, below, answered_ns: Some(50) });
    for id in 0..4 {
        fixture.add_acknowledged_send(id, id.cast_signed());
    }
    fixture.set_read_back(&[0, 1, 2, 3]);
    fixture.run.read_back.partitions.get_mut(&orders()).expect("read back").start = Offset(2);
    then(&mut fixture);
    fixture.violated_rule("C-START")
}

#[test]
fn deleted_records_in_a_later_fetch_or_in_the_final_log_are_a_violation() {
    let rule = Some("log-start-monotone/deleted-records-back");
    // A consumer receives records, each with its offset and the time at which it arrives.
    let receive = |records: [(i64, u64); 2]| {
        violation_after_deletion(|fixture| {
            for (offset, at_ns) in records {
                fixture.add_read(offset, offset.cast_unsigned());
                fixture.run.history.reads.edit(|reads| reads.last_mut().expect("just read").at_ns = at_ns);
            }
        })
    };
    assert_eq!(violation_after_deletion(|_| ()), None);
    assert_eq!(receive([(0, 51), (1, 52)]).as_deref(), rule);
    assert_eq!(receive([(0, 49), (1, 52)]), None, "the Fetch may have been sent before the deletion");
    assert_eq!(receive([(2, 51), (3, 52)]), None);

    let lower_final_log_start = |fixture: &mut StreamFixture| {
        fixture.run.read_back.partitions.get_mut(&orders()).expect("read back").start = Offset(1)
    };
    assert_eq!(violation_after_deletion(lower_final_log_start).as_deref(), rule);
}

#[test]
fn a_slow_consumer_may_process_buffered_records_that_only_a_follower_was_seen_to_delete() {
    let violated = violation_after_deletion(|fixture| {
        for offset in 1..3 {
            fixture.append(2, offset, 1, 0xbb);
        }
        fixture.move_high_watermark(2, ReplicaRole::Follower, 1, 3, &[]);
        fixture.emit(2, Observation::LogStart { partition: orders(), from: Offset(0), to: Offset(3) });
        for (offset, at_ns) in [(0, 70), (1, 71)] {
            fixture.add_read(offset, offset.cast_unsigned());
            fixture.run.history.reads.edit(|reads| reads.last_mut().expect("just read").at_ns = at_ns);
        }
    });
    assert_eq!(violated, None);
}

#[test]
fn a_slow_consumer_may_process_deleted_records_only_if_they_were_served_before_the_deletion() {
    // Node 1 moves its log start offset to `start`, and serves the offsets 0 and 1 at the time `at_ns`.
    let violation_for_serving = |at_ns, start| {
        violation_after_deletion(|fixture| {
            for offset in 1..3 {
                fixture.append(1, offset, 1, 0xbb);
            }
            fixture.move_high_watermark(1, ReplicaRole::Leader, 1, 3, &[1, 2]);
            move_log_start(fixture, 0, start);
            fixture.next_event_id = at_ns;
            let from = Offset(0);
            let to = Offset(2);
            let leader_epoch = LeaderEpoch(1);
            fixture.emit(1, Observation::Served { partition: orders(), from, to, high_watermark: to, leader_epoch });
            for (offset, at_ns) in [(0, 70), (1, 71)] {
                fixture.add_read(offset, offset.cast_unsigned());
                fixture.run.history.reads.edit(|reads| reads.last_mut().expect("just read").at_ns = at_ns);
            }
        })
    };
    assert_eq!([violation_for_serving(48, 2), violation_for_serving(48, 3)], [None, None]);
    for (at_ns, start) in [(51, 2), (51, 3), (48, 1)] {
        assert_eq!(violation_for_serving(at_ns, start).as_deref(), Some("log-start-monotone/deleted-records-back"));
    }
}

#[test]
fn deleted_records_may_reappear_only_on_a_follower_that_was_out_of_sync_or_crashed() {
    // Nodes 1 and 2 delete the records. Then the node `killed` restarts with its log start at 0, and `leader` is
    // elected.
    let violation_for_undone_deletion = |killed: Option<i32>, leader: i32| {
        violation_after_deletion(|fixture| {
            let partition = orders();
            for node in [1, 2] {
                fixture.append(node, 1, 1, 0xbb);
            }
            for (node, role) in [(1, ReplicaRole::Leader), (2, ReplicaRole::Follower)] {
                fixture.move_high_watermark(node, role, 1, 2, &[1, 2]);
                fixture.emit(node, Observation::LogStart { partition: orders(), from: Offset(0), to: Offset(2) });
            }
            fixture.next_event_id = 60;
            if let Some(node) = killed {
                fixture.emit(node, Observation::ProcessEnded { how: ProcessEnd::Killed, why: String::new() });
                let start = Offset(0);
                let end = Offset(2);
                fixture.emit(
                    node,
                    Observation::LogOpened { partition, start, end, clean: false, producers: Some(Vec::new()) },
                );
            }
            fixture.take_role(leader, ReplicaRole::Leader, 2, 2);
            fixture.run.read_back.partitions.get_mut(&orders()).expect("read back").start = Offset(0);
        })
    };
    assert_eq!(violation_for_undone_deletion(Some(2), 2), None);
    assert_eq!(violation_for_undone_deletion(None, 3), None, "it was not in sync");
    assert_eq!(violation_for_undone_deletion(Some(3), 2).as_deref(), Some("log-start-monotone/deleted-records-back"));
    assert_eq!(violation_for_undone_deletion(Some(1), 2).as_deref(), Some("log-start-monotone/deletion-forgotten"));
}

// C-LEADERCOMP: a new leader has all committed records.

/// Node 2 leads epoch 3 and commits offset 1 with node 3. Only then does the node `late` begin to lead epoch 2.
fn with_delayed_leader(late: i32) -> StreamFixture {
    let mut fixture = cluster_with_one_commit(Keep::Committed);
    fixture.take_role(2, ReplicaRole::Leader, 3, 1);
    fixture.take_role(3, ReplicaRole::Follower, 3, 1);
    fixture.append(2, 1, 3, 0xbb);
    fixture.append(3, 1, 3, 0xbb);
    fixture.move_high_watermark(2, ReplicaRole::Leader, 3, 2, &[2, 3]);
    fixture.take_role(late, ReplicaRole::Leader, 2, 1);
    fixture
}

#[test]
fn a_delayed_leader_of_an_old_epoch_may_lack_records_committed_in_later_epochs() {
    assert!(check_holds(with_delayed_leader(1), "C-LEADERCOMP"));
}

#[test]
fn a_delayed_leader_of_an_old_epoch_must_have_the_records_committed_before_that_epoch() {
    let mut fixture = with_delayed_leader(3);
    truncate(&mut fixture, 1, 1, 0);
    fixture.take_role(1, ReplicaRole::Leader, 2, 0);
    assert_eq!(fixture.violated_rule("C-LEADERCOMP").as_deref(), Some("leader-complete/lacks-records"));
}
