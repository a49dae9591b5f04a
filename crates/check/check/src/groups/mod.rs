//! Checks of consumer groups and their committed offsets.
//!
//! | file | evaluates |
//! |---|---|
//! | `owners` | who owns a partition when: C-GRP-EXCL, C-GRP-COVER |
//! | `commits` | what becomes of committed offsets: C-GRP-OFF |
//! | `fencing` | who may commit: C-GRP-FENCE |
//! | `reads` | whether a group reads everything: C-GRP-LOSS |
//! | `members` | whether every client has its place in the end: C-GRP-LIVE |
//! | `advances` | nothing: it says what can have moved a group past a record |
//! | `expiry` | nothing: it says when offsets and groups have expired |
//! | `ownership` | nothing: it says when a member owned a partition for certain |
//! | `refusals` | nothing: it says which members the permissions or settings of a cluster have kept out |
//! | `steps` | what the others share |

pub(crate) mod advances;
pub(crate) mod commits;
pub(crate) mod expiry;
pub(crate) mod fencing;
pub mod members;
pub(crate) mod owners;
mod ownership;
pub(crate) mod reads;
mod refusals;
pub mod steps;

#[cfg(test)]
mod tests;
