//! A value together with its recent history.
//!
//! A node handles a request at some moment between reading the request and writing the response. A rule therefore asks
//! whether a condition held at some moment of that window, or throughout the window. In the instant of a change, both
//! the old and the new value count.

use std::collections::VecDeque;

use protocol::run_time::Time;

/// The maximum number of values that are kept. About the time before them, any condition counts as possibly true.
const MAX_VALUES: usize = 4_096;

/// Most lookups concern the last few changes, so this many are searched linearly before the binary search.
const LINEAR_SEARCH_LENGTH: usize = 8;

/// A value that remembers its earlier values, and when each of them began.
pub struct TrackedValue<T> {
    /// The current value. It is stored inline, because most lookups need no other.
    now: T,
    /// When the current value began.
    since: Time,
    /// Each earlier value with the time at which it began, oldest first. Invariant: the first time is 0 unless values
    /// were dropped; while the list is empty, `since` is 0.
    past: VecDeque<(Time, T)>,
}

impl<T: Default> Default for TrackedValue<T> {
    fn default() -> Self {
        Self::new(T::default())
    }
}

impl<T> TrackedValue<T> {
    pub fn new(value: T) -> Self {
        Self { now: value, since: Time::ZERO, past: VecDeque::new() }
    }

    pub fn set(&mut self, at: Time, value: T)
    where
        T: PartialEq,
    {
        if self.now != value {
            if self.past.len() + 1 == MAX_VALUES {
                self.past.pop_front();
            }
            self.past.push_back((self.since, std::mem::replace(&mut self.now, value)));
            self.since = at;
        }
    }

    pub fn now(&self) -> &T {
        &self.now
    }

    /// When the current value began.
    pub fn since(&self) -> Time {
        self.since
    }

    /// The value just before any change in the instant `at`, or `None` if that value was dropped.
    pub fn at(&self, at: Time) -> Option<&T> {
        if began_before(self.since, at) {
            return Some(&self.now);
        }
        if let Some((_, value)) =
            self.past.iter().rev().take(LINEAR_SEARCH_LENGTH).find(|(since, _)| began_before(*since, at))
        {
            return Some(value);
        }
        let index = self.past.partition_point(|(since, _)| began_before(*since, at)).checked_sub(1)?;
        Some(&self.past[index].1)
    }

    /// The known values from the time `from` until now, newest first.
    pub(crate) fn values_since(&self, from: Time) -> impl Iterator<Item = &T> {
        std::iter::once(&self.now).chain(self.replaced_since(from).map(|(_, value)| value))
    }

    /// The known values that were replaced at or after `from`, newest first.
    fn replaced_since(&self, from: Time) -> impl Iterator<Item = &(Time, T)> {
        let mut replaced_at = self.since;
        let mut index = self.past.len();
        std::iter::from_fn(move || {
            if began_before(replaced_at, from) {
                return None;
            }
            index = index.checked_sub(1)?;
            let entry = &self.past[index];
            replaced_at = entry.0;
            Some(entry)
        })
    }

    /// Whether the condition may have held at some moment from `from` until now. This is also true if values of that
    /// window were dropped.
    pub(crate) fn possibly_held(&self, from: Time, holds: impl Fn(&T) -> bool) -> bool {
        if holds(&self.now) {
            return true;
        }
        let mut known_from = self.since;
        for (since, value) in self.replaced_since(from) {
            if holds(value) {
                return true;
            }
            known_from = *since;
        }
        !began_before(known_from, from)
    }

    /// Whether the condition has certainly held from `from` until now.
    pub(crate) fn always_held(&self, from: Time, holds: impl Fn(&T) -> bool) -> bool {
        !self.possibly_held(from, |value| !holds(value))
    }

    /// Since when the condition has held without interruption, but no earlier than `from`. Returns `None` if the
    /// condition does not hold now.
    pub(crate) fn holds_since(&self, from: Time, holds: impl Fn(&T) -> bool) -> Option<Time> {
        if !holds(&self.now) {
            return None;
        }
        let mut held_from = self.since;
        for (since, value) in self.replaced_since(from) {
            if !holds(value) {
                break;
            }
            held_from = *since;
        }
        Some(from.max(held_from))
    }
}

/// Whether a value that began at `since` was there before `instant`. A value of time 0 precedes every instant.
fn began_before(since: Time, instant: Time) -> bool {
    since < instant.max(Time(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replaced_value_still_counts_in_the_instant_of_the_change() {
        let mut track = TrackedValue::new(1);
        track.set(Time(10), 2);
        track.set(Time(20), 3);
        assert!(track.possibly_held(Time(10), |value| *value == 1));
        assert!(!track.possibly_held(Time(11), |value| *value == 1));
        assert_eq!(track.holds_since(Time(0), |value| *value > 1), Some(Time(10)));
        assert_eq!(track.holds_since(Time(15), |value| *value > 1), Some(Time(15)));
    }

    #[test]
    fn a_window_contains_the_value_at_its_start_and_all_later_values() {
        // The value changes twice in each instant: to 2 and 3 at time 1, to 4 and 5 at time 2, and so on.
        let mut track = TrackedValue::new(0);
        for value in 1..=40 {
            track.set(Time(value / 2), value);
        }
        for from in 0..23_u64 {
            let first = (2 * from.max(1) - 1).min(40);
            assert_eq!(track.at(Time(from)), Some(&first));
            assert!(track.values_since(Time(from)).copied().eq((first..=40).rev()));
            assert!(track.always_held(Time(from), |value| *value >= first));
            assert!(track.possibly_held(Time(from), |value| *value == first));
        }
    }

    #[test]
    fn any_condition_may_have_held_in_a_window_whose_values_were_dropped() {
        let mut track = TrackedValue::new(0);
        for at in 1..=2 * MAX_VALUES as u64 {
            track.set(Time(at), at);
        }
        assert!(track.possibly_held(Time(5), |_| false));
        assert!(!track.always_held(Time(5), |_| true));
        assert!(track.always_held(Time(2 * MAX_VALUES as u64), |_| true));
    }
}
