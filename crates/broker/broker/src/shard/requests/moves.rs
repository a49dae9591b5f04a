//! The order to look for groups that belong to another coordinator.

use protocol::TopicIdPartition;

/// The partition of a coordinator whose groups must be looked through.
#[derive(Clone, Copy, Debug)]
pub struct Move {
    pub partition: TopicIdPartition,
    /// How often it was tried.
    pub tries: u32,
}
