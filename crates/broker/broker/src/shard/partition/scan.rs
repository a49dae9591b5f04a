//! The scan of a log's batches for a ListOffsets lookup by timestamp, or for the maximum timestamp (KIP-734).

use instrument::inject;
use protocol::batch::{AnyBatch, AnyBatches, BatchError, Codec};
use protocol::{Chunks, ErrorCode, Offset, Timestamp, TopicIdPartition};
use replication::{ListOffsetsPlan, ListedOffset};
use runtime::Post;
use storage::ReadData;

use crate::shard::requests::offsets::OffsetReply;

/// How many bytes a scan reads at once.
pub(crate) const SCAN_READ_BYTES: u64 = 1 << 20;

/// A batch that may decompress to more than this is examined on another thread, so that it does not block the shard.
const MAX_INLINE_DECOMPRESSED_BYTES: u64 = 4 << 20;

/// What a scan does after it has examined the records of one read.
pub enum ScanStep {
    Done(Result<ListedOffset, ErrorCode>),
    /// Read more records.
    More,
    /// Call [`Scan::examine_in_background`] on another thread, because decompression would block the shard.
    Offload(Option<AnyBatch>),
}

/// Whether a scan has its response.
pub enum Progress {
    Done(Result<ListedOffset, ErrorCode>),
    Unfinished,
}

/// A scan that returns from another thread to read more, with its partition and the `opening` number of the log.
pub type Unfinished = ((TopicIdPartition, u64), Scan);

pub struct Scan {
    pub part: usize,
    pub plan: ListOffsetsPlan,
    /// The scan finds the first record with at least this timestamp. If `None`, it reads the whole log to find the
    /// first record with the largest timestamp.
    pub at_least: Option<Timestamp>,
    /// The log start offset when the scan began. Records below it are ignored.
    pub start: Offset,
    /// The offset at which the next read begins.
    pub next: Offset,
    /// The log end offset when the scan began.
    pub end: Offset,
    /// Whether the client asks for the record with the largest timestamp. `at_least` is then that timestamp, if it is
    /// known.
    pub wants_max_timestamp: bool,
    /// The largest timestamp so far, and its batch.
    pub largest: Option<(Timestamp, AnyBatch)>,
    pub reply: Post<OffsetReply>,
}

impl Scan {
    pub fn respond(&self, found: Result<ListedOffset, ErrorCode>) {
        self.reply.post((self.part, found));
    }

    /// Restarts the scan from the log start. This is needed if no record has the largest indexed timestamp, because
    /// compaction has emptied its batch. Only a scan of the whole log can find the next largest.
    pub(crate) const fn restart_as_full_scan(&mut self) {
        self.at_least = None;
        self.next = self.start;
    }

    /// Examines the records of one read. `is_shard_busy` tells whether even small batches must be decompressed on
    /// another thread.
    pub fn examine(&mut self, data: ReadData, is_shard_busy: impl Fn() -> bool) -> ScanStep {
        let is_slow = |batch: &AnyBatch| match batch {
            AnyBatch::Now(now) if is_compressed(batch) => {
                is_shard_busy() || now.expanded_bound() > MAX_INLINE_DECOMPRESSED_BYTES
            }
            _ => is_compressed(batch),
        };

        let empty = data.records.is_empty();
        for batch in AnyBatches::new(data.records) {
            let Ok(batch) = batch else { return ScanStep::Done(Err(ErrorCode::CorruptMessage)) };
            let may_match = self.at_least.is_some_and(|at_least| batch.max_timestamp() >= at_least);
            if (may_match || self.is_partly_deleted(&batch)) && is_slow(&batch) {
                self.next = self.next.max(batch.last_offset().plus(1));
                return ScanStep::Offload(Some(alone(batch)));
            }
            if let Progress::Done(response) = self.examine_batch(batch) {
                return ScanStep::Done(response);
            }
        }

        self.next = if empty { self.end } else { self.next.max(data.end) };
        if self.has_more() {
            return ScanStep::More;
        }
        match &self.largest {
            Some((_, largest)) if is_slow(largest) => ScanStep::Offload(None),
            _ => ScanStep::Done(self.final_response()),
        }
    }

    /// Does the work that [`Scan::examine`] has offloaded.
    pub fn examine_in_background(&mut self, batch: Option<AnyBatch>) -> Progress {
        if let Some(batch) = batch
            && let Progress::Done(response) = self.examine_batch(batch)
        {
            return Progress::Done(response);
        }
        if self.has_more() { Progress::Unfinished } else { Progress::Done(self.final_response()) }
    }

    fn has_more(&mut self) -> bool {
        if self.next >= self.end && self.wants_max_timestamp && self.at_least.is_some() {
            self.restart_as_full_scan();
        }
        self.next < self.end
    }

    /// Whether the client asks for the largest timestamp, and the one in the batch header may belong to a record below
    /// the log start offset.
    fn is_partly_deleted(&self, batch: &AnyBatch) -> bool {
        self.wants_max_timestamp && batch.base_offset() < self.start
    }

    /// Examines a batch, and returns the response if the batch contains the wanted record.
    fn examine_batch(&mut self, batch: AnyBatch) -> Progress {
        let mut time = batch.max_timestamp();
        if self.is_partly_deleted(&batch) {
            let Ok(newest) = max_timestamp_from(&batch, self.start) else {
                return Progress::Done(Err(ErrorCode::CorruptMessage));
            };
            // If the log's largest timestamp belongs to a deleted record, only a scan of the whole log can find the
            // next largest.
            self.at_least.take_if(|at_least| *at_least == time && newest < time);
            time = newest;
        }

        match self.at_least {
            Some(at_least) if time >= at_least => match first_at_least(&batch, at_least, self.start) {
                Ok(Some(found)) => return Progress::Done(self.plan.found(Some(found))),
                Ok(None) => {}
                Err(error) => return Progress::Done(Err(error)),
            },
            Some(_) => {}
            None if time == Timestamp::NONE || matches!(&batch, AnyBatch::Now(it) if it.header.count == 0) => {}
            None if self.largest.as_ref().is_none_or(|(largest, _)| time > *largest) => {
                self.largest = Some((time, batch));
            }
            None => {}
        }
        Progress::Unfinished
    }

    /// The response once all batches have been examined.
    fn final_response(&self) -> Result<ListedOffset, ErrorCode> {
        let Some((newest, largest)) = &self.largest else { return self.plan.found(None) };
        self.plan.found(first_at_least(largest, *newest, self.start)?)
    }
}

fn is_compressed(batch: &AnyBatch) -> bool {
    let attributes = match batch {
        AnyBatch::Now(batch) => batch.header.attributes,
        AnyBatch::Old(batch) => batch.header.attributes,
    };
    attributes.codec() != Ok(Codec::None)
}

/// Copies a batch to its own buffer, so that it does not keep the whole read buffer alive while it waits.
fn alone(mut batch: AnyBatch) -> AnyBatch {
    let bytes = match &mut batch {
        AnyBatch::Now(batch) => &mut batch.bytes,
        AnyBatch::Old(batch) => &mut batch.bytes,
    };
    *bytes = Chunks::from(bytes.to_vec());
    batch
}

/// Calls `each` with the offset and the timestamp of every record.
fn walk(batch: &AnyBatch, mut each: impl FnMut(Offset, Timestamp)) -> Result<(), BatchError> {
    match batch {
        AnyBatch::Now(batch) => {
            batch.walk(|record| each(batch.header.base_offset.plus(record.offset_delta.into()), record.timestamp))?;
        }
        AnyBatch::Old(batch) => {
            for record in batch.records()?.iter() {
                each(record.offset, record.timestamp);
            }
        }
    }
    Ok(())
}

/// The largest timestamp in a batch at or above the offset `start`.
fn max_timestamp_from(batch: &AnyBatch, start: Offset) -> Result<Timestamp, BatchError> {
    let mut newest = Timestamp::NONE;
    walk(batch, |offset, timestamp| newest = if offset < start { newest } else { newest.max(timestamp) })?;
    Ok(newest)
}

/// The first record of a batch at or above the offset `start` with at least the timestamp `time`.
fn first_at_least(batch: &AnyBatch, mut time: Timestamp, mut start: Offset) -> Result<Option<ListedOffset>, ErrorCode> {
    inject!(lookup_below_start, start = Offset::ZERO);
    inject!(lookup_names_batch, time = Timestamp::NONE);

    let mut found = None;
    let walked = walk(batch, |offset, timestamp| {
        found = found.or_else(|| (timestamp >= time && offset >= start).then_some((offset, timestamp)));
    });
    if found.is_none() && walked.is_err() {
        return Err(ErrorCode::CorruptMessage);
    }

    let Some((mut offset, timestamp)) = found else { return Ok(None) };
    inject!(newest_is_last_of_batch if is_compressed(batch), offset = batch.last_offset());
    Ok(Some(ListedOffset { offset, timestamp, leader_epoch: batch.leader_epoch() }))
}
