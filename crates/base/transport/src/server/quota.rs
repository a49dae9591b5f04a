//! Limits the number of open connections. Each costs a descriptor, and the node's files need descriptors too.
//! The connections of a quota also share a [`Budget`] of memory.

use std::sync::{Arc, Mutex};

use collections::SortedMap;
use runtime::lock;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::budget::Budget;

/// Limits the connections of all listeners that share it.
#[derive(Debug)]
pub struct Quota {
    /// How many connections need none of the descriptors that they share with other users, and those descriptors.
    shared: Option<(usize, Arc<Semaphore>)>,
    open: Mutex<Open>,
    pub(super) budget: Arc<Budget>,
}

#[derive(Default, Debug)]
struct Open {
    max: usize,
    max_per_host: usize,
    /// `max.connections.per.ip.overrides`.
    overrides: SortedMap<String, usize>,
    all: usize,
    /// The connections that have a shared descriptor.
    borrowing: usize,
    by_host: SortedMap<Arc<str>, usize>,
}

/// Why a connection is closed as soon as it is accepted.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TooMany {
    /// `max.connections`, or the number of available descriptors.
    #[error("the limit of {0} connections is reached")]
    Connections(usize),
    /// `max.connections.per.ip`.
    #[error("its host has reached the limit of {0} connections")]
    OfOneHost(usize),
}

impl Quota {
    /// Allows `max` connections, and of these `max_per_host` from one host.
    pub fn new(max: usize, max_per_host: usize) -> Self {
        Self { open: Mutex::new(Open { max, max_per_host, ..Open::default() }), budget: Arc::default(), shared: None }
    }

    /// Replaces the default budget. Quotas may share one.
    #[must_use]
    pub fn with_budget(self, budget: Arc<Budget>) -> Self {
        Self { budget, ..self }
    }

    /// The same limits, but all connections except `own` also need a permit of `descriptors`.
    #[must_use]
    pub fn sharing(self, own: usize, descriptors: Arc<Semaphore>) -> Self {
        Self { shared: Some((own, descriptors)), ..self }
    }

    /// Changes the limits for new connections. Open ones stay.
    pub fn set_limits(&self, max: usize, max_per_host: usize) {
        self.with(|open| {
            open.max = max;
            open.max_per_host = max_per_host;
        });
    }

    /// Gives these hosts limits of their own.
    pub fn set_overrides(&self, overrides: SortedMap<String, usize>) {
        self.with(|open| open.overrides = overrides);
    }

    fn with<R>(&self, f: impl FnOnce(&mut Open) -> R) -> R {
        f(&mut lock(&self.open))
    }

    /// Counts a connection from `host` until the returned value is dropped.
    pub(super) fn take(self: &Arc<Self>, host: &Arc<str>) -> Result<Taken, TooMany> {
        let permit = self.with(|open| {
            let of_host = open.by_host.get(host).copied().unwrap_or(0);
            if open.all >= open.max {
                return Err(TooMany::Connections(open.max));
            }
            let max_of_host = open.overrides.get(&**host).copied().unwrap_or(open.max_per_host);
            if of_host >= max_of_host {
                return Err(TooMany::OfOneHost(max_of_host));
            }
            let shared = self.shared.as_ref().filter(|(own, _)| open.all - open.borrowing >= *own);
            let permit = shared.map(|(_, descriptors)| Arc::clone(descriptors).try_acquire_owned());
            let permit = permit.transpose().map_err(|_| TooMany::Connections(open.all))?;
            open.all += 1;
            open.borrowing += usize::from(permit.is_some());
            open.by_host.insert(Arc::clone(host), of_host + 1);
            Ok(permit)
        })?;
        Ok(Taken { quota: Arc::clone(self), host: Arc::clone(host), permit })
    }
}

/// One connection that counts against the quota.
pub(super) struct Taken {
    quota: Arc<Quota>,
    host: Arc<str>,
    permit: Option<OwnedSemaphorePermit>,
}

impl Drop for Taken {
    fn drop(&mut self) {
        self.quota.with(|open| {
            open.all -= 1;
            open.borrowing -= usize::from(self.permit.is_some());
            if let Some(of_host) = open.by_host.get_mut(&self.host) {
                *of_host -= 1;
                if *of_host == 0 {
                    open.by_host.remove(&self.host);
                }
            }
        });
    }
}
