//! Answers questions about a finished run: its settings, and what was wrong with a host or a link at some time.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::time::Duration;

use client::ClientConfig;
use history::exchanges::LoadExchanges;
use history::{History, Seconds};
use load::config::{config, config_of};
use protocol::TopicPartition;
use protocol::run_time::MILLISECOND;
use report::RunResult;
use report::controllers::ActiveControllers;
use report::measure::{FaultSpan, Gaps, Window};
use report::outage::{OutageFacts, Pipelines, RunPast};
use scenario::{Action, Effective, FaultKind, Load, Scenario, TopicAction, TopicOrder, node};

use crate::mechanisms::backlog::Backlogs;
use crate::played::RecordedRun;

/// A wait is slow if it exceeds `SLOW_WAIT_FACTOR` times the usual median by more than `SLOW_WAIT_MARGIN_NS`.
const SLOW_WAIT_FACTOR: u64 = 3;
const SLOW_WAIT_MARGIN_NS: u64 = 20 * MILLISECOND;

/// A finished run, with lookups for the search for mechanisms.
pub(super) struct Run<'a> {
    pub recorded: &'a RecordedRun,
    pub plan: &'a Scenario,
    pub result: &'a RunResult,
    pub history: &'a History,
    /// The state of the hosts, partitions and controllers at each time of the run.
    pub states: RunPast<'a>,
    /// The end of the last phase.
    pub end_ns: u64,
    /// The topic properties that are in effect at the start of the run.
    effective: Effective<'a>,
    /// The properties of each node.
    properties: Vec<BTreeMap<String, String>>,
    client_defaults: ClientConfig,
    /// Built on first use, because it takes a pass over the whole history.
    backlogs: OnceCell<Backlogs>,
}

/// Builds a [`Run`] and passes it to `analyze`. Returns an empty result unless the run simulated Wavetank's broker,
/// because the settings and mechanisms of other brokers are not known.
pub(super) fn with_run<T: Default>(recorded: &RecordedRun, analyze: impl FnOnce(&Run<'_>) -> T) -> T {
    let RecordedRun { plan, result, evidence, .. } = recorded;
    let Some(last_phase) = result.measurements.windows.last() else { return T::default() };
    if result.identity.is_black_box() || !plan.needs_cluster() {
        return T::default();
    }

    let facts = OutageFacts {
        setup: &scenario::setup::setup(plan),
        gaps: &Gaps::new(),
        milestones: &evidence.milestones,
        active_controllers: &ActiveControllers::default(),
        faults: &recorded.faults,
        pipelines: &Pipelines::default(),
        throttled: &[],
        end_ns: last_phase.end_ns,
    };
    let run = Run {
        recorded,
        plan,
        result,
        history: &evidence.history,
        states: RunPast::of(&facts),
        end_ns: last_phase.end_ns,
        effective: Effective::of(plan),
        properties: plan.cluster.hosts().iter().map(|host| node::properties(plan, host)).collect(),
        client_defaults: config(plan, "", Vec::new()),
        backlogs: OnceCell::new(),
    };
    analyze(&run)
}

/// The length above which a wait is slow, for a workload that usually has this median.
pub(super) const fn slow_wait_ns(median_ns: u64) -> u64 {
    SLOW_WAIT_FACTOR * median_ns + SLOW_WAIT_MARGIN_NS
}

/// Formats a client property as `key=milliseconds`.
pub(super) fn millis_setting(key: &str, value: Duration) -> String {
    format!("{key}={}", value.as_millis())
}

/// Formats a time of the run in seconds, with one decimal.
pub(super) fn format_instant(at_ns: u64) -> String {
    format!("{:.1}", Seconds(at_ns))
}

impl<'a> Run<'a> {
    /// The scenario's workload that has this index in the clients' history. Returns `None` for the internal workload
    /// that writes a topic's initial data.
    pub fn load(&self, index: u16) -> Option<&'a Load> {
        self.plan.loads.iter().find(|load| load.name.value == self.name_of(index))
    }

    /// The name of the workload that has this index in the clients' history.
    pub fn name_of(&self, index: u16) -> &'a str {
        &self.history.loads[usize::from(index)].name
    }

    /// The start of the first measured phase.
    pub fn measured_from_ns(&self) -> u64 {
        self.result.measurements.windows.iter().find(|window| window.measured).map_or(0, |window| window.start_ns)
    }

    pub fn backlogs(&self) -> &Backlogs {
        self.backlogs.get_or_init(|| Backlogs::of(self.history, &self.states))
    }

    /// The workloads of a group, or the consuming workload with this name.
    pub fn loads_of(&self, consumer: &str) -> impl Iterator<Item = &'a Load> {
        self.plan.loads.iter().filter(move |load| load.consumed().is_some() && load.reader() == consumer)
    }

    /// Whether the workloads had a fixed rate at `at_ns`. With `rate = "max"`, queues are full on purpose.
    pub fn has_fixed_rate(&self, at_ns: u64) -> bool {
        self.phase_at(at_ns).is_some_and(|phase| !self.plan.is_closed_loop(&phase.name))
    }

    /// What a fault had done to the host of a client, for example "down (kill)".
    pub fn client_failure(&self, host: &str, at_ns: u64) -> Option<String> {
        self.active_faults(at_ns).find(|span| span.hosts.iter().any(|it| it == host))?;
        self.states.ill(host, at_ns)
    }

    /// Whether the partition was added to its topic during the run.
    pub fn was_partition_added(&self, partition: &TopicPartition) -> bool {
        self.plan.topic(&partition.topic).is_some_and(|topic| partition.partition >= topic.partitions.cast_signed())
    }

    pub fn client_config(&self, load: &Load) -> ClientConfig {
        config_of(load, self.client_defaults.clone())
    }

    /// The errors and the throttling that the requests of a workload met.
    pub fn exchanges(&self, load: &Load) -> Option<&'a LoadExchanges> {
        self.result.measurements.counters.exchanges.as_ref()?.get(&load.name.value)
    }

    pub fn phase_at(&self, at_ns: u64) -> Option<&'a Window> {
        self.result.measurements.windows.iter().find(|window| (window.start_ns..window.end_ns).contains(&at_ns))
    }

    /// The value of a numeric property, if all nodes agree on it.
    pub fn numeric_node_property(&self, key: &str) -> Option<u64> {
        let mut values = self.properties.iter().map(|properties| node::number(properties, key));
        let first = values.next()?;
        if first > 0 && values.all(|value| value == first) { Some(first.unsigned_abs()) } else { None }
    }

    /// Formats a broker property as `key=value`, or as `key` alone if the nodes do not agree on a positive value.
    pub fn node_setting(&self, key: &str) -> String {
        self.numeric_node_property(key).map_or_else(|| key.to_owned(), |value| format!("{key}={value}"))
    }

    /// The value of a topic property at some time, if all brokers agree on it.
    pub fn topic_value(&self, name: &str, key: &str, at_ns: u64) -> Option<String> {
        let topic = self.plan.topic(name);
        let mut topic_override = topic.and_then(|topic| topic.config.get(key)).cloned();
        let mut inherited = None;
        for span in self.active_faults(at_ns) {
            match self.action_of(span) {
                Some(Action::Topic(TopicAction { topic, order: TopicOrder::AlterConfig(config) }))
                    if topic.value == name =>
                {
                    topic_override = config.get(key).cloned().or(topic_override);
                }
                Some(Action::BrokerConfig(change)) => inherited = change.inherited(key).cloned().or(inherited),
                _ => {}
            }
        }

        topic_override.or(inherited).or_else(|| {
            let values = self.effective.at_first(topic, key);
            if values.len() == 1 { values.first().cloned() } else { None }
        })
    }

    /// Formats a topic property as `key=value`, or as `key` alone if its value at `at_ns` is not known.
    pub fn topic_setting(&self, topic: &str, key: &str, at_ns: u64) -> String {
        self.topic_value(topic, key, at_ns).map_or_else(|| key.to_owned(), |value| self.format_setting(key, &value))
    }

    /// Formats a setting as `key=value`. A scaled-down run uses smaller sizes than the cluster that it models, so for a
    /// size it returns only the key.
    pub fn format_setting(&self, key: &str, value: &str) -> String {
        let is_size = key.ends_with(".bytes") || key.ends_with(".memory") || key.ends_with(".size");
        if is_size && !self.result.identity.scale.is_full() { key.to_owned() } else { format!("{key}={value}") }
    }

    /// The action in the scenario that injected this fault.
    pub fn action_of(&self, span: &FaultSpan) -> Option<&'a Action> {
        self.plan.faults.iter().find(|line| line.label == span.label).map(|line| &line.action)
    }

    /// The faults that had an effect.
    pub fn faults(&self) -> impl Iterator<Item = &'a FaultSpan> + use<'a> {
        self.recorded.faults.iter().map(|fault| &fault.span).filter(|span| span.hits > 0)
    }

    pub fn active_faults(&self, at_ns: u64) -> impl Iterator<Item = &'a FaultSpan> + use<'a> {
        self.faults().filter(move |span| (span.start_ns..span.end_ns).contains(&at_ns))
    }

    /// Whether a host neither responded nor closed its connections.
    pub fn is_unresponsive(&self, host: &str, at_ns: u64) -> bool {
        let kinds = [FaultKind::PowerOff, FaultKind::Pause, FaultKind::Hang, FaultKind::Isolate];
        kinds.into_iter().any(|kind| self.has_fault(host, kind, at_ns))
    }

    pub fn has_fault(&self, host: &str, kind: FaultKind, at_ns: u64) -> bool {
        self.active_faults(at_ns).any(|span| span.is(kind) && span.hosts.iter().any(|it| it == host))
    }

    /// Describes the fault on a host's disk at `at_ns`, for example "the disk of b1 was slow (slow_disk)".
    pub fn disk_problem(&self, host: &str, at_ns: u64) -> Option<String> {
        self.active_faults(at_ns).filter(|span| span.hosts.iter().any(|it| it == host)).find_map(|span| {
            let state = match FaultKind::named(&span.kind)? {
                FaultKind::SlowDisk => "slow",
                FaultKind::StallDisk => "stalled",
                FaultKind::DiskFull => "full",
                FaultKind::ReadError | FaultKind::WriteError | FaultKind::FsyncError => "failing",
                _ => return None,
            };
            Some(format!("the disk of {host} was {state} ({})", span.label))
        })
    }

    /// Describes the fault between two hosts at `at_ns`, for example "the link between b1 and b2 was cut (split)".
    pub fn link_problem(&self, one: &str, other: &str, at_ns: u64) -> Option<String> {
        let has = |hosts: &[String], host: &str| hosts.iter().any(|it| it == host);
        self.recorded.faults.iter().find_map(|fault| {
            let span = &fault.span;
            let affects_link = match &fault.sides {
                Some((from, to)) => has(from, one) && has(to, other) || has(from, other) && has(to, one),
                None => has(&span.hosts, one) || has(&span.hosts, other),
            };
            if !affects_link || span.hits == 0 || !(span.start_ns..span.end_ns).contains(&at_ns) {
                return None;
            }

            let state = match FaultKind::named(&span.kind)? {
                FaultKind::Cut | FaultKind::Isolate | FaultKind::Swizzle => "was cut",
                FaultKind::Flap => "was flapping",
                FaultKind::SlowLink | FaultKind::DelayMessages | FaultKind::LateMessage => "was slow",
                FaultKind::Loss => "needed TCP retransmissions",
                FaultKind::LostMessage => "lost messages",
                FaultKind::ResetConnections | FaultKind::RefuseConnections => "dropped connections",
                FaultKind::ExpireCertificate => "failed TLS handshakes",
                _ => return None,
            };
            Some(format!("the link between {one} and {other} {state} ({})", span.label))
        })
    }
}
