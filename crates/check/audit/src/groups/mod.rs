//! What the checks of consumer groups read in events and disks, and the witness that they share with those of
//! transactions.
//!
//! | file | has |
//! |---|---|
//! | `checkers` | the checkers that need nothing but the witness |
//! | `rebalance`, `members` | whether rebalances end: C-GRP-LIVE |
//! | `state` | the responses of coordinators, compared with the bytes of `__consumer_offsets`: C-GRP-FOLD |
//! | `witness` | the facts that excuse an item, gathered with the files below |
//! | `succession` | who coordinates when |
//! | `coordinator`, `due` | whether each expiry was due, and what is due expires: C-GRP-EXP, C-TXN-EXP |
//! | `revocations` | members that are removed because they give up no partitions |
//! | `requests`, `deletions` | requests that arrive late, and those that delete |
//! | `crossings` | the groups and transactional ids that have crossed a border |
//! | `table`, `log` | the records of coordinators |

pub mod checkers;
pub(crate) mod coordinator;
mod crossings;
pub(crate) mod deletions;
mod due;
pub mod log;
mod members;
pub(crate) mod rebalance;
mod requests;
mod revocations;
pub(crate) mod state;
mod succession;
pub mod table;
pub mod witness;

#[cfg(test)]
mod tests;

use std::time::Duration;

use collections::SortedMap;
use history::Setup;
use protocol::NodeId;

use crate::checker::Checker;
use checkers::{Expiry, OfGroups};
use witness::Shared;

/// The checkers of groups, in the order of the report. `initial_delays` has `group.initial.rebalance.delay.ms`.
pub fn all(setup: &Setup, initial_delays: SortedMap<NodeId, Duration>, witness: &Shared) -> Vec<Box<dyn Checker>> {
    let black_box = ["C-GRP-EXCL", "C-GRP-COVER", "C-GRP-OFF", "C-GRP-FENCE", "C-GRP-LOSS"];
    let mut all = Vec::from(black_box.map(|id| OfGroups::boxed(id, witness)));
    all.push(Box::new(rebalance::RebalanceEnds::new(setup, initial_delays, witness)));
    all.push(Box::new(state::CoordinatorState::new(witness)));
    all.push(Box::new(Expiry { witness: witness.clone(), is_of_groups: true }));
    all
}
