//! Builds the configuration of each kind of coordinator from the broker's properties.

use std::time::Duration;

use config::values::BrokerValues;
use config::{Config, assignor, share};
use coordinator::config::{Bounded, ClassicConfig, ConsumerConfig, Migration};
use coordinator::{share_groups, share_state};
use instrument::Scale;
use metadata::Image;
use metadata::feature::GROUP_VERSION;
use protocol::Str;
use protocol::topics::{OFFSETS_TOPIC, SHARE_GROUPS_TOPIC, TRANSACTIONS_TOPIC};

use crate::shard::rules;

/// The configuration of the transaction coordinators on this node.
pub(crate) fn transaction_settings(image: &Image, config: &Config) -> coordinator::transactions::Config {
    let numbers = &config.numbers;
    coordinator::transactions::Config {
        timeout_max: Config::ms(numbers.transaction_max_timeout_ms),
        timeout_check: Config::ms(numbers.transaction_abort_interval_ms),
        id_expiration: Config::ms(numbers.transactional_id_expiration_ms),
        expiration_check: Config::ms(numbers.transaction_expiry_interval_ms),
        hold: Config::ms(numbers.add_partitions_to_txn_retry_backoff_max_ms.min(numbers.request_timeout_ms)),
        append_timeout: Config::ms(numbers.request_timeout_ms),
        batch_max: rules::max_batch(image, config, &Str::from_static(TRANSACTIONS_TOPIC)),
        ..coordinator::transactions::Config::default()
    }
}

/// The configuration of the group coordinators on this node.
pub fn settings(image: &Image, config: &Config) -> coordinator::Config {
    let numbers = &config.numbers;
    let values = BrokerValues::new(image, config);
    let list = |name| values.value(name).unwrap_or_default().split(',').map(str::trim);
    let size = |number: i64| usize::try_from(number).unwrap_or(usize::MAX);
    let bounded =
        |default, min, max| Bounded { default: Config::ms(default), min: Config::ms(min), max: Config::ms(max) };
    let minutes = u64::try_from(numbers.offsets_retention_minutes).unwrap_or(u64::MAX);

    coordinator::Config {
        commit_timeout: Config::ms(numbers.offsets_commit_timeout_ms),
        offset_metadata_max: size(numbers.offset_metadata_max_bytes),
        offsets_retention: Scale::OffsetsRetentionMs.limit_time(Duration::from_secs(minutes.saturating_mul(60))),
        offsets_check_interval: Config::ms(numbers.offsets_retention_check_interval_ms),
        batch_max: rules::max_batch(image, config, &Str::from_static(OFFSETS_TOPIC)),
        classic: ClassicConfig {
            session_min: Config::ms(numbers.group_min_session_timeout_ms.max(0)),
            session_max: Config::ms(numbers.group_max_session_timeout_ms),
            size_max: size(numbers.group_max_size),
            initial_rebalance_delay: Config::ms(numbers.group_initial_rebalance_delay_ms.max(0)),
        },
        consumer: ConsumerConfig {
            enabled: image.features().get(GROUP_VERSION).is_some_and(|level| *level > 0)
                && list("group.coordinator.rebalance.protocols").any(|word| word == "consumer"),
            session: bounded(
                numbers.group_consumer_session_timeout_ms,
                numbers.group_consumer_min_session_timeout_ms,
                numbers.group_consumer_max_session_timeout_ms,
            ),
            heartbeat: bounded(
                numbers.group_consumer_heartbeat_interval_ms,
                numbers.group_consumer_min_heartbeat_interval_ms,
                numbers.group_consumer_max_heartbeat_interval_ms,
            ),
            assignment_interval: bounded(
                values.number("group.consumer.assignment.interval.ms"),
                numbers.group_consumer_min_assignment_interval_ms,
                numbers.group_consumer_max_assignment_interval_ms,
            ),
            size_max: size(numbers.group_consumer_max_size),
            assignors: list("group.consumer.assignors").filter_map(assignor).collect(),
            migration: values
                .value("group.consumer.migration.policy")
                .and_then(Migration::named)
                .unwrap_or(Migration::Bidirectional),
            regex_refresh: Config::ms(numbers.group_consumer_regex_refresh_interval_ms),
        },
    }
}

/// The configuration of the share groups that this node coordinates.
pub(crate) fn share_group_settings(image: &Image, config: &Config) -> share_groups::Config {
    let values = BrokerValues::new(image, config);
    let time = |name| Config::ms(share::number(&values, name));
    share_groups::Config {
        session: Bounded {
            default: time("group.share.session.timeout.ms"),
            min: time("group.share.min.session.timeout.ms"),
            max: time("group.share.max.session.timeout.ms"),
        },
        heartbeat: Bounded {
            default: time("group.share.heartbeat.interval.ms"),
            min: time("group.share.min.heartbeat.interval.ms"),
            max: time("group.share.max.heartbeat.interval.ms"),
        },
        assignment_interval: Bounded {
            default: time("group.share.assignment.interval.ms"),
            min: time("group.share.min.assignment.interval.ms"),
            max: time("group.share.max.assignment.interval.ms"),
        },
        size_max: usize::try_from(share::number(&values, "group.share.max.size")).unwrap_or(usize::MAX),
    }
}

/// The configuration of the share coordinators on this node.
pub(crate) fn share_state_settings(image: &Image, config: &Config) -> share_state::Config {
    let values = BrokerValues::new(image, config);
    let number = |name| share::number(&values, name);
    let updates = number("share.coordinator.snapshot.update.records.per.snapshot");
    share_state::Config {
        write_timeout: Config::ms(number("share.coordinator.write.timeout.ms")),
        updates_per_snapshot: u32::try_from(updates).unwrap_or(u32::MAX),
        prune_interval: Config::ms(number("share.coordinator.state.topic.prune.interval.ms")),
        renewal_interval: Config::ms(number("share.coordinator.cold.partition.snapshot.interval.ms")),
        batch_max: rules::max_batch(image, config, &Str::from_static(SHARE_GROUPS_TOPIC)),
    }
}
