//! Joins segments that compaction has made small.

use std::ops::Range;

use protocol::Offset;

/// The sizes of a segment and of its indexes, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SegmentSizes {
    pub base: Offset,
    /// The base offset of the next segment.
    pub end: Offset,
    pub log: u64,
    pub index: u64,
    pub time_index: u64,
}

/// The largest sizes of a joined segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct GroupLimits {
    /// `segment.bytes`.
    pub log: u64,
    /// `segment.index.bytes`, for each index.
    pub index: u64,
}

/// The segments that are cleaned into one segment each, as ranges of `segments`. A group is as large as the sizes of
/// its members before the cleaning allow, and its offsets span less than 2^31.
pub fn groups(segments: &[SegmentSizes], limits: GroupLimits) -> Vec<Range<usize>> {
    let mut groups: Vec<Range<usize>> = Vec::new();
    let mut total = SegmentSizes { base: Offset::ZERO, end: Offset::ZERO, log: 0, index: 0, time_index: 0 };
    for (number, segment) in segments.iter().enumerate() {
        let joined = SegmentSizes {
            end: segment.end,
            log: total.log + segment.log,
            index: total.index + segment.index,
            time_index: total.time_index + segment.time_index,
            ..total
        };
        let fits = joined.log <= limits.log
            && joined.index.max(joined.time_index) <= limits.index
            && joined.end.0 - joined.base.0 <= i64::from(i32::MAX);
        match groups.last_mut() {
            Some(group) if fits => {
                group.end = number + 1;
                total = joined;
            }
            _ => {
                groups.push(number..number + 1);
                total = *segment;
            }
        }
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    fn segment(base: i64, end: i64, log: u64, index: u64) -> SegmentSizes {
        SegmentSizes { base: Offset(base), end: Offset(end), log, index, time_index: 0 }
    }

    #[test]
    fn small_segments_are_joined_up_to_the_limits() {
        let limits = GroupLimits { log: 100, index: 10 };
        let of = |segments: &[SegmentSizes]| groups(segments, limits);
        let logs = [(0, 60), (10, 40), (20, 1), (30, 120), (40, 0)];
        let logs = logs.map(|(base, log)| segment(base, base + 10, log, 0));
        assert_eq!(of(&logs), [0..2, 2..3, 3..4, 4..5], "a segment may be larger than the limit by itself");
        assert_eq!(of(&[segment(0, 10, 1, 6), segment(10, 20, 1, 4), segment(20, 30, 1, 1)]), [0..2, 2..3]);
        let far = i64::from(i32::MAX);
        assert_eq!(of(&[segment(0, 10, 1, 0), segment(10, far, 1, 0), segment(far, far + 1, 1, 0)]), [0..2, 2..3]);
        assert_eq!(of(&[]), []);
    }
}
