//! Counts how often a promise was judged and broken, and keeps the first breach.

use crate::judgement::{Judgement, Violation};

#[derive(Default, Debug)]
#[non_exhaustive]
pub struct Tally {
    pub judged: u64,
    /// How many items were excused, and the event that excuses each.
    pub excused: Option<(u64, &'static str)>,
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

    pub fn excuse(&mut self, items: usize, why: &'static str) {
        if items > 0 {
            self.excused.get_or_insert((0, why)).0 += items as u64;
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
            None => Judgement::held(self.judged, nothing),
        }
    }
}
