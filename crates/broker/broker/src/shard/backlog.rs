//! Divides large requests, so that none keeps a shard from the others.
//!
//! A request gets as much of the shard's present [`Slice`] as is left, and a little in any case. Its other partitions
//! wait in the [`Backlog`], which gets a slice after each batch of messages.

use std::collections::VecDeque;
use std::vec;

use collections::SortedMap;
use instrument::Scale;
use protocol::TopicIdPartition;
use runtime::{Env, Post, Turn};

use super::requests::RequestId;
use super::requests::fetch::{Fetch, FetchPart, ReplyTo};
use super::requests::produce::{ProducePart, ProduceReply};

/// The most partitions of requests in a slice, however fast the machine is.
const PARTS_MAX: usize = 4096;
/// So many partitions of a request do not wait for a slice, except with large batches.
pub const PARTS_AT_ONCE: usize = 4;
/// From this size on a batch is large.
pub const LARGE_BATCH: usize = 64 << 10;

/// How much a shard does before it looks at its timers, and lets other tasks run.
pub struct Slice {
    pub turn: Turn,
    parts: usize,
}

impl Slice {
    pub fn begin(env: &Env) -> Self {
        Self { turn: Turn::begin(env), parts: Scale::TurnItems.limit(PARTS_MAX) }
    }

    /// A slice for a backlog while messages wait. It must not start reads faster than they are completed.
    pub fn short(env: &Env) -> Self {
        Self { parts: Scale::TurnItems.limit(PARTS_MAX / 64), ..Self::begin(env) }
    }

    /// Whether a further partition may be served.
    pub fn takes_part(&mut self, env: &Env) -> bool {
        self.parts = self.parts.saturating_sub(1);
        self.parts > 0 && !self.turn.is_over(env)
    }
}

/// A batch that waits to be appended, with the `acks` of its request.
pub struct Append {
    pub acks: i16,
    pub part: ProducePart,
    pub reply: Post<ProduceReply>,
}

/// A fetch with the partitions that have not been read.
pub struct Reading {
    pub fetch: Fetch<ReplyTo>,
    pub parts: vec::IntoIter<FetchPart>,
    /// The bytes that they may return.
    pub left: usize,
    /// Whether an earlier partition has returned any.
    pub given: bool,
}

/// The rest of requests. Partitions that are appended to, and fetches, are served in turn.
#[derive(Default)]
pub struct Backlog {
    /// Invariant: no queue is empty.
    appends: SortedMap<TopicIdPartition, VecDeque<Append>>,
    /// Invariant: the keys of `appends`.
    order: VecDeque<TopicIdPartition>,
    pub readings: VecDeque<Reading>,
}

impl Backlog {
    pub fn is_empty(&self) -> bool {
        self.order.is_empty() && self.readings.is_empty()
    }

    /// Whether batches wait for this partition. A later one must not overtake them.
    pub fn has_appends(&self, partition: TopicIdPartition) -> bool {
        self.appends.contains_key(&partition)
    }

    pub fn push_append(&mut self, append: Append) {
        let partition = append.part.partition;
        let queue = self.appends.entry(partition).or_insert_with(|| {
            self.order.push_back(partition);
            VecDeque::with_capacity(1)
        });
        queue.push_back(append);
    }

    pub fn pop_append(&mut self) -> Option<Append> {
        let partition = self.order.pop_front()?;
        let queue = self.appends.get_mut(&partition).expect("the invariant of the order");
        let append = queue.pop_front();
        if queue.is_empty() {
            self.appends.remove(&partition);
        } else {
            self.order.push_back(partition);
        }
        append
    }

    /// Forgets a fetch that has ended, so that it places no further watches.
    pub fn cancel(&mut self, request: RequestId) {
        self.readings.retain(|reading| reading.fetch.request != request);
    }
}
