//! The Follower role. The node fetches the leader's log and truncates what diverges. A voter becomes Prospective if the
//! leader does not respond within the fetch timeout.

use std::time::Duration;

use instrument::inject;
use protocol::{LeaderEpoch, NodeId, Now, Offset};

use crate::event::{Effect, Effects, Election, RequestId};
use crate::message::{BatchHeader, BeginRequest, EndRequest, EpochEnd, ErrorCode, FetchResponse, Records, Response};
use crate::quorum::Quorum;
use crate::role::{Follower, Role};

impl Quorum {
    pub(crate) fn become_follower(&mut self, now: Now, epoch: LeaderEpoch, leader: NodeId, out: &mut Effects) {
        let deadline = self.can_start_election().then(|| now.mono + self.config.fetch_timeout);
        // A vote stays valid for the rest of its epoch.
        let voted = if epoch == self.election.epoch { self.election.voted } else { None };
        let role = Follower {
            deadline,
            election_backoff: None,
            has_fetched: false,
            leader_high_watermark: None,
            download: None,
        };
        self.transition_to(Role::Follower(role), Election { epoch, leader: Some(leader), voted }, out);
    }

    pub(crate) fn poll_follower(&mut self, now: Now, out: &mut Effects) {
        let Role::Follower(role) = &self.role else { unreachable!("driven as follower") };
        if role.deadline.is_some_and(|deadline| deadline <= now.mono) {
            instrument::sometimes!("quorum_fetch_timeout");
            return self.become_prospective(now, out);
        }

        // While the leader is unreachable, ask the other nodes. One of them may know a newer leader.
        let download = role.download;
        let leader = self.election.leader.expect("a follower has a leader");
        if self.peers.is_backing_off(leader, now.mono) {
            self.fetch_from_any_voter(now, out);
        } else if self.peers.is_ready(leader, now.mono) && self.may_fetch() {
            match download {
                Some(download) => self.send_fetch_snapshot(leader, download, out),
                None => self.send_fetch(leader, out),
            }
        }
    }

    /// Resets the fetch timeout after a successful response from `node`. Returns `false`, and does nothing, unless this
    /// node is a follower and `node` is its leader.
    pub(crate) fn on_leader_response(&mut self, now: Now, node: NodeId) -> bool {
        let deadline = self.can_start_election().then(|| now.mono + self.config.fetch_timeout);
        match &mut self.role {
            Role::Follower(role) if self.election.leader == Some(node) => {
                role.deadline = deadline;
                role.election_backoff = None;
                role.has_fetched = true;
                true
            }
            _ => false,
        }
    }

    /// Handles a successful Fetch response. Returns whether the next request may be sent without a backoff.
    pub(crate) fn on_fetch_response(
        &mut self,
        now: Now,
        node: NodeId,
        response: FetchResponse,
        out: &mut Effects,
    ) -> bool {
        inject!(catching_up_is_silence if self.election.leader == Some(node), {
            let Role::Follower(_) = self.role else { return false };
            if let Some(diverging) = response.diverging {
                self.truncate_diverging_log(diverging, out);
                return true;
            }
            if let Some(snapshot) = response.snapshot {
                self.begin_download(snapshot, out);
                return true;
            }
        });
        if !self.on_leader_response(now, node) {
            return false;
        }

        // With a diverging epoch or a snapshot, the response's high watermark does not apply to this log (KAFKA-14704).
        if let Some(diverging) = response.diverging {
            self.truncate_diverging_log(diverging, out);
            return true;
        }
        if let Some(snapshot) = response.snapshot {
            self.begin_download(snapshot, out);
            return true;
        }

        let Role::Follower(role) = &mut self.role else { return false };
        role.leader_high_watermark = response.high_watermark;
        if let Records::Batches { batches, bytes } = response.records {
            self.append_fetched(batches, bytes, out);
        }
        self.update_follower_high_watermark(out);
        true
    }

    /// Truncates the part of the log that diverges from the leader's.
    fn truncate_diverging_log(&mut self, diverging: EpochEnd, out: &mut Effects) {
        let mut to = self.log.truncation_offset(diverging);
        inject!(quorum_cut_by_offset, to = diverging.end);

        // Every leader has all committed records, so it can never ask to remove one.
        let requested = diverging.end.min(to);
        let committed = self.committed_offset();
        if requested < committed {
            return self.stop_with_fatal_error(
                format!("asked to truncate to {requested}, below the high watermark {committed}"),
                out,
            );
        }

        if to < self.log.end() {
            instrument::sometimes!("quorum_truncated");
            self.log.truncate(to, out);
        }
    }

    fn append_fetched(&mut self, mut batches: Vec<BatchHeader>, mut bytes: protocol::Chunks, out: &mut Effects) {
        // Skip the batches whose epoch is higher than that of the fetch (KAFKA-18723).
        let epoch = self.election.epoch;
        let keep = batches.iter().position(|batch| batch.epoch > epoch).unwrap_or(batches.len());
        batches.truncate(keep);
        if batches.is_empty() {
            return;
        }

        if let Err((base, end)) = check_contiguous(self.log.end(), &batches) {
            return self
                .stop_with_fatal_error(format!("the leader sent a batch at {base} where the log ends at {end}"), out);
        }

        // Epochs must not decrease. The CRC does not cover a batch's epoch, so corruption on the leader's disk can
        // change it unnoticed.
        let before = std::iter::once(self.log.latest_epoch()).chain(batches.iter().map(|batch| batch.epoch));
        let mut falling_epoch = before.zip(&batches).find(|(before, batch)| batch.epoch < *before);
        inject!(quorum_copies_earlier_epoch, falling_epoch = None);
        if let Some((before, batch)) = falling_epoch {
            let why = format!("the leader sent a batch of epoch {} after one of epoch {before}", batch.epoch);
            return self.stop_with_fatal_error(why, out);
        }

        let length: usize = batches.iter().map(|batch| batch.bytes as usize).sum();
        let bytes = bytes.split_to(length);
        for batch in &batches {
            self.log.append(batch.base, batch.last, batch.epoch);
        }
        out.push(Effect::AppendFetched { generation: self.log.generation(), batches, bytes });
    }

    /// Advances the high watermark to the leader's, limited to this log's end offset. This waits until the fetched
    /// records are written.
    pub(crate) fn update_follower_high_watermark(&mut self, out: &mut Effects) {
        let Role::Follower(role) = &self.role else { return };
        let Some(leader_high_watermark) = role.leader_high_watermark else { return };
        if !self.has_finished_appends() {
            return;
        }

        let to = leader_high_watermark.min(self.log.end());
        match self.high_watermark {
            Some(known) if to < known => {
                self.stop_with_fatal_error(
                    format!("the leader's high watermark {leader_high_watermark} is below this node's {known}"),
                    out,
                );
            }
            _ => self.raise_high_watermark(to, out),
        }
    }

    pub(crate) fn on_begin_quorum_epoch(
        &mut self,
        now: Now,
        from: RequestId,
        request: &BeginRequest,
        out: &mut Effects,
    ) {
        let error = self.on_leader_announcement(now, request.epoch, request.leader, out);
        let error = error.or_else(|| (!self.is_me(request.voter_key)).then_some(ErrorCode::InvalidVoterKey));
        out.push(Effect::Reply { to: from, response: Response::Begin(self.header(error)) });
    }

    /// Handles EndQuorumEpoch. A voter replaces its fetch timeout with a backoff that depends on its place among the
    /// preferred successors.
    pub(crate) fn on_end_quorum_epoch(&mut self, now: Now, from: RequestId, request: &EndRequest, out: &mut Effects) {
        let error = self.on_leader_announcement(now, request.epoch, request.leader, out);
        if error.is_none() && self.election.leader == Some(request.leader) {
            instrument::sometimes!("quorum_successor");
            let wait =
                election_backoff(self.config.node, &request.preferred_successors, self.config.election_backoff_max);
            if let Role::Follower(role) = &mut self.role
                && role.deadline.is_some()
            {
                role.deadline = Some(now.mono + wait);
                role.election_backoff = Some(wait);
            }
        }
        out.push(Effect::Reply { to: from, response: Response::End(self.header(error)) });
    }

    /// Validates the epoch and leader of BeginQuorumEpoch or EndQuorumEpoch, and adopts them if they are new.
    fn on_leader_announcement(
        &mut self,
        now: Now,
        epoch: LeaderEpoch,
        leader: NodeId,
        out: &mut Effects,
    ) -> Option<ErrorCode> {
        if epoch < self.election.epoch {
            instrument::sometimes!("quorum_epoch_fenced");
            return Some(ErrorCode::FencedLeaderEpoch);
        }
        if leader.0 < 0 {
            return Some(ErrorCode::InvalidRequest);
        }
        self.maybe_transition(now, epoch, Some(leader), out);
        None
    }
}

/// Checks that the batches continue a log that ends at `end`, without gaps. The error is the base offset of the first
/// batch that does not fit, and the expected offset.
fn check_contiguous(mut end: Offset, batches: &[BatchHeader]) -> Result<(), (Offset, Offset)> {
    for batch in batches {
        if batch.base != end || batch.last < batch.base {
            return Err((batch.base, end));
        }
        end = batch.last.plus(1);
    }
    Ok(())
}

/// How long a voter waits after EndQuorumEpoch before it starts an election. The first of `successors` does not wait,
/// and the wait doubles with each later position. A node that is not in the list waits the `longest` time.
fn election_backoff(node: NodeId, successors: &[NodeId], longest: Duration) -> Duration {
    if successors.is_empty() {
        return Duration::ZERO;
    }
    match successors.iter().position(|successor| *successor == node) {
        Some(0) => Duration::ZERO,
        Some(position) => {
            let longest_ms = u64::try_from(longest.as_millis()).unwrap_or(u64::MAX);
            let shortest_ms = longest_ms.checked_shr(successors.len() as u32 - 1).unwrap_or(0);
            Duration::from_millis(longest_ms.min(shortest_ms.checked_shl(position as u32 - 1).unwrap_or(longest_ms)))
        }
        None => longest,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn election_backoff_grows_with_the_position_among_the_preferred_successors() {
        let successors = [NodeId(4), NodeId(2), NodeId(3)];
        let wait = |node| election_backoff(NodeId(node), &successors, Duration::from_millis(1000)).as_millis();
        assert_eq!([wait(4), wait(2), wait(3), wait(9)], [0, 250, 500, 1000]);
        assert_eq!(election_backoff(NodeId(9), &[], Duration::from_millis(1000)), Duration::ZERO);
    }
}
