//! How wrong the wall clock of each host has been.

use std::sync::Arc;

use collections::SortedMap;
use history::WrongClock;
use history::hosts::node_id;
use protocol::run_time::Time;

check::reasons! {
    /// C-API exempts one unexpected response, if the client's model names this event for it and the run shows the
    /// event. The protocol rules exempt the abort of a transaction before its timeout. The timeout must be over by the
    /// timestamps of the transaction's record, and either the timestamps are of two hosts or the clock stepped forward.
    /// They also exempt an abort that is late by at most the timeout and one check.
    pub LEADER_CLOCK_WRONG: Excuse = "leader-clock-wrong", "the wall clock of a leader was wrong";
}

#[derive(Default, Debug)]
pub(crate) struct Clocks {
    /// By host: when its clock was last set, and its error then.
    set: SortedMap<Arc<str>, (Time, i64)>,
    past: Vec<WrongClock>,
}

impl Clocks {
    /// Takes a `Fact::ClockSet`. An error changes steadily between two of them, so it is largest at one of the two.
    pub(crate) fn set(&mut self, host: &Arc<str>, at: Time, before_ns: i64, after_ns: i64) {
        let (since, first_ns) = self.set.insert(Arc::clone(host), (at, after_ns)).unwrap_or_default();
        let errors = [first_ns.max(before_ns).max(0), first_ns.min(before_ns).min(0)];
        let wrong = errors.into_iter().filter(|error| *error != 0);
        self.past.extend(wrong.map(|error| WrongClock::new(node_id(host), since.0..=at.0, error)));
    }

    /// All wrong clocks. None drifts or stands still any more when a run has healed.
    pub(crate) fn wrong(&self) -> Vec<WrongClock> {
        let lasting = self.set.iter().filter(|(_, (_, error))| *error != 0);
        let lasting = lasting.map(|(host, (at, error))| WrongClock::new(node_id(host), at.0..=u64::MAX, *error));
        self.past.iter().cloned().chain(lasting).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_is_wrong_by_its_extremes_between_two_settings() {
        let mut clocks = Clocks::default();
        let host = Arc::from("b2");
        clocks.set(&host, Time(10), 0, 5);
        clocks.set(&host, Time(20), -3, 1);
        let wrong = |during, error| WrongClock::new(node_id("b2"), during, error);
        assert_eq!(clocks.wrong(), [wrong(10..=20, 5), wrong(10..=20, -3), wrong(20..=u64::MAX, 1)]);
    }
}
