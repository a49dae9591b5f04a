//! Resolves the configuration of a node and of its logs, with Kafka's order of precedence and Kafka's defaults.

use std::collections::BTreeMap;
use std::time::Duration;

use history::Retention;
use protocol::NodeId;

use crate::model::metadata::{Configs, Metadata};

/// Longer durations are clamped to this one, which never ends in a run, so that sums do not overflow.
const LONGEST_MS: i64 = 365 * 24 * 3_600_000;

/// A higher retention limit counts as none: no log reaches it, and a history file cannot store much larger numbers.
const HIGHEST_LIMIT: u64 = 1 << 53;

const WEEK_MS: i64 = 7 * 24 * 3_600_000;

/// The properties that apply if `log.retention.ms` is not set, each with its unit in ms.
const RETENTION_UNITS: &[(&str, i64)] = &[("log.retention.minutes", 60_000), ("log.retention.hours", 3_600_000)];

pub fn millis(ms: i64) -> Duration {
    Duration::from_millis(ms.clamp(0, LONGEST_MS).unsigned_abs())
}

/// Looks up a property in the topic's configuration, the dynamic broker configurations, and the node's file, in this
/// order.
#[derive(Clone, Copy)]
pub struct Settings<'a> {
    metadata: &'a Metadata,
    topic: Option<&'a Configs>,
    /// The dynamic configuration of this broker, and the default for all brokers.
    brokers: [Option<&'a Configs>; 2],
    file: &'a BTreeMap<String, String>,
}

impl<'a> Settings<'a> {
    pub fn new(metadata: &'a Metadata, node: NodeId, file: &'a BTreeMap<String, String>) -> Self {
        let brokers = [metadata.broker_configs.get(node.0.to_string().as_str()), metadata.broker_configs.get("")];
        Self { metadata, topic: None, brokers, file }
    }

    pub(crate) fn for_topic(self, name: &str) -> Self {
        Self { topic: self.metadata.topic_configs.get(name), ..self }
    }

    /// The offset of the last metadata record that may have changed one of these settings.
    pub fn changed_offset(&self) -> i64 {
        self.brokers.iter().chain([&self.topic]).flatten().map(|configs| configs.changed_offset).max().unwrap_or(0)
    }

    /// The value of a broker property.
    pub fn text(&self, name: &str) -> Option<&'a str> {
        let dynamic = self.brokers.iter().flatten().find_map(|configs| configs.values.get(name));
        dynamic.map(|value| &**value).or_else(|| self.file.get(name).map(String::as_str)).map(str::trim)
    }

    /// The value of the topic property `key`, or else of the broker property `name` that is its default.
    pub(crate) fn topic_text(&self, key: &str, name: &str) -> Option<&'a str> {
        let own = self.topic.and_then(|configs| configs.values.get(key));
        own.map(|value| value.trim()).or_else(|| self.text(name))
    }

    pub fn number(&self, name: &str, default: i64) -> i64 {
        self.text(name).and_then(|text| text.parse().ok()).unwrap_or(default)
    }

    pub fn duration(&self, name: &str, default_ms: i64) -> Duration {
        millis(self.number(name, default_ms))
    }

    /// The period of a recurring task. A negative value disables the task, and gives a period that never ends.
    pub fn period(&self, name: &str, default_ms: i64) -> Duration {
        let ms = self.number(name, default_ms);
        millis(if ms < 0 { LONGEST_MS } else { ms })
    }

    pub fn is_enabled(&self, name: &str, default: bool) -> bool {
        self.text(name).map_or(default, |text| text.eq_ignore_ascii_case("true"))
    }

    /// The numeric value of the topic property `key`, or else of the broker property `name`, or else `default`.
    pub(crate) fn topic_number(&self, key: &str, name: &str, default: i64) -> i64 {
        self.topic_text(key, name).and_then(|text| text.parse().ok()).unwrap_or(default)
    }

    /// The longest delay before a deleted segment's files are removed. All earlier values count, because a deletion
    /// keeps the delay with which it began.
    pub fn delete_delay(&self) -> Duration {
        const NAME: &str = "log.segment.delete.delay.ms";
        let of_file = self.file.get(NAME).and_then(|text| text.trim().parse().ok()).unwrap_or(60_000);
        let of_topic = self.topic.and_then(|configs| configs.largest.get("file.delete.delay.ms"));
        let of_brokers = self.brokers.iter().flatten().filter_map(|configs| configs.largest.get(NAME));
        millis(of_brokers.chain(of_topic).fold(of_file, |longest, ms| longest.max(*ms)))
    }

    /// The lowest retention limits that the topic has had so far. Earlier values count, because a node may not have
    /// applied the last change.
    pub(crate) fn lowest_retention(&self) -> Retention {
        let lowest = |key: &str, name: &str, default: i64| {
            let of_file = self.file.get(name).and_then(|text| text.trim().parse().ok()).unwrap_or(default);
            let of_topic = self.topic.and_then(|configs| configs.smallest.get(key));
            let of_brokers = self.brokers.iter().flatten().filter_map(|configs| configs.smallest.get(name));
            let all = of_brokers.chain(of_topic).copied().chain(u64::try_from(of_file).ok());
            all.min().filter(|limit| *limit <= HIGHEST_LIMIT)
        };
        Retention {
            ms: lowest("retention.ms", "log.retention.ms", self.time_from_larger_units(RETENTION_UNITS)),
            bytes: lowest("retention.bytes", "log.retention.bytes", -1),
        }
    }

    /// The time after which a node abandons a request to another broker.
    pub fn request_timeout(&self) -> Duration {
        self.duration("request.timeout.ms", 30_000).max(2 * self.fetch_wait())
    }

    pub fn fetch_wait(&self) -> Duration {
        self.duration("replica.fetch.wait.max.ms", 500)
    }

    /// The value in ms of the first of these properties that is set, or one week if none is.
    fn time_from_larger_units(&self, units: &[(&str, i64)]) -> i64 {
        let given = |(name, ms): &(&str, i64)| Some(self.text(name)?.parse::<i64>().ok()?.saturating_mul(*ms));
        units.iter().find_map(given).unwrap_or(WEEK_MS)
    }

    pub(crate) fn log_settings(&self) -> LogSettings {
        let policy = self.topic_text("cleanup.policy", "log.cleanup.policy").unwrap_or("delete");
        let is_compacted = policy.contains("compact");
        let retention_ms = self.time_from_larger_units(RETENTION_UNITS);
        let segment_ms = self.topic_number(
            "segment.ms",
            "log.roll.ms",
            self.time_from_larger_units(&[("log.roll.hours", 3_600_000)]),
        );
        let segment_bytes = self.topic_number("segment.bytes", "log.segment.bytes", 1 << 30);
        let max_lag_ms = self.topic_number("max.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms", i64::MAX);
        let ratio = self.topic_text("min.cleanable.dirty.ratio", "log.cleaner.min.cleanable.ratio");
        let scheduler_ms = self.number("log.flush.scheduler.interval.ms", 0);
        let flush_ms = self.number("log.flush.scheduler.interval.ms", i64::MAX);
        let is_listed = |key| self.topic_text(key, key).is_some_and(|replicas| !replicas.is_empty());

        LogSettings {
            changed_offset: self.changed_offset(),
            has_delete_policy: policy.contains("delete"),
            is_compacted,
            retention_ms: self.topic_number("retention.ms", "log.retention.ms", retention_ms),
            retention_bytes: self.topic_number("retention.bytes", "log.retention.bytes", -1),
            segment_bytes: self.topic_number("internal.segment.bytes", "internal.segment.bytes", segment_bytes),
            segment_ms: if is_compacted { segment_ms.min(max_lag_ms) } else { segment_ms },
            max_message_bytes: self.topic_number("max.message.bytes", "message.max.bytes", 1_048_588),
            max_flush_delay: millis(
                self.topic_number("flush.ms", "log.flush.interval.ms", flush_ms).saturating_add(scheduler_ms),
            ),
            flush_messages: self.topic_number("flush.messages", "log.flush.interval.messages", i64::MAX),
            dirty_ratio: ratio.and_then(|text| text.parse().ok()).unwrap_or(0.5),
            min_lag_ms: self.topic_number("min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms", 0),
            max_lag_ms,
            delete_delay: self.delete_delay(),
            min_isr: usize::try_from(self.topic_number("min.insync.replicas", "min.insync.replicas", 1)).unwrap_or(1),
            is_throttled: is_listed("leader.replication.throttled.replicas")
                || is_listed("follower.replication.throttled.replicas"),
        }
    }
}

/// The configuration of a topic's logs on one node.
#[derive(Clone, Copy)]
pub struct LogSettings {
    /// See [`Settings::changed_offset`].
    pub changed_offset: i64,
    pub has_delete_policy: bool,
    pub is_compacted: bool,
    pub retention_ms: i64,
    pub retention_bytes: i64,
    pub segment_bytes: i64,
    pub segment_ms: i64,
    pub max_message_bytes: i64,
    /// `flush.ms`, plus one interval of the flush scheduler.
    pub max_flush_delay: Duration,
    pub flush_messages: i64,
    pub dirty_ratio: f64,
    pub min_lag_ms: i64,
    pub max_lag_ms: i64,
    pub delete_delay: Duration,
    pub min_isr: usize,
    pub is_throttled: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lowest_retention_is_the_minimum_of_the_file_and_all_past_dynamic_values_for_that_topic() {
        let file = [("log.retention.minutes".to_owned(), "2".to_owned())].into();
        let lowest = |metadata: &Metadata| Settings::new(metadata, NodeId(1), &file).for_topic("t").lowest_retention();
        let mut metadata = Metadata::default();
        assert_eq!(lowest(&metadata), Retention { ms: Some(120_000), bytes: None });

        metadata.topic_configs.entry("t".into()).or_default().smallest.insert("retention.ms".into(), 500);
        metadata.topic_configs.entry("other".into()).or_default().smallest.insert("retention.ms".into(), 1);
        metadata.broker_configs.entry("".into()).or_default().smallest.insert("log.retention.bytes".into(), 9);
        assert_eq!(lowest(&metadata), Retention { ms: Some(500), bytes: Some(9) });
    }
}
