//! ShareFetch and ShareAcknowledge: members of share groups acquire records and acknowledge them (KIP-932).
//!
//! Both need Read on the group, and Read on each topic.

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

use super::fetch::{SCARCE_WAIT_MAX, size};
use super::{HandlerContext, read};
use crate::access::{ClientQuotas, Quota, mute};
use crate::authorizer::Rights;
use crate::share_leader::{Connection, FetchTerms, Listed, Request, ShareLeader};

/// The length of a UUID with its hyphens.
const MEMBER_ID_MAX: usize = 36;

/// The values of `ShareAcquireMode`.
const BATCH_OPTIMIZED: i8 = 0;
const RECORD_LIMIT: i8 = 1;

/// The partitions of either request. Their types differ, but not the names of their fields.
macro_rules! listed {
    ($request:expr) => {{
        let mut listed = Listed::new();
        for topic in &$request.topics {
            for part in &topic.partitions {
                let partition = TopicIdPartition { topic_id: topic.topic_id, partition: part.partition_index };
                let entry = listed.entry(partition).or_insert_with(|| Ok(Acknowledgements::default()));
                for batch in &part.acknowledgement_batches {
                    let Ok(known) = entry else { break };
                    let types = &batch.acknowledge_types;
                    if let Err(error) = known.add(batch.first_offset, batch.last_offset, types, $request.is_renew_ack) {
                        *entry = Err(error);
                    }
                }
            }
        }
        listed
    }};
}

pub(crate) fn fetch(
    broker: &HandlerContext,
    leader: &ShareLeader,
    context: &RequestContext,
    frame: &RequestFrame,
    rights: &Rights,
    quotas: &Arc<ClientQuotas>,
) -> ServiceResponse {
    let Some(request) = read::<ShareFetchRequest>(context, frame) else { return ServiceResponse::CLOSE };
    let member = match member(broker, rights, request.group_id.as_ref(), request.member_id.as_ref()) {
        Ok(member) if has_valid_terms(&request) => member,
        Ok(_) => return context.respond(&reply::fetch::refused(ErrorCode::InvalidRequest)),
        Err(error) => return context.respond(&reply::fetch::refused(error)),
    };
    let quota = quotas.of(Key::Fetch, context);
    let burst = quota.as_ref().map_or(usize::MAX, Quota::burst).max(1);
    let terms = terms(context, frame, &request, &member, burst.min(size(broker.config.numbers.fetch_max_bytes)));
    let deadline = terms.deadline;
    let group = member.group.clone();
    let epoch = request.share_session_epoch;
    let request = Request { member, epoch, rights: rights.clone(), listed: listed!(request), fetch: Some(terms) };
    let feedback = Arc::clone(frame.feedback());
    let answer = leader.submit(request, &feedback);
    let broker = broker.clone();
    let context = context.clone();
    ServiceResponse::later(async move {
        match answer.await {
            Ok(Ok(answer)) => {
                // The records are acquired, so a client that has to wait gets them all the same.
                let bytes = answer.partitions.values().map(|partition| partition.records.len()).sum();
                let wait = quota.map_or(Duration::ZERO, |quota| quota.add(bytes));
                mute(&broker.env, &feedback, &context, wait);
                let mut response = reply::fetch::response(&broker, &context, &group, answer);
                response.throttle_time_ms = i32::try_from(wait.as_millis()).unwrap_or(i32::MAX);
                context.reply(&response)
            }
            Ok(Err(error)) => {
                if error == ErrorCode::ShareSessionLimitReached {
                    // Clients ask again at once.
                    broker.env.sleep_until(deadline).await;
                }
                context.reply(&reply::fetch::refused(error))
            }
            Err(_) => Reply::Close,
        }
    })
}

pub(crate) fn acknowledge(
    broker: &HandlerContext,
    leader: &ShareLeader,
    context: &RequestContext,
    frame: &RequestFrame,
    rights: &Rights,
) -> ServiceResponse {
    let Some(request) = read::<ShareAcknowledgeRequest>(context, frame) else { return ServiceResponse::CLOSE };
    let member = match member(broker, rights, request.group_id.as_ref(), request.member_id.as_ref()) {
        Ok(member) => member,
        Err(error) => return context.respond(&reply::acknowledge::refused(error)),
    };
    let group = member.group.clone();
    let epoch = request.share_session_epoch;
    let request = Request { member, epoch, rights: rights.clone(), listed: listed!(request), fetch: None };
    let answer = leader.submit(request, frame.feedback());
    let broker = broker.clone();
    let context = context.clone();
    ServiceResponse::later(async move {
        match answer.await {
            Ok(Ok(answer)) => context.reply(&reply::acknowledge::response(&broker, &context, &group, answer)),
            Ok(Err(error)) => context.reply(&reply::acknowledge::refused(error)),
            Err(_) => Reply::Close,
        }
    })
}

/// The sender of a request, if it may be served.
fn member(
    broker: &HandlerContext,
    rights: &Rights,
    group: Option<&Str>,
    id: Option<&Str>,
) -> Result<Member, ErrorCode> {
    if !config::share::is_enabled(&broker.image.load()) {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let group = group.ok_or(ErrorCode::InvalidRequest)?;
    rights.need(Operation::Read, Resource::Group, group)?;
    let id = id.filter(|id| (1..=MEMBER_ID_MAX).contains(&id.chars().count())).ok_or(ErrorCode::InvalidRequest)?;
    // Sessions and locks outlive the frame of the request.
    Ok(Member::new(group.detached(), id.detached()))
}

/// A request that renews locks fetches nothing.
fn has_valid_terms(request: &ShareFetchRequest) -> bool {
    let is_fetching = [request.max_wait_ms, request.min_bytes, request.max_bytes, request.max_records] != [0; 4];
    matches!(request.share_acquire_mode, BATCH_OPTIMIZED | RECORD_LIMIT) && !(request.is_renew_ack && is_fetching)
}

fn terms(
    context: &RequestContext,
    frame: &RequestFrame,
    request: &ShareFetchRequest,
    member: &Member,
    bytes_allowed: usize,
) -> FetchTerms {
    let mut forgotten = Vec::new();
    for topic in &request.forgotten_topics_data {
        let topic_id = topic.topic_id;
        forgotten.extend(topic.partitions.iter().map(|&partition| TopicIdPartition { topic_id, partition }));
    }
    let max_bytes = size(request.max_bytes.into()).min(bytes_allowed);
    let max_wait = Config::ms(request.max_wait_ms.max(0).into());
    let is_exact = request.share_acquire_mode == RECORD_LIMIT;
    FetchTerms {
        connection: Connection::of(context),
        forgotten,
        demand: Demand::new(member.id.clone(), request.max_records.into(), request.batch_size.into(), is_exact),
        min_bytes: size(request.min_bytes.into()).min(max_bytes),
        max_bytes,
        arrival: context.arrival,
        deadline: context.arrival + if frame.holds_scarce_memory() { max_wait.min(SCARCE_WAIT_MAX) } else { max_wait },
        memory: frame.reservation(),
    }
}
