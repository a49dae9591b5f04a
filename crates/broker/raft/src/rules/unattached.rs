//! Unattached: the node knows the epoch but not its leader, and looks for it by fetching from any voter.
//!
//! A voter stands for election when its time is up. The deadline stays when the node enters this state again, so that
//! news of higher and higher epochs cannot keep it from an election for ever.

use protocol::{LeaderEpoch, Monotonic, NodeId, Now};

use crate::event::{Effects, Election};
use crate::quorum::Quorum;
use crate::role::{Role, Unattached};

impl Quorum {
    /// Keeps the vote if the epoch stays the same.
    pub(crate) fn become_unattached(
        &mut self,
        now: Now,
        epoch: LeaderEpoch,
        leader: Option<NodeId>,
        out: &mut Effects,
    ) {
        let deadline = self.unattached_deadline(now);
        let voted = if epoch == self.election.epoch { self.election.voted } else { None };
        self.enter(Role::Unattached(Unattached { deadline }), Election { epoch, leader, voted }, out);
    }

    /// The deadline of the former state. It is new after a lost pre-vote, and if the former state had none.
    fn unattached_deadline(&mut self, now: Now) -> Option<Monotonic> {
        if !self.may_stand() {
            return None;
        }
        let left = match &self.role {
            Role::Unattached(role) => role.deadline,
            Role::Candidate(role) => Some(role.deadline),
            Role::Resigned(role) => role.deadline,
            Role::Prospective(role) if role.tally.refused.len() < self.config.majority() => Some(role.deadline),
            Role::Prospective(_) | Role::Leader(_) | Role::Follower(_) => None,
        };
        Some(left.unwrap_or_else(|| self.draw_election_deadline(now)))
    }

    pub(crate) fn drive_unattached(&mut self, now: Now, out: &mut Effects) {
        let Role::Unattached(role) = &self.role else { unreachable!("driven as unattached") };
        if role.deadline.is_some_and(|deadline| deadline <= now.mono) {
            self.become_prospective(now, out);
        } else {
            self.fetch_from_anybody(now, out);
        }
    }
}
