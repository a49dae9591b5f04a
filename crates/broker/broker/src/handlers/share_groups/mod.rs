//! Requests about share groups. The group coordinator manages a share group's members, and share coordinators store the
//! state of its share-partitions.
//!
//! | File | Contents |
//! |---|---|
//! | `members` | ShareGroupHeartbeat, ShareGroupDescribe |
//! | `lag` | DescribeShareGroupOffsets |
//! | `offsets` | AlterShareGroupOffsets, DeleteShareGroupOffsets, and DeleteGroups for a share group |
//! | `state` | The five requests that a share coordinator serves |
//! | `coordinators` | Passes requests to the group coordinator, and its resulting jobs to the share coordinators |

pub mod coordinators;
pub mod lag;
pub mod members;
pub mod offsets;
pub mod state;
