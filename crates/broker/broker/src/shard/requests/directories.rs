//! DescribeLogDirs and AlterReplicaLogDirs, and the steps of moving a replica between log directories.

use protocol::{ErrorCode, TopicIdPartition};
use runtime::Post;
use tokio::sync::oneshot;

use super::describe::LogSize;

pub enum DirectoryRequest {
    /// Asks for all logs of the shard, in one response.
    Describe(Post<Vec<PlacedLog>>),
    Move {
        assignments: Vec<ReplicaDirAssignment>,
        reply: Post<Vec<(ReplicaDirAssignment, ErrorCode)>>,
    },
    /// The task that moves a replica reports its progress.
    Step(TopicIdPartition, MoveStep),
}

/// One partition of an AlterReplicaLogDirs request. If the broker does not host the replica yet, the request applies
/// when it does.
#[derive(Clone, Copy)]
pub struct ReplicaDirAssignment {
    /// The index of the topic in the response. `part` is the index of the partition within that topic.
    pub topic: usize,
    pub part: usize,
    pub partition: TopicIdPartition,
    /// The index of the destination directory.
    pub to: usize,
}

pub enum MoveStep {
    /// The copy has caught up with the log. The shard responds once the metadata names the new directory.
    CaughtUp(oneshot::Sender<()>),
    /// Writes to the log are paused, and the copy is complete. The shard responds once the checkpoints of the new
    /// directory have the log's offsets.
    Complete(oneshot::Sender<()>),
    Ended(MoveEnd),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MoveEnd {
    Moved,
    /// The log stays in its old directory.
    Abandoned,
    /// A disk has failed during the renames. The next startup determines which copy to use.
    InDoubt {
        /// Whether the old copy had already been renamed for deletion.
        is_retired: bool,
    },
}

/// One log in a DescribeLogDirs response.
pub struct PlacedLog {
    pub directory: usize,
    pub is_future: bool,
    pub size: LogSize,
}
