//! Programs that stall, finish, or recover.

use std::time::Duration;

use program_host::BridgeEvent;
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::{
    ApiVersionsRequest, ConsumerProtocolSubscription, JoinGroupRequest, LeaveGroupRequest, OffsetFetchRequest,
    OffsetFetchResponse,
};
use protocol::run_time::{SECOND, Time};
use protocol::{ErrorCode, versioned};

use crate::findings::Findings;
use crate::model::log::Log;
use crate::recovery::{RecoveryError, after};
use crate::tests::lab::Lab;
use crate::tests::lab::Then::{Acked, Refused};
use crate::view::ProgramView;

/// A writer when a fault begins.
fn writer() -> Lab {
    let mut lab = Lab::new("");
    lab.write_steadily(20);
    lab.fault();
    lab
}

/// A group that has committed each record at once.
fn reader() -> Lab {
    let mut lab = Lab::new("");
    lab.assign("app-1");
    for offset in 0..5 {
        lab.pass(100);
        lab.load("a");
        lab.fetch(offset..offset + 1, true);
        lab.commit(offset + 1);
    }
    lab
}

#[test]
fn a_writer_that_is_silent_after_a_failed_send_has_stalled() {
    let mut lab = writer();
    lab.send("orders", "a", Refused);
    assert_eq!(lab.wait(|_| {}), 60);
    lab.assert_broken("stalled/no-write", "app has written nothing for 62");
}

#[test]
fn a_writer_may_go_on_or_have_finished() {
    let mut lab = writer();
    lab.send("orders", "a", Refused);
    assert_eq!(lab.wait(|lab| lab.write_steadily(1)), 1);
    lab.assert_clean("(stalled, 1)");
    let mut lab = writer();
    lab.send("orders", "a", Refused);
    lab.send("orders", "a", Acked);
    lab.wait(|_| {});
    lab.assert_clean("it may have finished");
    let mut lab = writer();
    lab.write_steadily(30);
    assert_eq!(lab.wait(|_| {}), 0);
    lab.assert_clean("(stalled, 1)");
}

#[test]
fn a_writer_that_has_gone_on_after_a_failure_may_finish_with_one() {
    let mut lab = writer();
    lab.send("orders", "a", Refused);
    lab.write_steadily(15);
    lab.send("orders", "b", Refused);
    lab.wait(|_| {});
    lab.assert_clean("it may have finished");
}

#[test]
fn a_writer_that_one_partition_keeps_refusing_has_not_caught_up() {
    let mut lab = writer();
    lab.wait(|lab| {
        for _ in 0..10 {
            lab.send("invoices", "a", Refused);
        }
        lab.write_steadily(1);
    });
    lab.assert_clean("invoices/0 rejected the program's last 10 sends");
}

#[test]
fn a_program_that_fails_at_each_start_has_stalled() {
    let mut lab = writer();
    lab.wait(|lab| lab.exit(1, false));
    lab.assert_broken("stalled/crash-loop", "written nothing");
}

#[test]
fn cases_begin_once_the_commits_can_show_a_stall_and_do_not_wait_for_a_group_without_records() {
    let mut lab = Lab::new("");
    let subscription = ConsumerProtocolSubscription { topics: vec!["invoices".into()], ..Default::default() };
    let metadata = versioned::write(&subscription, 0).unwrap();
    let protocols = vec![JoinGroupRequestProtocol { metadata, ..Default::default() }];
    let join = JoinGroupRequest {
        group_id: "retries".into(),
        protocol_type: "consumer".into(),
        protocols,
        ..Default::default()
    };
    lab.request("orders", 5, &join);
    lab.assign("app-2");
    lab.assign("app-1");

    for (offset, has_begun) in [(0, false), (1, false), (2, true)] {
        lab.load("a");
        lab.fetch(offset..offset + 1, true);
        lab.commit(offset + 1);
        assert_eq!(lab.traffic.live("app", Time(lab.now)).has_begun(), has_begun);
    }
}

#[test]
fn an_instance_that_retries_a_refused_commit_and_never_rejoins_has_stalled() {
    let outside = |meanwhile: fn(&mut Lab)| {
        let mut lab = reader();
        lab.assign("app-2");
        lab.host = "app-1";
        lab.refuse_commit(5);
        (lab.wait(meanwhile), lab)
    };
    outside(|lab| lab.refuse_commit(5)).1.assert_broken("stalled/no-rejoin", "app-1 has not rejoined the group");
    outside(|lab| lab.refuse_commit((lab.now / SECOND) as i64)).1.assert_clean("or still be working");
    outside(|_| {}).1.assert_clean("it may have finished");

    for recover in [Lab::join, Lab::restart] {
        let (seconds, lab) = outside(recover);
        assert_eq!(seconds, 1);
        lab.assert_clean("(stalled, 1)");
    }
}

#[test]
fn a_group_whose_lag_does_not_fall_has_stalled_unless_the_machine_was_busy() {
    let stall = |is_fetched, meanwhile: fn(&mut Lab)| {
        let mut lab = reader();
        lab.load("a b c");
        lab.fetch(5..8, is_fetched);
        assert_eq!(lab.wait(meanwhile), 66);
        lab
    };
    stall(false, |_| {}).assert_broken("stalled/no-fetch", "3 records behind, starting at orders/0 offset 5");
    stall(true, |_| {}).assert_broken("stalled/no-commit", "3 records behind");
    stall(true, |lab| lab.send("invoices", "a", Acked)).assert_clean("and making progress");
    stall(true, |lab| lab.note(&BridgeEvent::Behind(SECOND))).assert_clean("the machine was busy");
    let once = |lab: &mut Lab| {
        if lab.now / SECOND == 30 {
            lab.note(&BridgeEvent::Behind(SECOND));
        }
    };
    stall(true, once).assert_broken("stalled/no-commit", "3 records behind");
}

#[test]
fn a_group_that_reads_a_record_again_and_again_has_stalled_although_it_writes() {
    let mut lab = reader();
    lab.load("a");
    lab.wait(|lab| {
        for _ in 0..3 {
            lab.fetch(5..6, true);
        }
        lab.send("invoices", "a", Acked);
    });
    lab.assert_broken("stalled/reads-again", "1 record behind");
}

#[test]
fn a_new_process_may_wait_for_its_assignment_if_it_has_asked_for_one() {
    let restart = |meanwhile: fn(&mut Lab)| {
        let mut lab = reader();
        lab.load("a");
        lab.note(&BridgeEvent::Started);
        lab.wait(meanwhile);
        lab
    };
    restart(Lab::join).assert_clean("was still 1 record behind");
    restart(|_| {}).assert_broken("stalled/no-fetch", "1 record behind");
}

#[test]
fn markers_and_a_last_few_records_are_no_lag() {
    let mut lab = reader();
    lab.producer = Some((7, true));
    lab.load("a b c");
    lab.end_transaction(false);
    assert_eq!(lab.wait(|_| {}), 0);
    lab.assert_clean("(stalled, 1)");
    let mut lab = reader();
    lab.load("a b");
    lab.fetch(5..7, true);
    assert_eq!(lab.wait(|_| {}), 1);
    lab.assert_clean("had not committed its last 2 records");
}

#[test]
fn a_group_is_not_blamed_for_an_open_transaction_before_its_records() {
    let mut lab = reader();
    lab.producer = Some((7, true));
    lab.load("open");
    lab.producer = None;
    lab.load("a b c");
    lab.wait(|_| {});
    lab.assert_clean("was still 3 records behind");
}

#[test]
fn a_reader_may_leave_its_group_while_all_is_calm() {
    let leave = |is_calm: bool| {
        let mut lab = reader();
        (!is_calm).then(|| lab.fault());
        lab.request("orders", 1, &LeaveGroupRequest { group_id: "billing".into(), ..Default::default() });
        lab.load("a");
        lab.wait(|_| {});
        lab
    };
    leave(true).assert_clean("it may have finished");
    leave(false).assert_broken("stalled/left-group", "1 record behind");
}

/// In ms.
fn recovery(lab: &Lab, limit_s: u64) -> Result<u128, RecoveryError> {
    let outcomes: Vec<_> = lab.traffic.logs.all.iter().map(Log::outcomes).collect();
    let view = ProgramView { traffic: &lab.traffic, ending: lab.ending(), outcomes: &outcomes, index: 0 };
    after(view, "f", Duration::from_secs(limit_s)).map(|took| took.as_millis())
}

#[test]
fn a_writer_has_recovered_when_its_pause_ends() {
    let mut lab = writer();
    assert!(recovery(&lab, 1).is_err());
    lab.pass(3_000);
    lab.note(&BridgeEvent::Behind(SECOND));
    lab.write_steadily(5);
    assert_eq!(recovery(&lab, 5), Ok(3_106));
    assert!(matches!(recovery(&lab, 4), Err(RecoveryError::BusyMachine { .. })));
    let mut lab = writer();
    lab.write_steadily(30);
    assert_eq!(recovery(&lab, 1), Ok(0));
}

#[test]
fn a_reader_has_recovered_when_it_has_committed_the_late_records() {
    let mut lab = reader();
    lab.pass(1);
    lab.fault();
    lab.load("a b");
    assert!(recovery(&lab, 1).is_err());
    for offset in [6, 7] {
        lab.pass(2_000);
        lab.commit(offset);
    }
    assert_eq!(recovery(&lab, 1), Ok(4_008));
}

#[test]
fn a_run_without_a_verdict_names_a_busy_machine() {
    let mut lab = Lab::new("");
    lab.note(&BridgeEvent::Behind(SECOND - 1));
    assert!(!lab.verdict().obstacles[0].contains("busy"));
    lab.note(&BridgeEvent::Behind(12 * SECOND));
    assert!(lab.verdict().was_machine_busy);
    assert!(lab.verdict().obstacles[0].contains("the machine was busy, and responses came 12.0s late"));
}

#[test]
fn a_group_that_has_jumped_past_its_committed_offset_does_not_pass() {
    let obstacles = |from| {
        let mut lab = reader();
        lab.load("a");
        lab.load("b");
        lab.fetch(from..7, true);
        lab.wait(|_| {});
        lab.verdict().obstacles.join("")
    };
    assert_eq!(obstacles(5), "");
    assert!(obstacles(6).contains("committed orders/0 offset 5 but resumed at 7"), "{}", obstacles(6));
}

#[test]
fn a_group_gets_the_time_that_its_records_take_at_its_own_pace() {
    let with_backlog = |records: i64| {
        let mut lab = Lab::new("");
        lab.assign("app-1");
        for offset in 0..4 {
            lab.load("a");
            lab.fetch(offset..offset + 1, true);
            lab.pass(2_000);
            lab.commit(offset + 1);
        }
        lab.load(&vec!["a"; records as usize].join(" "));
        lab.fetch(4..4 + records, true);
        lab.wait(|_| {});
        lab
    };
    with_backlog(35).assert_clean("and making progress");
    with_backlog(31).assert_broken("stalled/no-commit", "31 records behind");
}

#[test]
fn a_library_bug_is_named_only_with_its_evidence_and_hides_no_other_stall() {
    let stall = |library: &'static str, code: ErrorCode, rule| {
        let mut lab = reader();
        lab.request("orders", 3, &ApiVersionsRequest { client_software_name: library.into(), ..Default::default() });
        let request = lab.request("orders", 5, &OffsetFetchRequest::default());
        lab.respond(request, &OffsetFetchResponse { error_code: code.code(), ..Default::default() }, true);
        lab.load("a");
        lab.wait(|_| {});
        lab.assert_broken(rule, "1 record behind")
    };
    let known = stall("confluent-kafka-python", ErrorCode::NotCoordinator, scenario::LIBRARY_BUGS[0]);
    let other = stall("librdkafka", ErrorCode::None, "stalled/no-fetch");
    stall("sarama", ErrorCode::NotCoordinator, "stalled/no-fetch");

    let mut findings = Findings::default();
    findings.report("stalled", known);
    findings.report("stalled", other.clone());
    assert_eq!(findings.entries.remove("stalled").unwrap().violation, Some(other));
}

#[test]
fn only_members_of_ended_or_paused_processes_are_absent() {
    let mut lab = reader();
    lab.assign("app-2");
    assert_eq!(lab.traffic.take_absent_members("app", None), []);

    lab.restart();
    assert_eq!(lab.traffic.take_absent_members("app", None), [("app-2".into(), "billing".into())]);
    assert_eq!(lab.traffic.take_absent_members("app", Some("app-1")), [("app-1".into(), "billing".into())]);
}

#[test]
fn a_member_that_has_stopped_asking_for_its_assignment_has_stalled() {
    let mut lab = reader();
    lab.load("a");
    lab.note(&BridgeEvent::Started);
    lab.join();
    lab.wait(|_| {});
    let story = lab.assert_broken("stalled/no-fetch", "1 record behind").story;
    assert!(story.iter().any(|line| &*line.host == "app-1" && line.text.contains("its last JoinGroup")), "{story:?}");
}

#[test]
fn a_writer_that_falls_silent_within_a_transaction_has_stalled() {
    let mut lab = writer();
    lab.producer = Some((7, true));
    lab.send("orders", "a", Acked);
    lab.wait(|_| {});
    lab.assert_broken("stalled/no-write", "written nothing");
}

#[test]
fn a_standstill_without_one_broker_counts_if_the_program_works_again_with_it() {
    let standstill = |meanwhile: fn(&mut Lab)| {
        let mut lab = writer();
        let since = Time(lab.now);
        lab.pass(60_000);
        lab.traffic.note_standstill("app", crate::StandstillCause::BrokerDown, since, Time(lab.now));
        lab.wait(meanwhile);
        lab
    };
    standstill(|lab| lab.write_steadily(1)).assert_broken("stalled/waits-for-broker", "one broker was down");
    standstill(|_| {}).assert_clean("it may have finished");
}

#[test]
fn after_a_cut_the_wait_is_longer_by_the_pause_of_tcp() {
    let mut lab = reader();
    lab.fault();
    lab.load("a b c");
    lab.pass(40_000);
    "cut".clone_into(&mut lab.faults[0].kind);
    lab.faults[0].end_ns = lab.faults[0].start_ns + 40 * SECOND;
    // The wait begins 2 s after the end of the cut.
    assert_eq!(lab.wait(|_| {}), 66 + 38);
    lab.assert_broken("stalled/no-fetch", "3 records behind");
}

#[test]
fn prefetched_records_are_no_progress() {
    let batcher = |batches: i64, left: i64| {
        let mut lab = Lab::new("copies = { from = 'orders', to = 'invoices', match = 'key' }");
        lab.assign("app-1");
        for offset in 0..10 * batches + left {
            lab.pass(100);
            lab.load("a");
            lab.fetch(offset..offset + 1, true);
            if offset < 10 * batches && offset % 10 == 9 {
                lab.send("invoices", "a", Acked);
                lab.commit(offset + 1);
            }
        }
        lab.wait(|_| {});
        lab
    };
    batcher(1, 9).assert_clean("had not committed its last 9 records");
    batcher(1, 30).assert_broken("stalled/no-commit", "30 records behind");
    batcher(4, 900).assert_broken("stalled/no-commit", "900 records behind");
}

#[test]
fn a_program_that_only_fetches_has_not_worked_again() {
    let mut lab = reader();
    let since = Time(lab.now);
    lab.load("a");
    lab.fetch(5..6, true);
    assert!(!lab.traffic.live("app", Time(lab.now)).has_worked_since(since, false));
    lab.commit(6);
    assert!(lab.traffic.live("app", Time(lab.now)).has_worked_since(since, false));
}

#[test]
fn a_stall_names_a_busy_loop() {
    let mut lab = reader();
    lab.note(&BridgeEvent::Busy);
    lab.load("a");
    lab.wait(|_| {});
    lab.assert_broken("stalled/no-fetch", "a thread of app-1 is in a busy loop");
}
