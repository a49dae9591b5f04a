//! Redraws stored sweeps with the axes that the user chooses. Several sweeps or runs are merged into one grid, with an
//! additional list that tells them apart.

use std::path::Path;

use report::StoredResult;
use report::chart::{describe_hardware, describe_setup, describe_stored};
use report::metrics::{self, Kind};
use scenario::Metric;
use seed_search::run_details::RunDetails;
use seed_search::sweep::groups::distinct;

use super::arguments::PlotArguments;
use crate::arguments::values::split_list;
use crate::grid::charts::{Charts, Latency};
use crate::grid::model::{Grid, GridPoint, List, Run, Status, push_new};
use crate::grid::plan::describe_seeds;
use crate::shared::side::{Side, SideError};

/// The value of `--x` for the percentile plot.
const PERCENTILE_X_AXIS: &str = "percentile";
/// The key of the list that tells several sweeps or runs apart.
const SOURCE: &str = "run";

#[derive(Debug, thiserror::Error)]
pub enum SweepPlotError {
    #[error(
        "--from, --to, --load and --group apply only to runs over time\n  select a workload with --metric 'p99(NAME)'"
    )]
    OptionOfRuns,
    #[error("these results do not vary the same keys\n  plot them separately")]
    DifferentKeys,
    #[error("these results have the same name\n  give each its own --name")]
    SameNames,
    #[error("`{name}` cannot be the x axis\n  choose {keys}, {PERCENTILE_X_AXIS}, or a metric like throughput")]
    UnknownAxis { name: String, keys: String },
    #[error("the sweep does not vary `{name}`\n  its keys are {keys}")]
    UnknownKey { name: String, keys: String },
    #[error("the sweep has no value `{value}` for {key}\n  its values are {values}")]
    UnknownValue { key: String, value: String, values: String },
    #[error("`{0}` has no percentiles\n  use --series p99 for produce latency, or e2e-p99 for end-to-end latency")]
    NoLatency(String),
    #[error("{0}")]
    NotMeasured(String),
    #[error("no selected run has anything to draw")]
    NoData,
}

fn single_point(scenario: &str, caption: Vec<String>, runs: Vec<Run>) -> Grid {
    let points = vec![GridPoint { runs, ..GridPoint::default() }];
    Grid { scenario: scenario.to_owned(), caption, points, ..Grid::default() }
}

pub fn of_run(result: &StoredResult) -> Grid {
    let status = Status::of_exit_code(result.verdict.exit_code());
    let run = Run { status, metrics: metrics::of_result(result), details: RunDetails::of(result), ..Run::default() };
    single_point(&result.scenario, describe_stored(&[result]), vec![run])
}

/// Reads a sweep over seeds.
pub(crate) fn of_seeds(folder: &Path) -> Result<Grid, SideError> {
    let side = Side::read(folder)?;
    let scenario = &side.runs[0].scenario;
    let seeds = Vec::from_iter(side.runs.iter().map(|run| run.child.seed));
    let caption =
        vec![describe_setup(scenario, &describe_hardware("sim", &side.hardware, None)), describe_seeds(&seeds)];
    let runs = side.runs.iter().map(|run| Run {
        status: if run.has_passed { Status::Passed } else { Status::NotPassed },
        metrics: run.figures.clone(),
        ..Run::default()
    });
    Ok(single_point(scenario, caption, runs.collect()))
}

pub fn draw(grids: Vec<Grid>, names: &[String], arguments: &PlotArguments) -> Result<String, SweepPlotError> {
    if arguments.from.or(arguments.to).is_some() || !arguments.loads.is_empty() || !arguments.groups.is_empty() {
        return Err(SweepPlotError::OptionOfRuns);
    }
    let has_lists = !grids[0].lists.is_empty();
    let mut grid = merge(grids, names)?;
    select(&mut grid, &arguments.filters)?;
    let grid = &grid;

    let mut chosen = Vec::from_iter(arguments.series.iter().filter_map(|series| Kind::parse(series.word())));
    chosen.extend(arguments.metric.clone());
    require(grid, &chosen)?;
    let chosen_or = |usual: &[&str]| {
        if chosen.is_empty() {
            usual.iter().filter(|key| grid.has(key)).filter_map(|key| Kind::parse(key)).collect()
        } else {
            chosen.clone()
        }
    };

    let axis = arguments.x.as_deref().or((!has_lists && chosen.is_empty()).then_some(PERCENTILE_X_AXIS));
    let list = axis.map_or(Some(grid.default_x()), |name| find_list(grid, name));
    let charts = Charts { grid, x: list.unwrap_or_else(|| grid.default_x()) };
    let mut panels = Vec::new();
    match (list, axis.unwrap_or_default()) {
        (Some(_), _) => {
            for kind in chosen_or(&["capacity", "throughput", "mb", "p99"]) {
                panels.extend(charts.over_list(&[kind], None));
            }
        }
        (None, PERCENTILE_X_AXIS) => {
            let mut latencies = chosen_or(&["p99"]).iter().map(latency_of).collect::<Result<Vec<_>, _>>()?;
            latencies.dedup();
            for latency in latencies {
                panels.extend(charts.percentiles(latency, None));
            }
        }
        (None, name) => {
            let x: Kind =
                name.parse().map_err(|_| SweepPlotError::UnknownAxis { name: name.to_owned(), keys: grid.keys() })?;
            require(grid, std::slice::from_ref(&x))?;
            for kind in chosen_or(&["p99"]) {
                panels.extend(charts.over_metric(&x, &[kind]));
            }
        }
    }
    charts.render(arguments.title.as_ref().unwrap_or(&grid.scenario), panels).ok_or(SweepPlotError::NoData)
}

fn latency_of(kind: &Kind) -> Result<Latency, SweepPlotError> {
    match kind.metric {
        Metric::Produce(_) if kind.is_of_run() => Ok(Latency::Produce),
        Metric::EndToEnd(_) if kind.is_of_run() => Ok(Latency::EndToEnd),
        _ => Err(SweepPlotError::NoLatency(kind.key.clone())),
    }
}

/// Fails if no run of the grid measured one of these metrics.
fn require(grid: &Grid, kinds: &[Kind]) -> Result<(), SweepPlotError> {
    let missing = metrics::explain_missing(kinds, &Vec::from_iter(grid.runs().map(|run| &run.metrics)));
    missing.into_iter().next().map_or(Ok(()), |why| Err(SweepPlotError::NotMeasured(why)))
}

fn find_list(grid: &Grid, name: &str) -> Option<usize> {
    (0..grid.lists.len()).find(|list| grid.lists[*list].key == name || grid.short_key(*list) == name)
}

/// Keeps the points that match each `KEY=A,B`. The lists stay, so that the remaining curves keep their colours.
fn select(grid: &mut Grid, filters: &[String]) -> Result<(), SweepPlotError> {
    for (name, text) in filters.iter().filter_map(|filter| filter.split_once('=')) {
        let unknown = || SweepPlotError::UnknownKey { name: name.to_owned(), keys: grid.keys() };
        let index = find_list(grid, name.trim()).ok_or_else(unknown)?;
        let list = &grid.lists[index];
        let mut kept = Vec::new();
        for value in split_list(text) {
            kept.push(list.index_of(value).ok_or_else(|| SweepPlotError::UnknownValue {
                key: list.key.clone(),
                value: value.to_owned(),
                values: list.values.join(", "),
            })?);
        }
        grid.points.retain(|point| kept.contains(&point.indexes[index]));
    }
    Ok(())
}

fn merge(mut grids: Vec<Grid>, names: &[String]) -> Result<Grid, SweepPlotError> {
    if grids.len() == 1 && !grids[0].lists.is_empty() {
        return Ok(grids.remove(0));
    }
    if grids.iter().any(|grid| grid.lists.len() != grids[0].lists.len() || grid.keys() != grids[0].keys()) {
        return Err(SweepPlotError::DifferentKeys);
    }

    let mut merged = Grid::default();
    for (index, list) in grids[0].lists.iter().enumerate() {
        let values = grids.iter().flat_map(|grid| &grid.lists[index].values).map(String::as_str);
        merged.lists.push(List::new(&list.key, &Vec::from_iter(values)));
    }
    let sources = List::new(SOURCE, &Vec::from_iter(names.iter().map(String::as_str)));
    if sources.values.len() < names.len() {
        return Err(SweepPlotError::SameNames);
    }
    merged.lists.push(sources);

    for (grid, name) in grids.iter().zip(names) {
        for text in &grid.caption {
            let is_common = grids.iter().all(|other| other.caption.contains(text));
            push_new(&mut merged.caption, if is_common { text.clone() } else { format!("{name}: {text}") });
        }
        for point in &grid.points {
            let values = (0..grid.lists.len()).map(|list| grid.value(point, list)).chain([name.as_str()]);
            let indexes = values.zip(&merged.lists).filter_map(|(value, list)| list.index_of(value)).collect();
            merged.points.push(GridPoint { indexes, ..point.clone() });
        }
    }
    merged.scenario = distinct(grids.iter().map(|grid| grid.scenario.as_str())).join(", ");
    Ok(merged)
}
