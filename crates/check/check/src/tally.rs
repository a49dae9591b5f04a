//! Counts how often a guarantee was checked and violated, and keeps the first violation.

use collections::{SortedMap, StableSort};

use crate::judgement::{Judgement, Violation};
use crate::premise;
use crate::reason::Reason;

/// How many items were set aside for each reason, of whatever kind.
pub type ExemptionCounts = SortedMap<Reason, u64>;

/// The counts in the order in which reports list them: alphabetically by message.
pub fn in_report_order(exempted: ExemptionCounts) -> Vec<(Reason, u64)> {
    let mut rows = Vec::from_iter(exempted);
    rows.stable_sort_by_key(|(reason, _)| reason.why);
    rows
}

#[derive(Clone, Default, Debug)]
#[non_exhaustive]
pub struct Tally {
    /// The items that were checked. An exempted item is not among them.
    pub judged: u64,
    pub excused: ExemptionCounts,
    broken: u64,
    first: Option<Violation>,
    has_critical_violation: bool,
}

impl Tally {
    /// Counts a violation. Only the first one is described. It also names the rules of the later ones up to the first
    /// critical rule, so that a harmless violation cannot hide a loss.
    pub fn record_violation(&mut self, violation: impl FnOnce() -> Violation) {
        self.broken += 1;
        if self.first.is_some() && self.has_critical_violation {
            return;
        }

        let violation = violation();
        self.has_critical_violation = violation.is_critical();
        self.first = Some(match self.first.take() {
            Some(first) => first.followed_by(&violation),
            None => violation,
        });
    }

    /// Counts items that are not checked.
    pub fn exempt(&mut self, items: usize, why: impl Into<Reason>) {
        if items > 0 {
            *self.excused.entry(why.into()).or_default() += items as u64;
        }
    }

    /// Counts an item that violates the guarantee: as exempted if it has an `exemption`, else as checked and as a
    /// violation.
    pub fn count_violation(&mut self, exemption: Option<Reason>, violation: impl FnOnce() -> Violation) {
        self.judged += 1;
        self.violation_unless(exemption, violation);
    }

    /// Moves an item that was counted as checked to the exempted ones.
    pub fn exempt_checked(&mut self, why: Reason) {
        self.judged = self.judged.saturating_sub(1);
        self.exempt(1, why);
    }

    /// An item that was counted as checked violates the guarantee, unless it has an exemption.
    pub fn violation_unless(&mut self, exemption: Option<Reason>, violation: impl FnOnce() -> Violation) {
        match exemption {
            Some(why) => self.exempt_checked(why),
            None => self.record_violation(violation),
        }
    }

    /// The first violation so far.
    pub fn first(&self) -> Option<Violation> {
        self.first.clone().map(|first| Violation { count: self.broken, ..first })
    }

    /// The judgement. `nothing` says why there may have been nothing to check.
    pub fn verdict(&mut self, nothing: &str) -> Judgement {
        match self.first.take() {
            Some(first) => Judgement::Violated(Box::new(Violation { count: self.broken, ..first })),
            None if self.excused.is_empty() => Judgement::held(self.judged, nothing),
            None => {
                // A missing premise comes first, because the report then lists the whole check as not evaluated.
                let unchecked = self.excused.keys().filter(|reason| reason.leaves_unchecked());
                let unchecked = unchecked.min_by_key(|reason| !premise::is_missing(reason.why));
                Judgement::held(self.judged, unchecked.map_or("every item was exempt", |reason| reason.why))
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
    fn the_first_violation_names_the_later_rules_up_to_a_critical_one() {
        let late = rule("a/late", &[]);
        let large = rule("a/large", &[]);
        let lost = rule("a/lost", &[Tag::ClientHarm]);
        let mut tally = Tally::default();
        for rule in [&late, &late, &large, &large, &lost, &rule("a/other", &[])] {
            tally.record_violation(|| Violation::of(rule));
        }

        let first = tally.first().unwrap();
        assert_eq!((first.rule_name(), first.count), ("a/late", 6));
        let later = ["a/large", "a/lost"].map(|name| (LATER_RULE_LABEL, name.to_owned()));
        assert_eq!(Vec::from_iter(first.details().cloned()), later);
    }
}
