//! ACL checks for the APIs that write, inspect or delete the records of topics, and for Metadata.

use collections::SortedSet;
use instrument::inject;
use protocol::batch::single;
use protocol::messages::metadata_response::MetadataResponseTopic;
use protocol::messages::{
    DeleteRecordsRequest, DescribeProducersRequest, ListOffsetsRequest, MetadataRequest, OffsetForLeaderEpochRequest,
    ProduceRequest,
};
use protocol::{Chunks, Uuid};
use security::acl::CLUSTER;
use security::acl::Operation::{ClusterAction, Create, Delete, Describe, Read, Write};
use security::acl::Resource::{Cluster, Topic, TransactionalId};
use transport::server::Reply;

use super::call::{Call, GuardResult};
use crate::authorizer::Permissions;
use crate::handlers::metadata::Outcome;

/// Produce requires Write on each topic. With a transactional batch it also requires Write on the transactional ID.
pub(crate) fn authorize_produce(call: &Call<'_>) -> GuardResult {
    let request: ProduceRequest = call.decode_request()?;
    let acks = request.acks;
    inject!(acks_zero_unchecked if acks == 0, return Ok(call.run_handler()));

    let mut batches = request.topic_data.iter().flat_map(|it| &it.partition_data).filter_map(|it| it.records.clone());
    let is_transactional =
        |it: Chunks| single(it, call.context.api_version).is_ok_and(|it| it.header.attributes.is_transactional());
    let transaction_decision = match &request.transactional_id {
        Some(id) if batches.any(is_transactional) => call.permissions.authorize(Write, TransactionalId, id),
        _ => Ok(()),
    };

    let response = call.filter_entries(
        request,
        |it| &mut it.topic_data,
        |it| &mut it.responses,
        |it| transaction_decision.and_then(|()| call.permissions.authorize_on_topic(Write, &it.name, it.topic_id)),
    );

    // With acks=0 the producer reads no response, so closing the connection is the only way to report a refusal.
    let close_if_refused = |reply| if matches!(reply, Reply::NoResponse) { reply } else { Reply::Close };
    Ok(if acks == 0 { response.map(Box::new(close_if_refused)) } else { response })
}

pub(crate) fn authorize_list_offsets(call: &Call<'_>) -> GuardResult {
    let request: ListOffsetsRequest = call.decode_request()?;
    Ok(call.filter_entries(
        request,
        |it| &mut it.topics,
        |it| &mut it.topics,
        |it| call.permissions.authorize(Describe, Topic, &it.name),
    ))
}

/// Brokers, which have ClusterAction, may ask about any topic. Other clients need Describe on each topic.
pub(crate) fn authorize_offset_for_leader_epoch(call: &Call<'_>) -> GuardResult {
    if call.permissions.allows_on_cluster(ClusterAction) {
        return Ok(call.run_handler());
    }
    let request: OffsetForLeaderEpochRequest = call.decode_request()?;
    Ok(call.filter_entries(
        request,
        |it| &mut it.topics,
        |it| &mut it.topics,
        |it| call.permissions.authorize(Describe, Topic, &it.topic),
    ))
}

pub(crate) fn authorize_delete_records(call: &Call<'_>) -> GuardResult {
    let request: DeleteRecordsRequest = call.decode_request()?;
    Ok(call.filter_entries(
        request,
        |it| &mut it.topics,
        |it| &mut it.topics,
        |it| call.permissions.authorize(Delete, Topic, &it.name),
    ))
}

pub(crate) fn authorize_describe_producers(call: &Call<'_>) -> GuardResult {
    let request: DescribeProducersRequest = call.decode_request()?;
    Ok(call.filter_entries(
        request,
        |it| &mut it.topics,
        |it| &mut it.topics,
        |it| call.permissions.authorize(Read, Topic, &it.name),
    ))
}

/// Applies the ACLs to a Metadata response and to the topics that the request would auto-create.
///
/// A topic that the client may not describe gets the same error whether it exists or not. A missing topic is only
/// created if the client has Create on that topic or on the cluster.
pub(crate) fn hide_unauthorized_topics(
    permissions: &Permissions,
    request: &MetadataRequest,
    Outcome { response, to_create }: &mut Outcome,
) {
    let requested_topics = request.topics.as_deref().unwrap_or_default();
    let by_id = requested_topics.iter().any(|it| !it.topic_id.is_zero());
    let missing: SortedSet<_> = to_create.drain(..).collect();

    // A listing of all topics silently omits the unauthorized ones.
    let mut lists_all_topics = requested_topics.is_empty();
    inject!(metadata_lists_hidden, lists_all_topics = false);
    if lists_all_topics {
        response.topics.retain(|topic| topic.name.as_ref().is_some_and(|name| permissions.may_describe_topic(name)));
    }

    for topic in &mut response.topics {
        // The error entry for a topic ID only echoes the request, so it reveals nothing.
        if by_id && topic.error_code != 0 {
            continue;
        }
        let Some(name) = topic.name.clone() else { continue };

        let mut decision = permissions.authorize(Describe, Topic, &name);
        if decision.is_ok() && missing.contains(&name) {
            decision = if permissions.allows_on_cluster(Create) {
                Ok(())
            } else {
                permissions.authorize(Create, Topic, &name)
            };
            to_create.extend(decision.map(|()| name.detached()));
        }

        permissions.filter_authorized_operations(&mut topic.topic_authorized_operations, Topic, &name);
        if let Err(code) = decision {
            let (name, topic_id) = if by_id { (None, topic.topic_id) } else { (Some(name), Uuid::ZERO) };
            *topic = MetadataResponseTopic { error_code: code.code(), name, topic_id, ..Default::default() };
        }
    }

    permissions.filter_authorized_operations(&mut response.cluster_authorized_operations, Cluster, CLUSTER);
}
