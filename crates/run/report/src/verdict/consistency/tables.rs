//! Checks that percentiles are in order, and that the value of each SLO agrees with the report's tables.

use history::Seconds;
use scenario::{Metric, Slo, Statistic, When};

use crate::measure::{Latency, PhaseRow};
use crate::verdict::consistency::discrepancy::Discrepancy;
use crate::verdict::consistency::input::ConsistencyInput;
use crate::verdict::record_source::RecordSource;
use crate::verdict::slo::covers_phase;

pub(super) fn check_percentile_order(input: &ConsistencyInput<'_>) -> Result<(), Discrepancy> {
    let measured = input.measured;
    let rows = measured.phases.iter().flat_map(|it| [&it.latency, &it.service, &it.e2e].map(|of| (&*it.phase, of)));
    let bins = measured.bins.iter().flat_map(|it| [&it.latency, &it.service, &it.e2e].map(|of| (&*it.phase, of)));
    let steps = measured.ramps.iter().flat_map(|ramp| ramp.steps.iter().map(|step| (&*ramp.phase, &step.latency)));
    for (phase, it) in rows.chain(bins).chain(steps).chain([("all phases", &measured.overall)]) {
        let percentiles_us = [it.p50_us, it.p90_us, it.p95_us, it.p99_us, it.p999_us, it.p9999_us, it.max_us];
        if !percentiles_us.is_sorted() || it.mean_us > it.max_us {
            return Err(Discrepancy::Percentiles { phase: phase.to_owned(), percentiles_us, mean_us: it.mean_us });
        }
    }
    Ok(())
}

pub(super) fn check_slo_values(input: &ConsistencyInput<'_>) -> Result<(), Discrepancy> {
    for (slo, value) in input.slos.iter().zip(input.slo_values) {
        let scope = slo.scope.as_ref().map(|scope| scope.value.as_str());
        let allowed = match scope.filter(|name| !input.source.has_topic(name)) {
            None => range_in_tables(input, slo, scope),
            // The tables cannot bound one group's end-to-end latency: a record that this group has received may count
            // there with only a lower bound.
            Some(_) if matches!(slo.metric, Metric::EndToEnd(_)) => None,
            // The value of one group or load is at most the value of the whole run.
            Some(_) => range_in_tables(input, slo, None).map(|(_, most)| (0.0, most)),
        };
        if let (Some(value), Some((least, most))) = (*value, allowed)
            && !(least * (1.0 - 1e-9)..=most * (1.0 + 1e-9)).contains(&value)
        {
            return Err(Discrepancy::Slo { slo: slo.text.value.clone(), value, least, most });
        }
    }
    Ok(())
}

/// The smallest and the largest value of an SLO that agree with the tables. `None` if the tables do not show the
/// metric.
fn range_in_tables(input: &ConsistencyInput<'_>, slo: &Slo, topic: Option<&str>) -> Option<(f64, f64)> {
    let ConsistencyInput { measured, delivery, windows, end_ns, .. } = *input;
    let rows = measured.phases.iter().filter(|row| {
        covers_phase(&slo.when, &row.phase, row.measured) && topic.is_none_or(|topic| topic == row.topic)
    });
    let column = |of: &dyn Fn(&PhaseRow) -> f64| rows.clone().map(of).collect::<Vec<f64>>();
    let sum = |column: Vec<f64>| column.into_iter().sum::<f64>();
    let most = |column: Vec<f64>| column.into_iter().fold(0.0, f64::max);
    let exactly = |value: f64| Some((value, value));
    let nanos = |statistic: Statistic, latency: &Latency| latency.us(statistic) as f64 * 1e3;
    match slo.metric {
        Metric::Produce(it) | Metric::Echo(it) => exactly(most(column(&|row| nanos(it, &row.latency)))),
        Metric::EndToEnd(it) => exactly(most(column(&|row| nanos(it, &row.e2e)))),
        Metric::Errors => exactly(sum(column(&|row| row.errors() as f64))),
        Metric::Lost if topic.is_none() => exactly(measured.lost as f64),
        // The tables have the following counts only for the whole run, so they are only an upper bound.
        Metric::Lost => Some((0.0, measured.lost as f64)),
        Metric::Evicted => Some((0.0, delivery.readers.iter().map(|row| row.evictions as f64).sum())),
        Metric::Repeated => Some((0.0, delivery.readers.iter().map(|row| row.repeated as f64).sum())),
        Metric::Archived => Some((0.0, delivery.readers.iter().map(|row| row.archived as f64).sum())),
        Metric::Redelivered => {
            let queues = delivery.readers.iter().flat_map(|row| &row.queue);
            Some((0.0, queues.map(|row| row.redelivered as f64).sum()))
        }
        Metric::Rebalances => Some((0.0, measured.groups.iter().map(|row| row.rebalances.len() as f64).sum())),
        Metric::Throughput => {
            let windows = windows.iter().filter(|window| covers_phase(&slo.when, &window.name, window.measured));
            let seconds = Seconds(windows.map(|window| window.end_ns - window.start_ns).sum()).as_f64();
            exactly(sum(column(&|row| row.throughput() * row.seconds() / seconds)))
        }
        Metric::Expired => exactly(sum(column(&|row| row.delivery.expired as f64))),
        // The lags of several topics may peak at different times, so their total lies between the largest peak and the
        // sum.
        Metric::Lag => {
            let is_one_topic = rows.clone().map(|row| &row.topic).is_sorted_by(|one, other| one == other);
            let lags = || column(&|row| row.lag_max as f64);
            Some((most(lags()), if is_one_topic { most(lags()) } else { sum(lags()) }))
        }
        // No table has the recovery time of a user's program.
        Metric::Recover if slo.scope.is_some() => None,
        Metric::Recover => {
            let When::After(label) = &slo.when else { return None };
            let row = measured.faults.iter().find(|row| row.span.label == label.value)?;
            exactly(row.recover_ns.or(row.recover_after_ns)? as f64)
        }
        // The longest outage of the run is at least as long as the outage of each fault.
        Metric::Unavailable if slo.when == When::Run && topic.is_none() => {
            let from_ns = windows.iter().find(|window| window.measured)?.start_ns;
            let last = windows.last()?;
            // The generator's loads end a moment after the last phase, and those of another shard may end much later.
            let covers_end =
                last.measured && (matches!(input.source, RecordSource::Records(_)) || last.end_ns >= end_ns);
            let faults =
                measured.faults.iter().filter(|row| covers_end && (from_ns..end_ns).contains(&row.span.start_ns));
            Some((faults.map(|row| row.unavailable_ns).max()? as f64, f64::INFINITY))
        }
        _ => None,
    }
}
