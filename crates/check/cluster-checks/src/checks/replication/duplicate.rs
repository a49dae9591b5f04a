//! The rules of C-DUP that read events.
//!
//! - A leader must not reject a retry of one of a producer's last five batches as out of order. Kafka's clients would
//!   send the batch again with a new sequence number, which creates a duplicate.
//! - A replica may expire a producer's state only when the state is old enough by the replica's own clock.
//!
//! This file also records when a leader appends or rejects a batch of a producer whose state it has lost. Only such an
//! event exempts a duplicate or reordered records.

use collections::SortedMap;
use history::hosts::host_of;
use history::topics::is_first_of_its_name;
use history::{ACKS_ALL, ClientId, Forgetting, ForgottenProducer, Run, Seconds, SendOutcome};
use history_checks::Violation;
use history_checks::age::find_expiry_reason;
use history_checks::data_loss::find_loss_exemption;
use history_checks::producer_state::state_loss_exemption;
use protocol::{LeaderEpoch, Offset, TopicPartition};
use runtime::observation::ProducerBatch;

use crate::checks::replication::checker::{PartitionHistory, ProducerExpiry, ReplicationChecker};
use crate::event::{Stamped, StampedFact};
use crate::model::Model;
use crate::model::partition::Partition;
use crate::model::replica::stored::OffsetContent;

history_checks::rules! {
    RETRY_REJECTED = "no-duplicate/repeat-refused",
        "a leader rejected a retry of one of the producer's last five batches";
    PRODUCER_FORGOTTEN = "no-duplicate/producer-forgotten",
        "a replica expired a producer's state before producer.id.expiration.ms";
}

history_checks::reasons! {
    /// Used by `no-duplicate`. Covers one rejected batch with the same base sequence as one of its producer's last five
    /// batches. Such a batch is not a duplicate.
    DIFFERENT_LAST_SEQUENCE: ByDesign = "different-last-sequence",
        "the rejected batch was not a retry: its last sequence number differed";
}

/// The default of `producer.id.expiration.ms`.
const DEFAULT_PRODUCER_EXPIRATION_MS: u64 = 86_400_000;

impl PartitionHistory {
    /// Records that the leader need not know the batches of producer `id` below the offset `below`, so that records
    /// from the offset `from` on may be duplicates. The client is filled in at the end of the run.
    fn record_forgotten_producer(
        &mut self,
        event: &Stamped,
        id: i64,
        (below, cause): (Offset, Forgetting),
        from: Offset,
    ) {
        self.facts.forgotten.push(ForgottenProducer::new(ClientId::new(0, 0), below, from, event.at_ns, cause));
        self.forgotten_producer_ids.push(id);
    }
}

impl ReplicationChecker {
    /// Records when a leader appends a batch of a producer whose earlier batches it may have forgotten. This is called
    /// before the model applies the append.
    pub(super) fn record_producer_append(
        &mut self,
        event: &Stamped,
        partition: &Partition,
        epoch: LeaderEpoch,
        batch: ProducerBatch,
        base: Offset,
    ) {
        let log = &partition.committed;
        let leads = log.leaders.get(&epoch).is_some_and(|(leader, _)| *leader == event.node);
        if !leads || batch.base_sequence < 0 {
            return;
        }
        let Some(replica) = partition.replica(event.node) else { return };

        let last = replica.stored.last_data_offset_of(batch.id);
        let forgotten =
            replica.stored.forgotten_below(batch.id, base).filter(|(below, _)| *below <= base && last < Some(*below));
        let cause = match last {
            None if !log.elections.is_empty() => Some(Forgetting::Loss),
            None if !is_first_of_its_name(&partition.name.topic) => Some(Forgetting::NewTopic),
            _ => None,
        };
        if let Some(forgotten) = forgotten.or(cause.map(|cause| (base, cause))) {
            self.history_of(&partition.name).record_forgotten_producer(event, batch.id, forgotten, base);
        }
    }

    /// Checks a batch that the leader has rejected as out of order. `next` is the offset that the batch would have got.
    pub(super) fn check_out_of_order(
        &mut self,
        event: &Stamped,
        partition: &Partition,
        batch: ProducerBatch,
        next: Offset,
    ) {
        let records = self.refused_records.take();
        let history = self.partitions.get_or_default(&partition.name);
        let Some(replica) = partition.replica(event.node) else { return };
        let forgotten = replica.stored.forgotten_below(batch.id, next);
        if let Some(forgotten) = forgotten {
            history.record_forgotten_producer(event, batch.id, forgotten, next);
        }
        let log = &partition.committed;

        // After a lossy election, a replica that still has the lost batch may be elected later. Its copy and the retry
        // would then both be in the log.
        if let Some(from) = log.elections.iter().map(|election| election.loss.offsets.start).min()
            && let Some(((highest, _), seen)) = log.first_appends.last_key_value()
        {
            let below = (*highest).max(seen.last).plus(1);
            history.record_forgotten_producer(event, batch.id, (below, Forgetting::Loss), from);
        }

        // An append that is still in flight already counts among the last five batches, but the model does not have it
        // yet.
        if replica.stored.end != next {
            return;
        }
        let Some(stored_at) = replica.stored.offset_of_recent_batch(batch) else {
            if let (Some((_, Forgetting::LogStart)), Some(records)) = (forgotten, records) {
                // The rejected batch is a retry if the log has the batch with the next sequence number.
                let base_sequence = batch.base_sequence.wrapping_add_unsigned(records);
                if replica.stored.offset_of_recent_batch(ProducerBatch { base_sequence, ..batch }).is_some() {
                    instrument::sometimes!("retry_below_log_start_refused");
                }
            }
            return;
        };

        self.no_duplicate.checked += 1;
        let exemption = forgotten.filter(|(below, _)| stored_at < *below).map(|(_, cause)| state_loss_exemption(cause));
        let has_other_length = |records: u32| match replica.stored.content_at(stored_at) {
            OffsetContent::Batch(held) => held.last.plus(1) != stored_at.plus(records.into()),
            OffsetContent::Unseen | OffsetContent::Nothing => false,
        };
        let not_a_retry = records.is_some_and(has_other_length).then_some(DIFFERENT_LAST_SEQUENCE);
        self.no_duplicate.violation_unless(exemption.or(not_a_retry), || {
            Violation::of(RETRY_REJECTED)
                .about_offsets([stored_at])
                .with(
                    "batch",
                    format!("of producer {} epoch {}, sequence {}", batch.id, batch.epoch, batch.base_sequence),
                )
                .with("there", format!("at {partition} offset {}, among the producer's last five batches", stored_at.0))
                .at(event)
        });
    }

    /// Records that a replica has expired a producer. [`Self::check_expiries`] checks the time at the end of the run.
    pub(super) fn record_expiry(&mut self, fact: &StampedFact, partition: &Partition, id: i64) {
        let Some(replica) = partition.replica(fact.node).filter(|it| !it.stored.is_damaged()) else { return };
        if let Some(base) = replica.stored.last_data_offset_of(id)
            && let OffsetContent::Batch(batch) = replica.stored.content_at(base)
        {
            self.history_of(&partition.name).expiries.push(ProducerExpiry {
                node: fact.node,
                at: fact.at(),
                last: (base, batch),
            });
        }
    }

    /// Checks that no producer was expired before the first record of its last batch was `producer.id.expiration.ms`
    /// old.
    pub(super) fn check_expiries(&mut self, model: &Model, run: &Run<'_>) {
        // Index the expiries by the producer's last batch, if that batch is in the committed log.
        let mut by_batch: SortedMap<(&TopicPartition, Offset), Vec<&ProducerExpiry>> = SortedMap::new();
        for (partition, history) in self.partitions.iter() {
            let Some(log) = model.committed_log(partition) else { continue };
            for expiry in &history.expiries {
                let (base, batch) = expiry.last;
                if log.origins.epoch_at(base) == Some(batch.epoch) && log.origins.producer_at(base) == batch.producer {
                    by_batch.entry((partition, base)).or_default().push(expiry);
                }
            }
        }

        // The clients' history tells when the record at each of those offsets was created.
        let limit_ms = run.setup.producers_expire_ms.unwrap_or(DEFAULT_PRODUCER_EXPIRATION_MS);
        let mistaken = history_checks::false_duplicates::find_false_duplicates(run);
        for send in run.history.sends.iter().filter(|send| send.acks == ACKS_ALL && !mistaken.contains(&send.id)) {
            let SendOutcome::Ok(offset) = send.outcome else { continue };
            for ProducerExpiry { node, at, .. } in by_batch.get(&(send.partition, offset)).into_iter().flatten() {
                // A later transaction marker may have set the producer's timestamp to any time since the send.
                if find_expiry_reason(run, Some(*node), send.intended_ns..=at.0, at.0, limit_ms).is_some()
                    || find_loss_exemption(run, send.partition, offset..=offset, send.sent_ns).is_some()
                {
                    continue;
                }
                self.no_duplicate.record_violation(|| Violation {
                    at_ns: Some(at.0),
                    ..Violation::of(PRODUCER_FORGOTTEN)
                        .about_times([send.intended_ns, at.0])
                        .with_place("batch", (send.partition, offset))
                        .with("sent", format!("at {}", Seconds(send.intended_ns)))
                        .with(
                            "expired",
                            format!("on {} at {}, before {limit_ms} ms had passed", host_of(*node), Seconds(at.0)),
                        )
                });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use history::Keep;
    use runtime::{Fact, Observation};

    use super::*;
    use crate::tests::{StreamFixture, finish_check, is_violated, orders};

    // uses: different-last-sequence
    #[test]
    fn rejecting_a_batch_with_the_same_base_sequence_but_another_length_is_exempted() {
        let reject_batch_of = |records| {
            let mut fixture = StreamFixture::new(Keep::Committed);
            let batch = ProducerBatch { id: 7, epoch: 0, base_sequence: 0 };
            fixture.append_producer_batch(1, 0, batch);
            let fact = StampedFact::new(1, 1, "b1".into(), protocol::NodeId(1), Fact::RefusedBatch { records });
            fixture.auditor.observe_fact(fact);
            fixture.emit(1, Observation::OutOfOrder { partition: orders(), batch, next: Offset(1) });
            let (judgement, exempted) = finish_check(&mut fixture.auditor, &fixture.run, "C-DUP");
            (is_violated(&judgement), exempted.get(&DIFFERENT_LAST_SEQUENCE).copied())
        };

        // The stored batch has one record. Each pair says whether C-DUP is violated, and how many items are exempted.
        assert_eq!([1, 2].map(reject_batch_of), [(true, None), (false, Some(1))]);
    }

    #[test]
    fn a_reopened_log_must_remember_a_producers_last_batch_and_its_batches_in_the_last_4_mib() {
        let batch = |base_sequence| ProducerBatch { id: 7, epoch: 0, base_sequence };
        // The log has five batches of `batch_bytes` each, with the sequence numbers 0 to 4.
        let must_remember = |sequence, batch_bytes| {
            let mut log = crate::model::replica::stored::StoredLog::default();
            let mut sizes = crate::model::partition::batch_sizes::BatchSizes::default();
            for number in 0..5 {
                let base = Offset(number.into());
                sizes.record_batch(base, batch_bytes);
                let event = Observation::Appended {
                    partition: orders(),
                    base,
                    last: base,
                    leader_epoch: LeaderEpoch(0),
                    crc: 0,
                    producer: Some(batch(number)),
                };
                log.observe(&event, Offset::ZERO, &sizes);
            }

            let start = Offset(0);
            let end = Offset(5);
            let event =
                Observation::LogOpened { partition: orders(), start, end, clean: true, producers: Some(Vec::new()) };
            log.observe(&event, Offset::ZERO, &sizes);
            let forgotten = log.forgotten_below(7, end);
            forgotten.is_none_or(|(below, _)| below <= Offset(sequence))
        };

        assert!(must_remember(0, 800_000));
        assert!(must_remember(1, 1 << 20) && !must_remember(0, 1 << 20));
        assert!(!must_remember(1, (1 << 20) + 1));
        assert!(must_remember(4, 5 << 20) && !must_remember(3, 5 << 20));
    }

    #[test]
    fn rejecting_a_retry_of_one_of_the_last_five_batches_is_a_violation() {
        let batch = |base_sequence| ProducerBatch { id: 7, epoch: 0, base_sequence };
        // The log has eight batches with the sequence numbers 0 to 7.
        let violation_for_rejecting = |sequence, truncated_to: Option<i64>, appends_in_flight| {
            let mut fixture = StreamFixture::new(Keep::Committed);
            for number in 0..8 {
                fixture.append_producer_batch(1, i64::from(number), batch(number));
            }
            if let Some(to) = truncated_to {
                let from = Offset(8);
                let to = Offset(to);
                let leader_epoch = LeaderEpoch(1);
                fixture.emit(1, Observation::Truncated { partition: orders(), from, to, leader_epoch });
            }
            let next = Offset(truncated_to.unwrap_or(8) + appends_in_flight);
            fixture.emit(1, Observation::OutOfOrder { partition: orders(), batch: batch(sequence), next });
            fixture.violated_rule("C-DUP")
        };

        assert_eq!(violation_for_rejecting(2, None, 0), None);
        assert_eq!(violation_for_rejecting(8, None, 0), None);
        for sequence in 3..8 {
            let rule = violation_for_rejecting(sequence, None, 0);
            assert_eq!(rule.as_deref(), Some("no-duplicate/repeat-refused"), "{sequence}");
        }
        assert_eq!(violation_for_rejecting(7, Some(7), 0), None, "the batch was truncated");
        assert_eq!(violation_for_rejecting(3, None, 1), None, "with the append in flight, it is the sixth last batch");
    }
}
