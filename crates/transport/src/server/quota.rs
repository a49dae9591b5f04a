//! Limits the number of open connections. Each costs a descriptor, and the node's files need descriptors too.
//! The connections of a quota also share a [`Budget`] of memory.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use runtime::lock;

use super::budget::Budget;

/// Limits the connections of all listeners that share it.
#[derive(Debug)]
pub struct Quota {
    open: Mutex<Open>,
    pub(super) budget: Arc<Budget>,
}

#[derive(Default, Debug)]
struct Open {
    max: usize,
    max_per_host: usize,
    all: usize,
    by_host: BTreeMap<Arc<str>, usize>,
}

/// Why a connection is closed as soon as it is accepted.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TooMany {
    /// `max.connections`, or the number of available descriptors.
    #[error("{0} are open, and no more may be")]
    Connections(usize),
    /// `max.connections.per.ip`.
    #[error("its host has {0}, and no more may be")]
    OfOneHost(usize),
}

impl Quota {
    /// Allows `max` connections, and of these `max_per_host` from one host.
    pub fn new(max: usize, max_per_host: usize) -> Self {
        Self { open: Mutex::new(Open { max, max_per_host, ..Open::default() }), budget: Arc::default() }
    }

    /// Replaces the default budget. Quotas may share one.
    #[must_use]
    pub fn with_budget(self, budget: Arc<Budget>) -> Self {
        Self { budget, ..self }
    }

    /// Changes the limits for new connections. Open ones stay.
    pub fn set_limits(&self, max: usize, max_per_host: usize) {
        self.with(|open| (open.max, open.max_per_host) = (max, max_per_host));
    }

    fn with<R>(&self, f: impl FnOnce(&mut Open) -> R) -> R {
        f(&mut lock(&self.open))
    }

    /// Counts a connection from `host` until the returned value is dropped.
    pub(super) fn take(self: &Arc<Self>, host: &Arc<str>) -> Result<Taken, TooMany> {
        self.with(|open| {
            let of_host = open.by_host.get(host).copied().unwrap_or(0);
            if open.all >= open.max {
                return Err(TooMany::Connections(open.max));
            }
            if of_host >= open.max_per_host {
                return Err(TooMany::OfOneHost(open.max_per_host));
            }
            open.all += 1;
            open.by_host.insert(Arc::clone(host), of_host + 1);
            Ok(())
        })?;
        Ok(Taken { quota: Arc::clone(self), host: Arc::clone(host) })
    }
}

/// One connection that counts against the quota.
pub(super) struct Taken {
    quota: Arc<Quota>,
    host: Arc<str>,
}

impl Drop for Taken {
    fn drop(&mut self) {
        self.quota.with(|open| {
            open.all -= 1;
            if let Some(of_host) = open.by_host.get_mut(&self.host) {
                *of_host -= 1;
                if *of_host == 0 {
                    open.by_host.remove(&self.host);
                }
            }
        });
    }
}
