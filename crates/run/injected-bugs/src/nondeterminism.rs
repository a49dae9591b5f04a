//! Bugs that violate no guarantee, and make two runs of one seed differ.

use crate::row::Plant;

pub(super) const PLANTS: &[Plant] = &[
    Plant {
        name: "order_by_address",
        source: "nondeterminism",
        about: "a shard processes a Fetch response in the order of the partitions' addresses in memory",
    },
    Plant {
        name: "default_hasher",
        source: "nondeterminism",
        about: "a shard processes a Fetch response in the order of a map with hashbrown's default hasher",
    },
    Plant {
        name: "stray_entropy",
        source: "nondeterminism",
        about: "a shard processes a Fetch response starting at a partition chosen with the kernel's entropy",
    },
];

impl Plant {
    /// Whether the bug makes runs nondeterministic, which only a second run of the same seed can show.
    pub fn is_nondeterministic(&self) -> bool {
        PLANTS.iter().any(|plant| plant.name == self.name)
    }
}
