//! The sizes of a partition's batches, which tell how far back a replica reads to restore its producers.

use std::ops::Range;

use protocol::Offset;

/// How much of the end of its log a replica reads after a start or a cut.
const READ_AGAIN_BYTES: u64 = 4 << 20;

#[derive(Default, Debug)]
pub(crate) struct BatchSizes {
    /// The base offset of each batch of the latest leader's log, and the number of bytes up to its end.
    ends: Vec<(Offset, u64)>,
}

impl BatchSizes {
    pub fn written(&mut self, base: Offset, bytes: usize) {
        while self.ends.pop_if(|(last, _)| *last >= base).is_some() {}
        let before = self.ends.last().map_or(0, |(_, end)| *end);
        self.ends.push((base, before + bytes as u64));
    }

    /// The offsets whose batches lie wholly in that part of a log that ends at `end`.
    pub fn read_again(&self, end: Offset) -> Range<Offset> {
        let held = &self.ends[..self.ends.partition_point(|(base, _)| *base < end)];
        let total = held.last().map_or(0, |(_, bytes)| *bytes);
        if total <= READ_AGAIN_BYTES {
            return Offset::ZERO..end;
        }
        let divided = held.partition_point(|(_, bytes)| *bytes < total - READ_AGAIN_BYTES);
        held.get(divided + 1).map_or(end, |(base, _)| *base)..end
    }
}
