//! Serves Produce for one partition: validates a batch against the partition's state, and appends or rejects it.

use instrument::inject;
use log::{BatchProducer, Verdict};
use protocol::batch::BatchHeader;
use protocol::{ErrorCode, Offset};
use replication::{Event, Role, Token};
use runtime::observation::ProducerBatch;
use runtime::{Fact, Observation, Post};

use super::state::HostedPartition;
use super::waiting::{Incoming, ProduceWait, Waiter};
use crate::shard::conditions::is_expiration_short;
use crate::shard::context::Context;
use crate::shard::requests::produce::{ProducePart, ProduceReply};

impl HostedPartition {
    pub fn produce(&mut self, ctx: &mut Context, acks: i16, part: ProducePart, reply: &Post<ProduceReply>) {
        let leader_epoch = self.view.leader_epoch;
        let refuse = |error, log_start_offset| {
            reply.post(ProduceReply {
                part: part.part,
                error: Some(error),
                base: Offset::NONE,
                end: Offset::NONE,
                log_start_offset,
                leader_epoch,
                repeated: None,
            });
        };

        if self.view.role != Role::Leader || !self.view.serving {
            return refuse(ErrorCode::NotLeaderOrFollower, Offset::NONE);
        }
        let log_start = self.view.log_start_offset;
        if acks == -1 && self.view.isr.len() < self.view.min_isr {
            // The state machine checks this too. It is checked here first, because Kafka returns this error before it
            // looks at the batch.
            instrument::sometimes!("produce_refused_below_min_isr");
            return refuse(ErrorCode::NotEnoughReplicas, log_start);
        }
        let batch = match part.batch {
            Ok(batch) => batch,
            Err(error) => return refuse(error, log_start),
        };
        if batch.bytes.len() as u64 > self.log.config().segment_bytes {
            return refuse(ErrorCode::RecordListTooLarge, Offset::NONE);
        }
        if self.log.available().is_err() {
            return refuse(ErrorCode::KafkaStorageError, Offset::NONE);
        }

        if let Some(transaction) = part.transaction {
            if !self.is_verified(&batch.header) {
                let part = ProducePart { batch: Ok(batch), transaction: Some(transaction.clone()), ..part };
                return self.verify_batch(ctx, acks, part, transaction, reply);
            }
            if !self.accept_first_sequence(&batch.header, transaction.joins) {
                return refuse(ErrorCode::OutOfOrderSequenceNumber, log_start);
            }
        }

        // An idempotent producer's batch may be a duplicate of one in the log. It then gets the offsets of the
        // original.
        let token = ctx.token();
        let records =
            u32::try_from(batch.header.last_offset_delta).expect("a validated batch ends behind its base") + 1;
        let mut verdict =
            BatchProducer::of(&batch.header).map(|producer| self.log.producers().check(producer, records));
        inject!(repeats_stored_with_short_expiry if is_expiration_short(&ctx.config), {
            verdict.take_if(|it| matches!(it, Verdict::Repeats(_)));
        });
        inject!(repeats_stored_after_retention if log_start > Offset::ZERO, {
            verdict.take_if(|it| matches!(it, Verdict::Repeats(_)));
        });
        let (mut base, end, repeated) = match verdict {
            // OUT_OF_ORDER_SEQUENCE_NUMBER would make the client write the batch again with a new epoch.
            Some(Verdict::Refused(ErrorCode::OutOfOrderSequenceNumber))
                if self.may_repeat_corrupt_batch(&batch.header) =>
            {
                return refuse(ErrorCode::KafkaStorageError, Offset::NONE);
            }
            Some(Verdict::Refused(error)) => {
                if error == ErrorCode::OutOfOrderSequenceNumber {
                    instrument::sometimes!("produce_out_of_order");
                    if ctx.env.observed() {
                        let header = &batch.header;
                        let id = header.producer_id;
                        let epoch = header.producer_epoch;
                        let base_sequence = header.base_sequence;
                        let batch = ProducerBatch { id, epoch, base_sequence };
                        let partition = self.name.clone();
                        let next = self.view.next_offset;
                        ctx.env.report(Fact::RefusedBatch { records });
                        ctx.env.observe(Observation::OutOfOrder { partition, batch, next });
                    }
                }
                return refuse(error, log_start);
            }
            Some(Verdict::Repeats(span)) => (span.base, span.end.plus(1), Some(span.timestamp)),
            Some(Verdict::Follows) | None => {
                let base = self.view.next_offset;
                (base, base.plus(i64::from(records)), None)
            }
        };
        inject!(wrong_offset_with_short_retention if repeated.is_some() && base > Offset::ZERO, {
            if (0..3_600_000).contains(&self.log.config().retention.ms) {
                base = base.plus(-1);
            }
        });
        inject!(wrong_offset_after_removal if ctx.past.has_removal && base > Offset::ZERO, base = base.plus(-1));
        inject!(wrong_offset_with_acks_one if acks == 1 && base > Offset::ZERO, base = base.plus(-1));

        self.traffic.messages_in += u64::from(records);
        self.traffic.bytes_in += batch.bytes.len() as u64;
        let wait = ProduceWait { part: part.part, acks, base, end, leader_epoch, repeated, reply: reply.clone() };
        self.waiters.insert(token, Waiter::Produce(wait));
        if repeated.is_some() {
            self.report_retry(batch.header.producer_id, end);
            self.run(ctx, Event::Repeat { token, acks, next: end });
        } else {
            self.run_with_records(ctx, Event::Produce { token, acks, records }, Incoming::Produced(batch));
        }

        match acks {
            -1 if self.view.isr.len() > 1 => self.start_produce_timeout(token),
            // There is no follower to wait for. The request's timeout covers only replication, so it must not start
            // before the leader's own write has finished.
            -1 => {
                self.untimed_produces.push_back((end, token));
                self.start_timeouts_of_written();
            }
            _ => {}
        }
    }

    /// Whether a batch may repeat one that the producer state lacks, because it was corrupt when the state was rebuilt.
    fn may_repeat_corrupt_batch(&self, header: &BatchHeader) -> bool {
        inject!(retry_of_corrupt_batch_refused, return false);
        let producer = self.log.producers().get(header.producer_id);
        let is_earlier = producer
            .is_some_and(|known| known.epoch == header.producer_epoch && header.base_sequence <= known.last_sequence());
        is_earlier && self.log.undecided_offsets().is_some()
    }

    /// Starts the timeouts of the requests in `untimed_produces` whose batches are written but still not acknowledged.
    pub(crate) fn start_timeouts_of_written(&mut self) {
        while let Some((end, token)) = self.untimed_produces.front().copied()
            && (end <= self.view.log_end_offset || !self.waiters.contains_key(&token))
        {
            self.untimed_produces.pop_front();
            self.start_produce_timeout(token);
        }
    }

    /// Tells a delayed request the offsets of its batch, which starts the request's timeout.
    fn start_produce_timeout(&self, token: Token) {
        if let Some(Waiter::Produce(wait)) = self.waiters.get(&token) {
            wait.reply.post(ProduceReply {
                part: wait.part,
                error: None,
                base: wait.base,
                end: wait.end,
                log_start_offset: self.view.log_start_offset,
                leader_epoch: wait.leader_epoch,
                repeated: wait.repeated,
            });
        }
    }

    /// Responds with an error to a Produce or DeleteRecords request that the state machine has rejected.
    pub(crate) fn reject_request(&mut self, token: Token, error: ErrorCode) {
        let wait = match self.waiters.remove(&token) {
            Some(Waiter::Produce(wait)) => wait,
            Some(Waiter::Deletion(wait)) => return wait.respond(Err((error, Offset::NONE))),
            _ => return,
        };
        let reports_log_start = !matches!(error, ErrorCode::NotLeaderOrFollower | ErrorCode::KafkaStorageError);
        wait.reply.post(ProduceReply {
            part: wait.part,
            error: Some(error),
            base: Offset::NONE,
            end: Offset::NONE,
            log_start_offset: if reports_log_start { self.view.log_start_offset } else { Offset::NONE },
            leader_epoch: self.view.leader_epoch,
            repeated: None,
        });
    }
}
