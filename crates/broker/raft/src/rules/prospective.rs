//! The Prospective role (KIP-996). The node asks the voters whether they would elect it. It stays in the current epoch,
//! so it does not disturb a working leader.
//!
//! The node persists nothing and keeps its leader, vote and high watermark, so it can return to its previous role if it
//! loses. Two optimizations shorten elections compared with Kafka:
//!
//! - A rejected pre-vote is retried within the same round. Two voters may notice the loss of their leader up to one
//!   fetch wait time apart, and the first would otherwise have to wait for a whole new round.
//! - If two nodes ask at the same time, one lets the other go first (`Quorum::maybe_yield_to`). Otherwise both would
//!   get their pre-votes, start the next epoch and split its votes, which costs a whole election timeout.

use std::cmp::Reverse;

use instrument::inject;
use protocol::Now;

use crate::event::Effects;
use crate::message::VoteRequest;
use crate::quorum::Quorum;
use crate::role::{Prospective, Role, Tally};

impl Quorum {
    pub(crate) fn become_prospective(&mut self, now: Now, out: &mut Effects) {
        assert!(self.can_start_election(), "an observer stands for election");
        let deadline = self.draw_election_deadline(now);
        let tally = Tally::begin(self.config.node);
        self.transition_to(Role::Prospective(Prospective { tally, deadline, yield_until: None }), self.election, out);
        self.count_pre_votes(now, out);
    }

    pub(crate) fn poll_prospective(&mut self, now: Now, out: &mut Effects) {
        let Role::Prospective(role) = &mut self.role else { unreachable!("driven as prospective") };
        if role.deadline <= now.mono {
            return self.lose_pre_vote(now, out);
        }

        // The other voter has had its turn, so use the pre-votes that have arrived in the meantime.
        if role.yield_until.take_if(|until| *until <= now.mono).is_some() {
            self.count_pre_votes(now, out);
        }

        if let Role::Prospective(role) = &self.role {
            let tally = role.tally.clone();
            self.request_votes(now, &tally, true, out);
            self.fetch_from_bootstrap(now, out);
        }
    }

    /// Becomes a candidate if a majority has granted its pre-vote, and gives up if a majority has rejected it.
    pub(crate) fn count_pre_votes(&mut self, now: Now, out: &mut Effects) {
        let Role::Prospective(role) = &self.role else { return };
        let mut has_majority = role.tally.granted.len() >= self.config.majority();
        inject!(no_prevote, has_majority = true);
        if has_majority {
            if role.yield_until.is_none() {
                self.become_candidate(now, out);
            }
        } else if role.tally.refused.len() >= self.config.majority() {
            instrument::sometimes!("quorum_pre_vote_lost");
            self.lose_pre_vote(now, out);
        }
    }

    /// Lets another voter that is asking for pre-votes at the same time go first for a short while. That voter must
    /// have the more up-to-date log or, if the logs are equal, the lower id.
    pub(crate) fn maybe_yield_to(&mut self, now: Now, request: &VoteRequest) {
        let theirs = (request.last_epoch, request.last_offset, Reverse(request.candidate.id));
        let own = (self.log.last_epoch(), self.log.end(), Reverse(self.config.node));
        let backoff = self.config.pre_vote_backoff();
        if let Role::Prospective(role) = &mut self.role
            && theirs > own
        {
            instrument::sometimes!("quorum_gave_way");
            role.yield_until.get_or_insert(now.mono + backoff);
        }
    }

    /// Returns to Follower if the epoch has a known leader, and otherwise to Unattached.
    fn lose_pre_vote(&mut self, now: Now, out: &mut Effects) {
        let epoch = self.election.epoch;
        match self.election.leader {
            Some(leader) => self.become_follower(now, epoch, leader, out),
            None => self.become_unattached(now, epoch, None, out),
        }
    }
}
