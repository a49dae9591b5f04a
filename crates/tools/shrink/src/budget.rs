//! What a search may spend, and what it has spent.

use std::time::Duration;

use crate::runner::{Candidate, Runner, Trial};

/// The caller verifies the result with a few more runs, which the budget must cover too.
const VERIFICATION_RUNS: usize = 4;

#[derive(Clone, Copy, Debug)]
pub enum Budget {
    /// A limit on [`Runner::cpu_used`].
    Cpu(Duration),
    /// With this budget the result does not depend on the machine.
    Runs(usize),
}

impl Budget {
    pub(crate) fn percent(self, percent: u32) -> Self {
        match self {
            Self::Cpu(cpu) => Self::Cpu(cpu * percent / 100),
            Self::Runs(runs) => Self::Runs((runs * percent as usize).div_ceil(100)),
        }
    }
}

/// Counts the runs of a search against a limit.
pub(crate) struct Spending<'a, R> {
    pub runner: &'a R,
    /// The part of the budget that the present steps may use.
    pub limit: Budget,
    /// The number of runs that the present steps must leave for later ones.
    pub reserved_runs: usize,
    /// With the run of the first case.
    pub runs: usize,
    /// The CPU time of a run, as a moving average.
    run_cost: Duration,
    cpu_at_last_run: Duration,
}

impl<'a, R: Runner> Spending<'a, R> {
    pub fn new(runner: &'a R, limit: Budget) -> Self {
        let cpu = runner.cpu_used();
        Self { runner, limit, reserved_runs: 0, runs: 1, run_cost: cpu, cpu_at_last_run: cpu }
    }

    pub fn count_runs(&mut self, runs: usize) {
        if runs == 0 {
            return;
        }
        let cpu = self.runner.cpu_used();
        self.run_cost = (7 * self.run_cost + cpu.saturating_sub(self.cpu_at_last_run) / runs as u32) / 8;
        self.cpu_at_last_run = cpu;
        self.runs += runs;
    }

    /// About how many more runs the limit allows; none after an interrupt.
    pub fn runs_left(&self) -> usize {
        match self.limit {
            _ if self.runner.is_interrupted() => 0,
            Budget::Runs(runs) => runs.saturating_sub(self.runs + self.reserved_runs),
            Budget::Cpu(cpu) => {
                let runs = cpu.saturating_sub(self.runner.cpu_used()).as_micros() / self.run_cost.as_micros().max(1);
                (runs as usize).saturating_sub(VERIFICATION_RUNS + self.reserved_runs)
            }
        }
    }

    /// Gives `step` the index and the result of each candidate in order, until it returns `false` or the limit is
    /// reached.
    pub fn run_all(
        &mut self,
        candidates: &[Candidate<'_>],
        step: &mut dyn FnMut(usize, Trial) -> bool,
    ) -> Result<(), R::Error> {
        let runner = self.runner;
        let count = if self.runs_left() == 0 { 0 } else { candidates.len() };
        runner.in_order(count, &|index| runner.run(candidates[index]), &mut |index, trial| {
            self.count_runs(1);
            !runner.is_interrupted() && step(index, trial) && self.runs_left() > 0
        })
    }
}
