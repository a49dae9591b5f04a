//! A look-up by time that reads the batches of a log.

use protocol::batch::{AnyBatch, AnyBatches, BatchError, Record};
use protocol::{ErrorCode, Offset, Timestamp};
use replication::{ListOffsetsPlan, OffsetAnswer};
use runtime::Post;
use storage::ReadData;

use crate::shard::requests::offsets::OffsetReply;

/// How many bytes a scan reads at once.
pub const SCAN_BYTES: u64 = 1 << 20;

pub struct Scan {
    pub part: usize,
    pub plan: ListOffsetsPlan,
    /// Look for the first record with at least this timestamp; `None`: for the first with the largest timestamp.
    pub at_least: Option<Timestamp>,
    /// The log start when the scan began. Records below it do not count.
    pub start: Offset,
    /// The offset at which the next read begins.
    pub next: Offset,
    /// The log end when the scan began.
    pub end: Offset,
    /// Whether the first record with the largest timestamp is wanted. Then `at_least` is that timestamp, if it is known.
    pub wants_newest: bool,
    /// The largest timestamp so far, and its batch.
    pub largest: Option<(Timestamp, AnyBatch)>,
    pub reply: Post<OffsetReply>,
}

impl Scan {
    pub fn answer(&self, found: Result<OffsetAnswer, ErrorCode>) {
        self.reply.post((self.part, found));
    }

    /// Examines the records that were read. Returns the answer if the scan is complete.
    pub fn look(&mut self, data: ReadData) -> Option<Result<OffsetAnswer, ErrorCode>> {
        let empty = data.records.is_empty();
        self.next = self.next.max(data.end);
        for batch in AnyBatches::new(data.records) {
            let Ok(batch) = batch else { return Some(Err(ErrorCode::CorruptMessage)) };
            let mut time = batch.max_timestamp();
            if self.wants_newest && batch.base_offset() < self.start {
                let Ok(newest) = newest_from(&batch, self.start) else { return Some(Err(ErrorCode::CorruptMessage)) };
                // The newest record of the log may be a deleted one. Then only the whole log says which is next.
                self.at_least.take_if(|at_least| *at_least == time && newest < time);
                time = newest;
            }
            match self.at_least {
                Some(at_least) if time >= at_least => match first_at_least(&batch, at_least, self.start) {
                    Ok(None) => {}
                    Ok(found) => return Some(self.plan.found(found)),
                    Err(error) => return Some(Err(error)),
                },
                Some(_) => {}
                None if time == Timestamp::NONE => {}
                None if self.largest.as_ref().is_none_or(|(largest, _)| time > *largest) => {
                    self.largest = Some((time, batch));
                }
                None => {}
            }
        }
        if !empty && self.next < self.end {
            return None;
        }
        Some(match &self.largest {
            None => self.plan.found(None),
            Some((newest, largest)) => {
                first_at_least(largest, *newest, self.start).and_then(|found| self.plan.found(found))
            }
        })
    }
}

/// The largest timestamp in a batch at or above the offset `start`.
fn newest_from(batch: &AnyBatch, start: Offset) -> Result<Timestamp, BatchError> {
    let newer =
        |newest: Timestamp, record: Record| if record.offset < start { newest } else { newest.max(record.timestamp) };
    match batch {
        AnyBatch::Now(batch) => batch.records()?.try_fold(Timestamp::NONE, |newest, record| Ok(newer(newest, record?))),
        AnyBatch::Old(batch) => Ok(batch.records()?.into_iter().fold(Timestamp::NONE, newer)),
    }
}

/// The first record of a batch at or above the offset `start` with at least the timestamp `time`.
fn first_at_least(batch: &AnyBatch, time: Timestamp, start: Offset) -> Result<Option<OffsetAnswer>, ErrorCode> {
    let start = if probe::planted!(lookup_below_start) { Offset::ZERO } else { start };
    let time = if probe::planted!(lookup_names_batch) { Timestamp::NONE } else { time };
    let wanted = |record: &Result<Record, BatchError>| {
        record.as_ref().map_or(true, |record| record.timestamp >= time && record.offset >= start)
    };
    let found = match batch {
        AnyBatch::Now(batch) => batch.records().and_then(|mut records| records.find(wanted).transpose()),
        AnyBatch::Old(batch) => batch
            .records()
            .map(|records| records.into_iter().find(|record| record.timestamp >= time && record.offset >= start)),
    };
    let found = found.map_err(|_| ErrorCode::CorruptMessage)?;
    let is_packed =
        matches!(batch, AnyBatch::Now(batch) if batch.header.attributes.codec() != Ok(protocol::batch::Codec::None));
    Ok(found.map(|Record { offset, timestamp, .. }| OffsetAnswer {
        offset: if probe::planted!(newest_is_last_of_batch) && is_packed { batch.last_offset() } else { offset },
        timestamp,
        leader_epoch: batch.leader_epoch(),
    }))
}
