//! Decides whether a leader had lost the state of an idempotent producer. Without that state the leader cannot check
//! sequence numbers, so it may store a record twice or out of order.

use std::cell::OnceCell;

use collections::{SortedMap, StableSort};
use history::topics::is_first_of_its_name;
use history::{ACKS_ALL, Forgetting, ForgottenProducer, Run, SendOutcome, SendRef};
use protocol::run_time::Time;
use protocol::{ErrorCode, Offset, TopicPartition};

use crate::age::find_expiry_reason;
use crate::data_loss::{find_loss_exemption, losses_without_election};
use crate::reason::{Reason, reasons};

reasons! {
    /// Covers a record that was pending in its producer when a leader stored or rejected a batch after losing that
    /// producer's state. Used by `no-duplicate`, `producer-order`. The expiry must be due by the clock of the leader's
    /// host. Tested by `repeats_stored_with_short_expiry`, `producer_expires_early` and `no_dedup_window`.
    ///
    /// Used by `progress`. Covers one record that its producer abandoned within the time limit, with an unknown
    /// outcome. The record must have failed together with a record of the same producer and partition that got
    /// OUT_OF_ORDER_SEQUENCE_NUMBER. While that other record was pending, the leader must have stored the producer's
    /// first batch since the expiry, and then rejected a batch.
    PRODUCER_EXPIRED_ON_LEADER: ByDesign = "producer-expired-on-leader",
        "the producer's state had expired on the leader";
    /// Covers a record that was pending in its producer when a leader stored or rejected a batch after losing that
    /// producer's state. Used by `no-duplicate`, `producer-order`, `recovery-sound`. Tested by
    /// `repeats_stored_after_retention`.
    PRODUCER_BELOW_LOG_START: ByDesign = "producer-below-log-start",
        "the producer's earlier batches were below the leader's log start offset";
    /// Covers a record that was pending in its producer when a leader stored or rejected a batch after losing that
    /// producer's state. Used by `no-duplicate`, `producer-order`.
    PRODUCER_IN_EARLIER_TOPIC: ByDesign = "producer-in-earlier-topic",
        "the topic was recreated after the producer's earlier batches";
    /// Covers a record that was pending in its producer when a leader stored or rejected a batch after losing that
    /// producer's state. Used by `no-duplicate`, `producer-order`. A truncation counts too, because the [leader then
    /// scans no more of its log](docs/broker/compatibility.md#logs) than at startup. The producer's last batch is never
    /// covered.
    PRODUCER_BEYOND_RECOVERY_SCAN: ByDesign = "producer-beyond-recovery-scan",
        "the producer's earlier batches were outside the last 4 MiB that log recovery scans";
    /// Covers a record that was pending in its producer when a leader stored or rejected a batch after losing that
    /// producer's state. Used by `no-duplicate`, `producer-order`.
    PRODUCER_LOST_IN_ELECTION: Exemption = "producer-lost-in-election",
        "the producer's earlier batches were lost in a leader election";
}

/// The exemption for the records of a producer whose state a leader lost for this cause.
pub const fn state_loss_exemption(cause: Forgetting) -> Reason {
    match cause {
        Forgetting::Expiry => PRODUCER_EXPIRED_ON_LEADER,
        Forgetting::LogStart => PRODUCER_BELOW_LOG_START,
        Forgetting::NewTopic => PRODUCER_IN_EARLIER_TOPIC,
        Forgetting::FarBack => PRODUCER_BEYOND_RECOVERY_SCAN,
        Forgetting::Loss => PRODUCER_LOST_IN_ELECTION,
    }
}

/// The exemption for a record that its producer had to abandon in this sequence of events:
///
/// 1. The producer's state expires on the leader.
/// 2. The leader stores a later batch of the producer, since it now accepts any sequence number.
/// 3. The leader rejects the retry of an earlier batch with OUT_OF_ORDER_SEQUENCE_NUMBER.
/// 4. The producer fails all batches that may be in the log, because resending them in a new epoch could duplicate
///    them.
pub(crate) fn abandonment_exemption(run: &Run<'_>, send: SendRef<'_>) -> Option<Reason> {
    if !matches!(send.outcome, SendOutcome::Unknown(_)) {
        return None;
    }

    let client = send.client_id();
    let out_of_order = SendOutcome::Unknown(ErrorCode::OutOfOrderSequenceNumber.code());
    let mut failed_together =
        run.history.sends.iter().filter(|other| other.done_ns == send.done_ns && other.partition == send.partition);
    let rejected_send = failed_together.find(|other| other.client_id() == client && other.outcome == out_of_order)?;

    // The facts have an entry for each batch that the leader handled after an expiry. The last entry while the record
    // was pending is step 3, and the first entry of the same expiry is step 2.
    let state_losses = run.log_facts.of(send.partition).forgotten.iter();
    let mut after_expiry = state_losses.filter(|batch| batch.client == client && batch.cause == Forgetting::Expiry);
    let rejected_batch = after_expiry.rfind(|batch| (send.sent_ns..=send.done_ns).contains(&batch.at_ns))?;
    let stored_batch = after_expiry.find(|batch| batch.below == rejected_batch.below)?;
    (rejected_send.sent_ns <= stored_batch.at_ns).then_some(state_loss_exemption(Forgetting::Expiry))
}

/// Finds the losses of producer state that explain a duplicated or reordered record.
pub(crate) struct ProducerStateLosses<'a> {
    run: &'a Run<'a>,
    /// The offsets that clients saw in each partition, sorted. Each has the first time at which a client saw that
    /// offset or a higher one.
    first_seen: OnceCell<SortedMap<&'a TopicPartition, Vec<(Offset, u64)>>>,
}

impl<'a> ProducerStateLosses<'a> {
    pub(crate) const fn new(run: &'a Run<'a>) -> Self {
        Self { run, first_seen: OnceCell::new() }
    }

    /// The exemption for a record that was stored at the offset `first`, and again at `second`.
    pub(crate) fn duplicate_exemption(
        &self,
        send: SendRef<'_>,
        partition: &TopicPartition,
        first: Offset,
        second: Offset,
    ) -> Option<Reason> {
        let observed = self.observed_losses(send, partition, second).find(|loss| first < loss.below).map(|it| it.cause);
        let is_first_deleted = self.run.read_back.partitions.get(partition).is_some_and(|log| first < log.start);
        let suspected = is_first_deleted.then_some(Forgetting::LogStart);
        observed.or_else(|| self.unobserved_cause(send, partition, second, suspected)).map(state_loss_exemption)
    }

    /// The exemption for a record at `offset` that was stored after a record which its producer sent later.
    pub(crate) fn reordering_exemption(
        &self,
        send: SendRef<'_>,
        partition: &TopicPartition,
        offset: Offset,
    ) -> Option<Reason> {
        let observed = self.observed_losses(send, partition, offset).next().map(|it| it.cause);
        let follows_data_loss = losses_without_election(self.run, partition, Time::ZERO).any(|loss| {
            loss.offsets.start <= offset && loss.visible_from <= Time(self.stored_by_ns(partition, offset))
        });
        let is_recreated = !is_first_of_its_name(&partition.topic);
        let suspected = follows_data_loss.then_some(Forgetting::Loss).or(is_recreated.then_some(Forgetting::NewTopic));
        observed.or_else(|| self.unobserved_cause(send, partition, offset, suspected)).map(state_loss_exemption)
    }

    /// The occasions on which a leader lacked the state of this record's producer, after the record was scheduled and
    /// before it was stored at `offset`.
    fn observed_losses(
        &self,
        send: SendRef<'_>,
        partition: &TopicPartition,
        offset: Offset,
    ) -> impl Iterator<Item = &ForgottenProducer> {
        let losses = self.run.log_facts.of(partition).forgotten.iter();
        losses.filter(move |it| it.client == send.client_id() && send.intended_ns <= it.at_ns && it.from <= offset)
    }

    /// If the run could not observe the brokers, the cause of a loss of state that cannot be ruled out. That is the
    /// `suspected` cause, or else an expiry before the record was stored at `offset`.
    fn unobserved_cause(
        &self,
        send: SendRef<'_>,
        partition: &TopicPartition,
        offset: Offset,
        suspected: Option<Forgetting>,
    ) -> Option<Forgetting> {
        let run = self.run;
        if run.log_facts.are_complete {
            return None;
        }
        suspected.or_else(|| {
            let expiration_ms = run.setup.producers_expire_ms?;
            let stored_ns = self.stored_by_ns(partition, offset);
            find_expiry_reason(run, None, send.intended_ns..=stored_ns, stored_ns, expiration_ms)
                .map(|_| Forgetting::Expiry)
        })
    }

    /// The time by which the partition certainly had its record at this offset.
    fn stored_by_ns(&self, partition: &TopicPartition, offset: Offset) -> u64 {
        let first_seen = self.first_seen.get_or_init(|| self.collect_first_seen());
        // If the offset was lost, clients may have seen it earlier with another record, so that time proves nothing.
        if let Some(offsets) = first_seen.get(partition)
            && find_loss_exemption(self.run, partition, offset..=offset, 0).is_none()
            && let Some((_, seen_ns)) = offsets.get(offsets.partition_point(|(seen, _)| *seen < offset))
        {
            return *seen_ns;
        }
        self.run.ended_ns
    }

    fn collect_first_seen(&self) -> SortedMap<&'a TopicPartition, Vec<(Offset, u64)>> {
        let history = &self.run.history;
        let mut first_seen: SortedMap<_, Vec<_>> = SortedMap::new();
        for send in history.sends.iter().filter(|send| send.acks == ACKS_ALL) {
            if let SendOutcome::Ok(offset) = send.outcome {
                first_seen.entry(send.partition).or_default().push((offset, send.done_ns));
            }
        }
        for read in history.reads.iter() {
            first_seen.entry(history.partition_of(read)).or_default().push((read.offset, read.at_ns));
        }

        // When a client sees an offset, all lower offsets exist too.
        for offsets in first_seen.values_mut() {
            offsets.stable_sort();
            for index in (1..offsets.len()).rev() {
                offsets[index - 1].1 = offsets[index - 1].1.min(offsets[index].1);
            }
        }
        first_seen
    }
}
