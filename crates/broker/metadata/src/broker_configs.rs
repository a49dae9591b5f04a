//! The properties of a broker in Kafka 4.3.1: name, type, default, range, and how they can be changed.
//!
//! The table is `broker_configs.csv` beside this file, with one property in each line, as Kafka's own `KafkaConfig`
//! prints it. [`broker_config`] finds a property, and [`BrokerConfig::validate`] checks the form of a value. The table
//! does not say which properties this broker uses.

use std::sync::LazyLock;

use collections::StableSort;

pub use crate::config_value::ConfigType;
use crate::config_value::{Read, ValueError, read};

/// How a property can be changed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum UpdateMode {
    /// Only by a restart.
    ReadOnly,
    /// Dynamically, for each broker.
    PerBroker,
    /// Dynamically, for all brokers or for one.
    ClusterWide,
    /// Like [`UpdateMode::ClusterWide`], but not in a configuration file.
    DynamicOnly,
}

/// A property of a broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BrokerConfig {
    pub name: &'static str,
    pub kind: ConfigType,
    /// The value if none is set; `None` if it then has no value.
    pub default: Option<&'static str>,
    /// The valid values, in Kafka's words; empty if every value of the type is valid.
    pub valid: &'static str,
    /// Whether it is hidden from users.
    pub internal: bool,
    pub update: UpdateMode,
}

/// All properties, in the order of their names.
pub fn broker_configs() -> &'static [BrokerConfig] {
    static TABLE: LazyLock<Vec<BrokerConfig>> = LazyLock::new(|| {
        let mut table: Vec<_> = include_str!("broker_configs.csv").lines().skip(1).map(row).collect();
        table.stable_sort_by_key(|config| config.name);
        table
    });
    &TABLE
}

pub fn broker_config(name: &str) -> Option<&'static BrokerConfig> {
    let table = broker_configs();
    table.binary_search_by(|config| config.name.cmp(name)).ok().map(|index| &table[index])
}

/// The smallest values that a Kafka node accepts at its start, where they are stricter than the table.
const MINIMUMS: &[(&str, i64)] = &[
    ("log.cleaner.dedupe.buffer.size", (1 << 20) + 1),
    ("log.cleaner.threads", 1),
    ("log.roll.jitter.ms", 0),
    ("log.roll.ms", 1),
    ("max.connections.per.ip", 1),
];

impl BrokerConfig {
    /// Checks that a value has the form of this property, and otherwise says what is wrong.
    pub fn validate(&self, value: &str) -> Result<(), ValueError> {
        match read(self.kind, value)? {
            Read::Boolean(_) => Ok(()),
            Read::Whole(0) if self.name.starts_with("log.retention.") && self.name != "log.retention.bytes" => {
                Err(ValueError::ZeroRetention)
            }
            Read::Whole(number) => match MINIMUMS.iter().find(|(name, _)| *name == self.name) {
                Some((_, least)) if number < *least => Err(ValueError::TooSmall { least: least.to_string() }),
                _ => self.within(number as f64),
            },
            Read::Fraction(number) => self.within(number),
            Read::Text(text) if self.valid.starts_with("non-empty") && text.is_empty() => Err(ValueError::Empty),
            Read::Text(text) => self.each_known(&[text]),
            Read::Words(words) if words.contains(&"") => Err(ValueError::EmptyWord),
            Read::Words(words) => self.each_known(&words),
        }
    }

    /// Checks a number against `[least,...]` or `[least,...,greatest]`. The latter may be followed by ` or -1`.
    fn within(&self, number: f64) -> Result<(), ValueError> {
        let (range, or) = self.valid.split_once(" or ").unwrap_or((self.valid, ""));
        let Some((least, greatest)) = range.trim_matches(['[', ']']).split_once(",...") else { return Ok(()) };
        let bound = |text: &str| text.trim_start_matches(',').parse::<f64>().ok();
        if bound(or) == Some(number) {
            Ok(())
        } else if bound(least).is_some_and(|least| number < least) {
            Err(ValueError::TooSmall { least: least.to_string() })
        } else if bound(greatest).is_some_and(|greatest| number > greatest) {
            Err(ValueError::TooLarge { greatest: greatest.trim_start_matches(',').to_owned() })
        } else {
            Ok(())
        }
    }

    /// Checks texts against `[word, word]`.
    fn each_known(&self, texts: &[&str]) -> Result<(), ValueError> {
        let (any_case, words) = match self.valid.strip_prefix("(case insensitive) ") {
            Some(words) => (true, words),
            None => (false, self.valid),
        };
        let Some(words) = words.strip_circumfix('[', ']') else { return Ok(()) };
        let known = |word: &&str| words.split(", ").any(|it| it == *word || any_case && it.eq_ignore_ascii_case(word));
        if texts.iter().all(known) { Ok(()) } else { Err(ValueError::UnknownWord { known: words.to_owned() }) }
    }
}

/// Parses `name,type,default,valid,importance,internal,update_mode,synonyms`. A field with commas is in quotes.
fn row(line: &'static str) -> BrokerConfig {
    let mut fields = [""; 8];
    let mut rest = line;
    for field in &mut fields {
        (*field, rest) = match rest.strip_prefix('"') {
            Some(quoted) => {
                let (field, behind) = quoted.split_once('"').expect("the table closes its quotes");
                (field, behind.strip_prefix(',').unwrap_or(behind))
            }
            None => rest.split_once(',').unwrap_or((rest, "")),
        };
    }
    let [name, kind, default, valid, _, internal, update, _] = fields;
    BrokerConfig {
        name,
        kind: match kind {
            "boolean" => ConfigType::Boolean,
            "short" => ConfigType::Short,
            "int" => ConfigType::Int,
            "long" => ConfigType::Long,
            "double" => ConfigType::Double,
            "string" => ConfigType::String,
            "list" => ConfigType::List,
            "class" => ConfigType::Class,
            "password" => ConfigType::Password,
            other => panic!("the table has no type {other}"),
        },
        default: Some(default).filter(|default| !matches!(*default, "<null>" | "<required>")),
        valid,
        internal: internal == "true",
        update: match update {
            "read-only" => UpdateMode::ReadOnly,
            "per-broker" => UpdateMode::PerBroker,
            "cluster-wide" => UpdateMode::ClusterWide,
            "cluster-wide:dynamic-only" => UpdateMode::DynamicOnly,
            other => panic!("the table has no update mode {other}"),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_has_a_valid_default() {
        assert_eq!(broker_configs().len(), 363);
        for config in broker_configs() {
            if let Some(default) = config.default
                && !default.is_empty()
            {
                assert_eq!(config.validate(default), Ok(()), "{config:?}");
            }
        }
    }

    #[test]
    fn values_of_the_wrong_type_or_range_are_refused() {
        for (name, value, problem) in [
            ("num.partitions", "two", "not a whole number"),
            ("num.partitions", "0", "must be at least 1"),
            ("message.max.bytes", "4294967296", "does not fit: the greatest is 2147483647"),
            ("auto.create.topics.enable", "yes", "neither true nor false"),
            ("compression.type", "lzma", "must be one of uncompressed, zstd, lz4, snappy, gzip, producer"),
            ("compression.gzip.level", "10", "must be no more than 9"),
            ("process.roles", "broker,observer", "must be one of broker, controller"),
            ("log.cleaner.min.cleanable.ratio", "1.5", "must be no more than 1"),
            ("remote.log.storage.manager.class.name", " ", "must not be empty"),
            ("log.cleanup.policy", "delete,", "has an empty word"),
            ("log.retention.hours", "0", "must be at least 1, or -1 for no limit"),
            ("log.roll.ms", "0", "must be at least 1"),
        ] {
            let config = broker_config(name).expect(name);
            assert_eq!(config.validate(value).expect_err(name).to_string(), problem, "{name}={value}");
        }
        for (name, value) in [
            ("num.partitions", " 12 "),
            ("compression.gzip.level", "-1"),
            ("auto.create.topics.enable", "TRUE"),
            ("process.roles", "broker, controller"),
            ("group.consumer.migration.policy", "upgrade"),
            ("controller.quorum.voters", ""),
            ("connections.max.idle.ms", "-1"),
        ] {
            assert_eq!(broker_config(name).expect(name).validate(value), Ok(()), "{name}={value}");
        }
        assert_eq!(broker_config("zookeeper.connect"), None);
    }
}
