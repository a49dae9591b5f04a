//! Samples the log size, the connections, the producer ids and the utilization of each broker, in the units of the real
//! cluster.
//!
//! Sampling only reads the world, so it does not change the trace. Indexes and the metadata log are left out of the
//! size, as in DescribeLogDirs.

use std::time::Duration;

use collections::SortedMap;
use load::start::READER;
use protocol::TopicPartition;
use protocol::run_time::Time;
use protocol::topics::METADATA_TOPIC;
use report::Scale;
use report::operations::{BrokerSample, BrokerUsage};
use runtime::Observation;
use scenario::{Index, Metric, Scenario};
use world::{HostId, World};

use crate::watch::utilization::UtilizationMeter;
use crate::watch::volumes::Volumes;

/// Samples are rarer in a cluster with many segments, so that they cost little beside the run.
const INTERVAL_PER_SEGMENT: Duration = Duration::from_micros(200);

/// What one byte and one producer id of a topic stand for on a real broker.
#[derive(Clone, Copy)]
struct Weights {
    bytes: f64,
    producer_ids: f64,
}

#[derive(Default)]
pub(crate) struct BrokerSampler {
    pub usage: BrokerUsage,
    pub volumes: Volumes,
    /// The host of each broker, and its machine.
    brokers: Vec<(String, String)>,
    meter: UtilizationMeter,
    scale: Scale,
    /// Empty at full size. Internal topics are never scaled.
    weights: SortedMap<String, Weights>,
    /// The number of producer ids in each open replica that has any.
    producers: SortedMap<HostId, SortedMap<TopicPartition, usize>>,
    next_at: Time,
}

impl BrokerSampler {
    pub fn new(scenario: &Scenario) -> Self {
        let mut sampler = Self { scale: Scale::of(scenario), ..Self::default() };
        if scenario.needs_cluster() {
            let machine_of = |host: &str| scenario.hardware.costs.machine_of(host).to_owned();
            sampler.brokers = scenario.cluster.broker_hosts().iter().map(|it| (it.clone(), machine_of(it))).collect();
        }
        let Self { scale, weights, usage, .. } = &mut sampler;
        if scale.is_full() {
            return sampler;
        }

        let index = Index::of(scenario);
        for topic in scenario.topics.iter().map(|topic| &topic.name.value) {
            let mut simulated = 0.0;
            let mut real = 0.0;
            for load in index.writers_of(topic) {
                simulated += f64::from(load.clients);
                real += f64::from(load.clients) * scale.clients_of(&load.name.value);
                usage.has_too_few_producers |= load.options.lifetime > 0 && scale.records_of(topic) > 1;
            }

            let clients = if simulated > 0.0 { real / simulated } else { 1.0 };
            let brokers = scale.brokers as f64;
            let producer_ids = clients * scale.partitions_of(topic) / brokers;
            weights.insert(topic.clone(), Weights { bytes: scale.bytes as f64 / brokers, producer_ids });
        }
        sampler
    }

    pub fn observe(&mut self, event: &world::Event) {
        let Some(host) = event.host else { return };
        match &event.what {
            Observation::LogOpened { partition, producers: Some(producers), .. } => {
                self.set_producers(host, partition, producers.len());
            }
            Observation::LogRemoved { partition } => self.set_producers(host, partition, 0),
            Observation::ProcessEnded { .. } => {
                self.producers.remove(&host);
            }
            _ => {}
        }
    }

    pub fn set_producers(&mut self, host: HostId, partition: &TopicPartition, count: usize) {
        let replicas = self.producers.entry(host).or_default();
        if count == 0 {
            replicas.remove(partition);
        } else {
            replicas.insert(partition.clone(), count);
        }
    }

    pub fn sample_if_due(&mut self, world: &World) {
        if world.now() >= self.next_at {
            self.sample(world);
        }
    }

    pub fn sample(&mut self, world: &World) {
        let now = world.now();
        if self.brokers.is_empty() || self.usage.at_ns.last() == Some(&now.0) {
            return;
        }

        let connections = self.count_connections(world);
        let utilization = self.meter.read(world);
        let mut segments: u32 = 0;
        let mut samples = Vec::new();
        let mut logs: SortedMap<String, u64> = SortedMap::new();
        for (broker, machine) in &self.brokers {
            let Some(host) = world.host(broker) else { continue };
            let mut bytes = 0.0;
            world.visit_files(host, ".log", &mut |path, size| {
                segments += 1;
                let Some(topic) = topic_of(path) else { return };
                bytes += size as f64 * self.weights_of(topic).bytes;
                match logs.get_mut(topic) {
                    Some(sum) => *sum += size,
                    None => _ = logs.insert(topic.to_owned(), size),
                }
            });

            let replicas = self.producers.get(&host).into_iter().flatten();
            let producer_ids = replicas.map(|(it, count)| *count as f64 * self.weights_of(&it.topic).producer_ids);
            let values = [
                (Metric::DiskUsage, bytes),
                (Metric::Connections, connections.get(&host).copied().unwrap_or(0.0)),
                (Metric::ProducerIds, producer_ids.sum()),
            ];
            let mut sample =
                BrokerSample::from_iter(values.map(|(metric, value): (Metric, f64)| (metric, value.round() as u64)));
            sample.extend(utilization.get(machine).into_iter().flatten());
            samples.push((broker.clone(), sample));
        }

        self.usage.add(now, samples);
        let counters = world.counters();
        self.volumes.samples.push((now.0, [counters.bytes_delivered, counters.bytes_written * self.scale.bytes]));
        self.volumes.logs = logs;
        self.next_at = now + BrokerUsage::interval(now).max(INTERVAL_PER_SEGMENT * segments);
    }

    /// By server. The clients that only check the run do not count.
    fn count_connections(&self, world: &World) -> SortedMap<HostId, f64> {
        let mut counts = SortedMap::new();
        for (client, server) in world.open_connections() {
            let name = world.name(client);
            *counts.entry(server).or_default() += match name.rsplit_once('-') {
                Some((load, _)) => self.scale.clients_of(load),
                None if *name == *READER => 0.0,
                None => self.scale.brokers as f64,
            };
        }
        counts
    }

    fn weights_of(&self, topic: &str) -> Weights {
        self.weights.get(topic).copied().unwrap_or(Weights { bytes: 1.0, producer_ids: 1.0 })
    }
}

/// The topic of a segment. `None` for the metadata log, and in a directory with a suffix such as `-delete`.
fn topic_of(path: &str) -> Option<&str> {
    let (topic, partition) = path.rsplit('/').nth(1)?.rsplit_once('-')?;
    (topic != METADATA_TOPIC && partition.parse::<u32>().is_ok()).then_some(topic)
}
