//! The configuration of groups: the 17 keys of Kafka 4.3.1. Those of streams groups are only kept.
//!
//! Most keys have the name of a broker's property without `group.` at its beginning. They inherit its value, and its
//! type and range are theirs.

use protocol::Str;

use super::offset_reset::OffsetReset;
use crate::broker_configs::{ConfigType, broker_config};
use crate::config_value::{ValueError, read, trimmed};
use crate::resource::Configs;

/// A key of a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct GroupConfig {
    pub name: &'static str,
    pub kind: ConfigType,
    pub default: &'static str,
    /// The broker's property from which groups inherit the value.
    pub broker_name: Option<&'static str>,
}

/// The broker's properties from which groups inherit.
const INHERITED: &[&str] = &[
    "group.consumer.assignment.interval.ms",
    "group.consumer.heartbeat.interval.ms",
    "group.consumer.session.timeout.ms",
    "group.share.assignment.interval.ms",
    "group.share.delivery.count.limit",
    "group.share.heartbeat.interval.ms",
    "group.share.partition.max.record.locks",
    "group.share.record.lock.duration.ms",
    "group.share.session.timeout.ms",
    "group.streams.assignment.interval.ms",
    "group.streams.heartbeat.interval.ms",
    "group.streams.initial.rebalance.delay.ms",
    "group.streams.num.standby.replicas",
    "group.streams.session.timeout.ms",
];

/// The keys that no broker has.
const OWN: &[GroupConfig] = &[
    GroupConfig { name: "share.auto.offset.reset", kind: ConfigType::String, default: "latest", broker_name: None },
    GroupConfig {
        name: "share.isolation.level",
        kind: ConfigType::String,
        default: "read_uncommitted",
        broker_name: None,
    },
    GroupConfig {
        name: "share.renew.acknowledge.enable",
        kind: ConfigType::Boolean,
        default: "true",
        broker_name: None,
    },
];

/// All keys of a group, in the order of their names.
pub fn group_configs() -> Vec<GroupConfig> {
    let inherited = INHERITED.iter().filter_map(|broker_name| {
        let broker = broker_config(broker_name)?;
        let name = broker_name.strip_prefix("group.")?;
        Some(GroupConfig { name, kind: broker.kind, default: broker.default?, broker_name: Some(broker_name) })
    });
    let own = OWN.iter().copied();
    let mut all: Vec<GroupConfig> = inherited.chain(own).collect();
    all.sort_unstable_by_key(|config| config.name);
    all
}

/// What is wrong with the configuration of a group.
#[derive(Clone, PartialEq, Debug, thiserror::Error)]
pub enum GroupConfigError {
    #[error("unknown group config name: {name}")]
    Unknown { name: Str },
    #[error("invalid value {value} for configuration {name}: {problem}")]
    Invalid { name: Str, value: Str, problem: ValueError },
    #[error("{kind}.session.timeout.ms must be greater than {kind}.heartbeat.interval.ms")]
    SessionTooShort { kind: &'static str },
    #[error("{name} must be at least {min}, see {property}")]
    BelowBound { name: String, min: i64, property: String },
    #[error("{name} must be at most {max}, see {property}")]
    AboveBound { name: String, max: i64, property: String },
}

/// Checks the keys and values of a group.
pub(crate) fn validate_group(set: &Configs) -> Result<(), GroupConfigError> {
    let known = group_configs();
    for (name, value) in set {
        let config = known.iter().find(|config| *config.name == **name);
        let config = config.ok_or_else(|| GroupConfigError::Unknown { name: name.clone() })?;
        check_value(config, value).map_err(|problem| GroupConfigError::Invalid {
            name: name.clone(),
            value: value.clone(),
            problem,
        })?;
    }
    for kind in ["consumer", "share", "streams"] {
        let number = |rest: &str| trimmed(set.get(&*format!("{kind}.{rest}"))?).parse::<i64>().ok();
        if let (Some(session), Some(heartbeat)) = (number("session.timeout.ms"), number("heartbeat.interval.ms"))
            && session <= heartbeat
        {
            return Err(GroupConfigError::SessionTooShort { kind });
        }
    }
    Ok(())
}

fn check_value(config: &GroupConfig, value: &str) -> Result<(), ValueError> {
    if let Some(broker) = config.broker_name.and_then(broker_config) {
        return match broker.validate(value) {
            // A group may exceed the range of the broker's own value: see `validate_bounds`.
            Err(_)
                if config.name == "share.delivery.count.limit"
                    && matches!(trimmed(value).parse(), Ok(2..=i32::MAX)) =>
            {
                Ok(())
            }
            checked => checked,
        };
    }
    read(config.kind, value)?;
    let text = trimmed(value);
    match config.name {
        "share.auto.offset.reset" if OffsetReset::parse(text).is_none() => Err(ValueError::OffsetReset),
        "share.isolation.level" if !["read_committed", "read_uncommitted"].contains(&text) => {
            Err(ValueError::IsolationLevel)
        }
        _ => Ok(()),
    }
}

/// Checks a value against the bounds that a broker's properties `group.*.min.*` and `group.*.max.*` set. `broker` has
/// the values of its properties.
pub fn validate_bounds<'a>(
    name: &str,
    value: &str,
    broker: impl Fn(&str) -> Option<&'a str>,
) -> Result<(), GroupConfigError> {
    let (Some((kind, rest)), Ok(value)) = (name.split_once('.'), trimmed(value).parse::<i64>()) else { return Ok(()) };
    let bound = |which: &str| {
        let property = format!("group.{kind}.{which}.{rest}");
        let number = broker(&property).and_then(|bound| trimmed(bound).parse::<i64>().ok());
        number.map(|number| (number, property))
    };
    match (bound("min"), bound("max")) {
        (Some((min, property)), _) if value < min => {
            Err(GroupConfigError::BelowBound { name: name.to_owned(), min, property })
        }
        (_, Some((max, property))) if value > max => {
            Err(GroupConfigError::AboveBound { name: name.to_owned(), max, property })
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(values: &[(&str, &str)]) -> Result<(), GroupConfigError> {
        validate_group(&values.iter().map(|(name, value)| (Str::from(*name), Str::from(*value))).collect())
    }

    #[test]
    fn the_table_has_kafkas_keys_with_valid_defaults() {
        let all = group_configs();
        assert_eq!(all.len(), 17);
        for config in &all {
            assert_eq!(check(&[(config.name, config.default)]), Ok(()), "{}", config.name);
        }
        let session = all.iter().find(|config| config.name == "consumer.session.timeout.ms").expect("a key");
        assert_eq!((session.default, session.broker_name), ("45000", Some("group.consumer.session.timeout.ms")));
    }

    #[test]
    fn invalid_values_are_refused() {
        assert!(check(&[("consumer.session.timeout.ms", "0")]).is_err());
        assert!(check(&[("consumer.session.timeout.ms", "soon")]).is_err());
        assert!(check(&[("session.timeout.ms", "45000")]).is_err());
        assert!(check(&[("share.auto.offset.reset", "none")]).is_err());
        let both = |session| [("consumer.session.timeout.ms", session), ("consumer.heartbeat.interval.ms", "5000")];
        assert_eq!((check(&both("5001")).is_ok(), check(&both("5000")).is_ok()), (true, false));
    }

    #[test]
    fn a_broker_sets_bounds() {
        let broker = |name: &str| match name {
            "group.consumer.min.session.timeout.ms" => Some("6000"),
            "group.consumer.max.session.timeout.ms" => Some("60000"),
            _ => None,
        };
        let check = |value| validate_bounds("consumer.session.timeout.ms", value, broker).is_ok();
        assert_eq!(["5999", "6000", "60000", "60001"].map(check), [false, true, true, false]);
        assert!(validate_bounds("share.isolation.level", "read_committed", broker).is_ok());
    }
}
