//! Whether a leader had forgotten an idempotent producer, so that it could store a record again or out of order.

use std::cell::OnceCell;

use collections::{SortedMap, StableSort};
use history::topics::is_first_of_its_name;
use history::{Forgetting, ForgottenProducer, Run, SendOutcome, SendRef};
use protocol::run_time::Time;
use protocol::{ErrorCode, Offset, TopicPartition};

use crate::age::is_due;
use crate::lost::{copies, taken};
use crate::reason::{Reason, reasons};

reasons! {
    /// Covers a record that was pending in its producer when a leader stored or rejected a batch after losing that
    /// producer's state. Used by `no-duplicate`, `producer-order`. The expiry must be due by the clock of the leader's
    /// host. Tested by `repeats_stored_with_short_expiry`, `producer_expires_early` and `no_dedup_window`.
    ///
    /// Used by `progress`. Covers one record that was abandoned within its time limit, with an unknown outcome. It must
    /// have ended together with a record of the same producer and partition that got OUT_OF_ORDER_SEQUENCE_NUMBER.
    /// While that other record waited, the leader stored the producer's first batch since the expiry, and then rejected
    /// a batch.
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
    /// producer's state. Used by `no-duplicate`, `producer-order`. A log that was truncated counts too, since a [leader
    /// reads no further back](docs/broker/compatibility.md#logs). The producer's last batch is never covered.
    PRODUCER_BEYOND_RECOVERY_SCAN: ByDesign = "producer-beyond-recovery-scan",
        "the producer's earlier batches were outside the last 4 MiB that log recovery scans";
    /// Covers a record that was pending in its producer when a leader stored or rejected a batch after losing that
    /// producer's state. Used by `no-duplicate`, `producer-order`.
    PRODUCER_LOST_IN_ELECTION: Exemption = "producer-lost-in-election",
        "the producer's earlier batches were lost in a leader election";
}

/// What reports say of the items that are exempted for this cause.
pub const fn reason(cause: Forgetting) -> Reason {
    match cause {
        Forgetting::Expiry => PRODUCER_EXPIRED_ON_LEADER,
        Forgetting::LogStart => PRODUCER_BELOW_LOG_START,
        Forgetting::NewTopic => PRODUCER_IN_EARLIER_TOPIC,
        Forgetting::FarBack => PRODUCER_BEYOND_RECOVERY_SCAN,
        _ => PRODUCER_LOST_IN_ELECTION,
    }
}

/// Why a producer had to give a record up: it had expired, and the leader then stored a later batch and so refused the
/// repeat of an earlier one. That ends all batches that may be in the log, since a new epoch could write them twice.
pub(crate) fn given_up(run: &Run<'_>, send: SendRef<'_>) -> Option<Reason> {
    if !matches!(send.outcome, SendOutcome::Unknown(_)) {
        return None;
    }
    let client = send.client_id();
    let out_of_order = SendOutcome::Unknown(ErrorCode::OutOfOrderSequenceNumber.code());
    let mut ended = run.history.sends.iter().filter(|it| it.done_ns == send.done_ns && it.partition == send.partition);
    let refused = ended.find(|it| it.client_id() == client && it.outcome == out_of_order)?;
    let all = run.log_facts.of(send.partition).forgotten.iter();
    let mut expired = all.filter(|it| it.client == client && it.cause == Forgetting::Expiry);
    let refusal = expired.rfind(|it| (send.sent_ns..=send.done_ns).contains(&it.at_ns))?;
    let stored = expired.find(|it| it.below == refusal.below)?;
    (refused.sent_ns <= stored.at_ns).then_some(reason(Forgetting::Expiry))
}

pub(crate) struct Forgotten<'a> {
    run: &'a Run<'a>,
    /// Offsets in order, each with the first time at which a client was given it or a higher one.
    given: OnceCell<SortedMap<&'a TopicPartition, Vec<(Offset, u64)>>>,
}

impl<'a> Forgotten<'a> {
    pub(crate) const fn new(run: &'a Run<'a>) -> Self {
        Self { run, given: OnceCell::new() }
    }

    /// Why a record at `first` may be at `second`, too.
    pub(crate) fn between(
        &self,
        send: SendRef<'_>,
        partition: &TopicPartition,
        first: Offset,
        second: Offset,
    ) -> Option<Reason> {
        let seen = self.seen(send, partition, second).find(|it| first < it.below).map(|it| it.cause);
        let is_deleted = self.run.read_back.partitions.get(partition).is_some_and(|read| first < read.start);
        seen.or_else(|| self.possible(send, partition, second, is_deleted.then_some(Forgetting::LogStart))).map(reason)
    }

    /// Why a record at `offset` may lie behind one that its producer sent later.
    pub(crate) fn before(&self, send: SendRef<'_>, partition: &TopicPartition, offset: Offset) -> Option<Reason> {
        let seen = self.seen(send, partition, offset).next().map(|it| it.cause);
        let is_lost = copies(self.run, partition, Time::ZERO)
            .any(|lost| lost.offsets.start <= offset && lost.since <= Time(self.stored_by(partition, offset)));
        let is_new = !is_first_of_its_name(&partition.topic);
        let other = is_lost.then_some(Forgetting::Loss).or(is_new.then_some(Forgetting::NewTopic));
        seen.or_else(|| self.possible(send, partition, offset, other)).map(reason)
    }

    /// When leaders did not know the producer, after the record was handed to it and before it was stored at `offset`.
    fn seen(
        &self,
        send: SendRef<'_>,
        partition: &TopicPartition,
        offset: Offset,
    ) -> impl Iterator<Item = &ForgottenProducer> {
        let all = self.run.log_facts.of(partition).forgotten.iter();
        all.filter(move |it| it.client == send.client_id() && send.intended_ns <= it.at_ns && it.from <= offset)
    }

    /// What a history without all facts leaves possible: `other`, or an expiry before the record was at `offset`.
    fn possible(
        &self,
        send: SendRef<'_>,
        partition: &TopicPartition,
        offset: Offset,
        other: Option<Forgetting>,
    ) -> Option<Forgetting> {
        let run = self.run;
        if run.log_facts.are_complete {
            return None;
        }
        other.or_else(|| {
            let limit_ms = run.setup.producers_expire_ms?;
            let stored_ns = self.stored_by(partition, offset);
            is_due(run, None, send.intended_ns..=stored_ns, stored_ns, limit_ms).map(|_| Forgetting::Expiry)
        })
    }

    /// The time by which a partition certainly had a record at this offset.
    fn stored_by(&self, partition: &TopicPartition, offset: Offset) -> u64 {
        let history = &self.run.history;
        let given = self.given.get_or_init(|| {
            let mut given: SortedMap<_, Vec<_>> = SortedMap::new();
            for send in history.sends.iter().filter(|send| send.acks == -1) {
                if let SendOutcome::Ok(offset) = send.outcome {
                    given.entry(send.partition).or_default().push((offset, send.done_ns));
                }
            }
            for read in history.reads.iter() {
                given.entry(history.partition_of(read)).or_default().push((read.offset, read.at_ns));
            }
            for list in given.values_mut() {
                list.stable_sort();
                for index in (1..list.len()).rev() {
                    list[index - 1].1 = list[index - 1].1.min(list[index].1);
                }
            }
            given
        });
        // After a loss the offset may have been given before, for another record.
        if let Some(list) = given.get(partition)
            && taken(self.run, partition, offset..=offset, 0).is_none()
            && let Some((_, at_ns)) = list.get(list.partition_point(|(at, _)| *at < offset))
        {
            return *at_ns;
        }
        self.run.ended_ns
    }
}
