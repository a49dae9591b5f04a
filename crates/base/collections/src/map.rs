//! [`SortedMap`], with the methods of `BTreeMap` that the project uses.

use std::borrow::Borrow;
use std::cmp::Ordering;
use std::fmt;
use std::ops::{Index, RangeBounds};

use crate::blocks::{Blocks, Position, before};
use crate::entry::{Entry, OccupiedEntry, VacantEntry};
use crate::iter::{IntoIter, IntoKeys, IntoValues, Iter, IterMut, Keys, Values, ValuesMut, Walk};

/// A map that iterates in key order. Each method behaves like that of `BTreeMap`, except that a range which ends before
/// its start is empty.
#[derive(Clone)]
pub struct SortedMap<K, V> {
    pub(crate) blocks: Blocks<K, V>,
}

impl<K, V> SortedMap<K, V> {
    pub const fn new() -> Self {
        Self { blocks: Blocks::new() }
    }

    pub const fn len(&self) -> usize {
        self.blocks.len
    }

    pub const fn is_empty(&self) -> bool {
        self.blocks.len == 0
    }

    pub fn clear(&mut self) {
        *self = Self::new();
    }

    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter(Walk::whole(self.blocks.list.as_slice().iter(), self.blocks.len))
    }

    pub fn iter_mut(&mut self) -> IterMut<'_, K, V> {
        IterMut(Walk::whole(self.blocks.list.as_mut_slice().iter_mut(), self.blocks.len))
    }

    pub fn keys(&self) -> Keys<'_, K, V> {
        Keys(self.iter().0)
    }

    pub fn values(&self) -> Values<'_, K, V> {
        Values(self.iter().0)
    }

    pub fn values_mut(&mut self) -> ValuesMut<'_, K, V> {
        ValuesMut(self.iter_mut().0)
    }

    pub fn into_keys(self) -> IntoKeys<K, V> {
        IntoKeys(self.into_iter().0)
    }

    pub fn into_values(self) -> IntoValues<K, V> {
        IntoValues(self.into_iter().0)
    }

    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        if self.is_empty() {
            return None;
        }
        let (key, value) = self.blocks.get(Position::START);
        Some((key, value))
    }

    pub fn last_key_value(&self) -> Option<(&K, &V)> {
        self.iter().next_back()
    }

    pub fn first_entry(&mut self) -> Option<OccupiedEntry<'_, K, V>> {
        if self.is_empty() { None } else { Some(OccupiedEntry { blocks: &mut self.blocks, at: Position::START }) }
    }

    pub fn pop_first(&mut self) -> Option<(K, V)> {
        if self.is_empty() { None } else { Some(self.blocks.remove(Position::START)) }
    }

    pub fn pop_last(&mut self) -> Option<(K, V)> {
        let end = self.blocks.end();
        Some(self.blocks.remove(Position { index: end.index.checked_sub(1)?, ..end }))
    }

    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.blocks.retain(&mut keep);
    }
}

impl<K: Ord, V> SortedMap<K, V> {
    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.blocks.search(key).is_ok()
    }

    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let Ok(at) = self.blocks.search(key) else { return None };
        Some(&self.blocks.get(at).1)
    }

    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let Ok(at) = self.blocks.search(key) else { return None };
        Some(&mut self.blocks.get_mut(at).1)
    }

    pub fn get_key_value<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        let Ok(at) = self.blocks.search(key) else { return None };
        let (key, value) = self.blocks.get(at);
        Some((key, value))
    }

    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let Ok(at) = self.blocks.search(key) else { return None };
        Some(self.blocks.remove(at).1)
    }

    pub fn remove_entry<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<(K, V)>
    where
        K: Borrow<Q>,
    {
        let Ok(at) = self.blocks.search(key) else { return None };
        Some(self.blocks.remove(at))
    }

    pub fn range<Q: Ord + ?Sized, R: RangeBounds<Q>>(&self, range: R) -> Iter<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let positions = self.blocks.search_range(range.start_bound(), range.end_bound());
        Iter(Walk::range(&self.blocks, positions))
    }

    pub fn range_mut<Q: Ord + ?Sized, R: RangeBounds<Q>>(&mut self, range: R) -> IterMut<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let positions = self.blocks.search_range(range.start_bound(), range.end_bound());
        IterMut(Walk::range_mut(&mut self.blocks, positions))
    }

    pub fn split_off<Q: Ord + ?Sized>(&mut self, key: &Q) -> Self
    where
        K: Borrow<Q>,
    {
        let at = before(self.blocks.search(key));
        Self { blocks: self.blocks.split_off(at) }
    }

    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.blocks.search(&key) {
            Ok(at) => Some(std::mem::replace(&mut self.blocks.get_mut(at).1, value)),
            Err(at) => {
                self.blocks.insert(at, key, value);
                None
            }
        }
    }

    pub fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        let blocks = &mut self.blocks;
        match blocks.search(&key) {
            Ok(at) => Entry::Occupied(OccupiedEntry { blocks, at }),
            Err(at) => Entry::Vacant(VacantEntry { blocks, at, key }),
        }
    }

    /// Removes the entries below `key`. Unlike `split_off`, this does not visit the blocks that remain.
    pub fn remove_below(&mut self, key: &K) {
        while self.first_key_value().is_some_and(|(first, _)| first < key) {
            self.pop_first();
        }
    }

    pub fn append(&mut self, other: &mut Self) {
        self.extend(std::mem::take(other));
    }
}

impl<K, V> Default for SortedMap<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SortedMap<K, V> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_map().entries(self).finish()
    }
}

impl<K: PartialEq, V: PartialEq> PartialEq for SortedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && self.iter().eq(other)
    }
}

impl<K: Eq, V: Eq> Eq for SortedMap<K, V> {}

impl<K: PartialOrd, V: PartialOrd> PartialOrd for SortedMap<K, V> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        self.iter().partial_cmp(other)
    }
}

impl<K: Ord, V: Ord> Ord for SortedMap<K, V> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.iter().cmp(other)
    }
}

impl<K: Ord + Borrow<Q>, Q: Ord + ?Sized, V> Index<&Q> for SortedMap<K, V> {
    type Output = V;

    #[track_caller]
    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("no entry found for key")
    }
}

impl<K: Ord, V> Extend<(K, V)> for SortedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<'a, K: Ord + Copy, V: Copy> Extend<(&'a K, &'a V)> for SortedMap<K, V> {
    fn extend<I: IntoIterator<Item = (&'a K, &'a V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(*key, *value);
        }
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for SortedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::new();
        map.extend(entries);
        map
    }
}

impl<K: Ord, V, const N: usize> From<[(K, V); N]> for SortedMap<K, V> {
    fn from(entries: [(K, V); N]) -> Self {
        Self::from_iter(entries)
    }
}

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = IntoIter<K, V>;

    fn into_iter(self) -> Self::IntoIter {
        IntoIter(Walk::whole(self.blocks.list.into_iter(), self.blocks.len))
    }
}

impl<'a, K, V> IntoIterator for &'a SortedMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl<'a, K, V> IntoIterator for &'a mut SortedMap<K, V> {
    type Item = (&'a K, &'a mut V);
    type IntoIter = IterMut<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter_mut()
    }
}
