//! The cache alone, and both sides of a session together.

use std::time::Duration;

use collections::SortedMap;
use proptest::prelude::*;
use protocol::{BrokerEpoch, ErrorCode, LeaderEpoch, Monotonic, NodeId, Now, Offset, Timestamp};

use super::*;
use crate::{FetchOrder, FetchOutcome, FetchPosition, Fetcher, FetcherConfig, FetcherEffect, FetcherEvent};

const ONE_SECOND: Duration = Duration::from_secs(1);

fn at(seconds: u64) -> Monotonic {
    Monotonic(0) + ONE_SECOND * u32::try_from(seconds).expect("a short test")
}

fn asked(offset: i64) -> PartitionFetch {
    PartitionFetch {
        offset: Offset(offset),
        log_start_offset: Offset::ZERO,
        current_leader_epoch: LeaderEpoch(1),
        last_fetched_epoch: LeaderEpoch::NONE,
        max_bytes: 100,
    }
}

fn request(id: i32, epoch: i32, listed: &[u32]) -> SessionRequest<u32> {
    SessionRequest {
        id,
        epoch,
        uses_topic_ids: true,
        is_follower: false,
        broker_epoch: BrokerEpoch::NONE,
        listed: listed.iter().map(|key| (*key, asked(0))).collect(),
        forgotten: Vec::new(),
    }
}

struct Leader {
    cache: SessionCache<u32>,
    drawn: u32,
}

impl Leader {
    fn new(slots: usize) -> Self {
        Self { cache: SessionCache::new(slots), drawn: 0 }
    }

    fn begin(&mut self, now: Monotonic, mut request: SessionRequest<u32>) -> Begun {
        let begun = self.cache.begin(now, &mut request, || {
            self.drawn += 7;
            self.drawn
        });
        self.cache.check_invariants();
        begun
    }

    fn open(&mut self, now: Monotonic, listed: &[u32]) -> i32 {
        match self.begin(now, request(0, 0, listed)) {
            Begun::Full(held) => held.id,
            other => panic!("no session: {other:?}"),
        }
    }
}

fn partition_response(high_watermark: i64) -> PartitionResponse {
    PartitionResponse {
        is_error: false,
        has_data: false,
        high_watermark: Offset(high_watermark),
        log_start_offset: Offset::ZERO,
    }
}

#[test]
fn unknown_sessions_and_wrong_epochs_are_refused() {
    let mut leader = Leader::new(1000);
    assert_eq!(leader.begin(at(0), request(5, 1, &[])), Begun::Refused(ErrorCode::FetchSessionIdNotFound));
    let id = leader.open(at(0), &[1, 2]);
    assert_eq!(leader.begin(at(0), request(id, 2, &[])), Begun::Refused(ErrorCode::InvalidFetchSessionEpoch));
    assert_eq!(leader.begin(at(0), request(id, 1, &[])), Begun::Incremental(Held { id, next_epoch: 2 }));
    assert_eq!(leader.begin(at(0), request(id, 1, &[])), Begun::Refused(ErrorCode::InvalidFetchSessionEpoch));
    let mut by_name = request(id, 2, &[]);
    by_name.uses_topic_ids = false;
    assert_eq!(leader.begin(at(0), by_name), Begun::Refused(ErrorCode::FetchSessionTopicIdError));
}

#[test]
fn the_epoch_after_the_largest_is_one() {
    assert_eq!(next_epoch(i32::MAX), 1);
}

#[test]
fn full_fetches_end_the_named_session() {
    let mut leader = Leader::new(1000);
    let id = leader.open(at(0), &[1]);
    assert_eq!(leader.begin(at(0), request(id, -1, &[1])), Begun::Sessionless);
    assert_eq!(leader.cache.sessions(), 0);
    let id = leader.open(at(0), &[1]);
    assert!(matches!(leader.begin(at(0), request(id, 0, &[1])), Begun::Full(held) if held.id != id));
    assert_eq!(leader.cache.sessions(), 1);
}

#[test]
fn a_session_without_partitions_ends() {
    let mut leader = Leader::new(1000);
    let id = leader.open(at(0), &[1]);
    let forgets = SessionRequest { forgotten: vec![1], ..request(id, 1, &[]) };
    assert_eq!(leader.begin(at(0), forgets), Begun::Sessionless);
    assert_eq!(leader.begin(at(0), request(id, 2, &[])), Begun::Refused(ErrorCode::FetchSessionIdNotFound));
}

#[test]
fn the_next_fetch_invalidates_a_response() {
    let mut leader = Leader::new(1000);
    let id = leader.open(at(0), &[1]);
    let held = Held { id, next_epoch: 1 };
    assert_eq!(leader.cache.check(held), Ok(()));
    leader.begin(at(0), request(id, 1, &[]));
    assert_eq!(leader.cache.check(held), Err(ErrorCode::InvalidFetchSessionEpoch));
}

#[test]
fn the_log_start_is_repeated_for_a_follower_that_was_cut_back_to_it() {
    for (offset, start, must) in [(5, 0, true), (6, 0, false), (5, 5, false), (5, -1, false)] {
        let mut leader = Leader::new(1000);
        let session = leader.open(at(0), &[1]);
        let response = PartitionResponse { log_start_offset: Offset(5), ..partition_response(6) };
        assert!(leader.cache.tell(SessionEntry { session, rank: 0 }, response));
        let listed = vec![(1, PartitionFetch { log_start_offset: Offset(start), ..asked(offset) })];
        leader.begin(at(0), SessionRequest { listed, ..request(session, 1, &[]) });
        assert_eq!(leader.cache.tell(SessionEntry { session, rank: 1 }, response), must, "{offset} {start}");
    }
}

#[test]
fn the_log_start_is_repeated_for_a_follower_that_was_cut_back_above_it() {
    for (start, must) in [(0, true), (5, false)] {
        let mut leader = Leader::new(1000);
        let session = leader.open(at(0), &[1]);
        let response = PartitionResponse { log_start_offset: Offset(5), ..partition_response(6) };
        leader.begin(at(0), SessionRequest { listed: vec![(1, asked(7))], ..request(session, 1, &[]) });
        assert!(leader.cache.tell(SessionEntry { session, rank: 1 }, response));
        let listed = vec![(1, PartitionFetch { log_start_offset: Offset(start), ..asked(6) })];
        leader.begin(at(0), SessionRequest { listed, ..request(session, 2, &[]) });
        assert_eq!(leader.cache.tell(SessionEntry { session, rank: 2 }, response), must, "{start}");
    }
}

#[test]
fn responses_contain_changes_and_errors() {
    let mut leader = Leader::new(1000);
    let id = leader.open(at(0), &[1]);
    let place = SessionEntry { session: id, rank: 0 };
    let error = PartitionResponse {
        is_error: true,
        high_watermark: Offset::NONE,
        log_start_offset: Offset::NONE,
        ..partition_response(0)
    };
    let data = PartitionResponse { has_data: true, ..partition_response(6) };
    for (partition_response, must) in [
        (partition_response(5), true),
        (partition_response(5), false),
        (error, true),
        (error, true),
        (partition_response(5), true),
        (partition_response(6), true),
        (data, true),
    ] {
        assert_eq!(leader.cache.tell(place, partition_response), must, "{partition_response:?}");
    }
}

#[test]
fn quiet_partitions_become_due_when_marked_or_listed() {
    let mut leader = Leader::new(1000);
    let id = leader.open(at(0), &[1, 2]);
    let place = SessionEntry { session: id, rank: 0 };
    let due = |leader: &Leader| leader.cache.due(id).iter().map(|due| due.key).collect::<Vec<_>>();
    leader.cache.watched(place, Offset(5), Offset::ZERO, true);
    assert_eq!(due(&leader), [1, 2], "the client has not been told");
    leader.cache.tell(place, partition_response(5));
    assert_eq!(due(&leader), [2]);
    leader.cache.mark(place);
    assert_eq!(due(&leader), [1, 2]);
    leader.cache.watched(place, Offset(5), Offset::ZERO, true);
    assert_eq!(due(&leader), [2]);
    leader.begin(at(1), request(id, 1, &[1]));
    assert_eq!(due(&leader), [2, 1], "listed anew it comes last");
    leader.cache.watched(place, Offset(5), Offset::ZERO, true);
    assert_eq!(due(&leader), [2, 1], "a promise about an older request");
    leader.cache.check_invariants();
}

#[test]
fn quiet_partitions_become_due_when_the_isolation_level_changes() {
    let mut leader = Leader::new(1000);
    let id = leader.open(at(0), &[1]);
    let place = SessionEntry { session: id, rank: 0 };
    leader.cache.tell(place, partition_response(5));

    for (read_committed, due) in [(false, 0), (true, 1), (true, 0), (false, 1)] {
        leader.cache.watched(place, Offset(5), Offset::ZERO, true);
        leader.cache.set_isolation_level(id, read_committed);
        assert_eq!(leader.cache.due(id).len(), due);
        leader.cache.check_invariants();
    }
}

#[test]
fn a_partition_that_had_data_comes_last_although_it_is_not_listed_again() {
    let mut leader = Leader::new(1000);
    let session = leader.open(at(0), &[1, 2, 3]);
    leader.cache.tell(SessionEntry { session, rank: 0 }, PartitionResponse { has_data: true, ..partition_response(5) });
    leader.cache.tell(SessionEntry { session, rank: 1 }, partition_response(5));

    leader.begin(at(1), request(session, 1, &[]));
    assert_eq!(leader.cache.due(session).iter().map(|due| due.key).collect::<Vec<_>>(), [2, 3, 1]);
    leader.cache.check_invariants();
}

#[test]
fn full_caches_evict_in_kafkas_order() {
    // Every shard has one slot, and eight sessions fill them.
    let mut leader = Leader::new(8);
    for _ in 0..8 {
        leader.open(at(0), &[1, 2]);
    }
    let follower = |listed: &[u32]| SessionRequest { is_follower: true, ..request(0, 0, listed) };
    assert_eq!(leader.begin(at(1), request(0, 0, &[1, 2, 3])), Begun::Sessionless, "too young to be evicted");
    assert!(matches!(leader.begin(at(1), follower(&[1])), Begun::Full(_)), "a follower evicts any consumer");
    assert_eq!(leader.cache.sessions(), 8);
    // The next one in turn is shard 2. Its session is in use, old, and as large as the new one.
    let third = leader.cache.all_sessions()[2];
    assert!(matches!(leader.begin(at(121), request(third, 1, &[])), Begun::Incremental(_)));
    assert_eq!(leader.begin(at(122), request(0, 0, &[1, 2])), Begun::Sessionless);
    // Shard 3: its session has not been used for more than two minutes.
    assert!(matches!(leader.begin(at(122), request(0, 0, &[1])), Begun::Full(_)));
    // Shard 3 again, after a round: its session is young, so that a larger one has to wait.
    for _ in 4..8 {
        leader.begin(at(122), request(0, -1, &[]));
        leader.cache.skip_turn();
    }
    leader.cache.skip_turn();
    leader.cache.skip_turn();
    assert!(matches!(leader.begin(at(123), request(0, 0, &[1, 2, 3])), Begun::Full(_)), "shard 2: larger and old");
}

/// What happens to a Fetch.
#[derive(Clone, Copy, Debug)]
enum Delivery {
    Answered,
    RequestLost,
    ResponseLost,
}

#[derive(Clone, Copy, Debug)]
enum Op {
    Append(usize),
    Commit(usize),
    Exchange(Delivery),
    LeaderRestarts,
    SessionEvicted,
    Unfollow(usize),
    NewEpoch(usize),
    TimePasses(u64),
}

fn ops() -> impl Strategy<Value = Op> {
    prop_oneof![
        6 => (0..PARTITIONS).prop_map(Op::Append),
        6 => (0..PARTITIONS).prop_map(Op::Commit),
        12 => Just(Op::Exchange(Delivery::Answered)),
        2 => prop_oneof![Just(Op::Exchange(Delivery::RequestLost)), Just(Op::Exchange(Delivery::ResponseLost))],
        1 => Just(Op::LeaderRestarts),
        1 => Just(Op::SessionEvicted),
        1 => (0..PARTITIONS).prop_map(Op::Unfollow),
        2 => (0..PARTITIONS).prop_map(Op::NewEpoch),
        2 => (1..100u64).prop_map(Op::TimePasses),
    ]
}

const PARTITIONS: usize = 4;

#[derive(Default)]
struct Truth {
    end: i64,
    high_watermark: i64,
    epoch: i32,
    /// The partitions whose changes are reported.
    watched: Vec<SessionEntry>,
}

/// The follower's copy of a partition.
#[derive(Clone, Copy, Default)]
struct Copy {
    end: i64,
    high_watermark: i64,
    /// `None` while it is not copied.
    epoch: Option<i32>,
}

struct Both {
    now: u64,
    leader: Leader,
    slots: usize,
    truth: [Truth; PARTITIONS],
    copies: [Copy; PARTITIONS],
    fetcher: Fetcher<u32>,
    waiting: Option<FetchOrder<u32>>,
    session: i32,
    /// Partitions that the leader read for the last Fetch.
    read: usize,
}

impl Both {
    fn new(slots: usize) -> Self {
        let mut both = Self {
            now: 0,
            leader: Leader::new(slots),
            slots,
            truth: Default::default(),
            copies: [Copy { epoch: Some(0), ..Copy::default() }; PARTITIONS],
            fetcher: Fetcher::new(FetcherConfig { backoff: ONE_SECOND }),
            waiting: None,
            session: 0,
            read: 0,
        };
        for partition in 0..PARTITIONS {
            both.follow(partition);
        }
        both.step(FetcherEvent::Tick);
        both
    }

    fn step(&mut self, event: FetcherEvent<u32>) {
        let mut out = Vec::new();
        let now = Now { mono: at(self.now), wall: Timestamp(0) };
        self.fetcher.step(now, event, &mut out);
        self.fetcher.check_invariants();
        for effect in out {
            match effect {
                FetcherEffect::Send(order) => assert!(self.waiting.replace(order).is_none(), "two Fetches in flight"),
                FetcherEffect::AskRange(part) => panic!("no offset is out of range here: {part:?}"),
            }
        }
    }

    fn position(&self, partition: usize) -> Option<FetchPosition> {
        let copy = self.copies[partition];
        Some(FetchPosition {
            leader: NodeId(1),
            leader_epoch: LeaderEpoch(copy.epoch?),
            offset: Offset(copy.end),
            last_fetched_epoch: LeaderEpoch::NONE,
            log_start_offset: Offset::ZERO,
        })
    }

    fn follow(&mut self, partition: usize) {
        let Some(position) = self.position(partition) else { return };
        let partition = partition as u32;
        let leader_epoch = position.leader_epoch;
        self.step(FetcherEvent::Follow { partition, leader_epoch, position: Some(position) });
    }

    fn changed(&mut self, partition: usize) {
        for place in std::mem::take(&mut self.truth[partition].watched) {
            self.leader.cache.mark(place);
        }
    }

    fn op(&mut self, op: Op) {
        match op {
            Op::Append(partition) => {
                self.truth[partition].end += 1;
                self.changed(partition);
            }
            Op::Commit(partition) => {
                let truth = &mut self.truth[partition];
                truth.high_watermark = truth.end;
                self.changed(partition);
            }
            Op::Exchange(delivery) => self.exchange(delivery),
            Op::LeaderRestarts => {
                self.leader = Leader { drawn: self.leader.drawn, ..Leader::new(self.slots) };
                for truth in &mut self.truth {
                    truth.watched.clear();
                }
            }
            Op::SessionEvicted => self.leader.cache.close(self.session),
            Op::Unfollow(partition) => {
                self.copies[partition].epoch = None;
                self.step(FetcherEvent::Unfollow { partition: partition as u32 });
            }
            Op::NewEpoch(partition) => {
                self.truth[partition].epoch += 1;
                self.changed(partition);
                self.copies[partition].epoch = Some(self.truth[partition].epoch);
                self.follow(partition);
            }
            Op::TimePasses(seconds) => {
                self.now += seconds;
                self.step(FetcherEvent::Tick);
            }
        }
        self.leader.cache.check_invariants();
    }

    fn exchange(&mut self, delivery: Delivery) {
        let Some(order) = self.waiting.take() else { return };
        if let Delivery::RequestLost = delivery {
            return self.step(FetcherEvent::Failed);
        }
        let (event, learnt) = self.serve(&order);
        if let Delivery::ResponseLost = delivery {
            return self.step(FetcherEvent::Failed);
        }
        for (partition, high_watermark) in learnt {
            self.copies[partition as usize].high_watermark = high_watermark;
        }
        if let FetcherEvent::Answered { answers, session } = &event {
            self.session = *session;
            // Positions come first, as in a broker's shard.
            for (partition, response) in answers.clone() {
                let index = partition as usize;
                if response == FetchOutcome::Data && self.position(index) == self.fetcher.asked(partition) {
                    self.copies[index].end += 1;
                    self.follow(index);
                }
            }
        }
        self.step(event);
    }

    /// The leader handles a Fetch. Returns the response and the high watermarks in it.
    fn serve(&mut self, order: &FetchOrder<u32>) -> (FetcherEvent<u32>, Vec<(u32, i64)>) {
        let of = |position: FetchPosition| PartitionFetch {
            current_leader_epoch: position.leader_epoch,
            ..asked(position.offset.0)
        };
        let mut request = SessionRequest {
            id: order.session,
            epoch: order.epoch,
            uses_topic_ids: true,
            is_follower: true,
            broker_epoch: BrokerEpoch(1),
            listed: order.parts.iter().map(|part| (part.partition, of(part.position))).collect(),
            forgotten: order.forgotten.clone(),
        };
        let listed = request.listed.clone();
        let drawn = &mut self.leader.drawn;
        let begun = self.leader.cache.begin(at(self.now), &mut request, || {
            *drawn += 7;
            *drawn
        });
        let (due, held) = match begun {
            Begun::Refused(error) => return (FetcherEvent::Refused(error), Vec::new()),
            Begun::Sessionless => {
                let due = listed.into_iter().map(|(key, asked)| Due { key, rank: 0, asked });
                (due.collect(), None)
            }
            Begun::Full(held) | Begun::Incremental(held) => (self.leader.cache.due(held.id), Some(held)),
        };
        if let Some(held) = held {
            // Both sides have the same partitions in the session.
            let has: SortedMap<_, _> =
                self.leader.cache.all(held.id).into_iter().map(|due| (due.key, due.asked)).collect();
            for (key, asked) in &has {
                let position = self.fetcher.asked(*key).expect("the follower knows of it");
                assert_eq!((asked.offset, asked.current_leader_epoch), (position.offset, position.leader_epoch));
            }
            let wanted = (0..PARTITIONS as u32).filter(|key| self.fetcher.asked(*key).is_some()).count();
            assert_eq!(has.len(), wanted);
        }
        self.read = due.len();
        let mut answers = Vec::new();
        let mut learnt = Vec::new();
        for Due { key, rank, asked } in due {
            let truth = &mut self.truth[key as usize];
            let current = asked.current_leader_epoch == LeaderEpoch(truth.epoch);
            let has_data = current && asked.offset < Offset(truth.end);
            let response = match (current, has_data) {
                (false, _) => FetchOutcome::Error(ErrorCode::UnknownLeaderEpoch),
                (true, true) => FetchOutcome::Data,
                (true, false) => FetchOutcome::Empty,
            };
            let high_watermark = Offset(truth.high_watermark);
            let Some(held) = held else {
                answers.push((key, response));
                learnt.push((key, high_watermark.0));
                continue;
            };
            let place = SessionEntry { session: held.id, rank };
            if response == FetchOutcome::Empty {
                self.leader.cache.watched(place, high_watermark, Offset::ZERO, true);
                truth.watched.push(place);
            }
            let reported =
                PartitionResponse { is_error: !current, has_data, high_watermark, log_start_offset: Offset::ZERO };
            if self.leader.cache.tell(place, reported) || matches!(begun, Begun::Full(_)) {
                answers.push((key, response));
                if current {
                    learnt.push((key, high_watermark.0));
                }
            }
        }
        (FetcherEvent::Answered { session: held.map_or(0, |held| held.id), answers }, learnt)
    }
}

proptest! {
    #[test]
    fn both_sides_of_a_session_always_agree(
        slots in prop_oneof![Just(8_usize), Just(0)],
        ops in prop::collection::vec(ops(), 1..120),
    ) {
        let mut both = Both::new(slots);
        for op in ops {
            both.op(op);
        }
        for partition in 0..PARTITIONS {
            if both.copies[partition].epoch.is_none() {
                both.op(Op::NewEpoch(partition));
            }
        }
        let behind = both.truth.iter().map(|truth| truth.end).max().unwrap_or(0);
        for _ in 0..behind + 10 {
            both.op(Op::TimePasses(2));
            both.op(Op::Exchange(Delivery::Answered));
        }
        for (truth, copy) in both.truth.iter().zip(&both.copies) {
            prop_assert_eq!((truth.end, truth.high_watermark), (copy.end, copy.high_watermark));
        }
        if slots > 0 {
            prop_assert_eq!(both.read, 0, "quiet partitions are not read");
            prop_assert!(both.waiting.is_some_and(|order| order.parts.is_empty() && order.epoch > 0));
        }
    }
}

#[test]
fn sessions_have_a_limited_number_of_partitions_together() {
    let mut leader = Leader::new(1000);
    let many: Vec<u32> = (0..50_001).collect();
    assert_eq!(leader.begin(at(0), request(0, 0, &many)), Begun::Sessionless);
    let small = leader.open(at(0), &[1]);
    leader.open(at(0), &many[1..]);
    leader.open(at(0), &many[2..]);
    assert_eq!(leader.begin(at(1), request(0, 0, &[1])), Begun::Sessionless);
    assert!(matches!(leader.begin(at(1), request(small, 1, &[1])), Begun::Incremental(_)), "it does not grow");
    assert_eq!(leader.begin(at(1), request(small, 2, &[2])), Begun::Refused(ErrorCode::FetchSessionIdNotFound));
    let follower = SessionRequest { is_follower: true, ..request(0, 0, &[1, 2]) };
    assert!(matches!(leader.begin(at(1), follower), Begun::Full(_)));
    assert!(matches!(leader.begin(at(121), request(0, 0, &[1])), Begun::Full(_)), "an unused one makes room");
}

#[test]
fn no_session_gets_the_id_0() {
    let mut draws = [0, 5].into_iter();
    let begun = SessionCache::new(100).begin(at(0), &mut request(0, 0, &[1]), || draws.next().expect("two suffice"));
    assert!(matches!(begun, Begun::Full(held) if held.id == 5), "{begun:?}");
}
