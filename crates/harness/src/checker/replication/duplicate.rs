//! C-DUP: a record of an idempotent producer is in the log at most once, whatever its client was told (KIP-98). The
//! same holds for records sent with acks=0, which are never sent again.
//!
//! From what clients saw: the places of each value in the final read-back and in what consumers read before. (C-ACK
//! judges whether an acknowledged record is there at all.) Topics that had one name after each other are judged
//! separately, and only topics that still exist, since losses of a deleted topic are not known.
//!
//! Two places are legal where a leader may have forgotten the producer: after a loss that the budget allows, after
//! `producer.id.expiration.ms`, and if one of the places is below the present start of the log, since a replica that
//! was copied from there does not know earlier producers.
//!
//! From what brokers did: a leader that has one of a producer's last five batches must not refuse it for its sequence
//! number. Kafka's clients would then send it again with another number.

use std::collections::BTreeMap;

use protocol::{Offset, TopicPartition};
use runtime::observation::ProducerBatch;

use crate::checker::judgement::Violation;
use crate::checker::lost::legally_lost;
use crate::checker::replication::memory::Memory;
use crate::checker::run_end::RunEnd;
use crate::event::{Stamped, grouped};
use crate::history::{Send, Value};

impl Memory {
    pub(super) fn refused_for_its_number(
        &mut self,
        event: &Stamped,
        partition: &TopicPartition,
        batch: ProducerBatch,
        next: Offset,
    ) {
        if self.setup.producers_expire_ms.is_some() {
            return;
        }
        // A batch on its way into the log already counts among the last five.
        let replica = self.shadow.replica(partition, event.node).filter(|replica| replica.end == next);
        let Some(at) = replica.and_then(|replica| replica.recent(batch)) else { return };
        self.no_duplicate.breach(|| {
            Violation::new("a leader refused a repeat of a batch that it had to know")
                .with("batch", format!("{batch:?}"))
                .with("there", format!("at {partition} offset {}, among the last five of its producer", grouped(at.0)))
                .at(event)
        });
    }

    pub(super) fn judge_duplicates(&mut self, run: &RunEnd) {
        let once = |send: &&Send| {
            send.acks == 0 || run.history.loads.get(usize::from(send.load)).is_some_and(|load| load.idempotent)
        };
        let mut places: BTreeMap<&TopicPartition, BTreeMap<u64, Offset>> =
            run.read_back.partitions.keys().map(|partition| (partition, BTreeMap::new())).collect();
        let tally = &mut self.no_duplicate;
        let mut see = |partition: &TopicPartition, offset: Offset, value: Value| {
            let Some(send) = run.history.send_of(value).filter(once) else { return };
            let Some(places) = places.get_mut(partition) else { return };
            let Some(known) = places.get(&send.id).copied() else {
                tally.judged += 1;
                places.insert(send.id, offset);
                return;
            };
            let forgotten = |offset| may_be_forgotten(run, send, partition, offset);
            if known != offset && !forgotten(known) && !forgotten(offset) {
                let first = known.min(offset);
                let second = known.max(offset);
                tally.breach(|| tell(run, send, partition, first, second));
            }
        };
        for (partition, read) in &run.read_back.partitions {
            read.records.iter().for_each(|(offset, value)| see(partition, *offset, *value));
        }
        for read in &run.history.reads {
            see(run.history.partition_of(read), read.offset, read.value);
        }
    }
}

/// Whether a leader may have forgotten that it has a record at this offset.
fn may_be_forgotten(run: &RunEnd, send: &Send, partition: &TopicPartition, offset: Offset) -> bool {
    let start = run.read_back.partitions.get(partition).map_or(Offset::ZERO, |read| read.start);

    offset < start || run.may_have_expired(send) || legally_lost(run, partition, offset, send.sent_ns)
}

fn tell(run: &RunEnd, send: &Send, partition: &TopicPartition, first: Offset, second: Offset) -> Violation {
    let whose = if send.acks == 0 { "with acks=0" } else { "of an idempotent producer" };
    let mut violation = Violation::new(format!("a record {whose} was written twice"))
        .with(
            "record",
            format!(
                "send {} of {}, handed over at {:.3}s: {:?}",
                send.id,
                run.history.client(send.load, send.client),
                send.sent_ns as f64 / 1e9,
                send.outcome
            ),
        )
        .with("offsets", format!("{partition} {} and {}", grouped(first.0), grouped(second.0)));
    violation.partition = Some(partition.clone());
    violation.at_ns = Some(send.done_ns.min(run.ended_ns));
    violation
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checker::tests::{StreamFixture, orders};
    use crate::checker::{Keep, Loss};
    use crate::history::SendOutcome;
    use protocol::{LeaderEpoch, NodeId};
    use runtime::Observation;

    fn judge(keep: Keep, values: &[u64], change: impl FnOnce(&mut StreamFixture)) -> Option<String> {
        let mut fixture = StreamFixture::new(keep);
        fixture.run.history.loads[0].idempotent = true;
        fixture.acknowledged(0, 0);
        fixture.sent(1, -1, SendOutcome::Unknown(7));
        fixture.read_back(values);
        change(&mut fixture);
        fixture.claim("C-DUP")
    }

    const BROKEN: Option<&str> = Some("a record of an idempotent producer was written twice");

    #[test]
    fn a_record_has_at_most_one_place() {
        assert_eq!(judge(Keep::Committed, &[0, 1], |_| {}), None);
        assert_eq!(judge(Keep::Committed, &[0, 1, 0], |_| {}).as_deref(), BROKEN);
        assert_eq!(judge(Keep::Committed, &[0, 1, 1], |_| {}).as_deref(), BROKEN);
        assert_eq!(judge(Keep::Committed, &[0, 1], |fixture| fixture.read(7, 1)).as_deref(), BROKEN);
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
                fixture.tell(1, Observation::Truncated { partition: orders(), from, to, leader_epoch });
            }
            let next = Offset(cut.unwrap_or(8) + on_the_way);
            fixture.tell(1, Observation::OutOfOrder { partition: orders(), batch: batch(sequence), next });
            fixture.claim("C-DUP")
        };
        assert_eq!(refused(2, None, 0), None);
        assert_eq!(refused(8, None, 0), None);
        for sequence in 3..8 {
            let claim = refused(sequence, None, 0);
            assert_eq!(
                claim.as_deref(),
                Some("a leader refused a repeat of a batch that it had to know"),
                "{sequence}"
            );
        }
        assert_eq!(refused(7, Some(7), 0), None, "it was cut");
        assert_eq!(refused(3, None, 1), None, "another batch is on its way into the log, and makes six");
    }

    #[test]
    fn records_with_acks_zero_are_written_once() {
        let judge = |values: &[u64]| {
            let mut fixture = StreamFixture::new(Keep::Committed);
            fixture.sent(0, 0, SendOutcome::Ok(Offset::NONE));
            fixture.sent(1, 0, SendOutcome::Ok(Offset::NONE));
            fixture.read_back(values);
            fixture.claim("C-DUP")
        };
        assert_eq!(judge(&[1]), None, "it may be lost");
        assert_eq!(judge(&[0, 1, 0]).as_deref(), Some("a record with acks=0 was written twice"));
    }

    #[test]
    fn without_idempotence_records_may_be_duplicated() {
        let change = |fixture: &mut StreamFixture| fixture.run.history.loads[0].idempotent = false;
        assert_eq!(judge(Keep::Committed, &[0, 1, 0], change), None);
    }

    #[test]
    fn a_recreated_topic_may_take_the_same_record() {
        let again = |values: &[u64]| {
            let values = values.to_vec();
            move |fixture: &mut StreamFixture| {
                let read = fixture.run.read_back.partitions.remove(&orders()).expect("read back");
                let records = (0..).map(Offset).zip(values.into_iter().map(Value::Of)).collect();
                let called = TopicPartition::new("orders~2", 0);
                fixture.run.read_back.partitions.insert(called, crate::history::PartitionRead { records, ..read });
                // The value is seen in the first topic, at another offset.
                fixture.read(7, 1);
            }
        };
        assert_eq!(judge(Keep::Committed, &[0, 1], again(&[0, 1])), None);
        assert_eq!(judge(Keep::Committed, &[0, 1], again(&[0, 1, 0])).as_deref(), BROKEN);
    }

    #[test]
    fn a_leader_may_forget_lost_and_expired_producers() {
        let lost = |fixture: &mut StreamFixture| {
            let node = NodeId(1);
            let partition = orders();
            fixture.run.losses.push(Loss { node, partition, from: Offset(0), to: Offset(1), at_ns: 5 });
        };
        assert_eq!(judge(Keep::Nothing, &[0, 1, 0], lost), None);
        assert_eq!(judge(Keep::Committed, &[0, 1, 0], lost).as_deref(), BROKEN);
        assert_eq!(judge(Keep::Committed, &[0, 1, 0], |fixture| fixture.run.setup.producers_expire_ms = Some(0)), None);
    }
}
