//! What a search may spend, and what it has spent.

use std::time::Duration;

/// No run starts once a search has spent this.
#[derive(Clone, Copy, Debug)]
pub enum Budget {
    Cpu(Duration),
    /// With this budget the result does not depend on the machine.
    Runs(usize),
}

impl Budget {
    pub(crate) fn three_quarters(self) -> Self {
        match self {
            Self::Cpu(cpu) => Self::Cpu(cpu * 3 / 4),
            Self::Runs(runs) => Self::Runs(runs - runs / 4),
        }
    }

    pub(crate) fn is_used_up(self, spent: SearchCost) -> bool {
        match self {
            Self::Cpu(cpu) => spent.cpu >= cpu,
            Self::Runs(runs) => spent.runs >= runs,
        }
    }
}

/// Some runs, and their CPU time.
#[derive(Clone, Copy, Debug, Default)]
pub struct SearchCost {
    pub runs: usize,
    pub cpu: Duration,
}

impl SearchCost {
    pub(crate) const fn one_run(cpu: Duration) -> Self {
        Self { runs: 1, cpu }
    }

    pub(crate) fn add(&mut self, more: Self) {
        self.runs += more.runs;
        self.cpu += more.cpu;
    }
}
