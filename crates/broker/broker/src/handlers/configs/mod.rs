//! The configurations of topics, brokers and groups: [`describe`] reads them, and [`alter`] changes them.
//!
//! Log levels and client metrics configurations are deliberately not supported.

pub mod alter;
pub mod describe;

use config::directories::{CORDONED, MOVE_RATE};
use config::{Config, secure};
use metadata::broker_configs::{ConfigType, UpdateMode, broker_config};
use metadata::{Change, ConfigResource};
use protocol::{ErrorCode, NodeId};

use crate::image::Subscriber;

/// An error code with its message.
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

/// Whether a running broker applies a new value of this property. It does so for every supported property that Kafka
/// can update cluster-wide, for key stores and trust stores, for cordoned log directories, and for the throttles of
/// replication and of moves between log directories.
fn is_applied_dynamically(name: &str) -> bool {
    let is_dynamic = broker_config(secure::without_prefix(name)).is_some_and(|it| it.update == UpdateMode::ClusterWide);
    (Config::acts_on(name) || secure::acts_on(name)) && is_dynamic
        || secure::is_of_stores(name)
        || [CORDONED, MOVE_RATE].contains(&name)
        || name.ends_with(".replication.throttled.rate")
}

/// Returns a metadata subscriber that logs a warning whenever a property is set for this broker that a running broker
/// does not apply. The parser of the configuration file warns in the same way.
pub(crate) fn warn_of_unapplied_configs(node: NodeId) -> Subscriber {
    let resources = [ConfigResource::cluster(), ConfigResource::broker(node)];
    Box::new(move |changed| {
        for change in changed.delta.changes.iter().map(|it| &it.change) {
            if let Change::Config { resource, name, value: Some(_) } = change
                && resources.contains(resource)
                && !is_applied_dynamically(name)
            {
                tracing::warn!(%node, %name, "a value was set that this version does not act on while it runs");
            }
        }
    })
}

/// The wire code of a `ConfigType`.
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

/// Checks that the name of a broker resource is the ID of this broker.
fn check_is_this_broker(name: &str, config: &Config) -> Result<(), ApiError> {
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
    fn only_supported_dynamic_properties_are_applied_while_running() {
        for name in ["log.retention.ms", "log.cleaner.threads", "max.connections", "producer.id.expiration.ms"] {
            assert!(is_applied_dynamically(name), "{name}");
        }
        for name in ["num.io.threads", "log.preallocate", "compression.gzip.level", "no.such.key"] {
            assert!(!is_applied_dynamically(name), "{name}");
        }
    }
}
