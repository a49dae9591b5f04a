//! A follower returns with a log that ends before a marker or tombstone that the leader's cleaner has removed.

use super::*;

/// A leader with ten records, of which nine are committed. It may lack markers below offset 6; node 3 is not in sync.
fn leader() -> PartitionFixture {
    let mut fixture = PartitionFixture::new(1, 1, 10, 9);
    fixture.metadata(1, 1, 2, &[1, 2]).partition.note_dropped_below(Offset(6));
    fixture
}

fn fetch_of(replica: i32, offset: i64) -> FetchFrom {
    FetchFrom {
        replica: NodeId(replica),
        broker_epoch: broker(replica).epoch,
        current_leader_epoch: LeaderEpoch(1),
        last_fetched_epoch: if offset == 0 { LeaderEpoch::NONE } else { LeaderEpoch(0) },
        offset: Offset(offset),
        leader_only: true,
        read_committed: false,
    }
}

fn divergence_for(fixture: &PartitionFixture, from: FetchFrom) -> Option<Diverging> {
    match fixture.partition.plan_fetch(&from, true).expect("a valid fetch") {
        FetchPlan::Diverging { diverging, .. } => Some(diverging),
        FetchPlan::Read { .. } => None,
    }
}

#[test]
fn a_follower_whose_log_ends_before_a_removed_marker_truncates_to_zero_once_per_broker_epoch() {
    let mut leader = leader();
    let diverging = divergence_for(&leader, fetch_of(3, 5)).expect("the follower may have missed a marker at offset 5");
    let mut follower = PartitionFixture::new(3, 1, 5, 5);
    follower.metadata(1, 1, 2, &[1, 2]).fetched(5, 9, Some((diverging.epoch.0, diverging.end.0)), &[]);
    assert_eq!(follower.take_effects(), [Effect::Truncate { to: Offset(0) }]);

    assert_eq!(divergence_for(&leader, fetch_of(3, 0)), None);
    leader.fetch(3, 0).fetch(3, 2);
    assert_eq!(divergence_for(&leader, fetch_of(3, 5)), None, "the follower is replicating from the start");

    let after_restart = FetchFrom { broker_epoch: BrokerEpoch(30), ..fetch_of(3, 5) };
    assert_eq!(divergence_for(&leader, after_restart), Some(diverging), "a restarted broker may have another disk");
}

#[test]
fn consumers_and_followers_that_cannot_have_missed_a_marker_need_not_truncate() {
    let mut leader = leader();
    assert_eq!(divergence_for(&leader, fetch_of(3, 6)), None, "the follower has every removed marker");
    assert_eq!(divergence_for(&leader, FetchFrom { replica: NodeId::NONE, ..fetch_of(3, 5) }), None);

    leader.partition.note_dropped_below(Offset(10));
    assert_eq!(divergence_for(&leader, fetch_of(2, 9)), None, "a member of the ISR that has all committed records");
    assert!(
        divergence_for(&leader, fetch_of(2, 8)).is_some(),
        "an ISR member that lacks committed records after a restart"
    );
}

#[test]
fn truncation_lowers_the_offset_below_which_markers_may_be_missing() {
    let mut fixture = PartitionFixture::new(2, 1, 10, 3);
    fixture.partition.note_dropped_below(Offset(8));
    fixture.fetched(10, 3, Some((0, 4)), &[]);
    assert_eq!(fixture.partition.replica.dropped_below, Offset(4));
}
