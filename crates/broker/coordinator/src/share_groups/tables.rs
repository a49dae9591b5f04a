//! The replicated state of share groups: one table for each type of record.

use collections::SortedSet;
use protocol::messages::{
    ShareGroupMemberMetadataValue as Member, ShareGroupMetadataValue, ShareGroupTargetAssignmentMetadataValue,
};
use protocol::{Offset, Str, TopicIdPartition};
use timeline::TimelineMap;

use super::record::{Assignment, Partitions, ShareRecord, StatePartitions};
use crate::record::MemberKey;
use crate::state::set;

/// The epoch of a group, and that of its target assignment, before the first record.
const FIRST_EPOCH: i32 = 1;

#[derive(Debug, Default)]
pub struct Tables {
    pub members: TimelineMap<MemberKey, Member>,
    pub epochs: TimelineMap<Str, ShareGroupMetadataValue>,
    pub target_epochs: TimelineMap<Str, ShareGroupTargetAssignmentMetadataValue>,
    pub targets: TimelineMap<MemberKey, Partitions>,
    pub assignments: TimelineMap<MemberKey, Assignment>,
    pub states: TimelineMap<Str, StatePartitions>,
    /// Whether there ever was a record. Coordinators without share groups do no work for them.
    pub is_used: bool,
}

/// Calls a method of every table.
macro_rules! each_table {
    ($tables:ident.$method:ident($($argument:expr),*)) => {
        if $tables.is_used {
            $tables.members.$method($($argument),*);
            $tables.epochs.$method($($argument),*);
            $tables.target_epochs.$method($($argument),*);
            $tables.targets.$method($($argument),*);
            $tables.assignments.$method($($argument),*);
            $tables.states.$method($($argument),*);
        }
    };
}

impl Tables {
    /// Applies the record at the offset `at`.
    pub fn replay(&mut self, at: Offset, record: ShareRecord) {
        self.is_used = true;
        match record {
            ShareRecord::Member(key, value) => set(&mut self.members, at, key, value),
            ShareRecord::Epoch(group, value) => set(&mut self.epochs, at, group, value),
            ShareRecord::TargetEpoch(group, value) => set(&mut self.target_epochs, at, group, value),
            ShareRecord::Target(key, value) => set(&mut self.targets, at, key, value),
            ShareRecord::Assignment(key, value) => set(&mut self.assignments, at, key, value),
            ShareRecord::States(group, value) => set(&mut self.states, at, group, value),
        }
    }

    /// Kafka writes no epoch for a group that has offsets and never had a member.
    pub fn contains(&self, group: &Str) -> bool {
        self.epochs.contains_key(group) || self.states.contains_key(group)
    }

    pub fn members_of<'a>(&'a self, group: &'a Str) -> impl Iterator<Item = (&'a MemberKey, &'a Member)> {
        self.members.range(MemberKey::first(group.clone())..).take_while(move |(key, _)| key.group == *group)
    }

    /// The topics to which any member is subscribed.
    pub fn subscribed(&self, group: &Str) -> SortedSet<Str> {
        self.members_of(group).flat_map(|(_, member)| &member.subscribed_topic_names).cloned().collect()
    }

    pub fn epoch(&self, group: &Str) -> i32 {
        self.epochs.get(group).map_or(FIRST_EPOCH, |value| value.epoch)
    }

    pub fn target_epoch(&self, group: &Str) -> i32 {
        self.target_epochs.get(group).map_or(FIRST_EPOCH, |value| value.assignment_epoch)
    }

    pub(crate) fn is_initialized(&self, group: &Str, partition: TopicIdPartition) -> bool {
        self.states.get(group).is_some_and(|states| states.initialized.contains(&partition))
    }

    /// Makes everything up to the record at `offset` final.
    pub fn commit(&mut self, offset: Offset) {
        each_table!(self.commit(offset));
    }

    /// Forgets the records behind the one at `to`.
    pub fn revert(&mut self, to: Offset) {
        each_table!(self.revert(to));
    }

    pub fn check_invariants(&self) {
        each_table!(self.check_invariants());
    }
}
