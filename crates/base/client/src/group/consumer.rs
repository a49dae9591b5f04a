//! The protocol `consumer` (KIP-848): the coordinator assigns, and members learn of it in the responses to their
//! heartbeats.
//!
//! A member acknowledges what it gave up and took by naming all its partitions in the next heartbeat. After an error
//! the next heartbeat repeats everything.

use std::time::Duration;

use collections::SortedSet;
use instrument::{Timer, TimerKind};
use protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use protocol::{ErrorCode, Monotonic, TopicPartition, Uuid};

use super::subscription::by_topic;
use super::{Event, GroupConsumer, GroupEvent, Phase, RpcResult, milliseconds};
use crate::wake::Wake;

const HEARTBEAT: Timer =
    Timer::of(TimerKind::Repeat, "group.consumer.heartbeat.interval.ms", "a member's next heartbeat");
const TOPICS: Timer =
    Timer::of(TimerKind::Repeat, "retry.backoff.max.ms", "the next metadata lookup of the assigned topics");

/// The epoch with which a member joins.
const JOINS: i32 = 0;
/// The epoch with which a member leaves.
const LEAVES: i32 = -1;
/// The epoch with which a static member leaves that may come back.
const LEAVES_FOR_A_WHILE: i32 = -2;
/// A heartbeat that was given up may arrive at any later time, and the coordinator names a new assignment only once: in
/// its response to that one. So from then on one heartbeat of so many has every field, which makes the coordinator
/// repeat it.
const FULL_EVERY: u8 = 8;

impl GroupConsumer {
    /// Sends a heartbeat if it is time, or if there is something to tell. Returns when to look again.
    pub(super) fn take_part_consumer(&mut self, now: Monotonic) -> Wake {
        if self.in_flight {
            return Wake::NEVER;
        }
        if self.attempts.not_before.at > now {
            return self.attempts.not_before;
        }
        let leaves = self.leaving && self.owned.is_empty();
        if leaves && self.phase == Phase::Away {
            self.end(GroupEvent::Left);
            return Wake::unnamed(now);
        }
        let mut wake_at = self.heartbeat_at;
        if self.heartbeats.assigned.is_some() {
            if self.watch_at.at <= now {
                self.watch_at = Wake::after(now, self.config().retry_backoff_max, &TOPICS);
                self.look(self.topics.clone());
            }
            wake_at = wake_at.min(self.watch_at);
        }
        let held = self.held();
        let has_news = self.heartbeats.owned.as_ref().is_none_or(|reported| *reported != held);
        if self.phase == Phase::Member && !leaves && !has_news && self.heartbeat_at.at > now {
            return wake_at;
        }
        let channel = match self.channel(now) {
            Ok(channel) => channel,
            Err(wake_at) => return wake_at,
        };
        // The alarm of a commit may have woken the member just before that of the heartbeat.
        if self.heartbeat_at.at <= now {
            self.heartbeat_at.report(now);
        }
        let request = if leaves { self.farewell() } else { self.heartbeat(&held, has_news) };
        self.in_flight = true;
        let events = self.events.clone();
        if leaves {
            channel.submit(request, move |_| events.post(Event::Left));
        } else {
            self.heartbeats.owned = Some(held);
            channel.submit(request, move |result| events.post(Event::ConsumerHeartbeat(now, result)));
        }
        Wake::NEVER
    }

    pub(super) fn farewell(&self) -> ConsumerGroupHeartbeatRequest {
        let instance_id = self.config().group_instance_id.clone();
        ConsumerGroupHeartbeatRequest {
            group_id: self.config().group_id.clone(),
            member_id: self.id.clone(),
            member_epoch: if instance_id.is_some() { LEAVES_FOR_A_WHILE } else { LEAVES },
            instance_id,
            ..Default::default()
        }
    }

    /// A heartbeat with everything that the coordinator does not know yet.
    fn heartbeat(&mut self, held: &SortedSet<TopicPartition>, has_news: bool) -> ConsumerGroupHeartbeatRequest {
        let joins = self.phase == Phase::Away;
        let is_full = joins || self.heartbeats.owned.is_none() || self.heartbeats.in_doubt >= Some(FULL_EVERY);
        if is_full && !joins && self.heartbeats.owned.is_some() {
            instrument::sometimes!("full_heartbeat_repeated");
        }
        self.heartbeats.in_doubt = self.heartbeats.in_doubt.map(|count| if is_full { 1 } else { count + 1 });
        let metadata = self.cluster().metadata();
        let owned = by_topic(held).into_iter().map(|(topic, partitions)| TopicPartitions {
            topic_id: metadata.topics.get(&topic).map_or(Uuid::ZERO, |topic| topic.id),
            partitions,
            ..Default::default()
        });
        let config = self.config();
        let rack = Some(config.client_rack.clone()).filter(|rack| !rack.is_empty());
        ConsumerGroupHeartbeatRequest {
            group_id: config.group_id.clone(),
            member_id: self.id.clone(),
            member_epoch: if joins { JOINS } else { self.epoch },
            instance_id: config.group_instance_id.clone(),
            rack_id: if is_full { rack } else { None },
            rebalance_timeout_ms: if is_full { milliseconds(config.max_poll_interval) } else { -1 },
            subscribed_topic_names: is_full.then(|| self.topics.clone()),
            server_assignor: if is_full { config.group_remote_assignor.clone() } else { None },
            topic_partitions: (is_full || has_news).then(|| owned.collect()),
            ..Default::default()
        }
    }

    pub(super) fn on_consumer_heartbeat(&mut self, sent: Monotonic, result: RpcResult<ConsumerGroupHeartbeatResponse>) {
        use ErrorCode as E;
        self.in_flight = false;
        if self.phase == Phase::Over {
            return;
        }
        let Ok(response) = result else {
            self.heartbeats.owned = None;
            self.heartbeats.in_doubt = Some(0);
            return self.on_no_response();
        };
        let error = E::from_code(response.error_code);
        if !error.is_ok() {
            self.heartbeats.owned = None;
        }
        match error {
            E::None => {}
            E::NotCoordinator | E::CoordinatorNotAvailable => return self.on_no_response(),
            E::FencedMemberEpoch | E::UnknownMemberId => return self.expelled(error),
            error if error.is_retriable() => return self.wait_longer(),
            error => return self.fail(error),
        }
        self.attempts.succeeded();
        self.phase = Phase::Member;
        self.epoch = response.member_epoch;
        self.heard = sent;
        let interval = Duration::from_millis(u64::try_from(response.heartbeat_interval_ms).unwrap_or(0));
        self.heartbeat_at = Wake::after(sent, interval, &HEARTBEAT);
        if let Some(assignment) = response.assignment {
            let assigned = assignment.topic_partitions.into_iter();
            self.heartbeats.assigned = Some(assigned.map(|topic| (topic.topic_id, topic.partitions)).collect());
            self.watch_at = Wake::unnamed(sent);
            self.resolve();
        }
    }

    /// Gives the assigned topics their names. While one is unknown, the member takes the others.
    pub(super) fn resolve(&mut self) {
        let Some(assigned) = &self.heartbeats.assigned else { return };
        let metadata = self.cluster().metadata();
        let mut target = SortedSet::new();
        let mut is_known = true;
        for (id, partitions) in assigned {
            match metadata.topic_of(*id) {
                Some(name) => target.extend(partitions.iter().map(|index| TopicPartition::new(name.clone(), *index))),
                None => is_known = false,
            }
        }
        if is_known {
            self.heartbeats.assigned = None;
        }
        if !self.leaving && (self.target.is_some() || target != self.held()) {
            self.target = Some(target);
        }
    }
}
