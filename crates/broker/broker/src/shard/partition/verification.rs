//! Transaction verification (KIP-890): transactional batches and transactional offset commits wait until the
//! transaction coordinator confirms that the partition is part of the transaction.
//!
//! Without this, a late batch of a completed transaction would open a hanging transaction, which no marker ever
//! ends. A transaction that is already open in the log needs no verification. If a marker arrives during the wait, the
//! waiting writes are rejected, because the coordinator's response may be older than the marker.

use collections::SortedMap;
use coordinator::{Coordinator, TransactionEnd};
use instrument::inject;
use protocol::ErrorCode;
use protocol::batch::BatchHeader;
use replication::Role;
use runtime::Post;

use super::state::HostedPartition;
use super::waiting::{UnverifiedBatch, UnverifiedCommit, Verification};
use crate::shard::context::Context;
use crate::shard::requests::produce::{ProducePart, ProduceReply};
use crate::shard::requests::verification::{Transactional, Verified, Verify};

/// The maximum number of entries in [`first_sequences`](super::waiting::Verifications::first_sequences). The lowest
/// producer ids, which are the oldest, are evicted first.
const MAX_UNKNOWN_PRODUCERS: usize = 1_024;

impl HostedPartition {
    /// Whether the log has a later epoch of the producer. A former coordinator may not know that epoch, and would still
    /// confirm the write.
    fn is_fenced(&self, (id, epoch): (i64, i16)) -> bool {
        self.log.producers().get(id).is_some_and(|known| known.epoch > epoch)
    }

    /// Checks that a verified batch may be its producer's first batch in the log, and if so forgets the producer's
    /// recorded sequence number. The log itself checks the batches of producers that it knows.
    ///
    /// This prevents the following reordering:
    /// 1. A new producer sends the sequence numbers 0 and 1.
    /// 2. The verification of 0 fails with a retriable error, and that of 1 succeeds.
    /// 3. The log accepts 1, because it accepts any sequence number from an unknown producer.
    pub(crate) fn accept_first_sequence(&mut self, header: &BatchHeader, joins: bool) -> bool {
        let id = header.producer_id;
        let lowest =
            if joins { Some(0) } else { self.verifications.first_sequences.get(&id).map(|(_, sequence)| *sequence) };
        let is_accepted =
            self.log.producers().get(id).is_some() || lowest.is_none_or(|lowest| header.base_sequence <= lowest);
        if is_accepted {
            self.verifications.first_sequences.remove(&id);
        }
        is_accepted
    }

    /// Records the lowest sequence number that a producer has sent in its latest epoch, if the log does not know the
    /// producer.
    fn record_first_sequence(&mut self, header: &BatchHeader) {
        if self.log.producers().get(header.producer_id).is_some() {
            return;
        }
        inject!(first_batch_overtaken, return);

        let first = &mut self.verifications.first_sequences;
        if first.len() >= MAX_UNKNOWN_PRODUCERS {
            first.pop_first();
        }

        let sent = (header.producer_epoch, header.base_sequence);
        let known = first.entry(header.producer_id).or_insert(sent);
        if sent.0 > known.0 || sent.0 == known.0 && sent.1 < known.1 {
            *known = sent;
        }
    }

    /// Whether a batch may be appended without asking the coordinator: its transaction has just been verified, or is
    /// open in the log and no earlier batch of the producer is waiting.
    pub fn is_verified(&self, header: &BatchHeader) -> bool {
        let id = header.producer_id;
        let epoch = header.producer_epoch;
        let known = self.log.producers().get(id);
        let is_open = known.is_some_and(|known| known.epoch == epoch && !known.transaction_start.is_none());
        is_open && !self.verifications.waiting.contains_key(&id) || self.verifications.confirmed == Some((id, epoch))
    }

    /// Holds a batch until the transaction coordinator has responded.
    pub(crate) fn verify_batch(
        &mut self,
        ctx: &mut Context,
        acks: i16,
        part: ProducePart,
        transaction: Transactional,
        reply: &Post<ProduceReply>,
    ) {
        let header = &part.batch.as_ref().expect("only good batches are verified").header;
        let id = header.producer_id;
        let epoch = header.producer_epoch;
        if self.is_fenced((id, epoch)) {
            return reply.post(ProduceReply::refused(
                part.part,
                ErrorCode::InvalidProducerEpoch,
                self.view.leader_epoch,
            ));
        }

        self.record_first_sequence(header);
        if self.verifications.waiting.get(&id).is_some_and(|it| it.leader_epoch != self.view.leader_epoch) {
            instrument::sometimes!("verification_outlived_epoch");
            self.refuse_unverified(id, ErrorCode::NotLeaderOrFollower);
        }

        // A producer has at most one verification in flight. Batches of the same producer epoch share it; otherwise the
        // older epoch is fenced.
        if let Some(waiting) = self.verifications.waiting.get_mut(&id) {
            if waiting.epoch == epoch {
                return waiting.batches.push(UnverifiedBatch { acks, part, reply: reply.clone() });
            }
            if waiting.epoch > epoch {
                let refused = ProduceReply::refused(part.part, ErrorCode::InvalidProducerEpoch, self.view.leader_epoch);
                return reply.post(refused);
            }
            self.refuse_unverified(id, ErrorCode::InvalidProducerEpoch);
        }

        let epoch_each = transaction.joins;
        let number = self.request_verification(ctx, transaction, (id, epoch));
        let batches = vec![UnverifiedBatch { acks, part, reply: reply.clone() }];
        let leader_epoch = self.view.leader_epoch;
        self.verifications.waiting.insert(id, Verification { number, epoch, epoch_each, leader_epoch, batches });
    }

    /// Holds a transactional offset commit until the transaction coordinator has responded.
    pub(crate) fn verify_commit(&mut self, ctx: &mut Context, transaction: Transactional, commit: UnverifiedCommit) {
        if self.view.role != Role::Leader {
            return drop(commit.reply.send(commit.request.refused(ErrorCode::NotCoordinator)));
        }
        let number = self.request_verification(ctx, transaction, commit.producer);
        self.verifications.commits.insert(number, commit);
    }

    /// Queues a request to the transaction's coordinator, and returns the number that its response will carry.
    fn request_verification(&mut self, ctx: &mut Context, transaction: Transactional, producer: (i64, i16)) -> u64 {
        self.verifications.last_request_number += 1;
        let number = self.verifications.last_request_number;
        let transaction = (transaction, producer);
        ctx.verifications.push(Verify { partition: self.id, number, name: self.name.clone(), transaction });
        number
    }

    /// Handles the transaction coordinator's response: performs or rejects the writes that waited for it.
    pub(crate) fn handle_verification_response(&mut self, ctx: &mut Context, response: &Verified) {
        if let Some(commit) = self.verifications.commits.remove(&response.number) {
            let UnverifiedCommit { producer, leader_epoch, request, reply, .. } = commit;
            return match response.error {
                // Another leader may have appended the transaction's marker in the meantime.
                _ if leader_epoch != self.view.leader_epoch => {
                    drop(reply.send(request.refused(ErrorCode::NotCoordinator)))
                }
                _ if self.is_fenced(producer) => drop(reply.send(request.refused(ErrorCode::InvalidProducerEpoch))),
                ErrorCode::None => self.coordinate_request::<Coordinator>(ctx, request.into(), reply.into()),
                // This error makes the client find its coordinator again and retry.
                ErrorCode::NotEnoughReplicas => drop(reply.send(request.refused(ErrorCode::CoordinatorNotAvailable))),
                error => drop(reply.send(request.refused(error))),
            };
        }

        let found = self.verifications.waiting.iter().find(|(_, waiting)| waiting.number == response.number);
        let Some(id) = found.map(|(id, _)| *id) else { return };
        if !response.error.is_ok() {
            return self.refuse_unverified(id, response.error);
        }
        if self.verifications.waiting[&id].leader_epoch != self.view.leader_epoch {
            // Another leader may have appended the transaction's marker in the meantime.
            return self.refuse_unverified(id, ErrorCode::NotLeaderOrFollower);
        }

        let Some(Verification { epoch, batches, .. }) = self.verifications.waiting.remove(&id) else { return };
        self.verifications.confirmed = Some((id, epoch));
        for UnverifiedBatch { acks, part, reply } in batches {
            self.produce(ctx, acks, part, &reply);
        }
        self.verifications.confirmed = None;
    }

    /// Rejects the waiting writes of a transaction that has ended. Writes of the producer's next transaction keep
    /// waiting, if that transaction has its own producer epoch.
    pub(crate) fn reject_writes_of_ended_transaction(&mut self, end: &TransactionEnd) {
        let id = end.producer_id;
        // Either the marker or the waiting request may show that the producer gets a new epoch for each transaction.
        // The marker alone is not enough: with `transaction.version` 0 a coordinator does not store this fact, so its
        // successor resends the marker without it.
        let has_ended = |epoch: i16, epoch_each: bool| {
            if epoch == end.producer_epoch && !end.epoch_each && epoch_each {
                instrument::sometimes!("unversioned_marker_spared_request");
            }
            epoch < end.producer_epoch || epoch == end.producer_epoch && !end.epoch_each && !epoch_each
        };

        let (ended, kept): (SortedMap<_, _>, _) = std::mem::take(&mut self.verifications.commits)
            .into_iter()
            .partition(|(_, commit): &(u64, UnverifiedCommit)| {
                commit.producer.0 == id && has_ended(commit.producer.1, commit.epoch_each)
            });
        self.verifications.commits = kept;
        for UnverifiedCommit { request, reply, .. } in ended.into_values() {
            drop(reply.send(request.refused(ErrorCode::InvalidTxnState)));
        }

        if self.verifications.waiting.get(&id).is_some_and(|waiting| has_ended(waiting.epoch, waiting.epoch_each)) {
            self.refuse_unverified(id, ErrorCode::InvalidTxnState);
        }
    }

    /// Rejects a producer's waiting batches.
    fn refuse_unverified(&mut self, producer: i64, error: ErrorCode) {
        for UnverifiedBatch { part, reply, .. } in
            self.verifications.waiting.remove(&producer).into_iter().flat_map(|it| it.batches)
        {
            reply.post(ProduceReply::refused(part.part, error, self.view.leader_epoch));
        }
    }
}
