//! A value with its recent past.
//!
//! A node handles a request at some moment between reading it and writing the response, so a rule asks what was true
//! at some moment of that window, or all the time. A value counts in the instant in which it was replaced, too.

use std::collections::VecDeque;

use protocol::run_time::Time;

/// The most changes that are kept. Before them everything is taken to be possible.
const KEPT: usize = 4_096;

/// Most windows have fewer changes, and need no search through all.
const RECENT: usize = 8;

pub struct Track<T> {
    /// Each value with the time at which it began. Invariant: not empty; the first time is 0 unless changes were
    /// dropped.
    values: VecDeque<(Time, T)>,
}

impl<T: Default> Default for Track<T> {
    fn default() -> Self {
        Self::new(T::default())
    }
}

impl<T> Track<T> {
    pub fn new(value: T) -> Self {
        Self { values: VecDeque::from([(Time::ZERO, value)]) }
    }

    pub fn set(&mut self, at: Time, value: T)
    where
        T: PartialEq,
    {
        if *self.now() != value {
            if self.values.len() == KEPT {
                self.values.pop_front();
            }
            self.values.push_back((at, value));
        }
    }

    pub fn now(&self) -> &T {
        &self.values[self.values.len() - 1].1
    }

    /// When the present value began.
    pub fn since(&self) -> Time {
        self.values[self.values.len() - 1].0
    }

    /// The place of the value with which the instant began, if it is still known.
    fn place(&self, at: Time) -> Option<usize> {
        if let Some(back) = self.values.iter().rev().take(RECENT).position(|(since, _)| *since < at) {
            return Some(self.values.len() - 1 - back);
        }
        self.values.partition_point(|(since, _)| *since < at.max(Time(1))).checked_sub(1)
    }

    /// The value with which this instant began.
    pub fn at(&self, at: Time) -> Option<&T> {
        Some(&self.values[self.place(at)?].1)
    }

    /// The known values from this time on, the newest first.
    pub fn during(&self, from: Time) -> impl Iterator<Item = &T> {
        self.values.range(self.place(from).unwrap_or(0)..).rev().map(|(_, value)| value)
    }

    /// Whether the condition may have held at some moment from this time on.
    pub fn ever(&self, from: Time, holds: impl Fn(&T) -> bool) -> bool {
        self.during(from).any(holds) || self.values[0].0 >= from.max(Time(1))
    }

    /// Whether the condition has certainly held from this time on.
    pub fn always(&self, from: Time, holds: impl Fn(&T) -> bool) -> bool {
        !self.ever(from, |value| !holds(value))
    }

    /// Since when the condition has held without a break; `None` if it does not hold now. The search ends at `from`,
    /// which is the earliest result.
    pub fn holds_since(&self, from: Time, holds: impl Fn(&T) -> bool) -> Option<Time> {
        let recent = self.values.range(self.place(from).unwrap_or(0)..).rev();
        recent.take_while(|(_, value)| holds(value)).last().map(|(since, _)| from.max(*since))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_counts_until_the_instant_in_which_it_ends() {
        let mut track = Track::new(1);
        track.set(Time(10), 2);
        track.set(Time(20), 3);
        assert!(track.ever(Time(10), |value| *value == 1));
        assert!(!track.ever(Time(11), |value| *value == 1));
        assert_eq!(track.holds_since(Time(0), |value| *value > 1), Some(Time(10)));
        assert_eq!(track.holds_since(Time(15), |value| *value > 1), Some(Time(15)));
    }

    #[test]
    fn a_forgotten_past_contradicts_nothing() {
        let mut track = Track::new(0);
        for at in 1..=2 * KEPT as u64 {
            track.set(Time(at), at);
        }
        assert!(track.ever(Time(5), |_| false));
        assert!(!track.always(Time(5), |_| true));
        assert!(track.always(Time(2 * KEPT as u64), |_| true));
    }
}
