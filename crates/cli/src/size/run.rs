//! One run of the user's scenario, with what only its `result.json` knows: lower bounds, and faults without recovery.

use report::StoredResult;
use report::measure::OUTAGE_NS;
use scenario::{Metric, Scenario, Scope, Slo, Statistic, When};
use search::line::Objective;

use crate::shared::answers::batch::FinishedRun;

/// What a lower bound begins with.
const BOUND: &str = "> ";

pub struct Run {
    pub finished: FinishedRun,
    /// Whether the service was still not normal after a fault when its observation ended.
    pub is_unrecovered: bool,
    /// The hosts that faults hit.
    pub struck: Vec<String>,
}

impl Run {
    pub fn of(scenario: &Scenario, mut finished: FinishedRun, result: &StoredResult) -> Self {
        for (objective, slo) in finished.line.objectives.iter_mut().zip(&scenario.expect.slo) {
            if !is_bound(objective) && has_unfinished(scenario, slo, objective, result) {
                objective.shown.insert_str(0, BOUND);
            }
        }
        let faults = &result.measured.faults;
        Self {
            finished,
            is_unrecovered: faults.iter().any(|row| row.recover_ns.is_none() && row.recover_after_ns.is_some()),
            struck: faults.iter().flat_map(|row| row.span.hosts.clone()).collect(),
        }
    }
}

/// Whether the true figure may be higher.
pub fn is_bound(objective: &Objective) -> bool {
    objective.shown.starts_with(BOUND)
}

/// Whether a latency counts records that had not arrived in the end, with an age that is not above it.
fn has_unfinished(scenario: &Scenario, slo: &Slo, objective: &Objective, result: &StoredResult) -> bool {
    let (Metric::Produce(statistic) | Metric::Echo(statistic) | Metric::EndToEnd(statistic)) = slo.metric else {
        return false;
    };
    let Some(delivery) = result.usage.as_ref().and_then(|usage| usage.delivery.as_ref()) else { return false };
    let (Some(scope), Some(value_ns)) = (Scope::of(slo, scenario), objective.value) else { return false };
    if let Some(name) = scope.reader
        && delivery.readers.iter().all(|row| row.reader != name || row.e2e.censored == 0)
    {
        return false;
    }
    result.measured.phases.iter().zip(&delivery.phases).any(|(row, more)| {
        let is_meant = match &slo.when {
            When::Phase(name) => row.phase == name.value,
            _ => row.measured,
        };
        let ages = if matches!(slo.metric, Metric::EndToEnd(_)) { more.censored_e2e_us } else { more.censored_us };
        let may_rise = ages.is_some_and(|(youngest_us, oldest_us)| {
            oldest_us * 1_000 > OUTAGE_NS && (statistic == Statistic::Mean || youngest_us as f64 * 1e3 <= value_ns)
        });
        is_meant && scope.has_writer(&row.load, &row.topic) && may_rise
    })
}
