//! Decides which guards have changed the outcome of a run.
//!
//! Most guards know that themselves. Others are only armed: a durable log start offset, for example, matters only if
//! the broker then crashes and leads again. No process sees both events, so they are matched here.

use std::fmt::Display;
use std::time::Duration;

use cluster_checks::event::Stamped;
use collections::{SortedMap, SortedSet};
use instrument::guards::Report;
use probe::guards::Condition;
use probe::{GUARDS, Guard};
use protocol::run_time::Time;
use protocol::{NodeId, Offset, TopicPartition};
use report::KafkaRisk;
use runtime::observation::{ProcessEnd, QuorumRole, ReplicaRole};
use runtime::{Fact, Observation};
use scenario::{InternalTopic, Scenario, timers};

use crate::watch::logs::LogEnds;
use crate::watch::overlaps::RequestOverlaps;

/// Linux writes a dirty page back after this time.
const WRITEBACK: Duration = Duration::from_secs(30);
const DEFAULT_CHECKPOINT_MS: u64 = 60_000;
const KAFKA_INTERNAL_REPLICAS: u32 = 3;

#[derive(Default)]
pub(crate) struct Guards {
    settings: Settings,
    risks: SortedMap<&'static str, KafkaRisk>,
    /// Only the partitions with an armed guard or a restarted replica.
    partitions: SortedMap<TopicPartition, GuardedPartition>,
    nodes: SortedSet<NodeId>,
    leaderless: SortedSet<TopicPartition>,
    high_watermarks: SortedMap<TopicPartition, Offset>,
    /// The names of the partitions that have had a leader without all committed records.
    with_losses: SortedSet<String>,
    /// Until when Kafka would refuse a new registration of each stopped broker.
    old_sessions: SortedMap<NodeId, Time>,
    /// The nodes that have had records in their metadata log.
    metadata_holders: SortedSet<NodeId>,
    has_lost_metadata_log: bool,
    overlaps: RequestOverlaps,
    pub have_loads_ended: bool,
}

#[derive(Default)]
struct Settings {
    is_compatibility_mode: bool,
    is_single_node: bool,
    has_default_concurrency: bool,
    has_static_voters: bool,
    has_flush_scheduler: bool,
    session_timeout: Duration,
    max_lag: Duration,
    checkpoint_interval: Duration,
    /// The internal topics that Kafka could not create with this configuration.
    impossible_topics: Vec<&'static str>,
}

#[derive(Default)]
struct GuardedPartition {
    armed: SortedMap<&'static str, Armed>,
    crashes: Vec<Crash>,
    /// The guard of the replica that opens its log next.
    recovering: Option<Armed>,
    leader: Option<NodeId>,
    /// The log end offset of each replica at its last clean shutdown.
    snapshots: SortedMap<NodeId, Offset>,
    /// Replicas that are copying the compacted log from its start. They have no outdated records.
    new_copies: SortedSet<NodeId>,
}

#[derive(Clone, Copy)]
struct Armed {
    guard: &'static str,
    condition: Condition,
    offset: Offset,
    at: Time,
}

/// A replica that would have lost in Kafka what a guard has protected.
struct Crash {
    armed: Armed,
    node: NodeId,
    has_restarted: bool,
}

impl Settings {
    fn of(scenario: &Scenario) -> Self {
        let cluster = &scenario.cluster;
        let given = |name: &str| {
            cluster.config.get(name).or_else(|| cluster.host_config.values().find_map(|config| config.get(name)))
        };
        let checkpoint_ms = given("log.flush.start.offset.checkpoint.interval.ms").and_then(|ms| ms.parse().ok());

        let mut impossible_topics = Vec::new();
        for topic in InternalTopic::ALL {
            if cluster.brokers < KAFKA_INTERNAL_REPLICAS && given(&topic.replicas_property()).is_none() {
                impossible_topics.push(topic.name);
            }
        }

        Self {
            is_compatibility_mode: cluster.conduct().is_kafka(),
            has_default_concurrency: given("wavetank.connection.requests.max").is_none(),
            is_single_node: cluster.hosts().len() == 1,
            has_static_voters: cluster.first_voters().is_none(),
            has_flush_scheduler: given("log.flush.scheduler.interval.ms").is_some(),
            session_timeout: Duration::from_nanos(timers::ms(scenario, "broker.session.timeout.ms")),
            max_lag: Duration::from_nanos(timers::ms(scenario, "replica.lag.time.max.ms")),
            checkpoint_interval: Duration::from_millis(checkpoint_ms.unwrap_or(DEFAULT_CHECKPOINT_MS)),
            impossible_topics,
        }
    }
}

impl Guards {
    pub fn new(scenario: &Scenario) -> Self {
        Self { settings: Settings::of(scenario), ..Self::default() }
    }

    /// The most serious first.
    pub fn finish(&mut self) -> Vec<KafkaRisk> {
        if let Some(at) = self.overlaps.prevalent_since() {
            self.record("concurrent-requests", &"", at);
        }
        GUARDS.iter().filter_map(|guard| self.risks.get(&guard.name).cloned()).collect()
    }

    pub fn take_report(&mut self, guard: &'static str, report: Report, at: Time, ends: &LogEnds) {
        if self.is_harmless(guard) {
            return;
        }

        match report {
            // The batches after a lost batch are lost too, so resending them would duplicate nothing.
            Report::Acted(partition) if guard == "resent-batch" && self.with_losses.contains(&partition) => {}
            Report::Acted(subject) => self.record(guard, &subject, at),
            Report::Armed { topic, partition, offset } => {
                let condition = declaration(guard).condition.expect("a guard that is armed has a condition");
                let partition = TopicPartition::new(topic.as_str(), partition);
                let mut armed = Armed { guard, condition, offset: Offset(offset), at };
                let is_committed = self.high_watermarks.get(&partition).is_some_and(|end| armed.offset < *end);
                if condition == Condition::IsCommitted {
                    if is_committed {
                        self.record(guard, &partition, at);
                    }
                    return;
                }

                let state = self.partitions.entry(partition.clone()).or_default();
                if condition == Condition::LeadsAfterRecovery {
                    state.recovering = is_committed.then_some(armed);
                    return;
                }
                if condition == Condition::InProducerSnapshot {
                    if state
                        .leader
                        .and_then(|leader| state.snapshots.get(&leader))
                        .is_some_and(|end| armed.offset < *end)
                    {
                        self.record(guard, &partition, at);
                    }
                    return;
                }

                if let Some(earlier) = state.armed.get(&guard) {
                    armed.offset = armed.offset.max(earlier.offset);
                }
                state.armed.insert(guard, armed);

                for node in self.nodes.clone() {
                    if let Some(end) = ends.end_of(node, &partition) {
                        self.check_log_end(&partition, node, end, at);
                    }
                }
            }
        }
    }

    /// Whether Kafka would do no worse, for a reason that the guard's process cannot see.
    fn is_harmless(&self, guard: &str) -> bool {
        match guard {
            "flush-ms" => self.settings.has_flush_scheduler,
            // A voter that starts late for the first time has forgotten nothing.
            "empty-voter" => !(self.settings.has_static_voters && self.has_lost_metadata_log),
            "leaving-commit" => self.have_loads_ended,
            _ => false,
        }
    }

    pub fn forget(&mut self, topic: &str) {
        self.partitions.retain(|partition, _| *partition.topic != *topic);
    }

    pub fn observe_fact(&mut self, fact: &Fact) {
        if let Fact::MessageWritten(message) = fact
            && self.settings.has_default_concurrency
            && !self.settings.is_compatibility_mode
        {
            self.overlaps.observe(message);
        }
    }

    pub fn observe(&mut self, event: &Stamped) {
        let at = Time(event.at_ns);
        let node = event.node;
        match &event.what {
            Observation::ProcessEnded { how, .. } if *how != ProcessEnd::Exited => self.note_crash(node, *how, at),
            Observation::LogOpened { partition, end, clean, .. } => {
                if *clean && *end > Offset::ZERO {
                    self.partitions.entry(partition.clone()).or_default().snapshots.insert(node, *end);
                }
                self.note_opened_log(partition, node, *end, at);
            }
            Observation::PartitionCommitted { partition, leader, isr, .. } => {
                self.note_partition_state(partition, *leader, isr, at)
            }
            Observation::ReplicaRole { partition, role: ReplicaRole::Leader, log_end_offset, .. } => {
                if self.high_watermarks.get(partition).is_some_and(|committed| log_end_offset < committed) {
                    self.with_losses.insert(partition.to_string());
                }
                self.check_new_leader(partition, node, at)
            }
            Observation::HighWatermark { partition, role: ReplicaRole::Leader, to, .. } => {
                self.check_commit(partition, *to, at)
            }
            Observation::BrokerStopped => {
                self.old_sessions.insert(node, at + self.settings.session_timeout);
            }
            // A new controller begins sessions only for the brokers that are not fenced.
            Observation::QuorumState { role: QuorumRole::Leader, .. } => {
                self.old_sessions.retain(|_, until| *until == Time::NEVER)
            }
            Observation::QuorumFlushed { end } if *end > Offset::ZERO => {
                self.metadata_holders.insert(node);
            }
            Observation::QuorumOpened { end, .. } if *end == Offset::ZERO => {
                self.has_lost_metadata_log |= self.metadata_holders.contains(&node)
            }
            _ => {}
        }
    }

    fn note_crash(&mut self, node: NodeId, how: ProcessEnd, at: Time) {
        if self.settings.is_single_node {
            // The old session begins again with the controller, however long the node was down.
            self.old_sessions.insert(node, Time::NEVER);
        }

        for state in self.partitions.values_mut() {
            for armed in state.armed.values() {
                let exposure = match armed.condition {
                    Condition::LeadsAfterCrash => self.settings.checkpoint_interval,
                    Condition::LeadsAfterPowerLoss | Condition::LeadsWithoutRecords if how == ProcessEnd::PowerLost => {
                        WRITEBACK
                    }
                    _ => continue,
                };
                if at < armed.at + exposure {
                    state.crashes.push(Crash { armed: *armed, node, has_restarted: false });
                }
            }
        }
    }

    fn note_opened_log(&mut self, partition: &TopicPartition, node: NodeId, end: Offset, at: Time) {
        self.nodes.insert(node);
        let Some(state) = self.partitions.get_mut(partition) else { return };
        if end == Offset::ZERO {
            state.new_copies.insert(node);
            state.snapshots.remove(&node);
        }

        state.crashes.extend(state.recovering.take().map(|armed| Crash { armed, node, has_restarted: true }));
        state.crashes.retain_mut(|crash| {
            if crash.node != node {
                return true;
            }
            crash.has_restarted = true;
            end > Offset::ZERO && (crash.armed.condition != Condition::LeadsWithoutRecords || end < crash.armed.offset)
        });
        self.check_log_end(partition, node, end, at);
    }

    fn note_partition_state(&mut self, partition: &TopicPartition, leader: NodeId, isr: &[NodeId], at: Time) {
        if leader.is_none() {
            self.leaderless.insert(partition.clone());
            return;
        }
        let has_old_session = self.old_sessions.get(&leader).is_some_and(|until| at < *until);
        if self.leaderless.remove(partition) && has_old_session && !self.settings.is_compatibility_mode {
            self.record("early-registration", partition, at);
        }

        // A follower that has joined the ISR has got everything back from its leader.
        if let Some(state) = self.partitions.get_mut(partition) {
            state.new_copies.retain(|node| !isr.contains(node));
            state.crashes.retain(|crash| !(crash.has_restarted && crash.node != leader && isr.contains(&crash.node)));
        }
    }

    fn check_new_leader(&mut self, partition: &TopicPartition, node: NodeId, at: Time) {
        let Some(state) = self.partitions.get_mut(partition) else { return };
        state.leader = Some(node);
        for crash in Vec::from_iter(state.crashes.extract_if(.., |crash| crash.node == node)) {
            self.record(crash.armed.guard, partition, at);
        }
    }

    fn check_log_end(&mut self, partition: &TopicPartition, node: NodeId, end: Offset, at: Time) {
        if self.partitions.get(partition).is_some_and(|state| state.new_copies.contains(&node)) {
            return;
        }
        for armed in self.armed_for(partition, Condition::ReplicaIsBehind) {
            if Offset::ZERO < end && end < armed.offset {
                self.record(armed.guard, partition, at);
            }
        }
    }

    fn check_commit(&mut self, partition: &TopicPartition, high_watermark: Offset, at: Time) {
        self.high_watermarks.insert(partition.clone(), high_watermark);
        if self.settings.impossible_topics.iter().any(|topic| **topic == *partition.topic) {
            self.record("internal-replicas", &partition.topic, at);
        }
        for armed in self.armed_for(partition, Condition::HighWatermarkPasses) {
            if high_watermark > armed.offset && at < armed.at + self.settings.max_lag {
                self.record(armed.guard, partition, at);
            }
        }
    }

    fn armed_for(&self, partition: &TopicPartition, condition: Condition) -> Vec<Armed> {
        let Some(state) = self.partitions.get(partition) else { return Vec::new() };
        state.armed.values().filter(|armed| armed.condition == condition).copied().collect()
    }

    fn record(&mut self, guard: &'static str, subject: &dyn Display, at: Time) {
        let is_compatibility_mode = self.settings.is_compatibility_mode;
        let risk =
            self.risks.entry(guard).or_insert_with(|| KafkaRisk::new(declaration(guard), at, is_compatibility_mode));
        let subject = subject.to_string();
        if !subject.is_empty() && !risk.subjects.contains(&subject) {
            risk.subjects.push(subject);
        }
    }
}

fn declaration(name: &str) -> &'static Guard {
    Guard::named(name).expect("each guard has a row in `probe::GUARDS`")
}
