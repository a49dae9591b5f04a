//! Event sequences that simpler budgets get wrong.

use std::collections::BTreeSet;

use super::*;

#[test]
fn not_all_replicas_may_lose_their_data() {
    let mut fixture = BudgetFixture::new(Keep::Committed);
    assert_eq!(fixture.ask(&power_off(&[2])), Ok(()));
    assert_eq!(fixture.ask(&power_off(&[2, 3])), Ok(()));
    assert!(refused_for_partition(&fixture.ask(&power_off(&[1, 2, 3]))));
}

#[test]
fn without_a_budget_only_a_forgetful_quorum_is_refused() {
    let mut fixture = BudgetFixture::new(Keep::Nothing);
    assert_eq!(fixture.ask(&power_off(&[1, 2, 3])), Ok(()));
    assert_eq!(fixture.ask(&harm(2, Harm::Wiped)), Ok(()));
    assert!(matches!(fixture.ask(&harm(1, Harm::Wiped)), Err(BudgetRefusal::Quorum { .. })));
}

#[test]
fn the_leader_of_damaged_followers_is_spared() {
    let mut fixture = BudgetFixture::new(Keep::Committed);
    fixture.lose_power(2);
    fixture.lose_power(3);
    assert!(refused_for_partition(&fixture.ask(&power_off(&[1]))));
    // Not even a kill is allowed: b1 would be removed from the ISR, and a damaged replica would be left last.
    assert!(refused_for_partition(&fixture.ask(&kill(&[1]))));
    // Once the controller has noticed, the leader is alone in its ISR. It may stop, but must not lose data.
    fixture.isr(1, 1, &[1]);
    assert_eq!(fixture.ask(&kill(&[1])), Ok(()));
    assert!(refused_for_partition(&fixture.ask(&power_off(&[1]))));
}

#[test]
fn the_last_member_may_not_leave_later_while_a_replica_that_may_still_lose_data_can_join() {
    let ends_later = Impact { later: [NodeId(2)].into(), ..Impact::default() };
    let disturbs = Impact { disturbed: [NodeId(2)].into(), ..Impact::default() };
    let loses = harm(3, Harm::DropsPages);
    for (first, second) in [(&ends_later, &loses), (&loses, &ends_later), (&disturbs, &loses), (&loses, &disturbs)] {
        for (isr, is_refused) in [(&[2][..], true), (&[1, 2][..], false)] {
            let mut fixture = BudgetFixture::new(Keep::Committed);
            fixture.isr(2, 2, isr);
            assert_eq!(fixture.ask(first), Ok(()));
            fixture.begin(first);
            assert_eq!(refused_for_partition(&fixture.ask(second)), is_refused);
        }
    }
}

#[test]
fn a_leaving_replica_is_no_anchor() {
    let mut fixture = BudgetFixture::new(Keep::Committed);
    assert_eq!(fixture.ask(&power_off(&[2, 3])), Ok(()), "there is b1");
    fixture.budget.moves(&tp(), &ids(&[2, 3]));
    assert!(refused_for_partition(&fixture.ask(&power_off(&[2, 3]))), "the ISR may be left to them at any time");
    assert_eq!(fixture.ask(&power_off(&[2])), Ok(()), "b3 stays");
    fixture.replicas = vec![2, 3];
    fixture.isr(2, 2, &[2, 3]);
    assert_eq!(fixture.ask(&power_off(&[2])), Ok(()));
    fixture.budget.moves(&tp(), &ids(&[1, 2]));
    assert!(refused_for_partition(&fixture.ask(&power_off(&[2]))), "b1 has nothing yet");
}

#[test]
fn a_listed_replica_may_still_be_damaged() {
    let mut fixture = BudgetFixture::new(Keep::Committed);
    let key = fixture.lose_power(2);
    fixture.restart(2, key);
    // A change about another member is committed with b2 still in the ISR.
    fixture.isr(1, 1, &[1, 2]);
    assert!(fixture.budget.is_damaged(&tp(), NodeId(2)));
    // b2 registers and is removed; then it joins again.
    fixture.isr(1, 1, &[1]);
    fixture.register(2);
    assert!(fixture.budget.is_damaged(&tp(), NodeId(2)));
    fixture.isr(1, 1, &[1, 2]);
    assert!(!fixture.budget.is_damaged(&tp(), NodeId(2)));
}

#[test]
fn an_earlier_expansion_does_not_repair_a_replica() {
    let mut fixture = BudgetFixture::new(Keep::Committed);
    fixture.isr(1, 1, &[1, 3]);
    fixture.expanding(1, 1, &[1, 3], &[1, 2, 3]);
    let key = fixture.lose_power(2);
    fixture.isr(1, 1, &[1, 2, 3]);
    assert!(fixture.budget.is_damaged(&tp(), NodeId(2)));
    // A replica that is about to join already counts as a member.
    fixture.restart(2, key);
    fixture.now += SETTLE;
    assert!(refused_for_partition(&fixture.ask(&power_off(&[1, 3]))));
}

#[test]
fn a_joining_replica_counts_from_the_request_on() {
    let mut fixture = BudgetFixture::new(Keep::Committed);
    fixture.isr(1, 1, &[1]);
    assert_eq!(fixture.ask(&power_off(&[2])), Ok(()), "b2 is out of the ISR");
    fixture.expanding(1, 1, &[1], &[1, 2]);
    fixture.begin(&kill(&[1]));
    assert!(refused_for_partition(&fixture.ask(&power_off(&[2]))), "b2 may be in it soon, and b1 is down");
}

#[test]
fn a_restarted_member_is_no_anchor_at_first() {
    let mut fixture = BudgetFixture::new(Keep::Committed);
    fixture.isr(1, 1, &[1, 2]);
    let key = fixture.begin(&kill(&[1]));
    fixture.ended(1, ProcessEnd::Killed);
    assert!(refused_for_partition(&fixture.ask(&power_off(&[2]))), "b1 may be fenced first");
    fixture.restart(1, key);
    assert!(refused_for_partition(&fixture.ask(&power_off(&[2]))), "b1 has not registered");
    fixture.register(1);
    assert!(refused_for_partition(&fixture.ask(&power_off(&[2]))), "b1 may be taken out of the ISR any moment");
    fixture.now += SETTLE;
    assert_eq!(fixture.ask(&power_off(&[2])), Ok(()));
}

#[test]
fn no_broker_becomes_steady_without_a_controller() {
    let mut fixture = BudgetFixture::new(Keep::Committed);
    fixture.isr(1, 1, &[2, 3]);
    let key = fixture.begin(&kill(&[1, 2]));
    fixture.ended(1, ProcessEnd::Killed);
    fixture.budget.end(fixture.now, key, true);
    fixture.now += 2 * SETTLE;
    assert!(refused_for_partition(&fixture.ask(&power_off(&[3]))), "nothing was committed meanwhile");
    fixture.controller(3, 2);
    fixture.now += SETTLE;
    assert_eq!(fixture.ask(&power_off(&[3])), Ok(()));
}

#[test]
fn a_mute_leader_leaves_no_anchor() {
    let mut fixture = BudgetFixture::new(Keep::Committed);
    let hang = Impact { grey: BTreeSet::from([NodeId(1)]), ..pause(&[1]) };
    assert_eq!(fixture.ask(&hang), Ok(()));
    let key = fixture.begin(&hang);
    assert!(refused_for_partition(&fixture.ask(&power_off(&[2]))), "b1 may put b3 out of the ISR");
    fixture.budget.end(fixture.now, key, true);
    assert!(refused_for_partition(&fixture.ask(&power_off(&[2]))), "or have asked for it already");
    fixture.now += SETTLE;
    assert_eq!(fixture.ask(&power_off(&[2])), Ok(()));
    fixture.lose_power(2);
    assert!(refused_for_partition(&fixture.ask(&hang)), "b2 is still in the ISR");
}

#[test]
fn a_paused_controller_leaves_no_anchor() {
    let mut fixture = BudgetFixture::new(Keep::Committed);
    fixture.isr(2, 2, &[2, 3]);
    assert_eq!(fixture.ask(&power_off(&[3])), Ok(()));
    let key = fixture.begin(&pause(&[1]));
    assert!(refused_for_partition(&fixture.ask(&power_off(&[3]))), "b3 may be fenced last when b1 wakes");
    fixture.budget.end(fixture.now, key, true);
    assert!(refused_for_partition(&fixture.ask(&power_off(&[3]))), "b1 wakes just now");
    fixture.now += SETTLE;
    assert_eq!(fixture.ask(&power_off(&[3])), Ok(()));
    // The same with the nodes exchanged.
    fixture.lose_power(3);
    assert!(refused_for_partition(&fixture.ask(&pause(&[1]))));
    assert_eq!(fixture.ask(&kill(&[1])), Ok(()), "its successor begins all sessions anew");
}

#[test]
fn only_a_wiped_disk_is_clean_again() {
    let mut fixture = BudgetFixture::new(Keep::Committed);
    let key = fixture.begin(&harm(2, Harm::Rot));
    fixture.budget.end(fixture.now, key, true);
    fixture.ended(2, ProcessEnd::Killed);
    fixture.start(2);
    fixture.isr(1, 1, &[1, 3]);
    fixture.register(2);
    fixture.isr(1, 1, &[1, 2, 3]);
    fixture.quorum_appends(2, 10);
    assert!(fixture.budget.is_damaged(&tp(), NodeId(2)) && fixture.budget.is_forgetful(NodeId(2)));
    let key = fixture.begin(&harm(2, Harm::Wiped));
    fixture.ended(2, ProcessEnd::PowerLost);
    fixture.isr(1, 1, &[1, 3]);
    fixture.restart(2, key);
    fixture.register(2);
    fixture.isr(1, 1, &[1, 2, 3]);
    fixture.quorum_appends(2, 10);
    assert!(!fixture.budget.is_damaged(&tp(), NodeId(2)) && !fixture.budget.is_forgetful(NodeId(2)));
}

#[test]
fn a_fault_without_effect_does_no_harm() {
    let mut fixture = BudgetFixture::new(Keep::Committed);
    let key = fixture.begin(&harm(2, Harm::DropsPages));
    assert!(fixture.budget.is_damaged(&tp(), NodeId(2)));
    fixture.budget.end(fixture.now, key, false);
    assert!(!fixture.budget.is_damaged(&tp(), NodeId(2)));
}

#[test]
fn a_voter_is_wiped_only_if_others_have_its_log() {
    let mut fixture = BudgetFixture::new(Keep::Committed);
    for node in 1..=3 {
        fixture.quorum_appends(node, 5);
    }
    fixture.isr(1, 1, &[1, 3]);
    assert_eq!(fixture.ask(&harm(2, Harm::Wiped)), Ok(()));
    fixture.quorum_appends(1, 6);
    fixture.quorum_appends(2, 6);
    assert!(matches!(fixture.ask(&harm(2, Harm::Wiped)), Err(BudgetRefusal::Quorum { .. })), "b3 lacks offset 5");
    fixture.quorum_appends(3, 6);
    assert_eq!(fixture.ask(&harm(2, Harm::Wiped)), Ok(()));
    let key = fixture.begin(&harm(2, Harm::Wiped));
    assert!(
        matches!(fixture.ask(&harm(3, Harm::Wiped)), Err(BudgetRefusal::Quorum { .. })),
        "one of three is a minority"
    );
    fixture.ended(2, ProcessEnd::PowerLost);
    fixture.restart(2, key);
    fixture.quorum_appends(2, 5);
    assert!(fixture.budget.is_forgetful(NodeId(2)));
    fixture.quorum_appends(2, 6);
    assert!(!fixture.budget.is_forgetful(NodeId(2)));
}

#[test]
fn no_vote_may_be_forgotten_during_an_election() {
    let mut fixture = BudgetFixture::new(Keep::Committed);
    fixture.isr(1, 1, &[1, 3]);
    let role = QuorumRole::Candidate;
    let epoch = LeaderEpoch(2);
    let leader = NodeId::NONE;
    fixture.emit(3, Observation::QuorumState { role, epoch, leader, voted: NodeId(3) });
    assert!(matches!(fixture.ask(&harm(2, Harm::Wiped)), Err(BudgetRefusal::Quorum { .. })));
}

#[test]
fn a_power_loss_harms_a_voter_only_if_its_disk_has_lied() {
    let mut fixture = BudgetFixture::new(Keep::Committed);
    fixture.lose_power(2);
    assert!(!fixture.budget.is_forgetful(NodeId(2)));
    fixture.begin(&harm(3, Harm::Lies));
    fixture.lose_power(3);
    assert!(fixture.budget.is_forgetful(NodeId(3)));
}

#[test]
fn a_voter_must_not_drop_pages_while_its_disk_lies() {
    for (first, second) in [(Harm::Lies, Harm::DropsPages), (Harm::DropsPages, Harm::Lies)] {
        let mut fixture = BudgetFixture::new(Keep::Nothing);
        assert_eq!(fixture.ask(&harm(3, first)), Ok(()));
        fixture.begin(&harm(3, first));
        assert!(matches!(fixture.ask(&harm(3, second)), Err(BudgetRefusal::Quorum { .. })), "{first:?}");
        assert_eq!(fixture.ask(&harm(2, second)), Ok(()), "another disk");
    }
}

#[test]
fn the_service_budget_keeps_enough_nodes_reachable() {
    let mut fixture = BudgetFixture::new(Keep::Service);
    assert_eq!(fixture.ask(&kill(&[2])), Ok(()));
    assert_eq!(fixture.ask(&kill(&[2, 3])), Err(BudgetRefusal::NoMajority));
    fixture.isr(1, 1, &[1, 2]);
    assert!(matches!(fixture.ask(&kill(&[2])), Err(BudgetRefusal::Unavailable { .. })), "min.insync.replicas is 2");
    assert_eq!(fixture.ask(&kill(&[3])), Ok(()));
    let key = fixture.begin(&kill(&[3]));
    fixture.ended(3, ProcessEnd::Killed);
    fixture.restart(3, key);
    assert_eq!(fixture.ask(&kill(&[1])), Err(BudgetRefusal::NoMajority), "b3 is not back before it has registered");
    fixture.register(3);
    assert!(matches!(fixture.ask(&kill(&[1])), Err(BudgetRefusal::Unavailable { .. })), "but out of the ISR");
    fixture.isr(1, 1, &[1, 2, 3]);
    assert_eq!(fixture.ask(&kill(&[1])), Ok(()));
}

#[test]
fn the_service_budget_refuses_mute_leaders() {
    let mut fixture = BudgetFixture::new(Keep::Service);
    fixture.isr(1, 1, &[1, 2, 3]);
    let hang = |id| Impact { grey: [NodeId(id)].into(), ..pause(&[id]) };
    assert!(matches!(fixture.ask(&hang(1)), Err(BudgetRefusal::Mute { leader: NodeId(1), .. })));
    assert_eq!(fixture.ask(&pause(&[1])), Ok(()), "its session ends");
    assert_eq!(fixture.ask(&hang(2)), Ok(()));
}

/// A commit needs two replicas. b2 and b3 were cut off and fenced; there was already one replica too few when b3 was
/// fenced.
fn with_one_eligible() -> BudgetFixture {
    let mut fixture = BudgetFixture::new(Keep::Committed);
    fixture.budget.has_elr = true;
    fixture.begin(&pause(&[2, 3]));
    fixture.state(1, 1, &[1], &[3], &[]);
    fixture
}

#[test]
fn the_last_replica_may_be_damaged_beside_an_eligible_one() {
    let mut fixture = with_one_eligible();
    assert_eq!(fixture.ask(&power_off(&[1])), Ok(()));
    assert!(refused_for_partition(&fixture.ask(&power_off(&[1, 3]))));
    let key = fixture.lose_power(1);
    fixture.state(-1, 2, &[], &[3, 1], &[1]);
    // Everything depends on b3, which is unreachable. It must not even restart.
    assert!(refused_for_partition(&fixture.ask(&kill(&[3]))));
    assert_eq!(fixture.ask(&kill(&[2])), Ok(()));
    fixture.restart(1, key);
    fixture.register(1);
    fixture.state(-1, 2, &[], &[3], &[1]);
    assert!(refused_for_partition(&fixture.ask(&kill(&[3]))), "then b1 would lead, who led last");
}

#[test]
fn a_controller_without_eligible_replicas_is_not_spared_the_loss_of_its_last_replica() {
    for infers_elr in [false, true] {
        let mut fixture = BudgetFixture::new(Keep::Committed);
        fixture.budget.has_elr = true;
        fixture.budget.infers_elr = infers_elr;
        fixture.begin(&pause(&[2, 3]));
        fixture.isr(1, 1, &[1]);
        assert_eq!(fixture.ask(&power_off(&[1])).is_ok(), infers_elr);
    }
}

#[test]
fn a_lying_disk_may_have_an_old_clean_marker() {
    let mut fixture = with_one_eligible();
    fixture.begin(&harm(1, Harm::Lies));
    assert!(refused_for_partition(&fixture.ask(&power_off(&[1]))));
}

#[test]
fn a_killed_replica_is_not_eligible() {
    let mut fixture = with_one_eligible();
    fixture.begin(&kill(&[3]));
    fixture.ended(3, ProcessEnd::Killed);
    assert!(refused_for_partition(&fixture.ask(&power_off(&[1]))));
}

#[test]
fn a_replica_that_may_give_up_is_no_anchor() {
    let read_error = Impact { later: [NodeId(3)].into(), ..pause(&[3]) };
    let mut fixture = with_one_eligible();
    fixture.begin(&read_error);
    assert!(refused_for_partition(&fixture.ask(&power_off(&[1]))));
    let mut fixture = with_one_eligible();
    fixture.lose_power(1);
    assert!(refused_for_partition(&fixture.ask(&read_error)));
}

#[test]
fn a_topic_grows_only_if_each_placement_has_a_sound_disk() {
    let mut fixture = BudgetFixture::new(Keep::Committed);
    fixture.replicas = vec![1];
    fixture.isr(1, 1, &[1]);
    assert!(fixture.budget.may_grow("t"));
    fixture.begin(&harm(2, Harm::Rot));
    assert!(!fixture.budget.may_grow("t"));
    fixture.replicas = vec![1, 3];
    fixture.isr(1, 1, &[1, 3]);
    assert!(fixture.budget.may_grow("t"));
}

#[test]
fn a_damaged_replica_that_has_caught_up_can_be_damaged_again() {
    let mut fixture = BudgetFixture::new(Keep::Committed);
    let key = fixture.lose_power(3);
    fixture.isr(1, 1, &[1]);
    fixture.begin(&pause(&[1]));
    fixture.restart(3, key);
    fixture.register(3);
    assert_eq!(fixture.ask(&power_off(&[3])), Ok(()));
    fixture.expanding(1, 1, &[1], &[1, 3]);
    assert!(refused_for_partition(&fixture.ask(&power_off(&[3]))));
}

#[test]
fn the_last_sound_replica_is_spared_outside_the_isr() {
    // The voters are no obstacle: a majority of them has no replica.
    let mut fixture = BudgetFixture::of(Keep::Committed, 7);
    fixture.isr(3, 2, &[3]);
    fixture.begin(&harm(1, Harm::Rot));
    assert_eq!(fixture.ask(&harm(2, Harm::Rot)), Ok(()));
    fixture.begin(&harm(2, Harm::Rot));

    fixture.isr(3, 2, &[3, 2]);
    fixture.isr(2, 3, &[2]);

    assert!(refused_for_partition(&fixture.ask(&harm(3, Harm::Rot))));
}

#[test]
fn a_voter_with_a_diverging_log_has_not_caught_up() {
    let mut fixture = BudgetFixture::new(Keep::Nothing);
    let append = |fixture: &mut BudgetFixture, node, epoch| {
        let offset = Offset(4);
        fixture
            .emit(node, Observation::QuorumAppended { base: offset, last: offset, epoch: LeaderEpoch(epoch), crc: 0 });
        fixture.emit(node, Observation::QuorumFlushed { end: Offset(5) });
    };
    append(&mut fixture, 2, 1);
    fixture.controller(1, 2);
    append(&mut fixture, 1, 2);
    append(&mut fixture, 3, 2);
    assert_eq!(fixture.ask(&harm(3, Harm::Rot)), Err(BudgetRefusal::Quorum { why: "another voter has not caught up" }));

    fixture.emit(2, Observation::QuorumTruncated { end: Offset(4) });
    append(&mut fixture, 2, 2);
    assert_eq!(fixture.ask(&harm(3, Harm::Rot)), Ok(()));
}

#[test]
fn a_corrupt_voter_may_end_at_any_time() {
    let crash_at = Impact { later: ids(&[2]).into_iter().collect(), ..kill(&[2]) };
    let mut fixture = BudgetFixture::new(Keep::Committed);
    fixture.begin(&harm(2, Harm::Rot));
    fixture.isr(1, 1, &[1, 3]);
    fixture.quorum_appends(2, 5);

    assert_eq!(fixture.ask(&crash_at), Ok(()));
}

#[test]
fn all_replicas_may_crash_if_a_whole_one_returns_first() {
    let lasting = |seconds, impact| Impact { downtime: Some(std::time::Duration::from_secs(seconds)), ..impact };
    let mut fixture = BudgetFixture::new(Keep::Committed);
    fixture.budget.has_elr = true;
    fixture.budget.voters.clear();
    fixture.begin(&lasting(2, kill(&[2, 3])));
    for node in [2, 3] {
        fixture.ended(node, ProcessEnd::Killed);
    }

    assert!(refused_for_partition(&fixture.ask(&lasting(1, power_off(&[1])))));
    assert_eq!(fixture.ask(&lasting(3, power_off(&[1]))), Ok(()));

    fixture.begin(&lasting(3, power_off(&[1])));
    assert!(refused_for_partition(&fixture.ask(&pause(&[2]))), "nothing may delay its return");
}

#[test]
fn a_corrupt_replica_may_not_crash_while_it_is_the_last_in_sync_one() {
    let mut fixture = BudgetFixture::new(Keep::Committed);
    fixture.begin(&harm(2, Harm::Rot));
    assert_eq!(fixture.ask(&kill(&[2])), Ok(()));

    fixture.isr(2, 2, &[2]);

    assert!(refused_for_partition(&fixture.ask(&kill(&[2]))));
}
