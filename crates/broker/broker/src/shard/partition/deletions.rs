//! DeleteRecords at a partition. The response waits until no live replica has the records any more.
//!
//! A new log start is written to `log-start-offset-checkpoint` before the leader responds, and before a follower
//! reports it in its next Fetch. Kafka writes it within a minute; a process that is killed before that serves the
//! deleted records again.

use protocol::{ErrorCode, Offset};
use replication::{Event, Token};
use runtime::Post;

use super::state::HostedPartition;
use super::waiting::{DeletionWait, Waiter};
use crate::shard::context::Context;
use crate::shard::requests::RequestId;
use crate::shard::requests::deletions::{Deletion, DeletionReply};

impl HostedPartition {
    pub fn delete_records(
        &mut self,
        ctx: &mut Context,
        request: RequestId,
        part: &Deletion,
        reply: &Post<DeletionReply>,
    ) {
        let token = ctx.token();
        let wait = DeletionWait { request, part: part.part, reply: reply.clone() };
        self.waiters.insert(token, Waiter::Deletion(wait));
        let start = self.view.log_start_offset;
        self.run(ctx, Event::DeleteRecords { token, before: part.before });
        if self.view.log_start_offset > start {
            self.arm_guard("deleted-records", self.view.log_start_offset);
        }
        self.store_start();
        self.settle(ctx);
    }

    /// Deletes the records below an offset for this partition's coordinator, which does not wait for the followers.
    pub fn prune(&mut self, ctx: &mut Context, before: Offset) {
        if before > self.view.log_start_offset && !self.closed {
            let token = ctx.token();
            self.run(ctx, Event::DeleteRecords { token, before: Some(before) });
            self.run(ctx, Event::Unwatch { token });
        }
    }

    /// No live replica has the records any more.
    pub fn deleted(&mut self, token: Token) {
        let low = self.machine.low_watermark();
        if low <= self.start.stored {
            self.complete_deletion(token, Ok(low));
        } else {
            self.start.waiting.push((low, token));
        }
    }

    /// The time of the request is over. Records that were deleted here stay deleted. The timeout covers only the wait
    /// for followers: a deletion that waits for nothing but this broker's checkpoint gets its response from there.
    pub fn end_deletions(&mut self, ctx: &mut Context, request: RequestId) {
        let of = |waiter: &Waiter| matches!(waiter, Waiter::Deletion(wait) if wait.request == request);
        let mut tokens: Vec<Token> = self.waiters.iter().filter(|(_, it)| of(it)).map(|(token, _)| *token).collect();
        tokens.retain(|token| !self.start.waiting.iter().any(|(_, waiting)| waiting == token));
        for token in tokens {
            if let Some(Waiter::Deletion(wait)) = self.waiters.remove(&token) {
                wait.respond(Err((ErrorCode::RequestTimedOut, self.machine.low_watermark())));
            }
            self.run(ctx, Event::Unwatch { token });
        }
    }

    /// The partition is removed, so no checkpoint will confirm its start.
    pub fn forget_deletions(&mut self) {
        for (_, token) in std::mem::take(&mut self.start.waiting) {
            self.complete_deletion(token, Err((ErrorCode::UnknownTopicOrPartition, Offset::NONE)));
        }
    }

    pub fn complete_deletion(&mut self, token: Token, outcome: Result<Offset, (ErrorCode, Offset)>) {
        if let Some(Waiter::Deletion(wait)) = self.waiters.remove(&token) {
            wait.respond(outcome);
        }
    }
}
