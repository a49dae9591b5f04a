//! Logs without the offsets that compaction removed: at the end of a segment, between two, and before a batch. Gaps
//! that come from lost batches are distinguished from them, and what is cut is kept.

use crate::cleaning::first_cleaned;
use crate::support::disk::{Failure, MemDisk};
use crate::support::driver::{DIR, Driver};
use crate::support::{NOW, Random, batch};
use protocol::{LeaderEpoch, Offset};
use storage::{Cleaner, LogConfig, LogError, LogEvent, OpenHow};

const ALL: Offset = Offset(i64::MAX);
const FAR: i64 = 3 << 31;
const CLEAN: OpenHow = OpenHow { clean: true, recovery_point: Offset(32), ..OpenHow::UNKNOWN };

fn name(base: i64) -> String {
    format!("{DIR}/{base:020}.log")
}

fn bytes(base: i64, records: usize) -> Vec<u8> {
    batch(base, 0, records, 20, base.unsigned_abs()).bytes.to_vec()
}

/// Segments 0 (offsets 0 to 3 and 6 to 7), 10 (empty), 20 (24 to 25) and 30 (30 to 31).
fn compacted() -> MemDisk {
    let disk = MemDisk::default();
    disk.put(&name(0), &[bytes(0, 4), bytes(6, 2)].concat());
    disk.put(&name(10), &[]);
    disk.put(&name(20), &bytes(24, 2));
    disk.put(&name(30), &bytes(30, 2));
    disk
}

fn config() -> LogConfig {
    LogConfig { compacted: true, tail_bytes: 0, ..LogConfig::default() }
}

/// The base offset of the batch that a read from each offset returns, or the end of the log if it returns none.
fn found(driver: &mut Driver, random: &mut Random) -> Vec<i64> {
    let end = driver.log.log_end_offset().0;
    let mut at = |offset| driver.read(random, Offset(offset), ALL, 1, true).expect("a read").start.0;
    (0..end).map(&mut at).collect()
}

#[test]
fn gaps_of_compaction_lose_no_records() {
    let killed = |cleaner| OpenHow { cleaner, ..OpenHow::UNKNOWN };
    let flushed = OpenHow { recovery_point: Offset(30), ..OpenHow::UNKNOWN };
    for how in [CLEAN, killed(Cleaner::Present), killed(Cleaner::Worked), flushed] {
        let mut random = Random::new(1);
        let mut driver = Driver::open(&compacted(), &mut random, &config(), how);
        assert_eq!((driver.recovery.cut, &driver.recovery.dropped), (None, &Vec::new()), "{how:?}");
        let starts = [[0; 4].as_slice(), &[6; 4], &[24; 18], &[30; 6]].concat();
        assert_eq!(found(&mut driver, &mut random), starts, "{how:?}");
        // The gap reaches up to the bound, so the read need not wait.
        let read = driver.read(&mut random, Offset(8), Offset(24), 100, true).expect("a read");
        assert_eq!((read.start, read.end, read.records.len()), (Offset(24), Offset(24), 0), "{how:?}");
    }
}

/// This project's cleaner leaves no gap between segments, so a segment must have lost its end. Readers would take the
/// batches behind the gap for all that there are.
#[test]
fn unexplained_gaps_end_the_log() {
    let mut random = Random::new(1);
    let disk = compacted();
    let driver = Driver::open(&disk, &mut random, &config(), OpenHow::UNKNOWN);
    assert_eq!(driver.log.log_end_offset(), Offset(8));
    assert_eq!(driver.recovery.dropped, [10, 20, 30].map(Offset));
    let kept = ["cut-00000000000000000030", "cut-00000000000000000020"];
    assert_eq!(driver.recovery.kept, kept, "the empty one is not worth it");
    assert_eq!(disk.get(&format!("{DIR}/{}", kept[0])), Some(bytes(30, 2)));
    let reported = driver.recovery.warnings().join("\n");
    assert!(reported.contains("segments 10, 20, 30") && reported.contains(kept[0]), "{reported}");
}

/// A crash cannot lose anything below the recovery point, so a user has removed a file. The rest is served with a
/// warning.
#[test]
fn missing_segments_are_reported() {
    let mut random = Random::new(1);
    let how = OpenHow { clean: true, ..OpenHow::UNKNOWN };
    let plain = LogConfig { compacted: false, ..config() };
    let mut driver = Driver::open(&compacted(), &mut random, &plain, how);
    assert_eq!(driver.recovery.missing, [(8, 10), (10, 20), (26, 30)].map(|(from, to)| (Offset(from), Offset(to))));
    assert_eq!(found(&mut driver, &mut random).len(), 32);
}

#[test]
fn torn_ends_are_kept_beside_the_log() {
    let mut random = Random::new(1);
    let disk = MemDisk::default();
    let whole = bytes(0, 4);
    let torn = bytes(4, 2)[..70].to_vec();
    for (number, kept) in ["cut-00000000000000000004", "cut-00000000000000000004.1"].into_iter().enumerate() {
        // A tail of zeros is not worth keeping.
        disk.put(&name(0), &[&whole[..], &torn, &[0; 500]].concat());
        let mut driver = Driver::open(&disk, &mut random, &LogConfig::default(), OpenHow::UNKNOWN);
        assert_eq!(driver.recovery.kept, [kept]);
        assert_eq!(disk.get(&format!("{DIR}/{kept}")), Some(torn.clone()));
        assert_eq!(disk.get(&name(0)), Some(whole.clone()));
        driver.log.trim(NOW);
        driver.settle(&mut random);
        assert!(!driver.events.iter().any(|event| matches!(event, LogEvent::Trimmed { .. })));
        if number == 1 {
            driver.log.append_as_follower(bytes(4, 2).into(), LeaderEpoch(0), NOW).expect("an open log");
            driver.settle(&mut random);
            driver.log.raise_log_start(Offset(5));
            driver.log.trim(NOW);
            let gone = driver.take_events().into_iter().find_map(|event| match event {
                LogEvent::Trimmed { files } => Some(files),
                _ => None,
            });
            let both = ["cut-00000000000000000004", "cut-00000000000000000004.1"].map(|name| format!("{DIR}/{name}"));
            assert_eq!(gone, Some(both.to_vec()));
        }
    }
}

/// Only zeros follow the batches, because of Kafka's `log.preallocate` or a power failure.
#[test]
fn zeros_are_cut_and_not_kept() {
    let disk = MemDisk::default();
    disk.put(&name(0), &[bytes(0, 4), vec![0; 3000]].concat());
    let driver = Driver::open(&disk, &mut Random::new(1), &LogConfig::default(), OpenHow::UNKNOWN);
    assert_eq!((driver.log.log_end_offset(), &driver.recovery.kept), (Offset(4), &Vec::new()));
    assert_eq!(disk.get(&name(0)), Some(bytes(0, 4)));
}

#[test]
fn followers_copy_and_cut_logs_with_gaps() {
    let mut random = Random::new(1);
    let disk = MemDisk::default();
    let mut driver = Driver::open(&disk, &mut random, &config(), OpenHow::UNKNOWN);
    for (base, before) in [(5, 0), (20, 7), (20 + FAR, 22), (40 + FAR, 22 + FAR)] {
        let copied = driver.log.append_as_follower(bytes(base, 2).into(), LeaderEpoch(0), NOW).expect("an open log");
        assert_eq!((copied.base, copied.end), (Offset(before), Offset(base + 2)));
        driver.settle(&mut random);
    }
    let segments = |driver: &Driver| driver.log.segment_bases().map(|base| base.0).collect::<Vec<_>>();
    assert_eq!(segments(&driver), [0, 20 + FAR], "a segment reaches 2^31 offsets far");
    assert_eq!(driver.read(&mut random, Offset(100), ALL, 1, true).expect("a read").start, Offset(20 + FAR));

    // The process was killed before any checkpoint. The gaps come from the leader.
    let mut driver = Driver::open(&disk, &mut random, &config(), OpenHow::UNKNOWN);
    assert_eq!((driver.log.log_end_offset(), driver.recovery.cut), (Offset(42 + FAR), None));
    for (to, bases) in [(30 + FAR, vec![0, 20 + FAR]), (1000, vec![0]), (10, vec![0])] {
        driver.log.truncate(Offset(to));
        driver.settle(&mut random);
        assert_eq!((driver.log.log_end_offset(), segments(&driver)), (Offset(to), bases));
    }
    driver.log.append_as_follower(bytes(10, 2).into(), LeaderEpoch(0), NOW).expect("an open log");
    driver.settle(&mut random);
    assert_eq!(driver.read_all(&mut random, Offset(0), 1000), [bytes(5, 2), bytes(10, 2)].concat());
}

/// A cleaning was killed between its last renames. The swap replaces the segments that it was made of, unless it is
/// damaged.
#[test]
fn damaged_swaps_do_not_replace_their_segments() {
    let how = OpenHow { cleaner: Cleaner::Present, ..OpenHow::UNKNOWN };
    for whole in [true, false] {
        let disk = compacted();
        let mut random = Random::new(1);
        let swap = [bytes(6, 2), bytes(24, 2)].concat();
        disk.put(&format!("{}.swap", name(0)), &swap[..swap.len() - usize::from(!whole)]);
        let mut driver = Driver::open(&disk, &mut random, &config(), how);
        let first = if whole { vec![6; 8] } else { vec![0; 4] };
        assert!(found(&mut driver, &mut random).starts_with(&first), "{whole}");
        assert_eq!(driver.log.log_end_offset(), Offset(32));
        assert_eq!(driver.recovery.kept.len(), usize::from(!whole));
        assert!(!disk.names().iter().any(|name| name.ends_with(".swap")));
    }
}

/// The segment was known to be whole and was damaged later. The batches before and after the damage are valid.
#[test]
fn damage_in_older_segments_does_not_end_the_log() {
    let mut random = Random::new(1);
    let disk = MemDisk::default();
    let mut rotten = bytes(2, 2);
    rotten[16] = 9;
    disk.put(&name(0), &[bytes(0, 2), rotten.clone()].concat());
    disk.put(&name(4), &bytes(4, 2));
    let how = OpenHow { clean: true, recovery_point: Offset(6), ..OpenHow::UNKNOWN };
    let mut driver = Driver::open(&disk, &mut random, &LogConfig { tail_bytes: 0, ..LogConfig::default() }, how);
    assert_eq!((driver.recovery.cut, &driver.recovery.dropped), (None, &Vec::new()));
    assert!(driver.read(&mut random, Offset(2), ALL, 1000, true).is_err(), "it is not given out");
    assert_eq!(driver.read(&mut random, Offset(0), ALL, 1000, true).expect("sound").end, Offset(2));
    assert_eq!(driver.read(&mut random, Offset(4), ALL, 1000, true).expect("sound").end, Offset(6));
    assert!(disk.get(&name(0)).is_some_and(|left| left.ends_with(&rotten)));
}

#[test]
fn a_read_within_a_gap_ends_at_its_bound() {
    let random = &mut Random::new(1);
    let mut driver = Driver::open(&compacted(), random, &LogConfig { tail_bytes: 1_000, ..config() }, CLEAN);
    let copied = [bytes(32, 1), bytes(40, 1)].concat();
    driver.log.append_as_follower(copied.into(), LeaderEpoch(0), NOW).expect("a copy may have gaps");
    driver.settle(random);
    // On the disk at the end of a segment, and in memory.
    for (from, upper) in [(8, 10), (34, 38)] {
        let read = driver.read(random, Offset(from), Offset(upper), 100, true).expect("a read");
        assert_eq!((read.end, read.records.len()), (Offset(upper), 0));
    }
}

/// What happens to a log between the beginning of a read and the completion of its first operation.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Meanwhile {
    Replaced,
    ReplacedAndTrimmed,
    Broken,
}

#[test]
fn a_read_that_finds_nothing_in_a_replaced_segment_begins_again() {
    use Meanwhile::{Broken, Replaced, ReplacedAndTrimmed};
    for (from, meanwhile) in [(8, Replaced), (3, Replaced), (8, ReplacedAndTrimmed), (8, Broken)] {
        let random = &mut Random::new(1);
        let disk = compacted();
        Driver::open(&disk, random, &config(), CLEAN);
        // The entry of the offset 3 points into its batch.
        let entries = [3, 30, 7, bytes(0, 4).len() as u32].map(u32::to_be_bytes);
        disk.put(&name(0).replace("log", "index"), &entries.concat());
        let mut driver = Driver::open(&disk, random, &config(), CLEAN);
        let cleaned = first_cleaned(&mut driver, random);
        driver.read(random, Offset(7), ALL, 1, true).expect("this opens the file");
        let reading = driver.log.read(Offset(from), ALL, 1, true).expect("an offset of the log");
        let (token, result) = driver.withhold(random);
        if meanwhile == Broken {
            disk.fail(&[(0..1, Failure::Error)]);
            driver.log.assign_epoch(LeaderEpoch(1));
            while driver.deliver() || disk.step(random) {}
        }
        let ticket = driver.log.replace(cleaned);
        if meanwhile == ReplacedAndTrimmed {
            driver.log.raise_log_start(Offset(30));
            driver.log.trim(NOW);
        }
        while driver.deliver() || disk.step(random) {}
        driver.log.on_completion(token, result);
        let read = driver.finish(random, reading);
        match meanwhile {
            Replaced => assert!(read.as_ref().is_ok_and(|read| read.end > Offset(from)), "{read:?}"),
            ReplacedAndTrimmed => assert!(matches!(read, Err(LogError::OutOfRange { .. })), "{read:?}"),
            Broken => assert!(matches!(read, Err(LogError::Disk(_))), "{read:?}"),
        }
        assert_eq!(matches!(driver.wait(random, ticket), LogEvent::Replaced { .. }), meanwhile != Broken);
    }
}
