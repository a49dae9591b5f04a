//! Snapshots (KIP-630): when a node writes one, how a leader serves it, and how a follower fetches it.
//!
//! Every node writes its own snapshots. If a replica's log ends before the leader's log starts, the Fetch response has
//! a snapshot id. The replica fetches that snapshot chunk by chunk, then empties its log and starts it at the
//! snapshot's end offset.

use std::time::Duration;

use instrument::inject;
use log::{Snapshot, SnapshotId};
use protocol::{NodeId, Now, Offset};

use crate::event::{Effect, Effects, RequestId};
use crate::message::{ErrorCode, FetchSnapshotRequest, FetchSnapshotResponse, Piece, Request, Response};
use crate::peers;
use crate::quorum::{Quorum, SnapshotProgress};
use crate::role::{Download, Role, RoleName};

impl Quorum {
    /// Records the replay progress, and starts a snapshot if enough bytes or time have accumulated.
    pub(crate) fn on_replayed(&mut self, now: Now, end: Offset, bytes: u64, out: &mut Effects) {
        self.replayed_offset = self.replayed_offset.max(end);
        let progress = &mut self.snapshot_progress;
        progress.bytes += bytes;

        let has_elapsed = |interval: Duration| now.mono.since(progress.since) >= interval;
        let is_due =
            progress.bytes >= self.config.snapshot_bytes || self.config.snapshot_interval.is_some_and(has_elapsed);
        if is_due && bytes > 0 && !progress.is_writing {
            *progress = SnapshotProgress { bytes: 0, since: now.mono, is_writing: true };
            out.push(Effect::WriteSnapshot);
        }
    }

    pub(crate) fn on_snapshot_written(&mut self, snapshot: Option<Snapshot>, out: &mut Effects) {
        self.snapshot_progress.is_writing = false;
        inject!(one_metadata_snapshot, self.snapshot_progress.is_writing = true);
        if let Some(snapshot) = snapshot {
            instrument::sometimes!("quorum_snapshot_written");
            self.install_snapshot(snapshot, out);
        }
    }

    pub(crate) fn on_piece_stored(&mut self, now: Now, whole: Option<Snapshot>, out: &mut Effects) {
        self.is_storing_chunk = false;
        if let Some(snapshot) = whole {
            instrument::sometimes!("quorum_snapshot_fetched");
            self.abandon_download();
            self.snapshot_progress =
                SnapshotProgress { is_writing: self.snapshot_progress.is_writing, ..SnapshotProgress::new(now.mono) };
            self.install_snapshot(snapshot, out);
        }
    }

    /// Abandons a snapshot whose chunk could not be stored. The next Fetch, after a backoff, starts over.
    pub(crate) fn on_piece_refused(&mut self, now: Now) {
        self.is_storing_chunk = false;
        self.abandon_download();
        if let Some(leader) = self.election.leader.filter(|leader| self.peers.is_ready(*leader, now.mono)) {
            self.peers.back_off(leader, now.mono, self.config.retry_backoff, peers::RETRY_BACKOFF_TIMER);
        }
    }

    /// Adds a durable snapshot that was written or fetched. If the log does not match it, the snapshot replaces the
    /// log.
    fn install_snapshot(&mut self, snapshot: Snapshot, out: &mut Effects) {
        let id = snapshot.id;
        let start = self.log.start();
        if id.end < start.end {
            // The log start offset has already moved past this snapshot, so it is deleted again.
            return out.push(Effect::Trim { start });
        }

        // Replacing the log is safe only if this node is not the leader and has committed less than the snapshot has.
        if !self.log.matches_snapshot(id) {
            if self.role.name() == RoleName::Leader || self.committed_offset() >= id.end {
                return self.stop_with_fatal_error(format!("snapshot {id} contradicts the log"), out);
            }
            self.log.add_snapshot(snapshot);
            self.log.reset(id, out);
        }
        self.log.add_snapshot(snapshot);

        // A snapshot contains only committed records.
        if self.high_watermark.is_none_or(|known| known < id.end) {
            self.raise_high_watermark(id.end, out);
        }
    }

    /// The offset below which all records are known to be committed, from the high watermark or the latest snapshot.
    pub(crate) fn committed_offset(&self) -> Offset {
        let covered = self.log.latest_snapshot().map_or(Offset::ZERO, |latest| latest.end);
        self.high_watermark.map_or(covered, |known| known.max(covered))
    }

    // Follower.

    /// Starts fetching the snapshot that the leader's Fetch response has named.
    pub(crate) fn begin_download(&mut self, snapshot: SnapshotId, out: &mut Effects) {
        let committed = self.committed_offset();
        if snapshot.end <= committed {
            return self.stop_with_fatal_error(
                format!("sent to snapshot {snapshot}, not above what is committed below {committed}"),
                out,
            );
        }
        if let Role::Follower(role) = &mut self.role {
            role.download = Some(Download { snapshot, position: 0 });
            // The snapshot replaces the log, so the last high watermark does not apply any more.
            role.leader_high_watermark = None;
        }
    }

    fn abandon_download(&mut self) {
        if let Role::Follower(role) = &mut self.role {
            role.download = None;
        }
    }

    pub(crate) fn send_fetch_snapshot(&mut self, leader: NodeId, download: Download, out: &mut Effects) {
        let request = FetchSnapshotRequest {
            replica: self.config.key(),
            epoch: self.election.epoch,
            snapshot: download.snapshot,
            position: download.position,
            max_bytes: self.config.snapshot_fetch_bytes_max,
        };
        self.peers.send(leader, Request::FetchSnapshot(request), out);
    }

    /// Abandons the download, because the leader does not have the snapshot any more or has sent an unexpected chunk.
    /// The next Fetch response names a snapshot again. Returns `false`, so that the next request waits for a backoff.
    pub(crate) fn on_snapshot_refused(&mut self) -> bool {
        instrument::sometimes!("quorum_snapshot_gone");
        self.abandon_download();
        false
    }

    /// Handles a FetchSnapshot response. Returns whether the next request may be sent without a backoff.
    pub(crate) fn on_snapshot_response(
        &mut self,
        now: Now,
        node: NodeId,
        response: FetchSnapshotResponse,
        out: &mut Effects,
    ) -> bool {
        inject!(catching_up_is_silence if self.election.leader == Some(node), return self.store_chunk(response, out));
        self.on_leader_response(now, node) && self.store_chunk(response, out)
    }

    /// Stores the next chunk of the snapshot that this follower is fetching. Returns whether the chunk was the expected
    /// one.
    fn store_chunk(&mut self, response: FetchSnapshotResponse, out: &mut Effects) -> bool {
        let Role::Follower(role) = &mut self.role else { return false };
        let Some(download) = &mut role.download else { return false };
        let Piece::Bytes(bytes) = response.piece else { return self.on_snapshot_refused() };

        let next = download.position + bytes.len() as u64;
        let is_expected_chunk = (response.snapshot, response.position) == (download.snapshot, download.position);
        if !is_expected_chunk || bytes.is_empty() || next > response.size {
            return self.on_snapshot_refused();
        }

        let snapshot = download.snapshot;
        let position = download.position;
        download.position = next;
        self.is_storing_chunk = true;
        out.push(Effect::StorePiece { snapshot, position, bytes, last: next == response.size });
        true
    }

    // Leader.

    pub(crate) fn on_fetch_snapshot(
        &mut self,
        now: Now,
        from: RequestId,
        request: &FetchSnapshotRequest,
        out: &mut Effects,
    ) {
        let response = match self.check_fetch_snapshot(request) {
            Ok(size) => {
                self.record_fetch(now, request.replica, None);
                let len = (size - request.position).min(request.max_bytes.max(1).into());
                self.fetch_snapshot_response(request, None, size, Piece::Read(len))
            }
            Err(error) => self.fetch_snapshot_response(request, Some(error), 0, Piece::None),
        };
        out.push(Effect::Reply { to: from, response });
    }

    /// Validates a FetchSnapshot request, and returns the size of the snapshot.
    fn check_fetch_snapshot(&self, request: &FetchSnapshotRequest) -> Result<u64, ErrorCode> {
        self.check_fetch(request.replica, request.epoch, true)?;
        let snapshot = self.log.snapshot(request.snapshot).ok_or(ErrorCode::SnapshotNotFound)?;
        if request.position < snapshot.size { Ok(snapshot.size) } else { Err(ErrorCode::PositionOutOfRange) }
    }

    pub(crate) fn fetch_snapshot_response(
        &self,
        request: &FetchSnapshotRequest,
        error: Option<ErrorCode>,
        size: u64,
        piece: Piece,
    ) -> Response {
        let FetchSnapshotRequest { snapshot, position, .. } = *request;
        Response::FetchSnapshot(FetchSnapshotResponse { header: self.header(error), snapshot, size, position, piece })
    }
}
