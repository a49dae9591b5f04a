//! Tests of one replica: node 1 as the leader of the followers 2 and 3, or node 2 as a follower.

mod deletion;
mod log_start;
mod outdated;
mod refusals;
mod stable;

use std::sync::Arc;
use std::time::Duration;

use log::{LeaderEpochCache, OpenTransactions};
use protocol::{BrokerEpoch, ErrorCode, LeaderEpoch, Monotonic, NodeId, Now, Offset, PartitionEpoch, Timestamp};

use super::*;

/// `replica.lag.time.max.ms` in these tests.
const LAG_TIME_MAX: Duration = Duration::from_millis(100);

/// The replica under test, with its clock and the effects that it has produced. Most methods send it one event.
struct PartitionFixture {
    now: Monotonic,
    partition: Partition,
    out: Effects,
}

impl PartitionFixture {
    /// Creates the replica on node `id`, whose log has `records` records of epoch 0. Node 1 leads in epoch 1, and the
    /// ISR is 1, 2 and 3.
    fn new(id: i32, min_isr: usize, records: i64, high_watermark: i64) -> Self {
        let mut epochs = LeaderEpochCache::new();
        if records > 0 {
            epochs.assign(LeaderEpoch(0), Offset(0));
        }
        let log = LogFacts {
            log_start_offset: Offset(0),
            log_end_offset: Offset(records),
            high_watermark: Offset(high_watermark),
            epochs,
            open: OpenTransactions::new(),
        };

        let config = PartitionConfig { min_insync_replicas: min_isr, lag_time_max: LAG_TIME_MAX };
        let brokers = Arc::new((1..=3).map(|id| (NodeId(id), broker(id))).collect());
        let mut fixture =
            Self { now: Monotonic(1), partition: Partition::new(NodeId(id), config, brokers, log), out: Vec::new() };

        fixture.metadata(1, 1, 1, &[1, 2, 3]);
        if id == 1 {
            assert!(!fixture.partition.view().serving, "nothing is served before the epoch is durable");
            fixture.step(Event::EpochAssigned { epoch: LeaderEpoch(1) });
            assert!(fixture.partition.view().serving);
        }
        fixture.out.clear();
        fixture
    }

    fn step(&mut self, event: Event) -> &mut Self {
        let now = Now { mono: self.now, wall: Timestamp(0) };
        self.partition.step(now, event, &mut self.out);
        self.partition.check_invariants();
        self
    }

    /// Applies a partition state from the controller.
    fn metadata(&mut self, leader: i32, leader_epoch: i32, partition_epoch: i32, isr: &[i32]) -> &mut Self {
        self.step(Event::Metadata(PartitionState {
            leader: NodeId(leader),
            leader_epoch: LeaderEpoch(leader_epoch),
            partition_epoch: PartitionEpoch(partition_epoch),
            isr: isr.iter().map(|id| NodeId(*id)).collect(),
            replicas: (1..=3).map(NodeId).collect(),
        }))
    }

    /// Advances the clock, and sends a tick if one is due.
    fn advance_clock(&mut self, duration: Duration) -> &mut Self {
        self.now = self.now + duration;
        if self.partition.deadline().is_some_and(|at| at <= self.now) {
            self.step(Event::Tick);
        }
        self
    }

    /// Appends one record with acks=all. The request's token is the record's offset.
    fn produce(&mut self) -> &mut Self {
        let end = self.view().next_offset;
        self.step(Event::Produce { token: Token(end.0 as u64), acks: -1, records: 1 });
        self.step(Event::Appended { end: end.plus(1) })
    }

    /// Retries the batch that ends before offset `next`.
    fn produce_duplicate(&mut self, token: u64, acks: i16, next: i64) -> &mut Self {
        self.step(Event::Repeat { token: Token(token), acks, next: Offset(next) })
    }

    /// Takes the effects so far, and returns the token and result of each completed request.
    fn take_completions(&mut self) -> Vec<(u64, Completion)> {
        let fired = |effect| match effect {
            Effect::Fire { token, why } => Some((token.0, why)),
            _ => None,
        };
        std::mem::take(&mut self.out).into_iter().filter_map(fired).collect()
    }

    /// Lets this leader receive a follower's fetch from `offset`.
    fn fetch(&mut self, replica: i32, offset: i64) -> &mut Self {
        self.step(Event::FollowerFetch(FollowerFetch {
            replica: NodeId(replica),
            broker_epoch: broker(replica).epoch,
            offset: Offset(offset),
            log_start_offset: Offset(0),
        }))
    }

    /// Lets this follower receive the response to its fetch from `offset`. `diverging` is an epoch and its end offset.
    /// Each batch is its base offset, last offset and leader epoch.
    fn fetched(
        &mut self,
        offset: i64,
        high_watermark: i64,
        diverging: Option<(i32, i64)>,
        batches: &[(i64, i64, i32)],
    ) {
        let batch = |(base, last, epoch): &(i64, i64, i32)| BatchFacts {
            base: Offset(*base),
            last: Offset(*last),
            leader_epoch: LeaderEpoch(*epoch),
        };
        let diverging = diverging.map(|(epoch, end)| Diverging { epoch: LeaderEpoch(epoch), end: Offset(end) });
        self.step(Event::Fetched(Fetched {
            offset: Offset(offset),
            leader_epoch: LeaderEpoch(1),
            high_watermark: Offset(high_watermark),
            log_start_offset: Offset(0),
            diverging,
            batches: batches.iter().map(batch).collect(),
        }));
    }

    fn view(&self) -> View {
        self.partition.view()
    }

    /// The committed ISR and the maximal ISR.
    fn isr(&self) -> (Vec<i32>, Vec<i32>) {
        let ids = |isr: &[NodeId]| isr.iter().map(|id| id.0).collect();
        (ids(&self.view().isr), ids(&self.view().maximal_isr))
    }

    /// Takes the effects that were produced since the last call.
    fn take_effects(&mut self) -> Effects {
        std::mem::take(&mut self.out)
    }
}

fn broker(id: i32) -> BrokerState {
    BrokerState { epoch: BrokerEpoch(i64::from(id)), fenced: false, shutting_down: false }
}

fn completion(token: u64, why: Completion) -> Effect {
    Effect::Fire { token: Token(token), why }
}

#[test]
fn acks_all_produce_completes_only_when_every_isr_member_has_the_batch() {
    let mut fixture = PartitionFixture::new(1, 2, 0, 0);
    fixture.fetch(2, 0).fetch(3, 0).produce();
    fixture.take_effects();
    fixture.fetch(2, 1);
    assert_eq!(fixture.take_effects(), []);
    fixture.fetch(3, 1);
    assert_eq!(fixture.take_effects(), [completion(0, Completion::Reached)]);
    assert_eq!(fixture.view().high_watermark, Offset(1));
}

#[test]
fn new_leader_advances_the_high_watermark_only_after_every_isr_member_has_fetched() {
    let mut fixture = PartitionFixture::new(1, 1, 5, 2);
    assert_eq!(fixture.view().high_watermark, Offset(2));
    fixture.fetch(2, 5);
    assert_eq!(fixture.view().high_watermark, Offset(2), "node 3 is in the ISR and has not fetched yet");
    fixture.fetch(3, 5);
    assert_eq!(fixture.view().high_watermark, Offset(5));
}

#[test]
fn leader_does_not_advance_high_watermark_below_min_isr() {
    let mut fixture = PartitionFixture::new(1, 2, 0, 0);
    fixture.fetch(2, 0).fetch(3, 0).produce().fetch(2, 1).fetch(3, 1);
    fixture.metadata(1, 1, 2, &[1]).step(Event::Produce { token: Token(8), acks: 1, records: 1 });
    fixture.step(Event::Appended { end: Offset(2) }).advance_clock(LAG_TIME_MAX * 2);
    assert_eq!(fixture.view().high_watermark, Offset(1));
    fixture.take_effects();
    fixture.step(Event::Produce { token: Token(9), acks: -1, records: 1 });
    assert_eq!(fixture.take_effects(), [Effect::Refuse { token: Token(9), error: ErrorCode::NotEnoughReplicas }]);
}

#[test]
fn pending_isr_expansion_holds_back_the_high_watermark_until_its_outcome_is_known() {
    let mut fixture = PartitionFixture::new(1, 1, 0, 0);
    fixture.metadata(1, 1, 2, &[1, 2]).fetch(2, 0).fetch(3, 0);
    let asked = fixture.take_effects();
    assert!(matches!(&asked[..], [Effect::AlterPartition(alter)] if alter.isr.len() == 3), "{asked:?}");
    assert_eq!(fixture.isr(), (vec![1, 2], vec![1, 2, 3]));
    fixture.advance_clock(LAG_TIME_MAX * 2).produce().fetch(2, 1);
    assert_eq!(fixture.view().high_watermark, Offset(0), "the controller may already have added node 3 to the ISR");

    // The outcome is unknown, so the leader retries the request.
    fixture.take_effects();
    let asked = |answer| Event::Altered { leader_epoch: LeaderEpoch(1), partition_epoch: PartitionEpoch(2), answer };
    fixture.step(asked(AlterResponse::Unknown)).advance_clock(Duration::from_millis(50));
    assert!(matches!(&fixture.take_effects()[..], [Effect::AlterPartition(_)]));
    assert_eq!(fixture.view().high_watermark, Offset(0));

    // The controller rejects the change, so the high watermark can advance without node 3.
    fixture.step(asked(AlterResponse::NotDone));
    assert_eq!(fixture.isr(), (vec![1, 2], vec![1, 2]));
    assert_eq!(fixture.view().high_watermark, Offset(1));
}

#[test]
fn caught_up_replica_outside_the_isr_holds_back_the_high_watermark_until_it_lags() {
    let mut fixture = PartitionFixture::new(1, 1, 0, 0);
    fixture.metadata(1, 1, 2, &[1, 2]).fetch(2, 0).fetch(3, 0);
    let refused = AlterResponse::NotDone;
    fixture.step(Event::Altered { leader_epoch: LeaderEpoch(1), partition_epoch: PartitionEpoch(2), answer: refused });
    fixture.produce().fetch(2, 1);
    assert_eq!(fixture.view().high_watermark, Offset(0), "node 3 is caught up, although it is not in the ISR");
    assert_eq!(
        fixture.advance_clock(LAG_TIME_MAX * 2).view().high_watermark,
        Offset(1),
        "the periodic ISR check advances it"
    );
    fixture.fetch(2, 1).produce().fetch(2, 2);
    assert_eq!(fixture.view().high_watermark, Offset(2), "node 3 is lagging");
}

#[test]
fn a_duplicate_batch_ends_the_wait_for_a_lagging_replica_outside_the_isr() {
    let mut fixture = PartitionFixture::new(1, 1, 0, 0);
    fixture.fetch(2, 0).fetch(3, 0).metadata(1, 1, 2, &[1, 2]).produce().fetch(2, 1);
    assert_eq!(
        fixture.advance_clock(LAG_TIME_MAX).produce_duplicate(7, -1, 1).take_completions(),
        [],
        "3 still counts as caught up"
    );
    assert_eq!(fixture.advance_clock(LAG_TIME_MAX / 10).take_completions(), [], "the next ISR check is not due yet");

    let reached = [0, 7, 8].map(|token| (token, Completion::Reached));
    assert_eq!(fixture.produce_duplicate(8, -1, 1).take_completions(), reached);
}

#[test]
fn lagging_follower_holds_back_the_high_watermark_until_the_isr_shrink_is_committed() {
    let mut fixture = PartitionFixture::new(1, 1, 0, 0);
    fixture.fetch(2, 0).fetch(3, 0).produce();
    fixture.take_effects();
    fixture
        .advance_clock(LAG_TIME_MAX / 2)
        .fetch(2, 1)
        .advance_clock(LAG_TIME_MAX / 2)
        .advance_clock(LAG_TIME_MAX / 2)
        .fetch(2, 1);
    let requested = fixture.take_effects();
    let Some(Effect::AlterPartition(alter)) = requested.last() else { panic!("no shrink: {requested:?}") };
    assert_eq!(alter.isr, [(NodeId(1), BrokerEpoch::NONE), (NodeId(2), BrokerEpoch(2))]);
    assert_eq!(fixture.isr(), (vec![1, 2, 3], vec![1, 2, 3]));
    assert_eq!(fixture.view().high_watermark, Offset(0));

    let answer = AlterResponse::Committed {
        leader: NodeId(1),
        leader_epoch: LeaderEpoch(1),
        partition_epoch: PartitionEpoch(2),
        isr: vec![NodeId(1), NodeId(2)],
    };
    fixture.step(Event::Altered { leader_epoch: LeaderEpoch(1), partition_epoch: PartitionEpoch(1), answer });
    assert_eq!(fixture.take_effects(), [completion(0, Completion::Reached)]);
}

#[test]
fn follower_below_the_epoch_start_offset_cannot_join_the_isr() {
    let mut fixture = PartitionFixture::new(1, 1, 5, 2);
    fixture.metadata(1, 1, 2, &[1, 2]).fetch(2, 5);
    fixture.take_effects();
    fixture.fetch(3, 4);
    assert_eq!(fixture.take_effects(), [], "KAFKA-7128: the previous leader may have committed offset 4");
    fixture.fetch(3, 5);
    assert!(matches!(&fixture.take_effects()[..], [Effect::AlterPartition(_), ..]));
}

#[test]
fn only_an_elr_member_joins_the_isr_when_a_corrupt_batch_blocks_its_fetches() {
    for (elr, joins) in [(NodeId(3), true), (NodeId(2), false)] {
        let mut fixture = PartitionFixture::new(1, 2, 5, 2);
        fixture.partition.note_elr(&[elr]);
        fixture.metadata(1, 1, 2, &[1]).fetch(3, 4).take_effects();

        fixture.partition.note_unreadable(NodeId(3), Offset(4));
        fixture.fetch(3, 4);

        assert_eq!(
            matches!(&fixture.take_effects()[..], [Effect::AlterPartition(_), ..]),
            joins,
            "with {elr:?} in the ELR"
        );
    }
}

#[test]
fn fenced_broker_and_stale_broker_epoch_cannot_join_the_isr() {
    let mut fixture = PartitionFixture::new(1, 1, 0, 0);
    let mut brokers: Brokers = (1..=3).map(|id| (NodeId(id), broker(id))).collect();
    brokers.get_mut(&NodeId(3)).unwrap().fenced = true;
    fixture.metadata(1, 1, 2, &[1, 2]).step(Event::Brokers(Arc::new(brokers.clone()))).fetch(3, 0);
    assert_eq!(fixture.isr().1, [1, 2]);

    brokers.insert(NodeId(3), BrokerState { epoch: BrokerEpoch(30), ..broker(3) });
    fixture.step(Event::Brokers(Arc::new(brokers))).fetch(3, 0);
    assert_eq!(fixture.isr().1, [1, 2], "KIP-903: the fetch has the previous broker epoch");

    let from = FetchFrom {
        replica: NodeId(3),
        broker_epoch: BrokerEpoch(3),
        current_leader_epoch: LeaderEpoch(1),
        last_fetched_epoch: LeaderEpoch::NONE,
        offset: Offset(0),
        leader_only: true,
        read_committed: false,
    };
    assert_eq!(fixture.partition.plan_fetch(&from, true), Err(ErrorCode::NotLeaderOrFollower));
}

#[test]
fn follower_whose_fetch_has_no_broker_epoch_joins_the_isr_with_its_registered_epoch() {
    let mut fixture = PartitionFixture::new(1, 1, 0, 0);
    fixture.metadata(1, 1, 2, &[1, 2]).take_effects();
    let none = BrokerEpoch::NONE;
    for replica in [NodeId(2), NodeId(3)] {
        let fetch = FollowerFetch { replica, broker_epoch: none, offset: Offset(0), log_start_offset: Offset(0) };
        fixture.step(Event::FollowerFetch(fetch));
    }
    let effects = fixture.take_effects();
    let [Effect::AlterPartition(alter), ..] = &effects[..] else { panic!("{effects:?}") };
    assert_eq!(alter.isr, [(NodeId(1), none), (NodeId(2), none), (NodeId(3), BrokerEpoch(3))]);
}

#[test]
fn leader_that_becomes_a_follower_completes_all_waiting_requests() {
    let mut fixture = PartitionFixture::new(1, 1, 0, 0);
    fixture.produce();
    fixture.step(Event::Produce { token: Token(7), acks: 1, records: 1 });
    fixture.step(Event::Watch { token: Token(8), kind: WatchKind::HighWatermark, offset: Offset(1) });
    fixture.take_effects();
    fixture.metadata(2, 2, 2, &[1, 2, 3]);
    let expected = [
        completion(7, Completion::NotLeader),
        completion(0, Completion::NotLeader),
        completion(8, Completion::Changed),
    ];
    assert_eq!(fixture.take_effects(), expected);
    assert_eq!(fixture.view().fetch, None, "an append is still in progress");
    fixture.step(Event::Appended { end: Offset(2) });
    assert_eq!(fixture.view().fetch.map(|position| position.offset), Some(Offset(2)));
}

#[test]
fn new_leader_starts_its_epoch_only_after_its_appends_as_a_follower_complete() {
    let mut fixture = PartitionFixture::new(2, 1, 5, 5);
    fixture.fetched(5, 5, None, &[(5, 6, 1)]);
    fixture.metadata(2, 2, 2, &[2, 3]);
    assert_eq!(fixture.take_effects().len(), 1, "only the append has been requested");
    fixture.step(Event::Appended { end: Offset(7) });
    assert_eq!(fixture.take_effects(), [Effect::AssignEpoch { epoch: LeaderEpoch(2), start: Offset(7) }]);
}

#[test]
fn new_follower_does_not_truncate_to_its_high_watermark() {
    let fixture = PartitionFixture::new(2, 1, 5, 2);
    let position = fixture.view().fetch.expect("ready");
    assert_eq!((position.offset, position.last_fetched_epoch), (Offset(5), LeaderEpoch(0)));
}

#[test]
fn follower_truncates_batches_that_recovery_could_not_verify_once_there_is_a_leader() {
    let mut fixture = PartitionFixture::new(2, 1, 5, 2);
    fixture.partition.note_unconfirmed(Offset(3));

    assert_eq!(fixture.metadata(-1, 2, 2, &[]).view().next_offset, Offset(5));
    assert_eq!(fixture.metadata(1, 3, 3, &[1]).view().next_offset, Offset(3));
}

#[test]
fn diverging_epoch_response_truncates_the_log_and_leaves_the_high_watermark_unchanged() {
    let mut fixture = PartitionFixture::new(2, 1, 5, 2);
    fixture.fetched(5, 4, Some((0, 3)), &[]);
    assert_eq!(fixture.take_effects(), [Effect::Truncate { to: Offset(3) }]);
    assert_eq!(fixture.view().high_watermark, Offset(2), "KAFKA-14704");
    assert_eq!(fixture.view().fetch, None, "the log is busy");
    fixture.step(Event::Truncated { end: Offset(3), open: OpenTransactions::new() });
    assert_eq!(fixture.view().fetch.map(|position| position.offset), Some(Offset(3)));
}

#[test]
fn follower_ignores_a_response_for_a_different_fetch_offset() {
    let mut fixture = PartitionFixture::new(2, 1, 5, 2);
    fixture.fetched(4, 5, Some((0, 1)), &[]);
    assert_eq!(fixture.take_effects(), [], "KAFKA-13207");
}

#[test]
fn follower_takes_the_leaders_high_watermark_up_to_its_own_log_end_offset() {
    let mut fixture = PartitionFixture::new(2, 1, 5, 2);
    fixture.fetched(5, 9, None, &[(5, 6, 1)]);
    assert_eq!(fixture.view().high_watermark, Offset(2), "the append has not completed");
    fixture.step(Event::Appended { end: Offset(7) });
    assert_eq!(fixture.view().high_watermark, Offset(7));
    fixture.fetched(7, 6, None, &[]);
    assert_eq!(fixture.view().high_watermark, Offset(6), "a new leader may report a lower high watermark");
}

#[test]
fn a_diverging_follower_keeps_no_uncommitted_batch_whose_epoch_is_unknown() {
    let mut fixture = PartitionFixture::new(2, 1, 9, 2);
    fixture.partition.replica.epochs = LeaderEpochCache::new();
    fixture.partition.replica.epochs.assign(LeaderEpoch(1), Offset(5));

    fixture.fetched(9, 4, Some((0, 4)), &[]);

    assert_eq!(fixture.take_effects(), [Effect::Truncate { to: Offset(2) }]);
}

#[test]
fn follower_skips_batches_with_a_higher_leader_epoch_than_its_fetch() {
    let mut fixture = PartitionFixture::new(2, 1, 0, 0);
    fixture.fetched(0, 0, None, &[(0, 0, 1), (1, 1, 2)]);
    let append = Effect::Append { token: Token::NONE, base: Offset(0), next: Offset(1), stamp: None, batches: 1 };
    assert_eq!(fixture.take_effects(), [append]);
}

#[test]
fn failed_append_also_fails_all_later_appends() {
    let mut fixture = PartitionFixture::new(1, 1, 0, 0);
    fixture.produce();
    for token in [5, 6] {
        fixture.step(Event::Produce { token: Token(token), acks: 1, records: 1 });
    }
    fixture.take_effects();
    fixture.step(Event::AppendFailed { from: Offset(1) });
    assert_eq!(fixture.take_effects(), [completion(5, Completion::Storage), completion(6, Completion::Storage)]);
    assert_eq!(fixture.view().next_offset, Offset(1));
    fixture.produce();
    assert_eq!(fixture.view().log_end_offset, Offset(2));
}

#[test]
fn appends_before_a_failed_append_still_complete() {
    let mut fixture = PartitionFixture::new(1, 1, 0, 0);
    for token in [5, 6, 7] {
        fixture.step(Event::Produce { token: Token(token), acks: 1, records: 1 });
    }
    fixture.take_effects();
    fixture.step(Event::AppendFailed { from: Offset(1) });
    assert_eq!(fixture.take_effects(), [completion(6, Completion::Storage), completion(7, Completion::Storage)]);
    assert_eq!(fixture.view().next_offset, Offset(1));
    // The log reports each append that failed.
    fixture.step(Event::AppendFailed { from: Offset(2) });
    assert_eq!(fixture.view().next_offset, Offset(1));
    fixture.step(Event::Appended { end: Offset(1) });
    assert_eq!(fixture.view().log_end_offset, Offset(1));
}

#[test]
fn list_offsets_returns_offset_not_available_until_the_high_watermark_reaches_the_epoch_start() {
    let mut fixture = PartitionFixture::new(1, 1, 5, 2);
    let ask = |fixture: &PartitionFixture, what| {
        fixture.partition.plan_list_offsets(LeaderEpoch(1), ReadLimit::HighWatermark, true, what)
    };
    assert_eq!(ask(&fixture, ListOffsets::Latest), Err(ErrorCode::OffsetNotAvailable));

    let plan = ask(&fixture, ListOffsets::AtTimestamp(Timestamp(0))).unwrap();
    let found = |offset| ListedOffset { offset, timestamp: Timestamp(1), leader_epoch: LeaderEpoch(0) };
    assert_eq!(plan.found(Some(found(Offset(3)))), Err(ErrorCode::OffsetNotAvailable));
    assert_eq!(plan.found(Some(found(Offset(1)))), Ok(found(Offset(1))));
    assert_eq!(plan.found(None), Ok(ListedOffset::NONE));
    let earliest = ask(&fixture, ListOffsets::Earliest);
    assert!(matches!(earliest, Ok(ListOffsetsPlan::Answer(response)) if response.offset == Offset(0)));

    fixture.fetch(2, 5).fetch(3, 5);
    let latest = ask(&fixture, ListOffsets::Latest).unwrap().found(None).unwrap();
    assert_eq!((latest.offset, latest.leader_epoch), (Offset(5), LeaderEpoch(1)));
}

#[test]
fn leader_returns_a_diverging_epoch_or_out_of_range_if_the_followers_log_does_not_match() {
    let fixture = PartitionFixture::new(1, 1, 5, 5);
    let plan = |last_fetched, offset| {
        fixture.partition.plan_fetch(
            &FetchFrom {
                replica: NodeId(2),
                broker_epoch: BrokerEpoch(2),
                current_leader_epoch: LeaderEpoch(1),
                last_fetched_epoch: LeaderEpoch(last_fetched),
                offset: Offset(offset),
                leader_only: true,
                read_committed: false,
            },
            true,
        )
    };
    let diverging = plan(0, 7).unwrap();
    assert!(
        matches!(diverging, FetchPlan::Diverging { diverging, .. } if diverging == Diverging { epoch: LeaderEpoch(0), end: Offset(5) }),
        "{diverging:?}"
    );
    assert_eq!(plan(2, 5), Err(ErrorCode::OffsetOutOfRange), "the epoch is higher than any that the leader knows");
    assert!(matches!(plan(0, 5), Ok(FetchPlan::Read { .. })));
    assert_eq!(plan(-1, 6), Err(ErrorCode::OffsetOutOfRange));
}

#[test]
fn duplicate_batch_gets_the_same_result_as_the_original_batch() {
    let mut fixture = PartitionFixture::new(1, 1, 0, 0);
    fixture.step(Event::Produce { token: Token(1), acks: 1, records: 2 });
    fixture.step(Event::Produce { token: Token(2), acks: 1, records: 1 });
    fixture.produce_duplicate(11, 1, 2).produce_duplicate(12, -1, 2).produce_duplicate(13, 1, 3);
    assert_eq!(fixture.take_completions(), [], "nothing is written yet");

    fixture.step(Event::Appended { end: Offset(2) });
    assert_eq!(
        fixture.take_completions(),
        [(1, Completion::Reached), (11, Completion::Reached)],
        "acks=all waits for the followers"
    );

    fixture.step(Event::AppendFailed { from: Offset(2) });
    assert_eq!(fixture.take_completions(), [(2, Completion::Storage), (13, Completion::Storage)]);

    fixture.fetch(2, 2).fetch(3, 2);
    assert_eq!(fixture.take_completions(), [(12, Completion::Reached)]);
    fixture.produce_duplicate(14, -1, 2).produce_duplicate(15, 1, 2);
    assert_eq!(fixture.take_completions(), [(14, Completion::Reached), (15, Completion::Reached)], "committed");

    fixture.step(Event::Produce { token: Token(3), acks: -1, records: 1 });
    fixture.produce_duplicate(16, -1, 3).metadata(2, 2, 2, &[1, 2, 3]);
    assert_eq!(fixture.take_completions(), [(3, Completion::NotLeader), (16, Completion::NotLeader)]);
}

#[test]
fn duplicate_batch_with_acks_all_is_rejected_below_min_isr() {
    let mut fixture = PartitionFixture::new(1, 2, 0, 0);
    fixture.produce().fetch(2, 1).fetch(3, 1);
    fixture.metadata(1, 1, 2, &[1]);
    fixture.out.clear();
    fixture.produce_duplicate(9, -1, 1);
    assert_eq!(fixture.out, [Effect::Refuse { token: Token(9), error: ErrorCode::NotEnoughReplicas }]);
}
