//! [`Quorum`]: the data that all roles share, the transitions between roles, and the dispatch of events.
//!
//! Each step handles one event and then calls `poll`, like Kafka's `KafkaRaftClient`. Polling lets the current role
//! check its timeouts, send the requests that are due, and answer the requests that were waiting.

use protocol::{LeaderEpoch, Monotonic, NodeId, Now, Offset};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use crate::config::Config;
use crate::event::{Effect, Effects, Election, Event, Failure, FatalCause, RequestId};
use crate::log::LogView;
use crate::message::{ErrorCode, Header, Piece, Request, Response, VoteResponse, VoterKey};
use crate::peers::{self, Peers};
use crate::role::{Role, RoleName};

/// The state of one node in the quorum.
#[derive(Debug)]
pub struct Quorum {
    pub(crate) config: Config,
    /// Whether the node has the controller role, so that it is a voter or may become one.
    pub(crate) is_controller: bool,
    /// When this node last resigned so that the other of two voters could remove it.
    pub(crate) resigned_for_removal: Option<Monotonic>,
    pub(crate) rng: ChaCha8Rng,
    /// The current epoch, leader and vote. Invariant: the epoch never decreases, and this equals `persisted` between
    /// steps.
    pub(crate) election: Election,
    /// The election state that was last written to disk.
    pub(crate) persisted: Option<Election>,
    /// Invariant: Leader or Resigned if and only if this node is the leader of the epoch.
    pub(crate) role: Role,
    pub(crate) log: LogView,
    /// The offset below which this process knows all records to be committed. It is not stored on disk. Invariant: it
    /// never decreases, and is at most the log end offset.
    pub(crate) high_watermark: Option<Offset>,
    pub(crate) peers: Peers,
    /// Decides when the metadata image writes its next snapshot.
    pub(crate) snapshot_progress: SnapshotProgress,
    /// Whether a chunk of a fetched snapshot is being written. The node does not fetch until that is done.
    pub(crate) is_storing_chunk: bool,
    /// The offset below which the controller has replayed all records.
    pub(crate) replayed_offset: Offset,
    /// The epoch in which the controller is active: set by [`Effect::Elected`] and cleared by [`Effect::Lost`].
    pub(crate) active_controller_epoch: Option<LeaderEpoch>,
    /// Set during shutdown: the time at which a leader stops waiting for a successor.
    pub(crate) shutdown_deadline: Option<Monotonic>,
    /// Whether the state machine has stopped and rejects all requests.
    pub(crate) stopped: bool,
    /// The number of role transitions so far. Comparing it shows whether a call has changed the role.
    pub(crate) transitions: u64,
    /// Whether to use two optimizations that Kafka lacks: retrying rejected pre-votes, and avoiding split votes. See
    /// [`Config::pre_vote_backoff`].
    pub(crate) optimizes_elections: bool,
    /// The time of the last step, and the time at which the last election timeout was drawn. Both are used only to
    /// report expired timers.
    pub(crate) stepped_at: Monotonic,
    pub(crate) election_drawn_at: Monotonic,
}

/// The progress since the last snapshot, which decides when the next one is written.
#[derive(Debug)]
pub(crate) struct SnapshotProgress {
    /// The number of bytes that the metadata image has replayed since the last snapshot.
    pub(crate) bytes: u64,
    /// The time of the last snapshot.
    pub(crate) since: Monotonic,
    /// Whether a snapshot is being written.
    pub(crate) is_writing: bool,
}

impl SnapshotProgress {
    pub(crate) const fn new(now: Monotonic) -> Self {
        Self { bytes: 0, since: now, is_writing: false }
    }
}

/// A snapshot of a node's state. The driver compares successive views to report changes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct View {
    pub role: RoleName,
    pub epoch: LeaderEpoch,
    /// The leader of the epoch, if known.
    pub leader: Option<NodeId>,
    /// The candidate that this node voted for in this epoch.
    pub voted: Option<NodeId>,
    pub high_watermark: Option<Offset>,
    /// The log start offset.
    pub log_start: Offset,
    /// The log end offset, including appends in progress.
    pub log_end: Offset,
    pub flushed_end: Offset,
}

impl Quorum {
    /// Handles one event and adds the resulting effects to `out`. The caller must execute them in order.
    pub fn step(&mut self, now: Now, event: Event, out: &mut Effects) {
        if self.stopped {
            return self.step_stopped(event, out);
        }

        match event {
            Event::Tick => self.report_timers(now.mono),
            Event::Request { from, request } => self.on_request(now, from, request, out),
            Event::Response { correlation, result } => self.on_request_finished(now, correlation, result, out),
            Event::Appended { generation, end } => {
                if self.log.on_appended(generation, end) {
                    self.on_log_progress(out);
                }
            }
            Event::Flushed { generation, end } => {
                if self.log.on_flushed(generation, end) {
                    self.on_log_progress(out);
                }
            }
            Event::Truncated { end } => self.on_truncated(end, out),
            Event::Replayed { end, bytes } => self.on_replayed(now, end, bytes, out),
            Event::SnapshotWritten { snapshot } => self.on_snapshot_written(snapshot, out),
            Event::PieceStored { whole } => self.on_piece_stored(now, whole, out),
            Event::PieceRefused => self.on_piece_refused(now),
            Event::Clean { segments } => self.log.clean(&segments, self.config.retention, now.wall, out),
            Event::Propose { epoch, proposal_id, records } => self.on_propose(now, epoch, proposal_id, records, out),
            Event::Voters { voters, in_log } => self.on_voters(now, voters, in_log, out),
            Event::Resign { epoch } => {
                if self.role.name() == RoleName::Leader && self.election.epoch == epoch {
                    self.become_resigned(now, out);
                }
            }
            Event::Shutdown => self.on_shutdown(now, out),
        }

        self.poll(now, out);
        self.stepped_at = now.mono;
    }

    /// The time at which the driver must send the next [`Event::Tick`].
    pub fn deadline(&self, now: Monotonic) -> Option<Monotonic> {
        if self.stopped {
            return None;
        }
        [self.role.deadline(now), self.peers.deadline(now), self.shutdown_deadline].into_iter().flatten().min()
    }

    pub fn view(&self) -> View {
        View {
            role: self.role.name(),
            epoch: self.election.epoch,
            leader: self.election.leader,
            voted: self.election.voted.map(|voter| voter.id),
            high_watermark: self.high_watermark,
            log_start: self.log.start().end,
            log_end: self.log.end(),
            flushed_end: self.log.flushed(),
        }
    }

    /// # Panics
    /// If the node's state contradicts itself.
    pub fn check_invariants(&self) {
        self.log.check_invariants();
        self.peers.check_invariants();
        assert_eq!(self.persisted, Some(self.election), "the election state differs from what is written");

        let is_leader_of_epoch = matches!(self.role, Role::Leader(_) | Role::Resigned(_));
        assert_eq!(
            is_leader_of_epoch,
            self.election.leader == Some(self.config.node),
            "{:?}: {:?}",
            self.role.name(),
            self.election
        );

        if let Some(high_watermark) = self.high_watermark {
            assert!(high_watermark <= self.log.end(), "high watermark {high_watermark} > end {}", self.log.end());
        }
        assert!(self.log.latest_epoch() <= self.election.epoch, "the log knows a later epoch than the node");

        // An observer is Unattached or Follower, except for a leader that has removed itself from the voter set.
        if !(self.can_start_election() || is_leader_of_epoch && self.config.voters_in_log) {
            assert!(matches!(self.role, Role::Unattached(_) | Role::Follower(_)), "an observer is {:?}", self.role);
        }

        match &self.role {
            Role::Follower(_) => assert!(self.election.leader.is_some(), "a follower without a leader"),
            Role::Candidate(_) => {
                assert!(
                    self.election.voted.is_some_and(|voter| voter.id == self.config.node),
                    "a candidate's own vote"
                );
            }
            Role::Leader(leader) => leader.check_invariants(self.log.end()),
            _ => {}
        }

        if let Some(epoch) = self.active_controller_epoch {
            assert!(matches!(self.role, Role::Leader(_)) && epoch == self.election.epoch, "the host leads {epoch}");
        }
    }

    /// Lets the current role do its pending work. If that causes a transition, the new role is polled too.
    pub(crate) fn poll(&mut self, now: Now, out: &mut Effects) {
        while !self.stopped {
            let before = self.transitions;
            match &self.role {
                Role::Unattached(_) => self.poll_unattached(now, out),
                Role::Prospective(_) => self.poll_prospective(now, out),
                Role::Candidate(_) => self.poll_candidate(now, out),
                Role::Leader(_) => self.poll_leader(now, out),
                Role::Follower(_) => self.poll_follower(now, out),
                Role::Resigned(_) => self.poll_resigned(now, out),
            }
            self.poll_shutdown(now.mono, out);
            if self.transitions == before {
                break;
            }
        }

        if self.must_flush() {
            self.log.flush(out);
        }
    }

    fn on_request(&mut self, now: Now, from: RequestId, request: Request, out: &mut Effects) {
        match request {
            Request::Vote(request) => self.on_vote(now, from, &request, out),
            Request::Begin(request) => self.on_begin_quorum_epoch(now, from, &request, out),
            Request::End(request) => self.on_end_quorum_epoch(now, from, &request, out),
            Request::Fetch(request) => self.on_fetch(now, from, &request, out),
            Request::FetchSnapshot(request) => self.on_fetch_snapshot(now, from, &request, out),
        }
    }

    /// Handles the response to an outgoing request, or its failure. Backs off from the node if there was no progress.
    fn on_request_finished(
        &mut self,
        now: Now,
        correlation: u64,
        result: Result<Response, Failure>,
        out: &mut Effects,
    ) {
        let Some(node) = self.peers.finish_request(correlation) else { return };
        let before = self.transitions;
        let can_send_again = match result {
            Ok(response) => self.on_response(now, node, response, out),
            Err(Failure::UnsupportedVersion) if self.role.name() == RoleName::Prospective => {
                // The voter does not support pre-votes (KIP-996), so go straight to the election.
                self.become_candidate(now, out);
                true
            }
            Err(failure) => {
                if failure == Failure::Disconnected {
                    self.mark_voter_unreachable(node);
                }
                false
            }
        };

        // A transition resets all request state, so a backoff applies only if the role has stayed the same.
        if !can_send_again && self.transitions == before {
            self.on_request_failed(node);
            self.peers.back_off(node, now.mono, self.config.retry_backoff, peers::RETRY_BACKOFF_TIMER);
        }
    }

    /// Handles a response. Returns whether the next request may be sent to the node without a backoff.
    fn on_response(&mut self, now: Now, node: NodeId, response: Response, out: &mut Effects) -> bool {
        // First handle the error code, the epoch and the leader, which all responses have in common.
        let header = response.header();
        match header.error {
            // A negative id is a bootstrap address, which may belong to this node itself.
            Some(ErrorCode::InvalidRequest) if node.0 < 0 => return false,
            Some(ErrorCode::InvalidRequest) => {
                self.stop_with_fatal_error(format!("node {node} finds a request of this node invalid"), out);
                return true;
            }
            Some(ErrorCode::UnknownLeaderEpoch) => return false,
            _ if header.epoch < self.election.epoch => return false,
            Some(ErrorCode::FencedLeaderEpoch | ErrorCode::NotLeaderOrFollower) => {
                return self.maybe_transition(now, header.epoch, header.leader, out);
            }
            _ if header.epoch > self.election.epoch => {
                return self.maybe_transition(now, header.epoch, header.leader, out);
            }
            error => {
                let has_transitioned = self.maybe_transition(now, header.epoch, header.leader, out);
                match error {
                    Some(ErrorCode::SnapshotNotFound | ErrorCode::PositionOutOfRange) => {
                        return self.on_snapshot_refused();
                    }
                    Some(_) => return has_transitioned,
                    None => {}
                }
            }
        }

        match response {
            Response::Vote(response) => self.on_vote_response(now, node, response, out),
            // Nothing to do: the voter starts fetching, or it gets another BeginQuorumEpoch later.
            Response::Begin(_) => {}
            Response::End(_) => self.on_end_quorum_epoch_response(node),
            Response::Fetch(response) => return self.on_fetch_response(now, node, response, out),
            Response::FetchSnapshot(response) => return self.on_snapshot_response(now, node, response, out),
        }
        true
    }

    /// Handles an epoch and leader that another node has reported. If either is new to this node, it becomes Follower
    /// or Unattached. Returns whether it did.
    pub(crate) fn maybe_transition(
        &mut self,
        now: Now,
        epoch: LeaderEpoch,
        leader: Option<NodeId>,
        out: &mut Effects,
    ) -> bool {
        if epoch < self.election.epoch {
            return false;
        }

        // Another node can know that this node leads only if this node knows it too, unless it has lost its state.
        let is_newer_epoch = epoch > self.election.epoch;
        if leader == Some(self.config.node) {
            // A controller that has lost its disk is not a voter. The others may be referring to its predecessor with
            // the same node id.
            let is_replacement = self.is_controller && !self.config.is_voter();
            if (is_newer_epoch || self.election.leader != leader) && !is_replacement {
                let why = format!("another node believes that this node leads epoch {epoch}");
                self.stop_because_of(FatalCause::ForgottenEpoch, why, out);
            }
            return false;
        }

        match (leader, self.election.leader) {
            (None, _) if is_newer_epoch => self.become_unattached(now, epoch, None, out),
            (Some(leader), _) if is_newer_epoch => self.become_follower(now, epoch, leader, out),
            (Some(leader), None) => self.become_follower(now, epoch, leader, out),
            (Some(leader), Some(known)) if leader != known => {
                self.stop_with_fatal_error(format!("epoch {epoch} has two leaders, {known} and {leader}"), out);
                return false;
            }
            _ => return false,
        }
        true
    }

    /// Enters a new role and persists its election state. All role transitions go through this function.
    pub(crate) fn transition_to(&mut self, role: Role, election: Election, out: &mut Effects) {
        assert!(
            election.epoch >= self.election.epoch,
            "the epoch went back: {} -> {}",
            self.election.epoch,
            election.epoch
        );

        let previous_role = std::mem::replace(&mut self.role, role);
        self.election = election;
        self.persist(out);
        self.peers.reset();
        self.transitions += 1;

        // A former leader must answer the fetches that it was delaying, and deactivate the controller.
        if let Role::Leader(leader) = previous_role {
            for to in leader.delayed_fetch_ids() {
                out.push(Effect::Reply { to, response: self.fetch_error_response(ErrorCode::NotLeaderOrFollower) });
            }
        }
        if let Some(epoch) = self.active_controller_epoch.take() {
            out.push(Effect::Lost { epoch });
        }
    }

    /// Persists the election state if it has changed.
    pub(crate) fn persist(&mut self, out: &mut Effects) {
        if self.persisted != Some(self.election) {
            self.persisted = Some(self.election);
            out.push(Effect::Persist(self.election));
        }
    }

    fn on_truncated(&mut self, end: Offset, out: &mut Effects) {
        if let Some(high_watermark) = self.high_watermark
            && end < high_watermark
        {
            return self
                .stop_with_fatal_error(format!("truncated to {end}, below the high watermark {high_watermark}"), out);
        }
        self.log.on_truncated(end);
    }

    /// Updates the high watermark after an append or a flush has completed.
    fn on_log_progress(&mut self, out: &mut Effects) {
        match &self.role {
            Role::Leader(_) => self.update_leader_high_watermark(out),
            Role::Follower(_) => self.update_follower_high_watermark(out),
            _ => {}
        }
    }

    pub(crate) fn raise_high_watermark(&mut self, to: Offset, out: &mut Effects) {
        if let Some(known) = self.high_watermark {
            assert!(to >= known, "high watermark went back: {known} -> {to}");
        }
        assert!(to <= self.log.end(), "high watermark {to} beyond the log's end {}", self.log.end());
        if self.high_watermark != Some(to) {
            self.high_watermark = Some(to);
            out.push(Effect::Committed { offset: to });
        }
    }

    /// Whether `key` names this node.
    pub(crate) fn is_me(&self, key: VoterKey) -> bool {
        key.matches(self.config.key())
    }

    pub(crate) fn header(&self, error: Option<ErrorCode>) -> Header {
        Header { error, epoch: self.election.epoch, leader: self.election.leader }
    }

    /// Returns a random deadline between one and two election timeouts from now.
    pub(crate) fn draw_election_deadline(&mut self, now: Now) -> Monotonic {
        self.election_drawn_at = now.mono;
        let base = u64::try_from(self.config.election_timeout.as_nanos()).unwrap_or(u64::MAX).max(1);
        now.mono + self.config.election_timeout + std::time::Duration::from_nanos(self.rng.random_range(0..base))
    }

    /// Stops the state machine, because it has seen something that is impossible in a correct quorum.
    pub(crate) fn stop_with_fatal_error(&mut self, why: String, out: &mut Effects) {
        self.stop_because_of(FatalCause::Contradiction, why, out);
    }

    fn stop_because_of(&mut self, cause: FatalCause, why: String, out: &mut Effects) {
        self.stopped = true;
        out.push(Effect::Fatal { why, cause });
    }

    fn on_shutdown(&mut self, now: Now, out: &mut Effects) {
        self.shutdown_deadline = Some(now.mono + self.config.shutdown_timeout);
        if self.role.name() == RoleName::Leader && self.config.others().next().is_some() {
            self.become_resigned(now, out);
        }
    }

    /// Completes a shutdown. A resigned leader waits as long as a successor can still be elected; all other nodes stop
    /// immediately.
    fn poll_shutdown(&mut self, now: Monotonic, out: &mut Effects) {
        let Some(deadline) = self.shutdown_deadline else { return };
        let waits_for_successor = self.role.name() == RoleName::Resigned && self.config.others().next().is_some();
        if !waits_for_successor || self.is_successor_impossible() || deadline <= now {
            if let Some(epoch) = self.active_controller_epoch.take() {
                out.push(Effect::Lost { epoch });
            }
            self.stopped = true;
            out.push(Effect::Stopped);
        }
    }

    /// Handles an event after the state machine has stopped, by rejecting any request or proposal.
    fn step_stopped(&self, event: Event, out: &mut Effects) {
        match event {
            Event::Request { from: to, request } => {
                let header = self.header(Some(ErrorCode::BrokerNotAvailable));
                let response = match request {
                    Request::Vote(_) => Response::Vote(VoteResponse { header, granted: false }),
                    Request::Begin(_) => Response::Begin(header),
                    Request::End(_) => Response::End(header),
                    Request::Fetch(_) => self.fetch_error_response(ErrorCode::BrokerNotAvailable),
                    Request::FetchSnapshot(request) => {
                        self.fetch_snapshot_response(&request, header.error, 0, Piece::None)
                    }
                };
                out.push(Effect::Reply { to, response });
            }
            Event::Propose { proposal_id, .. } => out.push(Effect::Refused { proposal_id }),
            _ => {}
        }
    }
}
