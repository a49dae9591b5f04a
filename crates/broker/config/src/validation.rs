//! Checks the value of one property by itself, without the rest of a configuration.

use std::collections::BTreeMap;

use metadata::configs::{self, ConfigProblem, Inherited};
use protocol::Str;

use super::Config;
use super::error::ConfigError;

/// Why a value is refused. The sentence leaves out the name and the value, which the caller knows.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RefusedValue {
    /// The value does not have the form that its property needs.
    #[error("{problem}")]
    Invalid { problem: String },
    /// A topic cannot have the key.
    #[error(transparent)]
    Key(ConfigProblem),
}

/// Checks the value of a node's property.
pub fn of_node(name: &str, value: &str) -> Result<(), RefusedValue> {
    let (_, errors) = Config::read([(name, value)]);
    for error in errors {
        if let ConfigError::Invalid { name: of, problem, .. } = error
            && of == name
        {
            return Err(RefusedValue::Invalid { problem });
        }
    }
    Ok(())
}

/// Checks the value of a topic's key.
pub fn of_topic(name: &str, value: &str) -> Result<(), RefusedValue> {
    let nothing = BTreeMap::new();
    let inherited = Inherited { broker: None, cluster: None, file: &nothing };
    match configs::check(&[(Str::from(name), Some(Str::from(value)))], inherited) {
        Ok(_) | Err(ConfigProblem::Conflict { .. }) => Ok(()),
        Err(ConfigProblem::Invalid { problem, .. }) => Err(RefusedValue::Invalid { problem }),
        Err(other) => Err(RefusedValue::Key(other)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_checked_as_a_node_checks_them() {
        assert_eq!(of_node("log.retention.ms", "-1"), Ok(()));
        assert_eq!(of_node("log.message.timestamp.type", "LogAppendTime"), Ok(()));
        assert_eq!(of_node("num.partitions", "two").unwrap_err().to_string(), "not a whole number");
        assert_eq!(of_node("replica.socket.timeout.ms", "300"), Ok(()), "less than the default wait of a fetch");
        assert!(of_node("compression.type", "lzma").is_err());
        assert_eq!(of_topic("retention.ms", "-1"), Ok(()));
        assert!(of_topic("min.insync.replicas", "0").is_err());
    }
}
