//! The metadata quorum on one node. It elects a controller and replicates the metadata log (KRaft; KIP-595, 996, 853).
//!
//! [`Quorum`] handles [`Event`]s and lists [`Effect`]s, which a driver carries out in order. The machine has no clock,
//! disk or socket and does not read records: time is an argument, and the results of IO come back as events.
//!
//! ```text
//!                 election timeout                 majority would                    majority
//!   Unattached ───────────────────► Prospective ───────────────────► Candidate ──────────────────► Leader
//!      ▲  │                           ▲   │                             │                             │
//!      │  │ leader known              │   │ refused or timeout:         │ timeout:                    │ resign, shutdown,
//!      │  ▼                           │   ▼ Follower or Unattached      ▼ Prospective                 ▼ check-quorum
//!      │ Follower ────────────────────┘                                                            Resigned
//!      │          fetch timeout                                                                       │ timeout
//!      └──────────────────────────────────────────────────────────────────────────────────────────────┘ epoch + 1
//! ```
//!
//! A higher epoch leads from every state to Follower if its leader is known, otherwise to Unattached. `role` has the
//! states with what they remember, `rules` what a node does in them. Only voters stand for election. Other nodes are
//! observers, which are Unattached or Follower and have no timeouts.
//!
//! | written before others learn of it ([`Effect::Persist`]) | not written |
//! |---|---|
//! | Unattached, Follower, Candidate, Leader, a granted vote | Prospective, Resigned (epoch, leader and vote are those of the previous state) |
//!
//! Two rules are stricter than in Kafka 4.3.1. A leader counts its own records for the high watermark only after it has
//! flushed them. A node that gets a response without records and without news of a leader waits for the retry backoff.
//!
//! If the log names the voters (KIP-853), a new leader repeats their names at the beginning of its epoch. A node that
//! copies other names uses them at once ([`Event::Voters`]). A leader changes one voter at a time
//! ([`Quorum::change_voters`]). If it removes itself, it leads until that is committed.

#![doc(hidden)]

mod change;
mod config;
mod event;
mod log;
mod message;
mod peers;
mod quorum;
mod restart;
#[doc(hidden)]
pub mod role;
mod rules;
mod timers;

pub use ::log::{Snapshot, SnapshotId};
pub use change::{ChangeRefusal, VoterChange, VotersBatch};
pub use config::Config;
pub use event::{Batch, Content, Correlation, Effect, Effects, Election, Event, Failure, ProposalId, RequestId};
pub use log::RestoredLog;
pub use message::{
    BatchHeader, BeginRequest, EndRequest, EpochEnd, ErrorCode, FetchRequest, FetchResponse, FetchSnapshotRequest,
    FetchSnapshotResponse, Header, Piece, Records, Request, Response, VoteRequest, VoteResponse, VoterKey,
};
pub use quorum::{FORGOTTEN_EPOCH, Quorum, View};
pub use restart::Restored;
pub use role::RoleName;
pub use role::leader::{Description, ReplicaDescription};

// Released names.
#[doc(hidden)]
pub use event::ProposalId as Ticket;
