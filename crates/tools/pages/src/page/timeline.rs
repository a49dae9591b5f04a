//! `timeline.json`: what the page of a run draws over time. Its size is bounded, however long the run was.

use explain::diagnosis::Diagnosis;
use explain::played::RecordedRun;
use protocol::run_time::Time;
use report::RunResult;
use report::chart::{Limit, Part, Run, Series};
use report::measure::{BIN_NS, Bin, FaultRow, GroupRow, GroupSize, Latency};
use report::smooth::smooth;
use report::svg::SERIES;
use serde_json::{Value, json};

use super::lanes::lanes;
use super::messages::traffic_near_failure;
use super::replica_logs::replica_logs;
use crate::outliers::{busiest_loads, slowest_groups};

/// The maximum number of points of a curve. In a longer run, one point combines several time bins.
const MAX_POINTS: u64 = 2_000;

pub fn timeline(played: &RecordedRun, diagnosis: Option<&Diagnosis>) -> Value {
    let result = &played.result;
    let failure = diagnosis.map(|diagnosis| &diagnosis.failure);
    let (lanes, left_out) = lanes(played, failure);
    json!({
        "schema_version": 1,
        "series": series(result),
        "groups": result.measurements.measured.groups.iter().map(summarize_group).collect::<Value>(),
        "lanes": lanes,
        "lanes_left_out": left_out,
        "around": diagnosis.and_then(|diagnosis| traffic_near_failure(played, diagnosis)),
        "replica_logs": diagnosis.and_then(|diagnosis| replica_logs(played, diagnosis)),
    })
}

/// The curves of all workloads together, of each workload, and of each consumer. Where a point combines several bins,
/// it has the sum of their counts as a rate, and the highest of their latencies and lags.
fn series(result: &RunResult) -> Value {
    let bins = &result.measurements.measured.bins;
    let count = bins.iter().map(|bin| bin.at_ns / BIN_NS + 1).max().unwrap_or(0);
    let bins_per_point = count.div_ceil(MAX_POINTS).max(1);
    let grid = Grid { step_ns: BIN_NS * bins_per_point, points: count.div_ceil(bins_per_point) as usize };
    let all = grid.group_by_point(bins.iter().map(|bin| (Time(bin.at_ns), bin)));

    let all_loads = bins.chunk_by(|one, next| one.load == next.load).count();
    let mut loads = busiest_loads(bins);
    loads.truncate(SERIES.len());
    let other_loads = all_loads - loads.len();
    let loads = loads.iter().map(|bins| {
        let points = grid.group_by_point(bins.iter().map(|bin| (Time(bin.at_ns), bin)));
        json!({
            "name": bins[0].load,
            "offered_per_s": rate(&points, |bin| bin.offered),
            "acked_per_s": rate(&points, |bin| bin.acked),
            "p99_us": worst(&points, |bin| Some(sampled(&bin.latency)?.p99_us)),
            "latency_bounds": find_lower_bounds(&points, |bin| &bin.latency),
        })
    });
    let delivery = &result.measurements.delivery;
    let readers = delivery.slowest_readers(SERIES.len()).into_iter().map(|row| {
        let lag = grid.group_by_point(bins.iter().map(|bin| Time(bin.at_ns)).zip(&row.lag_by_bin));
        json!({ "name": row.label(), "lag": worst(&lag, |records| Some(*records)) })
    });
    let groups = slowest_groups(&result.measurements.measured.groups)
        .into_iter()
        .take(SERIES.len())
        .map(|row| json!({ "name": row.group, "members": grid.members(&row.group, &delivery.group_sizes) }));
    json!({
        "step_ns": grid.step_ns,
        "offered_per_s": rate(&all, |bin| bin.offered),
        "acked_per_s": rate(&all, |bin| bin.acked),
        "consumed_per_s": rate(&all, |bin| bin.consumed),
        "errors_per_s": rate(&all, |bin| bin.errors),
        "bytes_per_s": rate(&all, |bin| bin.bytes),
        "p50_us": worst(&all, |bin| Some(sampled(&bin.latency)?.p50_us)),
        "p99_us": worst(&all, |bin| Some(sampled(&bin.latency)?.p99_us)),
        "max_us": worst(&all, |bin| Some(sampled(&bin.latency)?.max_us)),
        "e2e_p99_us": worst(&all, |bin| Some(sampled(&bin.e2e)?.p99_us)),
        "latency_bounds": find_lower_bounds(&all, |bin| &bin.latency),
        "e2e_bounds": find_lower_bounds(&all, |bin| &bin.e2e),
        "loads": loads.collect::<Value>(),
        "readers": readers.collect::<Value>(),
        "groups": groups.collect::<Value>(),
        "curves_left_out": other_loads + delivery.readers.len().saturating_sub(SERIES.len()),
    })
}

/// The indexes of the points with unfinished records, whose latencies are only lower bounds.
fn find_lower_bounds(points: &[Vec<&Bin>], latency: fn(&Bin) -> &Latency) -> Vec<usize> {
    (0..points.len()).filter(|index| points[*index].iter().any(|bin| latency(bin).censored > 0)).collect()
}

/// The limits of the SLOs that the charts of a timeline can show, by the title of the chart.
pub(super) fn limits(result: &RunResult) -> Value {
    let run = Run::of(result);
    let describe = |Limit { name, value, periods }| json!({ "name": name, "value": value, "periods": periods });
    let of = |shown: &[Series]| Value::from_iter(run.limits(shown, Part::All).into_iter().map(describe));
    json!({
        "Throughput": of(&[Series::Throughput]),
        "Latency": of(&[Series::P50, Series::P99, Series::Max, Series::E2eP99]),
        "Consumer lag": of(&[Series::Lag]),
    })
}

/// Smooths the rate curves of a timeline, and returns them under the same keys.
pub(super) fn smoothed(timeline: &Value, faults: &[FaultRow]) -> Value {
    let series = &timeline["series"];
    let step_ns = series["step_ns"].as_u64().unwrap_or(BIN_NS);
    let rate_of_one_record = 1e9 / step_ns as f64;
    let edges_ns = faults.iter().flat_map(|row| [row.span.start_ns, row.span.end_ns]);
    let causes = Vec::from_iter(edges_ns.map(|at_ns| (at_ns / step_ns) as usize));

    let numbers = |list: &Value| Vec::from_iter(list.as_array().into_iter().flatten().filter_map(Value::as_f64));
    let curve = |list: &Value, rate_of_one_record: f64| -> Value {
        smooth(&numbers(list), rate_of_one_record, &causes)
            .into_iter()
            .map(|rate| (rate * 100.0).round() / 100.0)
            .collect()
    };
    let total = |key: &str| numbers(&series[key]).iter().sum::<f64>();
    let record_bytes = total("bytes_per_s") / total("acked_per_s").max(1.0);
    let mut loads = Vec::new();
    for load in series["loads"].as_array().into_iter().flatten() {
        loads.push(json!({
            "offered_per_s": curve(&load["offered_per_s"], rate_of_one_record),
            "acked_per_s": curve(&load["acked_per_s"], rate_of_one_record),
        }));
    }
    json!({
        "offered_per_s": curve(&series["offered_per_s"], rate_of_one_record),
        "acked_per_s": curve(&series["acked_per_s"], rate_of_one_record),
        "consumed_per_s": curve(&series["consumed_per_s"], rate_of_one_record),
        "bytes_per_s": curve(&series["bytes_per_s"], rate_of_one_record * record_bytes),
        "loads": loads,
    })
}

/// The times of the points of all curves.
struct Grid {
    step_ns: u64,
    points: usize,
}

impl Grid {
    /// Distributes items to the points by their time, and returns the items of each point.
    fn group_by_point<'a, T>(&self, items: impl Iterator<Item = (Time, &'a T)>) -> Vec<Vec<&'a T>> {
        let mut points = vec![Vec::new(); self.points];
        for (at, item) in items {
            points[(at.0 / self.step_ns) as usize].push(item);
        }
        points
    }

    /// The number of members that a group has at the end of each point's interval.
    fn members(&self, group: &str, sizes: &[GroupSize]) -> Vec<u32> {
        let mut changes = sizes.iter().filter(|size| size.group == group).peekable();
        let mut members = 0;
        let mut points = Vec::new();
        for point in 1..=self.points as u64 {
            while let Some(change) = changes.next_if(|change| change.at_ns < point * self.step_ns) {
                members = change.members;
            }
            points.push(members);
        }
        points
    }
}

/// The rate of a counter at each point.
fn rate(points: &[Vec<&Bin>], of: fn(&Bin) -> u64) -> Value {
    let per_s = |bins: &Vec<&Bin>| {
        // The last point may have fewer bins than the others.
        let length_ns = bins.last().map_or(0, |last| last.at_ns - bins[0].at_ns) + BIN_NS;
        (bins.iter().map(|bin| of(bin)).sum::<u64>() as f64 * 1e11 / length_ns as f64).round() / 100.0
    };
    points.iter().map(per_s).collect()
}

/// The highest value among the items of each point, or `null` for a point without a value.
fn worst<T>(points: &[Vec<&T>], of: fn(&T) -> Option<u64>) -> Value {
    points.iter().map(|items| items.iter().filter_map(|item| of(item)).max()).collect()
}

fn sampled(latency: &Latency) -> Option<&Latency> {
    (latency.samples > 0).then_some(latency)
}

fn summarize_group(row: &GroupRow) -> Value {
    json!({
        "group": row.group,
        "lag_max": row.lag.iter().map(|(_, records)| records).max(),
        "rebalances": row.rebalances.len(),
        "longest_ns": row.rebalances.iter().map(|it| it.end_ns - it.start_ns).max(),
        "no_progress_ns": row.stalls.iter().map(|it| it.length_ns).max(),
    })
}
