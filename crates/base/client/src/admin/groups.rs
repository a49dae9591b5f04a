//! Requests about consumer groups, which only the group coordinator handles.

use std::collections::BTreeMap;

use protocol::messages::consumer_group_describe_response::DescribedGroup as ConsumerGroup;
use protocol::messages::describe_groups_response::DescribedGroup as ClassicGroup;
use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use protocol::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, OffsetCommitRequest, OffsetFetchRequest,
};
use protocol::{ErrorCode, LeaderEpoch, Offset, Request, TopicPartition};
use transport::client::Translation;

use super::{Admin, AdminError, error_from_code, is_retriable, retry_reason};
use crate::cluster::{ClusterError, Coordinated};
use crate::older;

/// The last version of OffsetFetch and OffsetCommit that identifies topics by name.
const TOPIC_NAMES_MAX_VERSION: i16 = 9;

impl Admin {
    /// The committed offsets of a group, with the epochs of the records before them.
    pub async fn group_offsets(
        &self,
        group: &str,
    ) -> Result<BTreeMap<TopicPartition, (Offset, LeaderEpoch)>, AdminError> {
        self.fetch_stable_offsets(group, None).await
    }

    /// The committed offset of one partition. Waits while an open transaction has a pending offset for it.
    pub async fn group_offset(&self, group: &str, partition: &TopicPartition) -> Result<Option<Offset>, AdminError> {
        let name = partition.topic.clone();
        let partition_indexes = vec![partition.partition];
        let topic = OffsetFetchRequestTopics { name, partition_indexes, ..Default::default() };
        let found = self.fetch_stable_offsets(group, Some(vec![topic])).await?;
        Ok(found.get(partition).map(|(offset, _)| *offset).filter(|offset| !offset.is_none()))
    }

    /// Commits an offset for a group without members.
    pub async fn set_group_offset(
        &self,
        group: &str,
        partition: &TopicPartition,
        offset: Offset,
    ) -> Result<(), AdminError> {
        let partition_index = partition.partition;
        let committed_offset = offset.0;
        let partitions = vec![OffsetCommitRequestPartition { partition_index, committed_offset, ..Default::default() }];
        let topics = vec![OffsetCommitRequestTopic { name: partition.topic.clone(), partitions, ..Default::default() }];
        let request = OffsetCommitRequest { group_id: group.into(), topics, ..Default::default() };
        let code = |response: &protocol::messages::OffsetCommitResponse| {
            response.topics.iter().flat_map(|topic| &topic.partitions).next().map_or(-1, |it| it.error_code)
        };
        self.call_coordinator(group, &request, TOPIC_NAMES_MAX_VERSION, code).await.map(drop)
    }

    async fn fetch_stable_offsets(
        &self,
        group: &str,
        topics: Option<Vec<OffsetFetchRequestTopics>>,
    ) -> Result<BTreeMap<TopicPartition, (Offset, LeaderEpoch)>, AdminError> {
        let requested = OffsetFetchRequestGroup { group_id: group.into(), topics, ..Default::default() };
        let request = OffsetFetchRequest { groups: vec![requested], require_stable: true, ..Default::default() };
        let response = self
            .call_translated(group, &request, older::OFFSET_FETCH, TOPIC_NAMES_MAX_VERSION, |response| {
                let group = response.groups.first();
                let parts = group.iter().flat_map(|group| &group.topics).flat_map(|topic| &topic.partitions);
                let codes = parts.map(|partition| partition.error_code).find(|code| *code != 0);
                group.map_or(-1, |group| if group.error_code != 0 { group.error_code } else { codes.unwrap_or(0) })
            })
            .await?;
        let topics = response.groups.into_iter().flat_map(|group| group.topics);
        let offsets = topics.flat_map(|topic| {
            let name = topic.name.detached();
            topic.partitions.into_iter().map(move |found| {
                let partition = TopicPartition::new(name.clone(), found.partition_index);
                (partition, (Offset(found.committed_offset), LeaderEpoch(found.committed_leader_epoch)))
            })
        });
        Ok(offsets.collect())
    }

    /// A classic group with its members.
    pub async fn describe_classic_group(&self, group: &str) -> Result<ClassicGroup, AdminError> {
        let request = DescribeGroupsRequest { groups: vec![group.into()], ..Default::default() };
        let code = |response: &protocol::messages::DescribeGroupsResponse| {
            response.groups.first().map_or(-1, |group| group.error_code)
        };
        let response = self.call_coordinator(group, &request, i16::MAX, code).await?;
        Ok(response.groups.into_iter().next().unwrap_or_default())
    }

    /// A group of the protocol `consumer` (KIP-848) with its members.
    pub async fn describe_consumer_group(&self, group: &str) -> Result<ConsumerGroup, AdminError> {
        let request = ConsumerGroupDescribeRequest { group_ids: vec![group.into()], ..Default::default() };
        let code = |response: &protocol::messages::ConsumerGroupDescribeResponse| {
            response.groups.first().map_or(-1, |group| group.error_code)
        };
        let response = self.call_coordinator(group, &request, i16::MAX, code).await?;
        Ok(response.groups.into_iter().next().unwrap_or_default())
    }

    /// Sends a request to the group coordinator in at most `max_version`, and retries it after retriable errors. `code`
    /// extracts the error code from a response.
    pub(super) async fn call_coordinator<R: Request + Clone>(
        &self,
        group: &str,
        request: &R,
        max_version: i16,
        code: impl Fn(&R::Response) -> i16,
    ) -> Result<R::Response, AdminError> {
        self.call_translated(group, request, Translation::NONE, max_version, code).await
    }

    pub(super) async fn call_translated<R: Request + Clone>(
        &self,
        group: &str,
        request: &R,
        translation: Translation<R>,
        max_version: i16,
        code: impl Fn(&R::Response) -> i16,
    ) -> Result<R::Response, AdminError> {
        let mut attempts = self.attempts();
        loop {
            let attempt = async {
                let channel = self.cluster.coordinator(Coordinated::Group, group).await?;
                let connection = channel.connection().await?;
                let version = connection.version(R::KEY)?.min(max_version);
                let response = connection.send_version(&(translation.request)(request.clone(), version), version);
                Ok::<_, ClusterError>((translation.response)(response.await?, version))
            };
            let reason = match attempts.with_deadline(attempt).await? {
                Ok(response) => match ErrorCode::from_code(code(&response)) {
                    ErrorCode::None => return Ok(response),
                    error if is_retriable(error) => error.to_string(),
                    _ => return Err(error_from_code(code(&response), None)),
                },
                Err(error) => retry_reason(error)?,
            };
            attempts.back_off(reason).await?;
        }
    }
}
