//! A value with its recent past.
//!
//! A node handles a request at some moment between reading it and writing the response, so a rule asks what was true
//! at some moment of that window, or all the time. A value counts in the instant in which it was replaced, too.

use std::collections::VecDeque;

/// The most changes that are kept. Before them everything is taken to be possible.
const KEPT: usize = 4_096;

/// Most windows have fewer changes, and need no search through all.
const RECENT: usize = 8;

pub struct Track<T> {
    /// Each value with the time at which it began. Invariant: not empty; the first time is 0 unless changes were
    /// dropped.
    values: VecDeque<(u64, T)>,
}

impl<T: Default> Default for Track<T> {
    fn default() -> Self {
        Self::new(T::default())
    }
}

impl<T> Track<T> {
    pub fn new(value: T) -> Self {
        Self { values: VecDeque::from([(0, value)]) }
    }

    pub fn set(&mut self, at_ns: u64, value: T)
    where
        T: PartialEq,
    {
        if *self.now() != value {
            if self.values.len() == KEPT {
                self.values.pop_front();
            }
            self.values.push_back((at_ns, value));
        }
    }

    pub fn now(&self) -> &T {
        &self.values[self.values.len() - 1].1
    }

    /// When the present value began.
    pub fn since(&self) -> u64 {
        self.values[self.values.len() - 1].0
    }

    /// The place of the value with which the instant began, if it is still known.
    fn place(&self, at_ns: u64) -> Option<usize> {
        if let Some(back) = self.values.iter().rev().take(RECENT).position(|(since, _)| *since < at_ns) {
            return Some(self.values.len() - 1 - back);
        }
        self.values.partition_point(|(since, _)| *since < at_ns.max(1)).checked_sub(1)
    }

    /// The value with which this instant began.
    pub fn at(&self, at_ns: u64) -> Option<&T> {
        Some(&self.values[self.place(at_ns)?].1)
    }

    /// The known values from this time on, the newest first.
    pub fn during(&self, from_ns: u64) -> impl Iterator<Item = &T> {
        self.values.range(self.place(from_ns).unwrap_or(0)..).rev().map(|(_, value)| value)
    }

    /// Whether the condition may have held at some moment from this time on.
    pub fn ever(&self, from_ns: u64, holds: impl Fn(&T) -> bool) -> bool {
        self.during(from_ns).any(holds) || self.values[0].0 >= from_ns.max(1)
    }

    /// Whether the condition has certainly held from this time on.
    pub fn always(&self, from_ns: u64, holds: impl Fn(&T) -> bool) -> bool {
        !self.ever(from_ns, |value| !holds(value))
    }

    /// Since when the condition has held without a break; `None` if it does not hold now. The search ends at `from_ns`,
    /// which is the earliest result.
    pub fn holds_since(&self, from_ns: u64, holds: impl Fn(&T) -> bool) -> Option<u64> {
        let recent = self.values.range(self.place(from_ns).unwrap_or(0)..).rev();
        recent.take_while(|(_, value)| holds(value)).last().map(|(since, _)| from_ns.max(*since))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_counts_until_the_instant_in_which_it_ends() {
        let mut track = Track::new(1);
        track.set(10, 2);
        track.set(20, 3);
        assert!(track.ever(10, |value| *value == 1));
        assert!(!track.ever(11, |value| *value == 1));
        assert_eq!(track.holds_since(0, |value| *value > 1), Some(10));
        assert_eq!(track.holds_since(15, |value| *value > 1), Some(15));
    }

    #[test]
    fn a_forgotten_past_contradicts_nothing() {
        let mut track = Track::new(0);
        for at in 1..=2 * KEPT as u64 {
            track.set(at, at);
        }
        assert!(track.ever(5, |_| false));
        assert!(!track.always(5, |_| true));
        assert!(track.always(2 * KEPT as u64, |_| true));
    }
}
