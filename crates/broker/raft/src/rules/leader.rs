//! The Leader role. The node appends the controller's records, answers fetches, and advances the high watermark from
//! the voters' fetch offsets.
//!
//! A leader starts its epoch with a LeaderChange record, followed by the voter set if that is stored in the log. It
//! commits nothing until that record is committed (KAFKA-12619). It resigns if a majority has not fetched for 1.5 fetch
//! timeouts (check-quorum).

use std::time::Duration;

use bytes::Bytes;
use collections::{SortedMap, SortedSet, StableSort};
use instrument::inject;
use protocol::{LeaderEpoch, Monotonic, NodeId, Now, Offset, Timestamp};

use crate::event::{Batch, Content, Effect, Effects, Election, ProposalId, RequestId};
use crate::log::LogMatch;
use crate::message::{BeginRequest, ErrorCode, FetchRequest, FetchResponse, Records, Request, Response, VoterKey};
use crate::quorum::Quorum;
use crate::role::Role;
use crate::role::leader::{DelayedFetch, Description, Leader, Replica, ReplicaDescription};

impl Quorum {
    pub(crate) fn become_leader(&mut self, now: Now, granting: Vec<NodeId>, out: &mut Effects) {
        instrument::sometimes!("quorum_leader");
        let epoch = self.election.epoch;
        let epoch_start = self.log.end();
        let voters: SortedMap<_, _> = self.config.others().map(|voter| (voter.id, Replica::new(now.mono))).collect();
        let leader = Leader {
            epoch_start,
            high_watermark: None,
            voter_set_offset: epoch_start,
            check_quorum_deadline: self.next_check_quorum_deadline(now),
            voters,
            observers: SortedMap::new(),
            fetched_voters: SortedSet::new(),
            delayed_fetches: SortedMap::new(),
            pending: Vec::new(),
            pending_bytes: 0,
            linger_deadline: None,
            next_offset: epoch_start,
        };
        let election = Election { epoch, leader: Some(self.config.node), voted: None };
        self.transition_to(Role::Leader(Box::new(leader)), election, out);

        if self.log.latest_epoch() < epoch {
            self.log.assign_epoch(epoch);
            out.push(Effect::AssignEpoch { epoch, start: epoch_start });
        }

        // With dynamic voters, the first batch also has a KRaftVersionRecord and a VotersRecord, which the driver adds.
        let content = Content::LeaderChange {
            leader: self.config.node,
            voters: self.config.voters.iter().map(|voter| voter.id).collect(),
            granting,
        };
        let last = epoch_start.plus(if self.config.voters_in_log { 2 } else { 0 });
        let batch = Batch { base: epoch_start, last, epoch, timestamp: now.wall, content };
        self.append(vec![batch], out);
        self.leader().next_offset = last.plus(1);
    }

    /// The time by which a majority must have fetched, or `None` if this node is the only voter.
    pub(crate) fn next_check_quorum_deadline(&self, now: Now) -> Option<Monotonic> {
        inject!(no_check_quorum, return None);
        let has_other_voters = self.config.others().next().is_some();
        has_other_voters.then(|| now.mono + self.config.check_quorum_timeout())
    }

    pub(crate) fn poll_leader(&mut self, now: Now, out: &mut Effects) {
        // A leader that has removed itself resigns once the removal is committed. It first lets its controller replay
        // the committed records, because no other node reports them to it.
        let has_replayed_all = Some(self.replayed_offset) >= self.high_watermark;
        if !self.config.is_voter() && self.leader().has_committed_voters() && has_replayed_all {
            instrument::sometimes!("quorum_leader_removed");
            return self.become_resigned(now, out);
        }

        if self.leader().check_quorum_deadline.is_some_and(|at| at <= now.mono) {
            instrument::sometimes!("quorum_check_quorum");
            return self.become_resigned(now, out);
        }

        self.maybe_append_pending(now, out);
        self.send_begin_quorum_epoch(now, out);
        self.complete_delayed_fetches(now, out);
        self.maybe_activate_controller(out);

        self.leader().observers.retain(|_, replica| {
            replica.last_fetch.is_some_and(|fetch| now.mono.since(fetch.mono) < OBSERVER_SESSION_TIMEOUT)
        });
    }

    /// Sends BeginQuorumEpoch to the voters that have not fetched for half a fetch timeout.
    fn send_begin_quorum_epoch(&mut self, now: Now, out: &mut Effects) {
        let next_begin_epoch_deadline = now.mono + self.config.fetch_timeout / 2;
        let epoch = self.election.epoch;
        let leader = self.config.node;
        let others: Vec<_> = self.config.others().collect();
        for voter_key in others {
            let ready = self.peers.is_ready(voter_key.id, now.mono);
            let replica = self.leader().voters.get_mut(&voter_key.id).expect("every other voter is known");
            if replica.begin_epoch_deadline <= now.mono && ready {
                replica.begin_epoch_deadline = next_begin_epoch_deadline;
                self.peers.send(voter_key.id, Request::Begin(BeginRequest { epoch, leader, voter_key }), out);
            }
        }
    }

    /// Activates the controller once it has replayed the first record of this epoch, and therefore all earlier records.
    fn maybe_activate_controller(&mut self, out: &mut Effects) {
        let epoch = self.election.epoch;
        let replayed_offset = self.replayed_offset;
        let epoch_start = self.leader().epoch_start;
        let start = self.leader().next_offset;

        let is_inactive = self.active_controller_epoch.is_none();
        inject!(elected_before_replay if is_inactive && self.leader().high_watermark.is_some(), {
            self.active_controller_epoch = Some(epoch);
            return out.push(Effect::Elected { epoch, start });
        });
        if is_inactive && replayed_offset > epoch_start {
            assert!(start == replayed_offset, "records were written before the host was elected");
            self.active_controller_epoch = Some(epoch);
            out.push(Effect::Elected { epoch, start });
        }
    }

    /// Assigns offsets to the controller's records, and queues them until the linger time ends.
    pub(crate) fn on_propose(
        &mut self,
        now: Now,
        epoch: LeaderEpoch,
        proposal_id: ProposalId,
        records: Vec<Bytes>,
        out: &mut Effects,
    ) {
        if self.active_controller_epoch != Some(epoch) || self.shutdown_deadline.is_some() {
            out.push(Effect::Refused { proposal_id });
            return;
        }
        assert!(!records.is_empty(), "a proposal without records");

        let linger = now.mono + self.config.append_linger;
        let leader = self.leader();
        let base = leader.next_offset;
        let last = base.plus(i64::try_from(records.len()).expect("records fit into memory") - 1);
        leader.next_offset = last.plus(1);
        leader.pending_bytes += records.iter().map(Bytes::len).sum::<usize>();
        leader.linger_deadline.get_or_insert(linger);
        leader.pending.push(Batch { base, last, epoch, timestamp: now.wall, content: Content::Records(records) });

        out.push(Effect::Proposed { proposal_id, last });
    }

    /// Appends the pending batches to the log if they have waited long enough or are large enough.
    fn maybe_append_pending(&mut self, now: Now, out: &mut Effects) {
        let bytes_max = self.config.pending_bytes_max;
        let batches_max = self.config.pending_batches_max;
        let leader = self.leader();
        let due = leader.linger_deadline.is_some_and(|at| at <= now.mono);
        if due || leader.pending_bytes >= bytes_max || leader.pending.len() >= batches_max {
            self.append_pending(out);
        }
    }

    pub(crate) fn append_pending(&mut self, out: &mut Effects) {
        let leader = self.leader();
        if !leader.pending.is_empty() {
            leader.linger_deadline = None;
            leader.pending_bytes = 0;
            let batches = std::mem::take(&mut leader.pending);
            self.append(batches, out);
        }
    }

    fn append(&mut self, batches: Vec<Batch>, out: &mut Effects) {
        for batch in &batches {
            self.log.append(batch.base, batch.last, batch.epoch);
        }
        out.push(Effect::Append { generation: self.log.generation(), batches });
    }

    pub(crate) fn on_fetch(&mut self, now: Now, from: RequestId, request: &FetchRequest, out: &mut Effects) {
        let has_valid_fields =
            request.offset.0 >= 0 && request.last_epoch.0 >= 0 && request.last_epoch <= request.epoch;
        if let Err(error) = self.check_fetch(request.replica, request.epoch, has_valid_fields) {
            out.push(Effect::Reply { to: from, response: self.fetch_error_response(error) });
            return;
        }

        // A replica whose log is not a prefix of this one gets a diverging epoch or a snapshot id instead of records.
        match self.log.validate_fetch(request.offset, request.last_epoch) {
            LogMatch::Prefix => {}
            mismatch => {
                match mismatch {
                    LogMatch::NeedsSnapshot(_) => instrument::sometimes!("quorum_snapshot_answered"),
                    _ => instrument::sometimes!("quorum_diverging_answered"),
                }
                out.push(Effect::Reply { to: from, response: self.fetch_response(None, mismatch) });
                return;
            }
        }

        inject!(quorum_refuses_shorter_log, {
            let leader = self.leader();
            let known = leader.voters.get(&request.replica.id).or(leader.observers.get(&request.replica));
            if known.is_some_and(|known| known.end > Some(request.offset)) {
                let response = self.fetch_error_response(ErrorCode::UnknownLeaderEpoch);
                return out.push(Effect::Reply { to: from, response });
            }
        });

        self.record_fetch(now, request.replica, Some(request.offset));
        self.update_leader_high_watermark(out);

        // Every fetch is delayed first, and answered right away if there is already something to return.
        let until = now.mono + Duration::from_millis(request.max_wait_ms.into());
        self.leader().delayed_fetches.insert(from, DelayedFetch { request: *request, until });
        self.complete_delayed_fetches(now, out);
    }

    /// Validates the fields that Fetch and FetchSnapshot have in common. `has_valid_fields` is the result for the
    /// others.
    pub(crate) fn check_fetch(
        &self,
        replica: VoterKey,
        epoch: LeaderEpoch,
        has_valid_fields: bool,
    ) -> Result<(), ErrorCode> {
        if self.shutdown_deadline.is_some() {
            return Err(ErrorCode::BrokerNotAvailable);
        }
        if !has_valid_fields || epoch.0 < 0 || replica.id == self.config.node {
            return Err(ErrorCode::InvalidRequest);
        }
        if epoch < self.election.epoch {
            instrument::sometimes!("quorum_epoch_fenced");
            return Err(ErrorCode::FencedLeaderEpoch);
        }
        if epoch > self.election.epoch {
            return Err(ErrorCode::UnknownLeaderEpoch);
        }
        if !matches!(self.role, Role::Leader(_)) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        Ok(())
    }

    /// Records a valid fetch, which shows that the replica is alive and has all records below `offset`. The offset is
    /// `None` for FetchSnapshot.
    pub(crate) fn record_fetch(&mut self, now: Now, key: VoterKey, offset: Option<Offset>) {
        let end = self.log.end();
        let begin_epoch_deadline = now.mono + self.config.fetch_timeout / 2;
        let mut counts_itself = self.config.is_voter();
        inject!(check_quorum_counts_non_voter, counts_itself = true);
        let required_fetches = self.config.majority() - usize::from(counts_itself);
        let check_quorum_deadline = now.mono + self.config.check_quorum_timeout();

        let voter = self.config.voter(key.id).filter(|voter| voter.matches(key));
        let leader = self.leader();
        let replica = match voter {
            Some(voter) => leader.voters.get_mut(&voter.id).expect("every other voter is known"),
            None => leader.observers.entry(key).or_insert_with(|| Replica::new(begin_epoch_deadline)),
        };

        // A replica that has reached the log end offset of its previous fetch was caught up as of that fetch.
        if let Some(offset) = offset {
            if offset >= end {
                replica.last_caught_up = Some(now.wall);
            } else if let Some(last) = replica.last_fetch
                && offset >= replica.leader_end
            {
                replica.last_caught_up = Some(last.wall);
            }
            replica.end = Some(offset);
            replica.leader_end = end;
        }
        replica.last_fetch = Some(now);
        replica.directory = key.directory;
        replica.begin_epoch_deadline = begin_epoch_deadline;

        // Restart the check-quorum timer once a majority has fetched.
        if let Some(voter) = voter {
            leader.fetched_voters.insert(voter.id);
            if leader.fetched_voters.len() >= required_fetches && leader.check_quorum_deadline.is_some() {
                leader.fetched_voters.clear();
                leader.check_quorum_deadline = Some(check_quorum_deadline);
            }
        }
    }

    /// Advances the high watermark to the offset that a majority of the voters has reached. The leader counts only the
    /// records that it has flushed, and does not count itself if it has been removed from the voter set.
    pub(crate) fn update_leader_high_watermark(&mut self, out: &mut Effects) {
        let Role::Leader(leader) = &self.role else { return };
        let mut ends: Vec<Offset> = leader.voters.values().map(|replica| replica.end.unwrap_or(Offset::NONE)).collect();
        let mut own_end = self.log.flushed();
        inject!(commit_before_own_sync, own_end = self.log.appended());
        if self.config.is_voter() {
            ends.push(own_end);
        }
        inject!(removed_leader_counts_itself if !self.config.is_voter(), ends.push(own_end));
        ends.stable_sort_by(|a, b| b.cmp(a));
        let majority_end = ends[self.config.majority() - 1];

        // Records of older epochs are not safe just because a majority has them (KAFKA-12619):
        //
        // 1. A majority has this leader's log up to the start of its epoch, and the leader fails.
        // 2. A voter whose last record has a higher epoch than those records wins the next election.
        // 3. The other voters truncate the records.
        //
        // That voter cannot win once a majority has the first record of this epoch. In the same way, a new voter set
        // commits nothing until a majority of it has the VotersRecord.
        let mut can_commit = majority_end > leader.voter_set_offset;
        inject!(hw_at_epoch_start, can_commit |= majority_end == leader.epoch_start);
        if can_commit && leader.high_watermark.is_none_or(|known| majority_end > known) {
            self.leader().high_watermark = Some(majority_end);
            self.raise_high_watermark(majority_end, out);
        }
    }

    /// Answers the delayed fetches for which there are new records or a higher high watermark, or whose wait time is
    /// over.
    fn complete_delayed_fetches(&mut self, now: Now, out: &mut Effects) {
        let fetchable_end = self.fetchable_end();
        let leader = self.leader();
        let high_watermark = leader.high_watermark;
        let is_ready = |delayed: &DelayedFetch| {
            let request = &delayed.request;
            request.offset < fetchable_end
                || high_watermark.is_some_and(|ours| request.high_watermark.is_none_or(|theirs| theirs < ours))
                || delayed.until <= now.mono
        };

        let ready: Vec<_> = leader
            .delayed_fetches
            .iter()
            .filter(|(_, delayed)| is_ready(delayed))
            .map(|(to, delayed)| (*to, *delayed))
            .collect();
        for (to, delayed) in ready {
            self.leader().delayed_fetches.remove(&to);
            let response = self.fetch_response(Some(&delayed.request), LogMatch::Prefix);
            out.push(Effect::Reply { to, response });
        }
    }

    /// Builds a successful Fetch response. It has records only if `request` is given.
    fn fetch_response(&self, request: Option<&FetchRequest>, log_match: LogMatch) -> Response {
        let high_watermark = match &self.role {
            Role::Leader(leader) => leader.high_watermark,
            _ => None,
        };
        let end = self.fetchable_end();
        let records = match request {
            Some(FetchRequest { offset, max_bytes, .. }) if *offset < end => {
                Records::From { offset: *offset, end, max_bytes: *max_bytes }
            }
            _ => Records::None,
        };
        let (diverging, snapshot) = match log_match {
            LogMatch::Prefix => (None, None),
            LogMatch::Diverging(end) => (Some(end), None),
            LogMatch::NeedsSnapshot(snapshot) => (None, Some(snapshot)),
        };
        let header = self.header(None);
        let log_start = self.log.start().end;
        Response::Fetch(FetchResponse { header, high_watermark, diverging, snapshot, log_start, records })
    }

    pub(crate) fn fetch_error_response(&self, error: ErrorCode) -> Response {
        Response::Fetch(FetchResponse {
            header: self.header(Some(error)),
            high_watermark: None,
            diverging: None,
            snapshot: None,
            log_start: Offset::NONE,
            records: Records::None,
        })
    }

    /// The response to DescribeQuorum, or `None` if this node is not the leader.
    pub fn describe(&self, now: Now) -> Option<Description> {
        let Role::Leader(leader) = &self.role else { return None };
        let describe = |key: VoterKey, replica: &Replica| ReplicaDescription {
            key,
            log_end: replica.end,
            last_fetch: replica.last_fetch.map_or(Timestamp::NONE, |fetch| fetch.wall),
            last_caught_up: replica.last_caught_up.unwrap_or(Timestamp::NONE),
        };
        let me = ReplicaDescription {
            key: self.config.key(),
            log_end: Some(self.log.end()),
            last_fetch: now.wall,
            last_caught_up: now.wall,
        };

        // A static voter has no directory id in the configuration, so report the one from its fetches.
        let voters = self.config.voters.iter().map(|voter| match leader.voters.get(&voter.id) {
            Some(replica) if voter.directory.is_zero() => {
                describe(VoterKey { directory: replica.directory, ..*voter }, replica)
            }
            Some(replica) => describe(*voter, replica),
            None => me,
        });
        let mut observers: Vec<_> = leader.observers.iter().map(|(key, replica)| describe(*key, replica)).collect();
        if !self.config.is_voter() {
            observers.push(me);
        }

        Some(Description {
            epoch: self.election.epoch,
            high_watermark: leader.high_watermark,
            voters: voters.collect(),
            observers,
        })
    }

    /// The leader state. Panics in any other role.
    pub(crate) fn leader(&mut self) -> &mut Leader {
        match &mut self.role {
            Role::Leader(leader) => leader,
            role => panic!("asked as leader, is {:?}", role.name()),
        }
    }
}

/// How long DescribeQuorum still lists an observer after its last fetch.
const OBSERVER_SESSION_TIMEOUT: Duration = Duration::from_secs(300);
