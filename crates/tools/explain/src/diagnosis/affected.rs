//! Determines the logs and nodes that a failure affects, and describes the faults that were injected into those nodes.

use collections::SortedSet;
use history::hosts::{node_id, original_of};
use protocol::TopicPartition;
use report::measure::FaultSpan;
use report::story_time;
use runtime::Observation;
use transcript::Moment;

use super::run_index::RunIndex;
use super::subject::Subject;
use crate::focus::Focus;

/// A list of faults names at most this many, and only counts the others.
const MAX_NAMED_FAULTS: usize = 3;

/// The parts of the cluster that a failure affects.
pub struct Affected {
    /// The partitions, the group and the transactional id of the failure.
    pub focuses: Vec<Focus>,
    /// The nodes that the failure names, and the leaders of the affected logs. If there are none, all `replicas`.
    pub nodes: SortedSet<String>,
    /// The nodes that ever had a replica of an affected log.
    pub replicas: SortedSet<String>,
}

impl Affected {
    /// `coordinator_focuses` has the focuses of the subject's group and transactional id. `extra_hosts` are affected in
    /// addition to the subject's hosts. `at` is the moment of the first violation.
    pub fn of(
        run: &RunIndex<'_>,
        subject: &Subject,
        coordinator_focuses: Vec<Focus>,
        extra_hosts: &[&str],
        at: Moment,
    ) -> Self {
        let mut focuses = coordinator_focuses;
        let partitions =
            subject.partition.iter().chain(subject.records_mentioned.iter().map(|(partition, _)| partition));
        focuses.extend(partitions.cloned().map(Focus::partition));

        let mut nodes = SortedSet::new();
        for host in subject.hosts.iter().map(String::as_str).chain(extra_hosts.iter().copied()) {
            if !node_id(original_of(host).unwrap_or(host)).is_none() {
                nodes.insert(host.to_owned());
            }
        }

        let mut replicas = SortedSet::new();
        for log in focuses.iter().flat_map(|focus| &focus.logs) {
            let mut hosts = SortedSet::new();
            for event in run.events_of(log) {
                if matches!(event.what, Observation::ReplicaRole { .. } | Observation::QuorumState { .. }) {
                    hosts.insert(&*event.host);
                }
            }
            for host in hosts {
                if run.is_leader_at(host, log, at) {
                    nodes.insert(host.to_owned());
                }
                replicas.insert(host.to_owned());
            }
        }

        if nodes.is_empty() {
            nodes.clone_from(&replicas);
        }
        Self { focuses, nodes, replicas }
    }

    pub fn has_log(&self, log: &TopicPartition) -> bool {
        self.focuses.iter().any(|focus| focus.logs.contains(log))
    }

    /// Describes the faults that were active at `at_ns`, and the earlier faults on each affected node.
    pub(crate) fn describe_faults(&self, run: &RunIndex<'_>, at_ns: u64) -> String {
        let spans = run.result.measurements.measured.faults.iter().map(|row| &row.span);
        let (active, ended): (Vec<&FaultSpan>, Vec<&FaultSpan>) = spans
            .filter(|span| span.start_ns <= at_ns && span.hits > 0)
            .partition(|span| span.end_ns > at_ns && is_lasting_fault(run, span));
        if active.is_empty() && ended.is_empty() {
            return format!("none had an effect by {}", story_time(at_ns));
        }

        let mut parts = vec![format!("active at {}: {}", story_time(at_ns), name_latest_faults(&active))];
        for node in &self.nodes {
            let own = Vec::from_iter(ended.iter().copied().filter(|span| span.hosts.contains(node)));
            if !own.is_empty() {
                parts.push(format!("earlier on {node}: {}", count_kinds(&own)));
            }
        }
        let mut others = ended;
        others.retain(|span| !span.hosts.iter().any(|host| self.nodes.contains(host)));
        if !others.is_empty() {
            let is_short = others.len() <= MAX_NAMED_FAULTS;
            let list = if is_short { name_latest_faults(&others) } else { format!("{} faults", others.len()) };
            parts.push(format!("earlier elsewhere: {list}"));
        }
        parts.join("; ")
    }
}

/// Whether a fault is a condition, such as a stopped process, rather than a single operation.
fn is_lasting_fault(run: &RunIndex<'_>, span: &FaultSpan) -> bool {
    run.actions_of(span).iter().all(|action| action.has_length() || !action.downs().is_empty())
}

/// Names the latest faults, for example `kill b2, isolate c1`, or `none`.
fn name_latest_faults(spans: &[&FaultSpan]) -> String {
    let mut names = Vec::new();
    for span in spans.iter().rev().take(MAX_NAMED_FAULTS) {
        names.push(span.action.clone());
    }
    if spans.len() > MAX_NAMED_FAULTS {
        names.push(format!("{} more", spans.len() - MAX_NAMED_FAULTS));
    }
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}

/// Counts the faults of each kind, for example `kill 2x, bit_rot`.
fn count_kinds(spans: &[&FaultSpan]) -> String {
    let mut seen = SortedSet::new();
    let mut phrases = Vec::new();
    for FaultSpan { kind, .. } in spans {
        if seen.insert(kind) {
            let times = spans.iter().filter(|span| span.kind == *kind).count();
            phrases.push(if times > 1 { format!("{kind} {times}x") } else { kind.clone() });
        }
    }
    phrases.join(", ")
}
