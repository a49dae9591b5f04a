//! The configuration of topics: the keys, the valid values, and which value is effective.
//!
//! The table holds the 34 keys of Kafka 4.3.1. The first value found is effective: the topic's own, the dynamic value
//! of the broker, that of all brokers, the value in the node's file, and then the default in the table. Brokers and
//! files use the key's *broker* name.

mod docs;
pub mod group_keys;
mod offset_reset;
mod operation;

use std::collections::BTreeMap;

use protocol::Str;

use crate::broker_configs::{ConfigType, broker_config};
use crate::config_value::{Read, ValueError, is_true, read, trimmed};
use crate::resource::{Configs, ResourceKind};

pub use docs::topic_doc;
pub use offset_reset::OffsetReset;
pub use operation::Operation;

/// The valid values of a key.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Kind {
    /// `true` or `false`, in any case.
    Boolean,
    /// A whole number of 32 bits within the bounds.
    Int { min: i64, max: i64 },
    /// A whole number of 64 bits within the bounds.
    Long { min: i64, max: i64 },
    /// A number within the bounds.
    Double { min: f64, max: f64 },
    /// One of these words.
    Choice(&'static [&'static str]),
    /// 1 to 9, or -1 for the codec's default.
    GzipLevel,
    /// `compact`, `delete`, both or neither.
    Policies,
    /// `*`, nothing, or a list of `partition:broker`.
    Throttled,
}

/// A key of a topic.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct TopicConfig {
    pub name: &'static str,
    pub kind: Kind,
    /// The value if none is set; `None` if it then has no value.
    pub default: Option<&'static str>,
    /// The broker's property from which topics inherit the value.
    pub broker_name: Option<&'static str>,
}

impl TopicConfig {
    /// Whether it is shown only if it was set.
    pub fn is_internal(&self) -> bool {
        self.name == "internal.segment.bytes"
    }

    pub const fn kind_of_value(&self) -> ConfigType {
        match self.kind {
            Kind::Boolean => ConfigType::Boolean,
            Kind::Int { .. } | Kind::GzipLevel => ConfigType::Int,
            Kind::Long { .. } => ConfigType::Long,
            Kind::Double { .. } => ConfigType::Double,
            Kind::Choice(_) => ConfigType::String,
            Kind::Policies | Kind::Throttled => ConfigType::List,
        }
    }

    pub fn is_list(&self) -> bool {
        self.kind_of_value() == ConfigType::List
    }
}

const fn entry(
    name: &'static str,
    kind: Kind,
    default: Option<&'static str>,
    broker_name: Option<&'static str>,
) -> TopicConfig {
    TopicConfig { name, kind, default, broker_name }
}

/// All keys of a topic, in the order of their names.
pub const TOPIC_CONFIGS: &[TopicConfig] = &[
    entry("cleanup.policy", Kind::Policies, Some("delete"), Some("log.cleanup.policy")),
    entry("compression.gzip.level", Kind::GzipLevel, Some("-1"), Some("compression.gzip.level")),
    entry("compression.lz4.level", Kind::Int { min: 1, max: 17 }, Some("9"), Some("compression.lz4.level")),
    entry(
        "compression.type",
        Kind::Choice(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]),
        Some("producer"),
        Some("compression.type"),
    ),
    entry("compression.zstd.level", Kind::Int { min: -131072, max: 22 }, Some("3"), Some("compression.zstd.level")),
    entry(
        "delete.retention.ms",
        Kind::Long { min: 0, max: i64::MAX },
        Some("86400000"),
        Some("log.cleaner.delete.retention.ms"),
    ),
    entry(
        "file.delete.delay.ms",
        Kind::Long { min: 0, max: i64::MAX },
        Some("60000"),
        Some("log.segment.delete.delay.ms"),
    ),
    entry(
        "flush.messages",
        Kind::Long { min: 1, max: i64::MAX },
        Some("9223372036854775807"),
        Some("log.flush.interval.messages"),
    ),
    entry("flush.ms", Kind::Long { min: 0, max: i64::MAX }, Some("9223372036854775807"), Some("log.flush.interval.ms")),
    entry("follower.replication.throttled.replicas", Kind::Throttled, Some(""), None),
    entry(
        "index.interval.bytes",
        Kind::Int { min: 0, max: i32::MAX as i64 },
        Some("4096"),
        Some("log.index.interval.bytes"),
    ),
    entry("internal.segment.bytes", Kind::Int { min: i32::MIN as i64, max: i32::MAX as i64 }, None, None),
    entry("leader.replication.throttled.replicas", Kind::Throttled, Some(""), None),
    entry(
        "local.retention.bytes",
        Kind::Long { min: -2, max: i64::MAX },
        Some("-2"),
        Some("log.local.retention.bytes"),
    ),
    entry("local.retention.ms", Kind::Long { min: -2, max: i64::MAX }, Some("-2"), Some("log.local.retention.ms")),
    entry(
        "max.compaction.lag.ms",
        Kind::Long { min: 1, max: i64::MAX },
        Some("9223372036854775807"),
        Some("log.cleaner.max.compaction.lag.ms"),
    ),
    entry("max.message.bytes", Kind::Int { min: 0, max: i32::MAX as i64 }, Some("1048588"), Some("message.max.bytes")),
    entry(
        "message.timestamp.after.max.ms",
        Kind::Long { min: 0, max: i64::MAX },
        Some("3600000"),
        Some("log.message.timestamp.after.max.ms"),
    ),
    entry(
        "message.timestamp.before.max.ms",
        Kind::Long { min: 0, max: i64::MAX },
        Some("9223372036854775807"),
        Some("log.message.timestamp.before.max.ms"),
    ),
    entry(
        "message.timestamp.type",
        Kind::Choice(&["CreateTime", "LogAppendTime"]),
        Some("CreateTime"),
        Some("log.message.timestamp.type"),
    ),
    entry(
        "min.cleanable.dirty.ratio",
        Kind::Double { min: 0.0, max: 1.0 },
        Some("0.5"),
        Some("log.cleaner.min.cleanable.ratio"),
    ),
    entry(
        "min.compaction.lag.ms",
        Kind::Long { min: 0, max: i64::MAX },
        Some("0"),
        Some("log.cleaner.min.compaction.lag.ms"),
    ),
    entry("min.insync.replicas", Kind::Int { min: 1, max: i32::MAX as i64 }, Some("1"), Some("min.insync.replicas")),
    entry("preallocate", Kind::Boolean, Some("false"), Some("log.preallocate")),
    entry("remote.log.copy.disable", Kind::Boolean, Some("false"), None),
    entry("remote.log.delete.on.disable", Kind::Boolean, Some("false"), None),
    entry("remote.storage.enable", Kind::Boolean, Some("false"), None),
    entry("retention.bytes", Kind::Long { min: i64::MIN, max: i64::MAX }, Some("-1"), Some("log.retention.bytes")),
    entry("retention.ms", Kind::Long { min: -1, max: i64::MAX }, Some("604800000"), Some("log.retention.ms")),
    entry(
        "segment.bytes",
        Kind::Int { min: 1048576, max: i32::MAX as i64 },
        Some("1073741824"),
        Some("log.segment.bytes"),
    ),
    entry(
        "segment.index.bytes",
        Kind::Int { min: 4, max: i32::MAX as i64 },
        Some("10485760"),
        Some("log.index.size.max.bytes"),
    ),
    entry("segment.jitter.ms", Kind::Long { min: 0, max: i64::MAX }, Some("0"), Some("log.roll.jitter.ms")),
    entry("segment.ms", Kind::Long { min: 1, max: i64::MAX }, Some("604800000"), Some("log.roll.ms")),
    entry("unclean.leader.election.enable", Kind::Boolean, Some("false"), Some("unclean.leader.election.enable")),
];

/// Keys that enable missing features. Their only valid value is false, as in a Kafka without the feature.
const NOT_HERE: &[(&str, &str)] = &[("remote.storage.enable", "there is no tiered storage here")];

pub fn topic_config(name: &str) -> Option<&'static TopicConfig> {
    // Most names differ in length, so this compares fewer bytes than a binary search.
    TOPIC_CONFIGS.iter().find(|config| config.name == name)
}

/// The names that a broker's property can have, the effective one first. Times can be given in larger units.
pub fn broker_names(name: &'static str) -> Vec<&'static str> {
    match FAMILIES.iter().find(|family| family.iter().any(|(member, _)| *member == name)) {
        // The scheduler's interval is the default of the other one, but not the reverse.
        Some(family) if name != "log.flush.scheduler.interval.ms" => family.iter().map(|(member, _)| *member).collect(),
        _ => vec![name],
    }
}

/// Names that stand for one value in several units, each with its number of milliseconds.
const FAMILIES: &[&[(&str, i64)]] = &[
    &[("log.roll.ms", 1), ("log.roll.hours", 3_600_000)],
    &[("log.roll.jitter.ms", 1), ("log.roll.jitter.hours", 3_600_000)],
    &[("log.retention.ms", 1), ("log.retention.minutes", 60_000), ("log.retention.hours", 3_600_000)],
    &[("log.flush.interval.ms", 1), ("log.flush.scheduler.interval.ms", 1)],
];

/// The values in a node's file that topics inherit, by the first broker name of each key. `given` returns the value of
/// a property in the file.
pub fn inherited_from_file<'a>(given: impl Fn(&str) -> Option<&'a str>) -> BTreeMap<Str, Str> {
    let mut inherited = BTreeMap::new();
    for name in TOPIC_CONFIGS.iter().filter_map(|config| config.broker_name) {
        let family = FAMILIES.iter().find(|family| family[0].0 == name).copied().unwrap_or_default();
        let value = given(name).map(Str::from).or_else(|| {
            let (unit, value) = family.iter().find_map(|(member, unit)| Some((*unit, given(member)?)))?;
            let number = trimmed(value).parse::<i64>().ok()?;
            Some(Str::from(if number < 0 { -1 } else { number.saturating_mul(unit) }.to_string()))
        });
        if let Some(value) = value {
            inherited.insert(Str::from_static(name), value);
        }
    }
    inherited
}

/// Whether the value of a broker's property is a list of words.
pub fn is_broker_list(name: &str) -> bool {
    broker_config(name).is_some_and(|config| config.kind == ConfigType::List)
}

/// The default of a key whose value is a list.
pub(crate) fn list_default(kind: ResourceKind, name: &str) -> Option<&'static str> {
    match kind {
        ResourceKind::Topic => topic_config(name)?.default,
        _ => broker_config(name)?.default,
    }
}

/// Why a configuration is refused.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ConfigProblem {
    /// The key does not exist.
    #[error("unknown topic config name: {0}")]
    Unknown(Str),
    /// The key has no value.
    #[error("null value not supported for topic config: {0}")]
    Null(Str),
    /// The value is not valid for the key.
    #[error("invalid value {value} for configuration {name}: {problem}")]
    Invalid { name: Str, value: Str, problem: String },
    /// Two values contradict each other.
    #[error("conflict in {first} and {second}: {first} must not exceed {second}")]
    Conflict {
        /// The key whose value must not be larger.
        first: &'static str,
        /// The key whose value must not be smaller.
        second: &'static str,
    },
}

/// Checks the configuration of a topic: every key and value, and then the effective values together.
pub fn check(set: &[(Str, Option<Str>)], inherited: Inherited<'_>) -> Result<Configs, ConfigProblem> {
    let mut configs = Configs::new();
    for (name, value) in set {
        let value = value.as_ref().ok_or_else(|| ConfigProblem::Null(name.clone()))?;
        let config = topic_config(name).ok_or_else(|| ConfigProblem::Unknown(name.clone()))?;
        check_value(config, value).map_err(|problem| ConfigProblem::Invalid {
            name: name.clone(),
            value: value.clone(),
            problem: problem.to_string(),
        })?;
        configs.insert(name.detached(), value.detached());
    }
    let number = |key: &str| effective(key, &configs, inherited).and_then(|(value, _)| value.parse::<i64>().ok());
    if number("min.compaction.lag.ms") > number("max.compaction.lag.ms") {
        return Err(ConfigProblem::Conflict { first: "min.compaction.lag.ms", second: "max.compaction.lag.ms" });
    }
    Ok(configs)
}

fn check_value(config: &TopicConfig, value: &str) -> Result<(), ValueError> {
    if let Some((_, why)) = NOT_HERE.iter().find(|(name, _)| *name == config.name)
        && is_true(value)
    {
        return Err(ValueError::Unsupported { why });
    }
    let (min, max, number) = match (config.kind, read(config.kind_of_value(), value)?) {
        (Kind::Int { min, max } | Kind::Long { min, max }, Read::Whole(number)) => {
            (min as f64, max as f64, number as f64)
        }
        (Kind::Double { min, max }, Read::Fraction(number)) => (min, max, number),
        (Kind::GzipLevel, Read::Whole(-1 | 1..=9)) => return Ok(()),
        (Kind::GzipLevel, _) => return Err(ValueError::GzipLevel),
        (Kind::Choice(known), Read::Text(text)) if !known.contains(&text) => {
            return Err(ValueError::UnknownWord { known: known.join(", ") });
        }
        (Kind::Policies, Read::Words(words)) if !words.iter().all(|word| ["compact", "delete"].contains(word)) => {
            return Err(ValueError::CleanupPolicy);
        }
        (Kind::Throttled, Read::Words(words)) if words != ["*"] && !words.iter().all(is_replica) => {
            return Err(ValueError::ThrottledReplicas);
        }
        _ => return Ok(()),
    };
    if number < min {
        Err(ValueError::TooSmall { least: min.to_string() })
    } else if number > max {
        Err(ValueError::TooLarge { greatest: max.to_string() })
    } else {
        Ok(())
    }
}

/// Whether a word has the form `partition:broker`.
fn is_replica(word: &&str) -> bool {
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    word.is_empty() || word.split_once(':').is_some_and(|(partition, broker)| is_number(partition) && is_number(broker))
}

/// The source of a value, with Kafka's numbers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(i8)]
pub enum Source {
    /// Set for the topic.
    Topic = 1,
    /// Set for one broker.
    DynamicBroker = 2,
    /// Set for all brokers.
    DynamicCluster = 3,
    /// Set in the node's file.
    File = 4,
    /// The default in the table.
    Default = 5,
    /// Set for a group.
    Group = 8,
}

/// The values that topics inherit, by broker name. Earlier fields take precedence.
#[derive(Clone, Copy, Debug)]
pub struct Inherited<'a> {
    /// The values of the broker that asks. A controller has none.
    pub broker: Option<&'a Configs>,
    /// The values of all brokers.
    pub cluster: Option<&'a Configs>,
    /// The values in the node's file.
    pub file: &'a Configs,
}

/// The number of in-sync replicas that a record needs to be committed.
pub const MIN_ISR: &str = "min.insync.replicas";

/// The effective value that was set, for a topic with `own` values, and its source. Blanks around it are removed.
pub fn set<'a>(key: &str, own: Option<&'a Configs>, inherited: Inherited<'a>) -> Option<(&'a str, Source)> {
    if let Some(value) = own.and_then(|own| own.get(key)) {
        return Some((trimmed(value), Source::Topic));
    }
    let name = topic_config(key)?.broker_name?;
    let levels = [
        (inherited.broker, Source::DynamicBroker),
        (inherited.cluster, Source::DynamicCluster),
        (Some(inherited.file), Source::File),
    ];
    levels.into_iter().find_map(|(values, source)| Some((trimmed(values?.get(name)?), source)))
}

/// The effective value for a topic with `own` values, and its source.
pub fn effective<'a>(key: &str, own: &'a Configs, inherited: Inherited<'a>) -> Option<(&'a str, Source)> {
    set(key, Some(own), inherited).or_else(|| Some((topic_config(key)?.default?, Source::Default)))
}

#[cfg(test)]
mod tests {

    use collections::SortedMap;

    use super::*;

    fn judge(name: &str, value: &str) -> Result<Configs, ConfigProblem> {
        let inherited = Inherited { broker: None, cluster: None, file: &BTreeMap::new() };
        check(&[(Str::from(name), Some(Str::from(value)))], inherited)
    }

    #[test]
    fn the_table_is_sorted_with_valid_defaults() {
        assert!(TOPIC_CONFIGS.is_sorted_by(|a, b| a.name < b.name));
        assert_eq!(TOPIC_CONFIGS.iter().filter(|config| !config.is_internal()).count(), 33);
        for config in TOPIC_CONFIGS {
            if let Some(default) = config.default {
                assert_eq!(check_value(config, default), Ok(()), "{}", config.name);
            }
        }
    }

    #[test]
    fn values_of_the_wrong_type_or_range_are_refused() {
        for (name, value) in [
            ("min.insync.replicas", "0"),
            ("min.insync.replicas", "two"),
            ("min.insync.replicas", "4294967297"),
            ("cleanup.policy", "remove"),
            ("cleanup.policy", "delete,"),
            ("remote.storage.enable", " TRUE "),
            ("compression.gzip.level", "0"),
            ("preallocate", "yes"),
            ("min.cleanable.dirty.ratio", "1.5"),
            ("segment.bytes", "1048575"),
            ("leader.replication.throttled.replicas", "0-1"),
        ] {
            assert!(matches!(judge(name, value), Err(ConfigProblem::Invalid { .. })), "{name}={value}");
        }
        for (name, value) in [
            ("min.insync.replicas", " 2 "),
            ("cleanup.policy", "compact,delete"),
            ("cleanup.policy", ""),
            ("cleanup.policy", "delete, delete"),
            ("remote.storage.enable", "false"),
            ("preallocate", "TRUE"),
            ("retention.ms", "-1"),
            ("leader.replication.throttled.replicas", "0:1,1:2"),
        ] {
            assert!(judge(name, value).is_ok(), "{name}={value}");
        }
        assert_eq!(judge("retention", "1"), Err(ConfigProblem::Unknown(Str::from("retention"))));
    }

    #[test]
    fn the_smallest_unit_of_a_time_takes_precedence() {
        let file = SortedMap::from([
            ("log.retention.hours", "2"),
            ("log.roll.ms", "5"),
            ("log.roll.hours", "9"),
            ("log.roll.jitter.hours", "-1"),
            ("message.max.bytes", "7"),
        ]);
        let inherited = inherited_from_file(|name| file.get(name).copied());
        let expected = [
            ("log.retention.ms", "7200000"),
            ("log.roll.jitter.ms", "-1"),
            ("log.roll.ms", "5"),
            ("message.max.bytes", "7"),
        ];
        assert_eq!(inherited, expected.map(|(name, value)| (Str::from(name), Str::from(value))).into());
        assert_eq!(broker_names("log.roll.ms"), ["log.roll.ms", "log.roll.hours"]);
        assert_eq!(broker_names("message.max.bytes"), ["message.max.bytes"]);
    }

    #[test]
    fn effective_values_are_checked_together() {
        let lag = BTreeMap::from([(Str::from("log.cleaner.min.compaction.lag.ms"), Str::from("500"))]);
        let set = [(Str::from("max.compaction.lag.ms"), Some(Str::from("100")))];
        let nothing = BTreeMap::new();
        let none = Inherited { broker: None, cluster: None, file: &nothing };
        for inherited in [Inherited { file: &lag, ..none }, Inherited { cluster: Some(&lag), ..none }] {
            assert!(matches!(check(&set, inherited), Err(ConfigProblem::Conflict { .. })));
        }
        assert!(check(&set, none).is_ok());
    }
}
