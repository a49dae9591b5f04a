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
    /// Most windows have no other value, and then need no look at the heap.
    now: T,
    since: Time,
    /// Each earlier value with the time at which it began. Invariant: the first time is 0 unless changes were dropped;
    /// while there is none, `since` is 0.
    past: VecDeque<(Time, T)>,
}

impl<T: Default> Default for Track<T> {
    fn default() -> Self {
        Self::new(T::default())
    }
}

impl<T> Track<T> {
    pub fn new(value: T) -> Self {
        Self { now: value, since: Time::ZERO, past: VecDeque::new() }
    }

    pub fn set(&mut self, at: Time, value: T)
    where
        T: PartialEq,
    {
        if self.now != value {
            if self.past.len() + 1 == KEPT {
                self.past.pop_front();
            }
            self.past.push_back((self.since, std::mem::replace(&mut self.now, value)));
            self.since = at;
        }
    }

    pub fn now(&self) -> &T {
        &self.now
    }

    /// When the present value began.
    pub fn since(&self) -> Time {
        self.since
    }

    /// The value with which this instant began, if it is still known.
    pub fn at(&self, at: Time) -> Option<&T> {
        if is_before(self.since, at) {
            return Some(&self.now);
        }
        if let Some((_, value)) = self.past.iter().rev().take(RECENT).find(|(since, _)| is_before(*since, at)) {
            return Some(value);
        }
        let place = self.past.partition_point(|(since, _)| is_before(*since, at)).checked_sub(1)?;
        Some(&self.past[place].1)
    }

    /// The known values from this time on, the newest first.
    pub fn during(&self, from: Time) -> impl Iterator<Item = &T> {
        std::iter::once(&self.now).chain(self.replaced(from).map(|(_, value)| value))
    }

    /// The known values that were replaced from this time on, the newest first.
    fn replaced(&self, from: Time) -> impl Iterator<Item = &(Time, T)> {
        let mut replaced_at = self.since;
        let mut place = self.past.len();
        std::iter::from_fn(move || {
            if is_before(replaced_at, from) {
                return None;
            }
            place = place.checked_sub(1)?;
            let entry = &self.past[place];
            replaced_at = entry.0;
            Some(entry)
        })
    }

    /// Whether the condition may have held at some moment from this time on.
    pub fn ever(&self, from: Time, holds: impl Fn(&T) -> bool) -> bool {
        if holds(&self.now) {
            return true;
        }
        let mut known_from = self.since;
        for (since, value) in self.replaced(from) {
            if holds(value) {
                return true;
            }
            known_from = *since;
        }
        !is_before(known_from, from)
    }

    /// Whether the condition has certainly held from this time on.
    pub fn always(&self, from: Time, holds: impl Fn(&T) -> bool) -> bool {
        !self.ever(from, |value| !holds(value))
    }

    /// Since when the condition has held without a break; `None` if it does not hold now. The search ends at `from`,
    /// which is the earliest result.
    pub fn holds_since(&self, from: Time, holds: impl Fn(&T) -> bool) -> Option<Time> {
        if !holds(&self.now) {
            return None;
        }
        let mut held_from = self.since;
        for (since, value) in self.replaced(from) {
            if !holds(value) {
                break;
            }
            held_from = *since;
        }
        Some(from.max(held_from))
    }
}

/// Whether a value that began at `since` was there before this instant. One of time 0 was there before all.
fn is_before(since: Time, instant: Time) -> bool {
    since < instant.max(Time(1))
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
    fn a_window_has_its_first_value_and_all_later_ones() {
        let mut track = Track::new(0);
        for value in 1..=40 {
            track.set(Time(value / 2), value);
        }
        for from in 0..23_u64 {
            let first = (2 * from.max(1) - 1).min(40);
            assert_eq!(track.at(Time(from)), Some(&first));
            assert!(track.during(Time(from)).copied().eq((first..=40).rev()));
            assert!(track.always(Time(from), |value| *value >= first));
            assert!(track.ever(Time(from), |value| *value == first));
        }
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
