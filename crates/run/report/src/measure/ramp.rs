//! Measures the steps of a ramp, a phase whose rate rises step by step, and derives the cluster's capacity from them.

use std::ops::Range;

use history::counts::{BIN_NS, Histogram, Span};
use history::{SendOutcome, SendRef};
use serde::Serialize;

use crate::measure::latency::{Elapsed, Latency, LatencyList};
use crate::text::format::{duration, megabytes, rate};

/// This many records may be in flight at the end of a step by chance, however few records the step has.
const IN_FLIGHT_ALLOWANCE: u64 = 10;
/// Records are sent late if their schedule lag exceeds that of the first step by more than this, in µs.
const LATE_US: u64 = 50_000;

/// A step is saturated if a smaller percentage of its records is acknowledged.
const MIN_ACKED_PERCENT: u64 = 97;
/// A step is saturated if its p99 is more than this many times that of the first step.
const MAX_P99_FACTOR: u64 = 10;

/// A thread that uses this percentage of a core is saturated.
const SATURATED_PERCENT: u64 = 95;

/// Describes how the load generator limited some records, if it did: its schedule lag is more than half of their
/// latency, or acknowledgements fell behind while a producer thread was saturated. `busiest` has the CPU percentage of
/// the busiest thread in each bin, and `time` is on the generator's clock.
pub(super) fn generator_limit(
    (latency, lateness): (&Histogram, &Histogram),
    acked: u64,
    busiest: &[u64],
    time: Range<u64>,
) -> Option<String> {
    let late_us = lateness.quantile_us(0.99);
    if late_us > LATE_US && late_us * 2 > latency.quantile_us(0.99) {
        return Some(format!("the load generator, which sent {} behind schedule (p99)", duration(late_us * 1_000)));
    }
    if falls_behind(acked, latency.samples()) { busy_thread(busiest, time) } else { None }
}

/// Blames the generator if one of its producer threads was saturated, which is enough to limit a closed-loop workload.
pub(super) fn busy_thread(busiest: &[u64], time: Range<u64>) -> Option<String> {
    let bins = busiest.get((time.start.div_ceil(BIN_NS) as usize)..busiest.len().min((time.end / BIN_NS) as usize))?;
    let busy = bins.iter().sum::<u64>().checked_div(bins.len() as u64)?;
    (busy >= SATURATED_PERCENT).then(|| format!("the load generator, one of whose threads used {busy} % of a core"))
}

/// Whether less than 97 % of the due records were acknowledged, and more are missing than may be in flight.
const fn falls_behind(acked: u64, due: u64) -> bool {
    acked * 100 < due * MIN_ACKED_PERCENT && acked + IN_FLIGHT_ALLOWANCE < due
}

/// One step of a ramp: a period with a constant offered rate.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct StepRow {
    pub start_ns: u64,
    pub end_ns: u64,
    /// The configured rate of the step. The rate of random arrivals differs a little from it.
    pub offered_per_s: f64,
    pub acked_per_s: f64,
    /// Records without an outcome at the end of the step count with their age.
    pub latency: Latency,
    pub schedule_lag_p99_us: u64,
    /// Why the step counts as saturated.
    pub saturated: Option<&'static str>,
    /// The busiest resource, if the hardware has costs.
    pub busiest: Option<String>,
    /// The records that were to be sent in the step.
    pub due: u64,
    /// The acknowledgements that arrived during the step.
    pub acked: u64,
    /// The total size of the acknowledged record values.
    pub acked_bytes: u64,
}

#[derive(Debug, Clone, PartialEq, Serialize, Default)]
pub struct RampRow {
    pub phase: String,
    pub steps: Vec<StepRow>,
    /// The rate of the last unsaturated step before the ramp became saturated; 0 if there is none.
    pub capacity_per_s: f64,
    /// Whether two consecutive steps were saturated; a single one may be chance. If not, the capacity may be higher.
    pub is_saturated: bool,
    /// For a saturated ramp, the lowest rate above `capacity_per_s` that it tried. The true capacity lies between them.
    pub saturated_per_s: Option<f64>,
    /// The mean size of the acknowledged values.
    pub record_bytes: f64,
    /// What limited a saturated ramp. It is known if the hardware has costs, or if the load generator was the limit.
    pub limit: Option<String>,
}

impl RampRow {
    /// A ramp without steps.
    pub fn of(phase: String) -> Self {
        Self { phase, ..Self::default() }
    }

    /// Adds the step that has just ended. `sends` must include all sends that were pending during the step.
    pub fn add<'a>(&mut self, time: Range<u64>, offered_per_s: f64, sends: impl Iterator<Item = SendRef<'a>>) {
        let mut acked = 0;
        let mut acked_bytes = 0;
        let mut latency = LatencyList::default();
        let mut lag = LatencyList::default();
        let mut last = time.start;
        for send in sends {
            if matches!(send.outcome, SendOutcome::Ok(_)) && time.contains(&send.done_ns) {
                acked += 1;
                acked_bytes += u64::from(send.size);
            }
            if time.contains(&send.intended_ns) {
                last = last.max(send.intended_ns);
                latency.add(Elapsed::until_outcome(send, time.end));
                lag.add(Elapsed::until_sent(send));
            }
        }

        let latency = latency.summary();
        let lag = lag.summary().p99_us;
        let first = self.steps.iter().find(|step| step.latency.samples > 0);
        // Clients that are behind their schedule have not yet created the step's last records, so those are estimated.
        let behind_ns =
            first.map_or(0, |first| lag.saturating_sub(first.schedule_lag_p99_us) * 1_000).min(time.end - last);
        let due = latency.samples + (offered_per_s * behind_ns as f64 / 1e9) as u64;
        self.push(time, offered_per_s, (latency, lag), due, (acked, acked_bytes));
    }

    /// Adds a step from the load generator's counts, if the step ran to its end. If this step saturates the ramp and
    /// the generator was the limit, returns a description of that limit.
    pub fn add_counted(&mut self, span: &Span, busiest: &[u64], origin_ns: u64) -> Option<String> {
        let step = span.step.as_ref()?;
        let offered_per_s = span.rate_per_s?;
        let was_saturated = self.is_saturated;
        let time = origin_ns + span.start_ns..origin_ns + step.end_ns;
        let times = (Latency::of(&step.latency), step.lateness.quantile_us(0.99));
        self.push(time, offered_per_s, times, step.latency.samples(), (step.acked, step.acked_bytes));
        let row = self.steps.last_mut().filter(|row| row.saturated.is_some())?;
        row.busiest = generator_limit((&step.latency, &step.lateness), step.acked, busiest, span.start_ns..step.end_ns);
        // Only the two steps that saturate the ramp decide its capacity.
        if was_saturated || !self.is_saturated {
            return None;
        }
        let limit = self.steps.iter().rev().take(2).find_map(|step| step.busiest.clone())?;
        self.limit = Some(limit.clone());
        Some(limit)
    }

    /// Appends a step and decides whether it is saturated. `lag` is the p99 of its schedule lag in µs.
    fn push(
        &mut self,
        time: Range<u64>,
        offered_per_s: f64,
        (latency, lag): (Latency, u64),
        due: u64,
        (acked, acked_bytes): (u64, u64),
    ) {
        let first = self.steps.iter().find(|step| step.latency.samples > 0);
        let length = (time.end - time.start) as f64;
        let saturated = match first {
            _ if falls_behind(acked, due) => Some("acked < 97 %"),
            Some(first) if latency.p99_us > MAX_P99_FACTOR * first.latency.p99_us => Some("p99 > 10 x first"),
            Some(first) if lag > first.schedule_lag_p99_us + LATE_US => Some("sent 50ms late"),
            // The clients are so far behind that they have not begun with this step.
            Some(_) if latency.samples == 0 && acked > IN_FLIGHT_ALLOWANCE => Some("sent 50ms late"),
            _ => None,
        };
        self.steps.push(StepRow {
            start_ns: time.start,
            end_ns: time.end,
            offered_per_s,
            acked_per_s: acked as f64 * 1e9 / length,
            latency,
            schedule_lag_p99_us: lag,
            saturated,
            busiest: None,
            due,
            acked,
            acked_bytes,
        });
        self.find_capacity();
    }

    /// Marks the last step as saturated if its rate exceeds what a disk can write, which the page cache hides at first.
    pub fn check_disk(&mut self, utilization: f64) {
        let Some(step) = self.steps.last_mut().filter(|step| step.saturated.is_none() && step.due > 0) else { return };

        // Random arrivals make a step's records differ from its rate, by up to three standard deviations.
        let expected = step.offered_per_s * (step.end_ns - step.start_ns) as f64 / 1e9;
        let noise = 3.0 / (step.due as f64).sqrt();
        if utilization * (expected / step.due as f64).clamp(1.0 - noise, 1.0 + noise) > 1.0 {
            step.saturated = Some("dirty bytes grow");
            self.find_capacity();
        }
    }

    fn find_capacity(&mut self) {
        let saturated_from = self.steps.windows(2).position(|pair| pair.iter().all(|step| step.saturated.is_some()));
        self.is_saturated = saturated_from.is_some();
        let before = &self.steps[..saturated_from.unwrap_or(self.steps.len())];
        let sustained = before.iter().rfind(|step| step.saturated.is_none() && step.acked > 0);
        self.capacity_per_s = sustained.map_or(0.0, |step| step.offered_per_s);

        let mut rates = self.steps.iter().map(|step| step.offered_per_s);
        self.saturated_per_s = rates.find(|rate| self.is_saturated && *rate > self.capacity_per_s);
        let sum = |of: fn(&StepRow) -> u64| self.steps.iter().map(of).sum::<u64>() as f64;
        self.record_bytes = sum(|step| step.acked_bytes) / sum(|step| step.acked).max(1.0);
    }

    /// Describes the range in which the capacity lies, in records per second and in MB/s of record values.
    pub fn range(&self) -> String {
        let volume = |per_s: f64| megabytes(per_s * self.record_bytes);
        let least = self.capacity_per_s;
        let one = format!("{} ({} MB/s)", rate(least), volume(least));
        match self.saturated_per_s {
            Some(most) => {
                format!("between {} and {} ({} to {} MB/s)", rate(least), rate(most), volume(least), volume(most))
            }
            None if self.is_saturated => format!("{one}, but not sustained"),
            None => format!("{one} or more: the ramp ended before two steps in a row were saturated"),
        }
    }
}
