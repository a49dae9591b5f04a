//! The queue of a partition's incomplete batches, and the rules for when the next one may be sent.

use std::collections::VecDeque;
use std::time::Duration;

use instrument::{Timer, TimerKind};
use protocol::batch::{Batch, BatchBuilder};
use protocol::{Monotonic, NodeId, Str};

use super::outcome::{Completion, SendError};
use super::sequences::{BatchSequence, SequenceTracker};
use crate::wake::Wake;

const LINGER_TIMER: Timer = Timer::of(TimerKind::Delay, "linger.ms", "more records for a batch");

/// Records of one partition that are sent together.
pub(super) struct PendingBatch {
    /// Increases in the order in which the producer created its batches.
    pub(super) id: u64,
    /// Set when an idempotent producer first sends the batch.
    pub(super) sequence: Option<BatchSequence>,
    pub(super) builder: Option<BatchBuilder>,
    /// The serialized batch, which replaces `builder` on the first attempt.
    pub(super) built: Option<Batch>,
    pub(super) completions: Vec<Completion>,
    /// When the first record was passed to the producer.
    pub(super) since: Monotonic,
    /// The size in bytes, including the batch header.
    pub(super) size: usize,
    /// The bytes of `buffer.memory` that the batch has reserved but not filled.
    pub(super) unused_reservation: usize,
    pub(super) attempts: u32,
    pub(super) first_sent: Option<Monotonic>,
    /// See [`Delivered::connection`](super::outcome::Delivered::connection).
    pub(super) connection: Option<(NodeId, Monotonic)>,
    /// Whether any attempt may have appended the batch to the log.
    pub(super) maybe_written: bool,
    /// The error of the last attempt.
    pub(super) last_error: Option<SendError>,
}

impl PendingBatch {
    pub(super) fn new(id: u64, builder: BatchBuilder, since: Monotonic) -> Self {
        Self {
            id,
            sequence: None,
            size: builder.size(),
            unused_reservation: 0,
            builder: Some(builder),
            built: None,
            completions: Vec::with_capacity(1),
            since,
            attempts: 0,
            first_sent: None,
            connection: None,
            maybe_written: false,
            last_error: None,
        }
    }

    /// Whether another record fits. `size` leaves out the key and headers, so the batch's average record size is used
    /// if it is larger.
    pub(super) fn has_room(&self, size: usize, batch_size: usize) -> bool {
        self.size + size.max(self.size / self.completions.len().max(1)) <= batch_size
    }

    /// The number of records. It differs from `completions.len()` if the batch was submitted as a whole.
    pub(super) fn records(&self) -> i32 {
        let built = self.built.as_ref().map(|batch| batch.header.count);
        built.or_else(|| self.builder.as_ref().map(BatchBuilder::count)).unwrap_or(0)
    }
}

/// The batches of one partition, in order.
pub(super) struct PartitionQueue {
    pub(super) topic: Str,
    pub(super) partition: i32,
    /// Closed batches, oldest first. Batches that wait for a retry come before those that were never sent.
    pub(super) full: VecDeque<PendingBatch>,
    /// The batch that takes further records.
    pub(super) open: Option<PendingBatch>,
    pub(super) in_flight: usize,
    /// The leader to which the last batch was sent.
    pub(super) sent_to: NodeId,
    /// The end of the retry back-off.
    pub(super) not_before: Wake,
    /// How many consecutive requests skipped this partition because of `max.request.size`.
    pub(super) times_skipped: u32,
    /// The sequence numbers, for an idempotent producer.
    pub(super) sequences: SequenceTracker,
}

/// The settings that all partitions of a producer share.
#[derive(Clone, Copy)]
pub(super) struct SendRules {
    pub(super) idempotent: bool,
    /// Whether `max.in.flight.requests.per.connection` is 1.
    pub(super) single_in_flight: bool,
    /// Whether a batch with a sequence number is retried only after all older ones are complete, as in Java. Otherwise
    /// the partition whose back-off ends first fills the in-flight limit, and a throttling broker may not reach the
    /// other partitions' requests before the connection's session expires.
    pub(super) retries_one_at_a_time: bool,
    pub(super) linger: Duration,
}

impl PartitionQueue {
    pub(super) fn new(topic: &str, partition: i32) -> Self {
        Self {
            topic: Str::from(topic),
            partition,
            full: VecDeque::new(),
            open: None,
            in_flight: 0,
            sent_to: NodeId::NONE,
            not_before: Wake::default(),
            times_skipped: 0,
            sequences: SequenceTracker::new(),
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.full.is_empty() && self.open.is_none()
    }

    /// The number of batches that wait to be sent.
    pub(super) fn queued_batches(&self) -> usize {
        self.full.len() + usize::from(self.open.is_some())
    }

    /// The batch that is sent next.
    pub(super) fn next(&self) -> Option<&PendingBatch> {
        self.full.front().or(self.open.as_ref())
    }

    /// When both `linger.ms` and the retry back-off allow the next batch to be sent.
    pub(super) fn due(&self, rules: SendRules) -> Wake {
        let ready = match &self.open {
            Some(open) if self.full.is_empty() => Wake::after(open.since, rules.linger, &LINGER_TIMER),
            _ => Wake::default(),
        };
        ready.max(self.not_before)
    }

    /// Whether the next batch may be sent to `leader` while the current ones are in flight. If not, it must wait for
    /// the response to one of them.
    pub(super) fn may_send(&self, leader: NodeId, rules: SendRules) -> bool {
        if !rules.idempotent {
            return self.in_flight == 0 || !rules.single_in_flight;
        }

        let has_sequence = self.next().is_some_and(|next| next.sequence.is_some());
        let in_order = self.sequences.may_send(has_sequence);
        assert!(
            in_order || self.in_flight > 0,
            "{}-{} waits for nothing: {:?}",
            self.topic,
            self.partition,
            self.sequences
        );

        let is_oldest = || self.next().is_some_and(|next| self.sequences.is_oldest(next.id));
        let must_wait = rules.single_in_flight || rules.retries_one_at_a_time && has_sequence && !is_oldest();

        // A batch that is sent to a different leader could overtake the batches in flight.
        in_order && (self.in_flight == 0 || !must_wait && self.sent_to == leader)
    }

    /// Removes the next batch in order to send it to `leader`. `id` is the producer id of an idempotent producer.
    pub(super) fn take(&mut self, leader: NodeId, id: Option<i64>) -> Option<PendingBatch> {
        let mut batch = self.full.pop_front().or_else(|| self.open.take())?;
        self.in_flight += 1;
        self.sent_to = leader;

        if let Some(id) = id
            && batch.sequence.is_none()
        {
            let assigned = self.sequences.assign_sequence(batch.id, batch.records(), id);
            batch.sequence = Some(assigned);
            let BatchSequence { id, epoch, sequence } = assigned;
            batch.builder = batch.builder.map(|builder| builder.producer(id, epoch, sequence));
            batch.built = batch.built.map(|built| built.written_by(id, epoch, sequence));
        }
        Some(batch)
    }

    /// Re-enqueues an in-flight batch for a retry, in its original order.
    pub(super) fn put_back(&mut self, batch: PendingBatch) {
        self.in_flight -= 1;
        let at = self.full.partition_point(|other| other.id < batch.id);
        self.full.insert(at, batch);
    }

    pub(super) fn record_outcome(&mut self, batch: &PendingBatch, acknowledged: bool) {
        if batch.sequence.is_some() {
            self.sequences.record_outcome(batch.id, acknowledged);
        }
    }

    /// Removes the batches that have waited longer than `delivery.timeout.ms`.
    pub(super) fn expire(&mut self, now: Monotonic, delivery_timeout: Duration) -> Vec<PendingBatch> {
        let expired = |batch: &PendingBatch| batch.since + delivery_timeout <= now;
        if self.open.as_ref().is_some_and(expired) {
            self.full.extend(self.open.take());
        }

        let count = self.full.iter().take_while(|batch| expired(batch)).count();
        if count == 0 {
            return Vec::new();
        }
        let abandoned: Vec<_> = self.full.drain(..count).collect();
        for batch in &abandoned {
            self.record_outcome(batch, false);
        }
        abandoned
    }

    /// Prepares an epoch bump once the leader has rejected the oldest batch's sequence number and nothing is in flight.
    /// Queued batches lose their sequence numbers and get new ones when they are resent.
    ///
    /// Removes and returns the batches that cannot be resent: those that a later batch has overtaken and, unless
    /// `allow_duplicates`, those that may have been written.
    pub(super) fn reset_sequences(&mut self, allow_duplicates: bool) -> Vec<PendingBatch> {
        if !self.sequences.is_rejected() || self.in_flight > 0 {
            return Vec::new();
        }

        instrument::sometimes!("producer_began_anew");
        let mut abandoned = Vec::new();
        for mut batch in std::mem::take(&mut self.full) {
            let may_be_duplicated = batch.maybe_written && !allow_duplicates;
            if batch.sequence.is_some() && (may_be_duplicated || self.sequences.is_overtaken(batch.id)) {
                abandoned.push(batch);
            } else {
                batch.sequence = None;
                self.full.push_back(batch);
            }
        }

        if abandoned.iter().any(|batch| batch.maybe_written) {
            instrument::guards::acted("resent-batch", &format_args!("{}/{}", self.topic, self.partition));
        }
        self.sequences.reset_sequences();
        abandoned
    }
}
