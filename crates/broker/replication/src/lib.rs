//! The replica of one partition and the machines around it, without a clock, a disk or a socket.
//!
//! - [`Partition`] is the replica of one partition. It leads or follows, and knows which replicas are in sync and what
//!   is committed. It handles [`Event`]s, lists [`Effect`]s and shows its [`View`].
//! - [`Fetcher`] is the client side of replication. There is one for each broker that partitions are copied from.
//! - [`SessionCache`] holds the fetch sessions of the leader's side (KIP-227).
//! - [`ProduceGather`] and [`FetchGather`] let a *request* wait for all its partitions.
//!
//! Time is an argument, and the results of IO come back as events. Deliberately absent: records, of which only the
//! facts about batches pass through here, and decisions about transactions, which are only read from their batches.

#![doc(hidden)]

mod fetcher;
mod gather;
mod partition;
mod session;

#[doc(hidden)]
pub use fetcher::FetchOutcome as Answer;
pub use fetcher::{FetchOrder, FetchOutcome, FetchPart, Fetcher, FetcherConfig, FetcherEffect, FetcherEvent};
pub use gather::{
    FetchEnd, FetchGather, FetchGatherEffect, FetchGatherEvent, PartRead, ProduceGather, ProduceOutcome, ResponseRoom,
    share_out,
};
#[doc(hidden)]
pub use partition::AlterResponse as AlterAnswer;
#[doc(hidden)]
pub use partition::ListedOffset as OffsetAnswer;
pub use partition::{
    AlterPartition, AlterResponse, BatchFacts, BrokerState, Brokers, Diverging, Effect, Effects, Event, FetchFrom,
    FetchPlan, FetchPosition, Fetched, Fired, FollowerFetch, ListOffsets, ListOffsetsPlan, ListedOffset, LogFacts,
    Partition, PartitionConfig, PartitionState, ReadLimit, Role, Token, View, WatchKind,
};
#[doc(hidden)]
pub use session::PartitionResponse as PartitionAnswer;
pub use session::{
    Begun, Due, FINAL_EPOCH, Held, INITIAL_EPOCH, PartitionFetch, PartitionResponse, SessionCache, SessionEntry,
    SessionId, SessionRequest, next_epoch,
};

// Released names.
#[doc(hidden)]
pub use session::{PartitionFetch as Asked, PartitionResponse as Told, SessionEntry as Place};
