//! Administrative requests that change existing topics, or the features of the cluster.

use std::collections::BTreeMap;

use protocol::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use protocol::messages::create_partitions_request::{CreatePartitionsRequest, CreatePartitionsTopic};
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use protocol::messages::delete_records_response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult};
use protocol::messages::delete_topics_request::DeleteTopicState;
use protocol::messages::elect_leaders_request::TopicPartitions;
use protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use protocol::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};
use protocol::messages::{
    AlterPartitionReassignmentsRequest, DeleteRecordsRequest, DeleteRecordsResponse, DeleteTopicsRequest,
    ElectLeadersRequest, IncrementalAlterConfigsRequest,
};
use protocol::{ErrorCode, NodeId, Offset, Request, Str, TopicPartition, Uuid};
use transport::client::Translation;

use super::{Admin, AdminError, PartitionResult, by_topic, error_from_code, is_retriable, retry_reason};
use crate::older;

/// `ConfigResource.Type.TOPIC`.
const TOPIC: i8 = 2;
/// `ConfigResource.Type.GROUP`.
const GROUP: i8 = 32;
/// `AlterConfigOp.OpType.SET`.
const SET: i8 = 0;
/// `AlterConfigOp.OpType.DELETE`: the topic inherits the value again.
const DELETE: i8 = 1;

impl Admin {
    /// Deletes the topic with this id. If it no longer exists after an attempt without a response, it counts as deleted
    /// by that attempt.
    pub async fn delete_topic(&self, id: Uuid) -> Result<(), AdminError> {
        self.delete(DeleteTopicState { topic_id: id, ..DeleteTopicState::default() }, ErrorCode::UnknownTopicId).await
    }

    /// Like [`Self::delete_topic`], for a cluster that cannot delete topics by id.
    #[doc(hidden)]
    pub async fn delete_topic_named(&self, name: &Str) -> Result<(), AdminError> {
        let topic = DeleteTopicState { name: Some(name.clone()), ..DeleteTopicState::default() };
        self.delete(topic, ErrorCode::UnknownTopicOrPartition).await
    }

    async fn delete(&self, topic: DeleteTopicState, if_gone: ErrorCode) -> Result<(), AdminError> {
        let request =
            DeleteTopicsRequest { topics: vec![topic], timeout_ms: self.request_timeout_ms(), ..Default::default() };
        let result = |response: &<DeleteTopicsRequest as Request>::Response| {
            response.responses.first().map(|result| (result.error_code, result.error_message.clone()))
        };
        self.call_controller(&request, older::DELETE_TOPICS, result, &[if_gone]).await.map(drop)
    }

    /// Sets properties of a topic. With `None` the topic inherits the value again.
    pub async fn alter_topic(&self, name: &Str, changes: &BTreeMap<String, Option<String>>) -> Result<(), AdminError> {
        self.alter(TOPIC, name, changes).await
    }

    /// Like [`Self::alter_topic`], for a group. The group need not exist.
    pub async fn alter_group(&self, name: &Str, changes: &BTreeMap<String, Option<String>>) -> Result<(), AdminError> {
        self.alter(GROUP, name, changes).await
    }

    async fn alter(
        &self,
        resource_type: i8,
        name: &Str,
        changes: &BTreeMap<String, Option<String>>,
    ) -> Result<(), AdminError> {
        let change = |(name, value): (&String, &Option<String>)| AlterableConfig {
            name: name.as_str().into(),
            config_operation: if value.is_some() { SET } else { DELETE },
            value: value.as_ref().map(|value| value.as_str().into()),
            ..AlterableConfig::default()
        };
        let resource = AlterConfigsResource {
            resource_type,
            resource_name: name.clone(),
            configs: changes.iter().map(change).collect(),
            ..AlterConfigsResource::default()
        };
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() };
        let result = |response: &<IncrementalAlterConfigsRequest as Request>::Response| {
            response.responses.first().map(|result| (result.error_code, result.error_message.clone()))
        };
        self.until_done(&request, result, &[]).await
    }

    /// Makes the preferred replicas the leaders of these partitions. Partitions whose preferred replica leads already
    /// or is not available stay as they are.
    pub async fn elect_preferred_leaders(&self, topic: &Str, partitions: Vec<i32>) -> Result<(), AdminError> {
        self.elect_leaders(0, topic, partitions).await
    }

    /// Elects any live replica as leader for those of these partitions that have none. It may lack committed records.
    pub async fn elect_unclean_leaders(&self, topic: &Str, partitions: Vec<i32>) -> Result<(), AdminError> {
        self.elect_leaders(1, topic, partitions).await
    }

    async fn elect_leaders(&self, election_type: i8, topic: &Str, partitions: Vec<i32>) -> Result<(), AdminError> {
        let partitions = TopicPartitions { topic: topic.clone(), partitions, ..TopicPartitions::default() };
        let request = ElectLeadersRequest {
            election_type,
            topic_partitions: Some(vec![partitions]),
            timeout_ms: self.request_timeout_ms(),
            ..ElectLeadersRequest::default()
        };
        let outcome = |response: &<ElectLeadersRequest as Request>::Response| {
            let results = response.replica_election_results.iter().flat_map(|topic| &topic.partition_result);
            let failed = results.map(|result| (result.error_code, result.error_message.clone()));
            let is_reportable = |(code, _): &(i16, _)| {
                !matches!(
                    ErrorCode::from_code(*code),
                    ErrorCode::None
                        | ErrorCode::ElectionNotNeeded
                        | ErrorCode::PreferredLeaderNotAvailable
                        | ErrorCode::EligibleLeadersNotAvailable
                )
            };
            Some(failed.into_iter().find(is_reportable).unwrap_or((response.error_code, None)))
        };
        self.until_done(&request, outcome, &[]).await
    }

    /// Begins to move partitions of a topic to other replicas, with the preferred leader first (KIP-455). The
    /// reassignment is complete when all new replicas have caught up.
    pub async fn reassign(&self, topic: &Str, replicas: &BTreeMap<i32, Vec<NodeId>>) -> Result<(), AdminError> {
        let partition = |(number, nodes): (&i32, &Vec<NodeId>)| ReassignablePartition {
            partition_index: *number,
            replicas: Some(nodes.iter().map(|node| node.0).collect()),
            ..ReassignablePartition::default()
        };
        self.alter_reassignments(topic, replicas.iter().map(partition).collect()).await
    }

    /// Cancels the reassignments of these partitions: they keep the replicas that they had before. A partition whose
    /// reassignment is complete stays as it is.
    pub async fn cancel_reassignments(&self, topic: &Str, partitions: &[i32]) -> Result<(), AdminError> {
        let partition = |number: &i32| ReassignablePartition {
            partition_index: *number,
            replicas: None,
            ..ReassignablePartition::default()
        };
        self.alter_reassignments(topic, partitions.iter().map(partition).collect()).await
    }

    /// Adds partitions to a topic until it has `count`. A topic that has as many already stays as it is.
    pub async fn grow_topic(&self, topic: &Str, count: i32) -> Result<(), AdminError> {
        let topic = CreatePartitionsTopic { name: topic.clone(), count, assignments: None, ..Default::default() };
        let request = CreatePartitionsRequest {
            topics: vec![topic],
            timeout_ms: self.request_timeout_ms(),
            ..Default::default()
        };
        let result = |response: &<CreatePartitionsRequest as Request>::Response| {
            response.results.first().map(|result| (result.error_code, result.error_message.clone()))
        };
        self.until_done(&request, result, &[ErrorCode::InvalidPartitions]).await
    }

    /// Raises the level of a feature of the cluster (KIP-584).
    pub async fn upgrade_feature(&self, feature: &Str, level: i16) -> Result<(), AdminError> {
        let update = FeatureUpdateKey { feature: feature.clone(), max_version_level: level, ..Default::default() };
        let request = UpdateFeaturesRequest {
            feature_updates: vec![update],
            timeout_ms: self.request_timeout_ms(),
            ..Default::default()
        };
        self.until_done(&request, upgrade_result, &[]).await
    }

    async fn alter_reassignments(&self, topic: &Str, partitions: Vec<ReassignablePartition>) -> Result<(), AdminError> {
        let topic = ReassignableTopic { name: topic.clone(), partitions, ..ReassignableTopic::default() };
        let request = AlterPartitionReassignmentsRequest {
            timeout_ms: self.request_timeout_ms(),
            topics: vec![topic],
            ..AlterPartitionReassignmentsRequest::default()
        };
        let result = |response: &<AlterPartitionReassignmentsRequest as Request>::Response| {
            let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
            let good = [ErrorCode::None.code(), ErrorCode::NoReassignmentInProgress.code()];
            let mut failed = partitions.filter(|result| !good.contains(&result.error_code));
            let failed = failed.next().map(|result| (result.error_code, result.error_message.clone()));
            Some(failed.unwrap_or_else(|| (response.error_code, response.error_message.clone())))
        };
        self.until_done(&request, result, &[]).await
    }

    /// Deletes the records of partitions below these offsets. Returns the new start of each partition on all its live
    /// replicas, which is at the offset or above it.
    pub async fn delete_records(
        &self,
        below: &[(TopicPartition, Offset)],
    ) -> Result<BTreeMap<TopicPartition, Offset>, AdminError> {
        let part = |(partition, below): &(TopicPartition, Offset)| DeleteRecordsPartition {
            partition_index: partition.partition,
            offset: below.0,
            ..DeleteRecordsPartition::default()
        };
        let request = |requested: &[(TopicPartition, Offset)]| DeleteRecordsRequest {
            topics: by_topic(requested)
                .map(|(name, requested)| DeleteRecordsTopic {
                    name,
                    partitions: requested.iter().map(part).collect(),
                    ..DeleteRecordsTopic::default()
                })
                .collect(),
            timeout_ms: self.request_timeout_ms(),
            ..DeleteRecordsRequest::default()
        };
        let responses = |response: &DeleteRecordsResponse| {
            let parts = response.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |it| (topic, it)));
            let result = |(topic, result): (&DeleteRecordsTopicResult, &DeleteRecordsPartitionResult)| {
                let partition = TopicPartition::new(topic.name.detached(), result.partition_index);
                PartitionResult { partition, code: result.error_code, result: Offset(result.low_watermark) }
            };
            parts.map(result).collect()
        };
        self.call_leaders(below, request, responses).await
    }

    fn request_timeout_ms(&self) -> i32 {
        self.cluster.config().request_timeout.as_millis() as i32
    }

    /// Retries a controller request until it succeeds or has a final error. The codes in `done` count as success,
    /// because they mean that an earlier attempt took effect.
    #[doc(hidden)]
    pub async fn until_done<R: Request + Clone>(
        &self,
        request: &R,
        result_of: impl Fn(&R::Response) -> Option<(i16, Option<Str>)>,
        done: &[ErrorCode],
    ) -> Result<(), AdminError> {
        self.call_controller(request, Translation::NONE, result_of, done).await.map(drop)
    }

    /// Like [`Self::until_done`], but translates for older versions and returns the last response.
    pub(super) async fn call_controller<R: Request + Clone>(
        &self,
        request: &R,
        translation: Translation<R>,
        result_of: impl Fn(&R::Response) -> Option<(i16, Option<Str>)>,
        done: &[ErrorCode],
    ) -> Result<R::Response, AdminError> {
        let mut attempts = self.attempts();
        loop {
            let reason = match attempts.ask_controller(request, translation).await? {
                Ok(response) => match result_of(&response) {
                    None => "the response omits it".to_owned(),
                    Some((number, message)) => match ErrorCode::from_code(number) {
                        code if code.is_ok() || done.contains(&code) => return Ok(response),
                        code if is_retriable(code) => {
                            attempts.record_error(number);
                            code.to_string()
                        }
                        _ => return Err(error_from_code(number, message.as_deref())),
                    },
                },
                Err(error) => retry_reason(error)?,
            };
            attempts.back_off(reason).await?;
        }
    }
}

/// The error of an UpdateFeatures response. Before version 2, the controller reports it only per feature.
fn upgrade_result(response: &<UpdateFeaturesRequest as Request>::Response) -> Option<(i16, Option<Str>)> {
    match response.results.iter().find(|result| result.error_code != 0) {
        Some(refused) => Some((refused.error_code, refused.error_message.clone())),
        None => Some((response.error_code, response.error_message.clone())),
    }
}

#[cfg(test)]
mod tests {
    use protocol::messages::UpdateFeaturesResponse;
    use protocol::messages::update_features_response::UpdatableFeatureResult;

    use super::*;

    #[test]
    fn feature_level_error_fails_the_upgrade() {
        for error_code in [0, ErrorCode::InvalidUpdateVersion.code()] {
            let results = vec![UpdatableFeatureResult { error_code, ..Default::default() }];
            let response = UpdateFeaturesResponse { results, ..Default::default() };
            assert_eq!(upgrade_result(&response).map(|(code, _)| code), Some(error_code));
        }
    }
}
