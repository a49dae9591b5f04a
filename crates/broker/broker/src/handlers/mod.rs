//! The request handlers of a broker, with one module for each API or family of APIs.
//!
//! A handler starts its work before it returns, so the requests of one connection take effect in the order in which
//! they arrived. The future in its response only waits for the result. A handler that needs nothing but the metadata
//! image responds at once.
//!
//! The partitions of a broker are divided among shards, each of which is one task. A handler that needs a partition
//! sends a message to the shard that owns it; see `scatter`.

pub(crate) mod absent;
pub(crate) mod alter_replica_log_dirs;
pub mod api_versions;
pub(crate) mod configs;
pub(crate) mod delete_records;
pub(crate) mod describe_access;
pub(crate) mod describe_cluster;
pub(crate) mod describe_log_dirs;
pub(crate) mod describe_producers;
pub(crate) mod describe_topic_partitions;
pub mod fetch;
pub mod find_coordinator;
pub(crate) mod groups;
pub(crate) mod init_producer_id;
pub mod list_offsets;
mod lookup;
pub(crate) mod metadata;
pub mod offset_for_leader_epoch;
pub mod produce;
mod scatter;
pub(crate) mod share_fetch;
pub(crate) mod share_groups;
pub(crate) mod transactions;

use std::sync::Arc;

use config::Config;
use protocol::Request;
use runtime::Env;
use transport::server::{RequestContext, RequestFrame};

use crate::image::ImageCell;
use crate::shard::Shards;

/// `IsolationLevel` of consumers that do not read records of open or aborted transactions
/// (`isolation.level=read_committed`).
const READ_COMMITTED: i8 = 1;

/// Decodes a request, and logs a warning if that fails. The caller then closes this connection; others are unaffected.
pub(crate) fn decode_request<R: Request>(context: &RequestContext, frame: &RequestFrame) -> Option<R> {
    let decoded = frame.decode::<R>(context.api_version);
    if let Err(error) = &decoded {
        log_malformed_request(context, error);
    }
    decoded.ok()
}

#[cold]
fn log_malformed_request(context: &RequestContext, error: &dyn std::fmt::Display) {
    tracing::warn!(api = %context.api_key, version = context.api_version, peer = %context.peer, %error, "request cannot be read");
}

/// The parts of the broker that a handler needs to send requests to shards. Clones are cheap.
#[derive(Clone, Debug)]
pub struct HandlerContext {
    pub env: Env,
    pub config: Arc<Config>,
    pub image: ImageCell,
    pub shards: Shards,
    /// Whether this broker supports transactions.
    pub transactions: bool,
}
