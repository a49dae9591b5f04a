//! The black-box checks for the load generator. They check runs of records, so that a record takes no memory.

pub(crate) mod acknowledged;
mod count;
#[cfg(test)]
mod equivalence;
mod model;
mod numbers;
pub(crate) mod outcome;
#[cfg(test)]
mod tests;

use collections::StableSort;

use crate::judge::Findings;
use crate::observed::STEP_BACK;
use crate::reason::reasons;
use crate::rule::rules;
use crate::vanished::READ_RECORD_GONE;
use count::Count;
use numbers::Numbers;
use outcome::{RunOutcome, outcomes};

pub use acknowledged::check_acks_one;
pub use model::{FOREIGN, Log, Observed, Reading, Run, Writer};

rules! {
    TWO_COUNTED_RECORDS = "one-value-per-offset/two-counted-records",
        "two different records were observed at the same offset", tags: [ClientHarm, DataLoss, Offsets];
    READ_ABOVE = "reads-below-high-watermark/read-above", "a consumer read a record above the high watermark",
        tags: [ClientHarm, DataLoss];
    SKIPPED_OFFSETS = "no-gap-no-step-back/skipped-offsets", "a consumer skipped offsets",
        tags: [ClientHarm, DataLoss, Offsets];
    NEVER_SENT = "no-phantom/never-sent", "a record was read that no producer had sent to that partition",
        tags: [ClientHarm, DataLoss];
    FAILED_SEND = "no-phantom/failed-send", "a record was read although its send had definitely failed",
        tags: [ClientHarm, DataLoss];
    THERE_TWICE = "no-duplicate/there-twice", "a record appears twice in the log", tags: [ClientHarm, DataLoss];
    BEHIND_LATER_RECORD = "producer-order/behind-later-record",
        "a record is stored after a record that its producer sent later", tags: [ClientHarm, DataLoss];
}

reasons! {
    /// Used by `reads-below-high-watermark`. In a run that counts records instead of storing each one, covers records
    /// that were read above the high watermark of a response.
    NEW_LEADER: Exemption = "read-before-leader-change",
        "a new leader's high watermark may not have reached the offset yet";
    /// Used by `no-duplicate`, `producer-order`. In a run that counts records instead of storing each one, covers
    /// records that are duplicated or out of order.
    REPEATED: Exemption = "retried-without-idempotence", "a non-idempotent producer retried the record";
}

/// Runs the checks. Also returns how many acknowledged records are lost, even if no guarantee covers them.
pub fn judge(seen: &Observed) -> (Findings, u64) {
    let mut findings = Findings::default();
    let lost = acknowledged::judge(seen, &mut findings);
    let (one_value, committed) = reads(seen);
    let (once, in_order) = copies_and_order(seen);
    for (id, count, nothing) in [
        ("C-OFF", one_value, "no offset was read twice"),
        ("C-CONT", no_gap_no_step_back(seen), "no record was read"),
        ("C-PHANTOM", no_phantom(seen), "no record was read"),
        ("C-ORD", in_order, "no record with a known offset was read back"),
        ("C-READ-HW", committed, "no consumer has read a record"),
        ("C-DUP", once, "no record was read back"),
    ] {
        count.add_to(&mut findings, id, nothing);
    }
    let written = seen.writers.iter().filter(|writer| !writer.acked.is_empty()).map(|writer| &seen.logs[writer.log]);
    findings.unread = written.filter(|log| !log.is_complete).map(|log| log.partition.clone()).collect();
    findings.unread.stable_sort();
    findings.unread.dedup();
    (findings, lost)
}

/// C-OFF and C-READ-HW.
fn reads(seen: &Observed) -> (Count, Count) {
    let mut one_value = Count::default();
    let mut committed = Count::default();
    for reading in &seen.readings {
        let log = &seen.logs[reading.log];
        let who = ("read by", reading.name.as_str());
        for (Run { offset, count, .. }, outcome) in reading.runs.iter().flat_map(|run| outcomes(run, log)) {
            committed.tally.judged += count;
            match outcome {
                RunOutcome::There => one_value.tally.judged += count,
                RunOutcome::Exempted(why) => one_value.tally.exempt(count as usize, why),
                RunOutcome::Replaced => one_value.add_violation(count, TWO_COUNTED_RECORDS, (log, offset), who),
                RunOutcome::Missing | RunOutcome::DeletedEarly => {
                    committed.add_violation(count, READ_RECORD_GONE, (log, offset), who);
                }
            }
        }
        // Each new leader exempts one response, if the log can have reached its epoch by then.
        let mut epochs = log.epoch_starts.iter().peekable();
        for (early, sent) in &reading.above_high_watermark {
            let count = early.end - early.start;
            while epochs.next_if(|start| **start < early.end).is_some() {}
            if epochs.next_if(|start| *start <= sent).is_some() {
                committed.tally.judged = committed.tally.judged.saturating_sub(count);
                committed.tally.exempt(count as usize, NEW_LEADER);
            } else {
                committed.add_violation(count, READ_ABOVE, (log, early.start), who);
            }
        }
    }
    (one_value, committed)
}

/// What one client has read of one log.
struct ReadRuns<'a> {
    /// The index of the log.
    log: usize,
    /// The name of the client.
    name: &'a str,
    runs: &'a [Run],
}

/// The readings of consumers and the final ones.
fn all_readings(seen: &Observed) -> impl Iterator<Item = ReadRuns<'_>> {
    let last =
        seen.logs.iter().enumerate().map(|(index, log)| ReadRuns { log: index, name: "read-back", runs: &log.runs });
    seen.readings
        .iter()
        .map(|reading| ReadRuns { log: reading.log, name: &reading.name, runs: &reading.runs })
        .chain(last)
}

fn no_gap_no_step_back(seen: &Observed) -> Count {
    let mut count = Count::default();
    for ReadRuns { log, name, runs } in all_readings(seen) {
        count.tally.judged += runs.iter().map(|run| run.count).sum::<u64>();
        for pair in runs.windows(2).filter(|pair| pair[0].end() != pair[1].offset) {
            if pair[1].offset < pair[0].end()
                && let Some(why) = seen.logs[log].why_lost(pair[1].offset)
            {
                count.tally.exempt_checked(why);
                continue;
            }
            let rule = if pair[0].end() < pair[1].offset { SKIPPED_OFFSETS } else { STEP_BACK };
            count.add_violation(1, rule, (&seen.logs[log], pair[1].offset), ("read by", name));
        }
    }
    count
}

fn no_phantom(seen: &Observed) -> Count {
    let mut count = Count::default();
    let failed: Vec<Numbers> = seen.writers.iter().map(|writer| Numbers::of(&writer.failed)).collect();
    for ReadRuns { log, name, runs } in all_readings(seen) {
        for run in runs {
            count.tally.judged += run.count;
            let writer = seen.writers.get(run.writer as usize).filter(|writer| writer.log == log);
            let sent = writer.map_or(0, |writer| writer.sent.saturating_sub(run.sequence).min(run.count));
            let log = &seen.logs[log];
            let who = ("read by", name);
            count.add_violation(run.count - sent, NEVER_SENT, (log, run.offset + sent), who);
            if let Some((refused, first)) = writer.and_then(|_| failed[run.writer as usize].among(run.sequences())) {
                let offset = run.offset + (first - run.sequence);
                count.add_violation(refused, FAILED_SEND, (log, offset), who);
            }
        }
    }
    count
}

/// C-DUP and C-ORD.
fn copies_and_order(seen: &Observed) -> (Count, Count) {
    let mut once = Count::default();
    let mut in_order = Count::default();
    let mut found = vec![Numbers::default(); seen.writers.len()];
    let repeated: Vec<Numbers> = seen.writers.iter().map(|writer| Numbers::of(&writer.repeated)).collect();
    for (log, run) in seen.logs.iter().flat_map(|log| log.runs.iter().map(move |run| (log, run))) {
        let index = run.writer as usize;
        let Some(writer) = seen.writers.get(index) else { continue };
        let who = ("sent by", writer.name.as_str());
        let mut copies = 0;
        once.tally.judged += run.count;
        for again in found[index].parts(run.sequences()) {
            let records = again.end - again.start;
            let offset = run.offset + (again.start - run.sequence);
            let exempted = match repeated[index].among(again) {
                Some((records, _)) if !writer.is_idempotent => records,
                _ => 0,
            };
            copies += records;
            once.tally.judged -= exempted;
            once.tally.exempt(exempted as usize, REPEATED);
            once.add_violation(records - exempted, THERE_TWICE, (log, offset), who);
        }
        if writer.is_idempotent {
            let early = found[index].end().saturating_sub(run.sequence).min(run.count);
            in_order.tally.judged += run.count;
            in_order.add_violation(early - copies, BEHIND_LATER_RECORD, (log, run.offset), who);
        }
        found[index].insert(run.sequences());
    }
    // Without idempotence only the acknowledged offsets have an order, and a lost record has no place in it.
    for (writer, repeated) in seen.writers.iter().zip(&repeated).filter(|(writer, _)| !writer.is_idempotent) {
        let log = &seen.logs[writer.log];
        let parts = writer.acked.iter().flat_map(|run| outcomes(run, log));
        let mut there: Vec<Run> =
            parts.filter_map(|(run, outcome)| (outcome == RunOutcome::There).then_some(run)).collect();
        there.stable_sort_by_key(|run| run.offset);
        let mut newest = 0;
        for run in there {
            let late = if run.sequence < newest { run.count } else { 0 };
            let exempted = match repeated.among(run.sequences()) {
                Some((records, _)) if late > 0 && !writer.is_one_by_one => records,
                _ => 0,
            };
            in_order.tally.judged += run.count - exempted;
            in_order.tally.exempt(exempted as usize, REPEATED);
            in_order.add_violation(late - exempted, BEHIND_LATER_RECORD, (log, run.offset), ("sent by", &writer.name));
            newest = newest.max(run.sequence);
        }
    }
    (once, in_order)
}
