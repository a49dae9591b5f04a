//! A set of sequence numbers or offsets, as ranges.

use std::ops::Range;

use collections::SortedMap;

/// The start of each range by its end. Invariant: no two ranges touch.
#[derive(Clone, Default)]
pub(super) struct Numbers(SortedMap<u64, u64>);

impl Numbers {
    pub(super) fn of(ranges: &[Range<u64>]) -> Self {
        let mut numbers = Self::default();
        for range in ranges {
            numbers.insert(range.clone());
        }
        numbers
    }

    pub(super) fn insert(&mut self, mut new: Range<u64>) {
        while let Some((&end, &start)) = self.0.range(new.start..).next().filter(|(_, start)| **start <= new.end) {
            self.0.remove(&end);
            new = new.start.min(start)..new.end.max(end);
        }
        self.0.insert(new.end, new.start);
    }

    pub(super) fn end(&self) -> u64 {
        self.0.last_key_value().map_or(0, |(end, _)| *end)
    }

    /// The parts of a range that are in the set.
    pub(super) fn parts(&self, Range { start, end }: Range<u64>) -> impl Iterator<Item = Range<u64>> {
        let touched = self.0.range(start + 1..).take_while(move |(_, from)| **from < end);
        touched.map(move |(to, from)| start.max(*from)..end.min(*to))
    }

    /// How many numbers of a range are in the set, and the first of them.
    pub(super) fn among(&self, range: Range<u64>) -> Option<(u64, u64)> {
        self.parts(range).map(|part| (part.end - part.start, part.start)).reduce(|sum, part| (sum.0 + part.0, sum.1))
    }
}
