//! Runs the workloads of a calibration on real brokers and in the simulator.

use std::ops::Range;
use std::path::Path;

use collections::StableSort;
use local_machine::pool;
use real_cluster::local;
use real_cluster::measure::measure;
use report::measure::{Measured, Totals};
use report::{HostKind, WorkRow};
use runtime::Work;
use scenario::Scenario;

use crate::arguments::target::TargetArguments;
use crate::shared::error::CommandError;
use crate::shared::load;

/// The results of a run's measured phase.
#[derive(Default)]
pub struct Run {
    pub acked: u64,
    /// For a ramp: the highest rate, in records per second, that was both offered and acknowledged in one step.
    pub capacity: f64,
    /// The produce latency percentiles, in nanoseconds.
    pub p50: u64,
    pub p99: u64,
    /// The CPU time of the nodes and of the clients.
    pub cpu_ns: [u64; 2],
    /// For a real run: the length of each interval without an acknowledgement, in nanoseconds.
    pub gaps: Vec<u64>,
    /// For a simulated run: the work of the nodes, followed by the work of the clients.
    pub work: Vec<WorkRow>,
}

impl Run {
    fn of(measured: &Measured) -> Self {
        let Totals { acked, latency, .. } = Totals::of(measured.phases.iter().filter(|row| row.measured));
        let steps = measured.ramps.iter().flat_map(|ramp| &ramp.steps);
        let capacity = steps.map(|step| step.acked_per_s.min(step.offered_per_s)).fold(0.0, f64::max);
        Self { acked, capacity, p50: latency.p50_us * 1_000, p99: latency.p99_us * 1_000, ..Self::default() }
    }

    /// The CPU time of the nodes and of the clients per acknowledged record. Totals cannot be compared, because a real
    /// run may fall behind its workload or catch up with it.
    pub(crate) fn cpu_per_record(&self) -> [f64; 2] {
        self.cpu_ns.map(|nanos| nanos as f64 / self.acked.max(1) as f64)
    }

    /// The work of the nodes (0), of the clients (1), or of both.
    pub(crate) fn work_of(&self, sides: Range<usize>) -> &[WorkRow] {
        &self.work[sides.start * Work::WORDS.len()..sides.end * Work::WORDS.len()]
    }

    /// The CPU time of the nodes, without the cost of waking and switching threads.
    pub(crate) fn task_cpu_ns(&self) -> u64 {
        let of_threads = [Work::Switch, Work::Wake, Work::Cold].map(|work| self.work[work as usize].cpu_ns);
        self.cpu_ns[0] - of_threads.iter().sum::<u64>()
    }
}

pub fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut sorted = Vec::from_iter(values);
    sorted.stable_sort_by(f64::total_cmp);
    sorted[(sorted.len() - 1) / 2].midpoint(sorted[sorted.len() / 2])
}

/// Reads the scenario that consists of a workload and the lines of a hardware profile.
pub fn plan(load: &str, profile: &str) -> Result<Scenario, CommandError> {
    let text = format!("{load}\n[hardware]\n{profile}");
    // The real ramps are too short to fill the page cache, and the simulated ones must match them.
    let sets = [local::ONE_MACHINE, "hardware.page_cache=empty"].map(str::to_owned);
    Ok(load::of_text("calibration", &text, &sets)?.scenario)
}

/// The real brokers, and the folder for their data.
pub struct RealBrokers<'a> {
    pub on: TargetArguments,
    pub dir: &'a Path,
}

impl RealBrokers<'_> {
    /// Runs a workload on the real brokers, after touching `warm` bytes of memory.
    pub fn run(&self, load: &str, warm: u64) -> Result<Run, CommandError> {
        let run = measure(&self.on.cluster(), &plan(load, "")?, 1, warm, self.dir)?;
        let is_measured =
            |at_ns: u64| run.windows.iter().any(|it| it.measured && (it.start_ns..it.end_ns).contains(&at_ns));
        let gaps = run.gaps.iter().filter(|gap| is_measured(gap.start)).map(|gap| gap.end - gap.start).collect();
        if run.cpu_ns[0] == 0 {
            let why = "cannot read the brokers' CPU time; run `calibrate` on their machine, with a loopback address";
            return Err(CommandError::Unfit(why.to_owned()));
        }
        Ok(Run { cpu_ns: run.cpu_ns, gaps, ..Run::of(&run.measured) })
    }
}

/// Simulates each workload once with this hardware profile.
pub fn simulated(loads: impl Iterator<Item = impl AsRef<str>>, profile: &str) -> Result<Vec<Run>, CommandError> {
    let plans = loads.map(|load| plan(load.as_ref(), profile)).collect::<Result<Vec<_>, _>>()?;
    let mut runs = Vec::new();
    pool::in_order(plans.len(), pool::jobs(None), &|index| simulate(&plans[index]), &mut |_, run| {
        runs.push(run);
        true
    })?;

    if runs.iter().any(|run| run.work.is_empty()) {
        return Err(CommandError::Unfit(format!(
            "a simulated cluster with the measured hardware did not complete its workload. Calibrate again when the \
             machine is idle, or name a faster disk with --dir. The measurements were:\n{profile}"
        )));
    }
    Ok(runs)
}

fn simulate(plan: &Scenario) -> std::io::Result<Run> {
    let options = load::simulation_options(&plan.name, &[], 1);
    let extras = sim::Extras { is_interrupted: Some(local_machine::interrupt::is_requested), ..sim::Extras::default() };
    let result = sim::run(plan, &options, extras, &mut |_| {}).map_err(std::io::Error::other)?.result;
    if result.findings.was_interrupted {
        return Err(std::io::ErrorKind::Interrupted.into());
    }
    let work = result.measurements.usage.work.clone();
    let cpu_ns = [HostKind::Nodes, HostKind::Clients]
        .map(|of| work.iter().filter(|row| row.of == of).map(|row| row.cpu_ns).sum());
    Ok(Run { cpu_ns, work, ..Run::of(&result.measurements.measured) })
}
