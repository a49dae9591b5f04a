//! The time between two polls, in which the user works on records.
//!
//! As with Java's heartbeat thread, the member keeps its session meanwhile, but takes no part in a rebalance and gives
//! up no partition. If the work takes longer than `max.poll.interval.ms`, it leaves the group: it is evicted.

use protocol::{Monotonic, Str};

use super::{Event, GroupConsumer, GroupEvent, HeartbeatState, Phase, new_id};
use crate::config::GroupProtocol;
use crate::consumer::ConsumerEvent;
use crate::older::LEAVE_GROUP;
use crate::wake::{POLL, Wake};

impl GroupConsumer {
    /// The same member with this `max.poll.records`.
    #[must_use]
    pub fn with_max_poll_records(mut self, most: usize) -> Self {
        self.consumer.records_max = most.max(1);
        self
    }

    /// The member stays in its group, and returns no more events of partitions.
    pub const fn stop_reading(&mut self) {
        self.consumer.is_stopped = true;
    }

    /// The user begins to work on the records that [`Self::next`] has just returned. Returns them, with those that have
    /// arrived too and fit into `max.poll.records`. The work ends with the next call of `next`.
    pub fn poll(&mut self, first: ConsumerEvent) -> Vec<ConsumerEvent> {
        self.polled_at = Some(self.now());
        let mut room = self.consumer.records_max - first.records().len();
        let mut polled = vec![first];
        while let Some(event) = self.consumer.next_records(room) {
            room -= event.records().len();
            polled.push(self.read(event));
        }
        polled
    }

    /// Keeps the session while the user works, until this time. Returns `false` at the moment of an eviction. The user
    /// learns which partitions it has lost from [`Self::next`].
    pub async fn keep_alive(&mut self, until: Monotonic) -> bool {
        self.in_background(until, false).await
    }

    /// The same for a user that waits for its [commit](Self::commit). It ends early with [`Self::is_committing`].
    pub async fn await_commit(&mut self, until: Monotonic) -> bool {
        self.in_background(until, true).await
    }

    /// Whether a commit has no outcome yet, and can get one without a rebalance.
    pub fn is_committing(&self) -> bool {
        (self.commit_wanted || self.committing.is_some()) && self.phase == Phase::Member
    }

    async fn in_background(&mut self, until: Monotonic, commits: bool) -> bool {
        loop {
            let now = self.now();
            let mut wake_at = Wake::unnamed(until);
            if !matches!(self.phase, Phase::Away | Phase::Over) {
                let evicted_at =
                    self.polled_at.map_or(Wake::NEVER, |at| Wake::after(at, self.config().max_poll_interval, &POLL));
                if now < evicted_at.at {
                    wake_at = wake_at.min(evicted_at);
                } else if !self.in_flight {
                    self.evict();
                    return false;
                }
                if commits && self.commit_wanted && self.committing.is_none() {
                    wake_at = wake_at.min(self.commit_offsets(now));
                }
                wake_at = wake_at.min(self.take_part(now));
            }
            if now >= until || commits && !self.is_committing() {
                return true;
            }
            match self.alarm.timeout_at(wake_at.at, self.inbox.recv()).await {
                Ok(Some(event)) => self.event(event),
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
                channel.submit(self.farewell(), move |_| events.post(Event::Evicted));
            }
            self.in_flight = true;
        }
        // If that request is late, it must not remove the member that joins next.
        self.id = if is_classic { Str::EMPTY } else { new_id(&mut self.random) };
        self.heartbeats = HeartbeatState::default();
        self.ready.retain(|event| !matches!(event, GroupEvent::Assigned { .. }));
        self.lose();
    }
}
