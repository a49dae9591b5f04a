//! Explains exhausted broker resources: disk space, producer ids, connections and busy hardware.

use std::cmp::Reverse;
use std::ops::Range;

use collections::SortedSet;
use protocol::ApiKey;
use report::measure::FaultSpan;
use report::{count, duration, story_time};
use scenario::Metric;
use scenario::{FaultKind, client_host};

use crate::mechanisms::mechanism::{Kind, Mechanism};
use crate::mechanisms::run::Run;

/// A workload has connection churn if it opens more than this many connections per client and broker.
const CHURN_CONNECTIONS: u64 = 10;

/// Finds a full disk that made writes fail, and points to the retention settings of the topic that got the most data.
pub(super) fn find_full_disk(run: &Run<'_>, is_wanted: &dyn Fn(&FaultSpan) -> bool) -> Option<Mechanism> {
    let spans = Vec::from_iter(run.faults().filter(|span| span.is(FaultKind::DiskFull) && is_wanted(span)));
    let span = spans.first()?;
    let hosts = SortedSet::from_iter(spans.iter().flat_map(|span| &span.hosts).map(String::as_str));
    let has_exited =
        run.result.findings.stops.iter().any(|stop| stop.at_ns >= span.start_ns && span.hosts.contains(&stop.host));
    let effect = if has_exited { "a broker exits when it cannot write" } else { "writes failed" };
    let largest = &run.result.measurements.measured.phases.iter().max_by_key(|row| row.bytes_within)?.topic;

    let detail =
        format!("no space was left on {}, and {effect}; {largest} got the most data", Vec::from_iter(hosts).join(", "));
    let [bytes, time] = ["retention.bytes", "retention.ms"].map(|key| run.topic_setting(largest, key, span.start_ns));
    Some(Mechanism::new(Kind::FullDisk, detail).with_setting(bytes).with_setting(time))
}

/// Names the broker whose utilization was highest within a time, and says if replicas were catching up then.
pub(super) fn find_peak(run: &Run<'_>, metric: Metric, broker: Option<&str>, time: &Range<u64>) -> Option<Mechanism> {
    let operations = &run.result.measurements.operations;
    let mut samples = Vec::new();
    for name in operations.brokers.names().into_iter().filter(|name| broker.is_none_or(|broker| broker == *name)) {
        samples.extend(operations.brokers.series(Some(name), metric).into_iter().map(|sample| (name, sample)));
    }
    samples.retain(|(_, (at_ns, _))| time.start < *at_ns && *at_ns <= time.end);
    let (name, (at_ns, percent)) =
        samples.into_iter().min_by_key(|(_, (at_ns, percent))| (Reverse(*percent), *at_ns))?;

    let mut periods = operations.out_of_sync.iter().flatten();
    let is_catching_up = periods.any(|it| (it.end_ns.saturating_sub(it.catch_up_ns)..it.end_ns).contains(&at_ns));
    let circumstance = if is_catching_up { ", while replicas were catching up" } else { "" };
    let detail = format!("the {} of {name} reached {percent} % at {}{circumstance}", metric.name(), story_time(at_ns));
    Some(Mechanism::new(Kind::BusyBroker, detail))
}

/// Finds a workload of short-lived clients, each of which opens new connections and may leave a producer id behind.
pub(super) fn find_churn(run: &Run<'_>) -> Option<Mechanism> {
    let load = run.plan.loads.iter().filter(|it| it.options.lifetime > 0).min_by_key(|it| it.options.lifetime)?;
    let name = &load.name.value;
    let lifetime = format!("lifetime={}", duration(load.options.lifetime));

    if let Some(growth) = run.result.measurements.operations.growth.iter().find(|it| it.is_of(Metric::ProducerIds)) {
        let detail = format!(
            "each new producer of {name} gets a new id, so producer ids pile up in the memory of {}",
            growth.broker
        );
        return Some(
            Mechanism::new(Kind::ClientChurn, detail)
                .with_setting(lifetime)
                .with_setting(run.node_setting("producer.id.expiration.ms")),
        );
    }

    // Every connection begins with an ApiVersions request. A long run keeps only its last messages.
    let hosts = SortedSet::from_iter((0..load.clients).map(|client| client_host(name, client)));
    let messages = run.recorded.messages(0..run.end_ns);
    let connections =
        messages.filter(|it| it.frame.api == ApiKey::ApiVersions && hosts.contains(it.from)).count() as u64;
    let detail =
        format!("each new client of {name} connects again: they opened at least {} connections", count(connections));
    let is_churning = connections > CHURN_CONNECTIONS * u64::from(load.clients) * u64::from(run.plan.cluster.brokers);
    is_churning.then(|| Mechanism::new(Kind::ClientChurn, detail).with_setting(lifetime))
}
