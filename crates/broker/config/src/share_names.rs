//! The names of a node's properties for share groups, and the check of their values.

use collections::SortedMap;

use super::error::{ConfigError, invalid};
use super::numbers::number;

/// The level of `share.version` with which a new cluster begins.
pub const LEVEL_OF_NEW: &str = "wavetank.share.version";

/// The properties of a node. Each is one number, with the default and the range of Kafka's table.
pub const NAMES: &[&str] = &[
    "group.share.assignment.interval.ms",
    "group.share.min.assignment.interval.ms",
    "group.share.max.assignment.interval.ms",
    "group.share.delivery.count.limit",
    "group.share.min.delivery.count.limit",
    "group.share.max.delivery.count.limit",
    "group.share.heartbeat.interval.ms",
    "group.share.min.heartbeat.interval.ms",
    "group.share.max.heartbeat.interval.ms",
    "group.share.partition.max.record.locks",
    "group.share.min.partition.max.record.locks",
    "group.share.max.partition.max.record.locks",
    "group.share.record.lock.duration.ms",
    "group.share.min.record.lock.duration.ms",
    "group.share.max.record.lock.duration.ms",
    "group.share.session.timeout.ms",
    "group.share.min.session.timeout.ms",
    "group.share.max.session.timeout.ms",
    "group.share.max.share.sessions",
    "group.share.max.size",
    "share.coordinator.cold.partition.snapshot.interval.ms",
    "share.coordinator.snapshot.update.records.per.snapshot",
    "share.coordinator.state.topic.min.isr",
    "share.coordinator.state.topic.num.partitions",
    "share.coordinator.state.topic.prune.interval.ms",
    "share.coordinator.state.topic.replication.factor",
    "share.coordinator.state.topic.segment.bytes",
    "share.coordinator.write.timeout.ms",
    LEVEL_OF_NEW,
];

/// What is wrong with the values of these properties.
pub(crate) fn problems(texts: &SortedMap<&str, &str>) -> Vec<ConfigError> {
    let mut problems = Vec::new();
    for name in NAMES {
        let Some(value) = texts.get(name) else { continue };
        match number(name, value) {
            Ok(2..) if *name == LEVEL_OF_NEW => problems.push(invalid(name, value, "the supported levels are 0 and 1")),
            Ok(_) => {}
            Err(problem) => problems.push(invalid(name, value, &problem.to_string())),
        }
    }
    problems
}
