//! Each rule of compaction, and cleanings of random logs compared with a list of records.

use collections::{SortedMap, SortedSet, StableSort};
use proptest::prelude::*;
use protocol::batch::{AnyBatch, AnyBatches, Batch, BatchBuilder, Codec, ControlRecord, HEADER_SIZE};
use protocol::messages::EndTxnMarker;
use protocol::{Bytes, Chunks, LeaderEpoch, Offset, Timestamp};

use super::*;
use crate::{AbortedTransactions, BatchSpan, ProducerStates, Rebuild};

const HOUR: i64 = 3_600_000;

/// A key and a value, which may be null.
type Pair = (&'static str, Option<&'static str>);

fn bytes(text: &str) -> Option<Bytes> {
    Some(Bytes::copy_from_slice(text.as_bytes()))
}

fn fill(mut builder: BatchBuilder, records: &[Pair]) -> Batch {
    for (number, (key, value)) in records.iter().enumerate() {
        builder.append(Timestamp(1000 + number as i64), bytes(key), value.and_then(bytes), &[]);
    }
    builder.build().expect("a small batch")
}

/// A log whose batches follow each other, with what is known of its producers and transactions.
#[derive(Default)]
struct Log {
    batches: Vec<AnyBatch>,
    end: i64,
    producers: ProducerStates,
    aborted: AbortedTransactions,
    /// Whether a replica is out of sync.
    is_awaited: bool,
    /// Of the last cleaning.
    dropped_below: Option<Offset>,
}

impl Log {
    fn append(&mut self, batch: &Batch) -> &mut Self {
        let batch = batch.assign(Offset(self.end), LeaderEpoch(3));
        let span = BatchSpan::of(&batch.header).with_marker(&batch.bytes);
        if let Some(aborted) = self.producers.take(&span) {
            self.aborted.push(aborted);
        }
        self.end = span.end().0;
        self.batches.push(AnyBatch::Now(batch));
        self
    }

    fn put(&mut self, records: &[Pair]) -> &mut Self {
        self.append(&fill(BatchBuilder::new(Codec::None), records))
    }

    fn written_by(&mut self, producer: i64, sequence: i32, records: &[Pair]) -> &mut Self {
        self.append(&fill(BatchBuilder::new(Codec::None).producer(producer, 0, sequence), records))
    }

    fn in_transaction(&mut self, producer: i64, sequence: i32, records: &[Pair]) -> &mut Self {
        self.append(&fill(BatchBuilder::new(Codec::None).producer(producer, 0, sequence).transactional(), records))
    }

    fn end_transaction(&mut self, producer: i64, commit: bool) -> &mut Self {
        let marker = EndTxnMarker { coordinator_epoch: 1, ..Default::default() };
        let record = if commit { ControlRecord::Commit(marker) } else { ControlRecord::Abort(marker) };
        self.append(&record.marker_batch(producer, 0, Timestamp(5)).expect("a small batch"))
    }

    /// Cleans everything below `to`, which was clean below `from`. `ends` are the numbers of the batches that end a
    /// segment. There is room for `keys` keys. Returns the offset up to which the log is clean.
    fn clean_with(&mut self, from: i64, to: i64, now: i64, ends: &SortedSet<usize>, keys: u64) -> i64 {
        let part = Offset(0)..Offset(to);
        let aborted: Vec<_> = self.aborted.overlapping(part.clone()).copied().collect();
        let offsets = KeyOffsets::new([1; 16], keys, 1 << 20, 0.9);
        let mut indexing = Indexing::new(offsets, Offset(from), &aborted);
        let dirty = self.batches.iter().filter(|batch| (Offset(from)..Offset(to)).contains(&batch.last_offset()));
        let whole = dirty.take_while(|batch| indexing.take(batch).unwrap_or(true)).count();
        let all = self.batches.iter().filter(|batch| (from..to).contains(&batch.last_offset().0)).count();
        if whole == all {
            indexing.reach(Offset(to));
        }
        let mut filter = Filter::new(indexing, &aborted, self.producers.last(), Timestamp(now), HOUR)
            .keeping_markers(self.is_awaited);
        let mut kept = Vec::new();
        for (number, batch) in std::mem::take(&mut self.batches).into_iter().enumerate() {
            if batch.last_offset().0 >= to {
                kept.push(batch);
                continue;
            }
            match filter.take(&batch, ends.contains(&number)).expect("a sound batch") {
                Fate::Gone => {}
                Fate::Stays => kept.push(batch),
                Fate::Replaced(new) => {
                    new.verify_crc().expect("a new checksum");
                    kept.push(AnyBatch::Now(new));
                }
            }
        }
        self.dropped_below = Some(filter.dropped_below());
        self.aborted.replace(part, filter.take_aborted());
        self.batches = kept;
        filter.end().0
    }

    fn clean(&mut self, now: i64) -> &mut Self {
        self.clean_with(0, self.end, now, &SortedSet::new(), 100);
        self
    }

    /// The offsets, keys and values of all records, and `!` for a marker.
    fn records(&self) -> Vec<(i64, String, Option<String>)> {
        let text = |bytes: &Bytes| String::from_utf8_lossy(bytes).into_owned();
        let now =
            self.batches.iter().filter_map(|batch| if let AnyBatch::Now(batch) = batch { Some(batch) } else { None });
        let records = now.flat_map(|batch| {
            let is_control = batch.header.is_control();
            batch.records().expect("records").map(move |record| (record.expect("a record"), is_control))
        });
        let reported = |(record, is_control): (protocol::batch::Record, bool)| {
            let key = record.key.as_ref().map_or_else(String::new, text);
            (
                record.offset.0,
                if is_control { "!".to_owned() } else { key },
                if is_control { None } else { record.value.as_ref().map(text) },
            )
        };
        records.map(reported).collect()
    }

    fn offsets(&self) -> Vec<i64> {
        self.records().into_iter().map(|(offset, ..)| offset).collect()
    }
}

#[test]
fn only_the_last_record_of_a_key_stays() {
    let mut log = Log::default();
    log.put(&[("a", Some("1")), ("b", Some("1"))]).put(&[("a", Some("2"))]).put(&[("c", Some("1")), ("a", Some("3"))]);
    let untouched = log.put(&[("d", Some("1"))]).batches[3].clone();
    assert_eq!(log.clean(0).offsets(), [1, 3, 4, 5]);
    let AnyBatch::Now(first) = &log.batches[0] else { panic!("an old batch") };
    let header = &first.header;
    assert_eq!((header.base_offset, header.last_offset(), header.count), (Offset(0), Offset(1), 1));
    assert_eq!((header.leader_epoch, header.max_timestamp), (LeaderEpoch(3), Timestamp(1001)));
    assert_eq!(first.records().unwrap().next().unwrap().unwrap().timestamp, Timestamp(1001));
    assert_eq!(log.batches[2], untouched);
}

#[test]
fn tombstones_stay_for_a_while_after_they_are_clean() {
    let mut log = Log::default();
    log.put(&[("a", Some("1")), ("b", Some("1"))]).put(&[("c", Some("1")), ("a", None)]);
    assert_eq!(log.clean(10).offsets(), [1, 2, 3]);
    let AnyBatch::Now(batch) = &log.batches[1] else { panic!("an old batch") };
    assert_eq!(batch.header.delete_horizon(), Some(Timestamp(10 + HOUR)));
    let times = batch.records().unwrap().map(|record| record.unwrap().timestamp.0);
    assert_eq!(times.collect::<Vec<_>>(), [1000, 1001], "the horizon changes no timestamp");
    assert_eq!(log.clean(9 + HOUR).offsets(), [1, 2, 3]);
    log.is_awaited = true;
    assert_eq!(log.clean(10 + HOUR).offsets(), [1, 2, 3], "a replica may lack it");
    assert_eq!(log.dropped_below, Some(Offset(0)));
    log.is_awaited = false;
    assert_eq!(log.clean(10 + HOUR).offsets(), [1, 2]);
    assert_eq!(log.dropped_below, Some(Offset(4)));
}

#[test]
fn the_last_batch_of_a_producer_stays_without_records() {
    let mut log = Log::default();
    log.written_by(7, 0, &[("a", Some("1"))]).written_by(7, 1, &[("a", Some("2")), ("a", Some("3"))]);
    log.put(&[("a", Some("4"))]).clean(0);
    assert_eq!((log.offsets(), log.batches.len()), (vec![3], 2));
    let AnyBatch::Now(batch) = &log.batches[0] else { panic!("an old batch") };
    let header = &batch.header;
    assert_eq!((header.count, header.producer_id, header.last_sequence(), batch.bytes.len()), (0, 7, 2, 61));
    let kept = log.batches.clone();
    assert_eq!(log.clean(0).batches, kept, "the next cleaning changes nothing");
    log.written_by(7, 3, &[("b", Some("1"))]).clean(0);
    assert_eq!(log.batches.len(), 2, "the producer has a later batch");
}

#[test]
fn aborted_records_go_and_hide_no_others() {
    let mut log = Log::default();
    log.put(&[("a", Some("1"))]).in_transaction(7, 0, &[("a", Some("2"))]).in_transaction(7, 1, &[("b", Some("2"))]);
    log.end_transaction(7, false).clean(0);
    assert_eq!(log.records(), [(0, "a".to_owned(), Some("1".to_owned())), (3, "!".to_owned(), None)]);
    assert_eq!(log.aborted.iter().count(), 1, "an empty batch of the transaction is left");
}

#[test]
fn records_that_a_producer_commits_after_an_abort_replace_older_ones() {
    let mut log = Log::default();
    log.put(&[("a", Some("1"))]).in_transaction(7, 0, &[("b", Some("1"))]).end_transaction(7, false).clean(0);
    log.in_transaction(7, 1, &[("a", None)]).end_transaction(7, true);
    // The keys are read from behind the marker of the abort.
    assert_eq!(log.clean_with(3, 5, 0, &SortedSet::new(), 100), 5);
    assert_eq!(log.offsets(), [2, 3, 4]);
    log.put(&[("c", Some("1"))]).clean_with(5, 6, HOUR, &SortedSet::new(), 100);
    assert!(log.records().iter().all(|(_, key, _)| key != "a"), "{:?}", log.records());
}

#[test]
fn an_offset_beyond_its_batch_makes_nothing_clean_there() {
    let mut builder = BatchBuilder::new(Codec::None).last_offset_delta(0);
    builder.append_at(5, Timestamp(5), bytes("a"), bytes("1"), &[]);
    let mut log = Log::default();
    log.append(&builder.build().unwrap()).put(&[("a", None)]);
    assert_eq!(log.clean_with(0, 1, 0, &SortedSet::new(), 100), 1);
    log.clean_with(1, 2, 0, &SortedSet::new(), 100);
    assert_eq!(log.records(), [(1, "a".to_owned(), None)]);
}

#[test]
fn a_marker_stays_until_its_records_are_gone_and_a_horizon_has_passed() {
    for commit in [true, false] {
        let mut log = Log::default();
        log.in_transaction(7, 0, &[("a", Some("1"))]).end_transaction(7, commit);
        log.written_by(7, 1, &[("a", Some("2"))]);
        assert_eq!(log.clean(10).offsets(), [1, 2], "{commit}: this cleaning met its record");
        assert_eq!(log.aborted.iter().count(), usize::from(!commit));
        assert_eq!(log.clean(20).offsets(), [1, 2], "{commit}: the horizon begins");
        assert_eq!(log.aborted.iter().count(), 0);
        assert_eq!(log.clean(19 + HOUR).offsets(), [1, 2]);
        assert_eq!(log.clean(20 + HOUR).offsets(), [2], "{commit}");
    }
}

/// KAFKA-14055: the keys of markers are no keys of users.
#[test]
fn markers_take_no_part_in_the_search_for_keys() {
    let mut log = Log::default();
    log.in_transaction(7, 0, &[("a", Some("1"))]).end_transaction(7, true);
    log.in_transaction(8, 0, &[("b", Some("1"))]).end_transaction(8, true);
    log.put(&[("\0\0\0\u{1}", Some("the key of a marker"))]);
    assert_eq!(log.clean(0).offsets(), [0, 1, 2, 3, 4]);
}

#[test]
fn records_without_a_key_go() {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(Timestamp(5), None, bytes("1"), &[]).append(Timestamp(5), bytes("a"), bytes("1"), &[]);
    let mut log = Log::default();
    assert_eq!(log.append(&builder.build().unwrap()).clean(0).offsets(), [1]);
}

#[test]
fn a_batch_keeps_its_codec() {
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
        let mut log = Log::default();
        log.append(&fill(BatchBuilder::new(codec), &[("a", Some("1")), ("a", Some("2")), ("b", None)]));
        assert_eq!(log.clean(0).offsets(), [1, 2]);
        let AnyBatch::Now(batch) = &log.batches[0] else { panic!("an old batch") };
        assert_eq!(batch.header.codec(), Ok(codec));
    }
}

/// A batch with these compressed bytes for so many records.
fn with_body(codec: Codec, count: usize, body: Vec<u8>) -> Batch {
    let mut batch = fill(BatchBuilder::new(codec), &vec![("", None); count]);
    batch.bytes = batch.bytes.slice(0, HEADER_SIZE);
    batch.bytes.append(body.into());
    // This computes its length and checksum.
    batch.written_by(-1, -1, -1)
}

#[test]
fn a_batch_that_no_leader_would_accept_is_compacted() {
    // A zstd frame. A plain block begins a record with the key `a` and a value of 512 MiB.
    let mut frame = vec![0x28, 0xb5, 0x2f, 0xfd, 0, 7 << 3, 15 << 3, 0, 0];
    frame.extend([0x96, 0x80, 0x80, 0x80, 0x04, 0, 0, 0, 2, b'a', 0x80, 0x80, 0x80, 0x80, 0x04]);
    for _ in 0..4096 {
        frame.extend([0x02, 0, 0x10, 0]);
    }
    // The last block ends it, and has a record with the key `b`.
    frame.extend([10 << 3 | 1, 0, 0, 0, 16, 0, 0, 2, 2, b'b', 2, b'2', 0]);
    let mut log = Log::default();
    log.put(&[("b", Some("1"))]).append(&with_body(Codec::Zstd, 2, frame)).put(&[("a", None)]).clean(0);
    assert_eq!(log.records(), [(2, "b".to_owned(), Some("2".to_owned())), (3, "a".to_owned(), None)]);
}

#[test]
fn an_unreadable_batch_stays_with_the_tombstones_behind_it() {
    let mut log = Log::default();
    log.put(&[("a", None)]).append(&with_body(Codec::Gzip, 1, vec![1, 2, 3]));
    log.put(&[("b", Some("1"))]).put(&[("b", None)]);
    let unreadable = log.batches[1].clone();
    for now in [0, HOUR] {
        assert_eq!(log.clean_with(0, 4, now, &SortedSet::new(), 100), 4);
    }
    assert_eq!(log.batches.remove(0), unreadable);
    assert_eq!(log.records(), [(3, "b".to_owned(), None)], "the batch may have an old value of this key");
}

#[test]
fn a_key_is_the_same_in_any_pieces() {
    let mut builder = BatchBuilder::new(Codec::Gzip);
    builder.append(Timestamp(5), Some(vec![b'k'; 20_001].into()), bytes("1"), &[]);
    let mut plain = BatchBuilder::new(Codec::None);
    plain.append(Timestamp(5), Some(vec![b'k'; 20_001].into()), bytes("2"), &[]);
    let mut log = Log::default();
    assert_eq!(log.append(&builder.build().unwrap()).append(&plain.build().unwrap()).clean(0).offsets(), [1]);
}

#[test]
fn without_room_for_all_keys_the_rest_stays_dirty() {
    let mut log = Log::default();
    for key in ["a", "b", "c"] {
        log.put(&[("a", Some("1")), (key, None)]);
    }
    // Room for one key: the second one ends the pass.
    assert_eq!(log.clean_with(0, 6, 0, &SortedSet::new(), 0), 3);
    assert_eq!(log.offsets(), [2, 3, 4, 5]);
    let AnyBatch::Now(batch) = &log.batches[0] else { panic!("an old batch") };
    assert_eq!(batch.header.delete_horizon(), None, "its tombstone is still dirty");
    assert_eq!(log.clean_with(3, 6, 0, &SortedSet::new(), 100), 6);
    assert_eq!(log.offsets(), [3, 4, 5]);
}

/// Messages of magic 1: at offset 0 with the key `a`, at offset 1 with the same key and no value, at offset 2 without a
/// key.
#[test]
fn batches_of_old_formats_are_converted() {
    let message = |offset: i64, key: Option<&str>, value: Option<&str>| {
        let field = |text: Option<&str>| match text {
            None => (-1i32).to_be_bytes().to_vec(),
            Some(text) => [&(text.len() as i32).to_be_bytes(), text.as_bytes()].concat(),
        };
        let rest = [&[1, 0][..], &77i64.to_be_bytes(), &field(key), &field(value)].concat();
        [&offset.to_be_bytes()[..], &(rest.len() as i32 + 4).to_be_bytes(), &[0; 4], &rest].concat()
    };
    let messages = [message(0, Some("a"), Some("1")), message(1, Some("a"), None), message(2, None, Some("1"))];
    let mut log = Log { end: 3, ..Log::default() };
    log.batches = AnyBatches::new(Chunks::from(messages.concat())).map(|batch| batch.expect("a message")).collect();
    log.clean_with(0, 3, 10, &[2].into(), 100);
    assert_eq!(log.records(), [(1, "a".to_owned(), None)]);
    let [AnyBatch::Now(tombstone), AnyBatch::Now(last)] = &log.batches[..] else { panic!("{:?}", log.batches) };
    assert_eq!(tombstone.header.delete_horizon(), Some(Timestamp(10 + HOUR)));
    assert_eq!(tombstone.records().unwrap().next().unwrap().unwrap().timestamp, Timestamp(77));
    assert_eq!((last.header.base_offset, last.header.count), (Offset(2), 0), "the segment keeps its end");
}

/// What is appended to a random log.
#[derive(Clone, Debug)]
enum Step {
    Put { producer: i64, transactional: bool, records: Vec<(u8, bool)> },
    End { producer: i64, commit: bool },
    Clean { to: usize, later: i64, keys: u64 },
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let records = || prop::collection::vec((0..5u8, any::<bool>()), 1..5);
    let step = prop_oneof![
        6 => (-1..3i64, any::<bool>(), records())
            .prop_map(|(producer, transactional, records)| Step::Put { producer, transactional, records }),
        4 => (0..3i64, any::<bool>()).prop_map(|(producer, commit)| Step::End { producer, commit }),
        3 => (0..30usize, 0..2 * HOUR, prop_oneof![Just(0u64), Just(3), Just(100)])
            .prop_map(|(to, later, keys)| Step::Clean { to, later, keys }),
    ];
    prop::collection::vec(step, 1..60)
}

/// One record in the model.
#[derive(Clone, Debug)]
struct Known {
    key: u8,
    is_tombstone: bool,
    /// The number of its batch.
    batch: i64,
    producer: Option<i64>,
}

#[derive(Default)]
struct Model {
    log: Log,
    sequences: SortedMap<i64, i32>,
    /// All records that readers with `read_committed` may still see, or may see once their transaction ends.
    records: SortedMap<i64, Known>,
    /// The last offset and the delete horizon of each batch, by its first offset.
    batches: SortedMap<i64, (i64, Option<i64>)>,
    clean: i64,
    now: i64,
}

impl Model {
    fn take(&mut self, step: Step) {
        let open = self.log.producers.open_transactions();
        match step {
            Step::Put { producer, transactional, records } => {
                let in_transaction = producer >= 0 && (transactional || open.contains_key(&producer));
                let mut builder = BatchBuilder::new(Codec::None);
                if producer >= 0 {
                    let sequence = self.sequences.entry(producer).or_default();
                    builder = builder.producer(producer, 0, *sequence);
                    *sequence += records.len() as i32;
                }
                if in_transaction {
                    builder = builder.transactional();
                }
                let base = self.log.end;
                for (number, (key, is_tombstone)) in records.iter().enumerate() {
                    let value = if *is_tombstone { None } else { bytes("x") };
                    builder.append(Timestamp(7), Some(Bytes::copy_from_slice(&[*key])), value, &[]);
                    let producer = in_transaction.then_some(producer);
                    let known = Known { key: *key, is_tombstone: *is_tombstone, batch: base, producer };
                    self.records.insert(base + number as i64, known);
                }
                self.log.append(&builder.build().expect("a small batch"));
                self.batches.insert(base, (self.log.end - 1, None));
            }
            Step::End { producer, commit } => {
                let Some(first) = open.get(&producer) else { return };
                for at in self.records.range(first.0..).map(|(at, _)| *at).collect::<Vec<_>>() {
                    let record = self.records.get_mut(&at).expect("just listed");
                    if record.producer == Some(producer) {
                        record.producer = None;
                        if !commit {
                            self.records.remove(&at);
                        }
                    }
                }
                self.log.end_transaction(producer, commit);
            }
            Step::Clean { to, later, keys } => {
                self.now += later;
                let stable = open.values().map(|first| first.0).min().unwrap_or(self.log.end);
                let ends = self.log.batches.iter().map(|batch| batch.last_offset().0 + 1);
                let to = ends.filter(|end| *end <= stable).take(to).last().unwrap_or(0).max(self.clean);
                if to > self.clean {
                    let last = self.log.batches.iter().take_while(|batch| batch.last_offset().0 < to).count() - 1;
                    self.clean = self.log.clean_with(self.clean, to, self.now, &[last].into(), keys);
                    self.cleaned();
                    assert_eq!(
                        self.log.batches.iter().rfind(|it| it.last_offset().0 < to).map(|it| it.last_offset().0 + 1),
                        Some(to)
                    );
                }
            }
        }
    }

    fn cleaned(&mut self) {
        let mut last: SortedMap<u8, i64> = SortedMap::new();
        for (at, record) in self.records.range(..self.clean) {
            last.insert(record.key, *at);
        }
        let clean = self.clean;
        let now = self.now;
        let batches = &mut self.batches;
        self.records.retain(|at, record| {
            let expired = batches[&record.batch].1.is_some_and(|horizon| horizon <= now);
            *at >= clean || last[&record.key] == *at && !(record.is_tombstone && expired)
        });
        for record in self.records.values().filter(|record| record.is_tombstone) {
            let (end, horizon) = batches.get_mut(&record.batch).expect("a known batch");
            if *end < clean {
                horizon.get_or_insert(now + HOUR);
            }
        }
    }

    /// What a consumer gets that skips the records of aborted transactions.
    fn committed(&self) -> Vec<i64> {
        let mut seen = Vec::new();
        let mut skipped = SortedSet::new();
        let mut aborted: Vec<_> = self.log.aborted.iter().copied().collect();
        aborted.stable_sort_by_key(|aborted| std::cmp::Reverse(aborted.first));
        for batch in &self.log.batches {
            let AnyBatch::Now(batch) = batch else { continue };
            while aborted.last().is_some_and(|next| next.first <= batch.header.last_offset()) {
                skipped.insert(aborted.pop().expect("there is one").producer);
            }
            if batch.header.is_control() {
                skipped.remove(&batch.header.producer_id);
            } else if !batch.header.is_transactional() || !skipped.contains(&batch.header.producer_id) {
                seen.extend(batch.records().unwrap().map(|record| record.unwrap().offset.0));
            }
        }
        seen
    }

    fn check(&self) {
        let owed: Vec<i64> = self.records.keys().copied().collect();
        assert_eq!(self.committed(), owed, "clean below {}", self.clean);
        // Another replica learns from the cleaned log what each producer has written, and what is open.
        let mut rebuild = Rebuild::new(None, Offset(self.log.end));
        for batch in &self.log.batches {
            let AnyBatch::Now(batch) = batch else { continue };
            assert!(rebuild.take(&BatchSpan::of(&batch.header).with_marker(&batch.bytes)), "{:?}", batch.header);
        }
        let described = |states: &ProducerStates| {
            let last = states.iter().map(|(id, state)| (id, (state.epoch, state.last_sequence())));
            (last.collect::<SortedMap<_, _>>(), states.open_transactions())
        };
        assert_eq!(described(&rebuild.finish()), described(&self.log.producers));
    }
}

proptest! {
    #[test]
    fn a_cleaned_log_has_what_readers_are_owed(steps in steps()) {
        let mut model = Model::default();
        for step in steps {
            model.take(step);
            model.check();
        }
    }
}
