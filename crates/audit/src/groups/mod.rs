//! What the checks of consumer groups read in events and disks.
//!
//! | file | judges |
//! |---|---|
//! | `rebalance` | whether rebalances end: C-GRP-LIVE |
//! | `state` | the responses of coordinators, compared with the bytes of `__consumer_offsets`: C-GRP-FOLD |
//! | `witness` | nothing: it gathers the facts about groups that the black-box checks need |
//! | `log` | nothing: it reads records |

pub mod log;
pub mod rebalance;
pub mod state;
pub mod witness;

#[cfg(test)]
mod tests;
