//! Counts how often a promise was judged and broken, and keeps the first breach.

use collections::{SortedMap, StableSort};

use crate::judgement::{Judgement, Violation};
use crate::premise;
use crate::reason::Reason;

/// How many items were set aside for each reason, of whatever kind.
pub type Excused = SortedMap<Reason, u64>;

/// The counts in the order in which reports list them: alphabetically by message.
pub fn in_report_order(excused: Excused) -> Vec<(Reason, u64)> {
    let mut rows = Vec::from_iter(excused);
    rows.stable_sort_by_key(|(reason, _)| reason.why);
    rows
}

#[derive(Clone, Default, Debug)]
#[non_exhaustive]
pub struct Tally {
    /// The items that were judged. An excused item is not among them.
    pub judged: u64,
    pub excused: Excused,
    broken: u64,
    first: Option<Violation>,
}

impl Tally {
    /// Counts a breach. Only the first one is described.
    pub fn breach(&mut self, violation: impl FnOnce() -> Violation) {
        self.broken += 1;
        if self.first.is_none() {
            self.first = Some(violation());
        }
    }

    /// Counts items that are not judged.
    pub fn excuse(&mut self, items: usize, why: impl Into<Reason>) {
        if items > 0 {
            *self.excused.entry(why.into()).or_default() += items as u64;
        }
    }

    /// Counts an item that breaks the promise: as excused if it has an `excuse`, else as judged and as a breach.
    pub fn count_breach(&mut self, excuse: Option<Reason>, violation: impl FnOnce() -> Violation) {
        self.judged += 1;
        self.breach_unless(excuse, violation);
    }

    /// Moves an item that was counted as judged to the excused ones.
    pub fn excuse_judged(&mut self, why: Reason) {
        self.judged = self.judged.saturating_sub(1);
        self.excuse(1, why);
    }

    /// An item that was counted as judged breaks the promise, unless it has an excuse.
    pub fn breach_unless(&mut self, excuse: Option<Reason>, violation: impl FnOnce() -> Violation) {
        match excuse {
            Some(why) => self.excuse_judged(why),
            None => self.breach(violation),
        }
    }

    /// The first breach so far.
    pub fn first(&self) -> Option<Violation> {
        self.first.clone().map(|first| Violation { count: self.broken, ..first })
    }

    /// The judgement. `nothing` says why there may have been nothing to judge.
    pub fn verdict(&mut self, nothing: &str) -> Judgement {
        match self.first.take() {
            Some(first) => Judgement::Violated(Box::new(Violation { count: self.broken, ..first })),
            None if self.excused.is_empty() => Judgement::held(self.judged, nothing),
            None => {
                // A missing premise comes first, because the report then lists the whole check as not judged.
                let unjudged = self.excused.keys().filter(|reason| reason.leaves_unjudged());
                let unjudged = unjudged.min_by_key(|reason| !premise::is_missing(reason.why));
                Judgement::held(self.judged, unjudged.map_or("every item was excused", |reason| reason.why))
            }
        }
    }
}
