//! The conditions that trigger some injected bugs. Only injected code uses them.

use config::Config;
use metadata::{Image, LeaderRecovery};
use protocol::{Now, TopicPartition};

/// Whether `producer.id.expiration.ms` is below an hour.
pub(crate) fn is_expiration_short(config: &Config) -> bool {
    config.numbers.producer_id_expiration_ms < 3_600_000
}

/// Whether the wall clock has jumped relative to the monotonic clock. In a simulation both start at a whole minute.
pub(crate) fn is_stepped(now: Now) -> bool {
    (now.wall.0 - (now.mono.0 / 1_000_000).cast_signed()) % 60_000 != 0
}

/// Whether the leader of a partition was elected uncleanly, and has not yet reported its recovery (KIP-704).
pub fn is_recovering(image: &Image, partition: &TopicPartition) -> bool {
    image.partition_named(partition).is_some_and(|it| it.recovery == LeaderRecovery::Recovering)
}

/// Events that have happened to any replica of a shard.
#[derive(Clone, Copy, Default)]
pub struct Past {
    pub has_removal: bool,
    pub has_disk_error: bool,
    pub has_new_defaults: bool,
}
