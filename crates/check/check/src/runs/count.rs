//! A tally that counts many records at a time.

use protocol::Offset;

use super::model::Log;
use crate::judge::Findings;
use crate::judgement::{Judgement, Violation};
use crate::rule::Rule;
use crate::tally::Tally;

#[derive(Default)]
pub(super) struct Count {
    pub tally: Tally,
    broken: u64,
}

impl Count {
    /// `who` is the label and the name of the client that is concerned.
    #[track_caller]
    pub(super) fn add_violation(
        &mut self,
        records: u64,
        rule: &Rule,
        (log, offset): (&Log, u64),
        who: (&'static str, &str),
    ) {
        if records > 0 {
            self.broken += records;
            let violation = Violation::of(rule);
            self.tally.record_violation(|| {
                violation.with_place("record", (&log.partition, Offset(offset as i64))).with(who.0, who.1)
            });
        }
    }

    /// Adds the judgement of a check. `nothing` says why there may have been nothing to check.
    pub(super) fn add_to(mut self, findings: &mut Findings, id: &str, nothing: &str) {
        let mut judgement = self.tally.verdict(nothing);
        if let Judgement::Violated(violation) = &mut judgement {
            violation.count = self.broken;
        }
        findings.add(id, judgement, self.tally.excused);
    }
}
