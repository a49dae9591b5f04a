//! The Fetch and ListOffsets requests for one partition, and the plans that say how to respond to them.

use protocol::{BrokerEpoch, ErrorCode, LeaderEpoch, NodeId, Offset, Timestamp};

use super::event::Diverging;

/// The offset up to which a reader may read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReadLimit {
    /// The log end offset, for followers.
    LogEnd,
    /// The high watermark, for consumers.
    HighWatermark,
    /// The last stable offset, for consumers with `isolation.level=read_committed`.
    LastStable,
}

/// One partition of a Fetch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetchFrom {
    /// The id of the fetching follower, or [`NodeId::NONE`] for a consumer.
    pub replica: NodeId,
    /// The follower's broker epoch, or [`BrokerEpoch::NONE`] if the request does not have it.
    pub broker_epoch: BrokerEpoch,
    /// The leader epoch that the reader knows; [`LeaderEpoch::NONE`] if the request does not have it.
    pub current_leader_epoch: LeaderEpoch,
    /// The epoch of the reader's last record; [`LeaderEpoch::NONE`] if the request does not have it.
    pub last_fetched_epoch: LeaderEpoch,
    pub offset: Offset,
    /// Whether only the leader may respond. True for followers, and for consumers before Fetch version 11.
    pub leader_only: bool,
    /// Whether the reader is a consumer that skips open and aborted transactions.
    pub read_committed: bool,
}

/// How to respond to a fetch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FetchPlan {
    /// Read from the batch that contains the fetch offset up to `limit`. There is nothing to read if the fetch offset
    /// is at or above `limit`. The last three fields go into the response.
    Read {
        /// The first offset that this reader may not read.
        limit: Offset,
        /// Which of the partition's offsets `limit` is.
        kind: ReadLimit,
        high_watermark: Offset,
        last_stable_offset: Offset,
        log_start_offset: Offset,
    },
    /// The reader's log diverges from this one. Respond immediately with these fields and without records.
    Diverging { diverging: Diverging, high_watermark: Offset, last_stable_offset: Offset, log_start_offset: Offset },
}

/// What a ListOffsets request asks for. The numbers are the special timestamps of the protocol.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ListOffsets {
    /// -1: the offset up to which the requester may read.
    Latest,
    /// -2 and -4: the log start offset.
    Earliest,
    /// -3: the first record with the largest timestamp.
    MaxTimestamp,
    /// The first record with at least this timestamp.
    AtTimestamp(Timestamp),
    /// -5 and -6: an offset in tiered storage, which this broker does not implement.
    Tiered,
}

/// The response to ListOffsets. It is [`ListedOffset::NONE`] if there is no such record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ListedOffset {
    pub offset: Offset,
    /// The record's timestamp; [`Timestamp::NONE`] for the start or end of a log.
    pub timestamp: Timestamp,
    /// The leader epoch of the record. For the latest offset it is the current leader epoch.
    pub leader_epoch: LeaderEpoch,
}

impl ListedOffset {
    /// No such record.
    pub const NONE: Self = Self { offset: Offset::NONE, timestamp: Timestamp::NONE, leader_epoch: LeaderEpoch::NONE };
}

/// How to respond to a ListOffsets.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ListOffsetsPlan {
    /// Respond with this offset, without reading the log.
    Answer(ListedOffset),
    /// Look the record up in the log, then call [`ListOffsetsPlan::found`].
    LookUp {
        /// The reader cannot see records at this offset or above.
        limit: Offset,
        /// Whether the high watermark is still below the start offset of the leader's epoch. A record at or above
        /// `limit` may then be committed already (KIP-207).
        uncertain: bool,
    },
}

impl ListOffsetsPlan {
    /// Builds the response from the record that the lookup `found` in the log, if any.
    ///
    /// # Errors
    /// OFFSET_NOT_AVAILABLE if the record is at or above the limit, and the leader cannot tell yet whether it is
    /// committed.
    pub fn found(self, found: Option<ListedOffset>) -> Result<ListedOffset, ErrorCode> {
        match self {
            Self::Answer(response) => Ok(response),
            Self::LookUp { limit, uncertain } => match found {
                Some(found) if found.offset < limit => Ok(found),
                Some(_) if uncertain => Err(ErrorCode::OffsetNotAvailable),
                _ => Ok(ListedOffset::NONE),
            },
        }
    }
}
