//! The model of a group, each rule on both sides of its data-loss event.

use std::time::Duration;

use protocol::run_time::{SECOND, Time};
use protocol::{Str, TopicPartition};
use runtime::surprise::Excuse;

use super::model::{GroupModel, Membership, Partitions, ROUNDS, Removal};
use crate::groups::operations::SILENT_MEMBER;
use crate::verdict::{Span, default, violated_rule};

fn at(ms: u64) -> Span {
    let time = Time(ms * 1_000_000);
    Span { sent: time, heard: time, proven: time }
}

fn partitions(indexes: &[i32]) -> Partitions {
    indexes.iter().map(|index| TopicPartition::new("t", *index)).collect()
}

/// Two members of KIP-848 with sessions that end at 3 s, and a topic with four partitions.
fn two() -> (GroupModel, [Str; 2]) {
    let mut model = GroupModel::default();
    model.partitions.insert("t".into(), 4);
    let membership = Membership {
        session: Duration::from_secs(3),
        rebalance: Duration::from_secs(9),
        topics: ["t".into()].into(),
        ..default()
    };
    for id in ["a", "b"] {
        model.admit(&id.into(), Membership { instance: Some(id.into()), ..membership.clone() }).unwrap();
    }
    (model, ["a".into(), "b".into()])
}

#[test]
fn a_member_keeps_its_place_and_its_partitions_for_a_session() {
    for (ms, is_certain) in [(2_999, true), (3_000, false)] {
        let (mut model, [a, b]) = two();
        model.grant(&a, &partitions(&[0, 1]), Time::ZERO).unwrap();
        assert_eq!(model.grant(&b, &partitions(&[1]), at(ms).heard).is_err(), is_certain);
        assert_eq!(model.found_empty(true, at(ms)).is_err(), is_certain);
        assert_eq!(model.refused(&a, at(ms)).is_err(), is_certain);
        let zombie = Membership { instance: Some(b), admitted: at(ms), ..default() };
        assert_eq!(model.admit(&"c".into(), zombie).is_err(), is_certain);
    }
}

#[test]
fn the_removal_of_either_member_explains_a_shared_partition() {
    let (mut model, [a, b]) = two();
    model.members.get_mut(&a).unwrap().admitted = at(200);
    model.members.get_mut(&b).unwrap().admitted = at(100);

    // The response to the earlier join arrives last.
    model.grant(&a, &partitions(&[0]), at(300).heard).unwrap();
    let violation = model.grant(&b, &partitions(&[0]), at(300).heard).unwrap_err();
    assert!(violation.excuses.contains(&Excuse::LateRequest));
    assert_eq!(violation.since_ns, at(100).sent.0);
}

#[test]
fn a_static_member_inherits_from_an_id_that_does_not_show_its_instance() {
    let (mut model, [a, b]) = two();
    model.give(7, &a, protocol::Bytes::new());
    let heir = Str::from("c");
    model.admit(&heir, Membership { instance: Some(a), is_classic: true, ..default() }).unwrap();
    assert!(model.has_given(7, &heir));
    assert!(!model.has_given(8, &heir) && !model.has_given(7, &b));
}

#[test]
fn a_member_that_is_gone_or_due_is_not_accepted() {
    let (mut model, [a, b]) = two();
    model.record_leave(&a, at(500));
    assert!(model.is_present(&a, at(499)).is_ok());
    assert!(model.is_present(&a, at(500)).is_err());
    let removal = Removal { due: Time(SECOND), since: Time::ZERO, rule: SILENT_MEMBER, is_of_session: true };
    model.members.get_mut(&b).unwrap().due = Some(removal);
    assert_eq!(violated_rule(model.accepted(&b, at(1_100))), None);
    assert_eq!(violated_rule(model.accepted(&b, at(1_101))), Some(SILENT_MEMBER.name));
}

#[test]
fn a_group_is_checked_once_all_members_have_had_their_rounds() {
    let settled = |of_a: &[i32], of_b: &[i32], hold: Duration| {
        let (mut model, [a, b]) = two();
        model.grant(&a, &partitions(of_a), Time::ZERO).unwrap();
        model.grant(&b, &partitions(of_b), Time::ZERO).unwrap();
        model.disturb(Time::ZERO, hold);
        let mut rounds = (1..=u64::from(ROUNDS)).flat_map(|ms| [(&a, ms), (&b, ms)]);
        violated_rule(rounds.try_for_each(|(id, ms)| model.round(id, false, at(ms))))
    };
    assert_eq!(settled(&[0, 1], &[2, 3], Duration::ZERO), None);
    assert_eq!(settled(&[0, 1], &[2], Duration::ZERO), Some("api-conduct/partition-without-owner"));
    assert_eq!(settled(&[0, 1], &[2], Duration::from_millis(1)), None);
    assert_eq!(settled(&[0, 1, 2], &[3], Duration::ZERO), Some("api-conduct/uneven-assignment"));
}

#[test]
fn only_its_own_refusal_by_a_full_group_explains_the_loss_of_a_member() {
    let (mut model, [a, b]) = two();
    let exemptions = model.refused(&a, at(1)).unwrap_err().excuses;
    assert!(exemptions.contains(&Excuse::turned_away(&a)) && !exemptions.contains(&Excuse::turned_away(&b)));
}

#[test]
fn a_loss_exempts_only_an_assignment_that_the_coordinator_may_have_made() {
    for (is_classic, has_given) in [(false, false), (true, false), (false, true)] {
        let (mut model, [a, _]) = two();
        model.enter(is_classic, Time(SECOND));
        if has_given {
            model.give(7, &a, "given".into());
        }
        let violation = model.synced(7, &a, &"other".into()).unwrap_err();
        assert_eq!(violation.excuses.contains(&Excuse::Loss), !is_classic && !has_given);
    }
}

#[test]
fn a_session_is_timed_from_its_last_renewal() {
    let (mut model, [a, _]) = two();
    let renewed = at(400).sent;
    let removal = Removal { due: Time(SECOND), since: renewed, rule: SILENT_MEMBER, is_of_session: true };
    let membership = model.members.get_mut(&a).unwrap();
    membership.renewed = renewed;
    membership.due = Some(removal);
    let violation = model.accepted(&a, at(2_000)).unwrap_err();
    assert!(
        violation.excuses.iter().any(|it| matches!(it, Excuse::SlowSession { from_ns, .. } if *from_ns == renewed.0))
    );
}
