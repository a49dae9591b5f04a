//! Checks of consumer groups and their committed offsets.
//!
//! | file | judges |
//! |---|---|
//! | `owners` | who owns a partition when: C-GRP-EXCL, C-GRP-COVER |
//! | `commits` | what becomes of committed offsets: C-GRP-OFF, C-GRP-FENCE |
//! | `reads` | whether a group reads everything: C-GRP-LOSS |
//! | `members` | whether every client has its place in the end: C-GRP-LIVE |
//! | `expiry` | nothing: it says when offsets may have expired |
//! | `steps` | what the others share |

pub(crate) mod commits;
pub(crate) mod expiry;
pub mod members;
pub(crate) mod owners;
pub(crate) mod reads;
pub mod steps;

#[cfg(test)]
mod tests;
