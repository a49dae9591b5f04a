//! Groups whose records do not fit together.
//!
//! A follower that copies a compacted log skips records that later ones have replaced. If it is elected uncleanly
//! before it has those, each key may have an older value or none. The group is then repaired with its next change: a
//! load writes nothing, since it also follows an append that has failed.

use std::cmp::Reverse;

use collections::{SortedSet, StableSort};
use instrument::inject;
use protocol::Str;
use protocol::messages::ConsumerGroupCurrentMemberAssignmentValue as Assignment;

use super::current::{MemberState, owned_partitions};
use super::group::Group;
use super::target::targeted;
use crate::core::Core;
use crate::record::MemberKey;

impl Group {
    /// An epoch above all epochs in the group's records, if these records contradict each other.
    pub(crate) fn epoch_after_loss(&self, core: &Core) -> Option<i32> {
        let epoch = self.epoch(core);
        let target = self.target_epoch(core);
        let member = self.assignments(core).map(|(_, it)| it.member_epoch).max().unwrap_or(target);
        let is_consistent = member <= target && target <= epoch && self.outdated(core).is_empty();
        if is_consistent {
            return None;
        }
        inject!(group_not_repaired, return None);
        Some(epoch.max(target).max(member) + 1)
    }

    /// Whether [`Self::repair`] will remove the assignment of a member.
    pub fn is_outdated(&self, core: &Core, id: &Str) -> bool {
        self.repaired_epoch.is_some() && self.outdated(core).contains(id)
    }

    /// Removes outdated assignments. Returns the epoch to write, if records were lost.
    pub fn repair(&mut self, core: &mut Core) -> Option<i32> {
        let epoch = self.repaired_epoch.take()?;
        for id in &self.outdated(core) {
            if self.member(core, id).is_some() {
                self.write_assignment(core, id, None);
            } else {
                self.remove_member(core, id);
            }
        }
        Some(epoch)
    }

    /// Whether the target assignment of the present epoch lacks a partition, has one twice, or is not the one that a
    /// member has reached in this epoch.
    pub(crate) fn has_broken_target(&self, core: &Core) -> bool {
        let epoch = self.target_epoch(core);
        if epoch < self.epoch(core) {
            return false;
        }
        let mut given = SortedSet::new();
        for id in self.clocks.keys() {
            let target: SortedSet<_> = targeted(core.state.targets.get(&self.key(id))).collect();
            let current = self.current(core, id);
            let has_reached = current.epoch == epoch && current.state == MemberState::Stable;
            if !given.is_disjoint(&target) || has_reached && current.assigned.keys().ne(&target) {
                return true;
            }
            given.extend(target);
        }
        let topics = self.index.topics.keys().filter_map(|name| core.image.topic_named(name));
        given.len() < topics.map(|topic| topic.partitions.len()).sum()
    }

    /// The ids whose assignment has a partition of a later one, and those without a subscription: they have no
    /// session, so they would keep their partitions.
    fn outdated(&self, core: &Core) -> Vec<Str> {
        let mut all: Vec<_> = self.assignments(core).collect();
        // A static member that is away has a negative epoch.
        all.stable_sort_by_key(|(_, it)| Reverse(it.member_epoch.max(it.previous_member_epoch)));
        let mut owned = SortedSet::new();
        let mut outdated = Vec::new();
        for (id, assignment) in all {
            let mut overlaps = owned_partitions(assignment).any(|it| owned.contains(&it));
            inject!(overlap_not_repaired, overlaps = false);
            if self.member(core, id).is_none() || overlaps {
                outdated.push(id.clone());
            } else {
                owned.extend(owned_partitions(assignment));
            }
        }
        outdated
    }

    fn assignments<'a>(&'a self, core: &'a Core) -> impl Iterator<Item = (&'a Str, &'a Assignment)> {
        let from_first = core.state.assignments.range(MemberKey::first(self.name.clone())..);
        from_first.take_while(|(key, _)| key.group == self.name).map(|(key, it)| (&key.member, &**it))
    }
}
