//! What a watch has seen so far, and the lines in which it says so. Times count from the beginning of the loads.

use std::collections::BTreeSet;
use std::ops::Range;

use collections::{SortedMap, SortedSet, StableSort};
use history::counts::{Histogram, OUTAGE_NS};
use history::hosts::host_of;
use history_checks::{Finding, Judgement};
use load::generator::{Interval, LoadMetrics, Outage, ReaderLag};
use protocol::NodeId;
use protocol::run_time::{MILLISECOND, SECOND};
use report::{count, duration};
use wording::counted;

/// So many partitions of an outage are named.
const NAMED: usize = 4;

#[derive(Default)]
pub(super) struct ClusterState {
    /// Those that are not fenced.
    pub brokers: BTreeSet<NodeId>,
    /// The partitions of the run that lack a leader, or a replica in their ISR.
    pub under_replicated: usize,
}

/// The records of a topic since the beginning.
#[derive(Default)]
pub(super) struct Totals {
    pub acked: u64,
    pub errors: u64,
    pub read: u64,
}

#[derive(Default)]
pub(super) struct Status {
    /// The date of the beginning, in ms since 1970.
    origin_ms: i64,
    pub cluster: ClusterState,
    /// By topic.
    pub totals: SortedMap<String, Totals>,
    /// The metrics of the last interval, and its end.
    pub loads: Vec<LoadMetrics>,
    pub readers: Vec<ReaderLag>,
    pub unavailable: usize,
    interval_end: u64,
    /// The times in which any partition had an outage: their number, their sum, and the end of the last one.
    pub outages: u64,
    pub outage_ns: u64,
    outage_end: u64,
    /// How often the checks have evaluated something.
    pub rounds: u64,
    /// By slug: whether the last round found the check broken.
    pub last_round: SortedMap<&'static str, bool>,
    /// By slug: the checks that two rounds in a row have found broken. One round can meet a batch that is being sent
    /// again, or a leader that does not know its high watermark yet.
    pub broken: SortedMap<&'static str, Finding>,
}

impl Status {
    pub fn new(origin_ms: i64, cluster: ClusterState) -> Self {
        Self { origin_ms, cluster, ..Self::default() }
    }

    pub fn time_of_day(&self, at_ns: u64) -> String {
        let second = (self.origin_ms + (at_ns / MILLISECOND) as i64).div_euclid(1_000).rem_euclid(86_400);
        format!("{:02}:{:02}:{:02}", second / 3_600, second / 60 % 60, second % 60)
    }

    pub fn line(&self, at_ns: u64, kind: &str, text: &str) -> String {
        format!("{}  {kind:<8}  {text}", self.time_of_day(at_ns))
    }

    pub fn set_cluster(&mut self, now_ns: u64, cluster: ClusterState) -> Vec<String> {
        let mut lines = Vec::new();
        for node in self.cluster.brokers.difference(&cluster.brokers) {
            lines.push(self.line(now_ns, "broker", &format!("{} has left", host_of(*node))));
        }
        for node in cluster.brokers.difference(&self.cluster.brokers) {
            lines.push(self.line(now_ns, "broker", &format!("{} has joined", host_of(*node))));
        }
        if self.cluster.under_replicated > 0 && cluster.under_replicated == 0 {
            lines.push(self.line(now_ns, "replicas", "all replicas are in sync"));
        }
        self.cluster = cluster;
        lines
    }

    pub fn add_interval(&mut self, interval: Interval) -> Vec<String> {
        let Interval { end_ns, loads, readers, outages, open_outages, .. } = interval;
        let mut lines = Vec::new();
        for Together { time, partitions } in together(outages) {
            // Its first partitions may have recovered in the interval before.
            self.outages += u64::from(self.outages == 0 || time.start > self.outage_end);
            self.outage_ns += time.end.saturating_sub(time.start.max(self.outage_end));
            self.outage_end = self.outage_end.max(time.end);
            let text = format!(
                "{} from {}: {}",
                duration(time.end - time.start),
                self.time_of_day(time.start),
                named(&partitions)
            );
            let cause =
                if time.start < OUTAGE_NS { "; these were the first records sent to these partitions" } else { "" };
            lines.push(self.line(end_ns, "outage", &(text + cause)));
        }
        self.unavailable = open_outages.len();
        for Together { time, partitions } in together(open_outages) {
            let text = format!("ongoing since {}: {}", self.time_of_day(time.start), named(&partitions));
            lines.push(self.line(end_ns, "outage", &text));
        }
        for load in &loads {
            let totals = self.totals.entry(load.topic.clone()).or_default();
            totals.acked += load.acked;
            totals.errors += load.errors;
            totals.read += load.read;
        }
        self.loads = loads;
        self.readers = readers;
        lines.push(self.line(end_ns, "figures", &self.metrics(end_ns.saturating_sub(self.interval_end))));
        self.interval_end = end_ns;
        lines
    }

    /// Those of the last interval, for all topics together.
    fn metrics(&self, length_ns: u64) -> String {
        let acked: u64 = self.loads.iter().map(|load| load.acked).sum();
        let rate = (acked as f64 * SECOND as f64 / length_ns.max(1) as f64).round();
        let mut parts = vec![format!("{}/s acknowledged", count(rate as u64))];
        let latency = Histogram::sum(self.loads.iter().map(|load| &load.latency));
        let e2e = Histogram::sum(self.loads.iter().map(|load| &load.e2e));
        for (name, histogram, quantile) in [("p50", &latency, 0.5), ("p99", &latency, 0.99), ("e2e p99", &e2e, 0.99)] {
            if histogram.samples() > 0 {
                parts.push(format!("{name} {}", duration(histogram.quantile_us(quantile) * 1_000)));
            }
        }
        if let Some(lag) = self.readers.iter().map(|reader| reader.records).max() {
            parts.push(format!("lag {}", count(lag)));
        }
        parts.push(format!("errors {}", count(self.loads.iter().map(|load| load.errors).sum())));
        if self.cluster.under_replicated > 0 {
            parts.push(format!("{} under-replicated", counted(self.cluster.under_replicated, "partition")));
        }
        if !self.broken.is_empty() {
            parts.push(format!("BROKEN {}", Vec::from_iter(self.broken.keys().copied()).join(", ")));
        }
        parts.join("  ")
    }

    /// Takes the results of one round of the checks.
    pub fn add_findings(&mut self, now_ns: u64, findings: Vec<Finding>) -> Vec<String> {
        self.rounds += u64::from(findings.iter().any(|it| !matches!(it.judgement, Judgement::NothingToJudge { .. })));
        let mut lines = Vec::new();
        for finding in findings {
            let is_broken = matches!(finding.judgement, Judgement::Violated(_));
            let was_broken = self.last_round.insert(finding.slug, is_broken) == Some(true);
            if let Judgement::Violated(violation) = &finding.judgement
                && was_broken
                && !self.broken.contains_key(finding.slug)
            {
                let evidence: String =
                    violation.evidence.iter().map(|(label, text)| format!("; {label} {text}")).collect();
                let text =
                    format!("{}: {} ({} so far){evidence}", finding.slug, violation.claim, count(violation.count));
                lines.push(self.line(now_ns, "BROKEN", &text));
                self.broken.insert(finding.slug, finding);
            }
        }
        lines
    }
}

/// Outages of partitions that overlap.
struct Together {
    time: Range<u64>,
    partitions: SortedSet<String>,
}

fn together(mut outages: Vec<Outage>) -> Vec<Together> {
    outages.stable_sort_by_key(|outage| outage.time.start);
    let mut all: Vec<Together> = Vec::new();
    for Outage { partition, time, .. } in outages {
        match all.last_mut() {
            Some(last) if time.start <= last.time.end => {
                last.time.end = last.time.end.max(time.end);
                last.partitions.insert(partition.to_string());
            }
            _ => all.push(Together { time, partitions: [partition.to_string()].into() }),
        }
    }
    all
}

fn named(partitions: &SortedSet<String>) -> String {
    let first = Vec::from_iter(partitions.iter().take(NAMED).map(String::as_str)).join(", ");
    match partitions.len().saturating_sub(NAMED) {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use history_checks::Violation;
    use protocol::TopicPartition;

    use super::*;

    #[test]
    fn a_guarantee_is_violated_once_two_rounds_in_a_row_find_it() {
        let round = |status: &mut Status, is_broken: bool| {
            let violated = Judgement::Violated(Box::new(Violation::new("it is gone")));
            let judgement = if is_broken { violated } else { Judgement::Held { judged: 1 } };
            status
                .add_findings(0, vec![Finding { id: "C-ACK", slug: "acked-durable", unit: "records", judgement }])
                .len()
        };
        let mut status = Status::default();
        assert_eq!([true, false, true, true, true, false].map(|it| round(&mut status, it)), [0, 0, 0, 1, 0, 0]);
        assert!(status.broken.contains_key("acked-durable"), "it stays when its evidence is gone");
    }

    #[test]
    fn outages_that_overlap_are_one() {
        let outage = |partition, time| Outage::new(TopicPartition::new("t", partition), time);
        let all = together(vec![outage(2, 31..40), outage(0, 10..20), outage(1, 20..30)]);
        let shown: Vec<_> = all.iter().map(|it| (it.time.clone(), named(&it.partitions))).collect();
        assert_eq!(shown, [(10..30, "t/0, t/1".to_owned()), (31..40, "t/2".to_owned())]);
    }
}
