//! Tests of the fetch session cache on its own, and together with a fetcher.

use std::time::Duration;

use collections::SortedMap;
use proptest::prelude::*;
use protocol::{BrokerEpoch, ErrorCode, LeaderEpoch, Monotonic, NodeId, Now, Offset, Timestamp};

use super::*;
use crate::{FetchOrder, FetchOutcome, FetchPosition, Fetcher, FetcherConfig, FetcherEffect, FetcherEvent};

const ONE_SECOND: Duration = Duration::from_secs(1);

fn at_seconds(seconds: u64) -> Monotonic {
    Monotonic(0) + ONE_SECOND * u32::try_from(seconds).expect("a short test")
}

fn partition_fetch(offset: i64) -> PartitionFetch {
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
        listed: listed.iter().map(|key| (*key, partition_fetch(0))).collect(),
        forgotten: Vec::new(),
    }
}

/// A session cache with a deterministic source of session ids.
struct Leader {
    cache: SessionCache<u32>,
    last_random: u32,
}

impl Leader {
    fn new(slots: usize) -> Self {
        Self { cache: SessionCache::new(slots), last_random: 0 }
    }

    fn begin(&mut self, now: Monotonic, mut request: SessionRequest<u32>) -> FetchContext {
        let fetch_context = self.cache.begin(now, &mut request, || {
            self.last_random += 7;
            self.last_random
        });
        self.cache.check_invariants();
        fetch_context
    }

    fn open(&mut self, now: Monotonic, listed: &[u32]) -> i32 {
        match self.begin(now, request(0, 0, listed)) {
            FetchContext::Full(handle) => handle.id,
            other => panic!("no session: {other:?}"),
        }
    }
}

fn partition_response(high_watermark: i64) -> PartitionResponse {
    PartitionResponse {
        is_error: false,
        is_diverging: false,
        has_data: false,
        high_watermark: Offset(high_watermark),
        log_start_offset: Offset::ZERO,
    }
}

#[test]
fn fetch_with_an_unknown_session_a_wrong_epoch_or_mixed_topic_ids_is_rejected() {
    let mut leader = Leader::new(1000);
    assert_eq!(
        leader.begin(at_seconds(0), request(5, 1, &[])),
        FetchContext::Refused(ErrorCode::FetchSessionIdNotFound)
    );
    let id = leader.open(at_seconds(0), &[1, 2]);
    assert_eq!(
        leader.begin(at_seconds(0), request(id, 2, &[])),
        FetchContext::Refused(ErrorCode::InvalidFetchSessionEpoch)
    );
    assert_eq!(
        leader.begin(at_seconds(0), request(id, 1, &[])),
        FetchContext::Incremental(SessionHandle { id, next_epoch: 2 })
    );
    assert_eq!(
        leader.begin(at_seconds(0), request(id, 1, &[])),
        FetchContext::Refused(ErrorCode::InvalidFetchSessionEpoch)
    );
    let mut by_name = request(id, 2, &[]);
    by_name.uses_topic_ids = false;
    assert_eq!(leader.begin(at_seconds(0), by_name), FetchContext::Refused(ErrorCode::FetchSessionTopicIdError));
}

#[test]
fn session_epoch_wraps_around_to_one() {
    assert_eq!(next_epoch(i32::MAX), 1);
}

#[test]
fn full_fetch_closes_the_session_that_it_names() {
    let mut leader = Leader::new(1000);
    let id = leader.open(at_seconds(0), &[1]);
    assert_eq!(leader.begin(at_seconds(0), request(id, -1, &[1])), FetchContext::Sessionless);
    assert_eq!(leader.cache.sessions(), 0);
    let id = leader.open(at_seconds(0), &[1]);
    assert!(matches!(leader.begin(at_seconds(0), request(id, 0, &[1])), FetchContext::Full(handle) if handle.id != id));
    assert_eq!(leader.cache.sessions(), 1);
}

#[test]
fn session_is_closed_when_its_last_partition_is_removed() {
    let mut leader = Leader::new(1000);
    let id = leader.open(at_seconds(0), &[1]);
    let forgets = SessionRequest { forgotten: vec![1], ..request(id, 1, &[]) };
    assert_eq!(leader.begin(at_seconds(0), forgets), FetchContext::Sessionless);
    assert_eq!(
        leader.begin(at_seconds(0), request(id, 2, &[])),
        FetchContext::Refused(ErrorCode::FetchSessionIdNotFound)
    );
}

#[test]
fn delayed_response_becomes_invalid_when_the_next_fetch_of_the_session_arrives() {
    let mut leader = Leader::new(1000);
    let id = leader.open(at_seconds(0), &[1]);
    let handle = SessionHandle { id, next_epoch: 1 };
    assert_eq!(leader.cache.check(handle), Ok(()));
    leader.begin(at_seconds(0), request(id, 1, &[]));
    assert_eq!(leader.cache.check(handle), Err(ErrorCode::InvalidFetchSessionEpoch));
}

#[test]
fn log_start_offset_is_sent_again_to_a_follower_that_truncated_to_it_without_applying_it() {
    for (offset, start, is_included) in [(5, 0, true), (6, 0, false), (5, 5, false), (5, -1, false)] {
        let mut leader = Leader::new(1000);
        let session = leader.open(at_seconds(0), &[1]);
        let response = PartitionResponse { log_start_offset: Offset(5), ..partition_response(6) };
        assert!(leader.cache.record_response(SessionEntry { session, rank: 0 }, response));
        let listed = vec![(1, PartitionFetch { log_start_offset: Offset(start), ..partition_fetch(offset) })];
        leader.begin(at_seconds(0), SessionRequest { listed, ..request(session, 1, &[]) });
        assert_eq!(
            leader.cache.record_response(SessionEntry { session, rank: 1 }, response),
            is_included,
            "{offset} {start}"
        );
    }
}

#[test]
fn log_start_offset_is_sent_again_to_a_follower_that_truncated_above_it_without_applying_it() {
    for (start, is_included) in [(0, true), (5, false)] {
        let mut leader = Leader::new(1000);
        let session = leader.open(at_seconds(0), &[1]);
        let response = PartitionResponse { log_start_offset: Offset(5), ..partition_response(6) };
        leader
            .begin(at_seconds(0), SessionRequest { listed: vec![(1, partition_fetch(7))], ..request(session, 1, &[]) });
        assert!(leader.cache.record_response(SessionEntry { session, rank: 1 }, response));
        let listed = vec![(1, PartitionFetch { log_start_offset: Offset(start), ..partition_fetch(6) })];
        leader.begin(at_seconds(0), SessionRequest { listed, ..request(session, 2, &[]) });
        assert_eq!(leader.cache.record_response(SessionEntry { session, rank: 2 }, response), is_included, "{start}");
    }
}

#[test]
fn incremental_response_includes_a_partition_only_for_changed_offsets_data_or_an_error() {
    let mut leader = Leader::new(1000);
    let id = leader.open(at_seconds(0), &[1]);
    let entry = SessionEntry { session: id, rank: 0 };
    let error = PartitionResponse {
        is_error: true,
        high_watermark: Offset::NONE,
        log_start_offset: Offset::NONE,
        ..partition_response(0)
    };
    let data = PartitionResponse { has_data: true, ..partition_response(6) };
    for (partition_response, is_included) in [
        (partition_response(5), true),
        (partition_response(5), false),
        (error, true),
        (error, true),
        (partition_response(5), true),
        (partition_response(6), true),
        (data, true),
        (partition_response(6), false),
        (PartitionResponse { is_diverging: true, ..data }, true),
        (partition_response(6), true),
    ] {
        assert_eq!(leader.cache.record_response(entry, partition_response), is_included, "{partition_response:?}");
    }
}

#[test]
fn skipped_partition_is_read_again_once_it_changes_or_is_listed_in_a_request() {
    let mut leader = Leader::new(1000);
    let id = leader.open(at_seconds(0), &[1, 2]);
    let entry = SessionEntry { session: id, rank: 0 };
    let due = |leader: &Leader| leader.cache.due(id).iter().map(|due| due.key).collect::<Vec<_>>();

    leader.cache.watched(entry, Offset(5), Offset::ZERO, true);
    assert_eq!(due(&leader), [1, 2], "the client does not know the offsets yet");
    leader.cache.record_response(entry, partition_response(5));
    assert_eq!(due(&leader), [2]);

    leader.cache.mark(entry);
    assert_eq!(due(&leader), [1, 2]);
    leader.cache.watched(entry, Offset(5), Offset::ZERO, true);
    assert_eq!(due(&leader), [2]);

    leader.begin(at_seconds(1), request(id, 1, &[1]));
    assert_eq!(due(&leader), [2, 1], "a listed partition moves to the end");
    leader.cache.watched(entry, Offset(5), Offset::ZERO, true);
    assert_eq!(due(&leader), [2, 1], "the old rank does not refer to the partition any more");
    leader.cache.check_invariants();
}

#[test]
fn skipped_partition_is_read_again_when_the_isolation_level_changes() {
    let mut leader = Leader::new(1000);
    let id = leader.open(at_seconds(0), &[1]);
    let entry = SessionEntry { session: id, rank: 0 };
    leader.cache.record_response(entry, partition_response(5));

    for (read_committed, due) in [(false, 0), (true, 1), (true, 0), (false, 1)] {
        leader.cache.watched(entry, Offset(5), Offset::ZERO, true);
        leader.cache.set_isolation_level(id, read_committed);
        assert_eq!(leader.cache.due(id).len(), due);
        leader.cache.check_invariants();
    }
}

#[test]
fn partition_that_returned_data_moves_to_the_end_even_if_it_is_not_listed_again() {
    let mut leader = Leader::new(1000);
    let session = leader.open(at_seconds(0), &[1, 2, 3]);
    leader.cache.record_response(
        SessionEntry { session, rank: 0 },
        PartitionResponse { has_data: true, ..partition_response(5) },
    );
    leader.cache.record_response(SessionEntry { session, rank: 1 }, partition_response(5));

    leader.begin(at_seconds(1), request(session, 1, &[]));
    assert_eq!(leader.cache.due(session).iter().map(|due| due.key).collect::<Vec<_>>(), [2, 3, 1]);
    leader.cache.check_invariants();
}

#[test]
fn full_cache_evicts_sessions_by_kafkas_rules() {
    // Every shard has one slot, and eight sessions fill them.
    let mut leader = Leader::new(8);
    for _ in 0..8 {
        leader.open(at_seconds(0), &[1, 2]);
    }
    let follower = |listed: &[u32]| SessionRequest { is_follower: true, ..request(0, 0, listed) };
    assert_eq!(
        leader.begin(at_seconds(1), request(0, 0, &[1, 2, 3])),
        FetchContext::Sessionless,
        "too young to be evicted"
    );
    assert!(
        matches!(leader.begin(at_seconds(1), follower(&[1])), FetchContext::Full(_)),
        "a follower evicts any consumer"
    );
    assert_eq!(leader.cache.sessions(), 8);

    // The next new session goes to shard 2. The session there is old enough, but it is in use and just as large.
    let third = leader.cache.all_sessions()[2];
    assert!(matches!(leader.begin(at_seconds(121), request(third, 1, &[])), FetchContext::Incremental(_)));
    assert_eq!(leader.begin(at_seconds(122), request(0, 0, &[1, 2])), FetchContext::Sessionless);

    // In shard 3, the session has been idle for more than two minutes.
    assert!(matches!(leader.begin(at_seconds(122), request(0, 0, &[1])), FetchContext::Full(_)));

    // Skip the other shards to get back to shard 2, where a larger session evicts the old one.
    for _ in 4..8 {
        leader.begin(at_seconds(122), request(0, -1, &[]));
        leader.cache.skip_turn();
    }
    leader.cache.skip_turn();
    leader.cache.skip_turn();
    assert!(
        matches!(leader.begin(at_seconds(123), request(0, 0, &[1, 2, 3])), FetchContext::Full(_)),
        "a larger session evicts an old one"
    );
}

/// What the network does with a Fetch request and its response.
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
struct LeaderPartition {
    end: i64,
    high_watermark: i64,
    epoch: i32,
    /// The session entries that are marked when the partition changes.
    watched: Vec<SessionEntry>,
}

/// The follower's replica of a partition.
#[derive(Clone, Copy, Default)]
struct FollowerPartition {
    end: i64,
    high_watermark: i64,
    /// The leader epoch, or `None` while the follower does not fetch the partition.
    epoch: Option<i32>,
}

/// A leader's session cache and a follower's fetcher, connected by an unreliable network.
struct LeaderAndFollower {
    now: u64,
    leader: Leader,
    slots: usize,
    leader_partitions: [LeaderPartition; PARTITIONS],
    follower_partitions: [FollowerPartition; PARTITIONS],
    fetcher: Fetcher<u32>,
    in_flight: Option<FetchOrder<u32>>,
    session: i32,
    /// The number of partitions that the leader read for the last Fetch.
    read: usize,
}

impl LeaderAndFollower {
    fn new(slots: usize) -> Self {
        let mut pair = Self {
            now: 0,
            leader: Leader::new(slots),
            slots,
            leader_partitions: Default::default(),
            follower_partitions: [FollowerPartition { epoch: Some(0), ..FollowerPartition::default() }; PARTITIONS],
            fetcher: Fetcher::new(FetcherConfig { backoff: ONE_SECOND }),
            in_flight: None,
            session: 0,
            read: 0,
        };
        for partition in 0..PARTITIONS {
            pair.follow(partition);
        }
        pair.step(FetcherEvent::Tick);
        pair
    }

    fn step(&mut self, event: FetcherEvent<u32>) {
        let mut out = Vec::new();
        let now = Now { mono: at_seconds(self.now), wall: Timestamp(0) };
        self.fetcher.step(now, event, &mut out);
        self.fetcher.check_invariants();
        for effect in out {
            match effect {
                FetcherEffect::Send(order) => assert!(self.in_flight.replace(order).is_none(), "two Fetches in flight"),
                FetcherEffect::AskRange(part) => panic!("no offset is out of range here: {part:?}"),
            }
        }
    }

    fn position(&self, partition: usize) -> Option<FetchPosition> {
        let on_follower = self.follower_partitions[partition];
        Some(FetchPosition {
            leader: NodeId(1),
            leader_epoch: LeaderEpoch(on_follower.epoch?),
            offset: Offset(on_follower.end),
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

    fn mark_changed(&mut self, partition: usize) {
        for entry in std::mem::take(&mut self.leader_partitions[partition].watched) {
            self.leader.cache.mark(entry);
        }
    }

    fn apply(&mut self, op: Op) {
        match op {
            Op::Append(partition) => {
                self.leader_partitions[partition].end += 1;
                self.mark_changed(partition);
            }
            Op::Commit(partition) => {
                let on_leader = &mut self.leader_partitions[partition];
                on_leader.high_watermark = on_leader.end;
                self.mark_changed(partition);
            }
            Op::Exchange(delivery) => self.exchange(delivery),
            Op::LeaderRestarts => {
                self.leader = Leader { last_random: self.leader.last_random, ..Leader::new(self.slots) };
                for on_leader in &mut self.leader_partitions {
                    on_leader.watched.clear();
                }
            }
            Op::SessionEvicted => self.leader.cache.close(self.session),
            Op::Unfollow(partition) => {
                self.follower_partitions[partition].epoch = None;
                self.step(FetcherEvent::Unfollow { partition: partition as u32 });
            }
            Op::NewEpoch(partition) => {
                self.leader_partitions[partition].epoch += 1;
                self.mark_changed(partition);
                self.follower_partitions[partition].epoch = Some(self.leader_partitions[partition].epoch);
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
        let Some(order) = self.in_flight.take() else { return };
        if let Delivery::RequestLost = delivery {
            return self.step(FetcherEvent::Failed);
        }
        let (event, high_watermarks) = self.serve(&order);
        if let Delivery::ResponseLost = delivery {
            return self.step(FetcherEvent::Failed);
        }

        for (partition, high_watermark) in high_watermarks {
            self.follower_partitions[partition as usize].high_watermark = high_watermark;
        }
        if let FetcherEvent::Answered { answers, session } = &event {
            self.session = *session;
            // Update the fetch positions before the fetcher sees the response, as the broker does.
            for (partition, response) in answers.clone() {
                let index = partition as usize;
                if response == FetchOutcome::Data && self.position(index) == self.fetcher.asked(partition) {
                    self.follower_partitions[index].end += 1;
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
            ..partition_fetch(position.offset.0)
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
        let last_random = &mut self.leader.last_random;
        let fetch_context = self.leader.cache.begin(at_seconds(self.now), &mut request, || {
            *last_random += 7;
            *last_random
        });

        let (due, handle) = match fetch_context {
            FetchContext::Refused(error) => return (FetcherEvent::Refused(error), Vec::new()),
            FetchContext::Sessionless => {
                let due = listed.into_iter().map(|(key, asked)| PartitionToRead { key, rank: 0, asked });
                (due.collect(), None)
            }
            FetchContext::Full(handle) | FetchContext::Incremental(handle) => {
                (self.leader.cache.due(handle.id), Some(handle))
            }
        };

        if let Some(handle) = handle {
            // Check that both sides have the same partitions and positions in the session.
            let has: SortedMap<_, _> =
                self.leader.cache.all(handle.id).into_iter().map(|due| (due.key, due.asked)).collect();
            for (key, asked) in &has {
                let position = self.fetcher.asked(*key).expect("the follower knows of it");
                assert_eq!((asked.offset, asked.current_leader_epoch), (position.offset, position.leader_epoch));
            }
            let wanted = (0..PARTITIONS as u32).filter(|key| self.fetcher.asked(*key).is_some()).count();
            assert_eq!(has.len(), wanted);
        }

        self.read = due.len();
        let mut answers = Vec::new();
        let mut high_watermarks = Vec::new();
        for PartitionToRead { key, rank, asked } in due {
            let on_leader = &mut self.leader_partitions[key as usize];
            let current = asked.current_leader_epoch == LeaderEpoch(on_leader.epoch);
            let has_data = current && asked.offset < Offset(on_leader.end);
            let response = match (current, has_data) {
                (false, _) => FetchOutcome::Error(ErrorCode::UnknownLeaderEpoch),
                (true, true) => FetchOutcome::Data,
                (true, false) => FetchOutcome::Empty,
            };
            let high_watermark = Offset(on_leader.high_watermark);
            let Some(handle) = handle else {
                answers.push((key, response));
                high_watermarks.push((key, high_watermark.0));
                continue;
            };
            let entry = SessionEntry { session: handle.id, rank };
            if response == FetchOutcome::Empty {
                self.leader.cache.watched(entry, high_watermark, Offset::ZERO, true);
                on_leader.watched.push(entry);
            }
            let reported = PartitionResponse { is_error: !current, has_data, high_watermark, ..partition_response(0) };
            if self.leader.cache.record_response(entry, reported) || matches!(fetch_context, FetchContext::Full(_)) {
                answers.push((key, response));
                if current {
                    high_watermarks.push((key, high_watermark.0));
                }
            }
        }
        (FetcherEvent::Answered { session: handle.map_or(0, |handle| handle.id), answers }, high_watermarks)
    }
}

proptest! {
    #[test]
    fn follower_catches_up_and_session_stays_consistent_despite_lost_messages_and_evictions(
        slots in prop_oneof![Just(8_usize), Just(0)],
        ops in prop::collection::vec(ops(), 1..120),
    ) {
        let mut pair = LeaderAndFollower::new(slots);
        for op in ops {
            pair.apply(op);
        }

        // End the faults, and give the follower enough fetches to catch up.
        for partition in 0..PARTITIONS {
            if pair.follower_partitions[partition].epoch.is_none() {
                pair.apply(Op::NewEpoch(partition));
            }
        }
        let behind = pair.leader_partitions.iter().map(|on_leader| on_leader.end).max().unwrap_or(0);
        for _ in 0..behind + 10 {
            pair.apply(Op::TimePasses(2));
            pair.apply(Op::Exchange(Delivery::Answered));
        }

        for (on_leader, on_follower) in pair.leader_partitions.iter().zip(&pair.follower_partitions) {
            prop_assert_eq!((on_leader.end, on_leader.high_watermark), (on_follower.end, on_follower.high_watermark));
        }
        if slots > 0 {
            prop_assert_eq!(pair.read, 0, "quiet partitions are not read");
            prop_assert!(pair.in_flight.is_some_and(|order| order.parts.is_empty() && order.epoch > 0));
        }
    }
}

#[test]
fn cache_limits_the_partitions_per_session_and_in_total() {
    let mut leader = Leader::new(1000);
    let many: Vec<u32> = (0..50_001).collect();
    assert_eq!(leader.begin(at_seconds(0), request(0, 0, &many)), FetchContext::Sessionless);
    let small = leader.open(at_seconds(0), &[1]);
    leader.open(at_seconds(0), &many[1..]);
    leader.open(at_seconds(0), &many[2..]);
    assert_eq!(leader.begin(at_seconds(1), request(0, 0, &[1])), FetchContext::Sessionless);
    assert!(
        matches!(leader.begin(at_seconds(1), request(small, 1, &[1])), FetchContext::Incremental(_)),
        "it does not grow"
    );
    assert_eq!(
        leader.begin(at_seconds(1), request(small, 2, &[2])),
        FetchContext::Refused(ErrorCode::FetchSessionIdNotFound)
    );
    let follower = SessionRequest { is_follower: true, ..request(0, 0, &[1, 2]) };
    assert!(matches!(leader.begin(at_seconds(1), follower), FetchContext::Full(_)));
    assert!(
        matches!(leader.begin(at_seconds(121), request(0, 0, &[1])), FetchContext::Full(_)),
        "an idle session is evicted to make room"
    );
}

#[test]
fn session_id_zero_is_never_assigned() {
    let mut draws = [0, 5].into_iter();
    let fetch_context =
        SessionCache::new(100).begin(at_seconds(0), &mut request(0, 0, &[1]), || draws.next().expect("two suffice"));
    assert!(matches!(fetch_context, FetchContext::Full(handle) if handle.id == 5), "{fetch_context:?}");
}
