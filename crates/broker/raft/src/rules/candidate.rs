//! Candidate: the node has begun a new epoch with its own vote, which is durable before it asks for others.
//!
//! A candidate that a majority refused still waits for its timeout. This keeps losing candidates from competing again
//! at once.

use protocol::Now;

use crate::event::{Effects, Election};
use crate::quorum::Quorum;
use crate::role::{Candidate, Role, Tally};

impl Quorum {
    pub(crate) fn become_candidate(&mut self, now: Now, out: &mut Effects) {
        let epoch = self.election.epoch.next();
        self.enter_candidate(now, Election { epoch, leader: None, voted: Some(self.config.key()) }, out);
    }

    /// A node that finds its own vote at its start continues the election in that epoch.
    pub(crate) fn resume_candidate(&mut self, now: Now, out: &mut Effects) {
        instrument::sometimes!("quorum_candidate_again");
        self.enter_candidate(now, self.election, out);
    }

    fn enter_candidate(&mut self, now: Now, election: Election, out: &mut Effects) {
        assert!(self.may_stand(), "an observer stands for election");
        instrument::sometimes!("quorum_candidate");
        let deadline = self.draw_election_deadline(now);
        let tally = Tally::begin(self.config.node);
        self.enter(Role::Candidate(Candidate { tally, deadline }), election, out);
        self.count_votes(now, out);
    }

    pub(crate) fn drive_candidate(&mut self, now: Now, out: &mut Effects) {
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

    pub(crate) fn count_votes(&mut self, now: Now, out: &mut Effects) {
        let Role::Candidate(role) = &self.role else { return };
        if role.tally.granted.len() >= self.config.majority() {
            let granting = role.tally.granted.iter().copied().collect();
            self.become_leader(now, granting, out);
        }
    }
}
