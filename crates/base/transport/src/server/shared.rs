//! The state that the tasks of a server share.

use std::fmt::Display;
use std::sync::{Arc, Mutex};
use std::task::Waker;

use bytes::BufMut as _;
use collections::SortedMap;
use protocol::{ApiKey, Chunks, ErrorCode, Monotonic, Str};
use runtime::{Address, Env, TaskHandle, lock};
use tokio::sync::{Semaphore, oneshot};

use super::authentication::Authentication;
use super::config::ServerConfig;
use super::counters::Counters;
use super::service::{ConnectionId, RequestContext, Service};
use crate::header::RequestHeader;

pub(super) struct Shared {
    pub(super) env: Env,
    pub(super) config: ServerConfig,
    pub(super) service: Arc<dyn Service>,
    pub(super) counters: Arc<Counters>,
    pub(super) connections: Mutex<Connections>,
    /// Connections that have used up a turn pass this gate before their next one. However many they are, only a few of
    /// them stand in a thread's queue before a connection that has little to do.
    pub(super) gate: Semaphore,
    pub(super) authentication: Option<Authentication>,
    /// A permit for each large frame that is read before a login.
    pub(super) large_logins: Semaphore,
}

#[derive(Default)]
pub(super) struct Connections {
    pub(super) open: SortedMap<ConnectionId, Entry>,
    /// Those that have not authenticated yet, and since when.
    pub(super) unknown: SortedMap<ConnectionId, Monotonic>,
    pub(super) stopping: bool,
    /// Woken when the last connection has ended.
    pub(super) drained: Option<Waker>,
}

pub(super) struct Entry {
    /// Dropped to ask the connection to end.
    pub(super) stop: Option<oneshot::Sender<()>>,
    pub(super) task: Option<TaskHandle>,
}

impl Shared {
    /// Whether a request comes from another node of the cluster.
    pub(super) fn is_node(&self, header: &RequestHeader) -> bool {
        header.client_id.as_ref().is_some_and(|name| self.service.is_node(name))
    }

    pub(super) fn context(
        &self,
        connection: ConnectionId,
        header: RequestHeader,
        principal: Str,
        peer: &Address,
    ) -> RequestContext {
        let RequestHeader { api_key, api_version, correlation_id, client_id } = header;
        RequestContext {
            connection,
            listener: self.config.listener.clone(),
            principal,
            client_id: client_id.unwrap_or_default(),
            api_key,
            api_version,
            correlation_id,
            peer: peer.clone(),
            arrival: self.env.mono(),
            deadline: None,
        }
    }

    /// The response to ApiVersions in an unknown version. It is encoded in version 0 and has one entry, ApiVersions
    /// itself (KIP-511).
    pub(super) fn unsupported_version(&self) -> Option<Chunks> {
        let (first, last) = self.config.apis.get(ApiKey::ApiVersions)?;
        let mut body = Vec::new();
        body.put_i16(ErrorCode::UnsupportedVersion as i16);
        body.put_i32(1);
        body.put_i16(ApiKey::ApiVersions.code());
        body.put_i16(first);
        body.put_i16(last);
        Some(body.into())
    }

    pub(super) fn authentication_failed(&self, peer: &Address, why: &dyn Display) {
        self.counters.refused();
        tracing::info!(listener = %self.config.listener, %peer, "failed authentication: {why}");
    }

    pub(super) fn with<R>(&self, f: impl FnOnce(&mut Connections) -> R) -> R {
        f(&mut lock(&self.connections))
    }
}
