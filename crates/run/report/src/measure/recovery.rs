//! The service before a fault, how far it dipped, and when the clients were served as before again.

use std::ops::Range;

use history::Seconds;

use crate::measure::input::BIN_NS;
use crate::measure::latency::{LATE_NS, late_after};
use crate::measure::view::{SendView, Tail, p99_index};

/// How long before a fault the normal state is measured; longer if that time has too few records.
const BEFORE_NS: u64 = 5_000_000_000;

/// How long the service must be normal again; longer if that time has too few records.
const STEADY_NS: u64 = 2_000_000_000;

/// The times of recovery that are tried lie so far apart.
const STEP_NS: u64 = 50_000_000;

/// Fewer records than this are not enough to tell.
const ENOUGH: u64 = 20;

/// Rate and latencies before a fault.
pub(super) struct Baseline {
    acked: u64,
    /// Acknowledgements per second.
    rate: f64,
    /// The share of the sends that were acknowledged. Some loads abort transactions on purpose.
    share: f64,
    latencies: Option<Tail>,
}

pub(super) enum Recovery {
    /// When it had recovered.
    At(u64),
    /// Up to when it had certainly not recovered, and why no more is known.
    NotBefore(u64, String),
}

impl Baseline {
    /// The normal state when a fault began.
    pub(super) fn before(sends: &dyn SendView, start: u64) -> Self {
        let start = sends.rounded(start);
        let mut from = start.saturating_sub(BEFORE_NS).max(sends.first_intended_ns());
        if sends.acked(from..start) < ENOUGH
            && let Some(earlier) = sends.start_of_last_acked(ENOUGH, start)
        {
            from = from.min(earlier);
        }
        let acked = sends.acked(from..start);
        let seconds = Seconds(start.saturating_sub(from)).as_f64();
        Self {
            acked,
            rate: if seconds > 0.0 { acked as f64 / seconds } else { 0.0 },
            share: acked as f64 / (acked + sends.failed(from..start)).max(1) as f64,
            latencies: sends.acked_latencies(from..start),
        }
    }

    /// A record with a higher latency is late.
    pub(super) fn late_ns(&self) -> u64 {
        self.latencies.map_or(u64::MAX, |latencies| late_after(latencies.max_ns))
    }

    /// The lowest rate of 250 ms in a time, compared with the rate before. Only records that were late or failed count
    /// as missing, since a load that sends nothing for a while has no dip.
    pub(super) fn dip_bp(&self, sends: &dyn SendView, time: Range<u64>) -> i64 {
        let usual = self.rate * BIN_NS as f64 / 1e9;
        let mut lowest: f64 = 1.0;
        for bin in 0..(time.end - time.start) / BIN_NS {
            let from = time.start + bin * BIN_NS;
            let acked = sends.acked(from..from + BIN_NS);
            let missing = sends.intended(from..from + BIN_NS, self.late_ns()).slow_or_unacked;
            let due = usual.min((acked + missing) as f64);
            if due > 0.0 {
                lowest = lowest.min(acked as f64 / due);
            }
        }
        ((lowest - 1.0) * 10_000.0) as i64
    }

    /// Finds the first time from `earliest` on after which the service is normal for 2 s and 20 records. `time` lasts
    /// from the fault to the next one or the end.
    pub(super) fn recovery(&self, sends: &dyn SendView, time: Range<u64>, earliest: u64) -> Recovery {
        let Range { start, end: stop } = time;
        let too_few = |known: u64| {
            Recovery::NotBefore(
                earliest,
                format!("only {known} records before the fault; measuring recovery needs {ENOUGH}"),
            )
        };
        let slow_ns = match self.latencies {
            None => return too_few(0),
            Some(_) if self.acked < ENOUGH => return too_few(self.acked),
            Some(Tail { p99_ns, .. }) => p99_ns + (p99_ns / 2).max(LATE_NS),
        };
        let mut at = earliest;
        while let Some(enough_ns) = sends.end_of_first_intended(ENOUGH, at..stop)
            && at + STEADY_NS <= stop
        {
            if self.is_normal(sends, at..(at + STEADY_NS).max(enough_ns), slow_ns) {
                return Recovery::At(at);
            }
            at += STEP_NS;
        }
        if at > start {
            let seen = at.saturating_sub(STEP_NS).max(earliest);
            return Recovery::NotBefore(seen, "no recovery before the next fault or the end of the run".to_owned());
        }
        let why = if start + STEADY_NS > stop {
            let had = Seconds(stop - start).as_f64();
            let takes = Seconds(STEADY_NS).as_f64();
            format!("only {had:.1}s until the next fault or the end; measuring recovery needs {takes:.1}s")
        } else {
            let sent = sends.intended(start..stop, slow_ns).records;
            format!("only {sent} records after the fault; measuring recovery needs {ENOUGH}")
        };
        Recovery::NotBefore(start, why)
    }

    /// Whether 95 % of what is sent is acknowledged, and p99 is at most `slow_ns`, both for the records that are sent
    /// in a time and for those that are acknowledged in it, which include the backlog.
    fn is_normal(&self, sends: &dyn SendView, time: Range<u64>, slow_ns: u64) -> bool {
        let is_p99_normal = |slow: u64, all: u64| slow == 0 || slow < all - p99_index(all);
        let sent = sends.intended(time.clone(), slow_ns);
        let served = sent.records.saturating_sub(sent.unacked);
        (served + 1) as f64 >= 0.95 * self.share * sent.records as f64
            && is_p99_normal(sent.slow, sent.records)
            && is_p99_normal(sends.acked_slowly(time.clone(), slow_ns), sends.acked(time))
    }
}
