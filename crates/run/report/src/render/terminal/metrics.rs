//! The key metrics, and the tables of phases, hot partitions and consumer groups.

use unicode_width::UnicodeWidthStr;
use wording::grouped;

use crate::document::{Block, TableBuilder};
use crate::measure::lower_bounds::{LowerBounds, is_open, marked};
use crate::measure::{GroupRow, Latency, PhaseRow, Rebalance, Totals};
use crate::render::headline::{Headline, KeyMetric};
use crate::render::terminal::page::{micros, or_dash, seconds};
use crate::result::decided::RunResult;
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

/// A row for each workload in each measured phase. Phases shorter than `min_seconds` are left out.
pub(super) fn phases(result: &RunResult, bounds: &LowerBounds, style: Style, min_seconds: f64) -> Vec<Block> {
    let is_shown = |row: &PhaseRow| row.measured && row.latency.samples > 0 && row.seconds() >= min_seconds;
    let mut rows = Vec::from_iter(result.measurements.measured.phases.iter().zip(&bounds.phases));
    rows.retain(|(row, _)| is_shown(row));
    let Some((first, _)) = rows.first() else { return Vec::new() };
    let has_several_loads = rows.iter().any(|(row, _)| row.load != first.load);
    let percentile = |value: u64, latency: &Latency, from_us| micros(value, latency, is_open(value, from_us));

    let mut table = TableBuilder::new(&rows);
    table.add("phase", |(row, _)| &row.phase);
    if has_several_loads {
        table.add("load", |(row, _)| &row.load);
    }
    table.add("offered", |(row, _)| rate(per_second(row.offered, row.seconds())));
    table.add("throughput", |(row, _)| rate(row.throughput()));
    table.add("MB/s", |(row, _)| megabytes(per_second(row.bytes_within, row.seconds())));
    table.add("errors", |(row, _)| count(row.errors()));
    table.add("p50", |(row, bounds)| percentile(row.latency.p50_us, &row.latency, bounds.latency_from_us));
    table.add("p99", |(row, bounds)| percentile(row.latency.p99_us, &row.latency, bounds.latency_from_us));
    table.add("p99.9", |(row, bounds)| percentile(row.latency.p999_us, &row.latency, bounds.latency_from_us));
    table.add("max", |(row, bounds)| percentile(row.latency.max_us, &row.latency, bounds.latency_from_us));
    if style.verbose {
        table.add("service p99", |(row, bounds)| percentile(row.service.p99_us, &row.service, bounds.latency_from_us));
        table.add("late p99", |(row, _)| micros(row.schedule_lag.p99_us, &row.schedule_lag, false));
    }
    if rows.iter().any(|(row, _)| row.e2e.samples > 0) {
        // Without `-v`, the table is not wide enough for both this column and the names of the workloads.
        if !has_several_loads || style.verbose {
            table.add("e2e p50", |(row, bounds)| percentile(row.e2e.p50_us, &row.e2e, bounds.e2e_from_us));
        }
        table.add("e2e p99", |(row, bounds)| percentile(row.e2e.p99_us, &row.e2e, bounds.e2e_from_us));
        table.add("lag max", |(row, _)| count(row.lag_max));
    }
    let mut blocks = table.into_section(if has_several_loads { 2 } else { 1 });

    let unfinished: u64 = rows.iter().map(|(row, _)| row.latency.censored).sum();
    if unfinished > 0 {
        let total = grouped(unfinished.cast_signed());
        let note = format!("  {total} operations never finished; their latency is their age at the end of the run");
        blocks.push(Block::lines(note));
    }
    blocks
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
    let lengths = |row: &GroupRow| Vec::from_iter(row.rebalances.iter().map(Rebalance::length_ns));
    let mut table = TableBuilder::new(result.measurements.measured.groups.iter().zip(&bounds.groups));
    table.add("group", |(row, _)| &row.group);
    table.add("lag max", |(row, _)| count(row.lag_max()));
    table.add("e2e p99", |(row, _)| {
        // A group that consumes several topics shows the latency of its slowest topic.
        let readers = result.measurements.delivery.readers.iter().zip(&bounds.readers);
        let mut topics = readers.filter(|(reader, _)| reader.reader == row.group);
        let e2e = topics.clone().map(|(reader, _)| reader.e2e).max_by_key(|e2e| e2e.p99_us).unwrap_or_default();
        micros(e2e.p99_us, &e2e, topics.any(|(_, is_bound)| *is_bound))
    });
    table.add("rebalances", |(row, _)| count(row.rebalances.len() as u64));
    table.add("longest", |(row, bounds)| marked(lengths(row).into_iter().max().unwrap_or(0), bounds.rebalances));
    table.add("in all", |(row, bounds)| marked(lengths(row).into_iter().sum(), bounds.rebalances));
    table.add("no progress", |(row, bounds)| marked(row.stall().map_or(0, |it| it.length_ns), bounds.no_progress));
    table.add("of", |(row, _)| {
        let stall = row.stall().filter(|stall| stall.length_ns > 0);
        or_dash(stall.map(|stall| format!("{} at {}", stall.partition, seconds(stall.start_ns))))
    });
    table.into_section(1)
}
