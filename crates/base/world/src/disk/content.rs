//! The content of a file, stored as extents that share memory with the written buffers, with holes between them.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use protocol::Chunks;
use runtime::Packed;

static ZEROS: [u8; 4096] = [0; 4096];

/// The extents of a file, by position. Holes read as zeros. Invariant: the extents are sorted, do not overlap, and are
/// not empty.
#[derive(Default, Clone)]
pub(crate) struct Extents(Vec<Extent>);

#[derive(Clone)]
struct Extent {
    at: u64,
    bytes: Piece,
}

#[derive(Clone)]
enum Piece {
    Plain(Bytes),
    Packed(Arc<Packed>, Range<usize>),
}

impl Extent {
    fn end(&self) -> u64 {
        let len = match &self.bytes {
            Piece::Plain(bytes) => bytes.len(),
            Piece::Packed(_, range) => range.len(),
        };
        self.at + len as u64
    }

    fn slice(&self, from: u64, to: u64) -> Self {
        let start = (from - self.at) as usize;
        let end = (to - self.at) as usize;
        let bytes = match &self.bytes {
            Piece::Plain(bytes) => Piece::Plain(bytes.slice(start..end)),
            Piece::Packed(packed, range) => Piece::Packed(Arc::clone(packed), range.start + start..range.start + end),
        };
        Self { at: from, bytes }
    }
}

impl Extents {
    /// Writes `bytes` at position `at`. Overwriting exactly one extent moves no other, so rewriting a log batch by
    /// batch costs no more than writing it did.
    pub fn write(&mut self, at: u64, bytes: Bytes) {
        if !bytes.is_empty() {
            self.put(Extent { at, bytes: Piece::Plain(bytes) });
        }
    }

    /// Compresses the bytes `from..to` to save memory, if they are compressible.
    pub fn pack(&mut self, from: u64, to: u64) {
        if let Some(packed) = Packed::of(&self.read(from, to).into_contiguous()) {
            self.put(Extent { at: from, bytes: Piece::Packed(packed, 0..(to - from) as usize) });
        }
    }

    fn put(&mut self, new: Extent) {
        let at = new.at;
        let end = new.end();
        // Most writes are appends.
        if self.0.last().is_none_or(|last| last.end() <= at) {
            self.0.push(new);
            return;
        }

        // Replace the overlapped extents, keeping the parts of the first and last one that stick out.
        let first = self.0.partition_point(|extent| extent.end() <= at);
        let count = self.0[first..].iter().take_while(|extent| extent.at < end).count();
        let overlapped = &self.0[first..first + count];
        let before = overlapped.first().filter(|extent| extent.at < at).map(|extent| extent.slice(extent.at, at));
        let after = overlapped.last().filter(|extent| extent.end() > end).map(|extent| extent.slice(end, extent.end()));
        if count == 1 && before.is_none() && after.is_none() {
            self.0[first] = new;
            return;
        }
        self.0.splice(first..first + count, before.into_iter().chain([new]).chain(after));
        self.maybe_shrink();
    }

    /// Removes the bytes `from..to`, and returns them.
    pub fn cut(&mut self, from: u64, to: u64) -> Self {
        let first = self.0.partition_point(|extent| extent.end() <= from);
        let last = self.0.partition_point(|extent| extent.at < to).max(first);
        if first == last {
            return Self::default();
        }

        let mut taken = Vec::with_capacity(last - first);
        let mut kept = Vec::new();
        for extent in &self.0[first..last] {
            if extent.at < from {
                kept.push(extent.slice(extent.at, from));
            }
            taken.push(extent.slice(extent.at.max(from), extent.end().min(to)));
            if extent.end() > to {
                kept.push(extent.slice(to, extent.end()));
            }
        }

        self.0.splice(first..last, kept);
        self.maybe_shrink();
        Self(taken)
    }

    fn maybe_shrink(&mut self) {
        if self.0.capacity() > 64 && self.0.len() < self.0.capacity() / 4 {
            self.0.shrink_to_fit();
        }
    }

    /// The extents that overlap `from..to`.
    fn within(&self, from: u64, to: u64) -> &[Extent] {
        let first = self.0.partition_point(|extent| extent.end() <= from);
        let behind = self.0[first..].partition_point(|extent| extent.at < to);
        &self.0[first..first + behind]
    }

    /// The extents within `from..to`. They share their memory with this file.
    pub fn copy(&self, from: u64, to: u64) -> Self {
        let inside = self.within(from, to).iter();
        Self(inside.map(|extent| extent.slice(extent.at.max(from), extent.end().min(to))).collect())
    }

    /// The bytes `from..to`, with zeros for holes.
    pub fn read(&self, from: u64, to: u64) -> Chunks {
        Packed::in_memory(self.read_packed(from, to))
    }

    /// Like [`Self::read`], but does not decompress packed extents.
    pub fn read_packed(&self, from: u64, to: u64) -> Chunks {
        let inside = self.within(from, to);
        let mut out = Chunks::new();
        out.reserve(inside.len());

        let mut at = from;
        for extent in inside {
            let start = extent.at.max(from);
            let end = extent.end().min(to);
            push_zeros(&mut out, start - at);
            match extent.slice(start, end).bytes {
                Piece::Plain(bytes) => out.push(bytes),
                Piece::Packed(packed, range) => out.push_file(packed.part(range)),
            }
            at = end;
        }
        push_zeros(&mut out, to - at);
        out
    }

    /// Writes all extents of `other` over this content.
    pub fn overlay(&mut self, other: Self) {
        for extent in other.0 {
            self.put(extent);
        }
    }

    #[cfg(test)]
    pub fn pieces(&self) -> usize {
        self.0.len()
    }
}

fn push_zeros(out: &mut Chunks, mut len: u64) {
    while len > 0 {
        let piece = len.min(ZEROS.len() as u64);
        out.push(Bytes::from_static(&ZEROS[..piece as usize]));
        len -= piece;
    }
}

/// Ranges of positions in a file. Invariant: the ranges are sorted, do not touch each other, and are not empty.
#[derive(Default, Clone)]
pub(crate) struct Ranges(Vec<(u64, u64)>);

impl Ranges {
    /// Adds `from..to`, and calls `on_new` for each part of it that was not included before.
    pub fn add(&mut self, from: u64, to: u64, mut on_new: impl FnMut(u64, u64)) {
        if from >= to {
            return;
        }

        // In most cases the range is at the end.
        match self.0.last_mut() {
            None => {
                on_new(from, to);
                self.0.push((from, to));
                return;
            }
            Some(last) if from > last.1 => {
                on_new(from, to);
                self.0.push((from, to));
                return;
            }
            Some(last) if from == last.1 => {
                on_new(from, to);
                last.1 = to;
                return;
            }
            Some(_) => {}
        }

        // Merge all ranges that overlap or touch the new one. The gaps between them are the new parts.
        let first = self.0.partition_point(|range| range.1 < from);
        let last = self.0.partition_point(|range| range.0 <= to).max(first);
        let mut start = from;
        let mut end = to;
        let mut at = from;

        for &(range_from, range_to) in &self.0[first..last] {
            if at < range_from {
                on_new(at, range_from.min(to));
            }
            at = at.max(range_to);
            start = start.min(range_from);
            end = end.max(range_to);
        }
        if at < to {
            on_new(at, to);
        }
        self.0.splice(first..last, [(start, end)]);
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (u64, u64)> {
        self.0.iter().copied()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Removes the positions `from..to`, and returns those that were included.
    pub fn take(&mut self, from: u64, to: u64) -> Vec<(u64, u64)> {
        let mut taken = Vec::new();
        let mut kept = Vec::with_capacity(self.0.len());
        for (start, end) in self.0.drain(..) {
            let inner_start = start.max(from);
            let inner_end = end.min(to);
            if inner_start >= inner_end {
                kept.push((start, end));
                continue;
            }
            if start < inner_start {
                kept.push((start, inner_start));
            }
            taken.push((inner_start, inner_end));
            if inner_end < end {
                kept.push((inner_end, end));
            }
        }
        self.0 = kept;
        taken
    }

    /// Whether any position in `from..to` is included.
    pub fn touches(&self, from: u64, to: u64) -> bool {
        self.0.iter().any(|(start, end)| (*start).max(from) < (*end).min(to))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn extents_match_a_byte_array_after_random_writes_and_cuts(
            ops in prop::collection::vec((0_u64..200, 1_usize..50, any::<bool>()), 1..40),
        ) {
            let mut extents = Extents::default();
            let mut array = vec![0_u8; 300];
            for (index, (at, len, cuts)) in ops.into_iter().enumerate() {
                let end = at as usize + len;
                let before = extents.read(at, end as u64).to_vec();
                prop_assert_eq!(&before[..], &array[at as usize..end]);
                if cuts {
                    let taken = extents.cut(at, end as u64);
                    prop_assert_eq!(taken.read(at, end as u64).to_vec(), before);
                    array[at as usize..end].fill(0);
                } else {
                    extents.write(at, Bytes::from(vec![index as u8 + 1; len]));
                    array[at as usize..end].fill(index as u8 + 1);
                }
                prop_assert_eq!(extents.read(0, 300).to_vec(), array.clone());
            }
        }

        #[test]
        fn adding_a_range_reports_exactly_the_positions_that_were_missing(
            ops in prop::collection::vec((0_u64..100, 1_u64..30), 1..30),
        ) {
            let mut ranges = Ranges::default();
            let mut array = [false; 130];
            for (from, len) in ops {
                let mut added = Vec::new();
                ranges.add(from, from + len, |from, to| added.extend(from..to));
                let expected: Vec<u64> = (from..from + len).filter(|at| !array[*at as usize]).collect();
                prop_assert_eq!(added, expected);
                array[from as usize..(from + len) as usize].fill(true);
                let all: Vec<u64> = ranges.iter().flat_map(|(from, to)| from..to).collect();
                prop_assert_eq!(all, (0..130).filter(|at| array[*at as usize]).collect::<Vec<u64>>());
            }
        }
    }

    proptest! {
        #[test]
        fn taking_a_range_returns_and_removes_exactly_the_included_positions(
            ops in prop::collection::vec((0_u64..100, 1_u64..30, any::<bool>()), 1..30),
        ) {
            let mut ranges = Ranges::default();
            let mut array = [false; 130];
            for (from, len, takes) in ops {
                let of = from as usize..(from + len) as usize;
                prop_assert_eq!(ranges.touches(from, from + len), array[of.clone()].contains(&true));
                if takes {
                    let taken: Vec<u64> = ranges.take(from, from + len).iter().flat_map(|(from, to)| *from..*to).collect();
                    prop_assert_eq!(taken, (from..from + len).filter(|at| array[*at as usize]).collect::<Vec<u64>>());
                } else {
                    ranges.add(from, from + len, |_, _| {});
                }
                array[of].fill(!takes);
                let all: Vec<u64> = ranges.iter().flat_map(|(from, to)| from..to).collect();
                prop_assert_eq!(all, (0..130).filter(|at| array[*at as usize]).collect::<Vec<u64>>());
            }
        }
    }

    #[test]
    fn overwriting_whole_extents_does_not_increase_their_number() {
        let mut extents = Extents::default();
        for at in 0..100 {
            extents.write(at * 10, Bytes::from(vec![1; 10]));
        }
        for at in 0..100 {
            extents.write(at * 10, Bytes::from(vec![2; 10]));
            assert_eq!(extents.pieces(), 100);
        }
        extents.write(5, Bytes::from(vec![3; 10]));
        assert_eq!(extents.pieces(), 101);
        extents.write(20, Bytes::from(vec![4; 980]));
        assert_eq!(extents.pieces(), 4);
        let expected = [vec![2; 5], vec![3; 10], vec![2; 5], vec![4; 980]].concat();
        assert_eq!(extents.read(0, 1000).to_vec(), expected);
    }

    #[test]
    fn appended_bytes_share_memory_with_the_written_buffer() {
        let mut extents = Extents::default();
        let bytes = Bytes::from(vec![7; 1000]);
        extents.write(0, bytes.clone());
        extents.write(1000, bytes.clone());
        assert_eq!(extents.pieces(), 2);
        assert_eq!(extents.read(0, 1000).pop().expect("a piece").as_ptr(), bytes.as_ptr());
    }
}
