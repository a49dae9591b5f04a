//! Forced responses to an administrator's requests about topics and the cluster.

use protocol::messages::*;
use protocol::{ApiKey, Chunks};

use crate::forced::refusal::{ForcedError, each};

/// The response to a request of this family.
pub fn response(refusal: &ForcedError<'_>) -> Option<Chunks> {
    match refusal.request.frame.api {
        ApiKey::CreateTopics => refusal.of(create_topics),
        ApiKey::DeleteTopics => refusal.of(delete_topics),
        ApiKey::CreatePartitions => refusal.of(create_partitions),
        ApiKey::DescribeTopicPartitions => refusal.unless(describe_topic_partitions),
        ApiKey::DescribeConfigs => refusal.of(describe_configs),
        ApiKey::AlterConfigs => refusal.of(alter_configs),
        ApiKey::IncrementalAlterConfigs => refusal.of(incremental_alter_configs),
        ApiKey::DescribeCluster => {
            refusal.of(|_: &DescribeClusterRequest, error_code| m!(DescribeClusterResponse { error_code }))
        }
        ApiKey::ElectLeaders => refusal.of(|request, code| elect_leaders(request, code, refusal.version())),
        ApiKey::AlterPartitionReassignments => refusal.of(|_: &AlterPartitionReassignmentsRequest, error_code| {
            m!(AlterPartitionReassignmentsResponse { error_code })
        }),
        ApiKey::ListPartitionReassignments => refusal.of(|_: &ListPartitionReassignmentsRequest, error_code| {
            m!(ListPartitionReassignmentsResponse { error_code })
        }),
        _ => None,
    }
}

fn create_topics(request: &CreateTopicsRequest, error_code: i16) -> CreateTopicsResponse {
    let topics = each(&request.topics, |it| {
        m!(create_topics_response::CreatableTopicResult { name: it.name.clone(), error_message: None, error_code })
    });
    m!(CreateTopicsResponse { topics })
}

fn create_partitions(request: &CreatePartitionsRequest, error_code: i16) -> CreatePartitionsResponse {
    let results = each(&request.topics, |it| {
        m!(create_partitions_response::CreatePartitionsTopicResult { name: it.name.clone(), error_code })
    });
    m!(CreatePartitionsResponse { results })
}

fn describe_configs(request: &DescribeConfigsRequest, error_code: i16) -> DescribeConfigsResponse {
    let results = each(&request.resources, |it| {
        let resource_type = it.resource_type;
        let resource_name = it.resource_name.clone();
        m!(describe_configs_response::DescribeConfigsResult {
            resource_type,
            resource_name,
            error_message: None,
            error_code
        })
    });
    m!(DescribeConfigsResponse { results })
}

fn alter_configs(request: &AlterConfigsRequest, error_code: i16) -> AlterConfigsResponse {
    let responses = each(&request.resources, |it| {
        let resource_type = it.resource_type;
        let resource_name = it.resource_name.clone();
        m!(alter_configs_response::AlterConfigsResourceResponse {
            resource_type,
            resource_name,
            error_message: None,
            error_code
        })
    });
    m!(AlterConfigsResponse { responses })
}

fn incremental_alter_configs(
    request: &IncrementalAlterConfigsRequest,
    error_code: i16,
) -> IncrementalAlterConfigsResponse {
    let responses = each(&request.resources, |it| {
        let resource_type = it.resource_type;
        let resource_name = it.resource_name.clone();
        m!(incremental_alter_configs_response::AlterConfigsResourceResponse {
            resource_type,
            resource_name,
            error_message: None,
            error_code
        })
    });
    m!(IncrementalAlterConfigsResponse { responses })
}

fn delete_topics(request: &DeleteTopicsRequest, error_code: i16) -> DeleteTopicsResponse {
    let named = request.topic_names.iter().map(|name| (Some(name.clone()), Default::default()));
    let topics = named.chain(request.topics.iter().map(|it| (it.name.clone(), it.topic_id)));
    let result = |(name, topic_id)| m!(delete_topics_response::DeletableTopicResult { name, topic_id, error_code });
    m!(DeleteTopicsResponse { responses: topics.map(result).collect() })
}

fn describe_topic_partitions(
    request: &DescribeTopicPartitionsRequest,
    error_code: i16,
) -> Option<DescribeTopicPartitionsResponse> {
    let topics = each(&request.topics, |it| {
        let name = Some(it.name.clone());
        m!(describe_topic_partitions_response::DescribeTopicPartitionsResponseTopic { name, error_code })
    });
    (!request.topics.is_empty()).then(|| m!(DescribeTopicPartitionsResponse { topics }))
}

fn elect_leaders(request: &ElectLeadersRequest, error_code: i16, version: i16) -> ElectLeadersResponse {
    let replica_election_results = each(request.topic_partitions.iter().flatten(), |it| {
        let partition_result = each(&it.partitions, |&partition_id| {
            m!(elect_leaders_response::PartitionResult { partition_id, error_message: None, error_code })
        });
        m!(elect_leaders_response::ReplicaElectionResult { topic: it.topic.clone(), partition_result })
    });
    m!(ElectLeadersResponse { replica_election_results, error_code: if version == 0 { 0 } else { error_code } })
}
