//! The cluster model: everything that the checks know about a run so far.
//!
//! The model is built only from what processes and the simulated world report. It shares no code with the broker. The
//! auditor applies each input once (`events`, `facts`), and then the checks read the result through `&Model`.
//!
//! For example, a leader reports that its high watermark has moved to 8. The model updates that replica, and adds its
//! batches below offset 8 to the committed log of the partition. C-HWSAFE then looks up the other in-sync replicas, and
//! fails if one of their logs ends below 8.
//!
//! | folder | has |
//! |---|---|
//! | `partition`, `replica` | what was written and committed, and what each replica holds |
//! | `node` | nodes, hosts, processes and their disks |
//! | `metadata` | the metadata logs, the voters, and the committed metadata |
//! | `coordinators` | group and transaction coordinators |
//! | `clock` | each host's fault-adjusted clock and wall clock |

pub(crate) mod clock;
pub(crate) mod coordinators;
pub(crate) mod events;
pub(crate) mod facts;
pub(crate) mod metadata;
pub(crate) mod node;
pub(crate) mod partition;
pub(crate) mod replica;
pub(crate) mod track;

use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use check::Reason;
use collections::{SortedMap, SortedSet};
use history::{Run, Setup};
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
use crate::model::partition::lineage::{Stamp, View};
use crate::model::partition::written::{Written, WrittenLog};
use crate::model::partition::{Partition, PartitionId, Partitions};
use crate::model::replica::Replica;
use crate::run_end::RunEnd;

check::reasons! {
    /// Used by `answered-in-time`. Covers a follower at the leader's end that is not added to the ISR, until its broker
    /// registers again. The broker must have been fenced, and a late heartbeat must have unfenced it in the same broker
    /// epoch.
    FOLLOWER_SHUTTING_DOWN: ByDesign = "follower-shutting-down",
        "the follower's broker had begun a controlled shutdown";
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

/// What the last event has changed, as far as the model does not show it afterwards.
#[derive(Default)]
pub enum Change {
    #[default]
    None,
    /// A node continues on another disk, which has other batches in place of `replaced_batches` known ones.
    OtherDisk {
        replaced_batches: usize,
        is_other_process: bool,
    },
    /// A node has lost the disk with its metadata log.
    MetadataLogLost,
    Elected(Elected),
    /// The controller has committed a new state of the event's partition.
    NewState,
}

#[derive(Default)]
pub struct Model {
    pub setup: Setup,
    /// The topics that allow unclean leader elections.
    pub unclean_topics: SortedSet<String>,
    pub limits: SortedMap<NodeId, Limits>,

    pub partitions: Partitions,
    /// The name of each topic. A recreated topic has a suffix, such as `orders~2`.
    pub topics: SortedMap<Uuid, Str>,
    /// When the deletion of each topic was first reported.
    pub deleted: SortedMap<Uuid, Time>,
    /// By the name that clients used for a deleted topic: the metadata offset at which the topic was last recreated. It
    /// is beyond all offsets while no topic has the name.
    recreated_at: SortedMap<Str, Offset>,

    pub nodes: SortedMap<NodeId, Node>,
    pub hosts: SortedMap<Arc<str>, Host>,
    pub crashes: Crashes,
    pub takeovers: Takeovers,
    /// The nodes that have had a disk replaced.
    pub replaced_disks: SortedSet<NodeId>,
    /// How the next replacement of a disk differs from a wipe, and whether the metadata log stays.
    next_disk_change: Option<(DiskChange, bool)>,
    pub parsed_disks: ParsedDisks,
    pub clocks: AdjustedClocks,
    pub wall_clocks: WallClocks,
    /// When the link between two hosts was last disturbed.
    disturbed_at: SortedMap<[Arc<str>; 2], Time>,

    pub metadata: Metadata,
    pub metadata_logs: MetadataLogs,
    pub voters: VoterSets,
    /// The epochs of each broker, which are the offsets of its registrations in the metadata log.
    registrations: SortedSet<(NodeId, i64)>,
    brokers: SortedMap<NodeId, BrokerRecord>,
    pub coordinators: Coordinators,

    /// When a request last got the memory that it had waited for.
    got_memory_at: SortedMap<RequestKey, Time>,
    /// When a Fetch was woken without its session.
    lost_session_at: SortedMap<RequestKey, Time>,

    /// The partition of the last event.
    event_partition: Option<PartitionId>,
    pub change: Change,
    /// While a `BatchWritten` fact is checked: the place of the batch, and what it means for its producer.
    pub writing: Option<(Stamp, Option<Written>)>,
}

/// The key of the link between two hosts.
fn link(one: &Arc<str>, other: &Arc<str>) -> [Arc<str>; 2] {
    [Arc::clone(one.min(other)), Arc::clone(one.max(other))]
}

impl Model {
    pub fn new(setup: &Setup, unclean_topics: SortedSet<String>, limits: SortedMap<NodeId, Limits>) -> Self {
        let voters: Vec<NodeId> = setup.nodes.iter().filter(|node| node.controller).map(|node| node.id).collect();
        Self { setup: setup.clone(), unclean_topics, limits, voters: VoterSets::new(&voters), ..Self::default() }
    }

    /// The partition of the event that is being checked, if it is about one.
    pub fn event_partition(&self) -> Option<&Partition> {
        Some(&self.partitions[self.event_partition?])
    }

    pub fn committed_log(&self, partition: &TopicPartition) -> Option<&CommittedLog> {
        Some(&self.partitions.get(partition)?.committed)
    }

    pub fn written_log(&self, partition: &TopicPartition) -> Option<&WrittenLog> {
        Some(&self.partitions.get(partition)?.written)
    }

    /// The node that began to lead the highest epoch.
    pub fn leader(&self, partition: &TopicPartition) -> Option<NodeId> {
        self.committed_log(partition)?.leader()
    }

    /// The replica that a node has under this partition's name. It may belong to another topic of that name.
    pub fn replica(&self, node: NodeId, partition: &TopicPartition) -> Option<&Replica> {
        self.replica_named(self.nodes.get(&node)?, &client_name(partition))
    }

    /// The replica that a node has under a name that clients use.
    pub fn replica_named(&self, node: &Node, name: &TopicPartition) -> Option<&Replica> {
        self.partitions[*node.partitions.get(name)?].replicas.get(&node.id)
    }

    /// Whether the node's process has ended. Its disk may then hold anything that a start would repair.
    pub fn is_down(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(|node| node.started_at == Time::NEVER)
    }

    pub fn disturbed_at(&self, one: &Arc<str>, other: &Arc<str>) -> Option<Time> {
        self.disturbed_at.get(&link(one, other)).copied()
    }

    /// What the black-box checks read, with the facts about groups.
    pub fn history<'a>(&self, end: &'a RunEnd) -> Run<'a> {
        let mut run = end.black_box();
        self.coordinators.add_to_history(&self.partitions, end, &mut run);
        run
    }

    /// The log of a replica as it is now, if that is known. A leader knows at least its own epoch.
    pub fn log_of(&self, replica: &Replica) -> Option<(&WrittenLog, View<'_>)> {
        if replica.damage.has_misread_batches() && !replica.role.now().leads() {
            return None;
        }
        let log = self.written_log(&replica.partition)?;
        Some((log, log.lineage.view(replica.last_epoch?)?))
    }

    /// Whether a topic of this name was deleted, and the node has lacked its successor at some moment from a time on.
    pub fn has_lacked(&self, node: &Node, topic: &str, from: Time) -> bool {
        self.recreated_at.get(topic).is_some_and(|at| node.image.ever(from, |image| image < at))
    }

    /// Since when the metadata of a node have had a later leader epoch than its replica.
    pub fn outdated_since(&self, node: &Node, replica: &Replica) -> Option<Time> {
        let later = (Excluded(replica.role.now().epoch), Unbounded);
        let (_, begins) = self.written_log(&replica.partition)?.leader_epochs.range(later).next()?;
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
        self.brokers.get(&broker)?.shuts_down.then_some(FOLLOWER_SHUTTING_DOWN)
    }

    fn record_broker_state(&mut self, broker: NodeId, epoch: i64, is_fenced: bool, offset: Offset) {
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

    /// When a request last got the memory of a node that it had waited for.
    pub fn got_memory_at(&self, node: NodeId, request: &WireMessage) -> Option<Time> {
        self.got_memory_at.get(&key_of(node, request)).copied()
    }

    /// Whether a change has woken this Fetch when its session was gone.
    pub fn has_lost_session(&self, node: NodeId, request: &WireMessage) -> bool {
        let lost_at = self.lost_session_at.get(&key_of(node, request));
        lost_at.is_some_and(|at| Some(*at) >= request.read_at())
    }
}
