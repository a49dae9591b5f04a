//! One run of the user's scenario, with details from its `result.json`: unrecovered faults, throttling and overload.

use report::measure::bottleneck::Bottleneck;
use report::{OverloadRow, StoredResult};
use scenario::{Op, Slo};
use seed_search::run_summary::SloResult;

use crate::shared::answers::batch::FinishedRun;

pub struct Run {
    pub finished: FinishedRun,
    /// Whether the service had still not recovered from some fault when the run stopped observing it.
    pub is_unrecovered: bool,
    /// Whether a quota made a request wait.
    pub is_throttled: bool,
    /// What shows that the cluster was offered more than it can sustain.
    pub overload: Option<String>,
    /// The most limiting resource of the nodes.
    pub bottleneck: Option<Bottleneck>,
    /// The hosts that faults hit.
    pub faulted_hosts: Vec<String>,
}

/// The label of the fault that keeps a broker or a zone down for a whole run.
pub const DOWN_LABEL: &str = "with-broker-down";

impl Run {
    pub fn of(finished: FinishedRun, result: &StoredResult) -> Self {
        let faults = &result.measured.faults;
        let of_nodes = result.usage.iter().flat_map(|usage| &usage.bottlenecks).filter(|it| !it.is_client);
        let mut own_faults = faults.iter().filter(|row| row.span.label != DOWN_LABEL);
        Self {
            finished,
            is_unrecovered: own_faults.any(|row| row.recover_ns.is_none() && row.recover_after_ns.is_some()),
            is_throttled: result.usage.iter().flat_map(|usage| &usage.users).any(|user| user.throttled > 0),
            overload: describe_overload(result),
            bottleneck: Bottleneck::worst(&Vec::from_iter(of_nodes.cloned())).cloned(),
            faulted_hosts: faults.iter().flat_map(|row| row.span.hosts.clone()).collect(),
        }
    }
}

/// A page cache or a buffer can hide an overload from the SLOs until the run has ended.
fn describe_overload(result: &StoredResult) -> Option<String> {
    // A closed loop keeps a disk at about 100 %.
    const OVERLOADED_BP: u64 = 10_200;

    // A ramp overloads the cluster on purpose.
    if result.measured.ramps.iter().any(|ramps| !ramps.is_empty()) {
        return None;
    }
    let mut bottlenecks = result.usage.iter().flat_map(|usage| &usage.bottlenecks);
    match bottlenecks.find(|it| it.utilization_bp > OVERLOADED_BP) {
        Some(bottleneck) => Some(bottleneck.describe()),
        None => result.overload.as_ref().map(OverloadRow::rates),
    }
}

/// The worst result of one SLO among several runs.
pub struct Worst<'a> {
    pub run: &'a FinishedRun,
    pub slo: &'a SloResult,
    /// Whether the worst value is only a lower bound, because some run measured only a lower bound.
    pub is_lower_bound: bool,
}

impl<'a> Worst<'a> {
    /// `index` is the position of `slo` among the scenario's SLOs.
    pub fn of(runs: &'a [Run], index: usize, slo: &Slo) -> Option<Self> {
        let sign = if matches!(slo.op, Op::AtLeast | Op::Above) { -1.0 } else { 1.0 };
        let badness = |it: &SloResult| it.value.map_or(f64::INFINITY, |value| sign * value);
        let all = || runs.iter().filter_map(|run| Some((&run.finished, run.finished.line.objectives.get(index)?)));
        let (run, objective) = all().max_by(|(_, one), (_, other)| {
            one.is_missed.cmp(&other.is_missed).then(badness(one).total_cmp(&badness(other)))
        })?;
        // If more is better, the lower bound of another run cannot hide a worse value.
        let is_lower_bound = objective.is_lower_bound || sign > 0.0 && all().any(|(_, it)| it.is_lower_bound);
        Some(Self { run, slo: objective, is_lower_bound })
    }

    pub fn shown(&self) -> String {
        let SloResult { shown, value, .. } = self.slo;
        if self.is_lower_bound && !self.slo.is_lower_bound && value.is_some() {
            format!(">= {shown}")
        } else {
            shown.clone()
        }
    }
}
