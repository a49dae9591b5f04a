//! Handlers of requests: one file for each request.
//!
//! The `call` of a handler starts the work before it returns, so that the requests of one connection take effect in
//! their order. The future in its response only waits. Handlers that need nothing but the image respond at once.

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

/// Decodes a request. If that fails, the broker logs it and closes the connection; no other connection is affected.
pub(crate) fn read<R: Request>(context: &RequestContext, frame: &RequestFrame) -> Option<R> {
    let read = frame.decode::<R>(context.api_version);
    if let Err(error) = &read {
        warn_of_unreadable(context, error);
    }
    read.ok()
}

#[cold]
fn warn_of_unreadable(context: &RequestContext, error: &dyn std::fmt::Display) {
    tracing::warn!(api = %context.api_key, version = context.api_version, peer = %context.peer, %error, "request cannot be read");
}

/// What the handlers that ask shards work with. Clones are cheap.
#[derive(Clone, Debug)]
pub struct HandlerContext {
    pub env: Env,
    pub config: Arc<Config>,
    pub image: ImageCell,
    pub shards: Shards,
    /// Whether producers may have transactions.
    pub transactions: bool,
}
