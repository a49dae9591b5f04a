//! The partitions that a load reads, and where their reads stand in the history.

use collections::SortedMap;
use history::LoadInfo;
use protocol::{Str, TopicPartition};
use scenario::Load;

#[derive(Clone)]
pub(crate) struct ReadPartitions {
    /// In the order of the scenario.
    pub topics: Vec<Str>,
    pub partitions: SortedMap<TopicPartition, Place>,
}

#[derive(Clone, Copy)]
pub(crate) struct Place {
    /// The index of the partition.
    pub index: u32,
    /// The index of the load's entry for the partition's topic.
    pub load: u16,
}

impl ReadPartitions {
    /// `all` and `entries` are the partitions and the loads of the history.
    pub fn of(load: &Load, all: &[TopicPartition], entries: &[LoadInfo]) -> Self {
        let mut entry_of = SortedMap::new();
        for (entry, index) in entries.iter().zip(0u16..) {
            if !entry.produces && entry.name == load.name.value {
                entry_of.entry(entry.topic.as_str()).or_insert(index);
            }
        }
        let mut partitions = SortedMap::new();
        for (partition, index) in all.iter().zip(0u32..) {
            if let Some(load) = entry_of.get(&*partition.topic) {
                partitions.insert(partition.clone(), Place { index, load: *load });
            }
        }
        Self { topics: load.consumed_topics().map(|topic| Str::interned(&topic.value)).collect(), partitions }
    }
}
