//! What the real scenario asks of each topic and of the hardware. Times are in seconds.

use history::Seconds;
use world::{LinkProfile, Quantiles};

use super::sizes::{DEFAULT_VALUE, RECORD_HEADER};
use crate::derived::buffers::window_of_followers;
use crate::derived::hardware::{link, machine_of};
use crate::derived::index::Index;
use crate::derived::offered::{Course, Schedule};
use crate::fault::{Action, At, FaultLine};
use crate::model::handling::{OffsetReset, ThreadOrder};
use crate::model::scale::Factors;
use crate::model::{Keys, Load, Scenario, Topic, Work};
use crate::parse::property::is_throttled_rate;

pub(super) struct Demand<'a> {
    pub seconds: f64,
    /// In the order of the scenario.
    pub topics: Vec<TopicDemand<'a>>,
    /// The bytes that all producers write.
    pub bytes: f64,
    /// The same with the initial data.
    pub stored_bytes: f64,
    /// The bytes per second of the narrowest disk, NIC or connection of a broker.
    pub hardware_bandwidth: f64,
    /// The same with throttles and quotas.
    pub bandwidth: f64,
}

pub(super) struct TopicDemand<'a> {
    pub topic: &'a Topic,
    pub writers: Vec<&'a Load>,
    pub consumers: Vec<&'a Load>,
    pub records: f64,
    /// With record headers.
    pub bytes: f64,
    /// An estimate of the batches at full size.
    pub batches: f64,
    pub peak_rate: f64,
    /// The lowest rate at the start of a fault, or else the mean rate.
    pub fault_rate: f64,
    pub initial_bytes: f64,
}

impl<'a> Demand<'a> {
    pub fn of(scenario: &'a Scenario) -> Self {
        let index = Index::of(scenario);
        let schedule = Schedule::new(scenario, Course::Longest);
        let fault_times = Vec::from_iter(scenario.faults.iter().map(|fault| start_of(scenario, fault)));

        let mut topics = Vec::new();
        for topic in &scenario.topics {
            let name = &topic.name.value;
            let mut demand = TopicDemand {
                topic,
                writers: index.writers_of(name).to_vec(),
                consumers: index.consumers_of(name).to_vec(),
                records: 0.0,
                bytes: 0.0,
                batches: 0.0,
                peak_rate: 0.0,
                fault_rate: 0.0,
                initial_bytes: topic.initial_size as f64,
            };
            for load in index.writers_of(name) {
                demand.add_producer(scenario, load, &schedule, &fault_times);
            }
            topics.push(demand);
        }

        let brokers = scenario.scale.brokers as f64;
        let hardware_bandwidth = hardware_bandwidth(scenario) * brokers;
        Self {
            seconds: schedule.length().as_secs_f64().max(1e-3),
            bytes: topics.iter().map(|topic| topic.bytes).sum(),
            stored_bytes: topics.iter().map(|topic| topic.bytes + topic.initial_bytes).sum(),
            topics,
            hardware_bandwidth,
            bandwidth: hardware_bandwidth.min(lowest_throttle(scenario) as f64 * brokers).max(1.0),
        }
    }
}

impl TopicDemand<'_> {
    fn add_producer(&mut self, scenario: &Scenario, load: &Load, schedule: &Schedule<'_>, fault_times: &[u64]) {
        let Work::Produce(produce) = &load.work else { return };
        let shape = &load.options.shape;
        let of_bursts = shape.bursts.map_or(0.0, |(records, every)| records as f64 / Seconds(every).as_f64());
        let is_sticky = produce.keys == Keys::None && shape.is_sticky.unwrap_or(scenario.cluster.conduct().is_kafka());
        let open_batches = f64::from(load.clients) * if is_sticky { 1.0 } else { f64::from(self.topic.partitions) };
        let mean_size = shape.sizes.as_ref().map(mean);

        let mut records = 0.0;
        let mut peak_rate: f64 = 0.0;
        let mut fault_rate: Option<f64> = None;
        for period in schedule.periods(load, produce.pace) {
            let rate = period.records_per_s + of_bursts;
            let size = mean_size.unwrap_or(period.record_bytes) + RECORD_HEADER as f64;
            let lingering = rate / open_batches * Seconds(produce.linger).as_f64();
            let per_batch = (load.options.burst as f64 + lingering).min(produce.batch as f64 / size).max(1.0);
            records += rate * period.seconds;
            self.bytes += rate * period.seconds * size;
            self.batches += rate * period.seconds / per_batch;
            peak_rate = peak_rate.max(rate);

            let is_within = |at: &u64| *at >= period.from && Seconds(at - period.from).as_f64() < period.seconds;
            if rate > 0.0 && fault_times.iter().any(is_within) {
                fault_rate = Some(fault_rate.map_or(rate, |lowest| lowest.min(rate)));
            }
        }

        self.records += records;
        self.peak_rate += peak_rate;
        self.fault_rate += fault_rate.unwrap_or(records / schedule.length().as_secs_f64().max(1e-3));
    }

    pub fn name(&self) -> &str {
        &self.topic.name.value
    }

    /// The mean size of a record with its header.
    pub fn record_size(&self) -> f64 {
        if self.records > 0.0 { self.bytes / self.records } else { (DEFAULT_VALUE + RECORD_HEADER) as f64 }
    }

    /// Whether a consumer starts at the beginning of the log.
    pub fn is_read_from_start(&self) -> bool {
        self.consumers
            .iter()
            .any(|load| load.group().is_none() || load.options.shape.handling.reset != OffsetReset::Latest)
    }

    /// How many simulated members of the slowest group process records at a time, on average.
    pub fn busy_members(&self, factors: &Factors) -> f64 {
        let mut most: f64 = 0.0;
        for load in &self.consumers {
            let members = f64::from(load.clients.min(self.topic.partitions));
            most = most.max(members.min(self.peak_rate * processing_time(load)) / factors.clients_of(&load.name.value));
        }
        most
    }
}

/// The mean time for which a real record occupies a member, in the slowest step of `process`.
pub(super) fn processing_time(load: &Load) -> f64 {
    let handling = &load.options.shape.handling;
    let threads = handling.threads.filter(|threads| threads.order != ThreadOrder::Partition);
    let times = handling.time.iter().chain(handling.later_times.iter().map(|(_, time)| time));
    times.map(mean).fold(0.0, f64::max) / 1e9 / f64::from(threads.map_or(1, |threads| threads.count))
}

fn mean(distribution: &Quantiles) -> f64 {
    distribution.mean(100)
}

/// When a fault starts if no phase ends early, in ns.
pub(super) fn start_of(scenario: &Scenario, fault: &FaultLine) -> u64 {
    match &fault.at.value {
        At::Absolute(at) => *at,
        At::Phase(name, offset) => {
            let earlier = scenario.phases.iter().take_while(|phase| phase.name.value != *name);
            earlier.fold(*offset, |at, phase| at.saturating_add(phase.length))
        }
    }
}

fn hardware_bandwidth(scenario: &Scenario) -> f64 {
    // A leader sends each batch to its followers and to a consumer.
    let copies = scenario.topics.iter().map(|topic| u64::from(topic.replicas.value)).max().unwrap_or(1);
    let mut limits = Vec::new();
    for host in scenario.cluster.broker_hosts() {
        let machine = machine_of(scenario, &host);
        limits.extend(machine.card.map(|card| card / copies));
        limits.extend(machine.drive.map(|drive| drive.write_bytes_per_second));
    }

    let link = link(&scenario.hardware.link, LinkProfile::default());
    let between_racks = &scenario.hardware.costs.between_racks.all;
    limits.extend(link.bytes_per_second);
    limits.extend(between_racks.mbit_s.map(|mbit_s| mbit_s * 125_000));
    let latency = between_racks.latency.map_or(link.latency.as_secs_f64(), |nanos| Seconds(nanos).as_f64());
    limits.extend(window_of_followers(scenario).map(|window| (window as f64 / (2.0 * latency)) as u64));
    limits.into_iter().min().unwrap_or(u64::MAX) as f64
}

/// The lowest replication throttle or client quota, in bytes per second.
fn lowest_throttle(scenario: &Scenario) -> u64 {
    let mut limits = Vec::new();
    let mut configs = Vec::from_iter(scenario.cluster.host_config.values().chain([&scenario.cluster.config]));
    for fault in &scenario.faults {
        match &fault.action {
            Action::BrokerConfig(change) => configs.push(&change.config),
            Action::Reassignment(reassignment) => limits.extend(reassignment.throttle),
            _ => {}
        }
    }
    for (name, value) in configs.into_iter().flatten() {
        if name == config::Config::THROTTLED_RATE || is_throttled_rate(name) {
            limits.extend(value.trim().parse::<u64>().ok());
        }
    }

    for (_, quotas) in scenario.security.iter().flat_map(|security| &security.quotas) {
        let byte_rates = quotas.iter().filter(|(kind, _)| kind.is_byte_rate());
        limits.extend(byte_rates.map(|(_, thousandths)| thousandths / 1_000));
    }
    limits.into_iter().min().unwrap_or(u64::MAX)
}
