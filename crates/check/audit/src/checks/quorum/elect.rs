//! C-RAFT-ELECT: each epoch has one leader, a node's epoch never decreases, and a vote survives a restart.

use check::{Judgement, StoryLine, Tally, Violation};
use collections::SortedMap;
use protocol::{LeaderEpoch, NodeId};
use runtime::Observation;
use runtime::observation::QuorumRole;

use crate::checker::{Checker, Inspection, Visit};
use crate::checks::quorum::ballots::Ballots;
use crate::checks::quorum::changes::Changes;
use crate::checks::quorum::pre_vote::PreVotes;
use crate::event::{Stamped, StampedFact};
use crate::model::metadata::voter_sets::VoterSets;
use crate::model::{Change, Model};
use crate::run_end::RunEnd;

check::rules! {
    EPOCH_BACK = "one-quorum-leader/epoch-back", "a node's quorum epoch decreased", tags: [Quorum];
    VOTE_FORGOTTEN = "one-quorum-leader/vote-forgotten",
        "a voter lost the vote that it had cast in the current quorum epoch";
    TWO_VOTES = "one-quorum-leader/two-votes", "a voter voted for two candidates in the same quorum epoch";
    LEADS_AFTER_RESTART = "one-quorum-leader/leads-after-restart",
        "a node resumed leadership of the same quorum epoch after a restart", tags: [Quorum];
    TWO_LEADERS = "one-quorum-leader/two-leaders", "the quorum had two leaders in the same epoch", tags: [Quorum];
}

check::reasons! {
    /// Used by `one-quorum-leader`. Covers the epoch and the votes of one node. Tested by
    /// `vote_not_persisted_after_wipe`.
    QUORUM_STATE_LOST: Exemption = "quorum-state-lost", "the node's quorum-state file was corrupted or replaced";
}

#[derive(Debug, Default)]
pub struct OneLeader {
    /// The leader of each epoch, and where it was first seen.
    leaders: SortedMap<LeaderEpoch, (NodeId, StoryLine)>,
    /// What each node reported last, in memory or durably.
    nodes: SortedMap<NodeId, VoterView>,
    /// Each vote given: (voter, epoch) → candidate.
    votes: SortedMap<(NodeId, LeaderEpoch), (NodeId, StoryLine)>,
    pre_votes: PreVotes,
    ballots: Ballots,
    changes: Changes,
    /// The leaders that have written in their epoch.
    written: Vec<(NodeId, LeaderEpoch)>,
    /// Counts epochs with a leader.
    tally: Tally,
}

#[derive(Clone, Debug)]
struct VoterView {
    epoch: LeaderEpoch,
    line: StoryLine,
}

impl OneLeader {
    pub fn new(voters: &VoterSets) -> Self {
        Self { pre_votes: PreVotes::new(voters), ..Self::default() }
    }

    fn epoch(&mut self, event: &Stamped, epoch: LeaderEpoch) {
        let line = StoryLine::of(event);
        if let Some(before) = self.nodes.insert(event.node, VoterView { epoch, line })
            && before.epoch > epoch
        {
            let mut violation = Violation::of(EPOCH_BACK)
                .with("node", format!("{} was in epoch {}, now {epoch}", event.host, before.epoch));
            violation.story.push(before.line);
            self.tally.record_violation(|| violation.at(event));
        }
    }

    /// Takes a vote. `leads`: a leader no longer writes its own vote once it leads.
    fn vote(&mut self, event: &Stamped, epoch: LeaderEpoch, voted: NodeId, leads: bool) {
        let known = self.votes.get(&(event.node, epoch));
        match known {
            None if voted.is_none() => {}
            None => {
                self.votes.insert((event.node, epoch), (voted, StoryLine::of(event)));
            }
            Some((former, _)) if *former == voted || (voted.is_none() && leads) => {}
            Some((former, line)) => {
                let rule = if voted.is_none() { VOTE_FORGOTTEN } else { TWO_VOTES };
                let mut violation = Violation::of(rule)
                    .with("vote", format!("{} voted for {former} in epoch {epoch}, now for {voted}", event.host));
                violation.story.push(line.clone());
                self.tally.record_violation(|| violation.at(event));
            }
        }
    }

    fn forgets(&mut self, node: NodeId) {
        let had_state = self.nodes.remove(&node).is_some();
        self.tally.exempt(usize::from(had_state), QUORUM_STATE_LOST);
        self.votes.retain(|(voter, _), _| *voter != node);
    }

    fn leads(&mut self, event: &Stamped, epoch: LeaderEpoch) {
        // The process before may have written records in this epoch that are lost here, and that others have.
        if self.written.contains(&(event.node, epoch)) {
            self.tally.record_violation(|| {
                Violation::of(LEADS_AFTER_RESTART).with("epoch", format!("{epoch} on {}", event.host)).at(event)
            });
        }
        let line = StoryLine::of(event);
        let (leader, first) = self.leaders.entry(epoch).or_insert_with(|| {
            self.tally.judged += 1;
            (event.node, line)
        });
        if *leader != event.node {
            let mut violation =
                Violation::of(TWO_LEADERS).with("epoch", format!("{epoch}: nodes {leader} and {}", event.node));
            violation.story.push(first.clone());
            self.tally.record_violation(|| violation.at(event));
        }
    }
}

impl Checker for OneLeader {
    fn tallies(&self, _: &Model, visit: Visit<'_>) {
        visit("C-RAFT-ELECT", &self.tally);
    }

    /// Forgets the votes of a node whose disk lied or has corrupt sectors: no voter can remember what its disk has
    /// lost, and the fault budget ensures that a majority does. Two leaders in one epoch are found all the same.
    fn inspect(&mut self, _: &Model, inspection: Inspection<'_>) {
        let Inspection::BeforeStart(disk) = inspection else { return };
        if disk.damage.iter().any(|damage| damage.path.ends_with("/quorum-state")) {
            self.forgets(disk.node);
        }
    }

    fn observe(&mut self, model: &Model, event: &Stamped) {
        if let Some((violation, exemption)) = self.pre_votes.observe(event, &model.voters) {
            self.tally.count_violation(exemption, || violation);
        }
        if let Some(violation) = self.changes.observe(event, model) {
            self.tally.record_violation(|| violation);
        }
        if let Some(violation) = self.ballots.observe(event, model) {
            self.tally.record_violation(|| violation);
        }
        match event.what {
            Observation::QuorumState { role, epoch, leader, voted } => {
                self.epoch(event, epoch);
                self.vote(event, epoch, voted, leader == event.node);
                if role == QuorumRole::Leader {
                    self.leads(event, epoch);
                }
            }
            Observation::QuorumPersisted { epoch, leader, voted } => {
                self.epoch(event, epoch);
                self.vote(event, epoch, voted, leader == event.node);
            }
            // An epoch counts from its first batch on: before that, the leadership may not be durable.
            Observation::QuorumAppended { epoch, .. }
                if self.written.last() != Some(&(event.node, epoch))
                    && self.leaders.get(&epoch).is_some_and(|(leader, _)| *leader == event.node) =>
            {
                self.written.push((event.node, epoch))
            }
            // The node remembers nothing. If it votes twice, two leaders in one epoch show that.
            Observation::DiskReplaced if matches!(model.change, Change::MetadataLogLost) => self.forgets(event.node),
            _ => {}
        }
    }

    fn observe_fact(&mut self, model: &Model, fact: &StampedFact) {
        self.tally.judged += u64::from(Changes::is_change(fact, model));
        if let Some(violation) = self.changes.observe_fact(fact, model) {
            self.tally.record_violation(|| violation);
        }
    }

    fn finish(&mut self, _: &Model, _run: &RunEnd) -> Vec<Judgement> {
        vec![self.tally.verdict("no quorum elected a leader")]
    }
}
