//! The metrics of a watch for Prometheus.

use history::counts::Histogram;
use load::generator::LoadMetrics;
use server::metrics::Lines;

use super::status::{Status, Totals};

pub(super) fn of(status: &Status) -> Lines {
    let mut out = Lines::default();
    let mut total = |name: &str, help: &str, part: fn(&Totals) -> u64| {
        out.head(name, "counter", help);
        for (topic, totals) in &status.totals {
            out.labelled(name, &[("topic", topic)], part(totals));
        }
    };
    total("wavetank_watch_acknowledged_records_total", "Records that were acknowledged", |it| it.acked);
    total("wavetank_watch_failed_records_total", "Records that failed with an error or a timeout", |it| it.errors);
    total("wavetank_watch_read_records_total", "Records received, summed over all consumers", |it| it.read);

    let mut quantiles = |name: &str, help: &str, part: fn(&LoadMetrics) -> &Histogram<2>| {
        out.head(name, "summary", help);
        for load in status.loads.iter().filter(|load| part(load).samples() > 0) {
            for quantile in [0.5, 0.99, 1.0] {
                let labels = [("topic", load.topic.as_str()), ("quantile", &quantile.to_string())];
                out.labelled(name, &labels, part(load).quantile_us(quantile) as f64 / 1e6);
            }
        }
    };
    let help = "Latency from the scheduled send time to the acknowledgement or error, in the last interval";
    quantiles("wavetank_watch_produce_latency_seconds", help, |it| &it.latency);
    let help = "Latency from the scheduled send time to the consumer, in the last interval";
    quantiles("wavetank_watch_end_to_end_latency_seconds", help, |it| &it.e2e);

    let name = "wavetank_watch_lag_records";
    out.head(name, "gauge", "Acknowledged records that a consumer has not read yet");
    for reader in &status.readers {
        out.labelled(name, &[("reader", &reader.name), ("topic", &reader.topic)], reader.records);
    }
    out.gauge("wavetank_watch_brokers", "Brokers in the metadata", status.cluster.brokers.len());
    let help = "Monitored partitions without a leader, or with a replica outside the ISR";
    out.gauge("wavetank_watch_under_replicated_partitions", help, status.cluster.under_replicated);
    out.gauge("wavetank_watch_unavailable_partitions", "Partitions in an outage", status.unavailable);
    out.counter("wavetank_watch_outages_total", "Outages that have ended", status.outages);
    out.counter(
        "wavetank_watch_outage_seconds_total",
        "Total duration of the outages that have ended",
        status.outage_ns as f64 / 1e9,
    );
    out.counter("wavetank_watch_check_rounds_total", "Number of times the checks have run", status.rounds);
    let name = "wavetank_watch_promise_broken";
    out.head(name, "gauge", "1 once a check has found its invariant violated");
    for slug in status.last_round.keys() {
        out.labelled(name, &[("check", slug)], u8::from(status.broken.contains_key(slug)));
    }
    out
}
