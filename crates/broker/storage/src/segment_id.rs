//! The identity of a segment, which both segments and the operations on them carry.

/// The name of a segment in memory. A new file with the same base offset is another segment.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct SegmentId(pub u64);

impl SegmentId {
    /// A segment that belongs to no log yet.
    pub(crate) const NONE: Self = Self(0);
}
