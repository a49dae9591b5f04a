//! [`CorruptReplicas`]: a broker lists them in each heartbeat, in a tagged field that Kafka's controllers ignore.

use collections::SortedSet;
use protocol::codec::RawTaggedField;
use protocol::messages::BrokerHeartbeatRequest;
use protocol::{TopicIdPartition, Uuid};

/// The number of the tagged field, behind that of the [`ReplicaLimit`](super::ReplicaLimit).
const TAG: u32 = 16_001;
/// A topic id and a partition.
const ENTRY_BYTES: usize = 20;

/// The replicas of a broker whose logs are corrupt and not repaired yet.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct CorruptReplicas(pub(super) SortedSet<TopicIdPartition>);

impl CorruptReplicas {
    pub fn set(&mut self, replica: TopicIdPartition, is_corrupt: bool) {
        if is_corrupt {
            self.0.insert(replica);
        } else {
            self.0.remove(&replica);
        }
    }

    /// The field for a heartbeat; `None` if no replica is corrupt.
    pub fn field(&self) -> Option<RawTaggedField> {
        let mut data = Vec::new();
        for replica in &self.0 {
            data.extend(replica.topic_id.0);
            data.extend(replica.partition.to_be_bytes());
        }
        (!data.is_empty()).then(|| RawTaggedField { tag: TAG, data: data.into() })
    }

    pub(super) fn of(request: &BrokerHeartbeatRequest) -> Self {
        let mut replicas = Self::default();
        for field in request.unknown_tagged_fields.iter().filter(|field| field.tag == TAG) {
            for entry in field.data.as_chunks::<ENTRY_BYTES>().0 {
                let topic_id = Uuid(*entry.first_chunk().expect("an entry begins with an id"));
                let partition = i32::from_be_bytes(*entry.last_chunk().expect("an entry ends with a number"));
                replicas.set(TopicIdPartition { topic_id, partition }, true);
            }
        }
        replicas
    }
}
