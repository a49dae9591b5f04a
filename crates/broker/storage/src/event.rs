//! The events and results of a log.

use log::BatchSpan;
use protocol::{Chunks, LeaderEpoch, Offset, Timestamp};

use crate::error::{DiskError, LogError};

/// The number of one disk operation of one [`Log`](crate::Log), which its completion carries.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Token(pub u64);

/// The number of one request to one [`Log`](crate::Log), which exactly one event carries.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Ticket(pub u64);

/// Batches have got their offsets but are not written yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assigned {
    /// The number that [`LogEvent::Appended`] or [`LogEvent::Failed`] will carry; `None` if there was nothing to
    /// append.
    pub ticket: Option<Ticket>,
    /// The first offset. If there was nothing to append: the log's next offset.
    pub base: Offset,
    /// The log's next offset after the append.
    pub end: Offset,
}

/// Whole batches of one segment, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadData {
    /// The bytes. They are empty if there is nothing below the bound, or if the first batch is larger than allowed.
    pub records: Chunks,
    /// The first offset of the first batch, which may lie below the requested one. Without batches it is the requested
    /// offset, or the bound if compaction removed everything in between.
    pub start: Offset,
    /// The offset after the last batch; `start` if there are no batches.
    pub end: Offset,
}

/// The state of a read after the call.
#[derive(Debug)]
pub enum Reading {
    /// The data were in memory.
    Ready(ReadData),
    /// [`LogEvent::Read`] or [`LogEvent::Failed`] will carry this ticket.
    Pending(Ticket),
}

/// Where the newest record is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Newest {
    /// No record has a timestamp.
    Nowhere,
    /// In the first batch with the largest timestamp. The batch may not be written yet.
    At {
        /// The largest timestamp.
        timestamp: Timestamp,
        /// The last offset of the batch.
        offset: Offset,
    },
    /// Unknown without a scan: the newest record of the first segment lies below the log's start.
    Hidden,
}

/// An event of a log. Every [`Ticket`] is in exactly one event.
#[derive(Clone, Debug)]
pub enum LogEvent {
    /// An append has completed, and the log's end has moved.
    Appended {
        ticket: Ticket,
        base: Offset,
        /// The new end of the log.
        end: Offset,
        batches: Vec<BatchSpan>,
    },
    /// The log is durable below `end`. This event also follows flushes without a request: after a new segment
    /// began, or because of `flush.messages`.
    Flushed {
        /// The tickets of all requests that this flush has served.
        tickets: Vec<Ticket>,
        /// The new recovery point.
        end: Offset,
    },
    Read {
        ticket: Ticket,
        data: ReadData,
    },
    /// The log was truncated or emptied durably. Without a ticket the log was repaired after a full disk.
    Truncated {
        ticket: Option<Ticket>,
        /// The former end.
        from: Offset,
        /// The new end. It is below the requested one if that lay inside a batch.
        end: Offset,
    },
    /// A leader epoch is durable.
    EpochStored {
        ticket: Ticket,
        epoch: LeaderEpoch,
        /// The first offset of the epoch.
        start: Offset,
    },
    /// The log is flushed and closed, and takes no further requests.
    Closed {
        ticket: Ticket,
    },
    /// Segments were removed from the log, because they lie below its start or because cleaned ones replace them. The
    /// owner must remove their files when nothing reads them any more.
    Trimmed {
        /// Paths of `.deleted` files, some of which may not exist.
        files: Vec<String>,
    },
    /// A cleaned segment has durably taken the place of others.
    Replaced {
        ticket: Ticket,
    },
    /// A request has failed.
    Failed {
        ticket: Ticket,
        error: LogError,
    },
    /// A write or an fsync has failed. Nothing that was not durable before can be assumed to be, and the log takes no
    /// further requests. All pending requests have failed before this event.
    Broken {
        error: DiskError,
    },
}
