//! [`Watch`] receives every event of the world and passes it on: to the checkers, and to what faults, reports and
//! failure timelines need. It never looks into a process.

mod anchors;
mod broker_usage;
mod changes;
mod cluster;
mod derived;
mod guards;
mod logs;
mod missing;
mod overlaps;
mod processes;
mod properties;
mod registrations;
mod surveyor;
#[cfg(test)]
mod tests;
mod utilization;
pub(crate) mod volumes;

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster_checks::event::{Stamped, StampedFact, is_milestone, partition_of};
use cluster_checks::topics::{PresentEvent, Topics};
use cluster_checks::{Auditor, DiskChange, HostDisk, Inspection};
use collections::SortedMap;
use history::hosts::{node_id, twin_of};
use protocol::run_time::Time;
use protocol::{ApiKey, Chunks, NodeId, TopicPartition};
use report::removals::Removals;
use report::trace_line;
use runtime::cause::Cause;
use runtime::observation::ProcessEnd;
use runtime::{Damage, Fact, Observation};
use scenario::{EventTerm, Reach, ReachKind, TriggerEvent};

use crate::control::log::Log;
use crate::delayed_plants;
use crate::disks::NodeDisks;
use crate::duplicate_brokers::{DuplicateBrokers, Origin};
use crate::goals::Goals;
use crate::programs::observed::Observed;
use crate::triggers::{NamedEvent, Triggers, event_of};
use anchors::AnchorRecorder;
pub(crate) use broker_usage::BrokerSampler;
use changes::Changes;
use cluster::ClusterState;
pub(crate) use guards::Guards;
use logs::LogEnds;
use missing::MissingReplicas;
use processes::Processes;
use properties::Properties;
pub(crate) use properties::Resource;
use scenario_runner::budget::Budget;
pub(crate) use surveyor::Surveyor;

/// The hosts whose events go into the trace.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TraceOf {
    All,
    Hosts(Vec<String>),
}

pub struct Watch {
    /// Names and node ids of hosts, by the world's number.
    pub hosts: BTreeMap<u32, (Arc<str>, NodeId)>,
    world_name: Arc<str>,
    /// `None` once the run has ended.
    pub(crate) auditor: Option<Auditor>,
    /// Names of topics. Checkers get all events with these names; the runner uses the present topic of each name.
    topics: Topics,
    /// Which faults are still allowed.
    pub budget: Budget,
    pub cluster: ClusterState,
    pub processes: Processes,
    pub ends: LogEnds,
    pub(crate) guards: Guards,
    pub(crate) missing: MissingReplicas,
    pub(crate) changes: Changes,
    pub(crate) properties: Properties,
    duplicates: DuplicateBrokers,
    pub(crate) surveyor: Surveyor,
    pub(crate) sampler: BrokerSampler,
    pub(crate) disks: NodeDisks,
    pub removals: Removals,
    pub goals: Goals,
    /// Faults that wait for an event.
    pub triggers: Triggers,
    pub(crate) anchors: AnchorRecorder,
    /// What commands read, if the run takes any.
    pub(crate) log: Option<Log>,
    /// Rare events, for the failure timelines.
    pub milestones: Vec<Stamped>,
    /// Each time that the quorum has fenced or unfenced a broker.
    pub(crate) fencings: Vec<Stamped>,
    /// The last of the other events, if the run keeps any.
    pub traffic: Option<world::Tape<Stamped>>,
    /// Gets the facts of a run that is played again.
    pub transcript: Option<transcript::Recorder>,
    pub(crate) programs: Observed,
    /// By API: when the last wait for a quota ends.
    pub(crate) muted_until: SortedMap<ApiKey, Time>,
    /// By the world's number of a host: the responses that its fuzzer client has checked.
    pub(crate) checked_responses: SortedMap<u32, u64>,
    /// Whether the events of replicas and of the quorum are derived from the files of traced nodes.
    pub(crate) derives_events: bool,
    /// How many events were derived. They are numbered together with those of the world.
    derived_events: u64,
    /// The id of the last event.
    pub(crate) last_event: u64,
    /// The lines of the trace, if one is wanted.
    trace: Option<(TraceOf, Vec<String>)>,
}

impl Watch {
    /// A watch without hosts.
    pub fn new(auditor: Option<Auditor>, budget: Budget, reach: &[Reach], trace: Option<TraceOf>) -> Self {
        Self {
            muted_until: SortedMap::new(),
            checked_responses: SortedMap::new(),
            hosts: BTreeMap::new(),
            world_name: Arc::from("world"),
            auditor,
            topics: Topics::default(),
            budget,
            cluster: ClusterState::default(),
            processes: Processes::default(),
            ends: LogEnds::default(),
            guards: Guards::default(),
            missing: MissingReplicas::default(),
            changes: Changes::default(),
            properties: Properties::default(),
            duplicates: DuplicateBrokers::default(),
            surveyor: Surveyor::default(),
            sampler: BrokerSampler::default(),
            disks: NodeDisks::default(),
            removals: Removals::default(),
            goals: Goals::new(reach),
            triggers: Triggers::default(),
            anchors: AnchorRecorder::default(),
            log: None,
            milestones: Vec::new(),
            fencings: Vec::new(),
            traffic: None,
            transcript: None,
            programs: Observed::default(),
            derives_events: false,
            derived_events: 0,
            last_event: 0,
            trace: trace.map(|of| (of, Vec::new())),
        }
    }

    pub fn topics(&self) -> Topics {
        self.topics.clone()
    }

    /// Sets the name and the node id of a host.
    pub(crate) fn name_host(&mut self, number: u32, name: &str, node: NodeId) {
        self.hosts.insert(number, (Arc::from(name), node));
    }

    /// A process is about to start on this disk.
    pub fn before_start(&mut self, disk: &HostDisk) {
        if self.duplicates.starts(disk) {
            // The host of a duplicate broker has no id of its own.
            let node = self.duplicates.node_on(&disk.host, disk.node);
            self.node_starts(&HostDisk { node, ..disk.clone() });
        }
    }

    pub(crate) fn before_disk_change(&mut self, node: NodeId, change: DiskChange, keeps_metadata_log: bool) {
        self.processes.keeps_damage = true;
        self.audit(|auditor| auditor.before_disk_change(node, change, keeps_metadata_log));
    }

    pub(crate) fn has_directory_ids(&mut self, node: NodeId) -> bool {
        self.auditor.as_mut().is_none_or(|auditor| auditor.has_directory_ids(node))
    }

    fn node_starts(&mut self, disk: &HostDisk) {
        let named = self.topics.rename_disk(disk);
        let disk = named.as_ref().unwrap_or(disk);
        self.audit(|auditor| auditor.inspect(Inspection::BeforeStart(disk)));
    }

    /// The host with this number is about to delete the beginning of its metadata log.
    pub(crate) fn before_trim(&mut self, number: u32, files: BTreeMap<String, Chunks>, damage: Vec<Damage>) {
        let Some((host, node)) = self.hosts.get(&number).cloned() else { return };
        let disk = HostDisk { host, node, files, damage };
        self.audit(|auditor| auditor.inspect(Inspection::BeforeTrim(&disk)));
    }

    /// The host with this number has moved the start of a log, of which `files` are the segments below.
    pub(crate) fn before_deletion(&mut self, number: u32, files: BTreeMap<String, Chunks>) {
        let Some((host, node)) = self.hosts.get(&number).cloned() else { return };
        let disk = HostDisk { host, node, files, damage: Vec::new() };
        self.audit(|auditor| auditor.inspect(Inspection::BeforeDeletion(&disk)));
    }

    /// Shows the hosts to the checkers after an event, if that is due.
    pub(crate) fn survey(&mut self, world: &world::World, event: &world::Event) {
        if let (Observation::DiskFault { .. }, Some(host)) = (&event.what, event.host) {
            self.disks.note_damage(world, host);
        }
        if let Some(survey) = self.surveyor.survey(world, &self.disks, &self.hosts, event) {
            self.audit(|auditor| auditor.inspect(Inspection::Snapshot(&survey)));
        }
    }

    /// Commands can wait for what follows the beginning of a fault.
    pub(crate) fn fault_begins(&mut self, label: &str) {
        self.processes.fault_begins();
        if let Some(log) = &mut self.log {
            log.begins(label);
        }
    }

    /// Adds something to the failure timelines that is no event of the world, and so no part of the trace hash.
    pub(crate) fn add_milestone(&mut self, at: Time, host: &str, what: Observation) {
        self.milestones.push(Stamped { id: 0, at_ns: at.0, host: host.into(), node: node_id(host), cause: 0, what });
    }

    /// Takes the lines of the trace out.
    pub(crate) fn take_trace(&mut self) -> Vec<String> {
        self.trace.take().map_or_else(Vec::new, |(_, lines)| lines)
    }

    /// A second process with the id of `host` will run on the host with this number.
    pub(crate) fn add_twin(&mut self, number: u32, host: &str, node: NodeId) {
        let name = twin_of(host);
        self.name_host(number, &name, NodeId::NONE);
        self.duplicates.add(number, host, name, node);
        if self.duplicates.node_on(host, node) == node {
            self.audit(|auditor| auditor.copy_disk(node));
        }
    }

    /// Another process is the node from now on. Checkers see the end of the old process and a start on another disk.
    fn takes_over(&mut self, first: &Stamped, disk: &HostDisk) {
        let ended = Observation::ProcessEnded { how: ProcessEnd::Killed, why: String::new() };
        self.observe(&Stamped { what: ended, ..first.clone() });
        self.observe(&Stamped { what: Observation::DiskReplaced, ..first.clone() });
        self.node_starts(disk);
        self.observe(&Stamped { what: Observation::ProcessStarted, ..first.clone() });
    }

    fn observe(&mut self, event: &Stamped) {
        self.budget.observe(event);
        self.audit(|auditor| auditor.observe(event.clone()));
    }

    fn audit(&mut self, pass: impl FnOnce(&mut Auditor)) {
        if let Some(auditor) = &mut self.auditor {
            pass(auditor);
        }
    }

    /// Takes an event of the world.
    pub fn event(&mut self, event: &world::Event) {
        delayed_plants::observe(event, &self.hosts);
        self.triggers.examine_probes(event.at);
        self.sampler.observe(event);
        let (host, node) = match event.host.and_then(|host| self.hosts.get(&host.0)) {
            Some((name, node)) => (Arc::clone(name), *node),
            None => (Arc::clone(&self.world_name), NodeId::NONE),
        };
        let Cause(cause) = event.cause;
        self.last_event = event.id + self.derived_events;
        let mut stamped =
            Stamped { id: self.last_event, at_ns: event.at.0, host, node, cause, what: event.what.clone() };
        if let Some(topic) = self.topics.rename(&mut stamped) {
            self.forget(&topic, event.at);
        }
        let is_node = match self.duplicates.voice(&stamped.host, node, &stamped.what) {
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
        } else {
            let node = self.duplicates.shared_id(&stamped.host).unwrap_or(node);
            self.follow_process(&Stamped { node, ..stamped.clone() });
            self.removals.observe_superseded(&stamped);
        }

        // The files show these sooner and more exactly than the messages do.
        let is_also_derived = matches!(stamped.what, Observation::QuorumState { .. } | Observation::Truncated { .. });
        if self.derives_events && is_also_derived {
            return;
        }
        self.keep(&stamped);
        self.audit(|auditor| if is_node { auditor.observe(stamped) } else { auditor.observe_superseded(stamped) });
    }

    /// Keeps an event for the trace and the failure timelines.
    fn keep(&mut self, event: &Stamped) {
        if let Some((of, lines)) = &mut self.trace
            && match of {
                TraceOf::All => true,
                TraceOf::Hosts(hosts) => hosts.iter().any(|host| **host == *event.host),
            }
        {
            lines.push(trace_line(event));
        }
        if matches!(event.what, Observation::BrokerCommitted { .. }) {
            self.fencings.push(event.clone());
        }
        if is_milestone(&event.what) {
            self.milestones.push(event.clone());
        } else if let Some(traffic) = &mut self.traffic {
            traffic.push(event.at_ns, event.clone());
        }
    }

    /// Takes a fact of the world.
    pub fn observe_fact(&mut self, fact: world::FactEvent) {
        if let Fact::ProducerIdCount { partition, count } = &fact.what {
            return self.sampler.set_producers(fact.host, partition, *count);
        }
        self.guards.observe_fact(&fact.what);
        self.triggers.observe_fact(&fact.what, fact.at);
        if let Some(log) = &mut self.log {
            log.observe_fact(&fact.what);
        }
        if let Fact::Muted { api, wait, .. } = fact.what {
            let until = self.muted_until.entry(api).or_default();
            *until = (*until).max(fact.at + wait);
        }
        if let Fact::BatchWritten { partition, .. } = &fact.what {
            self.changes.note(partition, fact.at);
        }
        if let Fact::ResponseJudged(_) = fact.what {
            *self.checked_responses.entry(fact.host.0).or_default() += 1;
        }
        let Some((host, node)) = self.hosts.get(&fact.host.0).cloned() else { return };
        if let Some(recorder) = &self.transcript {
            recorder.fact(fact.at.0, &host, &fact.what);
        }
        self.cluster.find_share_groups(&fact.what);
        self.duplicates.observe_fact(&fact.what);
        let node = self.duplicates.node_on(&host, node);
        let mut stamped = StampedFact::new(fact.after + self.derived_events, fact.at.0, host, node, fact.what);
        stamped.is_forced = fact.is_forced;
        self.processes.registrations.observe_fact(&stamped);
        if stamped.what.message().is_none() {
            self.disks.follow(fact.host, &stamped.what);
            self.properties.observe_fact(&stamped.what);
            self.changes.observe_fact(&stamped, &self.cluster);
            self.follow_directories(&stamped);
            if self.missing.observe_fact(&stamped) {
                self.processes.note_missing_log(&stamped.host);
            }
            self.topics.rename_fact(&mut stamped);
            if let Some(changing) = &mut self.budget.changing_voters {
                changing.observe_fact(&stamped);
            }
        }
        self.programs.observe_fact(&stamped);
        self.audit(|auditor| auditor.observe_fact(stamped));
    }

    fn follow_directories(&mut self, fact: &StampedFact) {
        let StampedFact { after: id, at_ns, node, .. } = *fact;
        let stamp = |what| Stamped { id, at_ns, host: Arc::clone(&fact.host), node, cause: 0, what };
        match &fact.what {
            Fact::DirectoryOffline { directory, why } => {
                // The budget must not rely on a process that lacks replicas, and that is about to be restarted.
                self.budget.observe(&stamp(Observation::ProcessEnded { how: ProcessEnd::Killed, why: String::new() }));
                self.milestones.push(stamp(Observation::Note { what: format!("takes {directory} offline: {why}") }));
                self.triggers.wake().notify_one();
            }
            Fact::ReplicaOffline { partition, .. } => {
                self.milestones.push(stamp(Observation::ReplicaOffline { partition: partition.clone() }));
            }
            _ => {}
        }
    }

    /// The name of a topic now belongs to another one, or to none.
    fn forget(&mut self, topic: &str, at: Time) {
        self.cluster.forget(topic, at);
        self.ends.forget(topic);
        self.guards.forget(topic);
        self.budget.forget(topic);
        if let Some(log) = &mut self.log {
            log.forget(topic);
        }
    }

    fn hit(&mut self, kind: ReachKind, partition: Option<&TopicPartition>, node: NodeId, at: Time) {
        self.goals.hit(kind, partition, at);
        self.triggers.hit(kind, partition, node, at);
        let scope = if kind.has_scope() { partition } else { None };
        let topic = scope.map(|partition| partition.topic.to_string());
        let term = EventTerm { kind, topic, partition: scope.map(|partition| partition.partition) };
        self.anchors.record_event(&TriggerEvent::Reached(term), node, at, &self.cluster);
        if let Some(log) = &mut self.log {
            log.hit(kind, partition, node, at);
        }
    }

    fn follow_process(&mut self, event: &Stamped) {
        self.processes.observe(event, self.duplicates.has_rival(&event.host));
    }

    fn follow(&mut self, event: &Stamped) {
        let at = Time(event.at_ns);
        self.triggers.observe(event);
        if let Some(log) = &mut self.log {
            log.observe(event);
        }
        if let Some(NamedEvent { kind, partition, node }) = event_of(event) {
            self.hit(kind, partition, node, at);
        }
        let mut changes = Vec::new();
        self.cluster.observe(event, &mut changes);
        match &event.what {
            Observation::Truncated { from, to, .. } if to < from => changes.push((ReachKind::Truncated, event.node)),
            Observation::FaultStruck { label, .. } => {
                self.triggers.observe_injection(label, at);
                self.anchors.record_event(&TriggerEvent::Struck(label.to_string()), NodeId::NONE, at, &self.cluster);
            }
            _ => {}
        }
        self.processes.registrations.observe(event);
        self.follow_process(event);
        self.missing.observe(event);
        // Beside traced nodes, only the clients have guards.
        if !self.processes.are_traced {
            self.guards.observe(event);
        }
        for (kind, node) in changes {
            self.hit(kind, partition_of(&event.what), node, at);
        }
        self.changes.observe(event, &self.cluster);
        self.ends.observe(event, &self.processes, &self.topics);
    }
}
