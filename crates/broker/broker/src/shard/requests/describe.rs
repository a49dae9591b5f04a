//! DescribeProducers and DescribeLogDirs.

use protocol::messages::describe_producers_response::ProducerState;
use protocol::{ErrorCode, TopicPartition};

/// The partition's index in the request, and the producers that have written to the partition, ordered by id.
pub type ProducersReply = (usize, Result<Vec<ProducerState>, ErrorCode>);

/// The size of a partition's log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogSize {
    pub name: TopicPartition,
    /// The size of its segments in bytes.
    pub bytes: u64,
    /// How far the log end offset is behind the high watermark; -1 while the log is not open.
    pub lag: i64,
}
