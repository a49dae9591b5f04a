//! Finds an offset near a time: the arithmetic of `.timeindex` files.
//!
//! An entry has twelve big-endian bytes: a timestamp, and the last offset of a batch minus the segment's base. No
//! record up to the end of this batch has a larger timestamp, and this batch was the first to reach it. As in Kafka
//! 4.3.1, this index gets an entry whenever the offset index gets one and the largest timestamp has risen since the
//! last entry; a finished segment ends with the entry of its largest timestamp. So both fields rise strictly. Batches
//! without timestamps (-1) have no entries. Zeros may follow the entries in a file.

use protocol::{Offset, Timestamp};

use crate::index::IndexTail;

/// An entry, or the newest batch of a segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimeEntry {
    /// The largest timestamp up to the end of this batch.
    pub timestamp: Timestamp,
    /// The last offset of the first batch with this timestamp.
    pub offset: Offset,
}

/// The time index of one segment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TimeIndex {
    base: Offset,
    /// Invariant: both fields rise strictly, the timestamps from 0, the offsets from `base`.
    entries: Vec<TimeEntry>,
    /// The first of the segment's newest batches; `None` if no batch has a timestamp. Invariant: not older than the
    /// last entry.
    largest: Option<TimeEntry>,
}

impl TimeIndex {
    /// Bytes of an entry.
    pub const ENTRY: usize = 12;

    /// The index of an empty segment.
    pub const fn new(base: Offset) -> Self {
        Self { base, entries: Vec::new(), largest: None }
    }

    /// Reads the bytes of a file, or their beginning: all entries up to the first one that does not rise.
    pub fn parse(base: Offset, bytes: &[u8]) -> (Self, IndexTail) {
        let mut index = Self::new(base);
        // Twelve zeros can be the first entry: that of one record with the timestamp 0. More zeros are a preallocated
        // file.
        let preallocated = bytes.len() > Self::ENTRY && bytes.iter().take(2 * Self::ENTRY).all(|byte| *byte == 0);
        let (records, rest) = bytes.as_chunks::<{ Self::ENTRY }>();
        for record in records {
            let (timestamp, relative) = record.split_at(8);
            let timestamp = i64::from_be_bytes(*timestamp.first_chunk().expect("eight bytes of twelve"));
            let relative = u32::from_be_bytes(*relative.first_chunk().expect("four bytes of twelve"));
            let entry =
                TimeEntry { timestamp: Timestamp(timestamp), offset: Offset(base.0.saturating_add(relative.into())) };
            if timestamp < 0 || preallocated || !index.rises(entry) {
                let tail = IndexTail::of(&bytes[index.entries.len() * Self::ENTRY..]);
                return (index, tail);
            }
            index.entries.push(entry);
            index.largest = Some(entry);
        }
        (index, if rest.is_empty() { IndexTail::None } else { IndexTail::Bad })
    }

    /// The bytes of the file, without trailing zeros.
    pub fn print(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.entries.len() * Self::ENTRY);
        for entry in &self.entries {
            let relative = u32::try_from(entry.offset.0 - self.base.0).expect("a segment spans less than 2^31 offsets");
            bytes.extend_from_slice(&entry.timestamp.0.to_be_bytes());
            bytes.extend_from_slice(&relative.to_be_bytes());
        }
        bytes
    }

    /// Notes that a batch which ends with `last` is written. `newest` is its largest timestamp, and `due` tells whether
    /// the offset index got an entry for it.
    pub fn note(&mut self, last: Offset, newest: Timestamp, due: bool) {
        if newest.0 >= 0 && self.largest.is_none_or(|largest| newest > largest.timestamp) {
            let entry = TimeEntry { timestamp: newest, offset: last };
            if self.entries.last().is_some() && !self.rises(entry) {
                // The batch contradicts an entry that was read from a file, so none of the entries can be trusted.
                self.entries.clear();
            }
            self.largest = Some(entry);
        }
        if due {
            self.finish();
        }
    }

    /// Adds an entry for the newest batch, unless it has one. Called when the segment is finished and when the offset
    /// index got an entry.
    pub fn finish(&mut self) {
        let Some(largest) = self.largest else { return };
        if self.entries.last().is_none_or(|last| largest.timestamp > last.timestamp) {
            assert!(self.rises(largest), "time index entry {largest:?} behind {:?}", self.entries.last());
            self.entries.push(largest);
        }
    }

    /// An offset where the search for the first record with at least `timestamp` can begin: no record below it has such
    /// a timestamp. If the first batch with exactly this timestamp is known, it is the last offset of that batch.
    pub fn lookup(&self, timestamp: Timestamp) -> Offset {
        let above = self.entries.partition_point(|entry| entry.timestamp <= timestamp);
        above.checked_sub(1).map_or(self.base, |index| self.entries[index].offset)
    }

    pub const fn largest(&self) -> Option<TimeEntry> {
        self.largest
    }

    pub fn entries(&self) -> &[TimeEntry] {
        &self.entries
    }

    /// Removes the entries of batches that end at `end` or later, because the segment is cut there. If the newest batch
    /// is removed, the batches behind the last remaining entry must be [noted](Self::note) again; the result is then
    /// the offset after which they begin.
    pub fn truncate(&mut self, end: Offset) -> Option<Offset> {
        let uncertain = self.uncertain_from(end);
        self.entries.truncate(self.entries.partition_point(|entry| entry.offset < end));
        if uncertain.is_some() {
            self.largest = self.entries.last().copied();
        }
        uncertain
    }

    /// The offset after which [`TimeIndex::truncate`] would need the batches again.
    pub fn uncertain_from(&self, end: Offset) -> Option<Offset> {
        let left = self.entries.partition_point(|entry| entry.offset < end);
        let uncertain = self.largest.is_some_and(|largest| largest.offset >= end);
        uncertain.then(|| left.checked_sub(1).map_or(self.base, |index| self.entries[index].offset))
    }

    /// Whether `segment.index.bytes` leaves no room for another entry and the final one.
    pub const fn is_full(&self, bytes_max: u32) -> bool {
        (self.entries.len() + 2) * Self::ENTRY > bytes_max as usize
    }

    fn rises(&self, entry: TimeEntry) -> bool {
        self.entries.last().is_none_or(|last| last.timestamp < entry.timestamp && last.offset < entry.offset)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::OffsetIndex;

    #[test]
    fn kafkas_own_file_reads_and_prints_back() {
        // The first and the last entry of Kafka's golden segment `plain-none-0`.
        let bytes = [
            [0, 0, 1, 0x8b, 0xcf, 0xe5, 0xec, 0xcc, 0, 0, 0, 0x12],
            [0, 0, 1, 0x8b, 0xcf, 0xe6, 0xfa, 0xa8, 0, 0, 0, 0x31],
        ]
        .concat();
        let (index, tail) = TimeIndex::parse(Offset(100), &bytes);
        assert_eq!(tail, IndexTail::None);
        let largest = TimeEntry { timestamp: Timestamp(1_700_000_103_080), offset: Offset(149) };
        assert_eq!(index.largest(), Some(largest));
        assert_eq!(index.lookup(Timestamp(1_700_000_033_995)), Offset(100));
        assert_eq!(index.lookup(Timestamp(1_700_000_033_996)), Offset(118));
        assert_eq!(index.lookup(Timestamp(i64::MAX)), Offset(149));
        assert_eq!(index.print(), bytes);
    }

    #[test]
    fn an_entry_is_bad_unless_its_time_and_its_offset_rise() {
        let entry = |time, offset| [0, 0, 0, 0, 0, 0, 0, time, 0, 0, 0, offset];
        for (next, tail) in
            [(entry(10, 4), IndexTail::None), (entry(9, 4), IndexTail::Bad), (entry(10, 3), IndexTail::Bad)]
        {
            assert_eq!(TimeIndex::parse(Offset(0), &[entry(9, 3), next].concat()).1, tail);
        }
    }

    #[test]
    fn zeros_are_an_entry_only_if_alone() {
        let mut bytes = [[0, 0, 0, 0, 0, 0, 0, 9, 0, 0, 0, 3], [0; 12]].concat();
        bytes.resize(120, 0);
        let (index, tail) = TimeIndex::parse(Offset(0), &bytes);
        assert_eq!((index.entries().len(), tail), (1, IndexTail::Zeros));
        assert_eq!(TimeIndex::parse(Offset(0), &bytes[12..]).1, IndexTail::Zeros);
        assert_eq!(TimeIndex::parse(Offset(7), &[0; 12]).0.largest().map(|entry| entry.offset), Some(Offset(7)));
        *bytes.last_mut().unwrap() = 1;
        assert_eq!(TimeIndex::parse(Offset(0), &bytes).1, IndexTail::Bad);
        assert_eq!(TimeIndex::parse(Offset(0), &bytes[..17]).1, IndexTail::Bad, "a size that is no multiple of 12");
    }

    #[test]
    fn a_first_entry_of_zeros_may_have_others_behind_it() {
        let mut index = TimeIndex::new(Offset(5));
        index.note(Offset(5), Timestamp(0), true);
        index.note(Offset(7), Timestamp(1), true);
        let mut bytes = index.print();
        assert_eq!(TimeIndex::parse(Offset(5), &bytes), (index.clone(), IndexTail::None));
        bytes.resize(120, 0);
        assert_eq!(TimeIndex::parse(Offset(5), &bytes), (index, IndexTail::Zeros));
    }

    #[test]
    fn only_newer_batches_get_an_entry() {
        let mut index = TimeIndex::new(Offset(0));
        index.note(Offset(0), Timestamp(50), true);
        index.note(Offset(1), Timestamp(50), true);
        index.note(Offset(2), Timestamp(-1), true);
        index.note(Offset(3), Timestamp(70), false);
        index.note(Offset(4), Timestamp(60), true);
        let entries: Vec<_> = index.entries().iter().map(|entry| (entry.timestamp.0, entry.offset.0)).collect();
        assert_eq!(entries, [(50, 0), (70, 3)]);
        index.finish();
        assert_eq!(index.entries().len(), 2, "the newest batch has its entry already");
    }

    /// The file has room for one entry more than the offset index can ask for: the final one.
    #[test]
    fn one_entry_is_kept_free_for_the_end() {
        let mut index = TimeIndex::new(Offset(0));
        assert!(index.is_full(23));
        assert!(!index.is_full(24));
        index.note(Offset(0), Timestamp(1), true);
        assert!(index.is_full(24));
        assert!(!index.is_full(36));
    }

    /// A batch as a scan of the segment finds it.
    #[derive(Debug)]
    struct Scanned {
        first: i64,
        last: i64,
        newest: i64,
    }

    proptest! {
        #[test]
        fn a_lookup_by_time_never_skips_a_match(
            base in 0..1000i64, batches in prop::collection::vec((1..5i64, -1..60i64, 61..400u32), 1..60), interval in 0..1500u32, cut in 0..60usize,
        ) {
            let mut offsets = OffsetIndex::new(Offset(base));
            let mut index = TimeIndex::new(Offset(base));
            let mut end = base;
            let mut position = 0;
            let mut scan = Vec::new();
            for (records, newest, size) in &batches {
                let last = end + records - 1;
                let due = offsets.note(Offset(last), position, *size, interval);
                index.note(Offset(last), Timestamp(*newest), due);
                scan.push(Scanned { first: end, last, newest: *newest });
                position += u64::from(*size);
                end = last + 1;
            }
            let check = |index: &TimeIndex, scan: &[Scanned]| {
                let newest = scan.iter().map(|batch| batch.newest).max().filter(|newest| *newest >= 0);
                let first = newest.and_then(|newest| scan.iter().find(|batch| batch.newest == newest));
                let largest = index.largest().map(|entry| (entry.timestamp.0, entry.offset.0));
                prop_assert_eq!(largest, first.map(|batch| (batch.newest, batch.last)));
                for time in 0..60 {
                    let from = index.lookup(Timestamp(time)).0;
                    let found = scan.iter().find(|batch| batch.newest >= time);
                    prop_assert!(found.is_none_or(|batch| from <= batch.last), "{time}: {from}, first is {found:?}");
                }
                Ok(())
            };
            check(&index, &scan)?;
            let mut finished = index.clone();
            finished.finish();
            let (read, tail) = TimeIndex::parse(Offset(base), &finished.print());
            prop_assert_eq!((&read, tail), (&finished, IndexTail::None));
            let cut = cut.min(scan.len() - 1);
            let at = Offset(scan[cut].first);
            let expected = index.uncertain_from(at);
            let from = index.truncate(at);
            prop_assert_eq!(from, expected);
            if let Some(from) = from {
                for Scanned { last, newest, .. } in scan[..cut].iter().filter(|batch| batch.last >= from.0) {
                    index.note(Offset(*last), Timestamp(*newest), false);
                }
            }
            check(&index, &scan[..cut])?;
        }

        #[test]
        fn no_bytes_make_the_parser_panic(bytes in prop::collection::vec(any::<u8>(), 0..64), base in 0..i64::MAX) {
            let (index, tail) = TimeIndex::parse(Offset(base), &bytes);
            if tail == IndexTail::None && base < 1 << 62 {
                prop_assert_eq!(index.print(), bytes);
            }
        }
    }
}
