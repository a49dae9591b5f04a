//! A producer, a consumer of assigned partitions, a member of a consumer group, and an admin client.
//!
//! All of them are made from an [`Env`](runtime::Env) and a [`ClientConfig`], whose fields have the names of Kafka's
//! client properties. [`Producer`] sends batches of each partition, and gives each record one of three [`Outcome`]s,
//! which takes all attempts into account. [`Consumer`] reads assigned partitions with one fetch in flight for each
//! leader, and reports truncated logs and missing offsets as events. [`GroupConsumer`] reads what its group assigns to
//! it, and commits how far it has read. [`Admin`] makes single requests and repeats them. [`TransactionalProducer`]
//! writes records and the offsets of a group as a whole or not at all. [`ShareConsumer`] reads topics as a queue.
//!
//! A producer has one task, and the others have none; no record and no request of theirs has a task. Consumers have no
//! fetch sessions, and a send to a full buffer fails at once, unless a client is told to be like Java's
//! ([`Producer::like_java`], [`Consumer::like_java`]).

#![doc(hidden)]
#![warn(missing_docs)]

mod admin;
mod backoff;
mod cluster;
mod config;
mod consumer;
mod group;
mod metadata;
mod murmur2;
mod older;
mod producer;
mod refresh;
mod share;
mod transaction;
mod wake;

#[doc(hidden)]
pub use admin::ListedOffset as OffsetAnswer;
pub use admin::{Admin, AdminError, ClusterDescription, ListedOffset, NewTopic, OffsetSpec, ShareOffset};
pub use cluster::{Cluster, ClusterError};
pub use config::{
    Acks, Assignor, AutoOffsetReset, ClientConfig, ConfigError, GroupProtocol, IsolationLevel, Partitioner,
};
pub use consumer::{Consumer, ConsumerCounters, ConsumerEvent, Start};
pub use group::{ClassicAssignor, Commit, CommitOutcome, GroupConsumer, GroupEvent, Membership};
pub use metadata::{Metadata, PartitionMetadata, TopicMetadata};
pub use murmur2::{murmur2, partition_of_key};
pub use producer::{
    Delivered, Delivery, MAX_BLOCK, Outcome, Producer, ProducerCounters, ProducerLimits, ProducerRecord, SendError,
};
pub use share::{Acknowledge, Acquired, ShareConsumer, ShareEvent, SharedRecord};
pub use transaction::{TransactionError, TransactionalProducer};
