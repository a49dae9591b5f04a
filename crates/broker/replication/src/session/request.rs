//! The parts of a Fetch and of its response that concern the session.

use protocol::{BrokerEpoch, LeaderEpoch, Offset};

/// The id of a session. 0 in requests and responses means none.
pub type SessionId = i32;

/// The epoch of the Fetch after that with `epoch`. Epochs rise from 1, and the largest one is followed by 1.
pub const fn next_epoch(epoch: i32) -> i32 {
    if epoch == i32::MAX { 1 } else { epoch + 1 }
}

/// The epoch of a full Fetch that requests a session.
pub const INITIAL_EPOCH: i32 = 0;
/// The epoch of a full Fetch without a session.
pub const FINAL_EPOCH: i32 = -1;

/// What a Fetch asks for a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PartitionFetch {
    /// The fetch offset.
    pub offset: Offset,
    /// The start of the follower's log.
    pub log_start_offset: Offset,
    /// The leader epoch that the client knows.
    pub current_leader_epoch: LeaderEpoch,
    /// The epoch of the client's last record.
    pub last_fetched_epoch: LeaderEpoch,
    /// `PartitionMaxBytes` of the request.
    pub max_bytes: i32,
}

/// The session fields and the lists of a Fetch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SessionRequest<K> {
    pub id: SessionId,
    pub epoch: i32,
    /// Whether topics are named by id (version 13 and later). This must be the same for a whole session.
    pub uses_topic_ids: bool,
    /// Whether it comes from a follower, which can evict the sessions of consumers.
    pub is_follower: bool,
    /// The epoch of the follower's registration.
    pub broker_epoch: BrokerEpoch,
    /// The listed partitions, in order.
    pub listed: Vec<(K, PartitionFetch)>,
    /// The partitions to forget.
    pub forgotten: Vec<K>,
}

/// One partition of a session, as one request has listed it. If a later request lists it again, it gets another rank.
/// Responses are in the order of ranks.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct SessionEntry {
    pub session: SessionId,
    pub rank: u64,
}

/// A partition that a Fetch must read.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Due<K> {
    pub key: K,
    pub rank: u64,
    pub asked: PartitionFetch,
}

/// The content of a response for a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PartitionResponse {
    pub is_error: bool,
    /// Whether it has records, a diverging epoch, or another replica to read from.
    pub has_data: bool,
    pub high_watermark: Offset,
    pub log_start_offset: Offset,
}
