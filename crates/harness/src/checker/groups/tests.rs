//! The checks of groups find what breaks their promises, and know what a client that was started again means.

use protocol::messages::describe_groups_response::DescribedGroup;
use protocol::{LeaderEpoch, NodeId, Offset, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use super::commits::CommitDurable;
use super::owners::OneOwner;
use super::state::CoordinatorState;
use crate::checker::judgement::{Checker, Judgement};
use crate::checker::run_end::{GroupAnswer, GroupEnd, Loss, RunEnd};
use crate::checker::setup::{Keep, Retention};
use crate::event::Stamped;
use crate::history::{CommitOutcome, GroupAct, GroupInfo, GroupStep, LoadInfo};

/// A member that is not heard from keeps its place for so long.
const SESSION: u64 = 100;

/// A group of clients that read one partition, and its steps: time, client and what happened. A client hears from its
/// coordinator at each of its steps, except when it learns that it was removed.
fn run(steps: Vec<(u64, u16, GroupAct)>) -> RunEnd {
    let mut run = RunEnd { groups_ended_ns: 1_000, ended_ns: 1_000, ..RunEnd::default() };
    run.history.partitions.push(TopicPartition::new("orders", 0));
    run.history.gone.push(false);
    run.history.loads.push(LoadInfo {
        name: "readers".to_owned(),
        topic: "orders".to_owned(),
        produces: false,
        idempotent: false,
        in_flight: 0,
        group: Some(GroupInfo { name: "billing".to_owned(), is_modern: false, session_ns: SESSION }),
    });
    let step = |(at_ns, client, what)| {
        let heard_ns = if matches!(what, GroupAct::Lost(_)) { 0 } else { at_ns };
        GroupStep { load: 0, client, at_ns, heard_ns, epoch: 1, what }
    };
    run.history.groups = steps.into_iter().map(step).collect();
    run
}

fn assigned(offset: Option<i64>, asked_ns: u64) -> GroupAct {
    GroupAct::Assigned { partitions: vec![(0, offset.map(Offset))], asked_ns }
}

fn committed(offset: i64, sent_ns: u64) -> GroupAct {
    GroupAct::Committed { offsets: vec![(0, Offset(offset))], sent_ns, outcome: CommitOutcome::Done }
}

fn holds(checker: impl Checker, run: &RunEnd) -> bool {
    excused(checker, run).is_some()
}

/// Whether the promise holds by exactly one excuse. It must not hold without one.
fn is_excused(checker: impl Checker, run: &RunEnd) -> bool {
    excused(checker, run).inspect(|items| assert_eq!(*items, 1)).is_some()
}

/// The number of excused items, if the promise holds.
fn excused(mut checker: impl Checker, run: &RunEnd) -> Option<u64> {
    match checker.finish(run) {
        Judgement::Held { .. } => Some(checker.excused().map_or(0, |(items, _)| items)),
        Judgement::Violated(_) => None,
        Judgement::NothingToJudge { why } => panic!("{why}"),
    }
}

#[test]
fn two_owners_at_a_time_are_found() {
    use GroupAct::{Heard, Lost, Revoked};
    let own = || assigned(None, 1);
    let given_up = vec![(1, 0, own()), (20, 0, Revoked(vec![0])), (21, 1, own())];
    assert!(holds(OneOwner::default(), &run(given_up)));
    let both = vec![(1, 0, own()), (21, 1, own()), (30, 0, Heard)];
    assert!(!holds(OneOwner::default(), &run(both)));
    let silent = vec![(1, 0, own()), (102, 1, own()), (200, 0, Lost(vec![0]))];
    assert!(holds(OneOwner::default(), &run(silent)), "the session of the first was over");
}

/// An event of the first broker.
fn event(at_ns: u64, what: Observation) -> Stamped {
    Stamped { id: at_ns, at_ns, host: "b1".into(), node: NodeId(1), cause: 0, what }
}

#[test]
fn a_replaced_coordinator_proves_nothing() {
    let records = TopicPartition::new("__consumer_offsets", 0);
    let state = Observation::GroupState {
        partition: records.clone(),
        group: "billing".into(),
        state: "Stable",
        generation: 1,
        members: 2,
    };
    let leads = Observation::ReplicaRole {
        partition: records,
        role: ReplicaRole::Leader,
        leader_epoch: LeaderEpoch(2),
        log_end_offset: Offset(0),
        high_watermark: Offset(0),
        epoch_start: Offset(0),
    };
    let heard = |at_ns| (at_ns, 0, GroupAct::Heard);
    let mut steps = vec![(1, 0, assigned(None, 1)), heard(150), heard(190), (210, 1, assigned(None, 209))];
    steps.push(heard(220));
    let after_failover = |steps| {
        let mut checker = OneOwner::default();
        checker.observe(&event(2, state.clone()));
        checker.observe(&event(100, leads.clone()));
        holds(checker, &run(steps))
    };
    assert!(after_failover(steps.clone()), "the old coordinator may have answered the heartbeat");
    let removed = vec![(1, 0, assigned(None, 1)), (120, 1, assigned(None, 119)), heard(150)];
    assert!(after_failover(removed), "a later heartbeat does not prove that the member was there at the failover");
    steps.insert(1, (180, 0, committed(1, 170)));
    assert!(!after_failover(steps), "the new coordinator took a commit of the first member");
}

/// A report about the group.
fn reported(at_ns: u64, generation: i32, members: u32) -> Stamped {
    let partition = TopicPartition::new("__consumer_offsets", 0);
    event(at_ns, Observation::GroupState { partition, group: "billing".into(), state: "Stable", generation, members })
}

#[test]
fn only_a_member_that_a_power_failure_made_the_group_forget_may_share_a_partition() {
    let records = TopicPartition::new("__consumer_offsets", 0);
    let loss = Loss { node: NodeId(1), partition: records.clone(), from: Offset(0), to: Offset(16), at_ns: 40 };
    let judge = |end: i64, generation: i32, change: &dyn Fn(&mut RunEnd)| {
        let steps = vec![(10, 0, assigned(None, 9)), (60, 1, assigned(None, 59)), (70, 0, GroupAct::Lost(vec![0]))];
        let mut run = run(steps);
        run.setup.keep = Keep::Nothing;
        run.losses.push(loss.clone());
        change(&mut run);
        let leads = Observation::ReplicaRole {
            partition: records.clone(),
            role: ReplicaRole::Leader,
            leader_epoch: LeaderEpoch(2),
            log_end_offset: Offset(end),
            high_watermark: Offset(end),
            epoch_start: Offset(end),
        };
        let mut checker = OneOwner::default();
        checker.observe(&reported(9, 3, 2));
        checker.observe(&event(50, leads));
        checker.observe(&reported(59, generation, 1));
        is_excused(checker, &run)
    };
    assert!(judge(0, 2, &|_| {}));
    assert!(!judge(0, 3, &|_| {}), "the group did not go back");
    assert!(!judge(16, 2, &|_| {}), "the leader had copied what it lost");
    assert!(!judge(0, 2, &|run| run.setup.keep = Keep::Committed), "the budget allows no loss");
    assert!(!judge(0, 2, &|run| run.losses[0].node = NodeId(2)), "another node lost records");
    assert!(!judge(0, 2, &|run| run.losses[0].partition.partition = 1), "records of other groups were lost");
    assert!(!judge(0, 2, &|run| run.losses[0].at_ns = 9), "the member got the partition after the loss");
    let commit = GroupStep { load: 0, client: 0, at_ns: 56, heard_ns: 55, epoch: 1, what: committed(1, 55) };
    assert!(!judge(0, 2, &|run| run.history.groups.insert(1, commit.clone())), "the coordinator knew the member");
}

#[test]
fn members_are_compared_with_the_log_unless_one_was_removed_after_the_answer() {
    // The log is empty, and the answer has one member.
    let judge = |report: Stamped, offset: Option<i64>| {
        let group =
            DescribedGroup { group_state: "Stable".into(), members: vec![Default::default()], ..Default::default() };
        let offsets = offset.map(|offset| (TopicPartition::new("orders", 0), (Offset(offset), LeaderEpoch(0))));
        let mut run = run(Vec::new());
        run.groups.push(GroupEnd {
            name: "billing".to_owned(),
            asked_ns: 500,
            offsets: Some(offsets.into_iter().collect()),
            answer: GroupAnswer::Classic(group),
        });
        let mut checker = CoordinatorState::default();
        checker.observe(&report);
        is_excused(checker, &run)
    };
    assert!(judge(reported(501, 2, 0), None));
    assert!(!judge(reported(499, 2, 0), None), "the member was removed before the request");
    assert!(!judge(reported(501, 2, 1), None), "no member was removed");
    assert!(!judge(reported(501, 2, 0), Some(7)), "offsets are compared all the same");
}

#[test]
fn a_client_that_was_started_again_has_nothing() {
    use GroupAct::{Heard, Started};
    let steps = vec![
        (1, 0, Started),
        (2, 0, assigned(None, 1)),
        (50, 0, Started),
        (103, 1, assigned(None, 102)),
        (300, 0, Heard),
    ];
    assert!(holds(OneOwner::default(), &run(steps)), "what the earlier process had is over");
    let steps = vec![(2, 0, assigned(None, 1)), (50, 1, assigned(None, 49)), (60, 0, Started)];
    assert!(!holds(OneOwner::default(), &run(steps)), "the earlier process still had it when another client got it");
}

#[test]
fn a_committed_offset_that_is_gone_is_found() {
    let steps = |told| vec![(1, 0, assigned(None, 1)), (20, 0, committed(7, 10)), (50, 1, assigned(told, 40))];
    assert!(holds(CommitDurable::default(), &run(steps(Some(7)))));
    assert!(!holds(CommitDurable::default(), &run(steps(Some(5)))));
    assert!(!holds(CommitDurable::default(), &run(steps(None))));
}

#[test]
fn a_client_may_have_committed_when_its_process_ended() {
    let steps = |told| {
        vec![
            (1, 0, assigned(None, 1)),
            (20, 0, committed(7, 10)),
            (30, 0, GroupAct::Started),
            (50, 1, assigned(told, 40)),
        ]
    };
    assert!(holds(CommitDurable::default(), &run(steps(Some(9)))));
    assert!(!holds(CommitDurable::default(), &run(steps(None))), "no commit takes an offset away");
}

#[test]
fn an_offset_expires_only_while_its_group_is_away_for_the_retention() {
    const MS: u64 = 1_000_000;
    let judge = |is_modern: bool, left_ms: u64, back_ms: u64, told: Option<i64>| {
        let back = (back_ms * MS + 2, 0, assigned(told, back_ms * MS + 1));
        let mut run = run(vec![(1, 0, assigned(None, 1)), (10 * MS + 1, 0, committed(7, 10 * MS)), back]);
        run.ended_ns = 1_000 * MS;
        run.history.loads[0].group.as_mut().expect("a group").is_modern = is_modern;
        run.setup.kept.insert("__consumer_offsets".to_owned(), Retention { ms: Some(100), bytes: None });
        let mut checker = CommitDurable::default();
        for (at_ms, members) in [(0, 1), (left_ms, 0), (back_ms, 1)] {
            let partition = TopicPartition::new("__consumer_offsets", 0);
            let state =
                Observation::GroupState { partition, group: "billing".into(), state: "", generation: 1, members };
            checker.observe(&event(at_ms * MS, state));
        }
        is_excused(checker, &run)
    };
    assert!(judge(false, 50, 150, None));
    assert!(!judge(false, 50, 148, None), "a classic group must be away for the whole retention");
    assert!(!judge(false, 50, 150, Some(3)), "an expiry brings no older offset back");
    assert!(judge(true, 50, 110, None), "with KIP-848 it counts from the commit");
    assert!(!judge(true, 50, 108, None));
}
