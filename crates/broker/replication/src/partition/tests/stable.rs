//! Tests of the last stable offset, up to which `read_committed` consumers read.

use log::{BatchProducer, BatchSpan};

use super::*;

impl PartitionFixture {
    /// Appends one record to the transaction of producer `id`, or the transaction's marker if `is_control` is set.
    fn append_transactional(&mut self, id: i64, is_control: bool) -> &mut Self {
        let base = self.view().log_end_offset;
        if self.view().role == Role::Leader {
            self.step(Event::Produce { token: Token(1000 + base.0 as u64), acks: 1, records: 1 });
        } else {
            self.fetched(base.0, base.0 + 1, None, &[(base.0, base.0, 1)]);
        }

        let producer =
            BatchProducer { id, epoch: 0, base_sequence: 0, is_transactional: true, is_control, marker: None };
        let span = BatchSpan {
            base,
            last: base,
            epoch: LeaderEpoch(1),
            size: 61,
            magic: 2,
            crc: 0,
            max_timestamp: Timestamp(0),
            producer: Some(producer),
        };

        self.step(Event::Transactional { batches: vec![span] });
        self.step(Event::Appended { end: base.plus(1) })
    }

    /// The last stable offset and the high watermark.
    fn stable_offset_and_high_watermark(&self) -> (i64, i64) {
        (self.view().last_stable_offset.0, self.view().high_watermark.0)
    }

    /// Lets both followers fetch from the log end offset.
    fn replicate(&mut self) -> &mut Self {
        let end = self.view().log_end_offset.0;
        self.fetch(2, end).fetch(3, end)
    }
}

#[test]
fn last_stable_offset_is_the_start_of_the_first_transaction_without_a_replicated_marker() {
    let mut fixture = PartitionFixture::new(1, 1, 2, 2);
    fixture.append_transactional(7, false).append_transactional(8, false).replicate();
    assert_eq!(fixture.stable_offset_and_high_watermark(), (2, 4));
    fixture.append_transactional(7, true);
    assert_eq!(fixture.stable_offset_and_high_watermark(), (2, 4), "the marker is not replicated yet");
    fixture.replicate();
    assert_eq!(fixture.stable_offset_and_high_watermark(), (3, 5));
    fixture.append_transactional(8, true).replicate();
    assert_eq!(fixture.stable_offset_and_high_watermark(), (6, 6));
}

#[test]
fn read_committed_fetch_is_woken_only_when_the_last_stable_offset_advances() {
    let mut fixture = PartitionFixture::new(1, 1, 2, 2);
    fixture.append_transactional(7, false).replicate();
    for (token, kind) in [(1, WatchKind::LastStable), (2, WatchKind::HighWatermark)] {
        fixture.step(Event::Watch { token: Token(token), kind, offset: Offset(4) });
    }
    fixture.take_effects();
    fixture.produce().replicate();
    assert_eq!(
        fixture.take_completions().iter().filter(|(token, _)| (1..=2).contains(token)).collect::<Vec<_>>(),
        [&(2, Completion::Reached)]
    );
    fixture.append_transactional(7, true).replicate();
    assert!(fixture.take_completions().contains(&(1, Completion::Reached)));
}

#[test]
fn read_committed_fetch_and_list_offsets_stop_at_the_last_stable_offset() {
    let mut fixture = PartitionFixture::new(1, 1, 2, 2);
    fixture.append_transactional(7, false).replicate();
    let plan = |fixture: &PartitionFixture, replica: i32, read_committed| {
        let from = FetchFrom {
            replica: NodeId(replica),
            broker_epoch: BrokerEpoch(2),
            current_leader_epoch: LeaderEpoch(1),
            last_fetched_epoch: LeaderEpoch::NONE,
            offset: Offset(0),
            leader_only: true,
            read_committed,
        };
        match fixture.partition.plan_fetch(&from, true) {
            Ok(FetchPlan::Read { limit, last_stable_offset, .. }) => (limit.0, last_stable_offset.0),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(plan(&fixture, -1, true), (2, 2));
    assert_eq!(plan(&fixture, -1, false), (3, 2));
    assert_eq!(plan(&fixture, 2, false), (3, 2));

    let latest = |limit| {
        let plan = fixture.partition.plan_list_offsets(LeaderEpoch(1), limit, true, ListOffsets::Latest);
        plan.and_then(|plan| plan.found(None)).map(|response| response.offset.0)
    };
    assert_eq!((latest(ReadLimit::LastStable), latest(ReadLimit::HighWatermark)), (Ok(2), Ok(3)));
}

#[test]
fn deleting_records_of_an_open_transaction_advances_the_last_stable_offset() {
    let mut fixture = PartitionFixture::new(1, 1, 2, 2);
    fixture.append_transactional(7, false).append_transactional(7, false).replicate();
    fixture.step(Event::DeleteRecords { token: Token(9), before: Some(Offset(3)) });
    assert_eq!(fixture.stable_offset_and_high_watermark(), (3, 4));
}

#[test]
fn truncating_a_marker_reopens_its_transaction() {
    let mut fixture = PartitionFixture::new(2, 1, 2, 2);
    fixture.append_transactional(7, false).append_transactional(7, true);
    fixture.fetched(4, 4, None, &[]);
    assert_eq!(fixture.stable_offset_and_high_watermark(), (4, 4));
    fixture.fetched(4, 4, Some((1, 3)), &[]);
    assert_eq!(fixture.stable_offset_and_high_watermark(), (0, 3), "nothing is stable during the truncation");
    fixture.step(Event::Truncated { end: Offset(3), open: OpenTransactions::from([(7, Offset(2))]) });
    assert_eq!(fixture.stable_offset_and_high_watermark(), (2, 3));
}
