//! The error of each host's wall clock over time.

use std::sync::Arc;

use collections::{SortedMap, StableSort};
use history::WrongClock;
use history::hosts::{host_of, node_id};
use protocol::NodeId;
use protocol::run_time::{Time, nanos};
use runtime::{Fact, Hindrance};

use crate::defaults;
use crate::event::StampedFact;

history_checks::reasons! {
    /// `api-conduct` exempts one unexpected response, if the protocol fuzzer lists a wrong clock as a possible cause
    /// and a clock was wrong. The protocol rules exempt the abort of a transaction before its timeout. The timeout must
    /// be over according to the timestamps in the transaction's records, and either two different hosts wrote the
    /// timestamps or the clock stepped forward. The rules also exempt an abort that is late by at most the timeout plus
    /// one check interval.
    pub LEADER_CLOCK_WRONG: Exemption = "leader-clock-wrong", "a leader's wall clock was wrong";
}

/// From the time `at` on, a clock is `ahead_ns` ahead of true time, and drifts by `drift_ppm`.
#[derive(Clone, Copy, Default)]
struct Setting {
    at: Time,
    ahead_ns: i64,
    drift_ppm: i64,
}

#[derive(Default)]
pub struct WallClock {
    /// Each time that the clock was set, in time order.
    settings: Vec<Setting>,
    /// When the clock last stepped forward.
    pub stepped_at: Option<Time>,
    /// The number of active faults that keep the clock wrong.
    faults: u32,
    /// When the last of those faults ended; `Time::NEVER` after a fault that leaves the clock wrong.
    was_wrong_until: Time,
}

impl WallClock {
    /// Whether the clock has been wrong at some moment after `at`.
    pub(crate) fn was_wrong_after(&self, at: Time) -> bool {
        self.faults > 0 || self.was_wrong_until > at
    }
}

#[derive(Default)]
pub struct WallClocks {
    by_host: SortedMap<Arc<str>, WallClock>,
    /// The errors of all clocks in the intervals that a later setting has ended.
    past: Vec<WrongClock>,
}

impl WallClocks {
    /// `None` if no fault has touched the host's clock.
    pub fn get(&self, host: &str) -> Option<&WallClock> {
        self.by_host.get(host)
    }

    pub fn observe_fact(&mut self, fact: &StampedFact) {
        let at = fact.at();
        match fact.what {
            Fact::Hindered { by: Hindrance::WallClock, begins } => {
                let clock = defaults::get_or_default(&mut self.by_host, &fact.host);
                clock.faults = if begins { clock.faults + 1 } else { clock.faults.saturating_sub(1) };
                clock.was_wrong_until = clock.was_wrong_until.max(at);
            }
            Fact::Hindered { by: Hindrance::Drift | Hindrance::ClockJump, .. } => {
                defaults::get_or_default(&mut self.by_host, &fact.host).was_wrong_until = Time::NEVER;
            }
            Fact::ClockSet { before_ns, after_ns: ahead_ns, drift_ppm, .. } => {
                self.set(&fact.host, before_ns, Setting { at, ahead_ns, drift_ppm });
            }
            _ => {}
        }
    }

    /// Records a new setting of a clock that was `before_ns` ahead until then.
    fn set(&mut self, host: &Arc<str>, before_ns: i64, setting: Setting) {
        let clock = defaults::get_or_default(&mut self.by_host, host);
        let last = clock.settings.last().copied().unwrap_or_default();
        clock.settings.push(setting);
        if before_ns < setting.ahead_ns {
            clock.stepped_at = Some(setting.at);
        }

        // The error changes linearly between two settings, so its extremes are at the ends of the interval.
        let errors = [last.ahead_ns.max(before_ns).max(0), last.ahead_ns.min(before_ns).min(0)];
        let wrong = errors.into_iter().filter(|error| *error != 0);
        self.past.extend(wrong.map(|error| WrongClock::new(node_id(host), last.at.0..=setting.at.0, error)));
    }

    /// All intervals in which a clock was wrong. The last error of a clock is constant, because no clock drifts or
    /// stands still after all faults have ended.
    pub(crate) fn wrong_intervals(&self) -> Vec<WrongClock> {
        let mut all = self.past.clone();
        for (host, clock) in &self.by_host {
            if let Some(last) = clock.settings.last().filter(|last| last.ahead_ns != 0) {
                all.push(WrongClock::new(node_id(host), last.at.0..=u64::MAX, last.ahead_ns));
            }
        }
        all
    }

    /// Whether a reading of one of these nodes' clocks can have had an error that is larger by at least `by_ns` than
    /// the error of an earlier reading, on the same node or another. A negative `by_ns` asks for a smaller error. Each
    /// node comes with the interval in which its clock may have been read.
    pub(crate) fn has_error_changed_by(&self, nodes: impl Iterator<Item = (NodeId, (Time, Time))>, by_ns: i64) -> bool {
        let mut errors: Vec<_> = nodes.flat_map(|(node, during)| self.errors_during(node, during)).collect();
        errors.stable_sort_by_key(|(at, _)| *at);
        // Flipping the sign for a negative `by_ns` leaves only one case: an increase over the lowest earlier error.
        let required_increase = i128::from(by_ns).abs().max(1);
        let mut lowest = i128::MAX;
        for (_, error) in errors {
            let error = error * i128::from(by_ns.signum());
            lowest = lowest.min(error);
            if error - lowest >= required_increase {
                return true;
            }
        }
        false
    }

    /// The error of a node's clock in ns, at the first and last moment of each setting within `from..=to`, in time
    /// order.
    fn errors_during(&self, node: NodeId, (from, to): (Time, Time)) -> Vec<(Time, i128)> {
        let settings = || self.get(&host_of(node)).into_iter().flat_map(|clock| &clock.settings).copied();
        let ends = settings().map(|next| next.at).chain([Time::NEVER]);
        let mut errors = Vec::new();
        for (setting, ends_at) in std::iter::once(Setting::default()).chain(settings()).zip(ends) {
            let gained = |at: Time| i128::from(nanos(at - setting.at)) * i128::from(setting.drift_ppm) / 1_000_000;
            let first = setting.at.max(from);
            let last = ends_at.min(to);
            if first <= last {
                errors.extend([first, last].map(|at| (at, i128::from(setting.ahead_ns) + gained(at))));
            }
        }
        errors
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_that_drifts_from_ahead_to_behind_reports_both_extremes_for_that_interval() {
        let mut clocks = WallClocks::default();
        let host = Arc::from("b2");
        clocks.set(&host, 0, Setting { at: Time(10), ahead_ns: 5, drift_ppm: 0 });
        clocks.set(&host, -3, Setting { at: Time(20), ahead_ns: 1, drift_ppm: 0 });
        let wrong = |during, error| WrongClock::new(node_id("b2"), during, error);
        assert_eq!(clocks.wrong_intervals(), [wrong(10..=20, 5), wrong(10..=20, -3), wrong(20..=u64::MAX, 1)]);
    }
}
