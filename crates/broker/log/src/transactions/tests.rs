//! Transactions: the results are those of a reader that scans the whole log.

use collections::StableSort;
use proptest::prelude::*;
use protocol::batch::{Batch, BatchBuilder, Codec, ControlRecord};
use protocol::messages::EndTxnMarker;
use protocol::{ErrorCode, LeaderEpoch, Offset, Timestamp};

use super::*;
use crate::marker::{Marker, Outcome};
use crate::{BatchProducer, BatchSpan, ProducerSnapshot, ProducerStates, Rebuild};

fn marker(outcome: Outcome, producer: i64, epoch: i16, coordinator_epoch: i32) -> Batch {
    let body = EndTxnMarker { coordinator_epoch, ..Default::default() };
    let record = if outcome == Outcome::Abort { ControlRecord::Abort(body) } else { ControlRecord::Commit(body) };
    record.marker_batch(producer, epoch, Timestamp(7)).expect("a small batch")
}

#[test]
fn a_marker_is_read_from_its_record() {
    for (outcome, coordinator_epoch) in [(Outcome::Commit, 0), (Outcome::Abort, 12)] {
        let batch = marker(outcome, 5, 3, coordinator_epoch);
        assert_eq!(Marker::of(&batch), Some(Marker { outcome, coordinator_epoch }));
        let span = BatchSpan::of(&batch.header);
        let described = |span: BatchSpan| span.producer.expect("it has one").marker;
        assert_eq!((described(span), described(span.with_marker(&batch.bytes))), (None, Marker::of(&batch)));
    }
}

#[test]
fn data_and_quorum_records_are_not_markers() {
    let mut data = BatchBuilder::new(Codec::None).transactional().producer(5, 0, 0);
    data.append(Timestamp(7), Some(vec![0, 0, 0, 0].into()), Some(vec![0; 6].into()), &[]);
    assert_eq!(Marker::of(&data.build().expect("a small batch")), None);
    let voters = ControlRecord::KraftVersion(Default::default());
    let batch = ControlRecord::batch(Offset(0), LeaderEpoch(1), Timestamp(7), &[voters]).expect("a small batch");
    assert_eq!(Marker::of(&batch), None);
}

#[test]
fn a_file_of_aborted_transactions_has_kafkas_bytes() {
    // Written by Kafka 4.3.1 into the segment that begins at offset 8.
    let bytes = "0000\
                 0000000000000002\
                 000000000000001c\
                 000000000000001d\
                 0000000000000015";
    let bytes: Vec<u8> =
        (0..bytes.len()).step_by(2).map(|at| u8::from_str_radix(&bytes[at..at + 2], 16).expect("hex")).collect();
    let within = Offset(8)..Offset(58);
    let aborted = AbortedTransactions::parse(&bytes, within.clone()).expect("as it was written");
    let entry = AbortedTransaction { producer: 2, first: Offset(28), last: Offset(29), last_stable: Offset(21) };
    assert_eq!(aborted.iter().copied().collect::<Vec<_>>(), [entry]);
    assert_eq!(aborted.print(within.clone()), Some(bytes.clone()));
    assert_eq!(aborted.print(Offset(30)..Offset(58)), None, "a segment without a marker has no file");

    let refused = |bytes: &[u8], within| AbortedTransactions::parse(bytes, within).is_none();
    assert!(refused(&bytes[..33], within.clone()), "torn");
    assert!(refused(&[&bytes[..], &[0]].concat(), within.clone()), "a byte too many");
    assert!(refused(&[&bytes[..], &bytes].concat(), within.clone()), "markers rise");
    assert!(refused(&[&[0, 1], &bytes[2..]].concat(), within), "another version");
    assert!(refused(&bytes, Offset(30)..Offset(58)) && refused(&bytes, Offset(8)..Offset(29)), "of another segment");
    assert!(refused(&[0; 34], Offset(0)..Offset(58)), "zeros");
}

/// A log whose batches are processed one by one.
#[derive(Default)]
struct Story {
    states: ProducerStates,
    aborted: AbortedTransactions,
    undecided: Undecided,
    batches: Vec<BatchSpan>,
}

impl Story {
    fn end(&self) -> Offset {
        self.batches.last().map_or(Offset::ZERO, BatchSpan::end)
    }

    fn take(&mut self, producer: BatchProducer, records: i64) {
        let base = self.end();
        let span = BatchSpan {
            base,
            last: base.plus(records - 1),
            epoch: LeaderEpoch(0),
            size: 61,
            magic: 2,
            crc: 0,
            max_timestamp: Timestamp(1),
            producer: Some(producer),
        };
        if let Some(aborted) = self.states.take(&span) {
            self.aborted.push(aborted);
        }
        self.undecided.take(&span);
        self.batches.push(span);
    }

    fn data(&mut self, id: i64, records: i64) {
        let producer = BatchProducer {
            id,
            epoch: 0,
            base_sequence: 0,
            is_transactional: id >= 0,
            is_control: false,
            marker: None,
        };
        self.take(BatchProducer { id: id.abs(), ..producer }, records);
    }

    fn end_of(&mut self, id: i64, outcome: Option<Outcome>) {
        let marker = outcome.map(|outcome| Marker { outcome, coordinator_epoch: 4 });
        let producer =
            BatchProducer { id, epoch: 0, base_sequence: -1, is_transactional: true, is_control: true, marker };
        self.take(producer, 1);
    }

    fn stable(&mut self, high_watermark: i64) -> i64 {
        self.undecided.committed(Offset(high_watermark));
        self.undecided.check_invariants();
        self.undecided.first().map_or(high_watermark, |first| first.0.min(high_watermark))
    }

    fn aborted(&self, from: i64, to: i64) -> Vec<(i64, i64)> {
        self.aborted.overlapping(Offset(from)..Offset(to)).map(|it| (it.producer, it.first.0)).collect()
    }
}

#[test]
fn stable_records_end_at_the_first_undecided_transaction() {
    let mut log = Story::default();
    log.data(-1, 2);
    log.data(5, 1);
    log.data(6, 1);
    assert_eq!((log.stable(1), log.stable(4)), (1, 2));
    log.end_of(5, Some(Outcome::Commit));
    assert_eq!(log.stable(4), 2, "its marker may still be lost");
    assert_eq!(log.stable(5), 3, "the other one is open");
    log.end_of(6, Some(Outcome::Abort));
    assert_eq!(log.stable(6), 6);
    assert_eq!(log.states.get(5).expect("it wrote").coordinator_epoch, 4);
}

#[test]
fn readers_get_the_aborted_transactions_of_their_range() {
    let mut log = Story::default();
    log.end_of(9, Some(Outcome::Abort));
    log.data(5, 2);
    log.data(6, 2);
    log.end_of(6, Some(Outcome::Abort));
    log.end_of(5, Some(Outcome::Abort));
    log.data(5, 1);
    log.end_of(5, Some(Outcome::Commit));
    log.data(6, 1);
    log.end_of(6, None);
    assert_eq!(
        log.aborted(0, 11),
        [(6, 3), (5, 1)],
        "neither a marker without records, nor what was committed or compacted"
    );
    assert_eq!(log.aborted(0, 3), [(5, 1)]);
    assert_eq!(log.aborted(6, 7), [(5, 1)], "its marker is there");
    assert_eq!(log.aborted(7, 11), []);
    assert_eq!(log.aborted.iter().map(|it| it.last_stable.0).collect::<Vec<_>>(), [1, 7]);
}

/// A consumer with `read_committed` that scans the whole log below `end`.
fn naive(batches: &[BatchSpan], end: i64) -> (i64, Vec<(i64, i64)>) {
    let below: Vec<_> = batches.iter().filter(|span| span.end().0 <= end).collect();
    let mut stable = end;
    let mut aborted = Vec::new();
    for (at, span) in below.iter().enumerate() {
        let own = span.producer.expect("all have one");
        if !own.is_transactional || own.is_control {
            continue;
        }
        let of = |other: &&&BatchSpan| other.producer.is_some_and(|it| it.id == own.id && it.is_transactional);
        if below[..at].iter().rev().find(of).is_some_and(|before| before.producer.is_some_and(|it| !it.is_control)) {
            continue;
        }
        let marker = below[at..].iter().filter(of).find_map(|it| it.producer.filter(|it| it.is_control));
        match marker {
            None => stable = stable.min(span.base.0),
            Some(producer) if producer.marker.is_some_and(|it| it.outcome == Outcome::Abort) => {
                aborted.push((own.id, span.base.0));
            }
            Some(_) => {}
        }
    }
    aborted.stable_sort();
    (stable, aborted)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 500, ..ProptestConfig::default() })]

    /// The log is cut at any place, and its producers are restored from any place.
    #[test]
    fn transactions_equal_those_of_a_full_scan(
        steps in prop::collection::vec((0..10u8, 1..5i64, 1..4i64), 1..60),
        cut in 0..60usize,
        snapshot in 0..60usize,
        high_watermark in 0..100i64,
    ) {
        let mut log = Story::default();
        for (kind, id, records) in steps {
            match kind {
                0..6 => log.data(id, records),
                6 => log.data(-id - 10, records),
                7 => log.end_of(id, Some(Outcome::Commit)),
                _ => log.end_of(id, Some(Outcome::Abort)),
            }
            log.states.check_invariants();
        }
        let check = |log: &mut Story, high_watermark: i64| -> Result<(), TestCaseError> {
            let stable = log.stable(high_watermark);
            let mut reported = log.aborted(0, high_watermark);
            reported.stable_sort();
            let (expected, aborted) = naive(&log.batches, high_watermark);
            prop_assert_eq!(stable, expected);
            // Transactions whose marker lies above the reader's end are not decided for it, but they are listed all the
            // same.
            prop_assert!(aborted.iter().all(|it| reported.contains(it)), "{:?} of {:?}", reported, aborted);
            prop_assert!(reported.iter().all(|it| aborted.contains(it) || it.1 >= stable), "{:?} of {:?}", reported, aborted);
            Ok(())
        };
        let end = log.end().0;
        let boundary = |log: &Story, offset: i64| {
            log.batches.iter().map(|span| span.end().0).take_while(|end| *end <= offset).last().unwrap_or(0)
        };
        let high_watermark = boundary(&log, high_watermark.min(end));
        check(&mut log, high_watermark)?;
        check(&mut log, end)?;

        let kept = cut.min(log.batches.len());
        let snapshot = snapshot.min(kept);
        log.batches.truncate(kept);
        let at = log.batches[..snapshot].last().map_or(Offset::ZERO, BatchSpan::end);
        let end = log.end();
        let mut below = Rebuild::new(None, at);
        for span in &log.batches[..snapshot] { assert!(below.take(span)); }
        let below = ProducerSnapshot::parse(&below.finish().snapshot().print()).expect("printed just now");
        let mut rebuild = Rebuild::new(Some((at, below)), end);
        for span in &log.batches[snapshot / 2..] { assert!(rebuild.take(span)); }
        let again = rebuild.aborted();
        log.aborted.truncate(end);
        prop_assert!(again.iter().eq(log.aborted.within(at..end)), "{:?} of {:?}", again, log.aborted);
        log.states = rebuild.finish();
        log.states.check_invariants();
        log.undecided = Undecided::new(log.states.open_transactions());
        check(&mut log, end.0)?;
    }
}

#[test]
fn a_marker_of_an_earlier_transaction_is_refused() {
    let mut log = Story::default();
    let check = |log: &Story, epoch, epoch_each| log.states.check_marker(5, epoch, 4, epoch_each);
    assert_eq!(check(&log, 0, true), Ok(()), "nothing is known of the producer");
    log.data(5, 1);
    // With an epoch for each transaction its marker has the next one.
    assert_eq!((check(&log, 1, true), check(&log, 0, false)), (Ok(()), Ok(())));
    assert_eq!(check(&log, 0, true), Err(ErrorCode::InvalidProducerEpoch));
    assert_eq!(check(&log, -1, false), Err(ErrorCode::InvalidProducerEpoch));
    log.end_of(5, Some(Outcome::Commit));
    assert_eq!(check(&log, 0, true), Ok(()), "the coordinator has not heard that it is written");
    assert_eq!(log.states.check_marker(5, 0, 3, false), Err(ErrorCode::TransactionCoordinatorFenced));
}

#[test]
fn a_damaged_marker_tells_what_is_left_of_it() {
    let damaged = |changes: &[(usize, u8)]| {
        let mut batch = marker(Outcome::Commit, 5, 3, 0);
        let mut bytes = batch.bytes.to_vec();
        for (at, byte) in changes.iter() {
            bytes[*at] = *byte;
        }
        batch.bytes = bytes.into();
        Marker::of(&batch)
    };
    assert_eq!(damaged(&[(69, 2)]), None, "the type in its key");
    // The record and its value are a byte shorter.
    assert_eq!(damaged(&[(61, 30), (70, 10)]), Some(Marker { outcome: Outcome::Commit, coordinator_epoch: -1 }));
}
