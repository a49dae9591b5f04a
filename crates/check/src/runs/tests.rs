//! Each check finds its breach, and nothing just beside it.

use protocol::TopicPartition;

use super::*;

/// 100 records of an idempotent writer that are acknowledged, read and read back.
fn sound() -> Seen {
    let runs = vec![Run::new(0, 100, 0, 0)];
    let log = Log { read: 0..100, is_complete: true, runs: runs.clone(), ..Log::new(TopicPartition::new("t", 0)) };
    let writer = Writer { is_durable: true, is_idempotent: true, sent: 100, acked: runs.clone(), ..Writer::default() };
    Seen { writers: vec![writer], logs: vec![log], readings: vec![Reading { runs, ..Reading::default() }] }
}

/// The broken checks with their counts, and the sum of the excused records.
fn found(change: impl FnOnce(&mut Seen)) -> (Vec<(&'static str, u64)>, u64) {
    let mut seen = sound();
    change(&mut seen);
    let (findings, _) = judge(&seen);
    let broken = findings.checks.iter().filter_map(|check| match &check.judgement {
        Judgement::Violated(violation) => Some((check.id, violation.count)),
        _ => None,
    });
    (broken.collect(), findings.excused.iter().map(|(_, records, _)| records).sum())
}

fn keep(seen: &mut Seen, offsets: Range<u64>) {
    seen.logs[0].runs = vec![Run::new(offsets.start, offsets.end - offsets.start, 0, offsets.start)];
    seen.logs[0].read = offsets;
}

#[test]
fn every_check_judges_a_sound_log() {
    let (findings, lost) = judge(&sound());
    assert!(findings.passed() && lost == 0);
    assert!(findings.checks.iter().all(|check| matches!(check.judgement, Judgement::Held { .. })), "{findings:?}");
}

#[test]
fn a_missing_end_is_lost_unless_it_was_not_read() {
    assert_eq!(found(|seen| keep(seen, 0..99)), (vec![("C-ACK", 1), ("C-READ-HW", 1)], 0));
    let mut seen = sound();
    keep(&mut seen, 0..99);
    seen.logs[0].is_complete = false;
    let (findings, lost) = judge(&seen);
    assert_eq!((findings.broken().count(), findings.passed(), lost), (0, false, 0));
}

#[test]
fn a_loss_with_acks_one_is_excused_and_counted() {
    let mut seen = sound();
    keep(&mut seen, 0..97);
    seen.readings.clear();
    seen.writers[0].is_durable = false;
    let (findings, lost) = judge(&seen);
    assert_eq!((findings.passed(), lost, findings.excused[0].1), (true, 3, 3));
}

#[test]
fn retention_excuses_only_what_lies_below_the_start() {
    assert_eq!(found(|seen| keep(seen, 10..100)).0, [("C-ACK", 10), ("C-READ-HW", 10)]);
    let with_retention = |start| {
        found(|seen| {
            keep(seen, 10..100);
            seen.readings.clear();
            (seen.logs[0].has_retention, seen.logs[0].read.start) = (true, start);
        })
    };
    assert_eq!(with_retention(10), (vec![], 10));
    assert_eq!(with_retention(9), (vec![("C-ACK", 1)], 9));
}

#[test]
fn a_copy_is_excused_only_if_it_was_repeated_without_idempotence() {
    let copied = |is_idempotent, repeated: Range<u64>| {
        found(|seen| {
            seen.logs[0].runs.push(Run::new(100, 5, 0, 95));
            seen.writers[0].is_idempotent = is_idempotent;
            seen.writers[0].repeated.push(repeated);
        })
    };
    assert_eq!(copied(true, 95..100), (vec![("C-DUP", 5)], 0));
    assert_eq!(copied(false, 95..100), (vec![], 5));
    assert_eq!(copied(false, 96..100), (vec![("C-DUP", 1)], 4));
}

#[test]
fn order_is_promised_with_idempotence_or_one_request_in_flight() {
    let swapped = |is_idempotent, is_one_by_one| {
        found(|seen| {
            let runs = vec![Run::new(0, 60, 0, 40), Run::new(60, 40, 0, 0)];
            seen.readings.clear();
            seen.logs[0].runs.clone_from(&runs);
            seen.writers[0] = Writer { is_idempotent, is_one_by_one, acked: runs, ..seen.writers[0].clone() };
        })
    };
    assert_eq!(swapped(true, false).0, [("C-ORD", 40)]);
    assert_eq!(swapped(false, true).0, [("C-ORD", 40)]);
    assert_eq!(swapped(false, false).0, []);
}

#[test]
fn a_record_that_was_not_sent_or_has_failed_is_a_phantom() {
    let with_one_more = |writer, sent, failed: Range<u64>| {
        found(|seen| {
            seen.logs[0].runs.push(Run::new(100, 1, writer, 100));
            seen.writers[0].sent = sent;
            seen.writers[0].failed.push(failed);
        })
    };
    assert_eq!(with_one_more(0, 102, 101..102).0, []);
    assert_eq!(with_one_more(0, 102, 100..102).0, [("C-PHANTOM", 1)]);
    assert_eq!(with_one_more(0, 100, 101..102).0, [("C-PHANTOM", 1)]);
    assert_eq!(with_one_more(FOREIGN, 102, 101..102).0, [("C-PHANTOM", 1)]);
}

#[test]
fn a_reader_sees_each_offset_once_with_its_one_value() {
    let goes_on = |offset, sequence| {
        found(|seen| seen.readings[0].runs = vec![Run::new(0, 50, 0, 0), Run::new(offset, 2, 0, sequence)])
    };
    assert_eq!(goes_on(50, 50).0, []);
    assert_eq!(goes_on(51, 51).0, [("C-CONT", 1)]);
    assert_eq!(goes_on(49, 49).0, [("C-CONT", 1)]);
    assert_eq!(goes_on(50, 51).0, [("C-OFF", 2)]);
}
