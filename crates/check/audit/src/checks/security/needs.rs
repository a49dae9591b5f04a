//! The permissions that each part of a response needs, as Kafka has them.

use std::fmt;

use protocol::{ApiKey, ErrorCode, Str, Uuid, messages as m};

use crate::checks::partitions::produce::header;
use crate::checks::partitions::sessions::Reader;
use crate::checks::requests::exchange::Exchange;
use crate::checks::requests::judge::Guarantee;
use crate::checks::requests::parts::Partitioned;
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip};
use crate::checks::security::committed::Operation::*;
use crate::checks::security::committed::Operation::{self};
use crate::checks::security::committed::Resource::*;
use crate::checks::security::committed::Resource::{self};
use crate::reasons::REFUSED_FIRST;

const TOPIC_DENIED: i16 = ErrorCode::TopicAuthorizationFailed.code();
const CLUSTER_DENIED: i16 = ErrorCode::ClusterAuthorizationFailed.code();

/// An operation on a resource, and the operation on the cluster that may take its place.
#[derive(Clone, Copy, Debug)]
pub struct Right<'a>(pub Operation, pub Resource<'a>, pub Option<Operation>);

impl fmt::Display for Right<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(operation, resource, instead) = self;
        write!(f, "{operation} on {resource}")?;
        if let Some(instead) = instead {
            write!(f, " or {instead} on the cluster")?;
        }
        Ok(())
    }
}

pub const fn on(operation: Operation, resource: Resource<'_>) -> Right<'_> {
    Right(operation, resource, None)
}

/// Takes all permissions that a part needs, and its error code.
type Part<'p> = &'p mut dyn FnMut(&[Right<'_>], i16);

pub fn topic(name: &str, id: Uuid) -> Resource<'_> {
    if name.is_empty() && !id.is_zero() { TopicId(id) } else { Topic(name) }
}

/// Passes the partitions of a list of topics. Each needs an operation on its topic, after some other permissions.
macro_rules! partitions {
    ($part:ident, $topics:expr, $name:ident $($id:ident)?, $parts:ident, [$($before:expr),*] $operation:expr) => {
        for it in &$topics {
            let topic = topic(&it.$name, None$(.or(Some(it.$id)))?.unwrap_or(Uuid::ZERO));
for it in &it.$parts { $part(&[$($before,)* on($operation, topic)], it.error_code); }
        }
    };
}

/// Passes each entry of a list in the response, which needs one right.
macro_rules! each {
    ($x:ident, $part:ident, $response:ident . $list:ident, |$it:ident| $right:expr) => {
        for $it in $x.response.decode::<m::$response>().or_undecoded()?.$list.iter() {
            $part(&[$right], $it.error_code);
        }
    };
}

/// Passes a response with one code, for the permissions that its request needs.
macro_rules! whole {
    ($x:ident, $part:ident, $request:ident, |$it:pat_param| $rights:expr) => {{
        let ($it, response) = $x.decode::<m::$request>()?;
        $part(&$rights, response.error_code);
    }};
}

pub fn parts(x: &Exchange<'_>, part: Part<'_>) -> Ruling {
    match x.request.frame.api {
        ApiKey::Produce => of_produce(x, part)?,
        ApiKey::Fetch => {
            let (request, response) = x.decode::<m::FetchRequest>()?;
            if Reader::of(request, x.request.version).replica.is_none() {
                partitions!(part, response.responses, topic topic_id, partitions, [] Read);
            } else {
                let all = response.responses.iter().flat_map(|it| &it.partitions);
                // A false follower gets the denial of a topic.
                let codes = all.map(|it| if it.error_code == TOPIC_DENIED { CLUSTER_DENIED } else { it.error_code });
                for code in codes {
                    part(&[on(ClusterAction, Cluster)], code);
                }
            }
        }
        ApiKey::ListOffsets => {
            let response: &m::ListOffsetsResponse = x.response.decode().or_undecoded()?;
            partitions!(part, response.topics, name, partitions, [] Describe);
        }
        ApiKey::DeleteRecords => {
            let response: &m::DeleteRecordsResponse = x.response.decode().or_undecoded()?;
            partitions!(part, response.topics, name, partitions, [] Delete);
        }
        ApiKey::DescribeProducers => {
            let response: &m::DescribeProducersResponse = x.response.decode().or_undecoded()?;
            partitions!(part, response.topics, name, partitions, [] Read);
        }
        ApiKey::OffsetForLeaderEpoch => {
            for topic in &x.response.decode::<m::OffsetForLeaderEpochResponse>().or_undecoded()?.topics {
                let right = Right(Describe, Topic(&topic.topic), Some(ClusterAction));
                for it in &topic.partitions {
                    part(&[right], it.error_code);
                }
            }
        }
        ApiKey::Metadata => {
            let (request, response) = x.decode::<m::MetadataRequest>()?;
            for it in &response.topics {
                let topic = topic(text(it.name.as_ref()), it.topic_id);
                // Whatever its code is, an entry with more than its request has describes the topic.
                let tells = !it.partitions.is_empty() || it.name.is_some() && !it.topic_id.is_zero();
                let code = if tells || request.topics.is_none() { 0 } else { it.error_code };
                let may_create = request.allow_auto_topic_creation && code == TOPIC_DENIED;
                part(&[on(Describe, topic), Right(Create, topic, Some(Create))][..=usize::from(may_create)], code);
            }
        }
        ApiKey::DescribeTopicPartitions => {
            each!(x, part, DescribeTopicPartitionsResponse.topics, |it| on(Describe, Topic(text(it.name.as_ref()))));
        }
        _ => return of_groups(x, part),
    }
    Ok(())
}

fn of_produce(x: &Exchange<'_>, part: Part<'_>) -> Ruling {
    let (request, response) = x.decode::<m::ProduceRequest>()?;
    let is_transactional = request.parts().filter_map(|(_, it)| header(it)).any(|it| it.is_transactional());
    for (key, result) in response.parts() {
        let writes = on(Write, topic(&key.name, key.id));
        let code = result.error_code;
        match &request.transactional_id {
            Some(id) if is_transactional => part(&[on(Write, TransactionalId(id)), writes], code),
            None if is_transactional && code == ErrorCode::TransactionalIdAuthorizationFailed.code() => {
                x.exempt(Guarantee::Acl, REFUSED_FIRST);
            }
            _ => part(&[writes], code),
        }
    }
    Ok(())
}

fn text(name: Option<&Str>) -> &str {
    name.map_or("", |name| name)
}

fn of_groups(x: &Exchange<'_>, part: Part<'_>) -> Ruling {
    match x.request.frame.api {
        ApiKey::FindCoordinator => {
            let (request, response) = x.decode::<m::FindCoordinatorRequest>()?;
            let kind = match request.key_type {
                0 => Group,
                1 => TransactionalId,
                _ => return Err(Skip::NoItem),
            };
            let only = (x.request.version < 4).then_some((&request.key, response.error_code));
            for (key, code) in response.coordinators.iter().map(|it| (&it.key, it.error_code)).chain(only) {
                part(&[on(Describe, kind(key))], code);
            }
        }
        ApiKey::JoinGroup => whole!(x, part, JoinGroupRequest, |it| [on(Read, Group(&it.group_id))]),
        ApiKey::SyncGroup => whole!(x, part, SyncGroupRequest, |it| [on(Read, Group(&it.group_id))]),
        ApiKey::Heartbeat => whole!(x, part, HeartbeatRequest, |it| [on(Read, Group(&it.group_id))]),
        ApiKey::LeaveGroup => whole!(x, part, LeaveGroupRequest, |it| [on(Read, Group(&it.group_id))]),
        ApiKey::ConsumerGroupHeartbeat => whole!(x, part, ConsumerGroupHeartbeatRequest, |it| {
            let topics = it.subscribed_topic_names.iter().flatten().map(|name| on(Describe, Topic(name)));
            Vec::from_iter(topics.chain([on(Read, Group(&it.group_id))]))
        }),
        ApiKey::OffsetCommit => {
            let (request, response) = x.decode::<m::OffsetCommitRequest>()?;
            partitions!(part, response.topics, name topic_id, partitions, [on(Read, Group(&request.group_id))] Read);
        }
        ApiKey::OffsetDelete => {
            let (request, response) = x.decode::<m::OffsetDeleteRequest>()?;
            part(&[on(Delete, Group(&request.group_id))], response.error_code);
            partitions!(part, response.topics, name, partitions, [] Read);
        }
        ApiKey::OffsetFetch => {
            let (request, response) = x.decode::<m::OffsetFetchRequest>()?;
            let only = on(Describe, Group(&request.group_id));
            if (2..8).contains(&x.request.version) {
                part(&[only], response.error_code);
            }
            partitions!(part, response.topics, name, partitions, [only] Describe);
            for group in &response.groups {
                part(&[on(Describe, Group(&group.group_id))], group.error_code);
                partitions!(part, group.topics, name topic_id, partitions, [] Describe);
            }
        }
        ApiKey::DescribeGroups => each!(x, part, DescribeGroupsResponse.groups, |it| on(Describe, Group(&it.group_id))),
        ApiKey::ConsumerGroupDescribe => {
            for it in &x.response.decode::<m::ConsumerGroupDescribeResponse>().or_undecoded()?.groups {
                let assigned = it.members.iter().flat_map(|it| &it.assignment.topic_partitions).map(|it| it.topic_id);
                // A denial does not tell which topic is hidden.
                let mut topics = Vec::from_iter(assigned);
                if it.error_code == TOPIC_DENIED {
                    topics.extend(x.model.topics.keys());
                }
                let resources = topics.into_iter().map(TopicId).chain([Group(&it.group_id)]);
                part(&Vec::from_iter(resources.map(|resource| on(Describe, resource))), it.error_code);
            }
        }
        ApiKey::DeleteGroups => each!(x, part, DeleteGroupsResponse.results, |it| on(Delete, Group(&it.group_id))),
        ApiKey::ListGroups => {
            for it in &x.response.decode::<m::ListGroupsResponse>().or_undecoded()?.groups {
                part(&[Right(Describe, Group(&it.group_id), Some(Describe))], 0);
            }
        }
        _ => return of_share_groups(x, part),
    }
    Ok(())
}

fn of_share_groups(x: &Exchange<'_>, part: Part<'_>) -> Ruling {
    match x.request.frame.api {
        ApiKey::ShareGroupHeartbeat => whole!(x, part, ShareGroupHeartbeatRequest, |it| {
            let topics = it.subscribed_topic_names.iter().flatten().map(|name| on(Describe, Topic(name)));
            Vec::from_iter(topics.chain([on(Read, Group(&it.group_id))]))
        }),
        ApiKey::ShareGroupDescribe => {
            let groups = &x.response.decode::<m::ShareGroupDescribeResponse>().or_undecoded()?.groups;
            // A denial does not tell which topic is hidden.
            for it in groups.iter().filter(|it| it.error_code != TOPIC_DENIED) {
                let assigned = it.members.iter().flat_map(|it| &it.assignment.topic_partitions);
                let resources = assigned.map(|it| TopicId(it.topic_id)).chain([Group(&it.group_id)]);
                part(&Vec::from_iter(resources.map(|resource| on(Describe, resource))), it.error_code);
            }
        }
        ApiKey::ShareFetch => {
            let (request, response) = x.decode::<m::ShareFetchRequest>()?;
            part(&[on(Read, Group(request.group_id.as_ref().or_no_item()?))], response.error_code);
            for topic in &response.responses {
                // A partition that is only acknowledged has no error of a fetch.
                for it in topic.partitions.iter().filter(|it| it.error_code != 0 || !it.acquired_records.is_empty()) {
                    part(&[on(Read, TopicId(topic.topic_id))], it.error_code);
                }
            }
        }
        ApiKey::ShareAcknowledge => {
            let (request, response) = x.decode::<m::ShareAcknowledgeRequest>()?;
            part(&[on(Read, Group(request.group_id.as_ref().or_no_item()?))], response.error_code);
            for topic in &response.responses {
                for it in &topic.partitions {
                    part(&[on(Read, TopicId(topic.topic_id))], it.error_code);
                }
            }
        }
        ApiKey::DescribeShareGroupOffsets => {
            for group in &x.response.decode::<m::DescribeShareGroupOffsetsResponse>().or_undecoded()?.groups {
                part(&[on(Describe, Group(&group.group_id))], group.error_code);
                partitions!(part, group.topics, topic_name, partitions, [] Describe);
            }
        }
        ApiKey::AlterShareGroupOffsets => {
            let (request, response) = x.decode::<m::AlterShareGroupOffsetsRequest>()?;
            part(&[on(Read, Group(&request.group_id))], response.error_code);
            partitions!(part, response.responses, topic_name, partitions, [] Read);
        }
        ApiKey::DeleteShareGroupOffsets => {
            whole!(x, part, DeleteShareGroupOffsetsRequest, |it| [on(Delete, Group(&it.group_id))]);
            each!(x, part, DeleteShareGroupOffsetsResponse.responses, |it| on(Read, Topic(&it.topic_name)));
        }
        _ => return of_transactions(x, part),
    }
    Ok(())
}

fn of_transactions(x: &Exchange<'_>, part: Part<'_>) -> Ruling {
    let writes = |id| on(Write, TransactionalId(id));
    match x.request.frame.api {
        ApiKey::InitProducerId => {
            whole!(x, part, InitProducerIdRequest, |it| [writes(it.transactional_id.as_ref().or_no_item()?)])
        }
        ApiKey::EndTxn => whole!(x, part, EndTxnRequest, |it| [writes(&it.transactional_id)]),
        ApiKey::AddOffsetsToTxn => {
            whole!(x, part, AddOffsetsToTxnRequest, |it| [writes(&it.transactional_id), on(Read, Group(&it.group_id))]);
        }
        ApiKey::AddPartitionsToTxn if x.request.version >= 4 => {
            whole!(x, part, AddPartitionsToTxnRequest, |_| [on(ClusterAction, Cluster)]);
        }
        ApiKey::AddPartitionsToTxn => {
            let (request, response) = x.decode::<m::AddPartitionsToTxnRequest>()?;
            for topic in &response.results_by_topic_v3_and_below {
                let permissions = [writes(&request.v3_and_below_transactional_id), on(Write, Topic(&topic.name))];
                for it in &topic.results_by_partition {
                    part(&permissions, it.partition_error_code);
                }
            }
        }
        ApiKey::TxnOffsetCommit => {
            let (request, response) = x.decode::<m::TxnOffsetCommitRequest>()?;
            let id = writes(&request.transactional_id);
            let group = on(Read, Group(&request.group_id));
            partitions!(part, response.topics, name, partitions, [id, group] Read);
        }
        ApiKey::DescribeTransactions => {
            for it in &x.response.decode::<m::DescribeTransactionsResponse>().or_undecoded()?.transaction_states {
                part(&[on(Describe, TransactionalId(&it.transactional_id))], it.error_code);
                for it in &it.topics {
                    part(&[on(Describe, Topic(&it.topic))], 0);
                }
            }
        }
        ApiKey::ListTransactions => {
            for it in &x.response.decode::<m::ListTransactionsResponse>().or_undecoded()?.transaction_states {
                part(&[on(Describe, TransactionalId(&it.transactional_id))], 0);
            }
        }
        _ => return of_administration(x, part),
    }
    Ok(())
}

fn of_administration(x: &Exchange<'_>, part: Part<'_>) -> Ruling {
    let config = |operation, kind: i8, name| match kind {
        2 => on(operation, Topic(name)),
        32 => on(operation, Group(name)),
        _ => on(operation, Cluster),
    };
    match x.request.frame.api {
        ApiKey::CreateTopics => {
            each!(x, part, CreateTopicsResponse.topics, |it| Right(Create, Topic(&it.name), Some(Create)));
        }
        ApiKey::CreatePartitions => each!(x, part, CreatePartitionsResponse.results, |it| on(Alter, Topic(&it.name))),
        ApiKey::DeleteTopics => {
            for it in &x.response.decode::<m::DeleteTopicsResponse>().or_undecoded()?.responses {
                let topic = topic(text(it.name.as_ref()), it.topic_id);
                let exists = it.error_code != ErrorCode::UnknownTopicOrPartition.code();
                let permissions = [Describe, Delete].map(|operation| Right(operation, topic, Some(Delete)));
                part(&permissions[..=usize::from(exists)], it.error_code);
            }
        }
        ApiKey::DescribeConfigs => each!(x, part, DescribeConfigsResponse.results, |it| {
            config(DescribeConfigs, it.resource_type, &it.resource_name)
        }),
        ApiKey::AlterConfigs => each!(x, part, AlterConfigsResponse.responses, |it| {
            config(AlterConfigs, it.resource_type, &it.resource_name)
        }),
        ApiKey::IncrementalAlterConfigs => each!(x, part, IncrementalAlterConfigsResponse.responses, |it| {
            config(AlterConfigs, it.resource_type, &it.resource_name)
        }),
        ApiKey::CreateAcls => each!(x, part, CreateAclsResponse.results, |it| on(Alter, Cluster)),
        ApiKey::DeleteAcls => each!(x, part, DeleteAclsResponse.filter_results, |it| on(Alter, Cluster)),
        ApiKey::AlterClientQuotas => each!(x, part, AlterClientQuotasResponse.entries, |it| on(AlterConfigs, Cluster)),
        ApiKey::AlterUserScramCredentials => {
            each!(x, part, AlterUserScramCredentialsResponse.results, |it| on(Alter, Cluster));
        }
        _ => {}
    }
    Ok(())
}
