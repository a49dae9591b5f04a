//! The result of running only the client-side (black-box) checks on a recorded history, as text and as JSON.

use history_checks::{ExemptItems, Findings, ReasonKind};
use serde::Serialize;

use crate::document::{Block, Document, Priority};
use crate::render::terminal::checked;
use crate::render::terminal::checks::{Checks, violations};
use crate::render::terminal::screen::frame::{begin_document, not_checked_warning};
use crate::render::terminal::screen::violation::{Failure, add_failure, add_other_violations};
use crate::result::exemption::Exemption;
use crate::result::not_checked::{NotChecked, obstacles};
use crate::result::rows::{CheckOutcome, CheckRow, first_violation};
use crate::text::layout::first_names;
use crate::text::style::Style;
use crate::verdict::failure_timeline::check_rows;
use crate::verdict::reason::{Verdict, VerdictReason};

/// The warning about partitions that were not read back names at most this many of them.
const MAX_NAMED_PARTITIONS: usize = 8;

/// The verdict and the findings of the checks on one recorded history.
#[derive(Clone, Debug, Serialize)]
pub struct CheckedHistory {
    pub verdict: Verdict,
    /// The reason of the verdict.
    pub why: String,
    pub checks: Vec<CheckRow>,
    /// The items that an exemption covers.
    pub excused: Vec<Exemption>,
    /// The partitions with acknowledged records that were not read back.
    pub unread: Vec<String>,
    /// The items that are gone or differ because Kafka does that on purpose, for example by compaction.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub by_design: Vec<Exemption>,
    /// The items that a check could not evaluate.
    #[serde(rename = "unjudged", skip_serializing_if = "Vec::is_empty")]
    pub not_judged: Vec<NotChecked>,
}

impl CheckedHistory {
    pub fn of(findings: Findings) -> Self {
        let unread: Vec<String> = findings.unread.iter().map(ToString::to_string).collect();
        let mut excused = Vec::new();
        let mut by_design = Vec::new();
        let mut not_judged = Vec::new();
        for &ExemptItems { slug, items, reason, .. } in &findings.set_aside {
            match reason.kind {
                ReasonKind::ByDesign => by_design.push(Exemption::new(slug, items, reason.why)),
                ReasonKind::Exemption => excused.push(Exemption::new(slug, items, reason.why)),
                ReasonKind::Unchecked | ReasonKind::Doubtful => not_judged.push(NotChecked::new(slug, items, reason)),
            }
        }
        let obstacle_texts: Vec<_> = obstacles(&not_judged, &[]).iter().map(ToString::to_string).collect();
        let (verdict, why) = match findings.broken().count() {
            broken @ 1.. => (Verdict::Safety, VerdictReason::Violations(broken).to_string()),
            _ if findings.passed() => (Verdict::Pass, "client-side (black-box) checks only".to_owned()),
            _ if !obstacle_texts.is_empty() => (Verdict::Inconclusive, obstacle_texts.join("; ")),
            _ if unread.is_empty() => (Verdict::Inconclusive, VerdictReason::NothingChecked.to_string()),
            _ => (Verdict::Inconclusive, "acknowledged records were not read back".to_owned()),
        };
        let checks = check_rows(findings.checks, &[], &[], &[]);
        Self { verdict, why, checks, excused, unread, by_design, not_judged }
    }

    /// The blocks of the full report: each violation with its evidence, the checks that passed, and last the verdict.
    /// `subject` names the history.
    pub fn full_report(&self, subject: &str, style: Style) -> Vec<Block> {
        let mut blocks = Vec::new();
        for (check, violation) in violations(&self.checks) {
            blocks.extend(checked::failure(&check.slug, violation, style));
            blocks.push(Block::gap());
        }

        let Self { checks: rows, excused: exempted, by_design, not_judged: not_checked, .. } = self;
        let checks = Checks { rows, exempted, by_design, not_checked };
        blocks.extend([checks.held_table(), checks.list(style)].concat());
        blocks.extend(checks.summary(true));
        blocks.extend(self.unread_warning());
        let word = self.verdict.word();
        let word = if self.verdict == Verdict::Pass { style.good(word) } else { style.bad(word) };
        blocks.push(Block::lines(format!("{word}   {subject}  {}", self.why)));
        blocks
    }

    /// The blocks on the screen: the verdict on `subject`, the first violation, and what could not be checked.
    pub fn document(&self, subject: &str, style: Style) -> Document {
        let mut document = begin_document(self.verdict, &self.why, subject, style);
        let failure = first_violation(&self.checks).map(|(check, violation)| Failure::new(&check.slug, violation, &[]));
        if let Some(failure) = &failure {
            add_failure(&mut document, failure);
        }
        add_other_violations(&mut document, &self.checks, failure.map(|failure| failure.check));

        let passed = self.checks.iter().filter(|check| matches!(check.outcome, CheckOutcome::Held { .. }));
        let passed: Vec<&str> = passed.map(|check| check.slug.as_str()).collect();
        document.add(Block::finding(Priority::Answer, "passed", &passed.join(", ")));

        document.add_all(Block::list(Priority::Decisive, "warning", self.unread_warning()));
        document.add_all(self.not_judged.iter().map(not_checked_warning));
        if self.verdict == Verdict::Inconclusive {
            let hint = "docs/reference/history.md says which lines each check needs";
            document.add(Block::finding(Priority::Cause, "hint", hint));
        }
        document.add(Block::gap());
        document
    }

    fn unread_warning(&self) -> Option<Block> {
        if self.unread.is_empty() {
            return None;
        }
        let names = first_names(&self.unread, MAX_NAMED_PARTITIONS);
        let text = format!(
            "{names}: no complete `read_back` in the history. A partition with transactions also needs a \
             `read_committed` read-back from the same offset"
        );
        Some(Block::paragraph("  unread   ", &text))
    }
}
