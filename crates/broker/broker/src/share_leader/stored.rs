//! Reads and writes the durable state of a share-partition, and determines its initial start offset.

use config::share::OffsetReset;
use coordinator::share_partition::{StoredRange, Write};
use protocol::messages::{read_share_group_state_request as read, write_share_group_state_request as write};
use protocol::{ErrorCode, Offset, Timestamp};
use replication::{ListOffsets, ReadLimit};

use super::message::LoadedState;
use super::state::{BrokerParts, PartitionIdentity};
use crate::shard::ShardMessage;
use crate::shard::requests::offsets::ListOffset;

impl BrokerParts {
    /// Reads the state from the share coordinator. If no start offset is stored yet, `reset` decides it.
    pub async fn load(&self, identity: &PartitionIdentity, reset: OffsetReset) -> Result<LoadedState, ErrorCode> {
        let partition = identity.partition.partition;
        let part = read::PartitionData { partition, leader_epoch: identity.leader_epoch.0, ..Default::default() };
        let state = self.coordinators.send(identity.group.clone(), identity.partition.topic_id, part).await;
        let state = state.map_err(|error| to_client_error(identity, error))?;

        let mut ranges = Vec::new();
        for batch in &state.state_batches {
            let range =
                StoredRange::read(batch.first_offset, batch.last_offset, batch.delivery_state, batch.delivery_count);
            ranges.push(range.ok_or_else(|| to_client_error(identity, ErrorCode::InvalidRecordState))?);
        }

        let start = if state.start_offset < 0 {
            self.initial_start_offset(identity, reset).await?.0
        } else {
            state.start_offset
        };
        Ok(LoadedState { state_epoch: state.state_epoch, start, ranges })
    }

    /// Determines the start offset of a new share-partition according to `share.auto.offset.reset`.
    async fn initial_start_offset(
        &self,
        identity: &PartitionIdentity,
        reset: OffsetReset,
    ) -> Result<Offset, ErrorCode> {
        if matches!(reset, OffsetReset::Earliest) {
            return self.list_offset(identity, ListOffsets::Earliest).await;
        }

        // Look up the end offset before searching by timestamp. In the other order, a record that is appended between
        // the two lookups would be skipped.
        let end = self.list_offset(identity, ListOffsets::Latest).await?;
        let OffsetReset::ByDuration(age) = reset else { return Ok(end) };

        let since = self.env.now().wall.0.saturating_sub(i64::try_from(age.as_millis()).unwrap_or(i64::MAX));
        let _permit = self.shards.may_look_up(1).await;
        let found = self.list_offset(identity, ListOffsets::AtTimestamp(Timestamp(since.max(0)))).await?;
        Ok(if found.is_none() { end } else { found })
    }

    /// Looks up an offset in the local log, below the high watermark.
    pub(crate) async fn list_offset(
        &self,
        identity: &PartitionIdentity,
        query: ListOffsets,
    ) -> Result<Offset, ErrorCode> {
        let (reply, mut replies) = runtime::inbox(1);
        let part = ListOffset {
            part: 0,
            partition: identity.partition,
            current_leader_epoch: identity.leader_epoch,
            limit: ReadLimit::HighWatermark,
            leader_only: true,
            what: query,
        };

        self.shards.post(identity.shard, ShardMessage::ListOffsets { parts: vec![part], reply });
        let (_, found) = replies.recv().await.ok_or(ErrorCode::NotLeaderOrFollower)?;
        Ok(found?.offset)
    }

    /// Writes a change of the state to the share coordinator.
    pub async fn store(&self, identity: &PartitionIdentity, state_epoch: i32, change: Write) -> Result<(), ErrorCode> {
        let batch = |range: StoredRange| write::StateBatch {
            first_offset: range.offsets.start,
            last_offset: range.offsets.end - 1,
            delivery_state: range.state as i8,
            delivery_count: range.deliveries,
            ..Default::default()
        };
        let part = write::PartitionData {
            partition: identity.partition.partition,
            state_epoch,
            leader_epoch: identity.leader_epoch.0,
            start_offset: change.start,
            delivery_complete_count: i32::try_from(change.complete).unwrap_or(i32::MAX),
            state_batches: change.ranges.into_iter().map(batch).collect(),
            ..Default::default()
        };

        let outcome = self.coordinators.send(identity.group.clone(), identity.partition.topic_id, part).await;
        outcome.map(drop).map_err(|error| to_client_error(identity, error))
    }
}

/// Logs an error of the share coordinator, and translates it into the error that the group's members get.
fn to_client_error(identity: &PartitionIdentity, error: ErrorCode) -> ErrorCode {
    tracing::info!(share_partition = %identity, %error, "a request to a share coordinator has failed");
    match error {
        ErrorCode::NotCoordinator | ErrorCode::CoordinatorLoadInProgress => ErrorCode::CoordinatorNotAvailable,
        ErrorCode::CoordinatorNotAvailable | ErrorCode::GroupIdNotFound | ErrorCode::UnknownTopicOrPartition => error,
        ErrorCode::FencedLeaderEpoch | ErrorCode::FencedStateEpoch => ErrorCode::NotLeaderOrFollower,
        _ => ErrorCode::UnknownServerError,
    }
}
