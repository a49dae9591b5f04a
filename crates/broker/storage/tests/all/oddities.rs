//! Files that are large, old or damaged in an unusual way.

use protocol::{Chunks, LeaderEpoch, Offset, TopicPartition, Uuid};
use storage::{AppendError, LogConfig, LogDir, LogEvent, OpenError, OpenHow, QuorumStateFile, SnapshotFiles};

use crate::support::disk::{Failure, MemDisk, sent};
use crate::support::driver::{DIR, Driver};
use crate::support::{NOW, Random, batch};

const ALL: Offset = Offset(i64::MAX);

fn bytes(base: i64, size: usize) -> Vec<u8> {
    batch(base, 0, 1, size, 1).bytes.to_vec()
}

/// A log with these bytes in its first segment, and a second one that begins at `end`.
fn log(bytes: &[u8], end: i64, index_interval_bytes: u32, random: &mut Random) -> Driver {
    let disk = MemDisk::default();
    disk.put(&format!("{DIR}/{:020}.log", 0), bytes);
    disk.put(&format!("{DIR}/{end:020}.log"), &[]);
    let config = LogConfig { index_interval_bytes, tail_bytes: 0, ..LogConfig::default() };
    Driver::open(&disk, random, &config, OpenHow::UNKNOWN)
}

fn reopened(driver: &Driver, random: &mut Random) -> Driver {
    let how = OpenHow { clean: true, recovery_point: driver.log.log_end_offset(), ..OpenHow::UNKNOWN };
    Driver::open(&driver.disk, random, driver.log.config(), how)
}

#[test]
fn a_read_finds_its_batch_behind_megabytes_without_an_index() {
    let random = &mut Random::new(1);
    let mut driver = log(&[bytes(0, 5 << 20), bytes(1, 10)].concat(), 2, u32::MAX, random);
    assert_eq!(driver.read(random, Offset(1), ALL, 1, true).expect("a read").records.to_vec(), bytes(1, 10));
}

#[test]
fn a_large_index_is_loaded_whole() {
    let random = &mut Random::new(1);
    let all: Vec<u8> = (0..9_000).flat_map(|base| bytes(base, 1 + usize::from(base == 0))).collect();
    let driver = reopened(&log(&all, 9_000, 0, random), random);
    assert!(driver.disk.get(&format!("{DIR}/{:020}.index", 0)).is_some_and(|index| index.len() > 64 << 10));
    assert!(!driver.recovery.indexes_rebuilt.contains(&Offset(0)), "{:?}", driver.recovery);
}

#[test]
fn a_wrong_index_entry_does_not_mislead_a_cut() {
    let all: Vec<u8> = (0..8).flat_map(|base| bytes(base, 50)).collect();
    for to in 1..7 {
        let random = &mut Random::new(1);
        let driver = log(&all, 8, 0, random);
        // The entry of the offset 2 has the position of the batch 4.
        let entries = [2, 4 * all.len() as u32 / 8, 7, 7 * all.len() as u32 / 8].map(u32::to_be_bytes);
        driver.disk.put(&format!("{DIR}/{:020}.index", 0), &entries.concat());
        let mut driver = reopened(&driver, random);
        let ticket = driver.log.truncate(Offset(to));
        assert!(matches!(driver.wait(random, ticket), LogEvent::Truncated { end, .. } if end == Offset(to)));
        assert_eq!(driver.read_all(random, Offset(0), 1 << 20), all[..to as usize * all.len() / 8]);
    }
}

/// A message of magic 1 without a key and a value.
fn old(offset: i64) -> Vec<u8> {
    let body = [&[1, 0][..], &NOW.0.to_be_bytes(), &[0xff; 8]].concat();
    let mut crc = flate2::Crc::new();
    crc.update(&body);
    [&offset.to_be_bytes()[..], &22_i32.to_be_bytes(), &crc.sum().to_be_bytes(), &body].concat()
}

#[test]
fn old_messages_are_sent_and_survive_a_cut_of_what_follows() {
    let random = &mut Random::new(1);
    let all: Vec<u8> = (0..40).flat_map(old).collect();
    let mut driver = log(&all, 40, 0, random);
    let reading = driver.log.read_to_send(Offset(0), ALL, 340, true).expect("an offset of the log");
    assert_eq!(sent(driver.finish(random, reading).expect("sound messages").records), all[..340]);

    let mut driver = log(&[old(0), bytes(1, 10), bytes(2, 10)].concat(), 3, 0, random);
    assert_eq!(driver.log.producers().len(), 1);
    let ticket = driver.log.truncate(Offset(1));
    driver.wait(random, ticket);
    assert_eq!((driver.log.producers().len(), driver.read_all(random, Offset(0), 100)), (0, old(0)));
}

#[test]
fn a_damaged_swap_without_its_origin_gives_its_sound_batches() {
    let random = &mut Random::new(1);
    let disk = MemDisk::default();
    disk.put(&format!("{DIR}/{:020}.log.swap", 0), &[bytes(0, 10), vec![0xff; 70]].concat());
    let mut driver = Driver::open(&disk, random, &LogConfig::default(), OpenHow::UNKNOWN);
    assert_eq!(driver.read_all(random, Offset(0), 1 << 20), bytes(0, 10));
}

#[test]
fn a_follower_appends_nothing_of_what_is_no_batch() {
    let mut driver = log(&bytes(0, 10), 1, 0, &mut Random::new(1));
    let mut append = |bytes: Vec<u8>| driver.log.append_as_follower(Chunks::from(bytes), LeaderEpoch(0), NOW);
    assert!(matches!(append(vec![0xff; 70]), Err(AppendError::Bad { index: 0, .. })));
    assert!(append(bytes(1, 10)[..65].to_vec()).is_ok_and(|torn| torn.ticket.is_none() && torn.end == Offset(1)));
}

#[test]
fn a_directory_opens_with_hints_that_are_no_text_but_not_without_its_identity() {
    let random = &mut Random::new(1);
    let disk = MemDisk::default();
    disk.put(".kafka_cleanshutdown", &[0xff]);
    disk.put("cleaner-offset-checkpoint", &[0xff]);
    let (_, startup) = disk.block_on(random, LogDir::open(disk.disk())).expect("hints can be missed");
    assert!(startup.cleaned.is_some_and(|cleaned| cleaned.offsets.is_empty()));
    disk.put("meta.properties", &[]);
    let error = disk.block_on(random, LogDir::open(disk.disk())).expect_err("no identity").to_string();
    assert!(error.contains("it is empty, as a power failure"), "{error}");
}

#[test]
fn an_error_of_the_disk_is_not_taken_for_a_missing_file() {
    let random = &mut Random::new(1);
    let disk = MemDisk::default();
    let (dir, _) = disk.block_on(random, LogDir::open(disk.disk())).expect("an empty directory");
    // The first operation makes the directory, or lists it.
    let second = [(1..2, Failure::Error)];
    disk.fail(&second);
    let created = disk.block_on(random, dir.create_partition(&TopicPartition::new("t", 0), Uuid::from_halves(1, 1)));
    assert!(matches!(created, Err(OpenError::Disk(_))), "{created:?}");

    disk.put(&format!("{DIR}/00000000000000000005-0000000001.checkpoint"), &[]);
    disk.fail(&second);
    assert!(disk.block_on(random, SnapshotFiles::new(disk.disk(), DIR).remove_below(Offset(9))).is_err());

    disk.fail(&[(0..1, Failure::Error)]);
    let state = disk.block_on(random, QuorumStateFile::new(disk.disk(), DIR).read());
    assert!(matches!(state, Err(OpenError::Disk(_))), "a vote may be in it: {state:?}");
}
