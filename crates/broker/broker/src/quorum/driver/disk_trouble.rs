//! What the quorum task does while the disk of the metadata log is full or stalled.
//!
//! A full disk is treated as a temporary condition, which the state machine sees only as a slow append:
//!
//! 1. An append fails for lack of space. All later appends fail too, and the driver keeps their batches.
//! 2. A leader resigns, so that the other nodes can elect a successor without waiting for a timeout. It skips this step
//!    if the node is freeing reserved disk space for the append.
//! 3. The driver stops stepping the state machine, so this node neither votes nor acknowledges records.
//! 4. Once there is space, the driver repeats the appends, and reports their completion to the state machine.
//!
//! A leader also resigns if an append does not complete within the fetch timeout. Kafka needs no such rule: it writes
//! in the Raft thread, so a stalled disk also stops its responses.

use std::time::Duration;

use instrument::{Timer, TimerKind};
use protocol::{Monotonic, Offset};
use raft::{Event, RoleName};
use runtime::ExitCause;
use storage::{AppendError, Assigned, QuorumState, Ticket};

use super::state::{AppendContent, Driver, PendingAppend};
use crate::exit_cause::DiskFailure;
use crate::quorum::handle::Ended;
use crate::quorum::message::Message;

const STALLED_DISK_TIMER: Timer =
    Timer::of(TimerKind::Silence, "controller.quorum.fetch.timeout.ms", "a controller with a stalled disk to resign");

/// The time between two attempts to write to a full disk.
pub(crate) const FULL_DISK_RETRY_BACKOFF: Duration = Duration::from_millis(250);

/// The time between two attempts while the node is freeing reserved disk space.
const RESERVE_RETRY_BACKOFF: Duration = Duration::from_millis(20);

/// The error of an append that found the disk full while the node still has reserved space to free. The append can be
/// retried shortly, so a leader does not resign.
#[derive(Debug, thiserror::Error)]
#[error("no space left on the disk; some of the node's reserve is being freed")]
pub struct RoomIsComing;

impl Driver {
    /// Appends batches to the log, and keeps them until the append completes, in case it has to be retried.
    pub fn append(&mut self, generation: u64, base: Offset, content: AppendContent) {
        // An earlier append may have failed while this node waited for disk space to store its vote. The driver must
        // know that before it appends behind it.
        self.process_log_events();

        let ticket = self.submit_append(&content, base);
        if let Some(ticket) = ticket {
            self.write_generations.insert(ticket, generation);
        }
        if self.ended.is_none() {
            let since = self.env.mono();
            self.pending_appends.push_back(PendingAppend { ticket, generation, base, content, since });
        }
    }

    /// Submits an append to the log. Returns `None` if it has to wait behind an operation that failed on a full disk,
    /// or if the log rejects it, which ends the driver.
    fn submit_append(&mut self, content: &AppendContent, base: Offset) -> Option<Ticket> {
        if self.needs_disk_space() {
            return None;
        }

        let now = self.env.now().wall;
        let assigned: Result<Assigned, AppendError> = match content.clone() {
            AppendContent::AsLeader(epoch, batches) => {
                if self.log.epochs().latest_epoch() != epoch {
                    let _ = self.log.assign_epoch(epoch); // the failed append had assigned this epoch too
                }
                self.log.append_decided(epoch, &batches, now)
            }
            AppendContent::AsFollower(epoch, bytes) => {
                // This node may have been elected while these batches waited for disk space. Its new epoch has no
                // records yet, and must not precede batches of an older epoch.
                if self.log.epochs().latest_epoch() > epoch {
                    instrument::sometimes!("quorum_elected_while_batches_wait");
                    self.log.forget_empty_epochs();
                }
                self.log.append_as_follower(bytes, epoch, now)
            }
        };

        match assigned {
            Ok(assigned) => {
                assert_eq!(assigned.base, base, "the log and the quorum disagree about the log's end");
                Some(assigned.ticket.expect("an append of the quorum has batches"))
            }
            Err(error) => {
                self.fail(error.to_fatal("the metadata log takes no batch").caused_by(ExitCause::Metadata));
                None
            }
        }
    }

    /// Discards the batches of a completed append, which needs no retry.
    pub fn on_append_completed(&mut self, ticket: Ticket) {
        if self.pending_appends.front().is_some_and(|first| first.ticket == Some(ticket)) {
            self.pending_appends.pop_front();
        }
    }

    /// Marks the append or flush `ticket` for a retry, after it has failed on a full disk.
    pub(crate) fn on_disk_full(&mut self, ticket: Ticket, generation: u64) {
        instrument::sometimes!("quorum_disk_full");
        instrument::guards::acted("full-metadata-disk", &"");
        match self.pending_appends.iter_mut().find(|pending| pending.ticket == Some(ticket)) {
            Some(pending) => pending.ticket = None,
            None => self.failed_flush = Some(generation),
        }
    }

    /// Whether an append or a flush has failed on a full disk and awaits its retry.
    pub(crate) fn needs_disk_space(&self) -> bool {
        self.failed_flush.is_some() || self.pending_appends.iter().any(|pending| pending.ticket.is_none())
    }

    /// Waits until the log accepts appends again, then retries all operations that failed on the full disk.
    pub(crate) async fn retry_when_disk_has_space(&mut self) {
        // Unless space is about to be freed, the wait may be long, so another node should lead.
        let is_freeing_reserve = std::mem::take(&mut self.is_freeing_reserve);
        if !is_freeing_reserve {
            tracing::warn!("the disk of the metadata log is full: this node waits for free space");
            let view = self.machine.view();
            if view.role == RoleName::Leader {
                self.step(Event::Resign { epoch: view.epoch }).await;
            }
        }

        let backoff = if is_freeing_reserve { RESERVE_RETRY_BACKOFF } else { FULL_DISK_RETRY_BACKOFF };
        while self.ended.is_none() {
            self.sleep_deferring_messages(backoff).await;
            self.process_log_events();
            if self.log.available().is_ok() {
                break;
            }
        }

        // If an append fails, all later ones fail too. So retrying the failed appends behind those that are still in
        // flight preserves their order.
        let pending = std::mem::take(&mut self.pending_appends);
        let (in_flight, failed): (Vec<_>, Vec<_>) = pending.into_iter().partition(|append| append.ticket.is_some());
        let failed_flush = self.failed_flush.take();
        self.pending_appends.extend(in_flight);
        for PendingAppend { generation, base, content, .. } in failed {
            if self.ended.is_none() {
                self.append(generation, base, content);
            }
        }

        if let Some(generation) = failed_flush
            && self.ended.is_none()
        {
            let ticket = self.log.flush();
            self.write_generations.insert(ticket, generation);
        }
    }

    /// Writes the election state to `quorum-state`. If the disk is full, it retries for as long as it takes.
    pub(crate) async fn persist_election(&mut self, state: &QuorumState) {
        while self.ended.is_none() {
            match self.quorum_state_file.write(state).await {
                Ok(()) => return,
                Err(error) if error.is_full() => {
                    instrument::sometimes!("quorum_disk_full");
                    instrument::guards::acted("full-metadata-disk", &"");
                    tracing::warn!(%error, "this node cannot vote until its disk has free space");
                    self.sleep_deferring_messages(FULL_DISK_RETRY_BACKOFF).await;
                }
                Err(error) => {
                    self.fail(error.to_fatal("quorum-state cannot be written").caused_by(ExitCause::Metadata))
                }
            }
        }
    }

    /// Sleeps for `time`. Disk completions and a shutdown request are handled meanwhile; other messages are deferred.
    ///
    /// A shutdown does not wait for disk space. The failed operations were never acknowledged to another node, so they
    /// are dropped as if the process had been killed. The shutdown still counts as successful, and what the log does
    /// contain is flushed.
    async fn sleep_deferring_messages(&mut self, time: Duration) {
        let until = self.env.mono() + time;
        loop {
            match self.env.timeout_at(until, self.inbox.recv()).await {
                Err(_) => return,
                Ok(message) => match message.expect("the peers hold a way to this inbox") {
                    Message::Disk(token, result) => self.log.on_completion(token, result),
                    Message::Shutdown { done } => {
                        instrument::sometimes!("quorum_stopped_full");
                        tracing::warn!("stopped while the disk of the metadata log was full");
                        self.shutdown_waiters.push(done);
                        self.ended = Some(Ended::Stopped);
                        return;
                    }
                    message => self.deferred_messages.push_back(message),
                },
            }
        }
    }

    /// The time at which this leader resigns unless its oldest pending append completes. `None` if this node does not
    /// lead or has no pending append.
    pub(crate) fn stalled_disk_deadline(&self) -> Option<Monotonic> {
        let first = self.pending_appends.front()?;
        if self.machine.view().role != RoleName::Leader {
            return None;
        }
        Some(first.since + self.stalled_disk_timeout)
    }

    /// Resigns if this node leads and an append has been pending for longer than the fetch timeout.
    pub(crate) fn resign_if_disk_stalled(&mut self) {
        if self.stalled_disk_deadline().is_some_and(|at| at <= self.env.mono()) {
            instrument::sometimes!("quorum_disk_stalled");
            STALLED_DISK_TIMER.ran_out(self.stalled_disk_timeout);
            let epoch = self.machine.view().epoch;
            self.events.push_back(Event::Resign { epoch });
        }
    }
}
