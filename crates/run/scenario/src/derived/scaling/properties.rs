//! The scaling rule of each broker and topic property that counts bytes or records.
//!
//! A test fails if a property with such a name has no rule here.

use std::collections::BTreeMap;

use probe::Scale;

use super::resolution::throttle_burst;
use super::sizes::{BATCH_HEADER, RECORD_HEADER, byte_factor_of, largest_record, shrunk};
use crate::derived::effective::Effective;
use crate::derived::index::Index;
use crate::derived::node;
use crate::fault::{Action, TopicAction, TopicOrder};
use crate::model::scale::Factors;
use crate::model::{Load, Scenario, Work};
use crate::parse::property::{OF_SOCKETS, SMALL_SEGMENTS, is_throttled_rate};

type Properties = BTreeMap<String, String>;

/// Kafka's lowest `segment.bytes`.
const MIN_SEGMENT: u64 = 1 << 20;
/// Smaller segments would cost more than their records.
const MIN_SMALL_SEGMENT: u64 = 32 << 10;
/// Internal topics are not scaled, and must still make progress.
const MIN_FETCH: u64 = 2 << 10;

const PRODUCER_HISTORY: &str = Scale::ProducerHistoryBytes.property();

/// The properties whose defaults must shrink too. The other defaults are unlimited or 1.
const SCALED_DEFAULTS: [&str; 5] = [
    "wavetank.log.scrub.bytes.per.second",
    "replica.fetch.max.bytes",
    "replica.fetch.response.max.bytes",
    "fetch.max.bytes",
    "wavetank.log.tail.bytes",
];

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Rule {
    PartitionBytes,
    PartitionRecords,
    /// Bytes, or bytes per second.
    BrokerBytes,
    /// Bytes of one partition in a fetch or a cache.
    PartitionBuffer,
    /// Bytes of a whole fetch response.
    Response,
    Segment,
    Unchanged,
}

pub(super) fn rule_of(name: &str) -> Option<Rule> {
    Some(match name {
        "retention.bytes" | "log.retention.bytes" => Rule::PartitionBytes,
        "flush.messages" | "log.flush.interval.messages" => Rule::PartitionRecords,
        "segment.bytes" | "log.segment.bytes" | SMALL_SEGMENTS => Rule::Segment,
        "replica.fetch.max.bytes" | "wavetank.log.tail.bytes" | PRODUCER_HISTORY => Rule::PartitionBuffer,
        "replica.fetch.response.max.bytes" | "fetch.max.bytes" => Rule::Response,
        "replica.fetch.min.bytes"
        | "log.cleaner.io.max.bytes.per.second"
        | "wavetank.log.scrub.bytes.per.second"
        | "wavetank.disk.reserve.bytes" => Rule::BrokerBytes,
        _ if name == config::Config::THROTTLED_RATE || is_throttled_rate(name) => Rule::BrokerBytes,

        // The network keeps its real sizes.
        _ if OF_SOCKETS.contains(&name) => Rule::Unchanged,
        // The factors are chosen so that each batch stays within these limits.
        "max.message.bytes" | "message.max.bytes" | "socket.request.max.bytes" => Rule::Unchanged,
        // Indexes follow the simulated batches.
        "index.interval.bytes" | "log.index.interval.bytes" | "segment.index.bytes" | "log.index.size.max.bytes" => {
            Rule::Unchanged
        }
        // Working memory must also hold the requests and records that are not scaled.
        "queued.max.request.bytes"
        | "wavetank.queued.max.response.bytes"
        | "wavetank.log.tail.total.bytes"
        | "wavetank.world.piece.bytes"
        | "log.cleaner.dedupe.buffer.size"
        | "log.cleaner.io.buffer.size" => Rule::Unchanged,
        // Metadata and internal topics are not scaled.
        "controller.quorum.fetch.max.bytes"
        | "controller.quorum.fetch.snapshot.max.bytes"
        | "metadata.log.segment.bytes"
        | "metadata.log.max.record.bytes.between.snapshots"
        | "metadata.max.retention.bytes"
        | "offset.metadata.max.bytes"
        | "offsets.load.buffer.size"
        | "offsets.topic.segment.bytes"
        | "transaction.state.log.segment.bytes"
        | "share.coordinator.state.topic.segment.bytes" => Rule::Unchanged,
        _ => return None,
    })
}

/// The factors for the properties of one topic, or of a node.
#[derive(Clone, Copy)]
struct PropertyScaling {
    records: f64,
    bytes: f64,
    partitions: f64,
    brokers: f64,
    min_segment: u64,
    min_fetch: u64,
}

impl PropertyScaling {
    /// A value that means "no limit" stays.
    fn apply(self, config: &mut Properties) {
        for (name, value) in config {
            let (Some(rule), Ok(real)) = (rule_of(name), value.trim().parse::<f64>()) else { continue };
            if !(1.0..i64::MAX as f64).contains(&real) {
                continue;
            }

            let real = real as u64;
            let per_partition = shrunk(real, self.bytes / self.partitions);
            let per_broker = shrunk(real, self.bytes / self.brokers);
            let at_least = |small: u64, least: u64| small.max(least).min(i32::MAX as u64);
            let small = match rule {
                Rule::PartitionBytes => per_partition,
                Rule::PartitionRecords => shrunk(real, self.records / self.partitions),
                Rule::BrokerBytes => per_broker,
                Rule::PartitionBuffer => at_least(per_partition, self.min_fetch),
                Rule::Response => at_least(per_broker, 2 * self.min_fetch),
                Rule::Segment if name == SMALL_SEGMENTS => at_least(per_partition, self.min_segment),
                Rule::Segment => at_least(per_partition, MIN_SEGMENT.min(real)),
                Rule::Unchanged => continue,
            };
            *value = small.to_string();
        }
    }
}

/// The loads of `small` must be scaled already.
pub(super) fn scale(real: &Scenario, factors: &Factors, small: &mut Scenario) {
    let of_nodes = PropertyScaling {
        records: factors.mean_records as f64,
        bytes: factors.bytes as f64,
        partitions: 1.0,
        brokers: factors.brokers as f64,
        min_segment: MIN_SMALL_SEGMENT,
        min_fetch: small
            .loads
            .iter()
            .map(|it| largest_record(it) + RECORD_HEADER + BATCH_HEADER)
            .fold(MIN_FETCH, u64::max),
    };
    let of_topics = scale_topics(real, factors, of_nodes, small);

    for name in SCALED_DEFAULTS {
        let default = node::number(&Properties::new(), name);
        small.cluster.config.entry(name.to_owned()).or_insert_with(|| default.to_string());
    }
    let history_bytes = Scale::ALL[Scale::ProducerHistoryBytes as usize].range.end();
    small.cluster.config.entry(PRODUCER_HISTORY.to_owned()).or_insert_with(|| history_bytes.to_string());
    for config in small.cluster.host_config.values_mut().chain([&mut small.cluster.config]) {
        of_nodes.apply(config);
    }

    for fault in &mut small.faults {
        match &mut fault.action {
            Action::BrokerConfig(change) => of_nodes.apply(&mut change.config),
            Action::Topic(TopicAction { topic, order: TopicOrder::AlterConfig(config) }) => {
                if let Some(bytes) = config.get("segment.bytes").cloned() {
                    config.entry(SMALL_SEGMENTS.to_owned()).or_insert(bytes);
                }
                of_topics.get(&topic.value).unwrap_or(&of_nodes).apply(config);
            }
            _ => {}
        }
    }

    widen_throttle_window(real, factors, &mut small.cluster.config);
    if !factors.topics.is_empty() {
        reduce_idle_requests(real, factors, &mut small.cluster.config);
    }
}

fn scale_topics(
    real: &Scenario,
    factors: &Factors,
    of_nodes: PropertyScaling,
    small: &mut Scenario,
) -> BTreeMap<String, PropertyScaling> {
    let index = Index::of(small);
    let mut scalings = BTreeMap::new();
    for name in real.topics.iter().map(|topic| &topic.name.value) {
        let scaling = PropertyScaling {
            records: factors.records_of(name) as f64,
            bytes: byte_factor_of(factors, name),
            partitions: factors.partitions_of(name),
            min_segment: index.writers_of(name).iter().map(|it| min_segment(it)).fold(MIN_SMALL_SEGMENT, u64::max),
            ..of_nodes
        };
        scalings.insert(name.clone(), scaling);
    }

    // A topic with factors of its own cannot inherit the brokers' scaled values. Values that vary stay inherited.
    let effective = Effective::of(real);
    for (key, own_key) in [
        ("segment.bytes", SMALL_SEGMENTS),
        ("retention.bytes", "retention.bytes"),
        ("flush.messages", "flush.messages"),
    ] {
        let inherited = effective.inherited(key);
        let constant = if inherited.len() == 1 { inherited.iter().next() } else { None };
        for topic in &mut small.topics {
            let is_limit = |value: &&String| value.parse::<i64>().is_ok_and(|limit| (0..i64::MAX).contains(&limit));
            if let Some(value) = topic.config.get(key).or(constant).filter(is_limit).cloned() {
                topic.config.entry(own_key.to_owned()).or_insert(value);
            }
        }
    }
    for topic in &mut small.topics {
        scalings[&topic.name.value].apply(&mut topic.config);
    }
    scalings
}

/// A log refuses a batch that is larger than a segment.
fn min_segment(writer: &Load) -> u64 {
    match &writer.work {
        Work::Produce(produce) => 2 * produce.batch.max(largest_record(writer)),
        _ => MIN_SEGMENT,
    }
}

/// A throttle forgets the bytes that leave its window, so the window must outlast the waits for a few large batches.
fn widen_throttle_window(real: &Scenario, factors: &Factors, config: &mut Properties) {
    const SAMPLES: &str = "replication.quota.window.num";
    const DEFAULT_SAMPLES: i64 = 11;
    const BURSTS: f64 = 4.0;

    // A sample lasts at least a second.
    let needed = (BURSTS * throttle_burst(real, factors)).ceil() as i64;
    if needed > DEFAULT_SAMPLES && node::numbers(real, SAMPLES).all(|samples| samples < needed) {
        config.insert(SAMPLES.to_owned(), needed.to_string());
    }
}

/// Lets an idle controller write fewer no-op records, and idle followers wait longer for data.
fn reduce_idle_requests(real: &Scenario, factors: &Factors, config: &mut Properties) {
    const NO_OP_INTERVAL: &str = "metadata.max.idle.interval.ms";
    const FETCH_WAIT: &str = "replica.fetch.wait.max.ms";
    let least = |name| node::numbers(real, name).min().unwrap_or(0);

    config.entry(NO_OP_INTERVAL.to_owned()).or_insert_with(|| (20 * least(NO_OP_INTERVAL)).to_string());
    if node::numbers(real, "replica.fetch.min.bytes").all(|bytes| bytes <= 1) {
        let timeout = least("replica.lag.time.max.ms").min(least("replica.socket.timeout.ms"));
        let wait = (least(FETCH_WAIT) * i64::from(factors.follower_idle())).min(timeout / 10).max(least(FETCH_WAIT));
        config.entry(FETCH_WAIT.to_owned()).or_insert_with(|| wait.to_string());
    }
}
