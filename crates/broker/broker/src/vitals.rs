//! The state of a node, for metrics. It is collected on demand and not stored.
//!
//! [`Watcher::look`] asks each shard for its partitions, and reads the metadata image, the quorum status and the
//! listeners' counters. Each shard counts the traffic of its own partitions, which costs a few additions per batch and
//! needs no shared counter.

use std::sync::Arc;

use protocol::{ApiKey, Monotonic, NodeId};
use runtime::Env;
use tokio::sync::oneshot;
use transport::server::Counters;

use crate::controller_link::{self, BrokerState};
use crate::image::ImageCell;
use crate::quorum;
use crate::shard::{ShardMessage, Shards};

pub use coordinator::Census;

pub use crate::shard::vitals::{CleanerVitals, PartitionVitals, ShardVitals, Traffic, TransactionPhase};

/// Counts of brokers, topics and partitions, from this node's metadata image.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ClusterVitals {
    pub active_brokers: usize,
    pub fenced_brokers: usize,
    pub topics: usize,
    pub partitions: usize,
    /// Partitions without a leader.
    pub offline_partitions: usize,
    /// Partitions that are not led by their preferred leader.
    pub preferred_imbalance: usize,
}

/// The state of a node at one point in time.
#[derive(Clone, Debug)]
pub struct Vitals {
    pub node: NodeId,
    /// The state of the broker; `None` if the node is only a controller.
    pub state: Option<BrokerState>,
    pub quorum: quorum::Status,
    pub cluster: ClusterVitals,
    pub shards: Vec<ShardVitals>,
    /// The state of the log cleaner; `None` if the node is only a controller.
    pub cleaner: Option<CleanerVitals>,
    /// The time at which this state was collected.
    pub now: Monotonic,
    /// The counters of each listener, by name.
    pub listeners: Vec<(String, Arc<Counters>)>,
}

impl Vitals {
    /// Whether this node is the active controller.
    pub fn is_active_controller(&self) -> bool {
        self.quorum.leader == Some(self.node)
    }

    /// The APIs that clients have used on a listener.
    pub fn apis(counters: &Counters) -> impl Iterator<Item = ApiKey> {
        ApiKey::ALL.iter().copied().filter(|key| counters.requests(*key) > 0)
    }
}

/// Collects the [`Vitals`] of a node. Clones are cheap, and may outlive the node.
#[derive(Clone)]
pub struct Watcher {
    pub(crate) env: Env,
    pub(crate) node: NodeId,
    pub(crate) image: ImageCell,
    pub(crate) quorum: quorum::Handle,
    pub(crate) broker: Option<(controller_link::Handle, Shards)>,
    pub(crate) listeners: Vec<(String, Arc<Counters>)>,
}

impl std::fmt::Debug for Watcher {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Watcher({})", self.node)
    }
}

impl Watcher {
    pub const fn env(&self) -> &Env {
        &self.env
    }

    /// How many entries of `log.dirs` are offline.
    pub fn offline_directories(&self) -> usize {
        self.broker.as_ref().map_or(0, |(_, shards)| shards.directories().offline_count())
    }

    /// Collects the current state of the node.
    pub async fn look(&self) -> Vitals {
        // All shards are asked before the first response is awaited, so that they work in parallel.
        let mut shards = Vec::new();
        if let Some((_, handle)) = &self.broker {
            let mut responses = Vec::new();
            for index in 0..handle.count() {
                let (reply, response) = oneshot::channel();
                handle.post(index, ShardMessage::Vitals(reply));
                responses.push(response);
            }
            for response in responses {
                shards.extend(response.await);
            }
        }

        Vitals {
            node: self.node,
            state: self.broker.as_ref().map(|(link, _)| link.status().state),
            quorum: self.quorum.status(),
            cluster: self.summarize_cluster(),
            shards,
            cleaner: self.broker.as_ref().map(|(_, shards)| shards.cleaner()),
            now: self.env.mono(),
            listeners: self.listeners.clone(),
        }
    }

    fn summarize_cluster(&self) -> ClusterVitals {
        let image = self.image.load();
        let fenced_brokers = image.brokers().filter(|broker| broker.fenced).count();
        let mut cluster = ClusterVitals {
            active_brokers: image.brokers().len() - fenced_brokers,
            fenced_brokers,
            ..ClusterVitals::default()
        };

        for topic in image.topics() {
            cluster.topics += 1;
            for partition in topic.partitions.values() {
                cluster.partitions += 1;
                cluster.offline_partitions += usize::from(partition.leader.is_none());
                cluster.preferred_imbalance += usize::from(partition.replicas.first() != Some(&partition.leader));
            }
        }
        cluster
    }
}
