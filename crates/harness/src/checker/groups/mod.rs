//! Checkers of consumer groups and their committed offsets.
//!
//! | file | judges |
//! |---|---|
//! | `owners` | who owns a partition when: C-GRP-EXCL, C-GRP-COVER |
//! | `commits` | what becomes of committed offsets: C-GRP-OFF, C-GRP-FENCE |
//! | `reads` | whether a group reads everything: C-GRP-LOSS |
//! | `rebalance` | whether rebalances end: C-GRP-LIVE |
//! | `expiry` | nothing: it says when offsets may have expired |
//! | `rollbacks` | nothing: it says when a power failure took a group back to an earlier generation |
//! | `steps` | what the others share |
//! | `state` | what coordinators answer, compared with the bytes of `__consumer_offsets`: C-GRP-FOLD |

mod commits;
pub mod expiry;
pub mod log;
mod owners;
mod reads;
mod rebalance;
mod rollbacks;
mod state;
mod steps;
#[cfg(test)]
mod tests;

use crate::checker::judgement::Checker;
use crate::checker::setup::Setup;

pub fn checkers(setup: &Setup) -> Vec<Box<dyn Checker>> {
    vec![
        Box::<owners::OneOwner>::default(),
        Box::<owners::AllOwned>::default(),
        Box::<commits::CommitDurable>::default(),
        Box::<commits::ZombieCommitRejected>::default(),
        Box::<reads::AtLeastOnce>::default(),
        Box::new(rebalance::RebalanceEnds::new(setup)),
        Box::<state::CoordinatorState>::default(),
    ]
}
