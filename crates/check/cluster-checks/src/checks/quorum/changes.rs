//! A part of C-RAFT-ELECT: the rules for dynamic voter sets (KIP-853).
//!
//! The voter set changes by one voter at a time, so that the majorities of the old and the new set overlap. A change is
//! acknowledged only after it is committed. A node that is not a voter does not take part in elections.

use collections::{SortedMap, SortedSet};
use history::hosts::HostOf;
use history_checks::{StoryLine, Violation};
use protocol::{LeaderEpoch, NodeId, Offset, Uuid};
use runtime::Fact;
use runtime::observation::{Observation, QuorumRole};

use crate::display::hosts;
use crate::event::{Stamped, StampedFact};
use crate::model::Model;
use crate::model::metadata::voter_sets::VoterSet;

history_checks::rules! {
    OBSERVER_IS_CANDIDATE = "one-quorum-leader/observer-stands",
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

/// The addition or removal of one voter.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct VoterChange {
    node: NodeId,
    directory: Uuid,
    is_added: bool,
}

#[derive(Debug, Default)]
pub struct VoterChanges {
    /// The changes that are written but not committed, keyed by the epoch and the offset of their record.
    uncommitted: SortedMap<(LeaderEpoch, Offset), VoterChange>,
    /// The committed changes that have not been acknowledged to a client yet.
    unconfirmed: Vec<VoterChange>,
    /// The nodes whose current process has been a voter at some time.
    former_or_current_voters: SortedSet<NodeId>,
}

impl VoterChanges {
    /// Processes an event, and returns a violation if the event breaks a rule.
    pub fn observe(&mut self, event: &Stamped, model: &Model) -> Option<Violation> {
        if model.voters.are_static() {
            return None;
        }
        match event.what {
            Observation::ProcessStarted => _ = self.former_or_current_voters.remove(&event.node),
            Observation::QuorumHighWatermark { offset } => {
                let log = model.metadata_logs.node(event.node)?;
                self.uncommitted.retain(|(epoch, base), change| {
                    let is_committed = *base < offset && log.batch_at(*base).is_some_and(|batch| batch.epoch == *epoch);
                    if is_committed {
                        self.unconfirmed.push(*change);
                    }
                    !is_committed
                });
            }
            Observation::QuorumState { role: QuorumRole::Prospective | QuorumRole::Candidate, .. }
                if !model.voters.considers_itself_voter(event.node) =>
            {
                let violation = Violation::of(OBSERVER_IS_CANDIDATE);
                return Some(
                    violation.with("its voters", format_voters(model.voters.voters_seen_by(event.node))).at(event),
                );
            }
            Observation::QuorumAppended { base, epoch, .. } => {
                // The first batch of an epoch must keep the voter set that was last in the log.
                let previous_batch = model.metadata_logs.node(event.node)?.batch_at(base.plus(-1))?;
                let (_, previous) = model.voters.last_written(previous_batch.epoch, previous_batch.last)?;
                let current = model.voters.voters_at(epoch, base);
                if previous_batch.epoch != epoch && previous != current {
                    let violation = Violation::of(OTHER_VOTERS);
                    return Some(
                        violation.with("log", format_voters(previous)).with("leader", format_voters(current)).at(event),
                    );
                }
            }
            _ => {}
        }
        None
    }

    /// Whether a fact is a change of the voter set or the acknowledgement of one. The first voter set of an epoch is
    /// not a change: [`Self::observe`] compares it with the voter set in the log.
    pub(crate) fn is_voter_change(fact: &StampedFact, model: &Model) -> bool {
        match fact.what {
            Fact::VotersWritten { epoch, base, .. } => model.voters.last_written(epoch, base.plus(-1)).is_some(),
            Fact::VoterChangeConfirmed { .. } => true,
            _ => false,
        }
    }

    /// Like [`Self::observe`], but for a fact. The model has already applied the fact.
    pub fn observe_fact(&mut self, fact: &StampedFact, model: &Model) -> Option<Violation> {
        match &fact.what {
            Fact::VotersWritten { epoch, base, voters } => {
                let violation = self.check_new_voter_set(fact.node, *epoch, *base, model)?;
                return Some(attach_fact(
                    violation,
                    fact,
                    format!("writes the voter set {} at offset {base}", format_voters(voters)),
                ));
            }
            Fact::VotersAdopted { .. } if model.voters.considers_itself_voter(fact.node) => {
                _ = self.former_or_current_voters.insert(fact.node)
            }
            Fact::JoinAsked if self.former_or_current_voters.contains(&fact.node) => {
                let violation = Violation::of(REMOVED_VOTER_REJOINS);
                return Some(attach_fact(violation, fact, "asks to join the quorum".to_owned()));
            }
            &Fact::VoterChangeConfirmed { node, directory, is_added } => {
                let change = VoterChange { node, directory, is_added };
                let Some(index) = self.unconfirmed.iter().position(|known| *known == change) else {
                    let violation = Violation::of(CHANGE_NOT_COMMITTED);
                    let what = if is_added { "added" } else { "removed" };
                    return Some(attach_fact(violation, fact, format!("reads that {} is {what}", HostOf(node.0))));
                };
                self.unconfirmed.remove(index);
            }
            _ => {}
        }
        None
    }

    /// Checks that the voter set at the offset `base` differs from the previous set by one voter, and that the previous
    /// set is committed.
    fn check_new_voter_set(
        &mut self,
        leader: NodeId,
        epoch: LeaderEpoch,
        base: Offset,
        model: &Model,
    ) -> Option<Violation> {
        let (previous_offset, previous) = model.voters.last_written(epoch, base.plus(-1))?;
        let current = model.voters.voters_at(epoch, base);
        let mut change_count = 0;
        for (is_added, with, without) in [(true, current, previous), (false, previous, current)] {
            for (&node, &directory) in with {
                if without.get(&node) != Some(&directory) {
                    self.uncommitted.insert((epoch, base), VoterChange { node, directory, is_added });
                    change_count += 1;
                }
            }
        }

        if change_count > 1 {
            return Some(Violation::of(TWO_CHANGES).with("before", format_voters(previous)));
        }
        let committed = model.metadata_logs.node(leader).map_or(Offset::NONE, |log| log.high_watermark);
        (committed <= previous_offset).then(|| {
            Violation::of(OVERLAPPING_CHANGES).with(
                "before",
                format!("{} at offset {previous_offset}; the high watermark is {committed}", format_voters(previous)),
            )
        })
    }
}

fn format_voters(voters: &VoterSet) -> String {
    hosts(&Vec::from_iter(voters.keys().copied())).to_string()
}

/// Sets the violation's time to that of `fact`, and adds `text` to its failure timeline.
fn attach_fact(mut violation: Violation, fact: &StampedFact, text: String) -> Violation {
    violation.first_wrong = Some(fact.after);
    violation.at_ns = Some(fact.at_ns);
    violation.story.push(StoryLine { id: fact.after, at_ns: fact.at_ns, host: fact.host.clone(), text });
    violation
}
