//! The table and the plots of the sizes that were tried.

use std::io;

use pages::plot::Axis;
use pages::sheet::{Cell, Sheet, Table};
use scenario::{Metric, Op, Slo};
use search::figures::Unit;
use search::line::Objective;

use super::subject::Subject;
use super::trial::{Outcome, Trial, deciding};
use crate::shared::answers::batch::FinishedRun;

/// The first objectives have a plot each.
const PLOTS: [&str; 6] = ["objective-1", "objective-2", "objective-3", "objective-4", "objective-5", "objective-6"];

/// The unit of an objective in files and plots, and the factor from that of its metric.
const fn unit(slo: &Slo) -> (Unit, f64) {
    match slo.metric {
        Metric::Throughput | Metric::Capacity => (Unit::PerSecond, 1.0),
        metric if metric.is_count() => (Unit::Count, 1.0),
        Metric::Availability => (Unit::Count, 100.0),
        _ => (Unit::Micros, 1e-3),
    }
}

/// The objective with this index in the run that did worst by it.
fn worst<'a>(runs: &'a [FinishedRun], index: usize, slo: &Slo) -> Option<&'a Objective> {
    let sign = if matches!(slo.op, Op::AtLeast | Op::Above) { -1.0 } else { 1.0 };
    let badness = |it: &Objective| it.value.map_or(f64::INFINITY, |value| sign * value);
    let all = runs.iter().filter_map(|run| run.line.objectives.get(index));
    all.max_by(|one, other| one.is_missed.cmp(&other.is_missed).then(badness(one).total_cmp(&badness(other))))
}

/// The runs with all brokers, and those with one down.
fn halves(trial: &Trial) -> [(&'static str, &[FinishedRun]); 2] {
    let (whole, down) = trial.runs.split_at(trial.whole);
    [("all up", whole), ("one down", down)]
}

pub fn add(sheet: &mut Sheet, subject: &Subject, slos: &[Slo], trials: &[Trial]) -> io::Result<()> {
    let head = format!("{}s", subject.noun());
    let mut columns = vec![(head.as_str(), "The number that was tried")];
    if matches!(subject, Subject::Consumers { .. }) {
        columns.push(("partitions", "Of the consumers' topic"));
    }
    columns.push(("cluster", "Whether all brokers are up, or one is down"));
    columns.push(("result", "Of the worst run; a click shows its command"));
    columns.push(("passed", "The runs that met every objective, of all"));
    let texts = columns.len();
    for slo in slos {
        let text = slo.text.value.as_str();
        columns.push((text.split(['<', '>', '=']).next().unwrap_or(text).trim(), text));
    }
    columns.push(("command", "Repeats the worst run"));
    let mut table =
        Table { hidden: 1, ..Table::new("sizes", "What was tried, with the worst run's figures", texts, &columns) };
    for trial in trials {
        for (cluster, runs) in halves(trial).into_iter().filter(|(_, runs)| !runs.is_empty()) {
            let mut row = vec![Cell::text(trial.size.count)];
            if let Subject::Consumers { partitions, .. } = subject {
                row.push(Cell::text(if trial.size.adds_partitions { trial.size.count } else { *partitions }));
            }
            row.push(Cell::text(cluster));
            row.extend(results(runs, slos)?);
            table.rows.push(row);
        }
    }
    sheet.tables.push(table);
    add_plots(sheet, &head, slos, trials);
    Ok(())
}

/// The cells of a row from `result` on.
fn results(runs: &[FinishedRun], slos: &[Slo]) -> io::Result<Vec<Cell>> {
    let (word, tone) = match Outcome::of_all(runs) {
        Outcome::Met => ("met", "good"),
        Outcome::Missed => ("MISSED", "bad"),
        Outcome::Inconclusive => ("inconclusive", "warn"),
        Outcome::Unsafe => ("UNSAFE", "bad"),
    };
    let command = deciding(runs).keep()?;
    let passed = runs.iter().filter(|run| Outcome::of(run) == Outcome::Met).count();
    let mut cells =
        vec![Cell::text(word).toned(tone).of_run(&command), Cell::text(format!("{passed} of {}", runs.len()))];
    cells.extend(slos.iter().enumerate().map(|(index, slo)| {
        worst(runs, index, slo).map_or_else(Cell::default, |it| Cell {
            value: it.value.map(|value| value * unit(slo).1),
            ..Cell::text(&it.shown).toned(if it.is_missed { "bad" } else { "" })
        })
    }));
    cells.push(Cell::text(command));
    Ok(cells)
}

fn add_plots(sheet: &mut Sheet, head: &str, slos: &[Slo], trials: &[Trial]) {
    let label = |trial: &Trial| format!("{}{}", trial.size.count, if trial.size.adds_partitions { "*" } else { "" });
    let adds_partitions = trials.iter().any(|trial| trial.size.adds_partitions);
    let name = format!("{head}{}", if adds_partitions { " (* with as many partitions)" } else { "" });
    let has_down = trials.iter().any(|trial| trial.whole < trial.runs.len());
    let enough = trials.iter().position(|trial| trial.outcome() == Outcome::Met);
    let axis = Axis { name: &name, values: trials.iter().map(label).collect(), mark: enough.map(|at| (at, "enough")) };
    for ((index, slo), file) in slos.iter().enumerate().zip(PLOTS) {
        let (unit, factor) = unit(slo);
        let line = |half: usize, of: fn(&Objective) -> Option<f64>| -> Vec<Option<f64>> {
            trials.iter().map(|trial| Some(of(worst(halves(trial)[half].1, index, slo)?)? * factor)).collect()
        };
        let mut series = vec![
            (if has_down { "all up" } else { "worst run" }, line(0, |it| it.value)),
            ("limit", line(0, |it| it.limit)),
            ("one down", line(1, |it| it.value)),
        ];
        series.retain(|(_, figures)| figures.iter().any(Option::is_some));
        sheet.plots.push((file, axis.plot(&slo.text.value, unit, &series)));
    }
}
