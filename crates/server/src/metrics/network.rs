//! The metrics of connections and requests.

use std::time::Duration;

use broker::vitals::Vitals;
use collections::SortedMap;
use protocol::Monotonic;
use transport::server::{Counters, Latencies, RequestCounters, latency_bound};

use super::lines::Lines;

/// Quantiles cover at least this time, and with regular scrapes at most about twice as much.
const WINDOW: Duration = Duration::from_secs(60);

/// Kafka's percentiles in thousandths, with the labels that the JMX exporter gives them.
const QUANTILES: [(&str, u64); 6] =
    [("0.50", 500), ("0.75", 750), ("0.95", 950), ("0.98", 980), ("0.99", 990), ("0.999", 999)];

/// What earlier scrapes have seen, by listener and kind of request.
#[derive(Default)]
pub struct Windows(SortedMap<(String, String), Window>);

#[derive(Default)]
struct Window {
    /// The latencies before the window.
    before: Latencies,
    /// Those before the next window, and when they were seen.
    next: Latencies,
    next_at: Monotonic,
}

impl Window {
    /// The recent ones of `all` latencies. The window does not move while there are no requests, so it is never empty.
    fn recent(&mut self, now: Monotonic, all: &Latencies) -> Latencies {
        if now.since(self.next_at) >= WINDOW && all.count() > self.next.count() {
            self.before = std::mem::replace(&mut self.next, all.clone());
            self.next_at = now;
        }
        all.since(&self.before)
    }
}

pub fn connections(out: &mut Lines, vitals: &Vitals) {
    struct Metric {
        name: &'static str,
        kind: &'static str,
        help: &'static str,
        part: fn(&Counters) -> u64,
    }
    let closed: fn(&Counters) -> u64 = |it| it.connections_accepted().saturating_sub(it.connections());
    let metrics = [
        Metric {
            name: "kafka_server_socket_server_metrics_connection_count",
            kind: "gauge",
            help: "Open connections",
            part: Counters::connections,
        },
        Metric {
            name: "kafka_server_socket_server_metrics_connection_creation_total",
            kind: "counter",
            help: "Connections accepted",
            part: Counters::connections_accepted,
        },
        Metric {
            name: "kafka_server_socket_server_metrics_connection_close_total",
            kind: "counter",
            help: "Connections that have ended",
            part: closed,
        },
        Metric {
            name: "wavetank_network_connections_refused_total",
            kind: "counter",
            help: "Connections closed because of invalid input",
            part: Counters::connections_refused,
        },
    ];
    for Metric { name, kind, help, part } in metrics {
        out.head(name, kind, help);
        for (listener, it) in &vitals.listeners {
            out.labelled(name, &[("listener", listener)], part(it));
        }
    }
}

pub fn requests(out: &mut Lines, vitals: &Vitals, windows: &mut Windows) {
    let mut kinds = Vec::new();
    for (listener, counters) in &vitals.listeners {
        kinds.extend(counters.kinds().into_iter().map(|(request, it)| (listener, request, it, it.latencies())));
    }
    struct Total {
        name: &'static str,
        help: &'static str,
        part: fn(&RequestCounters) -> u64,
    }
    let totals = [
        Total { name: "requests", help: "Requests taken", part: RequestCounters::requests },
        Total { name: "requestbytes", help: "Bytes of requests", part: |it| it.bytes().0 },
        Total { name: "responsebytes", help: "Bytes of responses", part: |it| it.bytes().1 },
    ];
    for Total { name, help, part } in totals {
        let name = format!("kafka_network_requestmetrics_{name}_total");
        out.head(&name, "counter", help);
        for (listener, request, counters, _) in &kinds {
            out.labelled(&name, &[("listener", listener), ("request", request)], part(counters));
        }
    }

    let name = "kafka_network_requestmetrics_totaltimems";
    out.head(name, "summary", "Total request time in milliseconds, including time in purgatory");
    for (listener, request, _, all) in &kinds {
        let labels = [("listener", listener.as_str()), ("request", request)];
        let recent = windows.0.entry(((*listener).clone(), request.clone())).or_default().recent(vitals.now, all);
        for (quantile, per_mille) in QUANTILES {
            out.labelled(name, &[labels[0], labels[1], ("quantile", quantile)], ms(recent.quantile(per_mille)));
        }
        out.labelled(&format!("{name}_sum"), &labels, ms(all.sum()));
        out.labelled(&format!("{name}_count"), &labels, all.count());
    }

    // One family cannot have both quantiles and buckets, so the buckets are a family of their own.
    let name = format!("{name}_bucket");
    out.head(&name, "untyped", "Histogram of the total request time since startup");
    for (listener, request, _, all) in &kinds {
        let mut below = 0;
        for (bucket, count) in all.buckets().into_iter().enumerate() {
            below += count;
            let bound = latency_bound(bucket).map_or("+Inf".to_owned(), |bound| ms(bound).to_string());
            out.labelled(&name, &[("listener", listener), ("request", request), ("le", &bound)], below);
        }
    }
}

fn ms(time: Duration) -> f64 {
    time.as_secs_f64() * 1000.0
}
