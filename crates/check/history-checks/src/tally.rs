//! Counts how often a guarantee was checked and violated, and keeps the first violation.

use collections::{SortedMap, StableSort};

use crate::judgement::{Judgement, Violation};
use crate::premise;
use crate::reason::Reason;

/// How many items a check skipped for each reason. This includes reasons of every kind.
pub type ExemptionCounts = SortedMap<Reason, u64>;

/// Sorts the counts as reports list them: alphabetically by the text of the reason.
pub fn in_report_order(exempted: ExemptionCounts) -> Vec<(Reason, u64)> {
    let mut rows = Vec::from_iter(exempted);
    rows.stable_sort_by_key(|(reason, _)| reason.why);
    rows
}

/// The running totals of one check.
#[derive(Clone, Default, Debug)]
pub struct Tally {
    /// The number of items that were checked. Exempted items are not included.
    pub checked: u64,
    /// The number of items that were skipped, by reason.
    pub exempted: ExemptionCounts,
    violation_count: u64,
    first_violation: Option<Violation>,
    has_critical_violation: bool,
}

impl Tally {
    /// Counts a violation. Only the first violation is kept with its evidence. The rule names of later violations are
    /// appended to that evidence, up to the first critical rule, so that a harmless violation cannot hide data loss.
    pub fn record_violation(&mut self, violation: impl FnOnce() -> Violation) {
        self.violation_count += 1;
        if self.first_violation.is_some() && self.has_critical_violation {
            return;
        }

        let violation = violation();
        self.has_critical_violation = violation.is_critical;
        self.first_violation = Some(match self.first_violation.take() {
            Some(first) => first.with_later_rule_noted(&violation),
            None => violation,
        });
    }

    /// Counts items that the check skips for a reason.
    pub fn exempt(&mut self, items: usize, reason: impl Into<Reason>) {
        if items > 0 {
            *self.exempted.entry(reason.into()).or_default() += items as u64;
        }
    }

    /// Counts a new item that violates the guarantee. With an `exemption` the item counts as exempted. Otherwise it
    /// counts as checked and as a violation.
    pub fn count_violation(&mut self, exemption: Option<Reason>, violation: impl FnOnce() -> Violation) {
        self.checked += 1;
        self.violation_unless(exemption, violation);
    }

    /// Exempts an item that the caller has already counted as checked.
    pub fn exempt_checked(&mut self, reason: Reason) {
        self.checked = self.checked.saturating_sub(1);
        self.exempt(1, reason);
    }

    /// Like [`Self::count_violation`], for an item that the caller has already counted as checked.
    pub fn violation_unless(&mut self, exemption: Option<Reason>, violation: impl FnOnce() -> Violation) {
        match exemption {
            Some(reason) => self.exempt_checked(reason),
            None => self.record_violation(violation),
        }
    }

    /// The first violation so far.
    pub fn first(&self) -> Option<Violation> {
        self.first_violation.clone().map(|first| Violation { count: self.violation_count, ..first })
    }

    /// Returns the result of the check. `why_no_items` is the explanation to report if the check had no items at all.
    pub fn take_judgement(&mut self, why_no_items: &str) -> Judgement {
        match self.first_violation.take() {
            Some(first) => Judgement::Violated(Box::new(Violation { count: self.violation_count, ..first })),
            None if self.exempted.is_empty() => Judgement::held(self.checked, why_no_items),
            None => {
                // If no item was checked, one reason explains why. Prefer a missing premise, because the report then
                // lists the whole check as not evaluated.
                let unchecked = self.exempted.keys().filter(|reason| reason.leaves_unchecked());
                let unchecked = unchecked.min_by_key(|reason| !premise::is_missing(reason.why));
                Judgement::held(self.checked, unchecked.map_or("every item was exempt", |reason| reason.why))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judgement::LATER_RULE_LABEL;
    use crate::rule::{Rule, Tag};

    const fn rule(name: &'static str, tags: &'static [Tag]) -> Rule {
        Rule { name, message: "", doc: "", tags, also_in: &[] }
    }

    #[test]
    fn the_first_violation_lists_later_violated_rules_up_to_the_first_critical_one() {
        let late = rule("a/late", &[]);
        let large = rule("a/large", &[]);
        let critical = rule("a/lost", &[Tag::ClientHarm]);
        let mut tally = Tally::default();
        for rule in [&late, &late, &large, &large, &critical, &rule("a/other", &[])] {
            tally.record_violation(|| Violation::of(rule));
        }

        let first = tally.first().unwrap();
        assert_eq!((first.rule_name(), first.count), ("a/late", 6));
        let later_rules = ["a/large", "a/lost"].map(|name| (LATER_RULE_LABEL, name.to_owned()));
        assert_eq!(first.evidence, later_rules);
    }
}
