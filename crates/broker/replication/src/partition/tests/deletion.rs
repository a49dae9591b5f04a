//! Deletion of records, the preferred replica of a consumer, and the view of a follower for debugging.

use std::collections::BTreeMap;

use super::*;

impl Story {
    fn delete(&mut self, token: u64, before: Option<i64>) -> Effects {
        self.step(Event::DeleteRecords { token: Token(token), before: before.map(Offset) });
        self.took()
    }

    /// A fetch from the log's end by a replica whose log begins at `start`.
    fn fetch_from(&mut self, replica: i32, start: i64) -> Effects {
        let offset = self.view().log_end_offset;
        self.step(Event::FollowerFetch(FollowerFetch {
            replica: NodeId(replica),
            broker_epoch: broker(replica).epoch,
            offset,
            log_start_offset: Offset(start),
        }));
        self.took()
    }

    /// The first effect of a response to a fetch from offset 4, with a batch from `base` to 6.
    fn told_start(&mut self, start: i64, base: Option<i64>) -> Option<Effect> {
        let batch = |base| BatchFacts { base: Offset(base), last: Offset(6), leader_epoch: LeaderEpoch(1) };
        self.step(Event::Fetched(Fetched {
            offset: Offset(4),
            leader_epoch: LeaderEpoch(1),
            high_watermark: Offset(start),
            log_start_offset: Offset(start),
            diverging: None,
            batches: base.map(batch).into_iter().collect(),
        }));
        self.took().into_iter().next()
    }
}

/// A leader with four records, all of them committed.
fn committed() -> Story {
    let mut story = Story::new(1, 1, 4, 4);
    story.fetch(2, 4).fetch(3, 4);
    assert_eq!(story.view().high_watermark, Offset(4));
    story.took();
    story
}

#[test]
fn deletions_wait_for_all_live_replicas() {
    let mut story = committed();
    assert_eq!(story.delete(7, Some(3)), [Effect::RaiseLogStart { to: Offset(3) }]);
    assert_eq!((story.view().log_start_offset, story.partition.low_watermark()), (Offset(3), Offset(0)));
    assert_eq!(story.fetch_from(2, 3), []);
    assert_eq!(story.fetch_from(3, 2), []);
    assert_eq!(story.fetch_from(3, 3), [fired(7, Fired::Reached)]);
    assert_eq!(story.partition.low_watermark(), Offset(3));
    assert_eq!(story.delete(8, Some(1)), [fired(8, Fired::Reached)], "nothing moves back");
    assert_eq!(story.view().log_start_offset, Offset(3));
}

#[test]
fn deletions_wait_for_a_fenced_broker_only_while_it_is_in_sync() {
    for (leader, leader_epoch, isr, end) in [(1, 1, [1, 2], Fired::Reached), (3, 2, [3, 2], Fired::NotLeader)] {
        let mut story = committed();
        story.delete(7, None);
        story.fetch_from(2, 4);
        let fenced = BrokerState { fenced: true, ..broker(3) };
        let brokers = BTreeMap::from([(NodeId(1), broker(1)), (NodeId(2), broker(2)), (NodeId(3), fenced)]);
        story.step(Event::Brokers(Arc::new(brokers)));
        assert_eq!(story.took(), []);
        assert_eq!(story.metadata(leader, leader_epoch, 9, &isr).took(), [fired(7, end)]);
    }
}

#[test]
fn what_is_not_committed_is_not_deleted() {
    let mut story = committed();
    story.produce();
    story.took();
    let refused = |token, error| [Effect::Refuse { token: Token(token), error }];
    assert_eq!(story.delete(7, Some(5)), refused(7, ErrorCode::OffsetOutOfRange));
    assert_eq!(story.delete(8, Some(-2)), refused(8, ErrorCode::OffsetOutOfRange));
    assert_eq!(story.view().log_start_offset, Offset(0));
    let mut follower = Story::new(2, 1, 4, 4);
    assert_eq!(follower.delete(7, Some(3)), refused(7, ErrorCode::NotLeaderOrFollower));
}

#[test]
fn deletions_end_with_leadership_and_topic() {
    let mut story = committed();
    story.delete(7, Some(3));
    story.metadata(2, 2, 2, &[1, 2, 3]);
    assert_eq!(story.took(), [fired(7, Fired::NotLeader)]);
    let mut story = committed();
    story.delete(7, Some(3));
    assert_eq!(story.step(Event::Deleted).took(), [fired(7, Fired::Deleted)]);
}

#[test]
fn consumers_read_from_the_longest_matching_replica() {
    let mut story = committed();
    story.produce();
    story.fetch(3, 5);
    let near = [NodeId(2), NodeId(3)];
    assert_eq!(story.partition.preferred_replica(&near, Offset(4)), Some(NodeId(3)));
    assert_eq!(story.partition.preferred_replica(&near[..1], Offset(4)), Some(NodeId(2)));
    assert_eq!(story.partition.preferred_replica(&near[..1], Offset(5)), None, "2 does not have it");
    assert_eq!(story.partition.preferred_replica(&[NodeId(9)], Offset(4)), None);
    story.metadata(1, 1, 2, &[1, 2]);
    assert_eq!(story.partition.preferred_replica(&near, Offset(4)), Some(NodeId(2)), "3 is not in sync");
    assert_eq!(
        Story::new(2, 1, 4, 4).partition.preferred_replica(&near, Offset(4)),
        None,
        "a follower sends nobody away"
    );
}

#[test]
fn followers_reveal_their_ends_only_for_debugging() {
    let follower = Story::new(2, 1, 4, 3);
    let ask = |leader_only| {
        follower.partition.plan_list_offsets(LeaderEpoch(1), ReadLimit::LogEnd, leader_only, ListOffsets::Latest)
    };
    assert_eq!(ask(true), Err(ErrorCode::NotLeaderOrFollower));
    let end = ListedOffset { offset: Offset(4), timestamp: Timestamp::NONE, leader_epoch: LeaderEpoch(1) };
    assert_eq!(ask(false), Ok(ListOffsetsPlan::Answer(end)));
}

// reaches: follower_restarted_inside_batch
#[test]
fn a_follower_restarts_at_a_batch_that_contains_the_leaders_log_start() {
    let restart = Some(Effect::Restart { at: Offset(2) });
    assert_eq!(Story::new(2, 1, 4, 4).told_start(4, Some(2)), restart);
    assert_ne!(Story::new(2, 1, 4, 4).told_start(3, Some(2)), restart, "offset 3 is not deleted");
}

#[test]
fn a_follower_empties_a_log_that_the_leader_cannot_compare() {
    let restart = Some(Effect::Restart { at: Offset(4) });
    for base in [None, Some(4)] {
        assert_eq!(Story::new(2, 1, 4, 3).told_start(4, base), restart);
        assert_eq!(Story::new(2, 1, 4, 4).metadata(1, 1, 2, &[1]).told_start(4, base), restart);
        assert_ne!(Story::new(2, 1, 4, 4).told_start(4, base), restart, "it is committed and in sync");
        let mut compared = Story::new(2, 1, 4, 3);
        assert_eq!(compared.told_start(3, None), Some(Effect::RaiseLogStart { to: Offset(3) }));
        assert_ne!(compared.told_start(4, base), restart);
    }
}

#[test]
fn a_follower_with_nothing_but_deleted_records_joins_when_it_has_dropped_them() {
    let counts = |deleted, replica, last_epoch, start| {
        let mut story = committed();
        story.metadata(1, 1, 2, &[1, 2]).delete(7, Some(deleted));
        let from = FetchFrom {
            replica: NodeId(replica),
            broker_epoch: broker(replica).epoch,
            current_leader_epoch: LeaderEpoch(1),
            last_fetched_epoch: LeaderEpoch(last_epoch),
            offset: Offset(4),
            leader_only: true,
            read_committed: false,
        };
        story.partition.counts_fetch(&from, Offset(start))
    };
    assert!(!counts(4, 3, 0, 3));
    assert!(counts(3, 3, 0, 3), "its last record was compared");
    assert!(counts(4, 2, 0, 3), "it is in sync");
    assert!(counts(4, 3, -1, 3), "it has emptied its log, and its new start is not durable yet");
    assert!(counts(4, 3, 0, 4), "it has no records");
}
