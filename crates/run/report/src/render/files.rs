//! The files of a run. The same seed and build give the same bytes, except in `env.json`.

use cluster_checks::event::{Stamped, describe};
use history::Seconds;
use serde::Serialize;

use crate::document::csv;
use crate::measure::responses::Responses;
use crate::metrics;
use crate::render::benchmark_file::benchmark_json;
use crate::render::terminal::summary_file;
use crate::render::{csv_files, plot};
use crate::result::decided::RunResult;
use crate::result::measurements::Measurements;
use crate::result::rows::{Build, Cost};
use crate::stored::intervals::Intervals;
use crate::stored::result::StoredResult;

/// A run with more bins than this has them merged in `result.json`. They then take about 8 MB at most.
const MAX_JSON_BINS: usize = 12_000;
/// The same for `timeseries.csv` and `lag.csv`, whose rows are shorter.
const MAX_CSV_BINS: usize = 60_000;

/// Returns the name and the content of every file except `env.json`. `resolved` is the TOML of the scenario as it ran.
pub fn files(result: &RunResult, resolved: &str) -> Vec<(&'static str, Vec<u8>)> {
    let Measurements { measured, usage, operations, counters, delivery, benchmark, .. } = &result.measurements;
    let stored = StoredResult::from(result);
    let amounts = metrics::of_result(&stored);
    let csv_intervals = Intervals::choose(&result.measurements, MAX_CSV_BINS);
    let merged_bins = csv_intervals.as_ref().map(|intervals| intervals.merge_bins(&measured.bins));
    let bins = merged_bins.as_ref().unwrap_or(&measured.bins);
    let mut files = vec![
        ("result.json", result_json(stored, &result.measurements)),
        ("summary.txt", summary_file(result)),
        ("scenario.resolved.toml", resolved.to_owned()),
        ("timeseries.csv", csv::write(&csv_files::timeseries(bins, &operations.brokers))),
        ("phases.csv", csv::write(&csv_files::phases(&result.measurements))),
        ("faults.csv", csv::write(&csv_files::faults(&result.measurements))),
        ("slo.csv", csv::write(&csv_files::slo(&result.evaluation.slo))),
        ("metrics.csv", csv::write(&csv_files::metrics(&amounts))),
    ];

    // The other files exist only if the run has data for them.
    if !measured.ramps.is_empty() {
        files.push(("ramp.csv", csv::write(&csv_files::ramps(&measured.ramps))));
    }
    if let Some(metrics) = benchmark {
        files.push(("openmessaging.json", benchmark_json(result, metrics)));
    }
    if usage.machine.is_some() {
        files.push(("resources.csv", csv::write(&csv_files::resources(&usage.resources))));
    }
    if !measured.groups.is_empty() {
        files.push(("lag.csv", csv::write(&csv_files::lag(&measured.groups, csv_intervals.as_ref()))));
        files.push(("rebalances.csv", csv::write(&csv_files::rebalances(&measured.groups))));
        files.push(("stalls.csv", csv::write(&csv_files::stalls(&measured.groups))));
    }
    if let Some(responses) = counters.exchanges.as_ref().filter(|exchanges| !exchanges.is_empty()).map(Responses::of) {
        files.push(("errors.csv", csv::write(&csv_files::errors(&responses.errors))));
        files.push(("throttled.csv", csv::write(&csv_files::throttled(&responses.throttled))));
        files.push(("brokers.csv", csv::write(&csv_files::brokers(&responses.brokers))));
    }
    if let Some(svg) = plot::cluster(result) {
        files.push(("broker-usage.csv", csv::write(&csv_files::broker_usage(&operations.brokers))));
        files.push(("plots/cluster.svg", svg));
    }
    if !delivery.readers.is_empty() {
        files.push(("plots/lag.svg", plot::lag(result)));
    }
    if measured.bins.iter().any(|bin| bin.offered > 0) {
        files.push(("plots/throughput.svg", plot::throughput(result)));
        files.push(("plots/latency.svg", plot::latency(result)));
    }
    files.into_iter().map(|(name, text)| (name, text.into_bytes())).collect()
}

fn result_json(mut stored: StoredResult, measurements: &Measurements) -> String {
    let Some(intervals) = Intervals::choose(measurements, MAX_JSON_BINS) else { return pretty_json(&stored) };
    intervals.merge_result(&mut stored);

    // Indentation would be a third of the file, so each merged bin gets only one line.
    let bins = std::mem::take(&mut stored.measured.bins);
    let lines = Vec::from_iter(bins.iter().map(|bin| serde_json::to_string(bin).expect("plain data")));
    pretty_json(&stored).replacen(r#""bins": []"#, &format!("\"bins\": [\n{}\n    ]", lines.join(",\n")), 1)
}

fn pretty_json(value: &impl Serialize) -> String {
    serde_json::to_string_pretty(value).expect("plain data can be serialized") + "\n"
}

/// Returns the content of `env.json`: the machine and the CPU cost, which differ between runs with the same seed.
pub fn env_json(result: &RunResult, cost: &Cost, os: &str, arch: &str) -> Vec<u8> {
    #[derive(Serialize)]
    struct Env<'a> {
        build: &'a Build,
        os: &'a str,
        arch: &'a str,
        #[serde(flatten)]
        cost: &'a Cost,
        simulated_s_per_cpu_s: f64,
        events_per_cpu_s: f64,
        cpu_us_per_acked_produce: Option<f64>,
        cpu_us_per_request: Option<f64>,
    }

    let counters = &result.measurements.counters;
    let cpu_s = cost.cpu_s.max(1e-9);
    let cpu_us_per = |number: u64| (number > 0).then(|| cost.cpu_s * 1e6 / number as f64);
    let env = Env {
        build: &result.identity.build,
        os,
        arch,
        cost,
        simulated_s_per_cpu_s: Seconds(counters.virtual_ns).as_f64() / cpu_s,
        events_per_cpu_s: counters.events as f64 / cpu_s,
        cpu_us_per_acked_produce: cpu_us_per(counters.produce_requests),
        cpu_us_per_request: cpu_us_per(counters.requests),
    };
    pretty_json(&env).into_bytes()
}

/// Formats an event as one line of `trace.jsonl`.
pub fn trace_line(event: &Stamped) -> String {
    #[derive(Serialize)]
    struct Line<'a> {
        id: u64,
        t_ns: u64,
        host: &'a str,
        cause: u64,
        kind: &'a str,
        text: String,
    }

    // The kind of an event is the name of its enum variant, with which its `Debug` output begins.
    let Stamped { id, at_ns, host, cause, what, .. } = event;
    let debug = format!("{what:?}");
    let kind = debug.split([' ', '{', '(']).next().unwrap_or_default();
    let line = Line { id: *id, t_ns: *at_ns, host, cause: *cause, kind, text: describe(what) };
    serde_json::to_string(&line).expect("plain data")
}
