//! A follower returns with a log that ends before a dropped marker or tombstone.

use super::*;

/// A leader with ten records, of which nine are committed. It may lack markers below offset 6; node 3 is not in sync.
fn leader() -> Story {
    let mut story = Story::new(1, 1, 10, 9);
    story.metadata(1, 1, 2, &[1, 2]).partition.note_dropped_below(Offset(6));
    story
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

fn cut_of(story: &Story, from: FetchFrom) -> Option<Diverging> {
    match story.partition.plan_fetch(&from, true).expect("a valid fetch") {
        FetchPlan::Diverging { diverging, .. } => Some(diverging),
        FetchPlan::Read { .. } => None,
    }
}

#[test]
fn a_log_from_before_a_dropped_marker_is_copied_again() {
    let mut leader = leader();
    let cut = cut_of(&leader, fetch_of(3, 5)).expect("it would miss offset 5");
    let mut follower = Story::new(3, 1, 5, 5);
    follower.metadata(1, 1, 2, &[1, 2]).fetched(5, 9, Some((cut.epoch.0, cut.end.0)), &[]);
    assert_eq!(follower.took(), [Effect::Truncate { to: Offset(0) }]);

    assert_eq!(cut_of(&leader, fetch_of(3, 0)), None);
    leader.fetch(3, 0).fetch(3, 2);
    assert_eq!(cut_of(&leader, fetch_of(3, 5)), None, "this copy began at the start");
    let next_process = FetchFrom { broker_epoch: BrokerEpoch(30), ..fetch_of(3, 5) };
    assert_eq!(cut_of(&leader, next_process), Some(cut), "it may have another disk");
}

#[test]
fn other_logs_and_consumers_are_left_alone() {
    let mut leader = leader();
    assert_eq!(cut_of(&leader, fetch_of(3, 6)), None, "it has all that was dropped");
    assert_eq!(cut_of(&leader, FetchFrom { replica: NodeId::NONE, ..fetch_of(3, 5) }), None);
    leader.partition.note_dropped_below(Offset(10));
    assert_eq!(cut_of(&leader, fetch_of(2, 9)), None, "a member of the ISR that has all committed records");
    assert!(cut_of(&leader, fetch_of(2, 8)).is_some(), "a member whose new process the leader has not heard of");
}

#[test]
fn a_cut_log_lacks_no_marker_behind_its_end() {
    let mut story = Story::new(2, 1, 10, 3);
    story.partition.note_dropped_below(Offset(8));
    story.fetched(10, 3, Some((0, 4)), &[]);
    assert_eq!(story.partition.replica.dropped_below, Offset(4));
}
