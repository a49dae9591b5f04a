//! The classic group protocol. Members send JoinGroup to enter a generation, the group leader assigns the partitions,
//! and each member receives its share in the SyncGroup response.

use collections::{SortedMap, StableSort};
use instrument::{Timer, TimerKind};
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use protocol::messages::{
    HeartbeatRequest, HeartbeatResponse, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, SyncGroupRequest,
    SyncGroupResponse,
};
use protocol::{ErrorCode, Monotonic, Request, Str};
use transport::client::RpcError;

use super::assignor::{Assignment, ClassicAssignor, assign};
use super::subscription::{
    decode_assignment, decode_subscription, encode_assignment, encode_sticky_subscription, encode_subscription,
};
use super::{Event, GroupConsumer, GroupEvent, NO_EPOCH, Phase, RpcResult, milliseconds};
use crate::config::GroupProtocol;
use crate::metadata::Metadata;
use crate::older::LEAVE_GROUP;
use crate::refresh::METADATA_AGE;
use crate::wake::Wake;

const HEARTBEAT_TIMER: Timer = Timer::of(TimerKind::Repeat, "heartbeat.interval.ms", "a member's next heartbeat");
const JOIN_TIMER: Timer = Timer::of(TimerKind::Timeout, "max.poll.interval.ms", "a JoinGroup request to time out");

/// The protocol type of consumers. Kafka Connect has its own.
const PROTOCOL_TYPE: &str = "consumer";

impl GroupConsumer {
    /// Sends JoinGroup, Heartbeat or LeaveGroup if one is due. Returns the next wake-up time.
    pub(super) fn maintain_classic_membership(&mut self, now: Monotonic) -> Wake {
        if self.is_membership_request_in_flight {
            return Wake::NEVER;
        }
        if self.membership_retries.not_before.at > now {
            return self.membership_retries.not_before;
        }

        let must_revoke_first =
            self.revocation.is_some() || self.target.is_some() || (self.is_eager() && !self.owned.is_empty());
        match self.phase {
            Phase::Unjoined | Phase::Member if self.leaving && self.owned.is_empty() => self.leave_classic(now),
            Phase::Unjoined => self.send_join_group(now),
            Phase::Member if self.needs_rejoin && !must_revoke_first && self.polled_at.is_none() => {
                self.send_join_group(now)
            }
            Phase::Member if self.heartbeat_at.at > now => self.heartbeat_at.min(self.check_partition_counts(now)),
            Phase::Member => self.send_heartbeat(now),
            // The group leader cannot assign until it has the partition counts.
            Phase::Syncing => {
                self.request_metadata(self.group_topics());
                Wake::NEVER
            }
            Phase::Joining | Phase::Closed => Wake::NEVER,
        }
    }

    fn send_join_group(&mut self, now: Monotonic) -> Wake {
        let channel = match self.coordinator_channel(now) {
            Ok(channel) => channel,
            Err(wake_at) => return wake_at,
        };

        let config = self.config();
        let assignor = self.assignor;
        let metadata = match assignor {
            ClassicAssignor::Sticky => encode_sticky_subscription(&self.topics, &self.last_assignment, self.epoch),
            _ => encode_subscription(&self.topics, &self.claimed_partitions(), self.epoch),
        };
        let request = JoinGroupRequest {
            group_id: config.group_id.clone(),
            session_timeout_ms: milliseconds(config.session_timeout),
            rebalance_timeout_ms: milliseconds(config.max_poll_interval),
            member_id: self.id.clone(),
            group_instance_id: config.group_instance_id.clone(),
            protocol_type: Str::from_static(PROTOCOL_TYPE),
            protocols: vec![JoinGroupRequestProtocol {
                name: Str::from_static(assignor.name()),
                metadata,
                ..Default::default()
            }],
            ..Default::default()
        };

        // The coordinator responds only when all members have joined, which can take the whole rebalance timeout.
        let timeout = config.max_poll_interval + config.request_timeout;
        let events = self.events.clone();
        self.cluster().env().spawn_detached("group-join", async move {
            let ask = async {
                let connection = channel.connection().await?;
                let version = connection.version(JoinGroupRequest::KEY)?;
                connection.send_timed(&request, version, timeout, &JOIN_TIMER).await
            };
            let result: Result<JoinGroupResponse, RpcError> = ask.await;
            events.post(Event::Joined(result));
        });

        self.is_membership_request_in_flight = true;
        self.needs_rejoin = false;
        self.phase = Phase::Joining;
        self.group_members.clear();
        Wake::NEVER
    }

    pub(super) fn on_join_response(&mut self, result: RpcResult<JoinGroupResponse>) {
        use ErrorCode as E;
        self.is_membership_request_in_flight = false;
        if self.phase != Phase::Joining {
            return;
        }

        self.phase = Phase::Unjoined;
        let Ok(response) = result else { return self.rediscover_coordinator() };
        match E::from_code(response.error_code) {
            E::None => {}
            E::MemberIdRequired => {
                self.id = response.member_id.detached();
                return;
            }
            E::UnknownMemberId => return self.on_fenced(E::UnknownMemberId),
            E::NotCoordinator | E::CoordinatorNotAvailable => return self.rediscover_coordinator(),
            E::CoordinatorLoadInProgress | E::RebalanceInProgress => return self.back_off(),
            error if error.is_retriable() => return self.back_off(),
            error => return self.fail(error),
        }

        self.membership_retries.succeeded();
        self.id = response.member_id.detached();
        self.epoch = response.generation_id;
        self.phase = Phase::Syncing;
        self.assigned_partition_counts.clear();
        if response.leader == response.member_id && !response.skip_assignment {
            self.group_members = response.members.iter().map(decode_subscription).collect();
            self.request_metadata(self.group_topics());
        } else {
            self.send_sync_group(Assignment::new());
        }
    }

    /// The topics that this member or, if it is the group leader, any other member subscribes to.
    fn group_topics(&self) -> Vec<Str> {
        let mut topics: Vec<Str> =
            self.group_members.iter().flat_map(|member| &member.topics).chain(&self.topics).cloned().collect();
        topics.stable_sort();
        topics.dedup();
        topics
    }

    /// Handles new metadata. During a rebalance the group leader computes the assignment. Afterwards it starts a new
    /// rebalance if a partition count has changed.
    pub(super) fn on_leader_metadata(&mut self, metadata: &Metadata) {
        // Fail instead of leaving out an unauthorized topic, because that assignment would persist after access is
        // restored.
        let denial = ErrorCode::TopicAuthorizationFailed;
        if self.group_topics().iter().any(|topic| metadata.topics.get(topic).is_some_and(|it| it.error == denial)) {
            return self.fail(denial);
        }

        let count = |topic: Str| {
            let known = metadata.topics.get(&topic).filter(|known| known.error.is_ok())?;
            Some((topic, i32::try_from(known.partitions.len()).unwrap_or(i32::MAX)))
        };
        let counts: SortedMap<Str, i32> = self.group_topics().into_iter().filter_map(count).collect();

        match self.phase {
            Phase::Syncing if !self.is_membership_request_in_flight && !self.group_members.is_empty() => {
                let assignment = assign(self.assignor, &self.group_members, &counts);
                self.assigned_partition_counts = counts;
                self.send_sync_group(assignment);
            }
            Phase::Member if !self.assigned_partition_counts.is_empty() && counts != self.assigned_partition_counts => {
                instrument::sometimes!("group_topics_changed");
                self.request_rejoin();
            }
            _ => {}
        }
    }

    /// Makes the group leader refresh its metadata every `metadata.max.age.ms`. Returns the next wake-up time.
    fn check_partition_counts(&mut self, now: Monotonic) -> Wake {
        if self.group_members.is_empty() || self.is_fetching_metadata {
            return Wake::NEVER;
        }
        if self.metadata_check_at.at <= now {
            self.metadata_check_at = Wake::after(now, self.config().metadata_max_age, &METADATA_AGE);
            self.request_metadata(self.group_topics());
        }
        self.metadata_check_at
    }

    fn send_sync_group(&mut self, assigned: Assignment) {
        let now = self.now();
        self.metadata_check_at = Wake::after(now, self.config().metadata_max_age, &METADATA_AGE);
        let Ok(channel) = self.coordinator_channel(now) else {
            self.phase = Phase::Unjoined;
            return;
        };

        let assignments = assigned.into_iter().map(|(member_id, partitions)| SyncGroupRequestAssignment {
            member_id,
            assignment: encode_assignment(&partitions),
            ..Default::default()
        });
        let request = SyncGroupRequest {
            group_id: self.config().group_id.clone(),
            generation_id: self.epoch,
            member_id: self.id.clone(),
            group_instance_id: self.config().group_instance_id.clone(),
            protocol_type: Some(Str::from_static(PROTOCOL_TYPE)),
            protocol_name: Some(Str::from_static(self.assignor.name())),
            assignments: assignments.collect(),
            ..Default::default()
        };

        self.is_membership_request_in_flight = true;
        let events = self.events.clone();
        channel.submit(request, move |result| events.post(Event::Synced(now, result)));
    }

    pub(super) fn on_sync_response(&mut self, sent: Monotonic, result: RpcResult<SyncGroupResponse>) {
        use ErrorCode as E;
        self.is_membership_request_in_flight = false;
        if self.phase != Phase::Syncing {
            return;
        }

        self.phase = Phase::Unjoined;
        let Ok(response) = result else { return self.rediscover_coordinator() };
        match E::from_code(response.error_code) {
            E::None => {}
            E::NotCoordinator | E::CoordinatorNotAvailable => return self.rediscover_coordinator(),
            E::RebalanceInProgress => return,
            error @ (E::UnknownMemberId | E::IllegalGeneration) => return self.on_fenced(error),
            error if error.is_retriable() => return self.back_off(),
            error => return self.fail(error),
        }

        let Some(target) = decode_assignment(&response.assignment) else {
            return self.fail(E::InconsistentGroupProtocol);
        };
        self.phase = Phase::Member;
        self.last_assignment.clone_from(&target);
        self.last_confirmed_at = sent;
        self.heartbeat_at = Wake::after(self.now(), self.config().heartbeat_interval, &HEARTBEAT_TIMER);
        if !self.leaving {
            self.target = Some(target);
        }
    }

    fn send_heartbeat(&mut self, now: Monotonic) -> Wake {
        let channel = match self.coordinator_channel(now) {
            Ok(channel) => channel,
            Err(wake_at) => return wake_at,
        };

        let request = HeartbeatRequest {
            group_id: self.config().group_id.clone(),
            generation_id: self.epoch,
            member_id: self.id.clone(),
            group_instance_id: self.config().group_instance_id.clone(),
            ..Default::default()
        };

        self.is_membership_request_in_flight = true;

        // The auto-commit timer may have woken the member just before the heartbeat timer, so report the latter here.
        self.heartbeat_at.report(now);
        self.heartbeat_at = Wake::after(now, self.config().heartbeat_interval, &HEARTBEAT_TIMER);
        let events = self.events.clone();
        channel.submit(request, move |result| events.post(Event::ClassicHeartbeat(now, result)));
        Wake::NEVER
    }

    pub(super) fn on_classic_heartbeat(&mut self, sent: Monotonic, result: RpcResult<HeartbeatResponse>) {
        use ErrorCode as E;
        self.is_membership_request_in_flight = false;
        if self.phase != Phase::Member {
            return;
        }

        let Ok(response) = result else { return self.rediscover_coordinator() };
        match E::from_code(response.error_code) {
            E::None => {
                self.membership_retries.succeeded();
                self.last_confirmed_at = sent;
            }
            E::NotCoordinator | E::CoordinatorNotAvailable => self.rediscover_coordinator(),
            E::RebalanceInProgress if self.needs_rejoin => {}
            E::RebalanceInProgress => self.request_rejoin(),
            error @ (E::UnknownMemberId | E::IllegalGeneration) => self.on_fenced(error),
            error if error.is_retriable() => self.back_off(),
            error => self.fail(error),
        }
    }

    /// Handles an error that says that the coordinator does not know this member, or not in this generation or epoch.
    pub(super) fn on_fenced(&mut self, error: ErrorCode) {
        instrument::sometimes!("group_member_expelled");

        // In the `consumer` protocol the member generates its own id and keeps it.
        if error == ErrorCode::UnknownMemberId && self.config().group_protocol == GroupProtocol::Classic {
            self.id = Str::EMPTY;
        }
        self.lose_membership();
    }

    /// Forgets a coordinator that has moved or did not respond, and backs off. The member stays in the group.
    pub(super) fn rediscover_coordinator(&mut self) {
        self.mark_coordinator_unknown();
        self.back_off();
    }

    fn leave_classic(&mut self, now: Monotonic) -> Wake {
        let is_static = self.config().group_instance_id.is_some();
        let (Ok(channel), false) = (self.coordinator_channel(now), is_static || self.epoch == NO_EPOCH) else {
            self.close_with(GroupEvent::Left);

            // Wake up immediately, so that the event is returned.
            return Wake::unnamed(now);
        };

        self.is_membership_request_in_flight = true;
        let events = self.events.clone();
        channel.submit_translated(self.leave_request(), LEAVE_GROUP, move |_| events.post(Event::Left));
        Wake::NEVER
    }

    pub(super) fn leave_request(&self) -> LeaveGroupRequest {
        let member = MemberIdentity { member_id: self.id.clone(), ..Default::default() };
        LeaveGroupRequest { group_id: self.config().group_id.clone(), members: vec![member], ..Default::default() }
    }
}
