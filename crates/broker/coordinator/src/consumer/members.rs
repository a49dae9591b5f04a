//! Classic members of a consumer group: their JoinGroup, SyncGroup, Heartbeat and LeaveGroup.
//!
//! The coordinator assigns for them, too. A classic member that must move gets REBALANCE_IN_PROGRESS, joins again, says
//! in its subscription what it still owns, and gets its assignment with SyncGroup. Its generation is its member epoch.

use collections::{SortedMap, SortedSet, StableSort};
use instrument::inject;
use protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use protocol::messages::consumer_group_member_metadata_value::{ClassicMemberMetadata, ClassicProtocol};
use protocol::messages::consumer_protocol_assignment::TopicPartition;
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::leave_group_response::MemberResponse;
use protocol::messages::{
    ConsumerGroupMemberMetadataValue as Subscription, ConsumerProtocolAssignment, ConsumerProtocolSubscription,
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, SyncGroupRequest, SyncGroupResponse,
};
use protocol::{Bytes, ErrorCode, Monotonic, Str, TopicIdPartition};

use super::current::{Current, MemberState, partitions};
use super::group::Group;
use super::groups::Groups;
use super::index::sorted;
use super::target::targeted;
use crate::classic::embedded::{read_subscription, written};
use crate::classic::{self, CONSUMER, ID_REQUIRED_FROM, leave_response, milliseconds, rebalance_ms};
use crate::config::Migration;
use crate::core::Core;
use crate::journal::Token;
use crate::request::{Caller, Response, join_error, sync_error};

impl Groups {
    /// JoinGroup in a consumer group that has members.
    pub fn join(
        &mut self,
        core: &mut Core,
        classic: &mut SortedMap<Str, classic::Group>,
        token: Token,
        caller: &Caller,
        request: &JoinGroupRequest,
    ) {
        let name = &request.group_id;
        let Some(group) = self.all.get_mut(name) else { return };
        let is_unknown = request.member_id.is_empty();
        let id = if is_unknown { Str::from(core.uuid().to_string()) } else { request.member_id.detached() };
        let read = match check_join(core, group, caller, request, &id) {
            Ok(read) => read,
            Err(error) => return core.reply_now(token, Response::Join(join_error(&id, error))),
        };
        let was_mixed = group.index.classic < group.index.members;
        if is_unknown
            && let Some(instance) = &request.group_instance_id
            && let Some(replaced) = group.index.statics.get(instance).cloned()
        {
            group.replace(core, &replaced, &id);
        }
        let before = group.member(core, &id).cloned();
        let after = subscription(before.as_deref(), caller, request, &read);
        let change = group.resubscribe(core, &id, before.as_deref(), after);
        group.renew_session(core, &id);
        let has_resubscribed = change.names || change.regex;
        if has_resubscribed || group.topics_seen != Some(self.topics.changes) {
            group.renew(core, &mut self.topics, has_resubscribed);
        }
        let owned = owned(core, &read);
        if was_mixed && group.is_classic(core) {
            // This member has taken the place of the last consumer of the new protocol.
            group.reconcile(core, &id, has_resubscribed, Some(&owned));
            let epoch = group.epoch(core);
            let has_its_target = |current: Current| current.epoch == epoch && current.state == MemberState::Stable;
            let mut is_reconciled = group.target_epoch(core) == epoch
                && group.clocks.keys().all(|it| has_its_target(group.current(core, it)));
            inject!(downgrade_without_rebalance, is_reconciled = true);
            let group = self.downgrade(core, classic, name);
            if is_reconciled {
                let response =
                    JoinGroupResponse { members: Vec::new(), leader: Str::EMPTY, ..group.generation_of(&id) };
                core.reply(token, Response::Join(response));
            } else {
                group.prepare(core);
                group.join(core, token, caller, &JoinGroupRequest { member_id: id, ..request.clone() });
            }
            return self.end(core, classic, name);
        }
        group.retarget(core);
        group.reconcile(core, &id, has_resubscribed, Some(&owned));
        let until = core.now.mono + group.rebalance_timeout(core, &id);
        group.set_clock(core, &id, |clock| {
            clock.join = Monotonic::NEVER;
            clock.sync = until;
        });
        group.report(core);
        let epoch = group.assignment(core, &id).map_or(0, |assignment| assignment.member_epoch);
        let response = JoinGroupResponse {
            generation_id: epoch,
            protocol_type: Some(Str::from_static(CONSUMER)),
            protocol_name: request.protocols.first().map(|protocol| protocol.name.clone()),
            member_id: id,
            ..Default::default()
        };
        core.reply(token, Response::Join(response));
        self.end(core, classic, name);
    }

    /// SyncGroup: the member asks for its assignment.
    pub fn sync(&mut self, core: &mut Core, token: Token, request: &SyncGroupRequest) {
        let Some(group) = self.all.get_mut(&request.group_id) else { return };
        match group.sync(core, request) {
            Ok(response) => core.reply(token, Response::Sync(response)),
            Err(error) => core.reply_now(token, Response::Sync(sync_error(error))),
        }
    }

    /// Heartbeat: the member learns whether it must join again.
    pub(crate) fn classic_heartbeat(&mut self, core: &mut Core, request: &HeartbeatRequest) -> ErrorCode {
        let Some(group) = self.all.get_mut(&request.group_id) else { return ErrorCode::UnknownMemberId };
        let id = &request.member_id;
        let instance = request.group_instance_id.as_ref();
        match group.classic_epoch(core, id, instance) {
            Err(error) => error,
            Ok(epoch) if epoch != request.generation_id => ErrorCode::IllegalGeneration,
            Ok(_) => {
                group.renew_session(core, id);
                // No heartbeat of the other protocol comes to do what is due, so a join has to.
                let is_alone = group.index.classic == group.index.members;
                let is_due = is_alone && (group.is_target_due(core) || group.has_other_topics(core, &mut self.topics));
                if is_due || group.must_join_again(core, id) { group.demand_join(core, id) } else { ErrorCode::None }
            }
        }
    }

    /// LeaveGroup: members of both protocols leave, or an administrator removes them.
    pub(crate) fn leave_many(
        &mut self,
        core: &mut Core,
        classic: &mut SortedMap<Str, classic::Group>,
        name: &Str,
        members: &[MemberIdentity],
    ) -> Vec<MemberResponse> {
        let Some(group) = self.all.get(name) else { return Vec::new() };
        let mut responses = Vec::with_capacity(members.len());
        let mut leaving = Vec::new();
        for member in members {
            let found = group.find(&member.member_id, member.group_instance_id.as_ref());
            responses.push(leave_response(member, found.as_ref().map(|_| ()).map_err(|error| *error)));
            leaving.extend(found);
        }
        leaving.stable_sort();
        leaving.dedup();
        self.remove_members(core, classic, name, &leaving);
        responses
    }
}

impl Group {
    /// The member that a request names. An administrator may name the instance alone.
    fn find(&self, id: &Str, instance: Option<&Str>) -> Result<Str, ErrorCode> {
        let owner = match instance {
            None => self.clocks.get_key_value(id).map(|(id, _)| id),
            Some(instance) => self.index.statics.get(instance),
        };
        match owner {
            None => Err(ErrorCode::UnknownMemberId),
            Some(owner) if owner != id && !id.is_empty() => Err(ErrorCode::FencedInstanceId),
            Some(owner) => Ok(owner.clone()),
        }
    }

    /// The epoch of the classic member that a request names.
    fn classic_epoch(&self, core: &Core, id: &Str, instance: Option<&Str>) -> Result<i32, ErrorCode> {
        let found = self
            .find(id, instance)
            .and_then(|found| if found == *id { Ok(found) } else { Err(ErrorCode::UnknownMemberId) })?;
        let member = self.member(core, &found).filter(|member| member.classic_member_metadata.is_some());
        member.ok_or(ErrorCode::UnknownMemberId)?;
        Ok(self.assignment(core, &found).map_or(0, |assignment| assignment.member_epoch))
    }

    fn rebalance_timeout(&self, core: &Core, id: &Str) -> std::time::Duration {
        self.member(core, id).map(|member| milliseconds(member.rebalance_timeout_ms)).unwrap_or_default()
    }

    /// Gives a member its rebalance timeout to join again.
    fn demand_join(&mut self, core: &mut Core, id: &Str) -> ErrorCode {
        let until = core.now.mono + self.rebalance_timeout(core, id);
        self.set_clock(core, id, |clock| clock.join = clock.join.min(until));
        ErrorCode::RebalanceInProgress
    }

    /// Whether a newer target, a partition to give up or one that has become free waits for the member.
    fn must_join_again(&self, core: &Core, id: &Str) -> bool {
        let Some(assignment) = self.assignment(core, id) else { return true };
        let waits = || {
            let mut target = targeted(core.state.targets.get(&self.key(id)));
            let own: SortedSet<TopicIdPartition> = partitions(&assignment.assigned_partitions).collect();
            target.any(|partition| !self.index.is_free(&partition) && !own.contains(&partition))
        };
        match MemberState::of(assignment) {
            _ if assignment.member_epoch < self.target_epoch(core) => true,
            MemberState::Stable => false,
            MemberState::Unreleased => !waits(),
            MemberState::Unrevoked | MemberState::Unknown => true,
        }
    }

    fn sync(&mut self, core: &mut Core, request: &SyncGroupRequest) -> Result<SyncGroupResponse, ErrorCode> {
        let id = &request.member_id;
        let epoch = self.classic_epoch(core, id, request.group_instance_id.as_ref())?;
        if epoch != request.generation_id {
            return Err(ErrorCode::IllegalGeneration);
        }
        let member = self.member(core, id).and_then(|member| member.classic_member_metadata.as_ref());
        let protocol =
            member.and_then(|member| member.supported_protocols.first()).ok_or(ErrorCode::UnknownMemberId)?;
        let differs = |given: &Option<Str>, own: &str| given.as_deref().is_some_and(|given| given != own);
        if differs(&request.protocol_type, CONSUMER) || differs(&request.protocol_name, &protocol.name) {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        let metadata = protocol.metadata.clone();
        let assignment = self.assignment(core, id).ok_or(ErrorCode::UnknownMemberId)?;
        // A member that must give up partitions has joined already. It learns of a newer target afterwards.
        if epoch < self.target_epoch(core) && MemberState::of(assignment) != MemberState::Unrevoked {
            return Err(self.demand_join(core, id));
        }
        let topics = assignment.assigned_partitions.iter().filter_map(|topic| {
            let name = core.image.topic(topic.topic_id)?.name.clone();
            let partitions = topic.partitions.clone();
            Some(TopicPartition { topic: name, partitions, ..Default::default() })
        });
        let assigned = ConsumerProtocolAssignment { assigned_partitions: topics.collect(), ..Default::default() };
        self.set_clock(core, id, |clock| clock.sync = Monotonic::NEVER);
        self.renew_session(core, id);
        Ok(SyncGroupResponse {
            protocol_type: request.protocol_type.clone(),
            protocol_name: request.protocol_name.clone(),
            assignment: written(&metadata, &assigned),
            ..Default::default()
        })
    }
}

/// Checks a JoinGroup request, and reads the subscription in it.
fn check_join(
    core: &Core,
    group: &Group,
    caller: &Caller,
    request: &JoinGroupRequest,
    id: &Str,
) -> Result<ConsumerProtocolSubscription, ErrorCode> {
    let inconsistent = ErrorCode::InconsistentGroupProtocol;
    let config = &core.config.consumer;
    if config.migration == Migration::Disabled {
        return Err(inconsistent);
    }
    if group.index.members >= config.size_max && !group.clocks.contains_key(id) {
        return Err(ErrorCode::GroupMaxSizeReached);
    }
    // One of its protocols must be known to all classic members.
    let supporters = |name: &Str| group.index.protocols.get(name).copied().unwrap_or(0);
    let is_common = request.protocols.iter().any(|protocol| supporters(&protocol.name) == group.index.classic);
    if request.protocol_type != *CONSUMER || !is_common {
        return Err(inconsistent);
    }
    let read =
        request.protocols.first().and_then(|protocol| read_subscription(&protocol.metadata)).ok_or(inconsistent)?;
    match (&request.group_instance_id, request.member_id.is_empty()) {
        // The id is not remembered: the member may join with any.
        (None, true) if caller.version >= ID_REQUIRED_FROM => Err(ErrorCode::MemberIdRequired),
        (Some(_), false) => group.find(id, request.group_instance_id.as_ref()).map(|_| read),
        _ => Ok(read),
    }
}

/// What a classic member has said of itself up to this request.
fn subscription(
    before: Option<&Subscription>,
    caller: &Caller,
    request: &JoinGroupRequest,
    read: &ConsumerProtocolSubscription,
) -> Subscription {
    let protocol = |it: &protocol::messages::join_group_request::JoinGroupRequestProtocol| ClassicProtocol {
        name: it.name.detached(),
        metadata: Bytes::copy_from_slice(&it.metadata),
        ..Default::default()
    };
    let rack = read.rack_id.as_ref().filter(|rack| !rack.is_empty()).map(Str::detached);
    Subscription {
        instance_id: request
            .group_instance_id
            .as_ref()
            .map(Str::detached)
            .or(before.and_then(|it| it.instance_id.clone())),
        rack_id: rack.or(before.and_then(|it| it.rack_id.clone())),
        client_id: caller.client_id.detached(),
        client_host: caller.host.clone(),
        subscribed_topic_names: sorted(&read.topics),
        subscribed_topic_regex: Some(Str::EMPTY),
        rebalance_timeout_ms: rebalance_ms(request.rebalance_timeout_ms, request.session_timeout_ms),
        server_assignor: before.and_then(|it| it.server_assignor.clone()),
        classic_member_metadata: Some(ClassicMemberMetadata {
            session_timeout_ms: request.session_timeout_ms,
            supported_protocols: request.protocols.iter().map(protocol).collect(),
            ..Default::default()
        }),
        unknown_tagged_fields: Vec::new(),
    }
}

/// The partitions that a classic member owns, as its subscription says.
fn owned(core: &Core, read: &ConsumerProtocolSubscription) -> Vec<TopicPartitions> {
    let topics = read.owned_partitions.iter().filter_map(|owned| {
        let topic_id = core.image.topic_named(&owned.topic)?.id;
        Some(TopicPartitions { topic_id, partitions: owned.partitions.clone(), ..Default::default() })
    });
    topics.collect()
}
