//! A log opens on any damaged disk or says why it does not. Its reads then return whole batches or an error.

use crate::support::Random;
use crate::support::batch;
use crate::support::disk::{MemDisk, sent};
use crate::support::driver::{DIR, Driver};
use protocol::batch::{BatchBuilder, Codec};
use protocol::{LeaderEpoch, Offset};
use storage::{LogConfig, OpenHow};

use crate::support;

/// A closed log of a few segments.
fn log(disk: &MemDisk, random: &mut Random, config: &LogConfig) {
    let mut driver = Driver::open(disk, random, config, OpenHow::UNKNOWN);
    for epoch in 0..3 {
        driver.log.assign_epoch(LeaderEpoch(epoch));
        for _ in 0..8 {
            let base = driver.log.next_offset().0;
            let appended = batch(base, epoch, 1 + random.below(3) as usize, random.below(90) as usize, random.next());
            driver.log.append_as_leader(LeaderEpoch(epoch), vec![appended], support::NOW).expect("an open log");
            driver.settle(random);
        }
    }
    driver.log.close();
    driver.settle(random);
}

/// Changes bits in some files, or zeroes or cuts them.
fn corrupt(disk: &MemDisk, random: &mut Random) {
    for _ in 0..1 + random.below(4) {
        let names = disk.names();
        let name = random.pick(&names).clone();
        let mut bytes = disk.get(&name).expect("it was just listed");
        if bytes.is_empty() {
            continue;
        }
        let at = random.below(bytes.len() as u64) as usize;
        match random.below(4) {
            0 | 1 => bytes[at] ^= 1 << random.below(8),
            2 => {
                let end = (at + random.below(64) as usize).min(bytes.len());
                bytes[at..end].fill(0);
            }
            _ => bytes.truncate(at),
        }
        disk.put(&name, &bytes);
    }
}

/// A log was cut and began a new segment, and the process ended before the index of the former segment was written. The
/// last entry of this index pointed behind the segment's end, where no batch contradicts it, and the log did not open
/// any more.
#[test]
fn index_entries_behind_the_end_are_ignored() {
    let disk = MemDisk::default();
    let mut random = Random::new(1);
    let first = [batch(0, 0, 2, 10, 1), batch(2, 0, 2, 10, 2)].map(|batch| batch.bytes.to_vec()).concat();
    let mut index = [0, 0, 0, 3].to_vec();
    index.extend((first.len() as u32 + 40).to_be_bytes());
    disk.put(&format!("{DIR}/00000000000000000000.log"), &first);
    disk.put(&format!("{DIR}/00000000000000000000.index"), &index);
    disk.put(&format!("{DIR}/00000000000000000004.log"), &[]);
    for clean in [false, true] {
        let how = OpenHow { clean, recovery_point: Offset(4), ..OpenHow::UNKNOWN };
        let driver = Driver::open(&disk, &mut random, &LogConfig::default(), how);
        assert_eq!((driver.log.first_segment(), driver.log.log_end_offset()), (Offset(0), Offset(4)));
        disk.put(&format!("{DIR}/00000000000000000000.index"), &index);
    }
}

/// Batches are checked in steps, and then sent from their file.
#[test]
fn batches_are_sent_from_the_file_up_to_the_damage() {
    let disk = MemDisk::default();
    let mut random = Random::new(1);
    let mut batches = [0, 1, 2, 3].map(|base| batch(base, 0, 1, 200_000, base as u64).bytes.to_vec());
    batches[2][150_000] ^= 1;
    disk.put(&format!("{DIR}/00000000000000000000.log"), &batches.concat());
    disk.put(&format!("{DIR}/00000000000000000004.log"), &[]);
    let how = OpenHow { clean: true, recovery_point: Offset(4), ..OpenHow::UNKNOWN };
    let mut driver = Driver::open(&disk, &mut random, &LogConfig::default(), how);
    let mut read = |from, bytes| {
        let reading = driver.log.read_to_send(Offset(from), Offset(4), bytes, true).expect("an offset of the log");
        driver.finish(&mut random, reading)
    };
    for (from, bytes, end) in [(1, 1 << 20, 2), (0, 1, 1), (0, 1 << 20, 2), (3, 1 << 20, 4), (0, 1 << 20, 2)] {
        let data = read(from, bytes).expect("sound batches");
        assert_eq!((data.start, data.end), (Offset(from), Offset(end)));
        assert!(data.records.clone().into_runs().0.map(|piece| piece.len()).sum::<usize>() < 100, "in memory");
        assert!(sent(data.records) == batches[from as usize..end as usize].concat());
    }
    assert!(matches!(read(2, 1 << 20), Err(storage::LogError::Disk(error)) if error.is_damage()));
}

/// A log of four batches with two records each, one of them with another base offset, opened after a crash.
fn with_base_offset(corrupted: usize, change: impl Fn(i64) -> i64, high_watermark: i64) -> Driver {
    let disk = MemDisk::default();
    let mut random = Random::new(1);
    let mut bytes = [0, 2, 4, 6].map(|base| batch(base, 0, 2, 10, base as u64).bytes.to_vec());
    let base = change(2 * corrupted as i64).to_be_bytes();
    bytes[corrupted][..8].copy_from_slice(&base);
    disk.put(&format!("{DIR}/00000000000000000000.log"), &bytes[..2].concat());
    disk.put(&format!("{DIR}/00000000000000000004.log"), &bytes[2..].concat());
    let how = OpenHow { high_watermark: Offset(high_watermark), ..OpenHow::UNKNOWN };
    let mut driver = Driver::open(&disk, &mut random, &LogConfig::default(), how);
    let mut whole = [0, 2, 4, 6].map(|base| batch(base, 0, 2, 10, base as u64).bytes.to_vec()).concat();
    if driver.log.log_end_offset() <= Offset(8) {
        whole.truncate(driver.log.size() as usize);
        assert_eq!(driver.read_all(&mut random, Offset(0), 1 << 20), whole, "batch {corrupted}");
    }
    driver
}

/// With such a batch in its metadata log, a voter reported 16,777,217 as the end of its log and cut it to the end of
/// its leader's log (`scenarios/swarm.toml`, seed 1747).
#[test]
fn damaged_base_offsets_are_restored_between_neighbours() {
    for change in [|base| base + (1 << 24), |base: i64| (base - 1).max(0), |base| base ^ 8, |base| base | 1 << 40] {
        for corrupted in 0..3 {
            let driver = with_base_offset(corrupted, change, 0);
            let rotten = change(2 * corrupted as i64) != 2 * corrupted as i64;
            assert_eq!(driver.log.log_end_offset(), Offset(8), "batch {corrupted}");
            let restored = if rotten { vec![Offset(2 * corrupted as i64)] } else { Vec::new() };
            assert_eq!((&driver.recovery.restored, driver.recovery.cut), (&restored, None), "batch {corrupted}");
        }
    }
}

/// No batch follows that could tell the offset. A gap belongs to the log only if it was committed.
#[test]
fn gaps_before_the_last_batch_must_be_committed() {
    let leaps = |high_watermark| with_base_offset(3, |base| base + 100, high_watermark).log.log_end_offset();
    assert_eq!((leaps(0), leaps(6), leaps(107)), (Offset(6), Offset(6), Offset(6)));
    assert_eq!(leaps(108), Offset(108), "a follower copied it from a compacted log");
}

/// A log of batches with one record each, whose first segment is changed after a clean stop. An empty segment follows
/// at `next`.
fn changed_after_a_stop(bases: &[i64], next: Option<i64>, change: impl FnOnce(&mut [Vec<u8>])) -> Driver {
    let disk = MemDisk::default();
    let random = &mut Random::new(1);
    let name = |base: i64| format!("{DIR}/{base:020}.log");
    let mut batches: Vec<_> =
        bases.iter().map(|base| batch(*base, 0, 1, 10, base.unsigned_abs()).bytes.to_vec()).collect();
    disk.put(&name(0), &batches.concat());
    if let Some(next) = next {
        disk.put(&name(next), &[]);
    }
    let config = LogConfig { compacted: true, index_interval_bytes: 0, tail_bytes: 0, ..LogConfig::default() };
    let mut driver = Driver::open(&disk, random, &config, OpenHow::UNKNOWN);
    let how = OpenHow { clean: true, recovery_point: driver.log.log_end_offset(), ..OpenHow::UNKNOWN };
    driver.log.close();
    driver.settle(random);
    change(&mut batches);
    disk.put(&name(0), &batches.concat());
    Driver::open(&disk, random, &config, how)
}

/// A follower would cut such a log to the end of its leader's, and be in sync without the records before that.
#[test]
fn a_log_does_not_grow_while_its_broker_is_stopped() {
    let end = |bases: &[i64], byte: usize, bit: u8| {
        changed_after_a_stop(bases, None, |batches| batches[2][byte] ^= bit).log.log_end_offset()
    };
    assert_eq!(end(&[0, 1, 2], 7, 64), Offset(3), "the base offset is restored");
    assert_eq!(end(&[0, 1, 2], 26, 64), Offset(2), "the CRC covers the last offset's delta");
    assert_eq!(end(&[0, 1, 66], 7, 0), Offset(67), "a gap of compaction");
}

/// A coordinator would serve with what it has read before the gap.
#[test]
fn a_damaged_base_offset_is_not_read_as_a_gap() {
    for wrong in [2_i64 + (1 << 52), 6] {
        let random = &mut Random::new(1);
        let mut driver = changed_after_a_stop(&[0, 1, 2, 3, 4, 5, 6, 7], Some(8), |batches| {
            batches[2][..8].copy_from_slice(&wrong.to_be_bytes());
        });
        let mut read = |from| driver.read(random, Offset(from), Offset(8), 1 << 20, true);
        assert_eq!(read(0).expect("sound batches").end, Offset(2), "{wrong}");
        assert!(matches!(read(2), Err(storage::LogError::Disk(error)) if error.is_damage()), "{wrong}");
    }
}

#[test]
fn a_damaged_length_neither_cuts_nor_ages_a_finished_segment() {
    let disk = MemDisk::default();
    let random = &mut Random::new(1);
    let mut batches = [0, 1, 2].map(|base| batch(base, 0, 1, 10, base as u64).bytes.to_vec());
    batches[1][9] ^= 4;
    let timestamp = protocol::Timestamp(1 << 60);
    disk.put(&format!("{DIR}/{:020}.log", 0), &batches.concat());
    disk.put(&format!("{DIR}/{:020}.timeindex", 0), &[&timestamp.0.to_be_bytes()[..], &[0, 0, 0, 2]].concat());
    disk.put(&format!("{DIR}/{:020}.log", 3), &[]);
    let how = OpenHow { recovery_point: Offset(3), ..OpenHow::UNKNOWN };
    let mut driver = Driver::open(&disk, random, &LogConfig::default(), how);
    assert_eq!(driver.recovery.cut, None);
    assert!(driver.read(random, Offset(1), Offset(3), 1 << 20, true).is_err(), "it is no gap");
    assert_eq!(driver.log.expired(Offset(3), timestamp), None);
}

/// No coordinator knows such a transaction, so it would hold the last stable offset forever.
#[test]
fn a_damaged_batch_opens_no_transaction() {
    const ATTRIBUTES: usize = 22;
    const TRANSACTIONAL: u8 = 0x10;
    const PRODUCER_ID: usize = 50;
    let batch_of = |base: i64, producer: i64, is_transactional: bool| {
        let mut builder = BatchBuilder::new(Codec::None).at(Offset(base), LeaderEpoch(0)).producer(producer, 0, 0);
        if is_transactional {
            builder = builder.transactional();
        }
        // The batch is larger than one read.
        builder.append(support::NOW, None, Some(vec![7; 300_000].into()), &[]);
        builder.build().expect("a batch").bytes.to_vec()
    };
    let mut batches = [batch_of(0, 1, true), batch_of(1, 1, true), batch_of(2, 2, false), batch_of(3, 1, true)];
    batches[1][PRODUCER_ID] ^= 64;
    batches[2][ATTRIBUTES] ^= TRANSACTIONAL;

    let disk = MemDisk::default();
    let random = &mut Random::new(1);
    disk.put(&format!("{DIR}/{:020}.log", 0), &batches.concat());
    disk.put(&format!("{DIR}/{:020}.log", 4), &[]);
    let how = OpenHow { clean: true, recovery_point: Offset(4), ..OpenHow::UNKNOWN };
    let mut driver = Driver::open(&disk, random, &LogConfig::default(), how);
    assert_eq!(driver.log.log_end_offset(), Offset(4));
    assert_eq!(support::transactions::reported_by(&driver.log).open, [(1, 0)].into(), "after a start");

    driver.log.truncate(Offset(3));
    driver.settle(random);
    assert_eq!(driver.log.log_end_offset(), Offset(3));
    assert_eq!(support::transactions::reported_by(&driver.log).open, [(1, 0)].into(), "after a truncation");
}

#[test]
fn damaged_disks_never_cause_a_panic() {
    let mut opened = 0;
    let mut refused = 0;
    let mut unreadable = 0;
    for seed in 0..1_500 {
        let mut random = Random::new(seed);
        let config = LogConfig {
            segment_bytes: *random.pick(&[400, 900]),
            index_interval_bytes: *random.pick(&[0, 100]),
            segment_index_bytes: 4096,
            flush_messages: None,
            tail_bytes: 0,
            ..LogConfig::default()
        };
        let disk = MemDisk::default();
        log(&disk, &mut random, &config);
        corrupt(&disk, &mut random);
        let how = OpenHow {
            clean: random.chance(2),
            recovery_point: Offset(*random.pick(&[0, 10, 30, 1_000])),
            log_start: Offset(*random.pick(&[0, 0, 7, 1_000])),
            high_watermark: Offset(*random.pick(&[0, 10, 30])),
            ..OpenHow::UNKNOWN
        };
        let mut driver = match Driver::try_open(&disk, &mut random, &config, how) {
            Ok(driver) => driver,
            Err(error) => {
                assert!(error.to_string().contains(DIR), "{error}");
                refused += 1;
                continue;
            }
        };
        opened += 1;
        let mut at = driver.log.log_start_offset();
        while at < driver.log.log_end_offset() {
            match driver.read(&mut random, at, Offset(i64::MAX), 300, true) {
                Ok(data) if data.end > at => at = data.end,
                Ok(_) => break,
                Err(_) => {
                    unreadable += 1;
                    break;
                }
            }
        }
        if random.chance(2) {
            let to = driver.log.log_end_offset().0 - random.below(20) as i64;
            driver.log.truncate(Offset(to.max(0)));
            driver.settle(&mut random);
        }
        if driver.log.available().is_ok() {
            let base = driver.log.next_offset().0;
            let epoch = LeaderEpoch(9);
            driver.log.assign_epoch(epoch);
            driver.log.append_as_leader(epoch, vec![batch(base, 9, 1, 20, seed)], support::NOW).expect("an open log");
            driver.settle(&mut random);
        }
    }
    assert!(opened > 1_400 && unreadable > 50, "{opened} opened, {refused} refused, {unreadable} unreadable");
}

const EPOCHS: [i32; 9] = [2, 2, 2, 2, 4, 4, 4, 6, 6];
const EPOCH_FILE: &str = "0\n3\n2 0\n4 4\n6 7\n";

/// A log of three segments with one batch for each of `epochs`, opened after a crash.
fn with_epochs(epochs: [i32; 9], file: &str, recovery_point: i64) -> Driver {
    let disk = MemDisk::default();
    let batches: Vec<_> = (0..).zip(epochs).map(|(base, epoch)| batch(base, epoch, 1, 10, 1).bytes.to_vec()).collect();
    for base in [0, 3, 6] {
        disk.put(&format!("{DIR}/{base:020}.log"), &batches[base..base + 3].concat());
    }
    disk.put(&format!("{DIR}/leader-epoch-checkpoint"), file.as_bytes());
    let how = OpenHow { recovery_point: Offset(recovery_point), epoch_max: LeaderEpoch(8), ..OpenHow::UNKNOWN };
    Driver::open(&disk, &mut Random::new(1), &LogConfig::default(), how)
}

/// The batches of a log, and the file of its epochs.
fn content(mut driver: Driver) -> (Vec<u8>, Option<Vec<u8>>) {
    let batches = driver.read_all(&mut Random::new(1), Offset(0), 1 << 20);
    (batches, driver.disk.get(&format!("{DIR}/leader-epoch-checkpoint")))
}

#[test]
fn the_epoch_of_a_durable_batch_is_restored_if_it_is_out_of_order() {
    let sound = content(with_epochs(EPOCHS, EPOCH_FILE, 9));
    for (rotten, batches) in [(7, 0..8), (1 << 20, 0..9), (0, 1..9), (i32::MIN + 2, 0..9)] {
        for at in batches {
            let mut epochs = EPOCHS;
            epochs[at] = rotten;
            let driver = with_epochs(epochs, EPOCH_FILE, 9);
            assert_eq!(driver.recovery.restored, [Offset(at as i64)], "{epochs:?}");
            assert_eq!(content(driver), sound, "{epochs:?}");
            assert_eq!(with_epochs(epochs, EPOCH_FILE, at as i64).recovery.restored, [], "not durable");
        }
    }
}

#[test]
fn a_damaged_file_of_epochs_changes_no_batch() {
    for (right, wrong) in [("4 4", "4 5"), ("4 4", "4 2"), ("4 4", "5 4"), ("6 7", "7 7")] {
        let driver = with_epochs(EPOCHS, &EPOCH_FILE.replace(right, wrong), 9);
        assert_eq!(content(driver), content(with_epochs(EPOCHS, EPOCH_FILE, 9)), "{wrong}");
    }
}

#[test]
fn a_misdirected_batch_of_another_log_is_not_served_as_a_gap() {
    let random = &mut Random::new(1);
    let config = LogConfig { tail_bytes: 0, ..LogConfig::default() };
    let disk = MemDisk::default();
    let segment = format!("{DIR}/00000000000000000000.log");
    let mut bytes = [0, 2, 4, 6].map(|base| batch(base, 0, 2, 100, base as u64).bytes.to_vec()).concat();
    disk.put(&segment, &bytes);
    let mut driver = Driver::open(&disk, random, &config, OpenHow::UNKNOWN);

    let foreign = batch(5, 0, 1, 10, 9).bytes.to_vec();
    bytes[..foreign.len()].copy_from_slice(&foreign);
    disk.corrupt(&segment, &bytes);
    let error = driver.read(random, Offset(0), Offset(8), 1 << 20, true).expect_err("the batch is foreign");
    assert!(error.to_string().contains("offsets 5 to 5 do not belong here"), "{error}");
}
