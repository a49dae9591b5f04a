//! Tests of a follower whose log start offset is higher than its leader's.

use super::*;

const LOG_START_OFFSET: Offset = Offset(80);

/// Creates a follower on node 2 whose log has the offsets from 80 to `end`, all of epoch 3. Node 1 leads in epoch 5.
fn follower(end: i64, isr: &[i32], elr: &[NodeId]) -> PartitionFixture {
    let mut epochs = LeaderEpochCache::new();
    if LOG_START_OFFSET < Offset(end) {
        epochs.assign(LeaderEpoch(3), LOG_START_OFFSET);
    }
    follower_with_epochs(Offset(end), epochs, isr, elr)
}

fn follower_with_epochs(end: Offset, epochs: LeaderEpochCache, isr: &[i32], elr: &[NodeId]) -> PartitionFixture {
    let open = OpenTransactions::new();
    let log = LogFacts { log_start_offset: LOG_START_OFFSET, log_end_offset: end, high_watermark: end, epochs, open };
    let config = PartitionConfig { min_insync_replicas: 1, lag_time_max: LAG_TIME_MAX };
    let partition = Partition::new(NodeId(2), config, Arc::default(), log);

    let mut fixture = PartitionFixture { now: Monotonic(1), partition, out: Vec::new() };
    fixture.partition.note_elr(elr);
    fixture.metadata(1, 5, 5, isr);
    fixture
}

impl PartitionFixture {
    fn fetch_offset(&self) -> Offset {
        self.view().fetch.expect("the log is ready").offset
    }

    fn receive_leader_offsets(&mut self, start: i64, end: i64) -> Effects {
        self.step(Event::LeaderRange { leader_epoch: LeaderEpoch(5), start: Offset(start), end: Offset(end) })
            .take_effects()
    }

    /// A response without records from a leader whose log starts at 10. `diverging` is an epoch and its end.
    fn receive_response(&mut self, diverging: Option<(i32, i64)>) -> Effects {
        let fetched = Fetched {
            offset: self.view().log_end_offset,
            leader_epoch: LeaderEpoch(5),
            high_watermark: Offset(200),
            log_start_offset: Offset(10),
            diverging: diverging.map(|(epoch, end)| Diverging { epoch: LeaderEpoch(epoch), end: Offset(end) }),
            batches: Default::default(),
        };
        self.step(Event::Fetched(fetched)).take_effects()
    }

    fn complete_truncation(&mut self) -> Effects {
        let end = self.view().log_end_offset;
        self.step(Event::Truncated { end, open: OpenTransactions::new() }).take_effects()
    }
}

#[test]
fn follower_with_an_empty_log_restarts_at_the_leaders_log_start_offset_before_it_fetches() {
    for (start, end) in [(10, 21), (10, 80), (10, 200), (80, 80), (90, 200)] {
        let mut fixture = follower(80, &[1], &[]);
        assert_eq!(fixture.fetch_offset(), Offset::NONE);
        assert_eq!(fixture.receive_leader_offsets(start, end), [Effect::Restart { at: Offset(start) }]);

        assert_eq!(fixture.complete_truncation(), []);
        assert_eq!(fixture.fetch_offset(), Offset(start));
    }
}

#[test]
fn isr_or_elr_member_with_an_empty_log_keeps_its_log_end_offset() {
    assert_eq!(follower(80, &[1, 2], &[]).fetch_offset(), LOG_START_OFFSET);
    assert_eq!(follower(80, &[1], &[NodeId(2)]).fetch_offset(), LOG_START_OFFSET);
    assert_eq!(follower(80, &[1], &[NodeId(3)]).fetch_offset(), Offset::NONE);
}

#[test]
fn follower_whose_corrupt_log_has_no_epoch_restarts_at_the_leaders_log_start_offset() {
    let mut fixture = follower_with_epochs(Offset(100), LeaderEpochCache::new(), &[1], &[]);
    assert_eq!(fixture.fetch_offset(), Offset(100), "an old message format has no epochs either");

    fixture.partition.note_corruption();
    assert_eq!(fixture.fetch_offset(), Offset::NONE);
    assert_eq!(fixture.receive_leader_offsets(10, 200), [Effect::Restart { at: Offset(10) }]);
}

#[test]
fn empty_follower_that_leaves_the_isr_before_its_first_response_must_restart_its_log() {
    let mut fixture = follower(80, &[1, 2], &[]);
    fixture.metadata(1, 5, 6, &[1]);
    assert_eq!(fixture.receive_response(None), []);
    assert_eq!(fixture.fetch_offset(), Offset::NONE);
}

#[test]
fn follower_that_diverges_below_its_log_start_offset_restarts_at_the_leaders() {
    let restart = [Effect::Restart { at: Offset(10) }];
    for isr in [&[1][..], &[1, 2]] {
        assert_eq!(follower(100, isr, &[]).receive_leader_offsets(10, 21), restart);
        // The leader's epoch 2 ends at 30. This replica may never have had its records.
        assert_eq!(follower(100, isr, &[]).receive_response(Some((2, 30))), restart);
    }
}

// finds: deleted_log_kept
#[test]
fn follower_that_is_truncated_to_its_log_start_offset_restarts_at_the_leaders() {
    let mut fixture = follower(100, &[1], &[]);
    assert_eq!(fixture.receive_response(Some((2, 150))), [Effect::Truncate { to: LOG_START_OFFSET }]);
    fixture.complete_truncation();

    assert_eq!(fixture.fetch_offset(), Offset::NONE);
    assert_eq!(fixture.receive_leader_offsets(10, 200), [Effect::Restart { at: Offset(10) }]);
}

#[test]
fn follower_that_shares_a_record_with_the_leader_keeps_its_higher_log_start_offset() {
    let mut fixture = follower(100, &[1], &[]);
    assert_eq!(fixture.receive_response(Some((3, 81))), [Effect::Truncate { to: Offset(81) }]);
    fixture.complete_truncation();

    assert_eq!(fixture.receive_response(None), []);
    assert_eq!((fixture.view().log_start_offset, fixture.fetch_offset()), (LOG_START_OFFSET, Offset(81)));
}
