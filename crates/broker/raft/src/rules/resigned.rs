//! Resigned: the node has led this epoch and given it up. It sends EndQuorumEpoch to the voters until all have
//! responded or its time is up.
//!
//! A leader that restarts begins in this state. It must not write in an epoch whose last records it may have lost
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
        let deadline = if self.shutdown.is_some() { None } else { Some(self.draw_election_deadline(now)) };
        let role = Resigned { deadline, acknowledged: SortedSet::new(), gone: SortedSet::new(), successors };
        self.enter(Role::Resigned(role), self.election, out);
    }

    pub(crate) fn drive_resigned(&mut self, now: Now, out: &mut Effects) {
        let Role::Resigned(role) = &self.role else { unreachable!("driven as resigned") };
        if role.deadline.is_some_and(|deadline| deadline <= now.mono) {
            // Unattached inherits the remaining time, which is zero here, so the node becomes Prospective at once.
            return self.become_unattached(now, self.election.epoch.next(), None, out);
        }
        let request = EndRequest {
            epoch: self.election.epoch,
            leader: self.config.node,
            preferred_successors: role.successors.clone(),
        };
        let unheard: Vec<NodeId> =
            self.config.others().map(|voter| voter.id).filter(|node| !role.acknowledged.contains(node)).collect();
        for node in unheard {
            if self.peers.is_ready(node, now.mono) {
                self.peers.send(node, Request::End(request.clone()), out);
            }
        }
    }

    pub(crate) fn on_end_response(&mut self, node: NodeId) {
        if let Role::Resigned(role) = &mut self.role {
            role.acknowledged.insert(node);
            role.gone.remove(&node);
        }
    }

    pub(crate) fn on_end_disconnected(&mut self, node: NodeId) {
        if let Role::Resigned(role) = &mut self.role {
            role.gone.insert(node);
        }
    }

    /// Whether so few voters can be reached that they cannot elect a successor, even with the vote of this node. This
    /// is so when a whole cluster is stopped at once.
    pub(crate) fn nobody_can_succeed(&self) -> bool {
        let Role::Resigned(role) = &self.role else { return false };
        self.config.voters.iter().filter(|voter| !role.gone.contains(&voter.id)).count() < self.config.majority()
    }
}
