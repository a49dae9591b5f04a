//! Serves DeleteRecords for one partition. The response waits until every live replica has deleted the records.
//!
//! A new log start offset is written to `log-start-offset-checkpoint` before the leader responds, and before a follower
//! reports it in its next Fetch. Kafka writes that file only once a minute, so a Kafka broker that is killed in between
//! serves the deleted records again.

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
        self.process_pending_events(ctx);
    }

    /// Deletes the records below an offset on behalf of this partition's coordinator, without waiting for the
    /// followers.
    pub fn prune(&mut self, ctx: &mut Context, before: Offset) {
        if before > self.view.log_start_offset && !self.closed {
            let token = ctx.token();
            self.run(ctx, Event::DeleteRecords { token, before: Some(before) });
            self.run(ctx, Event::Unwatch { token });
        }
    }

    /// Completes a request whose records every live replica has deleted, as soon as this broker's checkpoint is
    /// durable.
    pub(crate) fn complete_deletion_when_durable(&mut self, token: Token) {
        let low = self.machine.low_watermark();
        if low <= self.start.stored {
            self.complete_deletion(token, Ok(low));
        } else {
            self.start.waiting.push((low, token));
        }
    }

    /// Times out a request. The records that this replica has deleted stay deleted. The timeout covers only the wait
    /// for followers, so a deletion that waits only for this broker's checkpoint keeps waiting.
    pub(crate) fn end_deletions(&mut self, ctx: &mut Context, request: RequestId) {
        let is_of_request = |waiter: &Waiter| matches!(waiter, Waiter::Deletion(wait) if wait.request == request);
        let mut tokens: Vec<Token> =
            self.waiters.iter().filter(|(_, it)| is_of_request(it)).map(|(token, _)| *token).collect();
        tokens.retain(|token| !self.start.waiting.iter().any(|(_, waiting)| waiting == token));
        for token in tokens {
            if let Some(Waiter::Deletion(wait)) = self.waiters.remove(&token) {
                wait.respond(Err((ErrorCode::RequestTimedOut, self.machine.low_watermark())));
            }
            self.run(ctx, Event::Unwatch { token });
        }
    }

    /// Fails the requests that wait for the checkpoint. The partition is being removed, so they would never complete.
    pub(crate) fn forget_deletions(&mut self) {
        for (_, token) in std::mem::take(&mut self.start.waiting) {
            self.complete_deletion(token, Err((ErrorCode::UnknownTopicOrPartition, Offset::NONE)));
        }
    }

    pub(crate) fn complete_deletion(&mut self, token: Token, outcome: Result<Offset, (ErrorCode, Offset)>) {
        if let Some(Waiter::Deletion(wait)) = self.waiters.remove(&token) {
            wait.respond(outcome);
        }
    }
}
