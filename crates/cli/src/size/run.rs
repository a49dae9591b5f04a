//! One run of the user's scenario, with what only its `result.json` knows: faults without recovery, and quotas.

use report::StoredResult;
use scenario::{Op, Slo};
use search::run_summary::SloResult;

use crate::shared::answers::batch::FinishedRun;

pub struct Run {
    pub finished: FinishedRun,
    /// Whether the service was still not normal after a fault when its observation ended.
    pub is_unrecovered: bool,
    /// Whether a quota made a request wait.
    pub is_throttled: bool,
    /// The hosts that faults hit.
    pub struck: Vec<String>,
}

impl Run {
    pub fn of(finished: FinishedRun, result: &StoredResult) -> Self {
        let faults = &result.measured.faults;
        Self {
            finished,
            is_unrecovered: faults.iter().any(|row| row.recover_ns.is_none() && row.recover_after_ns.is_some()),
            is_throttled: result.usage.iter().flat_map(|usage| &usage.users).any(|user| user.throttled > 0),
            struck: faults.iter().flat_map(|row| row.span.hosts.clone()).collect(),
        }
    }
}

/// An SLO in the run that did worst by it.
pub struct Worst<'a> {
    pub run: &'a FinishedRun,
    pub slo: &'a SloResult,
    /// The worst value is not known if that of any run is not.
    pub is_bound: bool,
}

impl<'a> Worst<'a> {
    /// `index` is that of `slo` among the SLOs.
    pub fn of(runs: &'a [Run], index: usize, slo: &Slo) -> Option<Self> {
        let sign = if matches!(slo.op, Op::AtLeast | Op::Above) { -1.0 } else { 1.0 };
        let badness = |it: &SloResult| it.value.map_or(f64::INFINITY, |value| sign * value);
        let all = || runs.iter().filter_map(|run| Some((&run.finished, run.finished.line.objectives.get(index)?)));
        let (run, objective) = all().max_by(|(_, one), (_, other)| {
            one.is_missed.cmp(&other.is_missed).then(badness(one).total_cmp(&badness(other)))
        })?;
        // If more is better, a bound of another run hides no worse value.
        let is_bound = objective.is_lower_bound || sign > 0.0 && all().any(|(_, it)| it.is_lower_bound);
        Some(Self { run, slo: objective, is_bound })
    }

    pub fn shown(&self) -> String {
        let SloResult { shown, value, .. } = self.slo;
        if self.is_bound && !self.slo.is_lower_bound && value.is_some() { format!(">= {shown}") } else { shown.clone() }
    }
}
