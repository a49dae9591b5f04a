//! C-ACK1, C-READ-HW, C-HWMONO and C-START find each violation, and report nothing where there is none.

use check::Judgement;
use history::{Deletion, Keep, Loss, SendOutcome, Setup};
use protocol::{LeaderEpoch, NodeId, Offset};
use runtime::Observation;
use runtime::observation::{ProcessEnd, ReplicaRole};

use crate::tests::{StreamFixture, committed, orders, with_a_commit};

fn held(fixture: StreamFixture, id: &str) -> bool {
    matches!(fixture.judge(id), Judgement::Held { .. })
}

fn truncated(fixture: &mut StreamFixture, node: i32, from: i64, to: i64) {
    let from = Offset(from);
    let to = Offset(to);
    fixture.emit(node, Observation::Truncated { partition: orders(), from, to, leader_epoch: LeaderEpoch(2) });
}

// C-HWSAFE

#[test]
fn only_a_removed_replica_may_lack_its_log() {
    let claim = |isr: &[i32], is_deleted: bool| {
        let mut fixture = committed(Keep::Committed);
        fixture.append(1, 1, 1, 0xbb);
        fixture.append(2, 1, 1, 0xbb);
        fixture.commit(1, 1, isr);
        if is_deleted {
            let topic = orders().topic;
            let topic_id = protocol::Uuid::ZERO;
            fixture.emit(3, Observation::TopicDeleted { topic, topic_id, offset: Offset(9) });
        }
        fixture.emit(3, Observation::LogRemoved { partition: orders() });
        fixture.high_watermark(1, ReplicaRole::Leader, 1, 2, &[1, 2, 3]);
        fixture.violated_rule("C-HWSAFE")
    };
    assert_eq!(claim(&[1, 2], false), None);
    assert_eq!(claim(&[1, 2, 3], true), None, "the topic is gone");
    let broken = "high-watermark-safe/passed-member";
    assert_eq!(claim(&[1, 2, 3], false).as_deref(), Some(broken));
}

#[test]
fn a_replica_that_was_removed_in_a_later_epoch_may_have_a_new_log() {
    let claim = |leader: i32| {
        let mut fixture = committed(Keep::Committed);
        for node in [1, 2, 3] {
            fixture.append(node, 1, 1, 0xbb);
        }
        fixture.commit(leader, 1, &[1, 2]);
        fixture.emit(3, Observation::LogRemoved { partition: orders() });
        fixture.role(3, ReplicaRole::Follower, leader, 0);
        fixture.high_watermark(1, ReplicaRole::Leader, 1, 2, &[1, 2, 3]);
        fixture.violated_rule("C-HWSAFE")
    };
    assert_eq!(claim(2), None);
    assert_eq!(claim(1).as_deref(), Some("high-watermark-safe/passed-member"));
}

/// A leader, whose epoch is its id, commits without a follower.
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
fn a_new_member_may_start_above_its_leader_only_if_the_records_between_were_deleted() {
    let join = |is_elected_uncleanly: bool| {
        let mut fixture = with_a_commit(StreamFixture::allowing(Setup::default(), true));
        fixture.commit(1, 1, if is_elected_uncleanly { &[1] } else { &[1, 2] });
        fixture.append(1, 1, 1, 0xbb);
        if !is_elected_uncleanly {
            fixture.append(2, 1, 1, 0xbb);
        }
        fixture.emit(1, committed_alone(1, 2));
        fixture.emit(1, Observation::LogStart { partition: orders(), from: Offset(0), to: Offset(2) });

        fixture.commit(2, 2, &[2]);
        fixture.role(2, ReplicaRole::Leader, 2, if is_elected_uncleanly { 1 } else { 2 });
        if is_elected_uncleanly {
            fixture.append(2, 1, 2, 0xcc);
            fixture.emit(2, committed_alone(2, 2));
        }
        fixture.role(1, ReplicaRole::Follower, 2, 2);
        fixture.commit(2, 3, &[1, 2]);
        fixture.violated_rule("C-HWSAFE")
    };
    assert_eq!(join(false), None);
    assert_eq!(join(true).as_deref(), Some("high-watermark-safe/skipped-records"));
}

// C-READ-HW

#[test]
fn records_below_the_high_watermark_may_be_read() {
    let mut fixture = committed(Keep::Committed);
    fixture.served(1, 0, 1, 1);
    assert!(held(fixture, "C-READ-HW"));
}

#[test]
fn a_fetch_above_the_high_watermark_is_found() {
    let mut fixture = committed(Keep::Committed);
    fixture.append(1, 1, 1, 0xbb);
    fixture.served(1, 0, 2, 1);
    assert_eq!(fixture.violated_rule("C-READ-HW").as_deref(), Some("reads-below-high-watermark/served-above"));
}

#[test]
fn a_fetch_above_the_present_high_watermark_is_found() {
    let mut fixture = committed(Keep::Committed);
    fixture.served_under(1, 0, 0, 1, 1);
    assert_eq!(fixture.violated_rule("C-READ-HW").as_deref(), Some("reads-below-high-watermark/served-above"));
}

#[test]
fn a_follower_serving_uncommitted_records_is_found() {
    let mut fixture = committed(Keep::Committed);
    fixture.append(2, 1, 1, 0xbb);
    fixture.high_watermark(2, ReplicaRole::Follower, 1, 2, &[]);
    fixture.served(2, 0, 2, 1);
    assert_eq!(fixture.violated_rule("C-READ-HW").as_deref(), Some("reads-below-high-watermark/uncommitted"));
}

#[test]
fn a_fetch_with_other_records_is_found() {
    let mut fixture = committed(Keep::Committed);
    truncated(&mut fixture, 2, 1, 0);
    fixture.append(2, 0, 2, 0xee);
    fixture.high_watermark(2, ReplicaRole::Follower, 2, 1, &[]);
    fixture.served(2, 0, 1, 2);
    assert_eq!(fixture.violated_rule("C-READ-HW").as_deref(), Some("reads-below-high-watermark/other-records"));
}

#[test]
fn a_lost_record_that_was_read_is_found() {
    let read = |keep| {
        let mut fixture = StreamFixture::new(keep);
        fixture.acknowledged(0, 0);
        fixture.acknowledged(1, 1);
        fixture.read(0, 0);
        fixture.read(1, 1);
        fixture.read_back(&[0]);
        fixture.run.losses.push(Loss {
            node: NodeId(1),
            partition: orders(),
            from: Offset(1),
            to: Offset(2),
            at_ns: 5,
        });
        fixture
    };
    let claim = "reads-below-high-watermark/read-record-gone";
    assert_eq!(read(Keep::Committed).violated_rule("C-READ-HW").as_deref(), Some(claim));
    assert!(held(read(Keep::Nothing), "C-READ-HW"));
    let mut late = read(Keep::Committed);
    late.run.read_back.began_ns = Some(8);
    late.run.history.reads.edit(|reads| reads[0].at_ns = 7);
    assert!(held(late, "C-READ-HW"), "it was written and read behind the read-back");
    let mut all = read(Keep::Committed);
    all.read_back(&[0, 1]);
    assert!(held(all, "C-READ-HW"));
}

// C-HWMONO

#[test]
fn rising_ends_and_deposed_leaders_are_accepted() {
    let mut fixture = committed(Keep::Committed);
    fixture.latest(5, 1, 10, 11);
    fixture.latest(7, 2, 12, 13);
    fixture.latest(6, 1, 14, 15);
    fixture.latest(7, 2, 16, 17);
    assert!(held(fixture, "C-HWMONO"));
}

#[test]
fn a_decreasing_end_is_found_across_leaders() {
    let claim = "latest-never-back/for-clients";
    for (epoch, asked) in [(1, 12), (2, 12), (2, 11)] {
        let mut fixture = StreamFixture::new(Keep::Committed);
        fixture.latest(5, 1, 10, 11);
        fixture.latest(4, epoch, asked, 20);
        assert_eq!(fixture.violated_rule("C-HWMONO").as_deref(), Some(claim), "epoch {epoch}");
    }
    let mut fixture = StreamFixture::new(Keep::Committed);
    fixture.latest(5, 1, 10, 13);
    fixture.latest(4, 1, 12, 14);
    assert!(held(fixture, "C-HWMONO"), "it was asked for before the other response came");
}

#[test]
fn a_temporarily_decreasing_end_is_found() {
    let mut fixture = committed(Keep::Committed);
    fixture.latest(5, 1, 10, 11);
    fixture.latest(4, 1, 12, 13);
    while fixture.next < 20 {
        fixture.emit(1, Observation::Note { what: String::new() });
    }
    fixture.served(1, 0, 5, 1);
    assert_eq!(fixture.violated_rule("C-HWMONO").as_deref(), Some("latest-never-back/for-clients"));
}

#[test]
fn an_end_below_known_records_is_found() {
    let claim = "latest-never-back/for-clients";
    let mut fixture = committed(Keep::Committed);
    fixture.answered(1, 0, 0, -1, 1);
    fixture.latest(0, 2, 50, 51);
    assert_eq!(fixture.violated_rule("C-HWMONO").as_deref(), Some(claim));
    let mut fixture = committed(Keep::Committed);
    fixture.served(1, 0, 1, 1);
    fixture.latest(0, 2, 50, 51);
    assert_eq!(fixture.violated_rule("C-HWMONO").as_deref(), Some(claim));
    let mut fixture = committed(Keep::Committed);
    fixture.answered(1, 0, 0, 1, 1);
    fixture.latest(0, 2, 50, 51);
    assert!(held(fixture, "C-HWMONO"), "acks=1 says nothing of what is committed");
}

#[test]
fn a_high_watermark_decreasing_in_its_epoch_is_found() {
    let back = |node, role, epoch| {
        let mut fixture = committed(Keep::Committed);
        fixture.append(1, 1, 1, 0xbb);
        fixture.role(2, ReplicaRole::Leader, 2, 1);
        fixture.high_watermark(node, role, epoch, 0, &[1, 2, 3]);
        fixture.violated_rule("C-HWMONO")
    };
    assert_eq!(back(1, ReplicaRole::Leader, 1).as_deref(), Some("latest-never-back/high-watermark"));
    assert_eq!(back(3, ReplicaRole::Follower, 1), None, "a follower takes its leader's");
    assert_eq!(back(2, ReplicaRole::Leader, 2), None, "a new leader begins with what it had as follower");
}

// C-ACK1

#[test]
fn an_acknowledgement_before_the_append_is_found() {
    let mut fixture = committed(Keep::Committed);
    fixture.answered(1, 0, 0, 1, 1);
    assert!(held(fixture, "C-ACK1"));
    for (base, last, epoch) in [(1, 1, 1), (0, 1, 1), (0, 0, 2)] {
        let mut fixture = committed(Keep::Committed);
        fixture.answered(1, base, last, 1, epoch);
        assert_eq!(fixture.violated_rule("C-ACK1").as_deref(), Some("acks-one/not-in-log"));
    }
}

/// Node 1 alone appends and acknowledges record 1, which is gone at the end. `then` is what happens in between.
fn lost_after(then: impl FnOnce(&mut StreamFixture)) -> Option<String> {
    let mut fixture = committed(Keep::Committed);
    fixture.sent(0, -1, SendOutcome::Ok(Offset(0)));
    fixture.sent(1, 1, SendOutcome::Ok(Offset(1)));
    fixture.append(1, 1, 1, 0xbb);
    fixture.answered(1, 1, 1, 1, 1);
    then(&mut fixture);
    fixture.read_back(&[0]);
    fixture.violated_rule("C-ACK1")
}

#[test]
fn a_record_with_acks_one_is_lost_only_with_its_leader() {
    let gone = "acks-one/gone-without-reason";
    assert_eq!(lost_after(|_| {}).as_deref(), Some(gone));
    assert_eq!(lost_after(|fixture| fixture.role(2, ReplicaRole::Leader, 2, 1)), None);
    let killed = Observation::ProcessEnded { how: ProcessEnd::Killed, why: String::new() };
    assert_eq!(lost_after(|fixture| fixture.emit(1, killed)).as_deref(), Some(gone), "no leader lacked it");
    let copied = |fixture: &mut StreamFixture| {
        fixture.append(2, 1, 1, 0xbb);
        fixture.role(2, ReplicaRole::Leader, 2, 2);
    };
    assert_eq!(lost_after(copied).as_deref(), Some(gone), "the next leader had it");
    let replicated = |fixture: &mut StreamFixture| {
        fixture.append(2, 1, 1, 0xbb);
        fixture.high_watermark(1, ReplicaRole::Leader, 1, 2, &[1, 2]);
        fixture.role(2, ReplicaRole::Leader, 2, 2);
    };
    assert_eq!(lost_after(replicated).as_deref(), Some(gone), "it was committed");
}

#[test]
fn a_record_with_acks_one_may_stay_uncommitted_in_a_stuck_partition() {
    let stuck = |fixture: &mut StreamFixture| {
        let class = history::StuckClass::RottenData;
        let stuck = history::Stuck { in_core: false, partition: Some(orders()), class, allowed: true, why: "".into() };
        fixture.run.stuck.push(stuck);
    };
    assert_eq!(lost_after(stuck), None);
    let committed = |fixture: &mut StreamFixture| {
        stuck(fixture);
        fixture.append(2, 1, 1, 0xbb);
        fixture.high_watermark(1, ReplicaRole::Leader, 1, 2, &[1, 2]);
    };
    assert_eq!(lost_after(committed).as_deref(), Some("acks-one/gone-without-reason"));
}

// C-START

fn opened(fixture: &mut StreamFixture, start: i64, clean: bool) {
    let start = Offset(start);
    let end = Offset(9);
    fixture.emit(1, Observation::LogOpened { partition: orders(), start, end, clean, producers: Vec::new() });
}

fn moved(fixture: &mut StreamFixture, from: i64, to: i64) {
    fixture.emit(1, Observation::LogStart { partition: orders(), from: Offset(from), to: Offset(to) });
}

/// Node 1 leads with a high watermark of 5 and a log start of 3.
fn started() -> StreamFixture {
    let mut fixture = StreamFixture::new(Keep::Committed);
    opened(&mut fixture, 0, true);
    fixture.role(1, ReplicaRole::Follower, 1, 9);
    fixture.high_watermark(1, ReplicaRole::Follower, 1, 5, &[]);
    moved(&mut fixture, 0, 3);
    fixture
}

#[test]
fn a_log_start_may_rise_to_the_high_watermark() {
    let mut fixture = started();
    moved(&mut fixture, 3, 5);
    assert!(held(fixture, "C-START"));
}

#[test]
fn a_log_start_above_the_high_watermark_is_found() {
    let mut fixture = started();
    moved(&mut fixture, 3, 6);
    assert_eq!(fixture.violated_rule("C-START").as_deref(), Some("log-start-monotone/above-high-watermark"));
}

#[test]
fn a_decreasing_log_start_is_found() {
    let mut fixture = started();
    moved(&mut fixture, 3, 2);
    assert_eq!(fixture.violated_rule("C-START").as_deref(), Some("log-start-monotone/back"));
    let mut fixture = started();
    moved(&mut fixture, 3, 2);
    fixture.at_the_same_instant(1, Observation::Truncating { partition: orders(), to: Offset::ZERO });
    assert!(held(fixture, "C-START"));
    let mut fixture = started();
    fixture.emit(1, Observation::Truncating { partition: orders(), to: Offset::ZERO });
    fixture.at_the_same_instant(1, Observation::LogStart { partition: orders(), from: Offset(3), to: Offset(2) });
    assert!(held(fixture, "C-START"));
}

#[test]
fn a_cut_may_lower_the_log_start() {
    let cut = |to| {
        let mut fixture = started();
        truncated(&mut fixture, 1, 9, to);
        fixture.at_the_same_instant(1, Observation::LogStart { partition: orders(), from: Offset(3), to: Offset(2) });
        fixture.violated_rule("C-START")
    };
    assert_eq!(cut(2), None);
    assert_eq!(cut(3).as_deref(), Some("log-start-monotone/back"));
}

#[test]
fn only_an_unclean_stop_may_forget_a_log_start() {
    let restart = |how, start| {
        let mut fixture = started();
        fixture.emit(1, Observation::ProcessEnded { how, why: String::new() });
        opened(&mut fixture, start, how == ProcessEnd::Exited);
        fixture.violated_rule("C-START")
    };
    assert_eq!(restart(ProcessEnd::Exited, 3), None);
    assert_eq!(restart(ProcessEnd::Killed, 0), None);
    assert_eq!(restart(ProcessEnd::Exited, 0).as_deref(), Some("log-start-monotone/back-over-clean-stop"));
}

/// Everything below offset 2 was deleted, and the client was told so at time 50; then `then` happens.
fn deleted(then: impl FnOnce(&mut StreamFixture)) -> Option<String> {
    let mut fixture = committed(Keep::Committed);
    fixture.commit(1, 0, &[1, 2]);
    let partition = orders();
    let below = Offset(2);
    fixture.run.history.deletions.push(Deletion { partition, below, answered_ns: Some(50) });
    for id in 0..4 {
        fixture.acknowledged(id, id.cast_signed());
    }
    fixture.read_back(&[0, 1, 2, 3]);
    fixture.run.read_back.partitions.get_mut(&orders()).expect("read back").start = Offset(2);
    then(&mut fixture);
    fixture.violated_rule("C-START")
}

#[test]
fn deleted_records_are_not_served_later() {
    let claim = Some("log-start-monotone/deleted-records-back");
    let read = |offset, at_ns| {
        move |fixture: &mut StreamFixture| {
            fixture.read(offset, offset.cast_unsigned());
            fixture.run.history.reads.edit(|reads| reads.last_mut().expect("just read").at_ns = at_ns);
        }
    };
    assert_eq!(deleted(|_| ()), None);
    assert_eq!(deleted(|fixture| (read(0, 51)(fixture), read(1, 52)(fixture)).0).as_deref(), claim);
    assert_eq!(deleted(|fixture| (read(0, 49)(fixture), read(1, 52)(fixture)).0), None, "it was asked for before");
    assert_eq!(deleted(|fixture| (read(2, 51)(fixture), read(3, 52)(fixture)).0), None);
    let back = |fixture: &mut StreamFixture| {
        fixture.run.read_back.partitions.get_mut(&orders()).expect("read back").start = Offset(1)
    };
    assert_eq!(deleted(back).as_deref(), claim);
}

#[test]
fn a_slow_consumer_may_process_records_that_a_follower_had_deleted_before() {
    let violated = deleted(|fixture| {
        for offset in 1..3 {
            fixture.append(2, offset, 1, 0xbb);
        }
        fixture.high_watermark(2, ReplicaRole::Follower, 1, 3, &[]);
        fixture.emit(2, Observation::LogStart { partition: orders(), from: Offset(0), to: Offset(3) });
        for (offset, at_ns) in [(0, 70), (1, 71)] {
            fixture.read(offset, offset.cast_unsigned());
            fixture.run.history.reads.edit(|reads| reads.last_mut().expect("just read").at_ns = at_ns);
        }
    });
    assert_eq!(violated, None);
}

#[test]
fn a_slow_consumer_may_process_deleted_records_that_nobody_served_since() {
    let served = |at_ns, start| {
        deleted(|fixture| {
            for offset in 1..3 {
                fixture.append(1, offset, 1, 0xbb);
            }
            fixture.high_watermark(1, ReplicaRole::Leader, 1, 3, &[1, 2]);
            moved(fixture, 0, start);
            fixture.next = at_ns;
            let from = Offset(0);
            let to = Offset(2);
            let leader_epoch = LeaderEpoch(1);
            fixture.emit(1, Observation::Served { partition: orders(), from, to, high_watermark: to, leader_epoch });
            for (offset, at_ns) in [(0, 70), (1, 71)] {
                fixture.read(offset, offset.cast_unsigned());
                fixture.run.history.reads.edit(|reads| reads.last_mut().expect("just read").at_ns = at_ns);
            }
        })
    };
    assert_eq!([served(48, 2), served(48, 3)], [None, None]);
    for (at_ns, start) in [(51, 2), (51, 3), (48, 1)] {
        assert_eq!(served(at_ns, start).as_deref(), Some("log-start-monotone/deleted-records-back"));
    }
}

#[test]
fn only_a_replica_that_missed_or_forgot_a_deletion_may_undo_it() {
    // Nodes 1 and 2 delete. Then one node is killed and opens its log from offset 0, and one leads.
    let back = |killed: Option<i32>, leader: i32| {
        deleted(|fixture| {
            let partition = orders();
            for node in [1, 2] {
                fixture.append(node, 1, 1, 0xbb);
            }
            for (node, role) in [(1, ReplicaRole::Leader), (2, ReplicaRole::Follower)] {
                fixture.high_watermark(node, role, 1, 2, &[1, 2]);
                fixture.emit(node, Observation::LogStart { partition: orders(), from: Offset(0), to: Offset(2) });
            }
            fixture.next = 60;
            if let Some(node) = killed {
                fixture.emit(node, Observation::ProcessEnded { how: ProcessEnd::Killed, why: String::new() });
                let start = Offset(0);
                let end = Offset(2);
                fixture
                    .emit(node, Observation::LogOpened { partition, start, end, clean: false, producers: Vec::new() });
            }
            fixture.role(leader, ReplicaRole::Leader, 2, 2);
            fixture.run.read_back.partitions.get_mut(&orders()).expect("read back").start = Offset(0);
        })
    };
    assert_eq!(back(Some(2), 2), None);
    assert_eq!(back(None, 3), None, "it was not in sync");
    assert_eq!(back(Some(3), 2).as_deref(), Some("log-start-monotone/deleted-records-back"));
    assert_eq!(back(Some(1), 2).as_deref(), Some("log-start-monotone/deletion-forgotten"));
}

// C-LEADERCOMP

/// Node 2 leads epoch 3 and commits offset 1 with node 3, while node `late` still believes in epoch 2.
fn a_later_leader_committed_more(late: i32) -> StreamFixture {
    let mut fixture = committed(Keep::Committed);
    fixture.role(2, ReplicaRole::Leader, 3, 1);
    fixture.role(3, ReplicaRole::Follower, 3, 1);
    fixture.append(2, 1, 3, 0xbb);
    fixture.append(3, 1, 3, 0xbb);
    fixture.high_watermark(2, ReplicaRole::Leader, 3, 2, &[2, 3]);
    fixture.role(late, ReplicaRole::Leader, 2, 1);
    fixture
}

#[test]
fn a_late_leader_may_lack_later_commits() {
    assert!(held(a_later_leader_committed_more(1), "C-LEADERCOMP"));
}

#[test]
fn a_late_leader_must_have_earlier_commits() {
    let mut fixture = a_later_leader_committed_more(3);
    truncated(&mut fixture, 1, 1, 0);
    fixture.role(1, ReplicaRole::Leader, 2, 0);
    assert_eq!(fixture.violated_rule("C-LEADERCOMP").as_deref(), Some("leader-complete/lacks-records"));
}
