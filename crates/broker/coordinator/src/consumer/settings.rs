//! The configuration of one group: its own values within the bounds of the broker, or else those of the broker.

use std::time::Duration;

use metadata::ConfigResource;
use protocol::Str;

use crate::config::Bounded;
use crate::core::Core;

/// `consumer.session.timeout.ms`.
pub fn session(core: &Core, group: &Str) -> Duration {
    value(core, group, "consumer.session.timeout.ms", core.config.consumer.session)
}

/// `consumer.heartbeat.interval.ms`.
pub fn heartbeat(core: &Core, group: &Str) -> Duration {
    value(core, group, "consumer.heartbeat.interval.ms", core.config.consumer.heartbeat)
}

/// `consumer.assignment.interval.ms`.
pub fn assignment_interval(core: &Core, group: &Str) -> Duration {
    value(core, group, "consumer.assignment.interval.ms", core.config.consumer.assignment_interval)
}

/// The value in force of the key `name`.
pub fn value(core: &Core, group: &Str, name: &str, broker: Bounded) -> Duration {
    let configs = core.image.configs(&ConfigResource::group(group.clone()));
    let own = configs.and_then(|configs| configs.get(name)).and_then(|value| value.trim().parse().ok());
    own.map_or(broker.default, |own| Duration::from_millis(own).max(broker.min).min(broker.max))
}
