//! Puts the answer, the tables and the charts of a grid into a document.

use collections::{SortedMap, StableSort};
use local_machine::exit::{BUG, UNFIT};
use report::document::{Block, Document, Table, Tone};
use report::metrics::{self, Kind, NotRecovered};
use scenario::Metric;

use super::answer::{Answer, contains, list_names};
use super::charts::{Charts, Latency};
use super::model::{Grid, GridPoint, Status};
use super::plan::{Plan, Setup};
use super::tables;
use crate::shared::output::add_violation;

/// The name of the main table.
pub const POINTS: &str = "points";
/// A longer table may be cut off on the screen, so its best rows come first.
const MAX_UNSORTED_ROWS: usize = 10;

pub fn document(plan: &Plan, answer: &Answer<'_>, requested: &[Kind]) -> Document {
    let grid = &plan.grid;
    let mut document = Document::new(format!("{} over {}", grid.scenario, grid.keys()));
    document.set_verdict(&answer.verdict, Tone::Warn);
    document.add_caveats(answer.sentences.clone());
    document.add_sentences([describe_problems(grid), plan.caveats.clone()].concat());
    document.add_notes([plan.conditions.clone(), real_notes(grid)].concat());

    let points = tables::points(grid, answer, requested);
    let (table, legend) = table_for_screen(grid, answer, points.clone());
    document.add(Block::table(table).only_on_screen());
    let missing = metrics::explain_missing(requested, &Vec::from_iter(grid.runs().map(|run| &run.metrics)));
    document.add_all(missing.into_iter().map(|text| Block::note(text).everywhere()));
    document.add(Block::names("harm", "in the worst run", worst_harm(grid)));
    document.add(Block::labelled("rows", &legend));
    add_conditions(&mut document, plan);

    add_report_tables(&mut document, grid, answer, requested, points);
    add_plots(&mut document, grid, answer, requested);
    document
}

fn add_report_tables(document: &mut Document, grid: &Grid, answer: &Answer<'_>, requested: &[Kind], mut points: Table) {
    let mut values = tables::values(grid, answer, requested, &points);
    values.is_hidden = grid.lists.len() > 1;
    if !values.is_hidden {
        "Data rates and limits".clone_into(&mut points.title);
    }
    let others = tables::other_metrics(grid);
    let mut all = if values.is_hidden { vec![values, points, others] } else { vec![values, others, points] };
    all.extend([tables::runs(grid, requested), tables::percentiles(grid)]);
    document.add_all(all.into_iter().filter(|table| !table.rows.is_empty()).map(Block::table));

    for kind in tables::measured_kinds(grid, &[]).into_iter().filter(tables::is_other_metric) {
        document.explain(&kind);
    }
}

/// Orders the rows of the main table for the screen, and returns the table with its legend.
fn table_for_screen(grid: &Grid, answer: &Answer<'_>, mut table: Table) -> (Table, String) {
    let mut legend = table.title.to_lowercase();
    if let Some(best) = &answer.best
        && grid.points.len() > MAX_UNSORTED_ROWS
    {
        let sign = if best.goal.is_more_better() { -1.0 } else { 1.0 };
        let rank = |point: &GridPoint| point.median(&best.goal.key).map_or(f64::INFINITY, |value| sign * value);
        let mut ranked = Vec::from_iter(grid.points.iter().zip(table.rows));
        ranked.stable_sort_by(|(one, _), (other, _)| rank(one).total_cmp(&rank(other)));
        ranked.stable_sort_by_key(|(point, _)| !contains(&[best.point], point));
        table.rows = ranked.into_iter().map(|(_, row)| row).collect();
        legend += ", best first";
    }
    if grid.runs().filter_map(|run| run.details.bottleneck.as_ref()).any(|it| !it.is_saturated)
        && grid.seeks_peak_throughput()
    {
        legend += "; a limit in parentheses is busiest but not saturated";
    }
    (table, legend)
}

pub(crate) fn add_conditions(document: &mut Document, plan: &Plan) {
    document.add_list("model", plan.models.iter().map(|model| Block::labelled("model", model)));
    document.add_list("note", real_notes(&plan.grid).iter().map(|note| Block::labelled("real", note)));
}

/// Returns the exit code. A violated invariant or a run without a result also replaces the verdict.
pub(crate) fn report_failure(grids: &[&Grid], setup: &Setup, document: &mut Document) -> u8 {
    let with = |status| Vec::from_iter(grids.iter().flat_map(|grid| grid.runs()).filter(|run| run.status == status));
    if let all @ [first, ..] = &with(Status::Violated)[..] {
        return add_violation(document, all.len(), &first.why, &first.command);
    }
    if let [first, ..] = with(Status::NoResult)[..] {
        document.set_verdict("INCOMPLETE", Tone::Bad);
        document.prepend([Block::command("repro", &first.command)]);
        document.add_report_sentences([format!("Repeat the first run without a result with {}", first.command)]);
        return if setup.real.is_some() { UNFIT } else { BUG };
    }
    0
}

/// A sentence for each status with which some points did not pass, the worst status first.
pub(crate) fn describe_problems(grid: &Grid) -> Vec<String> {
    let mut by_status: SortedMap<Status, Vec<&GridPoint>> = SortedMap::new();
    let mut unrecovered = Vec::new();
    for point in &grid.points {
        by_status.entry(point.status()).or_default().push(point);
        let NotRecovered { runs, of } = NotRecovered::count(point.runs.iter().map(|run| &run.metrics));
        if runs > 0 {
            unrecovered.push(format!("{runs} of {of} at {}", grid.name(point)));
        }
    }
    by_status.remove(&Status::Passed);

    let mut sentences = Vec::new();
    for (status, points) in by_status.iter().rev() {
        let why = points[0].why().lines().next().unwrap_or_default();
        let first = if points.len() > 1 { "first: " } else { "" };
        sentences.push(format!("At {}: {} ({first}{why}).", list_names(grid, points), status.word()));
    }
    let unconfirmed = Vec::from_iter(grid.points.iter().filter(|point| point.doubt.is_some()));
    if let Some(doubt) = unconfirmed.first().and_then(|point| point.doubt.as_ref()) {
        let first = if unconfirmed.len() > 1 { "first: " } else { "" };
        sentences.push(format!("At {}: not shown to be sustainable ({first}{doubt}).", list_names(grid, &unconfirmed)));
    }
    if !unrecovered.is_empty() {
        sentences.push(format!("Runs that did not recover: {}.", unrecovered.join(", ")));
    }
    sentences
}

/// The first note of the real runs on each subject. If only some points have such a note, they are named.
fn real_notes(grid: &Grid) -> Vec<String> {
    let mut subjects = Vec::new();
    let mut notes = Vec::new();
    for (subject, text) in grid.runs().flat_map(|run| &run.details.notes) {
        if subjects.contains(&subject) || text.is_empty() {
            continue;
        }
        subjects.push(subject);
        let has_note =
            |point: &&GridPoint| point.runs.iter().flat_map(|run| &run.details.notes).any(|(it, _)| it == subject);
        let points = Vec::from_iter(grid.points.iter().filter(has_note));
        let place =
            if points.len() < grid.points.len() { format!(" at {}", list_names(grid, &points)) } else { String::new() };
        notes.push(format!("{subject}{place}: {text}"));
    }
    notes
}

/// The largest value of each harm metric, such as lost records, with the point that had it. The medians in the table
/// would hide harm that only one seed shows.
pub(crate) fn worst_harm(grid: &Grid) -> Vec<String> {
    let mut harms = Vec::new();
    for kind in Metric::all().into_iter().map(Kind::of).filter(Kind::is_harm) {
        let mut amounts = Vec::new();
        for point in &grid.points {
            amounts.extend(point.runs.iter().filter_map(|run| Some((point, run.amount(&kind.key)?))));
        }
        if let Some((point, worst)) = amounts.into_iter().max_by(|(_, a), (_, b)| a.value.total_cmp(&b.value))
            && worst.value > 0.0
        {
            harms.push(format!("{} {} at {}", kind.key, kind.unit.show_amount(worst), grid.name(point)));
        }
    }
    harms
}

fn add_plots(document: &mut Document, grid: &Grid, answer: &Answer<'_>, requested: &[Kind]) {
    let x = grid.default_x();
    let charts = Charts { grid, x };
    let kinds = |keys: &[&str]| Vec::from_iter(keys.iter().copied().filter_map(Kind::parse));
    let by = |title: &str| format!("{title} by {}", grid.short_key(x));
    let mut add = |file: &str, title: &str, panels| {
        if !document.blocks.iter().any(|block| block.is_chart(file)) {
            document.add_all(charts.render(title, panels).map(|svg| Block::chart(file, svg)));
        }
    };
    let knee = if grid.lists.len() == 1 { answer.knees.first().map(|point| ("knee", *point)) } else { None };

    let rates: &[&str] = if grid.has("capacity") {
        &["capacity"]
    } else if grid.seeks_peak_throughput() {
        &["throughput"]
    } else {
        &["throughput", "offered"]
    };
    add("throughput", &by("Throughput"), charts.over_list(&kinds(rates), knee));
    add("mb", &by("Data rate"), charts.over_list(&kinds(&["mb"]), knee));

    let mut latencies = tables::measured_kinds(grid, requested);
    latencies.retain(|kind| kind.is_of_load() && kind.family == "p99");
    if grid.lists.len() > 1 {
        latencies = kinds(&["p99"]);
    } else if latencies.is_empty() {
        latencies = kinds(&["p99.9", "p99", "p50"]);
    }
    add("latency", &by("Latency"), charts.over_list(&latencies, knee));

    let achieved = Kind::of(if grid.record_sizes_differ() { Metric::Megabytes } else { Metric::Throughput });
    let panels = charts.over_metric(&achieved, &kinds(&["p99", "p50"]));
    add("latency-throughput", "Latency against achieved throughput", panels);

    let shown = answer.knees.first().copied().or(answer.best.as_ref().map(|best| best.point));
    for (file, latency) in [("percentiles", Latency::Produce), ("e2e-percentiles", Latency::EndToEnd)] {
        let panels = charts.percentiles(latency, shown.map(|point| point.indexes[x]));
        add(file, &format!("{} by percentile", latency.title()), panels);
    }

    add("outage", &by("Outage"), charts.over_list(&kinds(&["outage"]), knee));
    for kind in requested {
        add(&kind.file_stem(), &by(&kind.key), charts.over_list(std::slice::from_ref(kind), knee));
    }
}
