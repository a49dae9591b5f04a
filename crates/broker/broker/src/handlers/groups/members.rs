//! The requests of group members: JoinGroup, SyncGroup, Heartbeat, LeaveGroup and ConsumerGroupHeartbeat.

use coordinator::{Principal, Request, Response};
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::leave_group_response::MemberResponse;
use protocol::messages::{
    ConsumerGroupHeartbeatRequest, HeartbeatRequest, JoinGroupRequest, LeaveGroupRequest, LeaveGroupResponse,
    SyncGroupRequest, SyncGroupResponse,
};
use protocol::{ErrorCode, Str};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::{caller, submit_to_group, submit_with_principal};
use crate::handlers::HandlerContext;

/// The first JoinGroup version whose response may have a null protocol name.
const NULLABLE_PROTOCOL_MIN_VERSION: i16 = 7;
/// The first SyncGroup version that must carry the protocol type and name.
const SYNC_PROTOCOL_MIN_VERSION: i16 = 5;
/// The first LeaveGroup version with a list of members.
const BATCHED_LEAVE_MIN_VERSION: i16 = 3;

pub fn join(broker: &HandlerContext, context: &RequestContext, request: JoinGroupRequest) -> ServiceResponse {
    let group = request.group_id.clone();
    let pending = submit_to_group(broker, &broker.image.load(), &group, Request::Join(caller(context), request));
    pending.then(context, |context, response| {
        let Response::Join(mut response) = response else { return Reply::Close };
        if context.api_version < NULLABLE_PROTOCOL_MIN_VERSION {
            response.protocol_name.get_or_insert(Str::EMPTY);
        }
        context.reply(&response)
    })
}

pub fn sync(broker: &HandlerContext, context: &RequestContext, request: SyncGroupRequest) -> ServiceResponse {
    let error = if request.group_id.is_empty() {
        Some(ErrorCode::InvalidGroupId)
    } else {
        let has_protocol = request.protocol_type.is_some() && request.protocol_name.is_some();
        (context.api_version >= SYNC_PROTOCOL_MIN_VERSION && !has_protocol)
            .then_some(ErrorCode::InconsistentGroupProtocol)
    };
    if let Some(error) = error {
        return context.respond(&SyncGroupResponse { error_code: error.code(), ..Default::default() });
    }

    let group = request.group_id.clone();
    submit_to_group(broker, &broker.image.load(), &group, Request::Sync(request)).then(context, |context, response| {
        match response {
            Response::Sync(response) => context.reply(&response),
            _ => Reply::Close,
        }
    })
}

pub fn heartbeat(broker: &HandlerContext, context: &RequestContext, request: HeartbeatRequest) -> ServiceResponse {
    if request.group_id.is_empty() {
        let error_code = ErrorCode::InvalidGroupId.code();
        return context.respond(&protocol::messages::HeartbeatResponse { error_code, ..Default::default() });
    }

    let group = request.group_id.clone();
    let pending = submit_to_group(broker, &broker.image.load(), &group, Request::Heartbeat(request));
    pending.then(context, |context, response| match response {
        Response::Heartbeat(response) => context.reply(&response),
        _ => Reply::Close,
    })
}

pub fn leave(broker: &HandlerContext, context: &RequestContext, request: LeaveGroupRequest) -> ServiceResponse {
    if request.group_id.is_empty() {
        let error_code = ErrorCode::InvalidGroupId.code();
        return context.respond(&LeaveGroupResponse { error_code, ..Default::default() });
    }

    let group = request.group_id;
    let mut members = request.members;
    if context.api_version < BATCHED_LEAVE_MIN_VERSION {
        members = vec![MemberIdentity { member_id: request.member_id, ..Default::default() }];
    }

    let name = group.clone();
    let pending = submit_to_group(broker, &broker.image.load(), &name, Request::Leave { group, members });
    pending.then(context, |context, response| {
        let Response::Leave(result) = response else { return Reply::Close };
        let (error, members): (i16, Vec<MemberResponse>) = match result {
            Err(error) => (error.code(), Vec::new()),
            // Old versions have a single member, whose error goes into the top-level field.
            Ok(members) if context.api_version < BATCHED_LEAVE_MIN_VERSION => {
                (members.first().map_or(0, |member| member.error_code), Vec::new())
            }
            Ok(members) => (0, members),
        };
        context.reply(&LeaveGroupResponse { error_code: error, members, ..Default::default() })
    })
}

/// Handles a ConsumerGroupHeartbeat. A regex subscription matches only the topics that `principal` may describe.
pub(crate) fn consumer_heartbeat_with_principal(
    broker: &HandlerContext,
    context: &RequestContext,
    request: ConsumerGroupHeartbeatRequest,
    principal: Option<Principal>,
) -> ServiceResponse {
    let group = request.group_id.clone();
    let request = Request::ConsumerHeartbeat(caller(context), request);
    let pending = submit_with_principal(broker, &broker.image.load(), &group, request, principal);
    pending.then(context, |context, response| match response {
        Response::ConsumerHeartbeat(response) => context.reply(&response),
        _ => Reply::Close,
    })
}
