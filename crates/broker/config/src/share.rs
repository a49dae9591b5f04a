//! The properties of share groups (KIP-932): those of a node, and the values in force for one group.

use std::time::Duration;

use metadata::broker_configs::broker_config;
use metadata::feature::SHARE_VERSION;
use metadata::{ConfigResource, Image};
use protocol::Str;

use super::Config;
use super::values::BrokerValues;

pub use super::share_names::{LEVEL_OF_NEW, NAMES};
pub use metadata::configs::OffsetReset;

/// Whether the cluster has share groups: `share.version` is at least 1.
pub fn is_enabled(image: &Image) -> bool {
    image.features().get(SHARE_VERSION).is_some_and(|level| *level > 0)
}

/// The value in force of one of Kafka's properties among [`NAMES`].
pub fn number(values: &BrokerValues<'_>, name: &str) -> i64 {
    values.value(name).and_then(|value| value.trim().parse().ok()).expect("checked when it was set")
}

/// The default of one of [`NAMES`].
pub fn default_of(name: &str) -> Option<i64> {
    match name {
        LEVEL_OF_NEW => Some(1),
        _ if NAMES.contains(&name) => broker_config(name)?.default?.parse().ok(),
        _ => None,
    }
}

/// `group.share.max.share.sessions`.
pub fn sessions_max(config: &Config) -> usize {
    config.number_of("group.share.max.share.sessions") as usize
}

/// What the share-partitions of one group obey: the group's own values within the bounds of the broker, or else those
/// of the broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct GroupSettings {
    /// `share.record.lock.duration.ms`.
    pub lock_duration: Duration,
    /// `share.delivery.count.limit`.
    pub delivery_limit: i16,
    /// `share.partition.max.record.locks`.
    pub record_locks_max: i64,
    /// `share.auto.offset.reset`.
    pub offset_reset: OffsetReset,
    /// Whether `share.isolation.level` is `read_committed`.
    pub reads_committed: bool,
    /// `share.renew.acknowledge.enable`.
    pub may_renew: bool,
}

impl GroupSettings {
    pub fn of(image: &Image, config: &Config, group: &Str) -> Self {
        let values = BrokerValues::new(image, config);
        let configs = image.configs(&ConfigResource::group(group.clone()));
        let own = |name: &str| Some(configs?.get(name)?.trim());
        let bounded = |property: &str| {
            let key = &property["group.".len()..];
            let Some(value) = own(key).and_then(|value| value.parse::<i64>().ok()) else {
                return number(&values, property);
            };
            let bound = |which: &str| number(&values, &property.replacen("share.", which, 1));
            value.max(bound("share.min.")).min(bound("share.max."))
        };
        Self {
            lock_duration: Config::ms(bounded("group.share.record.lock.duration.ms")),
            delivery_limit: i16::try_from(bounded("group.share.delivery.count.limit")).expect("at most 25"),
            record_locks_max: bounded("group.share.partition.max.record.locks"),
            offset_reset: own("share.auto.offset.reset").and_then(OffsetReset::parse).unwrap_or(OffsetReset::Latest),
            reads_committed: own("share.isolation.level") == Some("read_committed"),
            may_renew: own("share.renew.acknowledge.enable").is_none_or(|value| value.eq_ignore_ascii_case("true")),
        }
    }
}
