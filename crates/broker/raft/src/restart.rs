//! Startup: chooses a node's initial role from the election state and the log on its disk.

use instrument::inject;
use protocol::{Now, Offset};
use rand_chacha::ChaCha8Rng;

use crate::config::Config;
use crate::event::{Effects, Election};
use crate::log::{LogView, RestoredLog};
use crate::peers::Peers;
use crate::quorum::{Quorum, SnapshotProgress};
use crate::role::{Role, Unattached};

/// The state that a node finds on its disk at startup.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Restored {
    /// The content of `quorum-state`, if the file exists.
    pub election: Option<Election>,
    pub log: RestoredLog,
}

impl Quorum {
    /// Starts a node that is not a controller, and adds its first effects to `out`.
    ///
    /// # Panics
    /// If the log [lacks a snapshot](RestoredLog::lacks_snapshot).
    pub fn new(config: Config, restored: Restored, rng: ChaCha8Rng, now: Now, out: &mut Effects) -> Self {
        Self::restore(false, config, restored, rng, now, out)
    }

    /// Like [`Self::new`], for a node that is a voter or may become one.
    pub fn of_controller(config: Config, restored: Restored, rng: ChaCha8Rng, now: Now, out: &mut Effects) -> Self {
        Self::restore(true, config, restored, rng, now, out)
    }

    fn restore(
        is_controller: bool,
        config: Config,
        restored: Restored,
        rng: ChaCha8Rng,
        now: Now,
        out: &mut Effects,
    ) -> Self {
        let log = LogView::new(restored.log, out);
        let mut quorum = Self {
            config,
            is_controller,
            resigned_for_removal: None,
            rng,
            election: restored.election.unwrap_or(Election::NONE),
            persisted: restored.election,
            role: Role::Unattached(Unattached { deadline: None }),
            log,
            high_watermark: None,
            peers: Peers::new(),
            snapshot_progress: SnapshotProgress::new(now.mono),
            is_storing_chunk: false,
            replayed_offset: Offset::ZERO,
            active_controller_epoch: None,
            shutdown_deadline: None,
            stopped: false,
            transitions: 0,
            optimizes_elections: true,
            stepped_at: now.mono,
            election_drawn_at: now.mono,
        };
        quorum.enter_initial_role(now, out);
        quorum.poll(now, out);
        quorum
    }

    /// Makes the node hold elections exactly as Apache Kafka does. It asks each voter only once per round of pre-votes,
    /// and never lets another voter go first.
    #[must_use]
    pub const fn like_kafka(mut self) -> Self {
        self.optimizes_elections = false;
        self
    }

    /// Chooses the initial role. A node never resumes as the leader of its old epoch: it may have lost its last
    /// records, and would then write different records with the same epoch and offsets.
    fn enter_initial_role(&mut self, now: Now, out: &mut Effects) {
        let was_leader = self.election.leader == Some(self.config.node)
            && (self.config.is_voter() || self.is_controller && self.config.voters_in_log);

        // `quorum-state` has no checksum, so discard a stored leader that is not a voter. If the value were corrupt, it
        // would conflict with the true leader and stop the node at every start.
        if !self.config.voters.is_empty() && !was_leader {
            self.election.leader.take_if(|leader| self.config.voter(*leader).is_none());
        }

        let Election { epoch, leader, voted } = self.election;
        let me = self.config.node;
        // A leader that has removed itself from the voter set was discarded above. But if the log has records of the
        // epoch, its election is over.
        let is_election_open = leader.is_none() && self.log.latest_epoch() < epoch;
        if epoch < self.log.latest_epoch() {
            // `quorum-state` is missing or older than the log.
            instrument::sometimes!("quorum_state_behind_log");
            self.become_unattached(now, self.log.latest_epoch(), None, out);
        } else if was_leader {
            // The node must not lead the same epoch again with whatever log is left on its disk (KAFKA-10527).
            inject!(restart_as_leader, return self.become_leader(now, Vec::new(), out));
            self.become_resigned(now, out);
        } else if voted.is_some_and(|voter| self.is_me(voter)) && is_election_open && self.config.is_voter() {
            self.resume_candidate(now, out);
        } else if let Some(leader) = leader.filter(|leader| *leader != me) {
            self.become_follower(now, epoch, leader, out);
        } else {
            self.become_unattached(now, epoch, leader.filter(|leader| *leader != me), out);
        }

        // The only voter can elect itself immediately.
        if self.config.is_voter() && self.config.voters.len() == 1 && !matches!(self.role, Role::Leader(_)) {
            self.become_candidate(now, out);
        }
    }
}
