//! Requests that wait while their transactional id changes.
//!
//! The next transaction of a producer usually arrives while the markers of the last one are under way. A response of
//! CONCURRENT_TRANSACTIONS would cost the producer a back-off of 20 to 100 ms. So the request waits, as if the network
//! had delayed it, and is served when the change is committed or its time is over.

use collections::{SortedMap, SortedSet};
use protocol::{Monotonic, Str};

use super::request::Request;
use crate::journal::Token;

/// The requests about one id, in the order of their arrival, and the end of their wait.
pub type Waiting = (Monotonic, Vec<(Token, Request)>);

/// See the module's documentation.
#[derive(Debug, Default)]
pub struct Held {
    by_id: SortedMap<Str, Waiting>,
    /// Invariant: the ids of `by_id` with their times.
    ends: SortedSet<(Monotonic, Str)>,
}

impl Held {
    /// Keeps a request until `until`, or as long as earlier ones about its id.
    pub fn keep(&mut self, id: Str, until: Monotonic, token: Token, request: Request) {
        let (until, requests) = self.by_id.entry(id.clone()).or_insert((until, Vec::new()));
        requests.push((token, request));
        self.ends.insert((*until, id));
    }

    /// Takes out what waits for an id.
    pub fn take(&mut self, id: Str) -> Option<Waiting> {
        let waiting = self.by_id.remove(&id)?;
        self.ends.remove(&(waiting.0, id));
        Some(waiting)
    }

    /// The first wait that ends.
    pub fn first(&self) -> Option<&(Monotonic, Str)> {
        self.ends.first()
    }
}
