//! A value for each of many offsets, kept by ranges.

use std::fmt;
use std::ops::Range;

use collections::SortedMap;

pub type Offsets = Range<i64>;

pub const ALL: Offsets = 0..i64::MAX;

/// The offsets that a message names by the first and the last.
pub const fn inclusive(first: i64, last: i64) -> Offsets {
    first..last.saturating_add(1)
}

pub fn common(one: &Offsets, other: &Offsets) -> Offsets {
    one.start.max(other.start)..one.end.min(other.end)
}

/// `offset 4`, `offsets 4 to 7`.
pub struct Shown<'a>(pub &'a Offsets);

impl fmt::Display for Shown<'_> {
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

/// By first offset. Invariant: no span is empty, none overlap, and neighbours have different values.
#[derive(Clone, PartialEq)]
pub struct Spans<T>(SortedMap<i64, Span<T>>);

impl<T> Default for Spans<T> {
    fn default() -> Self {
        Self(SortedMap::new())
    }
}

impl<T: Clone + PartialEq> Spans<T> {
    /// The parts of a range that have a value, in order.
    pub fn within(&self, offsets: Offsets) -> impl Iterator<Item = (Offsets, &T)> {
        let first = self.0.range(..=offsets.start).next_back().map_or(offsets.start, |(start, _)| *start);
        self.0.range(first..offsets.end.max(first)).filter_map(move |(start, span)| {
            let part = common(&(*start..span.end), &offsets);
            (!part.is_empty()).then_some((part, &span.value))
        })
    }

    /// The parts of a range that have no value, in order.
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

    /// The offset behind the last one that has a value.
    pub fn end(&self) -> i64 {
        self.0.last_key_value().map_or(0, |(_, span)| span.end)
    }

    pub fn set(&mut self, offsets: Offsets, value: T) {
        if offsets.is_empty() {
            return;
        }
        self.remove(offsets.clone());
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
        self.split(offsets.start);
        self.split(offsets.end);
        while let Some((&start, _)) = self.0.range(offsets.clone()).next() {
            self.0.remove(&start);
        }
    }

    fn split(&mut self, at: i64) {
        if let Some((_, span)) = self.0.range_mut(..at).next_back()
            && span.end > at
        {
            let rest = span.clone();
            span.end = at;
            self.0.insert(at, rest);
        }
    }

    /// Changes the values that a range has.
    pub fn change(&mut self, offsets: Offsets, mut change: impl FnMut(&Offsets, &mut T)) {
        let parts = Vec::from_iter(self.within(offsets).map(|(part, value)| (part, value.clone())));
        for (part, mut value) in parts {
            change(&part, &mut value);
            self.set(part, value);
        }
    }

    /// Gives a range this value where it has none, and changes the others.
    pub fn set_or_change(&mut self, offsets: Offsets, value: T, change: impl Fn(&mut T)) {
        let gaps = self.gaps(offsets.clone());
        self.change(offsets, |_, known| change(known));
        for gap in gaps {
            self.set(gap, value.clone());
        }
    }
}

impl<T: Copy + Ord> Spans<T> {
    /// Gives a range this value where it has no higher one.
    pub fn raise(&mut self, offsets: Offsets, value: T) {
        self.set_or_change(offsets, value, |known| *known = value.max(*known));
    }
}

impl<T: Copy + PartialEq> Spans<Vec<T>> {
    /// Adds a value to the list of each of these offsets.
    pub fn push(&mut self, offsets: Offsets, value: T) {
        self.set_or_change(offsets, vec![value], |known| known.push(value));
    }

    /// Each value of each list in a range.
    pub fn each_within(&self, offsets: Offsets) -> impl Iterator<Item = (Offsets, &T)> {
        self.within(offsets).flat_map(|(part, values)| values.iter().map(move |value| (part.clone(), value)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_have_what_an_array_has_in_the_fewest_ranges() {
        let mut spans = Spans::default();
        let mut array = [None; 16];
        for step in 0..500_usize {
            let start = step * step % 13;
            let end = start + step % 5;
            let value = step % 3;
            let offsets = start as i64..end as i64;
            match step % 7 {
                0 | 3 => spans.remove(offsets),
                1 | 4 => spans.set(offsets, value),
                _ => spans.raise(offsets, value),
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
            assert_eq!(spans.within(ALL).count() + spans.gaps(0..16).len(), array.chunk_by(|a, b| a == b).count());
        }
    }
}
