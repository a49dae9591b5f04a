//! The metrics of a workload in a terminal, with the names and units of the OpenMessaging Benchmark.

use crate::document::{Block, TableBuilder};
use crate::measure::benchmark::statistics_ms;
use crate::render::csv_files::MIB;
use crate::result::decided::RunResult;
use crate::text::format::duration;
use crate::text::style::Style;

pub(super) fn metrics(result: &RunResult, style: Style) -> Vec<Block> {
    let Some(metrics) = &result.measurements.benchmark else { return Vec::new() };

    // What the benchmark calls MB is a mebibyte.
    let rate = |per_s: f64| format!("{per_s:.1} msg/s / {:.1} MB/s", per_s * metrics.layout.message_size as f64 / MIB);
    let length = duration(metrics.time.end - metrics.time.start);
    let published = rate(metrics.per_s(|sample| sample.published));
    let errors = metrics.per_s(|sample| sample.errors);
    let backlog = metrics.samples.last().map_or(0.0, |sample| sample.backlog as f64 / 1e3);
    let consumed = rate(metrics.per_s(|sample| sample.consumed));

    let histograms = [("Pub Latency", &metrics.publish), ("E2E Latency", &metrics.end_to_end)];
    let sampled = histograms.into_iter().filter(|(_, latencies)| latencies.samples() > 0);
    let mut table = TableBuilder::new(sampled.clone().map(|(name, latencies)| (name, statistics_ms(latencies))));
    table.add("ms", |(name, _)| name);
    for (index, statistic) in ["avg", "50%", "75%", "95%", "99%", "99.9%", "99.99%", "Max"].into_iter().enumerate() {
        table.add(statistic, |(_, millis)| format!("{:.1}", millis[index]));
    }

    let mut note =
        "  Latency starts at a record's scheduled send time (at the maximum rate: when it is buffered).".to_owned();
    if sampled.into_iter().any(|(_, latencies)| latencies.censored() > 0) {
        note += "\n  These are lower bounds: a record that never arrived counts with its age at the end of the run.";
    }
    vec![
        Block::lines(format!("OpenMessaging Benchmark metrics for all topics, measured over {length}")),
        Block::lines(format!("  Pub rate   {published}   Pub err {errors:.1} err/s")),
        Block::lines(format!("  Cons rate  {consumed}   Backlog {backlog:.1} K at the end")),
        table.into_block(1),
        Block::lines(style.dim(&note)),
    ]
}
