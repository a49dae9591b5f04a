//! Configurations of topics, brokers and groups: [`describe`] reads them, and [`alter`] changes them.
//!
//! Deliberately absent: log levels, and configurations of client metrics.

pub mod alter;
pub mod describe;

use config::directories::{CORDONED, MOVE_RATE};
use config::{Config, secure};
use metadata::broker_configs::{ConfigType, UpdateMode, broker_config};
use metadata::{Change, ConfigResource};
use protocol::{ErrorCode, NodeId};

use crate::image::Subscriber;

/// Why something is refused: an error code and a message.
type ApiError = (ErrorCode, String);

/// `ConfigResource.Type` of a topic.
const TOPIC: i8 = 2;
/// `ConfigResource.Type` of a broker.
const BROKER: i8 = 4;
/// `ConfigResource.Type` of the loggers of a broker.
const BROKER_LOGGER: i8 = 8;
/// `ConfigResource.Type` of client metrics.
const CLIENT_METRICS: i8 = 16;
/// `ConfigResource.Type` of a group.
const GROUP: i8 = 32;

/// Whether a broker applies a new value of this key while it runs. It does so for every property that it acts on and
/// that Kafka can change for the whole cluster.
fn counts_at_once(name: &str) -> bool {
    let is_dynamic = broker_config(secure::without_prefix(name)).is_some_and(|it| it.update == UpdateMode::ClusterWide);
    (Config::acts_on(name) || secure::acts_on(name)) && is_dynamic
        || secure::is_of_stores(name)
        || [CORDONED, MOVE_RATE].contains(&name)
        || name.ends_with(".replication.throttled.rate")
}

/// Logs a warning for each new value for this broker that it does not apply while it runs. The reader of a
/// configuration file does the same.
pub(crate) fn names_idle_values(node: NodeId) -> Subscriber {
    let resources = [ConfigResource::cluster(), ConfigResource::broker(node)];
    Box::new(move |changed| {
        for change in changed.delta.changes.iter().map(|it| &it.change) {
            if let Change::Config { resource, name, value: Some(_) } = change
                && resources.contains(resource)
                && !counts_at_once(name)
            {
                tracing::warn!(%node, %name, "a value was set that this version does not act on while it runs");
            }
        }
    })
}

/// The number that Kafka uses for a `ConfigType`.
const fn type_code(kind: ConfigType) -> i8 {
    match kind {
        ConfigType::Boolean => 1,
        ConfigType::String => 2,
        ConfigType::Int => 3,
        ConfigType::Short => 4,
        ConfigType::Long => 5,
        ConfigType::Double => 6,
        ConfigType::List => 7,
        ConfigType::Class => 8,
        ConfigType::Password => 9,
    }
}

/// Checks that a resource names this broker.
fn own_id(name: &str, config: &Config) -> Result<(), ApiError> {
    let invalid = |why| Err((ErrorCode::InvalidRequest, why));
    match name.parse::<i32>() {
        Err(_) => invalid(format!("'{name}' is not the id of a broker")),
        Ok(id) if id != config.node_id.0 => invalid(format!(
            "only broker {id} itself can answer for its configuration: this is broker {}",
            config.node_id
        )),
        Ok(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dynamic_properties_apply_while_a_broker_runs() {
        for name in ["log.retention.ms", "log.cleaner.threads", "max.connections", "producer.id.expiration.ms"] {
            assert!(counts_at_once(name), "{name}");
        }
        for name in ["num.io.threads", "log.preallocate", "compression.gzip.level", "no.such.key"] {
            assert!(!counts_at_once(name), "{name}");
        }
    }
}
