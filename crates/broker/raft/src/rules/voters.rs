//! Changes of the voter set (KIP-853).
//!
//! The last VotersRecord in the log takes effect immediately, even before it is committed. A leader changes one voter
//! at a time, and only when the previous change and a record of its own epoch are committed. This guarantees that any
//! two majorities that can make a decision have a voter in common.

use collections::StableSort;
use instrument::inject;
use protocol::{LeaderEpoch, Now, Offset};

use crate::change::{ChangeRefusal, VoterChange, VotersBatch};
use crate::event::{Effect, Effects, ProposalId};
use crate::message::VoterKey;
use crate::quorum::Quorum;
use crate::role::{Role, RoleName};

/// The minimum time between two resignations for the node's own removal. Without it, two voters that are both to be
/// removed would take turns resigning for as long as clients retry.
const FETCH_TIMEOUTS_BETWEEN_RESIGNATIONS: u32 = 5;

impl Quorum {
    /// Whether [`Self::change_voters`] would accept a change now.
    pub fn check_change(&self, change: VoterChange) -> Result<(), ChangeRefusal> {
        let Role::Leader(leader) = &self.role else { return Err(ChangeRefusal::NotLeader) };
        if self.stopped {
            return Err(ChangeRefusal::NotLeader);
        }
        if self.active_controller_epoch.is_none() {
            return Err(ChangeRefusal::EpochUncommitted);
        }
        if !self.config.voters_in_log {
            return Err(ChangeRefusal::StaticVoters);
        }
        let mut has_uncommitted_change = !leader.has_committed_voters();
        inject!(overlapping_reconfig, has_uncommitted_change = false);
        if has_uncommitted_change {
            return Err(ChangeRefusal::ChangeUncommitted);
        }
        // A leader that has removed itself is about to resign.
        if !self.config.is_voter() {
            return Err(ChangeRefusal::NotLeader);
        }

        match change {
            VoterChange::Add(key) if self.config.voter(key.id).is_some() => Err(ChangeRefusal::Duplicate),
            VoterChange::Add(key) if !leader.has_caught_up(key) => Err(ChangeRefusal::NotCaughtUp),
            VoterChange::Remove(key) | VoterChange::Update(key) if !self.config.voters.contains(&key) => {
                Err(ChangeRefusal::NotFound)
            }
            VoterChange::Remove(_) if self.config.voters.len() == 1 => Err(ChangeRefusal::LastVoter),
            _ => Ok(()),
        }
    }

    /// Changes the voter set. The controller tracks the offsets of its epoch itself, so the VotersRecord takes the
    /// place of a one-record proposal from the controller.
    ///
    /// On success the driver executes `out`, appends the returned batch, and sends [`Event::Tick`](crate::Event::Tick).
    /// On failure it executes `out`, and proposes the controller's original record instead.
    pub fn change_voters(
        &mut self,
        now: Now,
        epoch: LeaderEpoch,
        proposal_id: ProposalId,
        change: VoterChange,
        out: &mut Effects,
    ) -> Result<VotersBatch, ChangeRefusal> {
        if self.active_controller_epoch != Some(epoch) {
            return Err(ChangeRefusal::NotLeader);
        }
        self.check_change(change)?;

        match change {
            VoterChange::Add(key) => self.add_voter(key),
            // One of two voters must not write its own removal, because the quorum could get stuck:
            //
            // 1. This node appends the record, and loses its leadership before the other voter has fetched it.
            // 2. This node cannot be elected, because its log says that it is not a voter.
            // 3. The other voter cannot be elected, because it needs this node's vote and has the shorter log.
            //
            // So this node resigns, and the other voter makes the change.
            VoterChange::Remove(key) if self.is_me(key) && self.config.voters.len() == 2 => {
                let min_interval = self.config.fetch_timeout * FETCH_TIMEOUTS_BETWEEN_RESIGNATIONS;
                if self.resigned_for_removal.is_some_and(|at| now.mono < at + min_interval) {
                    return Err(ChangeRefusal::ElectedAgain);
                }
                instrument::guards::acted("two-voters", &format_args!("node {}", key.id.0));
                self.resigned_for_removal = Some(now.mono);
                self.become_resigned(now, out);
                return Err(ChangeRefusal::NotLeader);
            }
            VoterChange::Remove(key) => self.remove_voter(key),
            VoterChange::Update(_) => {}
        }

        // The VotersRecord follows the records that are still lingering.
        self.append_pending(out);
        let offset = self.log.end();
        self.log.append(offset, offset, epoch);

        // The high watermark and check-quorum use the new voter set from here on.
        let check_quorum_deadline = self.next_check_quorum_deadline(now);
        let leader = self.leader();
        leader.next_offset = offset.plus(1);
        leader.voter_set_offset = offset;
        leader.fetched_voters.clear();
        leader.check_quorum_deadline = check_quorum_deadline;

        out.push(Effect::Proposed { proposal_id, last: offset });
        Ok(VotersBatch { generation: self.log.generation(), offset, epoch, voters: self.config.voters.clone() })
    }

    fn add_voter(&mut self, key: VoterKey) {
        instrument::sometimes!("quorum_voter_added");
        self.config.voters.push(key);
        self.config.voters.stable_sort();
        let leader = self.leader();
        let replica = leader.observers.remove(&key).expect("a new voter has caught up");
        leader.voters.insert(key.id, replica);
    }

    /// Removes a voter. It becomes an observer only with its next fetch, so a node that is down does not count as
    /// caught up.
    fn remove_voter(&mut self, key: VoterKey) {
        instrument::sometimes!("quorum_voter_removed");
        self.config.voters.retain(|voter| *voter != key);
        self.leader().voters.remove(&key.id);
    }

    /// The offset up to which a leader serves fetches. This is normally the end of the completed appends.
    ///
    /// A VotersRecord that leaves the leader as the only voter must be flushed before it is served. Otherwise:
    ///
    /// 1. The removed voter fetches the record, and the leader loses it in a power failure.
    /// 2. The former leader needs the removed voter's vote, but does not get it because its log is shorter.
    /// 3. The removed voter never starts an election, because its log says that it is not a voter.
    pub(crate) fn fetchable_end(&self) -> Offset {
        if let Role::Leader(leader) = &self.role
            && leader.voters.is_empty()
            && self.config.voters_in_log
        {
            // If this leader has not changed the voter set, the record lies somewhere before its epoch.
            let has_changed = leader.voter_set_offset > leader.epoch_start;
            if self.log.flushed() < leader.voter_set_offset.plus(has_changed.into()) {
                return self.log.flushed();
            }
        }
        self.log.appended()
    }

    /// Whether this node starts an election when it has no leader.
    pub(crate) fn can_start_election(&self) -> bool {
        inject!(observer_stands_for_election if self.is_controller && self.config.voters_in_log, return true);
        self.config.is_voter()
    }

    /// Adopts the voter set that the driver has found in the log or in a snapshot.
    pub(crate) fn on_voters(&mut self, now: Now, voters: Vec<VoterKey>, in_log: bool, out: &mut Effects) {
        let has_same_voters = voters.len() == self.config.voters.len()
            && voters.iter().zip(&self.config.voters).all(|(new, old)| new.matches(*old));
        let has_new_voters = !has_same_voters;
        let has_moved_to_log = in_log && !self.config.voters_in_log;
        if has_new_voters && matches!(self.role, Role::Leader(_)) {
            return self
                .stop_with_fatal_error("the voters changed under a leader that did not change them".to_owned(), out);
        }

        let was_voter = self.config.is_voter();
        self.config.voters = voters;
        self.config.voters_in_log = in_log;

        if self.role.name() == RoleName::Leader {
            if has_moved_to_log {
                // The voter set has moved into the log, where a leader writes it at the start of its epoch. So start a
                // new epoch. This node has the longest log, so the voters will elect it again.
                self.become_candidate(now, out);
            }
        } else if has_new_voters || was_voter != self.config.is_voter() {
            let may_stand = self.can_start_election();
            if let Role::Follower(role) = &mut self.role {
                // A follower keeps its leader, and goes on rejecting pre-votes. Only its fetch timeout starts or stops.
                role.deadline = may_stand.then(|| role.deadline.unwrap_or(now.mono + self.config.fetch_timeout));
                return;
            }

            // Enter the role afresh, because its timeout and its tally of votes belong to the previous voter set.
            match self.election.leader.filter(|leader| *leader != self.config.node) {
                Some(leader) => self.become_follower(now, self.election.epoch, leader, out),
                None => self.become_unattached(now, self.election.epoch, None, out),
            }
        }
    }
}
