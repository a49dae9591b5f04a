//! The factors between a scaled-down simulation and the real cluster that it represents.

use std::collections::BTreeMap;

use history::counts::OUTAGE_NS;
use history::topics::name_of;
use protocol::run_time::nanos;
use scenario::{Reduction, Scenario};
use serde::{Deserialize, Serialize};
use wording::counted;

use crate::text::format::duration;

/// How many real records, bytes and brokers each simulated one represents. All factors are 1 without `[scale]`, and on
/// real brokers.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Scale {
    /// The largest factor of any topic.
    pub records: u64,
    pub bytes: u64,
    pub brokers: u64,
    /// The extra time that a batch may have needed only because scaling made it represent more bytes.
    #[serde(default)]
    pub(crate) transit_ns: u64,
    /// Empty unless the factors were chosen automatically.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) topics: BTreeMap<String, TopicScale>,
    /// The loads that were simulated with fewer clients, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) clients: BTreeMap<String, Ratio>,
    /// By topic: the size of its real values, and of the plain values that take as much space in the log.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) plain_values: BTreeMap<String, Ratio>,
}

/// The factors of one topic. `initial_records` is the record factor of its preloaded data (`initial_size`).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct TopicScale {
    pub records: u64,
    pub initial_records: u64,
    pub partitions: Ratio,
    pub value_size: Ratio,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Ratio {
    pub real: u32,
    pub simulated: u32,
}

impl Ratio {
    const fn of(reduction: Reduction) -> Self {
        Self { real: reduction.real, simulated: reduction.simulated }
    }

    pub fn factor(self) -> f64 {
        f64::from(self.real) / f64::from(self.simulated.max(1))
    }
}

impl Default for Scale {
    fn default() -> Self {
        Self {
            records: 1,
            bytes: 1,
            brokers: 1,
            transit_ns: 0,
            topics: BTreeMap::new(),
            clients: BTreeMap::new(),
            plain_values: BTreeMap::new(),
        }
    }
}

impl Scale {
    /// The scale of a simulated run of this scenario.
    pub fn of(scenario: &Scenario) -> Self {
        let factors = scenario.factors();
        let mut topics = BTreeMap::new();
        for (name, own) in factors.topics {
            let scale = TopicScale {
                records: own.records,
                initial_records: own.initial_records,
                partitions: Ratio::of(own.partitions),
                value_size: Ratio::of(own.value_size),
            };
            topics.insert(name, scale);
        }
        let clients = factors.clients.into_iter().map(|(load, clients)| (load, Ratio::of(clients))).collect();
        Self {
            records: factors.records,
            bytes: factors.bytes,
            brokers: factors.brokers,
            transit_ns: nanos(factors.transit),
            topics,
            clients,
            plain_values: factors.plain_values.into_iter().map(|(topic, sizes)| (topic, Ratio::of(sizes))).collect(),
        }
    }

    /// Real records per simulated record of a topic.
    pub fn records_of(&self, topic: &str) -> u64 {
        self.topics.get(name_of(topic)).map_or(self.records, |own| own.records)
    }

    /// Real partitions per simulated partition of a topic.
    pub fn partitions_of(&self, topic: &str) -> f64 {
        self.topics.get(name_of(topic)).map_or(1.0, |own| own.partitions.factor())
    }

    /// The shortest pause that counts as an outage. A shorter one may be just one large batch in transit.
    pub const fn outage_ns(&self) -> u64 {
        OUTAGE_NS.saturating_add(self.transit_ns)
    }

    /// Real clients per simulated client of a load.
    pub fn clients_of(&self, load: &str) -> f64 {
        self.clients.get(load).map_or(1.0, |clients| clients.factor())
    }

    /// Whether the run has every record and every broker.
    pub fn is_full(&self) -> bool {
        *self == Self::default()
    }

    /// Whether the run has fewer records, partitions or clients than its scenario file specifies.
    pub fn is_reduced(&self) -> bool {
        *self != Self { brokers: self.brokers, ..Self::default() }
    }

    /// Describes the scale for the conditions section of a report. `None` at full scale.
    pub fn sentence(&self) -> Option<String> {
        let mut parts = Vec::new();
        if self.is_reduced() {
            let bound = if self.topics.values().any(|topic| topic.records < self.records) { "up to " } else { "" };
            let mut text = format!("a simulated record stands for {bound}{}", counted(self.records, "record"));
            let partitions = self.topics.values().map(|topic| topic.partitions.factor()).fold(1.0, f64::max);
            let clients = self.clients.values().map(|clients| clients.factor()).fold(1.0, f64::max);
            for (noun, factor) in [("partition", partitions), ("client", clients)] {
                if factor > 1.0 {
                    text += &format!(", a {noun} for {}", (factor * 10.0).round() / 10.0);
                }
            }
            parts.push(text);
        }
        if self.transit_ns > OUTAGE_NS / 2 {
            parts.push(format!("without a new fault, a pause below {} is no outage", duration(self.outage_ns())));
        }
        if self.brokers > 1 {
            parts.push(format!("a simulated broker stands for {}", counted(self.brokers, "broker")));
        }
        if parts.is_empty() { None } else { Some(parts.join("; ")) }
    }
}
