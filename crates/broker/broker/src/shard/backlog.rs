//! Splits large requests, so that one request cannot block a shard for long.
//!
//! A request may use the rest of the shard's current time [`Slice`], and always gets a few partitions served. Its other
//! partitions wait in the [`Backlog`], which gets a slice of its own after each batch of messages.

use std::collections::VecDeque;
use std::vec;

use collections::SortedMap;
use instrument::Scale;
use protocol::TopicIdPartition;
use runtime::{Env, Post, Turn};

use super::requests::RequestId;
use super::requests::fetch::{Fetch, FetchPart, ReplyTo};
use super::requests::produce::{ProducePart, ProduceReply};

/// The maximum number of partitions served in one slice, however fast the machine is.
const SLICE_PARTITIONS_MAX: usize = 4096;
/// This many partitions of a request are served even after the time slice, unless their batches are large.
pub(crate) const GUARANTEED_PARTITIONS: usize = 4;
pub(crate) const LARGE_BATCH_BYTES: usize = 64 << 10;

/// The amount of work that a shard does before it checks its timers and yields to other tasks.
pub struct Slice {
    pub turn: Turn,
    parts: usize,
}

impl Slice {
    pub fn begin(env: &Env) -> Self {
        Self { turn: Turn::begin(env), parts: Scale::TurnItems.limit(SLICE_PARTITIONS_MAX) }
    }

    /// A smaller slice, used for the backlog while messages wait in the inbox. Those include disk completions, and the
    /// backlog must not start reads faster than they complete.
    pub fn short(env: &Env) -> Self {
        Self { parts: Scale::TurnItems.limit(SLICE_PARTITIONS_MAX / 64), ..Self::begin(env) }
    }

    /// Counts one partition against the slice. Returns whether the slice has room for it.
    pub(crate) fn admit_partition(&mut self, env: &Env) -> bool {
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

/// A fetch, with the partitions that it has yet to read.
pub struct PendingFetch {
    pub fetch: Fetch<ReplyTo>,
    pub parts: vec::IntoIter<FetchPart>,
    /// The number of bytes that these partitions may still return.
    pub remaining_bytes: usize,
    /// Whether an earlier partition has returned records.
    pub has_records: bool,
}

/// The unserved partitions of requests. Appends are served round-robin by partition, and reads by fetch.
#[derive(Default)]
pub struct Backlog {
    /// Invariant: no queue is empty.
    appends: SortedMap<TopicIdPartition, VecDeque<Append>>,
    /// Invariant: the keys of `appends`.
    order: VecDeque<TopicIdPartition>,
    pub fetches: VecDeque<PendingFetch>,
}

impl Backlog {
    pub fn is_empty(&self) -> bool {
        self.order.is_empty() && self.fetches.is_empty()
    }

    /// Whether batches are queued for this partition. A later batch must not overtake them.
    pub(crate) fn has_appends(&self, partition: TopicIdPartition) -> bool {
        self.appends.contains_key(&partition)
    }

    pub(crate) fn push_append(&mut self, append: Append) {
        let partition = append.part.partition;
        let queue = self.appends.entry(partition).or_insert_with(|| {
            self.order.push_back(partition);
            VecDeque::with_capacity(1)
        });
        queue.push_back(append);
    }

    pub(crate) fn pop_append(&mut self) -> Option<Append> {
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

    /// Drops a fetch that has ended, so that it sets no further watches.
    pub fn cancel(&mut self, request: RequestId) {
        self.fetches.retain(|pending| pending.fetch.request != request);
    }
}
