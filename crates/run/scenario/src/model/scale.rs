//! `[scale]`: how much smaller than its file a simulated run is.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The file has the rates, sizes and times of the real cluster. The default simulates all of them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Scale {
    /// `records`: how many real records one simulated record represents. It is 1 for `"auto"`.
    pub records: u64,
    /// `brokers`: how many real brokers one broker of the file represents.
    pub brokers: u64,
    pub choice: ScaleChoice,
    /// `budget`: the CPU time in ns that an automatically scaled timeline should take.
    pub budget: u64,
    /// Only in a full-size window: the size of the values of `initial_size`, if not that of the producers' values.
    pub initial_value_size: Option<u64>,
    /// By topic: the measured size of its records in the log, in millionths of their size in a large, plain batch.
    pub(crate) stored_ppm: BTreeMap<String, u64>,
    /// Only in a scenario that is scaled down already.
    pub(crate) applied: Option<Arc<Factors>>,
}

/// What a scenario says about `scale.records`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ScaleChoice {
    Unset,
    /// A number. With 1 the run is never reduced.
    Explicit,
    /// `"auto"`.
    Automatic,
}

impl Default for Scale {
    fn default() -> Self {
        Self {
            records: 1,
            brokers: 1,
            choice: ScaleChoice::Unset,
            budget: 20_000_000_000,
            initial_value_size: None,
            stored_ppm: BTreeMap::new(),
            applied: None,
        }
    }
}

impl Scale {
    /// The factors of a scenario that is scaled down already.
    pub fn applied(&self) -> Option<&Factors> {
        self.applied.as_deref()
    }

    /// The CPU time in ns that the full-size windows should take. It has a minimum, so that a coarser timeline does not
    /// make them less accurate. Repeating the windows that are not stable may take this time again.
    pub fn window_budget(&self) -> u64 {
        self.budget.max(Self::default().budget)
    }

    /// Whether the scenario asks for every record and every broker.
    pub const fn is_full(&self) -> bool {
        self.records == 1 && self.brokers == 1 && !self.is_automatic()
    }

    pub(crate) const fn is_automatic(&self) -> bool {
        matches!(self.choice, ScaleChoice::Automatic)
    }
}

/// What the records, bytes, brokers, partitions and clients of a simulated run represent.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Factors {
    /// The largest record factor of any topic.
    pub records: u64,
    /// The byte factor. All topics have the same, because they share disks and NICs.
    pub bytes: u64,
    pub brokers: u64,
    /// Empty unless the factors were chosen automatically.
    pub topics: BTreeMap<String, TopicFactors>,
    /// The loads that have fewer clients.
    pub clients: BTreeMap<String, Reduction>,
    /// By topic: the size of its real values, and of the plain values that take as much space in the log.
    pub plain_values: BTreeMap<String, Reduction>,
    /// The mean record factor of all simulated records.
    pub(crate) mean_records: u64,
    /// How many times as long the fetch of an idle consumer waits.
    pub idle: u32,
    /// The expected CPU time of the timeline. It is zero unless the factors were chosen automatically.
    pub cost: Duration,
    /// How long the largest batch may take to be replicated, only because it represents many real ones.
    pub transit: Duration,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TopicFactors {
    pub records: u64,
    /// The record factor of `initial_size`.
    pub initial_records: u64,
    pub partitions: Reduction,
    /// `None` if producers send each record when it is due.
    pub batching: Option<Batching>,
    /// The size of a typical value.
    pub value_size: Reduction,
}

/// A number in the file and in the simulation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Reduction {
    pub real: u32,
    pub simulated: u32,
}

impl Reduction {
    pub fn factor(self) -> f64 {
        f64::from(self.real) / f64::from(self.simulated)
    }
}

/// How often each load of a topic sends the records that have become due, as one batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Batching {
    /// The interval while nothing changes in the cluster.
    pub coarse: Duration,
    /// The interval after a fault, an election or a rebalance.
    pub fine: Duration,
    /// A batch is sent early when it has this many simulated records.
    pub max_records: u64,
    /// A producer needs room for this many batches, because each takes longer than a real one.
    pub(crate) in_flight: u64,
    /// The records in a full batch of a real producer.
    pub real_records: u64,
}

impl Batching {
    /// How long the fine interval applies after a fault. This covers a broker's session timeout.
    pub const AFTER_FAULT: Duration = Duration::from_secs(12);
    /// The same after an election, a rebalance or the end of a fault.
    pub const AFTER_CHANGE: Duration = Duration::from_secs(4);
}

impl Factors {
    /// The same factors for all topics.
    pub(crate) const fn uniform(records: u64, bytes: u64, brokers: u64) -> Self {
        let topics = BTreeMap::new();
        Self {
            records,
            bytes,
            brokers,
            topics,
            clients: BTreeMap::new(),
            plain_values: BTreeMap::new(),
            mean_records: records,
            idle: 1,
            cost: Duration::ZERO,
            transit: Duration::ZERO,
        }
    }

    /// Whether nothing is reduced.
    pub fn is_full(&self) -> bool {
        *self == Self::uniform(1, 1, 1)
    }

    /// Real records per simulated record of a topic.
    pub fn records_of(&self, topic: &str) -> u64 {
        self.topics.get(topic).map_or(self.records, |own| own.records)
    }

    /// Real partitions per simulated partition of a topic.
    pub fn partitions_of(&self, topic: &str) -> f64 {
        self.topics.get(topic).map_or(1.0, |own| own.partitions.factor())
    }

    /// Real clients per simulated client of a load.
    pub fn clients_of(&self, load: &str) -> f64 {
        self.clients.get(load).map_or(1.0, |clients| clients.factor())
    }

    pub fn batching_of(&self, topic: &str) -> Option<Batching> {
        self.topics.get(topic)?.batching
    }

    /// Like `idle`, for followers. Their wait can prolong an outage, so it grows less.
    pub(crate) fn follower_idle(&self) -> u32 {
        (self.idle / 3).max(1)
    }

    /// The smallest record factor. The lag that ends a phase is counted in this unit.
    pub fn lag_unit(&self) -> u64 {
        self.topics.values().map(|own| own.records).min().unwrap_or(self.records)
    }
}

/// The smallest values that a scaled timeline can tell from zero. Both are zero at full size.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Resolution {
    /// For lag and other record counts, in real records.
    pub records: u64,
    /// For outages, consumer stalls and catch-up times.
    pub time: Duration,
}
