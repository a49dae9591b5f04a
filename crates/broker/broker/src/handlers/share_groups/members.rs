//! ShareGroupHeartbeat and ShareGroupDescribe.

use coordinator::share_groups::{Answer, Operation};
use protocol::messages::share_group_describe_response::DescribedGroup;
use protocol::messages::{
    ShareGroupDescribeRequest, ShareGroupDescribeResponse, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
};
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::coordinators::{Coordinators, error_message, submit_to_group};
use crate::handlers::groups::many::{submit_in_chunks, without_excess_repeats};
use crate::handlers::groups::{GROUP_OPERATIONS, caller};

pub fn heartbeat(
    share: &Coordinators,
    context: &RequestContext,
    request: ShareGroupHeartbeatRequest,
) -> ServiceResponse {
    let submitted = share.submit_change(request.group_id.clone(), Operation::Heartbeat(caller(context), request));
    submitted.then(context, |context, outcome| match outcome.answer {
        Ok(Answer::Heartbeat(response)) => context.reply(&response),
        Ok(_) => Reply::Close,
        Err(refusal) => context.reply(&ShareGroupHeartbeatResponse {
            error_code: refusal.error.code(),
            error_message: error_message(refusal),
            ..Default::default()
        }),
    })
}

pub fn describe(share: &Coordinators, context: &RequestContext, request: ShareGroupDescribeRequest) -> ServiceResponse {
    let include_operations = request.include_authorized_operations;
    let names = without_excess_repeats(request.group_ids);
    let pending = submit_in_chunks(&share.broker, names.clone(), |broker, _, name| {
        submit_to_group(broker, &name, Operation::Describe)
    });

    let context = context.clone();
    ServiceResponse::later(async move {
        let Some(responses) = pending.await else { return Reply::Close };
        let mut groups = Vec::with_capacity(names.len());
        for (group_id, response) in names.into_iter().zip(responses) {
            groups.push(match response.answer {
                Ok(Answer::Described(group)) if include_operations => {
                    DescribedGroup { authorized_operations: GROUP_OPERATIONS, ..group }
                }
                Ok(Answer::Described(group)) => group,
                Ok(_) => return Reply::Close,
                Err(refusal) => DescribedGroup {
                    group_id,
                    error_code: refusal.error.code(),
                    error_message: error_message(refusal),
                    ..Default::default()
                },
            });
        }
        context.reply(&ShareGroupDescribeResponse { groups, ..Default::default() })
    })
}
