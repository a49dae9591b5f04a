//! Quorums whose voters change (KIP-853). A majority must be one of every set of voters that may be in force: the last
//! committed one, and all that were written since.

use std::collections::{BTreeMap, BTreeSet};

use cluster_checks::event::StampedFact;
use collections::SortedMap;
use history::Keep;
use protocol::{LeaderEpoch, NodeId, Offset, Uuid};
use runtime::Fact;

/// The voters with their directories.
type VoterSet = BTreeMap<NodeId, Uuid>;

#[derive(Clone, Debug, Default)]
pub struct ChangingVoters {
    /// By the epoch and offset of their batch.
    sets: SortedMap<(LeaderEpoch, Offset), VoterSet>,
    /// A node that has lost its disk has none until it starts.
    directories: BTreeMap<NodeId, Uuid>,
    /// The directories whose removal was asked for. Such a request may still arrive at any time.
    leaving: BTreeSet<Uuid>,
    has_lost_disk: bool,
}

impl ChangingVoters {
    pub fn observe_fact(&mut self, fact: &StampedFact) {
        match &fact.what {
            Fact::VotersWritten { epoch, base, voters } => _ = self.sets.insert((*epoch, *base), voters.clone()),
            Fact::VotersAdopted { directory, .. } => _ = self.directories.insert(fact.node, *directory),
            _ => {}
        }
    }

    /// The leader of `epoch` has committed everything below `end`.
    pub(super) fn committed(&mut self, epoch: LeaderEpoch, end: Offset) {
        if let Some((&last, _)) = self.sets.range((epoch, Offset::NONE)..(epoch, end)).next_back() {
            self.sets.retain(|place, _| *place >= last);
        }
    }

    pub(super) fn disk_lost(&mut self, node: NodeId) {
        self.directories.remove(&node);
        self.has_lost_disk = true;
    }

    /// The id in a node's `meta.properties`.
    pub fn directory_of(&self, node: NodeId) -> Option<Uuid> {
        self.directories.get(&node).copied()
    }

    /// The directory with which the committed voters name a node.
    pub fn named_directory_of(&self, node: NodeId) -> Option<Uuid> {
        self.sets.values().next()?.get(&node).copied()
    }

    fn is_among(&self, node: NodeId, set: &VoterSet) -> bool {
        set.contains_key(&node) && set.get(&node) == self.directories.get(&node)
    }

    /// Whether the nodes that `counts` accepts are a majority.
    pub fn has_majority(&self, counts: impl Fn(NodeId) -> bool) -> bool {
        self.sets
            .values()
            .all(|set| 2 * set.keys().filter(|node| self.is_among(**node, set) && counts(**node)).count() > set.len())
    }

    /// A voter that a core needs. During a change it needs all, because a leader that has removed itself can neither be
    /// elected nor vote for a shorter log.
    pub(super) fn needed_by(&self, core: &BTreeSet<NodeId>) -> Option<NodeId> {
        let committed = self.sets.values().next()?;
        if self.sets.values().all(|set| set == committed) && self.has_majority(|node| core.contains(&node)) {
            return None;
        }
        self.sets
            .values()
            .find_map(|set| set.keys().copied().find(|node| self.is_among(*node, set) && !core.contains(node)))
    }

    /// Whether two voters besides `node` are certain to stay. Only then can one with a lost disk be outvoted.
    fn two_stay_without(&self, node: NodeId) -> bool {
        let staying = self.directories.iter().filter(|(other, directory)| {
            **other != node
                && !self.leaving.contains(directory)
                && self.sets.values().all(|set| self.is_among(**other, set))
        });
        staying.count() >= 2
    }

    pub(super) fn may_lose_disk(&self, node: NodeId) -> bool {
        let all_have_disks = self.sets.values().all(|set| set.keys().all(|voter| self.is_among(*voter, set)));
        all_have_disks && self.two_stay_without(node)
    }

    pub fn may_remove(&self, node: NodeId, keep: Keep) -> bool {
        keep != Keep::Service && (!self.has_lost_disk || self.two_stay_without(node))
    }

    /// The removal of the voter with this directory is asked for.
    pub fn record_removal(&mut self, directory: Uuid) {
        self.leaving.insert(directory);
    }
}
