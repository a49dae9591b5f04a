//! The main loop of the quorum task. It gives one event at a time to the state machine, and executes the resulting
//! effects in order.
//!
//! Three effects are barriers: `Persist`, `Truncate` and `Reset`. Until a barrier has completed, the task neither steps
//! the state machine nor sends anything, and incoming messages wait. For example, a vote is durable before the Vote
//! response leaves. All other effects are only started, and their completion arrives as a message.

use raft::{Effect, Event};
use storage::LogEvent;

use super::state::Driver;
use crate::quorum::handle::Ended;
use crate::quorum::message::Message;
use crate::variant::Variant;

impl Driver {
    /// Runs until the node shuts the quorum down, or until a fatal error. `effects` are those that the state machine
    /// returned when it was created.
    pub async fn run(mut self, effects: Vec<Effect>) -> Ended {
        self.execute_effects(effects).await;
        self.process_pending_work().await;

        while self.ended.is_none() {
            match self.next_message().await {
                Some(message) => self.take(message),
                None => {
                    self.resign_if_disk_stalled();
                    if self.snapshots.next_retention_check_at <= self.env.mono() {
                        self.request_retention_check();
                    }
                    self.events.push_back(Event::Tick);
                }
            }
            self.process_pending_work().await;
        }

        if self.ended == Some(Ended::Stopped) {
            self.close().await;
        }
        for stopped in self.shutdown_waiters {
            let _ = stopped.send(()); // the receiver may have stopped waiting
        }
        self.ended.expect("the loop ends with it")
    }

    /// Waits for the next message. Returns `None` when a deadline has passed: that of the state machine, of a stalled
    /// append, or of the next retention check.
    async fn next_message(&mut self) -> Option<Message> {
        // Deadlines come first, so that a steady stream of messages cannot delay them.
        let now = self.env.mono();
        let deadlines = [self.machine.deadline(now), self.stalled_disk_deadline()];
        let deadline = deadlines.into_iter().flatten().fold(self.snapshots.next_retention_check_at, Ord::min);
        if deadline <= now {
            return None;
        }

        if let Some(message) = self.deferred_messages.pop_front() {
            return Some(message);
        }
        if let Some(message) = self.inbox.try_recv() {
            return Some(message);
        }
        let received = self.env.timeout_at(deadline, self.inbox.recv()).await.ok()?;
        Some(received.expect("the peers hold a way to this inbox"))
    }

    /// Handles a message, in most cases by queueing an event for the state machine.
    pub fn take(&mut self, message: Message) {
        match message {
            Message::Propose { epoch, proposal_id, records } => {
                self.events.push_back(Event::Propose { epoch, proposal_id, records });
            }
            Message::CheckChange { change, reply } => {
                let _ = reply.send(self.machine.check_change(change)); // the receiver may have stopped waiting
            }
            Message::ChangeVoters(proposal) => self.proposed_change = Some(proposal),
            Message::Resign { epoch } => self.events.push_back(Event::Resign { epoch }),
            Message::Shutdown { done } => {
                self.shutdown_waiters.push(done);
                self.events.push_back(Event::Shutdown);
            }
            Message::Request { request, reply } => {
                let from = self.next_request;
                self.next_request += 1;
                self.unanswered_requests.insert(from, reply);
                self.events.push_back(Event::Request { from, request });
            }
            Message::Describe { reply } => {
                let _ = reply.send(self.machine.describe(self.env.now())); // the receiver may have stopped waiting
            }
            Message::RaiseKraftVersion { reply } => {
                let _ = reply.send(self.upgrade_to_dynamic_voters()); // the receiver may have stopped waiting
            }
            Message::PeerResponse { correlation, result } => {
                self.events.push_back(Event::Response { correlation, result })
            }
            Message::SnapshotWritten(written) => self.on_snapshot_written(written),
            Message::SnapshotChunkStored(stored) => self.on_snapshot_chunk_stored(stored),
            Message::Disk(token, result) => self.log.on_completion(token, result),
        }
    }

    /// Works until nothing is left that can be done without another message.
    pub(crate) async fn process_pending_work(&mut self) {
        while self.ended.is_none() {
            self.process_log_events();
            if self.needs_disk_space() {
                self.retry_when_disk_has_space().await;
            } else if let Some(event) = self.events.pop_front() {
                self.step(event).await;
            } else if let Some(proposal) = self.proposed_change.take() {
                self.change_voters(*proposal).await;
            } else if !self.deliver_committed() {
                break;
            }
        }
    }

    /// Gives one event to the state machine, and executes the resulting effects.
    pub async fn step(&mut self, event: Event) {
        let Some(event) = self.abstain_until_caught_up(event) else { return };
        if matches!(event, Event::Voters { .. }) {
            self.report_voters();
        }

        let mut effects = Vec::new();
        let span = tracing::trace_span!("quorum", event = %Variant(&event));
        span.in_scope(|| self.machine.step(self.env.now(), event, &mut effects));
        self.execute_effects(effects).await;

        if self.ended.is_none() && self.env.observed() {
            span.in_scope(|| self.machine.check_invariants());
        }
    }

    /// Flushes and closes the log.
    pub async fn close(&mut self) {
        // Waiting for the log stops as soon as `ended` is set, so it stays clear until the log is closed.
        self.ended = None;
        if let Some(committed_offset_file) = self.committed_offset_file.take() {
            committed_offset_file.write().await;
        }

        let ticket = self.log.close();
        self.wait_for_log_event(|event| match event {
            // If there is no space to write an index, the log stays unclean, and the next startup recovers it.
            LogEvent::Closed { ticket: done } | LogEvent::Failed { ticket: done, .. } if *done == ticket => {
                Some(Event::Tick)
            }
            _ => None,
        })
        .await;
        self.ended.get_or_insert(Ended::Stopped);
    }
}
