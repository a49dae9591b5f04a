//! Tracks the outgoing requests, like Kafka's `RequestManager`. At most one request is in flight to each node, and at
//! most one Fetch or FetchSnapshot in total. After a failure, a node gets no requests for a backoff period.
//!
//! As in Kafka, every role transition forgets the requests in flight, so their responses are ignored.

use std::time::Duration;

use collections::SortedMap;
use instrument::{Timer, TimerKind};
use protocol::{Monotonic, NodeId};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use crate::event::{Correlation, Effect, Effects};
use crate::message::Request;

pub(crate) const RETRY_BACKOFF_TIMER: Timer =
    Timer::of(TimerKind::Repeat, "controller.quorum.retry.backoff.ms", "the next request to a voter");
pub(crate) const PRE_VOTE_RETRY_TIMER: Timer =
    Timer::of(TimerKind::Repeat, "controller.quorum.election.timeout.ms", "the next request for a pre-vote");

#[derive(Debug)]
pub(crate) struct Peers {
    /// The nodes that have a request in flight or are backing off.
    connections: SortedMap<NodeId, ConnectionState>,
    next_correlation: Correlation,
}

#[derive(Clone, Copy, Debug)]
enum ConnectionState {
    InFlight { correlation: Correlation, is_fetch: bool },
    BackingOff(Backoff),
}

/// A period during which no request is sent to a node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Backoff {
    pub(crate) until: Monotonic,
    pub(crate) length: Duration,
    pub(crate) timer: Timer,
}

impl Peers {
    pub(crate) fn new() -> Self {
        Self { connections: SortedMap::new(), next_correlation: 1 }
    }

    /// Forgets all requests in flight and all backoffs.
    pub(crate) fn reset(&mut self) {
        self.connections.clear();
    }

    pub(crate) fn is_ready(&self, node: NodeId, now: Monotonic) -> bool {
        match self.connections.get(&node) {
            None => true,
            Some(ConnectionState::InFlight { .. }) => false,
            Some(ConnectionState::BackingOff(backoff)) => backoff.until <= now,
        }
    }

    pub(crate) fn is_backing_off(&self, node: NodeId, now: Monotonic) -> bool {
        matches!(self.connections.get(&node), Some(ConnectionState::BackingOff(backoff)) if backoff.until > now)
    }

    pub(crate) fn has_fetch_in_flight(&self) -> bool {
        self.connections.values().any(|state| matches!(state, ConnectionState::InFlight { is_fetch: true, .. }))
    }

    pub(crate) fn send(&mut self, node: NodeId, request: Request, out: &mut Effects) {
        let correlation = self.next_correlation;
        self.next_correlation += 1;
        let is_fetch = matches!(request, Request::Fetch(_) | Request::FetchSnapshot(_));
        assert!(!is_fetch || !self.has_fetch_in_flight(), "two fetches in flight");
        let previous = self.connections.insert(node, ConnectionState::InFlight { correlation, is_fetch });
        assert!(!matches!(previous, Some(ConnectionState::InFlight { .. })), "two requests to {node} in flight");
        out.push(Effect::Send { node, correlation, request });
    }

    /// Marks a request as finished, so that its node can get the next one. Returns that node, or `None` if the request
    /// was forgotten.
    pub(crate) fn finish_request(&mut self, correlation: Correlation) -> Option<NodeId> {
        let node = self.connections.iter().find_map(|(node, state)| match state {
            ConnectionState::InFlight { correlation: known, .. } if *known == correlation => Some(*node),
            _ => None,
        })?;
        self.connections.remove(&node);
        Some(node)
    }

    pub(crate) fn back_off(&mut self, node: NodeId, now: Monotonic, length: Duration, timer: Timer) {
        self.connections.insert(node, ConnectionState::BackingOff(Backoff { until: now + length, length, timer }));
    }

    /// Picks a random node among those of `nodes` that are ready for a request.
    pub(crate) fn pick_ready(
        &self,
        nodes: impl Iterator<Item = NodeId>,
        now: Monotonic,
        rng: &mut ChaCha8Rng,
    ) -> Option<NodeId> {
        let ready: Vec<NodeId> = nodes.filter(|node| self.is_ready(*node, now)).collect();
        if ready.is_empty() { None } else { Some(ready[rng.random_range(0..ready.len())]) }
    }

    /// The time at which the next backoff ends.
    pub(crate) fn deadline(&self, now: Monotonic) -> Option<Monotonic> {
        self.backoffs().map(|backoff| backoff.until).filter(|until| *until > now).min()
    }

    /// The latest backoff of each node that has not been sent a request since, even if it has ended.
    pub(crate) fn backoffs(&self) -> impl Iterator<Item = &Backoff> {
        self.connections.values().filter_map(|state| match state {
            ConnectionState::BackingOff(backoff) => Some(backoff),
            ConnectionState::InFlight { .. } => None,
        })
    }

    pub(crate) fn check_invariants(&self) {
        let fetches = self
            .connections
            .values()
            .filter(|state| matches!(state, ConnectionState::InFlight { is_fetch: true, .. }))
            .count();
        assert!(fetches <= 1, "{fetches} fetches in flight");
    }
}
