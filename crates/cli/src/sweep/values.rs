//! `simctl sweep --set KEY=A,B,C`: metrics over the values of one key.

use computer::folder::marked;
use pages::plot::Axis;
use pages::sheet::{Cell, Sheet, Table};
use report::metrics::{self, Amount, Amounts, MetricValues, NotRecovered, Ranking, Unit};
use report::svg::SERIES;
use scenario::metric::{Metric, View};
use search::child::{ChildRun, Report};

use super::arguments::{MessageFormat, SweepArguments};
use super::knee::{self, Knee, knee};
use crate::arguments::nightly::NightlyOptions;
use crate::shared::answers::batch::{self, BatchArguments, CommandError, FinishedRun};
use crate::shared::load::load;
use crate::shared::terminal::Terminal;

const VALUES_MAX: usize = 200;

/// Splits a value at the commas outside of brackets and quotation marks.
fn split(text: &str) -> Vec<&str> {
    let mut depth = 0;
    let mut quote = None;
    let parts = text.split(|letter| {
        match (quote, letter) {
            (None, '"' | '\'') => quote = Some(letter),
            (None, '(' | '[' | '{') => depth += 1,
            (None, ')' | ']' | '}') => depth -= 1,
            _ => quote = quote.filter(|quote| *quote != letter),
        }
        letter == ',' && depth == 0 && quote.is_none()
    });
    parts.map(str::trim).filter(|part| !part.is_empty()).collect()
}

/// A `--set` with commas.
struct List<'a> {
    /// Its place among all `--set`.
    index: usize,
    key: &'a str,
    values: Vec<&'a str>,
}

fn lists(sets: &[String]) -> Vec<List<'_>> {
    let mut lists = Vec::new();
    for (index, set) in sets.iter().enumerate() {
        let Some((key, text)) = set.split_once('=') else { continue };
        let values = split(text);
        if values.len() > 1 {
            lists.push(List { index, key: key.trim(), values });
        }
    }
    lists
}

/// Whether a sweep is over values. A value that is valid with its commas, like `compact,delete`, is one value.
pub fn has_values(arguments: &SweepArguments) -> bool {
    !lists(&arguments.sets).is_empty()
        && (arguments.seeds.is_none() || load(&arguments.files[0], &arguments.sets).is_err())
}

pub fn values(arguments: &SweepArguments, terminal: &mut Terminal) -> Result<u8, CommandError> {
    let SweepArguments {
        files,
        sets,
        plant,
        shard: None,
        budget: None,
        resume: false,
        shrink: None,
        corpus: None,
        double_run: 0,
        night: NightlyOptions { known: None, .. },
        ..
    } = arguments
    else {
        return Err(CommandError::Usage(
            "a sweep over values takes no --shard, --budget, --resume, --shrink, --known or --double-run".to_owned(),
        ));
    };
    let lists = lists(sets);
    let ([file], [List { index, key, values }]) = (&files[..], &lists[..]) else {
        return Err(CommandError::Usage(
            "a sweep over values takes one scenario and one list; put other commas in quotation marks".to_owned(),
        ));
    };
    if values.len() > VALUES_MAX {
        return Err(CommandError::Usage(format!("a sweep takes at most {VALUES_MAX} values")));
    }
    if arguments.message_format == MessageFormat::JsonLines {
        terminal.use_json_lines();
    }
    if let Some(name) = plant {
        probe::choose_plant(name).map_err(CommandError::usage)?;
    }
    let seeds: Vec<u64> = arguments.seeds.as_ref().map_or(vec![1], |seeds| seeds.iter().collect());
    batch::limit(seeds.len() * values.len())?;
    let mut children = Vec::new();
    let mut notes = Vec::new();
    let mut name = String::new();
    for value in values {
        let mut sets = sets.clone();
        sets[*index] = format!("{key}={value}");
        let reading = load(file, &sets)?;
        let scenario = if children.is_empty() { batch::warned(reading, terminal) } else { reading.scenario };
        notes.push(batch::conditions(&scenario));
        name = scenario.name;
        let report = if arguments.keep { Report::Always } else { Report::Never };
        let child = ChildRun {
            sets,
            plant: plant.clone(),
            report,
            out: arguments.out.clone(),
            ..ChildRun::new(file, 0, arguments.timeout)
        };
        children.extend(seeds.iter().map(|seed| ChildRun { seed: *seed, ..child.clone() }));
    }
    notes.dedup();
    let out = batch::folder_of(&arguments.out.join(&name), &marked("values", sets, plant.as_deref()))?;
    let runs = BatchArguments { out: out.clone(), jobs: arguments.jobs, timeout: arguments.timeout }
        .run(&children, terminal)?;

    let mut sheet = Sheet { title: format!("{name} over {key}"), notes, ..Sheet::default() };
    fill(&mut sheet, key, values, &runs.chunks(seeds.len()).collect::<Vec<_>>(), &arguments.metrics);
    batch::publish(sheet, &runs, &out, terminal)
}

/// `runs` has those of each value.
fn fill(sheet: &mut Sheet, key: &str, values: &[&str], runs: &[&[FinishedRun]], requested: &[Metric]) {
    let points: Vec<MetricValues> = runs.iter().copied().map(medians).collect();
    let order = knee::order(values, &points, runs[0].len());
    let values: Vec<&str> = order.iter().map(|index| values[*index]).collect();
    let runs: Vec<&[FinishedRun]> = order.iter().map(|index| runs[*index]).collect();
    let points: Vec<MetricValues> = order.iter().map(|index| points[*index].clone()).collect();
    let knee = knee(&points);
    let (verdict, answer) = match knee {
        Knee::At(at) => (
            format!("KNEE AT {}", values[at]),
            format!("At {} p99 has doubled, or less than 97 % of the load is acknowledged.", values[at + 1]),
        ),
        Knee::NotReached => (
            "NO KNEE".to_owned(),
            "The cluster keeps up at every value, and p99 does not double on the way.".to_owned(),
        ),
        Knee::BeforeFirst => {
            ("NO KNEE".to_owned(), format!("The cluster does not keep up at {}; add an easier value.", values[0]))
        }
    };
    sheet.set_verdict(&verdict, "warn");
    sheet.answer = vec![answer];

    let amounts: Vec<Amounts> = runs.iter().copied().flatten().map(|run| run.line.amounts()).collect();
    sheet.notes.extend(metrics::explain_missing(requested, &Vec::from_iter(&amounts)));
    let all = metrics::distinct_in(&Vec::from_iter(&amounts));
    let kinds = Vec::from_iter(all.iter().filter(|kind| kind.is_of_run() && kind.is_shown(View::Column, requested)));
    let mut columns = vec![("value", "A click shows the command of its first seed")];
    columns.extend(kinds.iter().map(|kind| (kind.key.as_str(), kind.meaning.as_str())));
    columns.extend([
        ("passed", "Seeds that met all expectations"),
        ("knee", "The last value before the bend"),
        ("command", "Of the first seed"),
    ]);
    let title = if let [only] = runs[0] {
        format!("Seed {}", only.child.seed)
    } else {
        format!("Medians of {} seeds", runs[0].len())
    };
    let mut table = Table { hidden: 1, ..Table::new("values", &title, 1, &columns) };
    for (index, runs) in runs.iter().enumerate() {
        let command = runs[0].child.command();
        let passed = runs.iter().filter(|run| run.line.why.is_empty()).count();
        let mut row = vec![Cell::text(values[index]).of_run(&command)];
        row.extend(kinds.iter().map(|kind| Cell::amount(median(runs, &kind.key), kind.unit)));
        row.extend([
            Cell::text(passed),
            Cell::text(if knee == Knee::At(index) { "<- knee" } else { "" }).toned("bad"),
            Cell::text(command),
        ]);
        table.rows.push(row);
    }
    sheet.tables.push(table);
    add_further(sheet, &values, &runs);

    let axis = Axis {
        name: key,
        values: values.iter().map(|value| (*value).to_owned()).collect(),
        mark: if let Knee::At(at) = knee { Some((at, "knee")) } else { None },
    };
    let mut add_plot = |file: &str, title: &str, unit: Unit, keys: &[&str]| {
        let mut series = Vec::new();
        let mut note = "";
        for key in keys {
            let medians: Vec<Option<Amount>> = runs.iter().map(|own| median(own, key)).collect();
            if medians.iter().flatten().any(|it| it.is_lower_bound) {
                note = ", with lower bounds";
            }
            if medians.iter().any(Option::is_some) {
                series.push((*key, medians.iter().map(|it| it.map(|it| it.value)).collect()));
            }
        }
        if !series.is_empty() && sheet.plots.iter().all(|(known, _)| known != file) {
            sheet.plots.push((file.to_owned(), axis.plot(&format!("{title}{note}"), unit, &series)));
        }
    };
    add_plot("throughput", "Throughput", Unit::PerSecond, &["offered", "throughput", "capacity"]);
    let of_loads = all.iter().filter(|kind| kind.is_of_load() && kind.family == "p99");
    let of_loads: Vec<&str> = of_loads.map(|kind| kind.key.as_str()).collect();
    if of_loads.is_empty() {
        add_plot("latency", "Latency", Unit::Micros, &["p50", "p99", "p99.9"]);
    } else if of_loads.len() <= SERIES.len() {
        add_plot("latency", "Latency", Unit::Micros, &of_loads);
    } else {
        let title = format!("Latency of the first {} loads", SERIES.len());
        add_plot("latency", &title, Unit::Micros, &of_loads[..SERIES.len()]);
    }
    add_plot("outage", "Outage", Unit::Micros, &["outage"]);
    for kind in kinds.iter().filter(|kind| requested.contains(&kind.metric)) {
        add_plot(&kind.key, &kind.key, kind.unit, &[&kind.key]);
    }
}

/// The median of a metric in those of the runs that have it.
fn median(runs: &[FinishedRun], key: &str) -> Option<Amount> {
    Ranking::of(runs.iter().filter_map(|run| run.line.amount(key))).median()
}

/// The median of each column's metric that the runs have.
fn medians(runs: &[FinishedRun]) -> MetricValues {
    let columns = Metric::all().into_iter().filter(|metric| metric.is_in(View::Column));
    columns.filter_map(|metric| Some((metric.name(), median(runs, &metric.name())?.value))).collect()
}

/// Adds the table of the key metrics without a column, of loads and of SLOs, and the runs that did not recover.
fn add_further(sheet: &mut Sheet, values: &[&str], runs: &[&[FinishedRun]]) {
    let amounts: Vec<Vec<Amounts>> =
        runs.iter().map(|own| own.iter().map(|run| run.line.amounts()).collect()).collect();
    let columns = [
        ("figure", "Of the run, of a load or group, or of an SLO"),
        ("value", "Of the key"),
        ("median", "Of its seeds; > marks a lower bound"),
        ("worst", "Of its seeds"),
        ("seeds", "Those that have the figure"),
        ("unit", "Of the median and the worst"),
    ];
    let mut table = Table { hidden: 1, is_grouped: true, ..Table::new("figures", "Further figures", 2, &columns) };
    for kind in metrics::distinct_in(&Vec::from_iter(amounts.iter().flatten())) {
        let is_further =
            if kind.metric.is_in(View::Column) { !kind.is_of_run() } else { kind.is_shown(View::Key, &[]) };
        if !is_further {
            continue;
        }
        for (value, own) in values.iter().zip(&amounts) {
            let own: Vec<Amount> = own.iter().filter_map(|run| run.get(&kind.key).copied()).collect();
            let ranking = Ranking::of(own.iter().copied());
            let worst = if kind.is_more_better() { 0 } else { own.len().saturating_sub(1) };
            table.rows.push(vec![
                Cell::text(&kind.key),
                Cell::text(value),
                Cell::amount(ranking.median(), kind.unit),
                Cell::amount(ranking.at(worst), kind.unit),
                Cell::text(own.len()),
                Cell::text(kind.unit.word()),
            ]);
        }
        sheet.explain(&kind);
    }
    if !table.rows.is_empty() {
        sheet.tables.push(table);
    }
    let mut counts = Vec::new();
    for (value, own) in values.iter().zip(&amounts) {
        let NotRecovered { runs, of } = NotRecovered::count(own);
        if runs > 0 {
            counts.push(format!("{runs} of {of} at {value}"));
        }
    }
    if !counts.is_empty() {
        sheet.answer.push(format!("Runs that did not recover: {}.", counts.join(", ")));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commas_within_a_value_do_not_split_it() {
        assert_eq!(split(r#"1k/s, zipf(9, 1),"a,'b",[1, 2],"#), ["1k/s", "zipf(9, 1)", r#""a,'b""#, "[1, 2]"]);
    }
}
