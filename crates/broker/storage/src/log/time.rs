//! Lookups by timestamp in the time indexes, for ListOffsets requests.

use protocol::{Offset, Timestamp};

use super::Log;
use crate::event::Newest;

impl Log {
    /// The offset at which to begin scanning for the first record at or above `from` whose timestamp is at least
    /// `timestamp`. No such record lies between `from` and the result. `None` if the log has no such record. If the
    /// scan reaches the end of a segment, the caller must call this again.
    pub fn seek(&self, timestamp: Timestamp, from: Offset) -> Option<Offset> {
        let reaches_timestamp =
            |largest: Option<::log::TimeEntry>| largest.is_some_and(|entry| entry.timestamp >= timestamp);
        let later = &self.segments[self.segments.partition_point(|segment| segment.end <= from)..];
        let index = later.iter().position(|segment| reaches_timestamp(segment.time_index.largest()))?;

        // The record may be in a hole just before that segment. The scan then fails there.
        if let Some(hole) = later[..index].last().filter(|previous| previous.is_incomplete) {
            return Some(from.max(hole.end.plus(-1)));
        }
        let segment = &later[index];
        Some(from.max(segment.time_index.lookup(timestamp)))
    }

    /// Locates the first record with the largest timestamp.
    pub fn newest(&self) -> Newest {
        let largest = |segment: &crate::segment::Segment| segment.time_index.largest();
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
