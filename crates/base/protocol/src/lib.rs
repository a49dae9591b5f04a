//! The Kafka wire format, and the basic types that all other crates share.
//!
//! - [`ids`] and [`time`] define the newtypes for identifiers, offsets and times. Start reading there.
//! - [`messages`] contains the requests, responses and records. The build script generates them from `schemas/`.
//! - [`ApiKey`] and [`ErrorCode`] are the tables of APIs and error codes.
//! - [`batch`] provides views of record batches.
//!
//! This crate does no IO. No input can make a decoder allocate much more memory than the size of that input.

#![cfg_attr(not(internal_docs), doc(hidden))]
#![warn(missing_docs)]

mod any_response;
mod api;
pub mod batch;
mod chunks;
pub mod codec;
mod commit;
mod error_code;
mod group_state;
pub mod hash;
mod headers;
pub mod ids;
mod message;
#[allow(clippy::all, unused, reason = "generated")]
pub mod messages;
mod metadata_record;
mod pieces;
mod remarks;
pub mod run_time;
mod spare;
mod str;
pub mod time;
pub mod topics;
pub mod versioned;
mod weight;

pub use any_response::remarks_of;
pub use api::ApiKey;
pub use bytes::Bytes;
pub use chunks::{Chunk, Chunks, FilePart, FileRun};
pub use codec::{DecodeError, Decoder, EncodeError, Encoder};
pub use commit::CommitOutcome;
pub use error_code::{ErrorCode, ErrorName};
pub use group_state::GroupState;
pub use ids::{BrokerEpoch, LeaderEpoch, NodeId, Offset, PartitionEpoch, TopicIdPartition, TopicPartition, Uuid};
pub use messages::{Message, Request};
pub use metadata_record::MetadataRecord;
pub use remarks::Remarks;
pub use str::Str;
pub use time::{Monotonic, Now, Timestamp};
pub use weight::Weight;
