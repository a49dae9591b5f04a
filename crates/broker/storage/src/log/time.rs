//! Lookups by time, which tell where a scan must begin.

use protocol::{Offset, Timestamp};

use super::Log;
use crate::event::Newest;

impl Log {
    /// Where to search for the first record at or above `from` that is not older than `timestamp`: no such record lies
    /// between `from` and the result. `None` if there is none at all. At the end of a segment the search must call this
    /// again.
    pub fn seek(&self, timestamp: Timestamp, from: Offset) -> Option<Offset> {
        let has = |largest: Option<::log::TimeEntry>| largest.is_some_and(|entry| entry.timestamp >= timestamp);
        let later = self.segments.iter().skip_while(|segment| segment.end <= from);
        let segment = later.into_iter().find(|segment| has(segment.time.largest()))?;
        Some(from.max(segment.time.lookup(timestamp)))
    }

    /// Where the first record with the largest timestamp is.
    pub fn newest(&self) -> Newest {
        let largest = |segment: &crate::segment::Segment| segment.time.largest();
        if self.segments.iter().filter_map(largest).any(|entry| entry.offset < self.log_start_offset) {
            return Newest::Hidden;
        }
        let mut newest: Option<::log::TimeEntry> = None;
        for entry in self.segments.iter().filter_map(largest) {
            if newest.is_none_or(|newest| entry.timestamp > newest.timestamp) {
                newest = Some(entry);
            }
        }
        newest.map_or(Newest::Nowhere, |entry| Newest::At { timestamp: entry.timestamp, offset: entry.offset })
    }
}
