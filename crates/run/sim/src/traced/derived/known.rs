//! What is known of the whole cluster: its committed metadata, and how far each leader has written.

use std::time::Duration;

use collections::{SortedMap, SortedSet};
use protocol::run_time::Time;
use protocol::topics::TRANSACTIONS_TOPIC;
use protocol::{LeaderEpoch, NodeId, Offset, PartitionEpoch, Str, TopicPartition, Uuid};
use runtime::{Fact, Observation};
use scenario::{Effective, Scenario, timers};

use crate::traced::metadata_log::LogEnd;
use crate::traced::partition_id::PartitionId;

/// What Wavetank's node would have reported.
pub(crate) enum Report {
    Event(Observation),
    Fact(Fact),
}

impl Report {
    /// Whether it says that records are committed or acknowledged.
    pub const fn is_promise(&self) -> bool {
        use Observation::{Acknowledged, HighWatermark, QuorumHighWatermark, Served};
        matches!(
            self,
            Self::Event(HighWatermark { .. } | Acknowledged { .. } | Served { .. } | QuorumHighWatermark { .. })
        )
    }
}

/// What a message or the files of the voters have shown of the metadata log.
pub(crate) struct MetadataProgress {
    pub leader: NodeId,
    pub epoch: LeaderEpoch,
    /// The leader's log has `records` after this.
    pub after: LogEnd,
    pub records: protocol::Chunks,
    /// The records below this offset are committed.
    pub committed: Offset,
}

#[derive(Default)]
pub(super) struct KnownPartition {
    pub leaders: SortedMap<LeaderEpoch, NodeId>,
    pub partition_epoch: Option<PartitionEpoch>,
    pub isr: Vec<NodeId>,
    pub min_isr: u32,
    /// The end of what the leader of each epoch has written.
    pub epoch_ends: SortedMap<LeaderEpoch, Offset>,
    /// The highest epoch in which each node has had a role, in any process.
    pub last_roles: SortedMap<NodeId, LeaderEpoch>,
}

#[derive(Default)]
pub(super) struct Known {
    /// The time of the input that is being processed.
    pub now: Time,
    pub partitions: SortedMap<PartitionId, KnownPartition>,
    pub names: SortedMap<Uuid, Str>,
    /// The present id of each name.
    pub ids: SortedMap<Str, Uuid>,

    /// The logs that a process has found after a crash, until one shows that it has opened them. That may be a later
    /// process, which has found them clean.
    pub unseen_recoveries: SortedSet<(NodeId, TopicPartition)>,
    /// The brokers whose present process has responded to a client or to another broker.
    pub serving: SortedSet<NodeId>,

    pub voters: Vec<NodeId>,
    /// The end of what the leader of each epoch of the quorum has written, with that leader.
    pub quorum_epochs: SortedMap<LeaderEpoch, (NodeId, Offset)>,
    /// How far the metadata log of each voter is durable.
    pub durable_ends: SortedMap<NodeId, LogEnd>,

    /// `min.insync.replicas` of the scenario's topics.
    pub min_isrs: SortedMap<String, u32>,
    pub default_min_isr: u32,
    /// `transactional.id.expiration.ms`.
    pub id_lifetime: Duration,

    /// Those that were not taken yet, each with its node.
    pub reports: Vec<(NodeId, Report)>,
    pub metadata_progress: Vec<MetadataProgress>,
}

impl Known {
    pub fn new(scenario: &Scenario) -> Self {
        let effective = Effective::of(scenario);
        let number = |name| timers::number(scenario, name);
        let of_topics = scenario.topics.iter().map(|topic| (topic.name.value.clone(), effective.min_isr(topic)));
        let of_transactions = (TRANSACTIONS_TOPIC.to_owned(), number("transaction.state.log.min.isr") as u32);
        Self {
            voters: scenario.cluster.controller_hosts().iter().map(|host| history::hosts::node_id(host)).collect(),
            min_isrs: of_topics.chain([of_transactions]).collect(),
            default_min_isr: number("min.insync.replicas") as u32,
            id_lifetime: Duration::from_millis(number("transactional.id.expiration.ms") as u64),
            ..Self::default()
        }
    }

    /// Takes a committed change of a partition.
    pub fn observe(&mut self, what: &Observation) {
        let Observation::PartitionCommitted {
            partition,
            topic_id,
            leader,
            leader_epoch,
            partition_epoch,
            isr,
            replicas,
            ..
        } = what
        else {
            return;
        };
        self.names.insert(*topic_id, partition.topic.clone());
        self.ids.insert(partition.topic.clone(), *topic_id);

        let known = self.partitions.entry((*topic_id, partition.partition)).or_default();
        known.leaders.insert(*leader_epoch, *leader);
        known.partition_epoch = Some(*partition_epoch);
        known.isr.clone_from(isr);
        let min_isr = self.min_isrs.get(&*partition.topic).unwrap_or(&self.default_min_isr);
        known.min_isr = (*min_isr).min(replicas.len() as u32);
    }

    pub fn report(&mut self, node: NodeId, what: Observation) {
        self.reports.push((node, Report::Event(what)));
    }

    pub fn report_fact(&mut self, node: NodeId, what: Fact) {
        self.reports.push((node, Report::Fact(what)));
    }
}
