//! When the clients were served as before a fault again.

use history::{Seconds, SendOutcome};

use crate::measure::input::Input;
use crate::measure::latency::{LATE_NS, ended, late_after};

/// How long before a fault the normal state is measured; longer if that time has too few records.
pub(super) const BEFORE_NS: u64 = 5_000_000_000;

/// How long the service must be normal again; longer if that time has too few records.
pub(super) const STEADY_NS: u64 = 2_000_000_000;

/// The times of recovery that are tried lie so far apart.
const STEP_NS: u64 = 50_000_000;

/// Fewer records than this are not enough to tell.
pub(super) const ENOUGH: usize = 20;

/// All sends, in two orders.
pub(super) struct Sends {
    /// Every acknowledgement in order of time: when it came, and how long after the intended send.
    acked: Vec<(u64, u64)>,
    /// Every send in order of its intended time: that time, its latency, and whether it was acknowledged.
    intended: Vec<(u64, u64, bool)>,
}

/// Rate and latencies before a fault.
pub(super) struct Baseline {
    /// Acknowledgements per second.
    pub rate: f64,
    /// The share of the sends that were acknowledged. Some loads abort transactions on purpose.
    share: f64,
    /// Sorted.
    latencies: Vec<u64>,
}

impl Baseline {
    /// A record with a higher latency is late.
    pub(super) fn late(&self) -> u64 {
        self.latencies.last().map_or(u64::MAX, |most| late_after(*most))
    }
}

pub(super) enum Recovery {
    /// When it had recovered.
    At(u64),
    /// Up to when it had certainly not recovered, and why no more is known.
    NotBefore(u64, String),
}

impl Sends {
    pub(super) fn of(input: &Input<'_>) -> Self {
        let intended = input.history.sends.iter().map(|send| {
            let latency = ended(send, input.end_ns).0 - send.intended_ns;
            (send.intended_ns, latency, matches!(send.outcome, SendOutcome::Ok(_)))
        });
        let mut intended: Vec<_> = intended.collect();
        let acked = intended.iter().filter(|(.., is_acked)| *is_acked);
        let mut acked: Vec<_> = acked.map(|(at, latency, _)| (at + latency, *latency)).collect();
        acked.sort_unstable();
        intended.sort_unstable();
        Self { acked, intended }
    }

    pub(super) fn acked_within(&self, from: u64, to: u64) -> &[(u64, u64)] {
        let index = |at: u64| self.acked.partition_point(|(done, _)| *done < at);
        &self.acked[index(from)..index(to.max(from))]
    }

    pub(super) fn intended_within(&self, from: u64, to: u64) -> &[(u64, u64, bool)] {
        let index = |at: u64| self.intended.partition_point(|(intended, ..)| *intended < at);
        &self.intended[index(from)..index(to.max(from))]
    }

    /// The normal state when a fault began.
    pub(super) fn before(&self, start: u64) -> Baseline {
        let began = self.intended.first().map_or(0, |(at, ..)| *at);
        let mut from = start.saturating_sub(BEFORE_NS).max(began);
        if self.acked_within(from, start).len() < ENOUGH {
            let until = self.acked_within(0, start);
            from = until.get(until.len().saturating_sub(ENOUGH)).map_or(from, |(done, _)| from.min(*done));
        }
        let mut latencies: Vec<u64> = self.acked_within(from, start).iter().map(|(_, latency)| *latency).collect();
        latencies.sort_unstable();
        let sent = self.intended_within(from, start).iter();
        let failed = sent.filter(|(at, latency, is_acked)| !is_acked && at + latency < start).count();
        let seconds = Seconds(start.saturating_sub(from)).as_f64();
        Baseline {
            rate: if seconds > 0.0 { latencies.len() as f64 / seconds } else { 0.0 },
            share: latencies.len() as f64 / (latencies.len() + failed).max(1) as f64,
            latencies,
        }
    }

    /// Finds the first time from `earliest` on after which the service is normal for 2 s and 20 records, before `stop`.
    /// It is normal if 95 % of what is sent is acknowledged, and if p99 is at most 150 % of the earlier p99, both for
    /// the records that are sent in that time and for those that are acknowledged in it, which include the backlog.
    pub(super) fn recovery(&self, start: u64, earliest: u64, stop: u64, calm: &Baseline) -> Recovery {
        let known = calm.latencies.len();
        if known < ENOUGH {
            let why = format!("{known} records before the fault are too few, {ENOUGH} are needed");
            return Recovery::NotBefore(earliest, why);
        }
        let p99_before = calm.latencies[known * 99 / 100];
        let slow = p99_before + (p99_before / 2).max(LATE_NS);
        let is_p99_normal = |slower: usize, all: usize| slower == 0 || slower < all - all * 99 / 100;
        let mut at = earliest;
        while let Some((last, ..)) = self.intended_within(at, stop).get(ENOUGH - 1)
            && at + STEADY_NS <= stop
        {
            let until = (at + STEADY_NS).max(last + 1);
            let sent = self.intended_within(at, until);
            let acked = self.acked_within(at, until);
            let served = sent.iter().filter(|(.., is_acked)| *is_acked).count();
            if (served + 1) as f64 >= 0.95 * calm.share * sent.len() as f64
                && is_p99_normal(sent.iter().filter(|(_, latency, _)| *latency > slow).count(), sent.len())
                && is_p99_normal(acked.iter().filter(|(_, latency)| *latency > slow).count(), acked.len())
            {
                return Recovery::At(at);
            }
            at += STEP_NS;
        }
        if at > start {
            let seen = at.saturating_sub(STEP_NS).max(earliest);
            return Recovery::NotBefore(seen, "not before the next fault or the end".to_owned());
        }
        let why = if start + STEADY_NS > stop {
            let had = Seconds(stop - start).as_f64();
            let takes = Seconds(STEADY_NS).as_f64();
            format!("{had:.1}s up to the next fault or the end are too short, {takes:.1}s are needed")
        } else {
            let sent = self.intended_within(start, stop).len();
            format!("{sent} records after the fault are too few, {ENOUGH} are needed")
        };
        Recovery::NotBefore(start, why)
    }
}
