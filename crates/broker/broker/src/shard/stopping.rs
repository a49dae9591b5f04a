//! Shuts a shard down, closing a few logs at a time.

use std::collections::VecDeque;
use std::sync::atomic::Ordering;
use std::time::Duration;

use instrument::inject;
use protocol::Monotonic;
use tokio::sync::oneshot;

use super::state::{Shard, Slot, Stopping};
use crate::exit_cause::DiskFailure;

/// How long a shutdown waits for a running truncation, which may never finish on a full disk.
const TRUNCATION_TIMEOUT: Duration = Duration::from_secs(10);

impl Shard {
    /// Starts the shutdown: stops fetchers, coordinators and moves, and fails waiting requests. `done` is sent at its
    /// end.
    pub fn stop(&mut self, done: oneshot::Sender<()>) {
        self.sources.clear();

        let mut queue = VecDeque::new();
        let mut waiting = Vec::new();
        for (id, slot) in &mut self.slots {
            match slot {
                Slot::Open(hosted, parts) => {
                    // After a clean shutdown, the next process would take a log that lacks records for a complete one.
                    let mut awaits_comparison = hosted.is_in_doubt && hosted.view.leader.is_none();
                    inject!(clean_stop_ends_doubt, awaits_comparison = false);
                    self.ctx.file_limits.unrecovered.fetch_add(awaits_comparison.into(), Ordering::Relaxed);

                    hosted.following = None;
                    hosted.unload_coordinator(&mut self.ctx);
                    queue.push_back(*id);
                    waiting.append(parts);
                }
                Slot::Opening { waiting: parts, .. } => waiting.append(parts),
                Slot::Failed => {}
            }
        }

        for unstarted in self.admission.stop() {
            self.slots.remove(&unstarted.partition);
        }

        let truncation_deadline = self.ctx.now.mono + TRUNCATION_TIMEOUT;
        self.stopping =
            Some(Stopping { done: Some(done), queue, closing: Vec::new(), truncation_deadline, failed: None });
        for id in Vec::from_iter(self.placement.moves.keys().copied()) {
            self.cancel_move(id);
        }
        self.retry_waiting_requests(waiting);
    }

    /// Forgets the logs that have closed, and starts to close the next ones.
    pub(crate) fn close_logs(&mut self) {
        let Some(stopping) = &mut self.stopping else { return };
        if stopping.truncation_deadline <= self.ctx.now.mono {
            stopping.truncation_deadline = Monotonic::NEVER;
        }
        let waits_for_truncation = stopping.truncation_deadline != Monotonic::NEVER;

        loop {
            stopping.closing.retain_mut(|(id, requested)| {
                let Some(Slot::Open(hosted, _)) = self.slots.get_mut(id) else { return false };
                let is_truncating = hosted.log.available().is_err() && hosted.log.broken().is_none();
                if !(*requested || is_truncating && waits_for_truncation) {
                    *requested = true;
                    hosted.close(&mut self.ctx);
                }
                if let Some(error) = hosted.close_error.take()
                    && !self.ctx.directories.is_offline(hosted.place.directory)
                {
                    let why = || error.to_fatal(&hosted.name.to_string()).about_logs([hosted.name.clone()]);
                    stopping.failed.get_or_insert_with(|| (0, why())).0 += 1;
                }
                !hosted.closed
            });

            let count_to_start =
                (self.ctx.file_limits.max_concurrent - stopping.closing.len()).min(stopping.queue.len());
            if count_to_start == 0 {
                return;
            }
            stopping.closing.extend(stopping.queue.drain(..count_to_start).map(|id| (id, false)));
        }
    }

    /// Completes the shutdown once all logs are closed and no log is being opened or moved.
    pub(crate) fn finish_stop_if_done(&mut self) {
        let Some(stopping) = &mut self.stopping else { return };
        let is_over = stopping.closing.is_empty() && stopping.queue.is_empty() && self.admission.is_idle();
        if !is_over || !self.placement.moves.is_empty() {
            return;
        }

        let Some(done) = stopping.done.take() else { return };
        if let Some((count, first)) = stopping.failed.take() {
            (self.fatal)(first.with_prefix(&format!("logs that could not be closed: {count}, the first is ")));
        }
        self.checkpoint_offsets(true);
        let _ = done.send(());
    }
}
