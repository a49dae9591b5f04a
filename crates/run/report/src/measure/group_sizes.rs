//! The number of members of each consumer group over time.

use cluster_checks::event::Stamped;
use collections::SortedMap;
use serde::{Deserialize, Serialize};

use crate::measure::groups::{GroupChange, GroupRow};

/// The number of members of a group from `at_ns` on, as its coordinator counted them.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct GroupSize {
    pub group: String,
    pub at_ns: u64,
    pub members: u32,
}

impl GroupSize {
    /// Each change in the size of these groups up to `end_ns`, ordered by group and then by time.
    pub(crate) fn of_events(groups: &[GroupRow], milestones: &[Stamped], end_ns: u64) -> Vec<Self> {
        let mut sizes = Vec::new();
        for row in groups {
            // The members of all shards add up.
            let mut of_shards = SortedMap::new();
            let mut last = 0;
            for event in milestones.iter().filter(|event| event.at_ns <= end_ns) {
                let Some(change) = GroupChange::of(event, &row.group) else { continue };
                of_shards.insert(change.instance, change.members);
                let members = of_shards.values().sum();
                if members != last {
                    sizes.push(Self { group: row.group.clone(), at_ns: event.at_ns, members });
                    last = members;
                }
            }
        }
        sizes
    }

    /// Derives the sizes for a result of an earlier release, which stored only the members after each rebalance.
    pub(crate) fn of_rebalances(groups: &[GroupRow]) -> Vec<Self> {
        let mut sizes = Vec::new();
        for row in groups {
            // A rebalance that did not end has no generation.
            for rebalance in row.rebalances.iter().filter(|rebalance| rebalance.generation >= 0) {
                sizes.push(Self { group: row.group.clone(), at_ns: rebalance.end_ns, members: rebalance.members });
            }
        }
        sizes
    }
}
