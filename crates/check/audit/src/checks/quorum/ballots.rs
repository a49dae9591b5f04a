//! A part of C-RAFT-ELECT: a leader has the durable votes of a majority, and none of them from a voter with a newer log
//! (Raft §5.4.1).
//!
//! The votes are counted when the leader has appended its first batch, because that shows where its log ended.

use check::Violation;
use history::hosts::HostOf;
use protocol::{LeaderEpoch, NodeId, Offset};
use runtime::observation::{Observation, QuorumRole};

use crate::event::Stamped;
use crate::model::Model;

check::rules! {
    VOTES_NOT_DURABLE = "one-quorum-leader/votes-not-durable",
        "a quorum leader was elected with votes that were not yet persisted", tags: [Quorum];
    OLDER_LOG = "one-quorum-leader/older-log",
        "a quorum leader was elected by a voter whose log was more up to date than the leader's";
}

/// The epoch of a log's last batch, and the log's end.
type LogEnd = (LeaderEpoch, Offset);

#[derive(Debug, Default)]
pub struct Ballots {
    /// The durable votes that were not counted yet.
    votes: Vec<Vote>,
    /// Nodes that have started and not yet said what their disk holds.
    starting: Vec<NodeId>,
    /// The last leader, until its first batch.
    elected: Option<(NodeId, LeaderEpoch)>,
}

#[derive(Debug)]
struct Vote {
    voter: NodeId,
    /// The candidate and its epoch.
    given: (NodeId, LeaderEpoch),
    /// The voter's log at that time, if it is known.
    log: Option<LogEnd>,
}

impl Ballots {
    /// Takes an event, and returns the violation if it is one.
    pub fn observe(&mut self, event: &Stamped, model: &Model) -> Option<Violation> {
        let node = event.node;
        let mut violation = None;
        match event.what {
            Observation::QuorumPersisted { epoch, voted, .. } => {
                self.add(node, (voted, epoch), log_below(model, node, Offset(i64::MAX)))
            }
            Observation::QuorumOpened { .. } => {
                self.starting.push(node);
                // A candidate may have lost a part of the log for which it got votes.
                for vote in self.votes.iter_mut().filter(|vote| vote.given.0 == node) {
                    vote.log = None;
                }
            }
            Observation::QuorumState { role, epoch, voted, .. } => {
                if self.starting.extract_if(.., |starting| *starting == node).count() > 0 {
                    self.add(node, (voted, epoch), None);
                }
                if role == QuorumRole::Leader {
                    self.elected = Some((node, epoch));
                }
            }
            Observation::QuorumAppended { base, epoch, .. } if self.elected == Some((node, epoch)) => {
                self.elected = None;
                violation = self.count(node, epoch, base, model).map(|violation| violation.at(event));
                self.votes.retain(|vote| vote.given.1 > epoch);
            }
            _ => {}
        }
        violation
    }

    fn add(&mut self, voter: NodeId, given: (NodeId, LeaderEpoch), log: Option<LogEnd>) {
        if !given.0.is_none() && !self.votes.iter().any(|vote| (vote.voter, vote.given) == (voter, given)) {
            self.votes.push(Vote { voter, given, log });
        }
    }

    fn count(&self, leader: NodeId, epoch: LeaderEpoch, base: Offset, model: &Model) -> Option<Violation> {
        let voters = model.voters.of(leader);
        let votes =
            || self.votes.iter().filter(|vote| vote.given == (leader, epoch) && voters.contains_key(&vote.voter));
        // Without its own vote the election is older than one that was counted already.
        votes().find(|vote| vote.voter == leader)?;
        let election = format!("{} leads epoch {epoch}", HostOf(leader.0));
        if 2 * votes().count() <= voters.len() {
            let violation = Violation::of(VOTES_NOT_DURABLE);
            return Some(
                violation
                    .with("election", election)
                    .with("durable", format!("{} of {}", votes().count(), voters.len())),
            );
        }
        let own = log_below(model, leader, base)?;
        let (voter, newer) = votes().find_map(|vote| Some((vote.voter, vote.log.filter(|log| *log > own)?)))?;
        Some(
            Violation::of(OLDER_LOG)
                .with("election", format!("{election}; its log ended at {} in epoch {}", own.1, own.0))
                .with("voter", format!("{}, whose log ended at {} in epoch {}", HostOf(voter.0), newer.1, newer.0)),
        )
    }
}

/// The end of the part of a node's metadata log that lies below an offset.
fn log_below(model: &Model, node: NodeId, offset: Offset) -> Option<LogEnd> {
    let log = model.metadata_logs.node(node)?;
    let end = log.end.min(offset);
    Some((log.at(end.plus(-1))?.epoch, end))
}
