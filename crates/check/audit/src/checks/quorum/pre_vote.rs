//! A part of C-RAFT-ELECT: a voter begins a new epoch only if a majority has lost the leader (KIP-996). Otherwise one
//! voter with a bad link ends the epoch of a sound leader again and again.

use check::{Reason, Violation};
use history::Seconds;
use protocol::run_time::Time;
use protocol::{LeaderEpoch, NodeId, Offset};
use runtime::observation::{Observation, QuorumRole};

use crate::event::{Stamped, is_kraft_upgrade};
use crate::model::metadata::voter_sets::VoterSets;
use crate::words::hosts;

check::rules! {
    NEEDLESS_ELECTION = "one-quorum-leader/needless-election",
        "a voter started an election although a majority had not lost contact with the leader";
}

check::reasons! {
    /// Used by `one-quorum-leader`. Covers an epoch that a leader begins itself while the log does not name the voters,
    /// until that process has committed again as the next leader. Tested by `no_prevote_after_naming`.
    KRAFT_VERSION_UPGRADE: Exemption = "kraft-version-upgrade",
        "the quorum leader started a new epoch to upgrade kraft.version";
}

#[derive(Debug, Default)]
pub struct PreVotes {
    voters: Vec<Voter>,
    naming: Naming,
}

/// A leader that is ordered to name the voters in the log begins a new epoch with their names.
#[derive(Debug, Default, PartialEq)]
enum Naming {
    #[default]
    NotOrdered,
    Ordered,
    /// This leader has given up its epoch for that. Only its process knows the order, so after its end or another
    /// voter's election the next leader does the same.
    Begun(NodeId),
    Done,
}

#[derive(Debug)]
struct Voter {
    id: NodeId,
    /// `None` while its process is down, or has not taken a role.
    role: Option<QuorumRole>,
    /// Whether it leads, or has fetched from its leader. Then it refuses every pre-vote.
    is_attached: bool,
    /// When `is_attached` changed last.
    since: Time,
}

impl PreVotes {
    pub fn new(voters: &VoterSets) -> Self {
        let voter = |id: &NodeId| Voter { id: *id, role: None, is_attached: false, since: Time::ZERO };
        Self { voters: voters.configured.keys().map(voter).collect(), naming: Naming::NotOrdered }
    }

    /// Takes an event. Returns the violation if it is one, and its exemption if it has one.
    pub fn observe(&mut self, event: &Stamped, sets: &VoterSets) -> Option<(Violation, Option<Reason>)> {
        if is_kraft_upgrade(&event.what) && self.naming == Naming::NotOrdered {
            self.naming = Naming::Ordered;
        }
        let voter = self.voters.iter_mut().find(|voter| voter.id == event.node)?;
        let commits = matches!(event.what, Observation::QuorumHighWatermark { .. });
        if commits && voter.role == Some(QuorumRole::Leader) && self.naming == Naming::Begun(voter.id) {
            self.naming = Naming::Done;
        }
        let (role, is_attached) = match event.what {
            Observation::QuorumState { role, .. } => (Some(role), role == QuorumRole::Leader),
            // A follower learns the high watermark from its leader only.
            Observation::QuorumHighWatermark { .. } if voter.role == Some(QuorumRole::Follower) => (voter.role, true),
            Observation::ProcessEnded { .. } => (None, false),
            _ => return None,
        };
        if matches!(role, None | Some(QuorumRole::Follower)) && self.naming == Naming::Begun(voter.id) {
            self.naming = Naming::Ordered;
        }
        // An observer gives up its leader without a change of its state.
        let is_attached = is_attached && sets.holds_itself_for_voter(voter.id);
        if voter.is_attached != is_attached {
            voter.is_attached = is_attached;
            voter.since = event.at();
        }
        // A process that starts may continue the candidacy of the one before.
        let before = std::mem::replace(&mut voter.role, role);
        let lost_at = voter.since;
        if role != Some(QuorumRole::Candidate) || before.is_none() {
            return None;
        }
        let Observation::QuorumState { epoch, .. } = event.what else { return None };
        let names = before == Some(QuorumRole::Leader)
            && matches!(self.naming, Naming::Ordered | Naming::Begun(_))
            && sets.named(LeaderEpoch(epoch.0 - 1), Offset(i64::MAX)).is_none();
        if names {
            self.naming = Naming::Begun(event.node);
        }
        let asked = sets.of(event.node);
        let voting = self.voters.iter().filter(|it| asked.contains_key(&it.id) && sets.holds_itself_for_voter(it.id));
        let attached: Vec<NodeId> = voting.filter(|it| it.is_attached && it.since < lost_at).map(|it| it.id).collect();
        (2 * attached.len() >= asked.len()).then(|| {
            let violation = Violation::of(NEEDLESS_ELECTION)
                .about_times([lost_at.0])
                .with("voter", format!("{} lost contact at {}", event.host, Seconds(lost_at.0)))
                .with("others", format!("{} never lost contact", hosts(&attached)))
                .at(event);
            (violation, names.then_some(KRAFT_VERSION_UPGRADE))
        })
    }
}
