//! What has become of the records of a run in the final log.

use history::Premise;
use protocol::Offset;

use super::model::{Log, Mark, Run};
use crate::premise::guards_records;
use crate::reason::{Reason, reasons};

reasons! {
    /// In a run that counts records instead of storing each one, covers records that retention was allowed to delete.
    EXPIRED: ByDesign = "deleted-by-retention", "retention.ms or retention.bytes allowed the record to be deleted";
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum RunOutcome {
    There,
    /// It need not be there, for this reason.
    Exempted(Reason),
    DeletedEarly,
    /// The log has another record at its offset.
    Replaced,
    /// The log has none there.
    Missing,
}

/// The parts of a run in order, each with its outcome. What lies behind the read part of an incomplete log has none.
pub(super) fn outcomes(run: &Run, log: &Log) -> Vec<(Run, RunOutcome)> {
    let end = if log.is_complete { run.end() } else { log.read.end.clamp(run.offset, run.end()) };
    let mut parts = Vec::new();
    let mut at = run.offset;
    let mut up_to = |offset: u64, outcome: RunOutcome| {
        let to = offset.clamp(at, end);
        parts.extend((at < to).then(|| (run.part(at..to), outcome)));
        at = to;
    };
    let early = &log.deleted_early[log.deleted_early.partition_point(|early| early.end <= run.offset)..];
    for early in early.iter().take_while(|early| early.start < end) {
        up_to(early.start.min(log.read.start), RunOutcome::Exempted(EXPIRED));
        up_to(early.end.min(log.read.start), RunOutcome::DeletedEarly);
    }
    up_to(log.seen_start.min(log.read.start), RunOutcome::Exempted(EXPIRED));
    let later = &log.runs[log.runs.partition_point(|there| there.end() <= run.offset)..];
    for there in later.iter().take_while(|there| there.offset < end) {
        up_to(there.offset, RunOutcome::Missing);
        up_to(there.end(), if there.agrees_with(run) { RunOutcome::There } else { RunOutcome::Replaced });
    }
    up_to(end, RunOutcome::Missing);
    for (part, outcome) in &mut parts {
        let unpromised = match outcome {
            RunOutcome::DeletedEarly => log.why_deleted(),
            RunOutcome::Replaced | RunOutcome::Missing => log.why_lost(part.offset),
            RunOutcome::There | RunOutcome::Exempted(_) => None,
        };
        if let Some(why) = unpromised {
            *outcome = RunOutcome::Exempted(why);
        }
    }
    parts
}

impl Log {
    /// Why an early deletion is not checked.
    fn why_deleted(&self) -> Option<Reason> {
        let missing = self.missing_premises.iter().find(|it| it.premise == Premise::Retention)?;
        Some(Reason::without(missing.premise))
    }

    /// Why a loss from this offset on is not checked.
    pub(super) fn why_lost(&self, offset: u64) -> Option<Reason> {
        let offset = Offset(offset.cast_signed());
        let mut all = self.missing_premises.iter();
        let missing = all.find(|it| guards_records(it.premise) && it.offsets.contains(&offset))?;
        Some(Reason::without(missing.premise))
    }

    /// Checks a log start that a response has shown by `now_ns`. The log has got at most `sent_bytes` so far.
    pub fn note_start(&mut self, start: u64, now_ns: u64, sent_bytes: u64) {
        let deleted = self.seen_start..start;
        if deleted.is_empty() {
            return;
        }
        // Timestamps are whole milliseconds, so an age may look up to one longer.
        let is_due = |mark: &Mark| {
            self.retention.ms.is_some_and(|ms| now_ns.saturating_sub(mark.made_ns).div_ceil(1_000_000) >= ms)
                || self.retention.bytes.is_some_and(|bytes| sent_bytes.saturating_sub(mark.bytes_before) >= bytes)
        };
        let passed = self.marks.partition_point(|mark| mark.offset < start);
        let early = self.marks[..passed].iter().find(|mark| !is_due(mark));
        self.deleted_early.extend(early.map(|mark| mark.offset.max(deleted.start)..start));
        // The last one also stands for the records behind the start.
        self.marks.drain(..passed - 1);
        self.seen_start = start;
    }
}
