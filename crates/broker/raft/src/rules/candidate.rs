//! The Candidate role. The node starts a new epoch, persists its own vote, and then asks the other voters for theirs.
//!
//! A candidate that a majority has rejected still waits for its election timeout. This keeps losing candidates from
//! competing again immediately.

use protocol::Now;

use crate::event::{Effects, Election};
use crate::quorum::Quorum;
use crate::role::{Candidate, Role, Tally};

impl Quorum {
    pub(crate) fn become_candidate(&mut self, now: Now, out: &mut Effects) {
        let epoch = self.election.epoch.next();
        self.start_collecting_votes(now, Election { epoch, leader: None, voted: Some(self.config.key()) }, out);
    }

    /// Continues the election of the current epoch, after a restarted node has found its own vote in `quorum-state`.
    pub(crate) fn resume_candidate(&mut self, now: Now, out: &mut Effects) {
        instrument::sometimes!("quorum_candidate_again");
        self.start_collecting_votes(now, self.election, out);
    }

    fn start_collecting_votes(&mut self, now: Now, election: Election, out: &mut Effects) {
        assert!(self.can_start_election(), "an observer stands for election");
        instrument::sometimes!("quorum_candidate");
        let deadline = self.draw_election_deadline(now);
        let tally = Tally::begin(self.config.node);
        self.transition_to(Role::Candidate(Candidate { tally, deadline }), election, out);
        self.count_votes(now, out);
    }

    pub(crate) fn poll_candidate(&mut self, now: Now, out: &mut Effects) {
        let Role::Candidate(role) = &self.role else { unreachable!("driven as candidate") };
        if role.deadline <= now.mono {
            if role.tally.refused.len() < self.config.majority() {
                instrument::sometimes!("quorum_split_vote");
            }
            self.become_prospective(now, out);
        } else if role.tally.refused.len() < self.config.majority() {
            let tally = role.tally.clone();
            self.request_votes(now, &tally, false, out);
        }
    }

    /// Becomes the leader if a majority has granted its vote.
    pub(crate) fn count_votes(&mut self, now: Now, out: &mut Effects) {
        let Role::Candidate(role) = &self.role else { return };
        if role.tally.granted.len() >= self.config.majority() {
            let granting = role.tally.granted.iter().copied().collect();
            self.become_leader(now, granting, out);
        }
    }
}
