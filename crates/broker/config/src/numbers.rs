//! The properties whose value is one number.

use metadata::broker_configs::broker_config;
use metadata::config_value::{ValueError, trimmed};

macro_rules! numbers {
    ($($(#[$doc:meta])* $field:ident = $name:literal, $default:expr;)*) => {
        /// The properties whose value is one number, with Kafka's defaults.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub struct Numbers {
            $($(#[$doc])* #[doc = concat!("`", $name, "`, default ", stringify!($default), ".")] pub $field: i64,)*
        }

        impl Default for Numbers {
            fn default() -> Self {
                Self { $($field: $default,)* }
            }
        }

        impl Numbers {
            /// The names of these properties.
            pub const NAMES: &'static [&'static str] = &[$($name,)*];

            pub(crate) fn field(&mut self, name: &str) -> Option<&mut i64> {
                match name {
                    $($name => Some(&mut self.$field),)*
                    _ => None,
                }
            }

            /// The value of a property by its name.
            pub fn get(&self, name: &str) -> Option<i64> {
                match name {
                    $($name => Some(self.$field),)*
                    _ => None,
                }
            }
        }
    };
}

numbers! {
    /// The number of partitions of a topic that was created without one.
    num_partitions = "num.partitions", 1;
    /// The number of replicas of a topic that was created without one.
    default_replication_factor = "default.replication.factor", 1;
    /// How many replicas must be in sync before an append with acks=all is accepted and the high watermark advances.
    min_insync_replicas = "min.insync.replicas", 1;

    /// The size at which a segment is closed and the next one begins.
    log_segment_bytes = "log.segment.bytes", 1 << 30;
    /// The number of bytes between two entries of an offset index.
    log_index_interval_bytes = "log.index.interval.bytes", 4096;
    /// The largest size of an index.
    log_index_size_max_bytes = "log.index.size.max.bytes", 10 << 20;
    /// After how many records an append is flushed before it completes.
    log_flush_interval_messages = "log.flush.interval.messages", i64::MAX;
    /// The time between two searches for expired records.
    log_retention_check_interval_ms = "log.retention.check.interval.ms", 300_000;
    /// The time until the first such search, and until the first checkpoint of recovery points.
    log_initial_task_delay_ms = "log.initial.task.delay.ms", 30_000;
    /// The time until segments and directories of partitions that are out of use are deleted.
    log_segment_delete_delay_ms = "log.segment.delete.delay.ms", 60_000;
    /// The largest size of a batch, including its header.
    message_max_bytes = "message.max.bytes", 1_048_588;
    /// How many logs are compacted at the same time.
    log_cleaner_threads = "log.cleaner.threads", 1;
    /// The memory for the keys of the logs that are being compacted.
    log_cleaner_dedupe_buffer_size = "log.cleaner.dedupe.buffer.size", 128 << 20;
    /// The memory for reading and writing these logs.
    log_cleaner_io_buffer_size = "log.cleaner.io.buffer.size", 512 << 10;
    /// The time between two searches for a log to compact.
    log_cleaner_backoff_ms = "log.cleaner.backoff.ms", 15_000;
    /// How long a producer is remembered after its last batch.
    producer_id_expiration_ms = "producer.id.expiration.ms", 86_400_000;
    /// The time between two searches for producers to forget.
    producer_id_expiration_check_interval_ms = "producer.id.expiration.check.interval.ms", 600_000;
    /// How far the timestamp of a record may be ahead of the broker's clock.
    log_message_timestamp_after_max_ms = "log.message.timestamp.after.max.ms", 3_600_000;
    /// The time between two checkpoints of recovery points and log starts.
    log_flush_offset_checkpoint_interval_ms = "log.flush.offset.checkpoint.interval.ms", 60_000;
    /// The time between two checkpoints of high watermarks.
    replica_high_watermark_checkpoint_interval_ms = "replica.high.watermark.checkpoint.interval.ms", 5_000;

    /// How long a follower may lag before it leaves the ISR.
    replica_lag_time_max_ms = "replica.lag.time.max.ms", 30_000;
    /// The longest time that a leader may delay the response to a follower's fetch.
    replica_fetch_wait_max_ms = "replica.fetch.wait.max.ms", 500;
    /// The number of bytes that a follower's fetch waits for.
    replica_fetch_min_bytes = "replica.fetch.min.bytes", 1;
    /// The largest number of bytes from one partition in a fetch response.
    replica_fetch_max_bytes = "replica.fetch.max.bytes", 1 << 20;
    /// The largest number of bytes in a fetch response.
    replica_fetch_response_max_bytes = "replica.fetch.response.max.bytes", 10 << 20;
    /// The pause of a partition after a failed fetch.
    replica_fetch_backoff_ms = "replica.fetch.backoff.ms", 1_000;
    /// After how long without a response the connection to a leader is closed.
    replica_socket_timeout_ms = "replica.socket.timeout.ms", 30_000;

    /// The time between two heartbeats to the controller.
    broker_heartbeat_interval_ms = "broker.heartbeat.interval.ms", 2_000;
    /// After how long without a heartbeat a broker is fenced.
    broker_session_timeout_ms = "broker.session.timeout.ms", 9_000;
    /// How long a broker tries to register.
    initial_broker_registration_timeout_ms = "initial.broker.registration.timeout.ms", 60_000;
    /// After how long without a response the connection to a controller is closed.
    controller_socket_timeout_ms = "controller.socket.timeout.ms", 30_000;
    /// After how long without a response the connection to a broker is closed.
    request_timeout_ms = "request.timeout.ms", 30_000;

    /// The election timeout. A random time of up to the same length is added.
    controller_quorum_election_timeout_ms = "controller.quorum.election.timeout.ms", 1_000;
    /// After how long without a successful fetch a follower starts an election.
    controller_quorum_fetch_timeout_ms = "controller.quorum.fetch.timeout.ms", 2_000;
    /// The longest time that a successor waits after the leader has resigned.
    controller_quorum_election_backoff_max_ms = "controller.quorum.election.backoff.max.ms", 1_000;
    /// After how long without a response the connection to another node of the quorum is closed.
    controller_quorum_request_timeout_ms = "controller.quorum.request.timeout.ms", 2_000;
    /// The pause after a failed request to another node of the quorum.
    controller_quorum_retry_backoff_ms = "controller.quorum.retry.backoff.ms", 20;
    /// How long the quorum's leader waits for further records before it appends a batch.
    controller_quorum_append_linger_ms = "controller.quorum.append.linger.ms", 25;
    /// The largest number of bytes in the response to a fetch of the metadata log.
    controller_quorum_fetch_max_bytes = "controller.quorum.fetch.max.bytes", 1 << 20;
    /// The size of a segment of the metadata log.
    metadata_log_segment_bytes = "metadata.log.segment.bytes", 1 << 30;
    /// After how many bytes of the metadata log a snapshot is written.
    metadata_log_max_record_bytes_between_snapshots = "metadata.log.max.record.bytes.between.snapshots", 20 << 20;
    /// After how much time a snapshot is written; 0: time does not matter.
    metadata_log_max_snapshot_interval_ms = "metadata.log.max.snapshot.interval.ms", 3_600_000;
    /// The size of the metadata log and its snapshots from which on the oldest are deleted; -1: no limit.
    metadata_max_retention_bytes = "metadata.max.retention.bytes", 100 << 20;
    /// The age from which on snapshots of the metadata and the records below them are deleted; -1: no limit.
    metadata_max_retention_ms = "metadata.max.retention.ms", 604_800_000;
    /// The largest number of bytes in one piece of a snapshot.
    controller_quorum_fetch_snapshot_max_bytes = "controller.quorum.fetch.snapshot.max.bytes", 1 << 20;
    /// The time between two NoOp records of the active controller; 0: it writes none.
    metadata_max_idle_interval_ms = "metadata.max.idle.interval.ms", 500;
    /// The time between two checks whether preferred leaders should lead again.
    leader_imbalance_check_interval_seconds = "leader.imbalance.check.interval.seconds", 300;

    /// How long the first rebalance of a group waits for further members.
    group_initial_rebalance_delay_ms = "group.initial.rebalance.delay.ms", 3_000;
    /// The shortest session that a member of a classic group may choose.
    group_min_session_timeout_ms = "group.min.session.timeout.ms", 6_000;
    /// The longest session that a member of a classic group may choose.
    group_max_session_timeout_ms = "group.max.session.timeout.ms", 1_800_000;
    /// The largest number of members of a classic group.
    group_max_size = "group.max.size", 2_147_483_647;
    /// The session of a member of a consumer group (KIP-848), unless the group has its own.
    group_consumer_session_timeout_ms = "group.consumer.session.timeout.ms", 45_000;
    /// The shortest session that a consumer group may have.
    group_consumer_min_session_timeout_ms = "group.consumer.min.session.timeout.ms", 45_000;
    /// The longest session that a consumer group may have.
    group_consumer_max_session_timeout_ms = "group.consumer.max.session.timeout.ms", 60_000;
    /// The time between two heartbeats of a member of a consumer group, unless the group has its own.
    group_consumer_heartbeat_interval_ms = "group.consumer.heartbeat.interval.ms", 5_000;
    /// The shortest time between two heartbeats that a consumer group may have.
    group_consumer_min_heartbeat_interval_ms = "group.consumer.min.heartbeat.interval.ms", 5_000;
    /// The longest time between two heartbeats that a consumer group may have.
    group_consumer_max_heartbeat_interval_ms = "group.consumer.max.heartbeat.interval.ms", 15_000;
    /// The shortest time between two assignments of a consumer group, unless the group has its own.
    group_consumer_assignment_interval_ms = "group.consumer.assignment.interval.ms", 1_000;
    /// The lower bound of a consumer group's own time between two assignments.
    group_consumer_min_assignment_interval_ms = "group.consumer.min.assignment.interval.ms", 0;
    /// The upper bound of a consumer group's own time between two assignments.
    group_consumer_max_assignment_interval_ms = "group.consumer.max.assignment.interval.ms", 15_000;
    /// The largest number of members of a consumer group.
    group_consumer_max_size = "group.consumer.max.size", 2_147_483_647;
    /// The time after which the regular expressions of a consumer group are matched against all topics again.
    group_consumer_regex_refresh_interval_ms = "group.consumer.regex.refresh.interval.ms", 600_000;
    /// How long a response of a group waits until its records are committed.
    offsets_commit_timeout_ms = "offsets.commit.timeout.ms", 5_000;
    /// The largest size of the metadata beside a committed offset.
    offset_metadata_max_bytes = "offset.metadata.max.bytes", 4_096;
    /// How long the offsets of a group without members are kept.
    offsets_retention_minutes = "offsets.retention.minutes", 10_080;
    /// The time between two searches for expired offsets.
    offsets_retention_check_interval_ms = "offsets.retention.check.interval.ms", 600_000;
    /// How many bytes of the log a coordinator reads at once after an election.
    offsets_load_buffer_size = "offsets.load.buffer.size", 5_242_880;
    /// The number of partitions with which `__consumer_offsets` is created.
    offsets_topic_num_partitions = "offsets.topic.num.partitions", 50;
    /// The number of replicas with which `__consumer_offsets` is created.
    offsets_topic_replication_factor = "offsets.topic.replication.factor", 3;
    /// The size of a segment of `__consumer_offsets`.
    offsets_topic_segment_bytes = "offsets.topic.segment.bytes", 104_857_600;

    /// The longest timeout that a producer may choose for its transactions.
    transaction_max_timeout_ms = "transaction.max.timeout.ms", 900_000;
    /// The time between two searches for transactions that take too long.
    transaction_abort_interval_ms = "transaction.abort.timed.out.transaction.cleanup.interval.ms", 10_000;
    /// How long a transactional id without transactions is kept.
    transactional_id_expiration_ms = "transactional.id.expiration.ms", 604_800_000;
    /// The time between two searches for transactional ids that have expired.
    transaction_expiry_interval_ms = "transaction.remove.expired.transaction.cleanup.interval.ms", 3_600_000;
    /// The number of partitions with which `__transaction_state` is created.
    transaction_state_log_num_partitions = "transaction.state.log.num.partitions", 50;
    /// The number of replicas with which `__transaction_state` is created.
    transaction_state_log_replication_factor = "transaction.state.log.replication.factor", 3;
    /// How many replicas of `__transaction_state` must be in sync.
    transaction_state_log_min_isr = "transaction.state.log.min.isr", 2;
    /// The size of a segment of `__transaction_state`.
    transaction_state_log_segment_bytes = "transaction.state.log.segment.bytes", 104_857_600;
    /// How long a request waits at its coordinator while the transaction before it ends.
    add_partitions_to_txn_retry_backoff_max_ms = "add.partitions.to.txn.retry.backoff.max.ms", 100;

    /// The largest size of a request.
    socket_request_max_bytes = "socket.request.max.bytes", 104_857_600;
    /// The largest number of open connections from clients. Connections to controllers are counted separately.
    max_connections = "max.connections", 2_147_483_647;
    /// The largest number of open connections from one host.
    max_connections_per_ip = "max.connections.per.ip", 2_147_483_647;
    /// After how long an idle connection is closed.
    connections_max_idle_ms = "connections.max.idle.ms", 600_000;
    /// How many requests of one connection are processed at the same time (Wavetank's own property; in Kafka it is
    /// one).
    connection_requests_max = "wavetank.connection.requests.max", 100;
    /// The largest number of bytes in a fetch response, for consumers and followers.
    fetch_max_bytes = "fetch.max.bytes", 57_671_680;
    /// The largest number of partitions in a response to DescribeTopicPartitions.
    max_request_partition_size_limit = "max.request.partition.size.limit", 2_000;
    /// The number of fetch sessions in the cache (KIP-227).
    max_incremental_fetch_session_cache_slots = "max.incremental.fetch.session.cache.slots", 1_000;
    /// The number of shards that own the partitions (Wavetank's own property).
    shards = "wavetank.shards", 1;
    /// How many of its newest bytes each log keeps in memory (Wavetank's own property).
    log_tail_bytes = "wavetank.log.tail.bytes", 1_048_576;
    /// How fast the scrubber verifies a broker's logs; 0 turns it off (Wavetank's own property).
    log_scrub_bytes_per_second = "wavetank.log.scrub.bytes.per.second", 4_194_304;
    /// The pause before each pass of the scrubber (Wavetank's own property).
    log_scrub_pause_ms = "wavetank.log.scrub.pause.ms", 10_000;
    /// The feature level with which a new cluster begins (in Kafka: `kafka-storage format --feature`). 1 keeps eligible
    /// leader replicas (KIP-966), 0 does not. An existing cluster has its own level.
    elr_version = "wavetank.eligible.leader.replicas.version", 1;
    /// The level of `metadata.version` with which a new cluster begins (in Kafka: `kafka-storage format
    /// --release-version`): 7 is 3.3, 30 is 4.3. An existing cluster has its own level.
    metadata_version = "wavetank.metadata.version", 30;
    /// The level of `transaction.version` with which a new cluster begins. An existing cluster has its own level.
    transaction_version = "wavetank.transaction.version", 2;
}

/// Kafka has a lower limit for these sizes, so that clusters do not open too many files. A simulated log must begin a
/// new segment within seconds, so a node accepts any size.
const SEGMENT_SIZES: [&str; 2] = ["log.segment.bytes", "metadata.log.segment.bytes"];

/// Why the value of a property that takes a number is refused.
#[derive(PartialEq, Debug, thiserror::Error)]
pub enum NumberError {
    #[error(transparent)]
    Value(#[from] ValueError),
    #[error("must not be negative")]
    Negative,
}

/// Reads a number and checks it by Kafka's table. Wavetank's own properties are never negative.
pub fn number(name: &str, value: &str) -> Result<i64, NumberError> {
    let known = broker_config(name);
    if let Ok(bytes @ 1..=2_147_483_647) = trimmed(value).parse::<i64>()
        && SEGMENT_SIZES.contains(&name)
    {
        return Ok(bytes);
    }
    if let Some(known) = known {
        known.validate(value)?;
    }
    match trimmed(value).parse::<i64>() {
        Ok(number) if number < 0 && known.is_none() => Err(NumberError::Negative),
        Ok(number) => Ok(number),
        Err(_) => Err(ValueError::NotWhole.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_segment_may_be_smaller_than_kafka_allows() {
        assert_eq!(number("log.segment.bytes", "2000"), Ok(2000));
        assert_eq!(number("metadata.log.segment.bytes", "4096"), Ok(4096));
        assert!(number("log.segment.bytes", "0").is_err());
        assert!(number("log.segment.bytes", "2147483648").is_err());
    }
}
