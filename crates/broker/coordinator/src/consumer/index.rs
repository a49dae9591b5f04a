//! What follows from the records of a group, counted: so a heartbeat need not look at all members.

use std::collections::BTreeMap;

use collections::{SortedMap, StableSort};
use instrument::inject;
use protocol::messages::{
    ConsumerGroupCurrentMemberAssignmentValue as Assignment, ConsumerGroupMemberMetadataValue as Subscription,
    ConsumerGroupRegularExpressionValue as Resolved,
};
use protocol::{Str, TopicIdPartition};

use super::current::{MemberState, owned_partitions, partitions};
use crate::record::{MemberKey, RegexKey};
use crate::state::State;

/// See the module's documentation.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Index {
    pub members: usize,
    /// The members with the classic protocol.
    pub classic: usize,
    /// The protocols of classic members, each with the number of members that support it.
    pub protocols: SortedMap<Str, usize>,
    /// The static members by instance.
    pub statics: BTreeMap<Str, Str>,
    /// The subscribed topics. Each counts the members that name it and the regular expressions that match it.
    pub topics: SortedMap<Str, usize>,
    /// The regular expressions, each with the number of its members.
    pub regexes: SortedMap<Str, usize>,
    /// The assignors that members ask for.
    pub assignors: SortedMap<Str, usize>,
    /// The number of stable members at each epoch.
    pub stable: SortedMap<i32, usize>,
    /// The partitions that a member owns, also those that it must give up.
    /// Invariant: each has one owner.
    owners: SortedMap<TopicIdPartition, usize>,
}

impl Index {
    /// The index of a group as its records are.
    pub fn of(state: &State, group: &Str) -> Self {
        let mut index = Self::default();
        let first = MemberKey::first(group.clone());
        for (key, member) in state.members.range(first.clone()..).take_while(|(key, _)| key.group == *group) {
            index.subscribe(&key.member, None, Some(member));
        }
        for (_, assignment) in state.assignments.range(first..).take_while(|(key, _)| key.group == *group) {
            index.own(None, Some(assignment));
        }
        let first = RegexKey { group: group.clone(), regex: Str::EMPTY };
        for (_, resolved) in state.regexes.range(first..).take_while(|(key, _)| key.group == *group) {
            index.resolve(None, Some(resolved));
        }
        index
    }

    /// A member's subscription changes.
    pub fn subscribe(&mut self, id: &Str, before: Option<&Subscription>, after: Option<&Subscription>) {
        if let Some(member) = before {
            self.members -= 1;
            for topic in &member.subscribed_topic_names {
                remove(&mut self.topics, topic);
            }
            if let Some(regex) = regex(member) {
                remove(&mut self.regexes, regex);
            }
            if let Some(assignor) = &member.server_assignor {
                remove(&mut self.assignors, assignor);
            }
            if let Some(instance) = &member.instance_id
                && self.statics.get(instance) == Some(id)
            {
                self.statics.remove(instance);
            }
            if let Some(classic) = &member.classic_member_metadata {
                self.classic -= 1;
                for protocol in &classic.supported_protocols {
                    remove(&mut self.protocols, &protocol.name);
                }
            }
        }
        if let Some(member) = after {
            self.members += 1;
            for topic in &member.subscribed_topic_names {
                add(&mut self.topics, topic);
            }
            if let Some(regex) = regex(member) {
                add(&mut self.regexes, regex);
            }
            if let Some(assignor) = &member.server_assignor {
                add(&mut self.assignors, assignor);
            }
            if let Some(instance) = &member.instance_id {
                self.statics.insert(instance.clone(), id.clone());
            }
            if let Some(classic) = &member.classic_member_metadata {
                self.classic += 1;
                for protocol in &classic.supported_protocols {
                    add(&mut self.protocols, &protocol.name);
                }
            }
        }
    }

    /// Updates the index for a member whose assignment changes from `before` to `after`.
    pub fn own(&mut self, before: Option<&Assignment>, after: Option<&Assignment>) {
        if let Some(before) = before {
            for partition in owned_partitions(before) {
                remove(&mut self.owners, &partition);
            }
            if MemberState::of(before) == MemberState::Stable {
                remove(&mut self.stable, &before.member_epoch);
            }
        }
        if let Some(after) = after {
            for partition in owned_partitions(after) {
                add(&mut self.owners, &partition);
            }
            if MemberState::of(after) == MemberState::Stable {
                add(&mut self.stable, &after.member_epoch);
            }
        }
        inject!(partition_epoch_lost, {
            let (Some(before), Some(after)) = (before, after) else { return };
            for partition in partitions(&before.partitions_pending_revocation) {
                if partitions(&after.assigned_partitions).any(|assigned| assigned == partition) {
                    self.owners.remove(&partition);
                }
            }
        });
    }

    /// The topics of a regular expression change.
    pub fn resolve(&mut self, before: Option<&Resolved>, after: Option<&Resolved>) {
        for topic in before.iter().flat_map(|it| &it.topics) {
            remove(&mut self.topics, topic);
        }
        for topic in after.iter().flat_map(|it| &it.topics) {
            add(&mut self.topics, topic);
        }
    }

    /// Whether no member owns a partition.
    pub fn is_free(&self, partition: &TopicIdPartition) -> bool {
        !self.owners.contains_key(partition)
    }

    /// Panics if a partition has two owners.
    pub(crate) fn check_owners(&self) {
        let shared = self.owners.iter().find(|(_, owners)| **owners > 1);
        assert!(shared.is_none(), "a partition has two owners: {shared:?}");
    }
}

/// The regular expression of a member, if it has one.
pub fn regex(member: &Subscription) -> Option<&Str> {
    member.subscribed_topic_regex.as_ref().filter(|regex| !regex.is_empty())
}

/// Names in order, each once and with a buffer of its own.
pub fn sorted(names: &[Str]) -> Vec<Str> {
    let mut names: Vec<&Str> = names.iter().collect();
    names.stable_sort();
    names.dedup();
    names.into_iter().map(Str::detached).collect()
}

fn add<K: Ord + Clone>(counts: &mut SortedMap<K, usize>, key: &K) {
    match counts.get_mut(key) {
        Some(count) => *count += 1,
        None => drop(counts.insert(key.clone(), 1)),
    }
}

/// Counts one less. An injected bug may have removed the count.
fn remove<K: Ord>(counts: &mut SortedMap<K, usize>, key: &K) {
    let Some(count) = counts.get_mut(key) else { return };
    *count -= 1;
    if *count == 0 {
        counts.remove(key);
    }
}
