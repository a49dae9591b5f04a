//! Groups whose records are in a partition where no client looks for them.
//!
//! The first builds with groups computed the partition of every second group in another way than Kafka. The number of
//! partitions of `__consumer_offsets` may also have changed.

use std::collections::BTreeMap;

use protocol::Str;
use protocol::messages::OffsetCommitValue;

use crate::machine::Coordinator;
use crate::placement::partition_of;

/// The committed offsets of a group, by topic and partition.
pub type Offsets = BTreeMap<(Str, i32), OffsetCommitValue>;

impl Coordinator {
    /// The groups that belong to another partition than `partition`, of so many, with their offsets.
    pub fn misplaced(&self, partition: i32, partitions: i32) -> BTreeMap<Str, Offsets> {
        let state = &self.core.state;
        let mut groups: BTreeMap<Str, Offsets> = BTreeMap::new();
        let is_misplaced = |group: &Str| partition_of(group, partitions) != partition;
        let names = state.classic.iter().map(|(name, _)| name).chain(state.epochs.iter().map(|(name, _)| name));
        groups.extend(names.filter(|name| is_misplaced(name)).map(|name| (name.clone(), Offsets::new())));
        let mut last: Option<(&Str, bool)> = None;
        for (key, committed) in state.offsets.iter() {
            // The offsets of a group are neighbours.
            let (_, leaves) = *last
                .filter(|(group, _)| **group == key.group)
                .get_or_insert_with(|| (&key.group, is_misplaced(&key.group)));
            last = Some((&key.group, leaves));
            if leaves {
                let offsets = groups.entry(key.group.clone()).or_default();
                offsets.insert((key.topic.clone(), key.partition), committed.value.clone());
            }
        }
        groups
    }
}
