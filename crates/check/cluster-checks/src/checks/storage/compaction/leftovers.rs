//! Finds records that compaction should have removed.
//!
//! The cleaner builds its key map only from the dirty part of a log. If a pass keeps a record although a later
//! committed record with the same key becomes clean, no later pass may ever remove the older record. When the later
//! record is a tombstone and expires, the key gets its old value back. This module finds the error right after the
//! pass, long before a client can see it.

use std::ops::Range;

use collections::SortedMap;
use protocol::Bytes;

use crate::disk::coordinator_log::LogRecord;

/// A record that compaction should have removed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Leftover {
    pub offset: i64,
    /// The offset of the later record with the same key.
    pub later: i64,
    /// Whether the later record is a tombstone.
    pub is_deleted: bool,
}

/// Returns the records for which the offset range `clean` has a later committed record with the same key. `records` is
/// the whole log, because a transaction marker beyond `clean` can commit a record within it.
pub(crate) fn find_leftovers(records: &[LogRecord], clean: Range<i64>) -> Vec<Leftover> {
    let mut found = Vec::new();
    // Scan backwards. Track whether each producer's next marker is a commit, and each key's last committed record.
    let mut next_marker_commits: SortedMap<i64, bool> = SortedMap::new();
    let mut last_by_key: SortedMap<&Bytes, &LogRecord> = SortedMap::new();
    for record in records.iter().rev() {
        if record.is_control {
            // The key of a control record is a 16-bit version and a 16-bit type. Type 1 is COMMIT.
            next_marker_commits.insert(record.producer, record.key.get(3) == Some(&1));
        } else if let Some(later) = last_by_key.get(&record.key) {
            found.push(Leftover { offset: record.offset, later: later.offset, is_deleted: later.value.is_none() });
        } else if clean.contains(&record.offset)
            && (record.producer < 0 || next_marker_commits.get(&record.producer) == Some(&true))
        {
            last_by_key.insert(&record.key, record);
        }
    }
    found.reverse();
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Finds the leftovers in a log with a single key and one letter for each record: `v` is a value, `V` a
    /// transactional value, `T` a transactional tombstone, `C` a commit marker and `A` an abort marker.
    fn leftovers_in(log: &str, clean: Range<i64>) -> Vec<Leftover> {
        let record = |(offset, kind): (i64, char)| LogRecord {
            offset,
            producer: if kind == 'v' { -1 } else { 7 },
            is_control: matches!(kind, 'C' | 'A'),
            key: Bytes::from(vec![0, 0, 0, u8::from(kind == 'C')]),
            value: (kind != 'T').then(Bytes::new),
        };
        let records: Vec<_> = (0..).zip(log.chars()).map(record).collect();
        find_leftovers(&records, clean)
    }

    #[test]
    fn an_older_record_is_a_leftover_if_a_committed_record_with_its_key_is_clean() {
        assert_eq!(leftovers_in("vv", 0..2), [Leftover { offset: 0, later: 1, is_deleted: false }]);
        let deleted = Leftover { offset: 0, later: 2, is_deleted: true };
        assert_eq!(leftovers_in("vATC", 0..3), [deleted], "the commit marker may be in the dirty part");
        assert_eq!(leftovers_in("VAVC", 0..4), [Leftover { offset: 0, later: 2, is_deleted: false }]);
    }

    #[test]
    fn an_older_record_may_stay_if_the_later_record_is_dirty_or_uncommitted() {
        assert_eq!(leftovers_in("vv", 0..1), [], "the later record is dirty");
        assert_eq!(leftovers_in("vv", 2..2), [], "the log start passed the later record before the cleaner did");
        assert_eq!(leftovers_in("vTAC", 0..4), [], "the tombstone is aborted");
        assert_eq!(leftovers_in("vT", 0..2), [], "the tombstone's transaction is open");
    }
}
