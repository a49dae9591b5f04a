//! A part of C-RAFT-ELECT: the voters change so that any two majorities that can decide overlap (KIP-853), a confirmed
//! change is committed, and a node that is no voter keeps out of the quorum.

use check::{StoryLine, Violation};
use collections::{SortedMap, SortedSet};
use history::hosts::HostOf;
use protocol::{LeaderEpoch, NodeId, Offset, Uuid};
use runtime::Fact;
use runtime::observation::{Observation, QuorumRole};

use crate::event::{Stamped, StampedFact};
use crate::model::Model;
use crate::model::metadata::voter_sets::VoterSet;
use crate::words::hosts;

check::rules! {
    OBSERVER_STANDS = "one-quorum-leader/observer-stands",
        "a node that is not a voter became a candidate in a quorum election";
    OTHER_VOTERS = "one-quorum-leader/other-voters",
        "a quorum epoch started with a voter set that differs from the one in the log", tags: [Quorum];
    REMOVED_VOTER_REJOINS = "one-quorum-leader/removed-voter-rejoins",
        "a removed voter tried to rejoin the quorum without restarting";
    CHANGE_NOT_COMMITTED = "one-quorum-leader/change-not-committed",
        "a voter set change was acknowledged before it was committed";
    TWO_CHANGES = "one-quorum-leader/two-changes", "a single voter set change added or removed more than one voter";
    OVERLAPPING_CHANGES = "one-quorum-leader/overlapping-changes",
        "a voter set change started before the previous change was committed";
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Change {
    node: NodeId,
    directory: Uuid,
    is_added: bool,
}

#[derive(Debug, Default)]
pub struct Changes {
    uncommitted: SortedMap<(LeaderEpoch, Offset), Change>,
    /// The committed changes that no response has confirmed yet.
    unconfirmed: Vec<Change>,
    /// The nodes whose present process has been a voter.
    have_voted: SortedSet<NodeId>,
}

impl Changes {
    /// Takes an event, and returns the violation if it is one.
    pub fn observe(&mut self, event: &Stamped, model: &Model) -> Option<Violation> {
        if model.voters.are_static() {
            return None;
        }
        match event.what {
            Observation::ProcessStarted => _ = self.have_voted.remove(&event.node),
            Observation::QuorumHighWatermark { offset } => {
                let log = model.metadata_logs.node(event.node)?;
                self.uncommitted.retain(|(epoch, base), change| {
                    let is_committed = *base < offset && log.at(*base).is_some_and(|batch| batch.epoch == *epoch);
                    if is_committed {
                        self.unconfirmed.push(*change);
                    }
                    !is_committed
                });
            }
            Observation::QuorumState { role: QuorumRole::Prospective | QuorumRole::Candidate, .. }
                if !model.voters.holds_itself_for_voter(event.node) =>
            {
                let violation = Violation::of(OBSERVER_STANDS);
                return Some(violation.with("its voters", names(model.voters.of(event.node))).at(event));
            }
            Observation::QuorumAppended { base, epoch, .. } => {
                let before = model.metadata_logs.node(event.node)?.at(base.plus(-1))?;
                let (_, former) = model.voters.named(before.epoch, before.last)?;
                let present = model.voters.at(epoch, base);
                if before.epoch != epoch && former != present {
                    let violation = Violation::of(OTHER_VOTERS);
                    return Some(violation.with("log", names(former)).with("leader", names(present)).at(event));
                }
            }
            _ => {}
        }
        None
    }

    /// Whether a fact is a change of the voters, or its confirmation. The first voters of an epoch are no change: they
    /// are compared with those of the log when their batch is appended.
    pub fn is_change(fact: &StampedFact, model: &Model) -> bool {
        match fact.what {
            Fact::VotersWritten { epoch, base, .. } => model.voters.named(epoch, base.plus(-1)).is_some(),
            Fact::VoterChangeConfirmed { .. } => true,
            _ => false,
        }
    }

    /// Like [`Self::observe`], for a fact, which the model has applied already.
    pub fn observe_fact(&mut self, fact: &StampedFact, model: &Model) -> Option<Violation> {
        match &fact.what {
            Fact::VotersWritten { epoch, base, voters } => {
                let violation = self.written(fact.node, *epoch, *base, model)?;
                return Some(at(violation, fact, format!("writes the voter set {} at offset {base}", names(voters))));
            }
            Fact::VotersAdopted { .. } if model.voters.holds_itself_for_voter(fact.node) => {
                _ = self.have_voted.insert(fact.node)
            }
            Fact::JoinAsked if self.have_voted.contains(&fact.node) => {
                let violation = Violation::of(REMOVED_VOTER_REJOINS);
                return Some(at(violation, fact, "asks to join the quorum".to_owned()));
            }
            &Fact::VoterChangeConfirmed { node, directory, is_added } => {
                let change = Change { node, directory, is_added };
                let Some(index) = self.unconfirmed.iter().position(|known| *known == change) else {
                    let violation = Violation::of(CHANGE_NOT_COMMITTED);
                    let what = if is_added { "added" } else { "removed" };
                    return Some(at(violation, fact, format!("reads that {} is {what}", HostOf(node.0))));
                };
                self.unconfirmed.remove(index);
            }
            _ => {}
        }
        None
    }

    fn written(&mut self, leader: NodeId, epoch: LeaderEpoch, base: Offset, model: &Model) -> Option<Violation> {
        let (since, former) = model.voters.named(epoch, base.plus(-1))?;
        let present = model.voters.at(epoch, base);
        let mut changes = 0;
        for (is_added, with, without) in [(true, present, former), (false, former, present)] {
            for (&node, &directory) in with {
                if without.get(&node) != Some(&directory) {
                    self.uncommitted.insert((epoch, base), Change { node, directory, is_added });
                    changes += 1;
                }
            }
        }
        if changes > 1 {
            return Some(Violation::of(TWO_CHANGES).with("before", names(former)));
        }
        let committed = model.metadata_logs.node(leader).map_or(Offset::NONE, |log| log.high_watermark);
        (committed <= since).then(|| {
            Violation::of(OVERLAPPING_CHANGES)
                .with("before", format!("{} at offset {since}; the high watermark is {committed}", names(former)))
        })
    }
}

fn names(voters: &VoterSet) -> String {
    hosts(&Vec::from_iter(voters.keys().copied())).to_string()
}

/// Gives a violation the time of a fact, and a line about it.
fn at(mut violation: Violation, fact: &StampedFact, text: String) -> Violation {
    violation.first_wrong = Some(fact.after);
    violation.at_ns = Some(fact.at_ns);
    violation.story.push(StoryLine { id: fact.after, at_ns: fact.at_ns, host: fact.host.clone(), text });
    violation
}
