//! The checks of groups find what breaks their promises, and know what a client that was started again means.

use history::sample::{self, assigned, committed};
use history::{GroupAct, GroupFacts};

use crate::judgement::Judgement;
use crate::tests::Fixture;

fn group(steps: Vec<(u64, u16, GroupAct)>) -> Fixture {
    let mut fixture = Fixture::of(sample::group(steps));
    fixture.run.groups_ended_ns = 1_000;
    fixture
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
}

#[test]
fn a_client_may_have_committed_when_its_process_ended() {
    let steps = |returned| {
        vec![
            (1, 0, assigned(None, 1)),
            (20, 0, committed(7, 10)),
            (30, 0, GroupAct::Started),
            (50, 1, assigned(returned, 40)),
        ]
    };
    assert!(holds("C-GRP-OFF", group(steps(Some(9)))));
    assert!(!holds("C-GRP-OFF", group(steps(None))), "no commit takes an offset away");
}

#[test]
fn a_commit_behind_a_later_generation_is_found() {
    let fenced = |sent_ns, emptied_ns: Option<u64>| {
        let mut fixture =
            group(vec![(10, 1, assigned(None, 9)), (20, 0, assigned(None, 19)), (30, 0, committed(7, sent_ns))]);
        fixture.run.history.to_mut().groups[0].epoch = 2;
        let mut facts = GroupFacts::default();
        facts.sizes.extend(emptied_ns.map(|at_ns| (at_ns, 0)));
        fixture.run.group_facts.insert("billing".to_owned(), facts);
        !holds("C-GRP-FENCE", fixture)
    };
    assert!(fenced(25, None));
    assert!(!fenced(10, None), "the commit was on its way");
    assert!(!fenced(25, Some(15)), "the generations began again");
    assert!(fenced(25, Some(5)) && fenced(25, Some(22)));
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
fn only_the_commit_that_lacks_its_generation_is_excused() {
    let no_epoch = history::GroupStep::NO_EPOCH;
    // Two commits after another member was assigned partitions in generation 9.
    let judged = |generations: [i32; 2]| {
        let mut fixture = group(vec![(10, 1, assigned(None, 9)), (30, 0, committed(7, 25)), (40, 0, committed(8, 35))]);
        let steps = &mut fixture.run.history.to_mut().groups;
        steps[0].epoch = 9;
        steps[1].epoch = generations[0];
        steps[2].epoch = generations[1];
        let excused = crate::judge(&fixture.run).excused.into_iter().find(|it| it.0 == "zombie-commit-rejected");
        (fixture.judge("C-GRP-FENCE"), excused.map(|(_, commits, _)| commits))
    };
    assert!(matches!(judged([no_epoch, no_epoch]), (Judgement::NothingToJudge { .. }, Some(2))));
    assert!(matches!(judged([no_epoch, 9]), (Judgement::Held { .. }, Some(1))));
    assert!(matches!(judged([no_epoch, 8]), (Judgement::Violated(_), Some(1))));
}
