//! Reads the metrics of a stored result. For a result of an earlier release they are computed from its tables and SLO
//! rows.

use scenario::Statistic;

use super::amount::{Amount, Amounts};
use super::kind::{Kind, slo_key};
use super::unit::Unit;
use crate::result::rows::SloRow;
use crate::stored::result::StoredResult;

/// The metrics of a run, of its loads and of its SLOs. A metric that the run did not measure is absent.
pub fn of_result(result: &StoredResult) -> Amounts {
    if let Some(amounts) = &result.metrics {
        return amounts.clone();
    }

    let mut amounts = result.tables().measure();
    for row in &result.slo {
        if let Some(kind) = Kind::parse(&slo_key(&row.expr))
            && let Some(amount) = read_old_slo(result, row, &kind, &amounts)
        {
            amounts.insert(kind.key, amount.rounded());
        }
    }
    amounts
}

/// Reads the value of an SLO row of an earlier release, which marked a lower bound only with `>` in the row's text.
fn read_old_slo(result: &StoredResult, row: &SloRow, kind: &Kind, amounts: &Amounts) -> Option<Amount> {
    let phases = &result.measured.phases;
    if row.value == "never" {
        let phase = phases.iter().find(|it| kind.key.ends_with(&format!(" in {}", it.phase)));
        return Some(Amount::time(phase.map_or(0, |it| it.end_ns.saturating_sub(it.start_ns)), true));
    }

    // The oldest releases wrote `>` only where it decided the verdict. So the value is also a lower bound if the tables
    // have the same value as a lower bound.
    let value = kind.unit.convert_slo_value(row.value_raw?);
    let is_same_bound = |other: Amount| other.is_lower_bound && (other.value - value).abs() < 1e-3;
    let mut is_lower_bound =
        row.value.starts_with('>') || amounts.get(&kind.family).copied().is_some_and(is_same_bound);
    if kind.unit == Unit::Micros {
        for latency in phases.iter().flat_map(|phase| result.tables().latencies(phase)) {
            is_lower_bound |= Statistic::WORDS.iter().filter_map(|(_, it)| latency.amount(*it)).any(is_same_bound);
        }
    }
    Some(Amount { value, is_lower_bound })
}
