//! Lists the permissions that Kafka requires for each entry of a response, such as a partition, a topic or a group.

use std::fmt;

use protocol::{ApiKey, ErrorCode, Str, Uuid, messages as m};

use crate::checks::partitions::produce::first_batch_header;
use crate::checks::partitions::sessions::Fetcher;
use crate::checks::security::committed::Operation::*;
use crate::checks::security::committed::Resource::*;
use crate::checks::security::committed::{CONFIG_RESOURCE_GROUP, CONFIG_RESOURCE_TOPIC, Operation, Resource};
use crate::protocol_rule::context::Guarantee;
use crate::protocol_rule::exchange::Exchange;
use crate::protocol_rule::partitions::Partitioned;
use crate::protocol_rule::skip::{OrSkip, RuleResult, Skip};
use crate::reasons::REFUSED_FIRST;

const TOPIC_DENIED: i16 = ErrorCode::TopicAuthorizationFailed.code();
const CLUSTER_DENIED: i16 = ErrorCode::ClusterAuthorizationFailed.code();

/// The `KeyType` of FindCoordinator.
const KEY_TYPE_GROUP: i8 = 0;
const KEY_TYPE_TRANSACTION: i8 = 1;

/// The permission for an operation on a resource.
#[derive(Clone, Copy, Debug)]
pub struct Permission<'a> {
    pub operation: Operation,
    pub resource: Resource<'a>,
    /// An operation on the cluster that is sufficient as well. For example, CREATE on the cluster covers every topic.
    pub cluster_alternative: Option<Operation>,
}

impl Permission<'_> {
    const fn or_on_cluster(self, operation: Operation) -> Self {
        Self { cluster_alternative: Some(operation), ..self }
    }
}

impl fmt::Display for Permission<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} on {}", self.operation, self.resource)?;
        if let Some(instead) = self.cluster_alternative {
            write!(f, " or {instead} on the cluster")?;
        }
        Ok(())
    }
}

pub(crate) const fn permission(operation: Operation, resource: Resource<'_>) -> Permission<'_> {
    Permission { operation, resource, cluster_alternative: None }
}

/// Receives, for one entry of a response, all permissions that the entry requires and its error code.
type Visitor<'p> = &'p mut dyn FnMut(&[Permission<'_>], i16);

/// A topic by its name, or by its id if the message has no name.
pub(crate) fn topic_resource(name: &str, id: Uuid) -> Resource<'_> {
    if name.is_empty() && !id.is_zero() { TopicId(id) } else { Topic(name) }
}

/// Visits each partition in a list of topics. A partition requires the permissions in brackets, and `$operation` on its
/// topic. `$name`, `$id` and `$partitions` are the fields of a topic.
macro_rules! visit_partitions {
    ($visit:ident, $topics:expr, $name:ident $($id:ident)?, $partitions:ident, [$($before:expr),*] $operation:expr) => {
        for topic in &$topics {
            let resource = topic_resource(&topic.$name, None$(.or(Some(topic.$id)))?.unwrap_or(Uuid::ZERO));
            for partition in &topic.$partitions {
                $visit(&[$($before,)* permission($operation, resource)], partition.error_code);
            }
        }
    };
}

/// Visits each entry of a list in the response. An entry requires one permission.
macro_rules! visit_list {
    ($exchange:ident, $visit:ident, $response:ident . $list:ident, |$it:ident| $required:expr) => {
        for $it in $exchange.response.decode::<m::$response>().or_undecodable()?.$list.iter() {
            $visit(&[$required], $it.error_code);
        }
    };
}

/// Visits a response that has a single error code. The required permissions depend on the request.
macro_rules! visit_response {
    ($exchange:ident, $visit:ident, $request:ident, |$it:pat_param| $required:expr) => {{
        let ($it, response) = $exchange.decode::<m::$request>()?;
        $visit(&$required, response.error_code);
    }};
}

/// Calls `visit` for each entry of the exchange's response. APIs that are not listed here are not checked.
pub(crate) fn visit_entries(exchange: &Exchange<'_>, visit: Visitor<'_>) -> RuleResult {
    match exchange.request.frame.api {
        ApiKey::Produce => visit_produce(exchange, visit)?,
        ApiKey::Fetch => {
            let (request, response) = exchange.decode::<m::FetchRequest>()?;
            if Fetcher::of(request, exchange.request.version).replica.is_none() {
                visit_partitions!(visit, response.responses, topic topic_id, partitions, [] Read);
            } else {
                let all = response.responses.iter().flat_map(|it| &it.partitions);
                // As in Kafka, a follower without CLUSTER_ACTION gets TOPIC_AUTHORIZATION_FAILED for each partition.
                let codes = all.map(|it| if it.error_code == TOPIC_DENIED { CLUSTER_DENIED } else { it.error_code });
                for code in codes {
                    visit(&[permission(ClusterAction, Cluster)], code);
                }
            }
        }
        ApiKey::ListOffsets => {
            let response: &m::ListOffsetsResponse = exchange.response.decode().or_undecodable()?;
            visit_partitions!(visit, response.topics, name, partitions, [] Describe);
        }
        ApiKey::DeleteRecords => {
            let response: &m::DeleteRecordsResponse = exchange.response.decode().or_undecodable()?;
            visit_partitions!(visit, response.topics, name, partitions, [] Delete);
        }
        ApiKey::DescribeProducers => {
            let response: &m::DescribeProducersResponse = exchange.response.decode().or_undecodable()?;
            visit_partitions!(visit, response.topics, name, partitions, [] Read);
        }
        ApiKey::OffsetForLeaderEpoch => {
            for topic in &exchange.response.decode::<m::OffsetForLeaderEpochResponse>().or_undecodable()?.topics {
                let required = permission(Describe, Topic(&topic.topic)).or_on_cluster(ClusterAction);
                for it in &topic.partitions {
                    visit(&[required], it.error_code);
                }
            }
        }
        ApiKey::Metadata => {
            let (request, response) = exchange.decode::<m::MetadataRequest>()?;
            for it in &response.topics {
                let topic = topic_resource(name_or_empty(it.name.as_ref()), it.topic_id);
                // An entry with partitions, or with both name and id, reveals the topic whatever its error code is.
                let reveals_topic = !it.partitions.is_empty() || it.name.is_some() && !it.topic_id.is_zero();
                let code = if reveals_topic || request.topics.is_none() { 0 } else { it.error_code };
                // With automatic topic creation, a missing CREATE permission also justifies the denial.
                if request.allow_auto_topic_creation && code == TOPIC_DENIED {
                    visit(&[permission(Describe, topic), permission(Create, topic).or_on_cluster(Create)], code);
                } else {
                    visit(&[permission(Describe, topic)], code);
                }
            }
        }
        ApiKey::DescribeTopicPartitions => {
            visit_list!(exchange, visit, DescribeTopicPartitionsResponse.topics, |it| permission(
                Describe,
                Topic(name_or_empty(it.name.as_ref()))
            ));
        }
        _ => return visit_group_apis(exchange, visit),
    }
    Ok(())
}

fn visit_produce(exchange: &Exchange<'_>, visit: Visitor<'_>) -> RuleResult {
    let (request, response) = exchange.decode::<m::ProduceRequest>()?;
    let is_transactional = request.parts().filter_map(|(_, it)| first_batch_header(it)).any(|it| it.is_transactional());
    for (key, result) in response.parts() {
        let write_permission = permission(Write, topic_resource(&key.name, key.id));
        let code = result.error_code;
        match &request.transactional_id {
            Some(id) if is_transactional => visit(&[permission(Write, TransactionalId(id)), write_permission], code),
            // A transactional batch without a transactional id is rejected before any ACL is consulted.
            None if is_transactional && code == ErrorCode::TransactionalIdAuthorizationFailed.code() => {
                exchange.exempt(Guarantee::Authorized, REFUSED_FIRST);
            }
            _ => visit(&[write_permission], code),
        }
    }
    Ok(())
}

fn name_or_empty(name: Option<&Str>) -> &str {
    name.map_or("", |name| name)
}

fn visit_group_apis(exchange: &Exchange<'_>, visit: Visitor<'_>) -> RuleResult {
    match exchange.request.frame.api {
        ApiKey::FindCoordinator => {
            let (request, response) = exchange.decode::<m::FindCoordinatorRequest>()?;
            let kind = match request.key_type {
                KEY_TYPE_GROUP => Group,
                KEY_TYPE_TRANSACTION => TransactionalId,
                _ => return Err(Skip::NotApplicable),
            };
            // Before version 4, the request has a single key instead of a list.
            let single = (exchange.request.version < 4).then_some((&request.key, response.error_code));
            for (key, code) in response.coordinators.iter().map(|it| (&it.key, it.error_code)).chain(single) {
                visit(&[permission(Describe, kind(key))], code);
            }
        }
        ApiKey::JoinGroup => {
            visit_response!(exchange, visit, JoinGroupRequest, |it| [permission(Read, Group(&it.group_id))])
        }
        ApiKey::SyncGroup => {
            visit_response!(exchange, visit, SyncGroupRequest, |it| [permission(Read, Group(&it.group_id))])
        }
        ApiKey::Heartbeat => {
            visit_response!(exchange, visit, HeartbeatRequest, |it| [permission(Read, Group(&it.group_id))])
        }
        ApiKey::LeaveGroup => {
            visit_response!(exchange, visit, LeaveGroupRequest, |it| [permission(Read, Group(&it.group_id))])
        }
        ApiKey::ConsumerGroupHeartbeat => visit_response!(exchange, visit, ConsumerGroupHeartbeatRequest, |it| {
            let topics = it.subscribed_topic_names.iter().flatten().map(|name| permission(Describe, Topic(name)));
            Vec::from_iter(topics.chain([permission(Read, Group(&it.group_id))]))
        }),
        ApiKey::OffsetCommit => {
            let (request, response) = exchange.decode::<m::OffsetCommitRequest>()?;
            let group = permission(Read, Group(&request.group_id));
            visit_partitions!(visit, response.topics, name topic_id, partitions, [group] Read);
        }
        ApiKey::OffsetDelete => {
            let (request, response) = exchange.decode::<m::OffsetDeleteRequest>()?;
            visit(&[permission(Delete, Group(&request.group_id))], response.error_code);
            visit_partitions!(visit, response.topics, name, partitions, [] Read);
        }
        ApiKey::OffsetFetch => {
            let (request, response) = exchange.decode::<m::OffsetFetchRequest>()?;
            // Before version 8 the request has a single group, and from version 2 on that group has an error code.
            let single = permission(Describe, Group(&request.group_id));
            if (2..8).contains(&exchange.request.version) {
                visit(&[single], response.error_code);
            }
            visit_partitions!(visit, response.topics, name, partitions, [single] Describe);
            for group in &response.groups {
                visit(&[permission(Describe, Group(&group.group_id))], group.error_code);
                visit_partitions!(visit, group.topics, name topic_id, partitions, [] Describe);
            }
        }
        ApiKey::DescribeGroups => {
            visit_list!(exchange, visit, DescribeGroupsResponse.groups, |it| permission(Describe, Group(&it.group_id)))
        }
        ApiKey::ConsumerGroupDescribe => {
            for it in &exchange.response.decode::<m::ConsumerGroupDescribeResponse>().or_undecodable()?.groups {
                let assigned = it.members.iter().flat_map(|it| &it.assignment.topic_partitions).map(|it| it.topic_id);
                // The denial does not say which topic is forbidden, so any topic may justify it.
                let mut topics = Vec::from_iter(assigned);
                if it.error_code == TOPIC_DENIED {
                    topics.extend(exchange.model.topics.keys());
                }
                let resources = topics.into_iter().map(TopicId).chain([Group(&it.group_id)]);
                visit(&Vec::from_iter(resources.map(|resource| permission(Describe, resource))), it.error_code);
            }
        }
        ApiKey::DeleteGroups => {
            visit_list!(exchange, visit, DeleteGroupsResponse.results, |it| permission(Delete, Group(&it.group_id)))
        }
        ApiKey::ListGroups => {
            for it in &exchange.response.decode::<m::ListGroupsResponse>().or_undecodable()?.groups {
                visit(&[permission(Describe, Group(&it.group_id)).or_on_cluster(Describe)], 0);
            }
        }
        _ => return visit_share_group_apis(exchange, visit),
    }
    Ok(())
}

fn visit_share_group_apis(exchange: &Exchange<'_>, visit: Visitor<'_>) -> RuleResult {
    match exchange.request.frame.api {
        ApiKey::ShareGroupHeartbeat => visit_response!(exchange, visit, ShareGroupHeartbeatRequest, |it| {
            let topics = it.subscribed_topic_names.iter().flatten().map(|name| permission(Describe, Topic(name)));
            Vec::from_iter(topics.chain([permission(Read, Group(&it.group_id))]))
        }),
        ApiKey::ShareGroupDescribe => {
            let groups = &exchange.response.decode::<m::ShareGroupDescribeResponse>().or_undecodable()?.groups;
            // A denial does not say which topic is forbidden, so it is not checked.
            for it in groups.iter().filter(|it| it.error_code != TOPIC_DENIED) {
                let assigned = it.members.iter().flat_map(|it| &it.assignment.topic_partitions);
                let resources = assigned.map(|it| TopicId(it.topic_id)).chain([Group(&it.group_id)]);
                visit(&Vec::from_iter(resources.map(|resource| permission(Describe, resource))), it.error_code);
            }
        }
        ApiKey::ShareFetch => {
            let (request, response) = exchange.decode::<m::ShareFetchRequest>()?;
            visit(&[permission(Read, Group(request.group_id.as_ref().or_not_applicable()?))], response.error_code);
            for topic in &response.responses {
                // Skip a partition that only carried acknowledgements: its fetch error code is zero, but nothing was
                // read.
                for it in topic.partitions.iter().filter(|it| it.error_code != 0 || !it.acquired_records.is_empty()) {
                    visit(&[permission(Read, TopicId(topic.topic_id))], it.error_code);
                }
            }
        }
        ApiKey::ShareAcknowledge => {
            let (request, response) = exchange.decode::<m::ShareAcknowledgeRequest>()?;
            visit(&[permission(Read, Group(request.group_id.as_ref().or_not_applicable()?))], response.error_code);
            for topic in &response.responses {
                for it in &topic.partitions {
                    visit(&[permission(Read, TopicId(topic.topic_id))], it.error_code);
                }
            }
        }
        ApiKey::DescribeShareGroupOffsets => {
            for group in &exchange.response.decode::<m::DescribeShareGroupOffsetsResponse>().or_undecodable()?.groups {
                visit(&[permission(Describe, Group(&group.group_id))], group.error_code);
                visit_partitions!(visit, group.topics, topic_name, partitions, [] Describe);
            }
        }
        ApiKey::AlterShareGroupOffsets => {
            let (request, response) = exchange.decode::<m::AlterShareGroupOffsetsRequest>()?;
            visit(&[permission(Read, Group(&request.group_id))], response.error_code);
            visit_partitions!(visit, response.responses, topic_name, partitions, [] Read);
        }
        ApiKey::DeleteShareGroupOffsets => {
            visit_response!(exchange, visit, DeleteShareGroupOffsetsRequest, |it| [permission(
                Delete,
                Group(&it.group_id)
            )]);
            visit_list!(exchange, visit, DeleteShareGroupOffsetsResponse.responses, |it| permission(
                Read,
                Topic(&it.topic_name)
            ));
        }
        _ => return visit_transaction_apis(exchange, visit),
    }
    Ok(())
}

fn visit_transaction_apis(exchange: &Exchange<'_>, visit: Visitor<'_>) -> RuleResult {
    let write_permission = |id| permission(Write, TransactionalId(id));
    match exchange.request.frame.api {
        ApiKey::InitProducerId => {
            visit_response!(exchange, visit, InitProducerIdRequest, |it| [write_permission(
                it.transactional_id.as_ref().or_not_applicable()?
            )])
        }
        ApiKey::EndTxn => {
            visit_response!(exchange, visit, EndTxnRequest, |it| [write_permission(&it.transactional_id)])
        }
        ApiKey::AddOffsetsToTxn => {
            visit_response!(exchange, visit, AddOffsetsToTxnRequest, |it| [
                write_permission(&it.transactional_id),
                permission(Read, Group(&it.group_id))
            ]);
        }
        // From version 4 on, only brokers send this request.
        ApiKey::AddPartitionsToTxn if exchange.request.version >= 4 => {
            visit_response!(exchange, visit, AddPartitionsToTxnRequest, |_| [permission(ClusterAction, Cluster)]);
        }
        ApiKey::AddPartitionsToTxn => {
            let (request, response) = exchange.decode::<m::AddPartitionsToTxnRequest>()?;
            for topic in &response.results_by_topic_v3_and_below {
                let permissions =
                    [write_permission(&request.v3_and_below_transactional_id), permission(Write, Topic(&topic.name))];
                for it in &topic.results_by_partition {
                    visit(&permissions, it.partition_error_code);
                }
            }
        }
        ApiKey::TxnOffsetCommit => {
            let (request, response) = exchange.decode::<m::TxnOffsetCommitRequest>()?;
            let id = write_permission(&request.transactional_id);
            let group = permission(Read, Group(&request.group_id));
            visit_partitions!(visit, response.topics, name, partitions, [id, group] Read);
        }
        ApiKey::DescribeTransactions => {
            for it in
                &exchange.response.decode::<m::DescribeTransactionsResponse>().or_undecodable()?.transaction_states
            {
                visit(&[permission(Describe, TransactionalId(&it.transactional_id))], it.error_code);
                for it in &it.topics {
                    visit(&[permission(Describe, Topic(&it.topic))], 0);
                }
            }
        }
        ApiKey::ListTransactions => {
            for it in &exchange.response.decode::<m::ListTransactionsResponse>().or_undecodable()?.transaction_states {
                visit(&[permission(Describe, TransactionalId(&it.transactional_id))], 0);
            }
        }
        _ => return visit_admin_apis(exchange, visit),
    }
    Ok(())
}

fn visit_admin_apis(exchange: &Exchange<'_>, visit: Visitor<'_>) -> RuleResult {
    let config_permission = |operation, kind: i8, name| match kind {
        CONFIG_RESOURCE_TOPIC => permission(operation, Topic(name)),
        CONFIG_RESOURCE_GROUP => permission(operation, Group(name)),
        _ => permission(operation, Cluster),
    };
    match exchange.request.frame.api {
        ApiKey::CreateTopics => {
            visit_list!(exchange, visit, CreateTopicsResponse.topics, |it| permission(Create, Topic(&it.name))
                .or_on_cluster(Create));
        }
        ApiKey::CreatePartitions => {
            visit_list!(exchange, visit, CreatePartitionsResponse.results, |it| permission(Alter, Topic(&it.name)))
        }
        ApiKey::DeleteTopics => {
            for it in &exchange.response.decode::<m::DeleteTopicsResponse>().or_undecodable()?.responses {
                let topic = topic_resource(name_or_empty(it.name.as_ref()), it.topic_id);
                // DESCRIBE is enough to learn that a topic does not exist.
                let [describe, delete] =
                    [Describe, Delete].map(|operation| permission(operation, topic).or_on_cluster(Delete));
                if it.error_code == ErrorCode::UnknownTopicOrPartition.code() {
                    visit(&[describe], it.error_code);
                } else {
                    visit(&[describe, delete], it.error_code);
                }
            }
        }
        ApiKey::DescribeConfigs => visit_list!(exchange, visit, DescribeConfigsResponse.results, |it| {
            config_permission(DescribeConfigs, it.resource_type, &it.resource_name)
        }),
        ApiKey::AlterConfigs => visit_list!(exchange, visit, AlterConfigsResponse.responses, |it| {
            config_permission(AlterConfigs, it.resource_type, &it.resource_name)
        }),
        ApiKey::IncrementalAlterConfigs => {
            visit_list!(exchange, visit, IncrementalAlterConfigsResponse.responses, |it| {
                config_permission(AlterConfigs, it.resource_type, &it.resource_name)
            })
        }
        ApiKey::CreateAcls => visit_list!(exchange, visit, CreateAclsResponse.results, |it| permission(Alter, Cluster)),
        ApiKey::DeleteAcls => {
            visit_list!(exchange, visit, DeleteAclsResponse.filter_results, |it| permission(Alter, Cluster))
        }
        ApiKey::AlterClientQuotas => {
            visit_list!(exchange, visit, AlterClientQuotasResponse.entries, |it| permission(AlterConfigs, Cluster))
        }
        ApiKey::AlterUserScramCredentials => {
            visit_list!(exchange, visit, AlterUserScramCredentialsResponse.results, |it| permission(Alter, Cluster));
        }
        _ => {}
    }
    Ok(())
}
