//! The position of a consumer in a partition.

use crate::wake::Wake;
use protocol::{LeaderEpoch, Monotonic, NodeId, Offset};

/// The timestamp that stands for the end of the log.
pub(crate) const LATEST: i64 = -1;
/// The timestamp that stands for the first offset.
pub(crate) const EARLIEST: i64 = -2;
/// The timestamp that stands for the first record with the largest timestamp.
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
    /// Nowhere: the partition is not read any more.
    Nowhere,
}

/// An assigned partition.
#[derive(Debug)]
pub(super) struct Assigned {
    pub(super) position: Position,
    pub(super) high_watermark: Offset,
    /// The request in flight that includes this partition.
    pub(super) requested: Option<u64>,
    /// The follower to which the leader has sent this consumer (KIP-392), and until when that holds.
    pub(super) follower: Option<(NodeId, Monotonic)>,
    /// Events that have not been taken.
    pub(super) buffered: usize,
    /// The number of consecutive failures.
    pub(super) failures: u32,
    /// The earliest time of the next request, after a failure.
    pub(super) not_before: Wake,
}

impl Assigned {
    pub(super) fn new(start: Start) -> Self {
        let position = match start {
            Start::Earliest => Position::Earliest,
            Start::Latest => Position::Latest,
            Start::At(offset) => Position::At { offset, epoch: LeaderEpoch::NONE },
        };
        Self {
            position,
            high_watermark: Offset::NONE,
            requested: None,
            follower: None,
            buffered: 0,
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
