//! The document of `simctl bench`: the metrics of each target, and the conditions under which they were measured.

use std::io;

use collections::StableSort;
use pages::plot;
use real_cluster::local;
use report::Usage;
use report::chart::{describe_hardware, describe_setup};
use report::document::{Block, Cell, Document, Table, Tone};
use report::measure::RampRow;
use report::metrics::{self, Amount, Amounts, Kind, Ranking, Unit};
use scenario::Scenario;
use scenario::metric::View;

use super::real_runs::RealRuns;
use crate::arguments::target::{On, TargetArguments};
use crate::shared::answers::batch::{self, FinishedRun};

/// The name of a target, and the metrics of each of its runs.
type Side<'a> = (&'a str, &'a [Amounts]);

pub fn document(
    scenario: &Scenario,
    target: &TargetArguments,
    real: &RealRuns,
    simulated_runs: &[FinishedRun],
) -> io::Result<Document> {
    let simulated = Vec::from_iter(simulated_runs.iter().map(|run| run.line.amounts()));
    let mut sides = vec![("real", &real.metrics[..]), ("simulated", &simulated[..])];
    sides.retain(|(_, runs)| !runs.is_empty());

    let mut document = Document::new(format!("bench {}", scenario.name));
    document.set_verdict("MEASURED", Tone::Good);
    document.add_all(sides.iter().map(|side| Block::sentence(describe_medians(side)).only_on_screen()));
    add_table(&mut document, &sides);
    if let Some(table) = expected(&Usage::of(scenario), &simulated) {
        let ranges = table.rows.iter().map(|row| format!("{} {} to {}", row[0].text, row[1].text, row[2].text));
        document.add(Block::names("range", "expected on real brokers", ranges.collect()));
        document.add(Block::table(table));
    }
    if let Some(ramp) = &real.ramp {
        let hardware = describe_hardware(target.on.as_ref().map_or("local", On::word), "", None);
        add_ramp(&mut document, ramp, &describe_setup(&scenario.name, &hardware));
    }

    if let Some(first) = simulated_runs.first() {
        document.add(Block::labelled("model", &batch::describe_model(scenario)));
        document.add(Block::note(format!("simulated: {}", batch::conditions(scenario))));
        document.add_report_sentences([format!(
            "For the full report of the first simulated run: {}",
            first.save_for_rerun()?
        )]);
    }
    if !real.metrics.is_empty() {
        let checks = real.why_unchecked.unwrap_or("client-visible invariants are checked in each run");
        let place = match &target.on {
            Some(cluster) if target.foreign().is_some() => cluster.to_string(),
            _ => "brokers and clients share this machine".to_owned(),
        };
        document.add(Block::labelled("real", &format!("{place}; {checks}")));
        document.add(Block::note(format!("real: {place}; {checks}")));
        document.add_all(local::slow_build().map(|text| Block::note(text).everywhere()));
    }
    if real.metrics.iter().chain(&simulated).flat_map(Amounts::values).any(|amount| amount.is_lower_bound) {
        document.add(Block::note("> marks a lower bound: the run or its ramp ended before the final value was known"));
    }
    Ok(document)
}

fn describe_medians((name, runs): &Side<'_>) -> String {
    let mut medians = Vec::new();
    for kind in ["capacity", "throughput", "p50", "p99"].into_iter().filter_map(Kind::parse) {
        if let Some(median) = ranking(runs, &kind.key).median() {
            medians.push(format!("{} {}", kind.key, kind.unit.show_amount(median)));
        }
    }
    format!("{name}, median of {}: {}", wording::counted(runs.len(), "run"), medians.join(", "))
}

fn add_table(document: &mut Document, sides: &[Side<'_>]) {
    let title = format!("Runs on each target: {}", sides[0].1.len());
    let mut table = Table::new("bench", &title, 1, &[("figure", "The metric, over the measured phases")]);
    table.hidden = 1;
    for (name, _) in sides {
        let columns = [("", "The median of the runs"), (" min", "The minimum"), (" max", "The maximum")];
        table.columns.extend(columns.map(|(what, meaning)| (format!("{name}{what}"), meaning.to_owned())));
    }
    if sides.len() == 2 {
        let meaning = "How far the simulated median is from the real median, in percent";
        table.columns.push(("error".to_owned(), meaning.to_owned()));
    }
    table.columns.push(("unit".to_owned(), "The unit of the metric".to_owned()));
    for kind in metrics::distinct_in(&Vec::from_iter(sides.iter().flat_map(|(_, runs)| *runs))) {
        if kind.is_of_slo() || !kind.metric.is_in(View::Bench) {
            continue;
        }
        let mut row = vec![Cell::text(&kind.key)];
        let mut medians = Vec::new();
        for (_, runs) in sides {
            let ranking = ranking(runs, &kind.key);
            medians.push(ranking.median());
            row.extend([ranking.median(), ranking.at(0), ranking.largest()].map(|it| Cell::amount(it, kind.unit)));
        }
        match medians[..] {
            [Some(real), Some(simulated)] => row.push(Cell::change_of([real, simulated])),
            [_, _] => row.push(Cell::default()),
            _ => {}
        }
        row.push(Cell::text(kind.unit.word()));
        table.rows.push(row);
        document.explain(&kind);
    }

    // On the screen, harm comes first and single workloads last, because the end of the table may be left out.
    let mut sorted = table.clone();
    sorted.columns[0].0 = "metric".to_owned();
    sorted.rows.stable_sort_by_key(|row| Kind::parse(&row[0].text).map(|kind| (!kind.is_harm(), kind.is_of_load())));
    document.add(Block::table(sorted).only_on_screen());
    document.add(Block::table(table));
}

/// The sorted values of a metric, from those runs that measured it.
fn ranking(runs: &[Amounts], key: &str) -> Ranking {
    Ranking::of(runs.iter().filter_map(|run| run.get(key).copied()))
}

/// The range to expect on real brokers: the simulated medians, adjusted by the known errors of the hardware profile.
/// `None` for runs with an outage, because the errors were measured without faults.
fn expected(usage: &Usage, simulated: &[Amounts]) -> Option<Table> {
    let columns = [
        ("figure", "The metric, over the measured phases"),
        ("from", "The simulated median adjusted by the lower error bound of the hardware profile"),
        ("to", "The simulated median adjusted by the upper error bound"),
    ];
    let mut table = Table::new("expected", "What to expect of real brokers", 1, &columns);
    let has = |key| ranking(simulated, key).median().is_some();
    let keys: &[&str] = if has("capacity") { &["capacity"] } else { &["p50", "p99"] };
    for kind in keys.iter().copied().filter_map(Kind::parse) {
        if let Some(median) = ranking(simulated, &kind.key).median()
            && let Some(range) = usage.expected(&kind.key, median.value)
        {
            let [from, to] = range.map(|end| Cell::amount(Some(Amount { value: end.round(), ..median }), kind.unit));
            table.rows.push(vec![Cell::text(&kind.key), from, to]);
        }
    }
    (!table.rows.is_empty() && !has("outage")).then_some(table)
}

fn add_ramp(document: &mut Document, ramp: &RampRow, caption: &str) {
    let columns = [
        ("offered", "The rate of the step"),
        ("acked", "Records per second acknowledged during the step"),
        ("p50", "The median produce latency; microseconds in the CSV file"),
        ("p99", "The p99 produce latency; microseconds in the CSV file"),
        ("saturated", "Why the step overloaded the cluster; two such steps in a row mark the capacity"),
    ];
    let mut table = Table::new("ramp", "The ramp of the last real run", 0, &columns);
    for step in &ramp.steps {
        let [offered, acked] =
            [step.offered_per_s, step.acked_per_s].map(|rate| Cell::number(Some(rate), Unit::PerSecond));
        let [p50, p99] = [step.latency.p50_us, step.latency.p99_us].map(|time| {
            Cell::amount(Some(Amount { value: time as f64, is_lower_bound: step.has_bounds() }), Unit::Micros)
        });
        table.rows.push(vec![
            offered,
            acked,
            p50,
            p99,
            Cell::text(step.saturated.unwrap_or_default()).toned(Tone::Bad),
        ]);
    }
    document.add(Block::table(table));
    for (name, svg) in ["throughput", "latency"].into_iter().zip(plot::of_ramp(ramp, caption)) {
        document.add(Block::chart(name, svg));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lower_bound_is_marked_and_has_no_error() {
        let run = |amount| vec![Amounts::from([("capacity".to_owned(), amount)])];
        let texts = |real| {
            let mut document = Document::default();
            add_table(&mut document, &[("real", &run(real)), ("simulated", &run(Amount::exact(30.0)))]);
            let row = &document.tables().next().unwrap().rows[0];
            Vec::from_iter(row.iter().map(|cell| cell.text.as_str())).join("|")
        };
        assert_eq!(texts(Amount::exact(20.0)), "capacity|20/s|20/s|20/s|30/s|30/s|30/s|+50.0%|per_s");
        assert_eq!(texts(Amount::at_least(20.0)), "capacity|> 20/s|> 20/s|> 20/s|30/s|30/s|30/s||per_s");
    }
}
