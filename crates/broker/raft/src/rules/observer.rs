//! Sending fetches, and how observers differ from voters.
//!
//! Observers are the nodes that are not voters, usually brokers. They are Unattached or Follower, have no timeouts,
//! need not flush before they fetch, and do not count towards a majority. An observer leaves its leader only when a
//! response names another one.

use instrument::inject;
use protocol::{NodeId, Now};

use crate::event::Effects;
use crate::message::{FetchRequest, Request};
use crate::quorum::Quorum;
use crate::role::Role;

impl Quorum {
    /// Whether this node can send a Fetch or FetchSnapshot now.
    pub(crate) fn may_fetch(&self) -> bool {
        !self.is_storing_chunk && !self.peers.has_fetch_in_flight() && self.has_finished_appends()
    }

    /// Whether all appends are done, so that a fetch can report the log end offset.
    pub(crate) fn has_finished_appends(&self) -> bool {
        // A voter's fetch acknowledges all records below its offset, so they must be durable first (KAFKA-10533).
        let mut settled = if self.must_flush() { self.log.flushed() } else { self.log.appended() };
        inject!(no_flush_before_fetch, settled = self.log.appended());
        settled == self.log.end()
    }

    /// Whether the node flushes the records that it fetches. Every controller does, because the leader may add it to
    /// the voter set before it learns of that.
    pub(crate) fn must_flush(&self) -> bool {
        self.is_controller || self.config.is_voter()
    }

    /// Lets an observer grant pre-votes again after a request to its leader has failed. It has no fetch timeout that
    /// would do this, and the other nodes may need its vote if their logs already list it as a voter.
    pub(crate) fn on_request_failed(&mut self, node: NodeId) {
        if let Role::Follower(role) = &mut self.role
            && role.deadline.is_none()
            && self.election.leader == Some(node)
        {
            role.has_fetched = false;
        }
    }

    /// Fetches from a bootstrap server to discover the leader, in case all the voters that this node knows have been
    /// replaced.
    pub(crate) fn fetch_from_bootstrap(&mut self, now: Now, out: &mut Effects) {
        if self.config.voters_in_log
            && self.may_fetch()
            && let Some(node) = self.peers.pick_ready(self.config.bootstrap.iter().copied(), now.mono, &mut self.rng)
        {
            self.send_fetch(node, out);
        }
    }

    /// Fetches from a random ready voter to discover the leader. An observer also tries the bootstrap servers.
    pub(crate) fn fetch_from_any_voter(&mut self, now: Now, out: &mut Effects) {
        if !self.may_fetch() {
            return;
        }
        let mut others: Vec<_> = self.config.others().map(|voter| voter.id).collect();
        if !self.config.is_voter() {
            others.extend(&self.config.bootstrap);
        }
        if let Some(node) = self.peers.pick_ready(others.into_iter(), now.mono, &mut self.rng) {
            self.send_fetch(node, out);
        }
    }

    pub(crate) fn send_fetch(&mut self, node: NodeId, out: &mut Effects) {
        let request = FetchRequest {
            replica: self.config.key(),
            epoch: self.election.epoch,
            offset: self.log.end(),
            last_epoch: self.log.last_epoch(),
            high_watermark: self.high_watermark,
            max_wait_ms: u32::try_from(self.config.fetch_wait_max.as_millis()).unwrap_or(u32::MAX),
            max_bytes: self.config.fetch_bytes_max,
        };
        self.peers.send(node, Request::Fetch(request), out);
    }
}
