//! Scatter and gather for requests about many partitions: sends one message to each shard that owns some of the
//! partitions, and collects all responses.

use protocol::{ErrorCode, Str};
use runtime::{Inbox, Post, inbox};
use smallvec::SmallVec;
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::lookup::ResolvedPartition;
use crate::shard::{ShardMessage, Shards};

/// Per-partition requests, grouped by the shard that owns the partition.
pub(super) struct ShardRequests<Q>(SmallVec<Vec<Q>, 2>);

impl<Q> ShardRequests<Q> {
    pub(super) fn new(shards: &Shards) -> Self {
        Self((0..shards.count()).map(|_| Vec::new()).collect())
    }

    /// Adds a request for a partition, and returns the index of the shard that will serve it.
    pub(super) fn add(&mut self, shards: &Shards, partition: &ResolvedPartition, request: Q) -> usize {
        let shard = shards.owner(&partition.name, partition.id.partition);
        self.add_to(shard, request);
        shard
    }

    pub(super) fn add_to(&mut self, shard: usize, request: Q) {
        // Most client requests have one or two partitions per shard, but an empty `Vec` would allocate room for four.
        let requests = &mut self.0[shard];
        if requests.capacity() == 0 {
            requests.reserve_exact(2);
        }
        requests.push(request);
    }

    /// The index and the requests of each shard that has any, in shard order.
    pub(super) fn by_shard(&mut self) -> impl Iterator<Item = (usize, &mut Vec<Q>)> {
        self.0.iter_mut().enumerate().filter(|(_, requests)| !requests.is_empty())
    }

    pub(super) fn count(&self) -> usize {
        self.0.iter().map(Vec::len).sum()
    }

    pub(super) fn retain(&mut self, keep: impl Fn(&Q) -> bool) {
        for requests in &mut self.0 {
            requests.retain(&keep);
        }
    }

    pub(super) fn clear(&mut self) {
        for requests in &mut self.0 {
            requests.clear();
        }
    }

    /// Sends one message to each shard that has requests, in shard order.
    pub(super) fn send(self, shards: &Shards, message: impl Fn(Vec<Q>) -> ShardMessage) {
        for (shard, requests) in self.0.into_iter().enumerate().filter(|(_, requests)| !requests.is_empty()) {
            shards.post(shard, message(requests));
        }
    }

    /// Like [`send`](Self::send), for messages in which each request gets exactly one response.
    pub(super) fn submit<A>(
        self,
        shards: &Shards,
        message: impl Fn(Vec<Q>, Post<(usize, A)>) -> ShardMessage,
    ) -> ShardResponses<A> {
        // The inbox needs no bound: each request gets one response.
        let (reply, inbox) = inbox(usize::MAX);
        let outstanding = self.count();
        self.send(shards, |requests| message(requests, reply.clone()));
        ShardResponses { inbox, outstanding }
    }
}

/// The outstanding responses of the shards. Each response carries the index that was given in its request.
pub(super) struct ShardResponses<A> {
    inbox: Inbox<(usize, A)>,
    outstanding: usize,
}

impl<A> ShardResponses<A> {
    /// Whether all responses have arrived.
    pub(super) const fn is_complete(&self) -> bool {
        self.outstanding == 0
    }

    /// Waits for the next response, or returns `None` once all have arrived. An error means that a shard has stopped,
    /// which only happens when the process exits.
    pub(super) async fn next(&mut self) -> Result<Option<(usize, A)>, ShardGone> {
        if self.outstanding == 0 {
            return Ok(None);
        }
        let response = self.inbox.recv().await.ok_or(ShardGone)?;
        self.outstanding -= 1;
        Ok(Some(response))
    }
}

impl<T> ShardResponses<Result<T, ErrorCode>> {
    /// Waits for all responses, and stores each as the outcome of its partition.
    pub(super) async fn collect_outcomes(mut self, partitions: &mut [PartitionOutcome<T>]) -> Result<(), ShardGone> {
        while let Some((index, outcome)) = self.next().await? {
            partitions[index].outcome = Some(outcome);
        }
        Ok(())
    }
}

/// A shard stopped before it responded.
pub(super) struct ShardGone;

/// A partition that a request names, and its outcome once it is known.
pub(super) struct PartitionOutcome<T, E = ErrorCode> {
    pub topic: Str,
    pub partition: i32,
    pub outcome: Option<Result<T, E>>,
}

/// Waits until every partition has its outcome, and then sends the response that `respond` builds from the outcomes.
pub(super) fn respond_when_complete<T: Send + 'static>(
    context: &RequestContext,
    mut partitions: Vec<PartitionOutcome<T>>,
    responses: ShardResponses<Result<T, ErrorCode>>,
    respond: fn(&RequestContext, &[PartitionOutcome<T>]) -> Reply,
) -> ServiceResponse {
    if responses.is_complete() {
        return respond(context, &partitions).into();
    }
    let context = context.clone();
    ServiceResponse::later(async move {
        responses.collect_outcomes(&mut partitions).await.map_or(Reply::Close, |()| respond(&context, &partitions))
    })
}
