//! Loads that use the client library: producers that send by a fixed schedule (open loop), and consumers of assigned
//! partitions.
//!
//! The load chooses the partition of a record, by its key, in turn or by the producer's sticky partitioner. So every
//! send has a partition even if it fails.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use client::{
    Acks, Admin, AutoOffsetReset, ClientConfig, Consumer, ConsumerEvent, Delivered, IsolationLevel, NewTopic, Producer,
    ProducerCounters, ProducerRecord, SendError, Start, partition_of_key,
};
use protocol::batch::{Record, RecordHeader};
use protocol::{Str, Timestamp, TopicPartition};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use rand_distr::{Distribution, Zipf};
use runtime::{Address, Env, lock};

use crate::history::{Send, SendOutcome};
use crate::run::curve::Curve;
use crate::run::record::Recorder;
use crate::run::rhythm::Rhythm;
use crate::run::schedule::Schedule;
use crate::run::stamper::Stamper;
use crate::run::timers::client_config;
use crate::run::value;
use crate::scenario::{Conduct, Effective, Habits, Keys, Load, Scenario, Topic, Work};

/// The configuration of a client.
pub fn config(scenario: &Scenario, name: &str, bootstrap: Vec<Address>) -> ClientConfig {
    let mut config = client_config(scenario.cluster.timers, name, bootstrap);
    config.auto_offset_reset = AutoOffsetReset::Earliest;
    // A pipeline has no key for its batches, and a log refuses one that is larger than a segment or a message.
    let effective = Effective::of(scenario);
    let copies = scenario.loads.iter().filter_map(|load| scenario.topic(&load.habits.copies_to.as_ref()?.value));
    let limits =
        copies.flat_map(|topic| ["segment.bytes", "max.message.bytes"].map(|key| effective.limits(topic, key)));
    config.batch_size = limits.flatten().fold(config.batch_size, |size, limit| size.min(limit as usize));
    config
}

/// The configuration of a load's client.
pub fn config_of(load: &Load, mut config: ClientConfig) -> ClientConfig {
    if let Work::Produce(produce) = &load.work {
        config.acks = match produce.acks {
            0 => Acks::None,
            1 => Acks::Leader,
            _ => Acks::All,
        };
        config.linger = Duration::from_nanos(produce.linger);
        config.batch_size = usize::try_from(produce.batch).unwrap_or(usize::MAX);
        config.delivery_timeout = Duration::from_nanos(produce.timeout);
        config.max_in_flight_requests_per_connection = usize::try_from(produce.in_flight).unwrap_or(1);
        config.enable_idempotence = produce.idempotent;
    }
    let habits = &load.habits;
    config.compression = habits.compression;
    config.client_rack = habits.rack.as_str().into();
    config.max_partition_fetch_bytes = i32::try_from(habits.fetch).unwrap_or(i32::MAX);
    config.epoch_per_transaction = habits.version >= 2;
    config.enable_auto_commit = !habits.transacts();
    if habits.reads_committed {
        config.isolation_level = IsolationLevel::ReadCommitted;
    }
    if habits.fetch_wait > 0 {
        config.fetch_max_wait = Duration::from_nanos(habits.fetch_wait).max(Duration::from_millis(1));
        config.request_timeout = config.request_timeout.max(config.fetch_max_wait * 2);
    }
    if habits.shape.request_timeout > 0 {
        config.request_timeout = Duration::from_nanos(habits.shape.request_timeout).max(Duration::from_millis(1));
    }
    if habits.transaction_timeout > 0 {
        config.transaction_timeout = Duration::from_nanos(habits.transaction_timeout).max(Duration::from_millis(1));
    }
    config
}

/// Makes the records of one client, and notes them in the history.
#[derive(Clone)]
pub struct Records {
    /// The index of the load in the history.
    pub load: u16,
    /// The number of the present producer in the history.
    pub client: u16,
    pub topic: Str,
    pub habits: Habits,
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
            habits: load.habits.clone(),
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
        Self { is_sticky: self.habits.shape.is_sticky.unwrap_or(conduct.is_kafka()), ..self }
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
        let size = of_step.or_else(|| Some(self.habits.shape.sizes.as_ref()?.draw(&mut self.rng)));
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
        let turn = u64::from(self.client) + self.count / self.habits.burst;
        self.count += 1;
        let now = env.now();
        let timestamp = match self.habits.time_spread / 1_000_000 {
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

/// The producers of a run, which are asked for their counters at the end.
#[derive(Clone, Default)]
pub struct RunningProducers(Arc<Mutex<(Vec<Producer>, u64)>>);

impl RunningProducers {
    /// Keeps a producer, and returns its place.
    fn add(&self, producer: &Producer) -> usize {
        let running = &mut lock(&self.0).0;
        running.push(producer.clone());
        running.len() - 1
    }

    /// Counts the requests of a producer that has ended.
    pub fn ended(&self, counters: ProducerCounters) {
        lock(&self.0).1 += answered(counters);
    }

    /// Produce requests that were answered, without repeated ones.
    pub fn requests(&self) -> u64 {
        let (running, of_ended) = &*lock(&self.0);
        of_ended + running.iter().map(|producer| answered(producer.counters())).sum::<u64>()
    }
}

const fn answered(counters: ProducerCounters) -> u64 {
    counters.requests.saturating_sub(counters.retries)
}

/// One producing client without transactions.
pub struct Producing {
    pub records: Records,
    /// How many clients the load has.
    pub clients: u16,
    pub config: ClientConfig,
    pub conduct: Conduct,
}

impl Producing {
    /// Sends by the schedule until the loads end. The recorder gets the outcomes.
    pub async fn run(self, env: Env, recorder: Recorder, mut schedule: Schedule, producers: RunningProducers) {
        let Self { mut records, clients, config, conduct } = self;
        let mut rhythm = Rhythm::new(&env, &records.habits);
        let start = |records: &Records| {
            Producer::with_sink(&env, config.clone(), records.sink(&recorder)).like_java(conduct.is_kafka())
        };
        let mut producer = start(&records);
        let place = producers.add(&producer);
        while let Some(intended) = schedule.due(&env, &recorder, records.load).await {
            for _ in 0..records.habits.burst {
                let sticky = |topic: &Str, size, count| producer.sticky_partition(topic, size, count);
                let (record, id) = records.next(&env, &recorder, intended, sticky);
                if let Err(error) = producer.submit(record, id) {
                    recorder.done(id, env.mono().0, SendOutcome::Failed(code(&error)));
                }
            }
            if rhythm.keep_silence(&env, || recorder.is_ended()).await {
                schedule.restart(env.mono().0);
            }
            // The new producer is a new client in the history, since its records may overtake those of the old one.
            if rhythm.is_replaced(&env)
                && let Some(next) = records.client.checked_add(clients)
            {
                records.client = next;
                producer = start(&records);
                let old = std::mem::replace(&mut lock(&producers.0).0[place], producer.clone());
                let producers = producers.clone();
                env.spawn_detached("closing a producer", async move {
                    old.flush().await;
                    producers.ended(old.counters());
                });
            }
        }
        // Waits for the sends in flight. The process stays until the run ends it.
        producer.flush().await;
    }
}

/// The largest size that is drawn. A record of this size fits into a request of Kafka's default size.
const SIZE_DRAWN_MAX: usize = 1_000_000;

/// The size of the records that a pipeline writes.
const SIZE_OF_COPIES: u64 = 64;

/// How many keys a load uses in a compacted topic if its scenario names none.
const KEYS_OF_COMPACTED: u64 = 100;

/// The key with this number.
pub(super) fn key(number: u64) -> Bytes {
    Bytes::from(format!("k-{number}"))
}

/// What tells the send of a record: its value, or the header of a tombstone.
pub(super) fn written(record: &Record) -> Bytes {
    let header = || record.headers.first()?.value.clone();
    record.value.clone().or_else(header).unwrap_or_default()
}

/// Kafka's code of an error, or -1.
pub(super) fn code(error: &SendError) -> i16 {
    match error {
        SendError::Code(code) => code.code(),
        _ => -1,
    }
}

/// Charges the CPU time of the records that a consumer has returned.
pub(super) fn charge_for(env: &Env, event: &ConsumerEvent) {
    if let ConsumerEvent::Records { records, .. } = event {
        let bytes = records.iter().filter_map(|record| record.value.as_ref()).map(Bytes::len).sum();
        env.charge_for(runtime::Work::Consume, records.len(), bytes);
    }
}

/// One consuming client.
pub struct Consuming {
    /// The index of the load.
    pub load: u16,
    /// The number of the client.
    pub client: u16,
    /// How many clients the load has.
    pub clients: u16,
    /// The client's partitions with their indexes in the history.
    pub partitions: Vec<(TopicPartition, u32)>,
    pub config: ClientConfig,
    pub conduct: Conduct,
    pub habits: Habits,
}

impl Consuming {
    /// Reads until the process ends. If a consumer is reset, because its offset or the log behind it is gone, it
    /// counts as a new client in the history from then on. So what it reads again is no step back.
    pub async fn run(self, env: Env, recorder: Recorder) {
        let start = self.partitions.iter().map(|(partition, _)| (partition.clone(), Start::Earliest));
        let new = || Consumer::new(&env, self.config.clone(), start.clone()).like_java(self.conduct.is_kafka());
        let mut consumer = new();
        let mut rhythm = Rhythm::new(&env, &self.habits);
        let is_draining =
            || self.partitions.first().is_none_or(|(partition, _)| recorder.is_draining(&partition.topic));
        let mut client = self.client;
        loop {
            if recorder.is_paused(self.load, self.client) {
                env.sleep(Duration::from_millis(10)).await;
                continue;
            }
            rhythm.keep_silence(&env, is_draining).await;
            if rhythm.is_replaced(&env)
                && !is_draining()
                && let Some(next) = client.checked_add(self.clients)
            {
                (client, consumer) = (next, new());
            }
            let event = consumer.next().await;
            charge_for(&env, &event);
            match event {
                ConsumerEvent::Records { partition, topic_id, records, .. } => {
                    let Some((_, index)) = self.partitions.iter().find(|(known, _)| *known == partition) else {
                        continue;
                    };
                    let index = recorder.index_of(*index, topic_id);
                    let now = env.mono().0;
                    for record in records {
                        recorder.read(self.load, client, index, record.offset, &written(&record), now);
                    }
                }
                ConsumerEvent::OutOfRange { .. } | ConsumerEvent::Truncated { .. } => {
                    client = client.saturating_add(self.clients);
                }
                ConsumerEvent::Positioned { .. } | ConsumerEvent::Failed { .. } | ConsumerEvent::Corrupt { .. } => {}
            }
        }
    }
}

/// Creates the scenario's topics. `Err` names a topic that could not be created, and the reason.
pub async fn create_topics(scenario: &Scenario, env: &Env, bootstrap: Vec<Address>) -> Result<(), String> {
    let admin = Admin::new(env, config(scenario, "admin", bootstrap));
    let topics: Vec<NewTopic> = scenario
        .topics
        .iter()
        .map(|topic| {
            let replicas = i16::try_from(topic.replicas.value).unwrap_or(i16::MAX);
            let new = NewTopic::new(topic.name.value.as_str(), topic.partitions.cast_signed(), replicas);
            topic.config.iter().fold(new, |new, (name, value)| new.with_config(name, value))
        })
        .collect();
    // A controller refuses a request that needs more than 10,000 records. Each topic needs a few, and each partition
    // one.
    let mut rest = &topics[..];
    while !rest.is_empty() {
        let mut room = ASKED_AT_ONCE;
        let fitting = |topic: &&NewTopic| {
            room -= topic.partitions;
            room >= 0
        };
        let (some, others) = rest.split_at(rest.iter().take_while(fitting).count().max(1));
        for (name, result) in admin.create_topics(some).await {
            result.map_err(|error| format!("topic {name} cannot be made: {error}"))?;
        }
        rest = others;
    }
    Ok(())
}

/// The most partitions that one request creates.
const ASKED_AT_ONCE: i32 = 5_000;
