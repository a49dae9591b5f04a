//! `simctl sweep --set KEY=A,B,C`: metrics over the values of one key.

use computer::folder::marked;
use pages::plot::Axis;
use pages::sheet::{Cell, Sheet, Table};
use report::metrics::{self, Amount, Amounts, Kind, MetricValues, NotRecovered, Ranking, Unit};
use report::svg::SERIES;
use scenario::metric::{Metric, View};
use search::child::{ChildRun, Report};

use super::arguments::{MessageFormat, SweepArguments};
use super::knee::{self, Knee, knee};
use crate::arguments::nightly::NightlyOptions;
use crate::shared::answers::batch::{self, BatchArguments, CommandError, FinishedRun};
use crate::shared::answers::screen::{Screen, paragraph, visible_rows};
use crate::shared::estimate;
use crate::shared::injected_bug;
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
            "a sweep over values does not support --shard, --budget, --resume, --shrink, --corpus, --known \
             or --double-run"
                .to_owned(),
        ));
    };
    let lists = lists(sets);
    let ([file], [List { index, key, values }]) = (&files[..], &lists[..]) else {
        return Err(CommandError::Usage(
            "a sweep over values takes one scenario and one --set KEY=A,B,C; quote other values that contain commas"
                .to_owned(),
        ));
    };
    if values.len() > VALUES_MAX {
        return Err(CommandError::Usage(format!("a sweep takes at most {VALUES_MAX} values")));
    }
    if arguments.message_format == MessageFormat::JsonLines {
        terminal.use_json_lines();
    }
    if !injected_bug::plant(plant.as_deref(), terminal) {
        return Ok(computer::exit::USAGE);
    }
    let seeds: Vec<u64> = arguments.seeds.as_ref().map_or(vec![1], |seeds| seeds.iter().collect());
    batch::limit(seeds.len() * values.len())?;
    let mut children = Vec::new();
    let mut notes = Vec::new();
    let mut models = Vec::new();
    let mut seconds = 0.0;
    let mut name = String::new();
    for value in values {
        let mut sets = sets.clone();
        sets[*index] = format!("{key}={value}");
        let reading = load(file, &sets)?;
        let scenario = if children.is_empty() { batch::warned(reading, terminal) } else { reading.scenario };
        notes.push(batch::conditions(&scenario));
        models.push(batch::describe_model(&scenario));
        seconds += seeds.len() as f64 * estimate::seconds_per_run(&scenario);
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
    let &SweepArguments { jobs, timeout, verbose, .. } = arguments;
    let batch = BatchArguments { out: out.clone(), jobs, timeout, verbose };
    if arguments.quiet {
        terminal.hide_progress();
    } else {
        batch.announce(children.len(), seconds, terminal);
    }
    let runs = batch.run("sweep", &children, terminal)?;

    let mut sheet = Sheet { title: format!("{name} over {key}"), notes, ..Sheet::default() };
    let runs_by_value = Vec::from_iter(runs.chunks(seeds.len()));
    fill(&mut sheet, key, values, &runs_by_value, &arguments.metrics);

    let table = &sheet.tables[0];
    let amounts = Vec::from_iter(runs.iter().map(|run| run.line.amounts()));
    let mut body = Screen::default();
    body.add_sentences(&sheet.answer);
    body.add_rows(visible_rows(table), table.texts);
    body.add_sentences(&metrics::explain_missing(&arguments.metrics, &Vec::from_iter(&amounts)));
    body.add_names("harm", "in the worst run", &worst_harm(values, &runs_by_value));
    body.add_text("rows", &table.title.to_lowercase());
    models.dedup();
    body.add_list(models.iter().map(|model| paragraph("model  ", model)).collect());
    batch.publish(sheet, body, &runs, &out, terminal)
}

/// The largest amount of each kind of harm, with the value at which it occurred. Medians would hide it.
fn worst_harm(values: &[&str], runs: &[&[FinishedRun]]) -> Vec<String> {
    let mut harms = Vec::new();
    for kind in Metric::all().into_iter().map(Kind::of).filter(Kind::is_harm) {
        let mut amounts = Vec::new();
        for (value, own) in values.iter().zip(runs) {
            amounts.extend(own.iter().filter_map(|run| Some((value, run.line.amount(&kind.key)?))));
        }
        if let Some((value, worst)) = amounts.into_iter().max_by(|(_, a), (_, b)| a.value.total_cmp(&b.value))
            && worst.value > 0.0
        {
            harms.push(format!("{} {} at {value}", kind.key, kind.unit.show_amount(worst)));
        }
    }
    harms
}

/// `runs` has those of each value.
fn fill(sheet: &mut Sheet, key: &str, values: &[&str], runs: &[&[FinishedRun]], requested: &[Kind]) {
    let points: Vec<MetricValues> = runs.iter().copied().map(medians).collect();
    let order = knee::order(values, &points, runs[0].len());
    let values: Vec<&str> = order.iter().map(|index| values[*index]).collect();
    let runs: Vec<&[FinishedRun]> = order.iter().map(|index| runs[*index]).collect();
    let points: Vec<MetricValues> = order.iter().map(|index| points[*index].clone()).collect();
    let knee = knee(&points);
    let (verdict, answer) = match knee {
        Knee::At(at) => (
            format!("KNEE AT {}", values[at]),
            format!("At {}, {}.", values[at + 1], knee::describe_cause(&points[at + 1])),
        ),
        Knee::NotReached => (
            "NO KNEE".to_owned(),
            "The cluster keeps up at every value, and the p99 produce latency never doubles.".to_owned(),
        ),
        Knee::BeforeFirst => (
            "NO KNEE".to_owned(),
            format!("The cluster is already overloaded at {}; add a less demanding value.", values[0]),
        ),
    };
    sheet.set_verdict(&verdict, "warn");
    sheet.answer = vec![answer];

    let amounts: Vec<Amounts> = runs.iter().copied().flatten().map(|run| run.line.amounts()).collect();
    sheet.notes.extend(metrics::explain_missing(requested, &Vec::from_iter(&amounts)));
    let all = metrics::distinct_or_requested(&Vec::from_iter(&amounts), requested);
    let kinds = Vec::from_iter(
        all.iter().filter(|kind| kind.is_of_run() && kind.metric.is_in(View::Column) || requested.contains(kind)),
    );
    let mut columns = vec![("value", "The value of the swept key; click for the command of its first seed")];
    columns.extend(kinds.iter().map(|kind| (kind.key.as_str(), kind.meaning.as_str())));
    columns.extend([
        ("passed", "Seeds that met all expectations"),
        ("knee", "The last value before p99 doubles or the cluster is overloaded"),
        ("command", "Reproduces the first seed"),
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
    for kind in kinds.iter().filter(|kind| requested.contains(kind)) {
        add_plot(&kind.file_stem(), &kind.label(), kind.unit, &[&kind.key]);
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
        ("figure", "A metric of the whole run, a workload, a group or an SLO"),
        ("value", "The value of the swept key"),
        ("median", "The median over the seeds; > marks a lower bound"),
        ("worst", "The worst result of any seed"),
        ("seeds", "The number of seeds that measured the metric"),
        ("unit", "The unit of the median and the worst result"),
    ];
    let mut table = Table { hidden: 1, is_grouped: true, ..Table::new("figures", "Other metrics", 2, &columns) };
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
