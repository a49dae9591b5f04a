//! The Unattached role. The node knows the epoch but is not following a leader, and fetches from random voters to find
//! one.
//!
//! A voter becomes Prospective when its election timeout expires. Entering Unattached again keeps the deadline, so that
//! a series of ever higher epochs cannot postpone the node's own election forever.

use instrument::inject;
use protocol::{LeaderEpoch, Monotonic, NodeId, Now};

use crate::event::{Effects, Election};
use crate::quorum::Quorum;
use crate::role::{Role, Unattached};

impl Quorum {
    /// Enters Unattached. The node keeps its vote if the epoch stays the same.
    pub(crate) fn become_unattached(
        &mut self,
        now: Now,
        epoch: LeaderEpoch,
        leader: Option<NodeId>,
        out: &mut Effects,
    ) {
        let deadline = self.unattached_deadline(now);
        let mut voted = if epoch == self.election.epoch { self.election.voted } else { None };
        inject!(vote_forgotten_in_epoch, voted = None);
        self.transition_to(Role::Unattached(Unattached { deadline }), Election { epoch, leader, voted }, out);
    }

    /// The election deadline of the previous role. A new one is drawn if a majority has rejected the pre-vote, or if
    /// the previous role had no election deadline.
    fn unattached_deadline(&mut self, now: Now) -> Option<Monotonic> {
        if !self.can_start_election() {
            return None;
        }

        let inherited = match &self.role {
            Role::Unattached(role) => role.deadline,
            Role::Candidate(role) => Some(role.deadline),
            Role::Resigned(role) => role.deadline,
            Role::Prospective(role) if role.tally.refused.len() < self.config.majority() => Some(role.deadline),
            Role::Prospective(_) | Role::Leader(_) | Role::Follower(_) => None,
        };
        Some(inherited.unwrap_or_else(|| self.draw_election_deadline(now)))
    }

    pub(crate) fn poll_unattached(&mut self, now: Now, out: &mut Effects) {
        let Role::Unattached(role) = &self.role else { unreachable!("driven as unattached") };
        if role.deadline.is_some_and(|deadline| deadline <= now.mono) {
            self.become_prospective(now, out);
        } else {
            self.fetch_from_any_voter(now, out);
        }
    }
}
