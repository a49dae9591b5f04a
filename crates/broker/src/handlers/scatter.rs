//! Requests about many partitions: sends one message to each shard that owns some of them, and waits for all answers.

use protocol::{ErrorCode, Str};
use runtime::{Inbox, Post, inbox};
use smallvec::SmallVec;
use transport::server::{Answer, Reply, RequestContext};

use super::lookup::Named;
use crate::shard::{ShardMessage, Shards};

/// Questions about partitions, sorted by the shards that own them.
pub(super) struct Questions<Q>(SmallVec<[Vec<Q>; 2]>);

impl<Q> Questions<Q> {
    pub(super) fn new(shards: &Shards) -> Self {
        Self((0..shards.count()).map(|_| Vec::new()).collect())
    }

    /// Adds a question about a partition, and returns the shard that will answer it.
    pub(super) fn add(&mut self, shards: &Shards, partition: &Named, question: Q) -> usize {
        let shard = shards.owner(&partition.name, partition.id.partition);
        // Most requests have one or two for a shard, and a list that grows by itself takes room for four.
        let questions = &mut self.0[shard];
        if questions.capacity() == 0 {
            questions.reserve_exact(2);
        }
        questions.push(question);
        shard
    }

    /// The questions for each shard that has some, in the order of the shards.
    pub(super) fn by_shard(&mut self) -> impl Iterator<Item = (usize, &mut Vec<Q>)> {
        self.0.iter_mut().enumerate().filter(|(_, questions)| !questions.is_empty())
    }

    pub(super) fn count(&self) -> usize {
        self.0.iter().map(Vec::len).sum()
    }

    pub(super) fn retain(&mut self, keep: impl Fn(&Q) -> bool) {
        self.0.iter_mut().for_each(|questions| questions.retain(&keep));
    }

    pub(super) fn clear(&mut self) {
        self.0.iter_mut().for_each(Vec::clear);
    }

    /// Sends one message to each shard that has questions, in the order of the shards.
    pub(super) fn send(self, shards: &Shards, message: impl Fn(Vec<Q>) -> ShardMessage) {
        for (shard, questions) in self.0.into_iter().enumerate().filter(|(_, questions)| !questions.is_empty()) {
            shards.post(shard, message(questions));
        }
    }

    /// Like [`send`](Self::send), for messages whose questions get one answer each.
    pub(super) fn ask<A>(
        self,
        shards: &Shards,
        message: impl Fn(Vec<Q>, Post<(usize, A)>) -> ShardMessage,
    ) -> Answers<A> {
        // The inbox needs no bound: each question gets one answer.
        let (reply, inbox) = inbox(usize::MAX);
        let outstanding = self.count();
        self.send(shards, |questions| message(questions, reply.clone()));
        Answers { inbox, outstanding }
    }
}

/// The answers that are still missing. Each comes with the index that its question named.
pub(super) struct Answers<A> {
    inbox: Inbox<(usize, A)>,
    outstanding: usize,
}

impl<A> Answers<A> {
    /// Whether all answers have arrived.
    pub(super) const fn is_complete(&self) -> bool {
        self.outstanding == 0
    }

    /// The next answer; `None` when all have arrived. An error means that a shard has ended, and the process with it.
    pub(super) async fn next(&mut self) -> Result<Option<(usize, A)>, ShardGone> {
        if self.outstanding == 0 {
            return Ok(None);
        }
        let answer = self.inbox.recv().await.ok_or(ShardGone)?;
        self.outstanding -= 1;
        Ok(Some(answer))
    }
}

impl<T> Answers<Result<T, ErrorCode>> {
    /// Waits for all answers, and gives each to its partition.
    pub(super) async fn fill(mut self, partitions: &mut [PartitionOutcome<T>]) -> Result<(), ShardGone> {
        while let Some((index, outcome)) = self.next().await? {
            partitions[index].outcome = Some(outcome);
        }
        Ok(())
    }
}

/// A shard ended before it answered.
pub(super) struct ShardGone;

/// A partition that a request names, and its outcome once it is known.
pub(super) struct PartitionOutcome<T, E = ErrorCode> {
    pub topic: Str,
    pub partition: i32,
    pub outcome: Option<Result<T, E>>,
}

/// Waits until every partition has its outcome, then sends the response that `respond` makes of them.
pub(super) fn respond_when_complete<T: Send + 'static>(
    context: &RequestContext,
    mut partitions: Vec<PartitionOutcome<T>>,
    answers: Answers<Result<T, ErrorCode>>,
    respond: fn(&RequestContext, &[PartitionOutcome<T>]) -> Reply,
) -> Answer {
    if answers.is_complete() {
        return respond(context, &partitions).into();
    }
    let context = context.clone();
    Answer::later(async move {
        answers.fill(&mut partitions).await.map_or(Reply::Close, |()| respond(&context, &partitions))
    })
}
