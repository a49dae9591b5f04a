//! Share groups (KIP-932) in the coordinator of groups: their members, and the partitions that each should read.
//!
//! Several members may have the same partition, so nothing is revoked. A partition is assigned once its share
//! coordinator has a state for the group. That state changes in three steps: the group records its intent, the host
//! carries out a [`Job`], and the group records the outcome. A group has one job at a time, so that a deletion cannot
//! overtake an initialization.
//!
//! Imports run downwards:
//!
//! 1. `serve`: requests on the way to their group; `describe`: what administrators see
//! 2. `heartbeat`: members and their sessions
//! 3. `jobs`: the initialization, change and deletion of offsets; `target`, `assignor`: what members should read
//! 4. `groups`: what is not in the log
//! 5. `tables`, `record`, `request`: the types, which `core` uses too

mod assignor;
pub(crate) mod describe;
pub(crate) mod groups;
mod heartbeat;
mod jobs;
pub(crate) mod record;
pub(crate) mod request;
mod serve;
pub(crate) mod tables;
mod target;

pub use assignor::assign;
pub use record::Partitions;
pub use request::{Answer, Config, Failures, Job, Operation, Request, Response, Work};

pub use crate::consumer::refusal::ApiError;
