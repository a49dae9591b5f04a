//! Reports what a step changed to observers, to the host and to the holders of handles.

use protocol::NodeId;
use raft::{RoleName, View};
use runtime::observation::QuorumRole;
use runtime::{Observation, lock};

use super::state::Driver;
use crate::quorum::handle::Status;
use crate::quorum::host::HostEvent;

impl Driver {
    /// Compares the state of the machine with the last one that was reported.
    pub fn notice_changes(&mut self) {
        let view = self.machine.view();
        let former = self.seen.replace(view);
        if former == Some(view) {
            return;
        }
        let leader = acting_leader(&view);
        *lock(&self.status) =
            Status { epoch: view.epoch, leader, high_watermark: view.high_watermark, log_end: view.log_end };
        let state = |view: &View| (view.role, view.epoch, view.leader, view.voted);
        if view.role == RoleName::Follower && self.voters.kraft_version() != self.history.kraft_version() {
            self.voters_changed();
        }
        if former.as_ref().map(state) == Some(state(&view)) {
            return;
        }
        self.env.observe(Observation::QuorumState {
            role: role_of(view.role),
            epoch: view.epoch,
            leader: view.leader.unwrap_or(NodeId::NONE),
            voted: view.voted.unwrap_or(NodeId::NONE),
        });
        let led = former.map(|view| (view.epoch, acting_leader(&view)));
        if led != Some((view.epoch, leader)) {
            match leader {
                Some(leader) => {
                    let here = view.role == RoleName::Leader;
                    tracing::info!(epoch = view.epoch.0, leader = leader.0, here, "the active controller is known");
                }
                None => tracing::info!(epoch = view.epoch.0, "no active controller is known"),
            }
            self.feed.notify(HostEvent::Leader { epoch: view.epoch, leader });
        }
    }
}

const fn role_of(role: RoleName) -> QuorumRole {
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
