//! Collects records into batches. Callers put records in, and the sender takes batches out. Nothing here waits.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Mutex;
use std::time::Duration;

use protocol::batch::BatchBuilder;
use protocol::{Bytes, Monotonic, Now, Str};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use runtime::lock;

use super::numbers::Numbers;
use super::outcome::{Completion, SendError};
use super::partition::{PartitionQueue, PendingBatch};
use super::record::ProducerRecord;
use crate::config::{ClientConfig, Partitioner};
use crate::metadata::TopicMetadata;
use crate::murmur2::partition_of_key;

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

/// A record of a topic whose partitions are not known yet.
struct Waiting {
    record: ProducerRecord,
    completion: Completion,
    since: Monotonic,
    size: usize,
}

#[derive(Default)]
struct TopicQueue {
    /// The index of each partition in `Accumulator::partitions`.
    slots: BTreeMap<i32, usize>,
    /// The number of partitions; 0 while it is unknown.
    count: i32,
    /// The partitions that have a leader.
    led: Vec<i32>,
    waiting: VecDeque<Waiting>,
    /// The partition for records without a key, and the number of bytes that still go there.
    sticky: Option<(i32, usize)>,
    next: usize,
}

pub(super) struct Accumulator {
    config: ClientConfig,
    random: ChaCha8Rng,
    topics: BTreeMap<Str, TopicQueue>,
    pub(super) partitions: Vec<PartitionQueue>,
    /// Invariant: contains the index of every partition that is not idle.
    pub(super) active: BTreeSet<usize>,
    next_number: u64,
    /// Bytes of records without an outcome.
    buffered: usize,
    /// Records without an outcome.
    pub(super) pending: usize,
    /// Whether the sender has been woken and has not looked since.
    pub(super) woken: bool,
    /// Whether any handle is left.
    pub(super) open: bool,
    pub(super) counters: ProducerCounters,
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
            topics: BTreeMap::new(),
            partitions: Vec::new(),
            active: BTreeSet::new(),
            next_number: 0,
            buffered: 0,
            pending: 0,
            woken: false,
            open: true,
            counters: ProducerCounters::default(),
            transactional: None,
            failure: None,
        }
    }

    /// Numbers all further batches from 0 in this epoch, as parts of transactions.
    pub(super) fn begin_epoch(&mut self, producer: (i64, i16)) {
        assert_eq!(self.pending, 0, "records of the last epoch have no outcome");
        (self.transactional, self.failure) = (Some(producer), None);
        self.partitions.iter_mut().for_each(|queue| queue.numbers = Numbers::in_epoch(producer));
    }

    /// Takes a record. Returns whether the sender must be woken.
    pub(super) fn push(
        &mut self,
        record: ProducerRecord,
        completion: Completion,
        now: Now,
    ) -> Result<bool, (SendError, Completion)> {
        let (key, value) = (record.key.as_ref().map(Bytes::len), record.value.as_ref().map(Bytes::len));
        let size = BatchBuilder::record_size_bound(key, value, &record.headers);
        self.counters.records += 1;
        let refused = if !self.open {
            Some(SendError::Closed)
        } else if size + 61 > self.config.max_request_size {
            Some(SendError::TooLarge)
        } else if self.buffered + size > self.config.buffer_memory {
            Some(SendError::BufferFull)
        } else {
            None
        };
        if let Some(error) = refused {
            self.counters.failed += 1;
            return Err((error, completion));
        }
        let topic = match self.topics.get_mut(record.topic.as_str()) {
            Some(topic) => topic,
            None => self.topics.entry(record.topic.detached()).or_default(),
        };
        if topic.count == 0 {
            topic.waiting.push_back(Waiting { record, completion, since: now.mono, size });
            self.buffered += size;
            self.pending += 1;
            return Ok(!std::mem::replace(&mut self.woken, true));
        }
        let Some(partition) = choose(topic, &record, size, &self.config, &mut self.random) else {
            self.counters.failed += 1;
            return Err((SendError::NoSuchPartition, completion));
        };
        self.buffered += size;
        self.pending += 1;
        let news = self.place(record, partition, completion, size, now);
        Ok(news && !std::mem::replace(&mut self.woken, true))
    }

    /// Puts a record into the open batch of its partition. Returns whether that is new for the sender, because a batch
    /// has begun or is full.
    fn place(&mut self, record: ProducerRecord, partition: i32, completion: Completion, size: usize, now: Now) -> bool {
        let slot = self.slot(&record.topic, partition);
        let queue = &mut self.partitions[slot];
        let mut news = false;
        if queue.open.as_ref().is_some_and(|open| open.size + size > self.config.batch_size) {
            queue.full.extend(queue.open.take());
            news = true;
        }
        if queue.open.is_none() {
            self.active.insert(slot);
            let builder = BatchBuilder::new(self.config.compression);
            queue.open = Some(PendingBatch {
                number: self.next_number,
                numbered: None,
                builder: Some(if self.transactional.is_some() { builder.transactional() } else { builder }),
                built: None,
                completions: Vec::with_capacity(1),
                since: now.mono,
                size: 61,
                attempts: 0,
                first_sent: None,
                connection: None,
                maybe_written: false,
                last_error: None,
            });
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
            match choose(topic, &record, size, &self.config, &mut self.random) {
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
            while topic.waiting.front().is_some_and(|waiting| expired_since(waiting.since)) {
                let waiting = topic.waiting.pop_front().expect("there is a front");
                bytes += waiting.size;
                expired.push(waiting.completion);
            }
        }
        self.release(expired.len(), bytes);
        expired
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
        ended.iter().for_each(|batch| self.ended(batch));
        ended
    }

    /// Notes that a batch has an outcome.
    pub(super) fn ended(&mut self, batch: &PendingBatch) {
        self.release(batch.completions.len(), batch.size - 61);
    }

    /// Notes that records have an outcome.
    fn release(&mut self, records: usize, bytes: usize) {
        self.pending -= records;
        self.buffered = self.buffered.saturating_sub(bytes);
    }
}

/// The partition of a record; `None` if it names a partition that does not exist.
fn choose(
    topic: &mut TopicQueue,
    record: &ProducerRecord,
    size: usize,
    config: &ClientConfig,
    random: &mut ChaCha8Rng,
) -> Option<i32> {
    if let Some(partition) = record.partition {
        return Some(partition).filter(|partition| (0..topic.count).contains(partition));
    }
    if let Some(key) = &record.key {
        return Some(partition_of_key(key, topic.count));
    }
    let count = if topic.led.is_empty() { topic.count as usize } else { topic.led.len() };
    let at = |index: usize| topic.led.get(index).copied().unwrap_or(index as i32);
    match config.partitioner {
        Partitioner::RoundRobin => {
            let partition = at(topic.next % count);
            topic.next += 1;
            Some(partition)
        }
        Partitioner::Sticky => {
            let (partition, left) = match topic.sticky {
                Some(sticky) => sticky,
                None => (at(random.random_range(0..count)), config.batch_size),
            };
            topic.sticky = left.checked_sub(size).filter(|left| *left > 0).map(|left| (partition, left));
            Some(partition)
        }
    }
}
