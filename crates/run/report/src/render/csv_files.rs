//! The tables in the CSV files of a run. Scripts read these files, so a new column goes at the end.

use std::iter::repeat;

use scenario::metric::Aggregation;

use crate::document::{Table, TableBuilder};
use crate::measure::operations::{BrokerUsage, sample_key, sampled_metrics};
use crate::measure::responses::{BrokerRow, ErrorRow, ThrottleRow};
use crate::measure::usage::ResourceRow;
use crate::measure::{Bin, GroupRow, Latency, RampRow, lengths_ns};
use crate::metrics::{self, Amounts};
use crate::result::measurements::Measurements;
use crate::result::rows::{SloRow, SloVerdict};
use crate::stored::intervals::Intervals;
use crate::text::format::per_second;

/// The number of bytes in a mebibyte.
pub(super) const MIB: f64 = (1 << 20) as f64;

/// The cell for a statistic of `latency`, such as its p99. The cell is empty if there are no samples.
fn if_sampled(latency: &Latency, statistic_us: u64) -> String {
    optional((latency.samples > 0).then_some(statistic_us))
}

/// The cell for a value that may not have been measured. The cell is empty for `None`.
fn optional(value: Option<impl ToString>) -> String {
    value.map_or_else(String::new, |value| value.to_string())
}

pub(super) fn metrics(amounts: &Amounts) -> Table {
    let kinds = metrics::all_in(&[amounts]);
    let mut table = TableBuilder::new(&kinds);
    table.add("metric", |kind| &kind.key);
    table.add("value", |kind| amounts[&kind.key].value);
    table.add("unit", |kind| kind.unit.word());
    table.add("is_lower_bound", |kind| amounts[&kind.key].is_lower_bound);
    table.into_table()
}

/// One row for each workload and time bin.
pub(super) fn timeseries(bins: &[Bin], usage: &BrokerUsage) -> Table {
    let rate = |count: u64, length_ns: u64| (count as f64 * (1e12 / length_ns as f64)).round() / 1e3;
    let mut table = TableBuilder::new(bins.iter().zip(lengths_ns(bins)));
    table.add("t_s", |(bin, _)| seconds(bin.at_ns));
    table.add("phase", |(bin, _)| &bin.phase);
    table.add("load", |(bin, _)| &bin.load);
    table.add("topic", |(bin, _)| &bin.topic);
    table.add("offered_per_s", |(bin, length_ns)| rate(bin.offered, length_ns));
    table.add("acked_per_s", |(bin, length_ns)| rate(bin.acked, length_ns));
    table.add("consumed_per_s", |(bin, length_ns)| rate(bin.consumed, length_ns));
    table.add("bytes_per_s", |(bin, length_ns)| rate(bin.bytes, length_ns));
    table.add("errors_per_s", |(bin, length_ns)| rate(bin.errors, length_ns));
    table.add("lat_p50_us", |(bin, _)| if_sampled(&bin.latency, bin.latency.p50_us));
    table.add("lat_p90_us", |(bin, _)| if_sampled(&bin.latency, bin.latency.p90_us));
    table.add("lat_p99_us", |(bin, _)| if_sampled(&bin.latency, bin.latency.p99_us));
    table.add("lat_max_us", |(bin, _)| if_sampled(&bin.latency, bin.latency.max_us));
    table.add("svc_p99_us", |(bin, _)| if_sampled(&bin.service, bin.service.p99_us));
    table.add("e2e_p50_us", |(bin, _)| if_sampled(&bin.e2e, bin.e2e.p50_us));
    table.add("e2e_p99_us", |(bin, _)| if_sampled(&bin.e2e, bin.e2e.p99_us));
    table.add("lag_records", |(bin, _)| bin.lag);
    table.add("inflight", |(bin, _)| bin.in_flight);
    table.add("leaderless", |(bin, _)| bin.leaderless);
    table.add("under_replicated", |(bin, _)| bin.under_replicated);
    table.add("samples", |(bin, _)| bin.latency.samples);

    // The brokers are sampled on their own schedule, so a bin shows the last sample taken at or before its start.
    let last_sample = |bin: &Bin| usage.at_ns.partition_point(|at_ns| *at_ns <= bin.at_ns).checked_sub(1);
    // A counter would be repeated in each bin, so it is only in `broker-usage.csv`.
    for metric in sampled_metrics().into_iter().filter(|metric| metric.spec().aggregation == Aggregation::Max) {
        let highest = usage.column(None, metric);
        let name = format!("max_{}", sample_key(metric));
        table.add(&name, |(bin, _)| optional(last_sample(bin).and_then(|sample| highest[sample])));
    }
    table.into_table()
}

/// One row for each broker and sample.
pub(super) fn broker_usage(usage: &BrokerUsage) -> Table {
    let brokers = usage.names();
    let rows = (0..brokers.len()).flat_map(|broker| (0..usage.at_ns.len()).map(move |sample| (broker, sample)));
    let mut table = TableBuilder::new(rows);
    table.add("t_s", |(_, sample)| seconds(usage.at_ns[sample]));
    table.add("broker", |(broker, _)| brokers[broker]);
    for metric in sampled_metrics() {
        let values = Vec::from_iter(brokers.iter().map(|broker| usage.column(Some(broker), metric)));
        table.add(&sample_key(metric), |(broker, sample)| optional(values[broker][sample]));
    }
    table.into_table()
}

/// One row for each workload and phase.
pub(super) fn phases(Measurements { measured, .. }: &Measurements) -> Table {
    let mut table = TableBuilder::new(measured.phases.iter());
    table.add("phase", |row| &row.phase);
    table.add("start_s", |row| seconds(row.start_ns));
    table.add("end_s", |row| seconds(row.end_ns));
    table.add("load", |row| &row.load);
    table.add("offered", |row| row.offered);
    table.add("acked", |row| row.acked);
    table.add("failed", |row| row.failed);
    table.add("unresolved", |row| row.unknown + row.unresolved);
    table.add("throughput_per_s", |row| format!("{:.3}", row.throughput()));
    table.add("mib_per_s", |row| format!("{:.6}", per_second(row.bytes_within, row.seconds()) / MIB));
    table.add("p50_us", |row| if_sampled(&row.latency, row.latency.p50_us));
    table.add("p90_us", |row| if_sampled(&row.latency, row.latency.p90_us));
    table.add("p99_us", |row| if_sampled(&row.latency, row.latency.p99_us));
    table.add("p999_us", |row| if_sampled(&row.latency, row.latency.p999_us));
    table.add("p9999_us", |row| if_sampled(&row.latency, row.latency.p9999_us));
    table.add("max_us", |row| if_sampled(&row.latency, row.latency.max_us));
    table.add("mean_us", |row| if_sampled(&row.latency, row.latency.mean_us));
    table.add("svc_p99_us", |row| if_sampled(&row.service, row.service.p99_us));
    table.add("e2e_p50_us", |row| if_sampled(&row.e2e, row.e2e.p50_us));
    table.add("e2e_p99_us", |row| if_sampled(&row.e2e, row.e2e.p99_us));
    table.add("schedule_lag_p99_us", |row| if_sampled(&row.schedule_lag, row.schedule_lag.p99_us));
    table.add("p95_us", |row| if_sampled(&row.latency, row.latency.p95_us));
    table.add("errors", |row| row.errors());
    table.add("lag_max", |row| row.lag_max);
    table.add("expired", |row| row.delivery.expired);
    table.into_table()
}

pub(super) fn faults(Measurements { measured, .. }: &Measurements) -> Table {
    let mut table = TableBuilder::new(measured.faults.iter());
    table.add("id", |row| &row.span.label);
    table.add("kind", |row| &row.span.kind);
    table.add("args", |row| row.span.describe());
    table.add("start_s", |row| seconds(row.span.start_ns));
    table.add("end_s", |row| seconds(row.span.end_ns));
    table.add("nodes", |row| row.span.hosts.join(" "));
    table.add("partitions_affected", |row| row.partitions_affected);
    table.add("unavailable_s", |row| seconds(row.unavailable_ns));
    table.add("recover_s", |row| optional(row.recover_ns.map(seconds)));
    table.add("rate_dip_pct", |row| format!("{:.2}", row.dip_bp as f64 / 100.0));
    table.add("records_delayed", |row| row.delayed);
    table.add("errors", |row| row.errors);
    table.add("hits", |row| row.span.hits);
    table.add("not_recovered_after_s", |row| optional(row.recover_after_ns.map(seconds)));
    table.add("outage_s", |row| seconds(row.unavailable_ns));
    table.add("no_progress_s", |row| optional(row.delivery.no_progress_ns.map(seconds)));
    table.add("recovered_s", |row| optional(row.recover_ns.map(seconds)));
    table.into_table()
}

/// One row for each step of each ramp. A ramp is a phase that raises the offered rate step by step.
pub(super) fn ramps(ramps: &[RampRow]) -> Table {
    let mut table = TableBuilder::new(ramps.iter().flat_map(|ramp| repeat(&ramp.phase).zip(&ramp.steps)));
    table.add("phase", |(phase, _)| phase);
    table.add("start_s", |(_, step)| seconds(step.start_ns));
    table.add("offered_per_s", |(_, step)| format!("{:.3}", step.offered_per_s));
    table.add("acked_per_s", |(_, step)| format!("{:.3}", step.acked_per_s));
    table.add("p50_us", |(_, step)| if_sampled(&step.latency, step.latency.p50_us));
    table.add("p99_us", |(_, step)| if_sampled(&step.latency, step.latency.p99_us));
    table.add("busiest", |(_, step)| optional(step.busiest.as_ref()));
    table.add("saturated", |(_, step)| optional(step.saturated));
    table.into_table()
}

pub(super) fn resources(resources: &[ResourceRow]) -> Table {
    let mut table = TableBuilder::new(resources);
    table.add("phase", |row| &row.phase);
    table.add("machine", |row| &row.machine);
    table.add("resource", |row| &row.resource);
    table.add("busy_pct", |row| format!("{:.2}", row.busy_bp as f64 / 100.0));
    table.add("wait_s", |row| seconds(row.wait_ns));
    table.add("jobs", |row| row.jobs);
    table.add("bytes", |row| row.bytes);
    table.into_table()
}

pub(super) fn lag(groups: &[GroupRow], intervals: Option<&Intervals>) -> Table {
    let lag = |row: &GroupRow| intervals.map_or_else(|| row.lag.clone(), |it| it.merge_values(&row.lag, u64::max));
    let mut table = TableBuilder::new(groups.iter().flat_map(|row| repeat(&row.group).zip(lag(row))));
    table.add("t_s", |(_, (at_ns, _))| seconds(at_ns));
    table.add("group", |(group, _)| group);
    table.add("lag_records", |(_, (_, records))| records);
    table.into_table()
}

pub(super) fn rebalances(groups: &[GroupRow]) -> Table {
    let mut table = TableBuilder::new(groups.iter().flat_map(|row| repeat(&row.group).zip(&row.rebalances)));
    table.add("group", |(group, _)| group);
    table.add("start_s", |(_, rebalance)| seconds(rebalance.start_ns));
    table.add("end_s", |(_, rebalance)| seconds(rebalance.end_ns));
    table.add("generation", |(_, rebalance)| rebalance.generation);
    table.add("members", |(_, rebalance)| rebalance.members);
    table.into_table()
}

/// The periods in which a consumer group made no progress on a partition.
pub(super) fn stalls(groups: &[GroupRow]) -> Table {
    let mut table = TableBuilder::new(groups.iter().flat_map(|row| repeat(&row.group).zip(&row.stalls)));
    table.add("group", |(group, _)| group);
    table.add("partition", |(_, stall)| &stall.partition);
    table.add("start_s", |(_, stall)| seconds(stall.start_ns));
    table.add("no_progress_s", |(_, stall)| seconds(stall.length_ns));
    table.into_table()
}

pub(super) fn errors(errors: &[ErrorRow]) -> Table {
    let mut table = TableBuilder::new(errors);
    table.add("load", |row| &row.load);
    table.add("api", |row| optional(row.api.as_ref()));
    table.add("code", |row| optional(row.code));
    table.add("error", |row| &row.error);
    table.add("times", |row| row.times);
    table.add("first_s", |row| seconds(row.first_ns));
    table.add("last_s", |row| seconds(row.last_ns));
    table.into_table()
}

pub(super) fn throttled(throttled: &[ThrottleRow]) -> Table {
    let mut table = TableBuilder::new(throttled);
    table.add("load", |row| &row.load);
    table.add("responses", |row| row.responses);
    table.add("throttled_s", |row| seconds(row.throttled_ns));
    table.add("sum_s", |row| seconds(row.sum_ns));
    table.add("longest_s", |row| seconds(row.longest_ns));
    table.into_table()
}

pub(super) fn brokers(brokers: &[BrokerRow]) -> Table {
    let mut table = TableBuilder::new(brokers);
    table.add("broker", |row| &row.broker);
    table.add("api", |row| &row.api);
    table.add("requests", |row| row.requests);
    table.add("errors", |row| row.errors);
    table.add("unanswered", |row| row.unanswered);
    table.add("p50_us", |row| if_sampled(&row.latency, row.latency.p50_us));
    table.add("p99_us", |row| if_sampled(&row.latency, row.latency.p99_us));
    table.add("max_us", |row| if_sampled(&row.latency, row.latency.max_us));
    table.add("mean_us", |row| if_sampled(&row.latency, row.latency.mean_us));
    table.into_table()
}

pub(super) fn slo(slos: &[SloRow]) -> Table {
    let mut table = TableBuilder::new(slos);
    table.add("expr", |row| &row.expr);
    table.add("value", |row| &row.value);
    table.add("limit", |row| &row.limit);
    table.add("margin", |row| optional(row.margin.map(|margin| format!("{margin:.6}"))));
    table.add("samples", |row| row.samples);
    table.add("verdict", |row| match row.verdict {
        SloVerdict::Met => "met",
        SloVerdict::Missed => "missed",
        SloVerdict::Allowed => "allowed",
        SloVerdict::NoSamples => "no-samples",
        SloVerdict::NotJudged => "not-judged",
    });
    table.into_table()
}

/// Formats nanoseconds as seconds with nine decimal places, so that nothing is rounded.
pub fn seconds(nanos: u64) -> String {
    format!("{}.{:09}", nanos / 1_000_000_000, nanos % 1_000_000_000)
}
