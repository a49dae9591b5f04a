//! ShareFetch and ShareAcknowledge: the members of share groups acquire records and acknowledge them (KIP-932).
//!
//! Both requests require Read on the group and on each topic. The handlers validate a request and pass it to the
//! [`ShareLeader`].

mod reply;

use std::sync::Arc;
use std::time::Duration;

use config::Config;
use coordinator::share_partition::{Acknowledgements, Demand, Member};
use protocol::messages::{ShareAcknowledgeRequest, ShareFetchRequest};
use protocol::{ErrorCode, Str, TopicIdPartition};
use security::acl::{Operation, Resource};
use security::quota::Key;
use transport::server::{Reply, RequestContext, RequestFrame, ServiceResponse};

use super::fetch::{MAX_WAIT_WHEN_MEMORY_IS_SCARCE, non_negative_size};
use super::{HandlerContext, decode_request};
use crate::access::{ClientQuotas, Quota, mute_connection};
use crate::authorizer::Permissions;
use crate::share_leader::{Connection, FetchParams, ListedPartitions, Request, ShareLeader};

/// The maximum length of a member ID, which is that of a UUID with hyphens.
const MAX_MEMBER_ID_CHARS: usize = 36;

/// The values of `ShareAcquireMode`.
const BATCH_OPTIMIZED: i8 = 0;
const RECORD_LIMIT: i8 = 1;

/// Collects the partitions of a request with their acknowledgements. This is a macro because the two requests have the
/// same field names but different types.
macro_rules! listed_partitions {
    ($request:expr) => {{
        let mut listed = ListedPartitions::new();
        for topic in &$request.topics {
            for part in &topic.partitions {
                let partition = TopicIdPartition { topic_id: topic.topic_id, partition: part.partition_index };
                let entry = listed.entry(partition).or_insert_with(|| Ok(Acknowledgements::default()));
                for batch in &part.acknowledgement_batches {
                    let Ok(acknowledgements) = entry else { break };
                    let types = &batch.acknowledge_types;
                    if let Err(error) =
                        acknowledgements.add(batch.first_offset, batch.last_offset, types, $request.is_renew_ack)
                    {
                        *entry = Err(error);
                    }
                }
            }
        }
        listed
    }};
}

pub(crate) fn handle_fetch(
    broker: &HandlerContext,
    leader: &ShareLeader,
    context: &RequestContext,
    frame: &RequestFrame,
    permissions: &Permissions,
    quotas: &Arc<ClientQuotas>,
) -> ServiceResponse {
    let Some(request) = decode_request::<ShareFetchRequest>(context, frame) else { return ServiceResponse::CLOSE };
    let member = match authorize_member(broker, permissions, request.group_id.as_ref(), request.member_id.as_ref()) {
        Ok(member) if has_valid_params(&request) => member,
        Ok(_) => return context.respond(&reply::fetch::error_response(ErrorCode::InvalidRequest)),
        Err(error) => return context.respond(&reply::fetch::error_response(error)),
    };

    let quota = quotas.find_quota(Key::Fetch, context);
    let burst = quota.as_ref().map_or(usize::MAX, Quota::max_burst).max(1);
    let params = fetch_params(
        context,
        frame,
        &request,
        &member,
        burst.min(non_negative_size(broker.config.numbers.fetch_max_bytes)),
    );
    let deadline = params.deadline;

    let group = member.group.clone();
    let epoch = request.share_session_epoch;
    let request = Request {
        member,
        epoch,
        permissions: permissions.clone(),
        listed: listed_partitions!(request),
        fetch: Some(params),
    };
    let feedback = Arc::clone(frame.feedback());
    let result = leader.submit(request, &feedback);

    let broker = broker.clone();
    let context = context.clone();
    ServiceResponse::later(async move {
        match result.await {
            Ok(Ok(result)) => {
                // The records are already acquired, so unlike with Fetch, a throttled client still gets them.
                let bytes = result.partitions.values().map(|partition| partition.records.len()).sum();
                let throttle_time = quota.map_or(Duration::ZERO, |quota| quota.record(bytes));
                mute_connection(&broker.env, &feedback, &context, throttle_time);

                let mut response = reply::fetch::build_response(&broker, &context, &group, result);
                response.throttle_time_ms = i32::try_from(throttle_time.as_millis()).unwrap_or(i32::MAX);
                context.reply(&response)
            }
            Ok(Err(error)) => {
                if error == ErrorCode::ShareSessionLimitReached {
                    // Delay the error, because clients retry it without a backoff.
                    broker.env.sleep_until(deadline).await;
                }
                context.reply(&reply::fetch::error_response(error))
            }
            Err(_) => Reply::Close,
        }
    })
}

pub(crate) fn handle_acknowledge(
    broker: &HandlerContext,
    leader: &ShareLeader,
    context: &RequestContext,
    frame: &RequestFrame,
    permissions: &Permissions,
) -> ServiceResponse {
    let Some(request) = decode_request::<ShareAcknowledgeRequest>(context, frame) else {
        return ServiceResponse::CLOSE;
    };
    let member = match authorize_member(broker, permissions, request.group_id.as_ref(), request.member_id.as_ref()) {
        Ok(member) => member,
        Err(error) => return context.respond(&reply::acknowledge::error_response(error)),
    };

    let group = member.group.clone();
    let epoch = request.share_session_epoch;
    let request =
        Request { member, epoch, permissions: permissions.clone(), listed: listed_partitions!(request), fetch: None };
    let result = leader.submit(request, frame.feedback());

    let broker = broker.clone();
    let context = context.clone();
    ServiceResponse::later(async move {
        match result.await {
            Ok(Ok(result)) => context.reply(&reply::acknowledge::build_response(&broker, &context, &group, result)),
            Ok(Err(error)) => context.reply(&reply::acknowledge::error_response(error)),
            Err(_) => Reply::Close,
        }
    })
}

/// Identifies the member that sent a request. Fails if share groups are disabled, if an ID is invalid, or if the sender
/// lacks Read on the group.
fn authorize_member(
    broker: &HandlerContext,
    permissions: &Permissions,
    group: Option<&Str>,
    id: Option<&Str>,
) -> Result<Member, ErrorCode> {
    if !config::share::is_enabled(&broker.image.load()) {
        return Err(ErrorCode::UnsupportedVersion);
    }

    let group = group.ok_or(ErrorCode::InvalidRequest)?;
    permissions.authorize(Operation::Read, Resource::Group, group)?;
    let id =
        id.filter(|id| (1..=MAX_MEMBER_ID_CHARS).contains(&id.chars().count())).ok_or(ErrorCode::InvalidRequest)?;

    // Sessions and locks outlive the request, so they need copies that do not pin the request's buffer.
    Ok(Member::new(group.detached(), id.detached()))
}

/// Checks the acquire mode, and that a request which renews locks does not also fetch records.
fn has_valid_params(request: &ShareFetchRequest) -> bool {
    let is_fetching = [request.max_wait_ms, request.min_bytes, request.max_bytes, request.max_records] != [0; 4];
    matches!(request.share_acquire_mode, BATCH_OPTIMIZED | RECORD_LIMIT) && !(request.is_renew_ack && is_fetching)
}

fn fetch_params(
    context: &RequestContext,
    frame: &RequestFrame,
    request: &ShareFetchRequest,
    member: &Member,
    bytes_allowed: usize,
) -> FetchParams {
    let mut forgotten = Vec::new();
    for topic in &request.forgotten_topics_data {
        let topic_id = topic.topic_id;
        forgotten.extend(topic.partitions.iter().map(|&partition| TopicIdPartition { topic_id, partition }));
    }

    let max_bytes = non_negative_size(request.max_bytes.into()).min(bytes_allowed);
    let max_wait = Config::ms(request.max_wait_ms.max(0).into());
    let is_exact = request.share_acquire_mode == RECORD_LIMIT;
    FetchParams {
        connection: Connection::of(context),
        forgotten,
        demand: Demand::new(member.id.clone(), request.max_records.into(), request.batch_size.into(), is_exact),
        min_bytes: non_negative_size(request.min_bytes.into()).min(max_bytes),
        max_bytes,
        arrival: context.arrival,
        deadline: context.arrival
            + if frame.holds_scarce_memory() { max_wait.min(MAX_WAIT_WHEN_MEMORY_IS_SCARCE) } else { max_wait },
        memory: frame.reservation(),
    }
}
