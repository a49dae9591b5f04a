//! The result of a consumer's last scan of its partitions for requests to send.
//!
//! One response can bring an event for each of thousands of partitions. Taking such an event rarely makes a request
//! possible, so the consumer keeps this summary and scans again only if one may be possible.

use std::sync::Arc;

use collections::{SortedMap, SortedSet};
use protocol::{Monotonic, NodeId, TopicPartition};

use super::position::PartitionState;
use crate::metadata::Metadata;
use crate::wake::Wake;

/// While a scan is valid, another scan would send no request. Every response and every seek discards it.
pub(super) struct Scan {
    metadata: Arc<Metadata>,
    /// The earliest time at which a partition's back-off ends.
    pub(super) wake_at: Wake,
    /// When the first preferred read replica expires.
    pub(super) read_replica_expiry: Monotonic,
    /// Whether a partition waits for a leader.
    pub(super) lacks_leader: bool,
    /// In Java-compatible mode: for each node, the number of partitions with events that the caller has not taken.
    pub(super) unread: SortedMap<NodeId, usize>,
}

impl Scan {
    pub(super) fn new(metadata: Arc<Metadata>) -> Self {
        Self {
            metadata,
            wake_at: Wake::NEVER,
            read_replica_expiry: Monotonic::NEVER,
            lacks_leader: false,
            unread: SortedMap::new(),
        }
    }

    pub(super) fn is_valid(&self, metadata: &Arc<Metadata>, now: Monotonic) -> bool {
        Arc::ptr_eq(&self.metadata, metadata) && now < self.wake_at.at && now < self.read_replica_expiry
    }

    /// Records that the caller has taken the last event of a partition. Returns whether the scan stays valid, which is
    /// the case if the partition's node cannot be fetched from yet.
    pub(super) fn on_partition_drained(
        &mut self,
        partition: &TopicPartition,
        state: &PartitionState,
        busy_nodes: &SortedSet<NodeId>,
        now: Monotonic,
    ) -> bool {
        let Some((mut node, _)) = self.metadata.leader(&partition.topic, partition.partition) else { return false };
        if state.offset().is_none() || state.not_before.at > now {
            return false;
        }
        if let Some((read_replica, until)) = state.read_replica {
            if !self.metadata.brokers.contains_key(&read_replica) {
                return false;
            }
            self.read_replica_expiry = self.read_replica_expiry.min(until);
            node = read_replica;
        }

        if let Some(unread) = self.unread.get_mut(&node) {
            *unread -= 1;
            if *unread > 0 {
                return true;
            }
        }
        busy_nodes.contains(&node)
    }
}
