//! The voters of the metadata quorum (KIP-853): at each offset of the log, and as each node currently sees them.

use std::collections::BTreeMap;

use collections::SortedMap;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset, Uuid};
use runtime::Fact;

use crate::event::StampedFact;

/// The voters with their directory ids. The directory id of a static voter is zero.
pub type VoterSet = BTreeMap<NodeId, Uuid>;

#[derive(Debug, Default)]
pub struct VoterSets {
    /// The voters of the static configuration.
    pub configured: VoterSet,
    /// When each node last adopted voters from its log.
    pub adopted_at: SortedMap<NodeId, Time>,
    /// The voter sets that leaders have written, by epoch and offset. Once the log has a voter set, each epoch begins
    /// with one.
    written: SortedMap<(LeaderEpoch, Offset), VoterSet>,
    /// The voter set that each node last adopted from its log.
    adopted: SortedMap<NodeId, VoterSet>,
    /// The id of each node's metadata directory.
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

    pub(crate) fn are_static(&self) -> bool {
        self.adopted.is_empty()
    }

    /// The last voter set that was written in `epoch` at or before `offset`, with the offset of its batch.
    pub fn last_written(&self, epoch: LeaderEpoch, offset: Offset) -> Option<(Offset, &VoterSet)> {
        let ((written_in, base), voters) = self.written.range(..=(epoch, offset)).next_back()?;
        (*written_in == epoch).then_some((*base, voters))
    }

    /// The voters of a log whose last record has this epoch and offset.
    pub(crate) fn voters_at(&self, epoch: LeaderEpoch, offset: Offset) -> &VoterSet {
        self.last_written(epoch, offset).map_or(&self.configured, |(_, voters)| voters)
    }

    /// The voters that a node currently uses.
    pub(crate) fn voters_seen_by(&self, node: NodeId) -> &VoterSet {
        self.adopted.get(&node).unwrap_or(&self.configured)
    }

    /// Whether a node is one of these voters. Its directory id must match too.
    pub fn is_among(&self, node: NodeId, voters: &VoterSet) -> bool {
        let Some(named) = voters.get(&node) else { return false };
        named.is_zero() || self.directories.get(&node).is_none_or(|own| own == named)
    }

    pub(crate) fn considers_itself_voter(&self, node: NodeId) -> bool {
        self.is_among(node, self.voters_seen_by(node))
    }
}
