//! Reads and writes the durable state of a share-partition, and finds its first start offset.

use config::share::OffsetReset;
use coordinator::share_partition::{StoredRange, Write};
use protocol::messages::{read_share_group_state_request as read, write_share_group_state_request as write};
use protocol::{ErrorCode, Offset, Timestamp};
use replication::{ListOffsets, ReadLimit};

use super::message::Loaded;
use super::state::{Identity, Node};
use crate::shard::ShardMessage;
use crate::shard::requests::offsets::ListOffset;

impl Node {
    pub async fn load(&self, of: &Identity, reset: OffsetReset) -> Result<Loaded, ErrorCode> {
        let partition = of.partition.partition;
        let part = read::PartitionData { partition, leader_epoch: of.leader_epoch.0, ..Default::default() };
        let state = self.coordinators.send(of.group.clone(), of.partition.topic_id, part).await;
        let state = state.map_err(|error| for_clients(of, error))?;
        let mut ranges = Vec::new();
        for batch in &state.state_batches {
            let range =
                StoredRange::read(batch.first_offset, batch.last_offset, batch.delivery_state, batch.delivery_count);
            ranges.push(range.ok_or_else(|| for_clients(of, ErrorCode::InvalidRecordState))?);
        }
        let start = if state.start_offset < 0 { self.first_start(of, reset).await?.0 } else { state.start_offset };
        Ok(Loaded { state_epoch: state.state_epoch, start, ranges })
    }

    async fn first_start(&self, of: &Identity, reset: OffsetReset) -> Result<Offset, ErrorCode> {
        if matches!(reset, OffsetReset::Earliest) {
            return self.list_offset(of, ListOffsets::Earliest).await;
        }
        // The end comes first, so that no record falls between the two look-ups.
        let end = self.list_offset(of, ListOffsets::Latest).await?;
        let OffsetReset::ByDuration(age) = reset else { return Ok(end) };
        let since = self.env.now().wall.0.saturating_sub(i64::try_from(age.as_millis()).unwrap_or(i64::MAX));
        let _permit = self.shards.may_look_up(1).await;
        let found = self.list_offset(of, ListOffsets::AtTimestamp(Timestamp(since.max(0)))).await?;
        Ok(if found.is_none() { end } else { found })
    }

    pub async fn list_offset(&self, of: &Identity, what: ListOffsets) -> Result<Offset, ErrorCode> {
        let (reply, mut replies) = runtime::inbox(1);
        let part = ListOffset {
            part: 0,
            partition: of.partition,
            current_leader_epoch: of.leader_epoch,
            limit: ReadLimit::HighWatermark,
            leader_only: true,
            what,
        };
        self.shards.post(of.shard, ShardMessage::ListOffsets { parts: vec![part], reply });
        let (_, found) = replies.recv().await.ok_or(ErrorCode::NotLeaderOrFollower)?;
        Ok(found?.offset)
    }

    pub async fn store(&self, of: &Identity, state_epoch: i32, change: Write) -> Result<(), ErrorCode> {
        let batch = |range: StoredRange| write::StateBatch {
            first_offset: range.offsets.start,
            last_offset: range.offsets.end - 1,
            delivery_state: range.state as i8,
            delivery_count: range.deliveries,
            ..Default::default()
        };
        let part = write::PartitionData {
            partition: of.partition.partition,
            state_epoch,
            leader_epoch: of.leader_epoch.0,
            start_offset: change.start,
            delivery_complete_count: i32::try_from(change.complete).unwrap_or(i32::MAX),
            state_batches: change.ranges.into_iter().map(batch).collect(),
            ..Default::default()
        };
        let outcome = self.coordinators.send(of.group.clone(), of.partition.topic_id, part).await;
        outcome.map(drop).map_err(|error| for_clients(of, error))
    }
}

/// What members are told of an error of the share coordinator.
fn for_clients(of: &Identity, error: ErrorCode) -> ErrorCode {
    tracing::info!(share_partition = %of, %error, "a request to a share coordinator has failed");
    match error {
        ErrorCode::NotCoordinator | ErrorCode::CoordinatorLoadInProgress => ErrorCode::CoordinatorNotAvailable,
        ErrorCode::CoordinatorNotAvailable | ErrorCode::GroupIdNotFound | ErrorCode::UnknownTopicOrPartition => error,
        ErrorCode::FencedLeaderEpoch | ErrorCode::FencedStateEpoch => ErrorCode::NotLeaderOrFollower,
        _ => ErrorCode::UnknownServerError,
    }
}
