//! What goes into a share-partition, and what comes out.

use std::ops::Range;
use std::time::Duration;

use protocol::{ErrorCode, Str};

use super::acknowledgement::Acknowledgements;

/// The driver's name for a request.
pub type Token = u64;

/// The properties of a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// `share.record.lock.duration.ms`.
    pub lock: Duration,
    /// `share.delivery.count.limit`.
    pub deliveries: i16,
    /// `share.partition.max.record.locks`.
    pub window: i64,
    /// `share.renew.acknowledge.enable`.
    pub may_renew: bool,
}

impl Limits {
    pub const fn new(lock: Duration, deliveries: i16, window: i64, may_renew: bool) -> Self {
        Self { lock, deliveries, window, may_renew }
    }
}

/// The states that the share coordinator stores, with their numbers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum StoredState {
    Available = 0,
    Acknowledged = 2,
    Archived = 4,
}

/// A `StateBatch`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoredRange {
    pub offsets: Range<i64>,
    pub state: StoredState,
    pub deliveries: i16,
}

impl StoredRange {
    /// From the fields of a message. `None` if no leader writes such a range.
    pub fn read(first: i64, last: i64, state: i8, deliveries: i16) -> Option<Self> {
        let states = [StoredState::Available, StoredState::Acknowledged, StoredState::Archived];
        let state = states.into_iter().find(|known| *known as i8 == state)?;
        if first < 0 || last < first || deliveries < 0 {
            return None;
        }
        Some(Self { offsets: first..last.checked_add(1)?, state, deliveries })
    }
}

/// What a fetch may still get.
#[derive(Clone, Debug)]
pub struct Demand {
    pub member: Str,
    pub records: i64,
    /// An entry of `AcquiredRecords` ends with the batch in which it reaches this size.
    pub entry_size: i64,
    /// Whether `records` and the window hold exactly. Otherwise they are rounded up to the end of a batch.
    pub is_exact: bool,
}

impl Demand {
    pub const fn new(member: Str, records: i64, entry_size: i64, is_exact: bool) -> Self {
        Self { member, records, entry_size, is_exact }
    }
}

#[derive(Clone, Debug)]
pub struct LogBatch {
    pub offsets: Range<i64>,
    /// Whether its transaction was aborted and the group reads only committed records.
    pub is_aborted: bool,
}

/// A part of the log.
#[derive(Clone, Debug)]
pub struct LogRead {
    /// The log has no other batches within these offsets. The first batch may begin before them.
    pub offsets: Range<i64>,
    pub batches: Vec<LogBatch>,
}

impl LogRead {
    pub const fn new(from: i64) -> Self {
        Self { offsets: from..from, batches: Vec::new() }
    }

    pub fn push(&mut self, offsets: Range<i64>, is_aborted: bool) {
        self.offsets.end = offsets.end;
        self.batches.push(LogBatch { offsets, is_aborted });
    }
}

#[derive(Debug)]
pub enum Event<'a> {
    /// Acquires what is available in a part of the log.
    Offer {
        token: Token,
        demand: &'a Demand,
        read: &'a LogRead,
    },
    Acknowledge {
        token: Token,
        member: &'a Str,
        acknowledgements: &'a Acknowledgements,
    },
    SessionEnded {
        member: &'a Str,
    },
    /// The outcome of the last [`Effect::Write`].
    Written(Result<(), ErrorCode>),
    /// The log begins at this offset.
    LogStart(i64),
    Configured(Limits),
    /// The last event: the requests that wait for a write get this error.
    Dropped(ErrorCode),
    Tick,
}

/// An entry of `AcquiredRecords`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Acquired {
    pub offsets: Range<i64>,
    pub deliveries: i16,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Write {
    pub start: i64,
    /// How many offsets from `start` on are acknowledged or archived, with those of this write.
    pub complete: i64,
    pub ranges: Vec<StoredRange>,
}

/// A driver must carry out each kind, so this is exhaustive.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// `batches` are the indexes of the offered batches that have the acquired records.
    Deliver { token: Token, acquired: Vec<Acquired>, batches: Vec<usize> },
    /// The outcome of an [`Event::Acknowledge`].
    Answer { token: Token, error: ErrorCode },
    /// At most one is under way.
    Write(Write),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct View {
    pub start: i64,
    /// The first offset that can be acquired; `None` while the window is full.
    pub next: Option<i64>,
    pub is_writing: bool,
}
