//! The `consumer` group protocol (KIP-848). The coordinator computes the assignment and sends it in heartbeat
//! responses.
//!
//! A member acknowledges an assignment by listing all of its partitions in the next heartbeat. After an error it sends
//! a full heartbeat, which has every field set.

use std::time::Duration;

use collections::SortedSet;
use instrument::{Timer, TimerKind};
use protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};
use protocol::{ErrorCode, Monotonic, TopicPartition, Uuid};
use transport::client::RpcError;

use super::subscription::by_topic;
use super::{Event, GroupConsumer, GroupEvent, Phase, RpcResult, milliseconds};
use crate::wake::Wake;

const HEARTBEAT_TIMER: Timer =
    Timer::of(TimerKind::Repeat, "group.consumer.heartbeat.interval.ms", "a member's next heartbeat");
const TOPIC_LOOKUP_TIMER: Timer =
    Timer::of(TimerKind::Repeat, "retry.backoff.max.ms", "the next metadata lookup of the assigned topics");

/// The epoch with which a member joins.
const JOIN_EPOCH: i32 = 0;
/// The epoch with which a member leaves.
const LEAVE_EPOCH: i32 = -1;
/// The epoch with which a static member leaves temporarily.
const STATIC_LEAVE_EPOCH: i32 = -2;
/// How often a member sends a full heartbeat once any heartbeat has gone unanswered. Without that it could miss an
/// assignment:
///
/// 1. A heartbeat times out, but is still on its way.
/// 2. It reaches the coordinator at some later time, after the assignment has changed.
/// 3. The coordinator sends the new assignment only once, in a response that nobody reads.
///
/// A full heartbeat makes the coordinator repeat the assignment.
const HEARTBEATS_PER_FULL_HEARTBEAT: u8 = 8;

impl GroupConsumer {
    /// Sends a heartbeat if one is due or the owned partitions have changed. Returns the next wake-up time.
    pub(super) fn maintain_consumer_membership(&mut self, now: Monotonic) -> Wake {
        if self.is_membership_request_in_flight {
            return Wake::NEVER;
        }
        if self.membership_retries.not_before.at > now {
            return self.membership_retries.not_before;
        }

        let leaves = self.leaving && self.owned.is_empty();
        if leaves && self.phase == Phase::Unjoined {
            self.close_with(GroupEvent::Left);
            return Wake::unnamed(now);
        }

        // Keep refreshing the metadata while the assignment has topic ids without a known name.
        let mut wake_at = self.heartbeat_at;
        if self.heartbeats.assigned.is_some() {
            if self.metadata_check_at.at <= now {
                self.metadata_check_at = Wake::after(now, self.config().retry_backoff_max, &TOPIC_LOOKUP_TIMER);
                self.request_metadata(self.topics.clone());
            }
            wake_at = wake_at.min(self.metadata_check_at);
        }

        let claimed = self.claimed_partitions();
        let has_owned_changed = self.heartbeats.owned.as_ref().is_none_or(|reported| *reported != claimed);
        if self.phase == Phase::Member && !leaves && !has_owned_changed && self.heartbeat_at.at > now {
            return wake_at;
        }

        let channel = match self.coordinator_channel(now) {
            Ok(channel) => channel,
            Err(wake_at) => return wake_at,
        };

        // The auto-commit timer may have woken the member just before the heartbeat timer, so report the latter here.
        if self.heartbeat_at.at <= now {
            self.heartbeat_at.report(now);
        }

        let request = if leaves { self.leave_heartbeat() } else { self.build_heartbeat(&claimed, has_owned_changed) };
        self.is_membership_request_in_flight = true;
        let events = self.events.clone();
        if leaves {
            channel.submit(request, move |_| events.post(Event::Left));
        } else {
            self.heartbeats.owned = Some(claimed);
            channel.submit(request, move |result| events.post(Event::ConsumerHeartbeat(now, result)));
        }
        Wake::NEVER
    }

    pub(super) fn leave_heartbeat(&self) -> ConsumerGroupHeartbeatRequest {
        let instance_id = self.config().group_instance_id.clone();
        ConsumerGroupHeartbeatRequest {
            group_id: self.config().group_id.clone(),
            member_id: self.id.clone(),
            member_epoch: if instance_id.is_some() { STATIC_LEAVE_EPOCH } else { LEAVE_EPOCH },
            instance_id,
            ..Default::default()
        }
    }

    /// Builds a heartbeat. Unless it is a full one, it omits the fields that the coordinator already knows.
    fn build_heartbeat(
        &mut self,
        claimed: &SortedSet<TopicPartition>,
        has_owned_changed: bool,
    ) -> ConsumerGroupHeartbeatRequest {
        let joins = self.phase == Phase::Unjoined;
        let is_full = joins
            || self.heartbeats.owned.is_none()
            || self.heartbeats.since_full_heartbeat >= Some(HEARTBEATS_PER_FULL_HEARTBEAT);
        if is_full && !joins && self.heartbeats.owned.is_some() {
            instrument::sometimes!("full_heartbeat_repeated");
        }
        self.heartbeats.since_full_heartbeat =
            self.heartbeats.since_full_heartbeat.map(|count| if is_full { 1 } else { count + 1 });

        let metadata = self.cluster().metadata();
        let owned = by_topic(claimed).into_iter().map(|(topic, partitions)| TopicPartitions {
            topic_id: metadata.topics.get(&topic).map_or(Uuid::ZERO, |topic| topic.id),
            partitions,
            ..Default::default()
        });
        let config = self.config();
        let rack = Some(config.client_rack.clone()).filter(|rack| !rack.is_empty());
        ConsumerGroupHeartbeatRequest {
            group_id: config.group_id.clone(),
            member_id: self.id.clone(),
            member_epoch: if joins { JOIN_EPOCH } else { self.epoch },
            instance_id: config.group_instance_id.clone(),
            rack_id: if is_full { rack } else { None },
            rebalance_timeout_ms: if is_full { milliseconds(config.max_poll_interval) } else { -1 },
            subscribed_topic_names: is_full.then(|| self.topics.clone()),
            server_assignor: if is_full { config.group_remote_assignor.clone() } else { None },
            topic_partitions: (is_full || has_owned_changed).then(|| owned.collect()),
            ..Default::default()
        }
    }

    pub(super) fn on_consumer_heartbeat(&mut self, sent: Monotonic, result: RpcResult<ConsumerGroupHeartbeatResponse>) {
        use ErrorCode as E;
        self.is_membership_request_in_flight = false;
        if self.phase == Phase::Closed {
            return;
        }

        if matches!(result, Err(RpcError::UnsupportedVersion { .. })) {
            return self.fail(E::UnsupportedVersion);
        }
        let Ok(response) = result else {
            self.heartbeats.owned = None;
            self.heartbeats.since_full_heartbeat = Some(0);
            return self.rediscover_coordinator();
        };

        let error = E::from_code(response.error_code);
        if !error.is_ok() {
            self.heartbeats.owned = None;
        }
        match error {
            E::None => {}
            E::NotCoordinator | E::CoordinatorNotAvailable => return self.rediscover_coordinator(),
            E::FencedMemberEpoch | E::UnknownMemberId => return self.on_fenced(error),
            error if error.is_retriable() => return self.back_off(),
            error => return self.fail(error),
        }

        self.membership_retries.succeeded();
        self.phase = Phase::Member;
        self.epoch = response.member_epoch;
        self.last_confirmed_at = sent;
        let interval = Duration::from_millis(u64::try_from(response.heartbeat_interval_ms).unwrap_or(0));
        self.heartbeat_at = Wake::after(sent, interval, &HEARTBEAT_TIMER);

        if let Some(assignment) = response.assignment {
            let assigned = assignment.topic_partitions.into_iter();
            self.heartbeats.assigned = Some(assigned.map(|topic| (topic.topic_id, topic.partitions)).collect());
            self.metadata_check_at = Wake::unnamed(sent);
            self.resolve_topic_names();
        }
    }

    /// Translates the assignment's topic ids into names. While some are unknown, the member starts with the others.
    pub(super) fn resolve_topic_names(&mut self) {
        let Some(assigned) = &self.heartbeats.assigned else { return };
        let metadata = self.cluster().metadata();
        let mut target = SortedSet::new();
        let mut are_all_known = true;
        for (id, partitions) in assigned {
            match metadata.topic_of(*id) {
                Some(name) => target.extend(partitions.iter().map(|index| TopicPartition::new(name.clone(), *index))),
                None => are_all_known = false,
            }
        }

        if are_all_known {
            self.heartbeats.assigned = None;
        }
        if !self.leaving && (self.target.is_some() || target != self.claimed_partitions()) {
            self.target = Some(target);
        }
    }
}
