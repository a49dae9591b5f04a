//! Completes delayed requests. Each has a watch in the state machine, which fires when the awaited offset is reached or
//! can no longer be reached.

use protocol::{ErrorCode, Offset};
use replication::{Completion, Token};

use super::state::HostedPartition;
use super::waiting::Waiter;
use crate::shard::context::Context;
use crate::shard::requests::fetch::FetchReply;
use crate::shard::requests::produce::ProduceReply;

impl HostedPartition {
    /// Responds to the request whose watch has fired.
    pub(crate) fn complete_delayed_request(&mut self, ctx: &mut Context, token: Token, why: Completion) {
        match self.waiters.remove(&token) {
            Some(Waiter::Produce(wait)) => {
                let (error, base, end) = match why {
                    Completion::Reached => (ErrorCode::None, wait.base, wait.end),
                    Completion::NotEnoughReplicas => (ErrorCode::NotEnoughReplicasAfterAppend, wait.base, wait.end),
                    // The append is in progress, so its records may stay in the log. NOT_LEADER_OR_FOLLOWER would be
                    // wrong, because with acks=1 it means in Kafka that nothing was written.
                    Completion::NotLeader if wait.acks == 1 => {
                        instrument::sometimes!("acks_one_append_lost_leadership");
                        (ErrorCode::RequestTimedOut, Offset::NONE, Offset::NONE)
                    }
                    Completion::NotLeader | Completion::Changed => {
                        (ErrorCode::NotLeaderOrFollower, Offset::NONE, Offset::NONE)
                    }
                    Completion::Deleted => (ErrorCode::UnknownTopicOrPartition, Offset::NONE, Offset::NONE),
                    Completion::Storage => (ErrorCode::KafkaStorageError, Offset::NONE, Offset::NONE),
                };
                wait.reply.post(ProduceReply {
                    part: wait.part,
                    error: Some(error),
                    base,
                    end,
                    log_start_offset: if base.is_none() { Offset::NONE } else { self.view.log_start_offset },
                    leader_epoch: wait.leader_epoch,
                    repeated: wait.repeated,
                });
            }
            Some(Waiter::Fetch(wait)) if why == Completion::Reached => self.wake_fetch(ctx, wait),
            Some(Waiter::Fetch(wait)) => ctx.reply(&wait.reply, FetchReply::Changed),
            Some(wait @ Waiter::Deletion(_)) if why == Completion::Reached => {
                self.waiters.insert(token, wait);
                self.complete_deletion_when_durable(token);
            }
            Some(Waiter::Deletion(wait)) => wait.respond(match why {
                Completion::Reached | Completion::NotLeader | Completion::Changed | Completion::NotEnoughReplicas => {
                    Err((ErrorCode::NotLeaderOrFollower, Offset::NONE))
                }
                Completion::Deleted => Err((ErrorCode::UnknownTopicOrPartition, Offset::NONE)),
                Completion::Storage => Err((ErrorCode::KafkaStorageError, Offset::NONE)),
            }),
            None => {}
        }
    }
}
