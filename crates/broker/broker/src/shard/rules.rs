//! Resolves the configuration of a topic for its partitions. In order of precedence: the topic's own value, the
//! broker's dynamic value, the cluster-wide default, and the node's properties file.

use std::time::Duration;

use config::values::BrokerValues;
use config::{Config, RecordValidation};
use instrument::{Timer, TimerKind, inject};
use log::Retention;
use log::cleaning::CleaningRules;
use metadata::configs::{Inherited, set};
use metadata::{ConfigResource, Configs, Image};
use protocol::batch::{Codec, Rules, TimestampType};
use protocol::{Str, Timestamp};
use replication::PartitionConfig;
use storage::LogConfig;
use transport::client::ChannelTimers;

/// The log settings that the shard enforces, rather than the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogUpkeep {
    /// `file.delete.delay.ms`.
    pub delete_delay: Duration,
    /// `flush.ms`: the longest time that records stay unflushed.
    pub flush_interval: Option<Duration>,
}

/// The configuration of a replica's state machine.
pub(crate) fn partition_config(image: &Image, config: &Config, topic: &Str) -> PartitionConfig {
    let min = Values::new(image, config, topic).number("min.insync.replicas", config.numbers.min_insync_replicas);
    PartitionConfig {
        min_insync_replicas: usize::try_from(min).unwrap_or(1),
        lag_time_max: Config::ms(config.numbers.replica_lag_time_max_ms),
    }
}

/// The configuration of a log.
pub(crate) fn log_config(image: &Image, config: &Config, topic: &Str) -> LogConfig {
    let numbers = &config.numbers;
    let values = Values::new(image, config, topic);
    let of = |key, default| values.number(key, default);
    let flush = of("flush.messages", numbers.log_flush_interval_messages);
    let defaults = LogConfig::default();
    let compacted = values.text("cleanup.policy").is_some_and(|policies| policies.contains("compact"));

    // The active segment is never compacted, so it must roll by the time that its first record is due for compaction.
    let max_lag_ms = if compacted { of("max.compaction.lag.ms", i64::MAX) } else { i64::MAX };
    LogConfig {
        segment_bytes: of("internal.segment.bytes", of("segment.bytes", numbers.log_segment_bytes)).unsigned_abs(),
        index_interval_bytes: saturate_u32(of("index.interval.bytes", numbers.log_index_interval_bytes)),
        segment_index_bytes: saturate_u32(of("segment.index.bytes", numbers.log_index_size_max_bytes)),
        segment_ms: of("segment.ms", defaults.segment_ms).min(max_lag_ms),
        segment_jitter_ms: of("segment.jitter.ms", 0),
        retention: Retention {
            delete: values.text("cleanup.policy").is_none_or(|policies| policies.contains("delete")),
            ms: of("retention.ms", defaults.retention.ms),
            bytes: of("retention.bytes", -1),
        },
        compacted,
        flush_messages: (flush != i64::MAX).then_some(flush.unsigned_abs()),
        tail_bytes: usize::try_from(numbers.log_tail_bytes).unwrap_or(usize::MAX),
    }
}

/// When and how a compacted log is cleaned.
pub fn cleaning(image: &Image, config: &Config, topic: &Str) -> CleaningRules {
    let values = Values::new(image, config, topic);
    let defaults = CleaningRules::default();
    let ratio = values.text("min.cleanable.dirty.ratio").and_then(|value| value.trim().parse().ok());
    CleaningRules {
        min_lag_ms: values.number("min.compaction.lag.ms", defaults.min_lag_ms),
        max_lag_ms: values.number("max.compaction.lag.ms", defaults.max_lag_ms),
        min_dirty_ratio: ratio.unwrap_or(defaults.min_dirty_ratio),
        delete_retention_ms: values.number("delete.retention.ms", defaults.delete_retention_ms),
    }
}

/// The log settings of a topic that the shard enforces.
pub(crate) fn log_upkeep(image: &Image, config: &Config, topic: &Str) -> LogUpkeep {
    let values = Values::new(image, config, topic);
    let flush = values.number("flush.ms", i64::MAX);
    let delay = values.number("file.delete.delay.ms", config.numbers.log_segment_delete_delay_ms);
    // Kafka's flush scheduler checks the logs once per interval, so round `flush.ms` up to a multiple of that.
    let scheduler = config.given.get("log.flush.scheduler.interval.ms").and_then(|value| value.parse::<u64>().ok());
    let flush_ms = flush.max(1).unsigned_abs().next_multiple_of(scheduler.unwrap_or(1).max(1));
    LogUpkeep {
        delete_delay: Config::ms(delay),
        flush_interval: i64::try_from(flush_ms).ok().filter(|ms| *ms != i64::MAX).map(Config::ms),
    }
}

/// The validation rules for produced batches.
pub(crate) fn batch_rules(image: &Image, config: &Config, topic: &Str, now: Timestamp) -> Rules {
    let numbers = &config.numbers;
    let values = Values::new(image, config, topic);
    let of = |key, default| values.number(key, default);
    let text = |key| values.text(key).unwrap_or("");
    Rules {
        timestamp_type: if text("message.timestamp.type") == "LogAppendTime" {
            TimestampType::LogAppendTime
        } else {
            TimestampType::CreateTime
        },
        before_max_ms: of("message.timestamp.before.max.ms", i64::MAX),
        after_max_ms: of("message.timestamp.after.max.ms", numbers.log_message_timestamp_after_max_ms),
        max_message_bytes: i32::try_from(of("max.message.bytes", numbers.message_max_bytes)).unwrap_or(i32::MAX),
        // `producer` names no codec, so every batch then keeps its compression.
        compression: Codec::from_name(text("compression.type")),
        compacted: text("cleanup.policy").contains("compact"),
        walk_records: config.record_validation == RecordValidation::Records,
        ..Rules::new(now)
    }
}

/// `max.message.bytes`: the largest batch that the topic accepts.
pub(crate) fn max_batch(image: &Image, config: &Config, topic: &Str) -> usize {
    let bytes = Values::new(image, config, topic).number("max.message.bytes", config.numbers.message_max_bytes);
    usize::try_from(bytes).unwrap_or(usize::MAX)
}

/// Whether the topic is compacted and nothing else may remove its records.
pub(crate) fn is_only_compacted(image: &Image, config: &Config, topic: &Str) -> bool {
    let policies = Values::new(image, config, topic).text("cleanup.policy").unwrap_or("delete");
    policies.contains("compact") && !policies.contains("delete")
}

/// `producer.id.expiration.ms`: how long a producer is remembered after its last batch.
pub fn producer_expiration(image: &Image, config: &Config) -> Duration {
    Config::ms(BrokerValues::new(image, config).number("producer.id.expiration.ms"))
}

/// How long a follower waits for a fetch response before it closes the connection: `request.timeout.ms`, but at least
/// twice `replica.fetch.wait.max.ms`. If `replica.socket.timeout.ms` is set and shorter, that applies.
pub(crate) fn fetch_timeout(config: &Config) -> Duration {
    let request = config.numbers.request_timeout_ms.max(config.numbers.replica_fetch_wait_max_ms * 2);
    Config::ms(config.chosen("replica.socket.timeout.ms").map_or(request, |socket| socket.min(request)))
}

/// The timers of a follower's connection, with the property that decides [`fetch_timeout`].
pub(crate) fn fetch_timers(config: &Config) -> &'static ChannelTimers {
    const WHAT: &str = "a leader that does not respond to its follower";
    const SOCKET: ChannelTimers =
        ChannelTimers::of_node(Timer::of(TimerKind::Timeout, "replica.socket.timeout.ms", WHAT));
    const REQUEST: ChannelTimers = ChannelTimers::of_node(Timer::of(TimerKind::Timeout, "request.timeout.ms", WHAT));
    const WAIT: ChannelTimers =
        ChannelTimers::of_node(Timer::of(TimerKind::Timeout, "replica.fetch.wait.max.ms", WHAT));
    let timeout = fetch_timeout(config);
    if config.chosen("replica.socket.timeout.ms").map(Config::ms) == Some(timeout) {
        &SOCKET
    } else if Config::ms(config.numbers.request_timeout_ms) == timeout {
        &REQUEST
    } else {
        &WAIT
    }
}

/// `replica.fetch.backoff.ms`.
pub(crate) fn fetch_backoff(config: &Config) -> Duration {
    Config::ms(config.numbers.replica_fetch_backoff_ms)
}

/// The configuration sources of a topic, looked up once and then queried for many keys.
struct Values<'a> {
    own: Option<&'a Configs>,
    inherited: Inherited<'a>,
}

impl<'a> Values<'a> {
    pub fn new(image: &'a Image, config: &'a Config, topic: &Str) -> Self {
        let mut inherited = image.inherited(config.node_id, &config.topic_defaults);
        inject!(cluster_defaults_ignored, inherited.cluster = None);
        Self { own: image.configs(&ConfigResource::topic(topic.clone())).map(AsRef::as_ref), inherited }
    }

    /// The value of a key, if one is set.
    pub fn text(&self, key: &str) -> Option<&'a str> {
        set(key, self.own, self.inherited).map(|(value, _)| value)
    }

    /// The controller validated the values when they were set. A value that is not a number counts as unset.
    pub fn number(&self, key: &str, default: i64) -> i64 {
        self.text(key).and_then(|value| value.trim().parse().ok()).unwrap_or(default)
    }
}

fn saturate_u32(number: i64) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}
