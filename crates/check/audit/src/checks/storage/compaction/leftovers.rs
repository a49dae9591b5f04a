//! Finds records that compaction should have removed.
//!
//! No later cleaning reads the keys of a log's clean part again. A record there that a later committed one has not
//! removed may therefore stay for good, and is the value of its key again when a tombstone expires. That is wrong from
//! the moment of the cleaning, long before a client can see it.

use std::ops::Range;

use collections::SortedMap;
use protocol::Bytes;

use crate::disk::coordinator_log::LogRecord;

/// A record that is left, and the later one of its key.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Leftover {
    pub offset: i64,
    pub later: i64,
    /// Whether the later one is a tombstone.
    pub is_deleted: bool,
}

/// The records that a committed one in `clean` should have removed. `records` are those of the whole log, whose markers
/// tell which are committed.
pub fn leftovers(records: &[LogRecord], clean: Range<i64>) -> Vec<Leftover> {
    let mut found = Vec::new();
    // Going backwards: whether the next marker of each producer commits, and the last committed record of each key.
    let mut commits: SortedMap<i64, bool> = SortedMap::new();
    let mut last: SortedMap<&Bytes, &LogRecord> = SortedMap::new();
    for record in records.iter().rev() {
        if record.is_control {
            commits.insert(record.producer, record.key.get(3) == Some(&1));
        } else if let Some(later) = last.get(&record.key) {
            found.push(Leftover { offset: record.offset, later: later.offset, is_deleted: later.value.is_none() });
        } else if clean.contains(&record.offset)
            && (record.producer < 0 || commits.get(&record.producer) == Some(&true))
        {
            last.insert(&record.key, record);
        }
    }
    found.reverse();
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A log of one key. `v` is a value, `V` and `T` are a value and a tombstone in a transaction, `C` and `A` markers.
    fn of(log: &str, clean: Range<i64>) -> Vec<Leftover> {
        let record = |(offset, kind): (i64, char)| LogRecord {
            offset,
            producer: if kind == 'v' { -1 } else { 7 },
            is_control: matches!(kind, 'C' | 'A'),
            key: Bytes::from(vec![0, 0, 0, u8::from(kind == 'C')]),
            value: (kind != 'T').then(Bytes::new),
        };
        let records: Vec<_> = (0..).zip(log.chars()).map(record).collect();
        leftovers(&records, clean)
    }

    #[test]
    fn a_committed_record_in_the_clean_part_leaves_no_older_one() {
        assert_eq!(of("vv", 0..2), [Leftover { offset: 0, later: 1, is_deleted: false }]);
        assert_eq!(of("vATC", 0..3), [Leftover { offset: 0, later: 2, is_deleted: true }], "its marker may be dirty");
        assert_eq!(of("VAVC", 0..4), [Leftover { offset: 0, later: 2, is_deleted: false }]);
    }

    #[test]
    fn other_records_need_not_remove_any() {
        assert_eq!(of("vv", 0..1), [], "it is dirty");
        assert_eq!(of("vv", 2..2), [], "it was deleted before a cleaning reached it");
        assert_eq!(of("vTAC", 0..4), [], "it is aborted");
        assert_eq!(of("vT", 0..2), [], "its transaction is open");
    }
}
