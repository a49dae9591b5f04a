//! Collects records into batches. Callers put records in, and the sender takes batches out. Nothing here waits.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use instrument::{Timer, TimerKind};
use protocol::batch::BatchBuilder;
use protocol::{Monotonic, Now, Str};
use rand_chacha::ChaCha8Rng;
use runtime::lock;

use super::numbers::Numbers;
use super::outcome::{Completion, SendError};
use super::partition::{PartitionQueue, PendingBatch};
use super::record::ProducerRecord;
use super::sticky::Sticky;
use super::waits::WaitClock;
use crate::config::{ClientConfig, Partitioner};
use crate::metadata::TopicMetadata;
use crate::murmur2::partition_of_key;
use crate::wake::Wake;

const BLOCKING: Timer = Timer::of(TimerKind::Timeout, "max.block.ms", "space in the producer's buffer");

/// `max.block.ms`: how long a record waits for room in the buffer of a producer that is like Java's.
pub const MAX_BLOCK: Duration = Duration::from_secs(60);

/// Settings of a producer that [`ClientConfig`] does not have.
#[derive(Clone, Copy, Default, Debug)]
pub struct ProducerLimits {
    /// `max.block.ms`. With it a record waits for room in the buffer also if the producer is not like Java's.
    pub max_block: Option<Duration>,
    /// `retries`: how often a batch is sent again at most.
    pub retries: Option<u32>,
    /// Whether each batch takes a whole `batch.size` of `buffer.memory` until it has an outcome, as in Java.
    pub reserves_whole_batches: bool,
    /// Whether the sticky partition changes with each batch, as in Java's producers 2.4 to 3.2.
    pub switches_with_each_batch: bool,
    /// Whether batches that may have been written are sent again in a new epoch if the leader refuses their sequence
    /// numbers, as in Java. That can write them twice.
    pub resends_refused_batches: bool,
}

/// Counters of a producer.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct ProducerCounters {
    /// Records passed to the producer.
    pub records: u64,
    /// Records acknowledged.
    pub ok: u64,
    /// Records that certainly failed.
    pub failed: u64,
    /// Records whose outcome is unknown.
    pub unknown: u64,
    /// Batches sent for the first time.
    pub batches: u64,
    /// Batches sent again.
    pub retries: u64,
    /// Requests sent.
    pub requests: u64,
    /// Bytes of batches sent, retries included.
    pub bytes: u64,
    /// Requests for metadata.
    pub refreshes: u64,
}

/// A record that waits until the partitions of its topic are known, or for room in the buffer.
struct Waiting {
    record: ProducerRecord,
    completion: Completion,
    since: Monotonic,
    size: usize,
}

#[derive(Default)]
struct TopicQueue {
    /// The index of each partition in `Accumulator::partitions`.
    slots: SortedMap<i32, usize>,
    /// The number of partitions; 0 while it is unknown.
    count: i32,
    /// The partitions that have a leader.
    led: Vec<i32>,
    waiting: VecDeque<Waiting>,
    sticky: Option<Sticky>,
    next: usize,
}

pub(super) struct Accumulator {
    config: ClientConfig,
    random: ChaCha8Rng,
    topics: SortedMap<Str, TopicQueue>,
    pub(super) partitions: Vec<PartitionQueue>,
    /// Invariant: contains the index of every partition that is not idle.
    pub(super) active: SortedSet<usize>,
    next_number: u64,
    /// Bytes of records without an outcome.
    buffered: usize,
    /// Bytes that batches without an outcome have reserved and not filled.
    spare: usize,
    /// Records that wait for room in the buffer, the oldest first.
    blocked: VecDeque<Waiting>,
    /// See [`Producer::like_java`](super::Producer::like_java).
    pub(super) is_like_java: bool,
    pub(super) limits: ProducerLimits,
    /// Records without an outcome.
    pub(super) pending: usize,
    /// Whether the sender has been woken and has not looked since.
    pub(super) woken: bool,
    /// Whether any handle is left.
    pub(super) open: bool,
    pub(super) counters: ProducerCounters,
    pub(super) waits: WaitClock,
    /// The id and epoch of a transactional producer.
    pub(super) transactional: Option<(i64, i16)>,
    /// Why a record of that epoch has failed. Then no further record is sent.
    pub(super) failure: Option<SendError>,
}

/// Calls `f` with the accumulator that callers and sender share.
pub(super) fn with<R>(shared: &Mutex<Accumulator>, f: impl FnOnce(&mut Accumulator) -> R) -> R {
    f(&mut lock(shared))
}

impl Accumulator {
    pub(super) fn new(config: ClientConfig, random: ChaCha8Rng) -> Self {
        Self {
            config,
            random,
            topics: SortedMap::new(),
            partitions: Vec::new(),
            active: SortedSet::new(),
            next_number: 0,
            buffered: 0,
            spare: 0,
            blocked: VecDeque::new(),
            is_like_java: false,
            limits: ProducerLimits::default(),
            pending: 0,
            woken: false,
            open: true,
            counters: ProducerCounters::default(),
            waits: WaitClock::default(),
            transactional: None,
            failure: None,
        }
    }

    /// Numbers all further batches from 0 in this epoch, as parts of transactions.
    pub(super) fn begin_epoch(&mut self, producer: (i64, i16)) {
        assert_eq!(self.pending, 0, "records of the last epoch have no outcome");
        self.transactional = Some(producer);
        self.failure = None;
        for queue in &mut self.partitions {
            queue.numbers = Numbers::in_epoch(producer);
        }
    }

    /// Takes a record. Returns whether the sender must be woken.
    pub(super) fn push(
        &mut self,
        record: ProducerRecord,
        completion: Completion,
        now: Now,
    ) -> Result<bool, (SendError, Completion)> {
        let size = record.size();
        self.counters.records += 1;
        let has_room = self.blocked.is_empty() && self.can_take(&record, size);
        let taken = if !self.open {
            Err((SendError::Closed, completion))
        } else if size + 61 > self.config.max_request_size {
            Err((SendError::TooLarge, completion))
        } else if has_room {
            self.accept(record, completion, size, now)
        } else if (self.is_like_java || self.limits.max_block.is_some()) && size <= self.config.buffer_memory {
            self.blocked.push_back(Waiting { record, completion, since: now.mono, size });
            self.pending += 1;
            Ok(self.blocked.len() == 1)
        } else {
            Err((SendError::BufferFull, completion))
        };
        self.counters.failed += u64::from(taken.is_err());
        Ok(taken? && !std::mem::replace(&mut self.woken, true))
    }

    /// Takes a closed batch. Returns whether the sender must be woken.
    pub(super) fn push_batch(
        &mut self,
        topic: &Str,
        partition: i32,
        records: BatchBuilder,
        tag: u64,
        now: Monotonic,
    ) -> bool {
        TopicQueue::of(&mut self.topics, topic);
        let slot = self.slot(topic, partition);
        let mut batch = PendingBatch::new(self.next_number, records, now);
        batch.completions.push(Completion::Tagged(tag));
        self.next_number += 1;
        self.counters.records += 1;
        self.pending += 1;
        self.buffered += batch.size - 61;
        self.active.insert(slot);
        let queue = &mut self.partitions[slot];
        queue.full.extend(queue.open.take());
        queue.full.push_back(batch);
        !std::mem::replace(&mut self.woken, true)
    }

    pub(super) const fn has_room(&self, size: usize) -> bool {
        self.buffered + size <= self.config.buffer_memory
    }

    /// Whether the buffer has room for a record, and for the batch that it may begin.
    fn can_take(&self, record: &ProducerRecord, size: usize) -> bool {
        let reservation = self.reservation();
        if reservation == 0 {
            return self.has_room(size);
        }

        let open = record.partition.and_then(|partition| self.open_batch(&record.topic, partition));
        open.is_some_and(|open| open.size + size <= reservation) || self.has_room(self.spare + reservation.max(size))
    }

    /// The bytes of the buffer that a new batch reserves.
    fn reservation(&self) -> usize {
        if self.limits.reserves_whole_batches { self.config.batch_size.min(self.config.buffer_memory) } else { 0 }
    }

    fn open_batch(&self, topic: &str, partition: i32) -> Option<&PendingBatch> {
        let slot = self.topics.get(topic)?.slots.get(&partition)?;
        self.partitions[*slot].open.as_ref()
    }

    /// Whether records are blocked although the buffer holds no backlog, so that a larger one would let more through.
    pub(super) fn is_buffer_too_small(&self) -> bool {
        !self.blocked.is_empty() && (self.spare > self.buffered || self.active.is_empty())
    }

    /// Takes a record into the buffer. Returns whether that is new for the sender.
    fn accept(
        &mut self,
        record: ProducerRecord,
        completion: Completion,
        size: usize,
        now: Now,
    ) -> Result<bool, (SendError, Completion)> {
        let topic = TopicQueue::of(&mut self.topics, &record.topic);
        let news = if topic.count == 0 {
            topic.waiting.push_back(Waiting { record, completion, since: now.mono, size });
            true
        } else if let Some(partition) = topic.choose(&record, &self.partitions, &self.config, &mut self.random) {
            self.place(record, partition, completion, size, now)
        } else {
            return Err((SendError::NoSuchPartition, completion));
        };
        self.buffered += size;
        self.pending += 1;
        Ok(news)
    }

    /// Takes the blocked records into the buffer as far as it has room, in their order. Those that have waited for
    /// `max.block.ms` are added to `refused`. Returns whether any record was unblocked.
    pub(super) fn unblock(&mut self, now: Now, refused: &mut Vec<(SendError, Completion)>) -> bool {
        let before = self.blocked.len();
        while let Some(first) = self.blocked.front() {
            let has_room = self.can_take(&first.record, first.size);
            if !has_room && now.mono < first.since + self.max_block() {
                break;
            }
            let Waiting { record, completion, size, .. } = self.blocked.pop_front().expect("there is a front");
            self.pending -= 1;
            if has_room {
                refused.extend(self.accept(record, completion, size, now).err());
            } else {
                refused.push((SendError::BufferFull, completion));
            }
        }
        self.blocked.len() < before
    }

    /// When the first blocked record has waited for `max.block.ms`, if any record is blocked.
    pub(super) fn blocked_until(&self) -> Option<Wake> {
        self.blocked.front().map(|first| Wake::after(first.since, self.max_block(), &BLOCKING))
    }

    fn max_block(&self) -> Duration {
        self.limits.max_block.unwrap_or(MAX_BLOCK)
    }

    /// The sticky partition for a value of this size, among the first `count` partitions of a topic.
    pub(super) fn stick(&mut self, topic: &Str, value: usize, count: i32) -> i32 {
        let size = BatchBuilder::record_size_bound(None, Some(value), &[]);
        let topic = TopicQueue::of(&mut self.topics, topic);
        // Records that wait for room or for metadata are in no batch yet, so only their bytes can be counted.
        if self.limits.switches_with_each_batch && self.blocked.is_empty() && topic.count > 0 {
            topic.stick_for_batch(size, count, &self.partitions, self.config.batch_size, &mut self.random)
        } else {
            topic.stick(size, count, &self.partitions, self.config.batch_size, &mut self.random)
        }
    }

    /// Puts a record into the open batch of its partition. Returns whether that is new for the sender, because a batch
    /// has begun or is full.
    fn place(&mut self, record: ProducerRecord, partition: i32, completion: Completion, size: usize, now: Now) -> bool {
        let slot = self.slot(&record.topic, partition);
        let reservation = self.reservation();
        let queue = &mut self.partitions[slot];
        let mut news = false;
        if queue.open.as_ref().is_some_and(|open| open.size + size > self.config.batch_size) {
            if self.transactional.is_some() {
                instrument::sometimes!("transactional_batch_full");
            }
            queue.full.extend(queue.open.take());
            news = true;
        }
        if queue.open.is_none() {
            self.active.insert(slot);
            let builder = BatchBuilder::new(self.config.compression);
            let builder = if self.transactional.is_some() { builder.transactional() } else { builder };
            let batch = PendingBatch::new(self.next_number, builder, now.mono);
            queue.open = Some(PendingBatch { spare: reservation, ..batch });
            self.spare += reservation;
            self.next_number += 1;
            news = true;
        }
        let open = queue.open.as_mut().expect("made above");
        let timestamp = record.timestamp.unwrap_or(now.wall);
        if let Some(builder) = &mut open.builder {
            builder.append(timestamp, record.key, record.value, &record.headers);
        }
        open.completions.push(completion);
        open.size += size;
        let filled = open.spare.min(size);
        open.spare -= filled;
        self.spare -= filled;
        if open.size >= self.config.batch_size {
            queue.full.extend(queue.open.take());
            news = true;
        }
        news
    }

    fn slot(&mut self, topic: &str, partition: i32) -> usize {
        let queue = self.topics.get_mut(topic).expect("records are placed in known topics");
        *queue.slots.entry(partition).or_insert_with(|| {
            let numbers = self.transactional.map_or_else(Numbers::new, Numbers::in_epoch);
            self.partitions.push(PartitionQueue { numbers, ..PartitionQueue::new(topic, partition) });
            self.partitions.len() - 1
        })
    }

    /// The topics of all records so far.
    pub(super) fn topics(&self) -> Vec<Str> {
        self.topics.keys().cloned().collect()
    }

    /// Whether records wait until the partitions of their topic are known.
    pub(super) fn topics_wanted(&self) -> bool {
        self.topics.values().any(|topic| !topic.waiting.is_empty())
    }

    /// Takes over the metadata of a topic, and puts the records that waited for it into batches. Returns those whose
    /// partition does not exist.
    pub(super) fn learn(&mut self, name: &str, known: &TopicMetadata, now: Now) -> Vec<(Completion, SendError)> {
        let mut refused = Vec::new();
        let Some(topic) = self.topics.get_mut(name) else { return refused };
        if known.partitions.is_empty() {
            return refused;
        }
        topic.count = known.partitions.len() as i32;
        topic.led = known.partitions.iter().filter(|(_, it)| !it.leader.is_none()).map(|(index, _)| *index).collect();
        for Waiting { record, completion, since, size } in std::mem::take(&mut topic.waiting) {
            let Some(topic) = self.topics.get_mut(name) else { continue };
            match topic.choose(&record, &self.partitions, &self.config, &mut self.random) {
                // The age of a batch is that of its oldest record.
                Some(partition) => {
                    self.place(record, partition, completion, size, Now { mono: since, ..now });
                }
                None => {
                    self.release(1, size);
                    refused.push((completion, SendError::NoSuchPartition));
                }
            }
        }
        refused
    }

    /// Removes the records that have waited for their topic for too long.
    pub(super) fn expire_waiting(&mut self, expired_since: impl Fn(Monotonic) -> bool) -> Vec<Completion> {
        let mut expired = Vec::new();
        let mut bytes = 0;
        for topic in self.topics.values_mut() {
            while let Some(waiting) = topic.waiting.pop_front_if(|waiting| expired_since(waiting.since)) {
                bytes += waiting.size;
                expired.push(waiting.completion);
            }
        }
        self.release(expired.len(), bytes);
        expired
    }

    /// Removes all records that are in no batch.
    pub(super) fn take_unplaced(&mut self) -> Vec<Completion> {
        let mut all = self.expire_waiting(|_| true);
        self.pending -= self.blocked.len();
        all.extend(self.blocked.drain(..).map(|blocked| blocked.completion));
        all
    }

    /// When the oldest record that waits for its topic was sent.
    pub(super) fn oldest_waiting(&self) -> Option<Monotonic> {
        self.topics.values().filter_map(|topic| topic.waiting.front()).map(|waiting| waiting.since).min()
    }

    /// Removes all batches that are not in flight.
    pub(super) fn take_all(&mut self) -> Vec<PendingBatch> {
        let queues = std::mem::take(&mut self.active).into_iter();
        let ended: Vec<_> =
            queues.flat_map(|slot| self.partitions[slot].expire(Monotonic::NEVER, Duration::ZERO)).collect();
        for batch in &ended {
            self.ended(batch);
        }
        ended
    }

    /// Notes that a batch has an outcome.
    pub(super) fn ended(&mut self, batch: &PendingBatch) {
        self.release(batch.completions.len(), batch.size - 61);
        self.spare -= batch.spare;
    }

    /// Notes that records have an outcome.
    fn release(&mut self, records: usize, bytes: usize) {
        self.pending -= records;
        self.buffered = self.buffered.saturating_sub(bytes);
    }
}

impl TopicQueue {
    fn of<'a>(topics: &'a mut SortedMap<Str, Self>, name: &Str) -> &'a mut Self {
        if !topics.contains_key(name.as_str()) {
            topics.insert(Str::interned(name), Self::default());
        }
        topics.get_mut(name.as_str()).expect("it is there now")
    }

    /// The partition of a record; `None` if it names a partition that does not exist.
    fn choose(
        &mut self,
        record: &ProducerRecord,
        queues: &[PartitionQueue],
        config: &ClientConfig,
        random: &mut ChaCha8Rng,
    ) -> Option<i32> {
        if let Some(partition) = record.partition {
            return Some(partition).filter(|partition| (0..self.count).contains(partition));
        }
        if let Some(key) = &record.key {
            return Some(partition_of_key(key, self.count));
        }
        Some(match config.partitioner {
            Partitioner::RoundRobin => {
                let index = self.next % if self.led.is_empty() { self.count as usize } else { self.led.len() };
                self.next += 1;
                self.led.get(index).copied().unwrap_or(index as i32)
            }
            Partitioner::Sticky => self.stick(record.size(), self.count, queues, config.batch_size, random),
        })
    }

    /// The sticky partition for a record of this size, among the first `count` partitions.
    fn stick(
        &mut self,
        size: usize,
        count: i32,
        queues: &[PartitionQueue],
        batch_size: usize,
        random: &mut ChaCha8Rng,
    ) -> i32 {
        let queue = |partition: i32| self.slots.get(&partition).map(|slot| &queues[*slot]);
        let held = self.sticky.filter(|it| it.partition < count && it.holds(queue(it.partition), batch_size));
        let Sticky { partition, bytes } = held.unwrap_or_else(|| {
            let with_queue = |partition: i32| (partition, queue(partition).map_or(0, PartitionQueue::waiting));
            let mut partitions: Vec<_> = self.led.iter().copied().filter(|it| *it < count).map(with_queue).collect();
            if partitions.is_empty() {
                partitions.extend((0..count).map(with_queue));
            }
            Sticky::draw(&partitions, random)
        });
        self.sticky = Some(Sticky { partition, bytes: bytes + size });
        partition
    }

    /// The same for the older partitioner, which leaves a partition as soon as its batch is full or has been sent.
    fn stick_for_batch(
        &mut self,
        size: usize,
        count: i32,
        queues: &[PartitionQueue],
        batch_size: usize,
        random: &mut ChaCha8Rng,
    ) -> i32 {
        let open = |partition: i32| queues[*self.slots.get(&partition)?].open.as_ref();
        let last = self.sticky.filter(|it| it.partition < count);
        let held = last.filter(|it| open(it.partition).is_some_and(|open| open.has_room(size, batch_size)));
        let Sticky { partition, bytes } = held.unwrap_or_else(|| {
            let mut partitions = Vec::from_iter(self.led.iter().copied().filter(|it| *it < count));
            if partitions.is_empty() {
                partitions.extend(0..count);
            }
            Sticky::draw_other(partitions, last, random)
        });
        self.sticky = Some(Sticky { partition, bytes: bytes + size });
        partition
    }
}
