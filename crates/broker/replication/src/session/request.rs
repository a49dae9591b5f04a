//! The parts of a Fetch and of its response that concern the session.

use protocol::{BrokerEpoch, LeaderEpoch, Offset};

/// The id of a session. 0 in requests and responses means none.
pub type SessionId = i32;

/// The session epoch that follows `epoch`. Epochs count up from 1 and wrap around to 1.
pub const fn next_epoch(epoch: i32) -> i32 {
    if epoch == i32::MAX { 1 } else { epoch + 1 }
}

/// The epoch of a full Fetch that requests a session.
pub const INITIAL_EPOCH: i32 = 0;
/// The epoch of a full Fetch without a session.
pub const FINAL_EPOCH: i32 = -1;

/// The fields of a Fetch request for one partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PartitionFetch {
    /// The fetch offset.
    pub offset: Offset,
    /// The follower's log start offset.
    pub log_start_offset: Offset,
    /// The leader epoch that the client knows.
    pub current_leader_epoch: LeaderEpoch,
    /// The epoch of the client's last record.
    pub last_fetched_epoch: LeaderEpoch,
    /// `PartitionMaxBytes` of the request.
    pub max_bytes: i32,
}

/// The fields of a Fetch request that create or update a session.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SessionRequest<K> {
    pub id: SessionId,
    pub epoch: i32,
    /// Whether topics are named by id (version 13 and later). This must be the same for a whole session.
    pub uses_topic_ids: bool,
    /// Whether the request comes from a follower, whose session may evict those of consumers.
    pub is_follower: bool,
    /// The follower's broker epoch.
    pub broker_epoch: BrokerEpoch,
    /// The partitions to add or update, in request order.
    pub listed: Vec<(K, PartitionFetch)>,
    /// The partitions to remove from the session.
    pub forgotten: Vec<K>,
}

/// Refers to one cached partition of a session. The *rank* is the partition's place in the order of the response. A
/// partition gets a new rank whenever it moves to the end of that order, so an old reference then matches nothing.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SessionEntry {
    pub session: SessionId,
    pub rank: u64,
}

/// A cached partition that the next Fetch must read, with the fields that the client last sent for it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PartitionToRead<K> {
    pub key: K,
    pub rank: u64,
    pub asked: PartitionFetch,
}

/// The parts of a partition's fetch result that decide whether an incremental response includes it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PartitionResponse {
    pub is_error: bool,
    /// Whether the result has a diverging epoch. The fetcher then ignores the result's offsets.
    pub is_diverging: bool,
    /// Whether the result has records, a diverging epoch, or a preferred read replica.
    pub has_data: bool,
    pub high_watermark: Offset,
    pub log_start_offset: Offset,
}
