//! Requests about share groups.

use protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use protocol::messages::share_group_describe_response::DescribedGroup;
use protocol::messages::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse, ShareGroupDescribeRequest,
    ShareGroupDescribeResponse,
};
use protocol::{Offset, TopicPartition};

use super::{Admin, AdminError, ShareOffset};

impl Admin {
    /// The partitions of a share group, without those for which the coordinator reports an error.
    pub async fn share_group_offsets(&self, group: &str) -> Result<Vec<ShareOffset>, AdminError> {
        let all = DescribeShareGroupOffsetsRequestGroup { group_id: group.into(), topics: None, ..Default::default() };
        let request = DescribeShareGroupOffsetsRequest { groups: vec![all], ..Default::default() };
        let code =
            |response: &DescribeShareGroupOffsetsResponse| response.groups.first().map_or(-1, |it| it.error_code);
        let response = self.call_coordinator(group, &request, i16::MAX, code).await?;
        let mut offsets = Vec::new();
        for topic in response.groups.iter().flat_map(|group| &group.topics) {
            let name = topic.topic_name.detached();
            for found in topic.partitions.iter().filter(|it| it.error_code == 0) {
                offsets.push(ShareOffset {
                    partition: TopicPartition::new(name.clone(), found.partition_index),
                    topic_id: topic.topic_id,
                    start: Offset(found.start_offset),
                    lag: found.lag,
                });
            }
        }
        Ok(offsets)
    }

    /// A share group with its members.
    pub async fn describe_share_group(&self, group: &str) -> Result<DescribedGroup, AdminError> {
        let request = ShareGroupDescribeRequest { group_ids: vec![group.into()], ..Default::default() };
        let code = |response: &ShareGroupDescribeResponse| response.groups.first().map_or(-1, |it| it.error_code);
        let response = self.call_coordinator(group, &request, i16::MAX, code).await?;
        Ok(response.groups.into_iter().next().unwrap_or_default())
    }
}
