//! Limits the total memory of a shard's log tails. A tail is the newest batches of a log, cached in memory.

use std::collections::VecDeque;

use collections::SortedMap;
use protocol::TopicIdPartition;

/// The sizes of the tails. The tail that has been cached longest is dropped first, so idle logs make room for active
/// ones.
pub struct Tails {
    limit_bytes: usize,
    bytes: SortedMap<TopicIdPartition, usize>,
    /// Invariant: the keys of `bytes`, the oldest first.
    order: VecDeque<TopicIdPartition>,
    /// Invariant: the sum of `bytes`.
    total_bytes: usize,
}

impl Tails {
    pub const fn new(limit_bytes: usize) -> Self {
        Self { limit_bytes, bytes: SortedMap::new(), order: VecDeque::new(), total_bytes: 0 }
    }

    /// Records the current size of a log's tail in bytes.
    pub fn record_size(&mut self, partition: TopicIdPartition, bytes: usize) {
        match self.bytes.get_mut(&partition) {
            Some(known) => self.total_bytes -= std::mem::replace(known, bytes),
            None if bytes == 0 => {}
            None => {
                self.bytes.insert(partition, bytes);
                self.order.push_back(partition);
            }
        }
        self.total_bytes += bytes;
    }

    /// The next log that must drop its tail, or `None` if the total is within the limit.
    pub(crate) fn next_to_drop(&mut self) -> Option<TopicIdPartition> {
        if self.total_bytes <= self.limit_bytes {
            return None;
        }
        let partition = self.order.pop_front().expect("a total comes from some log");
        self.total_bytes -= self.bytes.remove(&partition).expect("the invariant of the order");
        Some(partition)
    }
}
