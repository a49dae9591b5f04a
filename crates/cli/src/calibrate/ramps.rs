//! Measures the capacity of real brokers with ramps, which are workloads whose rate rises until the brokers saturate.
//!
//! A coarse ramp with large steps finds the approximate capacity. Fine ramps around that rate then measure it.

use std::time::Duration;

use protocol::run_time::nanos;

use super::fit::Sample;
use super::loads::Ramp;
use super::runs::{RealBrokers, Run, median};
use crate::shared::error::CommandError;

/// A fine ramp begins at this share of the capacity that was last measured.
const FINE_START_SHARE: f64 = 0.7;
/// A fine ramp ends at this multiple of its first rate.
const FINE_END_FACTOR: f64 = 3.0;
/// The shortest step that a scenario may have.
const STEP_MIN: Duration = Duration::from_millis(100);
/// The maximum number of bytes of memory that are touched before a run, so that page faults do not slow the run down.
const WARM_MAX: u64 = 3 << 29;
/// A machine or a thread counts as the bottleneck of a ramp from this utilization on.
const SATURATED: f64 = 0.9;
/// The weight of a capacity sample in the fit. A sample of CPU time has the weight 1.
const CAPACITY_WEIGHT: f64 = 8.0;

/// One ramp workload with its real runs.
pub struct MeasuredRamp {
    ramp: Ramp,
    /// The value of `--each`.
    each: Duration,
    /// The first rate of the fine ramp.
    from: f64,
    /// The runs of the fine ramp.
    pub runs: Vec<Run>,
    /// The runs at half of the capacity.
    pub half_rate_runs: Vec<Run>,
}

impl MeasuredRamp {
    /// Runs a coarse ramp, which also gives a JVM the time to compile its code.
    pub fn new(ramp: Ramp, each: Duration, real: &RealBrokers<'_>) -> Result<Self, CommandError> {
        let text = text(&ramp, ramp.first_rate, 500.0, 50, each / 4);
        let from = (FINE_START_SHARE * real.run(&text, nanos(each).min(WARM_MAX))?.capacity).max(100.0);
        Ok(Self { ramp, each, from, runs: Vec::new(), half_rate_runs: Vec::new() })
    }

    /// Runs the fine ramp once, and centres the next run on the measured capacity.
    pub fn add_run(&mut self, real: &RealBrokers<'_>) -> Result<(), CommandError> {
        self.runs.push(real.run(&self.text(), self.bytes_of(6.0))?);
        self.from = (FINE_START_SHARE * self.capacity()).max(100.0);
        Ok(())
    }

    /// Runs the workload once at half of its capacity.
    pub(crate) fn add_half_rate_run(&mut self, real: &RealBrokers<'_>) -> Result<(), CommandError> {
        self.half_rate_runs.push(real.run(&self.half(), self.bytes_of(2.5))?);
        Ok(())
    }

    /// The bytes that the ramp writes at its first rate during `times` × `--each`.
    fn bytes_of(&self, times: f64) -> u64 {
        ((times * self.from * nanos(self.each) as f64 / 1e9) as u64 * self.ramp.record_bytes).min(WARM_MAX)
    }

    /// The scenario of the fine ramp.
    pub fn text(&self) -> String {
        text(&self.ramp, self.from, FINE_END_FACTOR, 9, self.each / 2)
    }

    /// The scenario with a constant rate of half the measured capacity.
    pub fn half(&self) -> String {
        with_phases(&self.ramp, (self.capacity() / 2.0).max(1.0), self.each / 2, 2 * self.each, "")
    }

    pub const fn syncs(&self) -> bool {
        self.ramp.syncs
    }

    fn capacity(&self) -> f64 {
        median(self.runs.iter().map(|run| run.capacity))
    }

    /// The range of the measured capacities, as a share of their median.
    pub fn spread(&self) -> f64 {
        let all = || self.runs.iter().map(|run| run.capacity);
        (all().fold(0.0, f64::max) - all().fold(f64::MAX, f64::min)) / self.capacity().max(1.0)
    }

    /// A sample for the fit: the work of the processes that limit the simulated ramp, and the CPU time at which they
    /// would have the real capacity. That is more CPU time than the kernel reports, because no scheduler keeps all
    /// cores busy.
    pub fn sample(&self, simulated: &Run, cores: usize) -> Option<Sample> {
        let too_fast = simulated.capacity / self.capacity();
        let [nodes, clients] = simulated.cpu_per_record().map(|cpu_ns| cpu_ns * simulated.capacity / 1e9);
        // The bottleneck is the whole machine (0..2), the clients (1..2) or the nodes (0..1).
        let sides = if nodes + clients >= SATURATED * cores as f64 {
            0..2
        } else if clients >= nodes.min(SATURATED) {
            1..2
        } else {
            0..1
        };
        let cpu_ns = simulated.cpu_ns[sides.clone()].iter().sum::<u64>() as f64 * too_fast;
        (too_fast.is_normal() && !self.ramp.syncs)
            .then(|| Sample::of(simulated.work_of(sides), cpu_ns, CAPACITY_WEIGHT))
    }
}

/// A scenario whose rate rises by `percent` at each step, up to `reach` times the first one.
fn text(ramp: &Ramp, from: f64, reach: f64, percent: u32, step: Duration) -> String {
    let step = step.max(STEP_MIN);
    let step_ns = step.as_nanos();
    let length = step * (1 + reach.log(1.0 + f64::from(percent) / 100.0) as u32);
    let rates = format!("{from:.0}/s .. {:.0}/s step {percent}% every {step_ns}ns", (from * reach).min(9e6));
    with_phases(ramp, from, step, length, &format!(r#", rate = "{rates}", stop_when = "saturated""#))
}

/// Completes the scenario of a ramp with a warm-up at `rate` and a measured phase. `more` are further keys of that
/// phase.
fn with_phases(ramp: &Ramp, rate: f64, warmup: Duration, length: Duration, more: &str) -> String {
    let warmup_ns = warmup.as_nanos();
    let length_ns = length.as_nanos();
    format!(
        r#"{}
timeline.phases = [
  {{ name = "warmup", for = "{warmup_ns}ns", rate = "{rate:.0}/s", measure = false }},
  {{ name = "work", for = "{length_ns}ns"{more} }},
]"#,
        ramp.text
    )
}
