//! The stop of a shard: its logs close a few at a time.

use std::collections::VecDeque;
use std::time::Duration;

use protocol::Monotonic;
use tokio::sync::oneshot;

use super::state::{Shard, Slot, Stopping};

/// How long a stop waits for a log that is being cut. On a full disk a cut may not end.
const CUT_PATIENCE: Duration = Duration::from_secs(10);

impl Shard {
    pub fn stop(&mut self, done: oneshot::Sender<()>) {
        self.sources.clear();
        let mut queue = VecDeque::new();
        let mut waiting = Vec::new();
        for (id, slot) in &mut self.slots {
            match slot {
                Slot::Open(hosted, parts) => {
                    hosted.following = None;
                    hosted.dismiss_coordinator(&mut self.ctx);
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
        let patience_ends = self.ctx.now.mono + CUT_PATIENCE;
        self.stopping = Some(Stopping { done: Some(done), queue, closing: Vec::new(), patience_ends, failed: None });
        for id in Vec::from_iter(self.placement.moves.keys().copied()) {
            self.cancel_move(id);
        }
        self.again(waiting);
    }

    /// Notes the logs that have closed, and begins to close the next ones.
    pub fn close_logs(&mut self) {
        let Some(stopping) = &mut self.stopping else { return };
        if stopping.patience_ends <= self.ctx.now.mono {
            stopping.patience_ends = Monotonic::NEVER;
        }
        let is_patient = stopping.patience_ends != Monotonic::NEVER;
        loop {
            stopping.closing.retain_mut(|(id, requested)| {
                let Some(Slot::Open(hosted, _)) = self.slots.get_mut(id) else { return false };
                let is_cutting = hosted.log.available().is_err() && hosted.log.broken().is_none();
                if !(*requested || is_cutting && is_patient) {
                    *requested = true;
                    hosted.close(&mut self.ctx);
                }
                if let Some(why) = hosted.close_error.take()
                    && !self.ctx.directories.is_offline(hosted.place.directory)
                {
                    stopping.failed.get_or_insert_with(|| (0, format!("{}: {why}", hosted.name))).0 += 1;
                }
                !hosted.closed
            });
            let turns = (self.ctx.allowance.at_once - stopping.closing.len()).min(stopping.queue.len());
            if turns == 0 {
                return;
            }
            stopping.closing.extend(stopping.queue.drain(..turns).map(|id| (id, false)));
        }
    }

    /// Ends the stop once all logs are closed.
    pub fn maybe_stopped(&mut self) {
        let Some(stopping) = &mut self.stopping else { return };
        let is_over = stopping.closing.is_empty() && stopping.queue.is_empty() && self.admission.is_idle();
        if !is_over || !self.placement.moves.is_empty() {
            return;
        }
        let Some(done) = stopping.done.take() else { return };
        if let Some((count, first)) = stopping.failed.take() {
            (self.fatal)(format!("logs that could not be closed: {count}, the first is {first}"));
        }
        self.report(true);
        let _ = done.send(());
    }
}
