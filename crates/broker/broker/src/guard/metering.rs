//! Charges a request to its client's quotas. A client that exceeds a quota gets the throttle time in the response, and
//! its connection is muted for that time (KIP-219).

use std::sync::Arc;
use std::time::Duration;

use instrument::inject;
use protocol::{ApiKey, Decoder, Message, Request, messages};
use runtime::Fact;
use security::acl::Operation::ClusterAction;
use security::quota::Key;
use transport::server::{Reply, RequestContext, ServiceResponse};

use super::call::Call;
use super::table::{Requirement, Role, authorize_and_handle, requirement_of};
use crate::access::{ClientQuotas, mute_connection};

/// The first version of an API that fails with THROTTLING_QUOTA_EXCEEDED while the client exceeds its controller
/// mutation quota (KIP-599). Older versions are only throttled. `None` if that quota does not apply to the API.
pub(crate) const fn first_strict_quota_version(api: ApiKey) -> Option<i16> {
    match api {
        ApiKey::CreateTopics => Some(6),
        ApiKey::DeleteTopics => Some(5),
        ApiKey::CreatePartitions => Some(3),
        _ => None,
    }
}

/// Authorizes and handles a request, and then applies the quotas for produced bytes and for request time.
pub(crate) fn handle_with_quotas(call: &Call<'_>, role: Role, quotas: &Arc<ClientQuotas>) -> ServiceResponse {
    let context = call.context;
    let api = context.api_key;
    let response = authorize_and_handle(call, role);

    // Requests between nodes are exempt from quotas, and the Fetch handler applies the quotas itself.
    let is_inter_node = matches!(requirement_of(api, role), Some(Requirement::OnCluster(ClusterAction)))
        || matches!((api, context.api_version), (ApiKey::WriteTxnMarkers, _) | (ApiKey::AddPartitionsToTxn, 4..));
    if !quotas.any_configured()
        || api == ApiKey::Fetch
        || is_inter_node && call.permissions.allows_on_cluster(ClusterAction)
    {
        return response;
    }

    if api == ApiKey::Produce && quotas.env.observed() {
        let principal = context.principal.clone();
        let client_id = context.client_id.clone();
        quotas.env.report(Fact::ProduceTaken { principal, client_id, bytes: call.frame.whole().len() });
    }

    let produce_quota = (api == ApiKey::Produce).then(|| quotas.find_quota(Key::Produce, context)).flatten();
    let throttle_time = produce_quota
        .map_or(Duration::ZERO, |quota| quota.record(call.frame.whole().len()))
        .max(quotas.record_request_time(context));

    // The controller may put a throttle time into the response to a topic mutation, which must mute the connection too.
    if throttle_time.is_zero() && first_strict_quota_version(api).is_none() {
        return response;
    }

    // Muting the connection also slows down a client that ignores the throttle time in the response.
    let context = context.clone();
    let env = quotas.env.clone();
    let mut feedback = Arc::clone(call.frame.feedback());
    inject!(throttle_without_mute, feedback = Arc::default());
    feedback.mute_until(env.mono() + throttle_time);
    response.map(Box::new(move |reply| {
        let (reply, throttle_time) = raise_throttle_time(&context, reply, throttle_time);
        mute_connection(&env, &feedback, &context, throttle_time);
        reply
    }))
}

/// Raises the `ThrottleTimeMs` of a response to at least `throttle_time`. Returns the reply and the resulting throttle
/// time.
pub(super) fn raise_throttle_time(
    context: &RequestContext,
    reply: Reply,
    throttle_time: Duration,
) -> (Reply, Duration) {
    let Reply::Response(body) = reply else { return (reply, throttle_time) };
    let mut throttle_ms = i32::try_from(throttle_time.as_millis()).unwrap_or(i32::MAX);
    let mut input = Decoder::new(body.clone());
    let version = context.api_version;

    macro_rules! raise {
        ($($request:ident)*) => {
            match context.api_key {
                $(<messages::$request>::KEY => {
                    <messages::$request as Request>::Response::decode(&mut input, version).ok().and_then(|mut it| {
                        throttle_ms = throttle_ms.max(it.throttle_time_ms);
                        it.throttle_time_ms = throttle_ms;
                        it.to_chunks(version).ok()
                    })
                })*
                _ => None,
            }
        };
    }
    let raised = raise!(
        AddOffsetsToTxnRequest AddPartitionsToTxnRequest AlterClientQuotasRequest AlterConfigsRequest
        AlterPartitionReassignmentsRequest AlterReplicaLogDirsRequest AlterUserScramCredentialsRequest
        AlterShareGroupOffsetsRequest DeleteShareGroupOffsetsRequest DescribeShareGroupOffsetsRequest
        ShareGroupDescribeRequest ShareGroupHeartbeatRequest
        ApiVersionsRequest ConsumerGroupDescribeRequest ConsumerGroupHeartbeatRequest CreateAclsRequest
        CreatePartitionsRequest CreateTopicsRequest DeleteAclsRequest DeleteGroupsRequest DeleteRecordsRequest
        DeleteTopicsRequest DescribeAclsRequest DescribeClientQuotasRequest DescribeClusterRequest
        DescribeConfigsRequest DescribeGroupsRequest DescribeLogDirsRequest DescribeProducersRequest
        DescribeTopicPartitionsRequest DescribeTransactionsRequest DescribeUserScramCredentialsRequest
        ElectLeadersRequest EndTxnRequest FindCoordinatorRequest HeartbeatRequest IncrementalAlterConfigsRequest
        InitProducerIdRequest JoinGroupRequest LeaveGroupRequest ListConfigResourcesRequest ListGroupsRequest
        ListOffsetsRequest ListPartitionReassignmentsRequest ListTransactionsRequest MetadataRequest OffsetCommitRequest
        OffsetDeleteRequest OffsetFetchRequest OffsetForLeaderEpochRequest ProduceRequest SyncGroupRequest
        ShareAcknowledgeRequest ShareFetchRequest
        TxnOffsetCommitRequest UnregisterBrokerRequest UpdateFeaturesRequest
    );
    (Reply::Response(raised.unwrap_or(body)), Duration::from_millis(throttle_ms.unsigned_abs().into()))
}
