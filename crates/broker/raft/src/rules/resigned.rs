//! The Resigned role. The node was the leader of this epoch and has stepped down. It sends EndQuorumEpoch to the voters
//! until all have responded or its election timeout expires.
//!
//! A leader that restarts also starts in this role. It must not write in an epoch whose last records it may have lost
//! (KAFKA-10527).

use collections::SortedSet;
use protocol::{NodeId, Now};

use crate::event::Effects;
use crate::message::{EndRequest, Request};
use crate::quorum::Quorum;
use crate::role::{Resigned, Role};

impl Quorum {
    pub(crate) fn become_resigned(&mut self, now: Now, out: &mut Effects) {
        instrument::sometimes!("quorum_resigned");
        let successors = match &self.role {
            Role::Leader(leader) => leader.successors(),
            _ => Vec::new(),
        };
        let deadline = if self.shutdown_deadline.is_some() { None } else { Some(self.draw_election_deadline(now)) };
        let role =
            Resigned { deadline, acknowledged: SortedSet::new(), unreachable_voters: SortedSet::new(), successors };
        self.transition_to(Role::Resigned(role), self.election, out);
    }

    pub(crate) fn poll_resigned(&mut self, now: Now, out: &mut Effects) {
        let Role::Resigned(role) = &self.role else { unreachable!("driven as resigned") };
        if role.deadline.is_some_and(|deadline| deadline <= now.mono) {
            // Unattached inherits this expired deadline, so a voter becomes Prospective immediately.
            return self.become_unattached(now, self.election.epoch.next(), None, out);
        }

        let request = EndRequest {
            epoch: self.election.epoch,
            leader: self.config.node,
            preferred_successors: role.successors.clone(),
        };
        let unacknowledged: Vec<NodeId> =
            self.config.others().map(|voter| voter.id).filter(|node| !role.acknowledged.contains(node)).collect();
        for node in unacknowledged {
            if self.peers.is_ready(node, now.mono) {
                self.peers.send(node, Request::End(request.clone()), out);
            }
        }
    }

    pub(crate) fn on_end_quorum_epoch_response(&mut self, node: NodeId) {
        if let Role::Resigned(role) = &mut self.role {
            role.acknowledged.insert(node);
            role.unreachable_voters.remove(&node);
        }
    }

    pub(crate) fn mark_voter_unreachable(&mut self, node: NodeId) {
        if let Role::Resigned(role) = &mut self.role {
            role.unreachable_voters.insert(node);
        }
    }

    /// Whether too few voters are reachable to elect a successor, even with this node's vote. This happens when a whole
    /// cluster is shut down at once.
    pub(crate) fn is_successor_impossible(&self) -> bool {
        let Role::Resigned(role) = &self.role else { return false };
        self.config.voters.iter().filter(|voter| !role.unreachable_voters.contains(&voter.id)).count()
            < self.config.majority()
    }
}
