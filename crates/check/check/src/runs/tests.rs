//! Each check finds its violation, and nothing just beside it.

use std::ops::Range;

use history::{MissingPremise, Premise, Retention};
use protocol::{Offset, TopicPartition};

use super::*;
use crate::Judgement;

/// 100 records of an idempotent writer that are acknowledged, read and read back.
fn sound() -> Observed {
    let runs = vec![Run::new(0, 100, 0, 0)];
    let log = Log { read: 0..100, is_complete: true, runs: runs.clone(), ..Log::new(TopicPartition::new("t", 0)) };
    let writer = Writer { is_durable: true, is_idempotent: true, sent: 100, acked: runs.clone(), ..Writer::default() };
    Observed { writers: vec![writer], logs: vec![log], readings: vec![Reading { runs, ..Reading::default() }] }
}

/// The broken checks with their counts, and the sum of the exempted records.
fn found(change: impl FnOnce(&mut Observed)) -> (Vec<(&'static str, u64)>, u64) {
    let mut seen = sound();
    change(&mut seen);
    let (findings, _) = judge(&seen);
    let broken = findings.checks.iter().filter_map(|check| match &check.judgement {
        Judgement::Violated(violation) => Some((check.id, violation.count)),
        _ => None,
    });
    (broken.collect(), findings.excused.iter().map(|(_, records, _)| records).sum())
}

fn keep(seen: &mut Observed, offsets: Range<u64>) {
    seen.logs[0].runs = vec![Run::new(offsets.start, offsets.end - offsets.start, 0, offsets.start)];
    seen.logs[0].read = offsets;
}

#[test]
fn every_check_evaluates_a_sound_log() {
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
fn only_a_later_epoch_exempts_a_loss_and_only_with_acks_one() {
    let lost = |is_durable, epoch_starts: &[u64]| {
        found(|seen| {
            keep(seen, 0..97);
            seen.readings.clear();
            seen.writers[0].is_durable = is_durable;
            seen.logs[0].epoch_starts = epoch_starts.to_vec();
        })
    };
    assert_eq!(lost(false, &[40, 97]), (vec![], 3));
    assert_eq!(lost(false, &[]), (vec![("C-ACK1", 3)], 0));
    assert_eq!(lost(false, &[96]), (vec![("C-ACK1", 3)], 0), "the new leader has acknowledged them");
    assert_eq!(lost(false, &[98]), (vec![("C-ACK1", 1)], 2));
    assert_eq!(lost(true, &[97]), (vec![("C-ACK", 3)], 0));
}

#[test]
fn a_loss_without_its_premise_is_not_checked_and_does_not_pass() {
    let outcome = |premise, from: i64, left: Range<u64>| {
        let mut seen = sound();
        seen.logs[0].note_start(left.start, 0, 0);
        keep(&mut seen, left);
        seen.logs[0].missing_premises.push(MissingPremise::new(premise, Offset(from)..Offset(100)));
        let (findings, _) = judge(&seen);
        assert!(!findings.passed());
        (
            findings.broken().count(),
            findings.set_aside.iter().any(|it| it.slug == "acked-durable" && it.reason.prevents_pass()),
        )
    };
    assert_eq!(outcome(Premise::CleanElections, 97, 0..97), (0, true));
    assert_eq!(outcome(Premise::CleanElections, 98, 0..97), (2, false));
    assert_eq!(outcome(Premise::Retention, 0, 3..100), (0, true));
    assert_eq!(outcome(Premise::Retention, 0, 0..97), (2, false));
    assert_eq!(outcome(Premise::CleanElections, 0, 3..100), (2, false));
}

#[test]
fn retention_exempts_only_what_was_due_when_the_start_had_passed_it() {
    use protocol::run_time::SECOND;
    // Ten records of 100 bytes a second. After 10 s the first 30 are gone.
    let deleted = |ms, bytes, start| {
        found(|seen| {
            keep(seen, 30..100);
            seen.readings.clear();
            let log = &mut seen.logs[0];
            log.retention = Retention { ms, bytes };
            for second in 0..10 {
                log.note_batch(10 * second, second * SECOND, 1_000 * second);
            }
            log.note_start(start, 10 * SECOND, 10_000);
            log.note_start(start, 99 * SECOND, 99_000);
        })
    };
    assert_eq!(deleted(None, None, 30), (vec![("C-ACK", 30)], 0));
    assert_eq!(deleted(Some(8_000), None, 30), (vec![], 30));
    assert_eq!(deleted(Some(8_001), None, 30), (vec![("C-ACK", 10)], 20));
    assert_eq!(deleted(None, Some(8_000), 30), (vec![], 30));
    assert_eq!(deleted(None, Some(8_001), 30), (vec![("C-ACK", 10)], 20));
    assert_eq!(deleted(Some(1), None, 29), (vec![("C-ACK", 1)], 29));
}

#[test]
fn a_later_response_shows_a_read_above_the_high_watermark() {
    let read = |high_watermarks: [u64; 3], epoch_starts: &[u64]| {
        found(|seen| {
            seen.readings[0].runs.clear();
            for (offset, high_watermark) in [0, 30, 60].into_iter().zip(high_watermarks) {
                seen.readings[0].add(&[Run::new(offset, 30, 0, offset)], high_watermark, offset + 35);
            }
            seen.logs[0].epoch_starts = epoch_starts.to_vec();
        })
    };
    assert_eq!(read([0, 30, 60], &[]), (vec![], 0));
    assert_eq!(read([0, 29, 60], &[29]), (vec![("C-READ-HW", 1)], 0));
    assert_eq!(read([0, 29, 60], &[30]), (vec![], 1));
    assert_eq!(read([0, 29, 60], &[66]), (vec![("C-READ-HW", 1)], 0), "that epoch had not begun");
    assert_eq!(read([0, 29, 58], &[65]), (vec![("C-READ-HW", 2)], 1));
}

#[test]
fn a_copy_is_exempted_only_if_it_was_repeated_without_idempotence() {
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
fn only_a_retry_among_several_requests_without_idempotence_may_be_overtaken() {
    let swapped = |is_idempotent, is_one_by_one, repeated: Range<u64>| {
        found(|seen| {
            let runs = vec![Run::new(0, 60, 0, 40), Run::new(60, 40, 0, 0)];
            seen.readings.clear();
            seen.logs[0].runs.clone_from(&runs);
            seen.writers[0] = Writer { is_idempotent, is_one_by_one, acked: runs, ..seen.writers[0].clone() };
            seen.writers[0].repeated.push(repeated);
        })
    };
    assert_eq!(swapped(true, false, 0..40).0, [("C-ORD", 40)]);
    assert_eq!(swapped(false, true, 0..40).0, [("C-ORD", 40)]);
    assert_eq!(swapped(false, false, 0..40), (vec![], 40));
    assert_eq!(swapped(false, false, 1..100), (vec![("C-ORD", 1)], 39));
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

#[test]
fn a_history_with_epochs_has_its_losses_with_acks_one_checked() {
    let checked = |starts: Option<Vec<u64>>| {
        let mut fixture = crate::tests::Fixture::new(history::Keep::Committed);
        for id in 0..3 {
            fixture.sent(id, 1, history::SendOutcome::Ok(protocol::Offset(id as i64)));
        }
        fixture.read_back(&[0, 1]);
        let mut findings = crate::judge(&fixture.run);
        let starts = starts.map(|starts| (history::sample::orders(), starts)).into_iter().collect();
        check_acks_one(&fixture.run, &starts, &mut findings);
        (findings.passed(), findings.broken().count(), findings.excused.len())
    };
    assert_eq!(checked(Some(vec![2])), (true, 0, 1));
    assert_eq!(checked(Some(vec![1])), (false, 1, 0));
    assert_eq!(checked(None), (false, 1, 0), "its leader has not named its epochs");
}

#[test]
fn a_record_with_acks_one_must_not_be_deleted_before_it_is_due() {
    let mut fixture = crate::tests::Fixture::new(history::Keep::Committed);
    fixture.sent(0, 1, history::SendOutcome::Ok(protocol::Offset(0)));
    let behind = history::PartitionRead::new(protocol::Offset(1), protocol::Offset(1));
    fixture.run.read_back.to_mut().partitions.insert(history::sample::orders(), behind);
    let mut findings = Findings::default();
    check_acks_one(&fixture.run, &[(history::sample::orders(), vec![0])].into(), &mut findings);
    assert_eq!(findings.broken().count(), 1);
}

#[test]
fn thinned_marks_are_few_and_still_show_an_early_deletion() {
    const TENTH: u64 = 100_000_000;
    let mut log = Log::new(TopicPartition::new("t", 0));
    log.retention.ms = Some(5_000_000);
    for offset in 1..=100_000 {
        log.note_batch(offset, offset * TENTH, 0);
        log.thin_marks();
    }
    assert!(log.marks.len() <= 513, "{}", log.marks.len());
    log.note_start(50_000, 100_000 * TENTH, 0);
    assert!(log.deleted_early.is_empty());
    log.note_start(51_000, 100_000 * TENTH, 0);
    assert_eq!(log.deleted_early.len(), 1);
}
