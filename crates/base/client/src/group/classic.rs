//! The classic protocol: members join a generation, its leader assigns the partitions, and all get theirs when they
//! sync.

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
use super::subscription::{assigned, assignment, sticky_subscription, subscriber, subscription};
use super::{Event, GroupConsumer, GroupEvent, NONE, Phase, RpcResult, milliseconds};
use crate::config::GroupProtocol;
use crate::metadata::Metadata;
use crate::older::LEAVE_GROUP;
use crate::refresh::METADATA_AGE;
use crate::wake::Wake;

const HEARTBEAT: Timer = Timer::of(TimerKind::Repeat, "heartbeat.interval.ms", "a member's next heartbeat");
const JOIN: Timer = Timer::of(TimerKind::Timeout, "max.poll.interval.ms", "a JoinGroup request to time out");

/// The protocol type of consumers. Kafka Connect has its own.
const CONSUMER: &str = "consumer";

impl GroupConsumer {
    /// Sends the next request about the membership if it is time. Returns when to look again.
    pub(super) fn take_part_classic(&mut self, now: Monotonic) -> Wake {
        if self.in_flight {
            return Wake::NEVER;
        }
        if self.attempts.not_before.at > now {
            return self.attempts.not_before;
        }
        let holds = self.giving.is_some() || self.target.is_some() || (self.is_eager() && !self.owned.is_empty());
        match self.phase {
            Phase::Away | Phase::Member if self.leaving && self.owned.is_empty() => self.leave_classic(now),
            Phase::Away => self.join(now),
            Phase::Member if self.rejoins && !holds && self.polled_at.is_none() => self.join(now),
            Phase::Member if self.heartbeat_at.at > now => self.heartbeat_at.min(self.watch(now)),
            Phase::Member => self.beat(now),
            // The leader still needs the numbers of partitions.
            Phase::Syncing => {
                self.look(self.subscribed());
                Wake::NEVER
            }
            Phase::Joining | Phase::Over => Wake::NEVER,
        }
    }

    fn join(&mut self, now: Monotonic) -> Wake {
        let channel = match self.channel(now) {
            Ok(channel) => channel,
            Err(wake_at) => return wake_at,
        };
        let config = self.config();
        let assignor = self.assignor;
        let metadata = match assignor {
            ClassicAssignor::Sticky => sticky_subscription(&self.topics, &self.last_assignment, self.epoch),
            _ => subscription(&self.topics, &self.held(), self.epoch),
        };
        let request = JoinGroupRequest {
            group_id: config.group_id.clone(),
            session_timeout_ms: milliseconds(config.session_timeout),
            rebalance_timeout_ms: milliseconds(config.max_poll_interval),
            member_id: self.id.clone(),
            group_instance_id: config.group_instance_id.clone(),
            protocol_type: Str::from_static(CONSUMER),
            protocols: vec![JoinGroupRequestProtocol {
                name: Str::from_static(assignor.name()),
                metadata,
                ..Default::default()
            }],
            ..Default::default()
        };
        // The response comes when all members have joined.
        let patience = config.max_poll_interval + config.request_timeout;
        let events = self.events.clone();
        self.cluster().env().spawn_detached("group-join", async move {
            let ask = async {
                let connection = channel.connection().await?;
                let version = connection.version(JoinGroupRequest::KEY)?;
                connection.send_timed(&request, version, patience, &JOIN).await
            };
            let result: Result<JoinGroupResponse, RpcError> = ask.await;
            events.post(Event::Joined(result));
        });
        self.in_flight = true;
        self.rejoins = false;
        self.phase = Phase::Joining;
        self.led.clear();
        Wake::NEVER
    }

    pub(super) fn joined(&mut self, result: RpcResult<JoinGroupResponse>) {
        use ErrorCode as E;
        self.in_flight = false;
        if self.phase != Phase::Joining {
            return;
        }
        self.phase = Phase::Away;
        let Ok(response) = result else { return self.on_no_response() };
        match E::from_code(response.error_code) {
            E::None => {}
            E::MemberIdRequired => {
                self.id = response.member_id.detached();
                return;
            }
            E::UnknownMemberId => return self.expelled(E::UnknownMemberId),
            E::NotCoordinator | E::CoordinatorNotAvailable => return self.on_no_response(),
            E::CoordinatorLoadInProgress | E::RebalanceInProgress => return self.wait_longer(),
            error if error.is_retriable() => return self.wait_longer(),
            error => return self.fail(error),
        }
        self.attempts.succeeded();
        self.id = response.member_id.detached();
        self.epoch = response.generation_id;
        self.phase = Phase::Syncing;
        self.assigned_by.clear();
        if response.leader == response.member_id && !response.skip_assignment {
            self.led = response.members.iter().map(subscriber).collect();
            self.look(self.subscribed());
        } else {
            self.sync(Assignment::new());
        }
    }

    /// The topics of all members that this one leads.
    fn subscribed(&self) -> Vec<Str> {
        let mut topics: Vec<Str> =
            self.led.iter().flat_map(|member| &member.topics).chain(&self.topics).cloned().collect();
        topics.stable_sort();
        topics.dedup();
        topics
    }

    /// The leader knows the numbers of partitions: it assigns, or looks whether it must assign again.
    pub(super) fn assign(&mut self, metadata: &Metadata) {
        // An assignment without a hidden topic would stay when the right is back.
        let denial = ErrorCode::TopicAuthorizationFailed;
        if self.subscribed().iter().any(|topic| metadata.topics.get(topic).is_some_and(|it| it.error == denial)) {
            return self.fail(denial);
        }
        let count = |topic: Str| {
            let known = metadata.topics.get(&topic).filter(|known| known.error.is_ok())?;
            Some((topic, i32::try_from(known.partitions.len()).unwrap_or(i32::MAX)))
        };
        let counts: SortedMap<Str, i32> = self.subscribed().into_iter().filter_map(count).collect();
        match self.phase {
            Phase::Syncing if !self.in_flight && !self.led.is_empty() => {
                let assignment = assign(self.assignor, &self.led, &counts);
                self.assigned_by = counts;
                self.sync(assignment);
            }
            Phase::Member if !self.assigned_by.is_empty() && counts != self.assigned_by => {
                instrument::sometimes!("group_topics_changed");
                self.join_again();
            }
            _ => {}
        }
    }

    /// The leader looks from time to time whether its topics have changed. Returns when to look again.
    fn watch(&mut self, now: Monotonic) -> Wake {
        if self.led.is_empty() || self.looking {
            return Wake::NEVER;
        }
        if self.watch_at.at <= now {
            self.watch_at = Wake::after(now, self.config().metadata_max_age, &METADATA_AGE);
            self.look(self.subscribed());
        }
        self.watch_at
    }

    fn sync(&mut self, assigned: Assignment) {
        let now = self.now();
        self.watch_at = Wake::after(now, self.config().metadata_max_age, &METADATA_AGE);
        let Ok(channel) = self.channel(now) else {
            self.phase = Phase::Away;
            return;
        };
        let assignments = assigned.into_iter().map(|(member_id, partitions)| SyncGroupRequestAssignment {
            member_id,
            assignment: assignment(&partitions),
            ..Default::default()
        });
        let request = SyncGroupRequest {
            group_id: self.config().group_id.clone(),
            generation_id: self.epoch,
            member_id: self.id.clone(),
            group_instance_id: self.config().group_instance_id.clone(),
            protocol_type: Some(Str::from_static(CONSUMER)),
            protocol_name: Some(Str::from_static(self.assignor.name())),
            assignments: assignments.collect(),
            ..Default::default()
        };
        self.in_flight = true;
        let events = self.events.clone();
        channel.submit(request, move |result| events.post(Event::Synced(now, result)));
    }

    pub(super) fn synced(&mut self, sent: Monotonic, result: RpcResult<SyncGroupResponse>) {
        use ErrorCode as E;
        self.in_flight = false;
        if self.phase != Phase::Syncing {
            return;
        }
        self.phase = Phase::Away;
        let Ok(response) = result else { return self.on_no_response() };
        match E::from_code(response.error_code) {
            E::None => {}
            E::NotCoordinator | E::CoordinatorNotAvailable => return self.on_no_response(),
            E::RebalanceInProgress => return,
            error @ (E::UnknownMemberId | E::IllegalGeneration) => return self.expelled(error),
            error if error.is_retriable() => return self.wait_longer(),
            error => return self.fail(error),
        }
        let Some(target) = assigned(&response.assignment) else { return self.fail(E::InconsistentGroupProtocol) };
        self.phase = Phase::Member;
        self.last_assignment.clone_from(&target);
        self.heard = sent;
        self.heartbeat_at = Wake::after(self.now(), self.config().heartbeat_interval, &HEARTBEAT);
        if !self.leaving {
            self.target = Some(target);
        }
    }

    fn beat(&mut self, now: Monotonic) -> Wake {
        let channel = match self.channel(now) {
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
        self.in_flight = true;
        // The alarm of a commit may have woken the member just before that of the heartbeat.
        self.heartbeat_at.report(now);
        self.heartbeat_at = Wake::after(now, self.config().heartbeat_interval, &HEARTBEAT);
        let events = self.events.clone();
        channel.submit(request, move |result| events.post(Event::ClassicHeartbeat(now, result)));
        Wake::NEVER
    }

    pub(super) fn on_classic_heartbeat(&mut self, sent: Monotonic, result: RpcResult<HeartbeatResponse>) {
        use ErrorCode as E;
        self.in_flight = false;
        if self.phase != Phase::Member {
            return;
        }
        let Ok(response) = result else { return self.on_no_response() };
        match E::from_code(response.error_code) {
            E::None => {
                self.attempts.succeeded();
                self.heard = sent;
            }
            E::NotCoordinator | E::CoordinatorNotAvailable => self.on_no_response(),
            E::RebalanceInProgress if self.rejoins => {}
            E::RebalanceInProgress => self.join_again(),
            error @ (E::UnknownMemberId | E::IllegalGeneration) => self.expelled(error),
            error if error.is_retriable() => self.wait_longer(),
            error => self.fail(error),
        }
    }

    /// The coordinator does not know this member, or not in this generation.
    pub(super) fn expelled(&mut self, error: ErrorCode) {
        instrument::sometimes!("group_member_expelled");
        // With the other protocol the member chooses its id itself, and keeps it.
        if error == ErrorCode::UnknownMemberId && self.config().group_protocol == GroupProtocol::Classic {
            self.id = Str::EMPTY;
        }
        self.lose();
    }

    /// The coordinator did not respond, or is another broker now. The membership lasts on.
    pub(super) fn on_no_response(&mut self) {
        self.coordinator_is_gone();
        self.wait_longer();
    }

    fn leave_classic(&mut self, now: Monotonic) -> Wake {
        let is_static = self.config().group_instance_id.is_some();
        let (Ok(channel), false) = (self.channel(now), is_static || self.epoch == NONE) else {
            self.end(GroupEvent::Left);
            // The event is taken at once.
            return Wake::unnamed(now);
        };
        self.in_flight = true;
        let events = self.events.clone();
        channel.submit_translated(self.leave_request(), LEAVE_GROUP, move |_| events.post(Event::Left));
        Wake::NEVER
    }

    pub(super) fn leave_request(&self) -> LeaveGroupRequest {
        let member = MemberIdentity { member_id: self.id.clone(), ..Default::default() };
        LeaveGroupRequest { group_id: self.config().group_id.clone(), members: vec![member], ..Default::default() }
    }
}
