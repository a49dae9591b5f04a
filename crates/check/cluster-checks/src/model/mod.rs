//! The cluster model: everything that the checks know about a run so far.
//!
//! The model is built only from what processes and the simulated world report. It shares no code with the broker. The
//! auditor applies each input once (`events`, `facts`), and then the checks read the result through `&Model`.
//!
//! For example, a leader reports that its high watermark has moved to 8. The model updates that replica, and adds its
//! batches below offset 8 to the committed log of the partition. C-HWSAFE then looks up the other in-sync replicas, and
//! fails if one of their logs ends below 8.
//!
//! | folder | contents |
//! |---|---|
//! | `partition`, `replica` | what was written and committed, and what each replica holds |
//! | `node` | nodes, hosts, processes and their disks |
//! | `metadata` | the metadata logs, the voters, and the committed metadata |
//! | `coordinators` | group and transaction coordinators |
//! | `clock` | each host's fault-adjusted clock and wall clock |
//! | `unseen` | what may have happened in a node that is observed from outside |

pub(crate) mod clock;
pub(crate) mod coordinators;
pub(crate) mod events;
pub(crate) mod facts;
pub(crate) mod metadata;
pub(crate) mod node;
pub(crate) mod partition;
pub(crate) mod replica;
pub(crate) mod track;
pub(crate) mod unseen;

use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use history::{Run, Setup};
use history_checks::Reason;
use protocol::run_time::Time;
use protocol::{NodeId, Offset, Str, TopicPartition, Uuid};
use runtime::WireMessage;

use crate::crashes::Crashes;
use crate::disk::parsed::ParsedDisks;
use crate::event::MessageTimes;
use crate::model::clock::AdjustedClocks;
use crate::model::clock::wall::WallClocks;
use crate::model::coordinators::Coordinators;
use crate::model::metadata::Metadata;
use crate::model::metadata::logs::MetadataLogs;
use crate::model::metadata::voter_sets::VoterSets;
use crate::model::node::host::Host;
use crate::model::node::limits::Limits;
use crate::model::node::takeovers::{DiskChange, Takeovers};
use crate::model::node::{Node, client_name};
use crate::model::partition::committed::CommittedLog;
use crate::model::partition::data_loss::Elected;
use crate::model::partition::lineage::{LogView, WriteStamp};
use crate::model::partition::written::{ProducerWrite, WrittenLog};
use crate::model::partition::{Partition, PartitionId, Partitions};
use crate::model::replica::Replica;
use crate::run_end::RunEnd;

history_checks::reasons! {
    /// Used by `answered-in-time`. Covers a follower that has reached the leader's log end but is not added to the ISR,
    /// until its broker registers again. The broker must have been fenced, and a late heartbeat must have unfenced it
    /// in the same broker epoch.
    FOLLOWER_SHUTTING_DOWN: ByDesign = "follower-shutting-down",
        "the follower's broker had begun a controlled shutdown";
}

/// Identifies a request by the node that has read it, its client id and its correlation id.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RequestKey {
    node: NodeId,
    client_id: Str,
    correlation_id: i32,
}

fn request_key(node: NodeId, request: &WireMessage) -> RequestKey {
    RequestKey {
        node,
        client_id: request.client_id.clone().unwrap_or_default(),
        correlation_id: request.correlation_id,
    }
}

/// The last metadata record about a broker.
struct BrokerRecord {
    offset: Offset,
    at: Time,
    epoch: i64,
    is_fenced: bool,
    /// Whether this record changed the broker from fenced to unfenced.
    has_unfenced: bool,
    /// Whether the broker has begun a controlled shutdown in this epoch. A record that leaves an unfenced broker
    /// unfenced marks the beginning. A late heartbeat may unfence the broker again later, but does not end the
    /// shutdown.
    is_shutting_down: bool,
}

/// An effect of the last event that a check cannot read from the rest of the model afterwards.
#[derive(Default)]
pub enum EventEffect {
    #[default]
    None,
    /// A node continues on another disk, on which `replaced_batches` of its known batches are replaced by others.
    SwitchedDisk {
        replaced_batches: usize,
        /// Whether a duplicate broker or its original has taken over, rather than an operator having changed the disk.
        is_other_process: bool,
    },
    /// A node has lost the disk with its metadata log.
    MetadataLogLost,
    /// A replica has become the leader.
    Elected(Elected),
    /// The controller has committed a new state of the event's partition.
    PartitionStateCommitted,
}

#[derive(Default)]
pub struct Model {
    pub setup: Setup,
    /// Whether the events are derived from the nodes' files and messages. The logs are then known exactly, but roles,
    /// high watermarks and log start offsets only as late as a message shows them.
    pub is_outside: bool,
    /// From outside: the true date at which the run began, as the time since 1970.
    pub start_date: Duration,
    /// The topics that allow unclean leader elections.
    pub unclean_topics: SortedSet<String>,
    /// The properties of each node, if they are known.
    pub limits: SortedMap<NodeId, Limits>,

    pub partitions: Partitions,
    /// The name of each topic. A recreated topic has a suffix, such as `orders~2`.
    pub topics: SortedMap<Uuid, Str>,
    /// When the deletion of each topic was first reported.
    pub topics_deleted_at: SortedMap<Uuid, Time>,
    /// For the client name of each deleted topic: the metadata offset at which a topic of that name was last recreated,
    /// or `i64::MAX` while no topic has the name.
    recreated_at: SortedMap<Str, Offset>,

    pub nodes: SortedMap<NodeId, Node>,
    pub hosts: SortedMap<Arc<str>, Host>,
    pub crashes: Crashes,
    pub takeovers: Takeovers,
    /// The nodes that have had a disk replaced.
    pub replaced_disks: SortedSet<NodeId>,
    /// How the next disk replacement differs from a complete wipe, and whether it keeps the metadata log.
    next_disk_change: Option<(DiskChange, bool)>,
    pub parsed_disks: ParsedDisks,
    pub clocks: AdjustedClocks,
    pub wall_clocks: WallClocks,
    /// When the link between two hosts was last disturbed by a fault, a slow message or an abandoned request.
    disturbed_at: SortedMap<[Arc<str>; 2], Time>,

    pub metadata: Metadata,
    pub metadata_logs: MetadataLogs,
    pub voters: VoterSets,
    /// All broker epochs of each broker. A broker epoch is the offset of the registration in the metadata log.
    registrations: SortedSet<(NodeId, i64)>,
    brokers: SortedMap<NodeId, BrokerRecord>,
    pub coordinators: Coordinators,

    /// When each request that had to wait for request memory got it.
    got_memory_at: SortedMap<RequestKey, Time>,
    /// When each waiting Fetch was woken and found that its fetch session was gone.
    lost_session_at: SortedMap<RequestKey, Time>,

    /// The partition of the last event.
    event_partition: Option<PartitionId>,
    pub event_effect: EventEffect,
    /// Set while a `BatchWritten` fact is checked: the batch's position, and its content if it has a producer id.
    pub batch_being_written: Option<(WriteStamp, Option<ProducerWrite>)>,
}

/// The key of the link between two hosts, which is the same for both directions.
fn link_key(one: &Arc<str>, other: &Arc<str>) -> [Arc<str>; 2] {
    [Arc::clone(one.min(other)), Arc::clone(one.max(other))]
}

impl Model {
    pub fn new(setup: &Setup, unclean_topics: SortedSet<String>, limits: SortedMap<NodeId, Limits>) -> Self {
        let voters: Vec<NodeId> = setup.nodes.iter().filter(|node| node.controller).map(|node| node.id).collect();
        Self { setup: setup.clone(), unclean_topics, limits, voters: VoterSets::new(&voters), ..Self::default() }
    }

    /// The partition of the event that is being checked, if the event has one.
    pub fn event_partition(&self) -> Option<&Partition> {
        Some(&self.partitions[self.event_partition?])
    }

    pub fn committed_log(&self, partition: &TopicPartition) -> Option<&CommittedLog> {
        Some(&self.partitions.get(partition)?.committed)
    }

    pub(crate) fn written_log(&self, partition: &TopicPartition) -> Option<&WrittenLog> {
        Some(&self.partitions.get(partition)?.written)
    }

    /// The node that became the leader in the partition's highest leader epoch.
    pub fn leader(&self, partition: &TopicPartition) -> Option<NodeId> {
        self.committed_log(partition)?.leader()
    }

    /// The replica that a node has under this partition's client name. The replica may belong to an earlier or later
    /// topic of that name.
    pub fn replica(&self, node: NodeId, partition: &TopicPartition) -> Option<&Replica> {
        self.replica_by_client_name(self.nodes.get(&node)?, &client_name(partition))
    }

    /// The replica that a node has under a name that clients use, such as `orders` rather than `orders~2`.
    pub(crate) fn replica_by_client_name(&self, node: &Node, name: &TopicPartition) -> Option<&Replica> {
        self.partitions[*node.partitions.get(name)?].replicas.get(&node.id)
    }

    /// See [`partition::Partition::replicated_end`]. It is zero from inside.
    pub(crate) fn replicated_end(&self, partition: &TopicPartition) -> Offset {
        self.partitions.get(partition).map_or(Offset::ZERO, |it| it.replicated_end)
    }

    /// Whether a permitted election has lost a batch of this producer's transactional id. From outside, any such
    /// election may have, because not every commit is seen.
    pub(crate) fn has_lost_batch_of(&self, producer: i64) -> bool {
        let has_lossy_election = || self.partitions.iter().any(|it| !it.committed.elections.is_empty());
        self.coordinators.loss_impact.is_producer_affected(producer) || self.is_outside && has_lossy_election()
    }

    /// Whether the node's process has ended. Its disk may then be in any state that recovery would repair.
    pub fn is_down(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(|node| node.started_at == Time::NEVER)
    }

    pub(crate) fn disturbed_at(&self, one: &Arc<str>, other: &Arc<str>) -> Option<Time> {
        self.disturbed_at.get(&link_key(one, other)).copied()
    }

    /// The input of the black-box checks, including the facts about groups.
    pub fn history<'a>(&self, end: &'a RunEnd) -> Run<'a> {
        let mut run = end.black_box();
        self.coordinators.add_to_history(&self.partitions, end, &mut run);
        run
    }

    /// The partition's written batches, and the view of them that this replica holds now. Returns `None` if the
    /// replica's log is not known. The log of a leader is known at least for its own epoch.
    pub(crate) fn current_log_of(&self, replica: &Replica) -> Option<(&WrittenLog, LogView<'_>)> {
        if replica.damage.has_misread_batches() && !replica.role.now().is_leader() {
            return None;
        }
        let log = self.written_log(&replica.partition)?;
        Some((log, log.lineage.view_of_epoch(replica.last_epoch?)?))
    }

    /// Whether a topic of this name was deleted, and the node's metadata lacked the recreated topic at some time since
    /// `from`.
    pub(crate) fn has_lacked_recreated_topic(&self, node: &Node, topic: &str, from: Time) -> bool {
        self.recreated_at.get(topic).is_some_and(|at| node.image_offset.possibly_held(from, |image| image < at))
    }

    /// Since when the node's metadata image has had a later leader epoch than the one in which its replica acts.
    pub(crate) fn leader_epoch_outdated_since(&self, node: &Node, replica: &Replica) -> Option<Time> {
        let later = (Excluded(replica.role.now().epoch), Unbounded);
        let (_, begins) = self.written_log(&replica.partition)?.epoch_metadata_offsets.range(later).next()?;
        node.image_offset.holds_since(Time::ZERO, |image| image >= begins)
    }

    /// Since when the node's metadata image has had a registration of `broker` with a later broker epoch than `epoch`.
    pub(crate) fn broker_epoch_outdated_since(&self, node: &Node, broker: NodeId, epoch: i64) -> Option<Time> {
        let (_, later) =
            self.registrations.range((Excluded((broker, epoch)), Unbounded)).next().filter(|it| it.0 == broker)?;
        node.image_offset.holds_since(Time::ZERO, |image| image.0 > *later)
    }

    /// Since when the node's metadata image has shown `broker` as unfenced, so that the broker may join an ISR
    /// (KIP-841, KIP-903). `epoch` is the broker epoch in the broker's Fetch, which is negative in old versions.
    pub(crate) fn isr_eligible_since(&self, node: &Node, broker: NodeId, epoch: i64) -> Option<Time> {
        let last = self.brokers.get(&broker).filter(|last| last.has_unfenced && (epoch < 0 || epoch == last.epoch))?;
        node.image_offset.holds_since(Time::ZERO, |image| *image >= last.offset)
    }

    /// When the controller unfenced a broker, unless the broker has been fenced or has begun to shut down since.
    fn unfenced_at(&self, broker: NodeId) -> Option<Time> {
        self.brokers.get(&broker).filter(|last| last.has_unfenced).map(|last| last.at)
    }

    /// The exemption for keeping an unfenced broker out of the ISR, if there is one.
    pub(crate) fn isr_ineligibility_reason(&self, broker: NodeId) -> Option<Reason> {
        self.brokers.get(&broker)?.is_shutting_down.then_some(FOLLOWER_SHUTTING_DOWN)
    }

    fn record_broker_state(&mut self, broker: NodeId, epoch: i64, is_fenced: bool, offset: Offset, at: Time) {
        self.registrations.insert((broker, epoch));
        let before = self.brokers.get(&broker);
        // A new quorum leader may report old records again.
        if before.is_some_and(|before| before.offset >= offset) {
            return;
        }

        let before = before.filter(|before| before.epoch == epoch);
        let is_shutting_down = before.is_some_and(|before| before.is_shutting_down || !before.is_fenced && !is_fenced);
        let has_unfenced = !is_fenced && before.is_some_and(|before| before.is_fenced);
        self.brokers.insert(broker, BrokerRecord { offset, at, epoch, is_fenced, has_unfenced, is_shutting_down });
    }

    /// When a node gave a request the memory that the request had waited for, if it had to wait.
    pub(crate) fn got_memory_at(&self, node: NodeId, request: &WireMessage) -> Option<Time> {
        self.got_memory_at.get(&request_key(node, request)).copied()
    }

    /// Whether this waiting Fetch was woken and found that its fetch session was gone.
    pub(crate) fn has_lost_session(&self, node: NodeId, request: &WireMessage) -> bool {
        let lost_at = self.lost_session_at.get(&request_key(node, request));
        lost_at.is_some_and(|at| Some(*at) >= request.read_at())
    }
}
