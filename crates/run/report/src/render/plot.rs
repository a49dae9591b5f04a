//! The charts of a whole run: throughput, latency, consumer lag and the state of the cluster over time.

use std::cmp::Reverse;

use history::Seconds;
use scenario::metric::Quantity;

use crate::measure::operations::sampled_metrics;
use crate::measure::{BIN_NS, Bin};
use crate::render::chart::{Chart, Curve, Highlight, Panel, Part, Run, Series};
use crate::render::svg::{IDLE, SERIES, TEXT};
use crate::result::decided::RunResult;

/// The height of a chart's main panel, in pixels.
const MAIN_PANEL_HEIGHT: i32 = 190;

/// `plots/throughput.svg`.
pub(crate) fn throughput(result: &RunResult) -> String {
    let run = Run::of(result);
    let curve = |name, colour, series| Curve::new(name, colour, run.points(series, Part::All));
    let curves = vec![
        curve("offered", IDLE, Series::Offered),
        curve("consumed", SERIES[2], Series::Consumed),
        curve("acknowledged", SERIES[0], Series::Throughput),
    ];
    let records = Panel::new(Series::Throughput, curves).titled("Records per second");
    let mut records = records.with_slos(&run, &[Series::Throughput], Part::All);

    // Highlight each time bin in which less than 90 % of the offered rate was acknowledged.
    let half_bin = Seconds(BIN_NS / 2).as_f64();
    for (acked, offered) in run.exact_rates(|bin| bin.acked).iter().zip(run.exact_rates(|bin| bin.offered)) {
        if acked.value < 0.9 * offered.value {
            let seconds = acked.seconds - half_bin..acked.seconds + half_bin;
            let values = acked.value..offered.value;
            records.highlights.push(Highlight { name: "not acknowledged", seconds, values });
        }
    }

    let bytes = Panel::new(Series::Megabytes, vec![curve("", SERIES[0], Series::Megabytes)]);
    draw_whole_run(result, "Throughput", vec![records, Panel { height: 60, ..bytes }])
}

/// Draws `plots/latency.svg`. If there are several workloads, each gets its own curves, as far as the colours last.
pub(crate) fn latency(result: &RunResult) -> String {
    let run = Run::of(result);
    let curve = |name: &str, colour, series, part| Curve::new(name, colour, run.points(series, part));
    let mut loads: Vec<&[Bin]> = run.bins.chunk_by(|one, next| one.load == next.load).collect();
    loads.retain(|bins| bins.iter().any(|bin| bin.latency.samples > 0));
    if loads.len() > SERIES.len() {
        loads.sort_by_cached_key(|bins| Reverse(bins.iter().map(|bin| bin.latency.p99_us).max()));
    }
    let names = loads.iter().map(|bins| bins[0].load.as_str());

    let mut curves = vec![curve("max", IDLE, Series::Max, Part::All)];
    if loads.len() <= 1 {
        curves.push(curve("p99", SERIES[1], Series::P99, Part::All));
        curves.push(curve("p50", SERIES[0], Series::P50, Part::All));
        curves.push(curve("e2e p99", SERIES[2], Series::E2eP99, Part::All));
    } else {
        for (load, colour) in names.clone().zip(SERIES) {
            curves.push(curve(&format!("p99 of {load}"), colour, Series::P99, Part::Load(load)));
        }
        if 2 * loads.len() <= SERIES.len() {
            for (load, colour) in names.zip(&SERIES[loads.len()..]) {
                curves.push(curve(&format!("e2e p99 of {load}"), *colour, Series::E2eP99, Part::Load(load)));
            }
        } else {
            curves.insert(1, curve("e2e p99", TEXT, Series::E2eP99, Part::All));
        }
    }

    let shown = [Series::P50, Series::P99, Series::Max, Series::E2eP99];
    let mut panel =
        Panel::new(Series::P99, curves).titled("From the scheduled send time").with_slos(&run, &shown, Part::All);
    if loads.len() > SERIES.len() {
        panel.title += &format!("; the slowest {} of {} loads", SERIES.len(), loads.len());
    }
    draw_whole_run(result, "Latency", vec![panel])
}

/// `plots/lag.svg`: the lag of each consumer, with the rebalances of groups behind it.
pub(crate) fn lag(result: &RunResult) -> String {
    let run = Run::of(result);
    let slowest = result.measurements.delivery.slowest_readers(SERIES.len()).into_iter().zip(SERIES);
    let curves = slowest.map(|(row, colour)| Curve::new(&row.label(), colour, run.lag_of_consumer(row))).collect();

    let mut panel = Panel::new(Series::Lag, curves).titled("Records").with_slos(&run, &[Series::Lag], Part::All);
    let consumers = result.measurements.delivery.readers.len();
    if consumers > SERIES.len() {
        panel.title += &format!("; the slowest {} of {consumers} consumers", SERIES.len());
    }
    for rebalance in run.groups.iter().flat_map(|row| &row.rebalances) {
        let seconds = Seconds(rebalance.start_ns).as_f64()..Seconds(rebalance.end_ns).as_f64();
        panel.highlights.push(Highlight { name: "rebalance", seconds, values: 0.0..f64::MAX });
    }
    draw_whole_run(result, "Consumer lag", vec![panel])
}

/// `plots/cluster.svg`: under-replicated partitions, and the usage of each broker. `None` if no broker was sampled.
pub fn cluster(result: &RunResult) -> Option<String> {
    let usage = &result.measurements.operations.brokers;
    usage.at_ns.first()?;

    let run = Run::of(result);
    let curve = Curve::new("", TEXT, run.points(Series::UnderReplicated, Part::All));
    let mut panels = vec![Panel::new(Series::UnderReplicated, vec![curve])];
    let (utilizations, others): (Vec<_>, Vec<_>) =
        sampled_metrics().into_iter().partition(|metric| metric.spec().quantity == Quantity::Share);
    panels.extend(utilizations.into_iter().chain(others).map(|metric| Panel::of_brokers(&run, metric)));
    panels.retain(|panel| !panel.curves.is_empty());

    let with_slos = |panel: Panel| {
        let series = panel.series;
        panel.with_slos(&run, &[series], Part::All)
    };
    let panels = panels.into_iter().map(with_slos).collect();
    let chart = Chart::of_run(result, "Cluster", panels);
    (!chart.panels.is_empty() && !chart.seconds.is_empty()).then(|| chart.svg())
}

/// Unlike the chart of one workload, these charts include the setup and any records after the last phase.
fn draw_whole_run(result: &RunResult, title: &str, panels: Vec<Panel>) -> String {
    let mut chart = Chart::of_run(result, title, panels);
    let start = chart.phases.first().map_or(0.0, |phase| phase.seconds.start);
    let last_bin_ns = result.measurements.measured.bins.iter().map(|bin| bin.at_ns + BIN_NS).max().unwrap_or(0);
    chart.seconds = start..chart.seconds.end.max(Seconds(last_bin_ns).as_f64()).max(start + 0.001);
    chart.subtitle += "; seconds since the start";
    chart.panels[0].height = MAIN_PANEL_HEIGHT;
    chart.svg()
}
