//! Which batches are read to restore the producers of a log, and what happens if one of them is corrupt.

use std::ops::Range;

use ::log::{ProducerSnapshot, Rebuild};
use protocol::Offset;

use crate::segment::Segment;
use crate::verify::CorruptRange;

/// How many bytes of batches before a snapshot are read again. They restore the four batches of each producer before
/// its last one, which a snapshot does not contain.
const HISTORY_BYTES: u64 = 4 << 20;

/// Where to begin reading to restore the producers of a log with this snapshot: the index of a segment, and the
/// position of a batch in it.
pub(crate) fn history(segments: &[Segment], snapshot: Option<&(Offset, ProducerSnapshot)>) -> (usize, u64) {
    let Some((at, snapshot)) = snapshot else { return (0, 0) };
    let mut index = segments.partition_point(|segment| segment.base < *at).saturating_sub(1);
    let segment = &segments[index];
    let mut position = if *at >= segment.end { segment.size } else { segment.lookup(*at).0 };
    // Without producers in the snapshot no older batches are needed.
    let mut bytes = if snapshot.entries.is_empty() { 0 } else { HISTORY_BYTES };
    while position < bytes && index > 0 {
        bytes -= position;
        index -= 1;
        position = segments[index].size;
    }
    let wanted = position.saturating_sub(bytes);
    if bytes == 0 {
        return (index, position);
    }
    let entries = segments[index].index.entries();
    let above = entries.partition_point(|entry| u64::from(entry.position) <= wanted);
    (index, above.checked_sub(1).map_or(0, |entry| u64::from(entries[entry].position)))
}

/// Passes a corrupt range. Returns the offsets whose transactions have an unknown outcome because of it, or `None` if
/// the snapshot covers the range. In that case the range may also stem from a wrong index entry.
pub(crate) fn skip_corrupt_range(rebuild: &mut Rebuild, range: &CorruptRange) -> Option<Range<Offset>> {
    let undecided = rebuild.skip(range.offsets.clone(), range.fitting_header());
    if instrument::planted!(aborts_from_corrupt_segment) {
        return None;
    }
    undecided
}
