//! Collects records into batches, like Java's `RecordAccumulator`. Callers add records, and the sender task removes
//! batches. No method blocks.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::time::Duration;

use collections::{SortedMap, SortedSet};
use instrument::{Timer, TimerKind};
use protocol::batch::{BatchBuilder, HEADER_SIZE};
use protocol::{Monotonic, Now, Str};
use rand_chacha::ChaCha8Rng;
use runtime::lock;

use super::outcome::{Completion, SendError};
use super::partition::{PartitionQueue, PendingBatch};
use super::record::ProducerRecord;
use super::sequences::SequenceTracker;
use super::sticky::StickyPartition;
use super::waits::WaitClock;
use crate::config::{ClientConfig, Partitioner};
use crate::metadata::TopicMetadata;
use crate::murmur2::partition_of_key;
use crate::wake::Wake;

const MAX_BLOCK_TIMER: Timer = Timer::of(TimerKind::Timeout, "max.block.ms", "space in the producer's buffer");

/// The default `max.block.ms`: how long a record waits for buffer space in Java-compatible mode.
pub const MAX_BLOCK: Duration = Duration::from_secs(60);

/// Settings of a producer that [`ClientConfig`] does not have.
#[derive(Clone, Copy, Default, Debug)]
pub struct ProducerLimits {
    /// `max.block.ms`. If set, a record waits for buffer space even outside Java-compatible mode.
    pub max_block: Option<Duration>,
    /// `retries`: the maximum number of times that a batch is resent.
    pub retries: Option<u32>,
    /// Whether each batch reserves a whole `batch.size` of `buffer.memory` until it completes, as in Java.
    pub reserves_whole_batches: bool,
    /// Whether the sticky partition changes with each batch, as in Java's producers 2.4 to 3.2.
    pub switches_with_each_batch: bool,
    /// Whether batches that may have been written are resent in a new producer epoch after the leader has rejected
    /// their sequence numbers, as in Java. This can duplicate records.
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

/// A record that is in no batch yet, because it waits for its topic's metadata or for buffer space.
struct WaitingRecord {
    record: ProducerRecord,
    completion: Completion,
    since: Monotonic,
    size: usize,
}

#[derive(Default)]
struct TopicQueue {
    /// The slot of each partition, which is its index in `Accumulator::partitions`.
    slots: SortedMap<i32, usize>,
    /// The number of partitions; 0 while it is unknown.
    partition_count: i32,
    /// The partitions that have a leader.
    with_leader: Vec<i32>,
    awaiting_metadata: VecDeque<WaitingRecord>,
    sticky: Option<StickyPartition>,
    round_robin_counter: usize,
}

pub(super) struct Accumulator {
    config: ClientConfig,
    random: ChaCha8Rng,
    topics: SortedMap<Str, TopicQueue>,
    pub(super) partitions: Vec<PartitionQueue>,
    /// The slots of all partitions that have queued batches. It may also contain idle ones.
    pub(super) active: SortedSet<usize>,
    next_batch_id: u64,
    /// The total size of the buffered records that have not completed.
    buffered: usize,
    /// The bytes that incomplete batches have reserved but not filled.
    unused_reservation: usize,
    /// The records that wait for buffer space, oldest first.
    blocked: VecDeque<WaitingRecord>,
    /// See [`Producer::like_java`](super::Producer::like_java).
    pub(super) is_like_java: bool,
    pub(super) limits: ProducerLimits,
    /// The number of records that have not completed, including blocked ones.
    pub(super) pending: usize,
    /// Whether a wake-up was posted since the sender last scanned the partitions. It avoids one wake-up per record.
    pub(super) woken: bool,
    /// `false` once the last `Producer` handle was dropped.
    pub(super) open: bool,
    pub(super) counters: ProducerCounters,
    pub(super) waits: WaitClock,
    /// The producer id and epoch, if the producer is transactional.
    pub(super) transactional: Option<(i64, i16)>,
    /// The first error of a record in the current transactional epoch. Once it is set, no further record is sent.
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
            next_batch_id: 0,
            buffered: 0,
            unused_reservation: 0,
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

    /// Switches to a producer id and epoch from the transaction coordinator. Further batches are transactional, and
    /// their sequence numbers start at 0.
    pub(super) fn begin_epoch(&mut self, producer: (i64, i16)) {
        assert_eq!(self.pending, 0, "records of the last epoch have no outcome");
        self.transactional = Some(producer);
        self.failure = None;
        for queue in &mut self.partitions {
            queue.sequences = SequenceTracker::in_epoch(producer);
        }
    }

    /// Adds a record, which may have to wait for buffer space. Returns whether the sender must be woken.
    pub(super) fn push(
        &mut self,
        record: ProducerRecord,
        completion: Completion,
        now: Now,
    ) -> Result<bool, (SendError, Completion)> {
        let size = record.size();
        self.counters.records += 1;
        let has_room = self.blocked.is_empty() && self.has_room_for_record(&record, size);

        let result = if !self.open {
            Err((SendError::Closed, completion))
        } else if size + HEADER_SIZE > self.config.max_request_size {
            Err((SendError::TooLarge, completion))
        } else if has_room {
            self.buffer_record(record, completion, size, now)
        } else if (self.is_like_java || self.limits.max_block.is_some()) && size <= self.config.buffer_memory {
            self.blocked.push_back(WaitingRecord { record, completion, since: now.mono, size });
            self.pending += 1;
            Ok(self.blocked.len() == 1)
        } else {
            Err((SendError::BufferFull, completion))
        };

        self.counters.failed += u64::from(result.is_err());
        Ok(result? && !std::mem::replace(&mut self.woken, true))
    }

    /// Adds a batch that the caller has built. Returns whether the sender must be woken.
    pub(super) fn push_batch(
        &mut self,
        topic: &Str,
        partition: i32,
        records: BatchBuilder,
        tag: u64,
        now: Monotonic,
    ) -> bool {
        TopicQueue::get_or_create(&mut self.topics, topic);
        let slot = self.get_or_create_slot(topic, partition);
        let mut batch = PendingBatch::new(self.next_batch_id, records, now);
        batch.completions.push(Completion::Tagged(tag));
        self.next_batch_id += 1;

        self.counters.records += 1;
        self.pending += 1;
        self.buffered += batch.size - HEADER_SIZE;

        self.active.insert(slot);
        let queue = &mut self.partitions[slot];
        queue.full.extend(queue.open.take());
        queue.full.push_back(batch);
        !std::mem::replace(&mut self.woken, true)
    }

    pub(super) const fn has_room(&self, size: usize) -> bool {
        self.buffered + size <= self.config.buffer_memory
    }

    /// Whether the buffer has space for a record, including the reservation of a new batch if the record needs one.
    fn has_room_for_record(&self, record: &ProducerRecord, size: usize) -> bool {
        let reservation = self.batch_reservation();
        if reservation == 0 {
            return self.has_room(size);
        }

        let open = record.partition.and_then(|partition| self.open_batch(&record.topic, partition));
        open.is_some_and(|open| open.size + size <= reservation)
            || self.has_room(self.unused_reservation + reservation.max(size))
    }

    /// The bytes of the buffer that a new batch reserves.
    fn batch_reservation(&self) -> usize {
        if self.limits.reserves_whole_batches { self.config.batch_size.min(self.config.buffer_memory) } else { 0 }
    }

    fn open_batch(&self, topic: &str, partition: i32) -> Option<&PendingBatch> {
        let slot = self.topics.get(topic)?.slots.get(&partition)?;
        self.partitions[*slot].open.as_ref()
    }

    /// Whether a larger `buffer.memory` would raise the throughput: records are blocked, although the buffer is mostly
    /// unused reservations or all of its batches are in flight.
    pub(super) fn is_buffer_too_small(&self) -> bool {
        !self.blocked.is_empty() && (self.unused_reservation > self.buffered || self.active.is_empty())
    }

    /// Adds a record for which there is buffer space. Returns whether the sender has new work.
    fn buffer_record(
        &mut self,
        record: ProducerRecord,
        completion: Completion,
        size: usize,
        now: Now,
    ) -> Result<bool, (SendError, Completion)> {
        let topic = TopicQueue::get_or_create(&mut self.topics, &record.topic);
        let wakes_sender = if topic.partition_count == 0 {
            topic.awaiting_metadata.push_back(WaitingRecord { record, completion, since: now.mono, size });
            true
        } else if let Some(partition) =
            topic.choose_partition(&record, &self.partitions, &self.config, &mut self.random)
        {
            self.append_to_batch(record, partition, completion, size, now)
        } else {
            return Err((SendError::NoSuchPartition, completion));
        };

        self.buffered += size;
        self.pending += 1;
        Ok(wakes_sender)
    }

    /// Moves blocked records into the buffer in order, while it has space. Records that have waited for `max.block.ms`
    /// or name an unknown partition are added to `failed`. Returns whether any record stopped being blocked.
    pub(super) fn unblock(&mut self, now: Now, failed: &mut Vec<(SendError, Completion)>) -> bool {
        let before = self.blocked.len();
        while let Some(first) = self.blocked.front() {
            let has_room = self.has_room_for_record(&first.record, first.size);
            if !has_room && now.mono < first.since + self.max_block() {
                break;
            }

            let WaitingRecord { record, completion, size, .. } = self.blocked.pop_front().expect("there is a front");
            self.pending -= 1;
            if has_room {
                failed.extend(self.buffer_record(record, completion, size, now).err());
            } else {
                failed.push((SendError::BufferFull, completion));
            }
        }
        self.blocked.len() < before
    }

    /// The time at which `max.block.ms` expires for the oldest blocked record.
    pub(super) fn blocked_until(&self) -> Option<Wake> {
        self.blocked.front().map(|first| Wake::after(first.since, self.max_block(), &MAX_BLOCK_TIMER))
    }

    fn max_block(&self) -> Duration {
        self.limits.max_block.unwrap_or(MAX_BLOCK)
    }

    /// Chooses the sticky partition for a record without a key, among the first `count` partitions of a topic.
    pub(super) fn choose_sticky_partition(&mut self, topic: &Str, value_size: usize, count: i32) -> i32 {
        let size = BatchBuilder::record_size_bound(None, Some(value_size), &[]);
        let topic = TopicQueue::get_or_create(&mut self.topics, topic);

        // Records that wait for buffer space or metadata are in no batch yet, so the per-batch partitioner cannot see
        // them. Switch by byte count in that case.
        if self.limits.switches_with_each_batch && self.blocked.is_empty() && topic.partition_count > 0 {
            topic.choose_sticky_partition_per_batch(
                size,
                count,
                &self.partitions,
                self.config.batch_size,
                &mut self.random,
            )
        } else {
            topic.choose_sticky_partition(size, count, &self.partitions, self.config.batch_size, &mut self.random)
        }
    }

    /// Appends a record to the open batch of its partition. Returns whether the sender has new work, because a batch
    /// was opened or closed.
    fn append_to_batch(
        &mut self,
        record: ProducerRecord,
        partition: i32,
        completion: Completion,
        size: usize,
        now: Now,
    ) -> bool {
        let slot = self.get_or_create_slot(&record.topic, partition);
        let reservation = self.batch_reservation();
        let queue = &mut self.partitions[slot];
        let mut wakes_sender = false;

        // Close the open batch if the record does not fit.
        if queue.open.as_ref().is_some_and(|open| open.size + size > self.config.batch_size) {
            if self.transactional.is_some() {
                instrument::sometimes!("transactional_batch_full");
            }
            queue.full.extend(queue.open.take());
            wakes_sender = true;
        }

        if queue.open.is_none() {
            self.active.insert(slot);
            let builder = BatchBuilder::new(self.config.compression);
            let builder = if self.transactional.is_some() { builder.transactional() } else { builder };
            let batch = PendingBatch::new(self.next_batch_id, builder, now.mono);
            queue.open = Some(PendingBatch { unused_reservation: reservation, ..batch });
            self.unused_reservation += reservation;
            self.next_batch_id += 1;
            wakes_sender = true;
        }

        let open = queue.open.as_mut().expect("made above");
        let timestamp = record.timestamp.unwrap_or(now.wall);
        if let Some(builder) = &mut open.builder {
            builder.append(timestamp, record.key, record.value, &record.headers);
        }

        open.completions.push(completion);
        open.size += size;
        let filled = open.unused_reservation.min(size);
        open.unused_reservation -= filled;
        self.unused_reservation -= filled;

        if open.size >= self.config.batch_size {
            queue.full.extend(queue.open.take());
            wakes_sender = true;
        }
        wakes_sender
    }

    fn get_or_create_slot(&mut self, topic: &str, partition: i32) -> usize {
        let queue = self.topics.get_mut(topic).expect("records are placed in known topics");
        *queue.slots.entry(partition).or_insert_with(|| {
            let sequences = self.transactional.map_or_else(SequenceTracker::new, SequenceTracker::in_epoch);
            self.partitions.push(PartitionQueue { sequences, ..PartitionQueue::new(topic, partition) });
            self.partitions.len() - 1
        })
    }

    /// Every topic that the producer has been given a record for.
    pub(super) fn topics(&self) -> Vec<Str> {
        self.topics.keys().cloned().collect()
    }

    /// Whether any record waits for the metadata of its topic.
    pub(super) fn needs_metadata(&self) -> bool {
        self.topics.values().any(|topic| !topic.awaiting_metadata.is_empty())
    }

    /// Stores the metadata of a topic, and appends the records that waited for it to batches. Returns the records whose
    /// partition does not exist.
    pub(super) fn apply_metadata(
        &mut self,
        name: &str,
        metadata: &TopicMetadata,
        now: Now,
    ) -> Vec<(Completion, SendError)> {
        let mut failed = Vec::new();
        let Some(topic) = self.topics.get_mut(name) else { return failed };
        if metadata.partitions.is_empty() {
            return failed;
        }

        topic.partition_count = metadata.partitions.len() as i32;
        topic.with_leader =
            metadata.partitions.iter().filter(|(_, it)| !it.leader.is_none()).map(|(index, _)| *index).collect();

        for WaitingRecord { record, completion, since, size } in std::mem::take(&mut topic.awaiting_metadata) {
            let Some(topic) = self.topics.get_mut(name) else { continue };
            match topic.choose_partition(&record, &self.partitions, &self.config, &mut self.random) {
                // Use the record's original time, because a batch's timeouts count from its oldest record.
                Some(partition) => {
                    self.append_to_batch(record, partition, completion, size, Now { mono: since, ..now });
                }
                None => {
                    self.release_records(1, size);
                    failed.push((completion, SendError::NoSuchPartition));
                }
            }
        }
        failed
    }

    /// Removes the records that wait for metadata and whose submission time `is_expired`.
    pub(super) fn expire_awaiting_metadata(&mut self, is_expired: impl Fn(Monotonic) -> bool) -> Vec<Completion> {
        let mut expired = Vec::new();
        let mut bytes = 0;
        for topic in self.topics.values_mut() {
            while let Some(waiting) = topic.awaiting_metadata.pop_front_if(|waiting| is_expired(waiting.since)) {
                bytes += waiting.size;
                expired.push(waiting.completion);
            }
        }
        self.release_records(expired.len(), bytes);
        expired
    }

    /// Removes all records that wait for metadata or for buffer space.
    pub(super) fn take_unbatched_records(&mut self) -> Vec<Completion> {
        let mut all = self.expire_awaiting_metadata(|_| true);
        self.pending -= self.blocked.len();
        all.extend(self.blocked.drain(..).map(|blocked| blocked.completion));
        all
    }

    /// The submission time of the oldest record that waits for metadata.
    pub(super) fn oldest_awaiting_metadata(&self) -> Option<Monotonic> {
        self.topics.values().filter_map(|topic| topic.awaiting_metadata.front()).map(|waiting| waiting.since).min()
    }

    /// Removes all batches that are not in flight.
    pub(super) fn take_queued_batches(&mut self) -> Vec<PendingBatch> {
        let queues = std::mem::take(&mut self.active).into_iter();
        let ended: Vec<_> =
            queues.flat_map(|slot| self.partitions[slot].expire(Monotonic::NEVER, Duration::ZERO)).collect();
        for batch in &ended {
            self.release_batch(batch);
        }
        ended
    }

    /// Frees the buffer space of a completed batch.
    pub(super) fn release_batch(&mut self, batch: &PendingBatch) {
        self.release_records(batch.completions.len(), batch.size - HEADER_SIZE);
        self.unused_reservation -= batch.unused_reservation;
    }

    /// Frees the buffer space of completed records.
    fn release_records(&mut self, records: usize, bytes: usize) {
        self.pending -= records;
        self.buffered = self.buffered.saturating_sub(bytes);
    }
}

impl TopicQueue {
    fn get_or_create<'a>(topics: &'a mut SortedMap<Str, Self>, name: &Str) -> &'a mut Self {
        if !topics.contains_key(name.as_str()) {
            topics.insert(Str::interned(name), Self::default());
        }
        topics.get_mut(name.as_str()).expect("it is there now")
    }

    /// Chooses the partition of a record. Returns `None` if the record names a partition that does not exist.
    fn choose_partition(
        &mut self,
        record: &ProducerRecord,
        queues: &[PartitionQueue],
        config: &ClientConfig,
        random: &mut ChaCha8Rng,
    ) -> Option<i32> {
        if let Some(partition) = record.partition {
            return Some(partition).filter(|partition| (0..self.partition_count).contains(partition));
        }

        if let Some(key) = &record.key {
            return Some(partition_of_key(key, self.partition_count));
        }

        Some(match config.partitioner {
            Partitioner::RoundRobin => {
                let index = self.round_robin_counter
                    % if self.with_leader.is_empty() { self.partition_count as usize } else { self.with_leader.len() };
                self.round_robin_counter += 1;
                self.with_leader.get(index).copied().unwrap_or(index as i32)
            }
            Partitioner::Sticky => {
                self.choose_sticky_partition(record.size(), self.partition_count, queues, config.batch_size, random)
            }
        })
    }

    /// Chooses among the first `count` partitions, and switches after `batch.size` bytes (KIP-794).
    fn choose_sticky_partition(
        &mut self,
        size: usize,
        count: i32,
        queues: &[PartitionQueue],
        batch_size: usize,
        random: &mut ChaCha8Rng,
    ) -> i32 {
        let queue = |partition: i32| self.slots.get(&partition).map(|slot| &queues[*slot]);
        let current = self.sticky.filter(|it| it.partition < count && it.should_stay(queue(it.partition), batch_size));
        let StickyPartition { partition, bytes } = current.unwrap_or_else(|| {
            let with_queue = |partition: i32| (partition, queue(partition).map_or(0, PartitionQueue::queued_batches));
            let mut partitions: Vec<_> =
                self.with_leader.iter().copied().filter(|it| *it < count).map(with_queue).collect();
            if partitions.is_empty() {
                partitions.extend((0..count).map(with_queue));
            }
            StickyPartition::draw(&partitions, random)
        });

        self.sticky = Some(StickyPartition { partition, bytes: bytes + size });
        partition
    }

    /// Chooses among the first `count` partitions, and switches as soon as the batch is full or sent (KIP-480).
    fn choose_sticky_partition_per_batch(
        &mut self,
        size: usize,
        count: i32,
        queues: &[PartitionQueue],
        batch_size: usize,
        random: &mut ChaCha8Rng,
    ) -> i32 {
        let open = |partition: i32| queues[*self.slots.get(&partition)?].open.as_ref();
        let last = self.sticky.filter(|it| it.partition < count);
        let current = last.filter(|it| open(it.partition).is_some_and(|open| open.has_room(size, batch_size)));
        let StickyPartition { partition, bytes } = current.unwrap_or_else(|| {
            let mut partitions = Vec::from_iter(self.with_leader.iter().copied().filter(|it| *it < count));
            if partitions.is_empty() {
                partitions.extend(0..count);
            }
            StickyPartition::draw_other(partitions, last, random)
        });

        self.sticky = Some(StickyPartition { partition, bytes: bytes + size });
        partition
    }
}
