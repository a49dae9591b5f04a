//! Reports the checks of a run or of a recorded history: as a summary line, and as a full list.

use collections::SortedMap;

use crate::document::{Block, TableBuilder};
use crate::render::terminal::page::printed;
use crate::result::exemption::Exemption;
use crate::result::not_checked::NotChecked;
use crate::result::rows::{CheckOutcome, CheckRow, ViolationRow};
use crate::text::format::count;
use crate::text::style::Style;

/// The summary lists at most this many reasons for unchecked items. If there are more, it shows only how many items
/// each check left unchecked.
const MAX_REASONS_IN_SUMMARY: usize = 4;

/// The name of a check that evaluated no item, and the reason.
type IdleCheck<'a> = (&'a str, &'a str);

/// A check that found no violation.
#[derive(Clone, Copy)]
struct PassedCheck<'a> {
    slug: &'a str,
    checked_items: u64,
    /// The noun for the checked items, such as `records`.
    unit: &'a str,
}

/// The violated checks, each with its first violation.
pub(super) fn violations(checks: &[CheckRow]) -> impl Iterator<Item = (&CheckRow, &ViolationRow)> {
    checks.iter().filter_map(|check| match &check.outcome {
        CheckOutcome::Violated(violation) => Some((check, violation.as_ref())),
        _ => None,
    })
}

/// The outcome of each check, and the items that the checks did not evaluate.
pub(super) struct Checks<'a> {
    pub rows: &'a [CheckRow],
    pub exempted: &'a [Exemption],
    pub by_design: &'a [Exemption],
    pub not_checked: &'a [NotChecked],
}

impl Checks<'_> {
    fn held(&self) -> impl Iterator<Item = PassedCheck<'_>> {
        self.rows.iter().filter_map(|row| match &row.outcome {
            CheckOutcome::Held { judged, unit } => Some(PassedCheck { slug: &row.slug, checked_items: *judged, unit }),
            _ => None,
        })
    }

    /// The checks that evaluated no item: first the checks that exempted every item, then the checks that had no items.
    fn idle_checks(&self) -> (Vec<IdleCheck<'_>>, Vec<IdleCheck<'_>>) {
        let idle_checks = self.rows.iter().filter_map(|row| match &row.outcome {
            CheckOutcome::NothingToJudge { why } => Some((row.slug.as_str(), why.as_str())),
            _ => None,
        });
        idle_checks
            .partition(|(slug, _)| self.exempted.iter().chain(self.by_design).any(|exemption| exemption.slug == *slug))
    }

    /// The names of the checks that did not run because a precondition was not met or they were not requested, grouped
    /// by the reason.
    fn skipped_checks(&self) -> SortedMap<&str, Vec<&str>> {
        let mut by_reason: SortedMap<&str, Vec<&str>> = SortedMap::new();
        for row in self.rows {
            if let CheckOutcome::NotJudged { why } = &row.outcome {
                by_reason.entry(why).or_default().push(&row.slug);
            }
        }
        by_reason
    }

    /// A paragraph for each reason why items were not checked.
    fn not_checked_reasons(&self) -> impl Iterator<Item = Block> {
        self.not_checked.iter().map(|row| Block::words("  unjudged ", &row.to_string()))
    }

    /// One line of counts, and the violated checks. `is_listed` says whether the report also has the full list
    /// of [`Self::list`].
    pub(super) fn summary(&self, is_listed: bool) -> Vec<Block> {
        let held = self.held().count();
        let mut text = match held + violations(self.rows).count() {
            0 => "nothing checked".to_owned(),
            all => {
                format!("{held}/{all} held, items checked {}", count(self.held().map(|held| held.checked_items).sum()))
            }
        };
        text.push_str(&format!(", exempted {}", count(self.exempted.iter().map(|exemption| exemption.items).sum())));
        if !self.by_design.is_empty() {
            text.push_str(&format!(", by design {}", count(self.by_design.iter().map(|row| row.items).sum())));
        }
        let (all_exempted, empty) = self.idle_checks();
        for (checks, what) in [(&all_exempted, "exempted every item"), (&empty, "had nothing to check")] {
            if !checks.is_empty() {
                text.push_str(&format!("; {} {what}", checks.len()));
            }
        }
        let skipped_checks: usize = self.skipped_checks().values().map(Vec::len).sum();
        if skipped_checks > 0 {
            text.push_str(&format!("; {skipped_checks} not checked"));
        }
        text.push_str(if is_listed { "" } else { " (-v lists all)" });
        let mut blocks = vec![Block::words("  checks   ", &text)];

        for (CheckRow { slug, .. }, violation) in violations(self.rows) {
            let allowed = if violation.allowed { " (allowed)" } else { "" };
            let text = format!("{slug} — {}{allowed}", violation.claim);
            blocks.push(Block::words("  violated ", &text).painted(Style::bad));
        }
        if is_listed {
            return blocks;
        }
        // The reasons are listed if there are few, or if one of them keeps the run from passing.
        if self.not_checked.len() <= MAX_REASONS_IN_SUMMARY || self.not_checked.iter().any(|row| row.prevents_pass) {
            blocks.extend(self.not_checked_reasons());
        } else {
            let unchecked = self.not_checked.iter().map(|row| (row.slug.as_str(), row.items));
            blocks.extend(self.shares("  unjudged ", unchecked));
        }
        blocks.extend(self.shares("  exempted ", self.exempted.iter().map(|row| (row.slug.as_str(), row.items))));
        blocks
    }

    /// How many of each check's items are among the given ones, such as `durability 3 of 1 200`.
    fn shares<'a>(&self, label: &str, items_by_slug: impl Iterator<Item = (&'a str, u64)>) -> Option<Block> {
        let mut by_check: SortedMap<&str, u64> = SortedMap::new();
        for (slug, items) in items_by_slug {
            *by_check.entry(slug).or_default() += items;
        }
        if by_check.is_empty() {
            return None;
        }
        let (all_exempted, _) = self.idle_checks();
        let words = by_check.into_iter().map(|(slug, items)| match self.held().find(|held| held.slug == slug) {
            Some(PassedCheck { checked_items, .. }) => {
                format!("{slug} {} of {}", count(items), count(items + checked_items))
            }
            None if all_exempted.iter().any(|(name, _)| *name == slug) => format!("{slug} all {}", count(items)),
            None => format!("{slug} {}", count(items)),
        });
        Some(Block::phrases(label, words.collect(), " · "))
    }

    /// What each check that found no violation has evaluated.
    pub(super) fn held_table(&self) -> Vec<Block> {
        let mut table = TableBuilder::new(self.held());
        table.add("held", |check| check.slug);
        table.add("items", |check| check.unit);
        table.add("judged", |check| count(check.checked_items));
        table.into_section(2)
    }

    /// What the checks exempted and left unchecked.
    pub(super) fn list(&self, style: Style) -> Vec<Block> {
        let mut blocks = Vec::new();
        for (label, rows) in [("  design   ", self.by_design), ("  exempted ", self.exempted)] {
            for Exemption { slug, items, why } in rows {
                blocks.push(Block::words(label, &format!("{slug}: {}, because {why}", count(*items))));
            }
        }
        blocks.extend(self.not_checked_reasons());
        for (why, slugs) in self.skipped_checks() {
            if self.not_checked.iter().all(|row| row.why != why) {
                blocks.push(Block::words("  unjudged ", &format!("{}: {why}", slugs.join(", "))).painted(Style::dim));
            }
        }

        // Without `-v`, the checks that had no items share one line.
        let (mut explained, empty) = self.idle_checks();
        let mut shared_line = None;
        if style.verbose {
            explained.extend(empty);
        } else if !empty.is_empty() {
            let slugs: Vec<&str> = empty.iter().map(|(slug, _)| *slug).collect();
            shared_line = Some(format!("{} had nothing to check (-v says why)", slugs.join(", ")));
        }
        for text in explained.iter().map(|(slug, why)| format!("{slug}: {}", printed(why))).chain(shared_line) {
            blocks.push(Block::words("  idle     ", &text).painted(Style::dim));
        }
        blocks
    }
}
