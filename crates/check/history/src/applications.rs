//! What the application around a member of a group did: it moved a position, failed at a record, or was scaled.

use std::ops::Range;

use protocol::Offset;

use crate::ids::ClientId;

/// A member had no valid position, and went on at the end of the log (`auto.offset.reset=latest`).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reset {
    pub member: ClientId,
    /// Index into [`History::partitions`](crate::History::partitions).
    pub partition: u32,
    /// From the position that was out of range, or from 0 without a committed offset, to the new position.
    pub passed: Range<Offset>,
    pub at_ns: u64,
}

/// Something that kept a member from its work, or changed the number of members. No check reads these.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Incident {
    /// Index into [`History::loads`](crate::History::loads).
    pub load: u16,
    pub at_ns: u64,
    pub what: IncidentKind,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IncidentKind {
    /// The process of a member ended at this record.
    Crashed { partition: u32, offset: Offset },
    /// It ended because this position was out of range (`auto.offset.reset=none`).
    OutOfRange { partition: u32, offset: Offset },
    /// A member was evicted while it worked on a partition, for which its group had committed this offset.
    Evicted { partition: u32, committed: Option<Offset> },
    /// A member gave up a record.
    Skipped,
    /// A member wrote a record to its dead-letter topic.
    DeadLettered,
    /// The autoscaler saw this lag of committed offsets, and asked for so many members.
    Scaled { lag: u64, members: u32 },
}
