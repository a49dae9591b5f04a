//! The changes without which an attempt could not have succeeded.
//!
//! Code that tries again and again is woken by its own timer each time, so the causes alone would blame that timer for
//! all of the wait. But the timer explains only the time since the last condition of success was met: the partition
//! had a leader, its ISR was large enough, the host at the other end was there, a fault had let the link go.

use std::ops::Range;

use audit::event::{Stamped, partition_of};
use collections::{SortedMap, SortedSet};
use history::hosts::host_of;
use history::topics::named;
use protocol::run_time::Time;
use protocol::{ApiKey, NodeId, Offset, TopicPartition};
use runtime::Observation;
use runtime::cause::Cause;
use runtime::observation::{QuorumRole, ReplicaRole};
use scenario::node::CONTROLLER_PORT;
use scenario::setup::setup;
use world::causes::{Harm, Way};
use world::{FaultId, HostId};

use crate::waits::past::Past;

const TRANSACTION_STATE: &str = "__transaction_state";

/// What the end of an interval needed of the cluster.
#[derive(Clone, Default)]
pub struct Preconditions {
    pub partition: Option<TopicPartition>,
    /// Whether a record had to be committed, so that the followers were needed too.
    pub needs_isr: bool,
    /// The offset that was read, if the interval ends with a read.
    pub offset: Option<Offset>,
    pub group: Option<String>,
    /// The host at which the interval ends.
    pub host: Option<HostId>,
    /// The hosts of the client that has waited longest, which may be another one.
    pub waiting: SortedSet<HostId>,
}

/// A message on the way from a change to the end of an interval.
#[derive(Clone, Copy, Debug)]
pub struct Contact {
    pub way: Way,
    pub api: ApiKey,
    /// When it arrived.
    pub at: Time,
}

/// Something that had to happen first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Condition {
    /// When it was met.
    pub at: Time,
    pub by: Change,
}

/// How a condition was met.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Change {
    /// By what a host did in this event of the world.
    Event(Cause),
    /// A fault ended, or had its last effect.
    FaultOver(FaultId),
}

impl Condition {
    pub const fn of(event: &Stamped) -> Self {
        Self { at: Time(event.at_ns), by: Change::Event(Cause(event.cause)) }
    }
}

impl Contact {
    /// The other end, if this host is one.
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
pub const fn is_for_anybody(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::ApiVersions
            | ApiKey::SaslHandshake
            | ApiKey::SaslAuthenticate
            | ApiKey::Metadata
            | ApiKey::FindCoordinator
    )
}

const fn is_of_transaction(api: ApiKey) -> bool {
    matches!(api, ApiKey::InitProducerId | ApiKey::AddPartitionsToTxn | ApiKey::AddOffsetsToTxn | ApiKey::EndTxn)
}

/// The leader and the ISR of the interval's partition from some time on.
struct Replicas<'a> {
    since: Time,
    leader: NodeId,
    isr: &'a [NodeId],
}

/// A timer that measured the silence of a broker.
struct Silence {
    began: Time,
    end: Condition,
}

/// The conditions that were met during one interval.
pub struct Conditions<'a> {
    past: &'a Past<'a>,
    time: Range<Time>,
    needs: Preconditions,
    /// In order of time.
    states: Vec<Replicas<'a>>,
    /// Those of the partition and the group.
    of_interval: Vec<Condition>,
    /// Where the controller has removed a replica from the ISR of a coordinator's log, for which that had to wait.
    coordinators_freed: Vec<&'a Stamped>,
    /// The timers after which a broker that the partition needed was taken for gone.
    silences: Vec<Silence>,
    /// When each fault blocked something, by the two hosts concerned, the smaller one first.
    blocked: SortedMap<(HostId, HostId), SortedMap<FaultId, Vec<Time>>>,
}

impl<'a> Conditions<'a> {
    pub fn of(past: &'a Past<'a>, time: Range<Time>, needs: &Preconditions) -> Self {
        let mut blocked: SortedMap<_, SortedMap<FaultId, Vec<Time>>> = SortedMap::new();
        // A pause has one effect, at its beginning, and that may lie before the interval.
        for effect in past.effects(Time::ZERO, time.end) {
            let has_lasted = past.causes.faults[effect.fault.0 as usize].ended.is_none_or(|ended| ended > time.start);
            if effect.harm == Harm::Blocks && has_lasted {
                let of_pair = blocked.entry(pair(effect.from, effect.to)).or_default();
                of_pair.entry(effect.fault).or_default().push(effect.at);
            }
        }
        let coordinators_freed = shrinks_of_coordinators(past.milestones(Time::ZERO, time.end));
        let mut conditions = Self {
            past,
            time,
            needs: needs.clone(),
            states: Vec::new(),
            of_interval: Vec::new(),
            coordinators_freed,
            silences: Vec::new(),
            blocked,
        };
        if let Some(partition) = &needs.partition {
            conditions.add_partition(partition, needs);
        }
        if let Some(group) = &needs.group {
            conditions.add_group(group);
        }
        conditions
    }

    fn add_partition(&mut self, partition: &TopicPartition, needs: &Preconditions) {
        let topics = setup(&self.past.played.plan).topics;
        let topic = topics.iter().find(|topic| topic.name == *partition.topic);
        let least = topic.map_or(1, |topic| topic.min_isr.min(topic.replicas.into()).unsigned_abs() as usize);
        let mut last_record = Offset::NONE;
        // By leader: the size of the ISR that it knows.
        let mut sizes: SortedMap<NodeId, usize> = SortedMap::new();
        for event in self.past.milestones(Time::ZERO, self.time.end) {
            let is_met = match &event.what {
                // A controller that restarts reports the past again.
                Observation::PartitionCommitted { partition: it, leader, isr, offset, .. }
                    if named(it) == *partition && *offset > last_record =>
                {
                    last_record = *offset;
                    let is_new = self.states.last().is_none_or(|old| old.leader != *leader);
                    self.states.push(Replicas { since: Time(event.at_ns), leader: *leader, isr });
                    if is_new {
                        sizes.insert(*leader, isr.len());
                    }
                    is_new && !leader.is_none()
                }
                Observation::ReplicaRole { partition: it, role: ReplicaRole::Leader, .. } => named(it) == *partition,
                Observation::Isr { partition: it, committed, .. } if named(it) == *partition => {
                    let before = sizes.insert(event.node, committed.len()).unwrap_or(committed.len());
                    // A follower that is removed has kept the high watermark back until then.
                    needs.needs_isr && committed.len() >= least && (committed.len() < before || before < least)
                }
                _ => false,
            };
            if is_met {
                self.of_interval.push(Condition::of(event));
            }
        }
        self.add_faults();
        self.add_silences();
        for event in &self.past.played.evidence.traffic {
            if let Observation::HighWatermark { partition: it, role: ReplicaRole::Leader, from, to, .. } = &event.what
                && needs.offset.is_some_and(|offset| (*from..*to).contains(&offset))
                && named(it) == *partition
            {
                self.of_interval.push(Condition::of(event));
                break;
            }
        }
    }

    /// Adds the ends of faults that blocked hosts which the partition still needed then.
    fn add_faults(&mut self) {
        for (hosts, faults) in &self.blocked {
            for fault in faults.keys() {
                if let Some(ended) = self.past.causes.faults[fault.0 as usize].ended
                    && self.was_needed(*hosts, ended, |client| self.needs.host == Some(client))
                {
                    self.of_interval.push(Condition { at: ended, by: Change::FaultOver(*fault) });
                }
            }
        }
    }

    fn add_silences(&mut self) {
        for ended in &self.past.causes.timers {
            if let Some(node) = ended.node
                && let Some(event) = self.past.event(ended.event)
                && self.time.contains(&event.at)
                && let Some(host) = self.past.host(&host_of(NodeId(node)))
                && self.was_needed((host, host), event.at, |_| false)
            {
                let end = Condition { at: event.at, by: Change::Event(event.id) };
                self.silences.push(Silence { began: ended.began, end });
            }
        }
    }

    /// Whether the partition needed a link, or one host, at some instant.
    fn was_needed(&self, hosts: (HostId, HostId), at: Time, is_client: impl Fn(HostId) -> bool) -> bool {
        let Some(state) = self.states.iter().rfind(|state| state.since < at) else { return false };
        let leads = |host: HostId| !state.leader.is_none() && self.past.node(host) == state.leader;
        let is_needed = |host: HostId| {
            leads(host) || is_client(host) || self.needs.needs_isr && state.isr.contains(&self.past.node(host))
        };
        let (one, other) = hosts;
        (one == other || leads(one) || leads(other)) && is_needed(one) && is_needed(other)
    }

    /// What kept the interval from ending, as late as possible within a time that no chain of causes explains: a
    /// condition that was not met until then, or a fault that blocked what the partition needed then.
    pub fn last_obstacle(&self, time: Range<Time>, followed: &SortedSet<Condition>) -> Option<Condition> {
        let mut obstacles = Vec::new();
        for (hosts, faults) in &self.blocked {
            for (fault, effects) in faults {
                let at = self.past.causes.faults[fault.0 as usize].ended.map_or(time.end, |it| it.min(time.end));
                if effects[0] < at && self.was_needed(*hosts, at, |client| self.needs.waiting.contains(&client)) {
                    obstacles.push(Condition { at, by: Change::FaultOver(*fault) });
                }
            }
        }
        obstacles.extend(self.silences.iter().filter(|it| it.began < time.end).map(|it| it.end));
        obstacles.extend(self.of_interval.iter().filter(|it| matches!(it.by, Change::Event(_))).rev());
        obstacles.retain(|it| it.at > time.start && !followed.contains(it));
        obstacles.into_iter().max_by_key(|it| it.at.min(time.end))
    }

    /// Adds the steps of a group's rebalances, and the starts of its coordinators.
    fn add_group(&mut self, name: &str) {
        let mut home = None;
        for event in self.past.milestones(Time::ZERO, self.time.end) {
            let is_met = match &event.what {
                Observation::GroupState { partition, group, .. } if **group == *name => {
                    home = Some(partition);
                    true
                }
                Observation::ReplicaRole { partition, role: ReplicaRole::Leader, .. } => home == Some(partition),
                _ => false,
            };
            if is_met {
                self.of_interval.push(Condition::of(event));
            }
        }
        for event in &self.coordinators_freed {
            if partition_of(&event.what) == home {
                self.of_interval.push(Condition::of(event));
            }
        }
    }

    /// What had to happen before the attempt of `host` that went on with these messages could succeed. `until` is the
    /// time at which it did.
    pub fn of_attempt(&self, host: HostId, contacts: &[Contact], until: Time) -> Vec<Condition> {
        let mut conditions = self.of_interval.clone();
        for contact in contacts {
            if let Some(peer) = contact.peer(host) {
                conditions.extend(self.of_link(host, peer, until));
                conditions.extend(self.of_fencing(contact));
            }
            for event in &self.coordinators_freed {
                if let Observation::PartitionCommitted { partition, leader, .. } = &event.what
                    && is_of_transaction(contact.api)
                    && partition.topic == *TRANSACTION_STATE
                    && [contact.way.from, contact.way.to].iter().any(|host| self.past.node(*host) == *leader)
                {
                    conditions.push(Condition::of(event));
                }
            }
            for event in self.past.milestones(self.time.start, until) {
                if self.is_needed_for(contact, host, event) {
                    conditions.push(Condition::of(event));
                }
            }
        }
        conditions.retain(|condition| self.time.start < condition.at && condition.at <= until);
        conditions
    }

    /// Whether the exchange of `contact` could not have succeeded without an event.
    fn is_needed_for(&self, contact: &Contact, host: HostId, event: &Stamped) -> bool {
        let Way { from, to, port } = contact.way;
        let is_own = contact.peer(host).is_some();
        let is_there = event.host == self.past.name(from) || event.host == self.past.name(to);
        match &event.what {
            Observation::QuorumState { role: QuorumRole::Leader, .. } => is_own && is_there && port == CONTROLLER_PORT,
            Observation::ReplicaRole { partition, role: ReplicaRole::Leader, .. } => {
                is_there && is_of_transaction(contact.api) && partition.topic == *TRANSACTION_STATE
            }
            _ => false,
        }
    }

    /// A broker registers again only after its old session has ended, and joins an ISR only when it is unfenced.
    fn of_fencing(&self, contact: &Contact) -> Vec<Condition> {
        let brokers = [self.past.node(contact.way.from), self.past.node(contact.way.to)];
        let is_replication = contact.api == ApiKey::Fetch && contact.way.port != CONTROLLER_PORT;
        let mut conditions = Vec::new();
        if brokers.contains(&NodeId::NONE) || !is_replication && contact.api != ApiKey::BrokerRegistration {
            return conditions;
        }
        // A controller that restarts reports the past again.
        let mut last_record = Offset::NONE;
        for event in &self.past.played.waits.fencings {
            if let Observation::BrokerCommitted { broker, fenced, offset, .. } = event.what
                && offset > last_record
            {
                last_record = offset;
                if brokers.contains(&broker) && fenced != is_replication {
                    conditions.push(Condition::of(event));
                }
            }
        }
        conditions
    }

    /// What had to happen before something could pass from one host to the other at the time `until`.
    pub fn of_link(&self, host: HostId, peer: HostId, until: Time) -> Vec<Condition> {
        let mut conditions = Vec::new();
        for hosts in [pair(host, peer), pair(host, host), pair(peer, peer)] {
            for (fault, times) in self.blocked.get(&hosts).into_iter().flatten() {
                let ended = self.past.causes.faults[fault.0 as usize].ended.filter(|ended| *ended <= until);
                // A fault that lasts may strike only some messages, or only for a part of its time.
                let last = times[..times.partition_point(|at| *at <= until)].last().copied();
                if let Some(at) = ended.or(last) {
                    conditions.push(Condition { at, by: Change::FaultOver(*fault) });
                }
            }
        }
        let name = self.past.name(peer);
        for event in self.past.milestones(self.time.start, until) {
            if event.what == Observation::ProcessStarted && event.host == name {
                conditions.push(Condition::of(event));
            }
        }
        conditions.retain(|condition| self.time.start < condition.at);
        conditions
    }
}

/// The events in which the ISR of a partition of an internal topic became smaller.
fn shrinks_of_coordinators(milestones: &[Stamped]) -> Vec<&Stamped> {
    let mut shrinks = Vec::new();
    // By partition: its last record, and the size of its ISR.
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

fn pair(one: HostId, other: HostId) -> (HostId, HostId) {
    (one.min(other), one.max(other))
}
