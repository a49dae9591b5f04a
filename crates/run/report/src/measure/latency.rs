//! Collects latencies and computes their quantiles.

use hdrhistogram::Histogram;
use history::{SendOutcome, SendRef};
use scenario::Statistic;
use serde::{Deserialize, Serialize};

use crate::measure::buckets::{Bucket, buckets};
use crate::measure::sources::is_owed;

/// A smaller difference between two latencies does not matter.
pub(super) const LATE_NS: u64 = 1_000_000;

/// A record is late if it is slower than the slowest of the others by more than a tenth and a millisecond.
pub(crate) fn late_after(slowest_ns: u64) -> u64 {
    slowest_ns + LATE_NS.max(slowest_ns / 10)
}

/// Latencies in µs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(from = "StoredLatency", into = "StoredLatency")]
pub struct Latency {
    /// The number of operations.
    pub samples: u64,
    /// The number of operations that had not ended. They count with their age, so their latencies are lower bounds.
    pub censored: u64,
    /// The median in µs. The other percentiles have their names likewise: `p999_us` is the 99.9th.
    pub p50_us: u64,
    pub p90_us: u64,
    pub p99_us: u64,
    pub p999_us: u64,
    pub p9999_us: u64,
    pub max_us: u64,
    pub mean_us: u64,
    /// 0 in a result of the first release; see [`Self::known_p95_us`].
    pub p95_us: u64,
}

/// The stored form of [`Latency`].
#[derive(Serialize, Deserialize)]
#[serde(rename = "Latency", expecting = "struct Latency")]
struct StoredLatency {
    samples: u64,
    censored: u64,
    p50_us: u64,
    p90_us: u64,
    p99_us: u64,
    p999_us: u64,
    p9999_us: u64,
    max_us: u64,
    mean_us: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    p95_us: Option<u64>,
}

impl From<Latency> for StoredLatency {
    fn from(latency: Latency) -> Self {
        let Latency { samples, censored, p50_us, p90_us, p99_us, p999_us, p9999_us, max_us, mean_us, .. } = latency;
        let p95_us = latency.known_p95_us();
        Self { samples, censored, p50_us, p90_us, p99_us, p999_us, p9999_us, max_us, mean_us, p95_us }
    }
}

impl From<StoredLatency> for Latency {
    fn from(stored: StoredLatency) -> Self {
        let StoredLatency { samples, censored, p50_us, p90_us, p99_us, p999_us, p9999_us, max_us, mean_us, p95_us } =
            stored;
        let p95_us = p95_us.unwrap_or(0);
        Self { samples, censored, p50_us, p90_us, p99_us, p999_us, p9999_us, max_us, mean_us, p95_us }
    }
}

impl Latency {
    /// `None` in a result of the first release, which did not measure it. A measured p95 is never below p90.
    pub const fn known_p95_us(&self) -> Option<u64> {
        if self.p95_us == 0 && self.p90_us > 0 { None } else { Some(self.p95_us) }
    }

    pub(crate) const fn us(&self, statistic: Statistic) -> u64 {
        match statistic {
            Statistic::Quantile(500) => self.p50_us,
            Statistic::Quantile(900) => self.p90_us,
            Statistic::Quantile(950) => self.p95_us,
            Statistic::Quantile(999) => self.p999_us,
            Statistic::Quantile(_) => self.p99_us,
            Statistic::Max => self.max_us,
            Statistic::Mean => self.mean_us,
        }
    }

    pub(crate) fn of<const DIGITS: u8>(histogram: &history::counts::Histogram<DIGITS>) -> Self {
        let at = |quantile| histogram.quantile_us(quantile);
        Self {
            samples: histogram.samples(),
            censored: histogram.censored(),
            p50_us: at(0.5),
            p90_us: at(0.9),
            p99_us: at(0.99),
            p999_us: at(0.999),
            p9999_us: at(0.9999),
            max_us: histogram.max_us(),
            mean_us: histogram.mean_us(),
            p95_us: at(0.95),
        }
    }

    /// The samples of both, with the higher value of each statistic.
    pub(super) fn worse(&self, other: &Self) -> Self {
        Self {
            samples: self.samples + other.samples,
            censored: self.censored + other.censored,
            p50_us: self.p50_us.max(other.p50_us),
            p90_us: self.p90_us.max(other.p90_us),
            p99_us: self.p99_us.max(other.p99_us),
            p999_us: self.p999_us.max(other.p999_us),
            p9999_us: self.p9999_us.max(other.p9999_us),
            max_us: self.max_us.max(other.max_us),
            mean_us: self.mean_us.max(other.mean_us),
            p95_us: self.p95_us.max(other.p95_us),
        }
    }
}

/// The latencies of one send in ns, each with whether it is only a lower bound.
pub(super) struct Times {
    /// From the intended send to the outcome.
    pub latency: (u64, bool),
    /// From the actual send to the outcome, if it was sent.
    pub service: Option<(u64, bool)>,
    /// From the intended send to the arrival at the last reader, if one should get it.
    pub e2e: Option<(u64, bool)>,
}

impl Times {
    /// `read_ns` is `None` if the topic has no consumer, and `u64::MAX` if the record never arrived.
    pub(super) fn of(send: SendRef<'_>, read_ns: Option<u64>, end_ns: u64) -> Self {
        let (end, censored) = ended(send, end_ns);
        let is_due = matches!(send.outcome, SendOutcome::Ok(_)) || is_owed(send);
        let arrival =
            read_ns.and_then(|at| if at == u64::MAX { is_due.then_some((end_ns, true)) } else { Some((at, false)) });
        Self {
            latency: (end - send.intended_ns, censored),
            service: (!is_owed(send)).then(|| (end.saturating_sub(send.sent_ns), censored)),
            e2e: arrival.map(|(at, censored)| (at.saturating_sub(send.intended_ns), censored)),
        }
    }
}

/// Collects latencies from 1 µs on with a precision of 3 digits.
pub(crate) struct LatencyHistogram {
    histogram: Histogram<u64>,
    censored: u64,
    /// The ages of the youngest and the oldest operation that had not ended.
    pub(super) censored_us: Option<(u64, u64)>,
    /// The exact maximum, since the histogram knows only its bucket.
    max_us: u64,
}

impl Default for LatencyHistogram {
    fn default() -> Self {
        // It grows with its largest value.
        let histogram = Histogram::new(3).expect("the precision is good");
        Self { histogram, censored: 0, censored_us: None, max_us: 0 }
    }
}

impl LatencyHistogram {
    /// Adds a latency, rounded up to whole µs.
    pub(crate) fn add(&mut self, nanos: u64, censored: bool) {
        let micros = nanos.div_ceil(1_000);
        self.histogram.record(micros.max(1)).expect("it grows");
        self.max_us = self.max_us.max(micros);
        if censored {
            self.censored += 1;
            let (youngest, oldest) = self.censored_us.unwrap_or((micros, micros));
            self.censored_us = Some((youngest.min(micros), oldest.max(micros)));
        }
    }

    pub(super) fn buckets(&self) -> Vec<Bucket> {
        let filled = Vec::from_iter(self.histogram.iter_recorded());
        buckets(self.histogram.len(), self.histogram.min(), |micros| {
            let slower = filled.iter().filter(|it| it.value_iterated_to().min(self.max_us) > micros);
            slower.map(|it| it.count_at_value()).sum()
        })
    }

    pub(crate) fn summary(&self) -> Latency {
        if self.histogram.is_empty() {
            return Latency::default();
        }
        let at = |quantile: f64| self.histogram.value_at_quantile(quantile).min(self.max_us);
        Latency {
            samples: self.histogram.len(),
            censored: self.censored,
            p50_us: at(0.5),
            p90_us: at(0.9),
            p99_us: at(0.99),
            p999_us: at(0.999),
            p9999_us: at(0.9999),
            max_us: self.max_us,
            mean_us: (self.histogram.mean() as u64).min(self.max_us),
            p95_us: at(0.95),
        }
    }
}

/// The latencies of one bin. They are few enough to be kept one by one, while a histogram up to a second takes
/// 100 kB.
#[derive(Default)]
pub(crate) struct Samples {
    micros: Vec<u64>,
    censored: u64,
}

impl Samples {
    /// Adds a latency, rounded up to whole µs.
    pub(crate) fn add(&mut self, nanos: u64, censored: bool) {
        self.micros.push(nanos.div_ceil(1_000));
        self.censored += u64::from(censored);
    }

    /// The exact quantiles.
    pub(crate) fn summary(mut self) -> Latency {
        self.micros.sort_unstable();
        let Some(max) = self.micros.last().copied() else { return Latency::default() };
        let count = self.micros.len();
        // The smallest value that is not exceeded by this share of all values.
        let at = |ten_thousandths: usize| self.micros[(count * ten_thousandths).div_ceil(10_000).clamp(1, count) - 1];
        Latency {
            samples: count as u64,
            censored: self.censored,
            p50_us: at(5_000),
            p90_us: at(9_000),
            p99_us: at(9_900),
            p999_us: at(9_990),
            p9999_us: at(9_999),
            max_us: max,
            mean_us: self.micros.iter().sum::<u64>() / count as u64,
            p95_us: at(9_500),
        }
    }
}

/// When an operation ended, and whether that is only a lower bound: an operation without an outcome ends with the
/// run. A failure or an unknown outcome counts with the time that the client waited for it.
pub(crate) fn ended(send: SendRef<'_>, end_ns: u64) -> (u64, bool) {
    match send.outcome {
        SendOutcome::Unresolved => (end_ns.max(send.intended_ns), true),
        _ => (send.done_ns.max(send.intended_ns), false),
    }
}
