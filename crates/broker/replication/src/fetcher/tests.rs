//! The fetcher alone.

use protocol::{NodeId, Offset, Timestamp};

use super::*;

const BACKOFF: Duration = Duration::from_millis(1000);

fn at(ms: u64) -> Now {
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

/// The response of a leader that has no room for sessions.
fn answered(answers: Vec<(u32, FetchOutcome)>) -> FetcherEvent<u32> {
    FetcherEvent::Answered { session: 0, answers }
}

struct Source {
    fetcher: Fetcher<u32>,
    out: Vec<FetcherEffect<u32>>,
}

impl Source {
    fn new(partitions: u32) -> Self {
        let mut source = Self { fetcher: Fetcher::new(FetcherConfig { backoff: BACKOFF }), out: Vec::new() };
        for partition in 0..partitions {
            source.follow(partition, 1, None);
        }
        for partition in 0..partitions {
            let leader_epoch = LeaderEpoch(1);
            let position = Some(position(1, 0));
            source.step(0, FetcherEvent::Follow { partition, leader_epoch, position });
        }
        source.step(0, FetcherEvent::Tick);
        source
    }

    fn follow(&mut self, partition: u32, epoch: i32, offset: Option<i64>) {
        let position = offset.map(|offset| position(epoch, offset));
        self.step(0, FetcherEvent::Follow { partition, leader_epoch: LeaderEpoch(epoch), position });
        self.step(0, FetcherEvent::Tick);
    }

    fn step(&mut self, ms: u64, event: FetcherEvent<u32>) {
        self.fetcher.step(at(ms), event, &mut self.out);
        self.fetcher.check_invariants();
    }

    /// The partitions of the only Fetch sent since the last call.
    fn sent(&mut self) -> Option<Vec<u32>> {
        match std::mem::take(&mut self.out).as_slice() {
            [] => None,
            [FetcherEffect::Send(order)] => Some(order.parts.iter().map(|part| part.partition).collect()),
            other => panic!("more than one Fetch: {other:?}"),
        }
    }
}

#[test]
fn the_only_fetch_contains_every_ready_partition() {
    let mut source = Source::new(3);
    assert_eq!(source.sent(), Some(vec![0, 1, 2]));
    source.follow(3, 1, Some(0));
    assert_eq!(source.sent(), None, "a second one while the first is out");
    source.step(1, answered(vec![]));
    assert_eq!(source.sent(), Some(vec![0, 1, 2, 3]));
}

#[test]
fn partitions_with_data_move_to_the_end() {
    let mut source = Source::new(3);
    source.sent();
    source.step(1, FetcherEvent::Follow { partition: 0, leader_epoch: LeaderEpoch(1), position: None });
    source.step(1, answered(vec![(0, FetchOutcome::Data), (1, FetchOutcome::Empty), (2, FetchOutcome::Empty)]));
    assert_eq!(source.sent(), None, "the log of partition 0 is busy");
    source.follow(0, 1, Some(5));
    assert_eq!(source.sent(), Some(vec![1, 2, 0]));
}

#[test]
fn errors_pause_the_partitions_that_they_concern() {
    let mut source = Source::new(2);
    source.sent();
    source.step(10, answered(vec![(0, FetchOutcome::Error(ErrorCode::UnknownLeaderEpoch)), (1, FetchOutcome::Empty)]));
    assert_eq!(source.sent(), Some(vec![1]));
    source.step(20, FetcherEvent::Failed);
    assert_eq!(source.sent(), None);
    assert_eq!(source.fetcher.deadline(), Some(at(1010).mono));
    source.step(1010, FetcherEvent::Tick);
    assert_eq!(source.sent(), Some(vec![0]));
    source.step(1020, answered(vec![(0, FetchOutcome::Empty)]));
    assert_eq!(source.sent(), Some(vec![0, 1]));
}

#[test]
fn a_partition_that_cannot_be_appended_to_rests() {
    let mut source = Source::new(1);
    source.sent();
    source.step(10, FetcherEvent::Rest { partition: 0 });
    source.step(10, answered(vec![(0, FetchOutcome::Data)]));
    source.follow(0, 1, Some(0));
    assert_eq!(source.sent(), None, "it would be asked for the same again");
    assert_eq!(source.fetcher.deadline(), Some(at(1010).mono));
    source.step(1010, FetcherEvent::Tick);
    assert_eq!(source.sent(), Some(vec![0]));
}

#[test]
fn a_fenced_partition_waits_for_a_new_epoch() {
    let mut source = Source::new(1);
    source.sent();
    source.step(10, answered(vec![(0, FetchOutcome::Error(ErrorCode::FencedLeaderEpoch))]));
    assert_eq!(source.fetcher.deadline(), None);
    source.step(99_999, FetcherEvent::Tick);
    assert_eq!(source.sent(), None);
    source.follow(0, 2, Some(0));
    assert_eq!(source.sent(), Some(vec![0]));
}

#[test]
fn old_responses_do_not_pause_a_new_epoch() {
    let mut source = Source::new(1);
    source.sent();
    source.follow(0, 2, Some(0));
    source.step(10, answered(vec![(0, FetchOutcome::Error(ErrorCode::FencedLeaderEpoch))]));
    assert_eq!(source.sent(), Some(vec![0]));
}

#[test]
fn an_offset_out_of_range_requests_the_range_once() {
    let mut source = Source::new(1);
    source.sent();
    source.step(10, answered(vec![(0, FetchOutcome::Error(ErrorCode::OffsetOutOfRange))]));
    assert!(matches!(source.out.as_slice(), [FetcherEffect::AskRange(part)] if part.partition == 0));
    source.out.clear();
    source.step(20, FetcherEvent::Ranged { partition: 0, known: false });
    assert_eq!(source.sent(), None, "it rests");
    source.step(1020, FetcherEvent::Tick);
    assert_eq!(source.sent(), Some(vec![0]));
}

/// The only Fetch since the last call: session, epoch, listed partitions, forgotten partitions.
fn order(source: &mut Source) -> (i32, i32, Vec<u32>, Vec<u32>) {
    match std::mem::take(&mut source.out).as_slice() {
        [FetcherEffect::Send(order)] => {
            let parts = order.parts.iter().map(|part| part.partition).collect();
            (order.session, order.epoch, parts, order.forgotten.clone())
        }
        other => panic!("not one Fetch: {other:?}"),
    }
}

fn with_session(partitions: u32) -> Source {
    let mut source = Source::new(partitions);
    assert_eq!(order(&mut source), (0, 0, (0..partitions).collect(), vec![]));
    let answers = (0..partitions).map(|partition| (partition, FetchOutcome::Empty)).collect();
    source.step(1, FetcherEvent::Answered { session: 9, answers });
    source
}

#[test]
fn within_a_session_only_what_changed_is_listed() {
    let mut source = with_session(3);
    assert_eq!(order(&mut source), (9, 1, vec![], vec![]));
    source.follow(1, 1, Some(5));
    source.step(2, FetcherEvent::Answered { session: 9, answers: vec![(1, FetchOutcome::Data)] });
    assert_eq!(order(&mut source), (9, 2, vec![1], vec![]));
    source.step(3, FetcherEvent::Answered { session: 9, answers: vec![] });
    assert_eq!(order(&mut source), (9, 3, vec![], vec![]));
}

#[test]
fn paused_partitions_leave_the_session_and_return() {
    let mut source = with_session(2);
    order(&mut source);
    let refused = FetchOutcome::Error(ErrorCode::UnknownLeaderEpoch);
    source.step(2, FetcherEvent::Answered { session: 9, answers: vec![(0, refused)] });
    assert_eq!(order(&mut source), (9, 2, vec![], vec![0]));
    source.step(1010, FetcherEvent::Answered { session: 9, answers: vec![] });
    assert_eq!(order(&mut source), (9, 3, vec![0], vec![]));
}

#[test]
fn forgetting_the_last_partition_ends_the_session() {
    let mut source = with_session(1);
    order(&mut source);
    source.step(2, FetcherEvent::Unfollow { partition: 0 });
    source.step(3, FetcherEvent::Answered { session: 9, answers: vec![] });
    assert_eq!(order(&mut source), (9, 2, vec![], vec![0]));
    source.step(4, FetcherEvent::Answered { session: 0, answers: vec![] });
    assert_eq!(source.sent(), None);
    source.follow(0, 1, Some(0));
    assert_eq!(order(&mut source), (0, 0, vec![0], vec![]));
}

#[test]
fn a_refused_session_is_replaced_at_once() {
    let mut source = with_session(2);
    order(&mut source);
    source.step(2, FetcherEvent::Refused(ErrorCode::InvalidFetchSessionEpoch));
    assert_eq!(order(&mut source), (9, 0, vec![0, 1], vec![]));
    source.step(3, FetcherEvent::Refused(ErrorCode::FetchSessionIdNotFound));
    assert_eq!(order(&mut source), (0, 0, vec![0, 1], vec![]));
    source.step(4, FetcherEvent::Refused(ErrorCode::UnknownServerError));
    assert_eq!(source.sent(), None, "any other error rests");
}

#[test]
fn a_failed_fetch_pauses_and_replaces_the_session() {
    let mut source = with_session(2);
    order(&mut source);
    source.step(2, FetcherEvent::Failed);
    assert_eq!(source.sent(), None);
    source.step(1002, FetcherEvent::Tick);
    assert_eq!(order(&mut source), (9, 0, vec![0, 1], vec![]));
}

#[test]
fn unexpected_partitions_replace_the_session() {
    let mut source = with_session(1);
    order(&mut source);
    source.step(2, FetcherEvent::Answered { session: 9, answers: vec![(7, FetchOutcome::Empty)] });
    assert_eq!(order(&mut source), (9, 0, vec![0], vec![]));
}

#[test]
fn a_mistrusted_partition_waits_for_the_next_epoch() {
    let mut source = Source::new(1);
    source.sent();
    source.step(1, FetcherEvent::Mistrusted { partition: 0 });
    source.step(1, answered(vec![(0, FetchOutcome::Empty)]));
    // No Fetch is in flight to which these could belong.
    source.step(2, answered(vec![(0, FetchOutcome::Data)]));
    source.step(9_000, FetcherEvent::Refused(ErrorCode::FetchSessionIdNotFound));
    assert_eq!(source.sent(), None);
    source.follow(0, 2, Some(0));
    assert_eq!(source.sent(), Some(vec![0]));
}

#[test]
fn a_partition_without_a_fetch_offset_asks_for_the_leaders_range_until_it_gets_it() {
    let asks = [FetcherEffect::AskRange(FetchPart { partition: 0, position: position(1, Offset::NONE.0) })];
    let mut source = Source::new(0);
    source.follow(0, 1, Some(Offset::NONE.0));
    assert_eq!(std::mem::take(&mut source.out), asks);

    source.step(0, FetcherEvent::Ranged { partition: 0, known: false });
    assert_eq!(source.out, []);
    source.step(1000, FetcherEvent::Tick);
    assert_eq!(std::mem::take(&mut source.out), asks);

    source.follow(0, 1, Some(10));
    source.step(1000, FetcherEvent::Ranged { partition: 0, known: true });
    assert_eq!(source.sent(), Some(vec![0]));
}
