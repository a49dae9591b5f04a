//! The promises of a log, with one test for each.

mod segments;

use std::io::ErrorKind;

use crate::support::disk::MemDisk;
use crate::support::driver::{DIR, Driver};
use crate::support::{NOW, Random, batch, batch_at};
use log::{Expiry, Retention};
use protocol::{Chunks, LeaderEpoch, Offset, Timestamp};
use storage::{AppendError, LogConfig, LogError, LogEvent, Newest, OpenHow, Reading};

const EPOCH: LeaderEpoch = LeaderEpoch(1);
const ALL: Offset = Offset(i64::MAX);

struct Bench {
    random: Random,
    driver: Driver,
}

impl Bench {
    /// A log on a new disk, whose replica leads in epoch 1.
    fn new(config: LogConfig) -> Self {
        let mut random = Random::new(1);
        let driver = Driver::open(&MemDisk::default(), &mut random, &config, OpenHow::UNKNOWN);
        let mut bench = Self { random, driver };
        let ticket = bench.driver.log.assign_epoch(EPOCH);
        let stored = bench.driver.wait(&mut bench.random, ticket);
        assert!(matches!(stored, LogEvent::EpochStored { epoch: EPOCH, start: Offset(0), .. }), "{stored:?}");
        bench
    }

    /// Appends a batch of `records` records of 100 bytes.
    fn submit(&mut self, records: usize) -> storage::Ticket {
        let seed = self.random.next();
        let assigned = self.driver.log.append_as_leader(EPOCH, vec![batch(0, -1, records, 100, seed)], NOW);
        assigned.expect("the log takes appends").ticket.expect("a batch was given")
    }

    fn append(&mut self, records: usize) -> LogEvent {
        let ticket = self.submit(records);
        self.driver.wait(&mut self.random, ticket)
    }

    fn file(&self, name: &str) -> Vec<u8> {
        self.driver
            .disk
            .get(&format!("{DIR}/{name}"))
            .unwrap_or_else(|| panic!("{name}: {:?}", self.driver.disk.names()))
    }

    fn reopen(&mut self, config: &LogConfig, how: OpenHow) {
        self.driver = Driver::open(&self.driver.disk.clone(), &mut self.random, config, how);
    }
}

fn small_segments() -> LogConfig {
    LogConfig { segment_bytes: 1000, index_interval_bytes: 200, ..LogConfig::default() }
}

#[test]
fn requests_during_a_flush_share_the_next_one() {
    let mut bench = Bench::new(LogConfig::default());
    bench.submit(1);
    let first = bench.driver.log.flush();
    bench.submit(1);
    let others = [bench.driver.log.flush(), bench.driver.log.flush(), bench.driver.log.flush()];
    bench.driver.settle(&mut bench.random);
    let flushed: Vec<_> = (bench.driver.take_events().into_iter())
        .filter_map(|event| if let LogEvent::Flushed { tickets, end } = event { Some((tickets, end.0)) } else { None })
        .collect();
    assert_eq!(flushed, [(vec![first], 1), (others.to_vec(), 2)]);
}

#[test]
fn a_log_can_be_closed_during_a_flush() {
    let mut bench = Bench::new(LogConfig::default());
    bench.submit(1);
    let flush = bench.driver.log.flush();
    assert!(bench.driver.disk.step(&mut bench.random), "the flush is under way");
    let close = bench.driver.log.close();
    let closed = bench.driver.wait(&mut bench.random, close);
    assert!(matches!(closed, LogEvent::Closed { .. }), "{closed:?}");
    bench.driver.wait(&mut bench.random, flush);
    let clean = OpenHow { clean: true, recovery_point: Offset(1), ..OpenHow::UNKNOWN };
    bench.reopen(&LogConfig::default(), clean);
    assert_eq!(bench.driver.recovery.indexes_rebuilt, Vec::new(), "closing left good indexes");
}

#[test]
fn a_failed_sync_breaks_the_log() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(1);
    bench.driver.disk.fail_sync(0);
    let flush = bench.driver.log.flush();
    let event = bench.driver.wait(&mut bench.random, flush);
    let LogEvent::Failed { error: LogError::Disk(error), .. } = event else { panic!("{event:?}") };
    assert_eq!(error.to_string(), "failed to sync t-0/00000000000000000000.log: input/output error");
    assert!(matches!(bench.driver.take_events()[..], [LogEvent::Broken { .. }]));
    assert_eq!(bench.driver.log.recovery_point(), Offset(0));
    assert!(bench.driver.log.append_as_leader(EPOCH, vec![batch(0, 0, 1, 1, 1)], NOW).is_err());
    assert!(bench.driver.log.read(Offset(0), ALL, 100, true).is_err());
    let again = bench.driver.log.flush();
    assert!(matches!(bench.driver.wait(&mut bench.random, again), LogEvent::Failed { .. }));
}

#[test]
fn the_newest_batches_are_read_from_memory() {
    let mut bench = Bench::new(LogConfig::default());
    let sent = batch(0, 0, 1, 100, 9);
    let ticket = bench.driver.log.append_as_leader(EPOCH, vec![sent.clone()], NOW).unwrap().ticket.unwrap();
    bench.driver.wait(&mut bench.random, ticket);
    let before = bench.driver.disk.ops();
    let Ok(Reading::Ready(data)) = bench.driver.log.read(Offset(0), ALL, 1 << 20, true) else {
        panic!("not in memory")
    };
    assert_eq!(bench.driver.disk.ops(), before);
    let last = |chunks: &Chunks| chunks.iter().last().map(|piece| piece.as_ptr_range().end);
    assert_eq!(last(&data.records), last(&sent.bytes), "records are shared, not copied");
}

#[test]
fn with_flush_messages_1_appends_complete_durably() {
    let mut bench = Bench::new(LogConfig { flush_messages: Some(1), ..LogConfig::default() });
    let ticket = bench.submit(2);
    while !bench.driver.events.iter().any(|event| matches!(event, LogEvent::Appended { .. })) {
        assert!(bench.driver.deliver() || bench.driver.disk.step(&mut bench.random));
    }
    assert!(matches!(bench.driver.wait(&mut bench.random, ticket), LogEvent::Appended { end: Offset(2), .. }));
    bench.driver.disk.lose_power(&mut bench.random);
    bench.reopen(&LogConfig::default(), OpenHow::UNKNOWN);
    assert_eq!(bench.driver.log.log_end_offset(), Offset(2));
}

#[test]
fn stored_epochs_are_durable_until_they_are_cut() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(3);
    let ticket = bench.driver.log.assign_epoch(LeaderEpoch(4));
    bench.driver.wait(&mut bench.random, ticket);
    bench.driver.disk.lose_power(&mut bench.random);
    assert_eq!(bench.file("leader-epoch-checkpoint"), b"0\n2\n1 0\n4 3\n");
}

#[test]
fn truncation_removes_epochs_without_records() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(3);
    bench.driver.log.assign_epoch(LeaderEpoch(4));
    let ticket = bench.driver.log.truncate(Offset(3));
    let event = bench.driver.wait(&mut bench.random, ticket);
    assert!(matches!(event, LogEvent::Truncated { from: Offset(3), end: Offset(3), .. }), "{event:?}");
    assert_eq!(bench.driver.log.epochs().latest_epoch(), EPOCH, "KAFKA-10706");
    assert_eq!(bench.file("leader-epoch-checkpoint"), b"0\n1\n1 0\n");
}

#[test]
fn a_cut_removes_whole_batches() {
    let mut bench = Bench::new(small_segments());
    for _ in 0..6 {
        bench.append(3);
    }
    assert_eq!(bench.driver.log.segment_bases().count(), 3);
    let ticket = bench.driver.log.truncate(Offset(4));
    let event = bench.driver.wait(&mut bench.random, ticket);
    assert!(matches!(event, LogEvent::Truncated { from: Offset(18), end: Offset(3), .. }), "{event:?}");
    assert_eq!(bench.driver.log.segment_bases().collect::<Vec<_>>(), [Offset(0)]);
    assert!(bench.driver.disk.names().iter().all(|name| !name.contains("0006.") && !name.ends_with(".deleted")));
    bench.append(1);
    assert_eq!(bench.driver.log.log_end_offset(), Offset(4));
}

#[test]
fn what_a_reader_holds_stays_what_it_was() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(3);
    let held = bench.driver.read(&mut bench.random, Offset(0), ALL, 1 << 20, true).unwrap();
    let before = held.records.to_vec();
    bench.driver.log.truncate(Offset(0));
    bench.driver.settle(&mut bench.random);
    bench.driver.log.assign_epoch(LeaderEpoch(2));
    let other = bench.driver.log.append_as_leader(LeaderEpoch(2), vec![batch(0, 0, 3, 100, 77)], NOW);
    bench.driver.wait(&mut bench.random, other.unwrap().ticket.unwrap());
    assert_eq!(held.records.to_vec(), before);
    assert_ne!(bench.driver.read_all(&mut bench.random, Offset(0), 1 << 20), before);
}

#[test]
fn a_cut_ends_only_the_reads_above_it() {
    let mut bench = Bench::new(LogConfig { tail_bytes: 0, ..LogConfig::default() });
    for _ in 0..4 {
        bench.append(1);
    }
    let mut pending = |from: i64, upper: i64| match bench.driver.log.read(Offset(from), Offset(upper), 1 << 20, true) {
        Ok(Reading::Pending(ticket)) => ticket,
        other => panic!("{other:?}"),
    };
    let below = pending(0, 2);
    let above = pending(0, 4);
    bench.driver.log.truncate(Offset(2));
    let event = bench.driver.wait(&mut bench.random, above);
    assert!(matches!(event, LogEvent::Failed { error: LogError::Truncated, .. }), "{event:?}");
    let index = bench.driver.events.iter().position(|event| matches!(event, LogEvent::Read { .. })).expect("one read");
    let LogEvent::Read { ticket, data } = &bench.driver.events[index] else { unreachable!() };
    assert_eq!((*ticket, data.end), (below, Offset(2)));
}

#[test]
fn a_finished_segments_index_is_kafkas() {
    let mut bench = Bench::new(small_segments());
    for _ in 0..12 {
        bench.append(1);
    }
    // Each batch has 61 + 108 bytes, so that every third one gets an entry, after more than 200 bytes.
    let bytes = bench.file("00000000000000000000.index");
    let entries: Vec<(u8, u16)> =
        bytes.chunks(8).map(|entry| (entry[3], u16::from_be_bytes([entry[6], entry[7]]))).collect();
    let size = (bench.file("00000000000000000000.log").len() / 5) as u16;
    assert_eq!(entries, [(2, 2 * size), (4, 4 * size)]);
}

#[test]
fn preallocated_zeros_of_an_index_are_not_read() {
    let mut bench = Bench::new(small_segments());
    for _ in 0..12 {
        bench.append(1);
    }
    let mut index = bench.file("00000000000000000000.index");
    index.resize(10 << 20, 0);
    bench.driver.disk.put(&format!("{DIR}/00000000000000000000.index"), &index);
    let before = bench.driver.disk.ops();
    let how = OpenHow { clean: true, recovery_point: Offset(12), ..OpenHow::UNKNOWN };
    bench.reopen(&small_segments(), how);
    assert!(bench.driver.disk.ops() - before < 40, "{} operations", bench.driver.disk.ops() - before);
    assert!(!bench.driver.recovery.indexes_rebuilt.contains(&Offset(0)), "{:?}", bench.driver.recovery);
    assert_eq!(bench.driver.log.log_end_offset(), Offset(12));
}

#[test]
fn wrong_index_entries_do_not_mislead_readers() {
    let config = LogConfig { index_interval_bytes: 100, tail_bytes: 0, ..LogConfig::default() };
    let mut bench = Bench::new(LogConfig { segment_bytes: 4000, ..config.clone() });
    for _ in 0..40 {
        bench.append(1);
    }
    let name = format!("{DIR}/00000000000000000000.index");
    let good = bench.driver.disk.get(&name).expect("the first segment is finished");
    let size = bench.file("00000000000000000000.log").len() / 23;
    let how = OpenHow { clean: true, recovery_point: Offset(40), ..OpenHow::UNKNOWN };
    // The third entry points into a batch, or two batches too far.
    for shift in [30, 2 * size as u32 - 1, size as u32] {
        let mut bad = good.clone();
        let position = u32::from_be_bytes(bad[20..24].try_into().unwrap()) + shift;
        bad[20..24].copy_from_slice(&position.to_be_bytes());
        bench.driver.disk.put(&name, &bad);
        bench.reopen(&config, how);
        for offset in 0..20 {
            let data = bench.driver.read(&mut bench.random, Offset(offset), ALL, 1, true).unwrap();
            assert_eq!(data.start, Offset(offset), "entry shifted by {shift}");
        }
    }
}

#[test]
fn followers_refuse_batches_that_cannot_follow() {
    let mut bench = Bench::new(LogConfig::default());
    let log = &mut bench.driver.log;
    let good = batch(0, 1, 2, 50, 1).bytes;
    let mut records = good.clone();
    records.append(batch(2, 3, 1, 50, 2).bytes);
    let mut torn = batch(3, 3, 1, 50, 3).bytes;
    records.append(torn.split_to(70));
    let late = log.append_as_follower(records.clone(), LeaderEpoch(2), NOW).expect("the first batch is of epoch 1");
    assert_eq!(
        (late.base, late.end),
        (Offset(0), Offset(2)),
        "KAFKA-18723: epoch 3 was not there when this was asked for"
    );
    let rest = log.append_as_follower(records.slice(good.len(), records.len()), LeaderEpoch(3), NOW).unwrap();
    assert_eq!((rest.base, rest.end), (Offset(2), Offset(3)), "the torn batch is left away");

    let error = log.append_as_follower(good, LeaderEpoch(3), NOW).unwrap_err();
    assert_eq!(error.to_string(), "batch 0: offsets 0 to 1 where 3 or more is due");
    let mut flipped = batch(3, 3, 1, 50, 4).bytes.to_vec();
    flipped[100] ^= 1;
    let error = log.append_as_follower(Chunks::from(flipped), LeaderEpoch(3), NOW).unwrap_err();
    assert!(error.to_string().starts_with("batch 0: crc is 0x"), "{error}");
    assert_eq!(log.next_offset(), Offset(3));
    bench.driver.settle(&mut bench.random);
    assert_eq!(bench.driver.log.epochs().print(), "0\n2\n1 0\n3 2\n");
}

#[test]
fn leaders_append_only_in_the_assigned_epoch() {
    let mut bench = Bench::new(LogConfig::default());
    let error = bench.driver.log.append_as_leader(LeaderEpoch(2), vec![batch(0, 0, 1, 1, 1)], NOW).unwrap_err();
    assert!(matches!(error, AppendError::Epoch { epoch: LeaderEpoch(2), latest: EPOCH }), "{error}");
}

#[test]
fn a_log_survives_a_full_disk() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(1);
    let whole = bench.file("00000000000000000000.log");
    bench.driver.disk.set_space(Some(50));
    let first = bench.submit(1);
    let second = bench.submit(1);
    for ticket in [first, second] {
        let event = bench.driver.wait(&mut bench.random, ticket);
        let LogEvent::Failed { error: LogError::Disk(error), .. } = event else { panic!("{event:?}") };
        assert_eq!((error.source.kind(), error.at), (ErrorKind::StorageFull, Some(whole.len() as u64)));
    }
    assert_eq!(bench.file("00000000000000000000.log"), whole);
    assert_eq!(bench.driver.read_all(&mut bench.random, Offset(0), 1 << 20), whole);
    bench.driver.disk.set_space(None);
    assert!(matches!(bench.append(1), LogEvent::Appended { base: Offset(1), end: Offset(2), .. }));
}

#[test]
fn a_log_below_its_start_is_emptied() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(3);
    bench.driver.settle(&mut bench.random);
    let how = OpenHow { log_start: Offset(9), ..OpenHow::UNKNOWN };
    bench.reopen(&LogConfig::default(), how);
    assert!(bench.driver.recovery.emptied);
    assert_eq!((bench.driver.log.log_start_offset(), bench.driver.log.log_end_offset()), (Offset(9), Offset(9)));
    assert!(bench.driver.disk.names().contains(&format!("{DIR}/00000000000000000009.log")));
}

#[test]
fn raising_the_start_hides_older_records() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(5);
    bench.driver.log.raise_log_start(Offset(3));
    bench.driver.log.raise_log_start(Offset(2));
    let below = bench.driver.log.read(Offset(2), ALL, 100, true);
    assert!(
        matches!(below, Err(LogError::OutOfRange { asked: Offset(2), start: Offset(3), end: Offset(5) })),
        "{below:?}"
    );
    bench.driver.settle(&mut bench.random);
    assert_eq!(bench.file("leader-epoch-checkpoint"), b"0\n1\n1 3\n");
}

#[test]
fn clean_starts_keep_the_epochs_after_a_raised_start() {
    let mut bench = Bench::new(small_segments());
    bench.append(8);
    bench.driver.log.raise_log_start(Offset(3));
    bench.driver.log.assign_epoch(LeaderEpoch(2));
    for seed in 0..5 {
        let records = vec![batch(0, -1, 1, 100, seed)];
        bench.driver.log.append_as_leader(LeaderEpoch(2), records, NOW).expect("it leads in epoch 2");
    }
    let ticket = bench.driver.log.close();
    bench.driver.wait(&mut bench.random, ticket);
    let before = bench.file("leader-epoch-checkpoint");
    let how = OpenHow { clean: true, recovery_point: Offset(13), log_start: Offset(3), ..OpenHow::UNKNOWN };
    bench.reopen(&small_segments(), how);
    assert_eq!(bench.driver.log.epochs().print().into_bytes(), before, "batches below the start say nothing of it");
}

#[test]
fn batches_of_impossible_epochs_are_cut() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(3);
    bench.append(1);
    bench.driver.settle(&mut bench.random);
    bench.reopen(&LogConfig::default(), OpenHow { epoch_max: EPOCH, ..OpenHow::UNKNOWN });
    assert_eq!(bench.driver.log.log_end_offset(), Offset(4));
    bench.reopen(&LogConfig::default(), OpenHow { epoch_max: LeaderEpoch(0), ..OpenHow::UNKNOWN });
    assert_eq!(bench.driver.log.log_end_offset(), Offset(0));
}

#[test]
fn unclean_starts_check_only_above_the_recovery_point() {
    let syncs = |batches: usize| {
        let mut bench = Bench::new(small_segments());
        for _ in 0..batches {
            bench.append(1);
        }
        let ticket = bench.driver.log.flush();
        bench.driver.wait(&mut bench.random, ticket);
        bench.driver.settle(&mut bench.random);
        let recovery_point = bench.driver.log.recovery_point();
        bench.driver.disk.kill(&mut bench.random);
        let before = bench.driver.disk.syncs();
        bench.reopen(&small_segments(), OpenHow { clean: false, recovery_point, ..OpenHow::UNKNOWN });
        assert_eq!(bench.driver.log.log_end_offset(), Offset(batches as i64));
        bench.driver.disk.syncs() - before
    };
    let few = syncs(20);
    let many = syncs(200);
    assert!(many <= few + 1, "{few} syncs for 20 batches, {many} for 200");
}
