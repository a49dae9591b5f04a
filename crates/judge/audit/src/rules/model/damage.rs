//! The offsets of a replica at which a read may meet bytes that a fault has changed.

use std::ops::Range;

use protocol::Offset;

const NO_END: Offset = Offset(i64::MAX);

#[derive(Default)]
pub struct DamagedOffsets {
    /// Those of the damaged segments. One that takes appends has no end.
    segments: Vec<Range<Offset>>,
    /// Below it segments may have been joined, and a read may go on in the next one.
    cleaned: Option<Offset>,
}

/// The first offset of the segment to which a file belongs.
fn base(path: &str) -> Option<Offset> {
    path.rsplit('/').next()?.split('.').next()?.parse().ok().map(Offset)
}

impl DamagedOffsets {
    pub fn add(&mut self, path: &str, next: Option<&str>) {
        self.segments.extend(base(path).map(|start| start..next.and_then(base).unwrap_or(NO_END)));
    }

    /// The segment with this offset takes the next appends.
    pub fn cut(&mut self, to: Offset) {
        for it in self.segments.iter_mut().filter(|it| it.start <= to && to <= it.end) {
            it.end = NO_END;
        }
    }

    pub fn cleaned(&mut self, end: Offset) {
        self.cleaned = self.cleaned.max(Some(end));
    }

    /// The excuse for a read at this offset.
    pub fn excuse(&self, offset: Offset) -> Option<&'static str> {
        let is_joined = |segment: &Range<Offset>| self.cleaned.is_some_and(|end| offset < end && segment.start <= end);
        self.segments.iter().any(|it| it.contains(&offset) || is_joined(it)).then_some("a fault had damaged the log")
    }
}
