//! The requests of members.

use coordinator::{Principal, Request, Response};
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::leave_group_response::MemberResponse;
use protocol::messages::{
    ConsumerGroupHeartbeatRequest, HeartbeatRequest, JoinGroupRequest, LeaveGroupRequest, LeaveGroupResponse,
    SyncGroupRequest, SyncGroupResponse,
};
use protocol::{ErrorCode, Str};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::{ask, ask_as, caller};
use crate::handlers::HandlerContext;

/// From this version on, a JoinGroup response may lack the protocol.
const NO_PROTOCOL_FROM: i16 = 7;
/// From this version on, SyncGroup names the protocol and its type.
const NAMES_PROTOCOL_FROM: i16 = 5;
/// From this version on, LeaveGroup has a list of members.
const LEAVES_MANY_FROM: i16 = 3;

pub fn join(broker: &HandlerContext, context: &RequestContext, request: JoinGroupRequest) -> ServiceResponse {
    let group = request.group_id.clone();
    let requested = ask(broker, &broker.image.load(), &group, Request::Join(caller(context), request));
    requested.then(context, |context, response| {
        let Response::Join(mut response) = response else { return Reply::Close };
        if context.api_version < NO_PROTOCOL_FROM {
            response.protocol_name.get_or_insert(Str::EMPTY);
        }
        context.reply(&response)
    })
}

pub fn sync(broker: &HandlerContext, context: &RequestContext, request: SyncGroupRequest) -> ServiceResponse {
    let error = if request.group_id.is_empty() {
        Some(ErrorCode::InvalidGroupId)
    } else {
        let is_named = request.protocol_type.is_some() && request.protocol_name.is_some();
        (context.api_version >= NAMES_PROTOCOL_FROM && !is_named).then_some(ErrorCode::InconsistentGroupProtocol)
    };
    if let Some(error) = error {
        return context.respond(&SyncGroupResponse { error_code: error.code(), ..Default::default() });
    }
    let group = request.group_id.clone();
    ask(broker, &broker.image.load(), &group, Request::Sync(request)).then(
        context,
        |context, response| match response {
            Response::Sync(response) => context.reply(&response),
            _ => Reply::Close,
        },
    )
}

pub fn heartbeat(broker: &HandlerContext, context: &RequestContext, request: HeartbeatRequest) -> ServiceResponse {
    if request.group_id.is_empty() {
        let error_code = ErrorCode::InvalidGroupId.code();
        return context.respond(&protocol::messages::HeartbeatResponse { error_code, ..Default::default() });
    }
    let group = request.group_id.clone();
    let requested = ask(broker, &broker.image.load(), &group, Request::Heartbeat(request));
    requested.then(context, |context, response| match response {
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
    if context.api_version < LEAVES_MANY_FROM {
        members = vec![MemberIdentity { member_id: request.member_id, ..Default::default() }];
    }
    let name = group.clone();
    let requested = ask(broker, &broker.image.load(), &name, Request::Leave { group, members });
    requested.then(context, |context, response| {
        let Response::Leave(left) = response else { return Reply::Close };
        let (error, members): (i16, Vec<MemberResponse>) = match left {
            Err(error) => (error.code(), Vec::new()),
            Ok(members) if context.api_version < LEAVES_MANY_FROM => {
                (members.first().map_or(0, |member| member.error_code), Vec::new())
            }
            Ok(members) => (0, members),
        };
        context.reply(&LeaveGroupResponse { error_code: error, members, ..Default::default() })
    })
}

/// The heartbeat of a member whose regular expressions match only the topics that `principal` may describe.
pub(crate) fn consumer_heartbeat_of(
    broker: &HandlerContext,
    context: &RequestContext,
    request: ConsumerGroupHeartbeatRequest,
    principal: Option<Principal>,
) -> ServiceResponse {
    let group = request.group_id.clone();
    let request = Request::ConsumerHeartbeat(caller(context), request);
    let requested = ask_as(broker, &broker.image.load(), &group, request, principal);
    requested.then(context, |context, response| match response {
        Response::ConsumerHeartbeat(response) => context.reply(&response),
        _ => Reply::Close,
    })
}
