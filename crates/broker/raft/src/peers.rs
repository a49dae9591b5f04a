//! Which nodes can be sent a request. Each node has at most one request in flight, only one of all requests is a Fetch
//! or FetchSnapshot, and a node that failed gets none for a while.
//!
//! As in Kafka, every change of role forgets all requests in flight. Responses that arrive later are ignored.

use std::time::Duration;

use collections::SortedMap;
use instrument::{Timer, TimerKind};
use protocol::{Monotonic, NodeId};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use crate::event::{Correlation, Effect, Effects};
use crate::message::Request;

pub(crate) const RETRY: Timer =
    Timer::of(TimerKind::Repeat, "controller.quorum.retry.backoff.ms", "the next request to a voter");
pub(crate) const PRE_VOTE_AGAIN: Timer =
    Timer::of(TimerKind::Repeat, "controller.quorum.election.timeout.ms", "the next request for a pre-vote");

#[derive(Debug)]
pub(crate) struct Peers {
    /// The nodes that cannot be sent a request now.
    busy: SortedMap<NodeId, Busy>,
    next: Correlation,
}

#[derive(Clone, Copy, Debug)]
enum Busy {
    InFlight { correlation: Correlation, fetch: bool },
    BackingOff(Pause),
}

/// The time in which a node gets no request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pause {
    pub(crate) until: Monotonic,
    pub(crate) length: Duration,
    pub(crate) timer: Timer,
}

impl Peers {
    pub(crate) fn new() -> Self {
        Self { busy: SortedMap::new(), next: 1 }
    }

    /// Forgets all requests in flight and all pauses.
    pub(crate) fn forget(&mut self) {
        self.busy.clear();
    }

    pub(crate) fn is_ready(&self, node: NodeId, now: Monotonic) -> bool {
        match self.busy.get(&node) {
            None => true,
            Some(Busy::InFlight { .. }) => false,
            Some(Busy::BackingOff(pause)) => pause.until <= now,
        }
    }

    pub(crate) fn is_backing_off(&self, node: NodeId, now: Monotonic) -> bool {
        matches!(self.busy.get(&node), Some(Busy::BackingOff(pause)) if pause.until > now)
    }

    pub(crate) fn fetching(&self) -> bool {
        self.busy.values().any(|busy| matches!(busy, Busy::InFlight { fetch: true, .. }))
    }

    pub(crate) fn send(&mut self, node: NodeId, request: Request, out: &mut Effects) {
        let correlation = self.next;
        self.next += 1;
        let fetch = matches!(request, Request::Fetch(_) | Request::FetchSnapshot(_));
        assert!(!fetch || !self.fetching(), "two fetches in flight");
        let former = self.busy.insert(node, Busy::InFlight { correlation, fetch });
        assert!(!matches!(former, Some(Busy::InFlight { .. })), "two requests to {node} in flight");
        out.push(Effect::Send { node, correlation, request });
    }

    /// Returns the node whose response or failure arrived, unless the request was forgotten. The node can then be sent
    /// the next request.
    pub(crate) fn take(&mut self, correlation: Correlation) -> Option<NodeId> {
        let node = self.busy.iter().find_map(|(node, busy)| match busy {
            Busy::InFlight { correlation: known, .. } if *known == correlation => Some(*node),
            _ => None,
        })?;
        self.busy.remove(&node);
        Some(node)
    }

    pub(crate) fn back_off(&mut self, node: NodeId, now: Monotonic, length: Duration, timer: Timer) {
        self.busy.insert(node, Busy::BackingOff(Pause { until: now + length, length, timer }));
    }

    /// A random one of those `nodes` that can be sent a request.
    pub(crate) fn any_ready(
        &self,
        nodes: impl Iterator<Item = NodeId>,
        now: Monotonic,
        rng: &mut ChaCha8Rng,
    ) -> Option<NodeId> {
        let ready: Vec<NodeId> = nodes.filter(|node| self.is_ready(*node, now)).collect();
        if ready.is_empty() { None } else { Some(ready[rng.random_range(0..ready.len())]) }
    }

    /// When the next pause ends.
    pub(crate) fn deadline(&self, now: Monotonic) -> Option<Monotonic> {
        self.pauses().map(|pause| pause.until).filter(|until| *until > now).min()
    }

    /// The last pause of each node that has got no request since.
    pub(crate) fn pauses(&self) -> impl Iterator<Item = &Pause> {
        self.busy.values().filter_map(|busy| match busy {
            Busy::BackingOff(pause) => Some(pause),
            Busy::InFlight { .. } => None,
        })
    }

    pub(crate) fn check_invariants(&self) {
        let fetches = self.busy.values().filter(|busy| matches!(busy, Busy::InFlight { fetch: true, .. })).count();
        assert!(fetches <= 1, "{fetches} fetches in flight");
    }
}
