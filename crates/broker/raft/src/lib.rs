//! The metadata quorum on one node. It elects a controller and replicates the metadata log (KRaft; KIP-595, 996, 853).
//!
//! Start reading at [`Quorum`], a state machine that consumes [`Event`]s and produces [`Effect`]s. It has no clock,
//! disk or socket, and does not read records. Three other parts of the broker appear in the comments:
//!
//! - The *driver* passes in the time, executes the effects in order, and reports their results as events.
//! - The *controller* proposes metadata records while this node is the leader.
//! - The *metadata image* is built from the committed records, and writes the snapshots.
//!
//! ```text
//!                 election timeout              majority of pre-votes            majority of votes
//!   Unattached ───────────────────► Prospective ───────────────────► Candidate ──────────────────► Leader
//!      ▲  │                           ▲   │                             │                             │
//!      │  │ leader known              │   │ refused or timeout:         │ timeout:                    │ resign, shutdown,
//!      │  ▼                           │   ▼ Follower or Unattached      ▼ Prospective                 ▼ check-quorum
//!      │ Follower ────────────────────┘                                                            Resigned
//!      │          fetch timeout                                                                       │ timeout
//!      └──────────────────────────────────────────────────────────────────────────────────────────────┘ epoch + 1
//! ```
//!
//! In every state, learning of a higher epoch leads to Follower if the leader of that epoch is known, and otherwise to
//! Unattached. `role` defines the states and their data, and `rules` defines the behaviour in each state. Only voters
//! start elections. All other nodes are observers, which are Unattached or Follower and have no timeouts.
//!
//! Entering Unattached, Follower, Candidate or Leader, or granting a vote, is written to `quorum-state` before any
//! other node learns of it ([`Effect::Persist`]). Prospective and Resigned write nothing, because they keep the epoch,
//! leader and vote of the previous state.
//!
//! Two rules are stricter than in Kafka 4.3.1. A leader counts its own records towards the high watermark only after it
//! has flushed them. A node waits for the retry backoff after a response that has neither records nor new leader
//! information.
//!
//! If the voter set is stored in the log (KIP-853), a new leader writes it again at the start of its epoch. A node that
//! replicates a new voter set uses it immediately ([`Event::Voters`]). A leader changes one voter at a time
//! ([`Quorum::change_voters`]). A leader that removes itself keeps leading until the removal is committed.

#![cfg_attr(not(internal_docs), doc(hidden))]

mod change;
mod config;
mod event;
mod log;
mod message;
mod peers;
mod quorum;
mod restart;
mod role;
mod rules;
mod timers;

pub use ::log::{Snapshot, SnapshotId};
pub use change::{ChangeRefusal, VoterChange, VotersBatch};
pub use config::Config;
pub use event::{
    Batch, Content, Correlation, Effect, Effects, Election, Event, Failure, FatalCause, ProposalId, RequestId,
};
pub use log::RestoredLog;
pub use message::{
    BatchHeader, BeginRequest, EndRequest, EpochEnd, ErrorCode, FetchRequest, FetchResponse, FetchSnapshotRequest,
    FetchSnapshotResponse, Header, Piece, Records, Request, Response, VoteRequest, VoteResponse, VoterKey,
};
pub use quorum::{Quorum, View};
pub use restart::Restored;
pub use role::RoleName;
pub use role::leader::{Description, ReplicaDescription};
