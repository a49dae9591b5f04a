//! Serves WriteTxnMarkers for one partition: appends the marker that commits or aborts a transaction.

use coordinator::TransactionEnd;
use instrument::inject;
use protocol::{ErrorCode, Offset};
use replication::{Event, Role};
use runtime::Post;

use super::state::HostedPartition;
use super::waiting::{Incoming, ProduceWait, Waiter};
use crate::shard::context::Context;
use crate::shard::requests::markers::Mark;
use crate::shard::requests::produce::ProduceReply;

impl HostedPartition {
    /// Checks a marker, and appends it if it is valid.
    pub fn mark(&mut self, ctx: &mut Context, mark: Mark, reply: &Post<ProduceReply>) {
        let refuse = |error| reply.post(ProduceReply::refused(mark.part, error, self.view.leader_epoch));
        if self.view.role != Role::Leader || !self.view.serving {
            return refuse(ErrorCode::NotLeaderOrFollower);
        }
        if self.log.available().is_err() {
            return refuse(ErrorCode::KafkaStorageError);
        }

        let mut checked = self.check_marker(&mark.end);
        inject!(short_expiry_takes_any_marker if ctx.config.numbers.producer_id_expiration_ms < 60_000, {
            checked = Ok(());
        });
        if let Err(error) = checked {
            return refuse(error);
        }

        inject!(verified_across_marker, return self.append_marker(ctx, mark, reply));
        self.reject_writes_of_ended_transaction(&mark.end);
        self.append_marker(ctx, mark, reply);
    }

    /// Appends a marker with `acks=all`.
    fn append_marker(&mut self, ctx: &mut Context, mark: Mark, reply: &Post<ProduceReply>) {
        let mut acks = -1;
        inject!(marker_acks_one, acks = 1);

        let token = ctx.token();
        let base = self.view.next_offset;
        let wait = ProduceWait {
            part: mark.part,
            acks,
            base,
            end: base.plus(1),
            leader_epoch: self.view.leader_epoch,
            repeated: None,
            reply: reply.clone(),
        };
        self.waiters.insert(token, Waiter::Produce(wait));
        let batch = mark.end.marker(ctx.now.wall);
        self.run_with_records(ctx, Event::Produce { token, acks, records: 1 }, Incoming::Produced(batch));
    }

    /// Rejects a marker that belongs to an earlier transaction or comes from a former coordinator.
    pub fn check_marker(&self, end: &TransactionEnd) -> Result<(), ErrorCode> {
        let producers = self.log.producers();
        producers.check_marker(end.producer_id, end.producer_epoch, end.coordinator_epoch, end.epoch_each)
    }
}

impl ProduceReply {
    /// The reply if nothing was appended.
    pub const fn refused(part: usize, error: ErrorCode, leader_epoch: protocol::LeaderEpoch) -> Self {
        Self {
            part,
            error: Some(error),
            base: Offset::NONE,
            end: Offset::NONE,
            log_start_offset: Offset::NONE,
            leader_epoch,
            repeated: None,
        }
    }
}
