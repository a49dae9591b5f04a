//! The configuration of the clients of a scenario.

use std::time::Duration;

use client::{Acks, AutoOffsetReset, ClientConfig, IsolationLevel, ProducerLimits};
use runtime::Address;
use scenario::timers::client_config;
use scenario::{Effective, Load, OffsetReset, Scenario, Shape, Work, client_host};

/// The configuration of a client.
pub fn config(scenario: &Scenario, name: &str, bootstrap: Vec<Address>) -> ClientConfig {
    let mut config = client_config(scenario.cluster.timers, name, bootstrap);
    config.auto_offset_reset = AutoOffsetReset::Earliest;
    // A pipeline has no key for its batches, so they must fit every topic that it writes.
    let effective = Effective::of(scenario);
    let copies = scenario.loads.iter().filter_map(|load| scenario.topic(&load.options.copies_to.as_ref()?.value));
    let limits = copies.map(|topic| effective.max_batch_bytes(topic));
    config.batch_size = limits.fold(config.batch_size as u64, u64::min) as usize;
    config
}

/// The configuration of a load's client, which is counted from 0.
pub(crate) fn config_of_client(scenario: &Scenario, load: &Load, client: u32, bootstrap: &[Address]) -> ClientConfig {
    let mut config = config_of(load, config(scenario, &client_host(&load.name.value, client), bootstrap.to_vec()));
    config.client_rack = scenario.client_rack(load, client).into();
    config
}

/// What all clients of a load have in common.
pub fn config_of(load: &Load, mut config: ClientConfig) -> ClientConfig {
    if let Work::Produce(produce) = &load.work {
        config.acks = match produce.acks {
            0 => Acks::None,
            1 => Acks::Leader,
            _ => Acks::All,
        };
        config.linger = Duration::from_nanos(produce.linger);
        config.batch_size = usize::try_from(produce.batch).unwrap_or(usize::MAX);
        config.delivery_timeout = Duration::from_nanos(produce.timeout);
        config.max_in_flight_requests_per_connection = usize::try_from(produce.in_flight).unwrap_or(1);
        config.enable_idempotence = produce.idempotent;
    }
    let options = &load.options;
    config.compression = options.compression;
    if options.shape.handling.reset == OffsetReset::Latest {
        config.auto_offset_reset = AutoOffsetReset::Latest;
    }
    config.max_partition_fetch_bytes = i32::try_from(options.fetch).unwrap_or(i32::MAX);
    config.epoch_per_transaction = options.version >= 2;
    config.enable_auto_commit = !options.transacts() && options.shape.handling.commit.is_none();
    if options.reads_committed {
        config.isolation_level = IsolationLevel::ReadCommitted;
    }
    if options.fetch_wait > 0 {
        config.fetch_max_wait = Duration::from_nanos(options.fetch_wait).max(Duration::from_millis(1));
        config.request_timeout = config.request_timeout.max(config.fetch_max_wait * 2);
    }
    if options.shape.request_timeout > 0 {
        config.request_timeout = Duration::from_nanos(options.shape.request_timeout).max(Duration::from_millis(1));
    }
    if let Some(backoff) = options.shape.backoff {
        config.retry_backoff = Duration::from_nanos(backoff).max(Duration::from_millis(1));
        config.retry_backoff_max = config.retry_backoff;
    }
    let bytes = |size: Option<u64>, usual| size.map_or(usual, |size| i32::try_from(size).unwrap_or(i32::MAX));
    config.fetch_min_bytes = bytes(options.shape.fetch_min, config.fetch_min_bytes);
    config.fetch_max_bytes = bytes(options.shape.fetch_max, config.fetch_max_bytes);
    if options.transaction_timeout > 0 {
        config.transaction_timeout = Duration::from_nanos(options.transaction_timeout).max(Duration::from_millis(1));
    }
    options.shape.configure(&mut config);
    config
}

/// The properties of a load's producers that a [`ClientConfig`] does not have.
pub(crate) fn limits_of(scenario: &Scenario, shape: &Shape) -> ProducerLimits {
    let mut limits = ProducerLimits {
        max_block: shape.number("max.block.ms").map(Duration::from_millis),
        retries: shape.number("retries").and_then(|retries| u32::try_from(retries).ok()),
        switches_with_each_batch: shape.switches_with_each_batch,
        ..ProducerLimits::default()
    };
    // In a scaled timeline, a batch and a buffer each represent many real ones, and not in the same proportion.
    limits.reserves_whole_batches = scenario.cluster.conduct().is_kafka() && scenario.scale.applied().is_none();
    // Beside Wavetank's broker, the guard `resent-batch` stands in for this.
    limits.resends_refused_batches = scenario.cluster.conduct().is_kafka() && scenario.traced_broker().is_some();
    limits
}
