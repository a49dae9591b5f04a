//! Tests of the fetcher on its own, with scripted responses.

use protocol::{NodeId, Offset, Timestamp};

use super::*;

const BACKOFF: Duration = Duration::from_millis(1000);

fn at_ms(ms: u64) -> Now {
    Now { mono: Monotonic(ms * 1_000_000), wall: Timestamp(0) }
}

fn position(epoch: i32, offset: i64) -> FetchPosition {
    FetchPosition {
        leader: NodeId(1),
        leader_epoch: LeaderEpoch(epoch),
        offset: Offset(offset),
        last_fetched_epoch: LeaderEpoch::NONE,
        log_start_offset: Offset::ZERO,
    }
}

/// A response from a leader that does not create a fetch session.
fn sessionless_response(answers: Vec<(u32, FetchOutcome)>) -> FetcherEvent<u32> {
    FetcherEvent::Answered { session: 0, answers }
}

/// A fetcher and the effects that it has produced.
struct FetcherFixture {
    fetcher: Fetcher<u32>,
    out: Vec<FetcherEffect<u32>>,
}

impl FetcherFixture {
    /// Starts fetching `partitions` partitions from offset 0, which sends the first Fetch.
    fn new(partitions: u32) -> Self {
        let mut fixture = Self { fetcher: Fetcher::new(FetcherConfig { backoff: BACKOFF }), out: Vec::new() };
        for partition in 0..partitions {
            fixture.follow(partition, 1, None);
        }
        for partition in 0..partitions {
            let leader_epoch = LeaderEpoch(1);
            let position = Some(position(1, 0));
            fixture.step(0, FetcherEvent::Follow { partition, leader_epoch, position });
        }
        fixture.step(0, FetcherEvent::Tick);
        fixture
    }

    /// Sets a partition's leader epoch and fetch offset. Without an offset, its log is busy.
    fn follow(&mut self, partition: u32, epoch: i32, offset: Option<i64>) {
        let position = offset.map(|offset| position(epoch, offset));
        self.step(0, FetcherEvent::Follow { partition, leader_epoch: LeaderEpoch(epoch), position });
        self.step(0, FetcherEvent::Tick);
    }

    fn step(&mut self, ms: u64, event: FetcherEvent<u32>) {
        self.fetcher.step(at_ms(ms), event, &mut self.out);
        self.fetcher.check_invariants();
    }

    /// The partitions of the Fetch that was sent since the last call, if any. Panics if there was more than one.
    fn take_fetched_partitions(&mut self) -> Option<Vec<u32>> {
        match std::mem::take(&mut self.out).as_slice() {
            [] => None,
            [FetcherEffect::Send(order)] => Some(order.parts.iter().map(|part| part.partition).collect()),
            other => panic!("more than one Fetch: {other:?}"),
        }
    }
}

#[test]
fn only_one_fetch_is_in_flight_and_it_contains_every_ready_partition() {
    let mut fixture = FetcherFixture::new(3);
    assert_eq!(fixture.take_fetched_partitions(), Some(vec![0, 1, 2]));
    fixture.follow(3, 1, Some(0));
    assert_eq!(fixture.take_fetched_partitions(), None, "the first Fetch is still in flight");
    fixture.step(1, sessionless_response(vec![]));
    assert_eq!(fixture.take_fetched_partitions(), Some(vec![0, 1, 2, 3]));
}

#[test]
fn partition_that_returned_data_moves_to_the_end_of_the_fetch_order() {
    let mut fixture = FetcherFixture::new(3);
    fixture.take_fetched_partitions();
    fixture.step(1, FetcherEvent::Follow { partition: 0, leader_epoch: LeaderEpoch(1), position: None });
    fixture.step(
        1,
        sessionless_response(vec![(0, FetchOutcome::Data), (1, FetchOutcome::Empty), (2, FetchOutcome::Empty)]),
    );
    assert_eq!(fixture.take_fetched_partitions(), None, "the log of partition 0 is busy");
    fixture.follow(0, 1, Some(5));
    assert_eq!(fixture.take_fetched_partitions(), Some(vec![1, 2, 0]));
}

#[test]
fn error_delays_only_the_partitions_that_it_affects() {
    let mut fixture = FetcherFixture::new(2);
    fixture.take_fetched_partitions();
    fixture.step(
        10,
        sessionless_response(vec![(0, FetchOutcome::Error(ErrorCode::UnknownLeaderEpoch)), (1, FetchOutcome::Empty)]),
    );
    assert_eq!(fixture.take_fetched_partitions(), Some(vec![1]));

    fixture.step(20, FetcherEvent::Failed);
    assert_eq!(fixture.take_fetched_partitions(), None);
    assert_eq!(fixture.fetcher.deadline(), Some(at_ms(1010).mono));

    fixture.step(1010, FetcherEvent::Tick);
    assert_eq!(fixture.take_fetched_partitions(), Some(vec![0]));
    fixture.step(1020, sessionless_response(vec![(0, FetchOutcome::Empty)]));
    assert_eq!(fixture.take_fetched_partitions(), Some(vec![0, 1]));
}

#[test]
fn partition_whose_append_failed_is_fetched_again_after_the_backoff() {
    let mut fixture = FetcherFixture::new(1);
    fixture.take_fetched_partitions();
    fixture.step(10, FetcherEvent::Rest { partition: 0 });
    fixture.step(10, sessionless_response(vec![(0, FetchOutcome::Data)]));
    fixture.follow(0, 1, Some(0));
    assert_eq!(fixture.take_fetched_partitions(), None, "an immediate fetch would return the same records");
    assert_eq!(fixture.fetcher.deadline(), Some(at_ms(1010).mono));
    fixture.step(1010, FetcherEvent::Tick);
    assert_eq!(fixture.take_fetched_partitions(), Some(vec![0]));
}

#[test]
fn fenced_partition_is_not_fetched_until_its_leader_epoch_changes() {
    let mut fixture = FetcherFixture::new(1);
    fixture.take_fetched_partitions();
    fixture.step(10, sessionless_response(vec![(0, FetchOutcome::Error(ErrorCode::FencedLeaderEpoch))]));
    assert_eq!(fixture.fetcher.deadline(), None);
    fixture.step(99_999, FetcherEvent::Tick);
    assert_eq!(fixture.take_fetched_partitions(), None);
    fixture.follow(0, 2, Some(0));
    assert_eq!(fixture.take_fetched_partitions(), Some(vec![0]));
}

#[test]
fn error_for_an_old_leader_epoch_does_not_fail_the_partition() {
    let mut fixture = FetcherFixture::new(1);
    fixture.take_fetched_partitions();
    fixture.follow(0, 2, Some(0));
    fixture.step(10, sessionless_response(vec![(0, FetchOutcome::Error(ErrorCode::FencedLeaderEpoch))]));
    assert_eq!(fixture.take_fetched_partitions(), Some(vec![0]));
}

#[test]
fn offset_out_of_range_requests_the_leaders_offsets_and_backs_off_if_that_fails() {
    let mut fixture = FetcherFixture::new(1);
    fixture.take_fetched_partitions();
    fixture.step(10, sessionless_response(vec![(0, FetchOutcome::Error(ErrorCode::OffsetOutOfRange))]));
    assert!(matches!(fixture.out.as_slice(), [FetcherEffect::AskRange(part)] if part.partition == 0));
    fixture.out.clear();
    fixture.step(20, FetcherEvent::Ranged { partition: 0, known: false });
    assert_eq!(fixture.take_fetched_partitions(), None, "the partition is backing off");
    fixture.step(1020, FetcherEvent::Tick);
    assert_eq!(fixture.take_fetched_partitions(), Some(vec![0]));
}

/// The one Fetch that was sent since the last call: its session id, epoch, listed partitions and forgotten partitions.
fn take_request(fixture: &mut FetcherFixture) -> (i32, i32, Vec<u32>, Vec<u32>) {
    match std::mem::take(&mut fixture.out).as_slice() {
        [FetcherEffect::Send(order)] => {
            let parts = order.parts.iter().map(|part| part.partition).collect();
            (order.session, order.epoch, parts, order.forgotten.clone())
        }
        other => panic!("not one Fetch: {other:?}"),
    }
}

/// A fetcher whose first Fetch has created session 9.
fn fetcher_with_session(partitions: u32) -> FetcherFixture {
    let mut fixture = FetcherFixture::new(partitions);
    assert_eq!(take_request(&mut fixture), (0, 0, (0..partitions).collect(), vec![]));
    let answers = (0..partitions).map(|partition| (partition, FetchOutcome::Empty)).collect();
    fixture.step(1, FetcherEvent::Answered { session: 9, answers });
    fixture
}

#[test]
fn incremental_fetch_lists_only_partitions_whose_position_changed() {
    let mut fixture = fetcher_with_session(3);
    assert_eq!(take_request(&mut fixture), (9, 1, vec![], vec![]));
    fixture.follow(1, 1, Some(5));
    fixture.step(2, FetcherEvent::Answered { session: 9, answers: vec![(1, FetchOutcome::Data)] });
    assert_eq!(take_request(&mut fixture), (9, 2, vec![1], vec![]));
    fixture.step(3, FetcherEvent::Answered { session: 9, answers: vec![] });
    assert_eq!(take_request(&mut fixture), (9, 3, vec![], vec![]));
}

#[test]
fn delayed_partition_is_removed_from_the_session_and_added_again_after_the_backoff() {
    let mut fixture = fetcher_with_session(2);
    take_request(&mut fixture);
    let refused = FetchOutcome::Error(ErrorCode::UnknownLeaderEpoch);
    fixture.step(2, FetcherEvent::Answered { session: 9, answers: vec![(0, refused)] });
    assert_eq!(take_request(&mut fixture), (9, 2, vec![], vec![0]));
    fixture.step(1010, FetcherEvent::Answered { session: 9, answers: vec![] });
    assert_eq!(take_request(&mut fixture), (9, 3, vec![0], vec![]));
}

#[test]
fn removing_the_last_partition_closes_the_session() {
    let mut fixture = fetcher_with_session(1);
    take_request(&mut fixture);
    fixture.step(2, FetcherEvent::Unfollow { partition: 0 });
    fixture.step(3, FetcherEvent::Answered { session: 9, answers: vec![] });
    assert_eq!(take_request(&mut fixture), (9, 2, vec![], vec![0]));
    fixture.step(4, FetcherEvent::Answered { session: 0, answers: vec![] });
    assert_eq!(fixture.take_fetched_partitions(), None);
    fixture.follow(0, 1, Some(0));
    assert_eq!(take_request(&mut fixture), (0, 0, vec![0], vec![]));
}

#[test]
fn session_error_causes_an_immediate_full_fetch_and_other_errors_back_off() {
    let mut fixture = fetcher_with_session(2);
    take_request(&mut fixture);
    fixture.step(2, FetcherEvent::Refused(ErrorCode::InvalidFetchSessionEpoch));
    assert_eq!(take_request(&mut fixture), (9, 0, vec![0, 1], vec![]));
    fixture.step(3, FetcherEvent::Refused(ErrorCode::FetchSessionIdNotFound));
    assert_eq!(take_request(&mut fixture), (0, 0, vec![0, 1], vec![]));
    fixture.step(4, FetcherEvent::Refused(ErrorCode::UnknownServerError));
    assert_eq!(fixture.take_fetched_partitions(), None, "an error that is not about the session causes a backoff");
}

#[test]
fn failed_request_causes_a_full_fetch_after_the_backoff() {
    let mut fixture = fetcher_with_session(2);
    take_request(&mut fixture);
    fixture.step(2, FetcherEvent::Failed);
    assert_eq!(fixture.take_fetched_partitions(), None);
    fixture.step(1002, FetcherEvent::Tick);
    assert_eq!(take_request(&mut fixture), (9, 0, vec![0, 1], vec![]));
}

#[test]
fn response_with_an_unrequested_partition_causes_a_full_fetch() {
    let mut fixture = fetcher_with_session(1);
    take_request(&mut fixture);
    fixture.step(2, FetcherEvent::Answered { session: 9, answers: vec![(7, FetchOutcome::Empty)] });
    assert_eq!(take_request(&mut fixture), (9, 0, vec![0], vec![]));
}

#[test]
fn partition_with_an_invalid_response_is_not_fetched_until_its_leader_epoch_changes() {
    let mut fixture = FetcherFixture::new(1);
    fixture.take_fetched_partitions();
    fixture.step(1, FetcherEvent::Mistrusted { partition: 0 });
    fixture.step(1, sessionless_response(vec![(0, FetchOutcome::Empty)]));
    // No Fetch is in flight, so the fetcher ignores these two responses.
    fixture.step(2, sessionless_response(vec![(0, FetchOutcome::Data)]));
    fixture.step(9_000, FetcherEvent::Refused(ErrorCode::FetchSessionIdNotFound));
    assert_eq!(fixture.take_fetched_partitions(), None);
    fixture.follow(0, 2, Some(0));
    assert_eq!(fixture.take_fetched_partitions(), Some(vec![0]));
}

#[test]
fn partition_without_a_fetch_offset_requests_the_leaders_offsets_until_that_succeeds() {
    let asks = [FetcherEffect::AskRange(FetchPart { partition: 0, position: position(1, Offset::NONE.0) })];
    let mut fixture = FetcherFixture::new(0);
    fixture.follow(0, 1, Some(Offset::NONE.0));
    assert_eq!(std::mem::take(&mut fixture.out), asks);

    fixture.step(0, FetcherEvent::Ranged { partition: 0, known: false });
    assert_eq!(fixture.out, []);
    fixture.step(1000, FetcherEvent::Tick);
    assert_eq!(std::mem::take(&mut fixture.out), asks);

    fixture.follow(0, 1, Some(10));
    fixture.step(1000, FetcherEvent::Ranged { partition: 0, known: true });
    assert_eq!(fixture.take_fetched_partitions(), Some(vec![0]));
}
