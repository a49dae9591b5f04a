//! Requests to the coordinators of share groups, and to share coordinators.
//!
//! | file | has |
//! |---|---|
//! | `members` | ShareGroupHeartbeat, ShareGroupDescribe |
//! | `lag` | DescribeShareGroupOffsets |
//! | `offsets` | AlterShareGroupOffsets, DeleteShareGroupOffsets, and DeleteGroups for a share group |
//! | `state` | the five requests about the state of share-partitions |
//! | `coordinators` | the way to a group's coordinator, and from there to the share coordinators |

pub mod coordinators;
pub mod lag;
pub mod members;
pub mod offsets;
pub mod state;
