//! Finds the conditions that had to be met before a retried request could succeed.
//!
//! A retry loop is woken by its own timer each time, so the chain of causes alone would blame that timer for the whole
//! wait. But the timer explains only the time since the last condition of success was met: the partition got a leader,
//! its ISR became large enough, the peer's process started, or a fault on the link ended.
//!
//! For example, a producer retries every 100 ms, and a new leader is elected after 9 s. The back-off explains at most
//! the last 100 ms. The 9 s before that are explained by the causes of the election.

use std::ops::Range;

use cluster_checks::event::{Stamped, partition_of};
use collections::{SortedMap, SortedSet};
use history::hosts::host_of;
use history::topics::named;
use protocol::run_time::Time;
use protocol::topics::TRANSACTIONS_TOPIC;
use protocol::{ApiKey, NodeId, Offset, TopicPartition};
use runtime::Observation;
use runtime::cause::Cause;
use runtime::observation::{QuorumRole, ReplicaRole};
use scenario::node::CONTROLLER_PORT;
use scenario::setup::setup;
use world::causes::{Harm, Way};
use world::{FaultId, HostId};

use crate::waits::cause_index::CauseIndex;

/// What the cluster had to provide before an interval could end.
#[derive(Clone, Default)]
pub struct Preconditions {
    /// The partition that had to be available.
    pub partition: Option<TopicPartition>,
    /// Whether a record had to be committed, which needs the followers in the ISR as well as the leader.
    pub needs_isr: bool,
    /// The offset that was read, if the interval ends with a read.
    pub offset: Option<Offset>,
    /// The consumer group that had to have its coordinator and finish its rebalances.
    pub group: Option<String>,
    /// The client host on which the event that ends the interval happened.
    pub host: Option<HostId>,
    /// The possible hosts of the client that has waited longest. In an outage, that client may not be the one on
    /// `host`.
    pub waiting_hosts: SortedSet<HostId>,
}

/// A request or a response in the chain of causes that leads to the end of an interval.
#[derive(Clone, Copy, Debug)]
pub struct ChainMessage {
    pub way: Way,
    pub api: ApiKey,
    /// When the message arrived.
    pub at: Time,
}

/// A condition for the success of a retry, such as "the partition has a leader", identified by when and how it was met.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Condition {
    /// When the condition was met.
    pub at: Time,
    pub met_by: Change,
}

/// How a condition was met.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Change {
    /// A host met the condition while it handled this simulator event.
    Event(Cause),
    /// A fault ended, or had its last effect.
    FaultOver(FaultId),
}

impl Condition {
    pub const fn of(event: &Stamped) -> Self {
        Self { at: Time(event.at_ns), met_by: Change::Event(Cause(event.cause)) }
    }
}

impl ChainMessage {
    /// The host at the other end of the message, if `host` sent or received it.
    pub fn peer(&self, host: HostId) -> Option<HostId> {
        if self.way.from == host {
            Some(self.way.to)
        } else if self.way.to == host {
            Some(self.way.from)
        } else {
            None
        }
    }
}

/// Whether any broker could have answered a request of this API.
pub(crate) const fn any_broker_can_answer(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::ApiVersions
            | ApiKey::SaslHandshake
            | ApiKey::SaslAuthenticate
            | ApiKey::Metadata
            | ApiKey::FindCoordinator
    )
}

/// Whether requests of this API go to a transaction coordinator.
const fn is_transaction_api(api: ApiKey) -> bool {
    matches!(api, ApiKey::InitProducerId | ApiKey::AddPartitionsToTxn | ApiKey::AddOffsetsToTxn | ApiKey::EndTxn)
}

/// The leader and the ISR of the interval's partition from some time on.
struct PartitionState<'a> {
    since: Time,
    leader: NodeId,
    isr: &'a [NodeId],
}

/// A failure detection: a timer, such as the broker session timeout, expired because a broker was not heard from.
struct FailureDetection {
    began: Time,
    end: Condition,
}

/// The conditions that were met during one interval.
pub struct Conditions<'a> {
    run: &'a CauseIndex<'a>,
    time: Range<Time>,
    preconditions: Preconditions,
    /// The states of the interval's partition, in order of time.
    states: Vec<PartitionState<'a>>,
    /// The conditions that concern the interval's partition or group, and therefore apply to the retries of every host.
    interval_conditions: Vec<Condition>,
    /// The events in which the controller shrank the ISR of an internal topic's partition. Until then, the writes of
    /// that partition's coordinator were waiting for the removed replica.
    coordinator_isr_shrinks: Vec<&'a Stamped>,
    /// The failure detections of brokers that the partition needed.
    failure_detections: Vec<FailureDetection>,
    /// The times at which each fault blocked a message or an operation. The key is the [`ordered_pair`] of hosts that
    /// it affected.
    blocked: SortedMap<(HostId, HostId), SortedMap<FaultId, Vec<Time>>>,
}

impl<'a> Conditions<'a> {
    pub fn of(run: &'a CauseIndex<'a>, time: Range<Time>, preconditions: &Preconditions) -> Self {
        let mut blocked: SortedMap<_, SortedMap<FaultId, Vec<Time>>> = SortedMap::new();
        // Earlier effects count too: a paused process has a single effect, which may lie before the interval.
        for effect in run.fault_effects(Time::ZERO, time.end) {
            let reaches_into_interval =
                run.causes.faults[effect.fault.0 as usize].ended.is_none_or(|ended| ended > time.start);
            if effect.harm == Harm::Blocks && reaches_into_interval {
                let of_pair = blocked.entry(ordered_pair(effect.from, effect.to)).or_default();
                of_pair.entry(effect.fault).or_default().push(effect.at);
            }
        }

        let coordinator_isr_shrinks = find_coordinator_isr_shrinks(run.milestones(Time::ZERO, time.end));
        let mut conditions = Self {
            run,
            time,
            preconditions: preconditions.clone(),
            states: Vec::new(),
            interval_conditions: Vec::new(),
            coordinator_isr_shrinks,
            failure_detections: Vec::new(),
            blocked,
        };

        if let Some(partition) = &preconditions.partition {
            conditions.add_partition(partition, preconditions);
        }
        if let Some(group) = &preconditions.group {
            conditions.add_group(group);
        }
        conditions
    }

    /// Adds the conditions of a partition: it got a leader, its ISR allowed commits, and the record was committed.
    fn add_partition(&mut self, partition: &TopicPartition, preconditions: &Preconditions) {
        let topics = setup(&self.run.recorded.plan).topics;
        let topic = topics.iter().find(|topic| topic.name == *partition.topic);
        let min_isr = topic.map_or(1, |topic| topic.min_isr.min(topic.replicas.into()).unsigned_abs() as usize);
        let mut last_metadata_offset = Offset::NONE;
        // The size of the ISR as each leader last knew it.
        let mut isr_sizes: SortedMap<NodeId, usize> = SortedMap::new();

        for event in self.run.milestones(Time::ZERO, self.time.end) {
            let is_met = match &event.what {
                // A restarted controller reports old changes again. Their metadata offsets identify them.
                Observation::PartitionCommitted { partition: it, leader, isr, offset, .. }
                    if named(it) == *partition && *offset > last_metadata_offset =>
                {
                    last_metadata_offset = *offset;
                    let is_new = self.states.last().is_none_or(|old| old.leader != *leader);
                    self.states.push(PartitionState { since: Time(event.at_ns), leader: *leader, isr });
                    if is_new {
                        isr_sizes.insert(*leader, isr.len());
                    }
                    is_new && !leader.is_none()
                }
                Observation::ReplicaRole { partition: it, role: ReplicaRole::Leader, .. } => named(it) == *partition,
                Observation::Isr { partition: it, committed, .. } if named(it) == *partition => {
                    let before = isr_sizes.insert(event.node, committed.len()).unwrap_or(committed.len());
                    // Commits become possible when the ISR grows to its minimum size, and also when it shrinks: the
                    // removed follower has held back the high watermark until then.
                    preconditions.needs_isr
                        && committed.len() >= min_isr
                        && (committed.len() < before || before < min_isr)
                }
                _ => false,
            };
            if is_met {
                self.interval_conditions.push(Condition::of(event));
            }
        }

        self.add_fault_ends();
        self.add_failure_detections();

        // A consumer cannot read a record before the high watermark has passed it.
        for event in &self.run.recorded.evidence.traffic {
            if let Observation::HighWatermark { partition: it, role: ReplicaRole::Leader, from, to, .. } = &event.what
                && preconditions.offset.is_some_and(|offset| (*from..*to).contains(&offset))
                && named(it) == *partition
            {
                self.interval_conditions.push(Condition::of(event));
                break;
            }
        }
    }

    /// Adds the end of each fault that blocked a host or a link which the partition still needed at that time.
    fn add_fault_ends(&mut self) {
        for (hosts, faults) in &self.blocked {
            for fault in faults.keys() {
                if let Some(ended) = self.run.causes.faults[fault.0 as usize].ended
                    && self.was_needed(*hosts, ended, |client| self.preconditions.host == Some(client))
                {
                    self.interval_conditions.push(Condition { at: ended, met_by: Change::FaultOver(*fault) });
                }
            }
        }
    }

    /// Records the timers that expired during the interval and declared a broker dead that the partition needed.
    fn add_failure_detections(&mut self) {
        for ended in &self.run.causes.timers {
            if let Some(node) = ended.node
                && let Some(event) = self.run.event(ended.event)
                && self.time.contains(&event.at)
                && let Some(host) = self.run.find_host(&host_of(NodeId(node)))
                && self.was_needed((host, host), event.at, |_| false)
            {
                let end = Condition { at: event.at, met_by: Change::Event(event.id) };
                self.failure_detections.push(FailureDetection { began: ended.began, end });
            }
        }
    }

    /// Whether the partition needed the link between two hosts at some instant. If both hosts are the same, the
    /// question is about that host itself. `is_client` selects the client hosts that count as needed.
    fn was_needed(&self, hosts: (HostId, HostId), at: Time, is_client: impl Fn(HostId) -> bool) -> bool {
        let Some(state) = self.states.iter().rfind(|state| state.since < at) else { return false };
        let leads = |host: HostId| !state.leader.is_none() && self.run.node_id(host) == state.leader;
        let is_needed = |host: HostId| {
            leads(host)
                || is_client(host)
                || self.preconditions.needs_isr && state.isr.contains(&self.run.node_id(host))
        };
        let (one, other) = hosts;
        (one == other || leads(one) || leads(other)) && is_needed(one) && is_needed(other)
    }

    /// Finds the latest obstacle in a time range that no chain of causes explains. An obstacle is a condition that was
    /// not yet met, or a fault that was blocking something the partition needed. Conditions in `followed` are skipped.
    pub(crate) fn last_obstacle(&self, time: Range<Time>, followed: &SortedSet<Condition>) -> Option<Condition> {
        let mut obstacles = Vec::new();
        for (hosts, faults) in &self.blocked {
            for (fault, effects) in faults {
                let at = self.run.causes.faults[fault.0 as usize].ended.map_or(time.end, |it| it.min(time.end));
                if effects[0] < at
                    && self.was_needed(*hosts, at, |client| self.preconditions.waiting_hosts.contains(&client))
                {
                    obstacles.push(Condition { at, met_by: Change::FaultOver(*fault) });
                }
            }
        }

        obstacles.extend(self.failure_detections.iter().filter(|it| it.began < time.end).map(|it| it.end));
        obstacles.extend(self.interval_conditions.iter().filter(|it| matches!(it.met_by, Change::Event(_))).rev());
        obstacles.retain(|it| it.at > time.start && !followed.contains(it));
        obstacles.into_iter().max_by_key(|it| it.at.min(time.end))
    }

    /// Adds the conditions of a group: its state changes, and the elections and ISR shrinks of its coordinator's
    /// partition.
    fn add_group(&mut self, name: &str) {
        let mut coordinator_partition = None;
        for event in self.run.milestones(Time::ZERO, self.time.end) {
            let is_met = match &event.what {
                Observation::GroupState { partition, group, .. } if **group == *name => {
                    coordinator_partition = Some(partition);
                    true
                }
                Observation::GroupSeen { group, .. } => **group == *name,
                Observation::ReplicaRole { partition, role: ReplicaRole::Leader, .. } => {
                    coordinator_partition == Some(partition)
                }
                _ => false,
            };
            if is_met {
                self.interval_conditions.push(Condition::of(event));
            }
        }
        for event in &self.coordinator_isr_shrinks {
            if partition_of(&event.what) == coordinator_partition {
                self.interval_conditions.push(Condition::of(event));
            }
        }
    }

    /// The conditions that had to be met before the last attempt of `host` could succeed. `messages` are the messages
    /// that followed from that attempt, and `until` is the time at which it succeeded.
    pub(crate) fn for_attempt(&self, host: HostId, messages: &[ChainMessage], until: Time) -> Vec<Condition> {
        let mut conditions = self.interval_conditions.clone();
        for message in messages {
            if let Some(peer) = message.peer(host) {
                conditions.extend(self.for_link(host, peer, until));
                conditions.extend(self.for_fencing(message));
            }

            // A transaction coordinator could not respond while its write waited for a follower in the ISR.
            for event in &self.coordinator_isr_shrinks {
                if let Observation::PartitionCommitted { partition, leader, .. } = &event.what
                    && is_transaction_api(message.api)
                    && partition.topic == TRANSACTIONS_TOPIC
                    && [message.way.from, message.way.to].iter().any(|host| self.run.node_id(*host) == *leader)
                {
                    conditions.push(Condition::of(event));
                }
            }

            for event in self.run.milestones(self.time.start, until) {
                if self.is_needed_for(message, host, event) {
                    conditions.push(Condition::of(event));
                }
            }
        }
        conditions.retain(|condition| self.time.start < condition.at && condition.at <= until);
        conditions
    }

    /// Whether `event` is the election of the controller or the transaction coordinator that `message` depended on.
    fn is_needed_for(&self, message: &ChainMessage, host: HostId, event: &Stamped) -> bool {
        let Way { from, to, port } = message.way;
        let is_own = message.peer(host).is_some();
        let involves_endpoint = event.host == self.run.host_name(from) || event.host == self.run.host_name(to);
        match &event.what {
            Observation::QuorumState { role: QuorumRole::Leader, .. } => {
                is_own && involves_endpoint && port == CONTROLLER_PORT
            }
            Observation::ReplicaRole { partition, role: ReplicaRole::Leader, .. } => {
                involves_endpoint && is_transaction_api(message.api) && partition.topic == TRANSACTIONS_TOPIC
            }
            _ => false,
        }
    }

    /// The changes of fencing that `message` depended on. A restarted broker can register only after its old session
    /// has been fenced. A follower's Fetch can bring it into the ISR only after it has been unfenced.
    fn for_fencing(&self, message: &ChainMessage) -> Vec<Condition> {
        let brokers = [self.run.node_id(message.way.from), self.run.node_id(message.way.to)];
        let is_replication = message.api == ApiKey::Fetch && message.way.port != CONTROLLER_PORT;
        let mut conditions = Vec::new();
        if brokers.contains(&NodeId::NONE) || !is_replication && message.api != ApiKey::BrokerRegistration {
            return conditions;
        }

        // A restarted controller reports old changes again. Their metadata offsets identify them.
        let mut last_metadata_offset = Offset::NONE;
        for event in &self.run.recorded.waits.fencings {
            if let Observation::BrokerCommitted { broker, fenced, offset, .. } = event.what
                && offset > last_metadata_offset
            {
                last_metadata_offset = offset;
                let is_needed_change = if is_replication { !fenced } else { fenced };
                if brokers.contains(&broker) && is_needed_change {
                    conditions.push(Condition::of(event));
                }
            }
        }
        conditions
    }

    /// The conditions that had to be met before a message could pass from `host` to `peer` at the time `until`: faults
    /// on either host or on their link stopped blocking, and the peer's process started.
    pub(crate) fn for_link(&self, host: HostId, peer: HostId, until: Time) -> Vec<Condition> {
        let mut conditions = Vec::new();
        for hosts in [ordered_pair(host, peer), ordered_pair(host, host), ordered_pair(peer, peer)] {
            for (fault, times) in self.blocked.get(&hosts).into_iter().flatten() {
                let ended = self.run.causes.faults[fault.0 as usize].ended.filter(|ended| *ended <= until);
                // A fault that is still active may block only some messages, or only at times. Then its last effect
                // counts.
                let last = times[..times.partition_point(|at| *at <= until)].last().copied();
                if let Some(at) = ended.or(last) {
                    conditions.push(Condition { at, met_by: Change::FaultOver(*fault) });
                }
            }
        }

        let name = self.run.host_name(peer);
        for event in self.run.milestones(self.time.start, until) {
            if event.what == Observation::ProcessStarted && event.host == name {
                conditions.push(Condition::of(event));
            }
        }
        conditions.retain(|condition| self.time.start < condition.at);
        conditions
    }
}

/// The events in which the ISR of a partition of an internal topic became smaller.
fn find_coordinator_isr_shrinks(milestones: &[Stamped]) -> Vec<&Stamped> {
    let mut shrinks = Vec::new();
    // For each partition: the metadata offset of its last change, and the size of its ISR.
    let mut known: SortedMap<&TopicPartition, (Offset, usize)> = SortedMap::new();
    for event in milestones {
        if let Observation::PartitionCommitted { partition, isr, offset, .. } = &event.what
            && partition.topic.starts_with("__")
            && known.get(partition).is_none_or(|(last, _)| offset > last)
            && let Some((_, size)) = known.insert(partition, (*offset, isr.len()))
            && isr.len() < size
        {
            shrinks.push(event);
        }
    }
    shrinks
}

/// The two hosts in ascending order, so that both directions of a link have the same key.
fn ordered_pair(one: HostId, other: HostId) -> (HostId, HostId) {
    (one.min(other), one.max(other))
}
