//! When segments begin and end, how they are removed, and what their indexes do.

use super::*;

fn names(bench: &Bench) -> Vec<String> {
    let names = bench.driver.disk.names().into_iter();
    names.filter_map(|name| name.strip_prefix("t-0/00000000000000000").map(str::to_owned)).collect()
}

/// Appends one record of 100 bytes with this timestamp.
fn append_at(bench: &mut Bench, time: i64) {
    let batch = batch_at(time, 0, -1, 1, 100, 3);
    let assigned = bench.driver.log.append_as_leader(EPOCH, vec![batch], NOW).expect("the log takes appends");
    bench.driver.wait(&mut bench.random, assigned.ticket.expect("a batch was given"));
}

#[test]
fn segments_span_at_most_segment_ms() {
    let mut bench = Bench::new(LogConfig { segment_ms: 100, ..LogConfig::default() });
    for time in [500, 600, 550, 601, 602, 502] {
        append_at(&mut bench, time);
    }
    let bases: Vec<_> = bench.driver.log.segment_bases().map(|base| base.0).collect();
    assert_eq!(bases, [0, 3], "the clock is not asked, and an older record does not roll");
}

#[test]
fn without_timestamps_segments_roll_by_the_hosts_time() {
    let mut bench = Bench::new(LogConfig { segment_ms: 100, ..LogConfig::default() });
    for now in [0, 100, 101, 150] {
        let batch = batch_at(-1, 0, -1, 1, 100, 3);
        bench.driver.log.append_as_leader(EPOCH, vec![batch], Timestamp(NOW.0 + now)).expect("the log takes appends");
    }
    assert_eq!(bench.driver.log.segment_bases().map(|base| base.0).collect::<Vec<_>>(), [0, 2]);
}

#[test]
fn another_segment_size_counts_at_the_next_append() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(9);
    bench.append(9);
    assert_eq!(bench.driver.log.segment_bases().count(), 1);
    bench.driver.log.configure(small_segments());
    bench.append(1);
    assert_eq!(bench.driver.log.segment_bases().count(), 2);
}

#[test]
fn changes_of_flush_messages_apply_at_once() {
    let mut bench = Bench::new(LogConfig::default());
    bench.append(1);
    assert_eq!(bench.driver.log.recovery_point(), Offset(0));
    bench.driver.log.configure(LogConfig { flush_messages: Some(1), ..LogConfig::default() });
    bench.append(1);
    assert_eq!(bench.driver.log.recovery_point(), Offset(2));
}

/// Many clients do not check CRCs, and Kafka's broker does not when it reads.
#[test]
fn damaged_batches_are_not_returned() {
    let clean = OpenHow { clean: true, recovery_point: Offset(5), ..OpenHow::UNKNOWN };
    let mut bench = Bench::new(LogConfig { index_interval_bytes: 0, ..LogConfig::default() });
    for _ in 0..5 {
        bench.append(1);
    }
    let close = bench.driver.log.close();
    bench.driver.wait(&mut bench.random, close);
    let path = format!("{DIR}/00000000000000000000.log");
    let mut bytes = bench.driver.disk.get(&path).expect("written");
    let size = bytes.len() / 5;
    bytes[2 * size + 100] ^= 1;
    bench.driver.disk.put(&path, &bytes);
    bench.reopen(&LogConfig::default(), clean);
    let Bench { random, driver } = &mut bench;
    for _ in 0..2 {
        let before = driver.read(random, Offset(0), ALL, 1 << 20, true).expect("two batches are whole");
        assert_eq!((before.end, before.records.to_vec()), (Offset(2), bytes[..2 * size].to_vec()));
        let error = driver.read(random, Offset(2), ALL, 1 << 20, true).expect_err("it has rotted");
        let LogError::Disk(error) = error else { panic!("{error}") };
        assert!(error.is_damage() && error.at == Some(2 * size as u64), "{error}");
        let behind = driver.read(random, Offset(3), ALL, 1 << 20, true).expect("two more are whole");
        assert_eq!(behind.end, Offset(5));
    }
    assert!(driver.log.available().is_ok(), "the log goes on");
}

#[test]
fn expired_segments_are_removed_when_durable() {
    let retention = Retention { ms: 1000, ..Retention::default() };
    let mut bench = Bench::new(LogConfig { retention, segment_ms: 100, ..LogConfig::default() });
    for time in [0, 200, 400, 2000] {
        append_at(&mut bench, time);
    }
    let log = &mut bench.driver.log;
    assert_eq!(log.expired(Offset(4), Timestamp(1000)), None);
    assert_eq!(log.expired(Offset(1), Timestamp(1300)), Some((Offset(1), Expiry::Time)), "not what is not committed");
    let (start, _) = log.expired(Offset(4), Timestamp(1300)).expect("two are too old");
    assert_eq!(start, Offset(2));
    log.raise_log_start(start);
    log.trim(NOW);
    assert!(matches!(log.read(Offset(1), ALL, 100, true), Err(LogError::OutOfRange { .. })));
    bench.driver.settle(&mut bench.random);
    let trimmed = bench.driver.take_events().into_iter().find_map(|event| match event {
        LogEvent::Trimmed { files } => Some(files),
        _ => None,
    });
    assert_eq!(trimmed.map(|files| files.len()), Some(10));
    assert_eq!(bench.driver.log.first_segment(), Offset(2));
    let gone = ["000.index.deleted", "000.log.deleted", "000.timeindex.deleted"];
    assert_eq!(names(&bench)[..3], gone, "renamed, not removed");
    bench.reopen(&LogConfig::default(), OpenHow::UNKNOWN);
    assert_eq!(bench.driver.log.log_start_offset(), Offset(2), "the first segment says where the log begins");
    assert!(!names(&bench).iter().any(|name| name.ends_with(".deleted")));
}

#[test]
fn the_last_segment_can_expire_too() {
    let retention = Retention { bytes: 0, ..Retention::default() };
    let mut bench = Bench::new(LogConfig { retention, ..LogConfig::default() });
    bench.append(3);
    bench.append(4);
    let (start, why) = bench.driver.log.expired(Offset(7), NOW).expect("nothing may stay");
    assert_eq!((start, why), (Offset(7), Expiry::Size));
    bench.driver.log.raise_log_start(start);
    bench.driver.log.trim(NOW);
    let ticket = bench.submit(1);
    assert!(matches!(bench.driver.wait(&mut bench.random, ticket), LogEvent::Appended { end: Offset(8), .. }));
    assert_eq!((bench.driver.log.first_segment(), bench.driver.log.log_start_offset()), (Offset(7), Offset(7)));
    bench.driver.disk.lose_power(&mut bench.random);
    bench.reopen(&LogConfig::default(), OpenHow::UNKNOWN);
    assert_eq!(bench.driver.log.log_start_offset(), Offset(7));
}

/// Otherwise a power loss could leave torn bytes below durable ones, and recovery would remove those.
#[test]
fn segments_are_not_removed_before_they_are_durable() {
    let mut bench = Bench::new(LogConfig { segment_bytes: 400, ..LogConfig::default() });
    for _ in 0..3 {
        bench.submit(1);
    }
    while bench.driver.log.log_end_offset() < Offset(3) {
        assert!(bench.driver.deliver() || bench.driver.disk.step(&mut bench.random));
    }
    bench.driver.log.raise_log_start(Offset(2));
    bench.driver.log.trim(NOW);
    loop {
        let log = &bench.driver.log;
        assert!(log.first_segment() <= log.recovery_point(), "{} goes", log.first_segment());
        if log.first_segment() == Offset(2) {
            break;
        }
        assert!(bench.driver.deliver() || bench.driver.disk.step(&mut bench.random), "nothing more happens");
    }
}

/// A checkpoint leaves out a log start that this segment implies.
#[test]
fn no_segment_before_the_first_one_on_disk_comes_back() {
    for steps in 0..60 {
        let mut bench = Bench::new(LogConfig { segment_bytes: 400, ..LogConfig::default() });
        for _ in 0..4 {
            bench.append(1);
        }
        bench.driver.settle(&mut bench.random);
        bench.driver.log.raise_log_start(Offset(2));
        bench.driver.log.trim(NOW);
        let is_done = !(0..steps).all(|_| bench.driver.deliver() || bench.driver.disk.step(&mut bench.random));
        let first = bench.driver.log.first_segment_on_disk();
        assert!(!is_done || first == Offset(2), "{first} after the removal");
        bench.driver.disk.lose_power(&mut bench.random);
        bench.reopen(&LogConfig::default(), OpenHow::UNKNOWN);
        assert!(bench.driver.log.log_start_offset() >= first, "after {steps} steps");
    }
}

#[test]
fn large_indexes_are_read_completely() {
    let clean = OpenHow { clean: true, recovery_point: Offset(9000), ..OpenHow::UNKNOWN };
    let config = LogConfig { index_interval_bytes: 0, ..LogConfig::default() };
    let mut bench = Bench::new(config.clone());
    let log: Vec<u8> = (0..9000).flat_map(|at| batch_at(at, at, 1, 1, 0, 3).bytes.to_vec()).collect();
    bench.driver.disk.put("t-0/00000000000000000000.log", &log);
    bench.reopen(&config, OpenHow::UNKNOWN);
    let files = |bench: &mut Bench| {
        let close = bench.driver.log.close();
        bench.driver.wait(&mut bench.random, close);
        [bench.file("00000000000000000000.index"), bench.file("00000000000000000000.timeindex")]
    };
    let before = files(&mut bench);
    assert!(before[0].len() > 64 << 10, "one piece");
    bench.reopen(&config, clean);
    assert_eq!(bench.driver.recovery.indexes_rebuilt, []);
    assert_eq!(files(&mut bench), before);
}

#[test]
fn impossible_time_indexes_are_rebuilt() {
    let clean = OpenHow { clean: true, recovery_point: Offset(8), ..OpenHow::UNKNOWN };
    let config = LogConfig { index_interval_bytes: 100, ..LogConfig::default() };
    let behind = [0, 0, 0, 0, 0, 0, 9, 9, 0, 0, 9, 9];
    for damage in [&[][..], &[0; 240], &behind, &[9; 12], &[1; 7]] {
        let mut bench = Bench::new(config.clone());
        for time in [10, 30, 20, 30, 5, 40, 40, 1] {
            append_at(&mut bench, time);
        }
        let close = bench.driver.log.close();
        bench.driver.wait(&mut bench.random, close);
        let path = "t-0/00000000000000000000.timeindex";
        let before = bench.driver.disk.get(path).expect("written when the log is closed");
        bench.driver.disk.put(path, damage);
        bench.reopen(&config, clean);
        assert_eq!(bench.driver.recovery.indexes_rebuilt, [Offset(0)], "{damage:?}");
        assert_eq!(bench.driver.log.newest(), Newest::At { timestamp: Timestamp(40), offset: Offset(5) });
        let close = bench.driver.log.close();
        bench.driver.wait(&mut bench.random, close);
        assert_eq!(bench.driver.disk.get(path), Some(before), "{damage:?}");
    }
}
