//! Migrates groups that are stored in the wrong partition of `__consumer_offsets` to the partition that their id hashes
//! to, where clients look for them.
//!
//! After loading its log, a coordinator commits the offsets of each misplaced group to the right coordinator, and then
//! deletes its own copy of the group. An offset that the right coordinator already has is not overwritten.

use std::time::Duration;

use collections::SortedSet;
use coordinator::{Offsets, Request, partition_of};
use protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use protocol::messages::{OffsetCommitRequest, OffsetFetchRequest};
use protocol::{ErrorCode, Request as _, Str, TopicIdPartition};
use tokio::sync::oneshot;
use transport::client::{Channel, RpcError};

use crate::shard::message::ShardMessage;
use crate::shard::requests::moves::Move;
use crate::shard::state::{Shard, Slot};

/// The last version of OffsetFetch and OffsetCommit that identifies topics by name.
const LAST_VERSION_WITH_TOPIC_NAMES: i16 = 9;
const INITIAL_BACKOFF: Duration = Duration::from_millis(100);
const MAX_BACKOFF: Duration = Duration::from_secs(60);

impl Shard {
    /// Starts to migrate the misplaced groups of the coordinators that have just loaded their log, or that are
    /// retrying.
    pub(crate) fn move_groups(&mut self) {
        for Move { partition, failed_attempts } in std::mem::take(&mut self.ctx.moves) {
            let (Some(Slot::Open(hosted, _)), Some(image)) = (self.slots.get(&partition), &self.image) else {
                continue;
            };
            let (Some(coordinator), Some(topic)) = (&hosted.coordinator, image.topic(partition.topic_id)) else {
                continue;
            };
            let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
            let misplaced = coordinator.machine.misplaced(partition.partition, count);
            if misplaced.is_empty() {
                continue;
            }

            instrument::sometimes!("groups_moved");
            let leaders = misplaced.into_iter().map(|(group, offsets)| {
                let leader = topic.partitions.get(&partition_of(&group, count)).map(|it| it.leader);
                (group, offsets, leader.filter(|leader| !leader.is_none()))
            });
            let leaders: Vec<_> = leaders.collect();
            tracing::info!(partition = %hosted.name, groups = leaders.len(), "migrating groups to their correct partitions of __consumer_offsets");

            let mut groups = Vec::new();
            for (group, offsets, leader) in leaders {
                let channel = leader.and_then(|leader| self.coordinator_channel(leader));
                groups.push((group, offsets, channel));
            }

            let env = self.ctx.env.clone();
            let shard_sender = self.ctx.shard_sender.clone();
            self.ctx.env.spawn_detached("group-mover", async move {
                let mut is_done = true;
                for (group, offsets, channel) in groups {
                    let moved = match channel {
                        Some(channel) => migrate_offsets(&channel, &group, &offsets).await,
                        None => Ok(false),
                    };
                    if matches!(moved, Ok(true)) {
                        shard_sender.post(ShardMessage::GroupMoved { partition, group });
                    } else {
                        is_done = false;
                    }
                }

                if !is_done {
                    env.sleep(INITIAL_BACKOFF.saturating_mul(1 << failed_attempts.min(16)).min(MAX_BACKOFF)).await;
                    shard_sender
                        .post(ShardMessage::MoveGroups(Move { partition, failed_attempts: failed_attempts + 1 }));
                }
            });
        }
    }

    /// Deletes a group from `partition`, after the right coordinator has stored its offsets.
    pub(crate) fn group_moved(&mut self, partition: TopicIdPartition, group: Str) {
        // The response is ignored. If the group still has members, the deletion fails and is repeated after the next
        // load, when their sessions have expired.
        let (reply, _) = oneshot::channel();
        self.coordinate::<coordinator::Coordinator>(partition, Box::new(Request::Delete(group)).into(), reply.into());
    }
}

/// Commits those of a group's offsets that the right coordinator does not have yet. Returns whether it accepted them.
async fn migrate_offsets(channel: &Channel, group: &Str, offsets: &Offsets) -> Result<bool, RpcError> {
    let connection = channel.connection().await?;
    let wanted = OffsetFetchRequestGroup { group_id: group.clone(), topics: None, ..Default::default() };
    let request = OffsetFetchRequest { groups: vec![wanted], require_stable: true, ..Default::default() };
    let version = connection.version(OffsetFetchRequest::KEY)?.min(LAST_VERSION_WITH_TOPIC_NAMES);
    let mut response = connection.send_version(&request, version).await?;
    let Some(existing) = response.groups.pop().filter(|group| group.error_code == 0) else { return Ok(false) };
    let existing: SortedSet<(&Str, i32)> = existing
        .topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(|partition| (&topic.name, partition.partition_index)))
        .collect();

    let mut topics: Vec<OffsetCommitRequestTopic> = Vec::new();
    for ((topic, partition), value) in offsets.iter().filter(|((topic, index), _)| !existing.contains(&(topic, *index)))
    {
        if topics.last().is_none_or(|last| last.name != *topic) {
            topics.push(OffsetCommitRequestTopic { name: topic.clone(), ..Default::default() });
        }
        let partition = OffsetCommitRequestPartition {
            partition_index: *partition,
            committed_offset: value.offset,
            committed_leader_epoch: value.leader_epoch,
            committed_metadata: Some(value.metadata.clone()),
            ..Default::default()
        };
        topics.last_mut().expect("pushed if there was none").partitions.push(partition);
    }
    if topics.is_empty() {
        return Ok(true);
    }

    let request = OffsetCommitRequest {
        group_id: group.clone(),
        generation_id_or_member_epoch: -1,
        topics,
        ..Default::default()
    };
    let version = connection.version(OffsetCommitRequest::KEY)?.min(LAST_VERSION_WITH_TOPIC_NAMES);
    let response = connection.send_version(&request, version).await?;

    let mut errors = response.topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.error_code);
    // Offsets of deleted topics need not be migrated.
    Ok(errors.all(|code| matches!(ErrorCode::from_code(code), ErrorCode::None | ErrorCode::UnknownTopicOrPartition)))
}
