//! The time between two polls, in which the application processes records.
//!
//! Like Java's heartbeat thread, the member keeps its session alive meanwhile, but does not rejoin or revoke
//! partitions. If processing takes longer than `max.poll.interval.ms`, the member leaves the group, which is called an
//! eviction.

use protocol::{Monotonic, Str};

use super::{Event, GroupConsumer, GroupEvent, HeartbeatState, Phase, new_id};
use crate::config::GroupProtocol;
use crate::consumer::ConsumerEvent;
use crate::older::LEAVE_GROUP;
use crate::wake::{POLL, Wake};

impl GroupConsumer {
    /// Sets `max.poll.records`.
    #[must_use]
    pub fn with_max_poll_records(mut self, max_records: usize) -> Self {
        self.consumer.max_poll_records = max_records.max(1);
        self
    }

    /// Stops returning events of partitions. The member stays in its group.
    pub const fn stop_reading(&mut self) {
        self.consumer.is_stopped = true;
    }

    /// Starts a poll with the event that [`Self::next`] has just returned. Returns that event and any further buffered
    /// records that fit into `max.poll.records`. Processing ends with the next call of `next`.
    pub fn poll(&mut self, first: ConsumerEvent) -> Vec<ConsumerEvent> {
        self.polled_at = Some(self.now());
        let mut room = self.consumer.max_poll_records - first.records().len();
        let mut polled = vec![first];
        while let Some(event) = self.consumer.try_next_records(room) {
            room -= event.records().len();
            polled.push(self.mark_processed(event));
        }
        polled
    }

    /// Sends heartbeats until the given time, while the application processes records. Returns `false` as soon as the
    /// member is evicted. [`Self::next`] then reports the lost partitions.
    pub async fn keep_alive(&mut self, until: Monotonic) -> bool {
        self.run_heartbeats(until, false).await
    }

    /// Like [`Self::keep_alive`], but also sends the requested [commit](Self::commit), and returns as soon as
    /// [`Self::is_committing`] is false.
    pub async fn await_commit(&mut self, until: Monotonic) -> bool {
        self.run_heartbeats(until, true).await
    }

    /// Whether a commit has no outcome yet, and can get one without a rebalance.
    pub fn is_committing(&self) -> bool {
        (self.commit_wanted || self.committing.is_some()) && self.phase == Phase::Member
    }

    async fn run_heartbeats(&mut self, until: Monotonic, awaits_commit: bool) -> bool {
        loop {
            let now = self.now();
            let mut wake_at = Wake::unnamed(until);
            if !matches!(self.phase, Phase::Unjoined | Phase::Closed) {
                let evicted_at =
                    self.polled_at.map_or(Wake::NEVER, |at| Wake::after(at, self.config().max_poll_interval, &POLL));
                if now < evicted_at.at {
                    wake_at = wake_at.min(evicted_at);
                } else if !self.is_membership_request_in_flight {
                    self.evict();
                    return false;
                }

                if awaits_commit && self.commit_wanted && self.committing.is_none() {
                    wake_at = wake_at.min(self.commit_offsets(now));
                }
                wake_at = wake_at.min(self.maintain_membership(now));
            }

            if now >= until || awaits_commit && !self.is_committing() {
                return true;
            }
            match self.alarm.timeout_at(wake_at.at, self.inbox.recv()).await {
                Ok(Some(event)) => self.handle_event(event),
                Ok(None) => {}
                Err(_) => wake_at.report(self.now()),
            }
        }
    }

    fn evict(&mut self) {
        let is_classic = self.config().group_protocol == GroupProtocol::Classic;
        // A static member of a classic group only stops its heartbeats.
        let is_silent = is_classic && self.config().group_instance_id.is_some();
        if !is_silent && let Some(channel) = &self.coordinator {
            let events = self.events.clone();
            if is_classic {
                channel.submit_translated(self.leave_request(), LEAVE_GROUP, move |_| events.post(Event::Evicted));
            } else {
                channel.submit(self.leave_heartbeat(), move |_| events.post(Event::Evicted));
            }
            self.is_membership_request_in_flight = true;
        }

        // Change the member id, so that a delayed leave request cannot remove the member after it has rejoined.
        self.id = if is_classic { Str::EMPTY } else { new_id(&mut self.random) };
        self.heartbeats = HeartbeatState::default();
        self.ready.retain(|event| !matches!(event, GroupEvent::Assigned { .. }));
        self.lose_membership();
    }
}
