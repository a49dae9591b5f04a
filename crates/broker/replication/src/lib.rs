//! Partition replication, as state machines without a clock, a disk or a socket.
//!
//! - [`Partition`] is one replica, either leader or follower. It tracks the ISR and the high watermark. It consumes
//!   [`Event`]s, produces [`Effect`]s and exposes its state as a [`View`]. Start reading there.
//! - [`Fetcher`] is the follower's side of replication. A broker has one for each broker that it replicates from.
//! - [`Repair`] decides when and from whom a corrupt replica is repaired.
//! - [`SessionCache`] holds the leader's fetch sessions (KIP-227).
//! - [`ProduceGather`] and [`FetchGather`] let a *request* wait for all of its partitions.
//!
//! For example, a follower's fetch tells the leader how far that follower has replicated. Once the whole ISR has a
//! batch, the leader advances the high watermark, and a Produce request that waits for the batch can complete.
//!
//! Time is an argument, and IO results come back as events. This crate deliberately sees only batch metadata, never
//! records. It does not decide transactions: it only reads their outcomes from batches.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod fetcher;
mod gather;
mod partition;
mod repair;
mod session;

pub use fetcher::{FetchOrder, FetchOutcome, FetchPart, Fetcher, FetcherConfig, FetcherEffect, FetcherEvent};
pub use gather::{
    FetchEnd, FetchGather, FetchGatherEffect, FetchGatherEvent, PartRead, ProduceGather, ProduceOutcome, ResponseRoom,
    share_out,
};
pub use partition::{
    AlterPartition, AlterResponse, BatchFacts, BrokerState, Brokers, Diverging, Effect, Effects, Event, FetchFrom,
    FetchPlan, FetchPosition, Fetched, Fired, FollowerFetch, ListOffsets, ListOffsetsPlan, ListedOffset, LogFacts,
    Partition, PartitionConfig, PartitionState, ReadLimit, Role, Token, View, WatchKind,
};
pub use repair::{AttemptOutcome, Repair, RepairAction, RepairFacts, RepairPeer};
pub use session::{
    Begun, Due, FINAL_EPOCH, Held, INITIAL_EPOCH, PartitionFetch, PartitionResponse, SessionCache, SessionEntry,
    SessionId, SessionRequest, next_epoch,
};
