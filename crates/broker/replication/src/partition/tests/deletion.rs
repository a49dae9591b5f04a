//! Tests of DeleteRecords, of followers whose leader has deleted records, and of reading from followers.

use std::collections::BTreeMap;

use super::*;

impl PartitionFixture {
    fn delete(&mut self, token: u64, before: Option<i64>) -> Effects {
        self.step(Event::DeleteRecords { token: Token(token), before: before.map(Offset) });
        self.take_effects()
    }

    /// Lets this leader receive a fetch at the log end offset from a follower whose log starts at `start`.
    fn fetch_with_log_start(&mut self, replica: i32, start: i64) -> Effects {
        let offset = self.view().log_end_offset;
        self.step(Event::FollowerFetch(FollowerFetch {
            replica: NodeId(replica),
            broker_epoch: broker(replica).epoch,
            offset,
            log_start_offset: Offset(start),
        }));
        self.take_effects()
    }

    /// Lets this follower receive the response to a fetch from offset 4, and returns the first effect. The leader's log
    /// starts at `start`. If `base` is given, the response has a batch with the offsets `base` to 6.
    fn receive_leader_log_start(&mut self, start: i64, base: Option<i64>) -> Option<Effect> {
        let batch = |base| BatchFacts { base: Offset(base), last: Offset(6), leader_epoch: LeaderEpoch(1) };
        self.step(Event::Fetched(Fetched {
            offset: Offset(4),
            leader_epoch: LeaderEpoch(1),
            high_watermark: Offset(start),
            log_start_offset: Offset(start),
            diverging: None,
            batches: base.map(batch).into_iter().collect(),
        }));
        self.take_effects().into_iter().next()
    }
}

/// A leader with four records, all of them committed.
fn leader_with_committed_records() -> PartitionFixture {
    let mut fixture = PartitionFixture::new(1, 1, 4, 4);
    fixture.fetch(2, 4).fetch(3, 4);
    assert_eq!(fixture.view().high_watermark, Offset(4));
    fixture.take_effects();
    fixture
}

#[test]
fn delete_records_completes_when_all_live_replicas_have_advanced_their_log_start_offset() {
    let mut fixture = leader_with_committed_records();
    assert_eq!(fixture.delete(7, Some(3)), [Effect::RaiseLogStart { to: Offset(3) }]);
    assert_eq!((fixture.view().log_start_offset, fixture.partition.low_watermark()), (Offset(3), Offset(0)));
    assert_eq!(fixture.fetch_with_log_start(2, 3), []);
    assert_eq!(fixture.fetch_with_log_start(3, 2), []);
    assert_eq!(fixture.fetch_with_log_start(3, 3), [completion(7, Completion::Reached)]);
    assert_eq!(fixture.partition.low_watermark(), Offset(3));
    assert_eq!(fixture.delete(8, Some(1)), [completion(8, Completion::Reached)], "these records are already deleted");
    assert_eq!(fixture.view().log_start_offset, Offset(3));
}

#[test]
fn delete_records_waits_for_a_fenced_broker_only_while_it_is_in_the_isr() {
    for (leader, leader_epoch, isr, end) in [(1, 1, [1, 2], Completion::Reached), (3, 2, [3, 2], Completion::NotLeader)]
    {
        let mut fixture = leader_with_committed_records();
        fixture.delete(7, None);
        fixture.fetch_with_log_start(2, 4);
        let fenced = BrokerState { fenced: true, ..broker(3) };
        let brokers = BTreeMap::from([(NodeId(1), broker(1)), (NodeId(2), broker(2)), (NodeId(3), fenced)]);
        fixture.step(Event::Brokers(Arc::new(brokers)));
        assert_eq!(fixture.take_effects(), []);
        assert_eq!(fixture.metadata(leader, leader_epoch, 9, &isr).take_effects(), [completion(7, end)]);
    }
}

#[test]
fn delete_records_is_rejected_for_an_uncommitted_or_negative_offset_and_on_a_follower() {
    let mut fixture = leader_with_committed_records();
    fixture.produce();
    fixture.take_effects();
    let refused = |token, error| [Effect::Refuse { token: Token(token), error }];
    assert_eq!(fixture.delete(7, Some(5)), refused(7, ErrorCode::OffsetOutOfRange));
    assert_eq!(fixture.delete(8, Some(-2)), refused(8, ErrorCode::OffsetOutOfRange));
    assert_eq!(fixture.view().log_start_offset, Offset(0));
    let mut follower = PartitionFixture::new(2, 1, 4, 4);
    assert_eq!(follower.delete(7, Some(3)), refused(7, ErrorCode::NotLeaderOrFollower));
}

#[test]
fn waiting_delete_records_fails_when_leadership_is_lost_or_the_topic_is_deleted() {
    let mut fixture = leader_with_committed_records();
    fixture.delete(7, Some(3));
    fixture.metadata(2, 2, 2, &[1, 2, 3]);
    assert_eq!(fixture.take_effects(), [completion(7, Completion::NotLeader)]);

    let mut fixture = leader_with_committed_records();
    fixture.delete(7, Some(3));
    assert_eq!(fixture.step(Event::Deleted).take_effects(), [completion(7, Completion::Deleted)]);
}

#[test]
fn preferred_read_replica_is_the_isr_member_with_the_longest_log_that_has_the_offset() {
    let mut fixture = leader_with_committed_records();
    fixture.produce();
    fixture.fetch(3, 5);
    let near = [NodeId(2), NodeId(3)];
    assert_eq!(fixture.partition.preferred_replica(&near, Offset(4)), Some(NodeId(3)));
    assert_eq!(fixture.partition.preferred_replica(&near[..1], Offset(4)), Some(NodeId(2)));
    assert_eq!(fixture.partition.preferred_replica(&near[..1], Offset(5)), None, "node 2 lacks the offset");
    assert_eq!(fixture.partition.preferred_replica(&[NodeId(9)], Offset(4)), None);
    fixture.metadata(1, 1, 2, &[1, 2]);
    assert_eq!(fixture.partition.preferred_replica(&near, Offset(4)), Some(NodeId(2)), "node 3 is not in the ISR");
    assert_eq!(
        PartitionFixture::new(2, 1, 4, 4).partition.preferred_replica(&near, Offset(4)),
        None,
        "only the leader redirects consumers"
    );
}

#[test]
fn follower_answers_list_offsets_only_for_a_debugging_request() {
    let follower = PartitionFixture::new(2, 1, 4, 3);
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
    assert_eq!(PartitionFixture::new(2, 1, 4, 4).receive_leader_log_start(4, Some(2)), restart);
    assert_ne!(
        PartitionFixture::new(2, 1, 4, 4).receive_leader_log_start(3, Some(2)),
        restart,
        "offset 3 is not deleted"
    );
}

#[test]
fn follower_empties_an_unverified_log_whose_offsets_the_leader_has_all_deleted() {
    let restart = Some(Effect::Restart { at: Offset(4) });
    for base in [None, Some(4)] {
        assert_eq!(PartitionFixture::new(2, 1, 4, 3).receive_leader_log_start(4, base), restart);
        assert_eq!(
            PartitionFixture::new(2, 1, 4, 4).metadata(1, 1, 2, &[1]).receive_leader_log_start(4, base),
            restart
        );
        assert_ne!(
            PartitionFixture::new(2, 1, 4, 4).receive_leader_log_start(4, base),
            restart,
            "an ISR member keeps its committed log"
        );
        let mut compared = PartitionFixture::new(2, 1, 4, 3);
        assert_eq!(compared.receive_leader_log_start(3, None), Some(Effect::RaiseLogStart { to: Offset(3) }));
        assert_ne!(compared.receive_leader_log_start(4, base), restart);
    }
}

#[test]
fn fetch_does_not_count_as_progress_if_the_followers_records_are_too_old_to_check_for_divergence() {
    let counts = |deleted, replica, last_epoch, start| {
        let mut fixture = leader_with_committed_records();
        fixture.metadata(1, 1, 2, &[1, 2]).delete(7, Some(deleted));
        let from = FetchFrom {
            replica: NodeId(replica),
            broker_epoch: broker(replica).epoch,
            current_leader_epoch: LeaderEpoch(1),
            last_fetched_epoch: LeaderEpoch(last_epoch),
            offset: Offset(4),
            leader_only: true,
            read_committed: false,
        };
        fixture.partition.counts_fetch(&from, Offset(start))
    };
    assert!(!counts(4, 3, 0, 3));
    assert!(counts(3, 3, 0, 3), "the leader can still check its last record");
    assert!(counts(4, 2, 0, 3), "it is in the ISR");
    assert!(counts(4, 3, -1, 3), "it has emptied its log, and its new start is not durable yet");
    assert!(counts(4, 3, 0, 4), "it has no records");
}
