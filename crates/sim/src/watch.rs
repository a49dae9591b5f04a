//! What the runner knows from the stream of events: leaders, the controller, the state of the cluster, goals and
//! crashes.
//!
//! [`Watch`] receives every event of the world, gives it a number, passes it on to the checkers and keeps what
//! faults, reports and stories need. It never looks into a process.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use audit::event::{Stamped, StampedFact, is_milestone, is_of_records};
use audit::topics::{PresentEvent, Topics};
use audit::{Checker, Crashes, HostDisk};
use history::hosts::{partition_of_file, twin_of};
use history::{Loss, Setup};
use player::{Placement, Roles};
use protocol::topics::METADATA_TOPIC;
use protocol::{ApiKey, Chunks, LeaderEpoch, NodeId, Offset, Str, TopicPartition};
use report::controllers::ActiveControllers;
use report::gauges::{Gauges, PartitionState};
use report::removals::Removals;
use report::{Crash, trace_line};
use runtime::cause::Cause;
use runtime::observation::{ProcessEnd, QuorumRole};
use runtime::{Damage, Fact, Observation};
use scenario::{Reach, ReachKind};

use crate::budget::Budget;
use crate::control::log::Log;
use crate::delayed_plants;
use crate::goals::Goals;
use crate::programs::observed::Observed;
use crate::triggers::{Triggers, event_of};
use crate::twins::{Origin, Twins};

/// The hosts whose events go into the trace.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TraceOf {
    All,
    Hosts(Vec<String>),
}

/// What a node's process has done since it started.
#[derive(Default)]
struct ProcessLife {
    /// A fault caused an IO error.
    failing: bool,
    /// The disk was full.
    full: bool,
    /// The process has given up.
    given_up: bool,
    /// The process has begun to take part in the quorum.
    started: bool,
}

pub struct Watch {
    /// The number of the next event.
    next_id: u64,
    /// Names and node ids of hosts, by the world's number.
    pub hosts: BTreeMap<u32, (Arc<str>, NodeId)>,
    world_name: Arc<str>,
    checkers: Vec<Box<dyn Checker>>,
    /// The indexes of those that follow records.
    following: Vec<usize>,
    /// The indexes of those that follow messages.
    following_messages: Vec<usize>,
    /// Names of topics. Checkers get all events with these names; the runner uses the present topic of each name.
    topics: Topics,
    /// Which faults are still allowed.
    pub budget: Budget,
    /// Every partition that the controller has committed.
    pub partitions: BTreeMap<TopicPartition, PartitionState>,
    /// The partition of `__consumer_offsets` that has the records of each group.
    pub groups: BTreeMap<Str, TopicPartition>,
    /// The quorum's leader with the highest epoch seen.
    pub controller: Option<(LeaderEpoch, NodeId)>,
    /// Whether each broker is unfenced, as committed last.
    pub unfenced: BTreeMap<NodeId, bool>,
    /// When each broker was last unfenced, and when each node of the quorum last found a leader or became one.
    serves: BTreeMap<(NodeId, bool), u64>,
    twins: Twins,
    /// The offset of the last metadata record about each broker.
    broker_offsets: BTreeMap<NodeId, Offset>,
    /// The time of each election in the quorum.
    pub elections: Vec<u64>,
    pub active_controllers: ActiveControllers,
    /// The time of each candidacy, to recognize split votes.
    pub candidacies: Vec<u64>,
    pub gauges: Gauges,
    pub removals: Removals,
    pub goals: Goals,
    /// Faults that wait for an event.
    pub triggers: Triggers,
    /// What commands read, if the run takes any.
    pub(crate) log: Option<Log>,
    /// Rare events, for the stories.
    pub milestones: Vec<Stamped>,
    /// The last of the other events.
    pub traffic: world::Tape<Stamped>,
    /// Gets the facts of a run that is played again.
    pub transcript: Option<transcript::Recorder>,
    pub(crate) programs: Observed,
    /// By API: when the last wait for a quota ends.
    pub(crate) muted_until: BTreeMap<ApiKey, u64>,
    /// Processes that ended by themselves.
    pub crashes: Vec<Crash>,
    /// Processes that stopped because their disk failed, as they should.
    pub stops: Vec<Crash>,
    /// Nodes that are down because their disk failed, and have not been started again.
    pub given_up_by_disk: BTreeSet<NodeId>,
    /// Whether a running broker may end because its disk is full, as Kafka's does.
    pub ends_when_full: bool,
    /// By node.
    lives: BTreeMap<NodeId, ProcessLife>,
    /// Nodes whose disk has or had damaged data, or has lost data that had been fsynced, with the logs of the damaged
    /// files.
    damaged: BTreeMap<NodeId, BTreeSet<Option<TopicPartition>>>,
    /// Losses in power failures.
    pub losses: Vec<Loss>,
    /// Nodes that did not stop cleanly.
    pub fallen: Crashes,
    /// Log ends by node and partition, to find out what a power failure took.
    ends: BTreeMap<(NodeId, TopicPartition), Offset>,
    /// Nodes that lost power or their disk, with the logs that they have opened since. A process may end before it
    /// opens any.
    lost_power: BTreeMap<NodeId, BTreeSet<TopicPartition>>,
    /// The lines of the trace, if one is wanted.
    trace: Option<(TraceOf, Vec<String>)>,
    /// Produce requests that leaders acknowledged, with any acks.
    pub acknowledged_batches: u64,
}

impl Watch {
    /// A watch without hosts.
    pub fn new(checkers: Vec<Box<dyn Checker>>, budget: Budget, reach: &[Reach], trace: Option<TraceOf>) -> Self {
        Self {
            next_id: 0,
            muted_until: BTreeMap::new(),
            hosts: BTreeMap::new(),
            world_name: Arc::from("world"),
            following: (0..checkers.len()).filter(|index| checkers[*index].follows_records()).collect(),
            following_messages: (0..checkers.len()).filter(|index| checkers[*index].follows_messages()).collect(),
            checkers,
            topics: Topics::default(),
            budget,
            partitions: BTreeMap::new(),
            groups: BTreeMap::new(),
            controller: None,
            unfenced: BTreeMap::new(),
            serves: BTreeMap::new(),
            twins: Twins::default(),
            broker_offsets: BTreeMap::new(),
            elections: Vec::new(),
            active_controllers: ActiveControllers::default(),
            candidacies: Vec::new(),
            gauges: Gauges::default(),
            removals: Removals::default(),
            goals: Goals::new(reach),
            triggers: Triggers::default(),
            log: None,
            milestones: Vec::new(),
            traffic: world::Tape::default(),
            transcript: None,
            programs: Observed::default(),
            crashes: Vec::new(),
            stops: Vec::new(),
            given_up_by_disk: BTreeSet::new(),
            ends_when_full: false,
            lives: BTreeMap::new(),
            damaged: BTreeMap::new(),
            losses: Vec::new(),
            fallen: Crashes::default(),
            ends: BTreeMap::new(),
            lost_power: BTreeMap::new(),
            trace: trace.map(|of| (of, Vec::new())),
            acknowledged_batches: 0,
        }
    }

    pub fn topics(&self) -> Topics {
        self.topics.clone()
    }

    /// Sets the name and the node id of a host.
    pub fn name_host(&mut self, number: u32, name: &str, node: NodeId) {
        self.hosts.insert(number, (Arc::from(name), node));
    }

    /// A process is about to start on this disk.
    pub fn before_start(&mut self, disk: &HostDisk) {
        if !self.twins.starts(disk) {
            return;
        }
        let named = self.topics.rename_disk(disk);
        let disk = named.as_ref().unwrap_or(disk);
        self.checkers.iter_mut().for_each(|checker| checker.before_start(disk));
    }

    /// The host with this number is about to delete the beginning of its metadata log.
    pub fn before_trim(&mut self, number: u32, files: BTreeMap<String, Chunks>, damage: Vec<Damage>) {
        let Some((host, node)) = self.hosts.get(&number).cloned() else { return };
        let disk = HostDisk { host, node, files, damage };
        self.checkers.iter_mut().for_each(|checker| checker.before_trim(&disk));
    }

    /// The host with this number has moved the start of a log, of which `files` are the segments below.
    pub(crate) fn before_deletion(&mut self, number: u32, files: BTreeMap<String, Chunks>) {
        let Some((host, node)) = self.hosts.get(&number).cloned() else { return };
        let disk = HostDisk { host, node, files, damage: Vec::new() };
        self.checkers.iter_mut().for_each(|checker| checker.before_deletion(&disk));
    }

    /// Whether a fault has damaged a file of this partition on a node's present disk, or one that all logs need.
    pub(crate) fn is_damaged(&self, node: NodeId, partition: &TopicPartition) -> bool {
        let mut logs = self.damaged.get(&node).into_iter().flatten();
        logs.any(|log| log.as_ref().is_none_or(|log| log == partition || log.topic == METADATA_TOPIC))
    }

    pub fn checkers(&self) -> &[Box<dyn Checker>] {
        &self.checkers
    }

    /// Takes the checkers out, so that they can judge.
    pub fn take_checkers(&mut self) -> Vec<Box<dyn Checker>> {
        self.following.clear();
        self.following_messages.clear();
        std::mem::take(&mut self.checkers)
    }

    /// Takes the lines of the trace out.
    pub fn take_trace(&mut self) -> Vec<String> {
        self.trace.take().map_or_else(Vec::new, |(_, lines)| lines)
    }

    /// The leader of a partition, if it has one.
    pub fn leader(&self, partition: &TopicPartition) -> Option<NodeId> {
        self.partitions.get(partition).map(|state| state.leader).filter(|leader| !leader.is_none())
    }

    /// A second process with the id of `host` will run on the host with this number.
    pub fn add_twin(&mut self, number: u32, host: &str, node: NodeId) {
        let name = twin_of(host);
        self.name_host(number, &name, NodeId::NONE);
        self.twins.add(number, host, name, node);
    }

    /// Whether the last process of a node has given up after its disk was full.
    pub fn has_lacked_room(&self, node: NodeId) -> bool {
        self.lives.get(&node).is_some_and(|life| life.full && life.given_up)
    }

    /// Whether a node has begun to serve since then: a broker was unfenced, another node has a leader of the quorum.
    pub fn serves_since(&self, node: NodeId, broker: bool, since_ns: u64) -> bool {
        let since = self.serves.get(&(node, broker)).is_some_and(|at| *at >= since_ns);
        since && (!broker || self.unfenced.get(&node).copied().unwrap_or(false))
    }

    /// Another process is the node from now on. Checkers see the end of the old process and a start on another disk.
    fn takes_over(&mut self, first: &Stamped, disk: &HostDisk) {
        let ended = Observation::ProcessEnded { how: ProcessEnd::Killed, why: String::new() };
        self.observe(&Stamped { what: ended, ..first.clone() });
        self.observe(&Stamped { what: Observation::DiskReplaced, ..first.clone() });
        let named = self.topics.rename_disk(disk);
        let disk = named.as_ref().unwrap_or(disk);
        self.checkers.iter_mut().for_each(|checker| checker.before_start(disk));
        self.observe(&Stamped { what: Observation::ProcessStarted, ..first.clone() });
    }

    fn life(&mut self, node: NodeId) -> &mut ProcessLife {
        self.lives.entry(node).or_default()
    }

    fn observe(&mut self, event: &Stamped) {
        self.budget.observe(event);
        self.judge(event);
    }

    fn judge(&mut self, event: &Stamped) {
        if is_of_records(&event.what) {
            return self.following.iter().for_each(|index| self.checkers[*index].observe(event));
        }
        self.fallen.observe(event);
        self.checkers.iter_mut().for_each(|checker| checker.observe(event));
    }

    /// Takes an event of the world.
    pub fn event(&mut self, event: &world::Event) {
        self.next_id += 1;
        delayed_plants::observe(&event.what);
        self.triggers.examine_probes(event.at.0);
        let (host, node) = match event.host.and_then(|host| self.hosts.get(&host.0)) {
            Some((name, node)) => (Arc::clone(name), *node),
            None => (Arc::clone(&self.world_name), NodeId::NONE),
        };
        let Cause(cause) = event.cause;
        let mut stamped = Stamped { id: event.id, at_ns: event.at.0, host, node, cause, what: event.what.clone() };
        if let Some(topic) = self.topics.rename(&mut stamped) {
            self.forget(&topic, stamped.at_ns);
        }
        let is_node = match self.twins.voice(&stamped.host, node, &stamped.what) {
            Origin::Node(node) => {
                stamped.node = node;
                true
            }
            Origin::TakesOver(node, disk) => {
                stamped.node = node;
                self.takes_over(&stamped, &disk);
                true
            }
            Origin::Other => {
                stamped.node = NodeId::NONE;
                false
            }
        };
        if is_node {
            match self.topics.present(&stamped) {
                PresentEvent::Unchanged => {
                    self.follow(&stamped);
                    self.budget.observe(&stamped);
                }
                PresentEvent::Renamed(today) => {
                    self.follow(&today);
                    self.budget.observe(&today);
                }
                PresentEvent::Deleted => {}
            }
            self.removals.observe(&stamped);
            self.programs.event(&stamped);
            self.judge(&stamped);
        } else {
            self.checkers.iter_mut().for_each(|checker| checker.observe_superseded(&stamped));
        }
        if let Some((of, lines)) = &mut self.trace
            && match of {
                TraceOf::All => true,
                TraceOf::Hosts(hosts) => hosts.iter().any(|host| **host == *stamped.host),
            }
        {
            lines.push(trace_line(&stamped));
        }
        if is_milestone(&stamped.what) {
            self.milestones.push(stamped);
        } else {
            self.traffic.push(stamped.at_ns, stamped);
        }
    }

    /// Takes a fact of the world.
    pub fn fact(&mut self, fact: world::FactEvent) {
        self.triggers.fact(&fact.what, fact.at.0);
        if let (Some(log), Fact::MessageWritten(message)) = (&mut self.log, &fact.what) {
            log.offsets.written(message);
        }
        if let Fact::Muted { api, wait, .. } = fact.what {
            let until = self.muted_until.entry(api).or_default();
            *until = (*until).max((fact.at + wait).0);
        }
        let Some((host, node)) = self.hosts.get(&fact.host.0).cloned() else { return };
        self.transcript.iter().for_each(|recorder| recorder.fact(fact.at.0, &host, &fact.what));
        self.twins.fact(&fact.what);
        let node = self.twins.node_on(&host, node);
        let mut stamped = StampedFact::new(fact.after, fact.at.0, host, node, fact.what);
        stamped.is_forced = fact.is_forced;
        if stamped.what.message().is_some() {
            self.following_messages.iter().for_each(|index| self.checkers[*index].observe_fact(&stamped));
        } else {
            self.topics.rename_fact(&mut stamped);
            self.checkers.iter_mut().for_each(|checker| checker.observe_fact(&stamped));
        }
        self.programs.fact(&stamped);
    }

    /// The name of a topic now belongs to another one, or to none.
    fn forget(&mut self, topic: &str, at_ns: u64) {
        for (partition, state) in &self.partitions {
            if partition.topic == topic {
                self.gauges.change(at_ns, Some(state), None);
            }
        }
        self.partitions.retain(|partition, _| partition.topic != topic);
        self.ends.retain(|(_, partition), _| partition.topic != topic);
        self.budget.forget(topic);
        self.log.iter_mut().for_each(|log| log.forget(topic));
    }

    fn hit(&mut self, kind: ReachKind, partition: Option<&TopicPartition>, node: NodeId, at_ns: u64) {
        self.goals.hit(kind, partition, at_ns);
        self.triggers.hit(kind, partition, node, at_ns);
        self.log.iter_mut().for_each(|log| log.hit(kind, partition, node, at_ns));
    }

    fn follow(&mut self, event: &Stamped) {
        self.active_controllers.observe(event);
        self.triggers.observe(event);
        self.log.iter_mut().for_each(|log| log.observe(event));
        if let Some((kind, partition, node)) = event_of(event) {
            self.hit(kind, partition, node, event.at_ns);
        }
        self.follow_cluster(event);
        self.follow_logs(event);
        self.follow_processes(event);
    }

    /// Follows partitions, brokers, the quorum and groups.
    fn follow_cluster(&mut self, event: &Stamped) {
        let at_ns = event.at_ns;
        match &event.what {
            Observation::PartitionCommitted {
                partition, leader, leader_epoch, partition_epoch, isr, replicas, ..
            } => {
                let state = PartitionState {
                    leader: *leader,
                    leader_epoch: *leader_epoch,
                    partition_epoch: partition_epoch.0,
                    isr: isr.clone(),
                    replicas: replicas.clone(),
                };
                self.partition_committed(partition, state, at_ns);
            }
            Observation::BrokerCommitted { broker, fenced, offset, .. } => {
                // A restarted leader of the quorum reports the past again.
                let known = self.broker_offsets.entry(*broker).or_insert(Offset::NONE);
                if *offset <= *known {
                    return;
                }
                *known = *offset;
                let was_unfenced = self.unfenced.insert(*broker, !*fenced).unwrap_or(false);
                if *fenced && was_unfenced {
                    self.hit(ReachKind::Fenced, None, *broker, at_ns);
                }
            }
            Observation::BrokerRunning { .. } => {
                self.serves.insert((event.node, true), at_ns);
            }
            Observation::QuorumState { role: QuorumRole::Follower, .. } => {
                self.serves.insert((event.node, false), at_ns);
            }
            Observation::QuorumState { role, epoch, .. } => match role {
                QuorumRole::Leader if self.controller.is_none_or(|(known, _)| *epoch > known) => {
                    if self.controller.is_some_and(|(_, node)| node != event.node) {
                        self.hit(ReachKind::ControllerChanged, None, event.node, at_ns);
                    }
                    self.controller = Some((*epoch, event.node));
                    self.serves.insert((event.node, false), at_ns);
                    self.elections.push(at_ns);
                }
                QuorumRole::Candidate => self.candidacies.push(at_ns),
                _ => {}
            },
            Observation::GroupState { partition, group, .. } if !self.groups.contains_key(group) => {
                self.groups.insert(group.clone(), partition.clone());
            }
            _ => {}
        }
    }

    fn partition_committed(&mut self, partition: &TopicPartition, state: PartitionState, at_ns: u64) {
        let old = self.partitions.get(partition);
        if old.is_some_and(|old| old.partition_epoch >= state.partition_epoch) {
            return;
        }
        let (changed, shrunk, expanded) = match old {
            None => (None, None, None),
            Some(old) => (
                Some(state.leader).filter(|leader| old.leader != *leader && !leader.is_none()),
                old.isr.iter().find(|node| !state.isr.contains(node)).copied(),
                state.isr.iter().find(|node| !old.isr.contains(node)).copied(),
            ),
        };
        for (kind, node) in
            [(ReachKind::LeaderChanged, changed), (ReachKind::IsrShrunk, shrunk), (ReachKind::IsrExpanded, expanded)]
        {
            if let Some(node) = node {
                self.hit(kind, Some(partition), node, at_ns);
            }
        }
        self.gauges.change(at_ns, self.partitions.get(partition), Some(&state));
        self.partitions.insert(partition.clone(), state);
    }

    /// Follows the ends of logs, and records what they lose.
    fn follow_logs(&mut self, event: &Stamped) {
        let at_ns = event.at_ns;
        match &event.what {
            Observation::Truncated { partition, from, to, .. } => {
                if to < from {
                    self.hit(ReachKind::Truncated, Some(partition), event.node, at_ns);
                }
                self.ends.insert((event.node, partition.clone()), *to);
            }
            Observation::LogRemoved { partition } => {
                self.ends.remove(&(event.node, partition.clone()));
            }
            Observation::Appended { partition, last, .. } => {
                self.ends.insert((event.node, partition.clone()), last.plus(1));
            }
            Observation::LogOpened { partition, end, .. } => {
                let key = (event.node, partition.clone());
                let before = self.ends.insert(key, *end);
                let opened = self.lost_power.get_mut(&event.node);
                let first = opened.is_some_and(|opened| opened.insert(partition.clone()));
                if let Some(before) = before
                    && (first || self.damaged.contains_key(&event.node))
                    && *end < before
                {
                    let from = *end;
                    let to = before;
                    // Uses the checkers' name, since another topic may have this name at the end.
                    let partition =
                        TopicPartition::new(self.topics.present_name(&partition.topic), partition.partition);
                    self.losses.push(Loss { node: event.node, partition, from, to, at_ns });
                }
            }
            Observation::Acknowledged { .. } => self.acknowledged_batches += 1,
            _ => {}
        }
    }

    /// Follows the starts and ends of processes, and the faults that strike them.
    pub(crate) fn follow_processes(&mut self, event: &Stamped) {
        let at_ns = event.at_ns;
        match &event.what {
            Observation::QuorumOpened { .. } => self.life(event.node).started = true,
            Observation::DiskReplaced => {
                self.damaged.remove(&event.node);
                self.lost_power.insert(event.node, BTreeSet::new());
            }
            Observation::ProcessEnded { how, why } => match how {
                ProcessEnd::PowerLost => {
                    self.lost_power.insert(event.node, BTreeSet::new());
                }
                ProcessEnd::Panicked => {
                    let host = event.host.to_string();
                    let message = format!("panicked: {why}");
                    self.crashes.push(Crash { at_ns, host, message });
                }
                ProcessEnd::Killed | ProcessEnd::Exited => {}
            },
            Observation::ProcessStarted => {
                self.lives.remove(&event.node);
                self.given_up_by_disk.remove(&event.node);
            }
            Observation::DiskFault { fault, error, path } => {
                match (*error, fault.as_str()) {
                    (true, "disk_full") => self.life(event.node).full = true,
                    (true, _) => self.life(event.node).failing = true,
                    (false, _) => {}
                }
                // A failed fsync loses the data that it covered, like a power failure.
                if !*error || fault == "fsync_error" {
                    self.damaged.entry(event.node).or_default().insert(partition_of_file(path));
                }
            }
            // One of two processes with the same id should give up.
            Observation::Fatal { .. } if self.twins.has(&event.host) => {}
            Observation::Fatal { why } => self.gave_up(event, why),
            Observation::FaultStruck { label, .. } => self.triggers.struck(label, at_ns),
            _ => {}
        }
    }

    /// Whether the in-sync replicas have all records of their leaders. With acks=1 they may be far behind.
    pub(crate) fn is_all_copied(&self) -> bool {
        self.partitions.iter().filter(|(partition, _)| !partition.topic.starts_with("__")).all(|(partition, state)| {
            let end = |node: NodeId| self.ends.get(&(node, partition.clone()));
            state.isr.iter().all(|node| end(*node) >= end(state.leader))
        })
    }

    /// A process has given up. That is a crash unless a fault of its disk explains it.
    fn gave_up(&mut self, event: &Stamped, why: &str) {
        let crash = Crash { at_ns: event.at_ns, host: event.host.to_string(), message: format!("gave up: {why}") };
        let ends_when_full = self.ends_when_full;
        let life = self.life(event.node);
        let failing = life.failing;
        let lacks_room = life.full && (ends_when_full || !life.started);
        if std::mem::replace(&mut life.given_up, true) {
            // The process itself and the process's end both report this.
        } else if failing || self.damaged.contains_key(&event.node) || lacks_room {
            // What the world did to the disk counts, not what the process reports. Only at a start may space
            // be missing, unless the conduct is Kafka's.
            self.given_up_by_disk.insert(event.node);
            self.stops.push(crash);
        } else {
            self.crashes.push(crash);
        }
    }
}

/// Whether every partition has a leader and a full ISR.
pub fn is_whole(watch: &Watch, setup: &Setup) -> bool {
    setup.partitions().all(|partition| watch.partitions.get(&partition).is_some_and(PartitionState::is_whole))
}

impl Roles for Watch {
    fn partition(&self, partition: &TopicPartition) -> Option<Placement<'_>> {
        let state = self.partitions.get(partition)?;
        Some(Placement { leader: state.leader, isr: &state.isr, replicas: &state.replicas })
    }

    fn leaders(&self) -> Vec<NodeId> {
        self.partitions.values().map(|state| state.leader).collect()
    }

    fn coordinator(&self, group: &str) -> Option<NodeId> {
        self.leader(self.groups.get(group)?)
    }

    fn controller(&self) -> Option<NodeId> {
        self.controller.map(|(_, node)| node)
    }
}
