//! C-RAFT-ELECT: each epoch has one leader, a node's epoch never decreases, and a vote survives a restart.

use collections::SortedMap;
use history_checks::{Judgement, StoryLine, Tally, Violation};
use protocol::{LeaderEpoch, NodeId};
use runtime::Observation;
use runtime::observation::QuorumRole;

use crate::checker::{Checker, Inspection, TallyVisitor};
use crate::checks::quorum::ballots::DurableVotes;
use crate::checks::quorum::changes::VoterChanges;
use crate::checks::quorum::pre_vote::PreVotes;
use crate::event::{Stamped, StampedFact};
use crate::model::metadata::voter_sets::VoterSets;
use crate::model::{EventEffect, Model};
use crate::run_end::RunEnd;

history_checks::rules! {
    EPOCH_DECREASED = "one-quorum-leader/epoch-back", "a node's quorum epoch decreased", tags: [Quorum];
    VOTE_FORGOTTEN = "one-quorum-leader/vote-forgotten",
        "a voter lost the vote that it had cast in the current quorum epoch";
    TWO_VOTES = "one-quorum-leader/two-votes", "a voter voted for two candidates in the same quorum epoch";
    LEADS_AFTER_RESTART = "one-quorum-leader/leads-after-restart",
        "a node resumed leadership of the same quorum epoch after a restart", tags: [Quorum];
    TWO_LEADERS = "one-quorum-leader/two-leaders", "the quorum had two leaders in the same epoch", tags: [Quorum];
}

history_checks::reasons! {
    /// Used by `one-quorum-leader`. Covers the epoch and the votes of one node. Tested by
    /// `vote_not_persisted_after_wipe`.
    QUORUM_STATE_LOST: Exemption = "quorum-state-lost", "the node's quorum-state file was corrupted or replaced";
}

#[derive(Debug, Default)]
pub struct ElectionChecker {
    /// The leader of each epoch, with the first event that reported it.
    leaders: SortedMap<LeaderEpoch, (NodeId, StoryLine)>,
    /// The epoch that each node has last reported, as its state in memory or as persisted.
    last_epochs: SortedMap<NodeId, ReportedEpoch>,
    /// The candidate for which each voter has voted in each epoch.
    votes: SortedMap<(NodeId, LeaderEpoch), (NodeId, StoryLine)>,
    pre_votes: PreVotes,
    durable_votes: DurableVotes,
    changes: VoterChanges,
    /// Each leader and epoch for which the leader has appended a batch.
    epochs_with_batches: Vec<(NodeId, LeaderEpoch)>,
    /// Each epoch with a leader, and each change of the voter set, counts as one checked item.
    tally: Tally,
}

#[derive(Clone, Debug)]
struct ReportedEpoch {
    epoch: LeaderEpoch,
    timeline_line: StoryLine,
}

impl ElectionChecker {
    pub fn new(voters: &VoterSets) -> Self {
        Self { pre_votes: PreVotes::new(voters), ..Self::default() }
    }

    fn check_epoch_rises(&mut self, event: &Stamped, epoch: LeaderEpoch) {
        let timeline_line = StoryLine::of(event);
        if let Some(before) = self.last_epochs.insert(event.node, ReportedEpoch { epoch, timeline_line })
            && before.epoch > epoch
        {
            let mut violation = Violation::of(EPOCH_DECREASED)
                .with("node", format!("{} was in epoch {}, now {epoch}", event.host, before.epoch));
            violation.story.push(before.timeline_line);
            self.tally.record_violation(|| violation.at(event));
        }
    }

    /// Checks that a node keeps its vote within an epoch. Only the elected leader may stop storing its own vote.
    /// Kafka 3 also drops a vote once it knows the leader, after which it grants none.
    fn check_vote(&mut self, model: &Model, event: &Stamped, epoch: LeaderEpoch, voted: NodeId, leader: NodeId) {
        let may_forget = leader == event.node || model.is_outside && !leader.is_none();
        let known = self.votes.get(&(event.node, epoch));
        match known {
            None if voted.is_none() => {}
            None => {
                self.votes.insert((event.node, epoch), (voted, StoryLine::of(event)));
            }
            Some((earlier_vote, _)) if *earlier_vote == voted || (voted.is_none() && may_forget) => {}
            Some((earlier_vote, timeline_line)) => {
                let rule = if voted.is_none() { VOTE_FORGOTTEN } else { TWO_VOTES };
                let mut violation = Violation::of(rule)
                    .with("vote", format!("{} voted for {earlier_vote} in epoch {epoch}, now for {voted}", event.host));
                violation.story.push(timeline_line.clone());
                self.tally.record_violation(|| violation.at(event));
            }
        }
    }

    /// Forgets the epoch and the votes of a node that has lost its `quorum-state` file.
    fn forget_quorum_state(&mut self, node: NodeId) {
        let had_state = self.last_epochs.remove(&node).is_some();
        self.tally.exempt(usize::from(had_state), QUORUM_STATE_LOST);
        self.votes.retain(|(voter, _), _| *voter != node);
    }

    /// Checks that no other node, and no earlier process of this node, has led the epoch.
    fn check_new_leader(&mut self, event: &Stamped, epoch: LeaderEpoch) {
        // The previous process may have appended batches in this epoch that it lost in the crash, but that followers
        // have.
        if self.epochs_with_batches.contains(&(event.node, epoch)) {
            self.tally.record_violation(|| {
                Violation::of(LEADS_AFTER_RESTART).with("epoch", format!("{epoch} on {}", event.host)).at(event)
            });
        }

        let timeline_line = StoryLine::of(event);
        let (leader, first) = self.leaders.entry(epoch).or_insert_with(|| {
            self.tally.checked += 1;
            (event.node, timeline_line)
        });
        if *leader != event.node {
            let mut violation =
                Violation::of(TWO_LEADERS).with("epoch", format!("{epoch}: nodes {leader} and {}", event.node));
            violation.story.push(first.clone());
            self.tally.record_violation(|| violation.at(event));
        }
    }
}

impl Checker for ElectionChecker {
    fn tallies(&self, _: &Model, visit: TallyVisitor<'_>) {
        visit("C-RAFT-ELECT", &self.tally);
    }

    /// Forgets the votes of a node whose `quorum-state` file is corrupt or was not really synced. A voter cannot
    /// remember what its disk has lost, and the fault budget ensures that a majority keeps its state. Two leaders in
    /// one epoch are still reported.
    fn inspect(&mut self, _: &Model, inspection: Inspection<'_>) {
        let Inspection::BeforeStart(disk) = inspection else { return };
        if disk.damage.iter().any(|damage| damage.path.ends_with("/quorum-state")) {
            self.forget_quorum_state(disk.node);
        }
    }

    fn observe(&mut self, model: &Model, event: &Stamped) {
        if let Some((violation, exemption)) = self.pre_votes.observe(event, &model.voters) {
            self.tally.count_violation(exemption, || violation);
        }
        if let Some(violation) = self.changes.observe(event, model) {
            self.tally.record_violation(|| violation);
        }
        if let Some(violation) = self.durable_votes.observe(event, model) {
            self.tally.record_violation(|| violation);
        }

        match event.what {
            Observation::QuorumState { role, epoch, leader, voted } => {
                self.check_epoch_rises(event, epoch);
                self.check_vote(model, event, epoch, voted, leader);
                if role == QuorumRole::Leader {
                    self.check_new_leader(event, epoch);
                }
            }
            Observation::QuorumPersisted { epoch, leader, voted } => {
                self.check_epoch_rises(event, epoch);
                self.check_vote(model, event, epoch, voted, leader);
            }

            // Leadership is recorded only from the first batch on. Before that, a restart may lose it without harm.
            Observation::QuorumAppended { epoch, .. }
                if self.epochs_with_batches.last() != Some(&(event.node, epoch))
                    && self.leaders.get(&epoch).is_some_and(|(leader, _)| *leader == event.node) =>
            {
                self.epochs_with_batches.push((event.node, epoch))
            }

            // The node has lost its votes with the disk. A harmful second vote still shows as two leaders in one epoch.
            Observation::DiskReplaced if matches!(model.event_effect, EventEffect::MetadataLogLost) => {
                self.forget_quorum_state(event.node)
            }
            _ => {}
        }
    }

    fn observe_fact(&mut self, model: &Model, fact: &StampedFact) {
        self.tally.checked += u64::from(VoterChanges::is_voter_change(fact, model));
        if let Some(violation) = self.changes.observe_fact(fact, model) {
            self.tally.record_violation(|| violation);
        }
    }

    fn finish(&mut self, _: &Model, _run: &RunEnd) -> Vec<Judgement> {
        vec![self.tally.take_judgement("no quorum elected a leader")]
    }
}
