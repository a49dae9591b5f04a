//! Makes the records of a load, and records their outcomes.
//!
//! The load chooses the partition of a record, by its key, in turn or by the producer's sticky partitioner. So every
//! send has a partition even if it fails.

use bytes::Bytes;
use client::{Delivered, ProducerRecord, SendError, partition_of_key};
use history::{Send, SendOutcome};
use protocol::batch::RecordHeader;
use protocol::{Str, Timestamp, TopicPartition};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use rand_distr::{Distribution, Zipf};
use runtime::Env;
use scenario::{Conduct, Effective, Keys, Load, LoadOptions, Topic, Work};

use crate::curve::Curve;
use crate::record::Recorder;
use crate::stamper::Stamper;
use crate::value;

/// Makes the records of one client, and notes them in the history.
#[derive(Clone)]
pub struct Records {
    /// The index of the load in the history.
    pub load: u16,
    /// The number of the present producer in the history.
    pub client: u16,
    pub topic: Str,
    pub options: LoadOptions,
    /// The number of partitions that get records.
    partitions: u32,
    /// Whether the producer's sticky partitioner chooses for records without a key.
    is_sticky: bool,
    stamper: Stamper,
    keys: Keys,
    zipf: Option<Zipf<f64>>,
    /// The load's rates, which may have sizes.
    curve: Option<Curve>,
    tombstones: u32,
    size: usize,
    acks: i16,
    /// The number of records so far.
    count: u64,
    /// The random stream of keys and timestamps.
    rng: ChaCha8Rng,
}

impl Records {
    /// The records that a client of `load` writes to `topic`, as the load `index` of the history.
    pub fn new(
        index: u16,
        client: u16,
        load: &Load,
        topic: &Topic,
        effective: &Effective<'_>,
        curve: Option<Curve>,
        rng: ChaCha8Rng,
    ) -> Self {
        let is_compacted = effective.has_policy(topic, "compact");
        let (keys, tombstones, size, acks) = match &load.work {
            Work::Produce(produce) => (produce.keys, produce.tombstones, produce.pace.record, produce.acks),
            _ => (Keys::None, 0, SIZE_OF_COPIES, -1),
        };
        let used = u32::try_from(load.habits.partitions).ok().filter(|used| *used > 0);
        Self {
            load: index,
            client,
            topic: Str::from(topic.name.value.as_str()),
            options: load.habits.clone(),
            partitions: topic.partitions.min(used.unwrap_or(u32::MAX)),
            stamper: Stamper::of(effective, topic),
            keys: if keys == Keys::None && is_compacted { Keys::Uniform(KEYS_OF_COMPACTED) } else { keys },
            zipf: match (keys, load.habits.shape.zipf) {
                (Keys::Uniform(keys), Some(hundredths)) => Zipf::new(keys as f64, hundredths as f64 / 100.0).ok(),
                _ => None,
            },
            curve,
            tombstones: if is_compacted { tombstones } else { 0 },
            size: usize::try_from(size).unwrap_or(value::SIZE_MIN),
            acks,
            is_sticky: false,
            count: 0,
            rng,
        }
    }

    /// The same with the partitioner of this conduct, unless the load names one.
    pub fn under(self, conduct: Conduct) -> Self {
        Self { is_sticky: self.options.shape.is_sticky.unwrap_or(conduct.is_kafka()), ..self }
    }

    /// Passes the outcomes of records to the recorder.
    pub fn sink(&self, recorder: &Recorder) -> Box<dyn FnMut(Delivered) + std::marker::Send> {
        let recorder = recorder.clone();
        let stamper = self.stamper.clone();
        Box::new(move |delivered| {
            if let Some(timestamp) = stamper.learn(&delivered) {
                recorder.appended_at(delivered.tag, timestamp);
            }
            let outcome = match &delivered.outcome {
                client::Outcome::Ok { topic_id, .. } if topic_id.is_zero() && recorder.is_topic_gone(delivered.tag) => {
                    SendOutcome::Unknown(-1)
                }
                client::Outcome::Ok { offset, topic_id, .. } => {
                    recorder.taken_by(delivered.tag, *topic_id);
                    SendOutcome::Ok(*offset)
                }
                client::Outcome::Failed { error } => SendOutcome::Failed(code(error)),
                client::Outcome::Unknown { error } => SendOutcome::Unknown(code(error)),
            };
            if let Some(first) = delivered.first_sent {
                let connection = delivered.connection.map(|(node, opened)| (node, opened.0));
                recorder.sent(delivered.tag, first.0, connection);
            }
            recorder.done(delivered.tag, delivered.done.0, outcome);
        })
    }

    /// The size of the next record's value.
    fn size(&mut self, intended_ns: u64) -> usize {
        let of_step = self.curve.as_ref().and_then(|curve| curve.at(intended_ns).0.record);
        let size = of_step.or_else(|| Some(self.options.shape.sizes.as_ref()?.draw(&mut self.rng)));
        size.map_or(self.size, |size| (size as usize).clamp(value::SIZE_MIN, SIZE_DRAWN_MAX))
    }

    /// The next record, and the id of its send. `sticky` is [`Producer::sticky_partition`].
    pub fn next(
        &mut self,
        env: &Env,
        recorder: &Recorder,
        intended_ns: u64,
        sticky: impl FnOnce(&Str, usize, i32) -> i32,
    ) -> (ProducerRecord, u64) {
        let key = match self.keys {
            Keys::None => None,
            Keys::Seq => Some(self.count * 1_000 + u64::from(self.client)),
            Keys::Uniform(n) => Some(match &self.zipf {
                Some(zipf) => zipf.sample(&mut self.rng) as u64 - 1,
                None => self.rng.random_range(0..n),
            }),
        };
        // Clients begin at different partitions, so that they do not use the same one at a time.
        let turn = u64::from(self.client) + self.count / self.options.burst;
        self.count += 1;
        let now = env.now();
        let timestamp = match self.options.time_spread / 1_000_000 {
            0 => now.wall,
            most => Timestamp(now.wall.0 + self.rng.random_range(0..=most).cast_signed()),
        };
        let is_tombstone = self.tombstones > 0 && self.rng.random_range(0..1_000_000) < self.tombstones;
        let size = if is_tombstone { value::SIZE_MIN } else { self.size(intended_ns) };
        let partition = match key {
            Some(number) => partition_of_key(&self::key(number), self.partitions.cast_signed()),
            None if self.is_sticky => sticky(&self.topic, size, self.partitions.cast_signed()),
            None => (turn % u64::from(self.partitions)) as i32,
        };
        env.charge_for(runtime::Work::Produce, 1, size);
        let id = recorder.intend(Send {
            id: 0,
            load: self.load,
            client: self.client,
            partition: TopicPartition::new(self.topic.clone(), partition),
            key,
            is_tombstone,
            intended_ns,
            sent_ns: now.mono.0,
            done_ns: u64::MAX,
            acks: self.acks,
            connection: None,
            size: u32::try_from(size).unwrap_or(u32::MAX),
            timestamp: self.stamper.certain(timestamp),
            outcome: SendOutcome::Unresolved,
        });
        self.stamper.note(id, timestamp);
        let mut record = ProducerRecord::new(self.topic.clone(), value::make(id, size)).to(partition);
        record.timestamp = Some(timestamp);
        if let Some(number) = key {
            record = record.keyed(self::key(number));
        }
        if is_tombstone {
            record.headers = vec![RecordHeader { key: Bytes::from_static(b"id"), value: record.value.take() }];
        }
        (record, id)
    }
}

/// The largest size that is drawn. A record of this size fits into a request of Kafka's default size.
const SIZE_DRAWN_MAX: usize = 1_000_000;

/// The size of the records that a pipeline writes.
const SIZE_OF_COPIES: u64 = 64;

/// How many keys a load uses in a compacted topic if its scenario names none.
const KEYS_OF_COMPACTED: u64 = 100;

/// The key with this number.
pub fn key(number: u64) -> Bytes {
    Bytes::from(format!("k-{number}"))
}

/// Kafka's code of an error, or -1.
pub fn code(error: &SendError) -> i16 {
    match error {
        SendError::Code(code) => code.code(),
        _ => -1,
    }
}
