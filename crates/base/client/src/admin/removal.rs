//! Lists groups, and deletes a group even if it has members.

use std::collections::BTreeSet;

use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::{
    ConsumerGroupHeartbeatRequest, DeleteGroupsRequest, DeleteGroupsResponse, LeaveGroupRequest, ListGroupsRequest,
    ShareGroupHeartbeatRequest,
};
use protocol::{ErrorCode, Str};

use super::{Admin, AdminError, is_retriable, retry_reason};
use crate::cluster::ClusterError;
use crate::older;

/// The member epoch with which a member of a KIP-848 group leaves for good.
const LEAVE_EPOCH: i32 = -1;

impl Admin {
    /// The names of all groups. Every live broker has to answer.
    pub async fn list_groups(&self) -> Result<BTreeSet<Str>, AdminError> {
        let mut attempts = self.attempts();
        loop {
            let attempt = async {
                let metadata = self.cluster.refresh(&[]).await?;
                let mut groups = BTreeSet::new();
                for channel in metadata.brokers.keys().filter_map(|node| self.cluster.channel(*node)) {
                    let response = channel.send(ListGroupsRequest::default()).await?;
                    if response.error_code != 0 {
                        return Err(ClusterError::Code(ErrorCode::from_code(response.error_code)));
                    }
                    groups.extend(response.groups.iter().map(|group| group.group_id.detached()));
                }
                Ok(groups)
            };
            match attempts.with_deadline(attempt).await? {
                Ok(groups) => return Ok(groups),
                Err(ClusterError::Code(code)) if !is_retriable(code) => {
                    return Err(AdminError::Code { code, message: String::new() });
                }
                Err(error) => attempts.back_off(retry_reason(error)?).await?,
            }
        }
    }

    /// Deletes a group and its offsets. Members that stopped without leaving the group are removed first.
    pub async fn remove_group(&self, group: &Str) -> Result<(), AdminError> {
        let delete = DeleteGroupsRequest { groups_names: vec![group.clone()], ..Default::default() };
        let code = |response: &DeleteGroupsResponse| response.results.first().map_or(-1, |it| it.error_code);
        let mut attempts = self.attempts();
        loop {
            match self.call_coordinator(group, &delete, i16::MAX, code).await {
                Ok(_) | Err(AdminError::Code { code: ErrorCode::GroupIdNotFound, .. }) => return Ok(()),
                Err(AdminError::Code { code: ErrorCode::NonEmptyGroup, .. }) => self.remove_members(group).await,
                Err(error) => return Err(error),
            }
            attempts.back_off("the group has members".to_owned()).await?;
        }
    }

    /// Sends a leave request on behalf of each member. Errors are ignored, because the next attempt to delete the group
    /// shows whether members remain.
    async fn remove_members(&self, group: &Str) {
        for member in self.describe_consumer_group(group).await.map(|it| it.members).unwrap_or_default() {
            let group_id = group.clone();
            let member_id = member.member_id;
            let leave =
                ConsumerGroupHeartbeatRequest { group_id, member_id, member_epoch: LEAVE_EPOCH, ..Default::default() };
            drop(self.call_coordinator(group, &leave, i16::MAX, |response| response.error_code).await);
        }

        for member in self.describe_classic_group(group).await.map(|it| it.members).unwrap_or_default() {
            let member_id = member.member_id;
            let member =
                MemberIdentity { member_id, group_instance_id: member.group_instance_id, ..Default::default() };
            let leave = LeaveGroupRequest { group_id: group.clone(), members: vec![member], ..Default::default() };
            drop(self.call_translated(group, &leave, older::LEAVE_GROUP, i16::MAX, |it| it.error_code).await);
        }

        for member in self.describe_share_group(group).await.map(|it| it.members).unwrap_or_default() {
            let group_id = group.clone();
            let member_id = member.member_id;
            let leave =
                ShareGroupHeartbeatRequest { group_id, member_id, member_epoch: LEAVE_EPOCH, ..Default::default() };
            drop(self.call_coordinator(group, &leave, i16::MAX, |response| response.error_code).await);
        }
    }
}
