//! The threads of an Apache Kafka broker, on which a simulated host can account for a broker's work.

use protocol::{NodeId, TopicIdPartition};

/// The sizes of a broker's thread pools. None is 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ThreadPools {
    /// `num.network.threads`.
    pub network: usize,
    /// `num.io.threads`.
    pub io: usize,
    /// `num.replica.fetchers`, for each source broker.
    pub fetchers: usize,
}

impl ThreadPools {
    /// # Panics
    /// If a pool has no thread.
    pub const fn new(network: usize, io: usize, fetchers: usize) -> Self {
        assert!(network > 0 && io > 0 && fetchers > 0, "a pool without a thread");
        Self { network, io, fetchers }
    }
}

/// Where Kafka would do the work that a task charges next. It applies until the task waits or names another place.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WorkPlace {
    /// The network thread of this task's connection. The first use assigns that thread for good.
    NetworkThread,
    /// The next free I/O thread.
    IoThread,
    /// One of the fetcher threads for a source broker.
    Fetcher { source: NodeId, index: usize },
    /// The same thread as before, holding the lock of a partition's log.
    InsideLog { partition: TopicIdPartition, waits_for_fsync: bool },
    /// The same thread as before, without that lock.
    OutsideLog,
}
