//! Membership in a share group: heartbeats bring the assignment, and nothing is ever revoked.

use std::time::Duration;

use collections::SortedMap;
use instrument::{Timer, TimerKind};
use protocol::messages::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use protocol::{ErrorCode, Monotonic};
use transport::client::{Channel, RpcError};

use super::session::PartitionId;
use super::{Event, JOIN_EPOCH, ShareConsumer, ShareEvent};
use crate::cluster::{ClusterError, Coordinated};
use crate::wake::{POLL, Wake};

const HEARTBEAT_TIMER: Timer =
    Timer::of(TimerKind::Repeat, "group.share.heartbeat.interval.ms", "a member's next heartbeat");

/// The epoch with which a member leaves.
const LEAVE_EPOCH: i32 = -1;

impl ShareConsumer {
    /// Sends a heartbeat if one is due. Returns the next wake-up time.
    pub(super) fn maintain_membership(&mut self, now: Monotonic) -> Wake {
        if self.membership.is_request_in_flight || self.fatal_error.is_some() {
            return Wake::NEVER;
        }

        let interval = self.cluster.config().max_poll_interval;
        let evicted_at = self.polled_at.map_or(Wake::NEVER, |at| Wake::after(at, interval, &POLL));
        if self.is_closing || evicted_at.at <= now {
            self.leave();
            return Wake::NEVER;
        }

        let due = self.membership.next_heartbeat.max(self.membership.attempts.not_before);
        if due.at > now {
            return due.min(evicted_at);
        }

        self.membership.is_request_in_flight = true;
        let post = self.post.clone();
        let Some(channel) = &self.membership.coordinator else {
            let cluster = self.cluster.clone();
            self.cluster.env().spawn_detached("group-coordinator", async move {
                let found = cluster.coordinator(Coordinated::Group, &cluster.config().group_id).await;
                post.post(Event::Found(found));
            });
            return Wake::NEVER;
        };

        let mut request = self.build_heartbeat(self.membership.epoch);
        if self.membership.epoch == JOIN_EPOCH || self.membership.needs_full_heartbeat {
            request.subscribed_topic_names = Some(self.topics.clone());
            request.rack_id = Some(self.cluster.config().client_rack.clone()).filter(|rack| !rack.is_empty());
        }
        channel.submit(request, move |result| post.post(Event::Heartbeat(now, result)));
        Wake::NEVER
    }

    fn build_heartbeat(&self, member_epoch: i32) -> ShareGroupHeartbeatRequest {
        let group_id = self.cluster.config().group_id.clone();
        ShareGroupHeartbeatRequest { group_id, member_id: self.id.clone(), member_epoch, ..Default::default() }
    }

    /// Leaves the group. The member keeps its share sessions and its acquired records.
    fn leave(&mut self) {
        if self.membership.epoch == JOIN_EPOCH {
            return;
        }
        if let Some(channel) = &self.membership.coordinator {
            let post = self.post.clone();
            channel.submit(self.build_heartbeat(LEAVE_EPOCH), move |_| post.post(Event::Left));
            self.membership.is_request_in_flight = true;
        }
        if !self.is_closing {
            self.events.push(ShareEvent::Evicted);
        }
        self.reset_membership();
    }

    fn reset_membership(&mut self) {
        self.membership.epoch = JOIN_EPOCH;
        self.membership.next_heartbeat = Wake::default();
        self.assigned.clear();
    }

    fn back_off_heartbeat(&mut self) {
        let now = self.now();
        self.membership.attempts.failed(now, self.cluster.config().backoff(), &mut self.random);
    }

    pub(super) fn on_coordinator_found(&mut self, result: Result<Channel, ClusterError>) {
        self.membership.is_request_in_flight = false;
        match result {
            Ok(channel) => self.membership.coordinator = Some(channel),
            Err(ClusterError::Code(error)) if !error.is_retriable() => self.fatal_error = Some(error),
            Err(_) => self.back_off_heartbeat(),
        }
    }

    pub(super) fn on_heartbeat(&mut self, sent: Monotonic, result: Result<ShareGroupHeartbeatResponse, RpcError>) {
        use ErrorCode as E;
        self.membership.is_request_in_flight = false;
        let error = match result {
            Ok(response) if response.error_code == 0 => return self.on_heartbeat_success(sent, response),
            Ok(response) => E::from_code(response.error_code),
            Err(RpcError::UnsupportedVersion { .. }) => E::UnsupportedVersion,
            Err(_) => E::CoordinatorNotAvailable,
        };

        match error {
            E::FencedMemberEpoch | E::UnknownMemberId => self.reset_membership(),
            E::NotCoordinator | E::CoordinatorNotAvailable => self.membership.coordinator = None,
            error if error.is_retriable() => {}
            error => self.fatal_error = Some(error),
        }
        self.membership.needs_full_heartbeat = true;
        self.back_off_heartbeat();
    }

    fn on_heartbeat_success(&mut self, sent: Monotonic, response: ShareGroupHeartbeatResponse) {
        self.membership.attempts.succeeded();
        self.membership.epoch = response.member_epoch;
        let interval = Duration::from_millis(u64::try_from(response.heartbeat_interval_ms).unwrap_or(0));
        self.membership.next_heartbeat = Wake::after(sent, interval, &HEARTBEAT_TIMER);

        let Some(assignment) = response.assignment else { return };
        let mut assigned = SortedMap::new();
        for topic in assignment.topic_partitions {
            for index in topic.partitions {
                let partition = PartitionId { topic_id: topic.topic_id, index };
                assigned.insert(partition, self.assigned.remove(&partition).unwrap_or_default());
            }
        }
        self.assigned = assigned;
    }
}
