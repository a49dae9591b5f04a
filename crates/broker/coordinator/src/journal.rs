//! The way of an operation into the log, and of its responses out of it.
//!
//! An operation writes records and responds to requests. Its records lie in one batch, so that no reader of the log
//! sees a part of them. Several operations share a batch until the host asks for it; one that belongs to a producer's
//! transaction has its own. A response leaves when everything that the operation may have read is committed.

use std::collections::VecDeque;
use std::time::Duration;

use instrument::inject;
use protocol::batch::{Batch, BatchBuilder, Codec};
use protocol::codec::varint;
use protocol::{Bytes, Decoder, ErrorCode, Monotonic, Now, Offset, Str};

/// The number that the host gives a request, to find its sender.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Token(pub u64);

/// What a journal asks of its host.
pub trait Output {
    type Response;

    fn append(base: Offset, end: Offset, batch: Batch) -> Self;
    fn reply(token: Token, response: Self::Response) -> Self;
    /// The response if what it reports was not written: `error` instead of success.
    fn failed(response: Self::Response, error: ErrorCode) -> Self::Response;
}

/// See the module's documentation.
#[derive(Debug)]
pub struct Journal<O: Output> {
    limits: Limits,
    /// The offset of the next record, without those of the operation at hand.
    next: Offset,
    /// Everything below is committed.
    high_watermark: Offset,
    /// The end of the log at the election. Only an injected bug uses it.
    loaded_end: Offset,
    /// The operation at hand.
    operation: Operation<O::Response>,
    /// The operations that are not appended yet.
    batch: BatchBuilder,
    /// Invariant: in the order of their offsets and of their deadlines.
    waiting: VecDeque<Waiting<O::Response>>,
    pub out: Vec<O>,
    /// The last operation that was too large, until the host has learned of it.
    pub oversized: Option<Oversized>,
}

/// The bounds of a journal.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The largest batch that the log takes.
    pub batch: usize,
    /// How long a response waits for its commit.
    pub wait: Duration,
    /// The sequence number in the headers of batches, which have no producer.
    pub sequence: i32,
}

/// What one operation has written and answered.
#[derive(Debug)]
struct Operation<R> {
    /// The id and epoch of the producer to whose transaction the records belong.
    producer: Option<(i64, i16)>,
    records: Vec<(Bytes, Option<Bytes>)>,
    /// The bytes of the records in a batch of their own.
    size: usize,
    replies: Vec<(Token, R)>,
}

impl<R> Default for Operation<R> {
    fn default() -> Self {
        Self { producer: None, records: Vec::new(), size: 0, replies: Vec::new() }
    }
}

/// A response that waits for its commit.
#[derive(Debug)]
struct Waiting<R> {
    /// The high watermark that it needs.
    needs: Offset,
    until: Monotonic,
    token: Token,
    response: R,
}

/// The records of an operation are too large for a batch of this topic. Nothing was written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TooLarge;

/// An operation that was refused because its records exceed `max.message.bytes` of the coordinator's topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Oversized {
    /// The group or the transactional id.
    pub name: Str,
    /// The bytes of the batch, as far as it was written.
    pub size: usize,
    pub limit: usize,
}

impl<O: Output> Journal<O> {
    pub fn new(limits: Limits) -> Self {
        Self {
            limits,
            next: Offset::ZERO,
            high_watermark: Offset::ZERO,
            loaded_end: Offset::ZERO,
            operation: Operation::default(),
            batch: new_batch(limits),
            waiting: VecDeque::new(),
            out: Vec::new(),
            oversized: None,
        }
    }

    /// The largest batch from the next operation on.
    pub const fn set_batch_max(&mut self, bytes: usize) {
        self.limits.batch = bytes;
    }

    /// Begins to write at `start`.
    pub const fn elected(&mut self, start: Offset) {
        self.next = start;
        self.loaded_end = start;
    }

    /// Adds a record to the operation. Returns its offset.
    pub fn write(&mut self, key: Bytes, value: Option<Bytes>) -> Offset {
        self.operation.size += record_size(self.operation.records.len(), &key, value.as_ref());
        let at = self.next.plus(self.operation.records.len() as i64);
        self.operation.records.push((key, value));
        at
    }

    /// The records of the operation at hand belong to the transaction of this producer.
    pub const fn in_transaction(&mut self, id: i64, epoch: i16) {
        self.operation.producer = Some((id, epoch));
    }

    /// Appends a marker, behind everything that was written. No operation is at hand. Returns its offset.
    pub fn mark(&mut self, marker: Batch) -> Offset {
        self.flush();
        let at = self.next;
        self.next = at.plus(1);
        self.out.push(O::append(at, self.next, marker));
        at
    }

    /// Sends a response when everything that was written so far is committed.
    pub fn reply(&mut self, token: Token, response: O::Response) {
        self.operation.replies.push((token, response));
    }

    /// Sends a response that depends on nothing uncommitted.
    pub(crate) fn reply_now(&mut self, token: Token, response: O::Response) {
        self.out.push(O::reply(token, response));
    }

    /// Whether the operation at hand has written something.
    pub const fn has_written(&self) -> bool {
        !self.operation.records.is_empty()
    }

    /// Whether the operation at hand will be refused. Further records would only take time and memory.
    pub const fn is_too_large(&self) -> bool {
        self.has_written() && HEADER + self.operation.size > self.limits.batch
    }

    /// Ends the operation: its records join the batch. If they are too large, they are dropped, and the responses say
    /// UNKNOWN_SERVER_ERROR. The caller then takes back the state behind [`next`](Self::next).
    pub(crate) fn end_operation(&mut self, now: Now) -> Result<(), TooLarge> {
        let too_large = self.is_too_large();
        let Operation { producer, records, size, replies } = std::mem::take(&mut self.operation);
        if too_large {
            let name = name_in(records[0].0.clone()).unwrap_or_default();
            self.oversized = Some(Oversized { name, size: HEADER + size, limit: self.limits.batch });
        } else if !records.is_empty() {
            if producer.is_some() || self.batch.size() + size + records.len() * SHARING > self.limits.batch {
                self.flush();
            }
            if let Some((id, epoch)) = producer {
                self.batch = BatchBuilder::new(Codec::None).transactional().producer(id, epoch, 0);
            }
            self.next = self.next.plus(records.len() as i64);
            for (key, value) in records {
                self.batch.append(now.wall, Some(key), value, &[]);
            }
            if producer.is_some() {
                self.flush();
            }
        }

        for (token, response) in replies {
            let response = if too_large { O::failed(response, ErrorCode::UnknownServerError) } else { response };
            let mut is_committed = self.next <= self.high_watermark;
            inject!(loaded_state_counts_committed if !is_committed && self.next == self.loaded_end, is_committed = true);
            if is_committed {
                self.reply_now(token, response);
            } else {
                let until = now.mono + self.limits.wait;
                self.waiting.push_back(Waiting { needs: self.next, until, token, response });
            }
        }
        if too_large { Err(TooLarge) } else { Ok(()) }
    }

    /// Asks the host to append the operations that have ended.
    pub fn flush(&mut self) {
        if self.batch.is_empty() {
            return;
        }
        let builder = std::mem::replace(&mut self.batch, new_batch(self.limits));
        let base = self.next.plus(-i64::from(builder.count()));
        let batch = builder.build().expect("a batch within the limit of its topic");
        self.out.push(O::append(base, self.next, batch));
    }

    /// Whether no operation waits for [`flush`](Self::flush).
    pub fn is_flushed(&self) -> bool {
        self.batch.is_empty()
    }

    /// Everything below `high_watermark` is committed. Returns whether that is news.
    pub fn committed(&mut self, high_watermark: Offset) -> bool {
        if high_watermark <= self.high_watermark {
            return false;
        }
        assert!(high_watermark <= self.next, "committed {high_watermark}, written was {}", self.next);
        self.high_watermark = high_watermark;
        while let Some(Waiting { token, response, .. }) =
            self.waiting.pop_front_if(|waiting| waiting.needs <= high_watermark)
        {
            self.reply_now(token, response);
        }
        true
    }

    /// Responds to the requests whose commit takes too long. What they wrote may be committed later. Returns their
    /// number.
    pub fn give_up(&mut self, now: Now) -> usize {
        let overdue = self.waiting.iter().take_while(|waiting| waiting.until <= now.mono).count();
        for Waiting { token, response, .. } in self.waiting.drain(..overdue) {
            self.out.push(O::reply(token, O::failed(response, ErrorCode::CoordinatorNotAvailable)));
        }
        overdue
    }

    /// The log refused the records from `from` on, and those in the batch at hand are dropped. The responses that need
    /// them say COORDINATOR_NOT_AVAILABLE. The caller takes back the state behind `from`.
    pub(crate) fn append_failed(&mut self, from: Offset) {
        assert!(from >= self.high_watermark, "committed records from {from} on were refused");
        let kept = self.waiting.partition_point(|waiting| waiting.needs <= from);
        for Waiting { token, response, .. } in self.waiting.split_off(kept) {
            self.reply_now(token, O::failed(response, ErrorCode::CoordinatorNotAvailable));
        }
        self.batch = new_batch(self.limits);
        self.next = from;
    }

    /// Responds to all requests that wait.
    pub(crate) fn refuse_all(&mut self, error: ErrorCode) {
        for Waiting { token, response, .. } in std::mem::take(&mut self.waiting) {
            self.reply_now(token, O::failed(response, error));
        }
    }

    /// When the first commit takes too long.
    pub fn deadline(&self) -> Option<Monotonic> {
        self.waiting.front().map(|waiting| waiting.until)
    }

    /// The offset of the next record.
    pub const fn next(&self) -> Offset {
        self.next
    }

    pub const fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// The number of responses that wait for their commit.
    pub fn waiting(&self) -> usize {
        self.waiting.len()
    }

    pub fn check_invariants(&self) {
        assert!(self.operation.records.is_empty() && self.operation.replies.is_empty(), "an operation did not end");
        assert!(self.high_watermark <= self.next, "committed beyond what was written");
        assert!(self.waiting.iter().all(|waiting| waiting.needs > self.high_watermark), "a response waits for nothing");
        assert!(self.waiting.iter().is_sorted_by_key(|waiting| waiting.needs), "responses out of order");
    }
}

/// The size of a batch's header.
const HEADER: usize = 61;

/// The most bytes that a record grows by behind those of other operations: for its timestamp, offset and length.
const SHARING: usize = 9 + 4 + 1;

/// The size of the record at this index of a batch whose records have one timestamp.
fn record_size(index: usize, key: &Bytes, value: Option<&Bytes>) -> usize {
    let sized = |length: usize| varint::size_i64(length as i64) + length;
    // Attributes, timestamp and the number of headers take a byte each.
    sized(3 + varint::size_i64(index as i64) + sized(key.len()) + sized(value.map_or(0, Bytes::len)))
}

/// The keys of both topics begin with their type, and the group or the transactional id.
fn name_in(key: Bytes) -> Option<Str> {
    let mut input = Decoder::from(key);
    input.i16().and_then(|_| input.string(false)).ok()
}

fn new_batch(limits: Limits) -> BatchBuilder {
    BatchBuilder::new(Codec::None).producer(-1, -1, limits.sequence)
}
