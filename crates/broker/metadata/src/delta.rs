//! [`Delta`]: the changes of one batch of records.

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::{NodeId, Offset, Str, TopicIdPartition, Uuid};

use crate::broker::{BrokerRegistration, ControllerRegistration};
use crate::partition::PartitionRegistration;
use crate::resource::ConfigResource;

/// A change by one record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Change {
    /// A topic was created. Its partitions follow as further changes.
    TopicCreated { id: Uuid, name: Str },
    /// A topic was removed with all its partitions.
    TopicRemoved {
        id: Uuid,
        name: Str,
        /// The last state of its partitions.
        partitions: BTreeMap<i32, Arc<PartitionRegistration>>,
    },
    /// A partition was created (`old` is `None`) or changed.
    Partition {
        id: TopicIdPartition,
        topic: Str,
        old: Option<Arc<PartitionRegistration>>,
        new: Arc<PartitionRegistration>,
    },
    /// A broker was registered, changed, or unregistered (`new` is `None`).
    Broker { id: NodeId, old: Option<Arc<BrokerRegistration>>, new: Option<Arc<BrokerRegistration>> },
    /// A controller registered.
    Controller { new: Arc<ControllerRegistration> },
    /// A configuration value was set, or removed (`value` is `None`).
    Config { resource: ConfigResource, name: Str, value: Option<Str> },
    /// A feature got a level. Level 0 removes the feature.
    Feature { name: Str, level: i16 },
}

/// A change and the offset of its record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Changed {
    /// The offset of the record. For records of a metadata transaction it is that of the transaction's end.
    pub offset: Offset,
    pub change: Change,
}

/// All changes of one batch, in the order of their records.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Delta {
    /// One entry for each record that changed something.
    pub changes: Vec<Changed>,
}

impl Delta {
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    /// The partitions that were created or changed, each with the topic's name and its state *after the whole batch*.
    pub fn partitions(&self) -> BTreeMap<TopicIdPartition, (&Str, &Arc<PartitionRegistration>)> {
        let mut last = BTreeMap::new();
        for Changed { change, .. } in &self.changes {
            match change {
                Change::Partition { id, topic, new, .. } => {
                    last.insert(*id, (topic, new));
                }
                Change::TopicRemoved { id, .. } => last.retain(|partition, _| partition.topic_id != *id),
                _ => {}
            }
        }
        last
    }

    /// The topics that were removed.
    pub fn removed_topics(&self) -> impl Iterator<Item = (Uuid, &Str, &BTreeMap<i32, Arc<PartitionRegistration>>)> {
        self.changes.iter().filter_map(|changed| match &changed.change {
            Change::TopicRemoved { id, name, partitions } => Some((*id, name, partitions)),
            _ => None,
        })
    }

    /// The brokers that were registered, changed or unregistered.
    pub fn brokers(&self) -> impl Iterator<Item = NodeId> {
        self.changes.iter().filter_map(|changed| match &changed.change {
            Change::Broker { id, .. } => Some(*id),
            _ => None,
        })
    }
}
