//! Changes of the voters (KIP-853).
//!
//! The last record in the log that names the voters is valid at once, even before it is committed. This machine writes
//! such records only at the beginning of an epoch, because its host counts the offsets from there on and must be the
//! only writer.

use protocol::Now;

use crate::event::Effects;
use crate::message::VoterKey;
use crate::quorum::Quorum;
use crate::role::{Role, RoleName};

impl Quorum {
    pub(crate) fn on_voters(&mut self, now: Now, voters: Vec<VoterKey>, in_log: bool, out: &mut Effects) {
        let ids = |voters: &[VoterKey]| voters.iter().map(|voter| voter.id).collect::<Vec<_>>();
        let are_others = ids(&voters) != ids(&self.config.voters);
        let begins_to_name = in_log && !self.config.voters_in_log;
        if are_others && matches!(self.role, Role::Leader(_)) {
            return self.fatal("the voters changed under a leader that did not change them".to_owned(), out);
        }
        let voted = self.config.is_voter();
        self.config.voters = voters;
        self.config.voters_in_log = in_log;
        if self.role.name() == RoleName::Leader {
            if begins_to_name {
                // This node has the longest log. The voters will elect it again, and the new epoch begins with their
                // names.
                self.become_candidate(now, out);
            }
        } else if are_others || voted != self.config.is_voter() {
            // The timeouts and votes belonged to the former voters.
            match self.election.leader.filter(|leader| *leader != self.config.node) {
                Some(leader) => self.become_follower(now, self.election.epoch, leader, out),
                None => self.become_unattached(now, self.election.epoch, None, out),
            }
        }
    }
}
