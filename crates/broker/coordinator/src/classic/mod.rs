//! Classic groups: members join, one of them assigns the partitions, and all get their part (JoinGroup, SyncGroup,
//! Heartbeat, LeaveGroup).
//!
//! | state | what is true | leaves to |
//! |---|---|---|
//! | Empty | it has no members | PreparingRebalance, with the first member |
//! | PreparingRebalance | JoinGroup requests wait | CompletingRebalance, or Empty if no member joined |
//! | CompletingRebalance | the generation is new, and the leader assigns | Stable, PreparingRebalance |
//! | Stable | the assignment is in the log | PreparingRebalance |
//!
//! [`Group`] is soft state, except for what its last record says: all members with their assignment, written when the
//! leader has assigned them or when the group became empty. A new coordinator begins with that record, and every member
//! gets a new session.
//!
//! | file | has |
//! |---|---|
//! | `group` | the fields of a group, and its record |
//! | `member` | one member |
//! | `join` | JoinGroup |
//! | `phase` | the join phase from its beginning to the new generation; sessions and timeouts |
//! | `sync` | SyncGroup |
//! | `heartbeat`, `leave` | the requests of these names |
//! | `subscription` | the topics that a group reads |
//! | `embedded` | what consumers tell each other in these requests |

pub mod embedded;
mod group;
mod heartbeat;
mod join;
mod leave;
mod member;
mod phase;
pub mod subscription;
mod sync;

pub use group::{CONSUMER, Group, Phase};
pub(crate) use join::ID_REQUIRED_FROM;
pub(crate) use leave::member_response as leave_response;
pub use member::{Member, milliseconds, rebalance_ms};
