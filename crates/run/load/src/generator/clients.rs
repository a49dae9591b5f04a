//! Makes the clients of a generator from the loads of a scenario.

use std::sync::{Arc, Mutex};

use bytes::Bytes;
use client::{Acks, ClassicAssignor, ClientConfig, partition_of_key};
use collections::SortedMap;
use history::ClientId;
use history::counts::{Counts, LoadCounts, ReaderCounts};
use history_checks::runs::Writer;
use protocol::TopicPartition;
use protocol::batch::Codec;
use runtime::{Env, inbox};
use scenario::{Arrivals, Keys, Load, Phase, Produce, RateSource, RateStep, Scenario, Values, Work, setup};

use super::pacing::{Pacing, Rules};
use super::reader::ConsumerTask;
use super::shared::{Shared, Source};
use super::stream::{Rate, Stream};
use super::tally::Tally;
use super::values::{ALL_RANDOM, Pool, size_of};
use super::writer::{Handle, ProducerTask};
use crate::config::{config_of_client, limits_of};
use crate::curve::Curve;
use crate::member::{classic_assignor, in_group};
use crate::records::key;
use crate::start::Loads;

/// A load has at most so many different keys.
const KEYS_MAX: u64 = 100_000;

/// The producers of a closed loop keep their buffers full. Together these have at most so many bytes.
const CLOSED_BUFFERS_MAX: usize = 1 << 30;

/// What the random share of values depends on.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Compressed {
    ratio_hundredths: u64,
    codec: Codec,
    size: usize,
    batch: usize,
}

struct Maker<'a> {
    loads: Loads<'a>,
    partitions: Vec<TopicPartition>,
    pool: Pool,
    /// To find one takes long, and the clock of the phases runs already.
    random_shares: SortedMap<Compressed, u64>,
    counts: Counts,
    sources: Vec<Source>,
    writers: Vec<Writer>,
    producers: Vec<ProducerTask>,
    consumers: Vec<ConsumerTask>,
}

/// The clients of a generator, and what they share.
pub(super) struct Clients {
    pub shared: Shared,
    pub producers: Vec<ProducerTask>,
    pub consumers: Vec<ConsumerTask>,
}

pub(super) fn make(env: &Env, loads: Loads<'_>) -> Clients {
    let setup = setup::setup(loads.scenario);
    let mut maker = Maker {
        loads,
        partitions: setup.partitions().collect(),
        pool: Pool::new(loads.scenario.loads.iter().map(largest_value).max().unwrap_or(0)),
        random_shares: SortedMap::new(),
        counts: Counts::default(),
        sources: Vec::new(),
        writers: Vec::new(),
        producers: Vec::new(),
        consumers: Vec::new(),
    };
    for (load, index) in loads.scenario.loads.iter().zip(0..) {
        match &load.work {
            Work::Produce(produce) => maker.add_producers(index, load, produce),
            Work::Consume { topic, .. } => maker.add_consumers(index, load, &topic.value),
            Work::Echo { .. } | Work::Fuzzer { .. } => {}
        }
    }
    let Maker { partitions, pool, mut counts, sources, writers, producers, consumers, .. } = maker;
    counts.origin_ns = loads.origin;
    let mut tally = Tally::new(counts, partitions);
    tally.seen.writers = writers;
    for log in &mut tally.seen.logs {
        log.retention = setup.kept.get(log.partition.topic.as_str()).copied().unwrap_or_default();
    }
    let env = env.clone();
    let recorder = loads.recorder.clone();
    let shared = Shared { env, origin: loads.origin, recorder, pool, sources, tally: Mutex::new(tally) };
    Clients { shared, producers, consumers }
}

fn largest_value(load: &Load) -> usize {
    let Work::Produce(produce) = &load.work else { return 0 };
    let steps = if let RateSource::Steps(steps) = &load.options.shape.rate { &steps[..] } else { &[] };
    size_of(steps.iter().filter_map(|step| step.record).fold(produce.pace.record, u64::max))
}

/// The most bytes that a producer of a load may hold, whatever its `buffer.memory` is.
fn most_buffered(scenario: &Scenario, load: &Load) -> usize {
    let follows_phases = |load: &Load| load.options.shape.rate == RateSource::Phases;
    let is_closed = |phase: &Phase| scenario.is_closed_loop(&phase.name.value);
    if !follows_phases(load) || !scenario.phases.iter().any(is_closed) {
        return usize::MAX;
    }
    let producers: usize = scenario.loads.iter().filter(|it| follows_phases(it)).map(|it| it.clients as usize).sum();
    CLOSED_BUFFERS_MAX / producers
}

/// The keys of a load by their partition; nothing if it has none. With `ignores_keys`, they are dealt out evenly.
fn keys_by_partition(keys: Keys, partitions: usize, ignores_keys: bool) -> Vec<Vec<Bytes>> {
    let count = match keys {
        Keys::None => return Vec::new(),
        Keys::Seq => KEYS_MAX,
        Keys::Uniform(count) => count.min(KEYS_MAX),
    };
    let mut lists = vec![Vec::new(); partitions];
    if ignores_keys {
        for number in 0..count.next_multiple_of(partitions as u64) {
            lists[number as usize % partitions].push(key(number % count));
        }
        return lists;
    }

    for key in (0..count).map(key) {
        lists[partition_of_key(&key, partitions as i32) as usize].push(key);
    }
    lists
}

impl Maker<'_> {
    fn config(&self, load: &Load, client: u32) -> ClientConfig {
        config_of_client(self.loads.scenario, load, client, self.loads.bootstrap)
    }

    fn logs_of(&self, topic: &str) -> Vec<usize> {
        (0..self.partitions.len()).filter(|log| self.partitions[*log].topic == topic).collect()
    }

    /// The random share of a load's values, and the bytes of a full batch before compression. As with Java's producer,
    /// `batch.size` limits the compressed size, with a margin of 5 %.
    fn compression(&mut self, load: &Load, size: usize, config: &ClientConfig) -> (u64, usize) {
        let batch = config.batch_size.min(config.max_request_size);
        let Values::Compressible(hundredths) = load.options.shape.content else { return (ALL_RANDOM, batch) };
        let ratio = hundredths as f64 / 100.0;
        let plain = ((batch as f64 * ratio / 1.05) as usize).clamp(batch, config.max_request_size);
        let (codec, batch) = match config.compression {
            // The topic may still compress what its producers do not.
            Codec::None => (Codec::Zstd, batch),
            codec => (codec, plain),
        };
        let known = self.random_shares.entry(Compressed { ratio_hundredths: hundredths, codec, size, batch });
        (*known.or_insert_with(|| self.pool.share_for(ratio, codec, size, batch)), batch)
    }

    fn add_producers(&mut self, index: u16, load: &Load, produce: &Produce) {
        let Loads { scenario, origin, .. } = self.loads;
        let shape = &load.options.shape;
        let mut logs = self.logs_of(&produce.topic.value);
        logs.truncate(if load.options.partitions == 0 { usize::MAX } else { load.options.partitions as usize });
        let keys = Arc::new(keys_by_partition(produce.keys, logs.len(), shape.ignores_keys()));
        let is_like_java = scenario.cluster.conduct().is_kafka();
        let shares: Vec<f64> = match keys.iter().map(Vec::len).sum::<usize>() {
            all if (all == 0 || shape.ignores_keys()) && shape.is_sticky.unwrap_or(is_like_java) => vec![1.0],
            0 => vec![1.0 / logs.len() as f64; logs.len()],
            all => keys.iter().map(|keys| keys.len() as f64 / all as f64).collect(),
        };
        let curve = match &shape.rate {
            RateSource::Phases => self.loads.of_phases.clone(),
            RateSource::Steps(steps) => Curve::of(origin, steps),
            RateSource::Fixed => Curve::of(origin, &[RateStep { rate: produce.pace.rate, ..RateStep::default() }]),
        };
        let first = self.config(load, 0);
        let (random_share, batch) = self.compression(load, size_of(produce.pace.record), &first);
        let most_buffered = most_buffered(scenario, load);
        let rules = Rules {
            linger: first.linger.as_nanos() as u64,
            timeout: first.delivery_timeout.as_nanos() as u64,
            batch: batch.min(most_buffered),
            buffer: first.buffer_memory.min(most_buffered).max(1),
            in_flight: first.max_in_flight_requests_per_connection,
            switches_with_each_batch: shape.switches_with_each_batch,
            key: keys.iter().flatten().map(Bytes::len).max().unwrap_or(0),
        };
        let clients = f64::from(load.clients);
        for client in 0..load.clients {
            let config = self.config(load, client);
            let mut rng = (self.loads.stream)(&format!("load/{}/{client}/arrivals", load.name.value));
            let streams = shares.iter().enumerate().map(|(stream, share)| {
                // Clients begin at different partitions, and take turns.
                let turn = ((stream + client as usize) % shares.len()) as f64 + (f64::from(client) + 0.5) / clients;
                let random = (produce.pace.arrivals == Arrivals::Poisson).then_some(&mut rng);
                Stream::new(share / clients, turn / shares.len() as f64, random)
            });
            let streams = streams.collect();
            let rate = Rate { curve: curve.clone(), origin, record: produce.pace.record, pauses: Vec::new() };
            let pacing = Pacing::new(rules, rate, self.writers.len() as u32, logs.len(), streams, rng);
            if client == 0 {
                self.sources.push(Source { first_writer: self.writers.len() as u32, random_share });
            }
            self.writers.extend(logs.iter().map(|log| writer(&config, *log)));
            let (wake, woken) = inbox(usize::MAX);
            let follows_phases = shape.rate == RateSource::Phases;
            self.producers.push(ProducerTask {
                handle: Handle {
                    load: (index, self.counts.loads.len()),
                    follows_phases,
                    pacing: Arc::new(Mutex::new(pacing)),
                    wake,
                },
                woken,
                topic: produce.topic.value.as_str().into(),
                rules,
                keys: keys.clone(),
                config,
                limits: limits_of(scenario, shape),
                is_like_java,
                version: shape.api_version,
            });
        }
        let counts =
            LoadCounts { name: load.name.value.clone(), topic: produce.topic.value.clone(), ..LoadCounts::default() };
        self.counts.loads.push(counts);
    }

    fn add_consumers(&mut self, index: u16, load: &Load, topic: &str) {
        let shape = &load.options.shape;
        let name = load.group().map_or(&load.name.value, |group| &group.name);
        let readers = &mut self.counts.readers;
        let reader = readers.iter().position(|it| it.name == *name && it.topic == topic).unwrap_or_else(|| {
            let counts = ReaderCounts {
                name: name.clone(),
                topic: topic.to_owned(),
                is_group: load.group().is_some(),
                ..ReaderCounts::default()
            };
            readers.push(counts);
            readers.len() - 1
        });
        for client in 0..load.clients {
            let mut config = self.config(load, client);
            let mut logs: SortedMap<_, _> =
                self.logs_of(topic).into_iter().map(|log| (self.partitions[log].clone(), log)).collect();
            match load.group() {
                Some(group) => config = in_group(config, group),
                None => logs.retain(|partition, _| partition.partition as u32 % load.clients == client),
            }
            self.consumers.push(ConsumerTask {
                id: ClientId::new(index, client as u16),
                reader,
                topic: topic.into(),
                logs,
                config,
                is_like_java: shape.has_fetch_session.unwrap_or(self.loads.scenario.cluster.conduct().is_kafka()),
                version: shape.api_version,
                assignor: load.group().map_or(ClassicAssignor::Range, classic_assignor),
                handling: shape.handling.clone(),
                readings: SortedMap::new(),
            });
        }
    }
}

fn writer(config: &ClientConfig, log: usize) -> Writer {
    Writer {
        name: config.client_id.to_string(),
        log,
        is_durable: config.acks == Acks::All,
        is_idempotent: config.is_idempotent(),
        is_one_by_one: config.max_in_flight_requests_per_connection == 1,
        ..Writer::default()
    }
}
