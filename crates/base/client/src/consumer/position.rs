//! The position of a consumer in a partition.

use crate::wake::Wake;
use protocol::{LeaderEpoch, Monotonic, NodeId, Offset};

/// The ListOffsets timestamp that asks for the end of the log.
pub(crate) const LATEST: i64 = -1;
/// The ListOffsets timestamp that asks for the log start offset.
pub(crate) const EARLIEST: i64 = -2;
/// The ListOffsets timestamp that asks for the first record with the largest timestamp.
pub(crate) const MAX_TIMESTAMP: i64 = -3;

/// Where to begin reading a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Start {
    /// At the first offset of the log.
    Earliest,
    /// At the end of the log.
    Latest,
    /// At this offset.
    At(Offset),
}

/// The position in a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Position {
    /// At the first offset, which the leader will be asked for.
    Earliest,
    /// At the end of the log, which the leader will be asked for.
    Latest,
    /// At this offset. `epoch` is that of the batch before it, if that was read.
    At { offset: Offset, epoch: LeaderEpoch },
    /// The offset was out of range and `auto.offset.reset` is `none`, so the partition is not read.
    Stopped,
}

/// An assigned partition.
#[derive(Debug)]
pub(super) struct PartitionState {
    pub(super) position: Position,
    pub(super) high_watermark: Offset,
    /// The request in flight that includes this partition.
    pub(super) request_id: Option<u64>,
    /// The preferred read replica that the leader has named (KIP-392), and when that preference expires.
    pub(super) read_replica: Option<(NodeId, Monotonic)>,
    /// The number of events that the caller has not taken yet.
    pub(super) buffered_events: usize,
    /// The number of consecutive failures.
    pub(super) failures: u32,
    /// The earliest time of the next request, after a failure.
    pub(super) not_before: Wake,
}

impl PartitionState {
    pub(super) fn new(start: Start) -> Self {
        let position = match start {
            Start::Earliest => Position::Earliest,
            Start::Latest => Position::Latest,
            Start::At(offset) => Position::At { offset, epoch: LeaderEpoch::NONE },
        };
        Self {
            position,
            high_watermark: Offset::NONE,
            request_id: None,
            read_replica: None,
            buffered_events: 0,
            failures: 0,
            not_before: Wake::default(),
        }
    }

    pub(super) fn offset(&self) -> Option<Offset> {
        match self.position {
            Position::At { offset, .. } => Some(offset),
            _ => None,
        }
    }
}
