//! The state that the tasks of a server share.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::task::Waker;

use runtime::{Env, TaskHandle, lock};
use tokio::sync::{Semaphore, oneshot};

use super::config::ServerConfig;
use super::counters::Counters;
use super::service::{ConnectionId, Service};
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
}

#[derive(Default)]
pub(super) struct Connections {
    pub(super) open: BTreeMap<ConnectionId, Entry>,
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

    pub(super) fn with<R>(&self, f: impl FnOnce(&mut Connections) -> R) -> R {
        f(&mut lock(&self.connections))
    }
}
