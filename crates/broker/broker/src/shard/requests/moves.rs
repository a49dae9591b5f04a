//! The migration of groups that are stored in the wrong partition of `__consumer_offsets`.

use protocol::TopicIdPartition;

/// Asks the shard to find and migrate the misplaced groups of one coordinator.
#[derive(Clone, Copy, Debug)]
pub struct Move {
    pub partition: TopicIdPartition,
    pub failed_attempts: u32,
}
