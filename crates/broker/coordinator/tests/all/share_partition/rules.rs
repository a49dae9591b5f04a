//! Single rules of a share-partition, with exact offsets and counts.

use coordinator::share_partition::{Acknowledgements, Event, Limits, SharePartition, StoredRange};
use protocol::ErrorCode;

use super::host::{ACCEPT, Host, LOCK, RELEASE, RENEW};

const LIMITS: Limits = Limits::new(LOCK, 5, 45, true);

#[test]
fn limits_are_rounded_up_to_a_batch_unless_they_are_exact() {
    for (is_exact, end) in [(true, 45), (false, 50)] {
        let mut host = Host::new(LIMITS, 10);
        assert_eq!(host.fetch("a", 21, false), [(0..20, 1), (20..30, 1)]);
        assert_eq!(host.fetch("b", 3, true), [(30..33, 1)]);
        assert_eq!(host.fetch("b", 500, is_exact), [(33..end, 1)]);
        assert_eq!(host.machine.view().next, None);
        host.acknowledge("b", 44..end, &[RELEASE]);
        host.end_write(true);
        assert_eq!(host.fetch("a", 500, false), [(44..end, 2)], "a full window still redelivers");
    }
}

#[test]
fn late_deliveries_are_halved_and_the_last_one_is_alone() {
    let mut host = Host::new(Limits::new(LOCK, 6, 16, true), 16);
    for (end, count) in [16, 16, 16, 8, 4, 1].into_iter().zip(1..) {
        assert_eq!(host.fetch("a", 500, false), [(0..end, count)]);
        host.acknowledge("a", 0..end, &[RELEASE]);
        host.end_write(true);
    }
    assert_eq!(host.machine.view().start, 1);
}

#[test]
fn changes_during_a_write_share_the_next_one() {
    let mut host = Host::new(LIMITS, 10);
    host.fetch("a", 10, false);
    for offset in 0..3 {
        assert_eq!(host.acknowledge("a", offset..offset + 1, &[ACCEPT]), None);
    }
    let writes = [host.end_write(true), host.end_write(true)];
    assert_eq!(writes.map(|write| (write.start, write.complete, write.ranges.len())), [(0, 1, 1), (1, 2, 1)]);
    assert_eq!(host.answers, [(2, ErrorCode::None), (3, ErrorCode::None)]);
}

#[test]
fn a_group_can_forbid_renewals() {
    let mut host = Host::new(LIMITS, 10);
    host.fetch("a", 10, false);
    assert_eq!(host.acknowledge("a", 0..10, &[RENEW]), Some(ErrorCode::None));
    host.step(Event::Configured(Limits::new(LOCK, 5, 45, false)));
    assert_eq!(host.acknowledge("a", 0..10, &[RENEW]), Some(ErrorCode::InvalidRecordState));
}

#[test]
fn a_new_log_start_is_stored_without_an_acknowledgement() {
    let mut host = Host::new(LIMITS, 10);
    host.step(Event::LogStart(25));
    host.wait(LOCK);
    assert_eq!(host.end_write(true).start, 25);
    assert_eq!(host.fetch("a", 1, false), [(25..30, 1)]);
}

#[test]
fn the_largest_offsets_do_not_overflow() {
    let mut host = Host::new(LIMITS, 10);
    host.machine = SharePartition::load(LIMITS, i64::MAX, &[StoredRange::read(0, i64::MAX - 1, 2, 1).unwrap()]);
    assert_eq!(host.fetch("a", 1, true), []);
    assert_eq!(host.acknowledge("a", 0..i64::MAX, &[ACCEPT]), Some(ErrorCode::InvalidRecordState));
}

#[test]
fn malformed_acknowledgements_are_invalid_requests() {
    let mut earlier = Acknowledgements::default();
    assert_eq!(earlier.add(0, 1, &[0, 3], false), Ok(()));
    let cases: [(i64, i64, &[i8]); 7] =
        [(1, 2, &[1]), (3, 2, &[1]), (2, 2, &[]), (2, 4, &[1, 1]), (2, 2, &[5]), (2, 2, &[RENEW]), (2, i64::MAX, &[1])];
    for (first, last, types) in cases {
        assert_eq!(earlier.clone().add(first, last, types, false), Err(ErrorCode::InvalidRequest), "{first} {types:?}");
    }
}
