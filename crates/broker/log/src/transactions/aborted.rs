//! Aborted transactions, in the order of their markers, which each segment stores in a `.txnindex` file.
//!
//! ```text
//! for each transaction, 34 bytes:
//! i16 version 0 | i64 producer id | i64 first offset | i64 offset of the marker | i64 last stable offset
//! ```
//!
//! The file of a segment lists the transactions whose markers lie in this segment. A segment without such markers has
//! no file.

use std::collections::VecDeque;
use std::ops::Range;

use protocol::Offset;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct AbortedTransaction {
    /// The id of its producer.
    pub producer: i64,
    /// The offset of its first record.
    pub first: Offset,
    /// The offset of its marker.
    pub last: Offset,
    /// The first offset of the oldest transaction that was still open at this marker; the offset after the marker if
    /// there was none. Transactions that are aborted later have no records below it.
    pub last_stable: Offset,
}

/// The aborted transactions of a log.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct AbortedTransactions {
    /// Invariant: the offsets of their markers rise.
    entries: VecDeque<AbortedTransaction>,
}

impl AbortedTransactions {
    /// Bytes of an entry in a file.
    pub const ENTRY: usize = 34;

    pub const fn new() -> Self {
        Self { entries: VecDeque::new() }
    }

    /// Reads the file of the segment that holds the offsets `within`; `None` if the file is not valid.
    pub fn parse(bytes: &[u8], within: Range<Offset>) -> Option<Self> {
        let (entries, rest) = bytes.as_chunks::<{ Self::ENTRY }>();
        let mut aborted = Self::new();
        let mut due = within.start;
        for entry in entries {
            let entry = AbortedTransaction::parse(entry)?;
            if entry.last < due || entry.last >= within.end || !(Offset::ZERO..entry.last).contains(&entry.first) {
                return None;
            }
            due = entry.last.plus(1);
            aborted.entries.push_back(entry);
        }
        rest.is_empty().then_some(aborted)
    }

    /// The content of the file for the segment that holds the offsets `within`; `None` if the segment needs no file.
    pub fn print(&self, within: Range<Offset>) -> Option<Vec<u8>> {
        let bytes: Vec<u8> = self.within(within).flat_map(AbortedTransaction::print).collect();
        (!bytes.is_empty()).then_some(bytes)
    }

    /// Adds the transaction of the next abort marker.
    pub fn push(&mut self, aborted: AbortedTransaction) {
        let before = self.entries.back().map_or(Offset::NONE, |last| last.last);
        assert!(before < aborted.last, "aborted transactions out of order: {aborted:?} behind a marker at {before}");
        self.entries.push_back(aborted);
    }

    /// Removes the transactions with markers at `end` or later, because the log now ends there.
    pub fn truncate(&mut self, end: Offset) {
        self.entries.truncate(self.from(end));
    }

    /// Removes the transactions with markers below `start`, because the log's files now begin there.
    pub fn trim(&mut self, start: Offset) {
        self.entries.drain(..self.from(start));
    }

    /// Replaces the transactions with markers in `range` by those that compaction has left there.
    pub fn replace(&mut self, range: Range<Offset>, left: Vec<AbortedTransaction>) {
        let later = self.entries.split_off(self.from(range.end));
        self.truncate(range.start);
        for aborted in left {
            self.push(aborted);
        }
        self.entries.extend(later);
    }

    /// The transactions with records in `range`, which a reader of this range must skip.
    pub fn overlapping(&self, range: Range<Offset>) -> impl Iterator<Item = &AbortedTransaction> {
        let mut ends = false;
        // If an entry left no transaction open below the end of the range, the later entries have no records in it.
        let later = self
            .entries
            .range(self.from(range.start)..)
            .take_while(move |aborted| !std::mem::replace(&mut ends, aborted.last_stable >= range.end));
        later.filter(move |aborted| aborted.first < range.end)
    }

    /// The transactions whose markers lie in `range`, in their order.
    pub fn within(&self, range: Range<Offset>) -> impl Iterator<Item = &AbortedTransaction> {
        self.entries.range(self.from(range.start)..self.from(range.end))
    }

    /// All transactions, in the order of their markers.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &AbortedTransaction> {
        self.entries.iter()
    }

    /// The index of the first entry whose marker lies at or above `offset`.
    fn from(&self, offset: Offset) -> usize {
        self.entries.partition_point(|aborted| aborted.last < offset)
    }
}

impl AbortedTransaction {
    fn parse(entry: &[u8; AbortedTransactions::ENTRY]) -> Option<Self> {
        let (version, fields) = entry.split_first_chunk()?;
        let (fields, _) = fields.as_chunks();
        let [producer, first, last, last_stable] = *fields.first_chunk()?;
        (i16::from_be_bytes(*version) == VERSION).then_some(Self {
            producer: i64::from_be_bytes(producer),
            first: Offset(i64::from_be_bytes(first)),
            last: Offset(i64::from_be_bytes(last)),
            last_stable: Offset(i64::from_be_bytes(last_stable)),
        })
    }

    fn print(&self) -> impl Iterator<Item = u8> + use<> {
        let fields = [self.producer, self.first.0, self.last.0, self.last_stable.0];
        VERSION.to_be_bytes().into_iter().chain(fields.into_iter().flat_map(i64::to_be_bytes))
    }
}

const VERSION: i16 = 0;
