//! The tables of a grid, each of which is also a CSV file.

use pages::figure::Spread;
use report::document::{Cell, Table, Tone};
use report::metrics::{self, Kind, Ranking, Unit};
use scenario::Metric;
use scenario::metric::{Quantity, View};

use super::answer::{Answer, contains, limit_label};
use super::charts::Latency;
use super::model::{Grid, GridPoint, PERCENTILES, Status};

/// The metrics that the runs measured. A per-workload metric is left out if it only repeats the total.
pub(crate) fn measured_kinds(grid: &Grid, requested: &[Kind]) -> Vec<Kind> {
    metrics::distinct_or_requested(&Vec::from_iter(grid.runs().map(|run| &run.metrics)), requested)
}

/// The name of a metric's CSV column, which ends with its unit: `p99_us`, or `p99_max_us`.
fn csv_name(kind: &Kind, statistic: &str) -> String {
    let spec = kind.metric.spec();
    let unit = match spec.quantity {
        _ if kind.metric == Metric::Megabytes => "per_s".to_owned(),
        Quantity::Rate => "records_per_s".to_owned(),
        Quantity::Decimal => spec.unit.label().to_lowercase().replace(' ', "_"),
        _ => kind.unit.word().to_owned(),
    };
    format!("{}{statistic}_{unit}", kind.key)
}

/// Builds a table column by column.
struct Builder<'a, Row> {
    table: Table,
    rows: &'a [Row],
    /// Whether the columns that are added from now on appear only in the JSON and CSV files.
    hides: bool,
}

impl<'a, Row> Builder<'a, Row> {
    fn new(name: &str, title: &str, texts: usize, rows: &'a [Row]) -> Self {
        let table = Table { rows: vec![Vec::new(); rows.len()], ..Table::new(name, title, texts, &[]) };
        Self { table, rows, hides: false }
    }

    fn add(&mut self, name: &str, meaning: &str, cell: &dyn Fn(&Row) -> Cell) {
        self.add_as(name, name, meaning, cell);
    }

    fn add_as(&mut self, name: &str, csv_name: &str, meaning: &str, cell: &dyn Fn(&Row) -> Cell) {
        self.table.columns.push((name.to_owned(), meaning.to_owned()));
        self.table.csv_header.push(csv_name.to_owned());
        self.table.hidden += usize::from(self.hides);
        for (cells, row) in self.table.rows.iter_mut().zip(self.rows) {
            cells.push(cell(row));
        }
    }

    fn add_lists(&mut self, grid: &Grid, point_of: &dyn Fn(&Row) -> &GridPoint) {
        for (index, list) in grid.lists.iter().enumerate() {
            self.add_as(grid.short_key(index), &list.key, &list.key, &|row| {
                let point = point_of(row);
                Cell { command: first_command(point), ..Cell::text(grid.value(point, index)) }
            });
        }
    }
}

/// The command that repeats the first seed of a point.
fn first_command(point: &GridPoint) -> Option<String> {
    point.runs.first().map(|run| run.command.clone())
}

fn median(point: &GridPoint, kind: &Kind) -> Cell {
    Cell::amount(point.spread(&kind.key).map(|spread| spread.median), kind.unit)
}

fn title(grid: &Grid) -> String {
    match grid.points.iter().map(|point| &point.runs[..]).max_by_key(|runs| runs.len()).unwrap_or_default() {
        [only] => format!("Seed {}", only.seed),
        runs => format!("Medians of {} seeds", runs.len()),
    }
}

/// The main table, with a row for each combination.
pub fn points(grid: &Grid, answer: &Answer<'_>, requested: &[Kind]) -> Table {
    let usual = ["capacity", "throughput", "mb", "p50", "p99", "outage"].into_iter().filter_map(Kind::parse);
    let mut kinds = Vec::from_iter(usual.filter(|kind| !requested.contains(kind)).chain(requested.iter().cloned()));
    kinds.retain(|kind| grid.has(&kind.key));

    let mut builder = Builder::new("points", &title(grid), grid.lists.len() + 1, &grid.points);
    builder.add_lists(grid, &|point| point);
    // The highest throughput of a sweep over rates is usually an overload, and no recommendation.
    let winner = if grid.offered_rate_list().is_some() { "peak" } else { "best" };
    let meaning = "The best value, those tied with it, the knee, or a failure";
    builder.add("result", meaning, &|point| match (point.problem(), &answer.best) {
        (Some(problem), _) => Cell::text(problem).toned(Tone::Bad),
        _ if contains(&answer.knees, point) => Cell::text("knee").toned(Tone::Warn),
        (_, Some(best)) if best.point.indexes == point.indexes => Cell::text(winner).toned(Tone::Good),
        (_, Some(best)) if contains(&best.tied, point) => Cell::text("tied").toned(Tone::Good),
        _ => Cell::default(),
    });
    for kind in &kinds {
        let name = if kind.metric == Metric::Megabytes { "MB/s" } else { &kind.key };
        builder.add_as(name, &csv_name(kind, ""), &kind.meaning, &|point| median(point, kind));
    }
    let meaning = "What limits the throughput. In parentheses: the busiest resource, which is not saturated";
    builder.add("limit", meaning, &|point| Cell::text(limit_label(point)));

    builder.hides = true;
    for kind in ["offered", "p99.9", "e2e-p50", "e2e-p99", "errors"].into_iter().filter_map(Kind::parse) {
        if grid.has(&kind.key) && !kinds.contains(&kind) {
            builder.add(&csv_name(&kind, ""), &kind.meaning, &|point| median(point, &kind));
            kinds.push(kind);
        }
    }
    for kind in &kinds {
        let end = |point: &GridPoint, of: fn(Spread) -> f64| Cell::number(point.spread(&kind.key).map(of), kind.unit);
        builder.add(&csv_name(kind, "_min"), "The lowest result of a seed", &|point| end(point, |it| it.min));
        builder.add(&csv_name(kind, "_max"), "The highest result of a seed", &|point| end(point, |it| it.max));
        if grid.runs().any(|run| run.details.sources.contains_key(&kind.key)) {
            builder.add(&format!("{}_source", kind.key), "The part of a reduced run that gave the metric", &|point| {
                let source = point.runs.iter().find_map(|run| run.details.sources.get(&kind.key));
                source.map(Cell::text).unwrap_or_default()
            });
        }
    }
    builder.add("status", "The worst outcome of a seed", &|point| Cell::text(point.status().word()));
    builder.add("reason", "Why a seed did not pass", &|point| Cell::text(point.why()));
    builder.table
}

/// The table `values.csv`, which earlier releases also wrote. Its original columns keep their names and positions, and
/// the columns of [`points`] follow them.
pub fn values(grid: &Grid, answer: &Answer<'_>, requested: &[Kind], points: &Table) -> Table {
    let mut builder = Builder::new("values", &title(grid), 1, &grid.points);
    let meaning = "The value of the swept key; click for the command of its first seed";
    builder.add("value", meaning, &|point| Cell { command: first_command(point), ..Cell::text(grid.name(point)) });
    for kind in measured_kinds(grid, requested) {
        if kind.is_of_run() && kind.metric.is_in(View::Column) || requested.contains(&kind) {
            builder.add(&kind.key, &kind.meaning, &|point| median(point, &kind));
        }
    }
    builder.add("passed", "Seeds that met all expectations", &|point| {
        Cell::text(point.runs.iter().filter(|run| run.status == Status::Passed).count())
    });
    builder.add("knee", "The last value before p99 doubles or the cluster is overloaded", &|point| {
        Cell::text(if contains(&answer.knees, point) { "<- knee" } else { "" }).toned(Tone::Bad)
    });
    builder.hides = true;
    builder.add("command", "Reproduces the first seed", &|point| Cell::text(first_command(point).unwrap_or_default()));

    let mut table = builder.table;
    table.csv_header.clear();
    table.hidden += points.columns.len();
    table.columns.extend(
        points.csv_header.iter().zip(&points.columns).map(|(name, (_, meaning))| (name.clone(), meaning.clone())),
    );
    for (row, more) in table.rows.iter_mut().zip(&points.rows) {
        row.extend_from_slice(more);
    }
    table
}

/// The key metrics without a column in [`values`], and those of workloads and SLOs.
pub(crate) fn other_metrics(grid: &Grid) -> Table {
    let columns = [
        ("figure", "A metric of the whole run, a workload, a group or an SLO"),
        ("value", "The value of the swept key"),
        ("median", "The median over the seeds; > marks a lower bound"),
        ("worst", "The worst result of any seed"),
        ("seeds", "The number of seeds that measured the metric"),
        ("unit", "The unit of the median and the worst result"),
    ];
    let mut table = Table { hidden: 1, is_grouped: true, ..Table::new("figures", "Other metrics", 2, &columns) };
    for kind in measured_kinds(grid, &[]).into_iter().filter(is_other_metric) {
        for point in &grid.points {
            let amounts = Vec::from_iter(point.runs.iter().filter_map(|run| run.amount(&kind.key)));
            let ranking = Ranking::of(amounts.iter().copied());
            table.rows.push(vec![
                Cell::text(&kind.key),
                Cell::text(grid.name(point)),
                Cell::amount(ranking.median(), kind.unit),
                Cell::amount(if kind.is_more_better() { ranking.at(0) } else { ranking.largest() }, kind.unit),
                Cell::text(amounts.len()),
                Cell::text(kind.unit.word()),
            ]);
        }
    }
    table
}

pub(crate) fn is_other_metric(kind: &Kind) -> bool {
    if kind.metric.is_in(View::Column) { !kind.is_of_run() } else { kind.is_shown(View::Key, &[]) }
}

/// A row for each seed of each combination.
pub fn runs(grid: &Grid, requested: &[Kind]) -> Table {
    let rows = Vec::from_iter(grid.points.iter().flat_map(|point| point.runs.iter().map(move |run| (point, run))));
    let mut builder = Builder::new("runs", "Runs", grid.lists.len(), &rows);
    builder.add_lists(grid, &|(point, _)| point);
    builder.add("seed", "The seed", &|(_, run)| Cell::text(run.seed));
    builder.add("status", "How the run ended", &|(_, run)| Cell::text(run.status.word()));
    for kind in measured_kinds(grid, requested) {
        let is_benchmark_metric = kind.is_of_run() && kind.metric.is_in(View::Bench);
        if is_benchmark_metric || kind.metric == Metric::Megabytes || requested.contains(&kind) {
            let name = csv_name(&kind, "");
            builder.add(&name, &kind.meaning, &|(_, run)| Cell::amount(run.amount(&kind.key), kind.unit));
        }
    }
    Table { is_hidden: true, ..builder.table }
}

/// The numbers of the percentile plots. Percentile 100 is the maximum.
pub fn percentiles(grid: &Grid) -> Table {
    let mut rows = Vec::new();
    for point in grid.points.iter().filter(|point| point.spread("p50").is_some()) {
        let resolved = PERCENTILES.into_iter().filter(|(percentile, _)| point.resolves(*percentile));
        rows.extend(resolved.chain([(100.0, "max")]).map(|percentile| (point, percentile)));
    }

    let mut builder = Builder::new("percentiles", "Latency percentiles", grid.lists.len(), &rows);
    builder.add_lists(grid, &|(point, _)| point);
    builder.add("percentile_percent", "The percentile", &|(_, (percentile, _))| Cell::text(percentile));
    for (prefix, latency) in [("produce", Latency::Produce), ("e2e", Latency::EndToEnd)] {
        for (index, statistic) in ["", "_min", "_max"].into_iter().enumerate() {
            builder.add(&format!("{prefix}{statistic}_us"), latency.title(), &|(point, (_, name))| {
                let spread = point.spread(&latency.key(name));
                Cell::amount(spread.map(|it| [it.median, it.min.into(), it.max.into()][index]), Unit::Micros)
            });
        }
    }
    Table { is_hidden: true, ..builder.table }
}
