//! What may have happened in a node that is observed from outside, although no file or message shows it.

use std::time::Duration;

use history_checks::Reason;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, Offset, TopicPartition};

use crate::model::Model;
use crate::model::partition::Partition;

history_checks::reasons! {
    /// Covers the record that follows such a write in `__transaction_state`, in the same leader epoch. The write must
    /// have stayed uncommitted for half of the transaction timeout, or until the ISR was too small. Kafka leaves the
    /// failed record in the log, and goes on from the state before it. Kafka 3 does the same with an offset commit, so
    /// this also covers an older offset in OffsetFetch, if the newer commit was pending for 200 ms.
    WRITE_MAY_HAVE_FAILED: Unchecked = "write-may-have-failed",
        "the coordinator's previous write may have timed out or lacked in-sync replicas";
    /// Covers PRODUCER_FENCED and INVALID_PRODUCER_EPOCH for an ongoing transaction, if the ISR has been too small in
    /// the coordinator's present epoch, and since the last record. Kafka keeps the new epoch of a fence in memory, even
    /// if it could not write it.
    FENCE_MAY_BE_UNWRITTEN: Unchecked = "fence-may-be-unwritten",
        "the coordinator may have fenced the producer while it lacked in-sync replicas";
    /// Covers an epoch or a sequence number that is wrong unless a replica of another broker had expired the producer.
    /// The scenario must shorten `producer.id.expiration.ms`. While a log is written, the producer's earlier batch must
    /// also have reached that age, unless faults falsify clocks. A disk does not show when its batches were written.
    pub(crate) PRODUCER_EXPIRY_UNSEEN: Unchecked = "producer-expiry-unseen",
        "the producer's state may have expired, which is not visible from outside";
}

impl Model {
    /// A reason to doubt that a coordinator has applied its record at `offset`. It wrote that record in `epoch` at
    /// `written_at`, and acted on the same key again at `next_at`.
    pub(crate) fn why_write_may_have_failed(
        &self,
        partition: &TopicPartition,
        (offset, epoch): (Offset, LeaderEpoch),
        [written_at, next_at]: [Time; 2],
        timeout: Duration,
    ) -> Option<Reason> {
        if !self.is_outside {
            return None;
        }
        let partition = self.partitions.get(partition)?;
        let committed_at = partition.commit_time(offset, written_at);
        // What a later leader commits at that offset may be another record.
        let is_deposed = partition.committed.states.iter().any(|it| it.leader_epoch > epoch && it.at <= committed_at);
        let pending_until = if is_deposed { next_at } else { committed_at.min(next_at) };

        // Its timers may run fast.
        let has_timed_out = written_at + timeout / 2 <= pending_until;
        (has_timed_out || has_lacked_replicas(partition, written_at, pending_until)).then_some(WRITE_MAY_HAVE_FAILED)
    }

    /// A reason to think that the coordinator of `epoch` has fenced the producer of a record from `written_at`.
    pub(crate) fn why_fence_may_be_unwritten(
        &self,
        name: &TopicPartition,
        epoch: LeaderEpoch,
        [written_at, now]: [Time; 2],
    ) -> Option<Reason> {
        let partition = self.partitions.get(name)?;
        // Such a fence ends with the coordinator that has it in memory.
        let elected_at = partition.committed.states.iter().find(|state| state.leader_epoch == epoch)?.at;
        let may_have_failed = self.is_outside && has_lacked_replicas(partition, written_at.max(elected_at), now);
        may_have_failed.then_some(FENCE_MAY_BE_UNWRITTEN)
    }

    /// Whether the state of a producer can expire during the run without an event.
    pub(crate) const fn hides_producer_expiry(&self) -> bool {
        self.is_outside && self.setup.producers_expire_ms.is_some()
    }

    /// A reason to think that a leader had forgotten a producer at `next_at`, after its batch at `written_at`.
    pub(crate) fn why_producer_may_have_expired(
        &self,
        partition: &TopicPartition,
        producer: i64,
        [written_at, next_at]: [Time; 2],
    ) -> Option<Reason> {
        if !self.hides_producer_expiry() {
            return None;
        }
        let limit = Duration::from_millis(self.setup.producers_expire_ms?);

        // Brokers count from a batch's timestamp, which is old already if the producer has retried the batch for long.
        let age_at_write = self.written_log(partition)?.greatest_batch_ages.get(&producer).copied().unwrap_or_default();
        let is_old_enough = next_at.since(written_at) + age_at_write >= limit;
        (is_old_enough || self.setup.clocks_lie).then_some(PRODUCER_EXPIRY_UNSEEN)
    }
}

fn has_lacked_replicas(partition: &Partition, from: Time, until: Time) -> bool {
    let min_isr = partition.replicas.values().filter_map(|replica| replica.min_isr).max().unwrap_or(1);
    let states = &partition.committed.states;
    let first = states.partition_point(|state| state.at <= from).saturating_sub(1);
    states[first..].iter().take_while(|state| state.at <= until).any(|state| state.isr.len() < min_isr as usize)
}

#[cfg(test)]
mod tests {
    use history::Setup;
    use protocol::{NodeId, PartitionEpoch};

    use super::*;
    use crate::model::partition::committed::CommittedState;

    const SECOND: Duration = Duration::from_secs(1);

    fn at(seconds: u32) -> Time {
        Time::ZERO + SECOND * seconds
    }

    fn outside_model() -> (Model, TopicPartition) {
        let setup = Setup { producers_expire_ms: Some(3_000), ..Setup::default() };
        let mut model = Model { setup, is_outside: true, ..Model::default() };
        let name = TopicPartition { topic: "orders".into(), partition: 0 };
        model.partitions.ensure(&name);
        (model, name)
    }

    #[test]
    fn a_write_that_was_committed_in_time_has_not_failed() {
        let (mut model, name) = outside_model();
        model.partitions.ensure(&name).commits = vec![(at(2), Offset(5)), (at(20), Offset(6))];
        model.partitions.ensure(&name).committed.states.push(CommittedState {
            at: at(0),
            leader: NodeId(2),
            leader_epoch: LeaderEpoch(1),
            partition_epoch: PartitionEpoch(1),
            isr: vec![NodeId(2)],
            replicas: Vec::new(),
        });
        let why_failed = |offset, epoch| {
            model.why_write_may_have_failed(&name, (Offset(offset), LeaderEpoch(epoch)), [at(1), at(30)], SECOND * 10)
        };

        assert_eq!(why_failed(4, 1), None);
        assert_eq!(why_failed(5, 1), Some(WRITE_MAY_HAVE_FAILED));
        assert_eq!(why_failed(4, 0), Some(WRITE_MAY_HAVE_FAILED), "the next leader has committed its own record");
    }

    #[test]
    fn an_unwritten_fence_ends_with_its_coordinator() {
        let (mut model, name) = outside_model();
        for (seconds, epoch, isr) in [(2, 0, vec![]), (4, 1, vec![NodeId(2)])] {
            model.partitions.ensure(&name).committed.states.push(CommittedState {
                at: at(seconds),
                leader: NodeId(epoch + 1),
                leader_epoch: LeaderEpoch(epoch),
                partition_epoch: PartitionEpoch(epoch),
                isr,
                replicas: Vec::new(),
            });
        }
        let why_fenced = |epoch, now| model.why_fence_may_be_unwritten(&name, LeaderEpoch(epoch), [at(1), at(now)]);

        assert_eq!(why_fenced(0, 3), Some(FENCE_MAY_BE_UNWRITTEN));
        assert_eq!(why_fenced(1, 5), None);
    }

    #[test]
    fn a_producer_expires_only_when_its_batch_is_old_enough() {
        let (mut model, name) = outside_model();
        model.partitions.ensure(&name).written.greatest_batch_ages.insert(8, SECOND * 2);
        let why_expired = |producer, now| model.why_producer_may_have_expired(&name, producer, [at(1), at(now)]);

        assert_eq!(why_expired(7, 2), None);
        assert_eq!(why_expired(7, 4), Some(PRODUCER_EXPIRY_UNSEEN));
        assert_eq!(why_expired(8, 2), Some(PRODUCER_EXPIRY_UNSEEN));
    }
}
