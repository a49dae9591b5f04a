//! The loop of the quorum's task: it gives one event at a time to the machine and carries out the effects in order.
//!
//! The task waits for a barrier (`Persist`, `Truncate`, `Reset`) in place: until the barrier is complete it neither
//! steps the machine nor sends anything, and messages stay in the inbox. All other effects are submitted, and their
//! completion arrives as a message.

use raft::{Effect, Event};
use storage::LogEvent;

use super::state::Driver;
use crate::quorum::handle::Ended;
use crate::quorum::message::Message;
use crate::variant::Variant;

impl Driver {
    /// Runs until the process stops the quorum, or the quorum cannot continue. `effects` are those from the creation of
    /// the machine.
    pub async fn run(mut self, effects: Vec<Effect>) -> Ended {
        self.carry_out(effects).await;
        self.settle().await;
        while self.ended.is_none() {
            match self.next_message().await {
                Some(message) => self.take(message),
                None => {
                    self.lose_patience();
                    if self.snapshots.look_at <= self.env.mono() {
                        self.look();
                    }
                    self.events.push_back(Event::Tick);
                }
            }
            self.settle().await;
        }
        if self.ended == Some(Ended::Stopped) {
            self.close().await;
        }
        for stopped in self.stopping {
            let _ = stopped.send(()); // the receiver may have stopped waiting
        }
        self.ended.expect("the loop ends with it")
    }

    /// The next message. Returns `None` when the machine is due.
    async fn next_message(&mut self) -> Option<Message> {
        let now = self.env.mono();
        let deadlines = [self.machine.deadline(now), self.patience_ends()];
        let deadline = deadlines.into_iter().flatten().fold(self.snapshots.look_at, Ord::min);
        if deadline <= now {
            return None;
        }
        if let Some(message) = self.held.pop_front() {
            return Some(message);
        }
        if let Some(message) = self.inbox.try_recv() {
            return Some(message);
        }
        let received = self.env.timeout_at(deadline, self.inbox.recv()).await.ok()?;
        Some(received.expect("the peers hold a way to this inbox"))
    }

    pub fn take(&mut self, message: Message) {
        match message {
            Message::Propose { epoch, ticket, records } => {
                self.events.push_back(Event::Propose { epoch, ticket, records });
            }
            Message::CheckChange { change, reply } => {
                let _ = reply.send(self.machine.check_change(change)); // the receiver may have stopped waiting
            }
            Message::ChangeVoters(proposal) => self.proposed_change = Some(proposal),
            Message::Resign { epoch } => self.events.push_back(Event::Resign { epoch }),
            Message::Shutdown { done } => {
                self.stopping.push(done);
                self.events.push_back(Event::Shutdown);
            }
            Message::Request { request, reply } => {
                let from = self.next_request;
                self.next_request += 1;
                self.requested.insert(from, reply);
                self.events.push_back(Event::Request { from, request });
            }
            Message::Describe { reply } => {
                let _ = reply.send(self.machine.describe(self.env.now())); // the receiver may have stopped waiting
            }
            Message::NameVoters { reply } => {
                let _ = reply.send(self.name_voters()); // the receiver may have stopped waiting
            }
            Message::Outcome { correlation, result } => self.events.push_back(Event::Response { correlation, result }),
            Message::SnapshotWritten(written) => self.snapshot_written(written),
            Message::PieceStored(stored) => self.piece_stored(stored),
            Message::Disk(token, result) => self.log.on_completion(token, result),
        }
    }

    /// Processes everything that needs no further message.
    pub async fn settle(&mut self) {
        while self.ended.is_none() {
            self.take_log_events();
            if self.is_starved() {
                self.wait_for_room().await;
            } else if let Some(event) = self.events.pop_front() {
                self.step(event).await;
            } else if let Some(proposal) = self.proposed_change.take() {
                self.change_voters(*proposal).await;
            } else if !self.feed_on() {
                break;
            }
        }
    }

    pub async fn step(&mut self, event: Event) {
        let Some(event) = self.abstain_until_copied(event) else { return };
        if matches!(event, Event::Voters { .. }) {
            self.report_voters();
        }
        let mut effects = Vec::new();
        let span = tracing::trace_span!("quorum", event = %Variant(&event));
        span.in_scope(|| self.machine.step(self.env.now(), event, &mut effects));
        self.carry_out(effects).await;
        if self.ended.is_none() && self.env.observed() {
            span.in_scope(|| self.machine.check_invariants());
        }
    }

    /// Flushes and closes the log.
    pub async fn close(&mut self) {
        self.ended = None;
        if let Some(reach) = self.reach.take() {
            reach.write().await;
        }
        let ticket = self.log.close();
        self.wait_for(|event| match event {
            // If there is no room for an index, the log stays unclean, and the next start recovers it.
            LogEvent::Closed { ticket: done } | LogEvent::Failed { ticket: done, .. } if *done == ticket => {
                Some(Event::Tick)
            }
            _ => None,
        })
        .await;
        self.ended.get_or_insert(Ended::Stopped);
    }
}
