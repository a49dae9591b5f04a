//! Bounds the memory that the newest batches of all logs of a shard take together.

use std::collections::VecDeque;

use collections::SortedMap;
use protocol::TopicIdPartition;

/// The tails of a shard's logs. Those that have been in memory for the longest time are dropped first, so logs that no
/// longer grow make room for those that do.
pub struct Tails {
    limit: usize,
    memory: SortedMap<TopicIdPartition, usize>,
    /// Invariant: the keys of `memory`, the oldest first.
    order: VecDeque<TopicIdPartition>,
    /// Invariant: the sum of `memory`.
    total: usize,
}

impl Tails {
    pub const fn new(limit: usize) -> Self {
        Self { limit, memory: SortedMap::new(), order: VecDeque::new(), total: 0 }
    }

    /// Notes how much memory the tail of a log takes now.
    pub fn note(&mut self, partition: TopicIdPartition, memory: usize) {
        match self.memory.get_mut(&partition) {
            Some(known) => self.total -= std::mem::replace(known, memory),
            None if memory == 0 => {}
            None => {
                self.memory.insert(partition, memory);
                self.order.push_back(partition);
            }
        }
        self.total += memory;
    }

    /// A log that has to drop its tail; `None` if the tails are within their limit.
    pub fn next_to_drop(&mut self) -> Option<TopicIdPartition> {
        if self.total <= self.limit {
            return None;
        }
        let partition = self.order.pop_front().expect("a total comes from some log");
        self.total -= self.memory.remove(&partition).expect("the invariant of the order");
        Some(partition)
    }
}
