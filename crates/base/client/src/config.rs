//! The settings of clients, under the names of Kafka's properties.

use std::time::Duration;

use protocol::batch::Codec;
use protocol::{ApiKey, Str};
use runtime::Address;
use transport::client::{ChannelOptions, ClientOptions};

use crate::backoff::Backoff;

/// When a record counts as acknowledged.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Acks {
    /// When it has been written to the connection. The producer never learns whether it was appended.
    None,
    /// When the leader has written it.
    Leader,
    /// When all in-sync replicas have written it.
    All,
}

impl Acks {
    /// The value in requests.
    pub const fn code(self) -> i16 {
        match self {
            Self::None => 0,
            Self::Leader => 1,
            Self::All => -1,
        }
    }
}

/// Where a consumer continues if its offset is out of range.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AutoOffsetReset {
    /// At the first offset.
    Earliest,
    /// At the end of the log.
    Latest,
    /// It stops reading the partition.
    None,
}

/// Which records a consumer reads.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IsolationLevel {
    /// All records below the high watermark.
    ReadUncommitted,
    /// No records of open or aborted transactions, and none after the first open transaction.
    ReadCommitted,
}

impl IsolationLevel {
    /// The value in requests.
    pub const fn code(self) -> i8 {
        match self {
            Self::ReadUncommitted => 0,
            Self::ReadCommitted => 1,
        }
    }
}

/// How the members of a consumer group share its partitions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum GroupProtocol {
    /// The members join and sync, and one of them assigns the partitions.
    Classic,
    /// The coordinator assigns the partitions (KIP-848).
    Consumer,
}

/// How the leader of a classic group assigns partitions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Assignor {
    /// Each member gets a range of each topic's partitions. All members revoke all partitions in a rebalance.
    Range,
    /// Members keep their partitions as far as the balance allows, and revoke only those that move (KIP-429).
    CooperativeSticky,
}

impl Assignor {
    /// The name in `partition.assignment.strategy`, which the members send.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Range => "range",
            Self::CooperativeSticky => "cooperative-sticky",
        }
    }
}

/// Which partition records without a key go to. Records with a key always go to the partition of their key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Partitioner {
    /// One partition until a batch is full, then a random one, favouring short queues (KIP-794).
    Sticky,
    /// Each partition in turn.
    RoundRobin,
}

/// Why a property cannot be set.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ConfigError {
    /// The client has no property of this name.
    #[error("unknown property {0}")]
    Unknown(String),
    /// The property cannot have this value.
    #[error("{name} cannot be {value:?}: {why}")]
    Value {
        /// The property.
        name: String,
        /// The value.
        value: String,
        /// The values that are possible.
        why: &'static str,
    },
}

/// The settings of a client. [`ClientConfig::new`] has Kafka's defaults. [`ClientConfig::fast`] has the timeouts of a
/// scenario with `timers = "fast"`, in which a failover takes seconds.
#[derive(Clone, Debug)]
pub struct ClientConfig {
    /// `bootstrap.servers`.
    pub bootstrap_servers: Vec<Address>,
    /// `client.id`.
    pub client_id: Str,
    /// `request.timeout.ms`: the client closes the connection if a request has no response after this time.
    pub request_timeout: Duration,
    /// `socket.connection.setup.timeout.ms`.
    pub connection_setup_timeout: Duration,
    /// `reconnect.backoff.ms`.
    pub reconnect_backoff: Duration,
    /// `reconnect.backoff.max.ms`.
    pub reconnect_backoff_max: Duration,
    /// `retry.backoff.ms`.
    pub retry_backoff: Duration,
    /// `retry.backoff.max.ms`.
    pub retry_backoff_max: Duration,
    /// `metadata.max.age.ms`.
    pub metadata_max_age: Duration,
    /// `default.api.timeout.ms`: how long an admin call is retried.
    pub default_api_timeout: Duration,

    /// `acks`.
    pub acks: Acks,
    /// `linger.ms`.
    pub linger: Duration,
    /// `batch.size` in bytes before compression. With 0 each record has a batch of its own.
    pub batch_size: usize,
    /// `buffer.memory`: the maximum size of all incomplete records. By default a send to a full buffer fails
    /// immediately.
    pub buffer_memory: usize,
    /// `max.request.size` in bytes, which also limits a record.
    pub max_request_size: usize,
    /// `enable.idempotence`: see [`ClientConfig::is_idempotent`]. The default is `false`, and Kafka's is `true`.
    pub enable_idempotence: bool,
    /// `max.in.flight.requests.per.connection`. With 1, the records of a partition always keep their order.
    pub max_in_flight_requests_per_connection: usize,
    /// `delivery.timeout.ms`: the longest time from a send to its outcome. By default the producer still waits for a
    /// request that is in flight when it expires.
    pub delivery_timeout: Duration,
    /// `compression.type`.
    pub compression: Codec,
    /// Which partition records without a key go to.
    pub partitioner: Partitioner,
    /// `transactional.id`, for a [`TransactionalProducer`](crate::TransactionalProducer).
    pub transactional_id: Option<Str>,
    /// `transaction.timeout.ms`.
    pub transaction_timeout: Duration,
    /// Whether to use transaction version 2 (KIP-890), which bumps the epoch after each transaction, if the cluster
    /// supports it.
    pub epoch_per_transaction: bool,

    /// `fetch.min.bytes`.
    pub fetch_min_bytes: i32,
    /// `fetch.max.bytes`.
    pub fetch_max_bytes: i32,
    /// `max.partition.fetch.bytes`.
    pub max_partition_fetch_bytes: i32,
    /// `fetch.max.wait.ms`.
    pub fetch_max_wait: Duration,
    /// `check.crcs`.
    pub check_crcs: bool,
    /// `auto.offset.reset`.
    pub auto_offset_reset: AutoOffsetReset,
    /// `client.rack`.
    pub client_rack: Str,
    /// `isolation.level`.
    pub isolation_level: IsolationLevel,

    /// `group.id`.
    pub group_id: Str,
    /// `group.instance.id`: makes the member static, so that it can be absent for up to the session timeout without a
    /// rebalance (KIP-345).
    pub group_instance_id: Option<Str>,
    /// `group.protocol`.
    pub group_protocol: GroupProtocol,
    /// `partition.assignment.strategy`, with the protocol `classic`.
    pub partition_assignment_strategy: Assignor,
    /// `group.remote.assignor`, with the protocol `consumer`.
    pub group_remote_assignor: Option<Str>,
    /// `session.timeout.ms`, with the protocol `classic`.
    pub session_timeout: Duration,
    /// `heartbeat.interval.ms`, with the protocol `classic`.
    pub heartbeat_interval: Duration,
    /// `max.poll.interval.ms`: how long the group waits for this member in a rebalance.
    pub max_poll_interval: Duration,
    /// `enable.auto.commit`.
    pub enable_auto_commit: bool,
    /// `auto.commit.interval.ms`.
    pub auto_commit_interval: Duration,
}

const fn millis(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

impl ClientConfig {
    /// Kafka's defaults, except that [`Self::enable_idempotence`] is off.
    pub fn new(client_id: impl Into<Str>, bootstrap_servers: Vec<Address>) -> Self {
        Self {
            bootstrap_servers,
            client_id: client_id.into(),
            request_timeout: millis(30_000),
            connection_setup_timeout: millis(10_000),
            reconnect_backoff: millis(50),
            reconnect_backoff_max: millis(1_000),
            retry_backoff: millis(100),
            retry_backoff_max: millis(1_000),
            metadata_max_age: millis(300_000),
            default_api_timeout: millis(60_000),
            acks: Acks::All,
            linger: millis(5),
            batch_size: 16_384,
            buffer_memory: 33_554_432,
            max_request_size: 1_048_576,
            enable_idempotence: false,
            max_in_flight_requests_per_connection: 5,
            delivery_timeout: millis(120_000),
            compression: Codec::None,
            partitioner: Partitioner::Sticky,
            transactional_id: None,
            transaction_timeout: millis(60_000),
            epoch_per_transaction: true,
            fetch_min_bytes: 1,
            fetch_max_bytes: 52_428_800,
            max_partition_fetch_bytes: 1_048_576,
            fetch_max_wait: millis(500),
            check_crcs: true,
            auto_offset_reset: AutoOffsetReset::Latest,
            client_rack: Str::EMPTY,
            isolation_level: IsolationLevel::ReadUncommitted,
            group_id: Str::EMPTY,
            group_instance_id: None,
            group_protocol: GroupProtocol::Classic,
            partition_assignment_strategy: Assignor::Range,
            group_remote_assignor: None,
            session_timeout: millis(45_000),
            heartbeat_interval: millis(3_000),
            max_poll_interval: millis(300_000),
            enable_auto_commit: true,
            auto_commit_interval: millis(5_000),
        }
    }

    /// The timeouts of a scenario with `timers = "fast"`, and one request in flight.
    pub fn fast(client_id: impl Into<Str>, bootstrap_servers: Vec<Address>) -> Self {
        Self {
            request_timeout: millis(1_000),
            connection_setup_timeout: millis(500),
            reconnect_backoff_max: millis(500),
            retry_backoff: millis(50),
            retry_backoff_max: millis(500),
            metadata_max_age: millis(10_000),
            default_api_timeout: millis(20_000),
            max_in_flight_requests_per_connection: 1,
            delivery_timeout: millis(20_000),
            transaction_timeout: millis(4_000),
            fetch_max_wait: millis(100),
            session_timeout: millis(3_000),
            heartbeat_interval: millis(200),
            max_poll_interval: millis(6_000),
            auto_commit_interval: millis(1_000),
            ..Self::new(client_id, bootstrap_servers)
        }
    }

    /// Sets a property by its name in Kafka.
    pub fn set(&mut self, name: &str, value: &str) -> Result<(), ConfigError> {
        let wrong = |why| ConfigError::Value { name: name.into(), value: value.into(), why };
        let number = || value.parse::<u64>().map_err(|_| wrong("a whole number, 0 or more"));
        let time = || number().map(millis);
        let size = || number().map(|number| number as usize);
        let narrow = || value.parse::<i32>().map_err(|_| wrong("a whole number of 32 bits"));
        match name {
            "bootstrap.servers" => {
                let servers: Option<Vec<Address>> = value.split(',').map(|it| Address::parse(it.trim())).collect();
                self.bootstrap_servers = servers.ok_or_else(|| wrong("host:port, separated by commas"))?;
            }
            "client.id" => self.client_id = value.into(),
            "request.timeout.ms" => self.request_timeout = time()?,
            "socket.connection.setup.timeout.ms" => self.connection_setup_timeout = time()?,
            "reconnect.backoff.ms" => self.reconnect_backoff = time()?,
            "reconnect.backoff.max.ms" => self.reconnect_backoff_max = time()?,
            "retry.backoff.ms" => self.retry_backoff = time()?,
            "retry.backoff.max.ms" => self.retry_backoff_max = time()?,
            "metadata.max.age.ms" => self.metadata_max_age = time()?,
            "default.api.timeout.ms" => self.default_api_timeout = time()?,
            "acks" => {
                self.acks = match value {
                    "0" => Acks::None,
                    "1" => Acks::Leader,
                    "all" | "-1" => Acks::All,
                    _ => return Err(wrong("0, 1 or all")),
                }
            }
            "linger.ms" => self.linger = time()?,
            "batch.size" => self.batch_size = size()?,
            "buffer.memory" => self.buffer_memory = size()?,
            "max.request.size" => self.max_request_size = size()?,
            "enable.idempotence" => self.enable_idempotence = value.parse().map_err(|_| wrong("true or false"))?,
            "max.in.flight.requests.per.connection" => {
                self.max_in_flight_requests_per_connection = match size()? {
                    0 => return Err(wrong("at least 1")),
                    most => most,
                }
            }
            "delivery.timeout.ms" => self.delivery_timeout = time()?,
            "compression.type" => {
                let codec = Codec::from_name(value);
                self.compression = codec.ok_or_else(|| wrong("none, gzip, snappy, lz4 or zstd"))?;
            }
            "transactional.id" => self.transactional_id = Some(value.into()),
            "transaction.timeout.ms" => self.transaction_timeout = time()?,
            "fetch.min.bytes" => self.fetch_min_bytes = narrow()?,
            "fetch.max.bytes" => self.fetch_max_bytes = narrow()?,
            "max.partition.fetch.bytes" => self.max_partition_fetch_bytes = narrow()?,
            "fetch.max.wait.ms" => self.fetch_max_wait = time()?,
            "check.crcs" => self.check_crcs = value.parse().map_err(|_| wrong("true or false"))?,
            "auto.offset.reset" => {
                self.auto_offset_reset = match value {
                    "earliest" => AutoOffsetReset::Earliest,
                    "latest" => AutoOffsetReset::Latest,
                    "none" => AutoOffsetReset::None,
                    _ => return Err(wrong("earliest, latest or none")),
                }
            }
            "client.rack" => self.client_rack = value.into(),
            "isolation.level" => {
                self.isolation_level = match value {
                    "read_uncommitted" => IsolationLevel::ReadUncommitted,
                    "read_committed" => IsolationLevel::ReadCommitted,
                    _ => return Err(wrong("read_uncommitted or read_committed")),
                }
            }
            "group.id" => self.group_id = value.into(),
            "group.instance.id" => self.group_instance_id = Some(value.into()),
            "group.protocol" => {
                self.group_protocol = match value.to_ascii_lowercase().as_str() {
                    "classic" => GroupProtocol::Classic,
                    "consumer" => GroupProtocol::Consumer,
                    _ => return Err(wrong("classic or consumer")),
                }
            }
            "partition.assignment.strategy" => {
                self.partition_assignment_strategy = match value {
                    "range" => Assignor::Range,
                    "cooperative-sticky" => Assignor::CooperativeSticky,
                    _ => return Err(wrong("range or cooperative-sticky")),
                }
            }
            "group.remote.assignor" => self.group_remote_assignor = Some(value.into()),
            "session.timeout.ms" => self.session_timeout = time()?,
            "heartbeat.interval.ms" => self.heartbeat_interval = time()?,
            "max.poll.interval.ms" => self.max_poll_interval = time()?,
            "enable.auto.commit" => self.enable_auto_commit = value.parse().map_err(|_| wrong("true or false"))?,
            "auto.commit.interval.ms" => self.auto_commit_interval = time()?,
            _ => return Err(ConfigError::Unknown(name.into())),
        }
        Ok(())
    }

    /// Whether a producer writes each record at most once, and in order (KIP-98). This needs acks=all and at most five
    /// requests in flight. If these settings have other values, they take precedence over `enable.idempotence`.
    pub fn is_idempotent(&self) -> bool {
        self.enable_idempotence && self.acks == Acks::All && self.max_in_flight_requests_per_connection <= 5
    }

    pub(crate) fn backoff(&self) -> Backoff {
        Backoff { initial: self.retry_backoff, max: self.retry_backoff_max.max(self.retry_backoff) }
    }

    pub(crate) fn channel_options(&self) -> ChannelOptions {
        let mut connection = ClientOptions::new(self.client_id.clone());
        connection.connect_timeout = self.connection_setup_timeout;
        connection.request_timeout = self.request_timeout;
        if !self.epoch_per_transaction {
            // A broker infers the client's transaction version from the versions of these requests.
            for (key, newest) in [
                (ApiKey::Produce, 11),
                (ApiKey::EndTxn, 4),
                (ApiKey::TxnOffsetCommit, 4),
                (ApiKey::AddPartitionsToTxn, 3),
            ] {
                connection.speaks.set(key.code(), (*key.versions().start(), newest));
            }
        }
        ChannelOptions {
            backoff: self.reconnect_backoff,
            backoff_max: self.reconnect_backoff_max,
            ..ChannelOptions::new(connection)
        }
    }
}
