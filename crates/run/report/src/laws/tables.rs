//! Laws between the tables, the series and the objectives of a report.

use history::{Seconds, SendOutcome};
use scenario::{Metric, Slo, Statistic, When};

use crate::laws::input::LawInput;
use crate::measure::{Bin, Latency, PhaseRow, is_owed};

fn equal(what: &str, (one, first): (&str, u64), (other, second): (&str, u64)) -> Result<(), String> {
    if first == second { Ok(()) } else { Err(format!("{what}: {first} {one}, {second} {other}")) }
}

/// Each producing load with its index, its rows and its bins.
fn loads<'a>(input: &LawInput<'a>) -> impl Iterator<Item = (u16, &'a str, Vec<&'a PhaseRow>, Vec<&'a Bin>)> {
    let measured = input.measured;
    input.history.loads.iter().zip(0..).filter(|(load, _)| load.produces).map(move |(load, index)| {
        let rows = measured.phases.iter().filter(|row| row.load == load.name).collect();
        (index, load.name.as_str(), rows, measured.bins.iter().filter(|bin| bin.load == load.name).collect())
    })
}

pub(super) fn sends_add_up(input: &LawInput<'_>) -> Result<(), String> {
    let sends = || input.history.sends.iter();
    for (index, name, rows, bins) in loads(input) {
        let sent = rows.iter().map(|row| row.offered).sum();
        let owed = sends().filter(|send| send.load == index && is_owed(send)).count() as u64;
        let outcomes = rows.iter().map(|row| row.acked + row.errors()).sum::<u64>() + owed;
        equal(name, ("sent", sent), ("outcomes in its rows", outcomes))?;
        let acked: u64 = bins.iter().map(|bin| bin.acked).sum();
        let failed: u64 = bins.iter().map(|bin| bin.errors).sum();
        let open = sends().filter(|it| it.load == index && it.intended_ns < input.end_ns && it.done_ns >= input.end_ns);
        let open = open.count() as u64;
        equal(name, ("sent", sent), (&format!("= {acked} + {failed} + {open}"), acked + failed + open))?;
    }
    let unresolved = sends().filter(|send| send.outcome == SendOutcome::Unresolved && !is_owed(send)).count() as u64;
    equal("open sends", ("in the history", unresolved), ("counted during the run", input.pending))
}

pub(super) fn series_add_up(input: &LawInput<'_>) -> Result<(), String> {
    type Column = (&'static str, fn(&PhaseRow) -> u64, fn(&Bin) -> u64, fn(u64, u64) -> u64);
    const COLUMNS: [Column; 7] = [
        ("offered", |row| row.offered, |bin| bin.offered, u64::saturating_add),
        ("acknowledged", |row| row.acked_within, |bin| bin.acked, u64::saturating_add),
        ("bytes", |row| row.bytes_within, |bin| bin.bytes, u64::saturating_add),
        ("latencies", |row| row.latency.samples, |bin| bin.latency.samples, u64::saturating_add),
        ("e2e latencies", |row| row.e2e.samples, |bin| bin.e2e.samples, u64::saturating_add),
        ("max in us", |row| row.latency.max_us, |bin| bin.latency.max_us, u64::max),
        ("e2e max in us", |row| row.e2e.max_us, |bin| bin.e2e.max_us, u64::max),
    ];
    for (_, name, rows, bins) in loads(input) {
        // A bin that lies in two phases joins them.
        let begins_a_bin = |at: u64| bins.binary_search_by_key(&at, |bin| bin.at_ns).is_ok();
        for rows in rows.chunk_by(|_, next| !begins_a_bin(next.start_ns)) {
            let time = rows[0].start_ns..rows[rows.len() - 1].end_ns;
            for (column, of_row, of_bin, join) in COLUMNS {
                let in_rows = rows.iter().map(|row| of_row(row)).fold(0, join);
                let in_bins = bins.iter().filter(|bin| time.contains(&bin.at_ns)).map(|bin| of_bin(bin)).fold(0, join);
                let what = format!("{column} of {name} in {}", rows[0].phase);
                equal(&what, ("in the phases", in_rows), ("in the series", in_bins))?;
            }
        }
    }
    Ok(())
}

pub(super) fn percentiles_are_ordered(input: &LawInput<'_>) -> Result<(), String> {
    let measured = input.measured;
    let rows = measured.phases.iter().flat_map(|it| [&it.latency, &it.service, &it.e2e].map(|of| (&*it.phase, of)));
    let bins = measured.bins.iter().flat_map(|it| [&it.latency, &it.service, &it.e2e].map(|of| (&*it.phase, of)));
    let steps = measured.ramps.iter().flat_map(|ramp| ramp.steps.iter().map(|step| (&*ramp.phase, &step.latency)));
    for (phase, it) in rows.chain(bins).chain(steps).chain([("all phases", &measured.overall)]) {
        let rising = [it.p50_us, it.p90_us, it.p95_us, it.p99_us, it.p999_us, it.p9999_us, it.max_us];
        if !rising.is_sorted() || it.mean_us > it.max_us {
            return Err(format!("in {phase}, p50 to max are {rising:?} us and the mean is {} us", it.mean_us));
        }
    }
    Ok(())
}

pub(super) fn objectives_match(input: &LawInput<'_>) -> Result<(), String> {
    for (slo, row) in input.objectives.iter().zip(input.judged) {
        let scope = slo.scope.as_ref().map(|scope| scope.value.as_str());
        let allowed = match scope.filter(|name| input.history.loads.iter().all(|load| load.topic != *name)) {
            None => in_tables(input, slo, scope),
            // A record that one reader has may count with a lower bound for all.
            Some(_) if matches!(slo.metric, Metric::EndToEnd(_)) => None,
            // A group or a load has no more than all together.
            Some(_) => in_tables(input, slo, None).map(|(_, most)| (0.0, most)),
        };
        if let (Some(value), Some((least, most))) = (row.value_raw, allowed)
            && !(least * (1.0 - 1e-9)..=most * (1.0 + 1e-9)).contains(&value)
        {
            let shown = if least == most { least.to_string() } else { format!("{least} to {most}") };
            return Err(format!("`{}` has {value}, the tables have {shown}", row.expr));
        }
    }
    Ok(())
}

/// The least and the most that the tables allow for the value of an objective; `None` if they do not show it.
fn in_tables(input: &LawInput<'_>, slo: &Slo, topic: Option<&str>) -> Option<(f64, f64)> {
    let is_meant = |name: &str, measured: bool| match &slo.when {
        When::Phase(phase) => phase.value == name,
        When::Run | When::After(_) => measured,
    };
    let rows = input
        .measured
        .phases
        .iter()
        .zip(&input.delivery.phases)
        .filter(|(row, _)| is_meant(&row.phase, row.measured) && topic.is_none_or(|topic| topic == row.topic));
    let cells = |of: &dyn Fn(&PhaseRow) -> f64| rows.clone().map(|(row, _)| of(row)).collect::<Vec<f64>>();
    let sum = |cells: Vec<f64>| cells.into_iter().sum::<f64>();
    let most = |cells: Vec<f64>| cells.into_iter().fold(0.0, f64::max);
    let exactly = |value: f64| Some((value, value));
    let nanos = |statistic: Statistic, latency: &Latency| latency.us(statistic) as f64 * 1e3;
    match slo.metric {
        Metric::Produce(it) | Metric::Echo(it) => exactly(most(cells(&|row| nanos(it, &row.latency)))),
        Metric::EndToEnd(it) => exactly(most(cells(&|row| nanos(it, &row.e2e)))),
        Metric::Errors => exactly(sum(cells(&|row| row.errors() as f64))),
        Metric::Throughput => {
            let windows = input.windows.iter().filter(|window| is_meant(&window.name, window.measured));
            let seconds = Seconds(windows.map(|window| window.end_ns - window.start_ns).sum()).as_f64();
            exactly(sum(cells(&|row| row.throughput() * row.seconds() / seconds)))
        }
        Metric::Lag if slo.counts_expired() => exactly(rows.map(|(_, more)| more.expired as f64).sum()),
        // The topics may have their peaks at different times.
        Metric::Lag => {
            let is_one_topic = rows.clone().map(|(row, _)| &row.topic).is_sorted_by(|one, other| one == other);
            let lags = || cells(&|row| row.lag_max as f64);
            Some((most(lags()), if is_one_topic { most(lags()) } else { sum(lags()) }))
        }
        // The recovery of a program is in no table.
        Metric::Recover if slo.scope.is_some() => None,
        Metric::Recover => {
            let When::After(label) = &slo.when else { return None };
            let row = input.measured.faults.iter().find(|row| row.span.label == label.value)?;
            exactly(row.recover_ns.or(row.recover_after_ns)? as f64)
        }
        // The outage of the whole run is at least that of each fault in it.
        Metric::Unavailable if slo.when == When::Run && topic.is_none() => {
            let from_ns = input.windows.iter().find(|window| window.measured)?.start_ns;
            let is_to_the_end = input.windows.last()?.measured;
            let faults = input
                .measured
                .faults
                .iter()
                .filter(|row| is_to_the_end && (from_ns..input.end_ns).contains(&row.span.start_ns));
            Some((faults.map(|row| row.unavailable_ns).max()? as f64, f64::INFINITY))
        }
        Metric::Unavailable | Metric::Availability | Metric::Capacity | Metric::DrainTime => None,
    }
}
