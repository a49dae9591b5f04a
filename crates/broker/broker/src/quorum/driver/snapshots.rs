//! Writes, reads and deletes snapshot files, and advances the log start offset to the end of a snapshot.
//!
//! The file IO runs in separate tasks. The driver itself waits only while the log is reset.

use std::io;
use std::time::Duration;

use instrument::{Scale, inject};
use protocol::Chunks;
use raft::{Event, Piece, Response, Snapshot, SnapshotId};
use runtime::{ExitCause, Observation};
use storage::{DiskError, LogEvent, remove_files};
use tokio::sync::oneshot;

use super::state::Driver;
use crate::exit_cause::DiskFailure;
use crate::quorum::message::{Message, Replied, respond};
use crate::quorum::snapshots::{ChunkOutcome, store_chunk};
use crate::quorum::writer::StateWriter;

/// The time between two retention checks. A check also follows every attempt to write a snapshot.
const RETENTION_CHECK_INTERVAL: Duration = Duration::from_secs(60);

impl Driver {
    /// Asks the metadata image to write a snapshot of itself.
    pub fn write_snapshot(&mut self) {
        let files = self.snapshots.files.clone();
        let post = self.post.clone();
        let writer = StateWriter::new(self.env.clone(), files, post, self.history.clone());
        self.feed.request_snapshot(writer);
    }

    pub fn on_snapshot_written(&mut self, written: Result<Option<Snapshot>, DiskError>) {
        match written {
            Ok(snapshot) => {
                snapshot.inspect(|snapshot| self.report_snapshot(snapshot.id));
                self.events.push_back(Event::SnapshotWritten { snapshot });
                self.request_retention_check();
            }
            Err(error) => {
                self.fail(
                    error.to_fatal("a snapshot of the metadata cannot be written").caused_by(ExitCause::Metadata),
                );
            }
        }
    }

    /// Starts a task that stores a chunk of the leader's snapshot.
    pub(crate) fn store_snapshot_chunk(&self, id: SnapshotId, position: u64, bytes: Chunks, last: bool) {
        let files = self.snapshots.files.clone();
        let post = self.post.clone();
        self.env.spawn_detached("snapshot-piece", async move {
            post.post(Message::SnapshotChunkStored(store_chunk(&files, id, position, bytes, last).await));
        });
    }

    pub(crate) fn on_snapshot_chunk_stored(&mut self, stored: Result<ChunkOutcome, DiskError>) {
        let event = match stored {
            Ok(ChunkOutcome::Partial) => Event::PieceStored { whole: None },
            Ok(ChunkOutcome::Abandoned) => Event::PieceRefused,
            Ok(ChunkOutcome::Complete(whole)) => {
                let snapshot = whole.state.snapshot;
                self.report_snapshot(snapshot.id);
                if self.history.reset_to_snapshot(snapshot.id.end.plus(-1), whole.voters) {
                    self.on_voters_changed();
                }
                self.feed.set_snapshot(whole.state);
                Event::PieceStored { whole: Some(snapshot) }
            }
            Err(error) => {
                return self
                    .fail(error.to_fatal("the leader's snapshot cannot be stored").caused_by(ExitCause::Metadata));
            }
        };
        self.events.push_back(event);
    }

    fn report_snapshot(&self, id: SnapshotId) {
        self.env.observe(Observation::QuorumSnapshot { end: id.end, epoch: id.epoch });
    }

    /// Empties the log, so that it starts at the end offset of a snapshot from the leader.
    pub(crate) async fn reset_log_to_snapshot(&mut self, start: SnapshotId) {
        tracing::info!(%start, "a snapshot replaces the metadata log");

        self.committed_read = None; // the reset removes the records that this read would return
        let ticket = self.log.reset(start.end);
        self.pending_reset = Some(ticket);
        self.wait_for_log_event(|event| match event {
            LogEvent::Truncated { ticket: Some(done), .. } if *done == ticket => Some(Event::Tick),
            _ => None,
        })
        .await;

        // The failed writes and the voter sets after the snapshot are gone with the old log.
        self.pending_appends.clear();
        self.failed_flush = None;
        if self.history.truncate_to(start.end) {
            self.on_voters_changed();
        }
        self.remove_snapshots_below(start);
    }

    /// Advances the log start offset to the end of a snapshot, and deletes the older snapshots and the segments that
    /// lie entirely below it.
    pub(crate) fn advance_log_start(&mut self, start: SnapshotId) {
        // This comes first, so that the simulator's checks can examine the disk before any file is deleted.
        self.env.observe(Observation::QuorumTrimmed { start: start.end });
        self.log.raise_log_start(start.end);
        inject!(metadata_expires_past_snapshot, {
            if let Some(high_watermark) = self.machine.view().high_watermark
                && let Some((offset, _)) = self.log.expired(high_watermark, self.env.now().wall)
            {
                self.log.raise_log_start(offset);
            }
        });
        self.log.trim(self.env.now().wall);
        self.remove_snapshots_below(start);
    }

    fn remove_snapshots_below(&self, start: SnapshotId) {
        let files = self.snapshots.files.clone();
        self.env.spawn_detached("remove-snapshots", async move {
            if let Err(error) = files.remove_below(start.end).await {
                tracing::warn!(%error, "failed to delete an obsolete snapshot");
            }
        });
    }

    pub(crate) fn remove_segments(&self, files: Vec<String>) {
        remove_files(&self.env, self.quorum_state_file.disk(), files, self.snapshots.delete_delay);
    }

    /// Gives the segment sizes to the state machine, which decides whether retention removes any segments.
    pub(crate) fn request_retention_check(&mut self) {
        self.snapshots.next_retention_check_at = self.env.mono() + Scale::UpkeepMs.limit_time(RETENTION_CHECK_INTERVAL);
        self.events.push_back(Event::Clean { segments: self.log.segment_sizes().collect() });
    }

    /// Responds to FetchSnapshot with a chunk that a separate task reads. If the snapshot has been deleted meanwhile,
    /// the reply is dropped. That closes the other node's connection, and it retries its request.
    pub(crate) fn reply_with_snapshot_chunk(&self, reply: oneshot::Sender<Replied>, response: Response) {
        let Response::FetchSnapshot(fetch) = &response else { unreachable!("a piece of a snapshot") };
        let Piece::Read(len) = fetch.piece else { return respond(reply, response, Chunks::new()) };
        let id = fetch.snapshot;
        let position = fetch.position;
        let files = self.snapshots.files.clone();

        self.env.spawn_detached("snapshot-read", async move {
            match files.read(id, position, len).await {
                Ok(bytes) => respond(reply, response, bytes),
                Err(error) if error.source.kind() == io::ErrorKind::NotFound => {}
                Err(error) => tracing::warn!(%error, "a snapshot cannot be read for another node"),
            }
        });
    }
}
