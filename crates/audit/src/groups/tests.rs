//! The checks of groups excuse what the events of the coordinators explain, and no more.

use check::Judgement;
use history::sample::{self, assigned, committed};
use history::{GroupAct, GroupAnswer, GroupEnd, GroupStep, Keep, Loss, Retention};
use protocol::messages::describe_groups_response::DescribedGroup;
use protocol::topics::OFFSETS_TOPIC;
use protocol::{LeaderEpoch, NodeId, Offset, TopicPartition};
use runtime::Observation;
use runtime::observation::ReplicaRole;

use super::state::CoordinatorState;
use crate::checker::Checker;
use crate::event::Stamped;
use crate::of_clients::OfClients;
use crate::run_end::RunEnd;

fn run(steps: Vec<(u64, u16, GroupAct)>) -> RunEnd {
    RunEnd { history: sample::group(steps), groups_ended_ns: 1_000, ended_ns: 1_000, ..RunEnd::default() }
}

fn holds(checker: Box<dyn Checker>, run: &RunEnd) -> bool {
    excused(checker, run).is_some()
}

/// Whether the promise holds by exactly one excuse. It must not hold without one.
fn is_excused(checker: Box<dyn Checker>, run: &RunEnd) -> bool {
    excused(checker, run).inspect(|items| assert_eq!(*items, 1)).is_some()
}

/// The number of excused items, if the promise holds.
fn excused(mut checker: Box<dyn Checker>, run: &RunEnd) -> Option<u64> {
    match checker.finish(run) {
        Judgement::Held { .. } => Some(checker.excused().values().sum()),
        Judgement::Violated(_) => None,
        Judgement::NothingToJudge { why } => panic!("{why}"),
    }
}

/// An event of the first broker.
fn event(at_ns: u64, what: Observation) -> Stamped {
    Stamped { id: at_ns, at_ns, host: "b1".into(), node: NodeId(1), cause: 0, what }
}

#[test]
fn a_replaced_coordinator_proves_nothing() {
    let records = TopicPartition::new(OFFSETS_TOPIC, 0);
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
        let mut checker = OfClients::boxed("C-GRP-EXCL");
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
    let partition = TopicPartition::new(OFFSETS_TOPIC, 0);
    event(at_ns, Observation::GroupState { partition, group: "billing".into(), state: "Stable", generation, members })
}

#[test]
fn only_a_member_that_a_power_failure_made_the_group_forget_may_share_a_partition() {
    let records = TopicPartition::new(OFFSETS_TOPIC, 0);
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
        let mut checker = OfClients::boxed("C-GRP-EXCL");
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
fn members_are_compared_with_the_log_unless_one_was_removed_after_the_response() {
    // The log is empty, and the response has one member.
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
        let mut checker = Box::new(CoordinatorState::default());
        checker.observe(&report);
        is_excused(checker, &run)
    };
    assert!(judge(reported(501, 2, 0), None));
    assert!(!judge(reported(499, 2, 0), None), "the member was removed before the request");
    assert!(!judge(reported(501, 2, 1), None), "no member was removed");
    assert!(!judge(reported(501, 2, 0), Some(7)), "offsets are compared all the same");
}

#[test]
fn an_offset_expires_only_while_its_group_is_away_for_the_retention() {
    const MS: u64 = 1_000_000;
    let judge = |is_modern: bool, left_ms: u64, back_ms: u64, returned: Option<i64>| {
        let back = (back_ms * MS + 2, 0, assigned(returned, back_ms * MS + 1));
        let mut run = run(vec![(1, 0, assigned(None, 1)), (10 * MS + 1, 0, committed(7, 10 * MS)), back]);
        run.ended_ns = 1_000 * MS;
        run.history.loads[0].group.as_mut().expect("a group").is_modern = is_modern;
        run.setup.kept.insert(OFFSETS_TOPIC.to_owned(), Retention { ms: Some(100), bytes: None });
        let mut checker = OfClients::boxed("C-GRP-OFF");
        for (at_ms, members) in [(0, 1), (left_ms, 0), (back_ms, 1)] {
            let partition = TopicPartition::new(OFFSETS_TOPIC, 0);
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
