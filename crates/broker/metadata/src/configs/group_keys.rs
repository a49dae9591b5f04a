//! The configuration of groups: the 17 keys of Kafka 4.3.1. Those of consumer groups act, the others are only kept.
//!
//! Most keys have the name of a broker's property without `group.` at its beginning. They inherit its value, and its
//! type and range are theirs.

use crate::broker_configs::{ConfigType, broker_config};
use crate::config_value::{read, trimmed};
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
const OWN: &[(&str, ConfigType, &str)] = &[
    ("share.auto.offset.reset", ConfigType::String, "latest"),
    ("share.isolation.level", ConfigType::String, "read_uncommitted"),
    ("share.renew.acknowledge.enable", ConfigType::Boolean, "true"),
];

/// All keys of a group, in the order of their names.
pub fn group_configs() -> Vec<GroupConfig> {
    let inherited = INHERITED.iter().filter_map(|broker_name| {
        let broker = broker_config(broker_name)?;
        let name = broker_name.strip_prefix("group.")?;
        Some(GroupConfig { name, kind: broker.kind, default: broker.default?, broker_name: Some(broker_name) })
    });
    let own = OWN.iter().map(|(name, kind, default)| GroupConfig { name, kind: *kind, default, broker_name: None });
    let mut all: Vec<GroupConfig> = inherited.chain(own).collect();
    all.sort_unstable_by_key(|config| config.name);
    all
}

/// Checks the keys and values of a group.
pub fn check_group(set: &Configs) -> Result<(), String> {
    let known = group_configs();
    for (name, value) in set {
        let config = known.iter().find(|config| *config.name == **name);
        let config = config.ok_or_else(|| format!("unknown group config name: {name}"))?;
        check_value(config, value).map_err(|why| format!("invalid value {value} for configuration {name}: {why}"))?;
    }
    for kind in ["consumer", "share", "streams"] {
        let number = |rest: &str| trimmed(set.get(&*format!("{kind}.{rest}"))?).parse::<i64>().ok();
        if let (Some(session), Some(heartbeat)) = (number("session.timeout.ms"), number("heartbeat.interval.ms"))
            && session <= heartbeat
        {
            return Err(format!("{kind}.session.timeout.ms must be greater than {kind}.heartbeat.interval.ms"));
        }
    }
    Ok(())
}

fn check_value(config: &GroupConfig, value: &str) -> Result<(), String> {
    if let Some(broker) = config.broker_name.and_then(broker_config) {
        return broker.check(value);
    }
    read(config.kind, value)?;
    let text = trimmed(value);
    match config.name {
        "share.auto.offset.reset" if !["latest", "earliest"].contains(&text) && !text.starts_with("by_duration:P") => {
            Err("must be latest, earliest or by_duration: and a duration such as P1DT2H".to_owned())
        }
        "share.isolation.level" if !["read_committed", "read_uncommitted"].contains(&text) => {
            Err("must be read_committed or read_uncommitted".to_owned())
        }
        _ => Ok(()),
    }
}

/// Checks a value against the bounds that a broker's properties `group.*.min.*` and `group.*.max.*` set. `broker` has
/// the values of its properties.
pub fn check_bounds<'a>(name: &str, value: &str, broker: impl Fn(&str) -> Option<&'a str>) -> Result<(), String> {
    let (Some((kind, rest)), Ok(value)) = (name.split_once('.'), trimmed(value).parse::<i64>()) else { return Ok(()) };
    let bound = |which: &str| {
        let property = format!("group.{kind}.{which}.{rest}");
        let number = broker(&property).and_then(|bound| trimmed(bound).parse::<i64>().ok());
        number.map(|number| (number, property))
    };
    match (bound("min"), bound("max")) {
        (Some((min, property)), _) if value < min => Err(format!("{name} must be at least {min}, see {property}")),
        (_, Some((max, property))) if value > max => Err(format!("{name} must be at most {max}, see {property}")),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use protocol::Str;

    use super::*;

    fn check(values: &[(&str, &str)]) -> Result<(), String> {
        check_group(&values.iter().map(|(name, value)| (Str::from(*name), Str::from(*value))).collect())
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
        let check = |value| check_bounds("consumer.session.timeout.ms", value, broker).is_ok();
        assert_eq!(["5999", "6000", "60000", "60001"].map(check), [false, true, true, false]);
        assert!(check_bounds("share.isolation.level", "read_committed", broker).is_ok());
    }
}
