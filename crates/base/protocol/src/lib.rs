//! Kafka bytes and typed values.
//!
//! [`ids`] and [`time`] hold the newtypes that every crate uses; [`messages`] the requests, responses and records,
//! generated from `schemas/`; [`ApiKey`] and [`ErrorCode`] the tables; [`batch`] the views of record batches. Nothing
//! here does IO, and no input makes a decoder allocate much more memory than the input has.

#![doc(hidden)]
#![warn(missing_docs)]

mod any_response;
mod api;
pub mod batch;
mod chunks;
pub mod codec;
mod commit;
mod error_code;
pub mod hash;
mod headers;
pub mod ids;
mod message;
#[allow(clippy::all, unused, reason = "generated")]
pub mod messages;
mod metadata_record;
mod pieces;
mod released;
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
pub use ids::{BrokerEpoch, LeaderEpoch, NodeId, Offset, PartitionEpoch, TopicIdPartition, TopicPartition, Uuid};
pub use messages::{Message, Request};
pub use metadata_record::MetadataRecord;
pub use remarks::Remarks;
pub use str::Str;
pub use time::{Monotonic, Now, Timestamp};
pub use weight::Weight;
