//! Partition replication, as state machines without a clock, a disk or a socket.
//!
//! - [`Partition`] is one replica, either leader or follower. It tracks the ISR and the high watermark. It consumes
//!   [`Event`]s, produces [`Effect`]s and exposes its state as a [`View`]. Start reading there.
//! - [`Fetcher`] decides what a follower fetches, like Kafka's `ReplicaFetcherThread`. There is one for each source
//!   broker.
//! - [`Repair`] decides when and from whom a corrupt replica is repaired.
//! - [`SessionCache`] holds the leader's fetch sessions (KIP-227).
//! - [`DelayedProduce`] and [`DelayedFetchState`] let a request wait for all of its partitions, as Kafka's
//!   purgatories do.
//!
//! For example, a follower's fetch tells the leader how far that follower has replicated. Once the whole ISR has a
//! batch, the leader advances the high watermark, and a Produce request that waits for the batch can complete.
//!
//! The *driver* is the code in the `broker` crate that owns these state machines and does their IO. It passes in the
//! time, executes the effects, and reports their results as events. This crate sees only batch metadata, never records.
//! It does not decide the outcome of transactions; it only reads their markers.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod fetcher;
mod gather;
mod partition;
mod repair;
mod session;

pub use fetcher::{FetchOrder, FetchOutcome, FetchPart, Fetcher, FetcherConfig, FetcherEffect, FetcherEvent};
pub use gather::{
    DelayedFetchEffect, DelayedFetchEvent, DelayedFetchState, DelayedProduce, FetchEnd, PartRead, ProduceOutcome,
    ResponseBudget,
};
pub use partition::{
    AlterPartition, AlterResponse, BatchFacts, BrokerState, Brokers, Completion, Diverging, Effect, Effects, Event,
    FetchFrom, FetchPlan, FetchPosition, Fetched, FollowerFetch, ListOffsets, ListOffsetsPlan, ListedOffset, LogFacts,
    Partition, PartitionConfig, PartitionState, ReadLimit, Role, Token, View, WatchKind,
};
pub use repair::{AttemptOutcome, Repair, RepairAction, RepairFacts, RepairPeer};
pub use session::{
    FINAL_EPOCH, FetchContext, INITIAL_EPOCH, PartitionFetch, PartitionResponse, PartitionToRead, SessionCache,
    SessionEntry, SessionHandle, SessionId, SessionRequest, next_epoch,
};
