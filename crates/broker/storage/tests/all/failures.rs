//! The disk fails, or is full, from each of the operations on that a request needs. The request is answered all the
//! same, and no durable record is lost.

use std::ops::Range;

use protocol::{LeaderEpoch, Offset};
use storage::{LogConfig, LogEvent, OpenError, OpenHow, Reading, Ticket};

use crate::support::disk::{Failure, MemDisk};
use crate::support::driver::{DIR, Driver, ticket_of};
use crate::support::{NOW, Random, batch, batch_at};

const END: i64 = 24;

/// The records that no request of these tests removes, except a reset.
const KEPT: Range<i64> = 10..14;

fn config() -> LogConfig {
    LogConfig { segment_bytes: 600, index_interval_bytes: 100, tail_bytes: 0, ..LogConfig::default() }
}

/// Appends a batch of one record. The log may refuse it.
fn append(driver: &mut Driver) -> Option<Ticket> {
    let batches = vec![batch(0, -1, 1, 80, driver.log.next_offset().0.unsigned_abs())];
    driver.log.append_as_leader(driver.log.epochs().latest_epoch(), batches, NOW).ok()?.ticket
}

/// A durable log of six segments.
fn filled(config: &LogConfig, random: &mut Random) -> Driver {
    let mut driver = Driver::open(&MemDisk::default(), random, config, OpenHow::UNKNOWN);
    driver.log.assign_epoch(LeaderEpoch(1));
    for _ in 0..END {
        assert!(append(&mut driver).is_some());
    }
    driver.log.flush();
    driver.settle(random);
    driver.take_events();
    driver
}

fn kept(driver: &mut Driver, random: &mut Random) -> Vec<Vec<u8>> {
    let read = |at| driver.read(random, Offset(at), Offset(at + 1), 1, true).expect("a kept record").records.to_vec();
    KEPT.map(read).collect()
}

fn read(driver: &mut Driver, from: i64) -> Option<Ticket> {
    match driver.log.read(Offset(from), Offset(END), 1_000, true) {
        Ok(Reading::Pending(ticket)) => Some(ticket),
        _ => None,
    }
}

/// Makes some requests at once, and returns their tickets.
type Requests = fn(&mut Driver) -> Vec<Option<Ticket>>;

const REQUESTS: [(&str, Requests); 5] = [
    ("append", |it| {
        let mut tickets = vec![Some(it.log.assign_epoch(LeaderEpoch(2)))];
        tickets.extend([append(it), Some(it.log.flush())]);
        tickets.extend((0..5).map(|_| append(it)));
        tickets.into_iter().chain([Some(it.log.flush()), read(it, 0)]).collect()
    }),
    ("truncate", |it| {
        vec![read(it, 20), Some(it.log.truncate(Offset(14))), read(it, 0), Some(it.log.assign_epoch(LeaderEpoch(2)))]
    }),
    ("reset", |it| vec![Some(it.log.reset(Offset(100))), read(it, 0), Some(it.log.close())]),
    ("trim", |it| {
        let ticket = read(it, 0);
        it.log.raise_log_start(Offset(9));
        it.log.trim(NOW);
        vec![ticket]
    }),
    ("close", |it| vec![append(it), Some(it.log.close()), Some(it.log.truncate(Offset(0)))]),
];

/// The ways in which the operation `at` can be the first that fails.
fn failures(at: u64) -> [Vec<(Range<u64>, Failure)>; 4] {
    let all = at..1 << 30;
    let full = (at..at + 1, Failure::Full);
    [
        vec![(at..at + 1, Failure::Error)],
        vec![(all.clone(), Failure::Full)],
        vec![full.clone()],
        vec![full, (all, Failure::Error)],
    ]
}

#[test]
fn every_request_is_answered_and_only_errors_break_the_log() {
    for (name, requests) in REQUESTS {
        let mut broken = 0;
        for (at, flush_messages) in
            (0..if name == "reset" { 90 } else { 45 }).flat_map(|at| [(at, None), (at, Some(1))])
        {
            let config = LogConfig { flush_messages, ..config() };
            for failures in failures(at) {
                let case = format!("{name}, {flush_messages:?}, {failures:?}");
                let random = &mut Random::new(at);
                let mut driver = filled(&config, random);
                let before = kept(&mut driver, random);
                driver.disk.fail(&failures);
                let mut tickets: Vec<Ticket> = requests(&mut driver).into_iter().flatten().collect();
                driver.settle(random);
                driver.disk.fail(&[]);
                driver.log.retry();
                driver.settle(random);
                if driver.log.broken().is_some() {
                    broken += 1;
                    assert!(
                        failures.iter().any(|(_, how)| *how == Failure::Error),
                        "{case}: {:?}",
                        driver.log.broken()
                    );
                    assert_eq!((append(&mut driver), read(&mut driver, KEPT.start)), (None, None), "{case}");
                    tickets.push(driver.log.truncate(Offset(0)));
                }
                let events = driver.take_events();
                let said = events.iter().filter(|event| matches!(event, LogEvent::Broken { .. })).count();
                assert_eq!(said, usize::from(driver.log.broken().is_some()), "{case}");
                for ticket in tickets {
                    let answers = events.iter().flat_map(ticket_of).filter(|answered| *answered == ticket).count();
                    assert_eq!(answers, 1, "{case}: {ticket:?} in {events:?}");
                }
                driver.disk.lose_power(random);
                let mut reopened = Driver::open(&driver.disk, random, &config, OpenHow::UNKNOWN);
                if name != "reset" {
                    assert_eq!(kept(&mut reopened, random), before, "{case}");
                } else if driver.log.broken().is_none() {
                    assert_eq!(reopened.log.log_end_offset(), Offset(100), "{case}");
                }
            }
        }
        assert!(broken > 10, "{name} broke the log {broken} times");
    }
}

/// Removes the files whose names end like one of these, without the knowledge of the log.
fn remove(disk: &MemDisk, random: &mut Random, ends: &[&str]) {
    for name in disk.names().iter().filter(|name| ends.iter().any(|end| name.ends_with(end))) {
        disk.block_on(random, disk.disk().remove(name)).expect("it was listed");
    }
}

#[test]
fn a_repair_that_fails_is_done_by_the_next_start() {
    let mut refused = 0;
    let mut without_copy = 0;
    for failures in (0..220).flat_map(|at| failures(at).into_iter().take(2)) {
        let random = &mut Random::new(1);
        let mut driver = filled(&config(), random);
        let before = kept(&mut driver, random);
        let disk = driver.disk;
        remove(&disk, random, &["index", ".snapshot"]);
        let last = format!("{DIR}/{:020}.log", driver.log.segment_bases().last().expect("a segment").0);
        disk.put(&last, &[disk.get(&last).expect("it is flushed"), vec![7; 30]].concat());
        disk.fail(&failures);
        match Driver::try_open(&disk, random, &config(), OpenHow::UNKNOWN) {
            Ok(opened) => without_copy += opened.recovery.warnings().concat().matches("failed to keep a copy").count(),
            Err(OpenError::Disk(_)) => refused += 1,
            Err(error) => panic!("{failures:?}: {error}"),
        }
        disk.fail(&[]);
        disk.lose_power(random);
        let mut reopened = Driver::open(&disk, random, &config(), OpenHow::UNKNOWN);
        assert_eq!(reopened.log.log_end_offset(), Offset(END), "{failures:?}");
        assert_eq!(kept(&mut reopened, random), before, "{failures:?}");
    }
    assert!(refused > 50 && without_copy > 0, "{refused} refused, {without_copy} without a copy of what was cut");
}

#[test]
fn the_repair_after_a_full_disk_keeps_a_batch_with_a_corrupt_header() {
    /// The most significant byte of the first batch's last offset delta.
    const LAST_OFFSET_DELTA: usize = 23;

    let random = &mut Random::new(1);
    let mut driver = Driver::open(&MemDisk::default(), random, &LogConfig::default(), OpenHow::UNKNOWN);
    driver.log.assign_epoch(LeaderEpoch(1));
    for _ in 0..3 {
        assert!(append(&mut driver).is_some());
    }
    driver.log.flush();
    driver.settle(random);

    let segment = format!("{DIR}/{:020}.log", 0);
    let mut bytes = driver.disk.get(&segment).expect("it is flushed");
    bytes[LAST_OFFSET_DELTA] ^= 1;
    driver.disk.corrupt(&segment, &bytes);

    // The failed batch has the newest timestamp, so the repair reads the others again.
    driver.disk.set_space(Some(0));
    driver.log.append_as_leader(LeaderEpoch(1), vec![batch_at(i64::MAX / 2, 0, -1, 1, 80, 3)], NOW).unwrap();
    driver.settle(random);
    assert_eq!(driver.log.log_end_offset(), Offset(3));
    assert_eq!(driver.disk.get(&segment), Some(bytes));
}

#[test]
fn a_cut_does_without_snapshots_that_were_removed() {
    let producers = |ends| {
        let random = &mut Random::new(1);
        let mut driver = filled(&config(), random);
        remove(&driver.disk, random, ends);
        let ticket = driver.log.truncate(Offset(14));
        assert!(matches!(driver.wait(random, ticket), LogEvent::Truncated { end: Offset(14), .. }));
        driver.log.producers().snapshot().print()
    };
    assert_eq!(producers(&[".snapshot"]), producers(&[]));
}
