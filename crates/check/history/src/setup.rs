//! What a scenario builds, as checkers know it before the run starts.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use protocol::{NodeId, TopicPartition};

use crate::topics::name_of;

/// The fault budget of a scenario: what may legally be lost.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub enum Keep {
    /// A majority of the controllers and one member of each maximal ISR keep their data. No acknowledged record may
    /// be lost.
    #[default]
    Committed,
    /// In addition, `min.insync.replicas` members stay reachable. The cluster must make progress all the time.
    Service,
    /// Unsynced data may be lost. The losses are counted in `Run::losses`.
    Nothing,
}

impl fmt::Display for Keep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Committed => "committed",
            Self::Service => "service",
            Self::Nothing => "nothing",
        })
    }
}

/// A node of the cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeInfo {
    /// `b1`.
    pub host: Arc<str>,
    pub id: NodeId,
    /// Whether the node has the role of a broker.
    pub broker: bool,
    /// Whether the node votes in the quorum.
    pub controller: bool,
}

/// A topic of the scenario.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopicInfo {
    pub name: String,
    pub partitions: i32,
    pub replicas: i16,
    /// `min.insync.replicas`.
    pub min_isr: i32,
}

/// What was built, known before the run starts.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Setup {
    pub nodes: Vec<NodeInfo>,
    pub topics: Vec<TopicInfo>,
    /// The fault budget.
    pub keep: Keep,
    /// The retention of the topics whose records may expire in the run. That of `__consumer_offsets` is the shortest
    /// time after which committed offsets may expire.
    pub kept: BTreeMap<String, Retention>,
    /// The compacted topics, with `delete.retention.ms`.
    pub compacted: BTreeMap<String, u64>,
    /// The topics to which loads write in transactions.
    pub transacted: Vec<String>,
    /// Whether faults set wall clocks wrong.
    pub clocks_lie: bool,
    /// Whether the cluster keeps eligible leader replicas (KIP-966).
    pub elr: bool,
    /// The longest time that a group may wait for its members in one state of a rebalance.
    pub rebalance_ns: u64,
    /// `producer.id.expiration.ms`. `None` means longer than any run.
    pub producers_expire_ms: Option<u64>,
}

/// How much a topic retains.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Retention {
    /// `retention.ms`; `None` if it is unlimited, or longer than the run.
    pub ms: Option<u64>,
    /// `retention.bytes`; `None` if it is unlimited.
    pub bytes: Option<u64>,
}

impl Retention {
    /// Whether it may move the start of a log within a real run, which is taken to be shorter than a day.
    pub fn may_act(&self) -> bool {
        self.bytes.is_some() || self.ms.is_some_and(|ms| ms < 86_400_000)
    }
}

impl Setup {
    /// Whether a partition may hold transactions. Their markers have offsets and timestamps, but no consumer returns
    /// them.
    pub fn is_transacted(&self, partition: &TopicPartition) -> bool {
        self.transacted.iter().any(|topic| topic == name_of(&partition.topic))
    }

    /// `delete.retention.ms` if the topic is compacted.
    #[inline]
    pub fn compacted(&self, partition: &TopicPartition) -> Option<u64> {
        self.compacted.get(name_of(&partition.topic)).copied()
    }

    /// Whether committed records of a partition may be lost after this number of nodes has crashed.
    pub fn may_vanish(&self, partition: &TopicPartition, crashed: usize) -> bool {
        let name = name_of(&partition.topic);
        let topic = self.topics.iter().find(|topic| name_of(&topic.name) == name);
        !self.elr || topic.is_none_or(|topic| crashed as i32 >= topic.min_isr.min(topic.replicas.into()))
    }

    pub fn voters(&self) -> usize {
        self.nodes.iter().filter(|node| node.controller).count()
    }

    /// Every partition of every topic, in order.
    pub fn partitions(&self) -> impl Iterator<Item = TopicPartition> + '_ {
        self.topics.iter().flat_map(|topic| (0..topic.partitions).map(|n| TopicPartition::new(topic.name.as_str(), n)))
    }
}
