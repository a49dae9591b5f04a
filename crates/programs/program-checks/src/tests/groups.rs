//! Programs that read in a group.

use history_checks::Judgement;
use program_host::{BridgeEvent, Direction};
use protocol::messages::consumer_group_heartbeat_response::{Assignment, TopicPartitions};
use protocol::messages::offset_fetch_response::{OffsetFetchResponsePartition, OffsetFetchResponseTopic};
use protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, OffsetFetchRequest, OffsetFetchResponse,
};
use protocol::{Offset, TopicPartition};
use runtime::Observation;

use crate::tests::lab::Lab;

/// app-1 has read and committed two of six records.
fn begun(keys: &str) -> Lab {
    let mut lab = Lab::new(keys);
    lab.load("a b c d e f");
    lab.assign("app-1");
    lab.fetch(0..2, true);
    lab.commit(2);
    lab
}

/// app-2 has gone on, and app-1 acts again.
fn handed_over(hand_over: fn(&mut Lab)) -> Lab {
    let mut lab = begun("");
    hand_over(&mut lab);
    lab.fetch(2..4, true);
    lab.commit(4);
    lab.host = "app-1";
    lab
}

fn assign_by_heartbeat(lab: &mut Lab) {
    lab.host = "app-2";
    let group_id = "billing".into();
    let member_id = "app-2".into();
    let request =
        lab.request("orders", 1, &ConsumerGroupHeartbeatRequest { group_id, member_id, ..Default::default() });
    let topic_partitions =
        vec![TopicPartitions { topic_id: Lab::id("orders"), partitions: vec![0], ..Default::default() }];
    let assignment = Some(Assignment { topic_partitions, ..Default::default() });
    lab.respond(request, &ConsumerGroupHeartbeatResponse { assignment, ..Default::default() }, true);
}

#[test]
fn a_former_owner_must_not_move_an_offset_back() {
    for hand_over in [|lab: &mut Lab| lab.assign("app-2"), assign_by_heartbeat] {
        let mut lab = handed_over(hand_over);
        lab.commit(2);
        lab.assert_broken(
            "foreign-commit/revoked-partition",
            "app-1 moved the offset of orders/0 back from 4 to 2 while app-2 owned it",
        );
    }
}

#[test]
fn refused_harmless_late_and_own_commits_are_not_foreign() {
    let then = |act: fn(&mut Lab)| {
        let mut lab = handed_over(|lab| lab.assign("app-2"));
        act(&mut lab);
        lab
    };
    then(|lab| lab.refuse_commit(2)).assert_clean("(foreign-commit, 2)");
    then(|lab| lab.commit(4)).assert_clean("none moved an offset back");
    for act in
        [|lab: &mut Lab| lab.generation = -1, |lab: &mut Lab| lab.generation -= 1, |lab: &mut Lab| lab.host = "app-2"]
    {
        let mut lab = then(act);
        lab.commit(2);
        lab.assert_clean("(foreign-commit, ");
    }
}

#[test]
fn a_commit_past_what_nobody_has_got_skips_it() {
    let mut lab = begun("");
    lab.fetch(2..4, false);
    lab.fetch(4..6, true);
    lab.assert_clean("(skipped, 2)");
    lab.commit(6);
    lab.assert_broken("skipped/seek", "skipped 2 of 6 records, the first is orders/0 offset 2");
    lab.assign("app-2");
    lab.fetch(2..4, true);
    lab.assert_clean("(skipped, 6)");
}

#[test]
fn the_first_position_is_free_until_a_reset_loses_records() {
    let seek = |is_reset: bool| {
        let mut lab = Lab::new("effects = { topic = 'orders', match = 'value', http = '/' }");
        lab.load("a b c d e f");
        lab.assign("app-1");
        lab.fetch(1..2, true);
        for value in ["b", "e", "f"] {
            lab.note(&BridgeEvent::Http(Direction::Effect, value.to_owned()));
        }
        let partitions = vec![OffsetFetchResponsePartition {
            committed_offset: if is_reset { -1 } else { 0 },
            ..Default::default()
        }];
        let topics = vec![OffsetFetchResponseTopic { name: "orders".into(), partitions, ..Default::default() }];
        let request =
            lab.request("orders", 7, &OffsetFetchRequest { group_id: "billing".into(), ..Default::default() });
        lab.respond(request, &OffsetFetchResponse { topics, ..Default::default() }, true);
        lab.fetch(4..6, true);
        lab.commit(6);
        lab
    };
    seek(false).assert_clean("(skipped, 2)");
    seek(true).assert_broken("skipped/offset-reset", "skipped 2 of 5 records");

    let loss = seek(true).verdict().findings.into_iter().find(|finding| finding.slug == "input-lost").unwrap();
    assert!(matches!(loss.judgement, Judgement::Violated(it) if it.rule_name() == "skipped/offset-reset"));
}

#[test]
fn what_retention_took_before_the_commit_is_not_skipped() {
    let trim = |lab: &mut Lab| {
        let partition = TopicPartition::new("orders", 0);
        lab.pass(1);
        lab.event("orders", &Observation::LogStart { partition, from: Offset(0), to: Offset(3) });
    };
    let mut lab = begun("");
    trim(&mut lab);
    lab.commit(6);
    lab.assert_clean("never received 4 records of orders/0");
    let mut lab = begun("");
    lab.commit(6);
    trim(&mut lab);
    lab.assert_broken("skipped/seek", "skipped 4 of 6");
}

#[test]
fn markers_aborted_records_and_the_offsets_of_an_administrator_skip_nothing() {
    let mut lab = begun("");
    lab.producer = Some((7, true));
    lab.load("aborted");
    lab.end_transaction(false);
    lab.producer = None;
    lab.fetch(2..6, true);
    lab.commit(8);
    lab.assert_clean("(skipped, 6)");
    lab.load("g h");
    lab.generation = -1;
    lab.commit(10);
    lab.assert_clean("(skipped, 6)");
}

#[test]
fn a_program_without_members_is_evaluated_by_its_commits() {
    let mut lab = Lab::new("");
    lab.load("a b c");
    lab.generation = -1;
    lab.commit(0);
    lab.commit(1);
    lab.assert_clean("protocol: Manual");
    lab.fetch(0..2, true);
    lab.commit(3);
    lab.assert_broken("skipped/seek", "offset 2");
}

#[test]
fn what_is_committed_must_be_called_done_by_key_or_by_place() {
    let by_place = r"says.done = 'done (?<topic>\w+)/(?<partition>\d+)@(?<offset>\d+)'";
    for (keys, lines) in
        [(r"says.done = 'done (\S+)'", ["done a", "done b"]), (by_place, ["done orders/0@0", "done orders/0@1"])]
    {
        let mut lab = begun(keys);
        lab.fetch(2..6, true);
        lab.say(lines[0]);
        lab.say("done invoices/0@1");
        lab.assert_broken(
            "said-lost/early-commit",
            "1 of 2 records that it never reported as done, the first is orders/0 offset 1",
        );
        lab.say(lines[1]);
        lab.assert_clean("(said-lost, 2)");
    }
}
