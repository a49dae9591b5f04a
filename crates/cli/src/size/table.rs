//! The table and the plots of the sizes that were tried.

use std::io;
use std::time::Duration;

use pages::plot::Axis;
use report::document::{Block, Cell, Document, Table, Tone};
use report::metrics::Unit;
use scenario::Slo;
use seed_search::run_summary::SloResult;

use super::run::{Run, Worst};
use super::subject::Subject;
use super::trial::{Outcome, SurgeRun, Trial, deciding_run, slowest};

/// At most this many SLOs get a plot.
const MAX_PLOTS: usize = 6;

/// Splits the runs of a trial into those with all brokers up and those with one broker down, each with its label.
fn split_by_broker_down(trial: &Trial) -> [(&'static str, &[Run]); 2] {
    let (all_up_runs, down) = trial.runs.split_at(trial.all_up_runs);
    [("all up", all_up_runs), ("one down", down)]
}

/// Adds the table of sizes, the table of surges and the plots.
pub fn add(document: &mut Document, subject: &Subject, slos: &[Slo], trials: &[Trial]) -> io::Result<()> {
    let head = format!("{}s", subject.noun());
    let mut columns = vec![(head.as_str(), "The number that was tried")];
    if matches!(subject, Subject::Consumers { .. }) {
        columns.push(("partitions", "The partition count of the consumed topic"));
    }
    columns.push(("cluster", "Whether all brokers are up, or one broker or zone is down"));
    columns.push(("result", "The result of the worst run; click for its command"));
    columns.push(("passed", "The runs that met every SLO"));
    let texts = columns.len();
    for slo in slos {
        let text = slo.text.value.as_str();
        columns.push((text.split(['<', '>', '=']).next().unwrap_or(text).trim(), text));
    }
    columns.push(("command", "Reproduces the worst run"));
    columns.push(("lower bounds", "The SLOs whose measured value is only a lower bound"));
    columns.push(("not recovered", "The runs that did not recover from a fault"));
    let mut table =
        Table { hidden: 3, ..Table::new("sizes", "Sizes tried, with the metrics of the worst run", texts, &columns) };

    for trial in trials {
        for ((cluster, runs), is_down) in split_by_broker_down(trial).into_iter().zip([false, true]) {
            if runs.is_empty() {
                continue;
            }
            let mut row = vec![Cell::text(trial.size.count)];
            if let Subject::Consumers { partitions, .. } = subject {
                row.push(Cell::text(if trial.size.adds_partitions { trial.size.count } else { *partitions }));
            }
            row.push(Cell::text(cluster));
            row.extend(result_cells(
                runs,
                slowest(trial.surges.iter().filter(|it| it.down.is_some() == is_down)),
                slos,
            )?);
            table.rows.push(row);
        }
    }

    document.add(Block::table(table).everywhere());
    if trials.iter().any(|trial| !trial.surges.is_empty()) {
        document.add(Block::table(surge_table(&head, trials)?));
    }
    add_plots(document, &head, slos, trials);
    Ok(())
}

/// The cell of the column `result`.
fn outcome_cell(outcome: Outcome) -> Cell {
    let (word, tone) = match outcome {
        Outcome::Met => ("met", Tone::Good),
        Outcome::Undecided => ("undecided", Tone::Warn),
        Outcome::Inconclusive => ("inconclusive", Tone::Warn),
        Outcome::Behind => ("BEHIND", Tone::Bad),
        Outcome::Missed => ("MISSED", Tone::Bad),
        Outcome::Unsafe => ("UNSAFE", Tone::Bad),
    };
    Cell::text(word).toned(tone)
}

/// The number of a size, with a star if the topic was enlarged to as many partitions.
fn label(trial: &Trial) -> String {
    format!("{}{}", trial.size.count, if trial.size.adds_partitions { "*" } else { "" })
}

/// A table with the slowest surge of each size that met the SLOs.
fn surge_table(head: &str, trials: &[Trial]) -> io::Result<Table> {
    let columns = [
        (head, "The number that was tried; * with as many partitions"),
        ("result", "Whether this size sustains the traffic; click for the command"),
        ("records of", "This much traffic was sent at 1.5 times the normal rate; microseconds in the CSV file"),
        ("took", "The time until all records were produced and consumed; microseconds in the CSV file"),
        ("margin", "The random variation of that time; microseconds in the CSV file"),
        ("lower bound", "Whether work was left when the run ended"),
        ("command", "Reproduces the run"),
    ];
    let mut table = Table { hidden: 2, ..Table::new("surges", "Sustained throughput test, slowest run", 2, &columns) };
    let time = |time: Duration| Cell::number(Some(time.as_micros() as f64), Unit::Micros);
    for trial in trials {
        let Some(surge) = slowest(&trial.surges) else { continue };
        let command = surge.finished.save_for_rerun()?;
        let word = if surge.outcome() == Outcome::Met {
            Cell::text("keeps up").toned(Tone::Good)
        } else {
            outcome_cell(surge.outcome())
        };
        let mut row = vec![Cell::text(label(trial)), word.of_run(&command)];
        if let Some(it) = surge.measurement {
            let mut took = time(it.all.time);
            if it.all.is_lower_bound {
                took.text.insert_str(0, "> ");
            }
            row.extend([time(it.length), took, time(it.margin), Cell::text(it.all.is_lower_bound)]);
        }
        row.resize_with(columns.len() - 1, Cell::default);
        row.push(Cell::text(command));
        table.rows.push(row);
    }
    Ok(table)
}

/// The cells of a row in the table of sizes, from the column `result` on.
fn result_cells(runs: &[Run], surge: Option<&SurgeRun>, slos: &[Slo]) -> io::Result<Vec<Cell>> {
    let (outcome, command) = match surge {
        Some(surge) if surge.outcome() != Outcome::Met => (surge.outcome(), surge.finished.save_for_rerun()?),
        _ => (Outcome::of_all(runs), deciding_run(runs).save_for_rerun()?),
    };
    let passed = runs.iter().filter(|run| Outcome::of(run) == Outcome::Met).count();
    let mut cells = vec![outcome_cell(outcome).of_run(&command), Cell::text(format!("{passed} of {}", runs.len()))];

    let mut bounds = Vec::new();
    for (index, slo) in slos.iter().enumerate() {
        let Some(worst) = Worst::of(runs, index, slo) else {
            cells.push(Cell::default());
            continue;
        };
        let it = worst.slo;
        let mut cell = Cell::text(worst.shown()).toned(if it.is_missed { Tone::Bad } else { Tone::Plain });
        cell.value = it.value.map(|value| Unit::of(slo.metric).convert_slo_value(value));
        if worst.is_lower_bound {
            bounds.push(it.text.as_str());
        }
        cells.push(cell);
    }

    let unrecovered = runs.iter().filter(|run| run.is_unrecovered).count();
    cells.extend([Cell::text(command), Cell::text(bounds.join("; ")), Cell::text(unrecovered)]);
    Ok(cells)
}

fn add_plots(document: &mut Document, head: &str, slos: &[Slo], trials: &[Trial]) {
    let adds_partitions = trials.iter().any(|trial| trial.size.adds_partitions);
    let name = format!("{head}{}", if adds_partitions { " (* with as many partitions)" } else { "" });
    let has_down = trials.iter().any(|trial| trial.all_up_runs < trial.runs.len());
    let enough = trials.iter().position(|trial| trial.outcome() == Outcome::Met);
    let axis = Axis { name: &name, values: trials.iter().map(label).collect(), mark: enough.map(|at| (at, "enough")) };
    for (index, slo) in slos.iter().enumerate().take(MAX_PLOTS) {
        let unit = Unit::of(slo.metric);
        let line = |half: usize, of: fn(&SloResult) -> Option<f64>| -> Vec<Option<f64>> {
            trials
                .iter()
                .map(|trial| {
                    Some(unit.convert_slo_value(of(Worst::of(split_by_broker_down(trial)[half].1, index, slo)?.slo)?))
                })
                .collect()
        };
        let mut series = vec![
            (if has_down { "all up" } else { "worst run" }, line(0, |it| it.value)),
            ("limit", line(0, |it| it.limit)),
            ("one down", line(1, |it| it.value)),
        ];
        series.retain(|(_, metrics)| metrics.iter().any(Option::is_some));
        document.add(Block::chart(&format!("objective-{}", index + 1), axis.plot(&slo.text.value, unit, &series)));
    }
}
