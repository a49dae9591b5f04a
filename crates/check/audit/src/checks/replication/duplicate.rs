//! What C-DUP reads in the events: a leader that has one of a producer's last five batches must not refuse it for its
//! sequence number, since Kafka's clients would then send it again with another number. And a replica lets a producer
//! expire only when that is due by its clock.
//!
//! It also notes when a leader stores or refuses a batch of a producer that it has forgotten. Only that exempts a
//! duplicate, or records out of order.

use check::Violation;
use check::age::is_due;
use check::forgotten::reason;
use check::lost::taken;
use collections::SortedMap;
use history::hosts::host_of;
use history::topics::is_first_of_its_name;
use history::{ClientId, Forgetting, ForgottenProducer, Run, Seconds, SendOutcome};
use protocol::{LeaderEpoch, Offset, TopicPartition};
use runtime::observation::ProducerBatch;

use crate::checks::replication::checker::{Expiry, PartitionMemory, Replication};
use crate::event::{Stamped, StampedFact};
use crate::model::Model;
use crate::model::partition::Partition;
use crate::model::replica::stored::Held;

check::rules! {
    REPEAT_REFUSED = "no-duplicate/repeat-refused",
        "a leader rejected a retry of one of the producer's last five batches";
    PRODUCER_FORGOTTEN = "no-duplicate/producer-forgotten",
        "a replica expired a producer's state before producer.id.expiration.ms";
}

check::reasons! {
    /// Used by `no-duplicate`. Covers one rejected batch with the same base sequence as one of its producer's last five
    /// batches. Such a batch is not a duplicate.
    DIFFERENT_LAST_SEQUENCE: ByDesign = "different-last-sequence",
        "the rejected batch was not a retry: its last sequence number differed";
}

/// The default of `producer.id.expiration.ms`.
const EXPIRATION_MS: u64 = 86_400_000;

impl PartitionMemory {
    fn note_forgotten(&mut self, event: &Stamped, id: i64, (below, cause): (Offset, Forgetting), from: Offset) {
        self.facts.forgotten.push(ForgottenProducer::new(ClientId::new(0, 0), below, from, event.at_ns, cause));
        self.forgotten.push(id);
    }
}

impl Replication {
    /// A replica has appended a batch, which the model does not have yet.
    pub(super) fn note_producer_append(
        &mut self,
        event: &Stamped,
        partition: &Partition,
        epoch: LeaderEpoch,
        batch: ProducerBatch,
        base: Offset,
    ) {
        let log = &partition.committed;
        let leads = log.led.get(&epoch).is_some_and(|(leader, _)| *leader == event.node);
        if !leads || batch.base_sequence < 0 {
            return;
        }
        let Some(replica) = partition.replica(event.node) else { return };
        let last = replica.stored.last_records_of(batch.id);
        let forgotten =
            replica.stored.forgotten(batch.id, base).filter(|(below, _)| *below <= base && last < Some(*below));
        let cause = match last {
            None if !log.elections.is_empty() => Some(Forgetting::Loss),
            None if !is_first_of_its_name(&partition.name.topic) => Some(Forgetting::NewTopic),
            _ => None,
        };
        if let Some(forgotten) = forgotten.or(cause.map(|cause| (base, cause))) {
            self.partition(&partition.name).note_forgotten(event, batch.id, forgotten, base);
        }
    }

    pub(super) fn check_out_of_order(
        &mut self,
        event: &Stamped,
        partition: &Partition,
        batch: ProducerBatch,
        next: Offset,
    ) {
        let records = self.refused_records.take();
        let known = self.partitions.of(&partition.name);
        let Some(replica) = partition.replica(event.node) else { return };
        let forgotten = replica.stored.forgotten(batch.id, next);
        if let Some(forgotten) = forgotten {
            known.note_forgotten(event, batch.id, forgotten, next);
        }
        let log = &partition.committed;
        // A replica that still has what the leader lacks may be elected later, and hold the first copy.
        if let Some(from) = log.elections.iter().map(|election| election.loss.offsets.start).min()
            && let Some(((highest, _), seen)) = log.first_seen.last_key_value()
        {
            let below = (*highest).max(seen.last).plus(1);
            known.note_forgotten(event, batch.id, (below, Forgetting::Loss), from);
        }
        // A batch on its way into the log already counts among the last five.
        if replica.stored.end != next {
            return;
        }
        let Some(at) = replica.stored.recent(batch) else {
            if let (Some((_, Forgetting::LogStart)), Some(records)) = (forgotten, records) {
                // The batch is a retry if the log has its successor.
                let base_sequence = batch.base_sequence.wrapping_add_unsigned(records);
                if replica.stored.recent(ProducerBatch { base_sequence, ..batch }).is_some() {
                    instrument::sometimes!("retry_below_log_start_refused");
                }
            }
            return;
        };
        self.no_duplicate.judged += 1;
        let exemption = forgotten.filter(|(below, _)| at < *below).map(|(_, cause)| reason(cause));
        let ends_elsewhere = |records: u32| match replica.stored.held(at) {
            Held::Batch(held) => held.last.plus(1) != at.plus(records.into()),
            Held::Unseen | Held::Nothing => false,
        };
        let other = records.is_some_and(ends_elsewhere).then_some(DIFFERENT_LAST_SEQUENCE);
        self.no_duplicate.violation_unless(exemption.or(other), || {
            Violation::of(REPEAT_REFUSED)
                .about_offsets([at])
                .with(
                    "batch",
                    format!("of producer {} epoch {}, sequence {}", batch.id, batch.epoch, batch.base_sequence),
                )
                .with("there", format!("at {partition} offset {}, among the producer's last five batches", at.0))
                .at(event)
        });
    }

    pub(super) fn note_expiry(&mut self, fact: &StampedFact, partition: &Partition, id: i64) {
        let Some(replica) = partition.replica(fact.node).filter(|it| !it.stored.is_damaged()) else { return };
        if let Some(base) = replica.stored.last_records_of(id)
            && let Held::Batch(batch) = replica.stored.held(base)
        {
            self.partition(&partition.name).expiries.push(Expiry {
                node: fact.node,
                at: fact.at(),
                last: (base, batch),
            });
        }
    }

    /// Checks that each producer expired no sooner than the first record of its last batch was old enough.
    pub(super) fn check_expiries(&mut self, model: &Model, run: &Run<'_>) {
        let mut by_batch: SortedMap<(&TopicPartition, Offset), Vec<&Expiry>> = SortedMap::new();
        for (partition, known) in self.partitions.iter() {
            let Some(log) = model.committed_log(partition) else { continue };
            for expiry in &known.expiries {
                let (base, batch) = expiry.last;
                if log.origins.epoch_at(base) == Some(batch.epoch) && log.origins.producer_at(base) == batch.producer {
                    by_batch.entry((partition, base)).or_default().push(expiry);
                }
            }
        }
        let limit_ms = run.setup.producers_expire_ms.unwrap_or(EXPIRATION_MS);
        let mistaken = check::mistaken::sends(run);
        for send in run.history.sends.iter().filter(|send| send.acks == -1 && !mistaken.contains(&send.id)) {
            let SendOutcome::Ok(offset) = send.outcome else { continue };
            for Expiry { node, at, .. } in by_batch.get(&(send.partition, offset)).into_iter().flatten() {
                // A marker behind the batch may have been stamped at any time since.
                if is_due(run, Some(*node), send.intended_ns..=at.0, at.0, limit_ms).is_some()
                    || taken(run, send.partition, offset..=offset, send.sent_ns).is_some()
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
    use crate::tests::{StreamFixture, finish, orders, violated};

    // uses: different-last-sequence
    #[test]
    fn a_batch_of_another_length_is_no_repeat() {
        let refuse = |records| {
            let mut fixture = StreamFixture::new(Keep::Committed);
            let batch = ProducerBatch { id: 7, epoch: 0, base_sequence: 0 };
            fixture.append_of(1, 0, batch);
            let fact = StampedFact::new(1, 1, "b1".into(), protocol::NodeId(1), Fact::RefusedBatch { records });
            fixture.auditor.observe_fact(fact);
            fixture.emit(1, Observation::OutOfOrder { partition: orders(), batch, next: Offset(1) });
            let (judgement, exempted) = finish(&mut fixture.auditor, &fixture.run, "C-DUP");
            (violated(&judgement), exempted.get(&DIFFERENT_LAST_SEQUENCE).copied())
        };
        assert_eq!([1, 2].map(refuse), [(true, None), (false, Some(1))]);
    }

    #[test]
    fn an_opened_log_knows_the_last_batch_and_those_in_its_last_4_mib() {
        let batch = |base_sequence| ProducerBatch { id: 7, epoch: 0, base_sequence };
        let must_know = |sequence, bytes| {
            let mut log = crate::model::replica::stored::StoredLog::default();
            let mut sizes = crate::model::partition::batch_sizes::BatchSizes::default();
            for number in 0..5 {
                let base = Offset(number.into());
                sizes.written(base, bytes);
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
            let event = Observation::LogOpened { partition: orders(), start, end, clean: true, producers: vec![] };
            log.observe(&event, Offset::ZERO, &sizes);
            let forgotten = log.forgotten(7, end);
            forgotten.is_none_or(|(below, _)| below <= Offset(sequence))
        };
        assert!(must_know(0, 800_000));
        assert!(must_know(1, 1 << 20) && !must_know(0, 1 << 20));
        assert!(!must_know(1, (1 << 20) + 1));
        assert!(must_know(4, 5 << 20) && !must_know(3, 5 << 20));
    }

    #[test]
    fn a_leader_must_accept_repeated_recent_batches() {
        let batch = |base_sequence| ProducerBatch { id: 7, epoch: 0, base_sequence };
        let refused = |sequence, cut: Option<i64>, on_the_way| {
            let mut fixture = StreamFixture::new(Keep::Committed);
            for number in 0..8 {
                fixture.append_of(1, i64::from(number), batch(number));
            }
            if let Some(to) = cut {
                let from = Offset(8);
                let to = Offset(to);
                let leader_epoch = LeaderEpoch(1);
                fixture.emit(1, Observation::Truncated { partition: orders(), from, to, leader_epoch });
            }
            let next = Offset(cut.unwrap_or(8) + on_the_way);
            fixture.emit(1, Observation::OutOfOrder { partition: orders(), batch: batch(sequence), next });
            fixture.violated_rule("C-DUP")
        };
        assert_eq!(refused(2, None, 0), None);
        assert_eq!(refused(8, None, 0), None);
        for sequence in 3..8 {
            let claim = refused(sequence, None, 0);
            assert_eq!(claim.as_deref(), Some("no-duplicate/repeat-refused"), "{sequence}");
        }
        assert_eq!(refused(7, Some(7), 0), None, "it was cut");
        assert_eq!(refused(3, None, 1), None, "another batch is on its way into the log, and makes six");
    }
}
