//! Makes the records of a load, and records their outcomes.
//!
//! The load chooses the partition of a record, by its key, in turn or by the producer's sticky partitioner. So every
//! send has a partition even if it fails.

use bytes::Bytes;
use client::{Cluster, Delivered, ProducerRecord, SendError, partition_of_key};
use history::{ClientId, SEND_HEADER, Send, SendOutcome};
use protocol::batch::{BatchBuilder, Codec, RecordHeader};
use protocol::run_time::Time;
use protocol::{Str, Timestamp, TopicPartition};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use rand_distr::{Distribution, Zipf};
use runtime::Env;
use scenario::{
    BadRecord, BadValue, Conduct, Effective, Keys, Load, LoadOptions, Program, Scenario, TemplateFields, Topic, Values,
    Work,
};

use crate::content::{Contents, Draft, ID};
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
    /// The limit for that number when partitions are added.
    max_partitions: u32,
    /// Whether the producer's sticky partitioner chooses for records without a key.
    is_sticky: bool,
    /// The partition of the next records, if the caller chooses it.
    partition: Option<i32>,
    stamper: Stamper,
    keys: Keys,
    zipf: Option<Zipf<f64>>,
    /// The load's rates, which may have sizes.
    curve: Option<Curve>,
    tombstones: u32,
    size: usize,
    /// A size that is drawn, or that a step has, is cut to this.
    size_drawn_max: usize,
    contents: Contents,
    acks: i16,
    /// The number of records so far.
    count: u64,
    /// The random stream of keys and timestamps.
    rng: ChaCha8Rng,
    /// How many clients the load has.
    clients: u32,
    /// Whether a value that is a text has nothing before it.
    has_plain_texts: bool,
    /// Where ids and keys begin.
    first_id: u64,
    /// Whether a process has made records with this.
    has_begun: bool,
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
        let used = u32::try_from(load.options.partitions).ok().filter(|used| *used > 0);
        let partitions = topic.partitions.min(used.unwrap_or(u32::MAX));
        Self {
            load: index,
            client,
            clients: load.clients,
            has_plain_texts: false,
            first_id: 0,
            has_begun: false,
            topic: Str::interned(&topic.name.value),
            options: load.options.clone(),
            partitions,
            max_partitions: partitions,
            stamper: Stamper::of(effective, topic),
            keys: if keys == Keys::None && is_compacted { Keys::Uniform(KEYS_OF_COMPACTED) } else { keys },
            zipf: match (keys, load.options.shape.zipf) {
                (Keys::Uniform(keys), Some(hundredths)) => Zipf::new(keys as f64, hundredths as f64 / 100.0).ok(),
                _ => None,
            },
            curve,
            tombstones: if is_compacted { tombstones } else { 0 },
            size: usize::try_from(size).unwrap_or(value::SIZE_MIN),
            size_drawn_max: load.options.shape.drawn_size_max() as usize,
            contents: Contents::new(&load.options.shape, client, load.clients),
            acks,
            is_sticky: false,
            partition: None,
            count: 0,
            rng,
        }
    }

    /// The same with the partitioner of this compatibility mode, unless the load names one.
    pub fn under(self, compatibility_mode: Conduct) -> Self {
        Self { is_sticky: self.options.shape.is_sticky.unwrap_or(compatibility_mode.is_kafka()), ..self }
    }

    /// The same with values that a program can parse, if the scenario has one.
    pub(crate) fn beside(self, programs: &[Program]) -> Self {
        Self { has_plain_texts: !programs.is_empty(), ..self }
    }

    /// The same for a topic to which the scenario may add partitions.
    pub(crate) fn with_added_partitions(self, scenario: &Scenario) -> Self {
        let added = scenario.added_partitions().get(&self.topic.as_str()).copied().unwrap_or(0);
        let used = u32::try_from(self.options.partitions).ok().filter(|used| *used > 0);
        Self { max_partitions: (self.partitions + added).min(used.unwrap_or(u32::MAX)), ..self }
    }

    /// Starts using the added partitions that a producer's metadata shows.
    pub(crate) fn update_partitions(&mut self, cluster: &Cluster) {
        if self.partitions < self.max_partitions
            && let Some(topic) = cluster.metadata().topics.get(&self.topic)
        {
            self.partitions = (topic.partitions.len() as u32).clamp(self.partitions, self.max_partitions);
        }
    }

    /// A process begins to send. If there was one before, its sends end, and this one is a new client in the history.
    pub(crate) fn begin_process(&mut self, recorder: &Recorder, now: Time) {
        if std::mem::replace(&mut self.has_begun, true) {
            recorder.producer_ended(ClientId::new(self.load, self.client), self.clients, now);
            self.become_new_client();
        }
    }

    /// Takes the next number that no client of the load has had. Returns `false` if there is none.
    pub(crate) fn become_new_client(&mut self) -> bool {
        let Some(next) = self.client.checked_add(self.clients as u16) else { return false };
        self.client = next;
        true
    }

    /// Sends the next records to this partition, whatever their keys are.
    pub(crate) const fn set_partition(&mut self, partition: i32) {
        self.partition = Some(partition);
    }

    /// With [`Self::set_partition`], every key reaches every partition and represents `factor` records. Fewer keys give
    /// a compacted log its real size.
    pub(crate) fn reduce_keys(&mut self, factor: u64) {
        if let Keys::Uniform(count) = self.keys {
            self.keys = Keys::Uniform(count.div_ceil(factor * u64::from(self.partitions)));
            self.zipf = None;
        }
    }

    /// The size of the next values, unless the load draws them.
    pub(crate) fn set_size(&mut self, size: usize) {
        self.size = size.max(value::SIZE_MIN);
    }

    /// Finds how the load's values compress in full batches of this size, with this codec.
    pub(crate) fn compression(&self, codec: Codec, batch_size: usize) -> Compression {
        let measured = |random_share: f64, batch_size: f64| {
            let mut records = self.clone();
            records.contents.random_share = random_share;
            let mut plain = 0;
            let mut packed = 0;
            for _ in 0..SAMPLES {
                let (before, after) = records.sample(codec, (batch_size as usize).min(SAMPLE_MAX));
                plain += before;
                packed += after;
            }
            Compression { random_share, ratio: plain as f64 / packed as f64 }
        };
        let batch_size = batch_size as f64;
        match self.options.shape.content {
            Values::Random => Compression { random_share: 1.0, ratio: 1.0 },
            Values::Compressible(hundredths) => {
                let wanted = hundredths as f64 / 100.0;
                let mut least = 0.0;
                let mut most = 1.0;
                for _ in 0..12 {
                    let middle = f64::midpoint(least, most);
                    if measured(middle, batch_size * wanted).ratio > wanted {
                        least = middle;
                    } else {
                        most = middle;
                    }
                }
                measured(most, batch_size * wanted)
            }
            _ => measured(1.0, batch_size * measured(1.0, batch_size).ratio),
        }
    }

    /// The size of a batch of the next records without and with compression.
    fn sample(&mut self, codec: Codec, batch_size: usize) -> (usize, usize) {
        let mut batches = [Codec::None, codec].map(BatchBuilder::new);
        let mut size = 0;
        while size == 0 || size < batch_size {
            let timestamp = Timestamp(SAMPLE_TIME + self.count.cast_signed());
            let number = self.key();
            let fields = self.fields(number, timestamp);
            let value = self.size(Time::ZERO);
            let Some(draft) = self.contents.try_draft(value, fields, &mut self.rng) else {
                // The samples can have more records than the run, whose numbers are all that must fit an Avro schema.
                assert!(fields.seq > 0, "the first record of a load does not fit its Avro schema");
                self.count = 0;
                continue;
            };
            let (value, _) = draft.finish(self.count);
            let headers = Vec::from_iter(self.contents.headers(fields, &mut self.rng));
            size += value.len();
            for batch in &mut batches {
                batch.append(timestamp, number.map(key), Some(value.clone()), &headers);
            }
        }
        batches.map(|batch| batch.build().map_or(1, |batch| batch.bytes.len())).into()
    }

    /// The same with values that compress so.
    pub(crate) const fn with(mut self, compression: Compression) -> Self {
        self.contents.random_share = compression.random_share;
        self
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
                recorder.sent(delivered.tag, Time(first.0), connection);
            }
            recorder.done(delivered.tag, Time(delivered.done.0), outcome);
        })
    }

    /// The number of the next record's key.
    fn key(&mut self) -> Option<u64> {
        match self.keys {
            Keys::None => None,
            Keys::Seq => {
                let own = (self.first_id + self.count) * 1_000 + u64::from(self.client);
                // Without the header, the key must also tell the load.
                Some(if self.options.shape.omits_send_header { own << 16 | u64::from(self.load) } else { own })
            }
            Keys::Uniform(n) => Some(match &self.zipf {
                Some(zipf) => zipf.sample(&mut self.rng) as u64 - 1,
                None => self.rng.random_range(0..n),
            }),
        }
    }

    /// Counts the next record.
    fn fields(&mut self, key: Option<u64>, timestamp: Timestamp) -> TemplateFields {
        self.count += 1;
        let seq = self.count - 1;
        let id = self.first_id + seq * u64::from(self.clients) + u64::from(self.client);
        TemplateFields { id, seq, key: key.unwrap_or(0), time_ms: timestamp.0 }
    }

    /// The size of the next record's value.
    fn size(&mut self, intended: Time) -> usize {
        let of_step = self.curve.as_ref().and_then(|curve| curve.at(intended.0).0.record);
        let size = of_step.or_else(|| Some(self.options.shape.sizes.as_ref()?.draw(&mut self.rng)));
        size.map_or(self.size, |size| (size as usize).clamp(value::SIZE_MIN, self.size_drawn_max))
    }

    /// The next record, and the id of its send. `sticky` is [`Producer::sticky_partition`].
    pub fn next(
        &mut self,
        env: &Env,
        recorder: &Recorder,
        intended: Time,
        sticky: impl FnOnce(&Str, usize, i32) -> i32,
    ) -> (ProducerRecord, u64) {
        let now = env.now();
        if self.count == 0 && self.options.shape.has_ids_per_run {
            let date_ms = now.wall.0.cast_unsigned().wrapping_sub(now.mono.0 / 1_000_000);
            self.first_id = (1 + date_ms % ID_RANGES) * IDS_OF_A_RUN;
        }
        let key = self.key();
        // Clients begin at different partitions, so that they do not use the same one at a time.
        let turn = u64::from(self.client) + self.count / self.options.burst;
        let timestamp = match self.options.time_spread / 1_000_000 {
            0 => now.wall,
            most => Timestamp(now.wall.0 + self.rng.random_range(0..=most).cast_signed()),
        };
        let fields = self.fields(key, timestamp);
        let order = if self.has_plain_texts { recorder.take_bad_record(self.load) } else { None };
        let bad = order.and_then(|order| self.contents.bad_value(order, fields, &mut self.rng));
        let is_tombstone = match &bad {
            Some(bad) => bad.bytes.is_none(),
            None => self.tombstones > 0 && self.rng.random_range(0..1_000_000) < self.tombstones,
        };
        let draft = if is_tombstone {
            Draft::Random(value::SIZE_MIN)
        } else if let Some(BadValue { bytes: Some(bytes), .. }) = &bad {
            Draft::Text([&[0; ID], &bytes[..]].concat())
        } else {
            let size = self.size(intended);
            self.contents.draft(size, fields, &mut self.rng)
        };
        let size = draft.size();
        let is_plain = self.has_plain_texts && matches!(draft, Draft::Text(_));
        let partition = self.partition.unwrap_or_else(|| match key {
            Some(number) if !self.options.shape.ignores_keys() => {
                partition_of_key(&self::key(number), self.partitions.cast_signed())
            }
            _ if self.is_sticky => sticky(&self.topic, size, self.partitions.cast_signed()),
            _ => (turn % u64::from(self.partitions)) as i32,
        });
        env.charge_for(runtime::Work::Produce, 1, size);
        let id = recorder.intend(Send {
            id: 0,
            load: self.load,
            client: self.client,
            partition: TopicPartition::new(self.topic.clone(), partition),
            key,
            is_tombstone,
            intended_ns: intended.0,
            sent_ns: now.mono.0,
            done_ns: Time::NEVER.0,
            acks: self.acks,
            connection: None,
            size: u32::try_from(size).unwrap_or(u32::MAX),
            timestamp: self.stamper.certain(timestamp),
            outcome: SendOutcome::Unresolved,
        });
        self.stamper.note(id, timestamp);
        let (value, checksum) = draft.finish(id);
        if let Some(checksum) = checksum {
            recorder.has_checksum(id, checksum);
        }
        let mut record = ProducerRecord::new(self.topic.clone(), value).to(partition);
        record.timestamp = Some(timestamp);
        if let Some(number) = key {
            record = record.keyed(self::key(number));
        }
        if is_tombstone {
            record.headers = vec![RecordHeader { key: Bytes::from_static(b"id"), value: record.value.take() }];
        }
        if is_plain {
            record.value = record.value.map(|value| value.slice(ID..));
            if let Some(key) = &record.key
                && self.options.shape.omits_send_header
            {
                recorder.known_by_key(id, key.clone());
            } else {
                let value = Some(id.to_string().into());
                record.headers = vec![RecordHeader { key: Bytes::from_static(SEND_HEADER), value }];
            }
        }
        record.headers.extend(self.contents.headers(fields, &mut self.rng));
        if let Some(BadValue { flaw, .. }) = bad {
            record.headers.push(RecordHeader { key: Bytes::from_static(BadRecord::HEADER), value: Some(flaw.into()) });
        }
        (record, id)
    }
}

/// How the values of a load compress.
#[derive(Clone, Copy)]
pub(crate) struct Compression {
    random_share: f64,
    /// The size of a full batch without compression, divided by that with it.
    pub ratio: f64,
}

/// Compression is measured with so many batches of at most this size, whose timestamps begin here.
const SAMPLES: usize = 4;
const SAMPLE_MAX: usize = 256 << 10;
const SAMPLE_TIME: i64 = 1 << 40;

/// With `ids = "per-run"` a run takes one of so many ranges of so many ids. All fit into a signed number of 32 bits.
const ID_RANGES: u64 = 19_997;
const IDS_OF_A_RUN: u64 = 100_000;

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
