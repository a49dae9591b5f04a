//! The nodes with their replicas, the logs of all partitions, and the names of topics.

use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use check::Reason;
use collections::{SortedMap, SortedSet};
use protocol::run_time::Time;
use protocol::{NodeId, Offset, Str, TopicPartition, Uuid};
use runtime::observation::ReplicaRole;
use runtime::{CoordinatorStep, Fact, Observation, WireMessage};

use crate::by_partition::ByPartition;
use crate::event::{MessageTimes, Stamped, StampedFact, partition_of};
use crate::known;
use crate::rules::model::limits::Limits;
use crate::rules::model::lineage::{Gaps, View};
use crate::rules::model::log::Log;
pub use crate::rules::model::node::{Node, client_name, client_topic};
use crate::rules::model::replica::Replica;
use crate::rules::model::voter::Voter;
use crate::rules::model::waiting::Waiting;
use crate::rules::model::wall_clock::WallClock;
use crate::run_end::HostDisk;
use crate::stopwatch::Stopwatches;

check::reasons! {
    /// Used by C-PROMPT. Covers a follower at the leader's end that is not added to the ISR, until its broker registers
    /// again. The broker must have been fenced, and a late heartbeat must have unfenced it in the same broker epoch.
    FOLLOWER_SHUTTING_DOWN: ByDesign = "follower-shutting-down", "the follower's broker had begun a controlled shutdown";
}

/// The node that has read a request, its client id and its correlation id.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RequestKey {
    node: NodeId,
    client_id: Str,
    correlation_id: i32,
}

fn key_of(node: NodeId, request: &WireMessage) -> RequestKey {
    RequestKey {
        node,
        client_id: request.client_id.clone().unwrap_or_default(),
        correlation_id: request.correlation_id,
    }
}

/// The last metadata record about a broker.
struct BrokerRecord {
    offset: Offset,
    epoch: i64,
    is_fenced: bool,
    /// Whether this record has unfenced it.
    unfences: bool,
    /// Whether a record of this epoch has left it unfenced, which begins a shutdown. A late heartbeat may unfence it
    /// again afterwards, but does not end that.
    shuts_down: bool,
}

#[derive(Default)]
pub struct Cluster {
    pub limits: SortedMap<NodeId, Limits>,
    pub voters: Vec<NodeId>,
    /// The voters on which each node acts instead, and since when, if the log names them.
    pub adopted_voters: SortedMap<NodeId, (Vec<NodeId>, Time)>,
    pub nodes: SortedMap<NodeId, Node>,
    /// By the names that checkers use.
    pub logs: ByPartition<Log>,
    /// The name that checkers use for each topic.
    pub topics: SortedMap<Uuid, Str>,
    /// The ids of deleted topics.
    pub deleted: SortedSet<Uuid>,
    /// By the name of a deleted topic, as clients use it: the offset of the metadata at which the name got its last
    /// topic. It is beyond all offsets while the name has none.
    replaced: SortedMap<Str, Offset>,
    /// The epochs of each broker, which are the offsets of its registrations in the metadata.
    registrations: SortedSet<(NodeId, i64)>,
    brokers: SortedMap<NodeId, BrokerRecord>,
    /// The hosts whose processes have been a node.
    pub hosts_of_nodes: SortedSet<Arc<str>>,
    /// By host: the files that were damaged while its process was not the node.
    unclaimed_damage: SortedMap<Arc<str>, SortedSet<String>>,
    pub stopwatches: Stopwatches,
    /// By host, for those that a fault has concerned.
    pub wall_clocks: SortedMap<Arc<str>, WallClock>,
    /// When a request last got the memory that it had waited for: by node, client id and correlation id.
    got_memory_at: SortedMap<RequestKey, Time>,
    /// When a Fetch was woken without its session.
    lost_session_at: SortedMap<RequestKey, Time>,
}

impl Cluster {
    pub fn replica(&self, node: NodeId, partition: &TopicPartition) -> Option<&Replica> {
        self.nodes.get(&node)?.replicas.get(&client_name(partition))
    }

    /// The log of a replica as it is now, if that is known. A leader knows at least its own epoch.
    pub fn log_of(&self, replica: &Replica) -> Option<(&Log, View<'_>)> {
        if replica.damage.has_misread_batches() && !replica.role.now().leads() {
            return None;
        }
        let log = self.logs.get(&replica.partition)?;
        Some((log, log.lineage.view(replica.last_epoch?)?))
    }

    /// Whether a topic of this name was deleted, and the node has lacked its successor at some moment from a time on.
    pub fn has_lacked(&self, node: &Node, topic: &str, from: Time) -> bool {
        self.replaced.get(topic).is_some_and(|at| node.image.ever(from, |image| image < at))
    }

    /// Since when the metadata of a node have had a later leader epoch than its replica.
    pub fn outdated_since(&self, node: &Node, replica: &Replica) -> Option<Time> {
        let later = (Excluded(replica.role.now().epoch), Unbounded);
        let (_, begins) = self.logs.get(&replica.partition)?.leader_epochs.range(later).next()?;
        node.image.holds_since(Time::ZERO, |image| image >= begins)
    }

    /// Since when the metadata of a node have had a later registration of a broker than that with this epoch.
    pub fn superseded_since(&self, node: &Node, broker: NodeId, epoch: i64) -> Option<Time> {
        let (_, later) =
            self.registrations.range((Excluded((broker, epoch)), Unbounded)).next().filter(|it| it.0 == broker)?;
        node.image.holds_since(Time::ZERO, |image| image.0 > *later)
    }

    /// Since when the metadata of a node have shown a broker as unfenced, as an ISR needs it (KIP-841, KIP-903).
    /// `epoch` is that of the broker's Fetch, which is negative in old versions.
    pub fn eligible_since(&self, node: &Node, broker: NodeId, epoch: i64) -> Option<Time> {
        let last = self.brokers.get(&broker).filter(|last| last.unfences && (epoch < 0 || epoch == last.epoch))?;
        node.image.holds_since(Time::ZERO, |image| *image >= last.offset)
    }

    pub fn why_ineligible(&self, broker: NodeId) -> Option<Reason> {
        let reason = FOLLOWER_SHUTTING_DOWN;
        self.brokers.get(&broker)?.shuts_down.then_some(reason)
    }

    fn broker_changed(&mut self, broker: NodeId, epoch: i64, is_fenced: bool, offset: Offset) {
        self.registrations.insert((broker, epoch));
        let before = self.brokers.get(&broker);
        // A new leader of the quorum may report the past again.
        if before.is_none_or(|before| before.offset < offset) {
            let before = before.filter(|before| before.epoch == epoch);
            let shuts_down = before.is_some_and(|before| before.shuts_down || !before.is_fenced && !is_fenced);
            let unfences = !is_fenced && before.is_some_and(|before| before.is_fenced);
            self.brokers.insert(broker, BrokerRecord { offset, epoch, is_fenced, unfences, shuts_down });
        }
    }

    pub fn observe(&mut self, event: &Stamped) {
        self.stopwatches.observe(event);
        match &event.what {
            Observation::BrokerCommitted { broker, epoch, fenced, offset } => {
                self.broker_changed(*broker, epoch.0, *fenced, *offset);
            }
            Observation::PartitionCommitted { partition, topic_id, offset, leader_epoch, .. } => {
                self.logs.of(partition).leader_epochs.entry(*leader_epoch).or_insert(*offset);
                self.topics.insert(*topic_id, partition.topic.clone());
                if !self.deleted.contains(topic_id) {
                    self.replaced.entry(client_topic(&partition.topic)).and_modify(|at| *at = (*at).min(*offset));
                }
            }
            Observation::ReplicaAssigned { partition, topic_id } => {
                self.topics.insert(*topic_id, partition.topic.clone());
            }
            // A new leader of the quorum may report the past again.
            Observation::TopicDeleted { topic, topic_id, .. } => {
                if self.deleted.insert(*topic_id) {
                    self.replaced.insert(client_topic(topic), Offset(i64::MAX));
                }
            }
            _ if event.node.is_none() => {}
            _ => self.observe_node(event),
        }
    }

    /// Takes an event of a process whose id another one has. What it commits as a leader reaches its followers.
    pub fn observe_superseded(&mut self, event: &Stamped) {
        match &event.what {
            Observation::HighWatermark { partition, role: ReplicaRole::Leader, leader_epoch, to, .. } => {
                self.logs.of(partition).commit(*leader_epoch, *to);
            }
            Observation::ProcessStarted => drop(self.unclaimed_damage.remove(&event.host)),
            _ => {}
        }
    }

    /// The process that has found this disk is the node from now on.
    pub fn before_start(&mut self, disk: &HostDisk) {
        let Some(node) = self.nodes.get_mut(&disk.node) else { return };
        node.before_start(disk);
        for path in self.unclaimed_damage.remove(&disk.host).unwrap_or_default() {
            node.checkpoints.damaged(&path);
            node.damaged(&path, None);
        }
    }

    fn observe_node(&mut self, event: &Stamped) {
        let limits = &self.limits;
        let node = self.nodes.entry(event.node).or_insert_with(|| Node::new(event, limits.get(&event.node).copied()));
        if let Some(partition) = partition_of(&event.what) {
            let log = self.logs.of(partition);
            if let Observation::LogOpened { start, end, .. } = event.what {
                node.has_opened = true;
                log.misread_committed = log.misread_committed.max(node.misread_high_watermark(partition, start, end));
            }
            return node.replica_of(partition).observe(event, log);
        }
        match &event.what {
            Observation::ProcessStarted => {
                if node.host != event.host {
                    // Nobody saw where the twin got its logs.
                    for log in self.logs.values_mut() {
                        log.lineage.add_gaps(event.node, Offset::ZERO..Offset(i64::MAX), Gaps::Copied(None));
                    }
                }
                node.host = Arc::clone(&event.host);
                node.started_at = event.at();
                self.hosts_of_nodes.insert(Arc::clone(&event.host));
            }
            Observation::ImageApplied { offset, .. } => node.image.set(event.at(), *offset),
            Observation::ProcessEnded { .. } => {
                node.started_at = Time::NEVER;
                node.has_opened = false;
                node.image.set(event.at(), Offset::ZERO);
                for replica in node.replicas.values_mut() {
                    replica.go_offline(event.at());
                }
                node.voter = Voter::default();
                node.waiting = Waiting::default();
            }
            Observation::DiskReplaced => {
                for replica in node.replicas.values_mut() {
                    // A twin has a copy of the files. The next start tells which are there.
                    replica.lose_epochs();
                }
            }
            _ => node.voter.observe(event),
        }
    }

    fn replica_mut(&mut self, node: NodeId, partition: &TopicPartition) -> Option<&mut Replica> {
        self.nodes.get_mut(&node)?.replicas.get_mut(&client_name(partition))
    }

    /// When a request last got the memory of a node that it had waited for.
    pub fn got_memory_at(&self, node: NodeId, request: &WireMessage) -> Option<Time> {
        self.got_memory_at.get(&key_of(node, request)).copied()
    }

    /// Whether a change has woken this Fetch when its session was gone.
    pub fn has_lost_session(&self, node: NodeId, request: &WireMessage) -> bool {
        let lost_at = self.lost_session_at.get(&key_of(node, request));
        lost_at.is_some_and(|at| Some(*at) >= request.read_at())
    }

    pub fn observe_fact(&mut self, fact: &StampedFact) {
        self.stopwatches.observe_fact(fact);
        match &fact.what {
            Fact::Hindered { by, begins } => {
                known::of(&mut self.wall_clocks, &fact.host).hindered(*by, *begins, fact.at())
            }
            Fact::ClockSet { before_ns, after_ns, .. } if before_ns < after_ns => {
                known::of(&mut self.wall_clocks, &fact.host).stepped_at = Some(fact.at());
            }
            Fact::FileDamaged { path, next } => match self.nodes.get_mut(&fact.node) {
                Some(node) => node.damaged(path, next.as_deref()),
                None => _ = known::of(&mut self.unclaimed_damage, &fact.host).insert(path.clone()),
            },
            Fact::VotersAdopted { voters, .. } => {
                self.adopted_voters.insert(fact.node, (voters.keys().copied().collect(), fact.at()));
            }
            Fact::RequestGotMemory { client_id, correlation_id } => {
                let client_id = client_id.as_ref().map(Str::detached).unwrap_or_default();
                let key = RequestKey { node: fact.node, client_id, correlation_id: *correlation_id };
                self.got_memory_at.insert(key, fact.at());
            }
            Fact::FetchLostSession { client_id, correlation_id, image } => {
                if let Some(node) = self.nodes.get_mut(&fact.node).filter(|node| node.host == fact.host) {
                    node.image.set(fact.at(), *image);
                }
                let key =
                    RequestKey { node: fact.node, client_id: client_id.detached(), correlation_id: *correlation_id };
                self.lost_session_at.insert(key, fact.at());
            }
            Fact::ProducerExpired { partition, id, .. } => {
                self.logs.of(partition).expired.insert(*id, fact.at());
            }
            Fact::Coordinator {
                partition, step: step @ (CoordinatorStep::Serves | CoordinatorStep::Ended), ..
            } => {
                if let Some(replica) = self.replica_mut(fact.node, partition) {
                    replica.loaded_at = matches!(step, CoordinatorStep::Serves).then_some(fact.at());
                }
            }
            Fact::Coordinator { step: CoordinatorStep::TooLarge, .. } => {
                if let Some(node) = self.nodes.get_mut(&fact.node) {
                    node.too_large_at = Some(fact.at());
                }
            }
            Fact::FollowerThrottled { partition, follower } => {
                if let Some(leader) =
                    self.replica_mut(fact.node, partition).filter(|it| !it.isr.now().contains(follower))
                {
                    leader.throttled_at.insert(*follower, fact.at());
                }
            }
            _ => {}
        }
    }
}
