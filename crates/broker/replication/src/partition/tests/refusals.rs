//! Tests of events that arrive in the wrong role or too late, and of fetch responses that contradict the follower's
//! log.

use super::*;

#[test]
fn follower_and_leader_whose_epoch_is_not_durable_yet_reject_requests() {
    let refused = |token| Effect::Refuse { token: Token(token), error: ErrorCode::NotLeaderOrFollower };
    let mut follower = PartitionFixture::new(2, 2, 5, 5);
    assert_eq!(follower.produce_duplicate(1, -1, 5).out, [refused(1)]);

    let mut leader = PartitionFixture::new(1, 2, 5, 0);
    leader.metadata(1, 2, 2, &[1, 2, 3]).out.clear();
    leader.fetch(2, 5).fetch(3, 5).step(Event::DeleteRecords { token: Token(2), before: None });
    assert_eq!(leader.out, [refused(2)]);
    assert_eq!(leader.step(Event::EpochAssigned { epoch: LeaderEpoch(2) }).view().high_watermark, Offset(0));
}

#[test]
fn a_replica_whose_log_has_failed_stays_offline() {
    let mut fixture = PartitionFixture::new(1, 2, 5, 5);
    fixture.step(Event::Produce { token: Token(1), acks: -1, records: 1 }).step(Event::LogFailed);
    assert_eq!(fixture.take_completions(), [(1, Completion::Storage)]);
    fixture.step(Event::AppendFailed { from: Offset(5) }).metadata(1, 2, 2, &[1]);
    fixture.step(Event::Watch { token: Token(2), kind: WatchKind::HighWatermark, offset: Offset(9) });
    assert_eq!((fixture.view().role, fixture.take_completions()), (Role::Offline, vec![(2, Completion::Changed)]));
}

#[test]
fn stale_log_start_and_append_events_are_ignored() {
    let mut fixture = PartitionFixture::new(1, 2, 5, 5);
    let before = fixture.step(Event::LogStart { offset: Offset(3) }).view();
    fixture.step(Event::LogStart { offset: Offset(2) }).step(Event::Appended { end: Offset(4) });
    assert_eq!(fixture.view(), before);
}

#[test]
fn follower_stops_fetching_if_the_offsets_in_a_response_do_not_increase() {
    let mut fixture = PartitionFixture::new(2, 2, 5, 5);
    fixture.fetched(5, 5, None, &[(5, 7, 1), (6, 8, 1)]);
    assert!(matches!(fixture.out[..], [Effect::Mistrust { .. }]), "{:?}", fixture.out);
    assert_eq!((fixture.view().fetch, fixture.view().next_offset), (None, Offset(5)));
}

#[test]
fn a_batch_whose_epoch_is_too_low_leaves_the_followers_epochs_unchanged() {
    for corrupt_epoch in [0, i32::MIN] {
        let mut fixture = PartitionFixture::new(2, 2, 5, 5);
        fixture.fetched(5, 5, None, &[(5, 5, 1)]);
        let before = fixture.step(Event::Appended { end: Offset(6) }).view().fetch;

        fixture.fetched(6, 5, None, &[(6, 6, corrupt_epoch)]);
        fixture.step(Event::AppendFailed { from: Offset(6) });
        assert_eq!(before.map(|position| position.offset), Some(Offset(6)));
        assert_eq!(fixture.view().fetch, before, "epoch {corrupt_epoch}");
    }
}

#[test]
fn follower_truncates_to_the_current_leaders_log_end_offset_and_wakes_waiting_fetches() {
    let mut fixture = PartitionFixture::new(2, 2, 5, 5);
    fixture.step(Event::Watch { token: Token(1), kind: WatchKind::HighWatermark, offset: Offset(6) });
    let range = |epoch| Event::LeaderRange { leader_epoch: LeaderEpoch(epoch), start: Offset(0), end: Offset(3) };
    assert_eq!(fixture.step(range(0)).out, []);
    let woken = Effect::Fire { token: Token(1), why: Completion::Changed };
    assert_eq!(fixture.step(range(1)).out, [Effect::Truncate { to: Offset(3) }, woken]);
}

#[test]
fn follower_without_the_diverging_epoch_truncates_at_least_to_its_end_offset_on_the_leader() {
    for (own_epoch, diverging_epoch) in [(1, 0), (0, 1)] {
        let mut fixture = PartitionFixture::new(2, 2, 0, 0);
        fixture.fetched(0, 0, None, &[(0, 4, own_epoch)]);
        fixture.step(Event::Appended { end: Offset(5) }).out.clear();
        fixture.fetched(5, 0, Some((diverging_epoch, 2)), &[]);
        assert!(matches!(fixture.out[..], [Effect::Truncate { to }] if to <= Offset(2)), "{:?}", fixture.out);
    }
}

#[test]
fn follower_without_leader_epochs_truncates_to_its_high_watermark() {
    let mut fixture = PartitionFixture::new(2, 2, 0, 0);
    fixture.fetched(0, 2, None, &[(0, 4, -1)]);
    fixture.step(Event::Appended { end: Offset(5) }).out.clear();
    assert_eq!(fixture.metadata(3, 2, 2, &[2, 3]).out, [Effect::Truncate { to: Offset(2) }]);
    let truncated = Event::Truncated { end: Offset(2), open: OpenTransactions::new() };
    fixture.step(truncated).metadata(3, 2, 3, &[3]);
    assert_eq!(fixture.view().fetch.map(|position| position.offset), Some(Offset(2)));
}

#[test]
fn produce_request_keeps_the_first_outcome_of_a_partition() {
    let now = Now { mono: Monotonic(1), wall: Timestamp(0) };
    let outcome = |error| crate::ProduceOutcome { error, base: Offset(0), log_start_offset: Offset(0) };
    let mut gather = crate::DelayedProduce::new(2, LAG_TIME_MAX);
    for (part, error) in [(0, ErrorCode::None), (0, ErrorCode::NotLeaderOrFollower), (1, ErrorCode::CorruptMessage)] {
        gather.finished(now, part, outcome(error));
    }
    assert!(gather.outcomes().map(|it| it.error).eq([ErrorCode::None, ErrorCode::CorruptMessage]));
}

#[test]
fn follower_truncates_batches_whose_epoch_is_higher_than_the_current_leader_epoch() {
    for (last_epoch, effects) in [(1, &[][..]), (2, &[Effect::Truncate { to: Offset(3) }])] {
        let mut fixture = PartitionFixture::new(2, 2, 5, 0);
        fixture.partition.replica.epochs.assign(LeaderEpoch(last_epoch), Offset(3));
        let range = Event::LeaderRange { leader_epoch: LeaderEpoch(1), start: Offset(0), end: Offset(9) };
        assert_eq!(fixture.step(range).out, effects);
    }
}
