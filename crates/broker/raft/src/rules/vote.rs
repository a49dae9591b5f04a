//! Sending and answering Vote requests, for both votes and pre-votes.

use instrument::inject;
use protocol::{NodeId, Now};

use crate::event::{Effect, Effects, RequestId};
use crate::message::{ErrorCode, Request, Response, VoteRequest, VoteResponse};
use crate::peers;
use crate::quorum::Quorum;
use crate::role::{Prospective, Role, Tally, Unattached};

impl Quorum {
    /// Sends a Vote request to every ready voter that has not responded yet. Unlike in Kafka, a voter that has rejected
    /// a pre-vote is asked again, because its answer changes when its own fetch timeout expires.
    pub(crate) fn request_votes(&mut self, now: Now, tally: &Tally, pre_vote: bool, out: &mut Effects) {
        let retries_rejections = pre_vote && self.optimizes_elections;
        let is_done = |node| if retries_rejections { tally.granted.contains(&node) } else { tally.has_responded(node) };
        let others: Vec<_> = self.config.others().filter(|voter| !is_done(voter.id)).collect();
        for voter_key in others {
            if self.peers.is_ready(voter_key.id, now.mono) {
                let request = VoteRequest {
                    epoch: self.election.epoch,
                    candidate: self.config.key(),
                    voter_key,
                    last_epoch: self.log.last_epoch(),
                    last_offset: self.log.end(),
                    pre_vote,
                };
                self.peers.send(voter_key.id, Request::Vote(request), out);
            }
        }
    }

    pub(crate) fn on_vote_response(&mut self, now: Now, node: NodeId, response: VoteResponse, out: &mut Effects) {
        match &mut self.role {
            Role::Prospective(role) => {
                role.tally.revise(node, response.granted);
                if !response.granted && self.optimizes_elections {
                    self.peers.back_off(node, now.mono, self.config.pre_vote_backoff(), peers::PRE_VOTE_RETRY_TIMER);
                }
                self.count_pre_votes(now, out);
            }
            Role::Candidate(role) => {
                role.tally.record(node, response.granted);
                self.count_votes(now, out);
            }
            _ => {}
        }
    }

    pub(crate) fn on_vote(&mut self, now: Now, from: RequestId, request: &VoteRequest, out: &mut Effects) {
        let decision = self.check_vote(now, request, out);
        match (decision, request.pre_vote) {
            (Err(ErrorCode::FencedLeaderEpoch), _) => instrument::sometimes!("quorum_epoch_fenced"),
            (Ok(false), true) => instrument::sometimes!("quorum_pre_vote_refused"),
            (Ok(false), false) => instrument::sometimes!("quorum_vote_refused"),
            _ => {}
        }

        match (decision, request.pre_vote) {
            (Ok(true), true) if self.optimizes_elections => self.maybe_yield_to(now, request),
            (Ok(true), false) => self.grant_vote(now, request, out),
            _ => {}
        }

        let header = self.header(decision.err());
        let response = VoteResponse { header, granted: decision == Ok(true) };
        out.push(Effect::Reply { to: from, response: Response::Vote(response) });
    }

    /// Validates a Vote request and decides whether to grant it. A higher epoch is adopted even if the vote is
    /// rejected.
    fn check_vote(&mut self, now: Now, request: &VoteRequest, out: &mut Effects) -> Result<bool, ErrorCode> {
        let VoteRequest { epoch, mut last_epoch, mut last_offset, pre_vote, .. } = *request;
        // A candidate has just started its epoch, so it cannot have records of it. A pre-vote has the current epoch.
        let has_impossible_epoch = if pre_vote { last_epoch > epoch } else { last_epoch >= epoch };
        if has_impossible_epoch || epoch.0 < 0 || last_epoch.0 < 0 || last_offset.0 < 0 {
            return Err(ErrorCode::InvalidRequest);
        }
        if epoch < self.election.epoch {
            return Err(ErrorCode::FencedLeaderEpoch);
        }

        if epoch > self.election.epoch {
            self.become_unattached(now, epoch, None, out);
        }
        if !self.is_me(request.voter_key) {
            return Err(ErrorCode::InvalidVoterKey);
        }

        // The candidate's log must be at least as up to date as this one: the last epoch decides, then the length.
        inject!(vote_by_length, last_epoch = self.log.last_epoch());
        inject!(vote_by_epoch, last_offset = self.log.end());
        let up_to_date = (last_epoch, last_offset) >= (self.log.last_epoch(), self.log.end());

        // A pre-vote is granted unless this node knows of a working leader. A vote is granted to one candidate per
        // epoch, and only while the epoch has no leader.
        Ok(match &self.role {
            Role::Leader(_) => false,
            Role::Follower(role) => pre_vote && up_to_date && !role.has_fetched,
            Role::Candidate(_) | Role::Resigned(_) => pre_vote && up_to_date,
            Role::Unattached(_) | Role::Prospective(_) if pre_vote => up_to_date,
            Role::Unattached(_) | Role::Prospective(_) => match (self.election.voted, self.election.leader) {
                (Some(voted), _) => voted.matches(request.candidate),
                (None, Some(_)) => false,
                (None, None) => up_to_date,
            },
        })
    }

    /// Records and persists a vote before the response is sent. The election timeout is restarted, to give the
    /// candidate time to win.
    fn grant_vote(&mut self, now: Now, request: &VoteRequest, out: &mut Effects) {
        // The same candidate is asking again.
        if self.election.voted.is_some() {
            return;
        }

        self.election.voted = Some(request.candidate);
        // KIP-595: the vote must be durable before the candidate learns of it. Otherwise the node could vote for
        // another candidate in the same epoch after a restart.
        inject!(vote_not_persisted, self.persisted = Some(self.election));
        self.persist(out);

        let deadline = self.draw_election_deadline(now);
        match &mut self.role {
            Role::Unattached(Unattached { deadline: known }) => *known = known.map(|_| deadline),
            Role::Prospective(Prospective { tally, deadline: known, .. }) => {
                *known = deadline;
                *tally = Tally::begin(self.config.node);
            }
            role => unreachable!("a vote of {:?}", role.name()),
        }
    }
}
