//! A map from offsets to values that stores each run of equal values as one range.

use std::fmt;
use std::ops::Range;

use collections::SortedMap;

pub type Offsets = Range<i64>;

pub const ALL_OFFSETS: Offsets = 0..i64::MAX;

/// Converts the first and last offset of a protocol message to a half-open range.
pub(crate) const fn inclusive_range(first: i64, last: i64) -> Offsets {
    first..last.saturating_add(1)
}

pub fn intersection(one: &Offsets, other: &Offsets) -> Offsets {
    one.start.max(other.start)..one.end.min(other.end)
}

/// Formats an offset range as `offset 4` or `offsets 4 to 7`.
pub struct DisplayOffsets<'a>(pub &'a Offsets);

impl fmt::Display for DisplayOffsets<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let first = self.0.start;
        let last = self.0.end - 1;
        if first == last { write!(f, "offset {first}") } else { write!(f, "offsets {first} to {last}") }
    }
}

#[derive(Clone, PartialEq)]
struct Span<T> {
    end: i64,
    value: T,
}

/// A map from offsets to values, with one entry for each range, keyed by the range's first offset.
///
/// Invariant: no range is empty, no two ranges overlap, and adjacent ranges have different values.
#[derive(Clone, PartialEq)]
pub struct OffsetRangeMap<T>(SortedMap<i64, Span<T>>);

impl<T> Default for OffsetRangeMap<T> {
    fn default() -> Self {
        Self(SortedMap::new())
    }
}

impl<T: Clone + PartialEq> OffsetRangeMap<T> {
    /// Returns the subranges of `offsets` that have a value, in order.
    pub fn within(&self, offsets: Offsets) -> impl Iterator<Item = (Offsets, &T)> {
        let first = self.0.range(..=offsets.start).next_back().map_or(offsets.start, |(start, _)| *start);
        self.0.range(first..offsets.end.max(first)).filter_map(move |(start, span)| {
            let part = intersection(&(*start..span.end), &offsets);
            (!part.is_empty()).then_some((part, &span.value))
        })
    }

    /// Returns the subranges of `offsets` that have no value, in order.
    pub fn gaps(&self, offsets: Offsets) -> Vec<Offsets> {
        let mut gaps = Vec::new();
        let mut next = offsets.start;
        for (part, _) in self.within(offsets.clone()) {
            if next < part.start {
                gaps.push(next..part.start);
            }
            next = part.end;
        }
        if next < offsets.end {
            gaps.push(next..offsets.end);
        }
        gaps
    }

    /// One more than the highest offset that has a value, or 0 if the map is empty.
    pub fn end(&self) -> i64 {
        self.0.last_key_value().map_or(0, |(_, span)| span.end)
    }

    pub fn set(&mut self, offsets: Offsets, value: T) {
        if offsets.is_empty() {
            return;
        }
        self.remove(offsets.clone());

        // Merge with the adjacent ranges if they have the same value.
        let mut end = offsets.end;
        if let Some(next) = self.0.get(&offsets.end).filter(|next| next.value == value) {
            end = next.end;
            self.0.remove(&offsets.end);
        }
        match self.0.range_mut(..offsets.start).next_back() {
            Some((_, before)) if before.end == offsets.start && before.value == value => before.end = end,
            _ => drop(self.0.insert(offsets.start, Span { end, value })),
        }
    }

    pub fn remove(&mut self, offsets: Offsets) {
        if offsets.is_empty() {
            return;
        }
        self.split_at(offsets.start);
        self.split_at(offsets.end);
        while let Some((&start, _)) = self.0.range(offsets.clone()).next() {
            self.0.remove(&start);
        }
    }

    /// Splits the range that contains the offset `at`, so that a new range begins there.
    fn split_at(&mut self, at: i64) {
        if let Some((_, span)) = self.0.range_mut(..at).next_back()
            && span.end > at
        {
            let rest = span.clone();
            span.end = at;
            self.0.insert(at, rest);
        }
    }

    /// Applies `update` to each existing value in `offsets`. Offsets without a value stay without one.
    pub fn update(&mut self, offsets: Offsets, mut update: impl FnMut(&Offsets, &mut T)) {
        let parts = Vec::from_iter(self.within(offsets).map(|(part, value)| (part, value.clone())));
        for (part, mut value) in parts {
            update(&part, &mut value);
            self.set(part, value);
        }
    }

    /// Sets `value` where `offsets` has no value yet, and applies `update` to the existing values.
    pub(crate) fn set_or_update(&mut self, offsets: Offsets, value: T, update: impl Fn(&mut T)) {
        let gaps = self.gaps(offsets.clone());
        self.update(offsets, |_, existing| update(existing));
        for gap in gaps {
            self.set(gap, value.clone());
        }
    }
}

impl<T: Copy + Ord> OffsetRangeMap<T> {
    /// Sets each of the offsets to the maximum of `value` and its existing value.
    pub(crate) fn set_at_least(&mut self, offsets: Offsets, value: T) {
        self.set_or_update(offsets, value, |known| *known = value.max(*known));
    }
}

impl<T: Copy + PartialEq> OffsetRangeMap<Vec<T>> {
    /// Adds a value to the list of each of these offsets.
    pub fn push(&mut self, offsets: Offsets, value: T) {
        self.set_or_update(offsets, vec![value], |known| known.push(value));
    }

    /// Returns every element of the lists in `offsets`, with the subrange to which the element belongs.
    pub(crate) fn elements_within(&self, offsets: Offsets) -> impl Iterator<Item = (Offsets, &T)> {
        self.within(offsets).flat_map(|(part, values)| values.iter().map(move |value| (part.clone(), value)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn random_updates_give_the_same_values_as_an_array_and_merge_adjacent_ranges() {
        let mut spans = OffsetRangeMap::default();
        let mut array = [None; 16];
        for step in 0..500_usize {
            let start = step * step % 13;
            let end = start + step % 5;
            let value = step % 3;
            let offsets = start as i64..end as i64;
            match step % 7 {
                0 | 3 => spans.remove(offsets),
                1 | 4 => spans.set(offsets, value),
                _ => spans.set_at_least(offsets, value),
            }
            for cell in &mut array[start..end] {
                *cell = match step % 7 {
                    0 | 3 => None,
                    1 | 4 => Some(value),
                    _ => Some(value).max(*cell),
                };
            }
            for (offset, cell) in (0..).zip(array) {
                assert_eq!(spans.within(offset..offset + 1).next().map(|(_, value)| *value), cell);
            }
            assert_eq!(
                spans.within(ALL_OFFSETS).count() + spans.gaps(0..16).len(),
                array.chunk_by(|a, b| a == b).count()
            );
        }
    }
}
