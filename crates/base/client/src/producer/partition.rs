//! The batches of one partition that have no outcome, and which of them may be sent.

use std::collections::VecDeque;
use std::time::Duration;

use instrument::{Timer, TimerKind};
use protocol::batch::{Batch, BatchBuilder};
use protocol::{Monotonic, NodeId, Str};

use super::numbers::{Number, Numbers};
use super::outcome::{Completion, SendError};
use crate::wake::Wake;

const LINGER: Timer = Timer::of(TimerKind::Delay, "linger.ms", "more records for a batch");

/// Records of one partition that are sent together.
pub(super) struct PendingBatch {
    /// Its place in the order in which the producer made its batches.
    pub(super) number: u64,
    /// Its producer id, epoch and sequence number, once an idempotent producer has sent it.
    pub(super) numbered: Option<Number>,
    pub(super) builder: Option<BatchBuilder>,
    /// The finished batch, from the first attempt on.
    pub(super) built: Option<Batch>,
    pub(super) completions: Vec<Completion>,
    /// When its first record was sent.
    pub(super) since: Monotonic,
    /// Its size as part of `buffer.memory`.
    pub(super) size: usize,
    /// The bytes of `buffer.memory` that it has reserved and not filled.
    pub(super) spare: usize,
    pub(super) attempts: u32,
    pub(super) first_sent: Option<Monotonic>,
    /// See [`Delivered::connection`](super::outcome::Delivered::connection).
    pub(super) connection: Option<(NodeId, Monotonic)>,
    /// Whether any attempt may have written it.
    pub(super) maybe_written: bool,
    /// The error of the last attempt.
    pub(super) last_error: Option<SendError>,
}

impl PendingBatch {
    /// A batch that has not been sent and has no completion yet.
    pub(super) fn new(number: u64, builder: BatchBuilder, since: Monotonic) -> Self {
        Self {
            number,
            numbered: None,
            size: builder.size(),
            spare: 0,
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

    /// Whether it has room for a record of at least `size` bytes. Keys and headers are assumed to stay as they were.
    pub(super) fn has_room(&self, size: usize, batch_size: usize) -> bool {
        self.size + size.max(self.size / self.completions.len().max(1)) <= batch_size
    }

    /// The number of its records. A batch that was submitted as a whole has one completion for all of them.
    pub(super) fn records(&self) -> i32 {
        let built = self.built.as_ref().map(|batch| batch.header.count);
        built.or_else(|| self.builder.as_ref().map(BatchBuilder::count)).unwrap_or(0)
    }
}

/// The batches of one partition, in order.
pub(super) struct PartitionQueue {
    pub(super) topic: Str,
    pub(super) partition: i32,
    /// Complete batches, the oldest first. Invariant: batches that have been sent come before those that have not.
    pub(super) full: VecDeque<PendingBatch>,
    /// The batch that takes further records.
    pub(super) open: Option<PendingBatch>,
    pub(super) in_flight: usize,
    /// The leader to which the last batch was sent.
    pub(super) sent_to: NodeId,
    /// The earliest time of the next attempt, after a failure.
    pub(super) not_before: Wake,
    /// How many requests in a row had no room for its next batch.
    pub(super) left_out: u32,
    /// The sequence numbers, for an idempotent producer.
    pub(super) numbers: Numbers,
}

/// The settings that all partitions of a producer share.
#[derive(Clone, Copy)]
pub(super) struct SendRules {
    pub(super) idempotent: bool,
    /// Whether there is at most one request in flight.
    pub(super) one_by_one: bool,
    /// Whether a numbered batch is sent again only when all older ones have an outcome, as in Java. Otherwise the
    /// partition whose back-off ends first takes all places in flight, and a broker that throttles may never get to
    /// the requests behind them before the connection's session ends.
    pub(super) repeats_one_by_one: bool,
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
            left_out: 0,
            numbers: Numbers::new(),
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.full.is_empty() && self.open.is_none()
    }

    /// The number of batches that wait to be sent.
    pub(super) fn waiting(&self) -> usize {
        self.full.len() + usize::from(self.open.is_some())
    }

    /// The batch that is sent next.
    pub(super) fn next(&self) -> Option<&PendingBatch> {
        self.full.front().or(self.open.as_ref())
    }

    /// When the next batch may be sent, as far as that depends on the time.
    pub(super) fn due(&self, rules: SendRules) -> Wake {
        let ready = match &self.open {
            Some(open) if self.full.is_empty() => Wake::after(open.since, rules.linger, &LINGER),
            _ => Wake::default(),
        };
        ready.max(self.not_before)
    }

    /// Whether the next batch may be sent to `leader` now, beside the batches in flight. If not, the outcome of one of
    /// these will change that.
    pub(super) fn may_send(&self, leader: NodeId, rules: SendRules) -> bool {
        if !rules.idempotent {
            return self.in_flight == 0 || !rules.one_by_one;
        }
        let numbered = self.next().is_some_and(|next| next.numbered.is_some());
        let in_order = self.numbers.may_send(numbered);
        assert!(
            in_order || self.in_flight > 0,
            "{}-{} waits for nothing: {:?}",
            self.topic,
            self.partition,
            self.numbers
        );
        let is_oldest = || self.next().is_some_and(|next| self.numbers.is_oldest(next.number));
        let waits = rules.one_by_one || rules.repeats_one_by_one && numbered && !is_oldest();
        // At another leader this batch might overtake the batches in flight.
        in_order && (self.in_flight == 0 || !waits && self.sent_to == leader)
    }

    /// Takes out the next batch to send it to `leader`. An idempotent producer sends it under `id`.
    pub(super) fn take(&mut self, leader: NodeId, id: Option<i64>) -> Option<PendingBatch> {
        let mut batch = self.full.pop_front().or_else(|| self.open.take())?;
        self.in_flight += 1;
        self.sent_to = leader;
        if let Some(id) = id
            && batch.numbered.is_none()
        {
            let number = self.numbers.number(batch.number, batch.records(), id);
            batch.numbered = Some(number);
            let Number { id, epoch, sequence } = number;
            batch.builder = batch.builder.map(|builder| builder.producer(id, epoch, sequence));
            batch.built = batch.built.map(|built| built.written_by(id, epoch, sequence));
        }
        Some(batch)
    }

    /// Takes back a batch that was in flight and has no outcome.
    pub(super) fn put_back(&mut self, batch: PendingBatch) {
        self.in_flight -= 1;
        let at = self.full.partition_point(|other| other.number < batch.number);
        self.full.insert(at, batch);
    }

    /// Notes the outcome of a batch.
    pub(super) fn settle(&mut self, batch: &PendingBatch, acknowledged: bool) {
        if batch.numbered.is_some() {
            self.numbers.settle(batch.number, acknowledged);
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
        let ended: Vec<_> = self.full.drain(..count).collect();
        for batch in &ended {
            self.settle(batch, false);
        }
        ended
    }

    /// Begins a new epoch if the leader refuses the number of the oldest batch and nothing is in flight any more.
    /// Batches that are certainly in no log get new numbers. The others are removed, because sending them again might
    /// write them twice, unless `resends_all`.
    pub(super) fn start_over(&mut self, resends_all: bool) -> Vec<PendingBatch> {
        if !self.numbers.is_refused() || self.in_flight > 0 {
            return Vec::new();
        }
        instrument::sometimes!("producer_began_anew");
        let mut ended = Vec::new();
        for mut batch in std::mem::take(&mut self.full) {
            let may_be_duplicated = batch.maybe_written && !resends_all;
            if batch.numbered.is_some() && (may_be_duplicated || self.numbers.is_overtaken(batch.number)) {
                ended.push(batch);
            } else {
                batch.numbered = None;
                self.full.push_back(batch);
            }
        }
        if ended.iter().any(|batch| batch.maybe_written) {
            instrument::guards::acted("resent-batch", &format_args!("{}/{}", self.topic, self.partition));
        }
        self.numbers.start_over();
        ended
    }
}
