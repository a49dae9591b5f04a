//! The states of a consumer group.

use std::fmt;
use std::hash::{Hash, Hasher};

/// The state of a group, under Kafka's names.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum GroupState {
    /// It has no members. It may have offsets.
    Empty,
    /// Classic: its members join.
    PreparingRebalance,
    /// Classic: the leader assigns the partitions.
    CompletingRebalance,
    /// Consumer: its target assignment is older than its subscriptions.
    Assigning,
    /// Consumer: not all members own what the target assignment gives them.
    Reconciling,
    /// Every member owns what it was assigned.
    Stable,
    /// There is no such group.
    Dead,
}

impl GroupState {
    /// The name in responses and metrics.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::PreparingRebalance => "PreparingRebalance",
            Self::CompletingRebalance => "CompletingRebalance",
            Self::Assigning => "Assigning",
            Self::Reconciling => "Reconciling",
            Self::Stable => "Stable",
            Self::Dead => "Dead",
        }
    }

    /// Whether a rebalance is in progress.
    pub const fn is_rebalancing(self) -> bool {
        !matches!(self, Self::Stable | Self::Empty | Self::Dead)
    }
}

impl fmt::Display for GroupState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The trace hash covers the name, so the order of the variants does not matter to it.
impl Hash for GroupState {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.name().hash(state);
    }
}
