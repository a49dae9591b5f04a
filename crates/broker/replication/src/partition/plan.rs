//! The requests of readers to a partition, and how to respond to them.

use protocol::{BrokerEpoch, ErrorCode, LeaderEpoch, NodeId, Offset, Timestamp};

use super::event::Diverging;

/// The end up to which a reader may read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReadLimit {
    /// The log's end, for followers.
    LogEnd,
    /// The high watermark, for consumers.
    HighWatermark,
    /// The last stable offset, for consumers with `isolation.level=read_committed`.
    LastStable,
}

/// One partition of a Fetch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FetchFrom {
    /// The follower that reads; [`NodeId::NONE`] for a consumer.
    pub replica: NodeId,
    /// Its registration; [`BrokerEpoch::NONE`] if the request does not have it.
    pub broker_epoch: BrokerEpoch,
    /// The leader epoch that the reader knows; [`LeaderEpoch::NONE`] if the request does not have it.
    pub current_leader_epoch: LeaderEpoch,
    /// The epoch of the reader's last record; [`LeaderEpoch::NONE`] if the request does not have it.
    pub last_fetched_epoch: LeaderEpoch,
    pub offset: Offset,
    /// Whether only a leader may respond. This is so for followers, and for consumers before version 11.
    pub leader_only: bool,
    /// Whether the reader is a consumer that skips open and aborted transactions.
    pub read_committed: bool,
}

/// How to respond to a fetch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FetchPlan {
    /// Read from the batch that contains the offset up to `limit`. There is nothing to read if the offset is not below
    /// it.
    Read {
        /// The end for this reader.
        limit: Offset,
        /// The kind of this end.
        kind: ReadLimit,
        /// The value for the response.
        high_watermark: Offset,
        /// The value for the response.
        last_stable_offset: Offset,
        /// The value for the response.
        log_start_offset: Offset,
    },
    /// The logs diverge. Respond at once with the place and without records.
    Diverging {
        diverging: Diverging,
        /// The value for the response.
        high_watermark: Offset,
        /// The value for the response.
        last_stable_offset: Offset,
        /// The value for the response.
        log_start_offset: Offset,
    },
}

/// The kinds of ListOffsets requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ListOffsets {
    /// -1: the end for this reader.
    Latest,
    /// -2 and -4: the start of the log.
    Earliest,
    /// -3: the first record with the largest timestamp.
    MaxTimestamp,
    /// The first record with at least this timestamp.
    AtTimestamp(Timestamp),
    /// -5 and -6: an offset in tiered storage, which does not exist here.
    Tiered,
}

/// The response to ListOffsets. It is [`ListedOffset::NONE`] if there is no such record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ListedOffset {
    pub offset: Offset,
    /// The record's timestamp; [`Timestamp::NONE`] for the start or end of a log.
    pub timestamp: Timestamp,
    /// The epoch of the record. For the end of a log it is the current one.
    pub leader_epoch: LeaderEpoch,
}

impl ListedOffset {
    /// No such record.
    pub const NONE: Self = Self { offset: Offset::NONE, timestamp: Timestamp::NONE, leader_epoch: LeaderEpoch::NONE };
}

/// How to respond to a ListOffsets.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ListOffsetsPlan {
    /// The response is known.
    Answer(ListedOffset),
    /// Look the record up in the log, then call [`ListOffsetsPlan::found`].
    LookUp {
        /// The reader cannot see records at this offset or above.
        limit: Offset,
        /// Whether the high watermark has not reached the start of the leader's epoch yet. A record that is not found
        /// below `limit` may then exist all the same (KIP-207).
        uncertain: bool,
    },
}

impl ListOffsetsPlan {
    /// The response for the record that was found in the log.
    ///
    /// # Errors
    /// OFFSET_NOT_AVAILABLE.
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
