//! Finds the causes of missed SLOs.
//!
//! A mechanism is a cause of an SLO only if it was observed, held up or lost records that count for the SLO, and can
//! move the SLO's metric. So each search begins at those records, in the SLO's phases and scope. If it finds nothing,
//! the cause is unknown; another mechanism of the run is never offered instead.

mod latency;
mod reads;
mod slo;
mod waits;
mod writes;

use collections::StableSort;
use report::{MechanismRow, SloRow, SloVerdict};
use scenario::metric::Better;
use scenario::{Metric, Op, Slo, Statistic};

use crate::mechanisms::mechanism::{Kind, Mechanism};
use crate::mechanisms::run::{Run, with_run};
use crate::mechanisms::sampling::first_of_each_kind;
use crate::mechanisms::{brokers, records};
use crate::played::RecordedRun;
pub(crate) use slo::Example;
use slo::{Finding, MissedSlo};

const P99: Statistic = Statistic::Quantile(990);

/// Why one SLO was missed.
pub struct SloExplanation {
    /// The index of the SLO in the scenario and in the result.
    pub index: usize,
    /// The most important cause comes first. If none was observed, the only entry says so.
    pub causes: Vec<Mechanism>,
    pub(crate) example: Option<Example>,
}

/// Explains each SLO that a run has missed, in the order of the scenario.
pub fn explain_missed_slos(recorded: &RecordedRun) -> Vec<SloExplanation> {
    let slos = recorded.plan.expect.slo.iter().zip(&recorded.result.evaluation.slo).enumerate();
    let mut explanations = Vec::new();
    for (index, (slo, row)) in
        slos.filter(|(_, (_, row))| matches!(row.verdict, SloVerdict::Missed | SloVerdict::Allowed))
    {
        let Finding { causes, example } = with_run(recorded, |run| find_causes(run, index, slo, row));

        let (unknown, known): (Vec<_>, Vec<_>) = causes.into_iter().partition(|it| it.kind == Kind::Unknown);
        let mut causes = first_of_each_kind(if known.is_empty() { unknown } else { known });
        if causes.is_empty() {
            let detail = match recorded.result.identity.real {
                Some(_) => "only a simulated run shows what records waited for",
                None => "no observed mechanism explains it",
            };
            causes.push(Mechanism::new(Kind::Unknown, detail.to_owned()));
        }
        explanations.push(SloExplanation { index, causes, example });
    }
    explanations
}

/// Chooses the search by the SLO's metric. A metric without a search has no known cause.
fn find_causes(run: &Run<'_>, index: usize, slo: &Slo, row: &SloRow) -> Finding {
    if !is_missed_through_harm(slo, row) {
        return Finding::default();
    }
    let Some(missed) = &MissedSlo::of(run, slo, row) else { return Finding::default() };

    match slo.metric {
        Metric::Produce(statistic) | Metric::EndToEnd(statistic) => latency::explain(missed, statistic),
        Metric::ServiceP99 | Metric::LateP99 => latency::explain(missed, P99),
        Metric::Throughput | Metric::Megabytes | Metric::Offered | Metric::Capacity => {
            writes::explain_throughput(missed)
        }
        Metric::Errors => writes::explain_errors(missed),
        Metric::Unavailable | Metric::Availability => {
            let outage = run.result.evaluation.slo_outages.get(&index);
            outage.map(|outage| writes::explain_outage(missed, outage)).unwrap_or_default()
        }
        Metric::Dip | Metric::LateRecords => writes::explain_delays(missed),
        Metric::Throttled => {
            Finding::of(writes::explain_delays(missed).causes.into_iter().filter(|it| it.kind == Kind::Quota))
        }
        Metric::Recover | Metric::NotRecovered if slo.scope.is_none() => {
            let mut finding = writes::explain_delays(missed);
            finding.append(reads::explain_delays(missed));
            finding
        }
        Metric::Lag => reads::explain_lag(missed),
        Metric::LagGrowth | Metric::Consumed | Metric::DrainTime | Metric::NoProgress => reads::explain_delays(missed),
        Metric::Expired => {
            let mut finding = reads::explain_count(missed);
            finding.append(reads::explain_delays(missed));
            finding
        }
        Metric::Lost => Finding::of(records::explain_losses(run, &|load, topic| {
            let mut rows = run.result.measurements.measured.phases.iter();
            rows.any(|row| {
                missed.scope.has_writer(&row.load, &row.topic)
                    && row.topic == topic
                    && load.is_none_or(|it| it == row.load)
            })
        })),
        Metric::MovedKeys => Finding::of(records::explain_moved_keys(run)),
        Metric::ProducerIds | Metric::Connections => Finding::of(brokers::find_churn(run)),
        Metric::CpuUtilization | Metric::DiskUtilization | Metric::NetworkUtilization => {
            let broker = slo.scope.as_ref().map(|scope| scope.value.as_str());
            Finding::of(brokers::find_peak(run, slo.metric, broker, &missed.time))
        }
        _ => reads::explain_count(missed),
    }
}

/// Whether the value is worse than the limit. No mechanism explains a value that is too good, as for `errors >= 1`.
fn is_missed_through_harm(slo: &Slo, row: &SloRow) -> bool {
    let is_too_high = match slo.op {
        Op::AtMost | Op::Below => true,
        Op::AtLeast | Op::Above => false,
        Op::Equal => row.value_raw > row.limit_raw,
    };
    is_too_high == (slo.metric.spec().better == Better::Lower)
}

/// The `why` lines of a run that has missed SLOs. The first cause of every SLO precedes the second cause of any, and a
/// cause that several SLOs share has one line.
pub(super) fn rows_of(explanations: &[SloExplanation], slos: &[Slo]) -> Vec<MechanismRow> {
    let mut causes = Vec::new();
    for explanation in explanations {
        causes.extend(explanation.causes.iter().enumerate().map(|(rank, cause)| (rank, cause, explanation)));
    }
    causes.stable_sort_by_key(|(rank, cause, _)| (*rank, cause.kind == Kind::Unknown));

    let mut lines: Vec<(&Mechanism, Vec<&SloExplanation>)> = Vec::new();
    for (_, cause, explanation) in causes {
        let is_same = |other: &Mechanism, owner: &SloExplanation| {
            let is_alike = other.kind == cause.kind && other.settings == cause.settings && cause.kind != Kind::Unknown;
            other == cause || is_alike && is_same_event(owner, explanation, slos)
        };
        match lines.iter_mut().find(|(other, owners)| is_same(other, owners[0])) {
            Some((_, owners)) => owners.push(explanation),
            None => lines.push((cause, vec![explanation])),
        }
    }

    let mut rows = Vec::new();
    for (cause, owners) in lines {
        let mut row = cause.row();
        row.slos = owners.iter().map(|it| slos[it.index].text.value.clone()).collect();
        if explanations.len() > 1 {
            row.text += &format!(" — for `{}`", row.slos.join("`, `"));
        }
        rows.push(row);
    }
    rows
}

/// Whether the description of the `first` SLO's cause also holds for the `second`: their waits overlap, and it names
/// nothing outside the second SLO's scope.
fn is_same_event(first: &SloExplanation, second: &SloExplanation, slos: &[Slo]) -> bool {
    let Some((one, other)) = first.example.as_ref().zip(second.example.as_ref()) else { return false };
    let scope_of = |explanation: &SloExplanation| slos[explanation.index].scope.as_ref().map(|name| &name.value);
    one.time().start < other.time().end
        && other.time().start < one.time().end
        && scope_of(second).is_none_or(|name| Some(name) == scope_of(first))
}
