//! Counts how often a promise was judged and broken, and keeps the first breach.

use crate::checker::judgement::{Judgement, Violation};

#[derive(Default, Debug)]
pub struct Tally {
    pub judged: u64,
    pub excused: u64,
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
