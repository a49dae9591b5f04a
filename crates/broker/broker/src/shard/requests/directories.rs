//! Requests about the log directories of replicas, and the steps of a move between two.

use protocol::{ErrorCode, TopicIdPartition};
use runtime::Post;
use tokio::sync::oneshot;

use super::describe::LogSize;

pub enum DirectoryRequest {
    /// Asks for all logs, in one response.
    Describe(Post<Vec<PlacedLog>>),
    Move {
        wishes: Vec<Wish>,
        reply: Post<Vec<(Wish, ErrorCode)>>,
    },
    /// From the task of a move.
    Step(TopicIdPartition, MoveStep),
}

/// A client wants a replica in a directory, now or when the broker gets it.
#[derive(Clone, Copy)]
pub struct Wish {
    /// The index of its topic in the response, and its own index there.
    pub topic: usize,
    pub part: usize,
    pub partition: TopicIdPartition,
    pub to: usize,
}

pub enum MoveStep {
    /// The shard responds when the metadata name the new directory.
    CaughtUp(oneshot::Sender<()>),
    /// The log is held, and its copy is complete. The response comes when the checkpoints of the new directory have the
    /// log's offsets.
    Complete(oneshot::Sender<()>),
    Ended(MoveEnd),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MoveEnd {
    Moved,
    /// The log stays where it is.
    Abandoned,
    /// A disk has failed during the renames. The next start finds out which copy serves.
    InDoubt {
        is_retired: bool,
    },
}

pub struct PlacedLog {
    pub directory: usize,
    pub is_future: bool,
    pub size: LogSize,
}
