//! The key metrics, and the tables of phases, hot partitions and consumer groups.

use unicode_width::UnicodeWidthStr;
use wording::grouped;

use crate::document::{Block, TableBuilder};
use crate::measure::lower_bounds::{GroupBounds, LowerBounds, PhaseBounds, is_open, marked};
use crate::measure::{GroupRow, Latency, PhaseRow, Rebalance, Totals};
use crate::render::headline::{Headline, KeyMetric};
use crate::render::terminal::page::{micros, or_dash, seconds};
use crate::result::decided::RunResult;
use crate::text::families::{Family, fold};
use crate::text::format::{count, duration, megabytes, per_second, rate};
use crate::text::layout::{paragraph, phrases};
use crate::text::style::Style;

/// The key metrics without their notes, on as few lines as possible.
pub fn key_metrics_line(result: &RunResult) -> String {
    phrases("       ", &names_and_values(&Headline::of(result)), " · ").trim_end().to_owned()
}

pub(super) fn names_and_values(headline: &Headline) -> Vec<String> {
    headline.figures.iter().map(KeyMetric::name_and_value).collect()
}

pub(super) fn key_metrics(metrics: &[KeyMetric], style: Style) -> Vec<Block> {
    let width = metrics.iter().map(|metric| metric.value.width()).max().unwrap_or(0);
    let name_width = metrics.iter().map(|metric| metric.name.len()).fold("throughput".len(), usize::max);
    let mut blocks = Vec::new();
    for metric in metrics {
        let value = format!("{:>width$}", metric.value);
        let painted = if metric.is_bad { style.bad(&value) } else { style.bold(&value) };
        let text = paragraph(&format!("  {:<name_width$}  {value}  ", metric.name), &metric.note);
        blocks.push(Block::lines(text.replacen(&format!("  {value}  "), &format!("  {painted}  "), 1).trim_end()));
    }
    blocks
}

/// Stands below a table that has combined rows.
const COMBINED_ROWS: &str =
    "  NAME* (N) = N rows of the CSV files; rates and counts are sums, other values are the worst";

type BoundedRow<'a> = (&'a PhaseRow, &'a PhaseBounds);

/// A row for each workload in each measured phase. Phases shorter than `min_seconds` are left out.
pub(super) fn phases(result: &RunResult, bounds: &LowerBounds, style: Style, min_seconds: f64) -> Vec<Block> {
    let is_shown = |row: &PhaseRow| row.measured && row.latency.samples > 0 && row.seconds() >= min_seconds;
    let mut rows = Vec::from_iter(result.measurements.measured.phases.iter().zip(&bounds.phases));
    rows.retain(|(row, _)| is_shown(row));
    let Some((first, _)) = rows.first() else { return Vec::new() };
    let has_several_loads = rows.iter().any(|(row, _)| row.load != first.load);

    let families = PhaseRow::fold(&rows, |(row, _)| row);

    let mut table = TableBuilder::new(&families);
    table.add("phase", |family| &family.worst().0.phase);
    if has_several_loads {
        table.add("load", |family| &family.name);
    }
    table.add("offered", |family| rate(family.sum(|(row, _)| per_second(row.offered, row.seconds()))));
    table.add("throughput", |family| rate(family.sum(|(row, _)| row.throughput())));
    table.add("MB/s", |family| megabytes(family.sum(|(row, _)| per_second(row.bytes_within, row.seconds()))));
    table.add("errors", |family| count(family.sum(|(row, _)| row.errors())));

    let produce: Side = |(row, bounds)| (&row.latency, bounds.latency_from_us);
    let e2e: Side = |(row, bounds)| (&row.e2e, bounds.e2e_from_us);
    table.add("p50", |family| worst_latency(family, produce, |latency| latency.p50_us));
    table.add("p99", |family| worst_latency(family, produce, |latency| latency.p99_us));
    table.add("p99.9", |family| worst_latency(family, produce, |latency| latency.p999_us));
    table.add("max", |family| worst_latency(family, produce, |latency| latency.max_us));
    if style.verbose {
        let service: Side = |(row, bounds)| (&row.service, bounds.latency_from_us);
        table.add("service p99", |family| worst_latency(family, service, |latency| latency.p99_us));
        table.add("late p99", |family| worst_latency(family, |(row, _)| (&row.schedule_lag, None), |it| it.p99_us));
    }
    if rows.iter().any(|(row, _)| row.e2e.samples > 0) {
        // Without `-v`, the table is not wide enough for both this column and the names of the workloads.
        if !has_several_loads || style.verbose {
            table.add("e2e p50", |family| worst_latency(family, e2e, |latency| latency.p50_us));
        }
        table.add("e2e p99", |family| worst_latency(family, e2e, |latency| latency.p99_us));
        table.add("lag max", |family| count(family.worst_by(|(row, _)| row.lag_max).0.lag_max));
    }
    let mut blocks = table.into_section(if has_several_loads { 2 } else { 1 });
    if style.verbose && families.iter().any(Family::is_combined) {
        blocks.push(Block::lines(style.dim(COMBINED_ROWS)));
    }

    let unfinished: u64 = rows.iter().map(|(row, _)| row.latency.censored).sum();
    if unfinished > 0 {
        let total = grouped(unfinished.cast_signed());
        let note = format!("  {total} operations never finished; their latency is their age at the end of the run");
        blocks.push(Block::lines(note));
    }
    blocks
}

/// Selects a latency of a row, and the value from which its statistics are only lower bounds.
type Side = for<'a> fn(BoundedRow<'a>) -> (&'a Latency, Option<u64>);

fn worst_latency(family: &Family<BoundedRow<'_>>, side: Side, statistic: fn(&Latency) -> u64) -> String {
    let (latency, _) = side(family.worst_by(|row| statistic(side(row).0)));
    let lower_bounds = family.sum(|row| usize::from(is_open(statistic(side(row).0), side(row).1)));
    micros(statistic(latency), latency, lower_bounds > 0)
}

const HOT_PARTITIONS_SHOWN: usize = 5;

/// The partitions that got much more than an even share of their topic's records.
pub(super) fn hot_partitions(result: &RunResult, bounds: &LowerBounds) -> Vec<Block> {
    let seconds = Totals::of(result.measurements.measured.phases.iter().filter(|row| row.measured)).seconds;
    let share = |part: u64, whole: u64| format!("{:.1} %", 100.0 * part as f64 / whole as f64);
    let partitions = result.measurements.delivery.partitions.iter().zip(&bounds.partitions);

    let mut table = TableBuilder::new(partitions.filter(|(row, _)| row.is_hot).take(HOT_PARTITIONS_SHOWN));
    table.add("hot partition", |(row, _)| &row.partition);
    table.add("throughput", |(row, _)| rate(row.records as f64 / seconds));
    table.add("MB/s", |(row, _)| megabytes(row.bytes as f64 / seconds));
    table.add("share", |(row, _)| share(row.records, row.topic_records));
    table.add("if even", |(row, _)| share(1, row.topic_partitions));
    table.add("p99", |(row, _)| duration(row.p99_us * 1_000));
    table.add("e2e p99", |(row, is_bound)| or_dash(row.e2e_p99_us.map(|micros| marked(micros * 1_000, *is_bound))));
    table.into_section(1)
}

/// How far each consumer group fell behind, with its rebalances and its longest time without progress.
pub(super) fn groups(result: &RunResult, bounds: &LowerBounds) -> Vec<Block> {
    // A group that consumes several topics shows the latency of its slowest topic.
    let e2e_of = |row: &GroupRow| {
        let readers = result.measurements.delivery.readers.iter().zip(&bounds.readers);
        let mut topics = readers.filter(|(reader, _)| reader.reader == row.group);
        let e2e = topics.clone().map(|(reader, _)| reader.e2e).max_by_key(|e2e| e2e.p99_us).unwrap_or_default();
        (e2e, topics.any(|(_, is_bound)| *is_bound))
    };
    let longest = |row: &GroupRow| row.rebalances.iter().map(Rebalance::length_ns).max().unwrap_or(0);
    let total = |row: &GroupRow| row.rebalances.iter().map(Rebalance::length_ns).sum::<u64>();
    let stalled = |row: &GroupRow| row.stall().map_or(0, |stall| stall.length_ns);

    let rows = Vec::from_iter(result.measurements.measured.groups.iter().zip(&bounds.groups));
    let families = fold(rows, |(row, _)| &row.group, &[&|(row, _)| row.lag_max(), &|(row, _)| stalled(row)]);
    let worst_time = |family: &Family<(&GroupRow, &GroupBounds)>, time: &dyn Fn(&GroupRow) -> u64| {
        let (row, bounds) = family.worst_by(|(row, _)| time(row));
        marked(time(row), bounds.rebalances)
    };

    let mut table = TableBuilder::new(&families);
    table.add("group", |family| &family.name);
    table.add("lag max", |family| count(family.worst().0.lag_max()));
    table.add("e2e p99", |family| {
        let (e2e, is_bound) = e2e_of(family.worst_by(|(row, _)| e2e_of(row).0.p99_us).0);
        micros(e2e.p99_us, &e2e, is_bound)
    });
    table.add("rebalances", |family| count(family.sum(|(row, _)| row.rebalances.len() as u64)));
    table.add("longest", |family| worst_time(family, &longest));
    table.add("in all", |family| worst_time(family, &total));
    table.add("no progress", |family| {
        let (row, bounds) = family.worst_by(|(row, _)| stalled(row));
        marked(stalled(row), bounds.no_progress)
    });
    table.add("of", |family| {
        let stall = family.worst_by(|(row, _)| stalled(row)).0.stall().filter(|stall| stall.length_ns > 0);
        or_dash(stall.map(|stall| format!("{} at {}", stall.partition, seconds(stall.start_ns))))
    });
    table.into_section(1)
}
