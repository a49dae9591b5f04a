//! The black-box checks for the load generator. They judge runs of records, so that a record takes no memory.

mod model;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::ops::Range;

use protocol::Offset;

use crate::judge::Findings;
use crate::judgement::{Judgement, Violation};
use crate::tally::Tally;

pub use model::{FOREIGN, Log, Reading, Run, Seen, Writer};

const EXPIRED: &str = "the record lies below the start of a log with retention";
const UNPROTECTED: &str = "a record that is acknowledged with acks=1 may be lost with its leader";
const REPEATED: &str = "a producer without idempotence has sent the record again";

/// Runs the checks. Also returns how many acknowledged records are lost, even if no promise covers them.
pub fn judge(seen: &Seen) -> (Findings, u64) {
    let mut findings = Findings::default();
    let (durable, lost) = acked_durable(seen);
    let (one_value, committed) = reads(seen);
    let (once, in_order) = copies_and_order(seen);
    for (id, mut count, nothing) in [
        ("C-ACK", durable, "no record that was acknowledged with acks=all was read back"),
        ("C-OFF", one_value, "no offset was read twice"),
        ("C-CONT", no_gap_no_step_back(seen), "no record was read"),
        ("C-PHANTOM", no_phantom(seen), "no record was read"),
        ("C-ORD", in_order, "no producer was promised an order"),
        ("C-READ-HW", committed, "no consumer has read a record"),
        ("C-DUP", once, "no record was read back"),
    ] {
        let mut judgement = count.tally.verdict(nothing);
        if let Judgement::Violated(violation) = &mut judgement {
            violation.count = count.broken;
        }
        findings.add(id, judgement, count.tally.excused);
    }
    let written = seen.writers.iter().filter(|writer| !writer.acked.is_empty()).map(|writer| &seen.logs[writer.log]);
    findings.unread = written.filter(|log| !log.is_complete).map(|log| log.partition.clone()).collect();
    findings.unread.sort();
    findings.unread.dedup();
    (findings, lost)
}

/// A tally that counts many records at a time.
#[derive(Default)]
struct Count {
    tally: Tally,
    broken: u64,
}

impl Count {
    /// `who` is the label and the name of the client that is concerned.
    #[track_caller]
    fn breach(&mut self, records: u64, claim: &str, (log, offset): (&Log, u64), who: (&'static str, &str)) {
        if records > 0 {
            self.broken += records;
            let violation = Violation::new(claim);
            self.tally
                .breach(|| violation.with_place("record", (&log.partition, Offset(offset as i64))).with(who.0, who.1));
        }
    }
}

/// How a run compares with its log. Records behind the part that was read of an incomplete log are not counted.
#[derive(Default)]
struct Comparison {
    expired: u64,
    same: u64,
    /// The log has another record at the offset.
    other: u64,
    /// The log has none there.
    missing: u64,
    /// The first offset that is one of the last two kinds.
    wrong_at: u64,
}

fn compare(run: &Run, log: &Log) -> Comparison {
    let from = if log.has_retention { log.read.start.clamp(run.offset, run.end()) } else { run.offset };
    let to = if log.is_complete { run.end() } else { log.read.end.clamp(from, run.end()) };
    let mut result = Comparison { expired: from - run.offset, wrong_at: from, ..Comparison::default() };
    let later = &log.runs[log.runs.partition_point(|there| there.end() <= from)..];
    for there in later.iter().take_while(|there| there.offset < to) {
        let shared = there.offset.max(from)..there.end().min(to);
        let is_same = there.agrees_with(run);
        *if is_same { &mut result.same } else { &mut result.other } += shared.end.saturating_sub(shared.start);
        if is_same && result.wrong_at == shared.start {
            result.wrong_at = shared.end;
        }
    }
    Comparison { missing: (to - from).saturating_sub(result.same + result.other), ..result }
}

fn acked_durable(seen: &Seen) -> (Count, u64) {
    let mut count = Count::default();
    let mut lost = 0;
    for writer in &seen.writers {
        let log = &seen.logs[writer.log];
        for found in writer.acked.iter().map(|run| compare(run, log)) {
            let gone = found.other + found.missing;
            lost += gone;
            if writer.is_durable {
                count.tally.judged += found.same + gone;
                count.tally.excuse(found.expired as usize, EXPIRED);
                count.breach(gone, "an acknowledged record is gone", (log, found.wrong_at), ("acked to", &writer.name));
            } else {
                count.tally.excuse(gone as usize, UNPROTECTED);
            }
        }
    }
    (count, lost)
}

/// C-OFF and C-READ-HW.
///
/// The high watermark in a Fetch response is no evidence: Kafka takes it before it reads the records.
fn reads(seen: &Seen) -> (Count, Count) {
    let (mut one_value, mut committed) = (Count::default(), Count::default());
    for reading in &seen.readings {
        let log = &seen.logs[reading.log];
        let who = ("read by", reading.name.as_str());
        for run in &reading.runs {
            let found = compare(run, log);
            let place = (log, found.wrong_at);
            one_value.tally.judged += found.same + found.other;
            one_value.tally.excuse(found.expired as usize, EXPIRED);
            one_value.breach(found.other, "an offset has had two different records", place, who);
            committed.tally.judged += run.count;
            committed.breach(found.missing, "a record that a consumer has read is gone", place, who);
        }
    }
    (one_value, committed)
}

/// The readings of consumers and the final ones, each with the index of its log and the name of its client.
fn all_readings(seen: &Seen) -> impl Iterator<Item = (usize, &str, &[Run])> {
    let last = seen.logs.iter().enumerate().map(|(index, log)| (index, "read-back", &log.runs[..]));
    seen.readings.iter().map(|reading| (reading.log, reading.name.as_str(), &reading.runs[..])).chain(last)
}

fn no_gap_no_step_back(seen: &Seen) -> Count {
    let mut count = Count::default();
    for (log, name, runs) in all_readings(seen) {
        count.tally.judged += runs.iter().map(|run| run.count).sum::<u64>();
        for pair in runs.windows(2).filter(|pair| pair[0].end() != pair[1].offset) {
            let claim =
                if pair[0].end() < pair[1].offset { "a consumer skipped offsets" } else { "a consumer stepped back" };
            count.breach(1, claim, (&seen.logs[log], pair[1].offset), ("read by", name));
        }
    }
    count
}

fn no_phantom(seen: &Seen) -> Count {
    let mut count = Count::default();
    let failed: Vec<Numbers> = seen.writers.iter().map(|writer| Numbers::of(&writer.failed)).collect();
    for (log, name, runs) in all_readings(seen) {
        for run in runs {
            count.tally.judged += run.count;
            let writer = seen.writers.get(run.writer as usize).filter(|writer| writer.log == log);
            let sent = writer.map_or(0, |writer| writer.sent.saturating_sub(run.sequence).min(run.count));
            let (log, who) = (&seen.logs[log], ("read by", name));
            count.breach(
                run.count - sent,
                "a record was read that nobody has sent there",
                (log, run.offset + sent),
                who,
            );
            if let Some((refused, first)) = writer.and_then(|_| failed[run.writer as usize].among(run.sequences())) {
                let offset = run.offset + (first - run.sequence);
                count.breach(refused, "a record was read whose send had certainly failed", (log, offset), who);
            }
        }
    }
    count
}

/// C-DUP and C-ORD.
fn copies_and_order(seen: &Seen) -> (Count, Count) {
    const DISORDER: &str = "a record lies behind one that its producer sent later";
    let (mut once, mut in_order) = (Count::default(), Count::default());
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
            let excused =
                repeated[index].among(again).filter(|_| !writer.is_idempotent).map_or(0, |(records, _)| records);
            copies += records;
            once.tally.judged -= excused;
            once.tally.excuse(excused as usize, REPEATED);
            once.breach(records - excused, "a record is there twice", (log, offset), who);
        }
        if writer.is_idempotent {
            let early = found[index].end().saturating_sub(run.sequence).min(run.count);
            in_order.tally.judged += run.count;
            in_order.breach(early - copies, DISORDER, (log, run.offset), who);
        }
        found[index].insert(run.sequences());
    }
    // Without idempotence only the acknowledged offsets have an order, and a lost record has no place in it.
    for writer in seen.writers.iter().filter(|writer| writer.is_one_by_one && !writer.is_idempotent) {
        let log = &seen.logs[writer.log];
        let mut there: Vec<_> = writer.acked.iter().map(|run| (run, compare(run, log).same)).collect();
        there.retain(|(_, same)| *same > 0);
        there.sort_by_key(|(run, _)| run.sequence);
        in_order.tally.judged += there.iter().map(|(_, same)| same).sum::<u64>();
        for pair in there.windows(2).filter(|pair| pair[1].0.offset < pair[0].0.offset) {
            in_order.breach(pair[0].1, DISORDER, (log, pair[0].0.offset), ("sent by", &writer.name));
        }
    }
    (once, in_order)
}

/// A set of sequence numbers: the start of each range by its end. Invariant: no two ranges touch.
#[derive(Clone, Default)]
struct Numbers(BTreeMap<u64, u64>);

impl Numbers {
    fn of(ranges: &[Range<u64>]) -> Self {
        let mut numbers = Self::default();
        ranges.iter().for_each(|range| numbers.insert(range.clone()));
        numbers
    }

    fn insert(&mut self, mut new: Range<u64>) {
        while let Some((&end, &start)) = self.0.range(new.start..).next().filter(|(_, start)| **start <= new.end) {
            self.0.remove(&end);
            new = new.start.min(start)..new.end.max(end);
        }
        self.0.insert(new.end, new.start);
    }

    fn end(&self) -> u64 {
        self.0.last_key_value().map_or(0, |(end, _)| *end)
    }

    /// The parts of a range that are in the set.
    fn parts(&self, Range { start, end }: Range<u64>) -> impl Iterator<Item = Range<u64>> {
        let touched = self.0.range(start + 1..).take_while(move |(_, from)| **from < end);
        touched.map(move |(to, from)| start.max(*from)..end.min(*to))
    }

    /// How many numbers of a range are in the set, and the first of them.
    fn among(&self, range: Range<u64>) -> Option<(u64, u64)> {
        self.parts(range).map(|part| (part.end - part.start, part.start)).reduce(|sum, part| (sum.0 + part.0, sum.1))
    }
}
