//! Reports changes of the quorum's state to the rest of the node.

use protocol::NodeId;
use raft::{RoleName, View};
use runtime::observation::QuorumRole;
use runtime::{Observation, lock};

use super::state::Driver;
use crate::quorum::callbacks::ControllerEvent;
use crate::quorum::handle::Status;

impl Driver {
    /// Reports whatever has changed in the state machine since the last call: in the shared [`Status`], as an
    /// observation, and to the controller.
    pub(crate) fn report_state_changes(&mut self) {
        let view = self.machine.view();
        let previous = self.reported_view.replace(view);
        if previous == Some(view) {
            return;
        }

        let leader = acting_leader(&view);
        *lock(&self.status) =
            Status { epoch: view.epoch, leader, high_watermark: view.high_watermark, log_end: view.log_end };

        // This node began an upgrade to `kraft.version` 1, but another node won the election. Return to the voter set
        // that the log implies.
        if view.role == RoleName::Follower && self.voters.kraft_version() != self.history.kraft_version() {
            self.on_voters_changed();
        }

        let election_state = |view: &View| (view.role, view.epoch, view.leader, view.voted);
        if previous.as_ref().map(election_state) == Some(election_state(&view)) {
            return;
        }
        self.env.observe(Observation::QuorumState {
            role: observed_role(view.role),
            epoch: view.epoch,
            leader: view.leader.unwrap_or(NodeId::NONE),
            voted: view.voted.unwrap_or(NodeId::NONE),
        });

        // The controller is told only when the epoch or the leader changes.
        let previous_leadership = previous.map(|view| (view.epoch, acting_leader(&view)));
        if previous_leadership != Some((view.epoch, leader)) {
            match leader {
                Some(leader) => {
                    let here = view.role == RoleName::Leader;
                    tracing::info!(epoch = view.epoch.0, leader = leader.0, here, "the active controller is known");
                }
                None => tracing::info!(epoch = view.epoch.0, "no active controller is known"),
            }
            self.feed.notify_controller(ControllerEvent::Leader { epoch: view.epoch, leader });
        }
    }
}

const fn observed_role(role: RoleName) -> QuorumRole {
    match role {
        RoleName::Unattached => QuorumRole::Unattached,
        RoleName::Prospective => QuorumRole::Prospective,
        RoleName::Candidate => QuorumRole::Candidate,
        RoleName::Leader => QuorumRole::Leader,
        RoleName::Follower => QuorumRole::Follower,
        RoleName::Resigned => QuorumRole::Resigned,
    }
}

/// The leader, unless it is this node and has resigned.
fn acting_leader(view: &View) -> Option<NodeId> {
    if view.role == RoleName::Resigned { None } else { view.leader }
}
