//! The sizes of real and simulated records.

use crate::derived::effective::Effective;
use crate::model::scale::Factors;
use crate::model::{Load, Scenario, Topic};

/// The bytes that typically surround a value in a batch.
pub(super) const RECORD_HEADER: u64 = 9;
pub(super) const BATCH_HEADER: u64 = 61;
/// No workload writes a smaller value.
pub(super) const MIN_VALUE: u64 = 16;
/// The value size in a topic without a producer.
pub(super) const DEFAULT_VALUE: u64 = 1 << 10;
/// The size of initial records that no consumer reads, in simulated bytes.
pub(super) const UNREAD_RECORD: u64 = 8 << 10;
/// No record and no batch grows beyond this size.
const MAX_BATCH: u64 = 512 << 10;

/// The nearest whole number, but only 0 becomes 0.
pub(super) fn divided(value: u64, by: u64) -> u64 {
    if value == 0 { 0 } else { (value.saturating_add(by / 2) / by).max(1) }
}

/// Like [`divided`], for a factor that need not be whole.
pub(super) fn shrunk(value: u64, by: f64) -> u64 {
    if value == 0 { 0 } else { ((value as f64 / by).round() as u64).max(1) }
}

/// The simulated value that takes the space of `records` real ones in a log, with their headers.
pub(super) fn value_size(real: u64, records: u64, bytes: u64) -> u64 {
    divided((real + RECORD_HEADER).saturating_mul(records), bytes).saturating_sub(RECORD_HEADER).max(MIN_VALUE)
}

/// The simulated size of a value of this topic.
pub(super) fn grown(factors: &Factors, topic: &str, real: u64) -> u64 {
    match factors.topics.get(topic) {
        Some(own) => value_size(real, own.records, factors.bytes),
        None => divided(real * factors.records, factors.bytes),
    }
}

/// The byte factor for the buffers and the retention of a topic. It is below the common factor if the topic's values
/// cannot become small enough.
pub(super) fn byte_factor_of(factors: &Factors, topic: &str) -> f64 {
    match factors.topics.get(topic) {
        Some(own) if u64::from(own.value_size.simulated) == MIN_VALUE => {
            let real = (u64::from(own.value_size.real) + RECORD_HEADER) * own.records;
            real as f64 / (MIN_VALUE + RECORD_HEADER) as f64
        }
        _ => factors.bytes as f64,
    }
}

/// The size to which the records and batches of a topic may grow.
pub(super) fn batch_limit(effective: &Effective<'_>, topic: &Topic, writers: &[&Load]) -> u64 {
    let of_producers = writers.iter().filter_map(|load| load.options.shape.number("max.request.size"));
    let limit = effective.limits(topic, "max.message.bytes").chain(of_producers).min().unwrap_or(u64::MAX);
    MAX_BATCH.min(limit / 2).max(1)
}

/// 0 for a load that does not produce.
pub(super) fn largest_record(load: &Load) -> u64 {
    let of_distribution = load.options.shape.sizes.as_ref().map_or(0, |sizes| sizes.at(1_000_000));
    of_distribution.max(load.largest_fixed_record())
}

/// The value size of a topic's initial records, in the scenario that a world runs.
pub(super) fn initial_value_size(scenario: &Scenario, topic: &str) -> u64 {
    if let Some(size) = scenario.scale.initial_value_size {
        return size;
    }

    let factors = scenario.scale.applied();
    if let Some(factors) = factors
        && let Some(own) = factors.topics.get(topic)
    {
        return value_size(own.value_size.real.into(), own.initial_records, factors.bytes);
    }
    match scenario.loads.iter().filter(|load| load.writes_to(topic)).find_map(Load::pace) {
        Some(pace) => pace.record,
        None => factors.map_or(DEFAULT_VALUE, |factors| grown(factors, topic, DEFAULT_VALUE)),
    }
}
