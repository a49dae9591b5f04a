//! The storage of a map: a sorted list of entries, split into short blocks.
//!
//! A lookup is a binary search for the block, and another within it. An insertion or removal shifts the entries of one
//! block. Everything here is compiled once per map type, so it uses plain loops instead of iterator adapters.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::ops::{Bound, Range};

/// The length at which a block is split, unless the map is very large.
const BLOCK_LEN: usize = 32;

/// The position of an entry, or of the gap before it. `index` may be the length of the block.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position {
    pub block: usize,
    pub index: usize,
}

impl Position {
    pub const START: Self = Self { block: 0, index: 0 };
}

#[derive(Clone)]
pub(crate) struct Blocks<K, V> {
    /// No block is empty, unless it is the only one. That one is kept, so that refilling a map does not allocate.
    pub list: Vec<Vec<(K, V)>>,
    pub len: usize,
}

/// A split shifts the list of blocks, so blocks grow with the square root of their number. That balances the two costs.
#[inline]
fn is_full(block_len: usize, block_count: usize) -> bool {
    block_len >= BLOCK_LEN && block_len.is_power_of_two() && block_len * block_len >= block_count
}

/// Merging sparse neighbours keeps memory proportional to the number of entries.
#[inline]
fn should_merge(left_len: usize, right_len: usize) -> bool {
    left_len == 0 || right_len == 0 || left_len + right_len <= BLOCK_LEN / 2
}

impl<K, V> Blocks<K, V> {
    pub const fn new() -> Self {
        Self { list: Vec::new(), len: 0 }
    }

    pub fn get(&self, at: Position) -> &(K, V) {
        &self.list.as_slice()[at.block].as_slice()[at.index]
    }

    pub fn get_mut(&mut self, at: Position) -> &mut (K, V) {
        &mut self.list.as_mut_slice()[at.block].as_mut_slice()[at.index]
    }

    /// The position after the last entry.
    pub fn end(&self) -> Position {
        match self.list.as_slice() {
            [] => Position::START,
            [before @ .., last] => Position { block: before.len(), index: last.as_slice().len() },
        }
    }

    /// Returns the position of `key`, or as an error the position at which it would be inserted.
    pub fn search<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Position, Position>
    where
        K: Borrow<Q>,
    {
        // Many maps are empty for most of a run. This test is inlined, so their lookups load no other code.
        if self.len == 0 { Err(Position::START) } else { self.search_nonempty(key) }
    }

    fn search_nonempty<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Position, Position>
    where
        K: Borrow<Q>,
    {
        // Find the last block that starts at or before the key. Offsets and times ascend, so try the final one first.
        let list = self.list.as_slice();
        let mut block = 0;
        let mut end = list.len();
        let mut middle = end - 1;
        while block < middle {
            match key.cmp(list[middle].as_slice()[0].0.borrow()) {
                Ordering::Less => end = middle,
                _ => block = middle,
            }
            middle = (block + end) / 2;
        }

        let entries = list[block].as_slice();
        let mut index = 0;
        let mut end = entries.len();
        while index < end {
            let middle = (index + end) / 2;
            match key.cmp(entries[middle].0.borrow()) {
                Ordering::Less => end = middle,
                Ordering::Equal => return Ok(Position { block, index: middle }),
                Ordering::Greater => index = middle + 1,
            }
        }
        Err(Position { block, index })
    }

    /// Returns the positions of the keys between two bounds.
    #[inline(never)]
    pub fn search_range<Q: Ord + ?Sized>(&self, start: Bound<&Q>, end: Bound<&Q>) -> Range<Position>
    where
        K: Borrow<Q>,
    {
        let start = match start {
            Bound::Included(key) => before(self.search(key)),
            Bound::Excluded(key) => after(self.search(key)),
            Bound::Unbounded => Position::START,
        };
        let end = match end {
            Bound::Included(key) => after(self.search(key)),
            Bound::Excluded(key) => before(self.search(key)),
            Bound::Unbounded => self.end(),
        };
        start..end
    }

    #[inline(never)]
    pub fn insert(&mut self, mut at: Position, key: K, value: V) -> &mut V {
        let block_count = self.list.len();
        if block_count == 0 {
            self.list.insert(0, Vec::new());
        }

        let block = &mut self.list.as_mut_slice()[at.block];
        if is_full(block.len(), block_count) {
            let half = block.len() / 2;
            let upper = block.split_off(half);
            self.list.insert(at.block + 1, upper);
            if at.index > half {
                at = Position { block: at.block + 1, index: at.index - half };
            }
        }

        self.list.as_mut_slice()[at.block].insert(at.index, (key, value));
        self.len += 1;
        &mut self.get_mut(at).1
    }

    #[inline(never)]
    pub fn remove(&mut self, at: Position) -> (K, V) {
        let entry = self.list.as_mut_slice()[at.block].remove(at.index);
        self.len -= 1;

        if self.list.len() > 1 {
            let left = at.block.saturating_sub(1);
            if self.merge(left, left + 1) {
                self.list.remove(left + 1);
            }
        }
        entry
    }

    #[inline(never)]
    pub fn retain(&mut self, keep: &mut dyn FnMut(&K, &mut V) -> bool) {
        self.len = 0;
        let mut last_kept = 0;
        for index in 0..self.list.len() {
            let block = &mut self.list.as_mut_slice()[index];
            block.retain_mut(|(key, value)| keep(key, value));
            self.len += block.len();

            if index > 0 && !self.merge(last_kept, index) {
                last_kept += 1;
                self.list.swap(last_kept, index);
            }
        }
        self.list.truncate(last_kept + 1);
    }

    /// Removes and returns the entries from a position on.
    #[inline(never)]
    pub fn split_off(&mut self, at: Position) -> Self {
        if at == self.end() {
            return Self::new();
        }
        if at == Position::START {
            return std::mem::replace(self, Self::new());
        }

        let mut list;
        if at.index == 0 {
            list = self.list.split_off(at.block);
        } else {
            list = self.list.split_off(at.block + 1);
            let upper = self.list.as_mut_slice()[at.block].split_off(at.index);
            if !upper.is_empty() {
                list.insert(0, upper);
            }
        }

        let mut len = 0;
        for block in &list {
            len += block.len();
        }
        self.len -= len;
        Self { list, len }
    }

    /// Moves the entries of the block `right` to the block `left` if they are few. Returns whether it did.
    fn merge(&mut self, left: usize, right: usize) -> bool {
        let list = self.list.as_mut_slice();
        if !should_merge(list[left].len(), list[right].len()) {
            return false;
        }

        let mut moved = std::mem::take(&mut list[right]);
        list[left].append(&mut moved);
        true
    }
}

/// The position of the first key that is not less than the searched one.
#[inline]
pub(crate) fn before(found: Result<Position, Position>) -> Position {
    match found {
        Ok(at) | Err(at) => at,
    }
}

/// The position of the first key that is greater than the searched one.
#[inline]
fn after(found: Result<Position, Position>) -> Position {
    match found {
        Ok(at) => Position { index: at.index + 1, ..at },
        Err(at) => at,
    }
}
