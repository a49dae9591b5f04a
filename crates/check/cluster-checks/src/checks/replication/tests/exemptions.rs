//! Tests that each exemption of the replication checks covers its case, and nothing just outside that case.
//!
//! A result of `None` from [`exemptions`] means a violation. `mod.rs` lists the arguments of the fixture's calls.

use std::sync::Arc;

use history::{Keep, Setup};
use history_checks::Judgement;
use history_checks::data_loss::{ELECTED_AFTER_DISK_LOSS, UNCLEAN_ELECTION};
use protocol::messages::DeleteRecordsRequest;
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use protocol::run_time::SECOND;
use protocol::{ApiKey, LeaderEpoch, Message, NodeId, Offset};
use runtime::observation::{ProcessEnd, ProducerBatch, ReplicaRole};
use runtime::{DiskFaultKind, Fact, Frame, Observation, Outgoing, Route, WireMessage};

use crate::checks::replication::checker::{ReplicationChecker, TAKEOVER_WITH_OTHER_BATCH};
use crate::event::{Stamped, StampedFact};
use crate::tests::rig::CheckerRig;
use crate::tests::{StreamFixture, add_first_commit, cluster_with_one_commit, orders};

/// The ids of the exemptions that the check `id` has used. `None` if the check is violated.
fn exemptions(mut fixture: StreamFixture, id: &str) -> Option<Vec<&'static str>> {
    fixture.auditor.gather_facts(&mut fixture.run);
    let (judgement, exempted) = crate::tests::finish_check(&mut fixture.auditor, &fixture.run, id);
    let is_violated = matches!(judgement, Judgement::Violated(_));
    (!is_violated).then(|| exempted.into_keys().map(|reason| reason.id).collect())
}

/// The node's process ends in the way `how`, and the next process opens a log that ends at the offset `end`.
fn restart(fixture: &mut StreamFixture, node: i32, how: ProcessEnd, end: i64) {
    fixture.emit(node, Observation::ProcessEnded { how, why: String::new() });
    let start = Offset::ZERO;
    let end = Offset(end);
    fixture.emit(
        node,
        Observation::LogOpened { partition: orders(), start, end, clean: false, producers: Some(Vec::new()) },
    );
}

/// Offset 0 is on all three nodes, and offset 1 is committed with the ISR {1, 2}. Both records are acknowledged.
fn with_two_committed_records(setup: Setup, is_unclean: bool) -> StreamFixture {
    let mut fixture = add_first_commit(StreamFixture::with_unclean_elections(setup, is_unclean));
    fixture.commit_state(1, 1, &[1, 2]);
    for node in [1, 2] {
        fixture.append(node, 1, 1, 0xbb);
    }
    fixture.move_high_watermark(1, ReplicaRole::Leader, 1, 2, &[1, 2]);
    for id in 0..2 {
        fixture.add_acknowledged_send(id, id.cast_signed());
    }
    fixture
}

#[test]
fn an_unclean_election_exempts_only_the_records_that_the_new_leader_lacks() {
    let elect = |id: &str, is_allowed, leader, final_records: &[u64]| {
        let mut fixture = with_two_committed_records(Setup::default(), is_allowed);
        if leader == 2 {
            restart(&mut fixture, 2, ProcessEnd::Killed, 1);
        }
        fixture.commit_state(leader, 2, &[leader]);
        fixture.take_role(leader, ReplicaRole::Leader, leader, 1);
        fixture.set_read_back(final_records);
        exemptions(fixture, id)
    };
    for id in ["C-ACK", "C-LEADERCOMP"] {
        assert_eq!(elect(id, true, 3, &[0]), Some(vec![UNCLEAN_ELECTION.id]));
        assert_eq!(elect(id, false, 3, &[0]), None, "the topic forbids it");
        assert_eq!(elect(id, true, 2, &[0]), None, "the leader was in sync");
    }
    assert_eq!(elect("C-ACK", true, 3, &[]), None, "the leader had offset 0");
}

#[test]
fn lost_records_that_a_follower_still_serves_do_not_raise_the_expected_latest_offset() {
    // Node 2 serves offset 1, which the unclean leader 3 lacks. The latest offset 1 is wrong only if node 2 has served
    // a record that it fetched from node 3.
    let check_holds = |is_copied_again| {
        let mut fixture = with_two_committed_records(Setup::default(), true);
        fixture.commit_state(3, 2, &[3]);
        fixture.take_role(2, ReplicaRole::Follower, 3, 2);
        fixture.serve(2, 1, 2, 3);
        fixture.take_role(3, ReplicaRole::Leader, 3, 1);
        if is_copied_again {
            restart(&mut fixture, 2, ProcessEnd::Killed, 1);
            fixture.take_role(2, ReplicaRole::Follower, 3, 1);
            fixture.append(2, 1, 3, 0xcc);
            fixture.serve(2, 1, 2, 3);
        }
        fixture.add_latest_offset(1, 3, SECOND, SECOND);
        exemptions(fixture, "C-HWMONO").is_some()
    };
    assert_eq!([false, true].map(check_holds), [true, false]);
}

#[test]
fn a_delayed_unclean_leader_may_report_a_lower_latest_offset_but_exempts_no_loss() {
    // Node 3 begins to lead epoch 3 only after node 4, which has both records, has begun to lead epoch 4.
    let after_delayed_election = |id: &str, end, final_records: &[u64]| {
        let mut fixture = with_two_committed_records(Setup::default(), true);
        fixture.add_latest_offset(2, 1, 10, 11);
        fixture.commit_state(3, 2, &[3]);
        fixture.commit_state(4, 3, &[4]);
        fixture.append(4, 0, 1, 0xaa);
        fixture.append(4, 1, 1, 0xbb);
        fixture.take_role(4, ReplicaRole::Leader, 4, 2);
        fixture.take_role(3, ReplicaRole::Leader, 3, 1);
        fixture.add_latest_offset(end, 3, 50, 51);
        fixture.set_read_back(final_records);
        exemptions(fixture, id)
    };
    assert_eq!(after_delayed_election("C-HWMONO", 1, &[0, 1]), Some(vec![UNCLEAN_ELECTION.id]));
    assert_eq!(after_delayed_election("C-HWMONO", 0, &[0, 1]), None, "the late leader had offset 0");
    assert_eq!(after_delayed_election("C-ACK", 1, &[0, 1]), Some(vec![]));
    assert_eq!(after_delayed_election("C-ACK", 1, &[0]), None, "the last leader had offset 1");
}

#[test]
fn a_loss_is_exempted_only_if_the_elected_replica_lost_the_record_in_a_power_failure() {
    let lose_record_1 = |elr, crashed: &[i32], how, leader| {
        let mut fixture = with_two_committed_records(Setup { keep: Keep::Nothing, elr, ..Setup::default() }, false);
        for node in crashed.iter() {
            restart(&mut fixture, *node, how, 1);
        }
        fixture.take_role(leader, ReplicaRole::Leader, 2, if crashed.contains(&leader) { 1 } else { 2 });
        fixture.set_read_back(&[0]);
        exemptions(fixture, "C-ACK")
    };
    assert_eq!(lose_record_1(false, &[2], ProcessEnd::PowerLost, 2), Some(vec![ELECTED_AFTER_DISK_LOSS.id]));
    assert_eq!(lose_record_1(false, &[2], ProcessEnd::PowerLost, 1), None, "the leader has lost nothing");
    assert_eq!(lose_record_1(false, &[2], ProcessEnd::Killed, 2), None, "the page cache stays");
    assert_eq!(lose_record_1(true, &[1, 2], ProcessEnd::PowerLost, 2), Some(vec![ELECTED_AFTER_DISK_LOSS.id]));
    assert_eq!(lose_record_1(true, &[2, 3], ProcessEnd::PowerLost, 2), None, "node 1 is still eligible");
}

#[test]
fn a_replica_that_never_had_the_record_may_replace_an_equally_short_log() {
    let elect_node_3 = |how| {
        let mut fixture = with_two_committed_records(Setup { keep: Keep::Nothing, ..Setup::default() }, false);
        for node in [1, 2] {
            restart(&mut fixture, node, how, 1);
        }
        fixture.take_role(3, ReplicaRole::Leader, 2, 1);
        fixture.set_read_back(&[0]);
        exemptions(fixture, "C-ACK")
    };
    assert_eq!(elect_node_3(ProcessEnd::PowerLost), Some(vec![ELECTED_AFTER_DISK_LOSS.id]));
    assert_eq!(elect_node_3(ProcessEnd::Killed), None, "no fault explains the loss");
}

#[test]
fn an_isr_member_may_lack_only_the_records_that_it_lost_in_a_power_failure() {
    let advance_high_watermark = |to: i64| {
        let mut fixture = cluster_with_one_commit(Keep::Committed);
        for (node, offset) in [(1, 1), (2, 1), (1, 2)] {
            fixture.append(node, offset, 1, 0xbb);
        }
        restart(&mut fixture, 2, ProcessEnd::PowerLost, 1);
        fixture.move_high_watermark(1, ReplicaRole::Leader, 1, to, &[1, 2]);
        exemptions(fixture, "C-HWSAFE")
    };
    assert_eq!(advance_high_watermark(2), Some(vec!["isr-member-lost-disk"]));
    assert_eq!(advance_high_watermark(3), None);
}

#[test]
fn a_superseded_process_counts_only_for_records_it_fetched_while_its_node_is_outside_the_isr() {
    let advance_high_watermark = |host: &str, to: i64, isr: &[i32]| {
        let mut fixture = cluster_with_one_commit(Keep::Committed);
        fixture.commit_state(1, 1, isr);
        for offset in [1, 2] {
            fixture.append(1, offset, 1, 0xbb);
        }
        let base = Offset(1);
        let leader_epoch = LeaderEpoch(1);
        let what =
            Observation::Appended { partition: orders(), base, last: base, leader_epoch, crc: 0xbb, producer: None };
        let event = Stamped { id: 99, at_ns: 99, host: Arc::from(host), node: NodeId::NONE, cause: 0, what };
        fixture.auditor.observe_superseded(event);
        fixture.move_high_watermark(1, ReplicaRole::Leader, 1, to, &[1, 2]);
        exemptions(fixture, "C-HWSAFE")
    };
    assert_eq!(advance_high_watermark("b2", 2, &[1]), Some(vec!["copied-by-former-process"]));
    assert_eq!(advance_high_watermark("b2", 3, &[1]), None);
    assert_eq!(advance_high_watermark("b3", 2, &[1]), None);
    assert_eq!(advance_high_watermark("b2", 2, &[1, 2]), None, "the twin may be elected");
}

/// After the events of `then`, node 2 serves a record that no current leader has committed.
fn serve_uncommitted_record_after(then: impl FnOnce(&mut StreamFixture)) -> Option<Vec<&'static str>> {
    let mut fixture = cluster_with_one_commit(Keep::Committed);
    fixture.emit(1, Observation::ProcessStarted);
    then(&mut fixture);
    fixture.append(2, 1, 1, 0xbb);
    fixture.move_high_watermark(2, ReplicaRole::Follower, 1, 2, &[]);
    fixture.serve(2, 0, 2, 1);
    exemptions(fixture, "C-READ-HW")
}

#[test]
fn a_takeover_exempts_only_the_batches_that_the_new_disk_has_in_another_epoch() {
    let exempted = |epoch: i32| {
        let mut checker = CheckerRig::<ReplicationChecker>::default();
        let appended = |offset: i64, epoch: i32| {
            let base = Offset(offset);
            let leader_epoch = LeaderEpoch(epoch);
            Observation::Appended { partition: orders(), base, last: base, leader_epoch, crc: 7, producer: None }
        };
        for (host, what) in [
            ("b1", Observation::ProcessStarted),
            ("b1", appended(0, 1)),
            ("b1", appended(1, 1)),
            ("b1-twin", Observation::ProcessStarted),
            ("b1-twin", appended(1, epoch)),
            ("b1-twin", appended(2, epoch)),
            ("b1", Observation::ProcessStarted),
        ] {
            checker.observe(&Stamped { id: 9, at_ns: 9, host: Arc::from(host), node: NodeId(1), cause: 0, what });
        }
        checker.log_matching.exempted.get(&TAKEOVER_WITH_OTHER_BATCH).copied()
    };
    assert_eq!([2, 1].map(exempted), [Some(2), None]);
}

#[test]
fn a_returning_original_broker_may_lose_only_the_batches_in_which_its_duplicate_differed() {
    let elect = |duplicate_epoch, final_records: &[u64]| {
        let mut fixture = add_first_commit(StreamFixture::new(Keep::Nothing));
        fixture.emit(1, Observation::ProcessStarted);
        fixture.append(1, 1, 1, 0xbb);
        let what = Observation::ProcessStarted;
        let event = Stamped { id: 99, at_ns: 99, host: Arc::from("b1-twin"), node: NodeId(1), cause: 0, what };
        fixture.auditor.observe(event);
        fixture.append(1, 1, duplicate_epoch, 0xbb);
        fixture.move_high_watermark(1, ReplicaRole::Leader, duplicate_epoch, 2, &[1]);
        for id in 0..2 {
            fixture.add_acknowledged_send(id, id.cast_signed());
        }
        fixture.emit(1, Observation::ProcessEnded { how: ProcessEnd::PowerLost, why: String::new() });
        fixture.emit(1, Observation::ProcessStarted);
        restart(&mut fixture, 1, ProcessEnd::Killed, 3);
        fixture.take_role(1, ReplicaRole::Leader, 3, 3);
        fixture.set_read_back(final_records);
        exemptions(fixture, "C-ACK")
    };
    assert_eq!(elect(2, &[0]), Some(vec![ELECTED_AFTER_DISK_LOSS.id]));
    assert_eq!(elect(2, &[]), None, "both disks had offset 0");
    assert_eq!(elect(1, &[0]), None, "both disks had offset 1");
}

#[test]
fn a_wrong_batch_that_both_disks_have_is_a_violation_even_after_a_takeover() {
    let with_original_of = |epoch: i32| {
        let mut fixture = add_first_commit(StreamFixture::new(Keep::Committed));
        fixture.append(1, 1, 1, 0xbb);
        fixture.move_high_watermark(1, ReplicaRole::Leader, 1, 2, &[1]);
        fixture.emit(2, Observation::ProcessStarted);
        fixture.append(2, 1, epoch, 0xbb);
        let base = Offset(1);
        let leader_epoch = LeaderEpoch(2);
        let wrong =
            Observation::Appended { partition: orders(), base, last: base, leader_epoch, crc: 0xbb, producer: None };
        for what in [Observation::ProcessStarted, wrong] {
            let event = Stamped { id: 99, at_ns: 99, host: Arc::from("b2-twin"), node: NodeId(2), cause: 0, what };
            fixture.auditor.observe(event);
        }
        fixture.emit(2, Observation::ProcessStarted);
        fixture.append(2, 2, epoch, 0xcc);
        fixture.move_high_watermark(2, ReplicaRole::Follower, 1, 2, &[]);
        exemptions(fixture, "C-LOGMATCH")
    };
    assert_eq!([1, 2].map(with_original_of), [Some(vec![TAKEOVER_WITH_OTHER_BATCH.id]), None]);
}

#[test]
fn consumers_may_read_records_that_a_superseded_leader_has_committed() {
    let after_superseded_high_watermark = |role, to| {
        serve_uncommitted_record_after(|fixture| {
            let what = Observation::ProcessStarted;
            let event = Stamped { id: 9, at_ns: 9, host: "b1-twin".into(), node: NodeId(1), cause: 0, what };
            fixture.auditor.observe(event);
            let what = Observation::HighWatermark {
                partition: orders(),
                role,
                leader_epoch: LeaderEpoch(1),
                from: Offset(1),
                to: Offset(to),
                maximal_isr: Vec::new(),
                committed_isr: Vec::new(),
                min_isr: 1,
            };
            let event = Stamped { id: 10, at_ns: 10, host: "b1".into(), node: NodeId::NONE, cause: 0, what };
            fixture.auditor.observe_superseded(event);
        })
    };
    assert_eq!(after_superseded_high_watermark(ReplicaRole::Leader, 2), Some(vec![]));
    assert_eq!(after_superseded_high_watermark(ReplicaRole::Leader, 1), None, "the takeover alone excuses nothing");
    assert_eq!(after_superseded_high_watermark(ReplicaRole::Follower, 2), None);
}

#[test]
fn neither_corruption_nor_a_crash_exempts_an_uncommitted_read() {
    let corrupt_file = |path: &str| {
        let what = Observation::DiskFault { fault: DiskFaultKind::BitRot, path: path.to_owned(), error: false };
        serve_uncommitted_record_after(|fixture| fixture.emit(2, what))
    };
    assert_eq!(corrupt_file("orders-0/00000000000000000000.log"), None);
    assert_eq!(serve_uncommitted_record_after(|fixture| restart(fixture, 2, ProcessEnd::PowerLost, 1)), None);
}

#[test]
fn a_duplicate_is_exempted_only_if_the_leader_expired_the_producer_when_that_was_due() {
    // Producers expire after 3 s. `node` expires one at `at_ns`, while its clock is `ahead_ns` ahead.
    let append_duplicate_after_expiry = |node: i32, at_ns: u64, ahead_ns: i64| {
        let mut fixture = StreamFixture::with_unclean_elections(
            Setup { producers_expire_ms: Some(3_000), ..Setup::default() },
            false,
        );
        fixture.run.history.loads[0].idempotent = true;
        fixture.take_role(1, ReplicaRole::Leader, 1, 0);
        let batch = ProducerBatch { id: 7, epoch: 0, base_sequence: 0 };
        for node in [1, 2] {
            fixture.append_producer_batch(node, 0, batch);
        }
        fixture.move_high_watermark(1, ReplicaRole::Leader, 1, 1, &[1, 2]);
        fixture.add_acknowledged_send(0, 0);
        let expired = Fact::ProducerExpired { partition: orders(), id: 7, last: Offset(0), next: Offset(1) };
        for what in [Fact::ClockSet { before_ns: 0, after_ns: ahead_ns, drift_ppm: 0 }, expired] {
            let fact = StampedFact::new(0, at_ns, Arc::from(format!("b{node}")), NodeId(node), what);
            fixture.auditor.observe_fact(fact);
        }
        fixture.next_event_id = at_ns;
        fixture.append_producer_batch(1, 1, batch);
        fixture.set_read_back(&[0, 0]);
        exemptions(fixture, "C-DUP")
    };
    let expired = Some(vec!["producer-expired-on-leader"]);
    assert_eq!(append_duplicate_after_expiry(1, 3 * SECOND, 0), expired);
    assert_eq!(append_duplicate_after_expiry(1, 2 * SECOND, 1_000_000_000), expired, "its clock was ahead");
    assert_eq!(append_duplicate_after_expiry(1, 2 * SECOND, 0), None, "it was not due");
    assert_eq!(append_duplicate_after_expiry(2, 3 * SECOND, 0), None, "a follower forgot it");
}

#[test]
fn a_deposed_leader_may_pass_an_isr_member_only_if_that_member_follows_an_unclean_leader() {
    let advance_high_watermark = |is_unclean, member_epoch| {
        let mut fixture = with_two_committed_records(Setup::default(), is_unclean);
        fixture.commit_state(3, 2, &[3]);
        fixture.take_role(3, ReplicaRole::Leader, 3, 1);
        fixture.take_role(2, ReplicaRole::Follower, member_epoch, 2);
        fixture.append(1, 2, 1, 0xcc);
        fixture.move_high_watermark(1, ReplicaRole::Leader, 1, 3, &[1, 2]);
        exemptions(fixture, "C-HWSAFE")
    };
    assert_eq!(advance_high_watermark(true, 3), Some(vec![UNCLEAN_ELECTION.id]));
    assert_eq!(advance_high_watermark(true, 1), None, "the member still follows the former leader");
    assert_eq!(advance_high_watermark(false, 3), None, "the topic forbids the election");
}

#[test]
fn records_that_a_deposed_leader_commits_after_an_unclean_election_count_as_lost_by_it() {
    let mut fixture = with_two_committed_records(Setup::default(), true);
    fixture.commit_state(3, 2, &[3]);
    fixture.take_role(3, ReplicaRole::Leader, 3, 1);
    for node in [1, 2] {
        fixture.append(node, 2, 1, 0xcc);
    }
    fixture.move_high_watermark(1, ReplicaRole::Leader, 1, 3, &[1, 2]);
    fixture.auditor.gather_facts(&mut fixture.run);
    let elections = &fixture.run.crashes.log_facts.of(&orders()).elections;
    let lost_ranges: Vec<_> = elections.iter().map(|it| (it.leader_epoch, it.offsets.clone())).collect();
    assert_eq!(lost_ranges, [(LeaderEpoch(3), Offset(1)..Offset(3))]);
}

#[test]
fn an_unclean_election_exempts_a_record_that_a_superseded_leader_committed_in_an_earlier_epoch() {
    // At 1 s, a superseded process in this `role` and `epoch` moves its high watermark from 2 to `to`. A record that
    // was acknowledged at `offset` is missing at the end.
    let lose_record_sent_during = |(sent_ns, done_ns), offset, to, epoch, role| {
        let mut fixture = with_two_committed_records(Setup::default(), true);
        fixture.commit_state(3, 2, &[3]);
        fixture.take_role(3, ReplicaRole::Leader, 3, 1);
        let what = Observation::HighWatermark {
            partition: orders(),
            role,
            leader_epoch: LeaderEpoch(epoch),
            from: Offset(2),
            to: Offset(to),
            maximal_isr: Vec::new(),
            committed_isr: Vec::new(),
            min_isr: 1,
        };
        let event = Stamped { id: 99, at_ns: SECOND, host: "b1".into(), node: NodeId::NONE, cause: 0, what };
        fixture.auditor.observe_superseded(event);
        fixture.add_acknowledged_send(2, offset);
        fixture.run.history.sends.change(2, |send| send.sent_ns = sent_ns);
        fixture.run.history.sends.change(2, |send| send.done_ns = done_ns);
        fixture.set_read_back(&[0]);
        exemptions(fixture, "C-ACK")
    };
    let committed_up_to = |to, epoch, role| lose_record_sent_during((SECOND, SECOND), 3, to, epoch, role);
    assert_eq!(
        lose_record_sent_during((SECOND - 2, SECOND - 1), 3, 4, 1, ReplicaRole::Leader),
        None,
        "the new leader had acknowledged it"
    );
    assert_eq!(
        lose_record_sent_during((SECOND, SECOND), 1, 4, 1, ReplicaRole::Leader),
        None,
        "that commit was of other offsets"
    );
    assert_eq!(
        lose_record_sent_during((SECOND + 1, SECOND + 2), 3, 4, 1, ReplicaRole::Leader),
        None,
        "it was sent after that commit"
    );
    assert_eq!(committed_up_to(4, 1, ReplicaRole::Leader), Some(vec![UNCLEAN_ELECTION.id]));
    assert_eq!(committed_up_to(3, 1, ReplicaRole::Leader), None);
    assert_eq!(committed_up_to(4, 3, ReplicaRole::Leader), None);
    assert_eq!(committed_up_to(4, 1, ReplicaRole::Follower), None);
}

fn observe_message(fixture: &mut StreamFixture, node: i32, what: Fact) {
    let host = Arc::from(format!("b{node}"));
    fixture.auditor.observe_fact(StampedFact::new(
        fixture.next_event_id,
        fixture.next_event_id,
        host,
        NodeId(node),
        what,
    ));
}

/// A DeleteRecords request for `orders/0`, or the response to the request `answers`. A response's body is not read.
fn deletion_message(offset: i64, answers: Option<Arc<WireMessage>>) -> Arc<WireMessage> {
    let partitions = vec![DeleteRecordsPartition { offset, ..Default::default() }];
    let topics = vec![DeleteRecordsTopic { name: orders().topic, partitions, ..Default::default() }];
    let body = DeleteRecordsRequest { topics, ..Default::default() }.to_chunks(0).expect("a valid request");
    let frame = Frame { api: ApiKey::DeleteRecords, is_answer: answers.is_some(), bytes: body.len() };
    let mut message = WireMessage::new(&Outgoing::new(frame, 0, 1, &body), Route::default(), 0);
    message.request = answers;
    Arc::new(message)
}

fn receive_delete_request(fixture: &mut StreamFixture, node: i32, offset: i64) -> Arc<WireMessage> {
    let request = deletion_message(offset, None);
    observe_message(fixture, node, Fact::MessageRead(Arc::clone(&request)));
    request
}

fn raise_log_start_to_2(fixture: &mut StreamFixture, node: i32) {
    fixture.emit(node, Observation::LogStart { partition: orders(), from: Offset(0), to: Offset(2) });
}

/// The offset below which the last increase of the log start counts as requested by DeleteRecords.
fn requested_below(mut fixture: StreamFixture) -> Option<i64> {
    fixture.auditor.gather_facts(&mut fixture.run);
    let start = fixture.run.crashes.log_facts.of(&orders()).deletion_of(Offset(1))?;
    Some(start.requested_below?.0)
}

#[test]
fn a_log_start_increase_counts_as_requested_only_while_the_leader_handles_a_matching_request() {
    let requested = |receiver, offset, is_answered, deleting_node| {
        let mut fixture = with_two_committed_records(Setup::default(), false);
        let request = receive_delete_request(&mut fixture, receiver, offset);
        if is_answered {
            observe_message(&mut fixture, receiver, Fact::MessageWritten(deletion_message(offset, Some(request))));
        }
        raise_log_start_to_2(&mut fixture, deleting_node);
        requested_below(fixture)
    };
    assert_eq!(requested(1, 2, false, 1), Some(2));
    assert_eq!(requested(1, -1, false, 1), Some(2), "-1 stands for the high watermark");
    assert_eq!(requested(1, 1, false, 1), Some(0), "it asked for less");
    assert_eq!(requested(1, 2, true, 1), Some(0), "it was answered before");
    assert_eq!(requested(2, 2, false, 1), Some(0), "another node has read it");
    assert_eq!(requested(2, 2, false, 2), Some(0), "a follower does not delete on request");
}

#[test]
fn a_deposed_leaders_deletion_does_not_cover_a_later_leaders_records_at_the_same_offsets() {
    for is_before_election in [true, false] {
        let mut fixture = with_two_committed_records(Setup::default(), true);
        receive_delete_request(&mut fixture, 1, 2);
        if is_before_election {
            raise_log_start_to_2(&mut fixture, 1);
        }

        // Node 3 lacks offset 1, and writes another record there.
        fixture.commit_state(3, 2, &[3]);
        fixture.take_role(3, ReplicaRole::Leader, 3, 1);
        fixture.append(3, 1, 3, 0xcc);
        fixture.move_high_watermark(3, ReplicaRole::Leader, 3, 2, &[3]);
        if !is_before_election {
            raise_log_start_to_2(&mut fixture, 1);
        }

        raise_log_start_to_2(&mut fixture, 3);
        assert_eq!(requested_below(fixture), Some(1), "before the election: {is_before_election}");
    }
}
