//! The state of a partition in a response to Metadata, as the event that a controller would report.

use protocol::{Offset, PartitionEpoch, TopicPartition, Uuid};
use report::gauges::PartitionState;
use runtime::Observation;

/// Metadata has no partition epochs, so the changes are counted.
pub(super) trait SeenState {
    /// Whether it differs from the state before. If so, it gets the next partition epoch.
    fn follows(&mut self, before: Option<&Self>) -> bool;

    fn committed(&self, partition: &TopicPartition, topic_id: Uuid, offset: Offset) -> Observation;
}

impl SeenState for PartitionState {
    fn follows(&mut self, before: Option<&Self>) -> bool {
        self.partition_epoch = before.map_or(0, |before| before.partition_epoch);
        let differs = before != Some(self);
        self.partition_epoch += i32::from(differs);
        differs
    }

    fn committed(&self, partition: &TopicPartition, topic_id: Uuid, offset: Offset) -> Observation {
        Observation::PartitionCommitted {
            partition: partition.clone(),
            topic_id,
            leader: self.leader,
            leader_epoch: self.leader_epoch,
            partition_epoch: PartitionEpoch(self.partition_epoch),
            isr: self.isr.clone(),
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            replicas: self.replicas.clone(),
            offset,
        }
    }
}
