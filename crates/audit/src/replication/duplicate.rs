//! What C-DUP reads in the events: a leader that has one of a producer's last five batches must not refuse it for its
//! sequence number. Kafka's clients would then send it again with another number.

use check::Violation;
use history::grouped;
use protocol::{Offset, TopicPartition};
use runtime::observation::ProducerBatch;

use crate::event::Stamped;
use crate::replication::memory::Memory;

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
}

#[cfg(test)]
mod tests {
    use history::Keep;
    use protocol::LeaderEpoch;
    use runtime::Observation;

    use super::*;
    use crate::tests::{StreamFixture, orders};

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
}
