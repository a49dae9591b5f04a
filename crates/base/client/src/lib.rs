//! Kafka clients that run unchanged in a simulation and against a real cluster.
//!
//! Every client is built from an [`Env`](runtime::Env) and a [`ClientConfig`], whose fields are named after Kafka's
//! client properties.
//!
//! - [`Producer`] batches records by partition. Each record gets one of three [`Outcome`]s, which takes all of its
//!   attempts into account.
//! - [`TransactionalProducer`] writes records and a group's offsets atomically.
//! - [`Consumer`] reads assigned partitions, with one fetch in flight per leader. It reports log truncation and missing
//!   offsets as events.
//! - [`GroupConsumer`] reads the partitions that its group assigns to it, and commits its position.
//! - [`ShareConsumer`] reads topics as a queue.
//! - [`Admin`] sends single requests and retries them.
//!
//! A producer runs one background task, and the other clients run none. No task is spawned per record or per request.
//! By default consumers do not use fetch sessions, and a send to a full buffer fails immediately.
//! [`Producer::like_java`] and [`Consumer::like_java`] select the Java client's behaviour instead.
//!
//! Start reading at `producer` for the write path, and at `consumer` for the read path.

#![cfg_attr(not(internal_docs), doc(hidden))]
#![warn(missing_docs)]

mod admin;
mod backoff;
mod cluster;
mod config;
mod consumer;
mod decompression;
mod group;
mod metadata;
mod murmur2;
mod older;
mod producer;
mod refresh;
mod share;
mod transaction;
mod wake;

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
    Delivered, Delivery, MAX_BLOCK, Outcome, Producer, ProducerCounters, ProducerLimits, ProducerRecord, ProducerWaits,
    SendError,
};
pub use share::{Acknowledge, Acquired, ShareConsumer, ShareEvent, SharedRecord};
pub use transaction::{TransactionError, TransactionalProducer};
