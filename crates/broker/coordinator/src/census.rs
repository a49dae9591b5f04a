//! The number of groups and offsets, for metrics.

use std::collections::BTreeMap;

use protocol::GroupState;

use crate::machine::Coordinator;

/// The groups of one coordinator or of several.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Census {
    /// Classic groups by state.
    pub classic: BTreeMap<GroupState, usize>,
    /// Consumer groups (KIP-848) by state.
    pub consumer: BTreeMap<GroupState, usize>,
    /// Committed offsets that are kept.
    pub offsets: usize,
    /// Commits of partitions that were accepted since the coordinator began.
    pub commits: u64,
    /// Rebalances of classic groups that have ended in an assignment.
    pub rebalances: u64,
}

impl std::ops::AddAssign<&Self> for Census {
    fn add_assign(&mut self, other: &Self) {
        for (all, more) in [(&mut self.classic, &other.classic), (&mut self.consumer, &other.consumer)] {
            for (state, count) in more.iter() {
                *all.entry(*state).or_default() += count;
            }
        }
        self.offsets += other.offsets;
        self.commits += other.commits;
        self.rebalances += other.rebalances;
    }
}

impl Coordinator {
    /// Counts the groups. The time grows with their number.
    pub fn census(&self) -> Census {
        let mut census = Census {
            offsets: self.core.state.offsets.len(),
            commits: self.core.commits,
            rebalances: self.core.rebalances,
            ..Census::default()
        };
        for group in self.entries() {
            let states = if group.is_consumer { &mut census.consumer } else { &mut census.classic };
            *states.entry(group.state).or_default() += 1;
        }
        census
    }
}
