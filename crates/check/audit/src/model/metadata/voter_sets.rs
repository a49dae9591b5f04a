//! Which voters are in force, at a place of the metadata log and for a node (KIP-853).

use std::collections::BTreeMap;

use collections::SortedMap;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset, Uuid};
use runtime::Fact;

use crate::event::StampedFact;

/// The voters with their directories. The directory of a static voter is zero.
pub type VoterSet = BTreeMap<NodeId, Uuid>;

#[derive(Debug, Default)]
pub struct VoterSets {
    pub configured: VoterSet,
    /// When each node last adopted voters from its log.
    pub adopted_at: SortedMap<NodeId, Time>,
    /// What leaders have written. An epoch whose log names the voters begins with them.
    written: SortedMap<(LeaderEpoch, Offset), VoterSet>,
    adopted: SortedMap<NodeId, VoterSet>,
    directories: BTreeMap<NodeId, Uuid>,
}

impl VoterSets {
    pub fn new(configured: &[NodeId]) -> Self {
        Self { configured: configured.iter().map(|node| (*node, Uuid::ZERO)).collect(), ..Self::default() }
    }

    pub fn observe_fact(&mut self, fact: &StampedFact) {
        match &fact.what {
            Fact::VotersWritten { epoch, base, voters } => _ = self.written.insert((*epoch, *base), voters.clone()),
            Fact::VotersAdopted { directory, voters } => {
                self.adopted.insert(fact.node, voters.clone());
                self.adopted_at.insert(fact.node, fact.at());
                self.directories.insert(fact.node, *directory);
            }
            _ => {}
        }
    }

    pub fn are_static(&self) -> bool {
        self.adopted.is_empty()
    }

    /// The last voters of an epoch up to `offset`, and the offset of their batch.
    pub fn named(&self, epoch: LeaderEpoch, offset: Offset) -> Option<(Offset, &VoterSet)> {
        let ((written_in, base), voters) = self.written.range(..=(epoch, offset)).next_back()?;
        (*written_in == epoch).then_some((*base, voters))
    }

    /// The voters of a log that ends with this record.
    pub fn at(&self, epoch: LeaderEpoch, offset: Offset) -> &VoterSet {
        self.named(epoch, offset).map_or(&self.configured, |(_, voters)| voters)
    }

    /// The voters on which a node acts.
    pub fn of(&self, node: NodeId) -> &VoterSet {
        self.adopted.get(&node).unwrap_or(&self.configured)
    }

    /// Whether a node is one of these voters. With another directory it is not.
    pub fn is_among(&self, node: NodeId, voters: &VoterSet) -> bool {
        let Some(named) = voters.get(&node) else { return false };
        named.is_zero() || self.directories.get(&node).is_none_or(|own| own == named)
    }

    pub fn holds_itself_for_voter(&self, node: NodeId) -> bool {
        self.is_among(node, self.of(node))
    }
}
