//! JoinGroup: a member joins, or joins again because it wants another assignment.

use instrument::inject;
use protocol::messages::{JoinGroupRequest, JoinGroupResponse};
use protocol::{ErrorCode, Monotonic, Str};

use super::group::{Group, Phase};
use super::member::Member;
use crate::alarms::Alarm;
use crate::core::Core;
use crate::journal::Token;
use crate::record::{OffsetKey, Record};
use crate::request::{Caller, Response, join_error, sync_error};

/// From this version on, a client without a member id gets one and joins again with it (KIP-394), so that a client that
/// gave up leaves no member behind.
pub(crate) const ID_REQUIRED_FROM: i16 = 4;
/// From this version on, a static member that returns as leader is told not to assign again.
const SKIPS_ASSIGNMENT_FROM: i16 = 9;

impl Group {
    /// Handles a JoinGroup request for this group.
    pub fn join(&mut self, core: &mut Core, token: Token, caller: &Caller, request: &JoinGroupRequest) {
        let id = &request.member_id;
        let refuse = |core: &mut Core, id: &Str, error| core.reply_now(token, Response::Join(join_error(id, error)));
        if !self.has_room(core, id) {
            self.drop_member(core, id);
            self.complete_if_joined(core);
            return refuse(core, &Str::EMPTY, ErrorCode::GroupMaxSizeReached);
        }
        if !self.supports(&request.protocol_type, &request.protocols) {
            return refuse(core, id, ErrorCode::InconsistentGroupProtocol);
        }
        if id.is_empty() {
            return self.join_without_id(core, token, caller, request);
        }
        if self.pending.contains_key(id) {
            // Only dynamic members are given an id before they join.
            return match request.group_instance_id {
                Some(_) => refuse(core, id, ErrorCode::UnknownServerError),
                None => {
                    let id = id.detached();
                    self.pending.remove(&id);
                    self.add(core, token, caller, request, id)
                }
            };
        }
        if let Err(error) = self.check_member(id, request.group_instance_id.as_ref()) {
            return refuse(core, id, error);
        }
        let same = self.members[id].matches(request);
        match self.phase {
            Phase::Empty => refuse(core, id, ErrorCode::UnknownMemberId),
            // The member did not receive the response to its first request.
            Phase::Completing if same => core.reply_now(token, Response::Join(self.generation_of(id))),
            // The leader joins again when the topics have changed, which the metadata of members do not show.
            Phase::Stable if same && self.leader.as_ref() != Some(id) => {
                let response = JoinGroupResponse { members: Vec::new(), ..self.generation_of(id) };
                core.reply_now(token, Response::Join(response));
            }
            Phase::Preparing { .. } | Phase::Completing | Phase::Stable => {
                self.park(core, id, token, request);
                self.rebalance(core);
            }
        }
    }

    fn join_without_id(&mut self, core: &mut Core, token: Token, caller: &Caller, request: &JoinGroupRequest) {
        let id = self.new_member_id(core, caller, request);
        match &request.group_instance_id {
            Some(instance) if self.statics.contains_key(instance) => {
                inject!(static_id_kept_in_rebalance if self.phase != Phase::Stable, {
                    let old_id = self.statics[instance].clone();
                    self.park(core, &old_id, token, request);
                    return self.rebalance(core);
                });
                self.replace_static(core, token, caller, request, id);
            }
            None if caller.version >= ID_REQUIRED_FROM => {
                let until = core.now.mono + super::member::milliseconds(request.session_timeout_ms);
                self.pending.insert(id.clone(), until);
                core.alarm(until, Alarm::Session { group: self.name.clone(), member: id.clone() });
                core.reply_now(token, Response::Join(join_error(&id, ErrorCode::MemberIdRequired)));
            }
            _ => self.add(core, token, caller, request, id),
        }
    }

    /// A new member id. It begins with the instance id of a static member, and otherwise with the client id.
    fn new_member_id(&self, core: &mut Core, caller: &Caller, request: &JoinGroupRequest) -> Str {
        let prefix = request.group_instance_id.as_ref().unwrap_or(&caller.client_id);
        inject!(static_id_from_state_time if request.group_instance_id.is_some(), {
            return Str::from(format!("{prefix}-{}", self.since.0));
        });
        core.member_id(prefix)
    }

    fn add(&mut self, core: &mut Core, token: Token, caller: &Caller, request: &JoinGroupRequest, id: Str) {
        let member = Member { join: Some(token), ..Member::new(caller, request) };
        if self.members.is_empty() {
            self.protocol_type = Some(request.protocol_type.detached());
        }
        if let Phase::Preparing { first: Some(first), .. } = &mut self.phase {
            first.more_came = true;
        }
        self.leader.get_or_insert_with(|| id.clone());
        self.insert(id.clone(), member);
        self.start_first_session(core, &id);
        self.rebalance(core);
    }

    /// A static member returns with a new id, which takes the place of the old one. If the group is stable and would
    /// choose the same protocol, nothing else changes (KIP-345).
    fn replace_static(&mut self, core: &mut Core, token: Token, caller: &Caller, request: &JoinGroupRequest, id: Str) {
        let instance = request.group_instance_id.as_ref().expect("a static member has an instance id");
        let old_id = self.statics[instance].clone();
        let leader_before = self.leader.clone();
        let was_leader = leader_before.as_ref() == Some(&old_id);

        // As in Kafka, the new id does not inherit the deadline for SyncGroup, which may be about to end.
        let mut member = self.remove(&old_id).expect("a static member is a member");
        if let Some(join) = member.join.take() {
            core.reply_now(join, Response::Join(join_error(&old_id, ErrorCode::FencedInstanceId)));
        }
        if let Some(sync) = member.sync.take() {
            core.reply_now(sync, Response::Sync(sync_error(ErrorCode::FencedInstanceId)));
        }
        let owes_rejoin = self.protocol.as_ref().is_some_and(|protocol| member.owes_rejoin(protocol));
        restart_member(&mut member, caller, request);
        self.insert(id.clone(), member);
        if was_leader {
            self.leader = Some(id.clone());
        }
        self.renew_session(core, &id);

        let mut is_stable = self.phase == Phase::Stable;
        inject!(static_return_while_completing if self.phase == Phase::Completing, is_stable = true);
        if is_stable && owes_rejoin && self.choose_protocol() == self.protocol {
            instrument::guards::acted("static-cooperative", &format_args!("group {}", self.name));
        }
        if is_stable && !owes_rejoin && self.choose_protocol() == self.protocol {
            instrument::sometimes!("static_member_replaced");
            let mut can_skip_assignment = caller.version >= SKIPS_ASSIGNMENT_FROM;
            inject!(static_leader_not_told, can_skip_assignment = false);
            let response = JoinGroupResponse {
                members: if can_skip_assignment && was_leader { self.member_list() } else { Vec::new() },
                skip_assignment: can_skip_assignment && was_leader,
                // An older client would assign again if it knew that it leads.
                leader: if can_skip_assignment { self.leader.clone() } else { leader_before }.unwrap_or_default(),
                ..self.generation_of(&id)
            };

            // The new id must be in the log before the member learns of it, or a new coordinator would know the old
            // one.
            inject!(static_id_not_written, return core.reply(token, Response::Join(response)));
            self.write(core);
            inject!(static_return_rewinds_offsets, {
                let offsets = core.state.offsets.range(OffsetKey::first(self.name.clone())..);
                let own = offsets.take_while(|(key, _)| key.group == self.name);
                for (key, mut value) in Vec::from_iter(own.map(|(key, found)| (key.clone(), found.value.clone()))) {
                    value.offset = (value.offset - 1).max(0);
                    core.write(Record::Offset(key, Some(value)));
                }
            });
            return core.reply(token, Response::Join(response));
        }

        self.change(&id, |member| member.join = Some(token));
        match self.phase {
            // The leader may have been told the old id already.
            Phase::Completing | Phase::Stable => self.prepare(core),
            Phase::Preparing { .. } | Phase::Empty => self.complete_if_joined(core),
        }
    }

    /// Lets a member's request wait for the next generation.
    fn park(&mut self, core: &mut Core, id: &Str, token: Token, request: &JoinGroupRequest) {
        let before = self.change(id, |member| {
            member.update(request);
            member.join.replace(token)
        });
        // The client has given up the earlier request.
        if let Some(before) = before {
            core.reply_now(before, Response::Join(join_error(id, ErrorCode::UnknownMemberId)));
        }
    }

    /// Whether a member may join a group of limited size.
    fn has_room(&self, core: &Core, id: &Str) -> bool {
        let max = core.config.classic.size_max;
        let member = self.members.get(id);
        match self.phase {
            Phase::Empty => true,
            // Those who join again first keep their place.
            Phase::Preparing { .. } => member.is_some_and(|member| member.join.is_some()) || self.joined < max,
            Phase::Completing | Phase::Stable => member.is_some() || self.members.len() < max,
        }
    }

    /// The response to a member of the present generation. The leader gets all members.
    pub(crate) fn generation_of(&self, id: &Str) -> JoinGroupResponse {
        JoinGroupResponse {
            generation_id: self.generation,
            protocol_type: self.protocol_type.clone(),
            protocol_name: self.protocol.clone(),
            leader: self.leader.clone().unwrap_or_default(),
            member_id: id.clone(),
            members: if self.leader.as_ref() == Some(id) { self.member_list() } else { Vec::new() },
            ..Default::default()
        }
    }
}

/// Gives a static member the client, the protocols and the timeouts of the process that has replaced it.
fn restart_member(member: &mut Member, caller: &Caller, request: &JoinGroupRequest) {
    member.client_id = caller.client_id.detached();
    member.client_host = caller.host.clone();
    // The alarm of the member's session has the old id.
    member.session_until = Monotonic::NEVER;
    inject!(static_rejoin_keeps_timeouts, {
        let timeouts = (member.session_timeout, member.rebalance_timeout);
        member.update(request);
        (member.session_timeout, member.rebalance_timeout) = timeouts;
        return;
    });
    member.update(request);
}
