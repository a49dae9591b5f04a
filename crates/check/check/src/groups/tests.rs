//! The checks of groups find what violates their guarantees, and exempt only what an event explains.

use history::sample::{self, assigned, committed, orders};
use history::{
    ClientId, CommitOutcome, GroupAct, GroupFacts, Keep, Loss, Retention, Rollback, Transaction, Upset, UpsetBy,
};
use protocol::run_time::MILLISECOND as MS;
use protocol::topics::OFFSETS_TOPIC;
use protocol::{NodeId, Offset, TopicPartition};

use crate::judgement::Judgement;
use crate::tests::Fixture;

fn group(steps: Vec<(u64, u16, GroupAct)>) -> Fixture {
    let steps = steps.into_iter().map(|(at_ns, client, what)| sample::step(at_ns, client, what));
    let mut fixture = Fixture::of(sample::group(steps.collect()));
    fixture.run.groups_ended_ns = 1_000;
    fixture
}

/// The number of items that a check exempts after some facts about the group. `None` if the guarantee is violated.
fn exempted(id: &str, mut fixture: Fixture, change: impl FnOnce(&mut GroupFacts)) -> Option<u64> {
    change(fixture.run.group_facts.entry("billing".to_owned()).or_default());
    fixture.exempted(id)
}

fn rollback(written_ns: u64, at_ns: u64) -> Rollback {
    let mut rollback = Rollback::new(at_ns, at_ns, at_ns);
    rollback.written_ns = written_ns;
    rollback
}

fn holds(id: &str, fixture: Fixture) -> bool {
    match fixture.judge(id) {
        Judgement::NothingToJudge { why } => panic!("{why}"),
        judgement => matches!(judgement, Judgement::Held { .. }),
    }
}

#[test]
fn two_owners_at_a_time_are_found() {
    use GroupAct::{Heard, Lost, Revoked};
    let own = || assigned(None, 1);
    let given_up = vec![(1, 0, own()), (20, 0, Revoked(vec![0])), (21, 1, own())];
    assert!(holds("C-GRP-EXCL", group(given_up)));
    let both = vec![(1, 0, own()), (21, 1, own()), (30, 0, Heard)];
    assert!(!holds("C-GRP-EXCL", group(both)));
    let silent = vec![(1, 0, own()), (102, 1, own()), (200, 0, Lost(vec![0]))];
    assert!(holds("C-GRP-EXCL", group(silent)), "the session of the first was over");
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
    assert!(holds("C-GRP-EXCL", group(steps)), "what the earlier process had is over");
    let steps = vec![(2, 0, assigned(None, 1)), (50, 1, assigned(None, 49)), (60, 0, Started)];
    assert!(!holds("C-GRP-EXCL", group(steps)), "the earlier process still had it when another client got it");
}

#[test]
fn a_committed_offset_that_is_gone_is_found() {
    let steps = |returned| vec![(1, 0, assigned(None, 1)), (20, 0, committed(7, 10)), (50, 1, assigned(returned, 40))];
    assert!(holds("C-GRP-OFF", group(steps(Some(7)))));
    assert!(!holds("C-GRP-OFF", group(steps(Some(5)))));
    assert!(!holds("C-GRP-OFF", group(steps(None))));
    assert!(!holds("C-GRP-OFF", group(vec![(1, 0, assigned(Some(3), 1))])), "nothing was committed");
    let again = [steps(Some(5)), vec![(60, 1, committed(5, 50))]].concat();
    assert!(!holds("C-GRP-OFF", group(again)), "the member commits at once what it has got");
}

#[test]
fn in_the_end_a_partition_has_an_owner_that_is_heard() {
    let steps = |last| vec![(1, 0, assigned(None, 1)), last];
    assert!(holds("C-GRP-COVER", group(steps((900, 0, GroupAct::Heard)))));
    assert!(!holds("C-GRP-COVER", group(steps((900, 0, GroupAct::Revoked(vec![0]))))));
    assert!(holds("C-GRP-LIVE", group(steps((900, 0, GroupAct::Heard)))));
    assert!(!holds("C-GRP-LIVE", group(steps((899, 0, GroupAct::Heard)))));
}

#[test]
fn the_owners_are_those_at_the_end_of_the_groups() {
    let revoked = |at_ns| group(vec![(1, 0, assigned(None, 1)), (at_ns, 0, GroupAct::Revoked(vec![0]))]);
    assert!(!holds("C-GRP-COVER", revoked(1_000)));
    assert_eq!(revoked(1_001).exempted("C-GRP-COVER"), Some(1));
    let given = |at_ns| group(vec![(at_ns, 0, assigned(None, 1))]);
    assert!(holds("C-GRP-COVER", given(1_000)));
    assert!(!holds("C-GRP-COVER", given(1_001)));
}

#[test]
fn a_member_that_has_left_owns_nothing_and_needs_no_place_until_it_tries_again() {
    let left = vec![(1, 0, assigned(None, 1)), (20, 0, GroupAct::Left), (21, 1, assigned(None, 21))];
    let with = |more: &[(u64, u16, GroupAct)]| group([&left, more, &[(900, 1, GroupAct::Heard)]].concat());
    assert!(holds("C-GRP-EXCL", with(&[(30, 0, GroupAct::Lost(vec![0]))])));
    assert_eq!(with(&[]).exempted("C-GRP-LIVE"), Some(1));
    assert_eq!(with(&[(30, 0, GroupAct::Heard)]).exempted("C-GRP-LIVE"), None);
}

#[test]
fn only_the_commit_that_lacks_its_generation_is_unchecked() {
    let no_epoch = history::GroupStep::NO_EPOCH;
    // Two commits after another member was assigned partitions in generation 9.
    let checked = |generations: [i32; 2]| {
        let mut fixture = group(vec![(10, 1, assigned(None, 9)), (30, 0, committed(7, 25)), (40, 0, committed(8, 35))]);
        let steps = &mut fixture.run.history.to_mut().groups;
        steps[0].epoch = 9;
        steps[1].epoch = generations[0];
        steps[2].epoch = generations[1];
        let aside = crate::judge(&fixture.run).set_aside.into_iter().find(|it| it.slug == "zombie-commit-rejected");
        (fixture.judge("C-GRP-FENCE"), aside.map(|it| it.items))
    };
    assert!(matches!(checked([no_epoch, no_epoch]), (Judgement::NothingToJudge { .. }, Some(2))));
    assert!(matches!(checked([no_epoch, 9]), (Judgement::Held { .. }, Some(1))));
    assert!(matches!(checked([no_epoch, 8]), (Judgement::Violated(_), Some(1))));
}

#[test]
fn a_classic_member_is_fenced_by_the_rule_of_the_group_type() {
    // A member commits partition 0 in generation 1, after another member has got an assignment in generation 3.
    let is_accepted = |has_moved: bool, classic_generations: &[(u64, i32)], new_coordinators: &[u64]| {
        let partitions = if has_moved { vec![(0, None)] } else { Vec::new() };
        let newer = GroupAct::Assigned { partitions, asked_ns: 19 };
        let mut fixture = group(vec![(20, 1, newer), (30, 0, committed(7, 25))]);
        let history = fixture.run.history.to_mut();
        history.groups[0].epoch = 3;

        let mut upgraded = history.loads[0].clone();
        upgraded.group.as_mut().expect("a group").is_modern = true;
        history.loads.push(upgraded);

        let checked = exempted("C-GRP-FENCE", fixture, |facts| {
            facts.classic_generations = classic_generations.to_vec();
            facts.new_coordinators = new_coordinators.to_vec();
        });
        checked.is_some()
    };

    assert!(is_accepted(false, &[(5, 1)], &[]), "the group was upgraded, and the member still owns the partition");
    assert!(!is_accepted(true, &[(5, 1)], &[]), "the group was upgraded, and the partition has moved");
    assert!(!is_accepted(false, &[(5, 1), (15, 3)], &[2]), "the group was classic in generation 3");
    assert!(!is_accepted(false, &[(15, 3), (22, 4)], &[]), "a later rebalance does not matter");
    assert!(is_accepted(false, &[(15, 3)], &[17]), "the new coordinator may have upgraded an earlier generation");
}

#[test]
fn a_process_that_ended_explains_only_the_commit_that_it_had_sent() {
    let last = GroupAct::Committed { offsets: vec![(0, Offset(9))], sent_ns: 25, outcome: CommitOutcome::Unknown };
    let steps = |returned| {
        let restarted = [(30, 0, last.clone()), (30, 0, GroupAct::Started), (50, 1, assigned(returned, 40))];
        [(1, 0, assigned(None, 1)), (20, 0, committed(7, 10))].into_iter().chain(restarted).collect()
    };
    assert!(holds("C-GRP-OFF", group(steps(Some(9)))) && holds("C-GRP-OFF", group(steps(Some(7)))));
    assert!(!holds("C-GRP-OFF", group(steps(Some(8)))));
    assert!(!holds("C-GRP-OFF", group(steps(None))), "no commit takes an offset away");
}

/// Two commits, and then a member gets this offset.
fn two_commits(returned: Option<i64>) -> Fixture {
    group(vec![(20, 0, committed(7, 10)), (40, 0, committed(9, 30)), (70, 1, assigned(returned, 60))])
}

#[test]
fn an_offset_is_gone_only_after_its_own_expiry() {
    let judge = |returned, partition, at_ns| {
        exempted("C-GRP-OFF", two_commits(returned), |facts| {
            facts.expired.insert(TopicPartition::new("orders", partition), vec![(at_ns, Offset(9))]);
        })
    };
    assert_eq!(judge(None, 0, 50), Some(1));
    assert_eq!((judge(None, 0, 29), judge(None, 0, 71), judge(None, 1, 50)), (None, None, None));
    assert_eq!(judge(Some(7), 0, 50), None, "an expiry brings no older offset back");
}

#[test]
fn without_expiries_a_group_must_be_away_for_the_retention() {
    let judge = |is_modern: bool, back_ms: u64| {
        let back = (back_ms * MS + 2, 0, assigned(None, back_ms * MS + 1));
        let mut fixture = group(vec![(10 * MS + 1, 0, committed(7, 10 * MS)), back]);
        fixture.run.ended_ns = 1_000 * MS;
        fixture.run.history.to_mut().loads[0].group.as_mut().expect("a group").is_modern = is_modern;
        fixture.run.setup.kept.insert(OFFSETS_TOPIC.to_owned(), Retention { ms: Some(100), bytes: None });
        exempted("C-GRP-OFF", fixture, |facts| facts.sizes = vec![(0, 1), (50 * MS, 0), (back_ms * MS, 1)])
    };
    assert_eq!((judge(false, 150), judge(false, 148)), (Some(1), None));
    assert_eq!((judge(true, 110), judge(true, 108)), (Some(1), None), "with KIP-848 it counts from the commit");
}

#[test]
fn a_rollback_takes_only_the_commits_of_its_time() {
    let judge = |returned, it| exempted("C-GRP-OFF", two_commits(returned), |facts| facts.rollbacks.push(it));
    assert_eq!(judge(Some(7), rollback(35, 50)), Some(1));
    assert_eq!(judge(None, rollback(15, 50)), Some(1));
    assert_eq!(judge(None, rollback(35, 50)), None, "the first commit was not lost");
    assert_eq!(judge(Some(7), rollback(41, 50)), None, "only later records were lost");
    assert_eq!(judge(Some(7), rollback(35, 71)), None, "they were lost after the response");
    assert_eq!(judge(Some(8), rollback(15, 50)), None, "nobody committed that");
}

#[test]
fn the_commit_of_an_upset_transaction_may_not_count() {
    let judge = |upset_ns, returned| {
        let mut fixture = two_commits(returned);
        let transactions = [10, 30].map(|began_ns| Transaction { producer: (4, 0), began_ns, ..Default::default() });
        fixture.run.history.to_mut().transactions = transactions.into();
        fixture.run.log_facts.to_mut().upsets.push(Upset::new((4, 0), upset_ns, UpsetBy::Loss));
        fixture.exempted("C-GRP-OFF")
    };
    assert_eq!((judge(30, Some(7)), judge(30, None), judge(29, None)), (Some(1), None, None));
}

#[test]
fn generations_begin_again_only_after_an_expiry_or_a_rollback() {
    let judge = |sent_ns, change: &dyn Fn(&mut GroupFacts)| {
        let steps = vec![(10, 1, assigned(None, 9)), (20, 0, assigned(None, 19)), (30, 0, committed(7, sent_ns))];
        let mut fixture = group([vec![(5, 1, committed(1, 4))], steps].concat());
        fixture.run.history.to_mut().groups[1].epoch = 2;
        exempted("C-GRP-FENCE", fixture, change)
    };
    assert_eq!(judge(25, &|_| {}), None);
    assert_eq!(judge(10, &|_| {}), Some(0), "the commit was on its way");
    assert_eq!(judge(25, &|facts| facts.removed.push(15)), Some(1));
    assert_eq!(judge(25, &|facts| facts.rollbacks.push(rollback(9, 15))), Some(1));
    let open_from = |elected_ns| judge(25, &|facts| facts.rollbacks.push(Rollback::new(40, elected_ns, elected_ns)));
    assert_eq!([9, 15, 31].map(open_from), [None, Some(1), None]);
    assert_eq!(judge(25, &|facts| facts.removed.extend([9, 31])), None);
    assert_eq!(judge(25, &|facts| facts.sizes = vec![(15, 0), (18, 1)]), None, "it was empty, and had an offset");
}

/// The second member gets the partition at 90, within the session of the first.
fn two_owners(change: impl FnOnce(&mut GroupFacts)) -> Option<u64> {
    let steps = vec![(10, 0, assigned(None, 9)), (90, 1, assigned(None, 89)), (200, 0, GroupAct::Lost(vec![0]))];
    exempted("C-GRP-EXCL", group(steps), change)
}

#[test]
fn two_owners_need_a_late_heartbeat_a_fast_clock_a_short_timeout_or_a_rollback() {
    let late = |at_ns, client| two_owners(|facts| facts.late_heartbeats.push((at_ns, ClientId::new(0, client))));
    assert_eq!((late(50, 0), late(91, 0), late(50, 1)), (Some(1), None, None));
    let fast = |time, gained_ns| two_owners(|facts| facts.fast_clocks.push((time, gained_ns)));
    assert_eq!((fast(20..80, 20), fast(20..80, 19), fast(0..10, 20)), (Some(1), None, None));
    let timeout = |timeout_ns| two_owners(|facts| facts.rebalance_timeout = Some((timeout_ns, 0)));
    assert_eq!((timeout(80), timeout(81)), (Some(1), None));
    assert_eq!(two_owners(|facts| facts.rebalance_timeout = Some((80, 91))), None, "nobody had named it yet");
    let back = |it| two_owners(|facts| facts.rollbacks.push(it));
    assert_eq!((back(rollback(8, 50)), back(rollback(11, 50)), back(rollback(8, 91))), (Some(1), None, None));
    let steps = vec![(10, 0, assigned(None, 9)), (60, 0, committed(1, 55)), (90, 1, assigned(None, 89))];
    let known = exempted("C-GRP-EXCL", group(steps), |facts| facts.rollbacks.push(rollback(8, 50)));
    assert_eq!(known, None, "the new coordinator knew the member");
}

#[test]
fn a_missed_revocation_exempts_only_what_that_member_owned_then() {
    let missed = |at_ns, client| two_owners(|facts| facts.missed_revocations.push((at_ns, ClientId::new(0, client))));
    assert_eq!([missed(50, 0), missed(8, 0), missed(91, 0), missed(50, 1)], [Some(1), None, None, None]);
}

#[test]
fn a_group_is_exempted_only_by_the_overload_of_a_partition_that_it_needs() {
    let judge = |topic: &str| {
        let mut fixture = group(vec![(1, 0, GroupAct::Started)]);
        fixture.run.overloaded = true;
        let facts = fixture.run.log_facts.to_mut();
        facts.are_complete = true;
        facts.overloaded.insert(TopicPartition::new(topic, 0));
        fixture.exempted("C-GRP-LIVE")
    };
    assert_eq!([judge(OFFSETS_TOPIC), judge("orders")], [Some(1), None]);
}

#[test]
fn a_heartbeat_after_a_failover_proves_something_only_at_the_sole_coordinator() {
    let judge = |sole_ns: u64, proof: GroupAct| {
        let steps = vec![(1, 0, assigned(None, 1)), (150, 0, proof), (210, 1, assigned(None, 209))];
        exempted("C-GRP-EXCL", group(steps), |facts| {
            facts.new_coordinators.push(100);
            facts.sole_coordinator.push(sole_ns..u64::MAX);
        })
    };
    assert_eq!((judge(151, GroupAct::Heard), judge(150, GroupAct::Heard)), (Some(1), None));
    assert_eq!(judge(151, committed(1, 140)), None, "the new coordinator took a commit");
}

#[test]
fn a_lost_commit_proves_nothing_about_a_time_with_two_coordinators() {
    let judge = |written_ns| {
        let steps = vec![(1, 0, assigned(None, 1)), (90, 0, committed(1, 90)), (150, 1, assigned(None, 149))];
        exempted("C-GRP-EXCL", group(steps), |facts| {
            facts.new_coordinators.push(50);
            facts.two_coordinators.push(50..120);
            facts.rollbacks.push(rollback(written_ns, 120));
        })
    };
    assert_eq!((judge(90), judge(91)), (Some(1), None));
}

#[test]
fn a_read_without_an_owner_is_found() {
    let judge = |at_ns| {
        let mut fixture = group(vec![(10, 0, assigned(None, 9)), (20, 0, GroupAct::Revoked(vec![0]))]);
        fixture.run.history.to_mut().reads.push(history::Read { load: 0, at_ns, ..sample::read(0, 0) });
        holds("C-GRP-EXCL", fixture)
    };
    assert_eq!([9, 10, 20, 21].map(judge), [false, true, true, false]);
}

#[test]
fn a_group_need_not_recover_only_without_its_own_partitions() {
    let judge = |id, halted: &str| {
        let mut fixture = group(vec![(1, 0, GroupAct::Started)]);
        fixture.run.halted.push(TopicPartition::new(halted, 0));
        fixture.exempted(id)
    };
    for id in ["C-GRP-COVER", "C-GRP-LIVE"] {
        assert_eq!((judge(id, OFFSETS_TOPIC), judge(id, "__transaction_state")), (Some(1), None));
    }
}

#[test]
fn a_group_passes_over_records_only_up_to_its_offset_in_a_former_topic() {
    let judge = |former: i64| {
        let mut fixture = group(vec![(1, 0, GroupAct::Started)]);
        let again = TopicPartition::new("orders~2", 0);
        fixture.run.read_back.to_mut().partitions.insert(again.clone(), sample::read_back(&[0, 1, 2, 3]));
        let history = fixture.run.history.to_mut();
        history.partitions.push(again);
        history.gone = vec![true, false];
        let read = |(partition, offset)| history::Read { load: 0, partition, ..sample::read(offset, 0) };
        history.reads = [(0, former), (1, 0), (1, 3)].into_iter().map(read).collect();
        fixture.exempted("C-GRP-LOSS")
    };
    assert_eq!((judge(2), judge(1)), (Some(2), None));
}

#[test]
fn what_a_group_passes_over_in_a_deleted_topic_and_in_its_successor_is_counted() {
    let mut fixture = group(vec![(1, 0, GroupAct::Started)]);
    for offset in 0..4 {
        fixture.acknowledged(offset as u64, offset);
    }
    let again = TopicPartition::new("orders~2", 0);
    fixture.run.read_back.to_mut().partitions.insert(again.clone(), sample::read_back(&[0, 1, 2, 3]));
    let history = fixture.run.history.to_mut();
    history.partitions.push(again);
    history.gone = vec![true, false];
    history.reads = history::Reads::from_iter([history::Read { load: 0, ..sample::read(2, 0) }]);
    let aside = crate::judge(&fixture.run).set_aside.into_iter().filter(|it| it.slug == "at-least-once");
    let counts = collections::SortedMap::from_iter(aside.map(|it| (it.reason.id, it.items)));
    assert_eq!(Vec::from_iter(counts), [("offset-from-earlier-topic", 3), ("record-topic-deleted", 2)]);
}

#[test]
fn a_group_passes_over_a_record_only_after_the_start_of_the_log() {
    let judge = |start: i64, committed_ns: u64, read_ns: u64| {
        let mut fixture = group(vec![(30, 0, committed(2, committed_ns))]);
        fixture.read_back(&[0, 1, 2]);
        fixture.run.history.to_mut().reads.push(history::Read { load: 0, at_ns: read_ns, ..sample::read(2, 2) });
        let passed = history::LogStart::new(NodeId(1), Offset(start), 20);
        fixture.run.log_facts.to_mut().of_mut(&orders()).starts.push(passed);
        fixture.exempted("C-GRP-LOSS")
    };
    assert_eq!(judge(2, 20, 20), Some(2));
    assert_eq!((judge(1, 20, 20), judge(2, 19, 20), judge(2, 20, 19)), (None, None, None));
}

#[test]
fn a_reset_covers_only_the_offsets_that_it_passed() {
    let judge = |from: i64, to: i64| {
        let mut fixture = group(vec![(1, 0, GroupAct::Started)]);
        fixture.read_back(&[0, 1, 2]);
        let history = fixture.run.history.to_mut();
        history.reads.push(history::Read { load: 0, ..sample::read(2, 2) });
        let passed = Offset(from)..Offset(to);
        history.resets.push(history::Reset { member: ClientId::new(0, 0), partition: 0, passed, at_ns: 2 });
        fixture.exempted("C-GRP-LOSS")
    };
    assert_eq!((judge(0, 2), judge(0, 1), judge(1, 2)), (Some(2), None, None));
}

#[test]
fn a_commit_beyond_the_end_needs_a_loss_there() {
    let judge = |offset, lost_to| {
        let mut fixture = group(vec![(20, 0, committed(offset, 10))]);
        fixture.read_back(&[]);
        fixture.run.setup.keep = Keep::Nothing;
        let loss = Loss { node: NodeId(1), partition: orders(), from: Offset(0), to: Offset(lost_to), at_ns: 30 };
        fixture.run.losses.push(loss);
        fixture.exempted("C-GRP-LOSS")
    };
    assert_eq!((judge(0, 0), judge(3, 3), judge(4, 3)), (Some(0), Some(1), None));
}

#[test]
fn a_group_needs_no_partition_of_other_groups() {
    let judge = |halted: i32| {
        let mut fixture = group(vec![(1, 0, GroupAct::Started)]);
        let name = fixture.run.history.group_of(0).unwrap().name.clone();
        fixture.run.homes.push((name, TopicPartition::new(OFFSETS_TOPIC, 1)));
        fixture.run.halted.push(TopicPartition::new(OFFSETS_TOPIC, halted));
        fixture.exempted("C-GRP-LIVE")
    };
    assert_eq!([judge(1), judge(0)], [Some(1), None]);
}
